//! Standing instructions. They are created from the items of a file, and each date on which some are due
//! produces its own payment file.
//!
//! An instruction's remittance text is stored in the customer file (`texts.rs`), and is copied into the texts of each
//! day's file.
//!
//! A day is first started in the registry, which fixes the set of instructions due on it. Its file is then
//! generated from the registry and entered like any other. If interrupted between these steps, the same call
//! generates the same file, on this or another machine.
//!
//! **Invariants.** Each day has one message id and one content, so an instruction is executed exactly once on
//! each of its dates. A day never starts before the previous day's file has been entered.

use crate::file_store::{FileStore, FileStoreError, Submission};
use crate::ids::{FileIds, INITIATING_PARTY};
use crate::item::{AMOUNT_DUE_SENTINEL, FileElement, ItemOperation, PaymentItem};
use crate::ledger::PaymentLedger;
use crate::normalize_id::normalize_id;
use crate::open::open;
use crate::preview::check_parties;
use crate::reason::{FileError, ItemError, Reason};
use crate::rules::PaymentFileRules;
use crate::run::RunError;
use crate::texts::{RecordWriter, store_instruction_texts};
use crate::values::{currency_code, format_id, format_money};
use fen_book::payment_files::{BatchFile, BatchOperation, BatchStatus, Instruction, InstructionFilter};
use fen_book::{AccountId, Amount, BusinessDate, LedgerCode, LoanNumber};
use fen_customers::CustomerFile;
use fen_terms::{Day, Period};
use serde_json::json;
use std::collections::HashMap;
use std::fs::File;
use std::io::{BufReader, BufWriter, Write};

/// The recurrence of a file's items.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Recurrence {
    /// The interval between payments.
    pub interval: Period,
    /// The first date, for items that specify none. Defaults to the day after the business date.
    pub start_date: Option<Day>,
    /// The last date, or `None` to recur until cancelled.
    pub end_date: Option<Day>,
    /// The user who creates the instructions.
    pub created_by: String,
}

/// The result of registering a file of instructions.
#[derive(Clone, Default, PartialEq, Eq, Debug)]
pub struct RegistrationSummary {
    /// The number of instructions created.
    pub created: u64,
    /// The number of instructions that already existed.
    pub existing: u64,
    /// The names of the rejected instructions, each with the reason.
    pub rejected: Vec<(String, String)>,
}

/// The reason why an item cannot be a standing instruction.
#[derive(Debug, thiserror::Error)]
enum InstructionError {
    #[error("{0}")]
    InvalidItem(Box<ItemError>),
    #[error("a loan disbursement cannot recur: only transfers and repayments can be standing instructions")]
    RecurringDisbursement,
    #[error(
        "the amount exceeds the approval threshold (release.above in the rules): submit it as a payment \
         file each time, for a second person to approve"
    )]
    NeedsApproval,
    #[error("its first date, {first_on}, is in the past: the business date is {today}")]
    StartsInPast { first_on: Day, today: Day },
    #[error("its last date, {last_on}, is before its first date, {first_on}")]
    EndsBeforeStart { first_on: Day, last_on: Day },
}

/// The standing instructions of a ledger on a business date.
pub struct StandingInstructions<'a> {
    /// The ledger, whose registry holds the instructions.
    pub books: &'a dyn PaymentLedger,
    /// The store of each day's file.
    pub file_store: &'a FileStore,
    /// The rules for reading and executing files.
    pub rules: &'a PaymentFileRules,
    /// The business date.
    pub today: Day,
}

