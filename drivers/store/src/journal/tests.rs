use std::fs;
use std::io::Write as _;

use bitcraps_protocol::identity::PeerId;
use bitcraps_protocol::journal::JournalFile;
use bitcraps_protocol::journal::segment::ENTRY_BYTES;
use bitcraps_protocol::wire::Hash;
use proptest::prelude::*;
use tempfile::TempDir;

use super::*;

const ORIGIN: Origin = Origin { network: Hash([1; 32]), peer: PeerId([2; 32]) };

fn plain(bytes: &[u8]) -> Record {
    Record { label: Label::Plain, bytes: Bytes::copy_from_slice(bytes) }
}

fn block(height: u64, bytes: &[u8]) -> Record {
    Record { label: Label::Block(Height(height)), bytes: Bytes::copy_from_slice(bytes) }
}

fn prepared() -> TempDir {
    let directory = tempfile::tempdir().unwrap();
    prepare(directory.path()).unwrap();
    directory
}

fn recover(directory: &Path) -> Result<(Vec<Record>, Journal), JournalError> {
    let mut recovery = Recovery::open(directory, ORIGIN)?.with_segment_bytes(400);
    let records = recovery.by_ref().collect();
    Ok((records, recovery.finish()?))
}

/// Creates a journal in a new directory and writes `batches` to it.
fn journal_with(batches: &[Vec<Record>]) -> (TempDir, Journal) {
    let directory = prepared();
    let (_, mut journal) = recover(directory.path()).unwrap();
    write(&mut journal, batches);
    (directory, journal)
}

fn load(journal: &mut Journal, height: u64) -> Result<Option<Bytes>, JournalError> {
    journal.load(RecordKey::Block(Height(height)))
}

/// Appends `batches`, one sync each.
fn write(journal: &mut Journal, batches: &[Vec<Record>]) {
    for batch in batches {
        for record in batch {
            journal.append(journal.next(), record).unwrap();
        }
        journal.sync().unwrap();
    }
}

/// Returns the files of a small journal without a watermark, as older versions wrote it: three
/// batches, the last with two records.
fn small() -> (Vec<Record>, Vec<(String, Vec<u8>)>) {
    let batches =
        [vec![plain(b"promise"), block(1, b"one")], vec![], vec![block(2, b"two"), plain(b"")]];
    let (directory, _journal) = journal_with(&batches);
    (batches.concat(), segments_in(directory.path()))
}

fn segments_in(directory: &Path) -> Vec<(String, Vec<u8>)> {
    let mut files = read_all(directory);
    files.retain(|(name, _)| name.ends_with(".journal"));
    files
}

fn read_all(directory: &Path) -> Vec<(String, Vec<u8>)> {
    let mut files: Vec<_> = fs::read_dir(directory)
        .unwrap()
        .map(|entry| entry.unwrap().path())
        .map(|path| {
            let name = path.file_name().unwrap().to_str().unwrap().to_owned();
            (name, fs::read(path).unwrap())
        })
        .collect();
    files.sort();
    files
}

fn with_files(files: &[(String, Vec<u8>)]) -> TempDir {
    let directory = tempfile::tempdir().unwrap();
    for (name, bytes) in files {
        fs::write(directory.path().join(name), bytes).unwrap();
    }
    directory
}

#[test]
fn records_are_recovered_in_order_across_segments() {
    let directory = prepared();
    let (records, mut journal) = recover(directory.path()).unwrap();
    assert_eq!(records, []);
    let batches: Vec<Vec<Record>> =
        (0..20u8).map(|n| vec![block(u64::from(n), &[n; 40]), plain(&[n])]).collect();
    write(&mut journal, &batches);
    assert_eq!(journal.next(), Position(40));
    drop(journal);
    assert!(segments(directory.path()).unwrap().len() > 3);

    let (records, mut journal) = recover(directory.path()).unwrap();
    assert_eq!(records, batches.concat());
    for n in 0..20u8 {
        let loaded = load(&mut journal, u64::from(n)).unwrap();
        assert_eq!(loaded, Some(Bytes::copy_from_slice(&[n; 40])));
    }
    assert_eq!(load(&mut journal, 20).unwrap(), None);
}

#[test]
fn a_block_can_be_loaded_before_it_is_durable() {
    let (_directory, mut journal) = journal_with(&[]);
    journal.append(Position(0), &block(7, b"seven")).unwrap();
    assert_eq!(load(&mut journal, 7).unwrap(), Some(Bytes::from_static(b"seven")));
    assert!(journal.has_unsynced());
    assert_eq!(journal.sync().unwrap(), Some(Position(0)));
    assert_eq!(journal.sync().unwrap(), None);
}

#[test]
fn torn_tail_is_dropped_and_appending_resumes() {
    let (records, files) = small();
    let [(name, bytes)] = files.as_slice() else { panic!("one segment") };
    let mut seen = bitcraps_protocol::collections::SortedSet::new();
    for length in HEADER_BYTES..=bytes.len() {
        let directory = with_files(&[(name.clone(), bytes[..length].to_vec())]);
        let (found, mut journal) = recover(directory.path()).unwrap();
        assert_eq!(found, records[..found.len()], "cut to {length}");
        seen.insert(found.len());
        write(&mut journal, &[vec![plain(b"later")]]);
        drop(journal);
        let (again, _) = recover(directory.path()).unwrap();
        assert_eq!(again, [&found[..], &[plain(b"later")]].concat());
    }
    assert_eq!(seen, (0..=records.len()).collect());
}

#[test]
fn an_unsynced_batch_may_be_torn_in_its_middle() {
    let (records, files) = small();
    let (name, mut bytes) = files.into_iter().next().unwrap();
    let directory = with_files(&[(name.clone(), bytes.clone())]);
    let (_, mut journal) = recover(directory.path()).unwrap();
    for letter in [b"a", b"b", b"c"] {
        journal.append(journal.next(), &plain(letter)).unwrap();
    }
    journal.write().unwrap();
    drop(journal);
    let torn = bytes.len() + ENTRY_BYTES;
    bytes = fs::read(directory.path().join(&name)).unwrap();
    bytes[torn] ^= 1;
    let directory = with_files(&[(name, bytes)]);
    assert_eq!(recover(directory.path()).unwrap().0, records);
}

