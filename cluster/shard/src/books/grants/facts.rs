//! Reads the facts that authorisation needs from a shard's ledger: the currency, product and amount of an event, and
//! whether a change relaxes a customer's restrictions.

use super::{ShardLedger, rule_changes};
use crate::command_subjects::{
    AuthorisationFacts, BankAccount, LedgerAndProduct, LoanEventDetails, ReservationDetails,
    amount_of_loan_event, classify_loan_event, owning_customer_id,
};
use fen_access::Principal;
use fen_access::day_sums::DailyTotalKind;
use fen_book::clearing::{Step, step_id};
use fen_book::customer::CustomerRecord;
use fen_book::loan::order::{LoanAction, LoanOperation, PaymentDirection};
use fen_book::pendings::Pending;
use fen_book::restriction::rule::SpendingRule;
use fen_book::{AccountId, Amount, LedgerCode, LoanNumber, ProductNumber, TransferId};
use std::collections::BTreeMap;

/// A shard's ledger at a time of the leader's clock, which determines the day until there is a business date.
pub(crate) struct LedgerFacts<'a> {
    ledger: &'a ShardLedger,
    now_ns: u64,
}

impl LedgerFacts<'_> {
    /// Returns the details that a gateway needs to authorise loan events, as far as this shard knows them.
    pub(crate) fn loan_event_details(&self, orders: &[LoanOperation]) -> Vec<LoanEventDetails> {
        let details = |order: &LoanOperation| {
            let (ledger, product) = self.loan_ledger_and_product(order, classify_loan_event(&order.act).1);
            let amount = amount_of_loan_event(order, self).get();
            let payment = self.ledger.storage.book().requested_loan_payment(order);
            let account = payment.map(|payment| payment.account.to_string());
            LoanEventDetails { ledger, account, product: product.to_string(), amount: amount.to_string() }
        };
        orders.iter().map(details).collect()
    }

    /// Returns the details of the given pending transfers that are open on this shard.
    pub(crate) fn reservation_details(&self, pendings: &[TransferId]) -> Vec<Option<ReservationDetails>> {
        pendings.iter().map(|pending| ReservationDetails::look_up_open_reservation(*pending, self)).collect()
    }
}

impl ShardLedger {
    /// Returns the facts for a command that the leader proposes at this time.
    pub(crate) fn facts_at(&self, now_ns: u64) -> LedgerFacts<'_> {
        LedgerFacts { ledger: self, now_ns }
    }

    pub(super) fn customer_record_of_account(&self, account: AccountId) -> Option<CustomerRecord> {
        let (_, customer) = self.storage.book().restrictions_and_customer(account)?;
        customer.map(|customer| customer.record)
    }
}

/// Returns the currency and amount of an open pending transfer.
fn reserved_amount(open: &Pending) -> (LedgerCode, Amount) {
    (open.transfer.ledger, open.transfer.amount)
}

