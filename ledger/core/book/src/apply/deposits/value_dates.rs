//! Value dates: a transfer that was booked on one day, and earns, or costs, from another.
//!
//! A plain transfer counts from the day on which it is booked. Afterwards it can be said from which day it counts: money that came
//! late by the bank's fault, a cheque that is good two days later, a wrong entry that was reversed. What the deposit held on the days
//! between is changed, and its interest follows from that.
//!
//! A day to come is one, too: until then the money is on the account and earns nothing, or, if it went, earns on.
//!
//! What the books posted by themselves counts as its terms say, and from no other day.
//!
//! **Invariants.** Said twice, it counts once; said again with another day, that one holds. Where interest was posted for some of the
//! days already, the difference is posted at once. It depends on balances that the books have forgotten, so who gives the order
//! reckons it from the account's history; without that it can be told here for one rate on every balance, each sum for itself.
//! Certificates keep all of their days, so theirs is exact by any terms, and comes with the next posting.

use super::interest::Due;
use super::periods::day_before;
use crate::agreement::command::{AgreementOrder, Correction};
use crate::agreement::status::AgreementStatus as Status;
use crate::bank_ids::is_bank_id;
use crate::behaviour::Behaviour;
use crate::book::Book;
use crate::clearing::{POSTING_STEPS, step_id};
use crate::deposit::paid_interest::{PaidInterest, ValueDateChange};
use crate::deposit::register::{balance, day};
use crate::prefetch::Prefetch;
use crate::quantity::{AccountId, Stamp, TransferId};
use crate::reversal::returned_payment;
use crate::transfer::{Transfer, TransferFlags};
use fen_deposits::{
    BalanceRule, Compounding, Deposit, DepositStatus, DepositTerms, InterestPosting, Movement, What,
    interest_on_balance,
};
use fen_terms::Day;

/// Whether interest on a sum is the same whatever else is on the account.
fn is_linear(terms: &DepositTerms) -> bool {
    let has_one_rate = terms.tiers.len() == 1 && terms.changes.iter().all(|change| change.tiers.len() == 1);
    has_one_rate
        && terms.balance == BalanceRule::EndOfDay
        && terms.introductory.is_none()
        && terms.minimum.is_none()
        && terms.whole_units.is_none()
        && terms.overdraft.is_none()
}

/// What a deposit's transfer brought it, the day from which that counts, and the one from which it is to count.
struct ValueChange {
    at: u32,
    /// Its id; of what took a payment back, that payment's, and that it did.
    payment: (u128, bool),
    amount: i128,
    from: Day,
    to: Day,
}

impl ValueChange {
    /// How much more stood there at the ends of the days from one to another.
    fn more(&self) -> (i128, (Day, Day)) {
        let more = if self.to < self.from { self.amount } else { self.amount.saturating_neg() };
        (more, (self.to.min(self.from), self.to.max(self.from)))
    }

    /// What that changes of what is known of a deposit's days.
    fn of(&self, paid: &PaidInterest, today: Day) -> ValueDateChange {
        paid.revalued(self.payment, self.amount, (self.from, self.to), today)
    }
}

impl Book {
    /// What a transfer that was posted brought an account, or below zero took from it; and its record there.
    fn moved_by(
        &self,
        account_id: AccountId,
        transfer_id: TransferId,
        prefetch: &Prefetch,
    ) -> Option<(i128, Transfer)> {
        // Where payer and payee are on two shards, a step of the payment moves the account.
        let is_fifth = self.behaviour() >= Behaviour::FIFTH;
        let steps = if is_fifth { &POSTING_STEPS[..] } else { &[] };
        let voids = if is_fifth { TransferFlags::VOID_PENDING_TRANSFER } else { TransferFlags::NONE };
        let ids = core::iter::once(transfer_id).chain(steps.iter().map(|step| step_id(transfer_id, *step)));
        let mut found = ids.filter_map(|id| self.tail.find(id).or_else(|| prefetch.record(id)));
        let found = found.find(|found| {
            let is_its = [found.credit_account_id, found.debit_account_id].contains(&account_id);
            is_its && !found.flags.intersects(TransferFlags::PENDING.with(voids))
        })?;
        let amount = i128::try_from(found.amount.get()).unwrap_or(i128::MAX);
        let amount = if found.credit_account_id == account_id { amount } else { amount.saturating_neg() };
        Some((amount, *found))
    }

