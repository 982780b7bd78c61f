//! Decides whether a shard involved in a split may accept a command. It may not if the command concerns a
//! customer that the other shard serves or is about to serve. The caller gets `Busy` and retries, by which
//! time the cluster directory has published the new routing to every node.

use super::{ShardLedger, invalid_entry_error};
use crate::command_subjects::is_consent_copy;
use crate::cross_shard_transfer::steps::{self, LegEnd};
use crate::error::CommandRecordsError;
use crate::kind;
use crate::slot_ownership::SlotOwnership;
use fen_book::agreement::command::{AgreementAction, AgreementCommand, AgreementOperation};
use fen_book::clearing::{Step, step_id};
use fen_book::home::{Home, SlotRoute, home, slot_route};
use fen_book::loan::command::LoanCommand;
use fen_book::loan::order::LoanOperation;
use fen_book::reversal::reversed_bank_payment_id;
use fen_book::{Account, AccountId, AccountOpening, ChainEnd, LimitChange, Transfer, TransferId};
use std::io;

/// Admission checks for a shard that may hold another shard's customers.
struct SlotAdmissionCheck<'a> {
    ledger: &'a ShardLedger,
    slot_ownership: &'a SlotOwnership,
}

impl ShardLedger {
    /// Returns whether this shard serves every customer that a command concerns.
    pub(super) fn serves_all_customers(&self, number: u16, body: &[u8]) -> io::Result<bool> {
        let Some(slot_ownership) = &self.slot_ownership else { return Ok(true) };
        if slot_ownership.shard != self.shard_number {
            return Ok(false);
        }
        let guard = SlotAdmissionCheck { ledger: self, slot_ownership };
        Ok(guard.serves_all_customers(number, body).map_err(invalid_entry_error)?
            && (slot_ownership.departing_customers.is_none()
                || !self.resolves_unknown_reservation(number, body)?))
    }

    /// Returns whether this shard serves an event's loan, and its account unless that is known to be remote.
    pub(super) fn serves_loan_event(&self, order: &LoanOperation, is_account_remote: bool) -> bool {
        self.slot_ownership.as_ref().is_none_or(|slot_ownership| {
            let guard = SlotAdmissionCheck { ledger: self, slot_ownership };
            slot_ownership.shard == self.shard_number
                && guard.admits_loan(order)
                && (is_account_remote || guard.admits_loan_account(order))
        })
    }

    /// Returns whether a command posts or voids an unknown reservation without naming its customer. The rejection
    /// burns the event's id, which the new shard's copy must not miss: the reservation may be created there later.
    fn resolves_unknown_reservation(&self, number: u16, body: &[u8]) -> io::Result<bool> {
        if !self.storage.book().behaviour().burns_ids_of_rejected_posts() {
            return Ok(false);
        }
        let pending_ids: Vec<TransferId> = match number {
            kind::CREATE_TRANSFERS | kind::CREATE_TRANSFERS_WITH_BALANCES | kind::RESERVE_ON_SOURCE => {
                let events: &[Transfer] = steps::borrow_aligned_records(body).map_err(invalid_entry_error)?;
                let unrouted = events.iter().filter(|event| slot_route(event) == SlotRoute::WithPending);
                unrouted.map(|event| event.pending_id).collect()
            }
            kind::END_CHAINS => {
                let ends: &[ChainEnd] = steps::borrow_aligned_records(body).map_err(invalid_entry_error)?;
                ends.iter().map(|end| end.pending_id).collect()
            }
            _other => Vec::new(),
        };
        for id in pending_ids {
            if self.storage.book().pendings().get(id).is_none() && self.find_transfer_record(id)?.is_none() {
                return Ok(true);
            }
        }
        Ok(false)
    }
}

/// Returns whether an account that all shards share pays a customer of another shard. Only the recovery of a lost shard
/// builds such a transfer, with a suspense account in the payer's place.
fn is_paid_from_suspense(event: &Transfer) -> bool {
    home(event.debit_account_id) == Home::Everywhere && steps::unmark_cross_shard(event).is_some()
}

