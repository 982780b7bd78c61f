//! Effects of changes to account agreements: spending rules, holds, dormant accounts, closed periods and
//! receivables.

use super::{VisibleAccountsAndLoans, account_label, format_amount};
use crate::microfinance::describe_microfinance_change;
use fen_access::request::ProposalEffect;
use fen_book::agreement::command::{AgreementAction, AgreementOperation};
use fen_book::deposit::sweep::Sweep;
use fen_book::receivables::order::{ReceivableAction, ReceivableAssignment, ReceivableOperation};
use fen_book::{AccountId, Amount};
use fen_json::agreement_reply::RuleResponse;
use fen_json::responses::MinorUnits;

fn build_effect(
    subject: impl Into<String>,
    before: impl Into<String>,
    after: impl Into<String>,
) -> ProposalEffect {
    ProposalEffect { subject: subject.into(), value_before: before.into(), value_after: after.into() }
}

fn saturating_to_i128(amount: Amount) -> i128 {
    i128::try_from(amount.get()).unwrap_or(i128::MAX)
}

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

impl VisibleAccountsAndLoans {
    /// Describes an account's current spending rule.
    fn describe_current_rule(&self, account: u128, ledger: u32) -> String {
        let rule = self.spending_rules_and_holds.get(&account).and_then(|found| found.rule.as_ref());
        rule.map_or_else(|| "none".to_owned(), |rule| describe_spending_rule(rule, ledger))
    }

    /// Returns the effects of one agreement operation.
    #[allow(clippy::wildcard_enum_match_arm, reason = "the table of operations describes the others")]
    pub(super) fn agreement_effects(&self, order: &AgreementOperation) -> Vec<ProposalEffect> {
        let account = order.account_id.get();
        let (name, ledger) = (account_label(account), self.ledger_of_account(account));
        match &order.act {
            AgreementAction::EndRule => {
                vec![build_effect(
                    format!("spending rule of {name}"),
                    self.describe_current_rule(account, ledger),
                    "none",
                )]
            }
            AgreementAction::SetRule(rule) => {
                let after = describe_spending_rule(&RuleResponse::from(&**rule), ledger);
                vec![build_effect(
                    format!("spending rule of {name}"),
                    self.describe_current_rule(account, ledger),
                    after,
                )]
            }
            AgreementAction::SetSweep(sweep) => {
                let subject = format!("end-of-day sweep of {name}");
                vec![build_effect(subject, "current agreement", describe_sweep(sweep, ledger))]
            }
            AgreementAction::ValueTransfer { transfer_id, value_on, correction } => {
                let mut after = format!("value date {value_on}");
                if let Some(specified) = correction {
                    let net = format_amount(ledger, specified.interest.saturating_sub(specified.tax));
                    after = format!("{after}, and interest of {net} is posted");
                }
                vec![build_effect(format!("transfer {transfer_id} of {name}"), "booked", after)]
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
                vec![build_effect(format!("hold {reference} on {name}"), hold, after)]
            }
            AgreementAction::Microfinance(action) => {
                let (subject, before, after) = describe_microfinance_change(action, order.account_id, ledger);
                vec![build_effect(subject, before, after)]
            }
            AgreementAction::ReopenPeriod { from } => {
                vec![build_effect(format!("value dates from {from}"), "closed", "reopened")]
            }
            AgreementAction::Receivable(order) => self.receivable_effects(AccountId::new(account), order),
            other => {
                let change = other.operation().spec().state_change;
                change.map(|(before, after)| build_effect(name, before, after)).into_iter().collect()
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
    fn receivable_effects(&self, debtor: AccountId, order: &ReceivableOperation) -> Vec<ProposalEffect> {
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
                vec![build_effect(subject, format_amount(ledger, 0), after)]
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
    fn assignment_effects(&self, id: u128, assignment: &ReceivableAssignment) -> Vec<ProposalEffect> {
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
            build_effect(
                subject,
                format_amount(ledger, before),
                format_amount(ledger, before.saturating_add(delta)),
            )
        };
        let amount = saturating_to_i128(assignment.amount);
        vec![change(assignment.from, amount.saturating_neg()), change(assignment.to, amount)]
    }
}
