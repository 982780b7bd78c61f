//! `fen portfolio`: the loan portfolio by class, stage, age and vintage, and the scoring models behind credit
//! decisions.

mod models;

use crate::books::LedgerArguments;
use crate::exit::{Exit, Failure, print_stdout};
use crate::i18n::{self, translate};
use crate::ids::id;
use crate::print::{self, Column, count};
use clap::Args;
use fen_book::loan::classes::Class;
use fen_book::loan::money::Money;
use fen_book::loan::portfolio::{AGEING, Portfolio, ProductPortfolio, Slice};
use fen_json::report;
use fen_json::report::date;
use fen_workflows::formatting;

/// Show the loan portfolio: risk classes, stages, ageing, non-performing ratio, provisions, vintages, and how scoring models
/// perform.
#[derive(Args, Debug)]
#[command(after_help = "Examples:
  fen portfolio --data ./books
  fen portfolio --product 101 --data ./books --json
  fen portfolio --endpoint 127.0.0.1:7001 --certificates fen-dev

Figures are as of the business date. Ratios are of outstanding principal; loans that were written off, charged off or sold are shown separately.
Scoring models are shown with approval rates, bad loans by score, and drift: how much the last month's scores differ from earlier ones.")]
pub(crate) struct Arguments {
    /// Only this loan product.
    #[arg(long, value_name = "PRODUCT", value_parser = id)]
    product: Option<u128>,
    #[command(flatten)]
    books: LedgerArguments,
}

/// Runs the command.
pub(crate) fn run(arguments: &Arguments, json: bool) -> Result<Exit, Failure> {
    let books = arguments.books.open()?;
    let mut portfolio = books.portfolio()?;
    let mut models = Vec::new();
    if let Some(product_id) = arguments.product {
        portfolio.products.retain(|product| product.product_id == product_id);
        if portfolio.products.is_empty() {
            return Err(Failure::rejected(translate!("product {} does not exist", product_id)));
        }
    } else {
        models = models::fetch(books.as_ref())?;
    }
    if json {
        print_stdout(&(report::portfolio_with_models(&portfolio, &models) + "\n"))?;
    } else {
        let model_texts = models.iter().map(|model| format!("\n{}", models::to_text(model)));
        print_stdout(&(to_text(&portfolio) + &model_texts.collect::<String>()))?;
    }
    Ok(Exit::Done)
}

fn to_text(portfolio: &Portfolio) -> String {
    if portfolio.products.is_empty() {
        return translate!("There are no products.\n");
    }
    let as_of = portfolio.as_of.map_or_else(|| translate!("no business date yet"), date);
    let is_single = portfolio.products.len() == 1;
    let (listed, unused): (Vec<_>, Vec<_>) =
        portfolio.products.iter().partition(|product| is_single || is_used(product));
    let mut parts: Vec<String> = listed.into_iter().map(product_text).collect();
    if !unused.is_empty() {
        let ids: Vec<String> = unused.iter().map(|product| product.product_id.to_string()).collect();
        parts.push(translate!("products without a loan: {}\n", ids.join(", ")));
    }
    translate!("as of {}\n\n", as_of) + &parts.join("\n")
}

/// Returns whether a product has ever had a loan or an approval.
fn is_used(product: &ProductPortfolio) -> bool {
    product.approved + product.closed + product.open.loans > 0 || !product.vintages.is_empty()
}

/// Formats a share as a percentage.
fn ratio(part: Money, total: Money) -> String {
    formatting::ratio(part.get(), total.get())
}

fn product_text(product: &ProductPortfolio) -> String {
    let ledger = product.ledger.get();
    let money = |money: Money| print::money(ledger, money.get());
    let mut out = translate!("product {}, amounts in {}\n\n", product.product_id, print::currency(ledger));
    let summary_rows = [
        ("loans drawn", count(product.drawn_loans)),
        ("  open", count(product.open.loans)),
        ("  paid", count(product.closed)),
        ("  written off", count(product.given_up.loans)),
        ("  sold", count(product.sold.loans)),
        ("borrowers", count(product.borrowers)),
        ("approved, not drawn", count(product.approved)),
        ("drawn", money(product.drawn)),
        ("principal outstanding", money(product.open.principal)),
        ("non-performing", money(product.non_performing())),
        ("non-performing ratio", ratio(product.non_performing(), product.open.principal)),
        ("non-accrual", money(product.non_accrual.principal)),
        ("provisions", money(product.open.provision)),
        ("first-time borrowers' share", ratio(product.first_time_drawn, product.drawn)),
        ("principal written off", money(product.given_up.principal)),
        ("recovered", money(product.recovered)),
        ("principal sold", money(product.sold.principal)),
        ("subsidies billed", money(product.subsidy_billed)),
        ("compensation billed", money(product.compensation_billed)),
    ];
    let columns = [Column::Text(""), Column::Number("")];
    out += &print::table(
        &columns,
        summary_rows.into_iter().map(|(name, value)| vec![translate(name).to_owned(), value]),
    );
    let slices = |head, names: Vec<String>, slices: &[Slice]| {
        let columns = [
            Column::Text(head),
            Column::Number("loans"),
            Column::Number("principal"),
            Column::Number("share"),
            Column::Number("provisions"),
        ];
        let rows = names.into_iter().zip(slices).map(|(name, slice)| {
            let share = ratio(slice.principal, product.open.principal);
            vec![name, count(slice.loans), money(slice.principal), share, money(slice.provision)]
        });
        String::from("\n") + &print::table(&columns, rows)
    };
    let classes = Class::ALL.iter().map(|class| i18n::display_name(class.name())).collect();
    out += &slices("class", classes, &product.classes);
    out += &slices("stage", ["1", "2", "3"].map(str::to_owned).to_vec(), &product.stages);
    out += &slices(
        "days past due",
        AGEING.map(|(name, _)| translate(name).to_owned()).to_vec(),
        &product.ageing,
    );
    out += &vintages(product, money);
    out + &funders(product, money)
}

fn vintages(product: &ProductPortfolio, money: impl Fn(Money) -> String) -> String {
    if product.vintages.is_empty() {
        return String::new();
    }
    let columns = [
        Column::Text("vintage"),
        Column::Number("loans"),
        Column::Number("drawn"),
        Column::Number("outstanding"),
        Column::Number("30+ days"),
        Column::Number("of drawn"),
        Column::Number("90+ days"),
        Column::Number("of drawn"),
        Column::Number("written off"),
    ];
    let rows = product.vintages.iter().map(|((year, month), vintage)| {
        vec![
            format!("{year}-{month:02}"),
            count(vintage.loans),
            money(vintage.drawn),
            money(vintage.principal),
            money(vintage.principal_past_due_30),
            ratio(vintage.principal_past_due_30, vintage.drawn),
            money(vintage.principal_past_due_90),
            ratio(vintage.principal_past_due_90, vintage.drawn),
            money(vintage.written_off),
        ]
    });
    String::from("\n") + &print::table(&columns, rows)
}

fn funders(product: &ProductPortfolio, money: impl Fn(Money) -> String) -> String {
    if product.funders.is_empty() {
        return String::new();
    }
    let columns = [Column::Number("funder"), Column::Number("at stake (owed: -)")];
    let rows = product.funders.iter().map(|(id, stake)| vec![id.to_string(), money(*stake)]);
    String::from("\n") + &print::table(&columns, rows)
}
