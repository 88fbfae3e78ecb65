/** Finds wrong `tls` options at once: before connecting, or else from the first handshakes. */
import { createPrivateKey } from "node:crypto";
import type { KeyObject } from "node:crypto";
import { ClientError } from "../../engine/client/errors.ts";
import type { Answer, CallOptions } from "../../engine/client/ports.ts";
import type { PdCall, PdReply } from "../../engine/protocol/services.ts";
import type { TlsOptions } from "../grpc/client.ts";
import { UNAUTHENTICATED } from "../grpc/status.ts";
import {
  certificatesIn,
  describeExpiry,
  expiryOf,
  hasExpired,
} from "../network/certificate-expiry.ts";
import { GrpcTransport } from "./transport.ts";

/**
 * Programs also pass Node's own TLS options, and lists of certificates. Node validates those.
 */
type Given = Readonly<Record<string, unknown>>;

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
const pemOf = (value: unknown): Buffer | undefined =>
  (typeof value === "string" || value instanceof Uint8Array) && value.length > 0
    ? Buffer.from(value)
    : undefined;

/** Throws `misuse` for options with which no connection can succeed. It never quotes a value. */
function checkTls(tls: TlsOptions, warn: (message: string) => void): void {
  const given = tls as Given;
  const [ca, cert, key] = [pemOf(tls.ca), pemOf(tls.cert), pemOf(tls.key)];
  if (ca !== undefined && given["rejectUnauthorized"] !== false && certificatesIn(ca).length === 0)
    refusePem("ca", ca);
  const [own] = cert === undefined ? [] : certificatesIn(cert);
  if (cert !== undefined && own === undefined) refusePem("cert", cert);
  const privateKey = key && privateKeyOf(key, given["passphrase"]);
  if (own !== undefined && privateKey !== undefined && !own.checkPrivateKey(privateKey))
    throw new ClientError("misuse", "tls.key is not the key of the certificate in tls.cert");
  for (const name of Object.keys(given).filter((one) => /(path|file)$/i.test(one)))
    warn(`the option tls.${name} is ignored: pass the content of the files as ca, cert and key`);
  if (given["rejectUnauthorized"] === false)
    warn("tls.rejectUnauthorized is false, so servers are not verified");
  const expiry = describeExpiry(expiryOf({ ca, cert }), Date.now());
  if (expiry !== undefined) warn(`tls.cert: ${expiry}`);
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
  readonly #tls: TlsOptions;
  readonly #endpoints: readonly string[];
  readonly #causes = new Map<string, string>();
  #hasReplied = false;

  constructor(tls: TlsOptions, endpoints: readonly string[]) {
    this.#tls = tls;
    this.#endpoints = endpoints;
  }

  classify<Reply>(endpoint: string, answer: Answer<Reply>): Answer<Reply> {
    this.#hasReplied ||= answer.ok;
    if (answer.ok || this.#hasReplied || answer.reason !== "lost") return answer;
    const causes = this.#causes;
    const cause = causeOf(answer.message, this.#tls);
    if (cause === undefined) causes.delete(endpoint);
    else causes.set(endpoint, `no TLS connection to ${endpoint}: ${cause}`);
    if (!this.#endpoints.every((one) => causes.has(one))) return answer;
    const message = [...causes.values()].join("; ");
    // The next operation asks all endpoints again.
    causes.clear();
    return { ok: false, reason: "refused", code: UNAUTHENTICATED, message };
  }
}

/** The transport of an application's client with TLS. */
export class TlsTransport extends GrpcTransport {
  readonly #failures: HandshakeFailures;

  /** Throws `misuse` if the options cannot work. */
  constructor(tls: TlsOptions, endpoints: readonly string[], warn: (message: string) => void) {
    checkTls(tls, warn);
    super(tls);
    this.#failures = new HandshakeFailures(tls, endpoints);
  }

  override async pd(
    endpoint: string,
    call: PdCall,
    options: CallOptions,
  ): Promise<Answer<PdReply>> {
    return this.#failures.classify(endpoint, await super.pd(endpoint, call, options));
  }
}

function causeOf(message: string, tls: TlsOptions): string | undefined {
  const known = HANDSHAKE_CAUSES.find(([pattern]) => pattern.test(message))?.[1];
  if (known !== undefined || !CLOSED.test(message)) return known;
  const own = expiryOf({ ca: pemOf(tls.ca), cert: pemOf(tls.cert) });
  const nowMs = Date.now();
  return hasExpired(own, nowMs) ? `tls.cert: ${describeExpiry(own, nowMs)}` : undefined;
}
