/**
 * Notices when a client meets the cause of a defect in docs/reference/client-defects.md. The relay
 * cannot see what the client then tells the program, so a report only says that it may be the
 * cause.
 */
import type * as rpc from "../../engine/protocol/gen/kvrpcpb.ts";
import type { Client, Outcome } from "../relay/exchange.ts";
import { CATALOG } from "./catalog.ts";
import type { Fault } from "./choices.ts";
import type { Target } from "./traffic/targets.ts";

/** Python's client wraps Rust's. Defects that Rutile prevents are in `cluster/protections.ts`. */
const DEFECTS = {
  skippedKeys:
    "Rust, Python: while PD's leader was down, a commit or raw batch may have skipped keys and reported success",
  busy: "Rust, Python: a store was busy or had just become leader, and the client does not repeat such a call",
  refusedScan: "Python: a raw scan got a region error, which it takes for an empty region",
  asynchronousCommit:
    "Rust, Java: it met the lock of an asynchronous commit that was cut off, which it does not finish",
  lateWrite: "TiKV's clients: a raw write arrived after its repeat, and can overwrite a later one",
} as const;

type Defect = keyof typeof DEFECTS;

export class Defects {
  readonly #met = new Set<Defect>();
  readonly #clients = new Set<Client>();
  #hasOutage = false;
  #hasCutAsynchronous = false;

  noteFault({ kind, variant }: Fault, { exchange }: Target): void {
    const { stops, group } = CATALOG[kind];
    const { call, client } = exchange;
    // Clients do not call a follower of PD.
    if (stops !== undefined) this.#hasOutage ||= stops.nodes !== "stores" && variant !== "follower";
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
}
