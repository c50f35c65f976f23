//! `verify` for the file of `standings --export`: a tournament's places, computed offline from the
//! host's signed record and the receipts of its rolls.

use bitcraps_api::explain::{anchor, is_dealt};
use bitcraps_api::{FailedView, TrustView, parse_peer};
use bitcraps_protocol::collections::{SortedMap, SortedSet};
use bitcraps_protocol::identity::PeerId;
use bitcraps_protocol::night::{Check, NightProof, ProofError, Report, Standing, Terms, counted};
use bitcraps_protocol::receipt::{Step, Trust};
use bitcraps_store::data_dir::DataDir;
use serde::Serialize;

use super::{GENESIS_ADVICE, HEADER_ADVICE, find_genesis};
use crate::cli::args::Roll;
use crate::cli::exit::{No, Usage};
use crate::cli::game::{scores, tournament};
use crate::cli::output::words::local_time;
use crate::cli::output::{Output, aside, grouped, plain};

/// The digits of a key that the table of places prints.
const SHORT_KEY_DIGITS: usize = 8;
/// The number of validators that the text names.
const NAMED_VALIDATORS: usize = 4;
/// The number of rolls above which verifying takes long enough to say so.
const MANY_ROLLS: u64 = 200;

/// The places that a valid file proves.
#[derive(Serialize)]
pub(crate) struct Verdict {
    host: PeerId,
    network: Network,
    night: u32,
    table: u32,
    started_ms: u64,
    terms: Terms,
    /// The number of come-outs that were decided.
    played: u32,
    places: Vec<Place>,
    /// The exporter's labels, by key.
    unproved_labels: SortedMap<PeerId, String>,
    pub(crate) score_check: Check,
    /// The weakest trust assumption among the rolls.
    trust: Option<TrustView>,
    #[serde(skip)]
    rules: [String; 3],
    #[serde(skip)]
    rounds: SortedSet<u64>,
    #[serde(skip)]
    may_be_redrawn: bool,
}

/// The network whose validators have signed the rolls.
#[derive(Serialize)]
struct Network {
    id: String,
    name: Option<String>,
    /// The first validators, if the genesis is known.
    validators: Vec<PeerId>,
    /// Whether the data directory or an option names it, and not only the file.
    is_known: bool,
}

/// The roll and the player that the file must have.
pub(super) struct Subject {
    pub(super) roll: Option<Roll>,
    /// An address, a key or its first digits.
    pub(super) player: Option<String>,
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
/// Without `named` trust, it takes the genesis in the file.
pub(super) fn verify(
    bytes: &[u8],
    named: Option<Trust<'_>>,
    data_dir: &DataDir,
    mut subject: Subject,
    output: Output,
) -> anyhow::Result<()> {
    subject.player = subject.player.as_deref().map(key_digits).transpose()?;
    let proof = NightProof::decode(bytes);
    let carried = proof.as_ref().ok().and_then(NightProof::genesis);
    // A file stored by 0.8.0 has no genesis.
    let is_own_network = named.is_none() && proof.is_ok() && carried.is_none();
    let own = match is_own_network {
        true => Some(find_genesis(data_dir, None)?),
        false => data_dir.genesis().ok(),
    };
    let trust = named.or(carried.or(own.as_ref()).map(Trust::Genesis));
    let is_known = named.is_some() || carried.is_none() || carried == own.as_ref();
    let verdict = proof.as_ref().map_err(|error| *error).and_then(|proof| {
        Verdict::of(proof, trust.expect("the file or this computer has a genesis"), is_known)
    });
    let failed = match &verdict {
        Ok(verdict) => verdict.failure(&subject),
        Err(error) => Some(FailedView { step: step(*error).into(), why: error.to_string() }),
    };
    let (holds, shows) = (failed.is_none(), verdict.as_ref().ok());
    output.answer(&Outcome { kind: "night", holds, failed: failed.as_ref(), shows }, || {
        let refusal =
            failed.iter().map(|FailedView { step, why }| format!("NO   {step:<11} {why}"));
        let rest = match shows.zip(trust) {
            Some((verdict, trust)) => verdict.text(trust),
            None => "Nothing is proved: the file failed a check.".into(),
        };
        refusal.chain([rest]).collect::<Vec<_>>().join("\n\n")
    })?;
    let Some(FailedView { step, why }) = failed else { return Ok(()) };
    let advice = match verdict {
        Err(ProofError::Signature) if is_own_network => {
            format!(". It was compared with the game in your data directory. {GENESIS_ADVICE}")
        }
        Err(ProofError::Signature) if named.is_some() => {
            ". The file is from another game, or forged".into()
        }
        Err(ProofError::BadRoll(_, error))
            if error.step == Step::Validators && !matches!(trust, Some(Trust::Genesis(_))) =>
        {
            format!(". {HEADER_ADVICE}")
        }
        _ => String::new(),
    };
    Err(No(format!("{step}: {why}{advice}")).into())
}

/// Returns the key that an address names, or the first digits of one.
fn key_digits(player: &str) -> Result<String, Usage> {
    let digits = player.trim().to_ascii_lowercase();
    if (SHORT_KEY_DIGITS..64).contains(&digits.len())
        && digits.bytes().all(|digit| digit.is_ascii_hexdigit())
    {
        return Ok(digits);
    }
    parse_peer(player).map(|key| key.to_string()).map_err(|failure| Usage(failure.message))
}

/// Names the check that has failed.
const fn step(error: ProofError) -> &'static str {
    match error {
        ProofError::Magic
        | ProofError::Incomplete
        | ProofError::Genesis
        | ProofError::Malformed(_) => "format",
        ProofError::Signature | ProofError::NoTournament => "record",
        _ => "rolls",
    }
}

