/** Validates the mutations of a prewrite or flush, and converts them to `KeyMutation`. */
import { assert } from "../../base/assert.ts";
import type { Key } from "../../base/bytes.ts";
import { type Timestamp, Timestamp as timestamp } from "../../base/timestamp.ts";
import {
  type Mutation,
  Op,
  OpName,
  PrewriteRequest_PessimisticAction,
} from "../../protocol/gen/kvrpcpb.ts";
import { encodeKey } from "../keys.ts";
import type { KeyMutation, MutationType } from "../key/mutation.ts";
import { type Outcome, done, refused } from "../outcome.ts";

const TYPES: ReadonlyMap<Op, MutationType> = new Map([
  [Op.Put, "put"],
  [Op.ExpiringPut, "put"],
  [Op.Del, "delete"],
  [Op.Lock, "lock"],
  [Op.SharedLock, "lock"],
  [Op.Insert, "insert"],
  [Op.ExpiringInsert, "insert"],
  [Op.CheckNotExists, "check_not_exists"],
]);

/** A pessimistic transaction's checks, by the index of the mutation. */
export interface PessimisticChecks {
  readonly actions: readonly PrewriteRequest_PessimisticAction[];
  readonly constraints: readonly { readonly index: number; readonly expectedForUpdateTs: bigint }[];
}

export const NO_CHECKS: PessimisticChecks = { actions: [], constraints: [] };

/**
 * Refuses an operation that cannot be prewritten, and duplicate keys. The result shares the
 * request's values. `keys` are the encoded keys, if the caller has them.
 */
export function mutationsOf(
  mutations: readonly Mutation[],
  checks: PessimisticChecks,
  keys?: readonly Key[],
): Outcome<readonly KeyMutation[]> {
  assert(
    keys === undefined || keys.length === mutations.length,
    "each mutation has its encoded key",
  );
  let expected: Map<number, Timestamp> | undefined;
  for (const { index, expectedForUpdateTs } of checks.constraints) {
    if (index >= mutations.length) {
      const detail = `for_update_ts constraint index ${index} is out of range for ${mutations.length} mutations`;
      return refused({ type: "invalid_request", detail });
    }
    (expected ??= new Map()).set(index, timestamp(expectedForUpdateTs));
  }
  const translated: KeyMutation[] = [];
  let ascends = true;
  for (let i = 0; i < mutations.length; i++) {
    const { op, key: user, value, expiresAtMs, assertion } = mutations[i]!;
    ascends &&= i === 0 || mutations[i - 1]!.key < user;
    const type = TYPES.get(op);
    if (type === undefined) {
      return refused({ type: "invalid_request", detail: `${OpName(op)} cannot be prewritten` });
    }
    translated.push({
      type,
      isShared: op === Op.SharedLock,
      user,
      key: keys?.[i] ?? encodeKey(user),
      value,
      expiresAtMs,
      assertion,
      action: checks.actions[i] ?? PrewriteRequest_PessimisticAction.SKIP_PESSIMISTIC_CHECK,
      expectedForUpdateTs: expected?.get(i),
    });
  }
  if (!ascends && new Set(translated.map(({ key }) => key)).size < translated.length) {
    return refused({ type: "invalid_request", detail: "several mutations of one key" });
  }
  return done(translated);
}
