//! What does relaying a message cost a node?
//!
//! * `relay`: a new gossip message of 200 bytes arrives over one encrypted link, and is sent over
//!   1, 7 and 11 others. Messages are not pushed over more links at first. `session` measures the
//!   encryption alone.

use bitcraps_benches::cases::star::Star;
use bitcraps_benches::{cpu_time, criterion};

/// Size of a message, in bytes: that of a vote with a share of a coin.
const BYTES: usize = 200;

fn main() {
    let mut criterion = criterion().configure_from_args();
    let mut group = criterion.benchmark_group("relay");
    for others in [1, 7, 11] {
        group.bench_function(format!("to {others} others"), |it| {
            // Frames can be received only once and in order, so all are created in advance.
            it.iter_custom(|count| {
                let mut star = Star::new(others + 1);
                let frames = star.frames(count, BYTES);
                let start = cpu_time();
                frames.into_iter().for_each(|frame| star.relay(frame));
                cpu_time() - start
            });
        });
    }
    group.finish();
    criterion.final_summary();
}