impl Verdict {
    /// Verifies a proof. `is_known` is whether `trust` comes from elsewhere than the file.
    pub(crate) fn of(
        proof: &NightProof,
        trust: Trust<'_>,
        is_known: bool,
    ) -> Result<Self, ProofError> {
        let record = proof.record();
        let rolls = record.next_roll.saturating_sub(record.terms.first_roll);
        if rolls > MANY_ROLLS {
            aside(&format!("verifying the receipts of {} rolls", grouped(rolls)));
        }
        let Report { tournament, check, .. } = proof.verify(trust)?;
        let keys =
            tournament.scores.keys().copied().chain(record.scores.iter().map(|(key, _)| *key));
        let keys = keys.chain([record.night.host]);
        let labels = keys.filter_map(|key| Some((key, proof.label(key)?.to_owned())));
        let (id, genesis) = match trust {
            Trust::Genesis(genesis) => (genesis.network(), Some(genesis)),
            Trust::Header(header) => (header.network, None),
            Trust::End(end) => (end.block.header.network, None),
        };
        let cards = genesis.iter().flat_map(|genesis| genesis.validators.iter());
        let network = Network {
            id: id.to_string(),
            name: genesis.map(|genesis| genesis.name.to_string()),
            validators: cards.map(|card| card.address.peer).collect(),
            is_known,
        };
        let places = tournament.standings().into_iter().map(|standing| Place {
            is_banned: tournament.banned.contains(&standing.key),
            standing,
        });
        let mut verdict = Self {
            host: record.night.host,
            network,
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
            rounds: SortedSet::new(),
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
    fn failure(&self, subject: &Subject) -> Option<FailedView> {
        let failed = |step: &str, why: String| Some(FailedView { step: step.into(), why });
        if let Some(Roll { table, round }) = subject.roll
            && (table != self.table || !self.rounds.contains(&round))
        {
            return failed("subject", format!("roll {table}:{round} is not part of this night"));
        }
        if let Some(digits) = &subject.player {
            let keys = self.places.iter().map(|place| place.standing.key.to_string());
            match keys.filter(|key| key.starts_with(digits)).count() {
                0 => {
                    return failed(
                        "subject",
                        format!("player {digits:.SHORT_KEY_DIGITS$} has no score in this night"),
                    );
                }
                1 => {}
                _ => {
                    return failed(
                        "subject",
                        format!("several keys start with {digits}: give the whole key"),
                    );
                }
            }
        }
        if !self.score_check.alarms.is_empty() {
            return failed("scores", "the host's record is wrong".into());
        }
        None
    }

    fn text(&self, trust: Trust<'_>) -> String {
        let mut terms = vec![self.title(), self.network.describe()];
        terms.extend(self.rules.iter().cloned());
        terms.push(tournament::round_length(self.terms.come_outs));
        let mut result = self.warnings();
        result.push(self.score_check.summary("offline"));
        if !self.score_check.is_final {
            result.push("The places are not final: this file has no signed end.".into());
        }
        let claims = self.score_check.unproved(&|key| self.name(key));
        let mut claims = Vec::from_iter(claims.iter().map(|claim| format!("- {claim}")));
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
                standing.key.short(),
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
        lines.push(match self.network.is_known {
            true => format!(
                "- That this is the game you played: the validators are trusted because of the {}.\n  \
                 Take it from your own node, not from the file's sender, and compare the host's key.",
                anchor(trust)
            ),
            false => "- That this is the game you played: anybody can make a network and play in it.\n  \
                      Compare the network's id with your own page or node, or pass --genesis FILE."
                .into(),
        });
        lines
    }

    fn name(&self, key: &PeerId) -> String {
        self.label(key).map_or_else(|| key.short(), |label| format!("{} {label}", key.short()))
    }

    fn label(&self, key: &PeerId) -> Option<String> {
        let label = plain(self.unproved_labels.get(key)?);
        Some(format!("\"{}\"", label.replace('"', "'")))
    }
}

impl Network {
    /// The name is in quotes, because the file's author may have chosen it.
    fn describe(&self) -> String {
        let name = self.name.as_ref().map(|name| format!(" \"{}\"", plain(name).replace('"', "'")));
        let mut keys =
            Vec::from_iter(self.validators.iter().take(NAMED_VALIDATORS).map(PeerId::short));
        keys.extend((self.validators.len() > NAMED_VALIDATORS).then(|| "others".into()));
        let founders = (!keys.is_empty()).then(|| format!(", founded by {}", keys.join(", ")));
        let knows =
            if self.is_known { "this computer knows it" } else { "this computer does NOT know it" };
        format!(
            "network {}{}{}: {knows}",
            self.id,
            name.unwrap_or_default(),
            founders.unwrap_or_default()
        )
    }
}
