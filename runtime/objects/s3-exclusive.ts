/**
 * Writes that must not replace an object. They use `If-None-Match` where a probe shows that the
 * bucket enforces it. Other buckets refuse or ignore that header, so there a writer takes a lock.
 */
import { createHash, randomInt } from "node:crypto";
import { EXISTS, type S3Bucket, type S3Reply, type S3Request } from "./s3-bucket.ts";
import { elementsOf } from "./xml.ts";

type Headers = Readonly<Record<string, string>>;

const CONDITION: Headers = { "if-none-match": "*" };
/** What servers answer to a header that they lack. Another cause fails the next request too. */
const REFUSED = ["NotImplemented", "InvalidArgument", "InvalidRequest", "status 400", "status 501"];
const MAX_PAUSE_MS = 1000;
const EMPTY = new Uint8Array(0);

/** Whether a bucket enforces the condition, by its URL. */
const enforces = new Map<string, boolean>();

/** Replies with the code `EXISTS` if the object exists. `headers` are those of every new object. */
export async function sendIfAbsent(
  bucket: S3Bucket,
  request: S3Request,
  headers: Headers,
  expected: readonly string[],
): Promise<S3Reply> {
  const lock = new WriterLock(bucket, request.key, headers);
  if (!enforces.has(bucket.url)) enforces.set(bucket.url, await lock.probe());
  if (enforces.get(bucket.url) === true) {
    const conditional = { ...request, headers: { ...request.headers, ...CONDITION } };
    // A server may have the condition for single uploads only.
    const reply = await bucket.send(conditional, EXISTS, "NotImplemented", ...expected);
    if (reply.code !== "NotImplemented") return reply;
    enforces.set(bucket.url, false);
  }
  // During the retries, another writer may take the lock for abandoned. So each attempt checks.
  const precondition = async (): Promise<boolean> => {
    await lock.acquire();
    return !(await keysFrom(bucket, request.key)).includes(request.key);
  };
  try {
    return await bucket.send({ ...request, precondition }, ...expected);
  } finally {
    await lock.release();
  }
}

/**
 * Each writer of a key stores an empty object beside it, and then lists those of all writers. Of
 * two writers, at least one sees the other and fails.
 */
class WriterLock {
  readonly #bucket: S3Bucket;
  readonly #prefix: string;
  readonly #put: S3Request;

  constructor(bucket: S3Bucket, key: string, headers: Headers) {
    const hash = createHash("sha256").update(key).digest("hex").slice(0, 16);
    this.#bucket = bucket;
    // Like the lock of a local directory, which all releases leave out of a listing.
    this.#prefix = `${key.replace(/[^/]*$/, "")}lock.${hash}.`;
    const own = `${this.#prefix}${process.pid}.${randomInt(2 ** 47)}`;
    this.#put = { method: "PUT", key: own, headers, body: EMPTY };
  }

  /** True if the bucket refuses to replace the lock's object because of the condition. */
  async probe(): Promise<boolean> {
    const request = { ...this.#put, headers: { ...this.#put.headers, ...CONDITION } };
    const put = (): Promise<S3Reply> => this.#bucket.send(request, EXISTS, ...REFUSED);
    const code = (await put()).code ?? (await put()).code;
    await this.release();
    return code === EXISTS;
  }

  /** The object of another writer is abandoned once it has outlasted any one request. */
  async acquire(): Promise<void> {
    const bucket = this.#bucket;
    const abandonedAtMs = new Map<string, number>();
    for (let tries = 1; ; tries++) {
      await bucket.send(this.#put);
      let isFree = true;
      for (const key of await keysFrom(bucket, this.#prefix)) {
        if (key === this.#put.key) continue;
        abandonedAtMs.getOrInsertComputed(key, () => performance.now() + 2 * bucket.idleMs);
        if (performance.now() < abandonedAtMs.get(key)!) isFree = false;
        else await bucket.discard(key);
      }
      if (isFree) return;
      await this.release();
      await bucket.pause(Math.random() * Math.min(20 * 2 ** tries, MAX_PAUSE_MS));
    }
  }

  release(): Promise<void> {
    return this.#bucket.discard(this.#put.key);
  }
}

/** The first page of the keys with that prefix. */
async function keysFrom(bucket: S3Bucket, prefix: string): Promise<string[]> {
  const query = { "list-type": "2", prefix };
  const { body } = await bucket.send({ method: "GET", key: "", query, result: "ListBucketResult" });
  return elementsOf(body, "Key");
}
