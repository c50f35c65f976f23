//! Passphrases from the environment, for programs without a terminal.

use std::env;
use std::path::PathBuf;

use zeroize::Zeroizing;

use super::{BadPassphrase, IdentityError, Passphrase, read_passphrase};
use crate::tilde::expand;

/// The variable with the passphrase.
const VARIABLE: &str = "BITCRAPS_PASSPHRASE";
/// The variable with the path of a passphrase file.
const FILE_VARIABLE: &str = "BITCRAPS_PASSPHRASE_FILE";

/// Why there is no usable passphrase in the environment.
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

/// The passphrase from the file named by `BITCRAPS_PASSPHRASE_FILE`, or else from
/// `BITCRAPS_PASSPHRASE`; `None` if neither is set.
pub fn given_passphrase() -> Result<Option<Passphrase>, GivenError> {
    let given = |name| env::var_os(name).filter(|value| !value.is_empty());
    if let Some(path) = given(FILE_VARIABLE) {
        let path = PathBuf::from(path);
        let home = given("HOME").map(PathBuf::from);
        // What cannot be expanded is not found either, and the error names it.
        let path = expand(&path, home.as_deref()).unwrap_or(path);
        return Ok(Some(read_passphrase(&path)?));
    }
    let Some(text) = given(VARIABLE) else { return Ok(None) };
    let text = text.into_string().map_err(|_| GivenError::NotText)?;
    Ok(Some(Passphrase::new(Zeroizing::new(text))?))
}
