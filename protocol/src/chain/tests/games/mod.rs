//! Hosted games: invitations, members, standings and applicants.

mod applicants;
mod golden;
mod invitations;
mod standings;

use alloc::boxed::Box;

use super::*;
use crate::chain::game::GameOperation as Op;
use crate::chain::game::GameRejection as No;
use crate::chain::game::{Claim, Game, InvitationTerms, Movement, MovementKind, Period};

const HOST: u8 = 1;
/// A player who has chips from the genesis.
const REGULAR: u8 = 2;
/// The secret of the invitation.
const LINK: u8 = 250;
const HOUR_MS: u64 = 3_600_000;

/// A chain on which the host has opened a table and started a night.
struct Night {
    net: TestChain,
}

/// Keys 1 to 4 have chips, and key 100 is the validator.
fn key(who: u8) -> Keypair {
    Keypair::from_seed([who; 32])
}

fn peer(who: u8) -> PeerId {
    key(who).peer()
}

fn grant(who: u8, amount: u64) -> Op {
    Op::Grant { player: address(&key(who)), amount: Chips(amount) }
}

impl Night {
    fn new() -> Self {
        Self::at(quick_rules())
    }

    fn at(rules: craps::Rules) -> Self {
        let mut night = Self::with_rules(rules::HOSTED);
        let name = Text::new("t").unwrap();
        night.run(HOST, Operation::OpenTable { name, rules, bank: Chips(6000) });
        night.run(HOST, Op::StartNight { table: TABLE, buy_in: Chips(100) });
        night
    }

    /// A chain that keeps its dealt dice key under later rules.
    fn with_rules(rules: u32) -> Self {
        let mut night = Self { net: TestChain::with_rules(rules::FIRST, 1, 4) };
        let (cards, marks) = (List::new(vec![card(0)]).unwrap(), SortedMap::new());
        let reconfiguration =
            Reconfiguration { rules, cards, preparing: None, next_version: 0, marks };
        night.edit(|entries| {
            entries.insert(
                StateKey::Reconfiguration,
                StateEntry::Reconfiguration(Box::new(reconfiguration)),
            );
            entries.insert(StateKey::Account(peer(100)), StateEntry::Account(Account::default()));
        });
        night
    }

    fn edit(&mut self, change: impl FnOnce(&mut SortedMap<StateKey, StateEntry>)) {
        let entries = self.net.state().entries_from(StateKey::Meta);
        let mut entries = entries.map(|(key, entry)| (*key, entry.clone())).collect();
        change(&mut entries);
        self.net.adopt(State::from_entries(entries).unwrap());
    }

    /// Changes the game directly, to reach its limits quickly.
    fn edit_game(&mut self, change: impl FnOnce(&mut Game)) {
        self.edit(|entries| match entries.get_mut(&StateKey::Game(peer(HOST))) {
            Some(StateEntry::Game(game)) => change(game),
            _ => panic!("there is a game"),
        });
    }

    fn sign(&self, who: u8, operation: impl Into<Operation>) -> VerifiedTransaction {
        let key = key(who);
        let nonce = self.net.chain.next_nonce(&key.peer()).unwrap_or(Nonce(1));
        self.net.sign_as(&key, nonce.0, self.net.tip.slot.height.0 + 100, operation.into())
    }

    fn block(&mut self, millis: u64) -> Finalized {
        self.net.advance(millis)
    }

    /// Executes an operation in a block of its own. A rejected one must leave the state unchanged.
    fn attempt(&mut self, who: u8, operation: impl Into<Operation>) -> Result<Effects, Rejection> {
        let transaction = self.sign(who, operation);
        let mut block =
            self.net.chain.next_block(&self.net.tip.hash, self.net.tip.slot.time).unwrap();
        if let Err(rejection) = block.transaction(&transaction) {
            assert_eq!(block.effects, Effects::default());
            assert_eq!(block.writes.finish().1, self.net.state().root(), "{rejection}");
            return Err(rejection);
        }
        self.net.chain.submit(transaction).unwrap();
        let effects = self.block(1).effects;
        assert_eq!(effects.executed.len(), 1);
        Ok(effects)
    }

    #[track_caller]
    fn run(&mut self, who: u8, operation: impl Into<Operation>) -> Vec<(MovementKind, u64)> {
        let movements = self.attempt(who, operation).unwrap().movements;
        assert!(movements.iter().all(|it| (it.transaction, it.host) == (0, peer(HOST))));
        movements.iter().map(|Movement { kind, amount, .. }| (*kind, amount.0)).collect()
    }

