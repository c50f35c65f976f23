//! The decisions of `host`, `node`, `key import` and `game restore`. The command line only reads
//! their input and prints their results. Callers hold the data directory's lock, unless noted.

use std::path::Path;

use bitcraps_api::phrase;
use bitcraps_api::ticket::RoutedTicket;
use bitcraps_api::user_text::line;
use bitcraps_protocol::chain::Genesis;
use bitcraps_protocol::identity::Keypair;

use super::other_game::OtherGame;
use super::{
    Guide, Key, Move, Notice, Problem, Restored, Site, Start, Step, is_game, markers,
    remember_target,
};
use crate::backup::location::remembered;
use crate::backup::{self, BackupError, Target, Unusable};
use crate::data_dir::DataDir;
use crate::identity::{Cost, IdentityError, Passphrase};
use crate::lock::Lock;
use crate::{Identity, files};

/// The reason why a command fails.
#[derive(Debug, thiserror::Error)]
pub enum Refusal {
    /// The arguments do not suit the data directory.
    #[error("{0}")]
    Usage(String),
    /// Going on would lose something.
    #[error("{0}")]
    Unsafe(String),
    /// The target cannot be listed, but the game has local backups.
    #[error("{source}\n{step}")]
    Unreachable {
        /// The target's error.
        source: BackupError,
        /// The step that does without it.
        step: String,
    },
    /// The identity cannot be read or stored.
    #[error(transparent)]
    Identity(#[from] IdentityError),
    /// A backup or the journal cannot be used.
    #[error(transparent)]
    Unusable(#[from] Unusable),
}

/// The arguments of `game restore`.
#[derive(Clone, Copy, Debug, Default)]
pub struct Request<'a> {
    /// The target that replaces the configured one.
    pub target: Option<&'a dyn Target>,
    /// A link of the game, for its secrets.
    pub link: Option<&'a RoutedTicket>,
    /// Whether a game that was exported, or only partly imported, may start here again.
    pub take_back: bool,
    /// Whether to change nothing.
    pub dry_run: bool,
}

/// The result of `game restore`.
#[derive(Debug)]
pub struct Report {
    /// The changes.
    pub restored: Restored,
    /// The facts that do not change the next step.
    pub warnings: Vec<String>,
    /// The description of the changes, followed by `next`.
    pub text: String,
    /// The next step, except in a dry run.
    pub next: Option<String>,
}

impl Guide<'_> {
    /// Fails if the game is moving. Call it before an identity is created, which would block an
    /// import. It needs no lock.
    pub fn check_move(&self) -> Result<(), Refusal> {
        match Move::of(self.data_dir) {
            Some(_) => Err(Refusal::Unsafe(self.next(Key::Missing)?.to_string())),
            None => Ok(()),
        }
    }

    /// Fails if `start` would abandon blocks that can be restored, or make a private game public.
    /// Returns its warnings, and changes nothing.
    pub fn check_start(&self, keypair: &Keypair, start: Start) -> Result<Vec<String>, Refusal> {
        let advice = self.site().advise(Key::Open(keypair))?;
        let mut warnings = self.findings(&advice);
        let text = self.notice(&advice, None).to_string();
        let refusal =
            || warnings.iter().fold(text.clone(), |all, it| format!("{all}\nwarning: {it}"));
        match advice.trouble {
            Some(Problem::NoGenesis | Problem::NoNetwork | Problem::NotRestored)
                if !start.hosts =>
            {
                return Err(Refusal::Usage(refusal()));
            }
            _ if advice.refuses(start) => return Err(Refusal::Unsafe(refusal())),
            None | Some(Problem::NoNetwork) => {}
            // The operator has chosen this journal.
            Some(Problem::Behind) if start.accepts_loss => {}
            Some(Problem::OtherKey) if !start.hosts => {}
            Some(_) => warnings.push(text),
        }
        warnings.extend(self.privacy_doubt());
        Ok(warnings)
    }

    /// Decides whether a node starts, and records a game's backup target. `is_private` is
    /// `--private`. Returns the warnings. Without a genesis, `host` then founds a network.
    pub fn start(
        &self,
        keypair: &Keypair,
        start: Start,
        is_private: bool,
    ) -> Result<Vec<String>, Refusal> {
        let data_dir = self.data_dir;
        let lacks_keys = is_private && data_dir.has_genesis() && markers::is_public(data_dir);
        let mut warnings = match self.check_start(keypair, start) {
            Err(Refusal::Unsafe(text)) if lacks_keys => return Err(Refusal::Usage(text)),
            Ok(_) if lacks_keys => return Err(Refusal::Usage(self.not_private(start))),
            checked => checked?,
        };
        // Only a game records its target, and the record outlasts the loss of its local backups.
        if !start.hosts && !is_game(data_dir) && remembered(data_dir).is_none() {
            return Ok(warnings);
        }
        warnings.extend(self.backup.and_then(|target| self.remember(target)));
        let skipped = remembered(data_dir).filter(|_| !self.names_backup());
        if let Err(error) = markers::set(data_dir, markers::SKIPPED, skipped.is_some()) {
            warnings.push(format!("cannot write to {}: {error}", self.home()));
        }
        warnings.extend(skipped.map(|place| self.skipped_backups(&place)));
        Ok(warnings)
    }

