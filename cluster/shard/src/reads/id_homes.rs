//! Queries about the ids of loans, receivables and credit decisions. Those from other nodes return an
//! [`IdQueryResponse`](crate::id_entries::IdQueryResponse).

use super::{ReadReplicaChoice, ShardReader};
use crate::id_entries::{self, IdEntry, IdPresence, IdQueryPurpose};
use crate::new_ids::{IdKind, OwningCustomer};
use crate::proposer::Proposer;
use bytes::Bytes;
use fen_base::error::ServeError;
use fen_ledger::LoanNumber;

/// The number of lookups whose CPU cache misses overlap.
const IDS_PER_PREFETCH: usize = 32;

impl Proposer {
    /// Returns the owner of each object that this replica has. The replica may lag behind its leader.
    pub async fn find_local_owners(
        &self,
        kind: IdKind,
        ids: Vec<u128>,
    ) -> Result<Vec<Option<OwningCustomer>>, ServeError> {
        let reader = ShardReader { proposer: self, replica_choice: ReadReplicaChoice::LocalReplica };
        let owners = reader.read_if_serving_accounts(Vec::new(), move |books, _| {
            let (book, mut owners) = (books.shard().book(), Vec::with_capacity(ids.len()));
            for ids in ids.chunks(IDS_PER_PREFETCH) {
                if kind == IdKind::Loan {
                    book.loans()
                        .prefetch_borrower_accounts(ids.iter().copied().map(LoanNumber), book.accounts());
                }
                owners.extend(
                    ids.iter().map(|id| books.object_if_served(kind, *id).map(|object| object.owner)),
                );
            }
            owners
        });
        owners.await
    }
}

impl ShardReader<'_> {
    pub(super) async fn locate_ids(&self, query: Bytes) -> Result<Bytes, ServeError> {
        let queries = id_entries::decode::<IdQueryPurpose>(&query);
        let queries = queries.ok_or_else(|| ServeError::invalid_input("malformed list of ids"))?;
        // Check announcements first: an id that is no longer announced is in the ledger, or must be claimed
        // again before it is used.
        let announced = self.proposer.announced_ids();
        let is_announced = |query: &IdEntry<IdQueryPurpose>| {
            query.action_or_status == IdQueryPurpose::LocateIncludingPending
                && announced.contains(&query.id_with_owner)
        };
        let are_announced: Vec<bool> = queries.iter().map(is_announced).collect();
        let listing = self.read_state(move |machine| {
            let books = machine.books();
            let presence = |(query, is_announced): (IdEntry<IdQueryPurpose>, bool)| {
                if is_announced {
                    query.with_code(IdPresence::PendingCreation)
                } else {
                    books.id_presence(query.id_with_owner)
                }
            };
            let (book, mut entries) = (books.shard().book(), Vec::with_capacity(queries.len()));
            for (queries, are_announced) in
                queries.chunks(IDS_PER_PREFETCH).zip(are_announced.chunks(IDS_PER_PREFETCH))
            {
                let loans = queries
                    .iter()
                    .map(|query| query.id_with_owner)
                    .filter(|object| object.kind == IdKind::Loan);
                book.loans()
                    .prefetch_borrower_accounts(loans.map(|loan| LoanNumber(loan.id)), book.accounts());
                entries.extend(queries.iter().copied().zip(are_announced.iter().copied()).map(presence));
            }
            books.serves_queries(&[]).then(|| books.build_id_query_response(entries))
        });
        Ok(listing.await?.ok_or(ServeError::Busy)?.encode())
    }

    pub(super) async fn read_object_id_page(&self, page: u64) -> Result<Bytes, ServeError> {
        let page = usize::try_from(page).unwrap_or(usize::MAX);
        self.read_if_serving_accounts(Vec::new(), move |books, _| books.list_served_object_ids(page).encode())
            .await
    }
}
