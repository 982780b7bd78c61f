//! Dedicated gRPC calls through the client library, for each operation that has one in addition to its
//! `fen exec` line.

use super::requests::RequestTargets;

use fen_access::Operation;
use fen_access::access::AccessCommand;
use fen_access::request::AccessControlRequest;
use fen_api::{Client, ClientError, wire};
use fen_book::payment_files::{
    BatchFile, BatchNextStep, BatchOperation, BatchProgress, BatchReply, BatchStatus, Instruction,
};
use fen_book::{AccountId, Amount, BusinessDate, LedgerCode, TransferId};
use fen_customers::{CustomerDetails, CustomerRequest, DetailField};
use fen_customers::{TextFile, TextRequest};
use fen_ledger::export::ExportRequest;
use fen_ledger::search::Bounds;
use fen_ledger::{LoanNumber, Period, TransferSearch};
use fen_terms::PeriodUnit;

/// The result of a call, formatted as text.
type CallReply = Result<String, ClientError>;

#[allow(clippy::unnecessary_wraps, reason = "not every operation has a call")]
fn to_debug_reply<T: std::fmt::Debug>(result: Result<T, ClientError>) -> Option<CallReply> {
    Some(result.map(|response| format!("{response:?}")))
}

/// Builds a standing instruction that starts years in the future.
pub(super) fn future_instruction(subject: RequestTargets) -> Instruction {
    Instruction {
        name: format!("lease-{}", subject.ledger),
        debit_account_id: AccountId::new(subject.account(1).into()),
        credit_account_id: AccountId::new(subject.account(2).into()),
        loan_id: LoanNumber::ZERO,
        amount: Some(Amount::new(1)),
        ledger: LedgerCode::new(subject.ledger),
        first_on: BusinessDate::new(40_000),
        every: fen_terms::Period { unit: PeriodUnit::Month, every: 1 },
        last_on: None,
        given_by: String::new(),
        cancelled_by: String::new(),
    }
}

/// Builds a file that awaits approval, with none of its items executed.
pub(super) fn pending_file(subject: RequestTargets) -> BatchOperation {
    BatchOperation::Enter(Box::new(BatchFile {
        key: subject.file(),
        message_id: format!("file-{}", subject.ledger),
        initiator: "Payroll".to_owned(),
        format: "csv".to_owned(),
        items: 1,
        sum: Amount::new(PENDING_FILE_TOTAL),
        ledger: LedgerCode::new(subject.ledger),
        // Years in the future.
        first_on: BusinessDate::new(40_000),
        needs_release: true,
        ..BatchFile::default()
    }))
}

/// Sends a request for the texts of payment files.
async fn text_call(client: &Client, request: TextRequest) -> Option<CallReply> {
    let command = serde_json::json!({"customers": fen_customers::CustomerRequest::Texts(request)});
    to_debug_reply(client.send_access_command(&command.to_string()).await)
}

/// The total amount of [`pending_file`].
pub(super) const PENDING_FILE_TOTAL: u128 = 9_000;

fn access_request_json(request: &AccessControlRequest) -> String {
    serde_json::to_string(request).unwrap()
}

/// Sends a payment file call.
#[allow(clippy::wildcard_enum_match_arm, reason = "not every operation has a call")]
async fn file_call(client: &Client, operation: Operation, subject: RequestTargets) -> Option<CallReply> {
    use Operation as Op;
    let (by, file) = (String::new(), TextFile::new(subject.file()));
    to_debug_reply(match operation {
        Op::ReadTexts => return text_call(client, TextRequest::Read(vec![(file, 0)])).await,
        Op::ReadFiles => return to_debug_reply(client.list_payment_files(0, "").await),
        Op::KeepTexts => {
            return text_call(client, TextRequest::Store(vec![((file, 1), String::new())])).await;
        }
        Op::EraseTexts => return text_call(client, TextRequest::EraseFile(file)).await,
        Op::SubmitFile => client.submit_payment_file_command(&pending_file(subject)).await,
        Op::ReleaseFile => {
            let reply = client
                .submit_payment_file_command(&BatchOperation::Release { key: subject.file(), by })
                .await;
            let exists = |reply: &BatchReply| reply.outcome.status != BatchStatus::NotFound;
            return to_debug_reply(
                reply.map(|reply| Some(reply).filter(exists).ok_or("there is no payment file")),
            );
        }
        Op::CancelFile => {
            client.submit_payment_file_command(&BatchOperation::Cancel { key: subject.file(), by }).await
        }
        Op::ReportFile => {
            let progress = BatchProgress::default();
            client
                .submit_payment_file_command(&BatchOperation::Report {
                    key: subject.file(),
                    progress,
                    next: BatchNextStep::GoesOn,
                })
                .await
        }
        Op::EnterStanding => {
            let name = || "standing instructions".to_owned();
            let file = BatchFile { key: 78, initiator: name(), submitted_by: name(), ..BatchFile::default() };
            client.submit_payment_file_command(&BatchOperation::Enter(Box::new(file))).await
        }
        Op::Instruct => {
            // The instruction has no payment days, so the ledger rejects it.
            let instruction = Instruction {
                name: format!("rent-{}", subject.first_unused_id),
                last_on: Some(BusinessDate::new(39_999)),
                ..future_instruction(subject)
            };
            client.submit_payment_file_command(&BatchOperation::Instruct(Box::new(instruction))).await
        }
        Op::CancelInstruction => {
            let name = future_instruction(subject).name;
            client.submit_payment_file_command(&BatchOperation::Withdraw { name, by }).await
        }
        _other_group => return None,
    })
}

