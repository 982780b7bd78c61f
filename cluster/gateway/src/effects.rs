//! Previews a command's effects for an approver: which balances change and by how much, which limit is
//! raised, and how much of a loan is written off.
//!
//! Lookups use the reader's permissions, so nothing outside their grants is shown. A proposal's text
//! names its first [`DESCRIBED_EVENTS_MAX`] events, and its effects cover all of them.

mod agreements;
mod payments;
mod scope;
mod terms;

pub(super) use terms::effects_of_grant;

use super::routed_reports::into_values;
use super::{CallContext, Gateway};
use crate::receivables::{as_receivable_command, referenced_accounts};
use fen_access::request::ProposalEffect;
use fen_api::{records as packed, wire};
use fen_base::error::ServeError;
use fen_book::agreement::command::AgreementAction;
use fen_book::customer::CustomerRecord;
use fen_book::loan::order::{ALL_AMOUNTS_DUE, LoanAction, LoanOperation, Reschedule};
use fen_book::operations::LoanPaymentDirection;
use fen_book::{
    Account, AccountFlags, AccountId, AccountOpening, BusinessDate, ChainEnd, LimitChange, Transfer,
};
use fen_json::agreement_reply::{AgreementsResponse, CustomerResponse};
use fen_json::loan_reply::LoanResponse;
use fen_json::receivables::ReceivableResponse;
use fen_json::report::{TypedReportQuery, report_query};
use fen_node::directory::command_content::{CommandContent, DESCRIBED_EVENTS_MAX, GatewayAuthorisationFacts};
use fen_shard::command_subjects::{AuthorisationFacts as _, classify_loan_event, iter_packed_records};
use fen_shard::kind;
use fen_terms::Day;
use fen_terms::shown::{currency, money, unsigned_money};
use std::collections::{BTreeMap, BTreeSet};

/// The objects that a command affects, used to decide whether a user may see it.
#[derive(Default)]
pub(super) struct AffectedObjects {
    pub(super) ledgers: BTreeSet<u32>,
    pub(super) accounts: BTreeSet<u128>,
    pub(super) loans: BTreeSet<u128>,
    pub(super) products: BTreeSet<u128>,
    /// Accounts whose agreements are affected.
    agreement_accounts: BTreeSet<u128>,
    receivables: BTreeSet<u128>,
    /// Reservations that are posted or voided, other than those created by the same command.
    pub(super) reservations: BTreeSet<u128>,
}

impl AffectedObjects {
    pub(super) fn from_command(content: &CommandContent<'_>) -> Self {
        let mut all = Self::default();
        match content {
            CommandContent::PackedRecords(kind::CREATE_ACCOUNTS, bytes) => {
                all.ledgers.extend(iter_packed_records::<Account>(bytes).map(|account| account.ledger.get()));
            }
            CommandContent::PackedRecords(kind::OPEN_ACCOUNTS, bytes) => {
                all.ledgers.extend(
                    iter_packed_records::<AccountOpening>(bytes).map(|item| item.account.ledger.get()),
                );
            }
            CommandContent::PackedRecords(kind::SET_LIMITS, bytes) => {
                all.accounts
                    .extend(iter_packed_records::<LimitChange>(bytes).map(|change| change.account_id.get()));
            }
            CommandContent::PackedRecords(kind::END_CHAINS, bytes) => {
                all.reservations
                    .extend(iter_packed_records::<ChainEnd>(bytes).map(|end| end.pending_id.get()));
            }
            CommandContent::DirectoryChange(_) => {}
            CommandContent::PackedRecords(_transfers, bytes) => {
                all.reservations
                    .extend(iter_packed_records::<Transfer>(bytes).map(|transfer| transfer.pending_id.get()));
                all.reservations.remove(&0);
                for transfer in iter_packed_records::<Transfer>(bytes) {
                    all.reservations.remove(&transfer.id.get());
                    all.ledgers.insert(transfer.ledger.get());
                    all.accounts
                        .extend([transfer.debit_account_id, transfer.credit_account_id].map(AccountId::get));
                }
            }
            CommandContent::LoanEvents(orders) => {
                all.loans.extend(orders.iter().map(|order| order.loan_id));
                all.accounts
                    .extend(orders.iter().filter_map(|order| order.act.account()).map(AccountId::get));
                all.products.extend(orders.iter().map(|order| classify_loan_event(&order.act).1));
            }
            CommandContent::AgreementOperations(orders) => {
                all.accounts.extend(orders.iter().flat_map(referenced_accounts).map(AccountId::get));
                all.agreement_accounts.extend(orders.iter().map(|order| order.account_id.get()));
                let receivable_orders = orders.iter().filter_map(as_receivable_command);
                all.receivables.extend(receivable_orders.map(|order| order.receivable_id));
            }
            CommandContent::LoanProduct(product) => {
                all.ledgers.insert(product.ledger.get());
            }
            CommandContent::DepositProduct(product) => {
                all.ledgers.insert(product.ledger.get());
            }
        }
        for ids in [&mut all.accounts, &mut all.loans, &mut all.products, &mut all.agreement_accounts] {
            ids.remove(&0);
        }
        all.ledgers.remove(&0);
        all
    }
}

