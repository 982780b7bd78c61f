//! The requests of operations on takings loans and security, and their fields in the change feed.

use super::{BankWide, OnAccount, Operation, Request};
use crate::FieldError;
use crate::command_fields::CommandFields;
use crate::values::{Date, Id, List, Money, Named, Percentage};
use fen_book::agreement::command::AgreementAction::Microfinance;
use fen_book::loan::money::MONEY_MAX;
use fen_book::microfinance::{
    CollateralKind, GROUP_MEMBERS_MAX, MicrofinanceAction as Action, MicrofinanceStatus,
    ProvisionCoverPolicy, TakingsTerms,
};
use fen_ledger::{LoanNumber, ProductNumber};
use fen_terms::Percent;
use schemars::JsonSchema;
use serde::Deserialize;

#[derive(Deserialize, JsonSchema)]
pub(super) struct DisburseTakingsLoan {
    /// The loan.
    loan_id: Id,
    /// The product.
    product_id: Id,
    amount: Money,
    /// The fixed fee.
    fee: Money,
    /// The share of each sale, in percent.
    share: Percentage,
    /// The day on which the rest falls due.
    final_on: Date,
    /// The minimum repayment per period.
    minimum: Option<Money>,
    /// Sets the minimum to the total owed divided by this number.
    minimum_divisor: Option<u16>,
    /// The length of a period; defaults to 30.
    #[schemars(range(min = 7, max = 366))]
    period_days: Option<u16>,
    /// The expected takings per year.
    yearly_takings: Option<Money>,
    /// The days over which they are spread: 360, or by default 365.
    #[schemars(range(min = 360, max = 365))]
    year_days: Option<u16>,
    /// The transfer code of sales; by default every credit from another customer.
    sale_code: Option<u16>,
}

impl Request<OnAccount> for DisburseTakingsLoan {
    fn build(self, account: OnAccount) -> Result<Operation, FieldError> {
        let terms = TakingsTerms {
            amount: self.amount.0,
            fee: self.fee.0,
            share: self.share.0,
            final_due_date: self.final_on.0,
            minimum: self.minimum.unwrap_or_default().0,
            period_days: self.period_days.unwrap_or(30),
            yearly_takings: self.yearly_takings.unwrap_or_default().0,
            year_days: self.year_days.unwrap_or(365),
            sale_transfer_code: self.sale_code.unwrap_or_default(),
        };
        if self.minimum_divisor.is_some_and(|divisor| divisor == 0 || self.minimum.is_some()) {
            let reason = "must be at least 1, and cannot be combined with minimum";
            return Err(FieldError::new("minimum_divisor", reason));
        }
        let terms = self.minimum_divisor.map_or(terms, |divisor| terms.with_minimum_payment_divisor(divisor));
        let (loan_id, product_id) = (self.loan_id.0, self.product_id.0);
        match terms.first_validation_error() {
            Some(MicrofinanceStatus::YearlyTakingsOutOfRange) if terms.yearly_takings.get() <= MONEY_MAX => {
                let reason = "conflicts with amount and share: repayment would take more than 30,000 days";
                Err(FieldError::new("yearly_takings", reason))
            }
            Some(status) => Err(FieldError::new(status.field(), status.reason())),
            None => Ok(account.with(Microfinance(Action::Disburse {
                loan_id: LoanNumber(loan_id),
                product_id: ProductNumber(product_id),
                terms,
            }))),
        }
    }
}

#[derive(Deserialize, JsonSchema)]
pub(super) struct RepayTakingsLoan {
    /// The idempotency key: a retry with the same id is never applied twice.
    id: Id,
    /// The loan.
    loan_id: Id,
    amount: Money,
}

impl Request<OnAccount> for RepayTakingsLoan {
    fn build(self, account: OnAccount) -> Result<Operation, FieldError> {
        let action =
            Action::Repay { id: self.id.0, loan_id: LoanNumber(self.loan_id.0), amount: self.amount.0 };
        Ok(account.with(Microfinance(action)))
    }
}

