### Banking pages for staff.

## Pages.

console-staff-customers = 客户
console-staff-files = 付款文件
console-staff-portfolio = 贷款组合
console-staff-products = 产品
console-staff-trial-balance = 试算平衡表
console-staff-day-end = 日终
console-staff-proposals = 审批
console-staff-audit = 审计记录
console-staff-calculator = 还款计划计算器

## Search.

console-staff-search-help = 输入姓名的任意部分；客户号、证件号码、电话或其后四位（可与姓名同时输入）；完整的账号、贷款号、转账号或参考号；付款文件的报文编号或其中的文字。按用途或参考号的一部分查找，请在该账户的对账单中搜索。
console-staff-results-for = 搜索：{ $text }
console-staff-search-is-incomplete = 搜索结果不完整，以下分片不可用：{ $shards }
console-staff-no-results = 没有结果。请减少关键词，或输入完整号码。
console-staff-references = 带此参考号的付款
console-staff-remittance = 付款人附言
console-staff-search-earlier-files = 继续查找更早的文件

## Customers and accounts.

console-staff-customer = 客户
console-staff-account = 账户
console-staff-accounts = 账户
console-staff-currency = 币种
console-staff-balance = 余额
console-staff-available = 可用余额
console-staff-reserved = 已预留
console-staff-limit = 透支额度
console-staff-closed = 已销户
console-staff-internal-account = 银行自有账户
console-staff-open-account = 开立账户
console-staff-open-for-new = 为新客户开立账户
console-staff-overdraft = 透支额度（可选）
console-staff-opened = 已开立账户 { $account }。
console-staff-limit-awaits-approval = 其透支额度正在等待审批。
console-staff-limit-not-set = 其透支额度未设置，请在本页设置。
console-staff-balance-over-time = 每日日终余额
console-staff-statement = 对账单
console-staff-opening = 期初余额
console-staff-booked = 记账日
console-staff-value = 起息日
console-staff-what = 摘要
console-staff-action = 操作
console-staff-counterparty = 对方账户
console-staff-debit = 借方
console-staff-credit = 贷方
console-staff-from-day = 起始日
console-staff-to-day = 截止日
console-staff-show = 显示
console-staff-reservations = 预留
console-staff-until = 有效至

## Account agreements.

console-staff-agreement-done = { $chosen }：账户 { $account } 已办理。
console-staff-open-deposit = 开始计息
console-staff-open-deposit-help = 按存款产品，自本行营业日起。
console-staff-renews = 到期自动续存
console-staff-close-deposit = 停止计息
console-staff-close-deposit-help = 结转截至今日的利息，或提前支取后剩余的利息；资金留在账户中。
console-staff-interest-bearing-balance = 计息余额
console-staff-accrued-interest = 已计提、尚未入账
console-staff-interest-posted = 已入账利息
console-staff-tax = 代扣税款
console-staff-next-posting = 下次结息日
console-staff-matures = 到期日
console-staff-change-limit = 更改透支额度
console-staff-change-limit-help = 0 表示取消。可能需要第二人审批。
console-staff-spending-rule = 用途限制
console-staff-rule-help = 资金可以用于何处。留空表示不限制。修改后重新计数。
console-staff-payees = 收款方：姓名或账号（以逗号分隔）
console-staff-payee-codes = 收款方：账户代码
console-staff-payment-max = 单笔限额
console-staff-day-max = 每日限额
console-staff-total-max = 总限额
console-staff-payments-max = 最多付款笔数
console-staff-first-day = 首日
console-staff-last-day = 末日
console-staff-remainder-account = 余款转入账户
console-staff-spent = 已用
console-staff-may-pay = 可付给
console-staff-end-rule = 取消用途限制
console-staff-end-rule-help = 资金恢复任意使用。
console-staff-hold = 冻结资金
console-staff-hold-help = 按法院要求冻结资金，直至解除。
console-staff-holds = 已冻结资金
console-staff-release-hold = 解除
console-staff-everything = 全部

## Payments.

