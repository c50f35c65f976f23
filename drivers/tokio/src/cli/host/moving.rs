//! `game export` and `game import`: moves a game to another computer in one gzipped tar file, with a
//! full backup and the files that backups omit.

use std::fs::{self, File};
use std::io::{self, Read as _};
use std::path::{Path, PathBuf};

use anyhow::{Context as _, bail, ensure};
use bitcraps_host::backup::{self, Catalog, Directory, Restore, Subject};
use bitcraps_host::lock::Lock;
use bitcraps_host::{Identity, files, journal};
use bitcraps_tokio::backup::unix_seconds;
use bitcraps_tokio::config::Config;
use bitcraps_tokio::data_dir::{DataDir, write_whole};
use flate2::Compression;
use flate2::read::GzDecoder;
use flate2::write::GzEncoder;
use serde_json::json;

use super::rescue;
use crate::cli::exit::{Unsafe, Usage};
use crate::cli::operate::backup::identity;
use crate::cli::output::{Output, grouped, plain};

/// The name of the first entry, which is empty.
const FORMAT: &str = "bitcraps-game-1";
/// The files that move with the backup. Settings, plugins and API tokens belong to the machine.
const FILES: [&str; 18] = [
    "identity",
    "genesis",
    "network-keys",
    "key-copies",
    "key-copies.off",
    "group-link",
    "group-terms",
    "invitations",
    "idempotency-keys",
    "milestone",
    "successors",
    "peers",
    "known-peers",
    "known-validators",
    "via",
    "via-roots",
    "ticket-gateways",
    "history.redb",
];

/// A directory for files in transit, which is removed on drop.
struct Staging(PathBuf);

