//! Previews a write: authorises and routes it like the write, and has its shards run it on copies of their ledgers.
//!
//! **Invariants.** A preview only reads. It uses no daily allowance and stores no proposal. It shows only the records
//! that the caller could look up after the write.
//!
//! **Limit.** A command that needs several shards and is no [transaction](transactions) is rejected with `spans_shards`.

mod transactions;

use super::access::enforce_access_decision;
use super::all_shards::add_account_part;
use super::consents::check_withdrawal_accounts;
use super::customer_closing::account_of_customer_closure;
use super::microfinance::reject_security_messages;
use super::new_shards::with_slot_check;
use super::placement::{self, shard_of_customer, stable_slot_by_shard};
use super::{CallContext, Gateway, as_cluster};
use bytes::Bytes;
use fen_access::check::{ApprovalRole, EffectivePermissions};
use fen_access::{AccessDenial, Operation};
use fen_api::preview::Preview;
use fen_api::{records, wire};
use fen_base::error::ServeError;
use fen_base::peer_request::{ShardQuery, decode_message};
use fen_book::agreement::command::{AgreementAction, AgreementCommand, AgreementOperation};
use fen_book::agreement::lending::DecidedLoan;
use fen_book::clearing::is_clearing;
use fen_book::home::{Home, home};
use fen_book::loan::command::LoanCommand;
use fen_book::loan::order::{LoanAction, LoanOperation};
use fen_book::{
    Account, AccountId, CreateTransferStatus, Reply, Timestamp, TimestampedStatus, Transfer, TransferFlags,
    TransferId,
};
use fen_ledger::Body;
use fen_ledger::future_days::deposit_opening_dates;
use fen_node::directory::Directory;
use fen_node::directory::batch_split::{self, UnroutedTransfers};
use fen_node::directory::command_content::{CommandContent, GatewayAuthorisationFacts};
use fen_raft::GroupId;
use fen_shard::books::preview::{decode_preview, preview_query, spans_shards_error};
use fen_shard::caller::Caller;
use fen_shard::command_subjects::iter_packed_records;
use fen_shard::cross_shard_transfer::steps::unmark_cross_shard;
use fen_shard::kind;
use fen_shard::transaction::{PlacedTransfer, Transaction};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::{AtomicBool, Ordering};
use zerocopy::IntoBytes as _;

/// How a command is previewed.
enum Route {
    /// One shard runs the command.
    Shard(GroupId),
    /// Its events run as transactions, other than the transfers that the gateway itself rejects.
    Transactions(Vec<Transaction>, Vec<UnroutedTransfers>),
}

/// The state of one preview.
struct Previewer<'a> {
    gateway: &'a Gateway,
    directory: &'a Directory,
    call: &'a CallContext,
    needs_approval: AtomicBool,
}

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

