//! `standings`: buy-ins, chips and net winnings of a game, as text, JSON or CSV.

use std::io::Write as _;

use bitcraps_host::api::{GameView, StandingsView};
use ratatui::text::Span;
use serde::Serialize;

use super::game::find;
use crate::cli::args::game::Standings;
use crate::cli::output::{grouped, signed};
use crate::cli::session::Session;

const COLUMNS: [&str; 9] =
    ["period", "kind", "rank", "player", "key", "bought_in", "chips", "on_table", "net"];

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Period {
    Tonight,
    Overall,
}

/// The JSON result, with the requested periods.
#[derive(Serialize)]
struct Report<'a> {
    host: &'a str,
    table: u32,
    night: u32,
    #[serde(skip_serializing_if = "Option::is_none")]
    tonight: Option<&'a StandingsView>,
    #[serde(skip_serializing_if = "Option::is_none")]
    overall: Option<&'a StandingsView>,
}

pub(crate) async fn run(session: &Session, arguments: Standings) -> anyhow::Result<()> {
    let Standings { tonight, overall, csv, game } = arguments;
    let game = find::game(&session.client, game.host.as_deref()).await?;
    let periods: &[Period] = match (tonight, overall) {
        (true, false) => &[Period::Tonight],
        (false, true) => &[Period::Overall],
        _ => &[Period::Tonight, Period::Overall],
    };
    if csv {
        let mut out = std::io::stdout().lock();
        out.write_all(&to_csv(&game, periods)?)?;
        return Ok(out.flush()?);
    }
    let wanted = |period: Period| periods.contains(&period).then(|| period.of(&game));
    let report = Report {
        host: &game.host.peer,
        table: game.table,
        night: game.night,
        tonight: wanted(Period::Tonight),
        overall: wanted(Period::Overall),
    };
    session.output.answer(&report, || {
        let section = |period: &Period| {
            format!("{}\n{}", period.title(&game), lines(&game, *period).join("\n"))
        };
        periods.iter().map(section).collect::<Vec<_>>().join("\n\n")
    })
}

impl Period {
    pub(crate) fn title(self, game: &GameView) -> String {
        match (self, game.night) {
            (Self::Tonight, night) => format!("Tonight (night {night})"),
            (Self::Overall, 1) => "Overall (1 night)".to_owned(),
            (Self::Overall, nights) => format!("Overall ({nights} nights)"),
        }
    }

    const fn of(self, game: &GameView) -> &StandingsView {
        match self {
            Self::Tonight => &game.tonight,
            Self::Overall => &game.overall,
        }
    }

    const fn name(self) -> &'static str {
        match self {
            Self::Tonight => "tonight",
            Self::Overall => "overall",
        }
    }
}

/// Formats one period as aligned lines, starting with the header. Only players have a rank, so no
/// name can pass for the bank.
pub(crate) fn lines(game: &GameView, period: Period) -> Vec<String> {
    let view = period.of(game);
    let mut rows = vec![["#", "player", "buy-ins", "chips", "net", ""].map(str::to_owned)];
    for row in &view.players {
        let role = match (row.player.peer == game.host.peer, row.is_guest) {
            (true, _) => "host",
            (false, true) => "guest",
            (false, false) => "",
        };
        let (rank, name) = (row.rank.to_string(), row.player.called.clone());
        let (bought_in, chips) = (grouped(row.bought_in), grouped(row.chips));
        rows.push([rank, name, bought_in, chips, signed(row.net), role.to_owned()]);
    }
    let mut unranked = |name: &str, chips: &str, net: i128| {
        rows.push(["", name, "", chips, &signed(net), ""].map(str::to_owned));
    };
    if view.others_net != 0 {
        unranked("others", "", view.others_net);
    }
    unranked("bank", &grouped(view.bank_chips), view.bank_net);
    let players: i128 = view.players.iter().map(|row| row.net).sum();
    unranked("total", "", players + view.others_net + view.bank_net);

    let width = |text: &str| Span::raw(text).width();
    let widest = |column: usize| rows.iter().map(|row| width(&row[column])).max().unwrap_or(0);
    let [ranks, names, buy_ins, balances, nets] = [0, 1, 2, 3, 4].map(widest);
    let line = |[rank, name, bought_in, chips, net, role]: &[String; 6]| {
        let gap = " ".repeat(names - width(name));
        let numbers = format!("{bought_in:>buy_ins$}  {chips:>balances$}  {net:>nets$}");
        format!("{rank:>ranks$}  {name}{gap}  {numbers}  {role}").trim_end().to_owned()
    };
    rows.iter().map(line).collect()
}

fn to_csv(game: &GameView, periods: &[Period]) -> anyhow::Result<Vec<u8>> {
    let mut table = csv::Writer::from_writer(Vec::new());
    table.write_record(COLUMNS)?;
    for period in periods {
        let (name, view) = (period.name(), period.of(game));
        for row in &view.players {
            table.write_record([
                name.to_owned(),
                "player".to_owned(),
                row.rank.to_string(),
                bitcraps_host::user_text::cell(&row.player.called),
                row.player.peer.clone(),
                row.bought_in.to_string(),
                row.chips.to_string(),
                row.on_table.to_string(),
                row.net.to_string(),
            ])?;
        }
        let (others, bank) = (view.others_net.to_string(), view.bank_net.to_string());
        table.write_record([name, "others", "", "", "", "", "", "", &others])?;
        table.write_record([
            name,
            "bank",
            "",
            "",
            "",
            "",
            &view.bank_chips.to_string(),
            "",
            &bank,
        ])?;
    }
    Ok(table.into_inner()?)
}
