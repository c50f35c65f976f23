//! Copies of the keys of the players who use this node's web page
//! (`drivers/docs/play/browser.md`).
//!
//! A page deposits its key, and a later page gets it back once the host has entered that page's
//! code. Requests are not stored, so a flood of them cannot displace one. Time is a parameter, in
//! seconds since the node started.

mod code;
mod file;
mod limit;
#[cfg(test)]
mod tests;

use std::io;
use std::path::{Path, PathBuf};

use bitcraps_api::key_copy::{Recipient, seal_return};
use bitcraps_api::{CauseCode, Code, RequestError};
use bitcraps_protocol::collections::{SortedMap, SortedSet};
use bitcraps_protocol::identity::{Keypair, PeerId};
use bitcraps_protocol::rng::Rng;
use bitcraps_protocol::wire::Hash;
use bitcraps_store::data_dir::write_whole;
use bitcraps_store::files;
use serde::Serialize;
use subtle::ConstantTimeEq as _;

pub(super) use self::code::ReturnCode;
use self::file::CopyFile;
use self::limit::GuessLimit;
pub(super) use self::limit::Source;
use super::hex;

/// While this file exists in the data directory, no new copies are stored.
const OFF_FILE: &str = "key-copies.off";
/// The number of copies from which only members of this node's game get one.
const MAX_OTHERS: usize = 1024;
/// The maximum number of copies. None is ever evicted.
const MAX_COPIES: usize = 2 * MAX_OTHERS;
/// The number of deposits after which the challenge is replaced.
const MAX_USED: usize = 4096;
/// The lifetime of a code, which limits the search for a page key with an overheard code.
const CODE_SECONDS: u64 = 600;
/// The time for which an approval can be collected.
const APPROVAL_SECONDS: u64 = 120;
/// The time after its last poll for which a page counts as waiting. A locked phone stops polling.
const WAITING_SECONDS: u64 = 120;

pub(super) struct KeyCopies {
    file: CopyFile,
    off_file: PathBuf,
    recipient: Recipient,
    rng: Rng,
    code_secret: [u8; 32],
    challenge: [u8; 16],
    /// The hashes of the deposits that were made with the current challenge.
    used: SortedSet<Hash>,
    /// The time of the latest request for each copy.
    waiting: SortedMap<PeerId, u64>,
    approvals: SortedMap<PeerId, Approval>,
    guesses: GuessLimit,
}

struct Approval {
    code: ReturnCode,
    at: u64,
    /// The page that has collected the key. It may retry, but no other page gets it.
    collector: Option<[u8; 32]>,
}

/// A player's relation to this node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Standing {
    NoAccount,
    Account,
    /// A member of this node's game.
    Member,
}

/// The information that a page needs for a deposit.
#[derive(Serialize)]
pub(super) struct Terms {
    enabled: bool,
    is_stored: bool,
    to: String,
    challenge: String,
}

/// A page's request for the key of `player`.
pub(super) struct ReturnRequest {
    pub(super) player: PeerId,
    /// The page's one-time key.
    pub(super) to: [u8; 32],
    pub(super) since: Option<u64>,
    /// Proves that the page already has its code, so that the request is not a guess.
    pub(super) token: Option<String>,
}

/// The response to a page that asks for a key.
#[derive(Debug, PartialEq, Eq, Serialize)]
#[serde(tag = "state", rename_all = "snake_case")]
pub(super) enum Return {
    /// The page shows `code`, and repeats its request with `since` and `token`.
    Waiting { code: String, since: u64, token: String },
    /// The key, encrypted to the page.
    Approved { message: String },
}

impl KeyCopies {
    /// Loads the copies, which are encrypted to a key derived from `keypair`.
    pub(super) fn load(data_dir: &Path, keypair: &Keypair, mut rng: Rng) -> Self {
        let recipient = Recipient::new(*keypair.derive("bitcraps 2026 key copies"));
        let mut challenge = [0; 16];
        rng.fill(&mut challenge);
        Self {
            file: CopyFile::load(data_dir, &recipient),
            off_file: data_dir.join(OFF_FILE),
            recipient,
            code_secret: rng.bytes32(),
            rng,
            challenge,
            used: SortedSet::new(),
            waiting: SortedMap::new(),
            approvals: SortedMap::new(),
            guesses: GuessLimit::default(),
        }
    }

    /// Loads the copies again if their file was unreadable.
    pub(super) fn recover(&mut self) {
        self.file.recover(&self.recipient);
    }

    pub(super) fn is_enabled(&self) -> bool {
        !self.off_file.exists()
    }

    /// Allows or stops new copies. Existing ones can still be returned and removed.
    pub(super) fn set_enabled(&self, is_enabled: bool) -> Result<(), RequestError> {
        let done = if is_enabled {
            let error = files::remove_file(&self.off_file).err();
            error.filter(|it| it.kind() != io::ErrorKind::NotFound).map(|it| it.to_string())
        } else {
            write_whole(&self.off_file, b"").err().map(|it| it.to_string())
        };
        let path = self.off_file.display();
        done.map_or(Ok(()), |it| {
            Err(RequestError::new(Code::Failed, CauseCode::STORAGE_ERROR, format!("{path}: {it}")))
        })
    }

    pub(super) fn problem(&self) -> Option<String> {
        self.file.problem()
    }

    /// Returns the players who have a copy, oldest first.
    pub(super) fn players(&self) -> Vec<PeerId> {
        self.file.players().collect()
    }

