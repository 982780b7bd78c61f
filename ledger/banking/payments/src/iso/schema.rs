//! The element structure of `pain.001` and `pain.008`: names, order and cardinality, from the published
//! schemas of versions .03/.09/.11 and .02/.08/.10. Elements whose content Fen does not read are recognised
//! by name and skipped.

use crate::values::excerpt;
use ContentModel::{Any, Choice, Sequence, Text};
use std::ops::RangeInclusive;

/// Identifies the elements whose values Fen reads.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum ElementTag {
    /// The element is only validated.
    None,
    GroupHeader,
    MessageId,
    CreationDateTime,
    Authorisation,
    NumberOfTransactions,
    ControlSum,
    Initiator,
    PartyName,
    PartyId,
    PaymentBlock,
    BlockId,
    PaymentMethod,
    RequestedDate,
    RequestedDateTime,
    DebtorAccount,
    CreditorAccount,
    AgentOrChargesAccount,
    Debtor,
    Creditor,
    DebtorOrCreditorName,
    UltimateDebtor,
    UltimateDebtorName,
    UltimateCreditor,
    UltimateCreditorName,
    DirectDebit,
    Mandate,
    MandateId,
    CreditorScheme,
    CreditorSchemeOther,
    CreditorId,
    UnstructuredRemittance,
    Iban,
    NonIbanAccountId,
    Item,
    InstructionId,
    EndToEndId,
    Amount,
    EquivalentAmount,
    Purpose,
    CategoryPurpose,
    LocalInstrument,
    Code,
    Proprietary,
    CreditorReference,
    Remittance,
}

impl ElementTag {
    /// Returns the tag of a child of this element, for the parts that Fen reads from unvalidated content.
    pub(super) fn child_tag(self, name: &str) -> Self {
        match (self, name) {
            (Self::Debtor | Self::Creditor, "Nm") => Self::DebtorOrCreditorName,
            (Self::UltimateDebtor, "Nm") => Self::UltimateDebtorName,
            (Self::UltimateCreditor, "Nm") => Self::UltimateCreditorName,
            (Self::DirectDebit, "MndtRltdInf") => Self::Mandate,
            (Self::Mandate, "MndtId") => Self::MandateId,
            (Self::DirectDebit, "CdtrSchmeId") | (Self::CreditorScheme, "Id" | "PrvtId" | "OrgId") => {
                Self::CreditorScheme
            }
            (Self::CreditorScheme, "Othr") => Self::CreditorSchemeOther,
            (Self::CreditorSchemeOther, "Id") => Self::CreditorId,
            _ => Self::None,
        }
    }
}

/// The content model of an element.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum ContentModel {
    /// Text of at least one and at most this many characters.
    Text(usize),
    /// A sequence of these elements, in order.
    Sequence(&'static [ElementDecl]),
    /// Exactly one of these elements.
    Choice(&'static [ElementDecl]),
    /// Any well-formed XML.
    Any,
}

/// The cardinality that means "unbounded".
pub(super) const UNBOUNDED: u16 = u16::MAX;

/// The declaration of a child element.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) struct ElementDecl {
    pub(super) name: &'static str,
    pub(super) content: ContentModel,
    pub(super) min_occurs: u16,
    pub(super) max_occurs: u16,
    pub(super) tag: ElementTag,
    /// The first and the last version that define the element.
    first_version: SchemaVersion,
    last_version: SchemaVersion,
    /// Whether the element is optional in the latest version.
    is_optional_in_latest: bool,
}

/// The supported versions of both messages, oldest first.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(super) enum SchemaVersion {
    /// `pain.001.001.03`, `pain.008.001.02`.
    First,
    /// `pain.001.001.09`, `pain.008.001.08`.
    Second,
    /// `pain.001.001.11`, `pain.008.001.10`.
    Latest,
}

const fn required(name: &'static str, content: ContentModel, tag: ElementTag) -> ElementDecl {
    ElementDecl {
        name,
        content,
        min_occurs: 1,
        max_occurs: 1,
        tag,
        first_version: SchemaVersion::First,
        last_version: SchemaVersion::Latest,
        is_optional_in_latest: false,
    }
}

const fn optional(name: &'static str, content: ContentModel, tag: ElementTag) -> ElementDecl {
    ElementDecl { min_occurs: 0, ..required(name, content, tag) }
}

