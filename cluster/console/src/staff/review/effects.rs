//! Renders what a command would do, from the ledger's preview: postings, balances and schedules.

use super::command::{agreement_operations, describe_events, find_loan, ledger_of, loan_events, named_loans};
use super::render_warning;
use crate::i18n::{MessageCatalog, fill};
use crate::staff::loan_view::{load_loan, render_instalments};
use crate::staff::{deposit_products, show};
use crate::table::{Cell, render_table};
use fen_book::agreement::command::AgreementAction;
use fen_book::loan::order::{ALL_AMOUNTS_DUE, LoanAction};
use fen_book::{Account, AccountFlags, AccountId, LoanNumber, Transfer};
use fen_connection::{Connection, Preview};
use fen_ledger::Body;
use fen_terms::shown::{currency, money};
use fen_workflows::formatting::{format_balance, parse_id};
use fen_workflows::loan::{InstalmentView, LoanResponse, next_due_date_and_amount};
use fen_workflows::{payment, state};
use maud::{Html, html};
use std::collections::BTreeSet;

fn is_customer_account(account: &Account) -> bool {
    account.flags.contains(AccountFlags::DEBITS_MUST_NOT_EXCEED_CREDITS)
}

fn format_balance_in_currency(account: &Account) -> String {
    format!("{} {}", format_balance(account), currency(account.ledger.get()))
}

/// Renders the effects that a confirmation is bound to. Without a preview, these are what the command's loans owe.
pub(super) fn render_effects(books: &dyn Connection, command: &Body, preview: Option<&Preview>) -> Html {
    let Some(preview) = preview else {
        let loans = named_loans(command).into_iter().filter_map(|loan| load_loan(books, loan.get()).ok()?);
        return html! { @for view in loans { (view.render_amounts_owed()) } };
    };
    let staff = &MessageCatalog::current().staff_pages;
    let row = |posting: &Transfer| {
        [
            Cell::text(staff.debit, show::account_with_holder(posting.debit_account_id)),
            Cell::text(staff.credit, show::account_with_holder(posting.credit_account_id)),
            Cell::number(staff.amount, show::money(posting.ledger.get(), posting.amount.get())),
        ]
    };
    let repeats_command =
        matches!(command, Body::Transfers(events) if events.len() == preview.postings.len());
    // Only a paying customer's balance is a fact. Those of a busy payee and of the bank change all the time.
    let pays =
        |account: &&Account| preview.postings.iter().any(|posting| posting.debit_account_id == account.id);
    let payers = preview.accounts.iter().filter(|account| is_customer_account(account)).filter(pays);
    html! {
        div data-payer-balances=(payers.map(format_balance).collect::<Vec<_>>().join(" ")) {
            @if !preview.postings.is_empty() && !repeats_command {
                h2 { (staff.postings) }
                (render_table(preview.postings.iter().map(row)))
            }
            @for loan in &preview.loans { (render_loan_change(books, loan)) }
        }
    }
}

fn open_instalments(loan: &LoanResponse) -> Vec<&InstalmentView> {
    loan.instalments.iter().filter(|row| row.outstanding.total().0 > 0).collect()
}

/// Renders a loan as it would be, next to what it is now, and its new schedule.
fn render_loan_change(books: &dyn Connection, after: &LoanResponse) -> Html {
    let (staff, strings) =
        (&MessageCatalog::current().staff_pages, &MessageCatalog::current().loan_servicing);
    let ledger = ledger_of(books, show::account_id(&after.account_id));
    let summarise = |loan: &LoanResponse| {
        let open = open_instalments(loan);
        let sum = |of: fn(&InstalmentView) -> i128| money(ledger, open.iter().map(|row| of(row)).sum());
        let next = next_due_date_and_amount(loan)
            .map(|(due_on, amount)| format!("{} {}", money(ledger, amount), fill!(staff.on_day, due_on)));
        [
            (staff.state, show::localized_ledger_term(&loan.state)),
            (strings.still_owed, money(ledger, state::amount_owed(loan))),
            (staff.past_due, money(ledger, loan.overdue.total().0)),
            (staff.rate, show::format_loan_price(loan)),
            (strings.open_instalments, open.len().to_string()),
            (staff.next_due, next.unwrap_or_default()),
            (strings.last_due_on, open.last().map_or_default(|row| row.due_on.clone())),
            (strings.interest_to_pay, sum(|row| row.outstanding.interest.0)),
            (strings.total_to_pay, sum(|row| row.outstanding.total().0)),
        ]
    };
    let before = parse_id(&after.id).ok().and_then(|id| find_loan(books, LoanNumber(id)));
    let before = before.as_ref().map(summarise);
    let changes = summarise(after).into_iter().enumerate().map(|(index, (name, new))| {
        let old = before.as_ref().map(|before| before[index].1.as_str());
        [
            Cell::text(staff.loan, name),
            Cell::text(staff.before, old.unwrap_or_default()).optional(old.is_some()),
            Cell::text(staff.after, new),
        ]
    });
    html! {
        h2 { (staff.loan) }
        (render_table(changes))
        details { summary { (strings.new_schedule) } (render_instalments(after, ledger)) }
    }
}

