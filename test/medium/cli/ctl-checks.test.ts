/** The checks of `rutile ctl` before a node is stopped or removed, and its shell completion. */
import { execFileSync } from "node:child_process";
import { equal, is } from "uvu/assert";
import { type Member, select } from "../../../cli/ctl/operate/nodes.ts";
import { memberFindings } from "../../../cli/ctl/operate/probe-members.ts";
import { NODE_LABEL } from "../../../engine/base/node-labels.ts";
import { ResponseHeader, StatusResponse } from "../../../engine/protocol/gen/etcdserverpb.ts";
import { Store } from "../../../engine/protocol/gen/metapb.ts";
import { suite } from "../../harness.ts";
import { ctlWith } from "../../rig/cli/ctl-command.ts";
import { needsLinux } from "../../rig/systems/needs.ts";

const test = suite("runtime/ctl-checks");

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

test("a member counts once it has applied an entry that was committed during the check", async () => {
  const problemOf = async (third: Partial<StatusResponse>): Promise<unknown> => {
    let index = 7;
    const findings = await memberFindings(MEMBERS, ["pd1", "pd3"], 1000, {
      pause: () => Promise.resolve(void (index = 8)),
      status: ({ id }) => {
        const header = ResponseHeader.make({ memberId: BigInt(id) });
        const own = { header, leader: 1, raftIndex: index, raftAppliedIndex: index };
        return Promise.resolve(StatusResponse.make({ ...own, ...(id === "3" && third) }));
      },
    });
    equal([...findings.keys()], ["pd1", "pd3"]);
    return findings.get("pd3");
  };
  is(await problemOf({}), undefined);
  is(await problemOf({ raftAppliedIndex: 7 }), "is behind the leader's log");
  is(await problemOf({ header: ResponseHeader.make() }), "has not joined");
});

test("a name stands for all stores of its node, and a host for its member", () => {
  const stores = storesOf(NODE_LABEL, "a", "a", "b");
  for (const name of ["1", "s1", "S2.svc", "s2.svc:20160"])
    equal(select(name, stores, MEMBERS), { stores: [1, 2], members: [] }, name);
  for (const name of ["pd2", "10.0.0.2", "http://10.0.0.2:2380"])
    equal(select(name, stores, MEMBERS), { stores: [], members: ["pd2"] }, name);
  equal(select("10", stores, MEMBERS), { stores: [], members: [] });
});

test("bash completes commands, options and choices", async () => {
  needsLinux("Bash 4 and GNU's tools");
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
