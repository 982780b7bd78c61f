//! Previews a write: authorises it like the write, finds its shard, and has that shard run it on a clone of its book.
//!
//! **Invariants.** A preview only reads. It uses no daily allowance and stores no proposal. It shows only the records
//! that the caller could look up after the write.
//!
//! **Limit.** A command that the gateway would split, or check against other shards, is rejected with `spans_shards`.

use super::access::enforce_access_decision;
use super::consents::check_withdrawal_accounts;
use super::customer_closing::account_of_customer_closure;
use super::microfinance::reject_security_messages;
use super::new_shards::with_slot_check;
use super::placement::{self, shard_of_customer};
use super::{CallContext, Gateway};
use fen_access::Operation;
use fen_access::check::{ApprovalRole, EffectivePermissions};
use fen_api::preview::{Preview, decode_response, encode_request};
use fen_api::records;
use fen_base::error::{ServeError, malformed_response};
use fen_base::peer_request::ShardQuery;
use fen_book::agreement::command::{AgreementAction, AgreementCommand, AgreementOperation};
use fen_book::agreement::lending::DecidedLoan;
use fen_book::home::{Home, home};
use fen_book::loan::command::LoanCommand;
use fen_book::loan::order::{LoanAction, LoanOperation};
use fen_book::reversal::reversed_payment_id;
use fen_book::{Reply, Transfer};
use fen_ledger::Body;
use fen_ledger::future_days::deposit_opening_dates;
use fen_node::directory::Directory;
use fen_node::directory::batch_split::{self, SubBatchesByShard};
use fen_node::directory::command_content::{CommandContent, GatewayAuthorisationFacts};
use fen_raft::GroupId;
use fen_shard::books::preview::spans_shards_error;
use fen_shard::caller::Caller;
use std::collections::BTreeSet;
use zerocopy::IntoBytes as _;

fn has_several_shards(directory: &Directory) -> bool {
    directory.shards.len() > 1 || directory.may_use_clearing_accounts()
}

fn first_shard(directory: &Directory) -> Result<GroupId, ServeError> {
    placement::first_shard(directory).ok_or_else(ServeError::not_bootstrapped)
}

/// Returns the shard that all events go to.
fn sole_shard(
    directory: &Directory,
    shards: impl IntoIterator<Item = GroupId>,
) -> Result<GroupId, ServeError> {
    let mut shards: BTreeSet<GroupId> = shards.into_iter().collect();
    match shards.pop_first() {
        None => first_shard(directory),
        Some(only) if shards.is_empty() => Ok(only),
        Some(_) => Err(spans_shards_error("this command")),
    }
}

/// Returns whether the gateway checks an operation against other shards, or another shard may get a part of it.
fn may_need_other_shards(operation: &AgreementOperation) -> bool {
    operation.act.is_bank_wide()
        || account_of_customer_closure(operation).is_some()
        || matches!(
            operation.act,
            AgreementAction::Receivable(_)
                | AgreementAction::Microfinance(_)
                | AgreementAction::Decide(_)
                | AgreementAction::WithdrawConsent { .. }
                | AgreementAction::EndRule
        )
}

impl Gateway {
    /// Returns what a command would do if it were executed now.
    pub(super) async fn preview(&self, command: Body, call: &CallContext) -> Result<Preview, ServeError> {
        command.check().map_err(ServeError::invalid_input)?;
        let (directory, call) = (&self.directory(), &call.with_leader_only_reads());
        let (group, command) = if let Body::Loans(body) = &command {
            (Box::pin(self.admit_loan_preview(directory, body, call)).await?, command)
        } else if let Body::Agreements(body) = &command {
            Box::pin(self.admit_agreement_preview(directory, body, call)).await?
        } else {
            (Box::pin(self.admit_record_preview(directory, &command, call)).await?, command)
        };
        let (kind, body) = command.command().encode();
        self.authorise_on_shards(kind, vec![(group, body)], call).await?;
        let query = with_slot_check(directory, group, ShardQuery::Preview(encode_request(&command)));
        let response = self.read_shard(group, &query, call).await?;
        let mut preview =
            decode_response(&command, &String::from_utf8_lossy(&response)).ok_or_else(malformed_response)?;
        self.remove_unreadable_records(directory, &mut preview);
        if has_several_shards(directory) {
            // One shard has only its part of the bank's own accounts.
            preview.accounts.retain(|account| home(account.id) != Home::Everywhere);
        }
        Ok(preview)
    }

