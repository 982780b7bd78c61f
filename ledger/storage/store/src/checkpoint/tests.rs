//! End-to-end tests of the page store.

use super::*;
use crate::disk::{DiskCallKind, InjectedFault, InjectedFaultEffect, MemoryDisk, RealDisk};
use std::collections::BTreeMap;

const DIRECTORY: &str = "checkpoint";

/// The expected contents of a checkpoint: the version of each page.
type ExpectedPages = BTreeMap<PageId, u64>;

fn open(disk: &MemoryDisk) -> Result<PageStore, CheckpointError> {
    PageStore::open(Arc::new(disk.clone()), Path::new(DIRECTORY))
}

/// Generates a page's contents. Some pages compress well, some poorly and some not at all.
fn sample_page(id: PageId, version: u64) -> Vec<u8> {
    let seed = u64::from(id.table) << 48 | u64::from(id.page) << 16 | version;
    let mut word = seed.wrapping_mul(0x9E37_79B9_7F4A_7C15);
    let noise = PAGE_BYTES / 8 / 4 * usize::try_from(seed % 5).unwrap();
    let words = (0..PAGE_BYTES / 8).flat_map(|index| {
        if index < noise {
            word = word.wrapping_mul(0x5851_F42D_4C95_7F2D).wrapping_add(seed | 1);
        }
        (word ^ word >> 32).to_le_bytes()
    });
    words.collect()
}

/// Returns the pages that checkpoint `number` changes, in growing tables, and the page that it removes, if
/// any.
fn page_changes(number: u64) -> (Vec<PageId>, Option<PageId>) {
    let id = |table, page: u64| PageId { table, page: u32::try_from(page).unwrap() };
    let changed = vec![id(1, number), id(1, number / 2), id(2, number % 3), id(7, 0)];
    (changed, (number % 4 == 3).then(|| id(1, number - 1)))
}

fn sample_header(number: u64) -> Vec<u8> {
    format!("checkpoint {number}").into_bytes()
}

/// Returns the expected pages after `number` checkpoints.
fn expected_pages_after(number: u64) -> ExpectedPages {
    let mut model = ExpectedPages::new();
    for number in 1..=number {
        let (changed, removed) = page_changes(number);
        model.extend(changed.into_iter().map(|id| (id, number)));
        removed.map(|id| model.remove(&id));
    }
    model
}

/// Writes the next checkpoint and returns its number.
fn write(store: &mut PageStore) -> Result<u64, CheckpointError> {
    // Use the number in the header rather than the generation, because a failed checkpoint may consume a
    // generation.
    let number = next_checkpoint_number(store.header());
    let (changed, removed) = page_changes(number);
    let mut draft = store.begin_draft()?;
    for id in changed {
        draft.put_page(id, &sample_page(id, number))?;
    }
    if let Some(id) = removed {
        draft.remove(id);
    }
    draft.finish(&sample_header(number))?;
    Ok(number)
}

fn next_checkpoint_number(header: &[u8]) -> u64 {
    let text = core::str::from_utf8(header).unwrap();
    text.strip_prefix("checkpoint ").map_or(0, |number| number.parse().unwrap()) + 1
}

/// Checks that a generation exactly matches some checkpoint, and returns that checkpoint's number.
fn verify_generation(generation: &Generation) -> Result<u64, CheckpointError> {
    let number = next_checkpoint_number(generation.header()) - 1;
    let mut expected = expected_pages_after(number).into_iter();
    generation.load(&mut |id, page| {
        let (expected, version) = expected.next().unwrap();
        assert_eq!(id, expected);
        assert_eq!(page.as_ptr().addr() % 4096, 0);
        assert!(page == sample_page(id, version), "page {id:?} of checkpoint {number} has the wrong version");
        Ok(())
    })?;
    assert_eq!(expected.next(), None);
    Ok(number)
}

