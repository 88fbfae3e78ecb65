/** An encrypted `backup --follow` of the keyspace `shop` to S3, and restores from it. */
import { appendFileSync } from "node:fs";
import { join } from "node:path";
import { waitFor } from "../../../bench/cluster/processes.ts";
import { Key } from "../../../engine/base/bytes.ts";
import { REPEATABLE } from "../../../client/core/routing/cluster.ts";
import { DeleteRangeRequest } from "../../../engine/protocol/gen/kvrpcpb.ts";
import type { TxnClient } from "../../../client/index.ts";
import { S3Storage } from "../../../runtime/objects/s3.ts";
import { type Running, startCommand } from "../../rig/cluster/backup-command.ts";
import type { Seaweed } from "../../rig/cluster/seaweed.ts";
import { IMPORT_PREFIX, withData } from "./batches.ts";
import { type Content, differences, hasCaughtUp } from "./checks.ts";
import { PATIENCE_MS, PATIENT, type SoakCluster } from "./cluster.ts";
import { contentAt, type Recorder } from "./record.ts";
import { S3Proxy } from "./s3-proxy.ts";

/** The `--timeout` of the follower. An outage of S3 lasts longer. */
export const FOLLOW_TIMEOUT_MS = 15_000;
const UNAVAILABLE = 3;

export class LogBackup {
  readonly proxy: S3Proxy;
  readonly #cluster: SoakCluster;
  readonly #s3: Seaweed;
  readonly #recorder: Recorder;
  readonly #source: TxnClient;
  readonly #target: TxnClient;
  readonly #key: string;
  #endpoint: string | undefined;
  #follower: Running | undefined;
  #number = 0;
  #restores = 0;

  constructor(cluster: SoakCluster, s3: Seaweed, recorder: Recorder) {
    this.proxy = new S3Proxy(s3.endpoint);
    this.#cluster = cluster;
    this.#s3 = s3;
    this.#recorder = recorder;
    this.#source = cluster.connect("admin", "shop");
    this.#target = cluster.connect("admin", "restored");
    this.#key = cluster.newKey("backup");
  }

  /** Begins a new backup, and deletes the last one. */
  async renew(): Promise<void> {
    this.#endpoint ??= await this.proxy.listen();
    if (this.#follower !== undefined) {
      this.#follower.child.kill("SIGTERM");
      await this.#follower.ends(0);
      const old = new S3Storage({ ...this.#s3, prefix: `shop${this.#number}` });
      const log = (await old.list("log")).map((name) => `log/${name}`);
      const rest = (await old.list()).filter((name) => name !== "log");
      for (const name of [...log, ...rest]) await old.remove(name);
    }
    this.#number += 1;
    await this.#follow();
    this.#recorder.count("backups: begun");
  }

  /** Returns the function that starts it again, for which the cluster and S3 must be available. */
  async kill(): Promise<() => Promise<void>> {
    this.#assertRunning();
    this.#follower!.child.kill("SIGKILL");
    await this.#follower!.ends("SIGKILL");
    return () => this.#follow();
  }

  /** Waits until the follower reports a stored log without gaps that reaches `timestamp`. */
  async reach(timestamp: bigint): Promise<void> {
    await waitFor(`--follow reaches ${timestamp}`, PATIENCE_MS, () =>
      Promise.resolve(hasCaughtUp(this.#follower!.output(), timestamp) || this.#hasEnded()),
    );
    this.#assertRunning();
  }

  isRunning(): boolean {
    return !this.#hasEnded();
  }

  /**
   * Compares a restore of the keys with `prefix` with the snapshot. At a time that may be inexact,
   * imported keys are left out if the restore warns, or if `isImporting` at that time.
   */
  async restore(at: bigint, prefix: string, inexact?: { isImporting: boolean }): Promise<string[]> {
    const copy = `copy${(this.#restores += 1)}/`;
    const flags = [
      ...`--keyspace restored --add-prefix ${copy} --at ${at} --quiet`.split(" "),
      ...(prefix === "" ? [] : ["--prefix", prefix]),
      ...(inexact === undefined ? [] : ["--allow-inexact"]),
    ];
    const output = await this.#rutile("restore", flags).ends(0);
    const skipsImports = inexact !== undefined && (inexact.isImporting || /inexact/.test(output));
    const judged = (content: Content, cut: number): Content =>
      new Map(
        Array.from(content, ([key, value]) => [key.slice(cut), value] as const).filter(
          ([key]) => !(skipsImports && key.startsWith(IMPORT_PREFIX)),
        ),
      );
    const found = judged(await contentAt(this.#target, copy), copy.length);
    const snapshot = judged(await contentAt(this.#source, prefix, at), 0);
    this.#recorder.count(`restores: compared ${skipsImports ? "without imports" : "whole"}`);
    this.#recorder.count("restores: keys", found.size);
    if (snapshot.size === 0) return [`the snapshot at ${at} has no key to compare`];
    return differences(`the restore ${copy} at ${at}`, found, snapshot);
  }

  async deleteRestored(): Promise<void> {
    await withData(this.#cluster, "restored", async (data) => {
      for (let startKey = Key("copy"); startKey !== "";) {
        const backoff = data.backoff();
        const located = await data.cluster.locate(backoff, startKey);
        const range = { startKey, endKey: located.end === "" ? Key("\xff") : located.end };
        const { type } = await data.cluster.sendTo(backoff, located, REPEATABLE, (context) => ({
          method: "KvDeleteRange",
          request: DeleteRangeRequest.make({ context, ...range }),
        }));
        if (type !== "moved") startKey = located.end;
      }
    });
    const { size } = await contentAt(this.#target, "");
    if (size > 0) throw new Error(`${size} keys are left after a range deletion`);
  }

  /** Starts the command until it reports. On a slow machine it may time out before that. */
  async #follow(): Promise<void> {
    const flags = `--keyspace shop --transactional --follow --json --flush-interval 2s --gc-ttl 10m --timeout ${FOLLOW_TIMEOUT_MS}ms`;
    const log = join(this.#cluster.directory, "follow.log");
    for (let attempts = 0; attempts < PATIENCE_MS / FOLLOW_TIMEOUT_MS; attempts++) {
      const follower = (this.#follower = this.#rutile("backup", flags.split(" ")));
      for (const stream of [follower.child.stdout!, follower.child.stderr!]) {
        stream.on("data", (data: Buffer) => appendFileSync(log, data));
      }
      const hasReported = (): boolean => follower.output().includes('"gaps"');
      await waitFor("--follow reports", PATIENCE_MS, () =>
        Promise.resolve(this.#hasEnded() || hasReported()),
      );
      if (hasReported() || follower.child.exitCode !== UNAVAILABLE) break;
    }
    await this.reach(await this.#source.timestamp(PATIENT));
  }

  #rutile(command: string, flags: readonly string[]): Running {
    const { directory, env } = this.#cluster;
    const place = `s3://${this.#s3.bucket}/shop${this.#number}`;
    return startCommand([command, place, "--encryption-key", this.#key, ...flags], directory, {
      ...env,
      ...this.#s3.env,
      AWS_ENDPOINT_URL_S3: this.#endpoint!,
    });
  }

  #hasEnded(): boolean {
    const { exitCode, signalCode } = this.#follower!.child;
    return exitCode !== null || signalCode !== null;
  }

  #assertRunning(): void {
    if (!this.#hasEnded()) return;
    const { exitCode, signalCode } = this.#follower!.child;
    const output = this.#follower!.output().slice(-1000);
    throw new Error(`--follow has ended by itself with ${signalCode ?? exitCode}:\n${output}`);
  }
}
