//! An account's agreements: interest, overdraft limit, spending rule and holds.

use super::deposit_products;
use super::forms::{
    self, ActionError, FormError, FormFieldKind, FormInput, PageResult, check_outcome, confirmation_message,
    render_rejected_form_page, run_action,
};
use super::show::{self, parse_path_id};
use crate::error::Error;
use crate::i18n::{MessageCatalog, Staff, fill};
use crate::layout::{self, TableColumn, render_key_metrics, render_scrolling_table};
use crate::posted::{PostedForm, redirect_with_flash};
use crate::session::Session;
use axum::extract::Path;
use fen_access::role::Permission;
use fen_book::agreement::command::AgreementAction;
use fen_book::purpose::rule::SpendingRule;
use fen_book::{Account, AccountId, Amount, Code};
use fen_connection::{Connection, ConnectionError};
use fen_json::agreement_reply::DepositProductResponse;
use fen_payments::rules::PaymentFileRules;
use fen_terms::Day;
use fen_terms::shown::{currency, money, unsigned_money};
use fen_workflows::agreement::{self, DepositResponse, HoldResponse, RuleResponse, SpendingRestrictions};
use fen_workflows::files;
use fen_workflows::formatting::{format_amount_for_input, format_balance, format_id, parse_id};
use fen_workflows::order::{self, CommandOutcome, short_number_from_id};
use maud::{Markup, html};
use std::collections::BTreeMap;

/// The agreements on an account.
pub(super) struct AccountAgreements {
    pub(super) deposit: Option<DepositResponse>,
    pub(super) spending_restrictions: SpendingRestrictions,
}

impl AccountAgreements {
    pub(super) fn load(connection: &dyn Connection, account: AccountId) -> Result<Self, ConnectionError> {
        let (deposit, spending_restrictions) = (
            agreement::latest_deposit(connection, account)?,
            agreement::spending_restrictions(connection, account)?,
        );
        Ok(Self { deposit, spending_restrictions })
    }

    /// Returns the part of an amount that is not on hold.
    pub(super) fn subtract_holds(&self, minor: u128) -> u128 {
        let held =
            self.spending_restrictions.holds.iter().map(|hold| hold.held_minor_units().unwrap_or(u128::MAX));
        minor.saturating_sub(held.fold(0, u128::saturating_add))
    }

    fn is_earning_interest(&self) -> bool {
        self.deposit.as_ref().is_some_and(|deposit| deposit.closed_on.is_none())
    }
}

/// An account with its currency and agreements.
pub(super) struct AccountContext<'a> {
    pub(super) account: &'a str,
    pub(super) ledger: u32,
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
}

impl AgreementForm {
    const ALL: [Self; 7] = [
        Self::OpenDeposit,
        Self::CloseDeposit,
        Self::SetOverdraftLimit,
        Self::SetSpendingRule,
        Self::EndSpendingRule,
        Self::PlaceHold,
        Self::ReleaseHold,
    ];

    /// Returns the name used in the URL and by `fen exec`.
    const fn name(self) -> &'static str {
        match self {
            Self::OpenDeposit => "open_deposit",
            Self::CloseDeposit => "close_deposit",
            Self::SetOverdraftLimit => "set_limits",
            Self::SetSpendingRule => "set_rule",
            Self::EndSpendingRule => "end_rule",
            Self::PlaceHold => "hold",
            Self::ReleaseHold => "release",
        }
    }

    fn title(self, strings: &Staff) -> &'static str {
        match self {
            Self::OpenDeposit => strings.open_deposit,
            Self::CloseDeposit => strings.close_deposit,
            Self::SetOverdraftLimit => strings.change_limit,
            Self::SetSpendingRule => strings.spending_rule,
            Self::EndSpendingRule => strings.end_rule,
            Self::PlaceHold => strings.hold,
            Self::ReleaseHold => strings.release_hold,
        }
    }

    fn is_offered(self, session: &Session, agreed: &AccountAgreements) -> bool {
        let (may_open, may_lend) =
            (session.has_permission(Permission::OpenAccounts), session.has_permission(Permission::Lend));
        match self {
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
pub(super) fn render_agreement_forms(session: &Session, context: &AccountContext<'_>) -> Markup {
    let strings = &session.messages().staff_pages;
    html! {
        @for kind in AgreementForm::ALL {
            @if kind.is_offered(session, context.agreements) {
                details name="act" { summary { (kind.title(strings)) } (render_agreement_form(session, context, kind, FormInput::default())) }
            }
        }
    }
}

fn render_agreement_form(
    session: &Session,
    context: &AccountContext<'_>,
    kind: AgreementForm,
    previous_input: FormInput<'_>,
) -> Markup {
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
            (input.render_optional_field(strings.reference, "reference", FormFieldKind::Id, ""))
        },
        AgreementForm::ReleaseHold => html! {},
    };
    let body = html! { (fields) button { (kind.title(strings)) } };
    layout::render_post_form(session, &form_action_url(context.account, kind), &body)
}

