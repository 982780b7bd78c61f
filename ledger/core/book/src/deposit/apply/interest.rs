//! Posts deposit interest as transfers: at day-end when a period ends or a term matures, and when the deposit
//! is closed.

use crate::Book;
use crate::bank_ids::bank_generated_transfer_id;
use crate::context::CommandContext;
use crate::customer::CustomerState;
use crate::day_end_task::DayEndTask;
use crate::deposit::product::{DepositRole, deposit_control_account};
use crate::deposit::register::{DepositRecord, day_from_number};
use crate::deposit::{CHARGES_CODE, INTEREST_CODE, PENALTY_CODE, TAX_CODE};
use crate::quantity::{AccountId, Amount, Code, Timestamp};
use crate::status::CreateTransferStatus;
use crate::status::agreement::AgreementStatus as Status;
use crate::transfer::{Transfer, TransferFlags};
use fen_deposits::{
    Compounding, Deposit, DepositStatus, InterestPosting, MaturedOn, Movement, PostingKind,
    PostingPeriodBoundary, interest_on_principal, legacy,
};
use fen_terms::Day;

/// The amounts to post to a deposit, signed from the holder's point of view.
#[derive(Clone, Copy, Default, PartialEq, Eq, Debug)]
pub(crate) struct DepositAmountsToPost {
    pub(crate) interest: i128,
    /// Overdraft interest, if it is posted separately. Never positive.
    pub(crate) overdraft_interest: i128,
    pub(crate) tax: i128,
    pub(crate) penalty: i128,
    /// Whether these amounts correct previously posted interest.
    pub(crate) is_correction: bool,
}

impl DepositAmountsToPost {
    pub(super) fn net_amount(self) -> i128 {
        self.total_interest().saturating_add(self.tax).saturating_add(self.penalty)
    }

    /// Returns credit interest plus overdraft interest.
    pub(crate) fn total_interest(self) -> i128 {
        self.interest.saturating_add(self.overdraft_interest)
    }

    /// Returns the field-by-field sum of `self` and `other`.
    pub(super) fn plus(self, other: Self) -> Self {
        Self {
            interest: self.interest.saturating_add(other.interest),
            overdraft_interest: self.overdraft_interest.saturating_add(other.overdraft_interest),
            tax: self.tax.saturating_add(other.tax),
            penalty: self.penalty.saturating_add(other.penalty),
            is_correction: self.is_correction || other.is_correction,
        }
    }

    /// Sums the calculated postings by kind, and subtracts the interest and tax that `record` shows as already
    /// posted.
    fn from_postings(lines: &[InterestPosting], record: &DepositRecord) -> Self {
        let sum = |kind: PostingKind| {
            let lines = lines.iter().filter(|line| line.what == kind);
            lines.fold(0_i128, |sum, line| sum.saturating_add(line.signed()))
        };
        Self {
            interest: sum(PostingKind::Interest)
                .saturating_add(sum(PostingKind::TakenBack))
                .saturating_sub(record.interest_posted),
            tax: sum(PostingKind::Tax).saturating_add(record.tax_withheld),
            penalty: sum(PostingKind::Penalty),
            ..Self::default()
        }
    }
}

