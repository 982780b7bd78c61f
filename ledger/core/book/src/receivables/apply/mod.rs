//! Applies receivable operations to the book: first plan, then write.

mod collect;
mod commitments;
mod discounts;
mod loan_ids;
mod recovery;
mod sales;

use crate::context::{CommandContext, CrossShardFacts, PaymentStep};
use crate::payment::batch::{TransferBatch, run};
use crate::payment::reversal::reversed_payment_id;
use crate::quantity::{AccountId, AccountSlot, Amount, LedgerCode, Timestamp};
use crate::receivables::order::{
    LatePaymentTerms, ReceivableAction, ReceivableAssignment, ReceivableOperation,
};
use crate::receivables::register::{ClaimPartFilter, day_from_number};
use crate::receivables::tables::{
    Assignment, AssignmentKind, Claim, FLAG_PAYMENT_IN_FLIGHT, FLAG_PAYMENT_REJECTED, FLAG_WITH_RECOURSE,
    NO_PROCESSING_DAY,
};
use crate::receivables::{AMOUNT_MAX, CLAIM_PARTS_MAX};
use crate::status::CreateTransferStatus;
use crate::status::agreement::AgreementStatus;
use crate::status::receivable::ReceivableStatus as Status;
use crate::{Book, ProductNumber};
use fen_loans::status::LoanStatus;
use fen_terms::Day;

/// The terms of a claim that a debtor confirms.
struct ConfirmedClaimTerms {
    supplier: AccountId,
    amount: Amount,
    due_on: Day,
    is_on_other_shard: bool,
    late_payment_terms: LatePaymentTerms,
}

impl Book {
    /// Executes a receivable operation. `debtor` may be omitted for an existing claim.
    pub(crate) fn apply_receivable_operation(
        &mut self,
        debtor: AccountId,
        operation: &ReceivableOperation,
        timestamp: Timestamp,
        context: &CommandContext<'_>,
    ) -> AgreementStatus {
        let id = operation.receivable_id;
        if self.is_assignment_id_taken(operation, context.prefetch) {
            return AgreementStatus::Payment(CreateTransferStatus::IdUsedByAnotherPayer);
        }
        if self.behaviour().checks_receivable_parties()
            && let Some(status) = self.claim_party_rejection(debtor, operation)
        {
            return AgreementStatus::Payment(status);
        }
        let status = match &operation.act {
            ReceivableAction::Confirm { supplier, amount, due_on, is_elsewhere: is_on_other_shard, late } => {
                let request = ConfirmedClaimTerms {
                    supplier: *supplier,
                    amount: *amount,
                    due_on: *due_on,
                    is_on_other_shard: *is_on_other_shard,
                    late_payment_terms: *late,
                };
                return self.confirm_receivable(debtor, id, &request, timestamp, context);
            }
            ReceivableAction::Pass(passing) => {
                match self.plan_assignment(debtor, id, passing, None, timestamp) {
                    Ok(claim_index) => {
                        if let Some(rejection) = self.assignment_rejection(passing, timestamp, context) {
                            return AgreementStatus::Payment(rejection);
                        }
                        self.assign_claim_part(claim_index, passing, None, 0, timestamp);
                        self.count_recourse_liability(passing, timestamp);
                        Status::Created
                    }
                    Err(status) => status,
                }
            }
            ReceivableAction::Sell { passing, price } => {
                match self.plan_assignment(debtor, id, passing, Some(*price), timestamp) {
                    Ok(claim_index) => {
                        return self.sell_claim_part_if_allowed(
                            claim_index,
                            passing,
                            *price,
                            timestamp,
                            context,
                        );
                    }
                    Err(status) => status,
                }
            }
            ReceivableAction::Settle { id, is_paid } => self.settle_assignment_payment(*id, *is_paid),
        };
        AgreementStatus::Receivable(status)
    }

