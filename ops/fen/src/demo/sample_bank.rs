//! The sample bank of `fen demo --keep`: a microlender's past twelve months, on a new three-node cluster.
//!
//! The year is simulated week by week with ordinary commands. Borrowers pay their income into their accounts and
//! day-end collects the instalments, so arrears, provisions and all reports are the ledger's own results.

mod borrowers;

use super::bank_day::{sample_account, sample_transfer};
use super::cluster::{expect_status, expect_success, start_nodes};
use crate::connect::create_runtime;
use crate::exit::Failure;
use borrowers::SampleCustomer;
use fen_accounting::PostingSide;
use fen_accounting::voucher::{Voucher, VoucherLine};
use fen_api::ClusterConnection;
use fen_book::agreement::command::{AgreementAction, AgreementCommand, AgreementOperation};
use fen_book::collections::{CollectionAction, CollectionCaseOperation};
use fen_book::loan::order::{LoanAction, LoanOperation};
use fen_book::microfinance::{CollateralKind, MicrofinanceAction, ProvisionCoverPolicy, TakingsTerms};
use fen_book::{Account, AccountFlags, AccountId, Amount, BusinessDate, Code, LoanNumber, Transfer};
use fen_cluster::local::LocalCluster;
use fen_connection::Connection;
use fen_customers::{ContactNote, CustomerDetails, CustomerFile, DetailField};
use fen_json::collections::WorkListQuery;
use fen_payments::rules::PaymentFileRules;
use fen_terms::{Currency, Day, Percent};
use fen_workflows::order::{CommandError, CommandOutcome, submit_loan_event};
use fen_workflows::starter::{
    CAPITAL_ACCOUNT, CASH_ACCOUNT, PREMISES_ACCOUNT, SALARIES_ACCOUNT, SAVINGS_PRODUCT, TAKINGS_PRODUCT,
    set_up_bank,
};
use fen_workflows::{collections, customer, files, input, voucher};
use std::ops::Range;
use std::path::{Path, PathBuf};

const CNY_LEDGER: u32 = 156;

/// The code of savings accounts in the chart of accounts.
const SAVINGS_ACCOUNT_CODE: u16 = 2011;

/// The indexes of the customers who only save.
const SAVER_INDEXES: Range<u32> = 280..310;

/// The indexes of the vendors whose loans are repaid from takings, and the week in which they borrow.
const VENDOR_INDEXES: Range<u32> = 310..318;
const VENDOR_LOAN_START_WEEK: u32 = 30;

/// The account of the card processor that pays the vendors.
const CARD_PROCESSOR_ACCOUNT: AccountId = AccountId::new(900 << 64 | 1);

/// Loans are written off at the first month-end on which they are this many days past due.
const WRITE_OFF_DAYS_PAST_DUE: u32 = 210;

const CONTACT_NOTES: [&str; 3] = [
    "Called. The stall was closed for repairs and has reopened.",
    "Visited the shop. A wholesale customer is paying late.",
    "No answer. Left a message with a relative.",
];

/// Starts a cluster in a directory and fills it. The nodes run until the cluster is dropped.
pub(super) fn start(directory: &Path) -> Result<LocalCluster, Failure> {
    let cluster = start_nodes(directory, true)?;
    let settings: Vec<PathBuf> =
        (0..cluster.node_count()).map(|node| cluster.data_directory(node).join("batches")).collect();
    create_runtime()?.block_on(async {
        cluster.bootstrap(1).await?;
        let client = cluster.client()?;
        let network = ClusterConnection::from_client(tokio::runtime::Handle::current(), client);
        let today = files::current_local_day_and_minute(&PaymentFileRules::default()).0;
        let filling =
            tokio::task::spawn_blocking(move || simulate_year(&network, &network, today, &settings));
        filling.await.map_err(|error| Failure::unreachable(format!("sample bank: {error}")))?
    })?;
    Ok(cluster)
}

/// The state of the simulation.
struct BankSimulation<'a> {
    ledger: &'a dyn Connection,
    customers: &'a dyn CustomerFile,
    /// The business date.
    business_date: Day,
    week: u32,
    /// The borrowers so far, each with the week of their disbursement.
    borrowers: Vec<(SampleCustomer, u32)>,
    last_id: u128,
}

