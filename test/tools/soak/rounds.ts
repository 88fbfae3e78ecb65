/**
 * One round: workloads under every fault, then every check, then the deletion of what the round
 * has added. So neither memory nor data nor the time of a check grows with the length of the run.
 */
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { composeTimestamp, physicalOf, Timestamp } from "../../../engine/base/timestamp.ts";
import type { TxnClient } from "../../../client/index.ts";
import { describeTransaction } from "../../rig/histories/history.ts";
import type { Tally } from "../../rig/runner/tally.ts";
import { HOSTS, STORES } from "../../rig/cluster/partitions/cluster.ts";
import { type Batch, batchesOf } from "./batches.ts";
import { checkStoreExits, findPlainValues, missingKinds } from "./checks.ts";
import { PATIENT, type SoakCluster, type Tenant, TENANTS } from "./cluster.ts";
import { Faults } from "./faults.ts";
import { type Clients, connectClients, Load } from "./load.ts";
import type { LogBackup } from "./log-backup.ts";
import { contentAt, type Recorder } from "./record.ts";
import { Watcher, WATCHERS } from "./watchers.ts";

/** A restore reads the whole log, so a new backup begins after this many rounds. */
const ROUNDS_PER_BACKUP = 4;

type Check = readonly [title: string, problems: () => Promise<readonly string[]> | string[]];

export class Rounds {
  readonly #cluster: SoakCluster;
  readonly #backup: LogBackup;
  readonly #recorder: Recorder;
  readonly #faults: Faults;
  readonly #clients: Clients;
  readonly #admins: Readonly<Record<Tenant, TxnClient>>;
  readonly #batches: readonly Batch[];
  readonly #watchers: readonly Watcher[];
  /** The imports of this round. */
  #imports: { commitTs: bigint; endTs: bigint }[] = [];

