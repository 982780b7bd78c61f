//! Determines what each event of a client command affects: the operation, currency, product and amount. A
//! gateway uses this to authorise incoming commands, and every replica to authorise those in its shard's log.
//!
//! **Invariant.** The matches have no wildcard, so a new kind of event does not compile until it is mapped to
//! an operation.
//!
//! Some details are determined by the ledger, such as the currency of a loan or the amount of a reversed
//! event, and only a shard can look them up ([`CommandFacts`]). The gateway lets such a command through, and
//! the decision is made when the shard applies its log.
//!
//! **Amounts that count towards limits.** All customer or bank money that a user moves: payments,
//! reservations, posts of reservations made by any user, opening balances, repayments, loans and reversals. A
//! rescheduled loan counts with the amount owed. A linked chain counts as one amount. Without
//! [`Behaviour::authorises_all_money_movements`], a shard's log applies fewer rules.

mod agreements;
mod held_funds;

pub(crate) use agreements::{agreement_operation, customer};

use agreements::{
    contingent_loan, deferred_transfer, leaves_customer, ledger_of_agreement, receivable_amount,
};
use fen_access::check::{
    ApprovalRole, Coverage, EffectivePermissions, EventAttributes, PermissionTable, combine_results,
};
use fen_access::day_sums::SumKind;
use fen_access::{Operation, Permission, Principal, Rejection};
use fen_book::agreement::command::{AgreementAction, AgreementOrder};
use fen_book::batches::{BatchFile, BatchOrder};
use fen_book::command::kind;
use fen_book::customer::CustomerRecord;
use fen_book::loan::order::{DUE, LoanAction, LoanOrder};
use fen_book::loan::product::{Product, ProductId};
use fen_book::purpose::rule::SpendingRule;
use fen_book::{
    Account, AccountFlags, AccountId, AccountOpening, Amount, Behaviour, ChainEnd, LedgerCode, LimitChange,
    Transfer, TransferFlags, TransferId,
};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use zerocopy::{FromBytes, Immutable, KnownLayout};

/// The flags that post or void a reservation.
const POST_OR_VOID: TransferFlags =
    TransferFlags::POST_PENDING_TRANSFER.with(TransferFlags::VOID_PENDING_TRANSFER);

/// A ledger code and a product id, each zero if unknown.
pub(crate) type LedgerAndProduct = (u32, ProductId);

/// Iterates over packed records of any alignment. A truncated record is ignored here and rejected by other
/// validation.
pub(crate) fn records<R: FromBytes + KnownLayout + Immutable>(bytes: &[u8]) -> impl Iterator<Item = R> {
    bytes.chunks_exact(size_of::<R>()).filter_map(|bytes| R::read_from_bytes(bytes).ok())
}

/// Details of a command's subjects that only the ledger knows. A gateway knows few of them.
pub(crate) trait CommandFacts {
    /// Returns the currency and product of a loan event, from the event itself or from its loan.
    fn loan_ledger_and_product(&self, order: &LoanOrder, product_id: ProductId) -> LedgerAndProduct;

    /// Returns the amount of a loan event whose amount the ledger determines.
    fn moved_by(&self, _order: &LoanOrder) -> Amount {
        Amount::ZERO
    }

    /// Returns the currency of an account.
    fn ledger_of(&self, _account: AccountId) -> LedgerCode {
        LedgerCode::default()
    }

    /// Returns the currency and amount of an open reservation.
    fn reservation(&self, _pending: TransferId) -> (LedgerCode, Amount) {
        (LedgerCode::default(), Amount::ZERO)
    }

    /// Returns the total per currency of all reservations created in the same chain as `pending`.
    fn reserved_with(&self, pending: TransferId) -> Vec<(LedgerCode, Amount)> {
        vec![self.reservation(pending)]
    }

    /// Returns the currencies of a customer's current and new limits, if the limits would change.
    fn limits_changed(&self, _account: AccountId, _record: &CustomerRecord) -> Vec<LedgerCode> {
        Vec::new()
    }

