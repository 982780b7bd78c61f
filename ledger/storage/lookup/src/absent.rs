//! Without the feature `sled`: an index that covers nothing, so that searches read all of history.

use crate::{BrokenIndex, FeedError, IndexKind, IndexSource};
use std::marker::PhantomData;
use std::path::Path;

/// Covers nothing and takes nothing in; the feature `sled` has the one that does.
#[derive(Debug)]
pub struct Lookup {
    _private: (),
}

impl Lookup {
    /// Touches no disk.
    pub fn new(_directory: &Path) -> Self {
        Self { _private: () }
    }

    /// No place is indexed.
    pub fn covered(&self, _kind: IndexKind) -> u64 {
        0
    }

    /// A reader that covers nothing.
    ///
    /// # Errors
    /// Never.
    pub fn find(
        &self,
        _kind: IndexKind,
        _key: u128,
        _is_reversed: bool,
    ) -> Result<KeyPlaces<'_>, BrokenIndex> {
        Ok(KeyPlaces { _lookup: PhantomData })
    }

    /// Takes nothing in.
    ///
    /// # Errors
    /// Never.
    pub fn feed<S: IndexSource>(
        &self,
        _kind: IndexKind,
        _source: &S,
        _is_wanted: &dyn Fn() -> bool,
    ) -> Result<(), FeedError> {
        Ok(())
    }
}

/// See [`Lookup::find`].
#[derive(Debug)]
pub struct KeyPlaces<'a> {
    _lookup: PhantomData<&'a Lookup>,
}

impl KeyPlaces<'_> {
    /// No place is covered.
    pub fn covered(&self) -> u64 {
        0
    }

    /// There is nothing left to tell.
    pub fn remaining(&self) -> std::ops::Range<u64> {
        0..0
    }
}

impl Iterator for KeyPlaces<'_> {
    type Item = Result<Vec<u64>, BrokenIndex>;

    fn next(&mut self) -> Option<Self::Item> {
        None
    }
}
