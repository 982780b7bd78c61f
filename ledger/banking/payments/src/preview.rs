//! Predicts which items the ledger would reject if a file were submitted now: unknown or closed accounts and
//! loans, currency mismatches, insufficient funds, and new loans on terms that their product does not allow.
//!
//! Items are looked up in batches and simulated in file order, so a later item can spend what an earlier one
//! credits. **Limits.** This is only a forecast: other payments happen concurrently, products have limits
//! across all their loans, and the balance available to a future-dated item is not yet known. Beyond
//! `CACHED_ACCOUNTS_MAX` accounts, the file's effect on earlier accounts is discarded.

use crate::check::LISTED_ERRORS_MAX;
use crate::item::{AMOUNT_DUE_SENTINEL, FileElement, ItemOperation, ItemSource, PaymentItem};
use crate::ledger::{LoanSummary, PaymentLedger};
use crate::outcome::ItemStatus;
use crate::reason::{ItemError, Reason};
use crate::rules::PaymentFileRules;
use crate::run::RunError;
use crate::values::{currency_code, format_id, format_money};
use fen_book::loan::control::{Role, control_account};
use fen_book::loan::money::Money;
use fen_book::loan::product::Product;
use fen_book::loan::status::LoanStatus;
use fen_book::{AccountFlags, AccountWithReservations, Amount, ProductNumber};
use fen_messages::{LocalizableMessage, message};
use fen_terms::Day;
use std::collections::hash_map::Entry;
use std::collections::{HashMap, HashSet};

/// Items per lookup batch.
const ITEMS_PER_LOOKUP_BATCH: usize = 1_024;

/// Maximum number of cached accounts.
const CACHED_ACCOUNTS_MAX: usize = 1 << 16;

/// The predicted rejections.
#[derive(Clone, Default, PartialEq, Eq, Debug)]
pub struct PredictedRejections {
    /// Number of rejected items.
    pub count: u64,
    /// A sample of them, with their 1-based positions and ids.
    pub examples: Vec<(u64, String, ItemError)>,
}

/// Checks a file's items against the ledger. Items that already failed validation are skipped.
///
/// # Errors
/// See [`RunError`].
pub fn preview_items(
    books: &dyn PaymentLedger,
    rules: &PaymentFileRules,
    source: &mut dyn ItemSource,
    today: Day,
) -> Result<PredictedRejections, RunError> {
    let mut preview = PreviewSimulator::new(rules.auto_open_accounts.is_some(), today);
    let (mut rejections, mut position, mut batch) = (PredictedRejections::default(), 0, Vec::new());
    loop {
        let element = source.next_element()?;
        let is_end = element.is_none();
        if let Some(FileElement::Item(item)) = element {
            position += 1;
            if item.error.is_none() {
                batch.push((position, item));
            }
        }
        if is_end || batch.len() >= ITEMS_PER_LOOKUP_BATCH {
            if !preview.look_up(books, &batch)? {
                return Ok(rejections);
            }
            for (position, item) in batch.drain(..) {
                if let Err(error) = preview.simulate_item(&item) {
                    rejections.count += 1;
                    if rejections.examples.len() < LISTED_ERRORS_MAX {
                        rejections.examples.push((position, item.end_to_end_id, error));
                    }
                }
            }
        }
        if is_end {
            return Ok(rejections);
        }
    }
}

/// Returns why the ledger would reject an item whatever the payer's funds, if it would.
pub(crate) fn check_parties(
    books: &dyn PaymentLedger,
    item: &PaymentItem,
) -> Result<Option<ItemError>, RunError> {
    // The funds for a future item are not checked.
    let mut preview = PreviewSimulator::new(false, Day::MIN);
    let items = [(1, PaymentItem { execution_date: Some(Day::MAX), ..item.clone() })];
    Ok(if preview.look_up(books, &items)? { preview.simulate_item(&items[0].1).err() } else { None })
}

/// An account's simulated state after the items so far.
#[derive(Clone, Copy)]
struct PreviewAccount {
    ledger: u32,
    flags: AccountFlags,
    /// The maximum that can be debited and credited. `None` means unlimited.
    debit_capacity: Option<u128>,
    credit_capacity: Option<u128>,
}

