### Messages of `ops/fen/src/product`.

cli-product-cannot-be-read = { $name } 无法读取：{ $error }
cli-product-labelled-line = {"  "}{ $label }：{ $descriptions }
cli-product-warning-file-warning = 注意：{ $file }：{ $warning }
cli-product-is-in-force = 已生效
cli-product-was-already-in-force = 已经生效，内容相同
cli-product-is-valid-it-was-only-checked-because = 正确；未指定账务，因此只作检查
cli-product-fen-exec-help-names-every-field = put_product 的全部字段见 `fen exec --help`
cli-product-set-by-each-loan = 每笔贷款自定
cli-product-rate-min-and-rate-max-do-not = rate_min 和 rate_max 没有说明按年还是按日，因此按产品利率或 rate_max 的大小推断单位；请加上 rate_per = "year" 或 rate_per = "day"
cli-product-name-required = { $name }（必须填写）
cli-product-periods-or-due-dates-one-must-be = periods 或 due_dates（必须填写其一）
cli-product-name-default-term = { $name }（默认 { $term }）
cli-product-annual-rate-or-daily-rate-loan = annual_rate 或 daily_rate（必须填写其一，浮动利率除外）
cli-product-product-product-version-version-to-toml =
    # 产品 { $product }，版本 { $version }。
    { $to_toml }
cli-product-set-by-each-loan-label = 每笔贷款自定：
cli-product-not-specified-so-default-applies-label = 未写明，取默认值：
cli-product-json-prints-it-as-it-came = --json 可原样输出
cli-product-product-has-terms-that-this-version = 产品含有此版本 fen 无法识别的条款
cli-product-fen-portfolio-lists-products-in-force = `fen portfolio` 列出已生效的产品
cli-product-bare-amounts = 不带小数点的金额按最小货币单位计（{ $amounts }）；如按主单位计，请写出小数点
cli-product-bare-deposit-amount = { $file }：{ $field } 没有小数点，单位不明确；如按主单位计，请写成 "{ $amount }"
