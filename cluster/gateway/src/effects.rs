//! Looks up the objects that a command affects, from which [`fen_json::effects`] describes it for an approver.
//!
//! Lookups use the reader's permissions, so nothing outside their grants is shown. A proposal's text
//! names its first [`DESCRIBED_EVENTS_MAX`] events, and its effects cover all of them.

mod scope;

use super::products::current_deposit_product;
use super::routed_reports::into_values;
use super::{CallContext, Gateway};
use crate::receivables::referenced_accounts;
use fen_access::request::ProposalEffect;
use fen_api::{records as packed, wire};
use fen_base::error::ServeError;
use fen_book::agreement::command::AgreementAction;
use fen_book::loan::order::{ALL_AMOUNTS_DUE, LoanOperation};
use fen_book::{
    Account, AccountId, AccountOpening, Amount, ChainEnd, LimitChange, LoanNumber, ProductNumber, Transfer,
};
use fen_json::effects::{
    Effect, KnownState, account_opening_effect, describe_customer_change, describe_reservation,
    format_unsigned_amount, product_effects,
};
use fen_json::loan_reply::LoanResponse;
use fen_json::report::{TypedReportQuery, report_query};
use fen_node::directory::command_content::{CommandContent, DESCRIBED_EVENTS_MAX, GatewayAuthorisationFacts};
use fen_shard::command_subjects::{AuthorisationFacts as _, classify_loan_event, iter_packed_records};
use fen_shard::kind;
use std::collections::{BTreeMap, BTreeSet};

/// The objects that a command affects, used to decide whether a user may see it.
#[derive(Default)]
pub(super) struct AffectedObjects {
    pub(super) ledgers: BTreeSet<u32>,
    pub(super) accounts: BTreeSet<u128>,
    pub(super) loans: BTreeSet<LoanNumber>,
    pub(super) products: BTreeSet<u128>,
    /// Accounts whose agreements are affected.
    agreement_accounts: BTreeSet<u128>,
    receivables: BTreeSet<u128>,
    /// Reservations that are posted or voided, other than those created by the same command.
    pub(super) reservations: BTreeSet<u128>,
}

impl AffectedObjects {
    pub(super) fn from_command(content: &CommandContent<'_>) -> Self {
        let mut all = Self::default();
        match content {
            CommandContent::PackedRecords(kind::CREATE_ACCOUNTS, bytes) => {
                all.ledgers.extend(iter_packed_records::<Account>(bytes).map(|account| account.ledger.get()));
            }
            CommandContent::PackedRecords(kind::OPEN_ACCOUNTS, bytes) => {
                all.ledgers.extend(
                    iter_packed_records::<AccountOpening>(bytes).map(|item| item.account.ledger.get()),
                );
            }
            CommandContent::PackedRecords(kind::SET_LIMITS, bytes) => {
                all.accounts
                    .extend(iter_packed_records::<LimitChange>(bytes).map(|change| change.account_id.get()));
            }
            CommandContent::PackedRecords(kind::END_CHAINS, bytes) => {
                all.reservations
                    .extend(iter_packed_records::<ChainEnd>(bytes).map(|end| end.pending_id.get()));
            }
            CommandContent::DirectoryChange(_) => {}
            CommandContent::PackedRecords(_transfers, bytes) => {
                all.reservations
                    .extend(iter_packed_records::<Transfer>(bytes).map(|transfer| transfer.pending_id.get()));
                all.reservations.remove(&0);
                for transfer in iter_packed_records::<Transfer>(bytes) {
                    all.reservations.remove(&transfer.id.get());
                    all.ledgers.insert(transfer.ledger.get());
                    all.accounts
                        .extend([transfer.debit_account_id, transfer.credit_account_id].map(AccountId::get));
                }
            }
            CommandContent::LoanEvents(orders) => {
                all.loans.extend(orders.iter().map(|order| order.loan_id));
                all.accounts.extend(orders.iter().flat_map(|order| order.act.accounts()).map(AccountId::get));
                all.products.extend(orders.iter().map(|order| classify_loan_event(&order.act).1.get()));
            }
            CommandContent::AgreementOperations(orders) => {
                all.accounts.extend(orders.iter().flat_map(referenced_accounts).map(AccountId::get));
                all.agreement_accounts.extend(orders.iter().map(|order| order.account_id.get()));
                let receivable_orders = orders.iter().filter_map(|order| order.act.receivable());
                all.receivables.extend(receivable_orders.map(|order| order.receivable_id));
            }
            CommandContent::LoanProduct(product) => {
                all.ledgers.insert(product.ledger.get());
            }
            CommandContent::DepositProduct(product) => {
                all.ledgers.insert(product.ledger.get());
            }
        }
        for ids in [&mut all.accounts, &mut all.products, &mut all.agreement_accounts] {
            ids.remove(&0);
        }
        all.loans.remove(&LoanNumber::ZERO);
        all.ledgers.remove(&0);
        all
    }
}

