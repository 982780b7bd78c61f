//! Executes any `fen exec` command, from its JSON to its response line.

use super::{CallContext, Gateway, as_cluster, malformed_response};
use bytes::Bytes;
use fen_access::Operation;
use fen_api::preview::{self, PreviewLine, take_preview_flag};
use fen_api::{ErrorCause, records, replies, search, wire};
use fen_base::error::ServeError;
use fen_book::loan::command::LOAN_OPERATIONS_MAX;
use fen_book::{AccountId, CreateAccountStatus, TimestampedStatus};
use fen_json::command::{ExecCommand, parse_command};
use fen_json::loans::LoanEventRequest;
use fen_json::reply::{JsonResponse, format_response};
use fen_json::{FieldError, FieldPath, parse_request};
use fen_ledger::customer_accounts::any_account_of;
use fen_ledger::{InvalidRequest, NewAccount, OpenedAccount, Period};
use fen_node::directory::command_content::read_operation_for_command;
use futures_util::future::BoxFuture;
use zerocopy::{Immutable, IntoBytes};

/// The reason why a command produced no reply.
#[derive(Debug, derive_more::From)]
pub(crate) enum ExecuteError {
    /// The input is not a valid command. Names the field and the reason.
    Invalid(FieldError),
    /// The cluster is unavailable or rejected the entire command.
    Serve(ServeError),
}

fn pack_records<R: IntoBytes + Immutable>(records: &[R]) -> Bytes {
    Bytes::copy_from_slice(records.as_bytes())
}

/// Decodes the results that the shards have returned, and formats the response line.
fn format_decoded<M, T: JsonResponse>(
    op: &str,
    results: &[M],
    decode: fn(&M) -> Option<T>,
) -> Result<String, ServeError> {
    let decoded: Option<Vec<T>> = results.iter().map(decode).collect();
    Ok(format_response(op, &decoded.ok_or_else(malformed_response)?))
}

fn format_accounts(op: &str, found: &wire::Accounts) -> Result<String, ServeError> {
    Ok(format_response(op, &records::decode_found_accounts(found).map_err(|_| malformed_response())?))
}

