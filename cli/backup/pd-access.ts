/** PD's HTTP API and etcd store for a backup or restore, with retries across the members. */
import type { Key } from "../../engine/base/bytes.ts";
import { clusterInfo } from "../../backup/core/pd-calls.ts";
import { backoffOf, type Calling } from "../../backup/core/ports.ts";
import type { Cluster } from "../../client/core/routing/cluster.ts";
import {
  DeleteRangeRequest,
  PutRequest,
  RangeRequest,
} from "../../engine/protocol/gen/etcdserverpb.ts";
import type { KeyValue } from "../../engine/protocol/gen/mvccpb.ts";
import { ETCD_KV_SERVICE } from "../../engine/protocol/services.ts";
import type { Connection } from "../common/connection.ts";
import { CommandError, EXIT } from "../common/failure.ts";
import { pdRequest } from "../common/pd-http.ts";
import { createGrpcClient } from "../../runtime/grpc/client.ts";
import type { Method } from "../../runtime/grpc/method.ts";
import { CANCELLED, DEADLINE_EXCEEDED, UNAVAILABLE } from "../../runtime/grpc/status.ts";

/** After this long, the leader is looked up again. */
const ATTEMPT_MS = 15_000;
const PAGE_KEYS = 256;
const TRANSIENT: readonly number[] = [CANCELLED, DEADLINE_EXCEEDED, UNAVAILABLE];

/** A refusal is a `CommandError`. Every request must be safe to repeat. */
export class PdAccess {
  readonly #run: Calling;
  readonly #cluster: Cluster;
  readonly #connection: Connection;

  constructor(run: Calling, connection: Connection) {
    this.#run = run;
    this.#cluster = run.connect("transactional", undefined);
    this.#connection = connection;
  }

  /** `path` is below `/pd/api/`. With a body, the request is a POST. */
  http<T>(path: string, body?: object): Promise<T> {
    const method = body === undefined ? "GET" : "POST";
    return this.#retry((endpoint, signal) => {
      const connection = { ...this.#connection, endpoints: [endpoint], timeoutMs: ATTEMPT_MS };
      return pdRequest<T>(connection, `/pd/api/${path}`, { method, body, signal });
    });
  }

  async isTikv(): Promise<boolean> {
    return (await clusterInfo(this.#run, this.#cluster)).isTikv;
  }

  async readRange(start: Key, rangeEnd: Key): Promise<KeyValue[]> {
    const pairs: KeyValue[] = [];
    for (let key = start; ; key = `${pairs.at(-1)!.key}\0` as Key) {
      const request = RangeRequest.make({ key, rangeEnd, limit: PAGE_KEYS });
      const { kvs, more } = await this.#grpc(ETCD_KV_SERVICE.methods.Range, request);
      pairs.push(...kvs);
      if (!more) return pairs;
    }
  }

  async delete(key: Key): Promise<void> {
    await this.#grpc(ETCD_KV_SERVICE.methods.DeleteRange, DeleteRangeRequest.make({ key }));
  }

  async put(key: Key, value: Uint8Array): Promise<void> {
    await this.#grpc(ETCD_KV_SERVICE.methods.Put, PutRequest.make({ key, value }));
  }

  #grpc<Request, Response>(method: Method<Request, Response>, request: Request): Promise<Response> {
    return this.#retry(async (endpoint, signal) => {
      const client = createGrpcClient(endpoint, this.#connection.options.tls);
      const result = await client
        .unary(method, request, { timeoutMs: ATTEMPT_MS, signal })
        .finally(() => client.close());
      if (result.ok) return result.response;
      const status = TRANSIENT.includes(result.code) ? EXIT.unavailable : EXIT.refused;
      throw new CommandError(status, result.message);
    });
  }

  async #retry<T>(attempt: (endpoint: string, signal: AbortSignal) => Promise<T>): Promise<T> {
    const { stop } = this.#run;
    const backoff = backoffOf(this.#run, this.#cluster);
    for (;;) {
      // HTTP and etcd requests carry no cluster id, so each attempt first finds this cluster's
      // leader.
      const leader = await this.#cluster.placement.findLeader(backoff);
      const aborter = new AbortController();
      const abort = (): void => aborter.abort();
      stop.addEventListener("abort", abort);
      try {
        return await attempt(leader, aborter.signal);
      } catch (error) {
        if (!(error instanceof CommandError) || error.status !== EXIT.unavailable) throw error;
        await backoff.wait("placement_rpc", error.message);
      } finally {
        stop.removeEventListener("abort", abort);
      }
    }
  }
}
