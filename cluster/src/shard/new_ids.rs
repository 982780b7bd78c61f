//! Ids of loans, receivables and credit decisions that a shard's leader is about to put into its log. They are unique in the cluster, so other shards ask about
//! them: `node/router/unique_ids.rs` has the protocol.
//!
//! **Invariant.** An id is announced from before other shards are asked until its command is applied, or this node leads no more. Announcements are
//! in the leader's memory alone.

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

/// What an id names.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(crate) enum IdKind {
    Loan,
    Receivable,
    Decision,
}

/// An id, and what it is to name.
pub(crate) type NewId = (IdKind, u128);

impl IdKind {
    /// Whether a book has one of this id, or had it until its customer went to another shard.
    pub(crate) fn exists_in(self, book: &Book, id: u128) -> bool {
        match self {
            Self::Loan => book.loans().whose(id, book.accounts()).is_some(),
            Self::Receivable => book.receivables().debtor_of(id).is_some(),
            Self::Decision => book.decisions().get(id).is_some(),
        }
    }
}

/// What a shard says of some ids: the worst that holds for one of them. Between nodes it is this one byte.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[repr(u8)]
pub(crate) enum IdState {
    Free = 0,
    /// Its leader is about to take it, and may yet give it up.
    Announced = 1,
    Taken = 2,
}

impl IdState {
    pub(crate) fn decode(response: &[u8]) -> Option<Self> {
        [Self::Free, Self::Announced, Self::Taken].into_iter().find(|state| response == [*state as u8])
    }
}

/// The id of the loan that an order makes, unless that is there already.
pub(crate) fn opened_loan(order: &LoanOrder) -> Option<u128> {
    matches!(order.act, LoanAction::OpenLine(_) | LoanAction::Disburse(_)).then_some(order.loan_id)
}

/// The id of the receivable that an order confirms.
pub(crate) fn confirmed_receivable(order: &AgreementOrder) -> Option<u128> {
    let AgreementAction::Receivable(receivable) = &order.act else { return None };
    matches!(receivable.act, ReceivableAction::Confirm { .. }).then_some(receivable.receivable_id)
}

/// The id of the decision that an order records.
pub(crate) fn recorded_decision(order: &AgreementOrder) -> Option<u128> {
    let AgreementAction::Decide(decision) = &order.act else { return None };
    Some(decision.id)
}

/// What a command may make.
pub(crate) fn created_by(command: &PackedCommand) -> Vec<NewId> {
    let loan = |order: &LoanOrder| opened_loan(order).map(|id| (IdKind::Loan, id));
    let from_agreement = |order: &AgreementOrder| {
        let receivable = confirmed_receivable(order).map(|id| (IdKind::Receivable, id));
        receivable.or(recorded_decision(order).map(|id| (IdKind::Decision, id)))
    };
    let decided_loan =
        |decided_loan: &DecidedLoan| loan(&decided_loan.order).into_iter().chain([(IdKind::Decision, decided_loan.decision.id)]);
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

/// The ids that are announced on one shard, each with how often. Cheap to clone.
#[derive(Clone, Default)]
pub(crate) struct AnnouncedIds(Arc<Mutex<BTreeMap<NewId, usize>>>);

/// Keeps ids announced until it is dropped.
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
