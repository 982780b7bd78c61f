//! Converts the submitted fields of a microfinance form into a ledger command. The fields have the names that
//! they have in `fen exec`, so a rejection identifies its field directly.

use crate::error::Error;
use crate::i18n::MessageCatalog;
use crate::named::Named;
use crate::posted::PostedForm;
use crate::session::Session;
use crate::staff::picker::{pick_account, pick_accounts, pick_optional};
use fen_access::Operation;
use fen_book::microfinance::{CollateralKind, MicrofinanceAction, ProvisionCoverPolicy, TakingsTerms};
use fen_book::{AccountId, Amount, LoanNumber, ProductNumber};
use fen_connection::Connection;
use fen_workflows::order::candidate_numbers_in_slot;

/// The operations that have a form.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum MicrofinanceForm {
    Disburse,
    AddGuarantee,
    ReleaseGuarantee,
    CallGuarantee,
    RegisterCollateral,
    PledgeCollateral,
    ReleaseCollateral,
    SetLendingGroupMembers,
    SecureByGroupGuarantee,
    CallGroupGuarantee,
    SetCoverPolicy,
}

impl Named for MicrofinanceForm {
    fn entries() -> Vec<(Self, &'static str, &'static str)> {
        let strings = &MessageCatalog::current().loan_servicing;
        vec![
            (Self::Disburse, "disburse_takings_loan", strings.disburse_takings),
            (Self::AddGuarantee, "add_guarantee", strings.add_guarantor),
            (Self::ReleaseGuarantee, "release_guarantee", strings.release_guarantee),
            (Self::CallGuarantee, "call_guarantee", strings.call_guarantee),
            (Self::RegisterCollateral, "put_collateral", strings.put_collateral),
            (Self::PledgeCollateral, "pledge_collateral", strings.pledge_collateral),
            (Self::ReleaseCollateral, "release_collateral", strings.release_collateral),
            (Self::SetLendingGroupMembers, "set_group", strings.set_group),
            (Self::SecureByGroupGuarantee, "secure_by_group", strings.secure_by_group),
            (Self::CallGroupGuarantee, "call_group", strings.call_group),
            (Self::SetCoverPolicy, "set_cover_policy", strings.set_cover_policy),
        ]
    }
}

impl MicrofinanceForm {
    /// Returns whether the user may submit the form, which has the name of its operation.
    pub(super) fn is_offered(self, session: &Session) -> bool {
        Operation::from_name(self.name())
            .is_some_and(|operation| session.has_permission(operation.permission()))
    }
}

/// Reads an amount. An empty field is zero, which the ledger rejects where an amount is required.
fn amount(form: &PostedForm, field: &str, ledger: u32) -> Result<Amount, Error> {
    Ok(form.optional(field, |form, field| form.amount_or_zero(field, ledger))?.unwrap_or(Amount::ZERO))
}

fn parse_disbursement(
    form: &PostedForm,
    account: AccountId,
    ledger: u32,
) -> Result<MicrofinanceAction, Error> {
    let terms = TakingsTerms {
        amount: amount(form, "amount", ledger)?,
        fee: amount(form, "fee", ledger)?,
        share: form.percent("share")?,
        final_due_date: form.date("final_on")?,
        minimum: amount(form, "minimum", ledger)?,
        period_days: form.count("period_days")?,
        yearly_takings: amount(form, "yearly_takings", ledger)?,
        year_days: 365,
        sale_transfer_code: form.optional("sale_code", PostedForm::count)?.unwrap_or(0),
    };
    // The form's id determines the loan's, so a resubmitted form opens no second loan.
    let loan_id = candidate_numbers_in_slot(account, form.id()?).next().unwrap_or(form.id()?);
    Ok(MicrofinanceAction::Disburse {
        loan_id: LoanNumber(loan_id),
        product_id: ProductNumber(form.object_id("product_id")?),
        terms,
    })
}

/// Returns the action on an account that a form describes. `ledger` is the account's currency.
pub(super) fn parse_action(
    books: &dyn Connection,
    form: &PostedForm,
    command: MicrofinanceForm,
    account: AccountId,
    ledger: u32,
) -> Result<MicrofinanceAction, Error> {
    use MicrofinanceAction as Action;
    use MicrofinanceForm as Form;
    let (id, loan, item) = (form.id()?, || form.object_id("loan_id"), || form.object_id("collateral_id"));
    let guarantor =
        || pick_account(books, form, "guarantor_account_id", Some(ledger), &[]).map(|found| found.id);
    let owner =
        || pick_optional(books, form, "owner_account_id", ledger).map(|owner| owner.unwrap_or(account));
    let sum = || amount(form, "amount", ledger);
    Ok(match command {
        Form::Disburse => parse_disbursement(form, account, ledger)?,
        Form::AddGuarantee => {
            Action::AddGuarantee { loan_id: LoanNumber(loan()?), guarantor: guarantor()?, amount: sum()? }
        }
        Form::ReleaseGuarantee => {
            Action::ReleaseGuarantee { loan_id: LoanNumber(loan()?), guarantor: guarantor()? }
        }
        Form::CallGuarantee => {
            Action::CallGuarantee { id, loan_id: LoanNumber(loan()?), guarantor: guarantor()? }
        }
        Form::RegisterCollateral => Action::PutCollateral {
            kind: form.choice("kind", CollateralKind::ALL, CollateralKind::name)?,
            collateral_id: item()?,
            value: amount(form, "value", ledger)?,
        },
        Form::PledgeCollateral => Action::PledgeCollateral {
            loan_id: LoanNumber(loan()?),
            owner: owner()?,
            collateral_id: item()?,
            amount: sum()?,
        },
        Form::ReleaseCollateral => Action::ReleaseCollateral {
            loan_id: LoanNumber(loan()?),
            owner: owner()?,
            collateral_id: item()?,
        },
        Form::SetLendingGroupMembers => {
            Action::SetGroup { members: pick_accounts(books, form, "members", ledger)? }
        }
        Form::SecureByGroupGuarantee => Action::SecureByGroup { loan_id: LoanNumber(loan()?) },
        Form::CallGroupGuarantee => Action::CallGroup { id, loan_id: LoanNumber(loan()?) },
        Form::SetCoverPolicy => {
            let policy = ProvisionCoverPolicy {
                guarantee_weight: form.percent("guarantee")?,
                collateral: form.percent("collateral")?,
                group: form.percent("group")?,
            };
            Action::SetCoverPolicy { product_id: ProductNumber(form.object_id("product_id")?), policy }
        }
    })
}
