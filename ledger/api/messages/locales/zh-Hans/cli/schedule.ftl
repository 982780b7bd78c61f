### Messages of `ops/fen/src/schedule`.

cli-schedule-interest-total-payable = {"  "}{ $currency }：利息 { $total_interest }，还款总额 { $total }{ $cost }
cli-schedule-annualised-cost-cost = ，年化综合成本 { $cost }%
cli-schedule-terms-error = 条款：{ $error }
cli-schedule-terms-are-longer-than-bytes = 条款超过 { $input_size_max } 字节
cli-schedule-total = 合计
cli-schedule-fen-schedule-help-lists-all-fields = 全部字段见 `fen schedule --help`
cli-schedule-fen-schedule-help-shows-example-terms = 条款示例见 `fen schedule --help`
