//! Read-only queries of a shard, served either by its leader after quorum confirmation or by any replica from
//! its local state.
//!
//! Records in the tail are read from the book on the state machine's thread. Sealed records are read from the
//! journal on a thread that may block on disk I/O.

mod archive;
mod audit;
mod carried_reservations;
mod chunks;
mod clearing;
mod cross_shard_turnover;
mod cut;
mod day_end;
mod first_date;
mod id_homes;
mod past;
mod proofs;
mod reports;
mod search;
mod security;

pub use chunks::{SEGMENT_HEAD_BYTES, STATE_SNAPSHOT_HEAD_BYTES};
pub use day_end::{DayEndProgress, decode_business_date, is_day_end_payment};
pub use first_date::FirstDatingOperation;

use crate::books::ShardLedger;
use crate::books::cut::{ConsistentReadContent, sum_by_ledger};
use crate::cross_shard_transfer::steps::LegDecision;
use crate::cross_shard_transfer::table::CrossShardTransfer;
use crate::proposer::Proposer;
use crate::proposer::cross_shard::submit_cross_shard;
use crate::snapshot::is_permanent_read_error;
use crate::{ShardMachine, membership};
use bytes::Bytes;
use carried_reservations::possible_hold;
use fen_access::Principal;
use fen_api::{records, wire};
use fen_base::error::ServeError;
use fen_base::peer_request::cut::PastDayRequest;
use fen_base::peer_request::local_responses::respond_with_json;
use fen_base::peer_request::{PeerRequest, ShardQuery, SlotCheckedQuery};
use fen_book::clearing::{Step, is_clearing, step_id, to_submitted_transfer};
use fen_book::home::{Home, Slots, home};
use fen_book::loan::command::LoanCommand;
use fen_book::{Account, AccountId, Amount, Book, CreateTransferStatus, EVENTS_MAX, Transfer, TransferId};
use fen_json::report::Report;
use fen_ledger::{LedgerTotals, LoanNumber, history};
use futures_util::FutureExt;
use futures_util::future::BoxFuture;
use prost::Message;

use zerocopy::{FromBytes, IntoBytes};

/// Maximum number of ids per lookup.
const IDS_PER_LOOKUP_MAX: usize = EVENTS_MAX;

/// Maximum number of receivable payments returned at once.
pub const RECEIVABLE_PAYMENTS_MAX: usize = 1_024;

/// Returns the first of the cross-shard payments that a book's rules and receivables are waiting for.
fn outstanding_payments(book: &Book) -> Vec<Transfer> {
    let mut payments = book.spending_rule_remainder_payments(RECEIVABLE_PAYMENTS_MAX);
    payments.extend(book.receivable_payments(RECEIVABLE_PAYMENTS_MAX));
    payments
}

/// The replica that serves a read.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum ReadReplicaChoice {
    /// The leader, after a quorum confirms its leadership. The read is linearizable.
    Leader,
    /// This replica, from its possibly stale state.
    LocalReplica,
}

/// Serves the reads of one shard.
struct ShardReader<'a> {
    proposer: &'a Proposer,
    replica_choice: ReadReplicaChoice,
}

