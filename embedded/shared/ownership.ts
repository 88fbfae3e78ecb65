/**
 * Decides the role of one `open` in a shared database: owner, guest or reader. It is a pure state
 * machine, which `shared-nodes.ts` drives. At most one of its effects awaits an input at any time,
 * so it holds at most one role, and releases that before it seeks another or ends.
 */
import { assert, unreachable } from "../../engine/base/assert.ts";

/**
 * An application stays the owner until it closes. A writing tool hands over to an application. A
 * reading tool never owns: without an owner it reads the files, and takes no lock.
 */
export type Participant = "application" | "writing_tool" | "reading_tool";

/** Why an attempt to join the owner, or to open the files, has given no role. */
export type Obstacle =
  /** The owner has left, the files have changed, or the attempt was aborted. */
  | { readonly type: "interrupted" }
  /** `detail` names the process that holds the lock. */
  | { readonly type: "in_use"; readonly detail: string; readonly isShared: boolean }
  | { readonly type: "denied"; readonly detail: string }
  | { readonly type: "failed"; readonly cause: string };

/** Why a role ends, other than by `close`. */
export type RoleEnd =
  /** A guest's owner has left, or a reader's files have changed. */
  | { readonly type: "lost" }
  | { readonly type: "application_joined" }
  | { readonly type: "failed"; readonly cause: string };

interface Look {
  readonly type: "looked";
  /** The socket of the last owner, which may have been killed. */
  readonly socket: string | undefined;
  /** Whether this process seems to have the permissions of an owner. */
  readonly mayOwn: boolean;
}

export type Input =
  | Look
  | { readonly type: "acquired" }
  | { readonly type: "resumed" }
  | { readonly type: "released" }
  /** The time for `open` is over. */
  | { readonly type: "timed_out" }
  | { readonly type: "close" }
  | Obstacle
  | RoleEnd;

export type Ending =
  | { readonly type: "closed" }
  | { readonly type: "timed_out" }
  | { readonly type: "failed"; readonly cause: string };

export type Effect =
  /** Checks that the directory still holds the same database: `looked` or `failed` follows. */
  | { readonly type: "look" }
  /** `acquired` or an `Obstacle` follows each of these three. */
  | { readonly type: "join"; readonly socket: string; readonly wantsHandover: boolean }
  | { readonly type: "own" }
  | { readonly type: "read" }
  /** Waits for a random time below `limitMs`: `resumed` follows. */
  | { readonly type: "pause"; readonly limitMs: number }
  /** Sends calls to the acquired role, and reports its `RoleEnd`. The first resolves `open`. */
  | { readonly type: "serve" }
  /** Makes calls wait, and stops the role: `released` follows. */
  | { readonly type: "release" }
  /** Shortens a join or a pause. An open of the files cannot be shortened. */
  | { readonly type: "abort" }
  /** Fails all calls from now on. */
  | { readonly type: "stop_calls"; readonly ending: Ending }
  /** The last effect. */
  | { readonly type: "end"; readonly ending: Ending };

export interface State {
  readonly participant: Participant;
  readonly phase: "looking" | "joining" | "opening" | "pausing" | "serving" | "releasing" | "ended";
  /** Whether `open` has resolved. */
  readonly hasServed: boolean;
  readonly ending: Ending | undefined;
  /** Pauses since the last role. */
  readonly pauses: number;
  /** Until then it only tries to join. */
  readonly opensFromMs: number;
  /** Why the socket of this round could not be used. It matters only if its owner lives. */
  readonly joinDenial: string | undefined;
  /** The last holder of the files that did not share them, and when it was first met. */
  readonly unshared: { readonly detail: string; readonly sinceMs: number } | undefined;
}

export interface Step {
  readonly state: State;
  readonly effects: readonly Effect[];
}

/** Candidates can refuse each other, so each pauses for a random time below a growing limit. */
const FIRST_PAUSE_MS = 10;
const MAX_PAUSE_MS = 250;
/** A killed owner loses its locks one by one, so it looks as if it did not share for a moment. */
const UNSHARED_WAIT_MS = 1000;
/** After an owner has left, a tool lets the applications take over first. */
const TOOL_WAIT_MS = 250;
/** After a handover, the application that has asked for it may be busy with its own start. */
const HANDOVER_WAIT_MS = 2000;
/**
 * A takeover without permission takes the locks from other candidates, so it is repeated rarely.
 */
const DENIED_WAIT_MS = 5000;

export function start(participant: Participant): Step {
  return look({
    participant,
    phase: "looking",
    hasServed: false,
    ending: undefined,
    pauses: 0,
    opensFromMs: -Infinity,
    joinDenial: undefined,
    unshared: undefined,
  });
}

