//! `fen customer find`, `import`, `erase`, `restore`: the customer file, which stores the names
//! that the ledger does not.

pub(crate) use crate::batch::CUSTOMER_FILE_DIR;
use crate::batch::TextErasure;
use crate::books::{LedgerArguments, LedgerLocation, connect_to_cluster};
use crate::confirm;
use crate::encoding::parse_encoding;
use crate::exit::{Exit, Failure, file_failure, print_json, print_result, print_stdout};
use crate::ids::parse_id_or_iban;
use crate::print::{self, Table};
use clap::Args;
use fen_connection::ConnectionError;
use fen_customers::backup::{BackupDirs, Keys, restore as put_back};
use fen_customers::{
    CustomerDetails, CustomerFile, CustomerImport, CustomerMatches, CustomerStore, DetailField, ImportedRow,
};
use fen_paper::SentStatementDirectory;
use fen_tabular::TextEncoding;
use fen_workflows::customer::{self, UnsettledObligation};
use fen_workflows::files::RetainedPayments;
use serde_json::json;
use std::collections::HashSet;
use std::fs::File;
use std::io::Read;
use std::path::{Path, PathBuf};
use std::sync::Arc;

/// Number of customers imported per batch.
const IMPORT_BATCH_SIZE: usize = 500;

/// Maximum number of rejected rows that are reported individually.
const PRINTED_REJECTED_ROWS_MAX: usize = 20;

/// Maximum number of rejected rows that are listed in JSON output. Further rows are only counted.
const JSON_REJECTED_ROWS_MAX: usize = 10_000;

/// Opens the customer file of a ledger. The ledger must be open, which guarantees exclusive access.
pub(crate) fn open_customer_file(books: &LedgerArguments) -> Result<Arc<dyn CustomerFile>, Failure> {
    Ok(match books.location() {
        LedgerLocation::Directory(directory) => {
            Arc::new(CustomerStore::new(directory.join(CUSTOMER_FILE_DIR), 0))
        }
        LedgerLocation::Cluster(connection) => Arc::new(connect_to_cluster(&connection)?),
    })
}

fn format_customer_count(count: u64) -> String {
    if count == 1 {
        translate!("cli-customer-count-customer", count = print::count(count))
    } else {
        translate!("cli-customer-customers-customers", customers = print::count(count))
    }
}

/// Reports the nodes that have not yet received a change.
pub(super) fn report_lagging_nodes(lagging_nodes: &[String]) {
    if !lagging_nodes.is_empty() {
        eprintln!(
            "fen: {}",
            translate!(
                "cli-customer-these-nodes-have-not-received-change-yet",
                lagging_nodes = lagging_nodes.join("; ")
            )
        );
    }
}

/// Find customers by any part of their names, or by an identity or telephone number.
#[derive(Args, Debug)]
#[command(after_help = "Examples:
  fen customer find wang wei --data ./books
  fen customer find 王 --endpoint 127.0.0.1:7001 --certificates fen-dev

Exit codes: 0 found, 1 no match.")]
pub(super) struct FindCustomerArguments {
    /// Parts of a name, in any order.
    #[arg(value_name = "TEXT", required = true)]
    text: Vec<String>,
    /// Show at most this many.
    #[arg(long, value_name = "N", default_value_t = 50)]
    limit: usize,
    #[command(flatten)]
    books: LedgerArguments,
}

/// Runs the [`FindCustomerArguments`] command.
pub(super) fn find_customers(options: &FindCustomerArguments, json: bool) -> Result<Exit, Failure> {
    let _books = options.books.open()?;
    let CustomerMatches { found, missing_shards } =
        open_customer_file(&options.books)?.search(&options.text.join(" "), options.limit)?;
    if json {
        let matches = found
            .iter()
            .map(|found| json!({"customer": found.customer.to_string(), "details": found.details}));
        let mut output = json!({ "customers": matches.collect::<Vec<_>>() });
        if !missing_shards.is_empty() {
            output["missing_shards"] = json!(missing_shards);
        }
        print_json(&output)?;
    } else if !found.is_empty() {
        let table = Table::of(&found)
            .text(text!("cli-customer-customer"), |found| found.customer)
            .text(text!("cli-customer-name-customer"), |found| found.details.get(DetailField::Name))
            .text(text!("cli-customer-other-name"), |found| found.details.get(DetailField::OtherName))
            .text(text!("cli-customer-identity"), |found| found.details.get(DetailField::IdentityNumber))
            .text(text!("cli-customer-telephone"), |found| found.details.get(DetailField::Phone));
        print_stdout(&table.render())?;
    }
    if !missing_shards.is_empty() {
        let shards = missing_shards.iter().map(u32::to_string).collect::<Vec<_>>().join(", ");
        Err(Failure::unreachable(translate!("cli-customer-search-is-incomplete", shards = shards)))
    } else if found.is_empty() {
        Err(Failure::not_found(text!("cli-customer-no-customer-matches")))
    } else {
        Ok(Exit::Success)
    }
}

