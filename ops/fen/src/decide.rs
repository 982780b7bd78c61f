//! `fen decide`: reads features from standard input and writes decisions to standard output, one per line.
//! Decisions can be recorded in the ledger and disbursed in the same call.
//!
//! The rules are in `fen-credit`; this module is only the command-line interface. Tested by
//! `ops/fen/tests/decisions.rs`.

pub(crate) mod line;
mod output;

use crate::books::LedgerArguments;
use crate::exit::{Exit, Failure, to_json_line};
use crate::ids::parse_id_or_iban;
use crate::lines::{LINE_SIZE_MAX, ReadLineOutcome, next_line};
use crate::model::{ErrorJson, file_failure};
use clap::Args;
use fen_connection::{Connection, ConnectionError};
use fen_credit::{FeatureReader, ScorerScratch};
use fen_export::LedgerAddress;
use fen_ledger::ProductNumber;
use fen_tabular::TextReader;
use fen_workflows::credit;
use fen_workflows::credit::case::{self, ApplicationLineErrors, CreditApplication};
use fen_workflows::credit::output::DecisionJson;
use fen_workflows::credit::record::DecisionRecorder;
use fen_workflows::order::CommandError;
use std::io::{BufReader, Write as _};
use std::path::{Path, PathBuf};
use std::sync::Arc;

/// Decide loan applications: read one case per line as JSON, print a decision for each.
#[derive(Args, Debug)]
#[command(after_help = r#"Examples:
  fen decide --policy policy.toml <<'END'
  {"id": "A-17", "customer": "77", "amount": "5000000", "features": {"income": 8200, "months_employed": 14}}
  END
  fen decide --policy policy.toml --data ./books < cases.jsonl
  fen decide --policy policy.toml --disburse 102 --data ./books < cases.jsonl

Each line is a case with its features, or the features alone. An unknown value is null; a missing feature is an error. Amounts are in minor units.
A decision is approve, refuse or refer (a person decides), with limit, rate, term, the main reasons, and the hashes that make it reproducible.
While the policy's stop_file exists, every case is referred. docs/credit-decisions.md explains policies.

With --data or --endpoint decisions are recorded in the ledger. Lines then need an "id", and each case is decided once. With --disburse, approved
loans are disbursed immediately, to the "account" in the line; this is safe to repeat with the same id.

An invalid line returns {"error": {"line", "field", "reason"}}. Exits 1 if there was one, or if a decision could not be recorded or
paid out."#)]
pub(crate) struct Arguments {
    /// The credit policy, in TOML. Its models are in the same directory.
    #[arg(long, value_name = "FILE")]
    policy: PathBuf,
    /// Disburse approved loans at once, under this product.
    #[arg(long, value_name = "PRODUCT", value_parser = parse_id_or_iban)]
    disburse: Option<u128>,
    #[command(flatten)]
    books: LedgerAddress,
}

/// Runs the command.
pub(crate) fn run(arguments: &Arguments, json: bool) -> Result<Exit, Failure> {
    let books = open_decision_ledger(arguments)?;
    let line_decider =
        CreditApplicationDecider::open(&arguments.policy, books.as_deref(), arguments.disburse, json)?;
    line_decider.decision_service.check_product()?;
    let mut reader = FeatureReader::new(line_decider.decision_service.decider().schema());
    let mut scratch = ScorerScratch::default();
    let case_context = line_decider.decision_service.parse_context();
    for_each_line(&mut |line, number| {
        let case = line.and_then(|line| case::parse_application(line, number, &mut reader, &case_context));
        let case = case.and_then(|case| match line_decider.decision_service.missing_field(&case) {
            Some((field, reason)) => Err(ApplicationLineErrors::new(number, field, reason)),
            None => Ok(case),
        });
        let output_text = match case {
            Ok(case) => line_decider.decide_application(&case, number, &mut scratch)?,
            Err(errors) => Err(errors),
        };
        match output_text {
            Ok(output_text) => Ok(output_text),
            Err(errors) if json => Ok((to_json_line(&ErrorJson { error: &errors })?, false)),
            Err(errors) => Ok((errors.to_message(), false)),
        }
    })
}

/// Decides and records one case, and returns the text that the command would print.
pub(crate) fn decide_one_application(
    policy: &Path,
    books: &dyn Connection,
    line: &str,
) -> Result<String, Failure> {
    let line_decider = CreditApplicationDecider::open(policy, Some(books), None, false)?;
    let mut reader = FeatureReader::new(line_decider.decision_service.decider().schema());
    let case_context = line_decider.decision_service.parse_context();
    let case = case::parse_application(line.as_bytes(), 1, &mut reader, &case_context);
    let case = case.map_err(|errors| Failure::rejected(errors.to_message()))?;
    let output_text = line_decider.decide_application(&case, 1, &mut ScorerScratch::default())?;
    Ok(output_text.map_err(|errors| Failure::rejected(errors.to_message()))?.0)
}

