//! Closes business days in chunks. Before each day is closed, the payment file items due on that day are
//! executed.
//!
//! If interrupted at any point, the same call resumes the work and produces the same ledger state.

use crate::files::{DuePaymentWork, PaymentFiles, PaymentFilesError};
use fen_book::BusinessDate;
use fen_book::loan::command::{LoanCommand, LoanReply};
use fen_book::loan::day_end::DayEndReply;
use fen_book::loan::status::LoanStatus;
use fen_connection::{Connection, ConnectionError};
use fen_json::report::format_business_date;
use fen_ledger::future_days::check_day_to_close;
use fen_payments::rules::PaymentFileRules;

/// The progress or final result of a day-end run.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct DayEndProgress {
    /// The current business date.
    pub business_date: Option<BusinessDate>,
    /// The number of loans that day-end processing changed.
    pub changed_loan_count: u64,
    /// The reason why the last day was not closed.
    pub rejection: Option<LoanStatus>,
    /// The message ids of the payment files that were processed.
    pub processed_files: Vec<String>,
    /// The files that were skipped, each with the reason.
    pub skipped_files: Vec<(String, String)>,
}

/// Closes all days through the given date and reports progress along the way.
///
/// # Errors
/// After an error, completed work is retained and the same call resumes.
pub fn close_days_through(
    connection: &dyn Connection,
    payment_files: &PaymentFiles<'_>,
    rules: &PaymentFileRules,
    through: BusinessDate,
    on_progress: &mut dyn FnMut(&DayEndProgress),
) -> Result<DayEndProgress, PaymentFilesError> {
    let mut state = (DayEndProgress::default(), on_progress);
    let run_files = |(progress, on_progress): &mut (DayEndProgress, &mut dyn FnMut(&DayEndProgress))| {
        let next_due_on = execute_due_payment_files(payment_files, rules, progress)?;
        on_progress(progress);
        Ok::<_, PaymentFilesError>(next_due_on)
    };
    let last = close_days(connection, through, &mut state, run_files, |(progress, on_progress), chunk| {
        progress.changed_loan_count += u64::from(chunk.loans);
        progress.business_date = Some(chunk.business_date);
        on_progress(progress);
    })?;
    let mut progress = state.0;
    progress.rejection = Some(last.outcome.status).filter(|status| *status != LoanStatus::Created);
    Ok(progress)
}

/// Closes all days through the given date in chunks. Returns the last chunk, which shows whether the last day
/// was closed. `run_files` executes the payment file items due on the business date and returns the next date
/// on which any are due. `on_chunk` is called after each chunk.
///
/// # Errors
/// After an error, completed work is retained and the same call resumes.
pub fn close_days<S, F: From<ConnectionError>>(
    connection: &dyn Connection,
    through: BusinessDate,
    state: &mut S,
    run_files: impl Fn(&mut S) -> Result<Option<BusinessDate>, F>,
    on_chunk: impl Fn(&mut S, &DayEndReply),
) -> Result<DayEndReply, F> {
    if through.get() <= 0 {
        let day = format_business_date(through);
        return Err(
            ConnectionError::invalid_request(format!("{day} is before 1970-01-02: check the year")).into()
        );
    }
    // The ledger would reject only the last step, after earlier days and their payment files.
    check_day_to_close(through).map_err(|error| ConnectionError::Ledger(error.into()))?;
    let was_open = connection.day_end_status()?.business_date.is_none_or(|today| today <= through);
    let mut next_due_on = run_files(state)?;
    loop {
        // Stop before a day on which a file is due, so that the day starts with that file.
        let until = next_due_on.map_or(through, |day| BusinessDate::new(day.get() - 1).min(through));
        let mut chunk = run_day_end_chunk(connection, until)?;
        // If a response was lost, the retry finds the day already closed.
        if was_open && chunk.outcome.status == LoanStatus::DayAlreadyClosed {
            chunk.outcome.status = LoanStatus::Created;
        }
        on_chunk(state, &chunk);
        if !chunk.is_done {
            continue;
        }
        if chunk.outcome.status != LoanStatus::Created {
            // A user who may not read standing instructions gets no date from `run_files`, and reaches it a day at a time.
            let is_instruction_due = chunk.outcome.status == LoanStatus::StandingInstructionsDue;
            match connection
                .day_end_status()?
                .business_date
                .filter(|today| is_instruction_due && *today < until)
            {
                Some(today) => next_due_on = Some(BusinessDate::new(today.get() + 1)),
                None => return Ok(chunk),
            }
            continue;
        }
        next_due_on = run_files(state)?;
        if until == through {
            return Ok(chunk);
        }
    }
}

