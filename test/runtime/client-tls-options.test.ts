/** A client with wrong `tls` options fails without retrying, and names the option. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import * as assert from "uvu/assert";
import { ClientError, connectTxn } from "../../runtime/client/index.ts";
import type { TlsOptions } from "../../runtime/client/index.ts";
import { HandshakeFailures } from "../../runtime/client/tls-checks.ts";
import { UNAUTHENTICATED, UNAVAILABLE } from "../../runtime/grpc/status.ts";
import { formatAddress } from "../../runtime/network/address.ts";
import { listen } from "../../runtime/network/demux.ts";
import { afterRun, suite } from "../harness.ts";
import { makeCertificates } from "./certificates.ts";

const test = suite("runtime/client: tls options");
const files = await makeCertificates();
afterRun(() => files.remove());
const read = (name: string): Buffer => readFileSync(join(files.directory, `${name}.pem`));
const good = { ca: read("ca"), cert: read("client"), key: read("client-key") };

async function failureOf(endpoint: string, tls: TlsOptions): Promise<string> {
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
  const cases: readonly (readonly [TlsOptions, RegExp])[] = [
    [{ ...good, ca: files.ca }, /^misuse: tls\.ca must be a certificate in PEM: .*not its path$/],
    [{ ...good, cert: good.key }, /^misuse: tls\.cert must be a certificate in PEM$/],
    [{ ...good, key: files.key }, /^misuse: tls\.key must be an unencrypted .*not its path$/],
    [{ ...good, key: node.key }, /^misuse: tls\.key is not the key of the certificate/],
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

test.run();