/// Renders the balances of the accounts, and warnings about anything unusual.
pub(super) fn render_context(books: &dyn Connection, command: &Body, preview: Option<&Preview>) -> Html {
    let staff = &MessageCatalog::current().staff_pages;
    let afterwards: &[Account] = preview.map_or_default(|preview| &preview.accounts[..]);
    let named = describe_events(books, command).into_iter().flat_map(|event| event.accounts);
    let changed = afterwards.iter().filter(|account| is_customer_account(account)).map(|account| account.id);
    let ids: Vec<AccountId> = named.chain(changed).collect::<BTreeSet<_>>().into_iter().collect();
    let found = if ids.is_empty() { Vec::new() } else { books.available_accounts(&ids).unwrap_or_default() };
    let accounts: Vec<Account> = found.into_iter().flatten().collect();
    let row = |account: &Account| {
        let after = afterwards.iter().find(|after| after.id == account.id).map(format_balance_in_currency);
        [
            Cell::text(staff.account, show::account_with_title(account)),
            Cell::number(staff.balance, format_balance_in_currency(account)),
            Cell::number(staff.after, after.as_deref().unwrap_or_default()).optional(after.is_some()),
        ]
    };
    html! {
        @if !accounts.is_empty() { h2 { (staff.accounts) } (render_table(accounts.iter().map(row))) }
        @if let Some(warning) = find_warning(books, command, &accounts) { (render_warning(warning)) }
    }
}

/// Detects a first payment to a payee, a repayment of more than is owed, and a balance that would be locked up.
fn find_warning(books: &dyn Connection, command: &Body, accounts: &[Account]) -> Option<Html> {
    let strings = &MessageCatalog::current().customer_pages;
    if let Body::Transfers(transfers) = command {
        let [transfer] = &transfers[..] else { return None };
        let (from, to) = (transfer.debit_account_id, transfer.credit_account_id);
        let is_by_customer =
            accounts.iter().any(|account| account.id == from && is_customer_account(account));
        let is_payment = is_by_customer
            && !transfer.amount.is_zero()
            && fen_book::reversal::reversed_payment_id(transfer).is_none();
        let is_new = is_payment && payment::is_new_payee(books, from.get(), to.get()).ok()?;
        return is_new.then(|| html! { (strings.new_payee) " " (show::account_with_holder(to)) });
    }
    if let Some(event) = loan_events(command).first() {
        let (LoanAction::Repay { amount, .. } | LoanAction::Prepay { amount, .. }) = event.act else {
            return None;
        };
        let loan = find_loan(books, event.loan_id)?;
        let (ledger, owed) =
            (ledger_of(books, show::account_id(&loan.account_id)), loan.payoff.0.unsigned_abs());
        let is_excess = amount != ALL_AMOUNTS_DUE && amount.get() > owed;
        return is_excess
            .then(|| html! { (fill!(strings.more_than_owed, owed = show::money(ledger, owed))) });
    }
    let AgreementAction::OpenDeposit { product_id, .. } = agreement_operations(command).pop()?.act else {
        return None;
    };
    let products = deposit_products::load_deposit_products(books).ok()?;
    let product = products.iter().find(|product| product.product_id == product_id.to_string())?;
    let (sum, term) =
        (format_balance_in_currency(accounts.first()?), deposit_products::format_fixed_term(product)?);
    Some(html! { (fill!(strings.locked, sum, term)) })
}