/// The accounts and loans that are visible to a user.
pub(super) struct VisibleAccountsAndLoans {
    accounts: BTreeMap<u128, (wire::Account, u128)>,
    loans: BTreeMap<u128, LoanResponse>,
    /// The spending rules and holds of accounts.
    spending_rules_and_holds: BTreeMap<u128, AgreementsResponse>,
    receivables: BTreeMap<u128, ReceivableResponse>,
    reservations: BTreeMap<u128, Transfer>,
}

/// Pairs ids with their results, and omits those that have none.
fn found_by_id<T>(ids: &BTreeSet<u128>, results: Vec<Option<T>>) -> BTreeMap<u128, T> {
    ids.iter().zip(results).filter_map(|(id, result)| Some((*id, result?))).collect()
}

/// Returns the amount owed on a loan today, excluding future interest.
fn owed_today(loan: &LoanResponse) -> i128 {
    loan.owed_today.unwrap_or(loan.balances).total().0
}

/// Returns an account's balance from its owner's point of view.
fn balance_from_owner_view(account: &wire::Account) -> i128 {
    let signed = |amount| i128::try_from(packed::u128_from_wire(amount)).unwrap_or(i128::MAX);
    signed(account.credits_posted).saturating_sub(signed(account.debits_posted))
}

fn format_amount(ledger: u32, amount: i128) -> String {
    format!("{} {}", money(ledger, amount), currency(ledger))
}

/// Returns the effect of opening an account.
fn account_opening_effect(account: &Account, limit: u128) -> ProposalEffect {
    let ledger = account.ledger.get();
    let is_limited = account.flags.contains(AccountFlags::DEBITS_MUST_NOT_EXCEED_CREDITS);
    let limit = || format_amount(ledger, i128::try_from(limit).unwrap_or(i128::MAX));
    ProposalEffect {
        subject: format!("overdraft of {}", account_label(account.id.get())),
        value_before: "no account".to_owned(),
        value_after: if is_limited { limit() } else { "unlimited".to_owned() },
    }
}

/// Describes the terms that a reschedule changes.
fn describe_reschedule(change: &Reschedule) -> String {
    let date =
        |date: BusinessDate| Day::from_number(date.get()).map(|day| day.to_string()).unwrap_or_default();
    let terms = [
        change.shift.map(|(from, to)| format!("due date {} moved to {}", date(from), date(to))),
        change.rate.map(|rate| format!("rate {rate} %")),
        change.periods.map(|periods| format!("{periods} instalments")),
        change.first_due_on.map(|day| format!("first due on {}", date(day))),
        change.period.map(|_| "a new interval between due dates".to_owned()),
        change.is_reamortisation.then(|| "arrears spread over the remaining instalments".to_owned()),
    ];
    terms.into_iter().flatten().collect::<Vec<_>>().join(", ")
}