    /// Authorises a command of accounts, transfers, limits or chains, and returns its shard.
    async fn admit_record_preview(
        &self,
        directory: &Directory,
        command: &Body,
        call: &CallContext,
    ) -> Result<GroupId, ServeError> {
        if matches!(command, Body::Batch(_)) {
            return Err(ServeError::invalid_input(
                "a cluster cannot preview a command to the payment file registry",
            ));
        }
        let (kind, records) = command.command().encode();
        batch_split::reject_clearing_accounts(kind, records)?;
        self.authorise_preview(directory, CommandContent::PackedRecords(kind, records), call).await?;
        if !has_several_shards(directory) {
            return first_shard(directory);
        }
        let parts = match command {
            Body::Accounts(_) => batch_split::split_accounts_by_shard(directory, records, &BTreeSet::new())?,
            Body::Openings(_) => batch_split::split_openings_by_shard(directory, records, &BTreeSet::new())?,
            Body::Limits(_) => batch_split::split_limit_changes_by_shard(directory, records)?.1,
            Body::Transfers(events) | Body::TransfersWithBalances(events) => {
                self.split_local_transfers(directory, events, call).await?
            }
            Body::ChainEnds(_) => {
                let routes = self.route_chain_ends(directory, records, call).await?;
                if !routes.cross_shard_pending_ids.is_empty() {
                    return Err(spans_shards_error("this reservation"));
                }
                batch_split::split_chain_ends_by_shard(directory, records, &routes.shard_by_pending_id)?.1
            }
            Body::Loans(_)
            | Body::Agreements(_)
            | Body::Batch(_)
            | Body::Behave(_)
            | Body::Caller(_)
            | Body::Pulse => {
                unreachable!("the command consists of records")
            }
        };
        sole_shard(directory, parts.into_keys())
    }

    /// Splits transfers by shard, if each stays within its shard.
    async fn split_local_transfers(
        &self,
        directory: &Directory,
        events: &[Transfer],
        call: &CallContext,
    ) -> Result<SubBatchesByShard, ServeError> {
        if events.iter().any(|event| reversed_payment_id(event).is_some()) {
            return Err(spans_shards_error("a reversal"));
        }
        let routes = self.route_posts_and_voids(directory, events.as_bytes(), call).await?;
        let split = routes.split_by_shard(directory, events.as_bytes(), &BTreeSet::new())?;
        let is_local = split.unrouted_transfers.is_empty()
            && routes.cross_shard_pending_ids.is_empty()
            && split.sub_batches_by_shard.values().all(|part| !part.is_cross_shard);
        if is_local { Ok(split.sub_batches_by_shard) } else { Err(spans_shards_error("this payment")) }
    }

