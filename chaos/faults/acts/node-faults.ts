/** Kills, restarts and pauses nodes, just before a request arrives or before its answer leaves. */
import type { Node } from "../../cluster/cluster.ts";
import { isSuccess, LOST } from "../../relay/exchange.ts";
import { CATALOG } from "../catalog.ts";
import type { Act, Action } from "./action.ts";

/** Elections and the clients' back-off go on for about this long after a node is back. */
const RECOVERY_MS = 2000;

/** The nodes, and their name in a report. */
async function chooseNodes({ fault, target, cluster }: Action): Promise<[readonly Node[], string]> {
  const { stores, members } = cluster;
  const which = CATALOG[fault.kind].stops!.nodes;
  if (which === "both") return [[...members, ...stores], "all nodes were"];
  const isPd = which === "members";
  const nodes = isPd ? members : stores;
  if (fault.variant === "all") return [nodes, isPd ? "all members of PD were" : "all stores were"];
  const leader = isPd
    ? await cluster.api<Pick<Node, "name">>("leader")
    : stores[target.exchange.store];
  const index = nodes.findIndex(({ name }) => name === leader?.name);
  if (index < 0) return [[], ""];
  if (fault.variant === "leader")
    return [[nodes[index]!], isPd ? "PD's leader was" : "its store was"];
  const next = nodes[(index + 1) % nodes.length]!;
  return [[next], isPd ? "a follower of PD was" : "another store was"];
}

export const stopNodes: Act = async (action) => {
  const { fault, target, cluster, time, forward, deliver, wait, record, background } = action;
  const answer = fault.moment === "answer" ? await deliver() : undefined;
  const [nodes, who] = await chooseNodes(action);
  if (nodes.length === 0) return answer ?? forward();
  const { how } = CATALOG[fault.kind].stops!;
  const isPause = how === "pause";
  const isKill = how === "kill";
  const hasItsStore = nodes.includes(cluster.stores[target.exchange.store]!);
  const verb = isPause ? "paused" : isKill ? "killed, and down" : "shut down, and down";
  const result = answer && (isSuccess(answer) ? "had carried it out" : "had not carried it out");
  const moment = answer?.ok ? `after the store ${result}` : "before it was answered";
  record(() => `${answer ? moment : "before it arrived"}, ${who} ${verb} for ${fault.seconds} s`);
  const setPaused = (isPaused: boolean): void => {
    for (const { process } of nodes) process?.setPaused(isPaused);
  };
  if (isPause) setPaused(true);
  const stopped = isPause ? Promise.resolve() : cluster.stop(nodes, how);
  const back = stopped.then(() => wait(() => (isPause ? setPaused(false) : cluster.start(nodes))));
  background(time.during(back, RECOVERY_MS));
  // A store that shuts down still answers.
  if (isKill) await stopped;
  if (answer === undefined) return forward();
  if (hasItsStore && isPause) await back;
  return hasItsStore && isKill ? LOST : answer;
};
