//! The home page of each job: pending work and the most common first actions.

use super::forms::{FormInput, PageResult};
use super::proposals::{WAITING_LOOKUP_TIMEOUT, render_open_proposals};
use super::{files, period, portfolio, setup, show};
use crate::components::{business_date_metrics, is_blank, render_toolbar};
use crate::error::Error;
use crate::i18n::fill;
use crate::jobs::StaffJobFunction;
use crate::layout::{self, render_key_metrics};
use crate::session::Session;
use crate::sum_cache::FreshnessPolicy;
use crate::table::{Cell, render_cut_notice, render_table};
use axum::response::{IntoResponse, Redirect};
use fen_access::role::Permission;
use fen_book::LoanNumber;
use fen_book::payment_files::BatchState;
use fen_connection::{Connection, ConnectionError, report_query};
use fen_json::decisions::DecisionResponse;
use fen_json::loan_reply::LoanSummary;
use fen_terms::shown::money;
use fen_workflows::customer::customer_number as customer_of;
use fen_workflows::formatting::parse_id;
use maud::{Html, html};
use std::cmp::Reverse;

/// The maximum number of loans listed individually.
const LISTED_LOANS_MAX: usize = 500;

pub(super) async fn home_page(session: Session) -> PageResult {
    let labels = session.messages();
    let Some(job) = StaffJobFunction::requested_or_default_job(&session, session.parameter("as")) else {
        let overview = crate::operators::render_overview(&session).await?;
        return Ok(layout::page(&session, labels.page_layout.home, &overview));
    };
    let pending = if job == StaffJobFunction::ClusterOperator {
        // The overview must open while the ledger is down.
        let lookup = tokio::time::timeout(WAITING_LOOKUP_TIMEOUT, render_pending_approvals(&session));
        lookup.await.ok().and_then(Result::ok).unwrap_or_default()
    } else {
        render_pending_approvals(&session).await?
    };
    let (staff, is_idle) = (&labels.staff_pages, is_blank(&pending));
    let body = match job {
        StaffJobFunction::Auditor if is_idle => return Ok(Redirect::to("/console/audit").into_response()),
        StaffJobFunction::Supervisor if is_idle => {
            return Ok(Redirect::to("/console/portfolio").into_response());
        }
        StaffJobFunction::Auditor => show::render_link("/console/audit", staff.audit),
        StaffJobFunction::Supervisor => show::render_link("/console/portfolio", staff.portfolio),
        StaffJobFunction::ClusterOperator => crate::operators::render_overview(&session).await?,
        StaffJobFunction::Teller => super::search::render_customers_start(&session).await,
        StaffJobFunction::CreditOfficer => render_credit_officer_home(&session).await?,
        StaffJobFunction::Accountant => render_accounting_home(&session).await?,
        StaffJobFunction::PaymentFileClerk => files::render_files(&session).await?,
    };
    let offer = setup::render_offer(&session).await;
    let body =
        html! { (offer) (StaffJobFunction::render_job_function_switcher(&session, job)) (pending) (body) };
    Ok(layout::page(&session, labels.page_layout.home, &body))
}

/// Renders the proposals and the payment files that the user can approve.
async fn render_pending_approvals(session: &Session) -> Result<Html, Error> {
    let labels = &session.messages().customer_pages;
    let proposals = render_open_proposals(session, |view| view.may_approve).await?;
    let may_approve_files = session.has_permission(Permission::ApprovePaymentFiles);
    let files =
        if may_approve_files { session.query_ledger(|books| books.batches(None)).await? } else { Vec::new() };
    let files = files.iter().filter(|entry| entry.state == BatchState::AwaitsRelease).count();
    Ok(html! {
        @if !is_blank(&proposals) || files > 0 {
            h2 { (labels.awaiting_your_approval) }
            ul.people { (proposals) @if files > 0 { li { a href="/console/files" { (fill!(labels.files_pending, files)) } } } }
        }
    })
}

