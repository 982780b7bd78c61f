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
pub(crate) type SumsKey = (u32, i32);

/// Deposits to which no rates of first months apply, or no more.
const USUAL: i32 = i32::MIN;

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
    pub(crate) groups: BTreeMap<SumsKey, Group>,
    /// What of each group stands in the general ledger: payable, and below zero what is receivable.
    pub(crate) posted: BTreeMap<u32, (i128, i128)>,
    /// All days before this one are in the sums.
    pub(crate) through: Option<Day>,
    /// By place: whether a deposit is in them.
    counted: Vec<bool>,
    /// Deposits whose balance changed since.
    pub(crate) moved: Vec<u32>,
    /// Those that are to be counted next.
    pub(crate) entering: Vec<u32>,
}

fn wide(place: u32) -> usize {
    usize::try_from(place).unwrap_or(usize::MAX)
}

impl Accruals {
    /// A deposit's record is new, or another.
    pub(crate) fn enter(&mut self, at: u32) {
        self.entering.push(at);
    }

    /// A deposit's balance is about to change for the first time on a day.
    pub(crate) fn note_move(&mut self, at: u32) {
        self.moved.push(at);
    }

    pub(crate) fn is_counted(&self, at: u32) -> bool {
        self.counted.get(wide(at)).copied().unwrap_or(false)
    }

    pub(crate) fn count(&mut self, at: u32, is_counted: bool) {
        let place = wide(at);
        if self.counted.len() <= place {
            self.counted.resize(place.saturating_add(1), false);
        }
        self.counted[place] = is_counted;
    }

    /// A deposit is in the sums of a key from now on.
    pub(crate) fn join(&mut self, at: u32, key: SumsKey, earned: &Accrued, shares: &Shares) {
        let sums = self.groups.entry(key).or_default();
        sums.earned.add(earned, true);
        sums.shares.add(shares, true);
        if key.1 != USUAL {
            sums.members.push(at);
        }
        self.count(at, true);
    }

    /// What a group earned and was not paid.
    pub(crate) fn earned_by(&self, group: u32) -> Accrued {
        let mut earned = Accrued::default();
        for (_, sums) in self.groups.range((group, USUAL)..=(group, i32::MAX)) {
            earned.add(&sums.earned, true);
        }
        earned
    }
}

/// The terms by which those accrue that were asked about last: terms with rates of first months are made for a day of opening, and
/// deposits of one day mostly come together.
pub(crate) struct LastTerms<'a> {
    deposits: &'a Deposits,
    last: Option<(SumsKey, Cow<'a, DepositTerms>)>,
}

impl LastTerms<'_> {
    /// As [`Deposits::sums_accrue_by`]. Of a group and a day of opening, these are the terms of one deposit.
    pub(crate) fn by(&mut self, key: SumsKey) -> &DepositTerms {
        let last = self.last.take().filter(|(known, _)| *known == key);
        &self.last.insert(last.unwrap_or_else(|| (key, self.deposits.sums_accrue_by(key)))).1
    }
}

impl Deposits {
    /// Whose balances are added to this deposit's: savings follow their product, certificates keep their version.
    pub(crate) fn group_of(&self, at: u32) -> u32 {
        let version = self.record(at).version;
        let product = self.version(version);
        if product.terms.term.is_some() { version } else { self.savings_of(product.id) }
    }

    /// The terms that a group accrues by.
    pub(crate) fn accrues_by(&self, group: u32) -> &DepositProduct {
        let product = self.version(group);
        if product.terms.term.is_some() {
            return product;
        }
        self.product(product.id).map_or(product, |(_, newest)| newest)
    }

    /// In which sums a deposit is at the end of a day.
    pub(crate) fn sums_of(&self, at: u32, today: Day) -> SumsKey {
        let (group, opened_on) = (self.group_of(at), self.record(at).opened_on);
        let has_first_rates = self.accrues_by(group).terms.has_first_rates(day(opened_on), today);
        (group, if has_first_rates { opened_on } else { USUAL })
    }

    /// The terms by which the deposits of a key accrue.
    pub(crate) fn sums_accrue_by(&self, (group, opened_on): SumsKey) -> Cow<'_, DepositTerms> {
        let terms = &self.accrues_by(group).terms;
        if opened_on == USUAL { Cow::Borrowed(terms) } else { terms.since_opening(day(opened_on)) }
    }

    /// To ask for the terms of many deposits, one after the other.
    pub(crate) fn last_terms(&self) -> LastTerms<'_> {
        LastTerms { deposits: self, last: None }
    }

    /// The terms by which one deposit has accrued since its opening.
    pub(crate) fn has_accrued_by(&self, at: u32) -> Cow<'_, DepositTerms> {
        self.accrues_by(self.group_of(at)).terms.since_opening(day(self.record(at).opened_on))
    }

    /// Has deposits enter anew whose first months are over on a day.
    pub(crate) fn end_first_months(&mut self, today: Day) {
        let is_over = |(group, opened_on): &SumsKey| {
            *opened_on != USUAL && !self.accrues_by(*group).terms.has_first_rates(day(*opened_on), today)
        };
        let over: Vec<SumsKey> = self.accruals.groups.keys().filter(|key| is_over(key)).copied().collect();
        for key in over {
            for at in self.accruals.groups.remove(&key).map(|sums| sums.members).unwrap_or_default() {
                let is_there = self.accruals.is_counted(at) && self.record(at).opened_on == key.1;
                if is_there && self.group_of(at) == key.0 {
                    self.accruals.count(at, false);
                    self.accruals.enter(at);
                }
            }
        }
    }

    /// The first day whose interest is still to be posted.
    pub(crate) fn accrues_from(&self, at: u32) -> Day {
        let record = self.record(at);
        let terms = &self.version(record.version).terms;
        let from = day(record.from);
        if terms.term.is_none() || record.from <= record.opened_on {
            return from;
        }
        Accruing { terms }.goes_on_from(from.plus_days(-1).unwrap_or(from))
    }

    /// Whether a deposit earns on a day.
    pub(crate) fn earns_on(&self, at: u32, today: Day) -> bool {
        self.record(at).is_open() && self.matures_on(at).is_none_or(|matures_on| today < matures_on)
    }

    /// Has all deposits of a group enter anew.
    pub(crate) fn recount(&mut self, group: u32) {
        let places = (0..u32::try_from(self.records.len()).unwrap_or(u32::MAX))
            .filter(|at| self.accruals.is_counted(*at));
        let places: Vec<u32> = places.filter(|at| self.group_of(*at) == group).collect();
        for at in places {
            self.accruals.count(at, false);
            self.accruals.enter(at);
        }
        self.accruals.groups.retain(|(other, _), _| *other != group);
    }

    /// Before a version of a product comes into force: whether its savings have to be counted anew.
    pub(crate) fn accrue_by(&mut self, product: &DepositProduct, today: Day) {
        let Some((_, known)) = self.product(product.id) else { return };
        if !(Accruing { terms: &known.terms }).goes_on_as(&product.terms, today) {
            let group = self.savings_of(product.id);
            self.recount(group);
        }
    }
}