impl Previewer<'_> {
    async fn read(&self, group: GroupId, query: ShardQuery) -> Result<Bytes, ServeError> {
        let query = with_slot_check(self.directory, group, query);
        Box::pin(self.gateway.read_shard(group, &query, self.call)).await
    }

    async fn run(&self, command: Body) -> Result<Preview, ServeError> {
        let (route, command) = if let Body::Loans(body) = &command {
            (Box::pin(self.admit_loan_command(body)).await?, command)
        } else if let Body::Agreements(body) = &command {
            Box::pin(self.admit_agreement_command(body)).await?
        } else {
            (Box::pin(self.admit_records(&command)).await?, command)
        };
        let (reply, postings, parts) = match route {
            Route::Shard(group) => {
                let (kind, body) = command.command().encode();
                self.authorise_on_shards(kind, vec![(group, body)]).await?;
                let response = self.read(group, preview_query(&command, &[])).await?;
                let (part, _) = decode_preview(&command, &response)?;
                (part.reply.clone(), part.postings.clone(), BTreeMap::from([(group, part)]))
            }
            Route::Transactions(transactions, rejected) => {
                let (mut reply, parts) = self.run_transactions(&command, &transactions).await?;
                if let Reply::Transfers(outcomes) = &mut reply {
                    for (index, status) in
                        rejected.iter().flat_map(|one| one.event_indexes.clone().zip(one.event_statuses()))
                    {
                        outcomes.insert(index, TimestampedStatus { timestamp: Timestamp::ZERO, status });
                    }
                }
                let ids = transactions.iter().flat_map(|one| {
                    let loan_event = one.loan.as_ref().map(|loan| TransferId::new(loan.operation.id));
                    one.events.iter().map(|event| event.transfer.id).chain(loan_event)
                });
                (reply, transactions::merge_postings(ids, parts.values())?, parts)
            }
        };
        if postings.iter().any(|one| is_clearing(one.debit_account_id) || is_clearing(one.credit_account_id))
        {
            return Err(spans_shards_error("a payment that this command causes"));
        }
        let accounts = Box::pin(self.merge_accounts(&parts)).await?;
        let mut loans: Vec<_> = parts.into_values().flat_map(|part| part.loans).collect();
        loans.sort_by_key(|loan| loan.id.parse::<u128>().ok());
        let needs_approval = self.needs_approval.load(Ordering::Relaxed);
        Ok(Preview { reply, postings, accounts, loans, needs_approval })
    }

    /// Merges the shards' accounts. One of the bank's own is the sum of its parts, and is omitted if a shard is down.
    async fn merge_accounts(&self, parts: &BTreeMap<GroupId, Preview>) -> Result<Vec<Account>, ServeError> {
        let all = parts.values().flat_map(|part| &part.accounts).filter(|account| !is_clearing(account.id));
        let mut merged: BTreeMap<AccountId, Account> = all.map(|account| (account.id, *account)).collect();
        let is_divided = |id: &AccountId, _: &mut Account| {
            self.directory.shards.len() > 1 && home(*id) == Home::Everywhere
        };
        let divided: Vec<AccountId> = merged.extract_if(.., is_divided).map(|(id, _)| id).collect();
        if !divided.is_empty() {
            let query = ShardQuery::Accounts(wire::Ids::new(divided.iter().map(|id| id.get())));
            let responses = as_cluster(self.gateway.query_reachable_shards(&query, self.call)).await?;
            let is_complete = responses.len() == self.directory.shards.len();
            let mut sums = vec![None; divided.len()];
            for (group, response) in responses.into_iter().filter(|_| is_complete) {
                let changed = parts.get(&group).map_or(&[][..], |part| &part.accounts);
                let current = decode_message::<wire::Accounts>(response)?.found;
                for ((sum, id), current) in sums.iter_mut().zip(&divided).zip(current) {
                    let changed = changed.iter().find(|account| account.id == *id);
                    add_account_part(sum, changed.map(records::encode_account).or(current.account))?;
                }
            }
            for sum in sums.iter().flatten() {
                let account = records::decode_account(sum).map_err(ServeError::malformed)?;
                merged.insert(account.id, account);
            }
        }
        Ok(merged.into_values().collect())
    }

    /// Authorises and routes a command of accounts, transfers, limits or chains.
    async fn admit_records(&self, command: &Body) -> Result<Route, ServeError> {
        let Self { gateway, directory, call, .. } = *self;
        if matches!(command, Body::Batch(_)) {
            return Err(ServeError::invalid_input(
                "a cluster cannot preview a command to the payment file registry",
            ));
        }
        let (kind, records) = command.command().encode();
        batch_split::reject_clearing_accounts(kind, records)?;
        self.authorise(CommandContent::PackedRecords(kind, records)).await?;
        if !has_several_shards(directory) {
            return first_shard(directory).map(Route::Shard);
        }
        let parts = match command {
            Body::Accounts(_) => batch_split::split_accounts_by_shard(directory, records, &BTreeSet::new())?,
            Body::Openings(_) => batch_split::split_openings_by_shard(directory, records, &BTreeSet::new())?,
            Body::Limits(_) => batch_split::split_limit_changes_by_shard(directory, records)?.1,
            Body::Transfers(events) => return self.route_transfers(events).await,
            Body::TransfersWithBalances(events) => {
                let route = self.route_transfers(events).await?;
                let is_local = matches!(route, Route::Shard(_));
                return if is_local { Ok(route) } else { Err(spans_shards_error("a batch with balances")) };
            }
            Body::ChainEnds(_) => {
                let routes = gateway.route_chain_ends(directory, records, call).await?;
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
        sole_shard(directory, parts.into_keys()).map(Route::Shard)
    }

    /// Routes transfers. Unless one shard has them all, each chain or single transfer is a transaction.
    async fn route_transfers(&self, events: &[Transfer]) -> Result<Route, ServeError> {
        let (Self { gateway, directory, call, .. }, records) = (self, events.as_bytes());
        let routes = gateway.route_posts_and_voids(directory, records, call).await?;
        let invalid = gateway.invalid_sale_payment_reversals(directory, records, call).await?;
        let mut split = routes.split_by_shard(directory, records, &invalid)?;
        gateway.mark_reversed_reservations(&mut split.sub_batches_by_shard, call).await?;
        let (mut shards, mut has_reservation) =
            (split.shards_by_event, !routes.cross_shard_pending_ids.is_empty());
        shards.resize(events.len(), None);
        for (group, part) in &split.sub_batches_by_shard {
            for (index, sent) in part.original_event_indexes.iter().zip(iter_packed_records(&part.records)) {
                let (event, payee) = unmark_cross_shard(&sent).unwrap_or((sent, group.0));
                shards[*index] = Some((*group, GroupId(payee)));
                has_reservation |= event.pending_id != sent.pending_id;
            }
        }
        if has_reservation {
            return Err(spans_shards_error("this reservation"));
        }
        let sides = shards.iter().flatten().flat_map(|(payer, payee)| [*payer, *payee]);
        if let (Ok(group), []) = (sole_shard(directory, sides), &split.unrouted_transfers[..]) {
            return Ok(Route::Shard(group));
        }
        let mut rejected = split.unrouted_transfers;
        rejected.retain(|one| one.rejection_status != CreateTransferStatus::LinkedEventsCrossShards);
        let skipped: BTreeSet<usize> = rejected.iter().flat_map(|one| one.event_indexes.clone()).collect();
        let routed: Vec<_> =
            events.iter().zip(shards).zip(0..).filter(|(_, index)| !skipped.contains(index)).collect();
        let (slots, mut transactions) = (stable_slot_by_shard(directory), Vec::new());
        let mut parts = BTreeMap::<GroupId, Vec<u8>>::new();
        for chain in routed.split_inclusive(|((event, _), _)| !event.flags.contains(TransferFlags::LINKED)) {
            let placed = chain.iter().map(|((event, shards), _)| {
                let (payer, payee) = shards.filter(|_| !event.flags.contains(TransferFlags::IMPORTED))?;
                let placed = PlacedTransfer::new(**event, payer.0, payee.0);
                parts.entry(payer).or_default().extend(placed.to_marked().as_bytes());
                Some(placed)
            });
            let placed = placed.collect::<Option<Vec<_>>>();
            let transaction =
                placed.and_then(|all| Transaction::new(all, |shard| slots.get(&shard).copied()));
            transactions.push(transaction.ok_or_else(|| spans_shards_error("this reservation or exchange"))?);
        }
        let parts = parts.iter().map(|(group, part)| (*group, &part[..])).collect();
        self.authorise_on_shards(kind::CREATE_TRANSFERS, parts).await?;
        Ok(Route::Transactions(transactions, rejected))
    }

    /// Authorises and routes a loan command.
    async fn admit_loan_command(&self, body: &[u8]) -> Result<Route, ServeError> {
        let Self { gateway, directory, call, .. } = *self;
        let first = first_shard(directory).map(Route::Shard);
        let events = match LoanCommand::decode(body).map_err(ServeError::invalid_input)? {
            LoanCommand::Orders(events) => events,
            // Every shard has the same products.
            LoanCommand::PutProduct(product) => {
                return self.authorise(CommandContent::LoanProduct(&product)).await.and(first);
            }
            LoanCommand::DayEnd { through, .. } => {
                if let Some(caller) = Caller::current() {
                    caller.record_operation(Operation::CloseDay, || "preview only: day-end".to_owned());
                }
                gateway.authorize_current_caller(Operation::CloseDay)?;
                call.check_day_to_close(through)?;
                return if has_several_shards(directory) {
                    Err(spans_shards_error("a day-end"))
                } else {
                    first
                };
            }
        };
        self.authorise_loan_events(&events).await?;
        if !has_several_shards(directory) {
            return first;
        }
        let product_of = |event: &LoanOperation| {
            if let LoanAction::Disburse(opening) = &event.act { Some(opening.product_id) } else { None }
        };
        let products = gateway.lookup_products(&events.iter().filter_map(product_of).collect::<Vec<_>>());
        let mut limits = products.iter().flatten().map(|found| &found.product.limits);
        if limits.any(|limits| limits.exposure.is_some() || limits.borrowers.is_some()) {
            return Err(spans_shards_error(
                "a loan of a product with a limit on its exposure or its borrowers",
            ));
        }
        let groups = gateway.route_loan_events(directory, &events, call).await?;
        let routed: Vec<_> = groups.iter().copied().zip(events).collect();
        let parties = gateway.remote_parties(directory, &routed, call).await?;
        let sides = groups.into_iter().chain(parties.iter().flatten().map(|party| GroupId(party.shard)));
        let only = sole_shard(directory, sides);
        let pays_borrower =
            |event: &LoanOperation| event.act.opening().is_some_and(|new| new.merchant.is_none());
        if only.is_ok() || routed.iter().any(|(_, event)| pays_borrower(event)) {
            return self.require_business_date(only?).await.map(Route::Shard);
        }
        self.note_approval(gateway.authorise_operations(routed.clone(), call).await)?;
        let slots = stable_slot_by_shard(directory);
        let transaction = |((group, event), party): ((GroupId, LoanOperation), _)| {
            let slot = *slots.get(&group.0).ok_or(ServeError::Busy)?;
            Ok(Transaction::of_loan_event(event, (group.0, slot), party))
        };
        let transactions: Result<_, ServeError> = routed.into_iter().zip(parties).map(transaction).collect();
        Ok(Route::Transactions(transactions?, Vec::new()))
    }

    async fn authorise_loan_events(&self, events: &[LoanOperation]) -> Result<(), ServeError> {
        self.authorise(CommandContent::LoanEvents(events)).await?;
        let dates = events.iter().map(|event| event.effective_on).collect();
        self.gateway.check_first_date(self.directory, dates, self.call).await
    }

    /// Authorises an agreement command. Returns its shard, and the command that the shard would get.
    async fn admit_agreement_command(&self, body: &[u8]) -> Result<(Route, Body), ServeError> {
        let Self { gateway, directory, call, .. } = *self;
        let mut command = AgreementCommand::decode(body).map_err(ServeError::invalid_input)?;
        let mut group = first_shard(directory)?;
        match &mut command {
            AgreementCommand::PutProduct(product) => {
                self.authorise(CommandContent::DepositProduct(product)).await?;
            }
            AgreementCommand::Lend(loans) => {
                let decisions: Vec<_> = loans.iter().map(DecidedLoan::to_decision_operation).collect();
                self.authorise(CommandContent::AgreementOperations(&decisions)).await?;
                let events: Vec<_> = loans.iter().map(|loan| loan.order.clone()).collect();
                self.authorise_loan_events(&events).await?;
                if has_several_shards(directory) {
                    return Err(spans_shards_error("a credit decision"));
                }
            }
            AgreementCommand::Orders(operations) => {
                check_withdrawal_accounts(operations)?;
                reject_security_messages(operations)?;
                *operations =
                    gateway.resolve_debtors_and_holders(directory, std::mem::take(operations), call).await?;
                self.authorise(CommandContent::AgreementOperations(operations)).await?;
                gateway
                    .check_first_date(directory, deposit_opening_dates(operations).collect(), call)
                    .await?;
                if has_several_shards(directory) {
                    group = self.shard_of_local_agreements(operations).await?;
                }
            }
        }
        Ok((Route::Shard(group), Body::Agreements(command.encode())))
    }

    async fn shard_of_local_agreements(
        &self,
        operations: &[AgreementOperation],
    ) -> Result<GroupId, ServeError> {
        let shard_of = |operation: &AgreementOperation| {
            shard_of_customer(self.directory, operation.account_id)
                .filter(|_| !may_need_other_shards(operation))
                .ok_or_else(|| spans_shards_error(operation.act.operation().name()))
        };
        let shards = operations.iter().map(shard_of).collect::<Result<Vec<_>, _>>()?;
        let group = sole_shard(self.directory, shards)?;
        let opens_deposit = deposit_opening_dates(operations).next().is_some();
        if opens_deposit { self.require_business_date(group).await } else { Ok(group) }
    }

    /// Returns a shard if it has a business date. The write would otherwise first give it the cluster's.
    async fn require_business_date(&self, group: GroupId) -> Result<GroupId, ServeError> {
        let has_date =
            !self.gateway.read_shard(group, &ShardQuery::BusinessDate, self.call).await?.is_empty();
        if has_date { Ok(group) } else { Err(spans_shards_error("setting the first business date")) }
    }

    async fn authorise_on_shards(&self, kind: u16, parts: Vec<(GroupId, &[u8])>) -> Result<(), ServeError> {
        self.note_approval(self.gateway.authorise_on_shards(kind, parts, self.call).await)
    }

    /// A command that needs approval is previewed as it would be executed after that.
    fn note_approval(&self, decision: Result<(), ServeError>) -> Result<(), ServeError> {
        let needs_approval = matches!(decision, Err(ServeError::NeedsApproval(_)));
        self.needs_approval.fetch_or(needs_approval, Ordering::Relaxed);
        if let Some(caller) = Caller::current().filter(|_| needs_approval) {
            caller.lock_audit_details().rejection_reason.clear();
        }
        if needs_approval { Ok(()) } else { decision }
    }

    /// Authorises a command like [`Gateway::authorise_command`], without reserving an allowance or storing a proposal.
    async fn authorise(&self, content: CommandContent<'_>) -> Result<(), ServeError> {
        let Self { gateway, directory, call, .. } = *self;
        let Some(caller) = Caller::current() else { return Ok(()) };
        caller
            .record_operation(content.access_operation(), || format!("preview only: {}", content.describe()));
        let access = &directory.access_control;
        if !access.are_grants_enforced() {
            return Ok(());
        }
        let (mut facts, principal) =
            (GatewayAuthorisationFacts::from_directory(directory), caller.principal.as_ref());
        let permissions = principal.and_then(|principal| access.permission_table().get(principal));
        let limited = principal.filter(|_| permissions.is_some_and(EffectivePermissions::has_daily_limit));
        if let Some(principal) = principal {
            Box::pin(gateway.look_up_bank_accounts(&content, principal, &mut facts, call)).await?;
        }
        if let Some(principal) = limited {
            Box::pin(gateway.look_up_authorisation_facts(&content, &mut facts, call)).await?;
            let user = access.resolve_person_alias(principal);
            facts.daily_totals = gateway.fetch_daily_limit_usage(first_shard(directory)?, user, call).await?;
        }
        let mut decision = content.authorise(&facts.authoriser_for(principal, ApprovalRole::Maker));
        if let Some(principal) = limited.filter(|_| decision.is_err())
            && Box::pin(gateway.was_already_applied(&content, &facts, principal, ApprovalRole::Maker, call))
                .await?
        {
            decision = Ok(());
        }
        let operation = content.access_operation();
        if let Some((principal, permissions)) = principal.zip(permissions)
            && matches!(decision, Err(AccessDenial::NeedsApproval { .. }))
            && let Some(subject) = gateway.find_out_of_scope_object(&content, permissions, call).await?
        {
            decision = Err(AccessDenial::OutOfScope { principal: principal.clone(), operation, subject });
        }
        if operation == Operation::CreateAccounts
            && let Some(denial) = Box::pin(gateway.check_customer_data_exposure(&content, call)).await?
        {
            decision = Err(denial);
        }
        caller.record_authorisation(access.grants_version(), None);
        self.note_approval(enforce_access_decision(&caller, decision))
    }
}

impl Gateway {
    /// Returns what a command would do if it were executed now.
    pub(super) async fn preview(&self, command: Body, call: &CallContext) -> Result<Preview, ServeError> {
        command.check().map_err(ServeError::invalid_input)?;
        let (directory, call) = (&self.directory(), &call.with_leader_only_reads());
        let previewer = Previewer { gateway: self, directory, call, needs_approval: AtomicBool::new(false) };
        let mut preview = Box::pin(previewer.run(command)).await?;
        self.remove_unreadable_records(directory, &mut preview);
        Ok(preview)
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
