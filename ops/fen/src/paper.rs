//! `fen paper`: what a bank hands to its customers, as PDF or CSV.
//!
//! The papers are `fen-paper`'s; here is where they go. Tested by `ops/fen/tests/paper.rs`.

use crate::batch::write_atomically;
use crate::books::LedgerArguments;
use crate::calendar;
use crate::customer;
use crate::exit::{Exit, Failure, print_stdout};
use crate::ids::{day, id};
use crate::print;
use clap::{Args, Subcommand};
use fen_connection::Connection;
use fen_customers::{CustomerFile, DetailField};
use fen_ledger::{Account, AccountFlags, AccountId, AccountSearch, Direction, Period, TransferId};
use fen_paper::{
    Fonts, Language, CustomerDocument, DocumentError, DocumentFormat, DocumentSettings, DocumentSource, StatementDays, is_address,
};
use fen_terms::Day;
use serde_json::json;
use std::path::{Path, PathBuf};
use std::sync::Arc;

/// Accounts that are looked up at once.
const PAGE_ACCOUNTS: u32 = 1_000;

/// Write statements, receipts, schedules, reminders and notices of rates for customers, as PDF or CSV.
#[derive(Args, Debug)]
#[command(after_help = "Examples:
  fen paper statement 1001 --month 2026-11 --data ./books
  fen paper statement 1001 --from 2026-03-01 --to 2026-03-31 --language zh --out march.pdf --data ./books
  fen paper statements --month 2026-11 --folder outbox --data ./books
  fen paper statements --month 2026-11 --folder outbox --mail --data ./books
  fen paper receipt 0193b1f0-7a4e-7000-8000-000000000005 --data ./books
  fen paper schedule 5 --out schedule.csv --data ./books

The bank's name, address, texts and font are read from paper.toml beside its payment files: docs/paper.md.
Exit codes: 0 written, 1 there is nothing to write about, or no font has the letters of a name.")]
pub(crate) struct Arguments {
    #[command(subcommand)]
    paper: DocumentCommand,
}

#[derive(Subcommand, Debug)]
enum DocumentCommand {
    /// Write an account's statement.
    Statement {
        /// The account.
        #[arg(value_parser = id)]
        account: u128,
        #[command(flatten)]
        days: PeriodArguments,
        #[command(flatten)]
        to: DocumentTarget,
    },
    /// Write the statements of all customers who had entries in a month, a file for each account.
    Statements {
        /// The month.
        #[arg(long, value_name = "YYYY-MM", value_parser = month)]
        month: (Day, Day),
        /// The folder in which the files are put, such as one from which they are sent or printed.
        #[arg(long, value_name = "DIR")]
        folder: PathBuf,
        /// Write CSV instead of PDF.
        #[arg(long)]
        csv: bool,
        /// Send each to its customer's e-mail address, as paper.toml says. What was sent lies in `sent` in the folder, and is not sent
        /// again; the statements of customers without an address stay in the folder, to be printed.
        #[arg(long)]
        mail: bool,
        #[command(flatten)]
        look: DocumentOptions,
    },
    /// Write the receipt of a payment.
    Receipt {
        /// The payment.
        #[arg(value_parser = id)]
        payment: u128,
        #[command(flatten)]
        to: DocumentTarget,
    },
    /// Write a loan's schedule, with what was paid of each instalment.
    Schedule {
        /// The loan.
        #[arg(value_parser = id)]
        loan: u128,
        #[command(flatten)]
        to: DocumentTarget,
    },
    /// Write the letter to a borrower who is late.
    Reminder {
        /// The loan.
        #[arg(value_parser = id)]
        loan: u128,
        #[command(flatten)]
        to: DocumentTarget,
    },
    /// Write the notice of a rate: of a loan, or of an account that earns interest.
    Rate {
        /// The account.
        #[arg(value_parser = id, required_unless_present = "loan", conflicts_with = "loan")]
        account: Option<u128>,
        /// The loan.
        #[arg(long, value_name = "LOAN", value_parser = id)]
        loan: Option<u128>,
        /// The day from which the rate holds [default: the business date].
        #[arg(long, value_name = "DATE", value_parser = day)]
        from: Option<Day>,
        #[command(flatten)]
        to: DocumentTarget,
    },
}

/// Which days a statement is about.
#[derive(Args, Debug)]
struct PeriodArguments {
    /// From this business date.
    #[arg(long, value_name = "DATE", value_parser = day)]
    from: Option<Day>,
    /// Up to and including this business date.
    #[arg(long, value_name = "DATE", value_parser = day)]
    to: Option<Day>,
    /// One month.
    #[arg(long, value_name = "YYYY-MM", value_parser = month, conflicts_with_all = ["from", "to"])]
    month: Option<(Day, Day)>,
}

