//! Sales in every form, their reversal, and the rejection of invalid loans.

use super::bank::{
    Bank, CASH, LEDGER, PRODUCT, TILL, day, percent, product, reversal, square_loans_example_terms,
};
use fen_book::clearing::{
    build_reservation_resolution, clearing_account, incoming_leg, outgoing_reservation,
};
use fen_book::loan::command::LoanCommand;
use fen_book::loan::control::Role;
use fen_book::loan::money::Money;
use fen_book::microfinance::{MicrofinanceAction as Action, TakingsTerms};
use fen_book::transfer::EXCHANGE_CODE;
use fen_book::{
    Account, AccountFlags, AccountId, Amount, Behaviour, ChainEnd, Code, Command, CreateTransferStatus,
    CrossShardFacts, LedgerCode, LoanNumber, ProductNumber, Reply, Transfer, TransferFlags,
};

const VENDOR: u128 = 2;
const LOAN: u128 = 100;
/// A customer of another shard.
const REMOTE_CUSTOMER: u128 = 99;

/// Returns a bank whose vendor has spent their loan.
fn bank_with_loan(terms: TakingsTerms) -> Bank {
    let mut bank = Bank::new(product(), [VENDOR, 3]);
    assert_eq!(bank.disburse(VENDOR, LOAN, terms), "created");
    bank.pay(VENDOR, CASH, 1_000_000);
    bank
}

fn repaid_and_balance(bank: &Bank) -> (i128, i128) {
    bank.check();
    bank.check_timestamps();
    (bank.loan(LOAN).repaid.get(), bank.balance(VENDOR))
}

#[test]
fn linked_chain_cannot_spend_the_repayment_share_of_its_own_sale() {
    let mut bank = bank_with_loan(square_loans_example_terms());
    for (payout, statuses) in [(8_701, ["linked_event_failed", "exceeds_credits"]), (8_700, ["created"; 2])] {
        let mut chain = [bank.transfer(CASH, VENDOR, 10_000), bank.transfer(VENDOR, CASH, payout)];
        chain[0].flags = TransferFlags::LINKED;
        assert_eq!(bank.post(&chain), statuses);
    }
    assert_eq!(repaid_and_balance(&bank), (1_300, 0));
}

#[test]
fn only_the_sale_that_its_chain_reverses_exactly_repays_nothing() {
    let mut bank = bank_with_loan(square_loans_example_terms());
    let [first, second, third] = [10_000, 20_000, 30_000].map(|amount| bank.transfer(CASH, VENDOR, amount));
    let partial = Transfer { amount: Amount::new(100), ..reversal(&third, 0) };
    assert_eq!(bank.post(&link(vec![first, second, reversal(&first, 0)])), ["created"; 3]);
    assert_eq!(repaid_and_balance(&bank), (2_600, 17_400));
    if bank.post(&link(vec![third, partial])) == ["created"; 2] {
        assert_eq!(repaid_and_balance(&bank), (6_500, 43_400));
    }
}

#[test]
fn cash_deposit_is_a_sale_only_with_the_sale_code_or_before_the_upgrade() {
    let mut bank = Bank::with_behaviour(product(), [VENDOR], Behaviour::V6);
    assert_eq!(bank.disburse(VENDOR, LOAN, square_loans_example_terms()), "created");
    let before = bank.pay(TILL, VENDOR, 10_000);
    bank.book.set_behaviour_version(Behaviour::NEWEST);
    bank.restart();
    let after = bank.pay(TILL, VENDOR, 20_000);
    assert_eq!(bank.post(&[reversal(&after, 0)]), ["created"]);
    assert_eq!(repaid_and_balance(&bank), (1_300, 1_008_700));
    assert_eq!(bank.post(&[reversal(&before, 0)]), ["created"]);
    assert_eq!(repaid_and_balance(&bank), (0, 1_000_000));

    let mut bank = bank_with_loan(TakingsTerms { sale_transfer_code: 1, ..square_loans_example_terms() });
    bank.pay(TILL, VENDOR, 10_000);
    assert_eq!(repaid_and_balance(&bank), (1_300, 8_700));
}

#[test]
fn new_provision_rates_apply_at_the_next_day_end() {
    let (mut bank, mut raised) = (bank_with_loan(square_loans_example_terms()), product());
    raised.classes.provision[0] = percent("2.5");
    bank.apply(&Command::Loans(&LoanCommand::PutProduct(Box::new(raised)).encode()));
    bank.restart();
    for provision in [10_000, 25_000] {
        bank.check();
        assert_eq!(bank.control_account_balance(Role::Provision), -provision);
        bank.close_days(1);
    }
}

