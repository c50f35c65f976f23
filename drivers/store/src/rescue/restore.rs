//! `game restore` and `backup restore`: runs their stages, and describes the result. Callers hold
//! the data directory's lock.

use bitcraps_api::ticket::RoutedTicket;
use bitcraps_api::user_text::line;
use bitcraps_protocol::chain::Genesis;
use bitcraps_protocol::collections::SortedSet;
use bitcraps_protocol::identity::{Keypair, PeerId};
use bitcraps_protocol::keyring::StoredKeys;
use bitcraps_protocol::time::BlockTime;
use data_encoding::HEXLOWER;

use super::advice::{Advice, Remedy};
use super::facts::{Facts, GENESIS, Journal, Occupant, Options, Survey, Unreadable};
use super::inspect::{Inspection, backed_up_genesis};
use super::other_game::OtherGame;
use super::plan::{self, Objection, Plan, Write};
use super::source::KEY;
use super::state::LIVE;
use super::step::{Argument, Command, Purpose};
use super::{
    Guide, Key, Message, Move, Notice, Problem, Refusal, RestoreSource, Restored, Restorer, Start,
    elsewhere, is_game, privacy_problem, record_file, set_aside, stored_addresses,
};
use crate::Identity;
use crate::backup::attachment::{Attachment, GROUP_LINK, NETWORK_KEYS};
use crate::backup::{self, Backup, Branch, Target, Unusable, Verified};
use crate::data_dir::layout::HOST_OPTIONS;
use crate::journal::{self, Origin};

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
    /// The next step, except in a preview.
    pub next: Option<Message>,
}

/// One run of `game restore`.
struct Run<'a> {
    guide: &'a Guide<'a>,
    keypair: &'a Keypair,
    request: Request<'a>,
    /// Its configured target is the one to which the game's backups may continue.
    restorer: Restorer<'a>,
    /// The description of that target, if no named place has a backup of the key.
    absence: Option<Message>,
    /// Whether the data directory had this key before, and whether it also had a game.
    had_key: bool,
    had_game: bool,
}

/// A restore that is planned and checked, but has changed nothing yet.
struct Prepared<'a> {
    inspection: Inspection<'a>,
    plan: Plan,
    /// The warnings about the source.
    warnings: Vec<Message>,
}

/// The verbs of a report, which differ between a preview and a restore.
#[derive(Clone, Copy)]
struct Verbs {
    moved: &'static str,
    restored: &'static str,
    took: &'static str,
}

