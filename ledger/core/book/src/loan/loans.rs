//! The loan state of a book: products, the loan register and the business date.

mod evaluation;

pub(crate) use evaluation::{EVENTS_ARE_VALID, LoanEvaluation};

use super::bank_days::{BankDays, calendar_day};
use super::catalog::LoanCatalog;
use super::order::{LoanAction, LoanOperation, Opening};
use super::register::{CreditLineState, LoanRecord, LoanRegister, LoanSlot};
use crate::accounts::Accounts;
use crate::behaviour::Behaviour;
use crate::cow::CowMap;
use crate::index::to_usize;
use crate::quantity::{AccountId, AccountSlot, BusinessDate, Timestamp};
use crate::{LoanNumber, ProductNumber};
use fen_loans::compact::CompactLoanState;
use fen_loans::control::{
    ControlAccountSlots, Position, ROLES, Role, control_account, counterparty_product_and_role,
    product_bits_from_account_id, product_bits_from_product_id,
};
use fen_loans::event::EventId;
use fen_loans::money::Money;
use fen_loans::product::Product;
use fen_loans::product_status::ProductStatus;
pub use fen_loans::record::Loan;
use fen_loans::unbilled::{ProductUnbilledInterest, UnbilledAccrual};
use fen_terms::{Day, Rate};
use std::collections::{BTreeMap, BTreeSet};

/// A product's versions and the totals of its loans.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct ProductVersions {
    /// All versions, oldest first.
    pub(crate) versions: Vec<Product>,
    /// The slots of the product's control accounts.
    pub(crate) control_account_slots: ControlAccountSlots,
    /// The sum of the positions of the product's loans.
    pub(crate) posted_position: Position,
    /// The amounts that external parties have paid or been paid to settle their shares of the loans.
    pub(crate) third_party_settlements: Position,
    /// The control accounts' difference from the positions of migrated loans, whose past is in another system's books.
    pub(crate) migration_offset: Position,
    /// The principal outstanding.
    pub(crate) exposure: Money,
    /// The number of borrowers with an outstanding balance.
    pub(crate) borrower_count: u32,
    /// The subsidy cap in use, by borrower. Borrowers who use none are omitted.
    pub(crate) subsidy_used_by_borrower: CowMap<u128, Money>,
    /// The interest that the loans have accrued but not billed.
    pub(crate) unbilled_interest: ProductUnbilledInterest,
    /// Whether any version has a floating rate or a repricing, or changes the provision rates. Derived from the versions.
    pub(crate) has_rate_changes: bool,
    /// The number of latest versions that were registered under the rule `dates_product_rates`. Counting starts with
    /// `has_rate_changes`.
    pub(crate) dated_version_count: usize,
}

impl ProductVersions {
    /// Returns the current version.
    pub(crate) fn current(&self) -> &Product {
        self.versions.last().expect("a product in the catalog has a version")
    }
}

/// The loans of a book. See the module documentation.
#[derive(Clone, Default)]
pub struct Loans {
    pub(crate) products: BTreeMap<ProductNumber, ProductVersions>,
    /// The products whose current version limits the total exposure or the number of borrowers. Derived from `products`.
    pub(crate) limited_products: BTreeSet<ProductNumber>,
    /// The set of product bits in use: the part of a control account's id that identifies its product.
    pub(crate) control_account_product_bits: BTreeSet<u64>,
    /// Products that were not activated because an account already exists with the id of one of their control
    /// accounts. The set is bounded by the number of such accounts.
    pub(crate) blocked_products: BTreeSet<ProductNumber>,
    pub(crate) register: LoanRegister,
    /// The business date, or `None` before the first event.
    pub(crate) business_date: Option<Day>,
    /// The start time of each business day.
    pub(crate) business_days: BankDays,
    /// The behaviour version of the whole book, which applies to new loans.
    pub(crate) behaviour: Behaviour,
}

impl Loans {
    /// Returns the business date.
    pub fn business_date(&self) -> Option<BusinessDate> {
        self.business_date.map(BusinessDate::from)
    }

