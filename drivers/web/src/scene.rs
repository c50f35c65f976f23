//! The table screen's data: a table with its players, the results of its rolls, and the validators.

use alloc::string::{String, ToString as _};
use alloc::vec::Vec;

use bitcraps_api::proofs::Prover as _;
use bitcraps_api::{PlayerView, RequestError, TableView, reads, unhex};
use bitcraps_protocol::block::Header;
use bitcraps_protocol::chain::{Genesis, StateEntry, StateKey, TableId};
use bitcraps_protocol::collections::SortedMap;
use bitcraps_protocol::craps::{Bet, Dice, Phase, Player, RollResult, Round, Table};
use bitcraps_protocol::identity::{Epoch, PeerId};
use bitcraps_protocol::light::{Proven, Query};
use bitcraps_protocol::night::winning_totals;
use bitcraps_protocol::receipt::{self, Receipt};
use serde::Serialize;

use crate::bridge::Bridge;
use crate::preview::preview;

/// A table, with all fields but `roll` and the balance from one proof.
#[derive(Serialize)]
pub(crate) struct Scene {
    seat: PlayerView,
    table: TableView,
    /// The players whom the shooter must wait for, under any rules.
    awaited: Vec<String>,
    /// See [`is_stuck`].
    stuck: bool,
    /// The latest roll, if its receipt is available.
    roll: Option<Roll>,
    /// See [`preview`].
    preview: Vec<i64>,
    needs: Needs,
    /// The player's bets that cannot come down.
    contracts: Vec<String>,
    /// The player's bets that can be called on and off.
    callable: Vec<String>,
}

/// The totals on which each line wins on the next roll.
#[derive(Serialize)]
struct Needs {
    pass: Vec<u8>,
    dont_pass: Vec<u8>,
}

/// A settled roll with every player's result.
#[derive(Serialize)]
pub(crate) struct Roll {
    round: Round,
    dice: Dice,
    time_ms: u64,
    /// `None` if the house threw.
    shooter: Option<String>,
    own: RollResult,
    results: SortedMap<String, RollResult>,
}

/// The parties behind a receipt.
#[derive(Serialize)]
pub(crate) struct Signers {
    /// The keys of the validators, in index order.
    validators: Vec<String>,
    /// Whether the network's creator made the roll's dice key.
    is_dealt: bool,
}

impl Scene {
    /// Fetches a table as `player` sees it.
    pub(crate) async fn fetch(
        bridge: &Bridge,
        id: TableId,
        player: PeerId,
        insecure_dealer: bool,
    ) -> Result<Self, RequestError> {
        let (header, sight, receipt) = reads::seat(bridge, id, player, insecure_dealer).await?;
        let entry = &sight.entry;
        let roll = receipt.map(|(receipt, proven)| Roll::of(&receipt, &proven, player));
        let table = TableView::of(id, entry, insecure_dealer);
        let awaited = entry.table.waiting_for().map(key).collect();
        let stuck = is_stuck(&header, &entry.table);
        let preview = preview(&entry.table, Player(player.0));
        let [pass, dont_pass] =
            [Bet::Pass, Bet::DontPass].map(|line| winning_totals(&entry.table, line));
        let needs = Needs { pass, dont_pass };
        let (contracts, callable) = contracts_and_callable(&entry.table, Player(player.0));
        let seat = sight.view(roll.as_ref().map(|roll| roll.own.clone()));
        Ok(Self { seat, table, awaited, stuck, roll, preview, needs, contracts, callable })
    }
}

fn contracts_and_callable(table: &Table, player: Player) -> (Vec<String>, Vec<String>) {
    let (mut contracts, mut callable) = (Vec::new(), Vec::new());
    for (_, bet, _) in table.bets().filter(|(owner, ..)| *owner == player) {
        if table.is_contract(player, bet) {
            contracts.push(bet.to_string());
        }
        if table.is_callable(bet) {
            callable.push(bet.to_string());
        }
    }
    (contracts, callable)
}

/// Whether a table's roll has waited for its dice far longer than it takes to collect their shares.
pub(crate) const fn is_stuck(header: &Header, table: &Table) -> bool {
    const STUCK_VIEWS: u64 = 128;
    let Phase::Rolling { ticket } = table.phase() else { return false };
    header.view.0.saturating_sub(ticket.view.0) >= STUCK_VIEWS
}

impl Roll {
    /// Extracts the results from a verified receipt. `player` is the page's.
    pub(crate) fn of(receipt: &Receipt, proven: &receipt::VerifiedRoll, player: PeerId) -> Self {
        let (settlement, rules) = (&proven.settlement, receipt.table.table.rules());
        let results = RollResult::all(settlement, rules).into_iter();
        Self {
            round: settlement.round,
            dice: settlement.dice,
            time_ms: proven.header.time.as_millis(),
            shooter: proven.shooter.map(|shooter| shooter.to_string()),
            own: RollResult::of(settlement, rules, Player(player.0)),
            results: results.map(|(player, result)| (key(player), result)).collect(),
        }
    }
}

impl Signers {
    /// Reads a hex-encoded receipt, without verifying it.
    pub(crate) fn of(receipt: &str, insecure_dealer: bool) -> Result<Self, RequestError> {
        let Some(receipt) = unhex(receipt).and_then(|bytes| Receipt::decode(&bytes).ok()) else {
            return Err(RequestError::invalid("this is not a receipt"));
        };
        Ok(Self {
            validators: receipt.validators.iter().map(PeerId::to_string).collect(),
            // Later epochs generate their own keys.
            is_dealt: insecure_dealer && receipt.header.epoch == Epoch(0),
        })
    }
}

/// Fetches the keys of the current validators, in index order.
pub(crate) async fn validators(
    bridge: &Bridge,
    genesis: &Genesis,
) -> Result<Vec<String>, RequestError> {
    let proven = bridge.prove(Query::Entry(StateKey::Reconfiguration)).await?;
    // Under rules 1 there is no reconfiguration, and the validators never change.
    let mut cards = &genesis.validators[..];
    if let Proven::Entry(_, Some(entry)) = &proven
        && let StateEntry::Reconfiguration(reconfiguration) = &**entry
    {
        cards = &reconfiguration.cards[..];
    }
    Ok(cards.iter().map(|card| card.address.peer.to_string()).collect())
}

fn key(player: Player) -> String {
    PeerId(player.0).to_string()
}
