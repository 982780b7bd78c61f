import { randomBytes } from "node:crypto";
import { unsigned } from "./exact.js";

/** The most decimals that a 128-bit amount can have. */
const DIGITS_MAX = 38;
/** Every decimal of up to 15 significant digits survives the conversion to a double. */
const EXACT_DOUBLE_LIMIT = 10n ** 15n;
/** The upper 64 bits of the bank's own accounts, which belong to no customer. */
const BANK = 2n ** 64n - 1n;

let last = 0n;

/**
 * A unique id: 48 bits of milliseconds, then 80 random bits.
 * Each id is greater than the last, also in its upper half, which is an account's customer number.
 *
 * For a transfer or a loan event, pass the account of the customer who pays or borrows, or the payee's if the bank pays. The id's home is
 * then that customer's slot, which saves a sharded cluster a round trip to another shard.
 */
export function newId(payer?: bigint): bigint {
  const fresh = (BigInt(Date.now()) << 80n) | BigInt(`0x${randomBytes(10).toString("hex")}`);
  last = fresh >> 80n > last >> 80n ? fresh : last + (1n << 64n) + 1n;
  if (!payer || payer >> 64n === BANK) {
    return last;
  }
  const rest = (last >> 12n) << 12n;
  return rest | (slot(BigInt.asUintN(64, (rest >> 64n) ^ rest)) ^ slot(payer >> 64n || payer));
}

/** The upper 12 bits of the SplitMix64 finalizer of 64 bits. */
function slot(number: bigint): bigint {
  const mixed = BigInt.asUintN(64, (number ^ (number >> 30n)) * 0xbf58476d1ce4e5b9n);
  return BigInt.asUintN(64, (mixed ^ (mixed >> 27n)) * 0x94d049bb133111ebn) >> 52n;
}

/**
 * A new id for a loan, receivable or credit decision in the slot of a customer's account, so that one shard serves both. The upper 64 bits
 * are the customer's number and the lower 64 bits are random.
 */
export function newLoanId(accountId: bigint): bigint {
  return (customerOf(accountId) << 64n) | randomBytes(8).readBigUInt64LE();
}

/** The id with the 128 bits of a UUID. */
export function fromUuid(uuid: string): bigint {
  if (!/^[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}$/i.test(uuid)) {
    throw new RangeError(`${uuid} is not a UUID`);
  }
  return BigInt(`0x${uuid.replaceAll("-", "")}`);
}

/** The UUID with the 128 bits of an id. */
export function toUuid(id: bigint): string {
  const digits = unsigned(id, 128, "id").toString(16).padStart(32, "0");
  return digits.replace(/(.{8})(.{4})(.{4})(.{4})/, "$1-$2-$3-$4-");
}

/** The number of an account's customer: the upper 64 bits of the id, or the whole id if those are zero. */
export function customerOf(accountId: bigint): bigint {
  const id = unsigned(accountId, 128, "accountId");
  const customer = id >> 64n || id;
  if (customer === 0n || customer === BANK) {
    throw new RangeError(`${id} is not the id of a customer's account`);
  }
  return customer;
}

/**
 * `toMinor("250.00")` is `25000n`. `digits` is the currency's number of decimals: 0 for the yen, 3 for the Kuwaiti dinar. Throws if the
 * amount has more decimals or does not fit in 128 bits.
 */
export function toMinor(amount: string, digits = 2): bigint {
  checkDigits(digits);
  if (!["string", "number", "bigint"].includes(typeof amount) && !isDecimalObject(amount)) {
    throw new TypeError("an amount must be a string, such as \"250.00\"");
  }
  const parts = /^(-?)(\d+)(?:\.(\d+))?$/.exec(amount);
  const decimals = (parts?.[3] ?? "").replace(/0+$/, "");
  if (!parts || decimals.length > digits) {
    throw new RangeError(`'${amount}' is not an amount with at most ${digits} decimals, such as 250.00`);
  }
  const minor = BigInt(parts[2] + decimals.padEnd(digits, "0"));
  if (typeof amount === "number" && minor >= EXACT_DOUBLE_LIMIT) {
    throw new RangeError(`the number ${amount} may have been rounded; use a string`);
  }
  if (minor >> 128n) {
    throw new RangeError(`'${amount}' does not fit in 128 bits`);
  }
  return parts[1] ? -minor : minor;
}

/** `fromMinor(25000n)` is `"250.00"`. */
export function fromMinor(amount: bigint, digits = 2): string {
  checkDigits(digits);
  if ((typeof amount === "number" && !Number.isSafeInteger(amount)) || !/^-?\d+$/.test(String(amount))) {
    throw new RangeError(`${amount} is not an exact integer`);
  }
  const minor = BigInt(amount);
  const text = (minor < 0n ? -minor : minor).toString().padStart(digits + 1, "0");
  const point = text.length - digits;
  return (minor < 0n ? "-" : "") + text.slice(0, point) + (digits > 0 ? `.${text.slice(point)}` : "");
}

/** Decimal libraries have objects whose `toString` is exact. */
function isDecimalObject(value: unknown): boolean {
  return typeof value === "object" && value !== null && !Array.isArray(value) && !(value instanceof Number);
}

function checkDigits(digits: number): void {
  if (!Number.isInteger(digits) || digits < 0 || digits > DIGITS_MAX) {
    throw new RangeError(`digits must be an integer from 0 to ${DIGITS_MAX}`);
  }
}
