//! A book of which another shard has a copy: from the shard split on, each serves its own customers.
//!
//! What is the other's stays as it was: its accounts are not found, its reservations do not lapse, its loans are in no calendar, no limit
//! and no sum of what is earned. So the book holds together as it always did, and reports leave the others out.
//!
//! **Invariants.** A product's interest that is earned and not billed is, on both shards together, what it was on one: what
//! the moving loans have earned by the business date, rounded once, goes with them. So it is with deposits.
//!
//! Deliberately absent: which shard is which; see the cluster's `slot_ownership`.

use crate::book::Book;
use crate::home::{Side, Slots};
use crate::loan::money::Money;
use crate::loan::product::ProductId;
use crate::loan::register::wide;
use crate::loan::unbilled::{Accruals, Unbilled};
use fen_deposits::{Accrued, Accruing};
use std::collections::BTreeMap;

impl Book {
    /// Shows the accounts of these slots only, and lets only the reservations lapse that the others decide on. Both
    /// follow from the shard's state, and are told again after a restart.
    pub fn serve(&mut self, shown: &Slots, deciding: &Slots) {
        self.accounts.served = Some(Box::new(*shown));
        self.pendings.decide_for(deciding);
    }

    /// Splits the loans of customers who move from all others: looks at each once.
    pub fn split_loans(&mut self, moving: &Slots, side: Side) {
        self.decisions.split(moving, side);
        let Self { loans, accounts, .. } = self;
        let today = loans.today();
        let mut moved: BTreeMap<ProductId, Accruals> = BTreeMap::new();
        for slot in loans.register.slots() {
            let record = *loans.register.record(slot);
            let moves = moving.holds(accounts.get(record.account).id);
            let leaves = match side {
                Side::Parent => moves || record.has_left(),
                Side::Child => !moves,
            };
            if !moves && leaves == record.has_left() {
                continue;
            }
            let (_, unbilled) = loans.standing(slot);
            let product_id = loans.register.agreed(slot).product_id;
            if moves {
                moved.entry(product_id).or_default().shift(&Unbilled::default(), &unbilled);
            }
            if leaves == record.has_left() {
                continue;
            }
            loans.register.records.get_mut(wide(slot)).set_left(leaves);
            let shelf = loans.products.get_mut(&product_id).expect("a loan's product is on the shelf");
            let nothing = Unbilled::default();
            let (before, after) = if leaves { (&unbilled, &nothing) } else { (&nothing, &unbilled) };
            shelf.accruals.shift(before, after);
            let borrowers = loans.register.follow(slot, &record, accounts);
            shelf.exposure += loans.register.record(slot).owed() - record.owed();
            let count = shelf.borrowers.checked_add_signed(borrowers);
            shelf.borrowers = count.expect("a borrower who goes had come");
        }
        for (id, shelf) in &mut loans.products {
            let of_moved = moved.get(id).map_or(Money::ZERO, |accruals| accruals.as_of(today));
            let accruals = &mut shelf.accruals;
            let stands = accruals.posted + accruals.apart;
            accruals.posted = match side {
                Side::Parent => accruals.posted - of_moved,
                Side::Child => of_moved,
            };
            accruals.apart = stands - accruals.posted;
        }
        self.part_deposits(moving, side);
        let goes_on = side == Side::Parent;
        self.receivables.split_discounts(|debtor| moving.holds(debtor), goes_on, today.number());
    }

    /// Parts the deposits of customers who move from all others: what the moving ones have earned goes with them.
    pub(crate) fn part_deposits(&mut self, moving: &Slots, side: Side) {
        let today = self.loans.today();
        let mut moved: BTreeMap<u32, Accrued> = BTreeMap::new();
        let places = 0..u32::try_from(self.deposits.records.len()).unwrap_or(u32::MAX);
        for at in places {
            let owner = self.accounts.get(self.deposits.record(at).account).id;
            if moving.holds(owner) && self.deposits.earns_on(at, today) {
                let group = self.deposits.group_of(at);
                let (terms, from) = (self.deposits.has_accrued_by(at), self.deposits.accrues_from(at));
                let earned =
                    Accruing { terms: &terms }.earned_by(&self.accruing_balances(at, today), from, today);
                moved.entry(group).or_default().add(&earned, true);
            }
        }
        let posted = core::mem::take(&mut self.deposits.accruals.posted);
        let mut stays = BTreeMap::new();
        for (group, (payable, receivable)) in posted {
            let accruing = Accruing { terms: &self.deposits.accrues_by(group).terms };
            let of_moved = moved.get(&group).map_or((0, 0), |earned| accruing.in_minor_units(earned));
            let part = match side {
                Side::Parent => (payable.saturating_sub(of_moved.0), receivable.saturating_sub(of_moved.1)),
                Side::Child => of_moved,
            };
            stays.insert(group, part);
        }
        self.deposits.count_anew();
        self.deposits.accruals.posted = stays;
    }
}
