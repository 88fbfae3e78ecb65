/**
 * A node on a directory below `OLDEST_LEVEL` waits while older nodes run. Its first write would
 * lock its own release out of the directory, and it could not work with those nodes. So it waits
 * before it writes or listens, and the operator can still go back.
 *
 * A member asks the other members and all stores. A store asks only PD, whose level reaches
 * `OLDEST_LEVEL` after a quorum of members has found no older node. Safety does not depend on these
 * questions: an older node that stays out of reach is refused when it returns.
 */
import { setTimeout as sleep } from "node:timers/promises";
import {
  BASE_LEVEL,
  type FeatureLevel,
  OLDEST_LEVEL,
  tooOld,
  UPGRADE_WAYS,
} from "../../engine/base/features.ts";
import * as placement from "../../engine/placement/index.ts";
import { StoreState } from "../../engine/protocol/gen/metapb.ts";
import {
  GetMembersRequest,
  IsBootstrappedRequest,
  RequestHeader,
} from "../../engine/protocol/gen/pdpb.ts";
import type { DiskReader } from "../../engine/storage/disk.ts";
import type { TikvSettings } from "../config/tikv.ts";
import type { Logger } from "../../runtime/log.ts";
import { parseAddress } from "../../runtime/network/address.ts";
import { lookup } from "../../runtime/network/lookup.ts";
import { connectTo, type NodeTls } from "../../runtime/network/tls.ts";
import { createPlacementClient, type PlacementClient } from "../peers/placement-client.ts";
import { encodePreamble, type Self } from "../peers/preamble.ts";
import { loggedCatalog } from "./logged-catalog.ts";
import { storedLevel } from "./stored-level.ts";

export interface OtherNode extends Self {
  readonly name: string;
  readonly address: string;
}

/** The highest level that a node supports, or why it has not told it. */
export type Answer = FeatureLevel | "stopped" | "unreachable" | "silent";

/** What keeps a node from starting. Without a `remedy` it passes once the other nodes are up. */
interface Obstacle {
  readonly reason: string;
  readonly remedy?: string;
}

const RETRY_MS = 500;
const REMIND_MS = 60_000;
const ANSWER_WITHIN_MS = 3000;
const DOUBT_MS = 30_000;
const REMEDY = `${UPGRADE_WAYS}. This node has changed nothing, so its former release can start again`;

export async function awaitUpgradedPd(
  disk: DiskReader,
  { pdEndpoints, tls }: TikvSettings,
  logger: Logger,
): Promise<void> {
  // An empty store asks when it registers.
  if ((storedLevel(disk) ?? OLDEST_LEVEL) >= OLDEST_LEVEL) return;
  const client = createPlacementClient(pdEndpoints, logger, tls);
  await waitWhile(logger, async () => {
    const level = await clusterLevel(client);
    if (level === undefined)
      return { reason: "its directory is of an older release, and PD has no leader yet" };
    return level < OLDEST_LEVEL
      ? { reason: tooOld("the cluster", level), remedy: REMEDY }
      : undefined;
  });
  client.close();
}

export async function awaitNoOlderNodes(
  disk: DiskReader,
  state: placement.PlacementState,
  tls: NodeTls | undefined,
  logger: Logger,
): Promise<void> {
  const level = storedLevel(disk);
  if ((level ?? BASE_LEVEL) >= OLDEST_LEVEL) return;
  const ask = (node: OtherNode): Promise<Answer> => supportedBy(node, state.config.id, tls);
  await waitWhile(logger, olderNodeFinder(otherNodes(state), ask, level === undefined));
}

/**
 * Only a refused connection shows that a node is stopped. One that is out of reach may run, and an
 * older one that has just stopped may be restarting. Neither may ever return, so that doubt ends
 * after `DOUBT_MS`. An empty directory has no way back to lose, and waits only for a sure answer.
 */
