//! Interest that deposits earned and that is not posted to them yet, in the general ledger.
//!
//! Balances under the same terms are sums, by the tier whose rate they bear: those of a product's savings, and of the
//! certificates of each of its versions. A day-end moves the sums on by a day, and posts the difference to the day before: interest
//! expense against interest payable, and of overdrafts interest receivable against interest income. It looks at the accounts whose
//! balance changed that day, and at no others; a new rate looks at none.
//!
//! When interest is posted to a deposit, that leaves the sums, and begins anew. While rates of its first months hold for it, a deposit
//! is in sums of its own with those that were opened on the same day.
//!
//! **Invariants.** The sums follow from the records of deposits: a checkpoint holds only what was posted, and all deposits enter
//! the sums of a restored book at its next day-end, with the same result.

use super::product::DepositProduct;
use super::register::{Deposits, day};
use fen_deposits::{Accrued, Accruing, DepositTerms, Shares};
use fen_terms::Day;
use std::borrow::Cow;
use std::collections::BTreeMap;

/// [`Deposits::group_of`], and the day on which its deposits were opened whose first months last; [`USUAL`] for all others.
pub(crate) type AccrualKey = (u32, i32);

/// Deposits to which no rates of first months apply, or no more.
const STANDARD_RATES: i32 = i32::MIN;

/// Deposits whose balances are added up.
#[derive(Default)]
pub(crate) struct Group {
    pub(crate) shares: Shares,
    pub(crate) earned: Accrued,
    /// Who ever was in it, where it ends with their first months.
    pub(crate) members: Vec<u32>,
}

/// See the module.
#[derive(Default)]
pub(crate) struct Accruals {
    pub(crate) groups: BTreeMap<AccrualKey, Group>,
    /// What of each group stands in the general ledger: payable, and below zero what is receivable.
    pub(crate) posted: BTreeMap<u32, (i128, i128)>,
    /// All days before this one are in the sums.
    pub(crate) through: Option<Day>,
    /// By place: whether a deposit is in them.
    included: Vec<bool>,
    /// Deposits whose balance changed since.
    pub(crate) changed: Vec<u32>,
    /// Those that are to be counted next.
    pub(crate) queued: Vec<u32>,
}

fn to_usize(position: u32) -> usize {
    usize::try_from(position).unwrap_or(usize::MAX)
}

impl Accruals {
    /// A deposit's record is new, or another.
    pub(crate) fn enqueue(&mut self, index: u32) {
        self.queued.push(index);
    }

    /// A deposit's balance is about to change for the first time on a day.
    pub(crate) fn mark_changed(&mut self, index: u32) {
        self.changed.push(index);
    }

    pub(crate) fn is_included(&self, index: u32) -> bool {
        self.included.get(to_usize(index)).copied().unwrap_or(false)
    }

    pub(crate) fn set_included(&mut self, index: u32, is_included: bool) {
        let position = to_usize(index);
        if self.included.len() <= position {
            self.included.resize(position.saturating_add(1), false);
        }
        self.included[position] = is_included;
    }

    /// A deposit is in the sums of a key from now on.
    pub(crate) fn add_deposit(&mut self, index: u32, key: AccrualKey, earned: &Accrued, shares: &Shares) {
        let totals = self.groups.entry(key).or_default();
        totals.earned.add(earned, true);
        totals.shares.add(shares, true);
        if key.1 != STANDARD_RATES {
            totals.members.push(index);
        }
        self.set_included(index, true);
    }

    /// What a group earned and was not paid.
    pub(crate) fn earned_by(&self, group: u32) -> Accrued {
        let mut earned = Accrued::default();
        for (_, totals) in self.groups.range((group, STANDARD_RATES)..=(group, i32::MAX)) {
            earned.add(&totals.earned, true);
        }
        earned
    }
}

/// The terms by which those accrue that were asked about last: terms with rates of first months are made for a day of opening, and
/// deposits of one day mostly come together.
pub(crate) struct TermsCache<'a> {
    deposits: &'a Deposits,
    last: Option<(AccrualKey, Cow<'a, DepositTerms>)>,
}

impl TermsCache<'_> {
    /// As [`Deposits::sums_accrue_by`]. Of a group and a day of opening, these are the terms of one deposit.
    pub(crate) fn get(&mut self, key: AccrualKey) -> &DepositTerms {
        let last = self.last.take().filter(|(cached_key, _)| *cached_key == key);
        &self.last.insert(last.unwrap_or_else(|| (key, self.deposits.terms_for_key(key)))).1
    }
}

