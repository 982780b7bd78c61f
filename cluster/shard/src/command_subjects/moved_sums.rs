//! Adds up the amounts of a command's events for comparison with limits. A linked chain counts as one amount.

use super::facts::AuthorisationFacts;
use super::moved::TransferMovedAmount;
use fen_access::Principal;
use fen_access::check::EventAttributes;
use fen_access::day_sums::DailyTotalKind;

/// Running totals of the amounts that events move.
pub(super) struct MovedAmountTotals<'a> {
    authorisation_facts: &'a dyn AuthorisationFacts,
    /// The principal whose daily totals are checked against a limit.
    principal: Option<&'a Principal>,
    daily_total_kind: DailyTotalKind,
    linked_chain_totals: Vec<(u32, u128)>,
    daily_totals: Vec<(u32, u128)>,
    /// The amounts that the principal has reserved today and not yet posted.
    reserved_today: Vec<(u32, u128)>,
}

/// Adds `amount` to a ledger's total and returns the new total.
fn add_to_ledger_total(
    sums: &mut Vec<(u32, u128)>,
    ledger: u32,
    amount: u128,
    initial: impl FnOnce() -> u128,
) -> u128 {
    if let Some((_, sum)) = sums.iter_mut().find(|(entry_ledger, _)| *entry_ledger == ledger) {
        *sum = sum.saturating_add(amount);
        return *sum;
    }
    let sum = initial().saturating_add(amount);
    sums.push((ledger, sum));
    sum
}

impl<'a> MovedAmountTotals<'a> {
    /// Starts from zero. Daily totals of this kind are kept only if a principal is given.
    pub(super) fn new(
        authorisation_facts: &'a dyn AuthorisationFacts,
        principal: Option<&'a Principal>,
        daily_total_kind: DailyTotalKind,
    ) -> Self {
        Self {
            authorisation_facts,
            principal,
            daily_total_kind,
            linked_chain_totals: Vec::new(),
            daily_totals: Vec::new(),
            reserved_today: Vec::new(),
        }
    }

    /// Adds the amount that a transfer moves.
    pub(super) fn add_transfer_amount(
        &mut self,
        moved: &TransferMovedAmount,
        is_linked: bool,
    ) -> EventAttributes {
        let (ledger, facts) = (moved.ledger.get(), self.authorisation_facts);
        let amount = if moved.is_already_authorised { 0 } else { moved.amount };
        let Some(principal) =
            self.principal.filter(|_| moved.daily_total_kind != DailyTotalKind::Paid && moved.amount > 0)
        else {
            return self.add_event_amount(ledger, amount, is_linked);
        };
        let reserves = moved.daily_total_kind == DailyTotalKind::Reserved;
        let newly_reserved = if reserves { moved.amount } else { 0 };
        let own_reserved = add_to_ledger_total(&mut self.reserved_today, ledger, newly_reserved, || {
            facts.daily_limit_usage(principal, ledger, DailyTotalKind::Reserved)
        });
        let own_posted = if reserves { 0 } else { own_reserved.min(moved.amount) };
        for (_, sum) in self.reserved_today.iter_mut().filter(|(entry_ledger, _)| *entry_ledger == ledger) {
            *sum -= own_posted;
        }
        let counted = if moved.counts_toward_daily_total { moved.amount - own_posted } else { 0 };
        self.add_with_daily_total_share(ledger, (amount, counted), is_linked)
    }

    pub(super) fn add_event_amount(&mut self, ledger: u32, amount: u128, is_linked: bool) -> EventAttributes {
        self.add_with_daily_total_share(ledger, (amount, amount), is_linked)
    }

    /// Adds `amount`, of which `counted` goes towards the daily total.
    fn add_with_daily_total_share(
        &mut self,
        ledger: u32,
        (amount, counted): (u128, u128),
        is_linked: bool,
    ) -> EventAttributes {
        let (facts, kind) = (self.authorisation_facts, self.daily_total_kind);
        let chain_total = if amount == 0 {
            0
        } else {
            add_to_ledger_total(&mut self.linked_chain_totals, ledger, amount, || 0)
        };
        let day_total = self.principal.filter(|_| counted > 0).map_or(0, |principal| {
            add_to_ledger_total(&mut self.daily_totals, ledger, counted, || {
                facts.daily_limit_usage(principal, ledger, kind)
            })
        });
        if !is_linked {
            self.linked_chain_totals.clear();
        }
        EventAttributes { ledger, product: 0, amount: chain_total, daily_total: day_total }
    }
}
