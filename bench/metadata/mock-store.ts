/** A store without data, on a loopback port. It has no locks, and its change feed has no rows. */
import { once } from "node:events";
import { type AddressInfo, createServer } from "node:net";
import * as cdc from "../../engine/protocol/gen/cdcpb.ts";
import { ScanLockResponse } from "../../engine/protocol/gen/kvrpcpb.ts";
import {
  type BatchCommandsRequest,
  BatchCommandsResponse,
} from "../../engine/protocol/gen/tikvpb.ts";
import {
  CHANGE_DATA_SERVICE,
  HEALTH_SERVICE,
  TIKV_SERVICE,
} from "../../engine/protocol/services.ts";
import { UNIMPLEMENTED } from "../../engine/protocol/status.ts";
import type { Handler, ServerCall } from "../../runtime/grpc/server-call.ts";
import { createGrpcServer } from "../../runtime/grpc/server.ts";
import { createHealth } from "../../server/service/health.ts";

const NO_LOCKS = { cmd: { case: "scanLock", value: ScanLockResponse.make() } } as const;
const INITIALIZED = {
  case: "entries",
  value: { entries: [cdc.Event_Row.make({ type: cdc.Event_LogType.INITIALIZED })] },
} as const;

/** Mutable: what all mock stores share. */
export interface MockLoad {
  delayMs: number;
  scans: number;
  /** The greatest number of scans that one store had at once. */
  mostScans: number;
  subscriptions: number;
  /** Each function sends a resolved ts for all subscriptions of one stream. */
  readonly feeds: ((ts: bigint) => void)[];
}

export interface MockStore {
  readonly address: string;
  close(): Promise<void>;
}

export async function startMockStore(load: MockLoad): Promise<MockStore> {
  const health = createHealth([]);
  health.set(true);
  const grpc = createGrpcServer({
    maxMessageBytes: 16 << 20,
    services: [
      { service: TIKV_SERVICE, handler: lockScans(load) },
      { service: CHANGE_DATA_SERVICE, handler: changeFeed(load) },
      { service: HEALTH_SERVICE, handler: health.handler },
    ],
  });
  const server = createServer({ noDelay: true }, (socket) => grpc.accept(socket));
  await once(server.listen(0, "127.0.0.1"), "listening");
  return {
    address: `127.0.0.1:${(server.address() as AddressInfo).port}`,
    async close() {
      server.close();
      await grpc.close(0);
    },
  };
}

function lockScans(load: MockLoad): Handler {
  let running = 0;
  return {
    message(call, message) {
      if (call.method.path !== TIKV_SERVICE.methods.BatchCommands.path)
        return call.end(UNIMPLEMENTED, "a mock store only scans locks");
      const { requests, requestIds } = message as BatchCommandsRequest;
      const responses = requests.map(({ cmd }) =>
        cmd?.case === "scanLock" ? NO_LOCKS : { cmd: undefined },
      );
      const scans = responses.filter((response) => response === NO_LOCKS).length;
      load.scans += scans;
      load.mostScans = Math.max(load.mostScans, (running += scans));
      return void setTimeout(() => {
        running -= scans;
        call.send(BatchCommandsResponse.make({ requestIds, responses }));
      }, load.delayMs);
    },
  };
}

/** As in a real store, a subscription becomes idle in the round after its first resolved ts. */
class Subscriptions {
  /** The regions that have had no round yet, and one round, by request id. */
  #added = new Map<bigint, number[]>();
  #active = new Map<bigint, number[]>();
  readonly #idle = new Set<number>();

  add(requestId: bigint, regionId: number): void {
    if (this.#added.get(requestId)?.push(regionId) === undefined)
      this.#added.set(requestId, [regionId]);
  }

  resolve(call: ServerCall, ts: bigint): void {
    const events: cdc.Event[] = [];
    for (const [requestId, regions] of this.#active) {
      for (const regionId of regions) {
        events.push(cdc.Event.make({ regionId, requestId, idle: {} }));
        this.#idle.add(regionId);
      }
    }
    for (const regionId of this.#idle)
      events.push(cdc.Event.make({ regionId, idleResolvedTs: ts }));
    if (events.length > 0) call.send(cdc.ChangeDataEvent.make({ events }));
    for (const [requestId, regions] of this.#added)
      call.send(cdc.ChangeDataEvent.make({ resolvedTs: { regions, ts, requestId } }));
    this.#active = this.#added;
    this.#added = new Map();
  }
}

function changeFeed(load: MockLoad): Handler {
  const open = (call: ServerCall): Subscriptions => {
    const subscribed = new Subscriptions();
    call.context = subscribed;
    load.feeds.push((ts) => subscribed.resolve(call, ts));
    return subscribed;
  };
  return {
    message(call, message) {
      const subscribed = call.context instanceof Subscriptions ? call.context : open(call);
      const { regionId, requestId, request } = message as cdc.ChangeDataRequest;
      if (request?.case === "deregister") return;
      load.subscriptions += 1;
      subscribed.add(requestId, regionId);
      const events = [cdc.Event.make({ regionId, requestId, event: INITIALIZED })];
      call.send(cdc.ChangeDataEvent.make({ events }));
    },
  };
}
