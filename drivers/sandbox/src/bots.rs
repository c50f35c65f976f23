//! Three bots, which play with or without the visitor. They pass the dice until a seated visitor
//! has had them, and wait while the visitor bets. In a tournament, `rivals.rs` decides for them.

use alloc::vec;
use alloc::vec::Vec;

use bitcraps_protocol::chain::{Operation, SignedTransaction, TableId};
use bitcraps_protocol::craps::{Bet, Chips, Moment, Phase, Player, Table};
use bitcraps_protocol::identity::{Address, PeerId};
use bitcraps_protocol::node::Node;
use bitcraps_protocol::rng::Rng;
use bitcraps_protocol::time::BlockTime;
use bitcraps_protocol::wire::Text;

use crate::house::TABLE;
use crate::wallet::Wallet;

/// The page marks a bet with its player's initial, where a number would look like an amount.
const NAMES: [&str; BOTS] = ["Ada-bot", "Ben-bot", "Cy-bot"];
pub(crate) const BOTS: usize = 3;
const LINE_BET: Chips = Chips(10);
/// The bets from which a bot draws one for each roll. It skips one that is not available.
const OTHER_BETS: [(&str, u64); 8] = [
    ("odds:pass", 30),
    ("odds:dont_pass", 30),
    ("come", 10),
    ("field", 5),
    ("place:6", 12),
    ("place:8", 12),
    ("hard:8", 2),
    ("yo", 1),
];
/// Bots bet after resting for this many blocks, about an hour. The chain closes a table that has
/// been idle for a day and about 4,300 blocks.
const MAX_REST_BLOCKS: u64 = 3_600;

/// The pace of the bots, which the page sets.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Pace {
    /// The least time between the start of a round and a bot's throw, in milliseconds.
    pub roll_pause_ms: u32,
    /// Whether they start a hand only while the visitor is at the table, which saves CPU time. In
    /// a tournament, they then do not play at all.
    pub needs_visitor: bool,
}

pub(crate) struct Bots {
    pub(crate) pace: Pace,
    wallets: [Wallet; BOTS],
    rng: Rng,
    has_visitor_shot: bool,
}

impl Bots {
    pub(crate) fn new(rng: &Rng) -> Self {
        let mut rng = rng.fork("bots");
        let wallets = [(); BOTS].map(|()| Wallet::new(&mut rng));
        Self { pace: Pace::default(), wallets, rng, has_visitor_shot: false }
    }

    pub(crate) fn addresses(&self) -> impl Iterator<Item = Address> {
        self.wallets.iter().map(Wallet::address)
    }

    pub(crate) const fn peer(&self, bot: usize) -> PeerId {
        self.wallets[bot].address().peer
    }

    pub(crate) fn latest_transactions(&self) -> impl Iterator<Item = &SignedTransaction> {
        self.wallets.iter().flat_map(Wallet::latest_transactions)
    }

    pub(crate) fn act(&mut self, node: &Node, time: BlockTime) -> Vec<SignedTransaction> {
        let Some(entry) = node.state().table(TABLE) else { return Vec::new() };
        let table = &entry.table;
        self.has_visitor_shot |= table.shooter().is_some_and(|shooter| !self.is_bot(shooter));
        let mut transactions = Vec::new();
        for bot in 0..BOTS {
            let operations = self.decide(bot, node, table, time);
            transactions.extend(self.sign(bot, node, operations));
        }
        transactions
    }

    pub(crate) fn sign(
        &mut self,
        bot: usize,
        node: &Node,
        operations: Vec<Operation>,
    ) -> Vec<SignedTransaction> {
        self.wallets[bot].sign(node, operations)
    }

    /// Returns the operations with which a bot takes its name and a seat.
    pub(crate) fn sit(&self, bot: usize, node: &Node, table: TableId) -> Vec<Operation> {
        let name = Text::new(NAMES[bot]).expect("a short name");
        let is_named = node.state().name(&self.peer(bot)).is_some();
        let rename = (!is_named).then_some(Operation::SetName { name });
        rename.into_iter().chain([Operation::Sit { table }]).collect()
    }

    fn decide(
        &mut self,
        bot: usize,
        node: &Node,
        table: &Table,
        time: BlockTime,
    ) -> Vec<Operation> {
        let peer = self.peer(bot);
        let player = Player(peer.0);
        let round = table.round();
        let Phase::Betting { opened } = table.phase() else { return vec![] };
        let Some(seat) = table.seats().iter().find(|it| it.player == player && !it.leaving) else {
            return self.sit(bot, node, TABLE);
        };
        let has_visitor = table
            .seats()
            .iter()
            .any(|it| !it.leaving && !self.is_bot(it.player) && !table.is_away(it.player));
        let may_rest = node.header().height.0 < opened.height.0 + MAX_REST_BLOCKS;
        if self.pace.needs_visitor && !has_visitor && table.point().is_none() && may_rest {
            return vec![];
        }
        let is_shooter = table.shooter() == Some(player);
        if is_shooter && has_visitor && !self.has_visitor_shot {
            return vec![Operation::PassDice { table: TABLE, round }];
        }
        let chips = node.state().account(&peer).map_or(Chips::ZERO, |account| account.balance);
        let line = self.line_bet(table, player, chips);
        if !seat.ready {
            let bets = line.into_iter().chain(self.other_bet(table, player, chips));
            return bets.chain([Operation::Ready { table: TABLE, round }]).collect();
        }
        let now = Moment { height: node.header().height, time: node.header().time };
        // The pause runs on without blocks, so a throw is waiting when a lost quorum returns.
        let may_roll = time >= opened.time.plus_millis(self.pace.roll_pause_ms.into())
            && table.roll_refusal(Some(player), now).is_none();
        line.or_else(|| may_roll.then_some(Operation::Roll { table: TABLE, round }))
            .into_iter()
            .collect()
    }

    fn line_bet(&mut self, table: &Table, player: Player, chips: Chips) -> Option<Operation> {
        let is_line = |(of, bet, _)| of == player && matches!(bet, Bet::Pass | Bet::DontPass);
        if table.point().is_some() || table.bets().any(is_line) {
            return None;
        }
        let bet = if self.rng.below(4) == 0 { Bet::DontPass } else { Bet::Pass };
        place(table, player, bet, LINE_BET, chips)
    }

    fn other_bet(&mut self, table: &Table, player: Player, chips: Chips) -> Option<Operation> {
        let (name, amount) = OTHER_BETS[self.rng.below(OTHER_BETS.len() as u64) as usize];
        let bet = name.parse().expect("the name of a bet");
        if table.bets().any(|(of, standing, _)| (of, standing) == (player, bet)) {
            return None;
        }
        place(table, player, bet, Chips(amount), Chips(chips.0.saturating_sub(LINE_BET.0)))
    }

    pub(crate) fn is_bot(&self, player: Player) -> bool {
        self.addresses().any(|address| Player(address.peer.0) == player)
    }
}

/// Returns the operation, if the table accepts the bet and `chips` cover it.
fn place(
    table: &Table,
    player: Player,
    bet: Bet,
    amount: Chips,
    chips: Chips,
) -> Option<Operation> {
    let choice = table.choice_of(player, bet, chips).ok()?;
    let fits = (choice.minimum..=choice.maximum.min(chips)).contains(&amount);
    fits.then_some(Operation::Bet { table: TABLE, round: table.round(), bet, amount })
}
