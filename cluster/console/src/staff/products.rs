//! Loan product pages and the schedule calculator.

use super::forms::PageResult;
use super::show::{self, PageQuery, parse_path_id, query_param};
use crate::bank_settings::BankSettings;
use crate::charts::{self, Chart, Series};
use crate::components::{StatusColour, render_badge, render_toolbar};
use crate::error::Error;
use crate::i18n::{MessageCatalog, Staff, fill};
use crate::layout::{self, Cell, MessageSeverity, render_key_metrics, render_scrolling_table};
use crate::session::Session;
use crate::sum_cache::{CachedAggregate, FreshnessPolicy};
use fen_ledger::ProductNumber;

use axum::response::IntoResponse;
use fen_connection::{Connection, ConnectionError, StoredProduct};
use fen_json::{FieldError, Json};
use fen_terms::shown::{currency, decimal, money, unsigned_money};
use fen_terms::{Accrual, Amortisation, Currency, DayCount, InterestMethod, Money, Terms};
use fen_workflows::calendar;
use fen_workflows::formatting::{format_amount_for_input, format_id};
use fen_workflows::loan::{LoanEstimate, estimate_loan};
use maud::{Markup, html};
use serde_json::{Value, json};
use std::time::Duration;

/// How long the product list is cached. Listing products makes the ledger scan every loan.
const CACHE_TTL: Duration = Duration::from_mins(5);

/// The number of products fetched per query.
const PRODUCTS_PER_LOOKUP: usize = 256;

/// A product as an entry in a selection list.
#[derive(Clone, Debug)]
pub(super) struct ProductChoice {
    pub(super) id: String,
    /// A one-line summary of its terms.
    pub(super) terms_summary: String,
}

/// Returns the cached products that are open for lending. No page waits for the lookup, and the next page
/// load has its result.
pub(super) async fn cached_product_choices(session: &Session) -> Vec<ProductChoice> {
    let Ok(CachedAggregate { value_with_age: Some((found, _)), .. }) = session
        .cached_aggregate("products", FreshnessPolicy::FixedDuration(CACHE_TTL), fetch_all_products)
        .await
    else {
        return Vec::new();
    };
    let open = found.iter().filter(|product| product["stopped"] != json!(true));
    open.map(|product| build_product_choice(&session.messages().staff_pages, product)).collect()
}

/// Fetches all products in the format of `lookup_products`.
fn fetch_all_products(connection: &dyn Connection) -> Result<Vec<Value>, ConnectionError> {
    let ids: Vec<ProductNumber> =
        connection.portfolio()?.products.iter().map(|product| product.product_id).collect();
    let mut found = Vec::new();
    for part in ids.chunks(PRODUCTS_PER_LOOKUP) {
        let stored = connection.products(part.to_vec())?.into_iter().flatten();
        found.extend(stored.map(|stored| stored.version_and_terms_json));
    }
    Ok(found)
}

fn product_text_field<'a>(product: &'a Value, name: &str) -> &'a str {
    product[name].as_str().unwrap_or_default()
}

fn product_ledger_code(product: &Value) -> u32 {
    product["ledger"].as_u64().and_then(|ledger| u32::try_from(ledger).ok()).unwrap_or(0)
}

/// Formats a range such as `3 to 36`, or its only bound.
fn format_range(strings: &Staff, [low, high]: [String; 2]) -> String {
    match (low.is_empty(), high.is_empty()) {
        (true, true) => String::new(),
        (false, true) => fill!(strings.from_on, opened_on = low),
        (true, false) => fill!(strings.up_to, high),
        (false, false) if low == high => low,
        (false, false) => fill!(strings.from_to, low, high),
    }
}

fn format_amount_range(strings: &Staff, product: &Value) -> String {
    let ledger = product_ledger_code(product);
    let minor = |name: &str| {
        product_text_field(product, name)
            .parse()
            .map_or_else(|_| String::new(), |minor| unsigned_money(ledger, minor))
    };
    format_range(strings, [minor("amount_min"), minor("amount_max")])
}