impl Proposer {
    /// Serves one request. Commands and leader reads succeed only if this node leads the shard.
    pub fn serve(&self, request: PeerRequest) -> BoxFuture<'_, Result<Bytes, ServeError>> {
        self.handle_request(request).boxed()
    }

    async fn handle_request(&self, request: PeerRequest) -> Result<Bytes, ServeError> {
        match request {
            PeerRequest::SubmitCommand(command) => self.submit(command).await,
            PeerRequest::SubmitCrossShardBatch(batch) => submit_cross_shard(self, batch.events, None).await,
            PeerRequest::ApplyPrimarySiteEntries(entries) => self.propose_primary_site_entries(entries).await,
            PeerRequest::ReadIndex => {
                let index = self.group().read_index().await?;
                Ok(Bytes::copy_from_slice(&index.to_le_bytes()))
            }
            PeerRequest::ChangeClusterDirectory(_)
            | PeerRequest::GetReconcilerPlan
            | PeerRequest::RebalancePlan
            | PeerRequest::GetSupportedVersions
            | PeerRequest::GetNodeReport
            | PeerRequest::Console(_)
            | PeerRequest::CustomerRecords(_)
            | PeerRequest::NodeFiles(_)
            | PeerRequest::Recovery(_)
            | PeerRequest::PaymentFileCommand(_)
            | PeerRequest::ListPaymentFiles(_)
            | PeerRequest::ListStandingInstructions(_) => {
                Err(ServeError::invalid_input("a cluster directory request was sent to a shard"))
            }
            PeerRequest::OnBehalfOf(..) => Err(ServeError::invalid_input(
                "a caller-wrapped request cannot be served by the shard directly",
            )),
            PeerRequest::HostsShard => Ok(Bytes::new()),
            PeerRequest::Membership(membership_request) => {
                membership::serve_membership_request(self.group(), membership_request).await
            }
            PeerRequest::BackupSnapshotStep(request) => {
                self.snapshot_leader().serve(self.group(), request).await
            }
            PeerRequest::Read(read) => {
                ShardReader { proposer: self, replica_choice: ReadReplicaChoice::Leader }
                    .dispatch_query(read)
                    .await
            }
            // The router has already made sure that the replica is caught up.
            PeerRequest::StaleRead(read) | PeerRequest::FollowerRead(read) => {
                ShardReader { proposer: self, replica_choice: ReadReplicaChoice::LocalReplica }
                    .dispatch_query(read)
                    .await
            }
        }
    }
}

