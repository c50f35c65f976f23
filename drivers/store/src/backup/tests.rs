//! The files of backups. `rescue::tests` has those that need a real chain.

use std::fs;
use std::slice::from_ref;

use bitcraps_protocol::collections::SortedMap;
use bitcraps_protocol::identity::Keypair;
use bitcraps_protocol::journal::Entry;
use bitcraps_protocol::wire::{Hash, encode};

use super::attachment::{Attachment, GROUP_LINK};
use super::*;
use crate::idempotency_log::{FILE, HEADER};
use crate::journal::{self, Recovery};

const NETWORK: Hash = Hash([1; 32]);
const GENESIS_BYTES: &[u8] = b"genesis";

fn keypair() -> Keypair {
    Keypair::from_seed([3; 32])
}

fn data_dir(records: u64) -> tempfile::TempDir {
    let directory = tempfile::tempdir().unwrap();
    let journal_dir = journal::directory(directory.path());
    journal::prepare(&journal_dir).unwrap();
    append(directory.path(), records);
    directory
}

/// Appends `Overridden` entries, which need no network and, like votes, are never backed up.
fn append(data_dir: &Path, records: u64) {
    let origin = Origin { network: NETWORK, peer: keypair().peer() };
    let recovery = Recovery::open(&journal::directory(data_dir), origin).unwrap();
    let mut journal = recovery.finish().unwrap();
    for _ in 0..records {
        journal.append(journal.next(), &Entry::Overridden.to_record()).unwrap();
    }
    journal.sync().unwrap();
}

fn made(data_dir: &Path, target: &Path, created: u64) -> Backup {
    let (keypair, target) = (keypair(), &Directory::new(target));
    create(data_dir, GENESIS_BYTES, (&keypair, NETWORK), target, created).unwrap()
}

