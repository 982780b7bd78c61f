//! Loans as JSON Lines: first every command that shaped them, in order, then the current state of each loan
//! with its schedule and arrears.
//!
//! | line | content |
//! |---|---|
//! | the first | `{"export": "loans", "version": 1}` |
//! | `{"op": ...}` | a product, loan event, closed business date or account limit: when it was applied, its fields as named in `fen exec`, and the complete command in `encoded`. A reversal of an event that the ledger made has `events_between`, because a replay gives that event another id |
//! | `{"loan": ...}` | a loan as of the business date, as returned by `lookup_loans` |
//!
//! **Limits.** Only embedded ledgers are supported; use a backup for a cluster. Loan ids are held in memory.

use crate::{ExportError, ExportSelection, ExportSummary, file_error};
use fen_book::agreement::command::AgreementCommand;
use fen_book::loan::order::{LoanAction, LoanOperation};
use fen_book::non_money::{NonMoneyCommand, NonMoneyRecord};
use fen_json::loan_reply::LoanResponse;
use fen_json::report::feed::write_non_monetary_record;
use fen_ledger::feed::CHANGES_MAX;
use fen_ledger::past::HistorySource as _;
use fen_ledger::{
    Change, FeedRequest, Ledger, LoanCommand, LoanNumber, ProductNumber, Transfer, TransferId, loan_posting,
};
use fen_workflows::formatting::is_user_visible_id;
use std::collections::HashSet;
use std::io::Write;
use std::path::Path;

/// The header line by which an import recognises the file.
pub const EXPORT_HEADER_LINE: &str = r#"{"export": "loans", "version": 1}"#;

/// The number of loans per lookup.
const LOANS_PER_LOOKUP: usize = 500;

/// Writes the loans to a file or to standard output.
///
/// # Errors
/// Returns any [`ExportError`].
pub fn write_loans(selection: &ExportSelection, path: Option<&Path>) -> Result<ExportSummary, ExportError> {
    selection.reject_consented_flag()?;
    if !selection.is_unfiltered() {
        let message = "loans are exported in full: omit --from, --to, --ledger and --account";
        return Err(ExportError::Usage(message.to_owned()));
    }
    let Some(ledger) = selection.open_embedded_ledger()? else {
        let message = "a full loan export is not available for a cluster; use `fen cluster backup` to back loans \
             up, or `fen loan` and `fen portfolio` to view them";
        return Err(ExportError::Usage(message.to_owned()));
    };
    crate::text::write_output(path, |out, destination| write(&ledger, out, destination))
}

