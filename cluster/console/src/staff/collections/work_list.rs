//! The work list: overdue loans or upcoming instalments, with contact details, and reminders in bulk.

use super::promise_state_badge;
use crate::components::{render_tabs, render_toolbar};
use crate::error::Error;
use crate::i18n::fill;
use crate::layout::{self, render_success};
use crate::parameters::percent_encode;
use crate::posted::{PostedForm, redirect_with_flash};
use crate::session::Session;
use crate::staff::forms::{PageResult, check_outcome, choices, run_action};
use crate::staff::{loan_filter, show};
use crate::table::{Cell, render_cursor_links, render_selection_form, render_table, selection_query};
use fen_access::Operation;
use fen_book::collections::WorkListSortOrder;
use fen_customers::{CustomerDetails, DetailField};
use fen_json::collections::{CollectionCase, LoansDueSoonQuery, WorkList, WorkListQuery};
use fen_ledger::LoanNumber;
use fen_terms::shown::{count, currency, money};
use fen_workflows::collections;
use fen_workflows::formatting::format_id;
use futures_util::future::join_all;
use maud::{Html, html};

const WORK_LIST_URL_PATH: &str = "/console/collections";

/// The number of loans on a page, and the most that one form can remind.
const LOANS_PER_PAGE: u32 = 25;

/// The selectable ranges of days past due.
const DAYS_PAST_DUE_RANGES: [&str; 5] = ["1-30", "31-60", "61-90", "31+", "91+"];

/// The selectable numbers of days to look ahead. The first is the default.
const DAYS_AHEAD_CHOICES: [u32; 4] = [7, 1, 14, 30];

fn is_upcoming_dues_view(session: &Session) -> bool {
    session.parameter("view") == "due"
}

/// Returns whether the user may select the listed loans for reminders.
fn is_selectable(session: &Session) -> bool {
    session.parameter("view").is_empty() && session.has_permission(Operation::Remind.permission())
}

async fn load(session: &Session) -> Result<WorkList, Error> {
    let filter = loan_filter::parse(session)?;
    let after = session.optional_parameter("after");
    let after = after
        .as_deref()
        .map(str::parse)
        .transpose()
        .map_err(|_| Error::bad_request(session.messages().errors.cursor))?;
    if is_upcoming_dues_view(session) {
        let days_ahead = session.parameter("days").parse().unwrap_or(DAYS_AHEAD_CHOICES[0]);
        let request = LoansDueSoonQuery { filter, days_ahead, limit: LOANS_PER_PAGE, after_cursor: after };
        return session.query_ledger(move |books| collections::loans_due_soon(books, request)).await;
    }
    let is_written_off = session.parameter("view") == "written-off";
    let range = loan_filter::parse_days_range(session.parameter("range"));
    let (days_past_due_min, days_past_due_max) = range.unwrap_or((u32::from(!is_written_off), None));
    let sort = if session.parameter("sort") == "amount" {
        WorkListSortOrder::Amount
    } else {
        WorkListSortOrder::DaysPastDue
    };
    let request = WorkListQuery {
        filter,
        days_past_due_min,
        days_past_due_max,
        principal_min: 0,
        is_written_off,
        sort,
        limit: LOANS_PER_PAGE,
        after_cursor: after,
    };
    session.query_ledger(move |books| collections::overdue_loans(books, request)).await
}

pub(super) async fn work_list_page(session: Session) -> PageResult {
    let strings = &session.messages().debt_collection;
    let list = load(&session).await?;
    // The list stays usable without contact details.
    let borrowers = list.loans.iter().map(collections::borrower_customer_number);
    let contacts = join_all(borrowers.map(|customer| session.customer_details(customer))).await;
    let missing = contacts.iter().find_map(|contact| contact.as_ref().err()).map(show::unavailable_section);
    let contacts: Vec<CustomerDetails> =
        contacts.into_iter().map(|contact| contact.ok().flatten().unwrap_or_default()).collect();
    let is_dues = is_upcoming_dues_view(&session);
    let views = [
        ("", strings.overdue),
        ("due", strings.falling_due),
        ("written-off", session.messages().staff_pages.written_off),
    ];
    let tabs = views.map(|(name, title)| {
        let address = session.address(&[("view", name), ("after", ""), ("before", "")]);
        (address, title, name == session.parameter("view"))
    });
    let filter = loan_filter::render_filter_fields(&session).await;
    let letters = percent_encode(session.parameter("letters"));
    let body = html! {
        (render_tabs(strings.title, &tabs))
        form method="get" action=(WORK_LIST_URL_PATH) {
            input type="hidden" name="view" value=(session.parameter("view"));
            (render_work_list_filters(&session)) (filter) button.plain { (session.messages().staff_pages.show) }
        }
        @if let Some(missing) = missing { (missing) }
        @if list.loans.is_empty() {
            (render_success(strings.none_match))
        } @else {
            p.quiet { (fill!(strings.matching_loans, loans = count(list.total))) }
            (render_work_list(&session, &list, &contacts, is_dues))
            @if is_selectable(&session) {
                (render_selection_form(&session, WORK_LIST_URL_PATH, strings.remind_selected))
            }
        }
        @if !letters.is_empty() {
            (render_toolbar(&[(format!("{WORK_LIST_URL_PATH}/letters.pdf?loans={letters}"), strings.print_letters)]))
        }
        (render_cursor_links(&session, list.next.as_deref()))
    };
    Ok(layout::page(&session, strings.title, &body))
}

