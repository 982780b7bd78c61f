//! Cross-shard transfers in a shard's turnover: each is counted once, on the payer's shard, on the day it is
//! posted.
//!
//! Such a transfer has a record on the payer's shard, into a clearing account, and one on the payee's shard,
//! out of it. A reserved transfer, and any transfer in the older format, instead has a reservation against
//! clearing with its post, and a leg out of clearing (`fen_book::clearing`). What the payer's shard posted is
//! counted. The payee's record or leg and its post are excluded, as is a reservation that only carried the
//! transfer, meaning one that the cluster itself ended. A customer's own reservation counts as reserved.
//!
//! A shard split voids a reservation between the two sides and replaces it with a reservation against clearing
//! and a leg. Only the original is counted. A customer's history identifies the replacement by that void. A
//! clearing account's history does so by the leg, which in any other case is on another shard.
//!
//! **Invariants.** Only amounts that were counted are subtracted, so no result is negative. The cost is
//! proportional to the clearing accounts' entries in the period. Tested in `cluster/tests/cross_shard.rs`.

use fen_book::clearing::{Step, is_clearing, step_id};
use fen_book::{AccountId, Amount, BusinessDate, Transfer, TransferFlags, TransferId};
use fen_ledger::past::HistorySource;
use fen_ledger::statement::{LINES_MAX, statement};
use fen_ledger::{
    Direction, LedgerResult, Period, StatementQuery, Total, Turnover, TurnoverGranularity, TurnoverQuery,
    Turnovers, history,
};
use fen_store::segment::CodeTurnover;
use std::collections::{BTreeMap, BTreeSet};

/// The batch size for looking up reservations that were ended after the period.
const LOOKUP_BATCH_SIZE: usize = 1_024;

/// Subtracts the amounts contributed by the cluster's internal steps.
pub(super) fn exclude_internal_steps(
    past: &impl HistorySource,
    request: &TurnoverQuery,
    turnovers: &mut Turnovers,
) -> LedgerResult<()> {
    if let Some(account) = request.account_id {
        if !is_clearing(account) {
            let mut steps = TurnoverExclusions::new(request);
            steps.scan_account(past, account, PayeeLegInclusion::Include)?;
            steps.subtract_from(past, turnovers)?;
        }
        return Ok(());
    }
    let ledgers: BTreeSet<u32> = turnovers.lines.iter().map(|line| line.ledger).collect();
    let accounts = past.look(move |book| {
        let clearing = fen_ledger::reports::accounts(book).filter(|account| is_clearing(account.id));
        let request = clearing.filter(|account| ledgers.contains(&account.ledger.get()));
        request.map(|account| account.id).collect::<Vec<_>>()
    })?;
    let mut steps = TurnoverExclusions::new(request);
    for account in accounts {
        steps.scan_account(past, account, PayeeLegInclusion::Exclude)?;
    }
    steps.subtract_from(past, turnovers)
}

/// Whether the turnover includes the target shard's leg of a cross-shard transfer. For the payee, the leg
/// represents the transfer. For everyone else, the post on the source shard does.
#[derive(Clone, Copy, PartialEq, Eq)]
enum PayeeLegInclusion {
    Include,
    Exclude,
}

type TurnoverGroupKey = (Option<BusinessDate>, u32, u16);

/// Accumulates the amounts to exclude.
struct TurnoverExclusions<'a> {
    request: &'a TurnoverQuery,
    excluded_turnover: BTreeMap<TurnoverGroupKey, Turnover>,
    /// Reservations against clearing whose post or void has not been seen yet, by the id of their leg.
    open_reservations: BTreeMap<TransferId, (TransferId, TurnoverGroupKey, Amount)>,
    /// The ids that the legs would have if a split had replaced the voided reservations.
    replacement_legs: BTreeSet<TransferId>,
}

impl<'a> TurnoverExclusions<'a> {
    fn new(request: &'a TurnoverQuery) -> Self {
        Self {
            request,
            excluded_turnover: BTreeMap::new(),
            open_reservations: BTreeMap::new(),
            replacement_legs: BTreeSet::new(),
        }
    }

