//! Closes business days, chunk by chunk, and does before each what of payment files is due on it.
//!
//! Stopped anywhere, the same call goes on, and the books come out the same.

use crate::files::{Due, FileBooks, FilesFault, Taken};
use fen_book::BusinessDate;
use fen_book::loan::command::{LoanCommand, LoanReply};
use fen_book::loan::day_end::DayEndReply;
use fen_book::loan::status::LoanStatus;
use fen_connection::{BooksFault, Connection};

/// How far the closing of days is, or came.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct DayEndProgress {
    /// The bank's day by now.
    pub business_date: Option<BusinessDate>,
    /// Loans that changed.
    pub loans: u64,
    /// Why the last day was not closed.
    pub refusal: Option<LoanStatus>,
    /// Payment files that something was done of, by their message ids.
    pub files: Vec<String>,
    /// Those that were left as they are, with the reason.
    pub left: Vec<(String, String)>,
}

/// Closes all days up to this one, and tells on the way how far it is.
///
/// # Errors
/// What was done is kept, and the same call goes on.
pub fn close(
    books: &dyn Connection,
    bank: &FileBooks<'_>,
    taken: &Taken,
    through: BusinessDate,
    watch: &mut dyn FnMut(&DayEndProgress),
) -> Result<DayEndProgress, FilesFault> {
    let mut told = (DayEndProgress::default(), watch);
    let files = |(progress, watch): &mut (DayEndProgress, &mut dyn FnMut(&DayEndProgress))| {
        let further = do_files(bank, taken, progress)?;
        watch(progress);
        Ok::<_, FilesFault>(further)
    };
    let last = close_days(books, through, &mut told, files, |(progress, watch), chunk| {
        progress.loans += u64::from(chunk.loans);
        progress.business_date = Some(chunk.business_date);
        watch(progress);
    })?;
    let mut progress = told.0;
    progress.refusal = Some(last.outcome.status).filter(|status| *status != LoanStatus::Created);
    Ok(progress)
}

/// Closes all days up to this one, chunk by chunk, and gives the last chunk, which tells whether the last day was closed. `files` does
/// what is due of payment files on the bank's day, and tells the first day behind it on which something is; `moved` hears of each chunk.
///
/// # Errors
/// What was done is kept, and the same call goes on.
pub fn close_days<S, F: From<BooksFault>>(
    books: &dyn Connection,
    through: BusinessDate,
    state: &mut S,
    files: impl Fn(&mut S) -> Result<Option<BusinessDate>, F>,
    moved: impl Fn(&mut S, &DayEndReply),
) -> Result<DayEndReply, F> {
    let was_open = books.day_end_status()?.business_date.is_none_or(|today| today <= through);
    let mut further = files(state)?;
    loop {
        // A day on which a file is to be done begins with it.
        let until = further.map_or(through, |day| BusinessDate::new(day.get() - 1).min(through));
        let mut chunk = chunk(books, until)?;
        // An answer that was lost is asked for again, and by then the day is closed.
        if was_open && chunk.outcome.status == LoanStatus::DayAlreadyClosed {
            chunk.outcome.status = LoanStatus::Created;
        }
        moved(state, &chunk);
        if !chunk.is_done {
            continue;
        }
        if chunk.outcome.status != LoanStatus::Created {
            return Ok(chunk);
        }
        further = files(state)?;
        if until == through {
            return Ok(chunk);
        }
    }
}

/// Takes one chunk of the way to the end of a day.
fn chunk(books: &dyn Connection, through: BusinessDate) -> Result<DayEndReply, BooksFault> {
    match books.lend(&LoanCommand::DayEnd { through, loans_max: 0 })? {
        LoanReply::DayEnd(reply) => Ok(reply),
        LoanReply::Product(outcome) => {
            Err(BooksFault::Refused(format!("the day was not closed: {}", outcome.status.name())))
        }
        LoanReply::Orders(_) => {
            Err(BooksFault::Unreachable("the books answered something else than a day-end".to_owned()))
        }
    }
}

/// Does what of standing instructions and of the files that lie here is due on the bank's day; tells the first day behind it on which
/// something is. A file that lies elsewhere, or can't be gone on with, is named and left: it holds up nobody.
fn do_files(
    bank: &FileBooks<'_>,
    taken: &Taken,
    progress: &mut DayEndProgress,
) -> Result<Option<BusinessDate>, FilesFault> {
    bank.each_due(taken, |due| {
        let entry = match due {
            Due::File(entry) => entry,
            Due::Standing(fault) => {
                progress.left.push(("standing instructions".to_owned(), fault.to_string()));
                return;
            }
        };
        let name = entry.file.message_id.clone();
        match bank.go_on(entry) {
            Ok(_ended) => progress.files.push(name),
            Err(fault) => progress.left.push((name, fault.to_string())),
        }
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use fen_connection::{Answer, PendingReply, Query};
    use fen_ledger::{Body, Ledger, Stamp};

    /// Does each command, loses the answer, and is asked again.
    struct Forgetful(Ledger);

    impl Connection for Forgetful {
        fn submit(&self, command: Body) -> Result<PendingReply, BooksFault> {
            let books: &dyn Connection = &self.0;
            books.execute(command.clone())?;
            books.submit(command)
        }

        fn read(&self, query: Query) -> Result<Answer, BooksFault> {
            Connection::read(&self.0, query)
        }

        fn execute_line(&self, line: &str) -> Result<String, BooksFault> {
            Connection::execute_line(&self.0, line)
        }

        fn shards(&self) -> Option<usize> {
            None
        }
    }

    #[test]
    fn a_day_whose_answer_was_lost_is_closed() {
        let books = Forgetful(Ledger::in_memory(Stamp::new(1_000)));
        let close = |day| {
            let closed: Result<_, BooksFault> =
                close_days(&books, BusinessDate::new(day), &mut (), |()| Ok(None), |(), _| ());
            closed.unwrap().outcome.status
        };
        assert_eq!(close(20_000), LoanStatus::Created);
        assert_eq!(close(20_001), LoanStatus::Created);
        assert_eq!(close(20_001), LoanStatus::DayAlreadyClosed, "it was closed before anybody asked");
    }
}
