"""What the schemes demand of a bank's messages beyond ISO's schemas.

The FedNow rules are taken from the Federal Reserve's schemas, sample messages and Operating Procedures 2.1. The SEPA rules
are taken from others' summaries of the EPC's implementation guidelines.
"""

from __future__ import annotations

import re
from typing import Any

from lxml import etree
from schemes import Scheme

MEMBER = "FinInstnId/ClrSysMmbId"
ORIGINAL = "OrgnlGrpInf/OrgnlMsgId OrgnlGrpInf/OrgnlMsgNmId"
FEDNOW_ORIGINAL = f"{ORIGINAL} OrgnlGrpInf/OrgnlCreDtTm"
FEDNOW_AGENTS = f"InstgAgt/{MEMBER}/ClrSysId/Cd=USABA InstdAgt/{MEMBER}/ClrSysId/Cd=USABA"
FEDNOW_SETTLEMENT = "NbOfTxs=1 SttlmInf/SttlmMtd=CLRG SttlmInf/ClrSys/Cd=FDN !IntrBkSttlmDt !InstgAgt !InstdAgt"
SEPA_SETTLEMENT = "IntrBkSttlmDt SttlmInf/SttlmMtd"
SEPA_TYPE = "PmtTpInf/SvcLvl/Cd=SEPA"
SEPA_STATUS = f"OrgnlEndToEndId OrgnlTxId AccptncDtTm OrgnlTxRef/{SEPA_TYPE} OrgnlTxRef/DbtrAgt !OrgnlGrpInf"
SEPA_COPY = f"{ORIGINAL} OrgnlTxId OrgnlTxRef/{SEPA_TYPE} OrgnlTxRef/Dbtr OrgnlTxRef/DbtrAgt OrgnlTxRef/Cdtr"
ORIGINATOR = "Orgtr/Id/OrgId/AnyBIC"

Rules = dict[str, dict[str, str]]
"""By message and by element: `PATH` must exist, `PATH=A|B` must have one of the values, and `!PATH` must not exist.
The rules of an element that ends in `?` apply only if it exists."""

FEDNOW: Rules = {
    "pacs.008": {
        "GrpHdr": f"{FEDNOW_SETTLEMENT} !TtlIntrBkSttlmAmt",
        "CdtTrfTxInf": "PmtTpInf/LclInstrm/Prtry=FDNA PmtTpInf/CtgyPurp/Prtry=CONS|BIZZ IntrBkSttlmDt ChrgBr=SLEV "
        f"{FEDNOW_AGENTS} Dbtr/Nm DbtrAcct Cdtr/Nm CdtrAcct !AccptncDtTm",
    },
    "pacs.002": {
        ".": "!OrgnlGrpInfAndSts !GrpHdr/InstgAgt",
        "TxInfAndSts": f"{FEDNOW_ORIGINAL} TxSts=ACTC|ACWP|ACCC|PDNG|BLCK|RJCT {FEDNOW_AGENTS} !StsId !OrgnlTxRef",
        "TxInfAndSts/StsRsnInf?": "Rsn/Cd !Orgtr",
    },
    "pacs.004": {
        "GrpHdr": f"{FEDNOW_SETTLEMENT} !TtlRtrdIntrBkSttlmAmt",
        "TxInf": f"{FEDNOW_ORIGINAL} OrgnlIntrBkSttlmAmt OrgnlIntrBkSttlmDt IntrBkSttlmDt ChrgBr=SLEV {FEDNOW_AGENTS} "
        "RtrChain/Dbtr RtrChain/CdtrAgt RtrChain/Cdtr RtrRsnInf/Rsn/Cd OrgnlTxRef/PmtTpInf/LclInstrm/Prtry=FDNA",
    },
    "pacs.028": {".": "!GrpHdr/InstgAgt", "TxInf": f"{FEDNOW_ORIGINAL} {FEDNOW_AGENTS} !StsReqId !OrgnlTxRef"},
    "camt.056": {
        "Case": "Id Cretr",
        "Undrlyg/TxInf": f"{FEDNOW_ORIGINAL} OrgnlIntrBkSttlmAmt OrgnlIntrBkSttlmDt CxlRsnInf/Rsn/Cd !CxlId !OrgnlTxRef",
    },
    "camt.029": {
        ".": "RslvdCase/Id RslvdCase/Cretr Sts/Conf=IPAY|PECR|RJCR|PDCR",
        "CxlDtls/TxInfAndSts": f"{FEDNOW_ORIGINAL} !TxCxlSts !OrgnlTxRef",
    },
    "admi.002": {".": "RltdRef/Ref Rsn/RjctgPtyRsn Rsn/RjctnDtTm"},
    "admi.007": {".": "MsgId/CreDtTm Rpt/RltdRef/Ref Rpt/RltdRef/MsgNm Rpt/ReqHdlg/StsCd=TS02"},
}

