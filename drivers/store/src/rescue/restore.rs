//! The decisions of `game restore`, and the end of `backup restore`. Callers hold the data
//! directory's lock.

use std::collections::BTreeSet;

use bitcraps_api::endpoint::is_peer_address;
use bitcraps_api::ticket::RoutedTicket;
use bitcraps_api::user_text::line;
use bitcraps_protocol::chain::Genesis;
use bitcraps_protocol::identity::{Keypair, PeerId};

use super::other_game::OtherGame;
use super::stale::Stale;
use super::step::{Argument, Purpose};
use super::{
    Guide, Key, Message, Move, Notice, Problem, Refusal, Remedy, RestoreSource, Restored, Restorer,
    Start, elsewhere, highest_block, is_game, markers, set_aside,
};
use crate::backup::location::remembered;
use crate::backup::{self, Backup, BackupError, Directory, Target, Unusable};
use crate::data_dir::DataDir;
use crate::journal::{self, Origin};
use crate::{Identity, files};

/// The arguments of `game restore`.
#[derive(Clone, Copy, Debug, Default)]
pub struct Request<'a> {
    /// The target that replaces the configured one.
    pub target: Option<&'a dyn Target>,
    /// The copies of the game that are not simply backups in `target`.
    pub source: Option<&'a RestoreSource>,
    /// A link of the game, for its secrets.
    pub link: Option<&'a RoutedTicket>,
    /// Whether a game that was exported, or only partly imported, may start here again.
    pub take_back: bool,
    /// Whether another game in the directory makes room, if nobody has joined it.
    pub set_aside: bool,
    /// Whether to change nothing.
    pub dry_run: bool,
}

/// The result of `game restore`.
#[derive(Debug)]
pub struct Report {
    /// The changes.
    pub restored: Restored,
    /// The facts that do not change the next step.
    pub warnings: Vec<Message>,
    /// The description of the changes.
    pub summary: Message,
    /// The next step, except in a dry run.
    pub next: Option<Message>,
}

/// One run of `game restore`.
struct Run<'a> {
    guide: &'a Guide<'a>,
    keypair: &'a Keypair,
    request: Request<'a>,
    /// The main target, to which the game's backups may continue.
    target: Option<&'a dyn Target>,
    /// The other folders with backups.
    found: &'a [Directory],
    /// Whether the data directory had a game of this key before.
    had_game: bool,
}

