/** While a store's bulk work is limited, the acknowledgements of snapshots release no more. */
import { STORE_STEPPED } from "../kernel/events.ts";
import { on, perRun } from "../kernel/run-state.ts";
import type { StoreMachine, World } from "../kernel/world.ts";
import { checkName, passed, violated } from "./verdict.ts";

const CHECK = checkName("bulk rate");
const BURST_MS = 100;

/** The bytes that each store has sent ahead of its rate, as of a time of its clock. */
const aheadOf = perRun(() => new Map<StoreMachine, { bytes: number; atMs: number }>());

export function watchBulkRate(world: World): void {
  on(world, STORE_STEPPED, (_, { machine, before, after, inputs, effects }) => {
    const { bytesPerSecond, untilMs, bucket } = before.bulk;
    const atMs = after.bulk.bucket.filledAt;
    // A tick changes the rate, and repeats pieces at any rate.
    if (inputs.some(({ type }) => type === "tick")) return void aheadOf(world).delete(machine);
    const sent = effects.flatMap((one) =>
      one.type === "send" && one.message.type === "snapshot_chunk" ? (one.range?.length ?? []) : [],
    );
    if (sent.length === 0 || after.bulk.bucket === bucket || atMs >= untilMs) return;
    const old = aheadOf(world).get(machine) ?? { bytes: 0, atMs };
    const left = Math.max(0, old.bytes - ((atMs - old.atMs) * bytesPerSecond) / 1000);
    const bytes = sent.reduce((sum, length) => sum + length, left);
    aheadOf(world).set(machine, { bytes, atMs });
    if (bytes - sent.at(-1)! <= (BURST_MS * bytesPerSecond) / 1000) return passed(world, CHECK);
    const text = `${machine.name} sends ${bytes} bytes of snapshots ahead of ${bytesPerSecond} a second`;
    violated(world, CHECK, text, { nodes: [machine.name] });
  });
}
