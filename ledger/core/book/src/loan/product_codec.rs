//! Binary encoding of products. See [`command`](super::command) for the format.
//!
//! The fields of the first release come first, in their original order. The last of them is a flag byte whose
//! second bit indicates that fields of later releases follow: a bit mask of the fields present, then those
//! fields in bit order. A product that uses none of them keeps its original encoding.

use super::allocation::{ALLOCATION_TARGET_COUNT, Allocation, AllocationTarget};
use super::classes::{Classes, ProbationPolicy};
use super::fees::{FeeRule, Fees, LateFee};
use super::holidays::{HOLIDAYS_MAX, Holidays, WEEKDAYS};
use super::pricing::{FloatingRate, ProductPricingRules, Repricing};
use super::product::{Band, FUNDERS_MAX, Funder, LendingLimits, Product, REGIONS_MAX};
use super::subsidy::{Compensation, Subsidy};
use crate::codec::{FieldReader, FieldWriter};
use crate::quantity::LedgerCode;
use std::sync::Arc;

/// The bits in the last byte of the first release's fields.
const FLAG_COLLECTS_IN_FULL: u8 = 1;
const FLAG_HAS_EXTENSIONS: u8 = 2;

/// The presence bits of the extension fields.
const HAS_RATE_BAND_BASIS: u16 = 1;
const HAS_OBSERVATION_PERIOD: u16 = 2;
const HAS_FLOATING_RATE: u16 = 4;
const HAS_REPRICING: u16 = 8;
const AMORTISES_FEE: u16 = 16;
const EXTENSION_MASK: u16 =
    HAS_RATE_BAND_BASIS | HAS_OBSERVATION_PERIOD | HAS_FLOATING_RATE | HAS_REPRICING | AMORTISES_FEE;

impl FieldWriter {
    pub(crate) fn write_loan_product(&mut self, product: &Product) {
        self.u128(product.id);
        self.u32(product.ledger.get());
        self.write_specified_terms(&product.terms);
        self.optional(product.amount.min, Self::money);
        self.optional(product.amount.max, Self::money);
        self.optional(product.periods.min, Self::u16);
        self.optional(product.periods.max, Self::u16);
        self.optional(product.rate.min, Self::percent);
        self.optional(product.rate.max, Self::percent);
        for target in product.allocation.order() {
            let index = AllocationTarget::all().position(|other| other == *target);
            self.u8(index.and_then(|index| u8::try_from(index).ok()).unwrap_or(0));
        }
        self.direction(product.allocation.direction);
        self.in_advance(product.in_advance);
        self.prepayment(product.prepayment);
        self.interest_on(product.interest_on);
        self.settlement_day(product.settlement_day);
        self.down_payment_from(product.down_payment_from);
        self.optional(product.penalty_multiple, Self::percent);
        self.flag(product.collects);
        let Classes { more_days_than, stage_days, non_accrual_days, provision } = product.classes;
        for days in more_days_than.into_iter().chain(stage_days).chain([non_accrual_days]) {
            self.u16(days);
        }
        for rate in provision {
            self.percent(rate);
        }
        self.optional(product.limits.borrowers, Self::u32);
        self.optional(product.limits.exposure, Self::money);
        self.optional(product.limits.exposure_per_borrower, Self::money);
        self.list(&product.limits.regions, |writer, region| writer.u32(*region));
        self.optional(product.limits.ends_on, Self::day);
        self.list(&product.funders, |writer, funder| {
            writer.u128(funder.id);
            writer.percent(funder.share);
        });
        self.flag(product.is_stopped);
        self.write_product_options(product);
    }

    fn write_product_options(&mut self, product: &Product) {
        self.optional(product.fees.disbursement, Self::write_fee_rule);
        self.optional(product.fees.instalment, Self::write_fee_rule);
        self.optional(product.fees.late, |writer, late| {
            writer.write_fee_rule(late.rule);
            writer.u16(late.after_days);
        });
        self.optional(product.holidays.as_deref(), Self::write_holidays);
        self.optional(product.draws_max, Self::u16);
        self.line_kind(product.line);
        self.optional(product.write_off_days, Self::u16);
        self.optional(product.subsidy, |writer, subsidy| {
            writer.u128(subsidy.party);
            writer.percent(subsidy.points);
            writer.percent(subsidy.share_max);
            writer.optional(subsidy.borrower_max, Self::money);
        });
        self.optional(product.compensation, |writer, compensation| {
            writer.u128(compensation.party);
            writer.percent(compensation.share);
            writer.optional(compensation.loan_max, Self::money);
        });
        self.write_product_extensions(product);
    }

