//! The `fen` binary.
//!
//! Each command is a module with its arguments and a `run` function. The commands share exit handling
//! ([`exit`]), output formatting ([`mod@print`]) and progress display ([`progress`]).
//!
//! **Invariants.** The exit code reports the outcome: 0 success, 1 rejected or a problem found, 2 usage
//! error, 3 cannot connect or open. Results go to standard output and everything else to standard error. If
//! the reader closes the output, the exit code is 0.

/// Like the standard library's macro, but does not panic if standard error is closed.
macro_rules! eprint {
    ($($words:tt)*) => {
        $crate::exit::print_stderr(format_args!($($words)*))
    };
}

/// See `eprint`.
macro_rules! eprintln {
    ($($words:tt)*) => {
        $crate::exit::print_stderr(format_args!("{}\n", format_args!($($words)*)))
    };
}

/// Returns a message without arguments in the user's language; see [`i18n`].
macro_rules! text {
    ($id:literal) => {
        $crate::i18n::output_language().text($id)
    };
}

/// Formats a message with named arguments in the user's language: `name = value`, or `name` for a variable.
macro_rules! translate {
    ($id:literal $(, $($arguments:tt)*)?) => {
        $crate::i18n::output_language().format($id, fen_messages::arguments!($($($arguments)*)?))
    };
}

/// Like `translate!`, with a newline appended.
macro_rules! translate_line {
    ($($arguments:tt)*) => {
        translate!($($arguments)*) + "\n"
    };
}

/// Like `translate!`, with a newline before the message.
macro_rules! translate_on_new_line {
    ($($arguments:tt)*) => {
        String::from("\n") + &translate!($($arguments)*)
    };
}

/// Like `translate_line!`, with an empty line before the message.
macro_rules! translate_paragraph {
    ($($arguments:tt)*) => {
        String::from("\n") + &translate_line!($($arguments)*)
    };
}

mod access;
mod account;
mod archive;
mod argument_error;
mod backup;
mod batch;
mod bench;
mod books;
mod cluster;
mod collections;
mod confirm;
mod connect;
mod console;
mod cost;
mod customer;
mod day_end;
mod decide;
mod decision;
mod demo;
mod deposit;
mod dev;
mod document;
mod encoding;
mod errors;
mod exec;
mod exit;
mod export;
mod feed;
mod gl;
mod huge_pages;
mod i18n;
mod ids;
mod import;
mod init;
mod interbank;
mod interest;
mod interest_breakdown;
mod lines;
mod loan;
mod log;
mod manual;
mod microfinance;
mod model;
mod order;
mod payment;
mod portfolio;
mod preview;
mod print;
mod product;
#[cfg(feature = "profiling")]
mod profiler;
mod progress;
mod proof;
mod receivable;
mod relay;
mod rule;
mod schedule;
mod screening;
mod search;
mod start;
mod statement;
mod suspense;
mod transfer;
mod trial_balance;
mod turnover;
mod verify;

use clap::{Parser, Subcommand};
use exit::{Exit, Failure};
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::sync::LazyLock;

/// The version string, including the data format that this binary writes. It is the first thing to include in
/// a support request.
static VERSION: LazyLock<String> = LazyLock::new(|| {
    format!(
        "{} (commit {}, {} build, data format {}, rules {})",
        env!("CARGO_PKG_VERSION"),
        env!("FEN_COMMIT"),
        env!("FEN_PROFILE"),
        fen_ledger::DATA_FORMAT,
        fen_book::Behaviour::NEWEST
    )
});

/// The display order of global options, which puts them after each command's own options.
const GLOBAL_OPTIONS_DISPLAY_ORDER: usize = 900;

