/** A client that is given another port of a node learns which, and is not told to use TLS. */
import type { Socket } from "node:net";
import * as assert from "uvu/assert";
import { reachCluster } from "../../../cli/common/pd-http.ts";
import { GetMembersRequest } from "../../../engine/protocol/gen/pdpb.ts";
import { PD_METHODS } from "../../../engine/protocol/services.ts";
import { createGrpcClient } from "../../../runtime/grpc/client.ts";
import { listen, type Protocols } from "../../../runtime/network/demux.ts";
import { suite } from "../../harness.ts";

const test = suite("runtime/wrong-port");

const serve = (socket: Socket): void => void socket.destroy();
const PORTS: Readonly<Record<string, Protocols>> = {
  "the peer port of a placement member": { peer: serve, http1: serve },
  "the port of a store": { peer: serve, http2: serve },
  "a status port": { http1: serve },
};

/** Each resolves to its error message. */
const CLIENTS = {
  async http2(address: string): Promise<string> {
    const client = createGrpcClient(address);
    const result = await client.unary(PD_METHODS.GetMembers, GetMembersRequest.make());
    client.close();
    return result.ok ? "" : result.message;
  },
  http1: (address: string): Promise<string> =>
    reachCluster({ endpoints: [address], options: {}, timeoutMs: 30_000 }).then(() => "", String),
};

for (const [name, protocols] of Object.entries(PORTS)) {
  for (const protocol of ["http2", "http1"] as const) {
    if (protocols[protocol] !== undefined) continue;
    test(`${name} names itself to a client of ${protocol}`, async () => {
      const listening = await listen({ host: "127.0.0.1", port: 0 }, protocols);
      if (!listening.ok) throw new Error(listening.detail);
      const message = await CLIENTS[protocol](`127.0.0.1:${listening.listener.address.port}`);
      listening.listener.stop();
      assert.match(message, `wrong port: this is ${name}`, message);
      assert.not.match(message, /tls/i);
    });
  }
}

test.run();