    fn write_product_extensions(&mut self, product: &Product) {
        let Product { rate_per, watch, pricing, .. } = product;
        let present = if rate_per.is_some() { HAS_RATE_BAND_BASIS } else { 0 };
        let present = present | if watch.is_some() { HAS_OBSERVATION_PERIOD } else { 0 };
        let present = present | if pricing.floating_rate.is_some() { HAS_FLOATING_RATE } else { 0 };
        let present = present | if pricing.repricing.is_some() { HAS_REPRICING } else { 0 };
        let present = present | if pricing.amortises_fee { AMORTISES_FEE } else { 0 };
        let collects_in_full = if product.collects_in_full { FLAG_COLLECTS_IN_FULL } else { 0 };
        if present == 0 {
            return self.u8(collects_in_full);
        }
        self.u8(collects_in_full | FLAG_HAS_EXTENSIONS);
        self.u16(present);
        if let Some(basis) = rate_per {
            self.rate_basis(*basis);
        }
        if let Some(ProbationPolicy { months, class, stage }) = watch {
            self.u16(*months);
            self.class(*class);
            self.u8(*stage);
        }
        if let Some(FloatingRate { reference, from, margin }) = pricing.floating_rate {
            self.percent(reference);
            self.day(from);
            self.optional(margin, Self::percent);
        }
        if let Some(Repricing { rate, from }) = pricing.repricing {
            self.write_rate(rate);
            self.day(from);
        }
    }

    fn write_fee_rule(&mut self, rule: FeeRule) {
        self.money(rule.amount);
        self.percent(rule.percent);
    }

    fn write_holidays(&mut self, table: &Holidays) {
        self.roll(table.roll);
        let indices = (0_u8..).zip(WEEKDAYS).filter(|(_, (day, _))| table.weekend.contains(day));
        let indices: Vec<u8> = indices.map(|(index, _)| index).collect();
        self.list(&indices, |writer, index| writer.u8(*index));
        self.list(&table.days_off, |writer, day| writer.day(*day));
        self.list(&table.working_days, |writer, day| writer.day(*day));
    }
}

