//! The day-end page: a preview, the progress and the result of closing a business day.

use super::background_jobs::{BackgroundJobs, DayEndJob, JobState, sequential_connection};
use super::forms::{FormFieldKind, FormInput, PageResult, rejected_page};
use super::{files, period, review, show};
use crate::components::business_date_metrics;
use crate::error::Error;
use crate::i18n::{Staff, fill, status_message};
use crate::layout::{self, render_error, render_key_metrics, render_success, render_warning};
use crate::posted::{PostedForm, redirect_with_flash};
use crate::session::Session;
use crate::table::{Cell, render_table};
use axum::Extension;
use fen_access::role::Permission;
use fen_book::BusinessDate;
use fen_book::payment_files::{BatchEntry, BatchState};
use fen_ledger::InvalidRequest;
use fen_ledger::future_days::check_day_to_close;
use fen_terms::shown::count;
use fen_workflows::day_end::{DayEndProgress, execute_due_payment_files};
use fen_workflows::files::{PaymentFiles, is_runnable};
use maud::{Html, html};

pub(super) async fn day_end_page(session: Session, Extension(jobs): Extension<BackgroundJobs>) -> PageResult {
    let strings = &session.messages().staff_pages;
    // Users who close days can see which files are due, but no other details of them.
    let may_see_files =
        session.has_permission(Permission::ReadPaymentFiles) || session.has_permission(Permission::CloseDays);
    // Read this before querying the ledger, so that days reported as closed are also closed in the displayed
    // values.
    let closing = jobs.day_end_job();
    let found = session.query_ledger(move |connection| {
        let files = if may_see_files { connection.batches(None)? } else { Vec::new() };
        Ok((connection.day_end_status()?, files))
    });
    let (status, files) = found.await?;
    let today = status.business_date;
    let metrics = business_date_metrics(&status);
    let is_running = closing.as_ref().is_some_and(|closing| closing.state == Some(JobState::Running));
    let body = html! {
        div #day data-live {
            (render_key_metrics(&metrics))
            @if let Some(closing) = &closing { (render_progress(strings, closing)) }
        }
        @if !is_running {
            (render_day_end_preview(&session, today, &files))
            @if session.has_permission(Permission::CloseDays) { (render_day_end_form(&session, today, FormInput::default())) }
            @if session.has_permission(Permission::ApprovePaymentFiles) && today.is_some() {
                (layout::render_post_form(&session, "/console/day-end/due", &html! { button.plain { (strings.execute_due) } }))
            }
            (period::render_close_month_form(&session, today, FormInput::default()))
        }
    };
    Ok(layout::page(&session, strings.day_end, &body))
}

/// Renders a preview of what closing the business date does.
fn render_day_end_preview(session: &Session, today: Option<BusinessDate>, files: &[BatchEntry]) -> Html {
    let strings = &session.messages().staff_pages;
    let is_due = |entry: &&BatchEntry| is_runnable(entry) && today.is_none_or(|today| entry.next_on <= today);
    let due: Vec<BatchEntry> = files.iter().filter(is_due).cloned().collect();
    let unreleased = files.iter().filter(|entry| entry.state == BatchState::AwaitsRelease).count();
    html! {
        h2 { (strings.day_end_effects) }
        ul {
            li { (strings.day_end_bills) }
            li { (strings.day_end_ages) }
            li { (strings.day_end_files) }
        }
        @if unreleased > 0 {
            (render_warning(fill!(strings.files_unapproved, unreleased)))
        }
        @if !due.is_empty() && session.has_permission(Permission::ReadPaymentFiles) {
            h3 { (strings.files_due) } (files::render_files_table(session, &due))
        } @else if !due.is_empty() {
            h3 { (strings.files_due_elsewhere) }
            ul { @for entry in &due { li { (entry.file.message_id) } } }
        }
    }
}

fn render_day_end_form(session: &Session, today: Option<BusinessDate>, input: FormInput<'_>) -> Html {
    let strings = &session.messages().staff_pages;
    let today = today.map_or_default(show::format_business_date);

    let fields = html! {
        (input.render_required_field(strings.close_through, "through", FormFieldKind::Date, &today))
        button { (strings.close_day) }
    };
    layout::render_post_form(session, "/console/day-end", &fields)
}

