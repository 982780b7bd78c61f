//! Standing instructions: given as the items of a file, and done on their days, each of which makes a payment file of its own.
//!
//! What payers wrote about an instruction lies beside the books (`texts/given.rs`), and goes into the texts of each day's file.
//!
//! First the register is told that the day begins, so that what falls on it stands; then its file is made of the register
//! and entered like any other. Stopped in between, the same call makes the same file, here or on another machine.
//!
//! **Invariants.** One day, one message id, one content: an instruction is done once on each of its days. No day begins
//! before the file of the one before is entered.

use crate::books::PaymentBooks;
use crate::figure::{currency_code, money, print_id};
use crate::file_folder::{DeskFault, FileFolder, Submission};
use crate::ids::FileIds;
use crate::item::{Act, DUE, FilePiece, Item, Texts};
use crate::open::open;
use crate::plain_name::plain_name;
use crate::reason::{FileFault, Reason};
use crate::rules::Rules;
use crate::run::RunFault;
pub use crate::texts::Given;
use crate::texts::{Giving, INITIATOR, Writings};
use fen_book::batches::{BatchFile, BatchOrder, BatchStatus, Instruction, Which};
use fen_book::{AccountId, Amount, BusinessDate, LedgerCode};
use fen_terms::{Day, Period};
use serde_json::json;
use std::collections::HashMap;
use std::fs::File;
use std::io::{BufReader, BufWriter, Write};

/// How the items of a file recur.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Recurring {
    /// How often.
    pub every: Period,
    /// The first day, where an item names none; else the day after the bank's.
    pub from: Option<Day>,
    /// The last day; nothing is until they are cancelled.
    pub until: Option<Day>,
    /// Who gives them.
    pub by: String,
}

/// Takes the items of a file as standing instructions. One that a spreadsheet has given another spelling (`17` for `0017`) is the one
/// that is known.
///
/// # Errors
/// See [`RunFault`]; the same call goes on.
pub fn give(
    books: &dyn PaymentBooks,
    desk: &FileFolder,
    writings: &mut Writings,
    (file, rules): (File, &Rules),
    (recurring, today): (&Recurring, Day),
) -> Result<Given, RunFault> {
    let mut source = open(BufReader::new(file), rules)?;
    let (mut told, mut giving) = (Given::default(), Giving::begin(desk.folder())?);
    let known = books.standing(Which::All)?.found.into_iter();
    let mut known: HashMap<String, Vec<Instruction>> =
        known.fold(HashMap::new(), |mut known, instruction| {
            known.entry(plain_name(&instruction.name)).or_default().push(instruction);
            known
        });
    while let Some(piece) = source.next_piece()? {
        let format = source.format();
        let FilePiece::Item(item) = &piece else {
            giving.piece(&piece, format)?;
            continue;
        };
        let name = item.name().unwrap_or_default();
        let mut asked = match instruction(item, recurring, rules, today) {
            Ok(asked) => asked,
            Err(why) => {
                told.refused.push((name.to_owned(), why));
                continue;
            }
        };
        let alike = known.entry(plain_name(name)).or_default();
        let is_it = |known: &&Instruction| is_same_payment(known, &asked);
        if let Some(known) = alike.iter().find(is_it).filter(|_| alike.iter().all(|known| known.name != name))
        {
            asked.name.clone_from(&known.name);
        }
        let name = &*asked.name.clone();
        alike.push(asked.clone());
        let status = books.registry(&BatchOrder::Instruct(Box::new(asked)))?.outcome.status;
        told.given += u64::from(status == BatchStatus::Created);
        told.known += u64::from(status == BatchStatus::Exists);
        if !matches!(status, BatchStatus::Created | BatchStatus::Exists) {
            told.refused.push((name.to_owned(), status.to_string()));
            continue;
        }
        // Stopped before it had kept the texts, the same call goes on with them.
        let is_kept = status == BatchStatus::Exists && writings.of_instruction(name).is_some();
        if item.texts.is_some() && !is_kept {
            giving.piece(&piece, format)?;
        }
    }
    told.texts = giving.finish()?;
    Ok(told)
}

/// Whether two instructions pay the same to the same, from wherever and whenever.
fn is_same_payment(one: &Instruction, other: &Instruction) -> bool {
    one.credit_account_id == other.credit_account_id
        && one.loan_id == other.loan_id
        && one.ledger == other.ledger
        && one.cancelled_by.is_empty()
}

