//! Attacks on hosted games: operations out of role, stolen claims, and floods of applicants, waiting
//! players, members and empty accounts.

use bitcraps_protocol::chain::game::{
    APPLICANTS, Claim, Game, GameOperation, InvitationTerms, MEMBERS, WAITING,
};
use bitcraps_protocol::chain::{Operation, StateEntry, StateKey, ValidatorCard, rules};
use bitcraps_protocol::craps::Chips;
use bitcraps_protocol::identity::PeerId;
use bitcraps_protocol::rng::Rng;
use bitcraps_protocol::simulation::{AccountLimits, Draft, Packet, Signatures};
use bitcraps_protocol::time::BlockTime;

use super::cheats::{Actor, Cheats, open_table};
use super::{pick, puppet};
use crate::checks::differential::Draws;
use crate::workload::games::{Lobby, link};

/// The index of the first puppet of these floods, above those of other strategies.
const FIRST_PUPPET: u64 = 1 << 16;

/// The number of empty accounts in a flood.
const EMPTY_ACCOUNTS: usize = 16;

/// Thresholds that such a flood exceeds. It stays below twice `throttled`, so every block can still
/// create an account. Hostile transactions expire within `idle_blocks`.
pub(crate) const LOW_ACCOUNT_LIMITS: AccountLimits =
    AccountLimits { kept: 4, throttled: EMPTY_ACCOUNTS as u64, idle_blocks: 40 };

/// A list that a hostile player fills with puppets.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Flood {
    Applicants,
    Waiting,
    Members,
    EmptyAccounts,
}

impl Flood {
    /// Draws the flood of a process. Most have none, because floods are expensive.
    pub(super) fn draw(limits: AccountLimits, rng: &mut Rng) -> Option<Self> {
        if limits.kept == LOW_ACCOUNT_LIMITS.kept {
            return Some(Self::EmptyAccounts);
        }
        [Self::Applicants, Self::Waiting, Self::Members].get(rng.below(6) as usize).copied()
    }
}

/// Whether a block has rules with hosted games.
pub(super) fn has_games(draft: &Draft<'_>) -> bool {
    let reconfiguration = draft.entry(&StateKey::Reconfiguration);
    matches!(reconfiguration, Some(StateEntry::Reconfiguration(it)) if it.rules >= rules::HOSTED)
}

impl Cheats {
    /// Returns an operation on a game, or a claim that another player has sent.
    pub(super) fn in_game(&self, draft: &Draft<'_>, actor: &Actor, rng: &mut Rng) -> Operation {
        if rng.below(4) == 0
            && let Some(Packet::Transaction(signed)) = pick(&self.seen, rng)
            && let Some(claim) = signed.read().ok().and_then(|it| it.operation.as_claim().copied())
        {
            return claim.into();
        }
        let tables: Vec<_> = draft.tables().map(|(id, entry)| (id, entry.owner)).collect();
        let hosts = tables.iter().map(|(_, owner)| *owner).chain([actor.address.peer]);
        let others = self.victims.iter().map(|card| card.address);
        let lobby = Lobby {
            network: self.context.network,
            now: draft.slot().time,
            keypair: &actor.keypair,
            own: actor.address,
            balance: actor.account(draft).unwrap_or_default().balance,
            people: self.actors.iter().map(|it| it.address).chain(others).collect(),
            games: hosts.filter_map(|host| Some((host, game_of(draft, host)?))).collect(),
            tables,
        };
        lobby.draw(&mut Draws(&mut |end| rng.below(end))).into()
    }

    /// Returns the next operations of a flood, with their senders. The last ones exceed its limit.
    pub(super) fn flood_game(
        &self,
        flood: Flood,
        draft: &Draft<'_>,
        signatures: &Signatures,
        rng: &mut Rng,
    ) -> Vec<(Actor, Operation)> {
        let own = &self.actors[0];
        let (host, network) = (own.address.peer, self.context.network);
        let count = match flood {
            Flood::Applicants => APPLICANTS + 1,
            Flood::Waiting => WAITING + 1,
            Flood::Members => MEMBERS,
            Flood::EmptyAccounts => EMPTY_ACCOUNTS,
        };
        let puppets = (FIRST_PUPPET..).take(count).map(|index| signatures.equip(&puppet(index)));
        let puppets = puppets.map(|keypair| Actor::new(keypair, self.proof_of_work_bits));
        let by_host = |operation: Operation| (own.clone(), operation);
        let terms = InvitationTerms {
            key: link(0).peer(),
            buy_in: Chips(0),
            places: 1,
            expires: BlockTime(u64::MAX),
            needs_approval: true,
        };
        let grant = |it: Actor| GameOperation::Grant { player: it.address, amount: Chips(0) };
        match (flood, game_of(draft, host)) {
            (Flood::Applicants, _) => {
                let step = |it: Actor| match it.account(draft) {
                    None => by_host(Operation::Transfer { to: it.address, amount: Chips(1) }),
                    Some(_) => {
                        let card = Box::new(ValidatorCard::new(&it.keypair, it.address.proof));
                        (it, GameOperation::Apply { card }.into())
                    }
                };
                puppets
                    .filter(|it| it.account(draft).is_none_or(|it| it.nonce.0 == 0))
                    .map(step)
                    .collect()
            }
            // The game outlives its table, which would keep honest players from opening one.
            (_, None) => {
                let Some(StateEntry::Meta(meta)) = draft.entry(&StateKey::Meta) else {
                    return Vec::new();
                };
                let table = meta.next_table;
                let start = GameOperation::StartNight { table, buy_in: Chips(0) }.into();
                let (open, close) = (open_table(Chips(1), rng), Operation::CloseTable { table });
                [open, start, close, GameOperation::Invite(terms).into()].map(by_host).into()
            }
            (Flood::Waiting, Some(game))
                if game.invitation.as_ref().is_none_or(|it| it.terms != terms) =>
            {
                vec![by_host(GameOperation::Invite(terms).into())]
            }
            (Flood::Waiting, Some(game)) => {
                let link = link(0);
                let claim = |it: Actor| {
                    let claim = Claim::sign(&link, network, host, it.address.peer);
                    (it, claim.into())
                };
                puppets.filter(|it| !game.waiting().contains(&it.address.peer)).map(claim).collect()
            }
            (Flood::Members, Some(game)) => {
                let new = puppets.filter(|it| !game.is_invited(&it.address.peer));
                new.map(|it| by_host(grant(it).into())).collect()
            }
            (Flood::EmptyAccounts, Some(_)) => {
                let new = puppets.filter(|it| it.account(draft).is_none());
                new.map(|it| by_host(grant(it).into())).collect()
            }
        }
    }
}

fn game_of<'a>(draft: &'a Draft<'_>, host: PeerId) -> Option<&'a Game> {
    draft.entry(&StateKey::Game(host))?.game()
}
