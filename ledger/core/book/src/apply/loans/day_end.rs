//! Day-end: what falls due is collected and billed, what is late ages, and the business date moves on.
//!
//! Only loans on which something changes are touched, found by the calendar; what the others earn is posted from sums
//! over each product (`unbilled`). They are taken in chunks: between two
//! chunks customers' events go on, and the books come out the same whatever the size of the chunks.

use super::accrued;
use super::look_ahead::GROUP;
use super::posting::{LastStamp, Marks, Posting};
use crate::bank_ids::{Asker, bank_id};
use crate::behaviour::Behaviour;
use crate::book::Book;
use crate::day_end_item::DayEndItem;
use crate::loan::codes::DAY_END_CODE;
use crate::loan::command::STAMPS_PER_EVENT;
use crate::loan::control::Position;
use crate::loan::day_end::{CHUNK_LOANS, DAYS_AT_ONCE_MAX, DayEndReply, PRODUCTS_A_UNIT, STAMPS_PER_CHUNK};
use crate::loan::loans::ProductVersions;
use crate::loan::money::Money;
use crate::loan::order::{LoanAct, LoanOrder};
use crate::loan::product::ProductId;
use crate::loan::register::LoanSlot;
use crate::loan::status::LoanStatus;
use crate::outcome::Outcome;
use crate::prefetch::Prefetch;
use crate::quantity::{AccountId, BusinessDate, Stamp};
use fen_terms::Day;
use std::collections::BTreeMap;

impl Book {
    /// Takes a chunk of the way to the end of day `through`; the business date is then the day after it.
    pub(crate) fn day_end(
        &mut self,
        through: BusinessDate,
        loans_max: u32,
        last: Stamp,
        prefetch: &Prefetch,
    ) -> DayEndReply {
        let answer = |book: &Self, status, is_done, loans| DayEndReply {
            outcome: Outcome { timestamp: last, status },
            is_done,
            business_date: book.loans.business_date().unwrap_or_default(),
            loans,
        };
        let Some(target) = Day::from_number(through.get()).and_then(|day| day.plus_days(1)) else {
            return answer(self, LoanStatus::DateOutOfRange, true, 0);
        };
        if self.loans.business_date.is_some_and(|today| target <= today) {
            return answer(self, LoanStatus::DayAlreadyClosed, true, 0);
        }
        let jumps = |today: Day| i64::from(today.days_until(target)) > DAYS_AT_ONCE_MAX;
        if self.loans.business_date.is_some_and(jumps) {
            return answer(self, LoanStatus::DayMustFollowBusinessDate, true, 0);
        }
        let room = u64::try_from(STAMPS_PER_CHUNK).unwrap_or(u64::MAX);
        let mut stamp = Stamp::new(last.get().saturating_sub(room));
        let mut loans = 0_u32;
        let asked = usize::try_from(loans_max).unwrap_or(usize::MAX);
        let mut room = if asked == 0 { CHUNK_LOANS } else { asked.min(CHUNK_LOANS) };
        while let Some(day) = self.next_to_begin().filter(|day| *day <= target) {
            if room == 0 {
                assert!(stamp <= last, "a chunk keeps within its stamps");
                return answer(self, LoanStatus::Created, false, loans);
            }
            self.come_to_the_eve_of(day, stamp);
            let touched = self.roll_some(day, room, &mut stamp, prefetch);
            loans = loans.saturating_add(u32::try_from(touched).unwrap_or(u32::MAX));
            room = room.saturating_sub(touched);
            if self.loans.first_wake().is_some_and(|next| next <= day) {
                continue;
            }
            room = room.saturating_sub(self.settle_deposits(day, room, &mut stamp, prefetch));
            room = room.saturating_sub(self.send_rests(day, room, &mut stamp, prefetch));
            room = room.saturating_sub(self.collect_receivables(day, room, (&mut stamp, last), prefetch));
            // What was not paid of a claim may be a new loan.
            let rests = [
                self.loans.first_wake(),
                self.deposits.first_wake(),
                self.purposes.first_end(),
                self.receivables.first_wake(),
            ];
            self.day_end_item = None;
            if rests.into_iter().flatten().all(|next| next > day) {
                room = room.saturating_sub(self.accrue(day, &mut stamp, prefetch));
                self.count_awaited(day);
                let accrued = self.accrue_deposits(day, &mut stamp, prefetch);
                room = room.saturating_sub(accrued / PRODUCTS_A_UNIT);
                room = room.saturating_sub(self.accrue_discounts(day, (&mut stamp, last), prefetch));
                self.loans.business_date = Some(day.max(self.loans.today()));
                self.begin_day(day, stamp);
            }
        }
        assert!(stamp <= last, "a chunk keeps within its stamps");
        self.loans.business_date = Some(target);
        // A bank's first day has begun at midnight, as with a first loan.
        let is_fifth = self.behaviour() >= Behaviour::FIFTH;
        let before = if is_fifth { self.loans.days.begun_by_event(target, last) } else { last };
        self.begin_day(target, before);
        answer(self, LoanStatus::Created, true, loans)
    }

