//! A script's names for accounts and transfers, and the ids that stand behind them.

use fen_book::{AccountId, EVENTS_MAX, TransferId};
use std::collections::BTreeMap;

/// Ids are given in the order in which names are first used, in steps as long as a chain can be: the end of a chain
/// names the first of as many ids. Small numbers stay free for scripts that write ids themselves.
const STEP: u128 = 10_000;
const _: () = assert!(STEP as usize > EVENTS_MAX);

/// Names of one kind of record.
#[derive(Debug)]
struct NameTable {
    ids: BTreeMap<String, u128>,
    names: BTreeMap<u128, String>,
}

impl NameTable {
    fn new() -> Self {
        Self { ids: BTreeMap::new(), names: BTreeMap::new() }
    }

    /// A number is an id as it is, `max` the largest; any other word gets an id of its own.
    fn id(&mut self, name: &str) -> u128 {
        if name == "max" {
            return u128::MAX;
        }
        if let Ok(number) = name.parse() {
            return number;
        }
        let next = STEP * (1 + self.ids.len() as u128);
        let id = *self.ids.entry(name.to_owned()).or_insert(next);
        self.names.insert(id, name.to_owned());
        id
    }

    fn name(&self, id: u128) -> String {
        if id == u128::MAX {
            return "max".to_owned();
        }
        let offset = id % STEP;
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

    pub(crate) fn account(&mut self, name: &str) -> AccountId {
        AccountId::new(self.accounts.id(name))
    }

    pub(crate) fn transfer(&mut self, name: &str) -> TransferId {
        TransferId::new(self.transfers.id(name))
    }

    pub(crate) fn loan(&mut self, name: &str) -> u128 {
        self.loans.id(name)
    }

    pub(crate) fn product(&mut self, name: &str) -> u128 {
        self.products.id(name)
    }

    /// Lets a name stand for a product's own id.
    pub(crate) fn name_product(&mut self, name: &str, id: u128) {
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
