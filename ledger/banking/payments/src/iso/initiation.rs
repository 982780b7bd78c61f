//! Streaming parser that reads `pain.001` and `pain.008` as a header, blocks and items.
//!
//! Besides accounts and amounts, Fen reads the following. A purpose or category purpose of `LOAN` is a
//! disbursement and `LOAR` a repayment. The creditor's reference (`RmtInf/Strd/CdtrRefInf/Ref`) identifies
//! the loan, the local instrument (`PmtTpInf/LclInstrm/Prtry`) its product, and `RmtInf/Strd/AddtlRmtInf` the
//! terms of a new loan, as in `periods=12 annual_rate=7.2`. A group header with the authorisation
//! `ALL-OR-NOTHING` requests atomic execution, and the local instrument code `INST` an instant transfer.
//!
//! Accounts are IBANs or the bank's own ids (`Othr/Id`), written in decimal, in `0x` hexadecimal or, if the
//! rules define a namespace, as names. **Limits.** Those of the XML reader. An error in one item is recorded
//! on that item; a schema violation rejects the file.

use super::namespace::format_for_namespace;
use super::schema::{
    ContentModel, ElementTag, OpenElementState, PAIN_001_ROOT, PAIN_008_ROOT, SchemaVersion,
};
use super::xml::{XmlReader, XmlToken};
use crate::item::{
    ControlSum, FileElement, FileHeader, ItemOperation, ItemSource, PayerTexts, PaymentBlock, PaymentDetails,
    PaymentFileFormat, PaymentItem,
};
use crate::reason::{FileError, ItemError, Reason};
use crate::rules::PaymentFileRules;
use crate::values::{self, excerpt};
use fen_book::payment_files::BatchAcceptanceMode;
use fen_messages::{LocalizableMessage, message};
use fen_terms::{Currency, Day};
use std::io::Read;

/// The proprietary authorisation that requests all-or-nothing execution.
const ALL_OR_NOTHING: &str = "ALL-OR-NOTHING";

/// The maximum length of a stored name, in characters.
const NAME_CHARS_MAX: usize = 140;

/// The maximum number of remittance lines stored per payment.
const REMITTANCE_LINES_MAX: usize = 64;

/// Block-level values that apply to all items of the block.
#[derive(Default)]
struct PaymentBlockDefaults {
    account: Option<Result<u128, ItemError>>,
    execution_date: Option<Day>,
    purpose: String,
    product: Option<Result<u128, ItemError>>,
    error: Option<ItemError>,
    details: PaymentDetails,
    is_instant: bool,
}

/// The item's own values, collected while it is parsed.
#[derive(Default)]
struct PartialPaymentItem {
    item: PaymentItem,
    account: Option<Result<u128, ItemError>>,
    purpose: String,
    product: Option<Result<u128, ItemError>>,
    loan_terms: [String; 4],
    texts: PayerTexts,
    /// The amount's currency, or the error if it is invalid.
    currency: Option<Result<Currency, ItemError>>,
}

/// A parser for `pain.001` and `pain.008`. See the module documentation.
pub struct PaymentInitiationParser<'a, R> {
    xml: XmlReader<R>,
    rules: &'a PaymentFileRules,
    format: PaymentFileFormat,
    open_elements: Vec<OpenElementState>,
    /// The namespace prefix of the message, including its colon.
    namespace_prefix: String,
    /// The element whose children are being read: an account, a purpose or a party.
    parent_tag: ElementTag,
    header: Option<Box<FileHeader>>,
    block: PaymentBlock,
    block_defaults: PaymentBlockDefaults,
    current_item: Option<PartialPaymentItem>,
    /// Whether the current block has not been emitted yet because its own fields are still being read.
    is_block_pending: bool,
    is_in_block: bool,
    item_count: u64,
}

