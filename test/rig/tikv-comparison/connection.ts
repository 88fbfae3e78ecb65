/** The gRPC connections to one system, with the routes and timestamps that its calls need. */
import { EMPTY_KEY, type Key } from "../../../engine/base/bytes.ts";
import { composeTimestamp } from "../../../engine/base/timestamp.ts";
import type { Peer, Region } from "../../../engine/protocol/gen/metapb.ts";
import { RequestHeader } from "../../../engine/protocol/gen/pdpb.ts";
import { PD_SERVICE } from "../../../engine/protocol/services.ts";
import {
  type CallOptions,
  createGrpcClient,
  type GrpcClient,
} from "../../../runtime/grpc/client.ts";
import { eventually } from "../runtime/eventually.ts";
import type { System } from "./systems.ts";

export interface Route {
  readonly region: Region;
  readonly leader: Peer;
}

/** Rutile answers TiKV's Go client without any of its protections, as TiKV does. */
export const STREAM_OPTIONS: CallOptions = { metadata: { "user-agent": "grpc-go/1.64.0" } };
export const CALL_OPTIONS: CallOptions = { ...STREAM_OPTIONS, timeoutMs: 60_000 };

/** Each timestamp has unused ones below it, so that no calculated commit equals it by chance. */
const TIMESTAMPS_PER_DRAW = 10;

const { GetMembers, GetRegion, GetStore, Tso } = PD_SERVICE.methods;

export class Connection {
  readonly system: System;
  readonly pd: GrpcClient;
  store!: GrpcClient;
  storeId = 0;
  header: RequestHeader = RequestHeader.make();

  private constructor(system: System) {
    this.system = system;
    this.pd = createGrpcClient(system.pd);
  }

  /** Resolves when the store has reported to the placement driver. */
  static async open(system: System): Promise<Connection> {
    const connection = new Connection(system);
    const { pd } = connection;
    const members = await pd.unary(GetMembers, GetMembers.request.make(), CALL_OPTIONS);
    if (!members.ok) throw new Error(`${system.name}'s PD names no members: ${members.message}`);
    const header = RequestHeader.make({ clusterId: members.response.header!.clusterId });
    connection.header = header;
    const { storeId } = (await connection.routeOf(EMPTY_KEY)).leader;
    connection.storeId = storeId;
    await eventually(`the report of ${system.name}'s store`, async () => {
      const found = await pd.unary(
        GetStore,
        GetStore.request.make({ header, storeId }),
        CALL_OPTIONS,
      );
      if (!found.ok || !found.response.stats?.capacity) return false;
      connection.store = createGrpcClient(found.response.store!.address);
      return true;
    });
    return connection;
  }

  async now(): Promise<bigint> {
    const request = Tso.request.make({ header: this.header, count: TIMESTAMPS_PER_DRAW });
    const drawn = await this.pd.unary(Tso, request, CALL_OPTIONS);
    if (!drawn.ok) throw new Error(`${this.system.name} gives no timestamp: ${drawn.message}`);
    const { physical, logical } = drawn.response.timestamp!;
    return composeTimestamp(physical, logical);
  }

  /** `regionKey` has the form of the regions' bounds. */
  async routeOf(regionKey: Key): Promise<Route> {
    const request = GetRegion.request.make({ header: this.header, regionKey });
    let route: Route | undefined;
    await eventually(`a route of ${this.system.name}`, async () => {
      this.system.assertRunning();
      const found = await this.pd.unary(GetRegion, request, CALL_OPTIONS);
      const { region, leader } = found.ok ? found.response : {};
      if (region !== undefined && leader?.storeId) route = { region, leader };
      return route !== undefined;
    });
    return route!;
  }

  close(): Promise<void> {
    this.pd.close();
    this.store.close();
    return this.system.stop();
  }
}
