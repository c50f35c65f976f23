//! The last `--remove-dealers`: whether a validator removes a faulty dealer by itself.

use crate::data_dir::{DataDir, DataDirError};

/// The file that holds `on` or `off`.
pub const FILE: &str = "remove-dealers";

impl DataDir {
    /// Whether the node votes by itself to remove a dealer that has frozen a roll. It does unless
    /// that was turned off.
    #[doc(hidden)]
    pub fn removes_dealers(&self) -> Result<bool, DataDirError> {
        Ok(self.read(FILE)?.is_none_or(|text| text.trim() != "off"))
    }

    /// Sets [`removes_dealers`](Self::removes_dealers) for all later starts.
    #[doc(hidden)]
    pub fn set_removes_dealers(&self, removes: bool) -> Result<(), DataDirError> {
        self.write(FILE, if removes { b"on\n" } else { b"off\n" })
    }
}
