//! The file `night-records`: the hosts' signed records of their nights, with this node's verdicts
//! (`protocol/docs/formats.md`, Other files of a data directory).
//!
//! Each line stands alone, so that a restore can combine the lines of several copies.

use std::io::ErrorKind;

use bitcraps_api::user_file::{self, FileError};
use bitcraps_api::{hex, unhex};
use bitcraps_protocol::collections::SortedMap;
use bitcraps_protocol::night::{Award, Check, Dossier, NightId, Report, Tournament};
use bitcraps_store::data_dir::layout::NIGHT_RECORDS;
use bitcraps_store::data_dir::{DataDir, DataDirError};
use serde::{Deserialize, Serialize};

const HEADER: &str = "bitcraps night-records 1";
/// The size limit. A node holds 8 MiB of records, which take about three times that here.
const MAX_BYTES: usize = 64 << 20;

/// The records of one night.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct StoredNight {
    /// The host's signed records.
    pub dossier: Dossier,
    /// This node's latest check of them. It has none for an old night that a friend has sent.
    pub report: Option<Report>,
}

#[derive(Serialize, Deserialize)]
struct Line {
    /// The encoded dossier, in hexadecimal.
    dossier: String,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    check: Option<Check>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    awards: Vec<Award>,
    /// The node's own scores, unless they are those of the record.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    tournament: Option<Tournament>,
}

/// Reads the records, oldest first for each host. A damaged line is skipped, and so is one that its
/// host has not signed for the data directory's network.
pub fn load(data_dir: &DataDir) -> Result<Vec<StoredNight>, FileError> {
    let bytes = match user_file::read(&data_dir.directory().join(NIGHT_RECORDS), MAX_BYTES) {
        Err(error) if error.cause.kind() == ErrorKind::NotFound => return Ok(Vec::new()),
        bytes => bytes?,
    };
    let Ok(network) = data_dir.genesis().map(|genesis| genesis.network()) else {
        return Ok(Vec::new());
    };
    let mut nights = decode(&bytes);
    nights.retain(|night| night.dossier.verify(network).is_ok());
    Ok(combine(nights))
}

/// Adds records to the file of a node that is not running. Returns whether any was new.
pub fn add(data_dir: &DataDir, dossiers: Vec<Dossier>) -> Result<bool, DataDirError> {
    let network = data_dir.genesis()?.network();
    // A node also replaces a file that it cannot read.
    let stored = load(data_dir).unwrap_or_default();
    let valid = dossiers.into_iter().filter(|dossier| dossier.verify(network).is_ok());
    let added = valid.map(|dossier| StoredNight { dossier, report: None });
    let nights = combine(stored.iter().cloned().chain(added).collect());
    let is_new = nights != stored;
    if is_new {
        data_dir.write(NIGHT_RECORDS, encode(nights).as_bytes())?;
    }
    Ok(is_new)
}

/// Encodes the file, newest first, because a backup takes only as many lines as fit.
pub(super) fn encode(mut nights: Vec<StoredNight>) -> String {
    nights.sort_by_key(|night| std::cmp::Reverse(night.dossier.night().started));
    let lines = nights.into_iter().map(|StoredNight { dossier, report }| {
        let awards = report.as_ref().map(|report| report.awards.clone()).unwrap_or_default();
        let (check, own) = report.map(|report| (report.check, report.tournament)).unzip();
        let tournament = own.filter(|own| *own != dossier.latest().as_signed());
        let line = Line { dossier: hex(&dossier.encode()), check, awards, tournament };
        serde_json::to_string(&line).expect("it is plain data") + "\n"
    });
    format!("{HEADER}\n{}", String::from_iter(lines))
}

fn decode(bytes: &[u8]) -> Vec<StoredNight> {
    let night = |line: &[u8]| {
        let Line { dossier, check, awards, tournament } = serde_json::from_slice(line).ok()?;
        let dossier = Dossier::decode(&unhex(&dossier)?).ok()?;
        let tournament = tournament.unwrap_or_else(|| dossier.latest().as_signed());
        let mut report = check.map(|check| Report::new(tournament, check));
        if let Some(report) = &mut report {
            report.awards = awards;
        }
        Some(StoredNight { dossier, report })
    };
    bytes.split(|byte| *byte == b'\n').filter_map(night).collect()
}

/// Merges the lines about one night. A verdict holds only for the records that it was made for.
fn combine(lines: Vec<StoredNight>) -> Vec<StoredNight> {
    let mut nights = SortedMap::<NightId, StoredNight>::new();
    for line in lines {
        let night = nights.entry(line.dossier.night()).or_insert_with(|| line.clone());
        let before = night.dossier.clone();
        night.dossier.merge(&line.dossier);
        night.report.take_if(|_| !night.dossier.has_same_scores(&before));
        if night.dossier.has_same_scores(&line.dossier) && night.report.is_none() {
            night.report = line.report;
        }
    }
    nights.into_values().collect()
}
