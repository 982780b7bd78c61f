//! The ids of loans, receivables and credit decisions that a shard's leader is about to append to its log.
//! They must be unique in the cluster, so other shards query them; the protocol is in
//! `node/router/id_claims.rs`.
//!
//! **Invariant.** An id is announced from before any other shard is contacted until its command is applied or
//! this node loses leadership. Announcements exist only in the leader's memory, so each is valid for one term.

use crate::kind;
use fen_book::agreement::command::{AgreementAction, AgreementCommand, AgreementOperation};
use fen_book::agreement::lending::DecidedLoan;
use fen_book::home::{Home, Slot, home};
use fen_book::loan::command::LoanCommand;
use fen_book::loan::order::LoanOperation;
use fen_book::microfinance::MicrofinanceAction;
use fen_book::receivables::order::ReceivableAction;
use fen_book::{AccountId, Book, BusinessDate, EVENTS_MAX, LoanNumber};
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::ops::RangeInclusive;
use std::sync::Arc;

/// The kind of entity that an id identifies.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub enum IdKind {
    /// The id of a loan.
    Loan,
    /// The id of a receivable.
    Receivable,
    /// The id of a credit decision.
    CreditDecision,
}

/// The number of the customer that an object belongs to: the borrower, the debtor or the applicant.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct OwningCustomer(pub u64);

impl OwningCustomer {
    /// The owner of objects without a customer account, which are on the first shard.
    pub const BANK: Self = Self(0);

    /// Returns the owner of an account.
    pub fn from_account(account: AccountId) -> Self {
        let Home::Slot(_) = home(account) else { return Self::BANK };
        let id = account.get();
        Self(u64::try_from(id).or_else(|_| u64::try_from(id >> 64)).expect("half of 128 bits is 64"))
    }

    /// Returns the customer's slot, or `None` for the bank.
    pub fn slot(self) -> Option<Slot> {
        home(AccountId::new(u128::from(self.0))).slot()
    }

    /// Returns whether no split can separate the two owners.
    pub fn shares_slot(self, other: Self) -> bool {
        self.slot() == other.slot()
    }
}

/// Returns an id's home slot, which is that of an account with the same id. If such an account has no slot, the
/// lower half of the id determines it. This function must never change.
pub fn home_slot_of_id(id: u128) -> Slot {
    let slot_of = |id| OwningCustomer::from_account(AccountId::new(id)).slot();
    slot_of(id)
        .or_else(|| slot_of((id & u128::from(u64::MAX)).max(1)))
        .expect("a short nonzero id has a slot")
}

/// An id with its kind and the owner of its object.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct IdWithOwner {
    /// The kind of object.
    pub kind: IdKind,
    /// The object's id.
    pub id: u128,
    /// The customer who owns the object.
    pub owner: OwningCustomer,
}

impl IdKind {
    /// Returns the account of the object with this id, even if its customer has moved to another shard.
    pub(crate) fn account_of_object(self, book: &Book, id: u128) -> Option<AccountId> {
        match self {
            Self::Loan => book.borrower_of(LoanNumber(id)),
            Self::Receivable => book.receivables().debtor_of(id),
            Self::CreditDecision => book.decisions().get(id).map(|decision| decision.account_id),
        }
    }

    /// Returns whether a book has an object with this id, or had one until its customer moved to another
    /// shard.
    pub fn is_known_to_book(self, book: &Book, id: u128) -> bool {
        self.account_of_object(book, id).is_some()
    }

    /// Returns the id at a position in a book's table of this kind, or `None` after the last one. Takings loans are not in
    /// the table of loans.
    pub(crate) fn id_at(self, book: &Book, position: usize) -> Option<u128> {
        match self {
            Self::Loan => book.loans().id_at(position).map(LoanNumber::get),
            Self::Receivable => book.receivables().claim_id_at(position),
            Self::CreditDecision => book.decisions().id_at(position),
        }
    }
}

/// Returns the id of the loan that a command creates if it does not exist yet.
pub fn opened_loan_id(order: &LoanOperation) -> Option<u128> {
    order.act.opening().is_some().then_some(order.loan_id.get())
}

/// Returns the id of the receivable that a command confirms.
pub fn confirmed_receivable_id(order: &AgreementOperation) -> Option<u128> {
    let AgreementAction::Receivable(receivable) = &order.act else { return None };
    matches!(receivable.act, ReceivableAction::Confirm { .. }).then_some(receivable.receivable_id)
}

/// Returns the id of the decision that a command records.
pub fn recorded_decision_id(order: &AgreementOperation) -> Option<u128> {
    let AgreementAction::Decide(decision) = &order.act else { return None };
    Some(decision.id)
}

/// Returns the loan that an event may create.
pub fn id_created_by_loan_event(order: &LoanOperation) -> Option<IdWithOwner> {
    let id = opened_loan_id(order)?;
    Some(IdWithOwner { kind: IdKind::Loan, id, owner: OwningCustomer::from_account(order.act.account()?) })
}

