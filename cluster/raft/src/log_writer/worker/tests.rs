//! Tests the worker without its thread, on a disk in memory.

use super::*;
use crate::log_writer::tests::{TEST_GROUP, sample_entry};
use crate::tail::{EntryContent, LogTailState};
use fen_store::disk::MemoryDisk;
use fen_store::wal::{RecoveredFrame, WalOptions};
use std::path::Path;

fn ignored_completion() -> CompletionNotifier {
    CompletionNotifier::CallerChannel(tokio::sync::oneshot::channel().0)
}

/// Creates a worker for one group with small segments.
fn test_worker(disk: Arc<MemoryDisk>) -> (LogWorker, Arc<SharedLogTail>) {
    let options = WalOptions { segment_bytes: 32 << 10, ..WalOptions::new(1) };
    let mut visit = |_: FramePosition, _: RecoveredFrame<'_>| Ok(());
    let (wal, _) = Wal::open(disk, Path::new("wal"), &options, SegmentNumber::FIRST, &mut visit).unwrap();
    let tail = Arc::new(SharedLogTail::new(LogTailState::default(), 1));
    let log_tails_by_group = Arc::new(Mutex::new(HashMap::from([(TEST_GROUP, tail.clone())])));
    let worker = LogWorker::new(
        Executor::Threads,
        wal,
        JobReceiver::never(),
        log_tails_by_group,
        options.segment_bytes,
    );
    (worker, tail)
}

#[tokio::test]
async fn stopping_node_does_not_wait_for_disk_space() {
    let disk = Arc::new(MemoryDisk::new());
    let (mut worker, tail) = test_worker(disk.clone());
    disk.set_capacity(Some(disk.used_bytes()));
    worker.disk_space.close();
    let entries: Vec<RaftEntry> = (0..30).map(sample_entry).collect();
    let result = worker
        .write(LogCommand::AppendEntries {
            group: TEST_GROUP,
            entries,
            tail,
            completion: ignored_completion(),
        })
        .await;
    assert!(matches!(result, Err(WalError::DiskFull { .. })), "{result:?}");
}

#[tokio::test(start_paused = true)]
async fn commit_restarts_the_write_timer() {
    let (mut worker, _tail) = test_worker(Arc::new(MemoryDisk::new()));
    worker.write_timer.start();
    tokio::time::advance(Duration::from_secs(10)).await;
    assert_eq!(worker.write_timer.elapsed(), Duration::from_secs(10));
    worker.commit().unwrap();
    assert_eq!(worker.write_timer.elapsed(), Duration::ZERO);
}

/// Entries and a purge are queued together, and the entries fill several segments before any of them has
/// a position.
#[tokio::test]
async fn purge_keeps_segments_of_staged_entries() {
    let (mut worker, tail) = test_worker(Arc::new(MemoryDisk::new()));
    let reader = worker.wal.reader();

    let entries: Vec<RaftEntry> = (0..30).map(sample_entry).collect();
    tail.append(&entries);
    worker
        .write(LogCommand::AppendEntries {
            group: TEST_GROUP,
            entries,
            tail: tail.clone(),
            completion: ignored_completion(),
        })
        .await
        .unwrap();
    let up_to = LogPosition { term: 1, index: 0 };
    tail.lock_state().purge(up_to);
    worker.purge(TEST_GROUP, up_to, ignored_completion()).await.unwrap();

    let contents = tail.entry_contents(1, 30, usize::MAX);
    assert_eq!(contents.len(), 29);
    for content in contents {
        let EntryContent::OnDisk { log_position: place, position } = content else {
            panic!("no entry should be cached")
        };
        let stored = reader.read(position).unwrap();
        assert_eq!(stored.entry().map(|entry| entry.index.get()), Some(place.index));
    }
}