#[test]
fn successive_checkpoints_are_recovered() {
    let disk = MemoryDisk::new();
    let mut store = open(&disk).unwrap();
    assert_eq!(
        (store.generation_number(), store.header(), store.previous_generation()),
        (0, [].as_slice(), None)
    );
    for number in 1..12 {
        assert_eq!(write(&mut store).unwrap(), number);
        assert_eq!(verify_generation(&store.current()).unwrap(), number);
        if number % 3 == 0 {
            disk.simulate_power_loss(number);
            store = open(&disk).unwrap();
            assert_eq!(verify_generation(&store.current()).unwrap(), number);
            let shared = Arc::new(disk.clone());
            let mut older = PageStore::open_generation(shared, Path::new(DIRECTORY), number - 1).unwrap();
            assert_eq!(
                verify_generation(&older.current()).unwrap(),
                number - 1,
                "the previous generation is intact"
            );
        }
        assert_eq!(store.previous_generation(), (number > 1).then(|| number - 1));
    }
    let id = PageId { table: 2, page: 1 };
    let mut page = vec![0; PAGE_BYTES];
    let version = expected_pages_after(11)[&id];
    assert!(store.current().read(id, &mut page).unwrap());
    assert!(page == sample_page(id, version));
    assert!(!store.current().read(PageId { table: 3, page: 1 }, &mut page).unwrap());
    let manifests = disk.list(Path::new(DIRECTORY)).unwrap();
    assert_eq!(manifests.len(), 3, "expected two manifests and the page file: {manifests:?}");
}

#[test]
fn checkpoints_persist_on_a_real_disk() {
    let directory = tempfile::tempdir().unwrap();
    let open = || {
        PageStore::open(Arc::new(RealDisk::open(directory.path()).unwrap()), Path::new(DIRECTORY)).unwrap()
    };
    let mut store = open();
    for _ in 0..5 {
        write(&mut store).unwrap();
    }
    drop(store);
    assert_eq!(verify_generation(&open().current()).unwrap(), 5);
}

#[test]
fn only_changed_pages_are_written_and_space_is_reused() {
    let disk = MemoryDisk::new();
    let mut store = open(&disk).unwrap();
    let ids: Vec<_> = (0..60).map(|page| PageId { table: 0, page }).collect();
    let page = sample_page(ids[0], 0);
    store.write_checkpoint(ids.iter().map(|id| (*id, page.as_slice())), b"").unwrap();
    let hashes: std::collections::BTreeSet<_> =
        store.current().pages().map(|(_, location)| location.hash).collect();
    assert_eq!(hashes.len(), 1, "identical contents have the same hash");

    let file = disk.open(&Path::new(DIRECTORY).join(PAGES_FILE_NAME)).unwrap();
    for number in 1..40 {
        let before = store.current();
        let mut draft = store.begin_draft().unwrap();
        draft.put_page(ids[number % 7], &sample_page(ids[0], number as u64)).unwrap();
        assert_eq!(draft.written(), 1);
        draft.finish(b"").unwrap();
        let after = store.current();
        let moved = before.pages().zip(after.pages()).filter(|(before, after)| before != after).count();
        assert_eq!(moved, 1);
    }
    assert_eq!(file.size().unwrap(), 64 * PAGE_BYTES as u64);
}

#[test]
fn dropped_draft_has_no_effect() {
    let disk = MemoryDisk::new();
    let mut store = open(&disk).unwrap();
    for _ in 0..3 {
        write(&mut store).unwrap();
    }
    for _ in 0..50 {
        let mut draft = store.begin_draft().unwrap();
        for (id, version) in expected_pages_after(3) {
            draft.put_page(id, &sample_page(id, version + 9)).unwrap();
        }
    }
    assert_eq!(verify_generation(&store.current()).unwrap(), 3);
    assert!(matches!(
        store.begin_draft().unwrap().finish(&vec![0; HEADER_BYTES_MAX + 1]),
        Err(CheckpointError::HeaderTooLarge { .. })
    ));
    assert_eq!(write(&mut store).unwrap(), 4);
    disk.simulate_power_loss(0);
    assert_eq!(verify_generation(&open(&disk).unwrap().current()).unwrap(), 4);
}

#[test]
fn reader_pins_its_generation() {
    let disk = MemoryDisk::new();
    let mut store = open(&disk).unwrap();
    let mut held = Vec::new();
    for _ in 0..8 {
        write(&mut store).unwrap();
        held.push(store.current());
    }
    for (generation, number) in held.iter().zip(1..) {
        assert_eq!(verify_generation(generation).unwrap(), number);
    }
}

