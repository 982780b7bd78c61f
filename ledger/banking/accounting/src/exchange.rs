//! Foreign currencies: what position the bank has in each, what it is worth, and the exchange of one currency for another.
//!
//! Every ledger has one currency and balances by itself. What leaves one currency for another therefore passes the bank's
//! **position** in the foreign currency, and its **equivalent** in the bank's own: credit and debit of the two tell what the bank
//! has, and what that cost.
//!
//! | done | in the foreign currency | in the bank's own |
//! |---|---|---|
//! | a customer buys dollars | position -> customer | customer -> equivalent -> margin |
//! | a customer sells dollars | customer -> position | equivalent -> customer, margin |
//! | revaluation | | equivalent <-> result of revaluations |
//!
//! An exchange is one linked chain: all of it happens, or nothing. The bank's own accounts have a part on every shard, so both
//! accounts of the customer must lie on one shard, as all accounts of a customer do.

use crate::abroad::unclosed;
use crate::chart::Chart;
use crate::close::open;
use crate::days::{date, today};
use crate::fault::AccountingFault;
use crate::held::{ends, held, posted};
use crate::late::{self, LateSums};
use crate::own;
use crate::rates::{PARTS, Rates};
use crate::statements::placed;
use crate::sum::{DebitsAndCredits, PostingSide};
use fen_book::reversal::further_reversal_id;
use fen_book::{
    Account, AccountId, Amount, Code, CreateTransferStatus, LedgerCode, Transfer, TransferFlags, TransferId,
};
use fen_connection::Connection;
use fen_terms::{Currency, Day};
use std::collections::{BTreeMap, BTreeSet};

/// The bank's position in a foreign currency.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct CurrencyPosition {
    /// The foreign currency.
    pub ledger: u32,
    /// What the bank has of it: credit is more than it owes.
    pub position: DebitsAndCredits,
    /// What that cost, in the bank's own currency: debit for what it has.
    pub equivalent: DebitsAndCredits,
}

fn sum(account: Option<&Account>) -> DebitsAndCredits {
    account.map_or_else(DebitsAndCredits::default, |account| {
        DebitsAndCredits::of(account.debits_posted, account.credits_posted)
    })
}

/// The positions in all foreign currencies, as they are now.
///
/// # Errors
/// Where the books give no answer.
pub fn positions(books: &dyn Connection, own: Currency) -> Result<Vec<CurrencyPosition>, AccountingFault> {
    positions_with(books, own, &BTreeSet::new(), &|account| Ok(sum(account)))
}

/// The same, each with what was earned in its currency and no year's close has brought to the position yet: income on the credit side.
///
/// # Errors
/// Where the books give no answer.
pub fn positions_and_results(
    books: &dyn Connection,
    chart: &Chart,
) -> Result<Vec<(CurrencyPosition, DebitsAndCredits)>, AccountingFault> {
    let own = chart.currency;
    let mut results: BTreeMap<u32, DebitsAndCredits> = BTreeMap::new();
    for held in held(books, None, &|role| chart.splits(role))? {
        let is_result = chart.place(held.source).is_some_and(|place| chart.accounts[place].kind.is_result());
        if is_result && held.ledger != own.number() {
            results.entry(held.ledger).or_default().include(&held.sum);
        }
    }
    results.retain(|_, result| !result.is_even());
    let all = positions_with(books, own, &results.keys().copied().collect(), &|account| Ok(sum(account)))?;
    let result = |ledger: u32| results.get(&ledger).copied().unwrap_or_default();
    Ok(all.into_iter().map(|position| (position, result(position.ledger))).collect())
}

/// What [`positions_and_results`] leaves out, in words: accounts in foreign currencies that the chart does not place, so that nobody knows
/// whether they hold income. [`revaluation`] refuses where there are some.
///
/// # Errors
/// Where the books give no answer.
pub fn not_in_positions(books: &dyn Connection, chart: &Chart) -> Result<Vec<String>, AccountingFault> {
    let mut left_out = Vec::new();
    for held in held(books, None, &|role| chart.splits(role))? {
        let is_foreign = held.ledger != chart.currency.number() && !held.sum.is_even();
        if let Some(fault) = placed(chart, held.source).err().filter(|_| is_foreign) {
            let currency = Currency::from_number(held.ledger)
                .map_or_else(|| format!("ledger {}", held.ledger), |known| known.code().to_owned());
            left_out.push(format!("{currency}: {fault}"));
        }
    }
    Ok(left_out)
}

