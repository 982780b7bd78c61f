//! Reads and validates the values that several message types share.

use super::error::ReadErrorKind;
use super::message::Original;
use super::reason::Reason;
use super::tree::ElementRef;
use super::values::{self, AccountNumber, Agent, CurrencyAmount, Party};
use jiff::Timestamp;
use jiff::civil::{Date, DateTime};
use jiff::tz::Offset;

pub(super) type ReadResult<T> = Result<T, ReadErrorKind>;

/// The maximum length of an identifier.
pub(super) const ID: usize = 35;

/// The parts of a structured address that identify a place, in the order of an address label.
const ADDRESS_PARTS: [&str; 6] = ["StrtNm", "BldgNb", "PstCd", "TwnNm", "CtrySubDvsn", "AdrLine"];

impl<'a> ElementRef<'a> {
    pub(super) fn invalid(self, path: &str, problem: &'static str) -> ReadErrorKind {
        ReadErrorKind::Invalid { element: format!("{}/{path}", self.name()), problem }
    }

    /// Follows a path on which no element may be repeated, because the value would be ambiguous.
    pub(super) fn optional(self, path: &'a str) -> ReadResult<Option<ElementRef<'a>>> {
        let mut node = self;
        for name in path.split('/') {
            let mut matches = node.all(name);
            let Some(child) = matches.next() else { return Ok(None) };
            if matches.next().is_some() {
                return Err(self.invalid(path, "is repeated"));
            }
            node = child;
        }
        Ok(Some(node))
    }

    pub(super) fn required(self, path: &'a str) -> ReadResult<ElementRef<'a>> {
        self.need(path, self.optional(path)?)
    }

    pub(super) fn need<T>(self, path: &str, value: Option<T>) -> ReadResult<T> {
        value.ok_or_else(|| self.invalid(path, "is missing"))
    }

    fn value<T>(
        self,
        path: &'a str,
        problem: &'static str,
        parse: &dyn Fn(ElementRef<'a>) -> Option<T>,
    ) -> ReadResult<Option<T>> {
        self.optional(path)?.map(|node| parse(node).ok_or_else(|| self.invalid(path, problem))).transpose()
    }

    fn matching(
        self,
        path: &'a str,
        problem: &'static str,
        is_valid: &dyn Fn(&str) -> bool,
    ) -> ReadResult<Option<String>> {
        self.value(path, problem, &|node| is_valid(node.content()).then(|| node.content().to_owned()))
    }

    pub(super) fn text(self, path: &'a str, length_max: usize) -> ReadResult<Option<String>> {
        self.matching(path, "is empty or too long", &|text| values::is_text(text, length_max))
    }

    pub(super) fn id(self, path: &'a str) -> ReadResult<String> {
        self.need(path, self.text(path, ID)?)
    }

    /// Returns the identifier at the first of the paths that exists.
    pub(super) fn any_id(self, paths: &[&'a str]) -> ReadResult<Option<String>> {
        paths.iter().find_map(|path| self.text(path, ID).transpose()).transpose()
    }

    pub(super) fn uetr(self, path: &'a str) -> ReadResult<Option<String>> {
        self.matching(path, "is not a version 4 UUID", &values::is_uetr)
    }

    pub(super) fn money(self, path: &'a str) -> ReadResult<Option<CurrencyAmount>> {
        self.value(path, "is not a valid amount in its currency", &|node| {
            CurrencyAmount::parse(node.content().trim(), node.currency())
        })
    }

    /// Reads a date, ignoring the time or offset that may follow it.
    pub(super) fn date(self, path: &'a str) -> ReadResult<Option<Date>> {
        self.value(path, "is not a date", &|node| {
            let (date, rest) = node.content().trim().split_at_checked("2026-01-01".len())?;
            let date: Date = date.parse().ok()?;
            (date.year() > 0 && (rest.is_empty() || rest.starts_with(['T', 'Z', '+', '-']))).then_some(date)
        })
    }

    /// Reads a choice between a date and a timestamp.
    pub(super) fn date_choice(self, path: &'a str) -> ReadResult<Option<Date>> {
        let Some(choice) = self.optional(path)? else { return Ok(None) };
        Ok(choice.date("Dt")?.or(choice.date("DtTm")?))
    }

    pub(super) fn timestamp(self, path: &'a str) -> ReadResult<Option<Timestamp>> {
        self.value(path, "is not a timestamp", &|node| {
            let text = node.content().trim();
            text.parse().ok().or_else(|| Offset::UTC.to_timestamp(text.parse::<DateTime>().ok()?).ok())
        })
    }

    pub(super) fn is_credit(self) -> ReadResult<Option<bool>> {
        self.value("CdtDbtInd", "is neither CRDT nor DBIT", &|node| match node.content() {
            "CRDT" => Some(true),
            "DBIT" => Some(false),
            _ => None,
        })
    }

    pub(super) fn agent(self, path: &'a str) -> ReadResult<Agent> {
        let Some(agent) = self.optional(path)? else { return Ok(Agent::Unknown) };
        if let Some(bic) = agent.matching("FinInstnId/BICFI", "is not a BIC", &values::is_bic)? {
            return Ok(Agent::Bic(bic));
        }
        let system = agent.text("FinInstnId/ClrSysMmbId/ClrSysId/Cd", 5)?;
        Ok(agent
            .text("FinInstnId/ClrSysMmbId/MmbId", ID)?
            .map_or(Agent::Unknown, |id| Agent::Member { system, id }))
    }

    pub(super) fn account(self, path: &'a str) -> ReadResult<Option<AccountNumber>> {
        let Some(account) = self.optional(path)? else { return Ok(None) };
        let iban = account.matching("Id/IBAN", "is not an IBAN", &values::has_iban_form)?;
        Ok(iban.map(AccountNumber::Iban).or(account.text("Id/Othr/Id", 34)?.map(AccountNumber::Other)))
    }

    /// Reads a party from the three elements that describe it.
    pub(super) fn party(self, [party, account, agent]: [&'a str; 3]) -> ReadResult<Party> {
        let party = self.required(party)?;
        self.required(agent)?;
        let address = party.find("PstlAdr");
        let lines =
            ADDRESS_PARTS.into_iter().flat_map(|part| address.into_iter().flat_map(move |at| at.all(part)));
        Ok(Party {
            name: party.text("Nm", 140)?,
            account: self.account(account)?,
            agent: self.agent(agent)?,
            country: party.matching("PstlAdr/Ctry", "is not a country code", &values::is_country)?,
            address: lines.map(|line| line.content().to_owned()).collect(),
        })
    }

    /// Joins the text of the children with the given name.
    pub(super) fn lines(self, name: &'a str) -> Option<String> {
        let lines: Vec<&str> =
            self.all(name).map(ElementRef::content).filter(|line| !line.is_empty()).collect();
        (!lines.is_empty()).then(|| lines.join(" "))
    }

    /// Reads the first reason that has a code.
    pub(super) fn reason(self, name: &'a str) -> ReadResult<Option<Reason>> {
        for reason in self.all(name) {
            if let Some(code) = reason.any_id(&["Rsn/Cd", "Rsn/Prtry"])? {
                return Ok(Some(Reason { code, text: reason.lines("AddtlInf") }));
            }
        }
        Ok(None)
    }

    /// Reads a reference to a whole message.
    pub(super) fn original_group(self) -> ReadResult<Original> {
        Ok(Original {
            message_id: self.id("OrgnlMsgId")?,
            message_name: self.id("OrgnlMsgNmId")?,
            ..Original::default()
        })
    }

    /// Reads a reference to a transaction. `group` names its message unless the transaction does so itself.
    pub(super) fn original(self, group: Option<ElementRef<'a>>) -> ReadResult<Original> {
        let group = self.optional("OrgnlGrpInf")?.or(group).map(ElementRef::original_group).transpose()?;
        let instruction_id = self.text("OrgnlInstrId", ID)?;
        let end_to_end_id = self.text("OrgnlEndToEndId", ID)?;
        let uetr = self.uetr("OrgnlUETR")?;
        Ok(Original {
            transaction_id: self.text("OrgnlTxId", ID)?.or_else(|| {
                substitute_id(uetr.as_deref(), instruction_id.as_deref(), end_to_end_id.as_deref())
            }),
            instruction_id,
            end_to_end_id,
            uetr,
            amount: self.money("OrgnlIntrBkSttlmAmt")?.or(self.money("OrgnlTxRef/IntrBkSttlmAmt")?),
            settlement_date: self.date("OrgnlIntrBkSttlmDt")?.or(self.date("OrgnlTxRef/IntrBkSttlmDt")?),
            debtor_agent: self.agent("OrgnlTxRef/DbtrAgt")?,
            ..group.unwrap_or_default()
        })
    }
}

/// Returns the id of a transaction that has no `TxId`.
pub(super) fn substitute_id(
    uetr: Option<&str>,
    instruction: Option<&str>,
    end_to_end: Option<&str>,
) -> Option<String> {
    // Unrelated payments share the placeholder, so it would make them look like duplicates.
    let other = instruction.into_iter().chain(end_to_end).find(|id| *id != "NOTPROVIDED");
    uetr.map(|uetr| uetr.replace('-', "")).or(other.map(str::to_owned))
}
