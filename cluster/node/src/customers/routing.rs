//! Sends a client's request about customer records to the shards that it concerns, and merges their responses.
//!
//! A search and a lookup of payment texts go to all shards and succeed without those that are unavailable. Every
//! other request goes only to its customers' shards. A change of customers on several shards is not atomic.

use super::changes::{ChangeCall, missing_name_error};
use super::protocol::{self, CustomerLeaderRequest, PlainDescription, RECORD_BYTES_PER_MESSAGE};
use super::require_shard_of_slot;
use crate::NodeContext;
use crate::directory::Directory;
use crate::router::backoff::RetryBackoff;
use bytes::Bytes;
use data_encoding::BASE64;
use fen_api::ErrorCause;
use fen_api::request_id::RequestId;
use fen_base::clock::ProposalClock as _;
use fen_base::error::{ErrorDetail, ServeError};
use fen_base::peer_request::PeerRequest;
use fen_customers::{
    CustomerDetails, CustomerMatches, CustomerReply, CustomerRequest, DetailField, EntryPage, ErasureGuard,
    SearchIndex, build_payment_purpose_entry,
};
use fen_json::descriptions::Description;
use fen_raft::GroupId;
use fen_shard::caller::Caller;
use fen_shard::customer_records::{all_slots, slot_of_customer};
use futures_util::StreamExt as _;
use futures_util::future::{join_all, try_join_all};
use futures_util::stream::FuturesUnordered;
use serde::de::DeserializeOwned;
use std::collections::BTreeMap;
use std::time::Duration;
use tokio::time::{Instant, sleep, sleep_until};
use uuid::Uuid;

/// The minimum delay before a request is routed again, because its shard was busy or its customer has moved.
const RETRY_DELAY_MIN: Duration = Duration::from_millis(20);
/// The timeout for names on a shard that has lost its quorum.
const LOST_SHARD_NAMES_TIMEOUT: Duration = Duration::from_millis(20);
/// How long a query of all shards waits for the others once one has responded.
const STRAGGLER_TIMEOUT: Duration = Duration::from_secs(3);

type CustomerDetailChanges = Vec<(u64, CustomerDetails)>;

fn group_customers_by_shard(
    directory: &Directory,
    customers: &[u64],
) -> Result<BTreeMap<u32, Vec<u64>>, ServeError> {
    let mut by_shard: BTreeMap<u32, Vec<u64>> = BTreeMap::new();
    for customer in customers {
        let shard = require_shard_of_slot(directory, slot_of_customer(*customer))?;
        by_shard.entry(shard.0).or_default().push(*customer);
    }
    Ok(by_shard)
}

/// Waits before a retry, or returns `false` if there is no time left for one.
async fn wait_for_retry(backoff: &RetryBackoff, deadline: Instant) -> bool {
    let delay = backoff.next_delay();
    let retries = Instant::now() + delay < deadline;
    if retries {
        sleep(delay).await;
    }
    retries
}

/// Repeats an attempt while it returns `Busy` and there is time left.
pub(super) async fn retry_while_busy<T, F: Future<Output = Result<T, ServeError>>>(
    deadline: Instant,
    attempt: impl Fn() -> F,
) -> Result<T, ServeError> {
    let backoff = RetryBackoff::start_with_minimum(RETRY_DELAY_MIN);
    loop {
        match attempt().await {
            Err(ServeError::Busy) => {}
            result => return result,
        }
        if !wait_for_retry(&backoff, deadline).await {
            return Err(ServeError::Busy);
        }
    }
}

/// Returns whether a query of all shards continues without one that has failed. A shard reads its storage only for the payment
/// texts that it has, so omitting it after a storage failure would report an existing text as missing.
fn can_omit_shard(request: &CustomerRequest, error: &ServeError) -> bool {
    let has_unreadable_text = matches!(request, CustomerRequest::ReadPaymentPurposes(_))
        && error.cause() == Some(&ErrorCause::StorageFailure);
    error.is_outcome_unknown() && !has_unreadable_text
}

/// Returns how many of the first changes go into one message: at least one, if there is any.
fn changes_fitting_one_message(changes: &[(u64, CustomerDetails)]) -> usize {
    let mut bytes = 0;
    let has_room = |change: &&(u64, CustomerDetails)| {
        let is_full = bytes >= RECORD_BYTES_PER_MESSAGE;
        bytes += protocol::encode(change).len();
        !is_full
    };
    changes.iter().take_while(has_room).count()
}

fn check_fields(details: &CustomerDetails) -> Result<(), ServeError> {
    details.validation_error().map_or(Ok(()), |error| Err(ServeError::invalid_input(error)))
}

