//! Checks that a link sends at most a quarter of its peer's burst, and seven eighths of the rate.

use super::Pacer;
use crate::mesh::{Allowance, Rate};
use crate::self_check::{Checked, ensure};
use crate::time::Time;

impl Pacer {
    pub(crate) fn self_check(&self, now: Time, allowance: &Allowance) -> Checked {
        for (name, meter, Rate { burst, per_second }) in [
            ("outbound bytes", &self.bytes, allowance.bytes),
            ("outbound frames", &self.frames, allowance.frames),
            ("outbound announcements", &self.digests, allowance.digests),
        ] {
            let rate = Rate { burst: burst / 4, per_second: per_second - per_second / 8 };
            meter.self_check(name, rate)?;
            ensure!(self.is_paused() || !meter.is_exceeded(now), "excess {name} cause no pause");
        }
        Ok(())
    }
}
