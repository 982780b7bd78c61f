### Messages of `ops/fen/src/interest`.

cli-interest-currency-interest-total-interest-yield-rate-balance = {"  "}{ $currency }：利息 { $total_interest }{ $yield_rate }；余额 { $balance }
cli-interest-yield-rate-year = ，年化 { $yield_rate }%
cli-interest-from-to-last-table =
    {"  "}{ $from } 至 { $last }

    { $table }
cli-interest-fen-interest-help-names-every-field = 全部字段见 `fen interest --help`
cli-interest-fen-interest-help-shows-terms = 条款示例见 `fen interest --help`
