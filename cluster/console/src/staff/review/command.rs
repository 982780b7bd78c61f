//! Describes a command for the person who confirms or approves it, with names, amounts and terms.
//!
//! The lookups only add detail. If one fails, the description omits that detail.

use crate::i18n::{MessageCatalog, fill};
use crate::staff::show;
use fen_book::agreement::command::{AgreementAction, AgreementCommand, AgreementOperation};
use fen_book::loan::command::LoanCommand;
use fen_book::loan::money::Money;
use fen_book::loan::order::{ALL_AMOUNTS_DUE, LoanAction, LoanOperation};
use fen_book::mark::{Mark, Role};
use fen_book::microfinance::MicrofinanceAction;
use fen_book::{AccountId, Amount, BusinessDate, LoanNumber, Transfer, TransferFlags, reversal};
use fen_connection::Connection;
use fen_ledger::Body;
use fen_terms::{Rate, RateBasis};
use fen_workflows::formatting::format_reference;
use fen_workflows::loan::LoanResponse;
use maud::{Html, html};
use std::collections::BTreeSet;

/// One event of a command.
pub(super) struct Event {
    name: String,
    /// The accounts that it names.
    pub(super) accounts: Vec<AccountId>,
    details: Vec<(&'static str, Html)>,
}

impl Event {
    fn new(name: &str) -> Self {
        Self { name: name.to_owned(), accounts: Vec::new(), details: Vec::new() }
    }

    fn add(&mut self, label: &'static str, value: Option<impl maud::ToHtml>) {
        self.details.extend(value.map(|value| (label, value.to_html())));
    }

    fn add_account(&mut self, label: &'static str, account: AccountId) {
        if !account.is_zero() && !self.accounts.contains(&account) {
            self.accounts.push(account);
            self.details.push((label, show::account_with_holder(account)));
        }
    }