    /// Returns the start times of the business days.
    pub fn days(&self) -> &BankDays {
        &self.business_days
    }

    /// Returns the date as of which loans are evaluated: the business date, or the earliest possible date
    /// before the first event.
    pub(crate) fn today(&self) -> Day {
        self.business_date.unwrap_or(Day::MIN)
    }

    /// Returns the current version of a product.
    pub fn product(&self, id: ProductNumber) -> Option<&Product> {
        self.products.get(&id).map(ProductVersions::current)
    }

    /// Returns the rate of the latest version of a product that has one.
    pub(crate) fn last_stated_rate(&self, id: ProductNumber) -> Option<Rate> {
        let mut versions = self.products.get(&id)?.versions.iter().rev();
        versions.find_map(|version| version.terms.rate.or_else(|| version.pricing.floating_rate?.rate()))
    }

    /// Returns the current version of every product.
    pub fn current_products(&self) -> impl Iterator<Item = &Product> {
        self.products.values().map(ProductVersions::current)
    }

    /// Returns whether an account is a control account of any product.
    #[inline]
    pub fn is_control_account(&self, account: AccountId) -> bool {
        product_bits_from_account_id(account)
            .is_some_and(|bits| self.control_account_product_bits.contains(&bits))
    }

    /// Returns whether only the book itself may post to an account. This applies to all control accounts,
    /// except that an external party's settlement account accepts immediately posted transfers.
    #[inline(always)]
    pub(crate) fn is_restricted_control_account(&self, account: AccountId, is_reservation: bool) -> bool {
        let is_settled = || {
            self.behaviour.settles_counterparties_by_transfer()
                && counterparty_product_and_role(account).is_some()
        };
        self.is_control_account(account) && (is_reservation || !is_settled())
    }

    /// Records a payment from (negative) or to an external party, if the account is such a party's settlement
    /// account.
    pub(crate) fn record_counterparty_payment(&mut self, account: AccountId, paid: Money) {
        let Some((product, role)) = counterparty_product_and_role(account) else { return };
        let entry = self.products.iter_mut().find(|(id, _)| product_bits_from_product_id(**id) == product);
        if let Some((_, entry)) = entry {
            entry.third_party_settlements[role] += paid;
        }
    }

    /// Returns the number of a product's current version, starting at 1.
    pub fn product_version(&self, id: ProductNumber) -> Option<u32> {
        self.products.get(&id).and_then(|entry| u32::try_from(entry.versions.len()).ok())
    }

    /// Returns the number of loans.
    pub fn len(&self) -> usize {
        self.register.len()
    }

    /// Returns whether there are no loans.
    pub fn is_empty(&self) -> bool {
        self.register.len() == 0
    }

    /// Returns the number of loans that have no compact state and are folded from their events on each use.
    pub fn expanded_loan_count(&self) -> usize {
        self.register.expanded_loans.len()
    }

    /// Returns whether a loan with this id exists.
    pub fn holds(&self, id: LoanNumber) -> bool {
        self.register.slot_of(id).is_some()
    }

    /// Returns the id of the loan at a position in order of creation, even if it has moved to another shard.
    pub fn id_at(&self, position: usize) -> Option<LoanNumber> {
        let slot = u32::try_from(position).ok().filter(|_| position < self.register.len())?;
        Some(self.register.record(slot).id)
    }

    /// Returns whether an operation with this id was applied to any of the loans.
    pub fn contains_event(&self, id: EventId) -> bool {
        let event = self.register.events.find_slot(id).map(|event| self.register.events.record(event));
        event.is_some_and(|event| !self.register.record(event.loan_slot).has_moved_to_other_shard())
    }

    /// Returns the loan that an operation was applied to, unless that loan has moved to another shard.
    pub fn loan_of_event(&self, id: EventId) -> Option<LoanNumber> {
        let event = self.register.events.find_slot(id)?;
        let loan = self.register.record(self.register.events.record(event).loan_slot);
        (!loan.has_moved_to_other_shard()).then_some(loan.id)
    }

