//! `table stats`: statistical tests of a table's dice, as specified in the command's help.

use std::fmt::Write as _;

use anyhow::Context as _;
use bitcraps_protocol::craps::Dice;
use bitcraps_tokio::api_client::Client;
use serde::Serialize;

use crate::cli::exit::No;
use crate::cli::output::{Output, grouped, quantity};

/// The significance level of each test.
const ALPHA: f64 = 0.001;
/// The minimum number of rolls for the faces test: five expected per outcome.
const MIN_ROLLS_FACES: u64 = 180;
const MIN_ROLLS_SEVENS: u64 = 36;
/// The minimum number of gaps between sevens for the gaps test.
const MIN_GAPS: u64 = 60;
/// The minimum expected count of a bin in the gaps test.
const MIN_EXPECTED: f64 = 5.0;
/// Gaps of this length or more share one counter.
const LONGEST_GAP: usize = 64;

#[derive(Debug)]
struct Counts {
    faces: [u64; 36],
    rolls: u64,
    sevens: u64,
    /// A histogram of the number of rolls between two sevens; the last bin includes longer gaps.
    gaps: [u64; LONGEST_GAP + 1],
    since_seven: Option<usize>,
}

#[derive(Debug, PartialEq, Serialize)]
struct Stats {
    table: u32,
    /// The range of blocks that were read.
    from_height: u64,
    to_height: u64,
    rolls: u64,
    /// The count of each outcome, ordered by the first die and then the second.
    faces: Vec<u64>,
    sevens: u64,
    sevens_ratio: f64,
    alpha: f64,
    tests: Vec<Test>,
}

#[derive(Debug, PartialEq, Serialize)]
struct Test {
    name: &'static str,
    /// A description of the test.
    what: String,
    /// `None` if there are too few rolls.
    result: Option<Outcome>,
}

#[derive(Clone, Copy, Debug, PartialEq, Serialize)]
struct Outcome {
    statistic: f64,
    /// The p-value.
    p: f64,
    passed: bool,
}

pub(crate) async fn run(client: &Client, table: u32, output: Output) -> anyhow::Result<()> {
    let (mut counts, mut next, mut first, mut last) = (Counts::new(), Some(0), None, 0);
    while let Some(from) = next {
        let page = client.dice(table, from).await?;
        if let Some([lowest, highest]) = page.heights {
            first.get_or_insert(lowest);
            last = highest;
        }
        for [first, second] in page.dice {
            counts.add(Dice::new(first, second).context("the node sent invalid dice")?);
        }
        next = page.next;
    }
    let stats = counts.stats(table, first.unwrap_or(0), last);
    output.answer(&stats, || words(&stats))?;
    let failed = stats.tests.iter().filter(|test| test.result.is_some_and(|it| !it.passed));
    let failed: Vec<&str> = failed.map(|test| test.name).collect();
    if failed.is_empty() {
        Ok(())
    } else {
        Err(No(format!("failed tests: {}", failed.join(", "))).into())
    }
}

impl Counts {
    fn new() -> Self {
        Self { faces: [0; 36], rolls: 0, sevens: 0, gaps: [0; LONGEST_GAP + 1], since_seven: None }
    }

    fn add(&mut self, dice: Dice) {
        let (first, second) = dice.faces();
        self.faces[usize::from(first - 1) * 6 + usize::from(second - 1)] += 1;
        self.rolls += 1;
        if dice.total() == 7 {
            self.sevens += 1;
            if let Some(gap) = self.since_seven {
                self.gaps[gap.min(LONGEST_GAP)] += 1;
            }
            self.since_seven = Some(0);
        } else if let Some(gap) = &mut self.since_seven {
            *gap += 1;
        }
    }

    fn stats(&self, table: u32, from_height: u64, to_height: u64) -> Stats {
        let ratio = if self.rolls == 0 { 0.0 } else { self.sevens as f64 / self.rolls as f64 };
        Stats {
            table,
            from_height,
            to_height,
            rolls: self.rolls,
            faces: self.faces.to_vec(),
            sevens: self.sevens,
            sevens_ratio: ratio,
            alpha: ALPHA,
            tests: vec![self.test_faces(), self.test_sevens(), self.test_gaps()],
        }
    }

