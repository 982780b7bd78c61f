//! One day at a small bank: postings, reservations, and rejections with their reasons.

use super::heading;
use crate::errors::ledger_stopped;
use crate::exit::Failure;
use crate::print::{self, Column};
use fen_book::{
    Account, AccountFlags, AccountId, Amount, Code, CreateTransferStatus, LedgerCode, TimeoutSeconds,
    Transfer, TransferFlags, TransferId,
};
use fen_ledger::Ledger;

/// The scenario's ledger code: yuan.
pub(super) const CNY: u32 = 156;
/// The bank's cash account. Ids whose upper half is all ones belong to the bank.
pub(super) const CASH: AccountId = AccountId::new(u128::MAX << 64 | 1);
const ANNA: AccountId = AccountId::new(1 << 64 | 1);
const BAKER: AccountId = AccountId::new(2 << 64 | 1);
const LANDLORD: AccountId = AccountId::new(3 << 64 | 1);

const ACCOUNTS: [(&str, AccountId, AccountFlags); 4] = [
    ("Bank: cash", CASH, AccountFlags::NONE),
    ("Anna", ANNA, AccountFlags::DEBITS_MUST_NOT_EXCEED_CREDITS.with(AccountFlags::HISTORY)),
    ("Baker", BAKER, AccountFlags::DEBITS_MUST_NOT_EXCEED_CREDITS),
    ("Landlord", LANDLORD, AccountFlags::DEBITS_MUST_NOT_EXCEED_CREDITS),
];

/// One week, after which a card reservation expires.
const WEEK: TimeoutSeconds = TimeoutSeconds::new(7 * 86_400);

/// Runs the day and returns its text.
pub(super) fn run(ledger: &Ledger) -> Result<String, Failure> {
    let mut day = BankDay { ledger, out: String::new() };
    day.open_accounts()?;
    day.salary_and_card()?;
    day.rejected_rent()?;
    day.partial_post()?;
    day.show_linked_transfers()?;
    Ok(day.out)
}

struct BankDay<'a> {
    ledger: &'a Ledger,
    out: String,
}

/// Builds an account with the scenario's ledger and code.
pub(super) fn account(id: AccountId, flags: AccountFlags) -> Account {
    Account { id, ledger: LedgerCode::new(CNY), code: Code::new(1), flags, ..Account::default() }
}

/// Builds a payment of the given amount in fen.
pub(super) fn payment(id: u128, from: AccountId, to: AccountId, fen: u128) -> Transfer {
    Transfer {
        id: TransferId::new(id),
        debit_account_id: from,
        credit_account_id: to,
        amount: Amount::new(fen),
        ledger: LedgerCode::new(CNY),
        code: Code::new(1),
        ..Transfer::default()
    }
}

