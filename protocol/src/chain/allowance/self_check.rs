//! Checks that the shared allowance is within its capacity and its limit on debt.

use super::Allowances;
use crate::self_check::{Checked, ensure};

impl Allowances {
    pub(crate) fn self_check(&self) -> Checked {
        let shared = self.shared.saved;
        ensure!((-32_000..=256_000).contains(&shared), "the shared allowance has {shared} bytes");
        Ok(())
    }
}