/// The instruction that an item is, or why it is none.
fn instruction(item: &Item, recurring: &Recurring, rules: &Rules, today: Day) -> Result<Instruction, String> {
    if let Some(fault) = &item.fault {
        return Err(fault.to_string());
    }
    if item.act == Act::Disburse {
        return Err("a loan is not paid out again and again: transfers and repayments may stand".to_owned());
    }
    if rules.needs_release(item.control()) {
        return Err("it is more than one person may pay (release.above in the rules): submit it as a payment file each \
                    time, which a second person releases"
            .to_owned());
    }
    let first_on = item.on.or(recurring.from).or_else(|| today.plus_days(1)).unwrap_or(today);
    if first_on < today {
        return Err(format!("its first day, {first_on}, is past: the bank's day is {today}"));
    }
    let is_transfer = item.act == Act::Transfer;
    Ok(Instruction {
        name: item.name().unwrap_or_default().to_owned(),
        debit_account_id: AccountId::new(item.debit),
        credit_account_id: AccountId::new(if is_transfer { item.credit } else { 0 }),
        loan_id: if is_transfer { 0 } else { item.loan_id },
        amount: Some(Amount::new(item.amount)).filter(|_| item.amount != DUE),
        ledger: LedgerCode::new(item.ledger),
        first_on: BusinessDate::new(first_on.number()),
        every: recurring.every,
        last_on: recurring.until.map(|until| BusinessDate::new(until.number())),
        given_by: recurring.by.clone(),
        cancelled_by: String::new(),
    })
}

/// Enters the files of all days up to the bank's on which instructions fall, and tells the first such day behind it.
///
/// # Errors
/// See [`RunFault`]; the same call goes on.
pub fn enter_days(
    books: &dyn PaymentBooks,
    desk: &FileFolder,
    writings: &mut Writings,
    (rules, rules_text): (&Rules, &str),
    today: Day,
) -> Result<Option<Day>, RunFault> {
    loop {
        let known = books.standing(Which::OfDay)?;
        let begun = Day::from_number(known.begun.get()).filter(|_| !known.found.is_empty());
        if let Some(day) = begun {
            enter((books, desk), writings, (rules, rules_text), (day, &known.found))?;
        }
        let next = known.next_on.and_then(|next| Day::from_number(next.get()));
        let Some(due) = next.filter(|next| *next <= today) else { return Ok(next) };
        books.registry(&BatchOrder::Begin { day: BusinessDate::new(due.number()) })?;
    }
}

/// Makes a day's file and enters it, unless it lies here or is done.
fn enter(
    (books, desk): (&dyn PaymentBooks, &FileFolder),
    writings: &mut Writings,
    rules: (&Rules, &str),
    (day, falling): (Day, &[Instruction]),
) -> Result<(), RunFault> {
    let message_id = format!("STANDING-{day}");
    let key = FileIds::new(INITIATOR, &message_id).key();
    let entry = books.batches(Some(&message_id))?.into_iter().find(|entry| entry.file.key == key);
    if entry.is_some_and(|entry| entry.state.has_ended() || desk.find(&entry).is_ok()) {
        return Ok(());
    }
    let path = desk.draft(&format!("{message_id}.ndjson"))?;
    let at = |error| DeskFault::Disk(path.clone(), error);
    let mut out = BufWriter::new(std::fs::File::create(&path).map_err(at)?);
    write(&mut out, &message_id, falling).map_err(at)?;
    let submission = Submission {
        by: INITIATOR,
        message_id: None,
        today: day,
        now: (day, 0),
        chain_max: books.room().chain,
        only_new: false,
    };
    let looked = desk.lay_down(books, &path, rules, &submission, &mut |_| {});
    std::fs::remove_file(&path).map_err(at)?;
    // No instruction was taken that asks for somebody's release, so the day's sum asks for none.
    let file = BatchFile { needs_release: false, ..looked?.file };
    let mut texts = |item: &Item| -> Option<Texts> { Some(writings.of_instruction(item.name()?)?.texts) };
    desk.laid(&file)?.tell(&mut texts)?;
    let reply = books.registry(&BatchOrder::Enter(Box::new(file)))?;
    let status = reply.outcome.status;
    if matches!(status, BatchStatus::Created | BatchStatus::Exists) {
        return Ok(());
    }
    let what = format!("the day's standing instructions were not entered: {status}");
    Err(FileFault::of(Reason::MessageDuplicate, message_id, what).into())
}

fn write(out: &mut impl Write, message_id: &str, falling: &[Instruction]) -> std::io::Result<()> {
    writeln!(out, "{}", json!({"message_id": message_id, "initiator": INITIATOR, "items": falling.len()}))?;
    for instruction in falling {
        let ledger = instruction.ledger.get();
        let act = if instruction.loan_id == 0 { Act::Transfer } else { Act::Repay };
        let amount =
            instruction.amount.map_or_else(|| "due".to_owned(), |amount| money(amount.get(), ledger));
        let item = json!({
            "id": instruction.name,
            "act": act.name(),
            "debit_account": print_id(instruction.debit_account_id.get()),
            "credit_account": print_id(instruction.credit_account_id.get()),
            "loan_id": print_id(instruction.loan_id),
            "amount": amount,
            "currency": currency_code(ledger),
        });
        writeln!(out, "{item}")?;
    }
    out.flush()
}
