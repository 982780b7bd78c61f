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

use super::lending::{
    BACKGROUND_TRANSFERS_PER_SECOND, DISBURSE_FIRST_LOAN, DISBURSEMENT_DAY, FIRST_INSTALMENT_DUE_DAY,
    background_load, background_workload, business_date, close_days, create_product,
};
use super::{CpuMeter, ScenarioRun, record_throughput};
use crate::NoProgress;
use crate::deployment::Deployment;
use crate::drive::{
    DriveResult, LoadConfig, drive_load, open_account_batches, open_accounts, with_background_load,
};
use crate::error::{LoadError, LoadResult, file_error};
use crate::loans::{BorrowerAction, Borrowers, ExpectedLoanTotals, PRODUCT_ID, day_from_march_offset};
use crate::measure::{read_resident_memory, reset_peak_resident_memory};
use crate::payment_file::{FileSubmission, ProcessedPaymentFile};
pub use crate::plan::GeneratedPaymentFileKind;
use crate::report::{PaymentFileSummary, RunReport, rate_per_second};
use fen_api::ClusterConnection;
use fen_payments::ledger::{ConnectedLedger, PaymentLedger};
use fen_payments::run_at_low_priority;
use fen_payments::values::{format_decimal, format_id};
use std::fs::File;
use std::io::{self, BufWriter, Write};
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::time::Duration;

/// Size of the file that runs alongside online traffic, as a percentage of the timed file.
const CONCURRENT_FILE_SIZE_PERCENT: u64 = 25;

/// Default duration of the baseline latency measurement, in which single transfers run without a payment file.
const BASELINE_DURATION: Duration = Duration::from_secs(5);

impl GeneratedPaymentFileKind {
    const fn borrower_action(self) -> BorrowerAction {
        match self {
            Self::DisbursementCsv | Self::DisbursementPain001 => DISBURSE_FIRST_LOAN,
            Self::CollectionCsv | Self::CollectionPain008 => BorrowerAction::Repay,
        }
    }

    fn payment_file_rules_text(self) -> String {
        let action = if self.borrower_action() == BorrowerAction::Repay { "repay" } else { "disburse" };
        format!("[every]\nact = \"{action}\"\ncurrency = \"CNY\"\nproduct_id = \"{PRODUCT_ID}\"\n")
    }
}

/// Runs the payment file scenario: generates the files, processes them on a deployment and verifies the result.
struct PaymentFileBenchmark<'a> {
    run: ScenarioRun<'a>,
    borrowers: Borrowers,
    ledger: &'a (dyn PaymentLedger + Sync),
    /// The directory for files and outcomes.
    directory: PathBuf,
}

