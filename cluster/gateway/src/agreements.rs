//! Account agreements. Each goes to its account's shard. Consent withdrawals are then copied to all shards; see
//! `consents.rs`.

use super::consents::{check_withdrawal_accounts, split_after_withdrawals};
use super::customer_closing::account_of_customer_closure;
use super::loans::first_date::{lacks_business_date, opens_deposit};
use super::locate::split_at_id_conflicts;
use super::microfinance::{may_involve_other_shards, reject_security_messages};
use super::placement::{first_shard, shard_of_customer};
use super::receivables::is_sale;
use super::{CallContext, Gateway, malformed_response};
use fen_api::request_id::RequestId;
use fen_api::wire;
use fen_base::error::ServeError;
use fen_book::AccountId;
use fen_book::agreement::command::{AgreementAction, AgreementCommand, AgreementOperation};
use fen_book::agreement::lending::DecidedLoan;
use fen_book::agreement::status::AgreementStatus as Status;
use fen_book::home::{Home, home};
use fen_book::loan::order::LoanOperation;
use fen_book::loan::status::LoanStatus;
use fen_ledger::future_days::deposit_opening_dates;
use fen_node::directory::Directory;
use fen_node::directory::command_content::CommandContent;
use fen_raft::GroupId;
use fen_shard::new_ids::{
    IdKind, confirmed_receivable_id, id_created_by_agreement, ids_created_by_decided_loan,
    recorded_decision_id,
};
use fen_shard::setting_order::has_idempotency_key;
use fen_shard::setting_requests::id_for_position;
use std::collections::{BTreeMap, BTreeSet};

fn status_to_wire_result(status: Status) -> wire::Result {
    wire::Result { timestamp: 0, status: u32::from(status.number()), name: status.name().to_owned() }
}

/// The operations that the gateway itself rejects, by index.
type RejectionsByIndex = BTreeMap<usize, Status>;

/// Returns the operations that were not rejected and go to shards.
fn without_rejected<T>(rejections: &RejectionsByIndex, operations: Vec<T>) -> Vec<T> {
    let others = operations.into_iter().enumerate().filter(|(index, _)| !rejections.contains_key(index));
    others.map(|(_, operation)| operation).collect()
}

/// Inserts the rejections into the shards' results at their original indexes.
fn insert_rejections(rejections: RejectionsByIndex, mut results: Vec<wire::Result>) -> Vec<wire::Result> {
    for (index, status) in rejections {
        results.insert(index, status_to_wire_result(status));
    }
    results
}

impl Gateway {
    /// Decodes and executes one packed command.
    pub(super) async fn execute_agreement_command(
        &self,
        command: &[u8],
        call: &CallContext,
    ) -> Result<Vec<wire::Result>, ServeError> {
        match AgreementCommand::decode(command).map_err(ServeError::invalid_input)? {
            AgreementCommand::PutProduct(product) => {
                Ok(vec![self.put_deposit_product(&product, call).await?])
            }
            AgreementCommand::Orders(operations) => self.apply_agreements(operations, call).await,
            AgreementCommand::Lend(loans) => self.disburse_loans_with_decisions(loans, call).await,
        }
    }

    /// Applies agreement operations, each on its account's shard.
    pub(super) async fn apply_agreements(
        &self,
        operations: Vec<AgreementOperation>,
        call: &CallContext,
    ) -> Result<Vec<wire::Result>, ServeError> {
        let directory = self.directory();
        check_withdrawal_accounts(&operations)?;
        reject_security_messages(&operations)?;
        let operations = self.resolve_debtors_and_holders(&directory, operations, call).await?;
        let content = CommandContent::AgreementOperations(&operations);
        self.authorize_and_run(content, call, || {
            self.apply_agreements_in_sub_batches(&directory, &operations, call)
        })
        .await
        .inspect(|results| {
            self.audit_first_rejection(|| results.iter().map(|one| one.name.as_str()).collect());
        })
    }

