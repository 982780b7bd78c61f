//! The payment file scenario: measures the time from a file on disk to durable outcomes, and the impact on
//! online traffic.
//!
//! The file has one item per borrower of [`crate::loans`]: disbursements as CSV or pain.001, or first
//! instalments as CSV or pain.008. It is first processed alone and timed, from copying and validation to the
//! last outcome. Then a file a quarter the size runs alongside single transfers at a fixed rate, whose
//! latency is compared with their latency on an idle system. Finally the ledger must match the files, and
//! every item must have been accepted.
//!
//! Files are generated and synced before timing starts, and latencies are measured only after the ledger has
//! flushed earlier work, so that the benchmark's own writes are not attributed to a file.

use super::{BenchmarkPlan, set_verification_result, stop_and_measure_disk};
use crate::deployment::{Deployment, RunEnvironment};
use crate::drive::{DriveResult, LoadConfig, drive_load, open_account_batches, open_accounts};
use crate::error::{LoadError, LoadResult};
use crate::loans::{BorrowerAction, Borrowers, ExpectedLoanTotals, PRODUCT_ID, day_from_march_offset};
use crate::measure::{process_cpu, read_resident_memory, reset_peak_resident_memory};
use crate::payment_file::{FileSubmission, ProcessedPaymentFile, payment_file_run_error};
pub use crate::plan::GeneratedPaymentFileKind;
use crate::report::{PaymentFileSummary, RunReport, rate_per_second};
use crate::workload::{AccountDistribution, IdScheme, RecordFields, TransferMix, Workload};
use crate::{NoProgress, ProgressObserver};
use fen_api::ClusterConnection;
use fen_ledger::{BusinessDate, LoanCommand};
use fen_payments::ledger::{ConnectedLedger, PaymentLedger};
use fen_payments::run_at_low_priority;
use fen_payments::values::{format_decimal, format_id};
use std::fs::File;
use std::io::{self, BufWriter, Write};
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

/// The date on which the payment files' loans are disbursed, in days since 1 March.
const FILE_DISBURSEMENT_DAY: u64 = 14;

/// The due date of the loans' first instalments, in days since 1 March.
const FIRST_DUE_DAY: u64 = FILE_DISBURSEMENT_DAY + 31;

/// Size of the file that runs alongside online traffic, as a percentage of the timed file.
const CONCURRENT_FILE_SIZE_PERCENT: u64 = 25;

/// Default rate of single transfers per second.
const ONLINE_TRANSFERS_PER_SECOND: u64 = 1_000;

/// Default duration of the baseline latency measurement, in which single transfers run without a payment file.
const BASELINE_DURATION: Duration = Duration::from_secs(5);

/// The ledger counts as idle once it writes fewer than this many bytes per interval. The wait is bounded,
/// because a cluster always writes something.
const IDLE_WRITTEN_BYTES_MAX: u64 = 1 << 20;
const IDLE_INTERVAL: Duration = Duration::from_secs(1);
const IDLE_TIMEOUT: Duration = Duration::from_secs(30);

/// Number of accounts used by single transfers.
const ONLINE_ACCOUNT_COUNT: u64 = 1_000;

impl GeneratedPaymentFileKind {
    const fn borrower_action(self) -> BorrowerAction {
        match self {
            Self::DisbursementCsv | Self::DisbursementPain001 => {
                BorrowerAction::Disburse { earlier_loan_count: 0 }
            }
            Self::CollectionCsv | Self::CollectionPain008 => BorrowerAction::Repay,
        }
    }

    fn payment_file_rules_text(self) -> String {
        let action = match self.borrower_action() {
            BorrowerAction::Disburse { .. } => "disburse",
            BorrowerAction::Repay
            | BorrowerAction::SpendLoan
            | BorrowerAction::ReceiveSalary
            | BorrowerAction::Shop => "repay",
        };
        format!("[every]\nact = \"{action}\"\ncurrency = \"CNY\"\nproduct_id = \"{PRODUCT_ID}\"\n")
    }
}

