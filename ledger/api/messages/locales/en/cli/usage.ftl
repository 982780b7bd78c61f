### Command-line usage errors.

cli-usage-reason-suffix = : { $message }
cli-usage-is-not-in = { $value } is not in { $range }
cli-usage-for-more-information = For more information, try '--help'.
cli-usage-tip-there-is = {"  "}tip: there is '{ $similar }'
cli-usage-argument-cannot-be-used-with = the argument '{ $argument }' cannot be used with: { $prior_arg }
cli-usage-argument-cannot-be-used-multiple-times = the argument '{ $argument }' cannot be used multiple times
cli-usage-requires-subcommand-but-one-was-not-provided = '{ $command }' requires a subcommand but one was not provided
cli-usage-following-required-arguments-were-not-provided = the following required arguments were not provided: { $argument }
cli-usage-unrecognized-subcommand-invalid-subcommand = unrecognized subcommand '{ $invalid_subcommand }'
cli-usage-unexpected-argument-found = unexpected argument '{ $argument }' found
cli-usage-invalid-value-for = invalid value '{ $value }' for '{ $argument }'
cli-usage-value-is-required-for-but-none-was = a value is required for '{ $argument }' but none was supplied
cli-usage-error = error:{" "}
cli-usage-integer-is-empty = expected an integer
cli-usage-integer-is-too-large = the number is too large
cli-usage-integer-is-invalid = not a valid integer
