//! Script commands that create events.

use crate::args::ScriptArgs;
use crate::batch::OutputFormat;
use crate::money::ScriptCurrency;
use crate::raw::{self, TimestampResolver};
use crate::run::{RawEventKind, ScriptRunner};
use crate::time;
use fen_book::{
    Account, AccountFlags, AccountId, AccountOpening, Amount, ChainEnd, Code, LedgerCode, LimitChange,
    TimeoutSeconds, Timestamp, Transfer, TransferFlags,
};

/// The default timeout of a pending transfer.
const DEFAULT_PENDING_TIMEOUT: &str = "7d";

/// The ledger used when neither account of a transfer exists: CNY.
const FALLBACK_LEDGER: LedgerCode = LedgerCode::new(156);

impl ScriptRunner<'_> {
    /// `open NAME CURRENCY [overdraft=yes] [kind=asset] [history=yes] [closed=yes] [at=MOMENT] [limit=AMOUNT]
    /// [balance=AMOUNT against=NAME id=NAME] ...`
    pub(crate) fn open(&mut self, args: &mut ScriptArgs<'_>) -> Result<(), String> {
        let name = args.next_required("the account's name")?;
        let currency = ScriptCurrency::from_name(args.next_required("the currency")?)?;
        let overdraft = args.take_flag_option("overdraft")?;
        let is_asset = match args.take_option("kind") {
            None => false,
            Some("asset") => true,
            Some(other) => return Err(format!("kind={other}: the only supported kind is asset")),
        };
        let mut flags = match (overdraft, is_asset) {
            (true, _) => AccountFlags::NONE,
            (false, false) => AccountFlags::DEBITS_MUST_NOT_EXCEED_CREDITS,
            (false, true) => AccountFlags::CREDITS_MUST_NOT_EXCEED_DEBITS,
        };
        if args.take_flag_option("history")? {
            flags = flags.with(AccountFlags::HISTORY);
        }
        if args.take_flag_option("closed")? {
            flags = flags.with(AccountFlags::CLOSED);
        }
        let imported = args.take_option("at").map(time::parse_timestamp).transpose()?;
        if imported.is_some() {
            flags = flags.with(AccountFlags::IMPORTED);
        }
        let account = Account {
            id: self.names.account_id(name),
            ledger: currency.ledger,
            code: Code::new(args.take_number_option("code")?.unwrap_or(1)),
            user_data_128: args.take_number_option("user_data_128")?.unwrap_or(0),
            user_data_64: args.take_number_option("user_data_64")?.unwrap_or(0),
            user_data_32: args.take_number_option("user_data_32")?.unwrap_or(0),
            flags,
            timestamp: imported.unwrap_or_default(),
            ..Account::default()
        };
        let mut opening = AccountOpening { account, ..AccountOpening::default() };
        opening.limit = args
            .take_option("limit")
            .map(|text| currency.parse_amount(text))
            .transpose()?
            .unwrap_or_default();
        if let Some(balance) = args.take_option("balance") {
            let balance = currency.parse_amount(balance)?;
            *(if is_asset { &mut opening.opening_debit } else { &mut opening.opening_credit }) = balance;
            opening.contra_account_id =
                self.names.account_id(args.take_option("against").ok_or("against= is missing")?);
            opening.transfer_id = self.names.transfer_id(args.take_option("id").ok_or("id= is missing")?);
        }
        self.add_account(opening, OutputFormat::Text(name.to_owned()));
        Ok(())
    }

    /// `limit NAME AMOUNT`
    pub(crate) fn execute_limit_line(&mut self, args: &mut ScriptArgs<'_>) -> Result<(), String> {
        let name = args.next_required("the account's name")?;
        let account_id = self.names.account_id(name);
        let currency = self.transfer_currency(account_id, account_id);
        let limit = currency.parse_amount(args.next_required("the limit")?)?;
        self.send_limit(name, LimitChange { account_id, limit });
        Ok(())
    }

    /// `post chain PENDING id=NAME`, `void chain PENDING id=NAME`
    pub(crate) fn post_or_void_chain(
        &mut self,
        args: &mut ScriptArgs<'_>,
        flags: TransferFlags,
    ) -> Result<(), String> {
        let pending_id = self.names.transfer_id(args.next_required("a pending transfer of the chain")?);
        let name = args.take_option("id").ok_or("id= is missing")?;
        let id = self.names.transfer_id(name);
        self.send_chain_post_or_void(name, ChainEnd { id, pending_id, flags, reserved: [0; 7] });
        Ok(())
    }

    /// `pay A -> B AMOUNT id=NAME [balancing=debit|credit|both] ...`, and `pend` with `[timeout=7d|none]
    /// [closing=debit|credit|both]`.
    pub(crate) fn execute_transfer_line(
        &mut self,
        args: &mut ScriptArgs<'_>,
        kind: TransferFlags,
    ) -> Result<(), String> {
        let debit = self.names.account_id(args.next_required("the payer")?);
        if !args.consume_next_if("->") {
            return Err("expected `->` between the payer and the payee".to_owned());
        }
        let credit = self.names.account_id(args.next_required("the payee")?);
        let currency = self.transfer_currency(debit, credit);
        let mut transfer = parse_common_transfer_options(args)?;
        transfer.debit_account_id = debit;
        transfer.credit_account_id = credit;
        transfer.amount = currency.parse_amount(args.next_required("the amount")?)?;
        transfer.ledger = currency.ledger;
        transfer.code = Code::new(args.take_number_option("code")?.unwrap_or(1));
        transfer.flags = transfer.flags.with(kind);
        if kind == TransferFlags::PENDING && !transfer.flags.contains(TransferFlags::IMPORTED) {
            let timeout = args.take_option("timeout").unwrap_or(DEFAULT_PENDING_TIMEOUT);
            let seconds = if timeout == "none" { 0 } else { time::parse_duration_seconds(timeout)? };
            transfer.timeout = TimeoutSeconds::new(seconds);
        }
        let balancing = (TransferFlags::BALANCING_DEBIT, TransferFlags::BALANCING_CREDIT);
        let closing = (TransferFlags::CLOSING_DEBIT, TransferFlags::CLOSING_CREDIT);
        for (option, (on_debit, on_credit)) in [("balancing", balancing), ("closing", closing)] {
            transfer.flags = match args.take_option(option) {
                None => transfer.flags,
                Some("debit") => transfer.flags.with(on_debit),
                Some("credit") => transfer.flags.with(on_credit),
                Some("both") => transfer.flags.with(on_debit).with(on_credit),
                Some(other) => return Err(format!("{option}={other} is not one of debit, credit, both")),
            };
        }
        let name = args.take_option("id").ok_or("id= is missing")?;
        transfer.id = self.names.transfer_id(name);
        let with_balances = args.take_flag_option("balances")?;
        let output_format = if with_balances { OutputFormat::TextWithBalances } else { OutputFormat::Text };
        self.add_transfer(transfer, output_format(name.to_owned()));
        Ok(())
    }

    /// `post PENDING [AMOUNT] [id=NAME]`, `void PENDING [AMOUNT] [id=NAME]`.
    pub(crate) fn execute_post_or_void_line(
        &mut self,
        args: &mut ScriptArgs<'_>,
        kind: TransferFlags,
    ) -> Result<(), String> {
        let pending_name = args.next_required("the pending transfer")?;
        let pending_id = self.names.transfer_id(pending_name);
        let posts = kind == TransferFlags::POST_PENDING_TRANSFER;
        let mut transfer = parse_common_transfer_options(args)?;
        transfer.pending_id = pending_id;
        transfer.flags = transfer.flags.with(kind);
        transfer.code = Code::new(args.take_number_option("code")?.unwrap_or(0));
        let currency = ScriptCurrency::from_ledger(
            self.transfer_ledgers.get(&pending_id).copied().unwrap_or(FALLBACK_LEDGER),
        );
        transfer.amount = match args.next_optional() {
            Some(amount) => currency.parse_amount(amount)?,
            None if posts => Amount::MAX,
            None => Amount::ZERO,
        };
        let label = args.take_option("id");
        let name = label.map_or_else(|| self.generate_post_or_void_name(pending_name, posts), str::to_owned);
        transfer.id = self.names.transfer_id(&name);
        self.add_transfer(transfer, OutputFormat::Text(label.unwrap_or(pending_name).to_owned()));
        Ok(())
    }

    /// Generates a name for an unnamed post or void, such as "card-1 post" or "card-1 post 2".
    fn generate_post_or_void_name(&self, pending: &str, posts: bool) -> String {
        let base = format!("{pending} {}", if posts { "post" } else { "void" });
        let mut name = base.clone();
        let mut count = 1;
        while self.names.has_transfer(&name) {
            count += 1;
            name = format!("{base} {count}");
        }
        name
    }

    /// Returns the currency of a line's amount: the payer's, or the payee's if the payer does not exist.
    fn transfer_currency(&mut self, debit: AccountId, credit: AccountId) -> ScriptCurrency {
        let found = self.ledger_under_test.lookup_accounts(&[debit, credit]);
        let account = found.into_iter().flatten().next();
        account.map_or_else(
            || ScriptCurrency::from_ledger(FALLBACK_LEDGER),
            |account| ScriptCurrency::from_ledger(account.ledger),
        )
    }

    /// Parses an event given field by field. `again` starts from the previous one.
    pub(crate) fn execute_raw_event_line(
        &mut self,
        args: &mut ScriptArgs<'_>,
        kind: RawEventKind,
        verb: &str,
    ) -> Result<(), String> {
        let fields = args.take_all_options();
        let timestamps = self.referenced_timestamps(fields.iter().filter(|(field, _)| *field == "timestamp"));
        let timestamp_of_name = |name: &str| {
            timestamps.iter().find(|(record_name, _)| record_name == name).map(|(_, timestamp)| *timestamp)
        };
        let timestamp_context =
            TimestampResolver { now: self.ledger_under_test.clock(), timestamp_by_name: &timestamp_of_name };
        for (field, value) in &fields {
            match kind {
                RawEventKind::Account => {
                    raw::set_account_opening_field(
                        &mut self.last_account,
                        field,
                        value,
                        &mut self.names,
                        &timestamp_context,
                    )?;
                }
                RawEventKind::Transfer => {
                    raw::set_transfer_field(
                        &mut self.last_transfer,
                        field,
                        value,
                        &mut self.names,
                        &timestamp_context,
                    )?;
                }
            }
        }
        self.last_raw_event_kind = Some(kind);
        let changes: Vec<_> = fields.iter().map(|(field, value)| format!("{field}={value}")).collect();
        let label = if verb == "again" { changes.join(" ") } else { verb.to_owned() };
        match kind {
            RawEventKind::Account => self.add_account(self.last_account, OutputFormat::ChangedFields(label)),
            RawEventKind::Transfer => {
                self.add_transfer(self.last_transfer, OutputFormat::ChangedFields(label));
            }
        }
        Ok(())
    }

    /// Returns the timestamps of the records that these `timestamp` fields refer to.
    fn referenced_timestamps<'f>(
        &mut self,
        fields: impl Iterator<Item = &'f (&'f str, &'f str)>,
    ) -> Vec<(String, Timestamp)> {
        let mut timestamps = Vec::new();
        for (_, value) in fields {
            let name = value.rsplit_once(['+', '-']).map_or(*value, |(name, _)| name);
            for name in [*value, name] {
                if let Some(timestamp) = self.lookup_timestamp(name) {
                    timestamps.push((name.to_owned(), timestamp));
                }
            }
        }
        timestamps
    }
}

/// Parses the options common to all transfers into an otherwise empty transfer.
fn parse_common_transfer_options(args: &mut ScriptArgs<'_>) -> Result<Transfer, String> {
    let imported = args.take_option("at").map(time::parse_timestamp).transpose()?;
    Ok(Transfer {
        user_data_128: args.take_number_option("user_data_128")?.unwrap_or(0),
        user_data_64: args.take_number_option("user_data_64")?.unwrap_or(0),
        user_data_32: args.take_number_option("user_data_32")?.unwrap_or(0),
        flags: if imported.is_some() { TransferFlags::IMPORTED } else { TransferFlags::NONE },
        timestamp: imported.unwrap_or_default(),
        ..Transfer::default()
    })
}
