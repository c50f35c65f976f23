//! Counters for the rejections, faults, exceeded limits and successful fallbacks that simulated
//! nodes report.

use alloc::sync::Arc;
use std::sync::{Mutex, PoisonError};

use crate::collections::SortedMap;

/// Counters by name, which all clones share. They never influence a node.
#[derive(Clone, Debug, Default)]
pub struct Coverage(Arc<Mutex<SortedMap<&'static str, u64>>>);

impl Coverage {
    /// Returns and resets the counts.
    pub fn take(&self) -> SortedMap<&'static str, u64> {
        core::mem::take(&mut self.0.lock().unwrap_or_else(PoisonError::into_inner))
    }

    pub(crate) fn count(&self, name: &'static str) {
        *self.0.lock().unwrap_or_else(PoisonError::into_inner).entry(name).or_default() += 1;
    }
}
