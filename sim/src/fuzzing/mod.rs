//! The bodies of the fuzz targets that need whole nodes or the oracle. [`bitcraps_protocol::fuzzing`] explains
//! how fuzz targets are written and run.

mod craps;
mod driver;
mod hostile;
mod node;
mod recovery;
mod transactions;
mod world;

pub use bitcraps_protocol::fuzzing::Target;
pub use craps::craps;
pub use node::node;
pub use recovery::recovery;
pub use transactions::transactions;
pub use world::world;

/// The targets of this crate.
pub const TARGETS: [Target; 3] = [
    Target { name: "node", body: node, seeds: node::seeds },
    Target { name: "recovery", body: recovery, seeds: recovery::seeds },
    Target { name: "world", body: world, seeds: world::seeds },
];

/// The targets that compare the core with the [oracle](crate::oracle).
pub const ORACLE_TARGETS: [Target; 2] = [
    Target { name: "craps", body: craps, seeds: craps::seeds },
    Target { name: "transactions", body: transactions, seeds: transactions::seeds },
];

/// Sixteen fixed pseudo-random inputs of this length.
fn random_inputs(target: &str, length: usize) -> Vec<Vec<u8>> {
    let mut rng = bitcraps_protocol::rng::Rng::new([0; 32]).fork(target);
    let mut inputs = vec![vec![0; length]; 16];
    inputs.iter_mut().for_each(|input| rng.fill(input));
    inputs
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn tables_of_the_corpus_match_the_oracle() {
        assert!(ORACLE_TARGETS[0].replay() > 0);
    }

    #[test]
    fn chains_of_the_corpus_match_the_oracle() {
        assert!(ORACLE_TARGETS[1].replay() > 0);
    }

    fn replay(name: &str) {
        let target = TARGETS.iter().find(|target| target.name == name).expect("it is listed");
        assert!(target.replay() > 0);
    }

    #[test]
    fn nodes_of_the_corpus_keep_what_the_boundary_promises() {
        replay("node");
    }

    #[test]
    fn journals_of_the_corpus_are_gone_on_from_or_refused() {
        replay("recovery");
    }

    #[test]
    fn worlds_of_the_corpus_violate_nothing() {
        replay("world");
    }
}
