//! Encrypts a description that names its payee under the payee's key, before the payer's key encrypts the result.
//!
//! A description that is logged with its transfer has no key of its own, and its ciphertext stays in the log. With both
//! keys, erasing either customer makes every copy of it unreadable.
//!
//! **Limits.** A text is compared with the details that the payee has at the time, and only if their shard is up. The
//! erasure removes any other text that names them (`texts.rs`), but the log keeps that one under the payer's key.

use super::protocol::{CustomerLeaderRequest, PlainDescription};
use super::require_shard_of_slot;
use crate::NodeContext;
use data_encoding::BASE64;
use fen_base::error::ServeError;
use fen_customers::{CustomerDetails, DetailField, EntryKind, SealedEntry};
use fen_raft::GroupId;
use fen_shard::customer_records::{CustomerRecordId, slot_of_customer};
use std::collections::BTreeMap;
use std::sync::Arc;
use tokio::time::Instant;

/// Precedes the payee's number and the inner ciphertext in a shard's reply. No stored text has this character.
const SEALED_PREFIX: char = '\u{1}';

/// Returns the record of a description, whose text is ciphertext if it has a payee.
pub(super) fn description_record(description: &PlainDescription) -> CustomerDetails {
    let record = CustomerDetails::default().with(DetailField::OtherName, &description.text);
    match description.sealed_for_payee {
        Some(payee) => record.with(DetailField::IdentityNumber, &payee.to_string()),
        None => record,
    }
}

/// Returns the payee whose key encrypts a record's text.
pub(super) fn payee_of(record: &CustomerDetails) -> Option<u64> {
    record.get(DetailField::IdentityNumber).parse().ok()
}

/// Returns a record's text, in the form that [`NodeContext::open_for_payees`] takes.
pub(super) fn stored_text(record: &CustomerDetails) -> String {
    let text = record.get(DetailField::OtherName);
    payee_of(record).map_or_else(|| text.to_owned(), |payee| format!("{SEALED_PREFIX}{payee} {text}"))
}

impl NodeContext {
    /// Encrypts those descriptions that name their payees. `payees` has one entry for each.
    pub(super) async fn seal_for_payees(
        &self,
        descriptions: &mut [PlainDescription],
        payees: &[Option<u64>],
        deadline: Instant,
    ) -> Result<(), ServeError> {
        let texts = descriptions.iter().zip(payees).map(|(description, payee)| {
            Some((payee.filter(|payee| *payee != description.customer)?, description.text.clone()))
        });
        for (index, sealed) in self.apply_payee_keys(texts.collect(), true, deadline).await? {
            (descriptions[index].text, descriptions[index].sealed_for_payee) = (sealed, payees[index]);
        }
        Ok(())
    }

    /// Decrypts the texts that are under their payees' keys. One whose payee is erased or unavailable becomes `None`.
    pub(super) async fn open_for_payees(
        &self,
        texts: &mut [Option<String>],
        deadline: Instant,
    ) -> Result<(), ServeError> {
        let sealed = texts.iter_mut().map(|text| {
            let text = text.take_if(|text| text.starts_with(SEALED_PREFIX))?;
            let (payee, ciphertext) = text.strip_prefix(SEALED_PREFIX)?.split_once(' ')?;
            Some((payee.parse().ok()?, ciphertext.to_owned()))
        });
        for (index, text) in self.apply_payee_keys(sealed.collect(), false, deadline).await? {
            texts[index] = Some(text);
        }
        Ok(())
    }

    /// Sends texts to the shards of their payees that are up, and returns the results by index.
    async fn apply_payee_keys(
        &self,
        texts: Vec<Option<(u64, String)>>,
        seals: bool,
        deadline: Instant,
    ) -> Result<Vec<(usize, String)>, ServeError> {
        let (directory, mut results) = (self.shard_router.directory(), Vec::new());
        let mut by_shard = BTreeMap::<GroupId, (Vec<usize>, Vec<(u64, String)>)>::new();
        for (index, text) in texts.into_iter().enumerate().filter_map(|(index, text)| Some((index, text?))) {
            by_shard
                .entry(require_shard_of_slot(&directory, slot_of_customer(text.0))?)
                .or_default()
                .extend([(index, text)]);
        }
        for (group, (indexes, texts)) in by_shard {
            let request = CustomerLeaderRequest::ApplyPayeeKeys { texts, seals };
            let converted: Vec<Option<String>> = tokio::select! {
                biased;
                converted = self.request_customer_shard(group, &request, deadline) => converted?,
                () = self.shard_router.wait_until_shard_is_down(group) => continue,
            };
            results
                .extend(indexes.into_iter().zip(converted).filter_map(|(index, text)| Some((index, text?))));
        }
        Ok(results)
    }

    /// Serves a `CustomerLeaderRequest::ApplyPayeeKeys`.
    pub(super) async fn apply_payee_keys_on_replica(
        &self,
        group: GroupId,
        texts: Vec<(u64, String)>,
        seals: bool,
    ) -> Result<Vec<Option<String>>, ServeError> {
        // A payment should not wait for a consensus round, but a read must see every erasure.
        let view = if seals {
            self.local_customer_details(group)?
        } else {
            Arc::new(self.read_records_as_leader(group).await?)
        };
        let ids: Vec<_> =
            texts.iter().map(|(payee, _)| CustomerRecordId::for_customer_details(*payee)).collect();
        if !ids.iter().all(|id| view.serves_slot(id.slot())) {
            return Err(ServeError::Busy);
        }
        let payees = self.encrypted_entries_with_keys(group, &view.records, &ids).await?;
        let convert = |(id, (payee, text)): (&CustomerRecordId, (u64, String))| {
            let (entry, subject) = (payees.get(id)?, (EntryKind::Payment, payee));
            if seals {
                entry.clone().open().ok().filter(|details| details.is_named_in(&text))?;
                let record = CustomerDetails::default().with(DetailField::Name, &text);
                Some(BASE64.encode(SealedEntry::seal(subject, 0, Some(entry.key()), &record).ok()?.content()))
            } else {
                let sealed =
                    SealedEntry::from_parts(subject, 0, entry.key(), BASE64.decode(text.as_bytes()).ok()?);
                Some(sealed.open().ok()?.get(DetailField::Name).to_owned())
            }
        };
        Ok(ids.iter().zip(texts).map(convert).collect())
    }
}
