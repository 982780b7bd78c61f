//! The golden scripts on three nodes: every command goes through the gateway, leaders are killed between lines, and the
//! answers are those of one book.
//!
//! The simulated cluster's time runs, but the nodes' clocks stand where the script says, so that every answer bears the same stamp
//! as everywhere else.

use crate::clients::status_of;
use crate::dice::Dice;
use crate::sim_cluster::{NodePlace, SimCluster};
use crate::story::Story;
use fen_api::wire::ledger_server::Ledger;
use fen_api::{answers, records, wire};
use fen_book::loan::command::LoanCommand;
use fen_book::loan::view::LoanView;
use fen_book::{
    Account, AccountFilter, AccountId, BalanceLine, Command, CreateAccountStatus, Outcome, Position,
    QueryFilter, Reply, Stamp, Transfer, TransferId,
};
use fen_cluster::Limits;
use fen_cluster::gateway::Gateway;
use fen_cluster::shard::ShardMachine;
use fen_raft::GroupId;
use fen_script::Subject;
use fen_script::golden::{self, Blessing};
use std::path::Path;
use std::process::ExitCode;
use std::time::Duration;
use tokio::runtime::Runtime;
use tonic::{Code, Request, Response, Status};

/// The only shard.
const SHARD: GroupId = GroupId(1);

/// Scripts that a cluster answers otherwise, and why that is right.
const APART: &[(&str, &str)] = &[
    (
        "accounts-in-checking-order.fen",
        "for the protocol's accounts have no reserved field that could be set",
    ),
    (
        "product-without-its-account.fen",
        "for a cluster does not keep such a product: its loans are told `product_not_found`",
    ),
];

/// A simulated cluster as a form of the ledger.
struct Cluster {
    runtime: Runtime,
    simulated: SimCluster,
    dice: Dice,
    clock: Stamp,
    /// Who was killed and not started yet.
    down: Option<usize>,
}

/// An answer of the gateway; nothing that a script asks is refused as a whole.
type ScriptAnswer<T> = Result<Response<T>, Status>;

impl Cluster {
    fn found(start: Stamp, seed: u64) -> Self {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_time().start_paused(true).build();
        let runtime = runtime.expect("a runtime needs nothing");
        let simulated = runtime.block_on(async {
            let limits = Limits { cache_mb: 1, replay_mb: 1, segment_mb: 4, kept_entries: 1 };
            let mut sim_cluster = SimCluster::build(seed, 3, 1, limits, Story::begin(false));
            sim_cluster.places.iter().for_each(|place| place.clock.stand_at(start.get()));
            sim_cluster.found().await;
            sim_cluster
        });
        Self { runtime, simulated, dice: Dice::new(seed, "scripts"), clock: start, down: None }
    }

    fn stand_at(&mut self, clock: u64) {
        self.clock = Stamp::new(clock);
        self.simulated.places.iter().for_each(|place| place.clock.stand_at(clock));
    }

    /// Asks one node after another until one answers.
    fn ask<T, F: Future<Output = ScriptAnswer<T>>>(&mut self, call: impl Fn(Gateway) -> F) -> T {
        let Self { runtime, simulated, dice, .. } = self;
        runtime.block_on(async {
            loop {
                let counter = simulated.counter(dice.index(simulated.places.len()));
                if let Some(counter) = counter {
                    match call(counter.gateway).await {
                        Ok(answer) => return answer.into_inner(),
                        Err(status) => {
                            assert!(status.code() != Code::InvalidArgument, "a script is refused: {status}");
                        }
                    }
                }
                tokio::time::sleep(Duration::from_millis(20)).await;
            }
        })
    }

