//! Converts the submitted fields of a microfinance form into a ledger command. The fields have the names that
//! they have in `fen exec`, so a rejection identifies its field directly.

use crate::posted::PostedForm;
use crate::staff::fields;
use crate::staff::forms::{ActionError, FormError};
use fen_access::Operation;
use fen_book::microfinance::{CollateralKind, MicrofinanceAction, ProvisionCoverPolicy, TakingsTerms};
use fen_book::{AccountId, Amount, LoanNumber, ProductNumber};
use fen_json::FieldError;
use fen_terms::Percent;
use fen_workflows::input;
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

/// Each command with its operation, whose name is also the last part of the form's address.
pub(super) const FORM_OPERATIONS: [(MicrofinanceForm, Operation); 11] = [
    (MicrofinanceForm::Disburse, Operation::DisburseTakingsLoan),
    (MicrofinanceForm::AddGuarantee, Operation::AddGuarantee),
    (MicrofinanceForm::ReleaseGuarantee, Operation::ReleaseGuarantee),
    (MicrofinanceForm::CallGuarantee, Operation::CallGuarantee),
    (MicrofinanceForm::RegisterCollateral, Operation::PutCollateral),
    (MicrofinanceForm::PledgeCollateral, Operation::PledgeCollateral),
    (MicrofinanceForm::ReleaseCollateral, Operation::ReleaseCollateral),
    (MicrofinanceForm::SetLendingGroupMembers, Operation::SetGroup),
    (MicrofinanceForm::SecureByGroupGuarantee, Operation::SecureByGroup),
    (MicrofinanceForm::CallGroupGuarantee, Operation::CallGroup),
    (MicrofinanceForm::SetCoverPolicy, Operation::SetCoverPolicy),
];

impl MicrofinanceForm {
    pub(super) fn operation(self) -> Operation {
        let found = FORM_OPERATIONS.into_iter().find(|(command, _)| *command == self);
        found.expect("every command is listed").1
    }
}

/// Reads an amount. An empty field is zero, which the ledger rejects where an amount is required.
fn amount(form: &PostedForm, field: &str, ledger: u32) -> Result<Amount, FormError> {
    Ok(form.optional(field, |form, field| form.amount_or_zero(field, ledger))?.unwrap_or(Amount::ZERO))
}

fn percent(form: &PostedForm, field: &str) -> Result<Percent, FieldError> {
    input::parse_percent_field(field, form.field_text(field))
}

fn parse_disbursement(
    form: &PostedForm,
    account: AccountId,
    ledger: u32,
) -> Result<MicrofinanceAction, ActionError> {
    let terms = TakingsTerms {
        amount: amount(form, "amount", ledger)?,
        fee: amount(form, "fee", ledger)?,
        share: percent(form, "share")?,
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
    form: &PostedForm,
    command: MicrofinanceForm,
    account: AccountId,
    ledger: u32,
) -> Result<MicrofinanceAction, ActionError> {
    use MicrofinanceAction as Action;
    use MicrofinanceForm as Form;
    let (id, loan, item) = (form.id()?, || form.object_id("loan_id"), || form.object_id("collateral_id"));
    let guarantor = || form.object_id("guarantor_account_id").map(AccountId::new);
    let owner = || {
        form.optional("owner_account_id", PostedForm::object_id)
            .map(|owner| owner.map_or(account, AccountId::new))
    };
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
            Action::SetGroup { members: form.list("members", fields::parse_id, AccountId::new)? }
        }
        Form::SecureByGroupGuarantee => Action::SecureByGroup { loan_id: LoanNumber(loan()?) },
        Form::CallGroupGuarantee => Action::CallGroup { id, loan_id: LoanNumber(loan()?) },
        Form::SetCoverPolicy => {
            let policy = ProvisionCoverPolicy {
                guarantee_weight: percent(form, "guarantee")?,
                collateral: percent(form, "collateral")?,
                group: percent(form, "group")?,
            };
            Action::SetCoverPolicy { product_id: ProductNumber(form.object_id("product_id")?), policy }
        }
    })
}
