//! Applies the sides of a [loan event](crate::transaction::loan_event), and decides which loan events must wait for a claim.

use super::waiting::is_spending_limit;
use super::{ClearingAccounts, ShardLedger};
use crate::error::ledger_io_error;
use crate::transaction::loan_event::LoanEvent;
use crate::transaction::{Rejection, Transaction, Verdict};
use fen_book::loan::LoanPayment;
use fen_book::loan::command::TIMESTAMPS_PER_EVENT;
use fen_book::loan::order::{ALL_AMOUNTS_DUE, LoanOperation};
use fen_book::loan::status::LoanStatus;
use fen_book::remote_account::{AccountStanding, LoanSideResult, RemoteAccount};
use fen_book::side::SideAction;
use fen_book::{AccountId, Amount, Command, CrossShardFacts, Transfer, TransferFlags, TransferId};
use std::collections::BTreeMap;
use std::io;

fn legs_of(transaction: &Transaction) -> Vec<Transfer> {
    transaction.events.iter().map(|event| event.transfer).collect()
}

fn repays_amount_due(operation: &LoanOperation) -> bool {
    operation.act.amount() == Some(ALL_AMOUNTS_DUE)
}

impl ShardLedger {
    /// Returns the standing of a loan event's party, if it is on this shard. A claim keeps the standing that it was made with.
    pub(super) fn standing_of_party(&self, transaction: &Transaction) -> io::Result<Option<AccountStanding>> {
        let Some(loan) = &transaction.loan else { return Ok(None) };
        let Some(party) = loan.party_on(self.shard_number) else { return Ok(None) };
        if let Some(claimed) = self.claims.transaction(transaction.attempt) {
            return Ok(claimed.loan.as_ref().and_then(|loan| loan.standing));
        }
        let payment = LoanPayment::of_legs(party.account, &legs_of(transaction));
        let standing = self.storage.book().account_standing(&loan.operation, &payment);
        self.with_used_ids(standing, transaction).map(Some)
    }

    /// Makes a standing reject legs whose id is used on this shard.
    fn with_used_ids(
        &self,
        mut standing: AccountStanding,
        transaction: &Transaction,
    ) -> io::Result<AccountStanding> {
        for event in &transaction.events {
            if let Some(record) = self.find_transfer_record(event.transfer.id)? {
                standing.reject_used_id(&record);
                break;
            }
        }
        Ok(standing)
    }

    /// Returns whether this shard has the party, whose funds may make the loan's shard ask for less than the legs.
    pub(super) fn may_collect_part(&self, transaction: &Transaction) -> bool {
        let Some(loan) = &transaction.loan else { return false };
        loan.party_on(self.shard_number).zip(loan.standing).is_some_and(|(party, standing)| {
            let due = LoanPayment::of_legs(party.account, &legs_of(transaction)).amount;
            repays_amount_due(&loan.operation) && !standing.spendable.is_zero() && standing.spendable < due
        })
    }

    /// Takes an action on this shard's side of a loan event, unless it must wait.
    pub(super) fn try_loan_side(
        &mut self,
        now_ns: u64,
        (transaction, loan): (&Transaction, &LoanEvent),
        action: SideAction,
    ) -> io::Result<Verdict> {
        let (pendings, legs) = (self.storage.book().pendings(), legs_of(transaction));
        let is_undecided = |id| pendings.get(id).is_some_and(|pending| !pending.is_recorded());
        let mut ids = legs.iter().map(|leg| leg.id).chain([TransferId::new(loan.operation.id)]);
        let party = loan.party_on(self.shard_number).zip(loan.standing);
        let waits = ids.any(is_undecided)
            || match party {
                Some((party, standing)) => {
                    let payment = LoanPayment::of_legs(party.account, &legs);
                    self.depends_on_claims(&loan.operation, &payment, &standing)
                }
                None => {
                    loan.party.is_none() && self.loan_events_must_wait(std::slice::from_ref(&loan.operation))
                }
            };
        if waits && action != SideAction::Check {
            return Ok(Verdict::Waits);
        }
        if party.is_some_and(|(_, standing)| action != SideAction::Claim || !standing.accepts(&legs)) {
            return Ok(Verdict::Aborted);
        }
        self.apply_loan_side(now_ns, (transaction, loan), action)
    }

