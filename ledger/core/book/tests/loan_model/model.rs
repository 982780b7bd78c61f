//! A naive reference model of a loan. It iterates over every day and uses exact fractions throughout.
//!
//! It shares only interface types with the book (days, amounts, statuses, component names) and none of its
//! calculations. Due dates, day counts, the level instalment, late interest and allocation are reimplemented
//! here as simply as possible.
//!
//! **Deliberately not implemented**, to keep it simple: interest on the balance, unscheduled prepayment,
//! draws after the first, and rescheduling. It returns no result for a charge on an overpaid loan or a waiver
//! on a partly paid row.

use fen_book::loan::money::{Component, Money, Parts};
use fen_terms::Day;
use num_bigint::BigInt;
use num_rational::BigRational;
use num_traits::{ToPrimitive as _, Zero as _};

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum RepaymentMethod {
    EqualPrincipal,
    EqualInstalment,
    InterestOnly,
    Bullet,
}

/// The loan's terms.
#[derive(Clone, Debug)]
pub(crate) struct ModelTerms {
    pub(crate) principal: i128,
    pub(crate) drawn_on: Day,
    pub(crate) periods: u16,
    pub(crate) repayment_method: RepaymentMethod,
    /// The daily rate in millionths of the balance: 500 is 0.05 %.
    pub(crate) daily_rate_millionths: u32,
    pub(crate) rounds_half_even: bool,
    /// The late interest rate in tenths of the normal rate.
    pub(crate) late_rate_tenths: u32,
    pub(crate) allocates_by_component: bool,
    pub(crate) prepays_last_first: bool,
    /// The twelve allocation entries as (age, component). Age 0 is past due, 1 is due and 2 is in advance.
    pub(crate) allocation_order: Vec<(u8, Component)>,
}

#[derive(Clone, Debug)]
pub(crate) enum ModelEventKind {
    Repay { amount: i128 },
    Charge { component: Component, amount: i128, due_on: Day },
    Waive { charge: u128 },
}

#[derive(Clone, Debug)]
pub(crate) struct ModelEvent {
    pub(crate) id: u128,
    pub(crate) effective_on: Day,
    pub(crate) kind: ModelEventKind,
}

#[derive(Clone, Debug)]
pub(crate) struct ModelRow {
    pub(crate) due_on: Day,
    pub(crate) due: Parts,
    pub(crate) paid: Parts,
    pub(crate) paid_early: Parts,
    pub(crate) paid_late: Parts,
    pub(crate) waived: Parts,
    is_extra: bool,
    late_interest: BigRational,
    late_interest_billed: i128,
    charges: Vec<(u128, Component, i128)>,
}

impl ModelRow {
    fn new(due_on: Day, principal: i128, interest: i128) -> Self {
        let due = Parts { principal: Money::new(principal), interest: Money::new(interest), ..Parts::ZERO };
        Self {
            due_on,
            due,
            paid: Parts::ZERO,
            paid_early: Parts::ZERO,
            paid_late: Parts::ZERO,
            waived: Parts::ZERO,
            is_extra: false,
            late_interest: BigRational::zero(),
            late_interest_billed: 0,
            charges: Vec::new(),
        }
    }

    fn outstanding(&self, component: Component) -> i128 {
        (self.due[component] - self.paid[component] - self.waived[component]).get()
    }
}

fn integer(number: i128) -> BigRational {
    BigRational::from_integer(BigInt::from(number))
}

impl ModelTerms {
    fn rate(&self) -> BigRational {
        integer(i128::from(self.daily_rate_millionths)) / integer(1_000_000)
    }

    fn round(&self, exact: &BigRational) -> i128 {
        let floor = exact.floor();
        let rest = exact - &floor;
        let half = integer(1) / integer(2);
        let floor = floor.to_integer().to_i128().unwrap();
        let rounds_up = rest > half || (rest == half && (!self.rounds_half_even || floor % 2 != 0));
        if rounds_up { floor + 1 } else { floor }
    }

    /// Returns the date `months` months after the draw, clamped to the end of the month.
    fn due_on(&self, months: u16) -> Day {
        let (year, month, day) = self.drawn_on.ymd();
        let count = u32::from(months) + month - 1;
        let (year, month) = (year + i32::try_from(count / 12).unwrap(), count % 12 + 1);
        (1..=day).rev().find_map(|day| Day::from_ymd(year, month, day)).unwrap()
    }

