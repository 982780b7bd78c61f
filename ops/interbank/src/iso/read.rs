//! Finds the message in a document or envelope, and converts it to an [`IsoMessage`].

use super::error::{ReadError, ReadErrorKind};
use super::fields::{ID_LENGTH_MAX, ReadResult, fallback_transaction_id};
use super::message::{
    CreditTransfer, IsoMessage, IsoMessageBody, IsoMessageKind, MessageRejection, PaymentReturn,
    RecallOutcome, RecallRequest, RecallResolution, Receipt, SettlementEntry, SettlementStatement,
    StatementBalance, StatusCode, StatusRequest, TransactionStatus,
};
use super::reason::{self, Reason};
use super::tree::{ElementRef, XmlTree};
use super::values::{self, Agent, CurrencyAmount};
use super::write::WireFormat;
use jiff::Timestamp;
use serde::Deserialize;

/// How much of an oversized message is searched for its id.
const MESSAGE_ID_SEARCH_BYTES: usize = 8 << 10;

const NAMESPACE_PREFIX: &str = "urn:iso:std:iso:20022:tech:xsd:";

/// Size limits for received messages.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct IsoLimits {
    /// The maximum size of a message, including statements.
    pub message_bytes_max: usize,
    /// The maximum number of transfers or returns in a message.
    pub transactions_max: usize,
}

/// Reads a message in one of the format's versions. It may be a bare `Document`, or be wrapped in any envelope with or
/// without a business application header.
pub fn read(bytes: &[u8], format: &WireFormat, limits: &IsoLimits) -> Result<IsoMessage, ReadError> {
    let limit = limits.message_bytes_max;
    let is_oversized = bytes.len() > limit;
    let bytes = if is_oversized { bytes.get(..MESSAGE_ID_SEARCH_BYTES).unwrap_or(bytes) } else { bytes };
    let (tree, parsed) = XmlTree::parse(bytes);
    let parts = tree.outermost_matching_elements(|name| {
        name == "AppHdr" || IsoMessageKind::from_root_element_name(name).is_some()
    });
    let (headers, roots): (Vec<ElementRef<'_>>, Vec<ElementRef<'_>>) =
        parts.into_iter().partition(|part| part.name() == "AppHdr");
    let header = headers.first().copied();
    let root = roots
        .first()
        .copied()
        .or_else(|| tree.outermost_matching_elements(|name| name == "Document").first().copied());
    let name = root
        .and_then(|root| root.resolve_namespace(bytes))
        .and_then(|namespace| namespace.strip_prefix(NAMESPACE_PREFIX).map(str::to_owned))
        .filter(|name| values::is_valid_xml_text(name, ID_LENGTH_MAX));

    let convert = || {
        if is_oversized {
            return Err(ReadErrorKind::TooLarge { limit, unit: "bytes" });
        }
        parsed?;
        let (Some(root), Some(name)) = (root, &name) else { return Err(ReadErrorKind::Unsupported) };
        let kind = IsoMessageKind::from_root_element_name(root.name())
            .filter(|kind| format.message_name(*kind) == name);
        if roots.len() > 1 || headers.len() > 1 {
            return Err(root.invalid_element_error("..", "contains more than one message"));
        }
        read_message(kind.ok_or(ReadErrorKind::Unsupported)?, root, header, format, limits)
    };
    convert().map_err(|kind| {
        let ids = tree.outermost_matching_elements(|name| matches!(name, "MsgId" | "Assgnmt" | "BizMsgIdr"));
        let ids = ids.into_iter().map(|node| node.find_by_path("Id").unwrap_or(node).text_content());
        let message_id =
            ids.take(2).find(|id| values::is_valid_xml_text(id, ID_LENGTH_MAX)).map(str::to_owned);
        ReadError { kind, message_id, message_name: name.clone() }
    })
}