export function step(state: State, input: Input, nowMs: number): Step {
  if (input.type === "close") return onClose(state);
  if (input.type === "timed_out") return onTimedOut(state);
  assert(state.phase !== "ended", "nothing is awaited after the end");
  switch (input.type) {
    case "looked":
      assert(state.phase === "looking", "a look was ordered");
      return onLooked(state, input, nowMs);
    case "acquired":
      assert(state.phase === "joining" || state.phase === "opening", "a role was sought");
      return onAcquired(state);
    case "interrupted":
    case "in_use":
    case "denied":
      assert(state.phase === "joining" || state.phase === "opening", "a role was sought");
      if (state.ending !== undefined) return end(state, state.ending);
      if (state.phase === "opening") return onNotOpened(state, input, nowMs);
      return open(input.type === "denied" ? { ...state, joinDenial: input.detail } : state, nowMs);
    case "resumed":
    case "released":
      assert(state.phase === (input.type === "resumed" ? "pausing" : "releasing"), "it waits");
      return state.ending === undefined ? look(state) : end(state, state.ending);
    case "lost":
    case "application_joined":
      assert(state.phase === "serving", "only a role that serves reports its end");
      return onRoleEnded(state, input, nowMs);
    case "failed":
      if (state.phase === "serving") return stopServing(state, input);
      return end(state, state.ending?.type === "closed" ? state.ending : input);
    default:
      return unreachable(input);
  }
}

function onClose(state: State): Step {
  const ending = { type: "closed" } as const;
  if (state.phase === "ended" || state.ending !== undefined) return { state, effects: [] };
  assert(state.hasServed, "only an open database can be closed");
  if (state.phase === "serving") return stopServing(state, ending);
  const effects = [{ type: "stop_calls", ending }, { type: "abort" }] as const;
  return { state: { ...state, ending }, effects };
}

function onTimedOut(state: State): Step {
  if (state.hasServed || state.phase === "ended") return { state, effects: [] };
  const cause = state.unshared?.detail;
  const ending: Ending = cause === undefined ? { type: "timed_out" } : { type: "failed", cause };
  return { state: { ...state, ending }, effects: [{ type: "abort" }] };
}

function onLooked(state: State, { socket, mayOwn }: Look, nowMs: number): Step {
  if (state.ending !== undefined) return end(state, state.ending);
  if (socket === undefined) return open(state, nowMs);
  const wantsHandover = state.participant === "application" && mayOwn;
  return {
    state: { ...state, phase: "joining" },
    effects: [{ type: "join", socket, wantsHandover }],
  };
}

/** A role that has taken longer than the timeout to acquire is still used. */
function onAcquired(state: State): Step {
  if (state.ending?.type === "closed")
    return { state: { ...state, phase: "releasing" }, effects: [{ type: "release" }] };
  const reset = { ending: undefined, pauses: 0, unshared: undefined };
  return {
    state: { ...state, ...reset, phase: "serving", hasServed: true },
    effects: [{ type: "serve" }],
  };
}

function onNotOpened(state: State, obstacle: Exclude<Obstacle, Ending>, nowMs: number): Step {
  if (obstacle.type === "interrupted") return pause(state);
  // An open database waits for the next owner, unless it could never become one.
  const waits = state.hasServed && state.participant !== "reading_tool";
  if (obstacle.type === "denied") {
    if (waits) return pause({ ...state, opensFromMs: nowMs + DENIED_WAIT_MS });
    return fail(state, obstacle.detail);
  }
  if (obstacle.isShared)
    return state.joinDenial === undefined ? pause(state) : fail(state, state.joinDenial);
  const { detail } = obstacle;
  const sinceMs = state.unshared?.detail === detail ? state.unshared.sinceMs : nowMs;
  if (!waits && nowMs - sinceMs >= UNSHARED_WAIT_MS) return fail(state, detail);
  return pause({ ...state, unshared: { detail, sinceMs } });
}

function onRoleEnded(state: State, { type }: Exclude<RoleEnd, Ending>, nowMs: number): Step {
  const { participant } = state;
  assert(type === "lost" || participant === "writing_tool", "only a writing tool hands over");
  const toolWaitMs = type === "lost" ? TOOL_WAIT_MS : HANDOVER_WAIT_MS;
  const opensFromMs = participant === "application" ? nowMs : nowMs + toolWaitMs;
  return { state: { ...state, phase: "releasing", opensFromMs }, effects: [{ type: "release" }] };
}

const look = (state: State): Step => ({
  state: { ...state, phase: "looking", joinDenial: undefined },
  effects: [{ type: "look" }],
});

function open(state: State, nowMs: number): Step {
  if (nowMs < state.opensFromMs) return pause(state);
  const type = state.participant === "reading_tool" ? "read" : "own";
  return { state: { ...state, phase: "opening" }, effects: [{ type }] };
}

function pause(state: State): Step {
  const limitMs = Math.min(FIRST_PAUSE_MS * 2 ** state.pauses, MAX_PAUSE_MS);
  return {
    state: { ...state, phase: "pausing", pauses: state.pauses + 1 },
    effects: [{ type: "pause", limitMs }],
  };
}

/** After a failure, the other processes can then try the directory, and learn the cause. */
const stopServing = (state: State, ending: Ending): Step => ({
  state: { ...state, phase: "releasing", ending },
  effects: [{ type: "stop_calls", ending }, { type: "release" }],
});

const fail = (state: State, cause: string): Step => end(state, { type: "failed", cause });

function end(state: State, ending: Ending): Step {
  const last = { type: "end", ending } as const;
  const hasCalls = state.hasServed && state.ending === undefined;
  return {
    state: { ...state, phase: "ended", ending },
    effects: hasCalls ? [{ type: "stop_calls", ending }, last] : [last],
  };
}