#[derive(Deserialize, JsonSchema)]
pub(super) struct WriteOffTakingsLoan {
    /// The loan.
    loan_id: Id,
}

impl Request<OnAccount> for WriteOffTakingsLoan {
    fn build(self, account: OnAccount) -> Result<Operation, FieldError> {
        Ok(account.with(Microfinance(Action::WriteOff { loan_id: LoanNumber(self.loan_id.0) })))
    }
}

#[derive(Deserialize, JsonSchema)]
pub(super) struct AddGuarantee {
    /// The loan.
    loan_id: Id,
    /// The guarantor's account.
    guarantor_account_id: Id,
    amount: Money,
}

impl Request<OnAccount> for AddGuarantee {
    fn build(self, account: OnAccount) -> Result<Operation, FieldError> {
        let (loan_id, guarantor) = (self.loan_id.0, self.guarantor_account_id.into());
        Ok(account.with(Microfinance(Action::AddGuarantee {
            loan_id: LoanNumber(loan_id),
            guarantor,
            amount: self.amount.0,
        })))
    }
}

#[derive(Deserialize, JsonSchema)]
pub(super) struct CallGuarantee {
    /// The idempotency key: a retry with the same id is never applied twice.
    id: Id,
    /// The loan.
    loan_id: Id,
    /// The guarantor's account.
    guarantor_account_id: Id,
}

impl Request<OnAccount> for CallGuarantee {
    fn build(self, account: OnAccount) -> Result<Operation, FieldError> {
        let (loan_id, guarantor) = (self.loan_id.0, self.guarantor_account_id.into());
        Ok(account.with(Microfinance(Action::CallGuarantee {
            id: self.id.0,
            loan_id: LoanNumber(loan_id),
            guarantor,
        })))
    }
}

#[derive(Deserialize, JsonSchema)]
pub(super) struct ReleaseGuarantee {
    /// The loan.
    loan_id: Id,
    /// The guarantor's account.
    guarantor_account_id: Id,
}

impl Request<OnAccount> for ReleaseGuarantee {
    fn build(self, account: OnAccount) -> Result<Operation, FieldError> {
        let (loan_id, guarantor) = (self.loan_id.0, self.guarantor_account_id.into());
        Ok(account.with(Microfinance(Action::ReleaseGuarantee { loan_id: LoanNumber(loan_id), guarantor })))
    }
}

#[derive(Deserialize, JsonSchema)]
pub(super) struct PutCollateral {
    /// The item, which is unique per owner's account.
    collateral_id: Id,
    kind: Named<CollateralKind>,
    /// The value on the business date.
    value: Money,
}

impl Request<OnAccount> for PutCollateral {
    fn build(self, account: OnAccount) -> Result<Operation, FieldError> {
        let (collateral_id, kind, value) = (self.collateral_id.0, self.kind.0, self.value.0);
        Ok(account.with(Microfinance(Action::PutCollateral { collateral_id, kind, value })))
    }
}

#[derive(Deserialize, JsonSchema)]
pub(super) struct PledgeCollateral {
    /// The loan.
    loan_id: Id,
    /// The item, which is unique per owner's account.
    collateral_id: Id,
    /// The item's owner; defaults to the borrower's account.
    owner_account_id: Option<Id>,
    amount: Money,
}

impl Request<OnAccount> for PledgeCollateral {
    fn build(self, account: OnAccount) -> Result<Operation, FieldError> {
        let owner = self.owner_account_id.unwrap_or(account.account_id).into();
        let (loan_id, collateral_id, amount) = (self.loan_id.0, self.collateral_id.0, self.amount.0);
        Ok(account.with(Microfinance(Action::PledgeCollateral {
            loan_id: LoanNumber(loan_id),
            owner,
            collateral_id,
            amount,
        })))
    }
}

