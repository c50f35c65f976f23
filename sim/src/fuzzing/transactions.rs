//! Compares a chain of the core with the oracle's model, under arbitrary transactions.

use bitcraps_protocol::beacon::{SealingSecret, ShareSecret};
use bitcraps_protocol::block::{BlockHash, ValidatorIndex};
use bitcraps_protocol::chain::{Genesis, State, rules};
use bitcraps_protocol::fuzzing::Choices;

use super::explanation::run_explained;
use super::{guided, rules_of};
use crate::checks::differential::{Actor, ChainPair, Draws};
use crate::oracle::testing::Network;
use crate::oracle::{Comparison, Model};
use crate::report::transcript;

/// More steps make inputs slower and find nothing that fewer do not.
const STEPS: usize = 48;

/// The state from which every input starts.
struct Start {
    name: &'static str,
    genesis: Genesis,
    actors: Vec<Actor>,
    secrets: Vec<ShareSecret>,
    tip: BlockHash,
    state: State,
    oracle: (Model, Comparison),
}

thread_local! {
    /// For each version of the rules, the states to choose from.
    static STARTS: [Vec<Start>; rules::NEWEST as usize] = [
        vec![Start::playing()],
        vec![Start::governing(rules::RECONFIGURATION)],
        vec![Start::hosting(rules::HOSTED), Start::governing(rules::HOSTED)],
        vec![Start::hosting(rules::REDRAW), Start::governing(rules::REDRAW)],
        vec![Start::hosting(rules::NEWEST), Start::governing(rules::NEWEST)],
    ];
    /// Random operations rarely lead here.
    static OVERBOOKED: Start = Start::overbooked();
}

/// The bytes choose a network, and are then transactions, forged bodies and blocks. The core and the
/// oracle must agree on what is legal, and on the effects, state and root of every block.
///
/// After the prefix `guided:`, transactions build on the state of a game night under the newest rules.
pub fn transactions(bytes: &[u8]) {
    run_explained(check, bytes);
}

fn check(bytes: &[u8]) {
    if let Err(difference) = play(bytes, |_| {}) {
        panic!("{difference}");
    }
}

/// Plays an input, and calls `observe` after each step.
pub(super) fn play(bytes: &[u8], observe: impl FnMut(&Model)) -> Result<(), String> {
    let (bytes, is_guided) = guided::split(bytes);
    let version = if is_guided { rules::NEWEST } else { rules_of(bytes) };
    let mut choices = Choices::new(bytes);
    let first = usize::from(choices.byte());
    let play = |start: &Start| {
        transcript::situation(|| format!("rules {version}, {}", start.name));
        play_from(start, is_guided, &mut choices, observe)
    };
    if is_guided && first % 4 == 3 {
        return OVERBOOKED.with(play);
    }
    STARTS.with(|starts| {
        let starts = &starts[(version - rules::FIRST) as usize];
        play(&starts[if is_guided { 0 } else { first % starts.len() }])
    })
}

fn play_from(
    start: &Start,
    is_guided: bool,
    choices: &mut Choices<'_>,
    mut observe: impl FnMut(&Model),
) -> Result<(), String> {
    let Start { genesis, actors, secrets, tip, state, oracle, .. } = start;
    let mut chains = ChainPair::new(genesis, *tip, state.clone(), oracle.clone(), actors, secrets);
    for _ in 0..STEPS {
        if choices.is_over() {
            break;
        }
        let mut below = |end| choices.below(end);
        if is_guided {
            chains.guided_step(&mut Draws(&mut below))?;
        } else {
            chains.step(&mut Draws(&mut below))?;
        }
        observe(&chains.model);
    }
    chains.block(&mut Draws(&mut |_| 0))
}

impl Start {
    /// One validator, so that coins are cheap, and a table with a line bet.
    fn playing() -> Self {
        let mut network = Network::new(1);
        network.open_table();
        let dealt = network.genesis.dealt().expect("its key is dealt");
        let secret =
            dealt.open_share(ValidatorIndex(0), &SealingSecret::of(&network.actors[0].keypair));
        Self::of(
            "one validator, player 0 has 10 on the pass line of its table",
            network,
            vec![secret.expect("the dealer is honest")],
        )
    }

    /// The same under these rules, with a game and an invitation.
    fn hosting(rules: u32) -> Self {
        let mut network = Network::new(1);
        let secret = network.start_night(rules);
        Self::of(
            "one validator, player 0 hosts a game and has 10 on the pass line",
            network,
            vec![secret],
        )
    }

    /// The same under the newest rules, with more players waiting for approval than there are places.
    fn overbooked() -> Self {
        let mut network = Network::new(1);
        let secret = network.start_night(rules::NEWEST);
        network.overbook();
        Self::of(
            "one validator, player 0 hosts a game whose last place three players ask for",
            network,
            vec![secret],
        )
    }

    /// Four validators under these rules.
    fn governing(rules: u32) -> Self {
        let mut network = Network::new(4);
        network.upgrade(rules);
        Self::of("four validators", network, Vec::new())
    }

    fn of(
        name: &'static str,
        Network { genesis, actors, chain, oracle }: Network,
        secrets: Vec<ShareSecret>,
    ) -> Self {
        let (tip, state) = (chain.finalized().0, chain.state().clone());
        let oracle = (oracle.model().clone(), oracle.comparison().clone());
        Self { name, genesis, actors, secrets, tip, state, oracle }
    }
}

/// Random games: any bytes make mostly legal transactions.
pub(super) fn seeds() -> Vec<Vec<u8>> {
    guided::seeds("transactions", 512)
}
