//! The binary encoding of deposit terms, for the log and for checkpoints.

use crate::ReversedPayment;
use crate::count::DepositDayCount;
use crate::rate::{AnnualRate, RoundingUnit};
use crate::terms::{
    AfterMaturity, Backdated, BalanceRule, Booked, ChangeRule, ChargedOverdraft, Compounding, DepositTerms,
    EarlyWay, EarlyWithdrawalTerms, HoldingPeriodRate, InterestPostingSchedule, InterestRounding,
    IntroductoryRates, MaturedOn, MinimumBalance, MinimumBy, Overdraft, PostingEvery, RateChange,
    RoundedEach, Term, Tier, TierRule, Withholding,
};
use fen_primitives::codec::{AtMost, Field, FieldReader, FieldWriter};
use fen_primitives::layout;
use fen_terms::DayCount;

/// The maximum number of tiers across all of a product's rates, so that a product fits in one history record.
pub const TIERS_MAX: usize = 1_000;

layout!(numbered Backdated, BalanceRule, Booked, ChangeRule, ChargedOverdraft, Compounding, EarlyWay);
layout!(numbered MaturedOn, MinimumBy, PostingEvery, RoundedEach, TierRule);

// The terms of the first product format. See `DepositTerms::write_extended_fields` for the others.
layout!(DepositTerms {
    tiers as AtMost<TIERS_MAX>, tier_rule, changes as AtMost<TIERS_MAX>, change_rule, balance, minimum,
    day_count, compounding, posting, rounding, whole_units, overdraft, withholding, term, early,
    after_maturity, backdated;
    ..DepositTerms::simple(AnnualRate::ZERO)
});
layout!(Tier { above, annual_rate });
layout!(RateChange { on, tiers as AtMost<TIERS_MAX> });
layout!(MinimumBalance { amount, by });
layout!(InterestPostingSchedule { every, last_day, booked });
layout!(InterestRounding { mode, to, each });
layout!(Overdraft { annual_rate, free });
layout!(Withholding { percent, mode, to });
layout!(enum Term: u8 {
    0 => Months(months),
    1 => MaturesOn(day),
});
layout!(EarlyWithdrawalTerms { way, annual_rate, less, days, part });
layout!(AfterMaturity { annual_rate, on });
layout!(ReversedPayment { paid_on, back_on, amount });
layout!(HoldingPeriodRate { months, annual_rate });
layout!(IntroductoryRates { months, tiers as AtMost<TIERS_MAX> });

impl DepositTerms {
    /// Writes the terms that were added in behaviour version 5.
    pub fn write_extended_fields(&self, writer: &mut FieldWriter) {
        writer.put(&self.further_taxes);
        writer.put(&self.charged_overdraft);
        writer.put(&self.year_ends_in);
        writer.put(&self.held_rates);
        writer.put(&self.introductory);
    }

    /// Reads the terms that were added in behaviour version 5.
    pub fn read_extended_fields(&mut self, reader: &mut FieldReader<'_>) -> Option<()> {
        self.further_taxes = reader.list(TIERS_MAX, FieldReader::get)?;
        self.charged_overdraft = reader.get()?;
        self.year_ends_in = reader.get()?;
        self.held_rates = reader.list(TIERS_MAX, FieldReader::get)?;
        self.introductory = reader.get()?;
        Some(())
    }
}

impl Field for AnnualRate {
    fn write(&self, writer: &mut FieldWriter) {
        writer.i128(self.parts());
    }

    fn read(reader: &mut FieldReader<'_>) -> Option<Self> {
        Self::from_parts(reader.i128()?)
    }
}

impl Field for RoundingUnit {
    fn write(&self, writer: &mut FieldWriter) {
        writer.put(&self.fraction());
    }

    fn read(reader: &mut FieldReader<'_>) -> Option<Self> {
        Self::from_fraction(reader.u128()?, reader.u128()?)
    }
}

impl Field for DepositDayCount {
    fn write(&self, writer: &mut FieldWriter) {
        match self {
            Self::Months => writer.u8(0),
            Self::Days(count) => writer.put(count),
        }
    }

    fn read(reader: &mut FieldReader<'_>) -> Option<Self> {
        match reader.u8()? {
            0 => Some(Self::Months),
            number => DayCount::from_number(number).map(Self::Days),
        }
    }
}
