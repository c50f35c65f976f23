//! Checks accountability: no honest validator is accused, and a node that receives two
//! contradicting votes, and still has the first, has evidence as soon as it has handled the second.

use bitcraps_protocol::block::{ValidatorIndex, View};
use bitcraps_protocol::collections::{SortedMap, SortedSet};
use bitcraps_protocol::consensus::{Statement, ValidatorSet, Vote};
use bitcraps_protocol::identity::{Context, Epoch};
use bitcraps_protocol::wire::Hash;

use super::{Check, Verdict};
use crate::oracle::contradict;

/// The votes of faulty validators that sound nodes have received, and their accusations.
#[derive(Clone, Debug, Default)]
pub(super) struct Evidences {
    heard: SortedMap<(usize, ValidatorIndex), Vec<Vote>>,
    accused: SortedSet<(usize, ValidatorIndex)>,
    /// The justifications of blocks that a sound node has written to its journal. Each is valid only
    /// in its block's epoch.
    justified: SortedSet<(Epoch, Hash)>,
}

/// A vote that a node receives.
#[derive(Clone, Copy, Debug)]
pub struct Heard {
    /// The vote.
    pub vote: Vote,
    /// Hash of the justification, if the vote came with a proposal.
    pub justification: Option<Hash>,
    /// First and last view for which the node stores votes.
    pub window: (View, View),
}

impl Evidences {
    /// Records a restart, which clears the votes that the node had received.
    pub(super) fn restarted(&mut self, node: usize) {
        self.heard.retain(|(of, _), _| *of != node);
        self.accused.retain(|(of, _)| *of != node);
    }

    /// Records that a sound node writes a block with this justification.
    pub(super) fn justified(&mut self, epoch: Epoch, justification: Hash) {
        self.justified.insert((epoch, justification));
    }

    /// Checks a node's accusation of a validator.
    pub(super) fn accused(&mut self, node: usize, validator: ValidatorIndex) {
        self.accused.insert((node, validator));
    }

