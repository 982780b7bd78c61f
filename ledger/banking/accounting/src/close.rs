//! The end of a business year: what income and expense came to goes to retained earnings.
//!
//! Each account of income and expense is brought to what it had when the year began, by one ordinary transfer of the code
//! [`own::CLOSING`]. Its id follows from the year and the account, so a close that was broken off goes on, and one that was done is
//! not done again. What was entered late for a closed year ([`late`](crate::late)) is taken by closing it once more: by a transfer
//! of its own. Control accounts of loans and deposits are moved by the book alone: each gets an account beside it, which has the
//! same place in the chart and takes the other side.
//!
//! What was earned in a foreign currency joins the bank's position in it, and its value at the rates of its days goes to retained
//! earnings in the bank's own currency.
//!
//! **Invariants.** A year is closed by what counts on its days, whatever was closed before it, and only when its last day is closed.
//! Its income statement stays. A year begins with the first day of any month, and is as long as it says.

use crate::abroad;
use crate::business_year::BusinessYear;
use crate::chart::Chart;
use crate::days::{date, must_be_closed};
use crate::fault::AccountingFault;
use crate::held::{BalanceSource, accounts, ends, posted};
use crate::late;
use crate::own;
use crate::rates::Rates;
use crate::statements::{closed, placed};
use crate::sum::{DebitsAndCredits, PostingSide};
use fen_book::{
    Account, AccountId, Amount, Code, CreateTransferStatus, EVENTS_MAX, LedgerCode, Transfer, TransferId,
};
use fen_connection::Connection;
use std::collections::{BTreeMap, BTreeSet};

/// An account that is closed.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct ClosingLine {
    /// The account of income or expense.
    pub account: AccountId,
    /// Its place in the chart.
    pub place: usize,
    /// Its ledger.
    pub ledger: u32,
    /// The side on which the year left it.
    pub side: PostingSide,
    /// How much.
    pub amount: u128,
    /// The transfer that takes it away.
    pub transfer: TransferId,
}

/// All that closes a year.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Closing {
    /// The year.
    pub year: BusinessYear,
    /// What is closed.
    pub lines: Vec<ClosingLine>,
    /// The result in each ledger: credit is a profit.
    pub results: BTreeMap<u32, DebitsAndCredits>,
    /// Accounts that are opened, unless they are there.
    pub open: Vec<Account>,
    /// What is posted, and what was when the year was closed before.
    pub transfers: Vec<Transfer>,
    /// Ledgers of which something is closed now.
    fresh: BTreeSet<u32>,
}

/// What a year left on an account, and what earlier closes of the year took of it.
struct Left {
    account: Account,
    place: usize,
    counterpart: Account,
    moved: DebitsAndCredits,
    /// The account that is moved instead of a control account, or the same.
    closed: Account,
    known: Vec<Transfer>,
}

/// What closes a year; nothing is done yet. Rates are needed where something was earned in a foreign currency.
///
/// # Errors
/// Any [`AccountingFault`].
pub fn plan(
    books: &dyn Connection,
    chart: &Chart,
    year: BusinessYear,
    rates: Option<&Rates>,
) -> Result<Closing, AccountingFault> {
    must_be_closed(books, year.last)?;
    let mut closing = Closing {
        year,
        lines: Vec::new(),
        results: BTreeMap::new(),
        open: Vec::new(),
        transfers: Vec::new(),
        fresh: BTreeSet::new(),
    };
    let retained = retained(books, chart)?;
    let mut all = left(books, chart, year, &retained)?;
    closing.find_known(books, &mut all)?;
    for left in &all {
        closing.take(left)?;
    }
    closing.convert(books, chart, &retained, rates)?;
    let mut seen = BTreeSet::new();
    closing.open.retain(|account| seen.insert(account.id));
    Ok(closing)
}

/// What a year left on each account of income and expense.
fn left(
    books: &dyn Connection,
    chart: &Chart,
    year: BusinessYear,
    retained: &Account,
) -> Result<Vec<Left>, AccountingFault> {
    let BusinessYear { first, last } = year;
    let earlier: BTreeMap<AccountId, DebitsAndCredits> =
        closed(books, first, last)?.into_iter().map(|(account, sum)| (account.id, sum)).collect();
    let late = late::after(books, last)?;
    let late_before = first.plus_days(-1).map(|eve| late::after(books, eve)).transpose()?.unwrap_or_default();
    // An account for late entries may be younger than the year.
    let as_of = if late.is_empty() { Some(date(last)) } else { None };
    let of = |late: &late::LateSums, id: AccountId| late.get(&id).copied().unwrap_or_default();
    let mut all = Vec::new();
    for kind in books.trial_balance(as_of)? {
        if kind.code == own::CLOSING
            || (kind.role.is_none() && !is_result(chart, BalanceSource::Code(kind.code))?)
        {
            continue;
        }
        for account in accounts(books, kind.ledger, kind.code)? {
            let source = BalanceSource::of(&account);
            if !is_result(chart, source)? {
                continue;
            }
            let (opening, end) = ends(books, account.id, Some(first), date(last))?;
            let (mut opening, mut end) = (posted(&opening), posted(&end));
            opening.include(&of(&late_before, account.id));
            end.include(&of(&late, account.id));
            let mut moved = end.since(&opening).unwrap_or_default();
            if let Some(earlier) = earlier.get(&account.id) {
                moved.include(&earlier.turned());
            }
            let counterpart =
                if kind.ledger == chart.currency.number() { *retained } else { own::position(kind.ledger) };
            let closed = if own::is_control(&account) { own::closing(&account) } else { account };
            let place = placed(chart, source)?;
            all.push(Left { account, place, counterpart, moved, closed, known: Vec::new() });
        }
    }
    Ok(all)
}

