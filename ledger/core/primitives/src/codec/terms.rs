//! The encodings of the types of `fen-terms`.

use super::{Field, FieldReader, FieldWriter};
use crate::layout;
use fen_terms::{
    Accrual, Amortisation, Clock, Day, DayCount, FlatBase, Grace, InterestMethod, LaterDraws, Money, Percent,
    Period, PeriodUnit, Rate, RateBasis, Rounding, RoundingMode, TickRate,
};

layout!(numbered Accrual, Amortisation, Day, DayCount, FlatBase, InterestMethod, LaterDraws);
layout!(numbered Clock, PeriodUnit, RateBasis, RoundingMode);
layout!(Rate { basis, percent });
layout!(Period { unit, every });
layout!(Rounding { mode, to, instalment_to });
layout!(TickRate { numerator, denominator, clock } if |rate| rate.denominator != 0);
layout!(Grace { principal, interest, interest_free });

impl Field for Money {
    fn write(&self, writer: &mut FieldWriter) {
        writer.u128(self.get());
    }

    fn read(reader: &mut FieldReader<'_>) -> Option<Self> {
        reader.u128().map(Self::new)
    }
}

impl Field for Percent {
    fn write(&self, writer: &mut FieldWriter) {
        writer.u64(self.numerator());
        writer.u64(self.denominator());
    }

    fn read(reader: &mut FieldReader<'_>) -> Option<Self> {
        let (numerator, denominator) = (reader.u64()?, reader.u64()?);
        let percent = Self::new(numerator, denominator)?;
        // Only fractions in lowest terms are written, so each percentage has one representation.
        ((percent.numerator(), percent.denominator()) == (numerator, denominator)).then_some(percent)
    }
}
