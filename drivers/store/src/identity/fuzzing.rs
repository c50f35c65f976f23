//! The fuzz target `identity`: identity files behind their checksum and seal, and recovery phrases.

use std::path::PathBuf;
use std::sync::LazyLock;

use bitcraps_api::phrase;
use bitcraps_protocol::identity::{Keypair, ProofOfWork};
use data_encoding::HEXLOWER;
use zeroize::Zeroizing;

use super::seal::{NONCE_BYTES, SALT_BYTES, Sealed};
use super::text::{Secret, Stored, sum};
use super::{Cost, FILE, Identity, IdentityError, Passphrase};
use bitcraps_protocol::fuzzing::{Target, assert_printable};

const SEED: [u8; 32] = [7; 32];
const PASSPHRASE: &str = "correct horse";
/// The lowest cost that Argon2 allows.
const CHEAP: Cost = Cost { memory_kib: 8, passes: 1, lanes: 1 };
/// Seals that cost more than this, in KiB times passes, are parsed but not opened.
const MAX_WORK: u32 = 128;

/// The only sealed file that an input can hold: nothing else has a valid tag.
static GENUINE: LazyLock<Stored> =
    LazyLock::new(|| seal(&unsealed(), CHEAP, ([1; SALT_BYTES], [2; NONCE_BYTES])));

/// The fuzz target `identity`.
pub const TARGET: Target = Target { name: "identity", body: identity, seeds };

/// Fuzzes identity files and recovery phrases. The first byte chooses what the rest is: a file, a
/// file to which the right checksum is added, a phrase, or the seed of a phrase.
///
/// A file that is accepted round-trips, and opens only to the key that it names. A sealed file
/// opens only unchanged and with its passphrase; it is also sealed again with its own parameters,
/// to check what lies behind the tag. A phrase that is accepted ends with its seed's words.
pub fn identity(bytes: &[u8]) {
    let Some((kind, bytes)) = bytes.split_first() else { return };
    match (kind % 4, std::str::from_utf8(bytes), bytes.first_chunk()) {
        (0, Ok(text), _) => check_file(text),
        (1, Ok(text), _) => check_file(&format!("{text}sum {}\n", HEXLOWER.encode(&sum(text)))),
        (2, Ok(text), _) => check_phrase(text),
        (3, _, Some(seed)) => assert_eq!(phrase::seed(&phrase::of(seed)).as_deref(), Ok(seed)),
        _ => {}
    }
}

fn check_file(text: &str) {
    let Ok(stored) = Stored::parse(text) else { return };
    let written = stored.to_text();
    assert_eq!(Stored::parse(&written).map(|again| again.to_text()).as_ref(), Ok(&written));
    let Secret::Sealed(sealed) = &stored.secret else {
        return match open(&stored, None) {
            Ok(identity) => assert_eq!(identity.keypair.peer(), stored.peer),
            Err(error) => assert!(matches!(error, IdentityError::Tampered { .. }), "{error}"),
        };
    };
    let Cost { memory_kib, passes, lanes } = sealed.cost;
    assert!(memory_kib <= 1 << 20 && passes <= 16 && lanes <= 16, "{:?}", sealed.cost);
    assert!(matches!(open(&stored, None), Err(IdentityError::NeedsPassphrase { .. })));
    if memory_kib * passes <= MAX_WORK {
        let is_genuine = written == GENUINE.to_text();
        assert_eq!(open(&stored, Some(PASSPHRASE)).is_ok(), is_genuine, "{text}");
        check_seal(seal(&stored, sealed.cost, (sealed.salt, sealed.nonce)));
    }
}

/// Checks a file that has a valid seal of [`SEED`], but may name another key.
fn check_seal(mut stored: Stored) {
    match open(&stored, Some(PASSPHRASE)) {
        Ok(identity) => {
            assert_eq!((*identity.keypair.seed(), identity.proof), (SEED, stored.proof));
            assert_eq!(stored.peer, GENUINE.peer);
        }
        Err(IdentityError::Tampered { .. }) => assert_ne!(stored.peer, GENUINE.peer),
        Err(error) => panic!("{error}"),
    }
    assert!(matches!(open(&stored, Some("wrong")), Err(IdentityError::WrongPassphrase { .. })));
    stored.proof.0 ^= 1;
    assert!(matches!(open(&stored, Some(PASSPHRASE)), Err(IdentityError::Tampered { .. })));
}

fn check_phrase(text: &str) {
    match phrase::seed(text) {
        Ok(seed) => {
            let letters = |text: &str| text.replace(|symbol: char| !symbol.is_alphabetic(), "");
            let typed = letters(&text.to_lowercase());
            assert!(typed.ends_with(&letters(&phrase::of(&seed))), "{text:?} has other words");
        }
        Err(error) => assert_printable(&error),
    }
}

fn open(stored: &Stored, text: Option<&str>) -> Result<Identity, IdentityError> {
    Identity::open(stored, text.map(passphrase).as_ref(), PathBuf::from(FILE))
}

fn passphrase(text: &str) -> Passphrase {
    Passphrase::new(Zeroizing::new(text.into())).expect("it is short and not empty")
}

/// Returns a file with the key and proof of `stored`, in which [`SEED`] is sealed.
fn seal(stored: &Stored, cost: Cost, random: ([u8; SALT_BYTES], [u8; NONCE_BYTES])) -> Stored {
    let sealed = Sealed::seal(&passphrase(PASSPHRASE), cost, random, &SEED, &stored.beside());
    Stored { peer: stored.peer, proof: stored.proof, secret: Secret::Sealed(sealed) }
}

fn unsealed() -> Stored {
    let peer = Keypair::from_seed(SEED).peer();
    Stored { peer, proof: ProofOfWork(42), secret: Secret::Open(Zeroizing::new(SEED)) }
}

/// Files of both versions, sealed and not, and a phrase.
fn seeds() -> Vec<Vec<u8>> {
    let input = |kind: u8, text: &str| [&[kind], text.as_bytes()].concat();
    let mut seeds = vec![
        input(0, &format!("bitcraps identity 1\nseed {}\nproof 42\n", HEXLOWER.encode(&SEED))),
        input(2, &format!("Recovery phrase: 1. {}", *phrase::of(&SEED))),
        [&[3], &SEED[..]].concat(),
    ];
    for text in [unsealed().to_text(), GENUINE.to_text()] {
        let (without_sum, _) = text.rsplit_once("sum ").expect("a file has a checksum");
        seeds.extend([input(0, &text), input(1, without_sum)]);
    }
    seeds
}

#[cfg(test)]
mod tests {
    #[test]
    fn identity_files_of_the_corpus_open_only_to_their_key() {
        assert!(super::TARGET.replay() > 0);
    }
}