/// Sends a customer record call.
#[allow(clippy::wildcard_enum_match_arm, reason = "not every operation has a call")]
async fn customer_call(client: &Client, operation: Operation, subject: RequestTargets) -> Option<CallReply> {
    use Operation as Op;
    let request = match operation {
        Op::ReadNames => CustomerRequest::Read(subject.account(1)),
        Op::ChangeNames => {
            let details = CustomerDetails::default().with(DetailField::Name, "Anna");
            CustomerRequest::Change(vec![(subject.account(1), details)])
        }
        Op::EraseCustomer => CustomerRequest::Erase(subject.account(5)),
        _other_group => return None,
    };
    to_debug_reply(
        client
            .send_access_command(&access_request_json(&AccessControlRequest::CustomerFileRequest(
                serde_json::to_value(request).unwrap(),
            )))
            .await,
    )
}

/// Sends a call about nodes, shards or access.
#[allow(clippy::wildcard_enum_match_arm, reason = "not every operation has a call")]
async fn cluster_call(client: &Client, operation: Operation) -> Option<CallReply> {
    use Operation as Op;
    to_debug_reply(match operation {
        Op::ReadStatus => return to_debug_reply(client.status().await),
        Op::BackUp => {
            let request = wire::BackupChunkRequest { node: 1, group: 1, picture: 1, ..Default::default() };
            return to_debug_reply(client.read_backup(&request).await);
        }
        Op::Archive => return to_debug_reply(client.archive(BusinessDate::new(1)).await),
        Op::Found => client.init(Vec::new(), 1).await,
        Op::TransferLeader => client.transfer_leader(77, 1).await,
        Op::Restart => client.restart(77).await,
        Op::RecoverCluster => client.recover_cluster("{".to_owned()).await.map(drop),
        Op::Diagnose => client.node_debug_bundle().await.map(drop),
        Op::ChangeMembers => client.remove_node(99).await,
        Op::Upgrade => client.upgrade(None).await,
        Op::ReadAccess => {
            return to_debug_reply(
                client.send_access_command(&access_request_json(&AccessControlRequest::ListGrants)).await,
            );
        }
        Op::Grant => {
            let order = AccessCommand::Revoke { principal: "nobody-there".parse().unwrap(), role: None };
            return to_debug_reply(
                client
                    .send_access_command(&access_request_json(&AccessControlRequest::GrantOrRevokeRole(
                        order,
                    )))
                    .await,
            );
        }
        Op::CloseAccess => {
            return to_debug_reply(
                client.send_access_command(&access_request_json(&AccessControlRequest::EnforceGrants)).await,
            );
        }
        Op::RevokeCertificates => {
            return to_debug_reply(
                client
                    .send_access_command(&access_request_json(&AccessControlRequest::RevokeCertificates {
                        lists: String::new(),
                    }))
                    .await,
            );
        }
        Op::ReadProposals => {
            return to_debug_reply(
                client.send_access_command(&access_request_json(&AccessControlRequest::ListProposals)).await,
            );
        }
        Op::DecideProposal => {
            return to_debug_reply(
                client
                    .send_access_command(&access_request_json(&AccessControlRequest::WithdrawProposal {
                        id: 999_999_999,
                    }))
                    .await,
            );
        }
        Op::LogIn => {
            return to_debug_reply(
                client
                    .send_access_command(&access_request_json(&AccessControlRequest::CreateLoginLink))
                    .await,
            );
        }
        // There is no such standby, and an authorised caller gets that error.
        Op::SwitchSites => client.promote("north").await,
        _other_group => return None,
    })
}

/// Sends an operation's dedicated call, if it has one.
#[allow(clippy::wildcard_enum_match_arm, reason = "not every operation has a call")]
pub(super) async fn send_dedicated_rpc(
    client: &Client,
    operation: Operation,
    subject: RequestTargets,
) -> Option<CallReply> {
    use Operation as Op;
    let (account, transfer) =
        (AccountId::new(subject.account(1).into()), TransferId::new(subject.transfer().into()));
    let ledger = LedgerCode::new(subject.ledger);
    match operation {
        Op::ReadAccounts => to_debug_reply(client.lookup_position(account).await),
        Op::ReadTransfers => to_debug_reply(client.lookup_transfers(&[transfer]).await),
        Op::ReadLoans => {
            to_debug_reply(client.lookup_loans(&[fen_book::LoanNumber(subject.loan().into())]).await)
        }
        Op::Search => {
            let search =
                TransferSearch { ledger: Bounds::only(ledger), limit: 5, ..TransferSearch::default() };
            to_debug_reply(client.search_transfers(&search, &Period::All, "").await)
        }
        Op::Export => {
            let request = ExportRequest { period: Period::All, ledgers: vec![ledger], accounts: Vec::new() };
            to_debug_reply(client.export(&request, "").await)
        }
        Op::ReadFeed => {
            let request = wire::FeedRequest { ledger: Some(subject.ledger), limit: 5, ..Default::default() };
            to_debug_reply(client.feed(request).next_page().await)
        }
        Op::Prove => to_debug_reply(client.inclusion_proof(1, transfer, 1).await),
        Op::ReadSums => to_debug_reply(client.trial_balance().await),
        Op::ReadHeads => to_debug_reply(client.tree_heads(0, false).await),
        Op::ReadProducts => to_debug_reply(client.day_end_status().await),
        _other => match file_call(client, operation, subject).await {
            None => match customer_call(client, operation, subject).await {
                None => cluster_call(client, operation).await,
                some => some,
            },
            some => some,
        },
    }
}
