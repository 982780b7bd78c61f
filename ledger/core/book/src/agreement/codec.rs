//! Binary encoding of deposit products, sweeps and spending rules. Fields are written in sequence, as for loans
//! (`loan/codec.rs`).

use crate::codec::{FieldReader, FieldWriter, choices};
use crate::deposit::product::{Charges, DepositProduct, TIERS_MAX};
use crate::deposit::sweep::Sweep;
use crate::purpose::rule::{PAYEES_MAX, SpendingRule};
use crate::quantity::{AccountId, Amount, Code, LedgerCode};
use fen_deposits::{
    AfterMaturity, AnnualRate, Backdated, BalanceRule, Booked, ChangeRule, ChargedOverdraft, Compounding,
    DepositDayCount, DepositTerms, EarlyWay, EarlyWithdrawalTerms, HoldingPeriodRate,
    InterestPostingSchedule, InterestRounding, IntroductoryRates, MaturedOn, MinimumBalance, MinimumBy,
    Overdraft, PostingEvery, RateChange, RoundedEach, RoundingUnit, Term, Tier, TierRule, Withholding,
};
use fen_terms::{DayCount, Money, Percent, RoundingMode};

choices! {
    tier_rule: TierRule;
    change_rule: ChangeRule;
    balance_rule: BalanceRule;
    minimum_by: MinimumBy;
    compounding: Compounding;
    posting_every: PostingEvery;
    booked: Booked;
    rounded_each: RoundedEach;
    early_way: EarlyWay;
    matured_on: MaturedOn;
    charged_overdraft: ChargedOverdraft;
    backdated: Backdated;
}

impl FieldWriter {
    fn annual_rate(&mut self, rate: AnnualRate) {
        self.u128(rate.parts().cast_unsigned());
    }

    fn unsigned_money(&mut self, money: Money) {
        self.u128(money.get());
    }

    fn rounding_unit(&mut self, (mode, unit): (RoundingMode, RoundingUnit)) {
        self.rounding_mode(mode);
        let (minor, denominator) = unit.fraction();
        self.u128(minor);
        self.u128(denominator);
    }

    fn tiers(&mut self, tiers: &[Tier]) {
        self.list(tiers, |writer, tier| {
            writer.unsigned_money(tier.above);
            writer.annual_rate(tier.annual_rate);
        });
    }

    fn day_count_rule(&mut self, day_count_rule: DepositDayCount) {
        match day_count_rule {
            DepositDayCount::Months => self.u8(0),
            DepositDayCount::Days(count) => self.u8(count.number()),
        }
    }

    fn withholding(&mut self, tax: Withholding) {
        self.percent(tax.percent);
        self.rounding_unit((tax.mode, tax.to));
    }

    fn deposit_terms(&mut self, terms: &DepositTerms) {
        self.tiers(&terms.tiers);
        self.tier_rule(terms.tier_rule);
        self.list(&terms.changes, |writer, change| {
            writer.day(change.on);
            writer.tiers(&change.tiers);
        });
        self.change_rule(terms.change_rule);
        self.balance_rule(terms.balance);
        self.optional(terms.minimum, |writer, minimum| {
            writer.unsigned_money(minimum.amount);
            writer.minimum_by(minimum.by);
        });
        self.day_count_rule(terms.day_count);
        self.compounding(terms.compounding);
        self.posting_every(terms.posting.every);
        self.optional(terms.posting.last_day, Self::u8);
        self.optional(terms.posting.booked, Self::booked);
        self.rounding_unit((terms.rounding.mode, terms.rounding.to));
        self.rounded_each(terms.rounding.each);
        self.optional(terms.whole_units, Self::unsigned_money);
        self.optional(terms.overdraft, |writer, overdraft| {
            writer.annual_rate(overdraft.annual_rate);
            writer.unsigned_money(overdraft.free);
        });
        self.optional(terms.withholding, Self::withholding);
        self.optional(terms.term, |writer, term| match term {
            Term::Months(months) => {
                writer.flag(false);
                writer.u16(months);
            }
            Term::MaturesOn(day) => {
                writer.flag(true);
                writer.day(day);
            }
        });
        self.optional(terms.early, |writer, early| {
            writer.early_way(early.way);
            writer.optional(early.annual_rate, Self::annual_rate);
            writer.annual_rate(early.less);
            writer.u16(early.days);
            writer.optional(early.part, Self::unsigned_money);
        });
        self.optional(terms.after_maturity, |writer, after| {
            writer.annual_rate(after.annual_rate);
            writer.matured_on(after.on);
        });
        self.backdated(terms.backdated);
    }

