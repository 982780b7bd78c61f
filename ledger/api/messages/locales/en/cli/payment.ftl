### `fen payment`.

cli-payment-leg-format = write a leg as FROM:TO:AMOUNT, such as 1001:1002:27.00 or 1001:9:10%
cli-payment-metadata-format = write it as NAME=TEXT
cli-payment-not-found = there is no payment { $payment }
cli-payment-none-found = No payment or label has this reference.
cli-payment-payment = Payment
cli-payment-customer = Customer
cli-payment-account = Account
cli-payment-loan = Loan
cli-payment-state = State
cli-payment-reserved = Reserved
cli-payment-reference = Reference
cli-payment-description = Description
cli-payment-from = from
cli-payment-to = to
cli-payment-amount = amount
cli-payment-paid = paid
cli-payment-refunded = refunded
cli-payment-received = received
cli-payment-capture = Capture
cli-payment-refund = Refund
