//! From a deposit to its postings: terms that are kept, broken early, or outlived.

use crate::accrual::{Earned, RoundingPeriod, simple_interest};
use crate::count::Counting;
use crate::flow::{Flow, PaidInterest};
use crate::life::{Life, Lived, Posted, tax};
use crate::posting::{Posting, What};
use crate::rate::AnnualRate;
use crate::status::DepositStatus;
use crate::terms::{
    AfterMaturity, BalanceRule, Compounding, Deposit, DepositTerms, Early, EarlyWay, MaturedOn, Movement,
    PostingEvery, TakenBack, Tier,
};
use fen_terms::day_count::whole_months;
use fen_terms::{Day, DayCount, Money};
use std::borrow::Cow;
use std::collections::BTreeMap;

/// What withdrawals take.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Withdrawals<'a> {
    /// At first interest that was paid and does not earn, then what was deposited; but of savings, what was taken back took neither.
    InterestFirst(&'a [TakenBack]),
    /// What was deposited: the books have told interest apart already.
    OfDeposit,
    /// The same, and more is refused: books before behaviour version 5.
    OfDepositAlone,
}

impl Withdrawals<'_> {
    fn flow(self, movements: &[Movement]) -> Flow {
        match self {
            Self::InterestFirst(taken_back) => Flow::with_withdrawals(movements, taken_back),
            Self::OfDeposit | Self::OfDepositAlone => Flow::of(movements.iter().copied()),
        }
    }
}

/// What becomes of a deposit.
#[derive(Default, Debug)]
pub(crate) struct DepositPostings {
    /// Every posting, by day.
    pub(crate) lines: Vec<Posting>,
    /// What of its withdrawals was interest that it had paid, by day.
    pub(crate) drawn: Vec<(Day, i128)>,
    /// What of its interest was charged for overdrafts; not above zero.
    pub(crate) on_overdraft: i128,
}

fn on_overdraft(postings: &[Posted]) -> i128 {
    postings.iter().map(|posted| posted.earned.on_overdraft).sum()
}

/// The postings that these movements lead to.
pub(crate) fn postings(
    deposit: &Deposit,
    movements: &[Movement],
    withdrawals: Withdrawals<'_>,
) -> Result<DepositPostings, DepositStatus> {
    let ends_on = deposit.ends_on();
    // What happens early can be agreed for savings, too, which never mature.
    let never = deposit.terms.early.map(|_| Day::MAX);
    let Some(matures_on) = deposit.matures_on().or(never) else {
        let flow = withdrawals.flow(movements);
        let lived = run(&deposit.terms, &flow, deposit.opened_on, ends_on, true)?;
        return Ok(DepositPostings {
            lines: told(&lived.postings),
            on_overdraft: on_overdraft(&lived.postings),
            drawn: lived.paid.drawn,
        });
    };
    let mut term = TermDeposit::live(deposit, movements, matures_on, withdrawals)?;
    if let Some(after) = deposit.terms.after_maturity.filter(|_| ends_on > matures_on) {
        let terms = terms_after(&deposit.terms, after);
        let lived = term.after(after, &terms, (matures_on, ends_on)).postings()?;
        term.lines.extend(told(&lived.postings));
        term.drawn.extend(lived.paid.drawn);
    }
    Ok(DepositPostings { lines: term.lines, drawn: term.drawn, on_overdraft: term.on_overdraft })
}

/// What came and went on each day together.
fn by_day(movements: &[Movement]) -> Vec<Movement> {
    let mut sums: BTreeMap<Day, i128> = BTreeMap::new();
    for movement in movements {
        *sums.entry(movement.on).or_default() += movement.amount;
    }
    sums.into_iter().map(|(on, amount)| Movement { on, amount, booked_on: None }).collect()
}

/// An amount that leaves a term deposit before it matures; all, where none is named.
struct TakenOut {
    on: Day,
    amount: Option<i128>,
}

