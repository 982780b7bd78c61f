//! Payment file pages: upload, check, submission, maker-checker approval, monitoring and status reports.
//!
//! A checked file is stored among the [uploads](fen_payments::uploads) until it is submitted, so that it is
//! uploaded only once. The bank defines the rules: `rules.toml` in the files directory, or a named file in
//! `rules/*.toml`. The submitter selects among them and cannot define any.

mod check_result;
mod parties;
mod payee_check;
mod templates;

pub(super) use templates::download_template;

use super::background_jobs::{BackgroundJobs, JobState, lock_file_registration};
use super::forms::{PageResult, rejected_page};
use super::show;
use crate::error::Error;
use crate::host::Host;
use crate::i18n::{MessageCatalog, Staff, fill};
use crate::layout::{self, render_error, render_key_metrics};
use crate::posted::{PostedForm, redirect_with_flash};
use crate::session::Session;
use crate::table::{Cell, render_table};
use axum::Extension;
use axum::extract::Path;
use fen_access::role::Permission;
use fen_book::AccountId;
use fen_book::payment_files::{BatchEntry, BatchOperation, BatchState};
use fen_connection::{Connection, ConnectionError};
use fen_ledger::StatementLine;
use fen_payments::file_store::{FileStoreError, format_registry_total};
use fen_payments::rules::PaymentFileRules;
use fen_payments::run_at_low_priority;
use fen_payments::texts::RemittanceStore;
use fen_payments::uploads::UploadDirectory;
use fen_payments::values::currency_code;
use fen_terms::shown::{count, decimal};
use fen_workflows::description::displayed_descriptions;
use fen_workflows::files::{
    DuplicatePolicy, FileSubmission, PaymentFiles, PaymentFilesError, named_payees, payment_narrative,
};
use fen_workflows::formatting::format_percentage;
use fen_workflows::order::new_id;
use maud::{Html, html};
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;
use tokio::runtime::Handle;

/// The interval between checks for abandoned uploads.
const CLEANUP_INTERVAL: Duration = Duration::from_mins(1);

/// Returns the directory in which this console stores files.
pub(super) fn files_directory(session: &Session) -> Result<PathBuf, Error> {
    session
        .backend_host
        .files_directory()
        .ok_or_else(|| Error::not_found(MessageCatalog::current().staff_pages.no_files_here))
}

/// Runs an action on the bank's payment files on a blocking thread. Files can be large, and payments take
/// priority.
pub(super) async fn with_payment_files<T: Send + 'static>(
    session: &Session,
    directory: PathBuf,
    work: impl FnOnce(PaymentFiles<'_>) -> Result<T, PaymentFilesError> + Send + 'static,
) -> Result<T, Error> {
    let customers = session.customer_file.clone();
    let run = move |books: &dyn Connection| {
        Ok(run_at_low_priority(|| work(PaymentFiles::new(books, directory, customers))))
    };
    Ok(session.query_ledger(run).await??)
}

/// Stores an upload under a name, and runs `work` on it. The upload is then removed, unless it `is_kept` and the work succeeded.
pub(super) fn with_upload<T>(
    directory: &std::path::Path,
    (name, bytes): (u128, &[u8]),
    is_kept: bool,
    work: impl FnOnce(&std::path::Path) -> Result<T, PaymentFilesError>,
) -> Result<T, PaymentFilesError> {
    let uploads = UploadDirectory::in_dir(directory);
    let path = uploads.store(name, bytes).map_err(|error| FileStoreError::Io(uploads.path(name), error));
    let result = path.map_err(PaymentFilesError::from).and_then(|path| work(&path));
    if !is_kept || result.is_err() {
        // If this fails, the periodic cleanup removes the upload.
        drop(uploads.remove(name));
    }
    result
}

