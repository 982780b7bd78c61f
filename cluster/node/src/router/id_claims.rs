//! Keeps the ids of loans, receivables and credit decisions unique, and findable, through their home shards.
//! The leader of the shard that creates an object runs these steps for all new ids of a command at once:
//!
//! ```text
//! announce   the leader notes each id and its owner, in memory
//! claim      the id's home shard writes a forwarding record, unless it has the object or another slot's record
//! submit     the command is logged; the ids stay announced until it is applied
//! release    the records of ids that the command did not use are removed
//! ```
//! An id whose home is the creating shard itself needs no claim; see `shard/books/id_homes.rs`. If an id is
//! taken, the command returns `Busy`. On the retry, the gateway finds the object, and its shard returns a status.
//!
//! **Day-end** can convert a receivable into a loan with the same id, so each chunk claims those ids. It does not fail if one
//! is taken or its home shard is down: the loan then gets an id in its borrower's slot (`shard/conversion_ids.rs`).
//!
//! **Splits.** A split can move the home of an id that needed no claim, so such a command has a slot check
//! (`shard/slot_check.rs`). An id in its owner's slot needs none, because a shard rejects commands for moved customers.
//!
//! **Orphaned records.** A crash can leave a record without an object. Before a record is replaced or removed,
//! its owner's leader must confirm that it has neither announced nor created the object. The change then names
//! the record's generation. A later attempt by that owner claims the id again, which raises the generation, so
//! either the change has no effect or that claim fails. No step depends on a timeout.
//!
//! **Leader changes.** A new leader has no announcements and needs none: its predecessor's proposals are
//! either applied before it responds or never. Commands not yet proposed are dropped, because a command is
//! proposed only in the term in which it was announced. The batcher enforces this: a command can wait in its queue
//! while the node loses and regains leadership.

use super::ShardRouter;
use crate::directory::Directory;
use bytes::Bytes;
use fen_base::entry_batch::PackedCommand;
use fen_base::error::ServeError;
use fen_base::peer_request::ShardQuery;
use fen_book::BusinessDate;
use fen_book::loan::command::LoanCommand;
use fen_raft::GroupId;
use fen_shard::books::ShardLedger;
use fen_shard::conversion_ids::{ConversionIdStatus, DayEndWithLoanIds};
use fen_shard::id_entries::{self, ForwardingRecordChange, IdEntry, IdPresence, IdQueryPurpose};
use fen_shard::kind;
use fen_shard::new_ids::{self, IdWithOwner};
use fen_shard::proposer::Proposer;
use fen_shard::slot_check::{checked_slot_count, unwrap_command, wrap_command};
use futures_util::future::{join_all, try_join_all};
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;
use tokio::time::Instant;

/// Time limit for claiming the ids of one command.
const ID_CLAIM_TIMEOUT: Duration = Duration::from_secs(5);
/// Time limit for removing unused records. It delays the response, and a record that remains is harmless.
const ID_RELEASE_TIMEOUT: Duration = Duration::from_millis(500);
/// Time limit for claiming the ids of a day-end chunk. The chunk must still complete within the reconciler's timeout.
const CONVERSION_CLAIM_TIMEOUT: Duration = Duration::from_millis(1_500);

/// The objects that a command may create.
enum CreatedObjects {
    /// Those that the command names.
    Named(Vec<IdWithOwner>),
    /// The loans into which a day-end through this date converts receivables.
    Conversions(BusinessDate),
}

/// The work that a command's new ids require before it is logged.
struct IdClaimPlan {
    /// The ids that the shard does not have yet.
    new_ids: Vec<IdWithOwner>,
    /// Those of them that need a forwarding record.
    ids_needing_forwarding: Vec<IdWithOwner>,
    routing_slot_count: u32,
    /// Whether the shard must still have that number of slots when it applies the command.
    needs_slot_check: bool,
}

