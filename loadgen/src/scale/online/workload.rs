//! The customers and operations of the online benchmark. Nothing here knows the number of shards.
//!
//! **Invariants.** No customer's account can be overdrawn, and each starts with more than a run can spend. One book
//! therefore accepts every operation but [`OperationKind::UnfundedPayment`].

use crate::error::LoadResult;
use crate::loans::Borrowers;
use crate::scale::pace::ShardCommand;
use crate::scenario::lending::{business_date, close_days, create_product};
use crate::target::Target;
use crate::workload::{
    CNY_LEDGER, TRANSFER_AMOUNT_MAX, WorkloadRng, batches_of, transfer_with_random_user_data_and_code,
    uuid_v7_from_sequence,
};
use clap::ValueEnum;
use fen_book::home::id_at_home;
use fen_book::loan::command::LOAN_OPERATIONS_MAX;
use fen_book::loan::order::{LoanAction, LoanOperation, Merchant};
use fen_ledger::{
    Account, AccountId, Amount, BusinessDate, Code, EVENTS_MAX, LoanCommand, LoanNumber, Transfer,
    TransferFlags, TransferId,
};
use serde::{Deserialize, Serialize};

/// The bank's own account 1001 in ledger 156. It has no limit, and a part on every shard.
const CASH: AccountId = AccountId::new((u128::MAX << 64) + (156 << 32) + 1_001);
/// The opening balance of each customer's account, in fen.
const OPENING_BALANCE: u64 = 100_000_000_000;
/// An amount that no account holds.
const UNFUNDED_AMOUNT: u64 = 1_000 * OPENING_BALANCE;
/// One customer in this many is a merchant.
const CUSTOMERS_PER_MERCHANT: u64 = 100;

/// The mix of operations that the online benchmark sends.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize, ValueEnum)]
#[serde(rename_all = "snake_case")]
pub enum OnlineWorkload {
    /// Payments between two customers, of which 1 % lack funds.
    Payments,
    /// The same as payments with legs, each with a description.
    Described,
    /// Lookups of both accounts of a customer.
    Balances,
    /// Balances, deposits, withdrawals, payments and linked transfers, derived from SmallBank.
    #[expect(clippy::doc_markdown, reason = "this comment is the option's help text")]
    Smallbank,
    /// Disbursements to a merchant, and repayments from another customer's account.
    Microloans,
}

/// How the client chooses the ids of transfers and loan events. Both kinds rise with time.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum IdChoice {
    /// In the payer's slot, like `new_id(payer)` of the client libraries.
    AtHome,
    /// Without regard to the payer, so that most are registered on another shard.
    Arbitrary,
}

/// The kind of an operation.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum OperationKind {
    /// A transfer between two customers' checking accounts.
    Payment,
    /// A payment above the payer's balance, which must be rejected.
    UnfundedPayment,
    /// A lookup of both accounts of a customer.
    Balance,
    /// A transfer from the bank's cash to a checking account.
    DepositChecking,
    /// A transfer from a savings account to the bank's cash.
    TransactSavings,
    /// A transfer from a checking account to the bank's cash.
    WriteCheck,
    /// Linked transfers from both accounts of a customer to another customer.
    Amalgamate,
    /// A new loan that is paid to a merchant.
    Disbursement,
    /// A repayment of a random loan from a random customer's account.
    Repayment,
}

impl OnlineWorkload {
    /// Returns the kind of operation for a number below 100.
    const fn kind(self, percentile: u64) -> OperationKind {
        match (self, percentile) {
            (Self::Payments | Self::Described, 0) => OperationKind::UnfundedPayment,
            (Self::Payments | Self::Described, _) | (Self::Smallbank, 75..) => OperationKind::Payment,
            (Self::Balances, _) | (Self::Smallbank, 0..15) => OperationKind::Balance,
            (Self::Smallbank, 15..30) => OperationKind::DepositChecking,
            (Self::Smallbank, 30..45) => OperationKind::TransactSavings,
            (Self::Smallbank, 45..60) => OperationKind::WriteCheck,
            (Self::Smallbank, 60..75) => OperationKind::Amalgamate,
            (Self::Microloans, 0..50) => OperationKind::Disbursement,
            (Self::Microloans, _) => OperationKind::Repayment,
        }
    }
}