fn format_transfers(op: &str, found: &wire::Transfers) -> Result<String, ServeError> {
    Ok(format_response(op, &records::decode_found_transfers(found).map_err(|_| malformed_response())?))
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
            if let ExecCommand::Payment(payment, _) = &command {
                return Ok(self.preview_payment((command.operation_name(), payment.clone()), call).await?);
            }
            let line = PreviewLine::try_from(command)?;
            // The preview comes first, so that the audit stream has it as one.
            let preview = self.preview(line.command.clone(), call).await?;
            if let Some(customer) = line.customer {
                self.require_customer(customer, call).await?;
            }
            Ok(line.format(&preview).map_err(ServeError::invalid_input)?)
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
                ExecCommand::OpenCustomerAccount(customer, account) => {
                    let opened = Box::pin(self.open_customer_account(customer, account, call)).await?;
                    format_response(op, &[opened])
                }
                ExecCommand::CreateAccounts(events) => {
                    format_response(op, &self.submit_accounts(pack_records(&events), call).await?)
                }
                ExecCommand::CreateTransfers(events) => {
                    format_response(op, &self.submit_transfers(pack_records(&events), call).await?)
                }
                ExecCommand::CreateDescribedTransfers(events, texts) => {
                    format_response(op, &self.submit_described_transfers(&events, &texts, call).await?)
                }
                ExecCommand::Payment(command, texts) => {
                    self.execute_payment((op, command), texts, call).await?
                }
                ExecCommand::LookupPayments(ids) => {
                    format_response(op, &self.lookup_payments(ids, call).await?)
                }
                ExecCommand::PutLabel(label, texts) => {
                    format_response(op, &[self.put_label((label, texts), call).await?])
                }
                ExecCommand::LookupLabel(subject) => {
                    format_response(op, &[self.lookup_label(subject, call).await?])
                }
                ExecCommand::CreateTransfersWithBalances(events) => {
                    let reply = self.submit_with_receipts(pack_records(&events), call).await?;
                    format_decoded(op, &reply.receipts, replies::decode_transfer_receipt)?
                }
                ExecCommand::CreateAccountsWithOpening(events) => {
                    let reply = self.submit_account_openings(pack_records(&events), call).await?;
                    format_decoded(op, &reply.openings, replies::decode_account_opening_result)?
                }
                ExecCommand::SetLimits(events) => {
                    let reply = self.submit_limit_changes(pack_records(&events), call).await?;
                    format_decoded(op, &reply.results, replies::decode_limit_change_result)?
                }
                ExecCommand::PostPendingChains(events) | ExecCommand::VoidPendingChains(events) => {
                    let reply = self.submit_chain_ends(pack_records(&events), call).await?;
                    format_decoded(op, &reply.results, replies::decode_chain_result)?
                }
                ExecCommand::PutProducts(products) => {
                    let mut results = Vec::with_capacity(products.len());
                    for product in &products {
                        results.push(self.put_product(product, call).await?);
                    }
                    format_decoded(op, &results, replies::decode_loan_product_outcome)?
                }
                ExecCommand::PutDepositProducts(products) => {
                    let mut results = Vec::with_capacity(products.len());
                    for product in &products {
                        results.push(self.put_deposit_product(product, call).await?);
                    }
                    format_decoded(op, &results, replies::decode_agreement_result)?
                }
                ExecCommand::Agreements(_, orders) => {
                    let results = self.apply_agreements(orders, call).await?;
                    format_decoded(op, &results, replies::decode_agreement_result)?
                }
                ExecCommand::Report(report) => {
                    format_response(op, &self.run_report_filtered_by_grants(&report, call).await?)
                }
                ExecCommand::LoanEvents(_, events) => self.submit_loan_events(op, events, call).await?,
                ExecCommand::DayEnd(through) => {
                    call.check_day_to_close(through)?;
                    format_decoded(
                        op,
                        &[self.run_day_end(through, call).await?],
                        replies::decode_day_end_reply,
                    )?
                }
                ExecCommand::AdvanceClock(_) => {
                    let reason = "tick moves the clock of an in-memory ledger only";
                    return Err(ExecuteError::Invalid(FieldPath::Root.field("op").field_error(reason)));
                }
                ExecCommand::LookupProducts(requested) => {
                    self.latest_directory(call).await?;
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

    async fn require_customer(&self, customer: u64, call: &CallContext) -> Result<(), ServeError> {
        // A caller who may open accounts needs no permission to search, and any other must not learn who is a customer.
        self.authorize_current_caller(Operation::CreateAccounts)?;
        if self.first_account_of(customer, call).await?.is_none() {
            let cause = ErrorCause::for_field_path("customer_id");
            return Err(ServeError::invalid(cause, InvalidRequest::UnknownCustomer(customer)));
        }
        Ok(())
    }

    /// Returns a customer's oldest account, whatever the caller may read.
    pub(crate) async fn first_account_of(
        &self,
        customer: u64,
        call: &CallContext,
    ) -> Result<Option<AccountId>, ServeError> {
        let call = call.with_leader_only_reads();
        let search = search::encode_account_search(&any_account_of(customer), &Period::All, "");
        let found = as_cluster(Box::pin(self.search_accounts(search, &call))).await?.accounts;
        found
            .first()
            .map(|one| Ok(records::decode_account(one).map_err(ServeError::malformed)?.id))
            .transpose()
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
        let outcome = self.submit_accounts(pack_records(&[account.to_account(customer)]), call).await?.pop();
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
            results.extend(self.submit_loan_commands(orders, call).await?);
        }
        format_decoded(op, &results, replies::decode_loan_outcome)
    }

    async fn execute_read_command(
        &self,
        op: &str,
        command: ExecCommand,
        call: &CallContext,
    ) -> Result<String, ServeError> {
        match command {
            ExecCommand::LookupAccounts(ids) => {
                let ids = wire::Ids::new(ids.iter().map(|id| id.get()));
                format_accounts(op, &self.lookup_accounts_at_cut(&ids, call).await?)
            }
            ExecCommand::LookupTransfers(ids) => {
                let ids = wire::Ids::new(ids.iter().map(|id| id.get()));
                format_transfers(op, &self.lookup_transfers(ids, call).await?)
            }
            ExecCommand::LookupPositions(ids) => {
                let reply = self
                    .lookup_positions_at_cut(&wire::Ids::new(ids.iter().map(|id| id.get())), call)
                    .await?;
                format_decoded(op, &reply.found, |found| records::decode_account_position(found).ok())
            }
            ExecCommand::AccountTransfers(filter) => format_transfers(
                op,
                &self.account_transfers(records::encode_account_filter(&filter), call).await?,
            ),
            ExecCommand::AccountBalances(filter) => {
                let reply = self.read_balance_history(records::encode_account_filter(&filter), call).await?;
                format_decoded(op, &reply.lines, |line| Some(records::decode_balance_history_entry(line)))
            }
            ExecCommand::QueryAccounts(filter) => {
                format_accounts(op, &self.query_accounts(records::encode_query_filter(&filter), call).await?)
            }
            ExecCommand::QueryTransfers(filter) => format_transfers(
                op,
                &self.query_transfers(records::encode_query_filter(&filter), call).await?,
            ),
            ExecCommand::OpenCustomerAccount(..)
            | ExecCommand::CreateAccounts(_)
            | ExecCommand::CreateAccountsWithOpening(_)
            | ExecCommand::CreateTransfers(_)
            | ExecCommand::CreateTransfersWithBalances(_)
            | ExecCommand::CreateDescribedTransfers(..)
            | ExecCommand::Payment(..)
            | ExecCommand::LookupPayments(_)
            | ExecCommand::PutLabel(..)
            | ExecCommand::LookupLabel(_)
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
            | ExecCommand::AdvanceClock(_) => unreachable!("{op} is not a lookup"),
        }
    }
}
