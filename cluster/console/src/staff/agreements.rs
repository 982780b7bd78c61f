//! An account's agreements and state: interest, overdraft limit, spending rule, holds, blocking and closure.

use super::forms::{
    Done, FormFieldKind, FormInput, PageResult, rejected_page, require_account, run_setting_form,
};
use super::show::{self, parse_path_id};
use super::{cash, deposit_products, details, picker};
use crate::error::Error;
use crate::i18n::{MessageCatalog, Staff, fill};
use crate::layout::{self, render_key_metrics};
use crate::named::Named;
use crate::posted::PostedForm;
use crate::session::Session;
use crate::table::{Cell, render_table};
use axum::extract::Path;
use fen_access::role::Permission;
use fen_book::agreement::command::AgreementAction;
use fen_book::customer::CustomerState;
use fen_book::restriction::rule::SpendingRule;
use fen_book::{Account, AccountFlags, AccountId, Amount, Code, Transfer, TransferFlags};
use fen_connection::{Connection, ConnectionError, report_query};
use fen_json::agreement_reply::DepositProductResponse;
use fen_terms::shown::{currency, money, unsigned_money};
use fen_workflows::agreement::{self, DepositResponse, HoldResponse, RuleResponse, SpendingRestrictions};
use fen_workflows::customer::{self, RecordChange, RecordChangeError};
use fen_workflows::formatting::{
    format_amount_for_input, format_balance, format_id, format_reference, parse_id,
};
use fen_workflows::order::{self, CommandOutcome, short_number_from_id};
use fen_workflows::payment;
use maud::{Html, html};

/// The agreements on an account.
pub(super) struct AccountAgreements {
    pub(super) deposit: Option<DepositResponse>,
    pub(super) spending_restrictions: SpendingRestrictions,
    /// The loans that the account guarantees. Each has a hold with its id as the reference.
    guaranteed_loans: Vec<u128>,
}

impl AccountAgreements {
    pub(super) fn load(connection: &dyn Connection, account: AccountId) -> Result<Self, ConnectionError> {
        let spending_restrictions = agreement::spending_restrictions(connection, account)?;
        // Without this lookup the ledger still rejects the release.
        let security = (!spending_restrictions.holds.is_empty())
            .then(|| connection.run_report(report_query::AccountSecurity(account)).ok()?.pop()?);
        let guarantees = security.flatten().into_iter().flat_map(|security| security.guarantees);
        let guaranteed_loans = guarantees.map(|guarantee| guarantee.loan_id.0).collect();
        Ok(Self {
            deposit: agreement::latest_deposit(connection, account)?,
            spending_restrictions,
            guaranteed_loans,
        })
    }

    fn is_earning_interest(&self) -> bool {
        self.deposit.as_ref().is_some_and(|deposit| deposit.closed_on.is_none())
    }
}

/// An account with its currency and agreements.
pub(super) struct AccountContext<'a> {
    pub(super) account: &'a str,
    pub(super) ledger: u32,
    pub(super) flags: AccountFlags,
    /// The overdraft limit in minor units.
    pub(super) overdraft_limit: u128,
    pub(super) agreements: &'a AccountAgreements,
    /// The deposit products available to the account.
    pub(super) deposit_products: &'a [DepositProductResponse],
}

/// The forms that create or end an agreement.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum AgreementForm {
    OpenDeposit,
    CloseDeposit,
    SetOverdraftLimit,
    SetSpendingRule,
    EndSpendingRule,
    PlaceHold,
    ReleaseHold,
    SetCustomerState,
    CloseAccount,
    ReopenAccount,
}