impl PreviewAccount {
    fn from_position(position: &AccountWithReservations) -> Self {
        let account = &position.account;
        let debits = account.debits_posted.get().saturating_add(account.debits_pending.get());
        let credits = account.credits_posted.get().saturating_add(account.credits_pending.get());
        let limit = position.limit.get();
        let has = |flag| account.flags.contains(flag);
        let debit_capacity = account.credits_posted.get().saturating_add(limit).saturating_sub(debits);
        let credit_capacity = account.debits_posted.get().saturating_add(limit).saturating_sub(credits);
        Self {
            ledger: account.ledger.get(),
            flags: account.flags,
            debit_capacity: has(AccountFlags::DEBITS_MUST_NOT_EXCEED_CREDITS).then_some(debit_capacity),
            credit_capacity: has(AccountFlags::CREDITS_MUST_NOT_EXCEED_DEBITS).then_some(credit_capacity),
        }
    }
}

struct PreviewSimulator {
    /// Whether missing credit accounts are opened automatically.
    opens_accounts: bool,
    today: Day,
    /// Accounts looked up so far. `None` if the account does not exist.
    accounts: HashMap<u128, Option<PreviewAccount>>,
    loans: HashMap<u128, Option<LoanSummary>>,
    /// Products of new loans. `None` if the ledger cannot provide the product.
    products: HashMap<u128, Option<Product>>,
    /// Loans disbursed by the file itself.
    disbursed_loan_ids: HashSet<u128>,
}

impl PreviewSimulator {
    fn new(opens_accounts: bool, today: Day) -> Self {
        let (accounts, loans, products) = (HashMap::new(), HashMap::new(), HashMap::new());
        Self { opens_accounts, today, accounts, loans, products, disbursed_loan_ids: HashSet::new() }
    }

    /// Fetches the accounts, loans and products that the items refer to. Returns whether the ledger supports
    /// the lookup.
    fn look_up(&mut self, books: &dyn PaymentLedger, items: &[(u64, PaymentItem)]) -> Result<bool, RunError> {
        self.loans.clear();
        let needs_existing_loan =
            |item: &PaymentItem| item.operation == ItemOperation::Repay || draws_on_existing_loan(item);
        let referenced =
            items.iter().filter(|(_, item)| needs_existing_loan(item)).map(|(_, item)| item.loan_id);
        let loans: Vec<u128> = referenced.collect::<HashSet<_>>().into_iter().collect();
        for chunk in loans.chunks(256) {
            self.loans.extend(chunk.iter().copied().zip(books.loans(chunk)?));
        }
        for (_, item) in items.iter().filter(|(_, item)| product_control_account_id(item) != 0) {
            if let Entry::Vacant(product) = self.products.entry(item.product_id) {
                product.insert(books.product(item.product_id)?);
            }
        }
        if self.accounts.len() > CACHED_ACCOUNTS_MAX {
            self.accounts.clear();
        }
        let loan_accounts = self.loans.values().flatten().map(|loan| loan.account);
        let referenced = items.iter().flat_map(|(_, item)| {
            [item.debit_account_id, item.credit_account_id, product_control_account_id(item)]
        });
        let missing_ids: HashSet<u128> = referenced
            .chain(loan_accounts)
            .filter(|id| *id != 0 && !self.accounts.contains_key(id))
            .collect();
        let missing_ids: Vec<u128> = missing_ids.into_iter().collect();
        let Some(found) = books.positions(&missing_ids)? else { return Ok(false) };
        let known = found.iter().map(|position| position.as_ref().map(PreviewAccount::from_position));
        self.accounts.extend(missing_ids.into_iter().zip(known));
        Ok(true)
    }

