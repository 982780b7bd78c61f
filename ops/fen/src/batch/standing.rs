//! `fen batch standing`: customers' recurring payments. Instructions are submitted as the items of a payment
//! file in any format; `fen day-end run` executes each on its due days, as an item of that day's file.

use super::erase::print_erasure_result;
use super::text_erasure::TextErasure;
use super::{PaymentFilesLocation, file_failure, load_processing_rules};
use crate::argument_error::ArgumentError;
use crate::exit::{Exit, Failure, print_result, print_stdout, print_text};
use crate::i18n;
use crate::ids::{parse_day, user_name_parser};
use crate::print::{Table, count};
use clap::{Args, Subcommand};
use fen_book::payment_files::Instruction;
use fen_book::{BusinessDate, LoanNumber};
use fen_payments::texts::{RemittanceInfo, RemittanceStore};
use fen_payments::values::{currency_code, format_id, format_money};
use fen_terms::{Day, Period, PeriodUnit};
use fen_workflows::files::{PaymentFilesError, Recurrence};
use serde_json::json;
use std::fmt::Write as _;
use std::path::PathBuf;

/// Standing instructions: recurring payments and collections, executed at day-end.
#[derive(Args, Debug)]
#[command(after_help = "Examples:
  fen batch standing create rents.csv --every month --by anna --data ./books
  fen batch standing list --data ./books
  fen batch standing cancel RENT-77 --by anna --data ./books
  fen batch standing erase RENT-77 --data ./books

The payment file can have any format that `fen batch submit` takes. Each item becomes an instruction named by the item's id, which cannot be
used again. In CSV and NDJSON a loan repayment can have the amount `due`: whatever is due that day, as far as the account has money.

`fen day-end run` carries out the day's instructions as the payment file STANDING-DATE. Statements show them with the payee's name and
remittance information from the original file.")]
pub(super) struct Arguments {
    #[command(subcommand)]
    act: StandingInstructionCommand,
}

#[derive(Subcommand, Debug)]
enum StandingInstructionCommand {
    /// Create standing instructions from the items of a file
    #[command(after_help = "Example:
  fen batch standing create rents.csv --every month --by anna --data ./books")]
    Create(CreateInstructionArguments),
    /// List standing instructions
    #[command(after_help = "Example:
  fen batch standing list --data ./books")]
    List {
        #[command(flatten)]
        location: PaymentFilesLocation,
    },
    /// Cancel a standing instruction from the next business date on
    #[command(after_help = "Example:
  fen batch standing cancel RENT-7 --by anna --data ./books")]
    Cancel {
        /// The instruction's name: its item's id in the file.
        name: String,
        /// The person who cancels it.
        #[arg(long, value_name = "NAME", value_parser = user_name_parser())]
        by: String,
        #[command(flatten)]
        location: PaymentFilesLocation,
    },
    /// Erase names and remittance information of a standing instruction
    #[command(after_help = "Example:
  fen batch standing erase RENT-7 --data ./books

Payments already made keep their texts. Erase those per day: fen batch erase STANDING-2026-03-05 --item RENT-7")]
    Erase {
        /// The instruction's name: its item's id in the file.
        name: String,
        #[command(flatten)]
        location: PaymentFilesLocation,
    },
}

#[derive(Args, Debug)]
struct CreateInstructionArguments {
    /// The payment file, in any format that `fen batch submit` takes.
    file: PathBuf,
    /// How often: day, week or month, or a multiple such as 2weeks.
    #[arg(long, value_name = "PERIOD", value_parser = parse_period)]
    every: Period,
    /// The first day, for items that name none [default: the next business date].
    #[arg(long, value_name = "DATE", value_parser = parse_day)]
    from: Option<Day>,
    /// The last day [default: until cancelled].
    #[arg(long, value_name = "DATE", value_parser = parse_day)]
    until: Option<Day>,
    /// Processing rules, in TOML; ops/examples/batch.toml explains them.
    #[arg(long, value_name = "RULES.toml")]
    rules: Option<PathBuf>,
    /// The person who creates them.
    #[arg(long, value_name = "NAME", default_value = "", hide_default_value = true, value_parser = user_name_parser())]
    by: String,
    #[command(flatten)]
    location: PaymentFilesLocation,
}