/// What one customer asks for.
pub struct Operation {
    /// The kind.
    pub kind: OperationKind,
    /// The request.
    pub request: ShardCommand,
}

/// Generates the set-up and the operations of a workload.
pub struct OperationGenerator {
    workload: OnlineWorkload,
    ids: IdChoice,
    customers: Borrowers,
    rng: WorkloadRng,
    issued_id_count: u64,
}

fn savings_account(checking: AccountId) -> AccountId {
    AccountId::new(checking.get() + 1)
}

impl OperationGenerator {
    /// Creates the generator for at least two customers.
    pub fn new(workload: OnlineWorkload, count: u64, seed: u64, ids: IdChoice) -> Self {
        let customers = Borrowers { seed, number_offset: 0, count, auto_debit: false };
        Self { workload, ids, customers, rng: WorkloadRng::for_item(seed, 0), issued_id_count: 0 }
    }

    /// Gives a new ledger the product and the business date that the workload needs.
    ///
    /// # Errors
    /// Returns an error if the ledger fails.
    pub fn prepare(&self, target: &dyn Target) -> LoadResult<()> {
        if self.workload == OnlineWorkload::Microloans {
            create_product(target, self.customers.loan_product())?;
            close_days(target, business_date(0))?;
        }
        Ok(())
    }

    /// Returns the commands that open and fund all accounts and, for microloans, give each customer a loan.
    pub fn set_up_commands(&mut self) -> Vec<ShardCommand> {
        let cash = Account { id: CASH, ledger: CNY_LEDGER, code: Code::new(1), ..Account::default() };
        let mut commands = vec![ShardCommand::CreateAccounts(vec![cash])];
        for checking in self.customers.account_batches() {
            let savings =
                checking.iter().map(|account| Account { id: savings_account(account.id), ..*account });
            for accounts in [savings.collect(), checking] {
                let funding = accounts.iter().map(|account| self.transfer(CASH, account.id, OPENING_BALANCE));
                let funding = ShardCommand::CreateTransfers(funding.collect());
                commands.extend([ShardCommand::CreateAccounts(accounts), funding]);
            }
        }
        if self.workload == OnlineWorkload::Microloans {
            for numbers in batches_of(self.customers.count, LOAN_OPERATIONS_MAX) {
                let orders = numbers.map(|number| self.new_loan(self.customers.account_id(number), None));
                commands.push(ShardCommand::Loans(LoanCommand::Orders(orders.collect())));
            }
        }
        commands
    }

    /// Returns the next operation. A repayment is for one of `loans`.
    pub fn next_operation(&mut self, loans: &[LoanNumber]) -> Operation {
        let kind = self.workload.kind(self.rng.next_below(100));
        let number = self.rng.next_below(self.customers.count);
        let checking = self.customers.account_id(number);
        let (savings, other) = (savings_account(checking), self.other_customer(number, self.customers.count));
        let amount = 1 + self.rng.next_below(TRANSFER_AMOUNT_MAX);
        let is_described = self.workload == OnlineWorkload::Described;
        let post = |transfer| {
            if is_described {
                ShardCommand::Pay(transfer, format!("Invoice {number}-{amount}, with thanks"))
            } else {
                ShardCommand::CreateTransfers(vec![transfer])
            }
        };
        let order = |operation| ShardCommand::Loans(LoanCommand::Orders(vec![operation]));
        let request = match kind {
            OperationKind::Payment => post(self.transfer(checking, other, amount)),
            OperationKind::UnfundedPayment => post(self.transfer(checking, other, UNFUNDED_AMOUNT)),
            OperationKind::Balance => ShardCommand::LookUpAccounts(vec![checking, savings]),
            OperationKind::DepositChecking => post(self.transfer(CASH, checking, amount)),
            OperationKind::TransactSavings => post(self.transfer(savings, CASH, amount)),
            OperationKind::WriteCheck => post(self.transfer(checking, CASH, amount)),
            OperationKind::Amalgamate => {
                let first =
                    Transfer { flags: TransferFlags::LINKED, ..self.transfer(savings, other, amount) };
                ShardCommand::CreateTransfers(vec![first, self.transfer(checking, other, amount)])
            }
            OperationKind::Disbursement => {
                let merchant_count = (self.customers.count / CUSTOMERS_PER_MERCHANT).max(2);
                let account_id = self.other_customer(number, merchant_count);
                order(self.new_loan(checking, Some(Merchant { account_id, fee: None })))
            }
            OperationKind::Repayment => {
                let loan = self.random_loan(loans);
                order(self.repayment(loan, checking, amount))
            }
        };
        Operation { kind, request }
    }

