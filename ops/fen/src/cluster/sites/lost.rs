//! `fen cluster fence --lost`: lists what a fenced site committed and its successor does not have.
//!
//! Operators resubmit from this list, so every record is classified by what must be done with it. A record that moved no money, or that
//! the ledger derived from another command, never appears as a payment.

use crate::exit::{Exit, Failure, print_result};
use crate::print::{count, currency, plural, unsigned_money};
use fen_api::{Client, records};
use fen_book::clearing::{Step, is_clearing, step_id};
use fen_book::home::{Home, home};
use fen_book::{AccountId, Transfer, TransferFlags, TransferId};
use fen_cluster::backup::RestorePoint;
use fen_ledger::search::Bounds;
use fen_ledger::{Period, TransferSearch};
use serde_json::{Value, json};
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

/// The codes of the transfers that the ledger posts for loans, deposits, receivables and day-end.
const AUTOMATIC_POSTING_CODES: Range<u16> = 9_100..9_500;

fen_terms::named! {
    /// The kind of a lost record.
    #[derive(Clone, Copy, PartialEq, Eq, Debug)]
    enum LostRecordKind {
        /// A transfer that posted at once.
        Payment = "payment",
        /// A pending transfer that is still open or was posted.
        Reservation = "reservation",
        /// The post of a pending transfer.
        ReservationPost = "post",
        /// The void of a pending transfer that the successor still has.
        ReservationVoid = "void",
        /// A posting that the ledger made for another command.
        GeneratedPosting = "ledger_posting",
        /// A cross-shard transfer that its payee's shard rejected or never decided.
        IncompleteCrossShard = "incomplete",
    }
}

impl LostRecordKind {
    fn from_transfer(record: &Transfer) -> Self {
        if is_clearing(record.credit_account_id) {
            Self::IncompleteCrossShard
        } else if AUTOMATIC_POSTING_CODES.contains(&record.code.get()) {
            Self::GeneratedPosting
        } else if record.flags.contains(TransferFlags::VOID_PENDING_TRANSFER) {
            Self::ReservationVoid
        } else if record.flags.contains(TransferFlags::POST_PENDING_TRANSFER) {
            Self::ReservationPost
        } else if record.flags.contains(TransferFlags::PENDING) {
            Self::Reservation
        } else {
            Self::Payment
        }
    }
}

/// Identifies a transfer in a cluster. Its id alone is unique only on its payer's shard.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
struct TransferKey {
    id: TransferId,
    payer: AccountId,
    /// The payee if the bank pays, because the transfer is then on the payee's shard.
    payee_of_bank: Option<AccountId>,
}

impl TransferKey {
    fn of(record: &Transfer) -> Self {
        let payer = record.debit_account_id;
        let payee_of_bank = (home(payer) == Home::Everywhere).then_some(record.credit_account_id);
        Self { id: record.id, payer, payee_of_bank }
    }

    /// Returns the key of the reservation that a post or void ends. Their records have the reservation's accounts.
    fn of_reservation(record: &Transfer) -> Self {
        Self { id: record.pending_id, ..Self::of(record) }
    }
}

/// Everything that the successor lacks.
#[derive(Default)]
struct LostRecords {
    /// In the order of their timestamps.
    transfers: Vec<(LostRecordKind, Transfer)>,
    /// Lost reservations that were also voided or expired, so that nothing is left of them.
    cancelled_reservations: Vec<TransferId>,
    accounts: Vec<AccountId>,
    other_command_count: u64,
}

/// Runs `fen cluster fence --lost`.
pub(super) async fn list_lost_records(
    client: &Client,
    successor: &Client,
    feed: &str,
    json: bool,
) -> Result<Exit, Failure> {
    let lost = LostRecords::fetch(client, successor, feed).await?;
    print_result(json, &lost.to_json(), &lost.to_text())?;
    let needs_action = lost.transfers.iter().any(|(kind, _)| *kind != LostRecordKind::IncompleteCrossShard)
        || !lost.accounts.is_empty()
        || lost.other_command_count > 0;
    Ok(if needs_action { Exit::Rejected } else { Exit::Success })
}