impl<'a, R: Read> PaymentInitiationParser<'a, R> {
    /// Reads the root element, which identifies the message type and version.
    ///
    /// # Errors
    /// Returns an error if the file is not XML or this release does not support its message type.
    pub fn open(file: R, rules: &'a PaymentFileRules) -> Result<Self, FileError> {
        let mut xml = XmlReader::new(file);
        if xml.next()? != XmlToken::StartTag {
            return Err(xml.format_error("the file contains no message"));
        }
        let (prefix, local) =
            xml.name().split_once(':').map_or(("", xml.name()), |(prefix, local)| (prefix, local));
        let declared = if prefix.is_empty() { "xmlns".to_owned() } else { format!("xmlns:{prefix}") };
        let namespace = xml.attribute(&declared).unwrap_or_default();
        let format = format_for_namespace(namespace).map_err(|name| {
            xml.format_error(format!("unsupported message type '{}'", excerpt(name))).with_help(
                "send pain.001.001.03, .09 or .11 (credit transfers), or pain.008.001.02, .08 or .10 (direct debits)",
            )
        })?;
        if local != "Document" {
            return Err(xml.format_error(format!("the root is <{}>, not <Document>", excerpt(local))));
        }
        let prefix = if prefix.is_empty() { String::new() } else { format!("{prefix}:") };
        let parts = if matches!(format, PaymentFileFormat::CreditTransfer(_)) {
            PAIN_001_ROOT
        } else {
            PAIN_008_ROOT
        };
        Ok(Self {
            xml,
            rules,
            format,
            open_elements: vec![OpenElementState::new(ContentModel::Sequence(parts), ElementTag::None)],
            namespace_prefix: prefix,
            parent_tag: ElementTag::None,
            header: None,
            block: PaymentBlock::default(),
            block_defaults: PaymentBlockDefaults::default(),
            current_item: None,
            is_block_pending: false,
            is_in_block: false,
            item_count: 0,
        })
    }

    fn schema_version(&self) -> SchemaVersion {
        match self.format {
            PaymentFileFormat::CreditTransfer(3) | PaymentFileFormat::DirectDebit(2) => SchemaVersion::First,
            PaymentFileFormat::CreditTransfer(11) | PaymentFileFormat::DirectDebit(10) => {
                SchemaVersion::Latest
            }
            PaymentFileFormat::CreditTransfer(_)
            | PaymentFileFormat::DirectDebit(_)
            | PaymentFileFormat::Csv
            | PaymentFileFormat::Ndjson => SchemaVersion::Second,
        }
    }

    fn format_error(&self, message: impl Into<LocalizableMessage>) -> FileError {
        let mut error = self.xml.format_error(message);
        if self.is_in_block {
            error.location = format!(
                "{}, block '{}', item {}",
                error.location,
                excerpt(&self.block.id),
                self.item_count + 1
            )
            .into();
        }
        error
    }

    #[allow(clippy::wildcard_enum_match_arm, reason = "each step handles its own tags and ignores the rest")]
    fn on_start_tag(&mut self) -> Result<Option<FileElement>, FileError> {
        let schema_version = self.schema_version();
        let level = self
            .open_elements
            .last_mut()
            .ok_or_else(|| FileError::malformed("", "the file contains a second message"))?;
        let has_text = !matches!(level.content, ContentModel::Any) && !self.xml.text().trim().is_empty();
        let part = if matches!(level.content, ContentModel::Any) {
            level.open("", schema_version)
        } else {
            let name =
                self.xml.name().strip_prefix(self.namespace_prefix.as_str()).unwrap_or(self.xml.name());
            level.open(name, schema_version)
        };
        let mut part = part.map_err(|error| self.format_error(error.to_string()))?;
        if let Some(OpenElementState { content: ContentModel::Any, tag, .. }) = self.open_elements.last()
            && let Some(name) = self.xml.name().strip_prefix(self.namespace_prefix.as_str())
        {
            part.tag = tag.child_tag(name);
        }
        if has_text {
            return Err(self.format_error("unexpected text between elements"));
        }
        self.open_elements.push(OpenElementState::new(part.content, part.tag));
        match part.tag {
            ElementTag::GroupHeader => self.header = Some(Box::default()),
            ElementTag::PaymentBlock => {
                (self.block, self.block_defaults) =
                    (PaymentBlock::default(), PaymentBlockDefaults::default());
                (self.is_block_pending, self.is_in_block) = (true, true);
            }
            ElementTag::Item => {
                (self.current_item, self.parent_tag) =
                    (Some(PartialPaymentItem::default()), ElementTag::None);
                if let Some(draft) = &mut self.current_item {
                    draft.item.is_instant = self.block_defaults.is_instant;
                    draft.texts.details.clone_from(&self.block_defaults.details);
                }
                if std::mem::take(&mut self.is_block_pending) {
                    return Ok(Some(FileElement::Block(Box::new(self.block.clone()))));
                }
            }
            ElementTag::Amount => self.on_amount_start_tag(),
            ElementTag::Initiator
            | ElementTag::DebtorAccount
            | ElementTag::CreditorAccount
            | ElementTag::AgentOrChargesAccount
            | ElementTag::Purpose
            | ElementTag::CategoryPurpose
            | ElementTag::LocalInstrument => self.parent_tag = part.tag,
            _ => {}
        }
        Ok(None)
    }

