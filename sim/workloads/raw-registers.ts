/**
 * Clients of the library that make all raw writes on the same few keys, and lose some answers. Each
 * call, with all its attempts, must be one linearizable operation on each of its keys.
 */
import { type Key, keyFromBytes } from "../../engine/base/bytes.ts";
import type { Answer, Ports } from "../../client/core/ports.ts";
import { RawClient, type RawOptions } from "../../client/core/raw/raw-client.ts";
import type { Context } from "../../engine/protocol/gen/kvrpcpb.ts";
import { below, pick } from "../base/random.ts";
import { emptyHistory, explain, freshValue, invoke, type Record } from "../checkers/history.ts";
import { checkKey } from "../checkers/linearizability.ts";
import { atEnd, checkName, passed, skipped, violated } from "../checkers/verdict.ts";
import { perRun } from "../kernel/run-state.ts";
import type { Client, World } from "../kernel/world.ts";
import { asyncClient } from "./async-client.ts";
import { attempt, expect, rawClusterOf, splitAt, withTikv } from "./calls.ts";
import type { ClientContext, Counts, WorkloadDefinition } from "./definition.ts";
import { LOST } from "./delayed-writes.ts";
import { failureOf } from "./library.ts";
import { whileCrowded } from "./shared-writes.ts";
import { seededDraws } from "../base/decisions/decisions.ts";
import type { TikvReply } from "../../engine/protocol/services.ts";

const CHECK = checkName("linearizable raw calls");
const UNSENT = checkName("unsent requests");
const KINDS = [
  "put",
  "delete",
  "batchPut",
  "batchDelete",
  "deleteRange",
  "compareAndSwap",
  "batchGet",
  "batchGet",
  "batchGet",
] as const;
/** The clients then take new keys, which bounds the checker's search. */
const CALLS_PER_RANGE = 80;
const TIMEOUTS_MS = [3, 100, 20_000, 20_000, 20_000, 20_000];
const THINK_US = 40_000;

interface Params extends Counts<"rawRegisters"> {
  /** The calls to choose from; by default all. */
  readonly rawRegisterCalls?: readonly (typeof KINDS)[number][];
}

export const RAW_REGISTERS: WorkloadDefinition<Params> = {
  count: ({ rawRegisters = 0 }) => rawRegisters,
  client: registerClient,
  features: {
    "repeated raw writes": { enable: { rawRegisters: 2 }, happened: CHECK },
  },
};

const sharedOf = perRun((world) => {
  const shared = { history: emptyHistory(), position: 0, unrecorded: new Set<Key>() };
  atEnd(world, () => {
    for (const [key, records] of shared.history.keys) {
      const verdict = shared.unrecorded.has(key) ? undefined : checkKey(records);
      if (verdict === undefined) skipped(world, CHECK, "a leader had an older feature level");
      else if (verdict.type === "undecided") skipped(world, CHECK, "the search was given up");
      else if (verdict.type === "linearizable") passed(world, CHECK);
      else violated(world, CHECK, explain(key, verdict.core), { nodes: [] });
    }
  });
  return shared;
});

