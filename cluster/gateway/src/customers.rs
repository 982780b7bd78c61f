//! Client access to the customer file: name lookups, searches, changes and erasure.
//!
//! This file authorises requests; `node/customers.rs` routes them. A caller restricted to some ledgers sees
//! only customers with an account in them, so opening such an account for any other customer needs approval.

mod descriptions;
mod file_texts;

use super::all_shards::describe_ids;
use super::reading_scope::ReadingScope;
use super::{CallContext, Gateway};
use fen_access::request::AccessReply;
use fen_access::{AccessDenial, Operation};
use fen_api::wire;
use fen_base::error::ServeError;
use fen_base::peer_request::ShardQuery;
use fen_book::{Account, AccountOpening};
use fen_customers::{
    ClusterCustomerRequest, CustomerMatches, CustomerReply, CustomerRequest, ErasureGuard, TextRequest,
};
use fen_ledger::lookup::customer_of;
use fen_node::directory::command_content::CommandContent;
use fen_raft::GroupId;
use fen_shard::command_subjects::iter_packed_records;
use fen_shard::customer_records::slot_of_customer;
use fen_shard::kind;
use futures_util::future::{BoxFuture, try_join_all};
use serde::Deserialize as _;
use serde_json::{Value, json};
use std::collections::{BTreeSet, HashMap, HashSet};

/// Maximum number of a customer's accounts to scan for one that the caller may see.
const CUSTOMER_ACCOUNTS_SCANNED_MAX: u32 = 100;
/// Number of customers to look up at once when accounts are opened.
const LOOKUP_CUSTOMERS_MAX: usize = 256;

/// Returns the customers for whom a command opens accounts.
fn customers_of_new_accounts(content: &CommandContent<'_>) -> BTreeSet<u64> {
    if let CommandContent::PackedRecords(kind::CREATE_ACCOUNTS, bytes) = content {
        iter_packed_records::<Account>(bytes).filter_map(|account| customer_of(account.id)).collect()
    } else if let CommandContent::PackedRecords(kind::OPEN_ACCOUNTS, bytes) = content {
        iter_packed_records::<AccountOpening>(bytes)
            .filter_map(|opening| customer_of(opening.account.id))
            .collect()
    } else {
        BTreeSet::new()
    }
}

/// Describes the subject of a request, without any personal names.
fn describe_request_subject(request: &CustomerRequest) -> String {
    let describe_customers = |customers: &[u64]| describe_ids("customer", customers);
    match request {
        CustomerRequest::Names(customers) => describe_customers(customers),
        CustomerRequest::Change(changes) => {
            describe_customers(&changes.iter().map(|(customer, _)| *customer).collect::<Vec<_>>())
        }
        CustomerRequest::Read(customer)
        | CustomerRequest::Erase(customer)
        | CustomerRequest::Texts(TextRequest::EraseMentions { customer, .. }) => {
            describe_customers(&[*customer])
        }
        CustomerRequest::ReadPaymentPurposes(_) => "what payments are for".to_owned(),
        CustomerRequest::SetPaymentPurpose { payer, .. } => {
            format!("what a payment of customer {payer} is for")
        }
        CustomerRequest::Texts(request) => {
            let file = file_texts::files(request).first().map_or(0, |file| file.key());
            format!("texts of payment file {file:x}")
        }
        // The search text is a personal name, so omit it.
        CustomerRequest::Find { .. } => "customers by name".to_owned(),
    }
}

impl Gateway {
    /// Queries or changes the customer file, using the JSON format of `fen-customers`.
    pub(super) async fn execute_customer_json_request(
        &self,
        json: Value,
        call: &CallContext,
    ) -> Result<AccessReply, ServeError> {
        if let Ok(request) = ClusterCustomerRequest::deserialize(&json) {
            return self
                .execute_cluster_customer_request(request, call)
                .await
                .map(AccessReply::CustomerFileReply);
        }
        let request: CustomerRequest = serde_json::from_value(json).map_err(ServeError::invalid_input)?;
        let reply = self.execute_customer_request(request, call).await?;
        let reply = serde_json::to_value(&reply).map_err(ServeError::internal)?;
        Ok(AccessReply::CustomerFileReply(reply))
    }

