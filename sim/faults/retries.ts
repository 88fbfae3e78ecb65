/**
 * Aborts an operation of several steps and repeats it, while one replica is still at the first
 * attempt. Timed faults rarely do all three within the few milliseconds that an attempt takes.
 *
 * Each operation is a generator that yields the condition it waits for. The fault ends with its
 * duration, wherever the generator is.
 */
import type { Key } from "../../engine/base/bytes.ts";
import { epochOf } from "../../engine/region/descriptor.ts";
import type { Replica } from "../../engine/region/replica.ts";
import { replicaIn } from "../checkers/published-step.ts";
import { nodesOf } from "../cluster/targets.ts";
import type { StoreMachine, World } from "../kernel/world.ts";
import { addHold, cut, mend } from "../network/network.ts";
import { below, pick, type Random } from "../base/random.ts";
import { narrateNow } from "../base/trace/trace.ts";
import { later } from "../cluster/later.ts";
import { bothWays } from "../network/topology.ts";
import { drawMerge, orderMerge } from "./merges.ts";
import { ledBy, splitIfLeader, storedKey } from "../cluster/splits.ts";
import { replicasOf } from "../cluster/replicas.ts";
import { type TimedFault, lasting } from "./definition.ts";
import { orderLeader } from "../cluster/admin.ts";
import { clientState } from "../cluster/client-state.ts";
import { rearrange, transfer } from "../workloads/operators.ts";
import { on } from "../kernel/run-state.ts";
import { STORE_STEPPED } from "../kernel/events.ts";

export type RetriedOperation =
  "merge" | "split" | "membership change" | "snapshot" | "flashback" | "ingestion";

export interface Retry {
  readonly type: "retry";
  readonly operation: RetriedOperation;
  /** The source of a merge, or the region whose peers change. Otherwise 0. */
  readonly region: number;
  /** The target region of a merge. Otherwise it is 0. */
  readonly target: number;
  readonly splitKey: string;
  /** The stores that a change of peers leads to. */
  readonly voters: readonly string[];
}

/** Mutable: one for each fault event. */
interface Run {
  readonly world: World;
  readonly retry: Retry;
  /** Undoes the holds and cuts that are in force. */
  readonly undos: Set<() => void>;
}

type Steps = Generator<() => boolean, void, void>;

/** Orders are repeated this often, since PD and the leader may not be ready for them. */
const REPEAT_US = 100_000;

interface RetrySpec {
  readonly type: "retry";
  readonly operation: RetriedOperation;
}

export const RETRY: TimedFault<RetrySpec, Retry> = {
  types: ["retry"],
  events: {
    retry: {
      operation: "text",
      region: "number",
      target: "number",
      splitKey: "text",
      voters: "list",
    },
  },
  draw(world, random, { operation }) {
    const none = { region: 0, target: 0, splitKey: "", voters: [] };
    const retry: Retry = { type: "retry", operation, ...none };
    if (operation === "merge") {
      const merge = drawMerge(world, random);
      return merge && { ...retry, region: merge.source, target: merge.target };
    }
    if (operation === "split") {
      const splitKey = clientState(world).splitKeys?.draw(random);
      return splitKey === undefined ? undefined : { ...retry, splitKey };
    }
    if (operation === "flashback" || operation === "ingestion") return retry;
    const drawn = drawMove(world, random);
    // Snapshots also come without a move.
    return drawn !== undefined || operation === "snapshot" ? { ...retry, ...drawn } : undefined;
  },
  inject(world, retry) {
    const run: Run = { world, retry, undos: new Set() };
    const steps = OPERATIONS[retry.operation](run);
    let awaited: (() => boolean) | undefined;
    const advance = (): void => void (awaited = steps.next().value ?? undefined);
    const watch = (): void => {
      if (world.phase !== "safety") unsubscribe();
      else if (awaited?.() === true) {
        awaited = undefined;
        later(world, 0, "retry", advance);
      }
    };
    const unsubscribe = on(world, STORE_STEPPED, watch);
    advance();
    return {
      end() {
        steps.return();
        unsubscribe();
        for (const undo of run.undos) undo();
      },
    };
  },
  describe: (event, lastsUs) =>
    `the next ${event.operation} is aborted and repeated, with a replica held back ${lasting(lastsUs)}`,
  needsTiming: true,
};