    pub(crate) fn deposit_product(&mut self, product: &DepositProduct) {
        self.u128(product.id);
        self.u32(product.ledger.get());
        self.deposit_terms(&product.terms);
        let Charges { opening, monthly, payment, free_payments, .. } = product.charges;
        for amount in [opening, monthly, payment] {
            self.amount(amount);
        }
        self.u16(free_payments);
    }

    /// Writes the fields that were added after the first product format.
    pub(crate) fn write_extended_product_fields(&mut self, product: &DepositProduct) {
        self.amount(product.charges.overdraft_day);
        self.amount(product.charges.overdraft_month_max);
        self.flag(product.charges.may_overdraw);
        self.u16(product.dormant_after);
    }

    /// Writes the terms that were added in behaviour version 5.
    pub(crate) fn v5_deposit_terms(&mut self, terms: &DepositTerms) {
        self.list(&terms.further_taxes, |writer, tax| writer.withholding(*tax));
        self.charged_overdraft(terms.charged_overdraft);
        self.optional(terms.year_ends_in, Self::u8);
        self.list(&terms.held_rates, |writer, held| {
            writer.u16(held.months);
            writer.annual_rate(held.annual_rate);
        });
        self.flag(terms.introductory.is_some());
        if let Some(introductory) = &terms.introductory {
            self.u16(introductory.months);
            self.tiers(&introductory.tiers);
        }
    }

    pub(crate) fn sweep(&mut self, sweep: &Sweep) {
        self.u128(sweep.to.get());
        self.optional(sweep.ceiling, Self::amount);
        self.optional(sweep.floor, Self::amount);
    }

    pub(crate) fn spending_rule(&mut self, rule: &SpendingRule) {
        self.list(&rule.payees, |writer, payee| writer.u128(payee.get()));
        self.list(&rule.payee_codes, |writer, code| writer.u16(code.get()));
        self.optional(rule.from, Self::day);
        self.optional(rule.until, Self::day);
        self.optional(rule.payment_max, Self::amount);
        self.optional(rule.day_max, Self::amount);
        self.optional(rule.total_max, Self::amount);
        self.optional(rule.payments_max, Self::u32);
        self.optional(rule.rest_to, |writer, account| writer.u128(account.get()));
    }
}

