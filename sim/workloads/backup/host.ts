/** Runs a backup or restore in the simulator, with small files and sometimes an interruption. */
import { BackupError, DEFAULT_SIZES, type Run, type Sizes } from "../../../backup/core/ports.ts";
import { Cluster } from "../../../client/core/routing/cluster.ts";
import { ClientError } from "../../../client/core/errors.ts";
import type { Ports } from "../../../client/core/ports.ts";
import { Ending } from "../../../client/core/calls/signals.ts";
import { BACKUP_SOURCE } from "../../../engine/protocol/request-source.ts";
import { seededDraws } from "../../base/decisions/decisions.ts";
import { type PerRun, perRun } from "../../kernel/run-state.ts";
import type { World } from "../../kernel/world.ts";
import { below, pick, type Random } from "../../base/random.ts";
import { PATIENCE } from "../library.ts";
import { withRefusals } from "../refused-calls.ts";
import { crcDigest, type Volume } from "./directory.ts";
import { endpointsOf } from "../../kernel/endpoints.ts";
import { clientState } from "../../cluster/client-state.ts";
import { withFileMemory } from "./file-memory.ts";
import { locate, noteDataFile, type Sharing, withStoreReads } from "./store-files.ts";

/**
 * `signal` asks the command to stop, `kill` also ends its calls and writes at once, and `full disk`
 * fails its writes. Half of the runs are not interrupted.
 */
const INTERRUPTIONS = ["none", "none", "none", "signal", "kill", "full disk"] as const;

/** A `final` run is never interrupted. All others also stop when the workloads end. */
export type Interruption = (typeof INTERRUPTIONS)[number] | "final";

/** Longer than any lock that the faults have left. */
const FINAL_TIMEOUT_MS = 45_000;
/** Holds two changes, so that a log uses its overflow. */
const SMALL_FEED_BYTES = 1000;

/** The conditions of one run. Each is drawn independently of the others. */
export interface Conditions {
  /** How long the command takes to write or remove a file. */
  readonly writeMs: number;
  /** The interruption comes after so many calls to stores and changes of files. */
  readonly steps: number;
  readonly concurrency: number;
  /** The stores that can read the files of a restore themselves. */
  readonly readers: Sharing;
  readonly sizes: Sizes;
}

const marksOf: PerRun<{ count: bigint }> = perRun(() => ({ count: 0n }));

/** Stands for the random id of a mark. It leaves room for the next ids, which a log uses. */
export const markOf = (world: World): bigint => (marksOf(world).count += 1n) << 16n;

/** `random` is the stream of the client's operation, and `host` the one that all runs share. */
export const drawConditions = (random: Random, host: Random): Conditions => ({
  writeMs: pick(random, [1, 10, 100]),
  steps: below(random, 16),
  concurrency: pick(random, [1, 3]),
  readers: pick<Sharing>(host, ["all", "some", "none"]),
  sizes: {
    fileBytes: pick(random, [200, 2000]),
    pageKeys: pick(random, [4, 16, 256]),
    batchBytes: pick(random, [200, 4000]),
    regionBytes: pick(random, [200, 1000, 1 << 20, 1 << 20]),
    uploadBytes: 1000,
    feedBytes: pick(host, [SMALL_FEED_BYTES, DEFAULT_SIZES.feedBytes]),
  },
});

const hostDraws: PerRun<Random> = perRun((world) => seededDraws(world.decisions, "backup/host"));

/** Replaces `volume.beforeChange`, so a volume serves one run at a time. */
export function simulatedRun(
  world: World,
  ports: Ports,
  volume: Volume,
  random: Random,
  gcTtlSeconds: number,
  interruption: Interruption = pick(random, INTERRUPTIONS),
): Run {
  const { writeMs, steps, concurrency, readers, sizes } = drawConditions(random, hostDraws(world));
  const command = new Command(world, interruption, steps);
  volume.beforeChange = async () => {
    await ports.clock.sleep(writeMs, undefined);
    command.countStep();
    if (command.failsWrites) throw new BackupError("io", interruption);
  };
  const own = portsOf(world, ports, command, volume, readers);
  return {
    connect: (mode, keyspace) => new Cluster(own, endpointsOf(world), mode, keyspace),
    digest: crcDigest,
    stop: command.stop,
    timeoutMs: command.isFinal ? FINAL_TIMEOUT_MS : PATIENCE.timeoutMs,
    concurrency,
    gcTtlSeconds,
    // The last run of a log must show that it gets past a commit that exceeds its buffer.
    sizes: command.isFinal ? { ...sizes, feedBytes: SMALL_FEED_BYTES } : sizes,
    locate,
    onPhase: () => undefined,
  };
}

/** The process of a command, which is interrupted after a number of steps. */
class Command {
  readonly stop = new Ending();
  readonly killed = new Ending();
  readonly isFinal: boolean;
  failsWrites = false;
  readonly #world: World;
  readonly #interruption: Interruption;
  #stepsLeft: number;

  constructor(world: World, interruption: Interruption, steps: number) {
    this.isFinal = interruption === "final";
    this.#world = world;
    this.#interruption = interruption;
    this.#stepsLeft = steps;
  }

  countStep(): void {
    if (this.isFinal) return;
    this.#stepsLeft -= 1;
    if (this.#stepsLeft < 0) this.#interrupt();
    if (!clientState(this.#world).clientsActive) this.stop.abort();
  }

  #interrupt(): void {
    const kind = this.#interruption;
    if (kind === "kill") this.killed.abort();
    if (kind === "kill" || kind === "signal") this.stop.abort();
    if (kind === "kill" || kind === "full disk") this.failsWrites = true;
  }
}

/** Calls count as steps, may wait or be refused, and may have a store read from `volume`. */
function portsOf(
  world: World,
  ports: Ports,
  command: Command,
  volume: Volume,
  readers: Sharing,
): Ports {
  const refusing = withRefusals(world, ports, "backup").transport;
  const counting: Ports["transport"]["tikv"] = (address, call, options) => {
    // The last call of an interrupted run is still delivered.
    const answer = refusing.tikv(address, call, options);
    noteDataFile(world, call);
    command.countStep();
    return answer;
  };
  const tikv = withFileMemory(
    world,
    withStoreReads(world, counting, ports, volume, readers),
    ports,
  );
  const transport = { ...ports.transport, tikv };
  return { ...ports, transport, closed: command.killed, requestSource: BACKUP_SOURCE };
}

/** `unknown` if the run can be resumed. Calls `fail` for what no fault explains. */
export function judgeFailure(error: unknown, fail: (text: string) => void): "unknown" | "refused" {
  if (error instanceof ClientError) return "unknown";
  if (!(error instanceof BackupError)) throw error;
  if (error.reason === "io" || error.message.includes("above the GC safe point")) return "unknown";
  if (error.reason !== "expired" && !error.message.includes("feature level")) fail(error.message);
  return "refused";
}

/** After the faults, only GC and an unfinished upgrade may end a run. A timeout may not. */
export function rethrowUnlessExplained(error: unknown): void {
  if (!(error instanceof BackupError || error instanceof ClientError)) throw error;
  if (error.reason !== "expired" && !/feature level|above the GC safe point/.test(error.message))
    throw error;
}