    #[track_caller]
    fn refuses(&mut self, who: u8, operation: impl Into<Operation>, why: impl Into<Rejection>) {
        assert_eq!(self.attempt(who, operation), Err(why.into()));
    }

    fn terms(&self, buy_in: u64, places: u16) -> InvitationTerms {
        let (buy_in, expires) = (Chips(buy_in), self.net.tip.slot.time.plus_millis(HOUR_MS));
        InvitationTerms { key: peer(LINK), buy_in, places, expires, needs_approval: false }
    }

    fn claim(&self, who: u8) -> Claim {
        Claim::sign(&key(LINK), self.net.chain.network(), peer(HOST), peer(who))
    }

    fn game(&self) -> &Game {
        self.net.state().game(&peer(HOST)).unwrap()
    }

    fn balance(&self, who: u8) -> Option<u64> {
        self.net.state().account(&peer(who)).map(|account| account.balance.0)
    }
}

#[test]
fn games_need_rules_3() {
    let mut night = Night::with_rules(rules::RECONFIGURATION);
    night.run(HOST, open(100));
    let start = Op::StartNight { table: TABLE, buy_in: Chips(1) };
    night.refuses(HOST, start.clone(), Rejection::OldRules);
    for transaction in [night.sign(HOST, start), night.sign(9, night.claim(9))] {
        assert_eq!(
            night.net.chain.submit(transaction),
            Err(MempoolError::Rejected(Rejection::OldRules))
        );
    }
}

#[test]
fn only_a_table_owner_hosts_and_only_its_own_game() {
    let mut night = Night::new();
    let start = |table| Op::StartNight { table, buy_in: Chips(1) };
    night.refuses(REGULAR, start(TABLE), No::NotYourTable);
    night.refuses(HOST, start(TableId(2)), Rejection::NoSuchTable { table: TableId(2) });
    let (player, invite) = (peer(HOST), Op::Invite(night.terms(1, 1)));
    let answers = [Op::Admit { player }, Op::Decline { player }, Op::Forget { player }];
    for operation in answers.into_iter().chain([invite, Op::Revoke, grant(3, 1)]) {
        night.refuses(REGULAR, operation, No::NoGame);
    }
    let state = night.net.state();
    assert_eq!(state.games().collect::<Vec<_>>(), [(player, night.game())]);
    assert_eq!(state.game_at(TABLE), Some((player, night.game())));
    assert_eq!(State::of_parts(state.parts(1024)).unwrap().game(&player), Some(night.game()));
}

#[test]
fn a_rebuy_is_requested_withdrawn_declined_and_granted() {
    let mut night = Night::new();
    let (player, rebuy) = (peer(9), |wanted| Op::RequestRebuy { host: peer(HOST), wanted });
    night.refuses(REGULAR, rebuy(true), No::NotAMember);
    assert_eq!(night.run(HOST, grant(9, 0)), []);
    night.refuses(9, rebuy(false), No::NoRequest);
    for (who, answer) in [(9, rebuy(false)), (HOST, Op::Decline { player }), (HOST, grant(9, 70))] {
        night.run(9, rebuy(true));
        night.refuses(9, rebuy(true), No::AlreadyRequested);
        night.run(who, answer);
        night.refuses(HOST, Op::Decline { player }, No::NoRequest);
    }
    assert_eq!(night.run(HOST, grant(9, 30)), [(MovementKind::Grant(player), 30)]);
    let (have, need) = (Chips(3900), Chips(3901));
    night.refuses(HOST, grant(10, 3901), Rejection::InsufficientFunds { have, need });
    assert_eq!(night.run(HOST, grant(HOST, 50)), []);
    assert_eq!((night.balance(HOST), night.balance(9)), (Some(3900), Some(100)));

    night.run(9, rebuy(true));
    night.run(HOST, Op::StartNight { table: TABLE, buy_in: Chips(5) });
    let member = night.game().members[&player];
    assert_eq!((member.bought_tonight, member.bought_overall), (Chips(0), Chips(100)));
    assert_eq!((night.game().night, member.last_night, member.wants_rebuy), (2, 1, false));

    night.refuses(HOST, Op::Forget { player: peer(HOST) }, No::IsHost);
    night.run(HOST, Op::Forget { player });
    night.refuses(HOST, Op::Forget { player }, No::NotAMember);
}

#[test]
fn a_host_without_chips_can_grant_nothing() {
    let mut night = Night::new();
    night.run(HOST, grant(9, 4000));
    night.run(HOST, grant(10, 0));
    assert_eq!([HOST, 9, 10].map(|who| night.balance(who)), [0, 4000, 0].map(Some));
}
