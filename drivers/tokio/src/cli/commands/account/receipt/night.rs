//! `verify` for the file of `standings --export`: a tournament's places, computed offline from the
//! host's signed record and the receipts of its rolls.

use std::collections::{BTreeMap, BTreeSet};

use bitcraps_host::api::explain::{anchor, is_dealt};
use bitcraps_host::api::night::{Check, counted};
use bitcraps_host::api::{FailedView, TrustView};
use bitcraps_protocol::night::{NightProof, ProofError, Report, Standing, Terms};
use bitcraps_protocol::receipt::{Asked, Step, Trust};
use serde::Serialize;

use super::{GENESIS_ADVICE, HEADER_ADVICE};
use crate::cli::exit::No;
use crate::cli::game::{scores, tournament};
use crate::cli::output::names::short;
use crate::cli::output::words::local_time;
use crate::cli::output::{Output, aside, grouped, plain};

/// The start of the file in any version.
pub(super) const MARK: &[u8] = b"bitcraps night ";
/// The number of rolls above which verifying takes long enough to say so.
const MANY_ROLLS: u64 = 200;

/// The places that a valid file proves.
#[derive(Serialize)]
pub(crate) struct Verdict {
    host: String,
    night: u32,
    table: u32,
    started_ms: u64,
    terms: Terms,
    /// The number of come-outs that were decided.
    played: u32,
    places: Vec<Place>,
    /// The exporter's labels, by key.
    unproved_labels: BTreeMap<String, String>,
    pub(crate) score_check: Check,
    /// The weakest trust assumption among the rolls.
    trust: Option<TrustView>,
    #[serde(skip)]
    rules: [String; 3],
    #[serde(skip)]
    rounds: BTreeSet<u64>,
    #[serde(skip)]
    may_be_redrawn: bool,
}

#[derive(Serialize)]
struct Place {
    #[serde(flatten)]
    standing: Standing,
    is_banned: bool,
}

/// The JSON result, with the keys of a receipt's.
#[derive(Serialize)]
struct Outcome<'a> {
    kind: &'static str,
    holds: bool,
    failed: Option<&'a FailedView>,
    shows: Option<&'a Verdict>,
}

/// Verifies a file and prints the result. Fails if it is invalid, or shows that the host is wrong.
pub(super) fn verify(
    bytes: &[u8],
    trust: Trust<'_>,
    asked: &Asked,
    is_own_network: bool,
    output: Output,
) -> anyhow::Result<()> {
    let verdict = NightProof::decode(bytes).and_then(|proof| Verdict::of(&proof, trust));
    let failed = match &verdict {
        Ok(verdict) => verdict.failure(asked),
        Err(error) => Some(FailedView { step: step(*error).into(), why: error.to_string() }),
    };
    let (holds, shows) = (failed.is_none(), verdict.as_ref().ok());
    output.answer(&Outcome { kind: "night", holds, failed: failed.as_ref(), shows }, || {
        let refusal =
            failed.iter().map(|FailedView { step, why }| format!("NO   {step:<11} {why}"));
        let rest = match shows {
            Some(verdict) => verdict.text(trust),
            None => "Nothing is proved: the file failed a check.".into(),
        };
        refusal.chain([rest]).collect::<Vec<_>>().join("\n\n")
    })?;
    let Some(FailedView { step, why }) = failed else { return Ok(()) };
    let advice = match verdict {
        Err(ProofError::Signature) if is_own_network => {
            format!(". It was compared with the game in your data directory. {GENESIS_ADVICE}")
        }
        Err(ProofError::BadRoll(_, error))
            if error.step == Step::Validators && !matches!(trust, Trust::Genesis(_)) =>
        {
            format!(". {HEADER_ADVICE}")
        }
        _ => String::new(),
    };
    Err(No(format!("{step}: {why}{advice}")).into())
}

/// Names the check that has failed.
const fn step(error: ProofError) -> &'static str {
    match error {
        ProofError::Magic | ProofError::Malformed(_) => "format",
        ProofError::Signature | ProofError::Cancelled => "record",
        _ => "rolls",
    }
}

impl Verdict {
    /// Verifies a proof.
    pub(crate) fn of(proof: &NightProof, trust: Trust<'_>) -> Result<Self, ProofError> {
        let record = proof.dossier().latest();
        let rolls = record.next_roll.saturating_sub(record.terms.first_roll);
        if rolls > MANY_ROLLS {
            aside(&format!("verifying the receipts of {} rolls", grouped(rolls)));
        }
        let Report { tournament, check, .. } = proof.verify(trust)?;
        let keys =
            tournament.scores.keys().filter_map(|key| bitcraps_host::api::parse_peer(key).ok());
        let keys = keys.chain(record.scores.iter().map(|(key, _)| *key)).chain([record.night.host]);
        let labels = keys.filter_map(|key| Some((key.to_string(), proof.label(key)?.to_owned())));
        let places = tournament.standings().into_iter().map(|standing| Place {
            is_banned: tournament.banned.contains(&standing.key),
            standing,
        });
        let mut verdict = Self {
            host: record.night.host.to_string(),
            night: record.number,
            table: record.table.0,
            started_ms: record.night.started.as_millis(),
            terms: record.terms,
            played: tournament.played,
            places: places.collect(),
            unproved_labels: labels.collect(),
            score_check: check,
            trust: None,
            rules: tournament.rules(),
            rounds: BTreeSet::new(),
            may_be_redrawn: false,
        };
        for receipt in proof.receipts() {
            verdict.rounds.insert(receipt.claim.round.0);
            verdict.may_be_redrawn |= receipt.may_be_redrawn(trust);
            let validators = u16::try_from(receipt.validators.len()).unwrap_or(u16::MAX);
            let parties = TrustView::new(validators, is_dealt(&receipt, trust));
            if verdict.trust.as_ref().is_none_or(|weakest| parties.parties < weakest.parties) {
                verdict.trust = Some(parties);
            }
        }
        Ok(verdict)
    }