impl Guide<'_> {
    /// Restores the best state of the key's game. Repeating it completes one that was interrupted.
    /// If the directory lacks `keypair`, its identity comes from the request's source.
    pub fn restore(&self, keypair: &Keypair, request: Request<'_>) -> Result<Report, Refusal> {
        let folders = request.source.map(|it| it.folders(keypair, self.now)).transpose()?;
        let (main, found) = folders.unwrap_or_default();
        let main = main.as_ref().map(|folder| folder as &dyn Target);
        let target = main.or(request.target).or(self.backup);
        let had_game =
            is_game(self.data_dir) && elsewhere::has_key(self.data_dir.directory(), keypair.peer());
        let report =
            Run { guide: self, keypair, request, target, found: &found, had_game }.execute()?;
        if let Some(source) = request.source {
            source.keep_if_named(report.warnings.iter().chain([&report.summary]));
        }
        Ok(report)
    }

    /// Fails if `link` shows that `peer` does not host its game.
    pub fn check_host(&self, link: &RoutedTicket, peer: PeerId) -> Result<(), Refusal> {
        match link.pass.as_ref().filter(|pass| pass.host != peer) {
            None => Ok(()),
            Some(pass) => {
                let cause = Message::from("the link's game belongs to another recovery phrase.");
                let steps = self.import_then(Purpose::ImportOtherKey, pass.host, Argument::Friend);
                Err(Refusal::Usage(cause.and(steps)))
            }
        }
    }

    /// Returns the next step after `backup restore` has replaced the journal from `source`.
    pub fn after_replacement(
        &self,
        keypair: &Keypair,
        source: &dyn Target,
    ) -> Result<Notice, Unusable> {
        let place = source.place();
        let mut notice = self.notice(&self.restorer().advise(Key::Open(keypair))?, Some(&place));
        if notice.problem() == Some(Problem::Behind) {
            let start = Start { hosts: is_game(self.data_dir), accepts_loss: true };
            notice.steps.push(self.start_step(Purpose::KeepOlderState, start, Some(&place)));
        }
        notice.steps = Message::from(self.dial_note()).and(notice.steps);
        let directory = journal::directory(self.data_dir.directory());
        if is_game(self.data_dir)
            && !markers::is_privacy_unknown(self.data_dir)
            && let Some((stale, origin)) =
                Stale::read(self.data_dir).zip(journal::origin(&directory)?)
            && stale.needs_warning(highest_block(&directory, origin)?)
        {
            notice.warnings.push(self.stale_files_warning());
        }
        Ok(notice)
    }

    fn stale_files_warning(&self) -> Message {
        let cause = "the restored blocks came without their `.files`, so the game's closed nights, \
                     link, keys and settings may be outdated. If you have no later `.files`, the \
                     game can start as it is. Otherwise, settings can be restored only before you \
                     start it.";
        Message::from(cause).and(self.shell.restore_step(Purpose::FindFiles, Argument::AnyTarget))
    }

    /// Names the peers that a start contacts without being told to, if there are any.
    fn dial_note(&self) -> Option<String> {
        let addresses = stored_addresses(self.data_dir);
        (!addresses.is_empty()).then(|| {
            format!(
                "The node will dial these stored addresses: {}. To test a copy while the original \
                 runs, start the copy with --isolated.",
                line(&addresses.join(", "))
            )
        })
    }

    fn changes(&self, restored: &Restored, dry_run: bool) -> Message {
        let verb = if dry_run { "would restore" } else { "restored" };
        let journal = match (&restored.effect, restored.unresolved) {
            (Some(effect), _) => self.shell.effect(&format!("{verb} the game"), effect),
            (None, Some(_)) => "no backup continues the journal; it was left as it is".into(),
            (None, None) => {
                "the journal is intact, and no backup continues it; it was left as it is".into()
            }
        };
        let files = &restored.files;
        journal
            .and((!files.is_empty()).then(|| format!("{verb} these files: {}", files.join(", "))))
    }

    fn take_back(
        &self,
        genesis: &Genesis,
        keypair: &Keypair,
        dry_run: bool,
    ) -> Result<String, Unusable> {
        let marker = self.data_dir.moved_marker();
        if !dry_run {
            self.restorer().forget_votes(genesis, keypair)?;
            files::remove_file(&marker).map_err(BackupError::at(&marker, "remove"))?;
        }
        let verb = if dry_run { "would take" } else { "took" };
        Ok(format!("{verb} the game back; never start it on the other computer again"))
    }

    /// Replaces the restored record of the game's target if that is absent, because another computer
    /// mounts the same disk elsewhere. Returns a warning, since `source` may also be an old copy.
    fn follow_disk(&self, source: &dyn Target) -> Option<Message> {
        let last = remembered(self.data_dir).filter(|it| markers::is_absent(it))?;
        self.remember(source).or(Some(format!(
            "the game was backed up to {}. If {} is only a copy, restore from the original too, \
             which may have later nights",
            line(&last),
            line(&source.place())
        ).into()))
    }
}

