//! Customer documents for printing or sending: statements, receipts, schedules and reminders, in the user's
//! language.

use super::files::parse_file_key;
use super::forms::PageResult;
use super::services::{DocumentSubject, Download, ServiceError, UserWorkflows};
use super::show::parse_path_id;
use crate::error::Error;
use crate::host::User;
use crate::i18n::fill;
use crate::session::Session;
use axum::extract::Path;
use axum::http::header;
use axum::response::IntoResponse;
use fen_access::role::Permission;
use fen_access::{AccessDenial, Operation};
use fen_connection::ErrorCode;
use fen_paper::DocumentFormat;
use fen_payments::run_at_low_priority;
use fen_workflows::files::ReportFormat;

/// The most letters in one download.
const LETTERS_MAX: usize = 100;

/// Runs a workflow on a blocking thread, and responds with its file.
async fn download(
    session: &Session,
    work: impl FnOnce(&UserWorkflows) -> Result<Download, ServiceError> + Send + 'static,
) -> PageResult {
    let user = User {
        principal: session.principal.clone(),
        permissions: session.permissions,
        ledger_connection: session.ledger_connection.clone(),
        // Users who may not see customer names get documents without them.
        customer_file: session
            .customer_file
            .clone()
            .filter(|_| session.has_permission(Permission::ReadCustomers)),
        cluster_client: session.cluster_client.clone(),
    };
    let workflows = UserWorkflows::new(user, session.backend_host.files_directory());
    let result = session.query_ledger(move |_books| Ok(work(&workflows))).await?;
    let Download { name, media_type, content } = result.map_err(|error| {
        let is_rejected = [ErrorCode::NotFound, ErrorCode::PermissionDenied, ErrorCode::InvalidRequest]
            .contains(&error.code);
        if is_rejected {
            Error::for_code(error.code, &error.message)
        } else {
            Error::unavailable_with_cause(&error.message)
        }
    })?;
    // The pages' security policy would stop some browsers from displaying a PDF inline.
    let disposition = (header::CONTENT_DISPOSITION, format!("attachment; filename=\"{name}\""));
    Ok(([(header::CONTENT_TYPE, media_type.to_owned()), disposition], content).into_response())
}

/// Serves a document in the format of a file name's extension.
async fn download_document(session: &Session, subject: DocumentSubject, extension: &str) -> PageResult {
    let format = DocumentFormat::from_extension(extension).ok_or_else(Error::page_not_found)?;
    let language = session.messages().language;
    download(session, move |workflows| workflows.render_document(subject, format, language)).await
}

/// Serves `statement.pdf` or `statement.csv`.
pub(super) async fn download_account_statement(
    session: Session,
    Path((account, file)): Path<(String, String)>,
) -> PageResult {
    let days = (session.date_parameter("from")?, session.date_parameter("to")?);
    let extension = file.strip_prefix("statement.").ok_or_else(Error::page_not_found)?;
    download_document(&session, DocumentSubject::Statement(parse_path_id(&account)?, days), extension).await
}

/// Serves `schedule.pdf`, `schedule.csv` or `reminder.pdf`.
pub(super) async fn download_loan_document(
    session: Session,
    Path((loan, file)): Path<(String, String)>,
) -> PageResult {
    let (subject, extension) = match file.split_once('.') {
        Some(("schedule", extension)) => (DocumentSubject::LoanSchedule(parse_path_id(&loan)?), extension),
        Some(("reminder", extension)) => {
            (DocumentSubject::OverdueLoanReminder(parse_path_id(&loan)?), extension)
        }
        _ => return Err(Error::page_not_found()),
    };
    download_document(&session, subject, extension).await
}

pub(super) async fn download_reminder_letters(session: Session) -> PageResult {
    let loans: Vec<u128> =
        session.parameter("loans").split(',').map(parse_path_id).collect::<Result<_, _>>()?;
    if loans.len() > LETTERS_MAX {
        let limit = fill!(session.messages().debt_collection.select_loans, loans_max = LETTERS_MAX);
        return Err(Error::bad_request(limit));
    }
    let language = session.messages().language;
    download(&session, move |workflows| workflows.render_reminders(&loans, language)).await
}

pub(super) async fn download_receipt(session: Session, Path(payment): Path<String>) -> PageResult {
    download_document(&session, DocumentSubject::Receipt(parse_path_id(&payment)?), "pdf").await
}

/// Serves the outcome of each item of a payment file.
pub(super) async fn download_status_report(
    session: Session,
    Path((file, name)): Path<(String, String)>,
) -> PageResult {
    // The file is stored locally, so the ledger does not check read permission for it.
    if !session.has_permission(Permission::ReadPaymentFiles)
        && let Ok(principal) = session.principal.parse()
    {
        let denial = AccessDenial::MissingRole { principal, operation: Operation::ReadFiles };
        return Err(Error::for_code(ErrorCode::PermissionDenied, &denial.to_string()));
    }
    let format = match name.as_str() {
        "answer.csv" => ReportFormat::Csv,
        "answer.ndjson" => ReportFormat::Ndjson,
        "answer.xml" => ReportFormat::StatusReport,
        _ => return Err(Error::page_not_found()),
    };
    let key = parse_file_key(&file)?;
    download(&session, move |workflows| {
        run_at_low_priority(|| workflows.build_file_status_report(key, format))
    })
    .await
}
