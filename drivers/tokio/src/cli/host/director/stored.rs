//! The file `nights`, which holds the [`Director`]: the line [`HEADER`], and then JSON.

use std::io::ErrorKind;
use std::path::Path;

use anyhow::Context as _;
use bitcraps_host::api::GameView;
use bitcraps_host::data_dir::layout::RECOVERED_NIGHTS;
use bitcraps_host::user_file;
use bitcraps_protocol::night::director::Director;
use bitcraps_tokio::data_dir::{DataDir, DataDirError};

const FILE: &str = "nights";
const HEADER: &str = "bitcraps nights 1";
/// The size limit. A hundred nights with the most players take 5 MB.
const MAX_BYTES: usize = 8 << 20;

/// Returns the default if there is no file.
pub(crate) fn load(data_dir: &DataDir) -> anyhow::Result<Director> {
    let mut director = read(data_dir, FILE)?;
    // The main file has these results too once `host` has stored it.
    if let Some(lost) =
        read(data_dir, RECOVERED_NIGHTS).ok().filter(|it| *it != Director::default())
    {
        director.recover(&lost);
    }
    Ok(director)
}

/// Whether `host` has run a night in this data directory.
pub(crate) fn exists(directory: &Path) -> bool {
    directory.join(FILE).exists()
}

fn read(data_dir: &DataDir, name: &str) -> anyhow::Result<Director> {
    let path = data_dir.directory().join(name);
    match user_file::read_text(&path, MAX_BYTES) {
        Err(error) if error.cause.kind() == ErrorKind::NotFound => Ok(Director::default()),
        text => decode(&text?).with_context(|| format!("{} is damaged", path.display())),
    }
}

pub(super) fn store(data_dir: &DataDir, director: &Director) -> Result<(), DataDirError> {
    data_dir.write(FILE, encode(director).as_bytes())
}

/// Adds the recorded results to games that were read from the journal. Only the host has any.
pub(crate) fn complete(data_dir: &DataDir, games: &mut [GameView]) {
    // `host` reports a damaged file.
    let director = load(data_dir).unwrap_or_default();
    for game in games {
        for row in &mut game.overall.players {
            row.has_bet |= director.season_bettors().contains(&row.player.peer);
        }
        director.results().for_each(|results| game.apply(results));
        game.rank_players();
    }
}

pub(super) fn encode(director: &Director) -> String {
    format!("{HEADER}\n{}\n", serde_json::to_string(director).expect("the state is plain data"))
}

pub(super) fn decode(text: &str) -> Option<Director> {
    let (_, json) = text.split_once('\n').filter(|(header, _)| header.trim_end() == HEADER)?;
    serde_json::from_str(json).ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The core's tests have the golden JSON.
    #[test]
    fn header_names_the_version() {
        let file = encode(&Director::default());
        assert!(file.starts_with("bitcraps nights 1\n{") && file.ends_with("}\n"), "{file}");
        assert_eq!(decode(&file), Some(Director::default()));
        assert_eq!(decode(&file.replace("nights 1", "nights 2")), None);
    }
}
