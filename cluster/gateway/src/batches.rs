//! The `Batches` gRPC service: the payment file registry, which the cluster directory stores.

use super::grpc_service::{RpcReply, accept};
use super::reading_scope::ReadingScope;
use super::scatter::decode_parts;
use super::{CallContext, Gateway, current_principal, malformed_response};
use fen_access::Operation;
use fen_api::payment_files::REGISTRY_ENTRIES_PER_PAGE_MAX;
use fen_api::wire::batches_server::Batches;
use fen_api::{ErrorCause, payment_files, records, wire};
use fen_base::error::ServeError;
use fen_base::peer_request::{PeerRequest, ShardQuery};
use fen_book::payment_files::{BatchOperation, BatchReply};
use fen_book::{Amount, BusinessDate, LedgerCode};
use fen_node::access::record_rejection;
use fen_shard::command_subjects::{is_standing_instruction_file, needs_approval, payment_file_operation};
use fen_shard::new_ids::IdKind;
use tonic::Request;

/// Describes a resource that no role limited to some ledgers may access.
const STANDING_INSTRUCTIONS_LABEL: &str = "a day's standing instructions, which span all ledgers";

/// How much of the payment files a caller may see.
enum FileVisibility {
    All,
    /// Only the files of some ledgers.
    RestrictedToLedgers(Box<ReadingScope>),
    /// Only that the files exist and what they are waiting for.
    NamesOnly,
}

impl FileVisibility {
    fn filter_entry(&self, entry: wire::PaymentFileEntry) -> Option<wire::PaymentFileEntry> {
        let file = entry.file.as_ref()?;
        match self {
            Self::All => Some(entry),
            Self::RestrictedToLedgers(scope) => scope.allows_file(file.ledger).then_some(entry),
            Self::NamesOnly => {
                let redacted = wire::PaymentFileMetadata {
                    initiator: String::new(),
                    submitted_by: String::new(),
                    sum: None,
                    ledger: 0,
                    ..file.clone()
                };
                let progress =
                    entry.progress.map(|progress| wire::PaymentFileProgress { taken_sum: None, ..progress });
                Some(wire::PaymentFileEntry {
                    file: Some(redacted),
                    progress,
                    released_by: String::new(),
                    cancelled_by: String::new(),
                    ..entry
                })
            }
        }
    }
}

/// Returns the number of registry entries on a page. Zero requests the maximum.
fn page_size(requested: u32) -> usize {
    let limit = if requested == 0 { u32::MAX } else { requested };
    limit.min(REGISTRY_ENTRIES_PER_PAGE_MAX) as usize
}

#[tonic::async_trait]
impl Batches for Gateway {
    async fn order(&self, request: Request<wire::PaymentFileCommand>) -> RpcReply<wire::PaymentFileReply> {
        let (command, call) = accept(request);
        call.respond(self.submit_payment_file_command(command, &call).await)
    }

    async fn list(&self, request: Request<wire::PaymentFileQuery>) -> RpcReply<wire::PaymentFileList> {
        let (query, call) = accept(request);
        call.respond(self.list_files(query, &call).await)
    }

    async fn standing(
        &self,
        request: Request<wire::StandingInstructionQuery>,
    ) -> RpcReply<wire::StandingInstructionList> {
        let (query, call) = accept(request);
        call.respond(self.list_standing_instructions(query, &call).await)
    }

    async fn moved(
        &self,
        request: Request<wire::LoanEventAmountsRequest>,
    ) -> RpcReply<wire::LoanEventAmountsReply> {
        let (query, call) = accept(request);
        call.respond(self.read_loan_event_amounts(query, &call).await)
    }
}

impl Gateway {
    async fn submit_payment_file_command(
        &self,
        command: wire::PaymentFileCommand,
        call: &CallContext,
    ) -> Result<wire::PaymentFileReply, ServeError> {
        let command = payment_files::decode_payment_file_command(command)
            .ok_or_else(|| ServeError::invalid_field("order", "missing, or not supported by this release"))?;
        if !self.directory().is_initialised() {
            return Err(ServeError::not_bootstrapped());
        }
        if matches!(command, BatchOperation::Enter(_) | BatchOperation::Instruct(_)) {
            // The registry checks the role and the daily limit again, but not the limit for a single amount.
            self.check_grants_unchanged(call).await?;
        }
        let command = self.apply_amount_limit(self.authorize_batch_command(command)?)?;
        self.check_ledger_scope(&command, call).await?;
        let request = PeerRequest::PaymentFileCommand(command.encode().into());
        let response = self.router().request_from_directory_leader(&request, call.deadline).await;
        let response = response.inspect_err(record_rejection)?;
        Ok(payment_files::encode_payment_file_reply(
            &BatchReply::decode(&response).ok_or_else(malformed_response)?,
        ))
    }

