/**
 * Repeats a few steps of each kind on a copy of the server, where something rare has happened. The
 * engine must not throw. The input has one field changed, is repeated, or comes just after the
 * store's replicas were deposed or removed. A store that is not ready must refuse a call. Each
 * step leaves consistent accounts.
 */
import { assert } from "../../../engine/base/assert.ts";
import { plusIndex } from "../../../engine/base/ids.ts";
import { coprocessorOf } from "../../../engine/coprocessor/job.ts";
import type { GetRequest } from "../../../engine/protocol/gen/kvrpcpb.ts";
import * as placement from "../../../engine/placement/index.ts";
import { epochOf } from "../../../engine/region/descriptor.ts";
import * as store from "../../../engine/store/index.ts";
import { seededLater } from "../../base/decisions/decisions.ts";
import { pick, shuffled } from "../../base/random.ts";
import { readClock } from "../../clock/clock.ts";
import { PLACEMENT_STEPPED, STORE_STEPPED } from "../../kernel/events.ts";
import { SIMULATED_PORTS } from "../../kernel/machines/eval-ports.ts";
import { on } from "../../kernel/run-state.ts";
import type { Machine, World } from "../../kernel/world.ts";
import { type Problem, replicaIn } from "../published-step.ts";
import { accountingProblem } from "../resources/accounting.ts";
import { type CheckName, checkName, passed, violated } from "../verdict.ts";
import { tryStart } from "./commit-times.ts";
import { kindOfPeer, tryRaftInputs } from "./raft.ts";
import * as refusals from "./refusals.ts";
import { variantsOf } from "./values.ts";

const CHECK = checkName("variants of steps");
const PORTS = { coprocessor: coprocessorOf(SIMULATED_PORTS) };
/** For one request: so many with an absent message, and with another value. */
const VARIANTS = 6;
/** Bounds the work for a copy. */
const MOST_REPLICAS = 12;
const MAX_U32 = 2 ** 32 - 1;
/** Indexes of entries are not on the wire, and PD's logical time is trusted. */
const FIELD = /^.(call.request|answer.reply.response|message)\.(?!.*(logical|entries(.*index)?)$)/;
const NO_ANSWER = { ok: false, reason: "unavailable" } as const;

/** Values that a field of this type can have on the wire. */
function otherValues(field: unknown, key: string | number): readonly unknown[] {
  if (key === "case" || key === "type") return [];
  if (Array.isArray(field))
    return field.length === 0 ? [] : [[], [...(field as unknown[]), field[0]]];
  if (field instanceof Uint8Array)
    return field.length === 0 ? [] : [field.subarray(0, 0), field.subarray(1)];
  if (typeof field === "boolean") return [!field];
  if (typeof field === "number") return field === 0 ? [MAX_U32 >>> 1] : [0, MAX_U32 >>> 1];
  if (typeof field === "bigint") return field === 0n ? [] : [0n, 2n ** 63n - 1n];
  if (typeof field === "string") return field === "" ? [] : ["", "~"];
  return [];
}

/** Any message within a request can be absent, except the value of a `oneof`. */
function absence(field: unknown, key: string | number): readonly unknown[] {
  const isMessage = typeof field === "object" && Object.getPrototypeOf(field) === Object.prototype;
  return isMessage && typeof key === "string" && key !== "value" ? [undefined] : [];
}

/** The decoder numbers the entries of an append from its previous index. */
export function asDecoded(input: store.StoreInput): store.StoreInput {
  if (input.type !== "received" || input.message.type !== "raft") return input;
  const { message } = input.message;
  if (message.type !== "append_request") return input;
  const entries = message.entries.map((entry, i) => ({
    ...entry,
    index: plusIndex(message.previousIndex, 1 + i),
  }));
  return { ...input, message: { ...input.message, message: { ...message, entries } } };
}

/** For each replica with other peers: a message of a later term, or the news of its removal. */
function upsets(state: store.StoreState, removes: boolean): store.StoreInput[] {
  return [...store.replicas(state)].slice(0, MOST_REPLICAS).flatMap((replica) => {
    const heartbeat = { term: replica.raft.term + 1, commit: 0, sentAt: 0, round: 0 };
    const fields = removes
      ? { type: "peer_removed", confVer: epochOf(replica.region).confVer + 1 }
      : { type: "raft", message: { type: "heartbeat_request", ...heartbeat } };
    return refusals.messageTo(replica, fields) ?? [];
  });
}

const isDataCall = (input: store.StoreInput): boolean =>
  (input.type === "request" || (input.type === "stream" && input.event === "opened")) &&
  !/Health|Broadcast|LockWaitInfo|SafeTS|CheckLeader|RawCoprocessor/.test(input.call.method);

function isRefusal(effect: store.StoreEffect): boolean {
  if (effect.type !== "reply") return "code" in effect && effect.code !== 0;
  const { regionError, error } = effect.reply.response as { regionError?: object; error?: unknown };
  return Boolean(regionError ?? error);
}

function kindOf(input: store.StoreInput): string {
  if ("call" in input) return input.call.method;
  if (input.type === "placement_answer" && input.answer.ok) return input.answer.reply.method;
  if (input.type !== "received") return input.type;
  if (input.message.type === "snapshot_chunk")
    return input.message.last ? "last piece" : `piece ${Math.min(input.message.sequence, 2)}`;
  return (input.message.type === "raft" ? input.message.message : input.message).type;
}