fn account_label(account: u128) -> String {
    format!("account {}", AccountId::new(account))
}

impl VisibleAccountsAndLoans {
    fn ledger_of_account(&self, account: u128) -> u32 {
        self.accounts.get(&account).map_or(0, |(account, _)| account.ledger)
    }

    pub(super) fn has_account(&self, account: u128) -> bool {
        self.accounts.contains_key(&account)
    }

    pub(super) fn has_reservation(&self, reservation: u128) -> bool {
        self.reservations.contains_key(&reservation)
    }

    pub(super) fn has_loan(&self, loan: u128) -> bool {
        self.loans.contains_key(&loan)
    }

    /// Returns the account named by a loan operation, or else the loan's own repayment account.
    fn loan_operation_account(&self, operation: &LoanOperation) -> u128 {
        let specified = operation.act.account().map_or(0, AccountId::get);
        let loan_account =
            || self.loans.get(&operation.loan_id).and_then(|loan| loan.account_id.parse().ok());
        if specified == 0 { loan_account().unwrap_or(0) } else { specified }
    }

    /// Returns an account's balance after these changes.
    fn balance_after_changes(&self, account: u128, changes: &BTreeMap<u128, i128>) -> i128 {
        let current = self.accounts.get(&account).map_or(0, |(account, _)| balance_from_owner_view(account));
        current.saturating_add(changes.get(&account).copied().unwrap_or(0))
    }

    /// Returns the balances before and after these changes.
    fn balance_effects(&self, changes: &BTreeMap<u128, i128>) -> Vec<ProposalEffect> {
        let effect = |(id, change): (&u128, &i128)| {
            let (account, _) = self.accounts.get(id)?;
            let before = balance_from_owner_view(account);
            Some(ProposalEffect {
                subject: account_label(*id),
                value_before: format_amount(account.ledger, before),
                value_after: format_amount(account.ledger, before.saturating_add(*change)),
            })
        };
        changes.iter().filter_map(effect).collect()
    }

    /// Returns the changes that a command would make to the current state.
    pub(super) fn command_effects(&self, content: &CommandContent<'_>) -> Vec<ProposalEffect> {
        match content {
            CommandContent::PackedRecords(kind::SET_LIMITS, bytes) => {
                let changes = iter_packed_records::<LimitChange>(bytes);
                changes.filter_map(|change| self.limit_change_effect(&change)).collect()
            }
            CommandContent::PackedRecords(
                kind::CREATE_TRANSFERS | kind::CREATE_TRANSFERS_WITH_BALANCES,
                bytes,
            ) => self.payment_effects(bytes),
            CommandContent::LoanEvents(orders) => {
                orders.iter().flat_map(|operation| self.loan_effects(operation)).collect()
            }
            CommandContent::AgreementOperations(orders) => {
                orders.iter().flat_map(|operation| self.agreement_effects(operation)).collect()
            }
            CommandContent::PackedRecords(kind::CREATE_ACCOUNTS, bytes) => {
                let opened = iter_packed_records::<Account>(bytes);
                opened.map(|account| account_opening_effect(&account, 0)).collect()
            }
            CommandContent::PackedRecords(kind::OPEN_ACCOUNTS, bytes) => self.account_opening_effects(bytes),
            CommandContent::PackedRecords(..)
            | CommandContent::LoanProduct(_)
            | CommandContent::DepositProduct(_)
            | CommandContent::DirectoryChange(_) => Vec::new(),
        }
    }

