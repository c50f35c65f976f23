//! Operations on hosted games: those of a game night, and those at the edges of the rules. Honest
//! players, hostile players and the differential tests all draw from them.

use bitcraps_protocol::chain::game::{Claim, Game, GameOperation, InvitationTerms};
use bitcraps_protocol::chain::{Operation, TableId, ValidatorCard};
use bitcraps_protocol::craps::Chips;
use bitcraps_protocol::identity::{Address, Keypair, NetworkId, PeerId, ProofOfWork};
use bitcraps_protocol::rng::Rng;
use bitcraps_protocol::time::BlockTime;
use bitcraps_protocol::wire::Hash;

use super::ask;
use crate::checks::differential::Draws;
use crate::world::World;

/// Number of keys that invitations use. Everybody knows them, as if all links had leaked.
const LINKS: u64 = 2;

/// Number of games from which table owners usually start no further one.
const GAMES: usize = 3;

const BUY_IN: Chips = Chips(600);
const MONTH_MS: u64 = 30 * 86_400_000;

/// One player's view of the games.
pub(crate) struct Lobby<'a> {
    pub(crate) network: NetworkId,
    pub(crate) now: BlockTime,
    pub(crate) keypair: &'a Keypair,
    pub(crate) own: Address,
    pub(crate) balance: Chips,
    /// The players that operations may name. Not empty.
    pub(crate) people: Vec<Address>,
    pub(crate) games: Vec<(PeerId, &'a Game)>,
    /// The open tables, with their owners.
    pub(crate) tables: Vec<(TableId, PeerId)>,
}

/// Lets the honest player at `node`, or the owner of a table, act in a game.
pub(super) fn play(world: &mut World, node: usize, rng: &mut Rng) {
    let mut below = |end| rng.below(end);
    let draws = &mut Draws(&mut below);
    let tables = world.state_seen_by(node).into_iter().flat_map(|state| state.tables());
    let owners = tables.take(GAMES).filter_map(|(_, entry)| world.node_of_peer(&entry.owner));
    let host = draws.any(owners.filter(|it| !world.roles.byzantine.contains(it)));
    let node = host.filter(|_| draws.rarely(3)).unwrap_or(node);
    let Some(lobby) = Lobby::at(world, node) else { return };
    let operation = lobby.draw(draws);
    let is_first_night = matches!(operation, GameOperation::StartNight { .. })
        && lobby.game_of(&lobby.own.peer).is_none();
    let invitation = is_first_night.then(|| lobby.invite(draws));
    for operation in [operation].into_iter().chain(invitation) {
        ask(world, node, Operation::Game(operation));
    }
}

/// Returns the secret key of a link.
pub(crate) fn link(index: u64) -> Keypair {
    Keypair::from_seed(Hash::of("bitcraps-sim 2026 link", &index).0)
}

impl<'a> Lobby<'a> {
    fn at(world: &'a World, node: usize) -> Option<Self> {
        let (state, own) = (world.state_seen_by(node)?, world.address(node));
        let oracle = world.checks.oracle();
        Some(Self {
            network: world.genesis().network(),
            now: oracle.header(oracle.height())?.time,
            keypair: &world.nodes[node].keypair,
            own,
            balance: state.account(&own.peer).unwrap_or_default().balance,
            people: (0..world.run_config.member_count()).map(|it| world.address(it)).collect(),
            games: state.games().collect(),
            tables: state.tables().map(|(id, entry)| (id, entry.owner)).collect(),
        })
    }

    /// Draws an operation, most often one that suits the player's role.
    pub(crate) fn draw(&self, draws: &mut Draws<'_>) -> GameOperation {
        if draws.rarely(3) {
            return self.doubtful(draws);
        }
        let usual = self.as_host(draws).or_else(|| self.as_player(draws));
        usual.unwrap_or_else(|| self.doubtful(draws))
    }

    fn as_host(&self, draws: &mut Draws<'_>) -> Option<GameOperation> {
        let own = draws.any(self.tables.iter().filter(|(_, owner)| *owner == self.own.peer));
        let start = own.map(|&(table, _)| GameOperation::StartNight { table, buy_in: BUY_IN });
        let Some(game) = self.game_of(&self.own.peer) else {
            return start.filter(|_| self.games.len() < GAMES);
        };
        if start.is_some() && self.tables.iter().all(|(id, _)| *id != game.table) {
            return start;
        }
        let Some(invitation) = &game.invitation else { return Some(self.invite(draws)) };
        let asking = game.members.iter().filter(|(_, it)| it.wants_rebuy).map(|(peer, _)| peer);
        if let Some(&player) = draws.any(invitation.waiting.iter().chain(asking)) {
            return Some(match self.people.iter().find(|it| it.peer == player) {
                _ if draws.rarely(4) => GameOperation::Decline { player },
                _ if invitation.waiting.contains(&player) => GameOperation::Admit { player },
                Some(&player) => GameOperation::Grant { player, amount: game.buy_in },
                None => GameOperation::Decline { player },
            });
        }
        match draws.below(8) {
            0 => start,
            1 => Some(GameOperation::Revoke),
            2 => draws.any(game.members.keys()).map(|&player| GameOperation::Forget { player }),
            3 => Some(self.invite(draws)),
            _ => None,
        }
    }

