//! The last `--first-rules`, so that a founder keeps to it if it restarts before the first block.

use crate::data_dir::{DataDir, DataDirError};

/// The file that holds a version or `auto`.
pub const FILE: &str = "first-rules";

impl DataDir {
    /// The only rules with which this validator starts a network, if they were named.
    #[doc(hidden)]
    pub fn first_rules(&self) -> Result<Option<u32>, DataDirError> {
        Ok(self.read(FILE)?.and_then(|text| text.trim().parse().ok()))
    }

    /// Sets [`first_rules`](Self::first_rules) for all later starts.
    #[doc(hidden)]
    pub fn set_first_rules(&self, version: Option<u32>) -> Result<(), DataDirError> {
        let line = version.map_or_else(|| "auto\n".to_owned(), |version| format!("{version}\n"));
        self.write(FILE, line.as_bytes())
    }
}