fn is_result(chart: &Chart, source: BalanceSource) -> Result<bool, AccountingFault> {
    Ok(chart.accounts[placed(chart, source)?].kind.is_result())
}

/// The account for retained earnings: the bank's, if it has one with that code, or one that is opened.
fn retained(books: &dyn Connection, chart: &Chart) -> Result<Account, AccountingFault> {
    let (ledger, code) = (chart.currency.number(), chart.retained_code());
    let own = own::retained(chart.currency, code);
    let found = accounts(books, ledger, code)?;
    match &found[..] {
        [] => Ok(own),
        [one] => Ok(*one),
        several => several.iter().find(|account| account.id == own.id).copied().ok_or_else(|| {
            AccountingFault::refused(
                format!("{} accounts have code {code}, that of retained earnings", several.len()),
                "give one of them a code of its own, and state it for that account of the chart",
            )
        }),
    }
}

/// The id of the transfer that closes something of a year, the first time or once more.
fn closing_id(year: BusinessYear, what: (&[u8], &[u8]), count: usize) -> TransferId {
    let (key, (label, of)) = (year.key(), what);
    match u32::try_from(count).unwrap_or(u32::MAX) {
        0 => own::transfer_id(&[label, &key, of]),
        again => own::transfer_id(&[label, &key, of, &again.to_le_bytes()]),
    }
}

/// The transfers of earlier closes that took a balance off an account, as what they took.
fn taken(known: &[Transfer], from: AccountId) -> DebitsAndCredits {
    let mut sum = DebitsAndCredits::default();
    for transfer in known {
        let side = if transfer.debit_account_id == from { PostingSide::Credit } else { PostingSide::Debit };
        sum.include(&of(side, transfer.amount.get()));
    }
    sum
}

impl Closing {
    /// Looks up what earlier closes of the year took of each account: few questions, however many accounts there are.
    fn find_known(&self, books: &dyn Connection, all: &mut [Left]) -> Result<(), AccountingFault> {
        let mut asked: Vec<&mut Left> = all.iter_mut().collect();
        while !asked.is_empty() {
            let id = |left: &&mut Left| {
                let account = left.account.id.get().to_le_bytes();
                closing_id(self.year, (b"close", &account), left.known.len())
            };
            let found = books.transfers(asked.iter().map(id).collect())?;
            let further = asked.into_iter().zip(found).filter_map(|(left, found)| {
                left.known.push(found?);
                Some(left)
            });
            asked = further.collect();
        }
        Ok(())
    }

    /// Adds the transfers that take away what a year left on an account.
    fn take(&mut self, left: &Left) -> Result<(), AccountingFault> {
        let Left { account, place, counterpart, moved, closed, known } = left;
        let ledger = account.ledger.get();
        let mut line = |side: PostingSide, amount: u128, transfer: Transfer| {
            let line = ClosingLine {
                account: account.id,
                place: *place,
                ledger,
                side,
                amount,
                transfer: transfer.id,
            };
            self.lines.push(line);
            self.results.entry(ledger).or_default().include(&of(side, amount));
            self.transfers.push(transfer);
        };
        for transfer in known {
            let (side, amount) = taken(core::slice::from_ref(transfer), closed.id).net();
            line(side, amount.get().ok_or_else(too_much)?, *transfer);
        }
        let mut rest = *moved;
        rest.include(&taken(known, closed.id).turned());
        let (side, amount) = rest.net();
        let amount = amount.get().ok_or_else(too_much)?;
        if amount > 0 {
            let id = closing_id(self.year, (b"close", &account.id.get().to_le_bytes()), known.len());
            line(side, amount, transfer(id, side, (closed.id, counterpart.id), amount, ledger));
            self.fresh.insert(ledger);
            self.open.extend([closed, counterpart].into_iter().filter(|account| account.timestamp.is_zero()));
        }
        Ok(())
    }

