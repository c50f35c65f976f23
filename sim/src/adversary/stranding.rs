//! The dealer of the script `stranded-roll`. It gives an invalid share to one absent validator, and
//! keeps its own share, so that it decides who learns each coin under that key, and when. It also
//! claims not to support the rules that could redraw the rolls, and gives light nodes the receipts
//! of coins that only it knows.

use bitcraps_protocol::beacon::{CoinId, DiceKeyId, ShareSecret};
use bitcraps_protocol::block::View;
use bitcraps_protocol::chain::{PendingRoll, TableId, rules};
use bitcraps_protocol::collections::{SortedMap, SortedSet};
use bitcraps_protocol::craps::Round;
use bitcraps_protocol::identity::PeerId;
use bitcraps_protocol::light::{Found, Query, Response};
use bitcraps_protocol::mesh::Attempt;
use bitcraps_protocol::receipt::Receipt;
use bitcraps_protocol::rng::Rng;
use bitcraps_protocol::simulation::{Outgoing, Packet, To};
use bitcraps_protocol::time::Time;

use super::founding::greeting;
use super::{Hostile, details, pick};
use crate::decision::Decisions;
use crate::oracle::FREEZE_VIEWS;

/// The state of such a dealer.
#[derive(Debug)]
pub(super) struct Stranding {
    pub(super) victim: PeerId,
    /// The rules that its greeting announces.
    rules: u32,
    secrets: SortedMap<DiceKeyId, ShareSecret>,
    /// The choice for each view with a pending roll.
    choices: SortedMap<View, u32>,
    released: SortedSet<View>,
    /// The receipts of stranded rolls, which a redraw makes void; `None` if shares are missing.
    receipts: SortedMap<(TableId, Round), Option<Receipt>>,
}

/// When a share of a coin is released, and to whom.
#[derive(Clone, Copy, Debug)]
enum Release {
    Never,
    /// At once, to one neighbour.
    ToOne,
    /// To all, once the roll is stranded.
    WhenStranded,
    /// To one neighbour, once the roll is frozen and the next epoch is ready: too late for a block
    /// with the coin.
    AtTheEnd,
}

/// The meaning of each choice. The first [`WITHHOLDING`] leave the roll pending.
const RELEASES: [Release; 4] =
    [Release::Never, Release::AtTheEnd, Release::ToOne, Release::WhenStranded];
const WITHHOLDING: usize = 2;

impl Stranding {
    pub(super) fn add_secret(&mut self, key: DiceKeyId, secret: ShareSecret) {
        self.secrets.insert(key, secret);
    }

    /// Whether a key that it has a share of has been generated.
    pub(super) fn has_key(&self) -> bool {
        !self.secrets.is_empty()
    }

    /// Returns the response to send instead of `packet`, if that is about a stranded roll's receipt.
    pub(super) fn void_receipt(&self, packet: &Packet) -> Option<Packet> {
        let Packet::Light(answer) = packet else { return None };
        let Query::Receipt { table, round, player: None } = answer.query else { return None };
        let found = Found::Receipt(self.receipts.get(&(table, round))?.clone()?.into());
        Some(Packet::Light(Response { found, ..answer.clone() }))
    }

    /// Returns the greeting to send instead of `packet`, if that is one.
    pub(super) fn greeting(&self, packet: &Packet) -> Option<Packet> {
        (*packet == greeting(rules::NEWEST)).then(|| greeting(self.rules))
    }
}

impl Hostile {
    /// Makes this process cheat `victim` if it deals, in a network that starts with these rules.
    pub(crate) fn strand_rolls_of(&mut self, victim: PeerId, first_rules: u32) {
        self.stranding = Some(Stranding {
            victim,
            rules: first_rules.max(rules::RECONFIGURATION),
            secrets: SortedMap::new(),
            choices: SortedMap::new(),
            released: SortedSet::new(),
            receipts: SortedMap::new(),
        });
    }

    /// Releases the shares of coins that are due.
    pub(super) fn release_shares(&mut self, now: Time, decisions: &mut Decisions) {
        let Some(mut stranding) = self.stranding.take() else { return };
        let pending = self.inner[0].state().meta().pending.to_vec();
        for roll in pending {
            let key = DiceKeyId { epoch: roll.epoch, version: roll.key_version };
            let Some(secret) = stranding.secrets.get(&key) else { continue };
            // The first roll stays pending, so that there is one to redraw.
            let kinds = if stranding.choices.is_empty() { WITHHOLDING } else { RELEASES.len() };
            let choice = *stranding.choices.entry(roll.view).or_insert_with(|| {
                let draw = |rng: &mut Rng| (rng.below(kinds as u64) | rng.below(256) << 8) as u32;
                decisions.choose(self.node, &mut self.rng, draw)
            });
            let PendingRoll { epoch, key_version, view, table, round } = roll;
            let coin = CoinId { network: self.forger.context.network, epoch, key_version, view };
            let share = || secret.coin_share(&coin.input());
            let node = &self.inner[0];
            if node.state().stranded_rolls().any(|it| *it == roll) {
                let receipt = || node.receipt_with(&roll, (secret.index(), share()));
                stranding.receipts.entry((table, round)).or_insert_with(receipt);
            }
            if let Some(to) = self.recipient(&roll, choice)
                && stranding.released.insert(roll.view)
            {
                let packet = Packet::Share { view, key, index: secret.index(), share: share() };
                self.following = "bad-shares";
                self.followed("released a withheld share");
                self.inner[0].release(now, Outgoing::new(to, &packet));
            }
        }
        self.stranding = Some(stranding);
    }

    /// Returns who gets the share for a roll, if it is due.
    fn recipient(&self, roll: &PendingRoll, choice: u32) -> Option<To> {
        let state = self.inner[0].state();
        let links: Vec<_> = self.links.keys().copied().collect();
        let one = pick(&links, &mut details(choice)).copied().map(To::Link);
        match RELEASES[choice as usize % RELEASES.len()] {
            Release::Never => None,
            Release::ToOne => one,
            Release::WhenStranded => {
                let is_stranded = state.stranded_rolls().any(|it| it == roll);
                is_stranded.then_some(To::Everybody { attempt: Attempt::default() })
            }
            Release::AtTheEnd => {
                let is_frozen = self.inner[0].header().view.0 >= roll.view.0 + FREEZE_VIEWS;
                let is_ready =
                    state.reconfiguration().is_some_and(|it| it.is_ready(state.next_generation()));
                one.filter(|_| is_frozen && is_ready)
            }
        }
    }
}
