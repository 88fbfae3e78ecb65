/**
 * The part `transaction-stories`. Each step is a short story on a few new keys: the requests of
 * other clients under the protocol's model, or transactions of the client library. Reads and faults
 * come between the stores' steps.
 */
import { Mutation } from "../../../engine/protocol/gen/kvrpcpb.ts";
import type { Random } from "../../base/random.ts";
import { violated } from "../../checkers/verdict.ts";
import { runUntil } from "../../kernel/loop.ts";
import type { World } from "../../kernel/world.ts";
import { failureOf } from "../../workloads/library.ts";
import { Connection } from "../../workloads/protocol/connection.ts";
import { bytesOf } from "../../workloads/protocol/round.ts";
import { contend } from "../../workloads/protocol/txn/contention.ts";
import { FeatureClients } from "../../workloads/protocol/txn/feature-clients.ts";
import { type Feature, withFeatures } from "../../workloads/protocol/txn/features.ts";
import { checkSettled, maintain } from "../../workloads/protocol/txn/maintenance.ts";
import type { PartRun, Step } from "../part.ts";
import { type Action, faultsOf } from "../raft/faults.ts";
import { SteppedCluster } from "./cluster.ts";
import { runLibraries } from "./library.ts";
import { indexKey, probe, QUERIES, READERS } from "./readers.ts";
import { Story } from "./story.ts";

const STORY_US = 300_000_000;
const [MAX_PROBES, MAX_FAULTS] = [60, 4];
/** One story in so many has the feature. */
const RARITY: Readonly<Record<Feature, number>> = { watch: 2, log: 8, replay: 3, backups: 8 };

/** With `other`, each story is told by that function. */
export function transactionStories(world: World, other?: (story: Story) => Promise<void>): PartRun {
  const cluster = new SteppedCluster(world);
  const faults = faultsOf(cluster.stores);
  let number = 0;
  const step = async (random: Random): Promise<Step> => {
    cluster.stores.random.reseed(random.int32(), 0);
    const [ports, client] = cluster.connect(`story ${++number}`);
    const scenario = { workload: { splits: 4 }, faults: [], network: "calm" } as const;
    const connection = new StoryConnection(world, scenario, client, ports);
    const story = new Story(connection, random, number, cluster);
    connection.story = story;
    const kind = story.oneOf(["protocol", "library"]);
    let isOver = false;
    const telling = failureOf(other?.(story) ?? tell(story, kind, faults)).finally(
      () => (isOver = true),
    );
    telling.catch(() => undefined);
    world.needsDrain = true;
    const untilUs = world.timeUs + STORY_US * (other ? 10 : 1);
    const goesOn = (): boolean => !isOver && world.checks.violation === undefined;
    while (goesOn() && world.timeUs < untilUs) await runUntil(world, world.timeUs + 10_000);
    const problem = isOver ? (await telling)?.message : "it does not end";
    if (problem !== undefined)
      violated(
        world,
        "protocol",
        `story ${number} fails although all servers are well: ${problem}`,
        {},
      );
    return [other ? "story" : `${kind} story`, `${number} with ${story.faults} faults`];
  };
  return { steps: 10, meanGapUs: 1000, step };
}

class StoryConnection extends Connection {
  story: Story | undefined;

  override get isCalm(): boolean {
    return this.story?.faults === 0;
  }
}

async function tell(
  story: Story,
  kind: "protocol" | "library",
  faults: readonly Action[],
): Promise<void> {
  const { cluster, keys } = story;
  cluster.stepUs = story.oneOf([10, 100, 500]);
  cluster.barriers.clear();
  // Reads of several kinds would protect each other, and hide one that does not raise `max_ts`.
  const readers = story.someOf(story.hasRows ? QUERIES : READERS, 2);
  if (readers.includes("index lookup")) {
    const mutations = keys.map((_, id) =>
      Mutation.make({ key: indexKey(story, id), value: bytesOf("0") }),
    );
    const [{ key }, startVersion] = [mutations[0]!, await story.timestamp()];
    await story.send(key, "KvPrewrite", {
      mutations,
      startVersion,
      primaryLock: key,
      tryOnePc: true,
    });
    story.attempts = [];
  }
  for (const key of keys) if (story.oneIn(5)) await story.split(key);
  const collects = kind === "library" && story.oneIn(5);
  const clients = new FeatureClients(story);
  clients.mayResolveLocks = kind === "library";
  const has = (feature: Feature): boolean =>
    (!collects || feature === "log") && story.oneIn(RARITY[feature]);
  let isSettled = false;
  await withFeatures(story, clients, has, async () => {
    const [probeSteps, faultSteps] = [story.oneOf([3, 8, 30]), story.oneOf([40, 150, 150, 1e6])];
    let probes = 0;
    cluster.afterStep = () => {
      if (story.oneIn(probeSteps) && probes++ < MAX_PROBES) probe(story, story.oneOf(readers));
      if (story.oneIn(faultSteps) && story.faults < MAX_FAULTS) story.injectFault(faults);
    };
    if (kind === "library") await runLibraries(story, collects);
    else {
      const failure = await failureOf(contend(story));
      if (failure !== undefined && story.faults === 0) throw failure;
      story.endFaults();
      isSettled = await checkSettled(story, keys);
    }
    await Promise.all(story.splits);
    story.checkReads();
    return isSettled || kind === "library";
  });
  // A stopped log backup leaves its barrier to expire, which no barrier of this cluster does.
  for (const id of cluster.barriers.keys())
    if (id.startsWith("rutile-log-")) cluster.barriers.delete(id);
  if (isSettled && story.oneIn(3)) await maintain(story, keys);
}
