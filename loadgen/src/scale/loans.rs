//! The loan workload of the scale-out benchmark. Each measurement window disburses loans with two daily
//! instalments and runs until they are repaid:
//!
//! | business day | operations on every shard |
//! |---|---|
//! | 1 | disbursements on the schedule; a payment file with half as many again; day-end |
//! | 2 | repayments and look-ups on the schedule; day-end collects the file's first instalments |
//! | 3 | day-end collects all second instalments |
//!
//! All of this work is proportional to the rate, and no loan stays open, so windows are independent. Each
//! disbursement, repayment, look-up, file item and collected instalment counts as one operation.
//!
//! **Invariants.** Loan and event ids share the borrower's slot. The expected interest is calculated here,
//! without the ledger's schedules; principals are chosen so that nothing is rounded.

use super::generator::ClusterLoadGenerator;
use super::pace::{ScheduledSendResult, SendSchedule, ShardCommand};
use crate::drive::join;
use crate::error::{LoadError, LoadResult};
use crate::loans::{BorrowerLoanTerms, Borrowers, PRODUCT_ID, day_from_march_offset};
use crate::payment_file::FileSubmission;
use crate::scenario::lending::{business_date, close_days, create_product};
use fen_api::ClusterConnection;
use fen_book::home::id_at_home;
use fen_book::loan::order::{LoanAction, LoanOperation};
use fen_book::payment_files::BatchFile;
use fen_connection::Connection;
use fen_ledger::{AccountId, Amount, EVENTS_MAX, LoanCommand, LoanNumber};
use fen_payments::ledger::ConnectedLedger;
use fen_payments::values::{format_decimal, format_id};
use fen_terms::{Day, Period, PeriodUnit};
use std::fmt::Write as _;
use std::path::PathBuf;

/// Each borrower's opening balance, from which the interest is paid, in fen.
const OPENING_BALANCE: u64 = 1_000_000_000;
/// Principals are multiples of this, so that one basis point of half a principal is a whole number of fen.
const PRINCIPAL_STEP: u64 = 20_000;
/// Maximum number of loans per look-up. Each response includes the loan's schedule.
pub(super) const LOANS_PER_LOOK_UP_MAX: usize = 250;
/// Distinguishes the ids of a loan's events from the loan's own.
const DISBURSEMENT_ID_TAG: u128 = 1 << 60;
const REPAYMENT_ID_TAG: u128 = 2 << 60;

/// A generated loan that is repaid in two daily instalments.
#[derive(Clone, Copy)]
struct TwoInstalmentLoan {
    id: LoanNumber,
    account: AccountId,
    terms: BorrowerLoanTerms,
}

impl TwoInstalmentLoan {
    /// Returns the two instalments: half the principal each, plus one day's interest on the balance.
    fn instalment_amounts(self) -> [u64; 2] {
        let BorrowerLoanTerms { principal, daily_rate_bps, .. } = self.terms;
        [principal, principal / 2].map(|balance| principal / 2 + balance * daily_rate_bps / 10_000)
    }

    fn build_disbursement(self, today: u64) -> LoanOperation {
        self.build_operation(DISBURSEMENT_ID_TAG, today, self.terms.disbursement_to(self.account))
    }

    fn build_repayment(self, today: u64) -> LoanOperation {
        let amount = Amount::new(u128::from(self.instalment_amounts()[0]));
        self.build_operation(
            REPAYMENT_ID_TAG,
            today,
            LoanAction::Repay { account_id: AccountId::ZERO, amount, in_advance: None },
        )
    }

    fn build_operation(self, kind: u128, today: u64, act: LoanAction) -> LoanOperation {
        // The lowest twelve bits choose the id's home.
        let number = self.id.get() - self.account.get();
        let id = id_at_home(self.account.get() | kind | number << 12, self.account);
        LoanOperation { id, loan_id: self.id, effective_on: business_date(today), act }
    }
}

