//! Corrects an error of the bank on many loans, with ordinary loan events that carry the date of the error.
//!
//! The ledger recalculates each loan from its events and books the difference today. This module only chooses the events,
//! by previewing them: first those that remove the error, then those that compensate the borrower.
//!
//! **Invariants.** A loan's events are sent in one command, with ids that derive from the correction's number. Repeating
//! a correction therefore completes it and posts nothing twice, and no progress is stored. A loan that would reject the
//! removal of the error gets no event.
//!
//! **Limit.** The ids of the selected loans and one result for each are held in memory.

mod draft;

use draft::{Draft, draft_loans, draft_moved_payment, finish, missing_loan};
use fen_book::loan::bank_days::explicit_value_date;
use fen_book::loan::codes::EVENT_CODE;
use fen_book::loan::command::LOAN_OPERATIONS_MAX;
use fen_book::operations::WriteOperation;
use fen_book::{AccountId, Code, LoanNumber, ProductNumber};
use fen_connection::{Connection, ConnectionError};
use fen_ledger::search::{Bounds, SEARCH_LIMIT_MAX};
use fen_ledger::{Direction, Period, TransferSearch};
use fen_terms::{Day, Rate};
use std::num::NonZeroU64;
use std::panic::resume_unwind;
use std::thread;

/// The number of loans in one command, which must fit into a proposal.
const LOANS_PER_COMMAND: usize = 64;

/// The number of loans in one preview on a cluster.
const LOANS_PER_REMOTE_PREVIEW: usize = 4 * LOANS_PER_COMMAND;

/// The maximum number of previews that run at the same time.
const CONCURRENT_PREVIEWS: usize = 4;

/// An error, and the loans that have it.
#[derive(Clone, Debug)]
pub struct Correction {
    /// The loans. A [`Mistake::Payment`] names its own.
    pub loans: Selection,
    /// What was wrong.
    pub mistake: Mistake,
}

/// The open and settled loans that meet all of these conditions.
#[derive(Clone, Default, Debug)]
pub struct Selection {
    /// A list of loans, or none for the whole book.
    pub loans: Vec<LoanNumber>,
    /// The loans' product.
    pub product: Option<ProductNumber>,
    /// The branch to which they are assigned.
    pub branch: Option<String>,
    /// The earliest date of the first draw.
    pub disbursed_from: Option<Day>,
    /// The latest date of the first draw.
    pub disbursed_to: Option<Day>,
}

/// What was wrong.
#[derive(Clone, Debug)]
pub enum Mistake {
    /// The loans should have had another rate.
    Rate {
        /// The right rate.
        rate: Rate,
        /// Its first day. A later loan gets it from its first draw.
        from: Day,
    },
    /// The loans were charged a fee that they did not owe.
    Fee {
        /// The excess, in major units of each loan's currency.
        amount: String,
        /// The date of the charge.
        on: Day,
    },
    /// A repayment has the wrong loan or value date.
    Payment {
        /// The repayment's id.
        event: u128,
        /// The right loan, if it differs.
        loan: Option<LoanNumber>,
        /// The right value date, if it differs.
        on: Option<Day>,
    },
    /// The correction of a rate or a waived fee with this number was itself wrong.
    Correction(NonZeroU64),
}

/// The effect of a correction on a loan. Amounts are in minor units, and a negative difference favours the borrower.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct CorrectedLoan {
    /// The loan.
    pub loan: LoanNumber,
    /// The borrower's account.
    pub account: AccountId,
    /// The loan's currency.
    pub ledger: u32,
    /// The difference in interest over the whole term. It is zero if the correction was posted earlier.
    pub interest: i128,
    /// The difference in fees and penalties, likewise.
    pub charges: i128,
    /// The amount that is returned to the borrower's account.
    pub refund: i128,
    /// Whether the correction is posted.
    pub outcome: Outcome,
}

/// The state of a loan's correction.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Outcome {
    /// It can be posted.
    Ready,
    /// It was posted by this call.
    Posted,
    /// An earlier call has posted it.
    AlreadyPosted,
    /// It awaits approval, as this message explains.
    Proposed(String),
    /// It is rejected with this status.
    Rejected(&'static str),
}

/// Returns what a correction would do to each loan that it affects, and changes nothing.
///
/// # Errors
/// Returns an error if a listed loan or the payment does not exist, or a request fails.
pub fn preview(
    books: &dyn Connection,
    correction: &Correction,
) -> Result<Vec<CorrectedLoan>, ConnectionError> {
    // No posted correction has this number.
    run(books, correction, 0)
}

