//! Backup locations: a directory, or `s3://S3_SCHEME/PREFIX`.

use std::path::{Path, PathBuf};

use bitcraps_host::backup::Directory;
pub use bitcraps_host::backup::Target;

pub(super) const S3_SCHEME: &str = "s3://";

/// An error from [`open`].
#[derive(Debug, thiserror::Error)]
pub enum TargetError {
    /// The location is in S3, but the crate was built without the `s3` feature.
    #[error(
        "{place} is in an S3 bucket, but this build has no S3 support; reinstall with: {}",
        crate::features::install_command("s3")
    )]
    NotBuilt {
        /// The location.
        #[doc(alias = "location")]
        place: String,
    },
    /// The string is not a valid S3 location.
    #[error("{place} is not s3://BUCKET or s3://BUCKET/PREFIX: {reason}")]
    #[doc(alias = "InvalidLocation")]
    NotPlace {
        /// The string.
        #[doc(alias = "location")]
        place: String,
        /// The reason it is invalid.
        reason: String,
    },
    /// The credentials file is unreadable or malformed.
    #[error("{path}: {reason}", path = .path.display())]
    Settings {
        /// The file's path.
        path: PathBuf,
        /// The reason, which never quotes the file's contents.
        reason: String,
    },
    /// The credentials file is readable by other users.
    #[error(
        "{path} is readable by other users (mode {mode:o}); if nobody has read it, {remedy}",
        remedy = bitcraps_host::secret::remedy(.path),
        path = .path.display()
    )]
    Exposed {
        /// The file's path.
        path: PathBuf,
        /// The file's permission bits.
        mode: u32,
    },
    /// No credentials are configured for the store.
    #[error(
        "no credentials for {place}: set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or write \
         access-key-id and secret-access-key to {path} (mode 600)",
        path = .path.display()
    )]
    NoKey {
        /// The location.
        #[doc(alias = "location")]
        place: String,
        /// The path of the credentials file.
        path: PathBuf,
    },
}

/// Opens the backup location `place`, without contacting the store. S3 credentials come from the
/// environment or from `s3.toml` in `data_dir`.
pub fn open(place: &str, data_dir: &Path) -> Result<Box<dyn Target>, TargetError> {
    if !place.starts_with(S3_SCHEME) {
        return Ok(Box::new(Directory::new(Path::new(place))));
    }
    #[cfg(feature = "s3")]
    return Ok(Box::new(super::bucket::Bucket::open(place, data_dir)?));
    #[cfg(not(feature = "s3"))]
    {
        // Only needed for S3 credentials.
        let _ = data_dir;
        Err(TargetError::NotBuilt { place: place.to_owned() })
    }
}
