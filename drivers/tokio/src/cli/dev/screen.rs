//! The screen of `dev` in a terminal: the table, and below it as many instructions as fit.

use bitcraps_api::TableView;
use bitcraps_protocol::collections::SortedMap;
use bitcraps_tokio::api_client::Client;
use ratatui::text::Span;

use super::cluster::Cluster;
use crate::cli::bot::bot_name;
use crate::cli::output::labels::{Labels, UNNAMED_HOST, has_name};
use crate::cli::output::{Output, Size, terminal_size, words, write_stdout};

/// The rows for everything but the seats: the rest of the table, the link and one command.
const RESERVED_ROWS: usize = 19;
const MIN_SEAT_LINES: usize = 2;
const MORE_ABOVE: &str = "Scroll up for more ways to play.";

pub(super) struct Screen<'a> {
    /// The ways to play, most important first.
    instructions: &'a [String],
    /// The names of the network's own nodes by key, for those without one on the chain.
    names: SortedMap<String, String>,
    has_drawn: bool,
}

impl<'a> Screen<'a> {
    pub(super) async fn new(cluster: &Cluster, instructions: &'a [String]) -> anyhow::Result<Self> {
        let bots = cluster.players().zip(1..).map(|(bot, number)| (&bot.client, bot_name(number)));
        let guest = cluster.guest().map(|(guest, _)| (&guest.client, "you".to_owned()));
        let nodes: Vec<_> =
            bots.chain([(cluster.house(), UNNAMED_HOST.to_owned())]).chain(guest).collect();
        let mut names = SortedMap::new();
        for (node, name) in nodes {
            names.insert(node.status().await?.peer, name);
        }
        Ok(Self { instructions, names, has_drawn: false })
    }

    pub(super) async fn draw(
        &mut self,
        node: &Client,
        view: &TableView,
        output: Output,
    ) -> anyhow::Result<()> {
        let size = terminal_size().unwrap_or(Size { columns: 80, rows: 24 });
        let waiting_for = node.status().await?.waiting_for;
        let players = view.seats.iter().map(|seat| &seat.player).chain([&view.owner]);
        let labels = Labels::fetch(node, players.collect::<Vec<_>>()).await;
        let name = |key: &str| match self.names.get(key) {
            Some(name) if !has_name(key, labels.of(key)) => name.clone(),
            Some(_) | None => labels.of(key).to_owned(),
        };
        let seat_lines = size.rows.saturating_sub(RESERVED_ROWS).max(MIN_SEAT_LINES);
        let table = words::table(view, name, seat_lines, &waiting_for);
        if !std::mem::replace(&mut self.has_drawn, true) {
            // Moves the complete instructions into the scrollback, where no frame overwrites them.
            write_stdout("\n".repeat(size.rows - 1).as_bytes())?;
        }
        Ok(output.redraw(&frame(&table, self.instructions, size))?)
    }
}

/// Returns a frame that does not scroll. The table's lines are cut, but an instruction is whole or
/// omitted, so that it can be copied.
fn frame(table: &str, instructions: &[String], size: Size) -> String {
    // The cursor needs a row.
    let rows = size.rows - 1;
    let mut lines: Vec<_> = table.lines().map(|line| clip(line, size.columns)).collect();
    lines.push(String::new());
    lines.truncate(rows);
    let height =
        |text: &str| text.lines().map(|line| width(line) / size.columns + 1).sum::<usize>();
    let mut free = rows - lines.len();
    let fits_all = instructions.iter().map(|text| height(text)).sum::<usize>() <= free;
    let hint = (!fits_all && free > 0).then(|| clip(MORE_ABOVE, size.columns));
    free -= hint.iter().len();
    for text in instructions {
        let Some(left) = free.checked_sub(height(text)) else { break };
        free = left;
        // Clearing the rest of a full row would erase its last character.
        let pad = |line| if width(line).is_multiple_of(size.columns) { " " } else { "" };
        lines.extend(text.lines().map(|line| format!("{line}{}", pad(line))));
    }
    lines.extend(hint);
    lines.join("\n")
}

/// Shortens a line to less than `columns`.
fn clip(line: &str, columns: usize) -> String {
    let mut line = line.to_owned();
    if width(&line) >= columns {
        while width(&line) + 1 >= columns && line.pop().is_some() {}
        line.push('…');
    }
    line
}

fn width(text: &str) -> usize {
    Span::raw(text).width()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn table_comes_first_and_instructions_are_whole_or_omitted() {
        let table = "table 1\nseats bot-1: pass 10, field 5\n";
        let instructions = ["Link:\n  0123456789abcdefghij".into(), "Play:\n  a\n  b".into()];
        let frame = |columns, rows| frame(table, &instructions, Size { columns, rows });
        assert_eq!(frame(40, 9), format!("{table}\n{}", instructions.join("\n")));
        assert_eq!(frame(40, 8), format!("{table}\n{}\n{MORE_ABOVE}", instructions[0]));
        assert_eq!(
            frame(22, 8),
            "table 1\nseats bot-1: pass 10…\n\nLink:\n  0123456789abcdefghij \nScroll up for more w…"
        );
        assert_eq!(frame(22, 7), "table 1\nseats bot-1: pass 10…\n\nScroll up for more w…");
        assert_eq!(frame(40, 2), "table 1");
    }
}
