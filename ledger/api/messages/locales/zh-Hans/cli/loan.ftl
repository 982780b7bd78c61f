### Messages of `ops/fen/src/loan`.

cli-loan-state-written-off-days-past-due-days = { $state }{ $written_off }：{ $days } { $days_past_due } 天，{ $class }类，第 { $stage } 阶段{ $accrual }{ $watch_list }
cli-loan-on-watch-list-until-after-rescheduling = ，因重新分摊欠款，观察至 { $until }
cli-loan-written-off-on = （{ $on } 核销）
cli-loan-on-on = （{ $on }）
cli-loan-rate-per-period = { $per }利率 { $rate }%
cli-loan-annualised-cost-cost = ；年化综合成本 { $cost }%
cli-loan-status-amounts-in-currency-price =
    { $status }；币种 { $currency }
    { $price }
cli-loan-loan-of-product-version = 贷款 { $loan }，产品 { $product }（版本 { $version }），账户 { $account }，截至 { $as_of }
cli-loan-account-has-no-loans = 账户 { $account } 没有贷款。
cli-loan-paid-on-loan = 已还
cli-loan-days-past-due-then = 当时逾期
cli-loan-non-accrual = ，非应计
cli-loan-paid-late = 逾期还款
cli-loan-paid-early = 提前还款
cli-loan-waived = 减免
cli-loan-subsidised = 贴息
cli-loan-recovered-since = 核销后收回
cli-loan-penalties-written-off = 已核销罚息
cli-loan-fees-written-off = 已核销费用
cli-loan-interest-written-off = 已核销利息
cli-loan-future-interest-and-fees = 未到期利息和费用
cli-loan-settlement-amount-today = 今日结清金额
cli-loan-interest-paid-in-advance = 预付利息
cli-loan-owed-to-customer = 应退客户
cli-loan-penalties-owed = 未还罚息
cli-loan-fees-owed = 未还费用
cli-loan-interest-owed = 未还利息
cli-loan-line = 授信额度
cli-loan-fen-customer-lists-loans-of-customer = `fen customer` 列出客户的贷款，`fen loan list` 列出账户的贷款
cli-loan-sold-loan-to = 已转让贷款 { $loan }，受让方 { $buyer }
cli-loan-rescheduled-loan-fen-loan-lists-its-instalments = 已调整贷款 { $loan } 的还款计划：各期见 `fen loan { $name }`
cli-loan-waived-of-on-loan = 已减免{ $kind } { $sum }，贷款 { $loan }
cli-loan-charged-of-on-loan = 已收取{ $kind } { $sum }，贷款 { $loan }
cli-loan-repaid-of-loan-early = 已提前还款 { $sum }，贷款 { $loan }
cli-loan-message-event-event-reverse-hint =
    { $message }。
    {"  "}业务编号 { $event }
    { $reverse_hint }
cli-loan-refunded-of-loan-to = 已退还多还款 { $amount }，贷款 { $loan }，退到 { $account_id }
cli-loan-loan-was-not-overpaid = 贷款 { $loan } 没有多还款，无需退还
cli-loan-recovered-on-loan = 已登记核销后收回 { $sum }，贷款 { $loan }
cli-loan-wrote-off-loan =
    已核销贷款 { $loan }：本金 { $principal }，利息 { $interest }，币种 { $currency }。
      业务编号 { $event }
    { $next_step }
cli-loan-nothing-new = 没有新的变动
cli-loan-repaid-of-loan =
    已还 { $total }，贷款 { $loan }：{ $breakdown }。
      今日结清金额：{ $payoff }
      业务编号 { $event }
    { $next_step }{ $refund_hint }
cli-loan-is-owed-to-customer = 应退客户 { $sum }，退还
cli-loan-fen-loan-shows-next-instalments = `fen loan { $loan }{ $books }` 显示以后各期；用 `all` 代替 `due` 可全部结清
cli-loan-nothing-is-due-on-loan = 贷款 { $loan } 今日没有到期款项
cli-loan-disbursed-to-loan-event =
    已放款 { $amount } 至 { $account }：贷款 { $loan }，{ $price }。
      业务编号 { $event }
    { $next_step }
    { $books }
cli-loan-check-year-if-it-is-correct-set = 请核对年份；若无误，请先确定账务的起始日：fen day-end run --through { $before }
cli-loan-specify-date-with-on-date = 请指定日期：--on DATE
cli-loan-waived-debt = 已减免{ $kind } { $sum }，贷款 { $loan }
cli-loan-settled = 贷款 { $loan } 已按 { $sum } 协议结清，其余欠款已减免
cli-loan-quote = 如此前不还款，{ $on } 结清贷款 { $loan } 需支付 { $amount } { $currency }。
cli-loan-preview = 预览：未作任何更改。
cli-loan-repriced = 产品 { $product } 的存量贷款自 { $from } 起执行新利率，在该日的日终调整；如该日已过，则在下一次日终调整。利率上调不影响已到期的分期。
cli-loan-correction-affects-nothing = 此更正不影响任何贷款。
cli-loan-correction-previewed = 预览：未作任何更改。如需入账，请加上 --approve 和一个新编号。
cli-loan-correction-posted = 更正 { $number } 已入账。
cli-loan-correction-incomplete = 更正 { $number } 尚未完成，{ $left } 笔贷款未更正。请在复核或处理后重新执行此命令。
cli-loan-correction-exists = 此前已入账
cli-loan-correction-total = 合计
cli-loan-correction-charges = 费用和罚息
cli-loan-correction-refund = 退款
cli-loan-product-rate-is-fixed = 此产品不是浮动利率；请使用 --annual-rate 或 --daily-rate
cli-loan-product-rate-floats = 此产品为浮动利率；请使用 --reference
cli-loan-reference-and-margin = （基准利率 { $reference }%，加点 { $margin }）
cli-loan-unearned-fee = 待摊销费用收入
cli-loan-sale-price = 转让价格
cli-loan-sale-gain = 转让损益