/// Runs one process lifetime: opens the store, checks it and writes some checkpoints. However it is
/// interrupted, the next run must find the last finished checkpoint or the one being written.
fn run_session(disk: &MemoryDisk, finished: &mut u64, checkpoints: u64) -> Result<(), CheckpointError> {
    let mut store = open(disk)?;
    let number = verify_generation(&store.current())?;
    assert!(number == *finished || number == *finished + 1, "{number} after {finished}");
    *finished = number;
    for _ in 0..checkpoints {
        *finished = write(&mut store)?;
    }
    Ok(())
}

#[test]
fn survives_power_loss_at_every_call() {
    let disk = MemoryDisk::new();
    run_session(&disk, &mut 0, 3).unwrap();
    for calls_before_fault in 0..disk.call_count() {
        for seed in [calls_before_fault, calls_before_fault + 1000] {
            let disk = MemoryDisk::new();
            let mut finished = 0;
            disk.inject_fault(InjectedFault {
                call_kind: None,
                calls_before_fault,
                effect: InjectedFaultEffect::Halt,
            });
            assert!(run_session(&disk, &mut finished, 3).is_err());
            disk.simulate_power_loss(seed);
            disk.inject_fault(InjectedFault {
                call_kind: None,
                calls_before_fault: (calls_before_fault * 5 + seed) % 17,
                effect: InjectedFaultEffect::Halt,
            });
            let _ = run_session(&disk, &mut finished, 1);
            disk.simulate_power_loss(seed + 7);
            run_session(&disk, &mut finished, 1)
                .unwrap_or_else(|error| panic!("call {calls_before_fault}, seed {seed}: {error}"));
        }
    }
}

/// Opens the store twice. The first run writes the initial checkpoints, and the second reads them and continues.
fn run_two_sessions(disk: &MemoryDisk, finished: &mut u64) -> Result<(), CheckpointError> {
    run_session(disk, finished, 2)?;
    run_session(disk, finished, 2)
}

/// Returns the number of disk calls that those two runs make.
fn disk_calls_in_two_sessions() -> u64 {
    let disk = MemoryDisk::new();
    run_two_sessions(&disk, &mut 0).unwrap();
    disk.call_count()
}

#[test]
fn survives_kill_at_every_call() {
    for calls_before_fault in 0..disk_calls_in_two_sessions() {
        let disk = MemoryDisk::new();
        let mut finished = 0;
        disk.inject_fault(InjectedFault {
            call_kind: None,
            calls_before_fault,
            effect: InjectedFaultEffect::Halt,
        });
        assert!(run_two_sessions(&disk, &mut finished).is_err());
        disk.simulate_process_kill();
        run_session(&disk, &mut finished, 0).unwrap();
        // Anything that has been read once is durable from then on.
        disk.simulate_power_loss(calls_before_fault);
        run_session(&disk, &mut finished, 1).unwrap();
    }
}

#[test]
fn survives_failure_of_every_call() {
    for calls_before_fault in 0..disk_calls_in_two_sessions() {
        for effect in [InjectedFaultEffect::Fail, InjectedFaultEffect::TornWrite(calls_before_fault)] {
            let disk = MemoryDisk::new();
            let mut finished = 0;
            disk.inject_fault(InjectedFault { call_kind: None, calls_before_fault, effect });
            let _ = run_two_sessions(&disk, &mut finished);
            disk.simulate_power_loss(calls_before_fault);
            run_session(&disk, &mut finished, 1)
                .unwrap_or_else(|error| panic!("{effect:?} at {calls_before_fault}: {error}"));
        }
    }
}

#[test]
fn failed_sync_stops_further_writes() {
    let disk = MemoryDisk::new();
    let mut store = open(&disk).unwrap();
    write(&mut store).unwrap();
    disk.inject_fault(InjectedFault {
        call_kind: Some(DiskCallKind::Sync),
        calls_before_fault: 1,
        effect: InjectedFaultEffect::Fail,
    });
    assert!(matches!(write(&mut store), Err(CheckpointError::Disk { .. })));
    let error = write(&mut store).unwrap_err();
    assert!(error.to_string().starts_with("checkpoints have stopped after an error ("), "{error}");
    assert_eq!(verify_generation(&store.current()).unwrap(), 1, "the current checkpoint is still readable");
}