SEPA: Rules = {
    "pacs.008": {
        "GrpHdr": f"{SEPA_SETTLEMENT} TtlIntrBkSttlmAmt",
        "CdtTrfTxInf": f"PmtId/TxId {SEPA_TYPE} ChrgBr=SLEV Dbtr/Nm DbtrAcct/Id/IBAN Cdtr/Nm CdtrAcct/Id/IBAN",
    },
    "pacs.002": {
        "OrgnlGrpInfAndSts": "OrgnlMsgId OrgnlMsgNmId",
        "TxInfAndSts?": f"StsId {SEPA_STATUS}",
        "TxInfAndSts/StsRsnInf?": f"{ORIGINATOR} Rsn/Cd",
    },
    "pacs.004": {
        "GrpHdr": f"{SEPA_SETTLEMENT} TtlRtrdIntrBkSttlmAmt",
        "TxInf": f"RtrId OrgnlIntrBkSttlmAmt RtrRsnInf/{ORIGINATOR} {SEPA_COPY}",
        "TxInf/RtrRsnInf": "Rsn/Cd=AC01|AC04|AC06|AG01|AG02|AM05|BE04|CNOR|ERIN|FOCR|MD07|MS02|MS03|RC01|RR01|RR02|RR03|RR04",
    },
    "pacs.028": {".": ORIGINAL, "TxInf": f"StsReqId {SEPA_STATUS}"},
    "camt.056": {"Undrlyg/TxInf": f"CxlId CxlRsnInf/{ORIGINATOR} CxlRsnInf/Rsn/Cd=DUPL|TECH|FRAD|CUST|AM09|AC03 {SEPA_COPY}"},
    "camt.029": {
        "CxlDtls/TxInfAndSts": "CxlStsId TxCxlSts=RJCR CxlStsRsnInf/Rsn/Cd=CUST|LEGL|ARDT|AC04|AM04|NOAS|NOOR " + SEPA_COPY
    },
}
SEPA_INSTANT_REJECTIONS = re.compile(r"AB0[5-9]|AB10|AC0[146]|AG0[129]|AG1[01]|AM05|AM23|BE04|[CD]NOR|MD07|MS0[23]|RC01|RR0[1-4]")
LATIN = re.compile(r"[a-zA-Z0-9/?:().,'+ -]*")


def text(node: Any, path: str) -> str | None:
    """Returns the text at a path, which is empty for an element with children, or `None` if there is no such element."""
    found: str | None = node.findtext(path, namespaces={None: etree.QName(node).namespace})
    return found


def broken_rules(root: Any, rules: dict[str, str]) -> list[str]:
    broken = []
    for place, words in rules.items():
        node = root.find(place.rstrip("?"), namespaces={None: etree.QName(root).namespace})
        if node is None:
            broken += [] if place.endswith("?") else [place]
            continue
        for word in words.split():
            path, _, values = word.lstrip("!").partition("=")
            found = text(node, path)
            if (found is None) != word.startswith("!") or (values and found not in values.split("|")):
                broken.append(f"{place}: {word}")
    return broken


def check_parties(scheme: Scheme, root: Any) -> list[str]:
    """Checks the addresses, and the characters of the texts that customers write."""
    rule = "PstCd TwnNm CtrySubDvsn Ctry !AdrLine[2]" if scheme.is_fednow else "TwnNm Ctry !AdrLine[3]"
    broken = [found for address in root.iter("{*}PstlAdr") for found in broken_rules(address, {".": rule})]
    for node in root.iter("{*}Nm", "{*}Ustrd", "{*}PstlAdr"):
        words = "".join(part.strip() for part in node.itertext())
        if not (words.isascii() if scheme.is_fednow else LATIN.fullmatch(words)):
            broken.append(f"the scheme lacks a character of {words!r}")
    return broken


def check(scheme: Scheme, name: str, parts: list[Any]) -> list[str]:
    """Returns the rules that a message breaks. `parts` are its header, if it has one, and its document."""
    root = parts[-1].find("*")
    if root is None:
        return ["the document is empty"]
    broken = broken_rules(root, (FEDNOW if scheme.is_fednow else SEPA)[name[:8]]) + check_parties(scheme, root)
    if scheme.is_fednow:
        return broken + check_fednow(scheme, name, parts[0], root)
    statuses = text(root, "OrgnlGrpInfAndSts/GrpSts"), text(root, "TxInfAndSts/TxSts")
    if text(root, "TxInfAndSts") is not None and statuses not in [("ACCP", None), (None, "RJCT")]:
        broken.append("an acceptance is the group's status, and a rejection the transaction's")
    if not scheme.cycle_seconds:
        broken += broken_rules(root, {"CdtTrfTxInf?": "AccptncDtTm PmtTpInf/LclInstrm/Cd=INST"})
        if statuses[1] and not SEPA_INSTANT_REJECTIONS.fullmatch(text(root, "TxInfAndSts/StsRsnInf/Rsn/Cd") or ""):
            broken.append("the scheme has no such reason")
    return broken


def check_fednow(scheme: Scheme, name: str, header: Any, root: Any) -> list[str]:
    practice = "frb.fednow.rrr.01" if name.startswith("camt.029") else "frb.fednow.01"
    route = f"Fr/FIId/{MEMBER}/MmbId={scheme.bank} To/FIId/{MEMBER}/MmbId={scheme.house} !Fr/FIId/{MEMBER}/ClrSysId"
    broken = broken_rules(header, {".": f"{route} MktPrctc/Regy MktPrctc/Id={practice}"})
    message_id = text(header, "BizMsgIdr") or ""
    if not re.fullmatch(rf"20\d\d[01]\d[0-3]\d{scheme.bank}[A-Za-z0-9]{{1,18}}", message_id):
        broken.append("a message id is a date, the sender and a reference")
    if any(text(root, path) not in (None, message_id) for path in ("GrpHdr/MsgId", "Assgnmt/Id", "MsgId/MsgId")):
        broken.append("the header and the document have different ids")
    receivers = [f"{place}/InstdAgt" for place in ("CdtTrfTxInf", "TxInfAndSts", "TxInf")] + ["Assgnmt/Assgne/Agt"]
    receiver = scheme.house if name.startswith("pacs.028") else scheme.other_bank
    if any(text(root, f"{path}/{MEMBER}/MmbId") not in (None, receiver) for path in receivers):
        broken.append(f"the instructed agent must be {receiver}")
    return broken
