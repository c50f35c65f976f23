//! The power cuts of `dev --chaos power`.

use std::fs;
use std::path::{Path, PathBuf};

use anyhow::Context as _;
use bitcraps_protocol::collections::SortedMap;
use bitcraps_protocol::rng::Rng;
use bitcraps_store::files::crash::Trace;
use bitcraps_store::journal;

use super::members::LOG_NAME;

/// The traces of the data directories whose power can be cut. Windows has none.
pub(super) struct Disks(SortedMap<PathBuf, Trace>);

impl Disks {
    /// Starts to trace `directories`, whose nodes must not be running yet.
    pub(super) fn trace(directories: &[PathBuf]) -> anyhow::Result<Self> {
        let mut disks = Self(SortedMap::new());
        directories.iter().filter(|_| cfg!(unix)).try_for_each(|it| disks.begin(it))?;
        Ok(disks)
    }

    /// Damages the unsynced files of the killed node in `directory`. Returns the bytes lost.
    pub(super) fn cut_power(&mut self, directory: &Path, seed: [u8; 32]) -> anyhow::Result<u64> {
        let mut rng = Rng::new(seed);
        // The journal must also survive garbage, which the model does not produce.
        let mut lost = journal::cut_power(&journal::directory(directory), |most| rng.below(most))?;
        if let Some(state) = self.0.remove(directory).map(|mut trace| trace.draw(&mut rng)) {
            // The log is kept whole, because it explains a failed run.
            let log = fs::read(directory.join(LOG_NAME))?;
            fs::remove_file(directory.join(LOG_NAME))?;
            lost += state?.write_to(directory)?;
            fs::write(directory.join(LOG_NAME), log)?;
            self.begin(directory)?;
        }
        Ok(lost)
    }

    fn begin(&mut self, directory: &Path) -> anyhow::Result<()> {
        let trace = Trace::begin(directory)
            .with_context(|| format!("cannot record the writes to {}", directory.display()))?;
        self.0.insert(directory.to_owned(), trace);
        Ok(())
    }
}
