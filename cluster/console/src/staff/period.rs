//! Closes a month or a quarter. Afterwards no entry can have a value date in that period.

use super::forms::{FormFieldKind, FormInput, PageResult, check_outcome, rejected_page, run_action};
use super::{review, show};
use crate::bank_settings::BankSettings;
use crate::error::Error;
use crate::i18n::{MessageCatalog, fill};
use crate::layout;
use crate::posted::{PostedForm, redirect_with_flash};
use crate::session::Session;
use fen_access::role::Permission;
use fen_accounting::Chart;
use fen_accounting::rates::ExchangeRates;
use fen_book::BusinessDate;
use fen_connection::Connection;
use fen_terms::Day;
use fen_workflows::period::{CloseError, PeriodEnd, closing_rates};
use maud::{Html, html};

/// Renders the form, prefilled with the last completed month.
pub(super) fn render_close_month_form(
    session: &Session,
    today: Option<BusinessDate>,
    input: FormInput<'_>,
) -> Html {
    let strings = &session.messages().customer_pages;
    if !session.has_permission(Permission::ClosePeriods) {
        return html! {};
    }
    let last_month = today.and_then(|today| show::previous_month_end(Day::from_number(today.get())?));
    let initial = last_month.map_or_else(String::new, |day| day.to_string());
    let fields = html! {
        p { (strings.close_month_help) }
        (input.render_required_field(strings.close_month_through, "through", FormFieldKind::Date, &initial))
        label { span { (strings.close_month_rates) } input type="file" name="rates"; }
        button { (strings.close_month) }
    };
    html! { h2 { (strings.close_month) } (layout::render_multipart_form(session, "/console/periods", &fields)) }
}

/// Parses the form's table of exchange rates, if it has one.
fn parse_rates(form: &PostedForm, chart: Option<&Chart>) -> Result<Option<ExchangeRates>, Error> {
    let Some(file) = form.uploaded_file("rates") else { return Ok(None) };
    let chart = chart.ok_or_else(|| Error::for_field("rates", MessageCatalog::current().reports.no_chart))?;
    ExchangeRates::parse(chart.currency, &file.bytes).map(Some).map_err(|errors| {
        let errors: Vec<String> = errors.iter().map(ToString::to_string).collect();
        Error::for_field("rates", format!("{}: {}", file.name, errors.join("; ")))
    })
}

fn close_period(books: &dyn Connection, form: &PostedForm, chart: Option<&Chart>) -> PageResult {
    let strings = &MessageCatalog::current().customer_pages;
    let (last_day, rates) = (form.date("through")?, closing_rates(books, chart, parse_rates(form, chart)?)?);
    let source = form.uploaded_file("rates").map_or(strings.stored_rates, |file| &file.name);
    let facts = html! {
        p.request { b { (strings.close_month) } " · " (strings.close_month_through) " " (last_day) }
        @if rates.is_some() { p { (fill!(strings.will_revalue, file = source)) } }
    };
    review::confirm(form, "/console/day-end", &facts, || review::render_warning(strings.close_month_help))?;
    let end = PeriodEnd { last_day, chart, rates: rates.as_ref() };
    let closed = end.close(books).map_err(|error| match error {
        CloseError::MissingRates => Error::for_field("rates", fill!(strings.positions_need_rates, last_day)),
        CloseError::RevaluationRejected(error) | CloseError::Accounting(error) => error.into(),
        CloseError::Command(error) => error.into(),
    })?;
    let mut sentences = vec![fill!(strings.month_closed, posted = last_day)];
    sentences.extend(closed.is_revalued.then(|| fill!(strings.positions_revalued, last_day)));
    sentences.extend(closed.omissions.iter().map(|omission| format!("{omission}.")));
    check_outcome(closed.outcome)?;
    Ok(redirect_with_flash(&form.session, "/console/day-end", &sentences.join(" ")))
}

pub(super) async fn close_accounting_period(posted: PostedForm) -> PageResult {
    let strings = &posted.session.messages().customer_pages;
    let chart = BankSettings::current().chart_of_accounts.clone();
    let result = run_action(&posted, move |books, form| close_period(books, form, chart.as_deref())).await;
    result.or_else(|error| {
        rejected_page(&posted, strings.close_month, "/console/day-end", error, |input| {
            render_close_month_form(&posted.session, None, input)
        })
    })
}
