//! The actions that a loan officer or teller can perform on a loan. Each form maps to a `fen exec` command.

use super::forms::{
    self, ActionError, FormError, FormFieldKind, FormInput, PageResult, check_outcome, confirmation_message,
    render_rejected_form_page, run_action,
};
use super::loan_quotes;
use super::loan_view::{LoanWithCurrency, load_loan};
use super::show::{self, parse_path_id};
use crate::error::Error;
use crate::i18n::{MessageCatalog, Staff, fill};
use crate::layout;
use crate::posted::{PostedForm, redirect_with_flash};
use crate::session::Session;
use axum::extract::Path;
use fen_access::role::Permission;
use fen_book::Amount;
use fen_book::loan::event::{ChargeKind, WaivedDebtKind};
use fen_book::loan::order::{LoanAction, LoanOperation, Reschedule};
use fen_connection::Connection;
use fen_json::loans::business_date;
use fen_terms::Day;
use fen_terms::shown::money;
use fen_workflows::formatting::format_id;
use fen_workflows::input;
use fen_workflows::loan::LoanResponse;
use fen_workflows::order::{CommandOutcome, execute_loan_command, submit_loan_event};
use fen_workflows::payment::build_loan_event_reversal;
use fen_workflows::repayment::{Repayment, RepaymentAmount};
use maud::{Markup, html};
use std::collections::BTreeMap;

/// The available actions.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum LoanForm {
    Repay,
    Prepay,
    RecoverAfterWriteOff,
    RefundOverpayment,
    AddCharge,
    WaiveCharge,
    WaiveDebt,
    Settle,
    Reschedule,
    Sell,
    WriteOff,
    Reverse,
}

impl LoanForm {
    const ALL: [Self; 12] = [
        Self::Repay,
        Self::Prepay,
        Self::RecoverAfterWriteOff,
        Self::RefundOverpayment,
        Self::AddCharge,
        Self::WaiveCharge,
        Self::WaiveDebt,
        Self::Settle,
        Self::Reschedule,
        Self::Sell,
        Self::WriteOff,
        Self::Reverse,
    ];

    /// Returns the name used in the URL and by `fen exec`.
    const fn name(self) -> &'static str {
        match self {
            Self::Repay => "repay",
            Self::Prepay => "prepay",
            Self::RecoverAfterWriteOff => "recover",
            Self::RefundOverpayment => "refund",
            Self::AddCharge => "charge",
            Self::WaiveCharge => "waive",
            Self::WaiveDebt => "waive_debt",
            Self::Settle => "settle",
            Self::Reschedule => "reschedule",
            Self::Sell => "sell",
            Self::WriteOff => "write_off",
            Self::Reverse => "reverse",
        }
    }

    fn title(self, strings: &Staff) -> &'static str {
        match self {
            Self::Repay => strings.repay,
            Self::Prepay => MessageCatalog::current().customer_pages.prepay,
            Self::RecoverAfterWriteOff => strings.recover,
            Self::RefundOverpayment => strings.refund,
            Self::AddCharge => strings.charge,
            Self::WaiveCharge => strings.waive,
            Self::WaiveDebt => MessageCatalog::current().loan_servicing.waive_debt,
            Self::Settle => MessageCatalog::current().loan_servicing.settle,
            Self::Reschedule => strings.reschedule,
            Self::Sell => MessageCatalog::current().customer_pages.sell,
            Self::WriteOff => strings.write_off,
            Self::Reverse => strings.reverse,
        }
    }

    /// Returns whether the action is available to this user for a loan in its current state.
    fn is_offered(self, session: &Session, loan: &LoanResponse) -> bool {
        let (is_open, is_written_off) = (
            ["active", "charged_off"].contains(&loan.state.as_str()),
            ["written_off", "charged_off"].contains(&loan.state.as_str()),
        );
        match self {
            Self::Repay | Self::Prepay => is_open && session.has_permission(Permission::TakeRepayments),
            Self::RecoverAfterWriteOff => {
                is_written_off && session.has_permission(Permission::TakeRepayments)
            }
            Self::RefundOverpayment => loan.overpaid.0 > 0 && session.has_permission(Permission::Lend),
            Self::AddCharge
            | Self::WaiveCharge
            | Self::WaiveDebt
            | Self::Settle
            | Self::Reschedule
            | Self::Sell
            | Self::WriteOff => is_open && session.has_permission(Permission::Lend),
            Self::Reverse => false,
        }
    }
}