/// Renders a list of products with their rates, or an id field if no list is available.
fn product_field(strings: &Staff, context: &AccountContext<'_>, input: FormInput<'_>) -> Markup {
    let choices = deposit_products::deposit_product_choices(
        context.deposit_products,
        Some(context.ledger),
        strings.choose,
    );
    if choices.is_empty() {
        return input.render_required_field(strings.product, "product_id", FormFieldKind::Id, "");
    }
    input.render_select(strings.product, "product_id", &choices, "")
}

fn form_action_url(account: &str, kind: AgreementForm) -> String {
    format!("/console/accounts/{account}/{}", kind.name())
}

/// Renders the fields of a spending rule, prefilled with its current values.
fn render_spending_rule_fields(
    strings: &Staff,
    context: &AccountContext<'_>,
    input: FormInput<'_>,
) -> Markup {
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
        (input.render_optional_field(strings.remainder_account, "rest_to", FormFieldKind::Id, &text(|rule| rule.rest_to.clone())))
    }
}

fn format_payee_codes(rule: &RuleResponse) -> String {
    rule.payee_codes.iter().map(u16::to_string).collect::<Vec<_>>().join(", ")
}

/// Renders an account's agreements. Empty if it has none.
pub(super) fn render(session: &Session, context: &AccountContext<'_>) -> Markup {
    let (strings, purpose) = (&session.messages().staff_pages, &context.agreements.spending_restrictions);
    html! {
        @if let Some(deposit) = &context.agreements.deposit { (render_deposit(strings, context.ledger, deposit)) }
        @if let Some(rule) = &purpose.rule { (render_spending_rule(strings, context.ledger, rule)) }
        @if !purpose.holds.is_empty() { (render_holds(session, context, &purpose.holds)) }
    }
}

