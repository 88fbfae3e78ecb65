/** Finds why the replicas that a command waits for do not move. */
import type { Overview, Repairs } from "../../../engine/placement/admin/dashboard-types.ts";
import { blockingSetting } from "../../../engine/placement/admin/repairs.ts";
import { pdRequest } from "../../common/pd-http.ts";
import type { Session } from "../live/session.ts";
import { read } from "./api.ts";
import { fetchSettings } from "./survey.ts";

const SHOWN_PROBLEMS = 2;

/** The first of those that `health` lists. */
export async function clusterProblems({ connection }: Session): Promise<readonly string[]> {
  const { health } = await pdRequest<Overview>(connection, "/dashboard/api/overview");
  return health.problems.slice(0, SHOWN_PROBLEMS);
}

/**
 * For all regions, or for those on a `store` that is being removed. A command that does not wait
 * names only a setting, because the scheduler has had no time yet.
 */
export async function stallCauses(
  session: Session,
  isWaiting: boolean,
  store?: number,
): Promise<readonly string[]> {
  const settings = await fetchSettings(session);
  const setting = blockingSetting(settings, store === undefined ? undefined : "offline-peer");
  if (setting !== undefined) return [`nothing moves while ${setting}: see rutile ctl config set`];
  if (!isWaiting) return [];
  const path = `/dashboard/api/repairs${store === undefined ? "" : `?store=${store}`}`;
  const repairs = await pdRequest<Repairs>(session.connection, path);
  if (repairs.isMoving && repairs.obstacle === undefined) return [];
  const causes = [repairs.obstacle ?? [], await clusterProblems(session)].flat();
  if (causes.length > 0) return causes;
  const limits = await read<Record<string, Record<string, number>>>(session, "stores/limit");
  const lowest = Math.min(...Object.values(limits).flatMap((one) => Object.values(one)));
  return [
    `moves wait for a heartbeat or the store limit, of which the lowest is ${lowest} a minute`,
  ];
}