fn write(ledger: &Ledger, out: &mut dyn Write, destination: &Path) -> Result<ExportSummary, ExportError> {
    let mut emit =
        |text: &str| out.write_all(text.as_bytes()).map_err(|error| file_error(destination, &error));
    let mut written = ExportSummary::default();
    let mut loans = SeenLoans::default();
    emit(&format!("{EXPORT_HEADER_LINE}\n"))?;
    let mut request = FeedRequest { limit: CHANGES_MAX, ..FeedRequest::default() };
    loop {
        let page = ledger.feed(&request).map_err(|error| ledger_error(&error))?;
        page.gaps.iter().for_each(|gap| written.report_corruption(&gap.reason));
        let changes: Vec<Change> = page.changes.into_iter().map(|(_, change)| change).collect();
        for record in commands_from_changes(ledger, &changes)? {
            loans.add_loans_from_record(&record);
            let mut line = String::new();
            write_non_monetary_record(&mut line, &record);
            if let Some(count) = count_events_since_reversed(ledger, &record)? {
                line.insert_str(line.len() - 1, &format!(r#","events_between":{count}"#));
            }
            emit(&(line + "\n"))?;
            written.records_written += 1;
        }
        if page.is_end {
            break;
        }
        request.from = page.next;
    }
    for ids in loans.ids_in_opening_order.chunks(LOANS_PER_LOOKUP) {
        let ids = ids.to_vec();
        let found = ledger.look(move |book| {
            ids.iter().filter_map(|id| LoanResponse::from_book(book, *id)).collect::<Vec<_>>()
        });
        for loan in found.map_err(|error| ledger_error(&error))? {
            let loan = serde_json::to_string(&loan).expect("a loan always serialises");
            emit(&format!("{{\"loan\":{loan}}}\n"))?;
        }
    }
    Ok(written)
}

/// The loans seen so far, in order of opening.
#[derive(Default)]
struct SeenLoans {
    ids: HashSet<LoanNumber>,
    ids_in_opening_order: Vec<LoanNumber>,
}

impl SeenLoans {
    fn add_loans_from_record(&mut self, record: &NonMoneyRecord) {
        let opened: Vec<LoanNumber> = match record.decode_command() {
            Ok(NonMoneyCommand::Loans(LoanCommand::Orders(events))) => {
                events.iter().filter_map(|event| event.act.opening().map(|_| event.loan_id)).collect()
            }
            Ok(NonMoneyCommand::Agreements(AgreementCommand::Orders(operations))) => operations
                .iter()
                .filter_map(|operation| operation.act.as_microfinance()?.new_loan_id())
                .collect(),
            Ok(_) | Err(_) => return,
        };
        self.ids_in_opening_order.extend(opened.into_iter().filter(|id| self.ids.insert(*id)));
    }
}

/// If a record reverses an event whose id is a timestamp, returns how many events the loan has between the two.
fn count_events_since_reversed(
    ledger: &Ledger,
    record: &NonMoneyRecord,
) -> Result<Option<usize>, ExportError> {
    let Ok(NonMoneyCommand::Loans(LoanCommand::Orders(events))) = record.decode_command() else {
        return Ok(None);
    };
    let [LoanOperation { id, loan_id, act: LoanAction::Reverse { event_id }, .. }] = events[..] else {
        return Ok(None);
    };
    if is_user_visible_id(TransferId::new(event_id)) {
        return Ok(None);
    }
    let count = ledger.look(move |book| {
        let (_, events) = book.loan_events(loan_id)?;
        let later = events.iter().skip_while(|event| event.operation.id != event_id).skip(1);
        Some(later.take_while(|event| event.operation.id != id).count())
    });
    count.map_err(|error| ledger_error(&error))
}

/// Extracts the commands from a list of changes, excluding plain transfers. Commands that moved no money are
/// returned as recorded. Disbursements and repayments are found through their first posting, which has the
/// event's id.
fn commands_from_changes(ledger: &Ledger, changes: &[Change]) -> Result<Vec<NonMoneyRecord>, ExportError> {
    let ids: Vec<TransferId> =
        changes.iter().filter_map(|change| Some(as_first_loan_posting(change)?.id)).collect();
    let events = ledger.look(move |book| {
        let event = |id: &TransferId| book.applied_loan_operation(id.get()).map(|(event, _)| event);
        ids.iter().map(event).collect::<Vec<Option<LoanOperation>>>()
    });
    let mut events = events.map_err(|error| ledger_error(&error))?.into_iter();
    let to_record = |change: &Change| match change {
        Change::Applied(to_record) => (!matches!(
            to_record.decode_command(),
            Ok(NonMoneyCommand::File(_) | NonMoneyCommand::Caller(_) | NonMoneyCommand::Grants(_))
                | Err(fen_book::DecodeError::Notice)
        ))
        .then(|| to_record.clone()),
        Change::Transfer(_) | Change::Opened(_) | Change::Expired(_) | Change::Burned(_) => {
            let posting = as_first_loan_posting(change)?;
            events.next().flatten().map(|event| to_command_record(event, posting))
        }
    };
    Ok(changes.iter().filter_map(to_record).collect())
}

/// Returns the transfer if the change is the first posting of a disbursement or repayment.
fn as_first_loan_posting(change: &Change) -> Option<&Transfer> {
    let Change::Transfer(posting) = change else { return None };
    let is_first = posting.id.get() >> 64 != u128::from(u64::MAX);
    (is_first && matches!(loan_posting(posting), Some("disbursed" | "repaid" | "prepaid"))).then_some(posting)
}

fn to_command_record(event: LoanOperation, posting: &Transfer) -> NonMoneyRecord {
    let product_id =
        if let LoanAction::Disburse(opening) = &event.act { opening.product_id } else { ProductNumber::ZERO };
    NonMoneyRecord {
        code: posting.code,
        ledger: posting.ledger,
        about: event.loan_id.get(),
        product_id,
        day: event.effective_on,
        stamp: posting.timestamp,
        body: LoanCommand::Orders(vec![event]).encode(),
    }
}

fn ledger_error(error: &fen_ledger::LedgerError) -> ExportError {
    ExportError::FileOrLedgerAccess(error.to_string())
}