impl NodeContext {
    pub(super) async fn request_customer_shard<T: DeserializeOwned>(
        &self,
        group: GroupId,
        request: &CustomerLeaderRequest,
        deadline: Instant,
    ) -> Result<T, ServeError> {
        let request = PeerRequest::CustomerRecords(protocol::encode(request));
        protocol::decode(&self.shard_router.request_from_leader(group, &request, deadline).await?.bytes)
    }

    /// Like [`Self::request_customer_shard`], but retries while the shard is busy.
    pub(super) async fn request_customer_shard_when_free<T: DeserializeOwned>(
        &self,
        group: GroupId,
        request: &CustomerLeaderRequest,
        deadline: Instant,
    ) -> Result<T, ServeError> {
        retry_while_busy(deadline, || self.request_customer_shard(group, request, deadline)).await
    }

    /// Returns a new id for a change to customer records.
    pub fn issue_request_id(&self) -> RequestId {
        RequestId { issued_at_ns: self.shard_router.clocks().now(), nonce: Uuid::new_v4().as_u64_pair().1 }
    }

    /// Executes a query or a change. A change uses the id of the current request, if it has one. `guard` applies only to a
    /// change of details.
    pub async fn execute_customer_request(
        &self,
        request: CustomerRequest,
        guard: Option<ErasureGuard>,
        deadline: Instant,
    ) -> Result<CustomerReply, ServeError> {
        if request.is_update() {
            self.check_site_is_writable()?;
            // The client may have made later changes through another node.
            Caller::delay_current_after_pause().await;
        }
        let id = RequestId::current().unwrap_or_else(|| self.issue_request_id());
        let call = ChangeCall::new(id, &request, guard);
        if let CustomerRequest::Change(changes) = request {
            return self.change_customers(&call, changes, deadline).await;
        }
        retry_while_busy(deadline, || self.route_customer_request(&call, request.clone(), deadline)).await
    }

    /// Validates descriptions, and encrypts them for [`Caller::set_descriptions`]. `payees` has one entry for each.
    pub async fn seal_descriptions(
        &self,
        descriptions: &[Description],
        payees: &[Option<u64>],
        deadline: Instant,
    ) -> Result<Bytes, ServeError> {
        retry_while_busy(deadline, || async move {
            let mut texts = Vec::new();
            for Description { transfer_id, customer, text, .. } in descriptions {
                check_fields(&build_payment_purpose_entry(*customer, text))?;
                let (transfer_id, customer, text) = (transfer_id.get(), *customer, text.clone());
                texts.push(PlainDescription { transfer_id, customer, text, sealed_for_payee: None });
            }
            Box::pin(self.seal_for_payees(&mut texts, payees, deadline)).await?;
            let (directory, mut by_shard) =
                (self.shard_router.directory(), BTreeMap::<GroupId, Vec<PlainDescription>>::new());
            for text in texts {
                by_shard
                    .entry(require_shard_of_slot(&directory, slot_of_customer(text.customer))?)
                    .or_default()
                    .push(text);
            }
            let mut encoded = Vec::new();
            for (group, texts) in by_shard {
                let part: String =
                    self.request_customer_shard(group, &CustomerLeaderRequest::Seal(texts), deadline).await?;
                encoded
                    .extend(BASE64.decode(part.as_bytes()).map_err(|_| protocol::malformed_message_error())?);
            }
            Ok(Bytes::from(encoded))
        })
        .await
    }

    /// Makes one attempt, with the current slot map.
    async fn route_customer_request(
        &self,
        call: &ChangeCall,
        request: CustomerRequest,
        deadline: Instant,
    ) -> Result<CustomerReply, ServeError> {
        let directory = self.shard_router.directory();
        if let CustomerRequest::SetPaymentPurpose { payer, text, .. } = &request {
            check_fields(&build_payment_purpose_entry(*payer, text))?;
        }
        match request {
            CustomerRequest::Read(customer) => {
                self.query_customers_on_shard(
                    &directory,
                    require_shard_of_slot(&directory, slot_of_customer(customer))?,
                    request,
                    deadline,
                )
                .await
            }
            CustomerRequest::Erase(customer) | CustomerRequest::SetPaymentPurpose { payer: customer, .. } => {
                let group = require_shard_of_slot(&directory, slot_of_customer(customer))?;
                let missing = self.send_change_part(group, call, request, deadline).await?;
                Ok(CustomerReply::Done { missing: missing.ok_or_else(protocol::malformed_message_error)? })
            }
            CustomerRequest::Names(customers) => {
                self.read_names(&directory, &customers, deadline).await.map(CustomerReply::Names)
            }
            CustomerRequest::ReadPaymentPurposes(payments) => {
                self.read_payment_texts(&directory, payments, deadline).await
            }
            CustomerRequest::Find { text, limit } => {
                // The reply to `Find` has no field for unavailable shards, so a partial result is an error.
                let results = self.search_shards(&text, limit, deadline).await?;
                let reason = ErrorDetail::new(ErrorCause::NoQuorum, "the search cannot cover its customers");
                match results.missing_shards.first() {
                    Some(shard) => Err(ServeError::ShardUnavailable { shard: *shard, reason }),
                    None => Ok(CustomerReply::Found(results.found)),
                }
            }
            CustomerRequest::Texts(request) => Box::pin(self.route_text_request(request, deadline)).await,
            CustomerRequest::Change(_) => Err(protocol::malformed_message_error()),
        }
    }

