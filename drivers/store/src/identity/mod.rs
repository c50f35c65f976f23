//! The identity of a node on disk: a small text file in the data directory, which only its owner
//! can read and whose secret key can be encrypted ("sealed") under a passphrase.
//!
//! A new identity is created together with an empty journal. So a key whose journal is missing
//! later is noticed, before a validator contradicts a vote that it has forgotten.
//!
//! ```text
//! bitcraps identity 2
//! key <public key, 64 hexadecimal digits>
//! proof <proof of work>
//! seed <64 digits>                                            if it is not sealed, otherwise:
//! argon2id <KiB> <passes> <lanes> <salt, 32 digits>
//! check <32 digits>
//! xchacha20poly1305 <nonce, 48 digits> <sealed seed, 96 digits>
//! sum <32 digits of the BLAKE3 of all lines above>
//! ```
//!
//! The sum distinguishes a damaged file from a wrong passphrase. Version 1, which has neither `key`
//! nor `sum` and is never sealed, can still be read.

#[cfg(any(test, feature = "fuzzing"))]
pub mod fuzzing;
mod given;
mod seal;
mod text;

use std::fs;
use std::io::{self, Read as _};
use std::path::{Path, PathBuf};

use bitcraps_api::phrase;
use bitcraps_protocol::identity::{Address, Keypair, ProofOfWork};
use zeroize::Zeroizing;

use crate::files;
use crate::journal;
use crate::lock::{Lock, LockError};
use crate::secret;
pub use given::{GivenError, given_passphrase};
pub use seal::{BadPassphrase, Cost, Passphrase};
use seal::{CannotOpen, NONCE_BYTES, SALT_BYTES, Sealed};
use text::{Secret, Stored};

const FILE: &str = "identity";
/// The most bytes that an identity file can have.
const FILE_BYTES: u64 = 4096;

/// A secret key and its proof of work.
#[derive(Clone, Debug)]
pub struct Identity {
    /// The secret key.
    pub keypair: Keypair,
    /// Its proof of work.
    pub proof: ProofOfWork,
}

/// The part of an identity file that is readable without a passphrase.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Outside {
    /// The address. It is verified only when the secret is loaded.
    pub address: Address,
    /// Whether the secret is sealed.
    pub is_sealed: bool,
}

/// Why an identity cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum IdentityError {
    /// Other users can read the secret key.
    #[error(
        "{path} is readable by other users (mode {mode:o}); if nobody has read it, run: \
         chmod 600 {path}",
        path = .path.display()
    )]
    Exposed {
        /// The identity file.
        path: PathBuf,
        /// Its permission bits.
        mode: u32,
    },
    /// The file is damaged, or has a format that this version does not read.
    #[error("{path} is not a valid identity file: {what}; restore it from a copy", path = .path.display())]
    Invalid {
        /// The identity file.
        path: PathBuf,
        /// What is wrong with it, without any of its content.
        what: &'static str,
    },
    /// The secret is sealed, and no passphrase was given.
    #[error(
        "{path} is sealed: give its passphrase at the prompt, in a file named by \
         BITCRAPS_PASSPHRASE_FILE, or in BITCRAPS_PASSPHRASE",
        path = .path.display()
    )]
    NeedsPassphrase {
        /// The identity file.
        path: PathBuf,
    },
    /// The passphrase is wrong.
    #[error("{path} was sealed with another passphrase; nothing is damaged", path = .path.display())]
    WrongPassphrase {
        /// The identity file.
        path: PathBuf,
    },
    /// The passphrase is right, but somebody changed the file.
    #[error(
        "{path} was changed after it was sealed; do not use it, restore it from a copy or from its \
         recovery phrase (bitcraps key import)",
        path = .path.display()
    )]
    Tampered {
        /// The identity file.
        path: PathBuf,
    },
    /// There already is an identity, or a journal.
    #[error("{path} already exists; choose another data directory", path = .path.display())]
    Exists {
        /// The identity file.
        path: PathBuf,
    },
    /// The text is not a recovery phrase.
    #[error("this is not a recovery phrase of 24 words: {0}")]
    BadPhrase(String),
    /// There is a journal, but not the key that wrote it.
    #[error(
        "{path} is missing, although there is a journal: restore the file from a copy, or choose \
         another data directory",
        path = .path.display()
    )]
    Missing {
        /// The identity file.
        path: PathBuf,
    },
    /// The data directory is in use.
    #[error(transparent)]
    Locked(#[from] LockError),
    /// A file could not be read or written.
    #[error("cannot use {path}: {source}", path = .path.display())]
    Io {
        /// The file.
        path: PathBuf,
        /// The operating system's error.
        source: io::Error,
    },
}