/** The region of a message or of the response to a region heartbeat, or 0. */
function regionOf(input: store.StoreInput): number {
  if (input.type === "received") return "region" in input.message ? input.message.region : 0;
  const reply = input.type === "placement_answer" && input.answer.ok && input.answer.reply;
  return reply && reply.method === "RegionHeartbeat" ? reply.response.regionId : 0;
}

export function watchStepVariants(world: World): void {
  const random = seededLater(world.decisions, "variants");
  const counts = new Map<string, number>();
  /** The first input of a kind, and about three of the next thousand. */
  const isDue = (kind: string): boolean => {
    const count = (counts.get(kind) ?? 0) + 1;
    counts.set(kind, count);
    return count === 1 || random() * count < 0.5;
  };
  const judge = (
    machine: Machine,
    what: string,
    run: () => Problem,
    check: CheckName = CHECK,
  ): void => {
    try {
      const problem = run();
      if (problem === undefined) return passed(world, check);
      violated(world, check, `after ${what}, ${machine.name} would ${problem}`, {
        nodes: [machine.name],
      });
    } catch (error) {
      const { message, stack } = error as Error;
      const text = `${machine.name} would throw after ${what}: ${message}`;
      violated(world, check, text, { nodes: [machine.name] }, stack);
    }
  };
  const attempt = (machine: Machine, what: string, run: () => unknown): void =>
    judge(machine, what, () => void run());
  let lastGet: GetRequest | undefined;
  const changeFields = <T extends object>(machine: Machine, input: T, run: (one: T) => unknown) => {
    for (const values of "message" in input ? [otherValues] : [absence, otherValues]) {
      const all = variantsOf(input, values).filter(([path]) => FIELD.test(path));
      for (const [path, other] of shuffled(random, all).slice(0, "call" in input ? VARIANTS : 2))
        attempt(machine, `${kindOf(input as never)} with another ${path}`, () => run(other as T));
    }
  };
  on(world, PLACEMENT_STEPPED, (_, { machine, before, inputs }) => {
    for (const input of inputs) {
      if (!("call" in input) || !isDue(`PD ${input.call.method}`)) continue;
      const now = readClock(machine.clock, world.timeUs);
      changeFields(machine, input, (changed) => placement.step(before, now, [changed]));
    }
  });
  const peerKinds = new Set<string>();
  on(world, STORE_STEPPED, (_, { machine, changes }) => {
    for (const [, { raft }] of changes) {
      const kind = kindOfPeer(raft);
      if (peerKinds.has(kind)) continue;
      peerKinds.add(kind);
      const { monotonicMs } = readClock(machine.clock, world.timeUs);
      tryRaftInputs(raft, monotonicMs, (what, run) => judge(machine, what, run, "Raft progress"));
    }
  });
  on(world, STORE_STEPPED, (_, { machine, before, inputs }) => {
    const [input] = inputs;
    // A suspended coprocessor job is mutable.
    if (input === undefined || before.readPool.tasks.some(({ running }) => running)) return;
    const kind = kindOf(input);
    if (input.type === "request" && input.call.method === "KvGet") lastGet = input.call.request;
    if (input.type === "read_done" || !isDue(kind)) return;
    const now = readClock(machine.clock, world.timeUs);
    const copy = refusals.copyOf(before);
    const step = (state: store.StoreState, some: readonly store.StoreInput[]): store.StoreStep => {
      const result = store.step(state, now, machine.watched, some, PORTS);
      const problem = accountingProblem(result.state);
      assert(problem === undefined, `its accounts are wrong: it ${problem}`);
      return result;
    };
    const run = (...steps: store.StoreInput[][]) => steps.reduce((a, b) => step(a, b).state, copy);
    changeFields(machine, input, (changed) => run([asDecoded(changed)]));
    if (input.type === "received") attempt(machine, `${kind} twice`, () => run([input, input]));
    if ("answer" in input)
      attempt(machine, `a failure of ${kind}`, () => run([{ ...input, answer: NO_ANSWER }]));
    if (isDataCall(input) && !before.config.region.raw.ttlEnabled)
      attempt(machine, `${kind} to a store that starts or has a failed disk`, () => {
        const unready = { ...copy, disk: { ...copy.disk, ...pick(random, refusals.UNREADY) } };
        assert(step(unready, [input]).effects.some(isRefusal), "the call is refused at once");
      });
    for (const removes of [false, true]) {
      const what = `${kind} to replicas that were just ${removes ? "removed" : "deposed"}`;
      const upset = upsets(before, removes);
      const steps = "call" in input ? [[input, ...upset]] : [upset, [input]];
      attempt(machine, what, () => run(...steps, [{ type: "tick" }]));
    }
    const trial = { copy, step, now, tables: machine.watched, judge: judge.bind(null, machine) };
    if (kind === "tick") tryStart(trial, random);
    if (lastGet !== undefined) refusals.tryLocalReads(trial, lastGet);
    const replica = replicaIn(copy, regionOf(input));
    if (replica === undefined) return;
    if (input.type !== "received") refusals.tryWrongOperators(trial, input, replica);
    else if (input.message.type === "raft") refusals.tryWrongMessages(trial, replica);
    else refusals.tryWrongPieces(trial, input, replica);
  });
}