const PERIOD_UNIT_NAMES: [(&str, PeriodUnit); 3] =
    [("day", PeriodUnit::Day), ("week", PeriodUnit::Week), ("month", PeriodUnit::Month)];

fn parse_period(text: &str) -> Result<Period, ArgumentError> {
    let digits = text.len() - text.trim_start_matches(|digit: char| digit.is_ascii_digit()).len();
    let (number, unit) = text.split_at(digits);
    let unit = unit.strip_suffix('s').unwrap_or(unit);
    let unit = PERIOD_UNIT_NAMES.into_iter().find(|(name, _)| *name == unit).map(|(_, unit)| unit);
    let every = if number.is_empty() { Some(1) } else { number.parse().ok().filter(|every| *every > 0) };
    match (unit, every) {
        (Some(unit), Some(every)) => Ok(Period { unit, every }),
        _ => Err(ArgumentError::StandingOrderPeriod),
    }
}

fn period_name(period: Period) -> String {
    let name =
        PERIOD_UNIT_NAMES.into_iter().find(|(_, unit)| *unit == period.unit).map_or("", |(name, _)| name);
    if period.every == 1 { name.to_owned() } else { format!("{} {name}s", period.every) }
}

/// Formats a period for human-readable output.
fn frequency_text(period: Period) -> String {
    match (period.unit, period.every) {
        (PeriodUnit::Day, 1) => text!("cli-batch-day-each").to_owned(),
        (PeriodUnit::Week, 1) => text!("cli-batch-week-each").to_owned(),
        (PeriodUnit::Month, 1) => text!("cli-batch-month-each").to_owned(),
        (PeriodUnit::Day, every) => translate!("cli-batch-every-days", every),
        (PeriodUnit::Week, every) => translate!("cli-batch-every-weeks", every),
        (PeriodUnit::Month, every) => translate!("cli-batch-every-months", every),
    }
}

fn format_date(date: BusinessDate) -> String {
    date.day().map_or_else(String::new, |day| day.to_string())
}

/// Runs the command.
pub(super) fn run(arguments: &Arguments, json: bool) -> Result<Exit, Failure> {
    match &arguments.act {
        StandingInstructionCommand::Create(arguments) => create_standing_instructions(arguments, json),
        StandingInstructionCommand::List { location } => {
            let bank = location.open_existing()?;
            let instructions = bank.payment_files().list_standing_instructions()?;
            let mut store = RemittanceStore::new(Some(&*bank.customers));
            let texts =
                store.remittances_of_instructions(instructions.found.iter().map(|one| one.name.as_str()));
            store.check_readable()?;
            let texts: Texts<'_> = instructions
                .found
                .iter()
                .map(|one| one.name.as_str())
                .zip(texts.into_iter().map(remittance_text))
                .collect();
            let (found, business_date) = (&instructions.found, instructions.begun);
            print_text(&if json {
                json_lines(found, business_date, &texts)
            } else {
                table_text(found, business_date, &texts)
            })
        }
        StandingInstructionCommand::Cancel { name, by, location } => {
            let status = location.open_existing()?.payment_files().cancel_standing_instruction(name, by);
            if let Err(PaymentFilesError::Rejected(status)) = &status {
                let rejected = Failure::rejected(translate!(
                    "cli-batch-was-not-cancelled",
                    name,
                    status = i18n::rejection_message(status.name()).unwrap_or(status.name())
                ))
                .with_status(status.name());
                return Err(rejected
                    .with_help(text!("cli-batch-fen-batch-standing-list-shows-existing-instructions")));
            }
            let status = status?;
            let output = json!({"name": name, "status": status.name()});
            print_result(json, &output, &translate_line!("cli-batch-name-cancelled", name))
        }
        StandingInstructionCommand::Erase { name, location } => {
            let bank = location.open_existing()?;
            let erased = bank.payment_files().erase_standing_instruction_texts(name)?;
            if erased.had_texts {
                TextErasure::Instruction { name: name.clone() }.record(location.data_directory())?;
            }
            print_erasure_result(
                &erased,
                "name",
                name,
                text!("cli-batch-no-texts-are-stored-for-such-instruction"),
                json,
            )
        }
    }
}