impl Named for AgreementForm {
    fn entries() -> Vec<(Self, &'static str, &'static str)> {
        let MessageCatalog { staff_pages: strings, customer_pages: people, .. } = MessageCatalog::current();
        vec![
            (Self::OpenDeposit, "open_deposit", strings.open_deposit),
            (Self::CloseDeposit, "close_deposit", strings.close_deposit),
            (Self::SetOverdraftLimit, "set_limits", strings.change_limit),
            (Self::SetSpendingRule, "set_rule", strings.spending_rule),
            (Self::EndSpendingRule, "end_rule", strings.end_rule),
            (Self::PlaceHold, "hold", strings.hold),
            (Self::ReleaseHold, "release", strings.release_hold),
            (Self::SetCustomerState, "set_customer", people.set_state),
            (Self::CloseAccount, "close", people.close_account),
            (Self::ReopenAccount, "reopen", people.reopen_account),
        ]
    }
}

impl AgreementForm {
    fn is_offered(self, session: &Session, context: &AccountContext<'_>) -> bool {
        let (agreed, flags) = (context.agreements, context.flags);
        let is_customers = flags.contains(AccountFlags::DEBITS_MUST_NOT_EXCEED_CREDITS);
        let (may_pay, is_closed) =
            (session.has_permission(Permission::Pay), flags.contains(AccountFlags::CLOSED));
        let (may_open, may_lend) =
            (session.has_permission(Permission::OpenAccounts), session.has_permission(Permission::Lend));
        match self {
            Self::SetCustomerState => may_open && is_customers,
            Self::ReopenAccount => may_pay && is_closed,
            _ if is_closed => false,
            Self::CloseAccount => may_pay && is_customers,
            Self::OpenDeposit => may_open && !agreed.is_earning_interest(),
            Self::CloseDeposit => may_open && agreed.is_earning_interest(),
            Self::SetOverdraftLimit | Self::SetSpendingRule | Self::PlaceHold => may_lend,
            Self::EndSpendingRule => may_lend && agreed.spending_restrictions.rule.is_some(),
            // This form is shown next to each hold instead.
            Self::ReleaseHold => false,
        }
    }
}

/// Renders the forms that are available for an account.
pub(super) fn render_agreement_forms(session: &Session, context: &AccountContext<'_>) -> Html {
    html! {
        @for kind in AgreementForm::all() {
            @if kind.is_offered(session, context) {
                (layout::render_action(kind.title(), &render_agreement_form(session, context, kind, FormInput::default())))
            }
        }
    }
}

fn render_agreement_form(
    session: &Session,
    context: &AccountContext<'_>,
    kind: AgreementForm,
    previous_input: FormInput<'_>,
) -> Html {
    let (strings, input) = (&session.messages().staff_pages, previous_input);
    let amount = FormFieldKind::Amount(context.ledger);
    let fields = match kind {
        AgreementForm::OpenDeposit => html! {
            p.quiet { (strings.open_deposit_help) }
            (product_field(strings, context, input))
            (input.render_optional_field(strings.value_date, "on", FormFieldKind::Date, ""))
            label.line { input type="checkbox" name="renews" value="yes"; span { (strings.renews) } }
        },
        AgreementForm::CloseDeposit => html! { p.quiet { (strings.close_deposit_help) } },
        AgreementForm::SetOverdraftLimit => html! {
            p.quiet { (strings.change_limit_help) }
            (input.render_required_field(strings.limit, "limit", amount, &format_amount_for_input(context.ledger, context.overdraft_limit)))
        },
        AgreementForm::SetSpendingRule => render_spending_rule_fields(strings, context, input),
        AgreementForm::EndSpendingRule => html! { p.quiet { (strings.end_rule_help) } },
        AgreementForm::PlaceHold => html! {
            p.quiet { (strings.hold_help) }
            (input.render_optional_field(strings.amount_or_all, "amount", amount, ""))
            (input.render_optional_field(strings.reference, "reference", FormFieldKind::Text, ""))
        },
        AgreementForm::SetCustomerState => {
            let states = CustomerState::ALL.iter().map(|state| state.name());
            let states: Vec<_> =
                states.map(|name| (name.to_owned(), show::customer_state_name(name))).collect();
            let current = context.agreements.spending_restrictions.customer_state.as_deref();
            html! {
                p.quiet { (session.messages().customer_pages.set_state_help) }
                (input.render_select(strings.state, "state", &states, current.unwrap_or_default()))
            }
        }
        AgreementForm::ReleaseHold | AgreementForm::CloseAccount | AgreementForm::ReopenAccount => html! {},
    };
    let body = html! { (fields) button { (kind.title()) } };
    layout::render_post_form(session, &form_action_url(context.account, kind), &body)
}

