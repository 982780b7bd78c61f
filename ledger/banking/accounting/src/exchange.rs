//! Foreign exchange: the bank's position in each currency, its valuation, and currency exchange.
//!
//! [`fen_book::exchange`] describes the accounts. A revaluation posts between an equivalent and the gains and losses.
//!
//! An exchange is one linked chain, so it is atomic. The bank's own accounts have a part on every shard, so
//! only the two customer accounts must be on the same shard, as all accounts of one customer are. A leg
//! between two of the bank's accounts is routed by its id. The first leg has the id of the order, so it is a
//! customer's leg if there is one, and the ids of the others route them to its shard.

use crate::balances::{balances_by_mapping_key, opening_and_closing_balances, posted_debits_and_credits};
use crate::chart::Chart;
use crate::close::open;
use crate::days::current_business_date;
use crate::error::AccountingError;
use crate::foreign_currency::unclosed_income;
use crate::internal::{self, account_in_slot_of, customer_account};
use crate::late::{self, BackdatedEntryTotals};
use crate::rates::{ExchangeRates, conversion_overflow_error};
use crate::statements::chart_index;
use crate::sum::{DebitsAndCredits, PostingSide};
use fen_book::exchange::{Quote, QuoteStatus};
use fen_book::home::{Home, home, is_between_bank_accounts};
use fen_book::reversal::reversal_id_after_rejections;
use fen_book::{
    Account, AccountId, Amount, BusinessDate, Code, CreateTransferStatus, LedgerCode, Transfer,
    TransferFlags, TransferId, first_difference,
};
use fen_connection::Connection;
use fen_messages::message;
use fen_terms::{Currency, Day};
use std::collections::{BTreeMap, BTreeSet};

/// The number of ids under which one revaluation entry is tried.
const REVALUATION_ATTEMPTS_MAX: usize = 1_000;

/// The bank's position in a foreign currency.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct CurrencyPosition {
    /// The foreign currency.
    pub ledger: u32,
    /// The amount held. A credit balance is a long position.
    pub foreign_amount: DebitsAndCredits,
    /// The cost of the position in the base currency. A debit balance corresponds to a long position.
    pub base_currency_cost: DebitsAndCredits,
}

fn posted_totals(account: Option<&Account>) -> DebitsAndCredits {
    account.map_or_else(DebitsAndCredits::default, |account| {
        DebitsAndCredits::from_amounts(account.debits_posted, account.credits_posted)
    })
}

/// Returns the current position in each foreign currency.
///
/// # Errors
/// Returns an error if a ledger request fails.
pub fn currency_positions(
    books: &dyn Connection,
    base_currency: Currency,
) -> Result<Vec<CurrencyPosition>, AccountingError> {
    read_currency_positions(books, base_currency, &BTreeSet::new(), &|account| Ok(posted_totals(account)))
}

/// Returns each position with the result in its currency that no year-end close has moved to the position
/// yet. Income is on the credit side.
///
/// # Errors
/// Returns an error if a ledger request fails.
pub fn positions_with_unclosed_income(
    books: &dyn Connection,
    chart: &Chart,
) -> Result<Vec<(CurrencyPosition, DebitsAndCredits)>, AccountingError> {
    let base_currency = chart.currency;
    let mut results: BTreeMap<u32, DebitsAndCredits> = BTreeMap::new();
    for balance in balances_by_mapping_key(books, None, &|role| chart.splits_by_product(role))? {
        let is_result = chart
            .index_of(balance.mapping_key)
            .is_some_and(|place| chart.accounts[place].kind.is_profit_and_loss());
        if is_result && balance.ledger != base_currency.number() {
            results.entry(balance.ledger).or_default().add_totals(&balance.turnover);
        }
    }
    results.retain(|_, result| !result.is_balanced());
    let all =
        read_currency_positions(books, base_currency, &results.keys().copied().collect(), &|account| {
            Ok(posted_totals(account))
        })?;
    let result = |ledger: u32| results.get(&ledger).copied().unwrap_or_default();
    Ok(all.into_iter().map(|position| (position, result(position.ledger))).collect())
}