#[test]
fn every_changed_byte_is_refused_or_harmless() {
    let (records, files) = small();
    for (file, (name, bytes)) in files.iter().enumerate() {
        for position in 0..bytes.len() {
            for flip in [0x01, 0x80, 0xff] {
                let mut files = files.clone();
                files[file].1[position] ^= flip;
                let directory = with_files(&files);
                match recover(directory.path()) {
                    Ok((found, _)) => assert_eq!(found, records, "{name} byte {position}"),
                    Err(refused) => {
                        assert_eq!(read_all(directory.path()), files, "{refused}");
                    }
                }
            }
        }
    }
}

#[test]
fn truncation_of_synced_records_is_detected() {
    let batches: Vec<Vec<Record>> = (0..13u8).map(|n| vec![plain(&[n; 90])]).collect();
    let (directory, _) = journal_with(&batches);
    let files = read_all(directory.path());
    let last = files.iter().rposition(|(name, _)| name.ends_with(".journal")).unwrap();
    let length = files[last].1.len();
    assert!(length > HEADER_BYTES + ENTRY_BYTES);
    for kept in HEADER_BYTES..length - ENTRY_BYTES {
        let (mut zeroed, mut shortened) = (files.clone(), files.clone());
        zeroed[last].1[kept..].fill(0);
        shortened[last].1.truncate(kept);
        for files in [zeroed, shortened] {
            let directory = with_files(&files);
            let findings = check(directory.path(), |_| {}).unwrap();
            assert!(matches!(findings.damage, Some(JournalError::Damaged { .. })), "{kept}");
            let refused = recover(directory.path()).unwrap_err();
            assert!(matches!(refused, JournalError::Damaged { .. }), "{refused}");
            assert_eq!(read_all(directory.path()), files);
        }
    }
    let mut without = files.clone();
    without.remove(last);
    let refused = recover(with_files(&without).path()).unwrap_err();
    assert!(matches!(refused, JournalError::Damaged { .. }), "{refused}");
}

#[test]
fn new_journal_ignores_a_stale_watermark() {
    let (directory, _) = journal_with(&[vec![plain(b"one")], vec![plain(b"two")]]);
    for (name, _) in segments_in(directory.path()) {
        fs::remove_file(directory.path().join(name)).unwrap();
    }
    drop(recover(directory.path()).unwrap());
    let (found, _) = recover(directory.path()).unwrap();
    assert_eq!(found, []);
}

#[test]
fn recovery_rewrites_data_from_a_failed_sync() {
    let (directory, mut journal) = journal_with(&[vec![plain(b"durable")]]);
    for letter in [b"a", b"b"] {
        journal.append(journal.next(), &plain(letter)).unwrap();
    }
    cache::fail_next_sync();
    let failed = journal.sync().unwrap_err();
    assert!(failed.is_system(), "{failed}");
    drop(journal);

    let (found, journal) = recover(directory.path()).unwrap();
    assert_eq!(found, [plain(b"durable"), plain(b"a"), plain(b"b")]);
    drop(journal);
    cache::cut_power();
    let (again, _) = recover(directory.path()).unwrap();
    assert_eq!(again, found, "the node has acted on all of it");
}

#[test]
fn damage_error_names_file_byte_and_record() {
    let (_, files) = small();
    let (name, mut bytes) = files.into_iter().next().unwrap();
    let damaged = HEADER_BYTES + ENTRY_BYTES;
    bytes[damaged] ^= 1;
    let directory = with_files(&[(name.clone(), bytes)]);
    let refused = recover(directory.path()).unwrap_err().to_string();
    let expected = format!(
        "{} is damaged at byte {}: record 0, which was safely stored, cannot be read; everything \
         before it is intact. ",
        directory.path().join(name).display(),
        HEADER_BYTES,
    );
    assert!(refused.starts_with(&expected), "{refused}");
}

#[test]
fn block_corrupted_at_runtime_is_detected_on_load() {
    let (directory, mut journal) = journal_with(&[vec![block(1, b"one")]]);
    let path = segment_path(directory.path(), Position(0));
    let mut bytes = fs::read(&path).unwrap();
    bytes[HEADER_BYTES + ENTRY_BYTES] ^= 1;
    fs::write(&path, bytes).unwrap();
    let refused = load(&mut journal, 1).unwrap_err();
    assert!(matches!(refused, JournalError::DamagedBlock { height: Height(1), .. }), "{refused}");
}

#[test]
fn a_missing_or_shortened_segment_is_refused() {
    let batches: Vec<Vec<Record>> = (0..12u8).map(|n| vec![plain(&[n; 90])]).collect();
    let (directory, _) = journal_with(&batches);
    let files = segments_in(directory.path());
    assert!(files.len() > 2);
    for missing in 0..files.len() - 1 {
        let mut without = files.clone();
        without.remove(missing);
        let refused = recover(with_files(&without).path()).unwrap_err();
        assert!(matches!(refused, JournalError::MissingSegment { .. }), "{refused}");
        let mut shortened = files.clone();
        shortened[missing].1.pop();
        let refused = recover(with_files(&shortened).path()).unwrap_err();
        assert!(
            matches!(refused, JournalError::Damaged { .. } | JournalError::MissingSegment { .. }),
            "{refused}"
        );
    }
}

#[test]
fn lost_journal_is_detected_and_stays_marked() {
    let directory = prepared();
    let recovery = Recovery::open(directory.path(), ORIGIN).unwrap();
    assert_eq!(recovery.opened(), Opened { fresh: true, journal_lost: false });
    drop(recovery.finish().unwrap());
    let recovery = Recovery::open(directory.path(), ORIGIN).unwrap();
    assert_eq!(recovery.opened(), Opened { fresh: false, journal_lost: false });
    drop(recovery);

    fs::remove_file(segment_path(directory.path(), Position(0))).unwrap();
    let lost = Opened { fresh: false, journal_lost: true };
    let recovery = Recovery::open(directory.path(), ORIGIN).unwrap();
    assert_eq!(recovery.opened(), lost);
    drop(recovery.finish().unwrap());
    let recovery = Recovery::open(directory.path(), ORIGIN).unwrap();
    assert_eq!(recovery.opened(), lost);
}

