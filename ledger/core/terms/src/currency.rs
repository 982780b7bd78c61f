//! The active ISO 4217 currencies as of [`Currency::ISO_4217_LIST_DATE`], with their numbers and decimals, plus those
//! replaced since Fen first listed them. Existing accounts keep a replaced currency, but no new accounts are
//! opened in it.

use core::fmt;

/// An ISO 4217 currency.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Currency {
    index: u8,
}

impl Currency {
    /// The publication date of the ISO 4217 list used here.
    pub const ISO_4217_LIST_DATE: &str = "2026-01-01";

    /// Returns the successor of a currency that is no longer legal tender, such as the euro for the lev.
    pub fn replaced_by(self) -> Option<Currency> {
        let (_, new) = REPLACED_CURRENCIES.iter().find(|(old, _)| *old == self.code())?;
        Self::from_code(new)
    }

    /// Returns the currency with a three-letter code such as `CNY`, or `None` if it is unknown.
    pub fn from_code(code: &str) -> Option<Currency> {
        let position = CURRENCY_TABLE.binary_search_by(|row| row.0.cmp(code)).ok()?;
        Some(Currency { index: u8::try_from(position).ok()? })
    }

    /// Returns the currency with a number such as 156, or `None` if it is unknown.
    pub fn from_number(number: u32) -> Option<Currency> {
        let position = CURRENCY_TABLE.iter().position(|row| u32::from(row.1) == number)?;
        Some(Currency { index: u8::try_from(position).ok()? })
    }

    fn table_row(self) -> (&'static str, u16, u8) {
        CURRENCY_TABLE[usize::from(self.index)]
    }

    /// Returns the three-letter code.
    pub fn code(self) -> &'static str {
        self.table_row().0
    }
    /// Returns the numeric code, which is also the ledger of the accounts in this currency.
    pub fn number(self) -> u32 {
        u32::from(self.table_row().1)
    }
    /// Returns the number of decimals of the minor unit: two for the yuan (fen), none for the yen.
    pub fn decimals(self) -> u8 {
        self.table_row().2
    }
}

impl fmt::Display for Currency {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(self.code())
    }
}

impl fmt::Debug for Currency {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.code())
    }
}

/// Replaced currencies and their successors.
const REPLACED_CURRENCIES: &[(&str, &str)] = &[("BGN", "EUR")];