/// Returns the receivable, takings loan or decision that an operation may create.
pub fn id_created_by_agreement(order: &AgreementOperation) -> Option<IdWithOwner> {
    let receivable = confirmed_receivable_id(order).map(|id| (IdKind::Receivable, id));
    let loan = order
        .act
        .as_microfinance()
        .and_then(MicrofinanceAction::new_loan_id)
        .map(|id| (IdKind::Loan, id.get()));
    let (kind, id) =
        receivable.or(loan).or(recorded_decision_id(order).map(|id| (IdKind::CreditDecision, id)))?;
    Some(IdWithOwner { kind, id, owner: OwningCustomer::from_account(order.account_id) })
}

/// Returns the decision and the loan that a decided loan may create.
pub fn ids_created_by_decided_loan(loan: &DecidedLoan) -> Vec<IdWithOwner> {
    let decision = IdWithOwner {
        kind: IdKind::CreditDecision,
        id: loan.decision.id,
        owner: OwningCustomer::from_account(loan.account_id()),
    };
    id_created_by_loan_event(&loan.order).into_iter().chain([decision]).collect()
}

/// Returns the objects that a command may create.
pub fn ids_created_by_command(command_kind: u16, body: &[u8]) -> Vec<IdWithOwner> {
    match command_kind {
        kind::LOANS => match LoanCommand::decode(body) {
            Ok(LoanCommand::Orders(orders)) => orders.iter().filter_map(id_created_by_loan_event).collect(),
            Ok(LoanCommand::PutProduct(_) | LoanCommand::DayEnd { .. }) | Err(_) => Vec::new(),
        },
        kind::START_TRANSACTIONS | kind::TRANSACTION_STEPS => crate::transaction::decided_loan_events(body)
            .iter()
            .filter_map(id_created_by_loan_event)
            .collect(),
        kind::AGREEMENTS => match AgreementCommand::decode(body) {
            Ok(AgreementCommand::Orders(orders)) => {
                orders.iter().filter_map(id_created_by_agreement).collect()
            }
            Ok(AgreementCommand::Lend(loans)) => loans.iter().flat_map(ids_created_by_decided_loan).collect(),
            Ok(AgreementCommand::PutProduct(_)) | Err(_) => Vec::new(),
        },
        _other => Vec::new(),
    }
}

/// Returns the first loans into which a day-end through this date may convert receivables.
pub fn ids_created_by_day_end(book: &Book, through: BusinessDate) -> Vec<IdWithOwner> {
    let loan = |(id, debtor): (LoanNumber, _)| IdWithOwner {
        kind: IdKind::Loan,
        id: id.get(),
        owner: OwningCustomer::from_account(debtor),
    };
    book.convertible_receivables(through).take(EVENTS_MAX).map(loan).collect()
}

/// The reference-counted ids announced on one shard. Cheap to clone.
#[derive(Clone, Default)]
pub struct PendingCreationIds {
    reference_counts_by_id: Arc<Mutex<BTreeMap<IdWithOwner, usize>>>,
}

/// A guard that keeps ids announced until it is dropped.
pub struct IdAnnouncementGuard {
    announced_id_registry: PendingCreationIds,
    ids: Vec<IdWithOwner>,
    term: u64,
}

impl IdAnnouncementGuard {
    /// Returns the only Raft term in which the command may be logged. The leader of a later term may confirm that
    /// the ids are unused, after which another shard can take them.
    pub(crate) fn term(&self) -> u64 {
        self.term
    }
}

impl PendingCreationIds {
    /// Announces ids on the leader of this term.
    pub fn announce(&self, ids: &[IdWithOwner], term: u64) -> IdAnnouncementGuard {
        let mut announced = self.reference_counts_by_id.lock();
        for id in ids {
            *announced.entry(*id).or_default() += 1;
        }
        IdAnnouncementGuard { announced_id_registry: self.clone(), ids: ids.to_vec(), term }
    }

    /// Returns whether an id is announced for its owner's slot.
    pub(crate) fn contains(&self, object: &IdWithOwner) -> bool {
        let announced = self.reference_counts_by_id.lock();
        announced
            .range(all_owners_range(object.kind, object.id))
            .any(|(other, _)| other.owner.shares_slot(object.owner))
    }
}

fn all_owners_range(kind: IdKind, id: u128) -> RangeInclusive<IdWithOwner> {
    IdWithOwner { kind, id, owner: OwningCustomer(0) }..=IdWithOwner {
        kind,
        id,
        owner: OwningCustomer(u64::MAX),
    }
}

impl Drop for IdAnnouncementGuard {
    fn drop(&mut self) {
        let mut announced = self.announced_id_registry.reference_counts_by_id.lock();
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
