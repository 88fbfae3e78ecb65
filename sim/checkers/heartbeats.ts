/**
 * Whoever locks before it writes keeps its locks alive: as long as its client runs, a transaction
 * asks for them to be prolonged before they run out, until it is over or told that they are gone.
 * What the network makes of that is another matter, so it is the asking that is judged, when the
 * transaction goes on: it has counted on its locks until then. Taken from the calls and the log of
 * the client library.
 */
import type { PessimisticLockRequest } from "../../engine/protocol/gen/kvrpcpb.ts";
import type { TikvCall, TikvReply } from "../../engine/protocol/services.ts";
import type { Client, Outcome, World } from "../kernel/world.ts";
import { seconds } from "../base/trace/trace.ts";
import { passed, violated } from "./verdict.ts";
import { type PerRun, perRun } from "../kernel/run-state.ts";

/** Mutable: what is known of a transaction that has locked its primary. */
interface Heart {
  readonly client: string;
  /** For how long its locks were asked to live, in microseconds. */
  readonly ttlUs: number;
  /** When it last asked for more, or could not. */
  lastUs: number;
}

/** By start timestamp. Mutable: one for each run. */
export type HeartbeatChecker = Map<bigint, Heart>;

export const heartbeatChecker: PerRun<HeartbeatChecker> = perRun(() => new Map());

/** An attempt may take as long as the pause before it, and some more to be given up. */
const SLACK_US = 500_000;

/** `client` asks a store for something. */
export function noteAsked(world: World, client: string, call: TikvCall): void {
  const hearts = heartbeatChecker(world);
  if (call.method === "KvTxnHeartBeat") {
    const heart = hearts.get(call.request.startVersion);
    if (heart?.client === client) heart.lastUs = world.timeUs;
  } else if (
    call.method === "KvPrewrite" ||
    (call.method === "KvPessimisticLock" && !isWait(call.request))
  ) {
    checkHeart(world, client, call.request.startVersion);
  }
}

/** A read waits in a lock's queue by such a request, also after its transaction has rolled back. */
const isWait = ({ lockOnlyIfExists, lockTtl }: PessimisticLockRequest): boolean =>
  lockOnlyIfExists && lockTtl === 0;

function checkHeart(world: World, client: string, startTs: bigint): void {
  const heart = heartbeatChecker(world).get(startTs);
  if (heart?.client !== client) return;
  const { ttlUs, lastUs } = heart;
  if (world.timeUs - lastUs <= 2 * ttlUs + SLACK_US) return passed(world, "heartbeats");
  violated(
    world,
    "heartbeats",
    `${client} continues transaction ${startTs}, whose locks have a TTL of ` +
      `${seconds(ttlUs)}, and has sent no heartbeat since ${seconds(lastUs)}`,
    { nodes: [client] },
  );
}

/** `client` hears from a store. */
export function noteAnswered(world: World, client: string, call: TikvCall, heard: Outcome): void {
  if (heard.type !== "reply") return;
  const reply = heard.reply as TikvReply;
  if (call.method === "KvPessimisticLock" && reply.method === "KvPessimisticLock") {
    const { startVersion, isFirstLock, lockTtl } = call.request;
    const { errors, regionError } = reply.response;
    if (!isFirstLock || errors.length > 0 || regionError !== undefined) return;
    heartbeatChecker(world).set(startVersion, {
      client,
      ttlUs: lockTtl * 1000,
      lastUs: world.timeUs,
    });
  } else if (call.method === "KvTxnHeartBeat" && reply.method === "KvTxnHeartBeat") {
    if (reply.response.error !== undefined)
      heartbeatChecker(world).delete(call.request.startVersion);
  }
}

/** The reply to `call` has been noted, but is dropped before the library sees it. */
export function noteDropped(world: World, { method, request }: TikvCall): void {
  // The library then does not know that it has a primary lock.
  if (method === "KvPessimisticLock" && request.isFirstLock)
    heartbeatChecker(world).delete(request.startVersion);
}

/** The library says that `client` could not ask, for whichever of its transactions. */
export function noteFailedBeat(world: World, client: string): void {
  for (const heart of heartbeatChecker(world).values()) {
    if (heart.client === client) heart.lastUs = world.timeUs;
  }
}

/** `client` stands still until `untilUs`. */
export function exemptHeartbeats(world: World, client: Client, untilUs: number): void {
  for (const heart of heartbeatChecker(world).values()) {
    if (heart.client === client.name) heart.lastUs = Math.max(heart.lastUs, untilUs);
  }
}
