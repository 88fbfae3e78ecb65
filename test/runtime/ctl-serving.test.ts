/** `rutile ctl serving` against real nodes, and a status port that stands for another store's. */
import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { suite } from "../harness.ts";
import { ctlWith } from "./ctl-command.ts";
import { eventually } from "./eventually.ts";
import { startSmallCluster } from "./small-cluster.ts";

const test = suite("runtime/ctl-serving");

test("a node is ready only if it serves with the command's release", async () => {
  let status = 503;
  const server = createServer((_, response) =>
    response.writeHead(status).end(status === 200 ? '{"version":"0.1.0"}' : "catching up"),
  ).listen(0, "127.0.0.1");
  await once(server, "listening");
  const cluster = await startSmallCluster({ pd: { "replication.max-replicas": 1 } });
  const ctl = ctlWith(`--pd=${cluster.pd}`);
  try {
    await ctl.says("serving 127.0.0.1 --wait 1m", /^0 .*serves with release/s);
    await ctl.says("serving nowhere", /^1 no store or member is named nowhere/);
    const { port } = server.address() as AddressInfo;
    await cluster.add("other", 0, { "server.advertise-status-addr": { host: "127.0.0.1", port } });
    await eventually("the other store is not ready", async () =>
      /^1 store \d+: catching up/.test(await ctl("serving 127.0.0.1")),
    );
    status = 200;
    await ctl.says("serving 127.0.0.1", /^1 store \d+: runs release 0\.1\.0, not/);
    await cluster.stopNode(cluster.store);
    await ctl.says(`serving ${cluster.store.endpoints["addr"]}`, /^1 store \d+: cannot reach/);
    await ctl.says("serving pd0", /^0 /);
  } finally {
    server.close();
    await cluster.stop();
  }
});

test.run();
