//! A deposit product: the terms shared by many accounts, and the control accounts that their interest is
//! posted through.

pub use fen_deposits::TIERS_MAX;

use crate::ProductNumber;
use crate::bank_ids::LOW_64_BITS_MASK;
use crate::codec::{FieldReader, FieldWriter};
use crate::layout;
use crate::quantity::{AccountId, Amount, LedgerCode};
use crate::status::agreement::AgreementStatus as Status;
use fen_deposits::{DepositStatus, DepositTerms};
use fen_loans::control::product_bits_from_product_id;
use fen_terms::{Day, Money};
use std::collections::BTreeMap;

/// The charges on an account, other than interest. They are taken when a period's interest is posted, up to
/// the available funds.
#[derive(Clone, Copy, Default, PartialEq, Eq, Debug)]
pub struct Charges {
    /// The one-off account opening charge, taken with the first posting.
    pub opening: Amount,
    /// The charge for each month that begins in the period.
    pub monthly: Amount,
    /// The charge for each outgoing payment.
    pub payment: Amount,
    /// The number of payments that are free in each month.
    pub free_payments: u16,
    /// The charge for each day that ends with an overdraft above the free amount.
    pub overdraft_day: Amount,
    /// The cap on daily overdraft charges per month. Zero means no cap.
    pub overdraft_month_max: Amount,
    /// Whether charges may overdraw the account, up to its overdraft limit.
    pub may_overdraw: bool,
}

/// The number of days in a month that were charged for because they ended with an overdraft above the free
/// amount.
#[derive(Clone, Copy, Default, PartialEq, Eq, Debug)]
pub(crate) struct ChargedOverdraftDays {
    /// The month of the charged overdraft days, as a single number that combines year and month.
    pub(crate) month: i32,
    pub(crate) days: u32,
}

/// Returns the year and month of a day as a single number.
pub(crate) fn year_month_number(day: Day) -> i32 {
    let (year, month, _) = day.ymd();
    year.saturating_mul(12).saturating_add(i32::try_from(month).unwrap_or(0))
}

impl Charges {
    /// Returns the charges for a period with the given number of chargeable payments.
    pub(crate) fn total_for_period(&self, is_first: bool, months: u32, payments: u32) -> Amount {
        let times = |amount: Amount, count: u32| amount.get().saturating_mul(u128::from(count));
        let once = if is_first { self.opening.get() } else { 0 };
        let recurring = times(self.monthly, months).saturating_add(times(self.payment, payments));
        Amount::new(once.saturating_add(recurring))
    }

    /// Returns the charges for the days in a range that end with an overdraft above `free`. `charged` holds
    /// the days already charged for and is updated. `balances` gives the balance from each day onwards.
    pub(crate) fn overdraft_charges(
        &self,
        free: Money,
        balances: &[(Day, i128)],
        (from, to): (Day, Day),
        charged: &mut ChargedOverdraftDays,
    ) -> Amount {
        if self.overdraft_day.is_zero() {
            return Amount::ZERO;
        }
        let free = i128::try_from(free.get()).unwrap_or(i128::MAX);
        let mut days: BTreeMap<i32, u32> = BTreeMap::new();
        let ends = balances.iter().skip(1).map(|(on, _)| *on).chain([to]);
        for ((begins, balance), ends) in balances.iter().zip(ends) {
            let (mut day, end) = ((*begins).max(from), ends.min(to));
            while day < end && balance.saturating_add(free) < 0 {
                let count = days.entry(year_month_number(day)).or_default();
                *count = count.saturating_add(1);
                day = day.plus_days(1).unwrap_or(end);
            }
        }
        let monthly_cap =
            if self.overdraft_month_max.is_zero() { u128::MAX } else { self.overdraft_month_max.get() };
        let cost = |days: u32| self.overdraft_day.get().saturating_mul(days.into()).min(monthly_cap);
        let mut costs = 0_u128;
        for (month, days) in days {
            let before = if charged.month == month { charged.days } else { 0 };
            let days = days.saturating_add(before);
            costs = costs.saturating_add(cost(days).saturating_sub(cost(before)));
            *charged = ChargedOverdraftDays { month, days };
        }
        Amount::new(costs)
    }

    /// Returns whether any field added after the original product format is set.
    fn has_extended_fields(&self) -> bool {
        !self.overdraft_day.is_zero() || !self.overdraft_month_max.is_zero() || self.may_overdraw
    }
}

