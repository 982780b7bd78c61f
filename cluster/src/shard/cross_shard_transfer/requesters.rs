//! Who asked for the payments that are open, each name once: history tells it with a payment's record, which comes when its target has
//! decided.

use std::collections::BTreeMap;

/// The number of nobody who was named.
pub const ANONYMOUS: u32 = 0;

/// See the module. Part of the shard's replicated state.
#[derive(Default)]
pub struct RequesterNames {
    names: Vec<String>,
    numbers: BTreeMap<String, u32>,
}

impl RequesterNames {
    /// As a checkpoint keeps them.
    pub fn restore(names: Vec<String>) -> Self {
        let numbers = names.iter().cloned().zip(1..).collect();
        Self { names, numbers }
    }

    /// All of them, in the order of their numbers.
    pub fn all(&self) -> &[String] {
        &self.names
    }

    /// The number of a name, which it gets here if it has none.
    pub fn intern(&mut self, name: &str) -> u32 {
        if name.is_empty() {
            return ANONYMOUS;
        }
        if let Some(number) = self.numbers.get(name) {
            return *number;
        }
        self.names.push(name.to_owned());
        let number = u32::try_from(self.names.len()).expect("fewer people ask than there are open payments");
        self.numbers.insert(name.to_owned(), number);
        number
    }

    /// The name with a number; empty for nobody.
    pub fn name(&self, number: u32) -> &str {
        let index = usize::try_from(number).ok().and_then(|number| number.checked_sub(1));
        index.and_then(|index| self.names.get(index)).map_or("", String::as_str)
    }

    /// Nothing is open any more.
    pub fn clear(&mut self) {
        if !self.names.is_empty() {
            *self = Self::default();
        }
    }
}
