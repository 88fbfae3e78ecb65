/** Controls `sharing-process.ts`, so that one history holds the calls of killed processes too. */
import { type ChildProcess, fork } from "node:child_process";
import { once } from "node:events";
import { ClientError } from "../../../client/core/errors.ts";
import type { TxnClient } from "../../../client/index.ts";
import type { Call, Report } from "./sharing-process.ts";

const METHODS = ["get", "getForUpdate", "put", "commit"];

export class SharingProcess {
  readonly child: ChildProcess;
  /** What its watch has delivered, as `COMMIT_TS KEY`. */
  readonly changes: string[] = [];
  isOpen = false;
  owns = false;
  readonly #ended: Promise<unknown>;
  readonly #calls = new Map<number, (report: Report) => void>();
  #lastId = 0;

  constructor(directory: string) {
    const program = new URL("sharing-process.js", import.meta.url);
    this.child = fork(program, [directory], { serialization: "advanced" });
    this.#ended = once(this.child, "close");
    this.child.on("message", (report: Report) => {
      if (report.type === "opened") this.isOpen = true;
      if (report.type === "owns") this.owns = true;
      if (report.type === "changed") this.changes.push(...report.changes);
      if ("id" in report) this.#calls.get(report.id)!(report);
    });
  }

  /** Has only `begin`. */
  get client(): TxnClient {
    const begin = async (options: object): Promise<object> => {
      const startTs = (await this.call("begin", [options])) as bigint;
      const methods = METHODS.map(
        (name) => [name, (...args: unknown[]) => this.call(name, args, startTs)] as const,
      );
      const rollback = (): unknown => this.call("rollback", [], startTs).catch(() => undefined);
      return { startTs, rollback, ...Object.fromEntries(methods) };
    };
    return { begin } as unknown as TxnClient;
  }

  /** A call that `close` or `kill` interrupts ends as a timeout, and a commit as undetermined. */
  async call(method: string, args: readonly unknown[] = [], startTs?: bigint): Promise<unknown> {
    const id = ++this.#lastId;
    const answered = new Promise<Report>((resolve) => this.#calls.set(id, resolve));
    this.child.send({ id, startTs, method, args } satisfies Call, () => undefined);
    const report = await Promise.race([answered, this.#ended.then(() => undefined)]);
    if (report?.type === "returned") return report.value;
    if (report?.type === "threw" && (this.isOpen || report.reason !== "cancelled"))
      throw new ClientError(report.reason, report.message);
    if (this.isOpen) throw new Error("a process has ended by itself");
    const isUnknown = method === "commit" && report === undefined;
    throw new ClientError(isUnknown ? "undetermined" : "timeout", "the process has ended");
  }

  async close(): Promise<void> {
    this.isOpen = false;
    await this.call("close");
    await this.kill();
  }

  async kill(): Promise<void> {
    this.isOpen = false;
    this.child.kill("SIGKILL");
    await this.#ended;
  }
}