    /// Checks a node after it has received and handled a faulty validator's vote.
    pub(super) fn heard(
        &mut self,
        node: usize,
        heard: Heard,
        validators: &ValidatorSet,
        context: &Context,
    ) -> Verdict {
        let Heard { vote, justification, window: (first, last) } = heard;
        let key = (node, vote.voter);
        let kept = (first..=last).contains(&vote.view());
        // A node rejects a proposal with an invalid justification together with its vote.
        let refused = justification.is_some_and(|hash| {
            !self.justified.contains(&(context.epoch, hash))
                || validators.leader(vote.view()) != vote.voter
        });
        let is_malformed =
            matches!(vote.statement, Statement::Nullify { view, highest } if highest >= view);
        if !kept || refused || is_malformed || self.accused.contains(&key) {
            return Ok(());
        }
        let known = self.heard.entry(key).or_default();
        known.retain(|earlier| earlier.view() >= first);
        let is_good = |vote: &Vote| vote.verify(validators, context).is_some();
        let contradicted = known
            .iter()
            .filter(|earlier| contradict(&earlier.statement, &vote.statement))
            .find(|earlier| is_good(earlier) && is_good(&vote));
        if let Some(earlier) = contradicted {
            let message = format!(
                "it has received {:?} and {:?} from {}, but has no evidence",
                earlier.statement, vote.statement, vote.voter
            );
            return Err(Check::Accountability.broken(message));
        }
        if !known.contains(&vote) {
            known.push(vote);
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use bitcraps_protocol::consensus::Statement;
    use bitcraps_protocol::identity::Keypair;
    use bitcraps_protocol::time::BlockTime;

    use super::*;

    const CONTEXT: Context = Context { network: Hash([7; 32]), epoch: Epoch(0) };
    const WINDOW: (View, View) = (View(2), View(66));

    struct Scene {
        evidences: Evidences,
        keypairs: Vec<Keypair>,
        validators: ValidatorSet,
    }

    impl Scene {
        fn new() -> Self {
            let keypairs: Vec<_> = (1..=4).map(|seed| Keypair::from_seed([seed; 32])).collect();
            let peers = keypairs.iter().map(Keypair::peer).collect();
            let validators = ValidatorSet::new(peers, &CONTEXT);
            Self { evidences: Evidences::default(), keypairs, validators }
        }

        fn hear(&mut self, view: u64, block: u8) -> Verdict {
            self.hear_by(0, view, block, None)
        }

        fn hear_by(
            &mut self,
            signer: usize,
            view: u64,
            block: u8,
            justification: Option<Hash>,
        ) -> Verdict {
            let (block, time) = (Hash([block; 32]), BlockTime(0));
            let statement = Statement::Notarize { view: View(view), block, time };
            let voter = ValidatorIndex(0);
            let vote = *statement.sign(voter, &self.keypairs[signer], &CONTEXT).get();
            let heard = Heard { vote, justification, window: WINDOW };
            self.evidences.heard(5, heard, &self.validators, &CONTEXT)
        }
    }

    fn check(verdict: Verdict) -> Option<Check> {
        verdict.err().map(|(check, _)| check)
    }

    #[test]
    fn observed_equivocation_requires_evidence() {
        let mut scene = Scene::new();
        assert_eq!(scene.hear(3, 1), Ok(()));
        assert_eq!(scene.hear(3, 1), Ok(()), "the same again");
        assert_eq!(scene.hear(4, 2), Ok(()), "another view");
        assert_eq!(check(scene.hear(3, 2)), Some(Check::Accountability));
        scene.evidences.accused(5, ValidatorIndex(0));
        assert_eq!(scene.hear(3, 2), Ok(()));
    }

    #[test]
    fn out_of_window_forged_or_forgotten_votes_need_no_evidence() {
        let mut scene = Scene::new();
        for view in [1, 67] {
            assert_eq!((scene.hear(view, 1), scene.hear(view, 2)), (Ok(()), Ok(())), "{view}");
        }
        assert_eq!((scene.hear(3, 1), scene.hear_by(1, 3, 2, None)), (Ok(()), Ok(())));
        scene.evidences.restarted(5);
        assert_eq!(scene.hear(3, 2), Ok(()));
    }

    #[test]
    fn a_proposal_counts_if_its_justification_is_good() {
        let mut scene = Scene::new();
        let view = (2..6).find(|view| scene.validators.leader(View(*view)) == ValidatorIndex(0));
        let (view, good) = (view.expect("everybody leads"), Hash([8; 32]));
        scene.evidences.justified(CONTEXT.epoch, good);
        scene.evidences.justified(Epoch(1), Hash([9; 32]));
        assert_eq!(scene.hear_by(0, view, 1, Some(good)), Ok(()));
        assert_eq!(scene.hear_by(0, view, 2, Some(Hash([9; 32]))), Ok(()), "it is refused");
        assert_eq!(check(scene.hear_by(0, view, 2, Some(good))), Some(Check::Accountability));
    }

    #[test]
    fn statements_contradict_in_both_orders() {
        let [a, b] = [Hash([1; 32]), Hash([2; 32])];
        let notarize =
            |view, block| Statement::Notarize { view: View(view), block, time: BlockTime(0) };
        let nullify =
            |view, highest| Statement::Nullify { view: View(view), highest: View(highest) };
        let finalize = |view, block| Statement::Finalize { view: View(view), block };
        for (one, other, expected) in [
            (notarize(3, a), notarize(3, b), true),
            (notarize(3, a), notarize(4, b), false),
            (notarize(3, a), finalize(3, b), true),
            (notarize(3, a), finalize(3, a), false),
            (notarize(3, a), nullify(3, 2), false),
            (finalize(3, a), finalize(3, b), true),
            (nullify(3, 1), nullify(3, 2), true),
            (nullify(5, 2), finalize(3, a), true),
            (nullify(5, 3), finalize(3, a), false),
            (nullify(5, 2), finalize(6, a), false),
        ] {
            assert_eq!(contradict(&one, &other), expected, "{one:?} {other:?}");
            assert_eq!(contradict(&other, &one), expected, "{other:?} {one:?}");
        }
    }
}
