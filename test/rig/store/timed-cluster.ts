/** A test cluster in which a step takes virtual time, so that a store can be overloaded. */
import { isLeader } from "../../../engine/raft/query.ts";
import { replicas, step, type StoreEffect } from "../../../engine/store/index.ts";
import { RunningCluster } from "./clients.ts";
import type { Node } from "./harness.ts";

const TICK_MS = 50;
const RESOLUTION_MS = 5;

export class TimedCluster extends RunningCluster {
  /** The largest number of replicas that a store had awake, in `runTimed`. */
  mostAwake: number = 0;
  /** The effects of the step that a store is in, and when that step ends. */
  private readonly running = new Map<Node, { endsAt: number; effects: readonly StoreEffect[] }>();

  /** Each input and each effect takes `costMs`. As in the runtime, missed ticks become one. */
  runTimed(ms: number, costMs: number, isDone: () => boolean = () => false): void {
    for (const end = this.nowMs + ms; this.nowMs < end; this.nowMs += RESOLUTION_MS) {
      const isTick = this.nowMs % TICK_MS === 0;
      if (isTick && isDone()) return;
      for (const node of this.nodes) {
        if (isTick && node.inbox[0]?.type !== "tick") node.inbox.unshift({ type: "tick" });
        this.advance(node, costMs);
      }
    }
  }

  private advance(node: Node, costMs: number): void {
    const current = this.running.get(node);
    if (current !== undefined && this.nowMs < current.endsAt) return;
    this.running.delete(node);
    if (node.state === undefined) {
      node.inbox = [];
      return;
    }
    if (current !== undefined) this.perform(node, current.effects);
    const inputs = node.inbox.splice(0);
    if (inputs.length === 0) return;
    const { state, effects } = step(node.state, this.now, node.tables, inputs);
    node.state = state;
    this.mostAwake = Math.max(this.mostAwake, state.replicas.activity.awake.size);
    const endsAt = this.nowMs + costMs * (inputs.length + effects.length);
    this.running.set(node, { endsAt, effects });
  }

  /** Leaders that have committed an entry of their term. */
  get leaders(): number {
    return this.nodes
      .flatMap(({ state }) => (state === undefined ? [] : replicas(state)))
      .filter(({ raft }) => isLeader(raft) && raft.applied >= raft.termStart).length;
  }

  restart(nodes: readonly Node[] = this.nodes): void {
    for (const node of nodes) {
      this.crash(node);
      this.running.delete(node);
    }
    for (const node of nodes) this.start(node);
  }
}
