//! The ids of loans, receivables and credit decisions that a shard's leader is about to append to its log.
//! They must be unique in the cluster, so other shards query them; the protocol is in
//! `node/router/unique_ids.rs`.
//!
//! **Invariant.** An id is announced from before the other shards are queried until its command is applied or
//! this node loses leadership. Announcements exist only in the leader's memory.

use crate::entry_batch::PackedCommand;
use crate::shard::kind;
use fen_book::Book;
use fen_book::agreement::command::{AgreementAction, AgreementCommand, AgreementOrder};
use fen_book::agreement::lending::DecidedLoan;
use fen_book::loan::command::LoanCommand;
use fen_book::loan::order::{LoanAction, LoanOrder};
use fen_book::receivables::order::ReceivableAction;
use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

/// The kind of entity that an id identifies.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(crate) enum IdKind {
    Loan,
    Receivable,
    Decision,
}

/// A new id with its kind.
pub(crate) type NewId = (IdKind, u128);

impl IdKind {
    /// Returns whether a book has an entity with this id, or had one until its customer moved to another
    /// shard.
    pub(crate) fn exists_in(self, book: &Book, id: u128) -> bool {
        match self {
            Self::Loan => book.loans().whose(id, book.accounts()).is_some(),
            Self::Receivable => book.receivables().debtor_of(id).is_some(),
            Self::Decision => book.decisions().get(id).is_some(),
        }
    }
}

/// A shard's most restrictive state among a set of ids. It is sent between nodes as this one byte.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[repr(u8)]
pub(crate) enum IdState {
    Free = 0,
    /// The shard's leader is about to use the id, but may still release it.
    Announced = 1,
    Taken = 2,
}

impl IdState {
    pub(crate) fn decode(response: &[u8]) -> Option<Self> {
        [Self::Free, Self::Announced, Self::Taken].into_iter().find(|state| response == [*state as u8])
    }
}

/// Returns the id of the loan that a command creates if it does not exist yet.
pub(crate) fn opened_loan(order: &LoanOrder) -> Option<u128> {
    matches!(order.act, LoanAction::OpenLine(_) | LoanAction::Disburse(_)).then_some(order.loan_id)
}

/// Returns the id of the receivable that a command confirms.
pub(crate) fn confirmed_receivable(order: &AgreementOrder) -> Option<u128> {
    let AgreementAction::Receivable(receivable) = &order.act else { return None };
    matches!(receivable.act, ReceivableAction::Confirm { .. }).then_some(receivable.receivable_id)
}

/// Returns the id of the decision that a command records.
pub(crate) fn recorded_decision(order: &AgreementOrder) -> Option<u128> {
    let AgreementAction::Decide(decision) = &order.act else { return None };
    Some(decision.id)
}

/// Returns the ids that a command may create.
pub(crate) fn created_by(command: &PackedCommand) -> Vec<NewId> {
    let loan = |order: &LoanOrder| opened_loan(order).map(|id| (IdKind::Loan, id));
    let from_agreement = |order: &AgreementOrder| {
        let receivable = confirmed_receivable(order).map(|id| (IdKind::Receivable, id));
        receivable.or(recorded_decision(order).map(|id| (IdKind::Decision, id)))
    };
    let decided_loan = |decided_loan: &DecidedLoan| {
        loan(&decided_loan.order).into_iter().chain([(IdKind::Decision, decided_loan.decision.id)])
    };
    match command.kind {
        kind::LOANS => match LoanCommand::decode(&command.body) {
            Ok(LoanCommand::Orders(orders)) => orders.iter().filter_map(loan).collect(),
            Ok(LoanCommand::PutProduct(_) | LoanCommand::DayEnd { .. }) | Err(_) => Vec::new(),
        },
        kind::AGREEMENTS => match AgreementCommand::decode(&command.body) {
            Ok(AgreementCommand::Orders(orders)) => orders.iter().filter_map(from_agreement).collect(),
            Ok(AgreementCommand::Lend(loans)) => loans.iter().flat_map(decided_loan).collect(),
            Ok(AgreementCommand::PutProduct(_)) | Err(_) => Vec::new(),
        },
        _other => Vec::new(),
    }
}

/// The reference-counted ids announced on one shard. Cheap to clone.
#[derive(Clone, Default)]
pub(crate) struct AnnouncedIds(Arc<Mutex<BTreeMap<NewId, usize>>>);

/// A guard that keeps ids announced until it is dropped.
pub(crate) struct Announcement {
    announced: AnnouncedIds,
    ids: Vec<NewId>,
}

impl AnnouncedIds {
    fn locked(&self) -> MutexGuard<'_, BTreeMap<NewId, usize>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(crate) fn announce(&self, ids: Vec<NewId>) -> Announcement {
        let mut announced = self.locked();
        for id in &ids {
            *announced.entry(*id).or_default() += 1;
        }
        Announcement { announced: self.clone(), ids }
    }

    pub(crate) fn contains_any(&self, id_kind: IdKind, ids: &[u128]) -> bool {
        let announced = self.locked();
        ids.iter().any(|id| announced.contains_key(&(id_kind, *id)))
    }
}

impl Drop for Announcement {
    fn drop(&mut self) {
        let mut announced = self.announced.locked();
        for id in &self.ids {
            if let Entry::Occupied(mut count) = announced.entry(*id) {
                *count.get_mut() -= 1;
                if *count.get() == 0 {
                    count.remove();
                }
            }
        }
    }
}
