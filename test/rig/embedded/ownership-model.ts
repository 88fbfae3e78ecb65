/**
 * Processes that share a directory, each with the state machine of `ownership.ts`. Every effect
 * takes several steps, between which any process may run, end or be suspended.
 */
import assert from "node:assert/strict";
import { unreachable } from "../../../engine/base/assert.ts";
import type * as ownership from "../../../embedded/shared/ownership.ts";
import type { Effect, Ending, Input, Participant } from "../../../embedded/shared/ownership.ts";

export type Machine = Pick<typeof ownership, "start" | "step">;
type Work = Generator<undefined, Input>;

/** One process's time as the owner. */
interface Term {
  readonly owner: Process;
  isServing: boolean;
  isOver: boolean;
  isWanted: boolean;
}

type Role =
  | { readonly type: "owner" | "guest"; readonly term: Term }
  | { readonly type: "reader"; readonly writes: number };

const OPEN_TIMEOUT_MS = 20_000;
const ROUND_MS = 10;

export class Directory {
  nowMs = 0;
  /** Changes when the files are removed or replaced. */
  database = 1;
  /** Counts the opens for writing. */
  writes = 0;
  lock: Process | undefined;
  files: { readonly name: string } | undefined;
  /** It stays after a kill. */
  socket: Term | undefined;
  readonly processes: Process[] = [];

  get live(): Process[] {
    return this.processes.filter((one) => one.isAlive);
  }

  run(rounds: number): void {
    for (let i = 0; i < rounds; i++) {
      this.nowMs += ROUND_MS;
      for (const one of this.processes) one.step();
    }
  }
}

export class Process {
  readonly name: string;
  readonly participant: Participant;
  /** False if it may join, but not write the files. */
  readonly mayOwn: boolean;
  readonly database: number;
  role: Role | undefined;
  hasOpened = false;
  isClosing = false;
  isSuspended = false;
  isKilled = false;
  ending: Ending | undefined;
  readonly #directory: Directory;
  readonly #machine: Machine;
  readonly #startMs: number;
  #state!: ownership.State;
  #work: Work | undefined;
  #isAborted = false;
  #isServing = false;
  #hasTimedOut = false;
  #callsFail = false;
  #pauses = 0;

  constructor(directory: Directory, machine: Machine, participant: Participant, mayOwn: boolean) {
    this.name = `${participant} ${directory.processes.push(this)}`;
    this.participant = participant;
    this.mayOwn = mayOwn;
    this.database = directory.database;
    this.#directory = directory;
    this.#machine = machine;
    this.#startMs = directory.nowMs;
    this.#apply(machine.start(participant));
  }

  get isAlive(): boolean {
    return !this.isKilled && this.ending === undefined;
  }

  get isServing(): boolean {
    return this.isAlive && this.#isServing;
  }