/// Posts a correction under a number, which is its idempotency key.
///
/// # Errors
/// Same as [`preview`]. Some loans may be corrected by then, and repeating the call corrects the others.
pub fn post(
    books: &dyn Connection,
    correction: &Correction,
    number: NonZeroU64,
) -> Result<Vec<CorrectedLoan>, ConnectionError> {
    run(books, correction, number.get())
}

fn run(
    books: &dyn Connection,
    correction: &Correction,
    number: u64,
) -> Result<Vec<CorrectedLoan>, ConnectionError> {
    if let Mistake::Payment { event, loan, on } = correction.mistake {
        return finish(books, &mut draft_moved_payment(books, event, loan, on, number)?, number);
    }
    let first_draws = find_first_draws(books, &correction.loans.loans)?;
    // A preview starts with a clone of the book, so it should be large. A cluster's must fit into a message.
    let (loans_per_preview, preview_count) = match books.shard_count() {
        None => (
            LOAN_OPERATIONS_MAX,
            thread::available_parallelism().map_or(1, usize::from).min(CONCURRENT_PREVIEWS),
        ),
        Some(_) => (LOANS_PER_REMOTE_PREVIEW, CONCURRENT_PREVIEWS),
    };
    let (mut results, mut drafted) = (Vec::new(), Vec::<Draft>::new());
    // Each round posts the drafts of the previous one. Between rounds, no clone of the book exists.
    for round in first_draws.chunks(preview_count * loans_per_preview).chain([&[][..]]) {
        thread::scope(|scope| {
            let spawn = |batch| scope.spawn(move || draft_loans(books, correction, batch, number));
            let threads: Vec<_> = round.chunks(loans_per_preview).map(spawn).collect();
            for command in drafted.chunks_mut(LOANS_PER_COMMAND) {
                results.extend(finish(books, command, number)?);
            }
            drafted.clear();
            for thread in threads {
                drafted.extend(thread.join().unwrap_or_else(|panic| resume_unwind(panic))?);
            }
            Ok::<(), ConnectionError>(())
        })?;
    }
    results.sort_unstable_by_key(|result| result.loan);
    Ok(results)
}

/// Returns the date of the first draw or the migration of the listed loans, or else of all loans. The postings have it
/// even for loans that are settled and retired. The loans are in order of creation, so neighbours share their pages in memory.
fn find_first_draws(
    books: &dyn Connection,
    listed: &[LoanNumber],
) -> Result<Vec<(LoanNumber, Day)>, ConnectionError> {
    let mut found = Vec::new();
    for loan in listed {
        let first = books.loan_postings(*loan, Direction::OldestFirst, 1)?;
        let first =
            first.first().and_then(|posting| Some((explicit_value_date(posting)?, posting.timestamp)));
        found.push((*loan, first.ok_or_else(|| missing_loan(*loan))?));
    }
    let is_opening = |(operation, _): &(&WriteOperation, u16)| {
        listed.is_empty() && [WriteOperation::Disburse, WriteOperation::MigrateLoan].contains(operation)
    };
    for (_, code) in WriteOperation::ALL.iter().zip(EVENT_CODE + 1..).filter(is_opening) {
        let search = TransferSearch {
            code: Bounds::only(Code::new(code)),
            limit: SEARCH_LIMIT_MAX,
            ..TransferSearch::default()
        };
        let mut cursor = None;
        loop {
            let (page, next) = books.find_transfers(search.clone(), Period::All, cursor)?;
            if let Some(fault) = page.faults.first() {
                return Err(ConnectionError::Unreachable(fault.to_string()));
            }
            let mut draws: Vec<_> =
                page.transfers.iter().filter(|posting| posting.is_loan_posting()).collect();
            draws.dedup_by_key(|posting| (posting.user_data_128, explicit_value_date(posting)));
            found.extend(draws.into_iter().filter_map(|posting| {
                Some((LoanNumber(posting.user_data_128), (explicit_value_date(posting)?, posting.timestamp)))
            }));
            cursor = next;
            if cursor.is_none() {
                break;
            }
        }
    }
    found.sort_unstable();
    found.dedup_by_key(|(loan, _)| *loan);
    found.sort_by_key(|(_, (_, timestamp))| *timestamp);
    Ok(found.into_iter().map(|(loan, (day, _))| (loan, day)).collect())
}