    pub(super) async fn query_customers_on_shard(
        &self,
        directory: &Directory,
        group: GroupId,
        request: CustomerRequest,
        deadline: Instant,
    ) -> Result<CustomerReply, ServeError> {
        let request = CustomerLeaderRequest::Query { request, slots: directory.slot_count(group) };
        self.request_customer_shard(group, &request, deadline).await
    }

    /// Returns whether so many of a shard's nodes have stopped responding that it cannot have a leader.
    fn has_shard_lost_quorum(&self, directory: &Directory, group: GroupId) -> bool {
        directory.shard_entry(group).is_some_and(|shard| {
            let silent =
                shard.replica_nodes.iter().filter(|node| self.shard_router.clocks().is_unresponsive(**node));
            silent.count() * 2 > shard.replica_nodes.len()
        })
    }

    async fn read_names(
        &self,
        directory: &Directory,
        customers: &[u64],
        deadline: Instant,
    ) -> Result<Vec<Option<String>>, ServeError> {
        let by_shard = group_customers_by_shard(directory, customers)?;
        let mut requests = Vec::new();
        for (shard, part) in &by_shard {
            // Console pages and documents omit names that are unavailable, and should not wait for them.
            let is_down = self.has_shard_lost_quorum(directory, GroupId(*shard));
            let deadline =
                if is_down { deadline.min(Instant::now() + LOST_SHARD_NAMES_TIMEOUT) } else { deadline };
            requests.push(self.query_customers_on_shard(
                directory,
                GroupId(*shard),
                CustomerRequest::Names(part.clone()),
                deadline,
            ));
        }
        let mut names = BTreeMap::new();
        for (reply, part) in try_join_all(requests).await?.into_iter().zip(by_shard.values()) {
            let CustomerReply::Names(found) = reply else { return Err(protocol::malformed_message_error()) };
            names.extend(part.iter().copied().zip(found));
        }
        Ok(customers.iter().map(|customer| names.get(customer).cloned().flatten()).collect())
    }

    /// Returns the customers' names, with `None` for those whose shard is down.
    pub async fn read_available_names(
        &self,
        customers: &[u64],
        deadline: Instant,
    ) -> Result<Vec<Option<String>>, ServeError> {
        let directory = self.shard_router.directory();
        let by_shard = group_customers_by_shard(&directory, customers)?;
        let mut requests = Vec::new();
        for (shard, part) in &by_shard {
            let request = CustomerRequest::Names(part.clone());
            let read = Box::pin(self.execute_customer_request(request, None, deadline));
            requests.push(async move {
                tokio::select! {
                    biased;
                    reply = read => Some(reply),
                    () = self.shard_router.wait_until_shard_is_down(GroupId(*shard)) => None,
                }
            });
        }
        let mut names = BTreeMap::new();
        for (reply, part) in join_all(requests).await.into_iter().zip(by_shard.values()) {
            match reply {
                Some(Ok(CustomerReply::Names(found))) => names.extend(part.iter().copied().zip(found)),
                Some(Ok(_)) => return Err(protocol::malformed_message_error()),
                Some(Err(error)) if error.code().shard().is_none() => return Err(error),
                Some(Err(_)) | None => {}
            }
        }
        Ok(customers.iter().map(|customer| names.get(customer).cloned().flatten()).collect())
    }