    /// Requires approval for a file above the submitter's limit, even if the client did not request approval. A
    /// standing instruction above the limit cannot wait for approval and is rejected.
    fn apply_amount_limit(&self, mut command: BatchOperation) -> Result<BatchOperation, ServeError> {
        let (directory, principal) = (self.directory(), current_principal());
        let access = &directory.access_control;
        let permissions =
            access.effective_permissions(principal.as_ref()).filter(|_| access.are_grants_enforced());
        let (Some(principal), Some(permissions)) = (principal, permissions) else { return Ok(command) };
        let exceeds_limit = |ledger: LedgerCode, amount: Amount| {
            // The registry checks the day's other submissions in its log, and rejects ledgers outside the
            // role's scope.
            needs_approval(permissions, ledger, amount.get(), amount.get())
        };
        match &mut command {
            BatchOperation::Enter(file) if !is_standing_instruction_file(file) => {
                // A file with several currencies has no total.
                let sum = if file.ledger.is_zero() { Amount::MAX } else { file.sum };
                file.needs_release |= exceeds_limit(file.ledger, sum);
            }
            BatchOperation::Instruct(instruction)
                if exceeds_limit(instruction.ledger, instruction.amount.unwrap_or_default()) =>
            {
                let operation = Operation::Instruct.name().to_owned();
                let cause = ErrorCause::OutOfScope { principal: principal.to_string(), operation };
                return Err(ServeError::forbidden(
                    cause,
                    format!(
                        "{}: the amount exceeds the limit of {principal}: submit it each time as a \
                     payment file, for maker-checker approval",
                        Operation::Instruct.name()
                    ),
                ));
            }
            BatchOperation::Enter(_)
            | BatchOperation::Instruct(_)
            | BatchOperation::Release { .. }
            | BatchOperation::Cancel { .. }
            | BatchOperation::Withdraw { .. }
            | BatchOperation::Report { .. }
            | BatchOperation::Decide { .. }
            | BatchOperation::Begin { .. } => {}
        }
        Ok(command)
    }

    /// Checks that the caller's ledger scope covers the file that a command refers to. The registry checks
    /// the other commands by their own content.
    async fn check_ledger_scope(
        &self,
        command: &BatchOperation,
        call: &CallContext,
    ) -> Result<(), ServeError> {
        let operation = payment_file_operation(command);
        match command {
            BatchOperation::Cancel { key, .. }
            | BatchOperation::Report { key, .. }
            | BatchOperation::Decide { key, .. } => {
                self.check_file_scope(operation, records::u128_to_wire(*key), call).await
            }
            BatchOperation::Begin { .. } => match self.caller_reading_scope(operation) {
                Some(scope) if !scope.allows_file(0) => {
                    Err(scope.out_of_scope_error(STANDING_INSTRUCTIONS_LABEL))
                }
                Some(_) | None => Ok(()),
            },
            BatchOperation::Enter(_)
            | BatchOperation::Release { .. }
            | BatchOperation::Instruct(_)
            | BatchOperation::Withdraw { .. } => Ok(()),
        }
    }

    /// Checks that the caller's ledger scope covers a payment file.
    ///
    /// Limits: the registry does not know files that are about to be submitted, or the texts of standing
    /// instructions. Any caller with the role may change those.
    pub(crate) async fn check_file_scope(
        &self,
        operation: Operation,
        key: Option<wire::Uint128>,
        call: &CallContext,
    ) -> Result<(), ServeError> {
        let Some(scope) = self.caller_reading_scope(operation) else { return Ok(()) };
        match self.registered_file(key, call).await? {
            Some(file) if !scope.allows_file(file.ledger) => {
                Err(scope.out_of_scope_error(&match file.ledger {
                    0 => "files with several ledgers".to_owned(),
                    ledger => format!("ledger {ledger}"),
                }))
            }
            Some(_) | None => Ok(()),
        }
    }

    async fn registered_file(
        &self,
        key: Option<wire::Uint128>,
        call: &CallContext,
    ) -> Result<Option<wire::PaymentFileMetadata>, ServeError> {
        let after = records::u128_to_wire(records::u128_from_wire(key).saturating_sub(1));
        let query = wire::PaymentFileQuery { after, message_id: String::new(), limit: 1 };
        let list: wire::PaymentFileList =
            self.read_from_directory(PeerRequest::ListPaymentFiles(query), call.deadline).await?;
        let file = list.entries.into_iter().next().and_then(|entry| entry.file);
        Ok(file.filter(|file| file.key == key))
    }

    /// Returns whether the caller may see a payment file, based on its currency. Data outside the registry,
    /// such as the texts of a standing instruction, is only visible to unscoped callers.
    pub(crate) async fn is_file_visible(
        &self,
        key: Option<wire::Uint128>,
        call: &CallContext,
    ) -> Result<bool, ServeError> {
        let Some(scope) = self.caller_reading_scope(Operation::ReadTransfers) else { return Ok(true) };
        Ok(self.registered_file(key, call).await?.is_some_and(|file| scope.allows_file(file.ledger)))
    }

    fn has_role_for(&self, operation: Operation) -> bool {
        let directory = self.directory();
        let principal = current_principal();
        !directory.access_control.are_grants_enforced()
            || directory.access_control.authorize(principal.as_ref(), operation).is_ok()
    }