/// Describes the balances that [`positions_with_unclosed_income`] omits: foreign-currency accounts that the chart does
/// not map, which may or may not hold income. [`plan_revaluation`] fails if there are any.
///
/// # Errors
/// Returns an error if a ledger request fails.
pub fn unmapped_foreign_balances(
    books: &dyn Connection,
    chart: &Chart,
) -> Result<Vec<String>, AccountingError> {
    let mut omitted = Vec::new();
    for balance in balances_by_mapping_key(books, None, &|role| chart.splits_by_product(role))? {
        let is_foreign = balance.ledger != chart.currency.number() && !balance.turnover.is_balanced();
        if let Some(error) = chart_index(chart, balance.mapping_key).err().filter(|_| is_foreign) {
            let currency = Currency::from_number(balance.ledger)
                .map_or_else(|| format!("ledger {}", balance.ledger), |known| known.code().to_owned());
            omitted.push(format!("{currency}: {error}"));
        }
    }
    Ok(omitted)
}

/// Returns the positions in all foreign currencies that have one, plus those in `others`. `read` returns an
/// account's balance.
fn read_currency_positions(
    books: &dyn Connection,
    base_currency: Currency,
    others: &BTreeSet<u32>,
    read: &dyn Fn(Option<&Account>) -> Result<DebitsAndCredits, AccountingError>,
) -> Result<Vec<CurrencyPosition>, AccountingError> {
    let lines = books.trial_balance(None)?;
    let known = lines
        .iter()
        .filter(|line| line.code == internal::POSITION_ACCOUNT_CODE && line.ledger != base_currency.number());
    let mut ledgers: Vec<u32> = known.map(|line| line.ledger).collect();
    ledgers.extend(others.iter().filter(|ledger| !ledgers.contains(ledger)).copied().collect::<Vec<_>>());
    let ids = ledgers.iter().flat_map(|ledger| {
        [internal::position_account(*ledger).id, internal::fx_equivalent_account(*ledger, base_currency).id]
    });
    let accounts = books.accounts(ids.collect())?;
    // A rate opens the accounts of a currency in which the bank may never deal.
    let is_used = |account: &Option<Account>| posted_totals(account.as_ref()) != DebitsAndCredits::default();
    let pairs = ledgers.iter().zip(accounts.chunks(2));
    let pairs = pairs.filter(|(ledger, pair)| others.contains(ledger) || pair.iter().any(is_used));
    let position = |(ledger, pair): (&u32, &[Option<Account>])| {
        Ok(CurrencyPosition {
            ledger: *ledger,
            foreign_amount: read(pair.first().and_then(Option::as_ref))?,
            base_currency_cost: read(pair.get(1).and_then(Option::as_ref))?,
        })
    };
    pairs.map(position).collect()
}

/// The effect of a revaluation on one position.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct PositionRevaluation {
    /// The position before revaluation, including the result in its currency that no year-end close has moved
    /// to it yet.
    pub position: CurrencyPosition,
    /// The current value. A debit for a long position.
    pub market_value: (PostingSide, u128),
    /// The change in value: a gain (credit) or a loss.
    pub gain_or_loss: (PostingSide, u128),
    /// The entry to post, or `None` if the value is unchanged.
    pub entry: Option<Transfer>,
}

fn to_amount(amount: fen_ledger::Total) -> Result<u128, AccountingError> {
    amount.get().ok_or_else(|| {
        AccountingError::rejected(
            "a position exceeds the maximum amount",
            "run `fen verify` to check the ledger",
        )
    })
}