    /// Returns the effects of opening accounts, including those on the contra accounts that fund them.
    fn account_opening_effects(&self, bytes: &[u8]) -> Vec<ProposalEffect> {
        let (mut effects, mut changes) = (Vec::new(), BTreeMap::new());
        for new in iter_packed_records::<AccountOpening>(bytes) {
            effects.push(account_opening_effect(&new.account, new.limit.get()));
            let amount = |amount: fen_book::Amount| i128::try_from(amount.get()).unwrap_or(i128::MAX);
            let change = amount(new.opening_debit).saturating_sub(amount(new.opening_credit));
            let sum = changes.entry(new.contra_account_id.get()).or_insert(0_i128);
            *sum = sum.saturating_add(change);
        }
        effects.extend(self.balance_effects(&changes));
        effects
    }

    fn limit_change_effect(&self, change: &LimitChange) -> Option<ProposalEffect> {
        let (account, limit) = self.accounts.get(&change.account_id.get())?;
        let format_limit =
            |limit| format!("{} {}", unsigned_money(account.ledger, limit), currency(account.ledger));
        Some(ProposalEffect {
            subject: format!("overdraft of {}", account_label(change.account_id.get())),
            value_before: format_limit(*limit),
            value_after: format_limit(change.limit.get()),
        })
    }

    fn loan_effects(&self, operation: &LoanOperation) -> Vec<ProposalEffect> {
        let (loan, account) = (self.loans.get(&operation.loan_id), self.loan_operation_account(operation));
        let amount = classify_loan_event(&operation.act).2;
        if amount == ALL_AMOUNTS_DUE {
            return Vec::new();
        }
        let amount = i128::try_from(amount.get()).unwrap_or(i128::MAX);
        let ledger = self.ledger_of_account(account);
        let owed = loan.map(owed_today);
        if let Some(payment) = operation.act.operation().spec().payment {
            let change =
                if payment == LoanPaymentDirection::Collected { amount.saturating_neg() } else { amount };
            let mut effects = self.balance_effects(&[(account, change)].into());
            let settled = owed.filter(|_| matches!(operation.act, LoanAction::Settle { .. }));
            effects.extend(settled.map(|owed| ProposalEffect {
                subject: format!("amount waived on loan {}", operation.loan_id),
                value_before: format_amount(ledger, 0),
                value_after: format_amount(ledger, owed.saturating_sub(amount)),
            }));
            return effects;
        }
        #[allow(clippy::wildcard_enum_match_arm, reason = "the other events change no amount")]
        match &operation.act {
            LoanAction::Charge { .. } | LoanAction::Waive { .. } | LoanAction::WaiveDebt { .. } => {
                let Some(owed) = owed else { return Vec::new() };
                let change = if matches!(operation.act, LoanAction::Charge { .. }) {
                    amount
                } else {
                    amount.saturating_neg()
                };
                let (subject, after) =
                    (format!("amount owed on loan {}", operation.loan_id), owed.saturating_add(change));
                vec![ProposalEffect {
                    subject,
                    value_before: format_amount(ledger, owed),
                    value_after: format_amount(ledger, after),
                }]
            }
            LoanAction::OpenLine(_) => {
                let (subject, zero) =
                    (format!("credit line of {}", account_label(account)), format_amount(ledger, 0));
                vec![ProposalEffect {
                    subject,
                    value_before: zero,
                    value_after: format_amount(ledger, amount),
                }]
            }
            LoanAction::WriteOff
            | LoanAction::ChargeOff
            | LoanAction::Sell { .. }
            | LoanAction::SellAt { .. } => {
                let Some(owed) = owed else { return Vec::new() };
                let (subject, zero) =
                    (format!("amount owed on loan {}", operation.loan_id), format_amount(ledger, 0));
                vec![ProposalEffect { subject, value_before: format_amount(ledger, owed), value_after: zero }]
            }
            LoanAction::Reverse { event_id, .. } => {
                let subject = format!("event {event_id} of loan {}", operation.loan_id);
                vec![ProposalEffect {
                    subject,
                    value_before: "booked".to_owned(),
                    value_after: "reversed".to_owned(),
                }]
            }
            LoanAction::Reschedule(change) => vec![ProposalEffect {
                subject: format!("schedule of loan {}", operation.loan_id),
                value_before: "as agreed".to_owned(),
                value_after: describe_reschedule(change),
            }],
            _ => Vec::new(),
        }
    }
}