/** Replaces one voter, which takes a snapshot and a joint configuration. */
export function drawMove(
  world: World,
  random: Random,
): Pick<Retry, "region" | "voters"> | undefined {
  const replicas = replicasOf(pick(random, world.stores));
  if (replicas.length === 0) return undefined;
  const { region } = pick(random, replicas);
  const hasPeer = ({ id }: StoreMachine): boolean =>
    region.peers.some(({ storeId }) => storeId === id);
  const [used, free] = [world.stores.filter(hasPeer), world.stores.filter((one) => !hasPeer(one))];
  if (used.length < 3 || free.length === 0) return undefined;
  const stores = used.with(below(random, used.length), pick(random, free));
  return { region: region.id, voters: stores.map(({ name }) => name) };
}

/**
 * A follower is ready for the first attempt, and the leader hears that only during the second. Any
 * merge will do, also one that PD has begun by itself.
 */
function* retryMerge(run: Run): Steps {
  const { world } = run;
  let { region, target } = run.retry;
  const start = (): unknown => orderMerge(world, { type: "merge_region", source: region, target });
  const release = hold(run, "merge_ready", undefined, undefined);
  const readySource = (store: StoreMachine): Replica | undefined =>
    replicasOf(store).find(({ merge, raft }) => {
      if (merge?.phase !== "prepared" || raft.role === "leader") return false;
      const other = replicaOn(store, merge.other.id);
      return other?.merge?.phase === "reserved" && other.raft.role !== "leader";
    });
  const lagging = yield* untilStore(world, (store) => readySource(store) !== undefined, start);
  const source = readySource(lagging);
  if (source?.merge === undefined) return;
  [region, target] = [source.region.id, source.merge.other.id];
  const first = versionOf(source);
  hold(run, "append_request", undefined, lagging);
  yield* untilStore(world, (store) => versionOf(replicaOn(store, region)) > first);
  release();
  const isRetried = (replica: Replica | undefined): boolean =>
    versionOf(replica) > first && replica?.merge !== undefined;
  yield* untilStore(world, (store) => isRetried(replicaOn(store, region)), start);
  report(run, lagging);
}

/** The leader keeps a split in its log, while its successor splits at the same key. */
function* retrySplit(run: Run): Steps {
  const { world, retry } = run;
  const key = retry.splitKey as Key;
  const led = (store: StoreMachine): Replica | undefined => ledBy(store, storedKey(world, key));

  const old = yield* untilStore(world, (store) => led(store) !== undefined);
  isolate(run, old);
  splitIfLeader(world, old, key);
  const next = yield* untilStore(world, (store) => store !== old && led(store) !== undefined);
  splitIfLeader(world, next, key);
  report(run, old);
}

/** A follower stays in a joint configuration, while the change is taken back and made again. */
function* retryMembershipChange(run: Run): Steps {
  const { world, retry } = run;
  const { region } = retry;
  const configurationOn = (store: StoreMachine, isLeader: boolean): number | undefined => {
    const raft = replicaOn(store, region)?.raft;
    if (raft === undefined || (raft.role === "leader") !== isLeader) return undefined;
    return raft.history.at(-1)!.configuration.outgoing.length;
  };
  const voters = world.stores.filter((store) => replicaOn(store, region)).map(({ name }) => name);
  const change = (): void => move(world, region, retry.voters);
  const lagging = yield* untilStore(world, (store) => !!configurationOn(store, false), change);
  hold(run, "append_request", undefined, lagging);
  for (const next of [voters, retry.voters]) {
    yield* untilStore(world, (store) => configurationOn(store, true) === 0);
    orderLeader(world, { type: "cancel_operator", region });
    const start = (): void => move(world, region, next);
    yield* untilStore(world, (store) => !!configurationOn(store, true), start);
    report(run, lagging);
  }
}