#[derive(Deserialize, JsonSchema)]
#[allow(clippy::struct_field_names, reason = "fields are named as in JSON")]
pub(super) struct ReleaseCollateral {
    /// The loan.
    loan_id: Id,
    /// The item, which is unique per owner's account.
    collateral_id: Id,
    /// The item's owner; defaults to the borrower's account.
    owner_account_id: Option<Id>,
}

impl Request<OnAccount> for ReleaseCollateral {
    fn build(self, account: OnAccount) -> Result<Operation, FieldError> {
        let owner = self.owner_account_id.unwrap_or(account.account_id).into();
        let (loan_id, collateral_id) = (self.loan_id.0, self.collateral_id.0);
        Ok(account.with(Microfinance(Action::ReleaseCollateral {
            loan_id: LoanNumber(loan_id),
            owner,
            collateral_id,
        })))
    }
}

#[derive(Deserialize, JsonSchema)]
pub(super) struct SetGroup {
    /// The other members' accounts; none dissolves the group.
    members: List<Id, { GROUP_MEMBERS_MAX - 1 }>,
}

impl Request<OnAccount> for SetGroup {
    fn build(self, account: OnAccount) -> Result<Operation, FieldError> {
        Ok(account.with(Microfinance(Action::SetGroup { members: self.members.into_vec() })))
    }
}

#[derive(Deserialize, JsonSchema)]
pub(super) struct AllowNewLoans {
    /// The loan that was written off or charged off.
    loan_id: Id,
}

impl Request<OnAccount> for AllowNewLoans {
    fn build(self, account: OnAccount) -> Result<Operation, FieldError> {
        Ok(account.with(Microfinance(Action::AllowNewLoans { loan_id: LoanNumber(self.loan_id.0) })))
    }
}

#[derive(Deserialize, JsonSchema)]
pub(super) struct SecureByGroup {
    /// The loan.
    loan_id: Id,
}

impl Request<OnAccount> for SecureByGroup {
    fn build(self, account: OnAccount) -> Result<Operation, FieldError> {
        Ok(account.with(Microfinance(Action::SecureByGroup { loan_id: LoanNumber(self.loan_id.0) })))
    }
}

#[derive(Deserialize, JsonSchema)]
pub(super) struct CallGroup {
    /// The idempotency key: a retry with the same id is never applied twice.
    id: Id,
    /// The loan.
    loan_id: Id,
}

impl Request<OnAccount> for CallGroup {
    fn build(self, account: OnAccount) -> Result<Operation, FieldError> {
        Ok(account
            .with(Microfinance(Action::CallGroup { id: self.id.0, loan_id: LoanNumber(self.loan_id.0) })))
    }
}

#[derive(Deserialize, JsonSchema)]
pub(super) struct SetCoverPolicy {
    /// The product.
    product_id: Id,
    /// The percentage of guarantors' held savings that counts.
    guarantee_weight: Option<Percentage>,
    /// The percentage of pledged collateral that counts.
    collateral_weight: Option<Percentage>,
    /// The percentage of the principal that a liable group covers.
    group_weight: Option<Percentage>,
}

impl Request<BankWide> for SetCoverPolicy {
    fn build(self, bank: BankWide) -> Result<Operation, FieldError> {
        let weight = |name, weight: Option<Percentage>| match weight.map_or(Percent::ZERO, |weight| weight.0)
        {
            weight if weight.exceeds_hundred() => Err(FieldError::new(name, "must be at most 100")),
            weight => Ok(weight),
        };
        let policy = ProvisionCoverPolicy {
            guarantee_weight: weight("guarantee_weight", self.guarantee_weight)?,
            collateral: weight("collateral_weight", self.collateral_weight)?,
            group: weight("group_weight", self.group_weight)?,
        };
        Ok(bank.with(Microfinance(Action::SetCoverPolicy {
            product_id: ProductNumber(self.product_id.0),
            policy,
        })))
    }
}