    /// Builds the schedule.
    fn rows(&self) -> Vec<ModelRow> {
        let dues: Vec<Day> = (1..=self.periods).map(|month| self.due_on(month)).collect();
        let starts = std::iter::once(self.drawn_on).chain(dues.iter().copied());
        let days: Vec<i128> = starts.zip(&dues).map(|(from, to)| i128::from(from.days_until(*to))).collect();
        let interest_on = |owed: i128, days: i128| integer(owed) * self.rate() * integer(days);
        if self.repayment_method == RepaymentMethod::Bullet {
            let interest = self.round(&interest_on(self.principal, days.iter().sum()));
            return vec![ModelRow::new(*dues.last().unwrap(), self.principal, interest)];
        }
        let level = self.level_instalment(&days);
        let part = self.round(&(integer(self.principal) / integer(i128::from(self.periods))));
        let mut owed = self.principal;
        let mut rows = Vec::new();
        for (index, (due_on, days)) in dues.iter().zip(&days).enumerate() {
            let interest = self.round(&interest_on(owed, *days));
            let is_last = index + 1 == dues.len();
            let principal = match self.repayment_method {
                _ if is_last => owed,
                RepaymentMethod::EqualPrincipal => part.min(owed),
                RepaymentMethod::EqualInstalment => (level - interest).clamp(0, owed),
                RepaymentMethod::InterestOnly | RepaymentMethod::Bullet => 0,
            };
            owed -= principal;
            rows.push(ModelRow::new(*due_on, principal, interest));
        }
        rows
    }

    /// Returns the level instalment: the amount at which the present value of all instalments equals the
    /// principal.
    fn level_instalment(&self, days: &[i128]) -> i128 {
        let mut discount = integer(1);
        let mut sum = BigRational::zero();
        for days in days {
            discount /= integer(1) + self.rate() * integer(*days);
            sum += &discount;
        }
        self.round(&(integer(self.principal) / sum))
    }

    /// Returns the rows and the overpaid amount as of a date, or `None` if the model does not support the
    /// scenario.
    pub(crate) fn simulate(&self, events: &[ModelEvent], as_of: Day) -> Option<(Vec<ModelRow>, i128)> {
        let mut rows = self.rows();
        let mut overpaid = 0;
        let mut day = self.drawn_on;
        loop {
            self.accrue_late_interest(&mut rows, day);
            for event in events.iter().filter(|event| effective_date(event) == day) {
                match &event.kind {
                    ModelEventKind::Repay { amount } => overpaid += self.pay(&mut rows, *amount, day),
                    ModelEventKind::Charge { component, amount, due_on } => {
                        if overpaid > 0 {
                            return None;
                        }
                        charge(&mut rows, (event.id, *component, *amount), *due_on);
                    }
                    ModelEventKind::Waive { charge } => waive(&mut rows, *charge)?,
                }
            }
            if day == as_of {
                return Some((rows, overpaid));
            }
            day = day.plus_days(1)?;
        }
    }

    /// Returns the interest accrued but not billed at the start of a day, less interest paid in advance,
    /// rounded to the fen. That is the daily interest on the outstanding principal since the start of the
    /// period or, for a bullet loan, the pro rata share of its interest.
    pub(crate) fn unbilled(&self, rows: &[ModelRow], today: Day) -> i128 {
        const ALL: [Component; 4] =
            [Component::Principal, Component::Interest, Component::Fee, Component::Penalty];
        let is_open = |row: &ModelRow| ALL.iter().any(|component| row.outstanding(*component) > 0);
        let oldest = rows.iter().find(|row| row.due_on < today && is_open(row));
        let is_suspended = oldest.is_some_and(|row| row.due_on.days_until(today) >= 90);
        let planned: Vec<&ModelRow> = rows.iter().filter(|row| !row.is_extra).collect();
        let Some(index) = planned.iter().position(|row| row.due_on > today) else { return 0 };
        if is_suspended || !rows.iter().any(is_open) {
            return 0;
        }
        let from = index.checked_sub(1).map_or(self.drawn_on, |before| planned[before].due_on);
        let days = integer(i128::from(from.days_until(today)));
        let later = &planned[index..];
        let owed: i128 = later.iter().map(|row| row.due.principal.get()).sum();
        let earned = if self.repayment_method == RepaymentMethod::Bullet {
            let all = integer(i128::from(from.days_until(planned[index].due_on)));
            integer(planned[index].due.interest.get()) * days / all
        } else {
            integer(owed) * self.rate() * days
        };
        let ahead: i128 = later.iter().map(|row| (row.paid.interest + row.waived.interest).get()).sum();
        let exact = earned - integer(ahead);
        // Round half to even, symmetrically for negative values.
        let (size, sign) = if exact < BigRational::zero() { (-exact, -1) } else { (exact, 1) };
        sign * Self { rounds_half_even: true, ..self.clone() }.round(&size)
    }