console-staff-payment = 付款
console-staff-payments = 付款
console-staff-reservation = 预留
console-staff-from = 从
console-staff-to = 到
console-staff-to-account = 转入账户
console-staff-from-account = 转出账户（默认：贷款本身的账户）
console-staff-amount = 金额
console-staff-amount-or-all = 金额（默认：全部）
console-staff-reference = 参考号
console-staff-hours = 有效小时数（可选）
console-staff-code = 代码
console-staff-account-code = 账户代码
console-staff-details = 详情
console-staff-yes = 是
console-staff-no = 否
console-staff-id = 编号
console-staff-pay = 付款
console-staff-reserve = 预留
console-staff-release = 释放
console-staff-capture = 扣款
console-staff-captured = 已付
console-staff-refunded = 已退
console-staff-reserved-until = 预留至
console-staff-step-posted = { $step }：已入账 { $amount }。
console-staff-reverse = 冲正
console-staff-paid = 已付 { $amount }，从 { $from } 到 { $to }。
console-staff-paid-without-purpose = 已付 { $amount }，从 { $from } 到 { $to }。用途未保存：付款人的资料可能已在页面加载后被删除。
console-staff-reserved-for = 已预留 { $amount }，从 { $from }，给 { $to }。
console-staff-rest-released = 已释放 { $released }。
console-staff-released = 已释放
console-staff-released-of = 已释放 { $formatted_amount }，来自 { $debit_account_id }。
console-staff-paid-of = 已付，共
console-staff-payment-search-incomplete = 可能还有其他转账的编号相同：{ $warning }。
console-staff-payment-reversed = 已冲正：{ $formatted_amount } 从 { $from } 退回 { $to }。
console-staff-reversed-by = 冲正交易
console-staff-already-processed = 此操作先前已执行；没有重复执行。
console-staff-details-not-saved = 本次提交未保存客户资料，请在客户页面核对。

## Loans.

console-staff-loan = 贷款
console-staff-loans = 贷款
console-staff-product = 产品
console-staff-state = 状态
console-staff-rate = 利率
console-staff-drawn = 已放款
console-staff-principal = 本金
console-staff-interest = 利息
console-staff-fees = 费用
console-staff-penalties = 罚息
console-staff-overpaid = 多还款
console-staff-recovery = 核销后收回
console-staff-principal-owed = 未还本金
console-staff-interest-owed = 未还利息
console-staff-fees-owed = 未还费用和罚息
console-staff-past-due = 逾期
console-staff-next-due = 下一期
console-staff-on-day = { $due_on }
console-staff-choose = 请选择
console-staff-paid-so-far = 已还
console-staff-settles-today = 今日结清金额
console-staff-line = 授信额度
console-staff-written-off-total = 已核销
console-staff-days-past-due = 逾期 { $days_past_due } 天
console-staff-banks-loans = 本行贷款
console-staff-non-accrual = 非应计
console-staff-owed-over-time = 未还本金：截至 { $as_of } 为实际值，之后按计划
console-staff-instalments = 分期
console-staff-number = 期次
console-staff-due-on = 到期日
console-staff-paid-in-all = 已还
console-staff-paid-early = 提前还款
console-staff-paid-late = 逾期还款
console-staff-subsidised = 贴息
console-staff-waived = 已减免
console-staff-written-off = 已核销
console-staff-outstanding = 未还
console-staff-events = 交易记录
console-staff-event = 交易
console-staff-day = 日期
console-staff-postings = 分录
console-staff-reversed = 已冲正

## Loan operations.

console-staff-disburse-loan = 发放贷款
console-staff-disburse-help = 产品已规定的项目请留空。
console-staff-disburse = 放款
console-staff-disbursed = 已放款 { $sum } 至 { $account }：{ $price }。
console-staff-rate-percent = 利率（%）
console-staff-rate-per = 利率单位
console-staff-a-year = 年
console-staff-a-day = 日
console-staff-rate-for = { $rate } %（每{ $per }）
console-staff-with-all-costs = ；年化综合成本 { $cost } %
console-staff-periods = 期数
console-staff-value-date = 起息日（默认：今日）
console-staff-repay = 还款
console-staff-repay-due = 归还到期款项
console-staff-settle-all = 全部结清：{ $payoff }
console-staff-repaid = 已还 { $sum }，贷款 { $loan }：{ $descriptions }。当前结清金额：{ $payoff }。
console-staff-recover = 登记核销后收回
console-staff-refund = 退还多还款
console-staff-charge = 收取费用或罚息
console-staff-waive = 减免费用或罚息
console-staff-reschedule = 调整还款计划
console-staff-reschedule-help = 可以把某一期移到另一天（以后各期随之移动），也可以为所有未到期的分期设定新的利率、期数或首次还款日。
console-staff-instalment-of = 原到期日
console-staff-moves-to = 新到期日
console-staff-new-rate = 新利率（%）
console-staff-new-periods = 新期数
console-staff-first-due-on = 首次还款日
console-staff-write-off = 核销
console-staff-write-off-help = 尚欠的 { $payoff } 将计为损失。以后收到的款项登记为核销后收回。
console-staff-loan-operation-done = { $kind }：贷款 { $loan } 已办理。当前结清金额：{ $payoff }。
console-staff-kind = 类型
console-staff-fee = 费用
console-staff-penalty = 罚息
console-staff-nothing-due = 此贷款今日没有到期款项：请输入金额，或全部结清。
console-staff-amount-not-used = 此按钮自行确定金额：请清空金额，或选择“还款”。