    /// Queries all shards. Returns the replies in shard order and the shards that did not respond, unless none did.
    async fn query_customers_everywhere(
        &self,
        directory: &Directory,
        request: &CustomerRequest,
        deadline: Instant,
    ) -> Result<(Vec<CustomerReply>, Vec<u32>), ServeError> {
        let mut pending = FuturesUnordered::new();
        for shard in &directory.shards {
            let group = GroupId(shard.group);
            pending.push(async move {
                (group, self.query_customers_on_shard(directory, group, request.clone(), deadline).await)
            });
        }
        let mut missing: Vec<u32> = directory.shards.iter().map(|shard| shard.group).collect();
        let (mut replies, mut cutoff, mut last_error) = (BTreeMap::new(), None, None);
        while replies.is_empty()
            || !missing.iter().all(|shard| self.has_shard_lost_quorum(directory, GroupId(*shard)))
        {
            let next = tokio::select! {
                next = pending.next() => next,
                () = sleep_until(cutoff.unwrap_or(deadline)), if cutoff.is_some() => None,
            };
            match next {
                Some((group, Ok(reply))) => {
                    missing.retain(|shard| *shard != group.0);
                    replies.insert(group.0, reply);
                    cutoff = cutoff.or_else(|| Some(Instant::now() + STRAGGLER_TIMEOUT));
                }
                Some((_, Err(error))) if can_omit_shard(request, &error) => last_error = Some(error),
                Some((_, Err(error))) => return Err(error),
                None => break,
            }
        }
        match last_error {
            Some(error) if replies.is_empty() => Err(error),
            Some(_) | None => Ok((replies.into_values().collect(), missing)),
        }
    }

    /// Looks up payment texts. A payment's id does not identify its payer's shard.
    async fn read_payment_texts(
        &self,
        directory: &Directory,
        payments: Vec<u64>,
        deadline: Instant,
    ) -> Result<CustomerReply, ServeError> {
        let mut texts: Vec<Option<String>> = vec![None; payments.len()];
        let (replies, _missing) = self
            .query_customers_everywhere(directory, &CustomerRequest::ReadPaymentPurposes(payments), deadline)
            .await?;
        for reply in replies {
            let CustomerReply::Names(found) = reply else { return Err(protocol::malformed_message_error()) };
            for (text, found) in texts.iter_mut().zip(found) {
                *text = text.take().or(found);
            }
        }
        Box::pin(self.open_for_payees(&mut texts, deadline)).await?;
        Ok(CustomerReply::Names(texts))
    }

    async fn search_shards(
        &self,
        text: &str,
        limit: usize,
        deadline: Instant,
    ) -> Result<CustomerMatches, ServeError> {
        let request = CustomerRequest::Find { text: text.to_owned(), limit };
        let (replies, missing_shards) =
            self.query_customers_everywhere(&self.shard_router.directory(), &request, deadline).await?;
        let mut candidates = Vec::new();
        for reply in replies {
            let CustomerReply::Found(found) = reply else { return Err(protocol::malformed_message_error()) };
            candidates.extend(found);
        }
        Ok(CustomerMatches { found: SearchIndex::best_matches(candidates, text, limit), missing_shards })
    }

    /// Searches the available shards, and lists the others.
    pub async fn search_customers(
        &self,
        text: String,
        limit: usize,
        deadline: Instant,
    ) -> Result<CustomerMatches, ServeError> {
        retry_while_busy(deadline, || self.search_shards(&text, limit, deadline)).await
    }

    /// Validates changes as a whole, and merges those of the same customer.
    async fn validate_and_merge_changes(
        &self,
        changes: CustomerDetailChanges,
        deadline: Instant,
    ) -> Result<CustomerDetailChanges, ServeError> {
        let mut merged: BTreeMap<u64, CustomerDetails> = BTreeMap::new();
        for (customer, fields) in &changes {
            check_fields(fields)?;
            merged.entry(*customer).or_default().merge(fields);
        }
        let mut need_name = Vec::new();
        for (customer, fields) in &merged {
            let mut named = CustomerDetails::default().with(DetailField::Name, "-");
            named.apply(fields);
            if *customer == 0 || named.get(DetailField::Name).is_empty() {
                return Err(missing_name_error(*customer));
            }
            need_name.extend(fields.get(DetailField::Name).is_empty().then_some(*customer));
        }
        if merged.len() > 1 && !need_name.is_empty() {
            let names = self.read_names(&self.shard_router.directory(), &need_name, deadline).await?;
            if let Some((customer, _)) = need_name.iter().zip(names).find(|(_, name)| name.is_none()) {
                return Err(missing_name_error(*customer));
            }
        }
        Ok(merged.into_iter().collect())
    }

