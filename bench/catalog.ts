/**
 * The longest step of a placement member while it checkpoints a large catalog and sends it to a
 * joining member, against encoding the catalog in one piece. Disk and network complete
 * at once.
 */
import { assert } from "../engine/base/assert.ts";
import { Key } from "../engine/base/bytes.ts";
import { LATEST_LEVEL } from "../engine/base/features.ts";
import { PeerId } from "../engine/base/ids.ts";
import { createWire } from "../engine/base/wire.ts";
import { encodeCatalog } from "../engine/placement/catalog/catalog-codec.ts";
import * as registry from "../engine/placement/catalog/registry.ts";
import * as engine from "../engine/placement/index.ts";
import { Peer, Region } from "../engine/protocol/gen/metapb.ts";
import { SimulatedDisk } from "../sim/disk/disk.ts";
import type { Declare } from "./options.ts";
import { StepTimes } from "./step-times.ts";

export const declare: Declare = (program) => {
  return program
    .command("catalog")
    .description("checkpoint and snapshot of a large placement catalog")
    .option("--regions <count>", "regions in the catalog", Number, 500_000)
    .action(({ regions }: { readonly regions: number }) => {
      if (Number.isSafeInteger(regions) && regions > 0) run(regions);
      else program.error("error: --regions must be a positive integer");
    });
};

interface Node {
  state: engine.PlacementState;
  readonly inputs: engine.PlacementInput[];
  readonly times: StepTimes;
}

function regionsOf(count: number): registry.Registry {
  const border = (i: number): Key => Key(`table/${String(i).padStart(21, "0")}`);
  let regions = registry.emptyRegistry();
  for (let i = 1; i <= count; i++) {
    const peers = [1, 2, 3].map((n) =>
      Peer.make({ id: 4 * i + n, storeId: 1 + ((i + 333 * n) % 1000) }),
    );
    const region = Region.make({
      id: 4 * i,
      startKey: border(i),
      endKey: border(i + 1),
      regionEpoch: { confVer: 1, version: 1 },
      peers,
    });
    regions = registry.put(regions, registry.unreported(region)) ?? regions;
  }
  return regions;
}

function nodeOf(number: number): Node {
  const id = PeerId(number);
  const members = [{ id, name: `pd${id}`, peerUrls: [], clientUrls: [] }];
  const config = {
    ...engine.DEFAULT_CONFIG,
    id,
    members,
    seed: id,
    clusterIdSeed: 1n,
    joins: id > 1,
    checkpointEntries: 2,
  };
  const opened = engine.open(new SimulatedDisk(), config, { monotonicMs: 0, wallMs: 0 });
  assert(opened.ok, "an empty directory opens");
  return { state: opened.state, inputs: [], times: new StepTimes() };
}

function run(count: number): void {
  const nodes = [nodeOf(1), nodeOf(2)] as const;
  const [leader, follower] = nodes;
  let nowMs = 0;
  const step = (node: Node): void => {
    const { state, effects } = engine.step(
      node.state,
      { monotonicMs: nowMs, wallMs: nowMs },
      node.inputs.splice(0),
    );
    node.state = state;
    for (const effect of effects) {
      if (effect.type === "write") node.inputs.push({ type: "written", ticket: effect.ticket });
      if (effect.type !== "send") continue;
      nodes[effect.to - 1]?.inputs.push({
        type: "received",
        from: state.config.id,
        message: effect.message,
        levels: engine.levelsOf(state),
      });
    }
  };
  const until = (done: () => boolean): void => {
    for (; !done(); nowMs++) {
      assert(nowMs < 3_600_000, "the members make progress");
      for (const node of nodes) {
        if (nowMs % engine.TICK_MS === 0) node.inputs.push({ type: "tick" });
        if (node.inputs.length > 0) node.times.time(() => step(node));
      }
    }
  };
  const report = (name: string, { times }: Node): void => {
    console.log(`${name}: ${times.describe()}`);
    times.reset();
  };
  until(() => leader.state.raft.log.base > 0 && !leader.state.checkpointing);
  leader.state = {
    ...leader.state,
    catalog: { ...leader.state.catalog, regions: regionsOf(count) },
  };
  until(() => {
    if (!leader.state.checkpointing) leader.times.reset();
    return leader.state.checkpointing;
  });
  const { kept } = leader.state;
  until(() => leader.state.kept !== kept);
  report("checkpoint", leader);
  follower.times.reset();
  follower.inputs.push({
    type: "discovered",
    level: LATEST_LEVEL,
    members: engine.membersOf(leader.state),
  });
  until(() => registry.size(follower.state.catalog.regions) === count);
  report("send", leader);
  report("receive", follower);
  leader.times.time(() => encodeCatalog(leader.state.catalog, createWire()));
  console.log(`${count} regions encoded in one piece: ${leader.times.lastMs.toFixed(0)} ms`);
}
