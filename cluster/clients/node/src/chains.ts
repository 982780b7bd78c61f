/** The rules for merging, splitting and retrying packed records without breaking linked chains. */
import { AccountFlags, BATCH_MAX, RECORD_BYTES, TransferFlags } from "./records.js";
import type { Kind, Result } from "./records.js";

/** Calls with more transfers are never merged. */
const MERGED_CALL_MAX = 1024;
const FLAGS_OFFSET = 118;
const LINKED = TransferFlags.linked;
const IMPORTED = { accounts: AccountFlags.imported, transfers: TransferFlags.imported };

function flags(records: Buffer, index: number): number {
  return records.readUInt16LE(index * RECORD_BYTES + FLAGS_OFFSET);
}

/**
 * Whether a call's results are independent of its neighbours in a batch. An open chain would continue into the next call, and the first
 * event of a batch decides whether all must be imported.
 */
export function isMergeable(transfers: Buffer): boolean {
  const count = transfers.length / RECORD_BYTES;
  if (count === 0 || count > MERGED_CALL_MAX || flags(transfers, count - 1) & LINKED) {
    return false;
  }
  for (let index = 0; index < count; index += 1) {
    if (flags(transfers, index) & IMPORTED.transfers) {
      return false;
    }
  }
  return true;
}

/** Splits a list into requests. Each starts between two chains, with an event that is imported if the list's first one is. */
export function split(kind: Kind, records: Buffer): Buffer[] {
  const count = records.length / RECORD_BYTES;
  const mayStartAt = (index: number) =>
    !(flags(records, index - 1) & LINKED) && !((flags(records, index) ^ flags(records, 0)) & IMPORTED[kind]);
  const parts: Buffer[] = [];
  for (let start = 0; start < count; ) {
    let end = Math.min(start + BATCH_MAX, count);
    while (start < end && end < count && !mayStartAt(end)) {
      end -= 1;
    }
    if (end === start) {
      throw new RangeError(`the events from index ${start} cannot be split into requests of ${BATCH_MAX}: ` +
        "a linked chain is too long, or imported events are mixed with others");
    }
    parts.push(records.subarray(start * RECORD_BYTES, end * RECORD_BYTES));
    start = end;
  }
  return parts;
}

/** For each chain that has the results of a repeated one (`exists`, then `linked_event_failed`), all indexes but the first. */
export function repeatedTails(records: Buffer, results: readonly Result[]): number[][] {
  const tails: number[][] = [];
  for (let [first, last] = [0, 0]; last < results.length; last += 1) {
    if (flags(records, last) & LINKED) {
      continue;
    }
    if (last > first && results[first]?.status === "exists") {
      const tail = Array.from({ length: last - first }, (_, offset) => first + 1 + offset);
      if (tail.every((index) => results[index]?.status === "linked_event_failed")) {
        tails.push(tail);
      }
    }
    first = last + 1;
  }
  return tails;
}

/** Whether `stored` is the record that `sent` creates. Fields that the ledger fills in are not compared. */
export function isStoredAs(kind: Kind, sent: Buffer, stored: Buffer): boolean {
  const same = (start: number, end: number) => sent.subarray(start, end).equals(stored.subarray(start, end));
  if (kind === "accounts") {
    return same(80, 120); // not the balances
  }
  if (flags(sent, 0) & (TransferFlags.post_pending_transfer | TransferFlags.void_pending_transfer)) {
    return same(64, 80) && same(118, 120); // pending_id and flags; the rest may be inherited
  }
  if (flags(sent, 0) & (TransferFlags.balancing_debit | TransferFlags.balancing_credit)) {
    return same(16, 48) && same(64, 120); // not the amount
  }
  return same(16, 120);
}