    /// Passes this shard's side of a loan event to the book.
    pub(super) fn apply_loan_side(
        &mut self,
        now_ns: u64,
        (transaction, loan): (&Transaction, &LoanEvent),
        action: SideAction,
    ) -> io::Result<Verdict> {
        let (is_party, side) = (loan.party_on(self.shard_number).is_some(), (action, &loan.operation));
        let mut clearing = ClearingAccounts::default();
        if let Some((leg, account)) =
            transaction.events.first().and_then(|leg| Some((leg, leg.clearing_account()?)))
        {
            clearing.add(account, leg.transfer.ledger);
        }
        self.open_missing_clearing_accounts(now_ns, &clearing)?;
        let standing = match loan.standing {
            Some(standing) if !is_party => Some(self.with_used_ids(standing, transaction)?),
            standing => standing,
        };
        let legs: Vec<Transfer> = transaction.side(self.shard_number).map(|(_, leg)| leg).collect();
        let timestamp_count = if is_party {
            legs.len()
        } else {
            usize::try_from(TIMESTAMPS_PER_EVENT).map_err(io::Error::other)?
        };
        let facts = &CrossShardFacts {
            allows_steps: true,
            chain_amounts: Some(BTreeMap::new()),
            remote_account: loan.party.map(|party| RemoteAccount { id: party.account, standing, legs }),
            remote_usage: loan.remote_usage.clone(),
            ..CrossShardFacts::default()
        };
        let (_, last) = self.next_index_and_timestamp(now_ns, timestamp_count)?;
        let result = self.storage.apply_side(&Command::Loans(&loan.to_command()), facts, |book, prefetch| {
            if is_party {
                book.apply_account_side(side, last, prefetch, facts);
                return None;
            }
            Some(book.apply_loan_side(side, last, prefetch, facts))
        });
        Ok(match result.map_err(ledger_io_error)? {
            Some(LoanSideResult::Legs(legs)) => {
                Verdict::Legs(legs.into_iter().map(|leg| zerocopy::transmute!(leg)).collect())
            }
            Some(LoanSideResult::Decided(outcome)) if outcome.status != LoanStatus::Created => {
                let (status, timestamp) = (outcome.status.number(), outcome.timestamp.get());
                Verdict::Rejected(Rejection { event: 0, status, timestamp, account_ledger: 0 })
            }
            Some(LoanSideResult::Decided(_)) | None => Verdict::Passed,
        })
    }

    /// Returns whether a loan event's payment might have another result once the open claims are resolved.
    fn depends_on_claims(
        &self,
        operation: &LoanOperation,
        payment: &LoanPayment,
        standing: &AccountStanding,
    ) -> bool {
        if !self.claims.concerns(payment.account) {
            return false;
        }
        let Some(funds) = self.funds_of_any_account(payment.account) else { return false };
        if repays_amount_due(operation) && !funds.end().is_zero() && *funds.start() <= payment.amount {
            return true;
        }
        match standing.rejection() {
            Some(LoanStatus::ExceedsCredits) => payment.amount <= *funds.end(),
            Some(LoanStatus::Payment(status)) => is_spending_limit(status),
            status => status == Some(LoanStatus::ExceedsDebits),
        }
    }

    /// Returns whether one of these events, whose accounts are on this shard, names a claimed id or depends on a claim.
    pub(super) fn loan_events_must_wait(&self, operations: &[LoanOperation]) -> bool {
        let book = self.storage.book();
        let mut debits: BTreeMap<AccountId, Amount> = BTreeMap::new();
        let must_wait = |operation: &LoanOperation| {
            let claim = book.pendings().get(TransferId::new(operation.id));
            let payment =
                book.requested_loan_payment(operation).filter(|one| self.claims.concerns(one.account));
            claim.is_some_and(|claim| claim.transfer.flags == TransferFlags::CLAIMED)
                || payment.is_some_and(|payment| {
                    (payment.is_debit
                        && self.may_need_claimed_funds(payment.account, payment.amount, &mut debits))
                        || self.depends_on_claims(
                            operation,
                            &payment,
                            &book.account_standing(operation, &payment),
                        )
                })
        };
        !self.claims.is_empty() && operations.iter().any(must_wait)
    }
}
