/** Object storage below a prefix of an S3 bucket. */
import { type Content, joined } from "../../engine/storage/backup-file/format.ts";
import { type BucketOptions, EXISTS, S3Bucket, type S3Reply, type S3Request } from "./s3-bucket.ts";
import { sendIfAbsent } from "./s3-exclusive.ts";
import {
  attempt,
  holds,
  isPlainName,
  type ObjectStorage,
  StorageError,
  type WriteOptions,
  WRITTEN_BY_ANOTHER,
} from "./storage.ts";
import { elementsOf } from "./xml.ts";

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
const MAX_UPLOADS = 3;
/** A restart of the server or a lifecycle rule can drop an upload or its parts. */
const UPLOAD_LOST = ["NoSuchUpload", "InvalidPart"];
const NO_RANGES = "the server does not serve ranges of an object";

/** Sends the request that makes an object visible. */
type Finish = (request: S3Request, ...expected: readonly string[]) => Promise<S3Reply>;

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

  read(name: string, maxBytes: number, offset: number = 0): Promise<Uint8Array | undefined> {
    return attempt("read", this, name, async () => {
      const { status, code, body } = await this.#get(name, maxBytes, offset);
      if (code === "NoSuchKey") return undefined;
      if (offset > 0 && status === 200) throw new StorageError(NO_RANGES);
      const length = code === undefined ? Math.min(body.length, maxBytes) : 0;
      return new Uint8Array(body.buffer, body.byteOffset, length);
    });
  }

  size(name: string): Promise<number | undefined> {
    return attempt("read", this, name, async () => {
      const { code, headers } = await this.#get(name, 1, 0);
      if (code !== undefined) return code === "NoSuchKey" ? undefined : 0;
      const [, size] = /\/(\d+)$/.exec(headers["content-range"] ?? "") ?? [];
      if (size === undefined) throw new StorageError(NO_RANGES);
      return Number(size);
    });
  }

  write(name: string, content: Content, { exclusive }: WriteOptions = {}): Promise<void> {
    const body = joined(content);
    const [bucket, { headers = {} }, key] = [this.#bucket, this.#options, this.#prefix + name];
    const finish: Finish = (request, ...expected) =>
      exclusive === true
        ? sendIfAbsent(bucket, request, headers, expected)
        : bucket.send(request, ...expected);
    return attempt("write", this, name, async () => {
      for (let uploads = 1; ; uploads++) {
        const isLarge = body.length > PART_BYTES;
        const reply = await (isLarge
          ? this.#uploadParts(key, body, finish)
          : finish({ method: "PUT", key, headers, body }));
        const { code } = reply;
        if (code === undefined && (isLarge || reply.headers.etag !== undefined)) return;
        // An earlier attempt may have succeeded and lost its reply.
        if (await holds(this, name, body)) return;
        if (code === EXISTS) throw new StorageError(WRITTEN_BY_ANOTHER);
        if (uploads === MAX_UPLOADS) throw new StorageError(code ?? "the server did not store it");
      }
    });
  }

  remove(name: string): Promise<void> {
    return attempt("remove", this, name, async () => {
      await this.#bucket.send({ method: "DELETE", key: this.#prefix + name }, "NoSuchKey");
    });
  }

  /** `InvalidRange` says that the object ends before `offset`. */
  #get(name: string, maxBytes: number, offset: number): Promise<S3Reply> {
    const headers = { range: `bytes=${offset}-${offset + Math.max(maxBytes - 1, 0)}` };
    const request = { method: "GET", key: this.#prefix + name, headers, maxBytes } as const;
    return this.#bucket.send(request, "NoSuchKey", "InvalidRange");
  }

  async #uploadParts(key: string, bytes: Uint8Array, finish: Finish): Promise<S3Reply> {
    const [bucket, { headers = {} }] = [this.#bucket, this.#options];
    const begun = await bucket.send({
      method: "POST",
      key,
      query: { uploads: "" },
      headers,
      result: "UploadId",
    });
    const [uploadId = ""] = elementsOf(begun.body, "UploadId");
    let reply: S3Reply | undefined;
    try {
      let parts = "";
      for (let at = 0, number = 1; at < bytes.length; at += PART_BYTES, number++) {
        const query = { partNumber: String(number), uploadId };
        const body = bytes.subarray(at, at + PART_BYTES);
        const part = await bucket.send({ method: "PUT", key, query, body }, ...UPLOAD_LOST);
        if (part.code !== undefined) return part;
        const { etag = "" } = part.headers;
        parts += `<Part><PartNumber>${number}</PartNumber><ETag>${etag}</ETag></Part>`;
      }
      const body = Buffer.from(`<CompleteMultipartUpload>${parts}</CompleteMultipartUpload>`);
      const result = "CompleteMultipartUploadResult";
      reply = await finish(
        { method: "POST", key, query: { uploadId }, body, result },
        ...UPLOAD_LOST,
      );
      return reply;
    } finally {
      if (reply === undefined || reply.code !== undefined) await bucket.discard(key, { uploadId });
    }
  }
}