/// Pairs ids with their results, and omits those that have none.
fn found_by_id<I: Copy + Ord, T>(ids: &BTreeSet<I>, results: Vec<Option<T>>) -> BTreeMap<I, T> {
    ids.iter().zip(results).filter_map(|(id, result)| Some((*id, result?))).collect()
}

impl Gateway {
    /// Looks up the objects that commands affect, with the caller's permissions. Anything unavailable is
    /// omitted.
    pub(super) async fn look_up_affected_objects(
        &self,
        subjects: &[AffectedObjects],
        call: &CallContext,
    ) -> KnownState {
        let all = |ids: fn(&AffectedObjects) -> &BTreeSet<u128>| -> BTreeSet<u128> {
            subjects.iter().flat_map(|subjects| ids(subjects).iter().copied()).collect()
        };
        let loan_ids = subjects.iter().flat_map(|subjects| &subjects.loans).copied().collect();
        let loans = self.look_up_visible_loans(&loan_ids, call).await.unwrap_or_default();
        let reservation_ids = all(|subjects| &subjects.reservations);
        let found = if reservation_ids.is_empty() {
            Vec::new()
        } else {
            let request = wire::Ids::new(reservation_ids.iter().copied());
            Box::pin(self.lookup_transfers(request, call)).await.map_or_default(|found| found.found)
        };
        let reservations: BTreeMap<u128, Transfer> = reservation_ids
            .into_iter()
            .zip(found)
            .filter_map(|(id, found)| Some((id, packed::decode_transfer(&found.transfer?).ok()?)))
            .collect();
        let mut account_ids = all(|subjects| &subjects.accounts);
        for reservation in reservations.values() {
            account_ids.extend([reservation.debit_account_id.get(), reservation.credit_account_id.get()]);
        }
        account_ids.extend(loans.values().filter_map(|loan| loan.account_id.parse::<u128>().ok()));
        let found = if account_ids.is_empty() {
            Vec::new()
        } else {
            let request = wire::Ids::new(account_ids.iter().copied());
            self.lookup_positions(&request, call).await.map_or_default(|found| found.found)
        };
        let accounts = found_by_id(
            &account_ids,
            found.iter().map(|found| packed::decode_account_position(found).ok()?).collect(),
        );
        let mut agreement_accounts = all(|subjects| &subjects.agreement_accounts);
        agreement_accounts.retain(|account| accounts.contains_key(account));
        let rules = |ids: Vec<u128>| report_query::Rules(ids.into_iter().map(AccountId::new).collect());
        let spending_rules_and_holds =
            self.fetch_results_by_id(&agreement_accounts, rules, call).await.unwrap_or_default();
        let receivables = all(|subjects| &subjects.receivables);
        let receivables =
            self.fetch_results_by_id(&receivables, report_query::Receivables, call).await.unwrap_or_default();
        KnownState { accounts, loans, spending_rules_and_holds, receivables, reservations }
    }

    /// Returns those of the loans that exist and that the caller may read.
    async fn look_up_visible_loans(
        &self,
        ids: &BTreeSet<LoanNumber>,
        call: &CallContext,
    ) -> Result<BTreeMap<LoanNumber, LoanResponse>, ServeError> {
        if ids.is_empty() {
            return Ok(BTreeMap::new());
        }
        let found = self.read_visible_loans(&wire::Ids::new(ids.iter().map(|id| id.get())), call).await?;
        Ok(found_by_id(ids, into_values::<report_query::Loans>(found)?))
    }

    /// Runs a report, whatever the caller's scope, and returns its results by id.
    async fn fetch_results_by_id<I: Copy + Ord, Q: TypedReportQuery>(
        &self,
        ids: &BTreeSet<I>,
        query: impl FnOnce(Vec<I>) -> Q,
        call: &CallContext,
    ) -> Result<BTreeMap<I, Q::Output>, ServeError> {
        if ids.is_empty() {
            return Ok(BTreeMap::new());
        }
        Ok(found_by_id(ids, self.run_unfiltered_report(query(ids.iter().copied().collect()), call).await?))
    }

    /// Returns the changes that a proposal would make to the current state.
    pub(super) fn proposal_effects(
        &self,
        content: &CommandContent<'_>,
        state: &KnownState,
    ) -> Vec<ProposalEffect> {
        let effects = match content {
            CommandContent::PackedRecords(kind::SET_LIMITS, bytes) => {
                iter_packed_records(bytes).filter_map(|change| state.limit_change_effect(&change)).collect()
            }
            CommandContent::PackedRecords(
                kind::CREATE_TRANSFERS | kind::CREATE_TRANSFERS_WITH_BALANCES,
                bytes,
            ) => state.payment_effects(iter_packed_records(bytes), DESCRIBED_EVENTS_MAX),
            CommandContent::PackedRecords(kind::CREATE_ACCOUNTS, bytes) => iter_packed_records(bytes)
                .map(|account| account_opening_effect(&account, Amount::ZERO))
                .collect(),
            CommandContent::PackedRecords(kind::OPEN_ACCOUNTS, bytes) => {
                state.account_opening_effects(iter_packed_records(bytes))
            }
            CommandContent::LoanEvents(orders) => {
                orders.iter().flat_map(|order| state.loan_effects(order)).collect()
            }
            CommandContent::AgreementOperations(orders) => {
                orders.iter().flat_map(|order| state.agreement_effects(order)).collect()
            }
            CommandContent::LoanProduct(product) => {
                product_effects(self.lookup_products(&[product.number()]).pop().flatten().as_ref(), product)
            }
            // A deposit product is shown as a whole rather than by term.
            CommandContent::DepositProduct(product) => {
                let current = current_deposit_product(&self.directory(), product.id);
                let before = if current.is_some() { "the current version" } else { "no product" };
                vec![Effect::new(format!("deposit product {}", product.id), before, "this version")]
            }
            CommandContent::PackedRecords(..) | CommandContent::DirectoryChange(_) => Vec::new(),
        };
        let convert = |Effect { subject, before, after }| ProposalEffect {
            subject,
            value_before: before,
            value_after: after,
        };
        effects.into_iter().map(convert).collect()
    }