/// Appends the fields of an applied operation for the change feed.
pub(super) fn write_microfinance_fields(out: &mut CommandFields, action: &Action) {
    let ids = [
        ("id", action.payment_id()),
        ("loan_id", action.loan_id().map(LoanNumber::get)),
        ("product_id", action.product_id().map(ProductNumber::get)),
    ];
    for (name, value) in ids {
        if let Some(value) = value {
            out.text(name, value);
        }
    }
    match action {
        Action::Disburse { terms, .. } => write_takings_loan_terms(out, terms),
        Action::Repay { amount, .. } => _ = out.text("amount", amount),
        Action::AddGuarantee { guarantor, amount, .. } => {
            out.text("guarantor_account_id", guarantor).text("amount", amount);
        }
        Action::ReleaseGuarantee { guarantor, .. } | Action::CallGuarantee { guarantor, .. } => {
            out.text("guarantor_account_id", guarantor);
        }
        Action::PutCollateral { collateral_id, kind, value } => {
            out.text("collateral_id", collateral_id).text("kind", kind).text("value", value);
        }
        Action::PledgeCollateral { owner, collateral_id, amount, .. } => {
            out.text("owner_account_id", owner).text("collateral_id", collateral_id);
            out.text("amount", amount);
        }
        Action::ReleaseCollateral { owner, collateral_id, .. } => {
            out.text("owner_account_id", owner).text("collateral_id", collateral_id);
        }
        Action::SetGroup { members } => {
            out.value("members", members.iter().map(ToString::to_string).collect::<Vec<_>>());
        }
        Action::SetCoverPolicy {
            policy: ProvisionCoverPolicy { guarantee_weight, collateral, group },
            ..
        } => {
            out.text("guarantee_weight", guarantee_weight).text("collateral_weight", collateral);
            out.text("group_weight", group);
        }
        Action::WriteOff { .. }
        | Action::AllowNewLoans { .. }
        | Action::SecureByGroup { .. }
        | Action::CallGroup { .. }
        | Action::Message(_) => {}
    }
}

fn write_takings_loan_terms(out: &mut CommandFields, terms: &TakingsTerms) {
    let TakingsTerms {
        amount,
        fee,
        share,
        final_due_date,
        minimum,
        period_days,
        yearly_takings,
        year_days,
        sale_transfer_code,
    } = terms;
    out.text("amount", amount).text("fee", fee).text("share", share).text("final_on", final_due_date);
    out.text("minimum", minimum).value("period_days", *period_days);
    out.text("yearly_takings", yearly_takings)
        .value("year_days", *year_days)
        .value("sale_code", *sale_transfer_code);
}

#[cfg(test)]
mod tests {
    use crate::command::parse_command;
    use crate::parse;

    #[test]
    fn invalid_terms_are_rejected_with_their_field() {
        let field_of = |terms: &str| {
            let line = format!(
                r#"{{"op":"disburse_takings_loan","account_id":1,"loan_id":2,"product_id":3,"amount":"1000","final_on":"2027-01-01",{terms}}}"#
            );
            parse_command(&parse(&line).unwrap()).err().map(|error| error.field)
        };
        assert_eq!(field_of(r#""fee":"100","share":"12.5""#), None);
        for (terms, field) in [
            (r#""fee":"1001","share":"10""#, "fee"),
            (r#""fee":"100","share":"0""#, "share"),
            (r#""fee":"100","share":"100.01""#, "share"),
            (r#""fee":"100","share":"1.00001""#, "share"),
            (r#""fee":"100","share":"10","minimum":"1101""#, "minimum"),
            (r#""fee":"100","share":"10","minimum_divisor":0"#, "minimum_divisor"),
            (r#""fee":"100","share":"10","period_days":6"#, "period_days"),
            (r#""fee":"100","share":"10","year_days":364"#, "year_days"),
            (r#""fee":"100","share":"10","yearly_takings":"1""#, "yearly_takings"),
            (r#""fee":"100","share":"10","sale_code":9102"#, "sale_code"),
        ] {
            assert_eq!(field_of(terms).as_deref(), Some(field), "{terms}");
        }
    }
}
