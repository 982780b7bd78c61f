//! Whether loans and control accounts agree: every loan's posted position is what its events come to, the positions
//! add up to the product's, and that is what the product's control accounts hold.
//!
//! In two parts, since a fold costs some ten times as much as a glance. The sums are of one moment. Each loan is held
//! against its own events by itself, so loans can be asked for some at a time, while commands go on in between.

use super::control::{Position, Role, control_account};
use super::loans::Loans;
use super::money::Money;
use super::product::ProductId;
use super::register::{LoanSlot, to_usize};
use super::unbilled::{Accruals, Unbilled};
use crate::accounts::Accounts;
use crate::behaviour::Behaviour;
use fen_terms::Day;
use num_traits::Zero;
use std::collections::BTreeMap;
use std::num::NonZero;
use std::panic::resume_unwind;
use std::thread;

/// So many threads add loans up at most, each of them at least as many loans.
const THREADS_MAX: usize = 8;
const LOANS_PER_THREAD_MIN: usize = 20_000;

/// What the loans of a product come to.
#[derive(Default)]
struct ProductSums {
    posted: Position,
    exposure: Money,
    /// How many borrowers have a list of open loans, and what these come to.
    borrowers: u32,
    listed: Money,
    earning: Accruals,
}

impl ProductSums {
    fn include(&mut self, other: &Self) {
        self.posted.add(&other.posted);
        self.exposure += other.exposure;
        self.borrowers = self.borrowers.saturating_add(other.borrowers);
        self.listed += other.listed;
        self.earning.include(&other.earning);
    }
}

impl Loans {
    /// What does not agree, in words; nothing where all is well.
    pub fn audit(&self, accounts: &Accounts) -> Vec<String> {
        let mut errors = self.audit_sums(accounts);
        errors.extend(self.audit_lives(accounts, 0, u32::MAX));
        errors
    }

    /// Which sums do not agree, in words; nothing where all is well. Commands wait meanwhile, so all processors help.
    pub fn audit_sums(&self, accounts: &Accounts) -> Vec<String> {
        let mut errors = Vec::new();
        let mut sums = self.sums(accounts);
        for (id, shelf) in &self.products {
            let ProductSums { posted: mut sum, exposure, borrowers, listed, earning } =
                sums.remove(id).unwrap_or_default();
            if exposure != shelf.exposure || listed != exposure || borrowers != shelf.borrowers {
                errors.push(format!("product {id}: the exposure is not that of its loans"));
            }
            let stored = &shelf.accruals;
            if (&earning.lines, earning.recognised_early) != (&stored.lines, stored.recognised_early) {
                errors.push(format!("product {id}: what its loans earn unbilled is not in its sums"));
            }
            sum[Role::InterestAccrued] += stored.posted + stored.posted_for_moved_loans;
            sum[Role::InterestIncome] -= stored.posted + stored.posted_for_moved_loans;
            for role in Role::ALL {
                let control_balance = balance(accounts, *id, *role);
                if sum[*role] != shelf.posted[*role] || control_balance != Some(sum[*role] + shelf.settled[*role]) {
                    let name = role.name();
                    errors.push(format!(
                        "product {id}: loans come to {:?} in {name}, the control account holds {control_balance:?}",
                        sum[*role]
                    ));
                }
            }
        }
        errors
    }

    /// What the loans of each product come to.
    fn sums(&self, accounts: &Accounts) -> BTreeMap<ProductId, ProductSums> {
        let loans = self.register.len();
        let threads = thread::available_parallelism().map_or(1, NonZero::get).min(THREADS_MAX);
        let loans_per_thread = loans.div_ceil(threads).max(LOANS_PER_THREAD_MIN);
        let mut sums = BTreeMap::new();
        thread::scope(|scope| {
            let workers: Vec<_> = (0..loans)
                .step_by(loans_per_thread)
                .map(|first| {
                    let slots = self.register.slots().skip(first).take(loans_per_thread);
                    scope.spawn(move || self.sums_of(slots, accounts))
                })
                .collect();
            for worker in workers {
                for (id, other) in worker.join().unwrap_or_else(|panic| resume_unwind(panic)) {
                    sums.entry(id).or_insert_with(ProductSums::default).include(&other);
                }
            }
        });
        sums
    }