    fn on_end_tag(&mut self) -> Result<Option<FileElement>, FileError> {
        let Some(level) = self.open_elements.pop() else { return Ok(None) };
        level.close(self.schema_version()).map_err(|error| self.format_error(error.to_string()))?;
        match level.content {
            ContentModel::Any if level.tag == ElementTag::DebtorOrCreditorName => self.record_party_name(),
            ContentModel::Any => self.record_payment_detail(level.tag),
            ContentModel::Text(max_chars) => {
                let text = self.text_buffer();
                let count = text.chars().count();
                if count == 0 || count > max_chars {
                    let name = excerpt(self.xml.name());
                    return Err(self.format_error(format!(
                        "<{name}> has {count} characters, it must have 1 to {max_chars}"
                    )));
                }
                self.handle_leaf_element(level.tag, &text)?;
            }
            ContentModel::Sequence(_) | ContentModel::Choice(_) => {
                if !self.xml.text().trim().is_empty() {
                    return Err(self.format_error("unexpected text between elements"));
                }
                return Ok(self.close_composite_element(level.tag));
            }
        }
        Ok(None)
    }

    /// Records the name of the current debtor or creditor. The contents of a party are not validated.
    fn record_party_name(&mut self) {
        let name: String = self.xml.text().trim().chars().take(NAME_CHARS_MAX).collect();
        let is_debtor =
            matches!(self.open_elements.last(), Some(OpenElementState { tag: ElementTag::Debtor, .. }));
        match &mut self.current_item {
            Some(draft) if is_debtor => draft.texts.debtor.name = name,
            Some(draft) => draft.texts.creditor.name = name,
            None => self.block.party.name = name,
        }
    }

    /// Records a payment detail of the current item, or of all items of the block.
    #[allow(clippy::wildcard_enum_match_arm, reason = "each step handles its own tags and ignores the rest")]
    fn record_payment_detail(&mut self, tag: ElementTag) {
        /// The maximum length of an identifier, in characters.
        const ID_CHARS_MAX: usize = 35;
        let details = match &mut self.current_item {
            Some(draft) => &mut draft.texts.details,
            None => &mut self.block_defaults.details,
        };
        let (field, chars_max) = match tag {
            ElementTag::MandateId => (&mut details.mandate_id, ID_CHARS_MAX),
            ElementTag::CreditorId => (&mut details.creditor_id, ID_CHARS_MAX),
            ElementTag::UltimateDebtorName => (&mut details.ultimate_debtor, NAME_CHARS_MAX),
            ElementTag::UltimateCreditorName => (&mut details.ultimate_creditor, NAME_CHARS_MAX),
            _ => return,
        };
        *field = self.xml.text().trim().chars().take(chars_max).collect();
    }

    /// Returns the text of the closing element, trimmed as the schemas trim dates and numbers.
    fn text_buffer(&self) -> String {
        self.xml.text().trim().to_owned()
    }