impl Book {
    /// Debits an account's charges as far as its funds allow, less the fees for payments that have since been
    /// reversed. If that refund is larger, the difference is credited to the account.
    pub(super) fn post_charges(
        &mut self,
        index: u32,
        charges: Amount,
        timestamp: &mut Timestamp,
        context: &CommandContext<'_>,
    ) {
        let record = *self.deposits.record(index);
        self.deposits.record_mut(index).uncharged_payment_count = 0;
        let account_id = self.accounts.get(record.account).id;
        let customer = self.account_restrictions.customers.owner_of(account_id);
        let is_closed = customer.is_some_and(|customer| customer.record.state == CustomerState::Closed);
        let product = self.deposits.product_version_by_index(record.product_version_index);
        let refunds_charges = self.behaviour().counts_free_payments_by_month();
        let reversed_payments = if refunds_charges { record.charge_and_refund_counts().1 } else { 0 };
        let refund = Amount::new(product.charges.payment.get().saturating_mul(u128::from(reversed_payments)));
        let (charges, refund) = (charges.saturating_sub(refund), refund.saturating_sub(charges));
        if charges.is_zero() && refund.is_zero() || is_closed && self.behaviour().checks_customer_closure() {
            return;
        }
        let may_overdraw = product.charges.may_overdraw;
        let available =
            if may_overdraw { Amount::new(self.debit_amount_max(record.account)) } else { Amount::MAX };
        let amount = if refund.is_zero() { charges.min(available) } else { refund };
        let (product_id, ledger) = (product.id, product.ledger);
        if amount.is_zero() {
            return;
        }
        let interest_role = deposit_control_account(product_id, DepositRole::FeeIncome);
        let (debit_account_id, credit_account_id) =
            if refund.is_zero() { (account_id, interest_role) } else { (interest_role, account_id) };
        let is_balancing = refund.is_zero() && !may_overdraw;
        *timestamp = timestamp.plus(1);
        let transfer = Transfer {
            id: bank_generated_transfer_id(*timestamp),
            debit_account_id,
            credit_account_id,
            amount,
            user_data_128: product_id,
            ledger,
            code: Code::new(CHARGES_CODE),
            flags: if is_balancing { TransferFlags::BALANCING_DEBIT } else { TransferFlags::NONE },
            ..Transfer::default()
        };
        self.post_bank_transfers(&[transfer], *timestamp, context);
    }

    /// Builds the complete history of a term deposit up to a day.
    pub(crate) fn term_deposit_history(&self, index: u32, through: Day) -> Deposit {
        let record = self.deposits.record(index);
        let opened_on = day_from_number(record.opened_on);
        let mut previous_balance = 0_i128;
        let movements = self.earning_balance_history(index).into_iter().map(|(on, balance)| {
            let amount = balance.saturating_sub(previous_balance);
            previous_balance = balance;
            Movement { on: on.max(opened_on), amount, booked_on: None }
        });
        let terms = self.deposits.product_version_by_index(record.product_version_index).terms.clone();
        Deposit { opened_on, through, closed_on: None, movements: movements.collect(), terms }
    }

    /// Returns the postings of a term deposit that is held to maturity, and its maturity date.
    fn postings_to_maturity(&self, index: u32) -> Option<(Vec<InterestPosting>, Day)> {
        let deposit = self.term_deposit_history(index, Day::MAX);
        let matures_on = deposit.matures_on()?;
        let lines = self.calculate_term_deposit_postings(&Deposit { through: matures_on, ..deposit }).ok()?;
        Some((lines, matures_on))
    }

    /// Calculates the postings of a term deposit, including those not posted yet.
    pub(crate) fn calculate_term_deposit_postings(
        &self,
        deposit: &Deposit,
    ) -> Result<Vec<InterestPosting>, DepositStatus> {
        if self.behaviour().pays_interest_on_any_balance() {
            interest_on_principal(deposit)
        } else {
            legacy::interest_on_principal_before_v5(deposit)
        }
    }

    /// Returns the amounts of the calculated postings in `lines` that have not been posted yet. Each is posted
    /// once, regardless of later postings.
    fn unposted_deposit_amounts(&self, index: u32, lines: &[InterestPosting]) -> DepositAmountsToPost {
        let due = DepositAmountsToPost::from_postings(lines, self.deposits.record(index));
        if !self.behaviour().charges_early_withdrawal_penalty_once() {
            return due;
        }
        let details = &self.deposits.sparse_details;
        let is_tracked = |line: &&InterestPosting| {
            line.what == PostingKind::Penalty
                && details.penalties_counted_from.is_none_or(|from| line.on >= from)
        };
        let lines = lines.iter().filter(is_tracked);
        let penalty = lines.fold(0_i128, |sum, line| sum.saturating_add(line.signed()));
        let penalties_charged = details.early_withdrawal_penalties.get(&index).copied().unwrap_or_default();
        DepositAmountsToPost { penalty: penalty.saturating_add(penalties_charged), ..due }
    }