    /// Returns a loan with its events.
    pub fn loan(&self, id: LoanNumber, accounts: &Accounts) -> Option<Loan> {
        self.register.slot_of(id).map(|slot| self.loan_at(slot, accounts))
    }

    /// Iterates over all loans in order of creation.
    pub fn iter(&self, accounts: &Accounts) -> impl Iterator<Item = Loan> {
        self.register.slots().map(|slot| self.loan_at(slot, accounts))
    }

    /// Returns an account's loans and credit lines, drawn or not, in order of creation.
    pub fn of_account(&self, account: AccountId, accounts: &Accounts) -> Vec<LoanNumber> {
        let Some(account) = accounts.slot_of(account) else { return Vec::new() };
        self.register.slots_of_account(account).map(|slot| self.register.record(slot).id).collect()
    }

    /// Starts loading into the CPU cache what [`Loans::borrower_account`] reads for these loans, so that the cache misses
    /// overlap. It is effective for a few dozen ids at a time.
    pub fn prefetch_borrower_accounts(
        &self,
        ids: impl Iterator<Item = LoanNumber> + Clone,
        accounts: &Accounts,
    ) {
        let hashes = ids.map(|id| crate::slots::hash_of(id.get()));
        hashes.clone().for_each(|hash| self.register.prefetch_index_entry(hash));
        let slots = hashes.filter_map(|hash| self.register.likely_slot_for_hash(hash));
        slots.clone().for_each(|slot| self.register.prefetch(slot));
        slots.for_each(|slot| accounts.prefetch(self.register.record(slot).account));
    }

    /// Returns a loan's borrower account, even if the loan has moved to another shard.
    pub fn borrower_account(&self, id: LoanNumber, accounts: &Accounts) -> Option<AccountId> {
        let slot = self.register.find_slot(id, false).or_else(|| self.register.find_slot(id, true))?;
        Some(accounts.get(self.register.record(slot).account).id)
    }

    /// Returns the loan in a slot, with its events.
    pub(crate) fn loan_at(&self, slot: LoanSlot, accounts: &Accounts) -> Loan {
        match self.register.expanded_loans.get(&slot) {
            Some(results) => Loan {
                posted_position: results.posted_position(),
                unbilled_interest: results.unbilled_interest.clone(),
                oldest_unpaid_due_date: results.oldest_unpaid_due_date,
                subsidy_cap_used: results.subsidy_cap_used,
                ..self.rebuild_loan(slot, accounts)
            },
            None if self.register.record(slot).compact_state().is_some() => self.rebuild_loan(slot, accounts),
            // The loan is retired.
            None => (self.rebuild_expanded_loan(slot, accounts)).expect(EVENTS_ARE_VALID),
        }
    }

    /// Rebuilds a loan from its record, agreement and operations. Includes its position if it has a compact
    /// state.
    pub(crate) fn rebuild_loan(&self, slot: LoanSlot, accounts: &Accounts) -> Loan {
        let record = self.register.record(slot);
        let agreement = self.register.agreement(slot);
        let mut contract = agreement.contract.clone();
        contract.subsidy_room = record.subsidy_allowance();
        let run = self
            .register
            .compact_loan(slot)
            .map(|run| (run.control_account_position(), run.unbilled_accrual()));
        let is_compact = run.is_some();
        let (posted_position, unbilled_interest) = run.unwrap_or_default();
        let events = self.register.events_of(slot, accounts);
        let first = self.register.first_event_slot(slot).map(|event| *self.register.events.record(event));
        // The opening of a credit line is not among the events.
        let has_no_line = is_compact || first.map(|record| record.id) == events.first().map(|event| event.id);
        let line =
            if has_no_line { CreditLineState::None } else { self.register.credit_line_of(slot, accounts) };
        let opened_on = first.map(|record| record.value_date);
        Loan {
            id: record.id,
            product_id: agreement.product_id,
            product_version: agreement.product_version,
            provision_rates: agreement.provision_rates,
            account_id: accounts.get(record.account).id,
            contract,
            facts: (*self.register.origination_records.get(to_usize(slot))).into(),
            line: match line {
                CreditLineState::Open(amount) => Some(amount),
                CreditLineState::None | CreditLineState::Cancelled => None,
            },
            is_cancelled: line == CreditLineState::Cancelled,
            opened_on: opened_on.and_then(Day::from_number).unwrap_or(Day::MIN),
            events,
            posted_position,
            unbilled_interest,
            oldest_unpaid_due_date: None,
            subsidy_cap_used: Money::ZERO,
            behaviour: record.behaviour_version(),
            event_behaviours: self.register.event_behaviours_of(slot),
        }
    }