fn read_message(
    kind: IsoMessageKind,
    root: ElementRef<'_>,
    header: Option<ElementRef<'_>>,
    format: &WireFormat,
    limits: &IsoLimits,
) -> ReadResult<IsoMessage> {
    use {IsoMessageBody as Body, IsoMessageKind as Kind};
    // An administrative message may have no id and no time of its own.
    let (id, created_at) =
        match ["GrpHdr", "Assgnmt"].into_iter().find(|name| root.find_by_path(name).is_some()) {
            None if kind.name().starts_with("admi") => {
                let own = root.read_first_id(&["MsgId/MsgId", "RltdRef/Ref", "EvtInf/EvtCd"])?;
                let id = header.and_then(|header| header.id("BizMsgIdr").ok()).or(own);
                let created_at =
                    root.read_timestamp("Rsn/RjctnDtTm")?.or(root.read_timestamp("MsgId/CreDtTm")?);
                (id.unwrap_or_default(), created_at.unwrap_or(Timestamp::UNIX_EPOCH))
            }
            name => {
                let group = root.required_element(name.unwrap_or("GrpHdr"))?;
                let id = group.id(if name == Some("Assgnmt") { "Id" } else { "MsgId" })?;
                (id, group.require_present("CreDtTm", group.read_timestamp("CreDtTm")?)?)
            }
        };
    let places =
        ["GrpHdr", "Assgnmt", "CdtTrfTxInf", "TxInfAndSts", "TxInf"].map(|name| root.find_by_path(name));
    let agent = |paths: [&'static str; 2]| {
        let mut candidates = places.into_iter().flatten().flat_map(|place| paths.map(|path| (place, path)));
        let found = candidates.find(|(place, path)| place.find_by_path(path).is_some());
        found.map_or(Ok(Agent::Unknown), |(place, path)| place.read_agent(path))
    };
    if matches!(kind, Kind::Recall | Kind::RecallResolution) {
        root.required_element("Assgnmt/Assgnr").and(root.required_element("Assgnmt/Assgne"))?;
    }
    let (from, to) = (agent(["InstgAgt", "Assgnr/Agt"])?, agent(["InstdAgt", "Assgne/Agt"])?);
    let via = header.map_or(Ok(Agent::Unknown), |header| header.read_agent("To/FIId"))?;
    let body = match kind {
        Kind::Transfer => Body::Transfers(read_transfers(root, limits)?),
        Kind::Status => Body::Statuses(read_statuses(root)?),
        Kind::Return => Body::Returns(read_returns(root, &id, limits)?),
        Kind::StatusRequest => Body::StatusRequests(read_status_requests(root, &id)?),
        Kind::Recall => Body::Recalls(read_recalls(root, &id)?),
        Kind::RecallResolution => Body::RecallResolutions(read_recall_resolutions(root, &id)?),
        Kind::Statement => Body::Statements(read_statements(root, "Stmt")?),
        // Other schemes send a statement too, so their reports are intraday and may overlap.
        Kind::Report if format.is_fednow() => Body::Statements(read_statements(root, "Rpt")?),
        Kind::Report => Body::Notifications(read_statements(root, "Rpt")?),
        Kind::DebitCreditNotification => Body::Notifications(read_statements(root, "Ntfctn")?),
        Kind::Rejection => Body::Rejection(MessageRejection {
            reference: root.id("RltdRef/Ref")?,
            reason: Reason { code: root.id("Rsn/RjctgPtyRsn")?, text: root.read_text("Rsn/RsnDesc", 350)? },
        }),
        Kind::Broadcast => {
            let event = root.required_element("EvtInf")?;
            Body::Broadcast(format!(
                "{} {}",
                event.id("EvtCd")?,
                event.join_child_texts("EvtParam").unwrap_or_default()
            ))
        }
        Kind::Receipt => Body::Receipt(Receipt {
            message_id: root.id("Rpt/RltdRef/Ref")?,
            message_name: root.read_text("Rpt/RltdRef/MsgNm", ID_LENGTH_MAX)?,
            code: root.id("Rpt/ReqHdlg/StsCd")?,
        }),
    };
    Ok(IsoMessage { id, created_at, from, to, via, body })
}