/// Creates a loan for a random borrower of a shard, and adds its disbursement and both instalments to the
/// expected balances.
fn generate_and_record_loan(load: &mut ClusterLoadGenerator<'_>, shard: usize) -> TwoInstalmentLoan {
    let borrower = 1 + load.random_index_below(load.accounts[shard].len() - 1);
    let principal = PRINCIPAL_STEP * (5 + load.rng.next_below(146));
    let terms = BorrowerLoanTerms { principal, periods: 2, daily_rate_bps: 2 + load.rng.next_below(4) };
    load.issued_id_count += 1;
    let account = &mut load.accounts[shard][borrower];
    let loan = TwoInstalmentLoan {
        id: LoanNumber(account.id.get() + u128::from(load.issued_id_count)),
        account: account.id,
        terms,
    };
    account.credits += principal;
    account.debits += loan.instalment_amounts().iter().sum::<u64>();
    loan
}

/// Creates the product, funds the borrowers and sets the business date.
pub(super) fn prepare_loan_workload(load: &mut ClusterLoadGenerator<'_>) -> LoadResult<()> {
    let mut product = Borrowers { seed: 1, number_offset: 0, count: 0, auto_debit: true }.loan_product();
    product.terms.period = Some(Period { unit: PeriodUnit::Day, every: 1 });
    create_product(&load.cluster.admin_client, product)?;
    let count = load.accounts[0].len();
    for first in (1..count).step_by(EVENTS_MAX) {
        load.send_scheduled_commands(SendSchedule::one_command_per_shard(), &mut |load, shard, _| {
            let borrowers = (first..count).take(EVENTS_MAX);
            let funding = borrowers.map(|borrower| {
                load.build_and_record_transfer((shard, 0), (shard, borrower), OPENING_BALANCE)
            });
            ShardCommand::CreateTransfers(funding.collect())
        })?;
    }
    close_day(load)
}

fn close_day(load: &mut ClusterLoadGenerator<'_>) -> LoadResult<()> {
    close_days(&load.cluster.admin_client, business_date(load.today))?;
    load.today += 1;
    Ok(())
}

/// Runs one measurement window of the loan workload, over three business days. The scheduled commands are
/// split equally among disbursements, repayments and look-ups, and only their latencies are recorded.
pub(super) fn run_loan_workload_window(
    load: &mut ClusterLoadGenerator<'_>,
    schedule: SendSchedule,
) -> LoadResult<ScheduledSendResult> {
    let mut batches: Vec<Vec<Vec<TwoInstalmentLoan>>> = vec![Vec::new(); load.accounts.len()];
    let first_day = schedule.with_commands_per_shard(schedule.commands_per_shard.div_ceil(3));
    let items = (u64::from(first_day.commands_per_shard) * u64::from(load.batch_size)).div_ceil(2);
    let files = (0..load.accounts.len()).map(|shard| write_disbursement_file(load, shard, items));
    let files = files.collect::<LoadResult<Vec<ShardPaymentFile>>>()?;
    let (disbursed, validated) = std::thread::scope(|scope| {
        // Validation is work for the clients, which share one CPU here. The nodes must not be idle meanwhile.
        let validation =
            scope.spawn(|| files.iter().map(ShardPaymentFile::validate).collect::<LoadResult<Vec<_>>>());
        let disbursed = load.send_scheduled_commands(first_day, &mut |load, shard, _| {
            let loans: Vec<TwoInstalmentLoan> =
                (0..load.batch_size).map(|_| generate_and_record_loan(load, shard)).collect();
            let orders = loans.iter().map(|loan| loan.build_disbursement(load.today)).collect();
            batches[shard].push(loans);
            ShardCommand::Loans(LoanCommand::Orders(orders))
        });
        (disbursed, join(validation))
    });
    let (disbursed, file_items) = (disbursed?, items * files.len() as u64);
    let accepted = execute_payment_files(&files, validated?)?;
    if accepted < file_items {
        *load.failures.entry("a rejected item in a payment file".to_owned()).or_default() +=
            file_items - accepted;
    }
    close_day(load)?;
    let mut repayments = 0;
    let mut result = load.send_scheduled_commands(
        schedule.with_commands_per_shard(2 * disbursed.commands_per_shard),
        &mut |load, shard, number| {
            let loans = &batches[shard][usize::try_from(number / 2).unwrap_or(0)];
            if number % 2 == 1 {
                return ShardCommand::LookUpLoans(
                    loans.iter().take(LOANS_PER_LOOK_UP_MAX).map(|loan| loan.id).collect(),
                );
            }
            repayments += loans.len() as u64;
            ShardCommand::Loans(LoanCommand::Orders(
                loans.iter().map(|loan| loan.build_repayment(load.today)).collect(),
            ))
        },
    )?;
    close_day(load)?;
    close_day(load)?;
    let loans = disbursed.operations + file_items;
    let collections = (2 * loans).saturating_sub(repayments);
    result.operations += loans + collections;
    result.commands_per_shard += disbursed.commands_per_shard;
    result.was_abandoned |= disbursed.was_abandoned;
    result.fell_behind |= disbursed.fell_behind;
    result.timing.merge(&disbursed.timing);
    Ok(result)
}

