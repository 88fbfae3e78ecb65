/** Raw requests, whose history must be linearizable. A fenced write takes effect only once. */
import { EMPTY_BYTES, EMPTY_KEY, Key } from "../../../engine/base/bytes.ts";
import * as kv from "../../../engine/protocol/gen/kvrpcpb.ts";
import { type WriteAttempt, WriteFence } from "../../../engine/protocol/gen/errorpb.messages.ts";
import type { TikvCall } from "../../../engine/protocol/services.ts";
import { pick } from "../../base/random.ts";
import { rawModel } from "../../checkers/protocol/raw-model.ts";
import { linearize } from "../../checkers/protocol/search.ts";
import type { StoreAttempt } from "../../checkers/protocol/store-attempt.ts";
import { passed, skipped, violated } from "../../checkers/verdict.ts";
import { clientState } from "../../cluster/client-state.ts";
import { perRun } from "../../kernel/run-state.ts";
import type { World } from "../../kernel/world.ts";
import { showHistory } from "../../workloads/protocol/round.ts";
import type { Fields } from "../../workloads/protocol/store-round.ts";
import type { Node } from "../raft/stores.ts";
import type { Client, ResponseOf, Script } from "./clients.ts";

type Method = "RawGet" | "RawPut" | "RawDelete" | "RawCompareAndSwap";

const histories = perRun(() => new Map<Key, StoreAttempt[]>());
const keyOf = ({ range }: Client): Key => Key(`${range.key}7`);
const position = (client: Client): number => (clientState(client.cluster.world).nextOrder += 1);

function record(client: Client, call: TikvCall): StoreAttempt {
  const unused = {
    bounds: { start: EMPTY_KEY, end: EMPTY_KEY },
    maxTs: undefined,
    sentMs: 0,
    answeredMs: 0,
  };
  const attempt = {
    ...unused,
    call,
    start: position(client),
    end: Infinity,
    response: undefined,
    isRejected: false,
  };
  histories(client.cluster.world)
    .getOrInsertComputed(keyOf(client), () => [])
    .push(attempt);
  return attempt;
}

function* recorded<M extends Method>(
  client: Client,
  node: Node,
  method: M,
  fields: Fields<M>,
): Script<ResponseOf<M> | undefined> {
  const call = client.callOf(node, method, { ...fields, key: keyOf(client) });
  const attempt = record(client, call);
  const response = yield* client.attempt<M>(node, call);
  if (response !== undefined)
    Object.assign(attempt, {
      response,
      end: position(client),
      isRejected: response.regionError !== undefined,
    });
  return response;
}

export function* rawReadOn(client: Client, node: Node): Script {
  const role = client.range.replicaOn(node)?.raft.role;
  if (role !== undefined)
    yield* recorded(client, node, "RawGet", { context: { replicaRead: role !== "leader" } });
}

/** A swap expects the value that was last sent, so some succeed and some fail. */
export function* rawWrite(client: Client): Script {
  const node = yield* client.leader();
  const last = histories(client.cluster.world)
    .get(keyOf(client))
    ?.findLast(({ call }) => call.method !== "RawGet");
  const { value: previousValue = EMPTY_BYTES } = (last?.call.request ??
    {}) as Partial<kv.RawPutRequest>;
  const method = pick(client.random, [
    "RawPut",
    "RawPut",
    "RawDelete",
    "RawCompareAndSwap",
    "RawCompareAndSwap",
  ] as const);
  const fields = {
    key: keyOf(client),
    value: client.value(),
    previousValue,
    previousNotExist: previousValue.length === 0,
  };
  yield* recorded(client, node, method, fields);
}

/**
 * Sends attempts of one put until one is acknowledged. Returns false if it must not be repeated.
 */
function* fencedPut(
  client: Client,
  fields: Fields<"RawPut">,
  lost: WriteAttempt[],
): Script<boolean> {
  const slot = lost[0]?.slot ?? 1 + (client.random.int32() >>> 1);
  let known = WriteFence.make({ writer: slot });
  for (;;) {
    const timeUs = known.timeUs && Math.max(known.timeUs, (lost.at(-1)?.timeUs ?? 0) + 1);
    const attempt = { slot, timeUs };
    const fence = { ...known, generation: lost.length, attempt, lost: lost.slice(0, 1) };
    const node = yield* client.leader();
    const response = yield* client.attempt<"RawPut">(
      node,
      client.callOf(node, "RawPut", { ...fields, context: { fence } }),
    );
    const error = response?.regionError;
    const needed = error?.staleCommand?.fence;
    // Without a time, the feature level is too low for the region to record the write.
    if (needed?.isForgotten === true || (error === undefined && timeUs === 0)) return false;
    if (error === undefined) lost.push(attempt);
    if (error === undefined && response !== undefined) return true;
    if (needed === undefined || known.term !== 0) yield* client.sleep();
    known = needed ?? known;
  }
}

/** Repeats an acknowledged put as if its reply were lost, after another write to its key. */
export function* repeatedWrite(client: Client): Script {
  const [fields, lost] = [{ key: keyOf(client), value: client.value() }, []];
  const attempt = record(client, client.callOf(yield* client.leader(), "RawPut", fields));
  if (!(yield* fencedPut(client, fields, lost))) return;
  Object.assign(attempt, { response: kv.RawPutResponse.make(), end: position(client) });
  yield* rawWrite(client);
  while (client.cluster.holds.length + client.cluster.pd.operators.length > 0)
    yield* client.sleep();
  yield* fencedPut(client, fields, lost);
  yield* rawReadOn(client, yield* client.leader());
}

/** Takes a slot in the region's record of applied writes. No history has its key. */
export function* fillRecord(client: Client): Script {
  yield* fencedPut(client, { key: Key(`${client.range.key}8`), value: client.value() }, []);
}

/** Fills the memtable, so that a flush truncates the log. */
export function* fillMemtable(client: Client): Script {
  yield* client.send("RawPut", {
    key: Key(`${client.range.key}9`),
    value: new Uint8Array(client.cluster.world.knobs.memtableBytes),
  });
}

export function checkRawHistories(world: World): void {
  for (const [key, attempts] of histories(world)) {
    const executed = attempts.filter(({ isRejected }) => !isRejected);
    const result = linearize(rawModel([key], false), executed);
    if (result.type === "legal") passed(world, "linearizability");
    else if (result.type === "undecided")
      skipped(world, "linearizability", "the search is too long");
    else violated(world, "linearizability", result.problem, {}, showHistory(executed));
  }
}