/// Renders the fields that differ between the two lists.
fn render_work_list_filters(session: &Session) -> Html {
    let (staff, strings) = (&session.messages().staff_pages, &session.messages().debt_collection);
    if is_upcoming_dues_view(session) {
        let days = DAYS_AHEAD_CHOICES.map(|days| (days.to_string(), days.to_string()));
        return layout::render_select(strings.days_ahead, "days", &days, session.parameter("days"));
    }
    let mut ranges = vec![(String::new(), strings.all.to_owned())];
    let linked =
        loan_filter::parse_days_range(session.parameter("range")).map(|_| session.parameter("range"));
    let names =
        DAYS_PAST_DUE_RANGES.into_iter().chain(linked.filter(|name| !DAYS_PAST_DUE_RANGES.contains(name)));
    ranges.extend(names.map(|name| (name.to_owned(), name.to_owned())));
    let orders = choices([("days", staff.days_past_due_column), ("amount", staff.principal_owed)]);
    html! {
        (layout::render_select(staff.days_past_due_column, "range", &ranges, session.parameter("range")))
        (layout::render_select(strings.sort_by, "sort", &orders, session.parameter("sort")))
    }
}

fn render_work_list(session: &Session, list: &WorkList, contacts: &[CustomerDetails], is_dues: bool) -> Html {
    let (staff, strings) = (&session.messages().staff_pages, &session.messages().debt_collection);
    let row = |(case, contact): (&CollectionCase, &CustomerDetails)| {
        let (loan, phone) = (format_id(case.loan_id.0), contact.get(DetailField::Phone));
        let numbered = format!("{} {}", staff.customer, collections::borrower_customer_number(case));
        let name = Some(contact.get(DetailField::Name)).filter(|name| !name.is_empty()).unwrap_or(&numbered);
        let amount = if is_dues { case.next_due } else { case.overdue };
        [
            Cell::text(
                strings.borrower,
                html! { div.lead {
                    @if is_selectable(session) {
                        input type="checkbox" form="selection" name="loan" value=(case.loan_id.0) aria-label=(fill!(strings.select, name));
                    }
                    div { (show::render_link(&format!("{WORK_LIST_URL_PATH}/{loan}"), name)) br; small.quiet.day { (phone) } }
                } },
            ),
            Cell::text(
                staff.loan,
                html! { (show::loan_link(LoanNumber(case.loan_id.0))) br; small.quiet { (show::product_name(&case.product_id.0.to_string())) } },
            ),
            Cell::text(
                if is_dues { staff.due_on } else { staff.state },
                html! {
                    @if let Some(due_on) = case.next_due_on.filter(|_| is_dues) { (show::render_date_cell(due_on.0)) " " }
                    @if case.days_past_due > 0 { (show::arrears_badge(case.days_past_due)) }
                },
            ),
            Cell::amount(
                if is_dues { staff.next_due } else { staff.past_due },
                html! { (money(case.ledger, amount.0)) " " small.quiet { (currency(case.ledger)) } },
            ),
            Cell::number(staff.principal_owed, money(case.ledger, case.principal.0)),
            Cell::text(
                strings.officer,
                html! { (case.officer) @if !case.branch.is_empty() { br; small.quiet { (case.branch) } } },
            ),
            Cell::text(strings.follow_up, render_last_promise_and_reminder(session, case)),
        ]
    };
    render_table(list.loans.iter().zip(contacts).map(row))
}

/// Renders a case's latest promise and reminder.
fn render_last_promise_and_reminder(session: &Session, case: &CollectionCase) -> Html {
    let strings = &session.messages().debt_collection;
    html! {
        @if let Some(promise) = case.promises.last() {
            div { (promise_state_badge(promise)) " " small.quiet.day { (promise.due_on.0) } }
        }
        @if let Some(day) = &case.reminded_on {
            @let text = fill!(strings.reminded_on, day = day.0);
            div { small {
                @if case.overdue.0 > 0 { (show::render_link(&format!("/console/loans/{}/reminder.pdf", format_id(case.loan_id.0)), &text)) } @else { (text) }
            } }
        }
    }
}

/// Records a reminder for each selected loan. The ledger accepts one a day, so resubmitting has no effect.
pub(super) async fn handle_reminder_form(posted: PostedForm) -> PageResult {
    let (session, strings) = (&posted.session, &posted.session.messages().debt_collection);
    let back = format!("{WORK_LIST_URL_PATH}?{}", selection_query(&posted));
    let loans: Vec<LoanNumber> = posted.parse_numbers("loan")?;
    if loans.is_empty() || loans.len() > LOANS_PER_PAGE as usize {
        return Err(Error::for_field("", fill!(strings.select_loans, loans_max = LOANS_PER_PAGE)));
    }
    let reminded = run_action(&posted, move |books, _form| {
        let mut cases = Vec::new();
        for loan in loans {
            cases.extend(collections::find_collection_case(books, loan)?);
        }
        let (mut done, mut failed) = (Vec::new(), Vec::new());
        for (case, outcome) in cases.iter().zip(collections::record_reminders(books, &cases)?) {
            match check_outcome(outcome) {
                Ok(_) => done.push(case.loan_id.0.to_string()),
                Err(error) => failed.push(error),
            }
        }
        Ok((done, failed))
    });
    let (done, failed) = reminded.await?;
    let skipped =
        failed.first().map(|error| fill!(strings.not_reminded, loans = failed.len(), reason = error.message));
    let flash = format!("{} {}", fill!(strings.reminded, loans = done.len()), skipped.unwrap_or_default());
    // Of two parameters with one name, the last counts.
    Ok(redirect_with_flash(session, &format!("{back}&letters={}", done.join(",")), flash.trim()))
}
