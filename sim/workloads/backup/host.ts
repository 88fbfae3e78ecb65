/** Runs a backup or restore in the simulator, with small files and sometimes an interruption. */
import { BackupError, DEFAULT_SIZES, type Run } from "../../../engine/client/backup/ports.ts";
import { Cluster } from "../../../engine/client/cluster.ts";
import { ClientError } from "../../../engine/client/errors.ts";
import type { Ports } from "../../../engine/client/ports.ts";
import { Ending } from "../../../engine/client/signals.ts";
import { BACKUP_SOURCE } from "../../../engine/protocol/request-source.ts";
import type { World } from "../../kernel/world.ts";
import { below, pick, type Random } from "../../base/random.ts";
import { PATIENCE } from "../library.ts";
import { asRelease, oldestRelease } from "../old-releases.ts";
import { withRefusals } from "../refused-calls.ts";
import { crcDigest, type Volume } from "./directory.ts";
import { endpointsOf } from "../../kernel/endpoints.ts";
import { clientState } from "../../cluster/client-state.ts";
import { locate, noteDataFile, withStoreReads } from "./store-files.ts";

const INTERRUPTIONS = ["none", "none", "none", "signal", "kill", "full disk"] as const;

/** A `final` run is the only one that continues after the faults. */
export type Interruption = (typeof INTERRUPTIONS)[number] | "final";

/** Longer than any lock that the faults have left. */
const FINAL_TIMEOUT_MS = 45_000;

/** Holds two changes. */
const SMALL_FEED_BYTES = 1000;

/** A run has only one history, so its time can stand for a random id. */
export const markOf = ({ timeUs }: World): bigint => BigInt(Math.floor(timeUs) + 1);

export function simulatedRun(
  world: World,
  ports: Ports,
  volume: Volume,
  random: Random,
  gcTtlSeconds: number,
  interruption: Interruption = pick(random, INTERRUPTIONS),
): Run {
  const [stop, killed] = [new Ending(), new Ending()];
  const writeMs = pick(random, [1, 10, 100]);
  const isFinal = interruption === "final";
  let stepsLeft = below(random, 16);
  /** Counts a call to a store or a change of a file. */
  const step = (): void => {
    if (isFinal) return;
    stepsLeft -= 1;
    if (stepsLeft < 0 && interruption === "kill") killed.abort();
    const isSignalled = stepsLeft < 0 && interruption === "signal";
    if (isSignalled || killed.aborted || !clientState(world).clientsActive) stop.abort();
  };
  volume.beforeChange = async () => {
    await ports.clock.sleep(writeMs, undefined);
    step();
    if (killed.aborted || (stepsLeft < 0 && interruption === "full disk")) {
      throw new BackupError("io", interruption);
    }
  };
  const { transport } = withRefusals(world, ports, "backup");
  const tikv: Ports["transport"]["tikv"] = (address, call, options) => {
    // The last call of an interrupted run is still delivered.
    const answer = transport.tikv(address, call, options);
    noteDataFile(world, call);
    step();
    return answer;
  };
  // Stores end a log backup of 0.3.0 once values expire, so the tool is upgraded for the last run.
  const old = asRelease(world, ports, isFinal ? "current" : oldestRelease(world));
  const sharing = writeMs === 1 ? "all" : writeMs === 10 ? "some" : "none";
  const reading = withStoreReads(world, tikv, ports, volume, sharing);
  const own: Ports = { ...ports, transport: { ...old.transport, tikv: reading }, closed: killed };
  const concurrency = pick(random, [1, 3]);
  const fileBytes = pick(random, [200, 2000]);
  const overflows = fileBytes === 200 || isFinal;
  return {
    connect: (mode, keyspace) =>
      new Cluster({ ...own, requestSource: BACKUP_SOURCE }, endpointsOf(world), mode, keyspace),
    digest: crcDigest,
    stop,
    timeoutMs: isFinal ? FINAL_TIMEOUT_MS : PATIENCE.timeoutMs,
    concurrency,
    gcTtlSeconds,
    sizes: {
      fileBytes,
      pageKeys: pick(random, [4, 16, 256]),
      batchBytes: pick(random, [200, 4000]),
      regionBytes: pick(random, [200, 1000, 1 << 20, 1 << 20]),
      uploadBytes: 1000,
      feedBytes: overflows ? SMALL_FEED_BYTES : DEFAULT_SIZES.feedBytes,
    },
    locate,
    onPhase: () => undefined,
  };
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
