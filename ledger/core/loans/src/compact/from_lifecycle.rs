//! Converts an expanded loan back to the compact state, if its result is that of a standard loan.
//!
//! A loan with an irregular event (a backdated repayment, a reversal) is folded. If standard repayments could
//! have produced the same result, the compact record represents the loan again. Every field of the folded
//! state and its rows is destructured here, so that a new field cannot be overlooked.

use super::eligibility::{COMPACT_PRINCIPAL_MAX, CompactLoanTerms, PenaltyRate};
use super::{CompactLoanState, interest_of, principal_days, principal_of};
use crate::accrual;
use crate::contract::Contract;
use crate::conversion::from_schedule_money;
use crate::lifecycle::LoanLifecycle;
use crate::lifecycle::concession::ForgivenDebt;
use crate::money::{Money, Parts};
use crate::row::{RowKind, ScheduleRow};
use fen_terms::{Day, Instalment};
use num_bigint::BigInt;
use num_rational::BigRational;
use num_traits::{ToPrimitive, Zero};

impl CompactLoanState {
    /// Returns the compact state of an expanded loan as of a day, or `None` if it cannot be represented.
    pub fn from_lifecycle(
        lifecycle: &LoanLifecycle<'_>,
        compact_terms: &CompactLoanTerms,
        as_of: Day,
    ) -> Option<Self> {
        let LoanLifecycle {
            contract,
            terms,
            rows,
            draws,
            later_schedules: _,
            rates,
            principal_movements: _,
            bullet_interest_method: _,
            charges,
            overpaid,
            overpayment_sources: _,
            effects: _,
            charged_off,
            written_off_on,
            recovered,
            sold,
            penalties_accrued_to: _,
            is_settled_early,
            early_settlements: _,
            settled_draw_count: _,
            paid_by_settlement: _,
            arrears_row_key: _,
            watched,
            posting_behaviour: _,
            event_behaviour: _,
            // Set only if interest follows the balance, which the compact state does not support.
            instalments_final_before: _,
            // The next four lifecycle fields are ignored: only a prepayment, a waiver, or a change of terms or rates sets them.
            changed_periods: _,
            fixed_subsidies: _,
            subsidises_by_day: _,
            is_schedule_frozen: _,
            frozen_interest_subsidy_fractions: _,
            interest_days_past_due_max: _,
            charge_days_past_due_max: _,
            waived_charges: _,
            days_past_due_max_at_loss: _,
            first_chargeback_on: _,
            owed_at_write_off: _,
            forgiven_debt,
            // The next three lifecycle fields are ignored: only a sale, a fee, or a change of rate sets them.
            sale_price: _,
            fee_amortisations: _,
            plan_before_rate_change: _,
            next_row_key: _,
        } = lifecycle;
        let [draw] = draws.as_slice() else { return None };
        let is_standard = rates.len() == 1
            && charges.is_empty()
            && overpaid.is_zero()
            && charged_off.is_none()
            && written_off_on.is_none()
            && recovered.is_zero()
            && sold.is_none()
            && !is_settled_early
            && watched.is_none()
            && *forgiven_debt == ForgivenDebt::default()
            && !lifecycle.depends_on_peak_days_past_due(&compact_terms.classification_rules, as_of)
            && *terms == contract.terms;
        let principal = from_schedule_money(draw.amount);
        if !is_standard || principal.get() > COMPACT_PRINCIPAL_MAX {
            return None;
        }
        let planned = compact_terms.calculate_instalments(principal, draw.on)?;
        if planned.len() != rows.len()
            || !rows.iter().zip(&planned).all(|(row, plan)| matches_planned_instalment(row, plan))
        {
            return None;
        }
        compact_from_rows(contract, compact_terms, principal, draw.on, rows, as_of)
    }
}

fn compact_from_rows(
    contract: &Contract,
    compact_terms: &CompactLoanTerms,
    disbursed_principal: Money,
    disbursed_on: Day,
    rows: &[ScheduleRow],
    as_of: Day,
) -> Option<CompactLoanState> {
    let settled = rows.iter().take_while(|row| row.outstanding().total().is_zero()).count();
    let (settled_rows, rest) = rows.split_at_checked(settled)?;
    let paid: Parts = rows.iter().map(|row| row.paid).sum();
    let current = rest.first();
    let later_rows = rest.get(1..).unwrap_or_default();
    let is_unpaid_later_row = |row: &ScheduleRow| {
        let has_penalty_interest = compact_terms.has_penalty_interest();
        let days =
            if has_penalty_interest { principal_days(row.due.principal, row.due_on, as_of) } else { 0 };
        row.paid == Parts::ZERO && overdue_principal_days(contract, row, compact_terms) == Some(days)
    };
    if settled_rows.iter().any(|row| row.outstanding() != Parts::ZERO)
        || !later_rows.iter().all(is_unpaid_later_row)
    {
        return None;
    }
    Some(CompactLoanState {
        disbursed_on,
        disbursed_principal,
        outstanding_principal: disbursed_principal - paid.principal,
        interest_paid: paid.interest,
        settled_penalty_interest: settled_rows.iter().map(|row| row.paid.penalties).sum(),
        current_penalty_paid: current.map_or(Money::ZERO, |row| row.paid.penalties),
        overdue_principal_days: current
            .map_or(Some(0), |row| overdue_principal_days(contract, row, compact_terms))?,
        settled_instalment_count: u16::try_from(settled).ok()?,
        as_of,
    })
}

/// Returns whether a row matches the schedule and was affected only by payments and penalty interest.
fn matches_planned_instalment(row: &ScheduleRow, plan: &Instalment) -> bool {
    let ScheduleRow {
        key: _,
        kind,
        span: _,
        from: _,
        due_on,
        level: _,
        interest_planned: _,
        planned_from: _,
        due,
        paid: _,
        paid_early: _,
        paid_late: _,
        waived,
        written_off,
        subsidised,
        fee_planned,
        has_late_fee,
        credited,
        interest_carried,
        interest_settled,
        late_exact: _,
        late_interest,
    } = row;
    *kind == RowKind::Instalment
        && *due_on == plan.due
        && due.principal == principal_of(plan)
        && due.interest == interest_of(plan)
        && due.fees.is_zero()
        && due.penalties == *late_interest
        && *waived == Parts::ZERO
        && *written_off == Parts::ZERO
        && subsidised.is_zero()
        && fee_planned.is_zero()
        && !has_late_fee
        && credited.is_zero()
        && interest_carried.is_zero()
        && interest_settled.is_zero()
}

/// Returns the overdue principal multiplied by days from which a row's penalty interest results, or `None` if
/// that is not an integer.
fn overdue_principal_days(
    contract: &Contract,
    row: &ScheduleRow,
    compact_terms: &CompactLoanTerms,
) -> Option<u128> {
    if row.late_exact.is_zero() {
        // Nearly every row has no penalty interest, so skip the rational arithmetic: zero stays zero under any rounding.
        return (compact_terms.penalty_rate.is_none() || row.late_interest.is_zero()).then_some(0);
    }
    let PenaltyRate { numerator, denominator } = compact_terms.penalty_rate?;
    let days = &row.late_exact * BigRational::new(BigInt::from(denominator), BigInt::from(numerator));
    let is_rounded = accrual::round_interest(contract, &row.late_exact) == row.late_interest;
    if days.is_integer() && is_rounded { days.to_integer().to_u128() } else { None }
}
