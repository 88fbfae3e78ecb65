/**
 * Stores before feature level 5 neither state the length of their promises nor read that of others
 * (`engine/raft/promise.ts`). The engine assumes the default for them. A starting store also asks
 * their status ports, and fits its own timeouts to theirs where the default is not enough.
 */
import { allows } from "../../engine/base/features.ts";
import { DEFAULT_PROMISE_MS, LEASE_PERCENT, leaseEnd } from "../../engine/raft/promise.ts";
import type { RaftConfig } from "../../engine/raft/types.ts";
import type { NodeTls } from "../network/tls.ts";
import { pageAt } from "../peers/member-directory.ts";

export type Timeouts = Pick<RaftConfig, "electionMs" | "leaseMs">;

const ASK_WITHIN_MS = 1000;
const MAX_STORES = 256;

interface Levels {
  readonly nodes?: readonly { readonly kind: string; readonly id: number; supports: number }[];
}

interface Stores {
  readonly stores: readonly {
    readonly store: { readonly id: number; readonly address: string; status_address: string };
  }[];
}

interface StoreSettings {
  readonly address?: string;
  readonly region?: { readonly raft?: Partial<Timeouts> };
}

/** Undefined if `own` is safe beside these stores. */
export function fitTimeouts(own: Timeouts, older: readonly Timeouts[]): Timeouts | undefined {
  const promiseMs = Math.ceil(
    (Math.max(0, ...older.map((one) => one.leaseMs)) * 100) / LEASE_PERCENT,
  );
  const leaseMs = Math.min(...older.map(({ electionMs }) => leaseEnd(own, 0, electionMs)));
  const promisesLess = promiseMs > Math.max(own.electionMs, DEFAULT_PROMISE_MS);
  const countsOnMore = leaseMs < leaseEnd(own, 0);
  if (!promisesLess && !countsOnMore) return undefined;
  return {
    electionMs: promisesLess ? promiseMs : own.electionMs,
    leaseMs: countsOnMore ? leaseMs : own.leaseMs,
  };
}

/** Those of the older stores that answer in time. `self` is this store's address. */
export async function olderTimeouts(
  pdEndpoints: readonly string[],
  self: string,
  tls: NodeTls | undefined,
): Promise<readonly Timeouts[]> {
  const ask = async <T>(address: string, path: string): Promise<T> => {
    const origin = `${tls === undefined ? "http" : "https"}://${address}`;
    return JSON.parse(await pageAt(origin, path, tls, ASK_WITHIN_MS)) as T;
  };
  const listOlder = async (pd: string): Promise<Stores["stores"]> => {
    const [{ stores }, { nodes = [] }] = await Promise.all([
      ask<Stores>(pd, "/pd/api/v1/stores?wait=false"),
      // Release 0.1.0 lacks this page.
      ask<Levels>(pd, "/pd/api/v1/feature-level").catch((): Levels => ({})),
    ]);
    const newer = nodes.filter(
      ({ kind, supports }) => kind === "store" && allows(supports, "promise_lengths"),
    );
    return stores.filter(
      ({ store }) => store.address !== self && newer.every(({ id }) => id !== store.id),
    );
  };
  const older = await Promise.any(pdEndpoints.map(listOlder)).catch(() => []);
  const answers = await Promise.allSettled(
    older.slice(0, MAX_STORES).map(async ({ store }): Promise<readonly Timeouts[]> => {
      const { address, region } = await ask<StoreSettings>(store.status_address, "/config");
      const { electionMs, leaseMs } = region?.raft ?? {};
      // A status address on loopback may lead to another store.
      if (address !== store.address || !isTime(electionMs) || !isTime(leaseMs)) return [];
      return [{ electionMs, leaseMs }];
    }),
  );
  return answers.flatMap((answer) => (answer.status === "fulfilled" ? answer.value : []));
}

const isTime = (value: unknown): value is number =>
  Number.isSafeInteger(value) && (value as number) >= 0;
