//! The quick inspection behind `status`, `doctor` and every start. It verifies backups only if the
//! journal has a problem, and a target that cannot be read does not stop it. It changes nothing.

use std::cmp::Reverse;

use bitcraps_protocol::block::Height;
use bitcraps_protocol::chain::Genesis;
use bitcraps_protocol::collections::SortedMap;
use bitcraps_protocol::identity::{Keypair, PeerId};

use super::facts::{Facts, Journal, Survey, Vacancy};
use super::inspect::{attachments, first_intact, is_founder};
use super::other_game::OtherGame;
use super::{Move, Problem, Restorer, blocks, elsewhere, is_loss_accepted, set_aside, state};
use crate::backup::attachment::{BACKUP_TARGET, NETWORK_KEYS};
use crate::backup::{self, Backup, BackupError, Catalog, Target, Unusable};
use crate::files;
use crate::journal::{self, JournalError, Origin, Scanner, Tip, tips};

/// The number of backups in a target whose attachments a start reads. Each costs a bucket a request.
const QUICK_SEARCH: usize = 4;

/// The identity, as far as a command can read it.
#[derive(Clone, Copy, Debug)]
pub enum Key<'a> {
    /// There is none.
    Missing,
    /// It needs a passphrase, so backups are judged by their names.
    Sealed(PeerId),
    /// It can decrypt backups.
    Open(&'a Keypair),
}

