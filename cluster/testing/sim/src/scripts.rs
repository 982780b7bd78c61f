//! Runs the golden scripts on three nodes. Every command goes through the gateway, leaders are killed between
//! lines, and the responses must match those of a single book.
//!
//! Simulated time advances, but the node clocks are frozen at the script's time, so every response has the
//! same timestamp as in the other implementations.

use crate::clients::decode_transfer_status;
use crate::rng::Rng;
use crate::sim_cluster::{SimCluster, SimHost};
use crate::trace::RunTrace;
use fen_api::wire::ledger_server::Ledger;
use fen_api::{records, replies, wire};
use fen_book::loan::command::LoanCommand;
use fen_book::loan::view::LoanView;
use fen_book::{
    Account, AccountFilter, AccountId, AccountWithReservations, BalancesAfterEntry, Command,
    CreateAccountStatus, LoanNumber, QueryFilter, Reply, Timestamp, TimestampedStatus, Transfer, TransferId,
};
use fen_cluster::NodeResourceLimits;
use fen_cluster::gateway::Gateway;
use fen_cluster::shard::ShardMachine;
use fen_raft::GroupId;
use fen_script::Subject;
use fen_script::golden::{self, MismatchAction};
use std::path::Path;
use std::process::ExitCode;
use std::time::Duration;
use tokio::runtime::Runtime;
use tonic::{Code, Request, Response, Status};

/// The only shard.
const ONLY_SHARD: GroupId = GroupId(1);

/// Scripts for which a cluster legitimately responds differently, with the reason.
const SKIPPED_SCRIPTS: &[(&str, &str)] = &[
    ("accounts-in-checking-order.fen", "because accounts in the protocol have no reserved field to set"),
    (
        "product-without-its-account.fen",
        "because a cluster does not store such a product: its loans get `product_not_found`",
    ),
];

/// A simulated cluster as the ledger under test.
struct ClusterUnderTest {
    runtime: Runtime,
    sim_cluster: SimCluster,
    rng: Rng,
    frozen_time: Timestamp,
    /// The node that was killed and not yet restarted.
    killed_node_index: Option<usize>,
}

/// A gateway response. No script request is rejected as a whole.
type ScriptResult<T> = Result<Response<T>, Status>;

impl ClusterUnderTest {
    fn bootstrap(start: Timestamp, seed: u64) -> Self {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_time().start_paused(true).build();
        let runtime = runtime.expect("building the runtime cannot fail");
        let simulated = runtime.block_on(async {
            let limits = NodeResourceLimits {
                log_cache_mb: 1,
                checkpoint_after_log_mb: 1,
                log_segment_mb: 4,
                retained_log_entries: 1,
            };
            let mut sim_cluster = SimCluster::build(seed, 3, 1, limits, RunTrace::start(false));
            sim_cluster.hosts.iter().for_each(|host| host.clock.freeze_at(start.get()));
            sim_cluster.bootstrap().await;
            sim_cluster
        });
        Self {
            runtime,
            sim_cluster: simulated,
            rng: Rng::new(seed, "scripts"),
            frozen_time: start,
            killed_node_index: None,
        }
    }

    fn freeze_clocks(&mut self, clock: u64) {
        self.frozen_time = Timestamp::new(clock);
        self.sim_cluster.hosts.iter().for_each(|host| host.clock.freeze_at(clock));
    }

    /// Retries a call on random nodes until one responds.
    fn call_with_retry<T, F: Future<Output = ScriptResult<T>>>(&mut self, call: impl Fn(Gateway) -> F) -> T {
        let Self { runtime, sim_cluster, rng, .. } = self;
        runtime.block_on(async {
            loop {
                let endpoint = sim_cluster.client_endpoint(rng.random_index(sim_cluster.hosts.len()));
                if let Some(endpoint) = endpoint {
                    match call(endpoint.gateway).await {
                        Ok(response) => return response.into_inner(),
                        Err(status) => {
                            assert!(
                                status.code() != Code::InvalidArgument,
                                "a script request was rejected: {status}"
                            );
                        }
                    }
                }
                tokio::time::sleep(Duration::from_millis(20)).await;
            }
        })
    }

