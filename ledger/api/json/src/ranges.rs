//! Parses the range syntax used by searches on the command line and over REST: `LOW..HIGH` (inclusive),
//! `LOW..`, `..HIGH`, or a single value.

use crate::{IntegerError, parse_id};
use fen_ledger::search::Bounds;

/// A text that is not a valid range.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
pub enum RangeError {
    /// A bound is not a valid id.
    #[error(transparent)]
    InvalidId(#[from] IntegerError),
    /// A bound is not an integer of the field's type.
    #[error("{text:?} is not a valid integer for this field")]
    InvalidInteger {
        /// The rejected bound.
        text: String,
    },
    /// The upper bound is below the lower bound.
    #[error("{text}: the range ends before it starts; put the lower bound first")]
    EndBeforeStart {
        /// The rejected range.
        text: String,
    },
}

/// A name that is not one of a field's flags.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
#[error("unknown flag {name:?}; expected one of {}", valid_names.join(", "))]
pub struct UnknownFlagError {
    /// The rejected name.
    pub name: String,
    /// The valid names.
    pub valid_names: Vec<&'static str>,
}

/// An integer type with a maximum value.
pub trait UpperBounded {
    /// The maximum value.
    const UPPER_BOUND: Self;
}

macro_rules! impl_upper_bounded {
    ($($kind:ty),*) => {
        $(impl UpperBounded for $kind {
            const UPPER_BOUND: Self = Self::MAX;
        })*
    };
}
impl_upper_bounded!(u16, u32, u64, u128);

fn parse_inclusive_range<T: PartialOrd + Copy>(
    text: &str,
    min: T,
    max: T,
    parse_bound: impl Fn(&str) -> Result<T, RangeError>,
) -> Result<Bounds<T>, RangeError> {
    let Some((low, high)) = text.split_once("..") else { return parse_bound(text).map(Bounds::only) };
    let low = if low.is_empty() { min } else { parse_bound(low)? };
    let high = if high.is_empty() { max } else { parse_bound(high)? };
    if high < low {
        return Err(RangeError::EndBeforeStart { text: text.to_owned() });
    }
    Ok((low..=high).into())
}

/// Parses a range of ids: decimal, `0x` hexadecimal or UUIDs.
///
/// # Errors
/// Returns an error if a bound is not a valid id or the bounds are reversed.
pub fn parse_id_range(text: &str) -> Result<Bounds<u128>, RangeError> {
    parse_inclusive_range(text, 0, u128::MAX, |id| Ok(parse_id(id)?))
}

/// Parses a range of integers.
///
/// # Errors
/// Returns an error if a bound is not a valid integer or the bounds are reversed.
pub fn parse_integer_range<T>(text: &str) -> Result<Bounds<T>, RangeError>
where
    T: std::str::FromStr + UpperBounded + Default + PartialOrd + Copy,
{
    parse_inclusive_range(text, T::default(), T::UPPER_BOUND, |number| {
        number.parse().map_err(|_| RangeError::InvalidInteger { text: number.to_owned() })
    })
}

/// Returns the union of the flags with the given names.
///
/// # Errors
/// Returns an error, listing the valid names, if a name is unknown.
pub fn parse_flag_names<'a, T: Copy>(
    names: impl IntoIterator<Item = &'a str>,
    known: &[(&'static str, T)],
    empty: T,
    combine: impl Fn(T, T) -> T,
) -> Result<T, UnknownFlagError> {
    names.into_iter().try_fold(empty, |combined, name| {
        let flag = known.iter().find(|(known, _)| *known == name).map(|(_, flag)| *flag);
        flag.map(|flag| combine(combined, flag)).ok_or_else(|| UnknownFlagError {
            name: name.to_owned(),
            valid_names: known.iter().map(|(name, _)| *name).collect(),
        })
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ranges_are_inclusive() {
        assert_eq!(parse_integer_range::<u16>("7").unwrap().ends(), Some((7, 7)));
        assert_eq!(parse_integer_range::<u16>("7..").unwrap().ends(), Some((7, u16::MAX)));
        assert_eq!(parse_integer_range::<u16>("..7").unwrap().ends(), Some((0, 7)));
        assert_eq!(parse_id_range("0x10..").unwrap().ends(), Some((16, u128::MAX)));
        for text in ["9..7", "x", "70000", "-1"] {
            assert!(parse_integer_range::<u16>(text).is_err(), "{text}");
        }
    }
}