## Products and the calculator.

console-staff-amounts = 金额
console-staff-amortisation = 还款方式
console-staff-stopped = 停止发放
console-staff-from-on = { $opened_on } 起
console-staff-up-to = 不超过 { $high }
console-staff-from-to = { $low } 至 { $high }
console-staff-instalments-of = 期
console-staff-version = 版本
console-staff-term = 条款
console-staff-setting = 内容
console-staff-fixed-by-product = 由产品规定
console-staff-set-per-loan = 每笔贷款自定
console-staff-by-default = 默认值
console-staff-period = 周期
console-staff-every = 每期间隔
console-staff-accrual = 计息方式
console-staff-day-count = 计息天数规则
console-staff-disbursed-on = 放款日
console-staff-calculate = 计算
console-staff-total = 合计
console-staff-annual-cost = 年化综合成本
console-staff-each-instalment = 每期还款

## Portfolio.

console-staff-as-of = 截至
console-staff-calculated-ago = { $seconds } 秒前汇总。
console-staff-calculating = 正在汇总，稍后显示在这里。
console-staff-refreshing = 这些数字是 { $seconds } 秒前的。正在汇总更新的数字，稍后显示在这里。
console-staff-recent-disbursements = 近期放款
console-staff-all-products = 全部产品
console-staff-no-loans = 尚无贷款。请在客户页面发放第一笔贷款。
console-staff-principal-outstanding = 未还本金
console-staff-open-loans = 未结清贷款
console-staff-borrowers = 借款人
console-staff-non-performing = 不良贷款
console-staff-provisions = 拨备
console-staff-recovered = 已收回
console-staff-share = 占比
console-staff-ageing = 账龄
console-staff-days-past-due-column = 逾期天数
console-staff-classes = 五级分类与拨备
console-staff-class = 分类
console-staff-month = 放款月份

## Trial balance.

console-staff-count = 数量
console-staff-debits = 借方发生额
console-staff-credits = 贷方发生额
console-staff-debit-balances = 借方余额
console-staff-credit-balances = 贷方余额
console-staff-credit-short = 贷
console-staff-debit-short = 借
console-staff-at-end-of = 日终
console-staff-current-balances = 当前余额，营业日期
console-staff-balanced = 借贷平衡。
console-staff-not-balanced = 借贷不平衡！
console-staff-future-date = 这一天尚未到来：营业日期是 { $today }。

## Payment files.

