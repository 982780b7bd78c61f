//! Renders accounts, transfers, loans and dates, with links to their pages.

use crate::bank_settings::BankSettings;
use crate::components::{StatusColour, render_badge};
use crate::error::Error;
use crate::i18n::{MessageCatalog, fill};
use crate::layout::{self, render_warning};
use crate::logged;
use crate::names::customer_name_placeholder;
use crate::session::Session;
use crate::sum_cache::CachedAggregate;
use crate::table::{Cell, render_table};
use fen_accounting::ChartMappingKey;
use fen_book::{Account, AccountFlags, AccountId, BusinessDate, LoanNumber, Transfer, TransferFlags};
use fen_ledger::EntryKind;
use fen_terms::Day;
use fen_terms::shown::{currency, unsigned_money};
use fen_workflows::customer;
pub(super) use fen_workflows::formatting::format_money as money;
use fen_workflows::formatting::{format_balance, format_id, is_user_visible_id, parse_id};
use fen_workflows::language::localize_term;
use fen_workflows::loan::{LoanComponent, LoanResponse};
use fen_workflows::state::describe_entry;
use maud::{Html, html};
use uuid::Uuid;

/// The highest account suffix that gets a short name.
const SHORT_NAME_ACCOUNT_SUFFIX_MAX: u128 = 999_999;

/// The holder name for accounts whose ids have all ones in the upper half.
const BANK_HOLDER_NAME: &str = "bank";

/// Fetches the business date. Returns `None` if the ledger has none yet.
pub(super) async fn fetch_business_date(session: &Session) -> Result<Option<Day>, Error> {
    let status = session.query_ledger(|connection| connection.day_end_status()).await?;
    Ok(status.business_date.and_then(BusinessDate::day))
}

/// Returns the last day of the month before a day's month.
pub(super) fn previous_month_end(day: Day) -> Option<Day> {
    let (year, month, _) = day.ymd();
    Day::from_ymd(year, month, 1)?.plus_days(-1)
}

/// Parses an id in a URL path.
pub(super) fn parse_path_id(text: &str) -> Result<u128, Error> {
    parse_id(text)
        .map_err(|_| Error::not_found(fill!(MessageCatalog::current().staff_pages.malformed_id, text)))
}

/// Returns the display name of an account: the customer number and the account suffix, such as `1003/1`, if
/// its id consists of them, or `bank/1` for the bank's own accounts.
pub(super) fn name(account: u128) -> String {
    let (customer, suffix) = (account >> 64, account & u128::from(u64::MAX));
    if customer == u128::from(u64::MAX) {
        return format!("{BANK_HOLDER_NAME}/{suffix}");
    }
    if customer > 0 && (1..=SHORT_NAME_ACCOUNT_SUFFIX_MAX).contains(&suffix) {
        format!("{customer}/{suffix}")
    } else {
        format_id(account)
    }
}

/// Parses an id, including the form that [`name`] writes.
pub(super) fn read(text: &str) -> Option<u128> {
    let bank = text.split_once('/').filter(|(name, _)| *name == BANK_HOLDER_NAME);
    if let Some(suffix) = bank.and_then(|(_, suffix)| suffix.parse::<u64>().ok()) {
        return Some(u128::from(u64::MAX) << 64 | u128::from(suffix));
    }
    let parts =
        text.split_once('/').map(|(customer, suffix)| (customer.parse::<u64>(), suffix.parse::<u64>()));
    match parts {
        Some((Ok(customer), Ok(suffix))) => Some(u128::from(customer) << 64 | u128::from(suffix)),
        Some((Ok(_) | Err(_), Ok(_) | Err(_))) | None => parse_id(text).ok(),
    }
}

pub(super) fn render_link(to: &str, label: &str) -> Html {
    html! { a href=(to) { (label) } }
}

/// Renders an account with its holder's name, or the role of a control account.
pub(super) fn account_with_holder(account: AccountId) -> Html {
    let holder = customer::customer_number(account.get());
    let is_customer_account =
        fen_ledger::control_role(account).or(fen_ledger::deposit_role(account)).is_none();
    html! {
        (account_link(account))
        @if is_customer_account && holder != u64::MAX { (customer_name_placeholder(holder)) }
    }
}

/// Returns the line of the chart that an account code belongs to.
pub(super) fn chart_line_title(code: u16) -> Option<String> {
    let chart = BankSettings::current().chart_of_accounts.clone()?;
    Some(chart.accounts[chart.index_of(ChartMappingKey::AccountCode(code))?].title())
}

