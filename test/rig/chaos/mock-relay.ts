/** An injector in front of a store that answers every call, without processes. */
import type { Cluster } from "../../../chaos/cluster/cluster.ts";
import type { Fault } from "../../../chaos/faults/choices.ts";
import type { Draw } from "../../../chaos/faults/draws.ts";
import { type Acted, Injector } from "../../../chaos/faults/injector.ts";
import type { Kind } from "../../../chaos/faults/kinds.ts";
import {
  type Client,
  isSuccess,
  type Outcome,
  senderOf,
  timeoutOf,
} from "../../../chaos/relay/exchange.ts";
import type { ClientHeaders } from "../../../engine/protocol/clients.ts";
import { TIKV_SERVICE, type TikvCall } from "../../../engine/protocol/services.ts";

export type Sender = Client | "python";
type Mode = "two-phase" | "async" | "one-phase";

interface MockRelay {
  /** Whether the client waits for its answers. */
  readonly state: { isOpen: boolean };
  readonly injector: Injector;
  readonly acted: readonly Acted[];
  /** The calls that have reached the store. */
  readonly arrived: readonly TikvCall[];
  readonly call: (
    method: TikvCall["method"],
    fields: object,
    isBatched?: boolean,
  ) => Promise<Outcome>;
  readonly begin: (mode?: Mode) => Record<
    "get" | "rollback" | "commit",
    (key: string) => Promise<Outcome>
  > & {
    scan(startKey: string, endKey: string): Promise<Outcome>;
  };
}

const HEADERS: Readonly<Record<Sender, ClientHeaders>> = {
  go: { "user-agent": "grpc-go/1.54.0" },
  rust: { "user-agent": "tonic/0.10.2", "grpc-accept-encoding": "gzip" },
  python: { "user-agent": "tonic/0.10.2" },
  java: { "user-agent": "grpc-java-netty/1.48.0" },
  rutile: { "user-agent": "rutile/2" },
  other: {},
};

/** `answer` gives fields of the store's responses. */
export function relayOf(
  draw: Draw,
  client: Sender = "rust",
  answer?: (call: TikvCall) => object | Promise<object | undefined> | undefined,
  cluster: Partial<Cluster> = {},
): MockRelay {
  const acted: Acted[] = [];
  const arrived: TikvCall[] = [];
  const injector = new Injector(cluster as Cluster, (one) => acted.push(one));
  injector.start(draw);
  const state = { isOpen: true };
  let now = 0n;
  const send = async (call: TikvCall): Promise<Outcome> => {
    arrived.push(call);
    const response = {
      ...TIKV_SERVICE.methods[call.method].response.make(),
      ...(await answer?.(call)),
    };
    if (call.method !== "KvPrewrite") return { ok: true, response };
    const onePcCommitTs = call.request.tryOnePc ? ++now : 0n;
    const minCommitTs = call.request.useAsyncCommit ? ++now : 0n;
    return { ok: true, response: { ...response, onePcCommitTs, minCommitTs } };
  };
  const call = (
    method: TikvCall["method"],
    fields: object,
    isBatched = client === "go",
  ): Promise<Outcome> => {
    const made = { method, request: TIKV_SERVICE.methods[method].request.make(fields) } as TikvCall;
    const forward = (): Promise<Outcome> => send(made);
    return injector.intercept({
      call: made,
      store: 0,
      ...senderOf(HEADERS[client]),
      timeoutMs: timeoutOf(made),
      isBatched,
      isOpen: () => state.isOpen,
      forward,
      send,
    });
  };
  const begin = (mode: Mode = "two-phase") => {
    const startVersion = ++now;
    return {
      get: (key: string) => call("KvGet", { key, version: startVersion }),
      scan: (startKey: string, endKey: string) =>
        call("KvScan", { startKey, endKey, limit: 10, version: startVersion }),
      rollback: (key: string) => call("KvBatchRollback", { startVersion, keys: [key] }),
      async commit(key: string): Promise<Outcome> {
        const prewritten = await call("KvPrewrite", {
          startVersion,
          primaryLock: key,
          mutations: [{ op: 0, key, value: new Uint8Array(1) }],
          tryOnePc: mode === "one-phase",
          useAsyncCommit: mode === "async",
        });
        if (mode !== "two-phase" || !isSuccess(prewritten)) return prewritten;
        return call("KvCommit", { startVersion, keys: [key], commitVersion: ++now });
      },
    };
  };
  return { state, injector, acted, arrived, call, begin };
}

export const fault = (kind: Kind, site: string, rest: Partial<Fault> = {}): Fault => ({
  kind,
  site,
  number: 1,
  moment: "request",
  variant: "time",
  seconds: 60,
  ...rest,
});