    /// Returns the day at whose start the next posting is due. For a term deposit, considers only postings
    /// booked on or after `from`.
    pub(super) fn next_posting_day(&self, index: u32, from: Day) -> Option<Day> {
        if !self.deposits.is_term_deposit(index) && self.behaviour().uses_product_version_of_period() {
            let period = self.interest_period_from(
                index,
                day_from_number(self.deposits.record(index).period_start),
                None,
            );
            return period?.scheduled_end?.booked_on.plus_days(1);
        }
        let mut booked = self.period_end_dates(index).map(|end| end.booked_on);
        let next = match self.deposits.maturity_date(index) {
            // Savings post their periods in sequence, even when late.
            None => booked.next(),
            Some(matures_on) => {
                booked.take_while(|on| *on < matures_on).chain([matures_on]).find(|on| *on >= from)
            }
        };
        next?.plus_days(1)
    }

    /// Returns the period ends of a deposit according to its terms, starting with the open period.
    fn period_end_dates(&self, index: u32) -> impl Iterator<Item = PostingPeriodBoundary> {
        let record = self.deposits.record(index);
        let running = self.savings_calculator(
            &self.deposits.product_version_by_index(record.product_version_index).terms,
            day_from_number(record.opened_on),
        );
        let first = running.end_after(self.deposits.accrues_from(index));
        core::iter::successors(first, move |end| running.end_after(end.to))
    }

    /// Runs sweeps, posts the amounts due before a day starts, and detects dormant deposits, within one
    /// shared limit on the number of deposits. Returns how many were processed.
    pub(crate) fn run_deposit_day_end(
        &mut self,
        next_day: Day,
        budget: usize,
        timestamp: &mut Timestamp,
        context: &CommandContext<'_>,
    ) -> usize {
        let Some(yesterday) = next_day.plus_days(-1) else { return 0 };
        let mut count = self.execute_due_balance_sweeps(next_day, budget, timestamp, context);
        let mut prefetched = 0_usize;
        while count < budget {
            if prefetched == 0 {
                prefetched = self.prefetch_deposits(next_day);
            }
            let Some(index) = self.deposits.pop_due_deposit(next_day) else { break };
            self.current_day_end_task = Some(DayEndTask::Deposit(index));
            prefetched = prefetched.saturating_sub(1);
            count = count.saturating_add(1);
            let owner = self.accounts.get(self.deposits.record(index).account).id;
            if !self.serves_deposit_of(owner) {
                // Skip the copy of a deposit that another shard serves.
                continue;
            }
            self.loans.business_date = Some(yesterday.max(self.loans.today()));
            self.remove_deposit_from_accruals(index);
            let is_term = self.deposits.is_term_deposit(index);
            let is_posted = if is_term {
                self.settle_term_deposit(index, yesterday, timestamp, context)
            } else {
                self.settle_savings_period(index, next_day, timestamp, context)
            };
            let tomorrow = next_day.plus_days(1);
            let next = if is_posted { self.next_posting_day(index, next_day) } else { tomorrow };
            // For savings, all overdue periods are posted on the same day.
            let may_post_same_day =
                is_posted && !is_term && self.behaviour().uses_product_version_of_period();
            let earliest = if may_post_same_day { Some(next_day) } else { tomorrow };
            self.deposits.schedule_processing_day(index, next.map(|next| next.max(earliest.unwrap_or(next))));
        }
        count.saturating_add(self.run_dormancy_checks(next_day, budget.saturating_sub(count)))
    }