impl BankDay<'_> {
    fn append(&mut self, text: &str) {
        self.out.push_str(text);
    }

    /// Posts transfers and checks that the ledger returns the statuses that the text describes.
    fn post(&mut self, transfers: &[Transfer], expected: &[CreateTransferStatus]) -> Result<(), Failure> {
        let outcomes = self.ledger.create_transfers(transfers).map_err(|error| ledger_stopped(&error))?;
        let statuses: Vec<_> = outcomes.iter().map(|outcome| outcome.status).collect();
        if statuses == expected {
            return Ok(());
        }
        Err(Failure::rejected(format!(
            "the tour expected {expected:?}, but the ledger returned {statuses:?}"
        )))
    }

    fn open_accounts(&mut self) -> Result<(), Failure> {
        self.append(&heading("1. Accounts"));
        let accounts = ACCOUNTS.map(|(_, id, flags)| account(id, flags));
        self.ledger.create_accounts(&accounts).map_err(|error| ledger_stopped(&error))?;
        self.append("Four accounts in yuan. Only the bank's cash account may be overdrawn.\n");
        self.balances()
    }

    fn salary_and_card(&mut self) -> Result<(), Failure> {
        self.append(&heading("2. A salary, and a card payment at the baker's"));
        self.post(&[payment(1, CASH, ANNA, 500_000)], &[CreateTransferStatus::Created])?;
        self.post(&[payment(1, CASH, ANNA, 500_000)], &[CreateTransferStatus::Exists])?;
        let reserve =
            Transfer { flags: TransferFlags::PENDING, timeout: WEEK, ..payment(2, ANNA, BAKER, 4_000) };
        self.post(&[reserve], &[CreateTransferStatus::Created])?;
        self.append(
            "Anna's salary of 5,000.00 is posted. A retry with the same id returns `exists`, so it \
             is posted only once.\nHer card reserves 40.00 for the baker; the reservation would \
             expire after a week.\n",
        );
        self.balances()
    }

    fn rejected_rent(&mut self) -> Result<(), Failure> {
        self.append(&heading("3. Insufficient funds for the rent"));
        let rent = payment(3, ANNA, LANDLORD, 498_000);
        self.post(&[rent], &[CreateTransferStatus::ExceedsCredits])?;
        self.post(&[rent], &[CreateTransferStatus::IdAlreadyFailed])?;
        self.append(
            "The landlord requests 4,980.00. Anna has 5,000.00, but 40.00 are reserved: \
             `exceeds_credits`.\nA retry with the same id returns `id_already_failed`, whatever her \
             balance is by then: a rejected\ntransfer stays rejected.\n",
        );
        Ok(())
    }

    fn partial_post(&mut self) -> Result<(), Failure> {
        self.append(&heading("4. The baker takes less than was reserved"));
        let post = Transfer {
            flags: TransferFlags::POST_PENDING_TRANSFER,
            pending_id: TransferId::new(2),
            ledger: LedgerCode::ZERO,
            code: Code::ZERO,
            ..payment(4, AccountId::ZERO, AccountId::ZERO, 2_500)
        };
        self.post(&[post], &[CreateTransferStatus::Created])?;
        self.append("25.00 of the 40.00 are posted, and 15.00 are released to Anna at the same time.\n");
        self.balances()
    }

    fn show_linked_transfers(&mut self) -> Result<(), Failure> {
        self.append(&heading("5. All or nothing"));
        let linked = |transfer| Transfer { flags: TransferFlags::LINKED, ..transfer };
        let chain = [
            linked(payment(5, ANNA, LANDLORD, 400_000)),
            linked(payment(6, LANDLORD, BAKER, 100_000)),
            payment(7, BAKER, ANNA, 999_999),
        ];
        let linked_failed = CreateTransferStatus::LinkedEventFailed;
        self.post(&chain, &[linked_failed, linked_failed, CreateTransferStatus::ExceedsCredits])?;
        let chain = [
            linked(payment(8, ANNA, LANDLORD, 400_000)),
            linked(payment(9, LANDLORD, BAKER, 100_000)),
            payment(10, BAKER, ANNA, 1_250),
        ];
        self.post(&chain, &[CreateTransferStatus::Created; 3])?;
        self.append(
            "Three linked transfers, the last of which the baker cannot pay: none is posted. With an \
             amount that the baker\ncan pay, all three are posted, each seeing the effects of the \
             ones before it.\n",
        );
        self.balances()
    }

    fn balances(&mut self) -> Result<(), Failure> {
        let ids = ACCOUNTS.map(|(_, id, _)| id);
        let positions = self.ledger.lookup_positions(&ids).map_err(|error| ledger_stopped(&error))?;
        let columns = [
            Column::Text("account"),
            Column::Number("posted"),
            Column::Number("reserved"),
            Column::Number("available"),
        ];
        let rows = ACCOUNTS.iter().zip(positions).filter_map(|((name, id, _), position)| {
            let account = position?.account;
            let posted = signed(account.credits_posted) - signed(account.debits_posted);
            let reserved = signed(account.debits_pending);
            let available = if *id == CASH { String::new() } else { print::money(CNY, posted - reserved) };
            Some(vec![(*name).to_owned(), print::money(CNY, posted), print::money(CNY, reserved), available])
        });
        let table = print::table(&columns, rows);
        self.append("\n");
        self.append(&table);
        Ok(())
    }
}

/// Converts an amount to a signed integer. The scenario's amounts are small.
fn signed(amount: Amount) -> i128 {
    i128::try_from(amount.get()).unwrap_or(i128::MAX)
}