    /// Authorises a loan command, and returns its shard.
    async fn admit_loan_preview(
        &self,
        directory: &Directory,
        body: &[u8],
        call: &CallContext,
    ) -> Result<GroupId, ServeError> {
        let events = match LoanCommand::decode(body).map_err(ServeError::invalid_input)? {
            LoanCommand::Orders(events) => events,
            LoanCommand::PutProduct(product) => {
                self.authorise_preview(directory, CommandContent::LoanProduct(&product), call).await?;
                // Every shard has the same products.
                return first_shard(directory);
            }
            LoanCommand::DayEnd { through, .. } => {
                if let Some(caller) = Caller::current() {
                    caller.record_operation(Operation::CloseDay, || "preview only: day-end".to_owned());
                }
                self.authorize_current_caller(Operation::CloseDay)?;
                call.check_day_to_close(through)?;
                if has_several_shards(directory) {
                    return Err(spans_shards_error("a day-end"));
                }
                return first_shard(directory);
            }
        };
        self.authorise_loan_preview(directory, &events, call).await?;
        if !has_several_shards(directory) {
            return first_shard(directory);
        }
        let product_of = |event: &LoanOperation| {
            if let LoanAction::Disburse(opening) = &event.act { Some(opening.product_id) } else { None }
        };
        let products = self.lookup_products(&events.iter().filter_map(product_of).collect::<Vec<_>>());
        let mut limits = products.iter().flatten().map(|found| &found.product.limits);
        if limits.any(|limits| limits.exposure.is_some() || limits.borrowers.is_some()) {
            return Err(spans_shards_error(
                "a loan of a product with a limit on its exposure or its borrowers",
            ));
        }
        let group = sole_shard(directory, self.route_loan_events(directory, &events, call).await?)?;
        let routed: Vec<_> = events.into_iter().map(|event| (group, event)).collect();
        if self.remote_parties(directory, &routed, call).await?.iter().any(Option::is_some) {
            return Err(spans_shards_error("this loan payment"));
        }
        self.require_business_date(group, call).await?;
        Ok(group)
    }

    async fn authorise_loan_preview(
        &self,
        directory: &Directory,
        events: &[LoanOperation],
        call: &CallContext,
    ) -> Result<(), ServeError> {
        self.authorise_preview(directory, CommandContent::LoanEvents(events), call).await?;
        self.check_first_date(directory, events.iter().map(|event| event.effective_on).collect(), call).await
    }

    /// Authorises an agreement command. Returns its shard, and the command that the shard would get.
    async fn admit_agreement_preview(
        &self,
        directory: &Directory,
        body: &[u8],
        call: &CallContext,
    ) -> Result<(GroupId, Body), ServeError> {
        let mut command = AgreementCommand::decode(body).map_err(ServeError::invalid_input)?;
        let mut group = first_shard(directory)?;
        match &mut command {
            AgreementCommand::PutProduct(product) => {
                self.authorise_preview(directory, CommandContent::DepositProduct(product), call).await?;
            }
            AgreementCommand::Lend(loans) => {
                let decisions: Vec<_> = loans.iter().map(DecidedLoan::to_decision_operation).collect();
                self.authorise_preview(directory, CommandContent::AgreementOperations(&decisions), call)
                    .await?;
                let events: Vec<_> = loans.iter().map(|loan| loan.order.clone()).collect();
                self.authorise_loan_preview(directory, &events, call).await?;
                if has_several_shards(directory) {
                    return Err(spans_shards_error("a credit decision"));
                }
            }
            AgreementCommand::Orders(operations) => {
                check_withdrawal_accounts(operations)?;
                reject_security_messages(operations)?;
                *operations =
                    self.resolve_debtors_and_holders(directory, std::mem::take(operations), call).await?;
                self.authorise_preview(directory, CommandContent::AgreementOperations(operations), call)
                    .await?;
                self.check_first_date(directory, deposit_opening_dates(operations).collect(), call).await?;
                if has_several_shards(directory) {
                    group = self.shard_of_local_agreements(directory, operations, call).await?;
                }
            }
        }
        Ok((group, Body::Agreements(command.encode())))
    }

    async fn shard_of_local_agreements(
        &self,
        directory: &Directory,
        operations: &[AgreementOperation],
        call: &CallContext,
    ) -> Result<GroupId, ServeError> {
        let shard_of = |operation: &AgreementOperation| {
            shard_of_customer(directory, operation.account_id)
                .filter(|_| !may_need_other_shards(operation))
                .ok_or_else(|| spans_shards_error(operation.act.operation().name()))
        };
        let group = sole_shard(directory, operations.iter().map(shard_of).collect::<Result<Vec<_>, _>>()?)?;
        if deposit_opening_dates(operations).next().is_some() {
            self.require_business_date(group, call).await?;
        }
        Ok(group)
    }

