//! `backup …`: creates, lists, verifies, restores and prunes backups.

use bitcraps_host::backup::{self, Backup, BackupError, Listing, Target};
use bitcraps_host::lock::Lock;
use bitcraps_host::{Identity, exit};
use bitcraps_protocol::block::Height;
use bitcraps_tokio::backup::{Source, Verified, hours_ago, target, unix_seconds, verify};
use bitcraps_tokio::config::Config;
use bitcraps_tokio::data_dir::DataDir;
use serde::Serialize;

use super::key;
use crate::cli::args::{Backup as Command, BackupTarget};
use crate::cli::exit::{No, Usage};
use crate::cli::output::{Output, aside, grouped};

#[derive(Debug, Serialize)]
struct View {
    name: String,
    created: u64,
    /// Whether it covers everything up to `height`, not only the blocks after `after`.
    full: bool,
    after: u64,
    height: u64,
    bytes: u64,
    network: String,
    peer: String,
}

#[derive(Debug, Serialize)]
struct PrunedView {
    removed: Vec<View>,
    /// Leftovers of incomplete backups.
    unfinished: Vec<String>,
}

#[derive(Debug, Serialize)]
struct VerifiedView {
    backup: String,
    files: usize,
    height: u64,
    state_root: String,
    restored: bool,
}

pub(crate) fn run(config: &Config, command: Command, output: Output) -> anyhow::Result<()> {
    let data_dir = DataDir::new(&config.data_dir.value);
    match command {
        Command::Create { target, full, dry_run } => {
            let target = target_of(config, &target)?;
            let source = source(&data_dir)?;
            if dry_run {
                let since = source.newest(&*target)?.filter(|_| !full).map(|before| before.newest);
                let what = since.map_or("everything".into(), |height| {
                    format!("everything after height {height}")
                });
                let to = target.place();
                return Ok(output.words(&format!("would back up {what} to {to}"))?);
            }
            let created = source.create(&*target, full)?;
            output.answer(&View::of(&created), || View::of(&created).words())
        }
        Command::List { target } => {
            let Listing { backups, unreadable } = backup::list(&*target_of(config, &target)?)?;
            let views: Vec<View> = backups.iter().map(View::of).collect();
            let words = || views.iter().map(|view| view.words() + "\n").collect::<String>();
            output.answer(&views, words)?;
            all_readable(&unreadable)
        }
        Command::Verify { target, name } => {
            let target = target_of(config, &target)?;
            let (chain, identity) = chain_of(&data_dir, &*target, name.as_deref())?;
            let verified = verify((&*target, &chain), &identity.keypair)?;
            if let Err(error) = data_dir.note_verified(unix_seconds()) {
                aside(&format!("warning: cannot record the verification for metrics: {error}"));
            }
            print_verified(&chain, &verified, false, output)
        }
        Command::Restore { target, name, dry_run } => {
            let target = target_of(config, &target)?;
            let (chain, identity) = chain_of(&data_dir, &*target, name.as_deref())?;
            let _lock = Lock::take(data_dir.directory())?;
            let verified = verify((&*target, &chain), &identity.keypair)?;
            data_dir.check_network(verified.genesis.network())?;
            if !dry_run {
                backup::restore(data_dir.directory(), (&*target, &chain), &identity.keypair)?;
                data_dir.adopt(&verified.genesis)?;
            }
            print_verified(&chain, &verified, !dry_run, output)
        }
        Command::Prune { target, keep_days, unfinished_hours, dry_run } => {
            let target = target_of(config, &target)?;
            let Listing { backups, unreadable } = backup::list(&*target)?;
            if !unreadable.is_empty() {
                // An unreadable backup may depend on any of the others.
                return Err(anyhow::Error::msg(reasons(&unreadable)).context("nothing was deleted"));
            }
            let obsolete = backup::obsolete(&backups, hours_ago(keep_days.saturating_mul(24)));
            let unfinished = target.leftovers(hours_ago(unfinished_hours))?;
            if !dry_run {
                obsolete.iter().try_for_each(|it| target.remove(&it.name))?;
                unfinished.iter().try_for_each(|it| target.remove_leftover(it))?;
            }
            let removed = obsolete.iter().map(View::of).collect();
            let view = PrunedView { removed, unfinished };
            let verb = if dry_run { "would delete" } else { "deleted" };
            let words = || {
                let (removed, unfinished) = (view.removed.len(), view.unfinished.len());
                let all = backups.len();
                format!("{verb} {removed} of {all} backups and {unfinished} incomplete ones")
            };
            output.answer(&view, words)
        }
    }
}

