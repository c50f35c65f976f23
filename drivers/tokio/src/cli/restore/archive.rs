//! The file of `game export`: a gzipped tar archive with a full backup and the identity.

use std::fs::File;
use std::io::{self, Read, Write as _};
use std::path::{Path, PathBuf};

use anyhow::{Context as _, bail, ensure};
use bitcraps_protocol::identity::{Keypair, PeerId};
use bitcraps_store::data_dir::{DataDir, DataDirError};
use bitcraps_store::identity::IdentityError;
use bitcraps_store::rescue::{ImportError, Imported, Staging, portable};
use bitcraps_store::{Identity, backup, files};
use bitcraps_tokio_node::backup::unix_seconds;
use flate2::Compression;
use flate2::read::GzDecoder;
use flate2::write::GzEncoder;

use super::advice::{self, identity};
use crate::cli::exit::{Unsafe, Usage};
use crate::cli::keys::unattended_identity;
use crate::cli::output::{aside, quantity};

/// Imports `file` into `destination`. The key in `home`, the command's data directory, can open it.
pub(crate) fn import_into(
    destination: &DataDir,
    home: &DataDir,
    file: &Path,
) -> anyhow::Result<(Keypair, Imported)> {
    let shown = file.display();
    let input = File::open(file).map_err(|error| Usage(format!("cannot read {shown}: {error}")))?;
    let staging = Staging::new(destination)?;
    unpack(input, staging.path()).map_err(|error| match error.is::<DataDirError>() {
        true => error,
        false => Usage(format!(
            "cannot unpack {shown}: {error}; it must be a complete copy of an exported game"
        ))
        .into(),
    })?;
    let keypair = unseal(&DataDir::new(staging.path()), home, &shown.to_string())?;
    let own = peer_in(destination)?;
    match staging.import(&keypair, own, unix_seconds()) {
        Ok(imported) => Ok((keypair, imported)),
        Err(error) => Err(refusal(error, file, home, keypair.peer())),
    }
}

/// Opens the identity in `copy`, a temporary directory with files from `place`. Without its
/// passphrase, the same key in `home` serves; the copy is then removed, so that it cannot replace that.
pub(crate) fn unseal(copy: &DataDir, home: &DataDir, place: &str) -> anyhow::Result<Keypair> {
    if let Ok(Some(identity)) = unattended_identity(copy) {
        return Ok(identity.keypair);
    }
    let peer = peer_in(copy)?.ok_or_else(|| Usage(format!("{place} has no identity")))?;
    let has_same_key = peer_in(home)? == Some(peer);
    let own_key = || {
        let keypair = identity(home)?.keypair;
        files::remove_file(copy.directory().join("identity"))?;
        Ok(keypair)
    };
    if has_same_key && matches!(unattended_identity(home), Ok(Some(_))) {
        return own_key();
    }
    let error = match identity(copy) {
        Ok(identity) => return Ok(identity.keypair),
        Err(error) => error,
    };
    let cause = match error.downcast_ref() {
        Some(IdentityError::NeedsPassphrase { .. }) => {
            "has a passphrase: set BITCRAPS_PASSPHRASE, or run this in a terminal"
        }
        Some(IdentityError::WrongPassphrase { .. }) => "has another passphrase",
        _ => return Err(error),
    };
    if has_same_key {
        aside(&format!("the key in {place} {cause}; trying this computer's copy of it"));
        return own_key();
    }
    let steps = advice::guide(home).locked_source(peer, place);
    bail!(Usage(format!("the key in {place} {cause}.\n{steps}")))
}

fn peer_in(data_dir: &DataDir) -> Result<Option<PeerId>, IdentityError> {
    Ok(Identity::outside(data_dir.directory())?.map(|outside| outside.address.peer))
}

/// Returns the error for a `file` whose game, that of `peer`, does not fit into `home`.
pub(crate) fn occupied(home: &DataDir, file: &Path, peer: PeerId) -> anyhow::Error {
    let (directory, file) = (home.directory().display(), file.to_string_lossy());
    let cause = format!("{directory} already has a key or a game, and {file} does not continue it");
    let text = match peer_in(home) {
        Ok(Some(own)) if own != peer => {
            format!("{cause}.\n{}", advice::guide(home).other_source(peer, &file))
        }
        Ok(_) | Err(_) => format!("{cause}; choose another --data-dir"),
    };
    Usage(text).into()
}

fn refusal(error: ImportError, path: &Path, data_dir: &DataDir, peer: PeerId) -> anyhow::Error {
    let file = path.display();
    let home = data_dir.directory().display();
    match error {
        ImportError::NoBackup => Usage(format!("{file} has no backup of a game")).into(),
        ImportError::Occupied => occupied(data_dir, path, peer),
        ImportError::DataDir(error @ DataDirError::OtherNetwork { .. }) => {
            let steps = advice::guide(data_dir).other_source(peer, &file.to_string());
            advice::with_step(error.into(), &steps)
        }
        ImportError::Outdated(blocks) => Unsafe(format!(
            "{file} lacks {} of the game in {home}. Export the game where it was last \
             played, and import that new file",
            quantity(blocks, "block")
        ))
        .into(),
        ImportError::DataDir(error) => error.into(),
        ImportError::Unusable(error) => error.into(),
    }
}

pub(crate) fn pack(out: File, paths: &[(String, PathBuf)]) -> io::Result<()> {
    let mut archive = tar::Builder::new(GzEncoder::new(out, Compression::fast()));
    archive.sparse(false);
    for (name, path) in paths {
        archive.append_path_with_name(path, name)?;
    }
    files::sync_data(&archive.into_inner()?.finish()?)
}

/// Extracts the files. Only known names are accepted, so nothing is written outside `directory`. A
/// [`DataDirError`] is the disk's fault, and any other error the archive's.
fn unpack(input: File, directory: &Path) -> anyhow::Result<()> {
    let mut archive = tar::Archive::new(GzDecoder::new(input));
    let mut entries = archive.entries()?;
    let first = entries.next().context("it is empty")??;
    let format = Staging::FORMATS.into_iter().find(|name| &*first.path_bytes() == name.as_bytes());
    let format = format.context("it has another format, perhaps of a later release")?;
    extract(first, &directory.join(format))?;
    for entry in entries {
        let entry = entry?;
        let name = String::from_utf8_lossy(&entry.path_bytes()).into_owned();
        let is_backup = name
            .strip_suffix(backup::EXTENSION)
            .is_some_and(|stem| stem.bytes().all(|byte| byte.is_ascii_hexdigit() || byte == b'-'));
        ensure!(
            is_backup || portable(directory).any(|(known, _)| known == name),
            "it contains an unknown file"
        );
        let path = directory.join(name);
        ensure!(!path.exists(), "it contains a file twice");
        extract(entry, &path)?;
    }
    // The checksum follows tar's padding.
    io::copy(&mut archive.into_inner().take(1 << 20), &mut io::sink())?;
    Ok(())
}

/// Like [`io::copy`] into a new file, but tells write errors from read errors.
fn extract(mut entry: impl Read, path: &Path) -> anyhow::Result<()> {
    let failed = |source| DataDirError::Io { path: path.to_owned(), source };
    let mut out = files::private().write(true).create_new(true).open(path).map_err(failed)?;
    let mut buffer = vec![0; 64 << 10];
    loop {
        match entry.read(&mut buffer)? {
            0 => return Ok(files::sync_data(&out).map_err(failed)?),
            count => out.write_all(&buffer[..count]).map_err(failed)?,
        }
    }
}
