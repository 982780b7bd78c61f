"""The messages that the clearing house writes, and the facts that it reads from the bank's."""

from __future__ import annotations

import time
import uuid
from collections.abc import Sequence
from dataclasses import dataclass
from datetime import datetime, timezone
from decimal import Decimal
from typing import Any

import binding
import guidelines
from binding import Elements, Unreadable, every, first
from schemes import Scheme
from xsdata.models.datatype import XmlDate, XmlDateTime

TRANSFER, STATUS, STATUS_REQUEST = "pacs.008.001.08", "pacs.002.001.10", "pacs.028.001.03"
RECALL, RESOLUTION, REJECTION = "camt.056.001.08", "camt.029.001.09", "admi.002.001.01"
STATEMENT, NOTIFICATION = "camt.053.001.08", "camt.054.001.08"
REPORT, BROADCAST, RECEIPT = "camt.052.001.08", "admi.004.001.02", "admi.007.001.01"


@dataclass(eq=False)
class Transaction:
    """A credit transfer or a return, in either direction."""

    id: str
    end_to_end_id: str
    cents: int
    is_from_bank: bool
    message_id: str
    message_name: str
    account: str = ""
    """The account at the connected bank."""
    remittance: str | None = None
    accepted: float = 0
    status: str = "pending"
    """`pending`, `settled` or `rejected`."""
    reason: str | None = None
    answer: str | None = None
    """The bank's response to a transaction from the clearing house: `accepted` or `rejected`."""
    original: Transaction | None = None
    """The transfer that this return moves back."""
    returned_by: Transaction | None = None
    """The return that has settled or is pending."""
    uetr: str | None = None
    """All attempts to make a payment share it, and so do its returns."""
    is_copy_rejected: bool = False
    is_unposted: bool = False
    """Whether the bank accepted it without posting, so that further statuses follow."""

    @property
    def signed_cents(self) -> int:
        """The effect on the bank's position if the transaction settles."""
        return -self.cents if self.is_from_bank else self.cents


@dataclass(frozen=True)
class Item:
    """One transaction of a message from the bank. Absent values are empty."""

    name: str
    message_id: str
    id: str = ""
    original_id: str = ""
    original_name: str = ""
    end_to_end_id: str = ""
    cents: int = 0
    currency: str = ""
    account: str = ""
    accepted: float = 0
    """The time from which the scheme's clock runs. A status quotes that of its subject."""
    status: str = ""
    reason: str = ""
    uetr: str = ""


TRANSACTIONS = {
    "pacs.008": ("FIToFICstmrCdtTrf", "CdtTrfTxInf"),
    "pacs.002": ("FIToFIPmtStsRpt", "TxInfAndSts"),
    "pacs.004": ("PmtRtr", "TxInf"),
    "pacs.028": ("FIToFIPmtStsReq", "TxInf"),
    "camt.056": ("FIToFIPmtCxlReq", "Undrlyg/TxInf"),
    "camt.029": ("RsltnOfInvstgtn", "CxlDtls/TxInfAndSts"),
    "admi.007": ("RctAck", "Rpt"),
}


def read(scheme: Scheme, data: bytes) -> list[Item]:
    """Returns the transactions of a message. The rejection of a whole message has none."""
    parts = binding.split(data)
    names = [name for name, _ in parts]
    known = {TRANSFER, STATUS, scheme.return_name, STATUS_REQUEST, RECALL, RESOLUTION} | (
        {REJECTION, RECEIPT} if scheme.is_fednow else set()
    )
    if not names or names[:-1] != [binding.HEADER] * scheme.is_fednow or names[-1] not in known:
        raise Unreadable(f"the scheme has no message {names}")
    name = names[-1]
    # Parsing empties the elements, so the rules are checked first.
    if broken := guidelines.check(scheme, name, [element for _, element in parts]):
        raise Unreadable(f"{name} breaks the scheme's rules: {broken}")
    *headers, document = [binding.parse(name, element) for name, element in parts]
    if any(first(header, "MsgDefIdr") != name for header in headers):
        raise Unreadable("the header names another message")
    if name == REJECTION:
        return []
    root_name, path = TRANSACTIONS[name[:8]]
    root = first(document, root_name)
    return [read_item(scheme, name, root, node) for node in every(root, path)]


