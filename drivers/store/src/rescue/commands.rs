//! The decisions of `host`, `node` and `key import`. The command line only reads their input and
//! prints their results. Callers hold the data directory's lock, unless noted.

use std::path::{Path, PathBuf};

use bitcraps_api::phrase;
use bitcraps_protocol::identity::Keypair;

use super::step::{Command, Purpose};
use super::{
    ExistingKey, Guide, Key, Message, Move, Privacy, Problem, Start, privacy_problem, record_file,
    set_aside,
};
use crate::backup::{BackupError, Unusable};
use crate::identity::{Cost, IdentityError, Passphrase};
use crate::lock::Lock;
use crate::{Identity, files};

/// The reason why a command fails.
#[derive(Debug, thiserror::Error)]
pub enum Refusal {
    /// The arguments do not suit the data directory.
    #[error("{0}")]
    Usage(Message),
    /// Going on would lose something.
    #[error("{0}")]
    Unsafe(Message),
    /// The target cannot be listed, but the game has local backups.
    #[error("{source}\n{step}")]
    Unreachable {
        /// The target's error.
        source: BackupError,
        /// The step that does without it.
        step: Message,
    },
    /// The identity cannot be read or stored.
    #[error(transparent)]
    Identity(#[from] IdentityError),
    /// A backup or the journal cannot be used.
    #[error(transparent)]
    Unusable(#[from] Unusable),
}

impl Guide<'_> {
    /// Fails if the game is moving. Call it before an identity is created, which would block an
    /// import. It also completes an interrupted `--set-aside`, for which it takes the lock itself.
    pub fn check_move(&self) -> Result<(), Refusal> {
        self.complete_set_aside()?;
        match Move::of(self.data_dir) {
            Some(_) => Err(Refusal::Unsafe(self.next(Key::Missing)?.message())),
            None => Ok(()),
        }
    }

    /// Completes a `--set-aside` that was interrupted, if any. It takes the lock itself.
    pub fn complete_set_aside(&self) -> Result<(), Refusal> {
        if set_aside::is_interrupted(self.data_dir) {
            let _lock = Lock::take(self.data_dir.directory()).map_err(IdentityError::from)?;
            set_aside::complete(self.data_dir)?;
        }
        Ok(())
    }

    /// Fails if `start` would abandon blocks that can be restored, or make a private game public.
    /// Returns its warnings, and changes nothing.
    pub fn check_start(&self, keypair: &Keypair, start: Start) -> Result<Vec<Message>, Refusal> {
        self.check(keypair, start, None)
    }

    /// Decides whether a node starts, and records that a game without keys is `declared`
    /// public. Returns the warnings. Without a genesis, `host` then founds a network.
    pub fn start(
        &self,
        keypair: &Keypair,
        start: Start,
        declared: Option<Privacy>,
    ) -> Result<Vec<Message>, Refusal> {
        let data_dir = self.data_dir;
        let lacks_keys = declared == Some(Privacy::Private)
            && data_dir.has_genesis()
            && record_file::has_no_keys(data_dir);
        let declares = declared == Some(Privacy::Public) && privacy_problem(data_dir).is_some();
        // The node must not reject its journal after that has been recorded.
        let guide = Self { replays: self.replays || declares, ..self.clone() };
        let warnings = match guide.check(keypair, start, declared) {
            Err(Refusal::Unsafe(text)) if lacks_keys => return Err(Refusal::Usage(text)),
            Ok(_) if lacks_keys => return Err(Refusal::Usage(self.not_private(start))),
            checked => checked?,
        };
        if declares {
            record_file::declare_public(data_dir)?;
        }
        Ok(warnings)
    }

    fn check(
        &self,
        keypair: &Keypair,
        start: Start,
        declared: Option<Privacy>,
    ) -> Result<Vec<Message>, Refusal> {
        let advice = self.advise(Key::Open(keypair))?;
        let mut warnings = self.findings(&advice);
        let text = || self.notice(&advice, None).message();
        let refusal = |text: Message| {
            warnings.iter().fold(text, |all, next| all.and(next.clone().into_warning()))
        };
        let undecided = privacy_problem(self.data_dir)
            .filter(|_| declared != Some(Privacy::Public) && self.data_dir.has_genesis());
        match advice.problem {
            Some(Problem::NoGenesis | Problem::NoNetwork | Problem::NotRestored)
                if !start.hosts =>
            {
                return Err(Refusal::Usage(refusal(text())));
            }
            _ if advice.refuses(start) => return Err(Refusal::Unsafe(refusal(text()))),
            None if undecided.is_some() => return Err(Refusal::Unsafe(refusal(text()))),
            // The notice is about the journal, with which this start could continue.
            Some(_) if let Some(problem) = undecided => {
                let cause = Message::from(format!("{problem}."));
                let steps = self.privacy_steps(Message::default(), self.start_command(start, None));
                return Err(Refusal::Unsafe(refusal(cause.and(steps))));
            }
            None | Some(Problem::NoNetwork) => {}
            // The operator has chosen this journal.
            Some(Problem::Behind) if start.accepts_loss => {}
            Some(Problem::OtherKey) if !start.hosts => {}
            Some(_) => warnings.push(text()),
        }
        warnings.extend(self.reminders());
        Ok(warnings)
    }

    fn not_private(&self, start: Start) -> Message {
        #[cfg(test)]
        if super::tests::flaw::Flaw::PrivacyDoubtIsForgotten.is_on() {
            return self.start_step(Purpose::Continue, start, None);
        }
        let cause = format!(
            "the network in {} is not private, or has lost its keys. A new private game needs \
             another --data-dir.",
            self.home()
        );
        let start = self.start_step(Purpose::ContinueIfPublic, start, None);
        Message::from(cause).and(self.privacy_remedies()).and(start)
    }

    /// Stores the identity of a recovery phrase. Returns it, and the new place of a game that was
    /// set aside. It takes the lock itself.
    pub fn import_key(
        &self,
        words: &str,
        bits: u8,
        passphrase: Option<&Passphrase>,
        existing: ExistingKey,
    ) -> Result<(Identity, Option<PathBuf>), Refusal> {
        let home = self.data_dir.directory();
        // Completing the move can bring this very key back, which is no reason to refuse it.
        let had_identity = home.join(set_aside::IDENTITY).exists();
        self.complete_set_aside()?;
        let import = || Identity::import(home, words, bits, passphrase);
        let own = match Identity::outside(home) {
            Ok(Some(own)) => own,
            Err(IdentityError::Invalid { path, .. }) if existing == ExistingKey::Replace => {
                return Ok((replace_damaged(home, &path, import)?, None));
            }
            Err(error @ IdentityError::Invalid { .. }) => {
                let cause = Message::from(error.to_string());
                return Err(Refusal::Usage(cause.and(self.damaged_identity())));
            }
            Ok(None) | Err(_) => return Ok((import()?, None)),
        };
        let keypair = Keypair::from_seed(*phrase::seed(words).map_err(IdentityError::BadPhrase)?);
        let lock = Lock::take(home).map_err(IdentityError::from)?;
        let refusal = |key: &str, steps: Message| {
            let cause = format!("an identity already exists in {}, with {key}.", self.home());
            Refusal::Usage(Message::from(cause).and(steps))
        };
        let is_same = own.address.peer == keypair.peer();
        if !is_same && let Some(shell) = self.sibling_with(keypair.peer()) {
            return Err(refusal(
                "another key",
                shell.step(Purpose::UseImportedKey, Command::Status),
            ));
        }
        if existing == ExistingKey::SetAside && set_aside::is_possible(self.data_dir) {
            let aside = set_aside::run(self.data_dir, false)?;
            // The import takes the lock itself.
            drop(lock);
            return Ok((import()?, Some(aside)));
        }
        if !is_same {
            return Err(refusal("another key", self.import_choices(existing)));
        }
        if had_identity && existing != ExistingKey::Replace {
            let step = if own.is_sealed {
                self.locked_out()
            } else {
                self.shell.step(Purpose::SeeNextStep, Command::Status)
            };
            return Err(refusal("this key", step));
        }
        let identity = Identity { keypair, proof: own.address.proof };
        identity.store(home, passphrase, Cost::RECOMMENDED)?;
        Ok((identity, None))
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
    let aside = files::unused(path, |number| format!(".damaged-{number}"));
    Lock::check(home)?;
    files::rename(path, &aside).map_err(failed)?;
    let imported = import();
    if imported.is_err() {
        files::rename(&aside, path).map_err(failed)?;
    }
    imported
}
