//! Shared test helper: an in-memory disk that stores checkpoints page by page, like the storage layer.

use fen_book::Book;
use fen_book::snapshot::{Header, Restore, Table};
use std::collections::BTreeMap;

/// The pages and header of the last checkpoint.
#[derive(Clone, Default, PartialEq)]
pub(crate) struct InMemoryCheckpoint {
    pages: BTreeMap<(u16, u32), Vec<u8>>,
    header: Header,
}

impl InMemoryCheckpoint {
    /// Takes an incremental checkpoint of the book.
    pub(crate) fn checkpoint(&mut self, book: &mut Book, pages_max: usize) {
        let frozen = book.freeze();
        let rewritten_tables: Vec<u16> =
            Table::REWRITTEN_BY_EVERY_CHECKPOINT.iter().map(|table| table.number()).collect();
        self.pages.retain(|(table, _), _| !rewritten_tables.contains(table));
        let mut store = |pages: Vec<fen_book::snapshot::TablePage>| {
            for page in pages {
                self.pages.insert((page.table.number(), page.page), page.bytes);
            }
        };
        store(frozen.pages);
        while book.has_frozen() {
            store(book.take_frozen(pages_max));
        }
        self.header = frozen.header;
    }

    /// Restores the book from the last checkpoint.
    pub(crate) fn restore(&self) -> Book {
        let mut restore = Restore::for_header(&self.header).unwrap();
        for ((table, page), bytes) in &self.pages {
            restore.add_page_bytes(*table, *page, bytes).unwrap();
        }
        restore.finish().unwrap()
    }
}

/// Serializes the entire loan state of a book.
pub(crate) fn loan_state_bytes(book: &Book) -> Vec<u8> {
    let mut bytes = Vec::new();
    book.loans().visit_state_bytes(&mut |part| bytes.extend_from_slice(part));
    bytes
}