/** The receiver has a part of one leader's snapshot when the next leader sends another. */
function* retrySnapshot(run: Run): Steps {
  const { world, retry } = run;
  const receiving = (store: StoreMachine): Replica | undefined =>
    replicasOf(store).find(({ incoming }) => incoming?.complete === false);
  move(world, retry.region, retry.voters);
  const receiver = yield* untilStore(world, (store) => receiving(store) !== undefined);
  const { region, incoming } = receiving(receiver) ?? {};
  const sender = world.stores.find(
    (store) => region && replicaOn(store, region.id)?.peer.id === incoming?.from,
  );
  if (region === undefined || sender === undefined) return;
  hold(run, "snapshot_chunk", sender, receiver);
  const next = world.stores.find(
    (store) => store !== sender && store !== receiver && replicaOn(store, region.id),
  );
  if (next === undefined) return;
  // PD's operator waits for the snapshot, and would not give way to a transfer.
  orderLeader(world, { type: "cancel_operator", region: region.id });
  transfer(world, { type: "transfer_region", region: region.id, store: next.name });
  yield () => (replicaOn(receiver, region.id)?.incoming?.attempt ?? 0) > incoming!.attempt;
  report(run, receiver);
}

/** Isolates a leader in the midst of a client's operation. The client repeats it at the next. */
const retryByClient = (regionOf: (store: StoreMachine) => number | undefined) =>
  function* (run: Run): Steps {
    const { world } = run;
    const old = yield* untilStore(world, (store) => regionOf(store) !== undefined);
    const region = regionOf(old);
    if (region === undefined) return;
    isolate(run, old);
    yield* untilStore(world, (store) => store !== old && regionOf(store) === region);
    report(run, old);
  };

const OPERATIONS: Readonly<Record<RetriedOperation, (run: Run) => Steps>> = {
  merge: retryMerge,
  split: retrySplit,
  "membership change": retryMembershipChange,
  snapshot: retrySnapshot,
  flashback: retryByClient(
    (store) =>
      replicasOf(store).find(({ region, raft }) => region.isInFlashback && raft.role === "leader")
        ?.region.id,
  ),
  ingestion: retryByClient(
    ({ state }) => state?.imports.jobs.find((job) => job.type === "ingest")?.context.regionId,
  ),
};

/** Waits for a store that passes `test`, and meanwhile calls `repeat` again and again. */
function* untilStore(
  world: World,
  test: (store: StoreMachine) => boolean,
  repeat?: () => unknown,
): Generator<() => boolean, StoreMachine, void> {
  let found = world.stores.find(test);
  for (;;) {
    if (found !== undefined) return found;
    repeat?.();
    const repeatUs = repeat === undefined ? Infinity : world.timeUs + REPEAT_US;
    yield () => (found = world.stores.find(test)) !== undefined || world.timeUs >= repeatUs;
  }
}

function move(world: World, region: number, voters: readonly string[]): void {
  rearrange(world, { type: "rearrange_region", region, voters, learners: [] });
}

const replicaOn = ({ state }: StoreMachine, region: number): Replica | undefined =>
  state && replicaIn(state, region);

const versionOf = (replica: Replica | undefined): number =>
  replica?.region.regionEpoch === undefined ? 0 : epochOf(replica.region).version;

/** Each message is lost or comes seconds late. Returns the function that ends this. */
function hold(
  { world: { network }, undos }: Run,
  messageType: string,
  from: StoreMachine | undefined,
  to: StoreMachine | undefined,
): () => void {
  const undo = addHold(network, {
    messageType,
    from: from?.node,
    to: to?.node,
    millionths: 1_000_000,
    delay: { type: "uniform", lowUs: 4_000_000, highUs: 8_000_000 },
    maxCopies: 1,
    repeatsCalls: false,
  });
  undos.add(undo);
  return undo;
}

/** From the other stores. PD and the clients still reach it. */
function isolate({ world, undos }: Run, store: StoreMachine): void {
  const others = nodesOf(world, "stores").filter((node) => node !== store.node);
  const links = bothWays([store.node], others);
  cut(world.network, links);
  undos.add(() => mend(world.network, links));
}

function report({ world, retry }: Run, { name }: StoreMachine): void {
  const text = `the ${retry.operation} is repeated while ${name} is at the first attempt`;
  narrateNow(world, "fault", text);
}
