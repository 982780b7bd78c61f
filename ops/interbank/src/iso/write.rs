//! Converts an [`IsoMessage`] to XML. Elements are written in the order of the schemas.

use super::error::WriteError;
use super::message::{
    CreditTransfer, IsoMessage, IsoMessageBody, IsoMessageKind, OriginalReference, PaymentReturn,
    RecallOutcome, RecallRequest, RecallResolution, SettlementEntry, SettlementStatement, StatusRequest,
    TransactionStatus,
};
use super::values::{self, AccountNumber, AddressPart, CurrencyAmount, Party};
use super::writer::{ElementWriter, ID_LENGTH_MAX};
use serde::Deserialize;

/// A scheme's choices among the options of the standard.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct WireFormat {
    /// Message versions, such as `pacs.004.001.10`. A type that is not listed has its oldest supported version.
    pub versions: Vec<String>,
    /// Whether the document is wrapped in an `Envelope`, after a business application header (head.001.001.02).
    #[serde(rename = "header")]
    pub has_application_header: bool,
    /// The clearing system's code in the settlement information.
    pub clearing_system: Option<String>,
    /// The service level of transfers, such as `SEPA`.
    pub service_level: Option<String>,
    /// The local instrument of transfers, such as `INST`.
    pub local_instrument: Option<String>,
}

impl WireFormat {
    /// Returns the full name of a message type, such as `pacs.008.001.08`.
    pub fn message_name(&self, kind: IsoMessageKind) -> &'static str {
        let supported = kind.supported_versions();
        supported
            .iter()
            .find(|name| self.versions.iter().any(|chosen| chosen == *name))
            .unwrap_or(&supported[0])
    }
}

/// Writes a message in UTF-8. The same message always gives the same bytes.
pub fn write(message: &IsoMessage, format: &WireFormat) -> Result<Vec<u8>, WriteError> {
    let kind = message.body.kind();
    let mut xml = ElementWriter::new();
    if format.has_application_header {
        xml.open("Envelope");
        xml.open_in_namespace("AppHdr", "head.001.001.02");
        xml.write_agent("Fr/FIId", &message.from);
        xml.write_agent("To/FIId", &message.to);
        xml.write_text("BizMsgIdr", &message.id, ID_LENGTH_MAX);
        xml.write_text("MsgDefIdr", format.message_name(kind), ID_LENGTH_MAX);
        xml.write_timestamp("CreDt", message.created_at);
        xml.close();
    }
    xml.open_in_namespace("Document", format.message_name(kind));
    xml.open(kind.root_element_name());
    let mut document = DocumentWriter { xml, message, format };
    match &message.body {
        IsoMessageBody::Transfers(transfers) => document.write_transfers(transfers),
        IsoMessageBody::Statuses(statuses) => document.write_statuses(statuses),
        IsoMessageBody::Returns(returns) => document.write_returns(returns),
        IsoMessageBody::StatusRequests(requests) => document.write_status_requests(requests),
        IsoMessageBody::Recalls(recalls) => document.write_recalls(recalls),
        IsoMessageBody::RecallResolutions(resolutions) => document.write_recall_resolutions(resolutions),
        IsoMessageBody::Statements(statements) => document.write_statements("Stmt", statements),
        IsoMessageBody::Notifications(notifications) => document.write_statements("Ntfctn", notifications),
        IsoMessageBody::Rejection(rejection) => {
            let xml = &mut document.xml;
            xml.write_text("RltdRef/Ref", &rejection.reference, ID_LENGTH_MAX);
            xml.open("Rsn");
            xml.write_text("RjctgPtyRsn", &rejection.reason.code, ID_LENGTH_MAX);
            xml.write_timestamp("RjctnDtTm", message.created_at);
            xml.write_free_text("RsnDesc", rejection.reason.text.as_deref(), 350);
        }
    }
    document.xml.finish()
}

struct DocumentWriter<'a> {
    xml: ElementWriter,
    message: &'a IsoMessage,
    format: &'a WireFormat,
}