#[test]
fn a_backup_contains_no_votes_and_a_restored_journal_records_the_loss() {
    let (from, target, to) =
        (data_dir(3), tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
    let backup = made(from.path(), target.path(), 10);
    let kept = Directory::new(target.path());
    let listing = list(&kept).unwrap();
    assert_eq!(listing.backups, *from_ref(&backup));
    assert!(listing.unreadable.is_empty());
    let mut records = Records::open(&kept, from_ref(&backup), &keypair());
    assert_eq!(records.genesis().unwrap(), GENESIS_BYTES);
    assert_eq!(records.by_ref().count(), 0);
    assert_eq!(records.finish().unwrap(), Height(0));
    restore(to.path(), (&kept, from_ref(&backup)), &keypair()).unwrap();
    let opened = Recovery::open(&journal::directory(to.path()), backup.origin).unwrap();
    assert!(opened.opened().journal_lost);
    let again = restore(to.path(), (&kept, &[backup]), &keypair());
    assert!(matches!(again, Err(BackupError::Exists { .. })));
}

#[test]
fn every_changed_or_missing_byte_is_refused() {
    let (from, target) = (data_dir(1), tempfile::tempdir().unwrap());
    let backup = made(from.path(), target.path(), 10);
    let kept = Directory::new(target.path());
    let path = target.path().join(&backup.name);
    let bytes = fs::read(&path).unwrap();
    let read = |bytes: &[u8]| {
        fs::write(&path, bytes).unwrap();
        Records::open(&kept, from_ref(&backup), &keypair()).finish()
    };
    read(&bytes).unwrap();
    for position in 0..bytes.len() {
        for flip in [0x01, 0x80, 0xff] {
            let mut changed = bytes.clone();
            changed[position] ^= flip;
            assert!(read(&changed).is_err(), "byte {position}");
        }
        assert!(read(&bytes[..position]).is_err(), "cut to {position}");
    }
    assert!(read(&[&bytes[..], b"x"].concat()).is_err());
    let stranger = Keypair::from_seed([4; 32]);
    fs::write(&path, &bytes).unwrap();
    let refused = Records::open(&kept, &[backup], &stranger).finish();
    assert!(matches!(refused, Err(BackupError::Foreign { .. })));
}

/// Describes a file of 0.3.0, whose name has no tags.
fn untagged(created: u64, after: u64, newest: u64) -> Backup {
    let origin = Origin { network: NETWORK, peer: keypair().peer() };
    let (name, after, newest) = (format!("{created}{EXTENSION}"), Height(after), Height(newest));
    Backup { name, origin, created, after, newest, bytes: 1, tags: None }
}

#[test]
fn chain_of_an_earlier_release_leads_to_a_full_backup_or_has_a_gap() {
    let spans = [(1, 0, 10), (2, 10, 20), (3, 0, 25), (4, 25, 30), (4, 30, 30), (5, 30, 40)];
    let all = spans.map(|(created, after, newest)| untagged(created, after, newest));
    let [one, two, three, four, _, five] = all.clone();
    assert_eq!(chain(&all, &five), [three, four, five.clone()]);
    assert_eq!(chain(&all, &two), [one.clone(), two]);
    assert_eq!(gaps(&chain(&all, &five)), []);
    assert_eq!(gaps(&chain(from_ref(&one), &five)), [(Height(10), Height(30))]);
    // The game has returned to block 5 since the first one.
    let returned = untagged(2, 0, 5);
    assert_eq!(chain(&[one, returned.clone()], &five), [returned, five]);
}

#[test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
fn backup_has_its_files_encrypted_and_whole() {
    let (home, place) = (data_dir(0), tempfile::tempdir().unwrap());
    // More than any release up to 0.8.0 has attached.
    let keys = format!("{HEADER}{}", "a live key\n".repeat(900_000));
    let files = [(GROUP_LINK, "the secret"), (FILE, &keys)];
    files.iter().for_each(|(name, text)| fs::write(home.path().join(name), text).unwrap());
    fs::write(home.path().join("api.token"), "stays on this machine").unwrap();
    let (backup, target) = (made(home.path(), place.path(), 10), Directory::new(place.path()));
    let expected = SortedMap::from(files.map(|(name, text)| (name.into(), text.into())));
    assert!(Attachment::read(&target, &backup, &keypair()).unwrap().unwrap().0 == expected);
    assert!(Attachment::read(&target, &backup, &Keypair::from_seed([4; 32])).is_err());
    let bytes = fs::read(place.path().join(&backup.name)).unwrap();
    assert_eq!(memchr::memmem::find(&bytes, b"secret"), None);
    assert_eq!(fs::read_dir(place.path()).unwrap().count(), 1);
}

/// Stores `files` as the attachment of a backup of 0.8.0, without that backup.
fn attached(target: &Directory, created: u64, files: &[(&str, &[u8])]) -> Backup {
    let name = format!("{created}-{:032}-0-0{EXTENSION}", 0);
    let backup = Backup { tags: Tags::of(&name), name, ..untagged(created, 0, 0) };
    let files = files.iter().map(|(name, bytes)| (name.to_string(), bytes.to_vec())).collect();
    earlier::attach(target, &backup, &Attachment(files), &keypair()).unwrap();
    backup
}

#[test]
fn attachment_of_an_earlier_release_is_authenticated_and_expires_without_its_backup() {
    let place = tempfile::tempdir().unwrap();
    let target = Directory::new(place.path());
    let backup = attached(&target, 10, &[(GROUP_LINK, b"the secret")]);
    let read = || Attachment::read(&target, &backup, &keypair());
    assert_eq!(read().unwrap().unwrap().get(GROUP_LINK).unwrap(), b"the secret");
    let path = place.path().join(attachment_name(&backup.name));
    let bytes = fs::read(&path).unwrap();
    for position in 0..bytes.len() {
        let mut changed = bytes.clone();
        changed[position] ^= 1;
        for damaged in [&changed[..], &bytes[..position]] {
            fs::write(&path, damaged).unwrap();
            assert!(read().is_err(), "byte {position}");
        }
    }
    fs::write(place.path().join("1-my-own-notes.files"), "").unwrap();
    assert_eq!(target.leftovers(10).unwrap(), [""; 0], "it may still be committed");
    assert_eq!(target.leftovers(11).unwrap(), [attachment_name(&backup.name)]);
}

#[test]
fn keys_that_0_8_has_shared_come_from_either_holder() {
    let place = tempfile::tempdir().unwrap();
    let target = Directory::new(place.path());
    let [old, own, all] = ["a\nb\n", "c\n", "a\nb\nc\n"].map(|lines| format!("{HEADER}{lines}"));
    let holders = [1, 2].map(|created| attached(&target, created, &[(FILE, old.as_bytes())]).name);
    let hash = Hash::of_bytes("bitcraps 2026 shared keys", b"a\nb\n");
    let offsets = Vec::from(holders.clone().map(|name| (name, HEADER.len() as u32)));
    let reference = encode(&(offsets, 4_u32, hash));
    let last = attached(&target, 3, &[(FILE, own.as_bytes()), (shared_keys::ENTRY, &reference)]);
    let keys = || Attachment::read(&target, &last, &keypair()).unwrap().unwrap().0;
    for (holder, expected) in holders.iter().zip([all, own]) {
        target.remove(holder).unwrap();
        assert_eq!(keys(), SortedMap::from([(FILE.into(), expected.into_bytes())]));
    }
}

#[test]
fn unreadable_backups_are_reported_without_hiding_others() {
    let (from, target) = (data_dir(1), tempfile::tempdir().unwrap());
    let backup = made(from.path(), target.path(), 10);
    let whole = fs::read(target.path().join(&backup.name)).unwrap();
    let put = |name: &str, bytes: &[u8]| fs::write(target.path().join(name), bytes).unwrap();
    put("9-00000000-0-0.backup", &whole[..HEADER_BYTES - 1]);
    put("noise.backup", &whole);
    fs::create_dir(target.path().join("8-00000000-0-0.backup")).unwrap();
    let listing = list(&Directory::new(target.path())).unwrap();
    assert_eq!(listing.backups, [backup]);
    let mut said: Vec<String> = listing.unreadable.iter().map(|error| error.to_string()).collect();
    said.sort();
    let place = target.path().join("8-00000000-0-0.backup");
    assert_eq!(said.len(), 3, "{said:?}");
    assert_eq!(said[0], "9-00000000-0-0.backup is not a backup that this version can read");
    assert!(said[1].starts_with(&format!("cannot read {}: ", place.display())), "{said:?}");
    assert!(said[2].starts_with("noise.backup ") && said[2].contains("renamed"), "{said:?}");
}

#[test]
fn unfinished_backups_are_unlisted_and_removable() {
    let target = tempfile::tempdir().unwrap();
    let kept = Directory::new(target.path());
    let origin = Origin { network: NETWORK, peer: keypair().peer() };
    let header = Header { version: 2, origin, created: 10, after: Height(0), salt: [7; 16] };
    let begin = || {
        let mut begun = kept.begin(&header).unwrap();
        io::Write::write_all(&mut begun, &header.encode()).unwrap();
        begun
    };
    drop(begin());
    assert_eq!(kept.leftovers(11).unwrap(), Vec::<String>::new(), "it cleans up");
    // Simulate a crash.
    std::mem::forget(begin());
    assert!(kept.list().unwrap().is_empty());
    assert_eq!(kept.leftovers(10).unwrap(), Vec::<String>::new(), "it may still be written");
    let left = kept.leftovers(11).unwrap();
    assert_eq!(left, ["10-0707070707070707.unfinished"]);
    kept.remove_leftover(&left[0]).unwrap();
    assert_eq!(kept.leftovers(11).unwrap(), Vec::<String>::new());
}