console-staff-file = 文件
console-staff-files-help = 文件会先检查：在执行任何操作之前，您会看到它将做什么。可以是 pain.001、pain.008、CSV 或 NDJSON。
console-staff-rules = 规则
console-staff-default-rules = 本行通用规则
console-staff-no-such-rules = 没有这个名称的规则。
console-staff-message-id = 报文编号
console-staff-message-id-fallback = 报文编号（文件中没有时）
console-staff-check-file = 检查文件
console-staff-file-of = 文件 { $upload }
console-staff-file-rejected = 文件被拒绝
console-staff-no-file = 请选择文件。
console-staff-no-files-here = 此控制台没有存放付款文件的文件夹。
console-staff-no-file-of-id = 没有这个付款文件。
console-staff-upload-gone = 文件已不在这里：请重新上传。
console-staff-items = 明细
console-staff-item = 明细
console-staff-done = 已执行
console-staff-rejected = 已拒绝
console-staff-sum = 合计
console-staff-moved = 已执行金额
console-staff-submitted-by = 提交人
console-staff-approved-by = 复核人
console-staff-cancelled-by = 取消人
console-staff-system-user = 未署名
console-staff-your-name = 您的姓名
console-staff-disbursements = 放款
console-staff-repayments = 还款
console-staff-no-errors = 检查没有发现错误。
console-staff-was-submitted = 此文件先前已提交，状态为{ $state }：再次提交会从中断处继续。
console-staff-needs-approval = 需要第二人复核。
console-staff-earliest-date = 其中最早一笔的日期是 { $day }。
console-staff-ledger-starts-on = 账务还没有营业日期：将从 { $day }（首笔贷款之日）开始。
console-staff-booked-instead = { $items } 笔日期为 { $requested_on } 的明细将改在 { $day } 记账：{ $reason }。
console-staff-rejected-for-day = { $items } 笔日期为 { $requested_on } 的明细将被拒绝：{ $reason }。
console-staff-duplicate-ids = { $duplicates } 个编号重复出现；每个只执行第一笔。
console-staff-rejected-as-invalid = { $count } 笔因内容有误将被拒绝
console-staff-rejected-by-ledger = { $count } 笔账务系统将拒绝
console-staff-paid-before = { $repeats } 笔已由更早的文件支付
console-staff-earlier-file = 更早的文件
console-staff-pay-again = 再次支付这些明细
console-staff-pay-only-new = 只支付新增的 { $new_count } 笔明细
console-staff-new-items = 其中 { $new_count } 笔是新增的
console-staff-submit-file = 提交
console-staff-submitted = 已提交 { $message_id }。
console-staff-awaits-approver = 由复核人执行：在文件页面上，或在日终时。
console-staff-awaits-approval = 等待复核
console-staff-at-item = 第 { $position } 笔，共 { $items } 笔
console-staff-scheduled-for = 等待 { $next_on }
console-staff-cancelled-at = 取消于第 { $position } 笔
console-staff-was-stopped = 已中断：
console-staff-in-progress = 正在执行。
console-staff-own-file = 这是您提交的：需要第二人复核。
console-staff-file-payers = 付款方
console-staff-file-payees = 收款方
console-staff-file-parties-unknown = 此控制台没有该文件，无法显示付款方和收款方。请在提交该文件的地方核对。
console-staff-approve-file = 复核通过
console-staff-file-approved = 已复核 { $file }。
console-staff-resume = 继续
console-staff-file-resumed = { $file } 继续执行。
console-staff-cancel-rest = 取消其余明细
console-staff-file-cancelled = 已取消 { $file } 的其余明细。
console-staff-stored-elsewhere = 文件不在此处：它在提交的地方继续，或在这里重新提交后继续。
console-staff-item-results = 明细结果
console-staff-results-csv = 表格（CSV）
console-staff-results-xml = 状态报告（pain.002）
console-staff-results-ndjson = NDJSON，供程序使用

## Day-end.

console-staff-business-date = 营业日期
console-staff-closed-through = 已日结至
console-staff-months-closed-through = 已月结至
console-staff-none-yet = 尚无
console-staff-day-end-effects = 日结会做什么
console-staff-day-end-bills = 到期的分期会出账；产品有约定的，从借款人账户扣收。
console-staff-day-end-ages = 逾期贷款更新账龄、分类和拨备。到期的存款利息入账。
console-staff-day-end-files = 先执行到期的付款文件和定期指令。
console-staff-files-unapproved = { $unreleased } 个付款文件仍在等待复核：将在这一天之后执行。
console-staff-files-due = 将执行的文件
console-staff-files-due-elsewhere = 到期的文件：由复核人执行
console-staff-close-through = 日结至
console-staff-close-day = 执行日结
console-staff-cannot-reopen = 日结后不能重新打开。
console-staff-closes-days = 将结束 { $days } 个营业日：{ $first } 至 { $last }。
console-staff-closing = 正在日结至 { $through }：目前到 { $today }。
console-staff-closed-days = 已日结至 { $through }：贷款更新 { $loans } 次。
console-staff-day-after-today = { $through } 晚于今天（{ $today }）。日结后不能重新打开，请核对日期。
console-staff-closed-already = { $through } 已经日结。
console-staff-day-end-started = 正在日结至 { $date }。
console-staff-day-end-running = 日结正在进行；{ $date } 没有开始。
console-staff-day-end-stopped = 日结中断；请再次执行，它会继续：
console-staff-files-done = 全部或部分执行的文件：
console-staff-files-skipped = 未处理的文件

## Proposals and audit trail.