    async fn apply_agreements_in_sub_batches(
        &self,
        directory: &Directory,
        operations: &[AgreementOperation],
        call: &CallContext,
    ) -> Result<Vec<wire::Result>, ServeError> {
        for group in shards_assumed_unsplit(directory, operations) {
            self.confirm_slots_of_shard(directory, group, call).await?;
        }
        self.check_first_date(directory, deposit_opening_dates(operations).collect(), call).await?;
        let is_sharded = directory.shards.len() > 1;
        if is_sharded && let Some(debtor) = self.bank_debtor_of_new_command(operations, call).await? {
            return Err(bank_account_error(debtor, ""));
        }
        let runs = if is_sharded {
            let runs = split_at_id_conflicts(operations, id_created_by_agreement);
            runs.into_iter().flat_map(split_after_withdrawals).collect()
        } else {
            vec![operations]
        };
        let mut results = Vec::with_capacity(operations.len());
        // An operation with parties on other shards is checked against the results of the earlier ones.
        let is_separate = |operation: &AgreementOperation| {
            is_sharded && (may_involve_other_shards(operation) || lifts_bank_account_restriction(operation))
        };
        let mut parts = Vec::new();
        for run in runs {
            parts.extend(run.chunk_by(|one, next| !is_separate(one) && !is_separate(next)));
        }
        if parts.len() > 1 || operations.iter().any(is_separate) || lacks_business_date(directory) {
            self.authorise_agreements_on_shards(directory, operations, call).await?;
        }
        let call_id = RequestId::current().filter(|_| !operations.iter().all(has_idempotency_key));
        for part in parts {
            let id = id_for_position(call_id, results.len());
            if is_sharded && part.iter().any(lifts_bank_account_restriction) {
                results.extend(Box::pin(self.apply_on_all_shards(directory, part, id, call)).await?);
            } else if let [operation] = part
                && is_separate(operation)
            {
                results.push(
                    Box::pin(self.apply_cross_shard_loan_security(directory, operation, id, call)).await?,
                );
            } else {
                let applied = self.apply_authorized_agreements(directory, part.to_vec(), id, call).await?;
                Box::pin(self.copy_consent_withdrawals(directory, part, &applied, call)).await?;
                results.extend(applied);
            }
            if part
                .iter()
                .any(|operation| operation.act.is_bank_wide() || lifts_bank_account_restriction(operation))
            {
                self.confirm_no_shard_added(directory, call).await?;
            }
        }
        Ok(results)
    }

    /// Returns an error if the shard of any operation would deny it. Only that shard knows the currency of an account and
    /// the product of a loan, so this precedes every step that reveals or changes something on the caller's behalf.
    async fn authorise_agreements_on_shards(
        &self,
        directory: &Directory,
        operations: &[AgreementOperation],
        call: &CallContext,
    ) -> Result<(), ServeError> {
        if !directory.access_control.are_grants_enforced() {
            return Ok(());
        }
        let mut routed = Vec::with_capacity(operations.len());
        for operation in operations.iter().filter(|operation| !operation.act.is_bank_wide()) {
            if lifts_bank_account_restriction(operation) {
                routed.extend(directory.shards.iter().map(|shard| (GroupId(shard.group), operation.clone())));
            } else {
                routed.push((
                    shard_for_operation(directory, operation, operation.account_id)?,
                    operation.clone(),
                ));
            }
        }
        self.authorise_operations(routed, call).await
    }

    /// Applies an operation on loan security, such as a guarantee, whose parties may be on other shards.
    async fn apply_cross_shard_loan_security(
        &self,
        directory: &Directory,
        operation: &AgreementOperation,
        id: Option<RequestId>,
        call: &CallContext,
    ) -> Result<wire::Result, ServeError> {
        if let Some(status) = self.check_loan_security_parties(operation, call).await? {
            return Ok(status_to_wire_result(Status::Microfinance(status)));
        }
        let mut results =
            self.apply_authorized_agreements(directory, vec![operation.clone()], id, call).await?;
        let result = results.pop().ok_or_else(malformed_response)?;
        if [Status::Created, Status::Exists].iter().any(|status| status.name() == result.name) {
            self.deliver_messages_to_parties(operation, call).await?;
        }
        Ok(result)
    }

