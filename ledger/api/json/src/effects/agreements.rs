//! Effects of changes to account agreements: spending rules, holds, dormant accounts, closed periods and
//! receivables.

use super::{Effect, KnownState, account_label, format_amount, format_unsigned_amount, saturating_to_i128};
use crate::agreement_reply::{CustomerResponse, RuleResponse};
use crate::responses::MinorUnits;
use fen_book::agreement::command::{AgreementAction, AgreementOperation};
use fen_book::customer::CustomerRecord;
use fen_book::deposit::sweep::Sweep;
use fen_book::microfinance::{MicrofinanceAction as Action, ProvisionCoverPolicy};
use fen_book::receivables::order::{ReceivableAction, ReceivableAssignment, ReceivableOperation};
use fen_book::{AccountId, Amount};

/// Describes the payments that a spending rule allows.
fn describe_spending_rule(rule: &RuleResponse, ledger: u32) -> String {
    let limits = [(rule.payment_max, "a payment"), (rule.day_max, "a day"), (rule.total_max, "in total")];
    let describe = |(limit, label): (Option<MinorUnits<u128>>, &str)| {
        Some(format!("{} {label}", format_amount(ledger, i128::try_from(limit?.0).ok()?)))
    };
    let mut parts: Vec<String> = limits.into_iter().filter_map(describe).collect();
    if !rule.payees.is_empty() || !rule.payee_codes.is_empty() {
        parts.push("to specific payees".to_owned());
    }
    parts.extend(rule.until.as_ref().map(|day| format!("until {day}")));
    parts
        .extend(rule.rest_to.as_ref().map(|account| format!("then the remainder goes to account {account}")));
    if parts.is_empty() { "a rule".to_owned() } else { parts.join(", ") }
}

/// Describes how an account is swept at the end of each day.
fn describe_sweep(sweep: &Sweep, ledger: u32) -> String {
    let (sum, other) = (|max| format_amount(ledger, saturating_to_i128(max)), account_label(sweep.to.get()));
    let above = sweep.ceiling.map(|max| format!("any balance above {} is moved to {other}", sum(max)));
    let below = sweep.floor.map(|min| format!("any shortfall below {} is covered from {other}", sum(min)));
    above.into_iter().chain(below).collect::<Vec<_>>().join(", ")
}

impl KnownState {
    /// Describes an account's current spending rule.
    fn describe_current_rule(&self, account: u128, ledger: u32) -> String {
        let rule = self.spending_rules_and_holds.get(&account).and_then(|found| found.rule.as_ref());
        rule.map_or_else(|| "none".to_owned(), |rule| describe_spending_rule(rule, ledger))
    }

    /// Returns the effects of one agreement operation.
    #[allow(clippy::wildcard_enum_match_arm, reason = "the table of operations describes the others")]
    pub fn agreement_effects(&self, order: &AgreementOperation) -> Vec<Effect> {
        let account = order.account_id.get();
        let (name, ledger) = (account_label(account), self.ledger_of_account(account));
        match &order.act {
            AgreementAction::EndRule => {
                vec![Effect::new(
                    format!("spending rule of {name}"),
                    self.describe_current_rule(account, ledger),
                    "none",
                )]
            }
            AgreementAction::SetRule(rule) => {
                let after = describe_spending_rule(&RuleResponse::from(&**rule), ledger);
                vec![Effect::new(
                    format!("spending rule of {name}"),
                    self.describe_current_rule(account, ledger),
                    after,
                )]
            }
            AgreementAction::SetSweep(sweep) => {
                let subject = format!("end-of-day sweep of {name}");
                vec![Effect::new(subject, "current agreement", describe_sweep(sweep, ledger))]
            }
            AgreementAction::ValueTransfer { transfer_id, value_on, correction } => {
                let mut after = format!("value date {value_on}");
                if let Some(specified) = correction {
                    let net = format_amount(ledger, specified.interest.saturating_sub(specified.tax));
                    after = format!("{after}, and interest of {net} is posted");
                }
                vec![Effect::new(format!("transfer {transfer_id} of {name}"), "booked", after)]
            }
            AgreementAction::Release { reference, left, by } => {
                let hold = self.describe_hold(account, *reference, ledger);
                let after = match by {
                    Some(by) => format!(
                        "{}, once all parties agree: {} agrees",
                        format_amount(ledger, saturating_to_i128(*left)),
                        account_label(by.get())
                    ),
                    None => format_amount(ledger, saturating_to_i128(*left)),
                };
                vec![Effect::new(format!("hold {reference} on {name}"), hold, after)]
            }
            AgreementAction::Microfinance(action) => {
                vec![microfinance_effect(action, order.account_id, ledger)]
            }
            AgreementAction::SetExchangeRate { from, rate } => {
                let new = crate::exchange::ExchangeRateResponse::from(&(*from, *rate));
                let [sold, base] = [new.ledger, new.base_ledger].map(fen_terms::shown::currency);
                let price = format!("{} {sold} = {} {base}, {} %", new.per, new.rate, new.margin);
                vec![Effect::new(format!("{sold} {from}"), "", price)]
            }
            AgreementAction::ReopenPeriod { from } => {
                vec![Effect::new(format!("value dates from {from}"), "closed", "reopened")]
            }
            AgreementAction::Receivable(order) => self.receivable_effects(AccountId::new(account), order),
            other => {
                let change = other.operation().spec().state_change;
                change.map(|(before, after)| Effect::new(name, before, after)).into_iter().collect()
            }
        }
    }