export function olderNodeFinder(
  nodes: readonly OtherNode[],
  ask: (node: OtherNode) => Promise<Answer>,
  isEmpty: boolean,
  nowMs: () => number = () => performance.now(),
): () => Promise<Obstacle | undefined> {
  let doubt: { readonly untilMs: number; readonly hasSeenOlder: boolean } | undefined;
  return async () => {
    const answers = await Promise.all(nodes.map(ask));
    const reasons = nodes.flatMap((node, i) => {
      const answer = answers[i]!;
      if (answer === "silent" && !isEmpty)
        return `${subjectOf(node)} runs, but does not tell its feature level`;
      return typeof answer === "number" && answer < OLDEST_LEVEL
        ? tooOld(subjectOf(node), answer)
        : [];
    });
    if (reasons.length > 0) {
      doubt = { untilMs: nowMs() + DOUBT_MS, hasSeenOlder: true };
      const more = reasons.length > 1 ? ` (${reasons.length} nodes are in the way)` : "";
      return { reason: reasons[0] + more, remedy: REMEDY };
    }
    doubt ??= { untilMs: nowMs() + DOUBT_MS, hasSeenOlder: false };
    if (isEmpty || nowMs() >= doubt.untilMs) return undefined;
    const limit = `The upgrade begins within ${DOUBT_MS / 1000} s, unless an older node answers`;
    if (doubt.hasSeenOlder) return { reason: `the older nodes have just stopped. ${limit}` };
    const node = nodes[answers.indexOf("unreachable")];
    return node && { reason: `${subjectOf(node)} is out of reach. ${limit}` };
  };
}

const subjectOf = ({ name, address }: OtherNode): string => `${name} at ${address}`;

async function waitWhile(logger: Logger, find: () => Promise<Obstacle | undefined>): Promise<void> {
  let logged = { reason: "", atMs: 0 };
  for (let obstacle = await find(); obstacle !== undefined; obstacle = await find()) {
    const { reason, remedy } = obstacle;
    if (reason !== logged.reason || performance.now() - logged.atMs >= REMIND_MS) {
      logged = { reason, atMs: performance.now() };
      logger.log(remedy === undefined ? "info" : "error", "this node waits", { ...obstacle });
    }
    await sleep(RETRY_MS);
  }
}

/** Undefined if no leader of PD answers. */
async function clusterLevel(client: PlacementClient): Promise<FeatureLevel | undefined> {
  const members = await client.ask({ method: "GetMembers", request: GetMembersRequest.make() });
  if (!members.ok || members.reply.method !== "GetMembers") return undefined;
  const header = RequestHeader.make({ clusterId: members.reply.response.header?.clusterId ?? 0n });
  const request = IsBootstrappedRequest.make({ header });
  const answer = await client.ask({ method: "IsBootstrapped", request });
  if (!answer.ok || answer.reply.method !== "IsBootstrapped") return undefined;
  const { response } = answer.reply;
  return response.header?.error === undefined ? response.featureLevel : undefined;
}

function otherNodes(state: placement.PlacementState): readonly OtherNode[] {
  const { clusterId = 0n, stores } = loggedCatalog(state);
  const members = placement
    .otherMembers(state)
    .flatMap((id) => placement.findMember(state, id) ?? []);
  return [
    ...members.map(({ id, name, peerUrls: [address = ""] }): OtherNode => {
      return { kind: "placement", cluster: 0n, id, name: `member ${name}`, address };
    }),
    ...stores
      .filter(({ state: phase }) => phase !== StoreState.Tombstone)
      .map(({ id, address }): OtherNode => {
        return { kind: "store", cluster: clusterId, id, name: `store ${id}`, address };
      }),
  ];
}

/**
 * Opens a peer connection that every release accepts, and reads the first keepalive. Another node
 * that has taken over the address closes the connection instead.
 */
function supportedBy(
  { kind, cluster, id, address: text }: OtherNode,
  from: number,
  tls: NodeTls | undefined,
): Promise<Answer> {
  const address = parseAddress(text);
  if (address === undefined) return Promise.resolve("stopped");
  const target = { ...address, lookup };
  const { socket, ready } = connectTo(target, tls);
  const levels = { active: BASE_LEVEL, supported: BASE_LEVEL };
  return new Promise((resolve) => {
    const end = (answer: Answer): void => {
      clearTimeout(timer);
      socket.destroy();
      resolve(answer);
    };
    const timer = setTimeout(
      () => end(socket.connecting ? "unreachable" : "silent"),
      ANSWER_WITHIN_MS,
    );
    socket.once(ready, () => socket.write(encodePreamble({ kind, cluster, id: from, levels }, id)));
    socket.once("data", (keepalives: Buffer) => end(keepalives[0]!));
    socket.on("error", ({ code }: NodeJS.ErrnoException) =>
      end(code === "ECONNREFUSED" ? "stopped" : "unreachable"),
    );
    socket.once("close", () => end("unreachable"));
  });
}