  step(): void {
    const directory = this.#directory;
    if (this.isKilled && directory.files === this) directory.files = undefined;
    if (!this.isAlive || this.isSuspended) return;
    if (!this.#hasTimedOut && directory.nowMs - this.#startMs >= OPEN_TIMEOUT_MS) {
      this.#hasTimedOut = true;
      return this.#push({ type: "timed_out" });
    }
    assert.ok((this.#work === undefined) === this.#isServing, "it serves, or awaits one effect");
    const next = this.#work?.next();
    if (next?.done === true) this.#work = undefined;
    const input = next === undefined ? this.#endOfRole() : next.value;
    if (input !== undefined) this.#push(input);
  }

  close(): void {
    if (!this.hasOpened || this.isSuspended) return;
    this.isClosing = true;
    this.#push({ type: "close" });
    assert.ok(this.#callsFail, "no call waits after a close");
  }

  /** The lock of the files is lost last. */
  kill(): void {
    this.isKilled = true;
    const directory = this.#directory;
    if (directory.socket?.owner === this) directory.socket.isOver = true;
    if (directory.lock === this) directory.lock = undefined;
  }

  #endOfRole(): Input | undefined {
    const [role, directory] = [this.role!, this.#directory];
    const isRemoved = directory.database !== this.database;
    if (role.type === "reader")
      return isRemoved || role.writes !== directory.writes ? { type: "lost" } : undefined;
    if (role.type === "guest") return role.term.isOver ? { type: "lost" } : undefined;
    if (isRemoved) return { type: "failed", cause: "removed" };
    return role.term.isWanted ? { type: "application_joined" } : undefined;
  }

  #push(input: Input): void {
    this.#apply(this.#machine.step(this.#state, input, this.#directory.nowMs));
  }

  #apply({ state, effects }: ownership.Step): void {
    this.#state = state;
    for (const effect of effects) {
      assert.equal(this.ending, undefined, "nothing follows the end");
      const work = this.#perform(effect);
      if (work === undefined) continue;
      assert.equal(this.#work, undefined, "one effect is in progress at a time");
      assert.ok(effect.type === "release" || this.role === undefined, "it has released its role");
      this.#work = work;
      this.#isAborted = false;
    }
  }

  #perform(effect: Effect): Work | undefined {
    switch (effect.type) {
      case "look":
        return this.#look();
      case "join":
        return this.#join(effect.wantsHandover);
      case "own":
        return this.#own();
      case "read":
        return this.#read();
      case "pause":
        return this.#pause(effect.limitMs);
      case "release":
        this.#isServing = false;
        return this.#release(this.role!);
      case "serve":
        assert.ok(this.role !== undefined && !this.#callsFail, "it serves with a role");
        this.hasOpened = this.#isServing = true;
        return undefined;
      case "abort":
        this.#isAborted = true;
        return undefined;
      case "stop_calls":
        assert.ok(this.hasOpened && !this.#callsFail, "calls stop once");
        this.#callsFail = true;
        return undefined;
      case "end":
        assert.ok(this.role === undefined && this.#work === undefined, "it leaves nothing behind");
        assert.equal(this.#callsFail, this.hasOpened, "no call waits after the end");
        this.ending = effect.ending;
        return undefined;
      default:
        return unreachable(effect);
    }
  }

  *#look(): Work {
    const { database, socket } = this.#directory;
    yield;
    if (database !== this.database) return { type: "failed", cause: "removed" };
    return { type: "looked", socket: socket?.owner.name, mayOwn: this.mayOwn };
  }

  *#join(wantsHandover: boolean): Work {
    const term = this.#directory.socket;
    if (term?.owner.database !== this.database) return { type: "interrupted" };
    const takesOver = wantsHandover && term.owner.participant !== "application";
    for (;;) {
      yield;
      if (term.isOver || this.#isAborted) return { type: "interrupted" };
      if (term.owner.isSuspended) continue;
      if (takesOver) term.isWanted = true;
      else if (term.isServing) break;
    }
    this.role = { type: "guest", term };
    return { type: "acquired" };
  }

  *#own(): Work {
    assert.notEqual(this.participant, "reading_tool", "a reading tool never owns");
    const directory = this.#directory;
    yield;
    if (directory.lock !== undefined)
      return { type: "in_use", detail: directory.lock.name, isShared: true };
    directory.lock = this;
    const term = { owner: this, isServing: false, isOver: false, isWanted: false };
    directory.socket = term;
    yield;
    let obstacle: Input | undefined;
    if (directory.database !== this.database) obstacle = { type: "failed", cause: "removed" };
    else if (directory.files !== undefined)
      obstacle = { type: "in_use", detail: directory.files.name, isShared: false };
    else if (!this.mayOwn) obstacle = { type: "denied", detail: "denied" };
    if (obstacle !== undefined) {
      this.#unlock(term);
      return obstacle;
    }
    directory.files = this;
    directory.writes += 1;
    yield;
    term.isServing = true;
    this.role = { type: "owner", term };
    return { type: "acquired" };
  }

  *#read(): Work {
    const directory = this.#directory;
    const { files, writes } = directory;
    yield;
    if (files !== undefined)
      return { type: "in_use", detail: files.name, isShared: directory.lock !== undefined };
    if (writes !== directory.writes) return { type: "interrupted" };
    this.role = { type: "reader", writes };
    return { type: "acquired" };
  }

  *#pause(limitMs: number): Work {
    const share = ((this.#pauses++ * 7 + this.#startMs + this.name.length) % 10) / 10;
    const untilMs = this.#directory.nowMs + limitMs * share;
    while (!this.#isAborted && this.#directory.nowMs < untilMs) yield;
    return { type: "resumed" };
  }

  *#release(role: Role): Work {
    yield;
    if (role.type === "owner") {
      role.term.isServing = false;
      this.#directory.files = undefined;
      yield;
      this.#unlock(role.term);
    }
    this.role = undefined;
    return { type: "released" };
  }

  #unlock(term: Term): void {
    term.isOver = true;
    this.#directory.socket = this.#directory.lock = undefined;
  }
}
