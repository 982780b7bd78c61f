//! Parses the operations on takings loans and security, and writes their fields to the change feed.

use crate::command_fields::CommandFields;
use crate::fields::parse_each;
use crate::terms::{ObjectFields, parse_date, parse_percent};
use crate::{FieldError, FieldPath, Json, expect_list, id, parse_integer, parse_minor_units, parse_string};
use fen_book::loan::money::MONEY_MAX;
use fen_book::microfinance::{
    CollateralKind, GROUP_MEMBERS_MAX, MicrofinanceAction as Action, MicrofinanceStatus,
    ProvisionCoverPolicy, TakingsTerms,
};
use fen_book::operations::WriteOperation as Op;
use fen_book::{AccountId, Amount};
use fen_terms::Percent;

/// Parses the fields of an operation other than `account_id` and `effective_on`.
#[allow(clippy::wildcard_enum_match_arm, reason = "a test parses the example of every operation")]
pub(crate) fn parse_microfinance_action(op: Op, fields: &ObjectFields) -> Result<Action, FieldError> {
    let number = |name: &str| fields.parse_required(name, id);
    let amount = |name: &str| fields.parse_required(name, parse_minor_units).map(Amount::new);
    let loan = || number("loan_id");
    let guarantor = || number("guarantor_account_id").map(AccountId::new);
    let owner = || {
        let specified = fields.parse_optional("owner_account_id", id)?;
        specified.map_or_else(|| number("account_id"), Ok).map(AccountId::new)
    };
    Ok(match op {
        Op::DisburseTakingsLoan => Action::Disburse {
            loan_id: loan()?,
            product_id: number("product_id")?,
            terms: parse_takings_loan_terms(fields)?,
        },
        Op::RepayTakingsLoan => {
            Action::Repay { id: number("id")?, loan_id: loan()?, amount: amount("amount")? }
        }
        Op::WriteOffTakingsLoan => Action::WriteOff { loan_id: loan()? },
        Op::AddGuarantee => {
            Action::AddGuarantee { loan_id: loan()?, guarantor: guarantor()?, amount: amount("amount")? }
        }
        Op::ReleaseGuarantee => Action::ReleaseGuarantee { loan_id: loan()?, guarantor: guarantor()? },
        Op::CallGuarantee => {
            Action::CallGuarantee { id: number("id")?, loan_id: loan()?, guarantor: guarantor()? }
        }
        Op::PutCollateral => Action::PutCollateral {
            collateral_id: number("collateral_id")?,
            kind: fields.parse_required("kind", parse_collateral_kind)?,
            value: amount("value")?,
        },
        Op::PledgeCollateral => Action::PledgeCollateral {
            loan_id: loan()?,
            owner: owner()?,
            collateral_id: number("collateral_id")?,
            amount: amount("amount")?,
        },
        Op::ReleaseCollateral => Action::ReleaseCollateral {
            loan_id: loan()?,
            owner: owner()?,
            collateral_id: number("collateral_id")?,
        },
        Op::SetGroup => Action::SetGroup { members: fields.parse_required("members", parse_group_members)? },
        Op::SecureByGroup => Action::SecureByGroup { loan_id: loan()? },
        Op::CallGroup => Action::CallGroup { id: number("id")?, loan_id: loan()? },
        Op::SetCoverPolicy => Action::SetCoverPolicy {
            product_id: number("product_id")?,
            policy: parse_provision_relief_policy(fields)?,
        },
        _ => return Err(fields.path_of("op").field_error("is not an operation on an agreement")),
    })
}

fn parse_takings_loan_terms(fields: &ObjectFields) -> Result<TakingsTerms, FieldError> {
    let minimum = fields.parse_optional("minimum", parse_minor_units)?;
    let terms = TakingsTerms {
        amount: Amount::new(fields.parse_required("amount", parse_minor_units)?),
        fee: Amount::new(fields.parse_required("fee", parse_minor_units)?),
        share: fields.parse_required("share", parse_percent)?,
        final_due_date: fields.parse_required("final_on", parse_date)?,
        minimum: Amount::new(minimum.unwrap_or(0)),
        period_days: fields.parse_optional("period_days", parse_integer)?.unwrap_or(30),
        yearly_takings: Amount::new(fields.parse_optional("yearly_takings", parse_minor_units)?.unwrap_or(0)),
        year_days: fields.parse_optional("year_days", parse_integer)?.unwrap_or(365),
        sale_transfer_code: fields.parse_optional("sale_code", parse_integer)?.unwrap_or(0),
    };
    let divisor: Option<u16> = fields.parse_optional("minimum_divisor", parse_integer)?;
    if divisor.is_some_and(|divisor| divisor == 0 || minimum.is_some()) {
        return Err(fields
            .path_of("minimum_divisor")
            .field_error("must be at least 1, and cannot be combined with minimum"));
    }
    let terms = divisor.map_or(terms, |divisor| terms.with_minimum_payment_divisor(divisor));
    match terms.first_validation_error() {
        Some(MicrofinanceStatus::YearlyTakingsOutOfRange) if terms.yearly_takings.get() <= MONEY_MAX => {
            let reason = "conflicts with amount and share: repayment would take more than 30,000 days";
            Err(fields.path_of("yearly_takings").field_error(reason))
        }
        Some(status) => Err(fields.path_of(status.field()).field_error(status.reason())),
        None => Ok(terms),
    }
}

fn parse_provision_relief_policy(fields: &ObjectFields) -> Result<ProvisionCoverPolicy, FieldError> {
    let weight = |name: &str| match fields.parse_optional(name, parse_percent)? {
        Some(weight) if weight.exceeds_hundred() => {
            Err(fields.path_of(name).field_error("must be at most 100"))
        }
        weight => Ok(weight.unwrap_or(Percent::ZERO)),
    };
    Ok(ProvisionCoverPolicy {
        guarantee_weight: weight("guarantee_weight")?,
        collateral: weight("collateral_weight")?,
        group: weight("group_weight")?,
    })
}

fn parse_collateral_kind(json: &Json, path: &FieldPath) -> Result<CollateralKind, FieldError> {
    let name = parse_string(json, path)?;
    CollateralKind::from_name(name).ok_or_else(|| {
        let names: Vec<&str> = CollateralKind::ALL.iter().map(|kind| kind.name()).collect();
        path.field_error(format!("'{name}' is not one of {}", names.join(", ")))
    })
}

fn parse_group_members(json: &Json, path: &FieldPath) -> Result<Vec<AccountId>, FieldError> {
    if expect_list(json, path)?.len() >= GROUP_MEMBERS_MAX {
        return Err(path
            .field_error(format!("a group has at most {GROUP_MEMBERS_MAX} members, including its leader")));
    }
    Ok(parse_each(json, path, id)?.into_iter().map(AccountId::new).collect())
}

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
