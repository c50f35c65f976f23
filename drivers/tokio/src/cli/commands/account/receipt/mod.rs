//! `receipt` and `verify`: export the proof of a roll, and verify it offline. [`night`] verifies a
//! whole tournament.

mod explain;
pub(crate) mod night;

use std::fmt::Write as _;
use std::path::{Path, PathBuf};

use anyhow::Context as _;
use bitcraps_api::saved_text::decoded;
use bitcraps_api::{
    FailedView, ReceiptView, TrustView, VerdictView, check, decode_receipt, user_file,
};
use bitcraps_protocol::block::Header;
use bitcraps_protocol::chain::{Genesis, TableId};
use bitcraps_protocol::craps::Round;
use bitcraps_protocol::night::NightProof;
use bitcraps_protocol::receipt::{
    Asked, ENDS_BYTES, MAGIC, MAGIC_2, MAGIC_3, MAGIC_4, Passed, RECEIPT_BYTES, Receipt, Step,
    Trust,
};
use bitcraps_protocol::wire::{decode, is_cut_short};
use bitcraps_store::data_dir::{DataDir, DataDirError, read_genesis};

use crate::cli::args::{self, Roll};
use crate::cli::exit::{No, Usage};
use crate::cli::output::labels::Labels;
use crate::cli::output::words::dice_text;
use crate::cli::output::{Output, aside, file, grouped};
use crate::cli::session::Session;

/// The size limit for input files. The JSON form has two hexadecimal digits for each byte of the
/// longest receipt; as much again is allowed for its other fields.
const FILE_BYTES: usize = 4 * (RECEIPT_BYTES + ENDS_BYTES);
const HEADER_BYTES: usize = 1024;
const GENESIS_ADVICE: &str = "Name the genesis of the receipt's game with --genesis FILE. The page \
    saves it under \"Check the dice\", and a node has it as `genesis` in its data directory";
const HEADER_ADVICE: &str = "A header vouches only for the validators of its own epoch, and they \
    may have changed since this roll: verify with --genesis FILE instead";

pub(crate) async fn write(
    data_dir: &DataDir,
    session: &Session,
    arguments: args::Receipt,
) -> anyhow::Result<()> {
    let Session { client, output } = session;
    let args::Receipt { roll: Roll { table, round }, player, anybody, out } = arguments;
    let player = match player {
        Some(player) => Some(player),
        None if anybody => None,
        None => Some(client.status().await?.peer),
    };
    let view = client.receipt(table, round, player.as_deref()).await?;
    let out = match out {
        None if output.json => None,
        out => Some(out.unwrap_or_else(|| PathBuf::from(file_name(table, round)))),
    };
    if let Some(out) = &out {
        save(&view, out)?;
    }
    let trust = trust_line(TrustView::of_receipt(&view, data_dir.genesis().ok().as_ref()).as_ref());
    if output.json {
        // The JSON is the receipt's file format, whose verifiers reject unknown keys.
        aside(trust.trim_end());
    }
    let labels = Labels::fetch(client, view.bets.iter().map(|bet| &bet.player)).await;
    output.answer(&view, || {
        let path = out.map(|out| out.display().to_string()).unwrap_or_default();
        let words = words(&view, &labels);
        let argument = bitcraps_host::sys::path_argument(path.as_ref());
        format!("{words}{trust}written to {path}; verify it with: bitcraps verify {argument}")
    })
}

pub(crate) fn file_name(table: u32, round: u64) -> String {
    format!("table-{table}-roll-{round}.receipt")
}

pub(crate) fn save(view: &ReceiptView, path: &Path) -> anyhow::Result<()> {
    let bytes = view.bytes().context("the node sent a malformed receipt")?;
    file::replace(path, &bytes, is_receipt)
}

fn is_receipt(start: &[u8]) -> bool {
    [MAGIC, MAGIC_2, MAGIC_3, MAGIC_4].iter().any(|magic| start.starts_with(magic))
}

pub(crate) fn verify(
    data_dir: &DataDir,
    arguments: args::Verify,
    output: Output,
) -> anyhow::Result<()> {
    let args::Verify { file, genesis, header, roll, player } = arguments;
    let is_own_network = genesis.is_none() && header.is_none();
    let header = header.as_deref().map(read_header).transpose()?;
    let bytes = read_proof(&file)?;
    if bytes.starts_with(NightProof::MARK) {
        let named = genesis.as_deref().map(read_genesis).transpose()?;
        let trust = named.as_ref().map(Trust::Genesis).or(header.as_ref().map(Trust::Header));
        return night::verify(&bytes, trust, data_dir, night::Subject { roll, player }, output);
    }
    let trusted_genesis;
    let trust = if let Some(header) = &header {
        Trust::Header(header)
    } else {
        trusted_genesis = find_genesis(data_dir, genesis.as_deref())?;
        Trust::Genesis(&trusted_genesis)
    };
    let player = player.map(|player| bitcraps_api::parse_peer(&player)).transpose();
    let player = player.map_err(|failure| Usage(failure.message))?;
    let asked = Asked {
        table: roll.map(|roll| TableId(roll.table)),
        round: roll.map(|roll| Round(roll.round)),
        player,
    };
    let result = check(&bytes, trust, &asked);
    output.answer(&result, || verdict_words(&result, decode_receipt(&bytes).as_ref(), trust))?;
    match result.failed {
        None => Ok(()),
        Some(FailedView { step, why }) if header.is_some() && step == Step::Validators.to_string() => {
            Err(No(format!("{step}: {why}. {HEADER_ADVICE}")).into())
        }
        Some(FailedView { step, why }) if is_own_network && step == Step::Network.to_string() => {
            Err(No(format!(
                "{step}: {why}. It was compared with the game in your data directory. {GENESIS_ADVICE}"
            ))
            .into())
        }
        Some(FailedView { step, why }) => Err(No(format!("{step}: {why}")).into()),
    }
}

