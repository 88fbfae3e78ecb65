/** How a call may end, and the pieces that answers are made of. */
import { unreachable } from "../base/assert.ts";
import type { Now } from "../base/time.ts";
import { ErrorType, PD_SERVICE, type PdMethods } from "../protocol/gen/pdpb.ts";
import type { Catalog } from "./catalog/catalog.ts";
import type { Command, Refusal } from "./catalog/command.ts";
import type { Leadership } from "./leadership.ts";
import type { PlacementReply } from "./types.ts";
import { levelOfTag } from "../base/features.ts";
import type { FeatureLevel } from "../base/features.ts";
import type { PeerId } from "../base/ids.ts";
import { StoreState } from "../protocol/gen/metapb.ts";
import { memberOf } from "./catalog/peers.ts";
import { maxLevelOf } from "./config.ts";
import type { SplitRequest, BulkRequest } from "./schedule/jobs/state.ts";
import type { ScheduleContext } from "./schedule/state.ts";
import { header } from "./catalog/header.ts";
import { noteProblem } from "./schedule/context.ts";

export type Answer =
  | { readonly type: "reply"; readonly reply: PlacementReply }
  /** Refuses the call with a gRPC status. */
  | { readonly type: "refuse"; readonly code: number; readonly message: string }
  /** The reply is made from the outcome, once the command is applied. */
  | { readonly type: "propose"; readonly command: Command }
  /** The reply comes when the regions are split. */
  | { readonly type: "split"; readonly request: SplitRequest }
  /** The reply comes when every region has been handled. */
  | { readonly type: "bulk"; readonly request: BulkRequest }
  /** The leader lacks something that is under way (ids, a window): ask again in this same order. */
  | { readonly type: "later" };

/**
 * What the handlers of calls work with during one step. They replace `leadership`; the rest they
 * read.
 */
export interface CallContext extends ScheduleContext {
  /** `leadership.scheduling` is the one from before the step. Use the context's `scheduling`. */
  leadership: Leadership;
  readonly memberLevels: ReadonlyMap<PeerId, { readonly supported: number; readonly atMs: number }>;
}

/** What a member knows of the levels of all nodes. */
export type Levels = Pick<CallContext, "catalog" | "config" | "memberLevels">;

/** The highest level that a node is known to support. */
export interface NodeSupport {
  readonly kind: "member" | "store";
  readonly id: number;
  readonly level: FeatureLevel;
  /** A member that has not reported lately. It may support more. */
  readonly isSilent?: boolean;
}

export { header, noteProblem };

export const LATER: Answer = { type: "later" };

/**
 * Complete only on the leader. A silent member may have been rolled back, so its report expires.
 */
export function supportedLevels(levels: Levels, nowMs: number): readonly NodeSupport[] {
  const { catalog, config, memberLevels } = levels;
  const ofMember = (id: PeerId): NodeSupport => {
    if (id === config.id) return { kind: "member", id, level: maxLevelOf(config) };
    const report = memberLevels.get(id);
    if (report === undefined || nowMs - report.atMs >= config.raft.electionMs)
      return { kind: "member", id, level: catalog.level, isSilent: true };
    return { kind: "member", id, level: Math.max(catalog.level, report.supported) };
  };
  return [
    ...catalog.peers
      .filter(({ role }) => role !== "removed")
      .map(({ id }) => ofMember(memberOf(id))),
    ...catalog.stores
      .filter(
        ({ state: phase, physicallyDestroyed }) =>
          phase !== StoreState.Tombstone && !physicallyDestroyed,
      )
      .map(({ id, gitHash }): NodeSupport => ({ kind: "store", id, level: levelOfTag(gitHash) })),
  ];
}

/** Whole seconds of the leader's wall clock: times to live are dates. */
export const secondsOf = (now: Now): number => Math.max(Math.floor(now.wallMs / 1_000), 0);

type ReplyMethod = PlacementReply["method"];
type ResponseOf<M extends ReplyMethod> = Extract<
  PlacementReply,
  { readonly method: M }
>["response"];

export function reply<M extends ReplyMethod>(method: M, response: ResponseOf<M>): Answer {
  return { type: "reply", reply: { method, response } as PlacementReply };
}

/** A reply of `method`, whose response has a header, that carries nothing but an error in it. */
export function failure(
  catalog: Catalog,
  method: keyof PdMethods,
  reason: Refusal,
  message: string,
): Answer {
  const error = { type: errorType(reason), message };
  const response = PD_SERVICE.methods[method].response.make({
    header: { clusterId: catalog.clusterId ?? 0n, error },
  });
  return { type: "reply", reply: { method, response } as PlacementReply };
}

export const refuse = (code: number, message: string): Answer => ({
  type: "refuse",
  code,
  message,
});

export const propose = (command: Command): Answer => ({ type: "propose", command });

function errorType(reason: Refusal): ErrorType {
  switch (reason) {
    case "unknown":
      return ErrorType.UNKNOWN;
    case "not_bootstrapped":
      return ErrorType.NOT_BOOTSTRAPPED;
    case "already_bootstrapped":
      return ErrorType.ALREADY_BOOTSTRAPPED;
    case "store_tombstone":
      return ErrorType.STORE_TOMBSTONE;
    case "incompatible_version":
      return ErrorType.INCOMPATIBLE_VERSION;
    case "region_not_found":
      return ErrorType.REGION_NOT_FOUND;
    case "entry_not_found":
      return ErrorType.ENTRY_NOT_FOUND;
    case "invalid_value":
      return ErrorType.INVALID_VALUE;
    case "regions_not_contain_all_key_range":
      return ErrorType.REGIONS_NOT_CONTAIN_ALL_KEY_RANGE;
    default:
      return unreachable(reason);
  }
}
