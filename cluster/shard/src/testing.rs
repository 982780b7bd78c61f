//! A shard in memory and sample records, for the tests of this crate and of the crates above it.

#![allow(clippy::unwrap_used, reason = "a test reports failure by panicking")]

use crate::ShardMachine;
use crate::shard_dir::ShardDir;
use bytes::Bytes;
use fen_base::entry_batch::{EntryBatchPacker, PackedCommand};
use fen_book::{Account, AccountId, Amount, Code, LedgerCode, Transfer, TransferFlags, TransferId};
use fen_net::ReleaseVersions;
use fen_raft::{EntryBatch, Executor, LatencyModel, LogPosition, ResponseRecipient, StateMachine as _};
use fen_store::disk::{Disk, MemoryDisk};
use fen_store::disk_space::DiskSpace;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

/// One of the bank's own accounts.
pub const BANK_ACCOUNT: AccountId = AccountId::new((u64::MAX as u128) << 64 | 1);
const CNY_LEDGER: LedgerCode = LedgerCode::new(156);

/// Returns the id of a customer's first account.
pub fn customer_account_id(number: u128) -> AccountId {
    AccountId::new(number << 64 | 1)
}

/// Builds an account without limits.
pub fn sample_account(id: AccountId) -> Account {
    Account { id, ledger: CNY_LEDGER, code: Code::new(1), ..Account::default() }
}

/// Builds a payment from the bank's account.
pub fn sample_bank_payment(id: u128, credit: AccountId, flags: TransferFlags) -> Transfer {
    Transfer {
        id: TransferId::new(id),
        debit_account_id: BANK_ACCOUNT,
        credit_account_id: credit,
        amount: Amount::new(100 + id),
        ledger: CNY_LEDGER,
        code: Code::new(7),
        flags,
        ..Transfer::default()
    }
}

/// A schedule without delays.
struct NoJobDelay;

impl LatencyModel for NoJobDelay {
    fn job_delay(&self, _worker: &str) -> Duration {
        Duration::ZERO
    }
}

/// Creates an empty shard that uses no threads.
pub fn empty_test_machine() -> ShardMachine {
    let disk: Arc<dyn Disk> = Arc::new(MemoryDisk::new());
    let shard_directory = ShardDir::open(disk, PathBuf::from("shards/1")).unwrap();
    let executor = Executor::AsyncRuntimeTasks(Arc::new(NoJobDelay));
    ShardMachine::open(
        1,
        ReleaseVersions::CURRENT.behaviour_version_max,
        executor,
        shard_directory,
        &DiskSpace::default(),
    )
    .unwrap()
}

/// Applies a log entry with one command.
pub fn apply(machine: &mut ShardMachine, index: u64, kind: u16, body: &[u8]) {
    let mut packer = EntryBatchPacker::default();
    packer.add_command(&PackedCommand { kind, body: Bytes::copy_from_slice(body) });
    let time = 1_780_000_000_000_000_000 + index;
    let entry_batch = EntryBatch { timestamp: time, body: packer.finish_with_log_time(time) };
    machine.apply(LogPosition { term: 1, index }, &entry_batch, ResponseRecipient::Discard).unwrap();
}