/// Returns the counterparty and purpose for each line of a statement.
pub(super) async fn counterparties_and_purposes(
    session: &Session,
    lines: &[StatementLine],
    account: AccountId,
) -> Result<Vec<Option<String>>, Error> {
    if lines.is_empty() {
        return Ok(Vec::new());
    }
    let (owned_lines, transfers) = (lines.to_vec(), Vec::from_iter(lines.iter().map(|line| line.transfer)));
    let purposes = session.query_customer_file(move |file| {
        let mut texts = RemittanceStore::new(Some(file));
        let purposes =
            owned_lines.iter().zip(displayed_descriptions(Some(file), &transfers)).map(|(line, text)| {
                let is_credit = line.transfer.credit_account_id == account;
                payment_narrative(texts.remittance_for_statement_line(line), is_credit).or(text)
            });
        Ok(purposes.collect())
    });
    Ok(purposes.await?.unwrap_or_else(|| vec![None; lines.len()]))
}

/// Returns the names of the bank's rule sets, in addition to the default one.
fn rule_set_choices(directory: &std::path::Path) -> Vec<(String, String)> {
    let mut names = vec![(String::new(), MessageCatalog::current().staff_pages.default_rules.to_owned())];
    let found = std::fs::read_dir(directory.join("rules")).into_iter().flatten().flatten();
    let mut found: Vec<String> =
        found.filter_map(|file| Some(file.file_name().to_str()?.strip_suffix(".toml")?.to_owned())).collect();
    found.sort();
    names.extend(found.into_iter().map(|name| (name.clone(), name)));
    names
}

/// Loads the bank's rule set with this name.
pub(super) fn load_payment_file_rules(
    directory: &std::path::Path,
    name: &str,
) -> Result<PaymentFileRules, Error> {
    let path = match name {
        "" => directory.join("rules.toml"),
        name if rule_set_choices(directory).iter().any(|(rule_name, _)| rule_name == name) => {
            directory.join("rules").join(format!("{name}.toml"))
        }
        _ => return Err(Error::for_field("rules", MessageCatalog::current().staff_pages.no_such_rules)),
    };
    match std::fs::read(&path) {
        Ok(bytes) => PaymentFileRules::decode(&bytes)
            .and_then(|text| PaymentFileRules::parse(&text))
            .map_err(|message| Error::for_field("rules", format!("{}: {message}", path.display()))),
        // Any other error must not replace the bank's limits and approvals with the defaults.
        Err(error) if name.is_empty() && error.kind() == std::io::ErrorKind::NotFound => {
            Ok(PaymentFileRules::default())
        }
        Err(error) => Err(Error::for_field("rules", format!("{}: {error}", path.display()))),
    }
}

pub(super) async fn files_page(session: Session) -> PageResult {
    Ok(layout::page(&session, session.messages().staff_pages.files, &render_files(&session).await?))
}

/// Renders the form for a new file, and all files: first those that await approval, then the newest.
pub(super) async fn render_files(session: &Session) -> Result<Html, Error> {
    let mut entries = session.query_ledger(|connection| connection.batches(None)).await?;
    entries.sort_by_key(|entry| {
        std::cmp::Reverse((entry.state == BatchState::AwaitsRelease, entry.submitted_at))
    });
    Ok(html! {
        @if session.has_permission(Permission::SubmitPaymentFiles) && session.backend_host.files_directory().is_some() { (render_upload_form(session)) }
        div #files data-live { (render_files_table(session, &entries)) }
    })
}

fn render_upload_form(session: &Session) -> Html {
    let strings = &session.messages().staff_pages;
    let rules =
        session.backend_host.files_directory().map_or_default(|directory| rule_set_choices(&directory));
    let fields = html! {

        @if rules.len() > 1 { (layout::render_select(strings.rules, "rules", &rules, "")) }
        (layout::render_optional_field(strings.message_id_fallback, "message_id", "text", ""))

    };
    html! {
        p.quiet { (strings.files_help) }
        (templates::render_template_links(session))
        (layout::render_file_form(session, "/console/files/check", &fields, strings.check_file))
    }
}