    /// Looks into the leader's books.
    fn peek<T: Send + 'static>(
        &mut self,
        look: impl Fn(&mut ShardMachine) -> T + Clone + Send + 'static,
    ) -> T {
        // The leader has applied all that was answered before it answers this.
        self.lookup_accounts(&[AccountId::new(1)]);
        let Self { runtime, simulated, .. } = self;
        runtime.block_on(async {
            loop {
                let mut tellers = simulated
                    .places
                    .iter()
                    .filter_map(|place| place.running.as_ref()?.0.office().router.proposer(SHARD));
                let leader = tellers.find(|proposer| proposer.group().status().leads);
                if let Some(leader) = leader
                    && let Ok(seen) = leader.group().peek(look.clone()).await
                {
                    return seen;
                }
                tokio::time::sleep(Duration::from_millis(20)).await;
            }
        })
    }

    fn records(&mut self, kind: wire::RecordKind, records: bytes::Bytes) -> Vec<records::PackedResult> {
        let message = wire::PackedBatch { kind: kind.into(), records };
        let reply = self.ask(|gateway| {
            let message = message.clone();
            async move { Ledger::submit(&gateway, Request::new(message)).await }
        });
        records::unpack_results(&reply.results).expect("results have their size")
    }

    fn lend(&mut self, body: &[u8]) -> Reply {
        let command = LoanCommand::decode(body).expect("a script's loan command is one");
        let message = wire::LoanBatch { command: body.to_vec() };
        let reply = self.ask(|gateway| {
            let message = message.clone();
            async move { Ledger::loans(&gateway, Request::new(message)).await }
        });
        Reply::Loans(answers::loan_reply(&command, &reply).expect(KNOWN))
    }

    /// The commands whose answers have messages of their own.
    fn rarer(&mut self, command: &Command<'_>) -> Reply {
        match command {
            Command::CreateTransfersWithBalances(events) => {
                let transfers: Vec<_> = events.iter().map(records::transfer_message).collect();
                let reply = self.ask(|gateway| {
                    let message = wire::CreateTransfersRequest { transfers: transfers.clone() };
                    async move { gateway.create_transfers_with_balances(Request::new(message)).await }
                });
                Reply::Receipts(
                    reply.receipts.iter().map(answers::receipt).collect::<Option<_>>().expect(KNOWN),
                )
            }
            Command::OpenAccounts(events) => {
                let openings: Vec<_> = events.iter().map(records::opening_message).collect();
                let reply = self.ask(|gateway| {
                    let message = wire::OpenAccountsRequest { openings: openings.clone() };
                    async move { gateway.open_accounts(Request::new(message)).await }
                });
                Reply::Openings(
                    reply.openings.iter().map(answers::opening).collect::<Option<_>>().expect(KNOWN),
                )
            }
            Command::SetLimits(events) => {
                let change = |event: &fen_book::LimitChange| wire::LimitChange {
                    account_id: records::halves(event.account_id.get()),
                    limit: records::halves(event.limit.get()),
                };
                let changes: Vec<_> = events.iter().map(change).collect();
                let reply = self.ask(|gateway| {
                    let message = wire::SetLimitsRequest { changes: changes.clone() };
                    async move { gateway.set_limits(Request::new(message)).await }
                });
                Reply::Limits(reply.results.iter().map(answers::limit).collect::<Option<_>>().expect(KNOWN))
            }
            Command::EndChains(events) => {
                let end = |event: &fen_book::ChainEnd| wire::ChainEnd {
                    id: records::halves(event.id.get()),
                    pending_id: records::halves(event.pending_id.get()),
                    flags: u32::from(event.flags.bits()),
                };
                let ends: Vec<_> = events.iter().map(end).collect();
                let reply = self.ask(|gateway| {
                    let message = wire::EndChainsRequest { ends: ends.clone() };
                    async move { gateway.end_chains(Request::new(message)).await }
                });
                Reply::ChainEnds(
                    reply.results.iter().map(answers::chain).collect::<Option<_>>().expect(KNOWN),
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
                unreachable!("{command:?} is not a rare command")
            }
        }
    }
}

const KILLED: &str = "a leader was killed between two lines";
const KNOWN: &str = "a cluster answers in words of this release";

impl Subject for Cluster {
    fn between_lines(&mut self) {
        let Self { runtime, simulated, dice, .. } = self;
        let down = &mut self.down;
        runtime.block_on(async {
            if let Some(index) = down.take() {
                simulated.start(index).await;
            } else if dice.happens(300_000) {
                let leads = |place: &NodePlace| {
                    let running = place.running.as_ref();
                    let proposer = running.and_then(|(node, _)| node.office().router.proposer(SHARD));
                    proposer.is_some_and(|proposer| proposer.group().status().leads)
                };
                let Some(leader) = simulated.places.iter().position(leads) else { return };
                simulated.stop(leader, dice.happens(500_000)).await;
                simulated.story.mark(KILLED);
                *down = Some(leader);
            }
        });
    }

    fn apply(&mut self, command: &Command<'_>) -> Reply {
        self.stand_at(self.clock.get() + command.stamp_count() as u64);
        match command {
            Command::CreateAccounts(events) => {
                let results = self.records(wire::RecordKind::Accounts, records::pack_accounts(events));
                let outcome = |result: records::PackedResult| {
                    let status = CreateAccountStatus::from_number(result.status).expect(KNOWN);
                    Outcome { timestamp: result.timestamp, status }
                };
                Reply::Accounts(results.into_iter().map(outcome).collect())
            }
            Command::CreateTransfers(events) => {
                let results = self.records(wire::RecordKind::Transfers, records::pack_transfers(events));
                let outcome = |result: records::PackedResult| Outcome {
                    timestamp: result.timestamp,
                    status: status_of(result).expect(KNOWN),
                };
                Reply::Transfers(results.into_iter().map(outcome).collect())
            }
            Command::Agreements(_) => unreachable!("scripts tell of transfers and loans"),
            Command::Loans(body) => self.lend(body),
            Command::CreateTransfersWithBalances(_)
            | Command::OpenAccounts(_)
            | Command::SetLimits(_)
            | Command::EndChains(_)
            | Command::Batch(_)
            | Command::Behave(_)
            | Command::Caller(_)
            | Command::Unreadable { .. }
            | Command::Pulse => self.rarer(command),
        }
    }

