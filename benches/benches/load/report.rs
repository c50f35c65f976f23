//! The figures of a run, their targets, and their text and JSON forms.

use std::fmt;
use std::process::ExitCode;

use bitcraps_protocol::collections::SortedMap;
use serde::{Serialize, Serializer};
use serde_json::Value;

use crate::options::Part;
use crate::overload;

/// The results of a run. `--json` prints this structure, and the text form is its summary.
#[derive(Default, Serialize)]
pub(crate) struct Report {
    #[serde(flatten)]
    overload: Option<overload::Report>,
    parts: SortedMap<&'static str, Section>,
    missed_targets: Vec<String>,
    /// Targets whose figure is unavailable. They do not fail `--check`.
    unmeasured_targets: Vec<String>,
    errors: Vec<String>,
}

/// The results of one part.
#[derive(Default, Serialize)]
pub(crate) struct Section {
    #[serde(serialize_with = "by_key")]
    figures: Vec<Figure>,
    pub(crate) notes: Vec<String>,
    /// Raw data, which only the JSON form has.
    #[serde(skip_serializing_if = "Value::is_null")]
    pub(crate) series: Value,
}

#[derive(Serialize)]
pub(crate) struct Figure {
    #[serde(skip)]
    key: String,
    label: String,
    /// `None` if it could not be measured.
    value: Option<f64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    target: Option<Target>,
}

#[derive(Clone, Copy, Serialize)]
#[serde(rename_all = "snake_case")]
enum Target {
    AtMost(f64),
    AtLeast(f64),
}

impl Report {
    /// Adds a part's results, and returns them as text.
    pub(crate) fn add(&mut self, part: Part, section: Section) -> String {
        for Figure { label, value, target, .. } in &section.figures {
            let Some(target) = *target else { continue };
            let name = format!("{}: {}", part.name(), label.trim());
            match *value {
                Some(value) if target.is_met_by(value) => {}
                Some(value) => {
                    self.missed_targets.push(format!("{name}: {}, not {target}", number(value)));
                }
                None => self.unmeasured_targets.push(name),
            }
        }
        let text = section.to_string();
        self.parts.insert(part.name(), section);
        text
    }

    /// Like [`add`](Self::add), for the part that has its own format.
    pub(crate) fn add_overload(&mut self, overload: overload::Report) -> String {
        self.missed_targets.extend_from_slice(&overload.missed_targets);
        self.overload.insert(overload).to_string()
    }

    pub(crate) fn add_error(&mut self, part: Part, error: &anyhow::Error) {
        self.errors.push(format!("{}: {error:#}", part.name()));
    }

    pub(crate) fn exit_code(&self, check: bool) -> ExitCode {
        if !self.errors.is_empty() {
            ExitCode::from(2)
        } else if check && !self.missed_targets.is_empty() {
            ExitCode::FAILURE
        } else {
            ExitCode::SUCCESS
        }
    }
}

impl fmt::Display for Report {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        let lists = [
            ("Missed targets", &self.missed_targets),
            ("Targets that were not measured", &self.unmeasured_targets),
            ("Errors", &self.errors),
        ];
        if lists.iter().all(|(_, lines)| lines.is_empty()) {
            return writeln!(out, "All targets met.");
        }
        for (title, lines) in lists.iter().filter(|(_, lines)| !lines.is_empty()) {
            writeln!(out, "{title}:")?;
            lines.iter().try_for_each(|line| writeln!(out, "  {line}"))?;
        }
        Ok(())
    }
}

impl Section {
    /// Adds a figure. `key` names it in JSON, and `label` includes its unit.
    pub(crate) fn add(
        &mut self,
        key: &str,
        label: &str,
        value: impl Into<Option<f64>>,
    ) -> &mut Figure {
        let (index, value) = (self.figures.len(), value.into().filter(|it| it.is_finite()));
        self.figures.push(Figure { key: key.into(), label: label.into(), value, target: None });
        &mut self.figures[index]
    }

    /// Appends the baseline's results, without their targets.
    pub(crate) fn add_baseline(&mut self, baseline: Self) {
        for Figure { key, label, value, .. } in baseline.figures {
            self.add(&format!("baseline_{key}"), &format!("baseline: {label}"), value);
        }
        self.notes.extend(baseline.notes.iter().map(|note| format!("baseline: {note}")));
    }
}

impl fmt::Display for Section {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        for Figure { label, value, target, .. } in &self.figures {
            write!(out, "  {label:<58}{:>10}", value.map_or_else(|| "-".into(), number))?;
            if let Some(target) = target {
                let verdict = match value {
                    Some(value) if target.is_met_by(*value) => "met",
                    Some(_) => "MISSED",
                    None => "not measured",
                };
                write!(out, "   {target}: {verdict}")?;
            }
            writeln!(out)?;
        }
        self.notes.iter().try_for_each(|note| writeln!(out, "  note: {note}"))
    }
}

impl Figure {
    pub(crate) const fn at_most(&mut self, limit: f64) {
        self.target = Some(Target::AtMost(limit));
    }

    pub(crate) const fn at_least(&mut self, limit: f64) {
        self.target = Some(Target::AtLeast(limit));
    }
}

impl Target {
    fn is_met_by(self, value: f64) -> bool {
        match self {
            Self::AtMost(limit) => value <= limit,
            Self::AtLeast(limit) => value >= limit,
        }
    }
}

impl fmt::Display for Target {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::AtMost(limit) => write!(out, "at most {limit}"),
            Self::AtLeast(limit) => write!(out, "at least {limit}"),
        }
    }
}

fn number(value: f64) -> String {
    let decimals = if value.fract() == 0.0 || value >= 100.0 { 0 } else { 2 };
    format!("{value:.decimals$}")
}

fn by_key<S: Serializer>(figures: &[Figure], serializer: S) -> Result<S::Ok, S::Error> {
    serializer.collect_map(figures.iter().map(|figure| (&figure.key, figure)))
}
