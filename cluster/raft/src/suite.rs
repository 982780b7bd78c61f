//! Runs the Raft library's storage test suite against our log and state machine adapter, on an in-memory
//! disk.

use crate::adapter::StateMachineAdapter;
use crate::executor::Executor;
use crate::log::GroupLog;
use crate::log_writer::LogWriter;
use crate::state_machine::{
    CheckpointProgress, ResponseRecipient, SnapshotMetadata, StateMachine, StateSnapshot,
};
use crate::types::{EntryBatch, GroupId, LogPosition, MachineResponse, RaftTypes};
use bytes::Bytes;
use fen_store::disk::MemoryDisk;
use fen_store::wal::WalOptions;
use openraft::StorageError;
use openraft::testing::log::{StoreBuilder, Suite};
use std::io;
use std::path::Path;
use std::sync::Arc;

/// A state machine that stores only its last snapshot.
#[derive(Default)]
struct NoOpStateMachine(Option<StateSnapshot>);

impl StateMachine for NoOpStateMachine {
    fn meta(&self) -> SnapshotMetadata {
        SnapshotMetadata::default()
    }
    fn apply(
        &mut self,
        _position: LogPosition,
        _entry_batch: &EntryBatch,
        _audience: ResponseRecipient,
    ) -> io::Result<MachineResponse> {
        Ok(MachineResponse::default())
    }
    fn checkpoint(&mut self, mark: SnapshotMetadata) -> io::Result<CheckpointProgress> {
        let state_snapshot = StateSnapshot { meta: mark, content: Arc::new(Bytes::new()) };
        self.0 = Some(state_snapshot.clone());
        Ok(CheckpointProgress::Complete(state_snapshot))
    }
    fn state_snapshot(&mut self) -> io::Result<Option<StateSnapshot>> {
        Ok(self.0.clone())
    }
    fn install(&mut self, state_snapshot: StateSnapshot) -> io::Result<()> {
        self.0 = Some(state_snapshot);
        Ok(())
    }
}

struct FreshStoreBuilder;

impl StoreBuilder<RaftTypes, GroupLog, StateMachineAdapter, LogWriter> for FreshStoreBuilder {
    async fn build(&self) -> Result<(LogWriter, GroupLog, StateMachineAdapter), StorageError<RaftTypes>> {
        // A one-byte cache forces all durable entries to be read back from disk.
        let options = WalOptions { segment_bytes: 2 << 20, staging_bytes: 1 << 20, ..WalOptions::new(1) };
        let log_writer =
            LogWriter::open(&Executor::Threads, Arc::new(MemoryDisk::new()), Path::new("wal"), &options, 1)
                .unwrap();
        let log = log_writer.group_log(GroupId(3));
        let (adapter, _handle) = StateMachineAdapter::start(
            &Executor::Threads,
            "machine",
            Box::new(NoOpStateMachine::default()),
            Arc::default(),
        )
        .unwrap();
        Ok((log_writer, log, adapter))
    }
}

#[test]
fn openraft_storage_suite_passes() {
    let runtime = tokio::runtime::Builder::new_multi_thread().worker_threads(2).enable_all().build().unwrap();
    runtime.block_on(Suite::test_all(FreshStoreBuilder)).unwrap();
}
