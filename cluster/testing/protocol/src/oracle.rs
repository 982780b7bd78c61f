//! Judges what clients saw against a single book that executes one request at a time.
//!
//! It sees only requests, replies, their order in real time and the final balances. They are correct if some
//! order of the requests, in which none precedes one that was answered before it started, gives the same replies
//! and balances. Rejections take part in that order, so each was true at an instant of its request. A request
//! without a reply may be anywhere after its start, or be left out.

use crate::scenario::{ACCOUNTS, Request, Scenario, Status};

/// What the client of one request saw.
#[derive(Clone, Copy)]
pub(crate) struct Observation {
    pub(crate) request: Request,
    pub(crate) has_started: bool,
    pub(crate) reply: Option<Status>,
    /// One bit for each request that had its reply before this one started.
    pub(crate) predecessors: u8,
}

#[derive(Clone)]
struct Book {
    balances: [i8; ACCOUNTS],
    results: Vec<(Request, Status)>,
    /// Its id was never registered, so it is unique only for its payer.
    old_payment: Option<Request>,
}

impl Book {
    fn first_result(&self, request: Request) -> Option<Status> {
        let is_retry = |earlier: &Request| earlier.id == request.id && earlier.payer == request.payer;
        self.results.iter().find(|(earlier, _)| is_retry(earlier)).map(|(_, status)| *status)
    }

    fn execute(&mut self, request: Request) -> Status {
        if let Some(status) = self.first_result(request) {
            return status;
        }
        if self
            .results
            .iter()
            .any(|(earlier, _)| earlier.id == request.id && Some(*earlier) != self.old_payment)
        {
            return Status::IdExists;
        }
        let amount = request.amount(self.balances[request.payer]);
        let mut status = Status::ExceedsCredits;
        if amount <= self.balances[request.payer] {
            for account in request.accounts() {
                self.balances[account] += request.change(account, amount);
            }
            status = Status::Paid(amount);
        }
        self.results.push((request, status));
        status
    }
}

pub(crate) fn is_serializable(scenario: &Scenario, seen: &[Observation], balances: [i8; ACCOUNTS]) -> bool {
    let mut book =
        Book { balances: scenario.balances, results: Vec::new(), old_payment: scenario.old_payment() };
    if let Some(payment) = book.old_payment {
        book.execute(payment);
    }
    can_complete(&book, 0, seen, balances)
}

/// Whether the order that has led to `book`, with one bit in `done` for each request, can be completed.
fn can_complete(book: &Book, done: u8, seen: &[Observation], balances: [i8; ACCOUNTS]) -> bool {
    let mut remaining = seen.iter().enumerate().filter(|(index, _)| done & (1 << index) == 0);
    if book.balances == balances && remaining.clone().all(|(_, next)| next.reply.is_none()) {
        return true;
    }
    remaining.any(|(index, next)| {
        if !next.has_started || next.predecessors & !done != 0 {
            return false;
        }
        let mut book = book.clone();
        let agrees = if next.reply == Some(Status::IdReserved) {
            book.first_result(next.request).is_none() && has_rival(index, seen)
        } else {
            let status = book.execute(next.request);
            next.reply.is_none_or(|reply| reply == status)
        };
        agrees && can_complete(&book, done | (1 << index), seen, balances)
    })
}

/// Whether another payer had submitted a request's id before the request was answered.
fn has_rival(index: usize, seen: &[Observation]) -> bool {
    let request = seen[index].request;
    let mut earlier = seen.iter().filter(|other| other.has_started && other.predecessors & (1 << index) == 0);
    earlier.any(|other| other.request.id == request.id && other.request.payer != request.payer)
}
