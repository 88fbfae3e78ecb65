/** Which certificates a port admits, and what is said before and after one expires. */
import { once } from "node:events";
import { readFileSync } from "node:fs";
import * as assert from "uvu/assert";
import { reachCluster } from "../../../cli/common/pd-http.ts";
import { certificateWarnings } from "../../../cli/ctl/live/certificates.ts";
import { pdSettings } from "../../../server/config/pd.ts";
import { tikvSettings } from "../../../server/config/tikv.ts";
import { formatAddress } from "../../../runtime/network/address.ts";
import { describeExpiry, expiryOf } from "../../../runtime/network/certificate-expiry.ts";
import { expiryFamily } from "../../../server/status/certificate-status.ts";
import { expiryLog } from "../../../runtime/network/certificate-reload.ts";
import { listen } from "../../../runtime/network/demux.ts";
import type { Listener } from "../../../runtime/network/demux.ts";
import { connectTo } from "../../../runtime/network/tls.ts";
import type { NodeTls } from "../../../runtime/network/tls.ts";
import { afterRun, suite } from "../../harness.ts";
import {
  type AltName,
  certify,
  type Identity,
  makeCertificates,
} from "../../rig/runtime/certificates.ts";

const test = suite("runtime/network: certificates");
const DAY_MS = 86_400_000;
const NOW_MS = Math.floor(Date.now() / 1000) * 1000;
const LOOPBACK = { type: "ip", value: "127.0.0.1" } as const;

/** Valid from a year ago for `days` more. Without `issuer` it is an authority. */
const make = (
  name: string,
  days: number,
  issuer?: Identity,
  altNames?: AltName[],
): Promise<Identity> =>
  certify(name, {
    notBefore: new Date(NOW_MS - 365 * DAY_MS),
    notAfter: new Date(NOW_MS + days * DAY_MS),
    issuer,
    altNames,
  });

const authority = await make("authority", 1000);

async function tlsOf(name: string, days: number, altNames?: AltName[]): Promise<NodeTls> {
  const { cert, private: key } = await make(name, days, authority, altNames);
  const ca = Buffer.from(authority.cert);
  return { ca, cert: Buffer.from(cert), key: Buffer.from(key), allowedNames: [] };
}

async function portOf(tls: NodeTls, told = (_: string): void => undefined): Promise<Listener> {
  const listening = await listen(
    { host: "127.0.0.1", port: 0 },
    { peer: (socket) => void (told("admitted"), socket.destroy()), rejected: told },
    tls,
  );
  assert.ok(listening.ok);
  afterRun(() => listening.listener.stop());
  return listening.listener;
}

/** "admitted", or the reason that the server logs. */
async function verdictOn(server: NodeTls, client: NodeTls): Promise<string> {
  const events = new EventTarget();
  let verdict = "";
  const { address } = await portOf(server, (text) => {
    verdict = text;
    events.dispatchEvent(new Event("told"));
  });
  const { socket } = connectTo(address, client);
  socket.on("error", () => undefined).write("RUTILE");
  await once(events, "told");
  socket.destroy();
  return verdict;
}

test("a port admits the alternative names that contain an allowed one", async () => {
  const allowedAltNames = ["app.example", "spiffe://prod/", "10.0.0.7", "fd00::a"];
  const server = { ...(await tlsOf("node", 100, [LOOPBACK])), allowedAltNames };
  const cases: readonly (readonly [AltName[] | undefined, boolean])[] = [
    [[LOOPBACK, { type: "dns", value: "app.example" }], true],
    [[{ type: "url", value: "spiffe://prod/a,b" }], true],
    [[{ type: "ip", value: "10.0.0.7" }], true],
    [[{ type: "ip", value: "fd00::a" }], true],
    [[{ type: "dns", value: "other.example" }], false],
    [[{ type: "email", value: "a, DNS:app.example" }], false],
    [undefined, false],
  ];
  for (const [names, isAdmitted] of cases) {
    const verdict = await verdictOn(server, await tlsOf("app.example", 100, names));
    assert.match(verdict, isAdmitted ? /^admitted$/ : /cert-allowed-san/, JSON.stringify(names));
  }
  const app = await tlsOf("app", 100, [{ type: "dns", value: "app.example" }]);
  assert.is(await verdictOn({ ...server, allowedNames: ["app"] }, app), "admitted");
  assert.match(await verdictOn({ ...server, allowedNames: ["ap"] }, app), /app, is not allowed/);
});