    #[allow(clippy::wildcard_enum_match_arm, reason = "each step handles its own tags and ignores the rest")]
    fn close_composite_element(&mut self, tag: ElementTag) -> Option<FileElement> {
        match tag {
            ElementTag::GroupHeader => self.header.take().map(FileElement::Header),
            ElementTag::PaymentBlock => {
                self.is_in_block = false;
                None
            }
            ElementTag::EquivalentAmount => {
                let item = &mut self.current_item.as_mut()?.item;
                (item.declared_amount, item.amount) = (item.control_sum(), 0);
                item.record_error(ItemError::new(
                    Reason::CurrencyNotAllowed,
                    "an equivalent amount requires currency exchange, which is not supported here",
                ));
                None
            }
            ElementTag::Item => {
                self.item_count += 1;
                let draft = self.current_item.take()?;
                Some(FileElement::Item(self.finish(draft)))
            }
            _ => None,
        }
    }

    #[allow(clippy::wildcard_enum_match_arm, reason = "each step handles its own tags and ignores the rest")]
    fn handle_leaf_element(&mut self, tag: ElementTag, text: &str) -> Result<(), FileError> {
        match tag {
            ElementTag::MessageId => text.clone_into(&mut self.header_mut().message_id),
            ElementTag::CreationDateTime => {
                if !is_date_time(text) {
                    return Err(
                        self.format_error(format!("'{}' is not a valid date and time", excerpt(text)))
                    );
                }
                text.clone_into(&mut self.header_mut().created_at);
            }
            ElementTag::Authorisation if text == ALL_OR_NOTHING => {
                self.header_mut().acceptance_mode = BatchAcceptanceMode::Whole;
            }
            ElementTag::NumberOfTransactions => {
                let count: u64 = text.parse().map_err(|_| {
                    self.format_error(format!("'{}' is not a valid item count", excerpt(text)))
                })?;
                if self.is_in_block {
                    self.block.declared_item_count = Some(count);
                } else {
                    self.header_mut().declared_item_count = Some(count);
                }
            }
            ElementTag::ControlSum => {
                let sum = ControlSum::parse(text).ok_or_else(|| {
                    self.format_error(format!("'{}' is not a sum", excerpt(text)))
                        .with_help("write the sum of the amounts with a decimal point, such as 20500.50")
                })?;
                if self.is_in_block {
                    self.block.declared_control_sum = Some(sum);
                } else {
                    self.header_mut().declared_control_sum = Some(sum);
                }
            }
            ElementTag::PartyName if self.parent_tag == ElementTag::Initiator => {
                text.clone_into(&mut self.header_mut().initiator);
            }
            ElementTag::PartyId
                if self.parent_tag == ElementTag::Initiator && self.header_mut().initiator.is_empty() =>
            {
                text.clone_into(&mut self.header_mut().initiator);
            }
            ElementTag::BlockId => text.clone_into(&mut self.block.id),
            ElementTag::PaymentMethod => self.handle_payment_method(text)?,
            ElementTag::RequestedDate | ElementTag::RequestedDateTime => {
                let day = if tag == ElementTag::RequestedDate {
                    parse_date(text)
                } else {
                    self.rules.local_date_of_timestamp(text)
                };
                self.block_defaults.execution_date = Some(day.ok_or_else(|| {
                    let mut error = self.format_error(format!("'{}' is not a date", excerpt(text)));
                    error.reason = Reason::DateInvalid;
                    error
                })?);
            }
            _ => self.handle_item_leaf_element(tag, text),
        }
        Ok(())
    }

    fn handle_payment_method(&mut self, text: &str) -> Result<(), FileError> {
        match (self.format, text) {
            (PaymentFileFormat::CreditTransfer(_), "TRF" | "TRA")
            | (PaymentFileFormat::DirectDebit(_), "DD") => {}
            (PaymentFileFormat::CreditTransfer(_), "CHK") => {
                self.block_defaults.error = Some(ItemError::new(
                    Reason::OperationInvalid,
                    "cheques are not supported in payment files",
                ));
            }
            _ => {
                return Err(self.format_error(format!(
                    "'{}' is not a valid payment method for this message type",
                    excerpt(text)
                )));
            }
        }
        Ok(())
    }

