//! Converts a [`IsoMessage`] to XML. Elements are written in the order of the schemas.

use super::error::WriteError;
use super::message::{
    Body, CreditTransfer, IsoKind, IsoMessage, Original, Recall, RecallOutcome, Resolution, Return,
    SettlementEntry, SettlementStatement, StatusRequest, TransactionStatus,
};
use super::values::{self, AccountNumber, CurrencyAmount, Party};
use super::writer::{ElementWriter, ID};
use serde::Deserialize;

/// A scheme's choices among the options of the standard.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct WireFormat {
    /// Message versions, such as `pacs.004.001.10`. A type that is not listed has its oldest supported version.
    pub versions: Vec<String>,
    /// Whether the document is wrapped in an `Envelope`, after a business application header (head.001.001.02).
    pub header: bool,
    /// The clearing system's code in the settlement information.
    pub clearing_system: Option<String>,
    /// The service level of transfers, such as `SEPA`.
    pub service_level: Option<String>,
    /// The local instrument of transfers, such as `INST`.
    pub local_instrument: Option<String>,
}

impl WireFormat {
    /// Returns the full name of a message type, such as `pacs.008.001.08`.
    pub fn message_name(&self, kind: IsoKind) -> &'static str {
        let supported = kind.versions();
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
    if format.header {
        xml.open("Envelope");
        xml.open_in("AppHdr", "head.001.001.02");
        xml.agent("Fr/FIId", &message.from);
        xml.agent("To/FIId", &message.to);
        xml.text("BizMsgIdr", &message.id, ID);
        xml.text("MsgDefIdr", format.message_name(kind), ID);
        xml.timestamp("CreDt", message.created);
        xml.close();
    }
    xml.open_in("Document", format.message_name(kind));
    xml.open(kind.root());
    let mut document = DocumentWriter { xml, message, format };
    match &message.body {
        Body::Transfers(transfers) => document.transfers(transfers),
        Body::Statuses(statuses) => document.statuses(statuses),
        Body::Returns(returns) => document.returns(returns),
        Body::StatusRequests(requests) => document.status_requests(requests),
        Body::Recalls(recalls) => document.recalls(recalls),
        Body::Resolutions(resolutions) => document.resolutions(resolutions),
        Body::Statements(statements) => document.statements("Stmt", statements),
        Body::Notifications(notifications) => document.statements("Ntfctn", notifications),
        Body::Rejection(rejection) => {
            let xml = &mut document.xml;
            xml.text("RltdRef/Ref", &rejection.reference, ID);
            xml.open("Rsn");
            xml.text("RjctgPtyRsn", &rejection.reason.code, ID);
            xml.timestamp("RjctnDtTm", message.created);
            xml.explanation("RsnDesc", rejection.reason.text.as_deref(), 350);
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
        self.xml.check(count > 0, "GrpHdr", "has no transactions");
        self.xml.open("GrpHdr");
        self.xml.text("MsgId", &self.message.id, ID);
        self.xml.timestamp("CreDtTm", self.message.created);
    }

    fn close_group_header(&mut self) {
        self.xml.known_agent("InstgAgt", &self.message.from);
        self.xml.known_agent("InstdAgt", &self.message.to);
        self.xml.close();
    }

    /// Writes the group header of a message that moves money.
    fn settlement_header(&mut self, total_name: &'static str, amounts: &[&CurrencyAmount]) {
        self.open_group_header(amounts.len());
        self.xml.text("NbOfTxs", &amounts.len().to_string(), 15);
        let currency = amounts.first().map(|amount| amount.currency.clone()).unwrap_or_default();
        self.xml.check(
            amounts.iter().all(|amount| amount.currency == currency),
            total_name,
            "mixes currencies",
        );
        let minor = amounts.iter().fold(0_u128, |sum, amount| sum.saturating_add(amount.minor));
        self.xml.money(total_name, &CurrencyAmount { minor, currency });
        self.xml.open("SttlmInf");
        self.xml.text("SttlmMtd", "CLRG", 4);
        if let Some(system) = &self.format.clearing_system {
            self.xml.code("ClrSys", system, 3);
        }
        self.xml.close();
        self.close_group_header();
    }

    fn assignment(&mut self, count: usize) {
        self.xml.check(count > 0, "Assgnmt", "has no transactions");
        self.xml.open("Assgnmt");
        self.xml.text("Id", &self.message.id, ID);
        self.xml.agent("Assgnr/Agt", &self.message.from);
        self.xml.agent("Assgne/Agt", &self.message.to);
        self.xml.timestamp("CreDtTm", self.message.created);
        self.xml.close();
    }

    fn transfers(&mut self, transfers: &[CreditTransfer]) {
        let amounts: Vec<&CurrencyAmount> = transfers.iter().map(|transfer| &transfer.amount).collect();
        self.settlement_header("TtlIntrBkSttlmAmt", &amounts);
        for transfer in transfers {
            write_transfer(&mut self.xml, transfer, self.format);
        }
    }

    fn statuses(&mut self, statuses: &[TransactionStatus]) {
        self.open_group_header(statuses.len());
        self.close_group_header();
        let xml = &mut self.xml;
        for status in statuses.iter().filter(|status| status.original.transaction_id.is_none()) {
            xml.open("OrgnlGrpInfAndSts");
            original_message(xml, &status.original);
            xml.text("GrpSts", status.code.as_str(), 4);
            xml.reason("StsRsnInf", status.reason.as_ref());
            xml.close();
        }
        for status in statuses.iter().filter(|status| status.original.transaction_id.is_some()) {
            xml.open("TxInfAndSts");
            original_ids(xml, &status.original);
            xml.text("TxSts", status.code.as_str(), 4);
            xml.reason("StsRsnInf", status.reason.as_ref());
            xml.date("FctvIntrBkSttlmDt/Dt", status.settlement_date);
            original_reference(xml, &status.original);
            xml.close();
        }
    }

    fn returns(&mut self, returns: &[Return]) {
        let amounts: Vec<&CurrencyAmount> = returns.iter().map(|item| &item.amount).collect();
        self.settlement_header("TtlRtrdIntrBkSttlmAmt", &amounts);
        let xml = &mut self.xml;
        for item in returns {
            xml.open("TxInf");
            xml.text("RtrId", &item.id, ID);
            original_ids(xml, &item.original);
            original_settlement(xml, &item.original);
            xml.money("RtrdIntrBkSttlmAmt", &item.amount);
            xml.date("IntrBkSttlmDt", item.settlement_date);
            xml.text("ChrgBr", "SLEV", 4);
            xml.reason("RtrRsnInf", Some(&item.reason));
            xml.known_agent("OrgnlTxRef/DbtrAgt", &item.original.debtor_agent);
            xml.close();
        }
    }

    fn status_requests(&mut self, requests: &[StatusRequest]) {
        self.open_group_header(requests.len());
        self.close_group_header();
        let xml = &mut self.xml;
        for request in requests {
            xml.open("TxInf");
            xml.text("StsReqId", &request.id, ID);
            original_ids(xml, &request.original);
            original_reference(xml, &request.original);
            xml.close();
        }
    }

    fn recalls(&mut self, recalls: &[Recall]) {
        self.assignment(recalls.len());
        let xml = &mut self.xml;
        xml.open("Undrlyg");
        for recall in recalls {
            xml.open("TxInf");
            xml.text("CxlId", &recall.id, ID);
            original_ids(xml, &recall.original);
            original_settlement(xml, &recall.original);
            xml.reason("CxlRsnInf", Some(&recall.reason));
            xml.known_agent("OrgnlTxRef/DbtrAgt", &recall.original.debtor_agent);
            xml.close();
        }
    }

    fn resolutions(&mut self, resolutions: &[Resolution]) {
        self.assignment(resolutions.len());
        let xml = &mut self.xml;
        let all = |outcome| resolutions.iter().all(|resolution| resolution.outcome == outcome);
        let overall = [
            (RecallOutcome::Accepted, "CNCL"),
            (RecallOutcome::Rejected, "RJCR"),
            (RecallOutcome::Pending, "PDCR"),
        ];
        xml.text(
            "Sts/Conf",
            overall.into_iter().find(|(outcome, _)| all(*outcome)).map_or("PECR", |(_, code)| code),
            4,
        );
        xml.open("CxlDtls");
        for resolution in resolutions {
            xml.open("TxInfAndSts");
            xml.text("CxlStsId", &resolution.id, ID);
            if let Some(recall_id) = &resolution.recall_id {
                xml.open("RslvdCase");
                xml.text("Id", recall_id, ID);
                xml.agent("Cretr/Agt", &resolution.original.debtor_agent);
                xml.close();
            }
            original_ids(xml, &resolution.original);
            let code = match resolution.outcome {
                RecallOutcome::Accepted => "ACCR",
                RecallOutcome::Pending => "PDCR",
                RecallOutcome::Rejected => "RJCR",
            };
            xml.text("TxCxlSts", code, 4);
            xml.reason("CxlStsRsnInf", resolution.reason.as_ref());
            original_reference(xml, &resolution.original);
            xml.close();
        }
    }

    fn statements(&mut self, name: &'static str, statements: &[SettlementStatement]) {
        self.open_group_header(statements.len());
        let has_balances = self.message.body.kind() == IsoKind::Statement;
        let xml = &mut self.xml;
        xml.close();
        for statement in statements {
            xml.open(name);
            xml.text("Id", &statement.id, ID);
            xml.account("Acct", Some(&AccountNumber::parse(&statement.account)));
            let has_any = statement.opening.is_some() || statement.closing.is_some();
            xml.check(
                has_any == has_balances,
                "Bal",
                "is required in a statement and not allowed in a notification",
            );
            for (code, balance) in [("OPBD", &statement.opening), ("CLBD", &statement.closing)] {
                let Some(balance) = balance else { continue };
                xml.open("Bal");
                xml.text("Tp/CdOrPrtry/Cd", code, 4);
                signed_amount(xml, &balance.amount, balance.is_credit);
                xml.date("Dt/Dt", Some(balance.date));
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
    xml.optional("InstrId", transfer.instruction_id.as_deref(), ID);
    xml.text("EndToEndId", &transfer.end_to_end_id, ID);
    xml.text("TxId", &transfer.transaction_id, ID);
    xml.matching("UETR", transfer.uetr.as_deref(), values::is_uetr);
    xml.close();
    if format.service_level.is_some() || format.local_instrument.is_some() {
        xml.open("PmtTpInf");
        if let Some(level) = &format.service_level {
            xml.code("SvcLvl", level, 4);
        }
        if let Some(instrument) = &format.local_instrument {
            xml.code("LclInstrm", instrument, 4);
        }
        xml.close();
    }
    xml.money("IntrBkSttlmAmt", &transfer.amount);
    xml.date("IntrBkSttlmDt", transfer.settlement_date);
    if let Some(accepted) = transfer.accepted {
        xml.timestamp("AccptncDtTm", accepted);
    }
    xml.text("ChrgBr", "SLEV", 4);
    write_party(xml, "Dbtr", &transfer.debtor);
    xml.account("DbtrAcct", transfer.debtor.account.as_ref());
    xml.agent("DbtrAgt", &transfer.debtor.agent);
    xml.agent("CdtrAgt", &transfer.creditor.agent);
    write_party(xml, "Cdtr", &transfer.creditor);
    xml.account("CdtrAcct", transfer.creditor.account.as_ref());
    if let Some(purpose) = &transfer.purpose {
        xml.code("Purp", purpose, 4);
    }
    if transfer.remittance.is_some() || transfer.creditor_reference.is_some() {
        xml.open("RmtInf");
        xml.optional("Ustrd", transfer.remittance.as_deref(), 140);
        if let Some(reference) = &transfer.creditor_reference {
            xml.open("Strd/CdtrRefInf");
            xml.text("Tp/CdOrPrtry/Cd", "SCOR", 4);
            xml.text("Ref", reference, ID);
            xml.close();
        }
        xml.close();
    }
    xml.close();
}

fn write_party(xml: &mut ElementWriter, name: &'static str, party: &Party) {
    xml.open(name);
    xml.optional("Nm", party.name.as_deref(), 140);
    if party.country.is_some() || !party.address.is_empty() {
        xml.open("PstlAdr");
        xml.matching("Ctry", party.country.as_deref(), values::is_country);
        xml.check(party.address.len() <= 7, "AdrLine", "is repeated more than 7 times");
        for line in &party.address {
            xml.text("AdrLine", line, 70);
        }
        xml.close();
    }
    xml.close();
}

fn write_entry(xml: &mut ElementWriter, entry: &SettlementEntry) {
    xml.open("Ntry");
    signed_amount(xml, &entry.amount, entry.is_credit);
    xml.text("Sts/Cd", if entry.is_booked { "BOOK" } else { "PDNG" }, 4);
    xml.date("BookgDt/Dt", entry.booking_date);
    xml.open("BkTxCd/Domn");
    xml.text("Cd", "PMNT", 4);
    xml.open("Fmly");
    xml.text("Cd", if entry.is_credit { "RCDT" } else { "ICDT" }, 4);
    xml.text("SubFmlyCd", "OTHR", 4);
    xml.close();
    xml.close();
    xml.optional("AddtlInfInd/MsgNmId", entry.message_name.as_deref(), ID);
    xml.open("NtryDtls/TxDtls/Refs");
    xml.optional("MsgId", entry.message_id.as_deref(), ID);
    xml.optional("EndToEndId", entry.end_to_end_id.as_deref(), ID);
    xml.optional("TxId", entry.transaction_id.as_deref(), ID);
    xml.close();
    xml.close();
}

fn signed_amount(xml: &mut ElementWriter, amount: &CurrencyAmount, is_credit: bool) {
    xml.money("Amt", amount);
    xml.text("CdtDbtInd", if is_credit { "CRDT" } else { "DBIT" }, 4);
}

fn original_message(xml: &mut ElementWriter, original: &Original) {
    xml.text("OrgnlMsgId", &original.message_id, ID);
    xml.text("OrgnlMsgNmId", &original.message_name, ID);
}

fn original_ids(xml: &mut ElementWriter, original: &Original) {
    if !original.message_id.is_empty() {
        xml.open("OrgnlGrpInf");
        original_message(xml, original);
        xml.close();
    }
    xml.optional("OrgnlInstrId", original.instruction_id.as_deref(), ID);
    xml.optional("OrgnlEndToEndId", original.end_to_end_id.as_deref(), ID);
    xml.optional("OrgnlTxId", original.transaction_id.as_deref(), ID);
    xml.matching("OrgnlUETR", original.uetr.as_deref(), values::is_uetr);
}

/// Writes the original amount and date in the message types that have their own elements for them.
fn original_settlement(xml: &mut ElementWriter, original: &Original) {
    if let Some(amount) = &original.amount {
        xml.money("OrgnlIntrBkSttlmAmt", amount);
    }
    xml.date("OrgnlIntrBkSttlmDt", original.settlement_date);
}

fn original_reference(xml: &mut ElementWriter, original: &Original) {
    xml.open("OrgnlTxRef");
    if let Some(amount) = &original.amount {
        xml.money("IntrBkSttlmAmt", amount);
    }
    xml.date("IntrBkSttlmDt", original.settlement_date);
    xml.known_agent("DbtrAgt", &original.debtor_agent);
    xml.close();
}