/// Returns the name of one of the bank's own accounts: its line of the chart, or else its code.
pub(super) fn account_title(account: &Account) -> String {
    let (code, label) = (account.code.get(), MessageCatalog::current().staff_pages.account_code);
    chart_line_title(code).unwrap_or_else(|| format!("{label} {code}"))
}

/// Renders an account with its holder's name, or with its title if it is one of the bank's own.
pub(super) fn account_with_title(account: &Account) -> Html {
    let is_own = !account.flags.contains(AccountFlags::DEBITS_MUST_NOT_EXCEED_CREDITS);
    html! { (account_with_holder(account.id)) @if is_own { " " span.person { (account_title(account)) } } }
}

/// Renders a text of the cluster, such as `payment of 5.00 CNY from account 1001 to account 1002`, in the page's
/// language, with the short names of the accounts that it mentions, and their holders.
pub(super) fn render_logged_text(text: &str) -> Html {
    logged::render_with(text, |kind, digits| {
        let number = read(digits).filter(|_| matches!(kind, "account" | "customer"))?;
        let holder = customer::customer_number(number);
        Some(html! { (name(number)) @if holder != u64::MAX { (customer_name_placeholder(holder)) } })
    })
}

/// Renders an account without its holder's name, for contexts in which the holder is obvious.
pub(super) fn account_link(account: AccountId) -> Html {
    match fen_ledger::control_role(account).or(fen_ledger::deposit_role(account)) {
        Some(role) => html! { (localized_ledger_term(role)) },
        None => render_link(&format!("/console/accounts/{}", format_id(account.get())), &name(account.get())),
    }
}

/// Renders a customer's accounts with their balances.
pub(super) fn render_accounts(accounts: &[Account]) -> Html {
    let strings = &MessageCatalog::current().staff_pages;
    let row = |account: &Account| {
        let ledger = account.ledger.get();
        [
            Cell::text(strings.account, account_link(account.id)),
            Cell::text(strings.currency, currency(ledger)),
            Cell::number(strings.balance, format_balance(account))
                .link(&format!("/console/accounts/{}", format_id(account.id.get()))),
            Cell::number(strings.reserved, unsigned_money(ledger, account.debits_pending.get())),
        ]
    };
    render_table(accounts.iter().map(row))
}

/// Renders a customer with their name.
pub(super) fn customer_link(number: u64) -> Html {
    html! { (render_link(&format!("/console/customers/{number}"), &number.to_string())) (customer_name_placeholder(number)) }
}

pub(super) fn loan_link(loan: LoanNumber) -> Html {
    render_link(&format!("/console/loans/{}", format_id(loan.get())), &format_id(loan.get()))
}

/// Returns a loan product's name, or its number if the bank has not named it.
pub(super) fn product_name(product: &str) -> String {
    let numbered = || format!("{} {product}", MessageCatalog::current().staff_pages.product);
    BankSettings::current().loan_product_name(product).map_or_else(numbered, str::to_owned)
}

/// Renders a link to a loan product.
pub(super) fn product_link(product: &str) -> Html {
    render_link(&format!("/console/products/{product}"), &product_name(product))
}

/// Renders the problems in the bank's settings files, if there are any.
pub(super) fn render_settings_errors() -> Html {
    let settings = BankSettings::current();
    html! { @if !settings.load_errors.is_empty() {
        (render_warning(html! { @for error in &settings.load_errors { p { (error) } } }))
    } }
}

/// Renders a risk class or another status of the API as a badge.
pub(super) fn status_badge(name: &str) -> Html {
    render_badge(StatusColour::from_status_name(name), &localized_ledger_term(name))
}

/// Translates a customer's state, such as `blocked`.
pub(super) fn customer_state_name(state: &str) -> String {
    MessageCatalog::current().language.message_for_code("customer-state", state).unwrap_or(state).to_owned()
}

/// Renders the days past due as a badge.
pub(super) fn arrears_badge(days_past_due: u32) -> Html {
    let strings = &MessageCatalog::current().staff_pages;
    let text = match days_past_due {
        0 => strings.up_to_date.to_owned(),
        1 => strings.one_day_past_due.to_owned(),
        _ => fill!(strings.days_past_due, days_past_due),
    };
    render_badge(StatusColour::of_days_past_due(days_past_due), &text)
}

/// Renders a loan's status as a badge: its arrears while it is active, and otherwise its state.
pub(super) fn loan_status_badge(loan: &LoanResponse) -> Html {
    if loan.state == "active" { arrears_badge(loan.days_past_due) } else { status_badge(&loan.state) }
}

