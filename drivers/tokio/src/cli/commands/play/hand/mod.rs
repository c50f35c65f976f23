//! `hand …`: replays hands from a file, exports a table's hands, and simulates strategies.

mod chart;
mod simulate;

use std::fs::File;
use std::io::{self, BufReader, BufWriter, Write as _};
use std::path::Path;

use anyhow::Context as _;
use bitcraps_host::ambiguity::read_as;
use bitcraps_host::api::night::counted;
use bitcraps_host::user_file;
use bitcraps_protocol::craps::Rules;
use bitcraps_tokio::hands::{self, PlayError, Played};
use bitcraps_tokio::house::{BadField, House};

use crate::cli::args::{Hand, HandPlay};
use crate::cli::exit::Usage;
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
    let warn = &mut |warning: String| aside(&format!("warning: {warning}"));
    let played = if arguments.file.as_os_str() == "-" {
        hands::play_with_warning(
            &mut io::stdin().lock(),
            output,
            &rules,
            arguments.keep_going,
            warn,
        )
    } else {
        let file = File::open(&arguments.file)
            .with_context(|| format!("cannot read {}", arguments.file.display()))?;
        hands::play_with_warning(
            &mut BufReader::new(file),
            output,
            &rules,
            arguments.keep_going,
            warn,
        )
    };
    match played {
        Ok(Played { bad_lines: 0, steps }) => {
            if steps == 0 {
                warn("nothing was played: the file has no step, such as {\"dice\": [3, 4]}".into());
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

/// Returns the validated rules of a preset or a file, or the standard rules.
pub(crate) fn rules(named: Option<&Path>) -> anyhow::Result<Rules> {
    let house = house(named)?;
    Ok(house.rules("").map_err(|bad| invalid_rules(named, &bad))?)
}

/// Returns the preset that `--rules` names, if it is one.
pub(crate) fn preset(named: &Path) -> Option<House> {
    named.to_str().map(House::preset).filter(|house| house.unchecked("").is_ok())
}

/// Like [`rules`], but not validated yet, so that options can override them.
pub(crate) fn house(named: Option<&Path>) -> anyhow::Result<House> {
    let Some(path) = named else { return Ok(House::default()) };
    if let Some(preset) = preset(path) {
        if path.is_file() {
            let name = path.to_string_lossy();
            let warning = read_as(&name, "the preset", &format!("write ./{name} for the file"));
            aside(&format!("warning: --rules: {warning}"));
        }
        return Ok(preset);
    }
    let text = user_file::read_text(path, user_file::TEXT_BYTES).map_err(|error| {
        let presets = Rules::PRESETS.join(" or ");
        Usage(format!("{error}; give a file, or {presets}"))
    })?;
    let (house, warnings) =
        House::parse_with_warnings(text.as_bytes()).map_err(|bad| invalid_rules(named, &bad))?;
    for warning in warnings {
        aside(&format!("warning: {}: {warning}", path.display()));
    }
    Ok(house)
}

/// Creates a usage error for invalid house rules, naming their file.
pub(crate) fn invalid_rules(named: Option<&Path>, bad: &BadField) -> Usage {
    Usage(match named {
        Some(path) => format!("{}: {bad}", path.display()),
        None => bad.reason.clone(),
    })
}
