//! Arguments of `history`.

use bitcraps_host::api::HISTORY_ENTRIES;
use clap::Args;

/// Appended to the help of `history`.
pub(crate) const EXAMPLES: &str = "\
Examples:
  bitcraps history                                  # recent entries and their sessions
  bitcraps history --since 2d                       # the last two days; also 3h, 45m, 1w
  bitcraps history --since 2026-12-17               # from local midnight; or \"2026-12-17 20:30\"
  bitcraps history 1 --last 200 --csv > table1.csv  # for a spreadsheet

For the table's owner, `history TABLE` also shows the bank's wins and losses.";

/// Selects the account and the range of entries.
#[derive(Debug, Args)]
pub(crate) struct History {
    /// Show only entries for this table number
    pub(crate) table: Option<u32>,
    /// Show the last N entries; without it, --csv exports all [default: 50]
    #[arg(long, value_name = "N", conflicts_with = "since", value_parser = entries())]
    pub(crate) last: Option<u64>,
    /// Show all entries since a date, a date and time, or a duration ago, such as 3h or 2d
    #[arg(long, value_name = "WHEN")]
    pub(crate) since: Option<String>,
    /// The account to show: a name, address or key [default: this node's account]
    #[arg(long, value_name = "ADDRESS")]
    pub(crate) player: Option<String>,
    /// Print CSV, for a spreadsheet
    #[arg(long, conflicts_with = "json")]
    pub(crate) csv: bool,
}

fn entries() -> clap::builder::RangedU64ValueParser<u64> {
    clap::value_parser!(u64).range(1..=HISTORY_ENTRIES as u64)
}