    /// Returns how much of the payment files the caller may see. A caller who closes days sees which files
    /// are due, but not their content.
    fn file_visibility(&self) -> Result<FileVisibility, ServeError> {
        if !self.has_role_for(Operation::ReadFiles) && self.has_role_for(Operation::CloseDay) {
            // The audit log keeps the first operation, and this call changes nothing.
            if let Some(caller) = fen_shard::caller::Caller::current() {
                caller.record_operation(Operation::ReadFiles, String::new);
            }
            self.authorize_current_caller(Operation::CloseDay)?;
            return Ok(FileVisibility::NamesOnly);
        }
        self.authorize_current_caller(Operation::ReadFiles)?;
        Ok(self
            .caller_reading_scope(Operation::ReadFiles)
            .map_or(FileVisibility::All, |scope| FileVisibility::RestrictedToLedgers(Box::new(scope))))
    }

    /// Returns a page of files, and the business date. Filtering does not shorten a page, so a short page is the last one.
    async fn list_files(
        &self,
        mut query: wire::PaymentFileQuery,
        call: &CallContext,
    ) -> Result<wire::PaymentFileList, ServeError> {
        let visibility = self.file_visibility()?;
        // The console's search box sends its text as a message id, and that text may be a customer's name.
        Self::set_audit_subject(|| "payment files".to_owned());
        let limit = page_size(query.limit);
        let mut list = wire::PaymentFileList::default();
        loop {
            let page: wire::PaymentFileList =
                self.read_from_directory(PeerRequest::ListPaymentFiles(query.clone()), call.deadline).await?;
            let is_last = page.entries.len() < limit;
            query.after = page.entries.last().and_then(|entry| entry.file.as_ref()?.key);
            list.entries.extend(page.entries.into_iter().filter_map(|entry| visibility.filter_entry(entry)));
            if is_last || list.entries.len() >= limit {
                list.entries.truncate(limit);
                // While a day is being closed, the shards that are still behind determine the business date.
                list.business_date = self.business_date_of_live_shards(call).await?.map(BusinessDate::get);
                return Ok(list);
            }
        }
    }

    async fn list_standing_instructions(
        &self,
        mut query: wire::StandingInstructionQuery,
        call: &CallContext,
    ) -> Result<wire::StandingInstructionList, ServeError> {
        let mut visibility = self.file_visibility()?;
        Self::set_audit_subject(|| "standing instructions".to_owned());
        if let (true, FileVisibility::RestrictedToLedgers(scope)) = (query.of_day, &visibility)
            && !scope.allows_file(0)
        {
            // A day's file contains every instruction due that day, so a caller who closes the day only
            // learns whether any is due.
            if !self.has_role_for(Operation::CloseDay) {
                return Err(scope.out_of_scope_error(STANDING_INSTRUCTIONS_LABEL));
            }
            visibility = FileVisibility::NamesOnly;
        }
        let limit = page_size(query.limit);
        let mut list: Option<wire::StandingInstructionList> = None;
        loop {
            let request = PeerRequest::ListStandingInstructions(query.clone());
            let mut page: wire::StandingInstructionList =
                self.read_from_directory(request, call.deadline).await?;
            let is_last = page.instructions.len() < limit;
            query.after = page.instructions.last().map_or_default(|last| last.name.clone());
            match &visibility {
                FileVisibility::All => {}
                FileVisibility::RestrictedToLedgers(scope) => {
                    page.instructions.retain(|one| scope.allows_ledger_and_product(one.ledger, 0));
                }
                FileVisibility::NamesOnly => {
                    // Only reveal whether an instruction is due on the current day.
                    let is_due = query.of_day && !page.instructions.is_empty();
                    let next_on = if is_due { Some(page.begun) } else { page.next_on };
                    return Ok(wire::StandingInstructionList { instructions: Vec::new(), next_on, ..page });
                }
            }
            let merged = match &mut list {
                Some(merged) => {
                    merged.instructions.append(&mut page.instructions);
                    merged
                }
                None => list.insert(page),
            };
            if is_last || merged.instructions.len() >= limit {
                merged.instructions.truncate(limit);
                return Ok(list.unwrap_or_default());
            }
        }
    }

    async fn read_loan_event_amounts(
        &self,
        query: wire::LoanEventAmountsRequest,
        call: &CallContext,
    ) -> Result<wire::LoanEventAmountsReply, ServeError> {
        Self::set_audit_subject(|| format!("loan {}", records::u128_from_wire(query.loan)));
        let mut found = wire::LoanEventAmountsReply {
            account_id: None,
            amounts: vec![wire::LoanEventAmount::default(); query.events.len()],
            collects_in_full: false,
        };
        if !self.is_loan_in_scope(query.loan, call).await? {
            return Ok(found);
        }
        let shards = self.shards_of_object(IdKind::Loan, records::u128_from_wire(query.loan), call).await?;
        for part in decode_parts::<wire::LoanEventAmountsReply>(
            self.query_shards(shards, &ShardQuery::Moved(query), call).await?,
        )? {
            if part.account_id.is_some() && part.amounts.len() == found.amounts.len() {
                found = part;
            }
        }
        Ok(found)
    }
}
