### Messages of `ops/fen/src/transfer`.

cli-transfer-paid-back-from =
    已冲正：{ $formatted_amount } 从 { $credit_account_id } 退回 { $debit_account_id }。
      付款编号 { $payment }
cli-transfer-release-it-fen-void-if-it-has = 释放预留：fen void { $name }{ $books }。若已付出，请冲正付款本身：其编号见 `fen statement`
cli-transfer-no-payment-from-account = 账户 { $account } 没有编号为 { $name } 的付款
cli-transfer-search-incomplete = 注意：可能还有其他转账的编号为 { $name }：{ $warning }
cli-transfer-is-reservation = { $name } 是预留，不是付款
cli-transfer-reversed-as-of-its-original-date = 已冲正 { $name }，按其原起息日计。
cli-transfer-there-is-no-payment-or-loan-event = 没有编号为 { $event } 的付款或贷款事件
cli-transfer-released-formatted-amount-of-from = 已释放 { $formatted_amount }，账户 { $from }。
cli-transfer-paid-from-to =
    已付 { $amount }，从 { $debit_account_id } 到 { $credit_account_id }。{ $released }
      付款编号 { $payment }
    { $next_step }
cli-transfer-released-remainder = 其余 { $remainder } 已释放。
cli-transfer-there-is-no-reservation = 没有预留 { $reservation }
cli-transfer-reserved-of-for =
    已预留 { $formatted_amount }，从 { $id }，给 { $to }。
      预留编号 { $reservation }
    { $next_step }
    { $books }
cli-transfer-paid-from-to-payment =
    已付 { $formatted_amount }，从 { $id } 到 { $to }。
      付款编号 { $payment }
    { $next_step }
cli-transfer-fen-statement-account-and-fen-statement-loan = `fen statement ACCOUNT` 和 `fen statement --loan LOAN` 会列出它们的编号
cli-transfer-fen-void-releases-reservation = `fen void` 可释放预留
cli-transfer-amount-is-zero = 金额为零
cli-transfer-fen-search-transfers-flag-pending-lists-reservations = `fen search transfers --flag pending` 列出预留
cli-transfer-specify-amount-greater-than-zero = 请输入大于 0 的金额
cli-transfer-to-release-it = 释放
cli-transfer-to-pay-it = 付出