def read_item(scheme: Scheme, name: str, root: Any, node: Any) -> Item:
    message_id = first(root, "GrpHdr/MsgId", "Assgnmt/Id", "MsgId/MsgId")
    amount = first(node, "IntrBkSttlmAmt", "RtrdIntrBkSttlmAmt")
    accepted = first(node, "AccptncDtTm", "OrgnlGrpInf/OrgnlCreDtTm") or first(root, "GrpHdr/CreDtTm")
    if amount and amount.value * 100 % 1:
        raise Unreadable("the amount has a fraction of a cent")
    status = first(node, "TxSts") or first(root, "OrgnlGrpInfAndSts/GrpSts", "Sts/Conf") or ""
    return Item(
        name=name,
        message_id=message_id,
        id=(first(root, "Case/Id") or message_id) if scheme.is_fednow else first(node, "PmtId/TxId", "RtrId", "CxlId") or "",
        original_id=first(node, "OrgnlGrpInf/OrgnlMsgId" if scheme.is_fednow else "OrgnlTxId", "RltdRef/Ref") or "",
        original_name=first(node, "OrgnlGrpInf/OrgnlMsgNmId") or first(root, "OrgnlGrpInf/OrgnlMsgNmId") or "",
        end_to_end_id=first(node, "PmtId/EndToEndId", "OrgnlEndToEndId") or "",
        cents=int(amount.value * 100) if amount else 0,
        currency=amount.ccy if amount else "",
        account=first(node, "DbtrAcct/Id/IBAN", "DbtrAcct/Id/Othr/Id") or "",
        accepted=accepted.to_datetime().timestamp() if accepted else 0,
        status=getattr(status, "value", status),
        reason=first(node, "StsRsnInf/Rsn/Cd", "RtrRsnInf/Rsn/Cd", "CxlRsnInf/Rsn/Cd", "CxlStsRsnInf/Rsn/Cd") or "",
        uetr=first(node, "PmtId/UETR", "OrgnlUETR") or "",
    )


def new_id() -> str:
    """Returns an id that every scheme accepts. In FedNow, that of a message must begin with a date."""
    return f"{datetime.now(timezone.utc):%Y%m%d}H{uuid.uuid4().hex[-16:].upper()}"


def timestamp(seconds: float) -> XmlDateTime:
    return XmlDateTime.from_datetime(datetime.fromtimestamp(round(seconds, 3), timezone.utc))


def today() -> XmlDate:
    return XmlDate.from_date(datetime.now(timezone.utc).date())