/// Renders the form that selects the days of a page. Its fields show the `days` in effect, or else the page's parameters.
pub(super) fn render_period_form(session: &Session, days: Option<(Day, Day)>, other_fields: &Html) -> Html {
    let (strings, entered) =
        (&session.messages().staff_pages, ["from", "to"].map(|name| session.parameter(name).to_owned()));
    let [from, to] = days.map_or(entered, |(first, last)| [first.to_string(), last.to_string()]);
    html! {
        form method="get" action=(session.request_path) {
            (layout::render_optional_field(strings.from_day, "from", "date", &from))
            (layout::render_optional_field(strings.to_day, "to", "date", &to))
            (other_fields)
            button.plain { (strings.show) }
        }
    }
}

/// Renders a section that could not be loaded, so that the rest of its page remains usable.
pub(super) fn unavailable_section(error: &Error) -> Html {
    render_warning(&error.message)
}

pub(super) fn transfer_url(id: u128) -> String {
    format!("/console/transfers/{}", format_id(id))
}

/// Renders a link to a transfer. Empty for the bank's internal transfers, whose ids mean nothing to users.
pub(super) fn transfer_link(transfer: &Transfer) -> Html {
    let name = format_id(transfer.id.get());
    // Long ids are not useful to display.
    let strings = &MessageCatalog::current().staff_pages;
    let short = if name.len() > 20 { strings.details } else { &name };
    // The label lets a screen reader distinguish the links on a page with many transfers.
    let sum = money(transfer.ledger.get(), transfer.amount.get());
    let label = format!("{short}: {} {sum}, {}", strings.payment, format_timestamp(transfer.timestamp.get()));
    html! {
        @if is_user_visible_id(transfer.id) {
            a href=(format!("/console/transfers/{name}")) title=(name) aria-label=(label) { (short) }
        }
    }
}

pub(super) fn format_business_date(date: BusinessDate) -> String {
    date.day().map_or_else(String::new, |day| day.to_string())
}

/// Renders an amount among key figures, with its currency in small type.
pub(super) fn render_amount(ledger: u32, minor: i128) -> Html {
    html! { (fen_terms::shown::money(ledger, minor)) " " small { (currency(ledger)) } }
}

/// Parses the id of an account in a response.
pub(super) fn account_id(id: &str) -> AccountId {
    AccountId::new(parse_id(id).unwrap_or_default())
}

/// Renders a date in a table column, without line breaks on narrow screens.
pub(super) fn render_date_cell(day: impl std::fmt::Display) -> Html {
    html! { span.day { (day) } }
}

/// Renders a payment's counterparty. For a loan payment this is the bank.
pub(super) fn render_counterparty(party: AccountId) -> Html {
    if fen_ledger::control_role(party).is_some() {
        return html! { (MessageCatalog::current().staff_pages.banks_loans) };
    }
    account_with_holder(party)
}

/// Renders an aggregate over all accounts or loans. While newer values are being computed, the page shows a
/// notice and refreshes automatically.
pub(super) fn render_cached_aggregate<T>(
    id: &str,
    sum: &CachedAggregate<T>,
    render: impl FnOnce(&T) -> Html,
) -> Html {
    let strings = &MessageCatalog::current().staff_pages;
    let seconds = sum.value_with_age.as_ref().map_or(0, |(_, age)| age.as_secs());
    html! {
        div id=(id) data-live=[sum.is_refreshing.then_some("soon")] {
            @if sum.is_refreshing {
                (render_warning(html! { p role="status" {
                    @if sum.value_with_age.is_some() { (fill!(strings.refreshing, seconds)) } @else { (strings.calculating) }
                } }))
                noscript { meta http-equiv="refresh" content="2"; }
            } @else if seconds > 1 {
                p.quiet.age { (fill!(strings.calculated_ago, seconds)) }
            }
            @if let Some((value, _)) = &sum.value_with_age { (render(value)) }
        }
    }
}

/// Translates a ledger term for display: `special_mention` becomes `special mention` or `关注`.
pub(super) fn localized_ledger_term(name: &str) -> String {
    localize_term(MessageCatalog::current().language, name)
}

/// Formats a loan's price, such as `12 % a year; annualised cost 12.68 %`. Empty if the loan has no rate.
pub(super) fn format_loan_price(loan: &LoanResponse) -> String {
    let strings = &MessageCatalog::current().staff_pages;
    let (Some(rate), Some(per)) = (&loan.rate, &loan.rate_per) else { return String::new() };
    let per = match per.as_str() {
        "year" => strings.a_year.to_owned(),
        "day" => strings.a_day.to_owned(),
        other => localized_ledger_term(other),
    };
    let cost = loan.annual_cost.as_ref();
    let cost = cost.map(|cost| fill!(strings.with_all_costs, cost));
    fill!(strings.rate_for, rate, per) + &cost.unwrap_or_default()
}