    #[allow(clippy::wildcard_enum_match_arm, reason = "each step handles its own tags and ignores the rest")]
    fn handle_item_leaf_element(&mut self, tag: ElementTag, text: &str) {
        match tag {
            ElementTag::Iban => {
                let account = values::account_id_from_iban(text);
                self.record_account(
                    account.or_else(|error| values::lenient_iban_account_id(text).ok_or(error)),
                    text,
                );
            }
            ElementTag::NonIbanAccountId => {
                let id = self.rules.id_for_name(text).ok_or_else(|| {
                    ItemError::new(
                        Reason::AccountIncorrect,
                        format!("'{}' is not a valid account id", excerpt(text)),
                    )
                });
                let name = if values::parse_id(text).is_some() { "" } else { text };
                self.record_account(id, name);
            }
            ElementTag::Code
                if matches!(self.parent_tag, ElementTag::Purpose | ElementTag::CategoryPurpose) =>
            {
                self.record_purpose(text);
            }
            ElementTag::Code if self.parent_tag == ElementTag::LocalInstrument => {
                self.set_instant_payment(text == "INST");
            }
            ElementTag::Proprietary if self.parent_tag == ElementTag::LocalInstrument => {
                self.set_instant_payment(false);
                // Community instruments such as CORE are not products, so the error is reported only for a
                // loan that needs a product.
                let product = self.rules.id_for_name(text).ok_or_else(|| {
                    ItemError::new(
                        Reason::Narrative,
                        format!("'{}' is not a valid product id", excerpt(text)),
                    )
                });
                match &mut self.current_item {
                    Some(draft) => draft.product = Some(product),
                    None => self.block_defaults.product = Some(product),
                }
            }
            _ => {
                let rules = self.rules;
                if let Some(draft) = &mut self.current_item {
                    draft.apply_leaf_value(tag, text, rules);
                }
            }
        }
    }

    /// Records whether the current item, or by default each item of the block, is an instant transfer.
    fn set_instant_payment(&mut self, is_instant: bool) {
        match &mut self.current_item {
            Some(draft) => draft.item.is_instant = is_instant,
            None => self.block_defaults.is_instant = is_instant,
        }
    }

    /// Records a purpose. The item's purpose takes precedence over its category purpose, and both over the
    /// block's.
    fn record_purpose(&mut self, text: &str) {
        let is_loan = matches!(text, "LOAN" | "LOAR");
        let target = match &mut self.current_item {
            Some(draft) => &mut draft.purpose,
            None => &mut self.block_defaults.purpose,
        };
        if target.is_empty() || is_loan {
            text.clone_into(target);
        }
    }

    fn record_account(&mut self, account: Result<u128, ItemError>, name: &str) {
        let account_tags = match self.format {
            PaymentFileFormat::CreditTransfer(_) => (ElementTag::CreditorAccount, ElementTag::DebtorAccount),
            PaymentFileFormat::DirectDebit(_) | PaymentFileFormat::Csv | PaymentFileFormat::Ndjson => {
                (ElementTag::DebtorAccount, ElementTag::CreditorAccount)
            }
        };
        match &mut self.current_item {
            Some(draft) if self.parent_tag == account_tags.0 => {
                let is_debtor = account_tags.0 == ElementTag::DebtorAccount;
                let texts = &mut draft.texts;
                let party = if is_debtor { &mut texts.debtor } else { &mut texts.creditor };
                name.clone_into(&mut party.account);
                draft.account = Some(account);
            }
            None if self.parent_tag == account_tags.1 => {
                name.clone_into(&mut self.block.party.account);
                self.block_defaults.account = Some(account);
            }
            Some(_) | None => {}
        }
    }

    fn on_amount_start_tag(&mut self) {
        let currency = values::parse_currency(self.xml.attribute("Ccy").unwrap_or_default());
        let Some(draft) = &mut self.current_item else { return };
        draft.item.ledger = currency.as_ref().map_or(0, |currency| currency.number());
        draft.currency = Some(currency);
    }

    fn header_mut(&mut self) -> &mut FileHeader {
        self.header.get_or_insert_default()
    }

