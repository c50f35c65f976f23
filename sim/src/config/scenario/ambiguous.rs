//! Finds the lines of a scenario that have another plausible meaning. Nothing here affects a run.

use super::{Entry, NetworkOptions, Scenario};

const ONE_LIST: &str = "write all names in one list";

/// The keys that set the same option, of which the first in the file counts, and the advice.
const ALTERNATIVES: [([&str; 2], &str); 6] = [
    (["strategy", "strategies"], ONE_LIST),
    (["flaw", "flaws"], ONE_LIST),
    (["scale", "scaled"], ONE_LIST),
    (["script", "scripts"], ONE_LIST),
    (["loss", "loss-ppm"], "remove one of them"),
    (["clear", "sealed"], "remove one of them"),
];

impl Scenario {
    /// Returns a warning for each line that is ambiguous. `flags` are those of [`Self::apply`].
    #[doc(hidden)]
    pub fn warnings(&self, flags: &NetworkOptions) -> Vec<String> {
        let check = |entry: &Entry| {
            let warning = self
                .second_name(entry)
                .or_else(|| self.switch_left_on(entry, flags))
                .or_else(|| quantity(entry))?;
            Some(format!("line {}: {warning}", entry.line))
        };
        self.entries.iter().filter_map(check).collect()
    }

    /// Checks for an earlier line that sets the same option.
    fn second_name(&self, entry: &Entry) -> Option<String> {
        let (keys, advice) = ALTERNATIVES.iter().find(|(keys, _)| keys.contains(&&*entry.key))?;
        let sets = |it: &&Entry| keys.contains(&&*it.key) && !matches!(&*it.value, "" | "false");
        let first = self.entries.iter().find(sets)?;
        (first.line < entry.line && sets(&entry)).then(|| {
            let taken = format!("overridden by {} in line {}", first.key, first.line);
            read_as(&entry.key, &taken, advice)
        })
    }

    /// Checks a switch that is `false`. Like an omitted flag, it turns nothing off.
    fn switch_left_on(&self, entry: &Entry, flags: &NetworkOptions) -> Option<String> {
        if entry.value != "false" {
            return None;
        }
        let options = self.filled(flags, None).ok()?;
        let config = options.config(options.seed()).ok()?;
        let advice = match entry.key.as_str() {
            "clear" if config.link.clear && !flags.clear => "write sealed = true",
            "sealed" if !config.link.clear && !flags.sealed => "write clear = true",
            "datagram" if config.link.datagram && !flags.datagram => {
                "choose another profile or topology"
            }
            "private" if config.private && !flags.private => "remove the exclusions or the profile",
            "stand-in" if config.stand_in && !flags.stand_in => "choose another profile",
            _ => return None,
        };
        let text = format!("{} = false", entry.key);
        let taken = "the default, which is true for this network";
        Some(read_as(&text, taken, &format!("{advice} to turn it off")))
    }
}

/// Checks a time or a rate: `1..2s`, `20 80` or `1.000ms`.
fn quantity(Entry { key, value, .. }: &Entry) -> Option<String> {
    if !["latency", "every", "until", "absent", "upgrade", "loss"].contains(&key.as_str()) {
        return None;
    }
    let is_digit = |symbol: char| symbol.is_ascii_digit();
    if let Some((least, most)) = value.split_once("..")
        && least.trim_end().ends_with(is_digit)
        && least.trim_end() != "0"
        && !most.ends_with(is_digit)
        && !most.ends_with("ms")
    {
        let taken = format!("a range from {} ms", least.trim_end());
        return Some(read_as(value, &taken, "give both ends a unit"));
    }
    let words = || value.split_whitespace();
    let mut pairs = words().zip(words().skip(1));
    if key == "latency"
        && pairs.any(|(it, next)| !it.ends_with(['.', '~']) && next.starts_with(is_digit))
    {
        return Some(read_as(value, "one time", "write a range as in 20ms..80ms"));
    }
    // Three decimals are usual for seconds and percentages, but not for these units.
    value.trim_start_matches('~').split("..").map(str::trim).find_map(|end| {
        let number = ["ms", "us", "ppm"].into_iter().find_map(|unit| end.strip_suffix(unit));
        let number = number.unwrap_or(end).trim_end();
        let (whole, fraction) = number.split_once('.')?;
        let is_grouped = fraction.len() == 3 && matches!(whole.parse::<u16>(), Ok(1..=999));
        let advice = format!("write {whole}{fraction} if the dot separates thousands");
        is_grouped
            .then(|| read_as(number, number.trim_end_matches('0').trim_end_matches('.'), &advice))
    })
}

fn read_as(text: &str, taken: &str, advice: &str) -> String {
    bitcraps_api::user_text::line(&format!("{text:?} is read as {taken}: {advice}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn warnings(text: &str) -> Vec<String> {
        Scenario::parse(text).expect(text).warnings(&NetworkOptions::default())
    }

    #[test]
    fn ambiguous_line_names_the_meaning_taken() {
        for (text, taken) in [
            ("strategy = 'silent-leader'\nstrategies = ['equivocate']", "overridden by strategy"),
            ("loss_ppm = 7\nloss = '1%'", "overridden by loss-ppm in line 1"),
            ("clear = true\nsealed = true", "overridden by clear"),
            ("nodes = 70\nclear = false", "the default, which is true"),
            ("\nsealed = false", "the default, which is true"),
            ("\nlatency = '1..2s'", "a range from 1 ms"),
            ("\nlatency = '20ms 80ms'", "one time"),
            ("\nlatency = '5ms..1.500ms'", "1.5: write 1500"),
            ("\nevery = 1.000", "1: write 1000"),
        ] {
            let [warning] = &warnings(text)[..] else { panic!("{text} has one warning") };
            assert!(warning.starts_with("line 2: "), "{warning}");
            assert!(warning.contains(&format!(" is read as {taken}")), "{warning}");
        }
    }

    #[test]
    fn clear_scenario_causes_no_warning() {
        for text in [
            "clear = true\nsealed = false\ndatagram = false\nprivate = false",
            "clear = false\nsealed = true",
            "strategies = []\nstrategy = 'equivocate'",
            "latency = '20 .. 80 ms'\nuntil = '1m 30s'\nabsent = '1.250s'\nloss = '1.125%'",
            "latency = '0..1s'",
            "latency = '~ 0.125ms'",
        ] {
            assert_eq!(warnings(text), [""; 0], "{text}");
        }
    }
}
