/** Metrics that name the nodes that cannot serve, as `ctl health` does. */
import { inspect } from "../../engine/placement/admin/queries.ts";
import { isLeader, membersOf } from "../../engine/placement/index.ts";
import { readClocks } from "../../runtime/clock.ts";
import { isUnavailable } from "../dashboard/health.ts";
import { storeRows } from "../dashboard/stores.ts";
import type { Family } from "../../runtime/metrics/registry.ts";
import type { ApiContext } from "../pd-api/context.ts";

export const healthFamilies = ({ driver, members }: ApiContext): readonly Family[] => [
  {
    name: "pd_store_unavailable",
    help: "1 if the store is disconnected from PD or from other stores, or its disk is full; reported by the PD leader",
    type: "gauge",
    read() {
      const context = inspect(driver.state, readClocks());
      return (context === undefined ? [] : storeRows(context)).map((store) => ({
        labels: { store: String(store.id), address: store.address },
        value: Number(isUnavailable(store)),
      }));
    },
  },
  {
    name: "pd_member_unavailable",
    help: "1 if the PD member cannot count towards a quorum; reported by the PD leader",
    type: "gauge",
    read: () =>
      (isLeader(driver.state) ? membersOf(driver.state) : []).map(({ name }) => ({
        labels: { member: name },
        value: Number(members.problem(name) !== undefined),
      })),
  },
];
