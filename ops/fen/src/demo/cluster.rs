//! The cluster demo: three local nodes. The leader is killed under load, loans are disbursed and repaid, days
//! are closed, and every replica verifies the ledger.

use super::bank_day::{sample_account, sample_transfer};
use super::format_heading;
use crate::connect::create_runtime;
use crate::exit::{Failure, current_program};
use crate::print::{self, count};
use crate::verify::audit_cluster;
use fen_api::{Client, ClusterConnection};
use fen_book::loan::order::LoanOperation;
use fen_book::{AccountFlags, AccountId, BusinessDate, LoanNumber, TransferId};
use fen_cluster::local::{LocalCluster, LocalClusterLayout, enable_browser_consoles};
use fen_connection::{Connection, report_query};
use fen_json::product_values::read_product;
use fen_ledger::TimestampedStatus;
use fen_workflows::input;
use std::fmt::Display;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::{Duration, Instant};

const BANK_ACCOUNT: AccountId = AccountId::new(u128::MAX << 64 | 1);
const PAYEE_ACCOUNT: AccountId = AccountId::new(9 << 64 | 1);
const PAYER_COUNT: u128 = 4;
const TRANSFERS_PER_BATCH: u128 = 100;
/// Number of batches acknowledged before the leader is killed, and again afterwards.
const BATCHES_PER_PHASE: u64 = if cfg!(debug_assertions) { 20 } else { 100 };
const LOAN_COUNT: u128 = 200;
/// A one-year microloan with twelve monthly instalments, collected from the borrower's account.
const MICROLOAN_PRODUCT_TOML: &str = r#"
id = 1
ledger = 156
annual_rate = "12"
periods = 12
period = { unit = "month", every = 1 }
amortisation = "equal_instalment"
auto_debit = true
provisioning = { normal = "1", special_mention = "2", substandard = "25", doubtful = "50", loss = "100" }
"#;
const DAY_END_DATES: [&str; 3] = ["2026-04-02", "2026-05-02", "2026-06-02"];

/// The results of the cluster demo.
pub(super) struct ClusterDemo {
    pub(super) acknowledged_transfers: u64,
    pub(super) lost_transfers: u64,
    pub(super) duplicated_transfers: u64,
    failover_ms: u128,
    portfolio: LoanPortfolioSummary,
    trial_balance: String,
    pub(super) is_verified: bool,
    pub(super) errors: Vec<String>,
}

#[derive(Default)]
struct LoanPortfolioSummary {
    loans: usize,
    past_due_loan_count: usize,
    principal: u128,
    repaid_amount: u128,
}

/// Starts three nodes in a directory. They run until the cluster is dropped.
pub(super) fn start_nodes(directory: &Path, serves_console: bool) -> Result<LocalCluster, Failure> {
    let layout = LocalClusterLayout { is_plaintext: false, ..LocalClusterLayout::on_free_ports(3)? };
    let files = layout.ensure_config_files(directory)?;
    if serves_console {
        enable_browser_consoles(&files, LocalClusterLayout::on_free_ports(3)?.first_client_port)?;
    }
    // Node logs are for operators and would interleave with the tour's output.
    Ok(LocalCluster::start_with_log_files(&current_program()?, &files)?)
}

/// Bootstraps the demo cluster in a directory, runs the scenario and stops the nodes.
pub(super) fn run(directory: &Path) -> Result<ClusterDemo, Failure> {
    let mut cluster = start_nodes(directory, false)?;
    create_runtime()?.block_on(async {
        cluster.bootstrap(1).await?;
        let client = cluster.client()?;
        let opened = [
            sample_account(BANK_ACCOUNT, AccountFlags::NONE),
            sample_account(PAYEE_ACCOUNT, AccountFlags::NONE),
        ];
        client.create_accounts(&opened).await?;
        let (acknowledged, failover_ms) = kill_the_leader(&mut cluster, &client).await?;
        let (lost_transfers, duplicated_transfers) =
            count_lost_and_duplicated(&client, &acknowledged).await?;
        let network = ClusterConnection::from_client(tokio::runtime::Handle::current(), client.clone());
        let lending = tokio::task::spawn_blocking(move || disburse_and_collect_loans(&network));
        let portfolio =
            lending.await.map_err(|error| Failure::unreachable(format!("three-node demo: {error}")))??;
        let started = Instant::now();
        let (audit, digest) = audit_cluster(&client).await?;
        let finding = crate::verify::VerifyReport {
            audit: &audit,
            notes: &[],
            skipped_commands: &[],
            digest: &digest,
            elapsed_seconds: started.elapsed().as_secs_f64(),
        };
        Ok(ClusterDemo {
            acknowledged_transfers: acknowledged.len() as u64,
            lost_transfers,
            duplicated_transfers,
            failover_ms,
            portfolio,
            trial_balance: finding.trial_balance(),
            is_verified: finding.has_passed(),
            errors: audit.faults.clone(),
        })
    })
}

