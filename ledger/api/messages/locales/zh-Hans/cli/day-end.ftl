### Messages of `ops/fen/src/day_end`.

cli-day-end-business-date-is = 营业日期为 { $today }。已日结至 { $closed }。
cli-day-end-business-date-is-first = 营业日期为 { $today }，是本账务的首日。
cli-day-end-there-is-no-business-date-yet = 还没有营业日期：由首笔贷款业务或首次日结确定。
cli-day-end-business-date-is-business-date = 营业日期为 { $business_date }
cli-day-end-is-days-after-business-date = { $day } 比营业日期 { $business_date } 晚 { $ahead } 天，而一次最多日结 { $days_at_once_max } 天（{ $status }）
cli-day-end-closed-through-changed-business-date-is = 已日结至 { $through }：贷款更新 { $loans } 次。营业日期为 { $business_date }。
cli-day-end-check-year-if-it-is-correct-close = 请核对年份；若无误，请分几次日结
cli-day-end-day-end = 日终
cli-day-end-specify-day-to-close = 请指定要日结的日子：--through DATE
