//! Versioned rules for replaying a cluster's logs. They are public because the cluster crates check them.

use super::Behaviour;

rules! {
    pub,

    /// A shard's authorisation counts every money movement, including posting a reservation, a linked chain
    /// as one, and the daily total; accounts without a limit and removing limits require permission to set
    /// limits.
    authorises_all_money_movements since V5;
    /// The cluster directory authorises each payment file command as its own operation.
    authorises_file_commands_by_operation since V5;
    /// Grants can have a daily limit, which is checked across all shards and payment files.
    enforces_daily_limits since V5;
    /// The legs of a cross-shard reversal are marked, so that limits and fees do not apply to them.
    marks_cross_shard_reversals since V5;
    /// A client cannot post or void the payee's leg of a cross-shard reservation.
    hides_internal_reservations since V5;
    /// A cross-shard payment has a single record on each side.
    posts_one_record_per_side since V5;
    /// A step that ends a reservation takes another id if its own is in use.
    avoids_step_id_collisions since V5;
    /// A reservation that a shard split recreates is not counted as spending again.
    preserves_spending_across_splits since V5;
    /// Replacing a spending rule with one that allows more needs the same approval as ending it.
    requires_approval_to_relax_rules since V6;
    /// Rescheduling a loan, and reversing a loan event that has no amount, count towards the officer's limits.
    counts_loan_changes_towards_limits since V6;
    /// A reversal that takes held funds needs approval.
    requires_approval_to_reverse_held_funds since V6;
    /// A shard does not apply a grants update that is older than its grants.
    skips_outdated_grants since V6;
    /// A receivable's payment to another shard carries its value date and is made before the next day is closed.
    pays_remote_holders_on_the_due_date since V6;
    /// A spending rule's remainder that is paid to another shard carries its value date.
    value_dates_cross_shard_remainders since V6;
    /// The cluster directory drops a closed day that the shards reject as too far ahead.
    drops_rejected_closed_day since V6;

    /// The shard to which a loan, receivable or decision id hashes (its home shard) holds either the object or a
    /// forwarding record that points to it.
    forwards_ids_from_home_slots since V6;

    /// A cross-shard transfer has a maximum amount, so that no customer can fill a clearing account.
    limits_cross_shard_amounts since V6;
    /// An incoming payment is rejected permanently if an undecided outgoing payment has its id.
    reserves_ids_of_undecided_payments since V6;
    /// Several shards can be read at one point in time, and the trial balance omits clearing accounts.
    reads_consistent_cuts since V6;

    /// The id of a rejected post or void is never accepted later, on any shard.
    burns_ids_of_rejected_posts since V6;
    /// The shard that executes a command decides whether it is a retry, to which no daily limit applies. This includes
    /// approved commands and loans with their decisions.
    recognises_retries_on_executing_shard since V6;
    /// A cross-shard transfer counts only towards the cluster's daily totals, not those of the payer's shard.
    counts_cross_shard_transfers_centrally since V6;
    /// A cross-shard reservation cannot be posted while the payer's account is closed.
    rejects_cross_shard_posts_of_closed_payers since V6;
    /// A cross-shard reservation cannot be posted while the payee's account is closed.
    rejects_cross_shard_posts_to_closed_payees since V6;
    /// A loan product's limits on exposure and borrowers apply to the sum of all shards.
    limits_products_across_shards since V6;
    /// A receivable keeps earning its discount after a split has separated the bank's account from the debtor.
    accrues_discounts_across_splits since V6;
    /// The payee's shard compares every incoming reversal with the payment that it reverses.
    verifies_cross_shard_reversals since V6;
    /// A remainder that is queued for another shard counts as paid when the account's free funds are calculated.
    counts_queued_remainders since V6;
    /// After a split, only the parent shard collects a receivable that one of the bank's own accounts owes.
    collects_bank_debts_on_one_shard since V6;
    /// An unpaid receivable becomes a loan when a recourse party on another shard has not paid.
    converts_after_rejected_recourse since V6;
    /// A receivable's cross-shard payment that cannot succeed does not withhold funds from other creditors or prevent recourse.
    collects_past_rejected_payments since V6;
    /// A payment that day-end made across shards cannot be reversed, like one within a shard.
    protects_cross_shard_day_end_payments since V6;
    /// A split divides the holds and spending rules of the bank's own accounts between the two shards.
    divides_restrictions_of_bank_accounts since V6;
    /// A loan payment can be refunded to a payer on another shard.
    refunds_loan_payments_across_shards since V6;
    /// A batch keeps its order when a payer's rule needs the account code of a payee on another shard.
    keeps_batch_order_for_payee_codes since V6;

    /// Closed loans and old decisions leave memory. Checkpoints list them, and a digest hashes large tables by page.
    retires_closed_loans since V6;
    /// The journal's id index lists ascending ids as ranges, which earlier releases cannot read.
    indexes_ascending_ids_as_ranges since V6;
    /// A transfer lookup can report the ids that rejections have consumed.
    reports_consumed_ids since V6;

    /// Changes to customer records are ordered by the log of the customer's shard.
    logs_customer_records since V6;

    /// The cluster directory's leader balances replicas and leaders, and a split can be cancelled.
    balances_replicas since V6;
    /// A ledger's first loan without a date opens the UTC day of the clock on every shard, not 1970-01-01.
    dates_first_loan_by_clock since V6;
    /// The withdrawal of a consent is copied to every shard.
    copies_consent_withdrawals since V6;
    /// A model's sandbox limits apply to the sum of all shards.
    limits_sandboxes_across_shards since V6;
    /// Only the latest attempt of a command can release its daily allowance.
    releases_allowances_by_generation since V6;
    /// A standby's cluster directory records the start of each replication round and the final cut. It also records
    /// that a promotion is a planned switchover, and that the primary has missed the fence.
    records_replication_cut since V6;

    /// After a split, only the first shard posts the interest, charges and sweeps of the bank's own accounts.
    runs_bank_deposits_on_one_shard since V6;
    /// A shard discards its copies of the sweeps that another shard has taken over.
    discards_sweeps_of_other_shards since V6;
    /// A posted reservation whose parties a split has separated can be value-dated by the reservation's id.
    value_dates_reservations_across_splits since V6;
    /// A payment between two of the bank's own accounts is reversed on the shard that posted it.
    reverses_bank_payments_where_posted since V6;

    /// A cluster with certificates serves only callers who have a role, and has an administrator until its security
    /// officers take over.
    requires_roles since V7;
    /// Only accountants post to the general ledger, and a teller's role covers only customers' accounts and cash.
    separates_duties since V7;
    /// An upgrade from before version 6 keeps the clearing accounts in the trial balance and the journal of the open day.
    keeps_gross_clearing_on_upgrade_day since V7;
    /// A role that is limited to some currencies cannot withdraw a consent, which belongs to none.
    reserves_consents_for_all_ledgers since V7;
    /// A loan event debits or credits an account on another shard in a transaction, instead of queueing a refund.
    pays_loans_across_shards since V7;
    /// A transfer waits while its result depends on a payment between shards or on an earlier event of its batch.
    waits_for_other_shards since V7;
}
