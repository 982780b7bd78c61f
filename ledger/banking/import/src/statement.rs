//! Reads another bank's CSV statement through a mapping, and returns what an import would post as that bank's
//! statement entries.

use crate::balance_rule::BalanceRule;
use crate::check::check_files;
use crate::days::RowsByDay;
use crate::error::ImportError;
use crate::key::KEY_SEPARATOR;
use crate::mapping::{Mapping, read_mapping};
use crate::progress::ImportProgress;
use fen_accounting::bank_statement::{BankStatement, BankStatementEntry};
use fen_terms::{Currency, Day};
use std::path::Path;

/// Returns the statements in a file, one for each account that it names.
pub fn read_statements(
    file: &Path,
    map: &Path,
    progress: &ImportProgress,
) -> Result<Vec<BankStatement>, ImportError> {
    let text = read_mapping(map)?;
    let mapping = Mapping::read(map, &text)?;
    let rule = BalanceRule::from_mapping(&mapping)?;
    let checked = check_files(&[file.to_owned()], &mapping, &text, None, progress)?;
    rule.check_mapping_against_balances(&mapping, &checked)?;
    let empty_statement = |account: &super::accounts::SourceFileAccount| BankStatement {
        account: account.name.to_string(),
        currency: Currency::from_number(account.ledger),
        ..BankStatement::default()
    };
    let mut statements: Vec<BankStatement> = checked.accounts.iter().map(empty_statement).collect();
    let (mut days, mut balance_checker) =
        (RowsByDay::new(&checked.spool, checked.convention)?, rule.build_checker(&mapping));
    while let Some(day) = days.next_day()? {
        for checked_row in balance_checker.check_day_balances(day) {
            let row = &checked_row.row;
            let Some(statement) = statements.get_mut(row.account_index as usize) else { continue };
            let booked_on = i32::try_from(row.day).ok().and_then(Day::from_number).unwrap_or(Day::MAX);
            statement.entries.push(BankStatementEntry {
                booked_on,
                amount: row.amount,
                references: row.key.raw_text().split(KEY_SEPARATOR).map(str::to_owned).collect(),
                text: row.display_key().to_string(),
                batched_payments: Vec::new(),
            });
            if let Some(balance) = row.balance {
                statement.opening_balance.get_or_insert((booked_on, balance - row.amount));
                statement.closing_balance = Some((booked_on, balance));
            }
        }
    }
    Ok(statements)
}
