//! The home page of each job: pending work and the most common first actions.

use super::forms::{FormFieldKind, FormInput, PageResult};
use super::proposals::render_open_proposals;
use super::show;
use super::{files, period, portfolio, setup};
use crate::components::{business_date_metrics, is_blank, render_toolbar};
use crate::error::Error;
use crate::i18n::fill;
use crate::jobs::StaffJobFunction;
use crate::layout::{self, MessageSeverity, render_key_metrics, render_message};
use crate::session::Session;
use crate::sum_cache::FreshnessPolicy;
use crate::table::{Cell, render_cut_notice, render_table};
use axum::response::{IntoResponse, Redirect};
use fen_access::role::Permission;
use fen_book::payment_files::{BatchEntry, BatchState};
use fen_book::{AccountId, LoanNumber};
use fen_connection::{Connection, ConnectionError, report_query};
use fen_json::decisions::DecisionResponse;
use fen_json::loan_reply::LoanSummary;
use fen_json::report::totals_by_ledger;
use fen_terms::shown::money;
use fen_workflows::customer::customer_number as customer_of;
use fen_workflows::formatting::parse_id;
use maud::{Html, html};
use std::cmp::Reverse;

/// The number of files shown in addition to those that await approval.
const RECENT_FILES_MAX: usize = 10;
/// The maximum number of loans listed individually.
const LISTED_LOANS_MAX: usize = 500;

pub(super) async fn home_page(session: Session) -> PageResult {
    let labels = session.messages();
    let Some(job) = StaffJobFunction::requested_or_default_job(&session, session.parameter("as")) else {
        let overview = crate::operators::render_overview(&session).await?;
        return Ok(layout::page(&session, labels.page_layout.home, &overview));
    };
    let redirect = |page: &str| Ok(Redirect::to(page).into_response());
    let body = match job {
        StaffJobFunction::Auditor => return redirect("/console/audit"),
        StaffJobFunction::Supervisor => return redirect("/console/portfolio"),
        StaffJobFunction::ClusterOperator => crate::operators::render_overview(&session).await?,
        StaffJobFunction::Teller => render_teller_home(&session).await?,
        StaffJobFunction::CreditOfficer => render_credit_officer_home(&session).await?,
        StaffJobFunction::Accountant => render_accounting_home(&session).await?,
        StaffJobFunction::PaymentFileClerk => render_payment_files(&session).await?,
    };
    let offer = setup::render_offer(&session).await;
    let body = html! { (offer) (StaffJobFunction::render_job_function_switcher(&session, job)) (body) };
    Ok(layout::page(&session, labels.page_layout.home, &body))
}

/// Renders the proposals and the payment files that the user can approve.
async fn render_pending_approvals(session: &Session) -> Result<Html, Error> {
    let labels = &session.messages().customer_pages;
    let proposals = render_open_proposals(session, |view| view.may_approve).await?;
    let may_approve_files = session.has_permission(Permission::ApprovePaymentFiles);
    let files =
        if may_approve_files { session.query_ledger(|books| books.batches(None)).await? } else { Vec::new() };
    let files = files.iter().filter(|entry| awaits_approval(entry)).count();
    Ok(html! {
        h2 { (labels.awaiting_your_approval) }
        @if is_blank(&proposals) && files == 0 { p.quiet { (labels.nothing_pending) } }
        ul.people {
            (proposals)
            @if files > 0 { li { a href="/console/files" { (fill!(labels.files_pending, files)) } } }
        }
    })
}

fn awaits_approval(entry: &BatchEntry) -> bool {
    entry.state == BatchState::AwaitsRelease
}

async fn render_teller_home(session: &Session) -> Result<Html, Error> {
    let labels = &session.messages().customer_pages;
    let pending = render_pending_approvals(session).await?;
    let recent_customers = session.memory.recent_customers.for_user(&session.principal);
    let open_account_form =
        super::opening_form::render_account_opening_form(session, None, FormInput::default()).await;
    Ok(html! {
        form.first role="search" method="get" action="/console/search" {
            (FormInput::default().render_required_field(labels.find_customer, "q", FormFieldKind::Text, ""))
            button.plain { (session.messages().page_layout.search) }
        }
        (pending)
        h2 { (labels.recently_viewed) }
        @if recent_customers.is_empty() { p.quiet { (labels.none_viewed) } }
        ul.people { @for customer in recent_customers { li { (show::customer_link(customer)) } } }
        (open_account_form)
    })
}

async fn render_credit_officer_home(session: &Session) -> Result<Html, Error> {
    let labels = &session.messages().customer_pages;
    let pending = render_pending_approvals(session).await?;
    let (overdue, applications) =
        (portfolio::render_overdue_counts(session).await?, referred_applications(session).await);
    let watch_list_section = watch_list_section(session).await?;
    Ok(html! {
        (pending)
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
            Cell::text(
                labels.referred_on,
                show::render_date_cell(decision.decided_on.as_deref().unwrap_or_default()),
            ),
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
    let account = |loan: &LoanSummary| AccountId::new(parse_id(&loan.account_id).unwrap_or_default());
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
            Cell::text(
                staff.account,
                show::account_with_holder(AccountId::new(parse_id(&loan.account_id).unwrap_or_default())),
            ),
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
    let sum = session
        .cached_aggregate("trial balance None", FreshnessPolicy::UntilChanged, |connection| {
            connection.trial_balance(None)
        })
        .await?;
    let pending = render_pending_approvals(session).await?;
    Ok(html! {
        (render_key_metrics(&business_date_metrics(&day)))
        (pending)
        (show::render_cached_aggregate("sums", &sum, |lines| {
            let is_balanced = totals_by_ledger(lines).iter().all(|(_, debits, credits)| debits == credits);
            let (tone, summary) = if is_balanced { (MessageSeverity::Success, staff.balanced) } else { (MessageSeverity::Error, staff.not_balanced) };
            render_message(tone, &html! { p { (summary) " " (show::render_link("/console/trial-balance", staff.trial_balance)) } })
        }))
        @if session.has_permission(Permission::OperateCluster) { p { (show::render_link("/console/day-end", labels.close_the_day)) } }
        (period::render_close_month_form(session, day.business_date, FormInput::default()))
    })
}

async fn render_payment_files(session: &Session) -> Result<Html, Error> {
    let labels = &session.messages().customer_pages;
    let mut entries = session.query_ledger(|connection| connection.batches(None)).await?;
    entries.sort_by_key(|entry| Reverse(entry.submitted_at));
    let (pending, others): (Vec<BatchEntry>, Vec<BatchEntry>) =
        entries.into_iter().partition(awaits_approval);
    let others: Vec<BatchEntry> = others.into_iter().take(RECENT_FILES_MAX).collect();
    Ok(html! {
        @if session.has_permission(Permission::SubmitPaymentFiles) && session.backend_host.files_directory().is_some() { (files::render_upload_form(session)) }
        div #files data-live {
            h2 { (labels.files_to_approve) }
            @if pending.is_empty() { p.quiet { (labels.nothing_pending) } } @else { (files::render_files_table(session, &pending)) }
            h2 { (labels.latest_files) }
            (files::render_files_table(session, &others))
        }
    })
}