/// Fails if any backup was unreadable. Called after the listing is printed.
fn all_readable(unreadable: &[BackupError]) -> anyhow::Result<()> {
    if unreadable.is_empty() { Ok(()) } else { Err(No(reasons(unreadable)).into()) }
}

fn reasons(unreadable: &[BackupError]) -> String {
    let each = |error: &BackupError| exit::sentence(anyhow::Chain::new(error));
    unreadable.iter().map(each).collect::<Vec<_>>().join("; ")
}

fn target_of(config: &Config, place: &BackupTarget) -> anyhow::Result<Box<dyn Target>> {
    let configured = config.backup.value.as_ref();
    let place = place.target.as_ref().or(configured).ok_or_else(|| {
        Usage(
            "no backup target is configured: use --target DIR, or set backup = \"DIR\" in \
             bitcraps.toml"
                .into(),
        )
    })?;
    Ok(target::open(place, &config.data_dir.value)?)
}

fn identity(data_dir: &DataDir) -> anyhow::Result<Identity> {
    let loaded = Identity::load(data_dir.directory(), key::passphrase(data_dir)?.as_ref())?;
    loaded.ok_or_else(|| {
        let directory = data_dir.directory().display();
        Usage(format!(
            "there is no identity in {directory}, and only the identity that created a backup can \
             decrypt it; restore it from its recovery phrase with: bitcraps key import"
        ))
        .into()
    })
}

fn source(data_dir: &DataDir) -> anyhow::Result<Source> {
    let (genesis, keypair) = (data_dir.genesis()?, identity(data_dir)?.keypair);
    Ok(Source { data_dir: data_dir.directory().to_owned(), genesis, keypair })
}

/// Returns the backup `name`, or this identity's newest, with the backups it depends on.
fn chain_of(
    data_dir: &DataDir,
    target: &dyn Target,
    name: Option<&str>,
) -> anyhow::Result<(Vec<Backup>, Identity)> {
    let identity = identity(data_dir)?;
    let Listing { backups, .. } = backup::list(target)?;
    let is_wanted = |backup: &&Backup| match name {
        Some(name) => backup.name == name,
        None => backup.origin.peer == identity.keypair.peer(),
    };
    let found = backups.iter().rfind(is_wanted).ok_or_else(|| {
        let name = name.map_or("of this identity".to_owned(), |name| format!("named {name}"));
        Usage(format!("there is no backup {name} in {}", target.place()))
    })?;
    Ok((backup::chain(&backups, found)?, identity))
}

fn print_verified(
    chain: &[Backup],
    verified: &Verified,
    restored: bool,
    output: Output,
) -> anyhow::Result<()> {
    let view = VerifiedView {
        backup: chain.last().map(|last| last.name.clone()).unwrap_or_default(),
        files: chain.len(),
        height: verified.height.0,
        state_root: verified.state_root.to_string(),
        restored,
    };
    output.answer(&view, || {
        let VerifiedView { backup, files, height, state_root, .. } = &view;
        let height = grouped(*height);
        let summary =
            format!("{backup} is intact: height {height}, state {state_root}, files read: {files}");
        match restored {
            false => summary,
            true => format!(
                "{summary}\nrestored; a validator does not vote until its peers have reported how \
                 far it had voted"
            ),
        }
    })
}

impl View {
    fn of(backup: &Backup) -> Self {
        Self {
            name: backup.name.clone(),
            created: backup.created,
            full: backup.after == Height(0),
            after: backup.after.0,
            height: backup.newest.0,
            bytes: backup.bytes,
            network: backup.origin.network.to_string(),
            peer: backup.origin.peer.to_string(),
        }
    }

    fn words(&self) -> String {
        let (height, bytes) = (grouped(self.height), grouped(self.bytes));
        let what = match self.full {
            true => "full".into(),
            false => format!("after height {}", grouped(self.after)),
        };
        format!("{:<32} up to height {height}, {what}, {bytes} bytes", self.name)
    }
}
