//! Compares the rows with the balances that the source prints, before anything is posted.

use crate::balance_check::BalanceChecker;
use crate::check::FirstPassResult;
use crate::days::RowsByDay;
use crate::error::{ImportError, UsageError};
use crate::mapping::{Mapping, OpeningRule};
use crate::misread::MappingMismatchDetector;
use fen_tabular::AmountFormat;

/// Returns the amount format used in reports and in the mapping itself: the mapping's currency with a decimal
/// point.
pub(crate) fn plain_amount_format(mapping: &Mapping) -> AmountFormat {
    let decimals = mapping.amount.as_ref().map_or(0, |amount| amount.decimals);
    AmountFormat { decimal_separator: Some('.'), ..AmountFormat::with_decimals(decimals) }
}

/// The rules for comparing printed balances.
#[derive(Clone, Copy)]
pub(crate) struct BalanceRule {
    rounding_tolerance: i128,
    opening_balance_rule: OpeningRule,
}

impl BalanceRule {
    pub(crate) fn from_mapping(mapping: &Mapping) -> Result<Self, ImportError> {
        let Some(rule) = &mapping.balance else {
            return Ok(Self { rounding_tolerance: 0, opening_balance_rule: OpeningRule::Zero });
        };
        let rounding_tolerance =
            rule.rounding.as_ref().map_or(Ok(0), |text| plain_amount_format(mapping).read(text));
        let rounding_tolerance = rounding_tolerance.map_err(|error| {
            let help = error.help();
            ImportError::new(UsageError::Amount("balance.rounding", error)).with_help(help)
        })?;
        Ok(Self { rounding_tolerance, opening_balance_rule: rule.opening })
    }

    pub(crate) fn build_checker(self, mapping: &Mapping) -> BalanceChecker {
        BalanceChecker::new(mapping.order, self.rounding_tolerance, self.opening_balance_rule)
    }

    /// Makes one pass over the rows without posting, to detect from the printed balances whether they are
    /// being misread.
    pub(crate) fn check_mapping_against_balances(
        self,
        mapping: &Mapping,
        checked: &FirstPassResult,
    ) -> Result<(), ImportError> {
        if mapping.balance.is_none() {
            return Ok(());
        }
        let mut checker = self.build_checker(mapping);
        let mut evidence = MappingMismatchDetector::default();
        let mut days = RowsByDay::new(&checked.spool, checked.convention)?;
        while let Some(day) = days.next_day()? {
            checker
                .check_day_balances(day)
                .iter()
                .for_each(|checked_row| evidence.observe_checked_row(checked_row, self.rounding_tolerance));
        }
        let inconsistency = evidence.first_inconsistency().filter(|_| !checked.is_balance_unchecked);
        evidence.rejection_reason().or(inconsistency).map_or(Ok(()), Err)
    }
}