    /// Describes the amount held on an account under a reference.
    fn describe_hold(&self, account: u128, reference: u128, ledger: u32) -> String {
        let mut holds =
            self.spending_rules_and_holds.get(&account).into_iter().flat_map(|found| &found.holds);
        let expected = reference.to_string();
        let Some(hold) = holds.find(|hold| hold.reference == expected) else { return "nothing".to_owned() };
        let minor = hold.amount.parse().ok();
        minor.map_or_else(|| "entire balance".to_owned(), |minor| format_amount(ledger, minor))
    }

    #[allow(clippy::match_wildcard_for_single_variants, reason = "the other actions show no effects")]
    fn receivable_effects(&self, debtor: AccountId, order: &ReceivableOperation) -> Vec<Effect> {
        let id = order.receivable_id;
        match &order.act {
            ReceivableAction::Confirm { supplier, amount, due_on, .. } => {
                let ledger = self.ledger_of_account(debtor.get()).max(self.ledger_of_account(supplier.get()));
                let subject = format!(
                    "owed by {} to {}, receivable {id}",
                    account_label(debtor.get()),
                    account_label(supplier.get())
                );
                let after =
                    format!("{}, due on {due_on}", format_amount(ledger, saturating_to_i128(*amount)));
                vec![Effect::new(subject, format_amount(ledger, 0), after)]
            }
            ReceivableAction::Pass(assignment) => self.assignment_effects(id, assignment),
            ReceivableAction::Sell { passing: assignment, price } => {
                let mut effects = self.assignment_effects(id, assignment);
                let price = saturating_to_i128(*price);
                let changes =
                    [(assignment.from.get(), price), (assignment.to.get(), price.saturating_neg())].into();
                effects.extend(self.balance_effects(&changes));
                effects
            }
            _ => Vec::new(),
        }
    }

    /// Returns the effects of an assignment on both parties' holdings of a receivable.
    fn assignment_effects(&self, id: u128, assignment: &ReceivableAssignment) -> Vec<Effect> {
        let receivable = self.receivables.get(&id);
        let ledger =
            receivable.map_or_else(|| self.ledger_of_account(assignment.from.get()), |found| found.ledger);
        let holding_of = |account: AccountId| -> i128 {
            let (holdings, expected) =
                (receivable.into_iter().flat_map(|found| &found.holdings), account.to_string());
            let account_holdings = holdings.filter(|holding| holding.account_id == expected);
            account_holdings.filter_map(|holding| i128::try_from(holding.amount.0).ok()).sum()
        };
        let change = |account: AccountId, delta: i128| {
            let before = holding_of(account);
            let subject = format!("holding in receivable {id} of {}", account_label(account.get()));
            Effect::new(
                subject,
                format_amount(ledger, before),
                format_amount(ledger, before.saturating_add(delta)),
            )
        };
        let amount = saturating_to_i128(assignment.amount);
        vec![change(assignment.from, amount.saturating_neg()), change(assignment.to, amount)]
    }
}

