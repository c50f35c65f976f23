//! Results as JUnit XML, for CI systems. The file has a failure unless the verdict is
//! `PASSED`.

use std::io::Write;
use std::path::{Path, PathBuf};

use bitcraps_protocol::collections::SortedSet;
use bitcraps_sim::run::RunReport;
use bitcraps_sim::swarm::Summary;
use bitcraps_sim::tested::Tested;
use bitcraps_sim::verdict::{Requested, Verdict};
use clap::Args;
use xml::EmitterConfig;
use xml::writer::{EventWriter, XmlEvent};

use super::{files, print};

/// The option `--junit`.
#[derive(Clone, Debug, Args)]
pub(super) struct Junit {
    /// Also write the results to this file as JUnit XML, for CI systems
    #[arg(id = "junit", long, value_name = "FILE")]
    path: Option<PathBuf>,
}

/// A group of test cases.
pub(super) struct Suite {
    pub(super) name: String,
    pub(super) cases: Vec<Case>,
    /// The versions that made the runs, which `merge` takes from their reports.
    versions: SortedSet<String>,
}

/// One test case, usually a run.
pub(super) struct Case {
    name: String,
    real_us: u64,
    status: Status,
    warnings: Vec<String>,
}

enum Status {
    Passed,
    Skipped(String),
    Failed { kind: String, text: String },
}

impl Junit {
    pub(super) fn path(&self) -> Option<&Path> {
        self.path.as_deref()
    }

    /// Writes a failure, which stays if the command is killed, in place of an earlier result.
    pub(super) fn begin(&self, command: &str) -> anyhow::Result<()> {
        // A pipe must get only one document.
        if self.path().is_some_and(|path| path.exists() && !path.is_file()) {
            return Ok(());
        }
        let case = Case::failed("completion", "incomplete", "the command did not finish");
        self.write_cases(command, vec![case])
    }

    pub(super) fn write_cases(&self, command: &str, cases: Vec<Case>) -> anyhow::Result<()> {
        self.write(|| vec![Suite::new(command, cases)])
    }

    /// Writes the file, if one was requested.
    pub(super) fn write(&self, suites: impl FnOnce() -> Vec<Suite>) -> anyhow::Result<()> {
        self.path()
            .map_or(Ok(()), |path| files::write(path, files::Kind::Junit, document(&suites())?))
    }
}

impl Suite {
    fn new(name: &str, cases: Vec<Case>) -> Self {
        Self { name: name.to_owned(), cases, versions: [bitcraps_sim::VERSION.to_owned()].into() }
    }

    /// Returns a case for each run, and one for each finding about the runs as a whole. `kept`
    /// returns the file of a failed seed.
    pub(super) fn of_runs(
        name: &str,
        reports: &[RunReport],
        requested: &Requested,
        summary: &Summary,
        kept: impl Fn(u64) -> PathBuf,
    ) -> Self {
        let runs = reports.iter().map(|report| Case::of_run(report, requested, &kept));
        let mut cases: Vec<Case> = runs.collect();
        let statistics = summary.failures.iter().filter(|(_, seeds)| seeds.is_empty());
        let statistics: Vec<&str> = statistics.map(|(message, _)| message.as_str()).collect();
        if !statistics.is_empty() {
            cases.push(Case::failed("statistics", "statistics", statistics.join("\n")));
        }
        if !summary.vacuous.is_empty() {
            cases.push(Case::failed("coverage", "vacuous", print::vacuous(summary)));
        } else if summary.runs > 0 && summary.verdict() == Verdict::Incomplete {
            cases.push(Case::failed(
                "coverage",
                "incomplete",
                "no run had a bet and a settled roll",
            ));
        }
        let mut suite = Self::new(name, cases);
        if !reports.is_empty() {
            suite.versions = Tested::of(reports).versions;
        }
        suite
    }
}

impl Case {
    pub(super) fn passed(name: impl ToString) -> Self {
        Self { name: name.to_string(), real_us: 0, status: Status::Passed, warnings: Vec::new() }
    }

    /// Returns a failure. The first line of `text` is its message.
    pub(super) fn failed(name: impl ToString, kind: impl ToString, text: impl ToString) -> Self {
        let status = Status::Failed { kind: kind.to_string(), text: text.to_string() };
        Self { status, ..Self::passed(name) }
    }

    pub(super) fn skipped(name: impl ToString, reason: String) -> Self {
        Self { status: Status::Skipped(reason), ..Self::passed(name) }
    }

    /// An incomplete run counts as skipped.
    fn of_run(report: &RunReport, requested: &Requested, kept: impl Fn(u64) -> PathBuf) -> Self {
        let seed = report.config.seed;
        let status = if let Some(violation) = &report.violation {
            let text = format!("{violation}\n{}", files::replay_command(&kept(seed)));
            Status::Failed { kind: violation.check.to_string(), text }
        } else {
            let mut missing = requested.unmet(std::slice::from_ref(report));
            if !report.workload_happened() && !requested.only_checks {
                missing.push("a bet and a settled roll".to_owned());
            }
            match missing.is_empty() {
                true => Status::Passed,
                false => Status::Skipped(format!("INCOMPLETE: missing {}", missing.join(", "))),
            }
        };
        Self {
            name: format!("seed {seed}"),
            real_us: report.real_us,
            status,
            warnings: report.warnings(),
        }
    }
}