/// Reads the genesis at `path`, or else that of the data directory.
fn find_genesis(data_dir: &DataDir, path: Option<&Path>) -> anyhow::Result<Genesis> {
    match path.map_or_else(|| data_dir.genesis(), read_genesis) {
        Err(DataDirError::NoNetwork { directory }) => Err(Usage(format!(
            "the data directory {} has no network yet. {GENESIS_ADVICE}",
            directory.display()
        ))
        .into()),
        found => Ok(found?),
    }
}

/// Reads a receipt, or a night's result, which may be larger.
fn read_proof(path: &Path) -> Result<Vec<u8>, Usage> {
    let error = match user_file::read(path, FILE_BYTES) {
        Ok(bytes) => return Ok(bytes),
        Err(error) => error,
    };
    // A pipe cannot be read twice.
    if user_file::is_over_limit(&error.cause)
        && path.is_file()
        && let Ok(Some(fields)) =
            user_file::read_after(NightProof::MARK, path, NightProof::MAX_BYTES)
    {
        return Ok([NightProof::MARK, &fields].concat());
    }
    Err(Usage(error.to_string()))
}

fn read(path: &Path) -> Result<Vec<u8>, Usage> {
    user_file::read(path, FILE_BYTES).map_err(|error| Usage(error.to_string()))
}

/// Parses a header given as pasted hexadecimal or as a file name.
fn read_header(text: &str) -> Result<Header, Usage> {
    let digits = match header_digits(text) {
        Some(digits) => digits,
        None => header_digits(&String::from_utf8_lossy(&decoded(&read(Path::new(text))?)))
            .ok_or_else(|| {
                Usage("not a block header; get one with `bitcraps network header`".into())
            })?,
    };
    let whole = &digits.as_bytes()[..digits.len() / 2 * 2];
    let bytes = data_encoding::HEXLOWER_PERMISSIVE.decode(whole).expect("these are digits");
    if whole.len() < digits.len() || is_cut_short::<Header>(&bytes) {
        let digits = digits.len();
        return Err(Usage(format!(
            "the header is incomplete: only its first {digits} characters were given. Copy it again"
        )));
    }
    decode(&bytes, HEADER_BYTES).map_err(|_| Usage("the header is malformed: copy it again".into()))
}

/// Extracts hexadecimal digits, ignoring whitespace, quotes, a label and punctuation. Short strings
/// are rejected because they could be file names.
fn header_digits(text: &str) -> Option<String> {
    let text = text.rsplit_once(':').map_or(text, |(_, digits)| digits);
    let is_ignored =
        |symbol: &char| symbol.is_whitespace() || "<>\"'`“”„«».,\u{200b}\u{feff}".contains(*symbol);
    let digits: String = text.chars().filter(|symbol| !is_ignored(symbol)).collect();
    let is_hex = digits.bytes().all(|digit| digit.is_ascii_hexdigit());
    (is_hex && digits.len() > 64).then_some(digits)
}

fn verdict_words(verdict: &VerdictView, receipt: Option<&Receipt>, trust: Trust<'_>) -> String {
    let parties = &verdict.trust;
    let mut text = String::new();
    let mut line = |sign: &str, step: &str, found: &str| {
        writeln!(text, "{sign:<4} {step:<11} {found}").expect("writing to a string cannot fail");
    };
    if let Some(receipt) = receipt {
        for Passed { step, .. } in &verdict.passed {
            line("ok", &step.to_string(), &bitcraps_api::explain::step(*step, receipt, trust));
        }
    }
    if let Some(FailedView { step, why }) = &verdict.failed {
        line("NO", step, why);
    }
    let (Some(view), Some(receipt), Some(parties)) = (&verdict.shows, receipt, parties) else {
        return text + "\nNothing is proved: the receipt failed a check.";
    };
    let roll = words(view, &Labels::default());
    format!("{text}\n{roll}\n{}", explain::conclusion(receipt, trust, parties))
}

fn trust_line(trust: Option<&TrustView>) -> String {
    trust.map_or(String::new(), |trust| format!("At the time of this roll: {}\n", trust.dice))
}

fn words(view: &ReceiptView, labels: &Labels) -> String {
    let mut text = format!(
        "roll {} of table {} \"{}\": {}\n",
        view.round,
        view.table,
        view.name,
        dice_text(view.dice)
    );
    for bet in &view.bets {
        let stays = if bet.stays { ", stays up" } else { "" };
        let result = serde_json::to_string(&bet.result).unwrap_or_default();
        writeln!(
            text,
            "  {} {} {}: {}, credited {}{stays}",
            labels.of(&bet.player),
            bet.bet,
            grouped(bet.stake),
            result.trim_matches('"'),
            grouped(bet.credited)
        )
        .expect("writing to a string cannot fail");
    }
    text
}
