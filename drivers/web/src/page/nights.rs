//! The page's part in checking a tournament: it connects [`Scores`] and [`Witnesses`] with the
//! node, the store and the script.
//!
//! [`Scores`]: crate::scores::Scores
//! [`Witnesses`]: crate::witness::Witnesses
#![cfg_attr(not(target_arch = "wasm32"), allow(dead_code, reason = "only `abi` calls most of it"))]

use alloc::string::ToString as _;
use alloc::vec::Vec;

use bitcraps_api::{RequestError, hex, parse_peer, unhex};
use bitcraps_protocol::chain::TableId;
use bitcraps_protocol::night::NightId;
use bitcraps_protocol::time::{BlockTime, Time};
use serde_json::{Value, json};

use super::{Page, Stage};
use crate::scores::Night;

/// A night as the script has it from a proof: the host, the start in milliseconds, the table, and
/// whether that is open.
pub(crate) type ScriptNight<'a> = (&'a str, u64, u32, bool);

impl Page {
    /// Takes over the values that an earlier visit has stored. Damaged ones are ignored.
    pub(crate) fn restore_nights(&mut self, records: &str, witness: &str) {
        self.bridge.scores().restore(&unhex(records).unwrap_or_default());
        let (network, player) = (self.start.network, self.start.keypair.peer());
        self.bridge.witnesses().restore(network, player, &unhex(witness).unwrap_or_default());
    }

    /// Chooses the nights whose scores are checked, the latest last.
    pub(crate) fn check_nights(
        &mut self,
        now: Time,
        nights: &[ScriptNight<'_>],
    ) -> Result<(), RequestError> {
        self.now = now;
        let mut chosen = Vec::new();
        for &(host, started_ms, table, is_open) in nights {
            let id = NightId { host: parse_peer(host)?, started: BlockTime(started_ms) };
            chosen.push(Night { id, table: TableId(table), is_open });
        }
        self.bridge.scores().choose(&chosen);
        self.run_until_idle();
        Ok(())
    }

    /// Returns a night's scores with the verdict, or `null` without its record. The sentences name
    /// players by key.
    pub(crate) fn night_report(&self, started: BlockTime) -> Value {
        let Some(table) = self.bridge.scores().table_of(started) else { return Value::Null };
        let witness = self.bridge.witnesses().at(table).cloned();
        let scores = self.bridge.scores();
        let Some(audit) = scores.audit_of(started) else { return Value::Null };
        let Some(report) = audit.report(witness.as_ref()) else { return Value::Null };
        let (check, name) = (&report.check, &|key: &str| key.to_string());
        json!({
            "tournament": report.tournament,
            "story": check.is_computed.then(|| audit.story()),
            "awards": report.awards,
            "is_computed": check.is_computed,
            "summary": check.summary("on this device"),
            "alarms": Value::from_iter(check.alarms.iter().map(|alarm| alarm.describe(name))),
            "claims": Value::from_iter(check.claims.iter().map(|claim| claim.describe(name))),
            "wanted_roll": audit.wanted_roll(),
            "has_proof": audit.has_same_rolls() && audit.wanted_roll().is_none(),
        })
    }

    /// Returns the file with a night's result. Each line of `names` has a key, a space and a name.
    pub(crate) fn night_proof(&self, started: BlockTime, names: &str) -> Option<Vec<u8>> {
        let labels = names.split('\n').filter_map(|line| {
            let (key, name) = line.split_once(' ')?;
            Some((parse_peer(key).ok()?, name))
        });
        Some(self.bridge.scores().proof(started, labels)?.encode())
    }

    /// Exchanges the records of the chosen nights with the node, and stores what has changed.
    pub(super) fn exchange_records(&mut self) {
        if let Stage::Following(node) = &mut self.stage {
            let height = self.bridge.height();
            if self.bridge.scores().request_records(node, self.now, height) {
                self.poll_stage();
            }
        }
        if let Stage::Following(node) = &self.stage {
            let records = self.bridge.scores().read_records(node);
            if let Some(bytes) = records {
                self.keep("records", json!(hex(&bytes)));
            }
        }
        let witness = self.bridge.witnesses().take_unsaved();
        if let Some(bytes) = witness {
            self.keep("witness", json!(hex(&bytes)));
        }
        let has_changed = self.bridge.scores().take_change();
        if has_changed {
            self.bridge.changed();
        }
    }
}
