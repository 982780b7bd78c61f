//! `fen product`: validates loan products written in TOML and stores them in the ledger.
//!
//! A file has the same fields as `put_product` in `fen exec` and is read by the same code, so the semantics
//! are identical.

mod show;

use crate::exec::ExecLedgerArguments;
use crate::exit::{Exit, Failure, print_json, print_stdout};
use crate::i18n;
use clap::{Args, Subcommand};
use fen_book::loan::product_status::ProductStatus;
use fen_connection::{Connection, ConnectionError};
use fen_json::FieldError;
use fen_json::product_reply::{TermSource, list_product_terms, parse_product};
use fen_json::product_values::read_product;
use fen_ledger::LedgerError;
use fen_terms::Currency;
use serde_json::{Value, json};
use std::path::{Path, PathBuf};

/// Check loan products written in TOML, and register them.
#[derive(Args, Debug)]
#[command(subcommand_negates_reqs = true)]
#[command(after_help = "Examples:
  fen product microloan.toml
  fen product show 101 --data ./books
  fen product microloan.toml tuition.toml --data ./books
  fen product microloan.toml --endpoint 127.0.0.1:7001 --certificates fen-dev

Each file has one product, with the fields of `put_product` (`fen exec --help`): money in minor units, rates in per cent. Without --data or --endpoint
files are only checked. A changed product becomes its next version; existing loans keep their terms.
Exit codes: 0 in force (or valid, if only checked), 1 rejected.")]
#[command(mut_arg("data", |data| data.help("The ledger's data directory. Created if missing")))]
pub(crate) struct Arguments {
    #[command(subcommand)]
    act: Option<ProductCommand>,
    /// The product files.
    #[arg(value_name = "FILE", required = true)]
    files: Vec<PathBuf>,
    #[command(flatten)]
    location: ExecLedgerArguments,
}

#[derive(Subcommand, Debug)]
enum ProductCommand {
    Show(show::Arguments),
}

/// Runs the command.
pub(crate) fn run(arguments: &Arguments, json: bool) -> Result<Exit, Failure> {
    if let Some(ProductCommand::Show(show)) = &arguments.act {
        return show::run(show, json);
    }
    let products: Vec<Value> = arguments.files.iter().map(|file| read(file)).collect::<Result<_, _>>()?;
    let connection = arguments.location.open()?;
    let mut rejected = None;
    for (file, product) in arguments.files.iter().zip(&products) {
        let warnings = if json {
            i18n::in_english(|| product_term_warnings(product))
        } else {
            product_term_warnings(product)
        };
        match store_product(connection.as_ref(), file, product)? {
            Ok(status) if json => {
                let mut output = json!({"file": file, "id": product["id"], "status": status.name()});
                if !warnings.is_empty() {
                    output["warnings"] = json!(warnings);
                }
                print_json(&output)?;
            }
            Ok(status) => {
                print_stdout(
                    &(describe_omitted_terms(product) + &describe_outcome(file, status, &arguments.location)),
                )?;
                for warning in &warnings {
                    print_warning(file, warning);
                }
            }
            Err(failure) => rejected = rejected.or(Some(failure)),
        }
    }
    rejected.map_or(Ok(Exit::Success), Err)
}

/// Prints a warning about a product file.
fn print_warning(file: &Path, warning: &str) {
    eprintln!("fen: {}", translate!("cli-product-warning-file-warning", file = file.display(), warning));
}

/// The paths of a loan product's amounts.
const PRODUCT_AMOUNT_FIELD_PATHS: [&str; 9] = [
    "amount_min",
    "amount_max",
    "limits.exposure",
    "limits.exposure_per_borrower",
    "fees.disbursement.amount",
    "fees.instalment.amount",
    "fees.late.amount",
    "subsidy.per_borrower",
    "compensation.per_loan",
];

/// Returns the amounts that have no decimal point although the currency has decimals, each as it is read.
fn amounts_without_decimal_point(product: &Value) -> Vec<String> {
    let Some(ledger) = parse_product(product).map(|product| product.ledger.get()) else { return Vec::new() };
    if Currency::from_number(ledger).is_none_or(|currency| currency.decimals() == 0) {
        return Vec::new();
    }
    let describe = |path: &str| {
        let value = path.split('.').fold(product, |value, name| &value[name]);
        let digits = value.as_str().map_or_else(|| value.to_string(), str::to_owned);
        let minor = digits.parse::<u128>().ok().filter(|minor| *minor > 0)?;
        Some(format!("{path} = {}", crate::order::format_money(ledger, minor)))
    };
    PRODUCT_AMOUNT_FIELD_PATHS.into_iter().filter_map(describe).collect()
}