impl IdClaimPlan {
    fn new(books: &ShardLedger, directory: &Directory, mut new_ids: Vec<IdWithOwner>) -> Self {
        let book = books.shard().book();
        new_ids.retain(|object| !object.kind.is_known_to_book(book, object.id));
        let is_local = |object: &IdWithOwner| {
            directory.home_shard_of(object.id).0 == books.number()
                && books.can_create_without_id_claim(object)
        };
        let ids_needing_forwarding = new_ids.iter().filter(|object| !is_local(object)).copied().collect();
        let may_be_separated_from_home = |object: &IdWithOwner| {
            object.owner.slot() != Some(new_ids::home_slot_of_id(object.id)) && is_local(object)
        };
        let needs_slot_check = new_ids.iter().any(may_be_separated_from_home);
        Self {
            new_ids,
            ids_needing_forwarding,
            routing_slot_count: books.routing_slot_count(),
            needs_slot_check,
        }
    }

    /// Adds a slot check to the command, if it needs one.
    fn add_slot_check(&self, command: PackedCommand) -> PackedCommand {
        wrap_command(command, self.needs_slot_check.then_some(self.routing_slot_count))
    }
}

/// Returns whether a home shard's response is a forwarding record that names the object's slot.
fn is_claim_for(result: &IdEntry<IdPresence>, object: &IdWithOwner) -> bool {
    result.action_or_status == IdPresence::HasForwardingRecord
        && object.owner.shares_slot(result.id_with_owner.owner)
}

/// Adds the loans that a day-end chunk may create to its command, each with whether its id is reserved.
fn with_conversion_ids(
    command: &PackedCommand,
    loans: Vec<IdWithOwner>,
    reserved: &BTreeSet<u128>,
) -> PackedCommand {
    let entry = |loan: IdWithOwner| {
        let is_reserved = reserved.contains(&loan.id);
        IdEntry::new(
            loan,
            if is_reserved { ConversionIdStatus::Reserved } else { ConversionIdStatus::Unavailable },
        )
    };
    let chunk =
        DayEndWithLoanIds { day_end: unwrap_command(command).1, ids: loans.into_iter().map(entry).collect() };
    wrap_command(chunk.encode(), checked_slot_count(command))
}

impl ShardRouter {
    /// Claims a command's new ids, and appends it to the log of a shard that this node leads.
    pub(super) async fn submit_claiming_ids(
        &self,
        proposer: &Proposer,
        command: PackedCommand,
    ) -> Result<Bytes, ServeError> {
        let (number, body) = unwrap_command(&command);
        let named = new_ids::ids_created_by_command(number, body);
        let created = if !named.is_empty() {
            CreatedObjects::Named(named)
        } else if number == kind::LOANS
            && let Some(through) = LoanCommand::day_end_through(body)
        {
            CreatedObjects::Conversions(through)
        } else {
            return proposer.submit(command).await;
        };
        Box::pin(self.claim_ids_and_submit(proposer, command, created)).await
    }

    async fn claim_ids_and_submit(
        &self,
        proposer: &Proposer,
        mut command: PackedCommand,
        created: CreatedObjects,
    ) -> Result<Bytes, ServeError> {
        proposer.check_disk_space()?;
        let (group, directory) = (proposer.group(), self.directory());
        let initial = group.status();
        if !initial.is_leader {
            return Err(ServeError::NotLeader(initial.leader));
        }
        // A new leader may not have applied a split yet.
        if initial.last_applied.is_none_or(|applied| applied.term < initial.term) {
            group.read_index().await?;
        }
        let planning = group.read_local(move |machine| {
            let books = machine.books();
            match created {
                CreatedObjects::Named(ids) => (IdClaimPlan::new(books, &directory, ids), None),
                CreatedObjects::Conversions(through) => {
                    let ids = new_ids::ids_created_by_day_end(books.shard().book(), through);
                    (IdClaimPlan::new(books, &directory, ids.clone()), Some(ids))
                }
            }
        });
        let (plan, conversions) = planning.await?;
        let announcement = proposer.announced_ids().announce(&plan.new_ids, initial.term);
        let mut claims = Vec::new();
        if let Some(conversions) = conversions {
            let reserved;
            (reserved, claims) = self.reserve_available_ids(group.id(), &plan).await;
            command = with_conversion_ids(&command, conversions, &reserved);
        } else if !plan.ids_needing_forwarding.is_empty() {
            let reserved = self.reserve_ids(&plan).await;
            claims = reserved.map_err(|error| error.in_remote_step("cannot claim a new id"))?;
            // A split may have moved the home slot of an id that needed no record.
            if group.read_local(|machine| machine.books().routing_slot_count()).await?
                != plan.routing_slot_count
            {
                return Err(ServeError::Busy);
            }
        }
        // The batcher would reject the command too, but together with the rest of its entry batch.
        let status = group.status();
        if !status.is_leader || status.term != initial.term {
            return Err(ServeError::NotLeader(status.leader));
        }
        let command = plan.add_slot_check(command);
        let response = proposer.submit_with_announced_ids(command, Some(announcement)).await;
        if !claims.is_empty()
            && !response.as_ref().is_err_and(ServeError::is_outcome_unknown)
            && let Err(error) = self.release_unused_id_claims(proposer, claims).await
        {
            tracing::debug!(%error, "unused forwarding records remain until their ids are claimed again");
        }
        response
    }

