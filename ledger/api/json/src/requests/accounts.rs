//! The requests of operations on deposits, restrictions and accounting periods, and the fields of operations on
//! agreements in the change feed.

use super::collections::write_collection_command;
use super::microfinance::write_microfinance_fields;
use super::receivables::write_receivable_command;
use super::{BankWide, OnAccount, Operation, Request};
use crate::FieldError;
use crate::command_fields::CommandFields;
use crate::exchange::{ExchangeRateResponse, parse_margin};
use crate::values::{Date, Id, List, Money, Named, SignedMoney, text_field};
use data_encoding::HEXLOWER;
use fen_book::agreement::command::{AgreementAction, AgreementOperation, Correction, PositionValuation};
use fen_book::customer::{CustomerRecord, CustomerState};
use fen_book::deposit::sweep::Sweep;
use fen_book::exchange::{ExchangeRate, RATE_DECIMALS};
use fen_book::restriction::register::PARTIES_MAX;
use fen_book::restriction::rule::{PAYEES_MAX, SpendingRule};
use fen_book::{Amount, BusinessDate, LedgerCode};
use schemars::JsonSchema;
use serde::Deserialize;

/// `effective_on` is the business date, or sets the first one if the bank has none yet.
#[derive(Deserialize, JsonSchema)]
pub(super) struct OpenDeposit {
    /// The product.
    product_id: Id,
    /// Whether a term deposit renews at maturity.
    renews: Option<bool>,
}

impl Request<OnAccount> for OpenDeposit {
    fn build(self, account: OnAccount) -> Result<Operation, FieldError> {
        let renews = self.renews.unwrap_or_default();
        Ok(account.with(AgreementAction::OpenDeposit { product_id: self.product_id.0, renews }))
    }
}

#[derive(Deserialize, JsonSchema)]
pub(super) struct CloseDeposit {}

impl Request<OnAccount> for CloseDeposit {
    fn build(self, account: OnAccount) -> Result<Operation, FieldError> {
        Ok(account.with(AgreementAction::CloseDeposit))
    }
}

/// `value_on` is the new value date; see docs/deposits.md for `interest` and `tax`.
#[derive(Deserialize, JsonSchema)]
pub(super) struct ValueTransfer {
    transfer_id: Id,
    /// The new value date.
    value_on: Date,
    /// The correction to posted interest.
    interest: Option<SignedMoney>,
    /// The correction to withheld tax.
    tax: Option<SignedMoney>,
}

impl Request<OnAccount> for ValueTransfer {
    fn build(self, account: OnAccount) -> Result<Operation, FieldError> {
        let correction = (self.interest.is_some() || self.tax.is_some()).then(|| Correction {
            interest: self.interest.map_or(0, |interest| interest.0),
            tax: self.tax.map_or(0, |tax| tax.0),
        });
        let (transfer_id, value_on) = (self.transfer_id.into(), self.value_on.0);
        Ok(account.with(AgreementAction::ValueTransfer { transfer_id, value_on, correction }))
    }
}

#[derive(Deserialize, JsonSchema)]
pub(super) struct SetSweep {
    /// Another account of the same customer.
    to: Id,
    /// Funds above this balance are swept.
    ceiling: Option<Money>,
    /// The balance is topped up to this amount.
    floor: Option<Money>,
}

impl Request<OnAccount> for SetSweep {
    fn build(self, account: OnAccount) -> Result<Operation, FieldError> {
        let [ceiling, floor] = [self.ceiling, self.floor].map(|bound| bound.map(|bound| bound.0));
        Ok(account.with(AgreementAction::SetSweep(Sweep { to: self.to.into(), ceiling, floor })))
    }
}

#[derive(Deserialize, JsonSchema)]
pub(super) struct EndSweep {}

impl Request<OnAccount> for EndSweep {
    fn build(self, account: OnAccount) -> Result<Operation, FieldError> {
        Ok(account.with(AgreementAction::EndSweep))
    }
}

#[derive(Deserialize, JsonSchema)]
pub(super) struct ReactivateDeposit {}

impl Request<OnAccount> for ReactivateDeposit {
    fn build(self, account: OnAccount) -> Result<Operation, FieldError> {
        Ok(account.with(AgreementAction::Reactivate))
    }
}

#[derive(Deserialize, JsonSchema)]
pub(super) struct SetRule {
    /// The permitted payees.
    payees: Option<List<Id, PAYEES_MAX>>,
    /// The account codes of permitted payees.
    payee_codes: Option<List<u16, PAYEES_MAX>>,
    /// The first day on which payments are allowed.
    from: Option<Date>,
    /// The last such day.
    until: Option<Date>,
    /// The maximum amount of one payment.
    payment_max: Option<Money>,
    /// The maximum payments per day.
    day_max: Option<Money>,
    /// The maximum total.
    total_max: Option<Money>,
    /// The maximum number of payments.
    payments_max: Option<u32>,
    /// The account that receives the remainder after `until`.
    rest_to: Option<Id>,
}