#[test]
fn full_disk_preserves_previous_checkpoint() {
    let disk = MemoryDisk::new();
    let mut store = open(&disk).unwrap();
    write(&mut store).unwrap();
    let pages = 64 * PAGE_BYTES as u64;
    for spare in [0, 100, 300] {
        disk.set_capacity(Some(pages + spare));
        let error = write(&mut store).unwrap_err();
        assert!(matches!(error, CheckpointError::DiskFull { .. }), "{error}");
    }
    let mut draft = store.begin_draft().unwrap();
    let mut ids = (0..500).map(|page| PageId { table: 9, page });
    let error = ids.find_map(|id| draft.put_page(id, &sample_page(id, 0)).err()).unwrap();
    assert!(matches!(error, CheckpointError::DiskFull { .. }), "{error}");
    assert_eq!(verify_generation(&store.current()).unwrap(), 1);
    disk.set_capacity(None);
    assert_eq!(write(&mut store).unwrap(), 2);
    disk.simulate_power_loss(0);
    assert_eq!(verify_generation(&open(&disk).unwrap().current()).unwrap(), 2);
}

/// Every call on a draft hits a full disk at some point and is retried.
#[test]
fn draft_resumes_when_space_is_available() {
    let disk = MemoryDisk::new();
    let mut store = open(&disk).unwrap();
    let ids: Vec<_> = (0..200).map(|page| PageId { table: 5, page: page * 3 % 200 }).collect();
    let with_retries = |call: &mut dyn FnMut() -> Result<(), CheckpointError>, full_capacity: u64| {
        for capacity in [0, 1000, full_capacity] {
            disk.set_capacity(Some(capacity));
            match call() {
                Ok(()) => return,
                Err(CheckpointError::DiskFull { .. }) => {}
                Err(error) => panic!("{error}"),
            }
        }
        panic!("the call failed despite enough disk space");
    };
    let full_capacity = 300 * PAGE_BYTES as u64;
    let mut draft = store.begin_draft().unwrap();
    for id in &ids {
        with_retries(&mut || draft.put_page(*id, &sample_page(*id, 1)), full_capacity);
    }
    with_retries(&mut || draft.finish(b"full at times").map(|_| ()), full_capacity);
    drop(draft);
    disk.simulate_power_loss(0);
    let store = open(&disk).unwrap();
    let mut count = 0;
    let mut visit = |id, page: &[u8]| {
        count += 1;
        assert!(page == sample_page(id, 1));
        Ok(())
    };
    store.load(&mut visit).unwrap();
    assert_eq!((count, store.header()), (200, b"full at times".as_slice()));
}

#[test]
fn corrupt_page_is_reported_and_previous_generation_is_intact() {
    let disk = MemoryDisk::new();
    let mut store = open(&disk).unwrap();
    for _ in 0..4 {
        write(&mut store).unwrap();
    }
    let id = PageId { table: 1, page: 4 };
    let current = store.current();
    let (_, location) = current.pages().find(|(page, _)| *page == id).unwrap();
    let offset = location.offset() + location.stored_bytes as u64 / 2;
    assert!(disk.flip_bit(&Path::new(DIRECTORY).join(PAGES_FILE_NAME), offset, 3));
    drop(store);
    let text = verify_generation(&open(&disk).unwrap().current()).unwrap_err().to_string();
    assert!(
        text.starts_with(&format!("page 4 of table 1 is corrupt (pages at byte {})", location.offset())),
        "{text}"
    );
    let mut page = vec![0; PAGE_BYTES];
    assert!(open(&disk).unwrap().current().read(id, &mut page).is_err());

    let shared = || -> Arc<dyn Disk> { Arc::new(disk.clone()) };
    assert_eq!(PageStore::list_generations(&disk, Path::new(DIRECTORY)).unwrap(), [3, 4]);
    let mut older = PageStore::open_generation(shared(), Path::new(DIRECTORY), 3).unwrap();
    assert_eq!(verify_generation(&older.current()).unwrap(), 3);
    assert_eq!(write(&mut older).unwrap(), 4);
    assert_eq!(older.generation_number(), 5, "the corrupt generation's number is not reused");
    assert_eq!(verify_generation(&open(&disk).unwrap().current()).unwrap(), 4);
    let missing = PageStore::open_generation(shared(), Path::new(DIRECTORY), 9).err().unwrap();
    assert!(matches!(missing, CheckpointError::Missing { .. }), "{missing}");
}