    /// Brings the value of what was earned in foreign currencies to retained earnings, less what was brought there before.
    fn convert(
        &mut self,
        books: &dyn Connection,
        chart: &Chart,
        retained: &Account,
        rates: Option<&Rates>,
    ) -> Result<(), AccountingFault> {
        let own = chart.currency.number();
        let foreign: Vec<u32> = self.results.keys().copied().filter(|ledger| *ledger != own).collect();
        let mut values = None;
        for ledger in foreign {
            let equivalent = own::equivalent(ledger, chart.currency);
            let id = |count: usize| closing_id(self.year, (b"close result", &ledger.to_le_bytes()), count);
            let mut known: Vec<Transfer> = Vec::new();
            while let Some(before) = books.transfers(vec![id(known.len())])?.into_iter().next().flatten() {
                known.push(before);
            }
            if self.fresh.contains(&ledger) || known.is_empty() {
                let rates = rates.ok_or_else(|| {
                    AccountingFault::refused(
                        format!("the year has income or expense in other currencies than {}", chart.currency),
                        "state the rates of its days: --rates FILE",
                    )
                })?;
                if values.is_none() {
                    values = Some(abroad::valued(books, chart, rates, (self.year.first, self.year.last))?);
                }
                let mut rest = taken(&known, equivalent.id).turned();
                let of_ledger = values.iter().flatten().filter(|((of, _), _)| *of == ledger);
                of_ledger.for_each(|(_, value)| rest.include(value));
                let (side, value) = rest.net();
                let value = value.get().ok_or_else(too_much)?;
                if value > 0 {
                    let id = id(known.len());
                    known.push(transfer(id, side, (equivalent.id, retained.id), value, own));
                    let new =
                        [equivalent, *retained].into_iter().filter(|account| account.timestamp.is_zero());
                    self.open.extend(new);
                }
            }
            self.transfers.extend(known);
        }
        Ok(())
    }

    /// Opens the accounts and posts the transfers; tells how many were posted now, and how many had been before.
    ///
    /// # Errors
    /// Where the books give no answer or refuse. Sent again, the rest is done.
    pub fn carry_out(&self, books: &dyn Connection) -> Result<(usize, usize), AccountingFault> {
        open(books, &self.open)?;
        let (mut posted, mut known) = (0, 0);
        // What has a stamp was posted by an earlier close.
        let new: Vec<Transfer> =
            self.transfers.iter().filter(|transfer| transfer.timestamp.is_zero()).copied().collect();
        known += self.transfers.len() - new.len();
        for events in new.chunks(EVENTS_MAX) {
            for (event, outcome) in events.iter().zip(books.create_transfers(events)?) {
                if outcome.status == CreateTransferStatus::Created {
                    posted += 1;
                } else if outcome.status == CreateTransferStatus::Exists {
                    known += 1;
                } else {
                    return Err(refused(self.year, event, outcome.status));
                }
            }
        }
        Ok((posted, known))
    }
}

fn refused(year: BusinessYear, event: &Transfer, status: CreateTransferStatus) -> AccountingFault {
    let what = format!(
        "transfer {} of the close of {year} was refused: {}",
        event.id.get(),
        status.name().replace('_', " ")
    );
    let help =
        "put right what stands in the way and close the year again: what was posted is not posted twice";
    AccountingFault::refused(what, help)
}

/// Opens accounts of the general ledger's own, unless they are there.
///
/// # Errors
/// Where the books give no answer, or have another account under such an id.
pub fn open(books: &dyn Connection, accounts: &[Account]) -> Result<(), AccountingFault> {
    if accounts.is_empty() {
        return Ok(());
    }
    for (account, outcome) in accounts.iter().zip(books.create_accounts(accounts)?) {
        let status = outcome.status.name();
        if !["created", "exists"].contains(&status) {
            let what = format!(
                "account {} of the general ledger cannot be opened: {}",
                account.id.get(),
                status.replace('_', " ")
            );
            return Err(AccountingFault::refused(
                what,
                "ids whose upper half is all ones are for the bank's own accounts",
            ));
        }
    }
    Ok(())
}

fn of(side: PostingSide, amount: u128) -> DebitsAndCredits {
    let amount = Amount::new(amount);
    match side {
        PostingSide::Debit => DebitsAndCredits::of(amount, Amount::ZERO),
        PostingSide::Credit => DebitsAndCredits::of(Amount::ZERO, amount),
    }
}

/// Moves a balance on a side from one account to the other.
fn transfer(
    id: TransferId,
    side: PostingSide,
    (from, to): (AccountId, AccountId),
    amount: u128,
    ledger: u32,
) -> Transfer {
    let (debit_account_id, credit_account_id) = match side {
        PostingSide::Credit => (from, to),
        PostingSide::Debit => (to, from),
    };
    Transfer {
        id,
        debit_account_id,
        credit_account_id,
        amount: Amount::new(amount),
        ledger: LedgerCode::new(ledger),
        code: Code::new(own::CLOSING),
        ..Transfer::default()
    }
}

fn too_much() -> AccountingFault {
    AccountingFault::refused(
        "a balance is too large for an amount",
        "`fen verify` tells whether the books are sound",
    )
}
