//! The zone map of a segment: the ranges of its values, so that a query can skip the segment without reading
//! it.

use super::bits::{ByteCursor, MalformedError, put_varint, usize_to_u32};
use super::sums::{self, CodeTurnover};
use fen_book::{QueryFilter, Timestamp, Transfer, TransferId};

/// Maximum number of codes or ledgers that a zone lists individually.
const ZONE_LISTED_VALUES_MAX: usize = 16;

/// The minimum and maximum value of a field.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct ValueSpan<T> {
    /// The minimum.
    pub min: T,
    /// The maximum.
    pub max: T,
}

impl<T: Copy + Ord> ValueSpan<T> {
    const fn from_value(value: T) -> Self {
        Self { min: value, max: value }
    }

    fn widen(&mut self, value: T) {
        self.min = self.min.min(value);
        self.max = self.max.max(value);
    }

    /// Returns whether the value is within the range, inclusive.
    pub fn contains(&self, value: T) -> bool {
        self.min <= value && value <= self.max
    }
}

/// The value ranges of a segment's transfers. Burned ids and expiries count only towards timestamps and ids.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ZoneMap {
    /// The range of timestamps of all records.
    pub timestamps: ValueSpan<Timestamp>,
    /// The range of ids of all records that have one.
    pub ids: Option<ValueSpan<TransferId>>,
    /// Number of records that are transfers.
    pub transfer_count: u32,
    /// The ranges of the queryable fields.
    pub field_ranges: Option<FieldSpans>,
    /// The transfers' totals, sorted by ledger and code; `None` if there are too many to store.
    pub turnover_by_code: Option<Vec<CodeTurnover>>,
}

/// The value ranges of the fields that a query can filter on.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct FieldSpans {
    /// The range of the 128-bit user data.
    pub user_data_128: ValueSpan<u128>,
    /// The range of the 64-bit user data.
    pub user_data_64: ValueSpan<u64>,
    /// The range of the 32-bit user data.
    pub user_data_32: ValueSpan<u32>,
    /// All ledgers in ascending order; `None` if there are more than sixteen.
    pub ledgers: Option<Vec<u32>>,
    /// All codes in ascending order; `None` if there are more than sixteen.
    pub codes: Option<Vec<u32>>,
}

fn add_to_list(listed: &mut Option<Vec<u32>>, value: u32) {
    if let Some(values) = listed
        && let Err(index) = values.binary_search(&value)
    {
        if values.len() == ZONE_LISTED_VALUES_MAX {
            *listed = None;
        } else {
            values.insert(index, value);
        }
    }
}

impl ZoneMap {
    /// Returns the zone of a segment whose first record, still to be added, has this timestamp.
    pub(crate) fn starting_at(timestamp: Timestamp) -> Self {
        Self {
            timestamps: ValueSpan::from_value(timestamp),
            ids: None,
            transfer_count: 0,
            field_ranges: None,
            turnover_by_code: Some(Vec::new()),
        }
    }

    /// Extends the zone by these records.
    pub(crate) fn add_records(&mut self, records: &[Transfer]) {
        for record in records {
            self.timestamps.widen(record.timestamp);
            if !record.id.is_zero() {
                self.ids.get_or_insert(ValueSpan::from_value(record.id)).widen(record.id);
            }
            if record.is_money_transfer() {
                self.transfer_count += 1;
                self.field_ranges.get_or_insert_with(|| FieldSpans::from_record(record)).widen(record);
            }
        }
        self.turnover_by_code =
            self.turnover_by_code.take().and_then(|sums| sums::add_records_to_sums(sums, records));
    }

    /// Returns whether a transfer in the segment may match the filter; `false` is definite.
    pub fn may_match(&self, filter: &QueryFilter) -> bool {
        let Some(fields) = &self.field_ranges else { return false };
        timestamps_overlap(&self.timestamps, filter.timestamp_min, filter.timestamp_max)
            && (filter.user_data_128 == 0 || fields.user_data_128.contains(filter.user_data_128))
            && (filter.user_data_64 == 0 || fields.user_data_64.contains(filter.user_data_64))
            && (filter.user_data_32 == 0 || fields.user_data_32.contains(filter.user_data_32))
            && (filter.ledger == 0 || may_contain(fields.ledgers.as_ref(), filter.ledger))
            && (filter.code == 0 || may_contain(fields.codes.as_ref(), u32::from(filter.code)))
    }

