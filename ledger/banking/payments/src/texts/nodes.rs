//! Texts replicated to every node of a cluster, so that a statement includes them wherever it is requested.
//!
//! Nodes store opaque bytes under a file's key. The bytes are the two files of its store concatenated,
//! followed by the length of the first. They are read in pages.

use super::node_part::{RemoteRemittanceRange, texts_unavailable_error};
use super::store::{ByteSource, ErasedPayment, FileRemittanceStore};
use super::{FILE_NAMES, HAS_LOANS_MARKER_FILE};
use crate::encrypted;
use crate::ids::FileIds;
use crate::ledger::LedgerError;
use fen_connection::{RemittanceNodes, RemittanceUploadChunk};
use std::cell::RefCell;
use std::fs;
use std::io::{self, BufReader, Read};
use std::path::Path;
use std::sync::Arc;

/// The maximum size of an uploaded chunk.
const CHUNK_BYTES: usize = 256 << 10;

/// A marker file which records that all nodes have the texts of this directory.
const REPLICATED_MARKER: &str = "texts.shared";

/// Uploads a file's texts to all nodes, unless already done. Returns the nodes that failed to store them.
pub(crate) fn replicate_texts(
    directory: &Path,
    payment_file_key: u128,
    nodes: &dyn RemittanceNodes,
) -> io::Result<Result<Vec<String>, LedgerError>> {
    let [texts, index] = FILE_NAMES.map(|name| directory.join(name));
    if directory.join(REPLICATED_MARKER).exists() || !texts.exists() || !index.exists() {
        return Ok(Ok(Vec::new()));
    }
    let [texts, index] = [encrypted::open(&texts)?, encrypted::open(&index)?];
    let (length, index_length) = (texts.size(), index.size());
    let tail = length.to_le_bytes();
    let mut bytes =
        BufReader::with_capacity(CHUNK_BYTES, texts.reader_at(0).chain(index.reader_at(0)).chain(&tail[..]));
    let total_bytes = length + index_length + 8;
    let (mut offset, mut missing) = (0, Vec::new());
    while offset < total_bytes {
        let mut content = Vec::with_capacity(CHUNK_BYTES);
        bytes.by_ref().take(CHUNK_BYTES as u64).read_to_end(&mut content)?;
        if content.is_empty() {
            return Err(io::Error::other("the file's texts were truncated during upload"));
        }
        let next = offset + content.len() as u64;
        let is_loan_file = directory.join(HAS_LOANS_MARKER_FILE).exists();
        match nodes.store(RemittanceUploadChunk {
            payment_file_key,
            is_loan_file,
            offset,
            content,
            total_bytes,
        }) {
            Ok(failed_nodes) => missing = failed_nodes,
            Err(error) => return Ok(Err(error.into())),
        }
        offset = next;
    }
    if missing.is_empty() {
        fs::write(directory.join(REPLICATED_MARKER), b"")?;
    }
    Ok(Ok(missing))
}

/// Erases the texts of a file, or of one of its payments, on all nodes. Returns the nodes on which the
/// erasure is not confirmed, and whether any texts existed.
///
/// # Errors
/// Returns an error if no node is reachable.
pub fn erase_texts_on_nodes(
    nodes: &Arc<dyn RemittanceNodes>,
    file_ids: FileIds,
    payment: Option<ErasedPayment>,
) -> Result<(Vec<String>, bool), LedgerError> {
    let (size, unconfirmed_nodes) = nodes.size_for_erasure(file_ids.key())?;
    let Some(payment) = payment else { return Ok((nodes.erase(file_ids.key(), None)?, size > 0)) };
    if size == 0 {
        return Ok((unconfirmed_nodes, false));
    }
    let store = open_remote_text_store(nodes, file_ids)?;
    let spans = store.ok_or_else(texts_unavailable_error).and_then(|store| store.text_byte_ranges(payment));
    let (spans, mut missing) = (spans.map_err(LedgerError::ReadTexts)?, Vec::new());
    for span in &spans {
        missing.extend(nodes.erase(file_ids.key(), Some(*span))?);
    }
    missing.sort_unstable();
    missing.dedup();
    Ok((missing, !spans.is_empty()))
}

