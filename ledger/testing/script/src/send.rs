//! Groups events into batches and chains, sends them, and reports the results.

use crate::batch::{LastEventLinkFlag, OutputFormat, ScriptBatch};
use crate::output;
use crate::run::ScriptRunner;
use fen_book::{
    AccountFlags, AccountOpening, ChainEnd, ChainOutcome, Command, CreateAccountStatus, CreateTransferStatus,
    LimitChange, OpeningStatus, Reply, SetLimitStatus, TimestampedStatus, Transfer, TransferFlags,
    TransferId, TransferOutcomeWithBalances,
};

impl ScriptRunner<'_> {
    pub(crate) fn begin_batch_or_chain(
        &mut self,
        chain_end_flag: Option<LastEventLinkFlag>,
    ) -> Result<(), String> {
        match &mut self.batch {
            None => self.batch = Some(ScriptBatch { chain_end_flag, ..ScriptBatch::default() }),
            Some(batch) if batch.chain_end_flag.is_none() && chain_end_flag.is_some() => {
                batch.chain_end_flag = chain_end_flag;
                batch.is_chain_inside_batch = true;
            }
            Some(_) => {
                return Err("a batch may contain only a chain, and a chain cannot contain a batch or chain"
                    .to_owned());
            }
        }
        Ok(())
    }

    pub(crate) fn end_batch_or_chain(&mut self) -> Result<(), String> {
        let mut batch = self.batch.take().ok_or("there is no batch or chain to end")?;
        if batch.chain_end_flag == Some(LastEventLinkFlag::EndsChain) {
            if let Some((opening, _)) = batch.accounts.last_mut() {
                opening.account.flags = opening.account.flags.without(AccountFlags::LINKED);
            }
            if let Some((transfer, _)) = batch.transfers.last_mut() {
                transfer.flags = transfer.flags.without(TransferFlags::LINKED);
            }
        }
        if batch.is_chain_inside_batch {
            batch.is_chain_inside_batch = false;
            batch.chain_end_flag = None;
            self.batch = Some(batch);
            return Ok(());
        }
        if !batch.accounts.is_empty() && !batch.transfers.is_empty() {
            return Err("a batch must contain either accounts or transfers, not both".to_owned());
        }
        self.send_accounts(&batch.accounts);
        self.send_transfers(&batch.transfers);
        Ok(())
    }

    pub(crate) fn add_account(&mut self, mut opening: AccountOpening, output_style: OutputFormat) {
        let Some(batch) = &mut self.batch else {
            self.send_accounts(&[(opening, output_style)]);
            return;
        };
        if batch.chain_end_flag.is_some() {
            opening.account.flags = opening.account.flags.with(AccountFlags::LINKED);
        }
        batch.accounts.push((opening, output_style));
    }

    pub(crate) fn add_transfer(&mut self, mut transfer: Transfer, output_style: OutputFormat) {
        self.transfer_ledgers.entry(transfer.id).or_insert(transfer.ledger);
        let Some(batch) = &mut self.batch else {
            self.send_transfers(&[(transfer, output_style)]);
            return;
        };
        if batch.chain_end_flag.is_some() {
            transfer.flags = transfer.flags.with(TransferFlags::LINKED);
        }
        batch.transfers.push((transfer, output_style));
    }

    /// Sends account openings, as plain accounts if none of them uses an opening-specific field.
    fn send_accounts(&mut self, events: &[(AccountOpening, OutputFormat)]) {
        if events.is_empty() {
            return;
        }
        let openings: Vec<_> = events.iter().map(|(opening, _)| *opening).collect();
        let has_opening_fields = |opening: &AccountOpening| {
            *opening != AccountOpening { account: opening.account, ..AccountOpening::default() }
        };
        let outcomes: Vec<TimestampedStatus<OpeningStatus>> = if openings.iter().any(has_opening_fields) {
            let Reply::Openings(outcomes) = self.ledger_under_test.apply(&Command::OpenAccounts(&openings))
            else {
                panic!("expected a reply to openings")
            };
            outcomes
        } else {
            let accounts: Vec<_> = openings.iter().map(|opening| opening.account).collect();
            let Reply::Accounts(outcomes) = self.ledger_under_test.apply(&Command::CreateAccounts(&accounts))
            else {
                panic!("expected a reply to accounts")
            };
            let to_opening_status = |account| OpeningStatus { account, transfer: None };
            let outcome = |outcome: TimestampedStatus<CreateAccountStatus>| TimestampedStatus {
                timestamp: outcome.timestamp,
                status: to_opening_status(outcome.status),
            };
            outcomes.into_iter().map(outcome).collect()
        };
        assert_eq!(outcomes.len(), openings.len(), "every event has an outcome");
        for ((opening, output_style), outcome) in events.iter().zip(outcomes) {
            self.results.account_statuses.insert(outcome.status.account);
            let line = match output_style {
                OutputFormat::Text(name) | OutputFormat::TextWithBalances(name) => {
                    self.format_opening(name, opening, outcome.status)
                }
                OutputFormat::ChangedFields(label) => Some(output::format_raw_event_result(
                    label,
                    &output::format_opening_status(outcome.status),
                )),
            };
            self.output.extend(line);
        }
    }

    /// Formats the result of an opening. An account opened without a balance produces no output.
    fn format_opening(&self, name: &str, opening: &AccountOpening, status: OpeningStatus) -> Option<String> {
        if status.account == CreateAccountStatus::Exists {
            return Some(output::format_labelled_line(name, "exists"));
        }
        if status.account != CreateAccountStatus::Created {
            return Some(output::format_labelled_line(
                name,
                &format!("refused: {}", output::format_opening_status(status)),
            ));
        }
        let transfer = self.names.transfer_name(opening.transfer_id);
        opening.has_balance().then(|| output::format_labelled_line(&transfer, "posted"))
    }

    fn send_transfers(&mut self, events: &[(Transfer, OutputFormat)]) {
        if events.is_empty() {
            return;
        }
        let transfers: Vec<_> = events.iter().map(|(transfer, _)| *transfer).collect();
        let receipts = if events
            .iter()
            .any(|(_, output_style)| matches!(output_style, OutputFormat::TextWithBalances(_)))
        {
            let command = Command::CreateTransfersWithBalances(&transfers);
            let Reply::Receipts(receipts) = self.ledger_under_test.apply(&command) else {
                panic!("expected a reply with receipts")
            };
            receipts
        } else {
            let Reply::Transfers(outcomes) =
                self.ledger_under_test.apply(&Command::CreateTransfers(&transfers))
            else {
                panic!("expected a reply to transfers")
            };
            outcomes
                .into_iter()
                .map(|outcome| TransferOutcomeWithBalances { outcome, debit: None, credit: None })
                .collect()
        };
        assert_eq!(receipts.len(), transfers.len(), "every event has an outcome");
        let is_single = events.len() == 1;
        for ((request, output_style), receipt) in events.iter().zip(receipts) {
            let status = receipt.outcome.status;
            self.results.transfer_statuses.insert(status);
            let line = match output_style {
                OutputFormat::ChangedFields(label) => output::format_raw_event_result(label, status.name()),
                OutputFormat::Text(label) | OutputFormat::TextWithBalances(label) => {
                    let text = if status == CreateTransferStatus::Created {
                        self.format_created(request, &receipt)
                    } else if is_single {
                        self.format_rejected(request, status)
                    } else {
                        // An account's balance in the middle of a batch cannot be queried afterwards.
                        output::format_rejection(status, None, None)
                    };
                    output::format_labelled_line(label, &text)
                }
            };
            self.output.push(line);
        }
    }

    pub(crate) fn send_limit(&mut self, name: &str, change: LimitChange) {
        let Reply::Limits(outcomes) = self.ledger_under_test.apply(&Command::SetLimits(&[change])) else {
            panic!("expected a reply to limits")
        };
        let status = outcomes[0].status;
        self.results.limit_statuses.insert(status);
        let text =
            if status == SetLimitStatus::Set { "limit set".to_owned() } else { format!("refused: {status}") };
        self.output.push(output::format_labelled_line(name, &text));
    }

    pub(crate) fn send_chain_post_or_void(&mut self, name: &str, end: ChainEnd) {
        let Reply::ChainEnds(outcomes) = self.ledger_under_test.apply(&Command::EndChains(&[end])) else {
            panic!("expected a reply to a chain end")
        };
        let ChainOutcome { outcome, members } = outcomes[0];
        self.results.transfer_statuses.insert(outcome.status);
        let text = if outcome.status == CreateTransferStatus::Created {
            let action = if end.flags == TransferFlags::VOID_PENDING_TRANSFER { "voided" } else { "posted" };
            let reservations = if members == 1 { "reservation" } else { "reservations" };
            format!("{action} {members} {reservations}")
        } else {
            output::format_rejection(outcome.status, None, None)
        };
        self.output.push(output::format_labelled_line(name, &text));
    }

    fn format_created(&mut self, request: &Transfer, receipt: &TransferOutcomeWithBalances) -> String {
        let existing_transfer = self.existing_transfer(request.id);
        let pending = (!existing_transfer.pending_id.is_zero())
            .then(|| self.existing_transfer(existing_transfer.pending_id));
        let mut text = output::format_created_transfer(request, &existing_transfer, pending.as_ref());
        let sides = [
            (existing_transfer.debit_account_id, receipt.debit),
            (existing_transfer.credit_account_id, receipt.credit),
        ];
        for (id, balances) in sides {
            if let (Some(balances), Some(account)) =
                (balances, self.ledger_under_test.lookup_accounts(&[id])[0])
            {
                text.push_str("; ");
                text.push_str(&output::format_balance_after_transfer(
                    &self.names.account_name(id),
                    &balances,
                    &account,
                ));
            }
        }
        text
    }

    fn format_rejected(&mut self, request: &Transfer, status: CreateTransferStatus) -> String {
        let debit = self.ledger_under_test.position(request.debit_account_id);
        let credit = self.ledger_under_test.position(request.credit_account_id);
        output::format_rejection(status, debit.as_ref(), credit.as_ref())
    }

    /// Returns a transfer that must exist.
    fn existing_transfer(&mut self, id: TransferId) -> Transfer {
        let existing_transfer = self.ledger_under_test.lookup_transfers(&[id]).remove(0);
        existing_transfer
            .unwrap_or_else(|| panic!("{} was created and must be found", self.names.transfer_name(id)))
    }
}