/// Renders a list of products with their rates, or an id field if no list is available.
fn product_field(strings: &Staff, context: &AccountContext<'_>, input: FormInput<'_>) -> Html {
    let choices = deposit_products::deposit_product_choices(
        context.deposit_products,
        Some(context.ledger),
        strings.choose,
    );
    if choices.is_empty() {
        return input.render_required_field(strings.product, "product_id", FormFieldKind::Text, "");
    }
    input.render_select(strings.product, "product_id", &choices, "")
}

fn form_action_url(account: &str, kind: AgreementForm) -> String {
    format!("/console/accounts/{account}/{}", kind.name())
}

/// Renders the fields of a spending rule, prefilled with its current values.
fn render_spending_rule_fields(strings: &Staff, context: &AccountContext<'_>, input: FormInput<'_>) -> Html {
    let rule = context.agreements.spending_restrictions.rule.as_ref();
    let sum = |getter: fn(&RuleResponse) -> Option<fen_workflows::loan::MinorUnits<u128>>| {
        let minor = rule.and_then(getter).map(|minor| minor.0);
        minor.map_or_else(String::new, |minor| format_amount_for_input(context.ledger, minor))
    };
    let text = |getter: fn(&RuleResponse) -> Option<String>| rule.and_then(getter).unwrap_or_default();
    let amount = FormFieldKind::Amount(context.ledger);
    html! {
        p.quiet { (strings.rule_help) }
        (input.render_optional_field(strings.payees, "payees", FormFieldKind::Text, &text(|rule| Some(rule.payees.join(", ")))))
        (input.render_optional_field(strings.payee_codes, "payee_codes", FormFieldKind::Text, &text(|rule| Some(format_payee_codes(rule)))))
        (input.render_optional_field(strings.payment_max, "payment_max", amount, &sum(|rule| rule.payment_max)))
        (input.render_optional_field(strings.day_max, "day_max", amount, &sum(|rule| rule.day_max)))
        (input.render_optional_field(strings.total_max, "total_max", amount, &sum(|rule| rule.total_max)))
        (input.render_optional_field(strings.payments_max, "payments_max", FormFieldKind::Integer,
            &text(|rule| rule.payments_max.map(|maximum| maximum.to_string()))))
        (input.render_optional_field(strings.first_day, "from", FormFieldKind::Date, &text(|rule| rule.from.clone())))
        (input.render_optional_field(strings.last_day, "until", FormFieldKind::Date, &text(|rule| rule.until.clone())))
        (input.render_optional_field(strings.remainder_account, "rest_to", FormFieldKind::Text, &text(|rule| rule.rest_to.clone())))
    }
}

fn format_payee_codes(rule: &RuleResponse) -> String {
    rule.payee_codes.iter().map(u16::to_string).collect::<Vec<_>>().join(", ")
}

/// Renders an account's agreements. Empty if it has none.
pub(super) fn render(session: &Session, context: &AccountContext<'_>) -> Html {
    let (strings, purpose) = (&session.messages().staff_pages, &context.agreements.spending_restrictions);
    html! {
        @if let Some(deposit) = &context.agreements.deposit { (render_deposit(strings, context.ledger, deposit)) }
        @if let Some(rule) = &purpose.rule { (render_spending_rule(strings, context.ledger, rule)) }
        @if !purpose.holds.is_empty() { (render_holds(session, context, &purpose.holds)) }
    }
}

