//! Checks that rate limits have their documented rates, and hold no more than a burst.

use super::{Allowance, Bucket, Buckets, Budget, MICROS, Meter, Rate};
use crate::self_check::{Checked, ensure};

impl Budget {
    pub(crate) fn self_check(&self, allowance: &Allowance) -> Checked {
        self.bytes.self_check("a link's bytes", allowance.bytes)?;
        self.frames.self_check("a link's frames", allowance.frames)?;
        self.digests.self_check("a link's announcements", allowance.digests)?;
        self.work.self_check("a link's work", allowance.work)
    }
}

impl<K> Buckets<K> {
    /// There may be `keys` buckets.
    pub(crate) fn self_check(&self, name: &str, rate: Rate, keys: usize) -> Checked {
        check_rate(name, self.rate, rate)?;
        self.check_buckets(name, keys)
    }

    /// Like [`self_check`](Self::self_check), for any configured rate.
    pub(crate) fn check_buckets(&self, name: &str, keys: usize) -> Checked {
        let count = self.buckets.len();
        ensure!(count <= keys, "the rate limit on {name} has {count} keys, not at most {keys}");
        self.buckets.values().try_for_each(|bucket| bucket.self_check(name, self.rate))
    }
}

impl Bucket {
    pub(crate) fn self_check(&self, name: &str, rate: Rate) -> Checked {
        let capacity = rate.burst.saturating_mul(MICROS);
        check_rate(name, self.rate, rate)?;
        ensure!(self.level <= capacity, "the rate limit on {name} holds more than its burst");
        Ok(())
    }
}

impl Meter {
    pub(crate) fn self_check(&self, name: &str, rate: Rate) -> Checked {
        check_rate(name, self.rate, rate)
    }
}

fn check_rate(name: &str, actual: Rate, expected: Rate) -> Checked {
    ensure!(actual == expected, "the rate limit on {name} is {actual:?}, not {expected:?}");
    Ok(())
}
