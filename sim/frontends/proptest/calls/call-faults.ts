/** Decides which requests of a run's processes have a fault. */
import { isDrawn } from "../../../base/decisions/decisions.ts";
import { isRequestFault } from "../../../faults/requests.ts";
import { type PerRun, perRun } from "../../../kernel/run-state.ts";
import type { Client, World } from "../../../kernel/world.ts";
import type { CallFaultName } from "../faults.ts";
import type { AimedFault, Target } from "./choices.ts";
import { type Draw, drawingFaults } from "./draws.ts";
import { drawingExcess } from "./excess.ts";
import { HeldWrites } from "./held-writes.ts";
import { noteUse } from "./line-uses.ts";
import type { CollectionCall, Reached } from "./reached.ts";
import { describeRequest, type Request } from "./requests.ts";
import { withSweep } from "./sweep.ts";
import { type Caller, Targets } from "./targets.ts";
import { type Access, Waits } from "./waits.ts";

export class CallFaults {
  readonly waits: Waits;
  readonly heldWrites: HeldWrites = new HeldWrites();
  /** By process, ends the faults of its current life. */
  readonly lives: Map<string, () => void> = new Map();
  /** Whether the run has such faults, and whether they may begin now. */
  isEnabled = false;
  isOn = false;
  /** Until then the locks of crashed processes could make another call time out. */
  lockedUntilUs = 0;
  /** Until then the servers have work that only their timers start. */
  busyUntilUs = 0;
  /** Until then no timed fault begins. */
  quietUntilUs = 0;
  readonly #world: World;
  readonly #targets: Targets;
  #caller: Caller | undefined;
  #planned: readonly AimedFault[] = [];
  #draw: Draw = () => undefined;
  #onTarget: ((target: Target) => void) | undefined;
  #changedUs = 0;
  #names: readonly CallFaultName[] = [];
  #hasStarted = false;

  constructor(world: World) {
    this.#world = world;
    this.waits = new Waits(world);
    this.#targets = new Targets(world, this.waits);
  }

  /** Must precede the first process. */
  enable(
    names: readonly CallFaultName[],
    limitMs: number,
    caller: Caller,
    onTarget?: (target: Target) => void,
  ): void {
    const { decisions } = this.#world;
    const { strikes } = decisions.schedule;
    this.#planned = strikes.filter((one): one is AimedFault => isRequestFault(one.strike));
    const hasTime = (): boolean => this.#world.timeUs - this.waits.totalUs < (limitMs * 1000) / 2;
    const drawn = [...new Set(names)].filter((name) => isDrawn(decisions, `fault/${name}`));
    const draws = drawn.map((name) =>
      drawingFaults(decisions, name, drawingExcess(decisions, hasTime)),
    );
    this.#draw = withSweep(decisions, drawn, (target) =>
      draws.reduce<AimedFault | undefined>((one, draw) => one ?? draw(target), undefined),
    );
    this.#names = names;
    this.#onTarget = onTarget;
    this.#caller = caller;
    this.isEnabled = names.length + this.#planned.length > 0;
  }

  start(): void {
    this.isOn = this.#hasStarted = this.isEnabled;
  }

  /** Ends all faults. One wait may remain, for the locks of crashed processes to expire. */
  stop(): void {
    if (!this.isOn) return;
    this.isOn = false;
    this.waits.endAll();
    this.noteChange();
    const lockedUs = this.lockedUntilUs - this.#world.timeUs;
    if (lockedUs > 0) this.waits.begin(lockedUs, () => this.noteChange());
  }

  get unchangedUs(): number {
    return this.#world.timeUs - this.#changedUs;
  }

  /** Something was written, or a fault has begun or ended. */
  noteChange(): void {
    this.#changedUs = this.#world.timeUs;
  }

  /** Whether the running code is the client of an embedded database. */
  get isEmbedded(): boolean {
    return this.#caller?.isEmbedded() === true;
  }

  /** The call of a collection that the running code belongs to. */
  get call(): CollectionCall | undefined {
    return this.#caller?.call();
  }

  /** Adds what is known of the running code. */
  withCaller(request: Request): Request {
    if (!this.#hasStarted) return request;
    const [source, ...writers] = this.#caller!.lines().map((one) => this.#targets.numberOf(one));
    return { ...request, source: source!, writers, isEmbedded: this.isEmbedded, call: this.call };
  }

  /** Tells the test's coverage of a read, or of a write that has taken effect. */
  noteUse(reached: Reached, client: Client, request: Request, fault: AimedFault | undefined): void {
    noteUse(reached, request, this.#targets.linesOf(request), {
      faults: this.#names,
      isHealed: !this.isOn,
      isFirstProcess: client === this.#world.clients[0],
      strike: this.isOn ? fault?.strike : undefined,
    });
  }

  /** Counts the request, and returns its fault if it has one. */
  faultAt(client: Client, request: Request, held: Target["held"]): AimedFault | undefined {
    const target = this.#targets.count(client, request, held);
    this.#onTarget?.(target);
    const planned = this.#planned.find(
      ({ strike }) =>
        strike.client === client.name &&
        strike.site === target.site &&
        strike.number === target.number,
    );
    const fault =
      planned === undefined
        ? this.#draw(target)
        : { ...planned, strike: { ...planned.strike, request: describeRequest(request) } };
    return fault && { ...fault, stack: (request.call ?? this.#targets.linesOf(request)[0])?.stack };
  }

  noteAccess(client: Client, access: Access): void {
    if (access.hasWritten) {
      this.#targets.noteWrite(client, access);
      this.noteChange();
    }
    this.waits.notify(access);
  }
}

export const callFaults: PerRun<CallFaults> = perRun((world) => new CallFaults(world));