    /// Settles a term deposit that has interest due or matures. Returns `false` if the account rejects the
    /// posting.
    fn settle_term_deposit(
        &mut self,
        index: u32,
        today: Day,
        timestamp: &mut Timestamp,
        context: &CommandContext<'_>,
    ) -> bool {
        let Some((mut lines, matures_on)) = self.postings_to_maturity(index) else {
            return !self.behaviour().pays_interest_on_any_balance();
        };
        lines.retain(|line| line.on <= today);
        let due = self.unposted_deposit_amounts(index, &lines);
        if !self.post_interest_due(index, due, timestamp, context) {
            return false;
        }
        // An early withdrawal is settled on its own day. The remaining balance continues in its regular
        // period.
        let regular =
            self.period_end_dates(index).map(|end| end.booked_on).take_while(|on| *on <= today).last();
        let posted_on = if today >= matures_on { Some(today) } else { regular };
        self.add_uncompounded_interest(index, due.net_amount());
        if let Some(next) = posted_on.and_then(|on| on.plus_days(1)) {
            self.deposits.record_mut(index).period_start = next.number();
        }
        if today >= matures_on && self.deposits.record(index).renews_at_maturity() {
            self.renew_term_deposit(index, matures_on);
        }
        true
    }

    /// Returns whether a withdrawal is taken first from paid interest that does not compound.
    pub(crate) fn withdraws_paid_interest_first(&self, index: u32) -> bool {
        let terms =
            &self.deposits.product_version_by_index(self.deposits.record(index).product_version_index).terms;
        let compounds_after_maturity = self.behaviour().compounds_interest_after_maturity();
        let is_earning = terms.after_maturity.is_some_and(|after| after.on == MaturedOn::DepositAndInterest)
            && self.deposits.maturity_date(index).is_some_and(|matures_on| matures_on <= self.loans.today());
        terms.compounding == Compounding::None && !(compounds_after_maturity && is_earning)
    }

    /// Records a withdrawal, taken first from paid interest that does not compound. For a term deposit, any
    /// excess is an early partial withdrawal and is settled at day-end.
    pub(crate) fn record_withdrawal(&mut self, index: u32, amount: Amount) {
        let today = self.loans.today();
        let non_earning_interest = self.deposits.record(index).non_earning_interest;
        let amount = i128::try_from(amount.get()).unwrap_or(i128::MAX);
        if self.behaviour().tracks_paid_interest_by_day() {
            self.track_paid_interest(index, self.value_dated_balance(index).saturating_add(amount));
            self.refresh_uncompounded_interest(index);
        } else {
            self.withdraw_paid_interest_before_v5(index, amount);
        }
        let record = self.deposits.record(index);
        let terms = &self.deposits.product_version_by_index(record.product_version_index).terms;
        let is_settled_early =
            terms.term.is_some() && terms.early.is_some() && self.deposits.earns_interest_on(index, today);
        if non_earning_interest.saturating_sub(record.non_earning_interest) < amount && is_settled_early {
            self.remove_deposit_from_accruals(index);
            self.deposits.schedule_processing_day(index, today.plus_days(1));
        }
    }

    /// Renews a term deposit with its entire balance, under the product's current terms.
    fn renew_term_deposit(&mut self, index: u32, from: Day) {
        let id = self.deposits.product_version_by_index(self.deposits.record(index).product_version_index).id;
        let (version, _) =
            self.deposits.current_product_version(id).expect("a deposit's product is never removed");
        self.deposits.prune_balance_history_before(index, Day::MAX);
        self.deposits.sparse_details.early_withdrawal_penalties.remove(&index);
        self.deposits.remove_non_earning_interest_state(index);
        self.deposits.accruals.enqueue(index);
        let record = self.deposits.record_mut(index);
        (record.product_version_index, record.opened_on, record.period_start) =
            (version, from.number(), from.number());
        (record.interest_posted, record.tax_withheld, record.non_earning_interest, record.balance_since) =
            (0, 0, 0, from.number());
        self.track_paid_interest(index, self.value_dated_balance(index));
    }

