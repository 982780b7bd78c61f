### Messages of `ops/fen/src/schedule`.

cli-schedule-interest-total-payable = {"  "}{ $currency }: interest { $total_interest }, total payable { $total }{ $cost }
cli-schedule-annualised-cost-cost = , annualised cost { $cost } %
cli-schedule-terms-error = the terms: { $error }
cli-schedule-terms-are-longer-than-bytes = the terms are longer than { $input_size_max } bytes
cli-schedule-total = total
cli-schedule-fen-schedule-help-lists-all-fields = `fen schedule --help` lists all fields
cli-schedule-fen-schedule-help-shows-example-terms = `fen schedule --help` shows example terms