impl FieldReader<'_> {
    fn annual_rate(&mut self) -> Option<AnnualRate> {
        AnnualRate::from_parts(self.u128()?.cast_signed())
    }

    fn unsigned_money(&mut self) -> Option<Money> {
        Some(Money::new(self.u128()?))
    }

    fn rounding_unit(&mut self) -> Option<(RoundingMode, RoundingUnit)> {
        let mode = self.rounding_mode()?;
        Some((mode, RoundingUnit::from_fraction(self.u128()?, self.u128()?)?))
    }

    fn rate_tiers(&mut self) -> Option<Vec<Tier>> {
        self.list(TIERS_MAX, |reader| {
            Some(Tier { above: reader.unsigned_money()?, annual_rate: reader.annual_rate()? })
        })
    }

    fn day_count_rule(&mut self) -> Option<DepositDayCount> {
        match self.u8()? {
            0 => Some(DepositDayCount::Months),
            number => DayCount::from_number(number).map(DepositDayCount::Days),
        }
    }

    fn interest_posting_rule(&mut self) -> Option<InterestPostingSchedule> {
        Some(InterestPostingSchedule {
            every: self.posting_every()?,
            last_day: self.optional(Self::u8)?,
            booked: self.optional(Self::booked)?,
        })
    }

    fn withholding(&mut self) -> Option<Withholding> {
        let percent: Percent = self.percent()?;
        let (mode, to) = self.rounding_unit()?;
        Some(Withholding { percent, mode, to })
    }

    fn deposit_term(&mut self) -> Option<Term> {
        if self.flag()? { self.day().map(Term::MaturesOn) } else { self.u16().map(Term::Months) }
    }

    fn early_withdrawal(&mut self) -> Option<EarlyWithdrawalTerms> {
        Some(EarlyWithdrawalTerms {
            way: self.early_way()?,
            annual_rate: self.optional(Self::annual_rate)?,
            less: self.annual_rate()?,
            days: self.u16()?,
            part: self.optional(Self::unsigned_money)?,
        })
    }

    fn deposit_terms(&mut self) -> Option<DepositTerms> {
        Some(DepositTerms {
            tiers: self.rate_tiers()?,
            tier_rule: self.tier_rule()?,
            changes: self.list(TIERS_MAX, |reader| {
                Some(RateChange { on: reader.day()?, tiers: reader.rate_tiers()? })
            })?,
            change_rule: self.change_rule()?,
            balance: self.balance_rule()?,
            minimum: self.optional(|reader| {
                Some(MinimumBalance { amount: reader.unsigned_money()?, by: reader.minimum_by()? })
            })?,
            day_count: self.day_count_rule()?,
            compounding: self.compounding()?,
            posting: self.interest_posting_rule()?,
            rounding: {
                let (mode, to) = self.rounding_unit()?;
                InterestRounding { mode, to, each: self.rounded_each()? }
            },
            whole_units: self.optional(Self::unsigned_money)?,
            overdraft: self.optional(|reader| {
                Some(Overdraft { annual_rate: reader.annual_rate()?, free: reader.unsigned_money()? })
            })?,
            withholding: self.optional(Self::withholding)?,
            term: self.optional(Self::deposit_term)?,
            early: self.optional(Self::early_withdrawal)?,
            after_maturity: self.optional(|reader| {
                Some(AfterMaturity { annual_rate: reader.annual_rate()?, on: reader.matured_on()? })
            })?,
            backdated: self.backdated()?,
            ..DepositTerms::simple(AnnualRate::ZERO)
        })
    }

    /// Reads the terms that were added in behaviour version 5 into `terms`.
    pub(crate) fn v5_deposit_terms(&mut self, mut terms: DepositTerms) -> Option<DepositTerms> {
        terms.further_taxes = self.list(TIERS_MAX, Self::withholding)?;
        terms.charged_overdraft = self.charged_overdraft()?;
        terms.year_ends_in = self.optional(Self::u8)?;
        terms.held_rates = self.list(TIERS_MAX, |reader| {
            Some(HoldingPeriodRate { months: reader.u16()?, annual_rate: reader.annual_rate()? })
        })?;
        if self.flag()? {
            terms.introductory = Some(IntroductoryRates { months: self.u16()?, tiers: self.rate_tiers()? });
        }
        Some(terms)
    }

    pub(crate) fn deposit_product(&mut self) -> Option<DepositProduct> {
        Some(DepositProduct {
            id: self.u128()?,
            ledger: LedgerCode::new(self.u32()?),
            terms: self.deposit_terms()?,
            charges: Charges {
                opening: Amount::new(self.u128()?),
                monthly: Amount::new(self.u128()?),
                payment: Amount::new(self.u128()?),
                free_payments: self.u16()?,
                ..Charges::default()
            },
            dormant_after: 0,
        })
    }

    /// Reads the fields that were added after the first product format into `product`.
    pub(crate) fn read_extended_product_fields(
        &mut self,
        mut product: DepositProduct,
    ) -> Option<DepositProduct> {
        product.charges.overdraft_day = self.amount()?;
        product.charges.overdraft_month_max = self.amount()?;
        product.charges.may_overdraw = self.flag()?;
        product.dormant_after = self.u16()?;
        Some(product)
    }

    pub(crate) fn sweep(&mut self) -> Option<Sweep> {
        Some(Sweep {
            to: AccountId::new(self.u128()?),
            ceiling: self.optional(Self::amount)?,
            floor: self.optional(Self::amount)?,
        })
    }

    pub(crate) fn spending_rule(&mut self) -> Option<SpendingRule> {
        Some(SpendingRule {
            payees: self.list(PAYEES_MAX, |reader| reader.u128().map(AccountId::new))?,
            payee_codes: self.list(PAYEES_MAX, |reader| reader.u16().map(Code::new))?,
            from: self.optional(Self::day)?,
            until: self.optional(Self::day)?,
            payment_max: self.optional(Self::amount)?,
            day_max: self.optional(Self::amount)?,
            total_max: self.optional(Self::amount)?,
            payments_max: self.optional(Self::u32)?,
            rest_to: self.optional(|reader| reader.u128().map(AccountId::new))?,
        })
    }
}