const fn repeated_element(
    name: &'static str,
    content: ContentModel,
    occurs: RangeInclusive<u16>,
    tag: ElementTag,
) -> ElementDecl {
    ElementDecl { min_occurs: *occurs.start(), max_occurs: *occurs.end(), ..required(name, content, tag) }
}

const fn optional_in_latest_version_only(name: &'static str, content: ContentModel) -> ElementDecl {
    ElementDecl { first_version: SchemaVersion::Latest, ..optional(name, content, ElementTag::None) }
}

/// Marks an element that the first version does not define.
const fn since_second_version(part: ElementDecl) -> ElementDecl {
    ElementDecl { first_version: SchemaVersion::Second, ..part }
}

/// Marks an element that has this form only in the first version.
const fn first_version_only(part: ElementDecl) -> ElementDecl {
    ElementDecl { last_version: SchemaVersion::First, ..part }
}

const fn ignored_element(name: &'static str) -> ElementDecl {
    optional(name, Any, ElementTag::None)
}

const fn ignored_repeated_element(name: &'static str, max: u16) -> ElementDecl {
    repeated_element(name, Any, 0..=max, ElementTag::None)
}

/// The maximum length of a date, which may include a time zone: `2026-03-02+01:00`.
const DATE_CHARS_MAX: usize = 16;

/// The root content of a `pain.001`.
pub(super) const PAIN_001_ROOT: &[ElementDecl] =
    &[required("CstmrCdtTrfInitn", Sequence(CREDIT_TRANSFER_INITIATION), ElementTag::None)];

/// The root content of a `pain.008`.
pub(super) const PAIN_008_ROOT: &[ElementDecl] =
    &[required("CstmrDrctDbtInitn", Sequence(DIRECT_DEBIT_INITIATION), ElementTag::None)];

const CREDIT_TRANSFER_INITIATION: &[ElementDecl] = &[
    required("GrpHdr", Sequence(GROUP_HEADER), ElementTag::GroupHeader),
    repeated_element(
        "PmtInf",
        Sequence(CREDIT_TRANSFER_BLOCK_ELEMENTS),
        1..=UNBOUNDED,
        ElementTag::PaymentBlock,
    ),
    since_second_version(ignored_repeated_element("SplmtryData", UNBOUNDED)),
];

const DIRECT_DEBIT_INITIATION: &[ElementDecl] = &[
    required("GrpHdr", Sequence(GROUP_HEADER), ElementTag::GroupHeader),
    repeated_element(
        "PmtInf",
        Sequence(DIRECT_DEBIT_BLOCK_ELEMENTS),
        1..=UNBOUNDED,
        ElementTag::PaymentBlock,
    ),
    since_second_version(ignored_repeated_element("SplmtryData", UNBOUNDED)),
];

const GROUP_HEADER: &[ElementDecl] = &[
    required("MsgId", Text(35), ElementTag::MessageId),
    required("CreDtTm", Text(40), ElementTag::CreationDateTime),
    repeated_element("Authstn", Choice(AUTHORISATION_ELEMENTS), 0..=2, ElementTag::None),
    required("NbOfTxs", Text(15), ElementTag::NumberOfTransactions),
    optional("CtrlSum", Text(20), ElementTag::ControlSum),
    required("InitgPty", Sequence(PARTY_ELEMENTS), ElementTag::Initiator),
    ignored_element("FwdgAgt"),
    optional_in_latest_version_only("InitnSrc", Any),
];

const AUTHORISATION_ELEMENTS: &[ElementDecl] =
    &[required("Cd", Text(4), ElementTag::None), required("Prtry", Text(128), ElementTag::Authorisation)];

const PARTY_ELEMENTS: &[ElementDecl] = &[
    optional("Nm", Text(140), ElementTag::PartyName),
    ignored_element("PstlAdr"),
    optional("Id", Choice(PARTY_ID_ELEMENTS), ElementTag::None),
    optional("CtryOfRes", Text(2), ElementTag::None),
    ignored_element("CtctDtls"),
];

const PARTY_ID_ELEMENTS: &[ElementDecl] = &[
    required("OrgId", Sequence(ORGANISATION_ID_ELEMENTS), ElementTag::None),
    required("PrvtId", Any, ElementTag::None),
];