    fn scan_account(
        &mut self,
        past: &impl HistorySource,
        account_id: AccountId,
        legs: PayeeLegInclusion,
    ) -> LedgerResult<()> {
        let period = match self.request.period {
            Period::Valued { first, last } => Period::Booked { first, last },
            other @ (Period::All | Period::Stamps { .. } | Period::Booked { .. }) => other,
        };
        let (direction, limit) = (Direction::OldestFirst, LINES_MAX);
        let mut page_request = StatementQuery { account_id, period, direction, after: None, limit };
        while let Some(statement_page) = statement(past, &page_request)? {
            for line in &statement_page.lines {
                self.add_entry(&line.transfer, line.booked_on, legs);
            }
            // A corrupt chunk was already reported with the sums, and its records were not counted.
            page_request.after = statement_page.next;
            if page_request.after.is_none() {
                break;
            }
        }
        Ok(())
    }

    fn add_entry(&mut self, record: &Transfer, date: BusinessDate, legs: PayeeLegInclusion) {
        let date = (self.request.split == TurnoverGranularity::Days).then_some(date);
        let key = (date, record.ledger.get(), record.code.get());
        let flow =
            CodeTurnover::from_transfer(record.ledger.get(), record.code.get(), record.flags, record.amount);
        if is_clearing(record.debit_account_id) {
            if let Some(flow) = flow.filter(|_| legs == PayeeLegInclusion::Exclude) {
                let line = self.excluded_turnover.entry(key).or_default();
                line.posted_count += u64::from(flow.posted.count);
                line.posted.add(Amount::new(flow.posted.amount));
                line.reserved_count += u64::from(flow.pending.count);
                line.reserved.add(Amount::new(flow.pending.amount));
            }
            if let Some((_, key, amount)) = self.open_reservations.remove(&record.id) {
                self.exclude_reservation(key, amount);
            }
            if self.replacement_legs.remove(&record.id) {
                self.exclude_reservation(key, record.amount);
            }
        } else if record.flags.contains(TransferFlags::TO_OTHER_SHARD) {
            // This is the one record that is counted.
        } else if record.flags.contains(TransferFlags::PENDING) {
            if is_clearing(record.credit_account_id) {
                let leg = step_id(record.id, Step::Leg);
                if self.replacement_legs.remove(&leg) {
                    self.exclude_reservation(key, record.amount);
                } else {
                    self.open_reservations.insert(leg, (record.id, key, record.amount));
                }
            }
        } else if record.flags.contains(TransferFlags::VOID_PENDING_TRANSFER)
            && !is_clearing(record.credit_account_id)
        {
            self.replacement_legs.insert(step_id(step_id(record.pending_id, Step::Hold), Step::Leg));
        } else if is_clearing(record.credit_account_id) {
            let reserved = self.open_reservations.remove(&step_id(record.pending_id, Step::Leg));
            let is_internal = record.id == step_id(record.pending_id, Step::Settle);
            if let Some((_, key, amount)) = reserved.filter(|_| is_internal) {
                self.exclude_reservation(key, amount);
            }
        }
    }

    fn exclude_reservation(&mut self, key: TurnoverGroupKey, amount: Amount) {
        let line = self.excluded_turnover.entry(key).or_default();
        line.reserved_count += 1;
        line.reserved.add(amount);
    }

    fn subtract_from(mut self, past: &impl HistorySource, turnovers: &mut Turnovers) -> LedgerResult<()> {
        // These reservations were ended after the period, or are still open.
        let open: Vec<_> = std::mem::take(&mut self.open_reservations).into_values().collect();
        for batch in open.chunks(LOOKUP_BATCH_SIZE) {
            let ids: Vec<TransferId> = batch.iter().map(|(id, _, _)| step_id(*id, Step::Settle)).collect();
            for ((_, key, amount), end) in batch.iter().zip(history::lookup(past, &ids)?) {
                if end.is_some() {
                    self.exclude_reservation(*key, *amount);
                }
            }
        }
        for line in &mut turnovers.lines {
            let Some(steps) = self.excluded_turnover.get(&(line.date, line.ledger, line.code)) else {
                continue;
            };
            line.posted_count = line.posted_count.saturating_sub(steps.posted_count);
            line.reserved_count = line.reserved_count.saturating_sub(steps.reserved_count);
            for (sum, part) in [(&mut line.posted, steps.posted), (&mut line.reserved, steps.reserved)] {
                if !sum.exclude(part) {
                    // A corrupt chunk prevented part of this from being counted. It is reported alongside the
                    // sums.
                    *sum = Total::default();
                }
            }
        }
        turnovers.lines.retain(|line| line.posted_count > 0 || line.reserved_count > 0);
        Ok(())
    }
}
