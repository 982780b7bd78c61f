### Messages of `ops/fen/src/product`.

cli-product-cannot-be-read = { $name } cannot be read: { $error }
cli-product-labelled-line = {"  "}{ $label }: { $descriptions }
cli-product-warning-file-warning = warning: { $file }: { $warning }
cli-product-is-in-force = is in force
cli-product-was-already-in-force = was already in force, unchanged
cli-product-is-valid-it-was-only-checked-because = is valid; it was only checked, because no ledger was specified
cli-product-fen-exec-help-names-every-field = `fen exec --help` names every field of put_product
cli-product-set-by-each-loan = set by each loan
cli-product-rate-min-and-rate-max-do-not = rate_min and rate_max do not specify whether they are annual or daily, so their unit is inferred from the product's rate or the size of rate_max; add rate_per = "year" or rate_per = "day"
cli-product-name-required = { $name } (required)
cli-product-periods-or-due-dates-one-must-be = periods or due_dates (one must be specified)
cli-product-name-default-term = { $name } (default { $term })
cli-product-annual-rate-or-daily-rate-loan = annual_rate or daily_rate (one must be specified, unless the rate floats)
cli-product-product-product-version-version-to-toml =
    # Product { $product }, version { $version }.
    { $to_toml }
cli-product-set-by-each-loan-label = Set by each loan:
cli-product-not-specified-so-default-applies-label = Not specified, so the default applies:
cli-product-json-prints-it-as-it-came = --json prints it as it came
cli-product-product-has-terms-that-this-version = the product has terms that this version of fen does not support
cli-product-fen-portfolio-lists-products-in-force = `fen portfolio` lists the products in force
cli-product-bare-amounts = amounts without a decimal point are in minor units ({ $amounts }); write a decimal point to state major units
cli-product-bare-deposit-amount = { $file }: { $field } has no decimal point, so its unit is unclear: write "{ $amount }" if it is in major units
