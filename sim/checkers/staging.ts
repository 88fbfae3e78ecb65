/**
 * Staged tables: a follower reports them only when they are durable, a leader proposes their entry
 * only when a quorum has them, and a replica that has reported them has them when it applies it.
 */
import { type LogIndex, nextIndex, type PeerId } from "../../engine/base/ids.ts";
import { entryAt } from "../../engine/raft/log.ts";
import { configuration } from "../../engine/raft/query.ts";
import { quorumValue } from "../../engine/raft/quorum.ts";
import { ingestionIn, LACKS_TABLES } from "../../engine/region/ingest.ts";
import type { IngestAck } from "../../engine/region/ingest-messages.ts";
import { regionId, type Replica } from "../../engine/region/replica.ts";
import { isSameIngestion } from "../../engine/storage/lsm/staged.ts";
import type { IngestionId } from "../../engine/storage/lsm/types.ts";
import { tableFile } from "../../engine/storage/table/file.ts";
import type { StoreMachine, World } from "../kernel/world.ts";
import { type StoreStep, verify } from "./published-step.ts";
import { passed, violated } from "./verdict.ts";
import { perRun } from "../kernel/run-state.ts";

const stagingChecker = perRun(() => ({
  /** The tables that peers have reported as staged. */
  promises: new Set<string>(),
}));

const promiseOf = ({ region, term, id }: IngestionId, peer: number): string =>
  `${region}/${term}/${id}/${peer}`;

export function checkIngestAck(step: StoreStep, ack: IngestAck): void {
  if (ack.status !== "staged") return;
  const { promises } = stagingChecker(step.world);
  if (promises.has(promiseOf(ack, ack.from))) return;
  promises.add(promiseOf(ack, ack.from));
  const problem = isDurable(step, ack) ? undefined : "reports staged tables that are not durable";
  verify(step, "ingestion", problem, ack.region);
}

export function checkIngestProposals(step: StoreStep, before: Replica, after: Replica): void {
  const { raft } = after;
  if (raft.role !== "leader" || raft.term !== before.raft.term) return;
  const { promises } = stagingChecker(step.world);
  for (
    let index = nextIndex(before.raft.log.last);
    index <= raft.log.last;
    index = nextIndex(index)
  ) {
    const ingestion = ingestionAt(step.world, after, index);
    if (ingestion === undefined) continue;
    const hasStaged = (peer: PeerId): number =>
      Number(
        peer === after.peer.id
          ? isDurable(step, ingestion)
          : promises.has(promiseOf(ingestion, peer)),
      );
    const isSafe = [before, after].some(
      (one) => quorumValue(configuration(one.raft), hasStaged) > 0,
    );
    const problem = `proposes ingest entry ${index} before a quorum has staged its tables`;
    verify(step, "ingestion", isSafe ? undefined : problem, after.region.id);
  }
}

/** A replica may lack only tables that it has not reported as staged. */
export function checkLackingTables(world: World, machine: StoreMachine, replica: Replica): void {
  const { promises } = stagingChecker(world);
  const { damaged, applied, peer, region } = replica;
  if (damaged?.detail.startsWith(LACKS_TABLES) !== true) return;
  const ingestion = ingestionAt(world, replica, applied);
  if (ingestion === undefined || !promises.has(promiseOf(ingestion, peer.id)))
    passed(world, "ingestion");
  else {
    const text = `${machine.name} lacks the tables of entry ${applied} of region ${region.id}, which it has reported as staged`;
    violated(world, "ingestion", text, { nodes: [machine.name], group: region.id });
  }
}

function isDurable({ after, machine: { disk } }: StoreStep, ingestion: IngestionId): boolean {
  const staged = after.storage.tree.staged.find((one) => isSameIngestion(one, ingestion));
  const files = staged?.tables.map(({ number }) => tableFile(number));
  return files?.every((file) => disk.corrupted.has(file) || disk.isDurable(file)) === true;
}

function ingestionAt({ wire }: World, replica: Replica, index: LogIndex): IngestionId | undefined {
  const { log } = replica.raft;
  if (index <= log.base || index > log.last) return undefined;
  return ingestionIn(regionId(replica), entryAt(log, index), wire);
}