test("stores and members take the allowed names from their files, without empty ones", async () => {
  const files = await makeCertificates();
  afterRun(() => files.remove());
  const shared = {
    "security.cert-path": files.cert,
    "security.key-path": files.key,
    "security.cert-allowed-san": ["app.example", ""],
  };
  const store = tikvSettings({}, { ...shared, "security.ca-path": files.ca }, 1);
  const member = pdSettings({ cacert: files.ca }, shared, { seed: 1, clusterIdSeed: 1n });
  assert.ok(store.ok && member.ok);
  for (const { tls } of [store.settings, member.value]) {
    assert.equal(tls?.cert, readFileSync(files.cert));
    assert.equal(tls?.allowedAltNames, ["app.example"]);
  }
});

test("the first expiry in a certificate's own chain counts", async () => {
  const [old, soon] = [await make("old", -5), await make("soon", 10)];
  const tls = await tlsOf("node", 100);
  const atMs = NOW_MS + 100 * DAY_MS;
  assert.is(expiryOf({ ...tls, ca: `${old.cert}\n${authority.cert}` })?.atMs, atMs);
  assert.equal(expiryFamily(tls).read(), [{ value: atMs / 1000 }]);
  assert.equal(expiryFamily(undefined).read(), []);
  const { cert } = await make("node", 100, soon);
  const text = describeExpiry(expiryOf({ cert, ca: soon.cert }), NOW_MS);
  assert.match(text ?? "", /^the authority "CN=soon" expires at 2.*Z$/);
});

test("a node warns each hour for 30 days, and logs an error each minute afterwards", async () => {
  let lines: string[] = [];
  const log = expiryLog(await tlsOf("node", 100), {
    log: (level, _, fields) => void lines.push(`${level} ${String(fields?.["reason"])}`),
    close() {},
  });
  const twoHoursFrom = (days: number): readonly string[] => {
    lines = [];
    for (let s = 1; s <= 7200; s += 20) log(NOW_MS + days * DAY_MS + s * 1000);
    return lines;
  };
  assert.is(twoHoursFrom(69).length, 0);
  assert.is(twoHoursFrom(70).length, 2);
  assert.match(lines[0]!, /^warn the certificate "CN=node" expires at /);
  assert.is(twoHoursFrom(100).length, 120);
  assert.match(lines[0]!, /^error the certificate "CN=node" expired at /);
});

test("a server's log and ctl name an expired certificate, and ctl one that will expire", async () => {
  const [good, soon, expired] = [
    await tlsOf("good", 100, [LOOPBACK]),
    await tlsOf("soon", 3, [LOOPBACK]),
    await tlsOf("expired", -1, [LOOPBACK]),
  ];
  assert.match(await verdictOn(good, expired), /CERT_HAS_EXPIRED/);
  const nodes: { name: string; address: string }[] = [];
  for (const [i, tls] of [good, soon, expired].entries())
    nodes.push({ name: `store ${i}`, address: formatAddress((await portOf(tls)).address) });
  const connection = (tls: NodeTls, node: number): Parameters<typeof reachCluster>[0] => ({
    endpoints: [nodes[node]!.address],
    options: { tls },
    timeoutMs: 60_000,
  });
  const warnings = await certificateWarnings(nodes, connection(soon, 0), NOW_MS);
  assert.is(warnings.length, 2);
  assert.match(warnings[0]!, /^this client, store 1: the certificate "CN=soon" expires at /);
  assert.match(warnings[1]!, /^store 2: .* has expired$/);
  const failure = (tls: NodeTls, node: number): Promise<string> =>
    reachCluster(connection(tls, node)).then(() => "reached", String);
  assert.match(await failure(good, 2), /its certificate or authority has expired$/);
  assert.match(await failure(expired, 0), /the certificate "CN=expired" expired at /);
});

test.run();