impl Identity {
    /// Loads the identity in `data_dir`, if there is one. A sealed one needs its passphrase.
    pub fn load(
        data_dir: &Path,
        passphrase: Option<&Passphrase>,
    ) -> Result<Option<Self>, IdentityError> {
        let path = data_dir.join(FILE);
        read(&path)?.map(|stored| Self::open(&stored, passphrase, path)).transpose()
    }

    /// Decrypts and checks the content of the file at `path`.
    fn open(
        stored: &Stored,
        passphrase: Option<&Passphrase>,
        path: PathBuf,
    ) -> Result<Self, IdentityError> {
        let seed = match &stored.secret {
            Secret::Open(seed) => seed.clone(),
            Secret::Sealed(sealed) => {
                let Some(passphrase) = passphrase else {
                    return Err(IdentityError::NeedsPassphrase { path });
                };
                sealed.open(passphrase, &stored.beside()).map_err(|error| {
                    let path = path.clone();
                    match error {
                        CannotOpen::WrongPassphrase => IdentityError::WrongPassphrase { path },
                        CannotOpen::Tampered => IdentityError::Tampered { path },
                    }
                })?
            }
        };
        let keypair = Keypair::from_seed(*seed);
        if !stored.is_of(keypair.peer()) {
            return Err(IdentityError::Tampered { path });
        }
        Ok(Self { keypair, proof: stored.proof })
    }

    /// Reads the part of the identity file in `data_dir` that needs no passphrase, if there is one.
    pub fn outside(data_dir: &Path) -> Result<Option<Outside>, IdentityError> {
        let stored = read(&data_dir.join(FILE))?;
        Ok(stored.map(|stored| Outside {
            address: Address { peer: stored.peer, proof: stored.proof },
            is_sealed: matches!(stored.secret, Secret::Sealed(_)),
        }))
    }

    /// Loads the identity in `data_dir`, or creates one. Returns whether it is new.
    ///
    /// A proof of work of less than `bits` is replaced. A new identity is sealed if there is a
    /// passphrase. The data directory is locked only while something is written.
    pub fn load_or_create(
        data_dir: &Path,
        bits: u8,
        passphrase: Option<&Passphrase>,
    ) -> Result<(Self, bool), IdentityError> {
        if let Some(identity) = Self::load(data_dir, passphrase)?
            && identity.address().is_worth(bits)
        {
            return Ok((identity, false));
        }
        let _lock = Lock::take(data_dir)?;
        // Another process may have created one before this one had the lock.
        if let Some(outside) = Self::outside(data_dir)?
            && let Some(mut identity) = Self::load(data_dir, passphrase)?
        {
            if !identity.address().is_worth(bits) {
                identity.proof = ProofOfWork::mine(identity.keypair.peer(), bits);
                let sealing = passphrase.filter(|_| outside.is_sealed);
                identity.store(data_dir, sealing, Cost::RECOMMENDED)?;
            }
            return Ok((identity, false));
        }
        let journal = journal::directory(data_dir);
        let failed = |source| IdentityError::Io { path: journal.clone(), source };
        if !journal::is_unused(&journal).map_err(failed)? {
            return Err(IdentityError::Missing { path: data_dir.join(FILE) });
        }
        let identity = Self::generate(bits)?;
        journal::prepare_for(&journal, identity.keypair.peer()).map_err(failed)?;
        identity.store(data_dir, passphrase, Cost::RECOMMENDED)?;
        Ok((identity, true))
    }

