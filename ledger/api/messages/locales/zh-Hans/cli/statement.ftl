### Messages of `ops/fen/src/statement`.

cli-statement-loan-account-on =
    贷款 { $loan }，账户 { $account }，{ $state }，截至 { $as_of }
    { $price }
cli-statement-more-after-next = 下一页：--after { $next }
cli-statement-account-account-currency = 账户 { $account }，{ $currency }
cli-statement-cannot-be-read = 无法读取
cli-statement-bank-account = 本行账户 { $account }
cli-statement-bank = 本行
cli-statement-bank-loans = 本行贷款
cli-statement-payment = 付款
cli-statement-reference-reference = ，参考号 { $reference }
cli-statement-receivable-receivable-event = 应收账款 { $receivable } { $event }
cli-statement-refunds-payment = { $reference } 的退款
cli-statement-reverses-reference = 冲正 { $reference }
cli-statement-loan-loan-event-part = 贷款 { $loan } { $event }{ $part }
cli-statement-loans-event-part = 贷款{ $event }{ $part }
cli-statement-released-pending-id = 释放预留 { $pending_id }
cli-statement-posts-reservation-reservation = 支付预留 { $reservation }
cli-statement-anonymous = 未署名
cli-statement-not-recorded = 未记录
cli-statement-recovery = 核销后收回
cli-statement-event = 事件
cli-statement-value = 起息日
cli-statement-closing-balance = 期末余额
cli-statement-opening-balance = 期初余额
cli-statement-counterparty = 对方账户
cli-statement-booked = 记账日
cli-statement-texts-are-missing = 对账单缺少部分说明：{ $reason }
