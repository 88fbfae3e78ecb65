/** That the checkers of members and configurations see what is wrong with a member. */
import { setImmediate as drain } from "node:timers/promises";
import * as assert from "uvu/assert";
import { EMPTY_BYTES } from "../../../engine/base/bytes.ts";
import type { LogIndex, PeerId } from "../../../engine/base/ids.ts";
import { createWire } from "../../../engine/base/wire.ts";
import { encodeConfigurationEntry } from "../../../engine/raft/codec.ts";
import { append } from "../../../engine/raft/log.ts";
import type { RaftState } from "../../../engine/raft/state.ts";
import type { Configuration, Entry } from "../../../engine/raft/types.ts";
import { Region } from "../../../engine/protocol/gen/metapb.ts";
import { type Replica, withReplica } from "../../../engine/region/replica.ts";
import { build } from "../../../sim/build.ts";
import { checkRaftPeer } from "../../../sim/checkers/groups.ts";
import { checkMembers } from "../../../sim/checkers/members.ts";
import { startLater } from "../../../sim/kernel/machines/process.ts";
import type { StoreMachine, World } from "../../../sim/kernel/world.ts";
import { runUntil } from "../../../sim/kernel/loop.ts";
import { suite } from "../../harness.ts";
import { QUICK, THREE } from "../../rig/sim/running.ts";
import { replicasOf } from "../../../sim/cluster/replicas.ts";

const test = suite("sim/checkers: configurations");

interface Found {
  readonly world: World;
  readonly machine: StoreMachine;
  readonly replica: Replica;
  readonly raft: RaftState;
}

/** A member of a region, in a calm world that has been running for a while. */
async function found(role: "leader" | "follower"): Promise<Found> {
  const scenario = { ...THREE, cluster: { stores: [3], members: [1], replicas: [3] } };
  const { world } = build(scenario, "1", drain, QUICK);
  for (const machine of world.servers) startLater(world, machine, 1000);
  for (const client of world.clients) client.start();
  // The tests invent its next entry, so no other peer may have one.
  const isCaughtUp = ({ region, raft }: Replica): boolean =>
    world.stores
      .flatMap((machine) => replicasOf(machine))
      .every((other) => other.region.id !== region.id || other.raft.log.last <= raft.log.last);
  for (let untilUs = 2_500_000; untilUs < 3_000_000; untilUs += 1000) {
    await runUntil(world, untilUs);
    assert.is(world.checks.violation, undefined);
    for (const machine of world.stores) {
      const replica = replicasOf(machine).find(
        (one) => one.raft.role === role && one.raft.commit > 10 && isCaughtUp(one),
      );
      if (replica !== undefined) return { world, machine, replica, raft: replica.raft };
    }
  }
  throw new Error(`no ${role}`);
}

/** Shows the checkers a state that the engine never made, and says what they say of it. */
function seen({ world, machine, replica, raft }: Found, change: Partial<RaftState>): string {
  const { region, peer } = replica;
  checkRaftPeer(world, machine, region.id, peer.id as PeerId, { ...raft, ...change });
  return said(world);
}

const said = (world: World): string => {
  const { violation } = world.checks;
  return violation === undefined ? "none" : `${violation.check}: ${violation.text}`;
};

const inForce = ({ history }: RaftState): Configuration => history.at(-1)!.configuration;

function entryOf(raft: RaftState, configuration: Configuration): Entry {
  const change = { changes: [], context: EMPTY_BYTES };
  const data = encodeConfigurationEntry({ change, configuration }, createWire());
  const index = (raft.log.last + 1) as LogIndex;
  return { index, term: raft.term, type: "configuration", data };
}

const fewer = ({ voters, ...rest }: Configuration): Configuration => ({
  ...rest,
  voters: voters.slice(1),
});

test("a member that ignores a configuration in its log is reported", async () => {
  const member = await found("follower");
  const { raft } = member;
  const log = append(raft.log, [entryOf(raft, fewer(inForce(raft)))]);
  assert.match(seen(member, { log }), /^one configuration: .* does not use .* entry \d+/);
});

test("a member that uses a configuration which is not in its log is reported", async () => {
  const member = await found("follower");
  const { raft } = member;
  const index = (raft.log.last + 1) as LogIndex;
  const history = [...raft.history, { index, configuration: fewer(inForce(raft)) }];
  assert.match(seen(member, { history }), /^one configuration: .* which is not in its log/);
});

test("a member that begins with other members than were committed is reported", async () => {
  const member = await found("follower");
  const { raft } = member;
  const history = [{ index: raft.applied, configuration: fewer(inForce(raft)) }];
  assert.match(seen(member, { history }), /^one configuration: .* committed there is voters/);
});

test("a candidate that is no voter is reported", async () => {
  const member = await found("follower");
  const { raft, replica } = member;
  const { voters } = inForce(raft);
  const configuration = {
    ...inForce(raft),
    voters: voters.filter((peer) => peer !== replica.peer.id),
  };
  const entry = entryOf(raft, configuration);
  const { index } = entry;
  const log = append(raft.log, [entry]);
  const history = [...raft.history, { index, configuration }];
  const removed = { log, history, role: "pre_candidate" } as const;
  assert.is(seen(member, removed), "none", "its removal may never be committed");
  const again = await found("follower");
  const known = { ...removed, commit: index, durable: index };
  assert.match(seen(again, known), /^candidates: .* campaigns .* but is not a voter/);
});

test("a learner that campaigns within ten election timeouts is reported", async () => {
  for (const [timeouts, expected] of [
    [9.9, /^candidates: .* campaigns .* but is not a voter/],
    [10, /^none$/],
  ] as const) {
    const member = await found("follower");
    const { raft } = member;
    const { id, electionMs } = raft.config;
    const voters = inForce(raft).voters.filter((peer) => peer !== id);
    const configuration = { ...inForce(raft), voters, learners: [id] };
    const entry = entryOf(raft, configuration);
    const { index } = entry;
    const demoted = {
      log: append(raft.log, [entry]),
      history: [...raft.history, { index, configuration }],
      commit: index,
      durable: index,
    };
    const times = { heardMs: 0, quietUntilMs: 0, electionAtMs: timeouts * electionMs };
    assert.match(seen(member, { ...demoted, ...times, role: "pre_candidate" }), expected);
  }
});

test("a leader that changes members before an entry of its term is committed is reported", async () => {
  const leader = await found("leader");
  const { raft } = leader;
  const configuration = fewer(inForce(raft));
  const entry = entryOf(raft, configuration);
  const log = append(raft.log, [entry]);
  const history = [...raft.history, { index: entry.index, configuration }];
  const termStart = (raft.commit + 1) as LogIndex;
  assert.match(
    seen(leader, { log, history, termStart }),
    /^one change at a time: .* has committed nothing of term/,
  );
});

test("a region whose peers differ from its Raft configuration is reported", async () => {
  const { world, machine, replica } = await found("follower");
  checkMembers(world, machine, undefined, replica);
  assert.is(said(world), "none");
  const region = Region.make({ ...replica.region, peers: replica.region.peers.slice(1) });
  checkMembers(world, machine, replica, withReplica(replica, { region }));
  assert.match(said(world), /^members: .* its region has voters .*, its group voters/);
});

test.run();
