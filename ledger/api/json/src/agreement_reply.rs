//! Response types for account agreements: deposits, spending rules, holds and customer limits.

use crate::deposit_terms::terms_to_json;
use crate::responses::{MinorUnits, ToResponse as _, responses};
use fen_book::customer::{Customer, CustomerRecord};
use fen_book::deposit::product::DepositProduct;
use fen_book::deposit::sweep::Sweep;
use fen_book::deposit::view::DepositView;
use fen_book::restriction::register::AccountRestrictions;
use fen_book::restriction::rule::SpendingRule;
use fen_book::{AccountId, Book, LedgerCode, TransferId};
use fen_deposits::DepositTerms;
use fen_terms::{Currency, Day};
use serde_json::Value;

responses! {
    /// An end-of-day sweep to and from another deposit.
    struct SweepView of |sweep: &Sweep| {
        to: String as id,
        ceiling: Option<MinorUnits<u128>>,
        floor: Option<MinorUnits<u128>>,
    }

    /// A transfer whose value date differs from its booking date.
    struct ValueDateView of |value_date: &(TransferId, Day)| {
        transfer_id: String as id = value_date.0.to_string(),
        value_on: String as date = value_date.1.to_string(),
    }

    /// An account's current or most recent deposit, as of the business date.
    struct DepositResponse of |deposit: &DepositView| {
        account_id: String as id,
        product_id: String as id,
        product_version: u32,
        opened_on: String as date,
        matures_on: Option<String> as date,
        closed_on: Option<String> as date,
        renews: bool,
        /// The balance that earns interest today. A negative value is an overdraft.
        earning: MinorUnits,
        /// Interest posted since the deposit was opened, before tax.
        interest: MinorUnits,
        tax: MinorUnits,
        /// Interest accrued up to today but not yet posted.
        accrued: MinorUnits,
        dormant_since: Option<String> as date,
        sweep: Option<SweepView>,
        /// Whether the sweep moves no money, because a shard split has separated its two accounts.
        sweep_suspended: bool [default, skip_serializing_if = "std::ops::Not::not"] = false,
        /// The interest terms, with the field names of `fen interest`.
        terms: Value as object [default] = deposit_terms_json(deposit.ledger, &deposit.terms),
        /// For savings whose product has several versions, terms that give each period since the opening the rates
        /// of its version. Absent if those versions differ in more than their rates.
        terms_since_opening: Option<Value> as object [default, skip_serializing_if = "Option::is_none"] =
            deposit.terms_since_opening.as_ref().map(|terms| deposit_terms_json(deposit.ledger, terms)),
        value_dates: Vec<ValueDateView> [default],
        next_posting_on: Option<String> as date,
    }

    /// The current version of a deposit product.
    struct DepositProductResponse of |versioned: &(u32, &DepositProduct)| {
        product_id: String as id = versioned.1.id.to_string(),
        version: u32 = versioned.0,
        /// The currency, as an ISO 4217 numeric code.
        ledger: u32 = versioned.1.ledger.get(),
        /// The interest terms of its accounts, with the field names of `fen interest`.
        terms: Value as object = deposit_terms_json(versioned.1.ledger, &versioned.1.terms),
    }

    /// An account's spending rule, and the amount spent under it.
    struct RuleResponse of |rule: &SpendingRule| {
        payees: Vec<String> as id,
        payee_codes: Vec<u16>,
        from: Option<String> as date [skip_serializing_if = "Option::is_none"],
        until: Option<String> as date [skip_serializing_if = "Option::is_none"],
        payment_max: Option<MinorUnits<u128>> [skip_serializing_if = "Option::is_none"],
        day_max: Option<MinorUnits<u128>> [skip_serializing_if = "Option::is_none"],
        total_max: Option<MinorUnits<u128>> [skip_serializing_if = "Option::is_none"],
        payments_max: Option<u32> [skip_serializing_if = "Option::is_none"],
        rest_to: Option<String> as id [skip_serializing_if = "Option::is_none"],
        spent: MinorUnits<u128> = MinorUnits(0),
        payments: u32 = 0,
    }

    /// A hold on an account's funds.
    struct HoldResponse {
        /// The reference used to release the hold.
        reference: String as id,
        /// The amount in minor units, or `max` for all funds.
        amount: String as money_or_max,
        /// The parties that must still approve the release.
        waits_for: Vec<String> as id [default, skip_serializing_if = "Vec::is_empty"],
    }

    /// A customer's limits across all of their accounts, and the amounts they have paid.
    struct CustomerResponse of |record: &CustomerRecord| {
        state: String as CustomerState,
        level: u8,
        /// The currency of the limits, or 0 if there are none.
        ledger: u32,
        day_max: Option<MinorUnits<u128>> [skip_serializing_if = "Option::is_none"],
        year_max: Option<MinorUnits<u128>> [skip_serializing_if = "Option::is_none"],
        balance_max: Option<MinorUnits<u128>> [skip_serializing_if = "Option::is_none"],
        owed_max: Option<MinorUnits<u128>> [skip_serializing_if = "Option::is_none"],
        paid_today: MinorUnits<u128> = MinorUnits(0),
        paid_this_year: MinorUnits<u128> = MinorUnits(0),
        shares_facts: bool,
        reference: String as id,
    }

    /// The agreements on an account, apart from its balance.
    struct AgreementsResponse {
        account_id: String as id,
        /// The spending rule. Without one, spending is unrestricted and is not reported.
        rule: Option<RuleResponse> [flatten],
        /// The holds, ordered by reference.
        holds: Vec<HoldResponse>,
        customer: Option<CustomerResponse> [skip_serializing_if = "Option::is_none"],
    }
}