    /// Returns the reason why a party may not owe or hold what a new operation assigns: the customer is
    /// closed, or would promise a payment while barred from paying. Amounts due on a claim are collected
    /// regardless of the customer's state at that time.
    fn claim_party_rejection(
        &self,
        debtor: AccountId,
        operation: &ReceivableOperation,
    ) -> Option<CreateTransferStatus> {
        let (parties, is_retry) = match &operation.act {
            ReceivableAction::Confirm { supplier, .. } => {
                ([debtor, *supplier], self.receivables.find_claim_index(operation.receivable_id).is_some())
            }
            ReceivableAction::Pass(passing) | ReceivableAction::Sell { passing, .. } => {
                ([passing.to; 2], self.receivables.find_assignment(passing.id).is_some())
            }
            ReceivableAction::Settle { .. } => return None,
        };
        let customers = &self.account_restrictions.customers;
        if is_retry || customers.is_empty() {
            return None;
        }
        // This shard's record of another shard's customer may be stale, from before a split.
        if parties.into_iter().any(|account| self.accounts.serves(account) && customers.is_closed(account)) {
            return Some(CreateTransferStatus::CustomerIsClosed);
        }
        let promises =
            matches!(operation.act, ReceivableAction::Confirm { .. }) && !customers.may_pay(debtor);
        promises.then_some(CreateTransferStatus::CustomerMayNotPay)
    }

    /// Returns the business date at a timestamp.
    fn business_date_at(&self, timestamp: Timestamp) -> Day {
        day_from_number(self.loans.business_days.day_of(timestamp).get())
    }

    /// Checks that an account can hold a part: it exists on this shard in the claim's currency, or was found
    /// on another.
    fn check_holder_account(
        &self,
        account: AccountId,
        ledger: LedgerCode,
        is_on_other_shard: bool,
    ) -> Result<(), Status> {
        match self.accounts.slot_of(account) {
            Some(slot) if self.accounts.get(slot).ledger == ledger => Ok(()),
            Some(_) => Err(Status::AccountsMustHaveTheSameLedger),
            None if is_on_other_shard => Ok(()),
            None => Err(Status::HolderAccountNotFound),
        }
    }

    fn confirm_receivable(
        &mut self,
        debtor: AccountId,
        id: u128,
        request: &ConfirmedClaimTerms,
        timestamp: Timestamp,
        context: &CommandContext<'_>,
    ) -> AgreementStatus {
        let (slot, ledger) = match self.plan_confirmation(debtor, id, request, timestamp) {
            Ok(planned) => planned,
            Err(status) => return AgreementStatus::Receivable(status),
        };
        // Day-end opens the loan for overdue amounts, so only the product can state its rate.
        let overdue_product = self.loans.product(request.late_payment_terms.product_id);
        if self.behaviour().requires_stated_rate()
            && overdue_product.is_some_and(|product| !product.has_rate())
        {
            return AgreementStatus::Loan(LoanStatus::TermMissing);
        }
        if let Some(rejection) =
            self.check_payment_commitment(slot, request.supplier, request.amount, timestamp, context)
        {
            return AgreementStatus::Payment(rejection);
        }
        let held =
            if self.behaviour().records_holds_at_confirmation() { self.amount_on_hold(slot) } else { 0 };
        let amount = request.amount.get();
        let assigned_on = self.business_date_at(timestamp).number();
        let claim = Claim {
            id,
            amount,
            outstanding: amount,
            debtor,
            ledger,
            due_on: request.due_on.number(),
            confirmed_on: assigned_on,
            next_processing_day: request.due_on.plus_days(1).map_or(NO_PROCESSING_DAY, Day::number),
            penalty_rate_millionths: request.late_payment_terms.penalty_rate,
            overdue_loan_product_id: request.late_payment_terms.product_id,
            ..Claim::default()
        };
        let claim_index = self.receivables.insert_claim(claim.with_amount_on_hold(held));
        self.receivables.append_assignment_to_history(Assignment {
            id,
            from: debtor,
            to: request.supplier,
            amount,
            claim_index,
            assigned_on,
            kind: u16::from(AssignmentKind::Confirmed.number()),
            ..Assignment::default()
        });
        self.receivables.add_claim_share(claim_index, request.supplier, 0, 0, amount);
        self.count_commitment_as_spending(slot, request.supplier, request.amount, timestamp);
        AgreementStatus::Receivable(Status::Created)
    }

