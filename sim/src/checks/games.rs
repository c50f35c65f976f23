//! Invariants of hosted games that hold whatever the oracle predicts: standings add up to zero, and
//! a link costs no more than its escrow (`protocol/docs/games.md`).

use bitcraps_protocol::chain::State;
use bitcraps_protocol::chain::game::{Game, Invitation};

use super::{Check, Verdict};

/// Checks all games of a state.
pub(super) fn state(state: &State) -> Verdict {
    state.games().try_for_each(|(host, it)| {
        game(it)
            .map_err(|why| Check::Conservation.broken(format!("in the game of {host:?}, {why}")))
    })
}

fn game(game: &Game) -> Result<(), String> {
    let nets = game.members.values().map(|member| member.net).chain([game.others, game.bank]);
    let sums = nets.fold((0, 0), |sums, net| (sums.0 + net.tonight, sums.1 + net.overall));
    if sums != (0, 0) {
        return Err(format!("the standings of tonight and overall add up to {sums:?}"));
    }
    let Some(Invitation { terms, taken, escrow, is_revoked, .. }) = &game.invitation else {
        return Ok(());
    };
    let free = terms.places.checked_sub(*taken).ok_or("more places are taken than there are")?;
    let due = if *is_revoked { 0 } else { u128::from(free) * u128::from(terms.buy_in.0) };
    if u128::from(escrow.0) != due {
        return Err(format!("the escrow is {}, but the free places cost {due}", escrow.0));
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use bitcraps_protocol::chain::TableId;
    use bitcraps_protocol::chain::game::{InvitationTerms, Member, Net};
    use bitcraps_protocol::craps::Chips;
    use bitcraps_protocol::identity::PeerId;
    use bitcraps_protocol::time::BlockTime;

    use super::*;

    #[test]
    fn unbalanced_standings_and_a_wrong_escrow_are_noticed() {
        let (key, buy_in, time) = (PeerId([1; 32]), Chips(10), BlockTime(1));
        let verdict = |(tonight, overall), taken, escrow, is_revoked| {
            let terms =
                InvitationTerms { key, buy_in, places: 3, expires: time, needs_approval: false };
            let (escrow, waiting) = (Chips(escrow), Vec::new());
            let member = Member { net: Net { tonight, overall }, ..Member::default() };
            game(&Game {
                table: TableId(1),
                night: 2,
                started: time,
                buy_in,
                invitation: Some(Invitation { terms, taken, escrow, is_revoked, waiting }),
                members: [(key, member)].into(),
                others: Net { tonight: 1, overall: -2 },
                bank: Net { tonight: -6, overall: -5 },
            })
        };
        assert_eq!(verdict((5, 7), 1, 20, false), Ok(()));
        assert_eq!(verdict((5, 7), 1, 0, true), Ok(()));
        for wrong in [
            verdict((6, 7), 1, 20, false),
            verdict((5, 6), 1, 20, false),
            verdict((5, 7), 1, 30, false),
            verdict((5, 7), 1, 20, true),
            verdict((5, 7), 4, 0, false),
        ] {
            assert!(wrong.is_err());
        }
    }
}