/// What stays an ordinary movement, and what leaves early, by day.
fn taken_out_early(
    deposit: &Deposit,
    movements: &[Movement],
    until: Day,
    matures_on: Day,
) -> (Vec<Movement>, Vec<TakenOut>) {
    let Some(early) = deposit.terms.early else { return (movements.to_vec(), Vec::new()) };
    let part = early.part.map(|part| i128::try_from(part.get()).unwrap_or(i128::MAX));
    let mut parted = part.and_then(|part| withdrawal_with_part(deposit, part));
    let mut taken: Vec<TakenOut> = Vec::new();
    let mut kept: Vec<Movement> = Vec::with_capacity(movements.len());
    for movement in movements {
        if movement.amount >= 0 || movement.on >= until {
            kept.push(*movement);
            continue;
        }
        let withdrawn = movement.amount.saturating_neg();
        let broken = match part {
            Some(part) if parted.take_if(|parted| parted == movement).is_some() => part,
            Some(_) | None => withdrawn,
        };
        taken.push(TakenOut { on: movement.on, amount: Some(broken) });
        if broken < withdrawn {
            kept.push(Movement { amount: broken - withdrawn, ..*movement });
        }
    }
    if let Some(beside) = part_beside_movements(deposit) {
        if beside.on < matures_on {
            taken.push(TakenOut { on: beside.on, amount: Some(beside.amount.saturating_neg()) });
        }
    } else if part.is_none() {
        // A certificate that ends early was taken out then; of savings that must be said.
        let is_over = deposit.closed_on.is_some() || (deposit.terms.term.is_some() && taken.is_empty());
        if until < matures_on && is_over {
            taken.push(TakenOut { on: until, amount: None });
        }
    }
    taken.sort_by_key(|taken| taken.on);
    // What goes on one day goes together.
    taken.dedup_by(|later, earlier| {
        let both = earlier.amount.zip(later.amount).filter(|_| earlier.on == later.on);
        earlier.amount = both.map(|(one, other)| one + other).or(earlier.amount);
        both.is_some()
    });
    (kept, taken)
}

/// The withdrawal that the stated part is of: the one on `closed_on`, or the first that is as large where no day is stated. What
/// it exceeds the part by was free to go, as 2,000 a month of a German savings book.
fn withdrawal_with_part(deposit: &Deposit, part: i128) -> Option<Movement> {
    let is_it = |movement: &&Movement| {
        movement.amount <= part.saturating_neg() && deposit.closed_on.is_none_or(|day| day == movement.on)
    };
    deposit.movements.iter().find(is_it).copied()
}

/// The part that is taken out, unless it is among the movements, too.
pub(crate) fn part_beside_movements(deposit: &Deposit) -> Option<Movement> {
    let part = i128::try_from(deposit.terms.early?.part?.get()).unwrap_or(i128::MAX);
    let on = deposit.closed_on.unwrap_or(deposit.through);
    let is_beside = withdrawal_with_part(deposit, part).is_none();
    is_beside.then_some(Movement { on, amount: part.saturating_neg(), booked_on: None })
}

fn run(
    terms: &DepositTerms,
    flow: &Flow,
    from: Day,
    until: Day,
    settles: bool,
) -> Result<Lived, DepositStatus> {
    life(terms, flow, (from, until), settles).postings()
}

fn life<'a>(terms: &'a DepositTerms, flow: &'a Flow, (from, until): (Day, Day), settles: bool) -> Life<'a> {
    Life { terms, flow, from, until, earning: 0, settles, paid: PaidInterest::default() }
}

/// All interest of postings before a day.
fn sum_before(postings: &[Posted], day: Option<Day>) -> i128 {
    let before = postings.iter().filter(|posted| day.is_none_or(|day| posted.on < day));
    before.map(|posted| posted.earned.on_credit + posted.earned.on_overdraft).sum()
}

/// A time in which nothing was taken out of a term deposit early.
pub(crate) struct TermStage {
    /// What was on deposit, as if what had left before had never been.
    flow: Flow,
    /// Its postings are those of these days; the last stage has no end.
    days: (Day, Option<Day>),
    /// What was taken out at its end.
    part: Option<EarlyPart>,
}

/// A part that was taken out early.
pub(crate) struct EarlyPart {
    flow: Flow,
    /// When it went.
    pub(crate) on: Day,
    /// How much.
    pub(crate) amount: i128,
    /// The interest on it that was posted before.
    pub(crate) posted: i128,
}

