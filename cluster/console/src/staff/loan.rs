//! The loan page: the amounts owed and their history, the instalments, the events and the available actions.

use super::forms::PageResult;
use super::loan_view::{LoanWithCurrency, load_loan, render_instalments};
use super::show::{self, parse_path_id};
use super::{loan_actions, microfinance, proposals, review};
use crate::charts::{self, Chart, Series};
use crate::components::{StatusColour, render_badge, render_labelled_values, render_toolbar};
use crate::error::Error;
use crate::i18n::{MessageCatalog, Staff, fill};
use crate::layout::{self, render_key_metrics};
use crate::session::Session;
use crate::table::{Cell, render_cut_notice, render_table};
use axum::extract::Path;
use fen_book::{AccountId, Transfer, TransferId};
use fen_json::loan_queries::LoanEventResponse;
use fen_ledger::LoanNumber;
use fen_terms::Day;
use fen_terms::shown::{money, unsigned_money};
use fen_workflows::formatting::{format_id, parse_id};
use fen_workflows::loan::{MinorUnits, next_due_date_and_amount};
use fen_workflows::loan_history::{PostedLoanEvent, daily_outstanding_principal, load_history};
use fen_workflows::state::amount_owed;
use maud::{Html, html};
use std::time::Instant;

/// The maximum number of postings displayed.
const POSTINGS_MAX: u32 = 2_000;

/// The maximum number of days in the chart.
const CHART_DAYS_MAX: u32 = 60;

pub(super) async fn loan_page(session: Session, Path(loan_param): Path<String>) -> PageResult {
    let started = Instant::now();
    let strings = &session.messages().staff_pages;
    let number = parse_path_id(&loan_param)?;
    let found = session.query_ledger(move |connection| {
        let Some(view) = load_loan(connection, number)? else { return Ok(None) };
        Ok(Some((view, load_history(connection, LoanNumber(number), POSTINGS_MAX)?)))
    });
    let (view, events) =
        found.await?.ok_or_else(|| Error::not_found(fill!(strings.no_loan, loan = loan_param)))?;
    // Finding the requesters may require reading far back in history, so the page does not wait for it.
    let ids: Vec<TransferId> = events.iter().map(|event| TransferId::new(event.id)).collect();
    let name = format!("requesters of loan {number}, {}", ids.len());
    let lookup = session
        .cached_history_lookup(name, started, move |connection| connection.requested_by(ids.clone()))
        .await;
    let (requesters, refresh) = (lookup.value().map(Vec::as_slice), lookup.refresh());
    let waiting = proposals::render_waiting(&session, |command| {
        review::named_loans(command).contains(&LoanNumber(number))
    })
    .await;
    let body = html! {
        (render_loan_summary(strings, &view))
        (waiting)
        (loan_actions::render_loan_forms(&session, &view))
        (principal_chart(strings, &view, &events))
        h2 { (strings.instalments) }
        (render_instalments(&view.loan, view.ledger))
        (render_toolbar(&document_links(&session, &view, &loan_param)))
        h2 { (strings.events) }
        div #events data-live=[refresh] {
            (render_event_timeline(&session, &view, &events, requesters))
        }
        (render_cut_notice(events.iter().map(|event| event.postings.len()).sum::<usize>() >= POSTINGS_MAX as usize))
    };
    Ok(layout::page(&session, &format!("{} {}", strings.loan, format_id(number)), &body))
}

/// Returns the links to a loan's printable documents.
fn document_links(session: &Session, view: &LoanWithCurrency, loan: &str) -> Vec<(String, &'static str)> {
    let (strings, is_late) = (&session.messages().customer_pages, view.loan.overdue.total().0 > 0);
    let has_schedule = view.loan.given_up_on.is_none();
    let all = [
        ("schedule.pdf", strings.schedule_pdf, has_schedule),
        ("schedule.csv", strings.schedule_csv, has_schedule),
        ("reminder.pdf", strings.reminder_pdf, is_late),
    ];
    let offered = all.into_iter().filter(|(_, _, is_offered)| *is_offered);
    offered.map(|(file, strings, _)| (format!("/console/loans/{loan}/{file}"), strings)).collect()
}

