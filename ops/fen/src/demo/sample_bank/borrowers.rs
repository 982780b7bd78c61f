//! The sample bank's customers: who they are, what they borrow, and when their income stops.
//!
//! Everything is a function of the customer's index, so the bank is the same on every run.

use fen_book::AccountId;
use fen_customers::{CustomerDetails, DetailField};
use fen_workflows::starter::{LOAN_PRODUCTS, StarterProduct};
use std::ops::Range;

/// The number of the first customer.
const FIRST_CUSTOMER: u64 = 1_001;

/// The number of the first customer's loan.
const FIRST_LOAN: u128 = 7_000_001;

const FAMILY_NAMES: [(&str, &str); 17] = [
    ("Wang", "王"),
    ("Li", "李"),
    ("Zhang", "张"),
    ("Liu", "刘"),
    ("Chen", "陈"),
    ("Yang", "杨"),
    ("Zhao", "赵"),
    ("Huang", "黄"),
    ("Zhou", "周"),
    ("Wu", "吴"),
    ("Xu", "徐"),
    ("Sun", "孙"),
    ("Hu", "胡"),
    ("Zhu", "朱"),
    ("Gao", "高"),
    ("Lin", "林"),
    ("Guo", "郭"),
];

const GIVEN_NAMES: [(&str, &str); 19] = [
    ("Wei", "伟"),
    ("Fang", "芳"),
    ("Na", "娜"),
    ("Min", "敏"),
    ("Jing", "静"),
    ("Qiang", "强"),
    ("Lei", "磊"),
    ("Jun", "军"),
    ("Yan", "艳"),
    ("Jie", "杰"),
    ("Xiuying", "秀英"),
    ("Tao", "涛"),
    ("Ming", "明"),
    ("Chao", "超"),
    ("Xia", "霞"),
    ("Ping", "平"),
    ("Gang", "刚"),
    ("Guiying", "桂英"),
    ("Hui", "慧"),
];

const STREET_NAMES: [&str; 4] = ["Market Street", "Harbour Road", "Temple Lane", "Station Square"];

/// Each loan officer and their branch.
const OFFICERS_AND_BRANCHES: [(&str, &str); 5] = [
    ("Anna", "Old Town"),
    ("Bo", "Old Town"),
    ("Chen", "Harbour"),
    ("Dara", "Harbour"),
    ("Emil", "North Market"),
];

/// The smallest loan in yuan under each of the products. The largest is four times as much.
const LOAN_AMOUNTS_YUAN_MIN: [u128; 3] = [10_000, 30_000, 8_000];

/// A customer, by zero-based index.
#[derive(Clone, Copy)]
pub(super) struct SampleCustomer(pub(super) u32);

impl SampleCustomer {
    /// Returns a number below `limit` that depends only on the customer and the purpose (SplitMix64).
    pub(super) fn pseudorandom_below(self, purpose: u32, limit: u32) -> u32 {
        let mut mixed = (u64::from(self.0) << 32 | u64::from(purpose)).wrapping_add(0x9E37_79B9_7F4A_7C15);
        mixed = (mixed ^ (mixed >> 30)).wrapping_mul(0xBF58_476D_1CE4_E5B9);
        mixed = (mixed ^ (mixed >> 27)).wrapping_mul(0x94D0_49BB_1331_11EB);
        u32::try_from((mixed ^ (mixed >> 31)) % u64::from(limit)).unwrap_or(0)
    }

    pub(super) fn customer_number(self) -> u64 {
        FIRST_CUSTOMER + u64::from(self.0)
    }

    pub(super) fn account_id(self) -> AccountId {
        AccountId::new(u128::from(self.customer_number()) << 64 | 1)
    }

    pub(super) fn generate_customer_details(self) -> CustomerDetails {
        let index = self.0 as usize;
        let (family, given) =
            (FAMILY_NAMES[index % FAMILY_NAMES.len()], GIVEN_NAMES[index % GIVEN_NAMES.len()]);
        let address =
            format!("{} {}", 1 + self.pseudorandom_below(1, 180), STREET_NAMES[index % STREET_NAMES.len()]);
        CustomerDetails::default()
            .with(DetailField::Name, &format!("{} {}", family.0, given.0))
            .with(DetailField::OtherName, &format!("{}{}", family.1, given.1))
            .with(
                DetailField::Phone,
                &format!("555 01{:02} {:04}", self.0 % 100, self.pseudorandom_below(2, 10_000)),
            )
            .with(DetailField::Address, &address)
    }

    pub(super) fn loan_id(self) -> u128 {
        FIRST_LOAN + u128::from(self.0)
    }

    pub(super) fn loan_product(self) -> StarterProduct {
        LOAN_PRODUCTS[self.product_index()]
    }

    fn product_index(self) -> usize {
        [0, 0, 1, 0, 2][self.0 as usize % 5]
    }

    /// Returns the loan officer and the branch.
    pub(super) fn officer_and_branch(self) -> (&'static str, &'static str) {
        OFFICERS_AND_BRANCHES[self.pseudorandom_below(3, 5) as usize]
    }

    /// Returns the amount borrowed, in fen.
    pub(super) fn principal_minor_units(self) -> u128 {
        LOAN_AMOUNTS_YUAN_MIN[self.product_index()] * u128::from(10 + self.pseudorandom_below(4, 31)) * 10
    }

    /// Returns what the borrower sets aside each week, in fen: slightly more than the instalments need.
    pub(super) fn weekly_income(self) -> u128 {
        let StarterProduct { annual_percent, term_months, .. } = self.loan_product();
        let instalment = self.principal_minor_units() / term_months
            + self.principal_minor_units() * annual_percent / 2_100;
        instalment / 400 * 100
    }

    /// Returns the weeks after the disbursement in which the borrower has no income. One in 25 never pays again,
    /// and about one in four catches up after a few bad months. The first ten borrowers always pay.
    pub(super) fn weeks_without_income(self) -> Range<u32> {
        let first = 3 + self.pseudorandom_below(5, 26);
        match self.0 {
            0..10 => 0..0,
            13 => 4..u32::MAX,
            index if index % 25 == 11 => first..u32::MAX,
            _ if self.pseudorandom_below(6, 4) == 0 => first..first + 7 + self.pseudorandom_below(7, 9),
            _ => 0..0,
        }
    }
}
