### Date formats.

format-date = { $year }年{ $month }月{ $day }日
