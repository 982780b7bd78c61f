//! `fen screening`: checks names and customers against sanctions lists, and compares pairs of names.

use crate::books::LedgerArguments;
use crate::customer;
use crate::encoding::{describe_table_error, parse_encoding, with_encoding_remedy};
use crate::exit::{Exit, Failure, print_result, print_stderr, print_stdout};
use crate::print::Table;
use clap::{Args, Subcommand};
use fen_customers::DetailField;
use fen_screening::{
    ListError, ListHit, MATCH_SCORE_MIN, PayeeMatch, PreparedName, SanctionsList, Screener, ScreeningOutcome,
    match_score,
};
use fen_tabular::{TableConfig, TableError, TableReader, TextEncoding};
use serde_json::{Value, json};
use std::fmt::Display;
use std::fs::File;
use std::io::IsTerminal as _;
use std::path::{Path, PathBuf};

/// Check names and customers against sanctions lists.
#[derive(Args, Debug)]
#[command(after_help = "Examples:
  fen screening check \"Boris Vetrov\" --list sdn.xml --list consolidated.xml
  fen screening customers --list sdn.xml --data ./books
  fen screening compare pairs.csv")]
pub(crate) struct Arguments {
    #[command(subcommand)]
    command: ScreeningCommand,
}

#[derive(Subcommand, Debug)]
enum ScreeningCommand {
    /// Screen one name. Exits 1 unless it is clear.
    #[command(after_help = "Example:
  fen screening check \"Boris Vetrov\" --list sdn.xml --list consolidated.xml")]
    Check {
        /// The name of a person or an organisation, in any script.
        name: String,
        #[command(flatten)]
        lists: SanctionsListArguments,
    },
    /// Screen the names of all customers. Exits 1 unless all are clear.
    #[command(after_help = "Example:
  fen screening customers --list sdn.xml --data ./books")]
    Customers {
        #[command(flatten)]
        lists: SanctionsListArguments,
        #[command(flatten)]
        books: LedgerArguments,
    },
    /// Score pairs of names, and print one JSON line for each.
    #[command(after_help = "Example:
  fen screening compare pairs.csv")]
    Compare {
        /// A CSV file with the columns `query` and `candidate`.
        pairs: PathBuf,
        /// The text's encoding, such as gb18030 [default: UTF-8, unless the file says otherwise].
        #[arg(long, value_name = "NAME", value_parser = parse_encoding)]
        encoding: Option<TextEncoding>,
    },
}

#[derive(Args, Debug)]
struct SanctionsListArguments {
    /// A sanctions list of the UN, of OFAC or of the bank. Repeat the option for several lists.
    #[arg(long = "list", value_name = "FILE", required = true)]
    files: Vec<PathBuf>,
    /// The encoding of the bank's own CSV lists, such as gb18030 [default: UTF-8, unless the file says otherwise].
    #[arg(long, value_name = "NAME", value_parser = parse_encoding)]
    encoding: Option<TextEncoding>,
}

fn file_error(path: &Path, error: impl Display) -> Failure {
    Failure::usage(format!("{}: {error}", path.display()))
}

impl SanctionsListArguments {
    fn load(&self, json: bool) -> Result<Screener, Failure> {
        let read = |path: &PathBuf| {
            let file = std::fs::read(path).map_err(|error| file_error(path, error))?;
            SanctionsList::parse_with_encoding(&file, self.encoding).map_err(|error| {
                if matches!(error, ListError::Encoding(_)) {
                    file_error(path, with_encoding_remedy(error))
                } else {
                    file_error(path, error)
                }
            })
        };
        let lists: Vec<SanctionsList> = self.files.iter().map(read).collect::<Result<_, _>>()?;
        // A program gets these numbers from `--json`.
        let is_for_person = !json && std::io::stderr().is_terminal();
        for (path, list) in self.files.iter().zip(&lists).filter(|_| is_for_person) {
            let (file, entries, names) = (path.display().to_string(), list.entries.len(), list.name_count());
            print_stderr(format_args!("{}", translate_line!("cli-screening-loaded", file, entries, names)));
        }
        Screener::new(lists).map_err(Failure::usage)
    }

    /// Describes the lists by hash, so that a decision can be reproduced.
    fn to_json(&self, screener: &Screener) -> Value {
        let describe = |(path, list): (&PathBuf, &SanctionsList)| json!({"file": path.to_string_lossy(), "hash": list.hash, "format": list.format, "entries": list.entries.len(), "names": list.name_count()});
        self.files.iter().zip(screener.lists()).map(describe).collect()
    }

    /// Formats hits as a table. Each row starts with the screened party.
    fn render_hits_table<'a>(
        &self,
        screener: &Screener,
        hits: impl Iterator<Item = (String, &'a ListHit)>,
    ) -> String {
        let hits: Vec<_> = hits.collect();
        Table::of(&hits)
            .text(text!("cli-screening-screened"), |(party, _)| party)
            .text(text!("cli-screening-result"), |(_, hit)| outcome_text(hit.outcome))
            .number(text!("cli-screening-score"), |(_, hit)| hit.score)
            .text(text!("cli-screening-listed-name"), |(_, hit)| &hit.name)
            .text(text!("cli-screening-entry"), |(_, hit)| &hit.entry_id)
            .text(text!("cli-screening-list"), |(_, hit)| {
                let file =
                    self.files.iter().zip(screener.lists()).find(|(_, list)| list.hash == hit.list_hash);
                file.map_or_default(|(path, _)| path.display().to_string())
            })
            .text(text!("cli-screening-words"), |(_, hit)| &hit.explanation)
            .render_or("")
    }
}

