//! Parses a chart file: handwritten TOML, or CSV exported from a spreadsheet.

use super::error::{ChartAccountError, ChartError};
use super::{AccountKind, Chart, ChartAccount};
use fen_book::loan::control::Role;
use fen_payments::values;
use fen_tabular::{TableConfig, TableReader, canonical_name, from_toml, parse_formatted_integer, same_name};
use fen_terms::Currency;
use serde::Deserialize;
use std::collections::BTreeMap;
use toml::Spanned;

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct RawChart {
    name: String,
    currency: String,
    retained_earnings: String,
    #[serde(rename = "between_branches")]
    inter_branch_account: Option<String>,
    #[serde(default = "january")]
    #[serde(rename = "year_begins")]
    fiscal_year_start_month: u32,
    account: Vec<RawChartAccount>,
}

fn january() -> u32 {
    1
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct RawChartAccount {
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
    #[serde(rename = "overdrawn")]
    overdraft_account_number: Option<String>,
}

/// An id, given as a number or a string.
#[derive(Deserialize)]
#[serde(untagged)]
enum Id {
    Number(u64),
    Text(String),
}

/// The columns of a CSV chart.
const CSV_COLUMNS: [&str; 8] =
    ["number", "name", "kind", "branch", "codes", "roles", "products", "overdrawn"];

/// The `kind` of a CSV row that holds one of the top-level TOML settings.
const SETTING_ROW_KIND: &str = "setting";

/// The role name shared by the control accounts for amounts payable to each funder.
const FUNDER_PAYABLE_ROLE: &str = "funder_payable";

/// A chart's top-level settings.
struct ChartHeader {
    name: String,
    currency: String,
    retained_earnings_account: String,
    inter_branch_account: Option<String>,
    fiscal_year_start_month: u32,
}

impl Chart {
    /// Parses a TOML chart.
    ///
    /// # Errors
    /// Returns all errors in the file, each with its line number and a remedy.
    pub fn parse(text: &str) -> Result<Self, Vec<ChartError>> {
        let file: RawChart = from_toml(text).map_err(|error| vec![error.into()])?;
        let (mut accounts, mut errors) = (Vec::new(), Vec::new());
        for raw in file.account {
            let before = text.get(..raw.number.span().start).unwrap_or_default();
            let source_line = before.matches('\n').count() + 1;
            let mut products = Vec::new();
            for id in raw.products {
                let id = match id {
                    Id::Number(number) => Some(u128::from(number)),
                    Id::Text(text) => values::parse_id(&text),
                };
                match id {
                    Some(id) => products.push(id),
                    None => errors.push(ChartAccountError::InvalidProductId.at_line(source_line)),
                }
            }
            let roles = roles(raw.roles.iter().map(String::as_str), source_line, &mut errors);
            accounts.push(ChartAccount {
                number: raw.number.into_inner(),
                name: raw.name,
                kind: raw.kind,
                branch: raw.branch,
                ledger_account_codes: raw.codes,
                control_account_roles: roles,
                products,
                overdraft_account_number: raw.overdraft_account_number,
                source_line,
            });
        }
        let RawChart {
            name, currency, retained_earnings, inter_branch_account, fiscal_year_start_month, ..
        } = file;
        let header = ChartHeader {
            name,
            currency,
            retained_earnings_account: retained_earnings,
            inter_branch_account,
            fiscal_year_start_month,
        };
        Self::build(header, accounts, errors)
    }

    /// Parses a CSV chart with the columns `number, name, kind, branch, codes, roles, products, overdrawn`.
    /// Multiple values in a cell are separated by spaces. The top-level TOML settings are rows of kind
    /// `setting`, such as `currency,CNY,setting`.
    ///
    /// # Errors
    /// Same as [`Chart::parse`].
    pub fn parse_csv(name: &str, bytes: &[u8]) -> Result<Self, Vec<ChartError>> {
        let expected_column_names = CSV_COLUMNS.map(str::to_owned).to_vec();
        let form = TableConfig { expected_column_names, allow_short_rows: true, ..TableConfig::default() };
        let mut table = TableReader::open(bytes, &form).map_err(|error| vec![error.into()])?;
        let mut positions = [None; CSV_COLUMNS.len()];
        for (position, column) in positions.iter_mut().zip(CSV_COLUMNS) {
            *position = table.find_column(column).map_err(|error| vec![error.into()])?;
        }
        if let Some((_, column)) =
            positions.iter().zip(CSV_COLUMNS).take(3).find(|(position, _)| position.is_none())
        {
            return Err(vec![ChartError::MissingColumn { column, expected: &CSV_COLUMNS }]);
        }
        let (mut accounts, mut errors, mut settings) = (Vec::new(), Vec::new(), BTreeMap::new());
        while let Some(row) = table.next_row().map_err(|error| vec![error.into()])? {
            let cells = positions.map(|position| position.map_or("", |position| row.cell(position).trim()));
            if same_name(cells[2], SETTING_ROW_KIND) {
                settings.insert(canonical_name(cells[0]).replace(' ', "_"), cells[1].to_owned());
                continue;
            }
            let line = usize::try_from(row.line()).unwrap_or(usize::MAX);
            accounts.extend(parse_account_row(cells, line, &mut errors));
        }
        let mut required = |key: &'static str| {
            settings.remove(key).unwrap_or_else(|| {
                errors.push(ChartError::MissingSetting(key));
                String::new()
            })
        };
        let (currency, retained_earnings_account) = (required("currency"), required("retained_earnings"));
        let inter_branch_account = settings.remove("between_branches");
        let fiscal_year_start_month =
            settings.remove("year_begins").map_or(Ok(1), |month| month.parse()).unwrap_or(0);
        let name = name.to_owned();
        let header = ChartHeader {
            name,
            currency,
            retained_earnings_account,
            inter_branch_account,
            fiscal_year_start_month,
        };
        Self::build(header, accounts, errors)
    }

    fn build(
        header: ChartHeader,
        accounts: Vec<ChartAccount>,
        mut errors: Vec<ChartError>,
    ) -> Result<Self, Vec<ChartError>> {
        let Some(currency) = Currency::from_code(&canonical_name(&header.currency).to_uppercase()) else {
            errors.push(ChartError::UnknownCurrency(header.currency));
            return Err(errors);
        };
        let mut chart = Self {
            name: header.name,
            currency,
            retained_earnings_account: header.retained_earnings_account,
            inter_branch_account: header.inter_branch_account,
            fiscal_year_start_month: header.fiscal_year_start_month,
            accounts,
            index_by_code: BTreeMap::new(),
            index_by_role: BTreeMap::new(),
            overdraft_account_indexes: BTreeMap::new(),
        };
        if !(1..=12).contains(&chart.fiscal_year_start_month) {
            errors.push(ChartError::InvalidYearStart);
        }
        errors.append(&mut chart.build_index());
        errors.append(&mut chart.inconsistencies());
        errors.append(&mut chart.assign_overdrawn_accounts());
        if errors.is_empty() { Ok(chart) } else { Err(errors) }
    }
}