    /// Reads the leader's ledger state.
    fn read_leader_ledger<T: Send + 'static>(
        &mut self,
        query: impl Fn(&mut ShardMachine) -> T + Clone + Send + 'static,
    ) -> T {
        // The leader applies all acknowledged writes before it responds to this lookup.
        self.lookup_accounts(&[AccountId::new(1)]);
        let Self { runtime, sim_cluster, .. } = self;
        runtime.block_on(async {
            loop {
                let mut proposers = sim_cluster.hosts.iter().filter_map(|host| {
                    host.running_node.as_ref()?.0.context().shard_router.proposer(ONLY_SHARD)
                });
                let leader = proposers.find(|proposer| proposer.group().status().is_leader);
                if let Some(leader) = leader
                    && let Ok(value) = leader.group().read_local(query.clone()).await
                {
                    return value;
                }
                tokio::time::sleep(Duration::from_millis(20)).await;
            }
        })
    }

    fn submit_records(
        &mut self,
        kind: wire::PackedRecordKind,
        records: bytes::Bytes,
    ) -> Vec<records::PackedResult> {
        let message = wire::PackedBatch { kind: kind.into(), records };
        let reply = self.call_with_retry(|gateway| {
            let message = message.clone();
            async move { Ledger::submit(&gateway, Request::new(message)).await }
        });
        records::unpack_results(&reply.results).expect("packed results have a valid length")
    }

    fn submit_loans(&mut self, body: &[u8]) -> Reply {
        let command = LoanCommand::decode(body).expect("a script's loan command decodes");
        let message = wire::PackedLoanCommand { command: body.to_vec() };
        let reply = self.call_with_retry(|gateway| {
            let message = message.clone();
            async move { Ledger::loans(&gateway, Request::new(message)).await }
        });
        Reply::Loans(replies::decode_loan_reply(&command, &reply).expect(VALID_RESPONSE_EXPECT_MESSAGE))
    }

    /// Applies the commands that have dedicated response messages.
    fn apply_with_dedicated_rpc(&mut self, command: &Command<'_>) -> Reply {
        match command {
            Command::CreateTransfersWithBalances(events) => {
                let transfers: Vec<_> = events.iter().map(records::encode_transfer_request).collect();
                let reply = self.call_with_retry(|gateway| {
                    let message = wire::CreateTransfersRequest { transfers: transfers.clone() };
                    async move { gateway.create_transfers_with_balances(Request::new(message)).await }
                });
                Reply::Receipts(
                    reply
                        .receipts
                        .iter()
                        .map(replies::decode_transfer_receipt)
                        .collect::<Option<_>>()
                        .expect(VALID_RESPONSE_EXPECT_MESSAGE),
                )
            }
            Command::OpenAccounts(events) => {
                let openings: Vec<_> = events.iter().map(records::encode_account_opening).collect();
                let reply = self.call_with_retry(|gateway| {
                    let message = wire::OpenAccountsRequest { openings: openings.clone() };
                    async move { gateway.open_accounts(Request::new(message)).await }
                });
                Reply::Openings(
                    reply
                        .openings
                        .iter()
                        .map(replies::decode_account_opening_result)
                        .collect::<Option<_>>()
                        .expect(VALID_RESPONSE_EXPECT_MESSAGE),
                )
            }
            Command::SetLimits(events) => {
                let changes: Vec<_> = events.iter().map(records::encode_limit_change).collect();
                let reply = self.call_with_retry(|gateway| {
                    let message = wire::SetOverdraftLimitsRequest { changes: changes.clone() };
                    async move { gateway.set_limits(Request::new(message)).await }
                });
                Reply::Limits(
                    reply
                        .results
                        .iter()
                        .map(replies::decode_limit_change_result)
                        .collect::<Option<_>>()
                        .expect(VALID_RESPONSE_EXPECT_MESSAGE),
                )
            }
            Command::EndChains(events) => {
                let end = |event: &fen_book::ChainEnd| wire::PendingChainResolution {
                    id: records::u128_to_wire(event.id.get()),
                    pending_id: records::u128_to_wire(event.pending_id.get()),
                    flags: u32::from(event.flags.bits()),
                };
                let ends: Vec<_> = events.iter().map(end).collect();
                let reply = self.call_with_retry(|gateway| {
                    let message = wire::ResolvePendingChainsRequest { ends: ends.clone() };
                    async move { gateway.end_chains(Request::new(message)).await }
                });
                Reply::ChainEnds(
                    reply
                        .results
                        .iter()
                        .map(replies::decode_chain_result)
                        .collect::<Option<_>>()
                        .expect(VALID_RESPONSE_EXPECT_MESSAGE),
                )
            }
            Command::Behave(_) | Command::Caller(_) | Command::Unreadable { .. } | Command::Pulse => {
                Reply::Done
            }
            Command::CreateAccounts(_)
            | Command::CreateTransfers(_)
            | Command::Loans(_)
            | Command::Agreements(_)
            | Command::Batch(_) => {
                unreachable!("{command:?} has no dedicated response message")
            }
        }
    }
}

