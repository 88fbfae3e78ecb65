/**
 * The wait that follows a change of a collection's definition. Other clients may go on using the
 * old definition until their leases end, as `definition.ts` explains. Leases are measured by PD's
 * timestamp oracle, so the wait polls the oracle. A test that stops `Date.now()` also stops the
 * oracle of an embedded database, and the wait then fails with that cause instead of hanging.
 */
import { physicalOf, type Timestamp } from "../../../engine/base/timestamp.ts";
import { TIMEOUT_MS } from "../calls/backoff.ts";
import { relayOf } from "../calls/signals.ts";
import { ClientError } from "../errors.ts";
import type { ReadOptions } from "../reads/snapshot.ts";
import type { Cluster } from "../routing/cluster.ts";
import type { TxnClient } from "../txn/txn-client.ts";
import { LEASE_MS } from "./definition.ts";
import { internalsOf } from "./targets.ts";

/**
 * The lag is the time slept minus the time by which the oracle has advanced. The oracle advances in
 * steps, so a lag below this does not show that its clock has stopped.
 */
const MIN_LAG_MS = 200;
const MIN_SLEEP_MS = 20;

/**
 * The client's cluster, taken from a snapshot. A simulation gives each process its own connection,
 * and only a snapshot reveals which one is in use.
 */
export const clusterOf = async (client: TxnClient, options: ReadOptions): Promise<Cluster> =>
  internalsOf(await client.snapshot(undefined, options)).cluster;

export const pause = ({ ports }: Cluster, ms: number, { signal }: ReadOptions): Promise<void> =>
  ports.clock.sleep(ms, relayOf(ports, signal));

/**
 * Returns once no transaction can commit under a definition that was read before this call.
 * `changed` names what has changed, for the error.
 */
export async function waitForLeases(
  client: TxnClient,
  changed: string,
  options: ReadOptions,
): Promise<void> {
  const cluster = await clusterOf(client, options);
  const now = (): Promise<Timestamp> => client.timestamp(options);
  if (cluster.ports.isOnlyClient === true) return cluster.schemaLeases.revoke(await now());
  const nowMs = async (): Promise<number> => physicalOf(await now());
  // Giving up at a lag of 3/4 of the timeout, with sleeps of at most 1/8, reports a stopped clock
  // before the timeout ends.
  const timeoutMs = options.timeoutMs ?? TIMEOUT_MS;
  const [shortLagMs, maxSleepMs] = [Math.max(MIN_LAG_MS, 0.75 * timeoutMs), timeoutMs / 8];
  // After a restart of PD the oracle stands still for seconds. While the wall clock runs, even a
  // call with a short timeout must tolerate that lag.
  const longLagMs = Math.max(shortLagMs, 0.75 * TIMEOUT_MS);
  const { wallMs } = cluster.ports;
  const firstWallMs = wallMs?.();
  const firstMs = await nowMs();
  for (let passedMs = 0, sleptMs = 0; passedMs <= LEASE_MS; passedMs = (await nowMs()) - firstMs) {
    const isStopped = wallMs !== undefined && wallMs() === firstWallMs;
    const maxLagMs = isStopped ? shortLagMs : longLagMs;
    if (sleptMs - passedMs >= maxLagMs) throw stoppedClock(changed, passedMs, sleptMs);
    const ms = Math.max(MIN_SLEEP_MS, Math.min(LEASE_MS + 1 - passedMs, maxSleepMs));
    await pause(cluster, ms, options);
    sleptMs += ms;
  }
}

const stoppedClock = (changed: string, passedMs: number, sleptMs: number): ClientError =>
  new ClientError(
    "timeout",
    `the change of ${changed} must wait ${LEASE_MS} ms for ` +
      `other clients, but the database's clock has advanced ${passedMs} ms in ` +
      `${Math.round(sleptMs)} ms. If a test has stopped Date.now(), let it run or open the ` +
      "database without `shared`. Then repeat the call",
  );