fn simulate_year(
    ledger: &dyn Connection,
    customers: &dyn CustomerFile,
    today: Day,
    settings: &[PathBuf],
) -> Result<(), Failure> {
    let (year, month, _) = today.ymd();
    let first = Day::from_ymd(year - 1, month, 1).unwrap_or(today);
    let mut bank = BankSimulation {
        ledger,
        customers,
        business_date: first,
        week: 0,
        borrowers: Vec::new(),
        last_id: 1 << 100,
    };
    let yuan = Currency::from_number(CNY_LEDGER).expect("the ledger is a currency");
    set_up_bank(ledger, yuan, BusinessDate::from(first), settings)?;
    bank.open()?;
    while bank.business_date < today {
        bank.disburse_weekly_loans()?;
        bank.credit_borrower_income()?;
        if bank.week == VENDOR_LOAN_START_WEEK {
            bank.disburse_takings_loans()?;
        } else if bank.week > VENDOR_LOAN_START_WEEK {
            bank.settle_vendor_card_sales()?;
        }
        let next = bank.business_date.plus_days(7).unwrap_or(today).min(today);
        if next.ymd().1 != bank.business_date.ymd().1 {
            bank.end_month()?;
        }
        if (14..21).contains(&bank.business_date.days_until(today)) {
            bank.contact_overdue_borrowers(0)?;
        }
        bank.advance_business_date(next)?;
        bank.week += 1;
    }
    bank.contact_overdue_borrowers(1)
}

fn whole_percent(whole: u64) -> Percent {
    Percent::new(whole, 1).expect("the sample's percentages are in range")
}

/// Returns the operation that assigns a customer's loan to their officer and branch.
fn officer_assignment_action(customer: SampleCustomer) -> (AccountId, AgreementAction) {
    let (officer, branch) = customer.officer_and_branch();
    let act = CollectionAction::Assign { officer: Some(officer.to_owned()), branch: Some(branch.to_owned()) };
    (
        customer.account_id(),
        AgreementAction::Collections(CollectionCaseOperation {
            loan_id: LoanNumber(customer.loan_id()),
            act,
        }),
    )
}

fn expect_outcome(outcome: Result<CommandOutcome, CommandError>) -> Result<(), Failure> {
    let outcome = outcome.map_err(|error| Failure::rejected(format!("sample bank: {error}")))?;
    expect_status(&outcome.status)
}

