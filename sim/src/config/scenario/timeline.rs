//! Scripted faults, such as `at 2s partition 0,1 from 2,3; at 5s heal`. A timeline is parsed
//! without knowing the network, and compiled once its nodes and their regions are known.

use anyhow::{Context as _, anyhow, bail, ensure};
use bitcraps_protocol::collections::SortedMap;

use super::ranges::Ranges;
use super::units;
use crate::config::regions::{self, Regions};
use crate::config::size::{UNCHECKED_BYTES, fits_in_memory};
use crate::config::{LONGEST_MS, RunConfig};
use crate::decision::TimedFault;

/// The events, for error messages.
const EVENTS: &str = "partition, disconnect, heal, crash, restart, wipe, disk full or clock jump";

/// The memory that a run needs for all its copies of a statement or a fault.
const EVENT_BYTES: usize = 384;

/// The same for a node on one side of a partition.
const PARTITIONED_BYTES: usize = 8;

/// The memory for parsing each byte of a statement.
const STATEMENT_EXPANSION: usize = 16;

/// Number of statements between two checks of the memory.
const CHECK_INTERVAL: usize = 1 << 16;

const TOO_LONG: &str =
    "the timeline is too long for the available memory: divide it among several runs";

/// The time of the first roll while a timeline is compiled, in microseconds. It follows all fixed
/// times, so that `at first-roll restart 1` can end an outage that began at one.
const FIRST_ROLL_US: u64 = 1 << 62;

const FIRST_ROLL_FORMS: &str = "write the time as \"first-roll\" or \"first-roll + 5s\"";

const NODE_LISTS: &str = "1, 0,2, 0-3 or all";

/// A list of scripted faults.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Timeline {
    statements: Vec<Statement>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
struct Statement {
    /// The line and text of the statement, for error messages.
    source: String,
    at_us: u64,
    event: Event,
    /// Time after which the fault ends by itself.
    for_us: Option<u64>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
enum Event {
    Partition { left: Nodes, right: Option<Nodes>, one_way: bool, breaks: bool },
    Heal,
    Crash(Nodes),
    Wipe(Nodes),
    DiskFull(Nodes),
    Restart(Nodes),
    ClockJump { nodes: Nodes, by_ms: i64 },
}

#[derive(Clone, Debug, PartialEq, Eq)]
enum Nodes {
    All,
    Listed { numbered: Ranges, regions: Vec<String> },
}

impl Timeline {
    /// Parses statements that are separated by semicolons or line breaks.
    pub fn parse(text: &str) -> anyhow::Result<Self> {
        let mut timeline = Self::default();
        text.lines().try_for_each(|line| timeline.push_line(line, None))?;
        Ok(timeline)
    }

    /// Adds the statements of one line. Errors mention its `number`, if it has one.
    pub(super) fn push_line(&mut self, line: &str, number: Option<usize>) -> anyhow::Result<()> {
        let line = line.split_once('#').map_or(line, |(code, _comment)| code);
        for text in line.split(';').map(str::trim).filter(|text| !text.is_empty()) {
            ensure!(fits_in_memory(text.len().saturating_mul(STATEMENT_EXPANSION)), TOO_LONG);
            if self.statements.len().is_multiple_of(CHECK_INTERVAL) {
                ensure!(fits_in_memory(self.statements.len() * EVENT_BYTES), TOO_LONG);
            }
            let source = match number {
                Some(number) => format!("line {number}: {text:?}"),
                None => format!("{text:?}"),
            };
            let statement = Statement::parse(&text.to_lowercase(), source.clone());
            self.statements.push(statement.context(source)?);
        }
        Ok(())
    }

    /// Replaces the scripted faults of a configuration whose nodes and regions are final.
    pub fn apply(&self, config: &mut RunConfig) -> anyhow::Result<()> {
        let nodes = u16::try_from(config.node_count()).unwrap_or(u16::MAX);
        let mut fixed = self.compile(nodes, config.regions())?;
        let later = fixed.split_off(fixed.partition_point(|(at, _)| *at < FIRST_ROLL_US));
        config.timeline = fixed;
        config.after_first_roll =
            later.into_iter().map(|(at, fault)| (at - FIRST_ROLL_US, fault)).collect();
        Ok(())
    }

