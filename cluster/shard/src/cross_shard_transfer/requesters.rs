//! Interned names of the requesters of open payments. History stores the name with a payment's record, which
//! is created once the target has decided.

use std::collections::BTreeMap;

/// The number of an anonymous requester.
pub const ANONYMOUS_REQUESTER_NUMBER: u32 = 0;

/// Interned requester names, which are part of the shard's replicated state. See the module documentation.
#[derive(Default)]
pub struct RequesterNames {
    names: Vec<String>,
    numbers_by_name: BTreeMap<String, u32>,
}

impl RequesterNames {
    /// Restores the names from a checkpoint.
    pub fn restore(names: Vec<String>) -> Self {
        let numbers_by_name = names.iter().cloned().zip(1..).collect();
        Self { names, numbers_by_name }
    }

    /// Returns all names, ordered by number.
    pub fn all(&self) -> &[String] {
        &self.names
    }

    /// Returns the number of a name, assigning one if the name is new.
    pub fn intern(&mut self, name: &str) -> u32 {
        if name.is_empty() {
            return ANONYMOUS_REQUESTER_NUMBER;
        }
        if let Some(number) = self.numbers_by_name.get(name) {
            return *number;
        }
        self.names.push(name.to_owned());
        let number =
            u32::try_from(self.names.len()).expect("there are no more requesters than open payments");
        self.numbers_by_name.insert(name.to_owned(), number);
        number
    }

    /// Returns the name with this number, or an empty string for an anonymous requester.
    pub fn name(&self, number: u32) -> &str {
        let index = usize::try_from(number).ok().and_then(|number| number.checked_sub(1));
        index.and_then(|index| self.names.get(index)).map_or("", String::as_str)
    }

    /// Clears the names once no payment is open.
    pub fn clear(&mut self) {
        if !self.names.is_empty() {
            *self = Self::default();
        }
    }
}