fn render_deposit(strings: &Staff, ledger: u32, deposit: &DepositResponse) -> Html {
    let sum = |minor: fen_workflows::loan::MinorUnits| html! { (money(ledger, minor.0)) };
    let mut metrics = vec![
        (strings.interest_bearing_balance, sum(deposit.earning)),
        (strings.accrued_interest, sum(deposit.accrued)),
        (strings.interest_posted, sum(deposit.interest)),
    ];
    if deposit.tax.0 != 0 {
        metrics.push((strings.tax, sum(deposit.tax)));
    }
    let days = [
        (strings.next_posting, &deposit.next_posting_on),
        (strings.matures, &deposit.matures_on),
        (strings.closed, &deposit.closed_on),
    ];
    metrics.extend(days.into_iter().filter_map(|(name, day)| Some((name, html! { (day.as_ref()?) }))));
    html! {
        h2 { (strings.interest) }
        p.quiet {
            (strings.product) " " (deposit.product_id) ", " (strings.version) " " (deposit.product_version) ", "
            (fill!(strings.from_on, opened_on = deposit.opened_on))
            @if deposit.renews { ", " (strings.renews) }
        }
        (render_key_metrics(&metrics))
    }
}

fn render_spending_rule(strings: &Staff, ledger: u32, rule: &RuleResponse) -> Html {
    let maximum = |name: &'static str, minor: Option<fen_workflows::loan::MinorUnits<u128>>| {
        minor.map(|minor| (name, html! { (unsigned_money(ledger, minor.0)) }))
    };
    let spent =
        html! { (unsigned_money(ledger, rule.spent.0)) " " small { (rule.payments) " " (strings.payments) } };
    let sums = [
        Some((strings.spent, spent)),
        maximum(strings.total_max, rule.total_max),
        maximum(strings.day_max, rule.day_max),
        maximum(strings.payment_max, rule.payment_max),
        rule.payments_max.map(|maximum| (strings.payments_max, html! { (maximum) })),
        rule.until.as_ref().map(|day| (strings.last_day, html! { (day) })),
    ];
    let payee = |payee: &String| show::account_with_holder(show::account_id(payee));
    html! {
        h2 { (strings.spending_rule) }
        (render_key_metrics(&sums.into_iter().flatten().collect::<Vec<_>>()))
        @if !rule.payees.is_empty() || !rule.payee_codes.is_empty() {
            p {
                (strings.may_pay) " "
                @for (index, account) in rule.payees.iter().enumerate() { @if index > 0 { ", " } (payee(account)) }
                @if !rule.payee_codes.is_empty() {
                    @if !rule.payees.is_empty() { "; " }
                    (strings.payee_codes) " " (format_payee_codes(rule))
                }
            }
        }
    }
}

fn render_holds(session: &Session, context: &AccountContext<'_>, holds: &[HoldResponse]) -> Html {
    let strings = &session.messages().staff_pages;
    let row = |hold: &HoldResponse| {
        let amount = hold.held_minor_units().map(|minor| unsigned_money(context.ledger, minor));
        let reference = parse_id(&hold.reference).unwrap_or_default();
        let release = html! {
            input type="hidden" name="reference" value=(hold.reference);
            button.plain { (strings.release_hold) }
        };
        [
            Cell::text(strings.reference, format_reference(reference)),
            Cell::number(strings.amount, amount.unwrap_or_else(|| strings.everything.to_owned())),
            Cell::text(
                strings.action,
                html! {
                    @if context.agreements.guaranteed_loans.contains(&reference) {
                        a href={ "/console/loans/" (format_id(reference)) "/security" } { (fill!(session.messages().loan_servicing.security_of, loan = format_id(reference))) }
                    } @else if session.has_permission(Permission::Lend) {
                        (layout::render_post_form(session, &form_action_url(context.account, AgreementForm::ReleaseHold), &release))
                    }
                },
            ),
        ]
    };
    html! { h2 { (strings.holds) } (render_table(holds.iter().map(row))) }
}

