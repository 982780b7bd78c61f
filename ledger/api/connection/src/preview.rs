//! The previews of `fen exec` and REST: a write with `"preview": true`.
//!
//! The flag is taken off the line before the command is read, so no operation knows about it. The response is that of
//! the write, with a further member `preview`.

use crate::lines::format_reply;
use fen_book::Reply;
use fen_book::agreement::command::AgreementCommand;
use fen_book::loan::command::{LoanCommand, LoanReply};
use fen_json::command::ExecCommand;
use fen_json::loan_reply::LoanResponse;
use fen_json::loans::LoanEventRequest;
use fen_json::reply::{JsonResponse, format_response};
use fen_json::{FieldError, FieldPath};
use fen_ledger::Transfer;
use fen_ledger::payment::PaymentOutcome;
use fen_ledger::{Body, InvalidRequest, OpenedAccount};
use serde::Deserialize;
use serde_json::value::RawValue;
use std::borrow::Cow;

/// What a command would do. The loans have the form that [`loan`](crate::Connection#method.loan) returns.
pub type Preview = fen_book::Preview<LoanResponse>;

const FLAG_KEY: &str = "\"preview\"";

/// Returns a line without its member `preview`, and whether that was `true`. Spaces replace the member, so that errors
/// keep their columns. Anything but one boolean stays in the line, where the command's reader rejects it.
pub fn take_preview_flag(line: &str) -> (Cow<'_, str>, bool) {
    blank_out_flag(line).map_or((line.into(), false), |(line, is_preview)| (line.into(), is_preview))
}

fn blank_out_flag(line: &str) -> Option<(String, bool)> {
    #[derive(Deserialize)]
    struct Flag<'a> {
        #[serde(borrow)]
        preview: &'a RawValue,
    }

    // Most lines have no flag, and may hold thousands of transfers.
    let line = Some(line).filter(|line| line.contains(FLAG_KEY))?;
    let value = serde_json::from_str::<Flag<'_>>(line).ok()?.preview.get();
    let is_preview = value.parse().ok()?;
    let (before, rest) = line.split_at(value.as_ptr().addr() - line.as_ptr().addr());
    let before = before.trim_end().strip_suffix(':')?.trim_end().strip_suffix(FLAG_KEY)?.trim_end();
    let after = rest[value.len()..].trim_start();
    let (before, after) = match before.strip_suffix(',') {
        Some(before) => (before, after),
        None => (before, after.strip_prefix(',').unwrap_or(after)),
    };
    Some(([before, &" ".repeat(line.len() - before.len() - after.len()), after].concat(), is_preview))
}

/// A line that is to be previewed.
pub struct PreviewLine {
    /// The command that the line would execute.
    pub command: Body,
    /// The customer who must exist, for `add_account`.
    pub customer: Option<u64>,
    op: &'static str,
    opened_account: Option<OpenedAccount>,
}

impl TryFrom<ExecCommand> for PreviewLine {
    type Error = FieldError;

