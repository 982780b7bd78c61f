//! The actions that a loan officer or teller can perform on a loan. Each form maps to a `fen exec` command.

use super::forms::{
    Done, FormFieldKind, FormInput, PageResult, check_outcome, choices, rejected_page, run_form,
};
use super::loan_quotes;
use super::loan_view::{LoanWithCurrency, load_loan};
use super::picker::pick_optional;
use super::show::{self, parse_path_id};
use crate::error::Error;
use crate::i18n::{MessageCatalog, fill};
use crate::layout;
use crate::named::Named;
use crate::posted::PostedForm;
use crate::session::Session;
use axum::extract::Path;
use fen_access::role::Permission;
use fen_book::loan::event::{ChargeKind, WaivedDebtKind};
use fen_book::loan::order::{LoanAction, LoanOperation, Reschedule};
use fen_connection::Connection;
use fen_ledger::{BusinessDate, LoanNumber};
use fen_terms::Day;
use fen_terms::shown::money;
use fen_workflows::formatting::{format_id, parse_id};
use fen_workflows::input;
use fen_workflows::loan::{LoanResponse, repayment_allocation};
use fen_workflows::order::{CommandOutcome, execute_loan_command, submit_loan_event};
use fen_workflows::payment::build_loan_event_reversal;
use fen_workflows::repayment::{Repayment, RepaymentAmount};
use fen_workflows::state::amount_owed;
use maud::{Html, html};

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

impl Named for LoanForm {
    fn entries() -> Vec<(Self, &'static str, &'static str)> {
        let MessageCatalog { staff_pages: staff, customer_pages, loan_servicing, .. } =
            MessageCatalog::current();
        vec![
            (Self::Repay, "repay", staff.repay),
            (Self::Prepay, "prepay", customer_pages.prepay),
            (Self::RecoverAfterWriteOff, "recover", staff.recover),
            (Self::RefundOverpayment, "refund", staff.refund),
            (Self::AddCharge, "charge", staff.charge),
            (Self::WaiveCharge, "waive", staff.waive),
            (Self::WaiveDebt, "waive_debt", loan_servicing.waive_debt),
            (Self::Settle, "settle", loan_servicing.settle),
            (Self::Reschedule, "reschedule", staff.reschedule),
            (Self::Sell, "sell", customer_pages.sell),
            (Self::WriteOff, "write_off", staff.write_off),
            (Self::Reverse, "reverse", staff.reverse),
        ]
    }
}

