### Messages of `ops/fen/src/screening`.

cli-screening-screened = screened
cli-screening-result = result
cli-screening-score = score
cli-screening-listed-name = listed name
cli-screening-entry = entry
cli-screening-list = list
cli-screening-words = words
cli-screening-loaded = Read { $file }. Entries: { $entries }. Names: { $names }.
cli-screening-clear = clear
cli-screening-review = review
cli-screening-block = block
cli-screening-outcome = Result: { $outcome }
cli-screening-no-letters = Review customer { $customer }: the name has no letters.
cli-screening-summary = Customers screened: { $customers }. Names that are not clear: { $alerts }.
cli-screening-missing-column = the column `{ $column }` is missing
