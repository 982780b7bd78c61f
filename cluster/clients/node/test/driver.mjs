// Runs the calls of the conformance suite through the library. conformance/drivers.py describes the protocol.
import { createInterface } from "node:readline";
import { Client, RequestError, TransferFlags, Unreachable, fromMinor, newId, toMinor } from "../dist/index.js";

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
  const pay = (fields) => client.createTransfers([{ id: newId(), ...fields }]);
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

async function execute(operation, argument, signal) {
  if (operation === "transfers") {
    return [...(await client.createTransfers(transfers(argument), { signal }))].map(({ status }) => status);
  }
  if (operation === "accounts") {
    const accounts = transfers(argument).map(({ id, ledger, code, flags }) => ({ id, ledger, code, flags }));
    return [...(await client.createAccounts(accounts, { signal }))].map(({ status }) => status);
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
  return acceptedInexactInputs();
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
