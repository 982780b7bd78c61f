//! What the books would refuse of a file if it were submitted now: accounts and loans that are unknown or closed, currencies that
//! are not the account's, money that is not there, and new loans on terms that their product does not allow.
//!
//! Items are looked up in portions and played through in the file's order, so that what an earlier item brings a later one can
//! spend. **Limits.** It is a forecast: others pay meanwhile, products have limits over all their loans, and what an item for a later day
//! finds in its account is not known today. Beyond `ACCOUNTS_MAX` accounts, what the file did to earlier ones is forgotten.

use crate::books::{FoundLoan, PaymentBooks};
use crate::check::NAMED_MAX;
use crate::figure::{currency_code, money, print_id};
use crate::item::{Act, DUE, FilePiece, Item, ItemSource};
use crate::outcome::ItemStatus;
use crate::reason::{ItemFault, Reason};
use crate::rules::Rules;
use crate::run::RunFault;
use fen_book::loan::control::{Role, control_account};
use fen_book::loan::money::Money;
use fen_book::loan::product::Product;
use fen_book::loan::status::LoanStatus;
use fen_book::{AccountFlags, Amount, Position};
use fen_terms::Day;
use std::collections::hash_map::Entry;
use std::collections::{HashMap, HashSet};

/// Items that are looked up at once.
const PORTION: usize = 1_024;

/// Accounts that are kept in mind.
const ACCOUNTS_MAX: usize = 1 << 16;

/// What the books would refuse.
#[derive(Clone, Default, PartialEq, Eq, Debug)]
pub struct Refusals {
    /// How many items.
    pub count: u64,
    /// Some of them, with their places from one and their ids.
    pub named: Vec<(u64, String, ItemFault)>,
}

/// Looks up what the items of a file ask for. Items that are refused as they are written are passed over.
///
/// # Errors
/// See [`RunFault`].
pub fn preview(
    books: &dyn PaymentBooks,
    rules: &Rules,
    source: &mut dyn ItemSource,
    today: Day,
) -> Result<Refusals, RunFault> {
    let mut preview = Preview {
        opens: rules.open.is_some(),
        today,
        accounts: HashMap::new(),
        products: HashMap::new(),
        loans: HashMap::new(),
        disbursed: HashSet::new(),
    };
    let (mut refusals, mut position, mut portion) = (Refusals::default(), 0, Vec::new());
    loop {
        let piece = source.next_piece()?;
        let is_end = piece.is_none();
        if let Some(FilePiece::Item(item)) = piece {
            position += 1;
            if item.fault.is_none() {
                portion.push((position, item));
            }
        }
        if is_end || portion.len() >= PORTION {
            if !preview.look_up(books, &portion)? {
                return Ok(refusals);
            }
            for (position, item) in portion.drain(..) {
                if let Err(fault) = preview.play(&item) {
                    refusals.count += 1;
                    if refusals.named.len() < NAMED_MAX {
                        refusals.named.push((position, item.end_to_end_id, fault));
                    }
                }
            }
        }
        if is_end {
            return Ok(refusals);
        }
    }
}

/// An account as the file has left it so far.
#[derive(Clone, Copy)]
struct PreviewAccount {
    ledger: u32,
    flags: AccountFlags,
    /// What it can pay, and what it can take; `None` where nothing holds it back.
    pays: Option<u128>,
    takes: Option<u128>,
}

impl PreviewAccount {
    fn of(position: &Position) -> Self {
        let account = &position.account;
        let debits = account.debits_posted.get().saturating_add(account.debits_pending.get());
        let credits = account.credits_posted.get().saturating_add(account.credits_pending.get());
        let limit = position.limit.get();
        let has = |flag| account.flags.contains(flag);
        let pays = account.credits_posted.get().saturating_add(limit).saturating_sub(debits);
        let takes = account.debits_posted.get().saturating_add(limit).saturating_sub(credits);
        Self {
            ledger: account.ledger.get(),
            flags: account.flags,
            pays: has(AccountFlags::DEBITS_MUST_NOT_EXCEED_CREDITS).then_some(pays),
            takes: has(AccountFlags::CREDITS_MUST_NOT_EXCEED_DEBITS).then_some(takes),
        }
    }
}

struct Preview {
    /// Whether accounts that money comes to are opened.
    opens: bool,
    today: Day,
    /// Accounts that were looked up; `None` where there is none.
    accounts: HashMap<u128, Option<PreviewAccount>>,
    loans: HashMap<u128, Option<FoundLoan>>,
    /// Products of new loans; `None` where the books can't tell.
    products: HashMap<u128, Option<Product>>,
    /// Loans that the file itself pays out.
    disbursed: HashSet<u128>,
}

