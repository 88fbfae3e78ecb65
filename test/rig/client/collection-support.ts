/** The declarations that the tests of collections share. Each test takes a prefix of its own. */
import * as assert from "uvu/assert";
import type { Ports } from "../../../client/core/ports.ts";
import type { TikvCall } from "../../../engine/protocol/services.ts";
import {
  ClientError,
  codecs,
  type Collection,
  collection,
  type PutOptions,
  type Subspace,
  subspace,
  type Transaction,
  type TransactionOptions,
  type TxnClient,
} from "../../../client/index.ts";

export type Parcel = { code: string; depot?: string };

const byCode = { key: ["string"], of: (p: Parcel) => [p.code] as const, unique: true } as const;
const byDepot = {
  key: ["string"],
  of: (p: Parcel) => (p.depot ? ([p.depot] as const) : undefined),
} as const;

type Key = readonly [number];
type With<Names extends string> = Collection<Key, Parcel, Parcel, Record<Names, readonly [string]>>;

interface Releases {
  prefix: string;
  plain: With<never>;
  older: With<"byCode">;
  parcels: With<"byCode" | "byDepot">;
  /** Reads the records. */
  space: Subspace<Key, Parcel>;
  bypass: Bypass;
}

/** Writes of plain keys. */
interface Bypass {
  put(to: Transaction | TxnClient, key: Key, value: Parcel, options?: PutOptions): Promise<void>;
  delete(to: Transaction | TxnClient, key: Key): Promise<void>;
  /** Deletes all keys of the collection. */
  clear(client: TxnClient): Promise<number>;
}

let prefixes = 0;

/** Three releases of one collection, and writes that bypass them. */
export function releases(): Releases {
  const prefix = `parcels${++prefixes}`;
  const types = { key: ["integer"], value: codecs.json<Parcel>() } as const;
  const space = subspace(prefix, { ...types, version: 1 });
  return {
    prefix,
    plain: collection(prefix, types),
    older: collection(prefix, { ...types, indexes: { byCode } }),
    parcels: collection(prefix, { ...types, indexes: { byCode, byDepot } }),
    space,
    bypass: {
      put: (to, key, value, options) =>
        to.put(space.pack(key), `rutile/v1 ${JSON.stringify(value)}`, options),
      delete: (to, key) => to.delete(space.pack(key)),
      clear: (client) => client.deleteRange({ prefix: `\x02${prefix}\0` }),
    },
  };
}

export const EXACT = { missing: 0, stale: 0, duplicates: 0 };

export async function idsOf(rows: AsyncIterable<{ key: readonly unknown[] }>): Promise<unknown[]> {
  const ids = [];
  for await (const { key } of rows) ids.push(key[0]);
  return ids;
}

export async function failure(
  call: Promise<unknown>,
  reason: string,
  text: RegExp,
): Promise<ClientError> {
  const error = await call.then(
    () => undefined,
    (thrown: unknown) => thrown,
  );
  assert.ok(error instanceof ClientError, `it does not fail with ${reason}: ${String(error)}`);
  assert.is(error.reason, reason, error.message);
  assert.match(error.message, text, `${error.message} does not match ${String(text)}`);
  return error;
}

/** Ports that note a client's warnings, its requests to stores, and how many follow each other. */
export function observed(ports: Ports): {
  ports: Ports;
  seen: { warnings: string[]; calls: TikvCall[]; roundTrips: number };
} {
  const seen = { warnings: [] as string[], calls: [] as TikvCall[], roundTrips: 0 };
  const tikv: typeof ports.transport.tikv = async (address, call, options) => {
    const before = seen.roundTrips;
    seen.calls.push(call);
    const answer = await ports.transport.tikv(address, call, options);
    seen.roundTrips = Math.max(seen.roundTrips, before + 1);
    return answer;
  };
  const warn = (message: string): void => void seen.warnings.push(message);
  return { ports: { ...ports, warn, transport: { ...ports.transport, tikv } }, seen };
}

export const MODES: TransactionOptions[] = [false, true].flatMap((pessimistic) =>
  (["snapshot", "serializable", "read_committed"] as const).map((isolation) => ({
    pessimistic,
    isolation,
  })),
);
