### `fen gl post` and `fen gl vouchers`.

cli-voucher-invalid-line = “{ $text }”不是形如 53=800.00 的账户和金额
cli-voucher-other-currency = 账户 { $account } 的币种与第一行不同
cli-voucher-unbalanced = 借方合计 { $debits }，贷方合计 { $credits }，借贷不平
cli-voucher-posted = 凭证 { $id } 已入账：{ $lines } 行，借贷各 { $amount }。
cli-voucher-account = 账户
cli-voucher-debit = 借方
cli-voucher-credit = 贷方
cli-voucher-heading = 凭证 { $id }，{ $date }：{ $narrative }
cli-voucher-heading-reversed = 凭证 { $id }，{ $date }，已冲正：{ $narrative }
cli-voucher-none = 该期间没有记账凭证。
cli-voucher-reversed = 凭证 { $id } 已整笔冲正。