/// Renders the loan's status, its key figures and its terms.
fn render_loan_summary(strings: &Staff, view: &LoanWithCurrency) -> Html {
    let LoanWithCurrency { loan, ledger } = view;
    let amount = |sum: MinorUnits| html! { (money(*ledger, sum.0)) };
    let owed = loan.owed_today.as_ref().unwrap_or(&loan.balances);
    let overdue = loan.overdue.total();
    let servicing = &MessageCatalog::current().loan_servicing;
    let is_fixed_debt = loan.given_up.is_some() || loan.takings.is_some();
    let owed_label = if is_fixed_debt { servicing.still_owed } else { strings.settles_today };
    let mut metrics = vec![
        (owed_label, show::render_amount(*ledger, amount_owed(loan))),
        (strings.past_due, html! { span.bad-word[overdue.0 > 0] { (amount(overdue)) } }),
        (strings.principal_owed, amount(owed.principal)),
    ];
    if let Some((due_on, due)) = next_due_date_and_amount(loan) {
        let next = html! { (money(*ledger, due)) " " small.day { (fill!(strings.on_day, due_on)) } };
        metrics.insert(2, (strings.next_due, next));
    }
    let unless_zero = |sum: MinorUnits| html! { @if sum.0 != 0 { (amount(sum)) } };
    let written_off = loan.given_up.as_ref().map(fen_workflows::loan::ComponentAmounts::total);
    let percent = |rate: Option<&str>| html! { @if let Some(rate) = rate { (rate) " %" } };
    let terms = [
        (strings.account, show::account_with_holder(show::account_id(&loan.account_id))),
        (strings.product, show::product_link(&loan.product_id)),
        (strings.rate, html! { (show::format_loan_price(loan)) }),
        (servicing.rate_since, loan.rate_since.as_ref().map_or_default(show::render_date_cell)),
        (strings.as_of, show::render_date_cell(&loan.as_of)),
        (strings.drawn, amount(loan.drawn)),
        (strings.paid_so_far, amount(loan.paid.total())),
        (strings.interest_owed, amount(owed.interest)),
        (strings.fees_owed, amount(MinorUnits(owed.fees.0 + owed.penalties.0))),
        (strings.line, unless_zero(loan.line.unwrap_or_default())),
        (strings.overpaid, unless_zero(loan.overpaid)),
        (strings.written_off_total, unless_zero(written_off.unwrap_or_default())),
        (strings.recovered, loan.recovered.map_or_default(amount)),
        (servicing.reference_rate, percent(loan.reference_rate.as_deref())),
        (servicing.margin, percent(loan.margin.as_deref())),
        (servicing.unearned_fee, unless_zero(loan.unearned_fee.unwrap_or_default())),
        (servicing.sale_price, unless_zero(loan.sale_price.unwrap_or_default())),
        (servicing.sale_gain, unless_zero(loan.sale_gain.unwrap_or_default())),
        (strings.written_off_on, html! { (loan.given_up_on.as_deref().unwrap_or_default()) }),
    ];
    html! {
        p.badges {
            (show::loan_status_badge(loan)) " "
            @if loan.state != "active" && loan.days_past_due > 0 { (show::arrears_badge(loan.days_past_due)) " " }
            @if loan.class != "normal" { (show::status_badge(&loan.class)) " " }
            (render_badge(StatusColour::Neutral, &fill!(strings.credit_stage, stage = loan.stage)))
            @if loan.non_accrual { " " (render_badge(StatusColour::Neutral, strings.non_accrual)) }
        }
        (render_key_metrics(&metrics))
        (render_labelled_values(&terms))
        @if let Some(takings) = &loan.takings { (microfinance::render_takings_terms(takings)) }
    }
}

/// Renders the outstanding principal: actual values up to today, then scheduled ones.
fn principal_chart(strings: &Staff, view: &LoanWithCurrency, events: &[PostedLoanEvent]) -> Html {
    let ledger = view.ledger;
    let points = daily_outstanding_principal(&view.loan, events);
    if points.len() < 2 {
        return html! {};
    }
    let (labels, values): (Vec<String>, Vec<i128>) = resample_at_equal_intervals(&points).into_iter().unzip();
    let series = [Series { name: strings.principal_owed.to_owned(), values }];
    charts::render_line_chart(&Chart {
        title: &fill!(strings.owed_over_time, as_of = view.loan.as_of),
        x_axis_labels: &labels,
        series: &series,
        format_value: &|value| money(ledger, value),
        page_shows_values: false,
    })
}

/// Samples a balance at equal intervals, so that the line stays level between changes. `changes` has the
/// balance from each day on, in date order.
fn resample_at_equal_intervals(changes: &[(String, i128)]) -> Vec<(String, i128)> {
    let changes: Vec<(Day, i128)> =
        changes.iter().filter_map(|(day, value)| Some((Day::parse(day)?, *value))).collect();
    let (Some((first, _)), Some((last, _))) = (changes.first(), changes.last()) else { return Vec::new() };
    let days = first.days_until(*last).unsigned_abs();
    let step = days.div_ceil(CHART_DAYS_MAX - 1).max(1);
    let sample = |index: u32| {
        let day = first.plus_days(i64::from(index * step))?;
        let (_, value) = changes.iter().rfind(|(from, _)| *from <= day)?;
        Some((day.to_string(), *value))
    };
    (0..=days.div_ceil(step)).filter_map(sample).collect()
}