/// Renders what a transfer is, as a link to the loan or the payment that it belongs to. `own` has the bank's accounts.
pub(super) fn describe_transfer(transfer: &Transfer, own: &[Account]) -> Html {
    let (messages, flags, subject) = (MessageCatalog::current(), transfer.flags, transfer.user_data_128);
    let strings = &messages.staff_pages;
    let link = match EntryKind::of(transfer) {
        EntryKind::Reversal | EntryKind::Refund => Some(transfer_url(subject)),
        EntryKind::Loan(_) if subject != 0 => Some(format!("/console/loans/{}", format_id(subject))),
        EntryKind::Interbank(_) => BankSettings::current()
            .interbank_url()
            .map(|url| format!("{url}/payments/{}", Uuid::from_u128(subject))),
        EntryKind::Payment
        | EntryKind::Loan(_)
        | EntryKind::Automatic(_)
        | EntryKind::Receivable(_)
        | EntryKind::Card(_)
        | EntryKind::Accounting(_) => None,
    };
    let component =
        [transfer.debit_account_id, transfer.credit_account_id].into_iter().find_map(loan_component_label);
    let kind = describe_entry(messages.language, transfer, own).map(|text| {
        html! {
            @if let Some(link) = link { (render_link(&link, &text)) } @else { (text) }
            @if let Some(component) = component { ": " (component) }
        }
    });
    let reservation = render_link(&transfer_url(transfer.pending_id.get()), strings.reservation);
    html! {
        @if flags.contains(TransferFlags::CLOSING_DEBIT) { (messages.customer_pages.close_account) }
        @else if flags.contains(TransferFlags::PENDING) { (strings.reservation) @if let Some(kind) = kind { ": " (kind) } }
        @else if flags.contains(TransferFlags::VOID_PENDING_TRANSFER) { (strings.released) " " (reservation) }
        @else if let Some(kind) = kind { (kind) }
        @else if flags.contains(TransferFlags::POST_PENDING_TRANSFER) { (strings.paid_of) " " (reservation) }
        @else { (strings.payment) @if transfer.code.get() != 1 { ", " (strings.code) " " (transfer.code) } }
    }
}

/// Returns the display name of a requester recorded in history. `None` means that requesters were not
/// recorded at the time.
pub(super) fn requester_name(name: Option<&str>) -> String {
    let (messages, strings) = (MessageCatalog::current(), &MessageCatalog::current().staff_pages);
    let name = match name {
        None => strings.not_recorded,
        Some("") => strings.system_user,
        Some(fen_ledger::LOCAL_CALLER_NAME) => messages.customer_pages.local_user,
        Some(name) => name,
    };
    let approved = name.split_once(", released by ");
    approved.map_or_else(
        || name.to_owned(),
        |(requester, approver)| fill!(strings.released_by, requester, approver),
    )
}

/// Returns the loan component that a control account represents.
pub(super) fn loan_component_label(account: AccountId) -> Option<&'static str> {
    LoanComponent::of_account(account).map(loan_component_name)
}

pub(super) fn loan_component_name(component: LoanComponent) -> &'static str {
    let strings = &MessageCatalog::current().staff_pages;
    match component {
        LoanComponent::Principal => strings.principal,
        LoanComponent::Interest => strings.interest,
        LoanComponent::Fees => strings.fees,
        LoanComponent::Penalties => strings.penalties,
        LoanComponent::Overpayment => strings.overpaid,
        LoanComponent::Recovery => strings.recovery,
    }
}

/// Formats nanoseconds since the Unix epoch as a date and time in UTC, to the minute.
pub(super) fn format_timestamp(nanoseconds: u64) -> String {
    let seconds = nanoseconds / 1_000_000_000;
    let day = i32::try_from(seconds / 86_400).ok().and_then(Day::from_number).unwrap_or(Day::MAX);
    format!("{day} {:02}:{:02} UTC", seconds / 3_600 % 24, seconds / 60 % 60)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn short_account_names_round_trip() {
        let account = 1_003_u128 << 64 | 1;
        assert_eq!((name(account), read("1003/1")), ("1003/1".to_owned(), Some(account)));
        assert_eq!((name(1_003), read("1003")), ("1003".to_owned(), Some(1_003)));
        let cash = u128::from(u64::MAX) << 64 | 1;
        assert_eq!((name(cash), read("bank/1")), ("bank/1".to_owned(), Some(cash)));
        assert!(read("1003/x").is_none());
    }
}