    /// Returns a specific version of a product.
    pub(crate) fn product_at_version(&self, product_id: ProductNumber, version: u32) -> &Product {
        let entry = self.products.get(&product_id).expect("a loan's product is in the catalog");
        let index = usize::try_from(version).unwrap_or(usize::MAX).saturating_sub(1);
        entry.versions.get(index).expect("a loan's product version is retained")
    }

    /// Returns the product version under which a loan was originated.
    pub fn product_of(&self, loan: &Loan) -> &Product {
        self.product_at_version(loan.product_id, loan.product_version)
    }

    /// Returns an applied operation and its timestamp.
    pub fn applied_operation(&self, id: EventId, accounts: &Accounts) -> Option<(LoanOperation, Timestamp)> {
        let event = self.register.events.find_slot(id)?;
        Some((self.register.operation_at(event, accounts), self.register.events.record(event).timestamp))
    }

    /// Fills in the fields that an operation omits. A retry takes them from the original operation. Otherwise
    /// the loan comes from the event being waived or reversed, the date from the business date, and a
    /// charge's due date from the event's date. Without a business date, the date is that of the timestamp.
    pub(crate) fn fill_defaults(&self, operation: &mut LoanOperation, timestamp: Timestamp) {
        let find_event =
            |id: EventId| self.register.events.find_slot(id).map(|event| self.register.events.record(event));
        if operation.loan_id.is_zero() {
            let referenced_event = operation.act.referenced_event_id().and_then(find_event);
            let event = find_event(operation.id).or(referenced_event);
            operation.loan_id =
                event.map_or(LoanNumber::ZERO, |event| self.register.record(event.loan_slot).id);
        }
        if operation.effective_on.is_zero() {
            let clock_date = || {
                let is_used = self.behaviour.dates_first_loan_by_clock();
                is_used.then(|| BusinessDate::from(calendar_day(timestamp)))
            };
            let original = find_event(operation.id).map(|existing| BusinessDate::new(existing.value_date));
            operation.effective_on =
                original.or(self.business_date()).or_else(clock_date).unwrap_or_default();
        }
        if let LoanAction::Disburse(opening) = &mut operation.act
            && self.behaviour.takes_product_of_draw_from_loan()
        {
            opening.product_id = self.product_of_draw(operation.loan_id, opening);
        }
        if let LoanAction::Charge { due_on, .. } = &mut operation.act
            && due_on.is_zero()
        {
            *due_on = operation.effective_on;
        }
    }

    /// Returns the product that a draw names, or else that of its loan.
    pub fn product_of_draw(&self, loan_id: LoanNumber, opening: &Opening) -> ProductNumber {
        let is_omitted = opening.product_id == ProductNumber::default();
        let slot = is_omitted.then(|| self.register.slot_of(loan_id)).flatten();
        slot.map_or(opening.product_id, |slot| self.register.agreement(slot).product_id)
    }

    /// Checks whether a product can be registered, and returns the reason if not.
    pub(crate) fn check_product_registration(&self, product: &Product, accounts: &Accounts) -> ProductStatus {
        let is_open = |role: &Role| accounts.slot_of(control_account(product.number(), *role)).is_some();
        let catalog = LoanCatalog {
            versions: self.products.get(&product.number()).map_or(&[], |entry| &entry.versions),
            product_count: self.products.len(),
            has_colliding_id: self
                .control_account_product_bits
                .contains(&product_bits_from_product_id(product.number())),
            has_control_account: Role::ALL.iter().any(is_open),
        };
        catalog.status_of(product)
    }