/// Values each position at the rates of `day` and plans the entries that adjust its equivalent, without
/// posting them. Once they are posted, a second call plans none. Foreign-currency income is valued at the
/// rate of the day it was earned, so any later change in its value is also a gain or loss. For a closed day,
/// the entries are backdated.
///
/// # Errors
/// Returns any [`AccountingError`].
pub fn plan_revaluation(
    books: &dyn Connection,
    chart: &Chart,
    rates: &ExchangeRates,
    day: Day,
) -> Result<Vec<PositionRevaluation>, AccountingError> {
    let base_currency = rates.base_currency();
    let is_closed = current_business_date(books)?.is_some_and(|today| day < today);
    let late =
        if is_closed { late::backdated_entry_totals(books, day)? } else { BackdatedEntryTotals::new() };
    let read = |account: Option<&Account>| {
        let Some(account) = account.filter(|_| is_closed) else { return Ok(posted_totals(account)) };
        let mut balance = posted_debits_and_credits(
            &opening_and_closing_balances(books, account.id, None, BusinessDate::from(day))?.1,
        );
        balance.add_totals(&late.get(&account.id).copied().unwrap_or_default());
        Ok(balance)
    };
    // A ledger without business dates has no fiscal years.
    let unclosed = if day == Day::MAX { BTreeMap::new() } else { unclosed_income(books, chart, rates, day)? };
    let mut all = Vec::new();
    for mut position in
        read_currency_positions(books, base_currency, &unclosed.keys().copied().collect(), &read)?
    {
        if let Some(earned) = unclosed.get(&position.ledger) {
            position.foreign_amount.add_totals(&earned.foreign_amount);
            position.base_currency_cost.add_totals(&earned.base_currency_value.reversed());
        }
        all.push(revalue_position(position, rates, day, is_closed)?);
    }
    Ok(all)
}

fn revalue_position(
    position: CurrencyPosition,
    rates: &ExchangeRates,
    day: Day,
    is_closed: bool,
) -> Result<PositionRevaluation, AccountingError> {
    let base_currency = rates.base_currency();
    let (side, amount) = position.foreign_amount.net_balance();
    let value = Amount::new(rates.to_base_currency(position.ledger, to_amount(amount)?, day)?);
    // A long position is a credit on the position account and a debit on its equivalent.
    let worth = if side == PostingSide::Credit {
        DebitsAndCredits::from_amounts(value, Amount::ZERO)
    } else {
        DebitsAndCredits::from_amounts(Amount::ZERO, value)
    };
    let mut change = worth;
    change.add_totals(&position.base_currency_cost.reversed());
    let (side, amount) = change.net_balance();
    let amount = to_amount(amount)?;
    let (equivalent, gain_or_loss) = (
        internal::fx_equivalent_account(position.ledger, base_currency),
        internal::revaluation_account(base_currency),
    );
    let (debit, credit) = if side == PostingSide::Debit {
        (equivalent.id, gain_or_loss.id)
    } else {
        (gain_or_loss.id, equivalent.id)
    };
    // Concurrent revaluations read the same equivalent, so only one entry is posted.
    let before = position.base_currency_cost.debits.to_string()
        + "/"
        + &position.base_currency_cost.credits.to_string();
    let id = internal::transfer_id(&[
        b"revalue",
        &day.number().to_le_bytes(),
        &position.ledger.to_le_bytes(),
        before.as_bytes(),
    ]);
    let entry = (amount > 0).then(|| {
        if is_closed {
            late::build_backdated_entry(id, (debit, credit), (amount, base_currency.number()), day)
        } else {
            build_leg(
                id,
                (debit, credit),
                amount,
                base_currency.number(),
                internal::REVALUATION_TRANSFER_CODE,
            )
        }
    });
    let gain_or_loss =
        (if side == PostingSide::Debit { PostingSide::Credit } else { PostingSide::Debit }, amount);
    let (worth_side, worth) = worth.net_balance();
    Ok(PositionRevaluation { position, market_value: (worth_side, to_amount(worth)?), gain_or_loss, entry })
}

/// Posts the entries of a revaluation and returns their number.
///
/// # Errors
/// Returns an error if a ledger request fails or is rejected.
pub fn post_revaluation(
    books: &dyn Connection,
    base_currency: Currency,
    revalued: &[PositionRevaluation],
) -> Result<usize, AccountingError> {
    let entries: Vec<Transfer> = revalued.iter().filter_map(|revalued| revalued.entry).collect();
    if entries.is_empty() {
        return Ok(0);
    }
    let mut accounts = vec![internal::revaluation_account(base_currency)];
    accounts.extend(
        revalued
            .iter()
            .map(|revalued| internal::fx_equivalent_account(revalued.position.ledger, base_currency)),
    );
    open(books, &accounts)?;
    entries.iter().try_for_each(|entry| post_revaluation_entry(books, *entry))?;
    Ok(entries.len())
}