fn format_rates(strings: &Staff, product: &Value) -> String {
    let rate_fields = [("annual_rate", strings.a_year), ("daily_rate", strings.a_day)];
    if let Some((name, per)) =
        rate_fields.into_iter().find(|(name, _)| !product_text_field(product, name).is_empty())
    {
        return format!("{} % {per}", product_text_field(product, name));
    }
    let per = match product_text_field(product, "rate_per") {
        "day" => strings.a_day,
        "year" => strings.a_year,
        _ => "",
    };
    let range = format_range(
        strings,
        ["rate_min", "rate_max"].map(|name| product_text_field(product, name).to_owned()),
    );
    if range.is_empty() { range } else { format!("{range} % {per}") }
}

fn format_period_range(strings: &Staff, product: &Value) -> String {
    let count = |name: &str| product[name].as_u64().map_or_else(String::new, |count| count.to_string());
    let fixed = count("periods");
    if fixed.is_empty() { format_range(strings, ["periods_min", "periods_max"].map(count)) } else { fixed }
}

fn build_product_choice(strings: &Staff, product: &Value) -> ProductChoice {
    let periods = format_period_range(strings, product);
    let periods = if periods.is_empty() { periods } else { format!("{periods} {}", strings.instalments_of) };
    let parts = [
        format_amount_range(strings, product),
        currency(product_ledger_code(product)),
        format_rates(strings, product),
        periods,
    ];
    let parts: Vec<String> = parts.into_iter().filter(|part| !part.is_empty()).collect();
    ProductChoice { id: product_text_field(product, "id").to_owned(), terms_summary: parts.join(", ") }
}

pub(super) async fn products_page(session: Session) -> PageResult {
    let strings = &session.messages().staff_pages;
    let products =
        session.cached_aggregate("products", FreshnessPolicy::UntilChanged, fetch_all_products).await?;
    let row = |product: &Value| {
        let id = product_text_field(product, "id");
        [
            Cell::text(
                strings.product,
                html! { (show::product_link(id)) @if BankSettings::current().loan_product_name(id).is_some() { " " small.quiet { (id) } } },
            ),
            Cell::text(strings.currency, currency(product_ledger_code(product))),
            Cell::text(strings.amounts, format_amount_range(strings, product)),
            Cell::text(strings.rate, format_rates(strings, product)),
            Cell::text(strings.periods, format_period_range(strings, product)),
            Cell::text(
                strings.amortisation,
                show::localized_ledger_term(product_text_field(product, "amortisation")),
            ),
            Cell::text(
                strings.state,
                html! { @if product["stopped"] == json!(true) { (render_badge(StatusColour::Neutral, strings.stopped)) } @else { (render_badge(StatusColour::Good, strings.offered)) } },
            ),
        ]
    };
    let body = html! {
        (show::render_settings_errors())
        (render_toolbar(&[("/console/schedule".to_owned(), strings.calculator)]))
        (show::render_cached_aggregate("products", &products, |products| {
            layout::render_responsive_table(products.iter().map(row))
        }))
    };
    Ok(layout::render_page(&session, strings.products, &body).into_response())
}

async fn load_product(session: &Session, product_param: &str) -> Result<StoredProduct, Error> {
    let number = parse_path_id(product_param)?;
    let found = session
        .query_ledger(move |connection| connection.products(vec![ProductNumber(number)]))
        .await?
        .pop()
        .flatten();
    found.ok_or_else(|| {
        Error::not_found(fill!(session.messages().staff_pages.no_product, product = format_id(number)))
    })
}

