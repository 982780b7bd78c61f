//! One disk call after the other goes wrong while the journal seals, archives and merges.

use super::*;
use crate::disk::{DiskFault, Effect};

/// What follows the call that went wrong.
#[derive(PartialEq, Eq, Debug)]
enum Next {
    GoOn,
    Kill,
    CutPower,
}

/// The same files on a disk of their own, all durable.
fn copy_of(disk: &MemoryDisk) -> MemoryDisk {
    let (copy, directory) = (MemoryDisk::new(), Path::new(DIRECTORY));
    copy.create_dir(directory).unwrap();
    for name in disk.list(directory).unwrap() {
        let path = directory.join(name);
        let file = disk.open(&path).unwrap();
        let mut bytes = vec![0; usize::try_from(file.size().unwrap()).unwrap()];
        file.read_at(&mut bytes, 0).unwrap();
        copy.create(&path).unwrap().write_durable_at(&bytes, 0).unwrap();
    }
    copy.sync_dir(directory).unwrap();
    copy
}

/// Acts on a copy of the disk, once for each call that this makes and each way in which that call can go wrong. What
/// was refused can be done again, at once or after a restart, and is done for good then. `check` is told whether the
/// journal has answered that it is done.
fn at_every_call(
    disk: &MemoryDisk,
    act: impl Fn(&Journal) -> Result<(), JournalFault>,
    check: impl Fn(&MemoryDisk, &Journal, bool),
) {
    let sound = copy_of(disk);
    let journal = open(&sound);
    let before = sound.calls();
    act(&journal).unwrap();
    for after in 0..sound.calls() - before {
        for (effect, next) in [
            (Effect::Halt, Next::Kill),
            (Effect::Halt, Next::CutPower),
            (Effect::Fail, Next::GoOn),
            (Effect::Tear(after), Next::CutPower),
        ] {
            println!("call {after}: {effect:?}, then {next:?}");
            let disk = copy_of(disk);
            let mut journal = open(&disk);
            disk.fail(DiskFault { call: None, after, effect });
            let done = act(&journal).is_ok();
            match next {
                Next::GoOn => {}
                Next::Kill => disk.kill(),
                Next::CutPower => disk.crash(after),
            }
            if next != Next::GoOn {
                journal = open(&disk);
            }
            check(&disk, &journal, done);
            act(&journal).unwrap();
            disk.crash(after + 1);
            check(&disk, &open(&disk), true);
        }
    }
}

/// Chunks of which few records bear an id, so that the index is small.
fn sparse_chunks(count: usize) -> Vec<(Chunk, Vec<AccountId>)> {
    let mut bank = Bank::new(3, 2, Ids::Random, 0);
    let mut chunks: Vec<_> = (0..count).map(|_| bank.chunk()).collect();
    for (chunk, _) in &mut chunks {
        for (position, record) in chunk.records.iter_mut().enumerate() {
            if position % 1_000 != 3 {
                record.id = TransferId::ZERO;
            }
        }
    }
    chunks
}

#[test]
fn sealing_loses_nothing() {
    let disk = MemoryDisk::new();
    let chunks = sparse_chunks(2);
    let seal = |journal: &Journal, (chunk, ids): &(Chunk, Vec<AccountId>)| journal.seal(chunk, ids);
    seal(&open(&disk), &chunks[0]).unwrap();
    let hash = SegmentHash::of(&encode(&chunks[1].0, &chunks[1].1));
    let act = |journal: &Journal| seal(journal, &chunks[1]).map(|sealed| assert_eq!(sealed, hash));
    at_every_call(&disk, act, |_, journal, done| {
        check_after_crash(journal, &chunks, if done { 2 } else { 1 });
    });
}

#[test]
fn moving_to_the_archive_loses_nothing() {
    let world = world(2, 20, Ids::Rising);
    let archive = |journal: &Journal| journal.archive_segment(0, Stamp::MAX).map(drop);
    at_every_call(&world.disk, archive, |disk, journal, done| {
        check_after_crash(journal, &world.chunks, 2);
        if done {
            // A power cut may bring back what was removed; then it is moved again.
            journal.archive_segment(0, Stamp::MAX).unwrap();
            assert_eq!(journal.archive_segment(0, Stamp::MAX).unwrap(), Archived::Already);
            let names = |place: &Path| disk.list(place).unwrap();
            assert_eq!(names(&Path::new(DIRECTORY).join("archive")), [name_of(journal, 0)]);
            assert!(!names(Path::new(DIRECTORY)).contains(&name_of(journal, 0)));
        }
    });
}

#[test]
fn merging_changes_no_answer_whatever_goes_wrong() {
    let disk = MemoryDisk::new();
    let journal = open(&disk);
    let mut asked = Vec::new();
    for (chunk, ids) in sparse_chunks(9) {
        journal.seal(&chunk, &ids).unwrap();
        asked.extend(chunk.records.iter().map(|record| record.id).filter(|id| !id.is_zero()));
    }
    let answer = journal.find_transfers(&asked).unwrap();
    assert_eq!(answer.len(), asked.len());
    let merge = |journal: &Journal| {
        while journal.merge_once(u32::MAX)? {}
        Ok(())
    };
    at_every_call(&disk, merge, |disk, journal, done| {
        assert_eq!(journal.find_transfers(&asked).unwrap(), answer);
        if done {
            assert_eq!(runs_on(disk), ["00000000-00000007.run", "00000008-00000008.run"]);
        }
    });
}
