/** What the checks of gRPC, HTTP and peer connections share: callers' rights, and the audit log. */
import { callerOf, type Rights, rightsOf } from "../../engine/access/rights.ts";
import type { Refusal } from "../../engine/access/verdict.ts";
import type { AccessPolicy } from "../../engine/protocol/gen/accesspb.ts";
import type { PermissionSettings } from "../config/permissions.ts";
import type { Client } from "../../runtime/network/tls.ts";
import type { AuditLog } from "./audit.ts";
import { callersIn } from "../service/callers-header.ts";

const MAX_CACHED_NAMES = 4096;

export class Callers {
  readonly audit: AuditLog;
  readonly enforces: boolean;
  readonly #settings: PermissionSettings;
  readonly #policy: () => AccessPolicy | undefined;
  readonly #cache = new Map<string, Rights>();
  #cached: AccessPolicy | undefined;

  /** `policy` is undefined while the node has no current one. */
  constructor(
    settings: PermissionSettings,
    policy: () => AccessPolicy | undefined,
    audit: AuditLog,
  ) {
    this.audit = audit;
    this.enforces = settings.enforces;
    this.#settings = settings;
    this.#policy = policy;
  }

  /** Returns the rights of the client, or of the caller that a node names in `header`. */
  of(client: Client | undefined, header?: string | readonly string[]): Rights {
    return this.named(callerOf(this.#settings, client?.name ?? "", callersIn(header)));
  }

  /** The same object as long as the policy stays the same. */
  named(name: string): Rights {
    const policy = this.#policy();
    if (policy !== this.#cached || this.#cache.size >= MAX_CACHED_NAMES) this.#cache.clear();
    this.#cached = policy;
    let rights = this.#cache.get(name);
    if (rights === undefined)
      this.#cache.set(name, (rights = rightsOf(this.#settings, policy, name)));
    return rights;
  }

  /** Logs the refusal. False in audit mode, where the call goes on. */
  refuses(refusal: Refusal, call: string, client: Client | undefined): boolean {
    if (refusal.type === "denied" && refusal.isExpected !== true) {
      const { user, right, keys, place } = refusal;
      const remote = client?.remote;
      const event = { user, call, remote, lacks: right, in: place, key: keys || undefined };
      this.audit.writeLimited("warn", this.enforces ? "refused" : "would be refused", event);
    }
    return this.enforces;
  }
}