fn create_standing_instructions(arguments: &CreateInstructionArguments, json: bool) -> Result<Exit, Failure> {
    let path = &arguments.file;
    let processing_rules = load_processing_rules(arguments.rules.as_deref())?;
    let bank = arguments.location.open()?;
    let recurring = Recurrence {
        interval: arguments.every,
        start_date: arguments.from,
        end_date: arguments.until,
        created_by: arguments.by.clone(),
    };
    let result = bank.payment_files().create_standing_instructions(path, &processing_rules, &recurring);
    let summary = result.map_err(|error| file_failure(path, error))?;
    let text = if json {
        let rejections: Vec<_> =
            summary.rejected.iter().map(|(name, reason)| json!({"name": name, "reason": reason})).collect();
        format!("{}\n", json!({"given": summary.created, "known": summary.existing, "refused": rejections}))
    } else {
        let counts = [count(summary.created), count(summary.existing), summary.rejected.len().to_string()];
        let mut text = translate_line!(
            "cli-batch-created-already-existed-rejected",
            created = counts[0],
            existing = counts[1],
            rejected = counts[2]
        );
        for (name, reason) in &summary.rejected {
            writeln!(text, "  '{name}': {reason}").expect("writing to a string cannot fail");
        }
        text
    };
    print_stdout(&text)?;
    Ok(if summary.rejected.is_empty() { Exit::Success } else { Exit::Rejected })
}

/// The remittance texts of instructions, by name.
type Texts<'a> = std::collections::HashMap<&'a str, String>;

/// Returns the payer's remittance information or reference.
fn remittance_text(info: Option<RemittanceInfo>) -> String {
    let payer_texts = info.unwrap_or_default().payer_texts;
    if payer_texts.remittance.is_empty() { payer_texts.reference } else { payer_texts.remittance.join(" ") }
}

fn format_instruction_amount(instruction: &Instruction) -> String {
    instruction
        .amount
        .map_or_else(|| "due".to_owned(), |amount| format_money(amount.get(), instruction.ledger.get()))
}

fn json_lines(found: &[Instruction], business_date: BusinessDate, texts: &Texts<'_>) -> String {
    found.iter().fold(String::new(), |mut out, instruction| {
        let line = json!({
            "name": instruction.name,
            "debit_account": format_id(instruction.debit_account_id.get()),
            "credit_account": format_id(instruction.credit_account_id.get()),
            "loan_id": format_id(instruction.loan_id.get()),
            "amount": format_instruction_amount(instruction),
            "currency": currency_code(instruction.ledger.get()),
            "every": period_name(instruction.every),
            "first_on": format_date(instruction.first_on),
            "last_on": instruction.last_on.map(format_date),
            "next_on": instruction.next_after(business_date).map(format_date),
            "given_by": instruction.given_by,
            "cancelled_by": instruction.cancelled_by,
            "remittance": texts[instruction.name.as_str()],
        });
        writeln!(out, "{line}").expect("writing to a string cannot fail");
        out
    })
}

fn table_text(found: &[Instruction], business_date: BusinessDate, texts: &Texts<'_>) -> String {
    Table::of(found)
        .text(text!("cli-common-name"), |row| &row.name)
        .text(text!("cli-common-from"), |row| match row.debit_account_id.get() {
            0 => translate!("cli-batch-loan-account"),
            account => format_id(account),
        })
        .text(text!("cli-common-to"), |row| match row.loan_id {
            LoanNumber::ZERO => format_id(row.credit_account_id.get()),
            loan => translate!("cli-batch-loan-loan", loan = format_id(loan.get())),
        })
        .number(text!("cli-common-amount"), |row| {
            let amount = row
                .amount
                .map_or_else(|| translate!("cli-batch-due-of-loan"), |_| format_instruction_amount(row));
            format!("{amount} {}", currency_code(row.ledger.get()))
        })
        .text(text!("cli-batch-every"), |row| frequency_text(row.every))
        .text(text!("cli-batch-next"), |row| match row.next_after(business_date) {
            Some(next) => format_date(next),
            None if row.cancelled_by.is_empty() => translate!("cli-batch-ended"),
            None => translate!("cli-batch-cancelled"),
        })
        .text(text!("cli-batch-for"), |row| texts[row.name.as_str()].clone())
        .text(text!("cli-batch-by"), |row| &row.given_by)
        .render_or(&translate_line!("cli-batch-there-are-no-standing-instructions"))
}
