/**
 * Observes what a fault of nodes really takes away from the clients. The kind of a fault does not
 * tell that: PD serves on without a follower.
 */
import { setTimeout as sleep } from "node:timers/promises";
import type { Cluster, Node } from "../../../../chaos/cluster/cluster.ts";
import {
  GetMembersRequest,
  GetRegionRequest,
  RequestHeader,
} from "../../../../engine/protocol/gen/pdpb.ts";
import { PD_SERVICE } from "../../../../engine/protocol/services.ts";
import { DEADLINE_EXCEEDED } from "../../../../engine/protocol/status.ts";
import { createGrpcClient, type GrpcClient } from "../../../../runtime/grpc/client.ts";
import type { Observed } from "./history.ts";

const PAUSE_MS = 100;
/** A shorter time between two answers of a leader is the probe's own pause and delay. */
const LEAST_GAP_MS = 500;
const LOOKUP = { timeoutMs: 2000 };
const { GetMembers, GetRegion, IsBootstrapped } = PD_SERVICE.methods;

export class OutageProbe {
  readonly observed: Observed = { withoutPd: [], refusedLookups: [] };
  readonly #cluster: Cluster;
  #servedMs = performance.now();
  #isStopped = false;

  constructor(cluster: Cluster) {
    this.#cluster = cluster;
  }

  start(): void {
    this.#servedMs = performance.now();
    for (const member of this.#cluster.members) void this.#probeMember(member);
  }

  stop(): void {
    this.#isStopped = true;
  }

  async #probeMember({ statusAddress }: Node): Promise<void> {
    const client = createGrpcClient(statusAddress);
    let header: RequestHeader | undefined;
    let isLookingUp = false;
    for (; !this.#isStopped; await sleep(PAUSE_MS)) {
      header ??= await headerFrom(client);
      if (header === undefined || !(await this.#serves(client, header)) || isLookingUp) continue;
      // A lookup may be held, and the leader serves other calls meanwhile.
      isLookingUp = true;
      void this.#lookUp(client, header).then(() => (isLookingUp = false));
    }
    client.close();
  }

  /** Only a leader with a valid lease answers this call. */
  async #serves(client: GrpcClient, header: RequestHeader): Promise<boolean> {
    const { ok } = await client.unary(IsBootstrapped, { header }, { timeoutMs: LEAST_GAP_MS });
    if (!ok) return false;
    const [fromMs, toMs] = [this.#servedMs, performance.now()];
    if (toMs - fromMs > LEAST_GAP_MS) this.observed.withoutPd.push({ fromMs, toMs });
    this.#servedMs = toMs;
    return true;
  }

  async #lookUp(client: GrpcClient, header: RequestHeader): Promise<void> {
    const fromMs = performance.now();
    const answer = await client.unary(GetRegion, GetRegionRequest.make({ header }), LOOKUP);
    if (answer.ok || answer.code === DEADLINE_EXCEEDED) return;
    const gaps = this.observed.withoutPd.length;
    const stillServes = (await this.#serves(client, header)) && !this.#isStopped;
    if (stillServes && this.observed.withoutPd.length === gaps)
      this.observed.refusedLookups.push({ fromMs, toMs: performance.now() });
  }
}

async function headerFrom(client: GrpcClient): Promise<RequestHeader | undefined> {
  const answer = await client.unary(GetMembers, GetMembersRequest.make(), { timeoutMs: 1000 });
  const clusterId = answer.ok ? answer.response.header?.clusterId : undefined;
  return clusterId ? RequestHeader.make({ clusterId }) : undefined;
}
