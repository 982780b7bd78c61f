### `fen payment`.

cli-payment-leg-format = 分项的格式为 付款账户:收款账户:金额，如 1001:1002:27.00 或 1001:9:10%
cli-payment-metadata-format = 格式为 名称=内容
cli-payment-not-found = 付款 { $payment } 不存在
cli-payment-none-found = 没有使用此参考号的付款。
cli-payment-payment = 付款
cli-payment-customer = 客户
cli-payment-account = 账户
cli-payment-loan = 贷款
cli-payment-state = 状态
cli-payment-reserved = 预留中
cli-payment-reference = 参考号
cli-payment-description = 用途
cli-payment-from = 付款账户
cli-payment-to = 收款账户
cli-payment-amount = 金额
cli-payment-paid = 已付
cli-payment-refunded = 已退
cli-payment-received = 兑换所得
cli-payment-capture = 扣款
cli-payment-refund = 退款
