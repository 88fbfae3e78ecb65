/** PD refuses the backup command of release 0.3.0 once a store has seen a value that expires. */
import { is, match } from "uvu/assert";
import { Key } from "../../../engine/base/bytes.ts";
import { RangeRequest } from "../../../engine/protocol/gen/etcdserverpb.ts";
import { refuseOldBackup } from "../../../engine/placement/calls/old-backups.ts";
import { suite } from "../../harness.ts";
import { bootstrapped } from "../../rig/placement/cluster.ts";

const test = suite("placement/old backups");

test("the refusal begins with a store's report, outlasts its restart, and spares later releases", () => {
  const cluster = bootstrapped(1, 1);
  const catalog = () => cluster.stateOf(cluster.leader()).catalog;
  const answerTo = (key: string, rangeEnd: string): string => {
    const request = RangeRequest.make({ key: Key(key), rangeEnd: Key(rangeEnd), countOnly: true });
    return JSON.stringify(refuseOldBackup(catalog(), { method: "Range", request }) ?? "served");
  };
  const store = catalog().stores[0]!;
  is(answerTo("/tidb0", "resource_group/settings/"), '"served"');
  for (const hasExpiry of [true, false]) {
    cluster.call("PutStore", { store: { ...store, hasExpiry } });
    match(answerTo("/tidb0", "resource_group/settings/"), "use release 0.4.0 or later");
    is(answerTo("/tidb0", "/topology/"), '"served"');
    is(answerTo("/topology0", "resource_group/settings/"), '"served"');
  }
});

test.run();
