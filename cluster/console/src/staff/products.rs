//! Loan product pages.

use super::forms::{Done, PageResult, run_setting_form};
use super::show::{self, parse_path_id};
use crate::bank_settings::BankSettings;
use crate::components::{StatusColour, render_badge, render_toolbar};
use crate::error::Error;
use crate::i18n::{MessageCatalog, Staff, fill};
use crate::layout;
use crate::posted::PostedForm;
use crate::session::Session;
use crate::sum_cache::{CachedAggregate, FreshnessPolicy};
use crate::table::{Cell, render_table};
use fen_access::role::Permission;
use fen_book::TimestampedStatus;
use fen_connection::{Connection, ConnectionError, StoredProduct};
use fen_json::product_values::read_product;
use fen_ledger::ProductNumber;
use fen_terms::shown::{currency, unsigned_money};
use fen_workflows::formatting::format_id;
use fen_workflows::input::dates_as_text;
use fen_workflows::order::CommandOutcome;
use maud::{Html, html};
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
    let freshness = FreshnessPolicy::FixedDuration(CACHE_TTL);
    let found = session.cached_aggregate("products", freshness, fetch_all_products).await;
    let all = found.iter().filter_map(CachedAggregate::value).flatten();
    let open = all.filter(|product| product["stopped"] != json!(true));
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

pub(super) fn build_product_choice(strings: &Staff, product: &Value) -> ProductChoice {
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
    let products = session.cached_totals("products", fetch_all_products).await?;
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
        @if session.has_permission(Permission::ManageProducts) {
            (layout::render_file_form(&session, "/console/products", &html! { p.quiet { (strings.register_product_help) } }, strings.register_product))
        }
        (show::render_cached_aggregate("products", &products, |products| {
            render_table(products.iter().map(row))
        }))
    };
    Ok(layout::page(&session, strings.products, &body))
}

/// Registers the product in an uploaded file, or its next version.
pub(super) async fn register_product(posted: PostedForm) -> PageResult {
    let strings = &posted.session.messages().staff_pages;
    run_setting_form(&posted, "/console/products", move |books, form| {
        let invalid = |detail: String| Error::for_field("file", strings.file_rejected).with_detail(&detail);
        let text = fen_tabular::read_document(&form.required_file()?.bytes[..])
            .map_err(|error| invalid(error.to_string()))?;
        let product = read_product(&dates_as_text(
            fen_tabular::from_toml(&text).map_err(|error| invalid(error.to_string()))?,
        ))?;
        let page = format!("/console/products/{}", product.id);
        let TimestampedStatus { timestamp, status } = books.put_product(product)?;
        form.session.memory.totals.clear();
        Done::of(
            CommandOutcome::from(&TimestampedStatus { timestamp, status: status.name() }),
            page,
            strings.product_registered,
        )
    })
    .await
}

pub(super) async fn load_product(session: &Session, product_param: &str) -> Result<StoredProduct, Error> {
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
    actions: fn(&Session, &Value) -> Html,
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
    let (id, servicing) = (show::parse_path_id(&product_param)?, &session.messages().loan_servicing);
    let cover = session
        .query_ledger(move |books| books.run_report(fen_connection::report_query::CoverPolicies(vec![id])));
    let cover = cover.await?.pop().flatten().map(|policy| {
        crate::components::render_labelled_values(&[
            (servicing.guarantee_weight, html! { (policy.guarantee_weight) }),
            (servicing.collateral_weight, html! { (policy.collateral_weight) }),
            (servicing.group_weight, html! { (policy.group_weight) }),
        ])
    });
    let body = html! {
        p { (build_product_choice(strings, &product).terms_summary) ". " (strings.version) " " (product["product_version"]) }
        (render_toolbar(&[
            (format!("/console/schedule?product={product_param}"), strings.calculator),
            (format!("/console/portfolio?product={product_param}"), strings.portfolio),
        ]))
        (actions(&session, &product))
        h2 { (strings.fixed_by_product) }
        (render_table(specified.iter().map(row)))
        @if !open.is_empty() { h2 { (strings.set_per_loan) } p { (open.join(", ")) } }
        @if let Some(cover) = cover { h2 { (servicing.cover_policy) } (cover) }
        details { summary { (strings.by_default) } (render_table(by_default.iter().map(row))) }
    };
    Ok(layout::page(&session, &show::product_name(product_text_field(&product, "id")), &body))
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
