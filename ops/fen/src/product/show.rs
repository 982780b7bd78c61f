//! `fen product show`: prints a product as a file that can be submitted again, with the source of each term.

use crate::books::LedgerArguments;
use crate::exit::{Exit, Failure, print_text};
use crate::ids::parse_id_or_iban;
use clap::Args;
use fen_book::loan::product::Product;
use fen_json::product_reply::{ProductTerm, TermSource, list_product_terms};
use fen_ledger::ProductNumber;
use fen_terms::{Currency, Money};
use serde_json::Value;
use std::fmt::Write as _;

/// Show a loan product's terms: stated, by default, or left to each loan.
#[derive(Args, Debug)]
#[command(after_help = "Examples:
  fen product show 102 --data ./books
  fen product show 102 --data ./books > consumer-loan.toml    a file that `fen product` takes

Exit codes: 0 found, 1 no product with this id.")]
pub(super) struct Arguments {
    /// The product's id.
    #[arg(value_name = "PRODUCT", value_parser = parse_id_or_iban)]
    product: u128,
    #[command(flatten)]
    books: LedgerArguments,
}

/// Runs the command.
pub(super) fn run(arguments: &Arguments, json: bool) -> Result<Exit, Failure> {
    let connection = arguments.books.open()?;
    let id = arguments.product;
    let Some(found) = connection.products(vec![ProductNumber(id)])?.pop().flatten() else {
        return Err(Failure::not_found(translate!("cli-common-product-does-not-exist", product = id))
            .with_help(text!("cli-product-fen-portfolio-lists-products-in-force")));
    };
    if json {
        return print_text(&(found.version_and_terms_json.to_string() + "\n"));
    }
    let version = &found.version_and_terms_json["product_version"];
    let product = found.product.ok_or_else(|| {
        Failure::unreachable(text!("cli-product-product-has-terms-that-this-version"))
            .with_help(text!("cli-product-json-prints-it-as-it-came"))
    })?;
    print_text(&translate!(
        "cli-product-product-product-version-version-to-toml",
        product = id,
        version,
        to_toml = render_product_toml(&product)
    ))
}

/// Renders the product as TOML: its explicit terms, then the defaults that apply, then the terms that each
/// loan sets.
fn render_product_toml(product: &Product) -> String {
    let mut out = format!("id = \"{}\"\nledger = {}\n", product.id, product.ledger.get());
    let mut terms = list_product_terms(product);
    let decimals = Currency::from_number(product.ledger.get()).map_or(0, Currency::decimals);
    for term in &mut terms {
        add_decimal_points(term, decimals);
    }
    let terms_from = |source: TermSource| terms.iter().filter(move |term| term.source == source);
    let mut append =
        |text: std::fmt::Arguments<'_>| out.write_fmt(text).expect("writing to a string cannot fail");
    for term in terms_from(TermSource::Product) {
        append(format_args!("{} = {}\n", term.name, format_term_value(term)));
    }
    append(format_args!("\n# {}\n", text!("cli-product-not-specified-so-default-applies-label")));
    for term in terms_from(TermSource::Default) {
        append(format_args!("{} = {}\n", term.name, format_term_value(term)));
    }
    append(format_args!("\n# {}\n", text!("cli-product-set-by-each-loan-label")));
    for term in terms_from(TermSource::SetPerLoan) {
        append(format_args!("# {}\n", describe_per_loan_term(term)));
    }
    out
}

/// Writes a term's amounts in major units, which is the form that cannot be misread.
fn add_decimal_points(term: &mut ProductTerm, decimals: u8) {
    for path in super::PRODUCT_AMOUNT_FIELD_PATHS {
        let mut names = path.split('.');
        let is_this_term = names.next() == Some(term.name);
        let value = term.value.as_mut().filter(|_| is_this_term);
        if let Some(amount) = value.and_then(|value| names.try_fold(value, |value, name| value.get_mut(name)))
            && let Some(minor) = amount.as_str().and_then(|digits| digits.parse::<u128>().ok())
        {
            *amount = Value::from(Money::new(minor).display(decimals).to_string());
        }
    }
}

/// Describes a term that each loan sets, and what applies if a loan omits it.
pub(super) fn describe_per_loan_term(term: &ProductTerm) -> String {
    match (&term.value, term.name) {
        (_, "annual_rate") => translate!("cli-product-annual-rate-or-daily-rate-loan"),
        (Some(_), name) => translate!("cli-product-name-default-term", name, term = format_term_value(term)),
        (None, "periods") => translate!("cli-product-periods-or-due-dates-one-must-be"),
        (None, name) => translate!("cli-product-name-required", name),
    }
}

/// Formats a term's value as TOML.
pub(super) fn format_term_value(term: &ProductTerm) -> String {
    term.value.as_ref().map_or_default(format_toml_value)
}

fn format_toml_value(value: &Value) -> String {
    let join = |items: Vec<String>| items.join(", ");
    match value {
        Value::Array(items) => format!("[{}]", join(items.iter().map(format_toml_value).collect())),
        Value::Object(fields) => {
            let fields = fields.iter().map(|(name, value)| format!("{name} = {}", format_toml_value(value)));
            format!("{{ {} }}", join(fields.collect()))
        }
        // Strings, numbers and booleans are written the same way in JSON and TOML, and no term is null.
        Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_) => value.to_string(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use fen_json::product_reply::parse_product;
    use serde_json::json;

    #[test]
    fn output_round_trips_as_a_product_file() {
        let fields = json!({"id": "102", "ledger": 156, "rate_max": "24", "rate_per": "year", "auto_debit": true,
            "period": {"unit": "month", "every": 1}, "limits": {"regions": [31, 32], "exposure": "500000"}});
        let product = parse_product(&fields).unwrap();
        let text = render_product_toml(&product);
        let reparsed: toml::Table = text.parse().unwrap();
        assert_eq!(parse_product(&serde_json::to_value(reparsed).unwrap()), Some(product), "{text}");
        assert!(text.contains("exposure = \"5000.00\""), "{text}");
        for line in ["rate_per = \"year\"", "penalty_multiple = \"1.5\"", "# periods or due_dates (one must"]
        {
            assert!(text.contains(line), "{line} in {text}");
        }
    }
}