console-staff-proposals-help = 超出个人限额或始终需要两人的操作在这里等待。审批人自己必须有权执行该操作。
console-staff-proposal = 申请
console-staff-proposal-approved = 申请 { $id } 已批准并执行。
console-staff-proposal-withdrawn = 申请 { $id } 已撤回。
console-staff-proposal-reason-saved = 已保存申请 { $id } 的理由。
console-staff-nothing-pending = 没有等待第二人审批的操作。
console-staff-no-approvals = 本机账务只有一个使用者，可以做任何操作：没有需要第二人审批的事项。
console-staff-no-audit = 本机账务没有审计记录：集群才有。
console-staff-requested-by = 申请人
console-staff-reason = 原因和参考号
console-staff-not-recorded = 未记录
console-staff-audit-history = 操作记录
console-staff-requested-at = 由 { $principal } 于 { $made_at }（UTC）申请；可在 { $expires_at } 之前审批。
console-staff-decided-by = 审批人
console-staff-before = 目前
console-staff-after = 执行后
console-staff-own-proposal = 这是您申请的：需要第二人审批。
console-staff-unfinished-proposal = 已批准但尚未执行完毕，可能已全部或部分生效。须由审批人完成执行。
console-staff-complete-proposal = 完成执行
console-staff-approve = 批准并执行
console-staff-withdraw = 撤回
console-staff-give-reason = 说明原因
console-staff-opened-by = 开户人：
console-staff-decided = 已处理
console-staff-unexpected-response = 集群的应答与问题不符：是否为其他版本？
console-staff-audit-help = 最近的调用在前，时间为 UTC。
console-staff-audit-changes = 变更或被拒绝的操作
console-staff-audit-all = 全部调用（含查看）
console-staff-audit-change = 变更
console-staff-audit-read = 查看
console-staff-audit-not-executed = 未执行
console-staff-audit-unknown = 结果未知
console-staff-audit-subject = 客户、账户、贷款、文件或证书
console-staff-audit-unresponsive = 以下节点无应答；缺少它们的记录：
console-staff-every-operation = 全部操作
console-staff-operation = 操作
console-staff-user = 操作人
console-staff-when = 时间
console-staff-node = 节点
console-staff-about = 对象
console-staff-outcome = 结果
console-staff-audit-reason = 原因

## Input errors.

console-staff-not-done = 未执行：
console-staff-back = 返回
console-staff-malformed-id = “{ $text }”不是编号：编号为十进制、0x 十六进制或 UUID。
console-staff-no-customer = 没有客户 { $customer }。
console-staff-no-account = 没有账户 { $account }。
console-staff-no-payment = 没有付款 { $payment }。
console-staff-no-reservation = 没有预留 { $reservation }。
console-staff-no-loan = 没有贷款 { $loan }。
console-staff-no-product = 没有产品 { $product }。
console-staff-no-day-yet = 账务还没有营业日期：请输入日期。
console-staff-other-currency = 此账户为其他币种。
console-staff-invalid-id = 账户、贷款或付款的编号无效。
console-staff-product-allows = 该产品允许：{ $terms }。
console-staff-invalid-reference = 参考号须为数字，或不超过 15 个字母（5 个汉字）的文字。
console-staff-invalid-amount = { $currency } 金额无效：请按此格式输入：{ $example }。
console-staff-zero-amount = 金额必须大于 0。
console-staff-invalid-date = 日期无效：请按 2026-03-02 的格式输入。
console-staff-invalid-count = 不是有效的整数。
console-staff-invalid-currency = 未知币种：请输入代码，如 CNY。

## Statuses.

console-staff-credit-stage = 第 { $stage } 阶段
console-staff-up-to-date = 未逾期
console-staff-one-day-past-due = 逾期 1 天
console-staff-written-off-on = 核销日期
console-staff-offered = 在售

## Names of payees in a file.

console-staff-name-in-file = 文件中的户名
console-staff-payee-names-differ = 以下收款人户名与收款账户的户名不符。付款以账号为准。
console-staff-payee-names-unchecked = 未能核对收款人户名。
console-staff-payee-names-partial = 仅核对了前 { $payees_max } 位收款人的户名。
console-staff-invalid-percent = 百分比无效：请输入 0 至 10,000 之间的数字，例如 7.2。
console-staff-proposal-rejected = 申请 { $id } 已获批准，但被账本拒绝。{ $reason }
console-staff-roles = 角色
console-staff-role = 角色
console-staff-grant = 授予角色
console-staff-revoke = 撤销角色
console-staff-roles-help = 币种和限额留空表示不受限制。再次授予同一角色会替换其全部限制。
console-staff-roles-changed = 已更改该用户的角色。
console-staff-invalid-user = 用户无效：请输入 anna 或 service/payroll 这样的名称。
console-staff-register-product = 登记产品
console-staff-register-product-help = 贷款产品的条款是一个 TOML 文件。编号与现有产品相同的文件即为该产品的新版本。
console-staff-product-registered = 产品已登记。
console-staff-execute-due = 执行已到期的定期指令和付款文件
console-staff-entry-search = 用途或参考号包含
console-staff-entry-search-cut = 仅搜索了该期间最新的 { $count } 条记录。其余记录请选择更早的期间。
console-staff-released-by = { $requester }（{ $approver } 审批）
