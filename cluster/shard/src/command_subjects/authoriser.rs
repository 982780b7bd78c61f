//! Checks each event of a command against a principal's permissions, scopes and limits.

mod legacy;

use super::agreements::{
    agreement_operation, existing_loan_of_agreement, future_transfer_operation_and_payee,
    ledger_of_agreement, loan_if_receivable_unpaid, moves_money_to_other_customer, product_of_agreement,
};
use super::facts::{AuthorisationFacts, BankAccount};
use super::moved::{
    POST_OR_VOID, SameCommandReservations, amount_of_loan_event, amounts_moved_by_chain_end, opening_balance,
};
use super::moved_sums::MovedAmountTotals;
use super::{
    classify_loan_event, held_funds, iter_packed_records, named_accounts, operation_for_record_kind,
    operation_for_records,
};
use fen_access::check::{
    ANY_LEDGER, ANY_PRODUCT, ApprovalRole, EffectivePermissions, EventAttributes, PermissionTable,
    combine_authorization_results,
};
use fen_access::day_sums::DailyTotalKind;
use fen_access::{AccessDenial, Operation, Permission, Principal};
use fen_book::agreement::command::{AgreementAction, AgreementOperation};
use fen_book::command::kind;
use fen_book::loan::order::LoanOperation;
use fen_book::loan::product::Product;
use fen_book::mark::payments_account;
use fen_book::voucher::is_general_ledger_account;
use fen_book::{
    Account, AccountFlags, AccountId, AccountOpening, Amount, Behaviour, ChainEnd, LimitChange,
    ProductNumber, Transfer, TransferFlags,
};
use zerocopy::IntoBytes as _;

/// Authorises commands for one principal, using the grants at a log position or a gateway's current copy.
#[derive(Clone, Copy)]
pub struct CommandAuthoriser<'a> {
    /// The grants and rules in force.
    pub permissions: &'a PermissionTable,
    /// The caller, if identified.
    pub principal: Option<&'a Principal>,
    /// The caller's part in maker-checker approval.
    pub approval_role: ApprovalRole,
    /// What is known about the accounts, loans and reservations that the command names.
    pub authorisation_facts: &'a dyn AuthorisationFacts,
    /// The behaviour version that selects the rules.
    pub behaviour_version: Behaviour,
}

impl<'a> CommandAuthoriser<'a> {
    fn authorise(
        &self,
        operation: Operation,
        events: impl Iterator<Item = EventAttributes>,
    ) -> Result<(), AccessDenial> {
        self.permissions.authorize(self.principal, self.approval_role, operation, events)
    }

