//! Runs a script on a subject and collects its output.

use crate::Subject;
use crate::args::ScriptArgs;
use crate::batch::{LastEventLinkFlag, ScriptBatch};
use crate::file::ScriptSection;
use crate::instructions::ScriptStandingOrders;
use crate::names::ScriptNames;
use crate::{audit, time};
use fen_book::loan::product_status::ProductStatus;
use fen_book::{
    AccountOpening, CreateAccountStatus, CreateTransferStatus, LedgerCode, SetLimitStatus, Timestamp,
    Transfer, TransferFlags, TransferId,
};
use std::collections::{BTreeMap, BTreeSet};

/// The initial date for a script that does not begin with `day`.
const DEFAULT_START_DATE: &str = "2026-01-01";

/// The result of running a script.
#[derive(Debug, Default)]
pub struct ScriptRun {
    /// The output lines of each section.
    pub output: Vec<Vec<String>>,
    /// Every status returned for an account.
    pub account_statuses: BTreeSet<CreateAccountStatus>,
    /// Every status returned for a transfer.
    pub transfer_statuses: BTreeSet<CreateTransferStatus>,
    /// Every status returned for a limit.
    pub limit_statuses: BTreeSet<SetLimitStatus>,
    /// The name of every status returned for a loan event or a day-end.
    pub loan_statuses: BTreeSet<&'static str>,
    /// Every status returned for a product.
    pub product_statuses: BTreeSet<ProductStatus>,
}

/// The kind of event that the last field-by-field line specified.
#[derive(Clone, Copy)]
pub(crate) enum RawEventKind {
    Account,
    Transfer,
}

/// The state of a running script.
pub(crate) struct ScriptRunner<'s> {
    pub(crate) ledger_under_test: Box<dyn Subject + 's>,
    pub(crate) names: ScriptNames,
    pub(crate) output: Vec<String>,
    pub(crate) batch: Option<ScriptBatch>,
    /// The requested ledger of every transfer, which determines the currency of a later post's amount.
    pub(crate) transfer_ledgers: BTreeMap<TransferId, LedgerCode>,
    pub(crate) last_account: AccountOpening,
    pub(crate) last_transfer: Transfer,
    pub(crate) last_raw_event_kind: Option<RawEventKind>,
    /// The currencies of products and loans, by id.
    pub(crate) product_ledgers: BTreeMap<u128, LedgerCode>,
    pub(crate) loan_ledgers: BTreeMap<u128, LedgerCode>,
    /// The standing orders.
    pub(crate) standing_orders: ScriptStandingOrders,
    /// Whether any line concerned loans, in which case the audit includes them.
    pub(crate) uses_loans: bool,
    pub(crate) results: ScriptRun,
}

/// Returns the initial time of a script's clock.
pub(crate) fn initial_time(sections: &[ScriptSection]) -> Timestamp {
    let mut lines = sections.iter().flat_map(|section| &section.input_lines);
    let day = lines.find_map(|line| line.strip_prefix("day ")).unwrap_or(DEFAULT_START_DATE);
    time::parse_timestamp(day.trim()).unwrap_or(Timestamp::ZERO)
}

/// Runs all sections. An error includes the line number.
pub(crate) fn run(
    sections: &[ScriptSection],
    ledger_under_test: Box<dyn Subject + '_>,
) -> Result<ScriptRun, String> {
    let mut runner = ScriptRunner {
        ledger_under_test,
        names: ScriptNames::new(),
        output: Vec::new(),
        batch: None,
        transfer_ledgers: BTreeMap::new(),
        last_account: AccountOpening::default(),
        last_transfer: Transfer::default(),
        last_raw_event_kind: None,
        product_ledgers: BTreeMap::new(),
        loan_ledgers: BTreeMap::new(),
        standing_orders: ScriptStandingOrders::default(),
        uses_loans: false,
        results: ScriptRun::default(),
    };
    for section in sections {
        for (index, line) in section.input_lines.iter().enumerate() {
            let line = line.trim();
            if line.is_empty() || line.starts_with('#') {
                continue;
            }
            runner.ledger_under_test.between_lines();
            runner.execute_line(line).map_err(|reason| {
                let last_output = runner.output.last().map_or("nothing", String::as_str);
                format!(
                    "line {}: {reason} (the last output was `{last_output}`)",
                    section.first_line_number + index
                )
            })?;
        }
        if runner.batch.is_some() {
            return Err(format!(
                "the section starting at line {} ends inside a batch or chain",
                section.first_line_number
            ));
        }
        runner.output.extend(audit::audit_ledgers(runner.ledger_under_test.as_mut())?);
        if runner.uses_loans {
            runner.output.push(audit::audit_loans(runner.ledger_under_test.as_mut())?);
        }
        runner.results.output.push(std::mem::take(&mut runner.output));
    }
    Ok(runner.results)
}

