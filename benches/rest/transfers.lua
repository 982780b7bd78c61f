-- A wrk script that posts transfers with filled user data between 10,000 accounts. Its argument is the batch size.
local TEMPLATE = '{"id":"%d","debit_account_id":"%d","credit_account_id":"%d","amount":"%d","ledger":156,"code":%d,'
  .. '"user_data_128":"%d%015d%015d","user_data_64":"%d","user_data_32":%d}'
local ACCOUNTS = 10000
local threads, batch_size, last_id = {}, 1, 0
created, rejected = 0, 0

function setup(thread)
  table.insert(threads, thread)
end

function init(arguments)
  batch_size = tonumber(arguments[1])
end

function request()
  local events, random = {}, math.random
  for index = 1, batch_size do
    last_id = last_id + 1
    local debit = random(ACCOUNTS)
    local credit = (debit + random(ACCOUNTS - 1) - 1) % ACCOUNTS + 1
    events[index] = TEMPLATE:format(last_id, debit, credit, random(10000), random(8999),
      random(1e8), random(1e14), random(1e14), random(1e15), random(2 ^ 31))
  end
  return wrk.format("POST", "/v1/transfers", nil, '{"events":[' .. table.concat(events, ",") .. "]}")
end

function response(_, _, body)
  local _, count = body:gsub('"created"', "")
  created, rejected = created + count, rejected + batch_size - count
end

function done(summary, latency)
  local thread, errors = threads[1], summary.errors
  local failed = thread:get("rejected") + errors.connect + errors.read + errors.write + errors.timeout
  print(("result %d %d %d %d"):format(thread:get("created"), failed, summary.duration, latency:percentile(99)))
end
