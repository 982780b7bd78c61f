//! Reads and validates the values that several message types share.

use super::error::ReadErrorKind;
use super::message::OriginalReference;
use super::reason::Reason;
use super::tree::ElementRef;
use super::values::{self, AccountNumber, AddressPart, Agent, CurrencyAmount, Party};
use jiff::Timestamp;
use jiff::civil::{Date, DateTime};
use jiff::tz::Offset;
use std::collections::BTreeSet;

pub(super) type ReadResult<T> = Result<T, ReadErrorKind>;

/// The maximum length of an identifier.
pub(super) const ID_LENGTH_MAX: usize = 35;
/// The maximum number of different names in a transaction, each of which is screened.
const NAMES_MAX: usize = 1_000;
/// The placeholder for a required identifier that is unknown.
pub(crate) const NOT_PROVIDED: &str = "NOTPROVIDED";

impl<'a> ElementRef<'a> {
    pub(super) fn invalid_element_error(self, path: &str, problem: &'static str) -> ReadErrorKind {
        ReadErrorKind::Invalid { element: format!("{}/{path}", self.name()), problem }
    }

    /// Follows a path on which no element may be repeated, because the value would be ambiguous.
    pub(super) fn optional_element(self, path: &'a str) -> ReadResult<Option<ElementRef<'a>>> {
        let mut node = self;
        for name in path.split('/') {
            let mut matches = node.children_named(name);
            let Some(child) = matches.next() else { return Ok(None) };
            if matches.next().is_some() {
                return Err(self.invalid_element_error(path, "is repeated"));
            }
            node = child;
        }
        Ok(Some(node))
    }

    pub(super) fn required_element(self, path: &'a str) -> ReadResult<ElementRef<'a>> {
        self.require_present(path, self.optional_element(path)?)
    }

    pub(super) fn require_present<T>(self, path: &str, value: Option<T>) -> ReadResult<T> {
        value.ok_or_else(|| self.invalid_element_error(path, "is missing"))
    }

    fn parse_element<T>(
        self,
        path: &'a str,
        problem: &'static str,
        parse: &dyn Fn(ElementRef<'a>) -> Option<T>,
    ) -> ReadResult<Option<T>> {
        self.optional_element(path)?
            .map(|node| parse(node).ok_or_else(|| self.invalid_element_error(path, problem)))
            .transpose()
    }

    fn read_validated_text(
        self,
        path: &'a str,
        problem: &'static str,
        is_valid: &dyn Fn(&str) -> bool,
    ) -> ReadResult<Option<String>> {
        self.parse_element(path, problem, &|node| {
            is_valid(node.text_content()).then(|| node.text_content().to_owned())
        })
    }

    pub(super) fn read_text(self, path: &'a str, length_max: usize) -> ReadResult<Option<String>> {
        self.read_validated_text(path, "is empty or too long", &|text| {
            values::is_valid_xml_text(text, length_max)
        })
    }

    pub(super) fn id(self, path: &'a str) -> ReadResult<String> {
        self.require_present(path, self.read_text(path, ID_LENGTH_MAX)?)
    }

    /// Returns the identifier at the first of the paths that exists.
    pub(super) fn read_first_id(self, paths: &[&'a str]) -> ReadResult<Option<String>> {
        paths.iter().find_map(|path| self.read_text(path, ID_LENGTH_MAX).transpose()).transpose()
    }

    pub(super) fn read_uetr(self, path: &'a str) -> ReadResult<Option<String>> {
        self.read_validated_text(path, "is not a version 4 UUID", &values::is_uetr)
    }

    pub(super) fn read_amount(self, path: &'a str) -> ReadResult<Option<CurrencyAmount>> {
        self.parse_element(path, "is not a valid amount in its currency", &|node| {
            CurrencyAmount::parse(node.text_content().trim(), node.currency_attribute())
        })
    }

    /// Reads a date, ignoring the time or offset that may follow it.
    pub(super) fn read_date(self, path: &'a str) -> ReadResult<Option<Date>> {
        self.parse_element(path, "is not a date", &|node| {
            let (date, rest) = node.text_content().trim().split_at_checked("2026-01-01".len())?;
            let date: Date = date.parse().ok()?;
            (date.year() > 0 && (rest.is_empty() || rest.starts_with(['T', 'Z', '+', '-']))).then_some(date)
        })
    }

    /// Reads a choice between a date and a timestamp.
    pub(super) fn read_date_or_timestamp(self, path: &'a str) -> ReadResult<Option<Date>> {
        let Some(choice) = self.optional_element(path)? else { return Ok(None) };
        Ok(choice.read_date("Dt")?.or(choice.read_date("DtTm")?))
    }

    pub(super) fn read_timestamp(self, path: &'a str) -> ReadResult<Option<Timestamp>> {
        self.parse_element(path, "is not a timestamp", &|node| {
            let text = node.text_content().trim();
            text.parse().ok().or_else(|| Offset::UTC.to_timestamp(text.parse::<DateTime>().ok()?).ok())
        })
    }

    pub(super) fn read_credit_indicator(self) -> ReadResult<Option<bool>> {
        self.parse_element("CdtDbtInd", "is neither CRDT nor DBIT", &|node| match node.text_content() {
            "CRDT" => Some(true),
            "DBIT" => Some(false),
            _ => None,
        })
    }

    pub(super) fn read_agent(self, path: &'a str) -> ReadResult<Agent> {
        let Some(agent) = self.optional_element(path)? else { return Ok(Agent::Unknown) };
        if let Some(bic) = agent.read_validated_text("FinInstnId/BICFI", "is not a BIC", &values::is_bic)? {
            return Ok(Agent::Bic(bic));
        }
        let system = agent.read_text("FinInstnId/ClrSysMmbId/ClrSysId/Cd", 5)?;
        Ok(agent
            .read_text("FinInstnId/ClrSysMmbId/MmbId", ID_LENGTH_MAX)?
            .map_or(Agent::Unknown, |id| Agent::ClearingSystemMember { system, id }))
    }

    pub(super) fn read_account(self, path: &'a str) -> ReadResult<Option<AccountNumber>> {
        let Some(account) = self.optional_element(path)? else { return Ok(None) };
        let iban = account.read_validated_text("Id/IBAN", "is not an IBAN", &values::has_iban_form)?;
        Ok(iban.map(AccountNumber::Iban).or(account.read_text("Id/Othr/Id", 34)?.map(AccountNumber::Other)))
    }

    /// Reads a party from the four elements that describe it.
    pub(super) fn read_party(self, [party, account, agent, ultimate]: [&'a str; 4]) -> ReadResult<Party> {
        let party = self.required_element(party)?;
        self.required_element(agent)?;
        Ok(Party {
            account: self.read_account(account)?,
            agent: self.read_agent(agent)?,
            ultimate: self
                .optional_element(ultimate)?
                .map(Self::read_name_and_address)
                .transpose()?
                .map(Box::new),
            ..party.read_name_and_address()?
        })
    }

    /// Reads a party. An address is cut to the schema's limits, so that a return can quote it.
    fn read_name_and_address(self) -> ReadResult<Party> {
        let cut = |text: &str, length_max| text.chars().take(length_max).collect::<String>();
        let address = self.find_by_path("PstlAdr");
        let lines = address.into_iter().flat_map(|address| address.children_named("AdrLine"));
        let lines = lines.map(|line| cut(line.text_content(), 70));
        let parts = AddressPart::ELEMENTS
            .into_iter()
            .filter_map(|(part, element, max)| Some((part, cut(&address?.join_child_texts(element)?, max))));
        Ok(Party {
            name: self.read_text("Nm", 140)?,
            country: self.read_validated_text(
                "PstlAdr/Ctry",
                "is not a country code",
                &values::is_country_code,
            )?,
            address: lines.filter(|line| !line.is_empty()).take(7).collect(),
            address_parts: parts.collect(),
            ..Party::default()
        })
    }

    /// Returns each name in a transaction once: those of its parties, of their banks, and of anyone else. `own_bank` has
    /// the paths of the elements that describe the receiver.
    pub(super) fn read_names(self, own_bank: &[&'a str]) -> ReadResult<Vec<String>> {
        let skipped: Vec<_> = own_bank.iter().filter_map(|path| self.find_by_path(path)).collect();
        let names = self
            .descendants()
            .filter(|node| node.name() == "Nm" && !skipped.iter().any(|it| it.contains(*node)));
        let names = names.map(|node| node.text_content().chars().take(140).collect::<String>());
        let names: BTreeSet<_> = names.filter(|name| !name.trim().is_empty()).collect();
        let too_many = ReadErrorKind::TooLarge { limit: NAMES_MAX, unit: "names in a transaction" };
        if names.len() > NAMES_MAX { Err(too_many) } else { Ok(names.into_iter().collect()) }
    }

    /// Joins the text of the children with the given name.
    pub(super) fn join_child_texts(self, name: &'a str) -> Option<String> {
        let lines: Vec<&str> =
            self.children_named(name).map(ElementRef::text_content).filter(|line| !line.is_empty()).collect();
        (!lines.is_empty()).then(|| lines.join(" "))
    }

    /// Reads the first reason that has a code.
    pub(super) fn read_reason(self, name: &'a str) -> ReadResult<Option<Reason>> {
        for reason in self.children_named(name) {
            if let Some(code) = reason.read_first_id(&["Rsn/Cd", "Rsn/Prtry"])? {
                return Ok(Some(Reason { code, text: reason.join_child_texts("AddtlInf") }));
            }
        }
        Ok(None)
    }

    /// Reads a reference to a whole message.
    pub(super) fn read_original_message_reference(self) -> ReadResult<OriginalReference> {
        Ok(OriginalReference {
            message_id: self.id("OrgnlMsgId")?,
            message_name: self.id("OrgnlMsgNmId")?,
            sent_at: self.read_timestamp("OrgnlCreDtTm").unwrap_or_default(),
            ..OriginalReference::default()
        })
    }

    /// Reads a reference to a transaction. `group` names its message unless the transaction does so itself.
    pub(super) fn read_original_reference(
        self,
        group: Option<ElementRef<'a>>,
    ) -> ReadResult<OriginalReference> {
        let group = self
            .optional_element("OrgnlGrpInf")?
            .or(group)
            .map(ElementRef::read_original_message_reference)
            .transpose()?
            .unwrap_or_default();
        let instruction_id = self.read_text("OrgnlInstrId", ID_LENGTH_MAX)?;
        let end_to_end_id = self.read_text("OrgnlEndToEndId", ID_LENGTH_MAX)?;
        let uetr = self.read_uetr("OrgnlUETR")?;
        Ok(OriginalReference {
            transaction_id: self.read_text("OrgnlTxId", ID_LENGTH_MAX)?.or_else(|| {
                fallback_transaction_id(uetr.as_deref(), instruction_id.as_deref(), end_to_end_id.as_deref())
            }),
            instruction_id,
            end_to_end_id,
            uetr,
            amount: self
                .read_amount("OrgnlIntrBkSttlmAmt")?
                .or(self.read_amount("OrgnlTxRef/IntrBkSttlmAmt")?),
            settlement_date: self
                .read_date("OrgnlIntrBkSttlmDt")?
                .or(self.read_date("OrgnlTxRef/IntrBkSttlmDt")?),
            sent_at: group.sent_at.or(self.read_timestamp("AccptncDtTm").unwrap_or_default()),
            debtor: Party { agent: self.read_agent("OrgnlTxRef/DbtrAgt")?, ..Party::default() },
            ..group
        })
    }
}

/// Returns the id of a transaction that has no `TxId`.
pub(super) fn fallback_transaction_id(
    uetr: Option<&str>,
    instruction: Option<&str>,
    end_to_end: Option<&str>,
) -> Option<String> {
    // Unrelated payments share the placeholder, so it would make them look like duplicates.
    let other = instruction.into_iter().chain(end_to_end).find(|id| *id != NOT_PROVIDED);
    uetr.map(|uetr| uetr.replace('-', "")).or(other.map(str::to_owned))
}
