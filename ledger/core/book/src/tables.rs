//! The book's tables as a checkpoint names them, and their pages.

/// The book's tables, numbered for ever.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
#[repr(u16)]
pub enum Table {
    /// Accounts in order of slot.
    Accounts = 1,
    /// Limits of accounts that have one.
    Limits = 2,
    /// Open pending transfers and free slots between them.
    Pendings = 3,
    /// Records of the open chunk.
    Records = 4,
    /// Opening balances of the open chunk.
    Touches = 5,
    /// Part posts of the open chunk.
    PartPosts = 6,
    /// Products and the bank's dates, as bytes.
    Loans = 7,
    /// Loans in order of slot.
    LoanRecords = 8,
    /// What is kept with each loan.
    LoanFacts = 9,
    /// Loan orders as they came.
    LoanEvents = 10,
    /// Fields of loan orders that have no fixed size.
    LoanOrders = 11,
    /// Terms that loans state for themselves.
    LoanTerms = 12,
    /// The registry of payment files, as bytes that tell their own end.
    Batches = 13,
    /// The version of the rules in force, and who asks; not there for the first.
    Behaviour = 14,
    /// Deposit products, as bytes.
    Deposits = 15,
    /// Deposits in the order in which they were opened.
    DepositRecords = 16,
    /// Closing balances of deposits.
    DepositSteps = 17,
    /// Spending rules and holds, as bytes.
    Purposes = 18,
    /// What counted from each day, of deposits whose interest earns nothing itself.
    ValueDays = 19,
    /// Models and policies that decided, as bytes.
    Decisions = 30,
    /// Credit decisions in the order in which they came.
    DecisionRecords = 31,
    /// The lengths of the tables of receivables, as bytes.
    Receivables = 40,
    /// Claims in the order in which they were confirmed.
    Claims = 41,
    /// Who holds what of them.
    ClaimParts = 42,
    /// How parts of them changed hands.
    Handovers = 43,
    /// Who answers for parts.
    Backers = 44,
}

impl Table {
    const ALL: [(u16, Table); 26] = [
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
        (18, Table::Purposes),
        (19, Table::ValueDays),
        (30, Table::Decisions),
        (31, Table::DecisionRecords),
        (40, Table::Receivables),
        (41, Table::Claims),
        (42, Table::ClaimParts),
        (43, Table::Handovers),
        (44, Table::Backers),
    ];

    /// The tables of the open chunk, the products and the payment files: every checkpoint has all their pages, and none
    /// of an earlier one's.
    pub const OF_OPEN_CHUNK: [Table; 10] = [
        Table::Records,
        Table::Touches,
        Table::PartPosts,
        Table::Loans,
        Table::Batches,
        Table::Behaviour,
        Table::Deposits,
        Table::Purposes,
        Table::Decisions,
        Table::Receivables,
    ];

    /// The table's number in a checkpoint.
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
    /// Whose.
    pub table: Table,
    /// Which.
    pub page: u32,
    /// Exactly [`PAGE_BYTES`](crate::pages::PAGE_BYTES).
    pub bytes: Vec<u8>,
}
