//! `fen portfolio`: the loan portfolio by class, stage, age and vintage, and the scoring models behind credit
//! decisions.

mod models;

use crate::books::LedgerArguments;
use crate::exit::{Exit, Failure, print_text};
use crate::i18n;
use crate::ids::parse_typed_id;
use crate::print::{self, Table, count};
use clap::Args;
use fen_book::loan::classes::Class;
use fen_book::loan::money::Money;
use fen_book::loan::portfolio::{AGEING_BUCKETS, LoanGroupTotals, Portfolio, ProductPortfolio};
use fen_connection::report_query;
use fen_json::report;
use fen_json::report::format_business_date;
use fen_ledger::ProductNumber;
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
    #[arg(long, value_name = "PRODUCT", value_parser = parse_typed_id::<ProductNumber>)]
    product: Option<ProductNumber>,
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
            return Err(Failure::not_found(translate!(
                "cli-common-product-does-not-exist",
                product = product_id
            )));
        }
    } else {
        models = books.run_report(report_query::Models(()))?.into_iter().flatten().collect();
    }
    if json {
        return print_text(&(report::format_portfolio_with_models(&portfolio, &models) + "\n"));
    }
    let model_texts = models.iter().map(|model| format!("\n{}", models::format_model_report(model)));
    print_text(&(format_portfolio(&portfolio) + &model_texts.collect::<String>()))
}

fn format_portfolio(portfolio: &Portfolio) -> String {
    if portfolio.products.is_empty() {
        return translate_line!("cli-portfolio-there-are-no-products");
    }
    let as_of = portfolio
        .as_of
        .map_or_else(|| translate!("cli-portfolio-no-business-date-yet"), format_business_date);
    let is_single = portfolio.products.len() == 1;
    let (listed, unused): (Vec<_>, Vec<_>) =
        portfolio.products.iter().partition(|product| is_single || has_loans_or_approvals(product));
    let mut parts: Vec<String> = listed.into_iter().map(format_product_portfolio).collect();
    if !unused.is_empty() {
        let ids: Vec<String> = unused.iter().map(|product| product.product_id.to_string()).collect();
        parts.push(translate_line!("cli-portfolio-products-without-loan", ids = ids.join(", ")));
    }
    translate_line!("cli-portfolio-as-of-as-of", as_of) + "\n" + &parts.join("\n")
}

/// Returns whether a product has ever had a loan or an approval.
fn has_loans_or_approvals(product: &ProductPortfolio) -> bool {
    product.approved + product.closed + product.open.loans > 0 || !product.vintages.is_empty()
}

/// Formats a share as a percentage.
fn format_share(part: Money, total: Money) -> String {
    formatting::format_percentage(part.get(), total.get())
}

fn format_product_portfolio(product: &ProductPortfolio) -> String {
    let ledger = product.ledger.get();
    let money = |money: Money| print::money(ledger, money.get());
    let mut out = translate_line!(
        "cli-portfolio-product-amounts-in",
        product = product.product_id,
        currency = print::currency(ledger)
    ) + "\n";
    let summary_rows = [
        (text!("cli-portfolio-loans-drawn"), count(product.drawn_loans)),
        (text!("cli-portfolio-open"), count(product.open.loans)),
        (text!("cli-portfolio-paid"), count(product.closed)),
        (text!("cli-portfolio-written-off"), count(product.given_up.loans)),
        (text!("cli-portfolio-sold"), count(product.sold.loans)),
        (text!("cli-portfolio-borrowers"), count(product.borrowers)),
        (text!("cli-portfolio-approved-not-drawn"), count(product.approved)),
        (text!("cli-common-drawn"), money(product.drawn)),
        (text!("cli-portfolio-principal-outstanding"), money(product.open.principal)),
        (text!("cli-portfolio-non-performing"), money(product.non_performing())),
        (
            text!("cli-portfolio-non-performing-ratio"),
            format_share(product.non_performing(), product.open.principal),
        ),
        (text!("cli-portfolio-non-accrual"), money(product.non_accrual.principal)),
        (text!("cli-portfolio-provisions"), money(product.open.provision)),
        (
            text!("cli-portfolio-first-time-borrowers-share"),
            format_share(product.first_time_drawn, product.drawn),
        ),
        (text!("cli-common-principal-written-off"), money(product.given_up.principal)),
        (text!("cli-portfolio-recovered"), money(product.recovered)),
        (text!("cli-portfolio-principal-sold"), money(product.sold.principal)),
        (text!("cli-portfolio-subsidies-billed"), money(product.subsidy_billed)),
        (text!("cli-portfolio-compensation-billed"), money(product.compensation_billed)),
    ];
    out += &print::labelled_numbers(summary_rows);
    let slices = |head, names: Vec<String>, slices: &[LoanGroupTotals]| {
        let table = Table::of(names.iter().zip(slices))
            .text(head, |(name, _)| name)
            .number(text!("cli-portfolio-loans"), |(_, slice)| count(slice.loans))
            .number(text!("cli-common-principal"), |(_, slice)| money(slice.principal))
            .number(text!("cli-portfolio-share"), |(_, slice)| {
                format_share(slice.principal, product.open.principal)
            })
            .number(text!("cli-portfolio-provisions"), |(_, slice)| money(slice.provision));
        String::from("\n") + &table.render()
    };
    let classes = Class::ALL.iter().map(|class| i18n::display_name(class.name())).collect();
    out += &slices(text!("cli-portfolio-class"), classes, &product.classes);
    out +=
        &slices(text!("cli-portfolio-stage"), ["1", "2", "3"].map(str::to_owned).to_vec(), &product.stages);
    out += &slices(
        text!("cli-common-days-past-due"),
        AGEING_BUCKETS.map(|(band, _)| i18n::translate_name(band).to_owned()).to_vec(),
        &product.ageing,
    );
    out += &format_vintage_table(product, money);
    out + &format_funder_table(product, money)
}

fn format_vintage_table(product: &ProductPortfolio, money: impl Fn(Money) -> String) -> String {
    if product.vintages.is_empty() {
        return String::new();
    }
    let table = Table::of(&product.vintages)
        .text(text!("cli-portfolio-vintage"), |((year, month), _)| format!("{year}-{month:02}"))
        .number(text!("cli-portfolio-loans"), |(_, row)| count(row.loans))
        .number(text!("cli-common-drawn"), |(_, row)| money(row.drawn))
        .number(text!("cli-common-outstanding"), |(_, row)| money(row.principal))
        .number(text!("cli-portfolio-30-days"), |(_, row)| money(row.principal_past_due_30))
        .number(text!("cli-portfolio-of-drawn"), |(_, row)| {
            format_share(row.principal_past_due_30, row.drawn)
        })
        .number(text!("cli-portfolio-90-days"), |(_, row)| money(row.principal_past_due_90))
        .number(text!("cli-portfolio-of-drawn"), |(_, row)| {
            format_share(row.principal_past_due_90, row.drawn)
        })
        .number(text!("cli-common-written-off"), |(_, row)| money(row.written_off));
    String::from("\n") + &table.render()
}

fn format_funder_table(product: &ProductPortfolio, money: impl Fn(Money) -> String) -> String {
    if product.funders.is_empty() {
        return String::new();
    }
    let table = Table::of(&product.funders)
        .number(text!("cli-portfolio-funder"), |(id, _)| id)
        .number(text!("cli-portfolio-at-stake-owed"), |(_, stake)| money(*stake));
    String::from("\n") + &table.render()
}