    /// Returns whether the record relaxes the customer's restrictions, other than through limits that a
    /// teller may set.
    fn relaxes_restrictions(&self, _account: AccountId, _record: &CustomerRecord) -> bool {
        false
    }

    /// Returns whether the rule allows a payment that the account's current spending rule forbids.
    fn relaxes_rule(&self, _account: AccountId, _rule: &SpendingRule) -> bool {
        false
    }

    /// Returns how much can be debited from an account without taking held funds, or `None` if it has no holds.
    fn unheld_funds(&self, _account: AccountId) -> Option<u128> {
        None
    }

    /// Returns the account and amount that a loan event debits by reversing a payment to the borrower.
    fn reversed_payout(&self, _order: &LoanOrder) -> Option<(AccountId, Amount)> {
        None
    }

    /// Returns the amount that a user has moved today.
    fn moved_today(&self, _principal: &Principal, _ledger: u32, _kind: SumKind) -> u128 {
        0
    }
}

/// The amount that one event moves: its currency, the daily total that it counts towards, and the amount.
pub(crate) type MovedAmount = (u32, SumKind, u128);

/// Returns whether an account can be overdrawn without limit.
fn has_no_limit(account: &Account) -> bool {
    !account.flags.contains(AccountFlags::DEBITS_MUST_NOT_EXCEED_CREDITS)
}

/// The amount that a transfer moves.
struct MovedByTransfer {
    ledger: LedgerCode,
    amount: u128,
    kind: SumKind,
    /// Whether the amount counts towards the daily total here. A post of a reservation that only its shard
    /// knows is counted by that shard.
    is_counted: bool,
    /// Whether the transfer posts a reservation of the same command, which was already authorised as the same
    /// payment.
    is_already_authorised: bool,
}

/// Reservations created by earlier events of the same command, which are not yet in any book.
#[derive(Default)]
struct EarlierReservations(BTreeMap<TransferId, (LedgerCode, Amount)>);

impl EarlierReservations {
    /// Returns the amount that the next transfer moves. A post moves its specified amount or the entire
    /// reservation; a void moves nothing.
    fn moved_by(&mut self, transfer: &Transfer, facts: &dyn CommandFacts) -> MovedByTransfer {
        if !transfer.flags.intersects(POST_OR_VOID) {
            let reserves = transfer.flags.contains(TransferFlags::PENDING);
            if reserves {
                self.0.insert(transfer.id, (transfer.ledger, transfer.amount));
            }
            return MovedByTransfer {
                ledger: transfer.ledger,
                amount: transfer.amount.get(),
                kind: if reserves { SumKind::Reserved } else { SumKind::Paid },
                is_counted: true,
                is_already_authorised: false,
            };
        }
        let stored = facts.reservation(transfer.pending_id);
        let earlier = self.0.get(&transfer.pending_id).filter(|_| stored.0 == LedgerCode::default());
        let (reserved_ledger, reserved) = earlier.copied().unwrap_or(stored);
        let posts = transfer.flags.contains(TransferFlags::POST_PENDING_TRANSFER);
        let amount = if transfer.amount.is_max() { reserved } else { transfer.amount };
        MovedByTransfer {
            ledger: if transfer.ledger == LedgerCode::default() { reserved_ledger } else { transfer.ledger },
            amount: if posts { amount.get() } else { 0 },
            kind: SumKind::Posted,
            is_counted: reserved_ledger != LedgerCode::default(),
            is_already_authorised: earlier.is_some(),
        }
    }
}

/// Returns the ids of the reservations that packed records post.
pub(crate) fn posted_by_records(record_kind: u16, bytes: &[u8]) -> BTreeSet<TransferId> {
    let posts = |flags: TransferFlags| flags.contains(TransferFlags::POST_PENDING_TRANSFER);
    match record_kind {
        kind::END_CHAINS => {
            let ends = records::<ChainEnd>(bytes).filter(|end| posts(end.flags));
            ends.map(|end| end.pending_id).collect()
        }
        kind::CREATE_TRANSFERS | kind::CREATE_TRANSFERS_WITH_BALANCES => {
            let ends = records::<Transfer>(bytes).filter(|transfer| posts(transfer.flags));
            ends.map(|end| end.pending_id).collect()
        }
        _posts_none => BTreeSet::new(),
    }
}

