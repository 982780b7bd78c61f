//! Applies deposit products and deposit operations to the book. Each is validated first, then written.

mod accruals;
mod cache_prefetch;
mod dormant;
mod interest;
mod legacy;
mod paid_interest;
mod periods;
mod sweeps;
mod value_dates;

use crate::Book;
use crate::account::{Account, AccountFlags};
use crate::context::CommandContext;
use crate::deposit::catalog::DepositCatalog;
use crate::deposit::product::{DepositProduct, DepositRole, deposit_control_account};
use crate::deposit::register::{DepositRecord, FLAG_OPEN, FLAG_RENEWS_AT_MATURITY, NO_PROCESSING_DAY};
use crate::quantity::{AccountId, AccountSlot, BusinessDate, Code, Timestamp};
use crate::status::CreateTransferStatus;
use crate::status::agreement::AgreementStatus as Status;
use fen_deposits::{DepositStatus, Term};
use fen_terms::Day;

/// A validated plan for opening a deposit.
pub(crate) struct DepositOpeningPlan {
    account_slot: AccountSlot,
    product_version_index: u32,
    opened_on: Day,
    renews_at_maturity: bool,
}

impl Book {
    pub(crate) fn put_deposit_product(
        &mut self,
        product: DepositProduct,
        last: Timestamp,
        context: &CommandContext<'_>,
    ) -> Status {
        let accounts = DepositRole::ALL.map(|role| Account {
            id: deposit_control_account(product.id, role),
            ledger: product.ledger,
            code: Code::new(role.code()),
            ..Account::default()
        });
        let catalog = DepositCatalog {
            current: self.deposits.current_product_version(product.id).map(|(_, current)| current),
            version_count: self.deposits.version_count(),
            has_control_account: accounts
                .iter()
                .any(|account| self.accounts.slot_including_unserved(account.id).is_some()),
        };
        let status = catalog.status_of(&product, self.behaviour());
        if status != Status::Created {
            return status;
        }
        if self.deposits.current_product_version(product.id).is_none() {
            self.create_accounts(&accounts, last, context);
        }
        self.record_deposit_product(&product, last);
        self.deposits.prepare_product_change(&product, self.loans.today());
        let existing =
            self.deposits.current_product_version(product.id).map(|(_, existing)| existing.terms.posting);
        let (id, posting) = (product.id, product.terms.posting);
        self.deposits.add_product_version(product);
        if self.behaviour().uses_product_version_of_period() {
            self.activate_product_version(id, existing.is_some_and(|existing| existing != posting));
        }
        Status::Created
    }

    /// Records the date from which a product's newest version is in force. If it changes the posting dates,
    /// reschedules all of the product's savings deposits.
    fn activate_product_version(&mut self, id: u128, posting_dates_changed: bool) {
        let Some((version, _)) = self.deposits.current_product_version(id) else { return };
        if let Some(today) = self.loans.business_date {
            self.deposits.sparse_details.set_version_effective_date(version, today);
        }
        let savings =
            if posting_dates_changed { self.deposits.open_savings_accounts_of(id) } else { Vec::new() };
        for index in savings {
            let next = self.next_posting_day(index, self.loans.today());
            self.deposits.schedule_processing_day(index, next);
        }
    }

    pub(crate) fn open_deposit(
        &mut self,
        account_id: AccountId,
        effective_on: BusinessDate,
        product_id: u128,
        renews_at_maturity: bool,
        previous_timestamp: Timestamp,
    ) -> Status {
        let opening =
            match self.plan_deposit_opening(account_id, effective_on, product_id, renews_at_maturity) {
                Ok(opening) => opening,
                Err(status) => return status,
            };
        let DepositOpeningPlan { account_slot, product_version_index, opened_on: on, renews_at_maturity } =
            opening;
        self.begin_business_date(
            on,
            self.loans.business_days.last_timestamp_before_day(on, previous_timestamp),
        );
        self.loans.business_date = Some(on);
        let terms = &self.deposits.product_version_by_index(product_version_index).terms;
        let from = self.savings_calculator(terms, on).first_day();
        let record = DepositRecord {
            account: account_slot,
            product_version_index,
            opened_on: on.number(),
            period_start: from.number(),
            balance_since: on.number(),
            next_processing_day: NO_PROCESSING_DAY,
            flags: if renews_at_maturity { FLAG_OPEN | FLAG_RENEWS_AT_MATURITY } else { FLAG_OPEN }
                | self.monthly_fee_flag_at_reopening(account_slot, on),
            ..DepositRecord::default()
        };
        self.deposits.open(record);
        let index = self
            .deposits
            .index_of_account(account_slot)
            .expect("a deposit that was just opened has a record");
        self.track_paid_interest(index, self.value_dated_balance(index));
        let next_processing_day = self.next_posting_day(index, on);
        self.deposits.schedule_processing_day(index, next_processing_day);
        self.deposits.schedule_dormancy_check(index);
        let account = self.accounts.get_mut(account_slot);
        account.flags = account.flags.with(AccountFlags::INTEREST_BEARING);
        Status::Created
    }