    /// Posts the amounts due when a deposit is closed.
    pub(super) fn post_amounts_due_at_closure(
        &mut self,
        index: u32,
        today: Day,
        timestamp: &mut Timestamp,
        context: &CommandContext<'_>,
    ) -> Result<(), Status> {
        let record = *self.deposits.record(index);
        if today <= day_from_number(record.opened_on) {
            self.record_closing_balance(record.account);
            return Ok(());
        }
        if !self.deposits.is_term_deposit(index) {
            return self.settle_savings_at_close(index, today, timestamp, context);
        }
        let history = self.term_deposit_history(index, today);
        let is_early = history.matures_on().is_some_and(|matures_on| today < matures_on);
        let deposit = Deposit { closed_on: is_early.then_some(today), ..history };
        let due = self.unposted_deposit_amounts(
            index,
            &self.calculate_term_deposit_postings(&deposit).map_err(Status::Terms)?,
        );
        if self.post_interest_due(index, due, timestamp, context) {
            Ok(())
        } else {
            Err(Status::InterestRefused)
        }
    }

    /// Posts interest, tax and penalty as one linked chain. Returns `false`, and posts nothing, if the
    /// account rejects them.
    pub(super) fn post_interest_due(
        &mut self,
        index: u32,
        due: DepositAmountsToPost,
        timestamp: &mut Timestamp,
        context: &CommandContext<'_>,
    ) -> bool {
        let record = *self.deposits.record(index);
        let account = *self.accounts.get(record.account);
        let product = self.deposits.product_version_by_index(record.product_version_index).id;
        self.record_closing_balance(record.account);
        // Reversed interest is booked against interest expense, and refunded overdraft interest against
        // interest income.
        let is_correction = (due.is_correction || self.deposits.is_term_deposit(index))
            && self.behaviour().books_reversed_interest_as_expense();
        let interest_role = |amount: i128| {
            let basis =
                if is_correction && record.interest_posted != 0 { record.interest_posted } else { amount };
            if basis > 0 { DepositRole::InterestExpense } else { DepositRole::InterestIncome }
        };
        let parts = [
            (INTEREST_CODE, due.interest, interest_role(due.interest)),
            (INTEREST_CODE, due.overdraft_interest, interest_role(due.overdraft_interest)),
            (TAX_CODE, due.tax, DepositRole::TaxPayable),
            (PENALTY_CODE, due.penalty, DepositRole::InterestIncome),
        ];
        let parts = parts.into_iter().filter(|(_, amount, _)| *amount != 0);
        let mut transfers: Vec<Transfer> = parts
            .zip(1_u64..)
            .map(|((code, amount, role), number)| {
                let control_account: AccountId = deposit_control_account(product, role);
                let (debit, credit) =
                    if amount > 0 { (control_account, account.id) } else { (account.id, control_account) };
                Transfer {
                    id: bank_generated_transfer_id(timestamp.plus(number)),
                    debit_account_id: debit,
                    credit_account_id: credit,
                    amount: Amount::new(amount.unsigned_abs()),
                    user_data_128: product,
                    ledger: account.ledger,
                    code: Code::new(code),
                    flags: TransferFlags::LINKED,
                    ..Transfer::default()
                }
            })
            .collect();
        let Some(last) = transfers.last_mut() else { return true };
        last.flags = TransferFlags::NONE;
        *timestamp = timestamp.plus(u64::try_from(transfers.len()).unwrap_or(u64::MAX));
        let outcomes = self.post_bank_transfers(&transfers, *timestamp, context);
        let is_posted = outcomes.iter().all(|outcome| outcome.status == CreateTransferStatus::Created);
        if is_posted {
            let record = self.deposits.record_mut(index);
            record.interest_posted = record.interest_posted.saturating_add(due.total_interest());
            record.tax_withheld = record.tax_withheld.saturating_sub(due.tax);
            if due.penalty != 0 && self.behaviour().charges_early_withdrawal_penalty_once() {
                let penalties_charged =
                    self.deposits.sparse_details.early_withdrawal_penalties.entry(index).or_default();
                *penalties_charged = penalties_charged.saturating_sub(due.penalty);
            }
        }
        is_posted
    }
}