    fn not_private(&self, start: Start) -> String {
        #[cfg(test)]
        if super::tests::flaw::Flaw::PrivacyDoubtIsForgotten.is_on() {
            return format!("omit --private: {}", self.start_command(start, None));
        }
        let cause = self.privacy_doubt().unwrap_or_else(|| {
            format!(
                "the network in {} is not private, or has lost its keys. A new private game needs \
                 another --data-dir.\n{}",
                self.home(),
                self.privacy_remedies()
            )
        });
        let command = self.start_command(start, None);
        format!("{cause}\nIf the game was public, continue with: {command}")
    }

    /// Records the game's `target`. Returns a warning if that fails.
    fn remember(&self, target: &dyn Target) -> Option<String> {
        remember_target(self.data_dir, Path::new(&target.place())).err().map(|it| it.to_string())
    }

    /// Stores the identity of a recovery phrase. With `replace`, the directory may already have that
    /// key, whose passphrase is then replaced, or a damaged file. It takes the lock itself.
    pub fn import_key(
        &self,
        words: &str,
        bits: u8,
        passphrase: Option<&Passphrase>,
        replace: bool,
    ) -> Result<Identity, Refusal> {
        let home = self.data_dir.directory();
        let import = || Identity::import(home, words, bits, passphrase);
        let own = match Identity::outside(home) {
            Ok(Some(own)) => own,
            Err(IdentityError::Invalid { path, .. }) if replace => {
                return Ok(replace_damaged(home, &path, import)?);
            }
            Err(error @ IdentityError::Invalid { .. }) => {
                return Err(Refusal::Usage(format!("{error}\n{}", self.damaged_identity())));
            }
            Ok(None) | Err(_) => return Ok(import()?),
        };
        let keypair = Keypair::from_seed(*phrase::seed(words).map_err(IdentityError::BadPhrase)?);
        let _lock = Lock::take(home).map_err(IdentityError::from)?;
        let exists = format!("an identity already exists in {}", self.home());
        if own.address.peer != keypair.peer() {
            let step = match self.sibling_with(keypair.peer()) {
                Some(shell) => {
                    format!("Yours is already imported. See: {}", shell.command("status"))
                }
                None => format!(
                    "Import yours into a new directory with: {}",
                    self.vacant().command("key import")
                ),
            };
            return Err(Refusal::Usage(format!("{exists}, with another key.\n{step}")));
        }
        if !replace {
            let step = match own.is_sealed {
                true => self.locked_out(),
                false => format!("For the next step, run: {}", self.shell.command("status")),
            };
            return Err(Refusal::Usage(format!("{exists}, with this key.\n{step}")));
        }
        let identity = Identity { keypair, proof: own.address.proof };
        identity.store(home, passphrase, Cost::RECOMMENDED)?;
        Ok(identity)
    }