#[test]
fn another_network_or_key_is_refused() {
    let (_, files) = small();
    let directory = with_files(&files);
    for origin in
        [Origin { network: Hash([9; 32]), ..ORIGIN }, Origin { peer: PeerId([9; 32]), ..ORIGIN }]
    {
        let refused = Recovery::open(directory.path(), origin).unwrap().finish();
        assert!(matches!(refused, Err(JournalError::Foreign { origin: ORIGIN, .. })));
    }
}

#[test]
fn full_disk_is_distinguished_from_other_errors() {
    let full = fs::OpenOptions::new().append(true).open("/dev/full");
    let Ok(mut full) = full else { return crate::skip::left_out("/dev/full") };
    let source = full.write_all(b"x").unwrap_err();
    let error = JournalError::io(Path::new("journal"), "write")(source);
    assert!(error.is_disk_full(), "{error}");
    let other = io::Error::from(io::ErrorKind::PermissionDenied);
    assert!(!JournalError::io(Path::new("journal"), "write")(other).is_disk_full());
}

#[test]
fn format_matches_the_golden_files() {
    let goldens = [(1, include_str!("golden-1.hex")), (2, include_str!("golden-2.hex"))];
    for (version, golden) in goldens {
        let (mut encoder, mut bytes) = begin_segment(version, Position(3));
        encoder.record(Position(3), &plain(b"promise"), &mut bytes);
        encoder.record(Position(4), &block(5, b"block"), &mut bytes);
        encoder.mark(Position(5), &mut bytes);
        if version == 2 {
            encoder.record(Position(5), &checkpoint(5, true), &mut bytes);
            encoder.record(Position(6), &checkpoint(9, false), &mut bytes);
            encoder.record(Position(7), &whole(9), &mut bytes);
        }
        assert_eq!(hex_lines(&bytes), golden.trim_end(), "version {version}");
    }
}

/// Returns the encoder and the header of a new segment.
fn begin_segment(version: u32, first: Position) -> (Encoder, Vec<u8>) {
    let Origin { network, peer } = ORIGIN;
    let header = Header { version, network, peer, after_loss: false, first, salt: [4; 16] };
    (Encoder::new(&header, HEADER_BYTES as u64), header.encode().to_vec())
}

fn hex_lines(bytes: &[u8]) -> String {
    let lines = bytes.chunks(32).map(|line| data_encoding::HEXLOWER.encode(line));
    lines.collect::<Vec<_>>().join("\n")
}

#[test]
fn power_cut_right_after_a_sync_loses_nothing() {
    let (directory, mut journal) = journal_with(&[vec![plain(b"one")]]);
    journal.append(journal.next(), &plain(b"two")).unwrap();
    journal.write().unwrap();
    // The process dies before its second step, writing the mark.
    journal.disk.sync().unwrap();
    journal.durable = journal.next;
    journal.write_watermark().unwrap();
    drop(journal);
    assert_eq!(cut_power(directory.path(), |_| 0).unwrap(), 0);
    assert_eq!(recover(directory.path()).unwrap().0, [plain(b"one"), plain(b"two")]);
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(48))]

    #[test]
    fn power_cut_preserves_all_synced_records(
        synced in 0_u8..5,
        written in 0_u8..5,
        chances in prop::collection::vec(any::<u64>(), 1..16),
    ) {
        let batches: Vec<_> = (0..synced).map(|n| vec![plain(&[n; 30])]).collect();
        let (directory, mut journal) = journal_with(&batches);
        // Buffered records are lost anyway, so simulate one more sync that never completed.
        let late: Vec<_> = (0..written).map(|n| plain(&[n; 30])).collect();
        late.iter().for_each(|record| journal.append(journal.next(), record).unwrap());
        journal.write().unwrap();
        drop(journal);
        let mut chances = chances.into_iter().cycle();
        cut_power(directory.path(), |most| chances.next().unwrap() % most).unwrap();
        let (found, _) = recover(directory.path()).unwrap();
        let all = [batches.concat(), late].concat();
        prop_assert!(found.len() >= usize::from(synced));
        prop_assert_eq!(&found, &all[..found.len()]);
    }

    #[test]
    fn any_records_survive_any_tear(
        batches in prop::collection::vec(
            prop::collection::vec((any::<Option<u8>>(), prop::collection::vec(any::<u8>(), 0..60)), 0..4),
            0..6,
        ),
        tear in any::<prop::sample::Index>(),
    ) {
        let batches: Vec<Vec<Record>> = batches
            .into_iter()
            .map(|batch| batch.into_iter().map(|(key, bytes)| Record {
                label: key
                    .map_or(Label::Plain, |height| Label::Block(Height(u64::from(height)))),
                bytes: bytes.into(),
            }).collect())
            .collect();
        let records = batches.concat();
        let (directory, _) = journal_with(&batches);

        let mut files = segments_in(directory.path());
        let last = &mut files.last_mut().unwrap().1;
        let tail = last.len() - HEADER_BYTES;
        last.truncate(HEADER_BYTES + tear.index(tail + 1));
        let (found, _) = recover(with_files(&files).path()).unwrap();
        prop_assert_eq!(&found, &records[..found.len()]);
    }
}

fn checkpoint(height: u64, follows: bool) -> Record {
    let label = Label::Base { height: Height(height), follows };
    Record { label, bytes: Bytes::from(format!("base {height}")) }
}

fn whole(height: u64) -> Record {
    Record { label: Label::Whole(Height(height)), bytes: Bytes::from(format!("whole {height}")) }
}

/// Blocks `1..=last`, with a checkpoint every ten whose snapshot completes three blocks later.
fn with_checkpoints(last: u64) -> Vec<Vec<Record>> {
    let mut batches = Vec::new();
    for height in 1..=last {
        let mut batch = vec![plain(b"vote"), block(height, &height.to_le_bytes())];
        if height.is_multiple_of(10) {
            batch.push(checkpoint(height, true));
        }
        if height > 10 && height % 10 == 3 {
            batch.push(whole(height - 3));
        }
        batches.push(batch);
    }
    batches
}

fn first_read(directory: &Path) -> Record {
    Recovery::open(directory, ORIGIN).unwrap().next().unwrap()
}

