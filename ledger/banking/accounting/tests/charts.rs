//! Charts: what has no place or two is named with its line, and with what mends it.

use crate::bank::{CUSTOMER, books, chart, open};
use fen_accounting::chart::Missing;
use fen_accounting::held::held;
use fen_accounting::{BalanceSource, Chart};
use fen_book::loan::control::Role;

const HEAD: &str = "name = \"x\"\ncurrency = \"CNY\"\nretained_earnings = \"3\"\n";
const RETAINED: &str = "[[account]]\nnumber = \"3\"\nname = \"earnings\"\nkind = \"equity\"\ncodes = [3]\n";

fn faults(accounts: &str) -> Vec<String> {
    Chart::parse(&format!("{HEAD}{RETAINED}{accounts}")).unwrap_err()
}

#[test]
fn both_examples_place_everything_that_a_bank_has() {
    let books = books();
    let chinese = Chart::parse(include_str!("../../../../ops/examples/gl/chinese-standard.toml")).unwrap();
    for chart in [chart(), chinese] {
        let held = held(&books, None, &|role| chart.splits(role)).unwrap();
        assert_eq!(chart.missing(&held), [], "{}", chart.name);
        for role in Role::ALL {
            assert!(
                chart.place(BalanceSource::Loans { role: *role, product: None }).is_some(),
                "{}",
                role.name()
            );
        }
    }
}

#[test]
fn what_has_two_places_or_none_is_named() {
    let two = faults(
        "[[account]]\nnumber = \"1\"\nname = \"a\"\nkind = \"asset\"\ncodes = [7]\n\
         [[account]]\nnumber = \"2\"\nname = \"b\"\nkind = \"asset\"\ncodes = [7]\nroles = [\"interest_income\", \"income\"]\n",
    );
    assert!(
        two.iter().any(|fault| fault.contains("line 15: code 7 has a place already: 1 a (line 10)")),
        "{two:#?}"
    );
    assert!(two.iter().any(|fault| fault.starts_with("line 15: 'income' is no control role")), "{two:#?}");
    assert!(
        two.iter().any(|fault| fault.contains("role interest_income is income, and account 2 is asset")),
        "{two:#?}"
    );
    let books = books();
    open(&books, 77, 156, 7777);
    let chart = chart();
    let held = held(&books, None, &|role| chart.splits(role)).unwrap();
    let missing = chart.missing(&held);
    assert_eq!(missing.iter().map(Missing::what).collect::<Vec<_>>(), ["code 7777"]);
    assert!(missing[0].remedy().ends_with("kind = \"asset\"\ncodes = [7777]"), "{}", missing[0].remedy());
    assert!(
        chart.unused(&held).contains(&2101)
            && !chart.unused(&held).contains(&u16::try_from(CUSTOMER).unwrap())
    );
}

#[test]
fn a_product_may_stand_apart_from_all_others() {
    let accounts = "[[account]]\nnumber = \"1\"\nname = \"loans\"\nkind = \"asset\"\nroles = [\"principal\"]\n\
        [[account]]\nnumber = \"2\"\nname = \"small loans\"\nkind = \"asset\"\nroles = [\"principal\"]\nproducts = [102]\n";
    let chart = Chart::parse(&format!("{HEAD}{RETAINED}{accounts}")).unwrap();
    let place = |product| chart.place(BalanceSource::Loans { role: Role::Principal, product });
    assert_eq!((place(None), place(Some(102)), place(Some(101))), (Some(1), Some(2), Some(1)));
    assert!(chart.splits(Role::Principal) && !chart.splits(Role::FeeIncome));
    assert_eq!(chart.unknown_products(&[101]).len(), 1);
}

#[test]
fn a_chart_may_be_a_table() {
    let table = "number;name;kind;branch;codes;roles;products\ncurrency;CNY;setting\nretained_earnings;3;setting\n\
        1;Cash;Asset;north;1001 1002\n1;Cash;asset;south;1003\n2;Loans;asset;;;principal;101 102\n3;Earnings;equity;;3\n";
    let chart = Chart::parse_csv("ours", table.as_bytes()).unwrap();
    assert_eq!((chart.accounts.len(), chart.retained_code()), (4, 3));
    assert_eq!(chart.accounts[1].title(), "1 Cash (south)");
    assert_eq!(chart.accounts[2].products, [101, 102]);
    let faults = Chart::parse_csv("ours", b"number,name,kind,codes\n1,Cash,money,1\n").unwrap_err();
    assert!(faults[0].starts_with("line 2: 'money' is no kind of account"), "{faults:?}");
}