/// Executes one chunk of day-end processing.
fn run_day_end_chunk(
    connection: &dyn Connection,
    through: BusinessDate,
) -> Result<DayEndReply, ConnectionError> {
    match connection.execute_loan_command(&LoanCommand::DayEnd { through, loans_max: 0 })? {
        LoanReply::DayEnd(reply) => Ok(reply),
        LoanReply::Product(outcome) => Err(ConnectionError::invalid_request(format!(
            "the day was not closed: {}",
            outcome.status.name()
        ))),
        LoanReply::Orders(_) => Err(ConnectionError::Unreachable(
            "unexpected response from the ledger to a day-end command".to_owned(),
        )),
    }
}

/// Executes the standing instructions and locally stored files that are due on the business date. Returns the
/// next date on which any are due. A file that is stored on another host or cannot be resumed is reported and
/// skipped, so it blocks nothing else.
///
/// # Errors
/// After an error, a retry resumes.
pub fn execute_due_payment_files(
    payment_files: &PaymentFiles<'_>,
    rules: &PaymentFileRules,
    progress: &mut DayEndProgress,
) -> Result<Option<BusinessDate>, PaymentFilesError> {
    payment_files.for_each_due_file(rules, |due| {
        let entry = match due {
            DuePaymentWork::File(entry) => entry,
            DuePaymentWork::UnauthorisedInstructions(error) => {
                progress.skipped_files.push(("standing instructions".to_owned(), error.to_string()));
                return;
            }
        };
        let name = entry.file.message_id.clone();
        match payment_files.execute_due_items(entry) {
            Ok(_outcome) => progress.processed_files.push(name),
            Err(error) => progress.skipped_files.push((name, error.to_string())),
        }
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use fen_connection::{PendingReply, Query, QueryResponse};
    use fen_ledger::{Body, Ledger, Timestamp};

    /// A connection that executes each command, loses the response and retries.
    struct RetryingConnection(Ledger);

    impl Connection for RetryingConnection {
        fn submit(&self, command: Body) -> Result<PendingReply, ConnectionError> {
            let connection: &dyn Connection = &self.0;
            connection.execute(command.clone())?;
            connection.submit(command)
        }

        fn read(&self, query: Query) -> Result<QueryResponse, ConnectionError> {
            Connection::read(&self.0, query)
        }

        fn execute_line(&self, line: &str) -> Result<String, ConnectionError> {
            Connection::execute_line(&self.0, line)
        }

        fn shard_count(&self) -> Option<usize> {
            None
        }
    }

    #[test]
    fn day_before_the_first_business_date_is_rejected() {
        let ledger = Ledger::in_memory(Timestamp::new(1_000));
        let closed: Result<_, ConnectionError> =
            close_days(&ledger, BusinessDate::new(0), &mut (), |()| Ok(None), |(), _| ());
        assert!(closed.unwrap_err().to_string().contains("1970-01-01 is before 1970-01-02"));
    }

    #[test]
    fn day_closes_despite_a_lost_response() {
        let connection = RetryingConnection(Ledger::in_memory(Timestamp::new(1_000)));
        let close = |day| {
            let closed: Result<_, ConnectionError> =
                close_days(&connection, BusinessDate::new(day), &mut (), |()| Ok(None), |(), _| ());
            closed.unwrap().outcome.status
        };
        assert_eq!(close(20_000), LoanStatus::Created);
        assert_eq!(close(20_001), LoanStatus::Created);
        assert_eq!(close(20_001), LoanStatus::DayAlreadyClosed, "the day was closed before this call");
    }
}
