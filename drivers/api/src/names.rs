//! Labels for players, and the lookup of a player by name.
//!
//! The chain accepts any name, including another player's. A *label* identifies one account:
//!
//! | account | label |
//! |---|---|
//! | has an ordinary name that resembles no other | `anna` |
//! | has a shared, look-alike, reserved or unusual name | `anna#3fa9` |
//! | has no visible name | `3fa91c07` |
//!
//! The digits are the start of the public key, extended until they are unique. Labels change when
//! names do, so programs should store keys. The account with a game's bank, such as `Host anna`,
//! keeps its label when a guest imitates it.

mod index;
mod spelling;
#[cfg(test)]
mod tests;

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::format;
use alloc::string::{String, ToString as _};
use alloc::sync::Arc;
use alloc::vec::Vec;

use bitcraps_protocol::chain::State;
use bitcraps_protocol::identity::PeerId;

use self::index::Index;
pub use self::spelling::visible;
use self::spelling::{ADDRESS_PREFIX, Spelling, caseless};
use crate::{CauseCode, Code, RequestError, parse_peer};

/// The name of a host who has chosen none.
#[doc(hidden)]
pub const UNNAMED_HOST: &str = "Game host";
/// Starts the name of the bank's account once the host's page has taken the host's name.
#[doc(hidden)]
pub const BANK_PREFIX: &str = "Host ";
/// The minimum number of digits after a name.
const SUFFIX_DIGITS: usize = 4;
/// The minimum number of digits that stand for an account without a name.
const KEY_DIGITS: usize = 8;
/// The number of digits from which text counts as a whole key, or as a damaged one.
const DAMAGED_KEY_DIGITS: usize = 33;
/// The maximum number of labels in an error message.
const MAX_LISTED: usize = 8;

/// Labels by hex public key.
pub type Labels = BTreeMap<String, String>;

/// Converts accounts to labels and back.
#[derive(Clone, Debug)]
pub struct Directory {
    index: Arc<Index>,
    /// The only account that can have a bank's name without a suffix although it is shared.
    host: Option<PeerId>,
}

impl Directory {
    /// Returns the directory of all accounts in `state`. With the `std` feature, only the first
    /// call for a state scans its accounts.
    pub fn of(state: &State) -> Self {
        // Any guest can start a game, but cannot become a validator.
        let cards = state.reconfiguration().into_iter().flat_map(|it| it.cards.iter());
        let mut hosts = cards.map(|card| card.address.peer).filter(|it| state.game(it).is_some());
        let host = hosts.next().filter(|_| hosts.next().is_none());
        Self { index: Index::of(state), host }
    }