impl<'a> Run<'a> {
    fn execute(&self) -> Result<Report, Refusal> {
        let Self { guide, keypair, request, .. } = *self;
        let data_dir = guide.data_dir;
        let absence = self.absence()?;
        let was_privacy_unknown = markers::is_privacy_unknown(data_dir);
        let own_target = remembered(data_dir);
        let takes_back = request.take_back && Move::can_take_back(data_dir);
        if let Some(absence) = absence.clone().filter(|_| takes_back) {
            let local = if is_game(data_dir) { self.local_backups() } else { Argument::None };
            return Err(Refusal::Usage(
                absence
                    .and(guide.take_back_step(Purpose::NameLaterBackups, Argument::AnyTarget))
                    .and(guide.take_back_step(Purpose::GiveUpLaterNights, local)),
            ));
        }
        let had_key = elsewhere::has_key(data_dir.directory(), keypair.peer());
        let mut summary = Message::from(request.source.map(|it| it.describe(keypair.peer())));
        let Some((genesis, mut restored)) = self.restore(&mut summary)? else {
            return Err(self.nothing_found(absence));
        };
        // Other keys may share the target, so they matter only if it was of no use, or if the
        // search has chosen the key.
        let other = self.other_game(Some(&genesis));
        let other =
            other.filter(|other| other.has_own_key || restored.effect.is_none() || !had_key);
        let mut other = other.map(|other| guide.other_game(&other));
        let mut warnings = Vec::from_iter(absence);
        if let Some(problem @ (Problem::Missing | Problem::Damaged)) = restored.unresolved {
            let advice = guide.restorer().advice(Some(problem), Remedy::FindBackup);
            let causes: Message = warnings.into_iter().chain(other).collect();
            return Err(Refusal::Unsafe(causes.and(guide.notice(&advice, None).message())));
        }
        if let Some(source) = request.source {
            warnings.extend(source.finish(
                &genesis,
                keypair.peer(),
                &mut restored,
                request.dry_run,
            ));
        }
        summary.push(guide.changes(&restored, request.dry_run));
        if takes_back {
            summary.push(guide.take_back(&genesis, keypair, request.dry_run)?);
        }
        warnings.extend(self.file_warnings(&restored));
        let origin = Origin { network: genesis.network(), peer: keypair.peer() };
        if let (Some(source), Some(effect)) = (request.source, &restored.effect)
            && let Some(place) = source.later_copy(origin, effect.height)
        {
            let cause =
                format!("{} has a copy with more blocks, which was not used.", line(&place));
            warnings.push(Message::from(cause).and(guide.restore_from(&place)));
        }
        if request.dry_run {
            if restored.effect.is_none() {
                let restorer = self.restorer(data_dir);
                let stray = restorer.advise(Key::Open(keypair))?.stray;
                let stray = stray.or(restorer.other_branch(origin)?);
                warnings.extend(stray.map(|(place, backup)| guide.stray_warning(&place, &backup)));
            }
            warnings.extend(other);
            return Ok(Report { restored, warnings, summary, next: None });
        }
        let has_game = |target: &dyn Target| self.has_backup(target, |it| it.origin == origin);
        let used = self.target.filter(|target| has_game(*target));
        let may_have_moved = remembered(data_dir) != own_target || was_privacy_unknown;
        warnings.extend(used.filter(|_| may_have_moved).and_then(|it| guide.follow_disk(it)));
        // A new restorer sees the restored record of the game's target.
        let restorer = self.restorer(data_dir);
        let mut advice = restorer.advise(Key::Open(keypair))?;
        advice.other_game = None;
        if advice.stray.is_none() {
            advice.stray = restorer.other_branch(origin)?;
        }
        let notice = guide.notice(&advice, used.map(|target| target.place()).as_deref());
        let mut next = notice.message();
        // The operator has asked for a target that has only another game.
        let is_only_other = used.is_none() && !self.found.iter().any(|it| has_game(it));
        if let Some(steps) = other.take_if(|_| is_only_other) {
            let rest = format!("The rest applies only to the game in {}.", guide.home());
            next = steps.and(rest).and(next);
        }
        if restored.effect.is_some() || !restored.files.is_empty() {
            summary.push(guide.dial_note());
        }
        warnings.extend(other.into_iter().chain(notice.warnings));
        Ok(Report { restored, warnings, summary, next: Some(next) })
    }

