//! Finds the payments of earlier files that are not stored locally, by querying the ledger for their ids.

use super::{DuplicateMatch, FileOverlap, ItemReader, MatchConfidence, PaymentDate, match_confidence};
use crate::file_store::FileInspection;
use crate::ids::FileIds;
use crate::item::{ItemOperation, PaymentItem};
use crate::item_hash::hash_id;
use crate::ledger::PaymentLedger;
use crate::run::RunError;
use fen_book::payment_files::BatchEntry;

/// Number of ids per ledger query.
const LOOKUP_BATCH_SIZE: usize = 4_096;

/// Queries the ledger for the items not matched locally, under the ids they would have in remote files.
pub(super) fn find_in_remote_files(
    ledger: &dyn PaymentLedger,
    files: &[BatchEntry],
    overlaps: &mut [FileOverlap],
    inspected: &FileInspection,
    mut items: ItemReader<'_>,
    found: &[DuplicateMatch],
) -> Result<Vec<DuplicateMatch>, RunError> {
    let is_new = |(position, _): &(u64, PaymentItem)| {
        found.binary_search_by_key(position, |duplicate| duplicate.position).is_err()
    };
    let mut remote_matches = Vec::new();
    loop {
        let mut batch = items.read_items(LOOKUP_BATCH_SIZE)?;
        if batch.is_empty() {
            return Ok(remote_matches);
        }
        batch.retain(is_new);
        let newest_first = files.iter().zip(&mut *overlaps).enumerate().rev();
        for (file_index, (entry, overlap)) in newest_first.filter(|(_, (_, overlap))| overlap.is_remote) {
            let before = remote_matches.len();
            for (confidence, duplicate) in find_in_ledger(ledger, entry, inspected, &batch)? {
                overlap.record_match(
                    confidence,
                    DuplicateMatch { earlier_file_index: file_index, ..duplicate },
                    &mut remote_matches,
                );
            }
            let certain: Vec<u64> =
                remote_matches[before..].iter().map(|duplicate| duplicate.position).collect();
            batch.retain(|(position, _)| !certain.contains(position));
        }
    }
}

/// Queries the ledger for items under the ids that they would have in a remote file.
fn find_in_ledger(
    ledger: &dyn PaymentLedger,
    entry: &BatchEntry,
    inspected: &FileInspection,
    items: &[(u64, PaymentItem)],
) -> Result<Vec<(MatchConfidence, DuplicateMatch)>, RunError> {
    let last = entry.next_on.max(entry.file.first_on).get();
    // The ledger does not record the date specified by an item of the earlier file, but none is later than
    // that file's last date.
    let confidence = |item: &PaymentItem, has_same_amount| {
        let specified = item.execution_date.map(fen_terms::Day::number);
        let date = PaymentDate::new(specified, inspected.registry_record.first_on.get());
        let earlier = PaymentDate { day: last, is_specified: true };
        match_confidence(PaymentDate { day: date.day.max(last), ..date }, earlier, has_same_amount)
    };
    let mut candidates: Vec<&(u64, PaymentItem)> =
        items.iter().filter(|(_, item)| confidence(item, true).is_some()).collect();
    let (file_ids, mut found) = (FileIds::from_key(entry.file.key), Vec::new());
    // Among items that share an id, the first uses the plain id and the others add a discriminator.
    for is_first in [true, false] {
        let id = |(position, item): &&(u64, PaymentItem)| {
            let discriminator = item.disambiguator.clone().filter(|_| !is_first);
            file_ids.item_id(&PaymentItem { disambiguator: discriminator, ..item.clone() }, *position)
        };
        if candidates.is_empty() {
            break;
        }
        let transfers = ledger.transfers(&candidates.iter().map(id).collect::<Vec<u128>>())?;
        let mut others = Vec::new();
        for (candidate, transfer) in candidates.into_iter().zip(transfers) {
            let (position, item) = candidate;
            let Some(transfer) = transfer else {
                // The first item with this id may have been rejected or omitted.
                let is_contended = item.id_in_file().is_some_and(|name| {
                    inspected.validation_summary.repeated_id_hashes.contains(&hash_id(name))
                });
                others.extend((is_contended && item.disambiguator.is_some()).then_some(candidate));
                continue;
            };
            // A loan event is posted in parts, which differ from the item's amount.
            let is_plain = item.operation == ItemOperation::Transfer;
            if is_plain && transfer.credit_account_id.get() != item.credit_account_id {
                others.extend(item.disambiguator.is_some().then_some(candidate));
                continue;
            }
            let is_amount_changed = is_plain && transfer.amount.get() != item.amount;
            let earlier_amount = transfer.amount.get();
            let duplicate = DuplicateMatch {
                position: *position,
                is_amount_changed,
                earlier_file_index: 0,
                is_paid: true,
                earlier_amount,
                has_explicit_id: item.id_in_file().is_some(),
            };
            let is_identified = !is_amount_changed || item.id_in_file().is_some();
            found.extend(
                confidence(item, !is_amount_changed)
                    .filter(|_| is_identified)
                    .map(|confidence| (confidence, duplicate)),
            );
        }
        candidates = others;
    }
    Ok(found)
}
