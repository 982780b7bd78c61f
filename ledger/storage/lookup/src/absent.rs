//! The stub used without the `sled` feature: an index that covers nothing, so searches scan all of history.

use crate::{BrokenIndex, IndexKind, IndexSource, IndexUpdateError};
use std::marker::PhantomData;
use std::path::Path;

/// An index that covers and stores nothing. The `sled` feature provides the real one.
#[derive(Debug)]
pub struct Lookup {
    _private: (),
}

impl Lookup {
    /// Creates the stub without touching the disk.
    pub fn new(_directory: &Path) -> Self {
        Self { _private: () }
    }

    /// Returns zero: no position is indexed.
    pub fn indexed_position_count(&self, _kind: IndexKind) -> u64 {
        0
    }

    /// Returns a reader that covers nothing.
    ///
    /// # Errors
    /// Never returns an error.
    pub fn find(
        &self,
        _kind: IndexKind,
        _key: u128,
        _is_reversed: bool,
    ) -> Result<KeyPositions<'_>, BrokenIndex> {
        Ok(KeyPositions { _lookup: PhantomData })
    }

    /// Does nothing.
    ///
    /// # Errors
    /// Never returns an error.
    pub fn catch_up<S: IndexSource>(
        &self,
        _kind: IndexKind,
        _source: &S,
        _is_wanted: &dyn Fn() -> bool,
    ) -> Result<(), IndexUpdateError> {
        Ok(())
    }
}

/// See [`Lookup::find`].
#[derive(Debug)]
pub struct KeyPositions<'a> {
    _lookup: PhantomData<&'a Lookup>,
}

impl KeyPositions<'_> {
    /// Returns zero: no position is covered.
    pub fn indexed_position_count(&self) -> u64 {
        0
    }

    /// Returns an empty range: no positions remain.
    pub fn unsearched_range(&self) -> std::ops::Range<u64> {
        0..0
    }
}

impl Iterator for KeyPositions<'_> {
    type Item = Result<Vec<u64>, BrokenIndex>;

    fn next(&mut self) -> Option<Self::Item> {
        None
    }
}
