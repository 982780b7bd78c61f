//! Script lines that show what a loan event would do, without posting it.
//!
//! ```text
//! quote loan-1 on=2018-12-01                  the amount that settles the loan on that date
//! preview loan-1 periods=8                    the instalments after this rescheduling
//! ```

use crate::args::ScriptArgs;
use crate::loans::{command_from_fields, format_loan_components, set_field, status_text};
use crate::output;
use crate::run::ScriptRunner;
use crate::subject::{LoanQuery, LoanQueryResult};
use fen_book::LoanNumber;
use fen_book::loan::order::LoanAction;
use fen_json::command::ExecCommand;
use fen_json::loans::LoanEventRequest;
use fen_terms::Day;
use serde_json::{Map, Value};

impl ScriptRunner<'_> {
    /// `quote NAME [on=DATE]`, or `preview NAME [on=DATE] OPTIONS`
    pub(crate) fn loan_query(&mut self, verb: &str, args: &mut ScriptArgs<'_>) -> Result<(), String> {
        let name = args.next_required("the loan's name")?;
        let loan = self.names.loan_id(name);
        let on =
            args.take_option("on").map(|text| Day::parse(text).ok_or("on= is not a date")).transpose()?;
        let query = if verb == "quote" {
            LoanQuery::PayoffQuote(LoanNumber(loan), on)
        } else {
            let mut fields = Map::new();
            fields.insert("op".to_owned(), Value::from("reschedule"));
            for (key, value) in args.take_remaining_options() {
                set_field(&mut fields, key, value)?;
            }
            let ExecCommand::LoanEvents(_, mut events) = command_from_fields(&fields)? else {
                return Err("expected a loan event".to_owned());
            };
            let Some(LoanAction::Reschedule(change)) =
                events.pop().map(LoanEventRequest::into_command).map(|order| order.act)
            else {
                return Err("expected a rescheduling".to_owned());
            };
            LoanQuery::ReschedulePreview(LoanNumber(loan), change, on)
        };
        match self.ledger_under_test.loan_query(query) {
            LoanQueryResult::PayoffQuote(quote) => {
                let money = self.money_formatter(name);
                let (payoff, owed) = (money(quote.payoff), format_loan_components(&quote.owed, &money));
                self.output.push(output::format_labelled_line(
                    name,
                    &format!("settles at {payoff} on {}: {owed}", quote.on),
                ));
            }
            LoanQueryResult::ReschedulePreview(view) => {
                self.output.push(format!("preview of {name}"));
                self.print_instalment_rows(name, &view);
            }
            LoanQueryResult::Rejected(status) => {
                self.results.loan_statuses.insert(status.name());
                self.output.push(output::format_labelled_line(name, &status_text(status.name())));
            }
        }
        Ok(())
    }
}