    fn tick(&mut self, nanoseconds: u64) {
        self.stand_at(self.clock.get() + nanoseconds);
    }

    fn clock(&self) -> Stamp {
        self.clock
    }

    fn lookup_accounts(&mut self, ids: &[AccountId]) -> Vec<Option<Account>> {
        let ids: Vec<_> = ids.iter().map(|id| records::halves(id.get()).unwrap_or_default()).collect();
        let reply = self.ask(|gateway| {
            let message = wire::Ids { ids: ids.clone() };
            async move { Ledger::lookup_accounts(&gateway, Request::new(message)).await }
        });
        let account =
            |found: &wire::FoundAccount| found.account.as_ref().map(|it| records::account(it).expect(KNOWN));
        reply.found.iter().map(account).collect()
    }

    fn lookup_transfers(&mut self, ids: &[TransferId]) -> Vec<Option<Transfer>> {
        let ids: Vec<_> = ids.iter().map(|id| records::halves(id.get()).unwrap_or_default()).collect();
        let reply = self.ask(|gateway| {
            let message = wire::Ids { ids: ids.clone() };
            async move { Ledger::lookup_transfers(&gateway, Request::new(message)).await }
        });
        transfers(&reply)
    }

    fn position(&mut self, id: AccountId) -> Option<Position> {
        let reply = self.ask(|gateway| async move {
            let message = wire::PositionRequest { account_id: records::halves(id.get()) };
            Ledger::get_position(&gateway, Request::new(message)).await
        });
        records::position(&reply).expect(KNOWN)
    }

    fn account_transfers(&mut self, filter: &AccountFilter) -> Vec<Transfer> {
        let reply = self.ask(|gateway| async move {
            gateway.get_account_transfers(Request::new(records::account_filter_message(filter))).await
        });
        transfers(&reply).into_iter().flatten().collect()
    }

    fn account_balances(&mut self, filter: &AccountFilter) -> Vec<BalanceLine> {
        let reply = self.ask(|gateway| async move {
            gateway.get_account_balances(Request::new(records::account_filter_message(filter))).await
        });
        reply.lines.iter().map(records::balance_line).collect()
    }

    fn query_accounts(&mut self, filter: &QueryFilter) -> Vec<Account> {
        let reply = self.ask(|gateway| async move {
            Ledger::query_accounts(&gateway, Request::new(records::query_filter_message(filter))).await
        });
        reply
            .found
            .iter()
            .filter_map(|found| found.account.as_ref())
            .map(|it| records::account(it).expect(KNOWN))
            .collect()
    }

    fn query_transfers(&mut self, filter: &QueryFilter) -> Vec<Transfer> {
        let reply = self.ask(|gateway| async move {
            Ledger::query_transfers(&gateway, Request::new(records::query_filter_message(filter))).await
        });
        transfers(&reply).into_iter().flatten().collect()
    }

    fn loan(&mut self, id: u128) -> Option<LoanView> {
        self.peek(move |machine| {
            let book = machine.shard().book();
            book.loans().view(id, book.accounts())
        })
    }

    fn loan_faults(&mut self) -> Vec<String> {
        self.peek(|machine| machine.shard().audit().faults)
    }
}

fn transfers(message: &wire::Transfers) -> Vec<Option<Transfer>> {
    let transfer =
        |found: &wire::FoundTransfer| found.transfer.as_ref().map(|it| records::transfer(it).expect(KNOWN));
    message.found.iter().map(transfer).collect()
}

/// Runs every script, and prints what is wrong.
pub fn run(seed: u64) -> ExitCode {
    let stories = golden::all().and_then(|mut all| {
        golden::loans().map(|loans| {
            all.extend(loans);
            all
        })
    });
    let stories = match stories {
        Ok(stories) => stories,
        Err(error) => {
            eprintln!("{error}");
            return ExitCode::from(2);
        }
    };
    let name =
        |path: &Path| path.file_name().map(|name| name.to_string_lossy().into_owned()).unwrap_or_default();
    let (mut wrong, mut kills) = (0_u8, 0);
    for path in &stories {
        if let Some((_, why)) = APART.iter().find(|(apart, _)| *apart == name(path)) {
            println!("{}: not here, {why}", name(path));
            continue;
        }
        let mut story = None;
        let open = |start| {
            let cluster = Cluster::found(start, seed);
            story = Some(cluster.simulated.story.clone());
            Box::new(cluster) as Box<dyn Subject>
        };
        if let Err(error) = golden::script(path, Blessing::Check, open) {
            println!("seed {seed}: {error}");
            wrong += 1;
        }
        kills += story.and_then(|story| story.end().3.get(KILLED).copied()).unwrap_or(0);
    }
    println!("{} scripts on three nodes, seed {seed}: {kills} leaders killed, {wrong} wrong", stories.len());
    // Without a killed leader it would have shown little.
    ExitCode::from(u8::from(wrong > 0 || kills == 0))
}