/// One shard's payment file, and a client for that shard's leader.
struct ShardPaymentFile {
    message_id: String,
    path: PathBuf,
    store_dir: PathBuf,
    rules_toml: String,
    today: Day,
    leader_connection: ClusterConnection,
}

impl ShardPaymentFile {
    fn submission(&self) -> FileSubmission<'_> {
        let Self { message_id, path, store_dir, rules_toml, today, .. } = self;
        FileSubmission { path, message_id, rules_toml, today: *today, store_dir }
    }

    fn connected_ledger(&self) -> ConnectedLedger<&dyn Connection> {
        ConnectedLedger(&self.leader_connection)
    }

    fn validate(&self) -> LoadResult<BatchFile> {
        self.submission().validate(&self.connected_ledger())
    }
}

/// Writes a file of `items` disbursements to the borrowers of a shard.
fn write_disbursement_file(
    load: &mut ClusterLoadGenerator<'_>,
    shard: usize,
    items: u64,
) -> LoadResult<ShardPaymentFile> {
    let mut text = "id,credit_account,loan_id,amount,periods,daily_rate\n".to_owned();
    for _ in 0..items {
        let TwoInstalmentLoan {
            id,
            account,
            terms: BorrowerLoanTerms { principal, periods, daily_rate_bps },
        } = generate_and_record_loan(load, shard);
        let (account, loan) = (format_id(account.get()), format_id(id.get()));
        let (number, amount) = (load.issued_id_count, format_decimal(u128::from(principal), 2));
        let _infallible =
            writeln!(text, "P-{number},{account},{loan},{amount},{periods},0.0{daily_rate_bps}");
    }
    let (cluster, message_id) = (load.cluster, format!("file-{}-{shard}", load.today));
    let path = cluster.data_directory().join(format!("{message_id}.csv"));
    std::fs::write(&path, text).map_err(|error| LoadError::File { path: path.clone(), error })?;
    Ok(ShardPaymentFile {
        message_id,
        path,
        store_dir: cluster.data_directory().join(format!("files-{shard}")),
        rules_toml: format!(
            "[every]\nact = \"disburse\"\ncurrency = \"CNY\"\nproduct_id = \"{PRODUCT_ID}\"\n"
        ),
        today: day_from_march_offset(load.today),
        // A new client, because it may follow the file registry to the leader of the cluster directory.
        leader_connection: ClusterConnection::from_client(
            cluster.admin_client.runtime_handle(),
            cluster.connect_to_shard_leader(shard)?,
        )
        .with_sequential_commands(),
    })
}

/// Executes the files concurrently, and returns the number of accepted items.
fn execute_payment_files(files: &[ShardPaymentFile], validated: Vec<BatchFile>) -> LoadResult<u64> {
    std::thread::scope(|scope| {
        let threads: Vec<_> = (files.iter().zip(validated))
            .map(|(file, validated)| {
                scope.spawn(move || {
                    Ok(file.submission().execute(&file.connected_ledger(), validated, &|_| ())?.taken)
                })
            })
            .collect();
        threads.into_iter().map(join).sum()
    })
}
