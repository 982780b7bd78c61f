//! Customer documents for printing or sending: statements, receipts, schedules and reminders, in the user's
//! language.

use super::forms::PageResult;
use super::show::{PageQuery, parse_date_query_param, parse_path_id, query_param};
use crate::error::Error;
use crate::i18n::{MessageCatalog, fill};
use crate::session::Session;
use axum::extract::Path;
use axum::http::header;
use axum::response::IntoResponse;
use fen_access::role::Permission;
use fen_book::{AccountId, LoanNumber, TransferId};
use fen_paper::{CustomerDocument, DocumentError, DocumentFormat, DocumentSettings, DocumentSource, Fonts};

fn document_error_to_page_error(cause: DocumentError) -> Error {
    match cause {
        DocumentError::Ledger(page_error) => page_error.into(),
        DocumentError::NotFound(message) => Error::not_found(String::from(message)),
        DocumentError::Settings(message) | DocumentError::Render(message) | DocumentError::Send(message) => {
            Error::bad_request(message)
        }
        DocumentError::NothingToReport(_) | DocumentError::NoFont(_) => Error::bad_request(cause.to_string()),
    }
}

/// The most letters in one download.
const LETTERS_MAX: usize = 100;

/// A document, and those that follow it in the same PDF.
type DocumentSet = (CustomerDocument, Vec<CustomerDocument>);

async fn download_document(
    session: &Session,
    format: DocumentFormat,
    build: impl FnOnce(&DocumentSource<'_>) -> Result<CustomerDocument, DocumentError> + Send + 'static,
) -> PageResult {
    download_documents(session, format, move |source| Ok((build(source)?, Vec::new()))).await
}

/// Builds and serializes documents on a blocking thread.
async fn download_documents(
    session: &Session,
    format: DocumentFormat,
    build: impl FnOnce(&DocumentSource<'_>) -> Result<DocumentSet, DocumentError> + Send + 'static,
) -> PageResult {
    let files = session.backend_host.files_directory();
    // Users who may not see customer names get documents without them.
    let customers =
        session.customer_file.clone().filter(|_| session.has_permission(Permission::ReadCustomers));
    let written = session.query_ledger(move |books| {
        let write = || -> Result<(String, Vec<u8>), DocumentError> {
            let settings = files
                .as_deref()
                .map_or_else(|| Ok(DocumentSettings::default()), DocumentSettings::read_from_dir)?;
            let source = DocumentSource {
                connection: books,
                customers: customers.as_deref(),
                payment_files_dir: files.as_deref(),
                settings: &settings,
                language: MessageCatalog::current().language,
            };
            let ((document, others), fonts) = (build(&source)?, Fonts::cached(&settings));
            if !others.is_empty() {
                return Ok((
                    "reminders.pdf".to_owned(),
                    document.render_combined_pdf(&others, &settings, &fonts)?,
                ));
            }
            let bytes = document.render(format, &settings, &fonts)?;
            Ok((format!("{}.{}", document.file_name, format.extension()), bytes))
        };
        Ok(write())
    });
    let (name, bytes) = written.await?.map_err(document_error_to_page_error)?;
    // The pages' security policy would stop some browsers from displaying a PDF inline, so it is sent as a
    // download.
    let headers = [
        (header::CONTENT_TYPE, format.media_type().to_owned()),
        (header::CONTENT_DISPOSITION, format!("attachment; filename=\"{name}\"")),
    ];
    Ok((headers, bytes).into_response())
}

/// Splits a file name into its stem, such as `schedule`, and its format.
fn parse_file_name(file: &str) -> Result<(&str, DocumentFormat), Error> {
    let (name, extension) = file.split_once('.').ok_or_else(Error::page_not_found)?;
    Ok((name, DocumentFormat::from_extension(extension).ok_or_else(Error::page_not_found)?))
}

/// Serves `statement.pdf` or `statement.csv`.
pub(super) async fn download_account_statement(
    session: Session,
    Path((account, file)): Path<(String, String)>,
    query: PageQuery,
) -> PageResult {
    let account = AccountId::new(parse_path_id(&account)?);
    let days = (parse_date_query_param(&query, "from")?, parse_date_query_param(&query, "to")?);
    match parse_file_name(&file)? {
        ("statement", format) => {
            download_document(&session, format, move |source| source.build_statement(account, days)).await
        }
        _ => Err(Error::page_not_found()),
    }
}

/// Serves `schedule.pdf`, `schedule.csv` or `reminder.pdf`.
pub(super) async fn download_loan_document(
    session: Session,
    Path((loan, file)): Path<(String, String)>,
) -> PageResult {
    let loan = parse_path_id(&loan)?;
    match parse_file_name(&file)? {
        ("schedule", format) => {
            download_document(&session, format, move |source| source.build_schedule(loan)).await
        }
        ("reminder", format) => {
            download_document(&session, format, move |source| source.build_reminder(loan)).await
        }
        _ => Err(Error::page_not_found()),
    }
}

/// Serves the reminder letters of several loans as one PDF. It leaves out loans that are no longer past due.
pub(super) async fn download_reminder_letters(session: Session, query: PageQuery) -> PageResult {
    let loans: Vec<LoanNumber> = query_param(&query, "loans")
        .split(',')
        .map(|id| parse_path_id(id).map(LoanNumber))
        .collect::<Result<_, _>>()?;
    if loans.len() > LETTERS_MAX {
        let limit = fill!(session.messages().debt_collection.select_loans, loans_max = LETTERS_MAX);
        return Err(Error::bad_request(limit));
    }
    download_documents(&session, DocumentFormat::Pdf, move |source| {
        let mut letters = Vec::new();
        for loan in &loans {
            match source.build_reminder(loan.get()) {
                Err(DocumentError::NothingToReport(_)) => {}
                letter => letters.push(letter?),
            }
        }
        // Without any letter, the first loan's error explains why.
        let first =
            if letters.is_empty() { source.build_reminder(loans[0].get())? } else { letters.remove(0) };
        Ok((first, letters))
    })
    .await
}

pub(super) async fn download_receipt(session: Session, Path(payment): Path<String>) -> PageResult {
    let payment = TransferId::new(parse_path_id(&payment)?);
    download_document(&session, DocumentFormat::Pdf, move |source| source.build_receipt(payment)).await
}
