//! Verifies that other shards have the state on which a shard's loans, receivables and credit decisions rely.
//!
//! | Reference | Error | Note |
//! |---|---|---|
//! | An id whose home is another shard | The home shard does not lead to the object. | Another customer has the same id. |
//! | Security from a party on another shard | That shard lacks an acknowledged request. | Money waits in the clearing account. |
//!
//! Earlier releases could create duplicate ids, and no command can change an id, so a duplicate does not fail the verification.
//!
//! Commands continue meanwhile. The referenced state is written first and read last, so they cause no false error.
//!
//! **Limit.** The objects that a concurrent split moves may not be checked.

use super::locate::build_locate_query;
use super::{CallContext, Gateway, malformed_response};
use fen_api::wire;
use fen_base::error::ServeError;
use fen_base::peer_request::ShardQuery;
use fen_book::agreement::command::AgreementCommand;
use fen_book::read::security_differences::{
    SecurityDifference, SecurityDifferenceKind, find_security_differences,
};
use fen_coordination::security_courier::preview_loan_security_replies;
use fen_node::directory::Directory;
use fen_raft::GroupId;
use fen_shard::id_entries::{IdEntry, IdPresence, IdQueryResponse};
use fen_shard::new_ids::{IdKind, IdWithOwner};
use futures_util::future::try_join_all;
use std::collections::BTreeMap;

impl Gateway {
    /// Verifies one page of a shard's ids and one page of its security.
    pub(super) async fn verify_references(
        &self,
        request: wire::VerifyReferencesRequest,
        call: &CallContext,
    ) -> Result<wire::VerifyReferencesReply, ServeError> {
        let directory = self.latest_directory(call).await?;
        let mut reply = wire::VerifyReferencesReply::default();
        // The shards of a standby are not at the same point in time.
        if directory.standby.is_none() {
            let group = self.require_known_shard(request.shard)?;
            self.verify_ids(&directory, group, request.page, &mut reply, call).await?;
            self.verify_security(group, request.page, &mut reply, call).await?;
        }
        Ok(reply)
    }

    async fn verify_ids(
        &self,
        directory: &Directory,
        group: GroupId,
        page: u64,
        reply: &mut wire::VerifyReferencesReply,
        call: &CallContext,
    ) -> Result<(), ServeError> {
        let listing = self.query_id_presence(group, ShardQuery::ObjectIds(page), call).await.1?;
        reply.has_more |= listing.has_more;
        let objects = listing.entries.iter().map(|entry| entry.id_with_owner);
        let mut lookups: Vec<_> = objects
            .map(|object| (directory.home_shard_of(object.id), object))
            .filter(|(home, _)| *home != group)
            .collect();
        // The second pass follows the forwarding records that name another customer.
        for is_home in [true, false] {
            for (object, found) in self.look_up_ids(directory, std::mem::take(&mut lookups), call).await? {
                let other = found.id_with_owner.owner;
                match (found.action_or_status, other.shares_slot(object.owner)) {
                    (IdPresence::HasObject | IdPresence::HasForwardingRecord, true) if is_home => {}
                    (IdPresence::HasForwardingRecord, false) if is_home => {
                        lookups.push((directory.shard_of_owner(other), object));
                    }
                    (IdPresence::HasObject, false) => reply.notes.push(format!(
                        "{} has the same id as one of customer {}, which can receive the requests for this id",
                        describe_object(group, object),
                        other.0
                    )),
                    (_, _) => reply.errors.push(format!(
                        "{} cannot be found by its id, because shard {} has no forwarding record for it",
                        describe_object(group, object),
                        directory.home_shard_of(object.id).0
                    )),
                }
            }
        }
        Ok(())
    }

    /// Looks up each object's id on the given shard. Returns `Busy` if a split has changed that shard's slots.
    async fn look_up_ids(
        &self,
        directory: &Directory,
        lookups: Vec<(GroupId, IdWithOwner)>,
        call: &CallContext,
    ) -> Result<Vec<(IdWithOwner, IdEntry<IdPresence>)>, ServeError> {
        let mut parts: BTreeMap<(GroupId, IdKind), Vec<IdWithOwner>> = BTreeMap::new();
        for (group, object) in lookups {
            parts.entry((group, object.kind)).or_default().push(object);
        }
        let queries = parts.into_iter().map(|((group, kind), objects)| async move {
            let ids: Vec<u128> = objects.iter().map(|object| object.id).collect();
            let found: IdQueryResponse =
                self.query_id_presence(group, build_locate_query(kind, &ids), call).await.1?;
            let is_current = directory.response_matches_shard_slots(group, &found);
            is_current.then(|| objects.into_iter().zip(found.entries)).ok_or(ServeError::Busy)
        });
        Ok(try_join_all(queries).await?.into_iter().flatten().collect())
    }

    async fn verify_security(
        &self,
        group: GroupId,
        page: u64,
        reply: &mut wire::VerifyReferencesReply,
        call: &CallContext,
    ) -> Result<(), ServeError> {
        let response = self.read_shard(group, &ShardQuery::SecurityLinks(page), call).await?;
        let (has_more, command) = response.split_first().ok_or_else(malformed_response)?;
        let Ok(AgreementCommand::Orders(requests)) = AgreementCommand::decode(command) else {
            return Err(malformed_response());
        };
        reply.has_more |= *has_more != 0;
        let router = self.router();
        let reports = preview_loan_security_replies(router, requests.clone(), call.deadline).await?;
        for SecurityDifference { loan_id, party, kind } in find_security_differences(&requests, &reports) {
            let loan = format!("shard {}: loan {loan_id}", group.0);
            match kind {
                SecurityDifferenceKind::RequestLost => reply.errors.push(format!(
                    "{loan}: the shard of account {party} has lost a guarantee, pledge or payment for this loan"
                )),
                SecurityDifferenceKind::RefundOutstanding(amount) => reply.notes.push(format!(
                    "{loan}: a refund of {amount} minor units waits in the product's clearing account; day-end pays it once \
                     account {party} is reopened"
                )),
                SecurityDifferenceKind::PaymentOutstanding(amount) => reply.notes.push(format!(
                    "{loan}: account {party} owes {amount} minor units to the product's clearing account, because a shard \
                     has lost commands (runbook Recovery)"
                )),
            }
        }
        Ok(())
    }
}

fn describe_object(group: GroupId, object: IdWithOwner) -> String {
    let kind = match object.kind {
        IdKind::Loan => "loan",
        IdKind::Receivable => "receivable",
        IdKind::CreditDecision => "credit decision",
    };
    format!("shard {}: {kind} {} of customer {}", group.0, object.id, object.owner.0)
}
