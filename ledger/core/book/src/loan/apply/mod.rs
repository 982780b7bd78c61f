//! Applies loan commands to the book in three steps: plan, post (`posting.rs`) and record.

mod day_end;
mod look_ahead;
mod own_month;
mod payer;
mod posting;
mod precalculation;
mod repricing;
mod sale;
mod side;

pub use side::LoanPayment;

use crate::Book;
use crate::account::{Account, AccountFlags};
use crate::bank_ids::Originator;
use crate::context::{CommandContext, CrossShardFacts};
use crate::loan::command::{DECODE_INVARIANT_MESSAGE, LoanCommand, LoanOperationDecoder, LoanReply};
use crate::loan::order::{ALL_AMOUNTS_DUE, LoanAction, LoanOperation};
use crate::loan::plan::{CompactLoanDestination, LoanPlan, LoanPlanner, LoanRegisterUpdate, LoanRejection};
use crate::loan::register::LoanSlot;
use crate::loan::timestamps::TIMESTAMPS_PER_EVENT;
use crate::outcome::TimestampedStatus;
use crate::payment::clearing::is_clearing;
use crate::payment::reversal::reversal_id;
use crate::quantity::{AccountSlot, Amount, Code, Timestamp, TransferId};
use crate::remote_account::RemoteAccount;
use fen_loans::codes::{CONTROL_CODE, EVENT_CODE};
use fen_loans::compact::PrecalculatedRepayment;
use fen_loans::control::{Position, Role, TransferLeg, control_account};
use fen_loans::money::Money;
use fen_loans::product::Product;
use fen_loans::product_status::ProductStatus;
use fen_loans::status::LoanStatus;

use look_ahead::LOANS_PER_PREFETCH;
use posting::{LoanChangeToPost, SharedTransferFields, TimestampPlacement};

impl Book {
    /// Applies a loan command from the log.
    ///
    /// # Panics
    /// Panics if the bytes are not a valid loan command. The log accepts only commands that decode.
    pub(crate) fn apply_encoded_loan_command(
        &mut self,
        body: &[u8],
        timestamp: Timestamp,
        context: &CommandContext<'_>,
    ) -> LoanReply {
        if let Some(operations) = LoanOperationDecoder::from_body(body) {
            return LoanReply::Orders(self.apply_loan_operations(operations, timestamp, context));
        }
        match LoanCommand::decode(body).expect(DECODE_INVARIANT_MESSAGE) {
            LoanCommand::PutProduct(product) => {
                let status = self.put_product(&product, timestamp, context);
                LoanReply::Product(TimestampedStatus { timestamp, status })
            }
            LoanCommand::Orders(_) => unreachable!("loan operations are handled above"),
            LoanCommand::DayEnd { through, loans_max } => {
                LoanReply::DayEnd(self.apply_day_end_chunk(through, loans_max, timestamp, context))
            }
        }
    }

    /// Activates the first or a later version of a product, and creates its control accounts.
    pub(crate) fn put_product(
        &mut self,
        product: &Product,
        last: Timestamp,
        context: &CommandContext<'_>,
    ) -> ProductStatus {
        let status = self.loans.check_product_registration(product, &self.accounts);
        if status == ProductStatus::ControlAccountExists {
            self.loans.blocked_products.insert(product.number());
        }
        if status != ProductStatus::Created {
            return status;
        }
        if self.loans.product(product.number()).is_none() {
            let accounts: Vec<Account> = Role::ALL
                .iter()
                .map(|role| Account {
                    id: control_account(product.number(), *role),
                    ledger: product.ledger,
                    code: Code::new(CONTROL_CODE.saturating_add(u16::from(role.number()))),
                    ..Account::default()
                })
                .collect();
            self.create_accounts(&accounts, last, context);
        }
        let registered = self.loans.register_product(product, &self.accounts);
        registered.expect("an activated product has its control accounts");
        self.loans.schedule_repricing(product, &self.accounts);
        self.schedule_takings_provisions(product.number());
        self.record_loan_product(product, last);
        ProductStatus::Created
    }

