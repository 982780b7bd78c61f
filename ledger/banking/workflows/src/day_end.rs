//! Closes business days, chunk by chunk, and does before each what of payment files is due on it.
//!
//! Stopped anywhere, the same call goes on, and the books come out the same.

use crate::files::{Due, PaymentFiles, FilesError, LoadedRules};
use fen_book::BusinessDate;
use fen_book::loan::command::{LoanCommand, LoanReply};
use fen_book::loan::day_end::DayEndReply;
use fen_book::loan::status::LoanStatus;
use fen_connection::{ConnectionError, Connection};

/// How far the closing of days is, or came.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct DayEndProgress {
    /// The bank's day by now.
    pub business_date: Option<BusinessDate>,
    /// Loans that changed.
    pub loans: u64,
    /// Why the last day was not closed.
    pub rejection: Option<LoanStatus>,
    /// Payment files that something was done of, by their message ids.
    pub files: Vec<String>,
    /// Those that were left as they are, with the reason.
    pub skipped: Vec<(String, String)>,
}

/// Closes all days up to this one, and tells on the way how far it is.
///
/// # Errors
/// What was done is kept, and the same call goes on.
pub fn close(
    connection: &dyn Connection,
    payment_files: &PaymentFiles<'_>,
    taken: &LoadedRules,
    through: BusinessDate,
    on_progress: &mut dyn FnMut(&DayEndProgress),
) -> Result<DayEndProgress, FilesError> {
    let mut state = (DayEndProgress::default(), on_progress);
    let run_files = |(progress, on_progress): &mut (DayEndProgress, &mut dyn FnMut(&DayEndProgress))| {
        let next_due_on = run_due_files(payment_files, taken, progress)?;
        on_progress(progress);
        Ok::<_, FilesError>(next_due_on)
    };
    let last = close_days(connection, through, &mut state, run_files, |(progress, on_progress), chunk| {
        progress.loans += u64::from(chunk.loans);
        progress.business_date = Some(chunk.business_date);
        on_progress(progress);
    })?;
    let mut progress = state.0;
    progress.rejection = Some(last.outcome.status).filter(|status| *status != LoanStatus::Created);
    Ok(progress)
}

/// Closes all days up to this one, chunk by chunk, and gives the last chunk, which tells whether the last day was closed. `files` does
/// what is due of payment files on the bank's day, and tells the first day behind it on which something is; `moved` hears of each chunk.
///
/// # Errors
/// What was done is kept, and the same call goes on.
pub fn close_days<S, F: From<ConnectionError>>(
    connection: &dyn Connection,
    through: BusinessDate,
    state: &mut S,
    run_files: impl Fn(&mut S) -> Result<Option<BusinessDate>, F>,
    on_chunk: impl Fn(&mut S, &DayEndReply),
) -> Result<DayEndReply, F> {
    let was_open = connection.day_end_status()?.business_date.is_none_or(|today| today <= through);
    let mut next_due_on = run_files(state)?;
    loop {
        // A day on which a file is to be done begins with it.
        let until = next_due_on.map_or(through, |day| BusinessDate::new(day.get() - 1).min(through));
        let mut chunk = chunk(connection, until)?;
        // An answer that was lost is asked for again, and by then the day is closed.
        if was_open && chunk.outcome.status == LoanStatus::DayAlreadyClosed {
            chunk.outcome.status = LoanStatus::Created;
        }
        on_chunk(state, &chunk);
        if !chunk.is_done {
            continue;
        }
        if chunk.outcome.status != LoanStatus::Created {
            return Ok(chunk);
        }
        next_due_on = run_files(state)?;
        if until == through {
            return Ok(chunk);
        }
    }
}

/// Takes one chunk of the way to the end of a day.
fn chunk(connection: &dyn Connection, through: BusinessDate) -> Result<DayEndReply, ConnectionError> {
    match connection.execute_loan_command(&LoanCommand::DayEnd { through, loans_max: 0 })? {
        LoanReply::DayEnd(reply) => Ok(reply),
        LoanReply::Product(outcome) => {
            Err(ConnectionError::Rejected(format!("the day was not closed: {}", outcome.status.name())))
        }
        LoanReply::Orders(_) => {
            Err(ConnectionError::Unreachable("the books answered something else than a day-end".to_owned()))
        }
    }
}

/// Does what of standing instructions and of the files that lie here is due on the bank's day; tells the first day behind it on which
/// something is. A file that lies elsewhere, or can't be gone on with, is named and left: it holds up nobody.
fn run_due_files(
    payment_files: &PaymentFiles<'_>,
    taken: &LoadedRules,
    progress: &mut DayEndProgress,
) -> Result<Option<BusinessDate>, FilesError> {
    payment_files.for_each_due(taken, |due| {
        let entry = match due {
            Due::File(entry) => entry,
            Due::Standing(error) => {
                progress.skipped.push(("standing instructions".to_owned(), error.to_string()));
                return;
            }
        };
        let name = entry.file.message_id.clone();
        match payment_files.resume(entry) {
            Ok(_outcome) => progress.files.push(name),
            Err(error) => progress.skipped.push((name, error.to_string())),
        }
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use fen_connection::{Answer, PendingReply, Query};
    use fen_ledger::{Body, Ledger, Timestamp};

    /// Does each command, loses the answer, and is asked again.
    struct RetryingConnection(Ledger);

    impl Connection for RetryingConnection {
        fn submit(&self, command: Body) -> Result<PendingReply, ConnectionError> {
            let connection: &dyn Connection = &self.0;
            connection.execute(command.clone())?;
            connection.submit(command)
        }

        fn read(&self, query: Query) -> Result<Answer, ConnectionError> {
            Connection::read(&self.0, query)
        }

        fn execute_line(&self, line: &str) -> Result<String, ConnectionError> {
            Connection::execute_line(&self.0, line)
        }

        fn shards(&self) -> Option<usize> {
            None
        }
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
        assert_eq!(close(20_001), LoanStatus::DayAlreadyClosed, "it was closed before anybody asked");
    }
}