/// Renders the forms that are available for a loan.
pub(super) fn render_loan_forms(session: &Session, view: &LoanWithCurrency) -> Markup {
    let (strings, loan) = (&session.messages().staff_pages, super::lending::loan_id(&view.loan));
    layout::render_action_row(&html! {
        @for kind in LoanForm::ALL {
            @if kind.is_offered(session, &view.loan) {
                details name="act" open[kind == LoanForm::Repay] {
                    summary { (kind.title(strings)) }
                    (render_loan_form(session, view, kind, FormInput::default()))
                }
            }
        }
        @if view.loan.state == "active" {
            details name="act" {
                summary { (session.messages().loan_servicing.payoff_quote) }
                (loan_quotes::render_payoff_quote_form(loan, &view.loan.as_of))
            }
            a href=(format!("/console/collections/{}", format_id(loan))) { (session.messages().debt_collection.open_case) }
        }
        a href=(format!("/console/loans/{}/security", format_id(loan))) { (session.messages().loan_servicing.security) }
    })
}

fn render_loan_form(
    session: &Session,
    view: &LoanWithCurrency,
    kind: LoanForm,
    input: FormInput<'_>,
) -> Markup {
    let strings = &session.messages().staff_pages;
    let (loan, ledger, servicing) = (&view.loan, view.ledger, &session.messages().loan_servicing);
    let reason = || input.render_optional_field(strings.reason, "reason", FormFieldKind::Text, "");
    let debts = [
        ("interest".to_owned(), strings.interest.to_owned()),
        ("principal".to_owned(), strings.principal.to_owned()),
    ];
    let kinds =
        [("fee".to_owned(), strings.fee.to_owned()), ("penalty".to_owned(), strings.penalty.to_owned())];
    let amount = |initial: &str| {
        input.render_required_field(strings.amount, "amount", FormFieldKind::Amount(ledger), initial)
    };
    let fields = match kind {
        LoanForm::Repay => return render_repayment_form(session, view, input),
        LoanForm::Prepay => html! {
            p.quiet { (session.messages().customer_pages.prepay_help) }
            (amount(""))
            (input.render_optional_field(strings.from_account, "from", FormFieldKind::Id, ""))
        },
        LoanForm::Sell => html! {
            (input.render_required_field(session.messages().customer_pages.buyer, "owner", FormFieldKind::Id, ""))
            (input.render_optional_field(servicing.sale_price, "price", FormFieldKind::Amount(ledger), ""))
        },
        LoanForm::WaiveDebt => html! {
            p.quiet { (servicing.waive_debt_help) }
            (input.render_select(strings.kind, "kind", &debts, "interest"))
            (amount(""))
            (reason())
        },
        LoanForm::Settle => html! {
            p.quiet { (fill!(servicing.settle_help, payoff = money(ledger, loan.payoff.0))) }
            (input.render_required_field(servicing.agreed_amount, "amount", FormFieldKind::Amount(ledger), ""))
            (input.render_optional_field(strings.from_account, "from", FormFieldKind::Id, ""))
            (reason())
        },
        LoanForm::RecoverAfterWriteOff => {
            html! { (amount("")) (input.render_optional_field(strings.from_account, "from", FormFieldKind::Id, "")) }
        }
        LoanForm::RefundOverpayment => {
            html! { (amount(&fen_workflows::formatting::format_amount_for_input(ledger, loan.overpaid.0.unsigned_abs()))) }
        }
        LoanForm::AddCharge => html! {
            (input.render_select(strings.kind, "kind", &kinds, "fee"))
            (amount(""))
            (input.render_optional_field(strings.due_on, "due_on", FormFieldKind::Date, ""))
        },
        LoanForm::WaiveCharge => {
            html! { (input.render_select(strings.kind, "kind", &kinds, "penalty")) (amount("")) }
        }
        LoanForm::Reschedule => html! {
            p.quiet { (strings.reschedule_help) }
            fieldset {
                legend { (servicing.move_due_date) }
                (input.render_optional_field(strings.instalment_of, "from_day", FormFieldKind::Date, ""))
                (input.render_optional_field(strings.moves_to, "to_day", FormFieldKind::Date, ""))
            }
            fieldset {
                legend { (servicing.change_terms) }
                (input.render_optional_field(strings.new_rate, "rate", FormFieldKind::Decimal, ""))
                (input.render_optional_field(strings.new_periods, "periods", FormFieldKind::Integer, ""))
                (input.render_optional_field(strings.first_due_on, "first_due_on", FormFieldKind::Date, ""))
            }
            (reason())
        },
        LoanForm::WriteOff => html! {
            p { (fill!(strings.write_off_help, payoff = money(ledger, loan.payoff.0))) }
            (reason())
        },
        LoanForm::Reverse => html! {},
    };
    let is_destructive = matches!(kind, LoanForm::WriteOff | LoanForm::Sell | LoanForm::Settle);
    let body = html! {
        (fields)
        (input.render_optional_field(strings.value_date, "on", FormFieldKind::Date, ""))
        @if kind == LoanForm::Reschedule {
            button name="preview" value="yes" { (servicing.preview) }
        } @else {
            button class=[is_destructive.then_some("grave")] { (kind.title(strings)) }
        }
    };
    layout::render_post_form(session, &form_action_url(loan, kind), &body)
}

