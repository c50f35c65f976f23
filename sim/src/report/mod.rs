//! The results of a run: verdicts, measurements, traces, saved runs and the viewer.

pub mod compare;
pub mod diagnosis;
pub mod failure;
pub mod faults;
#[doc(hidden)]
pub mod record;
pub mod recorder;
pub mod samples;
pub mod show;
#[doc(hidden)]
pub mod tested;
pub mod timing;
pub(crate) mod transcript;
pub mod verdict;
