/** Three PD members and three stores, addressed through a member that does not lead. */
import { once } from "node:events";
import { request } from "node:http";
import type { IncomingMessage } from "node:http";
import { eventually } from "../runtime/eventually.ts";
import { startSmallCluster } from "../server/small-cluster.ts";
import type { SmallCluster } from "../server/small-cluster.ts";

export interface RegionJson {
  readonly id: number;
  readonly start_key: string;
  readonly leader: { readonly store_id: number } | null;
  readonly peers: readonly { readonly store_id: number; readonly role_name: string }[];
  readonly pending_peers: readonly unknown[];
}

export interface Api {
  readonly cluster: SmallCluster;
  readonly follower: string;
  readonly leader: string;
  readonly stores: readonly number[];
  /** For a route such as `POST /config`: the status, a space and the body. */
  readonly send: (route: string, body?: unknown) => Promise<string>;
  /** Throws unless the status is 200. */
  readonly ok: <T = unknown>(route: string, body?: unknown) => Promise<T>;
  readonly regions: (path?: string) => Promise<readonly RegionJson[]>;
}

interface MemberJson {
  readonly client_urls: readonly string[];
}

export async function withApi(body: (api: Api) => Promise<void>): Promise<void> {
  const tikv = {
    "raftstore.pd-heartbeat-tick-interval": 200,
    "raftstore.pd-store-heartbeat-tick-interval": 500,
  };
  const cluster = await startSmallCluster({ members: 3, tikv });
  let url = `http://${cluster.pd}`;
  const send: Api["send"] = (route, value) =>
    exchange(url, route, value === undefined ? "" : JSON.stringify(value));
  const ok = async <T>(route: string, value?: unknown): Promise<T> => {
    const reply = await send(route, value);
    if (!reply.startsWith("200 ")) throw new Error(`${route}: ${reply}`);
    return JSON.parse(reply.slice(4)) as T;
  };
  const regions: Api["regions"] = async (path = "") =>
    (await ok<{ regions: RegionJson[] }>(`GET /regions${path}`)).regions;
  try {
    await cluster.add("second");
    await cluster.add("third");
    await eventually("schedulers are paused", async () =>
      (await send("POST /schedulers/all", { delay: 600 })).startsWith("200"),
    );
    let stores: number[] = [];
    await eventually("three voters", async () => {
      const [first] = await regions();
      stores = (first?.peers ?? [])
        .filter((peer) => peer.role_name === "Voter")
        .map((peer) => peer.store_id);
      return stores.length === 3 && first?.pending_peers.length === 0;
    });
    const listed = await ok<{ members: MemberJson[]; leader: MemberJson }>("GET /members");
    const leader = listed.leader.client_urls[0]!;
    url = listed.members.flatMap((member) => member.client_urls).find((one) => one !== leader)!;
    await body({ cluster, follower: url, leader, stores, send, ok, regions });
  } finally {
    await cluster.stop();
  }
}

/** Not `fetch`: one of PD's routes is a GET with a body. */
async function exchange(url: string, route: string, body: string): Promise<string> {
  const [method, path] = route.split(" ");
  const headers = { "content-length": Buffer.byteLength(body) };
  const outgoing = request(`${url}/pd/api/v1${path}`, { method, headers, agent: false }).end(body);
  const [response] = (await once(outgoing, "response")) as [IncomingMessage];
  return `${response.statusCode} ${(await response.toArray()).join("").trim()}`;
}
