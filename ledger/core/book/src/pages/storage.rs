//! Reads evicted pages back from the last durable checkpoint, through a cache of fixed size.
//!
//! **Invariant.** A read returns the bytes that the book itself wrote, or does not return. A failed read is
//! recorded and unwinds the stack, so that it can never become a status or a missing record.

use super::PAGE_BYTES;
use std::collections::{BTreeMap, VecDeque};
use std::panic::{RefUnwindSafe, resume_unwind};
use std::sync::{Arc, Mutex, OnceLock, PoisonError};

/// The number of cached pages: 16 MiB.
const CACHED_PAGES_MAX: usize = 256;

/// The error of a [`PageSource`]. Its concrete type belongs to the storage layer, which the book does not know.
pub type PageSourceError = Box<dyn std::error::Error + Send + Sync>;

/// The pages of one durable checkpoint. They must not change for as long as the value exists.
pub trait PageSource: Send + Sync + RefUnwindSafe {
    /// Reads and verifies a page. Returns `None` if the checkpoint has no such page.
    ///
    /// # Errors
    /// Returns an error if the page is corrupt or cannot be read.
    fn read(&self, table: u16, page: u32) -> Result<Option<Vec<u8>>, PageSourceError>;

    /// Returns the first half of a page's SHA-256, if it is known without reading the page.
    fn hash(&self, table: u16, page: u32) -> Option<[u8; 16]>;
}

/// The bytes of a page, shared with the cache.
pub(crate) type SharedPage = Arc<Vec<u8>>;

#[derive(Default)]
struct PageCache {
    pages: BTreeMap<(u16, u32), SharedPage>,
    /// The keys of `pages`, oldest first.
    eviction_order: VecDeque<(u16, u32)>,
}

/// A [`PageSource`] with its cache.
pub(crate) struct CachedPageSource {
    pub(crate) source: Arc<dyn PageSource>,
    cache: Mutex<PageCache>,
    failure: OnceLock<String>,
}

impl CachedPageSource {
    pub(crate) fn new(source: Arc<dyn PageSource>) -> Self {
        Self { source, cache: Mutex::default(), failure: OnceLock::new() }
    }

    /// Returns the first read error.
    pub(crate) fn first_read_error(&self) -> Option<&str> {
        self.failure.get().map(String::as_str)
    }

    /// Reads a page without caching it.
    pub(crate) fn read(&self, table: u16, page: u32) -> Vec<u8> {
        let reason = match self.source.read(table, page) {
            Ok(Some(bytes)) if bytes.len() == PAGE_BYTES => return bytes,
            Ok(Some(_) | None) => format!("page {page} of table {table} is missing from the checkpoint"),
            Err(error) => error.to_string(),
        };
        let message = format!("cannot read retired records: {reason}");
        self.failure.get_or_init(|| message.clone());
        resume_unwind(Box::new(message))
    }

    /// Reads a page through the cache.
    pub(crate) fn read_cached(&self, table: u16, page: u32) -> SharedPage {
        let lock = || self.cache.lock().unwrap_or_else(PoisonError::into_inner);
        let found = lock().pages.get(&(table, page)).cloned();
        found.unwrap_or_else(|| {
            let bytes = Arc::new(self.read(table, page));
            let mut cache = lock();
            if cache.pages.insert((table, page), Arc::clone(&bytes)).is_none() {
                cache.eviction_order.push_back((table, page));
            }
            if cache.eviction_order.len() > CACHED_PAGES_MAX
                && let Some(oldest) = cache.eviction_order.pop_front()
            {
                cache.pages.remove(&oldest);
            }
            bytes
        })
    }
}
