import { match } from "uvu/assert";
import { PeerId } from "../../../engine/base/ids.ts";
import { suite } from "../../harness.ts";
import { bootstrapped } from "../../rig/placement/cluster.ts";
import { storeOf } from "../../rig/placement/region-kit.ts";

const test = suite("placement/malformed-entries");

test("a member stops at a malformed entry at every start, and the remedy that it names works", () => {
  const cluster = bootstrapped(3);
  cluster.run(500);
  const follower = (cluster.leader() % 3) + 1;
  const index = cluster.stateOf(cluster.leader()).raft.log.last + 1;
  cluster.holds = ({ to }, envelope) => {
    if (to === follower && envelope.type === "raft" && envelope.message.type === "append_request") {
      for (const entry of envelope.message.entries)
        if (entry.index === index) Object.assign(entry, { data: Uint8Array.of(0xc1) });
    }
    return false;
  };
  cluster.call("PutStore", { store: storeOf(9) });
  const expectStop = (): void => {
    cluster.until(() => cluster.node(follower).state === undefined);
    const reason = cluster.logs.splice(0).find((line) => line.includes("malformed"));
    match(reason ?? "", new RegExp(`^${follower} Raft entry ${index} .*empty directory`));
  };
  expectStop();
  cluster.crash(follower, "process");
  cluster.start(follower);
  expectStop();
  cluster.holds = () => false;
  cluster.wipe(follower);
  cluster.run(5000);
  cluster.order(cluster.leader(), { type: "remove_member", member: PeerId(follower) });
  cluster.start(follower);
  cluster.until(() => cluster.stateOf(follower).catalog.stores.length === 2, 60_000);
});

test.run();
