//! Reads the lines of `swarm --json` and `run --json`. Only the command line needs this, but in its
//! crate the parser of configurations would be compiled a second time.

use std::fmt;
use std::path::Path;

use serde::de::value::{MapAccessDeserializer, StringDeserializer};
use serde::de::{DeserializeSeed, MapAccess, Visitor};
use serde::{Deserialize, Deserializer, Serialize};

use crate::run::RunReport;
use crate::swarm::REPORTS_BYTES;
use crate::verdict::Requested;

/// A report, with the keys that the command line adds to it.
#[derive(Debug)]
pub struct Record {
    /// The report.
    pub report: RunReport,
    /// The other keys.
    pub context: Context,
}

/// The keys that the command line adds to a report. Files stored by 0.4.0 or earlier have at
/// most `vacuous`.
#[derive(Debug, Default)]
pub struct Context {
    /// The events that the options asked for.
    pub requested: Option<Requested>,
    /// Only from `swarm`.
    pub swarm: Option<Origin>,
    /// Only from `run`.
    pub vacuous: Option<Vec<String>>,
}

/// The key `swarm` of a line of `swarm --json`. Numbers are text, so that jq does not round them.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Origin {
    /// A digest of the networks that the options describe. All shards of a swarm have the same.
    pub scenario: String,
    /// As for `--seeds`.
    pub seeds: String,
    /// As for `--shard`.
    pub shard: String,
    /// The last seed that was started, once `--budget` is spent.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub budget_ended_after: Option<String>,
}

/// Reads all reports of a file.
pub fn read(path: &Path) -> anyhow::Result<Vec<Record>> {
    Ok(bitcraps_api::user_file::read_values(path, REPORTS_BYTES)?)
}

// `#[serde(flatten)]` would buffer all unknown keys, which exhausts the memory on a large wrong
// file.
impl<'de> Deserialize<'de> for Record {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_map(RecordVisitor)
    }
}

struct RecordVisitor;

impl<'de> Visitor<'de> for RecordVisitor {
    type Value = Record;

    fn expecting(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("the report of a run")
    }

    fn visit_map<A: MapAccess<'de>>(self, map: A) -> Result<Record, A::Error> {
        let mut context = Context::default();
        let keys = ReportKeys { map, context: &mut context };
        let report = RunReport::deserialize(MapAccessDeserializer::new(keys))?;
        Ok(Record { report, context })
    }
}

/// A map without the keys of [`Context`], whose values it stores as it passes them.
struct ReportKeys<'a, A> {
    map: A,
    context: &'a mut Context,
}

impl<'de, A: MapAccess<'de>> MapAccess<'de> for ReportKeys<'_, A> {
    type Error = A::Error;

    fn next_key_seed<K: DeserializeSeed<'de>>(
        &mut self,
        seed: K,
    ) -> Result<Option<K::Value>, A::Error> {
        while let Some(key) = self.map.next_key::<String>()? {
            match key.as_str() {
                "requested" => self.context.requested = self.map.next_value()?,
                "swarm" => self.context.swarm = self.map.next_value()?,
                "vacuous" => self.context.vacuous = self.map.next_value()?,
                _ => return seed.deserialize(StringDeserializer::new(key)).map(Some),
            }
        }
        Ok(None)
    }

    fn next_value_seed<V: DeserializeSeed<'de>>(&mut self, seed: V) -> Result<V::Value, A::Error> {
        self.map.next_value_seed(seed)
    }
}