/// Code, number, decimals; sorted by code.
#[rustfmt::skip]
const CURRENCY_TABLE: &[(&str, u16, u8)] = &[
    ("AED", 784, 2), ("AFN", 971, 2), ("ALL", 8, 2), ("AMD", 51, 2), ("AOA", 973, 2), ("ARS", 32, 2),
    ("AUD", 36, 2), ("AWG", 533, 2), ("AZN", 944, 2), ("BAM", 977, 2), ("BBD", 52, 2), ("BDT", 50, 2),
    ("BGN", 975, 2), ("BHD", 48, 3), ("BIF", 108, 0), ("BMD", 60, 2), ("BND", 96, 2), ("BOB", 68, 2),
    ("BRL", 986, 2), ("BSD", 44, 2), ("BTN", 64, 2), ("BWP", 72, 2), ("BYN", 933, 2), ("BZD", 84, 2),
    ("CAD", 124, 2), ("CDF", 976, 2), ("CHF", 756, 2), ("CLF", 990, 4), ("CLP", 152, 0),
    ("CNY", 156, 2), ("COP", 170, 2), ("CRC", 188, 2), ("CUP", 192, 2), ("CVE", 132, 2),
    ("CZK", 203, 2), ("DJF", 262, 0), ("DKK", 208, 2), ("DOP", 214, 2), ("DZD", 12, 2), ("EGP", 818, 2),
    ("ERN", 232, 2), ("ETB", 230, 2), ("EUR", 978, 2), ("FJD", 242, 2), ("FKP", 238, 2),
    ("GBP", 826, 2), ("GEL", 981, 2), ("GHS", 936, 2), ("GIP", 292, 2), ("GMD", 270, 2),
    ("GNF", 324, 0), ("GTQ", 320, 2), ("GYD", 328, 2), ("HKD", 344, 2), ("HNL", 340, 2),
    ("HTG", 332, 2), ("HUF", 348, 2), ("IDR", 360, 2), ("ILS", 376, 2), ("INR", 356, 2),
    ("IQD", 368, 3), ("IRR", 364, 2), ("ISK", 352, 0), ("JMD", 388, 2), ("JOD", 400, 3),
    ("JPY", 392, 0), ("KES", 404, 2), ("KGS", 417, 2), ("KHR", 116, 2), ("KMF", 174, 0),
    ("KPW", 408, 2), ("KRW", 410, 0), ("KWD", 414, 3), ("KYD", 136, 2), ("KZT", 398, 2),
    ("LAK", 418, 2), ("LBP", 422, 2), ("LKR", 144, 2), ("LRD", 430, 2), ("LSL", 426, 2),
    ("LYD", 434, 3), ("MAD", 504, 2), ("MDL", 498, 2), ("MGA", 969, 2), ("MKD", 807, 2),
    ("MMK", 104, 2), ("MNT", 496, 2), ("MOP", 446, 2), ("MRU", 929, 2), ("MUR", 480, 2),
    ("MVR", 462, 2), ("MWK", 454, 2), ("MXN", 484, 2), ("MYR", 458, 2), ("MZN", 943, 2),
    ("NAD", 516, 2), ("NGN", 566, 2), ("NIO", 558, 2), ("NOK", 578, 2), ("NPR", 524, 2),
    ("NZD", 554, 2), ("OMR", 512, 3), ("PAB", 590, 2), ("PEN", 604, 2), ("PGK", 598, 2),
    ("PHP", 608, 2), ("PKR", 586, 2), ("PLN", 985, 2), ("PYG", 600, 0), ("QAR", 634, 2),
    ("RON", 946, 2), ("RSD", 941, 2), ("RUB", 643, 2), ("RWF", 646, 0), ("SAR", 682, 2), ("SBD", 90, 2),
    ("SCR", 690, 2), ("SDG", 938, 2), ("SEK", 752, 2), ("SGD", 702, 2), ("SHP", 654, 2),
    ("SLE", 925, 2), ("SOS", 706, 2), ("SRD", 968, 2), ("SSP", 728, 2), ("STN", 930, 2),
    ("SVC", 222, 2), ("SYP", 760, 2), ("SZL", 748, 2), ("THB", 764, 2), ("TJS", 972, 2),
    ("TMT", 934, 2), ("TND", 788, 3), ("TOP", 776, 2), ("TRY", 949, 2), ("TTD", 780, 2),
    ("TWD", 901, 2), ("TZS", 834, 2), ("UAH", 980, 2), ("UGX", 800, 0), ("USD", 840, 2),
    ("UYU", 858, 2), ("UYW", 927, 4), ("UZS", 860, 2), ("VED", 926, 2), ("VES", 928, 2), ("VND", 704, 0),
    ("VUV", 548, 0), ("WST", 882, 2), ("XAD", 396, 2), ("XAF", 950, 0), ("XCD", 951, 2), ("XCG", 532, 2),
    ("XOF", 952, 0),
    ("XPF", 953, 0), ("YER", 886, 2), ("ZAR", 710, 2), ("ZMW", 967, 2), ("ZWG", 924, 2),
];

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn table_is_sorted_and_numbers_are_unique() {
        assert!(CURRENCY_TABLE.is_sorted_by(|a, b| a.0 < b.0));
        let mut numbers: Vec<u16> = CURRENCY_TABLE.iter().map(|row| row.1).collect();
        numbers.sort_unstable();
        assert!(numbers.is_sorted_by(|a, b| a < b));
        assert!(CURRENCY_TABLE.len() <= 256);
    }

    #[test]
    fn lookup_by_code_and_number() {
        for row in CURRENCY_TABLE {
            let currency = Currency::from_code(row.0).unwrap();
            assert_eq!(Currency::from_number(u32::from(row.1)), Some(currency));
            assert_eq!((currency.code(), currency.decimals()), (row.0, row.2));
        }
        assert_eq!(Currency::from_code("CNY").unwrap().number(), 156);
        assert_eq!(Currency::from_code("JPY").unwrap().decimals(), 0);
        assert_eq!(Currency::from_code("cny"), None);
        assert_eq!(Currency::from_code("XXX"), None);
        assert_eq!(Currency::from_code("ANG"), None);
        assert_eq!(
            Currency::from_code("XCG").map(|guilder| (guilder.number(), guilder.decimals())),
            Some((532, 2))
        );
    }

    #[test]
    fn replaced_currency_reports_its_successor() {
        let [lev, euro] = ["BGN", "EUR"].map(|code| Currency::from_code(code).unwrap());
        assert_eq!((lev.replaced_by(), euro.replaced_by()), (Some(euro), None));
        assert_eq!(Currency::from_number(975), Some(lev));
        for (old, new) in REPLACED_CURRENCIES {
            assert!(Currency::from_code(old).is_some() && Currency::from_code(new).is_some());
        }
    }
}