    /// Accrues one day of late interest on the principal that was unpaid at the start of the day.
    fn accrue_late_interest(&self, rows: &mut [ModelRow], day: Day) {
        for row in rows.iter_mut().filter(|row| row.due_on < day) {
            let overdue = row.outstanding(Component::Principal);
            if overdue > 0 {
                let multiple = integer(i128::from(self.late_rate_tenths)) / integer(10);
                row.late_interest += integer(overdue) * self.rate() * multiple;
                let billed = self.round(&row.late_interest);
                row.due.penalties += Money::new(billed - row.late_interest_billed);
                row.late_interest_billed = billed;
            }
        }
    }

    /// Allocates a payment and returns the unallocated remainder.
    fn pay(&self, rows: &mut [ModelRow], amount: i128, on: Day) -> i128 {
        let mut rest = amount;
        let age = |row: &ModelRow| match row.due_on.cmp(&on) {
            std::cmp::Ordering::Less => 0,
            std::cmp::Ordering::Equal => 1,
            std::cmp::Ordering::Greater => 2,
        };
        let indexes = |rows: &[ModelRow], target_age: u8| -> Vec<usize> {
            let mut indexes: Vec<usize> =
                (0..rows.len()).filter(|index| age(&rows[*index]) == target_age).collect();
            if target_age == 2 && self.prepays_last_first {
                indexes.reverse();
            }
            indexes
        };
        let mut allocate = |row: &mut ModelRow, component: Component| {
            let part = row.outstanding(component).min(rest);
            rest -= part;
            row.paid[component] += Money::new(part);
            match age(row) {
                0 => row.paid_late[component] += Money::new(part),
                1 => {}
                _ => row.paid_early[component] += Money::new(part),
            }
        };
        if self.allocates_by_component {
            for (target_age, component) in &self.allocation_order {
                for index in indexes(rows, *target_age) {
                    allocate(&mut rows[index], *component);
                }
            }
        } else {
            let mut ages: Vec<u8> = Vec::new();
            for (target_age, _) in &self.allocation_order {
                if !ages.contains(target_age) {
                    ages.push(*target_age);
                }
            }
            for target_age in ages {
                for index in indexes(rows, target_age) {
                    for (_, component) in self.allocation_order.iter().filter(|(age, _)| *age == target_age) {
                        allocate(&mut rows[index], *component);
                    }
                }
            }
        }
        rest
    }
}

/// Returns an event's effective date. A charge that was already overdue when it was made takes effect on its
/// due date.
fn effective_date(event: &ModelEvent) -> Day {
    match event.kind {
        ModelEventKind::Charge { due_on, .. } => event.effective_on.min(due_on),
        ModelEventKind::Repay { .. } | ModelEventKind::Waive { .. } => event.effective_on,
    }
}

/// Adds a charge to the first instalment due on or after its date, or to a separate row if it falls after the
/// last instalment.
fn charge(rows: &mut Vec<ModelRow>, charge: (u128, Component, i128), due_on: Day) {
    let index = rows.iter().position(|row| row.due_on >= due_on).or_else(|| {
        let last = rows.iter().rposition(|row| row.is_extra)?;
        rows[last].due_on = due_on;
        Some(last)
    });
    let index = index.unwrap_or_else(|| {
        let mut row = ModelRow::new(due_on, 0, 0);
        row.is_extra = true;
        rows.push(row);
        rows.len() - 1
    });
    rows[index].due[charge.1] += Money::new(charge.2);
    rows[index].charges.push(charge);
}

fn waive(rows: &mut [ModelRow], id: u128) -> Option<()> {
    for row in rows {
        if let Some((_, component, amount)) = row.charges.iter().find(|(charge, _, _)| *charge == id).copied()
        {
            if !row.paid[component].is_zero() {
                return None;
            }
            row.waived[component] += Money::new(amount);
            return Some(());
        }
    }
    None
}
