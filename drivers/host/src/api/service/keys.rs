//! Key copies: the requests of web pages, `/v1/key-copies` and `/v1/key-returns`.

use std::path::Path;
use std::time::Instant;

use bitcraps_api::names::{Directory, visible};
use bitcraps_api::{PersonView, parse_peer};
use bitcraps_protocol::block::Height;
use bitcraps_protocol::identity::{Keypair, PeerId};
use bitcraps_protocol::keyring::NetworkKey;
use bitcraps_protocol::node::Node;
use bitcraps_protocol::rng::Rng;
use subtle::ConstantTimeEq as _;

use super::relayed_keys::SessionSigner;
use super::{Answer, CauseCode, Code, RequestError, Service, parse};
use crate::api::blocking::spawn_blocking;
use crate::api::key_copies::{KeyCopies, ReturnCode, ReturnRequest, Source, Standing};
use crate::api::page::KeyRequest;
use crate::api::{KeyCopiesRequest, KeyCopiesView, KeyReturnRequest, ask, unhex};
use crate::sys::sync::{Mutex, StdArc, lock};

/// The maximum number of players that a search by name returns. A full label finds a player
/// whom namesakes have pushed out.
const MAX_FOUND: usize = 8;
/// The maximum length of a name to search for, in bytes.
const MAX_SEARCH_BYTES: usize = 256;

/// The key copies of a node that serves the page.
pub(super) struct Keys {
    copies: StdArc<Mutex<KeyCopies>>,
    pub(super) signer: SessionSigner,
    started: Instant,
    /// The holders at a height, so that searches do not occupy the node's thread.
    holders: Mutex<Option<(Height, StdArc<Vec<Holder>>)>>,
    /// A private network's access token at a height and key version, for the same reason.
    access_token: Mutex<Option<((Height, u32), PeerId)>>,
}

/// A player who has a copy.
struct Holder {
    key: PeerId,
    person: PersonView,
    /// The name in lower case, without invisible characters.
    name: String,
    /// The label in lower case.
    label: String,
    short_key: String,
    /// Whether the player is a member of this node's game.
    is_member: bool,
}

/// A name, label or key to search for.
struct Search {
    /// In the form of [`Holder::name`].
    text: String,
    key: Option<PeerId>,
}

impl Keys {
    fn now(&self) -> u64 {
        self.started.elapsed().as_secs()
    }
}

impl Holder {
    fn new(key: PeerId, name: &str, label: String, is_member: bool) -> Self {
        Self {
            key,
            name: name.to_lowercase(),
            label: label.to_lowercase(),
            short_key: key.short(),
            person: PersonView::new(key, label),
            is_member,
        }
    }
}

impl Search {
    fn new(who: &str) -> Result<Self, RequestError> {
        if who.len() > MAX_SEARCH_BYTES {
            let message = format!("the name is too long: use at most {MAX_SEARCH_BYTES} bytes");
            return Err(RequestError::invalid(message));
        }
        let text = visible(who).to_lowercase();
        Ok(Self { key: parse_peer(&text).ok(), text })
    }

    /// Returns the matches: exact ones first, then members, then the oldest copies.
    fn all<'a>(&self, holders: &'a [Holder]) -> Vec<&'a Holder> {
        let is_named = |it: &Holder| !self.text.is_empty() && self.text == it.name;
        let mut found: Vec<&Holder> =
            holders.iter().filter(|it| self.is_exact(it) || is_named(it)).collect();
        found.sort_by_key(|it| (!self.is_exact(it), !it.is_member));
        found
    }

    /// Returns the only match. The code must not choose among namesakes, because an impostor with
    /// the same name could have requested it for the other's key.
    fn one<'a>(&self, holders: &'a [Holder]) -> Result<&'a Holder, RequestError> {
        let (found, who) = (self.all(holders), &self.text);
        let exact = found.iter().filter(|it| self.is_exact(it)).count();
        let message = match found.first().copied() {
            Some(holder) if found.len() == 1 || exact == 1 => return Ok(holder),
            Some(_) => {
                let labels: Vec<&str> =
                    found.iter().take(MAX_FOUND).map(|it| it.person.called.as_str()).collect();
                let more = if found.len() > MAX_FOUND { " and others" } else { "" };
                format!(
                    "several players match {who:?}: {}{more}; use the full label of the player who \
                     shows you the code",
                    labels.join(", ")
                )
            }
            None => {
                format!("there is no key copy for {who:?}: `bitcraps game key-copies` lists them")
            }
        };
        let cause =
            if found.is_empty() { CauseCode::NO_KEY_COPY } else { CauseCode::AMBIGUOUS_PLAYER };
        Err(RequestError::new(Code::Refused, cause, message))
    }

    /// Whether this is the holder's label or key.
    fn is_exact(&self, holder: &Holder) -> bool {
        self.key == Some(holder.key) || self.text == holder.label || self.text == holder.short_key
    }
}

