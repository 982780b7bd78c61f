//! `fen decision`: looks up recorded decisions and checks that they can be reproduced.
//!
//! An auditor supplies the features, the model and the policy; the ledger stores their hashes. Tested by
//! `ops/fen/tests/decisions.rs`.

use crate::books::LedgerArguments;
use crate::decide::for_each_line;
use crate::exit::{Exit, Failure, print_json, print_text, to_json_line};
use crate::ids::parse_id_or_iban;
use crate::model::{ErrorJson, file_failure};
use crate::order::{print_outcome, submit_account_action};
use clap::{Args, Subcommand};
use fen_book::agreement::command::AgreementAction;
use fen_credit::{Decider, Decision, DecisionRequest, FeatureReader, ScorerScratch, open_policy};
use fen_workflows::credit::case::{
    ApplicationLineErrors, CreditApplication, ParseContext, parse_application,
};
use fen_workflows::credit::record::{DecisionRecorder, StoredDecision};
use serde::Serialize;
use std::cell::RefCell;
use std::path::PathBuf;

/// Look up recorded credit decisions, and check that they can be reproduced.
#[derive(Args, Debug)]
#[command(after_help = "Examples:
  fen decision show A-17 --data ./books
  fen decision check --policy policy.toml --data ./books < cases.jsonl
  fen decision withdraw 0192f0a1-0000-7000-8000-000000000001 --account 1001 --data ./books")]
pub(crate) struct Arguments {
    #[command(subcommand)]
    command: DecisionCommand,
}

#[derive(Subcommand, Debug)]
enum DecisionCommand {
    Check(CheckDecisionArguments),
    Show(ShowDecisionArguments),
    Withdraw(WithdrawConsentArguments),
}

/// Decide cases again, and compare with the recorded decisions.
#[derive(Args, Debug)]
#[command(after_help = "Example:
  fen decision check --policy policy.toml --data ./books < cases.jsonl

Needs the same input lines, policy and models that `fen decide` had. Signed records are checked as of the time of the decision.
Exit codes: 0 every decision is reproduced exactly, 1 otherwise; differences are printed.")]
struct CheckDecisionArguments {
    /// The credit policy, in TOML. Its models are in the same directory.
    #[arg(long, value_name = "FILE")]
    policy: PathBuf,
    #[command(flatten)]
    books: LedgerArguments,
}

/// Show the recorded decision on a case.
#[derive(Args, Debug)]
#[command(after_help = "Example:
  fen decision show A-17 --data ./books")]
struct ShowDecisionArguments {
    /// The case's id, as `fen decide` read it.
    case: String,
    #[command(flatten)]
    books: LedgerArguments,
}

/// Withdraw a customer's consent to data sharing: no later decision uses records that rely on it.
#[derive(Args, Debug)]
#[command(after_help = "Example:
  fen decision withdraw 0192f0a1-0000-7000-8000-000000000001 --account 1001 --data ./books")]
struct WithdrawConsentArguments {
    /// The consent's id, as signed records name it.
    #[arg(value_parser = parse_id_or_iban)]
    consent: u128,
    /// One of the customer's accounts.
    #[arg(long, value_parser = parse_id_or_iban)]
    account: u128,
    #[command(flatten)]
    books: LedgerArguments,
}

/// Runs the command.
pub(crate) fn run(arguments: &Arguments, json: bool) -> Result<Exit, Failure> {
    match &arguments.command {
        DecisionCommand::Check(arguments) => check_recorded_decisions(arguments, json),
        DecisionCommand::Show(arguments) => show_decision(arguments, json),
        DecisionCommand::Withdraw(arguments) => withdraw_consent(arguments, json),
    }
}

fn show_decision(arguments: &ShowDecisionArguments, json: bool) -> Result<Exit, Failure> {
    let books = arguments.books.open()?;
    let recorder = DecisionRecorder { connection: books.as_ref(), product: None };
    let Some(found) = recorder.find_decision(&arguments.case)? else {
        return Err(Failure::not_found(format!("no decision is recorded for case {}", arguments.case)));
    };
    if json {
        return print_json(&found);
    }
    let StoredDecision { decision, cause, score, model, policy, features, hash, .. } = &found;
    print_text(&format!(
        "{}: {decision} ({cause}), score {score}, on {}\n  model     {model}\n  policy    {policy}\n  features  {features}\n  \
         decision  {hash}\n",
        arguments.case,
        decision_date_text(&found)
    ))
}