    fn sums_of(
        &self,
        slots: impl Iterator<Item = LoanSlot>,
        accounts: &Accounts,
    ) -> BTreeMap<ProductId, ProductSums> {
        let mut sums: BTreeMap<ProductId, ProductSums> = BTreeMap::new();
        for slot in slots {
            let record = self.register.record(slot);
            let (posted, unbilled) = self.posted_state(slot);
            let sum = sums.entry(self.register.agreement(slot).product_id).or_default();
            sum.posted.add(&posted);
            sum.exposure += record.owed();
            if !record.has_moved_away() {
                sum.earning.replace(&Unbilled::default(), &unbilled);
            }
            // Each borrower's list counts once, with its first loan.
            if record.owed().is_positive() && self.register.is_first(slot, accounts) {
                let borrower = self.register.borrower(slot, accounts);
                sum.borrowers = sum.borrowers.saturating_add(1);
                sum.listed += self.register.owed_by(borrower, accounts).unwrap_or_default();
            }
        }
        sums
    }

    /// The position of a loan as posted, and what it earns unbilled, without its events.
    pub(crate) fn posted_state(&self, slot: LoanSlot) -> (Position, Unbilled) {
        if let Some(loan) = self.register.folded.get(&slot) {
            return (loan.posted, loan.unbilled.clone());
        }
        let Some(mut run) = self.register.run(slot) else { return Default::default() };
        let posted = run.position();
        // In the middle of day-end a loan may be ahead of the business date.
        run.advance_to(self.today().max(self.register.record(slot).as_of()));
        (posted, run.unbilled())
    }

    /// Which of up to `count` loans from the one at `first` on, in the order in which they were made, are not what their
    /// events come to. Folds each of them anew.
    pub fn audit_lives(&self, accounts: &Accounts, first: u32, count: u32) -> Vec<String> {
        let slots = self.register.slots().skip(to_usize(first)).take(to_usize(count));
        // What became of those that left, another shard's audit tells.
        let slots = slots.filter(|slot| !self.register.record(*slot).has_moved_away());
        slots.filter_map(|slot| self.audit_loan(slot, accounts)).collect()
    }

    fn audit_loan(&self, slot: LoanSlot, accounts: &Accounts) -> Option<String> {
        let (loan, record) = (self.loan_at(slot, accounts), self.register.record(slot));
        let as_of = self.today().max(record.as_of());
        let outlook = self.evaluate_as_posted(&loan, as_of);
        let mut unbilled = loan.unbilled.clone();
        let compact = self.register.run(slot).map(|mut run| {
            run.advance_to(as_of);
            unbilled = run.unbilled();
            run.compact
        });
        // Newer rules have it wake on the next day: see `share_anew`.
        let is_repost_pending =
            compact.is_none() && loan.behaviour < Behaviour::FIFTH && self.behaviour >= Behaviour::FIFTH;
        let is_consistent = outlook.as_ref().is_ok_and(|outlook| {
            outlook.position == loan.posted
                && (outlook.wakes_on == record.wakes_on() || is_repost_pending)
                && outlook.compact == compact
        });
        if !is_consistent {
            return Some(format!("loan {}: its events come to another position than is posted", loan.id));
        }
        let accrual_matches = outlook.is_ok_and(|outlook| same_accrual(&outlook.unbilled, &unbilled, as_of));
        let message = || format!("loan {}: its events earn otherwise than its product's sums say", loan.id);
        (!accrual_matches).then(message)
    }
}

/// Whether two ways of saying what a loan earns unbilled come to the same on each of two days: their lines may differ.
fn same_accrual(one: &Unbilled, other: &Unbilled, as_of: Day) -> bool {
    let mut difference = Accruals::default();
    difference.replace(one, other);
    let is_zero_after = |days| difference.exact_as_of(as_of.plus_days(days).unwrap_or(as_of)).is_zero();
    difference.is_idle() || [1, 11].into_iter().all(is_zero_after)
}

/// Debits less credits of a control account, whose turnover knows no bound of a single loan's.
fn balance(accounts: &Accounts, product: u128, role: Role) -> Option<Money> {
    let account = accounts.get(accounts.slot_of(control_account(product, role))?);
    let debits = i128::try_from(account.debits_posted.get()).ok()?;
    let credits = i128::try_from(account.credits_posted.get()).ok()?;
    Some(Money::new(debits.checked_sub(credits)?))
}
