/** Operators that are added over HTTP, at a follower, and carried out by real stores. */
import * as assert from "uvu/assert";
import { suite } from "../harness.ts";
import { eventually } from "../rig/runtime/eventually.ts";
import { withApi } from "../rig/cluster/pd-api-cluster.ts";

const test = suite("cluster/pd-operators");

test("operators remove, move and add peers, and merge regions of different stores", () =>
  withApi(async ({ stores, send, ok, regions }) => {
    // Otherwise the checkers would undo each change.
    await ok("POST /config", { "replica-schedule-limit": 0, "max-replicas": 2 });
    const { id, leader } = (await regions())[0]!;
    const a = leader!.store_id;
    const [b, c] = stores.filter((store) => store !== a);
    /** Returns the roles on the stores a, b and c, for each region. */
    const run = async (name: string, fields: object): Promise<string[]> => {
      await eventually("no pending peers", async () =>
        (await regions()).every((region) => region.pending_peers.length === 0),
      );
      await ok("POST /operators", { name, region_id: id, ...fields });
      await eventually(
        name,
        async () => (await ok<string[]>("GET /operators?kind=admin")).length === 0,
      );
      assert.match(await send(`GET /operators/${id}`), `SUCCESS, operator: admin-${name}`);
      return (await regions()).map(({ peers }) =>
        [a, b, c]
          .map((store) => peers.find((peer) => peer.store_id === store)?.role_name ?? "-")
          .join(" "),
      );
    };
    assert.equal(await run("remove-peer", { store_id: c }), ["Voter Voter -"]);
    assert.equal(await run("transfer-peer", { from_store_id: a, to_store_id: c }), [
      "- Voter Voter",
    ]);
    assert.equal(await run("add-peer", { store_id: a }), ["Voter Voter Voter"]);
    assert.match(
      await send("POST /operators", { name: "add-peer", region_id: id, store_id: a }),
      /^400 .*only one peer/,
    );
    assert.equal(await run("transfer-region", { to_store_ids: [a, b] }), ["Voter Voter -"]);

    await ok("POST /regions/split", { split_keys: ["6100000000000000f8"] });
    await eventually("the split", async () => (await regions()).length === 2);
    const target = (await regions()).find((region) => region.id !== id)!.id;
    assert.equal(await run("add-learner", { store_id: c }), [
      "Voter Voter -",
      "Voter Voter Learner",
    ]);
    assert.equal(await run("merge-region", { source_region_id: id, target_region_id: target }), [
      "Voter Voter -",
    ]);
    assert.equal(
      (await regions()).map((region) => [region.id, region.start_key]),
      [[target, ""]],
    );
    assert.match(await send("DELETE /operators"), /^200 /);
  }));

test.run();
