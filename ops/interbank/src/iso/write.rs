//! Converts an [`IsoMessage`] to XML. Elements are written in the order of the schemas, and are chosen by the scheme's
//! [`Guideline`]. A message has one transaction.

use super::error::WriteError;
use super::fields::{NOT_PROVIDED, fallback_transaction_id};
use super::message::{
    CreditTransfer, IsoMessage, IsoMessageBody, IsoMessageKind, OriginalReference, PaymentReturn,
    RecallOutcome, RecallRequest, RecallResolution, StatusCode, StatusRequest, TransactionStatus,
};
use super::reason::Reason;
use super::values::{self, AddressPart, Agent, CurrencyAmount, Party};
use super::writer::ElementWriter;
use jiff::Timestamp;
use jiff::civil::Date;
use serde::Deserialize;

const FEDNOW_REGISTRY: &str =
    "www2.swift.com/mystandards/#/group/Federal_Reserve_Financial_Services/FedNow_Service";
/// The paths of the ultimate debtor, the debtor, the creditor and the ultimate creditor in a transfer.
const PARTIES: [&str; 4] = ["UltmtDbtr", "Dbtr", "Cdtr", "UltmtCdtr"];
/// The same in a message about a transfer.
const QUOTED_PARTIES: [&str; 4] = ["UltmtDbtr/Pty", "Dbtr/Pty", "Cdtr/Pty", "UltmtCdtr/Pty"];

/// The usage guideline that decides which elements a message has.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Guideline {
    /// The European Payments Council's. Messages are addressed to the clearing house, in the group header.
    #[default]
    Epc,
    /// The Federal Reserve's. Messages are addressed to the other bank, in the transaction.
    Fednow,
}

/// A scheme's choices among the options of the standard.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct WireFormat {
    /// The usage guideline.
    pub guideline: Guideline,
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
    /// The category purpose of transfers, such as `CONS`.
    pub category_purpose: Option<String>,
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

    /// Returns whether messages follow the Federal Reserve's guideline.
    pub fn is_fednow(&self) -> bool {
        self.guideline == Guideline::Fednow
    }
}

/// Writes a message in UTF-8. The same message always gives the same bytes.
pub fn write(message: &IsoMessage, format: &WireFormat) -> Result<Vec<u8>, WriteError> {
    let kind = message.body.kind();
    let mut writer = DocumentWriter { xml: ElementWriter::new(), message, format };
    if format.has_application_header {
        writer.write_application_header(kind);
    }
    let xml = &mut writer.xml;
    xml.open_in_namespace("Document", format.message_name(kind));
    xml.open(kind.root_element_name());
    match &message.body {
        IsoMessageBody::Transfers(items) => writer.write_transfer(only(items)?),
        IsoMessageBody::Statuses(items) => writer.write_status(only(items)?),
        IsoMessageBody::Returns(items) => writer.write_return(only(items)?),
        IsoMessageBody::StatusRequests(items) => writer.write_status_request(only(items)?),
        IsoMessageBody::Recalls(items) => writer.write_recall(only(items)?),
        IsoMessageBody::RecallResolutions(items) => writer.write_recall_resolution(only(items)?),
        IsoMessageBody::Rejection(rejection) => {
            xml.write_id("RltdRef/Ref", &rejection.reference);
            xml.open("Rsn");
            xml.write_id("RjctgPtyRsn", &rejection.reason.code);
            xml.write_timestamp("RjctnDtTm", message.created_at);
            xml.write_free_text("RsnDesc", rejection.reason.text.as_deref(), 350);
        }
        IsoMessageBody::Receipt(receipt) => {
            writer.open_header("MsgId").close();
            writer.xml.open("Rpt");
            writer.xml.open("RltdRef");
            writer.xml.write_id("Ref", &receipt.message_id);
            writer.xml.write_optional_id("MsgNm", receipt.message_name.as_deref());
            writer.xml.close();
            writer.xml.write_text("ReqHdlg/StsCd", &receipt.code, 4);
        }
        IsoMessageBody::Statements(_) | IsoMessageBody::Notifications(_) | IsoMessageBody::Broadcast(_) => {
            return Err(WriteError { element: "Document", problem: "is of a type that Fen only receives" });
        }
    }
    writer.xml.finish()
}

fn only<T>(items: &[T]) -> Result<&T, WriteError> {
    let error = WriteError { element: "Document", problem: "must have one transaction" };
    items.first().filter(|_| items.len() == 1).ok_or(error)
}

/// The methods for a whole message leave their last elements open.
struct DocumentWriter<'a> {
    xml: ElementWriter,
    message: &'a IsoMessage,
    format: &'a WireFormat,
}

