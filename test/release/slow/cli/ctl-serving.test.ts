/** `rutile ctl serving` against real nodes, and a status port that stands for another store's. */
import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import * as assert from "uvu/assert";
import { localHosts } from "../../../../cli/ctl/operate/local-hosts.ts";
import { freePort } from "../../../../bench/cluster/ports.ts";
import { suite } from "../../../harness.ts";
import { makeCertificates } from "../../../rig/runtime/certificates.ts";
import { ctlWith } from "../../../rig/cli/ctl-command.ts";
import { eventually } from "../../../rig/runtime/eventually.ts";
import { startSmallCluster } from "../../../rig/server/small-cluster.ts";

const test = suite("runtime/ctl-serving");

test("a node is ready only if it serves with the command's release", async () => {
  let status = 503;
  const page = { version: "0.1.0", store_id: 0 };
  const server = createServer((_, response) =>
    response.writeHead(status).end(status === 200 ? JSON.stringify(page) : "catching up"),
  ).listen(0, "127.0.0.1");
  await once(server, "listening");
  const cluster = await startSmallCluster({ pd: { "replication.max-replicas": 1 } });
  const ctl = ctlWith(`--pd=${cluster.pd}`);
  try {
    await ctl.says(
      "serving 127.0.0.1 --wait 1m",
      /^0 .*with release \S+; member pd0 at \S+ since 2\S+Z; store \d+ at \S+ since 2\S+Z\n$/s,
    );
    await ctl.says("serving nowhere", /^1 no store or member is named nowhere/);
    await ctl.says("serving nowhere --local", /^1 no store or member is named nowhere/);
    await ctl.says("serving pd0 --local", /^0 .*; member pd0 at .*; store \d+ at/);
    const { port } = server.address() as AddressInfo;
    await cluster.add("other", 0, { "server.advertise-status-addr": { host: "127.0.0.1", port } });
    await eventually("the other store is not ready", async () =>
      /^1 store \d+: catching up/.test(await ctl("serving 127.0.0.1")),
    );
    status = 200;
    await ctl.says("serving 127.0.0.1", /^1 store \d+: another node answers/);
    page.store_id = Number(/store (\d+)/.exec(await ctl("serving 127.0.0.1"))![1]);
    await ctl.says("serving 127.0.0.1", /^1 store \d+: runs release 0\.1\.0, not/);
    await cluster.stopNode(cluster.store);
    await ctl.says(`serving ${cluster.store.endpoints["addr"]}`, /^1 store \d+: cannot reach/);
    await ctl.says("serving pd0", /^0 /);
    await ctl.says("serving pd0 --local", /^1 store \d+: /);
  } finally {
    server.close();
    await cluster.stop();
  }
});

test("only the hosts of this machine are local", async () => {
  const addresses = ["localhost:1", "localhost:2", "127.0.1.1:1", "203.0.113.77:1", ""];
  assert.equal(await localHosts(addresses), ["localhost", "127.0.1.1"]);
});

test("a status port needs a certificate for its own host or for the store's", async () => {
  const files = await makeCertificates();
  const { ca, cert, key } = files;
  const tls = { "security.cert-path": cert, "security.key-path": key };
  const cluster = await startSmallCluster({
    pd: { ...tls, "security.cacert-path": ca, "replication.max-replicas": 1 },
    tikv: { ...tls, "security.ca-path": ca },
  });
  const ctl = ctlWith(`--pd=${cluster.pd}`, `--cacert=${ca}`, `--cert=${cert}`, `--key=${key}`);
  // The first store's status port answers for each of the others.
  const statusPort = Number(cluster.store.endpoints["status-addr"]!.split(":")[1]);
  try {
    for (const [host, statusHost, answer] of [
      ["127.0.0.1", "localhost", "another node answers"],
      ["localhost", "127.0.0.1", "another node answers"],
      ["localhost", "0.0.0.0", `localhost:${statusPort}: its certificate is not accepted`],
    ] as const) {
      const port = await freePort();
      await cluster.add(statusHost, port, {
        "server.advertise-addr": { host, port },
        "server.advertise-status-addr": { host: statusHost, port: statusPort },
      });
      await eventually(answer, async () => (await ctl(`serving ${host}:${port}`)).includes(answer));
    }
  } finally {
    await cluster.stop();
    files.remove();
  }
});

test.run();
