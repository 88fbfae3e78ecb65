/** Runs the watches and backups of one round. Their requests are not part of its history. */
import { type Key, keyToBytes } from "../../../../engine/base/bytes.ts";
import type { KeyRange } from "../../../../engine/base/range.ts";
import type { Timestamp } from "../../../../engine/base/timestamp.ts";
import { DEFAULT_BR } from "../../../../backup/core/br/ports.ts";
import { takeBackup } from "../../../../backup/core/backup.ts";
import { openChain } from "../../../../backup/core/chain.ts";
import { followBackup } from "../../../../backup/core/follow.ts";
import { chainAt, logExtent } from "../../../../backup/core/point-in-time.ts";
import { DEFAULT_SIZES, type Directory, type Run } from "../../../../backup/core/ports.ts";
import { Cluster } from "../../../../client/core/routing/cluster.ts";
import { ClientError } from "../../../../client/core/errors.ts";
import type { Ports, Transport } from "../../../../client/core/ports.ts";
import { Ending } from "../../../../client/core/calls/signals.ts";
import { TxnClient } from "../../../../client/core/txn/txn-client.ts";
import { BackupRequest } from "../../../../engine/protocol/gen/brpb.ts";
import { UNAVAILABLE } from "../../../../engine/protocol/status.ts";
import { checkCopy } from "../../../checkers/backups.ts";
import { CheckedWatch } from "../../../checkers/feed.ts";
import { clientKeyspace } from "../../../cluster/keyspaces.ts";
import { LogBackupSteps } from "../../../checkers/client/log-backup-steps.ts";
import { endpointsOf } from "../../../kernel/endpoints.ts";
import { crcDigest, valuesIn, Volume } from "../../backup/directory.ts";
import { markOf, simulatedRun } from "../../backup/host.ts";
import { applyFiles, backUp } from "../../br/backup.ts";
import { storageAt } from "../../br/restore.ts";
import { StoreServices } from "../../br/services.ts";
import { failureOf } from "../../library.ts";
import type { TxnRound } from "./txn-round.ts";

type Values = ReadonlyMap<Key, Uint8Array>;
/** Each call takes a backup on top of the last one. */
type Backups = (ts: Timestamp) => Promise<Values>;
/** Undefined before the log's snapshot, and in a gap. */
type Log = (range: KeyRange, ts: Timestamp) => Promise<Values | undefined>;

/** Short, so that barriers are renewed within a round. */
const GC_TTL_SECONDS = 1;
const WAIT_MS = 15_000;

export class FeatureClients {
  /** False while the model has to see every change of a lock. */
  mayResolveLocks = false;
  readonly #round: TxnRound;
  readonly #ports: Ports;
  readonly #cluster: Cluster;
  readonly #txn: TxnClient;
  readonly #volume = new Volume();
  readonly #tasks: (readonly [Run["stop"], Promise<void>])[] = [];

  constructor(round: TxnRound) {
    const { world, ports, keyspace } = round.connection;
    const refusal = { ok: false, reason: "refused", code: UNAVAILABLE, message: "busy" } as const;
    const transport: Transport = {
      ...ports.transport,
      tikv: (address, call, options) =>
        call.method === "KvCheckTxnStatus" && !this.mayResolveLocks
          ? Promise.resolve(refusal)
          : ports.transport.tikv(address, call, options),
    };
    this.#round = round;
    this.#ports = { ...ports, transport };
    this.#cluster = new Cluster(this.#ports, endpointsOf(world), "transactional", keyspace);
    this.#txn = new TxnClient(this.#cluster);
  }

