//! Loan commands on the book: plan, post (`posting.rs`), enter.

mod day_end;
mod look_ahead;
mod payer;
mod posting;

use crate::account::{Account, AccountFlags};
use crate::bank_ids::Asker;
use crate::behaviour::Behaviour;
use crate::book::Book;
use crate::command_batch::{AccountBatch, run};
use crate::history::is_told_by_transfers;
use crate::loan::codes::{CONTROL_CODE, EVENT_CODE};
use crate::loan::command::{DECODES, LoanCommand, LoanReply, Orders, STAMPS_PER_EVENT};
use crate::loan::control::{Position, Role, control_account};
use crate::loan::money::Money;
use crate::loan::order::{DUE, LoanAct, LoanOrder};
use crate::loan::product::Product;
use crate::loan::product_status::ProductStatus;
use crate::loan::status::LoanStatus;
use crate::outcome::Outcome;
use crate::plan::loan::{CompactLoanTarget, Entry, LoanPlan, Planner, Refusal};
use crate::prefetch::Prefetch;
use crate::quantity::{AccountSlot, Amount, Code, Stamp, TransferId};
use fen_terms::Day;

use look_ahead::GROUP;
use posting::{LastStamp, Marks, Posting};

impl Book {
    /// Applies a loan command of the log.
    ///
    /// # Panics
    /// Where the bytes are no loan command: the log takes none that do not decode.
    pub(crate) fn apply_loans(&mut self, body: &[u8], stamp: Stamp, prefetch: &Prefetch) -> LoanReply {
        if let Some(orders) = Orders::of(body) {
            return LoanReply::Orders(self.take_orders(orders, stamp, prefetch));
        }
        match LoanCommand::decode(body).expect(DECODES) {
            LoanCommand::PutProduct(product) => {
                let status = self.put_product(&product, stamp, prefetch);
                LoanReply::Product(Outcome { timestamp: stamp, status })
            }
            LoanCommand::Orders(_) => unreachable!("orders are taken above"),
            LoanCommand::DayEnd { through, loans_max } => {
                LoanReply::DayEnd(self.day_end(through, loans_max, stamp, prefetch))
            }
        }
    }

    /// Puts a product in force, as its first version or a further one; opens its control accounts.
    pub(crate) fn put_product(
        &mut self,
        product: &Product,
        last: Stamp,
        prefetch: &Prefetch,
    ) -> ProductStatus {
        let status = self.loans.plan_product(product, &self.accounts);
        if status == ProductStatus::ControlAccountExists {
            self.loans.withheld.insert(product.id);
        }
        if status != ProductStatus::Created {
            return status;
        }
        if self.loans.product(product.id).is_none() {
            let accounts: Vec<Account> = Role::ALL
                .iter()
                .map(|role| Account {
                    id: control_account(product.id, *role),
                    ledger: product.ledger,
                    code: Code::new(CONTROL_CODE.saturating_add(u16::from(role.number()))),
                    ..Account::default()
                })
                .collect();
            run::<AccountBatch>(self, &accounts, last, prefetch);
        }
        let shelved = self.loans.shelve(product, &self.accounts);
        shelved.expect("a product that comes into force has its control accounts");
        self.tell_product(product, last);
        ProductStatus::Created
    }

    /// Takes loan orders one after the other.
    pub(super) fn take_orders(
        &mut self,
        mut orders: Orders<'_>,
        last: Stamp,
        prefetch: &Prefetch,
    ) -> Vec<Outcome<LoanStatus>> {
        let count = u64::from(orders.left());
        let before = last.get().saturating_sub(count.saturating_mul(STAMPS_PER_EVENT));
        let mut outcomes = Vec::with_capacity(usize::try_from(count).unwrap_or(0));
        let mut stamp = Stamp::new(before);
        let mut group = Vec::with_capacity(GROUP);
        loop {
            group.extend(orders.by_ref().take(GROUP));
            if group.is_empty() {
                assert!(orders.is_at_end(), "{DECODES}");
                return outcomes;
            }
            self.look_ahead_to(&group);
            for mut order in group.drain(..) {
                stamp = Stamp::new(stamp.get().saturating_add(STAMPS_PER_EVENT));
                outcomes.push(self.take_order(&mut order, Asker::Client, stamp, prefetch));
            }
        }
    }