/// Returns warnings for terms that are probably not interpreted as intended.
fn product_term_warnings(product: &Value) -> Vec<String> {
    let has = |name: &str| !product[name].is_null();
    let lacks_rate_period = (has("rate_min") || has("rate_max")) && !has("rate_per");
    let rate_period = lacks_rate_period.then(|| text!("cli-product-rate-min-and-rate-max-do-not").to_owned());
    let amounts =
        Some(amounts_without_decimal_point(product).join("; ")).filter(|amounts| !amounts.is_empty());
    rate_period
        .into_iter()
        .chain(amounts.map(|amounts| translate!("cli-product-bare-amounts", amounts)))
        .collect()
}

/// Lists the terms that each loan must set.
fn describe_omitted_terms(fields: &Value) -> String {
    let Some(product) = parse_product(fields) else { return String::new() };
    let terms = list_product_terms(&product);
    let per_loan = terms.iter().filter(|term| {
        fields[term.name].is_null() && term.value.is_none() && term.source == TermSource::SetPerLoan
    });
    let descriptions: Vec<String> = per_loan.map(show::describe_per_loan_term).collect();
    if descriptions.is_empty() {
        return String::new();
    }
    let label = text!("cli-product-set-by-each-loan");
    translate_line!("cli-product-labelled-line", label, descriptions = descriptions.join("; "))
}

/// Reads a product file. Its dates may be quoted or unquoted.
pub(crate) fn read(file: &Path) -> Result<Value, Failure> {
    let name = file.display();
    let text = fen_tabular::read_document_file(file)
        .map_err(|error| Failure::unreachable(translate!("cli-product-cannot-be-read", name, error)))?;
    let product = fen_tabular::from_toml(&text);
    product
        .map(fen_workflows::input::dates_as_text)
        .map_err(|error| Failure::rejected(format!("{name}: {error}")))
}

/// Stores a file's product. The inner error rejects this file only; the outer one ends the command.
fn store_product(
    connection: &dyn Connection,
    file: &Path,
    fields: &Value,
) -> Result<Result<ProductStatus, Failure>, Failure> {
    let rejected = |reason: &str| Failure::rejected(format!("{}: {reason}", file.display()));
    let product = match read_product(fields) {
        Ok(product) => product,
        Err(FieldError { field, reason }) if field.is_empty() => return Ok(Err(rejected(&reason))),
        Err(FieldError { field, reason }) => {
            let failure = rejected(&format!("{field}: {reason}"));
            return Ok(Err(failure.with_help(text!("cli-product-fen-exec-help-names-every-field"))));
        }
    };
    Ok(match connection.put_product(product).map(|outcome| outcome.status) {
        Ok(status @ (ProductStatus::Created | ProductStatus::Exists)) => Ok(status),
        Ok(status) => Err(rejected(status.name())
            .with_status(status.name())
            .with_help(i18n::remedy_for_invalid_terms("product", status.name(), status.help()))),
        // The command had no effect, and the ledger is still running.
        Err(
            error @ (ConnectionError::Rejected(_)
            | ConnectionError::Ledger(
                LedgerError::ClockOverflow
                | LedgerError::DiskFull(_)
                | LedgerError::TooLarge { .. }
                | LedgerError::MalformedCommand(_),
            )),
        ) => Err(rejected(&error.to_string()).with_code(error.code())),
        Err(error) => return Err(error.into()),
    })
}

fn describe_outcome(file: &Path, status: ProductStatus, location: &ExecLedgerArguments) -> String {
    let outcome = match (location.is_in_memory(), status) {
        (true, _) => text!("cli-product-is-valid-it-was-only-checked-because"),
        (false, ProductStatus::Exists) => text!("cli-product-was-already-in-force"),
        (false, _) => text!("cli-product-is-in-force"),
    };
    format!("{} {}\n", file.display(), outcome)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn amounts_without_a_decimal_point_are_reported() {
        let product =
            |ledger: u32, amount: Value| json!({"id": "1", "ledger": ledger, "limits": {"exposure": amount}});
        for bare in [json!("5000"), json!(5000)] {
            assert_eq!(amounts_without_decimal_point(&product(156, bare)), ["limits.exposure = 50.00 CNY"]);
        }
        for (ledger, amount) in [(156, "5000.00"), (156, "0"), (392, "5000")] {
            assert_eq!(amounts_without_decimal_point(&product(ledger, json!(amount))), [""; 0], "{amount}");
        }
    }
}