    /// Checks that a shard has a business date. The write would otherwise first give it the cluster's.
    async fn require_business_date(&self, group: GroupId, call: &CallContext) -> Result<(), ServeError> {
        let has_date = !self.read_shard(group, &ShardQuery::BusinessDate, call).await?.is_empty();
        if has_date { Ok(()) } else { Err(spans_shards_error("setting the first business date")) }
    }

    /// Authorises a command like [`Self::authorise_command`], without reserving an allowance or storing a proposal.
    async fn authorise_preview(
        &self,
        directory: &Directory,
        content: CommandContent<'_>,
        call: &CallContext,
    ) -> Result<(), ServeError> {
        let Some(caller) = Caller::current() else { return Ok(()) };
        caller
            .record_operation(content.access_operation(), || format!("preview only: {}", content.describe()));
        let access = &directory.access_control;
        if !access.are_grants_enforced() {
            return Ok(());
        }
        let (mut facts, principal) =
            (GatewayAuthorisationFacts::from_directory(directory), caller.principal.as_ref());
        let limited = principal.filter(|principal| {
            access.permission_table().get(principal).is_some_and(EffectivePermissions::has_daily_limit)
        });
        if let Some(principal) = principal {
            Box::pin(self.look_up_bank_accounts(&content, principal, &mut facts, call)).await?;
        }
        if let Some(principal) = limited {
            Box::pin(self.look_up_authorisation_facts(&content, &mut facts, call)).await?;
            let user = access.resolve_person_alias(principal);
            facts.daily_totals = self.fetch_daily_limit_usage(first_shard(directory)?, user, call).await?;
        }
        let mut decision = {
            let authoriser = facts.authoriser_for(principal, ApprovalRole::Maker);
            // A correction is previewed in order to propose it.
            if let CommandContent::LoanEvents(events) = &content {
                authoriser.check_loan_events(events)
            } else {
                content.authorise(&authoriser)
            }
        };
        if let Some(principal) = limited.filter(|_| decision.is_err())
            && Box::pin(self.was_already_applied(&content, &facts, principal, ApprovalRole::Maker, call))
                .await?
        {
            decision = Ok(());
        }
        if content.access_operation() == Operation::CreateAccounts {
            let exposure = Box::pin(self.check_customer_data_exposure(&content, call)).await?;
            decision = decision.and(exposure.map_or(Ok(()), Err));
        }
        caller.record_authorisation(access.grants_version(), None);
        enforce_access_decision(&caller, decision)
    }

    /// Removes the records that the caller's grants would hide in a lookup.
    fn remove_unreadable_records(&self, directory: &Directory, preview: &mut Preview) {
        let access = &directory.access_control;
        let Some(caller) = Caller::current().filter(|_| access.are_grants_enforced()) else { return };
        let has_role = |operation| access.authorize(caller.principal.as_ref(), operation).is_ok();
        let account_count = preview.accounts.len();

        let scope = self.caller_reading_scope(Operation::ReadAccounts);
        preview.accounts.retain(|account| {
            has_role(Operation::ReadAccounts)
                && scope.as_ref().is_none_or(|scope| scope.allows_ledger(account.ledger.get()))
        });
        let scope = self.caller_reading_scope(Operation::ReadTransfers);
        preview.postings.retain(|posting| {
            has_role(Operation::ReadTransfers)
                && scope
                    .as_ref()
                    .is_none_or(|scope| scope.allows_transfer(&records::encode_transfer(posting)))
        });
        let scope = self.caller_reading_scope(Operation::ReadLoans);
        preview.loans.retain(|loan| {
            has_role(Operation::ReadLoans)
                && scope
                    .as_ref()
                    .is_none_or(|scope| loan.product_id.parse().is_ok_and(|id| scope.allows_loans_of(id)))
        });
        // Unlike a payment, a preview leaves no trace on the account, so its receipt must not show the balances.
        if let Reply::Receipts(receipts) = &mut preview.reply
            && (preview.accounts.len() < account_count || !has_role(Operation::ReadAccounts))
        {
            for receipt in receipts {
                (receipt.debit, receipt.credit) = (None, None);
            }
        }
    }
}