/// Renders files as a table.
pub(super) fn render_files_table(session: &Session, entries: &[BatchEntry]) -> Html {
    let strings = &session.messages().staff_pages;
    let row = |entry: &BatchEntry| {
        let (file, progress) = (&entry.file, &entry.progress);
        [
            Cell::text(
                strings.file,
                show::render_link(&format!("/console/files/{:x}", file.key), &file.message_id),
            ),
            Cell::text(strings.state, format_file_status(strings, entry)),
            Cell::number(strings.items, count(file.items)),
            Cell::number(strings.done, count(progress.taken)),
            Cell::number(strings.rejected, count(progress.refused)),
            Cell::number(strings.sum, format_file_total(entry)),
            Cell::text(strings.submitted_by, &file.submitted_by),
        ]
    };
    render_table(entries.iter().map(row))
}

fn format_file_total(entry: &BatchEntry) -> String {
    let (file, ledger) = (&entry.file, entry.file.ledger.get());
    // Empty if the caller may not see the sum.
    if ledger == 0 {
        return String::new();
    }
    format!("{} {}", decimal(&format_registry_total(file, file.sum)), currency_code(ledger))
}

/// Formats the status of a file.
fn format_file_status(strings: &Staff, entry: &BatchEntry) -> String {
    let (position, items) = (count(entry.progress.position), count(entry.file.items));
    match entry.state {
        BatchState::AwaitsRelease => strings.awaits_approval.to_owned(),
        BatchState::GoesOn | BatchState::Posts | BatchState::Voids => {
            fill!(strings.at_item, position, items)
        }
        BatchState::Waits => {
            fill!(strings.scheduled_for, next_on = show::format_business_date(entry.next_on))
        }
        BatchState::Done => strings.done.to_owned(),
        BatchState::Cancelled => fill!(strings.cancelled_at, position),
    }
}

/// Periodically removes abandoned uploads for as long as the console exists.
pub(crate) fn clean_up_uploads(host: &Arc<dyn Host>) {
    let (Some(files), Ok(runtime)) = (host.files_directory(), Handle::try_current()) else { return };
    let (host, uploads) = (Arc::downgrade(host), UploadDirectory::in_dir(&files));
    runtime.spawn(async move {
        while host.strong_count() > 0 {
            let task_uploads = uploads.clone();
            drop(tokio::task::spawn_blocking(move || task_uploads.remove_expired()).await);
            tokio::time::sleep(CLEANUP_INTERVAL).await;
        }
    });
}

fn rejected_upload_page(posted: &PostedForm, error: Error) -> PageResult {
    let title = posted.session.messages().staff_pages.file_rejected;
    rejected_page(posted, title, "/console/files", error, |_| render_upload_form(&posted.session))
}

pub(super) async fn check_uploaded_file(posted: PostedForm) -> PageResult {
    check_upload(&posted).await.or_else(|error| rejected_upload_page(&posted, error))
}

async fn check_upload(posted: &PostedForm) -> PageResult {
    let (session, directory) = (&posted.session, files_directory(&posted.session)?);
    let (upload, rules) =
        (posted.required_file()?, load_payment_file_rules(&directory, posted.field_text("rules"))?);
    // Each upload gets a unique name, so that concurrent uploads do not conflict.
    let (name, id, bytes) = (new_id(), posted.field_text("message_id").to_owned(), upload.bytes.clone());
    let checked = with_payment_files(session, directory.clone(), move |payment_files| {
        with_upload(&directory, (name, &bytes), true, |stored| {
            let check =
                payment_files.dry_run(stored, &rules, Some(id.as_str()).filter(|id| !id.is_empty()))?;
            // A file that cannot be read again has errors, which the check reports.
            Ok((check, named_payees(stored, &rules).unwrap_or_default()))
        })
    });
    let (check, payees) = checked.await?;
    let payee_check = payee_check::render_payee_name_mismatches(session, payees).await;
    let body = check_result::render_payment_file_check_page(posted, &check, name, &payee_check);
    Ok(layout::page(session, &fill!(session.messages().staff_pages.file_of, upload = upload.name), &body))
}

