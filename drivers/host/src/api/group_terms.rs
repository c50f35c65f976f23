//! The terms of this node's group invitation, which a renewal keeps unless it names others.
//!
//! The chain has no record of an invitation's lifetime, a restore can undo the latest terms, and a
//! successor network starts without games. So the data directory has a copy.

use std::path::Path;
use std::sync::atomic::{AtomicBool, Ordering};

use bitcraps_api::group::GroupRenewal;
use bitcraps_api::{CauseCode, Code, GameInvitationView, RequestError, user_file};
use bitcraps_protocol::chain::game::InvitationTerms;
use bitcraps_store::data_dir::{DataDir, DataDirError};
use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::sys::clock::unix_ms;

/// The file's name. It has the line [`HEADER`], and then the terms as JSON.
const FILE: &str = "group-terms";
const HEADER: &str = "bitcraps group terms 1";
/// The number of places of a first invitation.
const DEFAULT_PLACES: u16 = 8;
/// The lifetime of a first invitation.
const DEFAULT_SECONDS: u64 = 12 * 60 * 60;

/// The terms of a group invitation.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct GroupTerms {
    /// The chips that each new member receives.
    pub buy_in: u64,
    /// The maximum number of new members.
    #[doc(alias = "max_members")]
    pub places: u16,
    /// The link's lifetime from each renewal, in seconds.
    pub expires_in_seconds: u64,
    /// Whether the host must admit each player.
    pub needs_approval: bool,
}

/// Lets one renewal run at a time, so that none restores the terms that another is replacing.
pub(super) struct Renewals {
    pub(super) data_dir: DataDir,
    is_running: AtomicBool,
}

/// The permission to renew, released on drop.
pub(super) struct RenewalGuard<'a>(&'a AtomicBool);

/// Parses the body of a request.
pub(super) fn parse_renewal(body: &[u8]) -> Result<GroupRenewal, RequestError> {
    let bad = |cause: String| RequestError::invalid(cause);
    let mut renewal: GroupRenewal = user_file::json(body).map_err(bad)?;
    let json: Value = user_file::json(body).map_err(bad)?;
    renewal.wants_usual_buy_in = json.get("buy_in").is_some() && renewal.buy_in.is_none();
    Ok(renewal)
}

impl GroupTerms {
    /// Returns the terms that a renewal starts from. `on_chain` are those of the game's latest
    /// invitation, and `buy_in` is the default for a first one.
    ///
    /// Approval is needed if the chain or the file says so, or if the file cannot be read.
    pub fn current(data_dir: &DataDir, on_chain: Option<Self>, buy_in: u64) -> Self {
        let known = on_chain.unwrap_or(Self {
            buy_in,
            places: DEFAULT_PLACES,
            expires_in_seconds: DEFAULT_SECONDS,
            needs_approval: false,
        });
        let stored = match data_dir.read(FILE) {
            Ok(None) => return known,
            Ok(Some(text)) => Self::decode(&text),
            Err(_) => None,
        };
        match (stored, on_chain) {
            (None, _) => Self { needs_approval: true, ..known },
            (Some(stored), None) => stored,
            (Some(stored), Some(on_chain)) => Self {
                expires_in_seconds: stored.expires_in_seconds,
                needs_approval: stored.needs_approval || on_chain.needs_approval,
                ..on_chain
            },
        }
    }

    /// Returns these terms with those that `renewal` names.
    #[must_use]
    pub fn renewed(self, renewal: &GroupRenewal) -> Self {
        Self {
            buy_in: renewal.buy_in.unwrap_or(self.buy_in),
            places: renewal.places.unwrap_or(self.places),
            expires_in_seconds: renewal.expires_in_seconds.unwrap_or(self.expires_in_seconds),
            needs_approval: renewal.needs_approval.unwrap_or(self.needs_approval),
        }
    }

    /// Stores the terms for later renewals.
    pub fn store(&self, data_dir: &DataDir) -> Result<(), DataDirError> {
        let json = serde_json::to_string(self).expect("the terms are plain data");
        data_dir.write(FILE, format!("{HEADER}\n{json}\n").as_bytes())
    }

    fn decode(text: &str) -> Option<Self> {
        let (_, json) = text.split_once('\n').filter(|(header, _)| *header == HEADER)?;
        serde_json::from_str(json).ok()
    }