/// Returns a transfer's amount under the original rules, in which posting or voiding a reservation moves
/// nothing.
fn legacy_transfer_amount(transfer: &Transfer) -> u128 {
    if transfer.flags.intersects(POST_OR_VOID) { 0 } else { transfer.amount.get() }
}

/// Returns the amounts moved by posting or voiding a chain of reservations, per member.
fn moved_by_end(end: &ChainEnd, facts: &dyn CommandFacts) -> Vec<MovedByTransfer> {
    let posts = end.flags.contains(TransferFlags::POST_PENDING_TRANSFER);
    let moved = |(ledger, amount): (LedgerCode, Amount)| {
        let amount = if posts { amount.get() } else { 0 };
        MovedByTransfer {
            ledger,
            amount,
            kind: SumKind::Posted,
            is_counted: true,
            is_already_authorised: false,
        }
    };
    facts.reserved_with(end.pending_id).into_iter().map(moved).collect()
}

fn opening_balance(opening: &AccountOpening) -> u128 {
    opening.opening_debit.get().max(opening.opening_credit.get())
}

/// Returns the operation of a loan event, and the product and amount that it specifies.
pub(crate) fn classify_loan_event(event: &LoanAction) -> (Operation, ProductId, Amount) {
    (event.operation().into(), event.product().unwrap_or(0), Amount::new(event.limit_amount()))
}

/// Returns the operation for a kind of packed records.
pub(crate) fn records_operation(record_kind: u16) -> Operation {
    match record_kind {
        kind::CREATE_ACCOUNTS | kind::OPEN_ACCOUNTS => Operation::CreateAccounts,
        kind::SET_LIMITS => Operation::SetLimits,
        kind::END_CHAINS => Operation::EndReservations,
        _transfers => Operation::CreateTransfers,
    }
}

/// The initiator and submitter of standing instruction files.
const STANDING_INITIATOR: &str = "standing instructions";

/// Returns whether a file holds one day's standing instructions.
pub(crate) fn is_standing(file: &BatchFile) -> bool {
    file.initiator == STANDING_INITIATOR && file.submitted_by == STANDING_INITIATOR
}

/// Returns whether submitting the amount requires maker-checker approval, on its own or together with the
/// day's total.
pub(crate) fn needs_approval(
    powers: &EffectivePermissions,
    ledger: LedgerCode,
    amount: u128,
    day_total: u128,
) -> bool {
    let touched = EventAttributes {
        ledger: ledger.get(),
        amount,
        daily_total: day_total,
        ..EventAttributes::default()
    };
    matches!(
        powers.covers(Permission::SubmitFiles, &touched),
        Coverage::AboveLimit(_) | Coverage::AboveDailyLimit(_)
    )
}

/// Returns the operation for a command to the payment file registry.
pub(crate) fn file_operation(order: &BatchOrder) -> Operation {
    match order {
        BatchOrder::Enter(file) if is_standing(file) => Operation::EnterStanding,
        BatchOrder::Enter(_) => Operation::SubmitFile,
        BatchOrder::Release { .. } => Operation::ReleaseFile,
        BatchOrder::Cancel { .. } => Operation::CancelFile,
        BatchOrder::Report { .. } | BatchOrder::Decide { .. } => Operation::ReportFile,
        // After beginning a day, the same program registers that day's file.
        BatchOrder::Begin { .. } => Operation::EnterStanding,
        BatchOrder::Instruct(_) | BatchOrder::Withdraw { .. } => Operation::Instruct,
    }
}