    fn new_moved_amount_totals(&self, kind: DailyTotalKind) -> MovedAmountTotals<'a> {
        let has_daily_limit = |principal: &&Principal| {
            self.permissions.get(principal).is_some_and(EffectivePermissions::has_daily_limit)
        };
        let principal = self.principal.filter(has_daily_limit);
        MovedAmountTotals::new(self.authorisation_facts, principal, kind)
    }

    /// Checks that a teller's operation uses none of the bank's accounts except cash. The accounts are read only for a teller.
    fn authorise_bank_accounts(
        &self,
        operation: Operation,
        mut accounts: impl Iterator<Item = BankAccount>,
    ) -> Result<(), AccessDenial> {
        let Some(principal) = self.principal.filter(|_| self.behaviour_version.separates_duties()) else {
            return Ok(());
        };
        let teller =
            self.permissions.get(principal).filter(|held| held.is_limited_to_cash(operation.permission()));
        let other =
            teller.and_then(|teller| accounts.find(|account| !teller.cash_codes().contains(&account.code)));
        other.map_or(Ok(()), |BankAccount { id, code }| {
            let subject = format!("account {id}, which is the bank's own and not cash (code {code})");
            Err(AccessDenial::OutOfScope { principal: principal.clone(), operation, subject })
        })
    }

    /// Like [`Self::authorise_bank_accounts`], for existing accounts.
    fn authorise_accounts(
        &self,
        operation: Operation,
        ids: impl Iterator<Item = AccountId>,
    ) -> Result<(), AccessDenial> {
        self.authorise_bank_accounts(
            operation,
            ids.filter_map(|id| self.authorisation_facts.bank_account(id)),
        )
    }

    /// Checks that the principal may submit all these records. Records of an unrecognised kind are treated as
    /// transfers.
    pub fn authorise_records(&self, record_kind: u16, bytes: &[u8]) -> Result<(), AccessDenial> {
        if !self.behaviour_version.authorises_all_money_movements() {
            return self.authorise_records_before_v5(record_kind, bytes);
        }
        let operation = if self.behaviour_version.separates_duties() {
            operation_for_records(record_kind, bytes)
        } else {
            operation_for_record_kind(record_kind)
        };
        match record_kind {
            kind::CREATE_ACCOUNTS => {
                let in_ledger = |account: Account| EventAttributes {
                    ledger: account.ledger.get(),
                    ..EventAttributes::default()
                };
                // The first payment that needs the payments account opens it.
                let ledger = iter_packed_records::<Account>(bytes).next().map(|account| account.ledger);
                if let Some(account) = ledger.map(payments_account).filter(|one| one.as_bytes() == bytes)
                    && self.behaviour_version.protects_payments_with_legs()
                {
                    return self.authorise(Operation::CreateTransfers, std::iter::once(in_ledger(account)));
                }
                let decision =
                    self.authorise(operation, iter_packed_records::<Account>(bytes).map(in_ledger));
                // A second accountant approves the general ledger's accounts, in place of a loan officer.
                let is_general_ledger = |account: Account| is_general_ledger_account(account.id);
                if operation == Operation::PostVoucher && iter_packed_records(bytes).all(is_general_ledger) {
                    return decision;
                }
                let opened = iter_packed_records(bytes).filter_map(|account| BankAccount::of(&account));
                let own = self.authorise_bank_accounts(operation, opened);
                let unlimited = iter_packed_records::<Account>(bytes)
                    .filter(|account| self.needs_limit_approval(account));
                let limits = self.authorise_limit_changes(unlimited.map(in_ledger));
                combine_authorization_results([decision, limits, own].into_iter())
            }
            kind::OPEN_ACCOUNTS => self.authorise_account_openings(bytes),
            kind::SET_LIMITS => {
                let touched = |change: LimitChange| EventAttributes {
                    ledger: self.authorisation_facts.ledger_of(change.account_id).get(),
                    amount: change.limit.get(),
                    ..EventAttributes::default()
                };
                self.authorise(operation, iter_packed_records::<LimitChange>(bytes).map(touched))
            }
            kind::END_CHAINS => {
                let payers =
                    |end: ChainEnd| self.authorisation_facts.reservation_payers(end.pending_id, true);
                self.authorise_accounts(operation, iter_packed_records(bytes).flat_map(payers))?;
                let mut sums = self.new_moved_amount_totals(DailyTotalKind::Paid);
                let mut touched = Vec::new();
                for end in iter_packed_records::<ChainEnd>(bytes) {
                    let members = amounts_moved_by_chain_end(&end, self.authorisation_facts);
                    let count = members.len();
                    for (index, member) in (1..).zip(members) {
                        touched.push(sums.add_transfer_amount(&member, index < count));
                    }
                }
                self.authorise(operation, touched.into_iter())
            }
            _transfers => self.authorise_transfers(operation, bytes),
        }
    }

    /// Returns whether opening an account counts as setting its limit, because it can be overdrawn without any.
    fn needs_limit_approval(&self, account: &Account) -> bool {
        let held = || self.permissions.get(self.principal?);
        !account.flags.contains(AccountFlags::DEBITS_MUST_NOT_EXCEED_CREDITS)
            && !held().is_some_and(|held| held.has_permission(Permission::OpenBankAccounts))
    }

    /// Checks that the principal may set these limits, if there are any.
    fn authorise_limit_changes(
        &self,
        limits: impl Iterator<Item = EventAttributes>,
    ) -> Result<(), AccessDenial> {
        let mut limits = limits.peekable();
        if limits.peek().is_none() { Ok(()) } else { self.authorise(Operation::SetLimits, limits) }
    }

    fn authorise_account_openings(&self, bytes: &[u8]) -> Result<(), AccessDenial> {
        let openings = || iter_packed_records::<AccountOpening>(bytes);
        let touched_by = |opening: &AccountOpening, amount: u128| EventAttributes {
            ledger: opening.account.ledger.get(),
            amount,
            ..EventAttributes::default()
        };
        self.authorise(Operation::CreateAccounts, openings().map(|opening| touched_by(&opening, 0)))?;
        let opened = openings().filter_map(|opening| BankAccount::of(&opening.account));
        self.authorise_bank_accounts(Operation::CreateAccounts, opened)?;
        if openings().any(|opening| opening.has_balance()) {
            // Of the accounts that are being opened, one that is the bank's own counts here too.
            let funded = || openings().filter(AccountOpening::has_balance);
            let opened = funded().filter_map(|opening| BankAccount::of(&opening.account));
            self.authorise_bank_accounts(Operation::CreateTransfers, opened)?;
            self.authorise_accounts(
                Operation::CreateTransfers,
                funded().map(|opening| opening.contra_account_id),
            )?;
            // An opening balance counts as a payment from its contra account.
            let mut sums = self.new_moved_amount_totals(DailyTotalKind::Paid);
            let paid = openings().map(|opening| {
                let is_linked = opening.account.flags.contains(AccountFlags::LINKED);
                sums.add_event_amount(opening.account.ledger.get(), opening_balance(&opening), is_linked)
            });
            self.authorise(Operation::CreateTransfers, paid)?;
        }
        let limited = openings()
            .filter(|opening| !opening.limit.is_zero() || self.needs_limit_approval(&opening.account));
        self.authorise_limit_changes(limited.map(|opening| touched_by(&opening, opening.limit.get())))
    }

    fn authorise_transfers(&self, operation: Operation, bytes: &[u8]) -> Result<(), AccessDenial> {
        let accounts = |event: Transfer| {
            let payers = event
                .flags
                .intersects(POST_OR_VOID)
                .then(|| self.authorisation_facts.reservation_payers(event.pending_id, false));
            named_accounts::of_transfer(&event).chain(payers.into_iter().flatten())
        };
        self.authorise_accounts(operation, iter_packed_records(bytes).flat_map(accounts))?;
        let (mut sums, mut earlier) =
            (self.new_moved_amount_totals(DailyTotalKind::Paid), SameCommandReservations::default());
        let touched = |event: Transfer| {
            let moved = earlier.track_moved_amount(&event, self.authorisation_facts);
            sums.add_transfer_amount(&moved, event.flags.contains(TransferFlags::LINKED))
        };
        let payments = self.authorise(operation, iter_packed_records::<Transfer>(bytes).map(touched));
        combine_authorization_results([self.require_approval_of_vouchers(bytes), payments].into_iter())?;
        self.check_held_funds(operation, || {
            held_funds::find_account_losing_held_funds(
                || iter_packed_records::<Transfer>(bytes),
                |account| self.authorisation_facts.funds_free_of_holds(account),
            )
        })
    }

    /// Requires approval if a reversal takes held funds. `account` finds the account that it takes them from.
    fn check_held_funds(
        &self,
        operation: Operation,
        account: impl FnOnce() -> Option<AccountId>,
    ) -> Result<(), AccessDenial> {
        if self.approval_role == ApprovalRole::Checker
            || self.permissions.acts_alone(self.principal)
            || !self.behaviour_version.requires_approval_to_reverse_held_funds()
        {
            return Ok(());
        }
        account().map_or(Ok(()), |account| {
            let reason = format!("the reversal takes funds that are held on account {account}");
            Err(AccessDenial::NeedsApproval { operation, reason })
        })
    }

    /// Requires approval of a correction, which can reach into closed periods. It depends on no state of a shard, so only
    /// gateways check it.
    pub fn require_approval_of_corrections(&self, events: &[LoanOperation]) -> Result<(), AccessDenial> {
        let is_alone =
            self.approval_role == ApprovalRole::Maker && !self.permissions.acts_alone(self.principal);
        let correction = events.iter().find(|event| is_alone && event.is_correction(self.behaviour_version));
        correction.map_or(Ok(()), |event| {
            let reason = "a correction always needs maker-checker approval".to_owned();
            Err(AccessDenial::NeedsApproval { operation: classify_loan_event(&event.act).0, reason })
        })
    }

    /// Checks that the principal may submit all these loan events.
    pub fn check_loan_events(&self, events: &[LoanOperation]) -> Result<(), AccessDenial> {
        if !self.behaviour_version.authorises_all_money_movements() {
            return self.check_loan_events_before_v5(events);
        }
        let (mut paid, mut lent) = (
            self.new_moved_amount_totals(DailyTotalKind::Paid),
            self.new_moved_amount_totals(DailyTotalKind::Lent),
        );
        combine_authorization_results(events.iter().map(|order| {
            let (operation, product_id, _) = classify_loan_event(&order.act);
            self.authorise_accounts(operation, order.act.accounts())?;
            if order.act.merchant().is_some() {
                // The borrower's money goes to somebody else, so the right to lend is not enough.
                self.authorise(Operation::CreateTransfers, std::iter::empty())?;
            }
            let sums = if DailyTotalKind::for_operation(operation) == DailyTotalKind::Lent {
                &mut lent
            } else {
                &mut paid
            };
            // Evaluated lazily, only if there is a scope to check.
            let touched = std::iter::once_with(|| {
                let (ledger, product) = self.authorisation_facts.loan_ledger_and_product(order, product_id);
                EventAttributes {
                    product: product.get(),
                    ..sums.add_event_amount(
                        ledger,
                        amount_of_loan_event(order, self.authorisation_facts).get(),
                        false,
                    )
                }
            });
            self.authorise(operation, touched)
        }))?;
        self.check_reversal_debits(
            events.iter().filter_map(|order| self.authorisation_facts.debit_of_payout_reversal(order)),
        )
    }

    /// Requires approval if the reversals of loan events take held funds with these debits.
    pub(crate) fn check_reversal_debits(
        &self,
        debits: impl Iterator<Item = (AccountId, Amount)>,
    ) -> Result<(), AccessDenial> {
        self.check_held_funds(Operation::Reverse, || {
            held_funds::first_account_short_of_funds(debits, |account| {
                self.authorisation_facts.funds_free_of_holds(account)
            })
        })
    }

    /// Checks the currency that each credit decision states, whose applicant need not have an account. It depends on no
    /// state of a shard, so only gateways check it.
    pub fn authorise_decision_currencies(&self, events: &[AgreementOperation]) -> Result<(), AccessDenial> {
        events.iter().try_for_each(|order| {
            let AgreementAction::Decide(decision) = &order.act else { return Ok(()) };
            let touched = EventAttributes { ledger: decision.ledger.get(), ..EventAttributes::default() };
            self.authorise(Operation::RecordDecision, std::iter::once(touched))
        })
    }

    /// Checks that the principal may submit all these account agreements.
    pub fn authorise_agreements(&self, events: &[AgreementOperation]) -> Result<(), AccessDenial> {
        if !self.behaviour_version.authorises_all_money_movements() {
            return self.authorise_agreements_before_v5(events);
        }
        let mut sums = (
            self.new_moved_amount_totals(DailyTotalKind::Paid),
            self.new_moved_amount_totals(DailyTotalKind::Lent),
        );
        combine_authorization_results(events.iter().map(|order| {
            let mut operation = agreement_operation(&order.act);
            if let AgreementAction::SetCustomer(record) = &order.act
                && self.authorisation_facts.relaxes_restrictions(order.account_id, record)
            {
                operation = Operation::LiftCustomer;
            }
            if let AgreementAction::SetRule(rule) = &order.act
                && self.behaviour_version.requires_approval_to_relax_rules()
                && self.authorisation_facts.relaxes_rule(order.account_id, rule)
            {
                operation = Operation::EndRule;
            }
            self.authorise_accounts(operation, named_accounts::of_agreement(order))?;
            if let Some((operation, _)) = future_transfer_operation_and_payee(&order.act) {
                self.authorise_accounts(operation, named_accounts::of_agreement(order))?;
            }
            let ledger = ledger_of_agreement(order, self.authorisation_facts);
            let sums = if DailyTotalKind::for_operation(operation) == DailyTotalKind::Lent {
                &mut sums.1
            } else {
                &mut sums.0
            };
            let touched = sums.add_event_amount(ledger, order.act.amount_towards_limits(), false);
            let product = product_of_agreement(&order.act)
                .or_else(|| {
                    Some(self.authorisation_facts.product_of_loan(existing_loan_of_agreement(&order.act)?))
                })
                .unwrap_or(ProductNumber::ZERO);
            let affects_any_loan = matches!(operation, Operation::Release | Operation::PutCollateral);
            let product = if affects_any_loan && self.behaviour_version.separates_duties() {
                ANY_PRODUCT
            } else {
                product.get()
            };
            let touched = EventAttributes { product, ..touched };
            self.authorise(operation, std::iter::once(touched))?;
            if operation == Operation::WithdrawConsent
                && self.behaviour_version.reserves_consents_for_all_ledgers()
            {
                self.authorise(
                    operation,
                    std::iter::once(EventAttributes { ledger: ANY_LEDGER, ..touched }),
                )?;
            }
            if let AgreementAction::SetCustomer(record) = &order.act {
                // A customer's status applies to all currencies, but each limit applies to one.
                let limits = self
                    .authorisation_facts
                    .currencies_of_changed_limits(order.account_id, record)
                    .into_iter();
                let limits = limits
                    .map(|ledger| EventAttributes { ledger: ledger.get(), ..EventAttributes::default() });
                self.authorise(operation, limits)?;
            }
            if let Some((operation, to)) = future_transfer_operation_and_payee(&order.act)
                && moves_money_to_other_customer(order.account_id, to)
            {
                let unbounded = EventAttributes {
                    ledger,
                    amount: u128::MAX,
                    daily_total: u128::MAX,
                    ..EventAttributes::default()
                };
                self.authorise(operation, std::iter::once(unbounded))?;
            }
            loan_if_receivable_unpaid(&order.act, ledger)
                .map_or(Ok(()), |touched| self.authorise(Operation::OpenLine, std::iter::once(touched)))
        }))
    }

    /// Checks that the principal may activate a product version.
    pub fn authorise_product_activation(&self, product: &Product) -> Result<(), AccessDenial> {
        let touched = EventAttributes {
            ledger: product.ledger.get(),
            product: product.id,
            ..EventAttributes::default()
        };
        self.authorise(Operation::PutProduct, std::iter::once(touched))
    }
}
