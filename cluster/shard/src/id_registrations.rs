//! Lists the ids that a client's command would use. See [`fen_book::id_homes`].

use crate::command_subjects::iter_packed_records;
use crate::cross_shard_transfer::steps::LEDGER_INITIATED_FLAG;
use crate::kind;
use crate::transaction::events_in_steps;
use fen_book::agreement::command::AgreementCommand;
use fen_book::id_homes::IdRegistration;
use fen_book::loan::command::LoanCommand;
use fen_book::{AccountOpening, ChainEnd, Transfer};

/// Returns the registration of each event that the client has given an id. The ids that a book derives are not registered.
pub fn registrations_of_command(number: u16, body: &[u8]) -> Vec<IdRegistration> {
    let of_transfer = |transfer: Transfer| IdRegistration::of_transfer(&transfer);
    let mut registrations: Vec<IdRegistration> = match number {
        kind::CREATE_TRANSFERS | kind::CREATE_TRANSFERS_WITH_BALANCES | kind::RESERVE_ON_SOURCE => {
            let events = iter_packed_records::<Transfer>(body);
            events.filter(|event| !event.flags.contains(LEDGER_INITIATED_FLAG)).map(of_transfer).collect()
        }
        kind::START_TRANSACTIONS | kind::TRANSACTION_STEPS => {
            let (transfers, loan_events) = events_in_steps(body);
            transfers
                .into_iter()
                .map(of_transfer)
                .chain(loan_events.iter().map(IdRegistration::of_loan_event))
                .collect()
        }
        kind::END_CHAINS => {
            iter_packed_records::<ChainEnd>(body).map(|end| of_transfer(end.to_transfer())).collect()
        }
        kind::OPEN_ACCOUNTS => {
            let funded = iter_packed_records::<AccountOpening>(body).filter(AccountOpening::has_balance);
            funded.map(|opening| of_transfer(opening.opening_balance_transfer(&opening.account))).collect()
        }
        kind::LOANS => match LoanCommand::decode(body) {
            Ok(LoanCommand::Orders(orders)) => orders.iter().map(IdRegistration::of_loan_event).collect(),
            Ok(LoanCommand::PutProduct(_) | LoanCommand::DayEnd { .. }) | Err(_) => Vec::new(),
        },
        kind::AGREEMENTS => match AgreementCommand::decode(body) {
            Ok(AgreementCommand::Orders(orders)) => {
                orders.iter().flat_map(IdRegistration::of_agreement).collect()
            }
            Ok(AgreementCommand::Lend(loans)) => {
                loans.iter().map(|loan| IdRegistration::of_loan_event(&loan.order)).collect()
            }
            Ok(AgreementCommand::PutProduct(_)) | Err(_) => Vec::new(),
        },
        _other => Vec::new(),
    };
    registrations.retain(IdRegistration::has_valid_id);
    registrations
}
