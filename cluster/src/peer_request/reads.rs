//! What a shard is asked that changes nothing. **A new question is one line of the table below.**
//!
//! Between nodes a question is its name and the message that a client sent, from protocol [`BY_NAME_SINCE`] on. Released nodes speak an
//! earlier one, which knows questions by numbers: theirs stand behind the names, until no such node is to be renewed any more.

use super::decode_message;
use bytes::{Buf as _, BufMut as _, Bytes, BytesMut};
use fen_api::wire;
use prost::Message;

/// The protocol between nodes from which on questions go by their names.
pub(crate) const BY_NAME_SINCE: u16 = 4;

/// The first byte of a question by its name: the name's length, the name and the message follow.
pub(super) const NAMED_QUERY_TAG: u8 = 36;

/// Whether a question looks at every account or loan, or at much of history: then it takes its time on a large book.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum QueryCost {
    Quick,
    Long,
    /// So long on the thread that applies commands, which wait for it there: see `Router::ask_aside`.
    Whole,
}

/// Each line is a question, what is asked with it, and the number that protocol 3 knows it by, if it does.
macro_rules! queries {
    ($($(#[$doc:meta])* $pace:ident $name:ident $(($asked:ident: $message:ty))? $(= $number:literal)?;)*) => {
        /// What changes nothing.
        #[derive(Clone, PartialEq, Debug)]
        pub enum ShardQuestion {
            $($(#[$doc])* $name $(($message))?,)*
        }

        /// The numbers of protocol 3.
        const NUMBERS: &[(u8, &str)] = &[$($(($number, stringify!($name)),)?)*];

        impl ShardQuestion {
            /// Whether it takes its time on a large book.
            pub(crate) fn takes_long(&self) -> bool {
                let pace = match self {
                    $(Self::$name { .. } => QueryCost::$pace,)*
                };
                pace != QueryCost::Quick
            }

            /// Whether commands wait for it where it is answered.
            pub(crate) fn holds_up(&self) -> bool {
                let pace = match self {
                    $(Self::$name { .. } => QueryCost::$pace,)*
                };
                pace == QueryCost::Whole
            }

            fn name(&self) -> &'static str {
                match self {
                    $(Self::$name { .. } => stringify!($name),)*
                }
            }

            fn put_message(&self, bytes: &mut BytesMut) {
                match self {
                    $(Self::$name $(($asked))? => {
                        $($asked.encode(bytes).expect("a growing buffer has room");)?
                    })*
                }
            }

            #[allow(unused_variables, reason = "some questions have no message")]
            fn by_name(name: &str, message: Bytes) -> Result<Self, String> {
                match name {
                    $(stringify!($name) => Ok(Self::$name $((decode_message::<$message>(message)?))?),)*
                    _ => Err(format!("a question of unknown name {name}")),
                }
            }
        }
    };
}

queries! {
    /// Answered by [`wire::Accounts`].
    Quick Accounts(ids: wire::Ids) = 64;
    /// Answered by [`wire::Transfers`].
    Quick Transfers(ids: wire::Ids) = 65;
    /// Answered by [`wire::Transfers`].
    Quick AccountTransfers(filter: wire::AccountFilter) = 66;
    /// Answered by [`wire::BalanceLines`].
    Quick Balances(filter: wire::AccountFilter) = 67;
    /// Answered by [`wire::Positions`].
    Quick Positions(ids: wire::Ids) = 68;
    /// What this shard's customers have reserved for accounts of other shards; answered by [`wire::Positions`], with nothing but that.
    Quick ReservedFor(ids: wire::Ids);
    /// Answered by [`wire::Accounts`].
    Long QueryAccounts(filter: wire::QueryFilter) = 69;
    /// Answered by [`wire::Transfers`].
    Long QueryTransfers(filter: wire::QueryFilter) = 70;
    /// Answered by [`wire::LoanDocuments`].
    Quick Loans(ids: wire::Ids) = 71;
    /// A line of `fen exec` that asks for a [`fen_json::report::Report`]; answered by [`wire::LoanDocuments`].
    Long Report(line: wire::Command);
    /// Payments over shards that receivables wait for; answered by [`wire::Transfers`].
    Quick ReceivablePayments;
    /// Answered by [`wire::Ids`]: those of the loans that the shard has.
    Quick LoansHere(ids: wire::Ids) = 72;
    /// Whether the ids of some loans are free on this shard; answered by a byte, see `shard/new_ids.rs`.
    Quick LoanIdState(ids: wire::Ids);
    /// The same of receivables.
    Quick ReceivableIdState(ids: wire::Ids);
    /// The same of credit decisions.
    Quick DecisionIdState(ids: wire::Ids);
    /// Answered by [`wire::TrialBalance`].
    Whole Totals = 73;
    /// Adds the books up again; answered by [`wire::MemberAudit`].
    Long Audit = 75;
    /// The same as the books are behind this entry of the log, where that is still to come: so members can be compared while
    /// payments go on. A member of an earlier release takes it for [`ShardQuestion::Audit`].
    Long AuditBehind(index: u64);
    /// Adds up sealed history for the audits that follow: that takes its time, and no command waits for it. Answered by nothing.
    Long AuditHistory;
    /// Folds some loans, from the one at a place on; answered by [`wire::VerifyLoansReply`].
    Long AuditLives(asked: wire::VerifyLoansRequest) = 92;
    /// The loans and lines of accounts; answered by [`wire::Ids`].
    Long LoansOf(ids: wire::Ids);
    /// What this shard said to the legs of transfers; answered by [`crate::shard::crossing::orders::Verdict`]s.
    Quick Verdicts(ids: wire::Ids) = 76;
    /// Answered by [`wire::MovedReply`].
    Quick Moved(query: wire::MovedQuery) = 96;
    /// Answered by the business date as a little-endian `i32`, or by nothing where there is none yet.
    Quick BusinessDate = 74;
    /// A page of this shard's part; the cursor is its own. Answered by [`wire::Statement`].
    Long Statement(asked: wire::StatementRequest) = 77;
    /// Answered by [`wire::LoanStatement`].
    Long LoanStatement(asked: wire::LoanStatementRequest) = 78;
    /// Who asked for transfers; answered in JSON: a name for each, or nothing.
    Long AskedBy(ids: wire::Ids);
    /// The same of accounts that were opened.
    Long OpenedBy(ids: wire::Ids);
    /// What a person was allowed to move alone today on all shards, of the first one; answered in JSON:
    /// [`DaySum`](fen_access::day_sums::DaySum)s.
    Quick AllowedToday(person: wire::Command);
    /// What loan events are about that leave it to the books; answered in JSON: `OrderDetails` for each.
    Quick Details(orders: wire::LoanBatch);
    /// What open reservations keep; answered in JSON: `ReservationDetails` for each, or nothing.
    Quick Reservations(ids: wire::Ids);
    /// Answered by [`wire::GeneralLedgerPart`].
    Whole GeneralLedger(asked: wire::GeneralLedgerRequest) = 79;
    /// Answered by [`wire::Portfolio`].
    Whole Portfolio = 80;
    /// Answered by [`wire::DayEndStatus`].
    Quick DayEndStatus = 81;
    /// A page of what happened on this shard; the positions are its own. With `follow` it waits for a moment where there
    /// is nothing new. Answered by [`wire::FeedPage`].
    Long Feed(asked: wire::FeedRequest) = 82;
    /// Adds up what has crossed to and from other shards; answered by [`wire::ClearingPart`].
    Long Clearing = 83;
    /// A page of this shard's; answered by [`wire::FoundTransfers`].
    Long SearchTransfers(search: wire::TransferSearch) = 84;
    /// Answered by [`wire::AccountsPart`].
    Long SearchAccounts(search: wire::AccountSearch) = 85;
    /// What this shard counts: a transfer from shard to shard is its source's. Answered by [`wire::Turnovers`].
    Long Turnover(asked: wire::TurnoverRequest) = 86;
    /// Answered by [`wire::ExportPart`].
    Long Export(asked: wire::ExportPartRequest) = 87;
    /// Answered by [`wire::Head`]; which cluster it is, the asker knows.
    Long Head(asked: wire::HeadsRequest) = 88;
    /// Answered by [`wire::InclusionReply`].
    Long Inclusion(asked: wire::InclusionRequest) = 89;
    /// Answered by [`wire::ConsistencyReply`].
    Long Consistency(asked: wire::ConsistencyRequest) = 90;
    /// Moves old segments of this member's journal to its archive, which no answer depends on; answered by
    /// [`wire::MemberArchived`]. Who it is, the asker knows.
    Long Archive(asked: wire::ArchiveRequest) = 91;
    /// The same, with the archive below another folder from now on.
    Long ArchiveTo(asked: wire::ArchiveToRequest);
    /// Of the snapshot of one member; see `node/repair.rs`.
    Long StateSnapshotPiece(asked: wire::ImagePieceRequest) = 112;
    /// Of a segment of one member.
    Long SegmentPiece(asked: wire::SegmentPieceRequest) = 113;
    /// Of a backup's snapshot; answered by [`wire::BackupPiece`].
    Long BackupPiece(asked: wire::BackupPieceRequest) = 114;
}

impl ShardQuestion {
    /// For the way to a node that speaks this protocol. What that one has no number for goes by its name, and is refused there.
    pub(super) fn encode(&self, protocol: u16, bytes: &mut BytesMut) {
        let (name, is_old) = (self.name(), protocol < BY_NAME_SINCE);
        if let Some((number, _)) = NUMBERS.iter().find(|(_, known)| is_old && *known == name) {
            bytes.put_u8(*number);
            self.put_message(bytes);
        } else if let Self::AuditBehind(index) = self
            && is_old
        {
            bytes.put_u8(AUDIT_TAG);
            bytes.put_u64_le(*index);
        } else {
            bytes.put_u8(NAMED_QUERY_TAG);
            bytes.put_u8(u8::try_from(name.len()).expect("names of questions are short"));
            bytes.put_slice(name.as_bytes());
            self.put_message(bytes);
        }
    }

    /// From the way, behind the first byte.
    pub(super) fn decode(tag: u8, mut bytes: Bytes) -> Result<Self, String> {
        if tag == NAMED_QUERY_TAG && !bytes.is_empty() {
            let length = usize::from(bytes.get_u8());
            if bytes.len() < length {
                return Err("a question without its end".to_owned());
            }
            let name = bytes.split_to(length);
            return Self::by_name(&String::from_utf8_lossy(&name), bytes);
        }
        if let Some(index) = bytes.first_chunk().filter(|_| tag == AUDIT_TAG) {
            return Ok(Self::AuditBehind(u64::from_le_bytes(*index)));
        }
        let name = NUMBERS.iter().find(|(number, _)| *number == tag).map(|(_, name)| name);
        Self::by_name(name.ok_or_else(|| format!("a question of unknown number {tag}"))?, bytes)
    }
}

/// How protocol 3 knows an audit; with the place of an entry behind it, a node of this release looks there.
const AUDIT_TAG: u8 = 75;

#[cfg(test)]
mod tests {
    use super::*;

    /// What released nodes sent and took: from the table that they had.
    #[test]
    fn encoding_is_compatible_with_released_nodes() {
        let ids = wire::Ids { ids: vec![wire::Uint128 { high: 1, low: 2 }] };
        let encoded_ids = ids.encode_to_vec();
        for (query, number, message) in [
            (ShardQuestion::Accounts(ids.clone()), 64_u8, encoded_ids.clone()),
            (ShardQuestion::Verdicts(ids), 76, encoded_ids),
            (ShardQuestion::Totals, 73, Vec::new()),
            (ShardQuestion::Archive(wire::ArchiveRequest { before: 7 }), 91, vec![8, 14]),
            (ShardQuestion::AuditBehind(7), 75, vec![7, 0, 0, 0, 0, 0, 0, 0]),
        ] {
            let mut bytes = BytesMut::new();
            query.encode(BY_NAME_SINCE - 1, &mut bytes);
            assert_eq!((bytes[0], &bytes[1..]), (number, &message[..]), "{query:?}");
            assert_eq!(ShardQuestion::decode(number, Bytes::from(message)), Ok(query));
        }
        assert_eq!(NUMBERS.len(), 33, "a new question has no number");
        let mut bytes = BytesMut::new();
        ShardQuestion::Portfolio.encode(BY_NAME_SINCE, &mut bytes);
        assert_eq!(&bytes[..], b"\x24\x09Portfolio");
        assert_eq!(
            ShardQuestion::decode(NAMED_QUERY_TAG, Bytes::from_static(b"\x05Alien")),
            Err("a question of unknown name Alien".to_owned())
        );
        assert!(ShardQuestion::decode(NAMED_QUERY_TAG, Bytes::from_static(b"\x09Port")).is_err());
    }
}
