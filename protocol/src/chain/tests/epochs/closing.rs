//! Invalid closing blocks, and invalid blocks above a valid one.

use super::*;

/// A chain at genesis that wants to end its first epoch.
fn upgrading() -> Epochs {
    let mut epochs = Epochs::at_genesis();
    epochs.net.chain.want_upgrade_to(rules::RECONFIGURATION);
    epochs
}

#[test]
fn a_closing_block_must_follow_its_parent_and_keep_its_state() {
    let mut net = upgrading().net;
    let (header, body) = net.propose(net.tip, net.tip.next(1000));
    assert!(Closing::is_body(&body));
    let commitments = Commitments { state: Hash([9; 32]), ..header.commitments };
    for (header, verdict) in [
        (Header { height: header.height.next(), ..header }, Err(BlockError::OutOfOrder)),
        (Header { time: net.tip.slot.time, ..header }, Err(BlockError::OutOfOrder)),
        (Header { commitments, ..header }, Err(BlockError::WrongCommitments)),
        (header, Ok(())),
    ] {
        assert_eq!(net.chain.check(&header, &body), verdict);
    }
}

#[test]
fn an_ordinary_block_cannot_extend_a_closing_block() {
    let mut net = upgrading().net;
    let (closing, body) = net.propose(net.tip, net.tip.next(1000));
    assert_eq!(net.chain.check(&closing, &body), Ok(()));

    let (parent, body) = (Tip::of(&closing), empty_body().encode());
    let header = net.header(parent, parent.next(1000), closing.commitments);
    let header = Header { body: Header::body_hash(&body), ..header };
    assert_eq!(net.chain.check(&header, &body), Err(BlockError::EpochIsOver));
}

#[test]
fn an_epoch_opens_only_on_the_last_block_that_its_end_names() {
    let mut epochs = upgrading();
    epochs.end_epoch();
    let Epochs { mut net, opened_by, .. } = epochs;
    let closing = Tip::of(&opened_by.unwrap().1.block.header);
    let (opening, body) = net.propose(net.tip, net.tip.next(1000));
    let opening = Header { epoch: Epoch(1), ..opening };

    let misplaced = net.header(closing, closing.next(1000), opening.commitments);
    let misplaced = Header { epoch: opening.epoch, body: opening.body, ..misplaced };
    assert_eq!(net.chain.check(&misplaced, &body), Err(BlockError::BadEnd));
    assert_eq!(net.chain.check(&opening, &body), Ok(()));
}

#[test]
fn an_end_must_carry_the_justification_that_its_header_names() {
    let mut epochs = upgrading();
    epochs.end_epoch();
    let (last, mut end) = epochs.opened_by.unwrap();
    let chain = &epochs.net.chain;
    assert_eq!(chain.check_end(&last, &end), Ok(end.as_end().unwrap()));

    // The certificates sign only the header, so they stay valid.
    end.block.justification.parent = Some(end.notarization.clone());
    assert_eq!(chain.check_end(&last, &end), Err(BlockError::BadEnd));
}