  constructor(cluster: SoakCluster, backup: LogBackup, recorder: Recorder) {
    this.#cluster = cluster;
    this.#backup = backup;
    this.#recorder = recorder;
    this.#faults = new Faults(cluster, backup, recorder);
    this.#clients = connectClients(cluster);
    this.#admins = {
      shop: cluster.connect("admin", "shop"),
      blog: cluster.connect("admin", "blog"),
    };
    this.#batches = batchesOf(cluster, recorder, (commitTs, endTs) => {
      this.#imports.push({ commitTs, endTs });
    });
    this.#watchers = WATCHERS.map((plan) => new Watcher(plan, cluster, recorder));
  }

  /** Returns whether all checks have passed. */
  async run(round: number, faultsMs: number, tally: Tally): Promise<boolean> {
    await Promise.all([
      (round - 1) % ROUNDS_PER_BACKUP === 0 ? this.#backup.renew() : undefined,
      this.#cluster.split(),
      ...this.#watchers.map((watcher) => watcher.reach(1n)),
    ]);
    this.#imports = [];
    const load = new Load(round, this.#clients, this.#batches, this.#recorder);
    await load.progress("before the faults");
    const first = await this.#admins.shop.timestamp(PATIENT);
    const title = (text: string): string => `round ${round}: ${text}`;
    let hasPassed = await tally.check(title("writes succeed during and after the faults"), () =>
      this.#faults.inject(round, load, faultsMs),
    );
    if (!hasPassed) return false;
    await load.stop();
    const last = await this.#admins.shop.timestamp(PATIENT);
    this.#recorder.note("checking");
    for (const [text, problemsOf] of this.#checks(round, load, first, last)) {
      const isRight = await tally.check(title(text), async () => {
        const problems = await problemsOf();
        if (problems.length > 0) throw new Error(problems.slice(0, 10).join("\n"));
      });
      hasPassed &&= isRight;
    }
    if (hasPassed) await this.#deleteRound();
    return hasPassed;
  }

  #checks(round: number, load: Load, first: bigint, last: bigint): readonly Check[] {
    const each = async <T>(all: readonly T[], check: (one: T) => Promise<string[]>) =>
      (await Promise.all(all.map(check))).flat();
    return [
      ["every workload makes progress, without an unexpected error", () => load.errors],
      [
        "the histories have no cycle and no lost write",
        () => each(TENANTS, (tenant) => this.#checkHistory(tenant, load)),
      ],
      [
        "large transactions and imports are whole",
        () => each(this.#batches, (batch) => batch.check()),
      ],
      ...this.#watchers.map((one): Check => [`${one.name} is exact`, () => one.check(last)]),
      ["--follow runs and has caught up", () => this.#backup.reach(last).then(() => [])],
      ["restores equal snapshots", () => this.#checkRestores(round, load, first, last)],
      ["no file and no upload holds a plain value", () => this.#checkFiles()],
      ["no node has ended by itself", () => this.#checkNodes()],
    ];
  }

  async #checkHistory(tenant: Tenant, load: Load): Promise<string[]> {
    const lists = load.lists[tenant];
    const problems = [...(await lists.check(this.#admins[tenant])), ...missingKinds(lists.history)];
    for (const { outcome, serializable } of lists.history) {
      this.#recorder.count(
        `transactions, ${serializable ? "serializable" : "snapshot"}: ${outcome}`,
      );
    }
    const file = join(this.#cluster.directory, `history-${tenant}.txt`);
    writeFileSync(file, lists.history.map(describeTransaction).join("\n"));
    return problems.map((problem) => `${tenant}: ${problem}`);
  }

  /** At a random millisecond, at a random commit, and at the end, where no gap is allowed. */
  async #checkRestores(round: number, load: Load, first: bigint, last: bigint): Promise<string[]> {
    const draw = this.#recorder.stream(`${round}/restores`);
    const [firstMs, lastMs] = [physicalOf(Timestamp(first)), physicalOf(Timestamp(last))];
    const time = composeTimestamp(firstMs + 1 + draw(lastMs - firstMs), 0);
    const isImporting = this.#imports.some((one) => one.commitTs <= time && time <= one.endTs);
    const commits = load.lists.shop.history.flatMap(({ commitTs }) => commitTs ?? []);
    // A gap ends when its keys have been read again, which may be after `last`.
    const end = await this.#admins.shop.timestamp(PATIENT);
    await this.#backup.reach(end);
    const problems = await Promise.all([
      this.#backup.restore(time, "", { isImporting }),
      this.#backup.restore(commits[draw(commits.length)]!, "t"),
      this.#backup.restore(end, ""),
    ]);
    return problems.flat();
  }

  #checkFiles(): string[] {
    const { proxy } = this.#backup;
    const problems = Array.from(proxy.plainUploads, (url) => `${url} holds a plain value`);
    if (proxy.uploadedBytes === 0) problems.push("nothing was uploaded");
    this.#recorder.count("searched for plain values: MiB in S3", proxy.uploadedBytes / 2 ** 20);
    proxy.uploadedBytes = 0;
    for (const host of HOSTS) {
      const found = findPlainValues(join(this.#cluster.directory, host));
      this.#recorder.count("searched for plain values: MiB on disks", found.bytes / 2 ** 20);
      problems.push(...found.problems);
    }
    return problems;
  }

  #checkNodes(): string[] {
    const { directory, nodes } = this.#cluster;
    return [
      ...HOSTS.filter((host) => !nodes.processes.get(host)!.alive()).map((host) => `${host} ended`),
      ...STORES.flatMap((host) => {
        const log = readFileSync(join(directory, `${host}-tikv-server.log`), "utf8");
        const kills = this.#faults.storeKills.get(host) ?? 0;
        return checkStoreExits(log, kills).map((problem) => `${host}: ${problem}`);
      }),
    ];
  }

  async #deleteRound(): Promise<void> {
    await this.#backup.deleteRestored();
    for (const client of Object.values(this.#admins)) {
      const keys = [...(await contentAt(client, "t")).keys()];
      await client.transaction((t) => Promise.all(keys.map(async (key) => t.delete(key))), PATIENT);
    }
  }
}