    /// Applies loan operations in sequence.
    pub(crate) fn apply_loan_operations(
        &mut self,
        mut operations: LoanOperationDecoder<'_>,
        last: Timestamp,
        context: &CommandContext<'_>,
    ) -> Vec<TimestampedStatus<LoanStatus>> {
        let count = u64::from(operations.remaining());
        let before = last.get().saturating_sub(count.saturating_mul(TIMESTAMPS_PER_EVENT));
        let mut outcomes = Vec::with_capacity(usize::try_from(count).unwrap_or(0));
        let mut timestamp = Timestamp::new(before);
        let mut group = Vec::with_capacity(LOANS_PER_PREFETCH);
        loop {
            group.extend(operations.by_ref().take(LOANS_PER_PREFETCH));
            if group.is_empty() {
                assert!(operations.is_at_end(), "{DECODE_INVARIANT_MESSAGE}");
                return outcomes;
            }
            self.prefetch_loan_operations(&group);
            for mut operation in group.drain(..) {
                timestamp = timestamp.plus(TIMESTAMPS_PER_EVENT);
                self.prefetch_next_repayment_ids(&operation, timestamp);
                outcomes.push(self.apply_loan_operation(
                    &mut operation,
                    Originator::Client,
                    timestamp,
                    context,
                ));
            }
        }
    }

    pub(crate) fn apply_loan_operation(
        &mut self,
        operation: &mut LoanOperation,
        initiator: Originator,
        timestamp: Timestamp,
        context: &CommandContext<'_>,
    ) -> TimestampedStatus<LoanStatus> {
        self.apply_precalculated_operation(operation, initiator, timestamp, context, None)
    }

    /// Applies an operation. If it matches the `precalculated_repayment` repayment, that result is reused, but every
    /// check still runs.
    fn apply_precalculated_operation(
        &mut self,
        operation: &mut LoanOperation,
        initiator: Originator,
        timestamp: Timestamp,
        context: &CommandContext<'_>,
        precalculated_repayment: Option<(LoanSlot, &PrecalculatedRepayment)>,
    ) -> TimestampedStatus<LoanStatus> {
        match self.plan_loan_operation(operation, initiator, timestamp, context, precalculated_repayment) {
            Ok(plan) => self.post_loan_operation(operation, plan, initiator, timestamp, context),
            Err(rejection) => rejection,
        }
    }

    /// Fills in what an operation omits, and plans it.
    #[inline]
    fn plan_loan_operation(
        &mut self,
        operation: &mut LoanOperation,
        initiator: Originator,
        timestamp: Timestamp,
        context: &CommandContext<'_>,
        precalculated_repayment: Option<(LoanSlot, &PrecalculatedRepayment)>,
    ) -> Result<LoanPlan, TimestampedStatus<LoanStatus>> {
        if initiator == Originator::Client && self.is_loan_event_id_taken(operation, context.prefetch) {
            let status = LoanStatus::Payment(crate::CreateTransferStatus::IdUsedByAnotherPayer);
            return Err(TimestampedStatus { timestamp, status });
        }
        let opens = operation.act.opening().is_some();
        if (opens || !self.behaviour().applies_loan_events_to_takings_loans())
            && self.microfinance.takings_loans_by_id.contains_key(&operation.loan_id)
        {
            let status = if opens { LoanStatus::LoanExists } else { LoanStatus::LoanNotFound };
            return Err(TimestampedStatus { timestamp, status });
        }
        let remote_funds = context.cross_shard.remote_account.as_ref().and_then(RemoteAccount::spendable);
        if self.microfinance.has_takings_loans() && !opens {
            self.fill_takings_defaults(operation, remote_funds);
        }
        self.loans.fill_defaults(operation, timestamp);
        self.record_month_end_before_change(operation.loan_id);
        self.resolve_due_amount(operation, remote_funds);
        let planner = LoanPlanner {
            book: self,
            loans: &self.loans,
            accounts: &self.accounts,
            account_restrictions: &self.account_restrictions,
            cross_shard: context.cross_shard,
            initiator,
            sequence: timestamp.get(),
            precalculated_repayment,
        };
        planner.plan(operation).map_err(|rejection| rejected_outcome(rejection, timestamp))
    }