    pub(crate) fn encode(&self, out: &mut Vec<u8>) {
        put_varint(u128::from(self.timestamps.min.get()), out);
        put_varint(u128::from(self.timestamps.max.get()), out);
        out.push(u8::from(self.ids.is_some()));
        if let Some(ids) = &self.ids {
            put_varint(ids.min.get(), out);
            put_varint(ids.max.get(), out);
        }
        put_varint(u128::from(self.transfer_count), out);
        if let Some(fields) = &self.field_ranges {
            fields.encode(out);
        }
        sums::encode(&self.turnover_by_code, out);
    }

    pub(crate) fn decode(cursor: &mut ByteCursor<'_>, records: usize) -> Result<Self, MalformedError> {
        let timestamps = ValueSpan {
            min: Timestamp::new(cursor.read_varint()?),
            max: Timestamp::new(cursor.read_varint()?),
        };
        let ids = match cursor.read_byte()? {
            0 => None,
            _ => Some(ValueSpan {
                min: TransferId::new(cursor.read_varint_u128()?),
                max: TransferId::new(cursor.read_varint_u128()?),
            }),
        };
        let transfer_count = usize_to_u32(cursor.read_bounded_count(records)?);
        let field_ranges = if transfer_count == 0 { None } else { Some(FieldSpans::decode(cursor)?) };
        let turnover_by_code = sums::decode(cursor)?;
        Ok(Self { timestamps, ids, transfer_count, field_ranges, turnover_by_code })
    }
}

/// Returns whether a timestamp range overlaps a filter's inclusive bounds, where zero means unbounded.
pub(crate) fn timestamps_overlap(timestamps: &ValueSpan<Timestamp>, min: Timestamp, max: Timestamp) -> bool {
    timestamps.max >= min && (max.is_zero() || timestamps.min <= max)
}

fn may_contain(listed: Option<&Vec<u32>>, value: u32) -> bool {
    listed.is_none_or(|values| values.binary_search(&value).is_ok())
}

impl FieldSpans {
    fn from_record(record: &Transfer) -> Self {
        Self {
            user_data_128: ValueSpan::from_value(record.user_data_128),
            user_data_64: ValueSpan::from_value(record.user_data_64),
            user_data_32: ValueSpan::from_value(record.user_data_32),
            ledgers: Some(Vec::new()),
            codes: Some(Vec::new()),
        }
    }

    fn widen(&mut self, record: &Transfer) {
        self.user_data_128.widen(record.user_data_128);
        self.user_data_64.widen(record.user_data_64);
        self.user_data_32.widen(record.user_data_32);
        add_to_list(&mut self.ledgers, record.ledger.get());
        add_to_list(&mut self.codes, u32::from(record.code.get()));
    }

    fn encode(&self, out: &mut Vec<u8>) {
        let spans = [
            self.user_data_128.min,
            self.user_data_128.max,
            u128::from(self.user_data_64.min),
            u128::from(self.user_data_64.max),
            u128::from(self.user_data_32.min),
            u128::from(self.user_data_32.max),
        ];
        for value in spans {
            put_varint(value, out);
        }
        for listed in [&self.ledgers, &self.codes] {
            // Zero means "too many to list": a zone with a transfer always lists at least one.
            let values = listed.as_deref().unwrap_or_default();
            out.push(u8::try_from(values.len()).expect("at most sixteen values are listed"));
            for value in values {
                put_varint(u128::from(*value), out);
            }
        }
    }

    fn decode(cursor: &mut ByteCursor<'_>) -> Result<Self, MalformedError> {
        let user_data_128 = ValueSpan { min: cursor.read_varint_u128()?, max: cursor.read_varint_u128()? };
        let user_data_64 = ValueSpan { min: cursor.read_varint()?, max: cursor.read_varint()? };
        let user_data_32 = ValueSpan { min: read_u32(cursor)?, max: read_u32(cursor)? };
        let mut decoded_lists = [None, None];
        for listed in &mut decoded_lists {
            let count = cursor.read_bounded_count(ZONE_LISTED_VALUES_MAX)?;
            if count > 0 {
                *listed =
                    Some((0..count).map(|_| read_u32(cursor)).collect::<Result<Vec<u32>, MalformedError>>()?);
            }
        }
        let [ledgers, codes] = decoded_lists;
        Ok(Self { user_data_128, user_data_64, user_data_32, ledgers, codes })
    }
}

fn read_u32(cursor: &mut ByteCursor<'_>) -> Result<u32, MalformedError> {
    let malformed = cursor.malformed_error();
    u32::try_from(cursor.read_varint()?).map_err(|_| malformed)
}