/// Authorises commands for one principal, using the grants at a log position or a gateway's current copy.
#[derive(Clone, Copy)]
pub(crate) struct CommandAuthoriser<'a> {
    pub(crate) holders: &'a PermissionTable,
    pub(crate) principal: Option<&'a Principal>,
    pub(crate) approval: ApprovalRole,
    pub(crate) facts: &'a dyn CommandFacts,
    /// The behaviour version that selects the rules.
    pub(crate) behaviour: Behaviour,
}

/// Running totals of the amounts that events move.
struct MovedSums<'a> {
    facts: &'a dyn CommandFacts,
    /// The principal whose daily totals are checked against a limit.
    principal: Option<&'a Principal>,
    kind: SumKind,
    chain: Vec<(u32, u128)>,
    day: Vec<(u32, u128)>,
    /// The amounts that the principal has reserved today and not yet posted.
    reserved: Vec<(u32, u128)>,
}

/// Adds `amount` to a ledger's total and returns the new total.
fn add_to(sums: &mut Vec<(u32, u128)>, ledger: u32, amount: u128, initial: impl FnOnce() -> u128) -> u128 {
    if let Some((_, sum)) = sums.iter_mut().find(|(entry_ledger, _)| *entry_ledger == ledger) {
        *sum = sum.saturating_add(amount);
        return *sum;
    }
    let sum = initial().saturating_add(amount);
    sums.push((ledger, sum));
    sum
}

impl MovedSums<'_> {
    /// Adds the amount that a transfer moves.
    fn add_moved(&mut self, moved: &MovedByTransfer, is_linked: bool) -> EventAttributes {
        let (ledger, facts) = (moved.ledger.get(), self.facts);
        let amount = if moved.is_already_authorised { 0 } else { moved.amount };
        let Some(principal) = self.principal.filter(|_| moved.kind != SumKind::Paid && moved.amount > 0)
        else {
            return self.add(ledger, amount, is_linked);
        };
        let reserves = moved.kind == SumKind::Reserved;
        let newly_reserved = if reserves { moved.amount } else { 0 };
        let own_reserved = add_to(&mut self.reserved, ledger, newly_reserved, || {
            facts.moved_today(principal, ledger, SumKind::Reserved)
        });
        let own_posted = if reserves { 0 } else { own_reserved.min(moved.amount) };
        for (_, sum) in self.reserved.iter_mut().filter(|(entry_ledger, _)| *entry_ledger == ledger) {
            *sum -= own_posted;
        }
        let counted = if moved.is_counted { moved.amount - own_posted } else { 0 };
        self.add_counting(ledger, (amount, counted), is_linked)
    }

    fn add(&mut self, ledger: u32, amount: u128, is_linked: bool) -> EventAttributes {
        self.add_counting(ledger, (amount, amount), is_linked)
    }

    /// Adds `amount`, of which `counted` goes towards the daily total.
    fn add_counting(
        &mut self,
        ledger: u32,
        (amount, counted): (u128, u128),
        is_linked: bool,
    ) -> EventAttributes {
        let (facts, kind) = (self.facts, self.kind);
        let chain_total = if amount == 0 { 0 } else { add_to(&mut self.chain, ledger, amount, || 0) };
        let day_total = self.principal.filter(|_| counted > 0).map_or(0, |principal| {
            add_to(&mut self.day, ledger, counted, || facts.moved_today(principal, ledger, kind))
        });
        if !is_linked {
            self.chain.clear();
        }
        EventAttributes { ledger, product: 0, amount: chain_total, daily_total: day_total }
    }
}

impl<'a> CommandAuthoriser<'a> {
    fn uses_current_rules(&self) -> bool {
        self.behaviour.authorises_all_money_movements()
    }

    fn admit(
        &self,
        operation: Operation,
        events: impl Iterator<Item = EventAttributes>,
    ) -> Result<(), Rejection> {
        self.holders.authorize(self.principal, self.approval, operation, events)
    }

