### Errors that arrive only as English text, matched in this order. The English must equal the sender's.

cli-uncoded-file-is-empty = the file is empty
cli-uncoded-no-account-is-specified = no account is specified
cli-uncoded-is-not-uuid = is not a UUID
cli-uncoded-must-not-be-negative = must not be negative
cli-uncoded-must-be-integer = must be an integer, not an empty string
cli-uncoded-number-too-large-to-fit-in-target = number too large to fit in target type
cli-uncoded-cannot-parse-integer-from-empty-string = cannot parse integer from empty string
cli-uncoded-invalid-digit-found-in-string = invalid digit found in string
cli-uncoded-cannot-open-ledger = { $path }: cannot open the ledger: { $reason }
cli-uncoded-cannot-open-ledger-reason = cannot open the ledger: { $reason }
cli-uncoded-is-in-use-by-process = { $path } is in use by process { $process }: stop it, or choose another directory
cli-uncoded-is-not-directory = { $path } is not a directory: give the path of a directory, new or existing
cli-uncoded-no-node-of-responded-within-s = no node of { $nodes } responded within { $seconds } s; last error: { $reason }
cli-uncoded-history-cannot-be-read = history cannot be read: { $reason }
cli-uncoded-invalid-cursor-reason = invalid cursor: { $reason }
cli-uncoded-disk-is-full = the disk is full: { $reason }; free up space and retry the same command
cli-uncoded-loan-does-not-exist = loan { $loan } does not exist
cli-uncoded-rejected-reason = rejected: { $reason }
cli-uncoded-refused-reason = refused: { $reason }
cli-uncoded-must-be-decimal-integer = must be a decimal integer, not { $value }
cli-uncoded-line-line-reason = line { $line }: { $reason }
cli-uncoded-invalid-amount-it-is-not-number-write = invalid amount '{ $amount }': it is not a number; write a number such as { $example }
cli-uncoded-amount-has-more-decimal-places-than = the amount '{ $amount }' has more decimal places than its currency; amounts are never rounded
cli-uncoded-duplicate-field-field = duplicate field '{ $field }'
cli-uncoded-not-well-formed-xml = not well-formed XML: { $reason }