/// A core-banking ledger: double entry that cannot lose a posting.
#[derive(Parser, Debug)]
#[command(name = "fen", version = VERSION.as_str(), term_width = 0)]
struct Cli {
    /// Print the result as JSON. With `FEN_JSON_ERRORS=1`, an error is also written to standard error as one line of JSON.
    #[arg(long, global = true, display_order = GLOBAL_OPTIONS_DISPLAY_ORDER)]
    json: bool,
    /// With --endpoint: log in with the bearer token in this file. The variable `FEN_TOKEN` can hold the token or the file's name
    /// instead.
    #[arg(long, global = true, value_name = "FILE", display_order = GLOBAL_OPTIONS_DISPLAY_ORDER)]
    token: Option<PathBuf>,
    /// With --endpoint: the reason and reference for the request, shown to its approver.
    #[arg(long, global = true, value_name = "TEXT", display_order = GLOBAL_OPTIONS_DISPLAY_ORDER)]
    reason: Option<String>,
    /// For a write: print what would be posted, and change nothing.
    #[arg(long, global = true, display_order = GLOBAL_OPTIONS_DISPLAY_ORDER)]
    preview: bool,
    #[command(subcommand)]
    command: Command,
}

#[derive(Subcommand, Debug)]
enum Command {
    Access(access::Arguments),
    Account(account::Arguments),
    Approve(access::proposals::ApproveProposalArguments),
    Archive(archive::Arguments),
    Audit(access::audit::Arguments),
    Backup(backup::BackupArguments),
    Batch(batch::Arguments),
    Bench(Box<bench::Arguments>),
    Cost(cost::Arguments),
    Cluster(cluster::Arguments),
    Collections(collections::Arguments),
    Completions(manual::CompletionsArguments),
    Console(console::Arguments),
    Customer(Box<customer::Arguments>),
    DayEnd(day_end::Arguments),
    Decide(decide::Arguments),
    Decision(decision::Arguments),
    Deposit(deposit::Arguments),
    Demo(demo::Arguments),
    Dev(dev::Arguments),
    Document(document::Arguments),
    Exec(exec::Arguments),
    Export(export::Arguments),
    Feed(feed::Arguments),
    Gl(gl::Arguments),
    Hold(rule::HoldArguments),
    Import(import::Arguments),
    Init(init::Arguments),
    Interbank(interbank::InterbankArguments),
    Interest(interest::Arguments),
    Loan(loan::Arguments),
    Manual(manual::ManualArguments),
    Model(model::Arguments),
    Pay(transfer::PayArguments),
    Payment(Box<payment::Arguments>),
    Portfolio(portfolio::Arguments),
    Post(transfer::PostReservationArguments),
    Product(product::Arguments),
    Proof(proof::Arguments),
    Proposals(access::proposals::Arguments),
    Takings(microfinance::takings::Arguments),
    Guarantee(microfinance::guarantee::Arguments),
    Collateral(microfinance::collateral::Arguments),
    Receivable(receivable::Arguments),
    Relay(relay::RelayArguments),
    Reserve(transfer::ReserveArguments),
    Restore(backup::RestoreArguments),
    Reverse(transfer::ReverseArguments),
    Rule(rule::Arguments),
    Schedule(schedule::Arguments),
    Screening(screening::Arguments),
    Search(search::Arguments),
    Start(start::Arguments),
    Statement(statement::Arguments),
    Suspense(suspense::Arguments),
    TrialBalance(trial_balance::Arguments),
    Turnover(turnover::Arguments),
    Verify(verify::Arguments),
    Void(transfer::VoidReservationArguments),
}

