//! The sizes and constants of the segment format.

/// Number of rows in a group of out-of-line values.
pub(crate) const ROWS_PER_GROUP: usize = 32;
