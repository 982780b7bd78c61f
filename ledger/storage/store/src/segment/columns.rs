//! A column table: a bitmap of the columns that are not all zero, followed by those columns in order.

use super::bits::{ByteCursor, MalformedError, u32_to_usize};
use super::column::{Column, OutOfLine, encode_column, is_constant, is_incompressible};

/// The columns of one section. The struct is large, so it is not moved but refilled for the next section.
#[derive(Clone, Copy)]
pub(crate) struct SectionColumns<const N: usize> {
    columns: [Column; N],
}

impl<const N: usize> Default for SectionColumns<N> {
    fn default() -> Self {
        Self { columns: [Column::Constant(0); N] }
    }
}

impl<const N: usize> SectionColumns<N> {
    /// Parses the table of `count` rows that starts at the cursor.
    pub(crate) fn parse(cursor: &mut ByteCursor<'_>, count: usize) -> Result<Self, MalformedError> {
        let mut columns = Self::default();
        columns.read(cursor, count)?;
        Ok(columns)
    }

    /// Parses the table of `count` rows that starts at the cursor, overwriting the current contents.
    pub(crate) fn read(&mut self, cursor: &mut ByteCursor<'_>, count: usize) -> Result<(), MalformedError> {
        let malformed_at_start = cursor.malformed_error();
        let present = cursor.read_u32()?;
        if N < 32 && present >> N != 0 {
            return Err(malformed_at_start);
        }
        for (index, column) in self.columns.iter_mut().enumerate() {
            *column =
                if present >> index & 1 == 1 { Column::parse(cursor, count)? } else { Column::Constant(0) };
        }
        Ok(())
    }

    /// Reads the bitmap of out-of-line columns that follows the table; their rows start at `start`. Returns
    /// the size of a row in bytes.
    pub(crate) fn read_out_of_line(
        &mut self,
        cursor: &mut ByteCursor<'_>,
        start: usize,
    ) -> Result<usize, MalformedError> {
        let malformed_at_start = cursor.malformed_error();
        let out_of_line = cursor.read_u32()?;
        if N < 32 && out_of_line >> N != 0 {
            return Err(malformed_at_start);
        }
        let row_bytes = 8 * u32_to_usize(out_of_line.count_ones());
        let mut offset = start;
        for (index, column) in self.columns.iter_mut().enumerate() {
            if out_of_line >> index & 1 == 1 {
                *column = Column::OutOfLine(OutOfLine { first_value_offset: offset, row_bytes });
                offset += 8;
            }
        }
        Ok(row_bytes)
    }

    /// Returns one column.
    #[inline]
    pub(crate) fn column(&self, index: usize) -> &Column {
        &self.columns[index]
    }

    /// Returns one value.
    #[inline]
    pub(crate) fn get(&self, bytes: &[u8], column: usize, row: usize) -> u64 {
        self.columns[column].get(bytes, row)
    }
}

/// Appends a table. All columns must have the same number of rows, from 1 to 256.
pub(crate) fn encode_columns<const N: usize>(columns: &[&[u64]; N], out: &mut Vec<u8>) {
    encode_included_columns(columns, |_| false, out);
}

/// Like [`encode_columns`], but omits incompressible columns. They are listed after the table and returned,
/// to be stored out of line.
pub(crate) fn encode_compressible<'a, const N: usize>(
    columns: &[&'a [u64]; N],
    out: &mut Vec<u8>,
) -> Vec<&'a [u64]> {
    let out_of_line = encode_included_columns(columns, is_incompressible, out);
    out.extend_from_slice(&out_of_line.to_le_bytes());
    let select_out_of_line =
        |(index, values): (usize, &&'a [u64])| (out_of_line >> index & 1 == 1).then_some(*values);
    columns.iter().enumerate().filter_map(select_out_of_line).collect()
}

/// Appends a table of the columns that are not excluded, and returns the bitmap of the excluded ones.
fn encode_included_columns<const N: usize>(
    columns: &[&[u64]; N],
    is_excluded: impl Fn(&[u64]) -> bool,
    out: &mut Vec<u8>,
) -> u32 {
    const { assert!(N <= 32, "the bitmap has 32 bits") };
    let start = out.len();
    out.extend_from_slice(&[0; 4]);
    let (mut present, mut excluded) = (0u32, 0u32);
    for (index, values) in columns.iter().enumerate() {
        if is_constant(values, 0) {
            continue;
        }
        if is_excluded(values) {
            excluded |= 1 << index;
        } else {
            present |= 1 << index;
            encode_column(values, out);
        }
    }
    out[start..start + 4].copy_from_slice(&present.to_le_bytes());
    excluded
}
