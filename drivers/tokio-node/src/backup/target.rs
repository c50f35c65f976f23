//! Backup locations: a directory, or `s3://S3_SCHEME/PREFIX`.

use std::path::{Path, PathBuf};

use bitcraps_host::config::{Settings, Source};
use bitcraps_store::backup::{Directory, Target};

pub(super) const S3_SCHEME: &str = "s3://";
/// The suggested fix for a remembered target that cannot be opened.
pub(crate) const OPEN_ADVICE: &str =
    "fix that and restart the node, or start it with --backup and another target, or --backup off";

/// An error from [`open`] or [`check`].
#[derive(Debug, thiserror::Error)]
pub enum TargetError {
    /// The location is in S3, but the crate was built without the `s3` feature.
    #[error(
        "{location} is in an S3 bucket, but this build has no S3 support; reinstall with: {}",
        crate::features::install_command("s3")
    )]
    NotBuilt {
        /// The location.
        location: String,
    },
    /// The string is not a valid S3 location.
    #[error("{location} is not s3://BUCKET or s3://BUCKET/PREFIX: {reason}")]
    InvalidLocation {
        /// The string.
        location: String,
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
        remedy = bitcraps_store::secret::remedy(.path),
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
        "no credentials for {location}: set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or write \
         access-key-id and secret-access-key to {path} (mode 600)",
        path = .path.display()
    )]
    NoKey {
        /// The location.
        location: String,
        /// The path of the credentials file.
        path: PathBuf,
    },
    /// `backup_every` is set, but the node has no target.
    #[error("backup_every: there is no backup target; add --backup DIR, or remove it ({origin})")]
    Missing {
        /// The source of that setting.
        origin: Source,
    },
}

/// Fails if the backup settings cannot take effect. A target that is only remembered is no setting:
/// it may come from another computer, and must not prevent a start.
pub fn check(config: &Settings) -> Result<(), TargetError> {
    if config.isolated.value || config.is_backup_off() {
        return Ok(());
    }
    if let Some(location) = &config.backup.value {
        return open(location, &config.data_dir.value).map(drop);
    }
    match &config.backup_every.source {
        Source::Default => Ok(()),
        _ if config.backup_target().is_some() => Ok(()),
        origin => Err(TargetError::Missing { origin: origin.clone() }),
    }
}

/// Opens the backup location `location`, without contacting the store. S3 credentials come from the
/// environment or from `s3.toml` in `data_dir`.
pub fn open(location: &str, data_dir: &Path) -> Result<Box<dyn Target>, TargetError> {
    if !location.starts_with(S3_SCHEME) {
        return Ok(Box::new(Directory::new(Path::new(location))));
    }
    #[cfg(feature = "s3")]
    return Ok(Box::new(super::bucket::Bucket::open(location, data_dir)?));
    #[cfg(not(feature = "s3"))]
    {
        // Only needed for S3 credentials.
        let _ = data_dir;
        Err(TargetError::NotBuilt { location: location.to_owned() })
    }
}
