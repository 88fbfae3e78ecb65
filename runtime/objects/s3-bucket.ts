/**
 * Signed requests to one S3 bucket, with retries. They go only to the endpoint that was named:
 * there is no default, and redirects are not followed. No error holds a credential.
 */
import { createHash, getFips } from "node:crypto";
import { once } from "node:events";
import type { IncomingHttpHeaders, IncomingMessage } from "node:http";
import { request as httpsRequest } from "node:https";
import { isIP } from "node:net";
import { setTimeout as sleep } from "node:timers/promises";
import { AwsV4Signer } from "aws4fetch";
import { http } from "../builtins.ts";
import { lookup } from "../network/lookup.ts";
import type { CredentialSource } from "./credentials.ts";
import { type S3Credentials, StorageError } from "./storage.ts";
import { elementsOf } from "./xml.ts";

export interface BucketOptions {
  /** Such as `https://s3.eu-west-1.amazonaws.com`. */
  readonly endpoint: string;
  /** The default is `us-east-1`. */
  readonly region?: string | undefined;
  readonly bucket: string;
  /** False puts the bucket into the host name instead of the path, if it fits there. */
  readonly forcePathStyle?: boolean | undefined;
  /** A function is asked before each attempt. */
  readonly credentials: S3Credentials | CredentialSource;
  /** For each request, with its retries. */
  readonly timeoutMs?: number | undefined;
  /** True if the endpoint is taken to be right even before it has answered. */
  readonly isEndpointKnown?: boolean;
  /** If given, retries never end. It is called after the first few, and then at each timeout. */
  readonly onOutage?: ((problem: string) => void) | undefined;
  readonly signal?: AbortSignal | undefined;
}

export interface S3Request {
  readonly method: "GET" | "PUT" | "POST" | "DELETE";
  /** Empty for the bucket itself. */
  readonly key: string;
  readonly query?: Readonly<Record<string, string>>;
  readonly headers?: Readonly<Record<string, string>>;
  readonly body?: Uint8Array;
  /** The reply is cut off after this many bytes, if they are more than a reply in XML may have. */
  readonly maxBytes?: number;
  /** The element without which a reply is no success, whatever its status. */
  readonly result?: string;
  /** Asked before each attempt. If it is false, the request ends with the code `EXISTS`. */
  readonly precondition?: () => Promise<boolean>;
}

export interface S3Reply {
  readonly status: number;
  readonly headers: IncomingHttpHeaders;
  readonly body: Buffer;
  /** S3's error code, or the status if there is none; undefined for a success. */
  readonly code: string | undefined;
}

export const EXISTS = "PreconditionFailed";
const NOT_SENT: S3Reply = { status: 412, headers: {}, body: Buffer.alloc(0), code: EXISTS };
const TIMEOUT_MS = 120_000;
const MAX_IDLE_MS = 30_000;
const FIRST_WAIT_MS = 100;
const MAX_WAIT_MS = 5000;
/** An endpoint that has never answered is probably wrong, so it is not retried for long. */
const FIRST_CONTACT_ATTEMPTS = 3;
const DISCARD_WITHIN_MS = 4000;
const MAX_XML_BYTES = 8 << 20;
/** Codes that are retried at any status. */
const TRANSIENT: ReadonlySet<string> = new Set(
  [
    "InternalError ServiceUnavailable ConditionalRequestConflict OperationAborted BadDigest",
    "IncompleteBody RequestTimeout RequestTimeoutException TimeoutError",
    // What AWS's SDK counts as throttling.
    "BandwidthLimitExceeded EC2ThrottledException LimitExceededException PriorRequestNotComplete",
    "ProvisionedThroughputExceededException RequestLimitExceeded RequestThrottled SlowDown",
    "RequestThrottledException ThrottledException Throttling ThrottlingException",
    "TooManyRequestsException TransactionInProgressException",
    // S3 puts this prefix before the errors of a bucket's KMS key.
    "KMS.ThrottlingException",
  ].flatMap((line) => line.split(" ")),
);
const EXPIRED = /^(ExpiredToken|ExpiredTokenException|TokenRefreshRequired)$/;
/** What servers answer once they have forgotten a session. */
const UNKNOWN_SESSION = /^(InvalidToken|InvalidTokenId|InvalidAccessKeyId)$/;
const NOT_RENEWABLE = "only the credentials of a role or of AWS's credentials file can be renewed";

/** The endpoints that have answered this process. The operator names them, so they are few. */
const answered = new Set<string>();

export class S3Bucket {
  readonly url: string;
  readonly #options: BucketOptions;
  readonly #signingKeys = new Map<string, ArrayBuffer>();