/// Renders a product's page. `actions` renders the forms that change the product.
pub(super) async fn product_page(
    session: Session,
    product_param: String,
    actions: fn(&Session, &Value) -> Markup,
) -> PageResult {
    let strings = &session.messages().staff_pages;
    let product = load_product(&session, &product_param).await?.version_and_terms_json;
    let names_in = |list: &str| -> Vec<&str> {
        product[list].as_array().into_iter().flatten().filter_map(Value::as_str).collect()
    };
    let (defaults, open) = (names_in("defaults"), names_in("left_to_loans"));
    let is_term = |name: &str| {
        !["id", "ledger", "product_version", "defaults", "left_to_loans"].contains(&name)
            && !open.contains(&name)
    };
    let terms: Vec<(&String, &Value)> =
        product.as_object().into_iter().flatten().filter(|(name, _)| is_term(name)).collect();
    let ledger = product_ledger_code(&product);
    let row = |(name, value): &(&String, &Value)| {
        [
            Cell::text(strings.term, show::localized_ledger_term(name)),
            Cell::text(strings.setting, format_product_term_value(ledger, name, value)),
        ]
    };
    let (by_default, specified): (Vec<_>, Vec<_>) =
        terms.into_iter().partition(|(name, _)| defaults.contains(&name.as_str()));
    let open: Vec<String> = open.iter().map(|name| show::localized_ledger_term(name)).collect();
    let body = html! {
        p { (build_product_choice(strings, &product).terms_summary) ". " (strings.version) " " (product["product_version"]) }
        (render_toolbar(&[
            (format!("/console/schedule?product={product_param}"), strings.calculator),
            (format!("/console/portfolio?product={product_param}"), strings.portfolio),
        ]))
        (actions(&session, &product))
        h2 { (strings.fixed_by_product) }
        (render_scrolling_table(specified.iter().map(row)))
        @if !open.is_empty() { h2 { (strings.set_per_loan) } p { (open.join(", ")) } }
        details { summary { (strings.by_default) } (render_scrolling_table(by_default.iter().map(row))) }
    };
    Ok(layout::render_page(&session, &show::product_name(product_text_field(&product, "id")), &body)
        .into_response())
}

/// Formats a term's value, with money in major units.
fn format_product_term_value(ledger: u32, name: &str, value: &Value) -> String {
    const MONEY_FIELD_NAMES: [&str; 7] = [
        "amount_min",
        "amount_max",
        "exposure",
        "exposure_per_borrower",
        "per_borrower",
        "per_loan",
        "amount",
    ];
    let strings = &MessageCatalog::current().staff_pages;
    match value {
        Value::String(text) if MONEY_FIELD_NAMES.contains(&name) => {
            text.parse().map_or_else(|_| text.clone(), |minor| unsigned_money(ledger, minor))
        }
        Value::String(text)
            if name.ends_with("_rate")
                || name.starts_with("rate_m")
                || ["reference", "margin"].contains(&name) =>
        {
            format!("{text} %")
        }
        Value::Bool(flag) => (if *flag { strings.yes } else { strings.no }).to_owned(),
        Value::String(text) => show::localized_ledger_term(text),
        Value::Array(items) => items
            .iter()
            .map(|item| format_product_term_value(ledger, name, item))
            .collect::<Vec<_>>()
            .join(", "),
        Value::Object(fields) => {
            let fields = fields.iter().map(|(name, value)| {
                format!(
                    "{}: {}",
                    show::localized_ledger_term(name),
                    format_product_term_value(ledger, name, value)
                )
            });
            fields.collect::<Vec<_>>().join(", ")
        }
        Value::Null | Value::Number(_) => value.to_string(),
    }
}

/// The calculator's default values. A product overrides them with its own terms.
const CALCULATOR_DEFAULTS: [(&str, &str); 13] = [
    ("principal", "10000.00"),
    ("currency", "CNY"),
    ("rate", "7.2"),
    ("rate_per", "year"),
    ("periods", "12"),
    ("unit", "month"),
    ("every", "1"),
    ("amortisation", "equal_instalment"),
    ("interest", "declining"),
    ("interest_accrual", "daily"),
    ("day_count", "act/365"),
    ("disbursed_on", ""),
    ("first_due_on", ""),
];