    fn plan_confirmation(
        &self,
        debtor: AccountId,
        id: u128,
        request: &ConfirmedClaimTerms,
        timestamp: Timestamp,
    ) -> Result<(AccountSlot, LedgerCode), Status> {
        if id == 0 {
            return Err(Status::ReceivableIdMustNotBeZero);
        }
        if id == u128::MAX {
            return Err(Status::ReceivableIdMustNotBeIntMax);
        }
        if let Some(claim_index) = self.receivables.find_claim_index(id) {
            let existing = self.receivables.claim_at(claim_index);
            let supplier = self.receivables.assignments_of(claim_index).next().map(|first| first.to);
            return Err(if (existing.debtor, supplier) != (debtor, Some(request.supplier)) {
                Status::ExistsWithDifferentAccounts
            } else if existing.amount != request.amount.get() {
                Status::ExistsWithDifferentAmount
            } else if existing.due_on != request.due_on.number() {
                Status::ExistsWithDifferentDueOn
            } else if existing.late_terms() != request.late_payment_terms {
                Status::ExistsWithDifferentLateTerms
            } else {
                Status::Exists
            });
        }
        if request.supplier == debtor {
            return Err(Status::AccountsMustBeDifferent);
        }
        let slot = self.accounts.slot_of(debtor).ok_or(Status::DebtorAccountNotFound)?;
        let ledger = self.accounts.get(slot).ledger;
        self.check_holder_account(request.supplier, ledger, request.is_on_other_shard)?;
        if request.amount.is_zero() {
            return Err(Status::AmountMustNotBeZero);
        }
        if request.amount > AMOUNT_MAX {
            return Err(Status::AmountIsTooLarge);
        }
        if request.late_payment_terms.penalty_rate > LatePaymentTerms::PENALTY_RATE_MAX {
            return Err(Status::PenaltyRateOutOfRange);
        }
        let product = self.loans.product(request.late_payment_terms.product_id).map(|product| product.ledger);
        if request.late_payment_terms.product_id != ProductNumber::ZERO && product != Some(ledger) {
            return Err(Status::ProductNotFound);
        }
        if request.due_on < self.business_date_at(timestamp) {
            return Err(Status::DueOnMustNotPrecedeBusinessDate);
        }
        Ok((slot, ledger))
    }

    /// Validates the assignment of part of a claim and returns the claim's index. A sale also has a price.
    fn plan_assignment(
        &self,
        debtor: AccountId,
        id: u128,
        request: &ReceivableAssignment,
        price: Option<Amount>,
        timestamp: Timestamp,
    ) -> Result<u32, Status> {
        if id == 0 {
            return Err(Status::ReceivableIdMustNotBeZero);
        }
        if id == u128::MAX {
            return Err(Status::ReceivableIdMustNotBeIntMax);
        }
        if request.id == 0 {
            return Err(Status::IdMustNotBeZero);
        }
        if request.id == u128::MAX {
            return Err(Status::IdMustNotBeIntMax);
        }
        if let Some((_, existing)) = self.receivables.find_assignment(request.id) {
            return Err(self.existing_assignment_status(&existing, id, request, price));
        }
        let claim_index = self.receivables.find_claim_index(id).ok_or(Status::ReceivableNotFound)?;
        let claim = self.receivables.claim_at(claim_index);
        if !debtor.is_zero() && debtor != claim.debtor {
            return Err(Status::ReceivableOfAnotherDebtor);
        }
        if request.from == request.to || request.to == claim.debtor {
            return Err(Status::AccountsMustBeDifferent);
        }
        self.check_holder_account(request.to, claim.ledger, request.is_elsewhere)?;
        if request.amount.is_zero() {
            return Err(Status::AmountMustNotBeZero);
        }
        if price.is_some_and(Amount::is_zero) {
            return Err(Status::PriceMustNotBeZero);
        }
        if price.is_some_and(|price| price > request.amount) {
            return Err(Status::PriceExceedsAmount);
        }
        if self.business_date_at(timestamp).number() > claim.due_on {
            return Err(Status::ReceivableIsOverdue);
        }
        match self.receivables.amount_held_by(claim_index, request.from) {
            0 => Err(Status::AccountHoldsNothing),
            held if held < request.amount.get() => Err(Status::ExceedsHolding),
            // One part can split into as many parts as the holder has guarantors.
            _ if claim.part_count.saturating_mul(2) > CLAIM_PARTS_MAX => Err(Status::TooManyParts),
            _ => Ok(claim_index),
        }
    }