/// Create or update customers from a CSV file.
#[derive(Args, Debug)]
#[command(after_help = "Example:
  fen customer import customers.csv --data ./books

The file needs a column with the customer's number and one with names; addresses, identity numbers, telephones, e-mails and notes are imported
if present. Columns are recognised by their usual names in English, Chinese and German: 'customer number', '客户号', 'name', '姓名'. Empty
cells change nothing, so the same file can be imported again. Names go into the customer file, never into the ledger: docs/customers.md.
Exit codes: 0 all were imported, 1 some rows were rejected.")]
pub(super) struct ImportCustomersArguments {
    /// The CSV; - reads standard input.
    #[arg(value_name = "FILE")]
    file: PathBuf,
    /// The text's encoding, such as gb18030 [default: UTF-8, unless the file says otherwise].
    #[arg(long, value_name = "NAME", value_parser = parse_encoding)]
    encoding: Option<TextEncoding>,
    #[command(flatten)]
    books: LedgerArguments,
}

/// Stores rows, except those that would create a customer without a name. Returns the number of rows stored and
/// the nodes that have not received them yet.
fn store_customer_rows(
    file: &dyn CustomerFile,
    rows: Vec<ImportedRow>,
    reject: &mut dyn FnMut((u64, String)),
) -> Result<(u64, Vec<String>), ConnectionError> {
    let with_name = rows.iter().filter(|row| !row.details.get(DetailField::Name).is_empty());
    let mut named: HashSet<u64> = with_name.map(|row| row.customer).collect();
    let others: Vec<u64> =
        rows.iter().map(|row| row.customer).filter(|number| !named.contains(number)).collect();
    named.extend(file.lookup_names(&others)?.into_keys());
    let mut changes = Vec::new();
    for ImportedRow { line, customer, details } in rows {
        if named.contains(&customer) {
            changes.push((customer, details));
        } else {
            reject((line, translate!("cli-customer-new-customer-has-no-name", customer)));
        }
    }
    let count = changes.len() as u64;
    Ok((count, if changes.is_empty() { Vec::new() } else { file.upsert_customers(changes)? }))
}