fn render_event_timeline(
    session: &Session,
    view: &LoanWithCurrency,
    events: &[PostedLoanEvent],
    requesters: Option<&[Option<String>]>,
) -> Html {
    let strings = &session.messages().staff_pages;
    // The postings lack the principal of co-lenders, and may be cut.
    let has_all_principal =
        events.iter().map(PostedLoanEvent::principal_change).sum::<i128>() == view.loan.balances.principal.0;
    let rows = events.iter().enumerate().rev().map(|(index, event)| {
        let (operation, principal) = (event.operation.as_ref(), event.principal_change());
        let amount = Some(event.paid_amount()).filter(|paid| *paid > 0).or(operation.and_then(|operation| Some(operation.amount?.0)));
        let is_reversed = operation.is_some_and(|operation| operation.reversed);
        let requester = requesters.map_or("…".to_owned(), |names| show::requester_name(names.get(index).and_then(Option::as_deref)));
        let reversal = (event.is_reversible() && !is_reversed)
            .then(|| loan_actions::render_event_reversal_form(session, &view.loan, event.id));
        [
            Cell::date(strings.day, &event.value_date),
            Cell::text(strings.event, html! { (show::localized_ledger_term(event.name)) @if is_reversed { " (" (strings.reversed) ")" } }),
            Cell::number(strings.amount, amount.map_or_default(|minor| unsigned_money(view.ledger, minor))),
            Cell::text(strings.postings, html! { (operation.map_or_default(render_new_terms)) (render_postings(view, &event.postings)) }),
            Cell::amount(strings.principal, html! { @if principal != 0 { (money(view.ledger, principal)) } }).optional(has_all_principal),
            Cell::text(strings.requested_by, if event.postings.is_empty() { String::new() } else { requester }),
            Cell::text(strings.action, reversal.unwrap_or_default()),
        ]
    });
    render_table(rows)
}

fn render_new_terms(event: &LoanEventResponse) -> Html {
    let strings = &MessageCatalog::current().staff_pages;
    let terms = [
        (strings.new_rate, event.rate.clone()),
        (strings.new_periods, event.periods.map(|periods| periods.to_string())),
        (strings.first_due_on, event.first_due_on.map(|day| day.0.to_string())),
        (strings.instalment_of, event.moved_from.map(|day| day.0.to_string())),
        (strings.moves_to, event.moved_to.map(|day| day.0.to_string())),
    ];
    html! { @for (label, value) in terms { @if let Some(value) = value { div { (label) " " (value) } } } }
}

/// Renders the purpose of each posting. The borrower's account is implied, and any other payer or payee is named.
fn render_postings(view: &LoanWithCurrency, postings: &[Transfer]) -> Html {
    let (ledger, borrower) = (view.ledger, parse_id(&view.loan.account_id).unwrap_or_default());
    let is_other =
        |account: AccountId| account.get() != borrower && fen_ledger::control_role(account).is_none();
    html! {
        @for posting in postings {
            @let (debit, credit) = (posting.debit_account_id, posting.credit_account_id);
            @let sum = unsigned_money(ledger, posting.amount.get());
            div {
                @match (fen_ledger::control_role(debit), fen_ledger::control_role(credit)) {
                    (Some(role), None) | (None, Some(role)) => {
                        ([debit, credit].into_iter().find_map(show::loan_component_label).unwrap_or(&show::localized_ledger_term(role)))
                        @if let Some(other) = [debit, credit].into_iter().find(|account| is_other(*account)) { " (" (show::account_with_holder(other)) ")" }
                    },
                    (Some(_), Some(_)) | (None, None) => { (show::account_with_holder(debit)) " → " (show::account_with_holder(credit)) },
                }
                " " (sum)
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn principal_chart_is_resampled_at_equal_time_intervals() {
        let changes = [("2026-01-01", 9), ("2026-01-02", 8), ("2026-12-31", 0)];
        let points = resample_at_equal_intervals(&changes.map(|(day, value)| (day.to_owned(), value)));
        let days: Vec<Day> = points.iter().filter_map(|(day, _)| Day::parse(day)).collect();
        assert!(days.windows(2).all(|pair| pair[0].days_until(pair[1]) == 7), "{points:?}");
        let values: Vec<i128> = points.iter().map(|(_, value)| *value).collect();
        assert_eq!(values, [vec![9], vec![8; 51], vec![0]].concat());
    }
}
