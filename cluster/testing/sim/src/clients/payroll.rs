//! Clients that send payment files. They use the production code that reads, validates and executes files,
//! interrupt it between any two requests, and restart it with or without its outcomes file.
//!
//! File execution blocks on its requests, so it runs on its own thread. That thread and the simulated cluster
//! never run at the same time: each waits for the other, so the seed alone determines the run.

use super::{CNY_LEDGER, GatewayCalls, SimClient, SubmittedTransfer, lock_ignoring_poison};
use crate::sim_cluster::first_day;
use fen_api::{payment_files, records, wire};
use fen_book::payment_files::{
    BatchEntry, BatchFile, BatchOperation, BatchProgress, BatchReply, InstructionFilter,
    StandingInstructionListing,
};
use fen_book::{
    Account, AccountId, Amount, BusinessDate, CreateTransferStatus, Timestamp, TimestampedStatus, Transfer,
};
use fen_payments::check::validate_file;
use fen_payments::ids::FileIds;
use fen_payments::item_outcomes::OutcomeFile;
use fen_payments::ledger::{
    BatchLimits, ItemEventBatch, ItemOutcomes, LedgerError, LoanCollectionState, PaymentLedger,
    PendingOutcomes,
};
use fen_payments::open::open;
use fen_payments::outcome::ItemStatus;
use fen_payments::rules::PaymentFileRules;
use fen_payments::run::{FileRun, RunError, RunResult, run};
use fen_terms::Day;
use sha2::{Digest, Sha256};
use std::fmt::Write as _;
use std::path::{Path, PathBuf};
use std::sync::mpsc::{Receiver, Sender, channel};
use std::time::Duration;
use tokio::runtime::Handle;
use tokio::task::JoinHandle;

/// Transfers per command, chosen so that even a small file takes several commands.
const TRANSFERS_PER_COMMAND: usize = 3;
/// Maximum time for which a command can stay in flight after its file was interrupted.
const ABANDONED_COMMAND_TIMEOUT: Duration = Duration::from_secs(4);

/// A completed payment file.
#[derive(Clone, Debug)]
pub struct CompletedPaymentFile {
    /// The file key, which the transfers of its items carry.
    pub file_key: u128,
    /// The number of items.
    pub item_count: u64,
    /// The final progress counters.
    pub progress: BatchProgress,
}

/// A client that sends payment files.
pub struct PayrollClient {
    client: SimClient,
    /// Commands that were still in flight when their file was interrupted.
    orphaned_command_tasks: Vec<JoinHandle<()>>,
}

/// A request from the file execution thread to the ledger, or the thread's final result.
enum PayrollRequest {
    GetBusinessDate,
    FileRegistryCommand(BatchOperation),
    CreateTransfers(Vec<Transfer>),
    ExecutionFinished(Box<Result<RunResult, RunError>>),
}

enum PayrollResponse {
    BusinessDate(Option<BusinessDate>),
    FileRegistryReply(BatchReply),
    TransferOutcomes(ItemOutcomes),
}

/// The file execution thread's end of the channel. If the other end is dropped, execution was interrupted.
struct PayrollChannel {
    requests: Sender<PayrollRequest>,
    responses: Receiver<PayrollResponse>,
}

impl PayrollChannel {
    fn call(&self, request: PayrollRequest) -> Result<PayrollResponse, LedgerError> {
        let interrupted = || {
            LedgerError::from(fen_connection::ConnectionError::Unreachable(
                "file execution was interrupted".to_owned(),
            ))
        };
        self.requests.send(request).map_err(|_| interrupted())?;
        self.responses.recv().map_err(|_| interrupted())
    }
}

fn mismatched_response<T>() -> Result<T, LedgerError> {
    Err(LedgerError::UnexpectedResponse)
}

