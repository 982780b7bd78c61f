//! A command that fails an assertion on every member of its shard, on three nodes: within a minute all other customers go on, its sender
//! hears that it failed, and a restart and a new member behind it pass it over as well.
//!
//! The failure is planted in the book ([`fen_book::planted`]), so the panics that are printed belong to it.

use crate::oracle;
use crate::sim_cluster::{SimCluster, address};
use crate::story::Story;
use fen_api::wire::cluster_server::Cluster;
use fen_api::wire::ledger_server::Ledger;
use fen_api::{records, wire};
use fen_book::loan::command::LoanCommand;
use fen_book::loan::order::{LoanAct, LoanOrder, Opening};
use fen_book::loan::product::{Product, StatedTerms};
use fen_book::planted::{plant, plant_arrival};
use fen_book::{
    Account, AccountId, Amount, BusinessDate, Code, CreateTransferStatus, LedgerCode, Transfer, TransferId,
};
use fen_cluster::Limits;
use fen_cluster::gateway::Gateway;
use fen_terms::{Day, Percent, Period, PeriodUnit, Rate};
use std::process::ExitCode;
use std::time::Duration;
use tokio::time::Instant;
use tonic::{Code as RpcCode, Request, Response, Status};

/// Others wait no longer than this.
const PATIENCE: Duration = Duration::from_mins(1);
const PAUSE: Duration = Duration::from_millis(50);
const CNY: LedgerCode = LedgerCode::new(156);
/// What fails: a payment, and a loan at the end of its day.
const PAYMENT: u128 = 0xfa11_0010;
const LOAN: u128 = 0xfa11_0011;
/// Payments of which some fail at their payees' shards, and their payees.
const BETWEEN: u128 = 0xfa11_1000;
const PAYEES: u128 = 4;
/// Payments that are made beside the one that fails, and as many again behind it.
const PAYMENTS: u128 = 20;

struct Town {
    simulated: SimCluster,
}

impl Town {
    /// Asks one node after another until one answers, or says that it never will.
    async fn ask<T, F>(&self, call: impl Fn(Gateway) -> F) -> Result<T, String>
    where
        F: Future<Output = Result<Response<T>, Status>>,
    {
        let begun = Instant::now();
        for turn in 0.. {
            let answer = match self.simulated.counter(turn % self.simulated.places.len()) {
                Some(counter) => call(counter.gateway).await,
                None => Err(Status::unavailable("it does not run")),
            };
            match answer {
                Ok(answer) => return Ok(answer.into_inner()),
                Err(status) if status.code() == RpcCode::InvalidArgument => {
                    return Err(status.message().to_owned());
                }
                Err(status) if begun.elapsed() > PATIENCE => return Err(format!("nobody answers: {status}")),
                Err(_later) => tokio::time::sleep(PAUSE).await,
            }
        }
        Err("nobody was asked".to_owned())
    }

    async fn records(&self, kind: wire::RecordKind, records: bytes::Bytes) -> Result<Vec<u16>, String> {
        let message = wire::PackedBatch { kind: kind.into(), records };
        let reply = self.ask(|gateway| {
            let message = message.clone();
            async move { Ledger::submit(&gateway, Request::new(message)).await }
        });
        let results = records::unpack_results(&reply.await?.results).ok_or("results have another size")?;
        Ok(results.into_iter().map(|result| result.status).collect())
    }

    async fn pay(&self, id: u128) -> Result<(), String> {
        match self.transfer(id, 2).await? {
            status if is_paid(status) => Ok(()),
            other => Err(format!("payment {id} has status {other}")),
        }
    }

    /// The status of a payment from the first account to another one.
    async fn transfer(&self, id: u128, payee: u128) -> Result<u16, String> {
        let transfer = Transfer {
            id: TransferId::new(id),
            debit_account_id: account(1).id,
            credit_account_id: account(payee).id,
            amount: Amount::new(1),
            ledger: CNY,
            code: Code::new(1),
            ..Transfer::default()
        };
        match self.records(wire::RecordKind::Transfers, records::pack_transfers(&[transfer])).await?[..] {
            [status] => Ok(status),
            ref other => Err(format!("payment {id} has statuses {other:?}")),
        }
    }