fn outcome_text(outcome: ScreeningOutcome) -> &'static str {
    match outcome {
        ScreeningOutcome::Clear => text!("cli-screening-clear"),
        ScreeningOutcome::Review => text!("cli-screening-review"),
        ScreeningOutcome::Block => text!("cli-screening-block"),
    }
}

/// Runs the command.
pub(crate) fn run(arguments: &Arguments, json: bool) -> Result<Exit, Failure> {
    match &arguments.command {
        ScreeningCommand::Check { name, lists } => screen_name(name, lists, json),
        ScreeningCommand::Customers { lists, books } => screen_customers(lists, books, json),
        ScreeningCommand::Compare { pairs, encoding } => score_name_pairs(pairs, *encoding),
    }
}

fn screen_name(name: &str, lists: &SanctionsListArguments, json: bool) -> Result<Exit, Failure> {
    let screener = lists.load(json)?;
    let result = screener.screen(name);
    let output = json!({"outcome": result.outcome, "hits": result.hits, "lists": lists.to_json(&screener)});
    let table = lists.render_hits_table(&screener, result.hits.iter().map(|hit| (name.to_owned(), hit)));
    let text = translate_line!("cli-screening-outcome", outcome = outcome_text(result.outcome)) + &table;
    print_result(json, &output, &text)?;
    Ok(if result.outcome == ScreeningOutcome::Clear { Exit::Success } else { Exit::Rejected })
}

fn screen_customers(
    lists: &SanctionsListArguments,
    books: &LedgerArguments,
    json: bool,
) -> Result<Exit, Failure> {
    let screener = lists.load(json)?;
    let _ledger = books.open()?;
    let (mut names, mut customers) = (Vec::new(), 0_u64);
    customer::open_customer_file(books)?.for_each_customer(&mut |customer, details| {
        let texts = [DetailField::Name, DetailField::OtherName].map(|field| details.get(field));
        let count = names.len();
        names.extend(
            texts.into_iter().filter(|text| !text.is_empty()).map(|text| (customer, text.to_owned())),
        );
        customers += u64::from(names.len() > count);
    })?;
    names.sort_unstable();
    let results = names.iter().zip(screener.screen_all(names.iter().map(|(_, name)| name.as_str())));
    let alerts: Vec<_> = results.filter(|(_, result)| result.outcome != ScreeningOutcome::Clear).collect();
    print_stdout(&if json {
        let alerts = alerts.iter().map(|((customer, name), result)| {
            json!({"customer": customer.to_string(), "name": name, "outcome": result.outcome, "hits": result.hits})
        });
        json!({"customers": customers, "alerts": alerts.collect::<Value>(), "lists": lists.to_json(&screener)}).to_string() + "\n"
    } else {
        let hits = alerts.iter().flat_map(|((customer, name), result)| {
            result.hits.iter().map(move |hit| (format!("{customer} {name}"), hit))
        });
        let unreadable = alerts.iter().filter(|(_, result)| result.hits.is_empty());
        let unreadable: String = unreadable
            .map(|((customer, _), _)| translate_line!("cli-screening-no-letters", customer = customer))
            .collect();
        lists.render_hits_table(&screener, hits)
            + &unreadable
            + &translate_line!("cli-screening-summary", customers, alerts = alerts.len())
    })?;
    Ok(if alerts.is_empty() { Exit::Success } else { Exit::Rejected })
}

fn score_name_pairs(path: &Path, encoding: Option<TextEncoding>) -> Result<Exit, Failure> {
    let table_error = |error: TableError| file_error(path, describe_table_error(&error));
    let config = TableConfig {
        encoding,
        expected_column_names: vec!["query".to_owned(), "candidate".to_owned()],
        ..TableConfig::default()
    };
    let file = File::open(path).map_err(|error| file_error(path, error))?;
    let mut table = TableReader::open(file, &config).map_err(table_error)?;
    let [query, candidate] = ["query", "candidate"].map(|column| {
        let position = table.find_column(column).map_err(|error| file_error(path, error))?;
        position.ok_or_else(|| file_error(path, translate!("cli-screening-missing-column", column)))
    });
    let (query, candidate) = (query?, candidate?);
    while let Some(row) = table.next_row().map_err(table_error)? {
        let score = match_score(&PreparedName::new(row.cell(query)), &PreparedName::new(row.cell(candidate)));
        let line = json!({"match": score >= MATCH_SCORE_MIN, "score": score, "payee": PayeeMatch::from_score(score)});
        print_stdout(&(line.to_string() + "\n"))?;
    }
    Ok(Exit::Success)
}
