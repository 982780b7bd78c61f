//! Receivables in JSON: orders, and claims as they stand.

use crate::answers::{Minor, answers};
use crate::terms::{Fields, day, percent};
use crate::{Json, Path, Wrong, boolean, id, money};
use fen_book::agreement::command::{AgreementAct, AgreementOrder};
use fen_book::receivables::order::{LateTerms, Passing, ReceivableAct, ReceivableOrder};
use fen_book::receivables::view::{HandoverView, Holding, ReceivableView};
use fen_book::{AccountId, Amount, BusinessDate};
use fen_terms::Percent;
use std::fmt::Write as _;

/// The ops about receivables, with the fields of each.
pub const RECEIVABLE_OPS: [(&str, &[&str]); 3] = [
    (
        "confirm_receivable",
        &[
            "id",
            "debtor_account_id",
            "supplier_account_id",
            "amount",
            "due_on",
            "penalty_rate",
            "overdue_product_id",
        ],
    ),
    (
        "pass_receivable",
        &[
            "id",
            "receivable_id",
            "debtor_account_id",
            "from_account_id",
            "to_account_id",
            "amount",
            "recourse",
        ],
    ),
    (
        "sell_receivable",
        &[
            "id",
            "receivable_id",
            "debtor_account_id",
            "from_account_id",
            "to_account_id",
            "amount",
            "price",
            "recourse",
        ],
    ),
];

/// One order, `op` being one of [`RECEIVABLE_OPS`].
pub(crate) fn receivable(op: &str, json: &Json, at: &Path) -> Result<AgreementOrder, Wrong> {
    let own = RECEIVABLE_OPS.iter().find(|(name, _)| *name == op).map_or(&[][..], |(_, fields)| fields);
    let known: Vec<&str> = ["op"].into_iter().chain(own.iter().copied()).collect();
    let fields = Fields::of(json, at, &known)?;
    let account = |name: &str| fields.must(name, id).map(AccountId::new);
    let amount = |name: &str| fields.must(name, money).map(Amount::new);
    let number = fields.must("id", id)?;
    let (debtor, receivable_id, act) = if op == "confirm_receivable" {
        let act = ReceivableAct::Confirm {
            supplier: account("supplier_account_id")?,
            amount: amount("amount")?,
            due_on: fields.must("due_on", day)?,
            is_elsewhere: false,
            late: LateTerms {
                penalty_rate: fields.may("penalty_rate", penalty_rate)?.unwrap_or_default(),
                product_id: fields.may("overdue_product_id", id)?.unwrap_or_default(),
            },
        };
        (account("debtor_account_id")?, number, act)
    } else {
        let passing = Passing {
            id: number,
            from: account("from_account_id")?,
            to: account("to_account_id")?,
            amount: amount("amount")?,
            with_recourse: fields.may("recourse", boolean)?.unwrap_or_default(),
            is_elsewhere: false,
        };
        let act = if op == "sell_receivable" {
            ReceivableAct::Sell { passing, price: amount("price")? }
        } else {
            ReceivableAct::Pass(passing)
        };
        let debtor = fields.may("debtor_account_id", id)?.map_or(AccountId::ZERO, AccountId::new);
        (debtor, fields.must("receivable_id", id)?, act)
    };
    Ok(AgreementOrder {
        account_id: debtor,
        effective_on: BusinessDate::default(),
        act: AgreementAct::Receivable(ReceivableOrder { receivable_id, act }),
    })
}

/// Penalty interest in per cent a year, as millionths.
fn penalty_rate(json: &Json, at: &Path) -> Result<u32, Wrong> {
    let rate = percent(json, at)?;
    let millionths = u128::from(rate.numerator()) * 10_000;
    let whole = millionths.checked_div(u128::from(rate.denominator()));
    let exact = whole.filter(|whole| whole * u128::from(rate.denominator()) == millionths);
    exact
        .and_then(|whole| u32::try_from(whole).ok())
        .ok_or_else(|| at.wrong(format!("{rate} is too exact: penalty interest has up to four decimals")))
}

/// Penalty interest, if any was agreed.
fn yearly(late: LateTerms) -> Option<Percent> {
    Percent::new(u64::from(late.penalty_rate), 10_000).filter(|rate| !rate.is_zero())
}