    /// Posts and records a planned operation, unless its account rejects it.
    #[inline]
    fn post_loan_operation(
        &mut self,
        operation: &LoanOperation,
        plan: LoanPlan,
        initiator: Originator,
        timestamp: Timestamp,
        context: &CommandContext<'_>,
    ) -> TimestampedStatus<LoanStatus> {
        if let Some(status) = self.retryable_rejection(operation, &plan, context.cross_shard) {
            return TimestampedStatus { timestamp, status };
        }
        let records = self.journal_tail.next_number();
        if let Err(status) = self.check_payer_and_post(operation, &plan, initiator, timestamp, context) {
            self.mark_event_id_rejected(operation.id, status);
            return TimestampedStatus { timestamp, status };
        }
        let product_id = plan.product_id;
        let has_posted = self.journal_tail.next_number() > records;
        let refund = plan.remote_payee.zip(plan.external_account_change);
        let is_remote = refund.is_some() || self.remote_account_of(&plan, context.cross_shard).is_some();
        let oldest_unpaid = self.oldest_unpaid_date_of(operation.loan_id);
        self.record_event_in_loan_register(operation, plan, timestamp);
        if let Some((payee, (_, change))) = refund {
            self.queue_remote_refund(product_id, operation.loan_id, payee, -change);
        }
        self.update_security_after_event(operation, is_remote);
        if !has_posted || !operation.act.operation().spec().is_recorded_as_transfers {
            self.record_loan_event(operation, product_id, timestamp);
        }
        self.record_notice_of_event(operation, oldest_unpaid, timestamp);
        TimestampedStatus { timestamp, status: LoanStatus::Created }
    }

    /// Returns the status with which an account rejects a reversal whose id is derived from its event. The caller has no
    /// other id to retry with, so this rejection does not use it up.
    fn retryable_rejection(
        &self,
        operation: &LoanOperation,
        plan: &LoanPlan,
        facts: &CrossShardFacts,
    ) -> Option<LoanStatus> {
        let LoanAction::Reverse { event_id } = operation.act else { return None };
        let (slot, money) = plan.external_account_change.filter(|(_, money)| !money.is_zero())?;
        let is_derived = [!event_id, reversal_id(TransferId::new(event_id)).get()].contains(&operation.id);
        if !is_derived || !self.behaviour().retries_loan_reversals() {
            return None;
        }
        self.remote_account_of(plan, facts)
            .map_or_else(|| self.posting_rejection(slot, money), RemoteAccount::rejection)
    }

    /// Returns the status with which planning would reject a client's event, if it were the latest one.
    pub(crate) fn loan_event_rejection(&self, operation: &LoanOperation) -> Option<LoanStatus> {
        let planner = LoanPlanner {
            book: self,
            loans: &self.loans,
            accounts: &self.accounts,
            account_restrictions: &self.account_restrictions,
            cross_shard: &CrossShardFacts::default(),
            initiator: Originator::Client,
            sequence: u64::MAX,
            precalculated_repayment: None,
        };
        planner.plan(operation).err().map(|(status, _)| status)
    }

    /// Resolves a repayment of the amount due to a concrete amount. If the account has less and the product
    /// allows partial collection, uses the available balance, which is `remote_funds` for an account on another shard.
    fn resolve_due_amount(&self, operation: &mut LoanOperation, remote_funds: Option<Money>) {
        let LoanAction::Repay { account_id, amount, .. } = &mut operation.act else { return };
        if *amount != ALL_AMOUNTS_DUE {
            return;
        }
        if let Some(event) = self.loans.register.events.find_slot(operation.id) {
            *amount =
                self.loans.register.operation_at(event, &self.accounts).act.amount().unwrap_or_default();
            return;
        }
        let (slot, on) = (self.loans.register.slot_of(operation.loan_id), operation.effective_on.day());
        let (Some(slot), Some(on)) = (slot, on) else {
            // The amount is irrelevant, because the event will be rejected for its loan or its date.
            *amount = Amount::new(1);
            return;
        };
        let due = self.unpaid_amount_due_through(slot, on);
        let agreement = self.loans.register.agreement(slot);
        let in_full =
            self.loans.product_at_version(agreement.product_id, agreement.product_version).collects_in_full;
        let borrower_slot = account_id.is_zero().then_some(self.loans.register.account_slot(slot));
        let payer = borrower_slot.or_else(|| self.accounts.slot_of(*account_id));
        let available = payer.map(|payer| self.spendable_amount(payer)).or(remote_funds).unwrap_or(due);
        let is_partial = !in_full && available.is_positive() && available < due;
        *amount = if is_partial { available } else { due }.to_amount();
    }