    fn restorer<'b>(&self, data_dir: &'b DataDir) -> Restorer<'b>
    where
        'a: 'b,
    {
        Restorer { found: self.found, ..Restorer::new(data_dir, self.target, self.guide.now) }
    }

    /// Chooses the game, makes room for it, and restores it. Returns `None` if there is none.
    fn restore(&self, summary: &mut Message) -> Result<Option<(Genesis, Restored)>, Refusal> {
        let Self { guide, keypair, request: Request { link, dry_run, .. }, .. } = *self;
        let own = Identity::outside(guide.data_dir.directory())?.map(|own| own.address.peer);
        if self.request.set_aside && own.is_some() {
            let replaced = self.replace_game(summary)?;
            // After an interruption, the directory already belongs to the wanted game.
            if replaced.is_some() || own != Some(keypair.peer()) {
                return Ok(replaced);
            }
        }
        if let Some(replaced) = self.replace_network(summary)? {
            return Ok(Some(replaced));
        }
        let restorer = self.restorer(guide.data_dir);
        let Some(genesis) = restorer.genesis(keypair)? else { return Ok(None) };
        self.check_link(&genesis)?;
        if let Some(source) = self.request.source.filter(|_| own.is_none() && !dry_run)
            && restorer.restore(&genesis, keypair, link, true)?.unresolved.is_none()
        {
            source.install_identity()?;
        }
        let restored = restorer.restore(&genesis, keypair, link, dry_run)?;
        Ok(Some((genesis, restored)))
    }

    /// Restores another game in place of one that nobody has joined, if the backups have one.
    fn replace_game(&self, summary: &mut Message) -> Result<Option<(Genesis, Restored)>, Refusal> {
        let Self { guide, keypair, request: Request { link, dry_run, .. }, .. } = *self;
        let data_dir = guide.data_dir;
        let has_key = elsewhere::has_key(data_dir.directory(), keypair.peer());
        if has_key && !data_dir.has_genesis() {
            return Ok(None);
        }
        let mut unwanted = set_aside::networks(data_dir);
        unwanted.extend(data_dir.genesis().map(|own| own.network()));
        // Nothing moves before a trial has succeeded in a directory that does not exist yet.
        let aside = DataDir::new(&set_aside::next_path(data_dir));
        let trial = self.restorer(&aside);
        let Some(genesis) = trial.backed_up_genesis(keypair, &unwanted)? else { return Ok(None) };
        self.check_link(&genesis)?;
        let mut restored = trial.restore(&genesis, keypair, link, true)?;
        if restored.effect.is_none() {
            return Ok(None);
        }
        let obstacle = match guide.sibling_with(keypair.peer()) {
            Some(_) => Some("that game's key is already in another data directory."),
            None => (!set_aside::is_possible(data_dir)).then_some(elsewhere::STAYS),
        };
        if let Some(obstacle) = obstacle {
            let steps = guide.restore_elsewhere(keypair.peer(), !has_key, self.argument());
            return Err(Refusal::Usage(Message::from(obstacle).and(steps)));
        }
        if !dry_run {
            let key_source = self.request.source.filter(|_| !has_key);
            set_aside::run(data_dir, key_source.is_none())?;
            key_source.into_iter().try_for_each(RestoreSource::install_identity)?;
            restored = self.restorer(data_dir).restore(&genesis, keypair, link, false)?;
        }
        summary.push(format!(
            "{} the game that nobody has joined, with its key, to {}",
            if dry_run { "would move" } else { "moved" },
            line(&aside.directory().to_string_lossy())
        ));
        Ok(Some((genesis, restored)))
    }

    /// Restores the key's game in place of a network without blocks, if the directory has one.
    fn replace_network(
        &self,
        summary: &mut Message,
    ) -> Result<Option<(Genesis, Restored)>, Refusal> {
        let Self { guide, keypair, request: Request { link, dry_run, .. }, .. } = *self;
        let restorer = self.restorer(guide.data_dir);
        let Ok(own) = guide.data_dir.genesis() else { return Ok(None) };
        let Some(target) = restorer.hidden_game(&own, keypair.peer(), Some(keypair)) else {
            return Ok(None);
        };
        // Nothing moves before a trial has succeeded in a directory that does not exist yet.
        let empty = DataDir::new(&restorer.set_network_aside(true)?);
        let trial = Restorer::new(&empty, Some(target), guide.now);
        let Some(genesis) = trial.genesis(keypair)? else { return Ok(None) };
        self.check_link(&genesis)?;
        let mut restored = trial.restore(&genesis, keypair, link, true)?;
        if restored.effect.is_none() {
            return Ok(None);
        }
        let aside = restorer.set_network_aside(dry_run)?;
        if !dry_run {
            restored = restorer.restore(&genesis, keypair, link, false)?;
        }
        summary.push(format!(
            "{} the network \"{}\", which has no blocks, to {}",
            if dry_run { "would move" } else { "moved" },
            line(&own.name.to_string()),
            line(&aside.to_string_lossy())
        ));
        Ok(Some((genesis, restored)))
    }

    fn check_link(&self, genesis: &Genesis) -> Result<(), Refusal> {
        if self.request.link.is_none_or(|it| it.invitation.ticket.network == genesis.network()) {
            return Ok(());
        }
        let cause = "the link belongs to another game; use one that this game printed";
        let steps = || self.guide.restore_elsewhere(self.keypair.peer(), false, Argument::Friend);
        Err(Refusal::Usage(Message::from(cause).and(self.asks_friends().then(steps))))
    }

    fn file_warnings(&self, restored: &Restored) -> Vec<Message> {
        let Request { link, dry_run, .. } = self.request;
        let mut warnings = Vec::new();
        if restored.is_privacy_unknown && link.is_some() {
            let advice = "if the game was private, use one from before the loss";
            warnings.push(format!("this link has no network key; {advice}").into());
        }
        // A new directory that is restored from a friend has its own warning.
        let is_explained = self.asks_friends() && !self.had_game;
        if restored.are_files_stale && !restored.is_privacy_unknown && !is_explained {
            warnings.push(self.guide.stale_files_warning());
        }
        // Otherwise the next step has this warning.
        if restored.is_privacy_unknown
            && (dry_run || !markers::is_privacy_unknown(self.guide.data_dir))
        {
            let cause = Message::from("these backups lack the game's `.files`.");
            warnings.push(cause.and(self.guide.privacy_remedies()));
        }
        warnings
    }

    /// Finds a game other than that of `genesis` in the places that the operator has named.
    fn other_game(&self, genesis: Option<&Genesis>) -> Option<OtherGame> {
        let peer = self.keypair.peer();
        let unwanted = elsewhere::abandoned_networks(self.guide.data_dir);
        let find = |target: &dyn Target| {
            let wanted = |backup: &Backup| !unwanted.contains(&backup.origin.network);
            OtherGame::find(target, genesis, peer, Some(self.keypair), wanted)
        };
        self.target.and_then(find).or_else(|| {
            let other = self.found.iter().find_map(|folder| find(folder))?;
            self.request.source?.locate(other)
        })
    }

    /// Describes a target that has no backup of this key.
    fn absence(&self) -> Result<Option<Message>, Refusal> {
        let Some(target) = self.target else { return Ok(None) };
        let listing = match backup::list_with_key(target, self.keypair, None) {
            Err(source) if is_game(self.guide.data_dir) => {
                let shell = &self.guide.shell;
                let step = shell.restore_step(Purpose::UseLocalBackups, self.local_backups());
                return Err(Refusal::Unreachable { source, step });
            }
            listing => listing?,
        };
        let is_own = |backup: &Backup| backup.origin.peer == self.keypair.peer();
        if listing.backups.iter().any(is_own)
            || self.found.iter().any(|it| self.has_backup(it, is_own))
        {
            return Ok(None);
        }
        let is_partial = self.request.source.is_some_and(RestoreSource::is_partial);
        let cause = match listing.unreadable.first() {
            Some(error) => &error.to_string(),
            None if is_partial => "it has too many folders to search; name one further down",
            None if listing.backups.is_empty() && self.found.is_empty() => {
                "check the path, and that its disk is mounted"
            }
            None => "check the recovery phrase",
        };
        let place = line(&target.place());
        Ok(Some(format!("there is no backup of this key in {place}: {cause}").into()))
    }

    fn nothing_found(&self, absence: Option<Message>) -> Refusal {
        let usual = "the game's genesis is missing, and no readable backup was found.";
        let shell = &self.guide.shell;
        let steps = match self.other_game(None).filter(|other| !other.has_own_key) {
            Some(other) => self.guide.other_game(&other),
            None => shell
                .restore_step(Purpose::NameSource, Argument::AnyTarget)
                .and(shell.restore_step(Purpose::AskFriend, Argument::Friend)),
        };
        Refusal::Usage(absence.unwrap_or_else(|| usual.into()).and(steps))
    }

    fn has_backup(&self, target: &dyn Target, wanted: impl Fn(&Backup) -> bool) -> bool {
        let listing = backup::list_with_key(target, self.keypair, None);
        listing.is_ok_and(|listing| listing.backups.iter().any(wanted))
    }

    fn asks_friends(&self) -> bool {
        self.request.source.is_some_and(RestoreSource::has_friends)
    }

    /// Returns the source as the operator has named it.
    fn argument(&self) -> Argument {
        let named = self.request.source.and_then(RestoreSource::place);
        match named.or_else(|| self.target.map(|target| target.place())) {
            _ if self.asks_friends() => Argument::Friend,
            Some(place) => Argument::Target(place),
            None => Argument::AnyTarget,
        }
    }

    fn local_backups(&self) -> Argument {
        Argument::Target(self.guide.data_dir.game_backups().display().to_string())
    }
}

/// Returns the addresses that a node in `data_dir` dials without `--peers`.
pub fn stored_addresses(data_dir: &DataDir) -> Vec<String> {
    let validators = data_dir.read("known-validators").ok().flatten().unwrap_or_default();
    let validators = validators.lines().flat_map(|line| line.split(' ').skip(1));
    let validators = validators.filter(|word| is_peer_address(word)).map(str::to_owned);
    let peers = [data_dir.peers(), data_dir.remembered_peers()].into_iter().flatten().flatten();
    // A gateway's token follows its address.
    let public = |address: String| address.split('?').next().unwrap_or_default().to_owned();
    Vec::from_iter(peers.chain(validators).map(public).collect::<BTreeSet<_>>())
}
