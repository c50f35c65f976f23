//! The plot of the latency curves, as a self-contained SVG image with logarithmic axes.

use std::fmt::Write as _;

use crate::curve::{Curve, Point};

/// The edges of the area with the data, in pixels.
const LEFT: f64 = 76.0;
const RIGHT: f64 = 600.0;
const TOP: f64 = 72.0;
const BOTTOM: f64 = 352.0;

const COLOURS: [&str; 2] = ["#0072b2", "#d55e00"];

/// A logarithmic axis between two powers of ten.
struct Axis {
    exponents: (i32, i32),
    pixels: (f64, f64),
}

pub(crate) fn svg(curves: &[Curve]) -> String {
    let points = || curves.iter().flat_map(|curve| &curve.points);
    let x = Axis::new(points().map(|it| it.offered_per_second), (LEFT, RIGHT));
    let y = Axis::new(points().flat_map(|it| [it.p50_ms, it.p99_ms]), (BOTTOM, TOP));
    let mut svg = String::from(
        "<svg xmlns='http://www.w3.org/2000/svg' width='640' height='410' viewBox='0 0 640 410' \
         font-family='sans-serif' font-size='12' fill='#222'>\n\
         <title>Latency against offered load</title>\n\
         <rect width='100%' height='100%' fill='white'/>\n\
         <text x='20' y='26' font-size='16' font-weight='bold'>Latency against offered load</text>\n\
         <text x='20' y='48' fill='#555'>Solid: median. Dashed: 99th percentile.</text>\n",
    );
    draw_axes(&x, &y, &mut svg);
    for (index, (curve, colour)) in curves.iter().zip(COLOURS).enumerate() {
        let (left, system) = (RIGHT - 160.0 + 90.0 * index as f64, curve.system);
        let _ = writeln!(svg, "<g fill='{colour}'><text x='{left}' y='48'>● {system}</text>");
        let mut draw = |of: fn(&Point) -> f64, dashes: &str| {
            let mut line = String::new();
            for point in &curve.points {
                let (x, y) = (x.at(point.offered_per_second), y.at(of(point)));
                let _ = write!(line, "{x:.1},{y:.1} ");
                let _ = writeln!(svg, "<circle cx='{x:.1}' cy='{y:.1}' r='3'/>");
            }
            let _ = writeln!(
                svg,
                "<polyline points='{line}' fill='none' stroke='{colour}' stroke-width='2' \
                 stroke-dasharray='{dashes}'/>"
            );
        };
        draw(|point| point.p50_ms, "none");
        draw(|point| point.p99_ms, "5 4");
        svg.push_str("</g>\n");
    }
    svg + "</svg>\n"
}

fn draw_axes(x: &Axis, y: &Axis, svg: &mut String) {
    for (at, tick) in y.ticks() {
        let _ = writeln!(
            svg,
            "<path d='M{LEFT} {at:.1}H{RIGHT}' stroke='#e4e4e4'/>\
             <text x='{LEFT}' y='{at:.1}' dx='-8' dy='4' text-anchor='end'>{tick}</text>"
        );
    }
    for (at, tick) in x.ticks() {
        let _ = writeln!(
            svg,
            "<path d='M{at:.1} {TOP}V{BOTTOM}' stroke='#e4e4e4'/>\
             <text x='{at:.1}' y='{BOTTOM}' dy='19' text-anchor='middle'>{tick}</text>"
        );
    }
    let (centre, middle) = (LEFT.midpoint(RIGHT), TOP.midpoint(BOTTOM));
    let _ = writeln!(
        svg,
        "<path d='M{LEFT} {TOP}V{BOTTOM}H{RIGHT}' fill='none' stroke='#222'/>\n\
         <g text-anchor='middle'>\
         <text x='{centre}' y='{BOTTOM}' dy='42'>offered load (requests per second)</text>\
         <text transform='translate(26 {middle}) rotate(-90)'>time to final (ms)</text></g>"
    );
}

impl Axis {
    /// Covers `values`, which must be positive.
    fn new(values: impl Iterator<Item = f64>, pixels: (f64, f64)) -> Self {
        let exponents = values.map(|value| value.log10().floor() as i32);
        let widen = |(low, high): (i32, i32), it: i32| (low.min(it), high.max(it + 1));
        Self { exponents: exponents.fold((i32::MAX, i32::MIN), widen), pixels }
    }

    fn at(&self, value: f64) -> f64 {
        let ((low, high), (from, to)) = (self.exponents, self.pixels);
        from + (to - from) * (value.log10() - f64::from(low)) / f64::from(high - low)
    }

    /// Returns the position and the label of each tick, at 1 and 3 times the powers of ten.
    fn ticks(&self) -> impl Iterator<Item = (f64, String)> {
        let (low, high) = self.exponents;
        let ticks = (low..high).flat_map(|exponent| [(1.0, exponent), (3.0, exponent)]);
        ticks.chain([(1.0, high)]).map(|(factor, exponent)| {
            let (value, decimals) = (factor * 10_f64.powi(exponent), (-exponent).max(0) as usize);
            (self.at(value), format!("{value:.decimals$}"))
        })
    }
}
