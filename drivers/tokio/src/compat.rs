//! Former public paths, kept for compatibility.

#[allow(deprecated, reason = "programs that use the former name of `data_dir` keep working")]
pub use bitcraps_host::home;

#[doc(hidden)]
pub use crate::backup::target;