const ORGANISATION_ID_ELEMENTS: &[ElementDecl] = &[
    first_version_only(optional("BICOrBEI", Text(11), ElementTag::PartyId)),
    since_second_version(optional("AnyBIC", Text(11), ElementTag::PartyId)),
    since_second_version(optional("LEI", Text(20), ElementTag::PartyId)),
    repeated_element("Othr", Sequence(GENERIC_PARTY_ID_ELEMENTS), 0..=UNBOUNDED, ElementTag::None),
];

const GENERIC_PARTY_ID_ELEMENTS: &[ElementDecl] = &[
    required("Id", Text(35), ElementTag::PartyId),
    ignored_element("SchmeNm"),
    optional("Issr", Text(35), ElementTag::None),
];

const CREDIT_TRANSFER_BLOCK_ELEMENTS: &[ElementDecl] = &[
    required("PmtInfId", Text(35), ElementTag::BlockId),
    required("PmtMtd", Text(3), ElementTag::PaymentMethod),
    optional_in_latest_version_only("ReqdAdvcTp", Any),
    optional("BtchBookg", Text(5), ElementTag::None),
    optional("NbOfTxs", Text(15), ElementTag::NumberOfTransactions),
    optional("CtrlSum", Text(20), ElementTag::ControlSum),
    optional("PmtTpInf", Sequence(CREDIT_TRANSFER_TYPE_ELEMENTS), ElementTag::None),
    first_version_only(required("ReqdExctnDt", Text(DATE_CHARS_MAX), ElementTag::RequestedDate)),
    since_second_version(required("ReqdExctnDt", Choice(DATE_OR_DATE_TIME_ELEMENTS), ElementTag::None)),
    optional("PoolgAdjstmntDt", Text(DATE_CHARS_MAX), ElementTag::None),
    required("Dbtr", Any, ElementTag::Debtor),
    required("DbtrAcct", Sequence(ACCOUNT_ELEMENTS), ElementTag::DebtorAccount),
    required("DbtrAgt", Any, ElementTag::None),
    optional("DbtrAgtAcct", Sequence(ACCOUNT_ELEMENTS), ElementTag::AgentOrChargesAccount),
    since_second_version(optional("InstrForDbtrAgt", Text(140), ElementTag::None)),
    optional("UltmtDbtr", Any, ElementTag::UltimateDebtor),
    optional("ChrgBr", Text(4), ElementTag::None),
    optional("ChrgsAcct", Sequence(ACCOUNT_ELEMENTS), ElementTag::AgentOrChargesAccount),
    ignored_element("ChrgsAcctAgt"),
    repeated_element("CdtTrfTxInf", Sequence(CREDIT_TRANSFER_TRANSACTION), 1..=UNBOUNDED, ElementTag::Item),
];

const DIRECT_DEBIT_BLOCK_ELEMENTS: &[ElementDecl] = &[
    required("PmtInfId", Text(35), ElementTag::BlockId),
    required("PmtMtd", Text(2), ElementTag::PaymentMethod),
    optional_in_latest_version_only("ReqdAdvcTp", Any),
    optional("BtchBookg", Text(5), ElementTag::None),
    optional("NbOfTxs", Text(15), ElementTag::NumberOfTransactions),
    optional("CtrlSum", Text(20), ElementTag::ControlSum),
    optional("PmtTpInf", Sequence(DIRECT_DEBIT_TYPE_ELEMENTS), ElementTag::None),
    required("ReqdColltnDt", Text(DATE_CHARS_MAX), ElementTag::RequestedDate),
    required("Cdtr", Any, ElementTag::Creditor),
    required("CdtrAcct", Sequence(ACCOUNT_ELEMENTS), ElementTag::CreditorAccount),
    required("CdtrAgt", Any, ElementTag::None),
    optional("CdtrAgtAcct", Sequence(ACCOUNT_ELEMENTS), ElementTag::AgentOrChargesAccount),
    optional("UltmtCdtr", Any, ElementTag::UltimateCreditor),
    optional("ChrgBr", Text(4), ElementTag::None),
    optional("ChrgsAcct", Sequence(ACCOUNT_ELEMENTS), ElementTag::AgentOrChargesAccount),
    ignored_element("ChrgsAcctAgt"),
    optional("CdtrSchmeId", Any, ElementTag::CreditorScheme),
    repeated_element("DrctDbtTxInf", Sequence(DIRECT_DEBIT_TRANSACTION), 1..=UNBOUNDED, ElementTag::Item),
];

