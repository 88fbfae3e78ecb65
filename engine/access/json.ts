/** Users and roles as PD's HTTP API prints them, and as a backup stores them. */

export interface GrantJson {
  readonly access: "read" | "write";
  readonly keyspace?: string | undefined;
  readonly mode: "both" | "raw" | "transactional";
  /** The prefix, in hex. */
  readonly prefix: string;
}

export interface PermissionsJson {
  readonly revision: number;
  readonly users: readonly { readonly name: string; readonly roles: readonly string[] }[];
  readonly roles: readonly { readonly name: string; readonly grants: readonly GrantJson[] }[];
  readonly stores: readonly {
    readonly id: number;
    readonly address: string;
    /** `unknown`: the store has not reported to this leader lately. */
    readonly mode: "enforce" | "audit" | "off" | "unknown";
    readonly revision?: number | undefined;
  }[];
}