impl Guide<'_> {
    /// Restores the best state of the key's game. Repeating it completes one that was interrupted.
    /// If the directory lacks `keypair`, its identity comes from the request's source.
    pub fn restore(&self, keypair: &Keypair, request: Request<'_>) -> Result<Report, Refusal> {
        self.run(keypair, request, |run| run.execute())
    }

    /// Describes what [`restore`](Self::restore) would do, and fails if that would.
    pub fn preview(&self, keypair: &Keypair, request: Request<'_>) -> Result<Report, Refusal> {
        self.run(keypair, request, |run| run.preview())
    }

    fn run(
        &self,
        keypair: &Keypair,
        request: Request<'_>,
        finish: fn(&Run<'_>) -> Result<Report, Refusal>,
    ) -> Result<Report, Refusal> {
        let folders = request.source.map(|source| source.folders(keypair, self.now)).transpose()?;
        let (main, found) = folders.unwrap_or_default();
        let target = main.as_ref().map(|main| main as _).or(request.target).or(self.backup);
        let restorer = Restorer { found: &found, ..Restorer::new(self.data_dir, target, self.now) };
        let had_key = elsewhere::has_key(self.data_dir.directory(), keypair.peer());
        let had_game = had_key && is_game(self.data_dir);
        let run = Run { guide: self, keypair, request, restorer, absence: None, had_key, had_game };
        let keep = |advice: &mut dyn Iterator<Item = &Message>| {
            request.source.into_iter().for_each(|source| source.keep_if_named(&mut *advice));
        };
        match finish(&Run { absence: run.find_absence()?, ..run }) {
            Err(Refusal::Unusable(Unusable::Undecided(branches))) => {
                let question = self.branch_question(&*branches);
                keep(&mut [&question].into_iter());
                Err(Refusal::Usage(question))
            }
            result => result.inspect(|it| keep(&mut it.warnings.iter().chain([&it.summary]))),
        }
    }

    /// Asks the operator to choose one of the `branches`.
    pub fn branch_question(&self, branches: &[Branch]) -> Message {
        let step = |Branch { place, backup }: &Branch| {
            let time = (self.shell.time)(BlockTime(backup.created.saturating_mul(1000)));
            let (place, name) = (place.clone(), backup.name.clone());
            let command = Command::RestoreBackup { place, name, replace: true, dry_run: false };
            self.shell.step(Purpose::ChooseBranch(backup.newest, time), command)
        };
        let cause = "the backups have two branches of the game, and their dates do not show which was \
                     played last. Nothing was changed.";
        Message::from(cause).and(branches.iter().map(step).collect::<Message>())
    }

    /// Fails if `link` shows that `peer` does not host its game.
    pub fn check_host(&self, link: &RoutedTicket, peer: PeerId) -> Result<(), Refusal> {
        let Some(pass) = &link.pass else { return Ok(()) };
        if pass.host == peer {
            return Ok(());
        }
        let cause = Message::from("the link's game belongs to another recovery phrase.");
        let steps = self.import_then(Purpose::ImportOtherKey, pass.host, Argument::Friend);
        Err(Refusal::Usage(cause.and(steps)))
    }

    /// Returns the next step after `backup restore` has replaced the journal from `source`.
    pub fn after_replacement(
        &self,
        keypair: &Keypair,
        source: &dyn Target,
    ) -> Result<Notice, Unusable> {
        let place = source.place();
        let mut notice = self.notice(&self.advise(Key::Open(keypair))?, Some(&place));
        if notice.problem() == Some(Problem::Behind) {
            let start = Start { hosts: is_game(self.data_dir), accepts_loss: true };
            notice.steps.push(if privacy_problem(self.data_dir).is_some() {
                let note = "The next command keeps this older state.".into();
                self.privacy_steps(note, self.start_command(start, Some(&place)))
            } else {
                self.start_step(Purpose::KeepOlderState, start, Some(&place))
            });
        }
        notice.steps = Message::from(self.dial_note()).and(notice.steps);
        let directory = journal::directory(self.data_dir.directory());
        if is_game(self.data_dir)
            && privacy_problem(self.data_dir).is_none()
            && let Some(origin) = journal::origin(&directory)?
            && record_file::is_stale(
                self.data_dir,
                (journal::highest_block(&directory, origin)?, LIVE),
            )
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

    fn missing_files_warning(&self) -> Message {
        Message::from("these backups lack the game's `.files`.").and(self.privacy_remedies())
    }

    /// Names the peers that a start contacts without being told to, if there are any.
    fn dial_note(&self) -> Option<String> {
        let addresses = stored_addresses(self.data_dir);
        if addresses.is_empty() {
            return None;
        }
        Some(format!(
            "The node will dial these stored addresses: {}. To test a copy while the original \
             runs, start the copy with --isolated.",
            line(&addresses.join(", "))
        ))
    }
}

/// The parts of `backup restore` around its genesis and journal.
impl Restorer<'_> {
    /// Restores the files that accompany `backups`, such as a private network's keys. Call it
    /// first, so that a crash cannot leave a public network behind. Returns the warnings.
    pub fn restore_secrets(
        &self,
        verified: &Verified,
        keypair: &Keypair,
        backups: (&dyn Target, &[Backup]),
    ) -> Result<Vec<Message>, Unusable> {
        let inspection = self.inspect_backups(verified, keypair, backups)?;
        let mut plan = plan::before_replacement(&inspection.facts);
        inspection.check(&plan)?;
        inspection.execute(&mut plan)?;
        Ok(unread_warnings(&inspection.facts, &plan, "moved"))
    }

    /// Fails if [`restore_secrets`](Self::restore_secrets) would. It changes nothing.
    pub fn check_secrets(
        &self,
        verified: &Verified,
        keypair: &Keypair,
        backups: (&dyn Target, &[Backup]),
    ) -> Result<Vec<Message>, Unusable> {
        let inspection = self.inspect_backups(verified, keypair, backups)?;
        let plan = plan::before_replacement(&inspection.facts);
        inspection.check(&plan)?;
        Ok(unread_warnings(&inspection.facts, &plan, "would move"))
    }

    /// Makes the data directory [a game's](is_game), if the key hosts one in its new journal.
    pub fn mark_game(&self, genesis: &Genesis, keypair: &Keypair) -> Result<(), Unusable> {
        let inspection = self.inspect_directory(genesis.clone(), keypair, None, Journal::read)?;
        inspection.execute(&mut plan::after_replacement(&inspection.facts)).map(drop)
    }
}