    /// Posts an event, and counts the voluntary part of a repayment as the payer's spending. Rejects the event
    /// if the payer is not allowed to make that payment.
    fn check_payer_and_post(
        &mut self,
        operation: &LoanOperation,
        plan: &LoanPlan,
        initiator: Originator,
        timestamp: Timestamp,
        context: &CommandContext<'_>,
    ) -> Result<(), LoanStatus> {
        if let Some(remote) = self.remote_account_of(plan, context.cross_shard) {
            remote.rejection().map_or(Ok(()), Err)?;
            let counted_spending = remote.standing.map_or(0, |standing| standing.counted_spending);
            return self.post_loan_plan(operation, plan, counted_spending, timestamp, context);
        }
        let voluntary = self.voluntary_payment(operation, plan, initiator);
        if let Some(voluntary) = &voluntary
            && let Some(rejection) = self.repayment_rejection(operation.id, voluntary, timestamp, context)
        {
            return Err(LoanStatus::Payment(rejection));
        }
        let counted_spending = voluntary.map_or(0, |voluntary| voluntary.counted_amount());
        self.post_loan_plan(operation, plan, counted_spending, timestamp, context)?;
        if let Some(voluntary) = &voluntary {
            self.add_repayment_to_spending(voluntary, timestamp);
        }
        if self.behaviour().counts_voluntary_repayments_as_payments() {
            self.remove_repayment_from_spending(operation, timestamp, context);
        }
        Ok(())
    }

    /// Returns the change that a plan posts to the product's control accounts, and the provision relief that it ends.
    #[inline]
    fn posted_change(&self, operation: &LoanOperation, plan: &LoanPlan) -> (Position, Money) {
        let mut change = plan.control_account_change;
        change.add(&accrued_interest_change(plan.unbilled_interest_increase));
        if !plan.sale_gain.is_zero() {
            change[Role::Sold] -= plan.sale_gain;
        }
        if let Some((_, fee)) = plan.merchant_fee {
            change[Role::Principal] -= fee;
        }
        let relief = self.adjust_for_provision_relief(operation.loan_id, &mut change);
        (change, relief)
    }

    /// Posts a plan's changes to the product's control accounts and to the external account.
    fn post_loan_plan(
        &mut self,
        operation: &LoanOperation,
        plan: &LoanPlan,
        counted_spending: u64,
        timestamp: Timestamp,
        context: &CommandContext<'_>,
    ) -> Result<(), LoanStatus> {
        let extra_final_leg =
            self.sale_gain_or_loss_leg(plan, timestamp, context)?.or_else(|| self.merchant_fee_leg(plan));
        let (change, relief) = self.posted_change(operation, plan);
        // The legs of a remote account are posted against the clearing account of the two shards.
        let leg = context.cross_shard.remote_account.as_ref().and_then(|remote| remote.legs.first());
        let clearing = leg.and_then(|leg| {
            [leg.debit_account_id, leg.credit_account_id].into_iter().find(|id| is_clearing(*id))
        });
        let clearing = clearing.and_then(|id| self.accounts.slot_of(id));
        let posting = LoanChangeToPost {
            product_id: plan.product_id,
            control_account_change: &change,
            external_account_change: plan
                .external_account_change
                .map(|(slot, money)| (clearing.unwrap_or(slot), money)),
            extra_final_leg,
            shared_fields: &shared_fields_of(operation, counted_spending),
        };
        match self.change_in_own_month(operation, plan) {
            Some(own_month) => self.post_in_two_months(&posting, &own_month, timestamp, context)?,
            None => self.post_loan_change(&posting, TimestampPlacement::EndingAt(timestamp), context)?,
        };
        self.record_relief_reduction(plan.product_id, operation.loan_id, relief);
        Ok(())
    }

    /// Returns the transfer that pays a merchant's fee out of the principal, or takes it back.
    fn merchant_fee_leg(&self, plan: &LoanPlan) -> Option<TransferLeg> {
        let (account, fee) = plan.merchant_fee?;
        let slots = &self.loans.products[&plan.product_id].control_account_slots;
        Some(TransferLeg::signed(slots[usize::from(Role::Principal.number())], account, fee))
    }

    /// Marks an event's id as permanently rejected if the rejection depends on current account state, such as a
    /// balance. Does nothing if the rejection of the event's first transfer has already marked the id.
    fn mark_event_id_rejected(&mut self, id: u128, status: LoanStatus) {
        use LoanStatus::{AccountAlreadyClosed, ExceedsCredits, ExceedsDebits};
        let id = TransferId::new(id);
        let is_transient = [AccountAlreadyClosed, ExceedsCredits, ExceedsDebits].contains(&status)
            || matches!(status, LoanStatus::Payment(_));
        if is_transient && self.journal_tail.find(id).is_none() {
            self.mark_id_permanently_rejected(id);
        }
    }

