/**
 * Notices when a client meets the cause of a defect in docs/reference/client-defects.md. The relay
 * cannot see what the client then tells the program, so a report only says that it may be the
 * cause.
 */
import * as rpc from "../../engine/protocol/gen/kvrpcpb.ts";
import type { ResponseFields } from "../../sim/frontends/simulation/calls/requests.ts";
import type { Client, Outcome } from "../relay/exchange.ts";
import { CATALOG } from "./catalog.ts";
import type { Fault } from "./choices.ts";
import { contextOf, type Target } from "./traffic/targets.ts";
import type { Transaction } from "./traffic/transactions.ts";

/** Python's client wraps Rust's, and the relay cannot tell them apart. */
const DEFECTS = {
  skippedKeys:
    "Rust, Python: while a node was down, a commit or raw batch may have skipped keys and reported success",
  secondLock:
    "Rust, Python: a key was locked a second time after its leader may have changed, which can lose an update",
  busy: "Rust, Python: a store was busy or had just become leader, and the client does not repeat such a call",
  refusedScan: "Python: a raw scan got a region error, which it takes for an empty region",
  missingPrimary:
    "Rust: it met the lock of a transaction without a primary lock, which it does not finish",
  asynchronousCommit:
    "Rust, Java: it met the lock of an asynchronous commit that was cut off, which it does not finish",
  expiredLock:
    "Rust: it met an expired pessimistic lock, and may have rolled back a part of that transaction",
  onePhase: "Rust: it requested one-phase commit in several regions of one transaction",
  lateWrite: "TiKV's clients: a raw write arrived after its repeat, and can overwrite a later one",
} as const;

type Defect = keyof typeof DEFECTS;

/** Mutable. What a transaction of Rust's client has done. */
interface Steps {
  /** By locked key, the number of changes of the cluster before its first lock. */
  readonly locks: Map<string, number>;
  onePhaseRegion?: number | undefined;
}

const MAX_LOCKS = 64;

export class Defects {
  readonly #met = new Set<Defect>();
  readonly #clients = new Set<Client>();
  readonly #steps = new WeakMap<Transaction, Steps>();
  #hasOutage = false;
  /** The faults so far after which a region may have another leader. */
  #changes = 0;
  #hasCutAsynchronous = false;

  noteFault({ kind, variant }: Fault, { exchange }: Target): void {
    const { stops, resource, group } = CATALOG[kind];
    const { call, client } = exchange;
    if (resource === "cluster") this.#changes += 1;
    // Clients do not call a follower of PD. Any store may lead one of their regions.
    if (stops !== undefined)
      this.#hasOutage ||= stops.nodes !== "members" || variant !== "follower";
    if (kind === "late-write" && variant === "key" && client !== "rutile" && client !== "oldRutile")
      this.#met.add("lateWrite");
    if (group === "call-failures" && call.method === "KvPrewrite")
      this.#hasCutAsynchronous ||= call.request.useAsyncCommit;
  }

  /** For each answer that a client gets. */
  noteAnswer(target: Target, outcome: Outcome): void {
    const { client, call } = target.exchange;
    this.#clients.add(client);
    if (!outcome.ok || (client !== "rust" && client !== "java")) return;
    const status = outcome.response as Partial<rpc.CheckTxnStatusResponse>;
    if (this.#hasCutAsynchronous && status.lockInfo?.useAsyncCommit === true)
      this.#met.add("asynchronousCommit");
    if (client !== "rust") return;
    const { regionError } = status;
    if (regionError?.serverIsBusy ?? regionError?.maxTimestampNotSynced) this.#met.add("busy");
    if (regionError !== undefined && call.method === "RawScan") this.#met.add("refusedScan");
    if (status.error?.txnNotFound !== undefined) this.#met.add("missingPrimary");
    if (status.action === rpc.Action.TTLExpirePessimisticRollback) this.#met.add("expiredLock");
    if ((outcome.response as ResponseFields).regionError === undefined) this.#noteStep(target);
  }

  /** The lines for a report, or none. */
  describe(): readonly string[] {
    const met = new Set(this.#met);
    if (this.#hasOutage && this.#clients.has("rust")) met.add("skippedKeys");
    if (met.size === 0) return [];
    return [
      "A known defect of the client may be the cause (docs/reference/client-defects.md):",
      ...[...met].map((name) => `  ${DEFECTS[name]}`),
    ];
  }

  #noteStep(target: Target): void {
    const { txn, request, exchange } = target;
    if (txn === undefined) return;
    const steps: Steps = this.#steps.get(txn) ?? { locks: new Map() };
    this.#steps.set(txn, steps);
    for (const key of request.kind === "lock" ? request.keys : []) {
      const changes = steps.locks.get(key);
      if (changes === undefined && steps.locks.size < MAX_LOCKS)
        steps.locks.set(key, this.#changes);
      if (changes !== undefined && changes < this.#changes) this.#met.add("secondLock");
    }
    if (exchange.call.method !== "KvPrewrite" || !exchange.call.request.tryOnePc) return;
    const regionId = contextOf(target)?.regionId;
    if ((steps.onePhaseRegion ??= regionId) !== regionId) this.#met.add("onePhase");
  }
}