/// Returns the transactions of a message that moves money, after checking their number.
fn transaction_elements<'a>(
    root: ElementRef<'a>,
    name: &'a str,
    limits: &IsoLimits,
) -> ReadResult<Vec<ElementRef<'a>>> {
    let nodes: Vec<ElementRef<'a>> = root.children_named(name).collect();
    if nodes.len() > limits.transactions_max {
        return Err(ReadErrorKind::TooLarge { limit: limits.transactions_max, unit: "transactions" });
    }
    root.require_present(name, nodes.first())?;
    if root.id("GrpHdr/NbOfTxs")?.parse() != Ok(nodes.len()) {
        return Err(root.invalid_element_error("GrpHdr/NbOfTxs", "is not the number of transactions"));
    }
    Ok(nodes)
}

fn check_total_amount<'a>(
    root: ElementRef<'a>,
    path: &'a str,
    amounts: &[&CurrencyAmount],
) -> ReadResult<()> {
    let Some(total) = root.read_amount(path)? else { return Ok(()) };
    let is_equal = amounts.iter().all(|amount| amount.currency == total.currency)
        && amounts.iter().map(|amount| amount.minor).sum::<u128>() == total.minor;
    if is_equal {
        Ok(())
    } else {
        Err(root.invalid_element_error(path, "is not the sum of the transactions"))
    }
}

fn read_transfers(root: ElementRef<'_>, limits: &IsoLimits) -> ReadResult<Vec<CreditTransfer>> {
    let date = root.read_date("GrpHdr/IntrBkSttlmDt")?;
    let mut transfers = Vec::new();
    for node in transaction_elements(root, "CdtTrfTxInf", limits)? {
        let ids = node.required_element("PmtId")?;
        let (instruction_id, end_to_end_id) =
            (ids.read_text("InstrId", ID_LENGTH_MAX)?, ids.id("EndToEndId")?);
        let uetr = ids.read_uetr("UETR")?;
        let transaction_id = ids.read_text("TxId", ID_LENGTH_MAX)?.or_else(|| {
            fallback_transaction_id(uetr.as_deref(), instruction_id.as_deref(), Some(&end_to_end_id))
        });
        let remittance = node.optional_element("RmtInf")?;
        let mut structured = remittance.into_iter().flat_map(|remittance| remittance.children_named("Strd"));
        transfers.push(CreditTransfer {
            transaction_id: ids.require_present("TxId", transaction_id)?,
            instruction_id,
            end_to_end_id,
            uetr,
            amount: node.require_present("IntrBkSttlmAmt", node.read_amount("IntrBkSttlmAmt")?)?,
            settlement_date: node.read_date("IntrBkSttlmDt")?.or(date),
            accepted_at: node.read_timestamp("AccptncDtTm")?,
            debtor: node.read_party(["Dbtr", "DbtrAcct", "DbtrAgt", "UltmtDbtr"])?,
            creditor: node.read_party(["Cdtr", "CdtrAcct", "CdtrAgt", "UltmtCdtr"])?,
            initiator: node.read_text("InitgPty/Nm", 140)?,
            party_names: node.read_names(&["CdtrAgt"])?,
            purpose: node.read_first_id(&["Purp/Cd", "Purp/Prtry"])?,
            remittance: remittance.and_then(|remittance| remittance.join_child_texts("Ustrd")),
            creditor_reference: structured
                .find_map(|part| part.read_text("CdtrRefInf/Ref", ID_LENGTH_MAX).transpose())
                .transpose()?,
        });
    }
    let amounts: Vec<&CurrencyAmount> = transfers.iter().map(|transfer| &transfer.amount).collect();
    check_total_amount(root, "GrpHdr/TtlIntrBkSttlmAmt", &amounts)?;
    Ok(transfers)
}

