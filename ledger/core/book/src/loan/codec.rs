//! Binary encoding of loan commands. Products are encoded in a sibling module. See
//! [`command`](super::command) for the layout.

use super::allocation::{Direction, InAdvance};
use super::classes::Class;
use super::contract::{DownPaymentFrom, InterestOn, Prepayment, SettlementDay};
use super::event::{ChargeKind, WaivedDebtKind};
use super::holidays::Roll;
use super::money::{MONEY_MAX, Money};
use super::order::{LoanAction, LoanOperation, Opening, OriginationData, TAG_DISBURSE, TAG_OPEN_CREDIT_LINE};
use super::product::{LineKind, SpecifiedTerms};
use crate::codec::{FieldReader, FieldWriter, choices};
use crate::quantity::Amount;
use fen_terms::{
    Accrual, Amortisation, DayCount, FlatBase, Grace, InterestMethod, LaterDraws, PERIODS_MAX, Period,
    PeriodUnit, Rate, RateBasis, Rounding, RoundingMode,
};

choices! {
    amortisation: Amortisation;
    interest: InterestMethod;
    accrual: Accrual;
    day_count: DayCount;
    flat_base: FlatBase;
    later_draws: LaterDraws;
    period_unit: PeriodUnit;
    rate_basis: RateBasis;
    rounding_mode: RoundingMode;
}

/// Implements the codec for enums that are stored as their index in `ALL`.
macro_rules! indexed_choices {
    ($($name:ident: $choice:ty;)*) => {
        impl FieldWriter {
            $(pub(crate) fn $name(&mut self, value: $choice) {
                let place = <$choice>::ALL.iter().position(|choice| *choice == value);
                self.u8(place.and_then(|place| u8::try_from(place).ok()).unwrap_or(0));
            })*
        }
        impl FieldReader<'_> {
            $(pub(crate) fn $name(&mut self) -> Option<$choice> {
                <$choice>::ALL.get(usize::from(self.u8()?)).copied()
            })*
        }
    };
}

indexed_choices! {
    in_advance: InAdvance;
    direction: Direction;
    prepayment: Prepayment;
    interest_on: InterestOn;
    settlement_day: SettlementDay;
    down_payment_from: DownPaymentFrom;
    charge_kind: ChargeKind;
    debt_kind: WaivedDebtKind;
    line_kind: LineKind;
    roll: Roll;
    class: Class;
}

impl FieldWriter {
    pub(crate) fn money(&mut self, value: Money) {
        self.u128(value.clamp_to_non_negative().to_amount().get());
    }

    pub(super) fn write_rate(&mut self, value: Rate) {
        self.rate_basis(value.basis);
        self.percent(value.percent);
    }

    pub(crate) fn write_period(&mut self, value: Period) {
        self.period_unit(value.unit);
        self.u16(value.every);
    }

    fn write_rounding(&mut self, value: Rounding) {
        self.rounding_mode(value.mode);
        self.u128(value.to.get());
        self.optional(value.instalment_to, |writer, unit| writer.u128(unit.get()));
    }

    fn write_grace(&mut self, value: Grace) {
        self.u16(value.principal);
        self.u16(value.interest);
        self.u16(value.interest_free);
    }

    pub(crate) fn write_specified_terms(&mut self, terms: &SpecifiedTerms) {
        self.optional(terms.rate, Self::write_rate);
        self.optional(terms.periods, Self::u16);
        self.optional(terms.period, Self::write_period);
        self.optional(terms.first_due_on, Self::day);
        self.optional(terms.due_dates.as_deref(), |writer, days| {
            // Specified terms with too many due dates are encoded with an empty list, which is also rejected. Every command
            // therefore fits in the log and gets its result there.
            let days = if days.len() > usize::from(PERIODS_MAX) { &[] } else { days };
            writer.list(days, |writer, day| writer.day(*day));
        });
        self.optional(terms.amortisation, Self::amortisation);
        self.optional(terms.interest, Self::interest);
        self.optional(terms.accrual, Self::accrual);
        self.optional(terms.day_count, Self::day_count);
        self.optional(terms.rounding, Self::write_rounding);
        self.optional(terms.down_payment, Self::percent);
        self.optional(terms.flat_base, Self::flat_base);
        self.optional(terms.grace, Self::write_grace);
        self.optional(terms.later_draws, Self::later_draws);
    }

