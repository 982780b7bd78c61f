//! Decides whether replacing a spending rule allows a payment that the current rule forbids. Such a
//! replacement needs the same approval as ending the rule.

use fen_book::Amount;
use fen_book::restriction::register::AccountRestrictions;
use fen_book::restriction::rule::SpendingRule;

/// Returns whether `new` relaxes the account's current rule on business date `today`. A new rule starts with
/// nothing spent, so its totals are compared with what remains of the current ones.
pub(super) fn relaxes_spending_rule(current: &AccountRestrictions, new: &SpendingRule, today: i32) -> bool {
    let Some(old) = current.rule.as_ref().filter(|old| *old != new) else { return false };
    let is_raised = |old: Option<Amount>, used: u128, new: Option<Amount>| {
        old.is_some_and(|old| new.is_none_or(|new| new.get() > old.get().saturating_sub(used)))
    };
    let spent_today =
        if current.day.is_some_and(|day| day.number() >= today) { current.spent_today } else { 0 };
    let count = |rule: &SpendingRule| rule.payments_max.map(|count| Amount::new(count.into()));
    adds_payees(old, new)
        || old.from.is_some_and(|old| new.from.is_none_or(|new| new < old))
        || old.until.is_some_and(|old| new.until.is_none_or(|new| new > old))
        || is_raised(old.payment_max, 0, new.payment_max)
        || is_raised(old.day_max, spent_today, new.day_max)
        || is_raised(old.total_max, current.spent, new.total_max)
        || is_raised(count(old), current.payments.into(), count(new))
        || (old.rest_to.is_some() && old.rest_to != new.rest_to)
}

fn adds_payees(old: &SpendingRule, new: &SpendingRule) -> bool {
    let allows_all = |rule: &SpendingRule| rule.payees.is_empty() && rule.payee_codes.is_empty();
    !allows_all(old)
        && (allows_all(new)
            || new.payees.iter().any(|payee| !old.payees.contains(payee))
            || new.payee_codes.iter().any(|code| !old.payee_codes.contains(code)))
}