/// Opens the ledger in which decisions are recorded, if one is specified.
fn open_decision_ledger(arguments: &Arguments) -> Result<Option<Arc<dyn Connection>>, Failure> {
    let at = LedgerArguments::from(arguments.books.clone());
    match (arguments.books.is_missing(), arguments.disburse) {
        (true, None) => Ok(None),
        (true, Some(_)) => Err(Failure::usage("--disburse needs a ledger: --data or --endpoint")),
        // Disbursement needs an existing ledger, whereas a decision may be the first entry in a new one.
        (false, Some(_)) => Ok(Some(at.open()?)),
        (false, None) => Ok(Some(at.open_or_create()?)),
    }
}

/// A handler for one input line or its parse error. Returns the output text and whether the line fully
/// succeeded.
pub(crate) type LineHandler<'a> =
    dyn FnMut(Result<&[u8], ApplicationLineErrors>, u64) -> Result<(String, bool), Failure> + 'a;

/// Processes standard input line by line, writing each result before reading the next line.
pub(crate) fn for_each_line(handler: &mut LineHandler) -> Result<Exit, Failure> {
    let read_error = |error| Failure::unreachable(format!("cannot read standard input: {error}"));
    let write_error = |error| Failure::unreachable(format!("cannot write standard output: {error}"));
    // Accept a byte order mark or UTF-16, as written by Windows and spreadsheets.
    let mut input = BufReader::new(TextReader::interactive(std::io::stdin().lock()));
    let mut output = fen_export::lock_stdout();
    let (mut buffer, mut exit) = (Vec::new(), Exit::Success);
    for number in 1_u64.. {
        let line = match next_line(&mut input, &mut buffer, LINE_SIZE_MAX).map_err(read_error)? {
            ReadLineOutcome::End => break,
            ReadLineOutcome::TooLong => Err(ApplicationLineErrors::new(
                number,
                "",
                format!("the line is longer than {LINE_SIZE_MAX} bytes"),
            )),
            ReadLineOutcome::Read if buffer.trim_ascii().is_empty() => continue,
            ReadLineOutcome::Read => Ok(buffer.as_slice()),
        };
        let (handler, succeeded) = handler(line, number)?;
        if !succeeded {
            exit = Exit::Rejected;
        }
        output.write_all(handler.as_bytes()).and_then(|()| output.flush()).map_err(write_error)?;
    }
    Ok(exit)
}

/// Decides input lines and formats the results.
struct CreditApplicationDecider<'b> {
    decision_service: credit::DecisionService<'b>,
    is_json_output: bool,
}

impl<'b> CreditApplicationDecider<'b> {
    /// Creates a decider from a policy, the ledger in which to record, and the product under which to
    /// disburse.
    fn open(
        policy: &Path,
        books: Option<&'b dyn Connection>,
        disburse: Option<u128>,
        is_json_output: bool,
    ) -> Result<Self, Failure> {
        let recorder =
            books.map(|books| DecisionRecorder { connection: books, product: disburse.map(ProductNumber) });
        let decision_service =
            credit::DecisionService::open(policy, recorder).map_err(|error| file_failure(policy, &error))?;
        if books.is_none() && decision_service.decider().policy().trial_limits.is_some() {
            let reason = "the policy has a sandbox, whose usage the ledger tracks: --data or --endpoint";
            return Err(Failure::usage(reason));
        }
        Ok(Self { decision_service, is_json_output })
    }

    /// Returns the output for a case and whether its decision was fully carried out, or the reason why the
    /// ledger rejected it entirely.
    fn decide_application(
        &self,
        case: &CreditApplication,
        number: u64,
        scratch: &mut ScorerScratch,
    ) -> Result<Result<(String, bool), ApplicationLineErrors>, Failure> {
        let (decision, recorded) = match self.decision_service.decide(case, scratch) {
            Ok(decided) => decided,
            Err(CommandError::Ledger(ConnectionError::Rejected(rejected))) => {
                return Ok(Err(ApplicationLineErrors::new(number, "", rejected.message)));
            }
            Err(error) => return Err(error.into()),
        };
        let output_text = if self.is_json_output {
            to_json_line(&DecisionJson::new(&decision, case, &recorded))?
        } else {
            output::format_decision(&decision, case, number, self.decision_service.decider(), &recorded)
        };
        Ok(Ok((output_text, recorded.is_fully_executed())))
    }
}