impl LostRecords {
    async fn fetch(client: &Client, successor: &Client, feed: &str) -> Result<Self, Failure> {
        let (mut position, mut lost) = (feed.to_owned(), Self::default());
        let (mut missing, mut expired, mut seen_accounts) = (BTreeMap::new(), Vec::new(), BTreeSet::new());
        loop {
            let page = client.list_lost_records(&position).await?;
            let transfers =
                page.transfers.iter().map(records::decode_transfer).collect::<Result<Vec<_>, _>>();
            let transfers = transfers
                .map_err(|error| Failure::unreachable(format!("cannot decode a payment: {error}")))?;
            if !transfers.is_empty() {
                let ids: Vec<_> = transfers.iter().map(|transfer| transfer.id).collect();
                let found = successor.lookup_transfers(&ids).await?;
                for (transfer, found) in transfers.into_iter().zip(found) {
                    let key = TransferKey::of(&transfer);
                    if !has_transfer(successor, key, found.as_ref().map(TransferKey::of)).await? {
                        missing.insert(key, transfer);
                    }
                }
            }
            let opened = page.accounts.iter().map(|id| AccountId::new(records::u128_from_wire(Some(*id))));
            let opened = accounts_to_reopen(opened, &mut seen_accounts);
            if !opened.is_empty() {
                let found = successor.lookup_complete_accounts(&opened).await?;
                lost.accounts.extend(
                    opened.into_iter().zip(found).filter(|(_, found)| found.is_none()).map(|(id, _)| id),
                );
            }
            expired.extend(page.expired.iter().map(|id| TransferId::new(records::u128_from_wire(Some(*id)))));
            lost.other_command_count += page.others;
            if page.is_end {
                lost.classify_missing_transfers(missing, &expired);
                return Ok(lost);
            }
            position = page.position;
        }
    }

    fn classify_missing_transfers(
        &mut self,
        mut missing: BTreeMap<TransferKey, Transfer>,
        expired: &[TransferId],
    ) {
        let expired = omit_shard_split_transfers(&mut missing, expired);
        let is_void = |record: &&Transfer| record.flags.contains(TransferFlags::VOID_PENDING_TRANSFER);
        let voided = missing.values().filter(is_void).map(TransferKey::of_reservation);
        let cancelled: BTreeSet<TransferKey> = voided
            .filter(|key| missing.contains_key(key))
            .chain(expired_reservations(&missing, &expired))
            .collect();
        let remains = |record: &Transfer| {
            !cancelled.contains(&TransferKey::of(record))
                && !cancelled.contains(&TransferKey::of_reservation(record))
        };
        self.transfers = missing
            .into_values()
            .filter(remains)
            .map(|record| (LostRecordKind::from_transfer(&record), record))
            .collect();
        self.transfers.sort_by_key(|(_, record)| record.timestamp);
        self.cancelled_reservations = cancelled.into_iter().map(|key| key.id).collect();
    }

    fn transfers_of_kinds<'a>(
        &'a self,
        kinds: &'a [LostRecordKind],
    ) -> impl Iterator<Item = &'a (LostRecordKind, Transfer)> {
        self.transfers.iter().filter(|(kind, _)| kinds.contains(kind))
    }

    fn to_json(&self) -> Value {
        let list = |kinds: &[LostRecordKind]| {
            self.transfers_of_kinds(kinds)
                .map(|(kind, record)| record_json(*kind, record))
                .collect::<Vec<_>>()
        };
        json!({
            "payments": list(&[LostRecordKind::Payment, LostRecordKind::ReservationPost]),
            "reservations": list(&[LostRecordKind::Reservation]),
            "voids": list(&[LostRecordKind::ReservationVoid]),
            "ledger_postings": list(&[LostRecordKind::GeneratedPosting]),
            "incomplete": list(&[LostRecordKind::IncompleteCrossShard]),
            "cancelled_reservations": self.cancelled_reservations.iter().map(|id| id.get().to_string()).collect::<Vec<_>>(),
            "accounts": self.accounts.iter().map(|id| id.get().to_string()).collect::<Vec<_>>(),
            "other_commands": self.other_command_count,
        })
    }

    fn to_text(&self) -> String {
        let mut lines: Vec<String> =
            self.accounts.iter().map(|account| format!("account {account} was opened")).collect();
        lines.extend(self.transfers.iter().map(|(kind, record)| record_text(*kind, record)));
        let total = |kinds: &[LostRecordKind]| self.transfers_of_kinds(kinds).count() as u64;
        let payments = total(&[LostRecordKind::Payment, LostRecordKind::ReservationPost]);
        let advice = if payments > 0 { ": resubmit in this order, with the same ids and flags" } else { "" };
        lines.push(format!(
            "{} {} lost with this site{advice}",
            count(payments),
            plural(payments, "payment was", "payments were")
        ));
        let summaries = [
            (
                total(&[LostRecordKind::Reservation, LostRecordKind::ReservationVoid]),
                "reservations and voids, to resubmit with their flags and never as payments",
            ),
            (
                total(&[LostRecordKind::GeneratedPosting]),
                "ledger postings, which return when you repeat their loan, deposit or day-end command",
            ),
            (
                total(&[LostRecordKind::IncompleteCrossShard]),
                "incomplete cross-shard transfers, which never succeeded and need no action",
            ),
            (
                self.cancelled_reservations.len() as u64,
                "reservations that were voided or expired, and need no action",
            ),
            (
                self.other_command_count,
                "other commands that may be missing, such as limits, products and loan events",
            ),
        ];
        let summaries = summaries.into_iter().filter(|(number, _)| *number > 0);
        lines.extend(summaries.map(|(number, label)| format!("{label}: {}", count(number))));
        lines.join("\n") + "\n"
    }
}