function registerClient(context: ClientContext<Params>): Client {
  const { world, node, name } = context;
  const kinds = context.workload.rawRegisterCalls ?? KINDS;
  const { history, unrecorded } = sharedOf(world);
  return asyncClient(world, node, name, (ports, operate) => {
    const splitter = rawClusterOf(world, ports);
    let keys: readonly Key[] = [];
    /** For each of the next answers that is lost, what happens before the client notices. */
    let losses: (() => Promise<unknown>)[] = [];
    /** The answers to the attempts of the current compare-and-swap. */
    let swaps: Answer<TikvReply>[] = [];
    const losing: Ports = withTikv(ports, async (address, call, options) => {
      const fence = (call.request as { readonly context?: Context }).context?.fence;
      if (fence?.attempt?.timeUs === 0 && fence.term > 0)
        for (const key of keys) unrecorded.add(key);
      const answer = await ports.transport.tikv(address, call, options);
      const meanwhile = fence?.attempt && losses.pop();
      if (call.method === "RawCompareAndSwap") swaps.push(answer);
      if (meanwhile === undefined) return answer;
      await meanwhile();
      return LOST;
    });
    const cluster = rawClusterOf(world, losing);
    const client = new RawClient(cluster);
    const sharing = seededDraws(world.decisions, `client/${name}/shared requests`);
    /** A call for each key, with its own deadline. The calls share their requests. */
    const writeEach = (kind: "put" | "delete", value: number): Promise<unknown> =>
      Promise.all(
        keys.map((key) => {
          const options = { timeoutMs: pick(sharing, TIMEOUTS_MS) };
          const call = recordCall(world, name, { kind, keys: [key], value }, client, options);
          return attempt(context, `raw register: shared ${kind}`, call, "unknown");
        }),
      );
    return operate(THINK_US, async (random) => {
      const [kind, value] = [pick(random, kinds), freshValue(history)];
      const range = Math.floor(value / CALLS_PER_RANGE);
      const all = ["a", "b", "c"].map((last) => `q/shared/${range}/${last}` as Key);
      keys = /batch|Range/.test(kind) ? all.slice(below(random, 2)) : [pick(random, all)];
      losses = Array.from({ length: pick(random, [0, 0, 0, 1, 1, 2]) }, () => {
        const [splits, key, ms] = [below(random, 8) === 0, pick(random, all), below(random, 400)];
        return () =>
          splits ? failureOf(splitAt(splitter, key, true)) : ports.clock.sleep(ms, undefined);
      });
      if ((kind === "batchPut" || kind === "batchDelete") && below(sharing, 2) === 0) {
        const each = kind === "batchPut" ? "put" : "delete";
        await failureOf(whileCrowded(cluster, keys[0]!, () => writeEach(each, value)));
        return;
      }
      swaps = [];
      const call = recordCall(world, name, { kind, keys, value }, client);
      await attempt(context, `raw register: ${kind}`, call, "unknown");
      if (!swaps.some(isUnsent)) return;
      const isKnown = (await failureOf(call))?.reason !== "undetermined";
      const problem = "reports a compare-and-swap as undetermined that it could not send";
      expect(context, UNSENT, isKnown || !isUnsent(swaps.at(-1)!), problem);
    });
  });
}

const isUnsent = (answer: Answer<unknown>): boolean => !answer.ok && answer.isUnsent === true;

/** The records of a call that fails stay open. */
async function recordCall(
  world: World,
  name: string,
  { kind, keys, value }: { kind: (typeof KINDS)[number]; keys: readonly Key[]; value: number },
  client: RawClient,
  options?: RawOptions,
): Promise<void> {
  const shared = sharedOf(world);
  const type: Record["type"] =
    kind === "batchGet" ? "read" : kind === "compareAndSwap" ? "swap" : "write";
  const begun = { client: name, type, start: ++shared.position, startUs: world.timeUs };
  const written = /delete/i.test(kind) ? 0 : value;
  const records = keys.map((key) => invoke(shared.history, key, { ...begun, value: written }));
  const [first, text] = [keys[0]!, String(value)];
  if (kind === "put") await client.put(first, text, options);
  else if (kind === "delete") await client.delete(first, options);
  else if (kind === "batchPut") await client.batchPut(keys.map((key) => [key, text] as const));
  else if (kind === "batchDelete") await client.batchDelete(keys);
  else if (kind === "deleteRange") await client.deleteRange(first, `${keys.at(-1)!}0`);
  else if (kind === "compareAndSwap") {
    const { swapped, previous } = await client.compareAndSwap(first, undefined, text);
    Object.assign(records[0]!, { swapped, seen: numberOf(previous) });
  } else {
    for (const pair of await client.batchGet(keys))
      records[keys.indexOf(keyFromBytes(pair.key))]!.seen = numberOf(pair.value);
  }
  for (const record of records) [record.end, record.endUs] = [++shared.position, world.timeUs];
}

const numberOf = (bytes: Uint8Array | undefined): number =>
  bytes === undefined ? 0 : Number(keyFromBytes(bytes));