    /// Registers the first or a later version of a product. Returns `None` if a control account is missing.
    pub(crate) fn register_product(&mut self, product: &Product, accounts: &Accounts) -> Option<()> {
        let mut control_account_slots = [AccountSlot::ZERO; ROLES];
        for (slot, role) in control_account_slots.iter_mut().zip(Role::ALL) {
            *slot = accounts.slot_of(control_account(product.number(), *role))?;
        }
        self.control_account_product_bits.insert(product_bits_from_product_id(product.number()));
        let entry = self.products.entry(product.number()).or_insert_with(|| ProductVersions {
            versions: Vec::new(),
            control_account_slots,
            posted_position: Position::default(),
            third_party_settlements: Position::default(),
            migration_offset: Position::default(),
            exposure: Money::ZERO,
            borrower_count: 0,
            subsidy_used_by_borrower: CowMap::default(),
            unbilled_interest: ProductUnbilledInterest::default(),
            has_rate_changes: false,
            dated_version_count: 0,
        });
        entry.has_rate_changes |= product.pricing.floating_rate.is_some()
            || product.pricing.repricing.is_some()
            || entry.versions.last().is_some_and(|last| last.classes.provision != product.classes.provision);
        entry.versions.push(product.clone());
        if product.limits.exposure.is_some() || product.limits.borrowers.is_some() {
            self.limited_products.insert(product.number());
        } else {
            self.limited_products.remove(&product.number());
        }
        Some(())
    }

    /// Schedules loans with funders for the next day-end, so that a newer behaviour version can reallocate
    /// their shares.
    pub(crate) fn schedule_funder_reallocation(&mut self, accounts: &Accounts) {
        let Some(tomorrow) = self.business_date.and_then(|today| today.plus_days(1)) else { return };
        let has_funders = |slot: &LoanSlot| {
            let agreement = self.register.agreement(*slot);
            !self.product_at_version(agreement.product_id, agreement.product_version).funders.is_empty()
        };
        let expanded = self.register.expanded_loans.iter().map(|(slot, _)| *slot);
        let slots: Vec<LoanSlot> = expanded.filter(has_funders).collect();
        for slot in slots {
            let before = *self.register.record(slot);
            if !before.has_moved_to_other_shard()
                && before.next_processing_day().is_none_or(|day| day > tomorrow)
            {
                self.register.records.get_mut(to_usize(slot)).set_next_processing_day(Some(tomorrow));
                self.register.update_indexes(slot, &before, accounts);
            }
        }
    }

    /// Creates the record for the loan that an operation opens.
    pub(crate) fn open(&mut self, operation: &LoanOperation, accounts: &Accounts) -> LoanSlot {
        let opening = loan_opening_of(operation);
        let account =
            accounts.slot_of(opening.account_id).expect("a planned event's borrower account exists");
        let entry = self.products.get(&opening.product_id).expect("a planned event's product exists");
        let version = u32::try_from(entry.versions.len()).unwrap_or(u32::MAX);
        let on = operation.effective_on.day().expect("a planned event has a valid date");
        let terms = self.terms_of_new_loan(opening, on);
        let agreement = self.register.agreements.intern(entry.current(), version, &terms, self.behaviour);
        self.open_with_agreement(operation, agreement, account)
    }

    /// Creates the record for a new loan whose agreement is already stored.
    pub(crate) fn open_with_agreement(
        &mut self,
        operation: &LoanOperation,
        agreement: u32,
        account: AccountSlot,
    ) -> LoanSlot {
        let record = LoanRecord::new(operation.loan_id, account, agreement);
        self.register.add(record, loan_opening_of(operation).facts.into())
    }