    pub(super) fn write_loan_opening(&mut self, opening: &Opening) {
        self.u128(opening.product_id);
        self.u128(opening.account_id.get());
        self.amount(opening.amount);
        self.write_specified_terms(&opening.terms);
        let OriginationData { decision, model_version, score, region, is_first_time_borrower, collateral } =
            opening.facts;
        self.u128(decision);
        self.u32(model_version);
        self.u32(score);
        self.u32(region);
        self.flag(is_first_time_borrower);
        self.u128(collateral);
    }
}

impl FieldReader<'_> {
    pub(crate) fn money(&mut self) -> Option<Money> {
        Some(self.u128()?)
            .filter(|minor| *minor <= MONEY_MAX)
            .and_then(|minor| Money::from_amount(Amount::new(minor)))
    }

    pub(super) fn read_rate(&mut self) -> Option<Rate> {
        Some(Rate { basis: self.rate_basis()?, percent: self.percent()? })
    }

    pub(crate) fn read_period(&mut self) -> Option<Period> {
        Some(Period { unit: self.period_unit()?, every: self.u16()? })
    }

    fn read_rounding(&mut self) -> Option<Rounding> {
        let (mode, to) = (self.rounding_mode()?, fen_terms::Money::new(self.u128()?));
        let instalment_to = self.optional(Self::u128)?.map(fen_terms::Money::new);
        Some(Rounding { mode, to, instalment_to })
    }

    fn read_grace(&mut self) -> Option<Grace> {
        Some(Grace { principal: self.u16()?, interest: self.u16()?, interest_free: self.u16()? })
    }

    pub(crate) fn read_specified_terms(&mut self) -> Option<SpecifiedTerms> {
        Some(SpecifiedTerms {
            rate: self.optional(Self::read_rate)?,
            periods: self.optional(Self::u16)?,
            period: self.optional(Self::read_period)?,
            first_due_on: self.optional(Self::day)?,
            due_dates: self.optional(|reader| reader.list(usize::from(PERIODS_MAX), Self::day))?,
            amortisation: self.optional(Self::amortisation)?,
            interest: self.optional(Self::interest)?,
            accrual: self.optional(Self::accrual)?,
            day_count: self.optional(Self::day_count)?,
            rounding: self.optional(Self::read_rounding)?,
            down_payment: self.optional(Self::percent)?,
            flat_base: self.optional(Self::flat_base)?,
            grace: self.optional(Self::read_grace)?,
            later_draws: self.optional(Self::later_draws)?,
        })
    }

    pub(super) fn read_loan_opening(&mut self) -> Option<Opening> {
        Some(Opening {
            product_id: self.u128()?,
            account_id: self.account()?,
            amount: self.amount()?,
            terms: self.read_specified_terms()?,
            facts: OriginationData {
                decision: self.u128()?,
                model_version: self.u32()?,
                score: self.u32()?,
                region: self.u32()?,
                is_first_time_borrower: self.flag()?,
                collateral: self.u128()?,
            },
        })
    }

    pub(crate) fn read_loan_operation(&mut self) -> Option<LoanOperation> {
        let (id, loan_id, effective_on) = (self.u128()?, self.u128()?, self.date()?);
        let number = self.u16()?;
        Some(LoanOperation { id, loan_id, effective_on, act: self.read_loan_action(number)? })
    }

    /// Returns a command's id and the id of the event that it reverses, if any. The other fields are parsed
    /// and discarded.
    pub(crate) fn read_event_and_reversed_id(&mut self) -> Option<(u128, Option<u128>)> {
        let (id, _loan_id, _effective_on) = (self.u128()?, self.u128()?, self.date()?);
        let reversed_id = match self.u16()? {
            // Loan openings are the most common operations. Decoding them as a boxed `LoanAction` would double the cost.
            TAG_OPEN_CREDIT_LINE | TAG_DISBURSE => {
                drop(self.read_loan_opening()?);
                None
            }
            number => {
                let operation = self.read_loan_action(number)?;
                if let LoanAction::Reverse { event_id } = operation { Some(event_id) } else { None }
            }
        };
        Some((id, reversed_id))
    }
}
