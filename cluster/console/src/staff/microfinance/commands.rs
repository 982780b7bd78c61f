//! Converts the submitted fields of a microfinance form into a ledger command. The fields have the names that
//! they have in `fen exec`, so a rejection identifies its field directly.

use crate::i18n::MessageCatalog;
use crate::staff::forms::{self, ActionError, FormError};
use crate::staff::show;
use fen_access::Operation;
use fen_book::microfinance::{CollateralKind, MicrofinanceAction, ProvisionCoverPolicy, TakingsTerms};
use fen_book::{AccountId, Amount};
use fen_terms::Percent;
use fen_workflows::formatting::parse_grouped_amount;
use fen_workflows::input;
use fen_workflows::order::candidate_numbers_in_slot;
use std::collections::BTreeMap;

/// The operations that have a form.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum MicrofinanceForm {
    Disburse,
    Repay,
    WriteOff,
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
pub(super) const FORM_OPERATIONS: [(MicrofinanceForm, Operation); 13] = [
    (MicrofinanceForm::Disburse, Operation::DisburseTakingsLoan),
    (MicrofinanceForm::Repay, Operation::RepayTakingsLoan),
    (MicrofinanceForm::WriteOff, Operation::WriteOffTakingsLoan),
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

/// A submitted form.
pub(super) struct SubmittedFields {
    /// The form's id, which is the idempotency key of a payment and determines the id of a new loan.
    pub(super) form_id: u128,
    pub(super) account: AccountId,
    pub(super) ledger: u32,
    pub(super) fields: BTreeMap<String, String>,
}

impl SubmittedFields {
    fn field_text(&self, field: &str) -> &str {
        self.fields.get(field).map_or("", |text| text.trim())
    }

    fn parse_id(&self, field: &str) -> Result<u128, FormError> {
        show::read(self.field_text(field))
            .ok_or_else(|| FormError::for_field(field, MessageCatalog::current().staff_pages.invalid_id))
    }

    fn parse_account_id(&self, field: &str) -> Result<AccountId, FormError> {
        self.parse_id(field).map(AccountId::new)
    }

    /// Parses an amount. An empty field is zero, which the ledger rejects where an amount is required.
    fn parse_amount_or_zero(&self, field: &str) -> Result<Amount, FormError> {
        let text = self.field_text(field);
        let minor = if text.is_empty() { Some(0) } else { parse_grouped_amount(text, self.ledger) };
        minor.map_or_else(|| forms::parse_positive_amount(text, field, self.ledger), Ok).map(Amount::new)
    }

    fn parse_percent(&self, field: &str) -> Result<Percent, ActionError> {
        Ok(input::parse_percent_field(field, self.field_text(field))?)
    }

    fn parse_count(&self, field: &str) -> Result<u16, FormError> {
        let text = Some(self.field_text(field)).filter(|text| !text.is_empty()).unwrap_or("0");
        text.parse()
            .map_err(|_| FormError::for_field(field, MessageCatalog::current().staff_pages.invalid_count))
    }

    fn parse_owner_account(&self) -> Result<AccountId, FormError> {
        if self.field_text("owner_account_id").is_empty() {
            Ok(self.account)
        } else {
            self.parse_account_id("owner_account_id")
        }
    }

    fn parse_member_accounts(&self) -> Result<Vec<AccountId>, FormError> {
        let names = self.field_text("members").split([',', '，', ' ']).filter(|name| !name.is_empty());
        let members: Option<Vec<AccountId>> =
            names.map(|name| show::read(name).map(AccountId::new)).collect();
        members
            .ok_or_else(|| FormError::for_field("members", MessageCatalog::current().staff_pages.invalid_id))
    }

    fn parse_disbursement(&self) -> Result<MicrofinanceAction, ActionError> {
        let terms = TakingsTerms {
            amount: self.parse_amount_or_zero("amount")?,
            fee: self.parse_amount_or_zero("fee")?,
            share: self.parse_percent("share")?,
            final_due_date: forms::parse_required_date(self.field_text("final_on"), "final_on")?,
            minimum: self.parse_amount_or_zero("minimum")?,
            period_days: self.parse_count("period_days")?,
            yearly_takings: self.parse_amount_or_zero("yearly_takings")?,
            year_days: 365,
            sale_transfer_code: self.parse_count("sale_code")?,
        };
        let loan_id = candidate_numbers_in_slot(self.account, self.form_id).next().unwrap_or(self.form_id);
        Ok(MicrofinanceAction::Disburse { loan_id, product_id: self.parse_id("product_id")?, terms })
    }

    pub(super) fn parse_action(&self, command: MicrofinanceForm) -> Result<MicrofinanceAction, ActionError> {
        use MicrofinanceAction as Action;
        let (id, loan, item) = (self.form_id, || self.parse_id("loan_id"), || self.parse_id("collateral_id"));
        let (guarantor, amount) =
            (|| self.parse_account_id("guarantor_account_id"), || self.parse_amount_or_zero("amount"));
        Ok(match command {
            MicrofinanceForm::Disburse => self.parse_disbursement()?,
            MicrofinanceForm::Repay => Action::Repay { id, loan_id: loan()?, amount: amount()? },
            MicrofinanceForm::WriteOff => Action::WriteOff { loan_id: loan()? },
            MicrofinanceForm::AddGuarantee => {
                Action::AddGuarantee { loan_id: loan()?, guarantor: guarantor()?, amount: amount()? }
            }
            MicrofinanceForm::ReleaseGuarantee => {
                Action::ReleaseGuarantee { loan_id: loan()?, guarantor: guarantor()? }
            }
            MicrofinanceForm::CallGuarantee => {
                Action::CallGuarantee { id, loan_id: loan()?, guarantor: guarantor()? }
            }
            MicrofinanceForm::RegisterCollateral => {
                let kind =
                    CollateralKind::ALL.iter().copied().find(|kind| kind.name() == self.field_text("kind"));
                let kind = kind.ok_or_else(|| {
                    FormError::for_field("kind", MessageCatalog::current().staff_pages.choose)
                })?;
                Action::PutCollateral {
                    collateral_id: item()?,
                    kind,
                    value: self.parse_amount_or_zero("value")?,
                }
            }
            MicrofinanceForm::PledgeCollateral => Action::PledgeCollateral {
                loan_id: loan()?,
                owner: self.parse_owner_account()?,
                collateral_id: item()?,
                amount: amount()?,
            },
            MicrofinanceForm::ReleaseCollateral => Action::ReleaseCollateral {
                loan_id: loan()?,
                owner: self.parse_owner_account()?,
                collateral_id: item()?,
            },
            MicrofinanceForm::SetLendingGroupMembers => {
                Action::SetGroup { members: self.parse_member_accounts()? }
            }
            MicrofinanceForm::SecureByGroupGuarantee => Action::SecureByGroup { loan_id: loan()? },
            MicrofinanceForm::CallGroupGuarantee => Action::CallGroup { id, loan_id: loan()? },
            MicrofinanceForm::SetCoverPolicy => {
                let (guarantee_weight, collateral) =
                    (self.parse_percent("guarantee")?, self.parse_percent("collateral")?);
                let policy = ProvisionCoverPolicy {
                    guarantee_weight,
                    collateral,
                    group: self.parse_percent("group")?,
                };
                Action::SetCoverPolicy { product_id: self.parse_id("product_id")?, policy }
            }
        })
    }
}