    async fn change_customers(
        &self,
        call: &ChangeCall,
        changes: CustomerDetailChanges,
        deadline: Instant,
    ) -> Result<CustomerReply, ServeError> {
        let mut pending = self.validate_and_merge_changes(changes, deadline).await?;
        let backoff = RetryBackoff::start_with_minimum(RETRY_DELAY_MIN);
        while !pending.is_empty() {
            let (directory, mut by_shard) =
                (self.shard_router.directory(), BTreeMap::<u32, CustomerDetailChanges>::new());
            for change in std::mem::take(&mut pending) {
                by_shard
                    .entry(require_shard_of_slot(&directory, slot_of_customer(change.0))?.0)
                    .or_default()
                    .push(change);
            }
            let mut requests = Vec::new();
            for (shard, part) in by_shard {
                requests.push(self.send_changes_to_shard(GroupId(shard), call, part, deadline));
            }
            for remaining in join_all(requests).await {
                pending.extend(remaining?);
            }
            if !pending.is_empty() && !wait_for_retry(&backoff, deadline).await {
                return Err(ServeError::not_ready("a customer's shard is busy or is being split"));
            }
        }
        Ok(CustomerReply::Done { missing: Vec::new() })
    }

    /// Sends a part of a call to its shard; see [`ChangeCall::result`].
    async fn send_change_part(
        &self,
        group: GroupId,
        call: &ChangeCall,
        request: CustomerRequest,
        deadline: Instant,
    ) -> Result<Option<Vec<String>>, ServeError> {
        let request = CustomerLeaderRequest::Change(call.part(request));
        call.result(self.request_customer_shard(group, &request, deadline).await?)
    }

    /// Sends changes to a shard, and returns those that must be routed again.
    async fn send_changes_to_shard(
        &self,
        group: GroupId,
        call: &ChangeCall,
        mut changes: CustomerDetailChanges,
        deadline: Instant,
    ) -> Result<CustomerDetailChanges, ServeError> {
        let mut count = changes_fitting_one_message(&changes);
        while !changes.is_empty() {
            let request = CustomerRequest::Change(changes[..count].to_vec());
            let result = self.send_change_part(group, call, request, deadline).await;
            if matches!(result, Err(ServeError::Busy)) {
                break;
            }
            if result?.is_some() {
                changes.drain(..count);
                count = changes_fitting_one_message(&changes);
            } else {
                // The changes did not fit into one log entry, so send half as many. Even a small change rewrites
                // the whole record, whose size only the leader knows.
                count = count.div_ceil(2);
            }
        }
        Ok(changes)
    }

    /// Returns one page of all customers' details with their keys, starting at a slot. Its cursor is the next slot.
    pub async fn export_customers(&self, from: usize, deadline: Instant) -> Result<EntryPage, ServeError> {
        if from >= all_slots().len() {
            return Err(ServeError::invalid_field("cursor", "must come from the previous page"));
        }
        let page: EntryPage = retry_while_busy(deadline, || async move {
            let directory = self.shard_router.directory();
            let group = require_shard_of_slot(&directory, all_slots()[from])?;
            let count = all_slots()[from..]
                .iter()
                .take_while(|slot| directory.shard_of_slot(**slot) == Some(group))
                .count();
            let request = CustomerLeaderRequest::Export { from, to: from + count };
            self.request_customer_shard(group, &request, deadline).await
        })
        .await?;
        let next = page.next.filter(|next| *next < all_slots().len());
        Ok(EntryPage { next, ..page })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn unreadable_payment_text_fails_the_lookup() {
        let lookup = CustomerRequest::ReadPaymentPurposes(vec![1]);
        let unreadable = ServeError::storage_failure("corrupt page").attribute_to_shard(GroupId(2));
        assert!(!can_omit_shard(&lookup, &unreadable));
        assert!(can_omit_shard(&lookup, &ServeError::NotLeader(None)));
        let search = CustomerRequest::Find { text: "wang".to_owned(), limit: 1 };
        assert!(can_omit_shard(&search, &unreadable), "a search names the shards that it omits");
    }

    #[tokio::test(start_paused = true)]
    async fn customer_requests_back_off_until_their_deadline() {
        let (deadline, attempts) = (Instant::now() + Duration::from_secs(10), std::cell::Cell::new(0_u32));
        let attempt = |error: ServeError| {
            attempts.set(attempts.get() + 1);
            std::future::ready(Err::<(), _>(error))
        };
        assert!(retry_while_busy(deadline, || attempt(ServeError::NotLeader(None))).await.is_err());
        assert_eq!(attempts.take(), 1, "only a busy shard is tried again");
        assert_eq!(retry_while_busy(deadline, || attempt(ServeError::Busy)).await, Err(ServeError::Busy));
        let retries = attempts.get() - 1;
        // Retries at the minimum delay would number 500.
        assert!(retries <= 80, "{retries} retries");
        assert!(Instant::now() < deadline);
        assert!(Instant::now() + Duration::from_millis(250) >= deadline);
    }
}