fn read_returns(
    root: ElementRef<'_>,
    message_id: &str,
    limits: &IsoLimits,
) -> ReadResult<Vec<PaymentReturn>> {
    let (group, date) = (root.optional_element("OrgnlGrpInf")?, root.read_date("GrpHdr/IntrBkSttlmDt")?);
    let group_reason = group.map_or(Ok(None), |group| group.read_reason("RtrRsnInf"))?;
    let nodes = transaction_elements(root, "TxInf", limits)?;
    let mut returns = Vec::new();
    for node in &nodes {
        let id = node
            .read_text("RtrId", ID_LENGTH_MAX)?
            .or_else(|| (nodes.len() == 1).then(|| message_id.to_owned()));
        let reason = node.read_reason("RtrRsnInf")?.or_else(|| group_reason.clone());
        returns.push(PaymentReturn {
            id: node.require_present("RtrId", id)?,
            original: node.read_original_reference(group)?,
            amount: node.require_present("RtrdIntrBkSttlmAmt", node.read_amount("RtrdIntrBkSttlmAmt")?)?,
            settlement_date: node.read_date("IntrBkSttlmDt")?.or(date),
            reason: reason.unwrap_or_else(|| Reason::new(reason::REASON_NOT_SPECIFIED)),
            party_names: node.read_names(&["RtrChain/CdtrAgt", "OrgnlTxRef/DbtrAgt"])?,
        });
    }
    let amounts: Vec<&CurrencyAmount> = returns.iter().map(|item| &item.amount).collect();
    check_total_amount(root, "GrpHdr/TtlRtrdIntrBkSttlmAmt", &amounts)?;
    Ok(returns)
}

/// Returns the only element of a list.
fn single_element<'a>(nodes: &[ElementRef<'a>]) -> Option<ElementRef<'a>> {
    nodes.first().copied().filter(|_| nodes.len() == 1)
}

/// Reads the status of each transaction, and of each group that lists no transactions. A transaction without a
/// status or reason of its own has its group's, as in SEPA's confirmations.
fn read_statuses(root: ElementRef<'_>) -> ReadResult<Vec<TransactionStatus>> {
    let groups: Vec<ElementRef<'_>> = root.children_named("OrgnlGrpInfAndSts").collect();
    let mut group_statuses = Vec::new();
    let mut by_id = std::collections::HashMap::new();
    for (index, group) in groups.iter().enumerate() {
        let original = group.read_original_message_reference()?;
        by_id.insert(original.message_id.clone(), index);
        group_statuses.push(group.read_text("GrpSts", 4)?.map(|code| (original, code)));
    }
    let group_reasons =
        groups.iter().map(|group| group.read_reason("StsRsnInf")).collect::<ReadResult<Vec<_>>>()?;
    let mut is_listed = vec![false; groups.len()];
    let mut statuses = Vec::new();
    for node in root.children_named("TxInfAndSts") {
        let original = node.read_original_reference(single_element(&groups))?;
        let (mut code, mut reason) = (node.read_text("TxSts", 4)?, node.read_reason("StsRsnInf")?);
        if let Some(&index) = by_id.get(&original.message_id) {
            is_listed[index] = true;
            if code.is_none() {
                code = group_statuses[index].as_ref().map(|(_, code)| code.clone());
                reason = reason.or_else(|| group_reasons[index].clone());
            }
        }
        let code = StatusCode::new(&node.require_present("TxSts", code)?);
        statuses.push(TransactionStatus {
            original,
            code,
            reason,
            settlement_date: node.read_date_or_timestamp("FctvIntrBkSttlmDt")?,
        });
    }
    for ((status, reason), is_listed) in group_statuses.into_iter().zip(group_reasons).zip(is_listed) {
        if let Some((original, code)) = status.filter(|_| !is_listed) {
            statuses.push(TransactionStatus {
                original,
                code: StatusCode::new(&code),
                reason,
                settlement_date: None,
            });
        }
    }
    Ok(statuses)
}