/// Runs the [`ImportCustomersArguments`] command.
pub(super) fn import_customers(options: &ImportCustomersArguments, json: bool) -> Result<Exit, Failure> {
    let _books = options.books.open_or_create()?;
    let file = open_customer_file(&options.books)?;
    let invalid_input =
        |reason: &dyn std::fmt::Display| Failure::usage(format!("{}: {reason}", options.file.display()));
    let reader: Box<dyn Read> = if options.file == Path::new("-") {
        Box::new(std::io::stdin())
    } else {
        Box::new(File::open(&options.file).map_err(file_failure(&options.file))?)
    };
    let mut rows =
        CustomerImport::from_reader(reader, options.encoding).map_err(|reason| invalid_input(&reason))?;
    let (mut imported, mut rejected, mut batch, mut lagging_nodes) =
        (0_u64, Vec::<(u64, String)>::new(), Vec::new(), Vec::new());
    let (mut is_finished, mut rejected_count, mut last_rejected) = (false, 0_usize, None::<(u64, String)>);
    let mut reject = |row: (u64, String)| {
        rejected_count += 1;
        if rejected.len() < if json { JSON_REJECTED_ROWS_MAX } else { PRINTED_REJECTED_ROWS_MAX } {
            rejected.push(row);
        } else if last_rejected.as_ref().is_none_or(|last| last.0 <= row.0) {
            last_rejected = Some(row);
        }
    };
    while !is_finished {
        match rows.next_row() {
            Ok(Some(row)) => batch.push(row),
            Ok(None) => is_finished = true,
            Err((line, error)) => reject((line, error.to_string())),
        }
        if batch.len() >= IMPORT_BATCH_SIZE || (is_finished && !batch.is_empty()) {
            let (count, lagging) = store_customer_rows(
                file.as_ref(),
                std::mem::take(&mut batch),
                &mut reject,
            )
            .map_err(|error| {
                Failure::from(error)
                    .with_help(translate!("cli-customer-customers-were-imported-before-error", imported))
            })?;
            imported += count;
            lagging_nodes = lagging;
        }
    }
    // The last error is always reported, because it may be the one that ended the import early.
    rejected.extend(last_rejected);
    rejected.sort_by_key(|(line, _)| *line);
    let unknown = rows.unknown_columns().join(", ");
    if !unknown.is_empty() {
        eprintln!("fen: {}", translate!("cli-customer-ignoring-unknown-columns", unknown));
    }
    report_lagging_nodes(&lagging_nodes);
    if json {
        let rejected: Vec<String> =
            rejected.iter().map(|(line, reason)| format!("line {line}: {reason}")).collect();
        print_json(&json!({ "entered": imported, "refused": rejected, "refused_count": rejected_count }))?;
    } else {
        for (line, reason) in &rejected {
            eprintln!("fen: {}", translate!("cli-customer-line-line-reason", line, reason));
        }
        if rejected_count > rejected.len() {
            eprintln!(
                "fen: {}",
                translate!("cli-customer-and-more-rows", reported_rows_max = rejected_count - rejected.len())
            );
        }
        print_stdout(&translate_line!(
            "cli-customer-imported-rejected-rows",
            imported = format_customer_count(imported),
            rejected = rejected_count
        ))?;
    }
    Ok(if rejected.is_empty() { Exit::Success } else { Exit::Rejected })
}

/// Erase a customer's name, address and contacts permanently, by destroying their encryption key.
#[derive(Args, Debug)]
#[command(after_help = "Example:
  fen customer erase 1001 --data ./books

The customer must have no money and no loan left. Accounts and payments stay in the ledger, under the customer's number. Earlier backups keep the name
until they are deleted. On a terminal, fen asks for confirmation.
Exit codes: 0 erased, 1 rejected.")]
pub(super) struct EraseCustomerArguments {
    /// The customer's number, or one of the customer's accounts.
    #[arg(value_name = "CUSTOMER", value_parser = parse_id_or_iban)]
    customer: u128,
    #[command(flatten)]
    books: LedgerArguments,
}

/// Runs the [`EraseCustomerArguments`] command.
pub(super) fn run_erase_customer(options: &EraseCustomerArguments, json: bool) -> Result<Exit, Failure> {
    let bank = options.books.open_with_texts()?;
    let (connection, number) = (&bank.ledger, customer::customer_number(options.customer));
    let file = &bank.customers;
    if let Some(obligation) = customer::erasure_obstacle(connection.as_ref(), file.as_ref(), number)? {
        return Err(
            unsettled_obligation_failure(&obligation).with_help(text!("cli-customer-settle-it-first"))
        );
    }
    if confirm::is_interactive()
        && !confirm::prompt_yes_no(&translate!(
            "cli-customer-permanently-erase-all-personal-data-of-customer",
            customer = number
        ))?
    {
        return Err(Failure::rejected(text!("cli-customer-nothing-was-erased")));
    }
    let erased = bank.payment_files().erase_customer(number)?;
    let retained = erased.retained;
    if erased.had_texts {
        TextErasure::of_customer(number).record(options.books.data_directory())?;
    }
    report_lagging_nodes(&erased.erase_record(file.as_ref(), number)?);
    SentStatementDirectory::truncate_erased_files_in_all(bank.directory(), file.as_ref())
        .map_err(|error| Failure::unreachable(error.to_string()))?;
    let mut output = json!({"customer": number.to_string(), "status": "erased"});
    let mut text =
        translate_line!("cli-customer-erased-name-and-contact-details-of-customer", customer = number);
    if let Some(RetainedPayments { count, last_on }) = retained {
        output["retained"] = json!({"interbank_payments": count, "last_on": last_on.to_string()});
        text += &translate_line!("cli-customer-interbank-payments-are-retained", count, last_on);
    }
    print_result(json, &output, &text)
}

