//! The endpoint and credentials of an S3-compatible store, from the standard `AWS_…` variables or
//! from `s3.toml` in the data directory, which only its owner may read.

use std::path::{Path, PathBuf};
use std::{fs, io};

use bitcraps_api::user_file;
use bitcraps_store::secret::exposed;
use serde::Deserialize;

use super::target::TargetError;

const FILE_NAME: &str = "s3.toml";

/// The settings of a store. Each is also an environment variable.
#[derive(Clone, Default, Deserialize)]
#[serde(rename_all = "kebab-case", deny_unknown_fields)]
pub(super) struct Settings {
    /// `AWS_ENDPOINT_URL`; defaults to Amazon S3.
    pub(super) endpoint: Option<String>,
    /// `AWS_REGION`.
    pub(super) region: Option<String>,
    /// `AWS_ACCESS_KEY_ID`.
    pub(super) access_key_id: Option<String>,
    /// `AWS_SECRET_ACCESS_KEY`.
    pub(super) secret_access_key: Option<String>,
    /// `AWS_SESSION_TOKEN`, for temporary credentials.
    pub(super) session_token: Option<String>,
}

pub(super) fn path(data_dir: &Path) -> PathBuf {
    data_dir.join(FILE_NAME)
}

impl Settings {
    /// Loads the settings; environment variables take precedence over the file.
    pub(super) fn load(
        data_dir: &Path,
        variable: impl Fn(&str) -> Option<String>,
    ) -> Result<Self, TargetError> {
        let file = Self::read(&path(data_dir))?.unwrap_or_default();
        let set = |name: &str| variable(name).filter(|value| !value.is_empty());
        let secret = |name: &str| match (set(name), set(&format!("{name}_FILE"))) {
            (None, Some(path)) => read_secret(Path::new(&path)).map(Some),
            (value, _) => Ok(value),
        };
        // Never combine a key from the environment with a token from the file.
        let key = secret("AWS_ACCESS_KEY_ID")?.zip(secret("AWS_SECRET_ACCESS_KEY")?);
        let (id, secret, token) = match key {
            Some((id, key)) => (Some(id), Some(key), secret("AWS_SESSION_TOKEN")?),
            None => (file.access_key_id, file.secret_access_key, file.session_token),
        };
        Ok(Self {
            endpoint: set("AWS_ENDPOINT_URL").or(file.endpoint),
            region: set("AWS_REGION").or(file.region),
            access_key_id: id,
            secret_access_key: secret,
            session_token: token,
        })
    }

    fn read(path: &Path) -> Result<Option<Self>, TargetError> {
        if matches!(path.try_exists(), Ok(false)) {
            return Ok(None);
        }
        let settings = |reason: String| TargetError::Settings { path: path.to_owned(), reason };
        let text = read_secret(path)?;
        // The error's `Display` output would quote the line, which may hold a secret.
        let read = toml::from_str(&text).map_err(|error| settings(error.message().into()))?;
        Ok(Some(read))
    }
}

/// Reads a file, failing if other users can read it.
fn read_secret(path: &Path) -> Result<String, TargetError> {
    let failed = |error: io::Error| TargetError::Settings {
        path: path.to_owned(),
        reason: error.to_string(),
    };
    let metadata = fs::metadata(path).map_err(failed)?;
    if let Some(mode) = exposed(path, &metadata) {
        return Err(TargetError::Exposed { path: path.to_owned(), mode });
    }
    let text = user_file::read_text(path, user_file::TEXT_BYTES).map_err(|it| failed(it.cause))?;
    Ok(text.trim_end().to_owned())
}

#[cfg(all(test, unix))]
mod tests {
    use std::os::unix::fs::PermissionsExt as _;

    use super::*;

    #[test]
    fn environment_overrides_the_file_which_must_be_private() {
        let directory = tempfile::tempdir().unwrap();
        let file = path(directory.path());
        let load = |variables: &[(&str, &str)]| {
            let found = |name: &str| {
                let known = variables.iter().find(|(known, _)| *known == name);
                known.map(|(_, value)| (*value).to_owned())
            };
            let loaded = Settings::load(directory.path(), found)?;
            let Settings { endpoint, region, access_key_id, secret_access_key, session_token } =
                loaded;
            Ok::<_, TargetError>(
                [endpoint, region, access_key_id, secret_access_key, session_token]
                    .map(Option::unwrap_or_default),
            )
        };
        assert_eq!(load(&[]).unwrap(), ["", "", "", "", ""]);
        let text = "endpoint = 'http://h:1'\naccess-key-id = 'i'\nsecret-access-key = 's'\n\
                    session-token = 't'\n";
        fs::write(&file, text).unwrap();
        fs::set_permissions(&file, fs::Permissions::from_mode(0o640)).unwrap();
        assert!(matches!(load(&[]), Err(TargetError::Exposed { mode: 0o640, .. })));
        fs::set_permissions(&file, fs::Permissions::from_mode(0o600)).unwrap();
        assert_eq!(load(&[]).unwrap(), ["http://h:1", "", "i", "s", "t"]);
        let key = [("AWS_ACCESS_KEY_ID", "I"), ("AWS_SECRET_ACCESS_KEY", "S"), ("AWS_REGION", "R")];
        assert_eq!(load(&key).unwrap(), ["http://h:1", "R", "I", "S", ""]);
        assert_eq!(load(&key[..1]).unwrap(), ["http://h:1", "", "i", "s", "t"], "half a key");
        let secret = directory.path().join("secret");
        fs::write(&secret, "F\n").unwrap();
        fs::set_permissions(&secret, fs::Permissions::from_mode(0o600)).unwrap();
        let named = secret.display().to_string();
        let in_file = [("AWS_ACCESS_KEY_ID", "I"), ("AWS_SECRET_ACCESS_KEY_FILE", &named)];
        assert_eq!(load(&in_file).unwrap(), ["http://h:1", "", "I", "F", ""]);
        fs::write(&file, "secret-key = 'very secret'").unwrap();
        let refused = load(&[]).unwrap_err().to_string();
        assert!(refused.contains("secret-key") && !refused.contains("very"), "{refused}");
    }
}
