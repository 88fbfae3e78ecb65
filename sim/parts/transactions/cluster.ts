/**
 * The stores of `raft-groups` behind the kernel's calls and streams. They take one step at a time,
 * so that a read or a fault can come between any two.
 */
import { EMPTY_KEY, type Key } from "../../../engine/base/bytes.ts";
import { buildTag, LATEST_LEVEL } from "../../../engine/base/features.ts";
import type { Ports, Transport } from "../../../client/core/ports.ts";
import { isLeader } from "../../../engine/raft/query.ts";
import { type Region, Store } from "../../../engine/protocol/gen/metapb.ts";
import * as pdpb from "../../../engine/protocol/gen/pdpb.ts";
import type { PdCall, PdReply } from "../../../engine/protocol/services.ts";
import { below } from "../../base/random.ts";
import { publishedOf } from "../../checkers/published-state.ts";
import { noteSafePoint, noteTransactionSafePoint } from "../../checkers/safe-points.ts";
import { endpointsOf } from "../../kernel/endpoints.ts";
import { schedule } from "../../kernel/event-queue.ts";
import { EVENT_HANDLED } from "../../kernel/events.ts";
import { answer as answerCall } from "../../kernel/machines/process.ts";
import { on } from "../../kernel/run-state.ts";
import type { Client, World } from "../../kernel/world.ts";
import { asyncClient } from "../../workloads/async-client.ts";
import { startStores } from "../raft/groups.ts";
import { answer, header, type Operator, regionAt } from "../raft/placement.ts";
import { type Node, replicasOf, type Stores, TICK_US } from "../raft/stores.ts";

const OPERATOR_US = 1_500_000;

export class SteppedCluster {
  readonly stores: Stores;
  /** GC barriers by id. They do not expire. */
  readonly barriers: Map<string, bigint> = new Map();
  /** The mean time between two steps. */
  stepUs = 100;
  afterStep: () => void = () => undefined;
  #stepAtUs = Infinity;

  constructor(world: World) {
    const stores = (this.stores = startStores(world, LATEST_LEVEL, [EMPTY_KEY]));
    stores.heartbeats = [];
    // The kernel then leaves their steps to this class.
    for (const { machine } of stores.nodes) machine.turnDue = true;
    const tick = (): void => {
      this.#answerHeartbeats();
      stores.tick(world.timeUs);
      schedule(world.queue, world.timeUs + TICK_US, { type: "action", name: "tick", run: tick });
    };
    tick();
    on(world, EVENT_HANDLED, () => this.#afterEvent());
  }

  /** The ports of a new client, which reach the stand-in for PD. */
  connect(name: string): readonly [Ports, Client] {
    const { world, random } = this.stores;
    let given!: Ports;
    const client = asyncClient(world, world.servers.length, name, async (ports) => {
      given = ports;
    });
    client.start();
    const pd: Transport["pd"] = async (_, call) => {
      await given.clock.sleep(random() / 2, undefined);
      const reply = { method: call.method, response: this.#responseTo(call) } as PdReply;
      if (below(random, 4) === 0) await given.clock.sleep(2 * random(), undefined);
      return { ok: true, reply };
    };
    return [{ ...given, transport: { ...given.transport, pd } }, client];
  }

  /** A leader that has reported since the last tick gets the first order at once. */
  operate(key: Key, next: Operator): void {
    const { pd, world } = this.stores;
    pd.operators = [...pd.operators, { key, untilUs: world.timeUs + OPERATOR_US, next }];
    this.#answerHeartbeats();
  }

  leaderOf(id: number | undefined): Node | undefined {
    return this.stores.nodes.find((node) =>
      replicasOf(node).some(({ region, raft }) => region.id === id && isLeader(raft)),
    );
  }

  #answerHeartbeats(): void {
    for (const respond of this.stores.heartbeats!.splice(0)) respond();
  }

  #afterEvent(): void {
    const { stores } = this;
    const { world } = stores;
    for (const node of stores.nodes) {
      const { machine } = node;
      if (machine.state?.drain?.isDone === true) stores.crash(node, "process", 0);
      if (machine.state !== undefined) continue;
      machine.status = "down";
      for (const ticket of machine.serving.keys())
        answerCall(world, machine, ticket, { type: "lost" });
    }
    const dueUs = Math.max(stores.dueUs, world.timeUs);
    if (dueUs + 2 * this.stepUs >= this.#stepAtUs) return;
    const atUs = (this.#stepAtUs = dueUs + 1 + below(stores.random, 2 * this.stepUs));
    const run = (): void => {
      if (atUs !== this.#stepAtUs) return;
      [this.#stepAtUs, stores.timeUs] = [Infinity, world.timeUs];
      stores.settle(1);
      this.afterStep();
    };
    schedule(world.queue, atUs, { type: "action", name: "step", run });
  }

  #responseTo(call: PdCall): object {
    const { world, pd } = this.stores;
    const { method, request } = call;
    const gcState = pd.gcState ?? pdpb.GCState.make();
    const storeOf = ({ id, config: { address } }: Node["machine"]): Store =>
      Store.make({ id, address, gitHash: buildTag(pd.level) });
    const route = (region: Region | undefined): object => {
      const store = this.leaderOf(region?.id)?.machine.id;
      return { header, region, leader: region?.peers.find(({ storeId }) => storeId === store) };
    };
    switch (method) {
      case "GetMembers": {
        const leader = pdpb.Member.make({ clientUrls: endpointsOf(world) });
        return { header, leader, members: [leader] };
      }
      case "GetRegion":
        return route(regionAt(pd, request.regionKey));
      case "BatchScanRegions": {
        const regions = new Set(request.ranges.map(({ startKey }) => regionAt(pd, startKey)));
        return { header, regions: [...regions].map((region) => pdpb.Region.make(route(region))) };
      }
      case "GetPrevRegion":
        return route(pd.regions.findLast(({ endKey }) => endKey && endKey <= request.regionKey));
      case "GetStore":
        return { header, store: storeOf(world.stores.find(({ id }) => id === request.storeId)!) };
      case "GetAllStores":
        return { header, stores: world.stores.map(storeOf) };
      case "SetGCBarrier":
        this.barriers.set(request.barrierId, request.barrierTs);
        return { header };
      case "DeleteGCBarrier":
        this.barriers.delete(request.barrierId);
        return { header };
      case "AdvanceTxnSafePoint": {
        const allowed = [...this.barriers.values()].reduce(
          (a, b) => (a < b ? a : b),
          request.target,
        );
        const txnSafePoint = allowed > gcState.txnSafePoint ? allowed : gcState.txnSafePoint;
        pd.gcState = { ...gcState, txnSafePoint };
        noteTransactionSafePoint(world, undefined, txnSafePoint);
        publishedOf(world).txnSafePoint = txnSafePoint;
        return { header, newTxnSafePoint: txnSafePoint };
      }
      case "AdvanceGCSafePoint":
        pd.gcState = { ...gcState, gcSafePoint: request.target };
        noteSafePoint(world, request.target);
        return { header, newGcSafePoint: request.target };
      default:
        return answer(pd, world.timeUs, call).response;
    }
  }
}