/// Posts an entry under the first of its ids that no rejection has consumed, such as one for a period that was closed.
fn post_revaluation_entry(books: &dyn Connection, mut entry: Transfer) -> Result<(), AccountingError> {
    let mut status = CreateTransferStatus::IdAlreadyFailed;
    for _ in 0..REVALUATION_ATTEMPTS_MAX {
        status = books.create_transfers(&[entry])?.first().map_or(status, |outcome| outcome.status);
        if status != CreateTransferStatus::IdAlreadyFailed {
            break;
        }
        entry.id = internal::transfer_id(&[b"revalue again", &entry.id.get().to_le_bytes()]);
    }
    if [CreateTransferStatus::Created, CreateTransferStatus::Exists].contains(&status) {
        return Ok(());
    }
    Err(AccountingError::rejected(
        message!("error-entry-was-rejected", status = status.name().replace('_', " ")),
        message!("error-fix-cause-and-revalue-again"),
    ))
}

/// A currency exchange order.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct ExchangeOrder {
    /// Idempotency key: a retry with the same id posts only once.
    pub id: TransferId,
    /// The account to debit.
    pub payer: Account,
    /// The account to credit, in a different currency.
    pub payee: Account,
    /// The amount paid, in minor units of the payer's currency.
    pub amount: u128,
    /// The bank's margin in parts per million, instead of that of the rates.
    pub margin_ppm: Option<u32>,
}

/// A planned exchange, ready to post.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct PlannedExchange {
    /// The amount received, in minor units of the payee's currency.
    pub received_amount: u128,
    /// The bank's margin, in minor units of the base currency.
    pub margin: u128,
    /// Accounts to create if they do not exist.
    pub accounts_to_create: Vec<Account>,
    /// The linked chain of transfers.
    pub legs: Vec<Transfer>,
}

fn build_leg(
    id: TransferId,
    (debit, credit): (AccountId, AccountId),
    amount: u128,
    ledger: u32,
    code: u16,
) -> Transfer {
    Transfer {
        id,
        debit_account_id: debit,
        credit_account_id: credit,
        amount: Amount::new(amount),
        ledger: LedgerCode::new(ledger),
        code: Code::new(code),
        ..Transfer::default()
    }
}

impl ExchangeOrder {
    /// Plans the exchange at the rates of `day`.
    ///
    /// # Errors
    /// Returns an error if a rate is missing or the amount is so small that nothing would be received.
    pub fn plan(&self, rates: &ExchangeRates, day: Day) -> Result<PlannedExchange, AccountingError> {
        let (from, to) = (self.payer.ledger.get(), self.payee.ledger.get());
        if from == to {
            return Err(AccountingError::rejected(
                message!("error-both-accounts-are-in-same-currency"),
                message!("error-use-fen-pay-for-payments-in-one"),
            ));
        }
        let (sold, bought) = (rates.rate_on(from, day)?, rates.rate_on(to, day)?);
        let margin_ppm = self.margin_ppm.unwrap_or(sold.margin_ppm.max(bought.margin_ppm));
        let quote = Quote::new(Amount::new(self.amount), (&sold, &bought), margin_ppm).map_err(|status| {
            if status == QuoteStatus::NothingWouldBeReceived {
                let message = "the amount is too small: nothing would be received";
                AccountingError::rejected(message, message!("error-specify-larger-amount"))
            } else {
                conversion_overflow_error()
            }
        })?;
        // Each leg has the order's id until the chain is completed.
        let (id, code) = (self.id, Code::new(internal::EXCHANGE_TRANSFER_CODE));
        let legs = quote.postings(self.payer.id, self.payee.id).into_iter();
        let mut exchange = PlannedExchange {
            received_amount: quote.received.get(),
            margin: quote.margin.get(),
            accounts_to_create: quote.accounts(),
            legs: legs.map(|leg| Transfer { id, code, user_data_128: id.get(), ..leg }.linked()).collect(),
        };
        exchange.complete_chain();
        Ok(exchange)
    }
}

/// Returns the id of a leg other than the first, which routes it like a transfer of `account`.
fn leg_id(order: TransferId, number: u8, account: AccountId) -> TransferId {
    internal::colocated_transfer_id(account, &[b"exchange", &order.get().to_le_bytes(), &[number]])
}

