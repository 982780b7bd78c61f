//! Gives the book access to its retired records: inactive records that were evicted from memory and remain in the pages
//! of a checkpoint. See [`fen_book::retirement`].

use fen_book::retirement::{PageSource, PageSourceError};
use fen_store::checkpoint::{CorruptionMarker, Generation, PAGE_BYTES, PageId};
use std::panic::AssertUnwindSafe;
use std::sync::Arc;

/// A checkpoint as a source of pages. Both fields are immutable, so a panic cannot leave them inconsistent.
struct CheckpointPageSource {
    generation: AssertUnwindSafe<Arc<Generation>>,
    corruption_marker: AssertUnwindSafe<CorruptionMarker>,
}

/// Returns a source that keeps the checkpoint's pages from being overwritten for as long as it exists.
pub(crate) fn page_source(
    generation: Arc<Generation>,
    corruption_marker: &CorruptionMarker,
) -> Arc<dyn PageSource> {
    let (generation, corruption_marker) =
        (AssertUnwindSafe(generation), AssertUnwindSafe(corruption_marker.clone()));
    Arc::new(CheckpointPageSource { generation, corruption_marker })
}

impl PageSource for CheckpointPageSource {
    fn read(&self, table: u16, page: u32) -> Result<Option<Vec<u8>>, PageSourceError> {
        let mut bytes = vec![0; PAGE_BYTES];
        match self.generation.read(PageId { table, page }, &mut bytes) {
            Ok(exists) => Ok(exists.then_some(bytes)),
            Err(error) => {
                tracing::error!("cannot read retired records: {error}");
                if error.is_corruption()
                    && let Err(error) = self.corruption_marker.set()
                {
                    tracing::error!("cannot mark the checkpoint for verification at the next start: {error}");
                }
                Err(error.into())
            }
        }
    }

    fn hash(&self, table: u16, page: u32) -> Option<[u8; 16]> {
        self.generation.location(PageId { table, page }).map(|location| location.hash)
    }
}