fn render_repayment_form(session: &Session, view: &LoanWithCurrency, input: FormInput<'_>) -> Markup {
    let strings = &session.messages().staff_pages;
    let (loan, ledger) = (&view.loan, view.ledger);
    let all = fill!(strings.settle_all, payoff = money(ledger, loan.payoff.0));
    let body = html! {
        (input.render_optional_field(strings.amount, "amount", FormFieldKind::Amount(ledger), ""))
        (input.render_optional_field(strings.from_account, "from", FormFieldKind::Id, ""))
        (input.render_optional_field(strings.value_date, "on", FormFieldKind::Date, ""))
        button name="how" value="amount" { (strings.repay) }
        button.plain name="how" value="due" { (strings.repay_due) }
        button.plain name="how" value="all" { (all) }
    };
    layout::render_post_form(session, &form_action_url(loan, LoanForm::Repay), &body)
}

fn form_action_url(loan: &LoanResponse, kind: LoanForm) -> String {
    format!("/console/loans/{}/{}", format_id(super::lending::loan_id(loan)), kind.name())
}

/// Renders the form that reverses an event.
pub(super) fn render_event_reversal_form(session: &Session, loan: &LoanResponse, event: u128) -> Markup {
    if !session.has_permission(Permission::Lend) {
        return html! {};
    }
    let strings = &session.messages().staff_pages;
    let fields = html! {
        input type="hidden" name="event" value=(format_id(event));
        button.grave { (strings.reverse_confirm) }
    };
    layout::render_confirmable_action(
        strings.reverse,
        &layout::render_post_form(session, &form_action_url(loan, LoanForm::Reverse), &fields),
    )
}

/// The fields of all forms.
const FORM_FIELD_NAMES: [&str; 14] = [
    "price",
    "owner",
    "how",
    "amount",
    "from",
    "on",
    "kind",
    "due_on",
    "from_day",
    "to_day",
    "rate",
    "periods",
    "first_due_on",
    "event",
];

/// A submitted loan action form.
struct LoanActionRequest {
    kind: LoanForm,
    form_id: u128,
    loan: u128,
    form_fields: BTreeMap<&'static str, String>,
}

impl LoanActionRequest {
    fn field_text(&self, field: &str) -> &str {
        self.form_fields.get(field).map_or("", String::as_str)
    }