/// Names everything that could not be read, and says where `plan` has `moved` it.
fn unread_warnings(facts: &Facts, plan: &Plan, moved: &str) -> Vec<Message> {
    let warning = |(name, file): (&String, &Unreadable)| {
        if plan.unreadable.contains_key(name) {
            return file.advice();
        }
        let (error, aside) = (&file.error, line(&file.aside.to_string_lossy()));
        format!("{error}. It may be newer than the backups, so the restore {moved} it to {aside}")
            .into()
    };
    facts.unreadable.iter().map(warning).chain(facts.uncompared_warnings()).collect()
}

impl Run<'_> {
    fn preview(&self) -> Result<Report, Refusal> {
        let Prepared { inspection, plan, warnings } = self.prepare()?;
        let verbs = Verbs { moved: "would move", restored: "would restore", took: "would take" };
        let (mut report, other) = self.report(&inspection, plan, warnings, verbs)?;
        if report.restored.is_privacy_unknown {
            report.warnings.push(self.guide.missing_files_warning());
        }
        if report.restored.effect.is_none() {
            let stray = self.advise(inspection.origin())?.survey.stray;
            let stray = stray.map(|(place, backup)| self.guide.stray_warning(&place, &backup));
            report.warnings.extend(stray);
        }
        report.warnings.extend(other);
        Ok(report)
    }

    fn execute(&self) -> Result<Report, Refusal> {
        let Self { guide, restorer, .. } = self;
        let Prepared { inspection, mut plan, warnings } = self.prepare()?;
        let notes = inspection.execute(&mut plan)?;
        let verbs = Verbs { moved: "moved", restored: "restored", took: "took" };
        let (mut report, mut other) = self.report(&inspection, plan, warnings, verbs)?;
        let Report { restored, warnings, summary, .. } = &mut report;
        // In a game, the next step says so.
        if restored.is_privacy_unknown && privacy_problem(guide.data_dir).is_none() {
            warnings.push(guide.missing_files_warning());
        }
        if restored.effect.is_some() || !restored.files.is_empty() {
            summary.push(guide.dial_note());
        }
        let has_game = |target: &&dyn Target| self.has_game(*target, inspection.origin());
        let used = restorer.configured.filter(has_game).map(|target| target.place());
        let mut advice = self.advise(inspection.origin())?;
        // The report has already named those.
        if let Some(effect) = &restored.effect {
            advice.survey.facts.uncompared.retain(|error| !effect.faults.contains(error));
            advice.survey.stray.take_if(|_| effect.other_branch.is_some());
        }
        let mut notice = guide.notice(&advice, used.as_deref());
        let mut next = notice.message();
        // The operator has asked for a target that has only another game.
        if other.is_some() && !restorer.named().iter().any(has_game) {
            let rest = format!("The rest applies only to the game in {}.", guide.home());
            next = Message::from(other.take()).and(rest).and(next);
        }
        // The advice repeats what still cannot be read.
        notice.warnings.retain(|warning| !warnings.contains(warning));
        warnings.extend(notes.into_iter().chain(other).chain(notice.warnings));
        Ok(Report { next: Some(next), ..report })
    }

    /// Inspects, plans and checks.
    fn prepare(&self) -> Result<Prepared<'_>, Refusal> {
        let Some(mut inspection) = self.find_game()? else { return Err(self.nothing_found()) };
        let mut warnings = Vec::new();
        let origin = inspection.origin();
        inspection.facts.uncompared.extend(self.request.source.and_then(RestoreSource::unread));
        if let Some(source) = self.request.source
            && let Some(effect) = &mut inspection.facts.effect
        {
            warnings = source.compare(origin, effect);
        }
        let options = self.options(&inspection)?;
        if let Some(objection) = plan::objection(&inspection.facts, &options) {
            return Err(Refusal::Usage(self.explain(objection)));
        }
        let plan = plan::plan(&inspection.facts, &options);
        inspection.check(&plan)?;
        Ok(Prepared { inspection, plan, warnings })
    }

    /// Inspects the first game that there is to restore: one for `--set-aside`, one that a network
    /// without blocks hides, or the directory's own.
    fn find_game(&self) -> Result<Option<Inspection<'_>>, Refusal> {
        let Self { guide, keypair, ref restorer, had_key, .. } = *self;
        let data_dir = guide.data_dir;
        let own = data_dir.genesis().ok();
        let in_place_of = |occupant, genesis| -> Result<_, Unusable> {
            let inspection = restorer.inspect(genesis, keypair, Some(occupant))?;
            Ok(inspection.facts.effect.is_some().then_some(inspection))
        };
        let has_identity = Identity::outside(data_dir.directory())?.is_some();
        // After an interruption, the directory already belongs to the wanted game.
        if self.request.set_aside && has_identity && (!had_key || data_dir.has_genesis()) {
            let mut unwanted = set_aside::networks(data_dir);
            unwanted.extend(own.as_ref().map(Genesis::network));
            let is_wanted = |origin: Origin| !unwanted.contains(&origin.network);
            let mut found = None;
            if let Some(genesis) = backed_up_genesis(&restorer.named(), keypair, is_wanted)? {
                let obstacle = match guide.sibling_with(keypair.peer()) {
                    Some(_) => Some("that game's key is already in another data directory."),
                    None => (!set_aside::is_possible(data_dir)).then_some(elsewhere::STAYS),
                };
                let place = set_aside::next_path(data_dir);
                found = in_place_of(Occupant::Game { place, obstacle }, genesis)?;
            }
            if found.is_some() || !had_key {
                return Ok(found);
            }
        }
        if let Some(own) = &own
            && let Some(target) = restorer.hidden_game(own, keypair.peer(), Some(keypair))
            && let Some(genesis) = backed_up_genesis(&[target], keypair, |_| true)?
        {
            let place = journal::replaced_path(&journal::directory(data_dir.directory()));
            let network = Occupant::Network { place, name: own.name.to_string() };
            if let Some(found) = in_place_of(network, genesis)? {
                return Ok(Some(found));
            }
        }
        let Some(genesis) = restorer.genesis(keypair)? else { return Ok(None) };
        Ok(Some(restorer.inspect(genesis, keypair, None)?))
    }

    fn options(&self, inspection: &Inspection<'_>) -> Result<Options, Refusal> {
        let Request { source, link, take_back, .. } = self.request;
        let (data_dir, origin) = (self.guide.data_dir, inspection.origin());
        let target = self.restorer.configured.filter(|target| self.has_game(*target, origin));
        let loses_key = matches!(inspection.facts.occupant, Some(Occupant::Game { .. }));
        let needs_key = if loses_key {
            !self.had_key
        } else {
            Identity::outside(data_dir.directory())?.is_none()
        };
        Ok(Options {
            link: link.map(|link| secrets_in(link, origin.peer)),
            is_link_foreign: link
                .is_some_and(|link| link.invitation.ticket.network != origin.network),
            takes_back: take_back && Move::can_take_back(data_dir),
            lacks_backups: self.absence.is_some(),
            target: target.map(|target| target.place()),
            identity: match source {
                Some(source) if needs_key => Some(source.workspace(KEY)?.directory().to_owned()),
                Some(_) | None => None,
            },
            has_friends: self.asks_friends(),
            extras: source.map(|source| source.extras(inspection)).unwrap_or_default(),
        })
    }

    fn explain(&self, objection: Objection) -> Message {
        let (guide, peer) = (self.guide, self.keypair.peer());
        match objection {
            Objection::NoLaterBackups => {
                let local =
                    if is_game(guide.data_dir) { self.local_backups() } else { Argument::None };
                Message::from(self.absence.clone())
                    .and(guide.take_back_step(Purpose::NameLaterBackups, Argument::AnyTarget))
                    .and(guide.take_back_step(Purpose::GiveUpLaterNights, local))
            }
            Objection::ForeignLink => {
                let mut message = Message::from(
                    "the link belongs to another game; use one that this game printed",
                );
                if self.asks_friends() {
                    message.push(guide.restore_elsewhere(peer, false, Argument::Friend));
                }
                message
            }
            Objection::Occupied(obstacle) => Message::from(obstacle).and(guide.restore_elsewhere(
                peer,
                !self.had_key,
                self.argument(),
            )),
        }
    }

    /// Describes `plan` with these verbs. Also returns the steps for another game in the source.
    fn report(
        &self,
        inspection: &Inspection<'_>,
        plan: Plan,
        source_warnings: Vec<Message>,
        verbs: Verbs,
    ) -> Result<(Report, Option<Message>), Refusal> {
        let Self { guide, request, .. } = self;
        let restored = &plan.restored;
        // Other keys may share the target, so they matter only if it was of no use, or if the
        // search has chosen the key.
        let other = self.other_game(Some(&inspection.genesis));
        let other =
            other.filter(|other| other.has_own_key || restored.effect.is_none() || !self.had_key);
        let other = other.map(|other| guide.other_game(&other));
        let unread = unread_warnings(&inspection.facts, &plan, verbs.moved);
        if let problem @ Some(_) = restored.failure() {
            let advice = Advice { problem, remedy: Remedy::FindBackup, survey: Survey::default() };
            let causes =
                Message::from(self.absence.clone()).and(Message::from_iter(unread)).and(other);
            return Err(Refusal::Unsafe(causes.and(guide.notice(&advice, None).message())));
        }
        let mut warnings: Vec<_> = self.absence.iter().cloned().chain(source_warnings).collect();
        warnings.extend(unread);
        if let Some(effect) = &restored.effect {
            let faults: SortedSet<_> = effect.faults.iter().collect();
            warnings.extend(faults.into_iter().map(|fault| Message::from(line(fault))));
            warnings.extend(effect.missing.warning().map(Message::from));
        }
        if plan.lacks_options {
            let advice = if restored.files.iter().any(|name| name == HOST_OPTIONS) {
                "The printed start has those that you last typed here"
            } else {
                "Add your usual ones, such as --rules, to the printed start"
            };
            let cause = "a friend's node has neither the web players' spare keys, nor the bots' \
                         keys, nor the options of `host`";
            warnings.push(format!("{cause}. {advice}").into());
        }
        if restored.is_privacy_unknown && request.link.is_some() {
            let advice = "if the game was private, use one from before the loss";
            warnings.push(format!("this link has no network key; {advice}").into());
        }
        // A new directory that is restored from a friend has its own warning.
        let is_explained = self.asks_friends() && !self.had_game;
        if restored.are_files_stale && !restored.is_privacy_unknown && !is_explained {
            warnings.push(guide.stale_files_warning());
        }
        if let Some(source) = request.source
            && let Some(effect) = &restored.effect
            && let Some(place) = source.later_copy(inspection.origin(), effect.height)
        {
            let cause =
                format!("{} has a copy with more blocks, which was not used.", line(&place));
            warnings.push(Message::from(cause).and(guide.restore_from(&place)));
        }
        let found = request.source.map(|source| source.describe(self.keypair.peer()));
        let summary = Message::from(found).and(self.summary(inspection, &plan, verbs));
        Ok((Report { restored: plan.restored, warnings, summary, next: None }, other))
    }

    fn summary(&self, inspection: &Inspection<'_>, plan: &Plan, verbs: Verbs) -> Message {
        let Verbs { moved, restored, took } = verbs;
        let Restored { effect, unresolved, files, .. } = &plan.restored;
        let occupant = inspection.facts.occupant.as_ref().map(|occupant| {
            let what = match occupant {
                Occupant::Game { .. } => "the game that nobody has joined, with its key".into(),
                Occupant::Network { name, .. } => {
                    format!("the network \"{}\", which has no blocks", line(name))
                }
            };
            format!("{moved} {what}, to {}", line(&occupant.place().to_string_lossy()))
        });
        let journal = match (effect, unresolved) {
            (Some(effect), _) => self.guide.shell.effect(&format!("{restored} the game"), effect),
            (None, Some(_)) => "no backup continues the journal; it was left as it is".into(),
            (None, None) => {
                "the journal is intact, and no backup continues it; it was left as it is".into()
            }
        };
        let takes_back = plan.writes.iter().any(|write| matches!(write, Write::TakeBack { .. }));
        let mut summary = Message::from(occupant).and(journal);
        if !files.is_empty() {
            summary.push(format!("{restored} these files: {}", files.join(", ")));
        }
        if takes_back {
            summary
                .push(format!("{took} the game back; never start it on the other computer again"));
        }
        summary
    }

    /// Advises the directory as it is now, with any other branch in the named targets.
    fn advise(&self, origin: Origin) -> Result<Advice, Unusable> {
        // A new restorer sees the restored record of the game's target.
        let Restorer { data_dir, configured, found, now, .. } = self.restorer;
        let restorer = Restorer { found, ..Restorer::new(data_dir, configured, now) };
        let mut advice = Advice::of(restorer.survey(Key::Open(self.keypair), true)?);
        advice.survey.other_game = None;
        if advice.survey.stray.is_none() {
            advice.survey.stray = restorer.other_branch(origin)?;
        }
        Ok(advice)
    }

    /// Finds a game other than that of `genesis` in the places that the operator has named.
    fn other_game(&self, genesis: Option<&Genesis>) -> Option<OtherGame> {
        let unwanted = elsewhere::abandoned_networks(self.guide.data_dir);
        let find = |target: &dyn Target| {
            let wanted = |backup: &Backup| !unwanted.contains(&backup.origin.network);
            OtherGame::find(target, genesis, self.keypair.peer(), Some(self.keypair), wanted)
        };
        self.restorer.configured.and_then(find).or_else(|| {
            let other = self.restorer.found.iter().find_map(|folder| find(folder))?;
            self.request.source?.locate(other)
        })
    }

    fn find_absence(&self) -> Result<Option<Message>, Refusal> {
        let Restorer { configured: Some(target), found, .. } = self.restorer else {
            return Ok(None);
        };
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
            || found.iter().any(|folder| self.has_backup(folder, is_own))
        {
            return Ok(None);
        }
        let is_partial = self.request.source.is_some_and(|source| source.is_partial);
        let cause = match listing.unreadable.first() {
            Some(error) => &error.to_string(),
            None if let Some(file) = listing.history.iter().rfind(|file| is_own(file)) => &format!(
                "it has only history files, which lack the newest blocks and all secrets. Without a \
                 backup, `bitcraps backup restore {}` returns the game up to block {}",
                file.name, file.newest
            ),
            None if is_partial => "it has too many folders to search; name one further down",
            None if listing.backups.is_empty() && found.is_empty() => {
                "check the path, and that its disk is mounted"
            }
            None => "check the recovery phrase",
        };
        let place = line(&target.place());
        Ok(Some(format!("there is no backup of this key in {place}: {cause}").into()))
    }

    fn nothing_found(&self) -> Refusal {
        let facts = self.restorer.read_files([], None);
        if let Some(genesis) = facts.unreadable.get(GENESIS) {
            return Refusal::Usage(genesis.advice());
        }
        let usual = "the game's genesis is missing, and no readable backup was found.";
        let shell = &self.guide.shell;
        let steps = match self.other_game(None).filter(|other| !other.has_own_key) {
            Some(other) => self.guide.other_game(&other),
            None => shell
                .restore_step(Purpose::NameSource, Argument::AnyTarget)
                .and(shell.restore_step(Purpose::AskFriend, Argument::Friend)),
        };
        let cause = self.absence.clone().unwrap_or_else(|| usual.into());
        Refusal::Usage(cause.and(Message::from_iter(facts.uncompared_warnings())).and(steps))
    }

    fn has_game(&self, target: &dyn Target, origin: Origin) -> bool {
        self.has_backup(target, |backup| backup.origin == origin)
    }

    fn has_backup(&self, target: &dyn Target, wanted: impl Fn(&Backup) -> bool) -> bool {
        let listing = backup::list_with_key(target, self.keypair, None);
        listing.is_ok_and(|listing| listing.backups.iter().any(wanted))
    }

    fn asks_friends(&self) -> bool {
        self.request.source.is_some_and(|source| source.has_friends)
    }

    /// Returns the source as the operator has named it.
    fn argument(&self) -> Argument {
        if self.asks_friends() {
            return Argument::Friend;
        }
        let named = self.request.source.and_then(RestoreSource::place);
        match named.or_else(|| self.restorer.configured.map(|target| target.place())) {
            Some(place) => Argument::Target(place),
            None => Argument::AnyTarget,
        }
    }

    fn local_backups(&self) -> Argument {
        Argument::Target(self.restorer.local.place())
    }
}

/// Returns the secrets in a game's link, which every guest has.
fn secrets_in(link: &RoutedTicket, host: PeerId) -> Attachment {
    let key = link.invitation.ticket.key.clone();
    let keys = key.map(|key| (NETWORK_KEYS.into(), StoredKeys::of(key).encode()));
    let pass = link.pass.as_ref().filter(|pass| pass.host == host);
    let pass = pass.map(|pass| (GROUP_LINK.into(), (HEXLOWER.encode(&pass.secret) + "\n").into()));
    Attachment(keys.into_iter().chain(pass).collect())
}
