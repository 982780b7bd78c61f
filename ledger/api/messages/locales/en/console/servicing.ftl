### Quotes, rescheduling, settlements, security and loans repaid from takings.

console-servicing-payoff-quote = Payoff quote
console-servicing-payoff-date = Payoff date
console-servicing-calculate-quote = Calculate the payoff
console-servicing-payoff-on = Payoff on { $day }
console-servicing-paid-in-advance = Interest paid in advance
console-servicing-quote-help = The quote assumes that nothing is paid before that date.

## Rescheduling.

console-servicing-move-due-date = Move a due date
console-servicing-change-terms = Change the rate or the term
console-servicing-preview = Preview the new schedule
console-servicing-preview-title = Review the new schedule
console-servicing-preview-help = This is a preview. The loan changes only when you confirm.
console-servicing-new-schedule = New schedule
console-servicing-open-instalments = Instalments left
console-servicing-last-due-on = Last instalment due on
console-servicing-interest-to-pay = Interest still to pay
console-servicing-total-to-pay = Total still to pay

## Waivers, settlements and sales.

console-servicing-waive-debt = Waive interest or principal
console-servicing-waive-debt-help = Only interest that is billed and unpaid can be waived. Where approvals apply, a second user must approve the waiver.
console-servicing-settle = Negotiated settlement
console-servicing-settle-help = The borrower pays the agreed amount, the rest of { $payoff } is waived, and the loan is closed. Where approvals apply, a second user must approve it.
console-servicing-agreed-amount = Agreed amount
console-servicing-sale-price = Sale price
console-servicing-sale-gain = Gain or loss on sale
console-servicing-reference-rate = Reference rate
console-servicing-margin = Margin
console-servicing-unearned-fee = Unearned fees