    async fn apply_authorized_agreements(
        &self,
        directory: &Directory,
        operations: Vec<AgreementOperation>,
        request_id: Option<RequestId>,
        call: &CallContext,
    ) -> Result<Vec<wire::Result>, ServeError> {
        if operations.iter().any(|operation| operation.act.is_bank_wide()) {
            return self.apply_on_all_shards(directory, &operations, request_id, call).await;
        }
        let mut rejections = self.rejections_by_parties(directory, &operations, call).await?;
        let closing = self.closures_blocked_by_receivables(directory, &operations, call).await?;
        rejections.extend(closing.into_iter().map(|index| (index, Status::CustomerHasAReceivable)));
        rejections.extend(self.duplicate_decision_rejections(directory, &operations, call).await?);
        rejections.extend(self.duplicate_loan_id_rejections(directory, &operations, call).await?);
        if !rejections.is_empty() {
            Box::pin(self.require_accounts_in_scope(&operations, call)).await?;
            self.authorise_agreements_on_shards(directory, &operations, call).await?;
            let results = Box::pin(self.apply_authorized_agreements(
                directory,
                without_rejected(&rejections, operations),
                request_id,
                call,
            ))
            .await?;
            return Ok(insert_rejections(rejections, results));
        }
        let confirmed = self.debtors_of_existing_receivables(directory, &operations, call).await?;
        let route = |operation: AgreementOperation| {
            // Route to the shard that already has a receivable with this id, so that it reports the duplicate
            // even if the debtor differs.
            let existing_account =
                confirmed_receivable_id(&operation).and_then(|id| confirmed.get(&id).copied());
            let account = existing_account.unwrap_or(operation.account_id);
            Ok((shard_for_operation(directory, &operation, account)?, operation))
        };
        let operations = operations.into_iter().map(route).collect::<Result<Vec<_>, ServeError>>()?;
        self.set_first_date_from_deposits(directory, &operations, call).await?;
        let opens_deposits = operations.iter().any(|(_, operation)| opens_deposit(operation));
        let dated_shards: BTreeSet<GroupId> = operations
            .iter()
            .filter(|(_, operation)| opens_deposit(operation) || operation.act.receivable().is_some())
            .map(|(group, _)| *group)
            .collect();
        self.ensure_business_date(dated_shards, call).await?;
        let has_claims =
            operations.iter().any(|(_, operation)| matches!(operation.act, AgreementAction::Receivable(_)));
        let sales = operations.iter().enumerate().filter(|(_, (_, operation))| is_sale(operation));
        let sales: Vec<_> =
            sales.map(|(index, (group, operation))| (index, *group, operation.clone())).collect();
        let mut results = self.submit_operations(operations, request_id, call).await?;
        if opens_deposits {
            self.share_unexpected_first_date(directory, &results, call).await;
        }
        // The lookup may have missed customers who moved to a new shard.
        if has_claims {
            self.check_no_shard_added(directory)?;
        }
        if !sales.is_empty() && directory.shards.len() > 1 {
            self.pay_for_receivable_sales(sales, &mut results, call).await?;
        }
        Ok(results)
    }