    /// Returns a full batch of disbursements to the borrowers, of repayments by them, or else of payments, and its size.
    pub fn next_batch(&mut self, kind: OperationKind, loans: &[LoanNumber]) -> (ShardCommand, u64) {
        let (mut events, mut transfers) = (Vec::new(), Vec::new());
        while events.len() < LOAN_OPERATIONS_MAX && transfers.len() < EVENTS_MAX {
            let (number, amount) =
                (self.rng.next_below(self.customers.count), 1 + self.rng.next_below(TRANSFER_AMOUNT_MAX));
            let checking = self.customers.account_id(number);
            if kind == OperationKind::Disbursement {
                events.push(self.new_loan(checking, None));
            } else if kind == OperationKind::Repayment {
                // A small amount keeps a loan open through all its repayments.
                let loan = self.random_loan(loans);
                events.push(self.repayment(loan, self.borrower_of(loan), 1 + amount % 100));
            } else {
                let payee = self.other_customer(number, self.customers.count);
                transfers.push(self.transfer(checking, payee, amount));
            }
        }
        let count = (events.len() + transfers.len()) as u64;
        (
            if events.is_empty() {
                ShardCommand::CreateTransfers(transfers)
            } else {
                ShardCommand::Loans(LoanCommand::Orders(events))
            },
            count,
        )
    }

    fn random_loan(&mut self, loans: &[LoanNumber]) -> LoanNumber {
        loans[usize::try_from(self.rng.next_below(loans.len() as u64)).unwrap_or(0)]
    }

    fn borrower_of(&self, loan: LoanNumber) -> AccountId {
        AccountId::new(loan.get() >> 64 << 64 | self.customers.account_id(0).get() & u128::from(u64::MAX))
    }

    fn repayment(&mut self, loan: LoanNumber, account_id: AccountId, amount: u64) -> LoanOperation {
        self.loan_event(
            loan,
            LoanAction::Repay { account_id, amount: Amount::new(amount.into()), in_advance: None },
        )
    }

    /// Returns the checking account of a random one of the first `count` customers, other than customer `except`.
    fn other_customer(&mut self, except: u64, count: u64) -> AccountId {
        let number = self.rng.next_below(count - u64::from(except < count));
        self.customers.account_id(number + u64::from(number >= except))
    }

    /// Returns an id that rises with time, for an event of this customer.
    fn next_id(&mut self, customer: AccountId) -> u128 {
        self.issued_id_count += 1;
        let id = uuid_v7_from_sequence(self.issued_id_count, self.rng.next_u64());
        if self.ids == IdChoice::AtHome { id_at_home(id, customer) } else { id }
    }

    fn transfer(
        &mut self,
        debit_account_id: AccountId,
        credit_account_id: AccountId,
        amount: u64,
    ) -> Transfer {
        let customer = if debit_account_id == CASH { credit_account_id } else { debit_account_id };
        let (id, amount) = (TransferId::new(self.next_id(customer)), Amount::new(amount.into()));
        let plain = Transfer {
            id,
            debit_account_id,
            credit_account_id,
            amount,
            ledger: CNY_LEDGER,
            ..Transfer::default()
        };
        transfer_with_random_user_data_and_code(plain, &mut self.rng)
    }

    /// Returns the disbursement of a new loan.
    fn new_loan(&mut self, account_id: AccountId, merchant: Option<Merchant>) -> LoanOperation {
        // With the borrower's number in its upper half, a loan's id has the borrower's slot.
        self.issued_id_count += 1;
        let loan = account_id.get() + u128::from(self.issued_id_count);
        let mut act = self.customers.first_loan_terms(self.issued_id_count).disbursement_to(account_id);
        if let LoanAction::Disburse(opening) = &mut act {
            opening.merchant = merchant;
        }
        self.loan_event(LoanNumber(loan), act)
    }

    fn loan_event(&mut self, loan_id: LoanNumber, act: LoanAction) -> LoanOperation {
        let id = self.next_id(AccountId::new(loan_id.get()));
        LoanOperation { id, loan_id, effective_on: BusinessDate::default(), act }
    }
}