    fn sums(&self, kind: SumKind) -> MovedSums<'a> {
        let has_daily_limit = |principal: &&Principal| {
            self.holders.get(principal).is_some_and(EffectivePermissions::has_daily_limit)
        };
        let principal = self.principal.filter(has_daily_limit).filter(|_| self.uses_current_rules());
        MovedSums {
            facts: self.facts,
            principal,
            kind,
            chain: Vec::new(),
            day: Vec::new(),
            reserved: Vec::new(),
        }
    }

    /// Checks that the principal may submit all these records. Any other kind is treated as transfers.
    pub(crate) fn check_records(&self, record_kind: u16, bytes: &[u8]) -> Result<(), Rejection> {
        let operation = records_operation(record_kind);
        match record_kind {
            kind::CREATE_ACCOUNTS => {
                let in_ledger = |account: Account| EventAttributes {
                    ledger: account.ledger.get(),
                    ..EventAttributes::default()
                };
                self.admit(operation, records::<Account>(bytes).map(in_ledger))?;
                let unlimited = records::<Account>(bytes)
                    .filter(|account| self.uses_current_rules() && has_no_limit(account));
                self.check_limits(unlimited.map(in_ledger))
            }
            kind::OPEN_ACCOUNTS => self.check_openings(bytes),
            kind::SET_LIMITS => {
                let touched = |change: LimitChange| EventAttributes {
                    ledger: if self.uses_current_rules() {
                        self.facts.ledger_of(change.account_id).get()
                    } else {
                        0
                    },
                    amount: change.limit.get(),
                    ..EventAttributes::default()
                };
                self.admit(operation, records::<LimitChange>(bytes).map(touched))
            }
            kind::END_CHAINS => {
                let mut sums = self.sums(SumKind::Paid);
                let mut touched = Vec::new();
                for end in records::<ChainEnd>(bytes).filter(|_| self.uses_current_rules()) {
                    let members = moved_by_end(&end, self.facts);
                    let count = members.len();
                    for (index, member) in (1..).zip(members) {
                        touched.push(sums.add_moved(&member, index < count));
                    }
                }
                self.admit(operation, touched.into_iter())
            }
            _transfers => self.check_transfers(operation, bytes),
        }
    }

    /// Checks that the principal may set these limits, if there are any.
    fn check_limits(&self, limits: impl Iterator<Item = EventAttributes>) -> Result<(), Rejection> {
        let mut limits = limits.peekable();
        if limits.peek().is_none() { Ok(()) } else { self.admit(Operation::SetLimits, limits) }
    }

    fn check_openings(&self, bytes: &[u8]) -> Result<(), Rejection> {
        let openings = || records::<AccountOpening>(bytes);
        let touched_by = |opening: &AccountOpening, amount: u128| EventAttributes {
            ledger: opening.account.ledger.get(),
            amount,
            ..EventAttributes::default()
        };
        if !self.uses_current_rules() {
            let all = openings().map(|opening| touched_by(&opening, opening_balance(&opening)));
            self.admit(Operation::CreateAccounts, all)?;
            let limited = openings().filter(|opening| !opening.limit.is_zero());
            return self.check_limits(limited.map(|opening| touched_by(&opening, opening_balance(&opening))));
        }
        self.admit(Operation::CreateAccounts, openings().map(|opening| touched_by(&opening, 0)))?;
        if openings().any(|opening| opening.has_balance()) {
            // An opening balance counts as a payment from its contra account.
            let mut sums = self.sums(SumKind::Paid);
            let paid = openings().map(|opening| {
                let is_linked = opening.account.flags.contains(AccountFlags::LINKED);
                sums.add(opening.account.ledger.get(), opening_balance(&opening), is_linked)
            });
            self.admit(Operation::CreateTransfers, paid)?;
        }
        let limited = openings().filter(|opening| !opening.limit.is_zero() || has_no_limit(&opening.account));
        self.check_limits(limited.map(|opening| touched_by(&opening, opening.limit.get())))
    }

    fn check_transfers(&self, operation: Operation, bytes: &[u8]) -> Result<(), Rejection> {
        if !self.uses_current_rules() {
            let touched = |event: Transfer| EventAttributes {
                ledger: event.ledger.get(),
                amount: legacy_transfer_amount(&event),
                ..EventAttributes::default()
            };
            return self.admit(operation, records::<Transfer>(bytes).map(touched));
        }
        let (mut sums, mut earlier) = (self.sums(SumKind::Paid), EarlierReservations::default());
        let touched = |event: Transfer| {
            let moved = earlier.moved_by(&event, self.facts);
            sums.add_moved(&moved, event.flags.contains(TransferFlags::LINKED))
        };
        let payments = self.admit(operation, records::<Transfer>(bytes).map(touched));
        combine_results([self.check_vouchers(bytes), payments].into_iter())?;
        self.check_held_funds(operation, || {
            held_funds::taken_by_transfers(
                || records::<Transfer>(bytes),
                |account| self.facts.unheld_funds(account),
            )
        })
    }

    /// Checks that the principal may post the journal vouchers among these transfers, if there are any.
    fn check_vouchers(&self, bytes: &[u8]) -> Result<(), Rejection> {
        let in_ledger =
            |leg: Transfer| EventAttributes { ledger: leg.ledger.get(), ..EventAttributes::default() };
        let mut legs =
            records::<Transfer>(bytes).filter(fen_book::voucher::is_voucher).map(in_ledger).peekable();
        let has_vouchers = self.behaviour.requires_voucher_approval() && legs.peek().is_some();
        if has_vouchers { self.admit(Operation::PostVoucher, legs) } else { Ok(()) }
    }

    /// Requires approval if a reversal takes held funds. `account` finds the account that it takes them from.
    fn check_held_funds(
        &self,
        operation: Operation,
        account: impl FnOnce() -> Option<AccountId>,
    ) -> Result<(), Rejection> {
        if self.approval == ApprovalRole::Checker || !self.behaviour.requires_approval_to_reverse_held_funds()
        {
            return Ok(());
        }
        account().map_or(Ok(()), |account| {
            let reason = format!("the reversal takes funds that are held on account {account}");
            Err(Rejection::NeedsApproval { operation, reason })
        })
    }

    /// Checks that the principal may submit all these loan events.
    pub(crate) fn check_loan_events(&self, events: &[LoanOrder]) -> Result<(), Rejection> {
        if !self.uses_current_rules() {
            return self.check_loan_events_legacy(events);
        }
        let (mut paid, mut lent) = (self.sums(SumKind::Paid), self.sums(SumKind::Lent));
        combine_results(events.iter().map(|order| {
            let (operation, product_id, _) = classify_loan_event(&order.act);
            let sums = if SumKind::of(operation) == SumKind::Lent { &mut lent } else { &mut paid };
            // Evaluated lazily, only if there is a scope to check.
            let touched = std::iter::once_with(|| {
                let (ledger, product) = self.facts.loan_ledger_and_product(order, product_id);
                EventAttributes {
                    product,
                    ..sums.add(ledger, amount_of_order(order, self.facts).get(), false)
                }
            });
            self.admit(operation, touched)
        }))?;
        self.check_held_funds(Operation::Reverse, || {
            let debits = events.iter().filter_map(|order| self.facts.reversed_payout(order));
            held_funds::taken_by(debits, |account| self.facts.unheld_funds(account))
        })
    }

    /// Applies the original rules, in which repayments and reversals count as zero.
    fn check_loan_events_legacy(&self, events: &[LoanOrder]) -> Result<(), Rejection> {
        combine_results(events.iter().map(|order| {
            let (operation, product_id, amount) = classify_loan_event(&order.act);
            let counts = !matches!(
                operation,
                Operation::Repay | Operation::Prepay | Operation::Recover | Operation::Reverse
            );
            let amount = if counts { amount.get() } else { 0 };
            let touched = std::iter::once_with(|| self.facts.loan_ledger_and_product(order, product_id))
                .flat_map(|ledger_and_product| {
                    let (ledger, product) = ledger_and_product;
                    let by_name = if product_id == 0 { 0 } else { ledger };
                    let by_name = EventAttributes {
                        ledger: by_name,
                        product: product_id,
                        amount,
                        ..EventAttributes::default()
                    };
                    [by_name, EventAttributes { ledger, product, ..EventAttributes::default() }]
                });
            self.admit(operation, touched)
        }))
    }

    /// Checks that the principal may submit all these account agreements.
    pub(crate) fn check_agreements(&self, events: &[AgreementOrder]) -> Result<(), Rejection> {
        let mut sums = (self.sums(SumKind::Paid), self.sums(SumKind::Lent));
        combine_results(events.iter().map(|order| {
            let mut operation = agreement_operation(&order.act);
            if !self.uses_current_rules() {
                let amount = receivable_amount(&order.act).map(Amount::get);
                let amount = amount.map(|amount| EventAttributes { amount, ..EventAttributes::default() });
                self.admit(operation, amount.into_iter())?;
                return contingent_loan(&order.act, 0)
                    .map_or(Ok(()), |touched| self.admit(Operation::OpenLine, std::iter::once(touched)));
            }
            if let AgreementAction::SetCustomer(record) = &order.act
                && self.facts.relaxes_restrictions(order.account_id, record)
            {
                operation = Operation::LiftCustomer;
            }
            if let AgreementAction::SetRule(rule) = &order.act
                && self.behaviour.requires_approval_to_relax_rules()
                && self.facts.relaxes_rule(order.account_id, rule)
            {
                operation = Operation::EndRule;
            }
            let ledger = ledger_of_agreement(order, self.facts);
            let sums = if SumKind::of(operation) == SumKind::Lent { &mut sums.1 } else { &mut sums.0 };
            let touched = sums.add(ledger, order.act.limit_amount(), false);
            let product = agreements::product_of_agreement(&order.act)
                .unwrap_or_else(|| agreements::product_of_case(order, self.facts));
            let touched = EventAttributes { product, ..touched };
            self.admit(operation, std::iter::once(touched))?;
            if let AgreementAction::SetCustomer(record) = &order.act {
                // A customer's status applies to all currencies, but each limit applies to one.
                let limits = self.facts.limits_changed(order.account_id, record).into_iter();
                let limits = limits
                    .map(|ledger| EventAttributes { ledger: ledger.get(), ..EventAttributes::default() });
                self.admit(operation, limits)?;
            }
            if let Some((operation, to)) = deferred_transfer(&order.act)
                && leaves_customer(order.account_id, to)
            {
                let unbounded = EventAttributes {
                    ledger,
                    amount: u128::MAX,
                    daily_total: u128::MAX,
                    ..EventAttributes::default()
                };
                self.admit(operation, std::iter::once(unbounded))?;
            }
            contingent_loan(&order.act, ledger)
                .map_or(Ok(()), |touched| self.admit(Operation::OpenLine, std::iter::once(touched)))
        }))
    }

    /// Checks that the principal may activate a product version.
    pub(crate) fn check_product(&self, product: &Product) -> Result<(), Rejection> {
        let touched = EventAttributes {
            ledger: product.ledger.get(),
            product: product.id,
            ..EventAttributes::default()
        };
        self.admit(Operation::PutProduct, std::iter::once(touched))
    }
}

