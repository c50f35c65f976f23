//! `hand …`: replays hands from a file, exports a table's hands, and simulates strategies.

mod chart;
mod simulate;

use std::fs::File;
use std::io::{self, BufReader, BufWriter, Write as _};

use anyhow::Context as _;
use bitcraps_practice::hands;
use bitcraps_practice::hands::{PlayError, Played};
use bitcraps_protocol::night::counted;

use crate::cli::args::{Hand, HandPlay};
use crate::cli::exit::Usage;
use crate::cli::house_rules::rules;
use crate::cli::output::aside;
use crate::cli::session::Session;
use crate::cli::which_table;

pub(crate) async fn run(session: &Session, command: Hand) -> anyhow::Result<()> {
    match command {
        Hand::Play(arguments) => play(&arguments),
        Hand::Simulate(arguments) => simulate::run(&arguments, session.output),
        Hand::Export { table } => {
            export(session, which_table::or_default(&session.client, table).await?).await
        }
    }
}

/// Streams a table's hands, always as JSON.
async fn export(session: &Session, table: u32) -> anyhow::Result<()> {
    let mut lines = session.client.hands(table).await?;
    let mut output = BufWriter::new(io::stdout().lock());
    while let Some(line) = lines.next().await? {
        output.write_all(&line)?;
    }
    output.flush()?;
    Ok(())
}

/// Replays a hand file; the output is always JSON.
fn play(arguments: &HandPlay) -> anyhow::Result<()> {
    let rules = rules(arguments.rules.as_deref())?;
    let output = &mut BufWriter::new(io::stdout().lock());
    let played = if arguments.file.as_os_str() == "-" {
        hands::play(io::stdin().lock(), output, &rules, arguments.keep_going)
    } else {
        let file = File::open(&arguments.file)
            .with_context(|| format!("cannot read {}", arguments.file.display()))?;
        hands::play(BufReader::new(file), output, &rules, arguments.keep_going)
    };
    match played {
        Ok(Played { bad_lines: 0, steps }) => {
            if steps == 0 {
                aside(
                    r#"warning: nothing was played: the file has no step, such as {"dice": [3, 4]}"#,
                );
            }
            Ok(())
        }
        Ok(Played { bad_lines, .. }) => {
            Err(Usage(format!("{} could not be played", counted(bad_lines, "line"))).into())
        }
        Err(PlayError::Bad(bad)) => Err(Usage(bad.to_string()).into()),
        Err(PlayError::Io(error)) => Err(error.into()),
    }
}
