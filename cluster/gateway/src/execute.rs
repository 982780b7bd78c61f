//! Executes any `fen exec` command, from its JSON to its response line.

use super::{CallContext, Gateway, malformed_response};
use bytes::Bytes;
use fen_access::Operation;
use fen_api::preview::{self, PreviewLine, take_preview_flag};
use fen_api::{ErrorCause, records, replies, search, wire};
use fen_base::error::ServeError;
use fen_book::loan::command::LOAN_OPERATIONS_MAX;
use fen_book::{
    Account, AccountWithReservations, CreateAccountStatus, CreateTransferStatus, Timestamp,
    TimestampedStatus, Transfer,
};
use fen_json::command::{ExecCommand, parse_command};
use fen_json::loans::LoanEventRequest;
use fen_json::reply::{JsonResponse, format_response};
use fen_json::{FieldError, FieldPath, parse_request};
use fen_ledger::customer_accounts::any_account_of;
use fen_ledger::{InvalidRequest, NewAccount, OpenedAccount, Period};
use fen_node::directory::command_content::read_operation_for_command;
use fen_shard::caller::Caller;
use fen_shard::kind;
use fen_terms::Day;
use futures_util::future::BoxFuture;
use std::fmt::Write as _;
use std::sync::Arc;
use zerocopy::{Immutable, IntoBytes};

/// The reason why a command produced no reply.
#[derive(Debug)]
pub(crate) enum ExecuteError {
    /// The input is not a valid command. Names the field and the reason.
    Invalid(FieldError),
    /// The cluster is unavailable or rejected the entire command.
    Serve(ServeError),
}

impl From<ServeError> for ExecuteError {
    fn from(error: ServeError) -> Self {
        Self::Serve(error)
    }
}

impl From<FieldError> for ExecuteError {
    fn from(invalid: FieldError) -> Self {
        Self::Invalid(invalid)
    }
}

/// A result that includes its status name.
struct ResultWithStatusName(wire::Result);
struct DayEndJsonResponse(wire::DayEndStepResult);

impl JsonResponse for ResultWithStatusName {
    fn append_json(&self, out: &mut String) {
        let wire::Result { timestamp, name, .. } = &self.0;
        write!(out, "{{\"timestamp\":{timestamp},\"status\":\"{name}\"}}")
            .expect("writing to a string cannot fail");
    }
}

impl JsonResponse for DayEndJsonResponse {
    fn append_json(&self, out: &mut String) {
        let wire::DayEndStepResult { result, business_date, loans, .. } = &self.0;
        let wire::Result { timestamp, name, .. } = result.clone().unwrap_or_default();
        let date =
            Day::from_number(*business_date).map_or_else(|| "null".to_owned(), |day| format!("\"{day}\""));
        write!(
            out,
            "{{\"timestamp\":{timestamp},\"status\":\"{name}\",\"business_date\":{date},\"loans\":{loans}}}"
        )
        .expect("writing to a string cannot fail");
    }
}

fn pack_records<R: IntoBytes + Immutable>(records: &[R]) -> Bytes {
    Bytes::copy_from_slice(records.as_bytes())
}

fn require_decoded<T>(decoded: Option<Vec<T>>) -> Result<Vec<T>, ServeError> {
    decoded.ok_or_else(malformed_response)
}

fn to_wire_ids(ids: impl Iterator<Item = u128>) -> wire::Ids {
    wire::Ids { ids: ids.map(|id| records::u128_to_wire(id).unwrap_or_default()).collect() }
}

fn decode_outcomes<S>(
    packed: &[u8],
    status: impl Fn(u16) -> Option<S>,
) -> Result<Vec<TimestampedStatus<S>>, ServeError> {
    let results = records::unpack_results(packed).ok_or_else(malformed_response)?;
    let outcome = |result: records::PackedResult| {
        Some(TimestampedStatus { timestamp: result.timestamp, status: status(result.status)? })
    };
    require_decoded(results.into_iter().map(outcome).collect())
}

fn decode_found_accounts(message: &wire::Accounts) -> Result<Vec<Option<Account>>, ServeError> {
    let decode = |found: &wire::FoundAccount| found.account.as_ref().map(records::decode_account).transpose();
    message.found.iter().map(decode).collect::<Result<_, _>>().map_err(|_| malformed_response())
}

fn decode_found_transfers(message: &wire::Transfers) -> Result<Vec<Option<Transfer>>, ServeError> {
    let decode =
        |found: &wire::FoundTransfer| found.transfer.as_ref().map(records::decode_transfer).transpose();
    message.found.iter().map(decode).collect::<Result<_, _>>().map_err(|_| malformed_response())
}

impl Gateway {
    /// Parses a line, executes or previews its command, and returns the reply.
    pub(crate) async fn execute(&self, line: &str, call: &CallContext) -> Result<String, ExecuteError> {
        if let Some(command) = preview::decode_request(line) {
            return Ok(preview::encode_response(&Box::pin(self.preview(command, call)).await?));
        }
        let (line, is_preview) = take_preview_flag(line);
        let json =
            parse_request(&line).map_err(|malformed| FieldPath::Root.field_error(malformed.to_string()))?;
        let command = parse_command(&json)?;
        if is_preview { self.preview_line(command, call) } else { self.dispatch_command(command, call) }.await
    }