/// The details of a loan event that only the ledger knows, as a shard reports them to a gateway. Numbers that
/// can be large are encoded as strings.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub(crate) struct OrderDetails {
    /// Zero if this shard does not hold the loan.
    pub(crate) ledger: u32,
    pub(crate) product: String,
    pub(crate) amount: String,
}

/// The amounts held by an open reservation, each with its currency, as a shard reports them to a gateway.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub(crate) struct ReservationDetails {
    alone: (u32, String),
    /// The totals of all reservations created in the same chain.
    in_chain: Vec<(u32, String)>,
}

impl ReservationDetails {
    /// Looks up a reservation, or returns `None` if it is not open in this ledger.
    pub(crate) fn of(pending: TransferId, facts: &dyn CommandFacts) -> Option<Self> {
        let to_wire = |(ledger, amount): (LedgerCode, Amount)| (ledger.get(), amount.to_string());
        let alone =
            Some(facts.reservation(pending)).filter(|(ledger, _)| *ledger != LedgerCode::default())?;
        let in_chain = facts.reserved_with(pending).into_iter().map(to_wire).collect();
        Some(Self { alone: to_wire(alone), in_chain })
    }

    fn from_wire((ledger, amount): &(u32, String)) -> (LedgerCode, Amount) {
        (LedgerCode::new(*ledger), amount.parse().map_or(Amount::ZERO, Amount::new))
    }