impl PaymentLedger for PayrollChannel {
    fn business_date(&self) -> Result<Option<BusinessDate>, LedgerError> {
        if let PayrollResponse::BusinessDate(date) = self.call(PayrollRequest::GetBusinessDate)? {
            Ok(date)
        } else {
            mismatched_response()
        }
    }
    fn registry(&self, command: &BatchOperation) -> Result<BatchReply, LedgerError> {
        if let PayrollResponse::FileRegistryReply(reply) =
            self.call(PayrollRequest::FileRegistryCommand(command.clone()))?
        {
            Ok(reply)
        } else {
            mismatched_response()
        }
    }
    fn batches(&self, _message_id: Option<&str>) -> Result<Vec<BatchEntry>, LedgerError> {
        mismatched_response()
    }
    fn batch_limits(&self) -> BatchLimits {
        BatchLimits {
            transfers_max: TRANSFERS_PER_COMMAND,
            loan_events_max: 0,
            linked_transfers_max: 0,
            commands_in_flight_max: 3,
        }
    }
    fn send(
        &self,
        _openings: Vec<Account>,
        work: ItemEventBatch,
    ) -> Result<PendingOutcomes<'_>, LedgerError> {
        let ItemEventBatch::Transfers(transfers) = work else { return mismatched_response() };
        // Commands are sent sequentially, as with a real cluster: this one is sent when its result is
        // awaited.
        Ok(Box::new(move || {
            if let PayrollResponse::TransferOutcomes(responses) =
                self.call(PayrollRequest::CreateTransfers(transfers))?
            {
                Ok(responses)
            } else {
                mismatched_response()
            }
        }))
    }
    fn standing_instructions(
        &self,
        _which: InstructionFilter,
    ) -> Result<StandingInstructionListing, LedgerError> {
        mismatched_response()
    }
    fn execution_timestamps(&self, _ids: &[u128]) -> Result<Vec<Option<Timestamp>>, LedgerError> {
        mismatched_response()
    }
    fn collected(&self, _loan: u128, _events: &[u128]) -> Result<LoanCollectionState, LedgerError> {
        mismatched_response()
    }
    fn available(&self, _account: u128, _loan: u128) -> Result<Option<u128>, LedgerError> {
        mismatched_response()
    }
}

/// The outcomes file of a running payment file. It is stored on the host's disk, because it is not part of
/// the simulated cluster.
struct OutcomesFile(PathBuf);

impl OutcomesFile {
    fn delete(&self) {
        // The file often does not exist yet.
        drop(std::fs::remove_file(&self.0));
    }
}

impl Drop for OutcomesFile {
    fn drop(&mut self) {
        self.delete();
    }
}

fn execute_file(
    channel_end: &PayrollChannel,
    text: &str,
    registry_entry: &BatchEntry,
    outcomes: &Path,
) -> Result<RunResult, RunError> {
    let rules = PaymentFileRules::default();
    let today = Day::from_number(first_day().get()).expect("the first business date is a valid day");
    let job = FileRun { registry_entry, rules: &rules, today, late_arrival: None };
    let mut spool = OutcomeFile::open(outcomes)?;
    run(channel_end, &job, open(text.as_bytes(), &rules)?.as_mut(), &mut spool, &mut |_| {})
}

impl PayrollClient {
    /// Creates a client that has sent no files.
    pub fn new(client: SimClient) -> Self {
        Self { client, orphaned_command_tasks: Vec::new() }
    }

    /// Sends the given number of files sequentially. Each is resubmitted once after it completes.
    pub async fn run(mut self, files: u64) {
        for number in 0..files {
            let pause = self.client.rng.random_duration(0, 5_000);
            tokio::time::sleep(pause).await;
            self.send(&format!("file {number} of {}", self.client.client_number)).await;
        }
        for orphaned in self.orphaned_command_tasks {
            // No caller is waiting for the result, so ignore it.
            drop(orphaned.await);
        }
    }

    fn generate_csv(&mut self) -> String {
        let mut text = "id,act,debit_account,credit_account,amount,currency\n".to_owned();
        for item in 0..self.client.rng.between(1, 12) {
            let payee = self.client.random_customer();
            let payer = if self.client.rng.chance(300_000) {
                super::BANK_ACCOUNT
            } else {
                self.client.random_customer()
            };
            let amount = self.client.rng.between(1, 300);
            writeln!(text, "{item},transfer,{},{},{amount}.0,CNY", payer.get(), payee.get())
                .expect("writing to a string cannot fail");
        }
        text
    }

