### The dashboard, portfolio reports and financial statements.

console-reports-dashboard = 经营概览
console-reports-portfolio-reports = 风险报表
console-reports-more-reports = 迁徙率、账龄曲线与历史月末数据
console-reports-quality = 逾期率
console-reports-roll-rates = 迁徙率
console-reports-vintage-curves = 账龄曲线
console-reports-now = 今日
console-reports-group-by = 分组方式
console-reports-whole-portfolio = 全部贷款
console-reports-unassigned = 未分配
console-reports-by-product = 按产品
console-reports-by-branch = 按网点
console-reports-no-data = 所选范围内没有数据。
console-reports-par-30 = 逾期率（30 天以上）
console-reports-par-90 = 逾期率（90 天以上）
console-reports-portfolio-at-risk = 逾期率
console-reports-collection-rate = 回收率
console-reports-disbursed-in-month = 当月放款
console-reports-written-off-in-month = 当月核销
console-reports-monthly-disbursements = 各月放款
console-reports-monthly-collections = 各月回收
console-reports-due = 应收
console-reports-collected = 实收
console-reports-since-month-end = 较上月末
console-reports-points = { $points } 个百分点
console-reports-last-month = 上月：{ $value }
console-reports-coverage = 拨备覆盖率 { $share }
console-reports-quality-help = 逾期率是逾期超过 30 天或 90 天的贷款本金占贷款余额的比例。回收率是当月实收与当月应收之比。
console-reports-at-month-start = 月初逾期天数
console-reports-bucket-current = 未逾期
console-reports-bucket-repaid = 已结清
console-reports-bucket-sold = 已转让
console-reports-roll-rates-help = 每行显示月初处于该账龄区间的贷款在月末的去向，按月初本金计算占比。
console-reports-bad-share = 逾期 30 天以上或已核销的占比（按在账月数）
console-reports-vintages-help = 每条曲线跟踪同一个月发放的贷款，按放款额计算占比。数字列为在账月数。

## Financial statements.

console-reports-balance-sheet = 资产负债表
console-reports-income-statement = 利润表
console-reports-journal = 日记账
console-reports-day-is-open = 当日尚未日结，可能还会有新的分录。
console-reports-no-chart = 此报表需要会计科目表。请管理员将其保存为各节点 batches 目录下的 chart.toml。
console-reports-dates-reversed = 起始日期晚于截止日期。
console-reports-assets = 资产
console-reports-liabilities = 负债
console-reports-equity = 所有者权益
console-reports-income = 收入
console-reports-expenses = 费用
console-reports-profit = 净利润
console-reports-unclosed-result = 尚未结转的利润
console-reports-entry = 分录号
console-reports-posting-count = 笔数

## Journal vouchers.

console-reports-vouchers = 记账凭证
console-reports-new-voucher = 新建凭证
console-reports-posted-vouchers = 已入账凭证
console-reports-narrative = 摘要
console-reports-voucher-help = 请输入账号、户名或会计科目。借贷必须相等。所有分录在营业日一并入账。
console-reports-post-voucher = 凭证入账
console-reports-voucher-posted = 凭证已入账。
console-reports-voucher-reversed = 凭证的全部分录已冲正。
console-reports-one-side = 每行只能填写借方或贷方金额之一。
console-reports-no-lines = 请至少填写一借一贷。
console-reports-unbalanced = 借方合计 { $debits } 与贷方合计 { $credits } 不相等。
console-reports-not-set-up = 本行尚无营业日期。请管理员在首页完成初始设置。