/// Parses an account from the cells of its row.
fn parse_account_row(
    cells: [&str; CSV_COLUMNS.len()],
    source_line: usize,
    errors: &mut Vec<ChartError>,
) -> Option<ChartAccount> {
    let [number, name, kind, branch, ledger_account_codes, roles_cell, products, overdraft_account_number] =
        cells;
    let Some(kind) = AccountKind::ALL.into_iter().find(|known| same_name(known.name(), kind)) else {
        errors.push(ChartAccountError::UnknownKind(kind.to_owned()).at_line(source_line));
        return None;
    };
    let mut parse_ids = |text: &str, column: &'static str| {
        // Spreadsheets treat a cell with a single number as numeric and export it as 1001.0 or 1,001.
        let number = |token: &str| {
            values::parse_id(&parse_formatted_integer(token).map_or(token.into(), |(digits, _)| digits))
        };
        let ids: Option<Vec<u128>> = text.split_whitespace().map(number).collect();
        ids.unwrap_or_else(|| {
            errors
                .push(ChartAccountError::InvalidList { text: text.to_owned(), column }.at_line(source_line));
            Vec::new()
        })
    };
    let (ledger_account_codes, products) =
        (parse_ids(ledger_account_codes, "codes"), parse_ids(products, "products"));
    let ledger_account_codes: Result<Vec<u16>, _> =
        ledger_account_codes.into_iter().map(u16::try_from).collect();
    let ledger_account_codes = ledger_account_codes.unwrap_or_else(|_| {
        errors.push(ChartAccountError::CodeTooLarge.at_line(source_line));
        Vec::new()
    });
    let roles = roles(roles_cell.split_whitespace(), source_line, errors);
    let [number, name, branch] = [number, name, branch].map(str::to_owned);
    let overdraft_account_number =
        (!overdraft_account_number.is_empty()).then(|| overdraft_account_number.to_owned());
    Some(ChartAccount {
        number,
        name,
        kind,
        branch,
        ledger_account_codes,
        control_account_roles: roles,
        products,
        overdraft_account_number,
        source_line,
    })
}

fn roles<'a>(names: impl Iterator<Item = &'a str>, line: usize, errors: &mut Vec<ChartError>) -> Vec<Role> {
    let mut roles = Vec::new();
    for name in names {
        let is_match = |role: &&Role| {
            role.name() == name
                || (name == FUNDER_PAYABLE_ROLE && role.name().starts_with(FUNDER_PAYABLE_ROLE))
        };
        let before = roles.len();
        roles.extend(Role::ALL.iter().filter(is_match));
        if roles.len() == before {
            let known = Role::ALL
                .iter()
                .map(|role| role.name())
                .filter(|name| !name.starts_with(FUNDER_PAYABLE_ROLE));
            let expected = known.chain([FUNDER_PAYABLE_ROLE]).collect();
            errors.push(ChartAccountError::UnknownRole { name: name.to_owned(), expected }.at_line(line));
        }
    }
    roles
}