/// The positions in all foreign currencies that have one, and in others that are named; `read` says what an account had.
fn positions_with(
    books: &dyn Connection,
    own: Currency,
    others: &BTreeSet<u32>,
    read: &dyn Fn(Option<&Account>) -> Result<DebitsAndCredits, AccountingFault>,
) -> Result<Vec<CurrencyPosition>, AccountingFault> {
    let lines = books.trial_balance(None)?;
    let known = lines.iter().filter(|line| line.code == own::POSITION && line.ledger != own.number());
    let mut ledgers: Vec<u32> = known.map(|line| line.ledger).collect();
    ledgers.extend(others.iter().filter(|ledger| !ledgers.contains(ledger)).copied().collect::<Vec<_>>());
    let ids = ledgers.iter().flat_map(|ledger| [own::position(*ledger).id, own::equivalent(*ledger, own).id]);
    let accounts = books.accounts(ids.collect())?;
    let pairs = ledgers.iter().zip(accounts.chunks(2));
    let position = |(ledger, pair): (&u32, &[Option<Account>])| {
        Ok(CurrencyPosition {
            ledger: *ledger,
            position: read(pair.first().and_then(Option::as_ref))?,
            equivalent: read(pair.get(1).and_then(Option::as_ref))?,
        })
    };
    pairs.map(position).collect()
}

/// What a revaluation does to one position.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Revalued {
    /// As it was, with what was earned in its currency and no year's close has brought to it yet.
    pub position: CurrencyPosition,
    /// What it is worth: debit for what the bank has.
    pub worth: (PostingSide, u128),
    /// What that is more, which is a gain (credit), or less.
    pub result: (PostingSide, u128),
    /// The entry; none where nothing changed.
    pub entry: Option<Transfer>,
}

fn small(amount: fen_ledger::Total) -> Result<u128, AccountingFault> {
    amount.get().ok_or_else(|| {
        AccountingFault::refused("a position is too large for an amount", "`fen verify` checks the books")
    })
}

/// What every position is worth by the rates of a day, and the entries that bring its equivalent there; nothing is posted yet.
/// Asked again after they were posted, there are none. Income in a foreign currency counts at the rate of its day, so what its value
/// has changed since is a gain or a loss too. Of a day that is closed, they are late entries.
///
/// # Errors
/// Any [`AccountingFault`].
pub fn revaluation(
    books: &dyn Connection,
    chart: &Chart,
    rates: &Rates,
    day: Day,
) -> Result<Vec<Revalued>, AccountingFault> {
    let own = rates.own();
    let is_closed = today(books)?.is_some_and(|today| day < today);
    let late = if is_closed { late::after(books, day)? } else { LateSums::new() };
    let read = |account: Option<&Account>| {
        let Some(account) = account.filter(|_| is_closed) else { return Ok(sum(account)) };
        let mut then = posted(&ends(books, account.id, None, date(day))?.1);
        then.include(&late.get(&account.id).copied().unwrap_or_default());
        Ok(then)
    };
    // Books without business dates have no years.
    let unclosed = if day == Day::MAX { BTreeMap::new() } else { unclosed(books, chart, rates, day)? };
    let mut all = Vec::new();
    for mut position in positions_with(books, own, &unclosed.keys().copied().collect(), &read)? {
        if let Some(earned) = unclosed.get(&position.ledger) {
            position.position.include(&earned.amount);
            position.equivalent.include(&earned.value.turned());
        }
        all.push(revalued(position, rates, (day, is_closed))?);
    }
    Ok(all)
}

fn revalued(
    position: CurrencyPosition,
    rates: &Rates,
    (day, is_closed): (Day, bool),
) -> Result<Revalued, AccountingFault> {
    let own = rates.own();
    let (side, amount) = position.position.net();
    let value = Amount::new(rates.value(position.ledger, small(amount)?, day)?);
    // What the bank has stands on the credit of the position, and on the debit of its equivalent.
    let worth = if side == PostingSide::Credit {
        DebitsAndCredits::of(value, Amount::ZERO)
    } else {
        DebitsAndCredits::of(Amount::ZERO, value)
    };
    let mut change = worth;
    change.include(&position.equivalent.turned());
    let (side, amount) = change.net();
    let amount = small(amount)?;
    let (equivalent, result) = (own::equivalent(position.ledger, own), own::revaluation(own));
    let (debit, credit) =
        if side == PostingSide::Debit { (equivalent.id, result.id) } else { (result.id, equivalent.id) };
    // Two that revalue at the same moment see the same equivalent, and post one entry.
    let before = position.equivalent.debits.to_string() + "/" + &position.equivalent.credits.to_string();
    let id = own::transfer_id(&[
        b"revalue",
        &day.number().to_le_bytes(),
        &position.ledger.to_le_bytes(),
        before.as_bytes(),
    ]);
    let entry = (amount > 0).then(|| {
        if is_closed {
            late::entry(id, (debit, credit), (amount, own.number()), day)
        } else {
            leg(id, (debit, credit), amount, own.number(), own::REVALUED)
        }
    });
    let result = (if side == PostingSide::Debit { PostingSide::Credit } else { PostingSide::Debit }, amount);
    let (worth_side, worth) = worth.net();
    Ok(Revalued { position, worth: (worth_side, small(worth)?), result, entry })
}

