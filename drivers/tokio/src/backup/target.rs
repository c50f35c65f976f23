//! Places for backups, as people write them: a directory, or `s3://BUCKET/PREFIX`.

use std::path::{Path, PathBuf};

use bitcraps_host::backup::Directory;
pub use bitcraps_host::backup::Target;

/// The prefix of places in a bucket.
pub(super) const BUCKET: &str = "s3://";

/// Why a place for backups cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum TargetError {
    /// The place is in a bucket, and the program was built without the feature `s3`.
    #[error(
        "{place} is in an S3 bucket, and this program was built without S3; install it with: \
         cargo install --path drivers/tokio --features s3"
    )]
    NotBuilt {
        /// The place.
        place: String,
    },
    /// The text does not name a place in a bucket.
    #[error("{place} is not s3://BUCKET or s3://BUCKET/PREFIX: {reason}")]
    NotPlace {
        /// The text.
        place: String,
        /// What is wrong with it.
        reason: String,
    },
    /// The file with the store's credentials cannot be used.
    #[error("{path}: {reason}", path = .path.display())]
    Settings {
        /// The file.
        path: PathBuf,
        /// What is wrong with it. Never quotes the file.
        reason: String,
    },
    /// The file with the store's credentials can be read by other users.
    #[error(
        "{path} can be read by others (mode {mode:o}); if nobody has read it, run: chmod 600 \
         {path}",
        path = .path.display()
    )]
    Exposed {
        /// The file.
        path: PathBuf,
        /// Its permission bits.
        mode: u32,
    },
    /// There are no credentials for the store.
    #[error(
        "no credentials for {place}: set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or write \
         access-key-id and secret-access-key into {path} (mode 600)",
        path = .path.display()
    )]
    NoKey {
        /// The place.
        place: String,
        /// The file that could hold them.
        path: PathBuf,
    },
}

/// Opens the place called `place`. The credentials of a bucket come from the environment, or from
/// `s3.toml` in `data_dir`. Does not contact the store yet.
pub fn open(place: &str, data_dir: &Path) -> Result<Box<dyn Target>, TargetError> {
    if !place.starts_with(BUCKET) {
        return Ok(Box::new(Directory::new(Path::new(place))));
    }
    #[cfg(feature = "s3")]
    return Ok(Box::new(super::bucket::Bucket::open(place, data_dir)?));
    #[cfg(not(feature = "s3"))]
    {
        // Where its key would be.
        let _ = data_dir;
        Err(TargetError::NotBuilt { place: place.to_owned() })
    }
}