/// Returns the calculator's field values: the user's input, else the product's terms, else the defaults.
fn calculator_field_values(
    query: &PageQuery,
    product: Option<&Value>,
    today: &str,
) -> Vec<(&'static str, String)> {
    let specified = |name: &str| -> Option<String> {
        let product = product?;
        let value = match name {
            "currency" => Value::from(currency(product_ledger_code(product))),
            "unit" | "every" => product["period"][name].clone(),
            "rate" => [&product["annual_rate"], &product["daily_rate"], &product["rate_min"]]
                .into_iter()
                .find(|rate| !rate.is_null())?
                .clone(),
            "rate_per" if !product["daily_rate"].is_null() => Value::from("day"),
            "periods" if product["periods"].is_null() => product["periods_max"].clone(),
            "principal" => {
                let minor = product["amount_max"].as_str()?.parse().ok()?;
                Value::from(format_amount_for_input(product_ledger_code(product), minor))
            }
            _ => product[name].clone(),
        };
        match value {
            Value::Null => None,
            Value::String(text) => Some(text),
            other @ (Value::Bool(_) | Value::Number(_) | Value::Array(_) | Value::Object(_)) => {
                Some(other.to_string())
            }
        }
    };
    let value_of = |(name, default): (&'static str, &str)| {
        let default = if name == "disbursed_on" { today } else { default };
        let text = match query_param(query, name) {
            "" if query_param(query, "calculate").is_empty() => {
                specified(name).unwrap_or_else(|| default.to_owned())
            }
            text => text.to_owned(),
        };
        (name, text)
    };
    CALCULATOR_DEFAULTS.into_iter().map(value_of).collect()
}

