### Messages of `ops/fen/src/interest`.

cli-interest-currency-interest-total-interest-yield-rate-balance = {"  "}{ $currency }: interest { $total_interest }{ $yield_rate }; balance { $balance }
cli-interest-yield-rate-year = , { $yield_rate } % a year
cli-interest-from-to-last-table =
    {"  "}{ $from } to { $last }

    { $table }
cli-interest-fen-interest-help-names-every-field = `fen interest --help` names every field
cli-interest-fen-interest-help-shows-terms = `fen interest --help` shows terms
