//! Versioned rules for loans and the day-end.

use super::Behaviour;

rules! {
    pub,

    /// A loan event can start or continue a probation period.
    starts_probation_periods since V2;
    /// A further draw over the full term leaves past instalments unchanged.
    keeps_past_instalments_on_draw since V2;
    /// A repayment of a closed loan is accepted and is owed back to the payer.
    accepts_repayments_of_closed_loans since V2;
    /// A credit decision cannot use shared data about a customer whose record forbids sharing.
    enforces_customer_data_sharing since V4;
    /// If the bank's first business date is the current calendar date, the first day-end starts it at midnight,
    /// so that earlier postings of that day keep their date.
    starts_first_day_at_midnight since V5;
    /// A change on a day that is closed together with other days is booked on that day, even if nothing earns
    /// interest.
    books_changes_on_skipped_days since V5;
    /// Repaying an amount that is not due, or another customer's loan, is checked and counted as a payment.
    counts_voluntary_repayments_as_payments since V5;
    /// Suspended interest and penalties are each released as their own type of income.
    releases_suspended_income_by_type since V5;
    /// A funder's share of interest is never the bank's income, and interest that is never paid is not the
    /// funder's loss.
    separates_funder_interest since V5;
    /// A loan's record stores the behaviour version under which its position was posted.
    records_posting_behaviour since V5;
    /// Client transfers can settle the payables and receivables of funders, subsidy providers, compensating
    /// parties and loan buyers.
    settles_counterparties_by_transfer since V5;
    /// A restructured loan's observation period starts on the first new repayment date and lasts at least
    /// through the second one.
    starts_probation_at_first_due_date since V5;
    /// Interest for the days before a loan is sold remains income, whether or not it was billed or suspended;
    /// the buyer owes it.
    keeps_interest_before_sale since V5;
    /// The sale of a loan must name a buyer.
    requires_loan_buyer since V5;
    /// A further draw over the full term is included in an instalment that is due the same day.
    bills_draw_on_same_day_instalment since V5;
    /// An unpaid receivable becomes a loan regardless of lending limits.
    converts_claims_regardless_of_limits since V5;
    /// A loan's events must also be valid in order of effective date: no charge-off after an earlier-dated
    /// write-off, and no refund dated before the payment that it refunds.
    /// An event that later events depend on cannot be removed, and the rejection states this.
    checks_events_in_date_order since V5;
    /// Early settlement refunds interest that was paid for future days.
    refunds_unearned_interest since V5;
    /// Interest accrues once per day, even if the debt is rescheduled on that day.
    accrues_once_on_restructuring_day since V5;
    /// When a schedule changes, third parties are also charged their share of its interest.
    recalculates_subsidy_on_reschedule since V5;
    /// Nothing is billed on a written-off loan, even if interest follows the balance.
    stops_billing_after_write_off since V5;
    /// A repayment of at least the settlement amount settles the loan, however it arrives; so does an
    /// overpaid balance that is used to pay a draw.
    settles_on_sufficient_repayment since V5;
    /// A settled loan accrues nothing further, even if its interest is fixed and follows the balance.
    stops_fixed_interest_at_settlement since V5;
    /// Amounts due on the settlement date accrue no interest for that day, even if interest follows the
    /// balance.
    exempts_dues_on_settlement_day since V5;
    /// A bullet loan switches to daily accrual once its interest is no longer the same for every day: after a further
    /// draw, a change of rate or due date, or a change in the principal on which interest is calculated.
    accrues_bullet_loans_daily since V5;
    /// The days before a prepayment accrue interest once, even if part of it was already paid or the
    /// prepayment is too small to cover it.
    accrues_once_before_prepayment since V5;
    /// Under this rule, if a prepayment moved the start of a loan's interest period to the next day, the interest up to
    /// then includes the part that was settled or carried over.
    prorates_moved_periods since V5;
    /// Interest that a prepaid instalment defers to the next one is recognised daily and billed once: at
    /// settlement, or when the debt is rescheduled.
    bills_deferred_interest_once since V5;
    /// A prepayment is accepted on the day before a due date, even if its own day accrues interest.
    accepts_prepayment_before_due_date since V5;
    /// If interest follows the balance, overdue amounts accrue the full penalty rate on days for which no
    /// instalment bills interest.
    charges_full_penalty_on_unbilled_days since V5;
    /// A change to a bullet loan's term applies as if it had been agreed at origination.
    changes_bullet_term_from_origination since V5;
    /// A loan reserves no more of its borrower's subsidy cap than its schedule requires.
    reserves_only_scheduled_subsidy since V5;

    /// Under this rule, each loan event stores its behaviour version. The rules below follow that version, so they also
    /// apply to new events on existing loans.
    applies_corrections_to_existing_loans since V6;
    /// A change of rate or schedule leaves the subsidy of earlier days unchanged.
    keeps_past_subsidy since V6;
    /// A reversal that raises a loan's interest also raises its subsidy, up to the borrower's cap.
    restores_subsidy_on_reversal since V6;
    /// Payments in advance are allocated again after a change of schedule.
    reallocates_advance_payments since V6;
    /// A restructuring is rejected if more interest was paid than the borrower's share of what has accrued.
    counts_advance_interest_net_of_subsidy since V6;
    /// A period that a rescheduling lengthens or shortens is charged pro rata.
    prorates_rescheduled_periods since V6;
    /// Moving a due date does not change the interest for past days. An overdue instalment accrues again from
    /// the day of the move, a paid one cannot be moved, and none can be moved into the past.
    keeps_past_days_when_moving_due_dates since V6;
    /// The number of instalments cannot change once all of them are past, because the new ones would repay
    /// nothing.
    rejects_term_changes_after_maturity since V6;
    /// A new term or due date never recalculates an instalment that is due on the event's date and whose period
    /// is already closed, and always recalculates one that is moved to that date.
    keeps_closed_periods_closed since V6;
    /// The charges of the instalments that a shorter term removes are due with the new last instalment.
    keeps_charges_of_removed_instalments since V6;
    /// With interest on the balance, a late fee is a share of the instalment's billed amount, not of its
    /// planned amount.
    bases_late_fees_on_billed_amounts since V6;
    /// A new plan never lowers an instalment's fee below the part that was waived.
    keeps_waived_instalment_fees since V6;
    /// No interest is charged for interest-free periods in a settlement, a prepayment or a new schedule, and no
    /// event loses deferred interest or bills it twice.
    honours_interest_grace since V6;
    /// A further draw changes no instalment that is past, and accrues fixed interest only from its own date.
    draw_keeps_past_interest since V6;
    /// A backdated draw or rescheduling may claim the subsidy that the schedule required on its effective date,
    /// even if later events reduce that requirement.
    allows_subsidy_of_backdated_plan since V6;
    /// A draw, rescheduling or reversal is not rejected because an earlier event would be invalid with more subsidy
    /// than the loan has.
    checks_events_within_subsidy_cap since V6;
    /// A prepayment that covers only part of the accrued interest keeps the subsidy on that part.
    subsidises_partly_prepaid_interest since V6;
    /// With interest on the balance, an instalment that has fallen due is never recalculated, and the last one
    /// bills the interest that instalments paid in advance have left unbilled.
    freezes_billed_instalments since V6;
    /// No part of an advance payment is an overpayment while principal is owed: neither the rounding remainder
    /// of a spread payment, nor the part of the last instalment that exceeds the regular instalment amount.
    allocates_whole_advance_payment since V6;
    /// A settlement adds no interest for an instalment that has already fallen due.
    settles_past_instalments_as_billed since V6;
    /// A prepayment removes empty instalments only from the end of the schedule, so every day has a period.
    keeps_periods_contiguous since V6;
    /// A prepayment does not count charged-back principal as scheduled principal.
    prepays_only_scheduled_principal since V6;
    /// A new term charges interest on all of a bullet loan's principal, including any that a restructuring
    /// took over from an earlier schedule.
    charges_new_term_on_all_principal since V6;
    /// A new rate charges flat interest on the principal on which a prepayment, a waiver, a new term or a new
    /// schedule last fixed it, not on the amount lent.
    keeps_flat_interest_base since V6;
    /// Fixed interest ends when a prepayment, or a payment with interest on the balance, repays the last principal,
    /// even if it is less than the settlement amount.
    ends_fixed_interest_with_principal since V6;
    /// After a charge-off, principal that is paid on or after its due date does not lower the interest of earlier days.
    keeps_interest_after_charge_off since V6;
    /// The term cannot change after an early settlement, because interest would be charged on the settled
    /// principal again. A further draw lifts this restriction unless the interest is fixed.
    rejects_term_changes_after_settlement since V6;
    /// No new rate, prepayment or draw charges more on principal that an early settlement repaid.
    keeps_settlement_final since V6;
    /// The subsidy for the days before an early settlement stays accrued until it is billed.
    accrues_subsidy_after_settlement since V6;
    /// A balance that accrues from the day after an event does not reduce the interest accrued on the day of the event.
    accrues_nothing_before_period_starts since V6;
    /// A rescheduling to the current rate, term or due date changes nothing.
    ignores_unchanged_terms since V6;
    /// Suspended interest and penalties become income only when they are paid or the loan is sold.
    suspends_income_until_paid since V6;
    /// A later due date, a lower rate or a further draw starts the watch period of an overdue loan.
    watches_after_any_concession since V6;
    /// A waiver of fees or penalties that clears arrears starts the watch period and does not end non-accrual.
    starts_probation_after_waiver since V6;
    /// A non-accrual loan accepts no further draw.
    rejects_draws_in_non_accrual since V6;
    /// A new rate, term or last due date must be within the product's limits.
    checks_product_limits_on_reschedule since V6;
    /// A write-off is for the payoff amount on its date, and all of that amount can be recovered.
    writes_off_amount_owed since V6;
    /// Day-end dates a write-off on the day that it closes, so that the next day starts only after all other work.
    writes_off_on_the_closed_day since V6;
    /// Interest that was paid for future days reduces the loss of a charge-off, instead of being income.
    charges_off_net_of_advance_interest since V6;
    /// A due date that is rolled onto or before the previous one moves to the next free business day.
    separates_rolled_due_dates since V6;
    /// An unpaid receivable becomes a loan even if a takings loan has its id.
    converts_despite_takings_loan_with_same_id since V6;
    /// A loan needs a rate from its product or its request, instead of being free of interest without one. The
    /// product that a new receivable names for overdue amounts must have a rate, which still applies if a later
    /// version has none.
    requires_stated_rate since V7;
    /// Rate limits without a basis have that of the product's own rate, or are annual if the maximum is at least 1 %.
    infers_basis_of_rate_limits since V7;
    /// A further draw need not name the loan's product.
    takes_product_of_draw_from_loan since V7;
    /// A backdated rate, term or schedule is rejected if it raises what has already fallen due. So is the reversal of
    /// a rescheduling that was billed.
    protects_billed_instalments since V7;
    /// An event with the id of a correction can be dated in a closed period, and is no concession to the borrower.
    recognises_corrections since V7;
    /// A new flat rate applies from its own date, not from the start of the current period.
    changes_flat_rate_from_its_date since V7;
    /// With interest on the schedule, charged-back principal bears the loan's rate until it is due.
    charges_interest_on_chargebacks since V7;
    /// Fees are held in suspense in non-accrual, like penalties.
    suspends_fees_until_paid since V7;
    /// A charge-off or write-off leaves the earned part of an amortised fee in income.
    keeps_earned_fee_at_loss since V7;
    /// A reversal whose id is derived from its event can be retried after a rejection.
    retries_loan_reversals since V7;
    /// A product's reference rates and repricings are a series by date, whatever the order of entry. They apply from
    /// their dates even in a closed period, and to loans of either rate basis. The product's current provision rates
    /// apply to all of its loans.
    dates_product_rates since V7;
    /// A write-off, charge-off or waiver that is dated in an earlier, open month counts in that month's statements, and
    /// so does its reversal.
    books_losses_in_their_month since V7;
}