impl Gateway {
    /// Looks up the objects that commands affect, with the caller's permissions. Anything unavailable is
    /// omitted.
    pub(super) async fn look_up_affected_objects(
        &self,
        subjects: &[AffectedObjects],
        call: &CallContext,
    ) -> VisibleAccountsAndLoans {
        let all = |ids: fn(&AffectedObjects) -> &BTreeSet<u128>| -> BTreeSet<u128> {
            subjects.iter().flat_map(|subjects| ids(subjects).iter().copied()).collect()
        };
        let loans =
            self.look_up_visible_loans(&all(|subjects| &subjects.loans), call).await.unwrap_or_default();
        let reservation_ids = all(|subjects| &subjects.reservations);
        let found = if reservation_ids.is_empty() {
            Vec::new()
        } else {
            let request = super::execute::to_wire_ids(reservation_ids.iter().copied());
            Box::pin(self.lookup_transfers(request, call)).await.map(|found| found.found).unwrap_or_default()
        };
        let reservations: BTreeMap<u128, Transfer> = reservation_ids
            .into_iter()
            .zip(found)
            .filter_map(|(id, found)| Some((id, packed::decode_transfer(&found.transfer?).ok()?)))
            .collect();
        let mut account_ids = all(|subjects| &subjects.accounts);
        for reservation in reservations.values() {
            account_ids.extend([reservation.debit_account_id.get(), reservation.credit_account_id.get()]);
        }
        account_ids.extend(loans.values().filter_map(|loan| loan.account_id.parse::<u128>().ok()));
        let found = if account_ids.is_empty() {
            Vec::new()
        } else {
            let request = super::execute::to_wire_ids(account_ids.iter().copied());
            self.lookup_positions(&request, call).await.map(|found| found.found).unwrap_or_default()
        };
        let to_entry = |(id, position): (u128, wire::AccountWithPendingTransfers)| {
            Some((id, (position.account?, packed::u128_from_wire(position.limit))))
        };
        let accounts: BTreeMap<u128, _> = account_ids.into_iter().zip(found).filter_map(to_entry).collect();
        let mut agreement_accounts = all(|subjects| &subjects.agreement_accounts);
        agreement_accounts.retain(|account| accounts.contains_key(account));
        let rules = |ids: Vec<u128>| report_query::Rules(ids.into_iter().map(AccountId::new).collect());
        let spending_rules_and_holds =
            self.fetch_results_by_id(&agreement_accounts, rules, call).await.unwrap_or_default();
        let receivables = all(|subjects| &subjects.receivables);
        let receivables =
            self.fetch_results_by_id(&receivables, report_query::Receivables, call).await.unwrap_or_default();
        VisibleAccountsAndLoans { accounts, loans, spending_rules_and_holds, receivables, reservations }
    }

    /// Returns those of the loans that exist and that the caller may read.
    async fn look_up_visible_loans(
        &self,
        ids: &BTreeSet<u128>,
        call: &CallContext,
    ) -> Result<BTreeMap<u128, LoanResponse>, ServeError> {
        if ids.is_empty() {
            return Ok(BTreeMap::new());
        }
        let found = self.read_visible_loans(&super::execute::to_wire_ids(ids.iter().copied()), call).await?;
        Ok(found_by_id(ids, into_values::<report_query::Loans>(found)?))
    }

    /// Runs a report, whatever the caller's scope, and returns its results by id.
    async fn fetch_results_by_id<Q: TypedReportQuery>(
        &self,
        ids: &BTreeSet<u128>,
        query: impl FnOnce(Vec<u128>) -> Q,
        call: &CallContext,
    ) -> Result<BTreeMap<u128, Q::Output>, ServeError> {
        if ids.is_empty() {
            return Ok(BTreeMap::new());
        }
        Ok(found_by_id(ids, self.run_unfiltered_report(query(ids.iter().copied().collect()), call).await?))
    }

