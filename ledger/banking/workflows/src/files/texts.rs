//! The remittance texts of payment files: their replication to the nodes, their erasure, and their form on a statement.

use super::{FileProgressEvent, PaymentFiles, PaymentFilesError};
use fen_book::payment_files::BatchEntry;
use fen_payments::file_store::erase_texts_on_all_nodes;
use fen_payments::item::PaymentItem;
use fen_payments::texts::{RemittanceInfo, RemittanceStore};

/// The result of erasing remittance texts.
#[derive(Clone, Default, PartialEq, Eq, Debug)]
pub struct EraseRemittanceTextsResult {
    /// Whether there were any remittance texts to erase.
    pub had_texts: bool,
    /// The nodes that still have the texts, each with the reason.
    pub unerased_nodes: Vec<String>,
}

impl PaymentFiles<'_> {
    /// Returns the store of remittance texts, covering local files and those on the nodes.
    pub fn remittance_store(&self) -> RemittanceStore {
        self.store.payer_texts().with_nodes(self.remittance_nodes.clone())
    }

    /// Replicates a local file's remittance texts to all cluster nodes that lack them, and returns the nodes
    /// that failed. Payments do not depend on this.
    ///
    /// # Errors
    /// Returns an error if the file is not stored locally or no node is reachable.
    pub fn replicate_texts(&self, entry: &BatchEntry) -> Result<Vec<String>, PaymentFilesError> {
        let Some(nodes) = &self.remittance_nodes else { return Ok(Vec::new()) };
        Ok(self.store.open_entry(entry)?.replicate_remittance_texts(&**nodes)?)
    }

    pub(super) fn report_replication_failures(&self, result: Result<Vec<String>, impl ToString>) {
        let missing = result.map_or_else(|error| error.to_string(), |missing| missing.join("; "));
        if !missing.is_empty() {
            self.report_progress(FileProgressEvent::NotReplicated(&missing));
        }
    }

    /// Erases the remittance texts of a finished file, locally and on all nodes: those of one payment, by
    /// end-to-end id, or all of them.
    ///
    /// # Errors
    /// Returns an error if the file is stored neither locally nor on the nodes, or the disk fails.
    pub fn erase_remittance_texts(
        &self,
        entry: &BatchEntry,
        payment: Option<&str>,
    ) -> Result<EraseRemittanceTextsResult, PaymentFilesError> {
        let item = payment.map(|id| PaymentItem { end_to_end_id: id.to_owned(), ..PaymentItem::default() });
        let erased_locally = match self.store.open_entry(entry) {
            Ok(stored) => stored.erase_remittance_texts(item.as_ref())?,
            Err(error) if self.remittance_nodes.is_none() => return Err(error.into()),
            Err(_not_local) => false,
        };
        let Some(nodes) = &self.remittance_nodes else {
            return Ok(EraseRemittanceTextsResult { had_texts: erased_locally, unerased_nodes: Vec::new() });
        };
        let (unerased_nodes, erased_on_nodes) = erase_texts_on_all_nodes(nodes, entry, item.as_ref())?;
        Ok(EraseRemittanceTextsResult { had_texts: erased_locally || erased_on_nodes, unerased_nodes })
    }
}

/// Maximum length of a displayed payment narrative.
const NARRATIVE_CHARACTERS_MAX: usize = 60;

/// Replaces line breaks and other control characters with a space, so that adjacent words stay separate.
pub fn to_single_line(text: &str) -> String {
    text.split(|ch: char| ch.is_control() || ch == ' ')
        .filter(|word| !word.is_empty())
        .collect::<Vec<_>>()
        .join(" ")
}

/// Returns the counterparty and purpose as the payer wrote them, from the point of view of the credited or
/// the debited account.
pub fn payment_narrative(written: Option<RemittanceInfo>, is_credit: bool) -> Option<String> {
    let texts = written?.payer_texts;
    let counterparty = if is_credit { texts.debtor.name } else { texts.creditor.name };
    let parts = [counterparty, texts.remittance.join(" "), texts.reference].into_iter();
    let all = parts.filter(|part| !part.is_empty()).collect::<Vec<_>>().join(": ");
    let all = to_single_line(&all);
    let truncated: String = all.chars().take(NARRATIVE_CHARACTERS_MAX).collect();
    Some(if truncated.len() < all.len() { truncated + "..." } else { truncated })
        .filter(|reason| !reason.is_empty())
}
