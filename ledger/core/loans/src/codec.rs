//! The binary encoding of loan products and terms.
//!
//! The product fields of the first release come first, in their original order. The last of them is a flag byte whose
//! second bit indicates that fields of later releases follow: a bit mask of the fields present, then those
//! fields in bit order. A product that uses none of them keeps its original encoding.

use crate::allocation::{ALLOCATION_TARGET_COUNT, Allocation, AllocationTarget, Direction, InAdvance};
use crate::classes::{Class, Classes, ProbationPolicy};
use crate::contract::{DownPaymentFrom, InterestOn, Prepayment, SettlementDay};
use crate::event::{ChargeKind, WaivedDebtKind};
use crate::fees::{FeeRule, Fees, LateFee};
use crate::holidays::{HOLIDAYS_MAX, Holidays, Roll, WEEKDAYS};
use crate::money::Money;
use crate::pricing::{FloatingRate, ProductPricingRules, Repricing, SignedPercent};
use crate::product::{
    Band, FUNDERS_MAX, Funder, LendingLimits, LineKind, Product, REGIONS_MAX, SpecifiedTerms,
};
use crate::subsidy::{Compensation, Subsidy};
use fen_primitives::codec::{AtMost, Field, FieldReader, FieldWriter, Format};
use fen_primitives::layout;
use fen_terms::{Day, PERIODS_MAX};

/// The bits in the last byte of the first release's fields.
const FLAG_COLLECTS_IN_FULL: u8 = 1;
const FLAG_HAS_EXTENSIONS: u8 = 2;

/// The presence bits of the extension fields.
const HAS_RATE_BAND_BASIS: u16 = 1;
const HAS_OBSERVATION_PERIOD: u16 = 2;
const HAS_FLOATING_RATE: u16 = 4;
const HAS_REPRICING: u16 = 8;
const AMORTISES_FEE: u16 = 16;
const HAS_NEGATIVE_REFERENCE: u16 = 32;
const EXTENSION_MASK: u16 = HAS_RATE_BAND_BASIS
    | HAS_OBSERVATION_PERIOD
    | HAS_FLOATING_RATE
    | HAS_REPRICING
    | AMORTISES_FEE
    | HAS_NEGATIVE_REFERENCE;

layout!(SpecifiedTerms {
    rate, periods, period, first_due_on, due_dates as Option<DueDates>, amortisation, interest, accrual,
    day_count, rounding, down_payment, flat_base, grace, later_draws,
});
layout!(Classes { more_days_than, stage_days, non_accrual_days, provision });
layout!(LendingLimits {
    borrowers, exposure as Option<Limit>, exposure_per_borrower as Option<Limit>,
    regions as AtMost<REGIONS_MAX>, ends_on,
});
layout!(Funder { id, share });
layout!(Fees { disbursement, instalment, late });
layout!(FeeRule { amount as Limit, percent });
layout!(LateFee { rule, after_days });
layout!(Subsidy { party, points, share_max, borrower_max as Option<Limit> });
layout!(Compensation { party, share, loan_max as Option<Limit> });
layout!(ProbationPolicy { months, class, stage } if |policy| (1..=3).contains(&policy.stage));
layout!(Repricing { rate, from });

/// Implements the encoding of enums that are stored as their index in `ALL`.
macro_rules! stored_by_index {
    ($($name:ty),*) => {$(
        impl Field for $name {
            fn write(&self, writer: &mut FieldWriter) {
                write_index(writer, Self::ALL.iter().position(|choice| choice == self));
            }
            fn read(reader: &mut FieldReader<'_>) -> Option<Self> {
                Self::ALL.get(usize::from(reader.u8()?)).copied()
            }
        }
    )*};
}

stored_by_index!(InAdvance, Direction, Prepayment, InterestOn, SettlementDay, DownPaymentFrom);
stored_by_index!(ChargeKind, WaivedDebtKind, LineKind, Roll, Class);