impl DocumentWriter<'_> {
    fn write_application_header(&mut self, kind: IsoMessageKind) {
        let (xml, message) = (&mut self.xml, self.message);
        xml.open("Envelope");
        xml.open_in_namespace("AppHdr", "head.001.001.02");
        for (path, mut agent) in [("Fr/FIId", message.from.clone()), ("To/FIId", message.via.clone())] {
            if let Agent::ClearingSystemMember { system, .. } = &mut agent {
                *system = None;
            }
            xml.write_agent(path, &agent);
        }
        xml.write_id("BizMsgIdr", &message.id);
        xml.write_id("MsgDefIdr", self.format.message_name(kind));
        if self.format.is_fednow() {
            let is_resolution = kind == IsoMessageKind::RecallResolution;
            xml.open("MktPrctc");
            xml.write_text("Regy", FEDNOW_REGISTRY, 350);
            xml.write_id("Id", if is_resolution { "frb.fednow.rrr.01" } else { "frb.fednow.01" });
            xml.close();
        }
        xml.write_timestamp("CreDt", message.created_at);
        xml.close();
    }

    fn open_header(&mut self, name: &'static str) -> &mut ElementWriter {
        self.xml.open(name);
        self.xml.write_id("MsgId", &self.message.id);
        self.xml.write_timestamp("CreDtTm", self.message.created_at);
        &mut self.xml
    }

    /// Writes the sender and the receiver, if this is the place that the scheme's guideline has for them.
    fn write_agents_for(&mut self, guideline: Guideline) {
        if self.format.guideline == guideline {
            self.xml.write_agent("InstgAgt", &self.message.from);
            self.xml.write_agent("InstdAgt", &self.message.to);
        }
    }

    fn close_group_header(&mut self) {
        self.write_agents_for(Guideline::Epc);
        self.xml.close();
    }

    /// Writes the group header of a message that moves money.
    fn write_settlement_header(&mut self, total: &'static str, amount: &CurrencyAmount, date: Option<Date>) {
        self.open_header("GrpHdr").write_id("NbOfTxs", "1");
        if !self.format.is_fednow() {
            self.xml.write_amount(total, amount);
            self.xml.write_date("IntrBkSttlmDt", date);
        }
        self.xml.open("SttlmInf");
        self.xml.write_id("SttlmMtd", "CLRG");
        self.xml.write_code("ClrSys", self.format.clearing_system.as_deref(), 3);
        self.xml.close();
        self.close_group_header();
    }

    fn write_case_assignment(&mut self) {
        self.xml.open("Assgnmt");
        self.xml.write_id("Id", &self.message.id);
        self.xml.write_agent("Assgnr/Agt", &self.message.from);
        self.xml.write_agent("Assgne/Agt", &self.message.to);
        self.xml.write_timestamp("CreDtTm", self.message.created_at);
        self.xml.close();
    }

    fn write_case(&mut self, name: &'static str, id: Option<&str>, creator: &Agent) {
        let Some(id) = id else { return };
        self.xml.open(name);
        self.xml.write_id("Id", id);
        self.xml.write_agent("Cretr/Agt", creator);
        self.xml.close();
    }

    fn write_payment_type(&mut self, category_purpose: Option<&str>) {
        // The Federal Reserve's codes are proprietary, although they have four letters.
        let external_length_max = if self.format.is_fednow() { 0 } else { 4 };
        self.xml.open("PmtTpInf");
        self.xml.write_code("SvcLvl", self.format.service_level.as_deref(), 4);
        self.xml.write_code("LclInstrm", self.format.local_instrument.as_deref(), external_length_max);
        self.xml.write_code("CtgyPurp", category_purpose, external_length_max);
        self.xml.close();
    }

    fn write_reason(&mut self, path: &'static str, reason: Option<&Reason>) {
        let Some(reason) = reason else { return };
        self.xml.open(path);
        if let Agent::Bic(bic) = &self.message.from {
            self.xml.write_id("Orgtr/Id/OrgId/AnyBIC", bic);
        }
        self.xml.write_code("Rsn", Some(&reason.code), 4);
        self.xml.write_free_text("AddtlInf", reason.text.as_deref(), 105);
        self.xml.close();
    }

    fn write_transfer(&mut self, transfer: &CreditTransfer) {
        let format = self.format;
        self.write_settlement_header("TtlIntrBkSttlmAmt", &transfer.amount, transfer.settlement_date);
        self.xml.open("CdtTrfTxInf");
        self.xml.open("PmtId");
        self.xml.write_optional_id("InstrId", transfer.instruction_id.as_deref());
        self.xml.write_id("EndToEndId", &transfer.end_to_end_id);
        self.xml.write_id("TxId", &transfer.transaction_id);
        self.xml.write_validated_text("UETR", transfer.uetr.as_deref(), values::is_uetr);
        self.xml.close();
        self.write_payment_type(format.category_purpose.as_deref());
        self.xml.write_amount("IntrBkSttlmAmt", &transfer.amount);
        if format.is_fednow() {
            self.xml.write_date("IntrBkSttlmDt", transfer.settlement_date);
        } else if let Some(accepted) = transfer.accepted_at {
            self.xml.write_timestamp("AccptncDtTm", accepted);
        }
        self.xml.write_id("ChrgBr", "SLEV");
        self.write_agents_for(Guideline::Fednow);
        let xml = &mut self.xml;
        write_parties(xml, PARTIES, &transfer.debtor, &transfer.creditor, transfer.initiator.as_deref());
        xml.write_code("Purp", transfer.purpose.as_deref(), 4);
        if transfer.remittance.is_some() || transfer.creditor_reference.is_some() {
            xml.open("RmtInf");
            xml.write_optional_text("Ustrd", transfer.remittance.as_deref(), 140);
        }
        if let Some(reference) = &transfer.creditor_reference {
            xml.open("Strd/CdtrRefInf");
            xml.write_id("Tp/CdOrPrtry/Cd", "SCOR");
            xml.write_id("Ref", reference);
        }
    }

    fn write_status(&mut self, status: &TransactionStatus) {
        let (original, is_fednow) = (&status.original, self.format.is_fednow());
        let is_about_message = !is_fednow && original.transaction_id.is_none();
        let is_in_group = is_about_message || (!is_fednow && status.code != StatusCode::REJECTED);
        self.open_header("GrpHdr");
        self.close_group_header();
        if !is_fednow {
            self.open_original_message("OrgnlGrpInfAndSts", original);
            self.xml.write_optional_text("GrpSts", is_in_group.then_some(status.code.as_str()), 4);
            if is_about_message {
                return self.write_reason("StsRsnInf", status.reason.as_ref());
            }
            self.xml.close();
        }
        self.open_transaction("TxInfAndSts", "StsId", &self.message.id);
        self.write_original_ids(original, is_fednow);
        self.xml.write_optional_text("TxSts", (!is_in_group).then_some(status.code.as_str()), 4);
        self.write_reason("StsRsnInf", status.reason.as_ref());
        self.finish_status(original);
    }

    fn write_status_request(&mut self, request: &StatusRequest) {
        self.open_header("GrpHdr");
        self.close_group_header();
        if !self.format.is_fednow() {
            self.open_original_message("OrgnlGrpInf", &request.original).close();
        }
        self.open_transaction("TxInf", "StsReqId", &request.id);
        self.write_original_ids(&request.original, self.format.is_fednow());
        self.finish_status(&request.original);
    }

    /// Writes the elements with which both a status and a status request end.
    fn finish_status(&mut self, original: &OriginalReference) {
        self.write_agents_for(Guideline::Fednow);
        if !self.format.is_fednow() {
            self.xml.write_timestamp("AccptncDtTm", self.original_time(original));
            self.xml.open("OrgnlTxRef");
            self.write_payment_type(None);
            self.xml.write_agent("DbtrAgt", &original.debtor.agent);
        }
    }

    fn write_return(&mut self, item: &PaymentReturn) {
        let (original, is_fednow) = (&item.original, self.format.is_fednow());
        self.write_settlement_header("TtlRtrdIntrBkSttlmAmt", &item.amount, item.settlement_date);
        self.open_transaction("TxInf", "RtrId", &item.id);
        self.write_original_settlement(original);
        self.xml.write_amount("RtrdIntrBkSttlmAmt", &item.amount);
        self.xml.write_date("IntrBkSttlmDt", item.settlement_date.filter(|_| is_fednow));
        self.xml.write_id("ChrgBr", "SLEV");
        self.write_agents_for(Guideline::Fednow);
        if is_fednow {
            self.xml.open("RtrChain");
            write_parties(&mut self.xml, QUOTED_PARTIES, &original.creditor, &original.debtor, None);
            self.xml.close();
        }
        self.write_reason("RtrRsnInf", Some(&item.reason));
        if is_fednow {
            self.xml.open("OrgnlTxRef");
            self.write_payment_type(None);
        }
        self.quote_original(original);
    }

    fn write_recall(&mut self, recall: &RecallRequest) {
        let case = self.format.is_fednow().then_some(recall.id.as_str());
        self.write_case_assignment();
        self.write_case("Case", case, &self.message.from);
        self.open_transaction("Undrlyg/TxInf", "CxlId", &recall.id);
        self.write_original_settlement(&recall.original);
        self.write_reason("CxlRsnInf", Some(&recall.reason));
        self.quote_original(&recall.original);
    }

    fn write_recall_resolution(&mut self, item: &RecallResolution) {
        let (case, is_fednow) = (item.recall_id.as_deref(), self.format.is_fednow());
        let (overall, code) = match item.outcome {
            RecallOutcome::Accepted => (if is_fednow { "IPAY" } else { "CNCL" }, "ACCR"),
            RecallOutcome::Pending => ("PDCR", "PDCR"),
            RecallOutcome::Rejected => ("RJCR", "RJCR"),
        };
        self.write_case_assignment();
        self.write_case("RslvdCase", case.filter(|_| is_fednow), &self.message.to);
        self.xml.write_id("Sts/Conf", overall);
        self.open_transaction("CxlDtls/TxInfAndSts", "CxlStsId", &item.id);
        self.write_case("RslvdCase", case.filter(|_| !is_fednow), &item.original.debtor.agent);
        self.write_original_ids(&item.original, true);
        self.xml.write_optional_id("TxCxlSts", (!is_fednow).then_some(code));
        self.write_reason("CxlStsRsnInf", item.reason.as_ref());
        self.quote_original(&item.original);
    }

    /// Opens a transaction. It needs an id of its own only where the message's does not identify it.
    fn open_transaction(&mut self, path: &'static str, id_name: &'static str, id: &str) {
        self.xml.open(path);
        self.xml.write_optional_id(id_name, (!self.format.is_fednow()).then_some(id));
    }

    fn original_time(&self, original: &OriginalReference) -> Timestamp {
        original.sent_at.unwrap_or(self.message.created_at).max(Timestamp::UNIX_EPOCH)
    }

    fn open_original_message(
        &mut self,
        name: &'static str,
        original: &OriginalReference,
    ) -> &mut ElementWriter {
        self.xml.open(name);
        for (path, text) in [("OrgnlMsgId", &original.message_id), ("OrgnlMsgNmId", &original.message_name)] {
            self.xml.write_id(path, if text.is_empty() { NOT_PROVIDED } else { text });
        }
        if self.format.is_fednow() {
            self.xml.write_timestamp("OrgnlCreDtTm", self.original_time(original));
        }
        &mut self.xml
    }

    fn write_original_ids(&mut self, original: &OriginalReference, names_message: bool) {
        if names_message {
            self.open_original_message("OrgnlGrpInf", original).close();
        }
        let [instruction, end_to_end, uetr] =
            [&original.instruction_id, &original.end_to_end_id, &original.uetr].map(Option::as_deref);
        // The reader's substitute for an optional id is not the other bank's to recognise.
        let substitutes =
            [fallback_transaction_id(uetr, instruction, end_to_end), Some(original.message_id.clone())];
        let is_substitute = self.format.is_fednow() && substitutes.contains(&original.transaction_id);
        self.xml.write_optional_id("OrgnlInstrId", instruction);
        self.xml.write_optional_id("OrgnlEndToEndId", end_to_end);
        self.xml
            .write_optional_id("OrgnlTxId", original.transaction_id.as_deref().filter(|_| !is_substitute));
        self.xml.write_validated_text("OrgnlUETR", uetr, values::is_uetr);
    }

    /// Writes the original ids, amount and date of a return or a recall.
    fn write_original_settlement(&mut self, original: &OriginalReference) {
        self.write_original_ids(original, true);
        if let Some(amount) = &original.amount {
            self.xml.write_amount("OrgnlIntrBkSttlmAmt", amount);
        }
        self.xml.write_date("OrgnlIntrBkSttlmDt", original.settlement_date);
    }

    /// Writes the copy of the original transfer with which the EPC's returns, recalls and resolutions end.
    fn quote_original(&mut self, original: &OriginalReference) {
        if self.format.is_fednow() {
            return;
        }
        self.xml.open("OrgnlTxRef");
        if let Some(amount) = &original.amount {
            self.xml.write_amount("IntrBkSttlmAmt", amount);
        }
        self.xml.write_date("IntrBkSttlmDt", original.settlement_date);
        self.write_payment_type(None);
        write_parties(&mut self.xml, QUOTED_PARTIES, &original.debtor, &original.creditor, None);
    }
}

fn write_parties(
    xml: &mut ElementWriter,
    paths: [&'static str; 4],
    from: &Party,
    to: &Party,
    initiator: Option<&str>,
) {
    write_party(xml, paths[0], from.ultimate.as_deref());
    xml.write_optional_text("InitgPty/Nm", initiator, 140);
    write_party(xml, paths[1], Some(from));
    xml.write_account("DbtrAcct", from.account.as_ref());
    xml.write_agent("DbtrAgt", &from.agent);
    xml.write_agent("CdtrAgt", &to.agent);
    write_party(xml, paths[2], Some(to));
    xml.write_account("CdtrAcct", to.account.as_ref());
    write_party(xml, paths[3], to.ultimate.as_deref());
}

fn write_party(xml: &mut ElementWriter, path: &'static str, party: Option<&Party>) {
    let Some(party) = party else { return };
    xml.open(path);
    xml.write_optional_text("Nm", party.name.as_deref(), 140);
    if party.has_address() {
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