    /// Previews a parsed command and returns the reply.
    pub(crate) fn preview_line<'a>(
        &'a self,
        command: ExecCommand,
        call: &'a CallContext,
    ) -> BoxFuture<'a, Result<String, ExecuteError>> {
        Box::pin(async move {
            let line = PreviewLine::try_from(command)?;
            // The preview comes first, so that the audit stream has it as one.
            let preview = self.preview(line.command.clone(), call).await?;
            if let Some(customer) = line.customer {
                self.require_customer(customer, call).await?;
            }
            Ok(line.format(&preview))
        })
    }

    /// Executes a parsed command and returns its reply.
    pub(crate) fn dispatch_command<'a>(
        &'a self,
        command: ExecCommand,
        call: &'a CallContext,
    ) -> BoxFuture<'a, Result<String, ExecuteError>> {
        Box::pin(async move {
            if let Some(operation) = read_operation_for_command(&command) {
                self.authorize_current_caller(operation)?;
            }
            let op = command.operation_name();
            Ok(match command {
                ExecCommand::OpenCustomerAccount(customer, account) => format_response(
                    op,
                    &[Box::pin(self.open_customer_account(customer, account, call)).await?],
                ),
                ExecCommand::CreateAccounts(events) => {
                    format_response(op, &self.submit_accounts(&events, call).await?)
                }
                ExecCommand::CreateTransfers(events) => {
                    let (response, _) =
                        self.submit_records(kind::CREATE_TRANSFERS, pack_records(&events), call).await?;
                    format_response(op, &decode_outcomes(&response, CreateTransferStatus::from_number)?)
                }
                ExecCommand::CreateTransfersWithBalances(events) => {
                    let receipts = self.submit_with_receipts(pack_records(&events), call).await?.receipts;
                    format_response(
                        op,
                        &require_decoded(receipts.iter().map(replies::decode_transfer_receipt).collect())?,
                    )
                }
                ExecCommand::CreateAccountsWithOpening(events) => {
                    let openings = self.submit_account_openings(pack_records(&events), call).await?.openings;
                    format_response(
                        op,
                        &require_decoded(
                            openings.iter().map(replies::decode_account_opening_result).collect(),
                        )?,
                    )
                }
                ExecCommand::SetLimits(events) => {
                    let results = self.submit_limit_changes(pack_records(&events), call).await?.results;
                    format_response(
                        op,
                        &require_decoded(results.iter().map(replies::decode_limit_change_result).collect())?,
                    )
                }
                ExecCommand::PostPendingChains(events) | ExecCommand::VoidPendingChains(events) => {
                    let results = self.submit_chain_ends(pack_records(&events), call).await?.results;
                    format_response(
                        op,
                        &require_decoded(results.iter().map(replies::decode_chain_result).collect())?,
                    )
                }
                ExecCommand::PutProducts(products) => {
                    let mut results = Vec::with_capacity(products.len());
                    for product in &products {
                        results.push(ResultWithStatusName(self.put_product(product, call).await?));
                    }
                    format_response(op, &results)
                }
                ExecCommand::PutDepositProducts(products) => {
                    let mut results = Vec::with_capacity(products.len());
                    for product in &products {
                        results.push(ResultWithStatusName(self.put_deposit_product(product, call).await?));
                    }
                    format_response(op, &results)
                }
                ExecCommand::Agreements(_, orders) => format_response(
                    op,
                    &self
                        .apply_agreements(orders, call)
                        .await?
                        .into_iter()
                        .map(ResultWithStatusName)
                        .collect::<Vec<_>>(),
                ),
                ExecCommand::Report(report) => {
                    format_response(op, &self.run_report_filtered_by_grants(&report, call).await?)
                }
                ExecCommand::LoanEvents(_, events) => self.submit_loan_events(op, events, call).await?,
                ExecCommand::DayEnd(through) => {
                    call.check_day_to_close(through)?;
                    format_response(op, &[DayEndJsonResponse(self.run_day_end(through, call).await?)])
                }
                ExecCommand::AdvanceClock(_) => {
                    let reason = "tick moves the clock of an in-memory ledger only";
                    return Err(ExecuteError::Invalid(FieldPath::Root.field("op").field_error(reason)));
                }
                ExecCommand::LookupProducts(requested) => {
                    self.node_context.shard_router.read_latest_directory(call.deadline).await?;
                    format_response(op, &self.lookup_products(&requested))
                }
                query @ (ExecCommand::LookupAccounts(_)
                | ExecCommand::LookupTransfers(_)
                | ExecCommand::LookupPositions(_)
                | ExecCommand::AccountTransfers(_)
                | ExecCommand::AccountBalances(_)
                | ExecCommand::QueryAccounts(_)
                | ExecCommand::QueryTransfers(_)) => self.execute_read_command(op, query, call).await?,
            })
        })
    }

    async fn submit_accounts(
        &self,
        accounts: &[Account],
        call: &CallContext,
    ) -> Result<Vec<TimestampedStatus<CreateAccountStatus>>, ServeError> {
        let (response, _) = self.submit_records(kind::CREATE_ACCOUNTS, pack_records(accounts), call).await?;
        decode_outcomes(&response, CreateAccountStatus::from_number)
    }

    async fn require_customer(&self, customer: u64, call: &CallContext) -> Result<(), ServeError> {
        // A caller who may open accounts needs no permission to search, and any other must not learn who is a customer.
        self.authorize_current_caller(Operation::CreateAccounts)?;
        let (cluster, call) = (Arc::new(Caller::cluster_internal()), call.with_leader_only_reads());
        let search = search::encode_account_search(&any_account_of(customer), &Period::All, "");
        if cluster.run_in_scope(Box::pin(self.search_accounts(search, &call))).await?.accounts.is_empty() {
            let cause = ErrorCause::for_field_path("customer_id");
            return Err(ServeError::invalid(cause, InvalidRequest::UnknownCustomer(customer)));
        }
        Ok(())
    }

    /// Opens an account for an existing customer, or for a new one.
    async fn open_customer_account(
        &self,
        customer: Option<u64>,
        account: NewAccount,
        call: &CallContext,
    ) -> Result<(TimestampedStatus<CreateAccountStatus>, OpenedAccount), ServeError> {
        if let Some(customer) = customer {
            self.require_customer(customer, call).await?;
        }
        let outcome = self.submit_accounts(&[account.to_account(customer)], call).await?.pop();
        Ok((outcome.ok_or_else(malformed_response)?, account.ids(customer)))
    }

    /// Submits loan events, split into as many commands as needed. Each event is independent.
    async fn submit_loan_events(
        &self,
        op: &str,
        events: Vec<LoanEventRequest>,
        call: &CallContext,
    ) -> Result<String, ServeError> {
        let mut results = Vec::with_capacity(events.len());
        let mut events = events.into_iter();
        while events.len() > 0 {
            let orders =
                events.by_ref().take(LOAN_OPERATIONS_MAX).map(LoanEventRequest::into_command).collect();
            results
                .extend(self.submit_loan_commands(orders, call).await?.into_iter().map(ResultWithStatusName));
        }
        Ok(format_response(op, &results))
    }

    async fn execute_read_command(
        &self,
        op: &str,
        command: ExecCommand,
        call: &CallContext,
    ) -> Result<String, ServeError> {
        Ok(match command {
            ExecCommand::LookupAccounts(requested) => {
                let requested = to_wire_ids(requested.iter().map(|id| id.get()));
                format_response(op, &decode_found_accounts(&self.lookup_accounts(&requested, call).await?)?)
            }
            ExecCommand::LookupTransfers(requested) => {
                let requested = to_wire_ids(requested.iter().map(|id| id.get()));
                format_response(op, &decode_found_transfers(&self.lookup_transfers(requested, call).await?)?)
            }
            ExecCommand::LookupPositions(requested) => {
                let requested = to_wire_ids(requested.iter().map(|id| id.get()));
                let found = self.lookup_positions(&requested, call).await?.found;
                let positions: Result<Vec<Option<AccountWithReservations>>, _> =
                    found.iter().map(records::decode_account_position).collect();
                format_response(op, &positions.map_err(|_| malformed_response())?)
            }
            ExecCommand::AccountTransfers(filter) => {
                let filter = records::encode_account_filter(&filter);
                format_response(op, &decode_found_transfers(&self.account_transfers(filter, call).await?)?)
            }
            ExecCommand::AccountBalances(filter) => {
                let found = self.read_balance_history(records::encode_account_filter(&filter), call).await?;
                format_response(
                    op,
                    &found.lines.iter().map(records::decode_balance_history_entry).collect::<Vec<_>>(),
                )
            }
            ExecCommand::QueryAccounts(filter) => {
                let filter = records::encode_query_filter(&filter);
                format_response(op, &decode_found_accounts(&self.query_accounts(filter, call).await?)?)
            }
            ExecCommand::QueryTransfers(filter) => {
                let filter = records::encode_query_filter(&filter);
                format_response(op, &decode_found_transfers(&self.query_transfers(filter, call).await?)?)
            }
            ExecCommand::OpenCustomerAccount(..)
            | ExecCommand::CreateAccounts(_)
            | ExecCommand::CreateAccountsWithOpening(_)
            | ExecCommand::CreateTransfers(_)
            | ExecCommand::CreateTransfersWithBalances(_)
            | ExecCommand::SetLimits(_)
            | ExecCommand::PostPendingChains(_)
            | ExecCommand::VoidPendingChains(_)
            | ExecCommand::PutProducts(_)
            | ExecCommand::PutDepositProducts(_)
            | ExecCommand::Agreements(..)
            | ExecCommand::Report(_)
            | ExecCommand::LookupProducts(_)
            | ExecCommand::LoanEvents(..)
            | ExecCommand::DayEnd(_)
            | ExecCommand::AdvanceClock(_) => format_response::<Timestamp>(op, &[]),
        })
    }
}