/// Omits clearing accounts, which the cluster opens by itself for the shards that it has, and repetitions: every shard
/// opens its own part of a control account.
fn accounts_to_reopen(
    opened: impl IntoIterator<Item = AccountId>,
    seen: &mut BTreeSet<AccountId>,
) -> Vec<AccountId> {
    opened.into_iter().filter(|id| !is_clearing(*id) && seen.insert(*id)).collect()
}

/// Returns whether the successor has a transfer, given the one that a lookup of its id found there.
async fn has_transfer(
    successor: &Client,
    key: TransferKey,
    found: Option<TransferKey>,
) -> Result<bool, Failure> {
    if found.is_none_or(|found| found == key) {
        return Ok(found.is_some());
    }
    // A lookup returns one transfer with an id, and a search returns all.
    let search = TransferSearch { id: Bounds::only(key.id), ..TransferSearch::default() };
    let (matches, _next) = successor.search_transfers(&search, &Period::All, "").await?;
    let is_present = matches.transfers.iter().any(|transfer| TransferKey::of(transfer) == key);
    match matches.faults.first() {
        Some(error) if !is_present => {
            Err(Failure::unreachable(format!("cannot search the successor for transfer {}: {error}", key.id)))
        }
        Some(_) | None => Ok(is_present),
    }
}

/// Returns the lost reservations that expired. An expiry is reported by id alone, so each one is attributed to the
/// reservation with that id that was neither posted nor voided and had the earliest deadline.
fn expired_reservations(
    missing: &BTreeMap<TransferKey, Transfer>,
    expired: &[TransferId],
) -> Vec<TransferKey> {
    let ended: BTreeSet<TransferKey> = missing.values().map(TransferKey::of_reservation).collect();
    let mut candidates: Vec<(&TransferKey, &Transfer)> =
        missing.iter().filter(|(key, record)| !record.timeout.is_zero() && !ended.contains(*key)).collect();
    candidates.sort_by_key(|(_, record)| Reverse(record.timestamp.checked_after(record.timeout)));
    let mut latest_first: BTreeMap<TransferId, Vec<TransferKey>> = BTreeMap::new();
    for (key, _) in candidates {
        latest_first.entry(key.id).or_default().push(*key);
    }
    expired.iter().filter_map(|id| latest_first.get_mut(id)?.pop()).collect()
}

/// A shard split voids a reservation between customers that it separates, and holds the amount again under a derived id. Removes both
/// steps, and makes what ended such a hold refer to the client's reservation. Returns `expired` with the same correction.
fn omit_shard_split_transfers(
    missing: &mut BTreeMap<TransferKey, Transfer>,
    expired: &[TransferId],
) -> Vec<TransferId> {
    let is_release = |record: &Transfer| record.id == step_id(record.pending_id, Step::Release);
    let releases = missing.values().filter(|record| is_release(record));
    // A hold's id is a hash of its original's id, so the payer is not needed to find the original.
    let originals: BTreeMap<TransferId, TransferId> =
        releases.map(|release| (step_id(release.pending_id, Step::Hold), release.pending_id)).collect();
    missing.retain(|key, record| !is_release(record) && !originals.contains_key(&key.id));
    let original = |id: TransferId| originals.get(&id).copied().unwrap_or(id);
    for record in missing.values_mut() {
        record.pending_id = original(record.pending_id);
    }
    expired.iter().copied().map(original).collect()
}

