//! Tests the index against a plain map, including with corrupt, truncated and missing files.
#![allow(clippy::unwrap_used, reason = "tests report failures by panicking")]

use crate::{IndexEntry, IndexKind, IndexSource, Lookup, POSITIONS_PER_UNIT, UnitFingerprint};
use parking_lot::Mutex;
use proptest::prelude::*;
use std::collections::BTreeSet;
use std::fs;
use std::path::Path;

/// An in-memory source of units.
#[derive(Default, Clone)]
struct TestIndexSource {
    entries_by_unit: Vec<Vec<IndexEntry>>,
    /// Part of every fingerprint, to simulate different ledgers.
    fingerprint_salt: u8,
}

impl IndexSource for TestIndexSource {
    type Error = String;

    fn unit_count(&self) -> Result<u32, String> {
        Ok(u32::try_from(self.entries_by_unit.len()).unwrap())
    }

    fn unit_fingerprint(&self, unit: u32) -> Result<Option<UnitFingerprint>, String> {
        let mut name = [self.fingerprint_salt; 32];
        name[..4].copy_from_slice(&unit.to_le_bytes());
        Ok(Some(name))
    }

    fn entries(&self, unit: u32) -> Result<Vec<IndexEntry>, String> {
        self.entries_by_unit.get(unit as usize).cloned().ok_or_else(|| format!("unit {unit} does not exist"))
    }
}

impl TestIndexSource {
    /// Generates units with keys below `keys`, each at many positions. Every fifth unit is empty.
    fn random(count: u32, entries: u32, keys: u32) -> Self {
        let mut seed = 1u64;
        let mut next_random = |bound: u32| {
            seed = seed.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
            u32::try_from((seed >> 33) % u64::from(bound)).unwrap()
        };
        let mut unit = |number: u32| {
            let entries = if number % 5 == 4 { 0 } else { entries };
            (0..entries)
                .map(|_| (u128::from(next_random(keys)) << 60, next_random(POSITIONS_PER_UNIT)))
                .collect()
        };
        Self { entries_by_unit: (0..count).map(&mut unit).collect(), fingerprint_salt: 0 }
    }

    fn expected_positions(&self, key: u128) -> BTreeSet<u64> {
        let mut positions = BTreeSet::new();
        for (unit, entries) in (0u64..).zip(&self.entries_by_unit) {
            let of_key = entries.iter().filter(|(other, _)| *other == key);
            positions.extend(
                of_key.map(|(_, position)| unit * u64::from(POSITIONS_PER_UNIT) + u64::from(*position)),
            );
        }
        positions
    }
}

const TEST_INDEX_KIND: IndexKind = IndexKind::ExternalReference;

fn update_index(lookup: &Lookup, units: &TestIndexSource) {
    lookup.catch_up(TEST_INDEX_KIND, units, &|| true).unwrap();
}

/// Checks the index against the plain lists: it must return every position of a key within the range that it
/// claims to cover.
fn assert_index_complete(lookup: &Lookup, units: &TestIndexSource, keys: u32) {
    for key in (0..keys).map(|key| u128::from(key) << 60) {
        for is_reversed in [false, true] {
            let Ok(found) = lookup.find(TEST_INDEX_KIND, key, is_reversed) else { return };
            let indexed_position_count = found.indexed_position_count();
            let mut returned = Vec::new();
            for positions in found {
                let Ok(positions) = positions else { return };
                returned.extend(positions);
            }
            // Another key may have the same hash, so the index may return extra positions but never fewer.
            let returned_set: BTreeSet<u64> = returned.iter().copied().collect();
            let mut expected = units
                .expected_positions(key)
                .into_iter()
                .filter(|position| *position < indexed_position_count);
            assert!(
                expected.all(|position| returned_set.contains(&position)),
                "positions of key {key:x} are missing"
            );
            assert!(returned.is_sorted_by(|one, next| if is_reversed { one >= next } else { one <= next }));
        }
    }
}

