### Messages of `ops/fen/src/gl`.

cli-gl-specify-chart-of-accounts-with-chart-file = 请用 --chart FILE 指定会计科目表；ops/examples/gl 有两个可供参考
cli-gl-debited-and-credited =
    已入账：借 { $debit }，贷 { $credit }，{ $amount }；计入 { $date }。
      分录编号 { $id }
cli-gl-everything-in-ledger-maps-to-exactly-one = 账务中的一切都恰好归入一个科目。
cli-gl-no-code-or-role-is-mapped-twice = 没有重复归类。指定 --data 或 --endpoint 可与账务核对。
cli-gl-no-account-in-ledger-has-code-yet = 账务中还没有代码为 { $code } 的账户。
cli-gl-chart-in-currency-table =
    { $chart }，币种 { $currency }

    { $table }
cli-gl-of-products = （产品 { $products }）
cli-gl-is-not-mapped-to-chart = { $missing } 没有对应科目：{ $accounts } 个账户
cli-gl-account-of-chart = 科目
cli-gl-add-codes-and-roles-to-accounts = 请在科目中加入代码和用途，或加入以下各行并填写编号和名称
cli-gl-codes-and-control-roles = 代码和控制账户
cli-gl-branch = 机构
cli-gl-closed-year-to-retained-posted = 已把 { $year } 的损益结转到 { $retained }：{ $posted } 笔转账。
cli-gl-was-already-closed = { $year } 先前已结转；没有重复入账。
cli-gl-nothing-was-posted = 没有入账：仅为预览。
cli-gl-label-of-year-amount-currency = { $year } { $label }：{ $amount } { $currency }
cli-gl-has-no-income-and-no-expense = { $year } 没有收入和支出：无需结转。
cli-gl-positions-need-rates = { $last } 有外汇头寸，结账前须先估值
cli-gl-pass-rates-to-revalue = 请指定 --rates FILE；缺少的外汇重估会随之入账
cli-gl-reopen-to-revalue = 缺少 { $last } 的外汇重估；如该期间已结账，请先执行 `fen gl reopen { $period }`，再执行此命令
cli-gl-positions-were-revalued = 已补记 { $last } 的外汇重估。
cli-gl-possibly-missed = 疑似遗漏：
cli-gl-closed-to-value-dates-up =
    已结账 { $first } 至 { $last }：起息日不能再早于或等于 { $through }。
    { $notes }
cli-gl-value-dates-up-to-would-no-longer =
    结账后，起息日不能再早于或等于 { $last }；没有入账。
    { $notes }
cli-gl-loss-of-year = 净亏损
cli-gl-profit = 净利润
cli-gl-ledger-account = 账务中的账户
cli-gl-journal-cannot-be-written = 无法写入日记账：{ $error }
cli-gl-exchanged-of-for =
    已兑换：从 { $payer } 付出 { $paid }，兑得 { $received }，付到 { $payee }。
    { $margin }  兑换编号 { $id }
cli-gl-would-be-exchanged-for =
    { $paid } 将兑换为 { $received }。
    { $margin }
cli-gl-bank-margin = {"  "}本行价差 { $margin }
cli-gl-posted-posted = 已入账 { $posted } 笔分录。
cli-gl-every-position-is-already-at-its-current = 各头寸均已按现值列账；没有入账。
cli-gl-costs-in-base-currency-table =
    成本币种 { $base_currency }

    { $table }