  /** Starts a watch. The result waits for it to reach a timestamp. */
  watch(
    range: KeyRange,
    from: bigint,
    snapshot: boolean,
    delayMs = 0,
  ): (to: bigint) => Promise<void> {
    const [start, end, signal] = [keyToBytes(range.start), keyToBytes(range.end), new Ending()];
    const events = this.#txn.watch({ start, end, from, snapshot, signal, progress: true });
    const { world, name, keyspace } = this.#round.connection;
    const checked = new CheckedWatch(world, name, clientKeyspace(keyspace), range, from);
    // A round takes a snapshot only when no lock is left.
    [checked.hasSnapshot, checked.compareSnapshot] = [!snapshot, checkCopy];
    this.#start(signal, async () => {
      if (delayMs > 0) await this.#round.sleep(delayMs);
      for await (const event of events) checked.onEvent(event);
    });
    return (to) => this.#round.until("a watch", WAIT_MS, () => checked.resolvedTs >= to);
  }

  /** Starts a log backup. The result waits for it to reach a timestamp, and stops it. */
  async follow(whole: KeyRange): Promise<(to: bigint) => Promise<Log>> {
    const [round, directory] = [this.#round, this.#volume.directory("log")];
    const { world, name, keyspace } = round.connection;
    const steps = new LogBackupSteps(world, name, directory, crcDigest, keyspace);
    const run = this.#run(steps.observe(this.#ports));
    this.#volume.afterWrite = (file) => steps.onFileStored(file);
    let position = 0n;
    this.#start(run.stop, () =>
      followBackup(run, {
        directory,
        keyspace,
        range: whole,
        bases: [],
        verify: false,
        mark: markOf(world),
        flushIntervalMs: round.oneOf([0, 1000]),
        onStatus: ({ timestamp }) => void (position = timestamp),
        onGap: () => undefined,
        onRetry: () => undefined,
      }),
    );
    await round.until("a log backup to begin", WAIT_MS, () => position > 0n);
    return async (to) => {
      await round.until("a log backup", WAIT_MS, () => position >= to);
      run.stop.abort();
      return this.#readLog(directory);
    };
  }

  backups(range: KeyRange): Backups {
    const { keyspace } = this.#round.connection;
    let bases: readonly Directory[] = [];
    return async (timestamp) => {
      const directory = this.#volume.directory(`backup ${timestamp}`);
      const request = { directory, keyspace, range, timestamp, bases, resume: false, verify: true };
      bases = [directory, ...bases];
      const chain = await takeBackup(this.#run(), { ...request, mark: timestamp });
      return valuesIn(chain, range, timestamp);
    };
  }

  brBackups({ start, end }: KeyRange): Backups {
    const { world, node } = this.#round.connection;
    const config = { ...DEFAULT_BR, pageBytes: this.#round.oneOf([1, 4000]) };
    const services = new StoreServices(world, node, this.#ports, config);
    const values = new Map<Key, Uint8Array>();
    let request = BackupRequest.make({
      subRanges: [{ startKey: start, endKey: end }],
      storageBackend: storageAt("/backups"),
    });
    return async (endVersion) => {
      request = { ...request, startVersion: request.endVersion, endVersion };
      const { ranges, errors } = await backUp(world, this.#cluster, services, request, true);
      this.#round.report(errors[0]);
      if (ranges === undefined) throw new ClientError("timeout", "BR has not covered its range");
      for (const files of ranges) this.#round.report(await applyFiles(services, files, values));
      return values;
    };
  }

  async close(): Promise<void> {
    for (const [stop] of this.#tasks) stop.abort();
    await Promise.all(this.#tasks.map(([, task]) => task));
  }

  async #readLog(directory: Directory): Promise<Log> {
    const run = this.#run();
    const chain = await openChain(directory, [], crcDigest);
    const log = await logExtent(run, chain[0]);
    let reads = 0;
    return async (range, timestamp) => {
      if (timestamp < chain[0].timestamp) return undefined;
      const scratch = this.#volume.directory(`scratch ${reads++}`);
      const point = await chainAt(run, { chain, log, timestamp, range, scratch });
      return point.gaps.length > 0 ? undefined : valuesIn(point.chain, range, timestamp);
    };
  }

  #start(stop: Run["stop"], work: () => Promise<void>): void {
    const task = failureOf(work()).then(
      (failure) => {
        if (!stop.aborted && failure?.reason !== "timeout")
          this.#round.report(`a watch or log backup has ended: ${failure?.message}`);
      },
      (error: unknown) => this.#round.report(String(error)),
    );
    this.#tasks.push([stop, task]);
  }

  #run(ports: Ports = this.#ports): Run {
    const { world, random } = this.#round;
    const run = simulatedRun(world, ports, this.#volume, random, GC_TTL_SECONDS, "final");
    return this.#round.oneIn(2) ? run : { ...run, sizes: DEFAULT_SIZES };
  }
}