    /// Simulates an item, or returns the reason why the ledger would reject it.
    fn simulate_item(&mut self, item: &PaymentItem) -> Result<(), ItemError> {
        let amount = if item.amount == AMOUNT_DUE_SENTINEL { 0 } else { item.amount };
        match item.operation {
            ItemOperation::Transfer => {
                if item.debit_account_id == item.credit_account_id {
                    return Err(ItemError::new(
                        Reason::AccountIncorrect,
                        message!("error-both-accounts-are-same"),
                    ));
                }
                self.check_debit(item, item.debit_account_id, amount)?;
                self.check_credit(item, amount)?;
                self.apply_transfer(item, item.debit_account_id, amount);
            }
            ItemOperation::Disburse => {
                self.check_product_exists(item)?;
                self.check_loan_terms(item)?;
                self.check_credit(item, amount)?;
                self.apply_transfer(item, 0, amount);
                if self.disbursed_loan_ids.len() < CACHED_ACCOUNTS_MAX {
                    self.disbursed_loan_ids.insert(item.loan_id);
                }
            }
            ItemOperation::Repay => {
                let account = match self.loans.get(&item.loan_id) {
                    Some(Some(loan)) => {
                        if ["closed", "written_off", "sold", "cancelled"].contains(&loan.state.as_str()) {
                            let message = format!("loan {} is {}", format_id(item.loan_id), loan.state);
                            return Err(ItemError::new(Reason::AccountBlocked, message));
                        }
                        self.check_currency(item, loan.account)?;
                        if item.debit_account_id == 0 { loan.account } else { item.debit_account_id }
                    }
                    _ if self.disbursed_loan_ids.contains(&item.loan_id) => item.debit_account_id,
                    _ => {
                        let message = message!("error-loan-does-not-exist", loan = format_id(item.loan_id));
                        return Err(ItemError::new(Reason::LoanUnknown, message));
                    }
                };
                if account != 0 {
                    self.check_debit(item, account, amount)?;
                    self.apply_transfer(
                        &PaymentItem { credit_account_id: 0, ..item.clone() },
                        account,
                        amount,
                    );
                }
            }
        }
        Ok(())
    }

    /// Checks that the source of a disbursement exists: the product, or the loan for a further draw.
    fn check_product_exists(&self, item: &PaymentItem) -> Result<(), ItemError> {
        let exists = if draws_on_existing_loan(item) {
            matches!(self.loans.get(&item.loan_id), Some(Some(_)))
                || self.disbursed_loan_ids.contains(&item.loan_id)
        } else {
            matches!(self.accounts.get(&product_control_account_id(item)), Some(Some(_)))
        };
        if exists {
            return Ok(());
        }
        let message = if item.product_id == 0 {
            message!("error-neither-product-nor-existing-loan-is-specified")
        } else {
            message!("error-product-does-not-exist", product = format_id(item.product_id))
        };
        Err(ItemError::new(Reason::Forbidden, message))
    }

    /// Checks that the product allows a new loan's terms.
    fn check_loan_terms(&self, item: &PaymentItem) -> Result<(), ItemError> {
        let is_new =
            product_control_account_id(item) != 0 && !self.disbursed_loan_ids.contains(&item.loan_id);
        let Some(Some(product)) = self.products.get(&item.product_id).filter(|_| is_new) else {
            return Ok(());
        };
        let terms = item.loan_terms.as_deref().cloned().unwrap_or_default();
        let amount = Money::from_amount(Amount::new(item.amount)).unwrap_or(Money::new(i128::MAX));
        let rejection = if product.is_stopped {
            LoanStatus::ProductStopped
        } else if product.ledger.get() != item.ledger {
            LoanStatus::AccountHasDifferentLedger
        } else if product.amount.is_value_below(amount) {
            LoanStatus::AmountBelowProductMinimum
        } else if product.amount.is_value_above(amount) {
            LoanStatus::AmountAboveProductMaximum
        } else if let Err(rejection) = product.contract(&terms) {
            rejection
        } else {
            return Ok(());
        };
        let reason = ItemStatus::Loan(rejection.number()).reason().unwrap_or(Reason::Forbidden);
        let message = message!(
            "error-product-does-not-allow-it",
            product = format_id(item.product_id),
            rejection = rejection.name()
        );
        Err(ItemError::new(reason, message))
    }