    pub(crate) fn take_order(
        &mut self,
        order: &mut LoanOrder,
        asker: Asker,
        stamp: Stamp,
        prefetch: &Prefetch,
    ) -> Outcome<LoanStatus> {
        self.loans.complete(order);
        self.find_due(order);
        let planner = Planner {
            loans: &self.loans,
            accounts: &self.accounts,
            purposes: &self.purposes,
            asker,
            sequence: stamp.get(),
        };
        let records = self.tail.next_number();
        match planner.plan(order) {
            Ok(plan) => match self.pay_and_post(order, &plan, asker, (stamp, prefetch)) {
                Ok(()) => {
                    let product_id = plan.product_id;
                    let has_posted = self.tail.next_number() > records;
                    self.enter(order, plan, stamp);
                    if !has_posted || !is_told_by_transfers(&order.act) {
                        self.tell_order(order, product_id, stamp);
                    }
                    Outcome { timestamp: stamp, status: LoanStatus::Created }
                }
                Err(status) => {
                    self.burn_event(order.id, status);
                    Outcome { timestamp: stamp, status }
                }
            },
            Err(refusal) => refused(refusal, stamp),
        }
    }

    /// A repayment of what is due is one of an amount, which is found here: where the account has less, that, if the
    /// product takes collections in part.
    fn find_due(&self, order: &mut LoanOrder) {
        let LoanAct::Repay { account_id, amount, .. } = &mut order.act else { return };
        if *amount != DUE {
            return;
        }
        if let Some(event) = self.loans.register.events.find(order.id) {
            *amount = self.loans.register.order_at(event, &self.accounts).act.amount().unwrap_or_default();
            return;
        }
        let (slot, on) =
            (self.loans.register.slot_of(order.loan_id), Day::from_number(order.effective_on.get()));
        let (Some(slot), Some(on)) = (slot, on) else {
            // Whatever the amount, it is refused for its loan or its day.
            *amount = Amount::new(1);
            return;
        };
        let due = self.due_through(slot, on);
        let agreed = self.loans.register.agreed(slot);
        let in_full = self.loans.version(agreed.product_id, agreed.version).collects_in_full;
        let own = Some(self.loans.register.account(slot)).filter(|_| account_id.is_zero());
        let payer = own.or_else(|| self.accounts.slot_of(*account_id));
        let available = payer.map_or(due, |payer| self.available(payer));
        let is_partly = !in_full && available.is_positive() && available < due;
        *amount = if is_partly { available } else { due }.to_amount();
    }

    /// Posts an event, unless it is a payment that its payer may not make; and counts it as one.
    fn pay_and_post(
        &mut self,
        order: &LoanOrder,
        plan: &LoanPlan,
        asker: Asker,
        (stamp, prefetch): (Stamp, &Prefetch),
    ) -> Result<(), LoanStatus> {
        let own = self.own_payment(order, plan, asker);
        if let Some(own) = &own
            && let Some(refused) = self.keeps_from_repaying(order.id, own, stamp, prefetch)
        {
            return Err(LoanStatus::Payment(refused));
        }
        let counted = own.map_or(0, |own| u64::try_from(own.amount.get()).unwrap_or(u64::MAX));
        self.post_loan(order, plan, counted, (stamp, prefetch))?;
        if let Some(own) = &own {
            self.count_own_payment(own, stamp);
        }
        if self.behaviour() >= Behaviour::FIFTH {
            self.uncount_own_payment(order, stamp, prefetch);
        }
        Ok(())
    }

