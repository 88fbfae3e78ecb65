/** The checks of `rutile ctl` before a node is stopped or removed, and its shell completion. */
import { execFileSync } from "node:child_process";
import { equal, is, match } from "uvu/assert";
import { moveProblems, storeShortage } from "../../admin/ctl/operate/capacity.ts";
import { type Member, select } from "../../admin/ctl/operate/nodes.ts";
import { memberFindings } from "../../admin/ctl/operate/probe-members.ts";
import { hasPeerOn, type Probes, quorumProblems } from "../../admin/ctl/operate/probe-regions.ts";
import { memberShortfall } from "../../admin/ctl/operate/quorum.ts";
import { ruleSetOf } from "../../admin/ctl/operate/survey.ts";
import { Key } from "../../engine/base/bytes.ts";
import { NODE_LABEL } from "../../engine/base/node-labels.ts";
import { DEFAULT_RULE } from "../../engine/placement/policy/rules.ts";
import { ResponseHeader, StatusResponse } from "../../engine/protocol/gen/etcdserverpb.ts";
import { Peer, PeerRole, Region, Store } from "../../engine/protocol/gen/metapb.ts";
import { suite } from "../harness.ts";
import { ctlWith } from "./ctl-command.ts";

const test = suite("runtime/ctl-checks");

const { Voter, Learner, IncomingVoter, DemotingVoter } = PeerRole;
const THREE = { ...DEFAULT_RULE, count: 3 };

/** On the stores 1, 2, … */
const regionOf = (...roles: readonly PeerRole[]): Region =>
  Region.make({
    id: 9,
    regionEpoch: { confVer: 5, version: 1 },
    peers: roles.map((role, i) => Peer.make({ id: 10 + i, storeId: i + 1, role })),
  });
const storesOf = (key: string, ...values: readonly string[]): Store[] =>
  values.map((value, i) =>
    Store.make({ id: i + 1, address: `s${i + 1}.svc:20160`, labels: [{ key, value }] }),
  );
const MEMBERS: readonly Member[] = [1, 2, 3].map((id) => ({
  id: String(id),
  name: `pd${id}`,
  address: `10.0.0.${id}:2379`,
  peerAddress: `10.0.0.${id}:2380`,
  isLearner: false,
  isLeader: id === 1,
}));

/** Why store 1 may not stop. */
async function against(region: Region, probes: Partial<Probes> = {}): Promise<string> {
  const problems = await quorumProblems(
    [{ region, isReported: true }],
    { concerns: hasPeerOn([1]), absent: [1] },
    {
      store: () => Promise.resolve(undefined),
      replica: () => Promise.resolve(undefined),
      descriptor: () => Promise.resolve(region),
      ...probes,
    },
  );
  return problems.join();
}

test("only voters that have caught up count towards a region's quorum", async () => {
  const replica: Probes["replica"] = (_, { storeId }) =>
    Promise.resolve(storeId === 2 ? "lags" : undefined);
  const three = regionOf(Voter, Voter, Voter);
  is(await against(three), "");
  is(await against(three, { replica }), "region 9 would have 1 of 3 voters: store 2 lags");
  is(await against(regionOf(Voter, Voter, Voter, Voter, Voter), { replica }), "");
  match(await against(regionOf(Voter, Voter, Learner)), "1 of 2 voters");
});

test("a joint configuration needs the quorums of the old and the new voters", async () => {
  const joint = regionOf(Voter, Voter, DemotingVoter, IncomingVoter);
  is(await against(joint), "");
  for (const down of [3, 4]) {
    const store: Probes["store"] = (id) => Promise.resolve(id === down ? "is down" : undefined);
    match(await against(joint, { store }), `1 of 3 voters: store ${down} is down`);
  }
});

test("outdated or missing knowledge of regions is no permission", async () => {
  const region = regionOf(Voter, Voter, Voter);
  const newer = { ...region, regionEpoch: { confVer: 6, version: 1 } };
  match(await against(region, { descriptor: () => Promise.resolve(newer) }), "is changing");
  match(await against({ ...region, endKey: Key("m") }), "does not know the regions of all keys");
});

test("a member counts once it has applied an entry that was committed during the check", async () => {
  const without = async (name: string, third: Partial<StatusResponse>): Promise<unknown> => {
    let index = 7;
    const findings = await memberFindings(MEMBERS, [name], 1000, {
      pause: () => Promise.resolve(void (index = 8)),
      status: ({ id }) => {
        const header = ResponseHeader.make({ memberId: BigInt(id) });
        const own = { header, leader: 1, raftIndex: index, raftAppliedIndex: index };
        return Promise.resolve(StatusResponse.make({ ...own, ...(id === "3" && third) }));
      },
    });
    return memberShortfall(MEMBERS, findings);
  };
  is(await without("pd2", {}), undefined);
  match(
    String(await without("pd2", { raftAppliedIndex: 7 })),
    "1 of 3 voters: member pd3 is behind",
  );
  match(String(await without("pd1", { header: ResponseHeader.make() })), "pd3 has not joined");
  is(await without("pd3", { raftAppliedIndex: 7 }), undefined);
});

test("a name stands for all stores of its node, and a host for its member", () => {
  const stores = storesOf(NODE_LABEL, "a", "a", "b");
  for (const name of ["1", "s1", "S2.svc", "s2.svc:20160"])
    equal(select(name, stores, MEMBERS), { stores: [1, 2], members: [] }, name);
  for (const name of ["pd2", "10.0.0.2", "http://10.0.0.2:2380"])
    equal(select(name, stores, MEMBERS), { stores: [], members: ["pd2"] }, name);
  equal(select("10", stores, MEMBERS), { stores: [], members: [] });
});

test("the remaining stores must differ in node and isolation level, and have space", () => {
  const isolated = { ...THREE, locationLabels: ["zone"], isolationLevel: "zone" };
  match(storeShortage([THREE], storesOf(NODE_LABEL, "a", "a", "b"))!, "3 matching nodes");
  match(storeShortage([isolated], storesOf("zone", "a", "a", "b"))!, "3 matching values of zone");
  const [from, ...rest] = storesOf("zone", "a", "b", "c", "a");
  const rules = ruleSetOf([{ id: "pd", index: 0, override: false, rules: [isolated] }]);
  const moves = [{ region: regionOf(Voter, Voter, Voter), from: from!, bytes: 100 }];
  const problems = (room: number): string[] =>
    moveProblems(
      moves,
      rules,
      rest,
      new Map([
        [2, 1000],
        [4, room],
      ]),
    );
  equal(problems(100), []);
  match(problems(99).join(), "lack space for 1 replica");
});

test("bash completes commands, options and choices", async () => {
  const script = (await ctlWith()("completion bash")).slice(2);
  const complete = (...words: readonly string[]): string => {
    const call = 'COMP_WORDS=("$@"); COMP_CWORD=$(($# - 1)); _rutile; echo "${COMPREPLY[*]}"';
    const args = ["-c", script + call, "bash", "rutile", "ctl", ...words];
    return execFileSync("bash", args, { encoding: "utf8" }).trim();
  };
  is(complete("may"), "may-stop");
  is(complete("--pd", "host", ":", "2379", "store", "rem"), "remove remove-tombstones");
  is(complete("store", "remove", "4", "--l"), "--lost");
  is(complete("scheduler", "add", "evict-l"), "evict-leader-scheduler");
  is(complete("store", "limit", "--type", ""), "add-peer remove-peer");
  is(complete("rule", "set", ""), "");
});

test.run();