/// Runs the payment file scenario: generates the files, processes them on a deployment and verifies the result.
struct PaymentFileBenchmark<'a> {
    plan: &'a BenchmarkPlan,
    borrowers: Borrowers,
    /// The workload of single transfers.
    transfer_workload: Workload,
    ledger: &'a (dyn PaymentLedger + Sync),
    deployment: &'a Deployment,
    /// The directory for files and outcomes.
    directory: PathBuf,
    progress: &'a dyn ProgressObserver,
}

/// Runs the payment file scenario from an empty ledger through to verification.
///
/// # Errors
/// Returns an error if the data directory, the ledger or a process fails. Mismatches between the ledger and
/// the acknowledged results are listed in the report instead.
pub(super) fn run_payment_file_scenario(
    plan: &BenchmarkPlan,
    host: RunEnvironment<'_>,
    progress: &dyn ProgressObserver,
) -> LoadResult<RunReport> {
    plan.validate()?;
    if host.external_cluster.is_some() {
        let message = "loan scenarios close business days, so they need their own ledger: omit --endpoint";
        return Err(LoadError::InvalidParameter(message.to_owned()));
    }
    let site = Deployment::open(plan, host)?;
    let mut report = site.initial_report(plan)?;
    let extra = (plan.loans * CONCURRENT_FILE_SIZE_PERCENT).div_ceil(100);
    let count = plan.loans + extra;
    let borrowers =
        Borrowers { seed: plan.seed, number_offset: plan.account_number_offset(), count, auto_debit: false };
    let transfer_workload = Workload {
        seed: plan.seed,
        accounts: ONLINE_ACCOUNT_COUNT,
        batch_size: 1,
        id_scheme: IdScheme::Time,
        account_distribution: AccountDistribution::Uniform,
        transfer_mix: TransferMix::Plain,
        account_offset: plan.account_number_offset(),
        cross_shard_mix: None,
        rejected_percent: 0,
        record_fields: RecordFields::Zero,
    };
    let network;
    let books: &dyn fen_connection::Connection = match &site {
        Deployment::InProcess(ledger, _) => ledger,
        Deployment::LocalNodes { cluster, .. } | Deployment::External { cluster, .. } => {
            let client = cluster.next_client().clone();
            network = ClusterConnection::connect(1, || Ok::<_, LoadError>(client.clone()))?
                .with_sequential_commands();
            &network
        }
    };
    let books = ConnectedLedger(books);
    let directory = site.data_dir().unwrap_or(Path::new(".")).join("files");
    PaymentFileBenchmark {
        plan,
        borrowers,
        transfer_workload,
        ledger: &books,
        deployment: &site,
        directory,
        progress,
    }
    .run(&mut report)?;
    set_verification_result(&mut report);
    stop_and_measure_disk(&mut report, site, count);
    Ok(report)
}

/// A generated payment file.
struct GeneratedFile {
    kind: GeneratedPaymentFileKind,
    name: &'static str,
    path: PathBuf,
    size_bytes: u64,
    day_offset: u64,
}