    /// Makes sure that no other shard has or will create the ids. Returns the records that were written.
    async fn reserve_ids(&self, plan: &IdClaimPlan) -> Result<Vec<IdEntry<IdPresence>>, ServeError> {
        let deadline = Instant::now() + ID_CLAIM_TIMEOUT;
        let wanted: BTreeMap<_, _> =
            plan.ids_needing_forwarding.iter().map(|object| ((object.kind, object.id), *object)).collect();
        let wanted_for = |result: &IdEntry<IdPresence>| {
            wanted.get(&(result.id_with_owner.kind, result.id_with_owner.id)).copied()
        };
        // A record names one slot, so the gateway never sends one new id for two slots in the same command.
        let has_two_slots =
            |object: &IdWithOwner| !wanted[&(object.kind, object.id)].owner.shares_slot(object.owner);
        if plan.ids_needing_forwarding.iter().any(has_two_slots) {
            return Err(ServeError::Busy);
        }
        let is_claimed = |result: &IdEntry<IdPresence>| {
            wanted_for(result).is_some_and(|object| is_claim_for(result, &object))
        };
        let claims: Vec<_> =
            wanted.values().map(|object| IdEntry::new(*object, ForwardingRecordChange::Claim)).collect();
        let results = self.change_forwarding_records(claims, deadline).await?;
        let (mut claimed, contested): (Vec<_>, Vec<_>) = results.into_iter().partition(is_claimed);
        if contested.is_empty() {
            return Ok(claimed);
        }
        if contested.iter().any(|result| result.action_or_status != IdPresence::HasForwardingRecord) {
            return Err(ServeError::Busy);
        }
        self.confirm_id_records_are_orphaned(&contested, deadline).await?;
        let replace = |record: &IdEntry<IdPresence>| {
            Some(IdEntry {
                id_with_owner: wanted_for(record)?,
                forwarding_generation: record.forwarding_generation,
                action_or_status: ForwardingRecordChange::Claim,
            })
        };
        let replacements: Vec<_> = contested.iter().filter_map(replace).collect();
        claimed.extend(self.change_forwarding_records(replacements, deadline).await?);
        if claimed.iter().all(is_claimed) { Ok(claimed) } else { Err(ServeError::Busy) }
    }

