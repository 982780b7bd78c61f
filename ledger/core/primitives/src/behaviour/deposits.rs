//! Versioned rules for deposits, loan security, takings loans, lending limits and accounting periods.

use super::Behaviour;

rules! {
    pub,

    /// A half month earns interest on its opening balance less all withdrawals in it, regardless of deposits.
    deducts_withdrawals_from_half_months since V4;
    /// A savings account that is closed mid-period earns under the newest version of its product. Superseded
    /// by `uses_product_version_of_period`.
    closes_under_newest_product_version since V4;
    /// A savings account that is closed mid-period pays the period's charges, under the product version of
    /// that period.
    posts_charges_at_closure since V4;
    /// A month is charged once, even if the account changes product during it.
    charges_each_month_once since V5;
    /// Free payments are counted per month, regardless of the interest posting interval.
    /// The charge for a reversed payment is refunded.
    counts_free_payments_by_month since V5;
    /// A balance of any size earns interest. A posting that cannot be calculated is retried on the next day, not
    /// skipped.
    pays_interest_on_any_balance since V5;
    /// A deposit's early withdrawal penalty is charged once, regardless of later postings.
    charges_early_withdrawal_penalty_once since V5;
    /// A period earns under the product version that was in force during it, regardless of when it is booked
    /// and also when the account is closed. While introductory rates apply, the general ledger accrues at
    /// those rates.
    /// A product version with different interest posting dates applies them from the period in which it is
    /// registered.
    /// All overdue periods of a savings account are posted on the same day.
    uses_product_version_of_period since V5;
    /// If the terms pay interest after maturity on both the deposit and its interest, withdrawals from a matured
    /// deposit are not taken from that interest first.
    compounds_interest_after_maturity since V5;
    /// A day with a net outflow draws first on non-compounding interest, by value date, even if value dates
    /// are supplied late. Reversing a payment restores the non-compounding interest that it consumed.
    /// Non-compounding interest is capped at the balance. Interest that repaid an overdraft no longer incurs
    /// overdraft interest, and the overdraft interest charged no longer earns interest.
    tracks_paid_interest_by_day since V5;
    /// Reversed interest reduces interest expense and is not income.
    books_reversed_interest_as_expense since V5;
    /// Credit interest and overdraft interest are separate postings.
    posts_overdraft_interest_separately since V5;
    /// Posted interest compounds from the first day of the next period, even with half-month balances or late
    /// booking.
    compounds_from_period_end since V5;
    /// A product is rejected if its terms for the end of a deposit are invalid, or if it has early withdrawal
    /// terms but no term.
    validates_deposit_end_terms since V5;
    /// A sweep never debits a dormant account.
    protects_dormant_accounts_from_sweeps since V5;
    /// A cross-shard payment can be given a value date.
    value_dates_cross_shard_payments since V5;
    /// A transfer can have a future value date. The deposit's accrual is recalculated when that date arrives.
    accepts_future_value_dates since V5;
    /// The caller's interest correction applies under all terms, even if the ledger could calculate it.
    applies_explicit_interest_corrections since V5;
    /// A backdated transfer earns no interest on the part that only reduces an overdraft.
    excludes_overdrafts_from_backdated_interest since V6;
    /// A backdated transfer earns, in each period, the rate of the product version that the period was posted
    /// under.
    backdates_at_rates_of_each_period since V6;
    /// A cross-shard receivable, recourse or remainder that is due on the last day of an interest period counts from
    /// the next day, for payer and payee, as it does within one shard.
    values_day_end_payments_after_interest since V6;
    /// A sweep keeps what the account's loans collect next in the account, and tops it up from the savings.
    leaves_loan_dues_unswept since V7;
    /// Only the borrower's repayments or a release of the guarantee lower a guarantor's hold. Another party's payment
    /// and the sale of the loan do not, and the hold cannot be released on the account.
    keeps_security_until_repaid since V7;
    /// Takings loans count towards every limit of their product and their customer, also across shards.
    counts_takings_loans_in_limits since V7;
    /// Neither a cash deposit nor a sale that its own linked chain reverses repays a takings loan.
    repays_only_from_real_sales since V7;
    /// A takings loan accepts the events of other loans. Everything that it posts, except a sale's share, is such an event.
    applies_loan_events_to_takings_loans since V7;
    /// A takings loan can have funders and compensation, so a transfer gets enough timestamps to pay each of them from a sale.
    funds_takings_loans since V7;
    /// Day-end's postings for takings loans and provision relief have the date of the day that it closes.
    dates_microfinance_postings_when_booked since V7;
    /// A customer's loans on credit decisions use up the limit that an approval states.
    uses_up_approved_limits since V7;
    /// A customer who owes a loan that was written off or charged off cannot borrow until that is allowed.
    bars_borrowers_after_write_off since V7;
    /// A bank with currency positions closes a period only if the request states that their value was checked.
    closes_periods_only_when_valued since V7;
}
