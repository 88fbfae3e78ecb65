/** Finds wrong `tls` options at once: before connecting, or else from the first handshakes. */
import { createPrivateKey } from "node:crypto";
import type { KeyObject } from "node:crypto";
import { ClientError } from "../core/errors.ts";
import type { Answer } from "../core/ports.ts";
import type { TlsOptions } from "../../runtime/grpc/client.ts";
import { UNAUTHENTICATED } from "../../runtime/grpc/status.ts";
import { certificatesIn } from "../../runtime/network/certificate-expiry.ts";

/**
 * Programs also pass Node's own TLS options, and lists of certificates. Node validates those.
 */
type Given = Readonly<Record<string, unknown>>;

/** The client's certificate. */
interface Own {
  readonly expired?: string | undefined;
}

/** Matched against the error messages of OpenSSL and Node. */
const HANDSHAKE_CAUSES: readonly (readonly [RegExp, string])[] = [
  [/certificate required/, "it requires a client certificate: set tls.cert and tls.key"],
  [/certificate has expired/, "its certificate or authority has expired"],
  [
    /self.signed certificate|unable to (verify|get \w* ?issuer)|certificate signature failure/,
    "tls.ca does not have the authority of its certificate",
  ],
  [/does not match certificate's/, "its certificate has another name: see tls.serverName"],
];
const CLOSED = /ECONNRESET|EPIPE|hang up|closed|alert/i;

/** Empty values mean the default, as in Node. */
export const pemOf = (value: unknown): Buffer | undefined =>
  (typeof value === "string" || value instanceof Uint8Array) && value.length > 0
    ? Buffer.from(value)
    : undefined;

/** Throws `misuse` for options with which no connection can succeed. It never quotes a value. */
export function checkTls(tls: TlsOptions, warn: (message: string) => void): void {
  const given = tls as Given;
  const [ca, cert, key] = [pemOf(tls.ca), pemOf(tls.cert), pemOf(tls.key)];
  if (ca !== undefined && given["rejectUnauthorized"] !== false && certificatesIn(ca).length === 0)
    refusePem("ca", ca);
  const [own] = cert === undefined ? [] : certificatesIn(cert);
  if (cert !== undefined && own === undefined) refusePem("cert", cert);
  const privateKey = key && privateKeyOf(key, given["passphrase"]);
  if (own !== undefined && privateKey !== undefined && !own.checkPrivateKey(privateKey))
    throw new ClientError("misuse", "tls.key is not the key of the certificate in tls.cert");
  const path = Object.keys(given).find(
    (name) => /(path|file)$/i.test(name) && given[name] !== undefined,
  );
  if (path !== undefined) {
    const text = `unknown option tls.${path}: pass the content of the files as ca, cert and key`;
    throw new ClientError("misuse", text);
  }
  if (given["rejectUnauthorized"] === false)
    warn("tls.rejectUnauthorized is false, so servers are not verified");
}

function privateKeyOf(key: Buffer, passphrase: unknown): KeyObject {
  try {
    return createPrivateKey({ key, passphrase: typeof passphrase === "string" ? passphrase : "" });
  } catch {
    return refusePem("key", key);
  }
}

function refusePem(option: "ca" | "cert" | "key", value: Buffer): never {
  const kind = option === "key" ? "an unencrypted private key" : "a certificate";
  const hint = value.includes("-----BEGIN") ? "" : ": pass the content of the file, not its path";
  throw new ClientError("misuse", `tls.${option} must be ${kind} in PEM${hint}`);
}

/**
 * Turns a failure into `UNAUTHENTICATED`, which is not retried, once the handshakes with all
 * endpoints have failed for a known cause. After the first reply, the options are known to be
 * right, and every failure is left as it is.
 */
export class HandshakeFailures {
  readonly #own: Own;
  readonly #endpoints: readonly string[];
  readonly #causes = new Map<string, string>();
  #hasReplied = false;

  constructor(own: Own, endpoints: readonly string[]) {
    this.#own = own;
    this.#endpoints = endpoints;
  }

  classify<Reply>(endpoint: string, answer: Answer<Reply>): Answer<Reply> {
    this.#hasReplied ||= answer.ok;
    if (answer.ok || this.#hasReplied || answer.reason !== "lost") return answer;
    const causes = this.#causes;
    const cause = causeOf(answer.message, this.#own);
    if (cause === undefined) causes.delete(endpoint);
    else causes.set(endpoint, `no TLS connection to ${endpoint}: ${cause}`);
    if (!this.#endpoints.every((one) => causes.has(one))) return answer;
    const message = [...causes.values()].join("; ");
    // The next operation asks all endpoints again.
    causes.clear();
    return { ok: false, reason: "refused", code: UNAUTHENTICATED, message };
  }
}

function causeOf(message: string, own: Own): string | undefined {
  const known = HANDSHAKE_CAUSES.find(([pattern]) => pattern.test(message))?.[1];
  return known ?? (CLOSED.test(message) ? own.expired : undefined);
}