    /// Builds the item from its own values and those of its block.
    fn finish(&self, draft: PartialPaymentItem) -> PaymentItem {
        let PartialPaymentItem { mut item, account, purpose, product, loan_terms, mut texts, .. } = draft;
        if let Some(error) = &self.block_defaults.error {
            item.record_error(error.clone());
        }
        item.execution_date = self.block_defaults.execution_date;
        let purpose = if purpose.is_empty() { &self.block_defaults.purpose } else { &purpose };
        item.operation = match purpose.as_str() {
            "LOAN" => ItemOperation::Disburse,
            "LOAR" => ItemOperation::Repay,
            _ => ItemOperation::Transfer,
        };
        item.is_instant &= item.operation == ItemOperation::Transfer
            && matches!(self.format, PaymentFileFormat::CreditTransfer(_));
        if item.operation != ItemOperation::Transfer {
            // For loan operations the reference identifies the loan.
            texts.reference.clear();
        }
        item.payer_texts = Some(Box::new(texts)).filter(|texts| **texts != PayerTexts::default());
        let missing =
            || Err(ItemError::new(Reason::AccountIncorrect, message!("error-no-account-is-specified")));
        let item_account = account.unwrap_or_else(missing);
        let block_account = self.block_defaults.account.clone().unwrap_or_else(missing);
        let (debit, credit) = match self.format {
            PaymentFileFormat::CreditTransfer(_) => (block_account, item_account),
            PaymentFileFormat::DirectDebit(_) | PaymentFileFormat::Csv | PaymentFileFormat::Ndjson => {
                (item_account, block_account)
            }
        };
        // A disbursement is paid from its product and a repayment is paid to it, whichever account is given
        // for that side.
        for (side, target, is_needed) in [
            (debit, &mut item.debit_account_id, item.operation != ItemOperation::Disburse),
            (credit, &mut item.credit_account_id, item.operation != ItemOperation::Repay),
        ] {
            match side {
                Ok(account) => *target = account,
                Err(error) if is_needed => {
                    item.error.get_or_insert_with(|| Box::new(error));
                }
                Err(_) => {}
            }
        }
        if item.operation == ItemOperation::Disburse {
            match product.or_else(|| self.block_defaults.product.clone()) {
                Some(Ok(product)) => item.product_id = product,
                Some(Err(error)) => item.record_error(error),
                None => {
                    item.product_id =
                        self.rules.id_for_name(self.rules.field_default("product_id")).unwrap_or(0);
                }
            }
            match crate::rows::parse_terms(&loan_terms.each_ref().map(String::as_str), None) {
                Ok(terms) => item.loan_terms = terms,
                Err(error) => item.record_error(error),
            }
        }
        item
    }
}

impl PartialPaymentItem {
    #[allow(clippy::wildcard_enum_match_arm, reason = "each step handles its own tags and ignores the rest")]
    fn apply_leaf_value(&mut self, tag: ElementTag, text: &str, rules: &PaymentFileRules) {
        match tag {
            ElementTag::InstructionId => text.clone_into(&mut self.item.instruction_id),
            ElementTag::EndToEndId => text.clone_into(&mut self.item.end_to_end_id),
            ElementTag::Amount => {
                if let Some(currency) = &self.currency {
                    self.item.parse_amount(text, currency);
                }
            }
            ElementTag::CreditorReference => {
                self.item.loan_id = rules.id_for_name(text).unwrap_or(0);
                text.clone_into(&mut self.texts.reference);
            }
            ElementTag::UnstructuredRemittance if self.texts.remittance.len() < REMITTANCE_LINES_MAX => {
                self.texts.remittance.push(text.to_owned());
            }
            ElementTag::Remittance => {
                for (name, value) in text.split_whitespace().filter_map(|pair| pair.split_once('=')) {
                    let names = ["periods", "annual_rate", "daily_rate", "first_due_on"];
                    if let Some(index) = names.iter().position(|candidate| *candidate == name) {
                        value.clone_into(&mut self.loan_terms[index]);
                    }
                }
            }
            _ => {}
        }
    }
}

/// Parses an XML Schema date. An optional time zone is accepted and does not change the day.
fn parse_date(text: &str) -> Option<Day> {
    let (day, zone) = text.split_at_checked(10)?;
    let is_zone = matches!(zone, "" | "Z") || zone.strip_prefix(['+', '-']).is_some_and(is_utc_offset);
    Day::parse(day).filter(|_| is_zone)
}

fn is_utc_offset(text: &str) -> bool {
    is_clock_time(text, &[13, 59]) || text == "14:00"
}