    /// Lets a transfer of a deposit count from a day.
    pub(crate) fn value_transfer(
        &mut self,
        order: &AgreementOrder,
        (transfer_id, value_on, correction): (TransferId, Day, Option<Correction>),
        before: Stamp,
        prefetch: &Prefetch,
    ) -> Status {
        let Some(slot) = self.accounts.slot_of(order.account_id) else { return Status::AccountNotFound };
        let open = self.deposits.of_account(slot).filter(|at| self.deposits.record(*at).is_open());
        let Some(at) = open else { return Status::DepositNotFound };
        let moved = self.moved_by(order.account_id, transfer_id, prefetch);
        let Some((amount, found)) = moved else {
            return Status::TransferNotFound;
        };
        let transfer_id = found.id;
        let record = *self.deposits.record(at);
        let (opened_on, from) = (day(record.opened_on), day(record.from));
        let (today, is_fifth) = (self.loans.today(), self.behaviour() >= Behaviour::FIFTH);
        if is_fifth && is_bank_id(transfer_id.get()) {
            return Status::TransferIsTheBanksOwn;
        }
        if value_on < opened_on || value_on > today && !is_fifth {
            return Status::DateOutOfRange;
        }
        if self.purposes.closed_through >= Some(value_on) {
            return Status::PeriodIsClosed;
        }
        let booked_on = Day::from_number(self.loans.days.day_of(found.timestamp).get()).unwrap_or(value_on);
        let counts_from = self.deposits.valued(at, transfer_id).unwrap_or(booked_on).max(opened_on);
        if counts_from == value_on {
            return Status::Exists;
        }
        let returned = returned_payment(&found);
        let payment = (returned.unwrap_or(transfer_id).get(), returned.is_some());
        let moved = ValueChange { at, payment, amount, from: counts_from, to: value_on };
        let (due, posted) = match self.lacking(&moved, correction) {
            Ok(lacking) => lacking,
            Err(status) => return status,
        };
        self.leave_accruals(at);
        let mut stamp = before;
        if !self.post_due(at, due, &mut stamp, prefetch) {
            return Status::InterestRefused;
        }
        if self.deposits.version(record.version).terms.compounding != Compounding::None {
            // What was posted too much, or too little, earned interest itself since then.
            self.deposits.shift(at, (from, today), due.net());
        } else if let Some(paid) = self.deposits.paid_interest(at) {
            // What of the balance is interest follows anew from what counts from each day.
            let more = self.correct_paid_interest(at, &moved.of(&paid, today), &posted);
            let ends = more.iter().skip(1).map(|(on, _)| *on).chain([today]);
            for ((begins, more), ends) in more.iter().zip(ends) {
                self.deposits.shift(at, (*begins, ends), *more);
            }
        } else {
            let record = self.deposits.record_mut(at);
            record.idle = record.idle.saturating_add(due.net());
        }
        let (more, days) = moved.more();
        self.deposits.shift(at, days, more);
        self.deposits.value(at, transfer_id, value_on);
        if is_fifth {
            let later = (value_on > today).then_some((value_on, amount));
            self.deposits.details.await_transfer(at, transfer_id.get(), later);
            self.follow_idle(at);
        }
        Status::Created
    }