    /// Returns the status for an operation whose id already exists.
    fn existing_assignment_status(
        &self,
        existing: &Assignment,
        id: u128,
        request: &ReceivableAssignment,
        price: Option<Amount>,
    ) -> Status {
        let kind = if price.is_some() { AssignmentKind::Sold } else { AssignmentKind::Passed };
        if existing.has_state_flag(FLAG_PAYMENT_REJECTED) {
            Status::IdAlreadyFailed
        } else if self.receivables.claim_at(existing.claim_index).id != id {
            Status::ExistsWithDifferentReceivableId
        } else if (existing.from, existing.to) != (request.from, request.to) {
            Status::ExistsWithDifferentAccounts
        } else if existing.amount != request.amount.get() {
            Status::ExistsWithDifferentAmount
        } else if existing.kind() != Some(kind) || price.is_some_and(|price| price.get() != existing.price) {
            Status::ExistsWithDifferentPrice
        } else if existing.has_state_flag(FLAG_WITH_RECOURSE) != request.with_recourse {
            Status::ExistsWithDifferentRecourse
        } else {
            Status::Exists
        }
    }

    /// Assigns a part of a claim to its new holder, or reserves it until its payment has arrived. A sale has a price.
    fn assign_claim_part(
        &mut self,
        claim_index: u32,
        request: &ReceivableAssignment,
        price: Option<Amount>,
        state: u16,
        timestamp: Timestamp,
    ) {
        let kind = if price.is_some() { AssignmentKind::Sold } else { AssignmentKind::Passed };
        let recourse = if request.with_recourse { FLAG_WITH_RECOURSE } else { 0 };
        let assignment = self.receivables.append_assignment_to_history(Assignment {
            id: request.id,
            from: request.from,
            to: request.to,
            amount: request.amount.get(),
            price: price.unwrap_or_default().get(),
            claim_index,
            assigned_on: self.business_date_at(timestamp).number(),
            kind: u16::from(kind.number()),
            flags: state | recourse,
            ..Assignment::default()
        });
        self.reserve_claim_parts(assignment, None);
        if state & FLAG_PAYMENT_IN_FLIGHT == 0 {
            self.complete_assignment(assignment, true);
            self.update_discounts(assignment);
        }
    }

    /// Updates the bank's discount accruals on purchased parts after an assignment.
    pub(crate) fn update_discounts(&mut self, assignment: u32) {
        if !self.behaviour().accrues_receivable_discounts() {
            return;
        }
        let existing = *self.receivables.assignment_at(assignment);
        let is_bank = [existing.from, existing.to].map(|account| {
            self.is_bank_account(account) || self.holder_account_moved_by_split(account).is_some()
        });
        if existing.kind() == Some(AssignmentKind::Sold) && is_bank[1] {
            self.receivables.mark_bought_by_bank(assignment);
        }
        let may_cancel = is_bank[0] && self.behaviour().cancels_discount_of_reversed_sale();
        if may_cancel
            && existing.kind() == Some(AssignmentKind::Sold)
            && self.receivables.find_reversed_sale_payment(&existing).is_some()
        {
            self.receivables.mark_cancels_discount(assignment);
        }
        self.receivables.update_discounts(assignment, is_bank);
    }

    /// Reserves the parts covered by an assignment, for all guarantors or for one.
    pub(crate) fn reserve_claim_parts(&mut self, assignment: u32, guarantor: Option<u32>) {
        let Assignment { claim_index, from, amount, .. } = *self.receivables.assignment_at(assignment);
        let taken = self.receivables.remove_from_oldest_parts(
            claim_index,
            ClaimPartFilter { holder: from, guarantor, reserving_assignment_link: 0 },
            amount,
        );
        for (guarantor, amount) in taken {
            self.receivables.add_claim_share(
                claim_index,
                from,
                guarantor,
                assignment.saturating_add(1),
                amount,
            );
        }
    }

