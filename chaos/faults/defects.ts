/**
 * Notices when a client meets the cause of a defect in docs/reference/client-defects.md. The relay
 * cannot see what the client then tells the program, so a report only says that it may be the
 * cause. It also notices missed deadlines, and borders that a client may fail to decode.
 */
import type * as rpc from "../../engine/protocol/gen/kvrpcpb.ts";
import { INCOMPLETE_SCAN } from "../../engine/protocol/protections.ts";
import type { Client, Outcome } from "../relay/exchange.ts";
import { CATALOG } from "./catalog.ts";
import type { Fault } from "./choices.ts";
import type { Target } from "./traffic/targets.ts";

/** Python's client wraps Rust's. Defects that Rutile prevents are in `cluster/protections.ts`. */
const DEFECTS = {
  skippedKeys:
    "Rust, Python: while PD's leader was down, a commit or raw batch may have skipped keys and reported success",
  busy: "Rust, Python: a store was busy or had just become leader, and the client does not repeat such a call",
  refusedScan: "Rust, Python: a store failed a raw scan that the client would have got wrong",
  asynchronousCommit:
    "Rust, Java: it met the lock of an asynchronous commit that was cut off, which it does not finish",
  lateWrite: "TiKV's clients: a raw write arrived after its repeat, and can overwrite a later one",
} as const;

type Defect = keyof typeof DEFECTS;

/** A client's clock has started before its request reaches the relay. */
const DEADLINE_SHARE = 0.8;
const JAVA_DEADLINE = "  Java's client takes a longer one from -Dtikv.grpc.timeout_in_ms=10s.";
/** A transactional client fails at its first lookup, so the relay may never see it. */
const RAW_BORDER = [
  "A region was split at a raw key. If the program also has transactions, their client cannot decode",
  "that border, as on TiKV. Test them apart, or use --faults absorbed, which leaves no such border.",
];

export class Defects {
  readonly #met = new Set<Defect>();
  readonly #clients = new Set<Client>();
  /**
   * The requests that have missed their deadline, the shortest such deadline, and their clients.
   */
  readonly #late = { count: 0, timeoutMs: Infinity, clients: new Set<Client>() };
  #hasRawBorder = false;
  #hasOutage = false;
  #hasCutAsynchronous = false;

  noteFault({ kind, variant }: Fault, { exchange }: Target): void {
    const { stops, group } = CATALOG[kind];
    const { call, client } = exchange;
    // Clients do not call a follower of PD.
    if (stops !== undefined) this.#hasOutage ||= stops.nodes !== "stores" && variant !== "follower";
    if (kind === "late-write" && variant === "key" && client !== "rutile")
      this.#met.add("lateWrite");
    if (group === "call-failures" && call.method === "KvPrewrite")
      this.#hasCutAsynchronous ||= call.request.useAsyncCommit;
  }

  noteRawBorder(): void {
    this.#hasRawBorder = true;
  }

  /** For each answer that a client gets, `ms` after its request. */
  noteAnswer(target: Target, outcome: Outcome, ms: number): void {
    const { client, timeoutMs, isOpen } = target.exchange;
    this.#clients.add(client);
    if ((!outcome.ok || !isOpen()) && ms >= timeoutMs * DEADLINE_SHARE) {
      this.#late.count += 1;
      this.#late.timeoutMs = Math.min(this.#late.timeoutMs, timeoutMs);
      this.#late.clients.add(client);
    }
    if (!outcome.ok && outcome.message.startsWith(INCOMPLETE_SCAN)) this.#met.add("refusedScan");
    if (!outcome.ok || (client !== "rust" && client !== "java")) return;
    const status = outcome.response as Partial<rpc.CheckTxnStatusResponse>;
    if (this.#hasCutAsynchronous && status.lockInfo?.useAsyncCommit === true)
      this.#met.add("asynchronousCommit");
    if (client !== "rust") return;
    const { regionError } = status;
    if (regionError?.serverIsBusy ?? regionError?.maxTimestampNotSynced) this.#met.add("busy");
  }

  /** The lines for a report, or none. */
  describe(): readonly string[] {
    return [
      ...this.#describeDefects(),
      ...this.#describeLate(),
      ...(this.#hasRawBorder ? RAW_BORDER : []),
    ];
  }

  #describeLate(): readonly string[] {
    const { count, timeoutMs, clients } = this.#late;
    if (count === 0) return [];
    const requests = count === 1 ? "1 request" : `${count} requests`;
    return [
      `${requests} got no answer within the client's own deadline, the shortest of ${Math.round(timeoutMs)} ms.`,
      ...(clients.has("java") ? [JAVA_DEADLINE] : []),
    ];
  }

  #describeDefects(): readonly string[] {
    const met = new Set(this.#met);
    if (this.#hasOutage && this.#clients.has("rust")) met.add("skippedKeys");
    if (met.size === 0) return [];
    return [
      "A known defect of the client may be the cause (docs/reference/client-defects.md):",
      ...[...met].map((name) => `  ${DEFECTS[name]}`),
    ];
  }
}
