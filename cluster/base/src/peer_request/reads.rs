//! Read-only queries to a shard. **To add a query, add one line to the table below.**
//!
//! Between nodes, a query is the length of its name, the name and the client's message.

use super::cut::{CutRequest, InFlightTransfers, PastDayRequest};
use super::encoding::PeerEncoding;
use super::error::PeerRequestError;
use bytes::{Buf as _, BufMut as _, Bytes, BytesMut};
use fen_api::wire;
use fen_json::report::{Report, ReportDocument, ReportDocuments};

/// The cost of a query. One that scans every account or loan, or much of history, is slow on a large book.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum QueryCost {
    Quick,
    Slow,
    /// Slow, and runs on the thread that applies commands, which it blocks; see `ShardRouter::read_from_follower`.
    BlocksStateMachine,
}

/// A report request. Between nodes it is the line that `fen exec` accepts.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ShardReportRequest(pub Box<Report>);

impl PeerEncoding for ShardReportRequest {
    fn put_into(&self, bytes: &mut BytesMut) {
        self.0.to_request_line().put_into(bytes);
    }

    fn take_from(bytes: &mut Bytes) -> Result<Self, PeerRequestError> {
        let report = Report::from_line(&String::take_from(bytes)?)
            .map_err(|error| PeerRequestError::InvalidReport { field: error.field, reason: error.reason })?;
        Ok(Self(Box::new(report)))
    }
}

/// A query that a shard serves only if it has the expected number of slots; see `gateway/new_shards.rs`.
#[derive(Clone, PartialEq, Debug)]
pub struct SlotCheckedQuery {
    /// The number of slots that the sender's cluster directory assigns to the shard.
    pub slot_count: u32,
    /// The query. It must not be a slot-checked query itself.
    pub query: Box<ShardQuery>,
}

impl PeerEncoding for SlotCheckedQuery {
    fn put_into(&self, bytes: &mut BytesMut) {
        bytes.put_u32_le(self.slot_count);
        self.query.put_into(bytes);
    }

    fn take_from(bytes: &mut Bytes) -> Result<Self, PeerRequestError> {
        let slot_count = bytes.try_get_u32_le()?;
        // Nesting would make the depth of the recursion depend on the input.
        if bytes.starts_with(b"\x0bSlotChecked") {
            return Err(PeerRequestError::UnknownQueryName("SlotChecked".to_owned()));
        }
        Ok(Self { slot_count, query: Box::new(ShardQuery::take_from(bytes)?) })
    }
}

/// Converts a report's results to the message in which they are sent to another node or to a client.
pub fn to_wire_documents(documents: ReportDocuments) -> wire::FoundLoans {
    let message =
        |found: Option<ReportDocument>| wire::FoundLoan { json: found.map(ReportDocument::into_json) };
    wire::FoundLoans { found: documents.into_iter().map(message).collect() }
}

