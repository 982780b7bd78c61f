//! The fields of operations on takings loans and security in the change feed.

use crate::command_fields::CommandFields;
use fen_book::microfinance::{MicrofinanceAction as Action, ProvisionCoverPolicy, TakingsTerms};

/// Appends the fields of an applied operation for the change feed.
pub(crate) fn write_microfinance_fields(out: &mut CommandFields, action: &Action) {
    let ids =
        [("id", action.payment_id()), ("loan_id", action.loan_id()), ("product_id", action.product_id())];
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