impl DocumentWriter<'_> {
    fn open_group_header(&mut self, count: usize) {
        self.xml.record_error_unless(count > 0, "GrpHdr", "has no transactions");
        self.xml.open("GrpHdr");
        self.xml.write_text("MsgId", &self.message.id, ID_LENGTH_MAX);
        self.xml.write_timestamp("CreDtTm", self.message.created_at);
    }

    fn close_group_header(&mut self) {
        self.xml.write_agent_if_known("InstgAgt", &self.message.from);
        self.xml.write_agent_if_known("InstdAgt", &self.message.to);
        self.xml.close();
    }

    /// Writes the group header of a message that moves money.
    fn write_settlement_header(&mut self, total_name: &'static str, amounts: &[&CurrencyAmount]) {
        self.open_group_header(amounts.len());
        self.xml.write_text("NbOfTxs", &amounts.len().to_string(), 15);
        let currency = amounts.first().map(|amount| amount.currency.clone()).unwrap_or_default();
        self.xml.record_error_unless(
            amounts.iter().all(|amount| amount.currency == currency),
            total_name,
            "mixes currencies",
        );
        let minor = amounts.iter().fold(0_u128, |sum, amount| sum.saturating_add(amount.minor));
        self.xml.write_amount(total_name, &CurrencyAmount { minor, currency });
        self.xml.open("SttlmInf");
        self.xml.write_text("SttlmMtd", "CLRG", 4);
        if let Some(system) = &self.format.clearing_system {
            self.xml.write_code("ClrSys", system, 3);
        }
        self.xml.close();
        self.close_group_header();
    }

    fn write_case_assignment(&mut self, count: usize) {
        self.xml.record_error_unless(count > 0, "Assgnmt", "has no transactions");
        self.xml.open("Assgnmt");
        self.xml.write_text("Id", &self.message.id, ID_LENGTH_MAX);
        self.xml.write_agent("Assgnr/Agt", &self.message.from);
        self.xml.write_agent("Assgne/Agt", &self.message.to);
        self.xml.write_timestamp("CreDtTm", self.message.created_at);
        self.xml.close();
    }

    fn write_transfers(&mut self, transfers: &[CreditTransfer]) {
        let amounts: Vec<&CurrencyAmount> = transfers.iter().map(|transfer| &transfer.amount).collect();
        self.write_settlement_header("TtlIntrBkSttlmAmt", &amounts);
        for transfer in transfers {
            write_transfer(&mut self.xml, transfer, self.format);
        }
    }

    fn write_statuses(&mut self, statuses: &[TransactionStatus]) {
        self.open_group_header(statuses.len());
        self.close_group_header();
        let xml = &mut self.xml;
        for status in statuses.iter().filter(|status| status.original.transaction_id.is_none()) {
            xml.open("OrgnlGrpInfAndSts");
            write_original_message(xml, &status.original);
            xml.write_text("GrpSts", status.code.as_str(), 4);
            xml.write_reason("StsRsnInf", status.reason.as_ref());
            xml.close();
        }
        for status in statuses.iter().filter(|status| status.original.transaction_id.is_some()) {
            xml.open("TxInfAndSts");
            write_original_ids(xml, &status.original);
            xml.write_text("TxSts", status.code.as_str(), 4);
            xml.write_reason("StsRsnInf", status.reason.as_ref());
            xml.write_date("FctvIntrBkSttlmDt/Dt", status.settlement_date);
            write_original_reference(xml, &status.original);
            xml.close();
        }
    }

    fn write_returns(&mut self, returns: &[PaymentReturn]) {
        let amounts: Vec<&CurrencyAmount> = returns.iter().map(|item| &item.amount).collect();
        self.write_settlement_header("TtlRtrdIntrBkSttlmAmt", &amounts);
        let xml = &mut self.xml;
        for item in returns {
            xml.open("TxInf");
            xml.write_text("RtrId", &item.id, ID_LENGTH_MAX);
            write_original_ids(xml, &item.original);
            write_original_settlement(xml, &item.original);
            xml.write_amount("RtrdIntrBkSttlmAmt", &item.amount);
            xml.write_date("IntrBkSttlmDt", item.settlement_date);
            xml.write_text("ChrgBr", "SLEV", 4);
            xml.write_reason("RtrRsnInf", Some(&item.reason));
            xml.write_agent_if_known("OrgnlTxRef/DbtrAgt", &item.original.debtor_agent);
            xml.close();
        }
    }

    fn write_status_requests(&mut self, requests: &[StatusRequest]) {
        self.open_group_header(requests.len());
        self.close_group_header();
        let xml = &mut self.xml;
        for request in requests {
            xml.open("TxInf");
            xml.write_text("StsReqId", &request.id, ID_LENGTH_MAX);
            write_original_ids(xml, &request.original);
            write_original_reference(xml, &request.original);
            xml.close();
        }
    }

    fn write_recalls(&mut self, recalls: &[RecallRequest]) {
        self.write_case_assignment(recalls.len());
        let xml = &mut self.xml;
        xml.open("Undrlyg");
        for recall in recalls {
            xml.open("TxInf");
            xml.write_text("CxlId", &recall.id, ID_LENGTH_MAX);
            write_original_ids(xml, &recall.original);
            write_original_settlement(xml, &recall.original);
            xml.write_reason("CxlRsnInf", Some(&recall.reason));
            xml.write_agent_if_known("OrgnlTxRef/DbtrAgt", &recall.original.debtor_agent);
            xml.close();
        }
    }

    fn write_recall_resolutions(&mut self, resolutions: &[RecallResolution]) {
        self.write_case_assignment(resolutions.len());
        let xml = &mut self.xml;
        let all = |outcome| resolutions.iter().all(|resolution| resolution.outcome == outcome);
        let overall = [
            (RecallOutcome::Accepted, "CNCL"),
            (RecallOutcome::Rejected, "RJCR"),
            (RecallOutcome::Pending, "PDCR"),
        ];
        xml.write_text(
            "Sts/Conf",
            overall.into_iter().find(|(outcome, _)| all(*outcome)).map_or("PECR", |(_, code)| code),
            4,
        );
        xml.open("CxlDtls");
        for resolution in resolutions {
            xml.open("TxInfAndSts");
            xml.write_text("CxlStsId", &resolution.id, ID_LENGTH_MAX);
            if let Some(recall_id) = &resolution.recall_id {
                xml.open("RslvdCase");
                xml.write_text("Id", recall_id, ID_LENGTH_MAX);
                xml.write_agent("Cretr/Agt", &resolution.original.debtor_agent);
                xml.close();
            }
            write_original_ids(xml, &resolution.original);
            let code = match resolution.outcome {
                RecallOutcome::Accepted => "ACCR",
                RecallOutcome::Pending => "PDCR",
                RecallOutcome::Rejected => "RJCR",
            };
            xml.write_text("TxCxlSts", code, 4);
            xml.write_reason("CxlStsRsnInf", resolution.reason.as_ref());
            write_original_reference(xml, &resolution.original);
            xml.close();
        }
    }

    fn write_statements(&mut self, name: &'static str, statements: &[SettlementStatement]) {
        self.open_group_header(statements.len());
        let has_balances = self.message.body.kind() == IsoMessageKind::Statement;
        let xml = &mut self.xml;
        xml.close();
        for statement in statements {
            xml.open(name);
            xml.write_text("Id", &statement.id, ID_LENGTH_MAX);
            xml.write_account("Acct", Some(&AccountNumber::parse(&statement.account)));
            let has_any = statement.opening_balance.is_some() || statement.closing_balance.is_some();
            xml.record_error_unless(
                has_any == has_balances,
                "Bal",
                "is required in a statement and not allowed in a notification",
            );
            for (code, balance) in
                [("OPBD", &statement.opening_balance), ("CLBD", &statement.closing_balance)]
            {
                let Some(balance) = balance else { continue };
                xml.open("Bal");
                xml.write_text("Tp/CdOrPrtry/Cd", code, 4);
                write_signed_amount(xml, &balance.amount, balance.is_credit);
                xml.write_date("Dt/Dt", Some(balance.date));
                xml.close();
            }
            for entry in &statement.entries {
                write_entry(xml, entry);
            }
            xml.close();
        }
    }
}