/// Returns the acting user: the logged-in user or, for an in-process ledger, the name entered in the form.
pub(super) fn acting_user(posted: &PostedForm) -> String {
    if posted.session.principal.is_empty() {
        posted.field_text("by").to_owned()
    } else {
        posted.session.principal.clone()
    }
}

/// Renders a name field if no named user is logged in.
pub(super) fn render_name_field_if_anonymous(session: &Session) -> Html {
    html! {
        @if session.principal.is_empty() { (layout::render_required_field(session.messages().staff_pages.your_name, "by", "text", "")) }
    }
}

pub(super) async fn submit(Extension(jobs): Extension<BackgroundJobs>, posted: PostedForm) -> PageResult {
    let (session, strings) = (&posted.session, &posted.session.messages().staff_pages);
    posted.id()?;
    let directory = files_directory(session)?;

    let upload_expired = |_| Error::bad_request(strings.upload_gone);
    let upload = u128::from_str_radix(posted.field_text("upload"), 16).map_err(upload_expired)?;
    let rules = load_payment_file_rules(&directory, posted.field_text("rules"))?;
    let (by, id) = (acting_user(&posted), posted.field_text("message_id").to_owned());
    let duplicates = match posted.field_text("repeats") {
        "pay" => DuplicatePolicy::PayAgain,
        "new" => DuplicatePolicy::PayOnlyNew,
        _ => DuplicatePolicy::Hold,
    };
    let drafts = jobs.clone();
    let uploads = UploadDirectory::in_dir(&directory);
    let submitted = with_payment_files(session, directory.clone(), move |payment_files| {
        let mut submitted = drafts.lock_submitted_uploads();
        if let Some(entry) = submitted.get(upload) {
            return payment_files.reload_entry(entry).map(Some);
        }
        let path = uploads.path(upload);
        if !path.exists() {
            return Ok(None);
        }
        let message_id = Some(id.as_str()).filter(|id| !id.is_empty());
        let submission =
            FileSubmission { path: &path, rules: &rules, submitted_by: &by, message_id, duplicates };
        let _draft = lock_file_registration();
        let entered = payment_files.submit(&submission).map(|entered| entered.registry_entry);
        match &entered {
            // A retry may succeed, so keep the upload.
            Err(
                PaymentFilesError::Ledger(_)
                | PaymentFilesError::RunInterrupted(_)
                | PaymentFilesError::Store(FileStoreError::Io(..)),
            ) => {
                return entered.map(Some);
            }
            Err(_rejected) => {}
            Ok(entry) => submitted.insert(upload, entry.clone()),
        }
        // If this fails, the periodic cleanup removes the upload.
        drop(uploads.remove(upload));
        entered.map(Some)
    });
    let entry = match submitted.await {
        Ok(entry) => entry.ok_or_else(|| Error::bad_request(strings.upload_gone))?,
        Err(error) => return rejected_upload_page(&posted, error),
    };
    spawn_storage_of_texts(session, directory.clone(), entry.clone());
    let (key, is_ready) = (entry.file.key, entry.state != BatchState::AwaitsRelease);
    let notice = fill!(strings.submitted, message_id = entry.file.message_id);
    if is_ready && !session.has_permission(Permission::ReportFileProgress) {
        let notice = format!("{notice} {}", strings.awaits_approver);
        return Ok(redirect_with_flash(session, &format!("/console/files/{key:x}"), &notice));
    }
    if is_ready {
        jobs.start_file_job(session, directory, entry);
    }
    Ok(redirect_with_flash(session, &format!("/console/files/{key:x}"), &notice))
}