    /// Makes a new key from the operating system's entropy, with a proof of work of `bits`, and
    /// stores it nowhere. For programs that keep the secret themselves; see
    /// [`mark_as_new`](Self::mark_as_new).
    pub fn generate(bits: u8) -> Result<Self, IdentityError> {
        let mut seed = Zeroizing::new([0; 32]);
        fill(&mut *seed)?;
        Ok(Self::of_seed(&seed, bits))
    }

    /// Records in `data_dir` that this key has never been used, so that a validator votes from its
    /// first start there. [`load_or_create`](Self::load_or_create) does so by itself.
    ///
    /// Without it, a data directory that has no journal looks like one that lost it: the validator
    /// abstains until the others have told it how far its earlier votes may reach.
    ///
    /// Call this once, when the key is made, and not before each start. Never call it for a key
    /// that was copied, restored or used elsewhere: the validator could contradict its earlier
    /// votes, which is evidence against it.
    ///
    /// # Errors
    ///
    /// [`IdentityError::Exists`] if the directory has a journal: some key was used there.
    pub fn mark_as_new(&self, data_dir: &Path) -> Result<(), IdentityError> {
        let _lock = Lock::take(data_dir)?;
        let journal = journal::directory(data_dir);
        let failed = |source| IdentityError::Io { path: journal.clone(), source };
        if !journal::is_unused(&journal).map_err(failed)? {
            return Err(IdentityError::Exists { path: journal });
        }
        journal::prepare_for(&journal, self.keypair.peer()).map_err(failed)
    }

    /// Restores an identity from its recovery phrase into `data_dir`, which has none. The key may
    /// have been used elsewhere, so its journal counts as lost.
    pub fn import(
        data_dir: &Path,
        phrase: &str,
        bits: u8,
        passphrase: Option<&Passphrase>,
    ) -> Result<Self, IdentityError> {
        let path = data_dir.join(FILE);
        let seed = phrase::seed(phrase).map_err(IdentityError::BadPhrase)?;
        let _lock = Lock::take(data_dir)?;
        let journal = journal::directory(data_dir);
        let failed = |source| IdentityError::Io { path: journal.clone(), source };
        if path.exists() || !journal::is_unused(&journal).map_err(failed)? {
            return Err(IdentityError::Exists { path });
        }
        journal::unprepare(&journal).map_err(failed)?;
        let identity = Self::of_seed(&seed, bits);
        identity.store(data_dir, passphrase, Cost::RECOMMENDED)?;
        Ok(identity)
    }

    /// The recovery phrase: 24 words from which [`import`](Self::import) restores this identity.
    pub fn phrase(&self) -> Zeroizing<String> {
        phrase::of(&self.keypair.seed())
    }

    /// Replaces the identity file in `data_dir`, sealed if there is a `passphrase`. The caller must
    /// hold the data directory's lock.
    ///
    /// Sealing cannot erase traces that an unsealed file has left on the disk.
    pub fn store(
        &self,
        data_dir: &Path,
        passphrase: Option<&Passphrase>,
        cost: Cost,
    ) -> Result<(), IdentityError> {
        let path = data_dir.join(FILE);
        let stored = self.to_stored(passphrase, cost)?;
        files::create_whole(&path, stored.to_text().as_bytes())
            .map_err(|source| IdentityError::Io { path, source })
    }

    /// The address of this identity.
    pub fn address(&self) -> Address {
        Address { peer: self.keypair.peer(), proof: self.proof }
    }

    fn of_seed(seed: &Zeroizing<[u8; 32]>, bits: u8) -> Self {
        let keypair = Keypair::from_seed(**seed);
        let proof = ProofOfWork::mine(keypair.peer(), bits);
        Self { keypair, proof }
    }

