/**
 * Where the members of one cluster's placement driver answer. An address can pass to another
 * cluster, so only answers with the pinned cluster id count.
 */
import type { GetMembersResponse } from "../../../engine/protocol/gen/pdpb.ts";

/**
 * Members join and leave, so the list is read again even while the leader answers. The
 * removal of a member counts on this interval (`placement/new-members.ts`).
 */
export const REFRESH_MEMBERS_MS = 5000;

/** What one endpoint has said about the leader. */
export type Lookup =
  | { readonly type: "leader"; readonly leader: string; readonly cluster: bigint }
  | {
      readonly type: "other_cluster";
      readonly problem: string;
      readonly leader: string | undefined;
    }
  | { readonly type: "failed"; readonly problem: string };

export class Members {
  /** The pinned id. While it is 0, any cluster's answer counts. */
  cluster = 0n;
  /** The configured endpoints stay: they may be names or proxies that follow the members. */
  readonly #configured: readonly string[];
  #byName: ReadonlyMap<string, readonly string[]> = new Map();

  constructor(configured: readonly string[]) {
    this.#configured = [...configured];
  }

  endpoints(): readonly string[] {
    return [...new Set([...this.#configured, ...[...this.#byName.values()].flat()])];
  }

  /** Takes the list of members from an answer of this cluster. */
  read({ header, leader, members }: GetMembersResponse): Lookup {
    const cluster = header?.clusterId ?? 0n;
    const failed: Lookup = {
      type: "failed",
      problem: header?.error?.message ?? "no leader is elected",
    };
    if (cluster === 0n) return failed;
    const [endpoint] = leader?.clientUrls.map(endpointOf) ?? [];
    const problem = this.mismatch(cluster);
    if (problem !== undefined) return { type: "other_cluster", problem, leader: endpoint };
    // A member without a leader may have missed changes, so its list removes nobody.
    const byName = new Map(endpoint === undefined ? this.#byName : []);
    for (const { name, clientUrls } of members) {
      // A member knows the URLs only of those that have answered it since its start.
      const known = this.#byName.get(name) ?? [];
      byName.set(name, clientUrls.length === 0 ? known : clientUrls.map(endpointOf));
    }
    this.#byName = byName;
    return endpoint === undefined ? failed : { type: "leader", leader: endpoint, cluster };
  }

  /** Why an answer with this cluster id does not count, if so. */
  mismatch(cluster: bigint): string | undefined {
    if (cluster === 0n || this.cluster === 0n || cluster === this.cluster) return undefined;
    return `it belongs to cluster ${cluster}, not ${this.cluster}`;
  }
}

export const describeFailures = (failures: ReadonlyMap<string, string>): string =>
  [...failures].map(([endpoint, cause]) => `${endpoint}: ${cause}`).join("; ");

/** `host:port` of a URL or of an address. */
const endpointOf = (url: string): string => url.replace(/^https?:\/\//, "").replace(/\/$/, "");