/// Stores the payers' remittance texts in the background. Whoever executes the file may lack the right to.
fn spawn_storage_of_texts(session: &Session, directory: PathBuf, entry: BatchEntry) {
    let (connection, customers) = (session.ledger_connection.clone(), session.customer_file.clone());
    tokio::task::spawn_blocking(move || {
        if let Err(error) = PaymentFiles::new(&*connection, directory, customers).store_texts(&entry) {
            tracing::warn!(%error, file = entry.file.message_id, "remittance texts were not stored");
        }
    });
}

pub(super) fn parse_file_key(text: &str) -> Result<u128, Error> {
    u128::from_str_radix(text, 16)
        .map_err(|_| Error::not_found(MessageCatalog::current().staff_pages.no_file_of_id))
}

async fn find_file_entry(session: &Session, file_param: &str) -> Result<BatchEntry, Error> {
    let key = parse_file_key(file_param)?;
    let found = session.query_ledger(move |connection| -> Result<_, ConnectionError> {
        Ok(connection.batches(None)?.into_iter().find(|entry| entry.file.key == key))
    });
    found.await?.ok_or_else(|| Error::not_found(MessageCatalog::current().staff_pages.no_file_of_id))
}

pub(super) async fn file_page(
    session: Session,
    Extension(jobs): Extension<BackgroundJobs>,
    Path(file_param): Path<String>,
) -> PageResult {
    let strings = &session.messages().staff_pages;
    // Read this before querying the ledger, so that a job reported as finished is also finished in the
    // displayed values.
    let job_state = jobs.file_job_state(parse_file_key(&file_param)?);
    let entry = find_file_entry(&session, &file_param).await?;
    let parties = render_parties_for_approval(&session, &entry).await?;
    let (file, progress) = (&entry.file, &entry.progress);
    let metrics = [
        (strings.state, html! { (format_file_status(strings, &entry)) }),
        (strings.items, html! { (count(file.items)) }),
        (
            strings.done,
            html! { (count(progress.taken)) " " small { (format_percentage(progress.taken.into(), file.items.into())) } },
        ),
        (strings.rejected, html! { (count(progress.refused)) }),
        (strings.sum, html! { (format_file_total(&entry)) }),
        (strings.moved, html! { (decimal(&format_registry_total(file, progress.taken_sum))) }),
    ];
    let body = html! {
        div #file data-live {
            (render_key_metrics(&metrics))
            @match &job_state {
                Some(JobState::Stopped(cause)) => (render_error(html! { p { (strings.was_stopped) " " (cause) } })),
                Some(JobState::Running) => p.quiet { (strings.in_progress) },
                None => {},
            }
        }
        p.quiet {
            (file.format) ", " (strings.submitted_by) " " (user_name_or_system(strings, &file.submitted_by))
            @if !entry.released_by.is_empty() { ", " (strings.approved_by) " " (entry.released_by) }
            @if !entry.cancelled_by.is_empty() { ", " (strings.cancelled_by) " " (entry.cancelled_by) }
            ", " (super::show::format_timestamp(entry.submitted_at.get()))
        }
        (parties)
        div #decisions data-live { (render_decision_forms(&session, &entry, &file_param, job_state.as_ref())) }
        @if session.has_permission(Permission::ReadPaymentFiles) {
            h2 { (strings.item_results) }
            ul {
                li { (show::render_link(&format!("/console/files/{file_param}/answer.csv"), strings.results_csv)) }
                li { (show::render_link(&format!("/console/files/{file_param}/answer.xml"), strings.results_xml)) }
                li { (show::render_link(&format!("/console/files/{file_param}/answer.ndjson"), strings.results_ndjson)) }
            }
        }
    };
    Ok(layout::page(&session, &file.message_id, &body))
}