    fn parse_optional_date(&self, field: &str) -> Result<Option<Day>, FormError> {
        forms::parse_optional_date(self.field_text(field), field)
    }

    fn parse_amount(&self, ledger: u32) -> Result<Amount, FormError> {
        forms::parse_positive_amount(self.field_text("amount"), "amount", ledger).map(Amount::new)
    }

    fn amount_or_zero(&self, field: &str, ledger: u32) -> Result<Amount, FormError> {
        match fen_workflows::formatting::parse_grouped_amount(self.field_text(field), ledger) {
            Some(minor) => Ok(Amount::new(minor)),
            None => forms::parse_positive_amount(self.field_text(field), field, ledger).map(Amount::new),
        }
    }

    fn charge_kind(&self) -> Result<ChargeKind, FormError> {
        let kind = ChargeKind::ALL.into_iter().find(|kind| kind.name() == self.field_text("kind"));
        kind.ok_or_else(|| FormError::for_field("kind", "must be fee or penalty"))
    }

    fn parse_reschedule(&self) -> Result<Reschedule, ActionError> {
        let optional = |field| Some(self.field_text(field)).filter(|text| !text.is_empty());
        let periods = optional("periods").map(str::parse::<u16>).transpose();
        let invalid_count =
            |_| FormError::for_field("periods", MessageCatalog::current().staff_pages.invalid_count);
        Ok(Reschedule {
            periods: periods.map_err(invalid_count)?,
            shift: input::due_date_shift(
                self.parse_optional_date("from_day")?,
                self.parse_optional_date("to_day")?,
            )?,
            rate: optional("rate").map(|rate| input::parse_percent_field("rate", rate)).transpose()?,
            first_due_on: self.parse_optional_date("first_due_on")?.map(business_date),
            ..Reschedule::default()
        })
    }

    /// Returns the paying account, or `None` to use the loan's own account.
    fn parse_payer_account(&self) -> Result<Option<u128>, FormError> {
        let text = self.field_text("from");
        let error = || FormError::for_field("from", MessageCatalog::current().staff_pages.invalid_id);
        if text.is_empty() { Ok(None) } else { show::read(text).map(Some).ok_or_else(error) }
    }

    fn parse_repayment(&self, ledger: u32) -> Result<Repayment, FormError> {
        let amount = match self.field_text("how") {
            "due" => RepaymentAmount::Due,
            "all" => RepaymentAmount::FullBalance,
            _ => RepaymentAmount::Fixed(forms::parse_positive_amount(
                self.field_text("amount"),
                "amount",
                ledger,
            )?),
        };
        let value_date = forms::parse_optional_date(self.field_text("on"), "on")?;
        Ok(Repayment {
            id: self.form_id,
            loan: self.loan,
            amount,
            debit_account_id: self.parse_payer_account()?,
            value_date,
        })
    }