    /// Returns the terms of an invitation on the chain. Its lifetime is taken to be the default, or
    /// the remaining time if that is longer.
    fn on_chain(buy_in: u64, places: u16, expires_ms: u64, needs_approval: bool) -> Self {
        let remaining = expires_ms.saturating_sub(unix_ms()) / 1000;
        let expires_in_seconds = remaining.max(DEFAULT_SECONDS);
        Self { buy_in, places, expires_in_seconds, needs_approval }
    }
}

impl From<InvitationTerms> for GroupTerms {
    fn from(terms: InvitationTerms) -> Self {
        let InvitationTerms { key: _, buy_in, places, expires, needs_approval } = terms;
        Self::on_chain(buy_in.0, places, expires.as_millis(), needs_approval)
    }
}

impl From<&GameInvitationView> for GroupTerms {
    fn from(view: &GameInvitationView) -> Self {
        Self::on_chain(view.buy_in, view.places, view.expires_ms, view.needs_approval)
    }
}

impl Renewals {
    pub(super) fn new(data_dir: &Path) -> Self {
        Self { data_dir: DataDir::new(data_dir), is_running: AtomicBool::new(false) }
    }

    pub(super) fn begin(&self) -> Result<RenewalGuard<'_>, RequestError> {
        if self.is_running.swap(true, Ordering::Acquire) {
            let message = "another renewal of the link is not final yet: try again";
            return Err(RequestError::new(Code::Busy, CauseCode::NOT_FINAL, message));
        }
        Ok(RenewalGuard(&self.is_running))
    }
}

impl Drop for RenewalGuard<'_> {
    fn drop(&mut self) {
        self.0.store(false, Ordering::Release);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const GOLDEN: &str = include_str!("../../tests/golden/group-terms");
    const STORED: GroupTerms =
        GroupTerms { buy_in: 500, places: 5, expires_in_seconds: 5400, needs_approval: true };
    const OPEN: GroupTerms =
        GroupTerms { buy_in: 70, places: 3, expires_in_seconds: 43_200, needs_approval: false };

    #[test]
    fn version_1_file_round_trips() {
        let home = tempfile::tempdir().unwrap();
        let data_dir = DataDir::new(home.path());
        STORED.store(&data_dir).unwrap();
        assert_eq!(data_dir.read(FILE).unwrap().unwrap(), GOLDEN);
        assert_eq!(GroupTerms::current(&data_dir, None, 0), STORED);
    }

    #[test]
    fn approval_survives_an_older_chain_and_a_damaged_file() {
        let home = tempfile::tempdir().unwrap();
        let data_dir = DataDir::new(home.path());
        let current = || GroupTerms::current(&data_dir, Some(OPEN), 0);
        assert_eq!(current(), OPEN);
        STORED.store(&data_dir).unwrap();
        assert_eq!(current(), GroupTerms { buy_in: 70, places: 3, ..STORED });
        data_dir.write(FILE, &GOLDEN.as_bytes()[..30]).unwrap();
        assert_eq!(current(), GroupTerms { needs_approval: true, ..OPEN });
    }

    #[test]
    fn omitted_keys_keep_their_terms_and_explicit_defaults_apply() {
        let renewed = |body: &[u8]| {
            let renewal = parse_renewal(body).unwrap();
            (STORED.renewed(&renewal), renewal.wants_usual_buy_in)
        };
        assert_eq!(renewed(b"{}"), (STORED, false));
        assert_eq!(renewed(br#"{"places":2}"#), (GroupTerms { places: 2, ..STORED }, false));
        let defaults =
            br#"{"buy_in":null,"places":8,"expires_in_seconds":43200,"needs_approval":false}"#;
        assert_eq!(renewed(defaults), (GroupTerms { buy_in: 500, places: 8, ..OPEN }, true));
        assert!(parse_renewal(br#"{"need_approval":true}"#).is_err());
        assert!(parse_renewal(br#"{"needs_approval":null}"#).is_err());
    }

    #[test]
    fn renewals_do_not_overlap() {
        let renewals = Renewals::new(Path::new("unused"));
        let first = renewals.begin().unwrap();
        assert_eq!(renewals.begin().err().map(|failure| failure.code), Some(Code::Busy));
        drop(first);
        assert!(renewals.begin().is_ok());
    }
}