    pub(crate) fn plan_deposit_opening(
        &self,
        account_id: AccountId,
        effective_on: BusinessDate,
        product_id: u128,
        renews: bool,
    ) -> Result<DepositOpeningPlan, Status> {
        let (product_version_index, product) =
            self.deposits.current_product_version(product_id).ok_or(Status::ProductNotFound)?;
        let account_slot = self.accounts.slot_of(account_id).ok_or(Status::AccountNotFound)?;
        let account = self.accounts.get(account_slot);
        if account.ledger != product.ledger {
            return Err(Status::AccountMustHaveTheProductsLedger);
        }
        if account.flags.contains(AccountFlags::CLOSED) {
            return Err(Status::AccountAlreadyClosed);
        }
        let on = self.deposit_operation_date(effective_on);
        if let Some(index) = self
            .deposits
            .index_of_account(account_slot)
            .filter(|index| self.deposits.record(*index).is_open())
        {
            let record = self.deposits.record(index);
            let is_identical = self.deposits.product_version_by_index(record.product_version_index).id
                == product_id
                && on.is_ok_and(|on| on.number() == record.opened_on);
            return Err(if is_identical { Status::Exists } else { Status::AccountIsADeposit });
        }
        if self.behaviour().checks_customer_closure()
            && self.account_restrictions.customers.is_closed(account_id)
        {
            return Err(Status::Payment(CreateTransferStatus::CustomerIsClosed));
        }
        let on = on?;
        let matures = match product.terms.term {
            None => true,
            Some(Term::Months(months)) => on.plus_months(i32::from(months)).is_some_and(|day| day > on),
            Some(Term::MaturesOn(day)) => day > on,
        };
        if !matures {
            return Err(Status::Terms(DepositStatus::TermMustNotBeZero));
        }
        Ok(DepositOpeningPlan {
            account_slot,
            product_version_index,
            opened_on: on,
            renews_at_maturity: renews && product.terms.term.is_some(),
        })
    }

    /// Returns the date of an operation, which must be the business date. A bank's first operation sets that
    /// date.
    fn deposit_operation_date(&self, effective_on: BusinessDate) -> Result<Day, Status> {
        let requested = Some(effective_on.get()).filter(|number| *number != 0);
        let requested =
            requested.map(|number| Day::from_number(number).ok_or(Status::DateOutOfRange)).transpose()?;
        match (self.loans.business_date, requested) {
            (Some(today), None) => Ok(today),
            (Some(today), Some(on)) if on == today => Ok(today),
            (None, Some(on)) => Ok(on),
            (Some(_), Some(_)) | (None, None) => Err(Status::EffectiveOnMustBeTheBusinessDate),
        }
    }

    pub(crate) fn close_deposit(
        &mut self,
        account_id: AccountId,
        effective_on: BusinessDate,
        previous_timestamp: Timestamp,
        context: &CommandContext<'_>,
    ) -> Status {
        let Some(slot) = self.accounts.slot_of(account_id) else { return Status::AccountNotFound };
        let Some(index) = self.deposits.index_of_account(slot) else { return Status::DepositNotFound };
        if !self.deposits.record(index).is_open() {
            return Status::Exists;
        }
        if self.deposits.is_dormant(slot) {
            return Status::DepositIsDormant;
        }
        let today = match self.deposit_operation_date(effective_on) {
            Ok(today) => today,
            Err(status) => return status,
        };
        self.remove_deposit_from_accruals(index);
        let mut timestamp = previous_timestamp;
        match self.post_amounts_due_at_closure(index, today, &mut timestamp, context) {
            Ok(()) => {}
            Err(status) => return status,
        }
        self.deposits.schedule_processing_day(index, None);
        self.deposits.set_dormancy_check(index, None);
        self.remove_sweep(index);
        self.deposits.prune_balance_history_before(index, Day::MAX);
        self.deposits.sparse_details.clear_deposit(index);
        self.deposits.remove_non_earning_interest_state(index);
        let charges_month_once = self.behaviour().charges_each_month_once();
        let state = if charges_month_once { self.monthly_fee_flag_at_closure(index, today) } else { 0 };
        let record = self.deposits.record_mut(index);
        record.flags = state;
        record.period_start = today.number();
        let account = self.accounts.get_mut(slot);
        account.flags = account.flags.without(AccountFlags::INTEREST_BEARING);
        Status::Created
    }
}