/// Renders a file's payers and payees if it awaits approval.
async fn render_parties_for_approval(session: &Session, entry: &BatchEntry) -> Result<Html, Error> {
    // The file is stored locally, so the ledger does not check read permission for it.
    if entry.state != BatchState::AwaitsRelease || !session.has_permission(Permission::ReadPaymentFiles) {
        return Ok(html! {});
    }
    let (entry, mut found) = (entry.clone(), None);
    if let Ok(directory) = files_directory(session) {
        found = with_payment_files(session, directory, move |files| {
            Ok((files.totals_by_party(&entry)?, files.named_payees(&entry)?))
        })
        .await
        .ok();
    }
    let (found, payees) = found.unzip();
    let payee_check = payee_check::render_payee_name_mismatches(session, payees.unwrap_or_default()).await;
    Ok(html! { (payee_check) (parties::render_parties_section(session, found.as_ref())) })
}

fn user_name_or_system<'a>(strings: &'a Staff, name: &'a str) -> &'a str {
    if name.is_empty() { strings.system_user } else { name }
}

fn render_decision_forms(
    session: &Session,
    entry: &BatchEntry,
    file_param: &str,
    job_state: Option<&JobState>,
) -> Html {
    let strings = &session.messages().staff_pages;
    let action = |operation: &str| format!("/console/files/{file_param}/{operation}");
    let is_own = !session.principal.is_empty() && session.principal == entry.file.submitted_by;
    let awaits_approval = entry.state == BatchState::AwaitsRelease;
    let is_open = !matches!(entry.state, BatchState::Done | BatchState::Cancelled);
    html! {
        @if awaits_approval && session.has_permission(Permission::ApprovePaymentFiles) {
            @if is_own { p { (strings.own_file) } }
            @else { (layout::render_post_form(session, &action("release"), &html! { (render_name_field_if_anonymous(session)) button { (strings.approve_file) } })) }
        }
        @if is_open && !awaits_approval && job_state != Some(&JobState::Running) && session.has_permission(Permission::ReportFileProgress) {
            (layout::render_post_form(session, &action("go-on"), &html! { button.plain { (strings.resume) } }))
        }
        @if is_open && session.has_permission(Permission::SubmitPaymentFiles) {
            (layout::render_post_form(session, &action("cancel"), &html! { (render_name_field_if_anonymous(session)) button.grave { (strings.cancel_rest) } }))
        }
    }
}

pub(super) async fn handle_file_decision(
    Extension(jobs): Extension<BackgroundJobs>,
    Path((file_param, operation)): Path<(String, String)>,
    posted: PostedForm,
) -> PageResult {
    let (session, strings) = (&posted.session, &posted.session.messages().staff_pages);
    let (key, by, directory) =
        (parse_file_key(&file_param)?, acting_user(&posted), files_directory(session)?);
    let (order, notice) = match operation.as_str() {
        "release" => (Some(BatchOperation::Release { key, by }), strings.file_approved),
        "cancel" => (Some(BatchOperation::Cancel { key, by }), strings.file_cancelled),
        "go-on" => (None, strings.file_resumed),
        _ => return Err(Error::page_not_found()),
    };
    if operation == "cancel" {
        let name = find_file_entry(session, &file_param).await?.file.message_id;
        let facts = html! { p.request { b { (strings.cancel_rest) } " · " (name) } };
        super::review::confirm(&posted, &format!("/console/files/{file_param}"), &facts, Html::default)?;
    }
    let decided = with_payment_files(session, directory.clone(), move |payment_files| {
        let entry = match &order {
            Some(order) => payment_files.send_command(order)?,
            None => payment_files.find_by_key(key)?,
        };
        let is_local = payment_files.is_stored_locally(&entry);
        Ok((entry, is_local))
    });
    let (entry, is_local) = decided.await?;
    let message_id = entry.file.message_id.clone();
    if is_local {
        jobs.start_file_job(session, directory, entry);
    }
    let notice = if is_local {
        fill!(notice, file = message_id)
    } else {
        format!("{} {}", fill!(notice, file = message_id), strings.stored_elsewhere)
    };
    Ok(redirect_with_flash(session, &format!("/console/files/{file_param}"), &notice))
}