    fn try_from(line: ExecCommand) -> Result<Self, FieldError> {
        let (op, mut customer, mut opened_account) = (line.operation_name(), None, None);
        let invalid = |reason: &str| FieldPath::Root.field("preview").field_error(reason);
        let needs_one_product = || invalid("needs a line with exactly one product");
        let command = match line {
            ExecCommand::OpenCustomerAccount(owner, account) => {
                (customer, opened_account) = (owner, Some(account.ids(owner)));
                Body::Accounts(vec![account.to_account(owner)])
            }
            ExecCommand::CreateAccounts(events) => Body::Accounts(events),
            ExecCommand::CreateAccountsWithOpening(events) => Body::Openings(events),
            ExecCommand::CreateTransfers(events) | ExecCommand::CreateDescribedTransfers(events, _) => {
                Body::Transfers(events)
            }
            ExecCommand::CreateTransfersWithBalances(events) => Body::TransfersWithBalances(events),
            ExecCommand::SetLimits(events) => Body::Limits(events),
            ExecCommand::PostPendingChains(events) | ExecCommand::VoidPendingChains(events) => {
                Body::ChainEnds(events)
            }
            ExecCommand::LoanEvents(_, events) => Body::Loans(
                LoanCommand::Orders(events.into_iter().map(LoanEventRequest::into_command).collect())
                    .encode(),
            ),
            ExecCommand::DayEnd(through) => {
                Body::Loans(LoanCommand::DayEnd { through, loans_max: 0 }.encode())
            }
            ExecCommand::Agreements(_, events) => Body::Agreements(AgreementCommand::Orders(events).encode()),
            ExecCommand::PutProducts(products) => {
                let [product] = products.try_into().map_err(|_| needs_one_product())?;
                let command = LoanCommand::PutProduct(Box::new(product));
                command.unencodable_product_status().map_or(Ok(()), |status| Err(invalid(status.name())))?;
                Body::Loans(command.encode())
            }
            ExecCommand::PutDepositProducts(products) => {
                let [product] = products.try_into().map_err(|_| needs_one_product())?;
                let command = AgreementCommand::PutProduct(Box::new(product));
                command.encoding_rejection().map_or(Ok(()), |status| Err(invalid(status.name())))?;
                Body::Agreements(command.encode())
            }
            ExecCommand::PutLabel(..) => {
                return Err(invalid("is not available for a label, which posts nothing"));
            }
            ExecCommand::Payment(..) => return Err(invalid("needs the payment's planned transfers")),
            ExecCommand::Report(_)
            | ExecCommand::LookupPayments(_)
            | ExecCommand::LookupLabel(_)
            | ExecCommand::LookupProducts(_)
            | ExecCommand::LookupAccounts(_)
            | ExecCommand::LookupTransfers(_)
            | ExecCommand::LookupPositions(_)
            | ExecCommand::AccountTransfers(_)
            | ExecCommand::AccountBalances(_)
            | ExecCommand::QueryAccounts(_)
            | ExecCommand::QueryTransfers(_)
            | ExecCommand::AdvanceClock(_) => {
                return Err(invalid(&format!("is for writes, and {op} is not one")));
            }
        };
        Ok(Self { command, customer, op, opened_account })
    }
}

impl PreviewLine {
    /// Formats the response line.
    ///
    /// # Errors
    /// See [`check_preview_is_whole`].
    pub fn format(&self, preview: &Preview) -> Result<String, InvalidRequest> {
        check_preview_is_whole(preview)?;
        let results = match (&preview.reply, self.opened_account) {
            (Reply::Accounts(outcomes), Some(opened)) => format_response(self.op, &[(outcomes[0], opened)]),
            (reply, _) => format_reply(self.op, reply),
        };
        Ok(with_preview(&results, preview))
    }
}

fn with_preview(response: &str, preview: &Preview) -> String {
    let results = response.strip_suffix('}').expect("a response is an object");
    format!("{results},{}}}", preview_member(preview))
}

/// Formats the response to the preview of a payment's chain. Returns `None` if the preview is of something else.
pub fn format_payment_preview(op: &str, chain: &[Transfer], preview: &Preview) -> Option<String> {
    let Reply::Transfers(outcomes) = &preview.reply else { return None };
    Some(with_preview(&format_response(op, &[PaymentOutcome::of_chain(chain, outcomes)]), preview))
}

/// Checks that a preview covers all that its caller would execute.
///
/// # Errors
/// Returns an error if it covers only the first step of a day-end.
pub fn check_preview_is_whole(preview: &Preview) -> Result<(), InvalidRequest> {
    let is_partial = matches!(preview.reply, Reply::Loans(LoanReply::DayEnd(step)) if !step.is_done);
    if is_partial { Err(InvalidRequest::DayEndTooLargeToPreview) } else { Ok(()) }
}

/// Formats the member `preview` of a JSON response, with its name.
pub fn preview_member(preview: &Preview) -> String {
    format!(
        r#""preview":{{"postings":{},"accounts":{},"loans":{},"needs_approval":{}}}"#,
        json_list(&preview.postings),
        json_list(&preview.accounts),
        serde_json::to_string(&preview.loans).expect("serializing a response cannot fail"),
        preview.needs_approval,
    )
}

fn json_list(records: &[impl JsonResponse]) -> String {
    let to_json = |record| {
        let mut json = String::new();
        JsonResponse::append_json(record, &mut json);
        json
    };
    format!("[{}]", records.iter().map(to_json).collect::<Vec<_>>().join(","))
}
