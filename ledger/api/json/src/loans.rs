//! Loan events as commands. Their requests are in `requests/loans.rs`.

use fen_book::BusinessDate;
use fen_book::loan::order::{LoanAction, LoanOperation};
use fen_terms::Day;

/// The ops of loan events, in the order of [`LoanAction::number`].
pub const LOAN_OPS: [&str; LoanAction::NAMES.len()] = LoanAction::NAMES;

/// A loan event as sent by the client. The loan and the date may be omitted when the ledger can infer them.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct LoanEventRequest(pub(crate) LoanOperation);

/// Converts a calendar day to the ledger's business date.
pub fn business_date(day: Day) -> BusinessDate {
    BusinessDate::from(day)
}

impl LoanEventRequest {
    /// Converts the event to a ledger command. The ledger fills in omitted values: the loan of the event
    /// being waived or reversed, and the business date.
    pub fn into_command(self) -> LoanOperation {
        self.0
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::command::{ExecCommand, parse_command};
    use crate::parse;

    fn parse_test_events(text: &str) -> Result<Vec<LoanEventRequest>, String> {
        let command = parse_command(&parse(text).unwrap()).map_err(|error| error.field)?;
        let ExecCommand::LoanEvents(_, events) = command else { panic!("{text}") };
        Ok(events)
    }

    #[test]
    fn event_parses_inline_or_from_a_list() {
        let flat =
            r#"{"op":"repay","id":"7","loan_id":1,"account_id":2,"amount":"50","effective_on":"2026-03-02"}"#;
        let batched = r#"{"op":"repay","events":[{"id":7,"loan_id":1,"account_id":2,"amount":50,"effective_on":"2026-03-02"}]}"#;
        assert_eq!(parse_test_events(flat).unwrap(), parse_test_events(batched).unwrap());
        assert_eq!(parse_test_events(&flat.replace("amount", "amont")), Err("amont".into()));
        assert_eq!(parse_test_events(&batched.replace("amount", "amont")), Err("events[0].amont".into()));
        assert_eq!(parse_test_events(&batched.replace("]}", "],\"id\":1}")), Err("id".into()));
        assert_eq!(parse_test_events(&flat.replace("03-02", "02-30")), Err("effective_on".into()));
    }

    #[test]
    fn each_op_accepts_only_its_own_fields() {
        for op in LOAN_OPS {
            let extra_fields = match op {
                "charge" => r#","kind":"penalty","due_on":"2026-04-01","amount":"5""#,
                "reschedule" => r#","from":"2026-04-01","to":"2026-04-15""#,
                "waive_debt" => r#","kind":"interest","amount":"5""#,
                "migrate_loan" => concat!(
                    r#","product_id":1,"account_id":1,"amount":"5","disbursed_on":"2026-01-02","#,
                    r#""migration_account_id":2,"paid":"0""#
                ),
                "settle" => r#","amount":"0""#,
                "open_line" | "repay" | "prepay" | "chargeback" | "refund" | "recover" => r#","amount":"5""#,
                "disburse" => {
                    r#","product_id":1,"amount":"5","rounding":{"mode":"half_up","to":"1"},"score":600"#
                }
                _ => "",
            };
            let line =
                format!(r#"{{"op":"{op}","id":1,"loan_id":2,"effective_on":"2026-03-02"{extra_fields}}}"#);
            assert!(parse_test_events(&line).is_ok(), "{op}");
            assert_eq!(parse_test_events(&line.replace("loan_id", "lone_id")), Err("lone_id".into()), "{op}");
        }
        assert_eq!(parse_test_events(r#"{"op":"settle","id":1,"loan_id":2}"#), Err("amount".into()));
        assert_eq!(parse_test_events(r#"{"op":"charge","kind":"tax"}"#), Err("kind".into()));
        assert_eq!(parse_test_events(r#"{"op":"reschedule","from":"2026-04-01"}"#), Err("to".into()));
    }
}