impl Request<OnAccount> for SetRule {
    fn build(self, account: OnAccount) -> Result<Operation, FieldError> {
        Ok(account.with(AgreementAction::SetRule(Box::new(SpendingRule {
            payees: self.payees.map_or_default(List::into_vec),
            payee_codes: self.payee_codes.map_or_default(List::into_vec),
            from: self.from.map(|day| day.0),
            until: self.until.map(|day| day.0),
            payment_max: self.payment_max.map(|max| max.0),
            day_max: self.day_max.map(|max| max.0),
            total_max: self.total_max.map(|max| max.0),
            payments_max: self.payments_max,
            rest_to: self.rest_to.map(Into::into),
        }))))
    }
}

#[derive(Deserialize, JsonSchema)]
pub(super) struct EndRule {}

impl Request<OnAccount> for EndRule {
    fn build(self, account: OnAccount) -> Result<Operation, FieldError> {
        Ok(account.with(AgreementAction::EndRule))
    }
}

/// Without an amount, the entire balance is held.
#[derive(Deserialize, JsonSchema)]
pub(super) struct Hold {
    /// The bank's reference, such as a court order.
    reference: Id,
    /// Must be greater than 0; omit it to hold the entire balance.
    amount: Option<Money>,
    /// The parties that must all agree to the release.
    released_by: Option<List<Id, PARTIES_MAX>>,
}

impl Request<OnAccount> for Hold {
    fn build(self, account: OnAccount) -> Result<Operation, FieldError> {
        let amount = self.amount.map_or(Amount::MAX, |amount| amount.0);
        if amount.is_zero() {
            return Err(FieldError::new("amount", "must be greater than 0"));
        }
        let released_by = self.released_by.map_or_default(List::into_vec);
        Ok(account.with(AgreementAction::Hold { reference: self.reference.0, amount, released_by }))
    }
}

#[derive(Deserialize, JsonSchema)]
pub(super) struct Release {
    /// The bank's reference, such as a court order.
    reference: Id,
    /// The amount that stays held; defaults to 0.
    left: Option<Money>,
    /// The party that agrees to the release.
    by: Option<Id>,
}

impl Request<OnAccount> for Release {
    fn build(self, account: OnAccount) -> Result<Operation, FieldError> {
        let (left, by) = (self.left.unwrap_or_default().0, self.by.map(Into::into));
        Ok(account.with(AgreementAction::Release { reference: self.reference.0, left, by }))
    }
}

/// Send it once for each account of the customer.
#[derive(Deserialize, JsonSchema)]
pub(super) struct SetCustomer {
    state: Option<Named<CustomerState>>,
    /// The level of identity verification.
    level: Option<u8>,
    /// The currency, as an ISO 4217 numeric code.
    ledger: Option<u32>,
    /// The maximum payments per day.
    day_max: Option<Money>,
    /// The maximum payments per year.
    year_max: Option<Money>,
    /// The maximum total balance.
    balance_max: Option<Money>,
    /// The maximum total debt.
    owed_max: Option<Money>,
    /// Whether the customer consents to data sharing.
    shares_facts: Option<bool>,
    /// The bank's reference, such as a court order.
    reference: Option<Id>,
}

impl Request<OnAccount> for SetCustomer {
    fn build(self, account: OnAccount) -> Result<Operation, FieldError> {
        let ledger = LedgerCode::new(self.ledger.unwrap_or_default());
        let limits = [self.day_max, self.year_max, self.balance_max, self.owed_max];
        if ledger.is_zero() && limits.iter().any(Option::is_some) {
            return Err(FieldError::new("ledger", "is missing; limits need a currency, such as 156 for CNY"));
        }
        let [day_max, year_max, balance_max, owed_max] = limits.map(|limit| limit.map(|limit| limit.0));
        Ok(account.with(AgreementAction::SetCustomer(Box::new(CustomerRecord {
            state: self.state.map_or(CustomerState::Active, |state| state.0),
            level: self.level.unwrap_or_default(),
            ledger,
            day_max,
            year_max,
            balance_max,
            owed_max,
            shares_facts: self.shares_facts.unwrap_or_default(),
            reference: self.reference.unwrap_or_default().0,
        }))))
    }
}

#[derive(Deserialize, JsonSchema)]
pub(super) struct ClosePeriod {
    /// The last day of the period.
    through: Date,
}

impl Request<BankWide> for ClosePeriod {
    fn build(self, bank: BankWide) -> Result<Operation, FieldError> {
        let (through, valuation) = (self.through.0, PositionValuation::Unchecked);
        Ok(bank.with(AgreementAction::ClosePeriod { through, valuation }))
    }
}