impl StandingInstructions<'_> {
    /// Registers the items of a file as standing instructions. A name that a spreadsheet has reformatted (`17`
    /// for `0017`) is matched to the existing instruction.
    ///
    /// # Errors
    /// See [`RunError`]. Repeating the call resumes the work.
    pub fn register(
        &self,
        file: File,
        recurrence: &Recurrence,
        customers: &dyn CustomerFile,
    ) -> Result<RegistrationSummary, RunError> {
        let Self { books, rules, today, .. } = *self;
        let mut source = open(BufReader::new(file), rules)?;
        let (mut summary, mut text_writer) = (RegistrationSummary::default(), RecordWriter::new(Vec::new()));
        let existing = books.standing_instructions(InstructionFilter::All)?.found.into_iter();
        let mut existing: HashMap<String, Vec<Instruction>> =
            existing.fold(HashMap::new(), |mut existing, instruction| {
                existing.entry(normalize_id(&instruction.name)).or_default().push(instruction);
                existing
            });
        while let Some(element) = source.next_element()? {
            let format = source.format();
            let FileElement::Item(item) = &element else {
                text_writer.append(&element, format)?;
                continue;
            };
            let name = item.id_in_file().unwrap_or_default();
            let mut requested = match item_to_instruction(item, recurrence, rules, today) {
                Ok(requested) => requested,
                Err(error) => {
                    summary.rejected.push((name.to_owned(), error.to_string()));
                    continue;
                }
            };
            let same_name = existing.entry(normalize_id(name)).or_default();
            let is_match = |existing: &&Instruction| is_same_payment(existing, &requested);
            if let Some(existing) = same_name
                .iter()
                .find(is_match)
                .filter(|_| same_name.iter().all(|existing| existing.name != name))
            {
                requested.name.clone_from(&existing.name);
            }
            let name = &*requested.name.clone();
            if same_name.iter().all(|existing| existing.name != name)
                && let Some(error) = check_parties(books, item)?
            {
                summary.rejected.push((name.to_owned(), error.to_string()));
                continue;
            }
            same_name.push(requested.clone());
            let status = books.registry(&BatchOperation::Instruct(Box::new(requested)))?.outcome.status;
            summary.created += u64::from(status == BatchStatus::Created);
            summary.existing += u64::from(status == BatchStatus::Exists);
            if !matches!(status, BatchStatus::Created | BatchStatus::Exists) {
                summary.rejected.push((name.to_owned(), status.to_string()));
                continue;
            }
            // If an earlier call was interrupted before storing the texts, this call stores them.
            if item.payer_texts.is_some() {
                let named = PaymentItem { end_to_end_id: name.to_owned(), ..item.clone() };
                text_writer.append(&FileElement::Item(named), format)?;
            }
        }
        store_instruction_texts(customers, &text_writer.finish()?[..])?;
        Ok(summary)
    }

    /// Registers one payment file for each date on which standing instructions are due, up to the business date.
    /// Returns the next such date after it.
    ///
    /// # Errors
    /// See [`RunError`]. Repeating the call resumes the work.
    pub fn register_due_files(&self) -> Result<Option<Day>, RunError> {
        let Self { books, today, .. } = *self;
        loop {
            let current = books.standing_instructions(InstructionFilter::OfDay)?;
            let started = current.begun.day().filter(|_| !current.found.is_empty());
            if let Some(day) = started {
                self.register_file_for_day(day, &current.found)?;
            }
            let next = current.next_on.and_then(BusinessDate::day);
            let Some(due) = next.filter(|next| *next <= today) else { return Ok(next) };
            books.registry(&BatchOperation::Begin { day: BusinessDate::from(due) })?;
        }
    }

    /// Generates and enters one day's file, unless it is already stored locally or has finished.
    fn register_file_for_day(&self, day: Day, due_instructions: &[Instruction]) -> Result<(), RunError> {
        let Self { books, file_store, rules, .. } = *self;
        let message_id = message_id_of_day(day);
        let key = FileIds::new(INITIATING_PARTY, &message_id).key();
        let entry = books.batches(Some(&message_id))?.into_iter().find(|entry| entry.file.key == key);
        if entry.is_some_and(|entry| entry.state.has_ended() || file_store.open_entry(&entry).is_ok()) {
            return Ok(());
        }
        let path = file_store.draft_path(&format!("{message_id}.ndjson"))?;
        let disk_error = |error| FileStoreError::Io(path.clone(), error);
        let mut out = BufWriter::new(std::fs::File::create(&path).map_err(disk_error)?);
        write_due_instructions(&mut out, &message_id, due_instructions).map_err(disk_error)?;
        let submission = Submission {
            submitted_by: INITIATING_PARTY,
            default_message_id: None,
            today: day,
            local_time: (day, 0),
            linked_transfers_max: books.batch_limits().linked_transfers_max,
            skips_duplicates: false,
        };
        let inspection = file_store.validate_and_store(books, &path, rules, &submission, &mut |_| {});
        std::fs::remove_file(&path).map_err(disk_error)?;
        // No instruction that needs approval was accepted, so the day's total needs none either.
        let file = BatchFile { needs_release: false, ..inspection?.registry_record };
        let reply = books.registry(&BatchOperation::Enter(Box::new(file)))?;
        let status = reply.outcome.status;
        if matches!(status, BatchStatus::Created | BatchStatus::Exists) {
            return Ok(());
        }
        let message = format!("the day's standing instructions were not entered: {status}");
        Err(FileError::with_reason(Reason::MessageDuplicate, message_id, message).into())
    }
}