fn main() -> ExitCode {
    let fen: Cli = i18n::parse();
    if matches!(fen.command, Command::Start(_) | Command::Bench(_)) {
        huge_pages::enable(huge_pages::SERVER_GLIBC_TUNABLES);
    } else if option_value("--data").is_some_and(|data| huge_pages::is_large_ledger(Path::new(&data))) {
        huge_pages::enable(huge_pages::LARGE_LEDGER_GLIBC_TUNABLES);
    }
    fen_loadgen::set_build_info(env!("FEN_COMMIT"), env!("FEN_PROFILE"));
    if writes_private_files(&fen.command) {
        // Ledgers, backups and payment files must not be readable by other users.
        rustix::process::umask(rustix::fs::Mode::from_raw_mode(0o077));
    }
    connect::set_token_file(fen.token.clone());
    connect::set_approval_request_reason(fen.reason.clone());
    if !matches!(fen.command, Command::Start(_)) {
        log::enable_ledger_warning_log();
    }
    let result = match (fen.preview, can_be_previewed(&fen.command)) {
        (false, _) => run(&fen),
        (true, true) => preview::run(|| run(&fen), fen.json),
        (true, false) => Err(Failure::usage(text!("cli-preview-unsupported"))),
    };
    match result {
        Ok(exit) => exit.into(),
        Err(_broken_pipe) if fen_export::is_pipe_closed() => Exit::Success.into(),
        Err(failure) => {
            let failure = failure.with_ledger_arguments(&ledger_arguments());
            eprintln!("fen: {failure}");
            // Opt-in, because a script that merges both streams would read the line as another result.
            if fen.json && std::env::var_os("FEN_JSON_ERRORS").is_some_and(|value| value == "1") {
                // Standard output may already hold a complete JSON document.
                eprintln!("{}", failure.to_json());
            }
            failure.exit().into()
        }
    }
}

/// Returns the ledger arguments of this invocation, for use in suggested commands.
fn ledger_arguments() -> String {
    let option = |name: &&str| Some(format!(" {name} {}", print::shell_quote(&option_value(name)?)));
    ["--data", "--endpoint", "--certificates"].iter().filter_map(option).collect()
}

/// Returns the value of a command-line option, whichever command it belongs to.
fn option_value(name: &str) -> Option<String> {
    let arguments: Vec<String> =
        std::env::args_os().filter_map(|argument| argument.into_string().ok()).collect();
    let index = arguments.iter().position(|argument| argument.split('=').next() == Some(name))?;
    let value = arguments[index].split_once('=').map(|(_, value)| value.to_owned());
    value.or_else(|| arguments.get(index + 1).cloned())
}

/// Returns whether a command writes only through the connection of its ledger arguments, or has a preview of its own.
fn can_be_previewed(command: &Command) -> bool {
    matches!(
        command,
        Command::Account(_)
            | Command::Collateral(_)
            | Command::DayEnd(_)
            | Command::Deposit(_)
            | Command::Gl(_)
            | Command::Guarantee(_)
            | Command::Hold(_)
            | Command::Import(_)
            | Command::Loan(_)
            | Command::Pay(_)
            | Command::Payment(_)
            | Command::Post(_)
            | Command::Product(_)
            | Command::Receivable(_)
            | Command::Reserve(_)
            | Command::Reverse(_)
            | Command::Rule(_)
            | Command::Takings(_)
            | Command::Void(_)
    )
}

/// Returns whether a command writes files that only its user may read.
fn writes_private_files(command: &Command) -> bool {
    matches!(
        command,
        Command::Account(_)
            | Command::Archive(_)
            | Command::Backup(_)
            | Command::Batch(_)
            | Command::Cluster(_)
            | Command::Collections(_)
            | Command::Console(_)
            | Command::Customer(_)
            | Command::DayEnd(_)
            | Command::Decide(_)
            | Command::Decision(_)
            | Command::Deposit(_)
            | Command::Dev(_)
            | Command::Exec(_)
            | Command::Gl(_)
            | Command::Hold(_)
            | Command::Import(_)
            | Command::Init(_)
            | Command::Loan(_)
            | Command::Document(_)
            | Command::Pay(_)
            | Command::Payment(_)
            | Command::Post(_)
            | Command::Product(_)
            | Command::Takings(_)
            | Command::Guarantee(_)
            | Command::Collateral(_)
            | Command::Receivable(_)
            | Command::Reserve(_)
            | Command::Restore(_)
            | Command::Reverse(_)
            | Command::Rule(_)
            | Command::Start(_)
            | Command::Suspense(_)
            | Command::Void(_)
    )
}

