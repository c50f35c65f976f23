//! The limit on the open files of this process, which includes its sockets.

#[cfg(unix)]
use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};

/// Returns the soft limit, or `u64::MAX` if there is none.
pub fn limit() -> u64 {
    #[cfg(unix)]
    return getrlimit(Resource::Nofile).current.unwrap_or(u64::MAX);
    #[cfg(not(unix))]
    u64::MAX
}

/// Raises the soft limit to `wanted`, or as far as the hard limit allows. Returns the limit that
/// then applies.
pub fn raise_limit(wanted: u64) -> u64 {
    if limit() < wanted {
        #[cfg(unix)]
        {
            let maximum = getrlimit(Resource::Nofile).maximum;
            let current = Some(maximum.map_or(wanted, |maximum| maximum.min(wanted)));
            // The result shows a failure.
            let _ = setrlimit(Resource::Nofile, Rlimit { current, maximum });
        }
    }
    limit()
}
