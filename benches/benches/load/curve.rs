//! Latency against offered load, for BitCraps transfers and etcd writes.
//!
//! A closed loop finds each system's peak, and open loops then offer fractions of it. Each step
//! lasts a third of a phase, so the peak can differ from the rate that `saturation` measures.

use std::fmt::Write as _;
use std::fs;
use std::time::Duration;

use anyhow::{Context as _, Result, ensure};
use serde::Serialize;

use crate::client::Client;
use crate::etcd::{self, Cluster};
use crate::report::Section;
use crate::tally::{Pacing, Tally};
use crate::{Bench, operations, plot, saturation};

const PERCENTS_OF_PEAK: [u32; 6] = [5, 20, 40, 60, 80, 95];

/// Each step takes this fraction of a phase.
const STEPS_PER_PHASE: u32 = 3;

#[derive(Serialize)]
pub(crate) struct Curve {
    pub(crate) system: &'static str,
    peak_per_second: f64,
    pub(crate) points: Vec<Point>,
}

#[derive(Serialize)]
pub(crate) struct Point {
    pub(crate) offered_per_second: f64,
    /// Includes the wait for the last results, so it falls behind if a backlog forms.
    final_per_second: f64,
    pub(crate) p50_ms: f64,
    pub(crate) p99_ms: f64,
    failed: u64,
}

pub(crate) fn run(bench: &Bench) -> Result<Section> {
    let (options, mut section) = (&bench.options, Section::default());
    let (step, saturating) = (options.phase() / STEPS_PER_PHASE, saturation::pacing(options));
    let mut curves = vec![trace_bitcraps(bench, step, &mut section)?];
    if let Some(program) = &options.etcd {
        let cluster = Cluster::start(bench, program)?;
        curves.push(trace("etcd", saturating, |pacing| cluster.run(pacing, step))?);
    } else {
        section.notes.push(etcd::MISSING.into());
    }

    for Curve { system, peak_per_second, points } in &curves {
        let key = system.to_lowercase();
        section.add(
            &format!("{key}_peak"),
            &format!("{system}: peak per second"),
            *peak_per_second,
        );
        for (percent, point) in PERCENTS_OF_PEAK.iter().zip(points) {
            let label = format!("  at {:.0} per second: median, ms", point.offered_per_second);
            section.add(&format!("{key}_{percent}_p50_ms"), &label, point.p50_ms);
            section.add(
                &format!("{key}_{percent}_p99_ms"),
                "    99th percentile, ms",
                point.p99_ms,
            );
        }
    }
    for (name, content) in [("latency.svg", plot::svg(&curves)), ("latency.csv", csv(&curves))] {
        let path = options.out.join(name);
        fs::create_dir_all(&options.out)
            .and_then(|()| fs::write(&path, content))
            .with_context(|| format!("cannot write {}; choose another --out", path.display()))?;
        section.notes.push(format!("wrote {}", path.display()));
    }
    section.series = serde_json::to_value(&curves)?;
    Ok(section)
}

fn trace_bitcraps(bench: &Bench, step: Duration, section: &mut Section) -> Result<Curve> {
    let options = &bench.options;
    let mut client = Client::start(bench, &options.program, options.links)?;
    let at_peak = step * (100 + PERCENTS_OF_PEAK.iter().sum::<u32>()) / 100;
    let steps = operations::transfers(client.addresses());
    let mut script = client.presign(steps, saturation::presigned(at_peak));
    let saturating = saturation::pacing(options);
    let curve = trace("BitCraps", saturating, |pacing| client.run(&mut script, pacing, step));
    section.notes.extend(client.notes());
    curve
}

fn trace(
    system: &'static str,
    saturating: Pacing,
    mut run: impl FnMut(Pacing) -> Result<Tally>,
) -> Result<Curve> {
    let mut run = |pacing| {
        let tally = run(pacing)?;
        ensure!(tally.count() > 0, "every request to {system} failed: {}", tally.failed);
        Ok(tally)
    };
    eprintln!("{system}: finding the peak");
    let peak_per_second = run(saturating)?.per_second();
    let point = |percent| {
        let offered_per_second = peak_per_second * f64::from(percent) / 100.0;
        eprintln!("{system}: offering {offered_per_second:.0} a second");
        run(Pacing::Rate(offered_per_second)).map(|tally| Point {
            offered_per_second,
            final_per_second: tally.per_second(),
            p50_ms: tally.percentile_ms(50),
            p99_ms: tally.percentile_ms(99),
            failed: tally.failed.total(),
        })
    };
    let points = PERCENTS_OF_PEAK.into_iter().map(point).collect::<Result<_>>()?;
    Ok(Curve { system, peak_per_second, points })
}

fn csv(curves: &[Curve]) -> String {
    let mut csv = String::from("system,offered_per_second,final_per_second,p50_ms,p99_ms,failed\n");
    for Curve { system, points, .. } in curves {
        for Point { offered_per_second, final_per_second, p50_ms, p99_ms, failed } in points {
            let rates = format!("{offered_per_second:.0},{final_per_second:.0}");
            let _ = writeln!(csv, "{system},{rates},{p50_ms:.2},{p99_ms:.2},{failed}");
        }
    }
    csv
}
