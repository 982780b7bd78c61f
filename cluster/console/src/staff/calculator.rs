//! The schedule calculator. It shows the loan that the ledger would open, under a product or on freely chosen terms.

use super::forms::PageResult;
use super::loan_view::{LoanWithCurrency, render_instalments};
use super::products::load_product;
use super::show;
use crate::charts::{self, Chart, Series};
use crate::error::Error;
use crate::i18n::{MessageCatalog, Staff, fill};
use crate::layout::{self, render_error, render_key_metrics};
use crate::session::Session;
use fen_book::loan::product::{Product, SpecifiedTerms};
use fen_json::product_values::read_product;
use fen_terms::shown::{currency, money};
use fen_terms::{Accrual, Amortisation, Currency, Day, DayCount, InterestMethod, Rate, RateBasis};
use fen_workflows::calendar;
use fen_workflows::formatting::{example_amount, format_amount_for_input, parse_grouped_amount};
use fen_workflows::loan::{InstalmentView, simulate_loan};
use maud::{Html, html};
use serde_json::json;

/// A field of the form.
struct Field {
    name: &'static str,
    label: &'static str,
    value: String,
    /// The values to choose from. Without any, the value is typed.
    choices: Vec<&'static str>,
}

/// Returns the fields with their initial values. A product leaves only those that each of its loans specifies.
fn initial_fields(staff: &Staff, product: Option<&Product>, today: &str) -> Vec<Field> {
    let field =
        |name, label, value: &str| Field { name, label, value: value.to_owned(), choices: Vec::new() };
    let choice = |name, label, value, choices| Field { choices, ..field(name, label, value) };
    let amount = product.and_then(|product| {
        Some(format_amount_for_input(product.ledger.get(), product.amount.max?.get().unsigned_abs()))
    });
    let mut fields = vec![field("principal", staff.amount, amount.as_deref().unwrap_or("10000"))];
    if product.is_none_or(|product| !product.has_rate()) {
        let rate = product.and_then(|product| product.rate.min.or(product.rate.max));
        let is_daily = product.is_some_and(|product| product.rate_per == Some(RateBasis::Daily));
        fields.push(field(
            "rate",
            staff.rate_percent,
            &rate.map_or("7.2".to_owned(), |rate| rate.to_string()),
        ));
        fields.push(choice(
            "rate_per",
            staff.rate_per,
            if is_daily { "day" } else { "year" },
            vec!["year", "day"],
        ));
    }
    if product.is_none_or(|product| product.terms.periods.is_none() && product.terms.due_dates.is_none()) {
        let periods = product.and_then(|product| product.periods.max).unwrap_or(12);
        fields.push(field("periods", staff.periods, &periods.to_string()));
    }
    if product.is_none() {
        let amortisations = Amortisation::ALL.iter().map(|each| each.name()).collect();
        let methods = InterestMethod::ALL.iter().map(|each| each.name()).collect();
        let accruals = Accrual::ALL.iter().map(|each| each.name()).collect();
        let day_counts = DayCount::ALL.iter().map(|each| each.name()).collect();
        fields.extend([
            field("currency", staff.currency, "CNY"),
            field("every", staff.every, "1"),
            choice("unit", staff.period, "month", vec!["day", "week", "month"]),
            choice("amortisation", staff.amortisation, "equal_instalment", amortisations),
            choice("interest", staff.interest, "declining", methods),
            choice("interest_accrual", staff.accrual, "daily", accruals),
            choice("day_count", staff.day_count, "act/365", day_counts),
        ]);
    }
    fields.extend([
        field("disbursed_on", staff.disbursed_on, today),
        field("first_due_on", staff.first_due_on, ""),
    ]);
    fields
}

