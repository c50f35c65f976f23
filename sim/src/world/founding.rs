//! Creates the identities and the genesis of a network.

use std::cell::RefCell;
use std::rc::Rc;

use bitcraps_protocol::block::View;
use bitcraps_protocol::chain::{Genesis, ValidatorCard, rules};
use bitcraps_protocol::collections::SortedMap;
use bitcraps_protocol::consensus::ValidatorSet;
use bitcraps_protocol::craps::Chips;
use bitcraps_protocol::identity::{Address, Context, Epoch, Keypair, ProofOfWork};
use bitcraps_protocol::rng::Rng;
use bitcraps_protocol::simulation::Flaw;
use bitcraps_protocol::time::BlockTime;
use bitcraps_protocol::wire::Text;
use bitcraps_protocol::wire::limits::GENESIS_ALLOCATIONS;

use crate::adversary::needs_adjacent_leaders;
use crate::canary;
use crate::config::{DiceKeySource, RunConfig};
use crate::nights::{self, GuestPlan};
use crate::plan::Roles;
use crate::workload::NEWCOMER_CHIPS;
use bitcraps_protocol::cluster::START_UNIX_MS;

/// Leading zero bits of the proofs of work. The lowest number suffices, since they are not tested
/// here.
const PROOF_OF_WORK_BITS: u8 = 1;

/// Initial balance of validators and players.
const CHIPS: u64 = 100_000;

/// A genesis and the identities in it.
pub(super) type Founded = (Genesis, Vec<(Keypair, ProofOfWork)>);

/// The inputs that determine the genesis.
#[derive(Clone, Debug, PartialEq, Eq)]
struct Cause {
    seed: u64,
    nodes: u16,
    players: u16,
    light: u16,
    relays: u16,
    lively: bool,
    dice_key: DiceKeySource,
    too_low: bool,
    guests: Vec<(usize, GuestPlan)>,
}

thread_local! {
    /// The last genesis created on this thread. Shrinking a failure and trying scenarios need the
    /// same one thousands of times, and creating it takes longer than a run.
    static LAST: RefCell<Option<(Cause, Rc<Founded>)>> = const { RefCell::new(None) };
}

/// Returns the genesis and the identities of a configuration. `rng` is the stream of its seed.
pub(super) fn found(config: &RunConfig, rng: &Rng) -> Rc<Founded> {
    let too_low = config.flaws.iter().any(|it| canary::flaw(it) == Some(Flaw::ThresholdTooLow));
    let RunConfig { seed, nodes, players, light, relays, dice_key, .. } = *config;
    let cause = Cause {
        seed,
        nodes,
        players,
        light,
        relays,
        lively: config.workload.lively,
        dice_key,
        too_low,
        guests: config.guests(),
    };
    LAST.with_borrow_mut(|last| match last {
        Some((of, founded)) if *of == cause => founded.clone(),
        Some(_) | None => {
            let founded = Rc::new(found_anew(config, too_low, rng));
            *last = Some((cause, founded.clone()));
            founded
        }
    })
}

/// Assigns the roles of a run. Adjacent hostile validators lead the last views of each rotation, in
/// the epoch in which play begins.
pub(crate) fn roles(config: &RunConfig, rng: &Rng) -> Roles {
    if !config.strategies.iter().any(|name| needs_adjacent_leaders(name))
        && !config.scripts.iter().any(|script| script.has_hostile_leaders())
    {
        return Roles::draw(config, rng);
    }
    let (genesis, identities) = &*found(config, rng);
    let members = identities.iter().take(config.nodes.into()).map(|(key, _)| key.peer());
    let epoch = Epoch((config.final_rules() > rules::FIRST).into());
    let set = ValidatorSet::new(members.collect(), &Context { network: genesis.network(), epoch });
    let order = (1..=u64::from(config.nodes)).rev().map(|view| set.leader(View(view)).0.into());
    Roles::in_order(config, order.collect(), rng)
}

fn found_anew(config: &RunConfig, too_low: bool, rng: &Rng) -> Founded {
    let mut seeds = rng.fork("identities");
    let identity = |_| {
        let keypair = Keypair::from_seed(seeds.bytes32());
        let proof = ProofOfWork::mine(keypair.peer(), PROOF_OF_WORK_BITS);
        (keypair, proof)
    };
    let identities: Vec<_> = (0..config.node_count()).map(identity).collect();
    let members = &identities[..usize::from(config.nodes)];
    let cards = members.iter().map(|(keypair, proof)| ValidatorCard::new(keypair, *proof));
    let cards: Vec<_> = cards.collect();
    let name = Text::new("simulated").expect("a short name");
    let time = BlockTime(START_UNIX_MS);
    let allocations = allocations(config, &identities);
    let genesis = match config.dice_key {
        DiceKeySource::Chain => Genesis::new(name, cards, allocations, time, PROOF_OF_WORK_BITS),
        DiceKeySource::Dealer => {
            let mut deal = rng.fork("genesis");
            Genesis::insecure(name, cards, allocations, time, PROOF_OF_WORK_BITS, &mut deal)
        }
    };
    let mut genesis = genesis.expect("a checked configuration makes a genesis");
    if too_low {
        let mut deal = rng.fork("genesis with few shares");
        genesis = genesis.with_dice_threshold(config.tolerated() + 1, &mut deal);
    }
    (genesis, identities)
}

/// Returns the initial balances. If not all players fit, only full nodes get one: every node holds a
/// copy of the genesis. Each then has enough to pay all others.
fn allocations(config: &RunConfig, identities: &[(Keypair, ProofOfWork)]) -> Vec<(Address, Chips)> {
    let allocate = |node: usize, chips| {
        let (keypair, proof) = &identities[node];
        (Address { peer: keypair.peer(), proof: *proof }, Chips(chips))
    };
    let mut balances: SortedMap<usize, u64> = if config.exceeds_genesis() {
        let chips = CHIPS + NEWCOMER_CHIPS.0 * u64::from(config.players);
        (0..config.full_node_count()).map(|node| (node, chips)).collect()
    } else {
        config.first_owners().map(|node| (node, CHIPS)).collect()
    };
    nights::fund(config, &mut balances);
    let balances = balances.into_iter().take(GENESIS_ALLOCATIONS);
    balances.map(|(node, chips)| allocate(node, chips)).collect()
}