/// Kills the leader while clients keep paying. Returns the acknowledged ids and the failover gap.
async fn kill_the_leader(
    cluster: &mut LocalCluster,
    client: &Client,
) -> Result<(Vec<TransferId>, u128), Failure> {
    let (stop, acked_batches) = (Arc::new(AtomicBool::new(false)), Arc::new(AtomicU64::new(0)));
    let payers: Vec<_> = (1..=PAYER_COUNT)
        .map(|payer| {
            tokio::spawn(send_payments(client.clone(), payer << 64, stop.clone(), acked_batches.clone()))
        })
        .collect();
    let wait_for = async |goal: u64| {
        while acked_batches.load(Ordering::Relaxed) < goal
            && !payers.iter().any(tokio::task::JoinHandle::is_finished)
        {
            tokio::time::sleep(Duration::from_millis(1)).await;
        }
    };
    wait_for(BATCHES_PER_PHASE).await;
    let status = client.status().await?;
    let leader = status.groups.iter().find(|group| group.group == 1).map_or(1, |group| group.leader);
    let index = (0..cluster.node_count()).find(|index| cluster.node_details(*index).0 == leader).unwrap_or(0);
    cluster.kill_node(index);
    let killed_at = Instant::now();
    let before = acked_batches.load(Ordering::Relaxed);
    wait_for(before + 1).await;
    let gap_ms = killed_at.elapsed().as_millis();
    wait_for(before + BATCHES_PER_PHASE).await;
    cluster.start_node(index)?;
    stop.store(true, Ordering::Relaxed);
    let mut acknowledged = Vec::new();
    for payer in payers {
        let result =
            payer.await.map_err(|error| Failure::rejected(format!("a payer task failed: {error}")))?;
        acknowledged.extend(result?);
    }
    Ok((acknowledged, gap_ms))
}

/// Sends batches of one-fen transfers until `stop` is set.
async fn send_payments(
    client: Client,
    first: u128,
    stop: Arc<AtomicBool>,
    acked_batches: Arc<AtomicU64>,
) -> Result<Vec<TransferId>, Failure> {
    let mut acknowledged = Vec::new();
    let mut next = first;
    while !stop.load(Ordering::Relaxed) {
        let batch: Vec<_> = (next..next + TRANSFERS_PER_BATCH)
            .map(|id| sample_transfer(id, BANK_ACCOUNT, PAYEE_ACCOUNT, 1))
            .collect();
        expect_success(&client.create_transfers(&batch).await?)?;
        acknowledged.extend(batch.iter().map(|payment| payment.id));
        acked_batches.fetch_add(1, Ordering::Relaxed);
        next += TRANSFERS_PER_BATCH;
    }
    Ok(acknowledged)
}

/// Returns the number of acknowledged payments that are missing, and the number credited to the payee more
/// than once.
async fn count_lost_and_duplicated(
    client: &Client,
    acknowledged: &[TransferId],
) -> Result<(u64, u64), Failure> {
    let mut lost = 0;
    for chunk in acknowledged.chunks(4_000) {
        let found = client.lookup_transfers(chunk).await?;
        lost += found.iter().filter(|found| found.is_none()).count() as u64;
    }
    let payee = client.lookup_accounts(&[PAYEE_ACCOUNT]).await?;
    let paid = payee.into_iter().flatten().next().map_or(0, |account| account.credits_posted.get());
    let paid = u64::try_from(paid).unwrap_or(u64::MAX);
    Ok((lost, paid.abs_diff(acknowledged.len() as u64 - lost)))
}

fn borrower_account_id(number: u128) -> AccountId {
    AccountId::new((1_000 + number) << 64 | 1)
}

/// Checks that a command took effect, now or in an earlier attempt.
pub(super) fn expect_status(status: &str) -> Result<(), Failure> {
    if ["created", "exists", "day_already_closed"].contains(&status) {
        return Ok(());
    }
    Err(Failure::rejected(format!("the tour expected status created, but the cluster returned {status}")))
}

