//! Finds the message in a document or envelope, and converts it to a [`IsoMessage`].

use super::error::{ReadError, ReadErrorKind};
use super::fields::{ID, ReadResult, substitute_id};
use super::message::{
    Balance, Body, CreditTransfer, IsoKind, IsoMessage, MessageRejection, Recall, RecallOutcome, Resolution,
    Return, SettlementEntry, SettlementStatement, StatusCode, StatusRequest, TransactionStatus,
};
use super::reason::{self, Reason};
use super::tree::{ElementRef, Tree};
use super::values::{self, Agent, CurrencyAmount};
use jiff::Timestamp;
use serde::Deserialize;

/// How much of an oversized message is searched for its id.
const PREFIX_BYTES: usize = 8 << 10;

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

impl Default for IsoLimits {
    fn default() -> Self {
        Self { message_bytes_max: 32 << 20, transactions_max: 10_000 }
    }
}

/// Reads a message in any supported version. It may be a bare `Document`, or be wrapped in any envelope with or
/// without a business application header.
pub fn read(bytes: &[u8], limits: &IsoLimits) -> Result<IsoMessage, ReadError> {
    read_versions(bytes, limits, &|kind, name| kind.versions().contains(&name))
}

/// Reads a message whose type and full name satisfy `is_supported`.
pub(crate) fn read_versions(
    bytes: &[u8],
    limits: &IsoLimits,
    is_supported: &dyn Fn(IsoKind, &str) -> bool,
) -> Result<IsoMessage, ReadError> {
    let limit = limits.message_bytes_max.min(i32::MAX as usize);
    let is_oversized = bytes.len() > limit;
    let bytes = if is_oversized { bytes.get(..PREFIX_BYTES).unwrap_or(bytes) } else { bytes };
    let (tree, parsed) = Tree::parse(bytes);
    let parts = tree.outermost(|name| name == "AppHdr" || kind_of_root(name).is_some());
    let (headers, roots): (Vec<ElementRef<'_>>, Vec<ElementRef<'_>>) =
        parts.into_iter().partition(|part| part.name() == "AppHdr");
    let header = headers.first().copied();
    let root = roots.first().copied().or_else(|| tree.outermost(|name| name == "Document").first().copied());
    let name = root
        .and_then(|root| root.namespace(bytes))
        .and_then(|namespace| namespace.strip_prefix(NAMESPACE_PREFIX).map(str::to_owned))
        .filter(|name| values::is_text(name, ID));

    let convert = || {
        if is_oversized {
            return Err(ReadErrorKind::TooLarge { limit, unit: "bytes" });
        }
        parsed?;
        let (Some(root), Some(name)) = (root, &name) else { return Err(ReadErrorKind::Unsupported) };
        let kind = kind_of_root(root.name()).filter(|kind| is_supported(*kind, name));
        if roots.len() > 1 || headers.len() > 1 {
            return Err(root.invalid("..", "contains more than one message"));
        }
        message(kind.ok_or(ReadErrorKind::Unsupported)?, root, header, limits)
    };
    convert().map_err(|kind| {
        let ids = tree.outermost(|name| matches!(name, "MsgId" | "Assgnmt" | "BizMsgIdr"));
        let ids = ids.into_iter().map(|node| node.find("Id").unwrap_or(node).content());
        let message_id = ids.take(2).find(|id| values::is_text(id, ID)).map(str::to_owned);
        ReadError { kind, message_id, message_name: name.clone() }
    })
}

fn kind_of_root(name: &str) -> Option<IsoKind> {
    IsoKind::ALL.into_iter().find(|kind| kind.root() == name)
}