    async fn lend(&self, command: &LoanCommand) -> Result<wire::LoanReply, String> {
        let message = wire::LoanBatch { command: command.encode() };
        self.ask(|gateway| {
            let message = message.clone();
            async move { Ledger::loans(&gateway, Request::new(message)).await }
        })
        .await
    }

    /// All members' books are right and the same, and these commands are listed.
    async fn is_right(&self, members: usize, passed_over: &[&str]) -> Result<(), String> {
        let begun = Instant::now();
        loop {
            let verified =
                self.ask(|gateway| async move { gateway.verify(Request::new(wire::VerifyRequest {})).await });
            let verified = verified.await?;
            let mut listed: Vec<&str> =
                verified.passed_over.iter().map(|listed| listed.op.as_str()).collect();
            // Its sender may have asked a second leader before the first entry was listed.
            listed.dedup();
            let faults = oracle::faults_of(&verified);
            if faults.is_empty() && verified.members.len() == members && listed == passed_over {
                return Ok(());
            }
            if begun.elapsed() > PATIENCE {
                return Err(format!("{} members, {listed:?} listed, {faults:?}", verified.members.len()));
            }
            tokio::time::sleep(PAUSE).await;
        }
    }
}

/// It exists where a leader had taken it and did not live to say so.
fn is_paid(status: u16) -> bool {
    status == 0 || status == CreateTransferStatus::Exists.number()
}

fn account(number: u128) -> Account {
    Account { id: AccountId::new(number << 64 | 1), ledger: CNY, code: Code::new(1), ..Account::default() }
}

fn date(text: &str) -> BusinessDate {
    BusinessDate::new(Day::parse(text).map_or(0, Day::number))
}

/// One payment fails while others are under way.
async fn a_payment_fails(town: &Town) -> Result<(), String> {
    plant(PAYMENT);
    let begun = Instant::now();
    let others = async {
        for id in 1..=PAYMENTS {
            town.pay(id).await?;
        }
        Ok::<(), String>(())
    };
    let (failed, others) = tokio::join!(town.pay(PAYMENT), others);
    others?;
    if begun.elapsed() > PATIENCE {
        return Err("others waited for more than a minute".to_owned());
    }
    match failed {
        Err(reason) if reason.contains("a planted failure") => {}
        other => return Err(format!("the sender heard {other:?}")),
    }
    town.is_right(3, &["create_transfers"]).await
}

/// A loan fails when its day is closed: the day ends for the other one.
async fn a_day_ends_without_one_loan(town: &Town) -> Result<(), String> {
    let terms = StatedTerms {
        rate: Percent::parse("12").map(Rate::annual),
        periods: Some(2),
        period: Some(Period { unit: PeriodUnit::Month, every: 1 }),
        ..StatedTerms::default()
    };
    let product = Product { id: 7, ledger: CNY, terms, ..Product::default() };
    town.lend(&LoanCommand::PutProduct(Box::new(product))).await?;
    let lend = |(id, loan_id)| {
        let (account_id, amount) = (account(2).id, Amount::new(10_000));
        let opening = Opening { product_id: 7, account_id, amount, ..Opening::default() };
        LoanOrder { id, loan_id, effective_on: date("2026-03-02"), act: LoanAct::Disburse(Box::new(opening)) }
    };
    town.lend(&LoanCommand::Orders(vec![lend((1_001, 11)), lend((1_002, LOAN))])).await?;
    plant(LOAN);
    let begun = Instant::now();
    let through = date("2026-04-05");
    loop {
        let closed = town.lend(&LoanCommand::DayEnd { through, loans_max: 0 }).await?;
        if closed.day_end.is_some_and(|closed| closed.is_done) {
            break;
        }
        if begun.elapsed() > PATIENCE {
            return Err("the day does not end".to_owned());
        }
    }
    let verified =
        town.ask(|gateway| async move { gateway.verify(Request::new(wire::VerifyRequest {})).await });
    let listed = verified.await?.passed_over;
    let is_listed = listed.iter().any(|listed| listed.set_aside == format!("loan {LOAN}"));
    if is_listed { Ok(()) } else { Err(format!("listed are {listed:?}")) }
}