/// Returns the effect of an operation on a takings loan or on loan security.
fn microfinance_effect(action: &Action, account: AccountId, ledger: u32) -> Effect {
    let money = |amount: &Amount| format_unsigned_amount(ledger, *amount);
    let (before, after) = match action {
        Action::Disburse { product_id, terms, .. } => {
            let (amount, fee, share) = (money(&terms.amount), money(&terms.fee), terms.share);
            let repaid = format!("repaid by {share} % of sales, the rest on {}", terms.final_due_date);
            ("none", format!("{amount} of product {product_id} with a fee of {fee}, {repaid}"))
        }
        Action::Repay { amount, .. } => ("owed", format!("{} repaid", money(amount))),
        Action::WriteOff { .. } => ("owed", "written off".to_owned()),
        Action::AllowNewLoans { .. } => ("written off", "the borrower may take new loans".to_owned()),
        Action::AddGuarantee { guarantor, amount, .. } => {
            ("owed", format!("guaranteed by account {guarantor} for {}", money(amount)))
        }
        Action::ReleaseGuarantee { guarantor, .. } => {
            ("guaranteed", format!("account {guarantor} is released"))
        }
        Action::CallGuarantee { guarantor, .. } => {
            ("overdue", format!("arrears are collected from the held savings of account {guarantor}"))
        }
        Action::PutCollateral { collateral_id, value, .. } => {
            ("last valuation", format!("item {collateral_id} is valued at {}", money(value)))
        }
        Action::PledgeCollateral { owner, collateral_id, amount, .. } => {
            ("owed", format!("secured by item {collateral_id} of account {owner} for {}", money(amount)))
        }
        Action::ReleaseCollateral { owner, collateral_id, .. } => {
            ("secured", format!("item {collateral_id} of account {owner} is released"))
        }
        Action::SetGroup { members } => ("current group", format!("{} other members", members.len())),
        Action::SecureByGroup { .. } => ("owed", "secured by the borrower's group".to_owned()),
        Action::CallGroup { .. } => {
            ("overdue", "arrears are collected from the group's other members".to_owned())
        }
        Action::Message(_) => ("none", "updated by another shard".to_owned()),
        Action::SetCoverPolicy {
            product_id,
            policy: ProvisionCoverPolicy { guarantee_weight, collateral, group },
        } => {
            let weights =
                format!("guarantees {guarantee_weight} %, collateral {collateral} %, groups {group} %");
            return Effect::new(format!("cover policy of product {product_id}"), "current weights", weights);
        }
    };
    let loan = action.loan_id().map_or_default(|id| format!("loan {id} of "));
    Effect::new(format!("{loan}account {account}"), before, after)
}

/// Describes the changes to a customer's state and limits.
pub fn describe_customer_change(
    account: AccountId,
    before: Option<&CustomerResponse>,
    record: &CustomerRecord,
) -> String {
    let ledger = record.ledger.get();
    let format_limit = |amount: Option<u128>| {
        amount.map_or("none".to_owned(), |amount| format_unsigned_amount(ledger, Amount::new(amount)))
    };
    let old_limits =
        before.map(|old: &CustomerResponse| [old.day_max, old.year_max, old.balance_max, old.owed_max]);
    let new_limits = [
        ("daily limit", record.day_max),
        ("yearly limit", record.year_max),
        ("maximum balance", record.balance_max),
        ("maximum debt", record.owed_max),
    ];
    let mut changes: Vec<(&str, String, String)> =
        vec![("state", before.map_or("active", |old| &old.state).to_owned(), record.state.name().to_owned())];
    changes.extend(new_limits.into_iter().zip(old_limits.unwrap_or_default()).map(|((label, new), old)| {
        (label, format_limit(old.map(|old| old.0)), format_limit(new.map(Amount::get)))
    }));
    changes.retain(|(_, before, after)| before != after);
    let descriptions: Vec<String> = changes
        .into_iter()
        .map(|(subject, before, after)| format!("{subject} from {before} to {after}"))
        .collect();
    let descriptions =
        if descriptions.is_empty() { "no limit changes".to_owned() } else { descriptions.join(", ") };
    format!("customer of account {account}: {descriptions}")
}