impl Service {
    /// Loads the key copies in `data_dir`, and accepts requests for them from now on.
    pub fn keeps_key_copies(&self, data_dir: &Path, keypair: &Keypair) {
        let mut entropy = [0; 32];
        if let Err(error) = getrandom::fill(&mut entropy) {
            return tracing::warn!(%error, "cannot keep key copies without randomness");
        }
        let copies = KeyCopies::load(data_dir, keypair, Rng::new(entropy));
        if let Some(problem) = copies.problem() {
            tracing::warn!("{problem}");
        }
        let copies = StdArc::new(Mutex::new(copies));
        let signer = SessionSigner::new(keypair, self.handle.status().network);
        let (holders, access_token) = Default::default();
        let keys = Keys { copies, signer, started: Instant::now(), holders, access_token };
        // It is set once, before the first request.
        let _ = self.keys.set(keys);
    }

    /// Handles a page's request about key copies, and rate-limits guesses. `admit` is called before
    /// a request that may write to disk, and can refuse it.
    pub(super) async fn answer_key_request(
        &self,
        source: Source,
        token: Option<&str>,
        body: &[u8],
        admit: impl FnOnce() -> Result<(), RequestError> + Send,
    ) -> Result<Answer, RequestError> {
        let keys = self.keys()?;
        let invalid = || RequestError::invalid("a key or message is not valid hex");
        let request: KeyRequest = parse(body)?;
        // The address of a page endpoint at a gateway comes from a ticket.
        if request.reveals_players() && !matches!(source, Source::Relayed(_)) {
            self.check_access(token).await?;
        }
        Ok(match request {
            KeyRequest::DiceWait {} => Answer::of(&crate::api::condition(&self.handle).dice_wait),
            KeyRequest::Terms { player } => {
                Answer::of(&lock(&keys.copies).terms(parse_peer(&player)?))
            }
            KeyRequest::Deposit { message } => {
                admit()?;
                Answer::of(&self.deposit(unhex(&message).ok_or_else(invalid)?).await?)
            }
            KeyRequest::Find { name } => {
                let search = Search::new(&name)?;
                self.admit_key_request(source)?;
                let holders = self.holders().await?;
                let found = search.all(&holders).into_iter().take(MAX_FOUND);
                Answer::of(&found.map(|it| &it.person).collect::<Vec<_>>())
            }
            KeyRequest::Return { player, to, since, token } => {
                let to = unhex(&to).and_then(|to| to.try_into().ok()).ok_or_else(invalid)?;
                let request = ReturnRequest { player: parse_peer(&player)?, to, since, token };
                let response = lock(&keys.copies).request(source, &request, keys.now())?;
                self.handle.note_game_change();
                Answer::of(&response)
            }
        })
    }

    /// Refuses a page that lacks the newest key of a private network.
    async fn check_access(&self, token: Option<&str>) -> Result<(), RequestError> {
        let (keys, status) = (self.keys()?, self.handle.status());
        let Some(private) = &status.private else { return Ok(()) };
        let now = (status.height, private.version);
        let cached = *lock(&keys.access_token);
        let expected = match cached {
            Some((at, expected)) if at == now => Some(expected),
            Some(_) | None => {
                let read = |node: &Node| node.network_key().map(NetworkKey::access_token);
                ask::query(&self.handle, read).await?
            }
        };
        *lock(&keys.access_token) = expected.map(|expected| (now, expected));
        let given = token.and_then(unhex);
        if given.zip(expected).is_some_and(|(given, expected)| given.ct_eq(&expected.0).into()) {
            return Ok(());
        }
        let message = "this game is private: open the host's invitation link";
        Err(RequestError::new(Code::Unauthorized, CauseCode::INVALID_TOKEN, message))
    }

    /// Counts a request against the rate limit for guesses.
    pub(super) fn admit_key_request(&self, source: Source) -> Result<(), RequestError> {
        let keys = self.keys()?;
        lock(&keys.copies).admit(source, keys.now())
    }

    async fn deposit(&self, message: Vec<u8>) -> Result<(), RequestError> {
        let keys = self.keys()?;
        let player = lock(&keys.copies).depositor(&message)?;
        let standing = move |node: &Node| {
            let game = node.state().game(&node.address().peer);
            if game.is_some_and(|game| game.members.contains_key(&player)) {
                Standing::Member
            } else if node.state().account(&player).is_some() {
                Standing::Account
            } else {
                Standing::NoAccount
            }
        };
        let (standing, copies) = (ask::query(&self.handle, standing).await?, keys.copies.clone());
        spawn_blocking(move || lock(&copies).deposit(&message, standing)).await
    }