    fn test_faces(&self) -> Test {
        let expected = self.rolls as f64 / 36.0;
        let result = (self.rolls >= MIN_ROLLS_FACES).then(|| {
            let cells = self.faces.iter().map(|count| (*count as f64, expected));
            judge(chi_square(cells), 35)
        });
        let what = "chi-square over the 36 outcomes, 35 degrees of freedom".into();
        Test { name: "faces", what, result }
    }

    fn test_sevens(&self) -> Test {
        let rolls = self.rolls as f64;
        let result = (self.rolls >= MIN_ROLLS_SEVENS).then(|| {
            let z = (self.sevens as f64 - rolls / 6.0) / (rolls * 5.0 / 36.0).sqrt();
            // The square of a standard normal variable is chi-square with one degree of freedom.
            let Outcome { p, passed, .. } = judge(z * z, 1);
            Outcome { statistic: z, p, passed }
        });
        let what = "share of sevens against 1/6, normal, two-sided".into();
        Test { name: "sevens", what, result }
    }

    fn test_gaps(&self) -> Test {
        let gaps: u64 = self.gaps.iter().sum();
        let probability = |gap: usize| (5.0f64 / 6.0).powi(gap as i32) / 6.0;
        // The bins depend only on the number of gaps, never on their lengths.
        let is_frequent = |gap: &usize| gaps as f64 * probability(*gap) >= MIN_EXPECTED;
        let bins = (0..LONGEST_GAP).take_while(is_frequent).count();
        let result = (gaps >= MIN_GAPS).then(|| {
            let single =
                (0..bins).map(|gap| (self.gaps[gap] as f64, gaps as f64 * probability(gap)));
            let rest: u64 = self.gaps[bins..].iter().sum();
            let tail = gaps as f64 * (5.0f64 / 6.0).powi(bins as i32);
            judge(chi_square(single.chain([(rest as f64, tail)])), bins)
        });
        let what = format!(
            "chi-square over gaps 0 to {} between sevens and one bin for the rest, {bins} \
             degrees of freedom",
            bins.saturating_sub(1)
        );
        Test { name: "gaps", what, result }
    }
}

fn chi_square(cells: impl Iterator<Item = (f64, f64)>) -> f64 {
    cells.map(|(count, expected)| (count - expected).powi(2) / expected).sum()
}

fn judge(statistic: f64, degrees: usize) -> Outcome {
    let p = upper_tail(statistic, degrees);
    Outcome { statistic, p, passed: p >= ALPHA }
}

/// Returns the probability that a chi-square variable exceeds `x`, by the finite sums of Abramowitz
/// & Stegun 26.4.4 and 26.4.5. Terms are computed as logarithms to avoid underflow.
fn upper_tail(x: f64, degrees: usize) -> f64 {
    let half = x / 2.0;
    if half <= 0.0 {
        return 1.0;
    }
    let odd = degrees % 2 == 1;
    // `term` is a logarithm. Each term is the previous one times x divided by 3, 5, 7 … for odd
    // degrees of freedom, or by 2, 4, 6 … for even ones.
    let (mut sum, mut term, mut over) = match odd {
        true => (erfc(half.sqrt()), (2.0 * x / std::f64::consts::PI).ln() / 2.0 - half, 1),
        false => (0.0, -half, 0),
    };
    while over < degrees - usize::from(odd) {
        sum += term.exp();
        over += 2;
        term += (x / over as f64).ln();
    }
    sum.min(1.0)
}

/// Returns the complementary error function of `x >= 0` to about nine digits, by the continued
/// fraction of Abramowitz & Stegun 7.1.14 or, near zero, the series 7.1.6.
fn erfc(x: f64) -> f64 {
    let root_pi = std::f64::consts::PI.sqrt();
    if x < 2.0 {
        let (mut term, mut sum) = (x, x);
        for n in 1..200 {
            term *= 2.0 * x * x / f64::from(2 * n + 1);
            sum += term;
        }
        return 1.0 - 2.0 / root_pi * (-x * x).exp() * sum;
    }
    let fraction = (1..=60).rev().fold(x, |below, k| x + f64::from(k) / 2.0 / below);
    (-x * x).exp() / root_pi / fraction
}