#[test]
fn reserved_chain_repays_when_it_is_posted() {
    let mut bank = bank_with_loan(square_loans_example_terms());
    let mut chain = [bank.transfer(CASH, VENDOR, 10_000), bank.transfer(CASH, VENDOR, 20_000)];
    (chain[0].flags, chain[1].flags) =
        (TransferFlags::PENDING | TransferFlags::LINKED, TransferFlags::PENDING);
    assert_eq!(bank.post(&chain), ["created"; 2]);
    assert_eq!(repaid_and_balance(&bank), (0, 0));
    let (id, flags) = (bank.transfer(0, 0, 0).id, TransferFlags::POST_PENDING_TRANSFER);
    bank.apply(&Command::EndChains(&[ChainEnd {
        id,
        pending_id: chain[0].id,
        flags,
        ..ChainEnd::default()
    }]));
    assert_eq!(repaid_and_balance(&bank), (3_900, 26_100));
}

#[test]
fn only_credits_with_the_sale_code_repay_and_only_those_are_refunded() {
    let mut bank = bank_with_loan(TakingsTerms { sale_transfer_code: 5, ..square_loans_example_terms() });
    let gift = bank.pay(CASH, VENDOR, 10_000);
    let sale = Transfer { code: Code::new(5), ..bank.transfer(CASH, VENDOR, 10_000) };
    assert_eq!(bank.post(&[sale, sale]), ["created", "exists"]);
    assert_eq!(bank.post(&[reversal(&gift, 0)]), ["created"]);
    assert_eq!(repaid_and_balance(&bank), (1_300, 8_700));
    assert_eq!(bank.post(&[reversal(&sale, 0); 2]), ["created", "exists"]);
    assert_eq!(repaid_and_balance(&bank), (0, 0));
    assert_eq!(
        [Role::Principal, Role::InterestIncome].map(|role| bank.control_account_balance(role)),
        [1_000_000, 0]
    );
}

#[test]
fn sale_from_another_shard_repays_and_stands_if_its_reversal_is_rejected() {
    let mut bank = bank_with_loan(square_loans_example_terms());
    let [incoming, outgoing] = [(2, 1), (1, 2)].map(|(from, to)| clearing_account(from, to, LEDGER).unwrap());
    for clearing in [incoming, outgoing] {
        bank.open(clearing, AccountFlags::NONE);
    }
    let step = |bank: &mut Bank, transfer: Transfer| {
        let facts = CrossShardFacts { allows_steps: true, ..CrossShardFacts::default() };
        let reply = bank.apply_with_facts(&Command::CreateTransfers(&[transfer]), &facts);
        let Reply::Transfers(outcomes) = reply else { panic!("unexpected reply") };
        assert_eq!(outcomes[0].status, CreateTransferStatus::Created);
        bank.restart();
    };
    let sale = bank.transfer(REMOTE_CUSTOMER, VENDOR, 10_000);
    step(&mut bank, incoming_leg(&sale, incoming));
    assert_eq!(repaid_and_balance(&bank), (1_300, 8_700));
    let rejected = Err(CreateTransferStatus::CreditAccountAlreadyClosed);
    for (attempt, decision, expected) in [(0, rejected, (1_300, 8_700)), (1, Ok(sale.amount), (0, 0))] {
        let reservation = outgoing_reservation(&reversal(&sale, attempt), outgoing);
        step(&mut bank, reservation);
        assert_eq!(repaid_and_balance(&bank), (0, 10_000));
        step(&mut bank, build_reservation_resolution(&reservation, decision));
        assert_eq!(repaid_and_balance(&bank), expected);
    }
}