    /// Submits the command to the ledger.
    fn submit(
        &self,
        connection: &dyn Connection,
        view: &LoanWithCurrency,
    ) -> Result<CommandOutcome, ActionError> {
        let (strings, ledger) = (&MessageCatalog::current().staff_pages, view.ledger);
        let action = match self.kind {
            LoanForm::Repay => {
                return Ok(self.parse_repayment(ledger)?.send(connection, view.loan.payoff.0)?);
            }
            LoanForm::Prepay => LoanAction::Prepay {
                account_id: input::payer_account_id(self.parse_payer_account()?),
                amount: self.parse_amount(ledger)?,
            },
            LoanForm::Sell => {
                let owner = show::read(self.field_text("owner"))
                    .ok_or_else(|| FormError::for_field("owner", strings.invalid_id))?;
                match self.field_text("price") {
                    "" => LoanAction::Sell { owner },
                    _ => LoanAction::SellAt { owner, price: self.amount_or_zero("price", ledger)? },
                }
            }
            LoanForm::WaiveDebt => {
                let kind =
                    WaivedDebtKind::ALL.into_iter().find(|kind| kind.name() == self.field_text("kind"));
                let kind = kind.ok_or_else(|| FormError::for_field("kind", strings.choose))?;
                LoanAction::WaiveDebt { kind, amount: self.parse_amount(ledger)? }
            }
            LoanForm::Settle => LoanAction::Settle {
                account_id: input::payer_account_id(self.parse_payer_account()?),
                amount: self.amount_or_zero("amount", ledger)?,
            },
            LoanForm::RecoverAfterWriteOff => LoanAction::Recover {
                account_id: input::payer_account_id(self.parse_payer_account()?),
                amount: self.parse_amount(ledger)?,
            },
            LoanForm::RefundOverpayment => LoanAction::Refund {
                account_id: input::payer_account_id(None),
                amount: self.parse_amount(ledger)?,
            },
            LoanForm::AddCharge => {
                let (due_on, amount) = (self.parse_optional_date("due_on")?, self.parse_amount(ledger)?);
                input::build_charge_action(
                    self.charge_kind()?,
                    amount,
                    due_on,
                    self.parse_optional_date("on")?,
                )
            }
            LoanForm::WaiveCharge => {
                let amount = self.parse_amount(ledger)?;
                LoanAction::Waive { event_id: 0, forgive: Some((self.charge_kind()?, amount)) }
            }
            LoanForm::Reschedule => LoanAction::Reschedule(self.parse_reschedule()?),
            LoanForm::WriteOff => LoanAction::WriteOff,
            LoanForm::Reverse => {
                let event = fen_workflows::formatting::parse_id(self.field_text("event"));
                let event = event.map_err(|_| FormError::for_field("", strings.invalid_id))?;
                let reversal = LoanOperation { loan_id: self.loan, ..build_loan_event_reversal(event).1 };
                return Ok(execute_loan_command(connection, reversal)?);
            }
        };
        Ok(submit_loan_event(connection, self.form_id, self.loan, self.parse_optional_date("on")?, action)?)
    }

    /// Executes the action and returns a confirmation message.
    fn send(&self, connection: &dyn Connection) -> Result<String, ActionError> {
        let strings = &MessageCatalog::current().staff_pages;
        let missing = || FormError::for_field("", fill!(strings.no_loan, loan = format_id(self.loan)));
        let before = load_loan(connection, self.loan)?.ok_or_else(missing)?;
        let outcome = self.submit(connection, &before)?;
        if self.field_text("how") == "due" && outcome.status == "amount_must_not_be_zero" {
            return Err(FormError::for_field("", strings.nothing_due).into());
        }
        let outcome = check_outcome(outcome)?;
        let after = load_loan(connection, self.loan)?.ok_or_else(missing)?;
        let message = match self.kind {
            LoanForm::Repay => repayment_message(&before, &after),
            LoanForm::Prepay
            | LoanForm::Sell
            | LoanForm::RecoverAfterWriteOff
            | LoanForm::RefundOverpayment
            | LoanForm::AddCharge
            | LoanForm::WaiveCharge
            | LoanForm::WaiveDebt
            | LoanForm::Settle
            | LoanForm::Reschedule
            | LoanForm::WriteOff
            | LoanForm::Reverse => {
                let payoff = money(after.ledger, after.loan.payoff.0);
                fill!(
                    strings.loan_operation_done,
                    kind = self.kind.title(strings),
                    loan = format_id(self.loan),
                    payoff
                )
            }
        };
        Ok(confirmation_message(&outcome, &message))
    }
}

/// Describes how a repayment was allocated.
fn repayment_message(before: &LoanWithCurrency, after: &LoanWithCurrency) -> String {
    let strings = &MessageCatalog::current().staff_pages;
    let (old, new, ledger) = (&before.loan, &after.loan, after.ledger);
    let parts = [
        (strings.principal, new.paid.principal.0 - old.paid.principal.0),
        (strings.interest, new.paid.interest.0 - old.paid.interest.0),
        (strings.fees, new.paid.fees.0 - old.paid.fees.0),
        (strings.penalties, new.paid.penalties.0 - old.paid.penalties.0),
        (strings.overpaid, new.overpaid.0 - old.overpaid.0),
    ];
    let descriptions: Vec<String> = parts
        .iter()
        .filter(|(_, part)| *part != 0)
        .map(|(name, part)| format!("{name} {}", money(ledger, *part)))
        .collect();
    let sum: i128 = parts.iter().map(|(_, part)| part).sum();
    let sum = show::money(ledger, sum.unsigned_abs());
    fill!(
        strings.repaid,
        sum,
        loan = new.id,
        descriptions = descriptions.join(", "),
        payoff = money(ledger, new.payoff.0)
    )
}

