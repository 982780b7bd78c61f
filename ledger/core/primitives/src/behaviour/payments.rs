//! Versioned rules for payments, limits, customers and receivables.

use super::Behaviour;

rules! {
    pub,

    /// A spending rule whose last day has passed cannot be set.
    rejects_expired_spending_rules since V4;
    /// When a spending rule ends, held or reserved funds are transferred later rather than with the remainder.
    defers_held_remainders since V4;
    /// Postings by the bank, amounts owed and payments in another currency do not count as spending. Releasing a
    /// reservation that predates a limit or rule does not reduce the amount spent under it.
    counts_spending_by_origin since V5;
    /// Each member of a linked chain is checked against the spending of the members before it.
    counts_chain_members_sequentially since V5;
    /// Pending credits count towards a customer's balance limit.
    counts_pending_credits_in_balance_limit since V5;
    /// A new spending rule starts with nothing spent, and the account for its remaining balance may be on another
    /// shard.
    resets_spending_with_new_rule since V5;
    /// The balance that remains when a spending rule ends can also be paid to an account on another shard.
    pays_remainders_across_shards since V5;
    /// A reversal ignores limits, rules, holds and states, and the reversed payment no longer counts as
    /// spending.
    exempts_reversals_from_limits since V5;
    /// A customer's state applies to all their accounts, whether or not the record lists them. A currency
    /// exchange or the sale of a receivable is reversed atomically. Automatic postings cannot be reversed or
    /// given another value date; an amount that was never paid cannot be reversed.
    validates_client_transfers since V5;
    /// A customer who still holds anything cannot be closed. A closed customer is no longer charged, can neither
    /// owe more on a loan nor be paid from it, and no deposit or receivable can start for them.
    checks_customer_closure since V5;
    /// A customer's spending is tracked per currency, and an account's payments count from when the account was
    /// added to the customer's record.
    tracks_customer_record_changes since V5;
    /// An account that is opened in a chain is subject to its customer's record at once.
    applies_customer_record_to_new_accounts since V5;
    /// A repeated request to open an account returns `exists` regardless of the agreements on the account, unless
    /// it has an opening balance or limit that the account never had.
    compares_opening_on_account_retry since V5;
    /// A repeated request to register a payment file does not return `exists` if it has a different total.
    compares_sum_on_file_retry since V5;
    /// Reversals and claim collections by the bank incur no fee and do not reactivate a dormant account; an
    /// account closed by a reservation is reopened only by voiding it.
    exempts_cross_shard_bank_payments since V5;
    /// A transfer effective on a closed day is rejected once its month is closed to value dates.
    rejects_late_entries_in_closed_periods since V5;
    /// Under this rule, once any command has named a caller, the journal also records the absence of a caller
    /// periodically, so that a reader finds a caller record nearby.
    repeats_anonymous_caller_records since V5;
    /// The state of each party's customer is checked before a receivable is confirmed or assigned.
    /// Confirming a claim or accepting recourse for a part is checked and counted as a payment; a customer
    /// who may not pay cannot transfer a part.
    checks_receivable_parties since V5;
    /// A claim records the total that was already on hold on the debtor's account when the claim was confirmed.
    records_holds_at_confirmation since V5;
    /// The discount on claims that the bank bought accrues daily.
    accrues_receivable_discounts since V5;
    /// A sale that was reported as failed is completed if its payment arrives after all.
    settles_sales_paid_after_failure since V5;
    /// The payment for a sale that reverses another sale refers to the original payment.
    tracks_reversed_sales since V5;
    /// Reversing a sale to the bank cancels the discount of that sale, not that of the bank's oldest part.
    cancels_discount_of_reversed_sale since V6;
    /// An attempt to reverse a payment is valid only if all earlier attempts were rejected, not only the previous one.
    reverses_payments_once since V6;
    /// An all-or-nothing file that has started to reserve never returns to waiting.
    keeps_reserving_files_running since V6;

    /// The reference of a released hold stays used, so that a resent request does not freeze the funds again.
    remembers_released_holds since V7;
    /// An expiry has the user data of its reservation and the time of its release, and the marker of a rejected id has
    /// the time of the previous command. Their place in the change feed then does not depend on when it is read.
    dates_expiries_and_rejections since V7;
    /// History records that a loan became overdue, that a collection failed, and that a loan was settled.
    records_loan_notices since V7;
    /// A client's payment to or from a control account cannot have the code of a loan event.
    reserves_loan_codes_on_control_accounts since V7;
    /// Only the steps of a payment with legs use the payments account, end its reservations and return its money.
    protects_payments_with_legs since V7;
}

rules! {
    pub,

    /// While a shard's time is ahead of its leader's clock, one command advances it by at most a second. A clock
    /// that was behind and is corrected therefore does not expire reservations early.
    limits_clock_slew_steps since V6;
}