    /// Returns the changes that a proposal would make to the current state.
    pub(super) fn proposal_effects(
        &self,
        content: &CommandContent<'_>,
        state: &VisibleAccountsAndLoans,
    ) -> Vec<ProposalEffect> {
        match content {
            CommandContent::LoanProduct(product) => self.product_effects(product),
            CommandContent::DepositProduct(product) => {
                terms::deposit_product_effects(&self.node_context.shard_router.directory(), product)
            }
            CommandContent::PackedRecords(..)
            | CommandContent::LoanEvents(_)
            | CommandContent::AgreementOperations(_)
            | CommandContent::DirectoryChange(_) => state.command_effects(content),
        }
    }

    /// Describes a command for the approver and for the audit stream, in major units and with before and
    /// after values.
    pub(super) async fn describe_command(&self, content: &CommandContent<'_>, call: &CallContext) -> String {
        let needs_lookup = match content {
            CommandContent::PackedRecords(kind::SET_LIMITS, _) | CommandContent::LoanEvents(_) => true,
            CommandContent::AgreementOperations(orders) => {
                orders.iter().any(|order| matches!(order.act, AgreementAction::SetCustomer(_)))
            }
            CommandContent::PackedRecords(..)
            | CommandContent::LoanProduct(_)
            | CommandContent::DepositProduct(_)
            | CommandContent::DirectoryChange(_) => false,
        };
        if !needs_lookup || content.event_count() > DESCRIBED_EVENTS_MAX {
            return content.describe();
        }
        let state = self.look_up_affected_objects(&[AffectedObjects::from_command(content)], call).await;
        let descriptions: Vec<String> = match content {
            CommandContent::PackedRecords(_limits, bytes) => {
                let change = |change: LimitChange| {
                    let ProposalEffect { subject, value_before, value_after } =
                        state.limit_change_effect(&change)?;
                    Some(format!("{subject} from {value_before} to {value_after}"))
                };
                iter_packed_records::<LimitChange>(bytes).filter_map(change).collect()
            }
            CommandContent::LoanEvents(orders) => {
                orders.iter().map(|order| state.describe_loan_operation(order)).collect()
            }
            CommandContent::AgreementOperations(orders) => {
                let mut descriptions = Vec::new();
                for order in *orders {
                    let AgreementAction::SetCustomer(record) = &order.act else { return content.describe() };
                    descriptions.push(self.describe_customer_change(order.account_id, record, call).await);
                }
                descriptions
            }
            CommandContent::LoanProduct(_)
            | CommandContent::DepositProduct(_)
            | CommandContent::DirectoryChange(_) => Vec::new(),
        };
        if descriptions.is_empty() { content.describe() } else { descriptions.join("; ") }
    }

    /// Describes a command that awaits approval, including the amounts and accounts that it leaves to the ledger.
    pub(super) async fn describe_proposal(&self, content: &CommandContent<'_>, call: &CallContext) -> String {
        let mut parts = vec![Box::pin(self.describe_command(content, call)).await];
        let (subjects, directory) =
            (AffectedObjects::from_command(content), self.node_context.shard_router.directory());
        let mut facts = GatewayAuthorisationFacts::from_directory(&directory);
        if matches!(
            content,
            CommandContent::LoanEvents(_) | CommandContent::PackedRecords(kind::END_CHAINS, _)
        ) {
            // If a shard is unavailable, the description is shorter.
            drop(Box::pin(self.look_up_authorisation_facts(content, &mut facts, call)).await);
        }
        let mut details = Vec::new();
        if let CommandContent::LoanEvents(orders) = content {
            for order in orders
                .iter()
                .filter(|order| order.act.amount().is_none_or(|amount| amount == ALL_AMOUNTS_DUE))
            {
                let (amount, (ledger, _)) =
                    (facts.amount_moved_by(order), facts.loan_ledger_and_product(order, 0));
                if !amount.is_zero() {
                    let name = classify_loan_event(&order.act).0.name();
                    details.push(format!(
                        "{name} concerns {}",
                        payments::format_unsigned_amount(ledger, amount)
                    ));
                }
            }
        }
        if !subjects.reservations.is_empty() {
            let state = Box::pin(self.look_up_affected_objects(&[subjects], call)).await;
            for reservation in state.reservations.values() {
                details.push(payments::describe_reservation(
                    reservation,
                    &facts.linked_reservation_totals(reservation.id),
                ));
            }
        }
        parts.extend(details.into_iter().take(DESCRIBED_EVENTS_MAX));
        parts.join("; ")
    }