impl Preview {
    /// Asks the books for what some items name; says whether they can tell.
    fn look_up(&mut self, books: &dyn PaymentBooks, items: &[(u64, Item)]) -> Result<bool, RunFault> {
        self.loans.clear();
        let is_known = |item: &Item| item.act == Act::Repay || is_further_draw(item);
        let named = items.iter().filter(|(_, item)| is_known(item)).map(|(_, item)| item.loan_id);
        let loans: Vec<u128> = named.collect::<HashSet<_>>().into_iter().collect();
        for part in loans.chunks(256) {
            self.loans.extend(part.iter().copied().zip(books.loans(part)?));
        }
        for (_, item) in items.iter().filter(|(_, item)| product(item) != 0) {
            if let Entry::Vacant(product) = self.products.entry(item.product_id) {
                product.insert(books.product(item.product_id)?);
            }
        }
        if self.accounts.len() > ACCOUNTS_MAX {
            self.accounts.clear();
        }
        let of_loans = self.loans.values().flatten().map(|loan| loan.account);
        let named = items.iter().flat_map(|(_, item)| [item.debit, item.credit, product(item)]);
        let wanted: HashSet<u128> =
            named.chain(of_loans).filter(|id| *id != 0 && !self.accounts.contains_key(id)).collect();
        let wanted: Vec<u128> = wanted.into_iter().collect();
        let Some(found) = books.positions(&wanted)? else { return Ok(false) };
        let known = found.iter().map(|position| position.as_ref().map(PreviewAccount::of));
        self.accounts.extend(wanted.into_iter().zip(known));
        Ok(true)
    }

    /// Does what an item asks for on paper, or says why the books would not.
    fn play(&mut self, item: &Item) -> Result<(), ItemFault> {
        let amount = if item.amount == DUE { 0 } else { item.amount };
        match item.act {
            Act::Transfer => {
                if item.debit == item.credit {
                    return Err(ItemFault::new(Reason::AccountIncorrect, "both accounts are the same"));
                }
                self.pays(item, item.debit, amount)?;
                self.takes(item, amount)?;
                self.move_money(item, item.debit, amount);
            }
            Act::Disburse => {
                self.has_product(item)?;
                self.suits_product(item)?;
                self.takes(item, amount)?;
                self.move_money(item, 0, amount);
                if self.disbursed.len() < ACCOUNTS_MAX {
                    self.disbursed.insert(item.loan_id);
                }
            }
            Act::Repay => {
                let account = match self.loans.get(&item.loan_id) {
                    Some(Some(loan)) => {
                        if ["closed", "written_off", "sold", "cancelled"].contains(&loan.state.as_str()) {
                            let what = format!("loan {} is {}", print_id(item.loan_id), loan.state);
                            return Err(ItemFault::new(Reason::AccountBlocked, what));
                        }
                        if item.debit == 0 { loan.account } else { item.debit }
                    }
                    _ if self.disbursed.contains(&item.loan_id) => item.debit,
                    _ => {
                        let what = format!("there is no loan {}", print_id(item.loan_id));
                        return Err(ItemFault::new(Reason::LoanUnknown, what));
                    }
                };
                if account != 0 {
                    self.pays(item, account, amount)?;
                    self.move_money(&Item { credit: 0, ..item.clone() }, account, amount);
                }
            }
        }
        Ok(())
    }

    /// Whether there is what a loan is paid out of: its product, or for a further draw the loan.
    fn has_product(&self, item: &Item) -> Result<(), ItemFault> {
        let is_there = if is_further_draw(item) {
            matches!(self.loans.get(&item.loan_id), Some(Some(_))) || self.disbursed.contains(&item.loan_id)
        } else {
            matches!(self.accounts.get(&product(item)), Some(Some(_)))
        };
        if is_there {
            return Ok(());
        }
        let what = if item.product_id == 0 {
            "no product is named, and no loan that there is".to_owned()
        } else {
            format!("there is no product {}", print_id(item.product_id))
        };
        Err(ItemFault::new(Reason::Forbidden, what))
    }