const DATE_OR_DATE_TIME_ELEMENTS: &[ElementDecl] = &[
    required("Dt", Text(DATE_CHARS_MAX), ElementTag::RequestedDate),
    required("DtTm", Text(40), ElementTag::RequestedDateTime),
];

const CREDIT_TRANSFER_TYPE_ELEMENTS: &[ElementDecl] = &[
    optional("InstrPrty", Text(4), ElementTag::None),
    first_version_only(ignored_element("SvcLvl")),
    since_second_version(ignored_repeated_element("SvcLvl", UNBOUNDED)),
    optional("LclInstrm", Choice(LONG_CODE_CHOICE_ELEMENTS), ElementTag::LocalInstrument),
    optional("CtgyPurp", Choice(SHORT_CODE_CHOICE_ELEMENTS), ElementTag::CategoryPurpose),
];

const DIRECT_DEBIT_TYPE_ELEMENTS: &[ElementDecl] = &[
    optional("InstrPrty", Text(4), ElementTag::None),
    first_version_only(ignored_element("SvcLvl")),
    since_second_version(ignored_repeated_element("SvcLvl", UNBOUNDED)),
    optional("LclInstrm", Choice(LONG_CODE_CHOICE_ELEMENTS), ElementTag::LocalInstrument),
    optional("SeqTp", Text(4), ElementTag::None),
    optional("CtgyPurp", Choice(SHORT_CODE_CHOICE_ELEMENTS), ElementTag::CategoryPurpose),
];

const SHORT_CODE_CHOICE_ELEMENTS: &[ElementDecl] =
    &[required("Cd", Text(4), ElementTag::Code), required("Prtry", Text(35), ElementTag::Proprietary)];

const LONG_CODE_CHOICE_ELEMENTS: &[ElementDecl] =
    &[required("Cd", Text(35), ElementTag::Code), required("Prtry", Text(35), ElementTag::Proprietary)];

const ACCOUNT_ELEMENTS: &[ElementDecl] = &[
    ElementDecl {
        is_optional_in_latest: true,
        ..required("Id", Choice(ACCOUNT_ID_ELEMENTS), ElementTag::None)
    },
    ignored_element("Tp"),
    optional("Ccy", Text(3), ElementTag::None),
    optional("Nm", Text(70), ElementTag::None),
    since_second_version(ignored_element("Prxy")),
];

const ACCOUNT_ID_ELEMENTS: &[ElementDecl] = &[
    required("IBAN", Text(34), ElementTag::Iban),
    required("Othr", Sequence(GENERIC_ACCOUNT_ID_ELEMENTS), ElementTag::None),
];

const GENERIC_ACCOUNT_ID_ELEMENTS: &[ElementDecl] = &[
    required("Id", Text(34), ElementTag::NonIbanAccountId),
    ignored_element("SchmeNm"),
    optional("Issr", Text(35), ElementTag::None),
];

const PAYMENT_ID_ELEMENTS: &[ElementDecl] = &[
    optional("InstrId", Text(35), ElementTag::InstructionId),
    required("EndToEndId", Text(35), ElementTag::EndToEndId),
    since_second_version(optional("UETR", Text(36), ElementTag::None)),
];