    /// Returns the faults, sorted by their times in microseconds.
    fn compile(
        &self,
        nodes: u16,
        regions: Option<&Regions>,
    ) -> anyhow::Result<Vec<(u64, TimedFault)>> {
        let mut statements: Vec<&Statement> = self.statements.iter().collect();
        statements.sort_by_key(|statement| statement.at_us);
        // Random partitions are numbered from 0 up, so scripted ones count down.
        let mut compiler = Compiler { nodes, regions, next_id: u16::MAX, ..Compiler::default() };
        let mut checked_bytes = 0;
        for statement in statements {
            compiler.add(statement).with_context(|| statement.source.clone())?;
            let Compiler { faults, partitioned, .. } = &compiler;
            let bytes = faults.len() * EVENT_BYTES + partitioned * PARTITIONED_BYTES;
            if bytes > checked_bytes + UNCHECKED_BYTES {
                ensure!(fits_in_memory(bytes), TOO_LONG);
                checked_bytes = bytes;
            }
        }
        let mut faults: Vec<_> = compiler.faults.into_iter().flatten().collect();
        faults.sort_by_key(|(at, _)| *at);
        Ok(faults)
    }
}

impl Statement {
    fn parse(text: &str, source: String) -> anyhow::Result<Self> {
        let text = text.replace('+', " + ");
        let words: Vec<&str> = text.split_whitespace().collect();
        let ["at", words @ ..] = &words[..] else {
            bail!("start with a time, as in \"at 2s crash 1\"");
        };
        ensure!(!words.contains(&"at"), "separate statements with a semicolon or a line break");
        let (at_us, words) = split_start(words)?;
        let (words, lasts) = split(words, "for");
        let (event, for_us) = (Event::parse(words)?, lasts.map(micros).transpose()?);
        let can_end = !matches!(event, Event::Heal | Event::Restart(_) | Event::ClockJump { .. });
        ensure!(can_end || for_us.is_none(), "this event has no duration: remove \"for\"");
        Ok(Self { source, at_us, event, for_us })
    }
}

impl Event {
    fn parse(words: &[&str]) -> anyhow::Result<Self> {
        Ok(match words {
            [verb @ ("partition" | "disconnect"), words @ ..] => {
                let (words, one_way) = match words {
                    [words @ .., "one-way"] | [words @ .., "one", "way"] => (words, true),
                    _ => (words, false),
                };
                let (left, right) = split(words, "from");
                let right = right.filter(|right| !matches!(right, ["rest"] | ["the", "rest"]));
                let (left, right) = (Nodes::parse(left)?, right.map(Nodes::parse).transpose()?);
                Self::Partition { left, right, one_way, breaks: *verb == "disconnect" }
            }
            ["heal"] | ["heal", "all"] => Self::Heal,
            ["heal", ..] => bail!("\"heal\" ends all partitions; to end one, give it \"for 3s\""),
            ["crash", nodes @ ..] => Self::Crash(Nodes::parse(nodes)?),
            ["wipe", nodes @ ..] => Self::Wipe(Nodes::parse(nodes)?),
            ["restart", nodes @ ..] => Self::Restart(Nodes::parse(nodes)?),
            ["disk", "full", nodes @ ..] => Self::DiskFull(Nodes::parse(nodes)?),
            ["clock", "jump", words @ ..] => {
                let (nodes, by) = split(words, "by");
                let by = by.context("say how far, as in \"clock jump 1 by -30s\"")?.join(" ");
                let ms = (micros(&[by.strip_prefix(['+', '-']).unwrap_or(&by)])? / 1_000) as i64;
                let by_ms = if by.starts_with('-') { -ms } else { ms };
                Self::ClockJump { nodes: Nodes::parse(nodes)?, by_ms }
            }
            [] => bail!("the event is missing: use {EVENTS}"),
            [other, ..] => bail!("unknown event {other:?}: use {EVENTS}"),
        })
    }
}

impl Nodes {
    fn parse(words: &[&str]) -> anyhow::Result<Self> {
        let words = words.iter().filter(|word| !matches!(**word, "on" | "node" | "nodes"));
        let text = words.copied().collect::<Vec<_>>().join(" ");
        ensure!(!text.is_empty(), "the nodes are missing: write them as {NODE_LISTS}");
        if text == "all" {
            return Ok(Self::All);
        }
        let wrong = || anyhow!("{text:?} is not a list of nodes such as {NODE_LISTS}");
        let (names, numbers): (Vec<&str>, Vec<&str>) =
            text.split(',').map(str::trim).partition(|item| regions::is_name(item));
        let numbered = Ranges::parse(numbers.into_iter())?.ok_or_else(wrong)?;
        Ok(Self::Listed { numbered, regions: names.into_iter().map(str::to_owned).collect() })
    }
}

/// Parses the time at the start of a statement. Returns it with the remaining words.
fn split_start<'a>(words: &'a [&'a str]) -> anyhow::Result<(u64, &'a [&'a str])> {
    let (["first-roll", words @ ..] | ["first", "roll", words @ ..]) = words else {
        ensure!(!words.first().is_some_and(|word| word.starts_with("first")), FIRST_ROLL_FORMS);
        return split_time(words);
    };
    match words {
        ["+", words @ ..] => split_time(words).map(|(after, rest)| (FIRST_ROLL_US + after, rest)),
        [word, ..] if !word.starts_with(char::is_alphabetic) => bail!(FIRST_ROLL_FORMS),
        _ => Ok((FIRST_ROLL_US, words)),
    }
}

fn split_time<'a>(words: &'a [&'a str]) -> anyhow::Result<(u64, &'a [&'a str])> {
    // A time may have a space before its unit.
    let spaced = words.len() >= 2 && units::duration(&words[..2].concat()).is_ok();
    let (time, words) = words.split_at(words.len().min(1 + usize::from(spaced)));
    Ok((micros(time)?, words))
}

/// Splits words at the first `keyword`.
fn split<'a>(words: &'a [&'a str], keyword: &str) -> (&'a [&'a str], Option<&'a [&'a str]>) {
    match words.iter().position(|word| *word == keyword) {
        Some(index) => (&words[..index], Some(&words[index + 1..])),
        None => (words, None),
    }
}

fn micros(words: &[&str]) -> anyhow::Result<u64> {
    let time = units::duration(&words.join(" "))?;
    ensure!(time.as_millis() <= LONGEST_MS.into(), "a time must be at most a year");
    Ok(time.as_micros() as u64)
}

/// Turns statements into faults, in the order of their times.
#[derive(Default)]
struct Compiler<'a> {
    nodes: u16,
    regions: Option<&'a Regions>,
    next_id: u16,
    /// Number of nodes on the sides of all partitions.
    partitioned: usize,
    /// The partitions since the last `heal`.
    cuts: Vec<Span>,
    /// The latest outage of each node.
    outages: SortedMap<u16, Span>,
    /// The result. An end that was moved leaves a gap.
    faults: Vec<Option<(u64, TimedFault)>>,
}

/// A fault that has begun.
struct Span {
    /// Its index among the faults. If it ends by itself, its end has the next one.
    index: usize,
    /// The time at which it ends by itself.
    until_us: Option<u64>,
    end: TimedFault,
}

impl Compiler<'_> {
    fn add(&mut self, statement: &Statement) -> anyhow::Result<()> {
        let at = statement.at_us;
        let until_us = statement.for_us.map(|lasts| at + lasts);
        match &statement.event {
            Event::Partition { left, right, one_way, breaks } => {
                let (left, right) = self.sides(left, right.as_ref())?;
                let (id, one_way, breaks) = (self.next_id, *one_way, *breaks);
                self.next_id = id.checked_sub(1).context("there are too many partitions")?;
                self.partitioned += left.len() + right.len();
                let cut = TimedFault::Cut { id, left, right, one_way, breaks };
                let span = self.begin((at, cut), until_us, TimedFault::Heal { id });
                self.cuts.push(span);
            }
            Event::Heal => {
                let cuts = std::mem::take(&mut self.cuts);
                let healed = self.end(at, cuts);
                ensure!(healed, "there is no partition at that time; \"restart\" starts nodes");
            }
            Event::Crash(nodes) => {
                let crash = |node| TimedFault::Crash { node, kept_permille: 0, lied: 0 };
                self.stop(at, until_us, nodes, crash)?;
            }
            Event::Wipe(nodes) => {
                self.stop(at, until_us, nodes, |node| TimedFault::Wipe { node })?
            }
            Event::DiskFull(nodes) => {
                self.stop(at, until_us, nodes, |node| TimedFault::Full { node })?;
            }
            Event::Restart(Nodes::All) => {
                let outages = std::mem::take(&mut self.outages);
                let restarted = self.end(at, outages.into_values());
                ensure!(restarted, "no node is down at that time: crash one first");
            }
            Event::Restart(nodes) => {
                for node in self.resolve(nodes)? {
                    let outage = self.outages.remove(&node);
                    let restarted = self.end(at, outage);
                    ensure!(restarted, "node {node} is not down at that time: crash it first");
                }
            }
            Event::ClockJump { nodes, by_ms } => {
                let jump = |node| Some((at, TimedFault::Jump { node, by_ms: *by_ms }));
                let nodes = self.resolve(nodes)?;
                self.faults.extend(nodes.into_iter().map(jump));
            }
        }
        Ok(())
    }

    /// Returns the numbers of nodes, in ascending order.
    fn resolve(&self, nodes: &Nodes) -> anyhow::Result<Vec<u16>> {
        let Nodes::Listed { numbered, regions: names } = nodes else {
            return Ok((0..self.nodes).collect());
        };
        let mut nodes = numbered.among(self.nodes.into())?;
        for name in names {
            let Some(regions) = self.regions else {
                bail!(
                    "{name:?} is not a list of nodes such as {NODE_LISTS}; a region needs --regions"
                );
            };
            let region = regions::find(regions.names(), name)
                .context("a region must have nodes: check the name, add nodes or use --place")?;
            nodes.extend((0..self.nodes).filter(|node| regions.index_of((*node).into()) == region));
        }
        nodes.sort_unstable();
        nodes.dedup();
        ensure!(!nodes.is_empty(), "no node is in that region: put one there with --place");
        Ok(nodes)
    }

    fn sides(&self, left: &Nodes, right: Option<&Nodes>) -> anyhow::Result<(Vec<u16>, Vec<u16>)> {
        let left = self.resolve(left)?;
        let right: Vec<u16> = match right {
            Some(right @ Nodes::Listed { .. }) => self.resolve(right)?,
            Some(Nodes::All) | None => {
                (0..self.nodes).filter(|it| left.binary_search(it).is_err()).collect()
            }
        };
        ensure!(!right.is_empty(), "no node is left for the other side");
        if let Some(node) = left.iter().find(|node| right.binary_search(node).is_ok()) {
            bail!("node {node} is on both sides");
        }
        Ok((left, right))
    }

    /// Stops nodes. One whose outages overlap restarts when all of them have ended.
    fn stop(
        &mut self,
        at: u64,
        until_us: Option<u64>,
        nodes: &Nodes,
        fault: fn(u16) -> TimedFault,
    ) -> anyhow::Result<()> {
        for node in self.resolve(nodes)? {
            let until_us = match self.outages.remove(&node).filter(|it| self.cancel_end(at, it)) {
                Some(open) => open.until_us.zip(until_us).map(|(one, other)| one.max(other)),
                None => until_us,
            };
            let span = self.begin((at, fault(node)), until_us, TimedFault::Restart { node });
            self.outages.insert(node, span);
        }
        Ok(())
    }

    fn begin(&mut self, fault: (u64, TimedFault), until_us: Option<u64>, end: TimedFault) -> Span {
        let index = self.faults.len();
        self.faults.push(Some(fault));
        self.faults.extend(until_us.map(|at| Some((at, end.clone()))));
        Span { index, until_us, end }
    }

    /// Ends those of `spans` that are open, also if they would end later by themselves. Returns
    /// whether there were any.
    fn end(&mut self, at: u64, spans: impl IntoIterator<Item = Span>) -> bool {
        let mut open: Vec<_> = spans.into_iter().filter(|span| self.cancel_end(at, span)).collect();
        open.sort_by_key(|span| span.index);
        self.faults.extend(open.iter().map(|span| Some((at, span.end.clone()))));
        !open.is_empty()
    }

    /// Removes the scheduled end of a fault that is open at this time. Returns whether it is open.
    fn cancel_end(&mut self, at: u64, span: &Span) -> bool {
        let Some(until_us) = span.until_us else { return true };
        if until_us > at {
            self.faults[span.index + 1] = None;
        }
        until_us > at
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::config::regions::RegionMatrix;
    use crate::scenario::NetworkOptions;
    use TimedFault::*;

    fn compile(text: &str) -> Result<Vec<(u64, TimedFault)>, String> {
        let faults = Timeline::parse(text).and_then(|timeline| timeline.compile(4, None));
        let in_ms = |faults: Vec<_>| faults.into_iter().map(|(at, it)| (at / 1_000, it)).collect();
        faults.map(in_ms).map_err(|error| format!("{error:#}"))
    }

    #[test]
    fn partitions_begin_and_heal() {
        let cut = |id, left: &[u16], right: &[u16], one_way, breaks| {
            let (left, right) = (left.to_vec(), right.to_vec());
            Cut { id, left, right, one_way, breaks }
        };
        let (first, second) = (u16::MAX, u16::MAX - 1);
        let text = "AT 5 s  Heal;; at 2s partition 0 , 1 from 2-3 # why\n\
                    at 3s disconnect node 1 from the rest one-way for 1m";
        let expected = vec![
            (2_000, cut(first, &[0, 1], &[2, 3], false, false)),
            (3_000, cut(second, &[1], &[0, 2, 3], true, true)),
            (5_000, Heal { id: first }),
            (5_000, Heal { id: second }),
        ];
        assert_eq!(compile(text), Ok(expected));
    }

    /// Returns the scripted faults of five nodes in the regions `East US`, `eu-1` and `c`.
    fn apply(text: &str) -> anyhow::Result<[Vec<(u64, TimedFault)>; 2]> {
        let matrix = RegionMatrix::parse(",East US,eu-1,c\nEast US,,9,9\neu-1,,,9")?;
        let options = NetworkOptions {
            nodes: Some(5),
            regions: Some(matrix),
            timeline: Some(Timeline::parse(text)?),
            ..NetworkOptions::default()
        };
        let config = options.config(1)?;
        Ok([config.timeline, config.after_first_roll])
    }

    #[test]
    fn a_region_stands_for_its_nodes() {
        for (named, numbered) in [
            ("partition East US from eu-1, 2", "partition 0,3 from 1,2,4"),
            ("disconnect c,eastus from rest one way", "disconnect 0,2,3 from 1,4 one-way"),
            ("crash 1-2, EU-1 for 1s", "crash 1,2,4 for 1s"),
            ("disk full on c; at 2s restart c", "disk full 2; at 2s restart 2"),
            ("clock jump east-us by +1s", "clock jump 0,3 by 1s"),
        ] {
            let faults = |event| apply(&format!("at 1s {event}")).unwrap();
            assert_eq!(faults(named), faults(numbered));
        }
        let error = format!("{:#}", apply("at 1s crash mars").unwrap_err());
        assert!(error.ends_with("the regions are East US, eu-1, c"), "{error}");
    }

    #[test]
    fn times_count_from_the_first_roll_and_follow_the_fixed_ones() {
        let crash = |node| Crash { node, kept_permille: 0, lied: 0 };
        let expected = [
            vec![(3_000_000, crash(0))],
            vec![(0, Restart { node: 0 }), (5_000_000, crash(1)), (6_000_000, Restart { node: 1 })],
        ];
        for time in ["first-roll + 5s", "First-Roll+5 s", "first roll  +5s", "first-roll+ 5000ms"] {
            let text = format!("at {time} crash 1 for 1s; at first-roll restart 0; at 3s crash 0");
            assert_eq!(apply(&text).unwrap(), expected, "{time}");
        }
    }

    #[test]
    fn nodes_stop_and_restart() {
        let text = "at 1s crash 0 for 500ms; at 2s wipe 1; at 2s disk full on 2; \
                    at 3s restart all; at 4s clock jump 2-3 by -1m";
        let expected = vec![
            (1_000, Crash { node: 0, kept_permille: 0, lied: 0 }),
            (1_500, Restart { node: 0 }),
            (2_000, Wipe { node: 1 }),
            (2_000, Full { node: 2 }),
            (3_000, Restart { node: 1 }),
            (3_000, Restart { node: 2 }),
            (4_000, Jump { node: 2, by_ms: -60_000 }),
            (4_000, Jump { node: 3, by_ms: -60_000 }),
        ];
        assert_eq!(compile(text), Ok(expected));
    }

    #[test]
    fn a_node_restarts_when_all_its_outages_have_ended() {
        for (text, expected) in [
            ("at 1s crash 0-1 for 4s; at 1500ms crash 1 for 100ms", &[5_000][..]),
            ("at 1s disk full 1 for 2s; at 2s wipe 1 for 2s", &[4_000]),
            ("at 1s crash 1; at 2s wipe 1 for 1s", &[]),
            ("at 1s crash 1 for 2s; at 2s crash 1; at 9s restart 1", &[9_000]),
            ("at 1s crash 1 for 8s; at 2s wipe 1 for 8s; at 3s restart all", &[3_000]),
            ("at 1s crash 1 for 1s; at 2s crash 1 for 1s", &[2_000, 3_000]),
        ] {
            let faults = compile(text).unwrap();
            let restarts = faults.iter().filter(|(_, fault)| *fault == Restart { node: 1 });
            assert_eq!(restarts.map(|(at, _)| *at).collect::<Vec<_>>(), expected, "{text}");
        }
    }

    #[test]
    #[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
    fn a_timeline_is_refused_only_if_its_faults_exhaust_the_memory() {
        let timeline = Timeline::parse(&"at 1s clock jump all by 1s;".repeat(101)).unwrap();
        assert_eq!(timeline.compile(10_000, None).unwrap().len(), 1_010_000);
        assert_eq!(timeline.compile(40_000, None).unwrap_err().to_string(), TOO_LONG);
    }

    #[test]
    fn mistakes_are_explained() {
        for (text, cause) in [
            ("crash 1", "start with a time, as in \"at 2s crash 1\""),
            ("at 2 crash 1", "\"2\" is not a time: write it as 500ms, 1.5s, 10m or 2h"),
            ("at 2s", &format!("the event is missing: use {EVENTS}")),
            ("at 2s burn 1", &format!("unknown event \"burn\": use {EVENTS}")),
            ("at 2s crash 4", "there is no node 4: the nodes are 0 to 3"),
            ("at 2s crash 3-1", "the range 3-1 is empty: write 1-3"),
            ("at 2s crash 1 2", "\"1 2\" is not a list of nodes such as 1, 0,2, 0-3 or all"),
            ("at 2s partition 0,1 from 1,2", "node 1 is on both sides"),
            ("at 2s partition all", "no node is left for the other side"),
            ("at 2s heal", "there is no partition at that time; \"restart\" starts nodes"),
            ("at 2s restart 1", "node 1 is not down at that time: crash it first"),
            ("at 2s clock jump 1", "say how far, as in \"clock jump 1 by -30s\""),
            ("at 2s heal for 1s", "this event has no duration: remove \"for\""),
            ("at 1s crash 1 at 2s heal", "separate statements with a semicolon or a line break"),
            ("at first-roll - 1s heal", FIRST_ROLL_FORMS),
            ("at first-roll 1s heal", FIRST_ROLL_FORMS),
            ("at first_roll heal", FIRST_ROLL_FORMS),
            (
                "at 2s crash eu",
                "\"eu\" is not a list of nodes such as 1, 0,2, 0-3 or all; a region needs --regions",
            ),
            ("at 9000h crash 1", "a time must be at most a year"),
        ] {
            assert_eq!(compile(text), Err(format!("{text:?}: {cause}")));
        }
    }
}
