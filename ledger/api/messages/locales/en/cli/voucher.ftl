### `fen gl post` and `fen gl vouchers`.

cli-voucher-invalid-line = '{ $text }' is not an account and an amount like 53=800.00
cli-voucher-other-currency = account { $account } has a different currency from the first line
cli-voucher-unbalanced = the debits are { $debits }, but the credits are { $credits }
cli-voucher-posted = Posted voucher { $id }: { $lines } lines, { $amount } on each side.
cli-voucher-account = account
cli-voucher-debit = debit
cli-voucher-credit = credit
cli-voucher-heading = Voucher { $id } of { $date }: { $narrative }
cli-voucher-heading-reversed = Voucher { $id } of { $date }, reversed: { $narrative }
cli-voucher-none = There are no vouchers in this period.
cli-voucher-reversed = Reversed all lines of voucher { $id }.
