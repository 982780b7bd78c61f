//! `fen loan correct`: previews or posts the correction of the bank's error on many loans.

use crate::document::{self, DocumentOptions};
use crate::exit::{Exit, Failure, print_json, print_text};
use crate::ids::{parse_day, parse_id_or_iban, parse_typed_id};
use crate::print::{self, Table};
use crate::{i18n, preview};
use clap::{ArgGroup, Args};
use fen_book::{LoanNumber, ProductNumber};
use fen_terms::Day;
use fen_workflows::correction::{self, CorrectedLoan, Correction, Mistake, Outcome, Selection};
use fen_workflows::input;
use serde::{Serialize, Serializer};
use serde_json::json;
use std::collections::BTreeMap;
use std::num::NonZeroU64;
use std::path::PathBuf;

/// Correct a wrong rate, fee or repayment: preview the difference for each loan, then post it.
#[derive(Args, Debug)]
#[command(after_help = "Examples:
  fen loan correct --product 102 --annual-rate 12 --from 2026-04-01 --data ./books
  fen loan correct --product 102 --annual-rate 12 --from 2026-04-01 --approve 1 --letters outbox --data ./books
  fen loan correct --payment 7001 --to-loan 6 --data ./books

Without --approve, nothing is changed. Exit codes: 0 previewed or posted, 1 a loan is rejected or awaits approval.")]
#[command(group = ArgGroup::new("mistake").required(true).args(["annual_rate", "daily_rate", "fee", "payment", "reverse"]))]
#[command(group = ArgGroup::new("selection").multiple(true).conflicts_with("payment")
    .args(["loan", "product", "branch", "disbursed_from", "disbursed_to"]))]
#[command(group = ArgGroup::new("right_payment").multiple(true).args(["to_loan", "on"])
    .conflicts_with_all(["annual_rate", "daily_rate", "fee", "reverse"]))]
pub(crate) struct CorrectLoansArguments {
    /// Only these loans, separated by commas.
    #[arg(long, value_name = "LOAN", value_delimiter = ',', value_parser = parse_typed_id::<LoanNumber>)]
    loan: Vec<LoanNumber>,
    /// Only loans of this product.
    #[arg(long, value_name = "PRODUCT", value_parser = parse_typed_id::<ProductNumber>)]
    product: Option<ProductNumber>,
    /// Only loans of this branch.
    #[arg(long, value_name = "NAME")]
    branch: Option<String>,
    /// Only loans first drawn on or after this date.
    #[arg(long, value_name = "DATE", value_parser = parse_day)]
    disbursed_from: Option<Day>,
    /// Only loans first drawn on or before this date.
    #[arg(long, value_name = "DATE", value_parser = parse_day)]
    disbursed_to: Option<Day>,
    /// The right rate, in per cent per year.
    #[arg(long, value_name = "PERCENT", requires_all = ["from", "selection"])]
    annual_rate: Option<String>,
    /// The right rate, in per cent per day.
    #[arg(long, value_name = "PERCENT", requires_all = ["from", "selection"])]
    daily_rate: Option<String>,
    /// The fee that each loan was charged in error.
    #[arg(long, value_name = "AMOUNT", requires_all = ["from", "selection"])]
    fee: Option<String>,
    /// The first day of the right rate, or the date of the fee.
    #[arg(long, value_name = "DATE", value_parser = parse_day, conflicts_with_all = ["payment", "reverse"])]
    from: Option<Day>,
    /// The repayment that has the wrong loan or value date.
    #[arg(long, value_name = "EVENT", value_parser = parse_id_or_iban, requires = "right_payment")]
    payment: Option<u128>,
    /// The repayment's right loan.
    #[arg(long, value_name = "LOAN", value_parser = parse_typed_id::<LoanNumber>)]
    to_loan: Option<LoanNumber>,
    /// The repayment's right value date.
    #[arg(long, value_name = "DATE", value_parser = parse_day)]
    on: Option<Day>,
    /// Reverse the correction of a rate or a fee that has this number.
    #[arg(long, value_name = "NUMBER")]
    reverse: Option<NonZeroU64>,
    /// Post the correction under this new number. Repeating the command completes it, and posts nothing twice.
    #[arg(long, value_name = "NUMBER")]
    approve: Option<NonZeroU64>,
    /// Write a letter for each corrected loan into this folder, as a PDF.
    #[arg(long, value_name = "DIR", requires = "approve")]
    letters: Option<PathBuf>,
    #[command(flatten)]
    documents: DocumentOptions,
}

impl CorrectLoansArguments {
    fn to_correction(&self) -> Result<Correction, Failure> {
        let Self { product, disbursed_from, disbursed_to, .. } = *self;
        let rate = input::parse_interest_rate(self.annual_rate.as_deref(), self.daily_rate.as_deref())?;
        let mistakes = [
            rate.zip(self.from).map(|(rate, from)| Mistake::Rate { rate, from }),
            self.fee.clone().zip(self.from).map(|(amount, on)| Mistake::Fee { amount, on }),
            self.payment.map(|event| Mistake::Payment { event, loan: self.to_loan, on: self.on }),
            self.reverse.map(Mistake::Correction),
        ];
        let mistake = mistakes.into_iter().flatten().next().expect("the arguments require one mistake");
        let (loans, branch) = (self.loan.clone(), self.branch.clone());
        Ok(Correction { loans: Selection { loans, product, branch, disbursed_from, disbursed_to }, mistake })
    }
}

