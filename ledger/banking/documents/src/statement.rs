//! The statement of an account: what it had, what came and went, what it has.

use crate::fault::PaperFault;
use crate::paper::{Paper, PaperTable};
use crate::source::{PaperSource, account_name};
use crate::words::{PaperWords, fill};
use fen_book::{Account, AccountFlags, AccountId, Balances, Transfer, TransferFlags};
use fen_customers::text_key;
use fen_ledger::{BusinessDate, Direction, Period, Stamp, Statement, StatementAsked, StatementLine};
use fen_terms::Day;
use fen_terms::shown::{currency, money, unsigned_money};
use fen_workflows::customer;
use fen_workflows::files::{FileBooks, reason};
use fen_workflows::language::term;
use std::collections::{BTreeSet, HashMap};

/// Lines of one question.
const AT_ONCE: u32 = 8_000;
/// Lines of a paper: longer ones are exported.
const LINES_MAX: usize = 200_000;
const NANOSECONDS_A_DAY: u64 = 86_400_000_000_000;

/// From and to which day, both included.
pub type StatementDays = (Option<Day>, Option<Day>);

impl PaperSource<'_> {
    /// The statement of an account.
    ///
    /// # Errors
    /// Where there is no such account, or the books do not answer.
    pub fn statement(&self, account: AccountId, days: StatementDays) -> Result<Paper, PaperFault> {
        let words = PaperWords::of(self.language);
        let statement = self.lines(account, days)?;
        let ledger = statement.account.ledger.get();
        let mut paper = self.paper_for(account, words.statement);
        paper.file_name = file_name(account, days);
        paper.fact(words.account, account_name(account));
        paper.fact(words.customer_number, customer::of(account.get()).to_string());
        paper.fact(words.currency, currency(ledger));
        paper.fact(words.period, self.days(days));
        let net =
            |balances: Option<Balances>| balances.map_or_else(String::new, |balances| net(ledger, &balances));
        let moved: Vec<&StatementLine> =
            statement.lines.iter().filter(|line| is_moving(&line.transfer)).collect();
        let sum = |is_in: bool| {
            let of_side = moved.iter().filter(|line| (line.transfer.credit_account_id == account) == is_in);
            let sum = of_side.fold(0_u128, |sum, line| sum.saturating_add(line.transfer.amount.get()));
            unsigned_money(ledger, sum)
        };
        paper.fact(words.opening, net(statement.opening));
        paper.fact(words.paid_in, sum(true));
        paper.fact(words.paid_out, sum(false));
        paper.fact(words.closing, net(statement.closing));
        paper.text.extend(self.settings.own_text("statement", self.language, &[]));
        paper.text.extend(statement.faults.iter().map(|fault| fill(words.damaged, &[fault])));
        if moved.is_empty() {
            paper.end.push(words.nothing.to_owned());
            return Ok(paper);
        }
        let heads = [
            words.booked.to_owned(),
            words.what.to_owned(),
            format!(">{}", words.paid_out),
            format!(">{}", words.paid_in),
            format!(">{}", words.balance),
        ];
        let mut table = PaperTable::under(&heads.each_ref().map(String::as_str));
        let row = |name: &str, balance: String| {
            vec![String::new(), name.to_owned(), String::new(), String::new(), balance]
        };
        table.push_strong(row(words.opening, net(statement.opening)));
        let texts = self.texts(account, &moved);
        table.rows.extend(moved.iter().zip(texts).map(|(line, text)| entry(account, ledger, line, text)));
        table.push_strong(row(words.closing, net(statement.closing)));
        paper.table = Some(table);
        Ok(paper)
    }

    /// `1 March 2026 to 31 March 2026`.
    fn days(&self, days: StatementDays) -> String {
        let words = PaperWords::of(self.language);
        let day = |day: Option<Day>| day.map_or_else(|| "…".to_owned(), |day| self.language.day(day));
        if days == (None, None) {
            words.everything.to_owned()
        } else {
            fill(words.from_to, &[&day(days.0), &day(days.1)])
        }
    }

    /// All lines of a statement, the oldest first.
    fn lines(&self, account: AccountId, (first, last): StatementDays) -> Result<Statement, PaperFault> {
        let bound = |day: Option<Day>, none: Day| BusinessDate::new(day.unwrap_or(none).number());
        let (first, last) = (bound(first, Day::MIN), bound(last, Day::MAX));
        // Before the bank's first day is begun, days are those of the calendar.
        let is_by_calendar = self.books.day_end_status()?.business_date.is_none();
        let period = match (first.get(), last.get()) {
            bounds if bounds == (Day::MIN.number(), Day::MAX.number()) => Period::All,
            (from, to) if is_by_calendar => {
                let next = begin(to.saturating_add(1));
                Period::Stamps { min: begin(from), max: Stamp::new(next.get().saturating_sub(1)) }
            }
            _ => Period::Booked { first, last },
        };
        let asked = StatementAsked {
            account_id: account,
            period,
            direction: Direction::OldestFirst,
            after: None,
            limit: AT_ONCE,
        };
        let missing = || PaperFault::NotFound(format!("there is no account {}", account_name(account)));
        let (mut whole, mut next) = self.books.statement(asked, None)?.ok_or_else(missing)?;
        while let Some(after) = next.filter(|_| whole.lines.len() < LINES_MAX) {
            let (page, further) = self.books.statement(asked, Some(after))?.ok_or_else(missing)?;
            whole.lines.extend(page.lines);
            whole.faults.extend(page.faults);
            next = further;
        }
        if whole.lines.len() >= LINES_MAX {
            let what = format!("more than {LINES_MAX} entries: ask for fewer days, or use `fen export`");
            return Err(PaperFault::NothingToSay(what));
        }
        for line in whole.lines.iter_mut().filter(|_| is_by_calendar) {
            let day = i32::try_from(line.transfer.timestamp.get() / NANOSECONDS_A_DAY).unwrap_or_default();
            line.booked_on = BusinessDate::new(day);
        }
        Ok(whole)
    }

    /// What each line was, with whom, and what for.
    fn texts(&self, account: AccountId, lines: &[&StatementLine]) -> Vec<String> {
        let words = PaperWords::of(self.language);
        let mut writings = self.files.map(|folder| FileBooks::new(self.books, folder).writings());
        let payments: Vec<u64> = lines.iter().map(|line| text_key(line.transfer.id.get())).collect();
        // Without an answer a statement is shorter, and right otherwise.
        let by_hand = self.customers.and_then(|file| file.purposes(&payments).ok()).unwrap_or_default();
        let others: BTreeSet<u64> =
            lines.iter().map(|line| customer::of(other(account, &line.transfer).get())).collect();
        let mut others: Vec<u64> = others.into_iter().collect();
        let names: HashMap<u64, String> =
            self.customers.and_then(|file| file.names(&others).ok()).unwrap_or_default();
        others.retain(|number| !names.contains_key(number));
        let banks_own = self.banks_own(&others);
        let text = |(place, line): (usize, &&StatementLine)| {
            let transfer = &line.transfer;
            let of_file = writings
                .as_mut()
                .and_then(|writings| reason(writings.of(line), transfer.credit_account_id == account));
            let with = other(account, transfer);
            let name = names.get(&customer::of(with.get())).cloned();
            let is_known = name.is_some();
            let name = name.or_else(|| is_customers(with).then(|| self.holder_of(with, &banks_own)));
            let purpose = of_file.or_else(|| by_hand.get(place).cloned().flatten());
            let what = self.what(transfer);
            let is_plain = what == words.payment;
            let parts = [Some(what).filter(|_| !is_plain || (!is_known && purpose.is_none())), name, purpose];
            parts.into_iter().flatten().collect::<Vec<_>>().join(", ")
        };
        lines.iter().enumerate().map(text).collect()
    }

    /// Which of these customers' numbers are accounts of the bank's own, such as its cash. Without an answer none are.
    pub(crate) fn banks_own(&self, numbers: &[u64]) -> BTreeSet<u64> {
        let ids = numbers.iter().map(|number| AccountId::new(u128::from(*number))).collect();
        let accounts = self.books.accounts(ids).unwrap_or_default();
        let is_banks =
            |account: &Account| !account.flags.contains(AccountFlags::DEBITS_MUST_NOT_EXCEED_CREDITS);
        let own = accounts.into_iter().flatten().filter(is_banks);
        own.filter_map(|account| u64::try_from(account.id.get()).ok()).collect()
    }

    /// What stands for somebody without a name: the bank, or the number of an account.
    pub(crate) fn holder_of(&self, account: AccountId, banks_own: &BTreeSet<u64>) -> String {
        if !u64::try_from(account.get()).is_ok_and(|number| banks_own.contains(&number)) {
            return account_name(account);
        }
        let bank = &self.settings.bank;
        if bank.is_empty() { PaperWords::of(self.language).banks_loans.to_owned() } else { bank.clone() }
    }

    /// What a transfer is, in a word or two.
    pub(crate) fn what(&self, transfer: &Transfer) -> String {
        let words = PaperWords::of(self.language);
        if let Some(event) = fen_ledger::loan_posting(transfer) {
            let loan = fen_workflows::figures::id(transfer.user_data_128);
            return fill(words.loan_of, &[&loan, &term(self.language, event)]);
        }
        let posting = fen_ledger::deposit_posting(transfer).map(|name| term(self.language, name));
        posting.unwrap_or_else(|| words.payment.to_owned())
    }
}

