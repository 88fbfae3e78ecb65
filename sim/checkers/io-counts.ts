/** A store's counts by cause add up to what its disk and the network have seen of its process. */
import { addIo, type IoCount, ioOfAllCauses } from "../../engine/storage/io-counts.ts";
import { MEASURES, noIo } from "../../engine/storage/io-counts.ts";
import { diskFailure } from "../../engine/store/index.ts";
import { PACKET_SENT, SERVER_OPENED, STORE_STEPPED } from "../kernel/events.ts";
import { on } from "../kernel/run-state.ts";
import type { StoreMachine, World } from "../kernel/world.ts";
import { checkName, passed, violated } from "./verdict.ts";

const CHECK = checkName("counted I/O");
/** A difference stays, so few steps need the check. */
const STEPS_PER_CHECK = 64;

interface Seen {
  steps: number;
  /** The messages to other stores. */
  readonly sent: IoCount;
  /** The replies with a region error, which count as repeats. */
  regionErrors: number;
}

export function watchIoCounts(world: World): void {
  const processes = new Map<number, Seen>();
  on(world, SERVER_OPENED, (_, machine) => {
    if (machine.kind === "store" && machine.meter !== undefined)
      processes.set(machine.node, { steps: 0, sent: noIo(), regionErrors: 0 });
  });
  on(world, PACKET_SENT, (_, { from, bytes, once }) => {
    const seen = once ? undefined : processes.get(from);
    if (seen === undefined) return;
    seen.sent.messages += 1;
    seen.sent.sentBytes += bytes;
  });
  on(world, STORE_STEPPED, (_, { machine, after, effects }) => {
    const seen = processes.get(machine.node);
    // After a disk failure a store drops the reads that complete.
    if (seen === undefined || diskFailure(after) !== undefined) return;
    if (seen.steps++ % STEPS_PER_CHECK === 0) check(world, machine, seen);
    for (const effect of effects) {
      const response = effect.type === "reply" ? effect.reply.response : undefined;
      if (response && "regionError" in response && response.regionError) seen.regionErrors += 1;
    }
  });
}

function check(world: World, machine: StoreMachine, { sent, regionErrors }: Seen): void {
  const { counts } = machine.meter!;
  const counted = ioOfAllCauses(counts);
  // The network does not encode calls, and batches or drops their replies.
  for (const { sentBytes, messages } of [counts.request, counts.backup, counts.placement])
    addIo(counted, { ...noIo(), sentBytes, messages }, -1);
  counted.messages -= regionErrors;
  for (const input of machine.inbox) {
    if (input.type !== "read_done") continue;
    counted.reads += 1;
    counted.readBytes += input.result.ok ? input.result.bytes.length : 0;
  }
  const seen = { ...machine.disk.served };
  addIo(seen, sent);
  const wrong = MEASURES.find((measure) => counted[measure] !== seen[measure]);
  if (wrong === undefined) return passed(world, CHECK);
  const text = `${machine.name} has counted ${counted[wrong]} ${wrong}, but there were ${seen[wrong]}`;
  violated(world, CHECK, text, { nodes: [machine.name] });
}
