### Messages of `ops/fen/src/turnover`.

cli-turnover-reserved-sum = 预留金额
cli-turnover-booked-sum = 入账金额
cli-turnover-reservations = 预留笔数
cli-turnover-transfers = 转账笔数