/// A term deposit on its way to maturity.
pub(crate) struct TermDeposit<'a> {
    deposit: &'a Deposit,
    /// The end of its term, or of its life.
    until: Day,
    settles: bool,
    /// What is still on deposit, as if the rest had never been.
    flow: Flow,
    lines: Vec<Posting>,
    drawn: Vec<(Day, i128)>,
    /// Interest that was paid and does not earn.
    paid: PaidInterest,
    on_overdraft: i128,
    stages: Vec<TermStage>,
}

impl<'a> TermDeposit<'a> {
    /// Its whole life.
    pub(crate) fn live(
        deposit: &'a Deposit,
        movements: &[Movement],
        matures_on: Day,
        withdrawals: Withdrawals<'_>,
    ) -> Result<Self, DepositStatus> {
        let withdrawals = match withdrawals {
            Withdrawals::InterestFirst(_) => Withdrawals::InterestFirst(&[]),
            Withdrawals::OfDeposit | Withdrawals::OfDepositAlone => withdrawals,
        };
        let ends_on = deposit.ends_on();
        let until = ends_on.min(matures_on);
        // A part that is stated is one of a single withdrawal; older books go on as they were.
        let is_each_apart = deposit.terms.early.is_some_and(|early| early.part.is_some())
            || withdrawals == Withdrawals::OfDepositAlone;
        let movements = if is_each_apart { Cow::Borrowed(movements) } else { Cow::Owned(by_day(movements)) };
        let (kept, taken_out) = taken_out_early(deposit, &movements, until, matures_on);
        // Who takes out a part of a certificate leaves the rest to earn on until it matures.
        let earns_on = deposit.terms.term.is_some() && deposit.terms.early.is_some();
        let is_all_out = taken_out.last().is_some_and(|taken| taken.amount.is_none());
        let mut term = TermDeposit {
            deposit,
            until,
            settles: until == matures_on || is_all_out || !earns_on,
            flow: withdrawals.flow(&kept),
            lines: Vec::new(),
            drawn: Vec::new(),
            paid: PaidInterest::default(),
            on_overdraft: 0,
            stages: Vec::new(),
        };
        term.mature(&taken_out, withdrawals)?;
        Ok(term)
    }

    /// Up to maturity, or to the end if that comes first.
    fn mature(&mut self, taken_out: &[TakenOut], withdrawals: Withdrawals<'_>) -> Result<(), DepositStatus> {
        let opened_on = self.deposit.opened_on;
        let terms = &self.deposit.terms;
        // A part that is stated is one of the deposit.
        let draws = matches!(withdrawals, Withdrawals::InterestFirst(_))
            && terms.compounding == Compounding::None
            && terms.early.is_none_or(|early| early.part.is_none());
        let run_on = |flow: &Flow, settles| run(terms, flow, opened_on, self.until, settles);
        let mut planned = run_on(&self.flow, self.settles)?;
        let (mut since, mut paid) = (opened_on, PaidInterest::default());
        for taken in taken_out {
            let posted = planned.postings.iter().filter(|posted| posted.on >= since && posted.on < taken.on);
            if draws {
                posted.clone().for_each(|posted| paid.pay(posted.on, posted.net()));
            }
            self.lines.extend(told_each(posted));
            let drawn = taken.amount.filter(|_| draws).map_or(0, |amount| paid.draw(taken.on, amount));
            let there = self.flow.at(taken.on.plus_days(-1).unwrap_or(taken.on).max(opened_on));
            let mut amount = taken.amount.map_or(there, |amount| amount - drawn);
            if amount > there {
                // What goes beyond the deposit is interest that it was paid, and earned on.
                let paid = match withdrawals {
                    Withdrawals::InterestFirst(_) => self.lines.iter().map(Posting::signed).sum(),
                    Withdrawals::OfDeposit => i128::MAX,
                    Withdrawals::OfDepositAlone => 0,
                };
                if amount - there > paid {
                    return Err(DepositStatus::PartTooLarge);
                }
                amount = there;
            }
            let days = (since, Some(taken.on));
            since = taken.on;
            if amount == 0 && taken.amount.is_some() {
                self.stages.push(TermStage { flow: self.flow.clone(), days, part: None });
                continue;
            }
            // Everything that was there at some time goes where all is taken out.
            let cut = if taken.amount.is_some() { amount } else { i128::MAX };
            let (part, rest) = self.flow.split(cut);
            let planned_rest = run_on(&rest, self.settles)?;
            let before = sum_before(&planned.postings, Some(taken.on))
                - sum_before(&planned_rest.postings, Some(taken.on));
            let settled = settle_early(self.deposit, &part, taken.on, amount, before)?;
            if draws {
                paid.pay(taken.on, settled.iter().map(Posting::signed).sum());
            }
            self.lines.extend(settled);
            planned = planned_rest;
            let flow = core::mem::replace(&mut self.flow, rest);
            let part = Some(EarlyPart { flow: part, on: taken.on, amount, posted: before });
            self.stages.push(TermStage { flow, days, part });
        }
        let rest = planned.postings.iter().filter(|posted| posted.on >= since);
        if draws && !taken_out.is_empty() {
            rest.clone().for_each(|posted| paid.pay(posted.on, posted.net()));
        }
        self.lines.extend(told_each(rest));
        self.lines.sort_by_key(|line| line.on);
        self.on_overdraft = on_overdraft(&planned.postings);
        if taken_out.last().is_none_or(|taken| taken.amount.is_some()) {
            self.stages.push(TermStage { flow: self.flow.clone(), days: (since, None), part: None });
        }
        let mut paid =
            if taken_out.is_empty() { planned.paid } else { paid.of_flow(&planned.flow, self.until) };
        self.drawn = core::mem::take(&mut paid.drawn);
        (self.flow, self.paid) = (planned.flow, paid);
        Ok(())
    }

