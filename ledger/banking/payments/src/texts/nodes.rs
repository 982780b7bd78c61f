//! Texts replicated to every node of a cluster, so that a statement includes them wherever it is requested.
//!
//! Nodes store opaque bytes under a file's key. The bytes are the two files of its store concatenated,
//! followed by the length of the first. They are read in pages.

use super::node_part::RemoteRemittanceRange;
use super::store::{ByteSource, FileRemittanceStore};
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

/// Erases the texts of a file, or of one of its payments, on all nodes. Returns the unreachable nodes and
/// whether any texts existed.
pub(crate) fn erase_texts_on_nodes(
    nodes: &Arc<dyn RemittanceNodes>,
    file_ids: FileIds,
    payment: Option<u128>,
) -> Result<(Vec<String>, bool), LedgerError> {
    let exists = nodes.read(file_ids.key(), 0, 0)?.1 > 0;
    let Some(payment) = payment else { return Ok((nodes.erase(file_ids.key(), None)?, exists)) };
    let spans =
        open_remote_text_store(nodes, file_ids).map(|store| store.text_byte_ranges(payment)).transpose();
    let (spans, mut missing) = (spans.map_err(LedgerError::ReadTexts)?.unwrap_or_default(), Vec::new());
    for span in &spans {
        missing.extend(nodes.erase(file_ids.key(), Some(*span))?);
    }
    missing.sort_unstable();
    missing.dedup();
    Ok((missing, !spans.is_empty()))
}

/// Opens a file's store from the copy on the nodes.
pub(super) fn open_remote_text_store(
    nodes: &Arc<dyn RemittanceNodes>,
    file_ids: FileIds,
) -> Option<FileRemittanceStore> {
    let file_key = file_ids.key();
    let (_, size) = nodes.read(file_key, 0, 0).ok()?;
    let (tail, _) = nodes.read(file_key, size.checked_sub(8)?, 8).ok()?;
    let length = u64::from_le_bytes(tail.try_into().ok()?);
    let part = |start_offset, end_offset| RemoteRemittanceRange {
        nodes: Arc::clone(nodes),
        file_key,
        start_offset,
        end_offset,
        page_cache: RefCell::default(),
    };
    let parts = [part(0, length), part(length, size - 8)];
    if length > size - 8 {
        None
    } else {
        FileRemittanceStore::new(parts.map(ByteSource::ClusterNodes), file_ids).ok()
    }
}