    /// Records a posted event in the loan register.
    fn record_event_in_loan_register(
        &mut self,
        operation: &LoanOperation,
        plan: LoanPlan,
        timestamp: Timestamp,
    ) {
        let before = timestamp.minus(TIMESTAMPS_PER_EVENT);
        self.begin_business_date(
            plan.today,
            self.loans.business_days.last_timestamp_before_day(plan.today, before),
        );
        let Self { loans, accounts, .. } = self;
        loans.business_date = Some(plan.today);
        let versions = loans.products.get_mut(&plan.product_id).expect("a planned event's product exists");
        versions.posted_position.add(&accrued_interest_change(plan.unbilled_interest_increase));
        versions.unbilled_interest.posted += plan.unbilled_interest_increase;
        match plan.register_update {
            LoanRegisterUpdate::CompactState {
                target,
                compact,
                next_processing_day,
                unbilled: (before, after),
            } => {
                let slot = match target {
                    CompactLoanDestination::Existing(slot) => slot,
                    CompactLoanDestination::New { agreement, account } => {
                        loans.open_with_agreement(operation, agreement, account)
                    }
                };
                loans.register.append_event(slot, operation, timestamp, loans.behaviour, accounts);
                loans.store_compact_state(
                    slot,
                    (&compact, next_processing_day),
                    &plan.control_account_change,
                    (&before, &after),
                    accounts,
                );
            }
            LoanRegisterUpdate::Takings => self.record_takings_event(operation, timestamp),
            LoanRegisterUpdate::Expanded { loan, evaluation: projection, reverses } => {
                loans.record_migration(
                    operation,
                    (&loan, &projection),
                    &plan.control_account_change,
                    accounts,
                );
                let existing = loans.register.slot_of(loan.id);
                let slot = existing.unwrap_or_else(|| loans.open(operation, accounts));
                if let Some(event) = reverses.and_then(|event| loans.register.events.find_slot(event)) {
                    loans.register.events.mark_reversed(event);
                }
                loans.register.append_event(slot, operation, timestamp, loans.behaviour, accounts);
                loans.store_evaluation(slot, *loan, &projection, plan.today, accounts);
            }
        }
    }

    /// Returns the amount that an account can spend before it reaches its limit, or the maximum if it has
    /// none.
    pub(crate) fn spendable_amount(&self, slot: AccountSlot) -> Money {
        let account = self.accounts.get(slot);
        let debits = account.debits_posted.get().saturating_add(account.debits_pending.get());
        let credits = account.credits_posted.get();
        let limit = self.accounts.limit(slot).get();
        let remaining = Amount::new(credits.saturating_add(limit).saturating_sub(debits));
        Money::from_amount(remaining).unwrap_or(Money::new(i128::from(i64::MAX)))
    }

    /// Returns the maximum amount by which an account can be debited.
    pub(crate) fn debit_amount_max(&self, slot: AccountSlot) -> u128 {
        let is_bounded = self.accounts.get(slot).flags.contains(AccountFlags::DEBITS_MUST_NOT_EXCEED_CREDITS);
        if is_bounded { self.spendable_amount(slot).to_amount().get() } else { u128::MAX }
    }
}

fn shared_fields_of(operation: &LoanOperation, counted_spending: u64) -> SharedTransferFields {
    SharedTransferFields {
        first_id: Some(operation.id),
        counted_spending,
        loan_id: operation.loan_id,
        code: EVENT_CODE.saturating_add(operation.act.number()),
        day: operation.effective_on.get(),
    }
}

/// Returns the change to a product's control accounts for accrued, unbilled interest.
pub(crate) fn accrued_interest_change(interest: Money) -> Position {
    let mut position = Position::default();
    if !interest.is_zero() {
        position[Role::InterestAccrued] = interest;
        position[Role::InterestIncome] = -interest;
    }
    position
}

fn rejected_outcome((status, timestamp): LoanRejection, now: Timestamp) -> TimestampedStatus<LoanStatus> {
    TimestampedStatus { timestamp: timestamp.unwrap_or(now), status }
}