    /// Transfers the reserved parts to their new holder, or returns them if the payment failed.
    pub(crate) fn complete_assignment(&mut self, assignment: u32, is_paid: bool) {
        let Assignment { claim_index, from, to, amount, .. } = *self.receivables.assignment_at(assignment);
        let existing = *self.receivables.assignment_at(assignment);
        let selector = ClaimPartFilter {
            holder: from,
            guarantor: None,
            reserving_assignment_link: assignment.saturating_add(1),
        };
        for (guarantor, amount) in self.receivables.remove_from_oldest_parts(claim_index, selector, amount) {
            if !is_paid {
                self.receivables.add_claim_share(claim_index, from, guarantor, 0, amount);
                continue;
            }
            let guarantor = match existing.kind() {
                Some(AssignmentKind::Paid) => {
                    self.receivables.reduce_outstanding_amount(claim_index, amount);
                    continue;
                }
                Some(AssignmentKind::Returned) => self.receivables.previous_guarantor(guarantor),
                _ if existing.has_state_flag(FLAG_WITH_RECOURSE) => {
                    self.receivables.intern_guarantor(from, guarantor)
                }
                _ => guarantor,
            };
            let guarantor = self.receivables.skip_holder_as_guarantor(to, guarantor);
            self.receivables.add_claim_share(claim_index, to, guarantor, 0, amount);
        }
    }

    fn sell_claim_part(
        &mut self,
        claim_index: u32,
        request: &ReceivableAssignment,
        price: Amount,
        timestamp: Timestamp,
        context: &CommandContext<'_>,
    ) -> AgreementStatus {
        let created = AgreementStatus::Receivable(Status::Created);
        let is_local = |account| self.accounts.slot_of(account).is_some();
        if !is_local(request.from) || !is_local(request.to) {
            self.assign_claim_part(claim_index, request, Some(price), FLAG_PAYMENT_IN_FLIGHT, timestamp);
            return created;
        }
        let payment = self.build_sale_payment(&Assignment::for_sale(claim_index, request, price));
        // A sale's payment cannot be reversed on its own.
        let reversal = reversed_payment_id(&payment).map(|sale| (payment.id, PaymentStep::TakesBack(sale)));
        let cross_shard =
            &CrossShardFacts { payment_steps: reversal.into_iter().collect(), ..CrossShardFacts::default() };
        let paid =
            run::<TransferBatch>(self, &[payment], timestamp, &CommandContext { cross_shard, ..*context });
        match paid.first().map(|outcome| outcome.status) {
            // A ledger that is rebuilt from its feed sees the payment before the operation.
            Some(CreateTransferStatus::Created | CreateTransferStatus::Exists) => {
                self.assign_claim_part(claim_index, request, Some(price), 0, timestamp);
                created
            }
            Some(rejection) => AgreementStatus::Payment(rejection),
            None => AgreementStatus::Receivable(Status::NothingUnderWay),
        }
    }

    fn settle_assignment_payment(&mut self, id: u128, is_paid: bool) -> Status {
        let Some((assignment_index, existing)) = self.receivables.find_assignment(id) else {
            return Status::NothingUnderWay;
        };
        let amount = existing.amount;
        if existing.has_state_flag(FLAG_PAYMENT_REJECTED)
            && is_paid
            && self.behaviour().settles_sales_paid_after_failure()
            && self.receivables.amount_held_by(existing.claim_index, existing.from) >= amount
        {
            // Two gateways paid concurrently, and the one that received a rejection reported first. The part
            // was paid for, so it belongs to the buyer.
            self.receivables.clear_payment_rejected_flag(assignment_index);
            self.reserve_claim_parts(assignment_index, None);
            self.complete_assignment(assignment_index, true);
            self.update_discounts(assignment_index);
            return Status::Created;
        }
        if !existing.has_state_flag(FLAG_PAYMENT_IN_FLIGHT) {
            return if existing.has_state_flag(FLAG_PAYMENT_REJECTED) == is_paid {
                Status::NothingUnderWay
            } else {
                Status::Exists
            };
        }
        self.complete_assignment(assignment_index, is_paid);
        self.receivables.set_payment_outcome_flags(assignment_index, is_paid);
        if is_paid {
            self.update_discounts(assignment_index);
        }
        Status::Created
    }
}