    /// Describes a command for the approver and for the audit stream, in major units and with before and
    /// after values.
    pub(super) async fn describe_command(&self, content: &CommandContent<'_>, call: &CallContext) -> String {
        let needs_lookup = match content {
            CommandContent::PackedRecords(kind::SET_LIMITS, _) | CommandContent::LoanEvents(_) => true,
            CommandContent::AgreementOperations(orders) => {
                orders.iter().any(|order| matches!(order.act, AgreementAction::SetCustomer(_)))
            }
            CommandContent::PackedRecords(..)
            | CommandContent::LoanProduct(_)
            | CommandContent::DepositProduct(_)
            | CommandContent::DirectoryChange(_) => false,
        };
        if !needs_lookup || content.event_count() > DESCRIBED_EVENTS_MAX {
            return content.describe();
        }
        let state = self.look_up_affected_objects(&[AffectedObjects::from_command(content)], call).await;
        let descriptions: Vec<String> = match content {
            CommandContent::PackedRecords(_limits, bytes) => {
                let change = |change: LimitChange| {
                    let Effect { subject, before, after } = state.limit_change_effect(&change)?;
                    Some(format!("{subject} from {before} to {after}"))
                };
                iter_packed_records::<LimitChange>(bytes).filter_map(change).collect()
            }
            CommandContent::LoanEvents(orders) => {
                let describe = |order: &LoanOperation| {
                    state.describe_loan_operation(classify_loan_event(&order.act).0.name(), order)
                };
                orders.iter().map(describe).collect()
            }
            CommandContent::AgreementOperations(orders) => {
                let mut descriptions = Vec::new();
                for order in *orders {
                    let AgreementAction::SetCustomer(record) = &order.act else { return content.describe() };
                    let current =
                        self.run_unfiltered_report(report_query::Rules(vec![order.account_id]), call).await;
                    let before = current.ok().and_then(|mut found| found.pop()??.customer);
                    descriptions.push(describe_customer_change(order.account_id, before.as_ref(), record));
                }
                descriptions
            }
            CommandContent::LoanProduct(_)
            | CommandContent::DepositProduct(_)
            | CommandContent::DirectoryChange(_) => Vec::new(),
        };
        if descriptions.is_empty() { content.describe() } else { descriptions.join("; ") }
    }

    /// Describes a command that awaits approval, including the amounts and accounts that it leaves to the ledger.
    pub(super) async fn describe_proposal(&self, content: &CommandContent<'_>, call: &CallContext) -> String {
        let mut parts = vec![Box::pin(self.describe_command(content, call)).await];
        let (subjects, directory) = (AffectedObjects::from_command(content), self.directory());
        let mut facts = GatewayAuthorisationFacts::from_directory(&directory);
        if matches!(
            content,
            CommandContent::LoanEvents(_) | CommandContent::PackedRecords(kind::END_CHAINS, _)
        ) {
            // If a shard is unavailable, the description is shorter.
            drop(Box::pin(self.look_up_authorisation_facts(content, &mut facts, call)).await);
        }
        let mut details = Vec::new();
        if let CommandContent::LoanEvents(orders) = content {
            for order in orders
                .iter()
                .filter(|order| order.act.amount().is_none_or(|amount| amount == ALL_AMOUNTS_DUE))
            {
                let (amount, (ledger, _)) =
                    (facts.amount_moved_by(order), facts.loan_ledger_and_product(order, ProductNumber::ZERO));
                if !amount.is_zero() {
                    let name = classify_loan_event(&order.act).0.name();
                    details.push(format!("{name} concerns {}", format_unsigned_amount(ledger, amount)));
                }
            }
        }
        if !subjects.reservations.is_empty() {
            let state = Box::pin(self.look_up_affected_objects(&[subjects], call)).await;
            for reservation in state.reservations.values() {
                details.push(describe_reservation(
                    reservation,
                    &facts.linked_reservation_totals(reservation.id),
                ));
            }
        }
        parts.extend(details.into_iter().take(DESCRIBED_EVENTS_MAX));
        parts.join("; ")
    }
}