const LEADER_KILLED_COVERAGE_POINT: &str = "leader killed between two script lines";
const VALID_RESPONSE_EXPECT_MESSAGE: &str = "the cluster's response is valid for this release";

impl Subject for ClusterUnderTest {
    fn between_lines(&mut self) {
        let Self { runtime, sim_cluster, rng, .. } = self;
        let down = &mut self.killed_node_index;
        runtime.block_on(async {
            if let Some(index) = down.take() {
                sim_cluster.start(index).await;
            } else if rng.chance(300_000) {
                let is_leader = |host: &SimHost| {
                    let running = host.running_node.as_ref();
                    let proposer =
                        running.and_then(|(node, _)| node.context().shard_router.proposer(ONLY_SHARD));
                    proposer.is_some_and(|proposer| proposer.group().status().is_leader)
                };
                let Some(leader) = sim_cluster.hosts.iter().position(is_leader) else { return };
                sim_cluster.stop(leader, rng.chance(500_000)).await;
                sim_cluster.trace.record_coverage(LEADER_KILLED_COVERAGE_POINT);
                *down = Some(leader);
            }
        });
    }

    fn apply(&mut self, command: &Command<'_>) -> Reply {
        self.freeze_clocks(self.frozen_time.get() + command.timestamp_count() as u64);
        match command {
            Command::CreateAccounts(events) => {
                let results =
                    self.submit_records(wire::PackedRecordKind::Accounts, records::pack_accounts(events));
                let outcome = |result: records::PackedResult| {
                    let status =
                        CreateAccountStatus::from_number(result.status).expect(VALID_RESPONSE_EXPECT_MESSAGE);
                    TimestampedStatus { timestamp: result.timestamp, status }
                };
                Reply::Accounts(results.into_iter().map(outcome).collect())
            }
            Command::CreateTransfers(events) => {
                let results =
                    self.submit_records(wire::PackedRecordKind::Transfers, records::pack_transfers(events));
                let outcome = |result: records::PackedResult| TimestampedStatus {
                    timestamp: result.timestamp,
                    status: decode_transfer_status(result).expect(VALID_RESPONSE_EXPECT_MESSAGE),
                };
                Reply::Transfers(results.into_iter().map(outcome).collect())
            }
            Command::Agreements(_) => unreachable!("scripts only contain transfers and loans"),
            Command::Loans(body) => self.submit_loans(body),
            Command::CreateTransfersWithBalances(_)
            | Command::OpenAccounts(_)
            | Command::SetLimits(_)
            | Command::EndChains(_)
            | Command::Batch(_)
            | Command::Behave(_)
            | Command::Caller(_)
            | Command::Unreadable { .. }
            | Command::Pulse => self.apply_with_dedicated_rpc(command),
        }
    }

    fn tick(&mut self, nanoseconds: u64) {
        self.freeze_clocks(self.frozen_time.get() + nanoseconds);
    }

    fn clock(&self) -> Timestamp {
        self.frozen_time
    }

    fn lookup_accounts(&mut self, ids: &[AccountId]) -> Vec<Option<Account>> {
        let ids: Vec<_> = ids.iter().map(|id| records::u128_to_wire(id.get()).unwrap_or_default()).collect();
        let reply = self.call_with_retry(|gateway| {
            let message = wire::Ids { ids: ids.clone() };
            async move { Ledger::lookup_accounts(&gateway, Request::new(message)).await }
        });
        let account = |found: &wire::FoundAccount| {
            found.account.as_ref().map(|it| records::decode_account(it).expect(VALID_RESPONSE_EXPECT_MESSAGE))
        };
        reply.found.iter().map(account).collect()
    }

    fn lookup_transfers(&mut self, ids: &[TransferId]) -> Vec<Option<Transfer>> {
        let ids: Vec<_> = ids.iter().map(|id| records::u128_to_wire(id.get()).unwrap_or_default()).collect();
        let reply = self.call_with_retry(|gateway| {
            let message = wire::Ids { ids: ids.clone() };
            async move { Ledger::lookup_transfers(&gateway, Request::new(message)).await }
        });
        decode_found_transfers(&reply)
    }