impl Deposits {
    /// Whose balances are added to this deposit's: savings follow their product, certificates keep their version.
    pub(crate) fn group_of(&self, index: u32) -> u32 {
        let version = self.record(index).version;
        let product = self.version(version);
        if product.terms.term.is_some() { version } else { self.savings_of(product.id) }
    }

    /// The terms that a group accrues by.
    pub(crate) fn accrual_product(&self, group: u32) -> &DepositProduct {
        let product = self.version(group);
        if product.terms.term.is_some() {
            return product;
        }
        self.product(product.id).map_or(product, |(_, newest)| newest)
    }

    /// In which sums a deposit is at the end of a day.
    pub(crate) fn accrual_key(&self, index: u32, today: Day) -> AccrualKey {
        let (group, opened_on) = (self.group_of(index), self.record(index).opened_on);
        let has_introductory_rates = self.accrual_product(group).terms.has_first_rates(day(opened_on), today);
        (group, if has_introductory_rates { opened_on } else { STANDARD_RATES })
    }

    /// The terms by which the deposits of a key accrue.
    pub(crate) fn terms_for_key(&self, (group, opened_on): AccrualKey) -> Cow<'_, DepositTerms> {
        let terms = &self.accrual_product(group).terms;
        if opened_on == STANDARD_RATES { Cow::Borrowed(terms) } else { terms.since_opening(day(opened_on)) }
    }

    /// To ask for the terms of many deposits, one after the other.
    pub(crate) fn terms_cache(&self) -> TermsCache<'_> {
        TermsCache { deposits: self, last: None }
    }

    /// The terms by which one deposit has accrued since its opening.
    pub(crate) fn terms_since_opening(&self, index: u32) -> Cow<'_, DepositTerms> {
        self.accrual_product(self.group_of(index)).terms.since_opening(day(self.record(index).opened_on))
    }

    /// Has deposits enter anew whose first months are over on a day.
    pub(crate) fn end_introductory_rates(&mut self, today: Day) {
        let is_expired = |(group, opened_on): &AccrualKey| {
            *opened_on != STANDARD_RATES && !self.accrual_product(*group).terms.has_first_rates(day(*opened_on), today)
        };
        let expired: Vec<AccrualKey> = self.accruals.groups.keys().filter(|key| is_expired(key)).copied().collect();
        for key in expired {
            for index in self.accruals.groups.remove(&key).map(|totals| totals.members).unwrap_or_default() {
                let is_member = self.accruals.is_included(index) && self.record(index).opened_on == key.1;
                if is_member && self.group_of(index) == key.0 {
                    self.accruals.set_included(index, false);
                    self.accruals.enqueue(index);
                }
            }
        }
    }

    /// The first day whose interest is still to be posted.
    pub(crate) fn accrues_from(&self, index: u32) -> Day {
        let record = self.record(index);
        let terms = &self.version(record.version).terms;
        let from = day(record.from);
        if terms.term.is_none() || record.from <= record.opened_on {
            return from;
        }
        Accruing { terms }.goes_on_from(from.plus_days(-1).unwrap_or(from))
    }

    /// Whether a deposit earns on a day.
    pub(crate) fn earns_on(&self, index: u32, today: Day) -> bool {
        self.record(index).is_open() && self.matures_on(index).is_none_or(|matures_on| today < matures_on)
    }

    /// Has all deposits of a group enter anew.
    pub(crate) fn requeue_group(&mut self, group: u32) {
        let indices = (0..u32::try_from(self.records.len()).unwrap_or(u32::MAX))
            .filter(|index| self.accruals.is_included(*index));
        let indices: Vec<u32> = indices.filter(|index| self.group_of(*index) == group).collect();
        for index in indices {
            self.accruals.set_included(index, false);
            self.accruals.enqueue(index);
        }
        self.accruals.groups.retain(|(other, _), _| *other != group);
    }

    /// Before a version of a product comes into force: whether its savings have to be counted anew.
    pub(crate) fn prepare_product_change(&mut self, product: &DepositProduct, today: Day) {
        let Some((_, current)) = self.product(product.id) else { return };
        if !(Accruing { terms: &current.terms }).goes_on_as(&product.terms, today) {
            let group = self.savings_of(product.id);
            self.requeue_group(group);
        }
    }
}
