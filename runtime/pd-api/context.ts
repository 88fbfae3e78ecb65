/** What the resources of PD's HTTP API share: access to the member, and admin commands. */
import type { Registry } from "../../engine/placement/catalog/registry.ts";
import { NOT_LEADER } from "../../engine/placement/index.ts";
import type { AdminOrder, PlacementInput, PlacementState } from "../../engine/placement/index.ts";
import type { Driver } from "../driver.ts";
import { json } from "../http/server.ts";
import type { Answer, Page } from "../http/server.ts";
import type { MemberDirectory } from "../network/member-directory.ts";
import type { NodeTls } from "../network/tls.ts";

export interface ApiContext {
  readonly driver: Driver<PlacementState, PlacementInput>;
  readonly members: MemberDirectory;
  readonly tls: NodeTls | undefined;
  /** Submits an admin command. Resolves to the cause if it is refused. */
  readonly order: (order: AdminOrder) => Promise<string | undefined>;
}

/** Routes such as `GET /store/*`, relative to `/pd/api/v1`. */
export type Resource = Readonly<Record<string, Answer>>;

/** Submits `order`, and answers with `done` or with the cause of the refusal. */
export async function submit(api: ApiContext, order: AdminOrder, done: string): Promise<Page> {
  const problem = await api.order(order);
  if (problem === undefined) return json(done);
  return json(problem, problem === NOT_LEADER ? 503 : 400);
}

/** The leader's regions; on a follower the replicated ones, which lack leaders and sizes. */
export const registryOf = (state: PlacementState): Registry =>
  state.leadership?.registry ?? state.catalog.regions;