impl FieldReader<'_> {
    pub(crate) fn read_loan_product(&mut self) -> Option<Product> {
        let mut product = Product {
            id: self.u128()?,
            ledger: LedgerCode::new(self.u32()?),
            terms: self.read_specified_terms()?,
            amount: Band { min: self.optional(Self::money)?, max: self.optional(Self::money)? },
            periods: Band { min: self.optional(Self::u16)?, max: self.optional(Self::u16)? },
            rate: Band { min: self.optional(Self::percent)?, max: self.optional(Self::percent)? },
            allocation: self.read_allocation()?,
            in_advance: self.in_advance()?,
            prepayment: self.prepayment()?,
            interest_on: self.interest_on()?,
            settlement_day: self.settlement_day()?,
            down_payment_from: self.down_payment_from()?,
            penalty_multiple: self.optional(Self::percent)?,
            collects: self.flag()?,
            classes: self.read_classes()?,
            limits: LendingLimits {
                borrowers: self.optional(Self::u32)?,
                exposure: self.optional(Self::money)?,
                exposure_per_borrower: self.optional(Self::money)?,
                regions: self.list(REGIONS_MAX, Self::u32)?,
                ends_on: self.optional(Self::day)?,
            },
            funders: self
                .list(FUNDERS_MAX, |reader| Some(Funder { id: reader.u128()?, share: reader.percent()? }))?,
            is_stopped: self.flag()?,
            fees: Fees {
                disbursement: self.optional(Self::read_fee_rule)?,
                instalment: self.optional(Self::read_fee_rule)?,
                late: self.optional(|reader| {
                    Some(LateFee { rule: reader.read_fee_rule()?, after_days: reader.u16()? })
                })?,
            },
            holidays: self.optional(Self::read_holidays)?.map(Arc::new),
            draws_max: self.optional(Self::u16)?,
            line: self.line_kind()?,
            write_off_days: self.optional(Self::u16)?,
            subsidy: self.optional(|reader| {
                Some(Subsidy {
                    party: reader.u128()?,
                    points: reader.percent()?,
                    share_max: reader.percent()?,
                    borrower_max: reader.optional(Self::money)?,
                })
            })?,
            compensation: self.optional(|reader| {
                Some(Compensation {
                    party: reader.u128()?,
                    share: reader.percent()?,
                    loan_max: reader.optional(Self::money)?,
                })
            })?,
            collects_in_full: false,
            rate_per: None,
            watch: None,
            pricing: ProductPricingRules::default(),
        };
        self.read_product_extensions(&mut product)?;
        Some(product)
    }

    fn read_product_extensions(&mut self, product: &mut Product) -> Option<()> {
        let flags = self.u8()?;
        if flags & !(FLAG_COLLECTS_IN_FULL | FLAG_HAS_EXTENSIONS) != 0 {
            return None;
        }
        product.collects_in_full = flags & FLAG_COLLECTS_IN_FULL != 0;
        if flags & FLAG_HAS_EXTENSIONS == 0 {
            return Some(());
        }
        // An empty mask is rejected because it would be a second encoding of a first-release product.
        let present = self.u16().filter(|present| *present != 0 && *present & !EXTENSION_MASK == 0)?;
        if present & HAS_RATE_BAND_BASIS != 0 {
            product.rate_per = Some(self.rate_basis()?);
        }
        if present & HAS_OBSERVATION_PERIOD != 0 {
            let (months, class, stage) = (self.u16()?, self.class()?, self.u8()?);
            product.watch =
                Some(ProbationPolicy { months, class, stage }).filter(|_| (1..=3).contains(&stage));
            product.watch?;
        }
        if present & HAS_FLOATING_RATE != 0 {
            let (reference, from, margin) = (self.percent()?, self.day()?, self.optional(Self::percent)?);
            product.pricing.floating_rate = Some(FloatingRate { reference, from, margin });
        }
        if present & HAS_REPRICING != 0 {
            product.pricing.repricing = Some(Repricing { rate: self.read_rate()?, from: self.day()? });
        }
        product.pricing.amortises_fee = present & AMORTISES_FEE != 0;
        Some(())
    }

    fn read_fee_rule(&mut self) -> Option<FeeRule> {
        Some(FeeRule { amount: self.money()?, percent: self.percent()? })
    }

    fn read_holidays(&mut self) -> Option<Holidays> {
        let roll = self.roll()?;
        let indices = self.list(WEEKDAYS.len(), Self::u8)?;
        let weekend = indices.iter().map(|index| WEEKDAYS.get(usize::from(*index)).map(|(day, _)| *day));
        Some(Holidays {
            roll,
            weekend: weekend.collect::<Option<Vec<_>>>()?,
            days_off: self.list(HOLIDAYS_MAX, Self::day)?,
            working_days: self.list(HOLIDAYS_MAX, Self::day)?,
        })
    }

    fn read_allocation(&mut self) -> Option<Allocation> {
        let all: Vec<AllocationTarget> = AllocationTarget::all().collect();
        let order = (0..ALLOCATION_TARGET_COUNT)
            .map(|_| all.get(usize::from(self.u8()?)).copied())
            .collect::<Option<Vec<_>>>()?;
        Allocation::new(&order, self.direction()?)
    }

    fn read_classes(&mut self) -> Option<Classes> {
        Some(Classes {
            more_days_than: [self.u16()?, self.u16()?, self.u16()?, self.u16()?],
            stage_days: [self.u16()?, self.u16()?],
            non_accrual_days: self.u16()?,
            provision: [self.percent()?, self.percent()?, self.percent()?, self.percent()?, self.percent()?],
        })
    }
}
