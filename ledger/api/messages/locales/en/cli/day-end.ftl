### Messages of `ops/fen/src/day_end`.

cli-day-end-business-date-is = The business date is { $today }. Closed through { $closed }.
cli-day-end-business-date-is-first = The business date is { $today }, the first day of this ledger.
cli-day-end-there-is-no-business-date-yet = There is no business date yet: the first loan event or day-end sets it.
cli-day-end-business-date-is-business-date = the business date is { $business_date }
cli-day-end-is-days-after-business-date = { $day } is { $ahead } days after the business date { $business_date }, but at most { $days_at_once_max } days can be closed at once ({ $status })
cli-day-end-closed-through-changed-business-date-is = Closed through { $through }: { $loans } { COUNT($loans) ->
        [one] loan update
       *[other] loan updates
    }. The business date is { $business_date }.
cli-day-end-check-year-if-it-is-correct-close = check the year; if it is correct, close the days in several steps
cli-day-end-day-end = day-end
cli-day-end-specify-day-to-close = specify the day to close: --through DATE