impl ScriptRunner<'_> {
    pub(crate) fn execute_line(&mut self, line: &str) -> Result<(), String> {
        let mut args = ScriptArgs::from_line(line);
        match args.next_required("the verb")? {
            "day" => self.advance_to_day(args.next_required("the day")?)?,
            "wait" => {
                self.ledger_under_test.tick(time::parse_duration_ns(args.next_required("the duration")?)?);
            }
            "open" => self.open(&mut args)?,
            "limit" => self.execute_limit_line(&mut args)?,
            "pay" => self.execute_transfer_line(&mut args, TransferFlags::NONE)?,
            "pend" => self.execute_transfer_line(&mut args, TransferFlags::PENDING)?,
            "post" if args.consume_next_if("chain") => {
                self.post_or_void_chain(&mut args, TransferFlags::POST_PENDING_TRANSFER)?;
            }
            "void" if args.consume_next_if("chain") => {
                self.post_or_void_chain(&mut args, TransferFlags::VOID_PENDING_TRANSFER)?;
            }
            "post" => self.execute_post_or_void_line(&mut args, TransferFlags::POST_PENDING_TRANSFER)?,
            "void" => self.execute_post_or_void_line(&mut args, TransferFlags::VOID_PENDING_TRANSFER)?,
            "batch" => self.begin_batch_or_chain(None)?,
            "chain" if args.consume_next_if("open") => {
                self.begin_batch_or_chain(Some(LastEventLinkFlag::LeavesChainOpen))?;
            }
            "chain" => self.begin_batch_or_chain(Some(LastEventLinkFlag::EndsChain))?,
            "end" => self.end_batch_or_chain()?,
            "account" => {
                self.last_account = AccountOpening::default();
                self.execute_raw_event_line(&mut args, RawEventKind::Account, "account")?;
            }
            "transfer" => {
                self.last_transfer = Transfer::default();
                self.execute_raw_event_line(&mut args, RawEventKind::Transfer, "transfer")?;
            }
            "again" => {
                let kind = self
                    .last_raw_event_kind
                    .ok_or("`again` needs a preceding `account` or `transfer` line")?;
                self.execute_raw_event_line(&mut args, kind, "again")?;
            }
            verb if self.execute_loan_line(verb, &mut args)? => {}
            verb if self.execute_agreement_line(verb, &mut args)? => {}
            verb if self.execute_microfinance_line(verb, &mut args)? => {}
            verb if self.execute_collections_line(verb, &mut args)? => {}
            verb if self.execute_deposit_line(verb, &mut args)? => {}
            verb => self.execute_query_line(verb, &mut args)?,
        }
        args.finish()
    }

    fn advance_to_day(&mut self, day: &str) -> Result<(), String> {
        let now = self.ledger_under_test.clock();
        let day_start = time::parse_timestamp(day)?;
        let ahead = day_start.get().checked_sub(now.get());
        self.ledger_under_test.tick(ahead.ok_or_else(|| {
            format!("{day} is in the past: the clock is at {}", time::format_timestamp(now))
        })?);
        Ok(())
    }

    /// Returns the timestamp of the account or transfer with this name.
    pub(crate) fn lookup_timestamp(&mut self, name: &str) -> Option<Timestamp> {
        if self.names.has_account(name) {
            let id = self.names.account_id(name);
            return self.ledger_under_test.lookup_accounts(&[id]).remove(0).map(|account| account.timestamp);
        }
        if self.names.has_transfer(name) {
            let id = self.names.transfer_id(name);
            return self
                .ledger_under_test
                .lookup_transfers(&[id])
                .remove(0)
                .map(|transfer| transfer.timestamp);
        }
        None
    }
}