fn words(stats: &Stats) -> String {
    if stats.to_height == 0 {
        return format!(
            "table {}: this node stores none of its blocks; ask another one\n",
            stats.table
        );
    }
    let mut text = String::new();
    let mut line = |line: String| {
        writeln!(text, "{line}").expect("writing to a string cannot fail");
    };
    line(format!(
        "table {}: {} in blocks {} to {}",
        stats.table,
        quantity(stats.rolls, "roll"),
        grouped(stats.from_height),
        grouped(stats.to_height)
    ));
    line("        1     2     3     4     5     6".into());
    for (first, row) in stats.faces.chunks(6).enumerate() {
        let cells: String = row.iter().map(|count| format!("{count:>6}")).collect();
        line(format!("  {}{cells}", first + 1));
    }
    let share = stats.sevens_ratio;
    line(format!("sevens  {} ({share:.5}; fair: {:.5})", grouped(stats.sevens), 1.0 / 6.0));
    line(format!("fair dice fail each test once in {:.0} times:", 1.0 / stats.alpha));
    for test in &stats.tests {
        let result = match test.result {
            None => "too few rolls".into(),
            Some(Outcome { statistic, p, passed }) => {
                let verdict = if passed { "ok" } else { "FAILED" };
                format!("{statistic:.3}, p = {p:.4}: {verdict}")
            }
        };
        line(format!("{:<7} {}: {result}", test.name, test.what));
    }
    text
}

#[cfg(test)]
mod tests {
    use bitcraps_protocol::rng::Rng;

    use super::*;

    fn close(found: f64, expected: f64) {
        assert!((found - expected).abs() < 2e-4 * expected, "{found} instead of {expected}");
    }

    #[test]
    fn upper_tail_matches_the_published_table() {
        // Abramowitz & Stegun, table 26.8.
        for (degrees, x, p) in [
            (1, 3.84146, 0.05),
            (1, 10.8276, 0.001),
            (2, 5.99146, 0.05),
            (3, 16.2662, 0.001),
            (10, 18.3070, 0.05),
            (11, 31.2641, 0.001),
            (30, 59.7031, 0.001),
            (35, 66.619, 0.001),
        ] {
            close(upper_tail(x, degrees), p);
        }
        assert_eq!(upper_tail(0.0, 35), 1.0);
    }

    fn thrown(rolls: u64, mut dice: impl FnMut(u64) -> Dice) -> Stats {
        let mut counts = Counts::new();
        (0..rolls).for_each(|roll| counts.add(dice(roll)));
        counts.stats(1, 1, 9)
    }

    fn verdicts(stats: &Stats) -> Vec<Option<bool>> {
        stats.tests.iter().map(|test| test.result.map(|it| it.passed)).collect()
    }

    #[test]
    fn fair_dice_pass_and_biased_dice_fail_the_matching_test() {
        let mut rng = Rng::new([7; 32]);
        let mut fair = move |_| {
            let mut face = || u8::try_from(rng.below(6)).unwrap() + 1;
            Dice::new(face(), face()).unwrap()
        };
        let stats = thrown(10_000, &mut fair);
        assert_eq!(verdicts(&stats), [Some(true); 3], "{stats:?}");
        assert_eq!(verdicts(&thrown(35, &mut fair)), [None; 3]);

        // Cycling through the outcomes passes the faces test, but makes the gaps regular.
        let in_turn = |roll: u64| {
            let outcome = u8::try_from(roll * 7 % 36).unwrap();
            Dice::new(outcome / 6 + 1, outcome % 6 + 1).unwrap()
        };
        assert_eq!(verdicts(&thrown(3600, in_turn)), [Some(true), Some(true), Some(false)]);

        let loaded = |roll: u64| match roll % 5 {
            0 => Dice::new(6, 6).unwrap(),
            _ => fair(roll),
        };
        let stats = thrown(3600, loaded);
        assert_eq!(verdicts(&stats)[..2], [Some(false), Some(false)]);
    }
}