    async fn send(&mut self, message_id: &str) {
        let text = self.generate_csv();
        let rules = PaymentFileRules::default();
        let checked =
            open(text.as_bytes(), &rules).and_then(|mut source| validate_file(source.as_mut(), &mut |_| {}));
        let checked = checked.expect("the generated file is valid");
        let file = BatchFile {
            key: FileIds::new("the town", message_id).key(),
            message_id: message_id.to_owned(),
            initiator: "the town".to_owned(),
            format: checked.format.name().to_owned(),
            content: Sha256::digest(text.as_bytes()).into(),
            items: checked.item_count,
            sum: Amount::new(checked.total_minor_units),
            ledger: CNY_LEDGER,
            submitted_by: "a client".to_owned(),
            ..BatchFile::default()
        };
        let name = format!("fen-sim-{}-{:x}", std::process::id(), file.key);
        let outcomes = OutcomesFile(std::env::temp_dir().join(name));
        let first = self.run_to_completion(&file, &text, &outcomes).await;
        outcomes.delete();
        let resubmitted = self.run_to_completion(&file, &text, &outcomes).await;
        if first != resubmitted {
            let message =
                format!("{message_id} finished with {first:?}, but with {resubmitted:?} when resubmitted");
            self.client.context.trace.record_failure(&message);
        }
        let done = CompletedPaymentFile { file_key: file.key, item_count: file.items, progress: first };
        lock_ignoring_poison(&self.client.context.history).completed_payment_files.push(done);
    }

    /// Registers and executes the file, restarting after each interruption until it completes.
    async fn run_to_completion(
        &mut self,
        file: &BatchFile,
        text: &str,
        outcomes: &OutcomesFile,
    ) -> BatchProgress {
        loop {
            let registered = self.registry(&BatchOperation::Enter(Box::new(file.clone()))).await;
            let Some(entry) = registered.entry else {
                self.client.context.trace.record_failure(&format!(
                    "the payment file was not registered: {}",
                    registered.outcome.status
                ));
                return std::future::pending().await;
            };
            match self.execute_file(text, *entry, &outcomes.0).await {
                Some(Ok(finished)) if finished.state.has_ended() => {
                    self.client.context.trace.record_coverage("payment file completed");
                    return finished.progress;
                }
                Some(finished) => self
                    .client
                    .context
                    .trace
                    .record_failure(&format!("the payment file ended unexpectedly: {finished:?}")),
                None => {
                    self.client.context.trace.record_coverage("payment file interrupted");
                    if self.client.rng.chance(500_000) {
                        outcomes.delete();
                    }
                }
            }
        }
    }

    /// Serves the requests of a file execution until it completes. Returns `None` if it is interrupted first.
    async fn execute_file(
        &mut self,
        text: &str,
        entry: BatchEntry,
        outcomes: &Path,
    ) -> Option<Result<RunResult, RunError>> {
        let (request_sender, requests) = channel();
        let (response_sender, responses) = channel();
        let (text, outcomes, clock) = (text.to_owned(), outcomes.to_owned(), Handle::current());
        let thread = std::thread::spawn(move || {
            // The thread uses the simulated cluster's clock.
            let _runtime_guard = clock.enter();
            let channel_end = PayrollChannel { requests: request_sender, responses };
            let result = execute_file(&channel_end, &text, &entry, &outcomes);
            // There is no receiver if execution was interrupted.
            drop(channel_end.requests.send(PayrollRequest::ExecutionFinished(Box::new(result))));
        });
        let interrupt_after =
            if self.client.rng.chance(600_000) { self.client.rng.between(1, 6) } else { u64::MAX };
        let mut request_count = 0;
        let result = loop {
            request_count += 1;
            let response = match requests.recv() {
                Ok(PayrollRequest::ExecutionFinished(result)) => break Some(*result),
                Ok(PayrollRequest::CreateTransfers(transfers)) if request_count > interrupt_after => {
                    self.submit_abandoned_command(transfers);
                    break None;
                }
                Ok(_) if request_count > interrupt_after => break None,
                Ok(PayrollRequest::GetBusinessDate) => {
                    PayrollResponse::BusinessDate(self.fetch_business_date().await)
                }
                Ok(PayrollRequest::FileRegistryCommand(command)) => {
                    PayrollResponse::FileRegistryReply(self.registry(&command).await)
                }
                Ok(PayrollRequest::CreateTransfers(transfers)) => {
                    PayrollResponse::TransferOutcomes(self.submit_transfers(transfers).await)
                }
                Err(_disconnected) => break None,
            };
            drop(response_sender.send(response));
        };
        drop(response_sender);
        drop(requests);
        // A panic in the thread has already been reported.
        drop(thread.join());
        result
    }