class Writer:
    """Writes the clearing house's messages in a scheme's format."""

    def __init__(self, scheme: Scheme) -> None:
        self.scheme = scheme

    def transfer(self, payment: Transaction, debtor_account: str, creditor_name: str = "Customer") -> bytes:
        transaction = {
            "PmtId": {"EndToEndId": payment.end_to_end_id, "TxId": self.transaction_id(payment), "UETR": payment.uetr},
            "IntrBkSttlmAmt": self.amount(payment.cents),
            "AccptncDtTm": timestamp(payment.accepted),
            "ChrgBr": "SLEV",
            "Dbtr/Nm": "Åsa Öberg & Söhne",
            "DbtrAcct": self.account(debtor_account),
            "DbtrAgt": self.agent(self.scheme.other_bank),
            "CdtrAgt": self.agent(self.scheme.bank),
            "Cdtr/Nm": creditor_name,
            "CdtrAcct": self.account(payment.account),
            "RmtInf/Ustrd": payment.remittance,
        }
        body = {"GrpHdr": self.settlement_header(payment), "CdtTrfTxInf": transaction}
        return self.message(TRANSFER, payment.message_id, {"FIToFICstmrCdtTrf": body})

    def payment_return(self, item: Transaction, original: Transaction) -> bytes:
        transaction = {
            "RtrId": self.transaction_id(item),
            **self.original(original),
            "OrgnlIntrBkSttlmAmt": self.amount(original.cents),
            "RtrdIntrBkSttlmAmt": self.amount(item.cents),
            "RtrRsnInf/Rsn/Cd": item.reason,
            "OrgnlTxRef/DbtrAgt": self.debtor_agent(original),
        }
        body = {"GrpHdr": self.settlement_header(item), "TxInf": transaction}
        return self.message(item.message_name, item.message_id, {"PmtRtr": body})

    def status(self, subject: Transaction, code: str, reason: str | None = None) -> bytes:
        message_id = new_id()
        transaction = {
            **self.original(subject),
            "StsRsnInf/Rsn/Cd": (reason or subject.reason) if code == "RJCT" else None,
            "OrgnlTxRef/DbtrAgt": self.debtor_agent(subject),
        }
        body: dict[str, Any] = {"GrpHdr": self.header(message_id), "TxInfAndSts": transaction}
        if code == "ACCP":
            # SEPA's positive confirmation has its status in the group.
            body["OrgnlGrpInfAndSts"] = {**transaction.pop("OrgnlGrpInf"), "GrpSts": code}
        else:
            transaction["TxSts"] = code
        return self.message(STATUS, message_id, {"FIToFIPmtStsRpt": body})

    def rejection(self, reference: str, name: str) -> bytes:
        """Rejects a whole message as unreadable."""
        message_id = new_id()
        if self.scheme.is_fednow:
            return self.message(REJECTION, message_id, {REJECTION: {"RltdRef/Ref": reference, "Rsn/RjctgPtyRsn": "FF01"}})
        group = {"OrgnlMsgId": reference, "OrgnlMsgNmId": name, "GrpSts": "RJCT", "StsRsnInf/Rsn/Cd": "FF01"}
        return self.message(
            STATUS, message_id, {"FIToFIPmtStsRpt": {"GrpHdr": self.header(message_id), "OrgnlGrpInfAndSts": group}}
        )

    def recall(self, recall_id: str, payment: Transaction, reason: str) -> bytes:
        transaction = {
            "CxlId": recall_id,
            **self.original(payment),
            "OrgnlIntrBkSttlmAmt": self.amount(payment.cents),
            "CxlRsnInf/Rsn/Cd": reason,
            "OrgnlTxRef/DbtrAgt": self.debtor_agent(payment),
        }
        return self.message(
            RECALL, recall_id, {"FIToFIPmtCxlReq": {"Assgnmt": self.assignment(recall_id), "Undrlyg/TxInf": transaction}}
        )

    def receipt(self, item: Item) -> bytes:
        message_id = new_id()
        report = {"RltdRef": {"Ref": item.message_id, "MsgNm": item.name}, "ReqHdlg/StsCd": "TS01"}
        return self.message(RECEIPT, message_id, {"RctAck": {"MsgId/MsgId": message_id, "Rpt": report}})

    def rollover(self) -> bytes:
        return self.message(BROADCAST, new_id(), {"SysEvtNtfctn/EvtInf": {"EvtCd": "ROLL", "EvtTm": timestamp(time.time())}})

    def recall_rejection(self, message_id: str, recall_id: str, payment: Transaction, reason: str) -> bytes:
        transaction = {
            "CxlStsId": message_id,
            "RslvdCase": {"Id": recall_id, "Cretr/Agt": self.agent(self.scheme.bank)},
            **self.original(payment),
            "TxCxlSts": "RJCR",
            "CxlStsRsnInf/Rsn/Cd": reason,
            "OrgnlTxRef/DbtrAgt": self.debtor_agent(payment),
        }
        body = {"Assgnmt": self.assignment(message_id), "Sts/Conf": "RJCR", "CxlDtls/TxInfAndSts": transaction}
        return self.message(RESOLUTION, message_id, {"RsltnOfInvstgtn": body})

    def notification(self, settled: Sequence[Transaction]) -> bytes:
        message_id = new_id()
        body = {"GrpHdr": {"MsgId": message_id, "CreDtTm": timestamp(time.time())}, "Ntfctn": self.report(message_id, settled)}
        return self.message(NOTIFICATION, message_id, {"BkToCstmrDbtCdtNtfctn": body})

    def statement(self, statement_id: str, opening_cents: int, settled: Sequence[Transaction]) -> bytes:
        closing_cents = opening_cents + sum(item.signed_cents for item in settled)
        balances = [
            {"Tp/CdOrPrtry/Cd": code, **self.signed(cents), "Dt/Dt": today()}
            for code, cents in (("OPBD", opening_cents), ("CLBD", closing_cents))
        ]
        report = {**self.report(statement_id, settled), "Bal": balances}
        body = {"GrpHdr": {"MsgId": statement_id, "CreDtTm": timestamp(time.time())}, "Stmt": report}
        return self.message(STATEMENT, statement_id, {"BkToCstmrStmt": body})

    def activity_report(self, report_id: str, settled: Sequence[Transaction]) -> bytes:
        """FedNow's replacement for a statement. It has no balances, and also lists messages that move no money."""
        now, report = timestamp(time.time()), self.report(report_id, settled)
        other = {**self.signed(0), "Sts/Cd": "INFO", "BkTxCd/Prtry/Cd": "RCVD", "AddtlInfInd/MsgNmId": BROADCAST}
        report = {**report, "CreDtTm": now, "Ntry": [*report["Ntry"], other]}
        return self.message(REPORT, report_id, {"BkToCstmrAcctRpt": {"GrpHdr": {"MsgId": "AADR", "CreDtTm": now}, "Rpt": report}})

    def report(self, report_id: str, settled: Sequence[Transaction]) -> Elements:
        entries = [
            {
                **self.signed(item.signed_cents),
                "Sts/Cd": "BOOK",
                "BookgDt/Dt": today(),
                "BkTxCd": {},
                "AddtlInfInd/MsgNmId": item.message_name,
                "NtryDtls/TxDtls/Refs": {
                    "MsgId": item.message_id,
                    "EndToEndId": item.end_to_end_id,
                    "UETR": item.uetr,
                    "TxId": self.transaction_id(item),
                },
            }
            for item in settled
        ]
        return {"Id": report_id, "Acct/Id/Othr/Id": self.scheme.bank, "Ntry": entries}

    def message(self, name: str, message_id: str, document: Elements) -> bytes:
        # Real senders differ in their use of prefixes, so the batch scheme has one.
        text = binding.render(name, document, "doc" if self.scheme.cycle_seconds else None)
        if self.scheme.is_fednow:
            header = {
                "Fr/FIId": self.agent(self.scheme.house),
                "To/FIId": self.agent(self.scheme.bank),
                "BizMsgIdr": message_id,
                "MsgDefIdr": name,
                "CreDt": timestamp(time.time()),
            }
            text = f"<Envelope>{binding.render(binding.HEADER, header)}{text}</Envelope>"
        return f'<?xml version="1.0" encoding="UTF-8"?>\n{text}'.encode()

    def header(self, message_id: str) -> Elements:
        agents = {"InstgAgt": self.sender(), "InstdAgt": self.agent(self.scheme.bank)}
        return {"MsgId": message_id, "CreDtTm": timestamp(time.time()), **agents}

    def settlement_header(self, item: Transaction) -> Elements:
        settlement = {"NbOfTxs": "1", "IntrBkSttlmDt": today(), "SttlmInf/SttlmMtd": "CLRG"}
        return {**self.header(item.message_id), "CreDtTm": timestamp(item.accepted), **settlement}

    def assignment(self, message_id: str) -> Elements:
        agents = {"Assgnr/Agt": self.sender(), "Assgne/Agt": self.agent(self.scheme.bank)}
        return {"Id": message_id, **agents, "CreDtTm": timestamp(time.time())}

    def sender(self) -> Elements:
        """FedNow passes on the other bank's messages, and a SEPA clearing house sends its own."""
        return self.agent(self.scheme.other_bank if self.scheme.is_fednow else self.scheme.house)

    def original(self, item: Transaction) -> dict[str, Any]:
        group = {"OrgnlMsgId": item.message_id, "OrgnlMsgNmId": item.message_name}
        ids = {"OrgnlEndToEndId": item.end_to_end_id or None, "OrgnlTxId": self.transaction_id(item), "OrgnlUETR": item.uetr}
        return {"OrgnlGrpInf": group, **ids}

    def transaction_id(self, item: Transaction) -> str | None:
        """FedNow's unique key is the message id, and a transaction id is optional."""
        return None if self.scheme.is_fednow and item.uetr else item.id

    def debtor_agent(self, item: Transaction) -> Elements:
        return self.agent(self.scheme.bank if item.is_from_bank else self.scheme.other_bank)

    def agent(self, bank: str) -> Elements:
        if self.scheme.is_fednow:
            return {"FinInstnId/ClrSysMmbId": {"ClrSysId/Cd": "USABA", "MmbId": bank}}
        return {"FinInstnId/BICFI": bank}

    def account(self, number: str) -> Elements:
        return {"Id/Othr/Id" if self.scheme.is_fednow else "Id/IBAN": number}

    def amount(self, cents: int) -> Elements:
        return {"value": Decimal(cents).scaleb(-2), "Ccy": self.scheme.currency}

    def signed(self, cents: int) -> Elements:
        return {"Amt": self.amount(abs(cents)), "CdtDbtInd": "DBIT" if cents < 0 else "CRDT"}
