//! Turns a customer's credit transfer file (pain.001) into orders.
//!
//! An order's id is derived from the file's initiator and message id and from the item's position, so a file can
//! be submitted again. `fen-payments` validates the file; this module reads the fields that only a payment to
//! another bank needs.

use crate::engine::OrderRequest;
use crate::error::{InterbankError, Invalid};
use crate::ids;
use crate::iso::AddressPart;
use crate::payment::PaymentParty;
use fen_book::payment_files::BatchAcceptanceMode;
use fen_payments::iso::xml::{XmlReader, XmlToken};
use fen_payments::item::PaymentFileFormat;
use fen_payments::reason::FileError;
use fen_payments::rules::PaymentFileRules;
use jiff::civil::Date;

/// The orders of a file.
#[derive(Debug)]
pub(crate) struct PaymentOrderFile {
    /// Identifies the file by its initiator and message id.
    pub(crate) id: String,
    pub(crate) orders: Vec<OrderRequest>,
}

/// Reads a file. It is rejected as a whole if it is malformed, or if any of its items is for a day after `today`.
pub(crate) fn read(bytes: &[u8], today: Date) -> Result<PaymentOrderFile, InterbankError> {
    let rules = PaymentFileRules::default();
    let mut source = fen_payments::open::open(bytes, &rules).map_err(Invalid::PaymentFile)?;
    let file = fen_payments::check::validate_file(&mut *source, &mut |_| ()).map_err(Invalid::PaymentFile)?;
    if !matches!(file.format, PaymentFileFormat::CreditTransfer(_))
        || file.header.acceptance_mode != BatchAcceptanceMode::Items
    {
        return Err(InterbankError::field("file", "expected a pain.001 file whose items are independent"));
    }
    let id = ids::sha256_hex(format!("{}\0{}", file.header.initiator, file.header.message_id).as_bytes())
        [..32]
        .to_owned();
    let (mut orders, last_day) = parse_orders_and_latest_date(bytes).map_err(Invalid::PaymentFile)?;
    if last_day > today.to_string() {
        return Err(Invalid::FutureFile { day: last_day }.into());
    }
    for (index, order) in orders.iter_mut().enumerate() {
        order.id = Some(format!("file-{id}-{}", index + 1));
    }
    Ok(PaymentOrderFile { id, orders })
}

/// Returns the items, and the latest requested execution date.
fn parse_orders_and_latest_date(bytes: &[u8]) -> Result<(Vec<OrderRequest>, String), FileError> {
    let mut xml = XmlReader::new(bytes.strip_prefix(b"\xef\xbb\xbf").unwrap_or(bytes));
    let (mut path, mut orders, mut last_day) = (String::new(), Vec::new(), String::new());
    let (mut debtor, mut order) = (PaymentParty::default(), OrderRequest::default());
    let mut initiator = None;
    loop {
        match xml.next()? {
            XmlToken::StartTag => {
                path.push('/');
                path.push_str(xml.name().rsplit(':').next().unwrap_or_default());
                if path.ends_with("/CdtTrfTxInf/Amt/InstdAmt") {
                    order.currency = xml.attribute("Ccy").map(str::to_owned);
                }
                continue;
            }
            XmlToken::EndOfDocument => return Ok((orders, last_day)),
            XmlToken::EndTag => {}
        }
        let text = xml.text().trim();
        if path == "/Document/CstmrCdtTrfInitn/GrpHdr/InitgPty/Nm" {
            initiator = Some(text.to_owned());
        }
        let field = path.strip_prefix("/Document/CstmrCdtTrfInitn/PmtInf").unwrap_or("outside");
        match field {
            "" => debtor = PaymentParty::default(),
            "/CdtTrfTxInf" => {
                let ultimate = order.debtor.ultimate.take().or_else(|| debtor.ultimate.clone());
                let debtor = PaymentParty { ultimate, ..debtor.clone() };
                orders.push(OrderRequest {
                    debtor,
                    initiator: initiator.clone(),
                    ..std::mem::take(&mut order)
                });
            }
            "/ReqdExctnDt" | "/ReqdExctnDt/Dt" | "/ReqdExctnDt/DtTm" => {
                last_day = last_day.max(text.get(.."2026-01-01".len()).unwrap_or_default().to_owned());
            }
            "/CdtTrfTxInf/PmtId/EndToEndId" => order.end_to_end_id = Some(text.to_owned()),
            "/CdtTrfTxInf/Amt/InstdAmt" => order.amount = Some(text.to_owned()),
            "/CdtTrfTxInf/RmtInf/Strd/CdtrRefInf/Ref" => order.reference = Some(text.to_owned()),
            "/CdtTrfTxInf/RmtInf/Ustrd" => {
                order.remittance =
                    Some(order.remittance.take().map_or_else(String::new, |first| first + " ") + text);
            }
            _ => {
                if let Some(field) = field.strip_prefix("/CdtTrfTxInf/Cdtr") {
                    set_party_field(&mut order.creditor, field, text);
                } else if let Some(field) = field.strip_prefix("/Dbtr") {
                    set_party_field(&mut debtor, field, text);
                } else if let Some(field) = field.strip_prefix("/CdtTrfTxInf/UltmtCdtr") {
                    set_party_field(order.creditor.ultimate.get_or_insert_default(), field, text);
                } else if let Some(field) = field.strip_prefix("/CdtTrfTxInf/UltmtDbtr") {
                    set_party_field(order.debtor.ultimate.get_or_insert_default(), field, text);
                } else if let Some(field) = field.strip_prefix("/UltmtDbtr") {
                    set_party_field(debtor.ultimate.get_or_insert_default(), field, text);
                }
            }
        }
        path.truncate(path.rfind('/').unwrap_or_default());
    }
}

/// Sets a party's field from an element whose path begins with the party's.
fn set_party_field(party: &mut PaymentParty, field: &str, text: &str) {
    match field {
        "/Nm" => text.clone_into(&mut party.name),
        "Acct/Id/IBAN" | "Acct/Id/Othr/Id" => text.clone_into(&mut party.account),
        "Agt/FinInstnId/BIC" | "Agt/FinInstnId/BICFI" | "Agt/FinInstnId/ClrSysMmbId/MmbId"
            if party.bank.is_empty() =>
        {
            text.clone_into(&mut party.bank);
        }
        "/PstlAdr/Ctry" => party.country = Some(text.to_owned()),
        "/PstlAdr/AdrLine" => party.address.push(text.to_owned()),
        _ => {
            let element = field.strip_prefix("/PstlAdr/").filter(|_| !text.is_empty());
            let part = AddressPart::ELEMENTS.into_iter().find(|(_, name, _)| Some(*name) == element);
            party.address_parts.extend(part.map(|(part, ..)| (part, text.to_owned())));
        }
    }
}
