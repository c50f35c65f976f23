//! The secret of this node's group link, stored in the data directory.
//!
//! The chain decides which secret is current. The file also holds the latest candidates, each stored
//! before its invitation is submitted, so that a crash or a rejection loses no valid link.

use std::path::Path;

use bitcraps_api::ticket::GroupPass;
use bitcraps_api::{CauseCode, Code, RequestError};
use bitcraps_protocol::chain::game::Invitation;
use bitcraps_protocol::identity::PeerId;
use bitcraps_store::data_dir::DataDir;

use super::{hex, unhex};
use crate::sys::sync::{Mutex, lock};

/// The file's name. It has one hex-encoded secret per line.
const FILE: &str = "group-link";
/// The number of secrets that are retained in addition to the current one.
const CANDIDATES: usize = 16;

pub(super) struct GroupLink {
    data_dir: Mutex<DataDir>,
}

impl GroupLink {
    pub(super) fn new(data_dir: &Path) -> Self {
        Self { data_dir: Mutex::new(DataDir::new(data_dir)) }
    }

    /// Returns the pass of `current`, unless it is revoked or its secret is unknown.
    pub(super) fn current_pass(
        &self,
        host: PeerId,
        current: Option<&Invitation>,
    ) -> Option<GroupPass> {
        let key = current.filter(|it| !it.is_revoked)?.terms.key;
        let text = lock(&self.data_dir).read(FILE).ok()??;
        passes(host, &text).find(|pass| pass.keypair().peer() == key)
    }

    /// Returns the pass for the invitation that will replace `current`. It is the same pass unless
    /// `wants_new` is set, the invitation is revoked or its secret is unknown.
    pub(super) fn next_pass(
        &self,
        host: PeerId,
        current: Option<&Invitation>,
        wants_new: bool,
    ) -> Result<GroupPass, RequestError> {
        let data_dir = lock(&self.data_dir);
        let text = data_dir.read(FILE).map_err(failed)?.unwrap_or_default();
        let is_current = |pass: &GroupPass| {
            current.is_some_and(|it| !it.is_revoked && it.terms.key == pass.keypair().peer())
        };
        let (valid, others): (Vec<_>, Vec<_>) = passes(host, &text).partition(is_current);
        if let Some(pass) = valid.first().filter(|_| !wants_new) {
            return Ok(pass.clone());
        }
        let mut pass = GroupPass { host, secret: [0; 16] };
        getrandom::fill(&mut pass.secret).map_err(failed)?;
        let retained = [&pass].into_iter().chain(&valid).chain(others.iter().take(CANDIDATES - 1));
        let lines: String = retained.map(|pass| hex(&pass.secret) + "\n").collect();
        data_dir.write(FILE, lines.as_bytes()).map_err(failed)?;
        Ok(pass)
    }
}

fn passes(host: PeerId, text: &str) -> impl Iterator<Item = GroupPass> {
    let parse = move |line| Some(GroupPass { host, secret: unhex(line)?.try_into().ok()? });
    text.lines().filter_map(parse)
}

fn failed(error: impl std::fmt::Display) -> RequestError {
    RequestError::new(
        Code::Failed,
        CauseCode::STORAGE_ERROR,
        format!("cannot store the link's secret: {error}"),
    )
}

#[cfg(test)]
mod tests {
    use bitcraps_protocol::chain::game::InvitationTerms;
    use bitcraps_protocol::craps::Chips;
    use bitcraps_protocol::time::BlockTime;

    use super::*;

    #[test]
    fn link_is_reused_until_it_is_revoked_or_replaced() {
        let home = tempfile::tempdir().unwrap();
        let next = |current: Option<&Invitation>, wants_new| {
            GroupLink::new(home.path()).next_pass(PeerId([1; 32]), current, wants_new).unwrap()
        };
        let on_chain = |pass: &GroupPass, is_revoked| {
            let (key, buy_in, expires) = (pass.keypair().peer(), Chips(0), BlockTime(1));
            let terms = InvitationTerms { key, buy_in, places: 1, expires, needs_approval: false };
            Invitation { terms, taken: 0, escrow: Chips(0), is_revoked, waiting: Vec::new() }
        };
        let first = next(None, false);
        let current = on_chain(&first, false);
        // Replacements that the chain rejects leave the current link usable.
        for _ in 0..2 * CANDIDATES {
            assert_ne!(next(Some(&current), true), first);
        }
        assert_eq!(next(Some(&current), false), first);
        let second = next(Some(&on_chain(&first, true)), false);
        assert_ne!(second, first);
        assert_eq!(next(Some(&on_chain(&second, false)), false), second);
    }
}