#[test]
fn recovery_starts_at_the_newest_complete_snapshot() {
    let (directory, journal) = journal_with(&with_checkpoints(62));
    let next = journal.next();
    drop(journal);
    assert_eq!(first_read(directory.path()), checkpoint(50, true));

    let (records, mut journal) = recover(directory.path()).unwrap();
    let all = with_checkpoints(62).concat();
    let begins = all.iter().position(|record| *record == checkpoint(50, true)).unwrap();
    assert_eq!(records, all[begins..]);
    assert_eq!(journal.next(), next);
    // Blocks that recovery skipped can still be loaded.
    assert_eq!(journal.heights(Height(1), 100).len(), 62);
    for height in 1..=62_u64 {
        let loaded = load(&mut journal, height).unwrap();
        assert_eq!(loaded, Some(Bytes::copy_from_slice(&height.to_le_bytes())), "{height}");
    }
    write(&mut journal, &[vec![whole(60)]]);
    drop(journal);
    assert_eq!(first_read(directory.path()), checkpoint(60, true));
    let whole = Recovery::open_whole(directory.path(), ORIGIN).unwrap();
    assert_eq!(whole.count(), all.len() + 1);
}

#[test]
fn check_before_a_backup_reads_only_what_a_start_does() {
    for last in [5, 12, 13, 60, 62, 63] {
        let (directory, _journal) = journal_with(&with_checkpoints(last));
        let (directory, firsts) = (directory.path(), segments(directory.path()).unwrap());
        let begins = Recovery::open(directory, ORIGIN).unwrap().begins();
        assert_eq!(checkpoints::outline_newest(directory, &firsts)[0].first, begins, "{last}");
        assert!(obstacle(directory, ORIGIN, None).unwrap().is_none());

        let path = segment_path(directory, begins);
        let mut bytes = fs::read(&path).unwrap();
        bytes[HEADER_BYTES + ENTRY_BYTES] ^= 1;
        fs::write(path, bytes).unwrap();
        assert!(obstacle(directory, ORIGIN, None).unwrap().is_some(), "{last}");
    }
}

#[test]
fn every_changed_byte_of_a_store_with_snapshots_is_found_or_harmless() {
    let (directory, _) = journal_with(&with_checkpoints(13));
    let all = with_checkpoints(13).concat();
    let begins = all.iter().position(|record| *record == checkpoint(10, true)).unwrap();
    let files = read_all(directory.path());
    assert!(files.len() > 3, "{}", files.len());
    let (mut unread, mut harmless) = (0, 0);
    for (file, (name, bytes)) in files.iter().enumerate() {
        for position in bitcraps_protocol::testing::sampling::sample(0..bytes.len(), 5) {
            // Apply only one of three changes to each byte, since each needs a journal on disk.
            let flip = [0x01, 0x80, 0xff][position % 3];
            let mut files = files.clone();
            files[file].1[position] ^= flip;
            let directory = with_files(&files);
            let mut seen = Vec::new();
            let findings = check(directory.path(), |record| seen.push(record.clone()));
            let is_sound = findings.is_ok_and(|findings| findings.damage.is_none());
            assert!(!is_sound || seen == all, "{name} byte {position}: silently accepted");
            assert_eq!(read_all(directory.path()), files, "a check changes nothing");
            harmless += u64::from(is_sound);
            // Recovery skips records before the checkpoint; loading one detects the damage.
            let Ok((records, mut journal)) = recover(directory.path()) else {
                assert!(!is_sound);
                continue;
            };
            assert_eq!(records, all[begins..], "{name} byte {position}");
            let mut found = is_sound;
            for height in 1..=13_u64 {
                match load(&mut journal, height) {
                    Ok(block) => assert_eq!(block.as_deref(), Some(&height.to_le_bytes()[..])),
                    Err(_) => found = true,
                }
            }
            unread += u64::from(!found);
        }
    }
    // Only a check reads a vote from before the checkpoint.
    assert!(harmless > 0 && unread > 0);
}

#[test]
fn a_fetched_state_leaves_a_gap_that_is_known_without_reading() {
    let (directory, mut journal) = journal_with(&[vec![block(1, b"1"), block(2, b"2")]]);
    write(&mut journal, &[vec![checkpoint(40, false), whole(40)], vec![block(41, b"41")]]);
    write(&mut journal, &[vec![block(42, b"42"), checkpoint(42, true)], vec![whole(42)]]);
    drop(journal);
    let (records, mut journal) = recover(directory.path()).unwrap();
    assert_eq!(records, [checkpoint(42, true), whole(42)]);
    let heights = |from, journal: &Journal| journal.heights(Height(from), 100);
    assert_eq!(heights(1, &journal), [1, 2].map(Height));
    assert_eq!(heights(3, &journal), [41, 42].map(Height));
    assert_eq!(load(&mut journal, 41).unwrap(), Some(Bytes::from_static(b"41")));
    assert_eq!(load(&mut journal, 30).unwrap(), None);
}

/// Returns the number of bytes that `work` reads from files.
#[cfg(target_os = "linux")]
fn bytes_read(work: impl FnOnce()) -> u64 {
    let so_far = || -> u64 {
        let counters = fs::read_to_string("/proc/thread-self/io").unwrap();
        counters.split_whitespace().nth(1).unwrap().parse().unwrap()
    };
    let before = so_far();
    work();
    so_far() - before
}

#[test]
#[cfg(target_os = "linux")]
fn old_blocks_cost_their_size_after_a_restart() {
    let directory = prepared();
    let open = || Recovery::open(directory.path(), ORIGIN).unwrap().finish().unwrap();
    let body = |height: u64| [height as u8; 1000];
    let mut journal = open();
    for last in [300, 600, 900] {
        let blocks = (last - 299..=last).flat_map(|at| [plain(b"vote"), block(at, &body(at))]);
        write(&mut journal, &[blocks.chain([checkpoint(last, true), whole(last)]).collect()]);
    }
    drop(journal);
    let size = bytes(directory.path());
    let opening = bytes_read(|| drop(open()));
    assert!(opening < size / 10, "a start reads {opening} of {size} bytes");
    let mut journal = open();
    let mut read = |heights: &mut dyn Iterator<Item = u64>| {
        bytes_read(|| {
            heights
                .for_each(|at| assert_eq!(load(&mut journal, at).unwrap().unwrap(), body(at)[..]));
        })
    };
    let in_order = read(&mut (1..=900));
    assert!(in_order < size + size / 20, "{in_order} of {size} bytes");
    let again = read(&mut [299, 599, 299].into_iter());
    assert!(again < size / 4, "{again} of {size} bytes for three blocks that were read before");
}