    /// Restores the best state of the key's game. Repeating it completes one that was interrupted.
    pub fn restore(&self, keypair: &Keypair, request: Request<'_>) -> Result<Report, Refusal> {
        let Request { link, dry_run, .. } = request;
        let target = request.target.or(self.backup);
        let absence = target.map(|target| self.absence(target, keypair)).transpose()?.flatten();
        let site = Site::new(self.data_dir, target, self.now);
        let other_game = |genesis| {
            let other = OtherGame::find(target?, genesis, keypair.peer(), Some(keypair));
            other.filter(|other| other.has_own_key || !self.has_left(other.peer))
        };
        let Some(own) = site.genesis(keypair)? else {
            return Err(self.nothing_found(absence, other_game(None)));
        };
        let had_doubt = markers::is_privacy_unknown(self.data_dir);
        let own_target = remembered(self.data_dir);
        let takes_back = request.take_back && Move::can_take_back(self.data_dir);
        if let Some(absence) = absence.as_ref().filter(|_| takes_back) {
            let command = self.shell.command("game restore --take-back");
            let local = self.data_dir.game_backups().display().to_string();
            return Err(Refusal::Usage(format!(
                "{absence}\nName the folder with the other computer's backups: {command} --target \
                 DIR\nIf it made none, give up any nights played there with: {command}{}",
                self.shell.flag("--target", is_game(self.data_dir).then_some(local.as_str()))
            )));
        }
        let mut lines = Vec::new();
        let (genesis, restored) = match self.replace_network(&site, keypair, request, &mut lines)? {
            Some(replaced) => replaced,
            None => {
                check_link(link, &own)?;
                let restored = site.restore(&own, keypair, link, dry_run)?;
                (own, restored)
            }
        };
        // Other keys may share the target, so they matter only if it was of no use.
        let other = other_game(Some(&genesis));
        let other = other.filter(|other| other.has_own_key || restored.effect.is_none());
        let mut warnings = Vec::from_iter(absence);
        warnings.extend(other.iter().map(|other| self.other_game(other)));
        if let Some(trouble @ (Problem::Missing | Problem::Damaged)) = restored.unresolved {
            let advice = site.advice(Some(trouble), Step::FindBackup);
            warnings.push(self.notice(&advice, None).to_string());
            return Err(Refusal::Unsafe(warnings.join("\n")));
        }
        lines.extend(self.changes(&restored, dry_run));
        if takes_back {
            lines.push(self.take_back(&genesis, keypair, dry_run)?);
        }
        if restored.is_privacy_unknown && link.is_some() {
            let advice = "if the game was private, use one from before the loss";
            warnings.push(format!("this link has no network key; {advice}"));
        }
        if restored.are_files_stale && !restored.is_privacy_unknown {
            warnings.push(
                "the restored backup lacks an intact `.files`, so the closed nights, the link and \
                 the keys may be outdated. If you have that file, copy it beside the backup, move \
                 `nights` out of the data directory, and repeat this command before you start"
                    .into(),
            );
        }
        // Otherwise the next step has this warning.
        if restored.is_privacy_unknown && (dry_run || self.privacy_doubt().is_none()) {
            warnings.push(format!(
                "these backups lack the game's `.files`.\n{}",
                self.privacy_remedies()
            ));
        }
        if dry_run {
            return Ok(Report { restored, warnings, text: lines.join("\n"), next: None });
        }
        let source = target.filter(|target| has_backups(*target, &genesis, keypair));
        warnings.extend(
            source
                .filter(|_| remembered(self.data_dir) != own_target || had_doubt)
                .and_then(|it| self.follow_disk(it)),
        );
        // A new site sees the restored record of the game's target.
        let mut advice = Site::new(self.data_dir, target, self.now).advise(Key::Open(keypair))?;
        advice.other_game = None;
        let notice = self.notice(&advice, source.map(|source| source.place()).as_deref());
        let mut next = notice.to_string();
        // The operator has asked for a target that has only another game.
        if let Some(steps) = other.filter(|_| source.is_none()).map(|it| self.other_game(&it)) {
            warnings.retain(|warning| *warning != steps);
            next =
                format!("{steps}\nThe rest applies only to the game in {}.\n{next}", self.home());
        }
        lines.push(next.clone());
        warnings.extend(notice.warnings);
        Ok(Report { restored, warnings, text: lines.join("\n"), next: Some(next) })
    }

    /// Returns the next step after `backup restore` has replaced the journal from `source`.
    pub fn after_replacement(
        &self,
        keypair: &Keypair,
        source: &dyn Target,
    ) -> Result<Notice, Unusable> {
        let place = source.place();
        let mut notice = self.notice(&self.site().advise(Key::Open(keypair))?, Some(&place));
        if notice.trouble == Some(Problem::Behind) {
            let start = Start { hosts: is_game(self.data_dir), accepts_loss: true };
            let command = self.start_command(start, Some(&place));
            notice.step += &format!("\nOtherwise, keep this older state with: {command}");
        }
        Ok(notice)
    }

    /// Restores the key's game in place of a network without blocks, if the directory has one.
    fn replace_network(
        &self,
        site: &Site<'_>,
        keypair: &Keypair,
        Request { link, dry_run, .. }: Request<'_>,
        lines: &mut Vec<String>,
    ) -> Result<Option<(Genesis, Restored)>, Refusal> {
        let Ok(own) = self.data_dir.genesis() else { return Ok(None) };
        let Some(target) = site.hidden_game(&own, keypair.peer(), Some(keypair)) else {
            return Ok(None);
        };
        // Nothing moves before a trial has succeeded in a directory that does not exist yet.
        let empty = DataDir::new(&site.set_network_aside(true)?);
        let trial = Site::new(&empty, Some(target), self.now);
        let Some(genesis) = trial.genesis(keypair)? else { return Ok(None) };
        check_link(link, &genesis)?;
        let mut restored = trial.restore(&genesis, keypair, link, true)?;
        if restored.effect.is_none() {
            return Ok(None);
        }
        let aside = site.set_network_aside(dry_run)?;
        if !dry_run {
            restored = site.restore(&genesis, keypair, link, false)?;
        }
        lines.push(format!(
            "{} the network \"{}\", which has no blocks, to {}",
            if dry_run { "would move" } else { "moved" },
            line(&own.name.to_string()),
            line(&aside.to_string_lossy())
        ));
        Ok(Some((genesis, restored)))
    }

