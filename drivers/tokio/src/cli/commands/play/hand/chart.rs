//! A histogram of net results per hand, as text or SVG.

use std::fmt::Write as _;

use bitcraps_api::user_text;
use bitcraps_practice::strategy::simulation::Report;
use bitcraps_protocol::collections::SortedMap;

use crate::cli::output::{file, quantity, signed};

const MAX_BARS: i64 = 20;
/// The width of the longest bar in a terminal.
const COLUMNS: f64 = 50.0;
/// The share of hands, per thousand, folded into the lowest and highest bars so that outliers do
/// not squeeze the rest. Wins have the longer tail.
const OUTLIERS_PER_MILLE: [u64; 2] = [1, 10];

/// Bars of equal width, from the lowest result to the highest.
pub(super) struct Chart {
    bars: Vec<Bar>,
    hands: u64,
}

struct Bar {
    /// The range of results that it counts; the outer bars also count outliers.
    from: i64,
    to: i64,
    hands: u64,
    end: End,
}

/// Whether a bar includes the outliers beyond it.
#[derive(Clone, Copy, PartialEq, Eq)]
enum End {
    Below,
    Above,
    Neither,
}

impl Chart {
    /// Returns whether a file with this `start` is a chart, and not just any drawing.
    pub(super) fn is_svg(start: &[u8]) -> bool {
        file::has_marks(start, &["<svg ", "viewBox=\"0 0 890 450\" role=\"img\""])
    }

    /// Builds the histogram from the number of hands per result.
    pub(super) fn of(results: &SortedMap<i64, u64>) -> Self {
        let hands: u64 = results.values().sum();
        let [below, above] = OUTLIERS_PER_MILLE.map(|outside| hands * outside / 1000);
        let low = beyond(results.iter(), below);
        let high = beyond(results.iter().rev(), above).max(low);
        let width = width((high - low) / MAX_BARS + 1);
        let first = low.div_euclid(width);
        let last = high.div_euclid(width);
        let mut bars: Vec<Bar> = (first..=last)
            .map(|at| Bar {
                from: at * width,
                to: at * width + width - 1,
                hands: 0,
                end: End::Neither,
            })
            .collect();
        for (net, count) in results {
            let at = net.div_euclid(width).clamp(first, last) - first;
            bars[usize::try_from(at).expect("within the bars")].hands += count;
        }
        if let ([first, .., last], Some((lowest, _)), Some((highest, _))) =
            (&mut bars[..], results.first_key_value(), results.last_key_value())
        {
            first.end = if *lowest < first.from { End::Below } else { End::Neither };
            last.end = if *highest > last.to { End::Above } else { End::Neither };
        }
        Self { bars, hands }
    }

    /// Renders one line per bar.
    pub(super) fn text(&self, has_unicode: bool) -> String {
        let tallest = self.tallest();
        let labels: Vec<String> = self.bars.iter().map(Bar::label).collect();
        let space = labels.iter().map(String::len).max().unwrap_or(0);
        let mut text = String::from("Net result per hand, and percent of hands:\n");
        for (bar, label) in self.bars.iter().zip(labels) {
            let drawn = draw(bar.hands as f64 / tallest * COLUMNS, has_unicode);
            let line = format!("{label:>space$}  {:>5.1}  {drawn}", self.percent(bar));
            writeln!(text, "{}", line.trim_end()).expect("writing to a string cannot fail");
        }
        text
    }

