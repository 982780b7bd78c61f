//! Binary encoding of receivable operations.

use super::order::{LateTerms, Passing, ReceivableAction, ReceivableOrder};
use crate::codec::{Reader, Writer};
use crate::quantity::AccountId;

const CONFIRM: u8 = 1;
const PASS: u8 = 2;
const SELL: u8 = 3;
const SETTLE: u8 = 4;
const CONFIRM_WITH_TERMS: u8 = 5;

impl Writer {
    fn assignment(&mut self, assignment: &Passing) {
        self.u128(assignment.id);
        self.u128(assignment.from.get());
        self.u128(assignment.to.get());
        self.amount(assignment.amount);
        self.flag(assignment.with_recourse);
        self.flag(assignment.is_elsewhere);
    }

    pub(crate) fn receivable(&mut self, operation: &ReceivableOrder) {
        self.u128(operation.receivable_id);
        match &operation.act {
            ReceivableAction::Confirm { supplier, amount, due_on, is_elsewhere, late } => {
                let has_terms = *late != LateTerms::default();
                self.u8(if has_terms { CONFIRM_WITH_TERMS } else { CONFIRM });
                self.u128(supplier.get());
                self.amount(*amount);
                self.day(*due_on);
                self.flag(*is_elsewhere);
                if has_terms {
                    self.u32(late.penalty_rate);
                    self.u128(late.product_id);
                }
            }
            ReceivableAction::Pass(assignment) => {
                self.u8(PASS);
                self.assignment(assignment);
            }
            ReceivableAction::Sell { passing: assignment, price } => {
                self.u8(SELL);
                self.assignment(assignment);
                self.amount(*price);
            }
            ReceivableAction::Settle { id, is_paid } => {
                self.u8(SETTLE);
                self.u128(*id);
                self.flag(*is_paid);
            }
        }
    }
}

impl Reader<'_> {
    fn assignment(&mut self) -> Option<Passing> {
        Some(Passing {
            id: self.u128()?,
            from: AccountId::new(self.u128()?),
            to: AccountId::new(self.u128()?),
            amount: self.amount()?,
            with_recourse: self.flag()?,
            is_elsewhere: self.flag()?,
        })
    }

    pub(crate) fn receivable(&mut self) -> Option<ReceivableOrder> {
        let receivable_id = self.u128()?;
        let action = match self.u8()? {
            kind @ (CONFIRM | CONFIRM_WITH_TERMS) => ReceivableAction::Confirm {
                supplier: AccountId::new(self.u128()?),
                amount: self.amount()?,
                due_on: self.day()?,
                is_elsewhere: self.flag()?,
                late: if kind == CONFIRM {
                    LateTerms::default()
                } else {
                    LateTerms { penalty_rate: self.u32()?, product_id: self.u128()? }
                },
            },
            PASS => ReceivableAction::Pass(self.assignment()?),
            SELL => ReceivableAction::Sell { passing: self.assignment()?, price: self.amount()? },
            SETTLE => ReceivableAction::Settle { id: self.u128()?, is_paid: self.flag()? },
            _ => return None,
        };
        Some(ReceivableOrder { receivable_id, act: action })
    }
}