impl AuthorisationFacts for LedgerFacts<'_> {
    fn loan_ledger_and_product(
        &self,
        order: &LoanOperation,
        specified_product: ProductNumber,
    ) -> LedgerAndProduct {
        if specified_product != ProductNumber::ZERO {
            return (self.ledger_of_product(specified_product), specified_product);
        }
        let event = || self.ledger.storage.book().applied_loan_operation(order.act.referenced_event_id()?);
        let loan_id = if order.loan_id.is_zero() {
            event().map_or(0, |(event, _)| event.loan_id.get())
        } else {
            order.loan_id.get()
        };
        let product_id = self.product_of_loan(LoanNumber(loan_id));
        (self.ledger_of_product(product_id), product_id)
    }

    fn ledger_of_product(&self, product_id: ProductNumber) -> u32 {
        self.ledger.storage.book().loans().product(product_id).map_or(0, |product| product.ledger.get())
    }

    fn product_of_loan(&self, loan_id: LoanNumber) -> ProductNumber {
        let (loans, accounts) = (self.ledger.storage.book().loans(), self.ledger.storage.book().accounts());
        // A takings loan is not in the loan register.
        let of_takings = || self.ledger.storage.book().loan_view(loan_id).map(|loan| loan.product_id);
        let product_id =
            loans.loan(loan_id, accounts).map(|loan| loans.product_of(&loan).number()).or_else(of_takings);
        product_id.filter(|id| loans.product(*id).is_some()).unwrap_or(ProductNumber::ZERO)
    }

    fn amount_moved_by(&self, order: &LoanOperation) -> Amount {
        let book = self.ledger.storage.book();
        let counts_changes = book.behaviour().counts_loan_changes_towards_limits();
        let view_of = |loan| counts_changes.then(|| book.loan_view(loan)).flatten();
        if matches!(order.act, LoanAction::Reschedule(_)) {
            let owed = view_of(order.loan_id)
                .map(|view| view.owed_today.total().clamp_to_non_negative().to_amount());
            return owed.unwrap_or_default();
        }
        let id = order.act.referenced_event_id().unwrap_or(order.id);
        if let Some((event, _)) = book.applied_loan_operation(id) {
            // The amount of a waiver or write-off is the amount that it forgave. For any other event without an
            // amount, it is the amount owed.
            let by_effect = || {
                let view = view_of(event.loan_id)?;
                let forgiven = view.event_amount(id).filter(|amount| !amount.is_zero());
                Some(forgiven.unwrap_or_else(|| view.owed_today.total().clamp_to_non_negative().to_amount()))
            };
            return event.act.amount().or_else(by_effect).unwrap_or_default();
        }
        let Some(view) = book.loan_view(order.loan_id) else { return Amount::ZERO };
        let through = view.as_of.number().max(order.effective_on.get());
        let due = view.rows.iter().filter(|row| row.due_on.number() <= through);
        due.map(|row| row.outstanding().total().clamp_to_non_negative().to_amount())
            .fold(Amount::ZERO, |sum, row| sum.checked_add(row).unwrap_or(Amount::MAX))
    }

    fn ledger_of(&self, account: AccountId) -> LedgerCode {
        let accounts = self.ledger.storage.book().accounts();
        accounts.slot_of(account).map_or_else(LedgerCode::default, |slot| accounts.get(slot).ledger)
    }

    fn bank_account(&self, account: AccountId) -> Option<BankAccount> {
        let accounts = self.ledger.storage.book().accounts();
        BankAccount::of(accounts.get(accounts.slot_of(account)?))
    }

    fn reservation_payers(&self, pending: TransferId, whole_chain: bool) -> Vec<AccountId> {
        let pendings = self.ledger.storage.book().pendings();
        let Some(open) = pendings.get(pending).or_else(|| pendings.get(step_id(pending, Step::Hold))) else {
            return Vec::new();
        };
        let chain = whole_chain.then(|| pendings.in_linked_chain(open.chain)).into_iter().flatten();
        chain.chain([open]).map(|member| member.transfer.debit_account_id).collect()
    }

    fn reservation(&self, pending: TransferId) -> (LedgerCode, Amount) {
        let pendings = self.ledger.storage.book().pendings();
        let open = pendings.get(pending).or_else(|| pendings.get(step_id(pending, Step::Hold)));
        open.map_or_else(Default::default, reserved_amount)
    }

    fn linked_reservation_totals(&self, pending: TransferId) -> Vec<(LedgerCode, Amount)> {
        let pendings = self.ledger.storage.book().pendings();
        let Some(open) = pendings.get(pending) else { return vec![self.reservation(pending)] };
        let mut sums: BTreeMap<LedgerCode, Amount> = BTreeMap::new();
        for (ledger, amount) in pendings.in_linked_chain(open.chain).map(reserved_amount) {
            let sum = sums.entry(ledger).or_default();
            *sum = sum.checked_add(amount).unwrap_or(Amount::MAX);
        }
        sums.into_iter().collect()
    }

    fn currencies_of_changed_limits(&self, account: AccountId, record: &CustomerRecord) -> Vec<LedgerCode> {
        let existing = self.ledger.customer_record_of_account(account);
        let limits = |record: &CustomerRecord| (record.ledger, customer_limit_amounts(record));
        let is_limited =
            |record: &&CustomerRecord| customer_limit_amounts(record).iter().any(Option::is_some);
        if existing.as_ref().map(limits) == Some(limits(record)) {
            return Vec::new();
        }
        existing.iter().chain([record]).filter(is_limited).map(|record| record.ledger).collect()
    }

    fn relaxes_restrictions(&self, account: AccountId, record: &CustomerRecord) -> bool {
        self.ledger
            .customer_record_of_account(account)
            .is_some_and(|existing| relaxes_customer_restrictions(&existing, record))
            && !self.ledger.access_grants.has_teller_set_limits(owning_customer_id(account))
    }

    fn relaxes_rule(&self, account: AccountId, rule: &SpendingRule) -> bool {
        let today = self.ledger.day_for_daily_totals(self.now_ns);
        let current = self.ledger.storage.book().restrictions_and_customer(account);
        current.is_some_and(|(current, _)| rule_changes::relaxes_spending_rule(&current, rule, today))
    }

    fn funds_free_of_holds(&self, account: AccountId) -> Option<u128> {
        let book = self.ledger.storage.book();
        let (restrictions, _) =
            book.restrictions_and_customer(account).filter(|(agreed, _)| !agreed.holds.is_empty())?;
        let held = restrictions.holds.values().map(|hold| hold.amount.get()).fold(0, u128::saturating_add);
        let account = book.account(account)?;
        let debits = account.debits_posted.get().saturating_add(account.debits_pending.get());
        Some(account.credits_posted.get().saturating_sub(debits).saturating_sub(held))
    }

    fn debit_of_payout_reversal(&self, order: &LoanOperation) -> Option<(AccountId, Amount)> {
        let LoanAction::Reverse { event_id } = order.act else { return None };
        let (loans, accounts) = (self.ledger.storage.book().loans(), self.ledger.storage.book().accounts());
        let (event, _) = loans.applied_operation(event_id, accounts)?;
        if event.act.payment_direction() != Some(PaymentDirection::PaidOut) {
            return None;
        }
        let own_account = || loans.loan(event.loan_id, accounts).map(|loan| loan.account_id);
        let account =
            event.act.payment_account().filter(|account| !account.is_zero()).or_else(own_account)?;
        Some((account, event.act.amount()?))
    }

    fn daily_limit_usage(&self, principal: &Principal, ledger: u32, kind: DailyTotalKind) -> u128 {
        let day = self.ledger.day_for_daily_totals(self.now_ns);
        self.ledger.access_grants.unapproved_daily_totals().total_for(
            self.ledger.access_grants.resolve_person_alias(principal),
            day,
            ledger,
            kind,
        )
    }
}

/// Returns whether the later record allows the customer something that the earlier one forbids.
fn relaxes_customer_restrictions(earlier: &CustomerRecord, later: &CustomerRecord) -> bool {
    let is_raised = |(before, after): (Option<Amount>, Option<Amount>)| {
        before
            .is_some_and(|before| after.is_none_or(|after| after > before || earlier.ledger != later.ledger))
    };
    later.state.number() < earlier.state.number()
        || customer_limit_amounts(earlier).into_iter().zip(customer_limit_amounts(later)).any(is_raised)
}

fn customer_limit_amounts(record: &CustomerRecord) -> [Option<Amount>; 4] {
    [record.day_max, record.year_max, record.balance_max, record.owed_max]
}
