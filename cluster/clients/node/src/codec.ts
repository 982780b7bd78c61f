/**
 * Converts between the generated models and JSON, guided by `SHAPES`.
 *
 * Encoding is strict: an unknown field or an inexact value throws. Decoding ignores unknown fields and keeps unknown enum values, because
 * a later release may add both.
 */
import { unsigned } from "./exact.js";
import { read } from "./records.js";
import type { JsonRecord } from "./records.js";
import { SHAPES } from "./shapes.js";

/** A business date such as `2026-03-02`. It is not a `Date`, whose day depends on the time zone. */
export type IsoDate = `${number}-${number}-${number}`;
/** An exact decimal such as `"7.2"`. Rates are percentages. */
export type Decimal = `${number}`;

type Fields = Record<string, unknown>;

const TEXT_PATTERNS: Record<string, RegExp> = { text: /^/, date: /^\d{4}-\d\d-\d\d$/, decimal: /^-?\d+(\.\d+)?$/ };

/** A later date, or an earlier one if `days` is negative. */
export function addDays(date: IsoDate, days: number): IsoDate {
  const midnight = new Date(`${date}T00:00:00Z`);
  if (!Number.isInteger(days) || midnight.toJSON()?.slice(0, 10) !== date) {
    throw new RangeError(`cannot add ${days} days to '${date}'`);
  }
  midnight.setUTCDate(midnight.getUTCDate() + days);
  return midnight.toISOString().slice(0, 10) as IsoDate;
}

/** The JSON form of a value. `path` names it in an error. */
export function encode(value: unknown, shape: string, path: string): unknown {
  const isObject = typeof value === "object" && value !== null && !Array.isArray(value) && !(value instanceof Map);
  const fields = SHAPES[shape];
  if (fields !== undefined && isObject) {
    return encodeFields(value as Fields, fields, path === "" ? "" : `${path}.`);
  }
  if (shape.endsWith("[]") && Array.isArray(value)) {
    return Array.from(value, (item, index) => encode(item, shape.slice(0, -2), `${path}[${index}]`));
  }
  if (shape.endsWith("{}") && isObject) {
    return mapValues(value as Fields, (item, key) => encode(item, shape.slice(0, -2), `${path}.${key}`));
  }
  const [scalar = "", ...keywords] = shape.split("|");
  if (typeof value === "string" && (keywords.includes(value) || TEXT_PATTERNS[scalar]?.test(value))) {
    return value;
  }
  if (scalar === "bigint") {
    // The node checks the sign.
    return typeof value === "bigint" && value < 0n ? `-${unsigned(-value, 128, path)}` : String(unsigned(value, 128, path));
  }
  if ((scalar === "integer" && Number.isSafeInteger(value)) || (scalar === "boolean" && typeof value === "boolean")) {
    return value;
  }
  if (scalar === "time" && value instanceof Date) {
    return value.toISOString();
  }
  throw new TypeError(`${path}: expected ${shape}, got the ${typeof value} ${String(value)}`);
}

function encodeFields(value: Fields, shapes: Record<string, string>, prefix: string): Fields {
  // A misspelt field would otherwise be dropped.
  for (const name in value) {
    if (!Object.hasOwn(shapes, name) && value[name] !== undefined && typeof value[name] !== "function") {
      throw new TypeError(`${prefix}${name}: unknown field`);
    }
  }
  const present = Object.entries(shapes).filter(([name]) => value[name] !== undefined && value[name] !== null);
  return mapValues(Object.fromEntries(present), (shape, name) => encode(value[name], shape, prefix + name));
}

/** The model of a JSON value. */
export function decode(value: unknown, shape: string): unknown {
  if (value === null) {
    return null;
  }
  const fields = SHAPES[shape];
  if (fields !== undefined) {
    const known = Object.entries(value as Fields).filter(([name]) => Object.hasOwn(fields, name));
    return mapValues(Object.fromEntries(known), (field, name) => decode(field, fields[name] ?? ""));
  }
  if (shape.endsWith("[]")) {
    return (value as unknown[]).map((item) => decode(item, shape.slice(0, -2)));
  }
  if (shape.endsWith("{}")) {
    return mapValues(value as Fields, (item) => decode(item, shape.slice(0, -2)));
  }
  if (shape === "Account" || shape === "Transfer") {
    return read(shape === "Account" ? "accounts" : "transfers", value as JsonRecord);
  }
  const [scalar, ...keywords] = shape.split("|");
  if (scalar === "bigint" && !keywords.includes(value as string)) {
    return BigInt(value as string);
  }
  return scalar === "time" ? new Date(value as string) : value;
}

function mapValues<T>(fields: Record<string, T>, convert: (value: T, name: string) => unknown): Fields {
  return Object.fromEntries(Object.entries(fields).map(([name, value]) => [name, convert(value, name)]));
}