    /// `GET /v1/key-copies`
    pub(super) async fn key_copies(&self) -> Result<KeyCopiesView, RequestError> {
        lock(&self.keys()?.copies).recover();
        let (keys, holders) = (self.keys()?, self.holders().await?);
        let copies = lock(&keys.copies);
        let waiting = holders.iter().filter(|it| copies.is_waiting(it.key, keys.now()));
        Ok(KeyCopiesView {
            enabled: copies.is_enabled(),
            players: holders.iter().map(|it| it.person.clone()).collect(),
            waiting: waiting.map(|it| it.person.clone()).collect(),
            problem: copies.problem(),
        })
    }

    /// `POST /v1/key-copies`
    pub(super) async fn set_key_copies(
        &self,
        request: KeyCopiesRequest,
    ) -> Result<KeyCopiesView, RequestError> {
        let copies = self.keys()?.copies.clone();
        spawn_blocking(move || lock(&copies).set_enabled(request.enabled)).await?;
        self.key_copies().await
    }

    /// `POST /v1/key-returns`
    pub(super) async fn return_key(
        &self,
        request: KeyReturnRequest,
    ) -> Result<PersonView, RequestError> {
        let (keys, holders) = (self.keys()?, self.holders().await?);
        let code = request.code.parse::<ReturnCode>()?;
        let holder = Search::new(&request.player)?.one(&holders)?;
        if !lock(&keys.copies).approve(holder.key, code, keys.now()) {
            let message = format!(
                "that code is not for the chips of {}: check it on the player's own screen",
                holder.person.called
            );
            return Err(RequestError::new(Code::Refused, CauseCode::WRONG_CODE, message));
        }
        tracing::info!(player = %holder.key, "approved the return of a key");
        Ok(holder.person.clone())
    }

    async fn holders(&self) -> Result<StdArc<Vec<Holder>>, RequestError> {
        let (keys, height) = (self.keys()?, self.handle.status().height);
        let players = lock(&keys.copies).players();
        let cached = lock(&keys.holders).clone();
        if let Some((_, holders)) = cached.filter(|(at, holders)| {
            *at == height && holders.iter().map(|it| it.key).eq(players.iter().copied())
        }) {
            return Ok(holders);
        }
        let read = move |node: &Node| {
            let labels = Directory::of(node.state());
            let game = node.state().game(&node.address().peer);
            let holder = |key: PeerId| {
                let name = node.state().name(&key).map_or(String::new(), |it| visible(&it.name));
                let is_member = game.is_some_and(|game| game.members.contains_key(&key));
                Holder::new(key, &name, labels.label(&key), is_member)
            };
            players.into_iter().map(holder).collect::<Vec<_>>()
        };
        let holders = StdArc::new(ask::query(&self.handle, read).await?);
        *lock(&keys.holders) = Some((height, holders.clone()));
        Ok(holders)
    }

    fn keys(&self) -> Result<&Keys, RequestError> {
        self.keys.get().ok_or_else(no_page)
    }
}

pub(super) fn no_page() -> RequestError {
    RequestError::new(
        Code::Refused,
        CauseCode::NO_PAGE,
        "this node does not serve the web page; start it with --web",
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    fn holder(seed: u8, name: &str, label: &str, is_member: bool) -> Holder {
        Holder::new(Keypair::from_seed([seed; 32]).peer(), name, label.to_owned(), is_member)
    }

    fn namesakes() -> [Holder; 3] {
        [
            holder(1, "Alex#2222", "Alex#2222#1111", true),
            holder(2, "Alex", "Alex#3333", false),
            holder(3, "alex", "alex#2222", true),
        ]
    }

    #[test]
    fn namesakes_need_a_label_or_key() {
        let holders = namesakes();
        let one = |who: &str| {
            let found = Search::new(who).unwrap().one(&holders);
            found.map(|it| it.key).map_err(|it| it.message)
        };
        let refusal = "several players match \"alex\": alex#2222, Alex#3333; use the full label \
                       of the player who shows you the code";
        assert_eq!(one("Alex"), Err(refusal.to_owned()));
        assert_eq!(one("ALEX#2222"), Ok(holders[2].key));
        assert_eq!(one(&holders[1].person.peer), Ok(holders[1].key));
        assert_eq!(one(&holders[1].key.short()), Ok(holders[1].key));
        assert_eq!(Search::new("alex").unwrap().one(&holders[..2]).unwrap().key, holders[1].key);
    }

    #[test]
    fn exact_matches_and_members_come_before_older_copies() {
        let holders = namesakes();
        let all = |who: &str| -> Vec<PeerId> {
            Search::new(who).unwrap().all(&holders).iter().map(|it| it.key).collect()
        };
        assert_eq!(all("alex"), [holders[2].key, holders[1].key]);
        assert_eq!(all("alex#2222"), [holders[2].key, holders[0].key]);
    }

    #[test]
    fn long_names_are_refused() {
        let refusal = |bytes: usize| Search::new(&"a".repeat(bytes)).err().map(|it| it.code);
        assert_eq!([refusal(256), refusal(257)], [None, Some(Code::BadRequest)]);
    }
}
