//! One day at a small bank: postings, reservations, and rejections with their reasons.

use super::format_heading;
use crate::errors::ledger_stopped_failure;
use crate::exit::Failure;
use crate::print::{self, Table};
use fen_book::{
    Account, AccountFlags, AccountId, Amount, Code, CreateTransferStatus, LedgerCode, TimeoutSeconds,
    Transfer, TransferFlags, TransferId,
};
use fen_ledger::Ledger;

/// The scenario's ledger code: yuan.
pub(super) const CNY_LEDGER: u32 = 156;
/// The bank's cash account. Ids whose upper half is all ones belong to the bank.
pub(super) const CASH_ACCOUNT: AccountId = AccountId::new(u128::MAX << 64 | 1);
const ANNA_ACCOUNT: AccountId = AccountId::new(1 << 64 | 1);
const BAKER_ACCOUNT: AccountId = AccountId::new(2 << 64 | 1);
const LANDLORD_ACCOUNT: AccountId = AccountId::new(3 << 64 | 1);

const DEMO_ACCOUNTS: [(&str, AccountId, AccountFlags); 4] = [
    ("Bank: cash", CASH_ACCOUNT, AccountFlags::NONE),
    ("Anna", ANNA_ACCOUNT, AccountFlags::DEBITS_MUST_NOT_EXCEED_CREDITS.with(AccountFlags::HISTORY)),
    ("Baker", BAKER_ACCOUNT, AccountFlags::DEBITS_MUST_NOT_EXCEED_CREDITS),
    ("Landlord", LANDLORD_ACCOUNT, AccountFlags::DEBITS_MUST_NOT_EXCEED_CREDITS),
];

/// One week, after which a card reservation expires.
const CARD_RESERVATION_TIMEOUT: TimeoutSeconds = TimeoutSeconds::new(7 * 86_400);

/// Runs the day and returns its text.
pub(super) fn run(ledger: &Ledger) -> Result<String, Failure> {
    let mut day = BankDayDemo { ledger, output_text: String::new() };
    day.open_accounts()?;
    day.show_salary_and_card_payment()?;
    day.show_rejected_rent_payment()?;
    day.show_partly_posted_reservation()?;
    day.show_linked_transfers()?;
    Ok(day.output_text)
}

struct BankDayDemo<'a> {
    ledger: &'a Ledger,
    output_text: String,
}

/// Builds an account with the scenario's ledger and code.
pub(super) fn sample_account(id: AccountId, flags: AccountFlags) -> Account {
    Account { id, ledger: LedgerCode::new(CNY_LEDGER), code: Code::new(1), flags, ..Account::default() }
}

/// Builds a payment of the given amount in fen.
pub(super) fn sample_transfer(id: u128, from: AccountId, to: AccountId, fen: u128) -> Transfer {
    Transfer {
        id: TransferId::new(id),
        debit_account_id: from,
        credit_account_id: to,
        amount: Amount::new(fen),
        ledger: LedgerCode::new(CNY_LEDGER),
        code: Code::new(1),
        ..Transfer::default()
    }
}