/// Posts the entries of a revaluation; tells how many there were.
///
/// # Errors
/// Where the books give no answer or refuse.
pub fn revalue(
    books: &dyn Connection,
    own: Currency,
    revalued: &[Revalued],
) -> Result<usize, AccountingFault> {
    let entries: Vec<Transfer> = revalued.iter().filter_map(|revalued| revalued.entry).collect();
    if entries.is_empty() {
        return Ok(0);
    }
    let mut accounts = vec![own::revaluation(own)];
    accounts.extend(revalued.iter().map(|revalued| own::equivalent(revalued.position.ledger, own)));
    open(books, &accounts)?;
    for outcome in books.create_transfers(&entries)? {
        if ![CreateTransferStatus::Created, CreateTransferStatus::Exists].contains(&outcome.status) {
            return Err(AccountingFault::refused(
                format!("an entry was refused: {}", outcome.status.name().replace('_', " ")),
                "put right what stands in the way and revalue again: what was posted is not posted twice",
            ));
        }
    }
    Ok(entries.len())
}

/// An exchange as it is ordered.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct ExchangeOrder {
    /// Names it: sent again, it is done once.
    pub id: TransferId,
    /// The account that pays.
    pub payer: Account,
    /// The account that is paid, in another currency.
    pub payee: Account,
    /// What is paid, in minor units of the payer's currency.
    pub amount: u128,
    /// What the bank keeps, in parts of a million.
    pub kept: u128,
}

/// An exchange as it will be posted.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Exchange {
    /// What is received, in minor units of the payee's currency.
    pub received: u128,
    /// The bank's margin, in minor units of its own currency.
    pub margin: u128,
    /// Accounts that are opened, unless they are there.
    pub open: Vec<Account>,
    /// The chain.
    pub legs: Vec<Transfer>,
}

fn leg(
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
    /// What it comes to at the rates of a day.
    ///
    /// # Errors
    /// Where there is no rate, or so little is paid that nothing would be received.
    pub fn plan(&self, rates: &Rates, day: Day) -> Result<Exchange, AccountingFault> {
        let own = rates.own();
        let (from, to) = (self.payer.ledger.get(), self.payee.ledger.get());
        if from == to {
            return Err(AccountingFault::refused(
                "both accounts are in the same currency",
                "`fen pay` pays within one",
            ));
        }
        let received = rates.exchanged(self.amount, (from, to), self.kept.min(PARTS), day)?;
        if received == 0 {
            let what = "nothing would be received for so little";
            return Err(AccountingFault::refused(what, "state a larger amount, or look at its rate"));
        }
        let paid_value = rates.value(from, self.amount, day)?;
        let value = rates.value(to, received, day)?;
        let margin = paid_value.checked_sub(value).ok_or_else(|| {
            AccountingFault::refused(
                "more would be received than is paid",
                "look at the rates of both currencies",
            )
        })?;
        let mut exchange = Exchange { received, margin, open: Vec::new(), legs: Vec::new() };
        // The own currency's side of each of the two: the customer's account, or the equivalent of a position.
        let (is_bought, is_sold) = (to != own.number(), from != own.number());
        let taken = if is_sold { own::equivalent(from, own) } else { own::equivalent(to, own) };
        if is_sold {
            exchange.open.extend([own::position(from), taken]);
            exchange.leg(self, (self.payer.id, own::position(from).id), self.amount, from);
        } else {
            exchange.open.push(taken);
            exchange.leg(self, (self.payer.id, taken.id), self.amount, from);
        }
        if is_bought {
            let given = own::equivalent(to, own);
            exchange.open.extend([own::position(to), given]);
            if is_sold {
                exchange.leg(self, (taken.id, given.id), value, own.number());
            }
            exchange.leg(self, (own::position(to).id, self.payee.id), received, to);
        } else {
            exchange.leg(self, (taken.id, self.payee.id), received, to);
        }
        if margin > 0 {
            exchange.open.push(own::margin(own));
            exchange.leg(self, (taken.id, own::margin(own).id), margin, own.number());
        }
        if let Some(last) = exchange.legs.last_mut() {
            last.flags = TransferFlags::NONE;
        }
        Ok(exchange)
    }
}