impl ShardReader<'_> {
    /// Dispatches a query. Each arm is boxed, because a single future covering all of them is so large that
    /// it takes a fifth of this crate's compile time.
    fn dispatch_query(&self, read: ShardQuery) -> BoxFuture<'_, Result<Bytes, ServeError>> {
        match read {
            ShardQuery::Accounts(ids) => self.read_accounts(ids).boxed(),
            ShardQuery::Transfers(ids) => self.read_records(ids, Transfer::is_money_transfer).boxed(),
            ShardQuery::RecordsById(ids) => self.read_records(ids, |_record| true).boxed(),
            ShardQuery::AccountTransfers(filter) => self.read_account_transfers(filter).boxed(),
            ShardQuery::Balances(filter) => self.read_balance_history(filter).boxed(),
            ShardQuery::Positions(ids) => self.read_account_positions(ids).boxed(),
            ShardQuery::ReservedFor(ids) => self.read_incoming_reservations(ids).boxed(),
            ShardQuery::QueryAccounts(filter) => self.query_accounts(filter).boxed(),
            ShardQuery::QueryTransfers(filter) => self.query_transfers(filter).boxed(),
            ShardQuery::Loans(ids) => self.read_loans(ids).boxed(),
            ShardQuery::Report(request) => self.run_report(*request.0).boxed(),
            ShardQuery::ReceivablePayments => self.read_receivable_payments().boxed(),
            ShardQuery::DayEndProgress => self.read_day_end_progress().boxed(),
            ShardQuery::SecurityReplies(command) => self.read_loan_security_replies(command).boxed(),
            ShardQuery::LoansHere(ids) => self.read_local_loan_and_event_ids(ids).boxed(),
            ShardQuery::LoansOfEvents(ids) => self.read_loans_of_events(ids).boxed(),
            ShardQuery::LocateIds(query) => self.locate_ids(query).boxed(),
            ShardQuery::ObjectIds(page) => self.read_object_id_page(page).boxed(),
            ShardQuery::SecurityLinks(page) => self.read_security_link_page(page).boxed(),
            ShardQuery::SecurityOutbox(offset) => self.read_security_outbox(offset).boxed(),
            ShardQuery::HasParent => self.read_has_parent().boxed(),
            ShardQuery::LoansOf(ids) => self.read_loans_of_accounts(ids).boxed(),
            ShardQuery::Verdicts(ids) => self.read_leg_decisions(ids).boxed(),
            ShardQuery::Moved(query) => self.read_loan_event_amounts(query).boxed(),
            ShardQuery::Totals => self.read_encoded(|machine| trial_balance(machine.books())).boxed(),
            ShardQuery::Audit => self.run_audit(None).boxed(),
            ShardQuery::AuditBehind(index) => self.run_audit(Some(index)).boxed(),
            ShardQuery::AuditHistory => self.precompute_sealed_audit_totals().boxed(),
            ShardQuery::AuditLives(request) => {
                self.read_encoded(move |shard| audit::audit_loans(shard.books(), request.first)).boxed()
            }
            ShardQuery::BusinessDate => self.read_business_date().boxed(),
            ShardQuery::FirstDatingLoanEvent(command) => self.read_first_dating_loan_event(command).boxed(),
            ShardQuery::FirstDatingDeposit(command) => self.read_first_dating_deposit(command).boxed(),
            ShardQuery::CopiedAt => self.read_split_copy_index().boxed(),
            ShardQuery::HasSlotRelease(new_shard) => self.read_has_slot_release(new_shard).boxed(),
            ShardQuery::ProductVersion(command) => {
                self.read_encoded(move |shard| shard.books().product_version_number(&command)).boxed()
            }
            ShardQuery::Statement(request) => self.read_statement_page(request).boxed(),
            ShardQuery::LoanStatement(request) => self.read_loan_statement(request).boxed(),
            ShardQuery::AskedBy(ids) => self.read_transfer_submitters(ids).boxed(),
            ShardQuery::OpenedBy(ids) => self.read_account_openers(ids).boxed(),
            ShardQuery::AllowedToday(person) => self.read_principal_daily_totals(person).boxed(),
            ShardQuery::Details(orders) => self.loan_event_details(orders).boxed(),
            ShardQuery::Preview(request) => self.preview_command(request).boxed(),
            ShardQuery::Reservations(ids) => self.read_reservations(ids).boxed(),
            ShardQuery::Authorisation(preview) => self.preview_authorisation(preview).boxed(),
            ShardQuery::IsDuplicate(preview) => self.preview_duplicate(preview).boxed(),
            ShardQuery::GeneralLedger(request) => self.read_general_ledger(request.as_of, None).boxed(),
            ShardQuery::PastGeneralLedger(request) => self.read_past_general_ledger(request).boxed(),
            ShardQuery::AccountsAtCut(request) => {
                self.read_at_consistent_cut(request, ConsistentReadContent::RequestedAccounts).boxed()
            }
            ShardQuery::GeneralLedgerAtCut(request) => {
                self.read_at_consistent_cut(request, ConsistentReadContent::GeneralLedgerLines).boxed()
            }
            ShardQuery::TotalsAtCut(request) => {
                self.read_at_consistent_cut(request, ConsistentReadContent::LedgerTotals).boxed()
            }
            ShardQuery::PayeeSides(request) => self.read_payee_sides_at_cut(request).boxed(),
            ShardQuery::SlotChecked(checked) => self.read_with_slot_check(checked).boxed(),
            ShardQuery::Portfolio => self.read_loan_portfolio().boxed(),
            ShardQuery::DayEndStatus => self.day_end_status().boxed(),
            ShardQuery::Feed(request) => self.read_feed_page(request).boxed(),
            ShardQuery::Clearing => self.read_clearing_totals().boxed(),
            ShardQuery::SearchTransfers(search) => self.search_transfers(search).boxed(),
            ShardQuery::SearchAccounts(search) => self.search_accounts(search).boxed(),
            ShardQuery::Turnover(request) => self.read_turnover(request).boxed(),
            ShardQuery::Export(request) => self.read_shard_export_page(request).boxed(),
            ShardQuery::Head(request) => self.read_history_head(request).boxed(),
            ShardQuery::Inclusion(request) => self.inclusion_proof(request).boxed(),
            ShardQuery::Consistency(request) => self.consistency_proof(request).boxed(),
            ShardQuery::Archive(request) => self.archive_segments_before(request.before, None).boxed(),
            ShardQuery::ArchiveTo(request) => {
                self.archive_segments_before(request.before, Some(request.to)).boxed()
            }
            ShardQuery::StateSnapshotPiece(request) => self.state_snapshot_chunk(request).boxed(),
            ShardQuery::SegmentPiece(request) => self.read_verified_segment_chunk(request).boxed(),
            ShardQuery::BackupPiece(request) => self.read_backup_chunk(request).boxed(),
        }
    }

    /// Runs a query, and returns `Busy` unless the shard served the expected number of slots throughout.
    ///
    /// The number only decreases, so a check afterwards detects a split that the sender has missed. A check beforehand
    /// detects a split that this replica has missed, which a linearizable read cannot.
    async fn read_with_slot_check(&self, checked: SlotCheckedQuery) -> Result<Bytes, ServeError> {
        if self.replica_choice == ReadReplicaChoice::LocalReplica {
            self.check_slot_count(checked.slot_count).await?;
        }
        let response = self.dispatch_query(*checked.query).await?;
        self.check_slot_count(checked.slot_count).await?;
        Ok(response)
    }

    async fn check_slot_count(&self, expected: u32) -> Result<(), ServeError> {
        let served = self.proposer.group().read_local(|machine| machine.books().routing_slot_count()).await?;
        // A shard that was never split has no count.
        if served == 0 || served == expected { Ok(()) } else { Err(ServeError::Busy) }
    }

    /// Reads from the state machine and encodes the result as a protobuf message.
    async fn read_encoded<T: Message + 'static>(
        &self,
        read: impl FnOnce(&ShardMachine) -> T + Send + 'static,
    ) -> Result<Bytes, ServeError> {
        Ok(encode_protobuf(&self.read_state(read).await?))
    }

    async fn read_past_general_ledger(&self, request: PastDayRequest) -> Result<Bytes, ServeError> {
        let slots = Slots::read_from_bytes(&request.slots)
            .map_err(|_| ServeError::invalid_input("wrong number of slots"))?;
        self.read_general_ledger(Some(request.day), Some(Box::new(slots))).await
    }

    async fn read_receivable_payments(&self) -> Result<Bytes, ServeError> {
        self.read_encoded(|shard| transfers_to_wire(&outstanding_payments(shard.shard().book()))).await
    }

    async fn read_day_end_progress(&self) -> Result<Bytes, ServeError> {
        self.read_encoded(|shard| {
            let book = shard.shard().book();
            DayEndProgress::of_book(book, &outstanding_payments(book))
        })
        .await
    }

    async fn read_principal_daily_totals(
        &self,
        person: wire::JsonCommandRequest,
    ) -> Result<Bytes, ServeError> {
        let now = self.proposer.now();
        let sums = self.read_state(move |shard| {
            let (grants, day) = (shard.books().grants(), shard.books().day_for_daily_totals(now));
            person
                .json
                .parse::<Principal>()
                .map_or_else(|_| Vec::new(), |person| grants.cluster_daily_totals(&person, day).to_vec())
        });
        respond_with_json(sums.await?)
    }

    async fn loan_event_details(&self, orders: wire::PackedLoanCommand) -> Result<Bytes, ServeError> {
        let Ok(LoanCommand::Orders(orders)) = LoanCommand::decode(&orders.command) else {
            return Err(ServeError::invalid_input("the command does not contain loan events"));
        };
        let now = self.proposer.now();
        respond_with_json(
            self.read_state(move |shard| shard.books().facts_at(now).loan_event_details(&orders)).await?,
        )
    }

    async fn read_reservations(&self, ids: wire::Ids) -> Result<Bytes, ServeError> {
        let ids: Vec<TransferId> = decode_ids(&ids)?.into_iter().map(TransferId::new).collect();
        let now = self.proposer.now();
        respond_with_json(
            self.read_state(move |shard| shard.books().facts_at(now).reservation_details(&ids)).await?,
        )
    }

    async fn preview_command(&self, request: String) -> Result<Bytes, ServeError> {
        let now = self.proposer.now();
        self.read_state(move |shard| shard.books().preview_command(&request, now)).await?
    }

    async fn preview_authorisation(&self, preview: wire::PackedLoanCommand) -> Result<Bytes, ServeError> {
        let now = self.proposer.now();
        self.read_state(move |shard| shard.books().preview_access(&preview.command, now)).await??;
        Ok(Bytes::new())
    }

    async fn preview_duplicate(&self, preview: wire::PackedLoanCommand) -> Result<Bytes, ServeError> {
        let is_duplicate =
            self.read_state(move |shard| shard.books().preview_duplicate(&preview.command)).await??;
        Ok(is_duplicate.encode_to_vec().into())
    }

    async fn read_split_copy_index(&self) -> Result<Bytes, ServeError> {
        let at = self.proposer.group().read(|machine| machine.copied_at()).await?;
        Ok(Bytes::copy_from_slice(&at.to_le_bytes()))
    }

    /// Bypasses [`ShardReader::read_state`], which may write a clock pulse to a copy that has not taken over.
    async fn read_has_slot_release(&self, new_shard: u32) -> Result<Bytes, ServeError> {
        let group = self.proposer.group();
        let has_release = group.read(move |machine| machine.books().has_slot_release(new_shard)).await?;
        Ok(encode_protobuf(&has_release))
    }

    async fn read_business_date(&self) -> Result<Bytes, ServeError> {
        let date = self.read_state(|shard| shard.shard().book().loans().business_date()).await?;
        Ok(day_end::encode_business_date(date))
    }

    async fn read_backup_chunk(&self, request: wire::BackupChunkRequest) -> Result<Bytes, ServeError> {
        let result = self
            .proposer
            .executor()
            .run_blocking(self.proposer.snapshot_leader().chunk_reader(request)?)
            .await
            .flatten();
        result.map(|chunk| encode_protobuf(&chunk)).map_err(|error| {
            if is_permanent_read_error(&error) {
                self.proposer.page_scrub_signal().notify_one();
                ServeError::unreadable(error)
            } else {
                ServeError::storage_failure(error)
            }
        })
    }

    async fn read_leg_decisions(&self, ids: wire::Ids) -> Result<Bytes, ServeError> {
        let ids: Vec<TransferId> = decode_ids(&ids)?.into_iter().map(TransferId::new).collect();
        let verdicts = self.read_state(move |machine| {
            let verdict = |id: &TransferId| {
                let verdict = machine.books().leg_decision(*id, step_id(*id, Step::Leg))?;
                // A decision with a zero id means that the leg never arrived.
                let none = || LegDecision::new(TransferId::ZERO, CreateTransferStatus::Created, Amount::ZERO);
                Ok(verdict.unwrap_or_else(none))
            };
            ids.iter().map(verdict).collect::<std::io::Result<Vec<LegDecision>>>()
        });
        let verdicts = verdicts.await?.map_err(ServeError::unreadable)?;
        Ok(Bytes::copy_from_slice(verdicts.as_bytes()))
    }

    async fn read_state<T: Send + 'static>(
        &self,
        read: impl FnOnce(&ShardMachine) -> T + Send + 'static,
    ) -> Result<T, ServeError> {
        let group = self.proposer.group();
        let read = |machine: &mut ShardMachine| machine.read(read);
        Ok(match self.replica_choice {
            ReadReplicaChoice::Leader => {
                self.proposer.release_expired_reservations().await?;
                group.read(read).await?
            }
            ReadReplicaChoice::LocalReplica => group.read_local(read).await?,
        })
    }

    /// Like [`ShardReader::read_state`], but only if this shard serves the given accounts, and they agree with each other.
    async fn read_if_serving_accounts<T: Send + 'static>(
        &self,
        accounts: Vec<AccountId>,
        read: impl FnOnce(&ShardLedger, &[AccountId]) -> T + Send + 'static,
    ) -> Result<T, ServeError> {
        let result = self.read_state(move |machine| {
            let books = machine.books();
            let is_readable =
                books.serves_queries(&accounts) && !books.has_transfer_in_flight_between(&accounts);
            is_readable.then(|| read(books, &accounts))
        });
        result.await?.ok_or(ServeError::Busy)
    }

    /// Checks that this shard still serves an account. Called after a read, because the customer may have
    /// moved during it.
    async fn check_account_still_served(&self, account: AccountId) -> Result<(), ServeError> {
        let is_served = self
            .proposer
            .group()
            .read_local(move |machine| machine.books().serves_queries(&[account]))
            .await?;
        if is_served { Ok(()) } else { Err(ServeError::Busy) }
    }

    async fn read_accounts(&self, ids: wire::Ids) -> Result<Bytes, ServeError> {
        let ids = decode_ids(&ids)?.into_iter().map(AccountId::new).collect();
        let found = self.read_if_serving_accounts(ids, |books, ids| {
            let account =
                |id: &AccountId| books.shard().book().account(*id).map(|account| books.account_view(account));
            let found = ids.iter().map(account);
            let message = |found: Option<Account>| wire::FoundAccount {
                account: found.as_ref().map(records::encode_account),
            };
            wire::Accounts { found: found.map(message).collect() }
        });
        Ok(encode_protobuf(&found.await?))
    }

    async fn read_account_positions(&self, ids: wire::Ids) -> Result<Bytes, ServeError> {
        let ids = decode_ids(&ids)?.into_iter().map(AccountId::new).collect();
        let found = self.read_if_serving_accounts(ids, |books, ids| {
            let mut holds: Vec<Transfer> = Vec::new();
            let position = |id: &AccountId| {
                let mut position = books.shard().book().account_with_reservations(*id)?;
                position.account = books.account_view(position.account);
                // Omit reservations that another shard decides; that shard reports them.
                let pendings = books.shard().book().pendings();
                let is_decided_here = |id| pendings.get(id).is_some_and(|pending| pendings.owns(pending));
                position.pendings.retain(|open| is_decided_here(open.id));
                let open = position.pendings.iter();
                holds.extend(open.filter_map(|open| possible_hold(books.shard().book(), open.id)));
                Some(position)
            };
            let positions = ids.iter().map(position).collect::<Vec<_>>();
            (positions, holds)
        });
        let (mut found, holds) = found.await?;
        let carried = self.find_carried_reservations(holds).await?.require_complete()?;
        // For a clearing account, reservations are returned as stored.
        for position in found.iter_mut().flatten().filter(|position| !is_clearing(position.account.id)) {
            for open in &mut position.pendings {
                open.id = carried.original_id(open.id).unwrap_or(open.id);
            }
        }
        let message = |position: &Option<fen_book::AccountWithReservations>| {
            position.as_ref().map_or_default(records::encode_account_position)
        };
        Ok(encode_protobuf(&wire::AccountsWithPendingTransfers {
            found: found.iter().map(message).collect(),
        }))
    }

    async fn read_incoming_reservations(&self, ids: wire::Ids) -> Result<Bytes, ServeError> {
        let accounts: Vec<AccountId> = decode_ids(&ids)?.into_iter().map(AccountId::new).collect();
        let read = self.read_state(move |machine| {
            let table = machine.books().cross_shard_transfers();
            let reserved = accounts.iter().flat_map(|account| table.reservations_for(*account));
            let holds: Vec<Transfer> =
                reserved.filter_map(|open| possible_hold(machine.shard().book(), open.transfer.id)).collect();
            let message = |open: CrossShardTransfer| wire::OpenPendingTransfer {
                id: records::u128_to_wire(open.transfer.id.get()),
                amount: records::u128_to_wire(open.transfer.amount.get()),
                expires_at: open.expires_at,
            };
            let position = |account: &AccountId| wire::AccountWithPendingTransfers {
                pendings: table.reservations_for(*account).map(message).collect(),
                ..wire::AccountWithPendingTransfers::default()
            };
            (accounts.iter().map(position).collect::<Vec<_>>(), holds)
        });
        let (mut found, holds) = read.await?;
        let carried = self.find_carried_reservations(holds).await?.require_complete()?;
        for reserved in found.iter_mut().flat_map(|position| &mut position.pendings) {
            if let Some(original) = carried.original_id(TransferId::new(records::u128_from_wire(reserved.id)))
            {
                reserved.id = records::u128_to_wire(original.get());
            }
        }
        Ok(encode_protobuf(&wire::AccountsWithPendingTransfers { found }))
    }

    async fn read_records(
        &self,
        ids: wire::Ids,
        is_wanted: fn(&Transfer) -> bool,
    ) -> Result<Bytes, ServeError> {
        let ids: Vec<TransferId> = decode_ids(&ids)?.into_iter().map(TransferId::new).collect();
        let tail = |machine: &ShardMachine| {
            let found = history::tail_lookup(machine.shard().book(), &ids);
            (found, machine.shard().journal().clone(), ids)
        };
        let (found, journal, ids) = self.read_state(tail).await?;
        let found =
            self.proposer.read_journal(move || history::lookup_records(&journal, &ids, found)).await?;
        let message = |record: &Option<Transfer>| wire::FoundTransfer {
            transfer: record.filter(is_wanted).as_ref().map(records::encode_transfer),
        };
        Ok(encode_protobuf(&wire::Transfers { found: found.iter().map(message).collect() }))
    }

    async fn read_account_transfers(&self, filter: wire::AccountFilter) -> Result<Bytes, ServeError> {
        let mut filter = records::decode_account_filter(&filter).map_err(ServeError::invalid_input)?;
        if home(filter.account_id) == Home::Everywhere {
            filter.timestamp_min = filter.timestamp_min.max(self.own_history_start().await?);
        }
        let tail = move |machine: &ShardMachine| {
            (history::tail_transfers(machine.shard().book(), &filter), machine.shard().journal().clone())
        };
        let (part, journal) = self.read_state(tail).await?;
        let Some(part) = part else {
            return self.check_account_still_served(filter.account_id).await.map(|()| Bytes::new());
        };
        let transfers =
            self.proposer.read_journal(move || history::account_transfers(&journal, part, &filter)).await?;
        self.check_account_still_served(filter.account_id).await?;
        Ok(encode_protobuf(&transfers_to_wire(&transfers_for_account_holder(filter.account_id, transfers))))
    }

    async fn read_balance_history(&self, filter: wire::AccountFilter) -> Result<Bytes, ServeError> {
        let filter = records::decode_account_filter(&filter).map_err(ServeError::invalid_input)?;
        let tail = move |machine: &ShardMachine| {
            (history::tail_balances(machine.shard().book(), &filter), machine.shard().journal().clone())
        };
        let (part, journal) = self.read_state(tail).await?;
        let Some(part) = part else {
            return self.check_account_still_served(filter.account_id).await.map(|()| Bytes::new());
        };
        let lines =
            self.proposer.read_journal(move || history::account_balances(&journal, part, &filter)).await?;
        self.check_account_still_served(filter.account_id).await?;
        let lines = lines.iter().map(records::encode_balance_history_entry).collect();
        Ok(encode_protobuf(&wire::BalanceHistory { lines }))
    }

    async fn query_accounts(&self, filter: wire::QueryFilter) -> Result<Bytes, ServeError> {
        let filter = records::decode_query_filter(&filter).map_err(ServeError::invalid_input)?;
        let accounts = self.read_state(move |machine| {
            let books = machine.books();
            let found = books.shard().book().query_accounts(&filter).into_iter();
            found.map(|account| books.account_view(account)).collect::<Vec<_>>()
        });
        let message = |account| wire::FoundAccount { account: Some(records::encode_account(account)) };
        Ok(encode_protobuf(&wire::Accounts { found: accounts.await?.iter().map(message).collect() }))
    }

    async fn query_transfers(&self, filter: wire::QueryFilter) -> Result<Bytes, ServeError> {
        let mut filter = records::decode_query_filter(&filter).map_err(ServeError::invalid_input)?;
        filter.timestamp_min = filter.timestamp_min.max(self.own_history_start().await?);
        let tail = move |machine: &ShardMachine| {
            (history::tail_query(machine.shard().book(), &filter), machine.shard().journal().clone())
        };
        let (tail, journal) = self.read_state(tail).await?;
        let lookup = self.proposer.lookup();
        let query = move || history::query_transfers(&journal, lookup.as_deref(), tail, &filter);
        let transfers = self.proposer.read_journal(query).await?;
        Ok(encode_protobuf(&transfers_to_wire(&transfers_for_account_holder(AccountId::ZERO, transfers))))
    }

    async fn read_loans(&self, ids: wire::Ids) -> Result<Bytes, ServeError> {
        self.run_report(Report::Loans(decode_ids(&ids)?.into_iter().map(LoanNumber).collect())).await
    }

    async fn read_loans_of_accounts(&self, ids: wire::Ids) -> Result<Bytes, ServeError> {
        let accounts = decode_ids(&ids)?.into_iter().map(AccountId::new).collect();
        let found = self.read_if_serving_accounts(accounts, |books, accounts| {
            let account_loans = |account: &AccountId| books.shard().book().loans_of_account(*account);
            accounts.iter().flat_map(account_loans).collect::<Vec<_>>()
        });
        let ids =
            found.await?.into_iter().map(|id| records::u128_to_wire(id.get()).unwrap_or_default()).collect();
        Ok(encode_protobuf(&wire::Ids { ids }))
    }

    async fn read_loan_event_amounts(
        &self,
        query: wire::LoanEventAmountsRequest,
    ) -> Result<Bytes, ServeError> {
        let loan = records::u128_from_wire(query.loan);
        let view = self.read_state(move |shard| shard.shard().book().loan_view(LoanNumber(loan)));
        let view = view.await?;
        let moved = |event: wire::Uint128| wire::LoanEventAmount {
            amount: view
                .as_ref()
                .and_then(|view| view.event_amount(records::u128_from_wire(Some(event))))
                .and_then(|amount| records::u128_to_wire(amount.get())),
        };
        Ok(encode_protobuf(&wire::LoanEventAmountsReply {
            account_id: view.as_ref().and_then(|view| records::u128_to_wire(view.account_id.get())),
            amounts: query.events.into_iter().map(moved).collect(),
            collects_in_full: view.as_ref().is_some_and(|view| view.collects_in_full),
        }))
    }

    async fn read_local_loan_and_event_ids(&self, ids: wire::Ids) -> Result<Bytes, ServeError> {
        let requested_ids = decode_ids(&ids)?;
        let local_ids = self.read_state(move |shard| {
            let book = shard.shard().book();
            requested_ids
                .into_iter()
                .filter(|id| book.holds_loan(LoanNumber(*id)) || book.loan_of_event(*id).is_some())
                .collect::<Vec<_>>()
        });
        let ids =
            local_ids.await?.into_iter().map(|id| records::u128_to_wire(id).unwrap_or_default()).collect();
        Ok(encode_protobuf(&wire::Ids { ids }))
    }

    async fn read_loans_of_events(&self, ids: wire::Ids) -> Result<Bytes, ServeError> {
        let events = decode_ids(&ids)?;
        self.read_encoded(move |machine| {
            let book = machine.shard().book();
            let loan_of = |event| {
                book.loan_of_event(event)
                    .and_then(|loan| records::u128_to_wire(loan.get()))
                    .unwrap_or_default()
            };
            wire::Ids { ids: events.into_iter().map(loan_of).collect() }
        })
        .await
    }
}