/// Returns whether `text` is an XML Schema date and time such as `2026-12-18T08:00:00`, with optional
/// fractional seconds and time zone.
fn is_date_time(text: &str) -> bool {
    let Some((day, time)) = text.split_once('T') else { return false };
    let (time, zone) = time.split_at(time.find(['Z', '+', '-']).unwrap_or(time.len()));
    let (time, fraction) = time.split_once('.').unwrap_or((time, "0"));
    let is_zone = matches!(zone, "" | "Z") || is_utc_offset(zone.trim_start_matches(['+', '-']));
    let is_fraction = !fraction.is_empty() && fraction.bytes().all(|byte| byte.is_ascii_digit());
    Day::parse(day).is_some() && is_clock_time(time, &[23, 59, 59]) && is_fraction && is_zone
}

/// Returns whether `text` consists of colon-separated pairs of digits, none above its limit in `limits`.
fn is_clock_time(text: &str, limits: &[u8]) -> bool {
    let is_pair = |pair: &str| pair.len() == 2 && pair.bytes().all(|byte| byte.is_ascii_digit());
    let fits =
        |(pair, limits): (&str, &u8)| is_pair(pair) && pair.parse().is_ok_and(|pair: u8| pair <= *limits);
    text.split(':').count() == limits.len() && text.split(':').zip(limits).all(fits)
}

impl<R: Read> ItemSource for PaymentInitiationParser<'_, R> {
    fn next_element(&mut self) -> Result<Option<FileElement>, FileError> {
        loop {
            let record = match self.xml.next()? {
                XmlToken::StartTag => self.on_start_tag()?,
                XmlToken::EndTag => self.on_end_tag()?,
                XmlToken::EndOfDocument => return Ok(None),
            };
            if record.is_some() {
                return Ok(record);
            }
        }
    }

    fn format(&self) -> PaymentFileFormat {
        self.format
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn mandate_and_parties_come_from_the_item_or_its_block() {
        let scheme = |id: &str| {
            format!("<CdtrSchmeId><Id><PrvtId><Othr><Id>{id}</Id></Othr></PrvtId></Id></CdtrSchmeId>")
        };
        let account = "<Id><Othr><Id>2</Id></Othr></Id>";
        let item = |mandate: &str, scheme: &str| {
            format!(
                "<DrctDbtTxInf><PmtId><EndToEndId>E</EndToEndId></PmtId><InstdAmt Ccy='EUR'>1.00</InstdAmt>\
                 <DrctDbtTx><MndtRltdInf><MndtId>{mandate}</MndtId></MndtRltdInf>{scheme}</DrctDbtTx><DbtrAgt/>\
                 <Dbtr/><DbtrAcct>{account}</DbtrAcct><UltmtDbtr><Nm>Lena</Nm></UltmtDbtr></DrctDbtTxInf>"
            )
        };
        let file = format!(
            "<Document xmlns='urn:iso:std:iso:20022:tech:xsd:pain.008.001.08'><CstmrDrctDbtInitn><GrpHdr><MsgId>M</MsgId>\
             <CreDtTm>2026-12-18T09:00:00</CreDtTm><NbOfTxs>2</NbOfTxs><InitgPty/></GrpHdr><PmtInf>\
             <PmtInfId>B</PmtInfId><PmtMtd>DD</PmtMtd><ReqdColltnDt>2026-12-18</ReqdColltnDt><Cdtr/>\
             <CdtrAcct>{account}</CdtrAcct><CdtrAgt/>{}{}{}</PmtInf></CstmrDrctDbtInitn></Document>",
            scheme("BLOCK"),
            item("M-1", &scheme("OWN")),
            item("M-2", "")
        );
        let rules = PaymentFileRules::default();
        let mut source = PaymentInitiationParser::open(file.as_bytes(), &rules).unwrap();
        let mut found = Vec::new();
        while let Some(element) = source.next_element().unwrap() {
            if let FileElement::Item(item) = element {
                let details = item.payer_texts.unwrap().details;
                found.push([details.mandate_id, details.creditor_id, details.ultimate_debtor]);
            }
        }
        assert_eq!(found, [["M-1", "OWN", "Lena"], ["M-2", "BLOCK", "Lena"]]);
    }
}
