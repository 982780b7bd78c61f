import { Refused } from "./errors.js";
import { unsigned } from "./exact.js";

export const RECORD_BYTES = 128;
export const RESULT_BYTES = 16;
/** The maximum number of events in one request. Longer lists are split between linked chains. */
export const BATCH_MAX = 8189;

/** The options of an account. */
export const AccountFlags = {
  linked: 1 << 0,
  debits_must_not_exceed_credits: 1 << 1,
  credits_must_not_exceed_debits: 1 << 2,
  history: 1 << 3,
  imported: 1 << 4,
  closed: 1 << 5,
} as const;

/** The options of a transfer. */
export const TransferFlags = {
  linked: 1 << 0,
  pending: 1 << 1,
  post_pending_transfer: 1 << 2,
  void_pending_transfer: 1 << 3,
  balancing_debit: 1 << 4,
  balancing_credit: 1 << 5,
  closing_debit: 1 << 6,
  closing_credit: 1 << 7,
  imported: 1 << 8,
} as const;

interface Common {
  id: bigint;
  /** Currency or asset, such as 156 for yuan. */
  ledger: number;
  /** The account type or transfer type, defined by the bank. */
  code: number;
  /** Bits of `AccountFlags` or `TransferFlags`. */
  flags: number;
  user_data_128: bigint;
  user_data_64: bigint;
  user_data_32: number;
  /** Nanoseconds since 1970; zero in a request. */
  timestamp: bigint;
}

/** An account with its balances, in minor units. */
export interface Account extends Common {
  debits_pending: bigint;
  debits_posted: bigint;
  credits_pending: bigint;
  credits_posted: bigint;
}

/** A debit and a credit of one amount, in minor units. */
export interface Transfer extends Common {
  debit_account_id: bigint;
  credit_account_id: bigint;
  amount: bigint;
  /** The pending transfer to post or void. */
  pending_id: bigint;
  /** Seconds until a pending transfer expires; zero means never. */
  timeout: number;
}

/** An account to create. Omitted fields are zero. */
export type AccountInit = Pick<Account, "id"> & Partial<Account>;
/** A transfer to post. `amount` is required, except that a post pays in full without it and a void needs none. Other omitted fields are zero. */
export type TransferInit = Pick<Transfer, "id"> & Partial<Transfer>;

/** The result of one event. */
export interface Result {
  timestamp: bigint;
  status: string;
  /** Whether the event is in the ledger, through this call or an earlier one with the same id. */
  isDone: boolean;
}

/** One result for each event, in order. */
export class Results extends Array<Result> {
  /** Throws `Refused` unless every event is in the ledger. */
  check(): this {
    const refusals = [...this.entries()].filter(([, result]) => !result.isDone);
    if (refusals.length > 0) {
      throw new Refused(refusals.map(([place, { status }]) => ({ place, status })));
    }
    return this;
  }
}

export type Kind = "accounts" | "transfers";

/** The byte offset and the width in bits of each field. */
type Layout = Map<string, [number, number]>;

const [AMOUNT_OFFSET, FLAGS_OFFSET] = [48, 118];
const COMMON_FIELDS: [string, [number, number]][] = [
  ["id", [0, 128]], ["user_data_128", [80, 128]], ["user_data_64", [96, 64]], ["user_data_32", [104, 32]], ["ledger", [112, 32]],
  ["code", [116, 16]], ["flags", [FLAGS_OFFSET, 16]], ["timestamp", [120, 64]],
];
const LAYOUTS: Record<Kind, Layout> = {
  accounts: new Map([
    ...COMMON_FIELDS,
    ["debits_pending", [16, 128]], ["debits_posted", [32, 128]], ["credits_pending", [48, 128]], ["credits_posted", [64, 128]],
  ]),
  transfers: new Map([
    ...COMMON_FIELDS,
    ["debit_account_id", [16, 128]], ["credit_account_id", [32, 128]], ["amount", [AMOUNT_OFFSET, 128]], ["pending_id", [64, 128]],
    ["timeout", [108, 32]],
  ]),
};
const FLAGS: Record<Kind, Map<unknown, number>> = {
  accounts: new Map(Object.entries(AccountFlags)),
  transfers: new Map(Object.entries(TransferFlags)),
};