fn render_deposit(strings: &Staff, ledger: u32, deposit: &DepositResponse) -> Markup {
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

fn render_spending_rule(strings: &Staff, ledger: u32, rule: &RuleResponse) -> Markup {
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
    let payee =
        |payee: &String| show::account_with_holder(AccountId::new(parse_id(payee).unwrap_or_default()));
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

fn render_holds(session: &Session, context: &AccountContext<'_>, holds: &[HoldResponse]) -> Markup {
    let strings = &session.messages().staff_pages;
    let columns = [
        TableColumn::Text(strings.reference),
        TableColumn::Number(strings.amount),
        TableColumn::Text(strings.action),
    ];
    let row = |hold: &HoldResponse| {
        let amount = hold
            .held_minor_units()
            .map(|minor| money(context.ledger, i128::try_from(minor).unwrap_or(i128::MAX)));
        let release = html! {
            input type="hidden" name="reference" value=(hold.reference);
            button.plain { (strings.release_hold) }
        };
        vec![
            html! { (hold.reference) },
            html! { (amount.unwrap_or_else(|| strings.everything.to_owned())) },
            html! { @if session.has_permission(Permission::Lend) { (layout::render_post_form(session, &form_action_url(context.account, AgreementForm::ReleaseHold), &release)) } },
        ]
    };
    html! { h2 { (strings.holds) } (render_scrolling_table(&columns, &holds.iter().map(row).collect::<Vec<_>>())) }
}

/// A submitted agreement form.
struct AgreementRequest {
    kind: AgreementForm,
    account: u128,
    /// The form's id.
    form_id: u128,
    form_fields: BTreeMap<&'static str, String>,
}

const FORM_FIELD_NAMES: [&str; 15] = [
    "product_id",
    "on",
    "renews",
    "limit",
    "amount",
    "reference",
    "payees",
    "payee_codes",
    "payment_max",
    "day_max",
    "total_max",
    "payments_max",
    "from",
    "until",
    "rest_to",
];

impl AgreementRequest {
    fn field_text(&self, field: &str) -> &str {
        self.form_fields.get(field).map_or("", String::as_str)
    }

    /// Parses an id field. Returns `None` if it is empty.
    fn id(&self, field: &str) -> Result<Option<u128>, FormError> {
        let error = || FormError::for_field(field, MessageCatalog::current().staff_pages.invalid_id);
        let text = self.field_text(field);
        if text.is_empty() { Ok(None) } else { show::read(text).map(Some).ok_or_else(error) }
    }

    fn parse_optional_amount(&self, field: &str, ledger: u32) -> Result<Option<Amount>, FormError> {
        let text = self.field_text(field);
        let amount =
            (!text.is_empty()).then(|| forms::parse_positive_amount(text, field, ledger)).transpose()?;
        Ok(amount.map(Amount::new))
    }

    fn parse_optional_date(&self, field: &str) -> Result<Option<Day>, FormError> {
        forms::parse_optional_date(self.field_text(field), field)
    }

    fn parse_integer<N: std::str::FromStr>(field: &str, text: &str) -> Result<N, FormError> {
        text.parse()
            .map_err(|_| FormError::for_field(field, MessageCatalog::current().staff_pages.invalid_count))
    }

    /// Splits a field into values separated by commas, semicolons or spaces.
    fn split_field_values(&self, field: &str) -> impl Iterator<Item = &str> {
        self.field_text(field).split([',', ';', ' ']).filter(|part| !part.is_empty())
    }

    /// Submits the command to the ledger.
    fn submit(&self, connection: &dyn Connection, ledger: u32) -> Result<CommandOutcome, ActionError> {
        let strings = &MessageCatalog::current().staff_pages;
        let required_id =
            |field| self.id(field)?.ok_or_else(|| FormError::for_field(field, strings.invalid_id));
        let action = match self.kind {
            AgreementForm::OpenDeposit => AgreementAction::OpenDeposit {
                product_id: required_id("product_id")?,
                renews: self.field_text("renews") == "yes",
            },
            AgreementForm::CloseDeposit => AgreementAction::CloseDeposit,
            AgreementForm::EndSpendingRule => AgreementAction::EndRule,
            AgreementForm::SetOverdraftLimit => {
                let limit = fen_workflows::formatting::parse_grouped_amount(self.field_text("limit"), ledger);
                let error = || {
                    forms::parse_positive_amount(self.field_text("limit"), "limit", ledger)
                        .err()
                        .unwrap_or_else(|| FormError::for_field("limit", strings.zero_amount))
                };
                return Ok(order::set_overdraft_limit(connection, self.account, limit.ok_or_else(error)?)?);
            }
            AgreementForm::SetSpendingRule => {
                AgreementAction::SetRule(Box::new(self.parse_spending_rule(ledger)?))
            }
            AgreementForm::PlaceHold => AgreementAction::Hold {
                reference: self.id("reference")?.unwrap_or_else(|| short_number_from_id(self.form_id)),
                amount: self.parse_optional_amount("amount", ledger)?.unwrap_or(Amount::MAX),
                released_by: Vec::new(),
            },
            AgreementForm::ReleaseHold => AgreementAction::Release {
                reference: required_id("reference")?,
                left: Amount::ZERO,
                by: None,
            },
        };
        let mut on = self.parse_optional_date("on")?;
        if on.is_none() && self.kind == AgreementForm::OpenDeposit {
            on = today_if_no_business_date(connection)?;
        }
        Ok(order::change_agreement(connection, self.account, on, action)?)
    }

    fn parse_spending_rule(&self, ledger: u32) -> Result<SpendingRule, FormError> {
        let strings = &MessageCatalog::current().staff_pages;
        let payee = |text: &str| show::read(text).map(AccountId::new);
        let payees: Option<Vec<AccountId>> = self.split_field_values("payees").map(payee).collect();
        let codes = self
            .split_field_values("payee_codes")
            .map(|code| Self::parse_integer("payee_codes", code).map(Code::new));
        let maximum = self.field_text("payments_max");
        let maximum = if maximum.is_empty() {
            None
        } else {
            Some(Self::parse_integer::<u32>("payments_max", maximum)?)
        };
        Ok(SpendingRule {
            payees: payees.ok_or_else(|| FormError::for_field("payees", strings.invalid_id))?,
            payee_codes: codes.collect::<Result<_, _>>()?,
            payment_max: self.parse_optional_amount("payment_max", ledger)?,
            day_max: self.parse_optional_amount("day_max", ledger)?,
            total_max: self.parse_optional_amount("total_max", ledger)?,
            payments_max: maximum,
            from: self.parse_optional_date("from")?,
            until: self.parse_optional_date("until")?,
            rest_to: self.id("rest_to")?.map(AccountId::new),
        })
    }

    fn send(&self, connection: &dyn Connection) -> Result<CommandOutcome, ActionError> {
        let strings = &MessageCatalog::current().staff_pages;
        let found = connection.account(AccountId::new(self.account))?;
        let found = found.ok_or_else(|| {
            FormError::for_field("", fill!(strings.no_account, account = format_id(self.account)))
        })?;
        let outcome = self.submit(connection, found.ledger.get())?;
        // Setting a limit returns `set` however often it is repeated.
        if outcome.status == "set" { Ok(outcome) } else { Ok(check_outcome(outcome)?) }
    }
}

/// Returns a warning if the chosen term product would lock up the account's entire balance.
async fn full_balance_lockup_warnings(posted: &PostedForm, number: u128) -> Result<Vec<Markup>, Error> {
    let session = &posted.session;
    let products = deposit_products::cached_deposit_products(session).await;
    let chosen = products.iter().find(|product| product.product_id == posted.field_text("product_id"));
    let Some(term) = chosen.and_then(deposit_products::format_fixed_term) else { return Ok(Vec::new()) };
    let account = session.query_ledger(move |connection| connection.account(AccountId::new(number))).await?;
    let has_money = |account: &Account| account.credits_posted > account.debits_posted;
    let warning = |account: Account| {
        let sum = format!("{} {}", format_balance(&account), currency(account.ledger.get()));
        html! { (fill!(session.messages().customer_pages.locked, sum, term)) }
    };
    Ok(account.filter(has_money).map(warning).into_iter().collect())
}

/// Returns today's date if the bank has no business date yet.
fn today_if_no_business_date(connection: &dyn Connection) -> Result<Option<Day>, ConnectionError> {
    Ok(connection
        .day_end_status()?
        .business_date
        .is_none()
        .then(|| files::current_local_day_and_minute(&PaymentFileRules::default()).0))
}

/// Opens a deposit, so that the account earns interest from now on.
pub(super) fn open_deposit(
    connection: &dyn Connection,
    account: u128,
    product: &str,
) -> Result<(), ActionError> {
    let product_id = fen_json::parse_id(product)
        .map_err(|reason| FormError::for_field("product_id", reason.to_string()))?;
    let action = AgreementAction::OpenDeposit { product_id, renews: false };
    check_outcome(order::change_agreement(
        connection,
        account,
        today_if_no_business_date(connection)?,
        action,
    )?)?;
    Ok(())
}

/// Handles a form that creates or ends an agreement.
pub(super) async fn handle_agreement_form(
    Path((account, form_name)): Path<(String, String)>,
    posted: PostedForm,
) -> PageResult {
    let (session, strings) = (&posted.session, &posted.session.messages().staff_pages);
    let chosen = AgreementForm::ALL
        .into_iter()
        .find(|kind| kind.name() == form_name)
        .ok_or_else(Error::page_not_found)?;
    let form_fields =
        FORM_FIELD_NAMES.iter().map(|name| (*name, posted.field_text(name).to_owned())).collect();
    let request = AgreementRequest {
        kind: chosen,
        account: parse_path_id(&account)?,
        form_id: posted.id()?,
        form_fields,
    };
    let number = request.account;
    let back = format!("/console/accounts/{}", format_id(number));
    if let Some(page) = posted.response_if_already_processed(&back)? {
        return Ok(page);
    }
    if chosen == AgreementForm::OpenDeposit && !forms::is_confirmed(&posted) {
        let warnings = full_balance_lockup_warnings(&posted, number).await?;
        let summary = if warnings.is_empty() {
            html! {}
        } else {
            show::render_holder_and_balance(session, number).await
        };
        if let Some(confirmation) = forms::confirmation_page_if_needed(
            &posted,
            (&form_action_url(&account, chosen), &back),
            (&summary, &warnings),
        ) {
            return Ok(confirmation);
        }
    }
    match run_action(session, move |connection| request.send(connection)).await? {
        Ok(outcome) => {
            posted.mark_processed();
            let message =
                fill!(strings.agreement_done, chosen = chosen.title(strings), account = show::name(number));
            Ok(redirect_with_flash(session, &back, &confirmation_message(&outcome, &message)))
        }
        Err(error) => {
            let lookup = session.query_ledger(move |connection| {
                let number = AccountId::new(number);
                Ok((connection.account_position(number)?, AccountAgreements::load(connection, number)?))
            });
            let (position, agreed) = lookup.await?;
            let (ledger, overdraft_limit) =
                position.map_or((0, 0), |position| (position.account.ledger.get(), position.limit.get()));
            let products = deposit_products::cached_deposit_products(session).await;
            let context = AccountContext {
                account: &account,
                ledger,
                overdraft_limit,
                agreements: &agreed,
                deposit_products: &products,
            };
            let form = html! {
                (show::render_holder_and_balance(session, number).await)
                (render_agreement_form(session, &context, chosen, FormInput::from_rejected_form(&posted, &error)))
            };
            Ok(render_rejected_form_page(session, chosen.title(strings), &back, &error, &form))
        }
    }
}
