//! The sizes and constants of the segment format.

/// Number of rows in a group of out-of-line values.
pub(crate) const GROUP_ROWS: usize = 32;