fn flag_names(record: &Transfer) -> Vec<&'static str> {
    TransferFlags::NAMES
        .iter()
        .filter(|(_, flag)| record.flags.contains(*flag))
        .map(|(name, _)| *name)
        .collect()
}

fn record_json(kind: LostRecordKind, record: &Transfer) -> Value {
    json!({
        "id": record.id.get().to_string(),
        "kind": kind.name(),
        "debit_account_id": record.debit_account_id.get().to_string(),
        "credit_account_id": record.credit_account_id.get().to_string(),
        "amount": record.amount.get().to_string(),
        "ledger": record.ledger.get(),
        "code": record.code.get(),
        "flags": flag_names(record),
        "pending_id": record.pending_id.get().to_string(),
        "timeout": record.timeout.get(),
        "user_data_128": record.user_data_128.to_string(),
        "user_data_64": record.user_data_64.to_string(),
        "user_data_32": record.user_data_32,
        "timestamp": record.timestamp.get(),
    })
}

fn record_text(kind: LostRecordKind, record: &Transfer) -> String {
    let what = match kind {
        LostRecordKind::Payment => "payment".to_owned(),
        LostRecordKind::Reservation => "reservation".to_owned(),
        LostRecordKind::ReservationPost => format!("post of reservation {}", record.pending_id),
        LostRecordKind::ReservationVoid => format!("void of reservation {}", record.pending_id),
        LostRecordKind::GeneratedPosting => {
            format!("ledger posting with code {}, do not resubmit", record.code.get())
        }
        LostRecordKind::IncompleteCrossShard => "incomplete, do not resubmit".to_owned(),
    };
    let (ledger, flags) = (record.ledger.get(), flag_names(record));
    let flags = if flags.is_empty() { String::new() } else { format!("  [{}]", flags.join(", ")) };
    format!(
        "{}  {}  {} {}  account {} to account {}  {what}{flags}",
        RestorePoint::format_time(record.timestamp.get()),
        record.id,
        unsigned_money(ledger, record.amount.get()),
        currency(ledger),
        record.debit_account_id,
        record.credit_account_id
    )
}

#[cfg(test)]
mod tests {
    use super::*;
    use fen_book::clearing::clearing_account;
    use fen_book::{Code, LedgerCode, TimeoutSeconds, Timestamp};

    const PENDING: TransferFlags = TransferFlags::PENDING;
    const POST: TransferFlags = TransferFlags::POST_PENDING_TRANSFER;
    const VOID: TransferFlags = TransferFlags::VOID_PENDING_TRANSFER;

    fn sample_transfer(id: u128, flags: TransferFlags, pending_id: u128) -> Transfer {
        Transfer {
            id: TransferId::new(id),
            flags,
            pending_id: TransferId::new(pending_id),
            ..Transfer::default()
        }
    }

    /// Classifies records that were committed in this order.
    fn classify_in_commit_order(
        records: &[Transfer],
        expired: &[u128],
    ) -> (Vec<(LostRecordKind, u128)>, LostRecords) {
        let stamped = (1..).zip(records).map(|(time, record)| {
            (TransferKey::of(record), Transfer { timestamp: Timestamp::new(time), ..*record })
        });
        let mut lost = LostRecords::default();
        let expired: Vec<TransferId> = expired.iter().copied().map(TransferId::new).collect();
        lost.classify_missing_transfers(stamped.collect(), &expired);
        (lost.transfers.iter().map(|(kind, record)| (*kind, record.id.get())).collect(), lost)
    }