    pub(crate) fn title(&self) -> String {
        format!(
            "night {} of host {}, at table {}, since {}: {} in {}",
            self.night,
            self.name(&self.host),
            self.table,
            local_time(self.started_ms),
            counted(self.played, "come-out"),
            counted(self.score_check.rolls, "roll"),
        )
    }

    pub(crate) fn warnings(&self) -> Vec<String> {
        let alarms = self.score_check.alarms.iter();
        alarms.map(|alarm| format!("WARNING: {}", alarm.describe(&|key| self.name(key)))).collect()
    }

    /// Returns the check that fails although the file is valid.
    fn failure(&self, asked: &Asked) -> Option<FailedView> {
        let failed = |step: &str, why: String| Some(FailedView { step: step.into(), why });
        if let Some((table, round)) = asked.table.zip(asked.round)
            && (table.0 != self.table || !self.rounds.contains(&round.0))
        {
            return failed(
                "subject",
                format!("roll {}:{round} is not part of this night", table.0),
            );
        }
        if let Some(key) = asked.player.map(|player| player.to_string())
            && self.places.iter().all(|place| place.standing.key != key)
        {
            return failed("subject", format!("player {} has no score in this night", short(&key)));
        }
        if !self.score_check.alarms.is_empty() {
            return failed("scores", "the host's record is wrong".into());
        }
        None
    }

    fn text(&self, trust: Trust<'_>) -> String {
        let mut terms = vec![self.title()];
        terms.extend(self.rules.iter().cloned());
        terms.push(tournament::round_length(self.terms.come_outs));
        let mut result = self.warnings();
        result.push(self.score_check.summary("offline"));
        if !self.score_check.is_final {
            result.push("The places are not final: this file has no signed end.".into());
        }
        let claims = self.score_check.claims.iter();
        let claims = claims.map(|claim| format!("- {}", claim.describe(&|key| self.name(key))));
        let mut claims = Vec::from_iter(claims);
        if !claims.is_empty() {
            claims.insert(0, scores::CLAIMS_HEADING.into());
        }
        let parts = [terms, self.table_of_places(), result, claims, self.conclusion(trust)];
        let parts = parts.iter().filter(|lines| !lines.is_empty()).map(|lines| lines.join("\n"));
        parts.collect::<Vec<_>>().join("\n\n")
    }

    /// The label comes last and in quotes, so that it cannot pass for a figure or a note.
    fn table_of_places(&self) -> Vec<String> {
        let mut rows =
            vec![["#", "key", "score", "missed", "", "label (not proved)"].map(String::from)];
        for Place { standing, is_banned } in &self.places {
            let note = match standing.place {
                Some(_) => scores::roll_off(&standing.roll_off).unwrap_or_default(),
                None => scores::reason_for_no_place(*is_banned).into(),
            };
            rows.push([
                standing.place.map_or("-".into(), |place| place.to_string()),
                short(&standing.key).into(),
                tournament::score(standing.result.score),
                grouped(standing.result.missed),
                note,
                self.label(&standing.key).unwrap_or_default(),
            ]);
        }
        let widest = |column: usize| rows.iter().map(|row| row[column].len()).max().unwrap_or(0);
        let [places, keys, scores, misses, notes] = [0, 1, 2, 3, 4].map(widest);
        let gap = if notes == 0 { "" } else { "  " };
        let line = |[place, key, score, missed, note, label]: &[String; 6]| {
            let figures =
                format!("{place:>places$}  {key:keys$}  {score:>scores$}  {missed:>misses$}");
            format!("{figures}{gap}{note:notes$}  {label}").trim_end().to_owned()
        };
        rows.iter().map(line).collect()
    }

    fn conclusion(&self, trust: Trust<'_>) -> Vec<String> {
        let mut lines = vec![
            "Proved:".to_owned(),
            "- The host has signed these terms, and the rolls are final at the host's table."
                .into(),
            "- The scores and places follow from those rolls and the host's record.".into(),
            "Not proved:".into(),
            "- Who holds each key: the labels in quotes are the exporter's.".into(),
        ];
        if let Some(parties) = &self.trust {
            lines.push(format!("- That the dice were fair.\n  {}", parties.dice));
        }
        if self.may_be_redrawn {
            lines.push("- That no roll was redrawn later. Compare with your own node.".into());
        }
        lines.push(format!(
            "- That this is the game you played: the validators are trusted because of the {}.\n  \
             Take it from your own node, not from the file's sender, and compare the host's key.",
            anchor(trust)
        ));
        lines
    }

    fn name(&self, key: &str) -> String {
        match self.label(key) {
            Some(label) => format!("{} {label}", short(key)),
            None => short(key).into(),
        }
    }

    fn label(&self, key: &str) -> Option<String> {
        let label = plain(self.unproved_labels.get(key)?);
        Some(format!("\"{}\"", label.replace('"', "'")))
    }
}
