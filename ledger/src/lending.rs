//! Lending: products, loan operations and their terms.
//!
//! Each operation is a method, such as [`Ledger::disburse`](crate::Ledger::disburse),
//! [`Ledger::repay`](crate::Ledger::repay) and [`Ledger::close_day`](crate::Ledger::close_day), and a rejection is
//! a [`LendingError`]. [`Ledger::loans`](crate::Ledger::loans) executes many operations in one [`LoanCommand`].
//! `examples/lender.rs` follows a loan from its product to its first instalment.

mod quotes;
mod requests;

pub use fen_book::loan::allocation::{Allocation, AllocationTarget, Direction, InAdvance};
pub use fen_book::loan::classes::Classes;
pub use fen_book::loan::command::{LOAN_OPERATIONS_MAX, LoanCommand, LoanReply};
pub use fen_book::loan::contract::{DownPaymentFrom, InterestOn, Prepayment, SettlementDay};
pub use fen_book::loan::day_end::DayEndReply;
pub use fen_book::loan::event::{ChargeKind, EventId, WaivedDebtKind};
pub use fen_book::loan::fees::{FeeRule, Fees, LateFee};
pub use fen_book::loan::holidays::{Holidays, Roll};
pub use fen_book::loan::money::{MONEY_MAX, Money};
pub use fen_book::loan::order::{
    ALL_AMOUNTS_DUE, LoanAction, LoanOperation, Merchant, Opening, OriginationData, Reschedule,
};
pub use fen_book::loan::pricing::{
    FloatingRate, PercentagePoints, ProductPricingRules, Repricing, SignedPercent,
};
pub use fen_book::loan::product::{Band, Funder, LendingLimits, LineKind, Product, SpecifiedTerms};
pub use fen_book::loan::product_status::ProductStatus;
pub use fen_book::loan::quote::{LoanPricing, PayoffQuote};
pub use fen_book::loan::status::LoanStatus;
pub use fen_book::loan::subsidy::{Compensation, Subsidy};
pub use fen_book::loan::view::{LoanState, LoanView};
pub use fen_book::{LoanNumber, ProductNumber};
pub use fen_terms::{
    Accrual, Amortisation, Day, DayCount, FlatBase, Grace, InterestMethod, LaterDraws, Percent, Period,
    PeriodUnit, Rate, RateBasis, Rounding, RoundingMode,
};
pub use requests::{LendingError, LoanRequest, NewLoan};