const CREDIT_TRANSFER_TRANSACTION: &[ElementDecl] = &[
    required("PmtId", Sequence(PAYMENT_ID_ELEMENTS), ElementTag::None),
    optional("PmtTpInf", Sequence(CREDIT_TRANSFER_TYPE_ELEMENTS), ElementTag::None),
    required("Amt", Choice(AMOUNT_ELEMENTS), ElementTag::None),
    ignored_element("XchgRateInf"),
    optional("ChrgBr", Text(4), ElementTag::None),
    optional_in_latest_version_only("MndtRltdInf", Any),
    ignored_element("ChqInstr"),
    optional("UltmtDbtr", Any, ElementTag::UltimateDebtor),
    ignored_element("IntrmyAgt1"),
    optional("IntrmyAgt1Acct", Sequence(ACCOUNT_ELEMENTS), ElementTag::AgentOrChargesAccount),
    ignored_element("IntrmyAgt2"),
    optional("IntrmyAgt2Acct", Sequence(ACCOUNT_ELEMENTS), ElementTag::AgentOrChargesAccount),
    ignored_element("IntrmyAgt3"),
    optional("IntrmyAgt3Acct", Sequence(ACCOUNT_ELEMENTS), ElementTag::AgentOrChargesAccount),
    ignored_element("CdtrAgt"),
    optional("CdtrAgtAcct", Sequence(ACCOUNT_ELEMENTS), ElementTag::AgentOrChargesAccount),
    optional("Cdtr", Any, ElementTag::Creditor),
    optional("CdtrAcct", Sequence(ACCOUNT_ELEMENTS), ElementTag::CreditorAccount),
    optional("UltmtCdtr", Any, ElementTag::UltimateCreditor),
    ignored_repeated_element("InstrForCdtrAgt", UNBOUNDED),
    ignored_element("InstrForDbtrAgt"),
    optional("Purp", Choice(SHORT_CODE_CHOICE_ELEMENTS), ElementTag::Purpose),
    ignored_repeated_element("RgltryRptg", 10),
    ignored_element("Tax"),
    ignored_repeated_element("RltdRmtInf", 10),
    optional("RmtInf", Sequence(REMITTANCE_ELEMENTS), ElementTag::None),
    since_second_version(ignored_repeated_element("SplmtryData", UNBOUNDED)),
];

const AMOUNT_ELEMENTS: &[ElementDecl] = &[
    required("InstdAmt", Text(20), ElementTag::Amount),
    required("EqvtAmt", Sequence(EQUIVALENT_AMOUNT_ELEMENTS), ElementTag::EquivalentAmount),
];

const EQUIVALENT_AMOUNT_ELEMENTS: &[ElementDecl] =
    &[required("Amt", Text(20), ElementTag::Amount), required("CcyOfTrf", Text(3), ElementTag::None)];

const DIRECT_DEBIT_TRANSACTION: &[ElementDecl] = &[
    required("PmtId", Sequence(PAYMENT_ID_ELEMENTS), ElementTag::None),
    optional("PmtTpInf", Sequence(DIRECT_DEBIT_TYPE_ELEMENTS), ElementTag::None),
    required("InstdAmt", Text(20), ElementTag::Amount),
    optional("ChrgBr", Text(4), ElementTag::None),
    optional("DrctDbtTx", Any, ElementTag::DirectDebit),
    optional("UltmtCdtr", Any, ElementTag::UltimateCreditor),
    required("DbtrAgt", Any, ElementTag::None),
    optional("DbtrAgtAcct", Sequence(ACCOUNT_ELEMENTS), ElementTag::AgentOrChargesAccount),
    required("Dbtr", Any, ElementTag::Debtor),
    required("DbtrAcct", Sequence(ACCOUNT_ELEMENTS), ElementTag::DebtorAccount),
    optional("UltmtDbtr", Any, ElementTag::UltimateDebtor),
    optional("InstrForCdtrAgt", Text(140), ElementTag::None),
    optional("Purp", Choice(SHORT_CODE_CHOICE_ELEMENTS), ElementTag::Purpose),
    ignored_repeated_element("RgltryRptg", 10),
    ignored_element("Tax"),
    ignored_repeated_element("RltdRmtInf", 10),
    optional("RmtInf", Sequence(REMITTANCE_ELEMENTS), ElementTag::None),
    since_second_version(ignored_repeated_element("SplmtryData", UNBOUNDED)),
];

const REMITTANCE_ELEMENTS: &[ElementDecl] = &[
    repeated_element("Ustrd", Text(140), 0..=UNBOUNDED, ElementTag::UnstructuredRemittance),
    repeated_element("Strd", Sequence(STRUCTURED_REMITTANCE_ELEMENTS), 0..=UNBOUNDED, ElementTag::None),
];