fn run(fen: &Cli) -> Result<Exit, Failure> {
    match &fen.command {
        Command::Access(arguments) => access::run(arguments, fen.json),
        Command::Account(arguments) => account::run(arguments, fen.json),
        Command::Approve(arguments) => access::proposals::run_approve(arguments, fen.json),
        Command::Archive(arguments) => archive::run(arguments, fen.json),
        Command::Audit(arguments) => access::audit::run(arguments, fen.json),
        Command::Backup(arguments) => backup::back_up(arguments, fen.json),
        Command::Batch(arguments) => batch::run(arguments, fen.json),
        Command::Bench(arguments) => bench::run(arguments, fen.json),
        Command::Cost(arguments) => cost::run(arguments, fen.json),
        Command::Cluster(arguments) => cluster::run(arguments, fen.json),
        Command::Completions(arguments) => manual::print_shell_completions(arguments),
        Command::Collections(arguments) => collections::run(arguments, fen.json),
        Command::Console(arguments) => console::run(arguments, fen.json),
        Command::Customer(arguments) => customer::run(arguments, fen.json),
        Command::DayEnd(arguments) => day_end::run(arguments, fen.json),
        Command::Decide(arguments) => decide::run(arguments, fen.json),
        Command::Decision(arguments) => decision::run(arguments, fen.json),
        Command::Deposit(arguments) => deposit::run(arguments, fen.json),
        Command::Demo(arguments) => demo::run(arguments, fen.json),
        Command::Dev(arguments) => dev::run(arguments, fen.json),
        Command::Exec(arguments) => exec::run(arguments),
        Command::Export(arguments) => export::run(arguments, fen.json),
        Command::Feed(arguments) => feed::run(arguments),
        Command::Gl(arguments) => gl::run(arguments, fen.json),
        Command::Hold(arguments) => rule::place_or_release_hold(arguments, fen.json),
        Command::Import(arguments) => import::run(arguments, fen.json),
        Command::Init(arguments) => init::run(arguments, fen.json),
        Command::Interbank(_) => interbank::run(),
        Command::Interest(arguments) => interest::run(arguments),
        Command::Product(arguments) => product::run(arguments, fen.json),
        Command::Proof(arguments) => proof::run(arguments, fen.json),
        Command::Proposals(arguments) => access::proposals::run(arguments, fen.json),
        Command::Loan(arguments) => loan::run(arguments, fen.json),
        Command::Manual(arguments) => manual::write_man_pages(arguments),
        Command::Model(arguments) => model::run(arguments, fen.json),
        Command::Document(arguments) => document::run(arguments, fen.json),
        Command::Pay(arguments) => transfer::run_pay(arguments, fen.json),
        Command::Payment(arguments) => payment::run(arguments, fen.json),
        Command::Portfolio(arguments) => portfolio::run(arguments, fen.json),
        Command::Post(arguments) => transfer::run_post_reservation(arguments, fen.json),
        Command::Takings(arguments) => microfinance::takings::run(arguments, fen.json),
        Command::Guarantee(arguments) => microfinance::guarantee::run(arguments, fen.json),
        Command::Collateral(arguments) => microfinance::collateral::run(arguments, fen.json),
        Command::Receivable(arguments) => receivable::run(arguments, fen.json),
        Command::Relay(_) => relay::run(),
        Command::Reserve(arguments) => transfer::run_reserve(arguments, fen.json),
        Command::Restore(arguments) => backup::restore(arguments, fen.json),
        Command::Reverse(arguments) => transfer::run_reverse(arguments, fen.json),
        Command::Rule(arguments) => rule::run(arguments, fen.json),
        Command::Schedule(arguments) => schedule::run(arguments),
        Command::Screening(arguments) => screening::run(arguments, fen.json),
        Command::Search(arguments) => search::run(arguments, fen.json),
        Command::Start(arguments) => start::run(arguments),
        Command::Statement(arguments) => statement::run(arguments, fen.json),
        Command::Suspense(arguments) => suspense::run(arguments, fen.json),
        Command::TrialBalance(arguments) => trial_balance::run(arguments, fen.json),
        Command::Turnover(arguments) => turnover::run(arguments, fen.json),
        Command::Verify(arguments) => verify::run(arguments, fen.json),
        Command::Void(arguments) => transfer::run_void_reservation(arguments, fen.json),
    }
}
