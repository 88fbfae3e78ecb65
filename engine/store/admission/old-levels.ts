/** The mutations that a store refuses while older nodes, which cannot read their records, exist. */
import { allows, type FeatureLevel } from "../../base/features.ts";
import { isExpiringOp, NEEDS_LEVEL } from "../../mvcc/expiry.ts";
import { type Mutation, Op } from "../../protocol/gen/kvrpcpb.ts";

export function levelProblem(
  level: FeatureLevel,
  mutations: readonly Mutation[],
): string | undefined {
  if (allows(level, "expiry")) return undefined;
  const shares = mutations.some(
    ({ op }) => op === Op.SharedLock || op === Op.SharedPessimisticLock,
  );
  if (shares && !allows(level, "shared_locks"))
    return "shared locks need feature level 2: upgrade all nodes";
  return mutations.some(({ op }) => isExpiringOp(op)) ? NEEDS_LEVEL : undefined;
}