const STRUCTURED_REMITTANCE_ELEMENTS: &[ElementDecl] = &[
    ignored_repeated_element("RfrdDocInf", UNBOUNDED),
    ignored_element("RfrdDocAmt"),
    optional("CdtrRefInf", Sequence(CREDITOR_REFERENCE), ElementTag::None),
    ignored_element("Invcr"),
    ignored_element("Invcee"),
    since_second_version(ignored_element("TaxRmt")),
    since_second_version(ignored_element("GrnshmtRmt")),
    repeated_element("AddtlRmtInf", Text(140), 0..=3, ElementTag::Remittance),
];

const CREDITOR_REFERENCE: &[ElementDecl] =
    &[ignored_element("Tp"), optional("Ref", Text(35), ElementTag::CreditorReference)];

/// A violation of the schema. Names from the file are excerpts.
#[derive(Debug, thiserror::Error)]
pub(super) enum SchemaError {
    #[error("<{name}> must not stand here")]
    Unexpected { name: String },
    #[error("<{name}> must not stand beside another choice")]
    SecondChoice { name: String },
    #[error("<{name}> stands here more than {max} times")]
    TooMany { name: &'static str, max: u16 },
    #[error("<{name}> stands where <{expected}> must be")]
    Misplaced { name: String, expected: &'static str },
    #[error("a required choice element is missing")]
    MissingChoice,
    #[error("<{name}> is missing")]
    Missing { name: &'static str },
}

/// The parser's position within an element.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) struct OpenElementState {
    pub(super) content: ContentModel,
    pub(super) tag: ElementTag,
    /// The index of the next expected child.
    next_child_index: usize,
    /// The number of occurrences of that child so far.
    child_occurrences: u16,
}

impl OpenElementState {
    pub(super) fn new(content: ContentModel, tag: ElementTag) -> Self {
        Self { content, tag, next_child_index: 0, child_occurrences: 0 }
    }

    /// Matches an opening child element. Every child that it skips must already have reached its minimum
    /// count.
    pub(super) fn open(&mut self, name: &str, version: SchemaVersion) -> Result<ElementDecl, SchemaError> {
        let (parts, is_choice) = match self.content {
            Any => return Ok(required("", Any, ElementTag::None)),
            Text(_) => return Err(SchemaError::Unexpected { name: excerpt(name) }),
            Sequence(parts) => (parts, false),
            Choice(parts) => (parts, true),
        };
        if is_choice && self.child_occurrences > 0 {
            return Err(SchemaError::SecondChoice { name: excerpt(name) });
        }
        let (mut index, mut count) = (self.next_child_index, self.child_occurrences);
        while let Some(part) = parts.get(index) {
            if part.name == name && is_in_schema_version(part, version) {
                if count >= part.max_occurs && part.max_occurs != UNBOUNDED {
                    return Err(SchemaError::TooMany { name: part.name, max: part.max_occurs });
                }
                (self.next_child_index, self.child_occurrences) = (index, count.saturating_add(1));
                return Ok(*part);
            }
            if !is_choice && count < min_occurs(part, version) {
                return Err(SchemaError::Misplaced { name: excerpt(name), expected: part.name });
            }
            (index, count) = (index + 1, 0);
        }
        Err(SchemaError::Unexpected { name: excerpt(name) })
    }

    /// Checks that the element is complete and may close.
    pub(super) fn close(&self, version: SchemaVersion) -> Result<(), SchemaError> {
        match self.content {
            Any | Text(_) => Ok(()),
            Choice(_) if self.child_occurrences > 0 => Ok(()),
            Choice(_) => Err(SchemaError::MissingChoice),
            Sequence(parts) => {
                let missing = parts.iter().enumerate().skip(self.next_child_index).find(|(index, part)| {
                    let occurrences =
                        if *index == self.next_child_index { self.child_occurrences } else { 0 };
                    occurrences < min_occurs(part, version)
                });
                missing.map_or(Ok(()), |(_, part)| Err(SchemaError::Missing { name: part.name }))
            }
        }
    }
}

fn is_in_schema_version(part: &ElementDecl, version: SchemaVersion) -> bool {
    (part.first_version..=part.last_version).contains(&version)
}

fn min_occurs(part: &ElementDecl, version: SchemaVersion) -> u16 {
    let is_optional = part.is_optional_in_latest && version == SchemaVersion::Latest;
    if is_optional || !is_in_schema_version(part, version) { 0 } else { part.min_occurs }
}
