//! `game export` and `game import`: moves a game to another computer in one gzipped tar file, with a
//! full backup and the files that are not in the chain.

use std::fs::File;
use std::io::{self, Read, Write as _};
use std::path::{Path, PathBuf};

use anyhow::{Context as _, bail, ensure};
use bitcraps_host::data_dir::layout;
use bitcraps_host::lock::Lock;
use bitcraps_host::rescue::{ImportError, Imported, Key, Staging, Start, portable};
use bitcraps_host::{Identity, backup, files};
use bitcraps_tokio::backup::unix_seconds;
use bitcraps_tokio::config::Settings;
use bitcraps_tokio::data_dir::{DataDir, DataDirError};
use flate2::Compression;
use flate2::read::GzDecoder;
use flate2::write::GzEncoder;
use serde_json::json;

use super::advice;
use crate::cli::exit::{Unsafe, Usage};
use crate::cli::operate::backup::identity;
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
    if let Err(error) = pack(out, &paths) {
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
    let home = data_dir.directory();
    let shown = file.display();
    let input = File::open(file).map_err(|error| Usage(format!("cannot read {shown}: {error}")))?;
    let _lock = Lock::take(home)?;
    let staging = Staging::new(&data_dir)?;
    unpack(input, staging.path()).map_err(|error| match error.is::<DataDirError>() {
        true => error,
        false => Usage(format!(
            "cannot unpack {shown}: {error}; it must be a complete copy of an exported game"
        ))
        .into(),
    })?;
    let keypair = identity(&DataDir::new(staging.path()))?.keypair;
    let own = Identity::outside(home)?.map(|outside| outside.address.peer);
    let imported = staging.import(&keypair, own, unix_seconds());
    let Imported { genesis, height, is_own_export } =
        imported.map_err(|error| refusal(error, file, home))?;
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

fn refusal(error: ImportError, file: &Path, home: &Path) -> anyhow::Error {
    let file = file.display();
    let home = home.display();
    match error {
        ImportError::NoBackup => Usage(format!("{file} has no backup of a game")).into(),
        ImportError::Occupied => Usage(format!(
            "{home} already has a key or a game, and {file} does not continue it; choose another \
             --data-dir"
        ))
        .into(),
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