    fn position(&mut self, id: AccountId) -> Option<AccountWithReservations> {
        let reply = self.call_with_retry(|gateway| async move {
            let message =
                wire::AccountWithPendingTransfersRequest { account_id: records::u128_to_wire(id.get()) };
            Ledger::get_position(&gateway, Request::new(message)).await
        });
        records::decode_account_position(&reply).expect(VALID_RESPONSE_EXPECT_MESSAGE)
    }

    fn account_transfers(&mut self, filter: &AccountFilter) -> Vec<Transfer> {
        let reply = self.call_with_retry(|gateway| async move {
            gateway.get_account_transfers(Request::new(records::encode_account_filter(filter))).await
        });
        decode_found_transfers(&reply).into_iter().flatten().collect()
    }

    fn account_balances(&mut self, filter: &AccountFilter) -> Vec<BalancesAfterEntry> {
        let reply = self.call_with_retry(|gateway| async move {
            gateway.get_account_balances(Request::new(records::encode_account_filter(filter))).await
        });
        reply.lines.iter().map(records::decode_balance_history_entry).collect()
    }

    fn query_accounts(&mut self, filter: &QueryFilter) -> Vec<Account> {
        let reply = self.call_with_retry(|gateway| async move {
            Ledger::query_accounts(&gateway, Request::new(records::encode_query_filter(filter))).await
        });
        reply
            .found
            .iter()
            .filter_map(|found| found.account.as_ref())
            .map(|it| records::decode_account(it).expect(VALID_RESPONSE_EXPECT_MESSAGE))
            .collect()
    }

    fn query_transfers(&mut self, filter: &QueryFilter) -> Vec<Transfer> {
        let reply = self.call_with_retry(|gateway| async move {
            Ledger::query_transfers(&gateway, Request::new(records::encode_query_filter(filter))).await
        });
        decode_found_transfers(&reply).into_iter().flatten().collect()
    }

    fn loan(&mut self, id: u128) -> Option<LoanView> {
        self.read_leader_ledger(move |machine| {
            let book = machine.shard().book();
            book.loans().view(LoanNumber(id), book.accounts())
        })
    }

    fn loan_query(&mut self, query: fen_script::LoanQuery) -> fen_script::LoanQueryResult {
        self.read_leader_ledger(move |machine| query.run(machine.shard().book()))
    }

    fn loan_discrepancies(&mut self) -> Vec<String> {
        self.read_leader_ledger(|machine| machine.shard().audit().faults)
    }
}

fn decode_found_transfers(message: &wire::Transfers) -> Vec<Option<Transfer>> {
    let transfer = |found: &wire::FoundTransfer| {
        found.transfer.as_ref().map(|it| records::decode_transfer(it).expect(VALID_RESPONSE_EXPECT_MESSAGE))
    };
    message.found.iter().map(transfer).collect()
}

/// Runs every script and prints the failures.
pub fn run(seed: u64) -> ExitCode {
    let scripts = golden::transfer_script_paths().and_then(|mut all| {
        golden::loan_script_paths().map(|loans| {
            all.extend(loans);
            all
        })
    });
    let scripts = match scripts {
        Ok(scripts) => scripts,
        Err(error) => {
            eprintln!("{error}");
            return ExitCode::from(2);
        }
    };
    let name = |path: &Path| path.file_name().map_or_default(|name| name.to_string_lossy().into_owned());
    let (mut failed, mut kills) = (0_u8, 0);
    for path in &scripts {
        if let Some((_, reason)) = SKIPPED_SCRIPTS.iter().find(|(skipped, _)| *skipped == name(path)) {
            println!("{}: skipped {reason}", name(path));
            continue;
        }
        let mut trace = None;
        let open = |start| {
            let cluster = ClusterUnderTest::bootstrap(start, seed);
            trace = Some(cluster.sim_cluster.trace.clone());
            Box::new(cluster) as Box<dyn Subject>
        };
        if let Err(error) = golden::run_script(path, MismatchAction::ReportError, open) {
            println!("seed {seed}: {error}");
            failed += 1;
        }
        kills +=
            trace.and_then(|trace| trace.summary().3.get(LEADER_KILLED_COVERAGE_POINT).copied()).unwrap_or(0);
    }
    println!(
        "{} scripts on three nodes, seed {seed}: {kills} leaders killed, {failed} failed",
        scripts.len()
    );
    // A run that killed no leader proves little, so it fails too.
    ExitCode::from(u8::from(failed > 0 || kills == 0))
}