#[test]
fn follower_and_load_pass_a_missing_segment() {
    let (directory, mut journal) = journal_with(&with_checkpoints(40));
    let firsts = segments(directory.path()).unwrap();
    fs::remove_file(segment_path(directory.path(), firsts[2])).unwrap();
    let mut follower = Follower::new(directory.path(), Position(0));
    let mut last = || std::iter::from_fn(|| follower.next().unwrap()).last().map(|it| it.0);
    assert_eq!(last(), Some(Position(journal.next().0 - 1)));
    assert_eq!(last(), None);
    write(&mut journal, &[vec![block(41, &[0; 500])], vec![block(42, b"42")]]);
    assert_eq!(last(), Some(Position(journal.next().0 - 1)), "it finds a new segment");
    let found = (1..=42).filter(|height| load(&mut journal, *height).unwrap().is_some()).count();
    assert!((30..42).contains(&found), "{found}");
}

#[test]
fn old_segments_are_pruned_once_a_snapshot_covers_them() {
    let directory = prepared();
    let recovery = Recovery::open(directory.path(), ORIGIN).unwrap().keeping(Some(25));
    let mut journal = recovery.finish().unwrap();
    for (height, batch) in (1..).zip(with_checkpoints(99)) {
        write(&mut journal, &[batch]);
        let kept = journal.heights(Height(1), 1_000);
        let least = u64::min(height, 25);
        assert!(kept.len() as u64 >= least, "{} of {height}", kept.len());
        assert!(kept.len() < 25 + 25, "{} of {height}", kept.len());
        assert_eq!(kept.last(), Some(&Height(height)));
        let oldest = RecordKey::Block(kept[0]);
        assert!(journal.load(oldest).unwrap().is_some());
    }
    drop(journal);
    let (records, mut journal) = recover(directory.path()).unwrap();
    assert_eq!(records[0], checkpoint(90, true));
    assert_eq!(journal.heights(Height(1), 1)[0], Height(61));
    assert_eq!(load(&mut journal, 60).unwrap(), None);
    assert!(load(&mut journal, 61).unwrap().is_some());
    drop(journal);

    // A removal that a crash interrupted leaves a part of the oldest segments.
    let segments = segments(directory.path()).unwrap();
    assert!(segments[0] > Position(0));
    let leftover = segment_path(directory.path(), Position(segments[0].0 - 1));
    fs::copy(segment_path(directory.path(), *segments.last().unwrap()), &leftover).unwrap();
    assert!(recover(directory.path()).is_ok());
}

#[test]
fn segments_of_the_first_version_are_read_and_followed_by_new_ones() {
    let directory = prepared();
    let (mut encoder, mut bytes) = begin_segment(1, Position(0));
    encoder.record(Position(0), &block(1, b"one"), &mut bytes);
    encoder.mark(Position(1), &mut bytes);
    fs::write(segment_path(directory.path(), Position(0)), bytes).unwrap();
    let (records, mut journal) = recover(directory.path()).unwrap();
    assert_eq!(records, [block(1, b"one")]);
    write(&mut journal, &[vec![block(2, b"two")]]);
    drop(journal);
    assert_eq!(segments(directory.path()).unwrap(), [Position(0), Position(1)]);
    let (records, _) = recover(directory.path()).unwrap();
    assert_eq!(records, [block(1, b"one"), block(2, b"two")]);
}

/// A journal of several segments with ten blocks, each after a vote.
fn long() -> TempDir {
    let parent = tempfile::tempdir().unwrap();
    let directory = parent.path().join("journal");
    prepare(&directory).unwrap();
    let (_, mut journal) = recover(&directory).unwrap();
    let batches: Vec<Vec<Record>> =
        (1..=10u8).map(|n| vec![plain(&[n]), block(u64::from(n), &[n; 40])]).collect();
    write(&mut journal, &batches);
    parent
}

#[test]
fn an_intact_journal_passes_the_check_and_a_repair_leaves_it_alone() {
    let parent = long();
    let directory = parent.path().join("journal");
    let before = read_all(&directory);
    let mut seen = 0;
    let findings = check(&directory, |_| seen += 1).unwrap();
    assert!(findings.damage.is_none());
    assert_eq!((seen, findings.records, findings.blocks), (20, 20, 10));
    assert_eq!(findings.newest_block, Some(Height(10)));
    assert_eq!((findings.origin, findings.after_loss), (Some(ORIGIN), false));
    assert_eq!(findings.segments, segments_in(&directory).len() as u64);
    assert!(repair(&directory, false).unwrap().is_none());
    assert_eq!(read_all(&directory), before);
}

#[test]
fn a_repair_keeps_the_blocks_before_the_damage_and_records_the_loss() {
    let parent = long();
    let directory = parent.path().join("journal");
    let files = read_all(&directory);
    for file in 0..files.len() - 1 {
        let parent = tempfile::tempdir().unwrap();
        let directory = parent.path().join("journal");
        fs::create_dir(&directory).unwrap();
        for (name, bytes) in &files {
            fs::write(directory.join(name), bytes).unwrap();
        }
        let (name, mut bytes) = files[file].clone();
        let last = bytes.len() - 1 - ENTRY_BYTES;
        bytes[last] ^= 1;
        fs::write(directory.join(name), bytes).unwrap();
        let damaged = read_all(&directory);

        let would = repair(&directory, true).unwrap().unwrap();
        assert_eq!(read_all(&directory), damaged, "a dry run changes nothing");
        let did = repair(&directory, false).unwrap().unwrap();
        assert_eq!(did.findings.blocks, would.findings.blocks);
        assert_eq!(read_all(&did.aside), damaged);

        let kept = did.findings.blocks;
        let recovery = Recovery::open(&directory, ORIGIN).unwrap();
        assert_eq!(recovery.opened(), Opened { fresh: false, journal_lost: true });
        let records: Vec<Record> = recovery.collect();
        let expected: Vec<Record> = (1..=kept).map(|n| block(n, &[n as u8; 40])).collect();
        assert_eq!(records, expected);
    }
}

#[test]
fn journal_with_a_damaged_first_segment_is_moved_aside() {
    let parent = long();
    let directory = parent.path().join("journal");
    let first = segment_path(&directory, Position(0));
    fs::write(&first, b"rubbish").unwrap();
    let repaired = repair(&directory, false).unwrap().unwrap();
    assert_eq!(repaired.findings.records, 0);
    assert!(!directory.exists() && repaired.aside.exists());
    let lost = Opened { fresh: false, journal_lost: true };
    assert_eq!(Recovery::open(&directory, ORIGIN).unwrap().opened(), lost);
}