impl PaymentFileBenchmark<'_> {
    fn run(&self, report: &mut RunReport) -> LoadResult<()> {
        let Self { plan, borrowers, progress, .. } = self;
        self.create_product_and_accounts()?;
        let all = 0..borrowers.count;
        let action = plan.payment_file_kind.borrower_action();
        if action == BorrowerAction::Repay {
            progress.step("disburse", borrowers.count);
            let disbursements = self.generate_file(
                GeneratedPaymentFileKind::DisbursementCsv,
                "pay-out",
                all,
                FILE_DISBURSEMENT_DAY,
            )?;
            report.warm_up_transfers = self.process_at_low_priority(&disbursements)?.progress.taken;
            self.close_days_through(FIRST_DUE_DAY - 1)?;
        }
        let on = if action == BorrowerAction::Repay { FIRST_DUE_DAY } else { FILE_DISBURSEMENT_DAY };
        let timed = self.generate_file(plan.payment_file_kind, "timed", 0..plan.loans, on)?;
        let extra = self.generate_file(plan.payment_file_kind, "beside", plan.loans..borrowers.count, on)?;

        self.wait_until_idle();
        progress.step("online only", BASELINE_DURATION.as_secs());
        let baseline_load = LoadConfig {
            duration_max: Some(plan.duration_max.unwrap_or(BASELINE_DURATION)),
            ..self.online_load_config(None, 0)
        };
        let baseline = drive_load(self.deployment.target(), &baseline_load, &NoProgress)?;

        progress.step("file", plan.loans);
        reset_peak_resident_memory();
        let (client_memory_before, nodes_before, cpu_before) =
            (read_resident_memory().current, self.deployment.resource_usage(), process_cpu());
        let timed_result = self.process_at_low_priority(&timed)?;
        let (client_memory, usage) = (read_resident_memory(), self.deployment.resource_usage());
        report.cpu_seconds = usage.cpu.saturating_sub(nodes_before.cpu).as_secs_f64();
        (report.rss_bytes, report.rss_peak_bytes) = (usage.resident_bytes, usage.resident_peak_bytes);
        if self.deployment.is_client_a_separate_process() {
            report.cpu_client_seconds = process_cpu().saturating_sub(cpu_before).as_secs_f64();
            report.cpu_seconds += report.cpu_client_seconds;
            report.rss_bytes += client_memory.current;
            report.rss_peak_bytes += client_memory.peak;
        }
        (report.measured_transfers, report.elapsed_seconds) =
            (timed_result.progress.taken, timed_result.total_time.as_secs_f64());
        report.transfers_per_second = rate_per_second(timed_result.progress.taken, timed_result.total_time);

        self.wait_until_idle();
        progress.step("file and online", borrowers.count - plan.loans);
        let stop = AtomicBool::new(false);
        let (concurrent, second) = std::thread::scope(|scope| {
            let (online, load) = (
                self.deployment.target(),
                self.online_load_config(Some(&stop), next_unsent_batch(&baseline)),
            );
            let concurrent = scope.spawn(move || drive_load(online, &load, &NoProgress));
            let second = self.process_at_low_priority(&extra);
            stop.store(true, Ordering::Relaxed);
            let concurrent =
                concurrent.join().map_err(|_| LoadError::ChildProcess("a client thread panicked".to_owned()));
            Ok::<_, LoadError>((concurrent??, second?))
        })?;
        report.latency_ms = Some(concurrent.timing.latency_percentiles());
        report.rejections_by_status = concurrent.rejections.counts_by_status();
        report.payment_file = Some(PaymentFileSummary {
            kind: plan.payment_file_kind.name().to_owned(),
            bytes: timed.size_bytes,
            validation_seconds: timed_result.validation_time.as_secs_f64(),
            memory_bytes: client_memory.peak.saturating_sub(client_memory_before),
            rejected_items: timed_result.progress.refused + second.progress.refused,
            idle_transfer_latency_ms: baseline.timing.latency_percentiles(),
            contended_items_per_second: rate_per_second(second.progress.taken, second.total_time),
        });
        progress.step("check", 1);
        self.verify_results(report, [&baseline, &concurrent])
    }

    /// Checks that every item was accepted and that every balance matches the files.
    fn verify_results(&self, report: &mut RunReport, online: [&DriveResult; 2]) -> LoadResult<()> {
        let mut expected = ExpectedLoanTotals::new(self.borrowers);
        expected.add_for_all_borrowers(BorrowerAction::Disburse { earlier_loan_count: 0 });
        if self.plan.payment_file_kind.borrower_action() == BorrowerAction::Repay {
            expected.add_for_all_borrowers(BorrowerAction::Repay);
        }
        report.verification_errors = expected.find_mismatches(self.deployment.target())?;
        let rejected = report.payment_file.as_ref().map_or(0, |file| file.rejected_items);
        if rejected > 0 || report.measured_transfers != self.plan.loans {
            let (done, items) = (report.measured_transfers, self.plan.loans);
            report
                .verification_errors
                .push(format!("{rejected} items were rejected; {done} of {items} timed items were accepted"));
        }
        if online.iter().any(|result| result.created_transfer_count == 0) {
            report
                .verification_errors
                .push("no single transfer succeeded while the file was processed".to_owned());
        }
        Ok(())
    }

    /// Creates the product and all accounts, and sets the business date.
    fn create_product_and_accounts(&self) -> LoadResult<()> {
        self.deployment
            .target()
            .execute_loan_command(&LoanCommand::PutProduct(Box::new(self.borrowers.loan_product())))?;
        open_accounts(self.deployment.target(), &self.transfer_workload, &NoProgress)?;
        self.progress.step("accounts", self.borrowers.count);
        open_account_batches(self.deployment.target(), self.borrowers.account_batches(), self.progress)?;
        self.close_days_through(FILE_DISBURSEMENT_DAY - 1)
    }

    /// Closes business days up to and including `through`, given in days since 1 March.
    fn close_days_through(&self, through: u64) -> LoadResult<()> {
        fen_ledger::allow_future_days();
        let through = BusinessDate::new(day_from_march_offset(through).number());
        while self
            .ledger
            .business_date()
            .map_err(|error| payment_file_run_error(&error))?
            .is_none_or(|date| date <= through)
        {
            self.deployment.target().execute_loan_command(&LoanCommand::DayEnd { through, loans_max: 0 })?;
        }
        Ok(())
    }

    /// Configures the fixed-rate single transfers whose latency is measured with and without a payment file.
    fn online_load_config<'a>(
        &'a self,
        stop_flag: Option<&'a AtomicBool>,
        first_command_number: u64,
    ) -> LoadConfig<'a> {
        LoadConfig {
            command_stream: &self.transfer_workload,
            clients: 1,
            in_flight: 1,
            first_command_number,
            end_command_number: u64::MAX,
            stride: 1,
            commands_per_second: Some(self.plan.commands_per_second.unwrap_or(ONLINE_TRANSFERS_PER_SECOND)),
            duration_max: None,
            stop_flag,
            sends_read_requests: false,
        }
    }

    /// Generates a file with the items of a range of borrowers.
    fn generate_file(
        &self,
        kind: GeneratedPaymentFileKind,
        name: &'static str,
        numbers: Range<u64>,
        day_offset: u64,
    ) -> LoadResult<GeneratedFile> {
        std::fs::create_dir_all(&self.directory).map_err(|error| file_error(&self.directory, error))?;
        let path = self.directory.join(name);
        let size_bytes = write_payment_file(kind, &path, self.borrowers, numbers, day_offset)
            .map_err(|error| file_error(&path, error))?;
        Ok(GeneratedFile { kind, name, path, size_bytes, day_offset })
    }

    /// Waits for the ledger to flush earlier writes.
    fn wait_until_idle(&self) {
        self.progress.step("quiet", IDLE_TIMEOUT.as_secs());
        let (started, mut written) = (Instant::now(), self.deployment.resource_usage().bytes_written);
        while started.elapsed() < IDLE_TIMEOUT {
            std::thread::sleep(IDLE_INTERVAL);
            let before = std::mem::replace(&mut written, self.deployment.resource_usage().bytes_written);
            if written.saturating_sub(before) < IDLE_WRITTEN_BYTES_MAX {
                return;
            }
            self.progress.done(IDLE_INTERVAL.as_secs());
        }
    }

    /// Validates and executes a payment file at low scheduling priority.
    fn process_at_low_priority(&self, generated: &GeneratedFile) -> LoadResult<ProcessedPaymentFile> {
        run_at_low_priority(|| self.process_file(generated))
    }

    fn process_file(&self, generated: &GeneratedFile) -> LoadResult<ProcessedPaymentFile> {
        let GeneratedFile { kind, name, path, day_offset, .. } = generated;
        let (rules_toml, store_dir) = (&kind.payment_file_rules_text(), &self.directory.join("file-store"));
        let file = FileSubmission {
            path,
            message_id: name,
            rules_toml,
            today: day_from_march_offset(*day_offset),
            store_dir,
        };
        file.process_file(self.ledger, &|count| self.progress.done(count))
    }
}

