//! The requests of loan events, and their fields in the change feed.

mod migration;

pub(super) use migration::MigrateLoan;

use super::{Operation, Request};
use crate::FieldError;
use crate::command_fields::CommandFields;
use crate::loans::LoanEventRequest;
use crate::read::And;
use crate::terms::{LoanTerms, Period};
use crate::values::{BookingDate, Date, Id, Money, MoneyOrDue, Named, Percentage};
use fen_book::loan::allocation::InAdvance;
use fen_book::loan::event::{ChargeKind, WaivedDebtKind};
use fen_book::loan::order::{self, LoanAction, LoanOperation, Merchant, Opening, OriginationData};
use fen_ledger::{LoanNumber, ProductNumber};
use schemars::JsonSchema;
use serde::Deserialize;

/// The fields of every loan event. An omitted id is zero, which the ledger rejects with a status.
#[derive(Deserialize, JsonSchema)]
pub(super) struct LoanEvent {
    /// The idempotency key: a retry with the same id is never applied twice.
    #[schemars(required)]
    id: Option<Id>,
    /// The loan.
    #[schemars(required)]
    loan_id: Option<Id>,
    /// Defaults to the business date.
    effective_on: Option<BookingDate>,
}

impl LoanEvent {
    fn with(self, act: LoanAction) -> Operation {
        Operation::Loan(LoanEventRequest(LoanOperation {
            id: self.id.unwrap_or_default().0,
            loan_id: LoanNumber(self.loan_id.unwrap_or_default().0),
            effective_on: self.effective_on.unwrap_or_default().0,
            act,
        }))
    }
}

/// The fields of an event that undoes an earlier one.
#[derive(Deserialize, JsonSchema)]
pub(super) struct Undoing {
    /// The idempotency key; derived from `event_id` if omitted.
    id: Option<Id>,
    /// The loan; defaults to that of `event_id`.
    loan_id: Option<Id>,
    /// Defaults to the business date.
    effective_on: Option<BookingDate>,
}

impl Undoing {
    /// Without an id, the event gets the bitwise complement of `target`, which makes retries idempotent.
    fn with(self, target: Option<u128>, act: LoanAction) -> Operation {
        let id = self.id.filter(|id| id.0 != 0).or(target.map(|target| Id(!target)));
        LoanEvent { id, loan_id: self.loan_id, effective_on: self.effective_on }.with(act)
    }
}

/// What the bank knew when it granted a loan.
#[derive(Deserialize, JsonSchema)]
pub(super) struct Origination {
    /// The credit decision on which the loan is granted.
    decision: Option<Id>,
    /// The version of the credit model.
    model_version: Option<u32>,
    /// The borrower's credit score.
    score: Option<u32>,
    /// The borrower's region.
    region: Option<u32>,
    first_time_borrower: Option<bool>,
    /// The bank's reference to the collateral.
    collateral: Option<Id>,
}

/// The fields of an event that can open a loan, including the terms that its product leaves open.
type NewLoan = And<LoanEvent, And<Origination, LoanTerms>>;

fn opening(
    And(facts, terms): And<Origination, LoanTerms>,
    own: &Disburse,
) -> Result<Box<Opening>, FieldError> {
    Ok(Box::new(Opening {
        product_id: ProductNumber(own.product_id.unwrap_or_default().0),
        account_id: own.account_id.unwrap_or_default().into(),
        amount: own.amount.0,
        terms: terms.try_into()?,
        facts: OriginationData {
            decision: facts.decision.unwrap_or_default().0,
            model_version: facts.model_version.unwrap_or_default(),
            score: facts.score.unwrap_or_default(),
            region: facts.region.unwrap_or_default(),
            is_first_time_borrower: facts.first_time_borrower.unwrap_or_default(),
            collateral: facts.collateral.unwrap_or_default().0,
        },
        merchant: own.merchant.as_ref().map(LoanMerchant::to_merchant).transpose()?,
    }))
}

#[derive(Deserialize, JsonSchema)]
pub(super) struct OpenLine {
    /// The product.
    #[schemars(required)]
    product_id: Option<Id>,
    /// The borrower's account.
    #[schemars(required)]
    account_id: Option<Id>,
    /// The credit limit.
    amount: Money,
}

