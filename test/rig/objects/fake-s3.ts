/** An S3 server in memory, which misbehaves on request. It does not check signatures. */
import { once } from "node:events";
import { createServer, type IncomingMessage, type ServerResponse } from "node:http";
import type { AddressInfo } from "node:net";
import { buffer } from "node:stream/consumers";
import { type S3Options, S3Storage } from "../../../runtime/objects/s3.ts";
import { afterRun } from "../../harness.ts";

export interface Call {
  /** The method and the URL. */
  readonly line: string;
  readonly headers: IncomingMessage["headers"];
  readonly body: Buffer;
}

/** `drop` closes the connection before the request is performed, and `lose reply` after it. */
export type Answer = readonly [status: number, body: string] | "drop" | "lose reply";

export const failure = (status: number, code: string): readonly [number, string] => [
  status,
  `<Error><Code>${code}</Code></Error>`,
];

export class FakeS3 {
  readonly objects: Map<string, Buffer> = new Map();
  readonly uploads: Map<string, Buffer[]> = new Map();
  conditions: "enforced" | "ignored" | "refused" = "enforced";
  /** Undefined leaves the call to the server. */
  intercept: (call: Call) => Answer | undefined = () => undefined;
  #endpoint = "";
  #lastUpload = 0;

  static async start(): Promise<FakeS3> {
    const s3 = new FakeS3();
    const server = createServer((request, response) => {
      buffer(request).then(
        (body) => s3.#serve(request, body, response),
        () => undefined,
      );
    }).listen(0, "127.0.0.1");
    await once(server, "listening");
    afterRun(() => server.close().closeAllConnections());
    s3.#endpoint = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
    return s3;
  }

  get endpoint(): string {
    return this.#endpoint;
  }

  open(options?: Partial<S3Options>): S3Storage {
    const credentials = { accessKeyId: "test-id", secretAccessKey: "test-secret" };
    const { endpoint } = this;
    return new S3Storage({ endpoint, bucket: "db", prefix: "", credentials, ...options });
  }

  /** Answers the next calls that match, one each. Returns the answers that are left. */
  answer(pattern: RegExp, ...answers: Answer[]): readonly Answer[] {
    this.intercept = ({ line }) => (pattern.test(line) ? answers.shift() : undefined);
    return answers;
  }

  #serve(request: IncomingMessage, body: Buffer, response: ServerResponse): void {
    const { method, url, headers, socket } = request;
    const answer = this.intercept({ line: `${method} ${url}`, headers, body });
    if (typeof answer === "object") return void response.writeHead(answer[0]).end(answer[1]);
    const reply = answer === "drop" ? undefined : this.#perform(request, body, response);
    if (reply === undefined || answer === "lose reply") socket.destroy();
    else response.writeHead(reply[0], { etag: '"1"' }).end(reply[1]);
  }

  #perform(
    { method, url, headers }: IncomingMessage,
    body: Buffer,
    response: ServerResponse,
  ): readonly [number, string | Buffer] {
    const { pathname, searchParams: query } = new URL(url!, this.endpoint);
    const [key, uploadId] = [decodeURIComponent(pathname.slice(4)), query.get("uploadId")];
    if (query.has("list-type")) {
      const keys = [...this.objects.keys()].filter((one) => one.startsWith(query.get("prefix")!));
      const items = keys.map((one) => `<Key>${one}</Key>`).join("");
      return [200, `<ListBucketResult>${items}</ListBucketResult>`];
    }
    if (query.has("uploads")) {
      this.uploads.set(String((this.#lastUpload += 1)), []);
      return [200, `<UploadId>${this.#lastUpload}</UploadId>`];
    }
    if (method === "DELETE") {
      (uploadId === null ? this.objects : this.uploads).delete(uploadId ?? key);
      return [204, ""];
    }
    if (method === "GET") {
      const object = this.objects.get(key);
      if (object === undefined) return failure(404, "NoSuchKey");
      const [from = 0, to = 0] = headers.range!.match(/\d+/g)!.map(Number);
      if (from >= object.length) return failure(416, "InvalidRange");
      response.setHeader("content-range", `bytes ${from}-${to}/${object.length}`);
      return [206, object.subarray(from, to + 1)];
    }
    const parts = uploadId === null ? [body] : this.uploads.get(uploadId);
    if (parts === undefined) return failure(404, "NoSuchUpload");
    if (query.has("partNumber")) {
      parts[Number(query.get("partNumber")) - 1] = body;
      return [200, ""];
    }
    if (headers["if-none-match"] !== undefined && this.conditions !== "ignored") {
      if (this.conditions === "refused") return failure(501, "NotImplemented");
      if (this.objects.has(key)) return failure(412, "PreconditionFailed");
    }
    this.objects.set(key, Buffer.concat(parts));
    if (uploadId === null) return [200, ""];
    this.uploads.delete(uploadId);
    return [200, "<CompleteMultipartUploadResult></CompleteMultipartUploadResult>"];
  }
}
