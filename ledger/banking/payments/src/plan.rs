//! Translates items into ledger events.

use crate::ids::FileIds;
use crate::item::{ItemOperation, PaymentItem};
use crate::rules::{PastDatePolicy, PaymentFileRules};
use fen_book::clearing::{Step, step_id};
use fen_book::loan::order::{LoanAction, LoanOperation, Opening, OriginationData};
use fen_book::{
    Account, AccountFlags, AccountId, Amount, BusinessDate, Code, LedgerCode, LoanNumber, ProductNumber,
    Transfer, TransferFlags, TransferId,
};
use fen_terms::Day;

/// The label from which, together with the item's id, a hold's id is derived.
const HOLD_ID_LABEL: &str = "hold";

/// The label from which, together with the item's id, the id of an unnamed loan is derived.
pub(crate) const LOAN_ID_LABEL: &str = "loan";

/// Returns the id under which an item of an all-or-nothing file is reserved.
pub(crate) fn reservation_id(item_id: u128) -> u128 {
    FileIds::derive_id(item_id, HOLD_ID_LABEL)
}

/// Returns the id under which the payee's shard posts an item that was reserved across shards.
pub(crate) fn leg_post_id(item_id: u128) -> u128 {
    step_id(TransferId::new(reservation_id(item_id)), Step::LegEnd).get()
}

/// Context shared by all items of a file on one day.
#[derive(Clone, Copy, Debug)]
pub(crate) struct ItemCommandBuilder<'a> {
    pub(crate) rules: &'a PaymentFileRules,
    pub(crate) ids: FileIds,
    /// The execution date.
    pub(crate) today: Day,
    /// Whether the ledger has a business date. It has none before the first loan.
    pub(crate) has_business_date: bool,
    pub(crate) new_account_flags: AccountFlags,
}

impl ItemCommandBuilder<'_> {
    /// Builds a plain transfer.
    pub(crate) fn build_transfer(&self, item: &PaymentItem, id: u128) -> Transfer {
        Transfer {
            id: TransferId::new(id),
            debit_account_id: AccountId::new(item.debit_account_id),
            credit_account_id: AccountId::new(item.credit_account_id),
            amount: Amount::new(item.amount),
            user_data_128: self.ids.key(),
            user_data_32: item
                .execution_date
                .filter(|_| item.is_receipt())
                .map_or(0, |on| on.number().cast_unsigned()),
            ledger: LedgerCode::new(item.ledger),
            code: self.rules.transfer_code(),
            ..Transfer::default()
        }
    }

    /// Builds a pending transfer that reserves the amount.
    pub(crate) fn build_pending_transfer(&self, item: &PaymentItem, id: u128) -> Transfer {
        Transfer { flags: TransferFlags::PENDING, ..self.build_transfer(item, reservation_id(id)) }
    }

    /// Posts the pending transfer under the item's own id.
    pub(crate) fn build_post_transfer(&self, item: &PaymentItem, id: u128) -> Transfer {
        Transfer {
            id: TransferId::new(id),
            pending_id: TransferId::new(reservation_id(id)),
            amount: Amount::new(item.amount),
            user_data_128: self.ids.key(),
            flags: TransferFlags::POST_PENDING_TRANSFER,
            ..Transfer::default()
        }
    }

    /// Voids the pending transfer. Each attempt, counted from zero, has its own id.
    pub(crate) fn build_void_transfer(id: u128, attempt: u32) -> Transfer {
        let void_id = if attempt == 0 {
            FileIds::derive_id(id, "void")
        } else {
            FileIds::derive_id(id, &format!("void {attempt}"))
        };
        Transfer {
            id: TransferId::new(void_id),
            pending_id: TransferId::new(reservation_id(id)),
            flags: TransferFlags::VOID_PENDING_TRANSFER,
            ..Transfer::default()
        }
    }

    /// Builds a void of a reservation that does not exist. Its rejection consumes `id` on the shard of `account`.
    pub(crate) fn build_id_consuming_void(id: u128, account: u128, ledger: u32) -> Transfer {
        Transfer {
            id: TransferId::new(id),
            debit_account_id: AccountId::new(account),
            ledger: LedgerCode::new(ledger),
            ..Self::build_void_transfer(id, 0)
        }
    }

    /// Builds a disbursement or a repayment of `amount`.
    pub(crate) fn loan_command(&self, item: &PaymentItem, id: u128, amount: u128) -> LoanOperation {
        LoanOperation {
            id,
            loan_id: if item.opens_loan_without_id() {
                LoanNumber(FileIds::derive_id(id, LOAN_ID_LABEL))
            } else {
                LoanNumber(item.loan_id)
            },
            effective_on: self.effective_on(item),
            act: if item.operation == ItemOperation::Disburse {
                LoanAction::Disburse(Box::new(Opening {
                    product_id: ProductNumber(item.product_id),
                    account_id: AccountId::new(item.credit_account_id),
                    amount: Amount::new(amount),
                    terms: item.loan_terms.as_deref().cloned().unwrap_or_default(),
                    facts: OriginationData::default(),
                    merchant: None,
                }))
            } else {
                LoanAction::Repay {
                    account_id: AccountId::new(item.debit_account_id),
                    amount: Amount::new(amount),
                    in_advance: None,
                }
            },
        }
    }

    /// Returns the credit account to open, if one should be opened.
    pub(crate) fn account_to_open(&self, item: &PaymentItem) -> Option<Account> {
        let rule = self.rules.auto_open_accounts.as_ref()?;
        (item.operation != ItemOperation::Repay && item.credit_account_id != 0 && !item.is_receipt()).then(
            || Account {
                id: AccountId::new(item.credit_account_id),
                ledger: LedgerCode::new(item.ledger),
                code: Code::new(rule.code),
                flags: self.new_account_flags,
                ..Account::default()
            },
        )
    }

    /// Returns the effective date. Zero means the business date at the time the command arrives.
    fn effective_on(&self, item: &PaymentItem) -> BusinessDate {
        let requested = item
            .execution_date
            .filter(|on| *on < self.today && self.rules.dates.past_date_policy == PastDatePolicy::AsStated);
        match requested {
            Some(day) => BusinessDate::from(day),
            None if self.has_business_date => BusinessDate::ZERO,
            None => BusinessDate::from(self.today),
        }
    }
}