impl Request<NewLoan> for OpenLine {
    fn build(self, And(event, details): NewLoan) -> Result<Operation, FieldError> {
        let Self { product_id, account_id, amount } = self;
        Ok(event.with(LoanAction::OpenLine(opening(
            details,
            &Disburse { product_id, account_id, amount, merchant: None },
        )?)))
    }
}

#[derive(Deserialize, JsonSchema)]
pub(super) struct Disburse {
    /// The product; required for a new loan.
    product_id: Option<Id>,
    /// The borrower's account; required for a new loan.
    account_id: Option<Id>,
    amount: Money,
    merchant: Option<LoanMerchant>,
}

/// The payee of a loan that pays for a purchase. The borrower's account receives nothing.
#[derive(Deserialize, JsonSchema)]
struct LoanMerchant {
    account_id: Id,
    /// What the merchant pays for the financing. It is withheld from the payout, and does not change the debt.
    fee: Option<Money>,
    /// The account that receives the fee: one of the bank's that every shard has.
    fee_account_id: Option<Id>,
}

impl LoanMerchant {
    fn to_merchant(&self) -> Result<Merchant, FieldError> {
        let fee = match (self.fee_account_id, self.fee.filter(|fee| !fee.0.is_zero())) {
            (_, None) => None,
            (Some(account), Some(fee)) => Some((account.into(), fee.0)),
            (None, Some(_)) => {
                return Err(FieldError::new("merchant.fee_account_id", "is required with a fee"));
            }
        };
        Ok(Merchant { account_id: self.account_id.into(), fee })
    }
}

impl Request<NewLoan> for Disburse {
    fn build(self, And(event, details): NewLoan) -> Result<Operation, FieldError> {
        Ok(event.with(LoanAction::Disburse(opening(details, &self)?)))
    }
}

/// The amount `due` collects what is due that day, up to the available balance.
#[derive(Deserialize, JsonSchema)]
pub(super) struct Repay {
    /// The paying account; defaults to the borrower's.
    account_id: Option<Id>,
    /// `due` collects what is due that day, up to the available balance.
    amount: MoneyOrDue,
    /// How to allocate an amount that is not due yet; defaults to the product's rule.
    in_advance: Option<Named<InAdvance>>,
}

impl Request<LoanEvent> for Repay {
    fn build(self, event: LoanEvent) -> Result<Operation, FieldError> {
        Ok(event.with(LoanAction::Repay {
            account_id: self.account_id.unwrap_or_default().into(),
            amount: self.amount.0,
            in_advance: self.in_advance.map(|rule| rule.0),
        }))
    }
}

#[derive(Deserialize, JsonSchema)]
pub(super) struct Prepay {
    /// The paying account; defaults to the borrower's.
    account_id: Option<Id>,
    amount: Money,
}

impl Request<LoanEvent> for Prepay {
    fn build(self, event: LoanEvent) -> Result<Operation, FieldError> {
        let account_id = self.account_id.unwrap_or_default().into();
        Ok(event.with(LoanAction::Prepay { account_id, amount: self.amount.0 }))
    }
}

#[derive(Deserialize, JsonSchema)]
pub(super) struct Charge {
    kind: Named<ChargeKind>,
    amount: Money,
    /// Defaults to `effective_on`.
    due_on: Option<Date>,
}

impl Request<LoanEvent> for Charge {
    fn build(self, event: LoanEvent) -> Result<Operation, FieldError> {
        let due_on = self.due_on.map_or(event.effective_on.unwrap_or_default().0, Into::into);
        Ok(event.with(LoanAction::Charge { kind: self.kind.0, amount: self.amount.0, due_on }))
    }
}

/// Either `event_id`, or `id`, `loan_id`, `kind` and `amount`.
#[derive(Deserialize, JsonSchema)]
pub(super) struct Waive {
    /// The charge to waive.
    event_id: Option<Id>,
    kind: Option<Named<ChargeKind>>,
    amount: Option<Money>,
}

impl Request<Undoing> for Waive {
    fn build(self, event: Undoing) -> Result<Operation, FieldError> {
        let event_id = self.event_id.unwrap_or_default().0;
        let forgive = match (self.kind, self.amount) {
            (Some(kind), Some(amount)) => Some((kind.0, amount.0)),
            (Some(_), None) => return Err(FieldError::new("amount", "is missing")),
            (None, _) => None,
        };
        Ok(event.with(forgive.is_none().then_some(event_id), LoanAction::Waive { event_id, forgive }))
    }
}

