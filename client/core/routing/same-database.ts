/** Whether two connections reach the same keys. */
import { EMPTY_KEY } from "../../../engine/base/bytes.ts";
import type { Cluster } from "./cluster.ts";

/** Each is a `Cluster`, or undefined if a program's wrapper hides it. */
export function isSameDatabase(one: object | undefined, other: object | undefined): boolean {
  if (one === undefined || other === undefined || one === other) return true;
  const [a, b] = [one as Cluster, other as Cluster];
  const keyspaceOf = ({ placement, ports }: Cluster): string =>
    `${placement.keyspaceName} ${ports.keys?.add(EMPTY_KEY)}`;
  if (keyspaceOf(a) !== keyspaceOf(b)) return false;
  const ids = [a, b].map(({ placement }) => placement.knownClusterId);
  if (!ids.includes(0n)) return ids[0] === ids[1];
  // An embedded database may not have told its id yet. Those in memory all have the same name.
  const isAlone = ({ ports }: Cluster): boolean =>
    ports.isOnlyClient === true && ports.closed?.aborted !== true;
  return a.ports.database === b.ports.database && !(isAlone(a) && isAlone(b));
}