    /// Days on which nothing happens are passed over together: what a day brings is booked on the one before it, as where each is closed by
    /// itself.
    fn come_to_the_eve_of(&mut self, day: Day, stamp: Stamp) {
        let is_passed_over = |eve: &Day| self.loans.business_date.is_some_and(|today| today < *eve);
        if let Some(eve) = day.plus_days(-1).filter(is_passed_over)
            && self.behaviour() >= Behaviour::FIFTH
        {
            self.loans.business_date = Some(eve);
            self.begin_day(eve, stamp);
        }
    }

    /// The day that has to be begun next: tomorrow, where interest runs; else the first on which a loan changes.
    fn next_to_begin(&mut self) -> Option<Day> {
        let wakes = self
            .loans
            .first_wake()
            .into_iter()
            .chain(self.deposits.first_wake())
            .chain(self.purposes.first_end())
            .chain(self.receivables.first_wake())
            .min();
        let runs = self.deposits.has_any()
            || self.receivables.earns()
            || self.loans.products.values().any(|shelf| !shelf.accruals.is_idle());
        let tomorrow = self.loans.business_date.filter(|_| runs).and_then(|today| today.plus_days(1));
        wakes.into_iter().chain(tomorrow).min()
    }

    /// Posts what loans earned and did not bill, up to the beginning of a day: what of it is new since the last day, in
    /// one transfer for each product. Says how much of a chunk's room that takes.
    fn accrue(&mut self, day: Day, stamp: &mut Stamp, prefetch: &Prefetch) -> usize {
        let earned = |shelf: &ProductVersions| shelf.accruals.as_of(day) - shelf.accruals.posted;
        let changes: Vec<(ProductId, Money)> = (self.loans.products.iter())
            .map(|(id, shelf)| (*id, earned(shelf)))
            .filter(|(_, change)| !change.is_zero())
            .collect();
        let closed = day.plus_days(-1).unwrap_or(day);
        for (product, more) in &changes {
            let change = accrued(*more);
            self.post_for_all(*product, &change, closed, stamp, prefetch);
            let shelf = self.loans.products.get_mut(product).expect("a product that earns is on the shelf");
            shelf.posted.add(&change);
            shelf.accruals.posted += *more;
        }
        1_usize.saturating_add(changes.len() / PRODUCTS_A_UNIT)
    }

    /// Posts what changes for all loans of a product together.
    fn post_for_all(
        &mut self,
        product_id: ProductId,
        change: &Position,
        day: Day,
        stamp: &mut Stamp,
        prefetch: &Prefetch,
    ) {
        let marks = Marks { first_id: None, counted: 0, loan_id: 0, code: DAY_END_CODE, day: day.number() };
        let posting = Posting { product_id, change, outside: None, marks: &marks };
        let posted = self.post_change(&posting, LastStamp::After(*stamp), prefetch);
        *stamp = posted.expect("nobody but the bank moves control accounts or takes ids of its own");
    }

    /// Rolls at most `room` loans to `day`: collects what was due the day before, then bills and ages.
    fn roll_some(&mut self, day: Day, room: usize, stamp: &mut Stamp, prefetch: &Prefetch) -> usize {
        let slots = self.loans.wake(day, room);
        let mut changes: BTreeMap<ProductId, Position> = BTreeMap::new();
        for (place, slot) in slots.iter().enumerate() {
            if place % GROUP == 0 {
                let ahead = slots.get(place..).unwrap_or_default();
                self.look_ahead_at(ahead.get(..GROUP).unwrap_or(ahead));
            }
            self.day_end_item = Some(DayEndItem::Loan(*slot));
            #[cfg(feature = "planted")]
            crate::planted::fail_at_loan(self.loans.register.record(*slot).id);
            self.collect(*slot, day, stamp, prefetch);
            self.write_off_by_rule(*slot, day, stamp, prefetch);
            let product_id = self.loans.register.agreed(*slot).product_id;
            let change = self.roll(*slot, day);
            changes.entry(product_id).or_default().add(&change);
        }
        self.day_end_item = None;
        for (product, change) in changes {
            self.post_for_all(product, &change, day, stamp, prefetch);
        }
        slots.len()
    }