    fn to_stored(
        &self,
        passphrase: Option<&Passphrase>,
        cost: Cost,
    ) -> Result<Stored, IdentityError> {
        let seed = self.keypair.seed();
        let mut stored =
            Stored { peer: self.keypair.peer(), proof: self.proof, secret: Secret::Open(seed) };
        if let Some(passphrase) = passphrase {
            let (mut salt, mut nonce) = ([0; SALT_BYTES], [0; NONCE_BYTES]);
            fill(&mut salt)?;
            fill(&mut nonce)?;
            let seed = self.keypair.seed();
            let beside = stored.beside();
            let sealed = Sealed::seal(passphrase, cost, (salt, nonce), &seed, &beside);
            stored.secret = Secret::Sealed(sealed);
        }
        Ok(stored)
    }
}

fn fill(bytes: &mut [u8]) -> Result<(), IdentityError> {
    getrandom::fill(bytes).map_err(|error| IdentityError::Io {
        path: PathBuf::from("the system's entropy"),
        source: io::Error::other(error),
    })
}

/// Reads the file at `path`, if it exists.
fn read(path: &Path) -> Result<Option<Stored>, IdentityError> {
    let failed = |source| IdentityError::Io { path: path.to_owned(), source };
    let file = match fs::File::open(path) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
        opened => opened.map_err(failed)?,
    };
    check_permissions(path, &file.metadata().map_err(failed)?)?;
    let mut text = Zeroizing::new(String::with_capacity(FILE_BYTES as usize));
    let invalid = |what| IdentityError::Invalid { path: path.to_owned(), what };
    match file.take(FILE_BYTES).read_to_string(&mut text) {
        Err(error) if error.kind() == io::ErrorKind::InvalidData => {
            Err(invalid("it is not valid UTF-8"))
        }
        Err(source) => Err(failed(source)),
        Ok(_) => Stored::parse(&text).map(Some).map_err(invalid),
    }
}

/// Reads a passphrase from the first line of `path`. Fails if other users can read the file.
pub fn read_passphrase(path: &Path) -> Result<Passphrase, IdentityError> {
    let failed = |source| IdentityError::Io { path: path.to_owned(), source };
    let file = fs::File::open(path).map_err(failed)?;
    check_permissions(path, &file.metadata().map_err(failed)?)?;
    let mut text = Zeroizing::new(String::with_capacity(FILE_BYTES as usize));
    file.take(FILE_BYTES).read_to_string(&mut text).map_err(failed)?;
    let line = Zeroizing::new(text.lines().next().unwrap_or_default().to_owned());
    let invalid = |_| IdentityError::Invalid {
        path: path.to_owned(),
        what: "its first line is not a passphrase",
    };
    Passphrase::new(line).map_err(invalid)
}