    pub(crate) fn alone(&self) -> (LedgerCode, Amount) {
        Self::from_wire(&self.alone)
    }

    pub(crate) fn in_chain(&self) -> Vec<(LedgerCode, Amount)> {
        self.in_chain.iter().map(Self::from_wire).collect()
    }
}

/// Returns the amount of a loan event: the one that it specifies, or else the one that the ledger determines.
pub(crate) fn amount_of_order(order: &LoanOrder, facts: &dyn CommandFacts) -> Amount {
    match order.act.amount() {
        Some(amount) if amount != DUE => amount,
        Some(_) | None if order.act.event().is_some() || order.act.amount().is_some() => {
            facts.moved_by(order)
        }
        None if matches!(order.act, LoanAction::Reschedule(_)) => facts.moved_by(order),
        Some(_) | None => Amount::ZERO,
    }
}

/// Returns the amount that each packed record moves, in order. For chain posts and voids, see
/// [`moved_by_ends`].
pub(crate) fn moved_by_records(record_kind: u16, bytes: &[u8], facts: &dyn CommandFacts) -> Vec<MovedAmount> {
    match record_kind {
        kind::OPEN_ACCOUNTS => {
            let openings = records::<AccountOpening>(bytes);
            openings
                .map(|opening| (opening.account.ledger.get(), SumKind::Paid, opening_balance(&opening)))
                .collect()
        }
        kind::CREATE_ACCOUNTS | kind::SET_LIMITS | kind::END_CHAINS => Vec::new(),
        _transfers => {
            let mut earlier = EarlierReservations::default();
            let moved = |event: Transfer| {
                let MovedByTransfer { ledger, amount, kind, is_counted, .. } =
                    earlier.moved_by(&event, facts);
                (ledger.get(), kind, if is_counted { amount } else { 0 })
            };
            records::<Transfer>(bytes).map(moved).collect()
        }
    }
}

