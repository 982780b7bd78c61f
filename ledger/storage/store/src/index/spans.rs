//! The ranges of the ids in a run, which rule out most lookups without a filter.
//!
//! Ids of different origin differ in magnitude: a client's counter or time-ordered ids, the ids derived for steps
//! of cross-shard payments, and the bank's own, which are above all of these. One range over all of them would
//! include every future id of the client, so a run has one range for each class of bit length.
//!
//! On disk, the overall range of each role precedes a run's block directory, and the ranges by class follow it.
//! Earlier releases ignore the latter. For a run that they wrote, each class gets its part of the overall range.

use super::key::KeyKind;
use crate::segment::{ByteCursor, MalformedError, ValueSpan, put_varint, u32_to_usize};
use fen_book::TransferId;

/// The number of bit lengths in a class.
const BIT_LENGTHS_PER_ID_CLASS: u32 = 8;
const ID_CLASS_COUNT: usize = 17;

type IdSpan = Option<ValueSpan<TransferId>>;

/// The ranges of a set of ids, by class.
#[derive(Clone, Default, PartialEq, Eq, Debug)]
pub(crate) struct IdSpans([IdSpan; ID_CLASS_COUNT]);

#[inline]
fn id_length_class(id: TransferId) -> usize {
    u32_to_usize(id.get().bit_width() / BIT_LENGTHS_PER_ID_CLASS)
}

/// Returns the lowest id of a class, or `None` after the last class.
fn first_id_of_class(class: u32) -> Option<u128> {
    (class * BIT_LENGTHS_PER_ID_CLASS).checked_sub(1).map_or(Some(0), |bits| 1_u128.checked_shl(bits))
}

impl IdSpans {
    /// Returns the ranges of these ids, ignoring zero.
    pub(crate) fn from_ids(ids: &[TransferId]) -> Self {
        let mut spans = Self::default();
        ids.iter().filter(|id| !id.is_zero()).for_each(|id| spans.add(*id));
        spans
    }

    /// Returns ranges that contain every id of one range.
    fn covering_ranges(span: IdSpan) -> Self {
        let mut spans = Self::default();
        let Some(ValueSpan { min, max }) = span else { return spans };
        let bounds =
            (1..).map_while(first_id_of_class).flat_map(|first| [first - 1, first]).map(TransferId::new);
        bounds.filter(|id| (min..=max).contains(id)).chain([min, max]).for_each(|id| spans.add(id));
        spans
    }

    #[inline]
    pub(crate) fn add(&mut self, id: TransferId) {
        let span = self.0[id_length_class(id)].get_or_insert(ValueSpan { min: id, max: id });
        *span = ValueSpan { min: span.min.min(id), max: span.max.max(id) };
    }

    #[inline]
    pub(crate) fn contains(&self, id: TransferId) -> bool {
        self.0[id_length_class(id)].is_some_and(|span| span.min <= id && id <= span.max)
    }

    /// Returns whether an id may be in both sets.
    pub(crate) fn intersects(&self, other: &Self) -> bool {
        let mut pairs = self.0.iter().zip(&other.0).filter_map(|(one, other)| one.zip(*other));
        pairs.any(|(one, other)| one.min <= other.max && other.min <= one.max)
    }

    /// Returns the bounds of all ranges in ascending order.
    fn bounds(&self) -> impl Iterator<Item = TransferId> {
        self.0.iter().flatten().flat_map(|span| [span.min, span.max])
    }
}

/// The id ranges of a run, by role.
#[derive(Clone, Default, PartialEq, Eq, Debug)]
pub(crate) struct IdSpansByRole([IdSpans; 2]);

fn role_index(kind: KeyKind) -> usize {
    usize::from(kind == KeyKind::PendingId)
}

impl IdSpansByRole {
    #[inline]
    pub(crate) fn for_role(&self, kind: KeyKind) -> &IdSpans {
        &self.0[role_index(kind)]
    }

    #[inline]
    pub(crate) fn add(&mut self, kind: KeyKind, id: TransferId) {
        self.0[role_index(kind)].add(id);
    }

    /// Adds all record ids from `min` to `max`.
    pub(crate) fn add_ids_between(&mut self, min: TransferId, max: TransferId) {
        IdSpans::covering_ranges(Some(ValueSpan { min, max }))
            .bounds()
            .for_each(|id| self.add(KeyKind::Id, id));
    }

    pub(crate) fn merge_from(&mut self, other: &Self) {
        for (spans, other) in self.0.iter_mut().zip(&other.0) {
            other.bounds().for_each(|id| spans.add(id));
        }
    }

    pub(crate) fn intersects(&self, other: &Self) -> bool {
        self.0.iter().zip(&other.0).any(|(one, other)| one.intersects(other))
    }

    pub(crate) fn encode_overall_spans(&self, out: &mut Vec<u8>) {
        for spans in &self.0 {
            let span = spans.bounds().next().zip(spans.bounds().last());
            out.push(u8::from(span.is_some()));
            if let Some((min, max)) = span {
                put_varint(min.get(), out);
                put_varint(max.get(), out);
            }
        }
    }

    pub(crate) fn decode_overall_spans(cursor: &mut ByteCursor<'_>) -> Result<Self, MalformedError> {
        let mut all = Self::default();
        for spans in &mut all.0 {
            if cursor.read_byte()? != 0 {
                let (min, max) = (cursor.read_varint_u128()?, cursor.read_varint_u128()?);
                *spans = IdSpans::covering_ranges(Some(ValueSpan {
                    min: TransferId::new(min),
                    max: TransferId::new(max),
                }));
            }
        }
        Ok(all)
    }

    pub(crate) fn encode_id_ranges_by_bit_length(&self, out: &mut Vec<u8>) {
        for spans in &self.0 {
            out.push(u8::try_from(spans.bounds().count()).unwrap_or(u8::MAX));
            spans.bounds().for_each(|id| put_varint(id.get(), out));
        }
    }

    pub(crate) fn decode_id_ranges_by_bit_length(
        cursor: &mut ByteCursor<'_>,
    ) -> Result<Self, MalformedError> {
        let mut all = Self::default();
        for spans in &mut all.0 {
            for _ in 0..cursor.read_byte()? {
                spans.add(TransferId::new(cursor.read_varint_u128()?));
            }
        }
        Ok(all)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn legacy_overall_id_span_contains_every_id_within_it() {
        let ids: Vec<TransferId> =
            (0..128).flat_map(|bit| [1_u128 << bit, u128::MAX >> bit]).map(TransferId::new).collect();
        for (min, max) in [(1, u128::MAX), (200, 1 << 90), (1 << 127, u128::MAX - 1), (7, 7)] {
            let (min, max) = (TransferId::new(min), TransferId::new(max));
            let spans = IdSpans::covering_ranges(Some(ValueSpan { min, max }));
            assert!(ids.iter().all(|id| spans.contains(*id) == (min..=max).contains(id)), "{min} to {max}");
        }
    }
}
