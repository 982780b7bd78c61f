//! Tests the log writer on a disk in memory.

use super::*;
use crate::log_commands::CompletionNotifier;
use crate::types::{EntryBatch, RaftEntry, Vote};
use bytes::Bytes;
use fen_store::disk::MemoryDisk;
use openraft::EntryPayload;
use openraft::storage::RaftLogStorage;

pub(super) const TEST_GROUP: GroupId = GroupId(3);

pub(super) fn sample_entry(index: u64) -> RaftEntry {
    let body = Bytes::from(vec![7; 5_000]);
    let log_id = LogPosition { term: 1, index }.log_id();
    RaftEntry { log_id, payload: EntryPayload::Normal(EntryBatch { timestamp: index, body }) }
}

fn open_writer(disk: &Arc<MemoryDisk>) -> LogWriter {
    let options = WalOptions { segment_bytes: 32 << 10, ..WalOptions::new(1) };
    LogWriter::open(&Executor::Threads, disk.clone(), Path::new("wal"), &options, 1).unwrap()
}

async fn append(writer: &LogWriter, group: GroupId, term: u64, indexes: std::ops::Range<u64>) {
    let entry = |index| RaftEntry { log_id: LogPosition { term, index }.log_id(), ..sample_entry(index) };
    let (entries, tail): (Vec<RaftEntry>, _) = (indexes.map(entry).collect(), writer.group_log(group).tail());
    tail.append(&entries);
    let (sender, written) = tokio::sync::oneshot::channel();
    let completion = CompletionNotifier::CallerChannel(sender);
    assert!(
        writer.command_sender.send(LogCommand::AppendEntries { group, entries, tail, completion }).is_ok()
    );
    written.await.unwrap().unwrap();
}

fn stored_indexes(writer: &LogWriter, group: GroupId) -> (Option<u64>, Vec<u64>) {
    let entries = writer.read_stopped_group_log(group).unwrap();
    (writer.last_purged_index(group), entries.iter().map(|entry| entry.position.index).collect())
}

/// One group's purge is written while another's is still queued, and then the node crashes.
#[tokio::test]
async fn purge_keeps_segments_of_a_purge_that_is_not_written() {
    let (disk, other) = (Arc::new(MemoryDisk::new()), GroupId(4));
    let writer = open_writer(&disk);
    append(&writer, TEST_GROUP, 1, 0..30).await;
    append(&writer, other, 1, 0..2).await;
    {
        let tail = writer.group_log(TEST_GROUP).tail();
        let mut state = tail.lock_state();
        state.purge(LogPosition { term: 1, index: 27 });
        state.unwritten_removal_count += 1;
    }
    writer.group_log(other).purge_unless_retained(LogPosition { term: 1, index: 0 }).await.unwrap();
    wait_until_idle(&writer).await;
    assert_eq!(
        stored_indexes(&open_writer(&Arc::new(disk.durable_copy())), TEST_GROUP),
        (None, (0..30).collect())
    );
}

#[tokio::test]
async fn log_opens_after_the_start_of_a_truncated_range_was_reused() {
    let (disk, other) = (Arc::new(MemoryDisk::new()), GroupId(4));
    let writer = open_writer(&disk);
    append(&writer, TEST_GROUP, 1, 0..20).await;
    append(&writer, other, 1, 0..1).await;
    append(&writer, TEST_GROUP, 1, 20..30).await;
    let (mut log, kept) = (writer.group_log(TEST_GROUP), LogPosition { term: 1, index: 2 });
    log.truncate_after(Some(kept.log_id())).await.unwrap();
    append(&writer, TEST_GROUP, 2, 3..5).await;
    log.purge_unless_retained(kept).await.unwrap();
    wait_until_idle(&writer).await;
    assert_eq!(
        stored_indexes(&open_writer(&Arc::new(disk.durable_copy())), TEST_GROUP),
        (Some(2), vec![3, 4])
    );
}

#[tokio::test]
async fn discarded_log_frees_segments_and_is_not_a_stale_disk() {
    let (disk, busy) = (Arc::new(MemoryDisk::new()), GroupId(4));
    let writer = open_writer(&disk);
    let (mut log, vote) = (writer.group_log(TEST_GROUP), Vote::new(1, 2));
    log.save_vote(&vote).await.unwrap();
    append(&writer, TEST_GROUP, 1, 0..5).await;
    log.save_committed(Some(LogPosition { term: 1, index: 2 }.log_id())).await.unwrap();
    assert_eq!(writer.pinning_groups(0), []);
    for index in 0..200 {
        append(&writer, busy, 1, index..index + 1).await;
        writer.group_log(busy).purge_unless_retained(LogPosition { term: 1, index }).await.unwrap();
    }
    assert_eq!(writer.pinning_groups(0), [TEST_GROUP]);
    let bytes_before = disk.used_bytes();
    writer.discard_stopped_group_log(TEST_GROUP).await.unwrap();
    wait_until_idle(&writer).await;
    assert!(disk.used_bytes() < bytes_before / 4, "{} of {bytes_before}", disk.used_bytes());

    let reopened = open_writer(&Arc::new(disk.durable_copy()));
    assert_eq!(stored_indexes(&reopened, TEST_GROUP), (Some(2), Vec::new()));
    assert_eq!(reopened.group_log(TEST_GROUP).tail().vote(), Some(vote));
    let is_stale = |last_acked_index| {
        let observed = fen_net::ObservedLogState {
            group: TEST_GROUP.0,
            last_acked_term: 1,
            last_acked_index,
            voted_term: 1,
        };
        reopened.witness().describe_missing_log_state(&observed).is_some()
    };
    assert_eq!([4, 5].map(is_stale), [false, true]);
}

/// Waits until earlier commands are complete, including the release of segments that follows a purge.
async fn wait_until_idle(writer: &LogWriter) {
    append(writer, GroupId(9), 1, 0..0).await;
}
