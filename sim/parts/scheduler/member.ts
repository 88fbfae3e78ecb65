/** The only member of PD, on a simulated disk. Each step takes one input, and is checked. */
import { assert } from "../../../engine/base/assert.ts";
import { Ticket } from "../../../engine/base/ids.ts";
import type { Now } from "../../../engine/base/time.ts";
import * as pd from "../../../engine/placement/index.ts";
import { RequestHeader } from "../../../engine/protocol/gen/pdpb.ts";
import { seededLater } from "../../base/decisions/decisions.ts";
import { MEDIAN, type Random } from "../../base/random.ts";
import { checkOperators, storeLimitDebts } from "../../checkers/scheduling.ts";
import { readClock } from "../../clock/clock.ts";
import { SimulatedDisk } from "../../disk/disk.ts";
import type { PlacementMachine, World } from "../../kernel/world.ts";
import { checkPlans } from "./safety.ts";
import { complete, tryVariants } from "./variants.ts";

type Of<Union, Method> = Extract<Union, { method: Method }>;
export type Sample = pd.AdminOrder | { method: pd.PlacementCall["method"]; request: object };

export class Member {
  state!: pd.PlacementState;
  readonly world: World;
  readonly machine: PlacementMachine;
  /** The tickets of the administrator's orders that have no answer yet. */
  readonly unanswered: Set<Ticket> = new Set();
  readonly #disk = new SimulatedDisk();
  readonly #random: Random;
  /** The kinds of inputs whose variants have been tried. */
  readonly #varied = new Set<string>();
  #reply: pd.PlacementReply | undefined;
  #ticket = 0;

  constructor(world: World, changes: Partial<pd.PlacementConfig>) {
    [this.world, this.machine] = [world, world.members[0]!];
    this.#random = seededLater(world.decisions, "request variants");
    const { id, members } = this.machine.config;
    this.restart({ ...pd.DEFAULT_CONFIG, id, members, seed: 1, clusterIdSeed: 1n, ...changes });
  }

  get now(): Now {
    return readClock(this.machine.clock, this.world.timeUs);
  }

  /** The next leader has the catalog, and no operators or statistics. */
  restart(config: pd.PlacementConfig = this.state.config): void {
    this.#disk.crash("process", MEDIAN);
    const opened = pd.open(this.#disk, config, this.now);
    assert(opened.ok, "the member opens its directory");
    this.unanswered.clear();
    storeLimitDebts(this.world).clear();
    this.#take(opened);
  }

  call<Method extends pd.PlacementCall["method"]>(
    method: Method,
    fields: Partial<Of<pd.PlacementCall, Method>["request"]>,
  ): Of<pd.PlacementReply, Method>["response"] {
    this.#submit(method, { method, request: fields });
    if (this.#reply === undefined) this.sync();
    const reply = this.#reply;
    this.#reply = undefined;
    assert(reply !== undefined, () => `PD answers ${method}`);
    return reply.response as never;
  }

  order(order: pd.AdminOrder): string {
    this.#submit("changes" in order ? order.changes[0]!.type : order.type, order);
    return JSON.stringify(order);
  }

  /** Applies `samples` in order to a copy, and tries the variants of each. */
  trySamples(samples: readonly Sample[]): void {
    let { state } = this;
    for (const one of samples) state = tryVariants(this, this.#random, state, this.#inputOf(one));
  }

  /** Takes calls without affecting this member, which must have no writes under way. */
  copy(): { state: pd.PlacementState; call: Member["call"] } {
    const copy = {
      state: this.state,
      call: (method: pd.PlacementCall["method"], request: object): never => {
        const input = this.#inputOf({ method, request }, Ticket(2 ** 40));
        const { state, effects } = complete(this.now, copy.state, [input]);
        copy.state = state;
        return effects.find((one) => one.type === "reply")?.reply.response as never;
      },
    };
    return copy;
  }

  /** Completes all writes. */
  sync(): void {
    for (let track; (track = this.#disk.tracks.waiting[0]) !== undefined;) {
      this.#disk.start(MEDIAN, track);
      this.step(this.#disk.finish(MEDIAN, track));
    }
  }

  step(input: pd.PlacementInput): void {
    const { state: before, now, world, machine } = this;
    this.#take(pd.step(before, now, [input]));
    checkOperators(world, { machine, before, after: this.state });
    checkPlans(this, before);
  }

  #inputOf(one: Sample, ticket = Ticket(++this.#ticket)): pd.PlacementInput & { ticket: Ticket } {
    if ("type" in one) return { type: "admin", ticket, order: one };
    const header = RequestHeader.make({ clusterId: this.state.catalog.clusterId ?? 0n });
    const call = { ...one, request: { ...one.request, header } } as pd.PlacementCall;
    return { type: "request", ticket, call };
  }

  #submit(kind: string, one: Sample): void {
    const input = this.#inputOf(one);
    if (input.type === "admin") this.unanswered.add(input.ticket);
    if (!this.#varied.has(kind) && this.#disk.tracks.waiting.length === 0 && this.#varied.add(kind))
      tryVariants(this, this.#random, this.state, input);
    this.step(input);
  }

  #take({ state, effects }: pd.Step): void {
    this.state = state;
    for (const effect of effects) {
      if (effect.type === "write") this.#disk.submit(effect);
      else if (effect.type === "reply") this.#reply = effect.reply;
      else if (effect.type === "admin_done") this.unanswered.delete(effect.ticket);
    }
  }
}