fn write_transfer(xml: &mut ElementWriter, transfer: &CreditTransfer, format: &WireFormat) {
    xml.open("CdtTrfTxInf");
    xml.open("PmtId");
    xml.write_optional_text("InstrId", transfer.instruction_id.as_deref(), ID_LENGTH_MAX);
    xml.write_text("EndToEndId", &transfer.end_to_end_id, ID_LENGTH_MAX);
    xml.write_text("TxId", &transfer.transaction_id, ID_LENGTH_MAX);
    xml.write_validated_text("UETR", transfer.uetr.as_deref(), values::is_uetr);
    xml.close();
    if format.service_level.is_some() || format.local_instrument.is_some() {
        xml.open("PmtTpInf");
        if let Some(level) = &format.service_level {
            xml.write_code("SvcLvl", level, 4);
        }
        if let Some(instrument) = &format.local_instrument {
            xml.write_code("LclInstrm", instrument, 4);
        }
        xml.close();
    }
    xml.write_amount("IntrBkSttlmAmt", &transfer.amount);
    xml.write_date("IntrBkSttlmDt", transfer.settlement_date);
    if let Some(accepted) = transfer.accepted_at {
        xml.write_timestamp("AccptncDtTm", accepted);
    }
    xml.write_text("ChrgBr", "SLEV", 4);
    if let Some(ultimate) = &transfer.debtor.ultimate {
        write_party(xml, "UltmtDbtr", ultimate);
    }
    xml.write_optional_text("InitgPty/Nm", transfer.initiator.as_deref(), 140);
    write_party(xml, "Dbtr", &transfer.debtor);
    xml.write_account("DbtrAcct", transfer.debtor.account.as_ref());
    xml.write_agent("DbtrAgt", &transfer.debtor.agent);
    xml.write_agent("CdtrAgt", &transfer.creditor.agent);
    write_party(xml, "Cdtr", &transfer.creditor);
    xml.write_account("CdtrAcct", transfer.creditor.account.as_ref());
    if let Some(ultimate) = &transfer.creditor.ultimate {
        write_party(xml, "UltmtCdtr", ultimate);
    }
    if let Some(purpose) = &transfer.purpose {
        xml.write_code("Purp", purpose, 4);
    }
    if transfer.remittance.is_some() || transfer.creditor_reference.is_some() {
        xml.open("RmtInf");
        xml.write_optional_text("Ustrd", transfer.remittance.as_deref(), 140);
        if let Some(reference) = &transfer.creditor_reference {
            xml.open("Strd/CdtrRefInf");
            xml.write_text("Tp/CdOrPrtry/Cd", "SCOR", 4);
            xml.write_text("Ref", reference, ID_LENGTH_MAX);
            xml.close();
        }
        xml.close();
    }
    xml.close();
}