fn encode_protobuf(message: &impl Message) -> Bytes {
    Bytes::from(message.encode_to_vec())
}

/// Converts records to the account holder's view, from payer to payee. For a clearing account, records are
/// returned as stored.
fn transfers_for_account_holder(account: AccountId, mut records: Vec<Transfer>) -> Vec<Transfer> {
    if !is_clearing(account) {
        for record in &mut records {
            *record = to_submitted_transfer(record);
        }
    }
    records
}

fn transfers_to_wire(transfers: &[Transfer]) -> wire::Transfers {
    let message = |transfer| wire::FoundTransfer { transfer: Some(records::encode_transfer(transfer)) };
    wire::Transfers { found: transfers.iter().map(message).collect() }
}

/// Sums all accounts of the shard, per ledger.
fn trial_balance(books: &ShardLedger) -> wire::TrialBalance {
    wire::TrialBalance { ledgers: sum_by_ledger(books.served_accounts()) }
}

fn ledger_totals_to_wire(ledger: u32, totals: &LedgerTotals, own_accounts: u64) -> wire::LedgerTotals {
    wire::LedgerTotals { own_accounts, ..fen_api::proofs::encode_ledger_totals(ledger, totals) }
}

fn decode_ids(ids: &wire::Ids) -> Result<Vec<u128>, ServeError> {
    if ids.ids.len() > IDS_PER_LOOKUP_MAX {
        return Err(ServeError::limit_exceeded(
            IDS_PER_LOOKUP_MAX,
            format!("{} ids exceed the maximum of {IDS_PER_LOOKUP_MAX} per call", ids.ids.len()),
        ));
    }
    Ok(ids.ids.iter().map(|id| records::u128_from_wire(Some(*id))).collect())
}