impl BankDayDemo<'_> {
    fn append(&mut self, text: &str) {
        self.output_text.push_str(text);
    }

    /// Posts transfers and checks that the ledger returns the statuses that the text describes.
    fn post_and_check_statuses(
        &mut self,
        transfers: &[Transfer],
        expected: &[CreateTransferStatus],
    ) -> Result<(), Failure> {
        let outcomes =
            self.ledger.create_transfers(transfers).map_err(|error| ledger_stopped_failure(&error))?;
        let statuses: Vec<_> = outcomes.iter().map(|outcome| outcome.status).collect();
        if statuses == expected {
            return Ok(());
        }
        Err(Failure::rejected(format!(
            "the tour expected {expected:?}, but the ledger returned {statuses:?}"
        )))
    }

    fn open_accounts(&mut self) -> Result<(), Failure> {
        self.append(&format_heading("1. Accounts"));
        let accounts = DEMO_ACCOUNTS.map(|(_, id, flags)| sample_account(id, flags));
        self.ledger.create_accounts(&accounts).map_err(|error| ledger_stopped_failure(&error))?;
        self.append("Four accounts in yuan. Only the bank's cash account may be overdrawn.\n");
        self.append_balances_table()
    }

    fn show_salary_and_card_payment(&mut self) -> Result<(), Failure> {
        self.append(&format_heading("2. A salary, and a card payment at the baker's"));
        self.post_and_check_statuses(
            &[sample_transfer(1, CASH_ACCOUNT, ANNA_ACCOUNT, 500_000)],
            &[CreateTransferStatus::Created],
        )?;
        self.post_and_check_statuses(
            &[sample_transfer(1, CASH_ACCOUNT, ANNA_ACCOUNT, 500_000)],
            &[CreateTransferStatus::Exists],
        )?;
        let reserve = Transfer {
            flags: TransferFlags::PENDING,
            timeout: CARD_RESERVATION_TIMEOUT,
            ..sample_transfer(2, ANNA_ACCOUNT, BAKER_ACCOUNT, 4_000)
        };
        self.post_and_check_statuses(&[reserve], &[CreateTransferStatus::Created])?;
        self.append(
            "Anna's salary of 5,000.00 is posted. A retry with the same id returns `exists`, so it \
             is posted only once.\nHer card reserves 40.00 for the baker; the reservation would \
             expire after a week.\n",
        );
        self.append_balances_table()
    }

    fn show_rejected_rent_payment(&mut self) -> Result<(), Failure> {
        self.append(&format_heading("3. Insufficient funds for the rent"));
        let rent = sample_transfer(3, ANNA_ACCOUNT, LANDLORD_ACCOUNT, 498_000);
        self.post_and_check_statuses(&[rent], &[CreateTransferStatus::ExceedsCredits])?;
        self.post_and_check_statuses(&[rent], &[CreateTransferStatus::IdAlreadyFailed])?;
        self.append(
            "The landlord requests 4,980.00. Anna has 5,000.00, but 40.00 are reserved: \
             `exceeds_credits`.\nA retry with the same id returns `id_already_failed`, whatever her \
             balance is by then: a rejected\ntransfer stays rejected.\n",
        );
        Ok(())
    }

    fn show_partly_posted_reservation(&mut self) -> Result<(), Failure> {
        self.append(&format_heading("4. The baker takes less than was reserved"));
        let post = Transfer {
            flags: TransferFlags::POST_PENDING_TRANSFER,
            pending_id: TransferId::new(2),
            ledger: LedgerCode::ZERO,
            code: Code::ZERO,
            ..sample_transfer(4, AccountId::ZERO, AccountId::ZERO, 2_500)
        };
        self.post_and_check_statuses(&[post], &[CreateTransferStatus::Created])?;
        self.append("25.00 of the 40.00 are posted, and 15.00 are released to Anna at the same time.\n");
        self.append_balances_table()
    }

    fn show_linked_transfers(&mut self) -> Result<(), Failure> {
        self.append(&format_heading("5. All or nothing"));
        let linked = |transfer| Transfer { flags: TransferFlags::LINKED, ..transfer };
        let chain = [
            linked(sample_transfer(5, ANNA_ACCOUNT, LANDLORD_ACCOUNT, 400_000)),
            linked(sample_transfer(6, LANDLORD_ACCOUNT, BAKER_ACCOUNT, 100_000)),
            sample_transfer(7, BAKER_ACCOUNT, ANNA_ACCOUNT, 999_999),
        ];
        let linked_failed = CreateTransferStatus::LinkedEventFailed;
        self.post_and_check_statuses(
            &chain,
            &[linked_failed, linked_failed, CreateTransferStatus::ExceedsCredits],
        )?;
        let chain = [
            linked(sample_transfer(8, ANNA_ACCOUNT, LANDLORD_ACCOUNT, 400_000)),
            linked(sample_transfer(9, LANDLORD_ACCOUNT, BAKER_ACCOUNT, 100_000)),
            sample_transfer(10, BAKER_ACCOUNT, ANNA_ACCOUNT, 1_250),
        ];
        self.post_and_check_statuses(&chain, &[CreateTransferStatus::Created; 3])?;
        self.append(
            "Three linked transfers, the last of which the baker cannot pay: none is posted. With an \
             amount that the baker\ncan pay, all three are posted, each seeing the effects of the \
             ones before it.\n",
        );
        self.append_balances_table()
    }

    fn append_balances_table(&mut self) -> Result<(), Failure> {
        let ids = DEMO_ACCOUNTS.map(|(_, id, _)| id);
        let positions = self.ledger.lookup_positions(&ids).map_err(|error| ledger_stopped_failure(&error))?;
        let rows = DEMO_ACCOUNTS
            .iter()
            .zip(&positions)
            .filter_map(|((name, ..), position)| Some((name, &position.as_ref()?.account)));
        let posted = |account: &Account| {
            saturating_to_i128(account.credits_posted) - saturating_to_i128(account.debits_posted)
        };
        let reserved = |account: &Account| saturating_to_i128(account.debits_pending);
        let table = Table::of(rows)
            .text("account", |(name, _)| name)
            .number("posted", |(_, account)| print::money(CNY_LEDGER, posted(account)))
            .number("reserved", |(_, account)| print::money(CNY_LEDGER, reserved(account)))
            .number("available", |(_, account)| {
                if account.id == CASH_ACCOUNT {
                    String::new()
                } else {
                    print::money(CNY_LEDGER, posted(account) - reserved(account))
                }
            })
            .render();
        self.append("\n");
        self.append(&table);
        Ok(())
    }
}

/// Converts an amount to a signed integer. The scenario's amounts are small.
fn saturating_to_i128(amount: Amount) -> i128 {
    i128::try_from(amount.get()).unwrap_or(i128::MAX)
}