fn calculate(fields: &[Field], product: Option<Product>) -> Result<LoanWithCurrency, Error> {
    let staff = &MessageCatalog::current().staff_pages;
    let text =
        |name: &str| fields.iter().find(|field| field.name == name).map_or("", |field| field.value.as_str());
    let given = |name: &str| Some(text(name)).filter(|text| !text.is_empty());
    let day = |name: &str| Day::parse(text(name)).ok_or_else(|| Error::for_field(name, staff.invalid_date));

    let free_product = || {
        let currency = Currency::from_code(&text("currency").to_uppercase());
        let currency = currency.ok_or_else(|| Error::for_field("currency", staff.invalid_currency))?;
        let terms = json!({
            "id": "1", "ledger": currency.number(), "period": {"unit": text("unit"), "every": text("every")},
            "amortisation": text("amortisation"), "interest": text("interest"),
            "interest_accrual": text("interest_accrual"), "day_count": text("day_count"),
        });
        read_product(&terms).map_err(Error::from)
    };
    let product = product.map_or_else(free_product, Ok)?;
    let ledger = product.ledger.get();
    let amount = parse_grouped_amount(text("principal"), ledger).ok_or_else(|| {
        let (currency, example) = (currency(ledger), example_amount(ledger));
        Error::for_field("principal", fill!(staff.invalid_amount, currency, example))
    })?;
    let percent = given("rate").map(|rate| super::fields::parse_percent(rate, "rate")).transpose()?;
    let terms = SpecifiedTerms {
        rate: percent.map(if text("rate_per") == "day" { Rate::daily } else { Rate::annual }),
        periods: given("periods")
            .map(|periods| crate::posted::parse_count(periods, "periods"))
            .transpose()?,
        first_due_on: given("first_due_on").map(|_| day("first_due_on")).transpose()?,
        ..SpecifiedTerms::default()
    };
    let loan = simulate_loan(product, terms, amount, day("disbursed_on")?)
        .map_err(|rejected| Error::for_status(rejected.status))?;
    Ok(LoanWithCurrency { loan, ledger })
}

pub(super) async fn calculator_page(session: Session) -> PageResult {
    let (staff, product_param) = (&session.messages().staff_pages, session.parameter("product"));
    let product =
        if product_param.is_empty() { None } else { load_product(&session, product_param).await?.product };
    let today = show::format_business_date(session.query_ledger(calendar::business_date_or_today).await?);
    let mut fields = initial_fields(staff, product.as_ref(), &today);
    if !session.parameter("calculate").is_empty() {
        for field in &mut fields {
            session.parameter(field.name).clone_into(&mut field.value);
        }
    }
    let (result, fields) =
        session.query_ledger(move |_books| Ok((calculate(&fields, product), fields))).await?;
    let body = html! {
        form method="get" action="/console/schedule" {
            input type="hidden" name="calculate" value="1";
            @if !product_param.is_empty() { input type="hidden" name="product" value=(product_param); p { (show::product_link(product_param)) } }
            @for field in &fields { (render_field(field)) }
            button { (staff.calculate) }
        }
        @match &result {
            Ok(view) => (render_schedule(staff, view)),
            Err(error) => (render_error(html! { p {
                @if let Some(field) = fields.iter().find(|field| error.is_about(field.name)) { b { (field.label) } ": " }
                (error.message) } (layout::render_detail(&error.detail)) })),
        }
    };
    Ok(layout::page(&session, staff.calculator, &body))
}

fn render_field(Field { name, label, value, choices }: &Field) -> Html {
    if choices.is_empty() {
        return layout::render_optional_field(
            label,
            name,
            if name.ends_with("_on") { "date" } else { "text" },
            value,
        );
    }
    let choices: Vec<_> =
        choices.iter().map(|name| ((*name).to_owned(), show::localized_ledger_term(name))).collect();
    layout::render_select(label, name, &choices, value)
}

fn render_schedule(staff: &Staff, view: &LoanWithCurrency) -> Html {
    let (rows, ledger) = (&view.loan.instalments, view.ledger);
    let part = |name: &str, of: fn(&InstalmentView) -> i128| Series {
        name: name.to_owned(),
        values: rows.iter().map(of).collect(),
    };
    let series =
        [part(staff.principal, |row| row.due.principal.0), part(staff.interest, |row| row.due.interest.0)];
    let (labels, owed) = (rows.iter().map(|row| row.due_on.clone()).collect::<Vec<_>>(), view.loan.balances);
    html! {
        (render_key_metrics(&[
            (staff.total, show::render_amount(ledger, owed.total().0)),
            (staff.interest, html! { (money(ledger, owed.interest.0)) }),
            (staff.annual_cost, html! { @if let Some(cost) = &view.loan.annual_cost { (cost) " %" } @else { "-" } }),
        ]))
        (charts::render_stacked_chart(&Chart { title: staff.each_instalment, x_axis_labels: &labels, series: &series,
            format_value: &|value| money(ledger, value), page_shows_values: true }))
        (render_instalments(&view.loan, ledger))
    }
}