pub(crate) fn export(config: &Config, file: &Path, output: Output) -> anyhow::Result<()> {
    let data_dir = DataDir::new(&config.data_dir.value);
    let home = data_dir.directory();
    let genesis = data_dir.genesis()?;
    let keypair = identity(&data_dir)?.keypair;
    if data_dir.moved_marker().exists() {
        bail!(Unsafe(format!(
            "this game was already exported. If it has not run elsewhere, delete {} and try again",
            data_dir.moved_marker().display()
        )));
    }
    rescue::check(config, &keypair, false)?;
    let _lock = Lock::take(home)?;
    let staging = Staging::new(home)?;
    let target = Directory::new(&staging.0);
    let subject = Subject::new(home, &genesis, &keypair);
    let mut catalog = Catalog::open(&target, subject.origin(), unix_seconds())?;
    let created = subject.create(&mut catalog, None)?;
    catalog.verify(&created, &keypair)?;

    let shown = file.display();
    let out = files::private().write(true).create_new(true).open(file);
    let out = out.map_err(|error| Usage(format!("cannot create {shown}: {error}")))?;
    let mut paths =
        [FORMAT, &created.name].map(|name| (name.to_owned(), staging.0.join(name))).to_vec();
    paths.extend(portable(home).filter(|(_, path)| path.exists()));
    if let Err(error) = fs::write(staging.0.join(FORMAT), []).and_then(|()| pack(out, &paths)) {
        // The write error matters more.
        let _ = files::remove_file(file);
        return Err(error).context(format!("cannot write {shown}"));
    }
    write_whole(&data_dir.moved_marker(), &[])?;
    let view = json!({ "file": shown.to_string(), "height": created.newest.0 });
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

pub(crate) fn import(data_dir: &DataDir, file: &Path, output: Output) -> anyhow::Result<()> {
    let home = data_dir.directory();
    let shown = file.display();
    let input = File::open(file).map_err(|error| Usage(format!("cannot read {shown}: {error}")))?;
    let _lock = Lock::take(home)?;
    let staging = Staging::new(home)?;
    unpack(input, &staging.0).map_err(|error| {
        Usage(format!(
            "cannot unpack {shown}: {error}; it must be a complete copy of an exported game"
        ))
    })?;
    let keypair = identity(&DataDir::new(&staging.0))?.keypair;
    let target = Directory::new(&staging.0);
    let chain = backup::list(&target)?.backups;
    let [last] = &chain[..] else { bail!(Usage(format!("{shown} has no backup of a game"))) };
    let verified = backup::verify((&target, &chain), &keypair)?;

    data_dir.check_network(last.origin.network)?;
    let own = Identity::outside(home)?.map(|outside| outside.address.peer);
    let journal = journal::directory(home);
    let is_unused = journal::is_unused(&journal)? && !data_dir.game_backups().exists();
    // A game may return to the directory that it left, and an interrupted import may be repeated.
    let is_free = is_unused || data_dir.moved_marker().exists();
    if !is_free || own.is_some_and(|own| own != keypair.peer()) {
        let home = home.display();
        bail!(Usage(format!("{home} already has a key or a game; choose another --data-dir")));
    }
    let Restore { lost_blocks, aside, .. } =
        Restore::plan(home, (&target, &chain), &keypair, true)?;
    if lost_blocks > 0 {
        bail!(Unsafe(format!(
            "{shown} lacks {lost_blocks} blocks of the game in {}",
            home.display()
        )));
    }
    write_whole(&data_dir.moved_marker(), &[])?;
    // Even at the same height, the old journal lacks the votes from the other computer.
    if let Some(aside) = aside {
        files::rename(&journal, aside)?;
    }
    for (name, path) in portable(home).filter(|(name, _)| staging.0.join(name).exists()) {
        files::create_subdirectory(path.parent().unwrap_or(home))?;
        files::rename(staging.0.join(name), path)?;
    }
    files::create_subdirectory(&data_dir.game_backups())?;
    files::rename(staging.0.join(&last.name), data_dir.game_backups().join(&last.name))?;
    let restored = rescue::recover(data_dir, &verified.genesis, &keypair, None, false)?;
    if restored.height.unwrap_or_default() != verified.height.0 {
        let text = "this directory has higher backups of the game; choose another --data-dir";
        bail!(Unsafe(text.into()));
    }
    files::remove_file(data_dir.moved_marker())?;
    let name = plain(&verified.genesis.name.to_string());
    output.answer(&json!({ "name": name, "height": verified.height.0 }), || {
        let height = grouped(verified.height.0);
        format!("imported \"{name}\" up to block {height}\n{}", restored.next_step())
    })
}

/// Returns the names in the archive and the paths of [`FILES`] and of the bots' keys.
fn portable(home: &Path) -> impl Iterator<Item = (String, PathBuf)> {
    let bot = |number| (format!("bot-{number}"), home.join(format!("bots/{number}/identity")));
    FILES.into_iter().map(|name| (name.to_owned(), home.join(name))).chain((1..=u8::MAX).map(bot))
}

fn pack(out: File, paths: &[(String, PathBuf)]) -> io::Result<()> {
    let mut archive = tar::Builder::new(GzEncoder::new(out, Compression::fast()));
    archive.sparse(false);
    for (name, path) in paths {
        archive.append_path_with_name(path, name)?;
    }
    files::sync_data(&archive.into_inner()?.finish()?)
}

/// Extracts the files. Only known names are accepted, so nothing is written outside `directory`.
fn unpack(input: File, directory: &Path) -> anyhow::Result<()> {
    let mut archive = tar::Archive::new(GzDecoder::new(input));
    let mut entries = archive.entries()?;
    let first = entries.next().context("it is empty")??;
    ensure!(&*first.path_bytes() == FORMAT.as_bytes(), "it has another format");
    for entry in entries {
        let mut entry = entry?;
        let name = String::from_utf8_lossy(&entry.path_bytes()).into_owned();
        let is_backup = name
            .strip_suffix(backup::EXTENSION)
            .is_some_and(|stem| stem.bytes().all(|byte| byte.is_ascii_hexdigit() || byte == b'-'));
        ensure!(
            is_backup || portable(directory).any(|(known, _)| known == name),
            "it contains an unknown file"
        );
        let mut out = files::private().write(true).create_new(true).open(directory.join(name))?;
        io::copy(&mut entry, &mut out)?;
        files::sync_data(&out)?;
    }
    // The checksum follows tar's padding.
    io::copy(&mut archive.into_inner().take(1 << 20), &mut io::sink())?;
    Ok(())
}

impl Staging {
    fn new(home: &Path) -> anyhow::Result<Self> {
        let path = home.join("move.unfinished");
        files::ignore_missing(files::remove_dir_all(&path))
            .and_then(|()| files::create_subdirectory(&path))
            .with_context(|| format!("cannot create {}", path.display()))?;
        Ok(Self(path))
    }
}

impl Drop for Staging {
    fn drop(&mut self) {
        // Otherwise the next move removes it.
        let _ = files::remove_dir_all(&self.0);
    }
}
