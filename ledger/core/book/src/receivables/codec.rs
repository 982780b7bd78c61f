//! Orders about receivables as bytes.

use super::order::{LateTerms, Passing, ReceivableAct, ReceivableOrder};
use crate::codec::{Reader, Writer};
use crate::quantity::AccountId;

const CONFIRM: u8 = 1;
const PASS: u8 = 2;
const SELL: u8 = 3;
const SETTLE: u8 = 4;
const CONFIRM_WITH_TERMS: u8 = 5;

impl Writer {
    fn passing(&mut self, passing: &Passing) {
        self.u128(passing.id);
        self.u128(passing.from.get());
        self.u128(passing.to.get());
        self.amount(passing.amount);
        self.flag(passing.with_recourse);
        self.flag(passing.is_elsewhere);
    }

    pub(crate) fn receivable(&mut self, order: &ReceivableOrder) {
        self.u128(order.receivable_id);
        match &order.act {
            ReceivableAct::Confirm { supplier, amount, due_on, is_elsewhere, late } => {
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
            ReceivableAct::Pass(passing) => {
                self.u8(PASS);
                self.passing(passing);
            }
            ReceivableAct::Sell { passing, price } => {
                self.u8(SELL);
                self.passing(passing);
                self.amount(*price);
            }
            ReceivableAct::Settle { id, is_paid } => {
                self.u8(SETTLE);
                self.u128(*id);
                self.flag(*is_paid);
            }
        }
    }
}

impl Reader<'_> {
    fn passing(&mut self) -> Option<Passing> {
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
        let act = match self.u8()? {
            kind @ (CONFIRM | CONFIRM_WITH_TERMS) => ReceivableAct::Confirm {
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
            PASS => ReceivableAct::Pass(self.passing()?),
            SELL => ReceivableAct::Sell { passing: self.passing()?, price: self.amount()? },
            SETTLE => ReceivableAct::Settle { id: self.u128()?, is_paid: self.flag()? },
            _ => return None,
        };
        Some(ReceivableOrder { receivable_id, act })
    }
}
