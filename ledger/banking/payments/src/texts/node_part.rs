//! Reads a part of a file's texts from the nodes of a cluster.

use fen_connection::RemittanceNodes;
use std::cell::RefCell;
use std::collections::HashMap;
use std::io;
use std::sync::Arc;

/// The size of one read. `CACHED_PAGES_MAX` such pages are cached.
const PAGE_BYTES: usize = 64 << 10;
const CACHED_PAGES_MAX: usize = 32;

/// Returns the error for texts that an earlier read found and a later one does not.
pub(super) fn texts_unavailable_error() -> io::Error {
    io::Error::other("the texts were erased meanwhile, or the nodes that have them stopped responding")
}

/// A byte range of a file's data on the nodes.
#[derive(Debug)]
pub(super) struct RemoteRemittanceRange {
    pub(super) nodes: Arc<dyn RemittanceNodes>,
    pub(super) file_key: u128,
    pub(super) start_offset: u64,
    pub(super) end_offset: u64,
    pub(super) page_cache: RefCell<HashMap<u64, Vec<u8>>>,
}

impl RemoteRemittanceRange {
    pub(super) fn size(&self) -> u64 {
        self.end_offset - self.start_offset
    }

    pub(super) fn read_at(&self, buffer: &mut [u8], offset: u64) -> io::Result<usize> {
        let (number, page_offset) = (offset / PAGE_BYTES as u64, offset % PAGE_BYTES as u64);
        let cached = self.page_cache.borrow_mut().remove(&number);
        let page = match cached {
            Some(page) => page,
            None => self.fetch_page(number)?,
        };
        let rest = page.get(usize::try_from(page_offset).unwrap_or(usize::MAX)..).unwrap_or_default();
        let size = rest.len().min(buffer.len());
        buffer[..size].copy_from_slice(&rest[..size]);
        let mut pages = self.page_cache.borrow_mut();
        if pages.len() >= CACHED_PAGES_MAX {
            pages.clear();
        }
        pages.insert(number, page);
        Ok(size)
    }

    fn fetch_page(&self, number: u64) -> io::Result<Vec<u8>> {
        let from = self.start_offset + number * PAGE_BYTES as u64;
        let length = self.end_offset.saturating_sub(from).min(PAGE_BYTES as u64);
        if length == 0 {
            return Ok(Vec::new());
        }
        let (page, _) = self.nodes.read(self.file_key, from, length).map_err(io::Error::other)?;
        // An empty page would read as the end of the texts, and an erasure would then find nothing to erase.
        if page.is_empty() { Err(texts_unavailable_error()) } else { Ok(page) }
    }
}
