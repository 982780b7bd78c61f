//! Loan classification and staging by days past due, and the resulting provisions.
//!
//! The five classes follow China's rules on the risk classification of banks' financial assets. Stages follow
//! IFRS 9: 30 days past due is a significant increase in credit risk and 90 days is default, unless the
//! product overrides them.

use fen_terms::Percent;

/// A loan's risk class.
#[derive(Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Class {
    /// Nothing is overdue.
    #[default]
    Normal,
    /// Some amount is overdue.
    SpecialMention,
    /// The first non-performing class.
    Substandard,
    /// Repayment in full is unlikely.
    Doubtful,
    /// Little or no recovery is expected.
    Loss,
}

impl Class {
    /// All classes, from best to worst.
    pub const ALL: [Self; 5] =
        [Self::Normal, Self::SpecialMention, Self::Substandard, Self::Doubtful, Self::Loss];

    /// Returns the name used in output and APIs.
    #[inline]
    pub const fn name(self) -> &'static str {
        match self {
            Self::Normal => "normal",
            Self::SpecialMention => "special_mention",
            Self::Substandard => "substandard",
            Self::Doubtful => "doubtful",
            Self::Loss => "loss",
        }
    }

    /// Returns whether the class is non-performing.
    #[inline]
    pub const fn is_non_performing(self) -> bool {
        match self {
            Self::Normal | Self::SpecialMention => false,
            Self::Substandard | Self::Doubtful | Self::Loss => true,
        }
    }

    pub(crate) const fn index(self) -> usize {
        match self {
            Self::Normal => 0,
            Self::SpecialMention => 1,
            Self::Substandard => 2,
            Self::Doubtful => 3,
            Self::Loss => 4,
        }
    }
}

/// Classification of a restructured loan until it has a record of good payment.
///
/// The defaults follow China's 2023 rules on the risk classification of banks' financial assets (a
/// restructured asset is under observation for at least a year, and is special mention at best) and IFRS 9
/// (stage 2 until then).
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct ProbationPolicy {
    /// Number of months without arrears that end the observation period. Zero disables it.
    pub months: u16,
    /// The best class allowed during observation. The loan also cannot improve on its previous class.
    pub class: Class,
    /// The loan's minimum IFRS 9 stage during observation.
    pub stage: u8,
}

impl Default for ProbationPolicy {
    #[inline]
    fn default() -> Self {
        Self { months: 12, class: Class::SpecialMention, stage: 2 }
    }
}

/// A product's thresholds and rates.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Classes {
    /// The days past due that a loan must exceed to become special mention, substandard, doubtful and loss.
    pub more_days_than: [u16; 4],
    /// The days past due at which stage 2 and stage 3 start.
    pub stage_days: [u16; 2],
    /// Beyond this many days past due, interest is recognised as income only when it is paid.
    pub non_accrual_days: u16,
    /// The provision rate on outstanding principal, by class.
    pub provision: [Percent; 5],
}

impl Default for Classes {
    #[inline]
    fn default() -> Self {
        Self {
            more_days_than: [0, 90, 270, 360],
            stage_days: [30, 90],
            non_accrual_days: 89,
            provision: [Percent::ZERO; 5],
        }
    }
}

impl Classes {
    /// Returns whether the class thresholds strictly increase.
    #[inline]
    pub fn has_increasing_thresholds(&self) -> bool {
        self.more_days_than.windows(2).all(|pair| pair[0] < pair[1])
    }

    /// Returns whether stage 3 starts after stage 2.
    #[inline]
    pub fn has_increasing_stages(&self) -> bool {
        self.stage_days[0] < self.stage_days[1]
    }

    /// Returns the class for a number of days past due.
    #[inline]
    pub fn class(&self, days_past_due: u32) -> Class {
        let passed = self.more_days_than.iter().filter(|days| days_past_due > u32::from(**days)).count();
        Class::ALL.get(passed).copied().unwrap_or(Class::Loss)
    }

    /// Returns the stage (1, 2 or 3) for a number of days past due.
    #[inline]
    pub fn stage(&self, days_past_due: u32) -> u8 {
        match self.stage_days.iter().filter(|days| days_past_due >= u32::from(**days)).count() {
            0 => 1,
            1 => 2,
            _ => 3,
        }
    }

    /// Returns whether interest is recognised as income only when it is paid.
    #[inline]
    pub fn is_non_accrual(&self, days_past_due: u32) -> bool {
        days_past_due > u32::from(self.non_accrual_days)
    }

    /// Returns the provision rate of a class.
    #[inline]
    pub fn provision_rate(&self, class: Class) -> Percent {
        self.provision[class.index()]
    }

    /// Returns the next threshold above `days_past_due` at which the class, stage or accrual status changes.
    #[inline]
    pub fn next_threshold(&self, days_past_due: u32) -> Option<u32> {
        let later = self.more_days_than.iter().map(|days| u32::from(*days).saturating_add(1));
        let stages = self.stage_days.iter().map(|days| u32::from(*days));
        let accrual = core::iter::once(u32::from(self.non_accrual_days).saturating_add(1));
        later.chain(stages).chain(accrual).filter(|days| *days > days_past_due).min()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn classes_and_stages_start_at_their_thresholds() {
        let classes = Classes::default();
        for (days, class, stage) in [
            (0, Class::Normal, 1),
            (1, Class::SpecialMention, 1),
            (29, Class::SpecialMention, 1),
            (30, Class::SpecialMention, 2),
            (90, Class::SpecialMention, 3),
            (91, Class::Substandard, 3),
            (270, Class::Substandard, 3),
            (271, Class::Doubtful, 3),
            (361, Class::Loss, 3),
        ] {
            assert_eq!((classes.class(days), classes.stage(days)), (class, stage), "{days}");
        }
        assert!(!classes.is_non_accrual(89) && classes.is_non_accrual(90), "at ninety days");
        assert_eq!(classes.next_threshold(0), Some(1));
        assert_eq!(classes.next_threshold(91), Some(271));
        assert_eq!(classes.next_threshold(361), None);
    }
}