/// Returns the amounts that chain posts and voids move, each with its record index, because a chain can span
/// several currencies.
pub(crate) fn moved_by_ends(bytes: &[u8], facts: &dyn CommandFacts) -> Vec<(usize, MovedAmount)> {
    let ends = records::<ChainEnd>(bytes).enumerate();
    let moved = ends.flat_map(|(index, end)| {
        let members = moved_by_end(&end, facts).into_iter();
        members.map(move |moved| (index, (moved.ledger.get(), moved.kind, moved.amount)))
    });
    moved.collect()
}

/// Returns the amount that each loan event moves.
pub(crate) fn moved_by_orders(orders: &[LoanOrder], facts: &dyn CommandFacts) -> Vec<MovedAmount> {
    let moved = |order: &LoanOrder| {
        let (operation, product_id, _) = classify_loan_event(&order.act);
        let (ledger, _) = facts.loan_ledger_and_product(order, product_id);
        (ledger, SumKind::of(operation), amount_of_order(order, facts).get())
    };
    orders.iter().map(moved).collect()
}

/// Returns the amount that each account agreement moves.
pub(crate) fn moved_by_agreements(orders: &[AgreementOrder], facts: &dyn CommandFacts) -> Vec<MovedAmount> {
    let moved = |order: &AgreementOrder| {
        let kind = SumKind::of(agreement_operation(&order.act));
        (ledger_of_agreement(order, facts), kind, order.act.limit_amount())
    };
    orders.iter().map(moved).collect()
}