/// Opens a file's store from the copy on the nodes. Returns `None` if they have none.
pub(super) fn open_remote_text_store(
    nodes: &Arc<dyn RemittanceNodes>,
    file_ids: FileIds,
) -> Result<Option<FileRemittanceStore>, LedgerError> {
    let file_key = file_ids.key();
    let (_, size) = nodes.read(file_key, 0, 0)?;
    let Some(tail_offset) = size.checked_sub(8) else { return Ok(None) };
    let (tail, _) = nodes.read(file_key, tail_offset, 8)?;
    let length = <[u8; 8]>::try_from(tail).ok().map(u64::from_le_bytes);
    let Some(length) = length.filter(|length| *length <= tail_offset) else {
        return Err(LedgerError::ReadTexts(io::Error::other("the nodes' copy of the texts is incomplete")));
    };
    let part = |start_offset, end_offset| RemoteRemittanceRange {
        nodes: Arc::clone(nodes),
        file_key,
        start_offset,
        end_offset,
        page_cache: RefCell::default(),
    };
    let parts = [part(0, length), part(length, tail_offset)].map(ByteSource::ClusterNodes);
    FileRemittanceStore::new(parts, file_ids).map(Some).map_err(LedgerError::ReadTexts)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::file_store::FileStore;
    use crate::item::{FileElement, PaymentFileFormat, PaymentItem};
    use crate::texts::{RecordWriter, build_text_index};
    use fen_book::payment_files::BatchAcceptanceMode;
    use fen_connection::ConnectionError;
    use std::sync::Mutex;
    use std::sync::atomic::{AtomicUsize, Ordering};

    /// Nodes that store one file's texts and fail one read.
    #[derive(Default, Debug)]
    struct FlakyNodes {
        bytes: Mutex<Vec<u8>>,
        read_count: AtomicUsize,
        failing_read: usize,
        /// Whether the failing read reports no texts, as a node does whose peers do not respond.
        is_failure_silent: bool,
    }

    impl RemittanceNodes for FlakyNodes {
        fn store(&self, chunk: RemittanceUploadChunk) -> Result<Vec<String>, ConnectionError> {
            self.bytes.lock().unwrap().extend(chunk.content);
            Ok(Vec::new())
        }

        fn read(&self, _key: u128, offset: u64, length: u64) -> Result<(Vec<u8>, u64), ConnectionError> {
            if self.read_count.fetch_add(1, Ordering::Relaxed) == self.failing_read {
                if self.is_failure_silent {
                    return Ok((Vec::new(), 0));
                }
                return Err(ConnectionError::Unreachable("the request timed out".to_owned()));
            }
            let bytes = self.bytes.lock().unwrap();
            let [start, end] = [offset, offset + length].map(|position| usize::try_from(position).unwrap());
            Ok((bytes[start..end].to_vec(), bytes.len() as u64))
        }

        fn list_file_keys(&self, _loans_only: bool) -> Result<Vec<u128>, ConnectionError> {
            Ok(Vec::new())
        }

        fn size_for_erasure(&self, key: u128) -> Result<(u64, Vec<String>), ConnectionError> {
            let (_, size) = self.read(key, 0, 0)?;
            Ok((size, if size == 0 { vec!["node 2".to_owned()] } else { Vec::new() }))
        }

        fn list_file_keys_for_erasure(&self) -> Result<(Vec<u128>, Vec<String>), ConnectionError> {
            Ok((Vec::new(), vec!["node 2".to_owned()]))
        }

        fn erase(&self, _key: u128, _range: Option<(u64, u64)>) -> Result<Vec<String>, ConnectionError> {
            Ok(Vec::new())
        }
    }

    #[test]
    fn erasure_of_a_payment_reports_every_failed_read() {
        let file_ids = FileIds::new("party", "M");
        let item = PaymentItem { end_to_end_id: "E".to_owned(), ..PaymentItem::default() };
        for (failing_read, is_failure_silent) in (0..10).flat_map(|read| [(read, false), (read, true)]) {
            let directory = tempfile::tempdir().unwrap();
            let mut writer =
                RecordWriter::new(fs::File::create(directory.path().join(FILE_NAMES[0])).unwrap());
            writer.append(&FileElement::Item(item.clone()), PaymentFileFormat::CreditTransfer(9)).unwrap();
            writer.finish().unwrap();
            build_text_index(directory.path(), file_ids, BatchAcceptanceMode::Items).unwrap();
            let flaky = Arc::new(FlakyNodes { failing_read, is_failure_silent, ..FlakyNodes::default() });
            let nodes: Arc<dyn RemittanceNodes> = flaky.clone();
            replicate_texts(directory.path(), file_ids.key(), &*nodes).unwrap().unwrap();
            let result =
                erase_texts_on_nodes(&nodes, file_ids, Some(ErasedPayment::item(file_ids.item_id(&item, 0))));
            let has_failed = flaky.read_count.load(Ordering::Relaxed) > failing_read;
            let expected = if is_failure_silent && failing_read == 0 {
                Some((vec!["node 2".to_owned()], false))
            } else {
                (!has_failed).then_some((Vec::new(), true))
            };
            assert_eq!(result.ok(), expected, "read {failing_read}, silent: {is_failure_silent}");
        }
    }

    #[test]
    fn erasure_of_an_instruction_reports_nodes_that_did_not_list_their_texts() {
        let directory = tempfile::tempdir().unwrap();
        let nodes: Arc<dyn RemittanceNodes> = Arc::new(FlakyNodes::default());
        let erased = FileStore::new(directory.path()).erase_instruction("RENT", false, Some(&nodes));
        assert_eq!(erased.unwrap(), (vec!["node 2".to_owned()], false));
    }
}