    fn as_player(&self, draws: &mut Draws<'_>) -> Option<GameOperation> {
        let &(host, game) = draws.any(self.games.iter().filter(|it| it.0 != self.own.peer))?;
        Some(match game.members.get(&self.own.peer) {
            _ if draws.rarely(8) => self.apply(self.own.proof),
            Some(member) if !member.is_guest || draws.rarely(4) => {
                GameOperation::RequestRebuy { host, wanted: !member.wants_rebuy || draws.rarely(2) }
            }
            Some(_) | None => {
                let key = game.invitation.as_ref()?.terms.key;
                let link = (0..LINKS).map(link).find(|it| it.peer() == key)?;
                GameOperation::Claim(Claim::sign(&link, self.network, host, self.own.peer))
            }
        })
    }

    fn invite(&self, draws: &mut Draws<'_>) -> GameOperation {
        GameOperation::Invite(self.terms(draws))
    }

    fn terms(&self, draws: &mut Draws<'_>) -> InvitationTerms {
        InvitationTerms {
            key: link(draws.below(LINKS)).peer(),
            buy_in: draws.pick(&[BUY_IN, BUY_IN, Chips(7), Chips(0)]),
            places: draws.pick(&[3, 1, 2, 8]),
            expires: self.now.plus_millis(draws.pick(&[MONTH_MS, MONTH_MS, MONTH_MS, 1_000])),
            needs_approval: draws.rarely(3),
        }
    }

    fn apply(&self, proof: ProofOfWork) -> GameOperation {
        GameOperation::Apply { card: Box::new(ValidatorCard::new(self.keypair, proof)) }
    }

    /// Draws an operation without regard to whether it is allowed.
    fn doubtful(&self, draws: &mut Draws<'_>) -> GameOperation {
        let player = if draws.rarely(4) { self.own } else { draws.pick(&self.people) };
        let game = draws.any(self.games.iter()).filter(|_| !draws.rarely(8));
        let host = game.map_or(player.peer, |(host, _)| *host);
        let is_host = self.game_of(&self.own.peer).is_some();
        match draws.below(if is_host { 22 } else { 16 }) {
            0..4 => GameOperation::Claim(self.doubtful_claim(host, player.peer, draws)),
            4 | 5 => GameOperation::RequestRebuy { host, wanted: !draws.rarely(2) },
            6 => self.apply(self.own.proof),
            7 => self.apply(ProofOfWork(draws.below(4))),
            8 => GameOperation::Apply { card: ValidatorCard::new(&link(0), player.proof).into() },
            9 => GameOperation::RemoveApplicant { applicant: player.peer },
            10 => {
                let table = draws.any(self.tables.iter()).map_or(TableId(0), |(id, _)| *id);
                GameOperation::StartNight { table, buy_in: Chips(draws.below(2)) }
            }
            11 => GameOperation::Admit { player: player.peer },
            12 => GameOperation::Decline { player: player.peer },
            13 | 16 => GameOperation::Forget { player: player.peer },
            14 | 17 => GameOperation::Revoke,
            15 | 18 => {
                let amount = Chips(draws.pick(&[50, 0, self.balance.0 + 1]));
                GameOperation::Grant { player, amount }
            }
            _ => GameOperation::Invite(self.doubtful_terms(draws)),
        }
    }

    /// A claim with any link. It may be signed for another player, host or network.
    fn doubtful_claim(&self, host: PeerId, other: PeerId, draws: &mut Draws<'_>) -> Claim {
        let (link, own) = (link(draws.below(LINKS)), self.own.peer);
        match draws.below(6) {
            0..3 => Claim::sign(&link, self.network, host, own),
            3 => Claim::sign(&link, self.network, host, other),
            4 => Claim { host, ..Claim::sign(&link, self.network, other, own) },
            _ => Claim::sign(&link, Hash::default(), host, own),
        }
    }

    fn doubtful_terms(&self, draws: &mut Draws<'_>) -> InvitationTerms {
        let terms = self.terms(draws);
        let funds = self.balance.0 + self.game_of(&self.own.peer).map_or(0, |it| it.escrow().0);
        let (nodes, buy_in) = match draws.below(4) {
            0 => return InvitationTerms { expires: self.now.plus_millis(draws.below(2)), ..terms },
            1 => draws.pick(&[(1, funds + 1), (2, 1 << 63), (1, funds)]),
            _ => (draws.pick(&[0, 129, 128]), 1),
        };
        InvitationTerms { places: nodes, buy_in: Chips(buy_in), ..terms }
    }

    fn game_of(&self, host: &PeerId) -> Option<&'a Game> {
        self.games.iter().find(|(of, _)| of == host).map(|(_, game)| *game)
    }
}