/// Runs the payment file scenario, and returns the number of loans.
pub(super) fn measure(run: ScenarioRun<'_>, report: &mut RunReport) -> LoadResult<u64> {
    let ScenarioRun { plan, site, .. } = run;
    let count = plan.loans + (plan.loans * CONCURRENT_FILE_SIZE_PERCENT).div_ceil(100);
    let borrowers =
        Borrowers { seed: plan.seed, number_offset: plan.account_number_offset(), count, auto_debit: false };
    let network;
    let connection: &dyn fen_connection::Connection = match site {
        Deployment::InProcess(ledger, _) => ledger,
        Deployment::LocalNodes { cluster, .. } | Deployment::External { cluster, .. } => {
            let client = cluster.next_client().clone();
            network = ClusterConnection::connect(1, || Ok::<_, LoadError>(client.clone()))?
                .with_sequential_commands();
            &network
        }
    };
    let directory = site.data_dir().unwrap_or(Path::new(".")).join("files");
    PaymentFileBenchmark { run, borrowers, ledger: &ConnectedLedger(connection), directory }
        .measure(report)?;
    Ok(count)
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
    fn measure(&self, report: &mut RunReport) -> LoadResult<()> {
        let ScenarioRun { plan, site, progress } = self.run;
        let on = self.set_up(report)?;
        let timed = self.generate_file(plan.payment_file_kind, "timed", 0..plan.loans, on)?;
        let extra =
            self.generate_file(plan.payment_file_kind, "beside", plan.loans..self.borrowers.count, on)?;
        let workload = background_workload(plan);
        let rate = plan.commands_per_second.unwrap_or(BACKGROUND_TRANSFERS_PER_SECOND);

        site.wait_for_background_work(plan);
        progress.step("online only", BASELINE_DURATION.as_secs());
        let duration_max = Some(plan.duration_max.unwrap_or(BASELINE_DURATION));
        let baseline_load = LoadConfig { duration_max, ..background_load(&workload, 0, rate) };
        let baseline = drive_load(site.target(), &baseline_load, &NoProgress)?;

        progress.step("file", plan.loans);
        reset_peak_resident_memory();
        let (client_memory_before, meter) = (read_resident_memory().current, CpuMeter::start(site));
        let timed_result = self.process_file(&timed)?;
        let client_memory = read_resident_memory();
        meter.stop(report, Duration::ZERO);
        self.run.record_memory(report);
        if site.is_client_a_separate_process() {
            report.rss_bytes += client_memory.current;
            report.rss_peak_bytes += client_memory.peak;
        }
        record_throughput(report, timed_result.progress.taken, timed_result.total_time);

        site.wait_for_background_work(plan);
        progress.step("file and online", self.borrowers.count - plan.loans);
        let load = background_load(&workload, baseline.sent_batch_numbers().count() as u64, rate);
        let (second, concurrent) = with_background_load(site.target(), load, || self.process_file(&extra))?;
        report.latency_ms = Some(concurrent.timing.latency_percentiles());
        report.rejections_by_status = concurrent.rejections.counts_by_status();
        report.payment_file = Some(PaymentFileSummary {
            kind: crate::value_name(&plan.payment_file_kind),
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
        expected.add_for_all_borrowers(DISBURSE_FIRST_LOAN);
        if self.run.plan.payment_file_kind.borrower_action() == BorrowerAction::Repay {
            expected.add_for_all_borrowers(BorrowerAction::Repay);
        }
        report.verification_errors = expected.find_mismatches(self.run.site.target())?;
        let rejected = report.payment_file.as_ref().map_or(0, |file| file.rejected_items);
        if rejected > 0 || report.measured_transfers != self.run.plan.loans {
            let (done, items) = (report.measured_transfers, self.run.plan.loans);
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

    /// Creates the product, the accounts and any loans that the files collect. Advances to the files' business date,
    /// and returns it in days since 1 March.
    fn set_up(&self, report: &mut RunReport) -> LoadResult<u64> {
        let ScenarioRun { plan, site, progress } = self.run;
        create_product(site.target(), self.borrowers.loan_product())?;
        open_accounts(site.target(), &background_workload(plan), &NoProgress)?;
        progress.step("accounts", self.borrowers.count);
        open_account_batches(site.target(), self.borrowers.account_batches(), progress)?;
        close_days(site.target(), business_date(DISBURSEMENT_DAY - 1))?;
        if plan.payment_file_kind.borrower_action() != BorrowerAction::Repay {
            return Ok(DISBURSEMENT_DAY);
        }
        progress.step("disburse", self.borrowers.count);
        let kind = GeneratedPaymentFileKind::DisbursementCsv;
        let disbursements = self.generate_file(kind, "pay-out", 0..self.borrowers.count, DISBURSEMENT_DAY)?;
        report.warm_up_transfers = self.process_file(&disbursements)?.progress.taken;
        close_days(site.target(), business_date(FIRST_INSTALMENT_DUE_DAY - 1))?;
        Ok(FIRST_INSTALMENT_DUE_DAY)
    }

    /// Generates a file with the items of a range of borrowers.
    fn generate_file(
        &self,
        kind: GeneratedPaymentFileKind,
        name: &'static str,
        numbers: Range<u64>,
        day_offset: u64,
    ) -> LoadResult<GeneratedFile> {
        std::fs::create_dir_all(&self.directory).map_err(file_error(&self.directory))?;
        let path = self.directory.join(name);
        let size_bytes = write_payment_file(kind, &path, self.borrowers, numbers, day_offset)
            .map_err(file_error(&path))?;
        Ok(GeneratedFile { kind, name, path, size_bytes, day_offset })
    }

    /// Validates and executes a payment file at low scheduling priority.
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
        run_at_low_priority(|| file.process_file(self.ledger, &|count| self.run.progress.done(count)))
    }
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
        loan: format_id(borrowers.loan_id(borrower_number, 0).get()),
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
    let items =
        numbers.clone().map(|number| build_payment_file_item(borrowers, kind.borrower_action(), number));
    match kind {
        GeneratedPaymentFileKind::DisbursementCsv => {
            writeln!(out, "id,credit_account,loan_id,amount,periods,daily_rate")?;
            for PaymentFileItem { borrower_number, account, loan, amount, periods, daily_rate_bps } in items {
                writeln!(out, "P-{borrower_number},{account},{loan},{amount},{periods},0.0{daily_rate_bps}")?;
            }
        }
        GeneratedPaymentFileKind::CollectionCsv => {
            writeln!(out, "id,debit_account,loan_id,amount")?;
            for PaymentFileItem { borrower_number, account, loan, amount, .. } in items {
                writeln!(out, "C-{borrower_number},{account},{loan},{amount}")?;
            }
        }
        GeneratedPaymentFileKind::DisbursementPain001 | GeneratedPaymentFileKind::CollectionPain008 => {
            write_iso20022_pain_message(&mut out, kind, items, numbers, on)?;
        }
    }
    let file = out.into_inner().map_err(io::IntoInnerError::into_error)?;
    file.sync_all()?;
    Ok(file.metadata()?.len())
}

fn write_iso20022_pain_message(
    out: &mut impl Write,
    kind: GeneratedPaymentFileKind,
    items: impl Iterator<Item = PaymentFileItem>,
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
    for PaymentFileItem { borrower_number, account, loan, amount, periods, daily_rate_bps } in items {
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
    use crate::deployment::RunEnvironment;
    use crate::scenario::{BenchmarkPlan, Scenario, run_scenario};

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
            let report = run_scenario(&plan, host, &NoProgress).unwrap();
            assert_eq!(report.verification_errors, Vec::<String>::new(), "{payment_file_kind:?}");
            assert!(report.verified && report.measured_transfers == 400, "{payment_file_kind:?}");
            assert!(report.to_string().contains("online"), "{report}");
        }
    }
}
