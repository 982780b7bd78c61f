/**
 * Client for Fen, a core-banking ledger.
 *
 * Ids, amounts and timestamps are `bigint`, because a `number` is exact only up to 2^53. Amounts are in minor units.
 */
export { Client, eventOf } from "./client.js";
export type { AccountFilter, Change, ClientOptions, FeedOptions, QueryFilter, StatementOptions } from "./client.js";
export { addDays } from "./codec.js";
export type { Decimal, IsoDate } from "./codec.js";
export { FenError, Incomplete, Refused, RequestError, Unreachable } from "./errors.js";
export * from "./models.js";
export { customerOf, fromMinor, fromUuid, newId, newLoanId, toMinor, toUuid } from "./numbers.js";
export { AccountFlags, Results, TransferFlags } from "./records.js";
export type { Account, AccountInit, Result, Transfer, TransferInit } from "./records.js";
export { Applied, PendingApproval } from "./typed.js";
export type { CallOptions, WriteOptions, WriteResult } from "./typed.js";