#[test]
fn invalid_loans_and_repayments_are_rejected() {
    let mut limited = product();
    limited.limits.exposure = Some(Money::new(1_500_000));
    let mut bank = Bank::new(limited, [VENDOR, 3]);
    for (terms, status) in [
        (TakingsTerms { amount: Amount::MAX, ..square_loans_example_terms() }, "amount_not_in_range"),
        (TakingsTerms { fee: Amount::MAX, ..square_loans_example_terms() }, "fee_exceeds_amount"),
        (TakingsTerms { final_due_date: day(0), ..square_loans_example_terms() }, "final_on_not_in_range"),
        (square_loans_example_terms(), "created"),
        (square_loans_example_terms(), "exists"),
        (TakingsTerms { period_days: 30, ..square_loans_example_terms() }, "loan_exists"),
    ] {
        assert_eq!(bank.disburse(VENDOR, LOAN, terms), status);
    }
    assert_eq!(bank.disburse(VENDOR, 101, square_loans_example_terms()), "account_has_a_takings_loan");
    assert_eq!(bank.disburse(3, 101, square_loans_example_terms()), "exceeds_exposure");
    assert_eq!(bank.disburse(4, 101, square_loans_example_terms()), "account_not_found");
    let unknown_product = Action::Disburse {
        loan_id: LoanNumber(101),
        product_id: ProductNumber(PRODUCT + 1),
        terms: square_loans_example_terms(),
    };
    assert_eq!(bank.submit(3, unknown_product), "product_not_found");
    for (account, id, amount, status) in [
        (3, 1, 100, "loan_not_found"),
        (VENDOR, 1, 100, "created"),
        (VENDOR, 1, 100, "exists"),
        (VENDOR, 1, 200, "exists_with_different_fields"),
        (VENDOR, 2, 1_140_000, "exceeds_amount_owed"),
        (VENDOR, 3, 1_000_000, "exceeds_free_funds"),
        (VENDOR, 3, 100, "id_already_failed"),
    ] {
        assert_eq!(
            bank.submit(
                account,
                Action::Repay { id, loan_id: LoanNumber(LOAN), amount: Amount::new(amount) }
            ),
            status
        );
    }
    assert_eq!(repaid_and_balance(&bank), (100, 999_900));
}

#[test]
fn maximum_loan_and_sale_amounts_do_not_overflow() {
    let amount = Amount::new(fen_book::loan::money::MONEY_MAX);
    let mut bank = bank_with_loan(TakingsTerms {
        amount,
        fee: amount,
        final_due_date: day(3_660),
        ..square_loans_example_terms()
    });
    let sale = bank.pay(CASH, VENDOR, 1 << 110);
    assert_eq!(bank.loan(LOAN).owed, Money::ZERO);
    assert_eq!(bank.post(&[reversal(&sale, 0)]), ["created"]);
    assert_eq!(repaid_and_balance(&bank).0, 0);
}

fn link(mut chain: Vec<Transfer>) -> Vec<Transfer> {
    for transfer in chain.iter_mut().rev().skip(1) {
        transfer.flags = TransferFlags::LINKED;
    }
    chain
}

#[test]
fn exchange_is_reversed_only_as_a_whole_before_and_after_the_first_takings_loan() {
    let (dollar, code) = (LedgerCode::new(840), Code::new(EXCHANGE_CODE));
    // The ends of nine legs before the loan are as far apart as two adjacent legs after it.
    for leg_count in [2, 3, 9] {
        let mut bank = Bank::new(product(), [VENDOR, 3]);
        let dollar_account =
            |id| Account { id: AccountId::new(id), ledger: dollar, code, ..Account::default() };
        bank.apply(&Command::CreateAccounts(&[4, 5].map(dollar_account)));
        let exchange = |bank: &mut Bank| {
            let mut legs = vec![Transfer { ledger: dollar, ..bank.transfer(4, 5, 100) }];
            legs.extend((1..leg_count).map(|_| bank.transfer(CASH, 3, 700)));
            let user_data_128 = legs[0].id.get();
            let legs = link(legs.iter().map(|leg| Transfer { user_data_128, code, ..*leg }).collect());
            assert_eq!(bank.post(&legs), vec!["created"; leg_count]);
            legs
        };
        let before = exchange(&mut bank);
        assert_eq!(bank.disburse(VENDOR, LOAN, square_loans_example_terms()), "created");
        let after = exchange(&mut bank);
        bank.restart();
        for legs in [before, after] {
            let mut reverse = |is_included: &dyn Fn(usize) -> bool| {
                let included = legs.iter().enumerate().filter(|(index, _)| is_included(*index));
                let reversals =
                    included.map(|(_, leg)| Transfer { ledger: leg.ledger, code, ..reversal(leg, 0) });
                bank.post(&link(reversals.collect()))
            };
            for omitted in 0..leg_count {
                assert_eq!(
                    reverse(&|index| index != omitted)[0],
                    "takes_back_a_part",
                    "{omitted} of {leg_count}"
                );
            }
            if leg_count > 2 {
                assert_eq!(reverse(&|index| index == 0 || index == leg_count - 1)[0], "takes_back_a_part");
            }
            assert_eq!(reverse(&|_| true), vec!["created"; leg_count]);
        }
        assert_eq!([3, 4, 5].map(|account| bank.balance(account)), [0; 3]);
        bank.check_timestamps();
    }
}