impl SlotAdmissionCheck<'_> {
    fn serves_all_customers(&self, number: u16, body: &[u8]) -> Result<bool, CommandRecordsError> {
        Ok(match number {
            kind::CREATE_ACCOUNTS => steps::borrow_aligned_records::<Account>(body)?
                .iter()
                .all(|account| self.admits_account_opening(account.id)),
            kind::OPEN_ACCOUNTS => {
                steps::borrow_aligned_records::<AccountOpening>(body)?.iter().all(|opening| {
                    self.admits_account_opening(opening.account.id)
                        && self.slot_ownership.accepts_writes(opening.contra_account_id)
                })
            }
            kind::SET_LIMITS => steps::borrow_aligned_records::<LimitChange>(body)?
                .iter()
                .all(|change| self.admits_limit_change(change.account_id)),
            kind::CREATE_TRANSFERS | kind::CREATE_TRANSFERS_WITH_BALANCES => {
                steps::borrow_aligned_records::<Transfer>(body)?
                    .iter()
                    .all(|event| self.admits_transfer(event))
            }
            kind::RESERVE_ON_SOURCE => steps::borrow_aligned_records::<Transfer>(body)?
                .iter()
                .all(|event| self.admits_transfer(event) || is_paid_from_suspense(event)),
            kind::END_CHAINS => steps::borrow_aligned_records::<ChainEnd>(body)?
                .iter()
                .all(|end| self.owns_reservation_chain(end.pending_id)),
            kind::LOANS => match LoanCommand::decode(body) {
                Ok(LoanCommand::PutProduct(_) | LoanCommand::DayEnd { .. }) => {
                    self.slot_ownership.departing_customers.is_none()
                }
                Ok(LoanCommand::Orders(orders)) => {
                    orders.iter().all(|order| self.admits_loan(order) && self.admits_loan_account(order))
                }
                // An undecodable command has no effect on any shard.
                Err(_) => true,
            },
            kind::AGREEMENTS => match AgreementCommand::decode(body) {
                Ok(AgreementCommand::PutProduct(_)) => self.slot_ownership.departing_customers.is_none(),
                Ok(AgreementCommand::Orders(orders)) => {
                    orders.iter().all(|order| self.admits_agreement(order))
                }
                Ok(AgreementCommand::Lend(loans)) => loans.iter().all(|loan| {
                    self.slot_ownership.accepts_writes(loan.account_id()) && self.admits_loan(&loan.order)
                }),
                Err(_) => true,
            },
            kind::APPLY_LEG_ON_TARGET | kind::ABANDON_LEG_ON_TARGET => {
                let (_, legs) = steps::decode_step::<Transfer>(body)?;
                legs.iter().all(|leg| self.slot_ownership.accepts_writes(leg.credit_account_id))
            }
            kind::END_LEG_ON_TARGET => {
                let (_, ends) = steps::decode_step::<LegEnd>(body)?;
                ends.iter().all(|end| self.owns_pending_transfer(step_id(end.transfer_id, Step::Leg)))
            }
            // Time advances for all customers, and the other cross-shard steps check the state that they
            // find.
            _other => true,
        })
    }

    fn admits_agreement(&self, order: &AgreementOperation) -> bool {
        let AgreementAction::Receivable(claim) = &order.act else {
            // The new shard's copy must not miss a change to a guarantor's account or to a cover policy, a
            // withdrawn consent, or a change that applies to the whole bank or to one of its own accounts.
            let behaviour = self.ledger.storage.book().behaviour();
            let is_for_all_shards = (order.act.is_bank_wide() || home(order.account_id) == Home::Everywhere)
                && behaviour.divides_restrictions_of_bank_accounts();
            let is_copy = is_consent_copy(order) && behaviour.copies_consent_withdrawals();
            let is_splitting = (order.act.as_microfinance().is_some() || is_copy || is_for_all_shards)
                && self.slot_ownership.departing_customers.is_some();
            return !is_splitting && self.slot_ownership.accepts_writes(order.account_id);
        };
        // Look up the receivable's debtor, because a command need not specify it.
        let debtor = self.ledger.storage.book().receivables().debtor_of(claim.receivable_id);
        let is_leaving = |account: &AccountId| {
            self.slot_ownership
                .departing_customers
                .as_ref()
                .is_some_and(|leaving| leaving.slots.contains_account(*account))
        };
        // A sale pays within this ledger where possible, so it must not touch accounts whose authoritative
        // copy is on another shard.
        self.slot_ownership.accepts_writes(debtor.unwrap_or(order.account_id))
            && !claim.act.holders().iter().any(is_leaving)
    }

    /// Returns whether an account may be opened. The new shard's copy of the ledger must not miss any of the
    /// bank's own accounts.
    fn admits_account_opening(&self, account: AccountId) -> bool {
        self.slot_ownership.accepts_writes(account)
            && (home(account) != Home::Everywhere || self.slot_ownership.departing_customers.is_none())
    }

    /// Returns whether an account's limit may change. The new shard's copy must not miss a change to one of the
    /// bank's own accounts.
    fn admits_limit_change(&self, account: AccountId) -> bool {
        let is_for_all_shards = home(account) == Home::Everywhere
            && self.ledger.storage.book().behaviour().divides_restrictions_of_bank_accounts();
        self.slot_ownership.accepts_writes(account)
            && (!is_for_all_shards || self.slot_ownership.departing_customers.is_none())
    }

    fn admits_transfer(&self, event: &Transfer) -> bool {
        match slot_route(event) {
            SlotRoute::Within(slot) => {
                self.slot_ownership.accepts_writes_in_slot(slot) || self.is_routed_with_its_payment(event)
            }
            SlotRoute::Between(payer, payee) => {
                self.slot_ownership.accepts_writes_in_slot(payer)
                    && (steps::unmark_cross_shard(event).is_some()
                        || self.slot_ownership.accepts_writes_in_slot(payee))
            }
            SlotRoute::WithPending => self.owns_pending_transfer(event.pending_id),
        }
    }

    /// Returns whether an event reverses a payment between the bank's own accounts. It belongs to the shard that posted
    /// the payment, which no split changes.
    fn is_routed_with_its_payment(&self, event: &Transfer) -> bool {
        self.ledger.storage.book().behaviour().reverses_bank_payments_where_posted()
            && reversed_bank_payment_id(event).is_some()
    }

    /// Returns whether this shard is responsible for posting or voiding a pending transfer, or `true` if none is
    /// open under this id. A reservation that a split has replaced is found under its derived id.
    fn owns_pending_transfer(&self, id: TransferId) -> bool {
        let pendings = self.ledger.storage.book().pendings();
        let open = pendings.get(id).or_else(|| pendings.get(step_id(id, Step::Hold)));
        // No slot owns a cross-shard reservation on one of the bank's accounts, which only a shard recovery creates.
        let is_on_bank_account = || {
            let transfer = self.ledger.cross_shard_transfers().get(id);
            transfer.is_some_and(|open| home(open.transfer.debit_account_id) == Home::Everywhere)
        };
        open.is_none_or(|pending| pendings.owns(pending)) || is_on_bank_account()
    }

    fn owns_reservation_chain(&self, id: TransferId) -> bool {
        let pendings = self.ledger.storage.book().pendings();
        let Some(pending) = pendings.get(id) else { return true };
        pendings.in_linked_chain(pending.chain).all(|linked| pendings.owns(linked))
    }

    fn admits_loan(&self, order: &LoanOperation) -> bool {
        let book = self.ledger.storage.book();
        let referenced = || book.applied_loan_operation(order.act.referenced_event_id()?);
        let loan = if order.loan_id.is_zero() {
            referenced().map_or(order.loan_id, |(event, _)| event.loan_id)
        } else {
            order.loan_id
        };
        let account_id = order.act.account().unwrap_or(AccountId::ZERO);
        let is_leaving = self
            .slot_ownership
            .departing_customers
            .as_ref()
            .is_some_and(|leaving| leaving.slots.contains_account(account_id));
        !is_leaving && self.slot_ownership.accepts_writes(book.borrower_of(loan).unwrap_or(account_id))
    }

    /// Returns whether this shard serves the account that an event debits or credits. If not, the event needs a transaction.
    fn admits_loan_account(&self, order: &LoanOperation) -> bool {
        let book = self.ledger.storage.book();
        !book.behaviour().pays_loans_across_shards()
            || order.act.opening().is_some_and(|opening| opening.merchant.is_none())
            || book
                .requested_loan_payment(order)
                .is_none_or(|payment| self.slot_ownership.accepts_writes(payment.account))
    }
}
