//! The changes to one checkpoint table since the previous checkpoint.

use fen_store::checkpoint::PageId;
use std::collections::BTreeSet;

/// A table's pages in a new checkpoint. Those that are neither written nor kept are removed.
#[derive(Default)]
pub(crate) struct PageChanges {
    pub(crate) pages_to_write: Vec<(PageId, Vec<u8>)>,
    /// The table's unchanged groups of pages. The table defines which group a page is in.
    pub(crate) unchanged_page_groups: BTreeSet<u32>,
}