    /// Disburses loans together with their credit decisions. A single shard command does both.
    async fn disburse_loans_with_decisions(
        &self,
        loans: Vec<DecidedLoan>,
        call: &CallContext,
    ) -> Result<Vec<wire::Result>, ServeError> {
        let directory = self.directory();
        let decisions: Vec<AgreementOperation> =
            loans.iter().map(DecidedLoan::to_decision_operation).collect();
        let operations: Vec<LoanOperation> = loans.iter().map(|loan| loan.order.clone()).collect();
        self.authorise_command(CommandContent::AgreementOperations(&decisions), call).await?;
        let content = CommandContent::LoanEvents(&operations);
        let disburse = || self.disburse_in_sub_batches(&directory, &loans, call);
        let rejection = match self.authorise_command(content, call).await {
            Ok(()) => match self.run_authorised(content, call, disburse).await {
                Err(rejection @ (ServeError::Forbidden(_) | ServeError::AwaitingApproval { .. })) => {
                    rejection
                }
                results => return results,
            },
            Err(rejection) => rejection,
        };
        // The decision is recorded even if the caller may not disburse or the loan needs approval.
        self.apply_agreements(decisions, call).await?;
        Err(rejection)
    }

    async fn disburse_in_sub_batches(
        &self,
        directory: &Directory,
        loans: &[DecidedLoan],
        call: &CallContext,
    ) -> Result<Vec<wire::Result>, ServeError> {
        self.check_first_date(directory, loans.iter().map(|loan| loan.order.effective_on).collect(), call)
            .await?;
        let is_sharded = directory.shards.len() > 1;
        let runs =
            if is_sharded { split_at_id_conflicts(loans, ids_created_by_decided_loan) } else { vec![loans] };
        let mut results = Vec::with_capacity(loans.len());
        for run in runs {
            let decisions: Vec<AgreementOperation> =
                run.iter().map(DecidedLoan::to_decision_operation).collect();
            let operations: Vec<LoanOperation> = run.iter().map(|loan| loan.order.clone()).collect();
            let mut rejections = self.duplicate_decision_rejections(directory, &decisions, call).await?;
            let shards = self.check_and_route_loan_events(&operations, call).await?;
            for (index, (group, decision)) in shards.iter().zip(decisions).enumerate() {
                // The loan exists on another customer's shard, which must not store this customer's decision.
                if !rejections.contains_key(&index)
                    && shard_for_agreement(directory, decision.account_id)
                        .is_ok_and(|applicant| applicant != *group)
                {
                    self.apply_authorized_agreements(directory, vec![decision], None, call).await?;
                    rejections.insert(index, Status::Loan(LoanStatus::LoanHasDifferentAccount));
                }
            }
            let routed = without_rejected(&rejections, shards.into_iter().zip(run.iter().cloned()).collect());
            let applied = self.submit_operations(routed, None, call).await?;
            results.extend(insert_rejections(rejections, applied));
        }
        self.share_unexpected_first_date(directory, &results, call).await;
        Ok(results)
    }

    /// Rejects decisions whose id exists on a shard other than their customer's. Decision ids are unique
    /// across all shards.
    async fn duplicate_decision_rejections(
        &self,
        directory: &Directory,
        operations: &[AgreementOperation],
        call: &CallContext,
    ) -> Result<RejectionsByIndex, ServeError> {
        let decided = operations
            .iter()
            .enumerate()
            .filter_map(|(position, operation)| Some((position, recorded_decision_id(operation)?)));
        let (indexes, ids): (Vec<usize>, Vec<u128>) = decided.unzip();
        let mut rejections = RejectionsByIndex::new();
        if ids.is_empty() || directory.shards.len() < 2 {
            return Ok(rejections);
        }
        let (wanted, call) = (ids.iter().map(|id| (*id, None)).collect(), call.with_leader_only_reads());
        let shards = self.locate_owning_shards(directory, IdKind::CreditDecision, wanted, &call).await?;
        for (position, id) in indexes.into_iter().zip(&ids) {
            if let Some(holder) = shards.get(id)
                && *holder != shard_for_agreement(directory, operations[position].account_id)?
            {
                rejections.insert(position, Status::ExistsWithDifferentDecision);
            }
        }
        Ok(rejections)
    }