    /// Like [`Self::reserve_ids`], but omits the ids that cannot be reserved at once. Returns the reserved ids and the records
    /// that were written.
    async fn reserve_available_ids(
        &self,
        local: GroupId,
        plan: &IdClaimPlan,
    ) -> (BTreeSet<u128>, Vec<IdEntry<IdPresence>>) {
        let deadline = Instant::now() + CONVERSION_CLAIM_TIMEOUT;
        let mut reserved: BTreeSet<u128> = plan.new_ids.iter().map(|loan| loan.id).collect();
        let (directory, mut by_home) = (self.directory(), BTreeMap::<GroupId, Vec<IdWithOwner>>::new());
        for loan in &plan.ids_needing_forwarding {
            reserved.remove(&loan.id);
            by_home.entry(directory.home_shard_of(loan.id)).or_default().push(*loan);
        }
        // Each home separately, so that one that is down does not affect the ids of the others.
        let mut requests = Vec::with_capacity(by_home.len());
        for loans in by_home.values() {
            let claims = loans.iter().map(|loan| IdEntry::new(*loan, ForwardingRecordChange::Claim));
            requests.push(self.change_forwarding_records(claims.collect(), deadline));
        }
        let mut claims = Vec::new();
        for ((home, loans), results) in by_home.iter().zip(join_all(requests).await) {
            let results = results.unwrap_or_else(|error| {
                tracing::warn!(
                    shard = local.0, home_shard = home.0, %error,
                    "cannot reserve loan ids for due receivables; any that become loans get generated ids"
                );
                Vec::new()
            });
            let owners: BTreeMap<u128, IdWithOwner> = loans.iter().map(|loan| (loan.id, *loan)).collect();
            claims.extend(results.into_iter().filter(|result| {
                owners.get(&result.id_with_owner.id).is_some_and(|loan| is_claim_for(result, loan))
            }));
        }
        reserved.extend(claims.iter().map(|claim| claim.id_with_owner.id));
        (reserved, claims)
    }

    /// Returns `Busy` unless the owners' leaders confirm that they have neither created nor announced the
    /// objects of these records.
    async fn confirm_id_records_are_orphaned(
        &self,
        records: &[IdEntry<IdPresence>],
        deadline: Instant,
    ) -> Result<(), ServeError> {
        let directory = self.directory();
        let mut by_shard: BTreeMap<GroupId, Vec<IdEntry<IdQueryPurpose>>> = BTreeMap::new();
        for record in records {
            let probes = by_shard.entry(directory.shard_of_owner(record.id_with_owner.owner)).or_default();
            probes.push(record.with_code(IdQueryPurpose::LocateIncludingPending));
        }
        let mut queries = Vec::with_capacity(by_shard.len());
        for (group, probes) in &by_shard {
            queries.push(self.query_ids(*group, ShardQuery::LocateIds(id_entries::encode(probes)), deadline));
        }
        let listings = try_join_all(queries).await?;
        let is_unused = |entry: &IdEntry<IdPresence>| {
            matches!(entry.action_or_status, IdPresence::Absent | IdPresence::HasForwardingRecord)
        };
        let are_orphaned = by_shard.keys().zip(&listings).all(|(group, listing)| {
            directory.response_matches_shard_slots(*group, listing) && listing.entries.iter().all(is_unused)
        });
        if are_orphaned { Ok(()) } else { Err(ServeError::Busy) }
    }