fn parse_spending_rule(
    books: &dyn Connection,
    form: &PostedForm,
    ledger: u32,
) -> Result<SpendingRule, Error> {
    Ok(SpendingRule {
        payments_max: form.optional("payments_max", PostedForm::count)?,
        payees: picker::pick_accounts(books, form, "payees", ledger)?,
        payee_codes: form.list("payee_codes", crate::posted::parse_count, Code::new)?,
        payment_max: form.optional_amount("payment_max", ledger)?,
        day_max: form.optional_amount("day_max", ledger)?,
        total_max: form.optional_amount("total_max", ledger)?,
        from: form.optional("from", PostedForm::date)?,
        until: form.optional("until", PostedForm::date)?,
        rest_to: picker::pick_optional(books, form, "rest_to", ledger)?,
    })
}

fn set_customer_state(books: &dyn Connection, form: &PostedForm, account: u128) -> Result<(), Error> {
    let state = Some(form.choice("state", CustomerState::ALL, CustomerState::name)?);
    let accounts = customer::customer_accounts(books, customer::customer_number(account))?;
    RecordChange { state, ..RecordChange::default() }.apply(books, &accounts).map_err(|error| match error {
        RecordChangeError::Unsettled(obligation) => details::obligation_error(&obligation),
        RecordChangeError::Rejected(outcome) => Error::for_status(&outcome.status),
        RecordChangeError::Read(error) => error.into(),
        RecordChangeError::Command(error) => error.into(),
        RecordChangeError::NoAccount
        | RecordChangeError::SeveralCurrencies
        | RecordChangeError::InvalidAmount { .. } => Error::for_field("", error.to_string()),
    })
}

fn close_account(books: &dyn Connection, id: u128, account: &Account) -> Result<CommandOutcome, Error> {
    let own = cash::internal_accounts(books)?.into_iter().find(|own| own.ledger == account.ledger);
    let own =
        own.ok_or_else(|| Error::for_field("", MessageCatalog::current().customer_pages.no_bank_account))?;
    payment::close_account(books, id, account, own.id)?
        .map_err(|unsettled| details::obligation_error(&unsettled))
}

/// Releases the reservation that closed an account.
fn reopen_account(books: &dyn Connection, account: AccountId) -> Result<CommandOutcome, Error> {
    let pendings = books.account_position(account)?.into_iter().flat_map(|position| position.pendings);
    let closes = |transfer: &Transfer| {
        (transfer.debit_account_id == account && transfer.flags.contains(TransferFlags::CLOSING_DEBIT))
            || (transfer.credit_account_id == account
                && transfer.flags.contains(TransferFlags::CLOSING_CREDIT))
    };
    let closure =
        books.transfers(pendings.map(|pending| pending.id).collect())?.into_iter().flatten().find(closes);
    let closure = closure.ok_or_else(|| Error::for_status("pending_transfer_already_voided"))?;
    Ok(order::post_transfers(books, &[payment::build_void_transfer(closure.id.get()).1])?)
}

