### Quotes, rescheduling, settlements, security and loans repaid from takings.

console-servicing-payoff-quote = 结清试算
console-servicing-payoff-date = 结清日期
console-servicing-calculate-quote = 计算结清金额
console-servicing-payoff-on = { $day } 的结清金额
console-servicing-paid-in-advance = 预付利息
console-servicing-quote-help = 试算假设在该日期之前没有任何还款。

## Rescheduling.

console-servicing-move-due-date = 调整到期日
console-servicing-change-terms = 调整利率或期限
console-servicing-new-schedule = 新还款计划
console-servicing-open-instalments = 剩余期数
console-servicing-last-due-on = 最后还款日
console-servicing-interest-to-pay = 待还利息
console-servicing-total-to-pay = 按计划待还本息合计

## Waivers, settlements and sales.

console-servicing-waive-debt = 减免利息或本金
console-servicing-waive-debt-help = 只能减免已出账且未还的利息。启用审批时，减免须经另一位用户复核。
console-servicing-settle = 协商结清
console-servicing-settle-help = 借款人支付约定金额，{ $payoff } 中的其余部分予以减免，贷款随即结清。启用审批时，须经另一位用户复核。
console-servicing-agreed-amount = 约定金额
console-servicing-sale-price = 转让价格
console-servicing-sale-gain = 转让损益
console-servicing-reference-rate = 基准利率
console-servicing-margin = 加点
console-servicing-reprice = 存量贷款重定价
console-servicing-rate-since = 现行利率起始日
console-servicing-corrections = 差错更正
console-servicing-corrections-help = 自差错发生之日起更正银行的差错：重新计算贷款，并退还多收的款项。
console-servicing-wrong-rate = 更正利率
console-servicing-wrong-fee = 撤销多收的费用
console-servicing-wrong-payment = 调整还款的贷款或日期
console-servicing-wrong-correction = 撤销更正
console-servicing-repayment-id = 还款编号
console-servicing-right-loan = 正确的贷款（如不同）
console-servicing-right-date = 正确的日期（如不同）
console-servicing-correction-number = 更正编号
console-servicing-affected-loans = 涉及的贷款（默认全部）
console-servicing-disbursed-from = 最早放款日
console-servicing-disbursed-to = 最晚放款日
console-servicing-preview-correction = 预览
console-servicing-will-be-corrected = 待更正
console-servicing-interest-change = 利息变动
console-servicing-charges-change = 费用和罚息变动
console-servicing-refund = 退款
console-servicing-correction-result = 更正编号为 { $number }。请记下：撤销更正时需要此编号。
console-servicing-correction-needs-approval = 此更正须由另一位用户审批，确认后仅提交申请。
console-servicing-reprice-fixed-help = 本产品所有未结清贷款自该日起执行新利率，且不超出产品的利率上下限。新发放贷款的利率不变。
console-servicing-reprice-floating-help = 本产品所有未结清贷款自该日起执行新的基准利率，加点不变。
console-servicing-new-reference-rate = 基准利率（年利率，%）
console-servicing-repriced = 存量贷款自 { $day } 起执行新利率，在该日的日终调整；如该日已过，则在下一次日终调整。
console-servicing-rate-kind-changed = 该产品的利率类型（固定或浮动）已变更，请重新打开产品页面。
console-servicing-unearned-fee = 未摊销手续费

## Loans repaid from takings.

console-servicing-repaid-from-takings = 按流水还款
console-servicing-disburse-takings = 发放流水贷款
console-servicing-disburse-takings-help = 借款人应还本金加一笔固定费用，每笔销售收入按比例还款，余额在最后到期日结清。未指定销售交易代码时，其他客户的每笔付款均视为销售收入。
console-servicing-fixed-fee = 固定费用
console-servicing-share-percent = 每笔收入的还款比例（%）
console-servicing-share-of-sales = 还款比例
console-servicing-final-date = 最后到期日
console-servicing-minimum = 每期最低还款额
console-servicing-period-days = 每期天数
console-servicing-yearly-takings = 预计年流水（可选）
console-servicing-sale-code = 销售交易代码（可选）
console-servicing-still-owed = 待还总额
console-servicing-expected-cost = 预计年化成本
console-servicing-actual-cost = 按实际进度的年化成本
console-servicing-fee-earned = 已确认费用收入
console-servicing-completed = { $action }：已办理。

