// End-to-end test, run by check.py: suite.mjs ADDRESSES FIRST_ID [cost]. Prints "ready" when a node may be killed, and "right" on success.
import assert from "node:assert/strict";
import { Client, Refused, RequestError, Unreachable, eventOf, fromMinor, toMinor } from "../dist/index.js";

const [SINGLE, BATCH] = [1200, 500];
const [addresses, first] = [process.argv[2], BigInt(process.argv[3])];
const [payer, payee, code] = [first + 1n, first + 2n, Number(first / 1_000_000n)];
const pay = (number, to = payee) =>
  ({ id: first + 100n + BigInt(number), debit_account_id: payer, credit_account_id: to, amount: 1n, ledger: 156, code });

assert.equal(fromMinor(toMinor("250")), "250.00");
const fen = new Client(addresses);
(await fen.createAccounts([payer, payee].map((id) => ({ id, ledger: 156, code })))).check();
console.log("ready");
let next = 0;
const paySingles = (end) => Promise.all(Array.from({ length: 32 }, async () => {
  while (next < end) {
    (await fen.createTransfers([pay(next++)])).check();
  }
}));
// The benchmark: check.py samples the CPU time after each printed line.
if (process.argv[4] === "cost") {
  for (const end of [5_000, 10_000]) {
    await paySingles(end);
    console.log("singles");
  }
  for (const _half of [1, 2]) {
    for (let count = 0; count < 10; count += 1) {
      (await fen.createTransfers(Array.from({ length: 8189 }, () => pay(next++)))).check();
    }
    console.log("batches");
  }
  process.exit(0);
}
await paySingles(SINGLE);
const batch = Array.from({ length: BATCH }, (_, number) => pay(SINGLE + number));
(await fen.createTransfers(batch)).check();
assert.deepEqual(new Set((await fen.createTransfers(batch)).map(({ status }) => status)), new Set(["exists"]));
await assert.rejects(async () => (await fen.createTransfers([pay(SINGLE + BATCH, first + 9n)])).check(),
  (error) => error instanceof Refused && error.status === "credit_account_not_found");
await assert.rejects(fen.execute("create_transfers", { events: [{ id: -1 }] }), (error) => {
  assert.deepEqual(error.errorCause, { name: "invalid_field", field: "events[0].id" });
  return error instanceof RequestError && error.status === 400 && error.field === "events[0].id";
});
const accounts = await fen.lookupAccounts([payee, first + 9n]);
assert.deepEqual(accounts.map((account) => account.credits_posted), [BigInt(SINGLE + BATCH)]);
assert.equal((await fen.getAccountTransfers(payee, { limit: 7 })).length, 7);
let lines = 0;
for await (const _ of fen.statement(payer)) lines += 1;
assert.equal(lines, SINGLE + BATCH);
const changes = [];
for await (const change of fen.feed({ follow: false, code })) changes.push(change);
assert.equal(changes.filter(({ change }) => change === "transfer").length, SINGLE + BATCH);
for await (const change of fen.feed({ position: changes[7].position, code })) {
  assert.deepEqual(change, changes[8], "a feed resumes at a position");
  break;
}
const large = { ...pay(0), id: 2n ** 127n + first, amount: 2n ** 100n, code: 9, user_data_64: 2n ** 64n - 1n };
(await fen.createTransfers([large])).check();
const [found] = await fen.lookupTransfers([large.id]);
assert.deepEqual([found.amount, found.user_data_64], [large.amount, large.user_data_64]);
const reservation = { ...pay(SINGLE + BATCH + 1), code: code + 100, flags: 2, user_data_128: 77n };
(await fen.createTransfers([reservation, { id: reservation.id + 1n, pending_id: reservation.id, flags: 8 }])).check();
const events = [];
for await (const change of fen.feed({ follow: false, code: reservation.code })) events.push(eventOf(change));
assert.deepEqual([events[0], events[1].kind, events[1].reference], [null, "payment_voided", 77n]);
fen.close();
await assert.rejects(new Client("127.0.0.1:1", { timeoutMs: 200 }).lookupAccounts([1n]), Unreachable);
console.log("right");
