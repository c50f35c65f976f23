//! Passphrases from the environment, for programs without a terminal.

use std::env;
use std::path::PathBuf;

use zeroize::Zeroizing;

use super::{BadPassphrase, IdentityError, Passphrase, read_passphrase};
use crate::tilde::{HOME_VARIABLE, expand};

/// The variable with the passphrase.
const VARIABLE: &str = "BITCRAPS_PASSPHRASE";
/// The variable with the path of a passphrase file.
const FILE_VARIABLE: &str = "BITCRAPS_PASSPHRASE_FILE";

/// An error reading the passphrase from the environment.
#[derive(Debug, thiserror::Error)]
pub enum GivenError {
    /// The passphrase file cannot be used.
    #[error(transparent)]
    File(#[from] IdentityError),
    /// The variable is not valid UTF-8.
    #[error("{VARIABLE} is not valid UTF-8")]
    NotText,
    /// The variable does not contain a valid passphrase.
    #[error(transparent)]
    Bad(#[from] BadPassphrase),
}

/// Reads the passphrase from the file named by `BITCRAPS_PASSPHRASE_FILE`, or else from
/// `BITCRAPS_PASSPHRASE`. Returns `None` if neither is set.
pub fn given_passphrase() -> Result<Option<Passphrase>, GivenError> {
    let given = |name| env::var_os(name).filter(|value| !value.is_empty());
    if let Some(path) = given(FILE_VARIABLE) {
        let path = PathBuf::from(path);
        let home = given(HOME_VARIABLE).map(PathBuf::from);
        // A path that cannot be expanded fails to open, with an error that names it.
        let path = expand(&path, home.as_deref()).unwrap_or(path);
        return Ok(Some(read_passphrase(&path)?));
    }
    let Some(text) = given(VARIABLE) else { return Ok(None) };
    let text = text.into_string().map_err(|_| GivenError::NotText)?;
    Ok(Some(Passphrase::new(Zeroizing::new(text))?))
}