impl Restorer<'_> {
    /// Unless a trial node `replays` the journal, only its checksums are verified.
    pub(super) fn survey(&self, key: Key<'_>, replays: bool) -> Result<Survey, Unusable> {
        let mut survey = Survey {
            facts: self.read_files([NETWORK_KEYS, BACKUP_TARGET].map(str::to_owned), None),
            moved: Move::of(self.data_dir),
            was_played: files::bytes_in(&self.data_dir.game_backups()) > 0,
            is_loss_accepted: is_loss_accepted(self.data_dir),
            local: self.local.place(),
            configured: self.configured.map(|target| target.place()),
            ..Survey::default()
        };
        let (peer, keypair) = match key {
            Key::Missing => (None, None),
            Key::Sealed(peer) => (Some(peer), None),
            Key::Open(keypair) => (Some(keypair.peer()), Some(keypair)),
        };
        match (peer, self.data_dir.genesis()) {
            _ if survey.moved.is_some() => {}
            (Some(peer), Ok(genesis)) => {
                self.survey_game(&mut survey, &genesis, (peer, keypair), replays)?
            }
            (None, _) | (_, Err(_)) => self.survey_vacancy(&mut survey, peer)?,
        }
        Ok(survey)
    }

    fn survey_vacancy(&self, survey: &mut Survey, peer: Option<PeerId>) -> Result<(), BackupError> {
        let directory = journal::directory(self.data_dir.directory());
        let is_used = survey.facts.is_game
            || !journal::is_unused(&directory).map_err(BackupError::at(&directory, "read"))?;
        let is_key_new =
            peer.is_some_and(|peer| journal::is_prepared_for(&directory, peer).unwrap_or_default());
        if peer.is_some() && (is_used || !is_key_new) {
            let own = journal::origin(&directory)?;
            let is_own = |backup: &Backup| {
                Some(backup.origin.peer) == peer && own.is_none_or(|own| own == backup.origin)
            };
            for target in self.targets() {
                if backup::list(target)?.backups.iter().any(is_own) {
                    survey.unverified = Some(target.place());
                    break;
                }
            }
        }
        let has_backups = |target| backup::list(target).is_ok_and(|all| !all.backups.is_empty());
        let is_target_used = !is_used && self.configured.is_some_and(has_backups);
        survey.vacancy =
            Some(Vacancy { has_key: peer.is_some(), is_key_new, is_used, is_target_used });
        Ok(())
    }

    fn survey_game(
        &self,
        survey: &mut Survey,
        genesis: &Genesis,
        (peer, keypair): (PeerId, Option<&Keypair>),
        replays: bool,
    ) -> Result<(), Unusable> {
        let origin = Origin { network: genesis.network(), peer };
        let mut catalogs = Vec::new();
        for target in self.targets() {
            match Catalog::open_with_key(target, origin, keypair, self.now) {
                Ok(catalog) => catalogs.push(catalog),
                Err(error) => {
                    survey.is_configured_unreachable |= survey.configured == Some(target.place());
                    survey.facts.uncompared.push(error.to_string());
                }
            }
        }
        let mut own = Journal::check(self.data_dir, genesis, origin, replays)?;
        let claim = |it: &Catalog<'_>| keypair.map_or(it.height(), |key| it.played_height(key));
        let (height, heights) = (own.height, catalogs.iter().map(claim));
        survey.claimed_height = heights.fold(own.earlier_height, Height::max);
        survey.facts.uncompared.append(&mut own.unreadable);
        survey.facts.journal = own;
        survey.is_founder = is_founder(genesis, peer);
        if let Some(keypair) = keypair
            && !state::has_key(&survey.facts.files)
        {
            let Facts { copies, uncompared, .. } = &mut survey.facts;
            for catalog in &catalogs {
                match attachments(catalog, keypair, QUICK_SEARCH, uncompared) {
                    Ok(found) => copies.extend(found),
                    // Another attachment may still show that the game is private.
                    Err(error) => {
                        uncompared.push(error.to_string());
                        let read = |backup| first_intact(catalog.target, [backup], keypair).ok()?;
                        copies.extend(
                            catalog.backups.iter().rev().take(QUICK_SEARCH).filter_map(read),
                        );
                    }
                }
            }
            copies.retain(|(_, copy)| state::has_key(&copy.files));
        }

        let symptom = survey.symptom();
        // Reversed, so that the local backups win a tie: `max_by_key` returns the last maximum.
        let highest = catalogs.iter().rev().max_by_key(|catalog| claim(catalog));
        let highest = highest.map_or(self.local.place(), |catalog| catalog.target.place());
        let may_help = survey.claimed_height > Height(0) || symptom == Some(Problem::Damaged);
        match (symptom, keypair) {
            (None, _) => {}
            (Some(_), None) => survey.unverified = may_help.then_some(highest),
            (Some(_), Some(key)) => {
                match blocks::find(self.data_dir, genesis, key, &mut catalogs) {
                    Ok(found) => survey.facts.effect = found.map(|(effect, _)| effect),
                    // The operator can still choose this journal, and the restore reports the error.
                    Err(_) if symptom == Some(Problem::Behind) => survey.unverified = Some(highest),
                    Err(Unusable::Undecided(branches)) => {
                        survey.unverified = Some(branches[0].place.clone());
                    }
                    Err(error) => return Err(error),
                }
            }
        }
        let can_gain = survey.facts.effect.is_some() || survey.unverified.is_some();
        match symptom {
            _ if can_gain => {}
            Some(Problem::Damaged) => {}
            Some(Problem::Missing | Problem::Empty) if survey.is_founder => {
                survey.hidden_game = self.hidden_game(genesis, peer, keypair).map(Target::place);
            }
            Some(_) | None => self.find_stray(survey, &mut catalogs, origin, height, keypair)?,
        }
        if survey.is_founder && survey.hidden_game.is_none() {
            let unwanted = elsewhere::abandoned_networks(self.data_dir);
            survey.other_game = catalogs.iter().find_map(|catalog| {
                // A game that was founded by mistake has written its backups after the real ones.
                let first = catalog.backups.first().map(|own| own.created);
                let wanted = |backup: &Backup| {
                    !unwanted.contains(&backup.origin.network)
                        && first.is_none_or(|first| backup.created <= first)
                };
                let other = OtherGame::find(catalog.target, Some(genesis), peer, keypair, wanted)?;
                if first.is_some() && !set_aside::is_unjoined(self.data_dir) {
                    return None;
                }
                Some(other)
            });
        }
        Ok(())
    }

    /// Finds a backup with blocks that the journal of `height` lacks, although no restore uses it.
    fn find_stray(
        &self,
        survey: &mut Survey,
        catalogs: &mut [Catalog<'_>],
        origin: Origin,
        height: Height,
        keypair: Option<&Keypair>,
    ) -> Result<(), JournalError> {
        let directory = journal::directory(self.data_dir.directory());
        catalogs.sort_by_key(|catalog| Reverse(catalog.latest().map(|latest| latest.created)));
        // Each target counts, because a host may use two disks in turn.
        for catalog in catalogs {
            let Some(latest) = catalog.latest() else { continue };
            let best = keypair.and_then(|key| catalog.best(&catalog.backups, key));
            let own = Tip::find(&directory, origin, latest.newest)?;
            let is_other = own.is_some_and(|own| latest.contradicts(own));
            // A later backup of this journal shows that the game has gone on without those blocks.
            if !is_other && (own.is_some() || latest.newest <= height) {
                continue;
            }
            let stray = best.unwrap_or(latest).clone();
            match keypair.filter(|_| !is_other).map(|key| catalog.verify(&stray, key)) {
                Some(Err(error)) => survey.facts.uncompared.push(error.to_string()),
                Some(Ok(_)) | None => {
                    survey.stray = survey.stray.take().or(Some((catalog.target.place(), stray)));
                }
            }
        }
        Ok(())
    }

    /// Returns the most recent backup of another branch in the targets that the operator has named,
    /// however old it is. Unlike a survey, it may read the whole journal.
    pub(super) fn other_branch(
        &self,
        origin: Origin,
    ) -> Result<Option<(String, Backup)>, BackupError> {
        let mut by_height = SortedMap::<_, Vec<_>>::new();
        for target in self.named() {
            for backup in Catalog::open(target, origin, self.now)?.backups {
                by_height.entry(backup.newest).or_default().push((target.place(), backup));
            }
        }
        let Some(lowest) = by_height.keys().next().copied() else { return Ok(None) };
        let directory = journal::directory(self.data_dir.directory());
        let strays = tips(Scanner::open(&directory, origin)?.near(lowest)).flat_map(|tip| {
            let backups = by_height.remove(&tip.height).into_iter().flatten();
            backups.filter(move |(_, backup)| backup.contradicts(tip))
        });
        Ok(strays.max_by_key(|(_, backup)| (backup.created, backup.newest)))
    }
}
