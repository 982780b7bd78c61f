### Messages of `ops/fen/src/turnover`.

cli-turnover-reserved-sum = reserved
cli-turnover-booked-sum = booked
cli-turnover-reservations = reservations
cli-turnover-transfers = transfers
