//! Chart validation: missing and duplicate mappings are reported with their line and a remedy.

use crate::bank::{CUSTOMER, books, chart, open};
use fen_accounting::balances::balances_by_mapping_key;
use fen_accounting::chart::UnmappedBalance;
use fen_accounting::{Chart, ChartMappingKey};
use fen_book::loan::control::Role;

const CHART_HEADER_TOML: &str = "name = \"x\"\ncurrency = \"CNY\"\nretained_earnings = \"3\"\n";
const RETAINED_EARNINGS_TOML: &str =
    "[[account]]\nnumber = \"3\"\nname = \"earnings\"\nkind = \"equity\"\ncodes = [3]\n";

fn errors(accounts: &str) -> Vec<String> {
    Chart::parse(&format!("{CHART_HEADER_TOML}{RETAINED_EARNINGS_TOML}{accounts}"))
        .unwrap_err()
        .iter()
        .map(ToString::to_string)
        .collect()
}

#[test]
fn example_charts_map_all_accounts_and_roles() {
    let books = books();
    let chinese = Chart::parse(include_str!("../../../../ops/examples/gl/chinese-standard.toml")).unwrap();
    for chart in [chart(), chinese] {
        let balances = balances_by_mapping_key(&books, None, &|role| chart.splits_by_product(role)).unwrap();
        assert_eq!(chart.unmapped_balances(&balances), [], "{}", chart.name);
        for role in Role::ALL {
            assert!(
                chart.index_of(ChartMappingKey::LoanControlAccount { role: *role, product: None }).is_some(),
                "{}",
                role.name()
            );
        }
    }
}

#[test]
fn duplicate_and_missing_mappings_are_reported() {
    let errors = errors(
        "[[account]]\nnumber = \"1\"\nname = \"a\"\nkind = \"asset\"\ncodes = [7]\n\
         [[account]]\nnumber = \"2\"\nname = \"b\"\nkind = \"asset\"\ncodes = [7]\nroles = [\"interest_income\", \"income\"]\n",
    );
    assert!(
        errors.iter().any(|error| error.contains("line 15: code 7 is already mapped to 1 a (line 10)")),
        "{errors:#?}"
    );
    assert!(
        errors.iter().any(|error| error.starts_with("line 15: 'income' is not a control role")),
        "{errors:#?}"
    );
    assert!(
        errors
            .iter()
            .any(|error| error
                .contains("role interest_income is of kind income, but account 2 is of kind asset")),
        "{errors:#?}"
    );
    let books = books();
    open(&books, 77, 156, 7777);
    let chart = chart();
    let balances = balances_by_mapping_key(&books, None, &|role| chart.splits_by_product(role)).unwrap();
    let missing = chart.unmapped_balances(&balances);
    assert_eq!(missing.iter().map(UnmappedBalance::description).collect::<Vec<_>>(), ["code 7777"]);
    assert!(
        missing[0].suggested_toml().ends_with("kind = \"asset\"\ncodes = [7777]"),
        "{}",
        missing[0].suggested_toml()
    );
    assert!(
        chart.unused_codes(&balances).contains(&2101)
            && !chart.unused_codes(&balances).contains(&u16::try_from(CUSTOMER).unwrap())
    );
}

#[test]
fn product_can_be_mapped_separately() {
    let accounts = "[[account]]\nnumber = \"1\"\nname = \"loans\"\nkind = \"asset\"\nroles = [\"principal\"]\n\
        [[account]]\nnumber = \"2\"\nname = \"small loans\"\nkind = \"asset\"\nroles = [\"principal\"]\nproducts = [102]\n";
    let chart = Chart::parse(&format!("{CHART_HEADER_TOML}{RETAINED_EARNINGS_TOML}{accounts}")).unwrap();
    let index_of =
        |product| chart.index_of(ChartMappingKey::LoanControlAccount { role: Role::Principal, product });
    assert_eq!((index_of(None), index_of(Some(102)), index_of(Some(101))), (Some(1), Some(2), Some(1)));
    assert!(chart.splits_by_product(Role::Principal) && !chart.splits_by_product(Role::FeeIncome));
    assert_eq!(chart.unknown_products(&[101]).len(), 1);
}

#[test]
fn chart_parses_from_csv() {
    let table = "number;name;kind;branch;codes;roles;products\ncurrency;CNY;setting\nretained_earnings;3;setting\n\
        1;Cash;Asset;north;1001 1002\n1;Cash;asset;south;1003\n2;Loans;asset;;;principal;101 102\n3;Earnings;equity;;3\n";
    let chart = Chart::parse_csv("ours", table.as_bytes()).unwrap();
    assert_eq!((chart.accounts.len(), chart.retained_earnings_code()), (4, 3));
    assert_eq!(chart.accounts[1].title(), "1 Cash (south)");
    assert_eq!(chart.accounts[2].products, [101, 102]);
    let errors = Chart::parse_csv("ours", b"number,name,kind,codes\n1,Cash,money,1\n").unwrap_err();
    assert!(errors[0].to_string().starts_with("line 2: 'money' is not an account kind"), "{errors:?}");
}