/// Checks that every event of a batch took effect.
pub(super) fn expect_success<S: Display>(outcomes: &[TimestampedStatus<S>]) -> Result<(), Failure> {
    outcomes.iter().try_for_each(|outcome| expect_status(&outcome.status.to_string()))
}

/// Disburses 200 microloans in one batch and collects them at three day-ends. Every tenth borrower has spent
/// the whole loan.
fn disburse_and_collect_loans(cluster: &dyn Connection) -> Result<LoanPortfolioSummary, Failure> {
    let product = fen_tabular::from_toml(MICROLOAN_PRODUCT_TOML).map_err(Failure::rejected)?;
    expect_status(cluster.put_product(read_product(&product)?)?.status.name())?;
    let open =
        |number| sample_account(borrower_account_id(number), AccountFlags::DEBITS_MUST_NOT_EXCEED_CREDITS);
    let accounts: Vec<_> = (0..LOAN_COUNT).map(open).collect();
    expect_success(&cluster.create_accounts(&accounts)?)?;
    let effective_on = BusinessDate::from(input::parse_date("effective_on", "2026-03-02")?);
    let disburse = |number: u128| LoanOperation {
        id: 1 << 100 | number,
        loan_id: LoanNumber(7_000_000 + number),
        effective_on,
        act: input::disbursement_action(1, borrower_account_id(number).get(), 120_000, None, None),
    };
    let disbursements: Vec<_> = (0..LOAN_COUNT).map(disburse).collect();
    expect_success(&cluster.apply_loan_events(&disbursements)?)?;
    let spend =
        |number| sample_transfer(2 << 100 | number, borrower_account_id(number), PAYEE_ACCOUNT, 120_000);
    let payments: Vec<_> = (0..LOAN_COUNT).step_by(10).map(spend).collect();
    expect_success(&cluster.create_transfers(&payments)?)?;
    for day in DAY_END_DATES {
        let closed = cluster.run_day_end(BusinessDate::from(input::parse_date("through", day)?))?;
        expect_status(closed.outcome.status.name())?;
    }
    let loans =
        cluster.run_report(report_query::Loans(disbursements.iter().map(|event| event.loan_id).collect()))?;
    Ok(loans.iter().flatten().fold(LoanPortfolioSummary::default(), |sum, loan| LoanPortfolioSummary {
        loans: sum.loans + 1,
        past_due_loan_count: sum.past_due_loan_count + usize::from(loan.days_past_due > 0),
        principal: sum.principal + loan.balances.principal.0.unsigned_abs(),
        repaid_amount: sum.repaid_amount + (loan.paid.principal.0 + loan.paid.interest.0).unsigned_abs(),
    }))
}

impl ClusterDemo {
    pub(super) fn to_text(&self) -> String {
        let LoanPortfolioSummary { loans, past_due_loan_count, principal, repaid_amount } = &self.portfolio;
        let money = |minor: u128| print::unsigned_money(156, minor);
        let verdict_line = if self.is_verified {
            "All three nodes verified the ledger and hold identical copies.".to_owned()
        } else {
            format!("THE LEDGER FAILED VERIFICATION: {}", self.errors.join("; "))
        };
        format!(
            "{}Three processes on this machine replicate one ledger; each write is durable on two of \
             them before it is\nacknowledged. Four clients pay in batches of {TRANSFERS_PER_BATCH}. The leader is \
             killed under load (signal 9), and the\nclients resume with the new leader after {} \
             ms:\n\n  acknowledged {:>10}\n  lost         {:>10}\n  duplicated   {:>10}\n{}{} loans \
             of 1,200.00 are disbursed in one batch, and three month-ends collect their instalments; \
             every\ntenth borrower has already spent the money.\n\n  loans        {:>10}\n  past \
             due     {:>10}\n  owed         {:>10}\n  repaid       {:>10}\n{}{}{verdict_line}\n",
            format_heading("11. Leader failover on three nodes"),
            self.failover_ms,
            count(self.acknowledged_transfers),
            count(self.lost_transfers),
            count(self.duplicated_transfers),
            format_heading("12. Loans on the cluster"),
            count(LOAN_COUNT),
            count(*loans as u64),
            count(*past_due_loan_count as u64),
            money(*principal),
            money(*repaid_amount),
            format_heading("13. The cluster's trial balance"),
            self.trial_balance,
        )
    }
}