/// Returns the error that describes why a customer cannot be closed or erased.
pub(super) fn unsettled_obligation_failure(item: &UnsettledObligation) -> Failure {
    Failure::rejected(match item {
        UnsettledObligation::Account(account) => {
            translate!("cli-customer-account-is-not-settled", account = print::format_id(account.get()))
        }
        UnsettledObligation::Loan(loan) => translate!("cli-customer-loan-is-not-repaid", loan),
    })
}

/// The directories that hold copies of the customer file.
#[derive(Args, Debug)]
struct BackupDirectories {
    /// The directory for names and contacts, encrypted under each customer's key.
    #[arg(value_name = "FOLDER")]
    records: PathBuf,
    /// The directory with the customers' keys.
    #[arg(long, value_name = "FOLDER")]
    keys: PathBuf,
    /// Decrypt the copy of the keys with the key in this file: 64 hexadecimal digits.
    #[arg(long, value_name = "FILE")]
    key: Option<PathBuf>,
}

impl BackupDirectories {
    fn open(&self) -> Result<BackupDirs, Failure> {
        let key = self.key.as_deref().map(Keys::from_file).transpose();
        let encryption_keys = key
            .map_err(|reason| Failure::usage(translate!("cli-customer-key-reason", reason)))?
            .map(Arc::new);
        Ok(BackupDirs { records_dir: self.records.clone(), keys_dir: self.keys.clone(), encryption_keys })
    }
}

/// Restore the separate backup of the customer file that an earlier release wrote.
#[derive(Args, Debug)]
#[command(after_help = "Example:
  fen customer restore /backup/customers --keys /safe/customers --data ./books

Changes made since the backup are kept. For a cluster, specify the data directory of a stopped node: the other nodes receive the data when it
restarts.")]
pub(super) struct CustomerRestoreArguments {
    #[command(flatten)]
    directories: BackupDirectories,
    /// The data directory.
    #[arg(long, value_name = "DIR")]
    data: PathBuf,
}

/// Runs the [`CustomerRestoreArguments`] command.
pub(super) fn restore(options: &CustomerRestoreArguments, json: bool) -> Result<Exit, Failure> {
    let restored =
        put_back(&options.directories.open()?, &CustomerStore::new(options.data.join(CUSTOMER_FILE_DIR), 0))?;
    print_result(
        json,
        &json!({ "customers": restored }),
        &translate_line!("cli-customer-restored-restored", restored = format_customer_count(restored)),
    )
}

/// A customer's name and contacts, as options.
#[derive(Args, Debug)]
pub(super) struct CustomerDetailOptions {
    /// The customer's name. An empty value removes the field, here and in the following options.
    #[arg(long, value_name = "TEXT")]
    name: Option<String>,
    /// The name in another script, or a former one.
    #[arg(long, value_name = "TEXT")]
    other_name: Option<String>,
    /// An identity card number or a company registration number.
    #[arg(long, value_name = "TEXT")]
    identity: Option<String>,
    /// The postal address.
    #[arg(long, value_name = "TEXT")]
    address: Option<String>,
    /// A telephone number.
    #[arg(long, value_name = "TEXT")]
    phone: Option<String>,
    /// An e-mail address.
    #[arg(long, value_name = "TEXT")]
    email: Option<String>,
    /// Whatever else is to be known.
    #[arg(long, value_name = "TEXT")]
    notes: Option<String>,
}

impl CustomerDetailOptions {
    /// Returns the specified details, or `None` if there are none.
    pub(super) fn specified_details(&self) -> Option<CustomerDetails> {
        let texts = [
            &self.name,
            &self.other_name,
            &self.identity,
            &self.address,
            &self.phone,
            &self.email,
            &self.notes,
        ];
        let specified =
            DetailField::ALL.into_iter().zip(texts).filter_map(|(field, text)| Some((field, text.as_ref()?)));
        let details =
            specified.fold(CustomerDetails::default(), |details, (field, text)| details.with(field, text));
        (!details.is_empty()).then_some(details)
    }
}
