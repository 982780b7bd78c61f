//! Fixed-point scores and the bands used to monitor them. The bands are the same for all policies, so that
//! months and shards can be compared.

use crate::codec::{Field, FieldReader, FieldWriter};
use crate::layout;
use core::fmt;
use core::str::FromStr;
use fen_terms::named;

/// A score, in units of 10^-10.
#[derive(Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub struct Score(i64);

const SCORE_DECIMALS: usize = 10;
const FIXED_POINT_ONE: i64 = 10_000_000_000;

impl Score {
    /// Creates a score from units of 10^-10.
    pub const fn new(units: i64) -> Self {
        Self(units)
    }

    /// Returns the score in units of 10^-10.
    pub const fn get(self) -> i64 {
        self.0
    }
}

impl fmt::Display for Score {
    /// Formats the score as a decimal without trailing zeros.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (units, one) = (self.0.unsigned_abs(), FIXED_POINT_ONE.unsigned_abs());
        let sign = if self.0 < 0 { "-" } else { "" };
        let integer_part = units.checked_div(one).unwrap_or_default();
        let fraction = format!("{:0SCORE_DECIMALS$}", units.checked_rem(one).unwrap_or_default());
        let fraction = fraction.trim_end_matches('0');
        let point = if fraction.is_empty() { "" } else { "." };
        f.pad(&format!("{sign}{integer_part}{point}{fraction}"))
    }
}

impl FromStr for Score {
    type Err = ();

    /// Parses a decimal with at most ten decimal places.
    fn from_str(text: &str) -> Result<Self, ()> {
        let (is_negative, digits) = text.strip_prefix('-').map_or((false, text), |digits| (true, digits));
        let (integer_part, fraction) = digits.split_once('.').unwrap_or((digits, ""));
        let is_number = |part: &str| part.bytes().all(|byte| byte.is_ascii_digit());
        if integer_part.is_empty()
            || fraction.len() > SCORE_DECIMALS
            || !is_number(integer_part)
            || !is_number(fraction)
        {
            return Err(());
        }
        let units: i64 = format!("{integer_part}{fraction:0<SCORE_DECIMALS$}").parse().map_err(|_| ())?;
        Ok(Self(if is_negative { units.saturating_neg() } else { units }))
    }
}

named! {
    /// The scale of a model's scores.
    ScoreScale {
        /// The probability of default, from 0 to 1.
        Probability = 0, "probability";
        /// The points of a scorecard.
        Points = 1, "points";
        /// The sum of the outputs of a model's trees.
        Sum = 2, "sum";
    }
}

/// The upper bounds of the probability bands, at percentages that are meaningful to a lender.
const PROBABILITY_BAND_BOUNDS: [i64; 9] = [
    50_000_000,
    100_000_000,
    200_000_000,
    300_000_000,
    500_000_000,
    1_000_000_000,
    2_000_000_000,
    3_500_000_000,
    5_000_000_000,
];
/// The band width for points. Most scorecards are scaled so that 20 points double the odds.
const POINTS_BAND_WIDTH: i64 = 20 * FIXED_POINT_ONE;
const SUM_SCORE_BAND_WIDTH: i64 = FIXED_POINT_ONE / 2;

impl ScoreScale {
    /// Returns the band width, or `None` for probabilities, whose bands vary in width.
    const fn band_width(self) -> Option<i64> {
        match self {
            Self::Probability => None,
            Self::Points => Some(POINTS_BAND_WIDTH),
            Self::Sum => Some(SUM_SCORE_BAND_WIDTH),
        }
    }

    /// Returns the band of a score. Bands are numbered in ascending order of score.
    pub fn band(self, score: Score) -> i64 {
        if let Some(width) = self.band_width() {
            return score.0.checked_div_euclid(width).unwrap_or_default();
        }
        let band = PROBABILITY_BAND_BOUNDS.partition_point(|end| *end <= score.0);
        i64::try_from(band).unwrap_or_default()
    }

    /// Returns the inclusive lower bound and the exclusive upper bound of a band.
    pub fn band_bounds(self, band: i64) -> (Option<Score>, Option<Score>) {
        let Some(width) = self.band_width() else {
            let end =
                |index: i64| PROBABILITY_BAND_BOUNDS.get(usize::try_from(index).ok()?).copied().map(Score);
            return (band.checked_sub(1).and_then(end), end(band));
        };
        let end = |index: i64| index.checked_mul(width).map(Score);
        (end(band), band.checked_add(1).and_then(end))
    }
}

layout!(numbered ScoreScale);

impl Field for Score {
    fn write(&self, writer: &mut FieldWriter) {
        writer.i64(self.0);
    }

    fn read(reader: &mut FieldReader<'_>) -> Option<Self> {
        reader.i64().map(Self::new)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn scores_round_trip_through_text() {
        for text in ["0", "440", "-12.5", "0.0000000001", "0.5498609269"] {
            assert_eq!(text.parse::<Score>().unwrap().to_string(), text);
        }
        assert_eq!("330.50".parse::<Score>().unwrap().to_string(), "330.5");
        for text in ["", "-", ".5", "1e3", "0.00000000001", "+1", "99999999999", "1.-1"] {
            assert!(text.parse::<Score>().is_err(), "{text}");
        }
    }

    #[test]
    fn scores_are_within_their_band_bounds() {
        for (scale, text, from, to) in [
            (ScoreScale::Probability, "0", None, Some("0.005")),
            (ScoreScale::Probability, "0.02", Some("0.02"), Some("0.03")),
            (ScoreScale::Probability, "0.9", Some("0.5"), None),
            (ScoreScale::Points, "439.9", Some("420"), Some("440")),
            (ScoreScale::Points, "-1", Some("-20"), Some("0")),
            (ScoreScale::Sum, "-1.2", Some("-1.5"), Some("-1")),
        ] {
            let bounds = scale.band_bounds(scale.band(text.parse().unwrap()));
            let actual = [bounds.0, bounds.1].map(|end| end.map(|end| end.to_string()));
            assert_eq!(actual, [from, to].map(|end| end.map(str::to_owned)), "{text}");
        }
    }
}
