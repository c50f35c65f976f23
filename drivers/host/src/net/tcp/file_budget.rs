//! Divides the process's limit on open files among the kinds of connection, so that no number of
//! peers or browsers can leave storage and the local API without files.

use super::Limits;
use crate::config::Settings;
use crate::sys::open_files;

/// The files that are kept for storage, listeners, plugins and the local API. An idle node has
/// about 30 open.
const RESERVED_FILES: usize = 96;

/// The number of parallel connections that a browser opens to load a page.
const CONNECTIONS_PER_BROWSER: usize = 6;

impl Limits {
    /// Raises the process's limit on open files to what a node with these settings can use, and
    /// logs a warning if the system allows fewer. Call it before starting the node.
    pub fn reserve_files(config: &Settings) {
        let wanted = Self::default().with_room_for(&config.mesh_policy());
        let needed = wanted.files_without_http() + wanted.inbound * CONNECTIONS_PER_BROWSER;
        let files = open_files::raise_limit(needed as u64);
        let allowed = wanted.clone().within_open_files(files).inbound;
        if allowed < wanted.inbound {
            tracing::warn!(
                "this system allows only {files} open files, so at most {allowed} pages and \
                 {allowed} peers can connect; for more, raise `ulimit -Hn` to {needed}"
            );
        }
    }

    /// Returns the maximum number of HTTP connections to the page. WebSockets do not count.
    pub fn http_connections(&self) -> usize {
        self.http_connections_within(open_files::limit())
    }

    /// Returns the maximum number of HTTP connections to the page from one source.
    pub fn http_connections_per_source(&self) -> usize {
        let share = (self.http_connections() / 4).max(CONNECTIONS_PER_BROWSER);
        share.min(self.inbound_per_source * CONNECTIONS_PER_BROWSER)
    }

    /// Lowers the limits for a process that may open `files`. Beyond the reserve, inbound peers and
    /// WebSockets each get up to a quarter, and outbound peers a tenth. HTTP gets the rest.
    pub(super) fn within_open_files(self, files: u64) -> Self {
        let available = saturating_usize(files).saturating_sub(RESERVED_FILES);
        let inbound = self.inbound.min((available / 4).max(2));
        Self {
            inbound,
            inbound_per_source: self.inbound_per_source.min(inbound / 2),
            dials: self.dials.min((available / 10).max(2)),
            ..self
        }
    }

    fn http_connections_within(&self, files: u64) -> usize {
        let left = saturating_usize(files).saturating_sub(self.files_without_http());
        // Limits that a program chose itself may leave nothing.
        let least = saturating_usize(files) / 4;
        left.max(least).min(self.inbound * CONNECTIONS_PER_BROWSER)
    }

    /// The limit on inbound connections applies to peers and to WebSockets separately.
    const fn files_without_http(&self) -> usize {
        RESERVED_FILES + 2 * self.inbound + self.dials
    }
}

fn saturating_usize(number: u64) -> usize {
    usize::try_from(number).unwrap_or(usize::MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The inbound, per-source, outbound and HTTP limits.
    fn limits_within(files: u64) -> [usize; 4] {
        let limits = Limits::default().within_open_files(files);
        let http = limits.http_connections_within(files);
        [limits.inbound, limits.inbound_per_source, limits.dials, http]
    }

    #[test]
    fn connections_never_use_the_reserve() {
        for files in 256..4096 {
            let [inbound, _, dials, http] = limits_within(files);
            assert!(2 * inbound + dials + http + RESERVED_FILES <= files as usize, "{files}");
        }
    }

    #[test]
    fn only_a_low_file_limit_lowers_the_defaults() {
        assert_eq!(limits_within(256), [40, 20, 16, 64]);
        assert_eq!(limits_within(2224), [256, 64, 80, 1536]);
        assert_eq!(limits_within(u64::MAX), [256, 64, 80, 1536]);
    }
}
