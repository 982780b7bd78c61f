// Runs the calls of the conformance suite through the library. conformance/drivers.py describes the protocol.
import { createInterface } from "node:readline";
import {
  Client, Refused, RequestError, TransferFlags, TransferStatus, Unreachable, addDays, fromMinor, fromUuid, newId, newLoanId, toMinor, toUuid,
} from "../dist/index.js";

const [addresses, timeoutMs, certificates] = process.argv.slice(2);
const client = new Client(addresses, { timeoutMs: Number(timeoutMs), ...(certificates !== "-" && { certificates }) });

function transfers(argument) {
  return argument.split(";").map((event) => {
    const [id, debit_account_id, credit_account_id, amount, pending_id, ledger, code, flags, timestamp] = event.split(",").map(BigInt);
    const narrow = { ledger: Number(ledger), code: Number(code), flags: Number(flags) };
    return { id, debit_account_id, credit_account_id, amount, pending_id, timestamp, ...narrow };
  });
}

async function acceptedInexactInputs() {
  const pay = (fields) => client.createTransfers([{ id: newId(), amount: 1n, ...fields }]);
  const repay = (fields) => client.repay({ id: newId(), loan_id: 1n, amount: 1n, ...fields });
  const rounded = JSON.parse("6222020200012345001");
  const inputs = {
    "rounded account": () => pay({ credit_account_id: rounded }),
    "fractional amount": () => pay({ amount: 19.99 * 100 }),
    "negative amount": () => pay({ amount: -1n }),
    "129-bit amount": () => pay({ amount: 1n << 128n }),
    "empty amount": () => pay({ amount: "" }),
    "boolean amount": () => pay({ amount: true }),
    "fractional ledger": () => pay({ ledger: 156.5 }),
    "NaN timeout": () => pay({ timeout: Number.NaN }),
    "17-bit code": () => pay({ code: 70_000 }),
    "flag as a string": () => pay({ flags: "pending" }),
    "flags as an object": () => pay({ flags: { pending: true } }),
    "unknown flag": () => pay({ flags: ["pendign"] }),
    "unknown field": () => pay({ pending: true }),
    "rounded account id": () => client.createAccounts([{ id: rounded }]),
    "rounded lookup": () => client.lookupAccounts([rounded]),
    "rounded filter": () => client.queryTransfers({ user_data_128: rounded }),
    "typed rounded id": () => repay({ loan_id: rounded }),
    "typed rounded path": () => client.getAccountLoans(rounded),
    "typed fractional amount": () => repay({ amount: 19.99 * 100 }),
    "typed negative amount": () => repay({ amount: -1n }),
    "typed unknown keyword": () => repay({ amount: "all" }),
    "typed unknown field": () => repay({ effectiveOn: "2026-03-02" }),
    "typed time as date": () => repay({ effective_on: new Date() }),
    "typed float rate": () => client.reschedule({ id: newId(), loan_id: 1n, rate: 0.1 + 0.2 }),
    "30 February": () => addDays("2026-02-30", 1),
    "rounded decimal": () => toMinor(JSON.parse("1234567890123456.78")),
    "third decimal": () => toMinor("1.001"),
    "fractional minor units": () => fromMinor(1.5),
  };
  const accepted = [];
  for (const [name, attempt] of Object.entries(inputs)) {
    try {
      await attempt();
      accepted.push(name);
    } catch (error) {
      if (!(error instanceof RangeError || error instanceof TypeError || error instanceof RequestError)) {
        throw error;
      }
    }
  }
  const [payer, payee, id] = [newId(), newId(), newId()];
  (await client.createAccounts([payer, payee].map((id) => ({ id, ledger: 156, code: 1 })))).check();
  (await pay({ id, debit_account_id: payer, credit_account_id: payee, amount: 5, ledger: 156, code: 1, flags: ["pending"] })).check();
  if ((await client.lookupTransfers([id]))[0].flags !== TransferFlags.pending) {
    accepted.push("flag names are dropped");
  }
  return accepted;
}

