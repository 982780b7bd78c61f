//! The differences that a loan migration found, from the file of `fen import --report`.
//!
//! The old system's figures are in no ledger, so the user uploads the report. It expires like any other upload.

use super::files::{files_directory, with_upload};
use super::forms::{PageResult, run_action};
use super::show;
use crate::error::Error;
use crate::i18n::{MessageCatalog, fill};
use crate::layout::{self, render_success, render_warning};
use crate::posted::PostedForm;
use crate::session::Session;
use crate::table::{Cell, render_cut_notice, render_table};
use axum::response::{IntoResponse as _, Redirect};
use fen_book::LoanNumber;
use fen_payments::uploads::{self, UploadDirectory};
use fen_tabular::{TableConfig, TableReader};
use maud::{Html, html};
use std::collections::BTreeMap;
use std::io::Read;
use uuid::Uuid;

const MIGRATION_PATH: &str = "/console/migration";
const COLUMNS: [&str; 6] = ["line", "loan", "figure", "stated", "calculated", "cause"];

/// The maximum number of differences that are listed. All of them are counted.
const ROWS_MAX: usize = 20_000;

fn figure_name(key: &str) -> String {
    let messages = MessageCatalog::current();
    match key {
        "accrued_interest" => messages.staff_pages.accrued_interest.to_owned(),
        "overdue_since" => messages.loan_servicing.overdue_since.to_owned(),
        _ => show::localized_ledger_term(key),
    }
}

/// Renders the number of differences for each cause, and the differences. Returns `None` if the file is no such report.
fn render_report(file: impl Read) -> Option<Html> {
    let (staff, strings) =
        (&MessageCatalog::current().staff_pages, &MessageCatalog::current().loan_servicing);
    let mut reader = TableReader::open(file, &TableConfig::default()).ok()?;
    // A report without differences is empty.
    if reader.header().is_empty() {
        return Some(render_success(strings.no_differences));
    }
    (reader.header() == COLUMNS).then_some(())?;
    let (mut rows, mut causes) = (Vec::new(), BTreeMap::<String, usize>::new());
    while let Some(row) = reader.next_row().ok()? {
        let cause = show::localized_ledger_term(row.cell(5));
        rows.extend((rows.len() < ROWS_MAX).then(|| {
            [
                Cell::number(strings.file_line, row.cell(0)),
                Cell::text(
                    staff.loan,
                    row.cell(1).parse().map_or_default(|id| show::loan_link(LoanNumber(id))),
                ),
                Cell::text(strings.figure, figure_name(row.cell(2))),
                Cell::number(strings.old_system, row.cell(3)),
                Cell::number("Fen", row.cell(4)),
                Cell::text(strings.likely_cause, &cause),
            ]
        }));
        *causes.entry(cause).or_default() += 1;
    }
    let count: usize = causes.values().sum();
    let causes = causes
        .iter()
        .map(|(cause, count)| [Cell::text(strings.likely_cause, cause), Cell::amount(staff.count, count)]);
    Some(
        html! { (render_warning(fill!(strings.differences, count))) (render_table(causes)) (render_table(rows)) (render_cut_notice(count > ROWS_MAX)) },
    )
}

pub(super) async fn migration_page(session: Session) -> PageResult {
    let (staff, strings) = (&session.messages().staff_pages, &session.messages().loan_servicing);
    let mut report = html! {};
    if let Ok(name) = u128::from_str_radix(session.parameter("report"), 16) {
        let path = UploadDirectory::in_dir(&files_directory(&session)?).path(name);
        let read = session.query_ledger(move |_books| Ok(uploads::open(&path).ok().map(render_report)));
        let found = read.await?.ok_or_else(|| Error::not_found(staff.upload_gone))?;
        report = found.ok_or_else(|| Error::bad_request(strings.not_a_migration_report))?;
    }
    let form = layout::render_file_form(&session, MIGRATION_PATH, &html! {}, staff.show);
    Ok(layout::page(
        &session,
        strings.migration,
        &html! { p.quiet { (strings.migration_help) } (form) (report) },
    ))
}

pub(super) async fn upload_report(posted: PostedForm) -> PageResult {
    // Whoever knows the name can read the report, so it is random.
    let (directory, name) = (files_directory(&posted.session)?, Uuid::new_v4().as_u128());
    run_action(&posted, move |_books, form| {
        let (bytes, strings) = (&form.required_file()?.bytes, &form.session.messages().loan_servicing);
        render_report(&bytes[..]).ok_or_else(|| Error::bad_request(strings.not_a_migration_report))?;
        with_upload(&directory, (name, bytes), true, |_| Ok(()))?;
        Ok(Redirect::to(&format!("{MIGRATION_PATH}?report={name:x}")).into_response())
    })
    .await
}
