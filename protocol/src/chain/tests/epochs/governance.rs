//! The first change, and reconfiguration under rules 3.

use super::*;

impl Epochs {
    /// Under these rules, with a dice key.
    fn with_key(rules: u32) -> Self {
        let mut epochs = Self::under(rules);
        epochs.execute(&Deed::Blocks { count: 5, asleep: vec![], cheats: vec![] });
        epochs
    }

    /// A validator proposes a change, and `approvers` approve it.
    fn vote_on(&mut self, proposer: usize, leave: &[usize], join: &[usize], approvers: &[usize]) {
        let (leave, join) = (leave.to_vec(), join.to_vec());
        self.execute(&Deed::Propose { who: proposer, leave, join });
        approvers.iter().for_each(|who| self.execute(&Deed::Approve { who: *who, proposer }));
    }

    fn proposal(&self, proposer: usize) -> Option<&Proposal> {
        let mut proposals = self.net.state().proposals();
        proposals.find(|(peer, _)| *peer == self.peer(proposer)).map(|(_, it)| it)
    }

    fn approvers(&self, proposer: usize) -> Vec<usize> {
        let approvals = &self.proposal(proposer).unwrap().approvals;
        (0..PEOPLE).filter(|who| approvals.contains(&self.peer(*who))).collect()
    }

    /// Withdraws an approval in a block of its own, unless that is rejected.
    fn withdraw(&mut self, who: usize, proposer: usize) -> Result<(), Rejection> {
        let change = self.proposal(proposer).unwrap().change.hash();
        let operation = Operation::WithdrawApproval { proposer: self.peer(proposer), change };
        let nonce = self.net.chain.next_nonce(&self.peer(who)).unwrap();
        let transaction = self.net.sign(who, nonce.0, operation);
        self.net.trial(&transaction)?;
        self.net.chain.submit(transaction).unwrap();
        self.block();
        Ok(())
    }

    /// A closing block of epoch 0 on `parent` that names these rules.
    fn first_closing(&mut self, parent: Tip, rules: u32) -> (Block, Tip) {
        let slot = Slot { view: self.slot().view, ..parent.next(1000) };
        let (body, commitments) = self.net.chain.build_closing(&parent.hash).unwrap();
        let body = Closing { rules, ..Closing::of_body(&body).unwrap() }.to_body();
        let header =
            Header { body: Header::body_hash(&body), ..self.net.header(parent, slot, commitments) };
        let tip = Tip::of(&header);
        (Block { header, body, justification: Justification::default() }, tip)
    }
}

#[test]
fn first_closing_block_fixes_the_rules() {
    let mut epochs = Epochs::at_genesis();
    for rules in 1..=rules::NEWEST + 1 {
        let (block, tip) = epochs.first_closing(epochs.net.tip, rules);
        let verdict = epochs.net.chain.check(&block.header, &block.body);
        assert_eq!(verdict.is_ok(), (2..=rules::NEWEST).contains(&rules), "{rules}");
        for again in [2, 3].into_iter().filter(|_| verdict.is_ok()) {
            let (child, _) = epochs.first_closing(tip, again);
            let expected = if again == rules { Ok(()) } else { Err(BlockError::NotOver) };
            assert_eq!(epochs.net.chain.check(&child.header, &child.body), expected);
        }
    }
}

#[test]
fn validator_votes_only_for_wanted_and_supported_rules() {
    for (wanted, supported, votes) in
        [(1, 3, [false, false]), (2, 3, [true, false]), (3, 2, [true, false]), (3, 3, [true, true])]
    {
        let mut epochs = Epochs::at_genesis();
        epochs.net.chain.want_upgrade_to(wanted);
        epochs.net.chain.set_supported_rules(supported);
        let blocks = [2, 3].map(|rules| epochs.first_closing(epochs.net.tip, rules).0);
        assert_eq!(blocks.map(|block| epochs.net.chain.objection(&block).is_none()), votes);
    }
}

#[test]
fn repeating_the_previous_closing_block_is_invalid_from_rules_3() {
    for (rules, verdict) in [(2, Ok(())), (3, Err(BlockError::WrongNetwork))] {
        let mut epochs = Epochs::at_genesis();
        let (block, _) = epochs.first_closing(epochs.net.tip, rules);
        let header = Header { epoch: Epoch(1), ..block.header };
        assert_eq!(epochs.net.chain.check(&header, &block.body), verdict);
    }
}