impl Exchange {
    /// Adds a leg, linked with the next one.
    fn leg(&mut self, order: &ExchangeOrder, sides: (AccountId, AccountId), amount: u128, ledger: u32) {
        let number = [u8::try_from(self.legs.len()).unwrap_or(u8::MAX)];
        let of_order = order.id.get().to_le_bytes();
        let id = if self.legs.is_empty() {
            order.id
        } else {
            own::transfer_id_beside(order.payer.id, &[b"exchange", &of_order, &number])
        };
        let leg = leg(id, sides, amount, ledger, own::EXCHANGED);
        self.legs.push(Transfer { flags: TransferFlags::LINKED, user_data_128: order.id.get(), ..leg });
    }

    /// Does it; `false` where it had been done before.
    ///
    /// # Errors
    /// Where the books give no answer or refuse.
    pub fn carry_out(&self, books: &dyn Connection) -> Result<bool, AccountingFault> {
        open(books, &self.open)?;
        let outcomes = books.create_transfers(&self.legs)?;
        let statuses: Vec<CreateTransferStatus> = outcomes.iter().map(|outcome| outcome.status).collect();
        if statuses.iter().all(|status| *status == CreateTransferStatus::Created) {
            return Ok(true);
        }
        // The chain is whole or not at all, so its first leg speaks for it.
        if statuses.first() == Some(&CreateTransferStatus::Exists) {
            return Ok(false);
        }
        let cause = statuses.iter().find(|status| **status != CreateTransferStatus::LinkedEventFailed);
        let name = cause.map_or("linked_event_failed", |status| status.name());
        let help = match name {
            "exceeds_credits" => "the paying account has not so much: `fen account` shows what it has",
            "linked_events_cross_shards" => {
                "the accounts are of two customers on different shards: exchange into an account of the payer's own, then pay from it"
            }
            "exists_with_different_amount" => {
                "this id was used for another exchange, or at other rates: leave out --id"
            }
            _ => "nothing was exchanged",
        };
        Err(AccountingFault::refused(format!("refused: {}", name.replace('_', " ")), help))
    }
}

/// The most legs of an exchange.
const LEGS_MAX: u8 = 5;

/// What takes an exchange back, whichever of its legs is meant: one linked chain that turns all of them round, at the amounts of
/// then, after so many tries that were refused. What the customer gives back stands first, as it may be spent. `None` where a transfer
/// is no leg of an exchange.
///
/// # Errors
/// Where the books give no answer.
pub fn taken_back(
    books: &dyn Connection,
    leg: &Transfer,
    refused: u64,
) -> Result<Option<Vec<Transfer>>, AccountingFault> {
    let order = TransferId::new(leg.user_data_128);
    let first = if leg.code.get() == own::EXCHANGED { books.transfer(order)? } else { None };
    let Some(first) = first else { return Ok(None) };
    let (payer, of_order) = (first.debit_account_id, order.get().to_le_bytes());
    let further = (1..LEGS_MAX).map(|n| own::transfer_id_beside(payer, &[b"exchange", &of_order, &[n]]));
    let mut legs = vec![first];
    legs.extend(books.transfers(further.collect())?.into_iter().flatten());
    if legs.iter().all(|known| known.id != leg.id) {
        return Ok(None);
    }
    let is_own = |account: AccountId| account.get() >> 64 == u128::from(u64::MAX);
    let mut back: Vec<Transfer> = (0_u8..)
        .zip(&legs)
        .map(|(n, leg)| {
            let is_between_own = is_own(leg.debit_account_id) && is_own(leg.credit_account_id);
            // A chain that fails uses up the id of the leg that was refused, and no other.
            let refused = if is_own(leg.credit_account_id) { 0 } else { refused };
            let id = if is_between_own {
                own::transfer_id_beside(payer, &[b"exchange back", &of_order, &[n]])
            } else {
                further_reversal_id(leg.id, refused)
            };
            Transfer {
                id,
                debit_account_id: leg.credit_account_id,
                credit_account_id: leg.debit_account_id,
                amount: leg.amount,
                user_data_128: leg.id.get(),
                user_data_64: refused,
                ledger: leg.ledger,
                code: leg.code,
                flags: TransferFlags::LINKED,
                ..Transfer::default()
            }
        })
        .collect();
    back.sort_by_key(|leg| is_own(leg.debit_account_id));
    if let Some(last) = back.last_mut() {
        last.flags = TransferFlags::NONE;
    }
    Ok(Some(back))
}

/// The day whose rates count now: the business date.
///
/// # Errors
/// Where the books give no answer.
pub fn rates_day(books: &dyn Connection) -> Result<Day, AccountingFault> {
    // Books without business dates have no day of their own: the newest rates count.
    Ok(today(books)?.unwrap_or(Day::MAX))
}