impl BankSimulation<'_> {
    fn new_id(&mut self) -> u128 {
        self.last_id += 1;
        self.last_id
    }

    /// Closes all days before a day, which becomes the business date.
    fn advance_business_date(&mut self, day: Day) -> Result<(), Failure> {
        self.business_date = day;
        let closed = self.ledger.run_day_end(BusinessDate::from(day.plus_days(-1).unwrap_or(day)))?;
        expect_status(closed.outcome.status.name())
    }

    /// Sends a batch of agreement operations, each with its account.
    fn execute(
        &self,
        actions: impl IntoIterator<Item = (AccountId, AgreementAction)>,
    ) -> Result<(), Failure> {
        let order =
            |(account_id, act)| AgreementOperation { account_id, effective_on: BusinessDate::default(), act };
        let command = AgreementCommand::Orders(actions.into_iter().map(order).collect());
        expect_success(&self.ledger.execute_agreement_command(&command)?)
    }

    fn post_transfers(&self, transfers: &[Transfer]) -> Result<(), Failure> {
        expect_success(&self.ledger.create_transfers(transfers)?)
    }

    fn open_accounts(&self, accounts: &[Account]) -> Result<(), Failure> {
        expect_success(&self.ledger.create_accounts(accounts)?)
    }

    fn onboard_customers(&self, customers: &[SampleCustomer], code: u16) -> Result<(), Failure> {
        let open = |customer: &SampleCustomer| Account {
            code: Code::new(code),
            ..sample_account(customer.account_id(), AccountFlags::DEBITS_MUST_NOT_EXCEED_CREDITS)
        };
        self.open_accounts(&customers.iter().map(open).collect::<Vec<_>>())?;
        self.customers.upsert_customers(
            customers
                .iter()
                .map(|customer| (customer.customer_number(), customer.generate_customer_details()))
                .collect(),
        )?;
        Ok(())
    }

    /// Posts a voucher with one credit, from debits in yuan.
    fn post_voucher(
        &mut self,
        narrative: &str,
        debits: &[(AccountId, u128)],
        credited: AccountId,
    ) -> Result<(), Failure> {
        let line = |account, side, yuan: u128| VoucherLine { account, side, amount: yuan * 100 };
        let mut lines: Vec<_> =
            debits.iter().map(|(account, yuan)| line(*account, PostingSide::Debit, *yuan)).collect();
        lines.push(line(credited, PostingSide::Credit, debits.iter().map(|(_, yuan)| yuan).sum()));
        let entry = Voucher { id: self.new_id(), ledger: CNY_LEDGER, lines, narrative: narrative.to_owned() };
        expect_outcome(voucher::post_voucher(self.ledger, Some(self.customers), &entry))
    }

    /// Pays in the capital, and takes the first deposits.
    fn open(&mut self) -> Result<(), Failure> {
        self.post_voucher("Share capital paid in", &[(CASH_ACCOUNT, 4_500_000)], CAPITAL_ACCOUNT)?;
        let savers: Vec<SampleCustomer> = SAVER_INDEXES.map(SampleCustomer).collect();
        self.onboard_customers(&savers, SAVINGS_ACCOUNT_CODE)?;
        let deposit = AgreementAction::OpenDeposit { product_id: SAVINGS_PRODUCT, renews: false };
        self.execute(savers.iter().map(|saver| (saver.account_id(), deposit.clone())))?;
        let pay_in = |saver: &SampleCustomer| {
            sample_transfer(
                self.new_id(),
                CASH_ACCOUNT,
                saver.account_id(),
                u128::from(10 + saver.pseudorandom_below(8, 140)) * 100_000,
            )
        };
        let payments: Vec<Transfer> = savers.iter().map(pay_in).collect();
        self.post_transfers(&payments)
    }

    /// Disburses the week's new loans, whose number grows during the year. The borrowers withdraw the money.
    fn disburse_weekly_loans(&mut self) -> Result<(), Failure> {
        let first = self.borrowers.last().map_or(0, |(customer, _)| customer.0 + 1);
        let count = 2 + self.week / 20 + SampleCustomer(self.week).pseudorandom_below(9, 3);
        let new: Vec<SampleCustomer> =
            (first..SAVER_INDEXES.start.min(first + count)).map(SampleCustomer).collect();
        if new.is_empty() {
            return Ok(());
        }
        self.onboard_customers(&new, 1)?;
        let (mut disbursements, mut withdrawals, mut assignments) = (Vec::new(), Vec::new(), Vec::new());
        for customer in new {
            let (account, principal) = (customer.account_id(), customer.principal_minor_units());
            let act = input::disbursement_action(
                customer.loan_product().id.get(),
                account.get(),
                principal,
                None,
                None,
            );
            let effective_on = BusinessDate::from(self.business_date);
            disbursements.push(LoanOperation {
                id: self.new_id(),
                loan_id: LoanNumber(customer.loan_id()),
                effective_on,
                act,
            });
            withdrawals.push(sample_transfer(self.new_id(), account, CASH_ACCOUNT, principal));
            assignments.push(officer_assignment_action(customer));
            self.borrowers.push((customer, self.week));
        }
        expect_success(&self.ledger.apply_loan_events(&disbursements)?)?;
        self.post_transfers(&withdrawals)?;
        self.execute(assignments)
    }

    /// Pays in the borrowers' income. After a bad spell they make up for the weeks that they missed.
    fn credit_borrower_income(&mut self) -> Result<(), Failure> {
        let mut payments = Vec::new();
        for (customer, since) in self.borrowers.clone() {
            let (week, bad) = (self.week - since, customer.weeks_without_income());
            if bad.contains(&week) || u128::from(week) > customer.loan_product().term_months * 9 / 2 + 14 {
                continue;
            }
            let weeks = 1 + if week == bad.end { bad.end - bad.start } else { 0 };
            payments.push(sample_transfer(
                self.new_id(),
                CASH_ACCOUNT,
                customer.account_id(),
                customer.weekly_income() * u128::from(weeks),
            ));
        }
        self.post_transfers(&payments)
    }

    /// Lends to the vendors. A saver guarantees each loan, and each vendor pledges equipment.
    fn disburse_takings_loans(&mut self) -> Result<(), Failure> {
        let vendors: Vec<SampleCustomer> = VENDOR_INDEXES.map(SampleCustomer).collect();
        self.onboard_customers(&vendors, 1)?;
        self.open_accounts(&[sample_account(
            CARD_PROCESSOR_ACCOUNT,
            AccountFlags::DEBITS_MUST_NOT_EXCEED_CREDITS,
        )])?;
        let name = CustomerDetails::default().with(DetailField::Name, "Harbour Card Services");
        self.customers
            .upsert_customers(vec![(customer::customer_number(CARD_PROCESSOR_ACCOUNT.get()), name)])?;
        let terms = TakingsTerms {
            amount: Amount::new(3_000_000),
            fee: Amount::new(360_000),
            share: whole_percent(13),
            final_due_date: self.business_date.plus_months(18).unwrap_or(self.business_date),
            minimum: Amount::ZERO,
            period_days: 60,
            yearly_takings: Amount::new(28_000_000),
            year_days: 365,
            sale_transfer_code: 0,
        }
        .with_minimum_payment_divisor(18);
        let send = |action: &dyn Fn(SampleCustomer) -> MicrofinanceAction| {
            self.execute(
                vendors
                    .iter()
                    .map(|vendor| (vendor.account_id(), AgreementAction::Microfinance(action(*vendor)))),
            )
        };
        send(&|vendor| MicrofinanceAction::Disburse {
            loan_id: LoanNumber(vendor.loan_id()),
            product_id: TAKINGS_PRODUCT,
            terms,
        })?;
        self.execute(vendors.iter().copied().map(officer_assignment_action))?;
        send(&|vendor| MicrofinanceAction::AddGuarantee {
            loan_id: LoanNumber(vendor.loan_id()),
            guarantor: SampleCustomer(SAVER_INDEXES.start + vendor.0 - VENDOR_INDEXES.start).account_id(),
            amount: Amount::new(800_000),
        })?;
        send(&|_| MicrofinanceAction::PutCollateral {
            collateral_id: 1,
            kind: CollateralKind::Equipment,
            value: Amount::new(1_500_000),
        })?;
        send(&|vendor| MicrofinanceAction::PledgeCollateral {
            loan_id: LoanNumber(vendor.loan_id()),
            owner: vendor.account_id(),
            collateral_id: 1,
            amount: Amount::new(1_200_000),
        })?;
        let policy = ProvisionCoverPolicy {
            guarantee_weight: whole_percent(100),
            collateral: whole_percent(50),
            group: Percent::ZERO,
        };
        let set_policy = MicrofinanceAction::SetCoverPolicy { product_id: TAKINGS_PRODUCT, policy };
        self.execute([(AccountId::ZERO, AgreementAction::Microfinance(set_policy))])?;
        let withdrawals: Vec<Transfer> = vendors
            .iter()
            .map(|vendor| sample_transfer(self.new_id(), vendor.account_id(), CASH_ACCOUNT, 3_000_000))
            .collect();
        self.post_transfers(&withdrawals)
    }

    /// Settles the vendors' card sales of the week. They withdraw most of the money.
    fn settle_vendor_card_sales(&mut self) -> Result<(), Failure> {
        let mut payments = Vec::new();
        for vendor in VENDOR_INDEXES.map(SampleCustomer) {
            let sales = u128::from(200_000 + vendor.pseudorandom_below(100 + self.week, 700_000));
            payments.push(sample_transfer(self.new_id(), CASH_ACCOUNT, CARD_PROCESSOR_ACCOUNT, sales));
            payments.push(sample_transfer(self.new_id(), CARD_PROCESSOR_ACCOUNT, vendor.account_id(), sales));
            payments.push(sample_transfer(
                self.new_id(),
                vendor.account_id(),
                CASH_ACCOUNT,
                sales / 125 * 100,
            ));
        }
        self.post_transfers(&payments)
    }

    /// Pays the month's running costs and writes off hopeless loans.
    fn end_month(&mut self) -> Result<(), Failure> {
        let (year, month, _) = self.business_date.ymd();
        let costs = [(SALARIES_ACCOUNT, 9_000 + 150 * u128::from(self.week)), (PREMISES_ACCOUNT, 3_200)];
        self.post_voucher(&format!("Salaries and rent for {year}-{month:02}"), &costs, CASH_ACCOUNT)?;
        let query = WorkListQuery { days_past_due_min: WRITE_OFF_DAYS_PAST_DUE, ..WorkListQuery::default() };
        for case in collections::overdue_loans(self.ledger, query)?.loans {
            expect_outcome(submit_loan_event(
                self.ledger,
                self.new_id(),
                LoanNumber(case.loan_id.0),
                None,
                LoanAction::WriteOff,
            ))?;
        }
        Ok(())
    }

    /// Contacts every other overdue borrower, starting with the `first` on the work list. Some promise to pay,
    /// and the others get a reminder.
    fn contact_overdue_borrowers(&mut self, first: usize) -> Result<(), Failure> {
        let query = WorkListQuery { days_past_due_min: 1, ..WorkListQuery::default() };
        let cases = collections::overdue_loans(self.ledger, query)?.loans;
        let mut notes = Vec::new();
        for (index, case) in cases.iter().skip(first).step_by(2).enumerate() {
            let (id, kind) = (self.new_id(), index % CONTACT_NOTES.len());
            let (author, text) = (case.officer.clone(), CONTACT_NOTES[kind].to_owned());
            let note = ContactNote {
                id,
                contacted_on: self.business_date.to_string(),
                loan_id: case.loan_id.0,
                author,
                text,
            };
            notes.push((
                collections::borrower_customer_number(case),
                CustomerDetails::default().with_contact_note(&note),
            ));
            if kind == CONTACT_NOTES.len() - 1 {
                let reminded = collections::record_reminders(self.ledger, std::slice::from_ref(case));
                expect_outcome(reminded.map(|mut outcomes| outcomes.remove(0)))?;
            } else {
                let due_on = self.business_date.plus_days(10).unwrap_or(self.business_date);
                expect_outcome(collections::record_payment_promise(
                    self.ledger,
                    case,
                    id,
                    case.overdue.0.unsigned_abs(),
                    due_on,
                ))?;
            }
        }
        if !notes.is_empty() {
            self.customers.upsert_customers(notes)?;
        }
        Ok(())
    }
}