    /// Whether a new loan's terms are such as its product allows.
    fn suits_product(&self, item: &Item) -> Result<(), ItemFault> {
        let is_new = product(item) != 0 && !self.disbursed.contains(&item.loan_id);
        let Some(Some(product)) = self.products.get(&item.product_id).filter(|_| is_new) else {
            return Ok(());
        };
        let stated = item.terms.as_deref().cloned().unwrap_or_default();
        let amount = Money::from_amount(Amount::new(item.amount)).unwrap_or(Money::new(i128::MAX));
        let refusal = if product.is_stopped {
            LoanStatus::ProductStopped
        } else if product.ledger.get() != item.ledger {
            LoanStatus::AccountHasDifferentLedger
        } else if product.amount.is_below(amount) {
            LoanStatus::AmountBelowProductMinimum
        } else if product.amount.is_above(amount) {
            LoanStatus::AmountAboveProductMaximum
        } else if let Err(refusal) = product.contract(&stated) {
            refusal
        } else {
            return Ok(());
        };
        let reason = ItemStatus::Loan(refusal.number()).reason().unwrap_or(Reason::Forbidden);
        let what = format!("product {} does not allow it: {}", print_id(item.product_id), refusal.name());
        Err(ItemFault::new(reason, what))
    }

    /// Whether an account can pay so much.
    fn pays(&self, item: &Item, id: u128, amount: u128) -> Result<(), ItemFault> {
        let account = self.account(item, id, false)?;
        let is_today = item.on.is_none_or(|on| on <= self.today);
        let there = account.and_then(|account| account.pays).filter(|there| is_today && *there < amount);
        let Some(there) = there else { return Ok(()) };
        let what = format!(
            "account {} has {} {} for it, and {} are asked for",
            print_id(id),
            money(there, item.ledger),
            currency_code(item.ledger),
            money(amount, item.ledger)
        );
        Err(ItemFault::new(Reason::FundsInsufficient, what))
    }

    /// Whether the payee can take it.
    fn takes(&self, item: &Item, amount: u128) -> Result<(), ItemFault> {
        let account = self.account(item, item.credit, self.opens)?;
        let room = account.and_then(|account| account.takes).filter(|room| *room < amount);
        if room.is_none() || item.on.is_some_and(|on| on > self.today) {
            return Ok(());
        }
        let what = format!("account {} must not be credited so much", print_id(item.credit));
        Err(ItemFault::new(Reason::LimitExceeded, what))
    }

    /// An account that takes part; nothing where it is opened by the file.
    fn account(&self, item: &Item, id: u128, may_open: bool) -> Result<Option<PreviewAccount>, ItemFault> {
        let wrong =
            |reason, what: &str| Err(ItemFault::new(reason, format!("account {} {what}", print_id(id))));
        if id == 0 {
            return Err(ItemFault::new(Reason::AccountIncorrect, "no account is named"));
        }
        let Some(Some(account)) = self.accounts.get(&id) else {
            return if may_open { Ok(None) } else { wrong(Reason::AccountIncorrect, "does not exist") };
        };
        if account.flags.contains(AccountFlags::CLOSED) {
            return wrong(Reason::AccountClosed, "is closed");
        }
        if account.ledger != item.ledger {
            let what = format!("is kept in {}", currency_code(account.ledger));
            return wrong(Reason::CurrencyNotAllowed, &what);
        }
        Ok(Some(*account))
    }

    fn move_money(&mut self, item: &Item, from: u128, amount: u128) {
        if item.on.is_some_and(|on| on > self.today) {
            return;
        }
        let mut change = |id: u128, is_credit: bool| {
            let Some(account) = self.accounts.get_mut(&id) else { return };
            // What the file opens is there from now on, without a limit that is known.
            let known = account.get_or_insert(PreviewAccount {
                ledger: item.ledger,
                flags: AccountFlags::NONE,
                pays: None,
                takes: None,
            });
            let (grows, shrinks) = if is_credit {
                (&mut known.pays, &mut known.takes)
            } else {
                (&mut known.takes, &mut known.pays)
            };
            *grows = grows.map(|sum| sum.saturating_add(amount));
            *shrinks = shrinks.map(|sum| sum.saturating_sub(amount));
        };
        if from != 0 {
            change(from, false);
        }
        if item.credit != 0 {
            change(item.credit, true);
        }
    }
}

/// Whether an item draws on a loan that there should be already.
fn is_further_draw(item: &Item) -> bool {
    item.act == Act::Disburse && item.product_id == 0 && item.loan_id != 0
}

/// The control account that a loan's product has once it is in force; nothing where the item pays out no new loan.
fn product(item: &Item) -> u128 {
    let is_new = item.act == Act::Disburse && item.product_id != 0;
    if is_new { control_account(item.product_id, Role::Principal).get() } else { 0 }
}