    /// Describes the changes to a customer's state and limits.
    async fn describe_customer_change(
        &self,
        account: AccountId,
        record: &CustomerRecord,
        call: &CallContext,
    ) -> String {
        let current = self.run_unfiltered_report(report_query::Rules(vec![account]), call).await;
        let before = current.ok().and_then(|mut found| found.pop()??.customer);
        let (before, ledger) = (before.as_ref(), record.ledger.get());
        let format_limit = |amount: Option<u128>| {
            amount.map_or("none".to_owned(), |amount| {
                format!("{} {}", unsigned_money(ledger, amount), currency(ledger))
            })
        };
        let old_limits =
            before.map(|old: &CustomerResponse| [old.day_max, old.year_max, old.balance_max, old.owed_max]);
        let new_limits = [
            ("daily limit", record.day_max),
            ("yearly limit", record.year_max),
            ("maximum balance", record.balance_max),
            ("maximum debt", record.owed_max),
        ];
        let mut changes: Vec<(&str, String, String)> = vec![(
            "state",
            before.map_or("active", |old| &old.state).to_owned(),
            record.state.name().to_owned(),
        )];
        changes.extend(new_limits.into_iter().zip(old_limits.unwrap_or_default()).map(
            |((label, new), old)| {
                (label, format_limit(old.map(|old| old.0)), format_limit(new.map(fen_book::Amount::get)))
            },
        ));
        changes.retain(|(_, before, after)| before != after);
        let descriptions: Vec<String> = changes
            .into_iter()
            .map(|(subject, before, after)| format!("{subject} from {before} to {after}"))
            .collect();
        let descriptions =
            if descriptions.is_empty() { "no limit changes".to_owned() } else { descriptions.join(", ") };
        format!("customer of account {account}: {descriptions}")
    }
}

impl VisibleAccountsAndLoans {
    fn describe_loan_operation(&self, event: &LoanOperation) -> String {
        let (operation, _, amount) = classify_loan_event(&event.act);
        let account = self.loan_operation_account(event);
        let name = operation.name().replace('_', " ");
        let ledger = self.ledger_of_account(account);
        let amount_text = if amount.is_zero() || amount == ALL_AMOUNTS_DUE {
            String::new()
        } else if ledger == 0 {
            format!(" of {amount} in minor units")
        } else {
            format!(" of {} {}", unsigned_money(ledger, amount.get()), currency(ledger))
        };
        let owed = self.loans.get(&event.loan_id).map(owed_today);
        let is_disposal = matches!(
            event.act,
            LoanAction::WriteOff
                | LoanAction::ChargeOff
                | LoanAction::Sell { .. }
                | LoanAction::SellAt { .. }
                | LoanAction::Settle { .. }
        );
        let owed = owed
            .filter(|_| is_disposal)
            .map(|owed| format!(", of which {} is owed", format_amount(ledger, owed)));
        let account_text = if account == 0 { String::new() } else { format!(", {}", account_label(account)) };
        format!("{name}{amount_text}, loan {}{}{account_text}", event.loan_id, owed.unwrap_or_default())
    }
}
