//! Transfers between shards in a shard's sums: each counts once, on its payer's shard, on the day of its post.
//!
//! Such a transfer has a record on the payer's shard, into a clearing account, and one on the payee's, out of it; one that was reserved, and
//! any from before that, a reservation against clearing and its post, and a leg out of clearing (`fen_book::clearing`). Counted is what the
//! payer's shard has booked. Left out are the payee's record or leg, with its post, and a reservation that only carried the transfer: one
//! that the cluster itself ended. What a customer reserved counts as reserved.
//!
//! **Invariants.** What is left out was counted: nothing comes out below zero. It costs the entries of the clearing
//! accounts in the period. Tested in `cluster/tests/crossing.rs`.

use fen_book::clearing::{Step, is_clearing, step_id};
use fen_book::{AccountId, Amount, BusinessDate, Transfer, TransferFlags, TransferId};
use fen_ledger::past::Past;
use fen_ledger::statement::{LINES_MAX, statement};
use fen_ledger::{
    LedgerResult, Direction, Period, Split, StatementQuery, Total, Turnover, TurnoverQuery, Turnovers, history,
};
use fen_store::segment::CodeFlow;
use std::collections::{BTreeMap, BTreeSet};

/// Look-ups of the ends of reservations that lie behind the period go in such portions.
const LOOKUP_BATCH_SIZE: usize = 1_024;

/// Takes off what the cluster's own steps have added.
pub(super) fn exclude_internal_steps(past: &impl Past, request: &TurnoverQuery, turnovers: &mut Turnovers) -> LedgerResult<()> {
    if let Some(account) = request.account_id {
        if !is_clearing(account) {
            let mut steps = Exclusions::new(request);
            steps.scan_account(past, account, LegHandling::Count)?;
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
    let mut steps = Exclusions::new(request);
    for account in accounts {
        steps.scan_account(past, account, LegHandling::Exclude)?;
    }
    steps.subtract_from(past, turnovers)
}

/// What becomes of a leg: for its payee it is the transfer, for all others the source's post is.
#[derive(Clone, Copy, PartialEq, Eq)]
enum LegHandling {
    Count,
    Exclude,
}

type CodeKey = (Option<BusinessDate>, u32, u16);

/// What is left out, being gathered.
struct Exclusions<'a> {
    request: &'a TurnoverQuery,
    excluded: BTreeMap<CodeKey, Turnover>,
    /// Reservations against clearing whose end was not met yet.
    open: BTreeMap<TransferId, (CodeKey, Amount)>,
}

impl<'a> Exclusions<'a> {
    fn new(request: &'a TurnoverQuery) -> Self {
        Self { request, excluded: BTreeMap::new(), open: BTreeMap::new() }
    }

    fn scan_account(&mut self, past: &impl Past, account_id: AccountId, legs: LegHandling) -> LedgerResult<()> {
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
            // A damaged piece was named by the sums, and its records were not counted.
            page_request.after = statement_page.next;
            if page_request.after.is_none() {
                break;
            }
        }
        Ok(())
    }

    fn add_entry(&mut self, record: &Transfer, date: BusinessDate, legs: LegHandling) {
        let date = (self.request.split == Split::Days).then_some(date);
        let key = (date, record.ledger.get(), record.code.get());
        let flow = CodeFlow::of(record.ledger.get(), record.code.get(), record.flags, record.amount);
        if is_clearing(record.debit_account_id) {
            if let Some(flow) = flow.filter(|_| legs == LegHandling::Exclude) {
                let line = self.excluded.entry(key).or_default();
                line.posted_count += u64::from(flow.posted.count);
                line.posted.add(Amount::new(flow.posted.amount));
                line.reserved_count += u64::from(flow.reserved.count);
                line.reserved.add(Amount::new(flow.reserved.amount));
            }
        } else if record.flags.contains(TransferFlags::TO_ELSEWHERE) {
            // The one record that counts.
        } else if record.flags.contains(TransferFlags::PENDING) {
            if is_clearing(record.credit_account_id) {
                self.open.insert(record.id, (key, record.amount));
            }
        } else {
            let reserved = self.open.remove(&record.pending_id);
            let is_internal = record.id == step_id(record.pending_id, Step::Settle);
            if let Some((key, amount)) = reserved.filter(|_| is_internal) {
                self.exclude_reservation(key, amount);
            }
        }
    }

    fn exclude_reservation(&mut self, key: CodeKey, amount: Amount) {
        let line = self.excluded.entry(key).or_default();
        line.reserved_count += 1;
        line.reserved.add(amount);
    }

    fn subtract_from(mut self, past: &impl Past, turnovers: &mut Turnovers) -> LedgerResult<()> {
        // Ended behind the period, or not yet.
        let open: Vec<_> = std::mem::take(&mut self.open).into_iter().collect();
        for batch in open.chunks(LOOKUP_BATCH_SIZE) {
            let ids: Vec<TransferId> = batch.iter().map(|(id, _)| step_id(*id, Step::Settle)).collect();
            for ((_, (key, amount)), end) in batch.iter().zip(history::lookup(past, &ids)?) {
                if end.is_some() {
                    self.exclude_reservation(*key, *amount);
                }
            }
        }
        for line in &mut turnovers.lines {
            let Some(steps) = self.excluded.get(&(line.date, line.ledger, line.code)) else { continue };
            line.posted_count = line.posted_count.saturating_sub(steps.posted_count);
            line.reserved_count = line.reserved_count.saturating_sub(steps.reserved_count);
            for (sum, part) in [(&mut line.posted, steps.posted), (&mut line.reserved, steps.reserved)] {
                if !sum.exclude(part) {
                    // A damaged piece has kept some of it from being counted; it is named beside the sums.
                    *sum = Total::default();
                }
            }
        }
        turnovers.lines.retain(|line| line.posted_count > 0 || line.reserved_count > 0);
        Ok(())
    }
}