impl DepositResponse {
    /// Returns an account's current or most recent deposit, or `None` if it never had one.
    pub fn for_account(book: &Book, account_id: AccountId) -> Option<Self> {
        let deposit = Self::from(&book.deposit(account_id)?);
        Some(Self { sweep_suspended: book.is_sweep_suspended(account_id), ..deposit })
    }
}

impl HoldResponse {
    /// Returns the amount in minor units, or `None` if all funds are held.
    pub fn held_minor_units(&self) -> Option<u128> {
        self.amount.parse().ok()
    }
}

/// Serializes terms with the field names of `fen interest`. Returns null if the ledger code is not a
/// currency.
fn deposit_terms_json(ledger: LedgerCode, terms: &DepositTerms) -> Value {
    Currency::from_number(ledger.get()).map_or(Value::Null, |currency| terms_to_json(terms, currency))
}

fn rule_response(rule: &SpendingRule, state: &AccountRestrictions) -> RuleResponse {
    RuleResponse { spent: MinorUnits(state.spent), payments: state.payments, ..rule.to_response() }
}

fn customer_response(customer: &Customer, today: Day) -> CustomerResponse {
    let (spent_today, spent_this_year) = customer.spent_on(today);
    CustomerResponse {
        paid_today: MinorUnits(spent_today),
        paid_this_year: MinorUnits(spent_this_year),
        ..customer.record.to_response()
    }
}

impl AgreementsResponse {
    /// Returns the agreements on an account, or `None` if it has none.
    pub fn for_account(book: &Book, account_id: AccountId) -> Option<Self> {
        let (state, customer_entry) = book.restrictions_and_customer(account_id)?;
        // If no business day has ever been closed, use the calendar date.
        let loans = book.loans();
        let today = loans.business_date().unwrap_or_else(|| loans.days().day_of(book.clock()));
        let today = today.day();
        let holds = state.holds.iter().map(|(reference, hold)| HoldResponse {
            reference: reference.to_string(),
            amount: if hold.amount.is_max() { "max".to_owned() } else { hold.amount.to_string() },
            waits_for: hold.missing_approvers().map(|party| party.to_string()).collect(),
        });
        Some(Self {
            account_id: account_id.to_string(),
            holds: holds.collect(),
            rule: state.rule.as_ref().map(|rule| rule_response(rule, &state)),
            customer: customer_entry
                .map(|customer_entry| customer_response(&customer_entry, today.unwrap_or(Day::MIN))),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rules_and_holds_round_trip() {
        for text in [
            r#"{"account_id":"2","holds":[{"reference":"5","amount":"max"}]}"#,
            r#"{"account_id":"2","payees":[],"payee_codes":[7],"payment_max":"300","spent":"30","payments":1,"holds":[]}"#,
            r#"{"account_id":"2","holds":[{"reference":"5","amount":"7","waits_for":["1"]}]}"#,
        ] {
            let response: AgreementsResponse = serde_json::from_str(text).unwrap();
            assert_eq!(serde_json::to_string(&response).unwrap(), text);
            assert_eq!(response.rule.is_some(), text.contains("spent"));
        }
    }
}