impl PlannedExchange {
    /// Moves a customer's leg to the front if the bank pays, assigns the ids of the other legs and ends the chain.
    fn complete_chain(&mut self) {
        if self.legs.first().is_some_and(is_between_bank_accounts) {
            self.legs.sort_by_key(is_between_bank_accounts);
        }
        if let Some((first, others)) = self.legs.split_first_mut() {
            for (number, leg) in (1..EXCHANGE_LEGS_MAX).zip(others) {
                leg.id = leg_id(first.id, number, account_in_slot_of(first));
            }
        }
        if let Some(last) = self.legs.last_mut() {
            last.flags = TransferFlags::NONE;
        }
    }

    /// Returns whether the exchange was posted with the bank's payment as its first leg, as releases up to 0.3 do.
    fn is_posted_with_payer_first(&self, books: &dyn Connection) -> Result<bool, AccountingError> {
        let Some((first, others)) = self.legs.split_first() else { return Ok(false) };
        let Some(posted) = books.transfer(first.id)?.filter(is_between_bank_accounts) else {
            return Ok(false);
        };
        let payers_leg = others.first().map(|leg| Transfer { id: first.id, flags: first.flags, ..*leg });
        Ok(payers_leg.is_some_and(|leg| first_difference(&leg, &posted).is_none()))
    }

    /// Returns the legs to post. Without a customer, and with no shard boundary to cross, they get the ids of releases
    /// up to 0.3, which would otherwise find and reverse only the first leg.
    fn legs_to_post(&self, books: &dyn Connection) -> Vec<Transfer> {
        let mut legs = self.legs.clone();
        if let Some((first, others)) = legs.split_first_mut()
            && is_between_bank_accounts(first)
            && !books.may_have_several_shards()
        {
            for (number, leg) in (1..EXCHANGE_LEGS_MAX).zip(others) {
                leg.id = leg_id(first.id, number, first.debit_account_id);
            }
        }
        legs
    }

    /// Returns how the payer's leg differs from that of the posted exchange, if the bank pays a customer. The first leg
    /// then names neither the payer nor the amount paid.
    fn bank_payer_difference(
        &self,
        books: &dyn Connection,
    ) -> Result<Option<CreateTransferStatus>, AccountingError> {
        let [first, payers_leg, ..] = self.legs.as_slice() else { return Ok(None) };
        if home(first.debit_account_id) != Home::Everywhere || is_between_bank_accounts(first) {
            return Ok(None);
        }
        let Some(posted) = books.transfer(payers_leg.id)? else {
            return Ok(Some(CreateTransferStatus::ExistsWithDifferentDebitAccountId));
        };
        // Whether the leg is linked depends on the margin.
        Ok(first_difference(&Transfer { flags: posted.flags, ..*payers_leg }, &posted))
    }

    /// Posts the exchange. Returns `false` if it was already posted.
    ///
    /// # Errors
    /// Returns an error if a ledger request fails or is rejected.
    pub fn execute(&self, books: &dyn Connection) -> Result<bool, AccountingError> {
        open(books, &self.accounts_to_create)?;
        let outcomes = books.create_transfers(&self.legs_to_post(books))?;
        let mut statuses: Vec<CreateTransferStatus> = outcomes.iter().map(|outcome| outcome.status).collect();
        if statuses.iter().all(|status| *status == CreateTransferStatus::Created) {
            return Ok(true);
        }
        // The chain is atomic, so the status of the first leg applies to all of it.
        if statuses.first() == Some(&CreateTransferStatus::Exists) {
            let Some(difference) = self.bank_payer_difference(books)? else { return Ok(false) };
            statuses = vec![difference];
        }
        if statuses.first() == Some(&CreateTransferStatus::ExistsWithDifferentDebitAccountId)
            && self.is_posted_with_payer_first(books)?
        {
            return Ok(false);
        }
        let cause = statuses.iter().find(|status| **status != CreateTransferStatus::LinkedEventFailed);
        let name = cause.map_or("linked_event_failed", |status| status.name());
        let help = match name {
            "exceeds_credits" => "the paying account has insufficient funds: `fen account` shows its balance",
            "linked_events_cross_shards" => {
                "the accounts belong to two customers on different shards: exchange into one of the \
                 payer's own accounts, then pay from that account"
            }
            "exists_with_different_amount"
            | "exists_with_different_debit_account_id"
            | "id_used_by_another_payer" => {
                "this id was used for another exchange, or at different rates: omit --id"
            }
            _ => "nothing was exchanged",
        };
        Err(AccountingError::rejected(message!("error-rejected", status = name.replace('_', " ")), help))
    }
}