fn is_complete(lookup: &Lookup, units: &TestIndexSource) -> bool {
    lookup.indexed_position_count(TEST_INDEX_KIND)
        == units.entries_by_unit.len() as u64 * u64::from(POSITIONS_PER_UNIT)
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(6))]

    #[test]
    fn index_matches_a_plain_map(
        steps in prop::collection::vec((0u32..30, 0u32..300, any::<bool>()), 1..6),
        keys in 1u32..40,
    ) {
        let directory = tempfile::tempdir().unwrap();
        let mut lookup = Lookup::new(directory.path());
        let mut units = TestIndexSource::default();
        for (count, entries, reopens) in steps {
            units.entries_by_unit.extend(TestIndexSource::random(count, entries, keys).entries_by_unit);
            update_index(&lookup, &units);
            if reopens {
                drop(lookup);
                lookup = Lookup::new(directory.path());
                update_index(&lookup, &units);
            }
            prop_assert!(is_complete(&lookup, &units));
            assert_index_complete(&lookup, &units, keys);
        }
    }
}

#[test]
fn runs_merge_and_a_very_frequent_key_is_found() {
    let directory = tempfile::tempdir().unwrap();
    let lookup = Lookup::new(directory.path());
    let mut units = TestIndexSource::random(70, 40, 7);
    units.entries_by_unit[3] = (0..POSITIONS_PER_UNIT).map(|position| (1 << 60, position)).collect();
    update_index(&lookup, &units);
    assert!(is_complete(&lookup, &units));
    let found: Vec<u64> =
        lookup.find(TEST_INDEX_KIND, 1 << 60, false).unwrap().flat_map(Result::unwrap).collect();
    assert!(found.len() > 65_536);
    assert_index_complete(&lookup, &units, 7);
}

/// Waits until no handle holds an index. sled may hold its lock briefly after closing, which would make the
/// next open start a new index.
fn wait_until_closed(directory: &Path) {
    for entry in fs::read_dir(directory).unwrap() {
        fs::File::open(entry.unwrap().path().join("db")).unwrap().lock().unwrap();
    }
}

#[test]
fn index_of_a_different_ledger_is_rebuilt() {
    let directory = tempfile::tempdir().unwrap();
    let units = TestIndexSource::random(9, 50, 9);
    update_index(&Lookup::new(directory.path()), &units);
    for other in [
        TestIndexSource { fingerprint_salt: 1, ..units.clone() },
        TestIndexSource { entries_by_unit: units.entries_by_unit[..4].to_vec(), fingerprint_salt: 0 },
    ] {
        wait_until_closed(directory.path());
        let lookup = Lookup::new(directory.path());
        assert_eq!(
            lookup.indexed_position_count(TEST_INDEX_KIND),
            0,
            "the index serves nothing until it is verified against the source"
        );
        assert!(lookup.catch_up(TEST_INDEX_KIND, &other, &|| true).is_err());
        assert!(lookup.find(TEST_INDEX_KIND, 0, false).is_err());
        update_index(&lookup, &other);
        assert!(is_complete(&lookup, &other));
        assert_index_complete(&lookup, &other, 9);
    }
}

#[test]
fn deleted_directory_is_rebuilt() {
    let directory = tempfile::tempdir().unwrap();
    let units = TestIndexSource::random(20, 100, 9);
    update_index(&Lookup::new(directory.path()), &units);
    fs::remove_dir_all(directory.path()).unwrap();
    let lookup = Lookup::new(directory.path());
    update_index(&lookup, &units);
    assert!(is_complete(&lookup, &units));
    assert_index_complete(&lookup, &units, 9);
}

fn list_files_recursively(directory: &Path) -> Vec<std::path::PathBuf> {
    let mut all = Vec::new();
    for entry in fs::read_dir(directory).unwrap() {
        let path = entry.unwrap().path();
        if path.is_dir() { all.extend(list_files_recursively(&path)) } else { all.push(path) }
    }
    all.sort();
    all
}

/// Checks that, whatever the files contain, no position is omitted and the index is complete after two
/// updates.
fn assert_recovers(directory: &Path, units: &TestIndexSource, keys: u32, description: &str) {
    let lookup = Lookup::new(directory);
    let _first = lookup.catch_up(TEST_INDEX_KIND, units, &|| true);
    assert_index_complete(&lookup, units, keys);
    let _second = lookup.catch_up(TEST_INDEX_KIND, units, &|| true);
    update_index(&lookup, units);
    assert!(is_complete(&lookup, units), "{description}");
    assert_index_complete(&lookup, units, keys);
}

fn copy_directory(from: &Path, to: &Path) {
    for file in list_files_recursively(from) {
        let target = to.join(file.strip_prefix(from).unwrap());
        fs::create_dir_all(target.parent().unwrap()).unwrap();
        fs::copy(&file, target).unwrap();
    }
}