    /// After maturity, by [`terms_after`]: simple interest, posted at the end.
    fn after<'l>(&'l self, after: AfterMaturity, terms: &'l DepositTerms, days: (Day, Day)) -> Life<'l> {
        let drawn: i128 = self.drawn.iter().map(|(_, amount)| *amount).sum();
        let paid = self.paid.clone();
        let (earning, paid) = match after.on {
            MaturedOn::Deposit => (0, paid),
            // Interest that earns is a part of the deposit.
            MaturedOn::DepositAndInterest => {
                (self.lines.iter().map(Posting::signed).sum::<i128>() - drawn, paid.spent())
            }
        };
        Life { earning, paid, ..life(terms, &self.flow, days, true) }
    }
}

/// The terms of a deposit that stays after it matured: as a current account has them, whose days are counted as they are.
fn terms_after(terms: &DepositTerms, after: AfterMaturity) -> DepositTerms {
    let day_count = match terms.day_count {
        Counting::Months => Counting::Days(DayCount::Actual360),
        other @ Counting::Days(_) => other,
    };
    DepositTerms {
        day_count,
        tiers: vec![Tier { above: Money::ZERO, annual_rate: after.annual_rate }],
        changes: Vec::new(),
        balance: BalanceRule::EndOfDay,
        compounding: Compounding::None,
        posting: crate::terms::Posting { every: PostingEvery::End, last_day: None, booked: None },
        ..terms.clone()
    }
}

/// Takes a period and what was posted for it; of a part that was taken out early, with that.
pub(crate) type TakePartOrPeriod<'a> =
    &'a mut dyn FnMut(Option<&EarlyPart>, &RoundingPeriod<'_>, &Posted) -> Result<(), DepositStatus>;

/// Hands out each period of a deposit by its value dates, in the order of their postings. What was taken out early has periods of its
/// own, by what the terms agree on for that.
pub(crate) fn each_period(
    deposit: &Deposit,
    taken_back: &[TakenBack],
    take: TakePartOrPeriod<'_>,
) -> Result<(), DepositStatus> {
    let (opened_on, ends_on) = (deposit.opened_on, deposit.ends_on());
    let Some(matures_on) = deposit.matures_on().or(deposit.terms.early.map(|_| Day::MAX)) else {
        let flow = Flow::with_withdrawals(&deposit.movements, taken_back);
        life(&deposit.terms, &flow, (opened_on, ends_on), true)
            .postings_by(&mut |period, posted| take(None, period, posted))?;
        return Ok(());
    };
    let term = TermDeposit::live(deposit, &deposit.movements, matures_on, Withdrawals::InterestFirst(&[]))?;
    for TermStage { flow, days: (since, end), part } in &term.stages {
        life(&deposit.terms, flow, (opened_on, term.until), term.settles).postings_by(
            &mut |period, posted| {
                let is_its = posted.on >= *since && end.is_none_or(|end| posted.on < end);
                if is_its { take(None, period, posted) } else { Ok(()) }
            },
        )?;
        if let (Some(part), Some(early)) = (part, deposit.terms.early) {
            let terms = early_terms(&deposit.terms, early, (opened_on, part.on));
            life(&terms, &part.flow, (opened_on, part.on), true)
                .postings_by(&mut |period, posted| take(Some(part), period, posted))?;
        }
    }
    if let Some(after) = deposit.terms.after_maturity.filter(|_| ends_on > matures_on) {
        let terms = terms_after(&deposit.terms, after);
        term.after(after, &terms, (matures_on, ends_on))
            .postings_by(&mut |period, posted| take(None, period, posted))?;
    }
    Ok(())
}