impl PeriodArguments {
    fn days(&self) -> Result<StatementDays, Failure> {
        let days = self.month.map_or((self.from, self.to), |(first, last)| (Some(first), Some(last)));
        if days.0.zip(days.1).is_some_and(|(first, last)| first > last) {
            return Err(Failure::usage("--from is later than --to"));
        }
        Ok(days)
    }
}

/// In which language, and from which books.
#[derive(Args, Debug)]
struct DocumentOptions {
    /// The language: en or zh [default: as paper.toml says, else en].
    #[arg(long, value_name = "LANGUAGE", value_parser = language)]
    language: Option<Language>,
    /// The folder with paper.toml and payment files [default: batches in the data directory; with --endpoint ./batches].
    #[arg(long, value_name = "DIR")]
    files: Option<PathBuf>,
    #[command(flatten)]
    books: LedgerArguments,
}

/// Where a paper goes.
#[derive(Args, Debug)]
struct DocumentTarget {
    /// The file to write, ending in .pdf or .csv; - writes a PDF to standard output [default: a PDF here, named by what it is].
    #[arg(long, value_name = "FILE")]
    out: Option<PathBuf>,
    #[command(flatten)]
    look: DocumentOptions,
}

/// The first and the last day of a month.
fn month(text: &str) -> Result<(Day, Day), String> {
    let first = Day::parse(&format!("{text}-01"));
    let last = first.and_then(|first| first.plus_months(1)).and_then(|next| next.plus_days(-1));
    first.zip(last).ok_or_else(|| translate!("'{}' is not a month like 2026-11", text))
}

fn language(text: &str) -> Result<Language, String> {
    Language::from_tag(text)
        .ok_or_else(|| translate!("'{}' is no language that papers are written in: en or zh", text))
}

fn failure(error: DocumentError) -> Failure {
    match error {
        DocumentError::Ledger(error) => error.into(),
        DocumentError::Settings(_) => Failure::usage(error.to_string()),
        DocumentError::Send(_) => Failure::unreachable(error.to_string()),
        DocumentError::NotFound(_)
        | DocumentError::NothingToReport(_)
        | DocumentError::NoFont(_)
        | DocumentError::Render(_) => Failure::rejected(error.to_string()),
    }
}

/// What papers are made from, while they are.
struct DocumentContext {
    books: Arc<dyn Connection>,
    customers: Arc<dyn CustomerFile>,
    folder: PathBuf,
    settings: DocumentSettings,
    language: Language,
    fonts: Fonts,
}

impl DocumentContext {
    fn open(options: &DocumentOptions) -> Result<Self, Failure> {
        let bank = options.books.open_with_files(options.files.clone())?;
        let settings = DocumentSettings::read_from_dir(bank.directory()).map_err(failure)?;
        Ok(Self {
            customers: customer::file_of(&options.books)?,
            language: options.language.unwrap_or_else(|| settings.default_language()),
            fonts: Fonts::new(&settings),
            folder: bank.directory().to_owned(),
            books: bank.books,
            settings,
        })
    }

    fn source(&self) -> DocumentSource<'_> {
        DocumentSource {
            connection: self.books.as_ref(),
            customers: Some(self.customers.as_ref()),
            files: Some(&self.folder),
            settings: &self.settings,
            language: self.language,
        }
    }

    /// Writes a paper; its bytes.
    fn write(&self, document: &CustomerDocument, format: DocumentFormat, out: Option<&Path>) -> Result<Vec<u8>, Failure> {
        let bytes = document.render(format, &self.settings, &self.fonts).map_err(failure)?;
        write_atomically(out, |out| {
            out.write_all(&bytes)
                .and_then(|()| out.flush())
                .map_err(|error| Failure::unreachable(translate!("the paper cannot be written: {}", error)))
        })?;
        Ok(bytes)
    }

    /// Sends a paper that lies in a folder to its customer, and puts it among those that were sent; whether he has an address.
    fn mail(
        &self,
        (document, account): (&CustomerDocument, AccountId),
        (format, bytes): (DocumentFormat, &[u8]),
        (path, sent): (&Path, &Path),
    ) -> Result<bool, Failure> {
        let details = self.customers.details(fen_workflows::customer::of(account.get()))?;
        let address = details.map(|details| details.get(DetailField::Email).to_owned()).unwrap_or_default();
        if !is_address(&address) {
            return Ok(false);
        }
        document.send(&address, (format, bytes), &self.settings).map_err(failure)?;
        std::fs::rename(path, sent)
            .map_err(|error| Failure::unreachable(format!("{}: {error}", sent.display())))?;
        Ok(true)
    }
}

