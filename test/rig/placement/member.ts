/** Drives one placement member in virtual time. Its writes complete at once and are discarded. */
import { assert, fail } from "../../../engine/base/assert.ts";
import { PeerId, Ticket } from "../../../engine/base/ids.ts";
import type { LogEffect } from "../../../engine/base/log.ts";
import type { Now } from "../../../engine/base/time.ts";
import { inspect } from "../../../engine/placement/admin/queries.ts";
import type { CallContext } from "../../../engine/placement/answer.ts";
import { DEFAULT_CONFIG, open, step, TICK_MS } from "../../../engine/placement/index.ts";
import type {
  AdminOrder,
  PlacementCall,
  PlacementConfig,
  PlacementEffect,
  PlacementInput,
  PlacementReply,
  PlacementState,
} from "../../../engine/placement/index.ts";
import type { PolicyChange } from "../../../engine/placement/policy/policy.ts";
import { RequestHeader } from "../../../engine/protocol/gen/pdpb.ts";
import { SimulatedDisk } from "../../../sim/disk/disk.ts";

type Method = PlacementCall["method"];
type ResponseOf<M extends Method> = Extract<PlacementReply, { method: M }>["response"];

/** About what arrives in 8 ms at 500,000 regions. */
const INPUTS_PER_STEP = 64;

export class Member {
  state: PlacementState;
  nowMs = 0;
  readonly header: RequestHeader;
  onLog: ((line: LogEffect) => void) | undefined;
  #inputs: PlacementInput[] = [];
  #ticket = 0;
  readonly #waiting = new Map<Ticket, (result: never) => void>();

  constructor(changes: Partial<PlacementConfig>) {
    const id = PeerId(1);
    const members = [{ id, name: "pd", peerUrls: [], clientUrls: [] }];
    const opened = open(
      new SimulatedDisk(),
      { ...DEFAULT_CONFIG, members, id, seed: 1, clusterIdSeed: 1n, ...changes },
      this.now,
    );
    assert(opened.ok, "an empty directory opens");
    this.state = opened.state;
    this.#perform(opened.effects);
    while (this.state.catalog.clusterId === undefined) {
      this.tick();
      this.flush();
    }
    this.header = RequestHeader.make({ clusterId: this.state.catalog.clusterId });
  }

  get now(): Now {
    return { monotonicMs: this.nowMs, wallMs: 1_700_000_000_000 + this.nowMs };
  }

  get context(): CallContext {
    return inspect(this.state, this.now) ?? fail("the only member leads");
  }

  send<M extends Method>(
    method: M,
    request: Extract<PlacementCall, { method: M }>["request"],
    onReply?: (response: ResponseOf<M>) => void,
  ): void {
    const ticket = Ticket(++this.#ticket);
    if (onReply !== undefined) this.#waiting.set(ticket, onReply);
    this.#inputs.push({ type: "request", ticket, call: { method, request } as PlacementCall });
  }

  /** Returns why the order was refused, or an empty string. */
  order(order: AdminOrder): string {
    const ticket = Ticket(++this.#ticket);
    let result = "no answer";
    this.#waiting.set(ticket, (message: string) => (result = message));
    this.#inputs.push({ type: "admin", ticket, order });
    this.flush();
    return result;
  }

  change(...changes: readonly PolicyChange[]): void {
    const problem = this.order({ type: "change_policy", changes });
    assert(problem === "", problem);
  }

  tick(): void {
    this.nowMs += TICK_MS;
    this.#step([{ type: "tick" }]);
  }

  /** Steps until no input is left. */
  flush(batch: number = INPUTS_PER_STEP): void {
    while (this.#inputs.length > 0) this.#step(this.#inputs.splice(0, batch));
  }

  #step(inputs: readonly PlacementInput[]): void {
    const { state, effects } = step(this.state, this.now, inputs);
    this.state = state;
    this.#perform(effects);
  }

  #perform(effects: readonly PlacementEffect[]): void {
    for (const effect of effects) {
      if (effect.type === "reply" || effect.type === "admin_done") {
        this.#waiting.get(effect.ticket)?.(
          (effect.type === "reply" ? effect.reply.response : effect.message) as never,
        );
        this.#waiting.delete(effect.ticket);
      } else if (effect.type === "write")
        this.#inputs.push({ type: "written", ticket: effect.ticket });
      else if (effect.type === "log") this.onLog?.(effect);
      else if (effect.type === "refuse") fail(effect.message);
      else if (effect.type === "stop") fail(effect.reason);
    }
  }
}