async function pay(argument) {
  const [{ id, debit_account_id, credit_account_id, amount, ledger, code }] = transfers(argument);
  const request = { id, debit_account_id, credit_account_id, amount, ledger, code, description: '房租 & "rent"' };
  try {
    const result = await client.createTransfer(request, { reason: "理由: 100% +\ndue" });
    return result.kind === "applied" ? ["applied"] : ["pending", result.proposalId];
  } catch (error) {
    if (error instanceof Refused && error.status === TransferStatus.credit_account_not_found) {
      return ["refused"];
    }
    throw error;
  }
}

async function statement(account) {
  const lines = [];
  for await (const { transfer } of client.iterAccountStatement(BigInt(account), { limit: 7, from: "1970-01-01" })) {
    lines.push(`${transfer.id}:${transfer.amount}`);
  }
  return lines;
}

async function errorCause(proposalId) {
  try {
    await client.lookupProposal(Number(proposalId));
    return [];
  } catch (error) {
    if (!(error instanceof RequestError)) {
      throw error;
    }
    const cause = error.errorCause;
    const known = cause === undefined ? [] : [String(cause.name), cause.principal, cause.shard];
    return [error.code, error.reason, ...known.filter((value) => value !== undefined)];
  }
}

function opened(result) {
  const { account_id, customer_id } = result.check();
  return [account_id, customer_id];
}

const TYPED = {
  create_customer: async (id) => opened(await client.createCustomer({ id: BigInt(id), ledger: 156 })),
  add_account: async (argument) => {
    const [id, customer_id] = argument.split(",").map(BigInt);
    return opened(await client.addAccount({ id, customer_id, ledger: 156 }));
  },
  new_ids: (count) => Array.from({ length: Number(count) }, newId),
  without_amount: async (event) => [(await client.createTransfers([{ ...transfers(event)[0], amount: undefined }]))[0].status],
  pay,
  statement,
  uuid: (text) => [fromUuid(text), toUuid(fromUuid(text))],
  loan_ids: (account) => [newLoanId(BigInt(account)), newLoanId(BigInt(account)), newId(BigInt(account))],
  proposal: async (id) => [(await client.lookupProposal(Number(id))).made_at.getTime() / 1000],
  error_cause: errorCause,
  close_days: async () => [(await client.closeDays({ through: "2026-03-02" })).check().business_date],
  end_rule: async (account) => (await client.endRule({ account_id: BigInt(account) })).check() && [],
};

async function execute(operation, argument, signal) {
  if (operation === "transfers") {
    return [...(await client.createTransfers(transfers(argument), { signal }))].map(({ status }) => status);
  }
  if (operation === "accounts") {
    const accounts = transfers(argument).map(({ id, ledger, code, flags }) => ({ id, ledger, code, flags }));
    return [...(await client.createAccounts(accounts, { signal }))].map(({ status }) => status);
  }
  if (operation === "execute") {
    const { op, ...fields } = JSON.parse(argument);
    return (await client.execute(op, fields)).results.map(({ status }) => status);
  }
  if (operation === "feed") {
    const ids = [];
    for await (const change of client.feed({ follow: false, code: Number(argument) })) {
      if (change.change === "transfer") {
        ids.push(change.transfer.id);
      }
    }
    return ids;
  }
  if (operation === "follow") {
    const events = [];
    for await (const { change } of client.feed({ onShardStatus: (shard, isUp) => events.push(`${shard} ${isUp ? "up" : "down"}`) })) {
      events.push(change);
      if (change === argument) {
        return events;
      }
    }
  }
  return (TYPED[operation] ?? acceptedInexactInputs)(argument);
}

async function serve(line) {
  const [id, operation, cancelMs, argument] = line.split(" ");
  const signal = cancelMs === "-" ? undefined : AbortSignal.timeout(Number(cancelMs));
  try {
    console.log(id, "ok", (await execute(operation, argument, signal)).join(","));
  } catch (error) {
    const kinds = new Map([[RequestError, "rejected"], [Unreachable, "unreachable"], [RangeError, "invalid"]]);
    console.log(id, error === signal?.reason ? "cancelled" : (kinds.get(error.constructor) ?? "error"), JSON.stringify(String(error)));
  }
}

createInterface({ input: process.stdin }).on("line", serve).on("close", () => process.exit(0));
console.log("ready");