    /// Adds an amount in the currency of the event's first account.
    fn add_amount(&mut self, books: &dyn Connection, label: &'static str, amount: Option<Amount>) {
        let ledger = || self.accounts.first().map_or(0, |account| ledger_of(books, *account));
        self.add(label, amount.map(|amount| show::money(ledger(), amount.get())));
    }
}

/// Returns the currency of an account, or 0 if it cannot be read.
pub(super) fn ledger_of(books: &dyn Connection, account: AccountId) -> u32 {
    let found = books.available_accounts(&[account]).ok().and_then(|mut found| found.pop().flatten());
    found.map_or(0, |account| account.ledger.get())
}

pub(super) fn find_loan(books: &dyn Connection, loan: LoanNumber) -> Option<LoanResponse> {
    books.loan(loan).ok().flatten()
}

/// Returns the loan events of a command.
pub(super) fn loan_events(command: &Body) -> Vec<LoanOperation> {
    let Body::Loans(body) = command else { return Vec::new() };
    if let Ok(LoanCommand::Orders(events)) = LoanCommand::decode(body) { events } else { Vec::new() }
}

/// Returns the agreement operations of a command.
pub(super) fn agreement_operations(command: &Body) -> Vec<AgreementOperation> {
    let Body::Agreements(body) = command else { return Vec::new() };
    if let Ok(AgreementCommand::Orders(orders)) = AgreementCommand::decode(body) {
        orders
    } else {
        Vec::new()
    }
}

/// Returns the accounts that a command names.
pub(in crate::staff) fn named_accounts(command: &Body) -> Vec<AccountId> {
    let mut accounts: Vec<_> = agreement_operations(command).iter().map(|order| order.account_id).collect();
    accounts.extend(loan_events(command).iter().flat_map(|event| event.act.accounts()));
    if let Body::Transfers(transfers) = command {
        accounts.extend(transfers.iter().flat_map(|sent| [sent.debit_account_id, sent.credit_account_id]));
    } else if let Body::Limits(changes) = command {
        accounts.extend(changes.iter().map(|change| change.account_id));
    }
    accounts
}

/// Returns the loans that a command names.
pub(in crate::staff) fn named_loans(command: &Body) -> BTreeSet<LoanNumber> {
    let secured =
        agreement_operations(command).into_iter().filter_map(|order| order.act.as_microfinance()?.loan_id());
    loan_events(command).iter().map(|event| event.loan_id).chain(secured).collect()
}

/// Renders a line for each event of a command. It is empty for a kind of command that no form sends.
pub(in crate::staff) fn render_command(books: &dyn Connection, command: &Body) -> Html {
    html! { @for event in describe_events(books, command) {
        p { b { (event.name) } @for (label, value) in &event.details { " · " span.quiet { (label) } " " (value) } }
    } }
}

pub(super) fn describe_events(books: &dyn Connection, command: &Body) -> Vec<Event> {
    let staff = &MessageCatalog::current().staff_pages;
    let mut events: Vec<Event> =
        loan_events(command).iter().map(|event| describe_loan(books, event)).collect();
    events.extend(agreement_operations(command).iter().map(|order| describe_agreement(books, order)));
    if let Body::Transfers(transfers) = command {
        // The other transfers of a payment with legs only keep its records.
        let is_shown = |transfer: &&Transfer| {
            Mark::of(transfer).is_none_or(|mark| mark.role.has_leg() || mark.role == Role::Void)
        };
        events.extend(transfers.iter().filter(is_shown).map(|transfer| describe_transfer(books, transfer)));
    } else if let Body::Limits(changes) = command {
        for change in changes {
            let mut event = Event::new(staff.change_limit);
            event.add_account(staff.account, change.account_id);
            event.add_amount(books, staff.limit, Some(change.limit));
            events.push(event);
        }
    } else if let Body::Loans(body) = command
        && let Ok(LoanCommand::PutProduct(product)) = LoanCommand::decode(body)
    {
        let mut event = Event::new(&show::localized_ledger_term("put_product"));
        event.add(staff.product, Some(show::product_link(&product.id.to_string())));
        let money = |amount: Money| show::money(product.ledger.get(), amount.get().unsigned_abs());
        event.add(staff.amounts, product.amount.max.map(|high| fill!(staff.up_to, high = money(high))));
        event.add(staff.rate, product.terms.rate.map(format_rate));
        event.add(staff.periods, product.terms.periods);
        let (floating, repricing) = (product.pricing.floating_rate, product.pricing.repricing);
        let reference = floating.map(|floating| format!("{} %", floating.reference));
        event.add(MessageCatalog::current().loan_servicing.reference_rate, reference);
        event.add(staff.new_rate, repricing.map(|repricing| format_rate(repricing.rate)));
        let from = floating.map(|floating| floating.from).or(repricing.map(|repricing| repricing.from));
        event.add(staff.from_day, from.map(|day| day.to_string()));
        events.push(event);
    }
    events
}

fn format_rate(rate: Rate) -> String {
    let staff = &MessageCatalog::current().staff_pages;
    format!("{} % {}", rate.percent, if rate.basis == RateBasis::Daily { staff.a_day } else { staff.a_year })
}

fn format_date(date: BusinessDate) -> Option<String> {
    (!date.is_zero()).then(|| show::format_business_date(date))
}

fn describe_transfer(books: &dyn Connection, transfer: &Transfer) -> Event {
    let staff = &MessageCatalog::current().staff_pages;
    let is_release = transfer.flags.contains(TransferFlags::VOID_PENDING_TRANSFER);
    // A post or a release names only its reservation.
    let reservation = Some(transfer.pending_id).filter(|id| !id.is_zero());
    let parties = reservation.and_then(|id| books.transfer(id).ok().flatten()).unwrap_or(*transfer);
    let (people, voucher) =
        (&MessageCatalog::current().customer_pages, show::localized_ledger_term("journal voucher"));
    let mut event = Event::new(if parties.flags.contains(TransferFlags::CLOSING_DEBIT) {
        if is_release { people.reopen_account } else { people.close_account }
    } else if is_release {
        staff.release
    } else if transfer.flags.contains(TransferFlags::PENDING) {
        staff.reservation
    } else if reversal::reversed_payment_id(transfer).is_some() {
        staff.reverse
    } else if Mark::of(transfer).is_some_and(|mark| mark.role == Role::Refund) {
        MessageCatalog::current().loan_servicing.refund
    } else if fen_book::voucher::is_voucher(transfer) {
        &voucher
    } else {
        staff.payment
    });
    let amount = if is_release { parties.amount } else { transfer.amount.min(parties.amount) };
    event.add(staff.amount, Some(show::money(parties.ledger.get(), amount.get())));
    event.add_account(staff.from, parties.debit_account_id);
    event.add_account(staff.to, parties.credit_account_id);
    event
}

fn describe_loan(books: &dyn Connection, operation: &LoanOperation) -> Event {
    let (messages, act) = (MessageCatalog::current(), &operation.act);
    let staff = &messages.staff_pages;
    let mut event = Event::new(&show::localized_ledger_term(act.operation().name()));
    if let LoanAction::Disburse(opening) | LoanAction::OpenLine(opening) = act {
        let stored =
            books.products(vec![opening.product_id]).ok().and_then(|mut found| found.pop()??.product);
        let fixed = stored.map_or_default(|product| product.terms);
        event.add_account(messages.debt_collection.borrower, opening.account_id);
        event.add_account(staff.to, opening.merchant.map_or_default(|merchant| merchant.account_id));
        event.add(staff.product, Some(show::product_link(&opening.product_id.to_string())));
        event.add(staff.rate, opening.terms.rate.or(fixed.rate).map(format_rate));
        event.add(staff.periods, opening.terms.periods.or(fixed.periods));
    } else {
        event.add(staff.loan, Some(show::loan_link(operation.loan_id)));
        if let Some(loan) = find_loan(books, operation.loan_id) {
            event.add_account(messages.debt_collection.borrower, show::account_id(&loan.account_id));
            event.add(staff.product, Some(show::product_link(&loan.product_id)));
        }
        event.add_account(staff.account, act.account().unwrap_or_default());
    }
    if let LoanAction::Reschedule(change) = act {
        event.add(staff.new_rate, change.rate.map(|rate| rate.to_string()));
        event.add(staff.new_periods, change.periods);
        event.add(staff.first_due_on, change.first_due_on.and_then(format_date));
        event.add(staff.instalment_of, change.shift.and_then(|(from, _)| format_date(from)));
        event.add(staff.moves_to, change.shift.and_then(|(_, to)| format_date(to)));
    } else if let LoanAction::Sell { owner } | LoanAction::SellAt { owner, .. } = act {
        event.add(messages.customer_pages.buyer, Some(owner.to_string()));
    }
    event.add_amount(books, staff.amount, act.amount().filter(|amount| *amount != ALL_AMOUNTS_DUE));
    event.add(staff.value, format_date(operation.effective_on));
    event
}

fn describe_agreement(books: &dyn Connection, order: &AgreementOperation) -> Event {
    use MicrofinanceAction::{AddGuarantee, CallGroup, CallGuarantee, ReleaseGuarantee};
    let (messages, act) = (MessageCatalog::current(), &order.act);
    let staff = &messages.staff_pages;
    let mut event = Event::new(&show::localized_ledger_term(act.operation().name()));
    event.add_account(staff.account, order.account_id);
    let mut amount = Some(Amount::new(act.amount_towards_limits()));
    if let AgreementAction::ClosePeriod { through, .. } = act {
        event.add(messages.customer_pages.close_month_through, Some(through.to_string()));
    } else if let AgreementAction::SetCustomer(record) = act {
        event.add(staff.state, Some(show::customer_state_name(record.state.name())));
    } else if let AgreementAction::Release { reference, .. } = act {
        event.add(staff.reference, Some(format_reference(*reference)));
    } else if let Some(action) = act.as_microfinance() {
        event.add(staff.loan, action.loan_id().map(show::loan_link));
        event.add(staff.product, action.product_id().map(|id| show::product_link(&id.to_string())));
        if let AddGuarantee { guarantor, .. }
        | CallGuarantee { guarantor, .. }
        | ReleaseGuarantee { guarantor, .. } = action
        {
            event.add_account(messages.loan_servicing.guarantor_account, *guarantor);
        }
        if let AddGuarantee { amount: guaranteed, .. } = action {
            amount = Some(*guaranteed);
        } else if let MicrofinanceAction::SetCoverPolicy { policy, .. } = action {
            let strings = &messages.loan_servicing;
            event.add(strings.guarantee_weight, Some(policy.guarantee_weight.to_string()));
            event.add(strings.collateral_weight, Some(policy.collateral.to_string()));
            event.add(strings.group_weight, Some(policy.group.to_string()));
        } else if let CallGuarantee { loan_id, .. } | CallGroup { loan_id, .. } = action {
            let overdue = find_loan(books, *loan_id).map(|loan| loan.overdue.total().0.unsigned_abs());
            event.add_amount(books, staff.past_due, overdue.map(Amount::new));
        }
    }
    event.add_amount(books, staff.amount, amount.filter(|amount| !amount.is_zero() && !amount.is_max()));
    event.add(staff.value, format_date(order.effective_on));
    event
}