/// Returns the message id of the file that pays a day's instructions.
pub fn message_id_of_day(day: Day) -> String {
    format!("STANDING-{day}")
}

/// Returns whether two instructions pay the same payee or loan in the same currency, regardless of source
/// account and dates.
fn is_same_payment(one: &Instruction, other: &Instruction) -> bool {
    one.credit_account_id == other.credit_account_id
        && one.loan_id == other.loan_id
        && one.ledger == other.ledger
        && one.cancelled_by.is_empty()
}

/// Converts an item to an instruction, or returns the reason why it cannot be one.
fn item_to_instruction(
    item: &PaymentItem,
    recurrence: &Recurrence,
    rules: &PaymentFileRules,
    today: Day,
) -> Result<Instruction, InstructionError> {
    if let Some(error) = &item.error {
        return Err(InstructionError::InvalidItem(error.clone()));
    }
    if item.operation == ItemOperation::Disburse {
        return Err(InstructionError::RecurringDisbursement);
    }
    if rules.needs_approval(item.control_sum()) {
        return Err(InstructionError::NeedsApproval);
    }
    let first_on =
        item.execution_date.or(recurrence.start_date).or_else(|| today.plus_days(1)).unwrap_or(today);
    if first_on < today {
        return Err(InstructionError::StartsInPast { first_on, today });
    }
    if let Some(last_on) = recurrence.end_date.filter(|last_on| *last_on < first_on) {
        return Err(InstructionError::EndsBeforeStart { first_on, last_on });
    }
    let is_transfer = item.operation == ItemOperation::Transfer;
    Ok(Instruction {
        name: item.id_in_file().unwrap_or_default().to_owned(),
        debit_account_id: AccountId::new(item.debit_account_id),
        credit_account_id: AccountId::new(if is_transfer { item.credit_account_id } else { 0 }),
        loan_id: if is_transfer { LoanNumber::ZERO } else { LoanNumber(item.loan_id) },
        amount: (item.amount != AMOUNT_DUE_SENTINEL).then_some(Amount::new(item.amount)),
        ledger: LedgerCode::new(item.ledger),
        first_on: BusinessDate::from(first_on),
        every: recurrence.interval,
        last_on: recurrence.end_date.map(BusinessDate::from),
        given_by: recurrence.created_by.clone(),
        cancelled_by: String::new(),
    })
}

fn write_due_instructions(
    out: &mut impl Write,
    message_id: &str,
    due_instructions: &[Instruction],
) -> std::io::Result<()> {
    writeln!(
        out,
        "{}",
        json!({"message_id": message_id, "initiator": INITIATING_PARTY, "items": due_instructions.len()})
    )?;
    for instruction in due_instructions {
        let ledger = instruction.ledger.get();
        let action =
            if instruction.loan_id.is_zero() { ItemOperation::Transfer } else { ItemOperation::Repay };
        let amount =
            instruction.amount.map_or_else(|| "due".to_owned(), |amount| format_money(amount.get(), ledger));
        let item = json!({
            "id": instruction.name,
            "act": action.name(),
            "debit_account": format_id(instruction.debit_account_id.get()),
            "credit_account": format_id(instruction.credit_account_id.get()),
            "loan_id": format_id(instruction.loan_id.get()),
            "amount": amount,
            "currency": currency_code(ledger),
        });
        writeln!(out, "{item}")?;
    }
    out.flush()
}