#[test]
fn unindexed_blocks_are_found_by_scanning() {
    let parent = long();
    let directory = parent.path().join("journal");
    let (_, mut journal) = recover(&directory).unwrap();
    let mut sparse = Index::new();
    for height in [4, 8, 10] {
        sparse.note(Height(height), journal.index.before(Height(height)).unwrap());
    }
    journal.index = sparse;
    for height in 1..=10_u8 {
        let loaded = load(&mut journal, u64::from(height)).unwrap();
        assert_eq!(loaded, Some(Bytes::copy_from_slice(&[height; 40])));
    }
    assert_eq!(load(&mut journal, 0).unwrap(), None);
    assert_eq!(load(&mut journal, 11).unwrap(), None);
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(64))]

    /// A power failure preserves synced data. Each sector written since may be intact, zeroed or
    /// stale, or the file may end early.
    #[test]
    fn a_power_cut_loses_nothing_that_was_reported_durable(
        sizes in prop::collection::vec(prop::collection::vec(0_usize..90, 1..4), 1..6),
        unsynced in prop::collection::vec(0_usize..90, 0..6),
        fate in prop::collection::vec(0_u8..3, 256),
    ) {
        const SECTOR: usize = 16;
        let (directory, mut journal) = journal_with(&[]);
        let batches: Vec<Vec<Record>> = sizes
            .iter()
            .map(|sizes| sizes.iter().map(|size| plain(&vec![0xab; *size])).collect())
            .collect();
        write(&mut journal, &batches);
        // The mark after the last batch is not synced.
        let marked = journal.encoder.length() > HEADER_BYTES as u64;
        let synced = journal.encoder.length() as usize - if marked { ENTRY_BYTES } else { 0 };
        for size in &unsynced {
            journal.append(journal.next(), &plain(&vec![0xcd; *size])).unwrap();
        }
        journal.write().unwrap();
        let path = journal.disk.path.clone();
        drop(journal);

        let mut bytes = fs::read(&path).unwrap();
        for (sector, fate) in (synced..bytes.len()).step_by(SECTOR).zip(&fate) {
            let end = bytes.len().min(sector + SECTOR);
            match fate {
                0 => {}
                1 => bytes[sector..end].fill(0),
                _ => {
                    bytes.truncate(sector);
                    break;
                }
            }
        }
        fs::write(&path, bytes).unwrap();
        let durable = batches.concat();
        let (found, _) = recover(directory.path()).unwrap();
        prop_assert_eq!(&found[..durable.len()], &durable[..]);
    }
}

#[test]
fn follower_tails_the_journal_and_skips_removed_segments() {
    let (directory, mut journal) = journal_with(&[]);
    let mut follower = Follower::new(directory.path(), Position(0));
    let rest = |follower: &mut Follower| -> Vec<Position> {
        std::iter::from_fn(|| follower.next().unwrap()).map(|(position, _)| position).collect()
    };
    assert_eq!(rest(&mut follower), []);
    for first in (0..30).step_by(3) {
        write(&mut journal, &[vec![plain(&[7; 90]); 3]]);
        assert_eq!(rest(&mut follower), [first, first + 1, first + 2].map(Position));
    }
    // A partial entry is treated as still being written.
    let (path, length) = (journal.disk.path.clone(), journal.encoder.length());
    write(&mut journal, &[vec![plain(&[8; 90])]]);
    let whole = fs::read(&path).unwrap();
    let length = usize::try_from(length).unwrap();
    for cut in [length + 1, length + 60] {
        fs::write(&path, &whole[..cut]).unwrap();
        assert_eq!(rest(&mut follower), []);
    }
    fs::write(&path, &whole).unwrap();
    assert_eq!(rest(&mut follower), [Position(30)]);

    // A new follower starts at the oldest remaining segment.
    let firsts = segments(directory.path()).unwrap();
    assert!(firsts.len() > 3);
    journal.remove_before(firsts[2]).unwrap();
    let mut late = Follower::new(directory.path(), Position(0));
    assert_eq!(rest(&mut late).first(), Some(&firsts[2]));
}

#[test]
fn checkpoint_counts_only_with_its_own_snapshot() {
    for (whole, expected) in [(6, true), (12, false)] {
        let labels =
            [Label::Base { height: Height(6), follows: true }, Label::Whole(Height(whole))];
        let records = labels.map(|label| Record { label, ..plain(&[0]) });
        let (directory, _) = journal_with(&[records.to_vec()]);
        assert_eq!(Follower::has_checkpoint(directory.path(), Position(0), 6), expected);
    }
}

/// Returns a journal whose first segment ends with `tail` in place of its last `lost` bytes.
fn with_closed_segment_ending(lost: usize, tail: &[u8]) -> (Vec<Record>, TempDir) {
    let batches = [vec![block(1, b"one")], vec![checkpoint(1, true), block(2, b"two")]];
    let mut files = read_all(journal_with(&batches).0.path());
    let first = &mut files[0].1;
    first.truncate(first.len() - lost);
    first.extend(tail);
    (batches.concat(), with_files(&files))
}

#[test]
fn every_reader_accepts_the_torn_mark_that_earlier_releases_left() {
    const MARK: usize = ENTRY_BYTES;
    for (lost, zeros) in [(MARK, MARK), (MARK, 5), (MARK, 0), (10, 10), (10, 0)] {
        let (records, directory) = with_closed_segment_ending(lost, &vec![0; zeros]);
        let directory = directory.path();
        assert!(check(directory, |_| {}).unwrap().damage.is_none());
        assert_eq!(Scanner::open(directory, ORIGIN).unwrap().collect::<Vec<_>>(), records);
        let mut follower = Follower::new(directory, Position(0));
        let followed = std::iter::from_fn(|| Some(follower.next().unwrap()?.1));
        assert_eq!(followed.collect::<Vec<_>>(), records);
        let (found, mut journal) = recover(directory).unwrap();
        assert_eq!(found, records);
        assert_eq!(load(&mut journal, 2).unwrap().unwrap(), b"two"[..]);
    }
}