#[test]
fn corrupt_manifest_is_reported() {
    let disk = MemoryDisk::new();
    let mut store = open(&disk).unwrap();
    for _ in 0..3 {
        write(&mut store).unwrap();
    }
    let name = "MANIFEST-00000000000000000003";
    assert!(disk.flip_bit(&Path::new(DIRECTORY).join(name), 70, 0));
    let text = open(&disk).err().unwrap().to_string();
    assert!(text.starts_with(&format!("{name} is corrupt: its checksum does not match")), "{text}");
    disk.flip_bit(&Path::new(DIRECTORY).join(name), 70, 0);
    disk.flip_bit(&Path::new(DIRECTORY).join("MANIFEST-00000000000000000002"), 70, 0);
    let store = open(&disk).unwrap();
    assert_eq!((store.generation_number(), store.previous_generation()), (3, None));
}

#[test]
fn missing_or_truncated_page_file_is_detected_on_open() {
    let disk = MemoryDisk::new();
    write(&mut open(&disk).unwrap()).unwrap();
    let path = Path::new(DIRECTORY).join(PAGES_FILE_NAME);
    disk.remove(&path).unwrap();
    let error = open(&disk).err().unwrap();
    assert_eq!(
        error.to_string(),
        "pages is missing: put it back, or restore this node from its peers or from a backup"
    );
    disk.create(&path).unwrap().allocate(PAGE_BYTES as u64).unwrap();
    assert!(matches!(open(&disk), Err(CheckpointError::CorruptPage { .. })));
}

#[test]
fn visitor_error_aborts_load() {
    let disk = MemoryDisk::new();
    let mut store = open(&disk).unwrap();
    write(&mut store).unwrap();
    let error = store.load(&mut |_, _| Err("no such table".into())).unwrap_err();
    assert_eq!(error.to_string(), "page 0 of table 1: no such table");
}

/// There are enough pages for read-ahead, and runs with and without pages that need a buffer.
#[test]
fn column_packed_pages_round_trip() {
    let disk = MemoryDisk::new();
    let accounts = fen_book::snapshot::Table::Accounts.number();
    let is_random = |id: PageId| id.page % 100 == 99;
    let content = |id: PageId| {
        let noise = || (0..16_384).flat_map(|word| fen_book::slots::hash_of(word).to_le_bytes()).collect();
        let mut page: Vec<u8> = if is_random(id) { noise() } else { vec![0; PAGE_BYTES] };
        page[128..132].copy_from_slice(&id.page.to_le_bytes());
        page
    };
    let mut store = open(&disk).unwrap();
    let mut draft = store.begin_draft().unwrap();
    for id in (0..1_100).map(|page| PageId { table: accounts, page }) {
        draft.put_page(id, &content(id)).unwrap();
    }
    draft.finish(b"").unwrap();
    // This checkpoint writes no column page, but keeps the earlier ones.
    let number = open(&disk).unwrap().write_checkpoint([], b"").unwrap();
    let (manifest, mut version) =
        (disk.open(&Path::new(DIRECTORY).join(manifest_file_name(number))).unwrap(), [0]);
    manifest.read_at(&mut version, 8).unwrap();
    assert_eq!(version, [3]);

    let (generation, mut packed, mut plain) = (open(&disk).unwrap().current(), 0, 0);
    let mut visit_packed = |id: PageId, page: fen_book::pages::LoadedPage<'_>| {
        assert_eq!(matches!(page, fen_book::pages::LoadedPage::Plain(_)), is_random(id));
        packed += 1;
        Ok(())
    };
    generation.load_packed_where(&|_| true, &mut visit_packed).unwrap();
    let mut visit_plain = |id: PageId, page: &[u8]| {
        plain += usize::from(page == content(id));
        Ok(())
    };
    generation.load(&mut visit_plain).unwrap();
    assert_eq!((packed, plain), (1_100, 1_100));
    let (id, mut page) = (PageId { table: accounts, page: 7 }, vec![9; PAGE_BYTES]);
    assert!(generation.read(id, &mut page).unwrap() && page == content(id));
}
