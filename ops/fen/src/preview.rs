//! `--preview`: runs a command against a connection that has the ledger preview its write instead of executing it.
//!
//! **Invariants.** No command has preview code of its own, so a preview cannot differ from the write. A rejection is
//! reported as the write's would be. A command that writes twice is rejected, because the second write would not see
//! the first.

use crate::exit::{Exit, Failure, print_text, set_muted};
use crate::print::{Table, account_name};
use fen_book::{Account, Reply, Transfer};
use fen_connection::{Connection, ConnectionError, Interceptor, Preview, check_preview_is_whole};
use fen_ledger::Body;
use fen_workflows::formatting::format_money;
use parking_lot::Mutex;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

static IS_REQUESTED: AtomicBool = AtomicBool::new(false);

/// The previews of the writes that the command has attempted.
static PREVIEWS: Mutex<Vec<Preview>> = Mutex::new(Vec::new());

/// Returns whether this process runs with `--preview`.
pub(crate) fn is_requested() -> bool {
    IS_REQUESTED.load(Ordering::Relaxed)
}

/// Returns the connection that a command must use.
pub(crate) fn intercept(books: Arc<dyn Connection>) -> Arc<dyn Connection> {
    let unsupported = text!("cli-preview-unsupported");
    if is_requested() { Arc::new(Interceptor { books, on_write: preview_write, unsupported }) } else { books }
}

/// Runs a command, and prints the preview of its write in place of its confirmation.
pub(crate) fn run(command: impl FnOnce() -> Result<Exit, Failure>, json: bool) -> Result<Exit, Failure> {
    IS_REQUESTED.store(true, Ordering::Relaxed);
    let result = command();
    set_muted(false);
    match (&PREVIEWS.lock()[..], result) {
        ([], result) => result,
        ([_], Err(failure)) if failure.is_rejected_event() => Err(failure),
        // Any other failure comes from reading what was not written.
        ([preview], _) if json => print_text(&format!("{{{}}}\n", fen_connection::preview_member(preview))),
        ([preview], _) => print_text(&describe(preview)),
        (_, _) => Err(Failure::usage(text!("cli-preview-several-writes"))),
    }
}

fn describe(preview: &Preview) -> String {
    let postings = Table::of(&preview.postings)
        .text(text!("cli-common-debit"), |posting: &Transfer| account_name(posting.debit_account_id))
        .text(text!("cli-common-credit"), |posting| account_name(posting.credit_account_id))
        .number(text!("cli-common-amount"), |posting| {
            format_money(posting.ledger.get(), posting.amount.get())
        });
    let balance = |account: &Account| {
        let (debits, credits) = (account.debits_posted.get(), account.credits_posted.get());
        let side = if debits > credits { text!("cli-common-dr") } else { text!("cli-common-cr") };
        format!("{} {side}", format_money(account.ledger.get(), debits.abs_diff(credits)))
    };
    let accounts = Table::of(&preview.accounts)
        .text(text!("cli-common-account"), |account: &Account| account_name(account.id))
        .number(text!("cli-preview-balance-afterwards"), balance)
        .number(text!("cli-common-reserved"), |account| {
            format_money(account.ledger.get(), account.debits_pending.get())
        });
    let approval =
        if preview.needs_approval { translate_line!("cli-preview-needs-approval") } else { String::new() };
    let parts = [
        translate_line!("cli-preview-nothing-changed") + &approval,
        postings.render_or(""),
        accounts.render_or(""),
    ];
    parts.into_iter().filter(|part| !part.is_empty()).collect::<Vec<_>>().join("\n")
}

fn preview_write(books: &dyn Connection, command: Body) -> Result<Reply, ConnectionError> {
    let preview = books.preview(command)?;
    check_preview_is_whole(&preview)?;
    // The command would go on to confirm the write.
    set_muted(true);
    let reply = preview.reply.clone();
    PREVIEWS.lock().push(preview);
    Ok(reply)
}