    /// Applies bank-wide operations on every shard. A shard added later inherits them from the shard that it
    /// splits from.
    async fn apply_on_all_shards(
        &self,
        directory: &Directory,
        operations: &[AgreementOperation],
        request_id: Option<RequestId>,
        call: &CallContext,
    ) -> Result<Vec<wire::Result>, ServeError> {
        let mut results = Vec::with_capacity(operations.len());
        for operation in operations {
            let per_shard = directory.shards.iter().map(|shard| (GroupId(shard.group), operation.clone()));
            let id = id_for_position(request_id, results.len());
            let shard_result = self.submit_operations(per_shard.collect(), id, call).await?;
            // A rejection takes precedence over success, and `created` over `exists`.
            let worst =
                shard_result.into_iter().max_by_key(|shard_result| match shard_result.name.as_str() {
                    // After a split, only some shards may have a bank account's hold or rule. On a retry, some may
                    // already have reopened a period.
                    "hold_not_found" | "rule_not_found" | "period_is_not_closed" => 0,
                    "exists" => 1,
                    "created" => 2,
                    _rejection => 3,
                });
            results.push(worst.ok_or_else(ServeError::not_bootstrapped)?);
        }
        Ok(results)
    }
}

/// Returns the shards for which the operations skip a cross-shard check that a split of the shard would require.
fn shards_assumed_unsplit(directory: &Directory, operations: &[AgreementOperation]) -> BTreeSet<GroupId> {
    if let [only] = &directory.shards[..] {
        let depends_on_single_shard = |operation: &AgreementOperation| {
            operation.act.receivable().is_some()
                || may_involve_other_shards(operation)
                || account_of_customer_closure(operation).is_some()
                || (home(operation.account_id) == Home::Everywhere && !operation.act.is_bank_wide())
        };
        return operations
            .iter()
            .any(depends_on_single_shard)
            .then_some(GroupId(only.group))
            .into_iter()
            .collect();
    }
    let shard = |account: AccountId| shard_of_customer(directory, account);
    let shard_with_local_holder = |operation: &AgreementOperation| {
        let (claim, group) = (operation.act.receivable()?, shard(operation.account_id)?);
        claim.act.holders().into_iter().any(|holder| shard(holder) == Some(group)).then_some(group)
    };
    operations.iter().filter_map(shard_with_local_holder).collect()
}

/// Returns whether an operation releases a hold or ends a rule on one of the bank's own accounts. Any shard can have
/// inherited these in a split.
fn lifts_bank_account_restriction(operation: &AgreementOperation) -> bool {
    home(operation.account_id) == Home::Everywhere
        && matches!(operation.act, AgreementAction::Release { .. } | AgreementAction::EndRule)
}

/// Returns the shard for an operation on an account. The claims on the bank's own accounts stay on the first shard, which
/// receives only retries for them: see [`Gateway::bank_debtor_of_new_command`].
fn shard_for_operation(
    directory: &Directory,
    operation: &AgreementOperation,
    account: AccountId,
) -> Result<GroupId, ServeError> {
    if matches!(operation.act, AgreementAction::Receivable(_)) && home(account) == Home::Everywhere {
        return first_shard(directory).ok_or_else(ServeError::not_bootstrapped);
    }
    shard_for_agreement(directory, account)
}

/// Returns the error for an agreement on one of the bank's own accounts in a cluster with several shards.
fn bank_account_error(account: AccountId, advice: &str) -> ServeError {
    ServeError::invalid_field(
        "account_id",
        format!(
            "{account} is an internal bank account with a part on every shard: agreements require a customer \
             account{advice}"
        ),
    )
}

fn shard_for_agreement(directory: &Directory, account: AccountId) -> Result<GroupId, ServeError> {
    let first = first_shard(directory).ok_or_else(ServeError::not_bootstrapped)?;
    match home(account) {
        Home::Slot(slot) => directory.shard_of_slot(slot).ok_or_else(ServeError::not_bootstrapped),
        Home::Everywhere if directory.shards.len() > 1 => Err(bank_account_error(
            account,
            ". If this is a retry, an attempt before a shard split may have been applied: look up the account's \
             holds, rules or deposit first",
        )),
        Home::Everywhere | Home::Inherited => Ok(first),
    }
}