/// Payments fail where they come in from another shard: they are given up, their payer has the money back, and others go on.
async fn payments_between_shards_fail(seed: u64) -> Result<(), String> {
    let limits = Limits { cache_mb: 1, replay_mb: 1, segment_mb: 4, kept_entries: 1 };
    let mut simulated = SimCluster::build(seed, 3, 2, limits, Story::begin(false));
    simulated.found().await;
    let town = Town { simulated };
    let accounts: Vec<Account> = (1..=PAYEES + 1).map(account).collect();
    town.records(wire::RecordKind::Accounts, records::pack_accounts(&accounts)).await?;
    let mut given_up = 0;
    for payee in 2..=PAYEES + 1 {
        plant_arrival(BETWEEN + payee);
        match town.transfer(BETWEEN + payee, payee).await? {
            status if is_paid(status) => {}
            status if status == CreateTransferStatus::IdAlreadyFailed.number() => given_up += 1,
            other => return Err(format!("a payment to {payee} has status {other}")),
        }
        let next = town.transfer(BETWEEN + payee + 100, payee).await?;
        if !is_paid(next) {
            return Err(format!("the next payment to {payee} has status {next}"));
        }
    }
    if given_up == 0 {
        return Err("no payment went to another shard".to_owned());
    }
    let ids = wire::Ids { ids: records::halves(account(1).id.get()).into_iter().collect() };
    let payer = town.ask(|gateway| {
        let ids = ids.clone();
        async move { Ledger::lookup_accounts(&gateway, Request::new(ids)).await }
    });
    let payer = payer.await?.found.pop().and_then(|found| found.account);
    if payer.as_ref().is_none_or(|payer| records::wide(payer.debits_pending) != 0) {
        return Err(format!("something stays reserved: {payer:?}"));
    }
    town.is_right(6, &["payment_between_shards"]).await?;
    oracle::judge_clearing(&town.simulated).await;
    town.simulated.story.end().0.map_or(Ok(()), Err)
}

async fn story(seed: u64) -> Result<(), String> {
    let limits = Limits { cache_mb: 1, replay_mb: 1, segment_mb: 4, kept_entries: 1 };
    let mut simulated = SimCluster::build(seed, 3, 1, limits, Story::begin(false));
    simulated.found().await;
    let mut town = Town { simulated };
    let accounts = [1, 2].map(account);
    town.records(wire::RecordKind::Accounts, records::pack_accounts(&accounts)).await?;
    a_payment_fails(&town).await.map_err(|why| format!("a payment fails: {why}"))?;

    for index in 0..3 {
        town.simulated.stop(index, true).await;
        town.simulated.start(index).await;
    }
    town.is_right(3, &["create_transfers"]).await.map_err(|why| format!("after a restart: {why}"))?;

    let index = town.simulated.add_place();
    town.simulated.start(index).await;
    town.simulated.stop(0, true).await;
    let (id, place) = (town.simulated.places[index].id, address(town.simulated.places[index].id).to_string());
    let node = wire::Node { id, peer_address: place.clone(), client_address: place };
    let replace = wire::ReplaceNodeRequest { lost: town.simulated.places[0].id, node: Some(node) };
    town.ask(|gateway| {
        let replace = replace.clone();
        async move { gateway.replace_node(Request::new(replace)).await }
    })
    .await?;
    town.is_right(3, &["create_transfers"]).await.map_err(|why| format!("with a new member: {why}"))?;
    for id in PAYMENTS + 1..=2 * PAYMENTS {
        town.pay(id).await?;
    }
    a_day_ends_without_one_loan(&town).await.map_err(|why| format!("a day ends: {why}"))?;
    payments_between_shards_fail(seed).await.map_err(|why| format!("payments between shards: {why}"))
}

/// Tells the story, and says whether it went right.
pub fn run(seed: u64) -> ExitCode {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_time().start_paused(true).build();
    let told = runtime.map_err(|error| error.to_string()).and_then(|runtime| runtime.block_on(story(seed)));
    match told {
        Ok(()) => {
            println!("seed {seed}: a failure stopped nobody else");
            ExitCode::SUCCESS
        }
        Err(why) => {
            println!("seed {seed} FAILED: {why}");
            ExitCode::from(1)
        }
    }
}
