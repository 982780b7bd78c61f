//! Wire conversions and the client call for exporting ledger records, page by page.

use crate::client::{Client, call};
use crate::error::ClientError;
use crate::mapping::{FieldError, MessageField as _, message_mappings};
use crate::services::new_history_client;
use crate::statements::{decode_period, encode_period};
use crate::{records, wire};
use fen_book::{AccountId, LedgerCode, RecordNumber};
use fen_ledger::export::{ExportLine, ExportPage, ExportPageRequest, ExportRequest, LINES_MAX};

message_mappings! {
    ExportLine as ExportLine { booked_on, value_on } and { number: record, record: transfer }, ..wire::ExportLine::default();
}

/// Encodes a request to export ledger records.
pub fn encode_export_request(request: &ExportRequest) -> wire::ExportRequest {
    wire::ExportRequest {
        period: encode_period(&request.period),
        ledgers: request.ledgers.iter().map(|ledger| ledger.get()).collect(),
        account_ids: request.accounts.iter().filter_map(|id| records::u128_to_wire(id.get())).collect(),
        after: String::new(),
        limit: 0,
    }
}

/// Decodes the export request for one shard.
pub fn decode_shard_export_request(message: &wire::ShardExportRequest) -> (ExportRequest, ExportPageRequest) {
    let request = message.asked.as_ref();
    let ids = request.map_or_default(|request| &request.account_ids[..]);
    let ledgers = request.map_or_default(|request| &request.ledgers[..]);
    let limit = request.map_or(0, |request| request.limit);
    let export = ExportRequest {
        period: decode_period(request.and_then(|request| request.period.as_ref())),
        ledgers: ledgers.iter().map(|ledger| LedgerCode::new(*ledger)).collect(),
        accounts: ids.iter().map(|id| AccountId::new(records::u128_from_wire(Some(*id)))).collect(),
    };
    let page_request = ExportPageRequest {
        from: RecordNumber::new(message.from_record),
        below: message.below_record.map(RecordNumber::new),
        lines_max: if limit == 0 { LINES_MAX } else { limit },
    };
    (export, page_request)
}

/// Encodes a page of one shard's exported records.
pub fn encode_shard_export_page(shard: u32, page: &ExportPage) -> wire::ShardExportPage {
    let line = |line: &ExportLine| wire::ExportLine { shard, ..line.to_wire() };
    wire::ShardExportPage {
        lines: page.lines.iter().map(line).collect(),
        next_record: page.next.map(RecordNumber::get),
        below_record: page.below.get(),
        faults: page.faults.iter().map(ToString::to_string).collect(),
    }
}

/// Decodes an exported record, and returns it with the number of the shard that booked it.
pub fn decode_export_line(message: &wire::ExportLine) -> Result<(u32, ExportLine), FieldError> {
    Ok((message.shard, ExportLine::from_wire(message)?))
}

impl Client {
    /// Returns a page of exported records. `after` is the cursor from the previous page, or empty for the first.
    pub async fn export(
        &self,
        request: &ExportRequest,
        after: &str,
    ) -> Result<wire::ExportPage, ClientError> {
        let message = wire::ExportRequest { after: after.to_owned(), ..encode_export_request(request) };
        call!(self.call_with_retry, new_history_client.export(message)).await
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use fen_book::{BusinessDate, Transfer, TransferId};
    use fen_ledger::Period;

    #[test]
    fn export_messages_round_trip() {
        let day = BusinessDate::new;
        let request = ExportRequest {
            period: Period::Valued { first: day(1), last: day(2) },
            ledgers: vec![LedgerCode::new(156)],
            accounts: vec![AccountId::new(7 << 64)],
        };
        let part = wire::ShardExportRequest {
            asked: Some(encode_export_request(&request)),
            from_record: 9,
            below_record: Some(12),
        };
        let page_request = ExportPageRequest {
            from: RecordNumber::new(9),
            below: Some(RecordNumber::new(12)),
            lines_max: LINES_MAX,
        };
        assert_eq!(decode_shard_export_request(&part), (request, page_request));
        let record = Transfer { id: TransferId::new(5), ..Transfer::default() };
        let line = ExportLine { number: RecordNumber::new(9), record, booked_on: day(3), value_on: day(4) };
        let page = ExportPage {
            lines: vec![line],
            next: Some(RecordNumber::new(10)),
            below: RecordNumber::new(12),
            faults: vec!["gone".into()],
        };
        let message = encode_shard_export_page(3, &page);
        assert_eq!((message.next_record, message.below_record, message.faults.len()), (Some(10), 12, 1));
        assert_eq!(decode_export_line(&message.lines[0]), Ok((3, line)));
    }
}
