//! `standings --csv`: the rows, places and figures of the screen, for a spreadsheet.

use bitcraps_api::GameView;

use crate::cli::game::standings::Period;

const COLUMNS: [&str; 13] = [
    "period",
    "kind",
    "place",
    "player",
    "key",
    "brought",
    "bought_in",
    "chips",
    "on_table",
    "net",
    "received",
    "score",
    "missed",
];

/// Returns each section's rows, with its name as their period.
pub(super) fn encode(sections: &[(String, &GameView, Period)]) -> anyhow::Result<Vec<u8>> {
    let mut table = csv::Writer::from_writer(Vec::new());
    table.write_record(COLUMNS)?;
    for (section, game, period) in sections {
        let view = period.of(game);
        for row in view.shown() {
            let tonight = |chips: u64| cell((*period == Period::Tonight).then_some(chips));
            let brought = game.plan.as_ref().and_then(|plan| plan.brought.get(&row.player.key()));
            table.write_record([
                section.clone(),
                "player".to_owned(),
                cell(row.place),
                bitcraps_api::user_text::cell(&row.player.called),
                row.player.peer.clone(),
                tonight(brought.copied().unwrap_or(0)),
                row.bought_in.to_string(),
                row.chips.to_string(),
                row.on_table.to_string(),
                row.net.to_string(),
                tonight(row.received),
                cell(row.score),
                cell(row.missed),
            ])?;
        }
        for (kind, chips, net) in
            [("others", None, view.others_net), ("bank", Some(view.bank_chips), view.bank_net)]
        {
            let (chips, net) = (cell(chips), net.to_string());
            table
                .write_record([section, kind, "", "", "", "", "", &chips, "", &net, "", "", ""])?;
        }
    }
    Ok(table.into_inner()?)
}

fn cell(number: Option<impl ToString>) -> String {
    number.map(|number| number.to_string()).unwrap_or_default()
}