    /// What interest that is posted lacks if a transfer counts from another day; and the days from which that is there, less its tax.
    fn lacking(
        &self,
        moved: &ValueChange,
        stated: Option<Correction>,
    ) -> Result<(Due, Vec<(Day, i128)>), Status> {
        let record = self.deposits.record(moved.at);
        let (terms, from) = (&self.deposits.version(record.version).terms, day(record.from));
        let (_, (first, _)) = moved.more();
        if terms.term.is_some() || first >= from {
            return Ok((Due::default(), Vec::new()));
        }
        // Who knows the account's history knows the difference to the cent.
        let stated = stated.filter(|_| self.behaviour() >= Behaviour::FIFTH || !is_linear(terms));
        let followed = self.deposits.paid_interest(moved.at).filter(|_| terms.overdraft.is_none());
        let lines = match (&followed, stated) {
            (Some(paid), None) => self.lacking_by_days(terms, from, (moved, paid)).map_err(Status::Terms)?,
            (Some(paid), Some(_)) => self.lacking_by_days(terms, from, (moved, paid)).unwrap_or_default(),
            (None, None) if is_linear(terms) => {
                self.earned_before(terms, from, moved).map_err(Status::Terms)?
            }
            (None, None) => return Err(Status::InterestIsPosted),
            (None, Some(_)) => Vec::new(),
        };
        let mut posted: Vec<(Day, i128)> = lines.iter().map(|line| (line.on, line.signed())).collect();
        let Some(Correction { interest, tax }) = stated else {
            let sum = |what| {
                let lines = lines.iter().filter(|line| line.what == what);
                lines.fold(0_i128, |sum, line| sum.saturating_add(line.amount))
            };
            let (interest, tax) = (sum(What::Interest), sum(What::Tax).saturating_neg());
            return Ok((Due { interest, tax, corrects: true, ..Due::default() }, posted));
        };
        let due = Due { interest, tax: tax.saturating_neg(), corrects: true, ..Due::default() };
        let known = posted.iter().fold(0_i128, |sum, (_, net)| sum.saturating_add(*net));
        // What else is stated belongs to the last posting.
        let last = self.running(terms, day(record.opened_on)).end_after(day_before(from));
        posted.push((last.map_or(from, |end| end.booked_on), due.net().saturating_sub(known)));
        Ok((due, posted))
    }

    /// The same by posting, of a deposit whose value days are remembered: what they come to with the transfer on its new day, less what
    /// they came to before.
    fn lacking_by_days(
        &self,
        terms: &DepositTerms,
        from: Day,
        (moved, paid): (&ValueChange, &PaidInterest),
    ) -> Result<Vec<InterestPosting>, DepositStatus> {
        let balance = self.counted_balance(moved.at);
        let opened_on = day(self.deposits.record(moved.at).opened_on);
        let lines = |paid: &PaidInterest| {
            let movements = paid.movements(balance).filter(|movement| movement.on < from).collect();
            // Nobody tells the books which withdrawal from savings had notice.
            let terms = DepositTerms { early: None, ..terms.clone() };
            let deposit = Deposit { opened_on, through: from, closed_on: None, movements, terms };
            interest_on_balance(&deposit, &paid.taken_back())
        };
        let (corrected, _) = paid.corrected(balance, &moved.of(paid, self.loans.today()), &[]);
        let (before, mut lines) = (lines(paid)?, lines(&corrected)?);
        lines.extend(before.into_iter().map(|line| {
            let amount = line.amount.saturating_neg();
            InterestPosting { amount, ..line }
        }));
        Ok(lines)
    }

    /// What was to count from a later day does when that begins, and all of the day before is posted.
    pub(crate) fn count_awaited(&mut self, begins: Day) {
        while let Some((at, transfer)) = self.deposits.details.next_awaited(begins) {
            self.leave_accruals(at);
            let balance = balance(self.accounts.get(self.deposits.record(at).account));
            self.deposits.note_closing(at, balance, begins);
            self.deposits.details.await_transfer(at, transfer, None);
        }
    }

    /// What an amount earned on the days on which it stands there more or less, up to those whose interest is not posted yet.
    fn earned_before(
        &self,
        terms: &DepositTerms,
        from: Day,
        moved: &ValueChange,
    ) -> Result<Vec<InterestPosting>, DepositStatus> {
        // Reckoned as a deposit of its own, and with its sign at the end: a single rate bears the same on either side.
        let (amount, (first, end)) = moved.more();
        let size = amount.saturating_abs();
        let movement = |on, amount| Movement { on, amount, booked_on: None };
        let mut movements = vec![movement(first, size)];
        if end < from {
            movements.push(movement(end, size.saturating_neg()));
        }
        let deposit =
            Deposit { opened_on: first, through: from, closed_on: None, movements, terms: terms.clone() };
        let lines = self.term_interest(&deposit)?.into_iter().map(|line| {
            let amount = line.amount.saturating_mul(amount.signum());
            InterestPosting { amount, ..line }
        });
        Ok(lines.collect())
    }
}