    /// Posts what a plan changes in the product's control accounts and outside.
    fn post_loan(
        &mut self,
        order: &LoanOrder,
        plan: &LoanPlan,
        counted: u64,
        (stamp, prefetch): (Stamp, &Prefetch),
    ) -> Result<(), LoanStatus> {
        let marks = Marks {
            first_id: Some(order.id),
            counted,
            loan_id: order.loan_id,
            code: EVENT_CODE.saturating_add(order.act.number()),
            day: order.effective_on.get(),
        };
        let mut change = plan.change;
        change.add(&accrued(plan.accrued));
        let posting =
            Posting { product_id: plan.product_id, change: &change, outside: plan.outside, marks: &marks };
        self.post_change(&posting, LastStamp::Of(stamp), prefetch).map(|_| ())
    }

    /// Burns the id of an event that the moment's balances refused, unless its first transfer was what they refused.
    fn burn_event(&mut self, id: u128, status: LoanStatus) {
        use LoanStatus::{AccountAlreadyClosed, ExceedsCredits, ExceedsDebits};
        let id = TransferId::new(id);
        let of_the_moment = [AccountAlreadyClosed, ExceedsCredits, ExceedsDebits].contains(&status)
            || matches!(status, LoanStatus::Payment(_));
        if of_the_moment && self.tail.find(id).is_none() {
            self.burn(id);
        }
    }

    /// Enters an event that is posted.
    fn enter(&mut self, order: &LoanOrder, plan: LoanPlan, stamp: Stamp) {
        let before = Stamp::new(stamp.get().saturating_sub(STAMPS_PER_EVENT));
        self.begin_day(plan.today, self.loans.days.begun_by_event(plan.today, before));
        let Self { loans, accounts, .. } = self;
        loans.business_date = Some(plan.today);
        let shelf = loans.products.get_mut(&plan.product_id).expect("a plan knows the product");
        shelf.posted.add(&accrued(plan.accrued));
        shelf.accruals.posted += plan.accrued;
        match plan.entry {
            Entry::CompactState { place, compact, wakes_on, unbilled: (before, after) } => {
                let slot = match place {
                    CompactLoanTarget::Known(slot) => slot,
                    CompactLoanTarget::New { agreed, account } => loans.open_agreed(order, agreed, account),
                };
                loans.register.take(slot, order, stamp, accounts);
                loans.proceed(slot, (&compact, wakes_on), &plan.change, (&before, &after), accounts);
            }
            Entry::Folded { loan, outlook, reverses } => {
                let known = loans.register.slot_of(loan.id);
                let slot = known.unwrap_or_else(|| loans.open(order, accounts));
                if let Some(event) = reverses.and_then(|event| loans.register.events.find(event)) {
                    loans.register.events.reverse(event);
                }
                loans.register.take(slot, order, stamp, accounts);
                loans.settle(slot, *loan, &outlook, plan.today, accounts);
            }
        }
    }

    /// What an account has left before its limit, if it has one; all there can be, if it has none.
    pub(crate) fn available(&self, slot: AccountSlot) -> Money {
        let account = self.accounts.get(slot);
        let debits = account.debits_posted.get().saturating_add(account.debits_pending.get());
        let credits = account.credits_posted.get();
        let limit = self.accounts.limit(slot).get();
        let left = Amount::new(credits.saturating_add(limit).saturating_sub(debits));
        Money::from_amount(left).unwrap_or(Money::new(i128::from(i64::MAX)))
    }

    /// How far an account can be debited.
    pub(crate) fn can_be_debited(&self, slot: AccountSlot) -> u128 {
        let is_bounded = self.accounts.get(slot).flags.contains(AccountFlags::DEBITS_MUST_NOT_EXCEED_CREDITS);
        if is_bounded { self.available(slot).to_amount().get() } else { u128::MAX }
    }
}

/// Interest earned unbilled, in a product's control accounts.
pub(super) fn accrued(more: Money) -> Position {
    let mut position = Position::default();
    if !more.is_zero() {
        position[Role::InterestAccrued] = more;
        position[Role::InterestIncome] = -more;
    }
    position
}

fn refused((status, stamp): Refusal, now: Stamp) -> Outcome<LoanStatus> {
    Outcome { timestamp: stamp.unwrap_or(now), status }
}
