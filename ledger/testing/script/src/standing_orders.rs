//! Standing orders in scripts: registered once, and paid on their due dates as day-end reaches them.
//!
//! The book stores them in its registry. Each due payment is executed as a `pay` line on that day, named
//! after the order and the day.

use crate::args::ScriptArgs;
use crate::instructions::ScriptStandingOrders;
use crate::output;
use crate::run::ScriptRunner;
use fen_book::payment_files::{BatchOperation, Instruction};
use fen_book::{BusinessDate, Command, LoanNumber, Reply};
use fen_terms::{Day, Period, PeriodUnit};

fn parse_business_date(text: &str) -> Result<BusinessDate, String> {
    Day::parse(text).map(BusinessDate::from).ok_or_else(|| format!("{text} is not a date"))
}

impl ScriptRunner<'_> {
    pub(crate) fn execute_standing_order_line(&mut self, args: &mut ScriptArgs<'_>) -> Result<(), String> {
        let name = args.next_required("the order's name")?;
        let payer = args.next_required("the payer")?;
        if !args.consume_next_if("->") {
            return Err("-> is missing".to_owned());
        }
        let (payee, amount) = (args.next_required("the payee")?, args.next_required("the amount")?);
        let unit = match args.take_option("every").unwrap_or("month") {
            "day" => PeriodUnit::Day,
            "week" => PeriodUnit::Week,
            "month" => PeriodUnit::Month,
            other => return Err(format!("every={other}: expected day, week or month")),
        };
        let debit = self.names.account_id(payer);
        let currency = self.account_currency(debit);
        let instruction = Instruction {
            name: name.to_owned(),
            debit_account_id: debit,
            credit_account_id: self.names.account_id(payee),
            loan_id: LoanNumber::ZERO,
            amount: Some(currency.parse_amount(amount)?),
            ledger: currency.ledger,
            first_on: parse_business_date(args.take_option("from").ok_or("from= is missing")?)?,
            every: Period { unit, every: 1 },
            last_on: args.take_option("until").map(parse_business_date).transpose()?,
            given_by: payer.to_owned(),
            cancelled_by: String::new(),
        };
        let text = self.send_standing_order_command(&BatchOperation::Instruct(Box::new(instruction.clone())));
        if text == "created" {
            self.standing_orders.orders.push((instruction, format!("{payer} -> {payee} {amount}")));
        }
        self.output.push(output::format_labelled_line(name, &text));
        Ok(())
    }

    fn send_standing_order_command(&mut self, order: &BatchOperation) -> String {
        let Reply::Batch(reply) = self.ledger_under_test.apply(&Command::Batch(&order.encode())) else {
            panic!("expected a registry reply")
        };
        reply.outcome.status.to_string()
    }

    /// Returns the next day on which a payment is due.
    pub(crate) fn next_standing_order_date(&self) -> Option<BusinessDate> {
        let ScriptStandingOrders { orders: given, last_paid_on: begun } = &self.standing_orders;
        given.iter().filter_map(|(instruction, _)| instruction.next_after(*begun)).min()
    }

    /// Makes the payments due up to the business date.
    pub(crate) fn pay_standing_orders(&mut self, today: BusinessDate) -> Result<(), String> {
        while let Some(day) = self.next_standing_order_date().filter(|day| *day <= today) {
            self.send_standing_order_command(&BatchOperation::Begin { day });
            self.standing_orders.last_paid_on = day;
            let on = day.day().unwrap_or(Day::MAX);
            let due =
                self.standing_orders.orders.iter().filter(|(instruction, _)| instruction.is_due_on(day));
            let lines =
                due.map(|(instruction, payment)| format!("pay {payment} id={}-{on}", instruction.name));
            for line in lines.collect::<Vec<_>>() {
                self.execute_line(&line)?;
            }
        }
        Ok(())
    }
}