fn write_index(writer: &mut FieldWriter, index: Option<usize>) {
    writer.u8(index.and_then(|index| u8::try_from(index).ok()).unwrap_or(0));
}

/// An amount between zero and [`MONEY_MAX`](crate::money::MONEY_MAX).
struct Limit;

impl Format<Money> for Limit {
    fn write(money: &Money, writer: &mut FieldWriter) {
        writer.put(&money.clamp_to_non_negative());
    }

    fn read(reader: &mut FieldReader<'_>) -> Option<Money> {
        Money::from_amount(reader.get()?)
    }
}

/// A list of at most [`PERIODS_MAX`] dates.
struct DueDates;

impl Format<Vec<Day>> for DueDates {
    /// Too many due dates are encoded as an empty list, which is also rejected. Every command therefore fits in
    /// the log and gets its result there.
    fn write(days: &Vec<Day>, writer: &mut FieldWriter) {
        writer.list(if days.len() > usize::from(PERIODS_MAX) { &[] } else { days }, FieldWriter::put);
    }

    fn read(reader: &mut FieldReader<'_>) -> Option<Vec<Day>> {
        reader.list(usize::from(PERIODS_MAX), FieldReader::get)
    }
}

impl Field for Product {
    fn write(&self, writer: &mut FieldWriter) {
        writer.put(&(self.id, self.ledger));
        writer.put(&self.terms);
        <Option<Limit>>::write(&self.amount.min, writer);
        <Option<Limit>>::write(&self.amount.max, writer);
        writer.put(&(self.periods.min, self.periods.max));
        writer.put(&(self.rate.min, self.rate.max));
        writer.put(&self.allocation);
        writer.put(&(self.in_advance, self.prepayment, self.interest_on, self.settlement_day));
        writer.put(&(self.down_payment_from, self.penalty_multiple, self.collects, self.classes));
        writer.put(&self.limits);
        writer.put(&self.funders);
        writer.put(&(self.is_stopped, self.fees));
        writer.put(&self.holidays);
        writer.put(&(self.draws_max, self.line, self.write_off_days));
        writer.put(&(self.subsidy, self.compensation));
        write_extensions(self, writer);
    }

    fn read(reader: &mut FieldReader<'_>) -> Option<Self> {
        let mut product = Self {
            id: reader.get()?,
            ledger: reader.get()?,
            terms: reader.get()?,
            amount: Band { min: <Option<Limit>>::read(reader)?, max: <Option<Limit>>::read(reader)? },
            periods: Band { min: reader.get()?, max: reader.get()? },
            rate: Band { min: reader.get()?, max: reader.get()? },
            allocation: reader.get()?,
            in_advance: reader.get()?,
            prepayment: reader.get()?,
            interest_on: reader.get()?,
            settlement_day: reader.get()?,
            down_payment_from: reader.get()?,
            penalty_multiple: reader.get()?,
            collects: reader.get()?,
            classes: reader.get()?,
            limits: reader.get()?,
            funders: reader.list(FUNDERS_MAX, FieldReader::get)?,
            is_stopped: reader.get()?,
            fees: reader.get()?,
            holidays: reader.get()?,
            draws_max: reader.get()?,
            line: reader.get()?,
            write_off_days: reader.get()?,
            subsidy: reader.get()?,
            compensation: reader.get()?,
            collects_in_full: false,
            rate_per: None,
            watch: None,
            pricing: ProductPricingRules::default(),
        };
        read_extensions(&mut product, reader)?;
        Some(product)
    }
}

