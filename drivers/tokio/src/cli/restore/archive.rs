//! `game export` and `game import`: moves a game to another computer in one gzipped tar file, with a
//! full backup and the files that are not in the chain.

use std::fs::File;
use std::io::{self, Read, Write as _};
use std::path::{Path, PathBuf};

use anyhow::{Context as _, bail, ensure};
use bitcraps_host::data_dir::layout;
use bitcraps_host::identity::IdentityError;
use bitcraps_host::lock::Lock;
use bitcraps_host::rescue::{ImportError, Imported, Key, RestoreSource, Staging, Start, portable};
use bitcraps_host::{Identity, backup, files};
use bitcraps_protocol::identity::{Keypair, PeerId};
use bitcraps_tokio::backup::unix_seconds;
use bitcraps_tokio::config::Settings;
use bitcraps_tokio::data_dir::{DataDir, DataDirError};
use flate2::Compression;
use flate2::read::GzDecoder;
use flate2::write::GzEncoder;
use serde_json::json;

use super::advice;
use crate::cli::commands::operate::backup::{identity, unattended_identity};
use crate::cli::exit::{Unsafe, Usage};
use crate::cli::output::{Output, aside, grouped, plain, quantity};

const OWN_EXPORT: &str = "warning: this file has the game as it left this computer. If it has been \
    played elsewhere since, do not start it here, which would undo those nights: export it there, \
    and import that new file first";

pub(crate) fn export(
    config: &Settings,
    file: &Path,
    encrypt: bool,
    output: Output,
) -> anyhow::Result<()> {
    let data_dir = DataDir::new(&config.data_dir.value);
    advice::check_move(config)?;
    let genesis = data_dir.genesis()?;
    let keypair = identity(&data_dir)?.keypair;
    let _lock = Lock::take(data_dir.directory())?;
    let start = Start { hosts: true, accepts_loss: false };
    advice::warn(&advice::consult(config, |guide| guide.check_start(&keypair, start))?);
    let is_sealed = Identity::outside(data_dir.directory())?.is_some_and(|key| key.is_sealed);
    ensure!(
        is_sealed || !encrypt,
        Usage("--encrypt needs a key with a passphrase; set one with: bitcraps key seal".into())
    );
    let staging = Staging::new(&data_dir)?;
    let export = if encrypt { Staging::export_encrypted } else { Staging::export };
    let (created, paths) = export(&staging, &genesis, &keypair, unix_seconds())?;

    let shown = file.display();
    let out = match files::private().write(true).create_new(true).open(file) {
        Err(error) if !files::is_full(error.kind()) => {
            bail!(Usage(format!("cannot create {shown}: {error}")))
        }
        out => out.with_context(|| format!("cannot create {shown}"))?,
    };
    if let Err(error) = pack(out, &paths).and_then(|()| files::sync_name(file)) {
        // The write error matters more.
        let _ = files::remove_file(file);
        return Err(error).context(format!("cannot write {shown}"));
    }
    staging.finish_export()?;
    if !config.remove_dealers.value && data_dir.removes_dealers().unwrap_or(true) {
        aside(
            "note: settings do not move: start once with --remove-dealers off on the new computer",
        );
    }
    if encrypt {
        aside(
            "note: your passphrase protects the keys in the file, but not the history of play. The \
             import needs that passphrase, and a release after 0.5.0. For an older one, run \
             `game restore --take-back` here, and export again without --encrypt",
        );
        for (name, _) in paths.iter().filter(|(name, _)| layout::is_unsealed_secret(name)) {
            aside(&format!("warning: the secret file {name} is too large, and is not encrypted"));
        }
    } else if is_sealed {
        aside(
            "warning: your passphrase protects only your key, not the game's other secrets in the \
             file. To protect those too, delete it, run `game restore --take-back`, and export \
             again with --encrypt",
        );
    }
    let view =
        json!({ "file": shown.to_string(), "height": created.newest.0, "encrypted": encrypt });
    output.answer(&view, || {
        format!(
            "exported \"{}\" up to block {} to {shown}; it no longer starts on this computer\nThe \
             file holds your key: keep it private. On the new computer, run \"bitcraps game import \
             FILE\".",
            plain(&genesis.name.to_string()),
            grouped(created.newest.0)
        )
    })
}

pub(crate) fn import(config: &Settings, file: &Path, output: Output) -> anyhow::Result<()> {
    let data_dir = DataDir::new(&config.data_dir.value);
    if file.is_dir() || file.is_file() && RestoreSource::is_backup(file) {
        let step = advice::guide(&data_dir).restore_from(&file.to_string_lossy());
        let kind = if file.is_dir() { "folder" } else { "backup" };
        bail!(Usage(format!("{} is a {kind}, and not an export.\n{step}", file.display())));
    }
    advice::consult(config, |guide| guide.complete_set_aside())?;
    let _lock = Lock::take(data_dir.directory())?;
    let (keypair, Imported { genesis, height, is_own_export }) =
        import_into(&data_dir, &data_dir, file)?;
    if is_own_export {
        aside(OWN_EXPORT);
    }
    let next = advice::consult(config, |guide| guide.next(Key::Open(&keypair)))?;
    advice::warn(&next.warnings);
    let name = plain(&genesis.name.to_string());
    output.answer(&json!({ "name": name, "height": height.0, "next": next.to_string() }), || {
        let height = grouped(height.0);
        format!("imported \"{name}\" up to block {height}\n{next}")
    })
}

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

fn pack(out: File, paths: &[(String, PathBuf)]) -> io::Result<()> {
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