/// Builds the terms in the format that `fen schedule` accepts.
fn build_schedule_terms(fields: &[(&'static str, String)]) -> Result<(Terms, Currency), FieldError> {
    let text = |name: &str| {
        fields.iter().find(|(field_name, _)| *field_name == name).map_or("", |(_, text)| text.as_str())
    };
    let specified = |name: &str| Some(text(name)).filter(|text| !text.is_empty());
    let rate = if text("rate_per") == "day" { "daily_rate" } else { "annual_rate" };
    let unit = Currency::from_code(&text("currency").to_uppercase()).map_or(2, Currency::decimals);
    let terms = json!({
        "principal": text("principal").replace(',', ""), "currency": text("currency").to_uppercase(), rate: text("rate"),
        "periods": specified("periods"), "period": {"unit": text("unit"), "every": specified("every")},
        "amortisation": text("amortisation"), "interest": text("interest"),
        "interest_accrual": text("interest_accrual"), "day_count": text("day_count"),
        "disbursed_on": text("disbursed_on"), "first_due_on": specified("first_due_on"),
        "rounding": {"mode": "half_even", "to": Money::new(1).display(unit).to_string()},
    });
    fen_json::terms::parse_loan_terms(&to_json_with_string_numbers(&terms))
}

/// Converts a value for the field readers of `fen-json`, which accept every number as a string.
fn to_json_with_string_numbers(value: &Value) -> Json<'_> {
    match value {
        Value::Null => Json::Null,
        Value::Bool(flag) => Json::Boolean(*flag),
        Value::Number(number) => Json::Text(number.to_string().into()),
        Value::String(text) => Json::Text(text.as_str().into()),
        Value::Array(values) => Json::List(values.iter().map(to_json_with_string_numbers).collect()),
        Value::Object(fields) => Json::Object(
            fields
                .iter()
                .map(|(name, value)| (name.as_str().into(), to_json_with_string_numbers(value)))
                .collect(),
        ),
    }
}

pub(super) async fn calculator_page(session: Session, query: PageQuery) -> PageResult {
    let strings = &session.messages().staff_pages;
    let product = match query_param(&query, "product") {
        "" => None,
        product_param => Some(load_product(&session, product_param).await?),
    };
    let today = show::format_business_date(session.query_ledger(calendar::business_date_or_today).await?);
    let fields = calculator_field_values(
        &query,
        product.as_ref().map(|stored| &stored.version_and_terms_json),
        &today,
    );
    let calculated = build_schedule_terms(&fields).map_err(|error| (error.field, error.reason)).and_then(
        |(terms, currency)| {
            let product = product.as_ref().and_then(|stored| stored.product.as_ref());
            // A product's fees and rounding unit are in its own currency.
            let estimate =
                estimate_loan(&terms, product.filter(|product| product.ledger.get() == currency.number()))
                    .map_err(|status| (status.field().to_owned(), format!("{status}: {}", status.help())))?;
            Ok((currency, estimate))
        },
    );
    let body = html! {
        (calculator_form(strings, &fields, query_param(&query, "product")))
        @match &calculated {
            Ok((currency, estimate)) => (render_calculated_schedule(strings, *currency, estimate)),
            Err((field, reason)) => (layout::render_message(MessageSeverity::Error, &html! { p role="alert" { b { (show::localized_ledger_term(field)) } ": " (reason) } })),
        }
    };
    Ok(layout::render_page(&session, strings.calculator, &body).into_response())
}

fn calculator_form(strings: &Staff, fields: &[(&'static str, String)], product: &str) -> Markup {
    let text = |name: &str| {
        fields.iter().find(|(field_name, _)| *field_name == name).map_or("", |(_, text)| text.as_str())
    };
    let options = |names: Vec<&str>| -> Vec<(String, String)> {
        names.into_iter().map(|name| (name.to_owned(), show::localized_ledger_term(name))).collect()
    };
    let choice = |label: &str, name: &str, names: Vec<&str>| {
        layout::render_select(label, name, &options(names), text(name))
    };
    html! {
        form method="get" action="/console/schedule" {
            input type="hidden" name="calculate" value="1";
            @if !product.is_empty() { input type="hidden" name="product" value=(product); }
            (layout::render_required_field(strings.amount, "principal", "text", text("principal")))
            (layout::render_required_field(strings.currency, "currency", "text", text("currency")))
            (layout::render_required_field(strings.rate_percent, "rate", "text", text("rate")))
            (choice(strings.rate_per, "rate_per", vec!["year", "day"]))
            (layout::render_required_field(strings.periods, "periods", "text", text("periods")))
            (layout::render_required_field(strings.every, "every", "text", text("every")))
            (choice(strings.period, "unit", vec!["day", "week", "month"]))
            (choice(strings.amortisation, "amortisation", Amortisation::ALL.iter().map(|each| each.name()).collect()))
            (choice(strings.interest, "interest", InterestMethod::ALL.iter().map(|each| each.name()).collect()))
            (choice(strings.accrual, "interest_accrual", Accrual::ALL.iter().map(|each| each.name()).collect()))
            (choice(strings.day_count, "day_count", DayCount::ALL.iter().map(|each| each.name()).collect()))
            (layout::render_required_field(strings.disbursed_on, "disbursed_on", "date", text("disbursed_on")))
            (layout::render_optional_field(strings.first_due_on, "first_due_on", "date", text("first_due_on")))
            button { (strings.calculate) }
        }
    }
}

fn render_calculated_schedule(strings: &Staff, of: Currency, estimate: &LoanEstimate) -> Markup {
    let (ledger, found) = (of.number(), &estimate.schedule);
    let sum = |money: Money| unsigned_money(ledger, money.get());
    let cost = estimate
        .annual_cost
        .as_ref()
        .map_or_else(|| "-".to_owned(), |cost| format!("{} %", decimal(&cost.to_string())));
    let metrics = [
        (strings.total, html! { (sum(found.total)) " " small { (of) } }),
        (strings.interest, html! { (sum(found.total_interest)) }),
        (strings.annual_cost, html! { (cost) }),
    ];
    let value = |money: Money| i128::try_from(money.get()).unwrap_or(i128::MAX);
    let labels: Vec<String> = found.instalments.iter().map(|row| row.due.to_string()).collect();
    let part = |name: &str, of: fn(&fen_terms::Instalment) -> Money| Series {
        name: name.to_owned(),
        values: found.instalments.iter().map(|row| value(of(row))).collect(),
    };
    let series = [part(strings.principal, |row| row.principal), part(strings.interest, |row| row.interest)];
    let rows = found.instalments.iter().map(|row| {
        [
            Cell::wide_number(strings.number, row.n),
            Cell::text(strings.due_on, show::render_date_cell(row.due)),
            Cell::number(strings.principal, sum(row.principal)),
            Cell::number(strings.interest, sum(row.interest)),
            Cell::wide_number(strings.fees, sum(row.fees)),
            Cell::number(strings.total, sum(row.total)),
            Cell::wide_number(strings.outstanding, sum(row.outstanding)),
        ]
    });
    html! {
        (render_key_metrics(&metrics))
        (charts::render_stacked_chart(&Chart { title: strings.each_instalment, x_axis_labels: &labels, series: &series,
            format_value: &|value| money(ledger, value), page_shows_values: true }))
        (render_scrolling_table(rows))
    }
}