/// Returns the first batch number that a finished load did not send.
fn next_unsent_batch(result: &DriveResult) -> u64 {
    result.sent_batches.iter().map(|sent| sent.end).max().unwrap_or(0)
}

fn file_error(path: &Path, error: io::Error) -> LoadError {
    LoadError::File { path: path.to_owned(), error }
}

/// One borrower's item in a file.
struct PaymentFileItem {
    borrower_number: u64,
    account: String,
    loan: String,
    amount: String,
    periods: u16,
    daily_rate_bps: u64,
}

fn build_payment_file_item(
    borrowers: Borrowers,
    action: BorrowerAction,
    borrower_number: u64,
) -> PaymentFileItem {
    let terms = borrowers.first_loan_terms(borrower_number);
    let amount =
        if action == BorrowerAction::Repay { terms.first_instalment().total() } else { terms.principal };
    PaymentFileItem {
        borrower_number,
        account: format_id(borrowers.account_id(borrower_number).get()),
        loan: format_id(borrowers.loan_id(borrower_number, 0)),
        amount: format_decimal(u128::from(amount), 2),
        periods: terms.periods,
        daily_rate_bps: terms.daily_rate_bps,
    }
}

fn write_payment_file(
    kind: GeneratedPaymentFileKind,
    path: &Path,
    borrowers: Borrowers,
    numbers: Range<u64>,
    on: u64,
) -> io::Result<u64> {
    let mut out = BufWriter::with_capacity(1 << 20, File::create(path)?);
    let lines = |numbers: Range<u64>| {
        numbers.map(move |borrower_number| {
            build_payment_file_item(borrowers, kind.borrower_action(), borrower_number)
        })
    };
    match kind {
        GeneratedPaymentFileKind::DisbursementCsv => {
            writeln!(out, "id,credit_account,loan_id,amount,periods,daily_rate")?;
            for PaymentFileItem { borrower_number, account, loan, amount, periods, daily_rate_bps } in
                lines(numbers)
            {
                writeln!(out, "P-{borrower_number},{account},{loan},{amount},{periods},0.0{daily_rate_bps}")?;
            }
        }
        GeneratedPaymentFileKind::CollectionCsv => {
            writeln!(out, "id,debit_account,loan_id,amount")?;
            for PaymentFileItem { borrower_number, account, loan, amount, .. } in lines(numbers) {
                writeln!(out, "C-{borrower_number},{account},{loan},{amount}")?;
            }
        }
        GeneratedPaymentFileKind::DisbursementPain001 | GeneratedPaymentFileKind::CollectionPain008 => {
            write_iso20022_pain_message(&mut out, kind, lines, numbers, on)?;
        }
    }
    let file = out.into_inner().map_err(io::IntoInnerError::into_error)?;
    file.sync_all()?;
    Ok(file.metadata()?.len())
}

