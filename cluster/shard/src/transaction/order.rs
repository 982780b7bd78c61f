//! Keeps the order of a batch whose chains run at the same time.
//!
//! Credits commute. Debits that a shard gets in the first round keep their order, because they arrive in one command. Any
//! other two uses of a customer or an id need one chain to finish before the other starts.
//!
//! A loan event's account is checked in the first round, and its shard makes it wait if a claim affects it. So only the loan
//! keeps two loan events apart, if one of them is decided in the second round.

use super::{PlacedTransfer, TRANSACTION_EVENTS_MAX, Transaction};
use fen_book::home::{Home, customer_id_of, home};
use fen_book::reversal::reversed_payment_id;
use fen_book::{AccountId, LoanNumber, TransferId};
use std::collections::{BTreeMap, BTreeSet};

/// What two events can have in common.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Subject {
    Customer(u128),
    Id(TransferId),
    Loan(LoanNumber),
}

/// Two chains can run together if they use each common subject in the same way, other than `Exclusive`.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Use {
    Credit,
    FirstRound,
    Exclusive,
}

pub(crate) fn customer_of(account: AccountId) -> Option<Subject> {
    (home(account) != Home::Everywhere).then(|| Subject::Customer(customer_id_of(account)))
}

fn uses_of(transaction: &Transaction) -> BTreeMap<Subject, Use> {
    if let Some(loan) = &transaction.loan {
        let (event, loan_use) =
            (&loan.operation, if loan.party.is_some() { Use::Exclusive } else { Use::FirstRound });
        let ids = [event.id].into_iter().chain(event.act.referenced_event_id().filter(|id| *id != 0));
        let ids = ids.map(|id| (Subject::Id(TransferId::new(id)), Use::Exclusive));
        return ids.chain([(Subject::Loan(event.loan_id), loan_use)]).collect();
    }
    let (mut uses, has_claims) = (BTreeMap::new(), transaction.has_claims());
    for PlacedTransfer { transfer, payer_shard, .. } in &transaction.events {
        let is_late = has_claims && *payer_shard == transaction.decider;
        let subjects = [
            (customer_of(transfer.debit_account_id), if is_late { Use::Exclusive } else { Use::FirstRound }),
            (customer_of(transfer.credit_account_id), Use::Credit),
            (Some(Subject::Id(transfer.id)), Use::Exclusive),
            (reversed_payment_id(transfer).map(Subject::Id), Use::Exclusive),
        ];
        for (subject, new) in subjects.into_iter().filter_map(|(subject, new)| Some((subject?, new))) {
            let known = uses.entry(subject).or_insert(new);
            *known = if *known == new { new } else { Use::Exclusive };
        }
    }
    uses
}

/// Returns how many of the first transactions can run together. That is at least one.
pub(crate) fn independent_prefix(transactions: &[Transaction]) -> usize {
    let (mut all, mut event_count) = (BTreeMap::new(), 0);
    let is_independent = |transaction: &&Transaction| {
        event_count += transaction.weight();
        let commutes =
            |(subject, new)| all.insert(subject, new).is_none_or(|old| old == new && new != Use::Exclusive);
        event_count <= TRANSACTION_EVENTS_MAX
            && transaction.events.iter().all(PlacedTransfer::is_plain)
            && transaction.loan.as_ref().is_none_or(|loan| !loan.operation.loan_id.is_zero())
            && uses_of(transaction).into_iter().all(commutes)
    };
    transactions.iter().take_while(is_independent).count().max(1)
}

/// Returns the shard that is best left without a claim. An account that passes money on would have all its debits reserved
/// before its credits arrive. Otherwise the payees decide, so that a merchant's incoming payments leave no claim.
pub(super) fn best_decider(events: &[PlacedTransfer]) -> Option<u32> {
    let (mut credited, mut paying_shards) = (BTreeSet::new(), BTreeSet::new());
    for event in events {
        if let Some(payer) = customer_of(event.transfer.debit_account_id) {
            if credited.contains(&payer) {
                return Some(event.payer_shard);
            }
            paying_shards.insert(event.payer_shard);
        }
        credited.extend(customer_of(event.transfer.credit_account_id));
    }
    events.iter().map(|event| event.payee_shard).min_by_key(|shard| paying_shards.contains(shard))
}