fn write_extensions(product: &Product, writer: &mut FieldWriter) {
    let Product { rate_per, watch, pricing, .. } = product;
    let present = if rate_per.is_some() { HAS_RATE_BAND_BASIS } else { 0 };
    let present = present | if watch.is_some() { HAS_OBSERVATION_PERIOD } else { 0 };
    let present = present | if pricing.floating_rate.is_some() { HAS_FLOATING_RATE } else { 0 };
    let present = present | if pricing.repricing.is_some() { HAS_REPRICING } else { 0 };
    let present = present | if pricing.amortises_fee { AMORTISES_FEE } else { 0 };
    let is_negative = pricing.floating_rate.is_some_and(|rate| rate.reference.is_negative);
    let present = present | if is_negative { HAS_NEGATIVE_REFERENCE } else { 0 };
    let collects_in_full = if product.collects_in_full { FLAG_COLLECTS_IN_FULL } else { 0 };
    if present == 0 {
        return writer.u8(collects_in_full);
    }
    writer.u8(collects_in_full | FLAG_HAS_EXTENSIONS);
    writer.u16(present);
    rate_per.inspect(|basis| writer.put(basis));
    watch.inspect(|policy| writer.put(policy));
    pricing.floating_rate.inspect(|rate| writer.put(&(rate.reference.magnitude, rate.from, rate.margin)));
    pricing.repricing.inspect(|repricing| writer.put(repricing));
}

fn read_extensions(product: &mut Product, reader: &mut FieldReader<'_>) -> Option<()> {
    let flags = reader.u8().filter(|flags| flags & !(FLAG_COLLECTS_IN_FULL | FLAG_HAS_EXTENSIONS) == 0)?;
    product.collects_in_full = flags & FLAG_COLLECTS_IN_FULL != 0;
    if flags & FLAG_HAS_EXTENSIONS == 0 {
        return Some(());
    }
    // An empty mask is rejected because it would be a second encoding of a first-release product.
    let present = reader.u16().filter(|present| *present != 0 && *present & !EXTENSION_MASK == 0)?;
    if present & HAS_RATE_BAND_BASIS != 0 {
        product.rate_per = Some(reader.get()?);
    }
    if present & HAS_OBSERVATION_PERIOD != 0 {
        product.watch = Some(reader.get()?);
    }
    let is_negative = present & HAS_NEGATIVE_REFERENCE != 0;
    if present & HAS_FLOATING_RATE != 0 {
        let reference = SignedPercent { magnitude: reader.get()?, is_negative };
        product.pricing.floating_rate =
            Some(FloatingRate { reference, from: reader.get()?, margin: reader.get()? });
    }
    if is_negative && product.pricing.floating_rate.is_none_or(|rate| rate.reference.magnitude.is_zero()) {
        return None;
    }
    if present & HAS_REPRICING != 0 {
        product.pricing.repricing = Some(reader.get()?);
    }
    product.pricing.amortises_fee = present & AMORTISES_FEE != 0;
    Some(())
}

impl Field for Allocation {
    fn write(&self, writer: &mut FieldWriter) {
        for target in self.order() {
            write_index(writer, AllocationTarget::all().position(|other| other == *target));
        }
        writer.put(&self.direction);
    }

    fn read(reader: &mut FieldReader<'_>) -> Option<Self> {
        let indices: [u8; ALLOCATION_TARGET_COUNT] = reader.get()?;
        let order = indices.iter().map(|index| AllocationTarget::all().nth(usize::from(*index)));
        Self::new(&order.collect::<Option<Vec<_>>>()?, reader.get()?)
    }
}

impl Field for Holidays {
    fn write(&self, writer: &mut FieldWriter) {
        writer.put(&self.roll);
        let weekend = (0_u8..).zip(WEEKDAYS).filter(|(_, (day, _))| self.weekend.contains(day));
        writer.put(&weekend.map(|(index, _)| index).collect::<Vec<_>>());
        writer.put(&self.days_off);
        writer.put(&self.working_days);
    }

    fn read(reader: &mut FieldReader<'_>) -> Option<Self> {
        Some(Self {
            roll: reader.get()?,
            weekend: reader
                .list(WEEKDAYS.len(), |reader| Some(WEEKDAYS.get(usize::from(reader.u8()?))?.0))?,
            days_off: reader.list(HOLIDAYS_MAX, FieldReader::get)?,
            working_days: reader.list(HOLIDAYS_MAX, FieldReader::get)?,
        })
    }
}
