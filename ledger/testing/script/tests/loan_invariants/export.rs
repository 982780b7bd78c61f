//! Compares the general ledger with the JSON form of a loan, from which `fen export` copies its loan and
//! instalment tables.

use super::invariants::{InvariantResult, bank_share_after_funders};
use super::scenario::ObservedLoanState;
use fen_book::loan::control::Role;
use fen_book::loan::money::{Money, Parts};
use fen_book::loan::product::Product;
use fen_json::loan_reply::{ComponentAmounts, InstalmentView, LoanResponse};

fn parts(amounts: &ComponentAmounts) -> Parts {
    let ComponentAmounts { principal, interest, fees, penalties } = amounts;
    let [principal, interest, fees, penalties] =
        [principal, interest, fees, penalties].map(|amount| Money::new(amount.0));
    Parts { principal, interest, fees, penalties }
}

pub(crate) fn export_matches_general_ledger(
    loan: &LoanResponse,
    state: &ObservedLoanState,
    product: &Product,
) -> InvariantResult {
    let ObservedLoanState { view, control_balances, .. } = state;
    let owed = loan.owed_today.unwrap();
    // The export fails on a negative amount.
    let rows = loan.instalments.iter().flat_map(|row| [row.due, row.paid, row.outstanding]);
    for amounts in rows.chain([owed, loan.overdue, loan.paid]) {
        let Parts { principal, interest, fees, penalties } = parts(&amounts);
        require!(principal.min(interest).min(fees).min(penalties) >= Money::ZERO, "exported {amounts:?}");
    }
    require!(parts(&owed) == view.owed_today, "exported {owed:?}, but the loan shows {:?}", view.owed_today);
    if view.given_up.is_some() || view.owner.is_some() {
        return Ok(());
    }
    let sum = |is_included: &dyn Fn(&InstalmentView) -> bool| -> Parts {
        loan.instalments.iter().filter(|row| is_included(row)).map(|row| parts(&row.outstanding)).sum()
    };
    let (all, overdue) = (sum(&|_| true), sum(&|row| row.due_on < loan.as_of));
    require!(overdue == parts(&loan.overdue), "the overdue instalments total {overdue:?}");
    require!(
        bank_share_after_funders(product, all.principal) == control_balances[Role::Principal].get()
            && all.penalties == control_balances[Role::PenaltyReceivable],
        "the instalments total {all:?}: {control_balances:?}"
    );
    // Rescheduled arrears are a receivable before they are due only if they are in suspense.
    let billed = sum(&|row| row.due_on <= loan.as_of).interest;
    let with_arrears = sum(&|row| row.due_on <= loan.as_of || row.kind == "arrears").interest;
    require!(
        !product.funders.is_empty()
            || (billed..=with_arrears).contains(&control_balances[Role::InterestReceivable]),
        "the billed instalments have {billed:?} of interest: {control_balances:?}"
    );
    Ok(())
}
