//! Manual journal vouchers: the form for a new one, and the posted ones of a period.

use crate::components::{StatusColour, render_badge};
use crate::error::Error;
use crate::i18n::{MessageCatalog, fill};
use crate::layout;
use crate::posted::{PostedForm, REVIEWED_FIELD};
use crate::session::Session;
use crate::staff::cash;
use crate::staff::forms::{Done, FormFieldKind, FormInput, PageResult, rejected_page, run_form};
use crate::staff::picker::{pick_account, unambiguous_text};
use crate::staff::show::{self, parse_path_id};
use crate::sum_cache::FreshnessPolicy;
use crate::table::{Cell, render_table};
use axum::extract::Path;
use fen_access::role::Permission;
use fen_accounting::PostingSide;
use fen_accounting::voucher::{Voucher, VoucherLine, side_total};
use fen_book::Account;
use fen_connection::{Connection, ConnectionError};
use fen_customers::{CustomerFile, CustomerReply, CustomerRequest};
use fen_terms::shown::unsigned_money;
use fen_workflows::formatting::format_id;
use fen_workflows::voucher::{self, PostedVoucher};
use maud::{Html, html};

const VOUCHERS_URL_PATH: &str = "/console/vouchers";

/// The number of lines in the form.
const FORM_LINE_COUNT: usize = 6;

/// A customer file that stores nothing, so that a review leaves no narrative behind.
struct DiscardedTexts;

impl CustomerFile for DiscardedTexts {
    fn execute(&self, _request: CustomerRequest) -> Result<CustomerReply, ConnectionError> {
        Ok(CustomerReply::Done { missing: Vec::new() })
    }
}

pub(super) async fn vouchers_page(session: Session) -> PageResult {
    let strings = &session.messages().reports;
    let today = super::require_business_date(&session, strings.vouchers).await?;
    let last = session.date_parameter("to")?.unwrap_or(today);
    let first = session.date_parameter("from")?.or(last.plus_months(-1)).unwrap_or(last);
    let file = session.customer_file.clone();
    let list = move |books: &dyn Connection| Ok(voucher::list_vouchers(books, file.as_deref(), first, last));
    let posted = session.query_ledger(list).await??;
    let (accounts, is_loading) =
        cash::cached_internal_accounts(&session, FreshnessPolicy::UntilChanged).await;
    let (refresh, input) = (is_loading.then_some("soon"), FormInput::default());
    let body = html! {
        @if session.has_permission(Permission::PostToGeneralLedger) {
            (layout::render_action_row(&html! { details name="act" open {
                summary { (strings.new_voucher) }
                (render_voucher_form(&session, &accounts, refresh, input))
            } }))
        }
        h2 { (strings.posted_vouchers) }
        (show::render_period_form(&session, Some((first, last)), &html! {}))
        div #vouchers data-live=[refresh] { (render_posted_vouchers(&session, &posted, &accounts)) }
    };
    Ok(layout::page(&session, strings.vouchers, &body))
}

fn render_voucher_form(
    session: &Session,
    accounts: &[Account],
    refresh: Option<&str>,
    input: FormInput<'_>,
) -> Html {
    let (staff, strings) = (&session.messages().staff_pages, &session.messages().reports);
    let row = |line: usize| {
        let cell = |(field, label): (&str, &str)| {
            let (name, is_account) = (format!("{field}{line}"), field == "account");
            let choices = input.render_choices(&name, &format!("{label} {line}"));
            let input = html! { input name=(name) value=(input.submitted_or_initial_value(&name, "")) aria-label=(format!("{label} {line}")) autocomplete="off"
            list=[is_account.then_some("accounts")] inputmode=[(!is_account).then_some("decimal")]
            aria-invalid=[input.error_for(&name).map(|_| "true")]; };
            choices.unwrap_or(input)
        };
        [("account", staff.account), ("debit", staff.debit), ("credit", staff.credit)].map(cell)
    };
    let fields = html! {
        p.quiet { (strings.voucher_help) }
        div.full { (input.render_required_field(strings.narrative, "narrative", FormFieldKind::Text, "")) }
        div.wide.entries { table {
            thead { tr { @for label in [staff.account, staff.debit, staff.credit] { th scope="col" { (label) } } } }
            tbody { @for cells in (1..=FORM_LINE_COUNT).map(row) { tr { @for cell in cells { td { (cell) } } } } }
        } }
        datalist #accounts data-live=[refresh] { @for account in accounts { option value=(unambiguous_text(&show::account_title(account), account.id)) {} } }
        button { (strings.post_voucher) }
    };
    layout::render_post_form(session, VOUCHERS_URL_PATH, &fields)
}