    /// Describes a `target` that has no backup of this key.
    fn absence(&self, target: &dyn Target, keypair: &Keypair) -> Result<Option<String>, Refusal> {
        let listing = match backup::list_with_key(target, keypair, None) {
            Err(source) if is_game(self.data_dir) => {
                let local = self.data_dir.game_backups().display().to_string();
                let command = self.restore_command(Some(&local));
                let step = format!("To use only the local backups: {command}");
                return Err(Refusal::Unreachable { source, step });
            }
            listing => listing?,
        };
        if listing.backups.iter().any(|backup| backup.origin.peer == keypair.peer()) {
            return Ok(None);
        }
        let cause = match (listing.unreadable.first(), listing.backups.is_empty()) {
            (Some(error), _) => error.to_string(),
            (None, true) => "check the path, and that its disk is mounted".into(),
            (None, false) => "check the recovery phrase".into(),
        };
        Ok(Some(format!("there is no backup of this key in {}: {cause}", line(&target.place()))))
    }

    fn nothing_found(&self, absence: Option<String>, other: Option<OtherGame>) -> Refusal {
        let usual = "the game's genesis is missing, and no readable backup was found.";
        let step = match other.filter(|other| !other.has_own_key) {
            Some(other) => self.other_game(&other),
            None => format!(
                "Name the folder with the backups: {}",
                self.shell.command("game restore --target DIR")
            ),
        };
        Refusal::Usage(format!("{}\n{step}", absence.as_deref().unwrap_or(usual)))
    }

    fn changes(&self, restored: &Restored, dry_run: bool) -> Vec<String> {
        let verb = if dry_run { "would restore" } else { "restored" };
        let mut lines = vec![match (&restored.effect, restored.unresolved) {
            (Some(effect), _) => format!("{verb} the game {}", self.shell.effect(effect)),
            (None, Some(_)) => "no backup continues the journal; it was left as it is".into(),
            (None, None) => {
                "the journal is intact, and no backup continues it; it was left as it is".into()
            }
        }];
        if !restored.files.is_empty() {
            lines.push(format!("{verb} these files: {}", restored.files.join(", ")));
        }
        lines
    }

    fn take_back(
        &self,
        genesis: &Genesis,
        keypair: &Keypair,
        dry_run: bool,
    ) -> Result<String, Unusable> {
        let marker = self.data_dir.moved_marker();
        if !dry_run {
            self.site().forget_votes(genesis, keypair)?;
            files::remove_file(&marker).map_err(BackupError::at(&marker, "remove"))?;
        }
        let verb = if dry_run { "would take" } else { "took" };
        Ok(format!("{verb} the game back; never start it on the other computer again"))
    }

    /// Replaces the restored record of the game's target if that is absent, because another computer
    /// mounts the same disk elsewhere. Returns a warning, since `source` may also be an old copy.
    fn follow_disk(&self, source: &dyn Target) -> Option<String> {
        let last = remembered(self.data_dir).filter(|it| markers::is_absent(it))?;
        self.remember(source).or(Some(format!(
            "the game was backed up to {}. If {} is only a copy, restore from the original too, \
             which may have later nights",
            line(&last),
            line(&source.place())
        )))
    }
}

impl From<BackupError> for Refusal {
    fn from(error: BackupError) -> Self {
        Self::Unusable(error.into())
    }
}

/// Runs `import` with the identity file at `path` moved aside. If that fails, the file returns.
fn replace_damaged(
    home: &Path,
    path: &Path,
    import: impl FnOnce() -> Result<Identity, IdentityError>,
) -> Result<Identity, IdentityError> {
    let failed = |source| IdentityError::Io { path: path.to_owned(), source };
    let mut names = (1..u64::MAX).map(|number| path.with_extension(format!("damaged-{number}")));
    let aside = names.find(|name| !name.exists()).expect("a directory has fewer entries");
    Lock::check(home)?;
    files::rename(path, &aside).map_err(failed)?;
    import().or_else(|error| files::rename(&aside, path).map_err(failed).and(Err(error)))
}

fn check_link(link: Option<&RoutedTicket>, genesis: &Genesis) -> Result<(), Refusal> {
    if link.is_some_and(|link| link.invitation.ticket.network != genesis.network()) {
        let text = "the link belongs to another game; use one that this game printed";
        return Err(Refusal::Usage(text.into()));
    }
    Ok(())
}

fn has_backups(target: &dyn Target, genesis: &Genesis, keypair: &Keypair) -> bool {
    let listing = backup::list_with_key(target, keypair, None).unwrap_or_default();
    listing.backups.iter().any(|backup| backup.origin.network == genesis.network())
}
