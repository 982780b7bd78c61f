//! The book's tables as identified in a checkpoint, and their pages.

/// The book's tables. The numbers must never change.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
#[repr(u16)]
pub enum Table {
    /// Accounts in slot order.
    Accounts = 1,
    /// Limits of accounts that have one.
    Limits = 2,
    /// Open pending transfers, and the free slots between them.
    Pendings = 3,
    /// Records of the open chunk.
    Records = 4,
    /// Opening balances of the open chunk.
    Touches = 5,
    /// Partial posts of the open chunk.
    PartPosts = 6,
    /// Products and the bank's dates, as bytes.
    Loans = 7,
    /// Loans in slot order.
    LoanRecords = 8,
    /// The metadata of each loan.
    LoanFacts = 9,
    /// Loan commands in arrival order.
    LoanEvents = 10,
    /// The variable-size fields of loan commands.
    LoanOrders = 11,
    /// Loan-specific terms.
    LoanTerms = 12,
    /// The payment file registry, as self-delimiting bytes.
    Batches = 13,
    /// The active behaviour version and the current caller. Absent under the first version.
    Behaviour = 14,
    /// Deposit products, as bytes.
    Deposits = 15,
    /// Deposits in the order they were opened.
    DepositRecords = 16,
    /// Closing balances of deposits.
    DepositSteps = 17,
    /// Spending rules and holds, as bytes.
    Restrictions = 18,
    /// The table of amounts by value date, for deposits whose interest does not compound.
    ValueDays = 19,
    /// The highest id that has a marker. Absent if there is none.
    RegisteredIds = 20,
    /// The models and policies used in decisions, as bytes.
    Decisions = 30,
    /// Credit decisions in arrival order.
    DecisionRecords = 31,
    /// The lengths of the receivables tables, as bytes.
    Receivables = 40,
    /// Claims in the order they were confirmed.
    Claims = 41,
    /// The parts of claims and their holders.
    ClaimParts = 42,
    /// The transfers of parts between holders.
    Handovers = 43,
    /// The parties with recourse liability for parts.
    Backers = 44,
    /// Takings loans and security, as bytes.
    Microfinance = 50,
    /// The records that are not in memory, and the bounds of their indexes, as bytes.
    Retirement = 90,
    /// The leaves of the indexes of retired records.
    RetiredIds = 91,
    /// Officers, branches and promises to pay, as bytes.
    Collections = 60,
    /// The collection case of each loan.
    CollectionCases = 61,
    /// The portfolio totals of past month-ends.
    MonthEndTotals = 62,
}

impl Table {
    const ALL: [(u16, Table); 33] = [
        (1, Table::Accounts),
        (2, Table::Limits),
        (3, Table::Pendings),
        (4, Table::Records),
        (5, Table::Touches),
        (6, Table::PartPosts),
        (7, Table::Loans),
        (8, Table::LoanRecords),
        (9, Table::LoanFacts),
        (10, Table::LoanEvents),
        (11, Table::LoanOrders),
        (12, Table::LoanTerms),
        (13, Table::Batches),
        (14, Table::Behaviour),
        (15, Table::Deposits),
        (16, Table::DepositRecords),
        (17, Table::DepositSteps),
        (18, Table::Restrictions),
        (19, Table::ValueDays),
        (20, Table::RegisteredIds),
        (30, Table::Decisions),
        (31, Table::DecisionRecords),
        (40, Table::Receivables),
        (41, Table::Claims),
        (42, Table::ClaimParts),
        (43, Table::Handovers),
        (44, Table::Backers),
        (50, Table::Microfinance),
        (90, Table::Retirement),
        (91, Table::RetiredIds),
        (60, Table::Collections),
        (61, Table::CollectionCases),
        (62, Table::MonthEndTotals),
    ];

    /// The tables of the open chunk, and those that are stored as bytes, such as the products and the payment
    /// files. Every checkpoint contains all of their pages and reuses none from an earlier checkpoint.
    pub const REWRITTEN_BY_EVERY_CHECKPOINT: [Table; 14] = [
        Table::Records,
        Table::Touches,
        Table::PartPosts,
        Table::Loans,
        Table::Batches,
        Table::Behaviour,
        Table::Deposits,
        Table::Restrictions,
        Table::RegisteredIds,
        Table::Decisions,
        Table::Microfinance,
        Table::Receivables,
        Table::Retirement,
        Table::Collections,
    ];

    /// Returns the table's number in a checkpoint.
    pub fn number(self) -> u16 {
        Self::ALL.iter().find(|(_, table)| *table == self).map_or(0, |(number, _)| *number)
    }

    pub(crate) fn from_number(number: u16) -> Option<Self> {
        Self::ALL.iter().find(|(candidate, _)| *candidate == number).map(|(_, table)| *table)
    }
}

/// One page of one table.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct TablePage {
    /// The table.
    pub table: Table,
    /// The page number.
    pub page: u32,
    /// The page's contents: exactly `PAGE_BYTES` bytes.
    pub bytes: Vec<u8>,
}