    /// Removes the records of ids whose creation was rejected.
    async fn release_unused_id_claims(
        &self,
        proposer: &Proposer,
        mut claims: Vec<IdEntry<IdPresence>>,
    ) -> Result<(), ServeError> {
        let unused = proposer.group().read_local(move |machine| {
            claims.retain(|claim| {
                !claim.id_with_owner.kind.is_known_to_book(machine.shard().book(), claim.id_with_owner.id)
            });
            claims
        });
        let unused = unused.await?;
        let deadline = Instant::now() + ID_RELEASE_TIMEOUT;
        self.confirm_id_records_are_orphaned(&unused, deadline).await?;
        let releases: Vec<_> =
            unused.iter().map(|claim| claim.with_code(ForwardingRecordChange::Release)).collect();
        self.change_forwarding_records(releases, deadline).await.map(drop)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::directory::{DirectoryChange, NodeEntry};
    use fen_book::home::{SLOTS, Slots};
    use fen_book::{AccountId, LoanNumber};
    use fen_json::command::{ExecCommand, parse_command};
    use fen_json::loans::LoanEventRequest;
    use fen_ledger::shard::Shard;
    use fen_shard::books::split_command::SplitCommand;
    use fen_shard::cross_shard_transfer::table::CrossShardTable;
    use fen_shard::testing::{customer_account_id, sample_account};
    use fen_store::checkpoint::PageStore;
    use fen_store::disk::{Disk, MemoryDisk};
    use fen_store::journal::Journal;
    use std::path::Path;
    use std::sync::Arc;
    use zerocopy::IntoBytes;

    const NOW_NS: u64 = 1_780_000_000_000_000_000;

    /// Applies a command, and returns `false` if its sender has to retry it.
    fn is_applied(books: &mut ShardLedger, number: u16, body: &[u8]) -> bool {
        let mut aligned = vec![0_u128; body.len().div_ceil(16)];
        aligned.as_mut_bytes()[..body.len()].copy_from_slice(body);
        books.apply(NOW_NS, number, &aligned.as_bytes()[..body.len()]).unwrap() != Err(ServeError::Busy)
    }

    /// Returns the ledger and the directory of a cluster with one shard.
    fn single_shard() -> (ShardLedger, Directory) {
        let version = fen_book::Behaviour::NEWEST.get();
        let disk: Arc<dyn Disk> = Arc::new(MemoryDisk::new());
        let (checkpoint, journal) = (Path::new("shard/checkpoint"), Path::new("shard/journal"));
        disk.create_dir(checkpoint).unwrap();
        disk.create_dir(journal).unwrap();
        let store = PageStore::open(disk.clone(), checkpoint).unwrap();
        let shard = Shard::restore(&store, Arc::new(Journal::open(disk, journal).unwrap())).unwrap();
        let mut books = ShardLedger::new(1, shard, CrossShardTable::default(), None);
        assert!(is_applied(&mut books, kind::ACTIVATE_BEHAVIOUR, &version.to_le_bytes()));

        let entry = NodeEntry { peer_address: "p:1".to_owned(), client_address: "c:1".to_owned() };
        let found = DirectoryChange::Found { nodes: [(1, entry)].into(), shards: 1, replicas: 0 };
        let mut directory = Directory::default();
        directory.apply_change(found).unwrap();
        directory.behaviour_version = version;
        (books, directory)
    }

    fn disbursement(loan_id: LoanNumber, borrower: AccountId) -> PackedCommand {
        let json = format!(
            r#"{{"op":"disburse","id":"1","loan_id":"{loan_id}","product_id":"7","account_id":"{borrower}",
            "amount":"5000","effective_on":"2026-01-05"}}"#
        );
        let command = parse_command(&fen_json::parse(&json).unwrap()).unwrap();
        let ExecCommand::LoanEvents(_, events) = command else { panic!("not a loan event: {json}") };
        let events = events.into_iter().map(LoanEventRequest::into_command).collect();
        PackedCommand { kind: kind::LOANS, body: Bytes::from(LoanCommand::Orders(events).encode()) }
    }

    #[test]
    fn unclaimed_id_is_retried_if_a_split_moves_its_home_before_the_command_is_logged() {
        let (mut kept, mut moved) = (Slots::NONE, Slots::NONE);
        for slot in 0..SLOTS / 2 {
            kept.add(slot);
            moved.add(slot + SLOTS / 2);
        }
        let split = SplitCommand::new(2, kept, moved);
        let customer_in =
            |slots: &Slots| (1..100).map(customer_account_id).find(|id| slots.contains_account(*id)).unwrap();
        let borrower = customer_in(&kept);
        let (own_id, foreign_id) = (borrower.get(), customer_in(&moved).get());
        for (loan_id, is_retried) in [(foreign_id, true), (own_id, false)] {
            let (mut books, directory) = single_shard();
            assert!(is_applied(&mut books, kind::CREATE_ACCOUNTS, sample_account(borrower).as_bytes()));
            let command = disbursement(LoanNumber(loan_id), borrower);
            let created = new_ids::ids_created_by_command(command.kind, &command.body);
            let plan = IdClaimPlan::new(&books, &directory, created);
            assert_eq!(plan.new_ids.len(), 1);
            assert!(plan.ids_needing_forwarding.is_empty());
            let command = plan.add_slot_check(command);
            // The product does not exist, so the id stays unused.
            assert!(is_applied(&mut books, command.kind, &command.body));

            for step in [kind::SPLIT_RELEASE_SLOTS, kind::SPLIT_STOP_SERVING, kind::SPLIT_RESUME] {
                assert!(is_applied(&mut books, step, split.as_bytes()));
            }
            let was_applied = is_applied(&mut books, command.kind, &command.body);
            assert_eq!(was_applied, !is_retried, "loan {loan_id} ");
        }
    }
}
