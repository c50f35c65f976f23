//! Key copies: the requests of web pages, `/v1/key-copies` and `/v1/key-returns`.

use std::path::Path;
use std::time::Instant;

use bitcraps_api::names::{Directory, visible};
use bitcraps_protocol::block::Height;
use bitcraps_protocol::identity::{Keypair, PeerId};
use bitcraps_protocol::node::Node;
use bitcraps_protocol::rng::Rng;

use super::{Answer, Code, Failure, Service, parse};
use crate::api::elsewhere::elsewhere;
use crate::api::key_copies::{KeyCopies, ReturnCode, Standing};
use crate::api::page::KeyRequest;
use crate::api::{KeyCopiesRequest, KeyCopiesView, KeyReturnRequest, PersonView, ask, peer, unhex};
use crate::sys::sync::{Mutex, StdArc, lock};

/// The maximum number of players that a search by name returns. The oldest copies come first, so
/// later namesakes cannot hide a player.
const MAX_FOUND: usize = 8;

/// The key copies of a node that serves the page.
pub(super) struct Keys {
    copies: StdArc<Mutex<KeyCopies>>,
    started: Instant,
    /// The holders at a height, so that searches do not occupy the node's thread.
    holders: Mutex<Option<(Height, StdArc<Vec<Holder>>)>>,
}

/// A player who has a copy.
struct Holder {
    key: PeerId,
    person: PersonView,
    /// The name in lower case, without invisible characters.
    name: String,
}

impl Keys {
    fn now(&self) -> u64 {
        self.started.elapsed().as_secs()
    }
}

impl Holder {
    /// Whether `who`, in the form of [`Self::name`], is this player's name, label or key.
    fn is_called(&self, who: &str) -> bool {
        let is_named = who == self.name || who == self.person.called.to_lowercase();
        let is_named = is_named || who == self.key.short();
        !who.is_empty() && (is_named || peer(who).is_ok_and(|key| key == self.key))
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
        // It is set once, before the first request.
        let _ = self.keys.set(Keys { copies, started: Instant::now(), holders: Mutex::default() });
    }

    /// Handles a web page's request about key copies. `admit` is called before one that may write
    /// to disk, and can refuse it.
    pub async fn answer_page(
        &self,
        body: &[u8],
        admit: impl FnOnce() -> Result<(), Failure> + Send,
    ) -> Result<Answer, Failure> {
        let keys = self.keys()?;
        let invalid = || Failure::new(Code::BadRequest, "a key or message is not valid hex");
        Ok(match parse(body)? {
            KeyRequest::Terms { player } => Answer::of(&lock(&keys.copies).terms(peer(&player)?)),
            KeyRequest::Deposit { message } => {
                admit()?;
                Answer::of(&self.deposit(unhex(&message).ok_or_else(invalid)?).await?)
            }
            KeyRequest::Find { name } => {
                let (holders, name) = (self.holders().await?, visible(&name).to_lowercase());
                let found = holders.iter().filter(|it| it.is_called(&name)).take(MAX_FOUND);
                Answer::of(&found.map(|it| &it.person).collect::<Vec<_>>())
            }
            KeyRequest::Return { player, to, since } => {
                let to = unhex(&to).and_then(|to| to.try_into().ok()).ok_or_else(invalid)?;
                Answer::of(&lock(&keys.copies).request(peer(&player)?, to, since, keys.now())?)
            }
        })
    }

    async fn deposit(&self, message: Vec<u8>) -> Result<(), Failure> {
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
        elsewhere(move || lock(&copies).deposit(&message, standing)).await
    }

    /// `GET /v1/key-copies`
    pub(super) async fn key_copies(&self) -> Result<KeyCopiesView, Failure> {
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
    ) -> Result<KeyCopiesView, Failure> {
        let copies = self.keys()?.copies.clone();
        elsewhere(move || lock(&copies).set_enabled(request.enabled)).await?;
        self.key_copies().await
    }

    /// `POST /v1/key-returns`
    pub(super) async fn return_key(
        &self,
        request: KeyReturnRequest,
    ) -> Result<PersonView, Failure> {
        let (keys, holders) = (self.keys()?, self.holders().await?);
        let (code, who) = (request.code.parse::<ReturnCode>()?, visible(&request.player));
        let name = who.to_lowercase();
        let named: Vec<_> = holders.iter().filter(|it| it.is_called(&name)).collect();
        let mut copies = lock(&keys.copies);
        if let Some(holder) = named.iter().find(|it| copies.approve(it.key, code, keys.now())) {
            tracing::info!(player = %holder.key, "approved the return of a key");
            return Ok(holder.person.clone());
        }
        let message = match named.first() {
            Some(Holder { person, .. }) => format!(
                "that code is not for the chips of {}: check it on the player's own screen",
                person.called
            ),
            None => {
                format!("there is no key copy for {who:?}: `bitcraps game key-copies` lists them")
            }
        };
        Err(Failure::new(Code::Refused, message))
    }

    async fn holders(&self) -> Result<StdArc<Vec<Holder>>, Failure> {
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
            let holder = |key: PeerId| Holder {
                key,
                person: PersonView::new(key, labels.label(&key)),
                name: node
                    .state()
                    .name(&key)
                    .map_or(String::new(), |it| visible(&it.name))
                    .to_lowercase(),
            };
            players.into_iter().map(holder).collect::<Vec<_>>()
        };
        let holders = StdArc::new(ask::query(&self.handle, read).await?);
        *lock(&keys.holders) = Some((height, holders.clone()));
        Ok(holders)
    }

    fn keys(&self) -> Result<&Keys, Failure> {
        self.keys.get().ok_or_else(no_page)
    }
}

pub(super) fn no_page() -> Failure {
    Failure::new(Code::Refused, "this node does not serve the web page; start it with --web")
}