#[derive(Deserialize, JsonSchema)]
pub(super) struct ReopenPeriod {
    /// The first day to reopen.
    from: Date,
}

impl Request<BankWide> for ReopenPeriod {
    fn build(self, bank: BankWide) -> Result<Operation, FieldError> {
        Ok(bank.with(AgreementAction::ReopenPeriod { from: self.from.0 }))
    }
}

struct Price(u128);
text_field!(Price, "decimal", "a string such as \"7.1054\"", |text| {
    let price = fen_terms::Money::parse(text, RATE_DECIMALS).map(fen_terms::Money::get);
    price.ok_or_else(|| format!("'{text}' is not a number with at most {RATE_DECIMALS} decimal places"))
});

struct Margin(u32);
text_field!(Margin, "decimal", "a string such as \"0.5\"", |text| {
    parse_margin(text)
        .ok_or_else(|| format!("'{text}' is not a percentage below 100 with at most four decimal places"))
});

#[derive(Deserialize, JsonSchema)]
pub(super) struct SetExchangeRate {
    /// The currency, as an ISO 4217 numeric code.
    ledger: u32,
    /// The bank's base currency, which is the same for all rates.
    base_ledger: u32,
    /// The first day on which the rate applies.
    from: Date,
    /// The price of `per` units in the base currency.
    rate: Price,
    /// Defaults to 1.
    per: Option<u32>,
    /// The part of what a customer pays that the bank keeps, in per cent; defaults to 0.
    margin: Option<Margin>,
}

impl Request<BankWide> for SetExchangeRate {
    fn build(self, bank: BankWide) -> Result<Operation, FieldError> {
        let rate = ExchangeRate {
            ledger: self.ledger.into(),
            base_ledger: self.base_ledger.into(),
            price: self.rate.0,
            units: self.per.unwrap_or(1).into(),
            margin_ppm: self.margin.map_or(0, |margin| margin.0),
        };
        Ok(bank.with(AgreementAction::SetExchangeRate { from: self.from.0, rate }))
    }
}

/// Appends the fields of an applied operation for the change feed.
pub(crate) fn write_agreement_fields(out: &mut CommandFields, order: &AgreementOperation, day: BusinessDate) {
    if let AgreementAction::Receivable(receivable) = &order.act {
        write_receivable_command(out, order.act.operation(), order.account_id, receivable);
        out.date("effective_on", day);
        return;
    }
    let op = order.act.operation().name();
    out.text("op", op).text("account_id", order.account_id);
    match &order.act {
        AgreementAction::OpenDeposit { product_id, .. } => _ = out.text("product_id", product_id),
        AgreementAction::Hold { reference, .. } => _ = out.text("reference", reference),
        AgreementAction::Release { reference, left: remaining, by } => {
            out.text("reference", reference).text("left", remaining);
            if let Some(by) = by {
                out.text("by", by);
            }
        }
        AgreementAction::Decide(decision) => {
            out.text("id", decision.id).text("decision", decision.outcome.name());
            out.text("score", decision.score).text("hash", HEXLOWER.encode(&decision.hash));
        }
        AgreementAction::WithdrawConsent { consent } => _ = out.text("consent", consent),
        AgreementAction::ValueTransfer { transfer_id, value_on, correction } => {
            out.text("transfer_id", transfer_id).text("value_on", value_on);
            if let Some(correction) = correction {
                out.text("interest", correction.interest).text("tax", correction.tax);
            }
        }
        AgreementAction::SetCustomer(record) => {
            out.text("state", record.state).text("reference", record.reference);
        }
        AgreementAction::SetSweep(sweep) => {
            out.text("to", sweep.to);
            for (name, amount) in [("ceiling", sweep.ceiling), ("floor", sweep.floor)] {
                if let Some(amount) = amount {
                    out.text(name, amount);
                }
            }
        }
        AgreementAction::Microfinance(action) => write_microfinance_fields(out, action),
        AgreementAction::ClosePeriod { through, .. } => _ = out.text("through", through),
        AgreementAction::ReopenPeriod { from } => _ = out.text("from", from),
        AgreementAction::SetExchangeRate { from, rate } => {
            let ExchangeRateResponse { ledger, base_ledger, rate, per, margin, .. } =
                (&(*from, *rate)).into();
            out.value("ledger", ledger).value("base_ledger", base_ledger).text("from", from);
            out.text("rate", rate).text("per", per).text("margin", margin);
        }
        AgreementAction::Collections(order) => write_collection_command(out, order),
        AgreementAction::CloseDeposit
        | AgreementAction::SetRule(_)
        | AgreementAction::EndRule
        | AgreementAction::EndSweep
        | AgreementAction::Reactivate
        | AgreementAction::Receivable(_) => {}
    }
    out.date("effective_on", day);
}
