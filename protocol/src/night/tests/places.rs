//! The rows and places of a night.

use super::*;

const BANK: u8 = 1;

/// Returns each row that is shown, with its place and its net winnings.
fn shown(chain: &[(u8, i128)], results: &NightResults) -> Vec<(u8, Option<u64>, i128)> {
    let bought_in = |player| if player == BANK { 0 } else { 500 };
    let rows =
        chain.iter().map(|&(player, net)| Row::new(peer(player), bought_in(player), net, false));
    let rows = standings(peer(BANK), rows.collect(), results).into_iter();
    rows.filter(|row| !row.is_hidden).map(|row| (row.key.0[0], row.place, row.net)).collect()
}

#[test]
fn bank_is_hidden_until_it_plays_and_never_has_a_place() {
    let results = NightResults::default();
    let losers = [(ANNA, Some(1), -5), (BEN, Some(1), -5)];
    assert_eq!(shown(&[(BANK, 0), (ANNA, -5), (BEN, -5)], &results), losers);
    assert_eq!(shown(&[(BANK, 9), (ANNA, -5)], &results), [(ANNA, Some(1), -5), (BANK, None, 9)]);
}

#[test]
fn closed_night_keeps_its_rows_whoever_is_forgotten_or_joins() {
    let results = NightResults {
        closed: Some([(peer(ANNA), 500), (peer(BEN), 500)].into()),
        nets: [(peer(ANNA), 40), (peer(BEN), -5)].into(),
        ..NightResults::default()
    };
    for chain in [&[(ANNA, 40), (BEN, -5)][..], &[(BEN, -5), (CLEO, 0)], &[(ANNA, 0), (BEN, -5)]] {
        assert_eq!(shown(chain, &results), [(ANNA, Some(1), 40), (BEN, Some(2), -5)]);
    }
    assert_eq!(shown(&[(ANNA, -9)], &results)[1], (ANNA, Some(2), -9), "the chain's figure holds");
}

#[test]
fn tournament_has_the_places_of_its_proof_whoever_is_forgotten() {
    let mut world = World::under_way();
    world.close();
    let tournament = world.report().tournament;
    let proved =
        Vec::from_iter(tournament.standings().iter().map(|row| (row.key.0[0], row.place, 0)));
    let results = NightResults { tournament: Some(tournament), ..NightResults::default() };
    assert_eq!(shown(&[(BANK, 0), (CLEO, 0)], &results), proved);
}