fn read_status_requests(root: ElementRef<'_>, message_id: &str) -> ReadResult<Vec<StatusRequest>> {
    let groups: Vec<ElementRef<'_>> = root.children_named("OrgnlGrpInf").collect();
    let mut requests = Vec::new();
    for node in root.children_named("TxInf") {
        let id = node.read_text("StsReqId", ID_LENGTH_MAX)?.unwrap_or_else(|| message_id.to_owned());
        requests.push(StatusRequest { id, original: node.read_original_reference(single_element(&groups))? });
    }
    if requests.is_empty() {
        for group in groups {
            requests.push(StatusRequest {
                id: message_id.to_owned(),
                original: group.read_original_message_reference()?,
            });
        }
    }
    Ok(requests)
}

fn read_recalls(root: ElementRef<'_>, message_id: &str) -> ReadResult<Vec<RecallRequest>> {
    let case = root.read_text("Case/Id", ID_LENGTH_MAX)?.unwrap_or_else(|| message_id.to_owned());
    let mut recalls = Vec::new();
    for underlying in root.children_named("Undrlyg") {
        let group = underlying.optional_element("OrgnlGrpInfAndCxl")?;
        let group_reason = group.map_or(Ok(None), |group| group.read_reason("CxlRsnInf"))?;
        let whole = group.filter(|_| underlying.find_by_path("TxInf").is_none());
        for node in underlying.children_named("TxInf").chain(whole) {
            let reason = node.read_reason("CxlRsnInf")?.or_else(|| group_reason.clone());
            recalls.push(RecallRequest {
                id: node.read_first_id(&["CxlId", "GrpCxlId", "Case/Id"])?.unwrap_or_else(|| case.clone()),
                original: node.read_original_reference(group)?,
                reason: reason.unwrap_or_else(|| Reason::new(reason::REASON_NOT_SPECIFIED)),
            });
        }
    }
    root.require_present("Undrlyg/TxInf", recalls.first())?;
    Ok(recalls)
}

fn read_recall_resolutions(root: ElementRef<'_>, message_id: &str) -> ReadResult<Vec<RecallResolution>> {
    let overall = root.required_element("Sts")?.read_text("Conf", 4)?;
    let case = root.read_text("RslvdCase/Id", ID_LENGTH_MAX)?;
    let mut resolutions = Vec::new();
    for details in root.children_named("CxlDtls") {
        let group = details.optional_element("OrgnlGrpInfAndSts")?;
        let group_case = group
            .map_or(Ok(None), |group| group.read_text("RslvdCase/Id", ID_LENGTH_MAX))?
            .or_else(|| case.clone());
        let whole = group.filter(|_| details.find_by_path("TxInfAndSts").is_none());
        for node in details.children_named("TxInfAndSts").chain(whole) {
            let code = node.read_first_id(&["TxCxlSts", "GrpCxlSts"])?;
            resolutions.push(RecallResolution {
                id: node.read_text("CxlStsId", ID_LENGTH_MAX)?.unwrap_or_else(|| message_id.to_owned()),
                recall_id: node.read_text("RslvdCase/Id", ID_LENGTH_MAX)?.or_else(|| group_case.clone()),
                original: node.read_original_reference(group)?,
                outcome: match code.as_deref().or(overall.as_deref()) {
                    Some("ACCR" | "CNCL" | "IPAY" | "PECR") => RecallOutcome::Accepted,
                    Some("RJCR") => RecallOutcome::Rejected,
                    _ => RecallOutcome::Pending,
                },
                reason: node.read_reason("CxlStsRsnInf")?,
            });
        }
    }
    Ok(resolutions)
}