fn render_posted_vouchers(session: &Session, vouchers: &[PostedVoucher], accounts: &[Account]) -> Html {
    let (staff, strings) = (&session.messages().staff_pages, &session.messages().reports);
    let row = |posted: &PostedVoucher| {
        let voucher = &posted.voucher;
        let lines = html! { @for line in &voucher.lines { div {
            (if line.side == PostingSide::Debit { staff.debit_short } else { staff.credit_short }) " "
            (cash::render_counterparty(line.account, accounts))
            " " (show::money(voucher.ledger, line.amount))
        } } };
        let action = if posted.is_reversed {
            render_badge(StatusColour::Neutral, staff.reversed)
        } else if session.has_permission(Permission::PostToGeneralLedger) {
            let action = format!("{VOUCHERS_URL_PATH}/{}/reverse", format_id(voucher.id));
            layout::render_post_form(session, &action, &html! { button.plain { (staff.reverse) } })
        } else {
            html! {}
        };
        [
            Cell::date(staff.day, posted.booked_on),
            Cell::text(staff.id, format_id(voucher.id)),
            Cell::text(strings.narrative, &voucher.narrative),
            Cell::text(staff.postings, lines),
            Cell::text(staff.action, action),
        ]
    };
    render_table(vouchers.iter().rev().map(row))
}

/// Validates the entered lines, each an account, a debit and a credit. The first account sets the currency.
fn parse_voucher_form_lines(
    books: &dyn Connection,
    form: &PostedForm,
) -> Result<(u32, Vec<VoucherLine>), Error> {
    let (staff, strings) = (&MessageCatalog::current().staff_pages, &MessageCatalog::current().reports);
    let (mut currency, mut lines, own) = (None, Vec::new(), cash::internal_accounts(books)?);
    for line in 1..=FORM_LINE_COUNT {
        let field = |name: &str| format!("{name}{line}");
        let [account, debit, credit] =
            ["account", "debit", "credit"].map(|name| form.field_text(&field(name)));
        if account.is_empty() && debit.is_empty() && credit.is_empty() {
            continue;
        }
        let found = pick_account(books, form, &field("account"), currency, &own)?;
        let ledger = *currency.get_or_insert(found.ledger.get());
        if ledger != found.ledger.get() {
            return Err(Error::for_field(&field("account"), staff.other_currency));
        }
        let (side, amount) = match (debit.is_empty(), credit.is_empty()) {
            (false, true) => (PostingSide::Debit, form.amount(&field("debit"), ledger)?.get()),
            (true, false) => (PostingSide::Credit, form.amount(&field("credit"), ledger)?.get()),
            (true, true) | (false, false) => {
                return Err(Error::for_field(&field("debit"), strings.one_side));
            }
        };
        lines.push(VoucherLine { account: found.id, side, amount });
    }
    let ledger = currency.ok_or_else(|| Error::for_field("account1", strings.no_lines))?;
    let (debits, credits) = (side_total(&lines, PostingSide::Debit), side_total(&lines, PostingSide::Credit));
    if debits != credits {
        let (debits, credits) = (unsigned_money(ledger, debits), unsigned_money(ledger, credits));
        return Err(Error::for_field("", fill!(strings.unbalanced, debits, credits)));
    }
    Ok((ledger, lines))
}

pub(super) async fn post_voucher(posted: PostedForm) -> PageResult {
    let (id, session, strings) = (posted.id()?, &posted.session, &posted.session.messages().reports);
    let result = run_form(&posted, VOUCHERS_URL_PATH, move |books, form| {
        let (ledger, lines) = parse_voucher_form_lines(books, form)?;
        let entry = Voucher { id, ledger, lines, narrative: form.field_text("narrative").to_owned() };
        let is_review = form.field_text(REVIEWED_FIELD).is_empty();
        let file =
            form.session.customer_file.as_deref().map(|file| if is_review { &DiscardedTexts } else { file });
        let outcome = voucher::post_voucher(books, file, &entry)?;
        Done::of(outcome, VOUCHERS_URL_PATH, strings.voucher_posted)
    });
    let error = match result.await {
        Ok(page) => return Ok(page),
        Err(error) => error.into_form_rejection()?,
    };
    let (accounts, _) = cash::cached_internal_accounts(session, FreshnessPolicy::UntilChanged).await;
    rejected_page(&posted, strings.new_voucher, VOUCHERS_URL_PATH, error, |input| {
        render_voucher_form(session, &accounts, None, input)
    })
}

pub(super) async fn reverse_voucher(Path(voucher_param): Path<String>, posted: PostedForm) -> PageResult {
    let (messages, number) = (posted.session.messages(), parse_path_id(&voucher_param)?);
    run_form(&posted, VOUCHERS_URL_PATH, move |books, _form| {
        let (_, outcome) = voucher::reverse_voucher(books, number)?;
        Done::of(outcome, VOUCHERS_URL_PATH, messages.reports.voucher_reversed)
    })
    .await
}