## Guarantors, collateral and groups.

console-servicing-security = 担保情况
console-servicing-security-of = 贷款 { $loan } 的担保情况
console-servicing-account-security = 抵押物、保证与联保小组
console-servicing-cover-ratio = 担保覆盖率
console-servicing-secured = 担保金额
console-servicing-provision-relief = 拨备抵减额
console-servicing-guarantors = 保证人
console-servicing-guarantees-given = 对外保证
console-servicing-guaranteed = 保证金额
console-servicing-held = 冻结金额
console-servicing-called = 已代偿
console-servicing-add-guarantor = 添加保证人
console-servicing-add-guarantor-help = 冻结保证人的存款，并随贷款归还逐步解冻。
console-servicing-guarantor-account = 保证人账户
console-servicing-release-guarantee = 解除保证
console-servicing-call-guarantee = 要求代偿
console-servicing-call-guarantee-help = 用保证人被冻结的存款归还逾期款项。
console-servicing-collateral = 抵押物
console-servicing-item-number = 抵押物编号
console-servicing-owner = 所有人
console-servicing-owner-account = 所有人账户（默认：借款人）
console-servicing-valuation = 评估价值
console-servicing-valuations = 评估记录
console-servicing-pledged = 已抵押金额
console-servicing-cover = 有效担保额
console-servicing-put-collateral = 登记或重估抵押物
console-servicing-put-collateral-help = 输入新编号即登记抵押物；输入已有编号则记录新的评估价值。
console-servicing-pledge-collateral = 办理抵押
console-servicing-pledge-collateral-help = 抵押物须已登记在所有人账户下。同一抵押物可在评估价值内为多笔贷款担保。
console-servicing-release-collateral = 解除抵押
console-servicing-group = 联保小组
console-servicing-group-leader = 组长
console-servicing-no-group = 此账户未加入联保小组。
console-servicing-set-group = 设置联保小组成员
console-servicing-set-group-help = 此账户为组长。成员留空即解散小组。
console-servicing-member-accounts = 其他成员的账户（以逗号分隔）
console-servicing-secure-by-group = 办理联保
console-servicing-secure-by-group-help = 借款人所在联保小组的其他成员将对此贷款承担连带责任。
console-servicing-call-group = 要求联保代偿
console-servicing-call-group-help = 在余额允许的范围内，由其他成员平均分担逾期款项。
console-servicing-called-from-group = 联保已代偿
console-servicing-set-cover-policy = 设置担保抵减比例
console-servicing-set-cover-policy-help = 计提拨备前，各类担保按以下比例从本金中抵减。新比例将取代此产品的现行设置。
console-servicing-guarantee-weight = 保证（%）
console-servicing-collateral-weight = 抵押物（%）
console-servicing-group-weight = 联保（%）
console-servicing-needs-both-dates = 请同时填写该期的原还款日和新还款日。
console-servicing-migration = 迁移报告
console-servicing-migration-help = 请选择迁移、预览或并行核对时由 fen import --report 生成的文件。结果页面的地址在 30 分钟内有效。
console-servicing-not-a-migration-report = 此文件不是贷款迁移的差异报告。
console-servicing-no-differences = 报告中没有差异。
console-servicing-differences = 两个系统不一致的数字：{ $count } 项。迁移时不会导入这些贷款。
console-servicing-file-line = 行号
console-servicing-figure = 项目
console-servicing-old-system = 原系统
console-servicing-likely-cause = 可能原因
console-servicing-overdue-since = 逾期起始日
console-servicing-cover-policy = 担保抵减比例
