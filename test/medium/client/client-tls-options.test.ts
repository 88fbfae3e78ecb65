/** A client with wrong `tls` options fails without retrying, and names the option. */
import { X509Certificate } from "node:crypto";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { mock } from "node:test";
import * as assert from "uvu/assert";
import { Context, GetRequest } from "../../../engine/protocol/gen/kvrpcpb.ts";
import { ClientCertificate } from "../../../client/node/client-certificate.ts";
import { ClientError, connectTxn } from "../../../client/index.ts";
import type { TlsOptions } from "../../../client/index.ts";
import { HandshakeFailures } from "../../../client/node/tls-checks.ts";
import { TlsTransport } from "../../../client/node/tls-transport.ts";
import { UNAUTHENTICATED, UNAVAILABLE } from "../../../runtime/grpc/status.ts";
import { formatAddress } from "../../../runtime/network/address.ts";
import { listen } from "../../../runtime/network/demux.ts";
import { afterRun, suite } from "../../harness.ts";
import { makeCertificates } from "../../rig/runtime/certificates.ts";

const test = suite("client: tls options");
const files = await makeCertificates();
afterRun(() => files.remove());
const read = (name: string): Buffer => readFileSync(join(files.directory, `${name}.pem`));
const good = { ca: read("ca"), cert: read("client"), key: read("client-key") };

type Tls = TlsOptions | (() => TlsOptions);

async function failureOf(endpoint: string, tls: Tls): Promise<string> {
  try {
    const { client, close } = connectTxn(endpoint, { tls });
    await client.get("k").finally(close);
    return "served";
  } catch (error) {
    return error instanceof ClientError ? `${error.reason}: ${error.message}` : String(error);
  }
}

test("wrong options are named, before connecting or after the first handshake", async () => {
  const node = { ca: good.ca, cert: read("node"), key: read("node-key"), allowedNames: [] };
  const listening = await listen({ host: "127.0.0.1", port: 0 }, {}, node);
  assert.ok(listening.ok);
  afterRun(() => listening.listener.stop());
  const cases: readonly (readonly [Tls, RegExp])[] = [
    [{ ...good, ca: files.ca }, /^misuse: tls\.ca must be a certificate in PEM: .*not its path$/],
    [{ ...good, cert: good.key }, /^misuse: tls\.cert must be a certificate in PEM$/],
    [{ ...good, key: files.key }, /^misuse: tls\.key must be an unencrypted .*not its path$/],
    [{ ...good, key: node.key }, /^misuse: tls\.key is not the key of the certificate/],
    [() => ({ ...good, key: node.key }), /^misuse: tls\.key is not the key of the certificate/],
    [(async () => good) as () => TlsOptions, /^misuse: the function tls must return an object/],
    [{ ca: good.ca }, /^refused: .*set tls\.cert and tls\.key$/],
    [{ ca: good.ca, cert: good.cert }, /^refused: .*set tls\.cert and tls\.key$/],
    [{ ...good, ca: good.cert }, /^refused: .*tls\.ca does not have the authority/],
    [{ ...good, serverName: "other.example" }, /^refused: .*tls\.serverName$/],
  ];
  for (const [tls, expected] of cases) {
    const failure = await failureOf(formatAddress(listening.listener.address), tls);
    assert.match(failure, expected, failure);
  }
});

test("a failed handshake is retried while an endpoint is left, and after any reply", () => {
  const message = "certificate has expired";
  const lost = { ok: false, reason: "lost", code: UNAVAILABLE, message } as const;
  const failures = new HandshakeFailures({}, ["a", "b"]);
  const codes = ["a", "a", "b", "a", "good", "b"].map((endpoint) => {
    const answer = failures.classify(endpoint, endpoint === "good" ? { ok: true, reply: 1 } : lost);
    return answer.ok ? 0 : answer.code;
  });
  assert.equal(codes, [UNAVAILABLE, UNAVAILABLE, UNAUTHENTICATED, UNAVAILABLE, 0, UNAVAILABLE]);
});

test("a store's handshake names an expired certificate, and takes a renewed one", async () => {
  const node = { ca: good.ca, cert: read("node"), key: read("node-key"), allowedNames: [] };
  const listening = await listen({ host: "127.0.0.1", port: 0 }, {}, node);
  assert.ok(listening.ok);
  afterRun(() => listening.listener.stop());
  const other = await makeCertificates("old");
  const [cert, key] = ["client.pem", "client-key.pem"].map((name) =>
    readFileSync(join(other.directory, name)),
  );
  other.remove();
  let current: TlsOptions = { ca: good.ca, cert: cert!, key: key! };
  const warnings: string[] = [];
  const certificate = new ClientCertificate(
    () => current,
    (text) => void warnings.push(text),
  );
  const transport = new TlsTransport(certificate, []);
  afterRun(() => transport.close());
  const address = formatAddress(listening.listener.address);
  // The listener serves no gRPC, and says so after a successful handshake.
  const get = async (): Promise<string> => {
    const call = {
      method: "KvGet",
      request: GetRequest.make({ context: Context.make() }),
    } as const;
    const answer = await transport.tikv(address, call, { timeoutMs: 20_000, signal: undefined });
    return answer.ok || answer.message.startsWith("wrong port") ? "accepted" : answer.message;
  };
  // The node rejects the old certificate as unknown. Only the client's clock is past its end.
  const laterMs = Date.now() + 3650 * 86_400_000;
  const now = mock.method(Date, "now", () => laterMs);
  const failures = await Promise.all([get(), get().then(get)]).finally(() => now.mock.restore());
  for (const text of [...failures, ...warnings.splice(0, 1)])
    assert.match(text, /tls\.cert: the certificate "CN=old" expired at/);
  assert.equal(warnings, []);
  current = { ...current, cert: good.cert };
  assert.is.not(await get(), "accepted");
  assert.match(warnings.join(), /last result stays in use: tls\.key is not the key/);
  current = good;
  assert.is(await get(), "accepted");
});

test("a new connection reads the expiry again only if the certificates have changed", () => {
  const tls = { ...good, ca: Buffer.from(good.ca) };
  const certificate = new ClientCertificate(tls, () => undefined);
  const isReadAgain = (): boolean => {
    const { mock: checks } = mock.method(X509Certificate.prototype, "checkIssued");
    certificate.forHandshake();
    const count = checks.callCount();
    checks.restore();
    return count > 0;
  };
  assert.not(isReadAgain());
  tls.cert = read("node");
  assert.equal([isReadAgain(), isReadAgain()], [true, false]);
  tls.ca.fill(" ");
  assert.equal([isReadAgain(), isReadAgain()], [true, false]);
});

test.run();