fn write_party(xml: &mut ElementWriter, name: &'static str, party: &Party) {
    xml.open(name);
    xml.write_optional_text("Nm", party.name.as_deref(), 140);
    if party.country.is_some() || !party.address.is_empty() || !party.address_parts.is_empty() {
        xml.open("PstlAdr");
        for (part, element, length_max) in AddressPart::ELEMENTS {
            xml.write_optional_text(element, party.address_parts.get(&part).map(String::as_str), length_max);
        }
        xml.write_validated_text("Ctry", party.country.as_deref(), values::is_country_code);
        xml.record_error_unless(party.address.len() <= 7, "AdrLine", "is repeated more than 7 times");
        for line in &party.address {
            xml.write_text("AdrLine", line, 70);
        }
        xml.close();
    }
    xml.close();
}

fn write_entry(xml: &mut ElementWriter, entry: &SettlementEntry) {
    xml.open("Ntry");
    write_signed_amount(xml, &entry.amount, entry.is_credit);
    xml.write_text("Sts/Cd", if entry.is_booked { "BOOK" } else { "PDNG" }, 4);
    xml.write_date("BookgDt/Dt", entry.booking_date);
    xml.open("BkTxCd/Domn");
    xml.write_text("Cd", "PMNT", 4);
    xml.open("Fmly");
    xml.write_text("Cd", if entry.is_credit { "RCDT" } else { "ICDT" }, 4);
    xml.write_text("SubFmlyCd", "OTHR", 4);
    xml.close();
    xml.close();
    xml.write_optional_text("AddtlInfInd/MsgNmId", entry.message_name.as_deref(), ID_LENGTH_MAX);
    xml.open("NtryDtls/TxDtls/Refs");
    xml.write_optional_text("MsgId", entry.message_id.as_deref(), ID_LENGTH_MAX);
    xml.write_optional_text("EndToEndId", entry.end_to_end_id.as_deref(), ID_LENGTH_MAX);
    xml.write_optional_text("TxId", entry.transaction_id.as_deref(), ID_LENGTH_MAX);
    xml.close();
    xml.close();
}

fn write_signed_amount(xml: &mut ElementWriter, amount: &CurrencyAmount, is_credit: bool) {
    xml.write_amount("Amt", amount);
    xml.write_text("CdtDbtInd", if is_credit { "CRDT" } else { "DBIT" }, 4);
}

fn write_original_message(xml: &mut ElementWriter, original: &OriginalReference) {
    xml.write_text("OrgnlMsgId", &original.message_id, ID_LENGTH_MAX);
    xml.write_text("OrgnlMsgNmId", &original.message_name, ID_LENGTH_MAX);
}

fn write_original_ids(xml: &mut ElementWriter, original: &OriginalReference) {
    if !original.message_id.is_empty() {
        xml.open("OrgnlGrpInf");
        write_original_message(xml, original);
        xml.close();
    }
    xml.write_optional_text("OrgnlInstrId", original.instruction_id.as_deref(), ID_LENGTH_MAX);
    xml.write_optional_text("OrgnlEndToEndId", original.end_to_end_id.as_deref(), ID_LENGTH_MAX);
    xml.write_optional_text("OrgnlTxId", original.transaction_id.as_deref(), ID_LENGTH_MAX);
    xml.write_validated_text("OrgnlUETR", original.uetr.as_deref(), values::is_uetr);
}

/// Writes the original amount and date in the message types that have their own elements for them.
fn write_original_settlement(xml: &mut ElementWriter, original: &OriginalReference) {
    if let Some(amount) = &original.amount {
        xml.write_amount("OrgnlIntrBkSttlmAmt", amount);
    }
    xml.write_date("OrgnlIntrBkSttlmDt", original.settlement_date);
}

fn write_original_reference(xml: &mut ElementWriter, original: &OriginalReference) {
    xml.open("OrgnlTxRef");
    if let Some(amount) = &original.amount {
        xml.write_amount("IntrBkSttlmAmt", amount);
    }
    xml.write_date("IntrBkSttlmDt", original.settlement_date);
    xml.write_agent_if_known("DbtrAgt", &original.debtor_agent);
    xml.close();
}
