//! Effects of loan events. Those on amounts follow from the action's payment direction and debt change.

use super::{Effect, KnownState, account_label, format_amount, format_unsigned_amount, saturating_to_i128};
use crate::loan_reply::LoanResponse;
use fen_book::loan::order::{
    ALL_AMOUNTS_DUE, DebtChange, LoanAction, LoanOperation, PaymentDirection, Reschedule,
};
use fen_book::{AccountId, Amount, BusinessDate};

/// Returns the amount owed on a loan today, excluding future interest.
fn owed_today(loan: &LoanResponse) -> i128 {
    loan.owed_today.unwrap_or(loan.balances).total().0
}

/// Describes the terms that a reschedule changes.
fn describe_reschedule(change: &Reschedule) -> String {
    let date = |date: BusinessDate| date.day().map_or_default(|day| day.to_string());
    let terms = [
        change.shift.map(|(from, to)| format!("due date {} moved to {}", date(from), date(to))),
        change.rate.map(|rate| format!("rate {rate} %")),
        change.periods.map(|periods| format!("{periods} instalments")),
        change.first_due_on.map(|day| format!("first due on {}", date(day))),
        change.period.map(|_| "a new interval between due dates".to_owned()),
        change.is_reamortisation.then(|| "arrears spread over the remaining instalments".to_owned()),
    ];
    terms.into_iter().flatten().collect::<Vec<_>>().join(", ")
}

impl KnownState {
    /// Returns the account named by a loan operation, or else the loan's own repayment account.
    fn loan_operation_account(&self, operation: &LoanOperation) -> u128 {
        let specified = operation.act.payment_account().map_or(0, AccountId::get);
        let loan_account =
            || self.loans.get(&operation.loan_id).and_then(|loan| loan.account_id.parse().ok());
        if specified == 0 { loan_account().unwrap_or(0) } else { specified }
    }

    /// Returns the effects of one loan event.
    pub fn loan_effects(&self, operation: &LoanOperation) -> Vec<Effect> {
        let (loan, account) = (self.loans.get(&operation.loan_id), self.loan_operation_account(operation));
        let amount = Amount::new(operation.act.amount_towards_limits());
        if amount == ALL_AMOUNTS_DUE {
            return Vec::new();
        }
        let amount = saturating_to_i128(amount);
        let ledger = self.ledger_of_account(account);
        let owed = loan.map(owed_today);
        if let Some(payment) = operation.act.payment_direction() {
            let change =
                if payment == PaymentDirection::Collected { amount.saturating_neg() } else { amount };
            let fee = operation.act.merchant().and_then(|merchant| merchant.fee);
            let fee = fee.map(|(account, fee)| (account.get(), saturating_to_i128(fee)));
            let change = change.saturating_sub(fee.map_or(0, |(_, fee)| fee));
            let mut effects = self.balance_effects(&[(account, change)].into_iter().chain(fee).collect());
            let settled = owed.filter(|_| operation.act.debt_change() == Some(DebtChange::Derecognised));
            effects.extend(settled.map(|owed| {
                Effect::new(
                    format!("amount waived on loan {}", operation.loan_id),
                    format_amount(ledger, 0),
                    format_amount(ledger, owed.saturating_sub(amount)),
                )
            }));
            return effects;
        }
        if let Some(change) = operation.act.debt_change() {
            let Some(owed) = owed else { return Vec::new() };
            let after = match change {
                DebtChange::Raised => owed.saturating_add(amount),
                DebtChange::Lowered => owed.saturating_sub(amount),
                DebtChange::Derecognised => 0,
            };
            let subject = format!("amount owed on loan {}", operation.loan_id);
            return vec![Effect::new(subject, format_amount(ledger, owed), format_amount(ledger, after))];
        }
        #[allow(clippy::wildcard_enum_match_arm, reason = "the other events are payments or change the debt")]
        match &operation.act {
            LoanAction::OpenLine(_) => {
                let (subject, zero) =
                    (format!("credit line of {}", account_label(account)), format_amount(ledger, 0));
                vec![Effect::new(subject, zero, format_amount(ledger, amount))]
            }
            LoanAction::Reverse { event_id, .. } => {
                let subject = format!("event {event_id} of loan {}", operation.loan_id);
                vec![Effect::new(subject, "booked", "reversed")]
            }
            LoanAction::Reschedule(change) => vec![Effect::new(
                format!("schedule of loan {}", operation.loan_id),
                "as agreed",
                describe_reschedule(change),
            )],
            _ => Vec::new(),
        }
    }

    /// Describes a loan event in one line, which starts with the name of its operation.
    pub fn describe_loan_operation(&self, name: &str, event: &LoanOperation) -> String {
        let amount = Amount::new(event.act.amount_towards_limits());
        let account = self.loan_operation_account(event);
        let name = name.replace('_', " ");
        let ledger = self.ledger_of_account(account);
        let amount_text = if amount.is_zero() || amount == ALL_AMOUNTS_DUE {
            String::new()
        } else if ledger == 0 {
            format!(" of {amount} in minor units")
        } else {
            format!(" of {}", format_unsigned_amount(ledger, amount))
        };
        let owed = self.loans.get(&event.loan_id).map(owed_today);
        let owed = owed
            .filter(|_| event.act.debt_change() == Some(DebtChange::Derecognised))
            .map(|owed| format!(", of which {} is owed", format_amount(ledger, owed)));
        let account_text = if account == 0 { String::new() } else { format!(", {}", account_label(account)) };
        format!("{name}{amount_text}, loan {}{}{account_text}", event.loan_id, owed.unwrap_or_default())
    }
}