/// What is posted when a part is taken out early, of which `before` was posted already.
fn settle_early(
    deposit: &Deposit,
    part: &Flow,
    on: Day,
    amount: i128,
    before: i128,
) -> Result<Vec<Posting>, DepositStatus> {
    let Some(early) = deposit.terms.early else { return Ok(Vec::new()) };
    let terms = early_terms(&deposit.terms, early, (deposit.opened_on, on));
    let earned = sum_before(&run(&terms, part, deposit.opened_on, on, true)?.postings, None);
    let difference = earned - before;
    let tax = tax(&deposit.terms, difference).ok_or(DepositStatus::AmountTooLarge)?;
    let penalty = lost_days(deposit, early, on, amount)?;
    let interest = Posting { on, what: What::Interest, amount: difference.max(0) };
    let taken_back = Posting { on, what: What::TakenBack, amount: difference.min(0).saturating_neg() };
    let tax = Posting { on, what: What::Tax, amount: tax };
    let penalty = Posting { on, what: What::Penalty, amount: penalty };
    Ok([interest, taken_back, tax, penalty].into_iter().filter(|line| line.amount != 0).collect())
}

/// The terms that hold for the time that a deposit lasted.
fn early_terms(terms: &DepositTerms, early: Early, (opened_on, on): (Day, Day)) -> DepositTerms {
    let mut terms = terms.clone();
    let annual_rate = match early.way {
        EarlyWay::LostDays => return terms,
        EarlyWay::OtherRate | EarlyWay::RateCut => early.annual_rate,
        EarlyWay::RateOfTimeHeld => {
            let months = whole_months(opened_on, on).0;
            let reached = terms.held_rates.iter().rfind(|held| u64::from(held.months) <= months);
            reached.map(|held| held.annual_rate).or(early.annual_rate).or(Some(AnnualRate::ZERO))
        }
    };
    if let Some(annual_rate) = annual_rate {
        terms.tiers = vec![Tier { above: Money::ZERO, annual_rate }];
        terms.changes = Vec::new();
    }
    let changed = terms.changes.iter_mut().flat_map(|change| &mut change.tiers);
    for tier in terms.tiers.iter_mut().chain(changed) {
        tier.annual_rate = tier.annual_rate.cut(early.less);
    }
    terms
}

/// The simple interest of the days that are lost, on what is taken out.
fn lost_days(deposit: &Deposit, early: Early, on: Day, amount: i128) -> Result<i128, DepositStatus> {
    if early.way != EarlyWay::LostDays {
        return Ok(0);
    }
    let mut terms = DepositTerms { minimum: None, ..deposit.terms.clone() };
    if let Some(annual_rate) = early.annual_rate {
        terms.tiers = vec![Tier { above: Money::ZERO, annual_rate }];
        terms.changes = Vec::new();
    }
    let ticks = terms.counting().ticks_of_days(early.days);
    simple_interest(&terms, amount, on, ticks).ok_or(DepositStatus::AmountTooLarge)
}

fn told(postings: &[Posted]) -> Vec<Posting> {
    told_each(postings.iter()).collect()
}

/// Postings as they are told: what is nothing is left out.
fn told_each<'p>(postings: impl Iterator<Item = &'p Posted>) -> impl Iterator<Item = Posting> {
    let lines = postings.flat_map(|posted| {
        let Posted { on, earned: Earned { on_credit, on_overdraft }, tax } = *posted;
        [
            Posting { on, what: What::Interest, amount: on_credit },
            Posting { on, what: What::Interest, amount: on_overdraft },
            Posting { on, what: What::Tax, amount: tax },
        ]
    });
    lines.filter(|line| line.amount != 0)
}
