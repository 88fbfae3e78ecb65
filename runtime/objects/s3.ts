/** Object storage below a prefix of an S3 bucket. */
import { type BucketOptions, elementsOf, S3Bucket, type S3Reply } from "./s3-bucket.ts";
import {
  attempt,
  holds,
  isPlainName,
  type ObjectStorage,
  StorageError,
  type WriteOptions,
  WRITTEN_BY_ANOTHER,
} from "./storage.ts";

export interface S3Options extends BucketOptions {
  readonly prefix: string;
  /** For each new object, such as `x-amz-storage-class`. */
  readonly headers?: Readonly<Record<string, string>> | undefined;
  /** Names in one reply of a listing. */
  readonly pageNames?: number;
}

/** The smallest that S3 allows. A larger file is uploaded in parts, each with its own retries. */
export const PART_BYTES: number = 5 << 20;
const MAX_NAMES = 4_000_000;
const ABORT_WITHIN_MS = 4000;
const EXISTS = "PreconditionFailed";

export class S3Storage implements ObjectStorage {
  readonly location: string;
  readonly #options: S3Options;
  readonly #bucket: S3Bucket;
  /** Empty, or with a final slash. */
  readonly #prefix: string;

  constructor(options: S3Options) {
    const prefix = options.prefix.replace(/^\/+|\/+$/g, "");
    if (prefix !== "" && !isPlainName(prefix)) throw new StorageError("the S3 prefix is not valid");
    this.#options = options;
    this.#bucket = new S3Bucket(options);
    this.#prefix = prefix === "" ? "" : `${prefix}/`;
    this.location = `s3://${options.bucket}/${this.#prefix}`.slice(0, -1);
  }

  list(folder: string = ""): Promise<string[]> {
    const prefix = this.#prefix + (folder === "" ? "" : `${folder}/`);
    const most = String(this.#options.pageNames ?? 1000);
    return attempt("list", this, folder, async () => {
      const names = new Set<string>();
      for (let token: string | undefined; names.size <= MAX_NAMES;) {
        const from = token === undefined ? {} : { "continuation-token": token };
        const query = { "list-type": "2", "max-keys": most, delimiter: "/", prefix, ...from };
        const page = (await this.#bucket.send({ method: "GET", key: "", query })).body.toString();
        if (!page.includes("</ListBucketResult>")) throw new StorageError("the reply is not S3's");
        for (const key of [...elementsOf(page, "Key"), ...elementsOf(page, "Prefix")]) {
          if (key.length > prefix.length) names.add(key.slice(prefix.length).replace(/\/$/, ""));
        }
        if (elementsOf(page, "IsTruncated")[0] !== "true") return [...names];
        const [next = token] = elementsOf(page, "NextContinuationToken");
        if (next === token) throw new StorageError("the listing does not advance");
        token = next;
      }
      throw new StorageError(`it has more than ${MAX_NAMES} names`);
    });
  }

  read(name: string, maxBytes: number): Promise<Uint8Array | undefined> {
    const headers = { range: `bytes=0-${Math.max(maxBytes - 1, 0)}` };
    const request = { method: "GET", key: this.#prefix + name, headers, maxBytes } as const;
    return attempt("read", this, name, async () => {
      // An empty object has no first byte.
      const { code, body } = await this.#bucket.send(request, "NoSuchKey", "InvalidRange");
      if (code === "NoSuchKey") return undefined;
      const length = code === undefined ? Math.min(body.length, maxBytes) : 0;
      return new Uint8Array(body.buffer, body.byteOffset, length);
    });
  }

  write(name: string, body: Uint8Array, { exclusive }: WriteOptions = {}): Promise<void> {
    const key = this.#prefix + name;
    const condition = exclusive === true ? { "if-none-match": "*" } : {};
    const headers = { ...this.#options.headers, ...condition };
    return attempt("write", this, name, async () => {
      const { code } = await (body.length > PART_BYTES
        ? this.#uploadParts(key, body, condition)
        : this.#bucket.send({ method: "PUT", key, headers, body }, EXISTS));
      // An earlier attempt may have succeeded and lost its reply.
      if (code === undefined || (await holds(this, name, body))) return;
      throw new StorageError(code === EXISTS ? WRITTEN_BY_ANOTHER : code);
    });
  }

  remove(name: string): Promise<void> {
    return attempt("remove", this, name, async () => {
      await this.#bucket.send({ method: "DELETE", key: this.#prefix + name }, "NoSuchKey");
    });
  }

  async #uploadParts(
    key: string,
    bytes: Uint8Array,
    condition: Readonly<Record<string, string>>,
  ): Promise<S3Reply> {
    const [bucket, { headers = {} }] = [this.#bucket, this.#options];
    const begun = await bucket.send({ method: "POST", key, query: { uploads: "" }, headers });
    const [uploadId] = elementsOf(begun.body, "UploadId");
    if (uploadId === undefined) throw new StorageError("the reply has no upload id");
    let reply: S3Reply | undefined;
    try {
      let parts = "";
      for (let at = 0, number = 1; at < bytes.length; at += PART_BYTES, number++) {
        const query = { partNumber: String(number), uploadId };
        const body = bytes.subarray(at, at + PART_BYTES);
        const { etag = "" } = (await bucket.send({ method: "PUT", key, query, body })).headers;
        parts += `<Part><PartNumber>${number}</PartNumber><ETag>${etag}</ETag></Part>`;
      }
      const body = Buffer.from(`<CompleteMultipartUpload>${parts}</CompleteMultipartUpload>`);
      const request = { method: "POST", key, query: { uploadId }, headers: condition } as const;
      reply = await bucket.send({ ...request, body }, EXISTS, "NoSuchUpload");
      return reply;
    } finally {
      if (reply === undefined || reply.code === EXISTS) await this.#abortUpload(key, uploadId);
    }
  }

  /** Frees the parts, also after a cancellation. */
  async #abortUpload(key: string, uploadId: string): Promise<void> {
    const bucket = new S3Bucket({
      ...this.#options,
      timeoutMs: ABORT_WITHIN_MS,
      signal: undefined,
    });
    await bucket.send({ method: "DELETE", key, query: { uploadId } }).catch(() => undefined);
  }
}