#[test]
fn corrupt_file_is_detected_and_index_rebuilt() {
    let origin = tempfile::tempdir().unwrap();
    let units = TestIndexSource::random(10, 300, 60);
    update_index(&Lookup::new(origin.path()), &units);
    for (file, path) in list_files_recursively(origin.path()).into_iter().enumerate() {
        let bytes = fs::read(&path).unwrap();
        let used = bytes.iter().rposition(|byte| *byte != 0).map_or(0, |last| last + 1);
        let step = (used / 24).max(1);
        for offset in (0..used).step_by(step) {
            let directory = tempfile::tempdir().unwrap();
            copy_directory(origin.path(), directory.path());
            let mut bytes = bytes.clone();
            for byte in bytes.iter_mut().skip(offset).take(1 + offset % 64) {
                *byte ^= 0x40;
            }
            fs::write(directory.path().join(path.strip_prefix(origin.path()).unwrap()), bytes).unwrap();
            assert_recovers(
                directory.path(),
                &units,
                60,
                &format!("file {file} corrupted at offset {offset}"),
            );
        }
    }
}

#[test]
fn index_resumes_after_a_crash_at_any_point() {
    let origin = tempfile::tempdir().unwrap();
    let units = TestIndexSource::random(18, 200, 30);
    let copies: Mutex<Vec<tempfile::TempDir>> = Mutex::default();
    let lookup = Lookup::new(origin.path());
    // Snapshot the disk between two units, while sled is active.
    let take_snapshot = || {
        let directory = tempfile::tempdir().unwrap();
        copy_directory(origin.path(), directory.path());
        copies.lock().push(directory);
        true
    };
    lookup.catch_up(TEST_INDEX_KIND, &units, &take_snapshot).unwrap();
    for (snapshot_index, directory) in copies.into_inner().into_iter().enumerate() {
        if snapshot_index % 2 == 1 {
            // Simulate a torn in-flight write.
            for path in
                list_files_recursively(directory.path()).into_iter().filter(|path| path.ends_with("db"))
            {
                let file = fs::OpenOptions::new().write(true).open(path).unwrap();
                let length = file.metadata().unwrap().len();
                file.set_len(length - length / 7).unwrap();
            }
        }
        assert_recovers(directory.path(), &units, 30, &format!("crash at snapshot {snapshot_index}"));
    }
}

/// Records the number of waiting units at each pause of a merge, and at each pause of indexing.
struct PauseRecorder(TestIndexSource, std::cell::RefCell<Vec<usize>>, std::cell::RefCell<Vec<usize>>);

impl IndexSource for PauseRecorder {
    type Error = String;

    fn unit_count(&self) -> Result<u32, String> {
        self.0.unit_count()
    }

    fn unit_fingerprint(&self, unit: u32) -> Result<Option<UnitFingerprint>, String> {
        self.0.unit_fingerprint(unit)
    }

    fn entries(&self, unit: u32) -> Result<Vec<IndexEntry>, String> {
        self.0.entries(unit)
    }

    fn pause_merge(&self, waiting_unit_count: usize) {
        self.1.borrow_mut().push(waiting_unit_count);
    }

    fn pause_indexing(&self, waiting_unit_count: usize) {
        self.2.borrow_mut().push(waiting_unit_count);
    }
}

#[test]
fn indexing_and_merging_pause_and_report_the_waiting_units() {
    // The first merge follows the eighth unit. Seven of those have entries, which is enough for two pauses.
    let entries = u32::try_from(crate::merge::ENTRIES_PER_PAUSE / 3).unwrap();
    for (unit_count, pauses) in [(7, vec![]), (8, vec![0, 0]), (9, vec![1, 1]), (12, vec![4, 4])] {
        let directory = tempfile::tempdir().unwrap();
        let source = PauseRecorder(
            TestIndexSource::random(unit_count, entries, 1 << 30),
            Vec::new().into(),
            Vec::new().into(),
        );
        Lookup::new(directory.path()).catch_up(TEST_INDEX_KIND, &source, &|| true).unwrap();
        assert_eq!(source.1.take(), pauses, "{unit_count} units");
        let twice_per_unit: Vec<usize> =
            (1..=unit_count as usize).rev().flat_map(|waiting| [waiting; 2]).collect();
        assert_eq!(source.2.take(), twice_per_unit);
    }
}