/// Defines the queries. Each line gives a query's cost, name and message.
macro_rules! queries {
    ($($(#[$doc:meta])* $cost:ident $name:ident $(($request:ident: $message:ty))? ;)*) => {
        /// A read-only query to a shard.
        #[derive(Clone, PartialEq, Debug)]
        pub enum ShardQuery {
            $($(#[$doc])* $name $(($message))?,)*
        }

        impl ShardQuery {
            /// Returns whether the query is slow on a large book.
            pub fn is_slow_query(&self) -> bool {
                let cost = match self.without_slot_check() {
                    $(Self::$name { .. } => QueryCost::$cost,)*
                };
                cost != QueryCost::Quick
            }

            /// Returns whether the query blocks commands on the replica that serves it.
            pub fn blocks_commands(&self) -> bool {
                let cost = match self.without_slot_check() {
                    $(Self::$name { .. } => QueryCost::$cost,)*
                };
                cost == QueryCost::BlocksStateMachine
            }

            fn name(&self) -> &'static str {
                match self {
                    $(Self::$name { .. } => stringify!($name),)*
                }
            }

            fn put_message(&self, bytes: &mut BytesMut) {
                match self {
                    $(Self::$name $(($request))? => {
                        $($request.put_into(bytes);)?
                    })*
                }
            }

            fn by_name(name: &str, message: &mut Bytes) -> Result<Self, PeerRequestError> {
                match name {
                    $(stringify!($name) => Ok(Self::$name $((<$message>::take_from(message)?))?),)*
                    _ => Err(PeerRequestError::UnknownQueryName(name.to_owned())),
                }
            }
        }
    };
}

queries! {
    /// Returns [`wire::Accounts`].
    Quick Accounts(ids: wire::Ids);
    /// Returns [`wire::Transfers`].
    Quick Transfers(ids: wire::Ids);
    /// The same with the records that are not transfers, such as burned ids.
    Quick RecordsById(ids: wire::Ids);
    /// Returns [`wire::Transfers`].
    Quick AccountTransfers(filter: wire::AccountFilter);
    /// Returns [`wire::BalanceHistory`].
    Quick Balances(filter: wire::AccountFilter);
    /// Returns each account with its reservations, as [`wire::AccountsWithPendingTransfers`].
    Quick Positions(ids: wire::Ids);
    /// The amounts that this shard's customers have reserved for accounts on other shards. Returns
    /// [`wire::AccountsWithPendingTransfers`] with only those amounts set. A reservation that a split carried over is
    /// listed under its original id.
    Quick ReservedFor(ids: wire::Ids);
    /// Returns [`wire::Accounts`].
    Slow QueryAccounts(filter: wire::QueryFilter);
    /// Returns [`wire::Transfers`].
    Slow QueryTransfers(filter: wire::QueryFilter);
    /// Returns [`wire::FoundLoans`].
    Quick Loans(ids: wire::Ids);
    /// Returns the report's results as [`wire::FoundLoans`].
    Slow Report(request: ShardReportRequest);
    /// The cross-shard payments that receivables are waiting for. Returns [`wire::Transfers`].
    Quick ReceivablePayments;
    /// The position of the shard's day-end; see `shard/reads/day_end.rs`.
    Quick DayEndProgress;
    /// Previews the shard's replies to messages about loan security. Request and response are encoded agreement
    /// commands.
    Quick SecurityReplies(command: Bytes);
    /// A page of the undelivered messages about loan security, as an encoded agreement command.
    Quick SecurityOutbox(offset: u64);
    /// Returns [`wire::Ids`] with those of the given loans that this shard holds.
    Quick LoansHere(ids: wire::Ids);
    /// Returns [`wire::Ids`] with the loan of each given event, or zero if this shard does not have the event.
    Quick LoansOfEvents(ids: wire::Ids);
    /// This shard's objects and forwarding records for the given ids; see `shard/id_entries.rs`.
    Quick LocateIds(entries: Bytes);
    /// One page of all objects that this shard serves.
    Slow ObjectIds(page: u64);
    /// One page of the security that other shards have acknowledged; see `shard/reads/security.rs`.
    Slow SecurityLinks(page: u64);
    /// Whether a split created this shard. Returns a protobuf `bool`.
    Quick HasParent;
    /// Returns [`wire::TrialBalance`].
    BlocksStateMachine Totals;
    /// Recomputes the ledger's totals. Returns [`wire::ReplicaVerification`].
    Slow Audit;
    /// Audits the state right after the given log entry, if that has not been applied yet, so that replicas
    /// can be compared under load.
    Slow AuditBehind(index: u64);
    /// Sums sealed history in preparation for later audits. This is slow but blocks no commands. The response
    /// is empty.
    Slow AuditHistory;
    /// Replays the events of some loans, starting at a given position. Returns [`wire::VerifyLoansReply`].
    Slow AuditLives(request: wire::VerifyLoansRequest);
    /// The loans and credit lines of the given accounts. Returns [`wire::Ids`].
    Slow LoansOf(ids: wire::Ids);
    /// This shard's decisions on the legs of the given transfers. Returns
    /// `fen_shard::cross_shard_transfer::steps::LegDecision`s.
    Quick Verdicts(ids: wire::Ids);
    /// The amounts that the given events of a loan moved. Returns [`wire::LoanEventAmountsReply`].
    Quick Moved(query: wire::LoanEventAmountsRequest);
    /// Returns the business date as a little-endian `i32`, or an empty response if there is none yet.
    Quick BusinessDate;
    /// The first event of a loan command that would leave the shard with a business date; see
    /// `shard/reads/first_date.rs`.
    Quick FirstDatingLoanEvent(command: Bytes);
    /// The same for the deposit openings of an agreement command.
    Quick FirstDatingDeposit(command: Bytes);
    /// Returns the entry of its parent's log at which this shard was copied, as a little-endian `u64`.
    Quick CopiedAt;
    /// Whether the ledger contains the release of slots to the given new shard. Returns a protobuf `bool`.
    Quick HasSlotRelease(new_shard: u32);
    /// The current version number of the product that the given command registers. Returns a protobuf `u32`; see
    /// `shard/books/products.rs`.
    Quick ProductVersion(command: Bytes);
    /// One page of this shard's part of a statement, with a shard-local cursor. Returns [`wire::Statement`].
    Slow Statement(request: wire::StatementRequest);
    /// Returns [`wire::LoanStatement`].
    Slow LoanStatement(request: wire::LoanStatementRequest);
    /// The callers that submitted the given transfers. Returns JSON with an optional name for each.
    Slow AskedBy(ids: wire::Ids);
    /// The callers that opened the given accounts, in the same format.
    Slow OpenedBy(ids: wire::Ids);
    /// The amounts that a user was allowed to move without approval today across all shards; sent to the
    /// first shard. Returns [`DailyTotal`](fen_access::day_sums::DailyTotal)s as JSON.
    Quick AllowedToday(person: wire::JsonCommandRequest);
    /// The details that loan events leave for the ledger to determine. Returns JSON with an `LoanEventDetails`
    /// for each.
    Quick Details(orders: wire::PackedLoanCommand);
    /// What a command would do. See `shard/books/preview.rs`.
    Quick Preview(request: String);
    /// The amounts held by open reservations. Returns JSON with an optional `ReservationDetails` for each.
    Quick Reservations(ids: wire::Ids);
    /// Fails if the shard would not authorise a command; see `shard/books/grants/preview.rs`.
    Quick Authorisation(preview: wire::PackedLoanCommand);
    /// Whether the shard has used the id of every event of a command. Returns a protobuf `bool`; see
    /// `shard/books/grants/preview.rs`.
    Quick IsDuplicate(preview: wire::PackedLoanCommand);
    /// Returns [`wire::ShardGeneralLedger`].
    BlocksStateMachine GeneralLedger(request: wire::GeneralLedgerRequest);
    /// The same for a past day, with the customers of the given slots.
    BlocksStateMachine PastGeneralLedger(request: PastDayRequest);
    /// Accounts at a consistent cut. Returns a [`ShardStateAtCut`](super::cut::ShardStateAtCut).
    Quick AccountsAtCut(request: CutRequest);
    /// The same for the sums by ledger and code.
    BlocksStateMachine GeneralLedgerAtCut(request: CutRequest);
    /// The same for the sums by ledger.
    BlocksStateMachine TotalsAtCut(request: CutRequest);
    /// The payees' side of transfers that were in flight at a cut. Returns [`InFlightTransfers`].
    Slow PayeeSides(request: InFlightTransfers);
    /// Runs another query, and has its cost and its response. Fails with `Busy` if the shard serves a different number
    /// of slots.
    Quick SlotChecked(request: SlotCheckedQuery);
    /// Returns [`wire::Portfolio`].
    BlocksStateMachine Portfolio;
    /// Returns [`wire::DayEndStatus`].
    Quick DayEndStatus;
    /// One page of this shard's change feed, with shard-local positions. With `follow`, it waits briefly if
    /// there are no new changes. Returns [`wire::FeedPage`].
    Slow Feed(request: wire::FeedRequest);
    /// Sums the transfers to and from other shards. Returns [`wire::ShardClearingState`].
    Slow Clearing;
    /// One page of this shard's matches. Returns [`wire::FoundTransfers`].
    Slow SearchTransfers(search: wire::TransferSearch);
    /// Returns [`wire::ShardAccountSearchResult`].
    Slow SearchAccounts(search: wire::AccountSearch);
    /// This shard's turnover. A cross-shard transfer is counted by its source shard. Returns
    /// [`wire::TurnoverReport`].
    Slow Turnover(request: wire::TurnoverRequest);
    /// Returns [`wire::ShardExportPage`].
    Slow Export(request: wire::ShardExportRequest);
    /// Returns [`wire::MerkleTreeHead`] without the cluster id, which the caller already knows.
    Slow Head(request: wire::TreeHeadsRequest);
    /// Returns [`wire::InclusionProofReply`].
    Slow Inclusion(request: wire::InclusionProofRequest);
    /// Returns [`wire::ConsistencyProofReply`].
    Slow Consistency(request: wire::ConsistencyProofRequest);
    /// Moves old segments of this replica's journal to its archive, which affects no query result. Returns
    /// [`wire::ReplicaArchiveResult`] without the node id, which the caller already knows.
    Slow Archive(request: wire::ArchiveJournalRequest);
    /// Archives in the same way, and switches the archive to another directory from now on.
    Slow ArchiveTo(request: wire::ArchiveJournalToPathRequest);
    /// A chunk of one replica's snapshot; see `node/repair.rs`.
    Slow StateSnapshotPiece(request: wire::SnapshotChunkRequest);
    /// A chunk of one replica's journal segment.
    Slow SegmentPiece(request: wire::SegmentChunkRequest);
    /// A chunk of a backup's snapshot. Returns [`wire::BackupChunk`].
    Slow BackupPiece(request: wire::BackupChunkRequest);
}

impl From<Report> for ShardQuery {
    fn from(report: Report) -> Self {
        Self::Report(ShardReportRequest(Box::new(report)))
    }
}

impl ShardQuery {
    fn without_slot_check(&self) -> &Self {
        if let Self::SlotChecked(checked) = self { &checked.query } else { self }
    }
}

impl PeerEncoding for ShardQuery {
    fn put_into(&self, bytes: &mut BytesMut) {
        let name = self.name();
        bytes.put_u8(u8::try_from(name.len()).expect("query names fit in one length byte"));
        bytes.put_slice(name.as_bytes());
        self.put_message(bytes);
    }

    fn take_from(bytes: &mut Bytes) -> Result<Self, PeerRequestError> {
        let length = usize::from(bytes.try_get_u8()?);
        if length > bytes.len() {
            return Err(PeerRequestError::Truncated);
        }
        let name = bytes.split_to(length);
        Self::by_name(&String::from_utf8_lossy(&name), bytes)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use prost::Message as _;

    fn decode(mut bytes: Bytes) -> Result<ShardQuery, PeerRequestError> {
        ShardQuery::take_from(&mut bytes)
    }

    #[test]
    fn query_is_identified_by_its_name() {
        let mut bytes = BytesMut::new();
        ShardQuery::Portfolio.put_into(&mut bytes);
        assert_eq!(&bytes[..], b"\x09Portfolio");
        assert_eq!(
            decode(Bytes::from_static(b"\x05Alien")),
            Err(PeerRequestError::UnknownQueryName("Alien".to_owned()))
        );
        assert_eq!(decode(Bytes::from_static(b"\x09Port")), Err(PeerRequestError::Truncated));
    }

    #[test]
    fn slot_checked_query_round_trips_with_its_cost_and_cannot_be_nested() {
        let check =
            |query| ShardQuery::SlotChecked(SlotCheckedQuery { slot_count: 7, query: Box::new(query) });
        let round_trip = |query: &ShardQuery| {
            let mut bytes = BytesMut::new();
            query.put_into(&mut bytes);
            decode(bytes.freeze())
        };
        for query in [ShardQuery::Portfolio, ShardQuery::AuditBehind(7), ShardQuery::BusinessDate] {
            let checked = check(query.clone());
            assert_eq!(round_trip(&checked), Ok(checked.clone()));
            assert_eq!(checked.is_slow_query(), query.is_slow_query());
            assert_eq!(checked.blocks_commands(), query.blocks_commands());
            assert!(round_trip(&check(checked)).is_err());
        }
    }

    #[test]
    fn report_is_sent_as_its_request_line() {
        let named_query = |line: &str| {
            let message = line.to_owned().encode_length_delimited_to_vec();
            Bytes::from([b"\x06Report", &message[..]].concat())
        };
        let (query, expected) =
            (ShardQuery::from(Report::Models(())), named_query(r#"{"op":"lookup_models"}"#));
        let mut bytes = BytesMut::new();
        query.put_into(&mut bytes);
        assert_eq!(bytes, expected);
        assert_eq!(decode(expected), Ok(query));
        let unknown = decode(named_query(r#"{"op":"lookup_aliens"}"#));
        assert!(matches!(unknown, Err(PeerRequestError::InvalidReport { field, .. }) if field == "op"));
    }
}