    /// Checks that an account has sufficient funds.
    fn check_debit(&self, item: &PaymentItem, id: u128, amount: u128) -> Result<(), ItemError> {
        let account = self.validate_account(item, id, false)?;
        let is_today = item.execution_date.is_none_or(|on| on <= self.today);
        let available = account
            .and_then(|account| account.debit_capacity)
            .filter(|available| is_today && *available < amount);
        let Some(available) = available else { return Ok(()) };
        let message = message!(
            "error-account-has-available",
            account = format_id(id),
            available = format_money(available, item.ledger),
            currency = currency_code(item.ledger),
            required = format_money(amount, item.ledger)
        );
        Err(ItemError::new(Reason::FundsInsufficient, message))
    }

    /// Checks that the payee's account can be credited.
    fn check_credit(&self, item: &PaymentItem, amount: u128) -> Result<(), ItemError> {
        let account =
            self.validate_account(item, item.credit_account_id, self.opens_accounts || item.is_receipt())?;
        let headroom =
            account.and_then(|account| account.credit_capacity).filter(|headroom| *headroom < amount);
        if headroom.is_none() || item.execution_date.is_some_and(|on| on > self.today) {
            return Ok(());
        }
        let message = message!(
            "error-credit-would-exceed-limit-of-account",
            account = format_id(item.credit_account_id)
        );
        Err(ItemError::new(Reason::LimitExceeded, message))
    }

    /// Validates and returns one of the item's accounts. Returns `None` if the file opens it.
    fn validate_account(
        &self,
        item: &PaymentItem,
        id: u128,
        may_open: bool,
    ) -> Result<Option<PreviewAccount>, ItemError> {
        let reject = |reason, message: LocalizableMessage| Err(ItemError::new(reason, message));
        if id == 0 {
            return Err(ItemError::new(Reason::AccountIncorrect, message!("error-no-account-is-specified")));
        }
        let Some(Some(account)) = self.accounts.get(&id) else {
            return if may_open {
                Ok(None)
            } else {
                reject(
                    Reason::AccountIncorrect,
                    message!("error-account-does-not-exist", account = format_id(id)),
                )
            };
        };
        if account.flags.contains(AccountFlags::CLOSED) {
            return reject(
                Reason::AccountClosed,
                message!("error-account-is-closed", account = format_id(id)),
            );
        }
        self.check_currency(item, id)?;
        Ok(Some(*account))
    }

    fn check_currency(&self, item: &PaymentItem, id: u128) -> Result<(), ItemError> {
        let account = self.accounts.get(&id).copied().flatten();
        let Some(account) = account.filter(|account| account.ledger != item.ledger) else { return Ok(()) };
        let message = message!(
            "error-account-is-denominated-in",
            account = format_id(id),
            currency = currency_code(account.ledger)
        );
        Err(ItemError::new(Reason::CurrencyNotAllowed, message))
    }

    fn apply_transfer(&mut self, item: &PaymentItem, from: u128, amount: u128) {
        if item.execution_date.is_some_and(|on| on > self.today) {
            return;
        }
        let mut change = |id: u128, is_credit: bool| {
            let Some(account) = self.accounts.get_mut(&id) else { return };
            // An account opened by the file exists from now on, with no known limit.
            let state = account.get_or_insert(PreviewAccount {
                ledger: item.ledger,
                flags: AccountFlags::NONE,
                debit_capacity: None,
                credit_capacity: None,
            });
            let (grows, shrinks) = if is_credit {
                (&mut state.debit_capacity, &mut state.credit_capacity)
            } else {
                (&mut state.credit_capacity, &mut state.debit_capacity)
            };
            *grows = grows.map(|sum| sum.saturating_add(amount));
            *shrinks = shrinks.map(|sum| sum.saturating_sub(amount));
        };
        if from != 0 {
            change(from, false);
        }
        if item.credit_account_id != 0 {
            change(item.credit_account_id, true);
        }
    }
}

/// Returns whether an item draws on a loan that should already exist.
fn draws_on_existing_loan(item: &PaymentItem) -> bool {
    item.operation == ItemOperation::Disburse && item.product_id == 0 && item.loan_id != 0
}

/// Returns the id of the control account that a product has once it is registered, or zero if the item does
/// not disburse a new loan.
fn product_control_account_id(item: &PaymentItem) -> u128 {
    let is_new = item.operation == ItemOperation::Disburse && item.product_id != 0;
    if is_new { control_account(ProductNumber(item.product_id), Role::Principal).get() } else { 0 }
}
