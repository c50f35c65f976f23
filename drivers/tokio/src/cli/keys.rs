//! Opens or creates the node's identity, and asks for its passphrase.

use std::io::{self, IsTerminal as _};

use anyhow::{Context as _, bail};
use bitcraps_protocol::identity::ProofOfWork;
use bitcraps_store::Identity;
use bitcraps_store::data_dir::DataDir;
use bitcraps_store::identity::{IdentityError, Passphrase, given_passphrase, read_passphrase};
use zeroize::Zeroizing;

use super::args::NewPassphrase;
use super::exit::Usage;

/// Returns the passphrase of an encrypted identity, from the environment or a prompt. For an
/// identity that does not exist yet, only the environment is used.
pub(crate) fn passphrase(data_dir: &DataDir) -> anyhow::Result<Option<Passphrase>> {
    let given = unattended_passphrase(data_dir)?;
    let is_sealed =
        Identity::outside(data_dir.directory())?.is_some_and(|identity| identity.is_sealed);
    if given.is_some() || !is_sealed || !io::stdin().is_terminal() {
        return Ok(given);
    }
    Ok(Some(parse_zeroizing(read("Passphrase: ")?)?))
}

/// Like [`passphrase`], but never prompts.
pub(crate) fn unattended_passphrase(data_dir: &DataDir) -> anyhow::Result<Option<Passphrase>> {
    if Identity::outside(data_dir.directory())?.is_some_and(|outside| !outside.is_sealed) {
        return Ok(None);
    }
    Ok(given_passphrase()?)
}

/// Reads a new passphrase from a file, the environment (if `environment`) or a double prompt.
pub(crate) fn new_passphrase(new: &NewPassphrase, environment: bool) -> anyhow::Result<Passphrase> {
    if let Some(file) = &new.new_passphrase_file {
        return Ok(read_passphrase(file)?);
    }
    if environment && let Some(given) = given_passphrase()? {
        return Ok(given);
    }
    if !io::stdin().is_terminal() {
        bail!(Usage(
            "cannot prompt for the new passphrase without a terminal; use \
             --new-passphrase-file"
                .into(),
        ));
    }
    let first = read("New passphrase: ")?;
    let second = read("Repeat passphrase: ")?;
    if first != second {
        return Err(Usage("the passphrases do not match; nothing was changed".into()).into());
    }
    Ok(parse_zeroizing(first)?)
}

fn read(prompt: &str) -> anyhow::Result<Zeroizing<String>> {
    let typed = rpassword::prompt_password(prompt).context("cannot read the passphrase")?;
    Ok(Zeroizing::new(typed))
}

fn parse_zeroizing(text: Zeroizing<String>) -> Result<Passphrase, Usage> {
    Passphrase::new(text).map_err(|bad| Usage(bad.to_string()))
}

/// Loads or creates the identity, and returns whether it was created. Needs no network.
pub(crate) fn load_or_create(
    data_dir: &DataDir,
    passphrase: Option<&Passphrase>,
) -> Result<(Identity, bool), IdentityError> {
    Identity::load_or_create(data_dir.directory(), ProofOfWork::DEFAULT_BITS, passphrase)
}

pub(crate) fn outside(data_dir: &DataDir) -> anyhow::Result<bitcraps_store::identity::Outside> {
    Identity::outside(data_dir.directory())?.ok_or_else(|| no_identity(data_dir).into())
}

pub(crate) fn load(
    data_dir: &DataDir,
    passphrase: Option<&Passphrase>,
) -> anyhow::Result<Identity> {
    Identity::load(data_dir.directory(), passphrase)?.ok_or_else(|| no_identity(data_dir).into())
}

fn no_identity(data_dir: &DataDir) -> Usage {
    let directory = data_dir.directory().display();
    Usage(format!("there is no identity in {directory}; create one with: bitcraps key card"))
}

/// Loads the identity, if there is one and that needs no prompt.
pub(crate) fn unattended_identity(data_dir: &DataDir) -> anyhow::Result<Option<Identity>> {
    let passphrase = unattended_passphrase(data_dir)?;
    Ok(match Identity::outside(data_dir.directory())? {
        Some(own) if own.is_sealed && passphrase.is_none() => None,
        Some(_) | None => Identity::load(data_dir.directory(), passphrase.as_ref())?,
    })
}