/// Writes one paper, and says where it lies.
fn write_document(
    to: &DocumentTarget,
    json: bool,
    build: impl FnOnce(&DocumentSource<'_>) -> Result<CustomerDocument, DocumentError>,
) -> Result<Exit, Failure> {
    let extension = to.out.as_deref().and_then(Path::extension).map(|extension| extension.to_string_lossy());
    let is_stdout = to.out.as_deref() == Some(Path::new("-"));
    let format = match extension {
        None => DocumentFormat::Pdf,
        Some(extension) => DocumentFormat::from_extension(&extension)
            .ok_or_else(|| Failure::usage(translate!("papers are .pdf or .csv, not .{}", extension)))?,
    };
    let context = DocumentContext::open(&to.look)?;
    let document = build(&context.source()).map_err(failure)?;
    if is_stdout {
        let _bytes = context.write(&document, format, None)?;
        return Ok(Exit::Done);
    }
    let default_path = || PathBuf::from(format!("{}.{}", document.file_name, format.extension()));
    let path = to.out.clone().unwrap_or_else(default_path);
    let _written = context.write(&document, format, Some(&path))?;
    print_stdout(&if json { format!("{}\n", json!({"file": path})) } else { format!("{}\n", path.display()) })?;
    Ok(Exit::Done)
}

/// Statements are sent once: so only when no more can come into them.
fn require_period_ended(context: &DocumentContext, last: Option<Day>) -> Result<(), Failure> {
    let today = context.books.day_end_status()?.business_date.unwrap_or_else(calendar::today);
    match last.filter(|last| last.number() >= today.get()) {
        None => Ok(()),
        Some(last) => Err(Failure::rejected(translate!("{} is not over, and statements are sent once", last))
            .help("`fen day-end status` tells the business date; without --mail they are only written")),
    }
}

/// Writes a month's statements, sends them where that is wanted, and says how many.
fn write_statements(
    context: &DocumentContext,
    days: StatementDays,
    (folder, format, is_mailed): (&Path, DocumentFormat, bool),
    json: bool,
) -> Result<Exit, Failure> {
    if is_mailed {
        require_period_ended(context, days.1)?;
    }
    let sent_directory = folder.join("sent");
    let directory_to_create = if is_mailed { &sent_directory } else { folder };
    std::fs::create_dir_all(directory_to_create)
        .map_err(|error| Failure::unreachable(format!("{}: {error}", directory_to_create.display())))?;
    let search = AccountSearch {
        flags: AccountFlags::DEBITS_MUST_NOT_EXCEED_CREDITS,
        limit: PAGE_ACCOUNTS,
        direction: Direction::OldestFirst,
        ..AccountSearch::default()
    };
    let (mut written, mut mailed, mut after) = (0_u64, 0_u64, None);
    loop {
        let (accounts, next) = context.books.find_accounts(search.clone(), Period::All, after)?;
        for Account { id, .. } in accounts {
            let document = context.source().statement(id, days).map_err(failure)?;
            // Who had no entries has the statement before it.
            let name = format!("{}.{}", document.file_name, format.extension());
            let (path, sent) = (folder.join(&name), sent_directory.join(&name));
            if document.table.is_none() || is_mailed && sent.exists() {
                continue;
            }
            let bytes = context.write(&document, format, Some(&path))?;
            written += 1;
            if is_mailed && context.mail((&document, id), (format, &bytes), (&path, &sent))? {
                mailed += 1;
            }
        }
        after = next;
        if after.is_none() {
            break;
        }
    }
    let statements = print::plural(written, "statement", "statements");
    let sent = if is_mailed { translate!(", {} of them sent", print::count(mailed)) } else { String::new() };
    let summary = translate!("{} {} in {}{}", print::count(written), statements, folder.display(), sent);
    let mut report = json!({"statements": written, "folder": folder});
    if is_mailed {
        report["sent"] = json!(mailed);
    }
    print_stdout(&if json { format!("{report}\n") } else { format!("{summary}\n") })?;
    Ok(Exit::Done)
}

/// Runs the command.
pub(crate) fn run(arguments: &Arguments, json: bool) -> Result<Exit, Failure> {
    match &arguments.paper {
        DocumentCommand::Statement { account, days, to } => {
            let days = days.days()?;
            write_document(to, json, |source| source.statement(AccountId::new(*account), days))
        }
        DocumentCommand::Statements { month: (first, last), folder, csv, mail, look: options } => {
            let format = if *csv { DocumentFormat::Csv } else { DocumentFormat::Pdf };
            write_statements(&DocumentContext::open(options)?, (Some(*first), Some(*last)), (folder, format, *mail), json)
        }
        DocumentCommand::Receipt { payment, to } => {
            write_document(to, json, |source| source.receipt(TransferId::new(*payment)))
        }
        DocumentCommand::Schedule { loan, to } => write_document(to, json, |source| source.schedule(*loan)),
        DocumentCommand::Reminder { loan, to } => write_document(to, json, |source| source.reminder(*loan)),
        DocumentCommand::Rate { account, loan, from, to } => write_document(to, json, |source| match (loan, account) {
            (Some(loan), _) => source.loan_rate(*loan, *from),
            (None, account) => source.deposit_rate(AccountId::new(account.unwrap_or_default()), *from),
        }),
    }
}
