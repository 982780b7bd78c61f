/** Checks that reject input which JavaScript has already rounded, or would silently convert. */

const INTEGER_TEXT = /^(?:\d+|0x[\da-f]+)$/i;

/** Converts a bigint, a safe integer or a string of digits. `name` appears in the error. */
export function unsigned(value: unknown, bits: number, name: string): bigint {
  if (typeof value === "number" && !Number.isSafeInteger(value)) {
    throw new RangeError(`${name}: ${value} is not an exact integer; use a bigint above 2^53 - 1`);
  }
  if (typeof value !== "bigint" && typeof value !== "number" && !(typeof value === "string" && INTEGER_TEXT.test(value))) {
    throw new TypeError(`${name}: expected an integer`);
  }
  const integer = BigInt(value);
  if (BigInt.asUintN(bits, integer) !== integer) {
    throw new RangeError(`${name}: ${integer} is negative or does not fit in ${bits} bits`);
  }
  return integer;
}

/** Rejects `NaN`, infinities and integers above 2^53 - 1. Fractions pass: a node accepts them in rates, but not in ids or amounts. */
export function checkNumber(value: unknown, name: string): void {
  if (typeof value === "number" && !(Math.abs(value) <= Number.MAX_SAFE_INTEGER)) {
    throw new RangeError(`${name}: ${value} is not an exact number; use a bigint above 2^53 - 1`);
  }
}

/** `JSON.stringify` with bigints as strings. Rejects values that it would round, drop or write as `null` or `{}`. */
export function exactJson(command: object): string {
  return JSON.stringify(command, function (this: unknown, name: string, value: unknown) {
    checkNumber(value instanceof Number ? value.valueOf() : value, name);
    const isHole = value === undefined && Array.isArray(this);
    if (isHole || typeof value === "function" || typeof value === "symbol" || value instanceof Map || value instanceof Set) {
      throw new TypeError(`${name}: the value cannot be represented in JSON`);
    }
    return typeof value === "bigint" ? value.toString() : value;
  });
}
