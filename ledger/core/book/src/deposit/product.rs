//! A deposit product: terms that many accounts share, and the accounts that their interest goes through.

use crate::bank_ids::ONES;
use crate::loan::control::product_bits;
use crate::quantity::{AccountId, Amount, LedgerCode};
use fen_deposits::DepositTerms;
use fen_terms::{Day, Money};
use std::collections::BTreeMap;

/// The most tiers in all of a product's rates together: so a product fits a record of history.
pub const TIERS_MAX: usize = 1_000;

/// What an account costs, besides interest. It is taken when a period's interest is posted, as far as the money there goes.
#[derive(Clone, Copy, Default, PartialEq, Eq, Debug)]
pub struct Charges {
    /// Once, with the first posting.
    pub opening: Amount,
    /// For each month that begins in the period.
    pub monthly: Amount,
    /// For each payment to others,
    pub payment: Amount,
    /// but for so many in each of these months.
    pub free_payments: u16,
    /// For each day at whose end the account is overdrawn by more than is free,
    pub overdraft_day: Amount,
    /// but so much for the days of one month at most; nothing is no bound.
    pub overdraft_month_max: Amount,
    /// Whether all of this may overdraw the account, as far as it may be overdrawn.
    pub may_overdraw: bool,
}

/// How many days of a month, at whose ends an account was overdrawn by more than is free, were charged for.
#[derive(Clone, Copy, Default, PartialEq, Eq, Debug)]
pub(crate) struct OverdrawnDays {
    /// The month, with its year, as one number.
    pub(crate) month: i32,
    pub(crate) days: u32,
}

/// Months as one number.
pub(crate) fn month(day: Day) -> i32 {
    let (year, month, _) = day.ymd();
    year.saturating_mul(12).saturating_add(i32::try_from(month).unwrap_or(0))
}

impl Charges {
    /// How many payments of a period cost something by the rules before behaviour 5, which look at all of its months together.
    pub(crate) fn chargeable_payments(&self, months: u32, payments: u32) -> u32 {
        // An account that is closed before another month begins has the free payments of one all the same.
        payments.saturating_sub(u32::from(self.free_payments).saturating_mul(months.max(1)))
    }

    /// What a period costs in which so many payments were not free.
    pub(crate) fn for_period(&self, is_first: bool, months: u32, payments: u32) -> Amount {
        let times = |amount: Amount, count: u32| amount.get().saturating_mul(u128::from(count));
        let once = if is_first { self.opening.get() } else { 0 };
        let recurring = times(self.monthly, months).saturating_add(times(self.payment, payments));
        Amount::new(once.saturating_add(recurring))
    }

    /// What the days from one to another cost at whose end an account was overdrawn by more than `free`, beside those that `charged`
    /// has, and counts on in there. `balances` are what stood from each day on.
    pub(crate) fn overdraft_charges(
        &self,
        free: Money,
        balances: &[(Day, i128)],
        (from, to): (Day, Day),
        charged: &mut OverdrawnDays,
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
                let count = days.entry(month(day)).or_default();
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
            *charged = OverdrawnDays { month, days };
        }
        Amount::new(costs)
    }

    /// Whether more is stated than the first products could.
    fn has_extended_fields(&self) -> bool {
        !self.overdraft_day.is_zero() || !self.overdraft_month_max.is_zero() || self.may_overdraw
    }
}

/// Terms for accounts that earn.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct DepositProduct {
    /// Who it is.
    pub id: u128,
    /// Its currency.
    pub ledger: LedgerCode,
    /// What its accounts earn.
    pub terms: DepositTerms,
    /// What they cost.
    pub charges: Charges,
    /// After so many months without a movement of its customer's own an account is dormant; nothing is never. Certificates never are.
    pub dormant_after: u16,
}

/// A control account of a deposit product. Every shard keeps its own part, as of those of loan products.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum DepositRole {
    /// Expense: interest that was posted.
    InterestExpense,
    /// Income: interest on overdrafts, negative rates, penalties.
    InterestIncome,
    /// Liability: tax that was kept back.
    TaxPayable,
    /// Liability: interest that was earned and is not posted yet.
    InterestPayable,
    /// Asset: the same of overdrafts.
    InterestReceivable,
    /// Income: charges.
    FeeIncome,
}

impl DepositRole {
    /// Every role.
    pub const ALL: [Self; 6] = [
        Self::InterestExpense,
        Self::InterestIncome,
        Self::TaxPayable,
        Self::InterestPayable,
        Self::InterestReceivable,
        Self::FeeIncome,
    ];

    /// The number within the account's id; loans' roles have the lower ones.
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

    /// The account's code.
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

    /// The name that people read.
    pub const fn name(self) -> &'static str {
        match self {
            Self::InterestExpense => "deposit_interest_expense",
            Self::InterestIncome => "deposit_interest_income",
            Self::TaxPayable => "withholding_tax_payable",
            Self::InterestPayable => "deposit_interest_payable",
            Self::InterestReceivable => "deposit_interest_receivable",
            Self::FeeIncome => "deposit_fee_income",
        }
    }
}

/// The control account of a deposit product.
pub fn deposit_control_account(product_id: u128, role: DepositRole) -> AccountId {
    let low = u128::from(product_bits(product_id)) << 8 | u128::from(role.number());
    AccountId::new(ONES << 64 | low)
}

impl DepositProduct {
    /// Whether more is stated than the first products could.
    pub(crate) fn has_extended_fields(&self) -> bool {
        self.charges.has_extended_fields() || self.dormant_after > 0
    }
}
