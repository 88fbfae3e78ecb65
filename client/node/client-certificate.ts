/** The TLS options of a running client, which may renew them, and the expiry of its certificate. */
import { isRecord } from "../core/options.ts";
import { ClientError } from "../core/errors.ts";
import type { TlsOptions } from "../../runtime/grpc/tls-options.ts";
import {
  describeExpiry,
  type Expiry,
  expiryOf,
  hasExpired,
} from "../../runtime/network/certificate-expiry.ts";
import { checkTls, pemOf } from "./tls-checks.ts";

/** A client keeps so many texts, so that it repeats no warning at each handshake. */
const MAX_WARNINGS = 64;

export class ClientCertificate {
  readonly #given: TlsOptions | (() => TlsOptions);
  readonly #warn: (message: string) => void;
  readonly #warned = new Set<string>();
  #options: TlsOptions;
  #expiry: Expiry | undefined;
  /** The certificates that `#expiry` was read from. Parsing a bundle of authorities is slow. */
  #parsed: { readonly ca?: string | undefined; readonly cert?: string | undefined } = {};

  /** Throws `misuse` if the options cannot work, and whatever their function throws. */
  constructor(given: TlsOptions | (() => TlsOptions), warn: (message: string) => void) {
    this.#given = given;
    this.#warn = warn;
    this.#options = typeof given === "function" ? resultOf(given) : given;
    checkTls(this.#options, this.#warnOnce);
    this.#noteExpiry();
  }

  /** The options for a new connection. If renewed ones cannot work, the last good ones stay. */
  readonly forHandshake: () => TlsOptions = () => {
    try {
      if (typeof this.#given === "function") {
        const options = resultOf(this.#given);
        checkTls(options, this.#warnOnce);
        this.#options = options;
      }
    } catch (error) {
      const cause = error instanceof Error ? error.message : String(error);
      this.#warnOnce(`the function tls has failed, so its last result stays in use: ${cause}`);
    }
    this.#noteExpiry();
    return this.#options;
  };

  /** Names the expiry if the certificate of the latest handshake has expired. */
  get expired(): string | undefined {
    const nowMs = Date.now();
    if (!hasExpired(this.#expiry, nowMs)) return undefined;
    return `tls.cert: ${describeExpiry(this.#expiry, nowMs)}`;
  }

  /** The fields of an object are read each time too, because they may be getters. */
  #noteExpiry(): void {
    const ca = pemOf(this.#options.ca)?.toString();
    const cert = pemOf(this.#options.cert)?.toString();
    if (ca !== this.#parsed.ca || cert !== this.#parsed.cert) {
      this.#parsed = { ca, cert };
      this.#expiry = expiryOf(this.#parsed);
    }
    const text = describeExpiry(this.#expiry, Date.now());
    if (text !== undefined) this.#warnOnce(`tls.cert: ${text}`);
  }

  readonly #warnOnce = (message: string): void => {
    if (this.#warned.has(message)) return;
    if (this.#warned.size === MAX_WARNINGS) this.#warned.clear();
    this.#warned.add(message);
    this.#warn(message);
  };
}

function resultOf(read: () => TlsOptions): TlsOptions {
  const options: unknown = read();
  // The error below reports the mistake. A rejection must not also end the process.
  if (options instanceof Promise) options.catch(() => undefined);
  else if (isRecord(options)) return { ...options };
  const text = "the function tls must return an object such as { ca, cert, key }, and no promise";
  throw new ClientError("misuse", text);
}