    /// Stores the new evaluation of an expanded loan: its position, its product's totals and its calendar entry.
    /// Restores its compact state if possible.
    pub(crate) fn store_evaluation(
        &mut self,
        slot: LoanSlot,
        mut loan: Loan,
        evaluation: &LoanEvaluation,
        as_of: Day,
        accounts: &Accounts,
    ) {
        let change = evaluation.position.since(&loan.posted_position);
        self.update_accruals(loan.product_id, &loan.unbilled_interest, &evaluation.unbilled_interest);
        let before = *self.register.record(slot);
        let record = self.register.records.get_mut(to_usize(slot));
        record.set_next_processing_day(evaluation.next_processing_day);
        if let Some(compact) = &evaluation.compact_state {
            record.set_compact(compact);
            self.register.remove_expanded_loan(slot, loan.account_id);
        } else {
            let delta = evaluation.subsidy_cap_used - loan.subsidy_cap_used;
            record.set_expanded(evaluation.exposure, as_of, loan.contract.subsidy_room, self.behaviour);
            loan.posted_position = evaluation.position;
            loan.oldest_unpaid_due_date = evaluation.oldest_unpaid_due_date;
            (loan.unbilled_interest, loan.subsidy_cap_used) =
                (evaluation.unbilled_interest.clone(), evaluation.subsidy_cap_used);
            let (product_id, account_id) = (loan.product_id, loan.account_id);
            self.register.insert_expanded_loan(slot, loan);
            self.record_subsidy_usage(product_id, account_id, delta);
        }
        self.update_totals(slot, &before, &change, accounts);
    }

    /// Stores the new compact state of a loan that was not expanded, and updates the same totals.
    pub(crate) fn store_compact_state(
        &mut self,
        slot: LoanSlot,
        (compact, next_processing_day): (&CompactLoanState, Option<Day>),
        change: &Position,
        (earned_before, earns): (&UnbilledAccrual, &UnbilledAccrual),
        accounts: &Accounts,
    ) {
        let product_id = self.register.agreement(slot).product_id;
        self.update_accruals(product_id, earned_before, earns);
        let before = *self.register.record(slot);
        let record = self.register.records.get_mut(to_usize(slot));
        record.set_compact(compact);
        record.set_next_processing_day(next_processing_day);
        self.update_totals(slot, &before, change, accounts);
    }

    /// Updates a product's accruals after a change in a loan's unbilled interest.
    fn update_accruals(
        &mut self,
        product_id: ProductNumber,
        before: &UnbilledAccrual,
        after: &UnbilledAccrual,
    ) {
        let entry = self.products.get_mut(&product_id).expect("a loan's product is in the catalog");
        entry.unbilled_interest.replace_accrual(before, after);
    }

    fn update_totals(&mut self, slot: LoanSlot, before: &LoanRecord, change: &Position, accounts: &Accounts) {
        self.move_processing_day_to_repricing(slot, accounts);
        let borrowers = self.register.update_indexes(slot, before, accounts);
        let owed = self.register.record(slot).principal_towards_limits();
        let product_id = self.register.agreement(slot).product_id;
        let entry = self.products.get_mut(&product_id).expect("a loan's product is in the catalog");
        entry.posted_position.add(change);
        entry.exposure += owed - before.principal_towards_limits();
        let count = entry.borrower_count.checked_add_signed(borrowers);
        entry.borrower_count = count.expect("the borrower count never goes below zero");
    }

    /// Removes a loan from the day-end calendar until its next event.
    pub(crate) fn unschedule_day_end(&mut self, slot: LoanSlot) {
        self.register.records.get_mut(to_usize(slot)).set_next_processing_day(None);
    }

    /// Returns the first date on which any loan changes without an event.
    pub(crate) fn earliest_processing_day(&mut self) -> Option<Day> {
        let records = &self.register.records;
        self.register.day_end_schedule.first_day(|slot| records.get(to_usize(slot)).next_processing_day())
    }

    /// Takes the loans that change on a date without an event, up to the given limit.
    pub(crate) fn take_loans_due_for_day_end(&mut self, day: Day, limit: usize) -> Vec<LoanSlot> {
        let records = &self.register.records;
        self.register
            .day_end_schedule
            .take_loans_scheduled_on(day, limit, |slot| records.get(to_usize(slot)).next_processing_day())
    }
}

fn loan_opening_of(operation: &LoanOperation) -> &Opening {
    operation.act.opening().expect("only an operation with terms creates a loan")
}
