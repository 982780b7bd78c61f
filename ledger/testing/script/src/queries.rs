//! Read-only script lines.

use crate::args::ScriptArgs;
use crate::money::ScriptCurrency;
use crate::run::ScriptRunner;
use crate::{output, time};
use fen_book::{Account, AccountFilter, AccountWithReservations, EVENTS_MAX, QueryFilter, Timestamp};

/// The query limit if the script sets none.
const DEFAULT_QUERY_LIMIT: u32 = 8_189;
const _: () = assert!(DEFAULT_QUERY_LIMIT as usize == EVENTS_MAX);

impl ScriptRunner<'_> {
    /// Executes `balance`, `position`, `show`, `statement`, `history` or `query`.
    pub(crate) fn execute_query_line(&mut self, verb: &str, args: &mut ScriptArgs<'_>) -> Result<(), String> {
        match verb {
            "balance" => self.show_balance(args).map(|_| ()),
            "position" => self.show_position(args),
            "show" => self.show_record(args),
            "statement" => self.show_statement(args),
            "history" => self.show_balance_history(args),
            "query" => self.run_query(args),
            _ => Err(format!("unknown script verb `{verb}`")),
        }
    }

    fn show_balance(&mut self, args: &mut ScriptArgs<'_>) -> Result<Option<AccountWithReservations>, String> {
        let name = args.next_required("the account's name")?;
        let id = self.names.account_id(name);
        let position = self.ledger_under_test.position(id);
        self.output.push(match &position {
            Some(position) => output::format_balance_line(name, position),
            None => output::format_labelled_line(name, "not found"),
        });
        Ok(position)
    }

    /// `position NAME`: a consistent view of the balance and its open reservations.
    fn show_position(&mut self, args: &mut ScriptArgs<'_>) -> Result<(), String> {
        if let Some(position) = self.show_balance(args)? {
            let ledger = position.account.ledger;
            let lines = position
                .pendings
                .iter()
                .map(|pending| output::format_reservation_line(pending, ledger, &self.names));
            self.output.extend(lines);
        }
        Ok(())
    }

    fn show_record(&mut self, args: &mut ScriptArgs<'_>) -> Result<(), String> {
        let kind = args.next_required("`account` or `transfer`")?;
        let name = args.take_rest_joined();
        let fields = match kind {
            "account" => self.lookup_account(&name).map(|account| output::format_account_fields(&account)),
            "transfer" => {
                let id = self.names.transfer_id(&name);
                let found = self.ledger_under_test.lookup_transfers(&[id]).remove(0);
                found.map(|transfer| output::format_transfer_fields(&transfer, &self.names))
            }
            _ => return Err(format!("`{kind}` is neither account nor transfer")),
        };
        self.output.push(format!("{name} {}", fields.unwrap_or_else(|| " not found".to_owned())));
        Ok(())
    }

    /// `statement NAME [from=] [to=] [limit=] [code=] [debits] [credits] [reversed]`
    fn show_statement(&mut self, args: &mut ScriptArgs<'_>) -> Result<(), String> {
        let name = args.next_required("the account's name")?;
        let filter = self.account_filter(name, args)?;
        let account = self.lookup_account(name).unwrap_or_default();
        let found = self.ledger_under_test.account_transfers(&filter);
        self.output.push(format!("statement of {name}"));
        let lines =
            found.iter().map(|transfer| output::format_statement_line(transfer, &account, &self.names));
        self.output.extend(lines);
        self.note_if_list_is_empty(found.len());
        Ok(())
    }

    /// `history NAME`, with the options of `statement`: the balances after each entry.
    fn show_balance_history(&mut self, args: &mut ScriptArgs<'_>) -> Result<(), String> {
        let name = args.next_required("the account's name")?;
        let filter = self.account_filter(name, args)?;
        let account = self.lookup_account(name).unwrap_or_default();
        let lines = self.ledger_under_test.account_balances(&filter);
        let transfers = self.ledger_under_test.account_transfers(&filter);
        self.output.push(format!("history of {name}"));
        for line in &lines {
            let transfer = transfers.iter().find(|transfer| transfer.timestamp == line.timestamp);
            let transfer = transfer.ok_or("a history line's timestamp matches no entry")?;
            let balances = output::format_balances(
                &line.balances,
                ScriptCurrency::from_ledger(account.ledger),
                output::is_asset(&account),
            );
            let label = self.names.transfer_name(transfer.id);
            self.output.push(output::format_list_line(&label, &balances));
        }
        self.note_if_list_is_empty(lines.len());
        Ok(())
    }

    /// `query accounts|transfers [currency=] [code=] [user_data_*=] [from=] [to=] [limit=] [reversed]`
    fn run_query(&mut self, args: &mut ScriptArgs<'_>) -> Result<(), String> {
        let kind = args.next_required("`accounts` or `transfers`")?;
        let reversed = args.consume_next_if("reversed");
        let (timestamp_min, timestamp_max) = self.parse_time_range(args)?;
        let ledger = args.take_option("currency").map(ScriptCurrency::from_name).transpose()?;
        let filter = QueryFilter {
            user_data_128: args.take_number_option("user_data_128")?.unwrap_or(0),
            user_data_64: args.take_number_option("user_data_64")?.unwrap_or(0),
            user_data_32: args.take_number_option("user_data_32")?.unwrap_or(0),
            ledger: ledger.map_or(0, |currency| currency.ledger.get()),
            code: args.take_number_option("code")?.unwrap_or(0),
            timestamp_min,
            timestamp_max,
            limit: args.take_number_option("limit")?.unwrap_or(DEFAULT_QUERY_LIMIT),
            reversed,
        };
        let names: Vec<String> = match kind {
            "accounts" => {
                let found = self.ledger_under_test.query_accounts(&filter);
                found.iter().map(|account| self.names.account_name(account.id)).collect()
            }
            "transfers" => {
                let found = self.ledger_under_test.query_transfers(&filter);
                found.iter().map(|transfer| self.names.transfer_name(transfer.id)).collect()
            }
            _ => return Err(format!("`{kind}` is neither accounts nor transfers")),
        };
        let names = if names.is_empty() { "none".to_owned() } else { names.join(", ") };
        self.output.push(format!("{kind}: {names}"));
        Ok(())
    }

    fn lookup_account(&mut self, name: &str) -> Option<Account> {
        let id = self.names.account_id(name);
        self.ledger_under_test.lookup_accounts(&[id]).remove(0)
    }

    fn account_filter(&mut self, name: &str, args: &mut ScriptArgs<'_>) -> Result<AccountFilter, String> {
        let debits_only = args.consume_next_if("debits");
        let credits_only = args.consume_next_if("credits");
        let reversed = args.consume_next_if("reversed");
        let (timestamp_min, timestamp_max) = self.parse_time_range(args)?;
        Ok(AccountFilter {
            account_id: self.names.account_id(name),
            user_data_128: args.take_number_option("user_data_128")?.unwrap_or(0),
            user_data_64: args.take_number_option("user_data_64")?.unwrap_or(0),
            user_data_32: args.take_number_option("user_data_32")?.unwrap_or(0),
            code: args.take_number_option("code")?.unwrap_or(0),
            timestamp_min,
            timestamp_max,
            limit: args.take_number_option("limit")?.unwrap_or(DEFAULT_QUERY_LIMIT),
            debits: !credits_only,
            credits: !debits_only,
            reversed,
        })
    }

    /// Parses `from=` and `to=`. Each is a day (in its entirety) or a record's name (its timestamp), and both
    /// are inclusive.
    fn parse_time_range(&mut self, args: &mut ScriptArgs<'_>) -> Result<(Timestamp, Timestamp), String> {
        let from = match args.take_option("from") {
            Some(text) => self.parse_time_bound(text, |day_start| day_start)?,
            None => Timestamp::ZERO,
        };
        let to = match args.take_option("to") {
            Some(text) => self.parse_time_bound(text, time::end_of_day)?,
            None => Timestamp::ZERO,
        };
        Ok((from, to))
    }

    fn parse_time_bound(
        &mut self,
        text: &str,
        from_day_start: fn(Timestamp) -> Timestamp,
    ) -> Result<Timestamp, String> {
        if text == "max" {
            return Ok(Timestamp::MAX);
        }
        match self.lookup_timestamp(text) {
            Some(timestamp) => Ok(timestamp),
            None => time::parse_timestamp(text).map(from_day_start),
        }
    }

    fn note_if_list_is_empty(&mut self, count: usize) {
        if count == 0 {
            self.output.push("  nothing".to_owned());
        }
    }
}