/// A deposit product: the terms shared by its interest-bearing accounts.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct DepositProduct {
    /// The product id.
    pub id: u128,
    /// The product's currency.
    pub ledger: LedgerCode,
    /// The interest terms of the product's accounts.
    pub terms: DepositTerms,
    /// The charges on the product's accounts.
    pub charges: Charges,
    /// The number of months without customer activity after which an account becomes dormant. Zero means
    /// never. Certificates never become dormant.
    pub dormant_after: u16,
}

fen_terms::named! {
    /// A control account of a deposit product. As with loan products, each shard keeps its own share.
    #[derive(Clone, Copy, PartialEq, Eq, Debug)]
    pub enum DepositRole {
        /// Expense: posted interest.
        InterestExpense = "deposit_interest_expense",
        /// Income: interest on overdrafts, negative rates, penalties.
        InterestIncome = "deposit_interest_income",
        /// Liability: withholding tax.
        TaxPayable = "withholding_tax_payable",
        /// Liability: accrued interest that has not been posted yet.
        InterestPayable = "deposit_interest_payable",
        /// Asset: accrued overdraft interest that has not been posted yet.
        InterestReceivable = "deposit_interest_receivable",
        /// Income: charges.
        FeeIncome = "deposit_fee_income",
    }
}

impl DepositRole {
    /// Returns the role's number within the account id. Loan roles use the lower numbers.
    pub const fn number(self) -> u8 {
        match self {
            Self::InterestExpense => 0xf0,
            Self::InterestIncome => 0xf1,
            Self::TaxPayable => 0xf2,
            Self::InterestPayable => 0xf3,
            Self::InterestReceivable => 0xf4,
            Self::FeeIncome => 0xf5,
        }
    }

    /// Returns the account code.
    pub const fn code(self) -> u16 {
        match self {
            Self::InterestExpense => 9_050,
            Self::InterestIncome => 9_051,
            Self::TaxPayable => 9_052,
            Self::InterestPayable => 9_053,
            Self::InterestReceivable => 9_054,
            Self::FeeIncome => 9_055,
        }
    }
}

/// Returns the id of a deposit product's control account.
pub fn deposit_control_account(product_id: u128, role: DepositRole) -> AccountId {
    let low =
        u128::from(product_bits_from_product_id(ProductNumber(product_id))) << 8 | u128::from(role.number());
    AccountId::new(LOW_64_BITS_MASK << 64 | low)
}

impl DepositProduct {
    /// Returns whether any field added after the original product format is set.
    pub(crate) fn has_extended_fields(&self) -> bool {
        self.charges.has_extended_fields() || self.dormant_after > 0
    }
}

impl DepositProduct {
    /// Returns the first validation rule that the product violates, independently of ledger state.
    pub fn first_validation_error(&self) -> Option<Status> {
        if self.id == 0 {
            return Some(Status::IdMustNotBeZero);
        }
        if self.id == u128::MAX {
            return Some(Status::IdMustNotBeIntMax);
        }
        if self.ledger.is_zero() {
            return Some(Status::LedgerMustNotBeZero);
        }
        let change_tier_counts = self.terms.changes.iter().map(|change| change.tiers.len());
        let introductory_tier_counts =
            self.terms.introductory.iter().map(|introductory| introductory.tiers.len());
        let held_rate_count = self.terms.held_rates.len();
        let tiers = change_tier_counts
            .chain(introductory_tier_counts)
            .chain([held_rate_count])
            .fold(self.terms.tiers.len(), usize::saturating_add);
        if tiers > TIERS_MAX || self.terms.changes.len() > TIERS_MAX {
            return Some(Status::Terms(DepositStatus::TooManyTiers));
        }
        self.terms.check().err().map(Status::Terms)
    }
}

// The fields of the first product format.
layout!(DepositProduct { id, ledger, terms, charges; dormant_after: 0 });
layout!(Charges { opening, monthly, payment, free_payments; ..Charges::default() });

impl DepositProduct {
    /// Writes the fields that were added after the first product format.
    pub(crate) fn write_extended_fields(&self, writer: &mut FieldWriter) {
        let Charges { overdraft_day, overdraft_month_max, may_overdraw, .. } = self.charges;
        writer.put(&(overdraft_day, overdraft_month_max, may_overdraw, self.dormant_after));
    }

    /// Reads the fields that were added after the first product format.
    pub(crate) fn read_extended_fields(&mut self, reader: &mut FieldReader<'_>) -> Option<()> {
        let Charges { overdraft_day, overdraft_month_max, may_overdraw, .. } = &mut self.charges;
        (*overdraft_day, *overdraft_month_max, *may_overdraw, self.dormant_after) = reader.get()?;
        Some(())
    }
}

layout!(ChargedOverdraftDays { month, days });