    /// Authorises and executes a query or change of the customer file.
    pub(super) fn execute_customer_request<'a>(
        &'a self,
        request: CustomerRequest,
        call: &'a CallContext,
    ) -> BoxFuture<'a, Result<CustomerReply, ServeError>> {
        self.execute_guarded_customer_request(request, None, call)
    }

    fn execute_guarded_customer_request<'a>(
        &'a self,
        request: CustomerRequest,
        guard: Option<ErasureGuard>,
        call: &'a CallContext,
    ) -> BoxFuture<'a, Result<CustomerReply, ServeError>> {
        Box::pin(async move {
            if let Some(error) = request.validation_error() {
                return Err(ServeError::invalid_input(error));
            }
            let operation = match &request {
                CustomerRequest::Names(_) | CustomerRequest::Find { .. } | CustomerRequest::Read(_) => {
                    Operation::ReadNames
                }
                CustomerRequest::Change(_) => Operation::ChangeNames,
                CustomerRequest::Erase(_) => Operation::EraseCustomer,
                CustomerRequest::ReadPaymentPurposes(_) => Operation::ReadTexts,
                CustomerRequest::SetPaymentPurpose { .. } => Operation::KeepTexts,
                CustomerRequest::Texts(request) => file_texts::operation(request),
            };
            self.authorize_current_caller(operation)?;
            Self::set_audit_subject(|| describe_request_subject(&request));
            if operation != Operation::EraseCustomer
                && let CustomerRequest::Texts(request) = request
            {
                return Box::pin(self.execute_file_text_request(request, call)).await;
            }
            if request.is_update() {
                return self.change_customers(operation, request, guard, call).await;
            }
            let unfiltered =
                self.node_context.execute_customer_request(request.clone(), None, call.deadline).await?;
            self.reauthorize_current_caller(operation)?;
            self.filter_visible(&request, unfiltered, call).await
        })
    }

    /// Authorises a search, and returns the matching customers that the caller may see.
    pub(super) async fn search_customers(
        &self,
        text: String,
        limit: usize,
        call: &CallContext,
    ) -> Result<CustomerMatches, ServeError> {
        self.authorize_current_caller(Operation::ReadNames)?;
        let request = CustomerRequest::Find { text: text.clone(), limit };
        Self::set_audit_subject(|| describe_request_subject(&request));
        let mut results = self.node_context.search_customers(text, limit, call.deadline).await?;
        self.reauthorize_current_caller(Operation::ReadNames)?;
        let unfiltered = CustomerReply::Found(std::mem::take(&mut results.found));
        if let CustomerReply::Found(visible) = self.filter_visible(&request, unfiltered, call).await? {
            results.found = visible;
        }
        Ok(results)
    }

    async fn execute_cluster_customer_request(
        &self,
        request: ClusterCustomerRequest,
        call: &CallContext,
    ) -> Result<Value, ServeError> {
        match request {
            ClusterCustomerRequest::Search { text, limit } => {
                Ok(json!(self.search_customers(text, limit, call).await?))
            }
            ClusterCustomerRequest::AvailableNames(customers) => {
                let request = CustomerRequest::Names(customers.clone());
                if let Some(error) = request.validation_error() {
                    return Err(ServeError::invalid_input(error));
                }
                self.authorize_current_caller(Operation::ReadNames)?;
                Self::set_audit_subject(|| describe_request_subject(&request));
                let names =
                    Box::pin(self.node_context.read_available_names(&customers, call.deadline)).await?;
                self.reauthorize_current_caller(Operation::ReadNames)?;
                Ok(json!(self.filter_visible(&request, CustomerReply::Names(names), call).await?))
            }
            ClusterCustomerRequest::Export(cursor) => {
                self.authorize_current_caller(Operation::BackUp)?;
                Self::set_audit_subject(|| "the customer file".to_owned());
                let page = self.node_context.export_customers(cursor, call.deadline).await?;
                self.reauthorize_current_caller(Operation::BackUp)?;
                Ok(json!(page))
            }
            ClusterCustomerRequest::ChangeUnlessErased { changes, guard } => {
                let request = CustomerRequest::Change(changes);
                let reply = self.execute_guarded_customer_request(request, Some(guard), call).await?;
                Ok(json!(reply))
            }
        }
    }

    async fn change_customers(
        &self,
        operation: Operation,
        request: CustomerRequest,
        guard: Option<ErasureGuard>,
        call: &CallContext,
    ) -> Result<CustomerReply, ServeError> {
        let customer_ids: Vec<u64> = match &request {
            CustomerRequest::Change(changes) => changes.iter().map(|(customer, _)| *customer).collect(),
            CustomerRequest::Erase(customer)
            | CustomerRequest::Texts(TextRequest::EraseMentions { customer, .. })
            | CustomerRequest::SetPaymentPurpose { payer: customer, .. } => {
                vec![*customer]
            }
            CustomerRequest::Names(_)
            | CustomerRequest::Texts(_)
            | CustomerRequest::ReadPaymentPurposes(_)
            | CustomerRequest::Find { .. }
            | CustomerRequest::Read(_) => Vec::new(),
        };
        self.check_latest_grants(operation, &customer_ids, call).await?;
        if let Some(scope) = self.caller_reading_scope(operation) {
            let named = self.named_customers(&customer_ids, call).await?;
            let accounts = self.account_visibility(&customer_ids, &scope, call).await?;
            // A customer with neither an account nor an entry is new, and any caller may create them.
            let is_in_scope = |customer: &u64| match accounts.get(customer) {
                Some(is_visible) => *is_visible,
                None => !named.contains(customer),
            };
            if let Some(hidden) = customer_ids.iter().find(|customer| !is_in_scope(customer)) {
                return Err(scope.out_of_scope_error(&format!("customer {hidden}")));
            }
        }
        self.node_context.execute_customer_request(request, guard, call.deadline).await
    }

    /// Returns those of `customers` who have a name in the customer file, whatever the caller may read.
    async fn named_customers(&self, customers: &[u64], call: &CallContext) -> Result<Vec<u64>, ServeError> {
        let lookup = CustomerRequest::Names(customers.to_vec());
        let reply = self.node_context.execute_customer_request(lookup, None, call.deadline).await?;
        let CustomerReply::Names(names) = reply else { return Err(super::malformed_response()) };
        Ok(customers.iter().zip(names).filter_map(|(customer, name)| name.map(|_| *customer)).collect())
    }

    /// Checks that the caller still holds the role for a change, even if this node has missed a revocation. It needs
    /// only the customers' shards.
    async fn check_latest_grants(
        &self,
        operation: Operation,
        customers: &[u64],
        call: &CallContext,
    ) -> Result<(), ServeError> {
        if !self.directory().access_control.are_grants_enforced() {
            return Ok(());
        }
        let router = self.router();
        let directory = router.directory();
        let mut shards = BTreeSet::new();
        for customer in customers {
            shards.extend(directory.shard_of_slot(slot_of_customer(*customer)).map(|group| group.0));
        }
        let mut checks = Vec::new();
        for shard in shards {
            checks.push(router.check_change_against_grants(GroupId(shard), operation, call.deadline));
        }
        try_join_all(checks).await?;
        self.reauthorize_current_caller(operation)
    }

    /// Returns a request for approval if a command opens an account that would reveal a customer's details to
    /// the caller.
    pub(super) async fn check_customer_data_exposure(
        &self,
        content: &CommandContent<'_>,
        call: &CallContext,
    ) -> Result<Option<AccessDenial>, ServeError> {
        let scope =
            self.caller_reading_scope(Operation::ReadNames).filter(ReadingScope::is_limited_by_ledger);
        let Some(scope) = scope else { return Ok(None) };
        let customers: Vec<u64> = customers_of_new_accounts(content).into_iter().collect();
        for chunk in customers.chunks(LOOKUP_CUSTOMERS_MAX) {
            let named = self.named_customers(chunk, call).await?;
            let visibility = self.account_visibility(&named, &scope, call).await?;
            if let Some(hidden) = named.iter().find(|customer| visibility.get(*customer) == Some(&false)) {
                let reason =
                    format!("customer {hidden} has accounts only in ledgers that the role does not cover");
                return Ok(Some(AccessDenial::NeedsApproval {
                    operation: Operation::CreateAccounts,
                    reason,
                }));
            }
        }
        Ok(None)
    }

    /// Filters a reply down to what the caller may see.
    async fn filter_visible(
        &self,
        request: &CustomerRequest,
        reply: CustomerReply,
        call: &CallContext,
    ) -> Result<CustomerReply, ServeError> {
        if self.caller_reading_scope(Operation::ReadNames).is_none() {
            return Ok(reply);
        }
        Ok(match (request, reply) {
            (CustomerRequest::Names(customers), CustomerReply::Names(names)) => {
                // A customer without a name needs no check, which would wait if their shard is down.
                let named = customers.iter().zip(&names).filter(|(_, name)| name.is_some());
                let named: Vec<u64> = named.map(|(customer, _)| *customer).collect();
                let visible_customers = self.visible_customers(&named, call).await?;
                let all = customers.iter().zip(names);
                CustomerReply::Names(
                    all.map(|(customer, name)| name.filter(|_| visible_customers.contains(customer)))
                        .collect(),
                )
            }
            (_, CustomerReply::Found(mut found)) => {
                let customers: Vec<u64> = found.iter().map(|found| found.customer).collect();
                let visible_customers = self.visible_customers(&customers, call).await?;
                found.retain(|found| visible_customers.contains(&found.customer));
                CustomerReply::Found(found)
            }
            (CustomerRequest::Read(customer), CustomerReply::Details(details)) => {
                let visible_customers = self.visible_customers(&[*customer], call).await?;
                CustomerReply::Details(details.filter(|_| visible_customers.contains(customer)))
            }
            (_, reply) => reply,
        })
    }

    /// Returns those of `customers` who have an account that the caller may see.
    async fn visible_customers(
        &self,
        customers: &[u64],
        call: &CallContext,
    ) -> Result<HashSet<u64>, ServeError> {
        let Some(scope) = &self.caller_reading_scope(Operation::ReadAccounts) else {
            return Ok(customers.iter().copied().collect());
        };
        let accounts = self.account_visibility(customers, scope, call).await?;
        Ok(accounts.into_iter().filter_map(|(customer, is_visible)| is_visible.then_some(customer)).collect())
    }

    /// Returns those of `customers` who have an account, and for each whether any of their accounts is within
    /// the scope.
    async fn account_visibility(
        &self,
        customers: &[u64],
        scope: &ReadingScope,
        call: &CallContext,
    ) -> Result<HashMap<u64, bool>, ServeError> {
        let lookups = customers.iter().map(|customer| async move {
            let search = wire::AccountSearch {
                customer: Some(*customer),
                limit: CUSTOMER_ACCOUNTS_SCANNED_MAX,
                ..Default::default()
            };
            let (query, mut found) = (ShardQuery::SearchAccounts(search), None);
            // All accounts of a customer are on one shard.
            for home in self.home_shards(u128::from(*customer) << 64)? {
                let part: wire::ShardAccountSearchResult = self.read_message(home, &query, call).await?;
                found = found.max(scope.allows_customer(part.accounts.iter().map(|account| account.ledger)));
            }
            Ok::<_, ServeError>(found.map(|is_visible| (*customer, is_visible)))
        });
        Ok(try_join_all(lookups).await?.into_iter().flatten().collect())
    }
}