    /// Renders the chart as SVG.
    pub(super) fn svg(&self, title: &str, report: &Report) -> String {
        const WIDE: f64 = 800.0;
        const HIGH: f64 = 300.0;
        let title = user_text::xml(title);
        let about = format!(
            "{}: {:.2} per hand on average, standard deviation {:.1}",
            quantity(report.hands, "hand"),
            report.mean.value,
            report.deviation
        );
        let mut svg = format!(
            "<svg xmlns=\"http://www.w3.org/2000/svg\" viewBox=\"0 0 890 450\" role=\"img\" \
             font-family=\"sans-serif\" font-size=\"12\">\n<title>{title}</title>\n\
             <rect width=\"890\" height=\"450\" fill=\"#fff\"/>\n\
             <text x=\"20\" y=\"28\" font-size=\"18\">{title}</text>\n\
             <text x=\"20\" y=\"48\" fill=\"#555\">{about}</text>\n"
        );
        let step = WIDE / self.bars.len().max(1) as f64;
        for (index, bar) in self.bars.iter().enumerate() {
            let high = bar.hands as f64 / self.tallest() * HIGH;
            let (x, y) = (20.0 + index as f64 * step, 70.0 + HIGH - high);
            let fill = if bar.from >= 0 { "#2a7d46" } else { "#b3423a" };
            let (label, percent) = (bar.label(), self.percent(bar));
            writeln!(
                svg,
                "<rect x=\"{x:.1}\" y=\"{y:.1}\" width=\"{:.1}\" height=\"{high:.1}\" fill=\"{fill}\">\
                 <title>{label}: {percent:.1} %</title></rect>\n\
                 <text transform=\"translate({:.1} 384) rotate(35)\" font-size=\"10\">{label}</text>",
                step - 2.0,
                x + 2.0
            )
            .expect("writing to a string cannot fail");
        }
        svg + "</svg>\n"
    }

    fn tallest(&self) -> f64 {
        self.bars.iter().map(|bar| bar.hands).max().unwrap_or(0).max(1) as f64
    }

    fn percent(&self, bar: &Bar) -> f64 {
        bar.hands as f64 / self.hands.max(1) as f64 * 100.0
    }
}

impl Bar {
    fn label(&self) -> String {
        match self.end {
            End::Below => format!("{} or less", signed(self.to)),
            End::Above => format!("{} or more", signed(self.from)),
            End::Neither if self.from == self.to => signed(self.from),
            End::Neither => format!("{} to {}", signed(self.from), signed(self.to)),
        }
    }
}

/// Returns the first result after skipping `outside` hands.
fn beyond<'a>(results: impl Iterator<Item = (&'a i64, &'a u64)>, outside: u64) -> i64 {
    let mut left = outside;
    for (net, count) in results {
        match left.checked_sub(*count) {
            Some(rest) => left = rest,
            None => return *net,
        }
    }
    0
}

/// Rounds up to one of 1, 2, 5, 10, 20, 25, 50, 100 …
fn width(least: i64) -> i64 {
    let mut scale = 1;
    loop {
        // 25 is a round width, but 2.5 is not.
        let quarter = if scale == 1 { 5 } else { scale * 5 / 2 };
        let round = [scale, scale * 2, quarter, scale * 5];
        if let Some(width) = round.into_iter().find(|width| *width >= least) {
            return width;
        }
        scale *= 10;
    }
}

/// Draws a bar `columns` wide, to an eighth of a column with Unicode.
fn draw(columns: f64, has_unicode: bool) -> String {
    const EIGHTHS: [&str; 8] = ["", "▏", "▎", "▍", "▌", "▋", "▊", "▉"];
    if !has_unicode {
        return "#".repeat(columns.round() as usize);
    }
    let eighths = (columns * 8.0).round() as usize;
    "█".repeat(eighths / 8) + EIGHTHS[eighths % 8]
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_chart_counts_every_hand() {
        let results: SortedMap<i64, u64> =
            [(-5000, 1), (-30, 400), (-10, 100), (0, 99), (25, 399), (9000, 1)].into();
        let text = Chart::of(&results).text(false);
        let shares = text.lines().skip(1).map(|line| {
            let mut numbers = line.split_whitespace().filter_map(|word| word.parse::<f64>().ok());
            numbers.next_back().unwrap()
        });
        let sum: f64 = shares.sum();
        assert!((99.5..100.5).contains(&sum), "{text}");
        assert!(text.contains("or less") && text.contains("or more"), "{text}");
    }

    #[test]
    fn one_result_is_one_bar() {
        let text = Chart::of(&[(0, 7)].into()).text(true);
        assert_eq!(text.lines().nth(1).map(|line| line.trim_end_matches('█')), Some("0  100.0  "));
        assert_eq!(Chart::of(&SortedMap::new()).text(true).lines().count(), 2);
    }

    #[test]
    fn widths_are_round() {
        assert_eq!([1, 2, 3, 6, 11, 21, 26, 51].map(width), [1, 2, 5, 10, 20, 25, 50, 100]);
    }
}