#[test]
fn more_than_a_torn_mark_is_damage() {
    const MARK: usize = ENTRY_BYTES;
    for (lost, zeros) in [(MARK + 1, MARK + 1), (MARK, MARK + 1), (2 * MARK + 3, MARK)] {
        let (_, directory) = with_closed_segment_ending(lost, &vec![0; zeros]);
        assert!(matches!(recover(directory.path()), Err(JournalError::Damaged { .. })), "{lost}");
    }
}

#[test]
fn last_mark_is_durable_before_the_next_segment_exists() {
    let (directory, _) = journal_with(&[vec![block(1, b"one")], vec![checkpoint(1, true)]]);
    let closed = segments_in(directory.path()).remove(0);
    cache::cut_power();
    assert_eq!(segments_in(directory.path())[0], closed);
}

#[test]
fn records_of_a_failed_sync_count_as_durable_only_after_a_rewrite() {
    let (directory, mut journal) = journal_with(&[vec![block(1, b"one")]]);
    journal.append(journal.next(), &block(2, b"two")).unwrap();
    cache::fail_next_sync();
    journal.sync().unwrap_err();
    cache::fail_next_sync();
    assert_eq!(durable_end(directory.path(), ORIGIN).unwrap(), Position(1));
    assert_eq!(durable_end(directory.path(), ORIGIN).unwrap(), Position(2));
    cache::cut_power();
    assert_eq!(recover(directory.path()).unwrap().0, [block(1, b"one"), block(2, b"two")]);
}

#[test]
fn follower_reopens_a_replaced_segment_that_had_only_a_mark() {
    let (directory, _) = journal_with(&[]);
    let (_, mut journal) = recover(directory.path()).unwrap();
    let mut follower = Follower::new(directory.path(), Position(0));
    assert_eq!(follower.next().unwrap(), None);
    write(&mut journal, &[vec![checkpoint(1, true)]]);
    assert_eq!(follower.next().unwrap(), Some((Position(0), checkpoint(1, true))));
}

#[test]
fn follower_reopens_an_empty_segment_that_was_replaced() {
    let (directory, mut journal) = journal_with(&[]);
    let mut follower = Follower::new(directory.path(), Position(0));
    assert_eq!(follower.next().unwrap(), None);
    let end_of_epoch = plain(&[10]);
    write(&mut journal, &[vec![end_of_epoch.clone()]]);
    assert_eq!(follower.next().unwrap(), Some((Position(0), end_of_epoch)));
}

#[test]
fn records_appended_during_a_sync_join_the_next_batch() {
    let directory = prepared();
    let (_, journal) = recover(directory.path()).unwrap();
    let (tell, told) = std::sync::mpsc::channel();
    let mut journal =
        Background::new(journal, move |position| tell.send(position).unwrap()).unwrap();
    journal.append(Position(0), block(1, b"one")).unwrap();
    journal.sync().unwrap();
    assert_eq!(told.recv(), Ok(Position(0)));
    // The sync has finished, but its result has not been collected.
    journal.append(Position(1), block(2, b"two")).unwrap();
    journal.sync().unwrap();
    let (send, pages) = std::sync::mpsc::channel();
    for blocks in [9, 1] {
        let send = send.clone();
        let on_page = Box::new(move |page: Result<_, _>| send.send(page.unwrap()).unwrap());
        journal.read(PageRequest { from: Height(1), blocks, bytes: 99, on_page }).unwrap();
    }
    let both = [(1, "one"), (2, "two")].map(|(at, text)| (Height(at), Bytes::from(text)));
    assert_eq!(pages.recv().unwrap(), both[..1], "only a queued block waits for the sync");
    journal.sync().unwrap();
    assert!(told.try_recv().is_err(), "one batch at a time");
    journal.synced().unwrap();
    assert_eq!(pages.recv().unwrap(), both);
    journal.sync().unwrap();
    assert_eq!(told.recv(), Ok(Position(1)));
    journal.append(Position(2), plain(b"last")).unwrap();
    journal.finish().unwrap();
    let (records, _) = recover(directory.path()).unwrap();
    assert_eq!(records, [block(1, b"one"), block(2, b"two"), plain(b"last")]);
}

/// Returns distinct pseudorandom bytes.
fn passage(name: u8, length: usize) -> Vec<u8> {
    let block = |number: u8| Hash::of_bytes("a passage", &[name, number]).0;
    (0..).flat_map(block).take(length).collect()
}

/// A certificate, a proposal with it, a vote, the proposal's certificate, and the final block.
fn view(bytes: usize) -> Vec<Record> {
    let [parent, body, own, finalization] = [0, 1, 2, 3].map(|name| passage(name, bytes));
    vec![
        plain(&[&[1, 0][..], &parent].concat()),
        plain(&[&[0][..], &body, &parent, &[0]].concat()),
        plain(&[2; 100]),
        plain(&[&[1, 0][..], &own].concat()),
        block(1, &[&[3][..], &body, &parent, &[0], &own, &finalization].concat()),
    ]
}

/// A journal with `records` after a first one, which ends an epoch if its kind is 10.
fn after(kind: u8, records: &[Record]) -> (TempDir, Journal) {
    let directory = prepared();
    let mut journal = Recovery::open(directory.path(), ORIGIN).unwrap().finish().unwrap();
    write(&mut journal, &[vec![plain(&[0]), plain(&[kind])], records.to_vec()]);
    (directory, journal)
}

#[test]
fn certificates_and_blocks_are_written_once_after_the_first_epoch() {
    let records = view(4000);
    for (kind, copies) in [(0, 8), (10, 4)] {
        let (directory, mut journal) = after(kind, &records);
        assert_eq!(bytes(directory.path()) / 4000, copies);
        let loaded = load(&mut journal, 1).unwrap();
        assert_eq!(loaded.as_ref(), Some(&records[4].bytes));
        drop(journal);
        assert_eq!(recover(directory.path()).unwrap().0[2..], records);
    }
}