#[derive(Deserialize, JsonSchema)]
pub(super) struct Reverse {
    /// An earlier event of the loan.
    #[schemars(required)]
    event_id: Option<Id>,
}

impl Request<Undoing> for Reverse {
    fn build(self, event: Undoing) -> Result<Operation, FieldError> {
        let event_id = self.event_id.unwrap_or_default().0;
        Ok(event.with(Some(event_id), LoanAction::Reverse { event_id }))
    }
}

#[derive(Deserialize, JsonSchema)]
pub(super) struct Chargeback {
    /// The receiving account; defaults to the borrower's.
    account_id: Option<Id>,
    amount: Money,
}

impl Request<LoanEvent> for Chargeback {
    fn build(self, event: LoanEvent) -> Result<Operation, FieldError> {
        let account_id = self.account_id.unwrap_or_default().into();
        Ok(event.with(LoanAction::Chargeback { account_id, amount: self.amount.0 }))
    }
}

#[derive(Deserialize, JsonSchema)]
pub(super) struct Refund {
    /// The receiving account; defaults to the borrower's.
    account_id: Option<Id>,
    amount: Money,
}

impl Request<LoanEvent> for Refund {
    fn build(self, event: LoanEvent) -> Result<Operation, FieldError> {
        let account_id = self.account_id.unwrap_or_default().into();
        Ok(event.with(LoanAction::Refund { account_id, amount: self.amount.0 }))
    }
}

/// Either `from` and `to`; or `rate`; or `periods`; or `first_due_on` and `periods`, which restructures the debt.
#[derive(Deserialize, JsonSchema)]
pub(crate) struct Reschedule {
    /// The due date to move; requires `to`.
    from: Option<Date>,
    /// Its new date.
    to: Option<Date>,
    /// The new rate, in percent.
    rate: Option<Percentage>,
    /// The new number of instalments.
    periods: Option<u16>,
    /// With `periods`, restructures the debt from this due date.
    first_due_on: Option<Date>,
    period: Option<Period>,
    /// Spreads the arrears over the remaining instalments.
    reamortise: Option<bool>,
}

impl Reschedule {
    pub(crate) fn into_change(self) -> Result<order::Reschedule, FieldError> {
        Ok(order::Reschedule {
            shift: match (self.from, self.to) {
                (Some(from), Some(to)) => Some((from.into(), to.into())),
                (None, None) => None,
                (Some(_), None) => return Err(FieldError::new("to", "is missing")),
                (None, Some(_)) => return Err(FieldError::new("from", "is missing")),
            },
            rate: self.rate.map(|rate| rate.0),
            periods: self.periods,
            first_due_on: self.first_due_on.map(Into::into),
            period: self.period.map(Into::into),
            is_reamortisation: self.reamortise.unwrap_or_default(),
        })
    }
}

impl Request<LoanEvent> for Reschedule {
    fn build(self, event: LoanEvent) -> Result<Operation, FieldError> {
        Ok(event.with(LoanAction::Reschedule(self.into_change()?)))
    }
}

#[derive(Deserialize, JsonSchema)]
pub(super) struct ChargeOff {}

impl Request<LoanEvent> for ChargeOff {
    fn build(self, event: LoanEvent) -> Result<Operation, FieldError> {
        Ok(event.with(LoanAction::ChargeOff))
    }
}

#[derive(Deserialize, JsonSchema)]
pub(super) struct WriteOff {}

impl Request<LoanEvent> for WriteOff {
    fn build(self, event: LoanEvent) -> Result<Operation, FieldError> {
        Ok(event.with(LoanAction::WriteOff))
    }
}

#[derive(Deserialize, JsonSchema)]
pub(super) struct Recover {
    /// The paying account; defaults to the borrower's.
    account_id: Option<Id>,
    amount: Money,
}

impl Request<LoanEvent> for Recover {
    fn build(self, event: LoanEvent) -> Result<Operation, FieldError> {
        let account_id = self.account_id.unwrap_or_default().into();
        Ok(event.with(LoanAction::Recover { account_id, amount: self.amount.0 }))
    }
}

/// Without a price, the loan is sold at its carrying amount.
#[derive(Deserialize, JsonSchema)]
pub(super) struct SellLoan {
    /// The buyer.
    #[schemars(required)]
    owner: Option<Id>,
    /// The price; defaults to the loan's carrying amount.
    price: Option<Money>,
}

