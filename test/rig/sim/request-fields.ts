/** The served RPCs and the request fields that servers read, and which of them runs have sent. */
import { globSync, readFileSync } from "node:fs";
import { methodOfPath } from "../../../engine/placement/methods.ts";
import { IMPORT_SST_SERVICE } from "../../../engine/protocol/gen/import_sstpb.ts";
import { UNREAD_FIELDS } from "./unread-fields.ts";

const ROOT = new URL("../../../../", import.meta.url);

export class SentRequests {
  /** By `Method` or `Method.field`. A field is entered when its method is first called. */
  readonly isSent: Map<string, boolean> = new Map(servedMethods().map((method) => [method, false]));
  readonly #names = namesInServers();

  note(method: string, request: object): void {
    if (!this.isSent.has(method)) return;
    this.isSent.set(method, true);
    this.#noteFields(method, request);
  }

  missing(): string[] {
    return [...this.isSent].flatMap(([key, isSent]) =>
      isSent || UNREAD_FIELDS.includes(key) ? [] : key,
    );
  }

  #noteFields(owner: string, message: object): void {
    for (const [field, value] of Object.entries(message)) {
      const key = `${owner}.${field}`;
      if (field === "context" || field === "header")
        this.#noteFields(field, (value as object) ?? {});
      else if (this.#names.has(field) && this.isSent.get(key) !== true)
        this.isSent.set(key, isSet(value));
    }
  }
}

/**
 * From `docs/reference/rpcs.md`, which `test/quick/docs/rpcs.test.ts` compares with the servers.
 */
function servedMethods(): string[] {
  const page = readFileSync(new URL("docs/reference/rpcs.md", ROOT), "utf8");
  const listed = [...page.matchAll(/^\| `([\w.]+)` \| as a .* \| (.*) \|$/gm)].flatMap(
    ([, service, methods = ""]) =>
      (methods.match(/\w+/g) ?? [])
        .filter((method) => method !== "BatchCommands")
        .map((method) => methodOfPath(`/${service}/${method}`)),
  );
  return [...listed, ...Object.keys(IMPORT_SST_SERVICE.methods)];
}

/** A field whose name the servers' code lacks cannot have an effect. */
function namesInServers(): Set<string> {
  const text = globSync(["engine/**/*.ts", "backup/core/br/**/*.ts", "server/plugins/core/*.ts"], {
    cwd: ROOT,
    exclude: ["engine/protocol/**"],
  })
    .map((file) => readFileSync(new URL(file, ROOT), "utf8"))
    .join("");
  return new Set(text.replace(/\/\*[^]*?\*\/|\/\/.*/g, "").match(/\w+/g));
}

const isSet = (value: unknown): boolean =>
  Boolean(value) && (value as { length?: number }).length !== 0;