    /// Lets one loan come to a day, and says what that changes.
    fn roll(&mut self, slot: LoanSlot, day: Day) -> Position {
        let Self { loans, accounts, .. } = self;
        if let Some(mut run) = loans.register.run(slot) {
            let (before, earned_before) = (run.position(), run.unbilled());
            run.age_to(day);
            let change = run.position().since(&before);
            let (compact, wakes_on, earns) = (run.compact, run.next_change(), run.unbilled());
            loans.proceed(slot, (&compact, wakes_on), &change, (&earned_before, &earns), accounts);
            return change;
        }
        let loan = loans.loan_at(slot, accounts).into_owned();
        let outlook = loans.outlook(&loan, &loan.events, day);
        let outlook = outlook.expect("the events of a loan were folded before they were taken");
        let change = outlook.position.since(&loan.posted);
        loans.settle(slot, loan, &outlook, day, accounts);
        change
    }

    /// Takes what was due up to the day before from the borrower's account, as far as it goes, if the product allows it in
    /// part.
    fn collect(&mut self, slot: LoanSlot, day: Day, stamp: &mut Stamp, prefetch: &Prefetch) {
        let agreed = self.loans.register.agreed(slot);
        let product = self.loans.version(agreed.product_id, agreed.version);
        if !product.collects {
            return;
        }
        let in_full = product.collects_in_full;
        let Some(yesterday) = day.plus_days(-1) else { return };
        let available = self.available(self.loans.register.account(slot));
        if !available.is_positive() {
            return;
        }
        let due = self.due_through(slot, yesterday);
        let amount = due.min(available);
        if !amount.is_positive() || (in_full && amount < due) {
            return;
        }
        // The first stamp of the event's own names it; its transfers bear the last ones.
        let id = bank_id(Stamp::new(stamp.get().saturating_add(1))).get();
        *stamp = Stamp::new(stamp.get().saturating_add(STAMPS_PER_EVENT));
        let mut order = LoanOrder {
            id,
            loan_id: self.loans.register.record(slot).id,
            effective_on: BusinessDate::new(yesterday.number()),
            act: LoanAct::Repay { account_id: AccountId::ZERO, amount: amount.to_amount(), in_advance: None },
        };
        // The business date stands at the last day rolled; collecting for a later one first moves it there.
        self.loans.business_date = Some(yesterday.max(self.loans.today()));
        self.take_order(&mut order, Asker::Bank, *stamp, prefetch);
    }

    /// Writes a loan off that has been past due for as long as its product allows.
    fn write_off_by_rule(&mut self, slot: LoanSlot, day: Day, stamp: &mut Stamp, prefetch: &Prefetch) {
        let agreed = self.loans.register.agreed(slot);
        let Some(most) = self.loans.version(agreed.product_id, agreed.version).write_off_days else { return };
        let since = if let Some(run) = self.loans.register.run(slot) {
            run.overdue_since(day)
        } else {
            let loan = self.loans.loan_at(slot, &self.accounts);
            let life = self.loans.life(&loan);
            life.overdue_since(day).filter(|_| life.sold.is_none() && life.charged_off.is_none())
        };
        let days = since.map_or(0, |since| since.days_until(day));
        if days < i32::from(most) {
            return;
        }
        let id = bank_id(Stamp::new(stamp.get().saturating_add(1))).get();
        *stamp = Stamp::new(stamp.get().saturating_add(STAMPS_PER_EVENT));
        let (loan_id, effective_on) = (self.loans.register.record(slot).id, BusinessDate::new(day.number()));
        self.loans.business_date = Some(day.max(self.loans.today()));
        let mut order = LoanOrder { id, loan_id, effective_on, act: LoanAct::WriteOff };
        self.take_order(&mut order, Asker::Bank, *stamp, prefetch);
    }

    /// What of a loan was due up to a day and is not paid.
    pub(super) fn due_through(&self, slot: LoanSlot, day: Day) -> Money {
        if let Some(mut run) = self.loans.register.run(slot) {
            run.age_to(self.loans.today());
            return run.due_through(day);
        }
        let loan = self.loans.loan_at(slot, &self.accounts);
        let life = self.loans.life(&loan);
        let due = life.rows.iter().filter(|row| row.due_on <= day);
        due.map(|row| row.outstanding().total().or_zero()).sum()
    }
}