/// Renders what has been done so far and what was skipped.
fn render_progress(strings: &Staff, closing: &DayEndJob) -> Html {
    let progress = &closing.progress;
    let (through, today) = (
        show::format_business_date(closing.last_date_to_close),
        progress.business_date.map_or_default(show::format_business_date),
    );
    let message = match (&closing.state, progress.rejection) {
        (Some(JobState::Running), _) if today.is_empty() => {
            render_warning(fill!(strings.day_end_started, date = through))
        }
        (Some(JobState::Running), _) => render_warning(fill!(strings.closing, through, today)),
        (Some(JobState::Stopped(reason)), _) => render_error(format!("{} {reason}", strings.day_end_stopped)),
        (None, Some(status)) => render_error(status_message(status.name())),
        (None, None) => {
            render_success(fill!(strings.closed_days, through, loans = count(progress.changed_loan_count)))
        }
    };
    html! { (message) (render_files(strings, progress)) }
}

pub(super) async fn start_day_end(
    Extension(jobs): Extension<BackgroundJobs>,
    posted: PostedForm,
) -> PageResult {
    let (session, strings) = (&posted.session, &posted.session.messages().staff_pages);
    let today = session.query_ledger(|connection| connection.day_end_status()).await?.business_date;
    let reject = |error| {
        rejected_page(&posted, strings.day_end, "/console/day-end", error, |input| {
            render_day_end_form(session, today, input)
        })
    };
    let through = match posted.date("through") {
        Ok(day) => BusinessDate::from(day),
        Err(error) => return reject(error),
    };
    if today.is_some_and(|today| through < today) {
        // The form was submitted twice, and the day is already closed.
        return Ok(redirect_with_flash(
            session,
            "/console/day-end",
            &fill!(strings.closed_already, through = show::format_business_date(through)),
        ));
    }
    if let Err(InvalidRequest::FutureDay { through, today }) = check_day_to_close(through) {
        return reject(Error::for_field("through", fill!(strings.day_after_today, through, today)));
    }
    let first = today.unwrap_or(through);
    let (days, [first, last]) =
        (through.get() - first.get() + 1, [first, through].map(show::format_business_date));
    let facts = html! { p.request { (fill!(strings.closes_days, days, first, last)) } };
    review::confirm(&posted, "/console/day-end", &facts, || review::render_warning(strings.cannot_reopen))?;
    let directory = files::files_directory(session)?;
    let rules = files::load_payment_file_rules(&directory, "")?;
    let message = if jobs.start_day_end_job(session, directory, rules, through) {
        strings.day_end_started
    } else {
        strings.day_end_running
    };
    Ok(redirect_with_flash(
        session,
        "/console/day-end",
        &fill!(message, date = show::format_business_date(through)),
    ))
}

/// Executes the standing instructions and files that are due on the business date. An operator cannot close the day before.
pub(super) async fn execute_due(posted: PostedForm) -> PageResult {
    let (session, strings) = (&posted.session, &posted.session.messages().staff_pages);
    let facts = html! { p.request { (strings.execute_due) } };
    review::confirm(&posted, "/console/day-end", &facts, Html::default)?;
    let (directory, customers) = (files::files_directory(session)?, session.customer_file.clone());
    let rules = files::load_payment_file_rules(&directory, "")?;
    let books = sequential_connection(session.cluster_client.as_ref(), &session.ledger_connection);
    let executed = files::with_payment_files(session, directory.clone(), move |_| {
        let (files, mut progress) =
            (PaymentFiles::new(&*books, directory, customers), DayEndProgress::default());
        execute_due_payment_files(&files, &rules, &mut progress).map(|_next_due_on| progress)
    });
    Ok(layout::page(session, strings.execute_due, &render_files(strings, &executed.await?)))
}

fn render_files(strings: &Staff, progress: &DayEndProgress) -> Html {
    let skipped = progress.skipped_files.iter().map(|(name, reason)| {
        [Cell::text(strings.file, name), Cell::text(strings.audit_reason, layout::render_detail(reason))]
    });
    html! {
        p { (strings.files_done) " " @if progress.processed_files.is_empty() { (strings.none_yet) } (progress.processed_files.join(", ")) }
        @if !progress.skipped_files.is_empty() { h2 { (strings.files_skipped) } (render_table(skipped)) }
    }
}