cli-gl-bank-has-no-position-in-foreign-currency = 本行没有外汇头寸。
cli-gl-not-included-run-fen-gl-chart-file = 未计入：{ $omitted }；`fen gl chart FILE` 对照账务，列出应补充的行
cli-gl-invalid-margin-use-percentage-like-0-5 = “{ $text }”不是有效的价差：请按 0.5 的格式输入百分数，小于 100，最多四位小数
cli-gl-gain = 损益
cli-gl-worth = 现值
cli-gl-cost = 成本
cli-gl-position = 头寸
cli-gl-result-not-closed-yet = 未结转损益
cli-gl-value-dates-from-onwards-are-accepted-again = 重新接受自 { $first } 起的起息日。
cli-gl-invalid-period-use-2026-2026-11-2026 = 期间“{ $text }”无效：请按 2026、2026-11、2026-Q4 或 2026-04..2027-03 的格式输入
cli-gl-there-are-no-open-entries = 没有未达账项。
cli-gl-open-before-this-period = 此前的未达账项
cli-gl-their-balance = 对方余额
cli-gl-booked-here-later = 本行其后入账
cli-gl-our-balance = 本行余额
cli-gl-skipped-these-are-listed-in-files = 未计入：文件中列有，但对方银行尚未入账
cli-gl-only-in-our-ledger = 仅本行账务有；对方尚未入账，或不会入账
cli-gl-only-on-other-bank-statement = 仅对方对账单有；请在本行入账，或向对方查询
cli-gl-from-to-in = { $first } 至 { $last }，币种 { $currency }：{ $matched } 笔相符
cli-gl-transfer-transfer = 转账号 { $transfer }
cli-gl-statements-are-for = 对账单的账户为 { $names }
cli-gl-files-have-no-entries = 文件中没有对账单明细
cli-gl-there-is-no-statement-for-account = 没有账户 { $account } 的对账单
cli-gl-select-one-statement-of = 请指定其中一个：--statement-of { $last }
cli-gl-statements-are-for-several-accounts = 对账单涉及多个账户：{ $names }
cli-gl-statement-is-in = 对账单币种为 { $currency }，而账户 { $account } 币种为 { $ledger }
cli-gl-text = 附言
cli-gl-why = 原因
cli-gl-in-interim-report = 见于临时报告
cli-gl-expected-or-pending = 预计或待处理，未入账
cli-gl-for-csv-add-map-map-toml = CSV 请加上 --map MAP.toml；`fen import --guess FILE` 可给出建议的映射
cli-gl-specify-nostro-account-for-that-currency = 请指定该币种的本行账户
cli-gl-there-are-more-accounts = 还有更多账户：用 --limit 显示更多，`fen search accounts` 显示全部。
cli-gl-year-was-closed-in-this-period = 此期间有年终结转：对账单会显示该转账，此处余额不计。
cli-gl-from-first-to-last = { $first } 至 { $last }
cli-gl-at-end-of = { $last } 日终
cli-gl-to-break-down-amount = 查看某项明细：fen gl income { $from } { $to } --detail ACCOUNT{ $charted }
cli-gl-there-was-no-income-and-no-expense = 没有收入和支出。
cli-gl-income-statement-from-to = 利润表，{ $from } 至 { $to }，{ $chart }
cli-gl-from-is-after-to = { $from } 晚于 { $to }
cli-gl-they-differ-by = 两边相差 { $net_total }：尚未入账的重估损益和尾差。
cli-gl-assets-equal-liabilities-and-equity = 资产等于负债加所有者权益。
cli-gl-to-break-down-amount-fen = 查看某项明细：fen gl balance-sheet { $date } --detail ACCOUNT{ $charted }
cli-gl-nothing-is-booked = 没有记账。
cli-gl-balance-sheet-of = 资产负债表，{ $date }，{ $chart }
cli-gl-its-transfers = 查看转账
cli-gl-profit-heading = 净利润
cli-gl-loss = 净亏损
cli-gl-expense = 支出合计
cli-gl-income = 收入合计
cli-gl-specify-first-day = 请先写首日，再写末日
cli-gl-liabilities-and-equity = 负债和所有者权益总计
cli-gl-equity = 所有者权益合计
cli-gl-liabilities = 负债合计
cli-gl-assets = 资产合计
cli-gl-funder-heading = 出资方账户 { $account }，{ $first } 至 { $last }，币种 { $currency }
cli-gl-funder-claim = 应收出资方
cli-gl-funder-debt = 应付出资方
cli-gl-funder-opening = 期初余额
cli-gl-funder-whole-product = 日终，全部贷款
cli-gl-funder-loan = 贷款 { $loan }
cli-gl-funder-payments = 收付款
cli-gl-funder-servicing-fee = 贷款服务费
cli-gl-funder-closing = 期末余额
cli-gl-no-rates = 账本中没有汇率。请用 `fen gl rates FILE` 存入。
cli-gl-rate = 汇率
cli-gl-rate-from = 生效日
cli-gl-rate-per = 单位
cli-gl-rate-margin = 价差
cli-gl-rate-needs-date = 每个汇率都需要日期：请添加 `date` 列