impl LoanForm {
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
            Self::AddCharge | Self::WaiveCharge if loan.takings.is_some() => false,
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
pub(super) fn render_loan_forms(session: &Session, view: &LoanWithCurrency) -> Html {
    let loan = parse_id(&view.loan.id).unwrap_or_default();
    layout::render_action_row(&html! {
        @for kind in LoanForm::all() {
            @if kind.is_offered(session, &view.loan) {
                details name="act" open[kind == LoanForm::Repay] {
                    summary { (kind.title()) }
                    (render_loan_form(session, view, kind, FormInput::default()))
                }
            }
        }
        @if view.loan.state == "active" {
            (layout::render_action(session.messages().loan_servicing.payoff_quote, &loan_quotes::render_payoff_quote_form(LoanNumber(loan), &view.loan.as_of)))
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
) -> Html {
    let strings = &session.messages().staff_pages;
    let (loan, ledger, servicing) = (&view.loan, view.ledger, &session.messages().loan_servicing);
    let reason = || input.render_optional_field(strings.reason, "reason", FormFieldKind::Text, "");
    let debts = choices([("interest", strings.interest), ("principal", strings.principal)]);
    let kinds = choices([("fee", strings.fee), ("penalty", strings.penalty)]);
    let amount = |initial: &str| {
        input.render_required_field(strings.amount, "amount", FormFieldKind::Amount(ledger), initial)
    };
    let payer = || input.render_optional_field(strings.from_account, "from", FormFieldKind::Text, "");
    let fields = match kind {
        LoanForm::Repay => {
            html! { (input.render_optional_field(strings.amount, "amount", FormFieldKind::Amount(ledger), "")) (payer()) }
        }
        LoanForm::Prepay => html! {
            p.quiet { (session.messages().customer_pages.prepay_help) }
            (amount(""))
            (payer())
        },
        LoanForm::Sell => html! {
            (input.render_required_field(session.messages().customer_pages.buyer, "owner", FormFieldKind::Text, ""))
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
            (payer())
            (reason())
        },
        LoanForm::RecoverAfterWriteOff => html! { (amount("")) (payer()) },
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
        button class=[is_destructive.then_some("grave")] { (kind.title()) }
        @if kind == LoanForm::Repay {
            button.plain name="how" value="due" { (strings.repay_due) }
            button.plain name="how" value="all" { (fill!(strings.settle_all, payoff = money(ledger, loan.payoff.0))) }
        }
    };
    layout::render_post_form(session, &form_action_url(loan, kind), &body)
}

fn form_action_url(loan: &LoanResponse, kind: LoanForm) -> String {
    format!("/console/loans/{}/{}", format_id(parse_id(&loan.id).unwrap_or_default()), kind.name())
}

/// Renders the form that reverses an event.
pub(super) fn render_event_reversal_form(session: &Session, loan: &LoanResponse, event: u128) -> Html {
    if !session.has_permission(Permission::Lend) {
        return html! {};
    }
    let strings = &session.messages().staff_pages;
    let fields = html! {
        input type="hidden" name="event" value=(format_id(event));
        button.plain { (strings.reverse) }
    };
    layout::render_post_form(session, &form_action_url(loan, LoanForm::Reverse), &fields)
}

fn parse_reschedule(form: &PostedForm, loan: &LoanResponse) -> Result<Reschedule, Error> {
    let periods = form.optional("periods", PostedForm::count)?;
    let (from, to) =
        (form.optional("from_day", PostedForm::date)?, form.optional("to_day", PostedForm::date)?);
    let rate = form.optional("rate", PostedForm::percent)?;
    // A new rate with a new term is a new schedule, which needs a first due date.
    let next =
        loan.instalments.iter().find(|row| row.due_on > loan.as_of && rate.is_some() && periods.is_some());
    let first_due_on = form.optional("first_due_on", PostedForm::date)?.or_else(|| Day::parse(&next?.due_on));
    Ok(Reschedule {
        periods,
        // The form's field names for the instalment dates differ from the command's.
        shift: input::due_date_shift(from, to).map_err(|error| {
            Error::for_field(
                &(error.field + "_day"),
                MessageCatalog::current().loan_servicing.needs_both_dates,
            )
        })?,
        rate,
        first_due_on: first_due_on.map(BusinessDate::from),
        ..Reschedule::default()
    })
}

fn parse_repayment(
    books: &dyn Connection,
    form: &PostedForm,
    loan: LoanNumber,
    ledger: u32,
) -> Result<Repayment, Error> {
    let amount = match form.field_text("how") {
        "due" | "all" if !form.field_text("amount").is_empty() => {
            return Err(Error::for_field("amount", MessageCatalog::current().staff_pages.amount_not_used));
        }
        "due" => RepaymentAmount::Due,
        "all" => RepaymentAmount::FullBalance,
        _ => RepaymentAmount::Fixed(form.amount("amount", ledger)?.get()),
    };
    let value_date = form.optional("on", PostedForm::date)?;
    let debit_account_id = pick_optional(books, form, "from", ledger)?.map(fen_book::AccountId::get);
    Ok(Repayment { id: form.id()?, loan, amount, debit_account_id, value_date })
}

/// Submits a form's command to the ledger.
fn submit(
    books: &dyn Connection,
    form: &PostedForm,
    kind: LoanForm,
    view: &LoanWithCurrency,
) -> Result<CommandOutcome, Error> {
    let (loan, ledger) = (parse_id(&view.loan.id).unwrap_or_default(), view.ledger);
    let payer = || pick_optional(books, form, "from", ledger).map(Option::unwrap_or_default);
    let (amount, on) = (|| form.amount("amount", ledger), || form.optional("on", PostedForm::date));
    let charge_kind = || form.choice("kind", &ChargeKind::ALL, ChargeKind::name);
    let action = match kind {
        LoanForm::Repay => {
            return Ok(
                parse_repayment(books, form, LoanNumber(loan), ledger)?.send(books, view.loan.payoff.0)?
            );
        }
        LoanForm::Prepay => LoanAction::Prepay { account_id: payer()?, amount: amount()? },
        LoanForm::Sell => match (form.object_id("owner")?, form.field_text("price")) {
            (owner, "") => LoanAction::Sell { owner },
            (owner, _) => LoanAction::SellAt { owner, price: form.amount_or_zero("price", ledger)? },
        },
        LoanForm::WaiveDebt => {
            let kind = form.choice("kind", &WaivedDebtKind::ALL, WaivedDebtKind::name)?;
            LoanAction::WaiveDebt { kind, amount: amount()? }
        }
        LoanForm::Settle => {
            LoanAction::Settle { account_id: payer()?, amount: form.amount_or_zero("amount", ledger)? }
        }
        LoanForm::RecoverAfterWriteOff => LoanAction::Recover { account_id: payer()?, amount: amount()? },
        LoanForm::RefundOverpayment => {
            LoanAction::Refund { account_id: input::payer_account_id(None), amount: amount()? }
        }
        LoanForm::AddCharge => {
            let (due_on, amount) = (form.optional("due_on", PostedForm::date)?, amount()?);
            input::build_charge_action(charge_kind()?, amount, due_on, on()?)
        }
        LoanForm::WaiveCharge => {
            LoanAction::Waive { event_id: 0, forgive: Some((charge_kind()?, amount()?)) }
        }
        LoanForm::Reschedule => LoanAction::Reschedule(parse_reschedule(form, &view.loan)?),
        LoanForm::WriteOff => LoanAction::WriteOff,
        LoanForm::Reverse => {
            let (_, reversal) = build_loan_event_reversal(form.object_id("event")?);
            return Ok(execute_loan_command(books, LoanOperation { loan_id: LoanNumber(loan), ..reversal })?);
        }
    };
    Ok(submit_loan_event(books, form.id()?, LoanNumber(loan), on()?, action)?)
}

/// Executes a form's action and describes its effect.
fn send(books: &dyn Connection, form: &PostedForm, kind: LoanForm, id: u128) -> Result<Done, Error> {
    let (strings, loan) = (&MessageCatalog::current().staff_pages, format_id(id));
    let missing = || Error::for_field("", fill!(strings.no_loan, loan));
    let before = load_loan(books, id)?.ok_or_else(missing)?;
    let outcome = submit(books, form, kind, &before)?;
    if form.field_text("how") == "due" && outcome.status == "amount_must_not_be_zero" {
        return Err(Error::for_field("", strings.nothing_due));
    }
    let outcome = check_outcome(outcome)?;
    let (after, ledger) = (books.loan(LoanNumber(id))?.ok_or_else(missing)?, before.ledger);
    let payoff = money(ledger, amount_owed(&after));
    let message = if kind == LoanForm::Repay {
        let parts = repayment_allocation(&before.loan, &after);
        let descriptions: Vec<String> = parts
            .iter()
            .map(|(component, part)| {
                format!("{} {}", show::loan_component_name(*component), money(ledger, *part))
            })
            .collect();
        let sum = show::money(ledger, parts.iter().map(|(_, part)| part).sum::<i128>().unsigned_abs());
        fill!(strings.repaid, sum, loan = after.id, descriptions = descriptions.join(", "), payoff)
    } else {
        fill!(strings.loan_operation_done, kind = kind.title(), loan, payoff)
    };
    Done::of(outcome, format!("/console/loans/{loan}"), &message)
}

pub(super) async fn handle_loan_action(
    Path((loan_param, name)): Path<(String, String)>,
    posted: PostedForm,
) -> PageResult {
    let session = &posted.session;
    let kind = LoanForm::from_name(&name)?;
    let loan = parse_path_id(&loan_param)?;
    let back = format!("/console/loans/{}", format_id(loan));
    let error = match run_form(&posted, &back, move |books, form| send(books, form, kind, loan)).await {
        Ok(page) => return Ok(page),
        Err(error) => error.into_form_rejection()?,
    };
    let found = session.query_ledger(move |books| load_loan(books, loan)).await?;
    rejected_page(&posted, kind.title(), &back, error, |input| {
        found.map_or_default(
            |view| html! { (view.render_amounts_owed()) (render_loan_form(session, &view, kind, input)) },
        )
    })
}
