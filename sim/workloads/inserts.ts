/**
 * Clients that put keys nobody touches again. Every acknowledged one must be there at the end, with
 * its value: the plainest form of durability, and the one that large histories can afford.
 */
import type { Key } from "../../engine/base/bytes.ts";
import type { Client, Outcome, World } from "../kernel/world.ts";
import type { Session } from "./session.ts";
import { firstGuess, type Operation } from "./operations.ts";
import { countOutcome, freshValue, historyOf } from "../checkers/history.ts";
import * as requests from "./requests.ts";
import { type Pacing, pacingOf } from "./pacing.ts";
import { begin, onAnswer, onPause, sessionOf } from "./session.ts";
import type { ClientContext, Counts, WorkloadDefinition } from "./definition.ts";
import { type PerRun, perRun } from "../kernel/run-state.ts";

/** What all clients of one workload share. */
export interface Inserts {
  /** Acknowledged keys with their values. Mutable. */
  readonly acknowledged: Map<Key, number>;
  /** Values of puts whose outcome is unknown. Mutable. */
  readonly unknown: Map<Key, number>;
  /** Set after unsafe recovery: a paused client may only then read a failed store's reply. */
  mayBeLost?: (key: Key, beganUs: number) => boolean;
}

interface State {
  readonly world: World;
  readonly shared: Inserts;
  readonly session: Session;
  readonly client: Client;
  readonly pacing: Pacing;
}

export const insertsOf: PerRun<Inserts> = perRun(() => ({
  acknowledged: new Map(),
  unknown: new Map(),
}));

export const INSERTS: WorkloadDefinition<Counts<"inserts">> = {
  count: ({ inserts = 0 }) => inserts,
  client: insertClient,
};

function insertClient({ world, node, name, thinkUs }: ClientContext): Client {
  const pacing = pacingOf(
    world,
    () => client,
    thinkUs,
    (operation) => insert(state, operation),
  );
  const client: Client = {
    node,
    name,
    leader: firstGuess(world, name),
    start: pacing.rest,
    wake: (tag) => {
      if (!onPause(session, tag)) pacing.wake(tag);
    },
    answered: (tag: number, outcome: Outcome) => void onAnswer(session, tag, outcome),
  };
  const session = sessionOf(world, () => client);
  const state: State = { world, shared: insertsOf(world), session, client, pacing };
  return client;
}

function insert(state: State, { number, way }: Operation): void {
  const { world, shared, client } = state;
  const history = historyOf(world);
  const key = `s/${client.name}/${String(number + 1).padStart(6, "0")}` as Key;
  const value = freshValue(history);
  const beganUs = world.timeUs;
  begin(state.session, way, {
    key,
    writes: true,
    anyReplica: false,
    prepare: (_region, context) =>
      requests.single("put", key, context, value, 0, world.knobs.valueBytes),
    done(result) {
      countOutcome(world, client.name, "insert", result.type === "reply" ? "ok" : result.type);
      const isKept = result.type === "reply" && shared.mayBeLost?.(key, beganUs) !== true;
      if (isKept) shared.acknowledged.set(key, value);
      else if (result.type !== "refused") shared.unknown.set(key, value);
      state.pacing.rest();
    },
  });
}
