//! `fen portfolio`: the loan portfolio by class, stage, age and vintage, and the scoring models behind credit
//! decisions.

mod models;

use crate::books::LedgerArguments;
use crate::exit::{Exit, Failure, print_stdout};
use crate::i18n;
use crate::ids::parse_id_or_iban;
use crate::print::{self, Column, count};
use clap::Args;
use fen_book::loan::classes::Class;
use fen_book::loan::money::Money;
use fen_book::loan::portfolio::{AGEING_BUCKETS, LoanGroupTotals, Portfolio, ProductPortfolio};
use fen_connection::report_query;
use fen_json::report;
use fen_json::report::format_business_date;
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
    #[arg(long, value_name = "PRODUCT", value_parser = parse_id_or_iban)]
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
            return Err(Failure::not_found(translate!(
                "cli-common-product-does-not-exist",
                product = product_id
            )));
        }
    } else {
        models = books.run_report(report_query::Models(()))?.into_iter().flatten().collect();
    }
    if json {
        print_stdout(&(report::format_portfolio_with_models(&portfolio, &models) + "\n"))?;
    } else {
        let model_texts = models.iter().map(|model| format!("\n{}", models::format_model_report(model)));
        print_stdout(&(format_portfolio(&portfolio) + &model_texts.collect::<String>()))?;
    }
    Ok(Exit::Success)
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
fn format_money_percentage(part: Money, total: Money) -> String {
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
            format_money_percentage(product.non_performing(), product.open.principal),
        ),
        (text!("cli-portfolio-non-accrual"), money(product.non_accrual.principal)),
        (text!("cli-portfolio-provisions"), money(product.open.provision)),
        (
            text!("cli-portfolio-first-time-borrowers-share"),
            format_money_percentage(product.first_time_drawn, product.drawn),
        ),
        (text!("cli-common-principal-written-off"), money(product.given_up.principal)),
        (text!("cli-portfolio-recovered"), money(product.recovered)),
        (text!("cli-portfolio-principal-sold"), money(product.sold.principal)),
        (text!("cli-portfolio-subsidies-billed"), money(product.subsidy_billed)),
        (text!("cli-portfolio-compensation-billed"), money(product.compensation_billed)),
    ];
    let columns = [Column::Text(""), Column::Number("")];
    out += &print::render_table(
        &columns,
        summary_rows.into_iter().map(|(name, value)| vec![name.to_owned(), value]),
    );
    let slices = |head, names: Vec<String>, slices: &[LoanGroupTotals]| {
        let columns = [
            Column::Text(head),
            Column::Number(text!("cli-portfolio-loans")),
            Column::Number(text!("cli-common-principal")),
            Column::Number(text!("cli-portfolio-share")),
            Column::Number(text!("cli-portfolio-provisions")),
        ];
        let rows = names.into_iter().zip(slices).map(|(name, slice)| {
            let share = format_money_percentage(slice.principal, product.open.principal);
            vec![name, count(slice.loans), money(slice.principal), share, money(slice.provision)]
        });
        String::from("\n") + &print::render_table(&columns, rows)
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
    let columns = [
        Column::Text(text!("cli-portfolio-vintage")),
        Column::Number(text!("cli-portfolio-loans")),
        Column::Number(text!("cli-common-drawn")),
        Column::Number(text!("cli-common-outstanding")),
        Column::Number(text!("cli-portfolio-30-days")),
        Column::Number(text!("cli-portfolio-of-drawn")),
        Column::Number(text!("cli-portfolio-90-days")),
        Column::Number(text!("cli-portfolio-of-drawn")),
        Column::Number(text!("cli-common-written-off")),
    ];
    let rows = product.vintages.iter().map(|((year, month), vintage)| {
        vec![
            format!("{year}-{month:02}"),
            count(vintage.loans),
            money(vintage.drawn),
            money(vintage.principal),
            money(vintage.principal_past_due_30),
            format_money_percentage(vintage.principal_past_due_30, vintage.drawn),
            money(vintage.principal_past_due_90),
            format_money_percentage(vintage.principal_past_due_90, vintage.drawn),
            money(vintage.written_off),
        ]
    });
    String::from("\n") + &print::render_table(&columns, rows)
}

fn format_funder_table(product: &ProductPortfolio, money: impl Fn(Money) -> String) -> String {
    if product.funders.is_empty() {
        return String::new();
    }
    let columns =
        [Column::Number(text!("cli-portfolio-funder")), Column::Number(text!("cli-portfolio-at-stake-owed"))];
    let rows = product.funders.iter().map(|(id, stake)| vec![id.to_string(), money(*stake)]);
    String::from("\n") + &print::render_table(&columns, rows)
}