    /// Returns a directory of these accounts, with an empty name for those that have none. Its
    /// labels are unique only among them, so it must not choose the recipient of a payment.
    pub fn among<'a>(accounts: impl IntoIterator<Item = (PeerId, &'a str)>) -> Self {
        let mut index = Index::default();
        index.apply(accounts.into_iter().map(|(peer, name)| (peer, Some(name))));
        Self { index: Arc::new(index), host: None }
    }

    /// Returns the directory for a view of the game of `host`.
    pub(crate) fn hosted_by(self, host: PeerId) -> Self {
        Self { host: Some(host), ..self }
    }

    /// Returns the label of `peer`, which contains no control or invisible characters.
    pub fn label(&self, peer: &PeerId) -> String {
        let Some(name) = self.index.spelling(peer) else {
            return unique_digits(peer, self.index.adjacent_keys(peer), KEY_DIGITS);
        };
        let namesakes = name.skeletons.iter().map(|it| self.index.adjacent_namesakes(it, peer));
        let namesakes: Vec<PeerId> = namesakes.flatten().collect();
        if (namesakes.is_empty() || self.is_bank(peer)) && name.is_ordinary() {
            return name.text.clone();
        }
        format!("{}#{}", name.text, unique_digits(peer, namesakes, SUFFIX_DIGITS))
    }

    /// Returns the labels of `peers`.
    pub fn labels(&self, peers: impl IntoIterator<Item = PeerId>) -> Labels {
        peers.into_iter().map(|peer| (peer.to_string(), self.label(&peer))).collect()
    }

    /// Returns whether `peer` has a visible name.
    pub fn is_named(&self, peer: &PeerId) -> bool {
        self.index.spelling(peer).is_some()
    }

    /// Returns whether `peer` is one of the directory's accounts.
    pub fn contains(&self, peer: &PeerId) -> bool {
        self.index.contains(peer)
    }

    /// Resolves an address, a public key or a label. Case, width, extra spaces and Unicode
    /// normalization are ignored.
    ///
    /// # Errors
    ///
    /// Fails with `bad_request` unless exactly one account matches. A bare name does not match an
    /// account whose label has a suffix. The message lists the candidates.
    pub fn find(&self, who: &str) -> Result<PeerId, RequestError> {
        let failure = match parse_peer(who) {
            Ok(peer) => return Ok(peer),
            Err(failure) => failure,
        };
        if !is_label(who) {
            return Err(failure);
        }
        let who = visible(who);
        let (name, digits) = split(&who);
        let typed = Spelling::of(name);
        if let Some(bank) = self.host.filter(|host| self.is_bank(host))
            && caseless(&self.label(&bank)) == caseless(&who)
        {
            return Ok(bank);
        }
        let found = self.candidates(&typed, &digits);
        let message = match found[..] {
            [one] if !digits.is_empty() => return Ok(one),
            [one] if caseless(&self.label(&one)) == caseless(&typed.text) => return Ok(one),
            [_, _, ..] => format!("{who:?} matches several players: use {}", self.list(&found)),
            [_] => format!("no player is called {who:?}; did you mean {}?", self.list(&found)),
            [] => match self.similar(&typed) {
                similar if similar.is_empty() => {
                    format!("no player is called {who:?}: check the name, or use their address")
                }
                similar => {
                    format!("no player is called {who:?}; did you mean {}?", self.list(&similar))
                }
            },
        };
        let cause = match found.len() {
            0 | 1 => CauseCode::UNKNOWN_PLAYER,
            _ => CauseCode::AMBIGUOUS_PLAYER,
        };
        Err(RequestError::new(Code::BadRequest, cause, message))
    }

    /// Returns the accounts whose names resemble `name`, provided that one of them has that name.
    pub(crate) fn namesakes(&self, name: &str) -> Vec<PeerId> {
        let typed = Spelling::of(name);
        let is_same = |peer: &PeerId| {
            self.index.spelling(peer).is_some_and(|it| caseless(&it.text) == caseless(&typed.text))
        };
        Some(self.candidates(&typed, "")).filter(|it| it.iter().any(is_same)).unwrap_or_default()
    }

    /// Whether `peer` is the host, under a name that `bitcraps host` gives. Other names have no
    /// priority, or a host could take a player's.
    fn is_bank(&self, peer: &PeerId) -> bool {
        let name = self.index.spelling(peer).filter(|_| self.host == Some(*peer));
        name.is_some_and(|name| name.text == UNNAMED_HOST || name.text.starts_with(BANK_PREFIX))
    }

    /// Returns the first accounts with a look-alike of `name`, unless it is empty, and a key that
    /// starts with `digits`.
    fn candidates(&self, name: &Spelling, digits: &str) -> Vec<PeerId> {
        let Ok(first) = parse_peer(&format!("{digits:0<64}")) else { return Vec::new() };
        let has_digits = |peer: &PeerId| peer.to_string().starts_with(digits);
        if name.text.is_empty() {
            return self
                .index
                .keys_from(first)
                .take_while(has_digits)
                .take(MAX_LISTED + 1)
                .collect();
        }
        let found = name.skeletons.iter().flat_map(|skeleton| {
            self.index.namesakes_from(skeleton, first).take_while(has_digits).take(MAX_LISTED + 1)
        });
        found.collect::<BTreeSet<_>>().into_iter().collect()
    }

    /// Returns up to three accounts with similar names, the closest first.
    #[cfg(feature = "std")]
    fn similar(&self, name: &Spelling) -> Vec<PeerId> {
        /// Bounds the work for a network with many names.
        const COMPARED_EACH_SIDE: usize = 500;
        /// The minimum Jaro-Winkler similarity.
        const MIN_SIMILARITY: f64 = 0.8;
        let Some(typed) = name.skeletons.last() else { return Vec::new() };
        let compared = self.index.around(typed, COMPARED_EACH_SIDE);
        let scored =
            compared.map(|(skeleton, peer)| (strsim::jaro_winkler(typed, skeleton), *peer));
        let mut similar: Vec<_> = scored.filter(|(score, _)| *score > MIN_SIMILARITY).collect();
        similar.sort_by(|left, right| right.0.total_cmp(&left.0).then(left.1.cmp(&right.1)));
        let mut seen = BTreeSet::new();
        similar.into_iter().map(|(_, peer)| peer).filter(|it| seen.insert(*it)).take(3).collect()
    }

    #[cfg(not(feature = "std"))]
    fn similar(&self, name: &Spelling) -> Vec<PeerId> {
        if name.text.is_empty() { Vec::new() } else { self.candidates(name, "") }
    }

    fn list(&self, peers: &[PeerId]) -> String {
        let labels: Vec<_> = peers.iter().take(MAX_LISTED).map(|it| self.label(it)).collect();
        labels.join(" or ") + if peers.len() > MAX_LISTED { " or …" } else { "" }
    }
}

/// Returns whether `who` is meant as a name or label, rather than as an address or public key,
/// whether valid or damaged.
pub fn is_label(who: &str) -> bool {
    let who = visible(who).to_lowercase();
    let is_key = who.chars().filter(char::is_ascii_hexdigit).count() >= DAMAGED_KEY_DIGITS
        && !who.contains(' ');
    let has_suffix = who.rsplit_once('#').is_some_and(|(_, it)| is_digits(it, SUFFIX_DIGITS));
    has_suffix
        || !(who.is_empty()
            || is_key
            || who.starts_with(ADDRESS_PREFIX)
            || parse_peer(&who).is_ok())
}

/// Splits a label into its name and its lowercase digits. Either can be empty.
fn split(label: &str) -> (&str, String) {
    let (name, digits) = match label.rsplit_once('#') {
        Some((name, digits)) if is_digits(digits, SUFFIX_DIGITS) && !name.is_empty() => {
            (name, digits)
        }
        _ if is_digits(label, KEY_DIGITS) => ("", label),
        _ => (label, ""),
    };
    (name, digits.to_ascii_lowercase())
}

fn is_digits(text: &str, minimum: usize) -> bool {
    text.len() >= minimum && text.chars().all(|it| it.is_ascii_hexdigit())
}

/// Returns the shortest prefix of the key, of at least `minimum` digits, that `others` lack.
fn unique_digits(
    peer: &PeerId,
    others: impl IntoIterator<Item = PeerId>,
    minimum: usize,
) -> String {
    let mut key = peer.to_string();
    let shared = |other: PeerId| {
        key.bytes().zip(other.to_string().bytes()).take_while(|(own, other)| own == other).count()
    };
    let length = others.into_iter().map(|other| shared(other) + 1).fold(minimum, usize::max);
    key.truncate(length);
    key
}