  constructor(options: BucketOptions) {
    this.#options = options;
    this.url = bucketUrl(options);
    // Missing keys are reported at once, and the failure of a role by the first request.
    Promise.resolve(this.#credentials()).catch(() => undefined);
  }

  /** After so long without a byte, a request is repeated. */
  get idleMs(): number {
    return Math.ceil(Math.min((this.#options.timeoutMs ?? TIMEOUT_MS) / 4, MAX_IDLE_MS));
  }

  /** Returns a success, or a reply with one of the `expected` error codes. */
  async send(request: S3Request, ...expected: readonly string[]): Promise<S3Reply> {
    const { endpoint, timeoutMs = TIMEOUT_MS, isEndpointKnown, onOutage } = this.#options;
    let deadlineMs = performance.now() + timeoutMs;
    let expired: S3Credentials | undefined;
    for (let attempts = 1; ; attempts++) {
      if ((await request.precondition?.()) === false) return NOT_SENT;
      const credentials = await Promise.resolve(this.#credentials(expired)).catch(asError);
      if (credentials instanceof StorageError) throw credentials;
      const reply =
        credentials instanceof Error
          ? credentials
          : await this.#exchange(request, credentials).catch(asError);
      this.#checkSignal();
      let problem: string;
      if (credentials instanceof Error) {
        problem = `no credentials for the role: ${credentials.message.slice(0, 500)}`;
      } else if (reply instanceof Error) {
        const cause = reply.message || (reply as NodeJS.ErrnoException).code;
        problem = `no reply from ${new URL(this.url).origin}: ${cause}`;
      } else if (hasExpired(reply, credentials)) {
        // A refusal of expired keys does not count as an answer, so a start with them fails soon.
        problem = describe(reply, credentials);
        if (credentials.isRenewable !== true)
          throw new StorageError(`${problem} (${NOT_RENEWABLE})`);
        expired = credentials;
      } else {
        answered.add(endpoint);
        if (reply.code === undefined || expected.includes(reply.code)) return reply;
        problem = describe(reply, credentials);
        if (!isTransient(reply)) throw new StorageError(problem);
      }
      problem += ` (attempt ${attempts})`;
      const waitMs = Math.min(FIRST_WAIT_MS * 2 ** attempts, MAX_WAIT_MS) * (1 - Math.random() / 2);
      const isKnown = isEndpointKnown === true || answered.has(endpoint);
      if (!isKnown && attempts === FIRST_CONTACT_ATTEMPTS) throw new StorageError(problem);
      const isLate = performance.now() + waitMs > deadlineMs;
      if (isLate && onOutage === undefined) throw new StorageError(problem);
      if (isLate || attempts === FIRST_CONTACT_ATTEMPTS) {
        onOutage?.(problem);
        if (isLate) deadlineMs = performance.now() + timeoutMs;
      }
      await this.pause(waitMs);
    }
  }

  /** Fails when the requests are cancelled. */
  async pause(ms: number): Promise<void> {
    await sleep(ms, undefined, { signal: this.#options.signal }).catch(() => this.#checkSignal());
  }

  /** Frees what a write has left, also after a cancellation. It does not fail. */
  async discard(key: string, query: S3Request["query"] = {}): Promise<void> {
    const brief = { timeoutMs: DISCARD_WITHIN_MS, onOutage: undefined, signal: undefined };
    const bucket = new S3Bucket({ ...this.#options, ...brief });
    await bucket.send({ method: "DELETE", key, query }).catch(() => undefined);
  }

  #checkSignal(): void {
    if (this.#options.signal?.aborted) throw new StorageError("the request was cancelled");
  }

  #credentials(expired?: S3Credentials): ReturnType<CredentialSource> {
    const { credentials: given, region = "" } = this.#options;
    const checked = (credentials: S3Credentials): S3Credentials => {
      // The error of an invalid header would quote it.
      if ([...secretsOf(credentials), region].every((text) => /^[ -~]*$/.test(text)))
        return credentials;
      throw new StorageError("S3 credentials and regions must be printable ASCII");
    };
    const found = typeof given === "function" ? given(expired) : given;
    return found instanceof Promise ? found.then(checked) : checked(found);
  }

  async #exchange(
    { method, key, query = {}, body, ...rest }: S3Request,
    credentials: S3Credentials,
  ): Promise<S3Reply> {
    const { region, signal } = this.#options;
    const search = Object.entries(query).map(([name, value]) => `${name}=${encode(value)}`);
    const path = key.split("/").map(encode).join("/");
    const payload = createHash("sha256").update(body ?? "");
    const signed = await new AwsV4Signer({
      method,
      url: `${this.url}/${path}${search.length === 0 ? "" : "?"}${search.join("&")}`,
      headers: {
        ...rest.headers,
        ...md5Header(body),
        "x-amz-content-sha256": payload.digest("hex"),
      },
      accessKeyId: credentials.accessKeyId,
      secretAccessKey: credentials.secretAccessKey,
      sessionToken: credentials.sessionToken ?? "",
      service: "s3",
      region: region || "us-east-1",
      cache: this.#signingKeys,
    }).sign();
    const headers = Object.fromEntries(signed.headers);
    const { idleMs } = this;
    const open = signed.url.protocol === "https:" ? httpsRequest : http().request;
    // A lookup holds a thread of the pool that the log uses, so requests to a host share one.
    const request = open(signed.url, { method, headers, timeout: idleMs, signal, lookup });
    request.on("timeout", () => request.destroy(new Error(`nothing arrived for ${idleMs} ms`)));
    // An error after the reply has begun also ends its body.
    request.on("error", () => undefined).end(body);
    const [response] = (await once(request, "response")) as [IncomingMessage];
    const bytes = await readBody(response, Math.max(rest.maxBytes ?? 0, MAX_XML_BYTES));
    const status = response.statusCode!;
    // A write can fail after its status was sent.
    const isError = status >= 300 || (method !== "GET" && bytes.includes("<Error>"));
    if (!isError && rest.result !== undefined && !bytes.includes(`</${rest.result}>`)) {
      throw new Error(`status ${status} came without a ${rest.result}`);
    }
    const plainCode = status === 412 ? EXISTS : `status ${status}`;
    const code = isError ? (elementsOf(bytes, "Code")[0] ?? plainCode) : undefined;
    return { status, headers: response.headers, body: bytes, code };
  }
}

function describe({ code, body, headers }: S3Reply, credentials: S3Credentials): string {
  const region = headers["x-amz-bucket-region"];
  const phrases = [code, ...elementsOf(body, "Message").slice(0, 1)];
  if (region !== undefined) phrases.push(`the bucket is in region ${String(region)}`);
  const hide = (text: string, secret: string): string => text.replaceAll(secret, "***");
  return secretsOf(credentials).reduce(hide, phrases.join(": ")).slice(0, 500);
}

const secretsOf = ({ accessKeyId, secretAccessKey, sessionToken = "" }: S3Credentials): string[] =>
  [sessionToken, secretAccessKey, accessKeyId].filter((text) => text !== "");

/** A bucket with Object Lock requires it. OpenSSL in FIPS mode has no MD5. */
const md5Header = (body: Uint8Array | undefined): Record<string, string> =>
  body === undefined || getFips() === 1
    ? {}
    : { "content-md5": createHash("md5").update(body).digest("base64") };

const asError = (error: unknown): Error => error as Error;

const hasExpired = ({ code = "" }: S3Reply, { sessionToken }: S3Credentials): boolean =>
  EXPIRED.test(code) || (sessionToken !== undefined && UNKNOWN_SESSION.test(code));

const isTransient = ({ status, code = "" }: S3Reply): boolean =>
  (status >= 500 && status !== 501) || status === 408 || status === 429 || TRANSIENT.has(code);

/** Encodes text as the signature encodes it (RFC 3986). */
const encode = (text: string): string =>
  encodeURIComponent(text).replace(
    /[!'()*]/g,
    (character) => `%${character.charCodeAt(0).toString(16).toUpperCase()}`,
  );

export function bucketUrl({
  endpoint,
  bucket,
  forcePathStyle,
}: Omit<BucketOptions, "credentials">): string {
  const url = URL.canParse(endpoint) ? new URL(endpoint) : undefined;
  if (!url || !/^https?:$/.test(url.protocol) || url.href !== url.origin + url.pathname) {
    throw new StorageError("an S3 endpoint must have the form http[s]://HOST[:PORT]");
  }
  if (!/^[a-z\d][\w.-]{1,254}$/i.test(bucket)) {
    throw new StorageError("the name of the S3 bucket is not valid");
  }
  const path = url.pathname.replace(/\/$/, "");
  const isAddress = isIP(url.hostname.replace(/^\[|\]$/g, "")) !== 0;
  // A host name has no capitals, and a wildcard certificate covers no name with a dot.
  const fitsHost = !(url.protocol === "https:" ? /[A-Z.]/ : /[A-Z]/).test(bucket);
  return forcePathStyle === false && !isAddress && fitsHost
    ? `${url.protocol}//${bucket}.${url.host}${path}`
    : `${url.origin}${path}/${bucket}`;
}

/** A body of known length is copied as it arrives, so that its chunks are not held beside it. */
async function readBody(response: IncomingMessage, maxBytes: number): Promise<Buffer> {
  const length = Number(response.headers["content-length"]);
  const whole = length <= maxBytes ? Buffer.allocUnsafe(length) : undefined;
  const chunks: Buffer[] = [];
  let bytes = 0;
  for await (const chunk of response as AsyncIterable<Buffer>) {
    if (whole === undefined) chunks.push(chunk);
    else chunk.copy(whole, bytes);
    if ((bytes += chunk.length) > maxBytes) break;
  }
  return whole?.subarray(0, bytes) ?? Buffer.concat(chunks, Math.min(bytes, maxBytes));
}