fn read_statements<'a>(root: ElementRef<'a>, name: &'a str) -> ReadResult<Vec<SettlementStatement>> {
    root.require_present(name, root.find_by_path(name))?;
    let mut statements = Vec::new();
    for node in root.children_named(name) {
        let mut statement = SettlementStatement { id: node.id("Id")?, ..SettlementStatement::default() };
        node.require_present("Acct", node.read_account("Acct")?)?;
        for entry in node.children_named("Ntry") {
            statement.entries.append(&mut read_entry_transactions(entry)?);
        }
        if name == "Rpt" {
            // A report of totals or balances lists nothing. The others have the same id on every day.
            if statement.entries.is_empty() {
                continue;
            }
            statement.date = node.read_date("CreDtTm")?;
            statement.id.extend(statement.date.map(|date| format!("-{date}")));
        }
        let code = |node: &ElementRef<'a>| node.find_by_path("Tp/CdOrPrtry/Cd").map(ElementRef::text_content);
        if let Some(node) = node.children_named("Bal").find(|node| code(node) == Some("CLBD")) {
            statement.date = Some(node.require_present("Dt", node.read_date_or_timestamp("Dt")?)?);
            statement.closing_balance = Some(StatementBalance {
                amount: node.require_present("Amt", node.read_amount("Amt")?)?,
                is_credit: node.require_present("CdtDbtInd", node.read_credit_indicator()?)?,
            });
        }
        statements.push(statement);
    }
    Ok(statements)
}

/// Returns one entry for each transaction. If the details do not add up to the booked amount, the entry is
/// returned whole and without references, so that reconciliation reports it.
fn read_entry_transactions(node: ElementRef<'_>) -> ReadResult<Vec<SettlementEntry>> {
    let whole = SettlementEntry {
        amount: node.require_present("Amt", node.read_amount("Amt")?)?,
        is_credit: node.require_present("CdtDbtInd", node.read_credit_indicator()?)?,
        is_booked: node.required_element("Sts")?.read_text("Cd", 4)?.is_some_and(|code| code == "BOOK"),
        message_id: node.read_text("AddtlInfInd/MsgId", ID_LENGTH_MAX)?,
        message_name: node.read_text("AddtlInfInd/MsgNmId", ID_LENGTH_MAX)?,
        ..SettlementEntry::default()
    };
    let details: Vec<ElementRef<'_>> =
        node.children_named("NtryDtls").flat_map(|details| details.children_named("TxDtls")).collect();
    let mut parts = Vec::new();
    for detail in &details {
        let (uetr, instruction) =
            (detail.read_uetr("Refs/UETR")?, detail.read_text("Refs/InstrId", ID_LENGTH_MAX)?);
        let end_to_end_id = detail.read_text("Refs/EndToEndId", ID_LENGTH_MAX)?;
        let mut part = SettlementEntry {
            message_id: detail.read_text("Refs/MsgId", ID_LENGTH_MAX)?.or_else(|| whole.message_id.clone()),
            transaction_id: detail.read_text("Refs/TxId", ID_LENGTH_MAX)?.or_else(|| {
                fallback_transaction_id(uetr.as_deref(), instruction.as_deref(), end_to_end_id.as_deref())
            }),
            ..whole.clone()
        };
        if details.len() > 1 {
            part.amount =
                detail.read_amount("Amt")?.or(detail.read_amount("AmtDtls/TxAmt/Amt")?).unwrap_or_default();
            part.is_credit = detail.read_credit_indicator()?.unwrap_or(whole.is_credit);
        }
        parts.push(part);
    }
    let side = |is_credit: bool| -> u128 {
        parts.iter().filter(|part| part.is_credit == is_credit).map(|part| part.amount.minor).sum()
    };
    let adds_up = !parts.is_empty()
        && parts.iter().all(|part| part.amount.currency == whole.amount.currency)
        && side(whole.is_credit) == side(!whole.is_credit) + whole.amount.minor;
    Ok(if adds_up { parts } else { vec![whole] })
}