fn withdraw_consent(arguments: &WithdrawConsentArguments, json: bool) -> Result<Exit, Failure> {
    let books = arguments.books.open()?;
    let action = AgreementAction::WithdrawConsent { consent: arguments.consent };
    let outcome = submit_account_action(books.as_ref(), arguments.account, action)?;
    print_outcome(&outcome, &[], "The consent is withdrawn: decisions no longer use its records.", json)
}

#[derive(Serialize)]
struct DecisionCheckJson<'a> {
    id: &'a str,
    #[serde(rename = "is_repeated")]
    is_reproduced: bool,
    #[serde(skip_serializing_if = "Option::is_none")]
    #[serde(rename = "differs")]
    first_difference: Option<&'static str>,
    #[serde(rename = "recorded")]
    recorded_decision: Option<&'a StoredDecision>,
    hash: String,
}

fn check_recorded_decisions(arguments: &CheckDecisionArguments, json: bool) -> Result<Exit, Failure> {
    let decider = open_policy(&arguments.policy).map_err(|error| file_failure(&arguments.policy, &error))?;
    let books = arguments.books.open()?;
    let recorder = DecisionRecorder { connection: books.as_ref(), product: None };
    let (mut reader, mut scratch) = (FeatureReader::new(decider.schema()), ScorerScratch::default());
    let failed = RefCell::new(None);
    let decided_at = |id: Option<&str>| {
        let found = id.map_or(Ok(None), |id| recorder.find_decision(id));
        found
            .unwrap_or_else(|failure| {
                failed.replace(Some(failure.into()));
                None
            })
            .map_or(0, |recorded| recorded.timestamp / 1_000_000_000)
    };
    let case_context = ParseContext { policy: decider.policy(), decided_at: &decided_at };
    for_each_line(&mut |line, number| {
        let case = line.and_then(|line| parse_application(line, number, &mut reader, &case_context));
        let case = case.and_then(|case| match case.id {
            Some(_) => Ok(case),
            None => Err(ApplicationLineErrors::new(
                number,
                "id",
                "is missing: the ledger identifies the case by it",
            )),
        });
        if let Some(failure) = failed.take() {
            return Err(failure);
        }
        match case {
            Ok(case) => reproduce_decision(&recorder, &decider, &case, &mut scratch, json),
            Err(errors) if json => Ok((to_json_line(&ErrorJson { error: &errors })?, false)),
            Err(errors) => Ok((errors.to_message(), false)),
        }
    })
}

/// Decides a case again and reports whether the result matches the recorded one.
fn reproduce_decision(
    recorder: &DecisionRecorder,
    decider: &Decider,
    case: &CreditApplication,
    scratch: &mut ScorerScratch,
    json: bool,
) -> Result<(String, bool), Failure> {
    let id = case.id.as_deref().unwrap_or_default();
    let found = recorder.find_decision(id)?;
    let request = DecisionRequest {
        applicant_id: case.subject(),
        amount: case.amount,
        consented_records: &case.consented_records,
        ..DecisionRequest::new(&case.features)
    };
    let request = found.as_ref().map_or(request, |recorded| recorded.original_request(&request));
    let decision = decider.decide(&request, scratch);
    let first_difference = match &found {
        None => Some("no decision is recorded for this case"),
        Some(recorded) => first_difference(recorded, &decision),
    };
    let is_reproduced = first_difference.is_none();
    let output = if json {
        let hash = decision.hash().to_string();
        to_json_line(&DecisionCheckJson {
            id,
            is_reproduced,
            first_difference,
            recorded_decision: found.as_ref(),
            hash,
        })?
    } else {
        match (first_difference, &found) {
            (None, Some(recorded)) => {
                let StoredDecision { decision, score, .. } = recorded;
                format!("{id}: as recorded on {}: {decision}, score {score}\n", decision_date_text(recorded))
            }
            (description, _) => format!("{id}: not reproduced: {}\n", description.unwrap_or_default()),
        }
    };
    Ok((output, is_reproduced))
}

fn decision_date_text(recorded: &StoredDecision) -> &str {
    recorded.decided_on.as_deref().unwrap_or("an unknown day")
}

/// Returns the first difference between a decision and its record.
fn first_difference(recorded: &StoredDecision, decision: &Decision) -> Option<&'static str> {
    let parts = [
        ("it was decided with a different policy", &recorded.policy, decision.policy_hash.to_string()),
        ("it was decided with a different model", &recorded.model, decision.model_hash.to_string()),
        ("it was decided from different features", &recorded.features, decision.features_hash.to_string()),
        ("the result differs", &recorded.hash, decision.hash().to_string()),
    ];
    parts.into_iter().find(|(_, recorded, actual)| *recorded != actual).map(|(description, _, _)| description)
}