async fn render_credit_officer_home(session: &Session) -> Result<Html, Error> {
    let labels = &session.messages().customer_pages;
    let (overdue, applications) =
        (portfolio::render_overdue_counts(session).await?, referred_applications(session).await);
    let watch_list_section = watch_list_section(session).await?;
    Ok(html! {
        @if !applications.is_empty() { h2 { (labels.applications) } (applications_table(session, &applications)) }
        h2 { (labels.overdue_loans) }
        (overdue)
        (watch_list_section)
        (render_toolbar(&[
            ("/console/collections".to_owned(), session.messages().debt_collection.open_work_list),
            ("/console/customers".to_owned(), labels.disburse_for_customer),
            ("/console/schedule".to_owned(), session.messages().staff_pages.calculator),
        ]))
    })
}

/// Returns the applications that a model referred for manual review.
async fn referred_applications(session: &Session) -> Vec<DecisionResponse> {
    let found =
        session.query_ledger(|connection| connection.run_report(report_query::ReferredDecisions(()))).await;
    let mut found: Vec<DecisionResponse> = found.unwrap_or_default().into_iter().flatten().collect();
    found.sort_by_key(|decision| Reverse(decision.timestamp));
    found
}

fn applications_table(session: &Session, applications: &[DecisionResponse]) -> Html {
    let (labels, staff) = (&session.messages().customer_pages, &session.messages().staff_pages);
    let row = |decision: &DecisionResponse| {
        let account = parse_id(&decision.account_id).unwrap_or_default();
        [
            Cell::text(staff.customer, show::customer_link(customer_of(account))),
            Cell::date(labels.referred_on, decision.decided_on.as_deref().unwrap_or_default()),
        ]
    };
    render_table(applications.iter().map(row))
}

/// Returns the loans on the watch list, with the currency of each loan's account.
fn fetch_watch_list_loans(connection: &dyn Connection) -> Result<Vec<(u32, LoanSummary)>, ConnectionError> {
    let mut loans: Vec<LoanSummary> =
        connection.run_report(report_query::LoansToWatch(()))?.into_iter().flatten().collect();
    loans.sort_by_key(|loan| Reverse(loan.days_past_due));
    loans.truncate(LISTED_LOANS_MAX);
    let account = |loan: &LoanSummary| show::account_id(&loan.account_id);
    let accounts = connection.accounts_per_shard(&loans.iter().map(account).collect::<Vec<_>>())?;
    let ledgers = accounts.iter().map(|account| account.as_ref().map_or(0, |account| account.ledger.get()));
    Ok(ledgers.zip(loans).collect())
}

async fn watch_list_section(session: &Session) -> Result<Html, Error> {
    let (labels, staff) = (&session.messages().customer_pages, &session.messages().staff_pages);
    let sum = session
        .cached_aggregate("loan watch list", FreshnessPolicy::UntilChanged, fetch_watch_list_loans)
        .await?;
    let row = |(ledger, loan): &(u32, LoanSummary)| {
        [
            Cell::text(staff.loan, show::loan_link(LoanNumber(parse_id(&loan.id).unwrap_or_default()))),
            Cell::text(staff.account, show::account_with_holder(show::account_id(&loan.account_id))),
            Cell::text(staff.class, show::status_badge(&loan.class)),
            Cell::text(staff.days_past_due_column, show::arrears_badge(loan.days_past_due)),
            Cell::number(staff.past_due, money(*ledger, loan.overdue.0)),
        ]
    };
    Ok(show::render_cached_aggregate("watched", &sum, |loans| {
        html! { @if !loans.is_empty() {
            h2 { (labels.watch_list) }
            (render_table(loans.iter().map(row)))
            (render_cut_notice(loans.len() == LISTED_LOANS_MAX))
        } }
    }))
}

async fn render_accounting_home(session: &Session) -> Result<Html, Error> {
    let (labels, staff) = (&session.messages().customer_pages, &session.messages().staff_pages);
    let day = session.query_ledger(|connection| connection.day_end_status()).await?;
    let sum =
        session.cached_totals("trial balance None", |connection| connection.trial_balance(None)).await?;
    Ok(html! {
        (render_key_metrics(&business_date_metrics(&day)))
        (show::render_cached_aggregate("sums", &sum, |lines| super::trial_balance::render_verdict(staff, lines)))
        p { (show::render_link("/console/trial-balance", staff.trial_balance)) }
        @if session.has_permission(Permission::CloseDays) { p { (show::render_link("/console/day-end", labels.close_the_day)) } }
        (period::render_close_month_form(session, day.business_date, FormInput::default()))
    })
}