fn document(suites: &[Suite]) -> xml::writer::Result<Vec<u8>> {
    let mut writer = EmitterConfig::new().perform_indent(true).create_writer(Vec::new());
    let all = suites.iter().flat_map(|suite| &suite.cases);
    start(&mut writer, "testsuites", &totals("bitcraps-sim", all))?;
    for suite in suites {
        start(&mut writer, "testsuite", &totals(&suite.name, suite.cases.iter()))?;
        start(&mut writer, "properties", &[])?;
        for version in &suite.versions {
            let attributes = [("name", "version".to_owned()), ("value", version.clone())];
            start(&mut writer, "property", &attributes)?;
            writer.write(XmlEvent::end_element())?;
        }
        writer.write(XmlEvent::end_element())?;
        suite.cases.iter().try_for_each(|case| write_case(&mut writer, &suite.name, case))?;
        writer.write(XmlEvent::end_element())?;
    }
    writer.write(XmlEvent::end_element())?;
    let mut bytes = writer.into_inner();
    bytes.push(b'\n');
    Ok(bytes)
}

fn totals<'a>(
    name: &str,
    cases: impl Iterator<Item = &'a Case> + Clone,
) -> [(&'static str, String); 6] {
    let count = |is: fn(&Status) -> bool| cases.clone().filter(|it| is(&it.status)).count();
    [
        ("name", name.to_owned()),
        ("tests", count(|_| true).to_string()),
        ("failures", count(|it| matches!(it, Status::Failed { .. })).to_string()),
        ("errors", "0".to_owned()),
        ("skipped", count(|it| matches!(it, Status::Skipped(_))).to_string()),
        ("time", seconds(cases.clone().map(|case| case.real_us).fold(0, u64::saturating_add))),
    ]
}

fn write_case(
    writer: &mut EventWriter<impl Write>,
    suite: &str,
    case: &Case,
) -> xml::writer::Result<()> {
    let attributes = [
        ("name", case.name.clone()),
        ("classname", suite.to_owned()),
        ("time", seconds(case.real_us)),
    ];
    start(writer, "testcase", &attributes)?;
    match &case.status {
        Status::Passed => {}
        Status::Skipped(reason) => {
            start(writer, "skipped", &[("message", reason.clone())])?;
            writer.write(XmlEvent::end_element())?;
        }
        Status::Failed { kind, text } => {
            let message = text.lines().next().unwrap_or_default().to_owned();
            start(writer, "failure", &[("type", kind.clone()), ("message", message)])?;
            writer.write(XmlEvent::characters(&legal(text)))?;
            writer.write(XmlEvent::end_element())?;
        }
    }
    if !case.warnings.is_empty() {
        start(writer, "system-err", &[])?;
        writer.write(XmlEvent::characters(&legal(&case.warnings.join("\n"))))?;
        writer.write(XmlEvent::end_element())?;
    }
    writer.write(XmlEvent::end_element())
}

fn start(
    writer: &mut EventWriter<impl Write>,
    name: &str,
    attributes: &[(&str, String)],
) -> xml::writer::Result<()> {
    let attributes: Vec<_> = attributes.iter().map(|(key, value)| (*key, legal(value))).collect();
    let element = XmlEvent::start_element(name);
    writer.write(attributes.iter().fold(element, |element, (key, value)| element.attr(*key, value)))
}

/// Replaces the characters that XML 1.0 forbids even when escaped, such as those of terminal
/// colours.
fn legal(text: &str) -> String {
    text.replace(|symbol| !xml::common::is_xml10_char(symbol), "\u{fffd}")
}

fn seconds(micros: u64) -> String {
    format!("{}.{:03}", micros / 1_000_000, micros / 1_000 % 1_000)
}

#[cfg(test)]
mod tests {
    use xml::reader::XmlEvent;

    use super::*;

    #[test]
    fn markup_and_control_characters_give_valid_xml() {
        let text = "<a b=\"c\"> & 'é' ]]> \u{1b}[0m\0\u{ffff}\nsecond line";
        let suite = Suite::new("\"&\u{8}", vec![Case::failed("<", "&", text)]);
        let bytes = document(&[suite]).unwrap();
        let mut strings = Vec::new();
        for event in xml::EventReader::new(&bytes[..]) {
            match event.unwrap() {
                XmlEvent::StartElement { attributes, .. } => {
                    strings.extend(attributes.into_iter().map(|attribute| attribute.value));
                }
                XmlEvent::Characters(text) => strings.push(text),
                _ => {}
            }
        }
        let message = "<a b=\"c\"> & 'é' ]]> \u{fffd}[0m\u{fffd}\u{fffd}";
        let text = format!("{message}\nsecond line");
        let expected = ["<", "\"&\u{fffd}", "0.000", "&", message, &text];
        assert_eq!(strings[strings.len() - expected.len()..], expected);
    }
}
