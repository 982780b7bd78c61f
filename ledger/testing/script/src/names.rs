//! Maps a script's names for accounts and transfers to ids.

use fen_book::{AccountId, EVENTS_MAX, TransferId};
use std::collections::BTreeMap;

/// The spacing of ids, which are assigned in order of first use. It covers the longest chain, because ending
/// a chain uses that many consecutive ids. Small numbers remain free for scripts that specify ids directly.
const ID_SPACING: u128 = 10_000;
const _: () = assert!(ID_SPACING as usize > EVENTS_MAX);

/// The names of one kind of record.
#[derive(Debug)]
struct NameTable {
    ids: BTreeMap<String, u128>,
    names: BTreeMap<u128, String>,
}

impl NameTable {
    fn new() -> Self {
        Self { ids: BTreeMap::new(), names: BTreeMap::new() }
    }

    /// Resolves a name to an id. A number is used as is, `max` is the largest id, and any other name is
    /// assigned its own id.
    fn id(&mut self, name: &str) -> u128 {
        if name == "max" {
            return u128::MAX;
        }
        if let Ok(number) = name.parse() {
            return number;
        }
        let next = ID_SPACING * (1 + self.ids.len() as u128);
        let id = *self.ids.entry(name.to_owned()).or_insert(next);
        self.names.insert(id, name.to_owned());
        id
    }

    fn name(&self, id: u128) -> String {
        if id == u128::MAX {
            return "max".to_owned();
        }
        let offset = id % ID_SPACING;
        match self.names.get(&(id - offset)) {
            Some(name) if offset == 0 => name.clone(),
            Some(name) => format!("{name}+{offset}"),
            None => id.to_string(),
        }
    }
}

/// All names of a script.
#[derive(Debug)]
pub(crate) struct ScriptNames {
    accounts: NameTable,
    transfers: NameTable,
    loans: NameTable,
    products: NameTable,
}

impl ScriptNames {
    pub(crate) fn new() -> Self {
        Self {
            accounts: NameTable::new(),
            transfers: NameTable::new(),
            loans: NameTable::new(),
            products: NameTable::new(),
        }
    }

    pub(crate) fn account_id(&mut self, name: &str) -> AccountId {
        AccountId::new(self.accounts.id(name))
    }

    pub(crate) fn transfer_id(&mut self, name: &str) -> TransferId {
        TransferId::new(self.transfers.id(name))
    }

    pub(crate) fn loan_id(&mut self, name: &str) -> u128 {
        self.loans.id(name)
    }

    pub(crate) fn product_id(&mut self, name: &str) -> u128 {
        self.products.id(name)
    }

    /// Maps a name to a product's actual id.
    pub(crate) fn bind_product_name(&mut self, name: &str, id: u128) {
        self.products.ids.insert(name.to_owned(), id);
    }

    pub(crate) fn account_name(&self, id: AccountId) -> String {
        self.accounts.name(id.get())
    }

    pub(crate) fn transfer_name(&self, id: TransferId) -> String {
        self.transfers.name(id.get())
    }

    pub(crate) fn has_account(&self, name: &str) -> bool {
        self.accounts.ids.contains_key(name)
    }

    pub(crate) fn has_transfer(&self, name: &str) -> bool {
        self.transfers.ids.contains_key(name)
    }
}
