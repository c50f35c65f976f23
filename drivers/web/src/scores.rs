//! The page's [`NightGuest`], with the steps that wait for the script or the node.
//!
//! The script names the nights. It also requests the rolls that the machine wants, because it keeps
//! all requests for receipts within a link's budget.
#![cfg_attr(not(target_arch = "wasm32"), allow(dead_code, reason = "only `abi` chooses nights"))]

use alloc::vec::Vec;

use bitcraps_protocol::block::Height;
use bitcraps_protocol::chain::TableId;
use bitcraps_protocol::craps::Round;
use bitcraps_protocol::night::{Award, Dossier, GuestInput, GuestSetup, NightGuest, NightId};
use bitcraps_protocol::time::{BlockTime, Time};
use bitcraps_protocol::wire::decode;
use serde_json::{Value, json};

/// The size limit of the stored records.
const STORED_BYTES: usize = 4 * Dossier::MAX_BYTES;

/// The checks of one page.
pub(crate) struct Scores {
    pub(crate) guest: NightGuest,
    /// The rolls that the script has yet to fetch.
    pub(crate) wanted: Vec<(TableId, Round)>,
    /// The records from an earlier visit, until the node has them.
    pub(crate) stored: Vec<Dossier>,
    /// The height that the machine has heard of last.
    pub(crate) height: Option<Height>,
}

impl Default for Scores {
    fn default() -> Self {
        Self::restore(&[], &[])
    }
}

impl Scores {
    /// Takes over what an earlier visit has stored. The node verifies the records.
    pub(crate) fn restore(records: &[u8], rolls: &[u8]) -> Self {
        let guest = NightGuest::new(GuestSetup { keeps_receipts: true, rolls });
        let stored = decode(records, STORED_BYTES).unwrap_or_default();
        Self { guest, wanted: Vec::new(), stored, height: None }
    }

    pub(crate) fn handle(&mut self, now: Time, input: GuestInput<'_>) {
        let answered = match input {
            GuestInput::Receipt(receipt) => Some((receipt.claim.table, receipt.claim.round)),
            GuestInput::NoRoll(table, round) | GuestInput::Unavailable(table, round) => {
                Some((table, round))
            }
            _ => None,
        };
        self.wanted.retain(|roll| Some(*roll) != answered);
        self.guest.handle(now, input);
    }

    /// Returns the night with this start.
    pub(crate) fn night(&self, started: BlockTime) -> Option<NightId> {
        self.guest.nights().find(|night| night.started == started)
    }
}

/// Returns an award with its words.
pub(crate) fn award(award: &Award) -> Value {
    json!({ "key": award.key, "type": award.kind, "title": award.title(), "fact": award.fact() })
}