/// What was agreed for late payment, as fields behind others; nothing where nothing was.
fn late_fields(late: LateTerms) -> String {
    let mut fields = String::new();
    if let Some(rate) = yearly(late) {
        write!(fields, ",\"penalty_rate\":\"{rate}\"").expect("a string takes it");
    }
    if late.product_id != 0 {
        write!(fields, ",\"overdue_product_id\":\"{}\"", late.product_id).expect("a string takes it");
    }
    fields
}

/// What an order is called, and its fields behind the name.
pub(crate) fn write_receivable(out: &mut String, debtor: AccountId, order: &ReceivableOrder) {
    let id = order.receivable_id;
    let told = match &order.act {
        ReceivableAct::Confirm { supplier, amount, due_on, late, .. } => format!(
            "\"op\":\"confirm_receivable\",\"id\":\"{id}\",\"debtor_account_id\":\"{debtor}\",\
             \"supplier_account_id\":\"{supplier}\",\"amount\":\"{amount}\",\"due_on\":\"{due_on}\"{}",
            late_fields(*late)
        ),
        ReceivableAct::Pass(passing) => {
            format!("\"op\":\"pass_receivable\",{}", passing_fields(id, debtor, passing))
        }
        ReceivableAct::Sell { passing, price } => {
            format!(
                "\"op\":\"sell_receivable\",{},\"price\":\"{price}\"",
                passing_fields(id, debtor, passing)
            )
        }
        ReceivableAct::Settle { id: payment, is_paid } => format!(
            "\"op\":\"settle_receivable\",\"id\":\"{payment}\",\"receivable_id\":\"{id}\",\"paid\":{is_paid}"
        ),
    };
    out.push_str(&told);
}

fn passing_fields(receivable: u128, debtor: AccountId, passing: &Passing) -> String {
    let Passing { id, from, to, amount, with_recourse, .. } = passing;
    format!(
        "\"id\":\"{id}\",\"receivable_id\":\"{receivable}\",\"debtor_account_id\":\"{debtor}\",\
         \"from_account_id\":\"{from}\",\"to_account_id\":\"{to}\",\"amount\":\"{amount}\",\"recourse\":{with_recourse}"
    )
}

answers! {
    /// What somebody holds of a receivable.
    struct HoldingPaper of |holding: &Holding| {
        account_id: String,
        amount: Minor<u128>,
        /// Who pays if the debtor does not, the one who is asked first before the others.
        recourse_to: Vec<String>,
        under_way: bool = holding.is_under_way,
    }

    /// A part of a receivable changed hands.
    struct HandoverPaper of |handover: &HandoverView| {
        id: String,
        how: String,
        from_account_id: String = handover.from.to_string(),
        to_account_id: String = handover.to.to_string(),
        amount: Minor<u128>,
        price: Minor<u128>,
        on: String,
        recourse: bool = handover.with_recourse,
        /// `done`, `under_way` or `failed`.
        status: String = status(handover).to_owned(),
    }

    /// A receivable as of the business date.
    struct ReceivablePaper of |claim: &ReceivableView| {
        id: String,
        debtor_account_id: String = claim.debtor.to_string(),
        ledger: u32,
        amount: Minor<u128>,
        outstanding: Minor<u128>,
        confirmed_on: String,
        due_on: String,
        /// Per cent a year on what is late.
        penalty_rate: Option<String> [skip_serializing_if = "Option::is_none"] = yearly(claim.late).map(|rate| rate.to_string()),
        /// The loan product that takes over what is late.
        overdue_product_id: Option<String> [skip_serializing_if = "Option::is_none"]
            = (claim.late.product_id != 0).then(|| claim.late.product_id.to_string()),
        days_past_due: u32,
        class: String = claim.class.name().to_owned(),
        holdings: Vec<HoldingPaper>,
        handovers: Vec<HandoverPaper>,
    }
}

fn status(handover: &HandoverView) -> &'static str {
    match (handover.is_under_way, handover.has_failed) {
        (true, _) => "under_way",
        (false, true) => "failed",
        (false, false) => "done",
    }
}
