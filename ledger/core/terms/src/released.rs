//! Aliases that keep the method names of earlier releases for the programs that use them.

#![allow(missing_docs, reason = "each is an alias of the item that it names")]

use crate::{Day, Plain};

#[doc(hidden)]
impl Plain {
    pub fn is_sure(&self, disbursed_on: Day) -> bool {
        self.always_has_schedule(disbursed_on)
    }
}