fn message(
    kind: IsoKind,
    root: ElementRef<'_>,
    header: Option<ElementRef<'_>>,
    limits: &IsoLimits,
) -> ReadResult<IsoMessage> {
    let (id, created, mut from, mut to) = match kind {
        IsoKind::Rejection => {
            let id = header.and_then(|header| header.id("BizMsgIdr").ok());
            let created = root.timestamp("Rsn/RjctnDtTm")?.unwrap_or(Timestamp::UNIX_EPOCH);
            (id.unwrap_or(root.id("RltdRef/Ref")?), created, Agent::Unknown, Agent::Unknown)
        }
        IsoKind::Recall | IsoKind::Resolution => {
            let case = root.required("Assgnmt")?;
            case.required("Assgnr")?;
            case.required("Assgne")?;
            let created = case.need("CreDtTm", case.timestamp("CreDtTm")?)?;
            (case.id("Id")?, created, case.agent("Assgnr/Agt")?, case.agent("Assgne/Agt")?)
        }
        IsoKind::Transfer
        | IsoKind::Status
        | IsoKind::Return
        | IsoKind::StatusRequest
        | IsoKind::Statement
        | IsoKind::Notification => {
            let group = root.required("GrpHdr")?;
            let first = ["CdtTrfTxInf", "TxInfAndSts", "TxInf"].into_iter().find_map(|name| root.find(name));
            let agents =
                first.filter(|_| group.find("InstgAgt").is_none() && group.find("InstdAgt").is_none());
            let agents = agents.unwrap_or(group);
            let created = group.need("CreDtTm", group.timestamp("CreDtTm")?)?;
            (group.id("MsgId")?, created, agents.agent("InstgAgt")?, agents.agent("InstdAgt")?)
        }
    };
    if let Some(header) = header {
        for (agent, path) in [(&mut from, "Fr/FIId"), (&mut to, "To/FIId")] {
            let named = header.agent(path)?;
            if named != Agent::Unknown {
                *agent = named;
            }
        }
    }
    let body = match kind {
        IsoKind::Transfer => Body::Transfers(transfers(root, limits)?),
        IsoKind::Status => Body::Statuses(statuses(root)?),
        IsoKind::Return => Body::Returns(returns(root, &id, limits)?),
        IsoKind::StatusRequest => Body::StatusRequests(status_requests(root, &id)?),
        IsoKind::Recall => Body::Recalls(recalls(root, &id)?),
        IsoKind::Resolution => Body::Resolutions(resolutions(root, &id)?),
        IsoKind::Statement => Body::Statements(statements(root, "Stmt")?),
        IsoKind::Notification => Body::Notifications(statements(root, "Ntfctn")?),
        IsoKind::Rejection => Body::Rejection(MessageRejection {
            reference: root.id("RltdRef/Ref")?,
            reason: Reason { code: root.id("Rsn/RjctgPtyRsn")?, text: root.text("Rsn/RsnDesc", 350)? },
        }),
    };
    Ok(IsoMessage { id, created, from, to, body })
}

/// Returns the transactions of a message that moves money, after checking their number.
fn transactions<'a>(
    root: ElementRef<'a>,
    name: &'a str,
    limits: &IsoLimits,
) -> ReadResult<Vec<ElementRef<'a>>> {
    let nodes: Vec<ElementRef<'a>> = root.all(name).collect();
    if nodes.len() > limits.transactions_max {
        return Err(ReadErrorKind::TooLarge { limit: limits.transactions_max, unit: "transactions" });
    }
    root.need(name, nodes.first())?;
    if root.id("GrpHdr/NbOfTxs")?.parse() != Ok(nodes.len()) {
        return Err(root.invalid("GrpHdr/NbOfTxs", "is not the number of transactions"));
    }
    Ok(nodes)
}

fn check_total<'a>(root: ElementRef<'a>, path: &'a str, amounts: &[&CurrencyAmount]) -> ReadResult<()> {
    let Some(total) = root.money(path)? else { return Ok(()) };
    let is_equal = amounts.iter().all(|amount| amount.currency == total.currency)
        && amounts.iter().map(|amount| amount.minor).sum::<u128>() == total.minor;
    if is_equal { Ok(()) } else { Err(root.invalid(path, "is not the sum of the transactions")) }
}