    #[test]
    fn only_records_that_moved_a_clients_money_are_payments() {
        let clearing = clearing_account(1, 2, LedgerCode::new(156)).unwrap();
        let records = [
            sample_transfer(1, PENDING, 0),
            sample_transfer(2, VOID, 1),
            Transfer { timeout: TimeoutSeconds::new(1), ..sample_transfer(3, PENDING, 0) },
            sample_transfer(9, PENDING, 0),
            sample_transfer(4, POST, 9),
            sample_transfer(5, VOID, 77),
            sample_transfer(6, TransferFlags::NONE, 0),
            Transfer { code: Code::new(9_200), ..sample_transfer(7, TransferFlags::NONE, 0) },
            Transfer { credit_account_id: clearing, ..sample_transfer(8, PENDING, 0) },
        ];
        let (kinds, lost) = classify_in_commit_order(&records, &[3, 78]);
        let expected = [
            (LostRecordKind::Reservation, 9),
            (LostRecordKind::ReservationPost, 4),
            (LostRecordKind::ReservationVoid, 5),
            (LostRecordKind::Payment, 6),
            (LostRecordKind::GeneratedPosting, 7),
            (LostRecordKind::IncompleteCrossShard, 8),
        ];
        assert_eq!(kinds, expected);
        let json = lost.to_json();
        assert_eq!(json["cancelled_reservations"], json!(["1", "3"]));
        assert_eq!(json["payments"].as_array().unwrap().len(), 2);
        assert_eq!(json["payments"][0]["flags"], json!(["post_pending_transfer"]));
        assert!(lost.to_text().contains("2 payments were lost"));
    }

    #[test]
    fn a_void_an_expiry_or_a_split_affects_only_its_own_payers_reservation() {
        let step = |step| step_id(TransferId::new(1), step).get();
        let paid_by = |payer, id, flags, pending_id| Transfer {
            debit_account_id: AccountId::new(payer),
            ..sample_transfer(id, flags, pending_id)
        };
        let timed = |payer, seconds| Transfer {
            timeout: TimeoutSeconds::new(seconds),
            ..paid_by(payer, 1, PENDING, 0)
        };
        let records = [
            // Carried over by a split, and then posted.
            timed(11, 1),
            paid_by(11, step(Step::Release), VOID, 1),
            paid_by(11, step(Step::Hold), PENDING, 0),
            paid_by(11, 2, POST, step(Step::Hold)),
            // Voided.
            timed(12, 1),
            paid_by(12, 2, VOID, 1),
            // Open, expired, open without a timeout, and a payment.
            timed(13, 60),
            timed(14, 2),
            timed(15, 0),
            paid_by(16, 1, TransferFlags::NONE, 0),
            // The void of a reservation that the successor has.
            paid_by(17, 2, VOID, 1),
        ];
        let (_, lost) = classify_in_commit_order(&records, &[1]);
        let listed: Vec<_> =
            lost.transfers.iter().map(|(kind, record)| (*kind, record.debit_account_id.get())).collect();
        let expected = [
            (LostRecordKind::Reservation, 11),
            (LostRecordKind::ReservationPost, 11),
            (LostRecordKind::Reservation, 13),
            (LostRecordKind::Reservation, 15),
            (LostRecordKind::Payment, 16),
            (LostRecordKind::ReservationVoid, 17),
        ];
        assert_eq!(listed, expected);
        assert_eq!(lost.cancelled_reservations, [TransferId::new(1); 2]);
    }

    #[test]
    fn accounts_are_listed_once_and_clearing_accounts_never() {
        let (customer, seen) = (AccountId::new(1_001), &mut BTreeSet::new());
        let clearing = clearing_account(1, 3, LedgerCode::new(156)).unwrap();
        assert_eq!(accounts_to_reopen([clearing, customer, customer], seen), [customer]);
        assert_eq!(accounts_to_reopen([customer, clearing], seen), []);
    }

    #[test]
    fn a_reservation_that_a_split_moved_is_not_cancelled() {
        let step = |step| step_id(TransferId::new(1), step).get();
        let records = [
            sample_transfer(1, PENDING, 0),
            sample_transfer(step(Step::Release), VOID, 1),
            sample_transfer(step(Step::Hold), PENDING, 0),
            sample_transfer(2, POST, step(Step::Hold)),
        ];
        let (kinds, lost) = classify_in_commit_order(&records, &[]);
        assert_eq!(kinds, [(LostRecordKind::Reservation, 1), (LostRecordKind::ReservationPost, 2)]);
        assert_eq!(lost.transfers[1].1.pending_id, TransferId::new(1));
    }
}
