//! A chart's file: TOML as people write it, or CSV as spreadsheets save it.

use super::{AccountKind, Chart, ChartAccount};
use fen_book::loan::control::Role;
use fen_payments::figure;
use fen_tabular::{Table, TableForm, folded, from_toml, plain_number, same_name};
use fen_terms::Currency;
use serde::Deserialize;
use std::collections::BTreeMap;
use toml::Spanned;

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct File {
    name: String,
    currency: String,
    retained_earnings: String,
    between_branches: Option<String>,
    #[serde(default = "january")]
    year_begins: u32,
    account: Vec<WrittenAccount>,
}

fn january() -> u32 {
    1
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct WrittenAccount {
    number: Spanned<String>,
    name: String,
    kind: AccountKind,
    #[serde(default)]
    branch: String,
    #[serde(default)]
    codes: Vec<u16>,
    #[serde(default)]
    roles: Vec<String>,
    #[serde(default)]
    products: Vec<Id>,
    overdrawn: Option<String>,
}

/// An id, as a number or a text.
#[derive(Deserialize)]
#[serde(untagged)]
enum Id {
    Number(u64),
    Text(String),
}

/// The columns of a chart as CSV.
const COLUMNS: [&str; 8] = ["number", "name", "kind", "branch", "codes", "roles", "products", "overdrawn"];

/// The kind of a row that states what stands above the accounts in TOML.
const SETTING: &str = "setting";

/// Roles that several control accounts share: what each funder is owed.
const FUNDERS: &str = "funder_payable";

/// What a chart states of itself.
struct ChartHead {
    name: String,
    currency: String,
    retained_earnings: String,
    between_branches: Option<String>,
    year_begins: u32,
}

impl Chart {
    /// Reads a chart in TOML.
    ///
    /// # Errors
    /// Every fault of the file, each with its line and what to do.
    pub fn parse(text: &str) -> Result<Self, Vec<String>> {
        let file: File = from_toml(text).map_err(|what| vec![what])?;
        let (mut accounts, mut faults) = (Vec::new(), Vec::new());
        for written in file.account {
            let before = text.get(..written.number.span().start).unwrap_or_default();
            let line = before.matches('\n').count() + 1;
            let mut products = Vec::new();
            for id in written.products {
                let id = match id {
                    Id::Number(number) => Some(u128::from(number)),
                    Id::Text(text) => figure::id(&text),
                };
                match id {
                    Some(id) => products.push(id),
                    None => {
                        faults
                            .push(format!("line {line}: a product is no id: write it as its own file does"));
                    }
                }
            }
            let roles = roles(written.roles.iter().map(String::as_str), line, &mut faults);
            accounts.push(ChartAccount {
                number: written.number.into_inner(),
                name: written.name,
                kind: written.kind,
                branch: written.branch,
                codes: written.codes,
                roles,
                products,
                overdrawn: written.overdrawn,
                line,
            });
        }
        let File { name, currency, retained_earnings, between_branches, year_begins, .. } = file;
        let head = ChartHead { name, currency, retained_earnings, between_branches, year_begins };
        Self::of(head, accounts, faults)
    }

    /// Reads a chart as a table with the columns `number, name, kind, branch, codes, roles, products, overdrawn`; several values in a cell
    /// are separated by spaces. What TOML states above the accounts are rows of the kind `setting`: `currency,CNY,setting`.
    ///
    /// # Errors
    /// As [`Chart::parse`].
    pub fn parse_csv(name: &str, bytes: &[u8]) -> Result<Self, Vec<String>> {
        let one = |what: String| vec![what];
        let columns = COLUMNS.map(str::to_owned).to_vec();
        let form = TableForm { columns, may_be_short: true, ..TableForm::default() };
        let mut table = Table::open(bytes, &form).map_err(|fault| one(fault.to_string()))?;
        let mut places = [None; COLUMNS.len()];
        for (place, column) in places.iter_mut().zip(COLUMNS) {
            *place = table.column(column).map_err(|fault| one(fault.to_string()))?;
        }
        if let Some((_, column)) = places.iter().zip(COLUMNS).take(3).find(|(place, _)| place.is_none()) {
            return Err(one(format!("there is no column '{column}': a chart has {}", COLUMNS.join(", "))));
        }
        let (mut accounts, mut faults, mut settings) = (Vec::new(), Vec::new(), BTreeMap::new());
        while let Some(row) = table.next_row().map_err(|fault| one(fault.to_string()))? {
            let cells = places.map(|place| place.map_or("", |place| row.cell(place).trim()));
            if same_name(cells[2], SETTING) {
                settings.insert(folded(cells[0]).replace(' ', "_"), cells[1].to_owned());
                continue;
            }
            let line = usize::try_from(row.line()).unwrap_or(usize::MAX);
            accounts.extend(account(cells, line, &mut faults));
        }
        let mut stated = |key: &str| {
            settings.remove(key).unwrap_or_else(|| {
                faults.push(format!("{key} is not stated: add the row {key},VALUE,{SETTING}"));
                String::new()
            })
        };
        let (currency, retained_earnings) = (stated("currency"), stated("retained_earnings"));
        let between_branches = settings.remove("between_branches");
        let year_begins = settings.remove("year_begins").map_or(Ok(1), |month| month.parse()).unwrap_or(0);
        let name = name.to_owned();
        let head = ChartHead { name, currency, retained_earnings, between_branches, year_begins };
        Self::of(head, accounts, faults)
    }

    fn of(
        head: ChartHead,
        accounts: Vec<ChartAccount>,
        mut faults: Vec<String>,
    ) -> Result<Self, Vec<String>> {
        let Some(currency) = Currency::from_code(&folded(&head.currency).to_uppercase()) else {
            faults.push(format!("currency: '{}' is no ISO 4217 code such as CNY", head.currency));
            return Err(faults);
        };
        let mut chart = Self {
            name: head.name,
            currency,
            retained_earnings: head.retained_earnings,
            between_branches: head.between_branches,
            year_begins: head.year_begins,
            accounts,
            codes: BTreeMap::new(),
            roles: BTreeMap::new(),
            overdrawn: BTreeMap::new(),
        };
        if !(1..=12).contains(&chart.year_begins) {
            faults.push("year_begins: state the first month of the business year, from 1 to 12".to_owned());
        }
        faults.append(&mut chart.index());
        faults.append(&mut chart.contradictions());
        faults.append(&mut chart.place_overdrawn());
        if faults.is_empty() { Ok(chart) } else { Err(faults) }
    }
}

/// An account from the cells of its row.
fn account(cells: [&str; COLUMNS.len()], line: usize, faults: &mut Vec<String>) -> Option<ChartAccount> {
    let [number, name, kind, branch, codes, roles_cell, products, overdrawn] = cells;
    let Some(kind) = AccountKind::ALL.into_iter().find(|known| same_name(known.name(), kind)) else {
        let kinds = AccountKind::ALL.map(AccountKind::name).join(", ");
        faults.push(format!("line {line}: '{kind}' is no kind of account: write one of {kinds}"));
        return None;
    };
    let mut each = |text: &str, what: &str| {
        // A cell with one number is a number to a spreadsheet, which writes 1001.0 or 1,001.
        let number = |word: &str| figure::id(&plain_number(word).map_or(word.into(), |(digits, _)| digits));
        let ids: Option<Vec<u128>> = text.split_whitespace().map(number).collect();
        ids.unwrap_or_else(|| {
            faults.push(format!("line {line}: '{text}' are no {what}: separate numbers by spaces"));
            Vec::new()
        })
    };
    let (codes, products) = (each(codes, "codes"), each(products, "products"));
    let codes: Result<Vec<u16>, _> = codes.into_iter().map(u16::try_from).collect();
    let codes = codes.unwrap_or_else(|_| {
        faults.push(format!("line {line}: a code is above {}", u16::MAX));
        Vec::new()
    });
    let roles = roles(roles_cell.split_whitespace(), line, faults);
    let [number, name, branch] = [number, name, branch].map(str::to_owned);
    let overdrawn = (!overdrawn.is_empty()).then(|| overdrawn.to_owned());
    Some(ChartAccount { number, name, kind, branch, codes, roles, products, overdrawn, line })
}

fn roles<'a>(names: impl Iterator<Item = &'a str>, line: usize, faults: &mut Vec<String>) -> Vec<Role> {
    let mut roles = Vec::new();
    for name in names {
        let is_meant =
            |role: &&Role| role.name() == name || (name == FUNDERS && role.name().starts_with(FUNDERS));
        let before = roles.len();
        roles.extend(Role::ALL.iter().filter(is_meant));
        if roles.len() == before {
            let known = Role::ALL.iter().map(|role| role.name()).filter(|name| !name.starts_with(FUNDERS));
            let known = known.collect::<Vec<_>>().join(", ");
            faults.push(format!("line {line}: '{name}' is no control role: these are {known}, {FUNDERS}"));
        }
    }
    roles
}