/** Packs a batch. Throws for an unknown field, and for a value that its field cannot hold exactly. */
export function pack(kind: Kind, events: readonly object[]): Buffer {
  const [layout, records] = [LAYOUTS[kind], Buffer.alloc(events.length * RECORD_BYTES)];
  const view = new DataView(records.buffer, records.byteOffset, records.length);
  for (let index = 0; index < events.length; index += 1) {
    const event = events[index] as Record<string, unknown>;
    if (typeof event !== "object" || event === null || event.id === undefined) {
      throw new TypeError(`${kind}[${index}]: expected an object with an id`);
    }
    // A misspelt field would otherwise be sent as zero.
    for (const name in event) {
      if (!layout.has(name) && event[name] !== undefined && typeof event[name] !== "function") {
        throw new TypeError(`${kind}[${index}].${name}: unknown field`);
      }
    }
    for (const [name, [offset, bits]] of layout) {
      const value = event[name];
      if (value === undefined) {
        continue;
      }
      try {
        const integer = unsigned(name === "flags" && Array.isArray(value) ? flagBits(kind, value) : value, bits, name);
        write(view, index * RECORD_BYTES + offset, bits, integer);
      } catch (error) {
        (error as Error).message = `${kind}[${index}].${(error as Error).message}`;
        throw error;
      }
    }
    if (kind === "transfers" && event.amount === undefined) {
      writeOmittedAmount(view, index);
    }
  }
  return records;
}

function writeOmittedAmount(view: DataView, index: number): void {
  const flags = view.getUint16(index * RECORD_BYTES + FLAGS_OFFSET, true);
  if (flags & TransferFlags.post_pending_transfer) {
    write(view, index * RECORD_BYTES + AMOUNT_OFFSET, 128, (1n << 128n) - 1n);
  } else if (!(flags & TransferFlags.void_pending_transfer)) {
    throw new TypeError(`transfers[${index}].amount: is missing`);
  }
}

/** Converts flag names, the form that REST uses. */
function flagBits(kind: Kind, names: unknown[]): number {
  let bits = 0;
  for (const name of names) {
    const bit = FLAGS[kind].get(name);
    if (bit === undefined) {
      throw new RangeError(`flags: unknown flag '${String(name)}'`);
    }
    bits |= bit;
  }
  return bits;
}

function write(view: DataView, offset: number, bits: number, value: bigint): void {
  if (bits === 16) {
    view.setUint16(offset, Number(value), true);
  } else if (bits === 32) {
    view.setUint32(offset, Number(value), true);
  } else {
    // Writes the low 64 bits.
    view.setBigUint64(offset, value, true);
    if (bits === 128) {
      view.setBigUint64(offset + 8, value >> 64n, true);
    }
  }
}

export function unpackResults(packed: Buffer, names: Record<string, string>): Results {
  const results = new Results();
  for (let offset = 0; offset < packed.length; offset += RESULT_BYTES) {
    const number = packed.readUInt16LE(offset + 8);
    const status = names[number] ?? `status_${number}`;
    results.push({
      timestamp: packed.readBigUInt64LE(offset),
      status,
      isDone: status === "created" || status === "exists",
    });
  }
  return results;
}

export type JsonRecord = Record<string, string | number | string[]>;

const NUMBER_FIELDS = new Set(["ledger", "code", "user_data_32", "timeout"]);

/** Reads an account or a transfer from a JSON response. Ignores the fields that a later release has added. */
export function read<T extends Account | Transfer>(kind: Kind, record: JsonRecord): T {
  const fields = Object.entries(record).filter(([name]) => LAYOUTS[kind].has(name)).map(([name, value]) => {
    if (Array.isArray(value)) {
      return [name, value.reduce((flags, flag) => flags | (FLAGS[kind].get(flag) ?? 0), 0)];
    }
    return [name, NUMBER_FIELDS.has(name) ? Number(value) : BigInt(value)];
  });
  return Object.fromEntries(fields) as T;
}