/// Returns a warning if a repayment exceeds the amount owed.
async fn overpayment_warnings(session: &Session, loan: u128, input: &str) -> Result<Vec<Markup>, Error> {
    let Some(view) = session.query_ledger(move |connection| load_loan(connection, loan)).await? else {
        return Ok(Vec::new());
    };
    let owed = view.loan.payoff.0.unsigned_abs();
    let is_overpayment = forms::parse_positive_amount(input, "amount", view.ledger)
        .is_ok_and(|minor| minor > owed && owed > 0);
    let message = || html! { (fill!(session.messages().customer_pages.more_than_owed, owed = show::money(view.ledger, owed))) };
    Ok(if is_overpayment { vec![message()] } else { Vec::new() })
}

pub(super) async fn handle_loan_action(
    Path((loan_param, name)): Path<(String, String)>,
    posted: PostedForm,
) -> PageResult {
    let session = &posted.session;
    let action_kind =
        LoanForm::ALL.into_iter().find(|kind| kind.name() == name).ok_or_else(Error::page_not_found)?;
    let loan = parse_path_id(&loan_param)?;
    let form_fields =
        FORM_FIELD_NAMES.into_iter().map(|field| (field, posted.field_text(field).to_owned())).collect();
    let back = format!("/console/loans/{}", format_id(loan));
    if action_kind == LoanForm::Repay && posted.field_text("how") == "amount" && !forms::is_confirmed(&posted)
    {
        let warnings = overpayment_warnings(session, loan, posted.field_text("amount")).await?;
        if let Some(confirmation) = forms::confirmation_page_if_needed(
            &posted,
            (&format!("{back}/repay"), &back),
            (&html! {}, &warnings),
        ) {
            return Ok(confirmation);
        }
    }
    let request = LoanActionRequest { kind: action_kind, form_id: posted.id()?, loan, form_fields };
    let result = if action_kind == LoanForm::Reschedule && !posted.field_text("preview").is_empty() {
        let preview = run_action(session, move |connection| {
            loan_quotes::preview_reschedule(
                connection,
                loan,
                request.parse_optional_date("on")?,
                request.parse_reschedule()?,
            )
        });
        match preview.await? {
            Ok((before, after)) => {
                return Ok(loan_quotes::reschedule_preview_page(&posted, &back, &before, &after));
            }
            Err(error) => Ok(Err(error)),
        }
    } else {
        run_action(session, move |connection| request.send(connection)).await
    };
    if let Err(error) = &result
        && let Some(pending_approval) =
            super::access::attach_reason_to_proposal(session, error, posted.field_text("reason")).await
    {
        return Ok(pending_approval);
    }
    match result? {
        Ok(message) => Ok(redirect_with_flash(session, &back, &message)),
        Err(mut error) => {
            // The form's field names for the instalment dates differ from the command's.
            if action_kind == LoanForm::Reschedule && ["from", "to"].contains(&error.field.as_str()) {
                error.field += "_day";
            }
            let found = session.query_ledger(move |connection| load_loan(connection, loan)).await?;
            let form = found.map_or_else(
                || html! {},
                |view| {
                    render_loan_form(
                        session,
                        &view,
                        action_kind,
                        FormInput::from_rejected_form(&posted, &error),
                    )
                },
            );
            Ok(render_rejected_form_page(
                session,
                action_kind.title(&session.messages().staff_pages),
                &back,
                &error,
                &form,
            ))
        }
    }
}
