//! The enumerations that appear in JSON, each with the values that the readers accept and the writers
//! produce. The REST API description lists them under these names.

use crate::values::Choice;
use fen_book::agreement::status::AgreementStatus;
use fen_book::collections::{GroupBy, WorkListSortOrder};
use fen_book::customer::CustomerState;
use fen_book::decision::{DecisionCause, DecisionOutcome, ScoreScale};
use fen_book::loan::allocation::{AllocationTarget, Direction, InAdvance};
use fen_book::loan::classes::Class;
use fen_book::loan::contract::{DownPaymentFrom, InterestOn, Prepayment};
use fen_book::loan::event::{ChargeKind, WaivedDebtKind};
use fen_book::loan::holidays::{Roll, WEEKDAYS};
use fen_book::loan::product::LineKind;
use fen_book::loan::product_status::ProductStatus;
use fen_book::loan::row::RowKind;
use fen_book::loan::status::LoanStatus;
use fen_book::loan::view::LoanState;
use fen_book::microfinance::CollateralKind;
use fen_book::payment_files::BatchState;
use fen_book::{AccountFlags, CreateAccountStatus, CreateTransferStatus, SetLimitStatus, TransferFlags};
use fen_deposits::{
    Backdated, BalanceRule, Booked, ChangeRule, ChargedOverdraft, Compounding, DepositDayCount, EarlyWay,
    MaturedOn, MinimumBy, PostingEvery, RoundedEach, TierRule,
};
use fen_ledger::payment::{PaymentRejection, PaymentState, QuoteStatus};
use fen_ledger::{BusinessEventKind, EntryKind};
use fen_terms::{
    Accrual, Amortisation, DayCount, FlatBase, InterestMethod, LaterDraws, PeriodUnit, RoundingMode, Weekday,
};

/// The name of an enumeration and its values.
pub type EnumNameAndValues = (&'static str, Vec<&'static str>);

