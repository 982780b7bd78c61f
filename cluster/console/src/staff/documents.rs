//! What is printed for a customer, or sent: statements, receipts, schedules and reminders, in the reader's language.

use super::forms::PageResult;
use super::show::{PageQuery, path_id, query_param};
use crate::error::Error;
use crate::session::Session;
use crate::i18n::MessageCatalog;
use axum::extract::Path;
use axum::http::header;
use axum::response::{IntoResponse, Response};
use fen_access::role::Permission;
use fen_book::{AccountId, TransferId};
use fen_paper::{Fonts, Language, CustomerDocument, DocumentError, DocumentFormat, DocumentSettings, DocumentSource, StatementDays};
use fen_terms::Day;
use maud::{Markup, html};

/// Ways to papers, each an address and its words.
pub(super) fn links(documents: &[(String, &str)]) -> Markup {
    html! {
        p { @for (index, (address, label)) in documents.iter().enumerate() {
            @if index > 0 { " · " }
            a href=(address) { (label) }
        } }
    }
}

fn page_error(cause: DocumentError) -> Error {
    match cause {
        DocumentError::Ledger(page_error) => page_error.into(),
        DocumentError::NotFound(message) => Error::not_found(message),
        DocumentError::NothingToReport(message)
        | DocumentError::Settings(message)
        | DocumentError::Render(message)
        | DocumentError::Send(message) => Error::bad_request(message),
        DocumentError::NoFont(_) => Error::bad_request(cause.to_string()),
    }
}

/// Makes a paper and writes it, on a thread that may wait.
async fn download(
    session: &Session,
    format: DocumentFormat,
    build: impl FnOnce(&DocumentSource<'_>) -> Result<CustomerDocument, DocumentError> + Send + 'static,
) -> PageResult {
    let files = session.host.files_directory();
    // Who may not see names gets papers without them.
    let customers = session.customers.clone().filter(|_| session.may(Permission::ReadCustomers));
    let written = session.query(move |books| {
        let write = || -> Result<(String, Vec<u8>), DocumentError> {
            let settings =
                files.as_deref().map_or_else(|| Ok(DocumentSettings::default()), DocumentSettings::read_from_dir)?;
            let source = DocumentSource {
                connection: books,
                customers: customers.as_deref(),
                files: files.as_deref(),
                settings: &settings,
                language: Language::from_tag(MessageCatalog::current().language).unwrap_or_default(),
            };
            let document = build(&source)?;
            let bytes = document.render(format, &settings, &Fonts::cached(&settings))?;
            Ok((format!("{}.{}", document.file_name, format.extension()), bytes))
        };
        Ok(write())
    });
    let (name, bytes) = written.await?.map_err(page_error)?;
    // What pages forbid would keep some browsers from showing a PDF in their place: it is opened from where it is saved.
    let headers = [
        (header::CONTENT_TYPE, format.media_type().to_owned()),
        (header::CONTENT_DISPOSITION, format!("attachment; filename=\"{name}\"")),
    ];
    let response: Response = (headers, bytes).into_response();
    Ok(response)
}

/// The two parts of a file's name, `schedule` and its format.
fn parse_file_name(file: &str) -> Result<(&str, DocumentFormat), Error> {
    let (name, extension) = file.split_once('.').ok_or_else(Error::no_page)?;
    Ok((name, DocumentFormat::from_extension(extension).ok_or_else(Error::no_page)?))
}

/// The days that are asked for; all where none are.
fn days(query: &PageQuery) -> Result<StatementDays, Error> {
    let day = |name| match query_param(query, name) {
        "" => Ok(None),
        text => Day::parse(text).map(Some).ok_or_else(|| Error::bad_request(MessageCatalog::current().staff.invalid_date)),
    };
    Ok((day("from")?, day("to")?))
}

/// `statement.pdf` or `statement.csv`.
pub(super) async fn account_document(
    session: Session,
    Path((account, file)): Path<(String, String)>,
    query: PageQuery,
) -> PageResult {
    let (account, days) = (AccountId::new(path_id(&account)?), days(&query)?);
    match parse_file_name(&file)? {
        ("statement", format) => {
            download(&session, format, move |source| source.statement(account, days)).await
        }
        _ => Err(Error::no_page()),
    }
}

/// `schedule.pdf`, `schedule.csv` or `reminder.pdf`.
pub(super) async fn loan_document(session: Session, Path((loan, file)): Path<(String, String)>) -> PageResult {
    let loan = path_id(&loan)?;
    match parse_file_name(&file)? {
        ("schedule", format) => download(&session, format, move |source| source.schedule(loan)).await,
        ("reminder", format) => download(&session, format, move |source| source.reminder(loan)).await,
        _ => Err(Error::no_page()),
    }
}

pub(super) async fn receipt(session: Session, Path(payment): Path<String>) -> PageResult {
    let payment = TransferId::new(path_id(&payment)?);
    download(&session, DocumentFormat::Pdf, move |source| source.receipt(payment)).await
}