impl Request<LoanEvent> for SellLoan {
    fn build(self, event: LoanEvent) -> Result<Operation, FieldError> {
        let owner = self.owner.unwrap_or_default().0;
        Ok(event.with(match self.price {
            Some(Money(price)) => LoanAction::SellAt { owner, price },
            None => LoanAction::Sell { owner },
        }))
    }
}

/// The kind is `interest` or `principal`.
#[derive(Deserialize, JsonSchema)]
pub(super) struct WaiveDebt {
    /// Billed interest, or principal.
    kind: Named<WaivedDebtKind>,
    amount: Money,
}

impl Request<LoanEvent> for WaiveDebt {
    fn build(self, event: LoanEvent) -> Result<Operation, FieldError> {
        Ok(event.with(LoanAction::WaiveDebt { kind: self.kind.0, amount: self.amount.0 }))
    }
}

#[derive(Deserialize, JsonSchema)]
pub(super) struct SettleLoan {
    /// The paying account; defaults to the borrower's.
    account_id: Option<Id>,
    /// The agreed payment, which may be zero; the rest of the payoff amount is waived.
    amount: Money,
}

impl Request<LoanEvent> for SettleLoan {
    fn build(self, event: LoanEvent) -> Result<Operation, FieldError> {
        let account_id = self.account_id.unwrap_or_default().into();
        Ok(event.with(LoanAction::Settle { account_id, amount: self.amount.0 }))
    }
}

/// Appends the fields of an applied loan event for the change feed.
pub(crate) fn write_loan_command(out: &mut CommandFields, event: &LoanOperation) {
    let op = event.act.operation().name();
    out.text("op", op).text("id", event.id).text("loan_id", event.loan_id);
    out.date("effective_on", event.effective_on);
    if let Some(account_id) = event.act.account() {
        out.text("account_id", account_id);
    }
    if let Some(amount) = event.act.amount() {
        out.text("amount", amount);
    }
    if let Some(merchant) = event.act.merchant() {
        let mut fields = CommandFields::default();
        fields.text("account_id", merchant.account_id);
        if let Some((account_id, fee)) = merchant.fee {
            fields.text("fee", fee).text("fee_account_id", account_id);
        }
        out.object("merchant", fields);
    }
    if let Some(event_id) = event.act.referenced_event_id() {
        out.text("event_id", event_id);
    }
    match &event.act {
        LoanAction::Charge { kind, due_on, .. } => {
            out.text("kind", kind.name());
            out.date("due_on", *due_on);
        }
        LoanAction::Waive { forgive: Some((kind, _)), .. } => _ = out.text("kind", kind.name()),
        LoanAction::Reschedule(change) => write_reschedule(out, change),
        LoanAction::Migrate(migration) => {
            out.text("migration_account_id", migration.migration_account_id);
            out.text("disbursed_on", migration.balances.disbursed_on);
        }
        LoanAction::Sell { owner } => _ = out.text("owner", owner),
        LoanAction::SellAt { owner, price } => _ = out.text("owner", owner).text("price", price),
        LoanAction::WaiveDebt { kind, .. } => _ = out.text("kind", kind.name()),
        LoanAction::OpenLine(_)
        | LoanAction::Settle { .. }
        | LoanAction::Disburse(_)
        | LoanAction::Repay { .. }
        | LoanAction::Prepay { .. }
        | LoanAction::Waive { forgive: None, .. }
        | LoanAction::Reverse { .. }
        | LoanAction::Chargeback { .. }
        | LoanAction::Refund { .. }
        | LoanAction::ChargeOff
        | LoanAction::WriteOff
        | LoanAction::Recover { .. } => {}
    }
}

pub(crate) fn write_reschedule(out: &mut CommandFields, change: &order::Reschedule) {
    if let Some(rate) = change.rate {
        out.text("rate", rate);
    }
    if let Some((from, to)) = change.shift {
        out.date("from", from);
        out.date("to", to);
    }
    if let Some(periods) = change.periods {
        out.value("periods", periods);
    }
    if let Some(first_due_on) = change.first_due_on {
        out.date("first_due_on", first_due_on);
    }
    if let Some(period) = change.period {
        let mut fields = CommandFields::default();
        fields.text("unit", period.unit.name()).value("every", period.every);
        out.object("period", fields);
    }
    if change.is_reamortisation {
        out.value("reamortise", true);
    }
}