#[test]
fn a_late_approval_overrides_a_newer_change_only_under_rules_2() {
    for (rules, prepared) in [(rules::RECONFIGURATION, 0), (rules::HOSTED, 1)] {
        let mut epochs = Epochs::with_key(rules);
        epochs.vote_on(0, &[], &[4], &[1, 2]);
        epochs.vote_on(1, &[], &[5], &[5, 0, 2]);
        epochs.execute(&Deed::Approve { who: 4, proposer: 0 });
        assert_eq!(epochs.preparing_for(), epochs.peer(prepared));
    }
}

#[test]
fn a_replaced_change_needs_a_new_quorum() {
    let mut epochs = Epochs::with_key(rules::HOSTED);
    epochs.vote_on(0, &[], &[], &[1, 3]);
    epochs.vote_on(1, &[3], &[], &[0, 2]);
    for (who, prepared) in [(3, 1), (0, 1), (2, 0)] {
        epochs.execute(&Deed::Approve { who, proposer: 0 });
        assert_eq!(epochs.preparing_for(), epochs.peer(prepared), "{who}");
    }
    assert!(epochs.approvers(1).is_empty());
}

#[test]
fn one_validator_cannot_restart_an_expired_preparation_to_clear_other_approvals() {
    let mut epochs = Epochs::with_key(rules::HOSTED);
    epochs.vote_on(3, &[], &[], &[0, 1]);
    epochs.vote_on(0, &[3], &[], &[1]);
    while epochs.reconfiguration().preparing.is_some() {
        epochs.block();
    }
    epochs.execute(&Deed::Approve { who: 3, proposer: 3 });
    assert_eq!(epochs.reconfiguration().preparing, None);
    assert_eq!((epochs.approvers(3), epochs.approvers(0)), (vec![3], vec![0, 1]));
}

#[test]
fn approvals_and_proposals_can_be_withdrawn_until_the_preparation_begins() {
    let mut epochs = Epochs::with_key(rules::HOSTED);
    epochs.vote_on(0, &[], &[], &[]);
    assert_eq!(epochs.withdraw(1, 0), Err(Rejection::NotApproved));
    assert_eq!(epochs.withdraw(0, 0), Ok(()));
    assert_eq!(epochs.proposal(0), None);

    epochs.vote_on(3, &[3], &[], &[1]);
    assert_eq!(epochs.withdraw(1, 3), Ok(()));
    epochs.execute(&Deed::Approve { who: 2, proposer: 3 });
    assert_eq!((epochs.approvers(3), &epochs.reconfiguration().preparing), (vec![2, 3], &None));
    epochs.execute(&Deed::Approve { who: 0, proposer: 3 });
    for who in [2, 3] {
        assert_eq!(epochs.withdraw(who, 3), Err(Rejection::AlreadyPreparing));
    }
    // Replacing the proposal does not stop the removal either.
    epochs.vote_on(3, &[], &[], &[]);
    assert_eq!(epochs.withdraw(3, 3), Ok(()));
    epochs.settle();
    assert!(!epochs.reconfiguration().has(&epochs.peer(3)));
}

#[test]
fn a_withdrawal_is_neither_valid_nor_stored_under_rules_2() {
    let mut epochs = Epochs::new();
    epochs.vote_on(0, &[], &[], &[]);
    assert_eq!(epochs.withdraw(0, 0), Err(Rejection::OldRules));
    let operation = Operation::WithdrawApproval { proposer: epochs.peer(0), change: Hash([1; 32]) };
    assert_eq!(epochs.submit(0, operation), Err(MempoolError::Rejected(Rejection::OldRules)));
}

#[test]
fn removing_more_than_f_marked_validators_needs_a_quorum() {
    for (marked, approvers) in [(vec![3], vec![]), (vec![2, 3], vec![1, 2])] {
        let mut epochs = Epochs::with_key(rules::HOSTED);
        for who in &marked {
            epochs.execute(&Deed::Cheat { who: *who, how: Offence::TwoVotes });
        }
        epochs.vote_on(0, &[], &[], &[]);
        for who in approvers {
            assert_eq!(epochs.reconfiguration().preparing, None);
            epochs.execute(&Deed::Approve { who, proposer: 0 });
        }
        epochs.settle();
        assert_eq!(epochs.reconfiguration().cards.len(), 4 - marked.len());
    }
}