/// Lists enums that have `ALL` and `name`, each under its public name.
macro_rules! enumerations {
    ($($name:literal $type:ident,)*) => {
        vec![$(($name, $type::ALL.iter().map(|value| value.name()).collect::<Vec<&'static str>>()),)*]
    };
}

/// Lets requests name the values of enums that have `ALL` and `name`.
macro_rules! choices {
    ($($name:literal $type:ident,)*) => {$(
        impl Choice for $type {
            const NAME: &'static str = $name;

            fn choices() -> impl Iterator<Item = (&'static str, Self)> {
                Self::ALL.iter().map(|value| (value.name(), *value))
            }
        }
    )*};
}

choices! {
    "AllocationDirection" Direction,
    "Amortisation" Amortisation,
    "BackdatedRule" Backdated,
    "BalanceRule" BalanceRule,
    "ChangeRule" ChangeRule,
    "ChargeKind" ChargeKind,
    "ChargedOverdraft" ChargedOverdraft,
    "CollateralKind" CollateralKind,
    "Compounding" Compounding,
    "CustomerState" CustomerState,
    "DebtKind" WaivedDebtKind,
    "DecisionCause" DecisionCause,
    "DecisionOutcome" DecisionOutcome,
    "DownPaymentFrom" DownPaymentFrom,
    "EarlyWithdrawalMethod" EarlyWay,
    "FlatBase" FlatBase,
    "HolidayRoll" Roll,
    "InAdvance" InAdvance,
    "InterestAccrual" Accrual,
    "InterestMethod" InterestMethod,
    "InterestOn" InterestOn,
    "LaterDraws" LaterDraws,
    "LineKind" LineKind,
    "LoanClass" Class,
    "MaturedOn" MaturedOn,
    "MinimumBy" MinimumBy,
    "PeriodUnit" PeriodUnit,
    "PostingDay" Booked,
    "PostingEvery" PostingEvery,
    "Prepayment" Prepayment,
    "RoundedEach" RoundedEach,
    "RoundingMode" RoundingMode,
    "ScoreScale" ScoreScale,
    "TierRule" TierRule,
    "GroupBy" GroupBy,
    "WorkListSortOrder" WorkListSortOrder,
}

impl Choice for AccountFlags {
    const NAME: &'static str = "AccountFlag";

    fn choices() -> impl Iterator<Item = (&'static str, Self)> {
        Self::NAMES.into_iter()
    }
}

impl Choice for TransferFlags {
    const NAME: &'static str = "TransferFlag";

    fn choices() -> impl Iterator<Item = (&'static str, Self)> {
        Self::NAMES.into_iter()
    }
}

impl Choice for AllocationTarget {
    const NAME: &'static str = "AllocationTarget";

    fn choices() -> impl Iterator<Item = (&'static str, Self)> {
        Self::all().map(|target| (target.name(), target))
    }
}

impl Choice for Weekday {
    const NAME: &'static str = "Weekday";

    fn choices() -> impl Iterator<Item = (&'static str, Self)> {
        WEEKDAYS.into_iter().map(|(day, name)| (name, day))
    }
}

impl Choice for DayCount {
    const NAME: &'static str = "DayCount";

    fn choices() -> impl Iterator<Item = (&'static str, Self)> {
        Self::ALL.iter().map(|count| (count.name(), *count))
    }

    fn from_choice_name(name: &str) -> Option<Self> {
        Self::from_common_name(name)
    }
}

impl Choice for DepositDayCount {
    const NAME: &'static str = "DepositDayCount";

    fn choices() -> impl Iterator<Item = (&'static str, Self)> {
        DayCount::ALL.iter().copied().map(Self::Days).chain([Self::Months]).map(|count| (count.name(), count))
    }

    fn from_choice_name(name: &str) -> Option<Self> {
        Self::from_name(name)
    }
}

/// Returns the statuses of write operations.
pub fn status_enumerations() -> Vec<EnumNameAndValues> {
    let mut statuses = enumerations![
        "AccountStatus" CreateAccountStatus,
        "TransferStatus" CreateTransferStatus,
        "LimitStatus" SetLimitStatus,
        "ProductStatus" ProductStatus,
    ];
    statuses.push((
        "LoanStatus",
        distinct_status_names(|number| LoanStatus::from_number(number).map(LoanStatus::name)),
    ));
    let agreements =
        distinct_status_names(|number| AgreementStatus::from_number(number).map(AgreementStatus::name));
    statuses.push(("AgreementStatus", agreements));
    let transfers = CreateTransferStatus::ALL.iter().map(|status| status.name());
    statuses.push((
        "PaymentStatus",
        transfers
            .chain(PaymentRejection::ALL.iter().map(|one| one.name()))
            .chain(QuoteStatus::ALL[1..].iter().map(|one| one.name()))
            .collect(),
    ));
    statuses
}

/// Returns the distinct names of a status that embeds other statuses, which its `ALL` omits.
fn distinct_status_names(name_of: fn(u16) -> Option<&'static str>) -> Vec<&'static str> {
    let mut names = Vec::new();
    for name in (0..=u16::MAX).filter_map(name_of) {
        if !names.contains(&name) {
            names.push(name);
        }
    }
    names
}

/// Returns the enumerations that only responses have, other than statuses.
pub fn response_enumerations() -> Vec<EnumNameAndValues> {
    let mut choices = enumerations!["BusinessEventKind" BusinessEventKind, "PaymentFileState" BatchState, "PaymentState" PaymentState, "QuoteStatus" QuoteStatus,];
    let loan_states = [
        LoanState::Approved,
        LoanState::Cancelled,
        LoanState::Sold,
        LoanState::WrittenOff,
        LoanState::ChargedOff,
        LoanState::Overpaid,
        LoanState::Closed,
        LoanState::Active,
    ];
    let row_kinds = [
        RowKind::Instalment,
        RowKind::DownPayment,
        RowKind::DrawFee,
        RowKind::Arrears,
        RowKind::Prepayment,
        RowKind::Extra,
    ];
    choices.extend([
        ("EntryKind", EntryKind::NAMES.to_vec()),
        ("EntryState", vec!["posted", "reserved", "released"]),
        ("ReservationState", vec!["open", "captured", "voided", "expired"]),
        ("InstalmentKind", row_kinds.map(RowKind::name).to_vec()),
        ("LoanState", loan_states.map(LoanState::name).to_vec()),
    ]);
    choices
}