    pub(super) fn is_waiting(&self, player: PeerId, now: u64) -> bool {
        self.waiting.get(&player).is_some_and(|at| now <= at + WAITING_SECONDS)
    }

    pub(super) fn terms(&self, player: PeerId) -> Terms {
        Terms {
            enabled: self.is_enabled(),
            is_stored: self.file.get(player).is_some(),
            to: hex(&self.recipient.public()),
            challenge: hex(&self.challenge),
        }
    }

    /// Returns the player whose key is in a deposit.
    pub(super) fn depositor(&self, message: &[u8]) -> Result<PeerId, RequestError> {
        let deposit = self.recipient.open_deposit(message).ok_or_else(unreadable)?;
        Ok(Keypair::from_seed(*deposit.seed).peer())
    }

    /// Stores or removes a copy, as the deposit requests. `standing` is that of its depositor.
    pub(super) fn deposit(
        &mut self,
        message: &[u8],
        standing: Standing,
    ) -> Result<(), RequestError> {
        let deposit = self.recipient.open_deposit(message).ok_or_else(unreadable)?;
        let player = Keypair::from_seed(*deposit.seed).peer();
        let id = Hash::of_bytes("bitcraps 2026 key copy id", message);
        if deposit.challenge != self.challenge || self.used.contains(&id) {
            return Err(RequestError::new(
                Code::Busy,
                CauseCode::OUTDATED_REQUEST,
                "the request is outdated; try again",
            ));
        }
        self.recover();
        let is_stored = self.file.get(player).is_some();
        if standing == Standing::NoAccount && !is_stored {
            return Err(RequestError::new(
                Code::Refused,
                CauseCode::NO_ACCOUNT,
                "this key has no account; join a game first",
            ));
        }
        self.used.insert(id);
        if self.used.len() >= MAX_USED {
            self.rng.fill(&mut self.challenge);
            self.used.clear();
        }
        match (deposit.is_wanted, is_stored) {
            (true, true) | (false, false) => Ok(()),
            (true, false) => {
                self.check_room(standing)?;
                self.file.set(player, Some(message))
            }
            (false, true) => {
                self.waiting.remove(&player);
                self.approvals.remove(&player);
                self.file.set(player, None)
            }
        }
    }

    fn check_room(&self, standing: Standing) -> Result<(), RequestError> {
        let limit = if standing == Standing::Member { MAX_COPIES } else { MAX_OTHERS };
        let message = if !self.is_enabled() {
            "this host keeps no key copies; save your return link instead"
        } else if self.file.players().len() >= limit {
            "this host has no room for more key copies; save your return link instead"
        } else {
            return Ok(());
        };
        Err(RequestError::new(Code::Refused, CauseCode::KEY_COPY_REFUSED, message))
    }

    /// Counts a guess, or refuses it.
    pub(super) fn admit(&mut self, source: Source, now: u64) -> Result<(), RequestError> {
        self.guesses.admit(source, now)
    }

    /// Handles a page's request for a key. Only one that yields a new code is rate-limited, so a
    /// flood cannot keep a waiting page from collecting its key.
    pub(super) fn request(
        &mut self,
        source: Source,
        request: &ReturnRequest,
        now: u64,
    ) -> Result<Return, RequestError> {
        let ReturnRequest { player, to, since, token: ref given } = *request;
        let since =
            since.filter(|since| *since <= now && now - since < CODE_SECONDS).unwrap_or(now);
        let token = Hash::of("bitcraps 2026 return token", &(self.code_secret, player, to, since));
        let token = token.to_string();
        if !given.as_ref().is_some_and(|given| given.as_bytes().ct_eq(token.as_bytes()).into()) {
            self.admit(source, now)?;
        }
        let no_copy = || {
            RequestError::new(
                Code::NotFound,
                CauseCode::NO_KEY_COPY,
                "the host has no copy of this player's key",
            )
        };
        let stored = self.file.get(player).ok_or_else(no_copy)?;
        let code = ReturnCode::new(&self.code_secret, player, &to, since);
        let approval = self.approvals.get_mut(&player).filter(|it| {
            let is_free = it.collector.is_none_or(|collector| collector == to);
            it.code == code && now <= it.at + APPROVAL_SECONDS && is_free
        });
        let Some(approval) = approval else {
            self.waiting.insert(player, now);
            return Ok(Return::Waiting { code: code.to_string(), since, token });
        };
        let seed = self.recipient.open_deposit(stored).ok_or_else(unreadable)?.seed;
        let message = seal_return(&seed, &to, self.rng.bytes32()).ok_or_else(unreadable)?;
        approval.collector = Some(to);
        self.waiting.remove(&player);
        Ok(Return::Approved { message: hex(&message) })
    }

    /// Lets the page that shows `code` collect the key of `player`. Returns `false` if the code is
    /// not for that player.
    pub(super) fn approve(&mut self, player: PeerId, code: ReturnCode, now: u64) -> bool {
        if self.file.get(player).is_none() || !code.is_for(&self.code_secret, player) {
            return false;
        }
        let earlier = self.approvals.get(&player).filter(|it| it.code == code);
        let collector = earlier.and_then(|it| it.collector);
        self.approvals.insert(player, Approval { code, at: now, collector });
        self.waiting.remove(&player);
        true
    }
}

fn unreadable() -> RequestError {
    RequestError::invalid("the message or its key is invalid")
}