#[test]
fn damage_to_deduplicated_blocks_is_detected() {
    let records = view(130);
    let (directory, mut journal) = after(10, &records);
    let path = journal.disk.path.clone();
    let intact = fs::read(&path).unwrap();
    for at in HEADER_BYTES..intact.len() - ENTRY_BYTES {
        let mut damaged = intact.clone();
        damaged[at] ^= 0x80 >> (at % 8);
        fs::write(&path, damaged).unwrap();
        match load(&mut journal, 1) {
            Ok(loaded) => assert_eq!(loaded.as_ref(), Some(&records[4].bytes), "byte {at}"),
            Err(error) => assert!(matches!(error, JournalError::DamagedBlock { .. }), "{error}"),
        }
        assert!(check(directory.path(), |_| {}).unwrap().damage.is_some(), "byte {at}");
    }
}

#[test]
fn store_and_journal_file_continue_each_others_segments() {
    let Origin { network, peer } = ORIGIN;
    let from_file = with_files(&[]);
    let header = JournalFile::create(network, peer, [4; 16]);
    fs::write(segment_path(from_file.path(), Position(0)), header).unwrap();
    // The file's header has version 4, and the store's has version 2.
    for (directory, has_pieces) in [(from_file, true), (prepared(), false)] {
        let open = || Recovery::open(directory.path(), ORIGIN).unwrap();
        write(&mut open().finish().unwrap(), &[view(1000)]);

        let path = segment_path(directory.path(), Position(0));
        let mut bytes = fs::read(&path).unwrap();
        assert_eq!(bytes.len() < 8 * 1000, has_pieces);
        let (mut file, records) = JournalFile::open(&bytes, network, peer).unwrap();
        assert_eq!(records, view(1000));
        let more = [view(300), vec![checkpoint(1, true), whole(1)]].concat();
        for (position, record) in (5..).map(Position).zip(&more) {
            bytes.extend(file.append(position, record));
        }
        bytes.extend(file.mark());
        fs::write(&path, &bytes).unwrap();

        let mut recovery = open();
        assert_eq!(recovery.by_ref().collect::<Vec<_>>(), [records, more].concat());
        drop(recovery.finish().unwrap());
        assert_eq!(fs::read(&path).unwrap(), bytes, "nothing is cut off, and no mark is missing");
    }
}

#[test]
fn deduplicated_format_matches_the_golden_file() {
    let (mut encoder, mut bytes) = begin_segment(4, Position(0));
    for (position, record) in (0..).map(Position).zip(view(130)) {
        encoder.record(position, &record, &mut bytes);
    }
    assert_eq!(hex_lines(&bytes), include_str!("golden-4.hex").trim_end());
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(32))]

    #[test]
    fn deduplicated_records_survive_crashes_and_segment_changes(
        steps in prop::collection::vec(
            (prop::collection::vec((0..3u8, prop::sample::select(vec![1, 128, 200])), 0..4), 0..8u8),
            1..40,
        ),
    ) {
        let (directory, mut journal) = after(10, &[]);
        let mut written = Vec::new();
        for (passages, then) in steps {
            let content = passages.into_iter().flat_map(|(name, length)| passage(name, length));
            let record = plain(&[1, 0].into_iter().chain(content).collect::<Vec<u8>>());
            journal.segment_bytes = 3000;
            journal.append(journal.next(), &record).unwrap();
            written.push(record);
            match then {
                0 => {
                    journal.write().unwrap();
                    journal = recover(directory.path()).unwrap().1;
                }
                1 | 2 => drop(journal.sync().unwrap()),
                _ => {}
            }
        }
        journal.sync().unwrap();
        prop_assert_eq!(&recover(directory.path()).unwrap().0[2..], written);
    }
}

#[cfg(unix)]
#[test]
fn journal_that_was_removed_or_replaced_confirms_nothing() {
    let changes: [fn(&Path); 4] = [
        |segment| fs::remove_file(segment).unwrap(),
        |segment| fs::remove_dir_all(segment.parent().unwrap()).unwrap(),
        |segment| files::create_whole(segment, &fs::read(segment).unwrap()).unwrap(),
        |segment| fs::write(segment, &fs::read(segment).unwrap()[..HEADER_BYTES]).unwrap(),
    ];
    for change in changes {
        for is_during_sync in [false, true] {
            let (directory, mut journal) = journal_with(&[vec![plain(b"one")]]);
            journal.append(journal.next(), &plain(b"two")).unwrap();
            let batch = is_during_sync.then(|| journal.begin_sync().unwrap().unwrap());
            change(&segment_path(directory.path(), Position(0)));
            let error = batch.map_or_else(|| journal.sync().map(drop), |it| it.sync()).unwrap_err();
            assert!(error.is_removed(), "{error}");
        }
    }
}

#[cfg(unix)]
#[test]
fn journal_behind_a_link_is_replaced_on_its_own_disk() {
    let old: Vec<_> = (0..9u8).map(|n| vec![plain(&[n; 90])]).collect();
    let (disk, _) = journal_with(&old);
    fs::create_dir(disk.path().join("lost+found")).unwrap();
    let home = tempfile::tempdir().unwrap();
    let link = directory(home.path());
    std::os::unix::fs::symlink(disk.path(), &link).unwrap();

    let aside = Aside::Damaged.path(&link).unwrap().unwrap();
    let mut new = Replacement::begin(&link, ORIGIN, true).unwrap();
    new.extend([plain(b"new")].into_iter()).unwrap();
    new.commit(Some(&aside)).unwrap();
    assert_eq!(recover(disk.path()).unwrap().0, [plain(b"new")]);
    assert_eq!(recover(&aside).unwrap().0, old.concat());
    assert_eq!(Aside::Damaged.list(&link).unwrap(), [aside]);
    assert!(disk.path().join("lost+found").exists());
    assert_eq!(files::entries(home.path()).unwrap(), [link]);
}

#[test]
fn interrupted_move_never_leaves_a_truncated_journal() {
    let batches: Vec<_> = (0..9u8).map(|n| vec![plain(&[n; 90])]).collect();
    let (whole, _) = journal_with(&batches);
    let order = in_place::contents(whole.path()).unwrap();
    let read = |path: &PathBuf| {
        (path.file_name().unwrap().to_str().unwrap().to_owned(), fs::read(path).unwrap())
    };
    let files: Vec<_> = order.iter().map(read).collect();
    assert!(files.len() > 3);
    let (watermark, segments) = files.split_last().unwrap();
    for moved in 1..segments.len() {
        let arrived = [std::slice::from_ref(watermark), &segments[..moved]].concat();
        for left in [&files[moved..], &arrived] {
            assert!(recover(with_files(left).path()).is_err(), "after {moved} files");
        }
    }
}
