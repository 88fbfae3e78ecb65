/**
 * Starts the processes of a program, and ends those that crash or are killed. The first process is
 * the program's own supervisor: it never crashes, and starts others again where it was told to.
 */
import { clockOf } from "../../clock/clock.ts";
import type { Client, Guest, World } from "../../kernel/world.ts";
import { narrateNow } from "../../base/trace/trace.ts";
import { processOf, type Seat } from "./process.ts";
import type { Observer } from "../../../client/core/ports.ts";
import type { SimulatedProcess, ProcessOptions, RunningProcess } from "./first-process.ts";

/** Mutable: a process from one start until its crash. */
export interface Life {
  hasCrashed: boolean;
  /** The body of the process has ended without a crash, so the process can no longer crash. */
  hasFinished: boolean;
  readonly atCrash: (() => void)[];
  /** The process ends itself. Its code stops as in a crash. With an error, it may be restarted. */
  readonly exit: (error: Error | undefined) => void;
}

const LIFE = Symbol("life");

/** Undefined for the first process, which never crashes. */
export const lifeOf = (process: SimulatedProcess | undefined): Life | undefined =>
  (process as { readonly [LIFE]?: Life } | undefined)?.[LIFE];

type Body<T> = (process: SimulatedProcess) => Promise<T>;

/** How one life of a process has ended. */
type End<T> =
  | { readonly type: "returned"; readonly value: T | undefined }
  | { readonly type: "crashed"; readonly downUs: number };

/** What a supervisor waits before it starts a process again that was killed. */
const KILLED_US = 100_000;

export class Supervisor {
  readonly #world: World;
  /** Processes that may be started beside the first one. */
  readonly #most: number;
  readonly #observer: Observer | undefined;
  #started = 0;
  #lastStartUs: number | undefined;
  readonly first: SimulatedProcess;

  constructor(world: World, most: number, observer: Observer | undefined) {
    this.#observer = observer;
    this.#world = world;
    this.#most = most;
    const guest: Guest = { clock: clockOf(0, 0, 0), restarts: false, crash: undefined };
    this.first = processOf(world, { name: "process 1", place: 0 }, 1, guest, observer);
  }

  /** Gives what `body` returns, or undefined where it has crashed permanently. */
  start<T>(body: Body<T>, { restart = false }: ProcessOptions = {}): RunningProcess<T | undefined> {
    const world = this.#world;
    if (this.#started === this.#most) {
      throw new Error(`the option \`processes: ${this.#most}\` allows no further process`);
    }
    this.#started += 1;
    this.#lastStartUs = world.timeUs;
    const place = this.#started;
    const seat = { name: `process ${place + 1}`, place };
    const kill = (): void => {
      const crash = world.clients[place]?.guest?.crash;
      if (crash === undefined) return;
      narrateNow(world, "client", `${seat.name} is killed`);
      crash(KILLED_US);
    };
    return Object.assign(this.#supervise(seat, body, restart), { kill });
  }

  /** Whether the last process has started at this instant, and still runs. */
  get hasJustStarted(): boolean {
    const { timeUs, clients } = this.#world;
    return this.#lastStartUs === timeUs && clients[this.#started]?.guest?.crash !== undefined;
  }

  async #supervise<T>(seat: Seat, body: Body<T>, restarts: boolean): Promise<T | undefined> {
    const world = this.#world;
    const clock = clockOf(0, 0, 0);
    for (let life = 1; ; life++) {
      const end = await this.#live(seat, life, { clock, restarts, crash: undefined }, body);
      if (end.type === "returned") return end.value;
      if (!restarts) return undefined;
      await this.first.sleep(end.downUs / 1000);
      narrateNow(world, "client", `${seat.name} starts again`);
    }
  }

  /** Settles when `body` does, or when the process crashes before. */
  #live<T>(seat: Seat, life: number, guest: Guest, body: Body<T>): Promise<End<T>> {
    const world = this.#world;
    return new Promise((resolve, reject) => {
      const exit = (error: Error | undefined): void => {
        if (state.hasCrashed) return;
        narrateNow(world, "client", `${seat.name} ${error ? "ends with an error" : "exits"}`);
        stop();
        if (error === undefined) resolve({ type: "returned", value: undefined });
        else if (guest.restarts) resolve({ type: "crashed", downUs: KILLED_US });
        else reject(error);
      };
      const state: Life = { hasCrashed: false, hasFinished: false, atCrash: [], exit };
      const process = { ...processOf(world, seat, life, guest, this.#observer), [LIFE]: state };
      const client = world.clients[seat.place] as Client;
      const stop = (): void => {
        guest.crash = undefined;
        world.pausedClients.set(client, Number.POSITIVE_INFINITY);
        world.needsDrain = true;
        state.hasCrashed = true;
        for (const act of state.atCrash) act();
      };
      guest.crash = (downUs) => {
        stop();
        resolve({ type: "crashed", downUs });
      };
      const fail = (error: unknown): void => {
        if (!state.hasCrashed) narrateNow(world, "client", `${seat.name} ends with an error`);
        reject(error);
      };
      const run = async (): Promise<T> => body(process);
      run()
        .finally(() => {
          guest.crash = undefined;
          state.hasFinished = !state.hasCrashed;
        })
        .then((value) => resolve({ type: "returned", value }), fail);
    });
  }
}
