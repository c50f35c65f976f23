//! The file `nights`, which holds the [`Director`]. The results of older nights move to
//! `nights.earlier`, one per line.

use std::io::ErrorKind;

use anyhow::Context as _;
use bitcraps_api::user_file;
use bitcraps_protocol::night::director::Director;
use bitcraps_store::data_dir::DataDir;
use bitcraps_store::data_dir::layout::{EARLIER_NIGHTS, RECOVERED_NIGHTS};
use bitcraps_store::nights_file::{decode, encode};

const FILE: &str = "nights";
/// The size limit. A hundred nights with the most players take 5 MB.
const MAX_BYTES: usize = 8 << 20;
/// The number of earlier nights in the file, which is written after every roll.
const MAX_EARLIER: usize = 100;
/// The size limit of the file with the older ones.
const MAX_EARLIER_BYTES: usize = 1 << 30;

/// Returns the state with the results of all nights.
pub(crate) fn load(data_dir: &DataDir) -> anyhow::Result<Director> {
    let mut director = load_recent(data_dir)?;
    // A damaged line loses only its own night.
    let earlier = read_earlier(data_dir)?;
    let nights = earlier.split(|byte| *byte == b'\n').rev();
    for night in nights.filter_map(|line| serde_json::from_slice(line).ok()) {
        director.add_results(night);
    }
    Ok(director)
}

/// Returns the state with the latest nights' results, or the default if there is no file.
pub(crate) fn load_recent(data_dir: &DataDir) -> anyhow::Result<Director> {
    let mut director = read(data_dir, FILE)?;
    // Stored by 0.6.0 to 0.8.0. The main file has these results too once `host` has stored it.
    if let Ok(lost) = read(data_dir, RECOVERED_NIGHTS)
        && lost != Director::default()
    {
        director.recover(&lost);
    }
    Ok(director)
}

fn read(data_dir: &DataDir, name: &str) -> anyhow::Result<Director> {
    let path = data_dir.directory().join(name);
    match user_file::read_text(&path, MAX_BYTES) {
        Err(error) if error.cause.kind() == ErrorKind::NotFound => Ok(Director::default()),
        text => decode(&text?).with_context(|| format!("{} is damaged", path.display())),
    }
}

/// Stores `director`, after moving its oldest results to their own file. Returns their number.
pub(super) fn store(data_dir: &DataDir, mut director: Director) -> anyhow::Result<usize> {
    let excess = director.results().count().saturating_sub(MAX_EARLIER + 1);
    if excess > 0 {
        let mut file = read_earlier(data_dir)?;
        for night in director.results().take(excess) {
            let line = serde_json::to_vec(night).expect("the results are plain data");
            // A crash between the two writes leaves a night in both files.
            if !file.split(|byte| *byte == b'\n').any(|known| known == line) {
                file = [&line[..], b"\n", &file].concat();
            }
        }
        data_dir.write(EARLIER_NIGHTS, &file)?;
        director.drop_results(excess);
    }
    data_dir.write(FILE, encode(&director).as_bytes())?;
    Ok(excess)
}

fn read_earlier(data_dir: &DataDir) -> anyhow::Result<Vec<u8>> {
    match user_file::read(&data_dir.directory().join(EARLIER_NIGHTS), MAX_EARLIER_BYTES) {
        Err(error) if error.cause.kind() == ErrorKind::NotFound => Ok(Vec::new()),
        bytes => Ok(bytes?),
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn results_of_any_number_of_nights_are_kept_in_a_file_of_bounded_size() {
        let directory = tempfile::tempdir().unwrap();
        let data_dir = DataDir::new(directory.path());
        let night =
            |started_ms: u64| json!({"started_ms": started_ms, "bettors": [], "closed": null});
        for (first, latest, moved) in [(1, 126, 25), (26, 130, 4)] {
            let earlier = Vec::from_iter((first..latest).map(night));
            let state = json!({"earlier": earlier, "tonight": {"results": night(latest)}});
            // The second write stands for a crash between the two files.
            for _ in 0..2 {
                assert_eq!(
                    store(&data_dir, serde_json::from_value(state.clone()).unwrap()).unwrap(),
                    moved
                );
            }
        }
        let nights = |own: Director| Vec::from_iter(own.results().map(|night| night.started_ms));
        assert_eq!(nights(load_recent(&data_dir).unwrap()), Vec::from_iter(30..=130));
        assert_eq!(nights(load(&data_dir).unwrap()), Vec::from_iter(1..=130));
        assert_eq!(data_dir.read(EARLIER_NIGHTS).unwrap().unwrap().lines().count(), 29);
    }
}