fn transfers(root: ElementRef<'_>, limits: &IsoLimits) -> ReadResult<Vec<CreditTransfer>> {
    let date = root.date("GrpHdr/IntrBkSttlmDt")?;
    let mut transfers = Vec::new();
    for node in transactions(root, "CdtTrfTxInf", limits)? {
        let ids = node.required("PmtId")?;
        let (instruction_id, end_to_end_id) = (ids.text("InstrId", ID)?, ids.id("EndToEndId")?);
        let uetr = ids.uetr("UETR")?;
        let transaction_id = ids
            .text("TxId", ID)?
            .or_else(|| substitute_id(uetr.as_deref(), instruction_id.as_deref(), Some(&end_to_end_id)));
        let remittance = node.optional("RmtInf")?;
        let mut structured = remittance.into_iter().flat_map(|remittance| remittance.all("Strd"));
        transfers.push(CreditTransfer {
            transaction_id: ids.need("TxId", transaction_id)?,
            instruction_id,
            end_to_end_id,
            uetr,
            amount: node.need("IntrBkSttlmAmt", node.money("IntrBkSttlmAmt")?)?,
            settlement_date: node.date("IntrBkSttlmDt")?.or(date),
            accepted: node.timestamp("AccptncDtTm")?,
            debtor: node.party(["Dbtr", "DbtrAcct", "DbtrAgt"])?,
            creditor: node.party(["Cdtr", "CdtrAcct", "CdtrAgt"])?,
            purpose: node.any_id(&["Purp/Cd", "Purp/Prtry"])?,
            remittance: remittance.and_then(|remittance| remittance.lines("Ustrd")),
            creditor_reference: structured
                .find_map(|part| part.text("CdtrRefInf/Ref", ID).transpose())
                .transpose()?,
        });
    }
    let amounts: Vec<&CurrencyAmount> = transfers.iter().map(|transfer| &transfer.amount).collect();
    check_total(root, "GrpHdr/TtlIntrBkSttlmAmt", &amounts)?;
    Ok(transfers)
}

fn returns(root: ElementRef<'_>, message_id: &str, limits: &IsoLimits) -> ReadResult<Vec<Return>> {
    let (group, date) = (root.optional("OrgnlGrpInf")?, root.date("GrpHdr/IntrBkSttlmDt")?);
    let group_reason = group.map_or(Ok(None), |group| group.reason("RtrRsnInf"))?;
    let nodes = transactions(root, "TxInf", limits)?;
    let mut returns = Vec::new();
    for node in &nodes {
        let id = node.text("RtrId", ID)?.or_else(|| (nodes.len() == 1).then(|| message_id.to_owned()));
        let reason = node.reason("RtrRsnInf")?.or_else(|| group_reason.clone());
        returns.push(Return {
            id: node.need("RtrId", id)?,
            original: node.original(group)?,
            amount: node.need("RtrdIntrBkSttlmAmt", node.money("RtrdIntrBkSttlmAmt")?)?,
            settlement_date: node.date("IntrBkSttlmDt")?.or(date),
            reason: reason.unwrap_or_else(|| Reason::new(reason::NOT_SPECIFIED)),
        });
    }
    let amounts: Vec<&CurrencyAmount> = returns.iter().map(|item| &item.amount).collect();
    check_total(root, "GrpHdr/TtlRtrdIntrBkSttlmAmt", &amounts)?;
    Ok(returns)
}

/// Returns the only element of a list.
fn sole<'a>(nodes: &[ElementRef<'a>]) -> Option<ElementRef<'a>> {
    nodes.first().copied().filter(|_| nodes.len() == 1)
}