/// Whether somebody else's account it is, rather than the bank's own.
pub(crate) fn is_customers(account: AccountId) -> bool {
    account.get() >> 64 != u128::from(u64::MAX)
}

fn other(account: AccountId, transfer: &Transfer) -> AccountId {
    if transfer.debit_account_id == account { transfer.credit_account_id } else { transfer.debit_account_id }
}

fn begin(day: i32) -> Stamp {
    let begun = u64::try_from(day).unwrap_or_default().saturating_mul(NANOSECONDS_A_DAY);
    Stamp::new(begun)
}

/// Reservations move nothing until they are paid.
fn is_moving(transfer: &Transfer) -> bool {
    !transfer.flags.intersects(TransferFlags::PENDING.with(TransferFlags::VOID_PENDING_TRANSFER))
}

/// Credits less debits: what the bank owes its customer.
fn net(ledger: u32, balances: &Balances) -> String {
    let (debits, credits) = (balances.debits_posted.get(), balances.credits_posted.get());
    let minor = i128::try_from(debits.abs_diff(credits)).unwrap_or(i128::MAX);
    money(ledger, if credits < debits { -minor } else { minor })
}

fn entry(account: AccountId, ledger: u32, line: &StatementLine, text: String) -> Vec<String> {
    let sum = unsigned_money(ledger, line.transfer.amount.get());
    let is_out = line.transfer.debit_account_id == account;
    let (paid_out, paid_in) = if is_out { (sum, String::new()) } else { (String::new(), sum) };
    let day = Day::from_number(line.booked_on.get()).map_or_else(String::new, |day| day.to_string());
    vec![day, text, paid_out, paid_in, net(ledger, &line.balances)]
}

/// `statement-1001-2026-03-01-2026-03-31`; of a whole month `statement-1001-2026-03`.
fn file_name(account: AccountId, (first, last): StatementDays) -> String {
    let account = account_name(account).replace('/', "-");
    let month = first.zip(last).filter(|(first, last)| {
        let next = last.plus_days(1);
        first.ymd().2 == 1 && next.is_some_and(|next| next.ymd().2 == 1 && first.plus_months(1) == Some(next))
    });
    match month {
        Some((first, _)) => format!("statement-{account}-{}", &first.to_string()[..7]),
        None => [first, last]
            .into_iter()
            .flatten()
            .fold(format!("statement-{account}"), |name, day| format!("{name}-{day}")),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_file_is_named_by_its_account_and_month() {
        let day = |text| Day::parse(text);
        let named = |from, to| file_name(AccountId::new(1001), (day(from), day(to)));
        assert_eq!(named("2026-02-01", "2026-02-28"), "statement-1001-2026-02");
        assert_eq!(named("2026-02-01", "2026-02-27"), "statement-1001-2026-02-01-2026-02-27");
        let own = AccountId::new(1_001 << 64 | 2);
        assert_eq!(file_name(own, (None, None)), "statement-1001-2");
    }
}