/// Maximum number of legs in an exchange.
const EXCHANGE_LEGS_MAX: u8 = 5;

/// Builds the reversal of an exchange from any of its legs: one linked chain that reverses every leg at the
/// original amounts. `rejected_attempts` is the number of previously rejected attempts. The customer's
/// repayment comes first, because those funds may have been spent. Returns `None` if the transfer is not a
/// leg of an exchange.
///
/// # Errors
/// Returns an error if a ledger request fails.
pub fn reversal_chain(
    books: &dyn Connection,
    leg: &Transfer,
    rejected_attempts: u64,
) -> Result<Option<Vec<Transfer>>, AccountingError> {
    let order = TransferId::new(leg.user_data_128);
    let first =
        if leg.code.get() == internal::EXCHANGE_TRANSFER_CODE { books.transfer(order)? } else { None };
    let Some(first) = first else { return Ok(None) };
    let (payer, order_id_bytes) = (first.debit_account_id, order.get().to_le_bytes());
    // Releases up to 0.3 derive the ids from the payer, even if that is one of the bank's own accounts.
    let accounts = [account_in_slot_of(&first), customer_account(&first).unwrap_or(payer)];
    let mut other_leg_ids: Vec<TransferId> =
        (1..EXCHANGE_LEGS_MAX).flat_map(|n| accounts.map(|account| leg_id(order, n, account))).collect();
    other_leg_ids.dedup();
    let mut legs = vec![first];
    // The legs are one chain, so the shard of the first has them all.
    legs.extend(
        books.available_transfers(&other_leg_ids, Some(account_in_slot_of(&first)))?.into_iter().flatten(),
    );
    if legs.iter().all(|known| known.id != leg.id) {
        return Ok(None);
    }
    let is_internal = |account: AccountId| home(account) == Home::Everywhere;
    // The reversal goes to the slot of the other legs, whose shard holds the bank's funds.
    let follows_first_leg = legs.get(1).is_some_and(|second| second.id == leg_id(order, 1, accounts[0]));
    let routing_account =
        if follows_first_leg { accounts[0] } else { legs.iter().find_map(customer_account).unwrap_or(payer) };
    let mut reversals: Vec<Transfer> = (0_u8..)
        .zip(&legs)
        .map(|(n, leg)| {
            // A failed chain consumes only the id of the rejected leg.
            let rejected_attempts = if is_internal(leg.credit_account_id) { 0 } else { rejected_attempts };
            let id = if is_between_bank_accounts(leg) {
                internal::colocated_transfer_id(routing_account, &[b"exchange back", &order_id_bytes, &[n]])
            } else {
                reversal_id_after_rejections(leg.id, rejected_attempts)
            };
            Transfer {
                id,
                debit_account_id: leg.credit_account_id,
                credit_account_id: leg.debit_account_id,
                amount: leg.amount,
                user_data_128: leg.id.get(),
                user_data_64: rejected_attempts,
                ledger: leg.ledger,
                code: leg.code,
                flags: TransferFlags::LINKED,
                ..Transfer::default()
            }
        })
        .collect();
    reversals.sort_by_key(|leg| is_internal(leg.debit_account_id));
    if let Some(last) = reversals.last_mut() {
        last.flags = TransferFlags::NONE;
    }
    Ok(Some(reversals))
}

/// Returns the date whose rates currently apply: the business date.
///
/// # Errors
/// Returns an error if the ledger request fails.
pub fn current_rate_date(books: &dyn Connection) -> Result<Day, AccountingError> {
    // A ledger without business dates uses the latest rates.
    Ok(current_business_date(books)?.unwrap_or(Day::MAX))
}