/// Reads the status of each transaction, and of each group that lists no transactions. A transaction without a
/// status or reason of its own has its group's, as in SEPA's confirmations.
fn statuses(root: ElementRef<'_>) -> ReadResult<Vec<TransactionStatus>> {
    let groups: Vec<ElementRef<'_>> = root.all("OrgnlGrpInfAndSts").collect();
    let mut group_statuses = Vec::new();
    let mut by_id = std::collections::HashMap::new();
    for (index, group) in groups.iter().enumerate() {
        let original = group.original_group()?;
        by_id.insert(original.message_id.clone(), index);
        group_statuses.push(group.text("GrpSts", 4)?.map(|code| (original, code)));
    }
    let group_reasons =
        groups.iter().map(|group| group.reason("StsRsnInf")).collect::<ReadResult<Vec<_>>>()?;
    let mut is_listed = vec![false; groups.len()];
    let mut statuses = Vec::new();
    for node in root.all("TxInfAndSts") {
        let original = node.original(sole(&groups))?;
        let (mut code, mut reason) = (node.text("TxSts", 4)?, node.reason("StsRsnInf")?);
        if let Some(&index) = by_id.get(&original.message_id) {
            is_listed[index] = true;
            if code.is_none() {
                code = group_statuses[index].as_ref().map(|(_, code)| code.clone());
                reason = reason.or_else(|| group_reasons[index].clone());
            }
        }
        let code = StatusCode::parse(&node.need("TxSts", code)?);
        statuses.push(TransactionStatus {
            original,
            code,
            reason,
            settlement_date: node.date_choice("FctvIntrBkSttlmDt")?,
        });
    }
    for ((status, reason), is_listed) in group_statuses.into_iter().zip(group_reasons).zip(is_listed) {
        if let Some((original, code)) = status.filter(|_| !is_listed) {
            statuses.push(TransactionStatus {
                original,
                code: StatusCode::parse(&code),
                reason,
                settlement_date: None,
            });
        }
    }
    Ok(statuses)
}

fn status_requests(root: ElementRef<'_>, message_id: &str) -> ReadResult<Vec<StatusRequest>> {
    let groups: Vec<ElementRef<'_>> = root.all("OrgnlGrpInf").collect();
    let mut requests = Vec::new();
    for node in root.all("TxInf") {
        let id = node.text("StsReqId", ID)?.unwrap_or_else(|| message_id.to_owned());
        requests.push(StatusRequest { id, original: node.original(sole(&groups))? });
    }
    if requests.is_empty() {
        for group in groups {
            requests.push(StatusRequest { id: message_id.to_owned(), original: group.original_group()? });
        }
    }
    Ok(requests)
}

fn recalls(root: ElementRef<'_>, message_id: &str) -> ReadResult<Vec<Recall>> {
    let case = root.text("Case/Id", ID)?.unwrap_or_else(|| message_id.to_owned());
    let mut recalls = Vec::new();
    for underlying in root.all("Undrlyg") {
        let group = underlying.optional("OrgnlGrpInfAndCxl")?;
        let group_reason = group.map_or(Ok(None), |group| group.reason("CxlRsnInf"))?;
        let whole = group.filter(|_| underlying.find("TxInf").is_none());
        for node in underlying.all("TxInf").chain(whole) {
            let reason = node.reason("CxlRsnInf")?.or_else(|| group_reason.clone());
            recalls.push(Recall {
                id: node.any_id(&["CxlId", "GrpCxlId", "Case/Id"])?.unwrap_or_else(|| case.clone()),
                original: node.original(group)?,
                reason: reason.unwrap_or_else(|| Reason::new(reason::NOT_SPECIFIED)),
            });
        }
    }
    root.need("Undrlyg/TxInf", recalls.first())?;
    Ok(recalls)
}

