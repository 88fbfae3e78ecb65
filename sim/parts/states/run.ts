/** What the steps of one short run share, and the clients and operators that they can start. */
import { pick, type Random } from "../../base/random.ts";
import type { Node } from "../raft/stores.ts";
import { backUp } from "./backups.ts";
import { Client, type Script } from "./clients.ts";
import type { Cluster } from "./cluster.ts";
import { drawOperator, operate, type OperatorName, type Range } from "./placement.ts";
import { fillMemtable, fillRecord, rawReadOn, rawWrite, repeatedWrite } from "./raw.ts";
import { deleteRange, flashBack, splitRegion, subscribe, upload } from "./services.ts";
import { audit, readOn, transaction } from "./transactions.ts";

/** Mutable. Most steps of a run concern the same range and store, so that they interact. */
export interface Run {
  readonly cluster: Cluster;
  readonly random: Random;
  readonly range: Range;
  node: Node;
  /** The only store whose tables may be damaged. Regions then keep at least three voters. */
  readonly damageable: Node | undefined;
}

export type ClientKind =
  | "transaction"
  | "pessimistic transaction"
  | "read"
  | "raw read"
  | "raw write"
  | "repeated write"
  | "fenced write"
  | "large write"
  | "upload"
  | "range deletion"
  | "subscription"
  | "backup"
  | "flashback"
  | "split"
  | "audit";

const SCRIPTS: Readonly<Record<ClientKind, (client: Client, node: Node) => Script>> = {
  transaction: (client) => transaction(client, false),
  "pessimistic transaction": (client) => transaction(client, true),
  read: readOn,
  "raw read": rawReadOn,
  "raw write": rawWrite,
  "repeated write": repeatedWrite,
  "fenced write": fillRecord,
  "large write": fillMemtable,
  upload,
  "range deletion": deleteRange,
  subscription: subscribe,
  backup: (client) => backUp(client),
  flashback: flashBack,
  split: splitRegion,
  audit,
};

export const CLIENT_WEIGHTS: readonly (readonly [number, ClientKind])[] = [
  [6, "transaction"],
  [4, "pessimistic transaction"],
  [3, "read"],
  [1, "raw read"],
  [4, "raw write"],
  [2, "repeated write"],
  [2, "large write"],
  [2, "upload"],
  [1, "range deletion"],
  [3, "subscription"],
  [2, "backup"],
  [1, "flashback"],
  [1, "split"],
];

export function startClient(
  { cluster, random, range, node }: Run,
  kind: ClientKind,
  conditions?: Pick<Client, "isAlone" | "hasRivalJob">,
): Client {
  const client = Object.assign(new Client(cluster, kind, range, random), conditions);
  client.run(SCRIPTS[kind](client, node));
  return client;
}

export const minVotersOf = ({ damageable }: Run): number => (damageable === undefined ? 1 : 3);

/** Returns false if the region allows no such operator. */
export function startOperator(run: Run, name: OperatorName): boolean {
  const operator = drawOperator(run.cluster, run.random, name, run.range, minVotersOf(run));
  if (operator !== undefined) operate(run.cluster, run.range, operator);
  return operator !== undefined;
}

/** Returns a store that has the range and does not lead it, preferably that of the run. */
export function followerOf({ cluster, random, range, node }: Run): Node | undefined {
  const followers = cluster.nodes.filter(
    (one) => (range.replicaOn(one)?.raft.role ?? "leader") !== "leader",
  );
  if (followers.includes(node)) return node;
  return followers.length === 0 ? undefined : pick(random, followers);
}