    async fn fetch_business_date(&mut self) -> Option<BusinessDate> {
        let request = wire::PaymentFileQuery {
            after: records::u128_to_wire(u128::MAX),
            ..wire::PaymentFileQuery::default()
        };
        let list = self
            .client
            .call_with_retry(|endpoint| {
                let request = request.clone();
                async move { endpoint.gateway.list_batches(request).await }
            })
            .await;
        list.business_date.map(BusinessDate::new)
    }

    async fn registry(&mut self, command: &BatchOperation) -> BatchReply {
        let message = payment_files::encode_payment_file_command(command);
        let reply = self
            .client
            .call_with_retry(|endpoint| {
                let message = message.clone();
                async move { endpoint.gateway.submit_batch_command(message).await }
            })
            .await;
        payment_files::decode_payment_file_reply(reply)
            .expect("the registry's reply is valid for this release")
    }

    /// Submits one command of the file. Its transfers go into the history like any other client's; a
    /// resubmitted transfer reuses its original entry.
    async fn submit_transfers(&mut self, transfers: Vec<Transfer>) -> ItemOutcomes {
        let indices = self.record_transfers(&transfers);
        let message = pack_batch(&transfers);
        let reply = self
            .client
            .call_with_retry(|endpoint| {
                let message = message.clone();
                async move { endpoint.gateway.submit_packed(message).await }
            })
            .await;
        let results = records::unpack_results(&reply.results).unwrap_or_default();
        let responded_ms = self.client.context.trace.elapsed_ms();
        let mut history = lock_ignoring_poison(&self.client.context.history);
        for (index, result) in indices.iter().zip(&results) {
            history.transfers[*index].response.get_or_insert((responded_ms, *result));
        }
        drop(history);
        let status = |number| CreateTransferStatus::from_number(number).map(ItemStatus::Transfer);
        let outcome = |result: &records::PackedResult| {
            Some(TimestampedStatus { timestamp: result.timestamp, status: status(result.status)? })
        };
        let responses: Option<ItemOutcomes> = results.iter().map(outcome).collect();
        responses.expect("the cluster returns only statuses known to this release")
    }

    /// Records the transfers in the history and returns their indices.
    fn record_transfers(&self, transfers: &[Transfer]) -> Vec<usize> {
        let requested_at_ms = self.client.context.trace.elapsed_ms();
        let mut history = lock_ignoring_poison(&self.client.context.history);
        let mut index_of = |transfer: &Transfer| {
            let existing =
                history.transfers.iter().position(|submitted| submitted.transfer.id == transfer.id);
            existing.unwrap_or_else(|| {
                let index = history.transfers.len();
                let linked_chain_indices = index..index + 1;
                history.transfers.push(SubmittedTransfer {
                    transfer: *transfer,
                    requested_at_ms,
                    response: None,
                    linked_chain_indices,
                });
                index
            })
        };
        transfers.iter().map(&mut index_of).collect()
    }

    /// Simulates a last command that may still be in flight when the file is interrupted.
    fn submit_abandoned_command(&mut self, transfers: Vec<Transfer>) {
        let node = self.client.rng.random_index(lock_ignoring_poison(&self.client.context.endpoints).len());
        let endpoint = lock_ignoring_poison(&self.client.context.endpoints)[node].clone();
        let Some(endpoint) = endpoint.filter(|_| self.client.rng.chance(700_000)) else { return };
        self.record_transfers(&transfers);
        self.client.context.trace.record_coverage("payment file command delayed");
        self.orphaned_command_tasks.push(tokio::spawn(async move {
            let call = endpoint.gateway.submit_packed(pack_batch(&transfers));
            tokio::select! {
                biased;
                () = endpoint.node_lifetime.wait_until_ended() => {}
                _result = tokio::time::timeout(ABANDONED_COMMAND_TIMEOUT, call) => {}
            }
        }));
    }
}

fn pack_batch(transfers: &[Transfer]) -> wire::PackedBatch {
    let records = records::pack_transfers(transfers);
    wire::PackedBatch { kind: wire::PackedRecordKind::Transfers.into(), records }
}

impl SimClient {
    /// Returns a random customer account on any shard.
    fn random_customer(&mut self) -> AccountId {
        let shard = self.rng.random_index(self.context.accounts_by_shard.len());
        self.random_account_on_shard(shard)
    }
}
