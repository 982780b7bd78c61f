//! The totals of a segment's transfers by ledger and code, so that a sum over years reads only one line of
//! each directory and the blocks at the two ends of the range.

use super::bits::{ByteCursor, MalformedError, put_varint, usize_to_u32};
use fen_book::{Amount, Transfer, TransferFlags};

/// Maximum number of ledger and code pairs for which a segment stores totals. Beyond that, its blocks must be
/// read.
const CODE_TURNOVERS_MAX: usize = 64;

/// A count of transfers and their total.
#[derive(Clone, Copy, PartialEq, Eq, Default, Debug)]
pub struct TransferTotal {
    /// Number of transfers.
    pub count: u32,
    /// The total, in minor units.
    pub amount: u128,
}

impl TransferTotal {
    fn add_transfer(&mut self, amount: Amount) -> Option<()> {
        self.count = self.count.checked_add(1)?;
        self.amount = self.amount.checked_add(amount.get())?;
        Some(())
    }
}

/// The totals of one ledger and code.
#[derive(Clone, Copy, PartialEq, Eq, Default, Debug)]
pub struct CodeTurnover {
    /// The currency or asset.
    pub ledger: u32,
    /// The transfers' code.
    pub code: u16,
    /// The posted transfers: plain transfers and the posted amounts of pending ones.
    pub posted: TransferTotal,
    /// The pending transfers.
    pub pending: TransferTotal,
}

impl CodeTurnover {
    /// Returns the flow of one transfer, or `None` if it neither posts nor reserves anything.
    pub fn from_transfer(ledger: u32, code: u16, flags: TransferFlags, amount: Amount) -> Option<Self> {
        let release_flags = TransferFlags::VOID_PENDING_TRANSFER.with(TransferFlags::EXPIRY);
        let non_money_flags = TransferFlags::BURNED.with(TransferFlags::NON_MONEY);
        if flags.intersects(release_flags.with(non_money_flags)) {
            return None;
        }
        let mut flow = Self { ledger, code, ..Self::default() };
        if flags.contains(TransferFlags::PENDING) {
            flow.pending.add_transfer(amount)?;
        } else {
            flow.posted.add_transfer(amount)?;
        }
        Some(flow)
    }

    fn add_code_turnover(&mut self, other: &Self) -> Option<()> {
        for (flow, added) in [(&mut self.posted, other.posted), (&mut self.pending, other.pending)] {
            flow.count = flow.count.checked_add(added.count)?;
            flow.amount = flow.amount.checked_add(added.amount)?;
        }
        Some(())
    }
}

/// The totals of a segment, sorted by ledger and code. `None` if there are too many or one overflows 128
/// bits.
pub(crate) type SegmentTurnovers = Option<Vec<CodeTurnover>>;

/// Adds records to the totals.
pub(crate) fn add_records_to_sums(mut sums: Vec<CodeTurnover>, records: &[Transfer]) -> SegmentTurnovers {
    let mut last = 0;
    for record in records {
        let flow =
            CodeTurnover::from_transfer(record.ledger.get(), record.code.get(), record.flags, record.amount);
        let Some(flow) = flow else { continue };
        let key = (flow.ledger, flow.code);
        // Most records have the same ledger and code as the previous one.
        if sums.get(last).is_none_or(|sum| (sum.ledger, sum.code) != key) {
            last = match sums.binary_search_by_key(&key, |sum| (sum.ledger, sum.code)) {
                Ok(index) => index,
                Err(_) if sums.len() == CODE_TURNOVERS_MAX => return None,
                Err(index) => {
                    sums.insert(
                        index,
                        CodeTurnover { ledger: flow.ledger, code: flow.code, ..CodeTurnover::default() },
                    );
                    index
                }
            };
        }
        sums.get_mut(last)?.add_code_turnover(&flow)?;
    }
    Some(sums)
}

pub(crate) fn encode(sums: &SegmentTurnovers, out: &mut Vec<u8>) {
    out.push(u8::from(sums.is_some()));
    let Some(sums) = sums else { return };
    put_varint(u128::from(usize_to_u32(sums.len())), out);
    for sum in sums {
        put_varint(u128::from(sum.ledger), out);
        put_varint(u128::from(sum.code), out);
        for flow in [sum.posted, sum.pending] {
            put_varint(u128::from(flow.count), out);
            put_varint(flow.amount, out);
        }
    }
}

/// Decodes the output of [`encode`]. A segment sealed before totals were introduced has none.
pub(crate) fn decode(cursor: &mut ByteCursor<'_>) -> Result<SegmentTurnovers, MalformedError> {
    if cursor.is_at_end() || cursor.read_byte()? == 0 {
        return Ok(None);
    }
    let malformed = cursor.malformed_error();
    let to_u32 = |value: u64| u32::try_from(value).map_err(|_| malformed);
    let mut sums = Vec::new();
    for _ in 0..cursor.read_bounded_count(CODE_TURNOVERS_MAX)? {
        let mut sum = CodeTurnover { ledger: to_u32(cursor.read_varint()?)?, ..CodeTurnover::default() };
        sum.code = u16::try_from(cursor.read_varint()?).map_err(|_| malformed)?;
        for flow in [&mut sum.posted, &mut sum.pending] {
            flow.count = to_u32(cursor.read_varint()?)?;
            flow.amount = cursor.read_varint_u128()?;
        }
        sums.push(sum);
    }
    Ok(Some(sums))
}