fn check_permissions(path: &Path, metadata: &fs::Metadata) -> Result<(), IdentityError> {
    match secret::exposed(path, metadata) {
        Some(mode) => Err(IdentityError::Exposed { path: path.to_owned(), mode }),
        None => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use bitcraps_protocol::wire::Hash;

    use super::*;
    use crate::journal::{Origin, Recovery};

    #[test]
    fn an_identity_is_made_once_and_found_again() {
        let directory = tempfile::tempdir().unwrap();
        let data_dir = directory.path().join("node");
        assert!(Identity::load(&data_dir, None).unwrap().is_none());
        let (made, is_new) = Identity::load_or_create(&data_dir, 4, None).unwrap();
        assert!(is_new);
        assert!(made.address().is_worth(4));
        let (found, is_new) = Identity::load_or_create(&data_dir, 4, None).unwrap();
        assert!(!is_new);
        assert_eq!(found.address(), made.address());
    }

    #[test]
    fn a_proof_that_has_become_too_cheap_is_replaced_and_the_key_stays() {
        let directory = tempfile::tempdir().unwrap();
        let (cheap, _) = Identity::load_or_create(directory.path(), 0, None).unwrap();
        let (dear, is_new) = Identity::load_or_create(directory.path(), 8, None).unwrap();
        assert!(!is_new);
        assert!(dear.address().is_worth(8));
        assert_eq!(dear.keypair.peer(), cheap.keypair.peer());
        let found = Identity::load(directory.path(), None).unwrap().unwrap();
        assert_eq!(found.address(), dear.address());
    }

    const CHEAP: Cost = Cost { memory_kib: 8, passes: 1, lanes: 1 };

    fn passphrase(text: &str) -> Passphrase {
        Passphrase::new(Zeroizing::new(text.to_owned())).unwrap()
    }

    #[test]
    fn wrong_passphrase_tampering_and_absence_are_told_apart() {
        let directory = tempfile::tempdir().unwrap();
        let data_dir = directory.path();
        let (identity, _) = Identity::load_or_create(data_dir, 0, None).unwrap();
        identity.store(data_dir, Some(&passphrase("right")), CHEAP).unwrap();
        let outside = Identity::outside(data_dir).unwrap().unwrap();
        assert_eq!(outside, Outside { address: identity.address(), is_sealed: true });

        let load = |text: Option<&str>| Identity::load(data_dir, text.map(passphrase).as_ref());
        assert_eq!(load(Some("right")).unwrap().unwrap().address(), identity.address());
        assert!(matches!(load(None), Err(IdentityError::NeedsPassphrase { .. })));
        assert!(matches!(load(Some("wrong")), Err(IdentityError::WrongPassphrase { .. })));

        // An attacker who can write and recomputes the sum changes the readable part.
        let path = data_dir.join(FILE);
        let mut stored = read(&path).unwrap().unwrap();
        stored.proof = ProofOfWork(stored.proof.0 + 1);
        files::create_whole(&path, stored.to_text().as_bytes()).unwrap();
        assert!(matches!(load(Some("right")), Err(IdentityError::Tampered { .. })));
        fs::remove_file(&path).unwrap();
        assert!(load(Some("right")).unwrap().is_none());
    }

    #[test]
    fn every_changed_byte_of_the_file_is_reported() {
        let directory = tempfile::tempdir().unwrap();
        let data_dir = directory.path();
        let (identity, _) = Identity::load_or_create(data_dir, 0, None).unwrap();
        let path = data_dir.join(FILE);
        for sealing in [None, Some(passphrase("right"))] {
            identity.store(data_dir, sealing.as_ref(), CHEAP).unwrap();
            let bytes = fs::read(&path).unwrap();
            for position in 0..bytes.len() {
                for flip in [0x01, 0x20, 0x80] {
                    let mut changed = bytes.clone();
                    changed[position] ^= flip;
                    fs::write(&path, changed).unwrap();
                    let refused = Identity::load(data_dir, sealing.as_ref()).unwrap_err();
                    assert!(matches!(refused, IdentityError::Invalid { .. }), "{position}");
                }
            }
        }
    }

    #[test]
    fn a_recovery_phrase_brings_the_key_back_and_its_journal_counts_as_lost() {
        let directory = tempfile::tempdir().unwrap();
        let (old, new) = (directory.path().join("old"), directory.path().join("new"));
        let (identity, _) = Identity::load_or_create(&old, 0, None).unwrap();
        let phrase = identity.phrase();
        assert_eq!(phrase.split(' ').count(), 24);
        let imported = Identity::import(&new, &phrase, 0, None).unwrap();
        assert_eq!(imported.keypair.peer(), identity.keypair.peer());
        assert!(!journal::directory(&new).exists());
        let again = Identity::import(&new, &phrase, 0, None);
        assert!(matches!(again, Err(IdentityError::Exists { .. })));
        let short = phrase.rsplit_once(' ').unwrap().0;
        let other = directory.path().join("other");
        let refused = Identity::import(&other, short, 0, None);
        assert!(matches!(refused, Err(IdentityError::BadPhrase(_))));
    }

    /// Whether a start with `identity` in `data_dir` would count its journal as lost.
    fn journal_is_lost(data_dir: &Path, identity: &Identity) -> bool {
        let origin = Origin { network: Hash([1; 32]), peer: identity.keypair.peer() };
        Recovery::open(&journal::directory(data_dir), origin).unwrap().opened().journal_lost
    }

    #[test]
    fn only_the_key_that_was_marked_as_new_begins_without_a_lost_journal() {
        let directory = tempfile::tempdir().unwrap();
        let (new, old) = (Identity::generate(0).unwrap(), Identity::generate(0).unwrap());
        assert!(journal_is_lost(directory.path(), &new));
        new.mark_as_new(directory.path()).unwrap();
        assert!(!journal_is_lost(directory.path(), &new));
        assert!(journal_is_lost(directory.path(), &old), "the marker names its key");

        let origin = Origin { network: Hash([1; 32]), peer: new.keypair.peer() };
        let journal = journal::directory(directory.path());
        Recovery::open(&journal, origin).unwrap().finish().unwrap();
        let refused = new.mark_as_new(directory.path()).unwrap_err();
        assert!(matches!(refused, IdentityError::Exists { path } if path == journal));
    }

    #[test]
    fn a_key_copied_or_imported_into_a_prepared_directory_has_lost_its_journal() {
        let directory = tempfile::tempdir().unwrap();
        let (old, new) = (directory.path().join("old"), directory.path().join("new"));
        let (identity, _) = Identity::load_or_create(&old, 0, None).unwrap();
        let (fresh, _) = Identity::load_or_create(&new, 0, None).unwrap();
        assert!(!journal_is_lost(&new, &fresh));
        fs::copy(old.join(FILE), new.join(FILE)).unwrap();
        let copied = Identity::load(&new, None).unwrap().unwrap();
        assert_eq!(copied.address(), identity.address());
        assert!(journal_is_lost(&new, &copied));

        // A marker that names no key, as `journal::prepare` writes it, is removed by the import.
        journal::prepare(&journal::directory(&new)).unwrap();
        assert!(!journal_is_lost(&new, &identity));
        fs::remove_file(new.join(FILE)).unwrap();
        let imported = Identity::import(&new, &identity.phrase(), 0, None).unwrap();
        assert!(journal_is_lost(&new, &imported));
    }

    #[test]
    fn a_passphrase_file_is_for_its_owner_only_and_its_first_line_counts() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("passphrase");
        files::create_whole(&path, b"right\n").unwrap();
        assert!(read_passphrase(&path).unwrap().is("right"));
        files::create_whole(&path, b"\n").unwrap();
        assert!(matches!(read_passphrase(&path), Err(IdentityError::Invalid { .. })));
    }

    #[test]
    #[cfg(unix)]
    fn a_key_that_others_can_read_is_refused() {
        use std::os::unix::fs::PermissionsExt as _;
        let directory = tempfile::tempdir().unwrap();
        Identity::load_or_create(directory.path(), 0, None).unwrap();
        let path = directory.path().join(FILE);
        assert_eq!(fs::metadata(&path).unwrap().permissions().mode() & 0o777, 0o600);
        fs::set_permissions(&path, fs::Permissions::from_mode(0o640)).unwrap();
        let refused = Identity::load(directory.path(), None).unwrap_err();
        assert!(matches!(refused, IdentityError::Exposed { mode: 0o640, .. }), "{refused}");
    }

    #[test]
    fn a_journal_without_its_key_gets_no_new_key() {
        let directory = tempfile::tempdir().unwrap();
        let journal = journal::directory(directory.path());
        fs::create_dir_all(&journal).unwrap();
        fs::write(journal.join("00000000000000000000.journal"), "").unwrap();
        let refused = Identity::load_or_create(directory.path(), 0, None).unwrap_err();
        assert!(matches!(refused, IdentityError::Missing { .. }), "{refused}");
    }
}