fn write_iso20022_pain_message<I: Iterator<Item = PaymentFileItem>>(
    out: &mut impl Write,
    kind: GeneratedPaymentFileKind,
    lines: impl Fn(Range<u64>) -> I,
    numbers: Range<u64>,
    on: u64,
) -> io::Result<()> {
    let is_debit = kind == GeneratedPaymentFileKind::CollectionPain008;
    let (name, body) = if is_debit {
        ("pain.008.001.08", "CstmrDrctDbtInitn")
    } else {
        ("pain.001.001.09", "CstmrCdtTrfInitn")
    };
    let (first, count, on) = (numbers.start, numbers.end - numbers.start, day_from_march_offset(on));
    writeln!(
        out,
        "<?xml version=\"1.0\" encoding=\"UTF-8\"?>\n<Document xmlns=\"urn:iso:std:iso:20022:tech:xsd:{name}\">\
         <{body}><GrpHdr><MsgId>BENCH-{first}</MsgId><CreDtTm>{on}T08:00:00</CreDtTm><NbOfTxs>{count}</NbOfTxs>\
         <InitgPty><Nm>Bench</Nm></InitgPty></GrpHdr><PmtInf><PmtInfId>ALL</PmtInfId>"
    )?;
    let agent = "<FinInstnId><BICFI>DEUTDEFF</BICFI></FinInstnId>";
    if is_debit {
        writeln!(
            out,
            "<PmtMtd>DD</PmtMtd><PmtTpInf><CtgyPurp><Cd>LOAR</Cd></CtgyPurp></PmtTpInf><ReqdColltnDt>{on}</ReqdColltnDt>\
             <Cdtr><Nm>Bank</Nm></Cdtr><CdtrAcct><Id><Othr><Id>9</Id></Othr></Id></CdtrAcct><CdtrAgt>{agent}</CdtrAgt>"
        )?;
    } else {
        writeln!(
            out,
            "<PmtMtd>TRF</PmtMtd><PmtTpInf><LclInstrm><Prtry>{PRODUCT_ID}</Prtry></LclInstrm>\
             <CtgyPurp><Cd>LOAN</Cd></CtgyPurp></PmtTpInf><ReqdExctnDt><Dt>{on}</Dt></ReqdExctnDt><Dbtr><Nm>Bank</Nm></Dbtr>\
             <DbtrAcct><Id><Othr><Id>9</Id></Othr></Id></DbtrAcct><DbtrAgt>{agent}</DbtrAgt>"
        )?;
    }
    for PaymentFileItem { borrower_number, account, loan, amount, periods, daily_rate_bps } in lines(numbers)
    {
        let account = format!("<Id><Othr><Id>{account}</Id></Othr></Id>");
        if is_debit {
            writeln!(
                out,
                "<DrctDbtTxInf><PmtId><EndToEndId>C-{borrower_number}</EndToEndId></PmtId>\
                 <InstdAmt Ccy=\"CNY\">{amount}</InstdAmt><DbtrAgt>{agent}</DbtrAgt><Dbtr><Nm>Borrower {borrower_number}</Nm></Dbtr>\
                 <DbtrAcct>{account}</DbtrAcct><RmtInf><Strd><CdtrRefInf><Ref>{loan}</Ref></CdtrRefInf></Strd></RmtInf>\
                 </DrctDbtTxInf>"
            )?;
        } else {
            writeln!(
                out,
                "<CdtTrfTxInf><PmtId><EndToEndId>P-{borrower_number}</EndToEndId></PmtId>\
                 <Amt><InstdAmt Ccy=\"CNY\">{amount}</InstdAmt></Amt><CdtrAgt>{agent}</CdtrAgt><Cdtr><Nm>Borrower {borrower_number}</Nm></Cdtr>\
                 <CdtrAcct>{account}</CdtrAcct><RmtInf><Strd><CdtrRefInf><Ref>{loan}</Ref></CdtrRefInf>\
                 <AddtlRmtInf>periods={periods} daily_rate=0.0{daily_rate_bps}</AddtlRmtInf></Strd></RmtInf></CdtTrfTxInf>"
            )?;
        }
    }
    writeln!(out, "</PmtInf></{body}></Document>")
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::scenario::Scenario;

    #[test]
    fn small_payment_files_of_every_kind_pass_verification() {
        for payment_file_kind in [
            GeneratedPaymentFileKind::DisbursementCsv,
            GeneratedPaymentFileKind::DisbursementPain001,
            GeneratedPaymentFileKind::CollectionCsv,
            GeneratedPaymentFileKind::CollectionPain008,
        ] {
            let data_dir = tempfile::Builder::new().prefix("fen-bench-").tempdir_in(".").unwrap();
            let data = Some(data_dir.path().to_owned());
            let seconds_max = Some(Duration::from_millis(50));
            let plan = BenchmarkPlan {
                loans: 400,
                data_dir: data,
                payment_file_kind,
                duration_max: seconds_max,
                ..BenchmarkPlan::for_scenario(Scenario::PaymentFile)
            };
            let host = RunEnvironment { fen_binary: Path::new("fen"), external_cluster: None };
            let report = run_payment_file_scenario(&plan, host, &NoProgress).unwrap();
            assert_eq!(report.verification_errors, Vec::<String>::new(), "{payment_file_kind:?}");
            assert!(report.verified && report.measured_transfers == 400, "{payment_file_kind:?}");
            assert!(report.to_string().contains("online"), "{report}");
        }
    }
}