fn resolutions(root: ElementRef<'_>, message_id: &str) -> ReadResult<Vec<Resolution>> {
    let overall = root.required("Sts")?.text("Conf", 4)?;
    let case = root.text("RslvdCase/Id", ID)?;
    let mut resolutions = Vec::new();
    for details in root.all("CxlDtls") {
        let group = details.optional("OrgnlGrpInfAndSts")?;
        let group_case =
            group.map_or(Ok(None), |group| group.text("RslvdCase/Id", ID))?.or_else(|| case.clone());
        let whole = group.filter(|_| details.find("TxInfAndSts").is_none());
        for node in details.all("TxInfAndSts").chain(whole) {
            let code = node.any_id(&["TxCxlSts", "GrpCxlSts"])?;
            resolutions.push(Resolution {
                id: node.text("CxlStsId", ID)?.unwrap_or_else(|| message_id.to_owned()),
                recall_id: node.text("RslvdCase/Id", ID)?.or_else(|| group_case.clone()),
                original: node.original(group)?,
                outcome: match code.as_deref().or(overall.as_deref()) {
                    Some("ACCR" | "CNCL" | "IPAY") => RecallOutcome::Accepted,
                    Some("RJCR") => RecallOutcome::Rejected,
                    _ => RecallOutcome::Pending,
                },
                reason: node.reason("CxlStsRsnInf")?,
            });
        }
    }
    Ok(resolutions)
}

fn statements<'a>(root: ElementRef<'a>, name: &'a str) -> ReadResult<Vec<SettlementStatement>> {
    let mut statements = Vec::new();
    for node in root.all(name) {
        let mut entries = Vec::new();
        for entry in node.all("Ntry") {
            entries.append(&mut split_entry(entry)?);
        }
        statements.push(SettlementStatement {
            id: node.id("Id")?,
            account: node.need("Acct", node.account("Acct")?)?.id().to_owned(),
            opening: balance(node, &["OPBD", "PRCD"])?,
            closing: balance(node, &["CLBD"])?,
            entries,
        });
    }
    root.need(name, statements.first())?;
    Ok(statements)
}

fn balance(statement: ElementRef<'_>, codes: &[&str]) -> ReadResult<Option<Balance>> {
    let has_code = |node: &ElementRef<'_>| {
        node.find("Tp/CdOrPrtry/Cd").is_some_and(|code| codes.contains(&code.content()))
    };
    let Some(node) = statement.all("Bal").find(has_code) else { return Ok(None) };
    Ok(Some(Balance {
        amount: node.need("Amt", node.money("Amt")?)?,
        is_credit: node.need("CdtDbtInd", node.is_credit()?)?,
        date: node.need("Dt", node.date_choice("Dt")?)?,
    }))
}

/// Returns one entry for each transaction. If the details do not add up to the booked amount, the entry is
/// returned whole and without references, so that reconciliation reports it.
fn split_entry(node: ElementRef<'_>) -> ReadResult<Vec<SettlementEntry>> {
    let whole = SettlementEntry {
        amount: node.need("Amt", node.money("Amt")?)?,
        is_credit: node.need("CdtDbtInd", node.is_credit()?)?,
        is_booked: node.required("Sts")?.text("Cd", 4)?.is_some_and(|code| code == "BOOK"),
        booking_date: node.date_choice("BookgDt")?,
        message_id: node.text("AddtlInfInd/MsgId", ID)?,
        message_name: node.text("AddtlInfInd/MsgNmId", ID)?,
        ..SettlementEntry::default()
    };
    let details: Vec<ElementRef<'_>> =
        node.all("NtryDtls").flat_map(|details| details.all("TxDtls")).collect();
    let mut parts = Vec::new();
    for detail in &details {
        let (uetr, instruction) = (detail.uetr("Refs/UETR")?, detail.text("Refs/InstrId", ID)?);
        let end_to_end_id = detail.text("Refs/EndToEndId", ID)?;
        let mut part = SettlementEntry {
            message_id: detail.text("Refs/MsgId", ID)?.or_else(|| whole.message_id.clone()),
            transaction_id: detail
                .text("Refs/TxId", ID)?
                .or_else(|| substitute_id(uetr.as_deref(), instruction.as_deref(), end_to_end_id.as_deref())),
            end_to_end_id,
            ..whole.clone()
        };
        if details.len() > 1 {
            part.amount = detail.money("Amt")?.or(detail.money("AmtDtls/TxAmt/Amt")?).unwrap_or_default();
            part.is_credit = detail.is_credit()?.unwrap_or(whole.is_credit);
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