/// Submits a form's command to the ledger, and confirms it with `done`.
fn submit(
    books: &dyn Connection,
    form: &PostedForm,
    kind: AgreementForm,
    account: u128,
    done: Done,
) -> Result<Done, Error> {
    let found = require_account(books, account, "")?;
    let ledger = found.ledger.get();
    let on = || form.optional("on", PostedForm::date);
    let change = |action| -> Result<_, Error> { Ok(order::change_agreement(books, account, on()?, action)?) };
    let outcome = match kind {
        AgreementForm::SetCustomerState => return set_customer_state(books, form, account).map(|()| done),
        AgreementForm::CloseAccount => close_account(books, form.id()?, &found)?,
        AgreementForm::ReopenAccount => reopen_account(books, found.id)?,
        AgreementForm::OpenDeposit => {
            let (product, renews) = (form.object_id("product_id")?, form.field_text("renews") == "yes");
            agreement::open_deposit(books, account, product, renews, on()?)?
        }
        AgreementForm::SetOverdraftLimit => {
            order::set_overdraft_limit(books, account, form.amount_or_zero("limit", ledger)?.get())?
        }
        AgreementForm::CloseDeposit => change(AgreementAction::CloseDeposit)?,
        AgreementForm::EndSpendingRule => change(AgreementAction::EndRule)?,
        AgreementForm::SetSpendingRule => {
            change(AgreementAction::SetRule(Box::new(parse_spending_rule(books, form, ledger)?)))?
        }
        AgreementForm::PlaceHold => change(AgreementAction::Hold {
            reference: form
                .optional("reference", PostedForm::reference)?
                .unwrap_or(short_number_from_id(form.id()?)),
            amount: form.optional_amount("amount", ledger)?.unwrap_or(Amount::MAX),
            released_by: Vec::new(),
        })?,
        AgreementForm::ReleaseHold => {
            let reference = form.object_id("reference")?;
            change(AgreementAction::Release { reference, left: Amount::ZERO, by: None })?
        }
    };
    Done::of(outcome, done.page, &done.message)
}

/// Handles a form that creates or ends an agreement.
pub(super) async fn handle_agreement_form(
    Path((account, form_name)): Path<(String, String)>,
    posted: PostedForm,
) -> PageResult {
    let (session, strings) = (&posted.session, &posted.session.messages().staff_pages);
    let chosen = AgreementForm::from_name(&form_name)?;
    let number = parse_path_id(&account)?;
    let back = format!("/console/accounts/{}", format_id(number));
    let (page, title) = (back.clone(), chosen.title());
    let result = run_setting_form(&posted, &back, move |books, form| {
        let message = fill!(strings.agreement_done, chosen = title, account = show::name(number));
        submit(books, form, chosen, number, Done { page, message })
    });
    let error = match result.await {
        Ok(page) => return Ok(page),
        Err(error) => error.into_form_rejection()?,
    };
    let id = AccountId::new(number);
    let lookup = session
        .query_ledger(move |books| Ok((books.account_position(id)?, AccountAgreements::load(books, id)?)));
    let (position, agreements) = &lookup.await?;
    let (found, limit) = position.as_ref().map_or_default(|position| (position.account, position.limit));
    let (ledger, flags, overdraft_limit) = (found.ledger.get(), found.flags, limit.get());
    let deposit_products = &deposit_products::cached_deposit_products(session).await;
    let context =
        AccountContext { account: &account, ledger, flags, overdraft_limit, agreements, deposit_products };
    let holder = render_spending_position(session, number).await;
    rejected_page(&posted, title, &back, error, |input| {
        html! { (holder) (render_agreement_form(session, &context, chosen, input)) }
    })
}

/// Renders what an account may spend, for the page of a rejected form. Empty if the account cannot be read.
pub(super) async fn render_spending_position(session: &Session, number: u128) -> Html {
    let (strings, id) = (&session.messages().staff_pages, AccountId::new(number));
    let found = session.query_ledger(move |books| {
        Ok((books.account_position(id)?, agreement::spending_restrictions(books, id)?))
    });
    let Ok((Some(position), restrictions)) = found.await else { return html! {} };
    let (account, ledger) = (&position.account, position.account.ledger.get());
    html! {
        p {
            (show::account_with_holder(id)) ": " (strings.balance) " " b { (format_balance(account)) " " (currency(ledger)) }
            @if account.flags.contains(AccountFlags::DEBITS_MUST_NOT_EXCEED_CREDITS) {
                " · " (strings.available) " " b { (show::money(ledger, restrictions.available_amount(&position))) }
            }
        }
        @if let Some(rule) = &restrictions.rule { (render_spending_rule(strings, ledger, rule)) }
    }
}