/// Runs `fen loan correct`.
pub(crate) fn correct_loans(arguments: &CorrectLoansArguments, json: bool) -> Result<Exit, Failure> {
    let correction = arguments.to_correction()?;
    let number = arguments.approve.filter(|_| !preview::is_requested());
    let books = arguments.documents.books.open()?;
    let loans = match number {
        Some(number) => correction::post(&*books, &correction, number)
            .map_err(|error| Failure::from(error).after_sending(Some(&format!("--approve {number}"))))?,
        None => correction::preview(&*books, &correction)?,
    };
    // The documents open the ledger themselves, and a data directory can be open only once.
    drop(books);
    let posted: Vec<_> = loans
        .iter()
        .filter(|loan| matches!(loan.outcome, Outcome::Posted | Outcome::AlreadyPosted))
        .collect();
    if let Some((folder, number)) = arguments.letters.as_ref().zip(number) {
        document::write_letters(&arguments.documents, &posted, folder, |source, loan| {
            source.build_correction_notice(loan, number.get())
        })?;
    }
    let left = loans
        .iter()
        .filter(|loan| matches!(loan.outcome, Outcome::Rejected(_) | Outcome::Proposed(_)))
        .count();
    let conclusion = match number {
        _ if loans.is_empty() => translate_line!("cli-loan-correction-affects-nothing"),
        None => translate_line!("cli-loan-correction-previewed"),
        Some(number) if left == 0 => translate_line!("cli-loan-correction-posted", number = number.get()),
        Some(number) => translate_line!("cli-loan-correction-incomplete", number = number.get(), left),
    };
    if json {
        print_json(&BTreeMap::from([("loans", loans.iter().map(JsonRow).collect::<Vec<_>>())]))?;
    } else {
        print_text(&(format_differences(&loans) + &conclusion))?;
    }
    Ok(if left == 0 { Exit::Success } else { Exit::Rejected })
}

/// Converts a loan only while it is written, because a book has millions.
struct JsonRow<'a>(&'a CorrectedLoan);

impl Serialize for JsonRow<'_> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let Self(loan) = self;
        let row = json!({
            "loan_id": loan.loan.to_string(), "account_id": loan.account.to_string(), "ledger": loan.ledger,
            "interest": loan.interest.to_string(), "charges": loan.charges.to_string(),
            "refund": loan.refund.to_string(), "status": status_name(&loan.outcome),
        });
        row.serialize(serializer)
    }
}

const fn status_name(outcome: &Outcome) -> &'static str {
    match outcome {
        Outcome::Ready => "ready",
        Outcome::Posted => "created",
        Outcome::AlreadyPosted => "exists",
        Outcome::Proposed(_) => "awaiting_approval",
        Outcome::Rejected(status) => status,
    }
}

/// Formats a row for each loan, and the totals of each currency.
fn format_differences(loans: &[CorrectedLoan]) -> String {
    let describe = |outcome: &Outcome| match outcome {
        Outcome::Ready | Outcome::Posted => String::new(),
        Outcome::AlreadyPosted => text!("cli-loan-correction-exists").to_owned(),
        Outcome::Proposed(message) => message.clone(),
        Outcome::Rejected(status) => {
            i18n::rejection_message(status).map_or_else(|| status.replace('_', " "), str::to_owned)
        }
    };
    let amounts = |loan: &CorrectedLoan| [loan.interest, loan.charges, loan.refund];
    let mut totals = BTreeMap::<u32, [i128; 3]>::new();
    for loan in loans {
        let sums = totals.entry(loan.ledger).or_default();
        sums.iter_mut().zip(amounts(loan)).for_each(|(sum, amount)| *sum += amount);
    }
    let rows = loans.iter().map(|loan| (loan.ledger, Some(loan)));
    let (totals, total) = (&totals, text!("cli-loan-correction-total"));
    let money = |part: usize| {
        move |(ledger, loan): (u32, Option<&CorrectedLoan>)| {
            print::money(ledger, loan.map_or(totals[&ledger], amounts)[part])
        }
    };
    Table::of(rows.chain(totals.keys().map(|ledger| (*ledger, None))))
        .text(text!("cli-common-loan"), |(_, loan)| {
            loan.map_or_else(|| total.to_owned(), |loan| print::format_id(loan.loan.get()))
        })
        .text(text!("cli-common-account"), |(ledger, loan)| {
            loan.map_or_else(|| print::currency(ledger), |loan| print::account_name(loan.account))
        })
        .number(text!("cli-common-interest"), money(0))
        .number(text!("cli-loan-correction-charges"), money(1))
        .number(text!("cli-loan-correction-refund"), money(2))
        .text("", |(_, loan)| loan.map_or_default(|loan| describe(&loan.outcome)))
        .render_or("")
}
