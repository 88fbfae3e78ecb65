/** What the resources of PD's HTTP API share: access to the member, and admin commands. */
import type { Registry } from "../../engine/placement/catalog/registry.ts";
import { NOT_LEADER } from "../../engine/placement/index.ts";
import type {
  AdminOrder,
  PlacementCall,
  PlacementInput,
  PlacementState,
} from "../../engine/placement/index.ts";
import { inspect } from "../../engine/placement/admin/queries.ts";
import type { Scattered } from "../../engine/placement/admin-types.ts";
import type { CallContext } from "../../engine/placement/answer.ts";
import type { PolicyChange } from "../../engine/placement/policy/policy.ts";
import { readClocks } from "../../runtime/clock.ts";
import type { PdSettings } from "../config/pd.ts";
import type { Driver } from "../../runtime/driver.ts";
import { HttpError, json } from "../../runtime/http/server.ts";
import type { Answer, Page } from "../../runtime/http/server.ts";
import type { MemberDirectory } from "../peers/member-directory.ts";
import type { NodeTls } from "../../runtime/network/tls.ts";

export interface ApiContext {
  readonly driver: Driver<PlacementState, PlacementInput>;
  readonly members: MemberDirectory;
  readonly settings: PdSettings;
  readonly tls: NodeTls | undefined;
  /** Submits an admin command. Resolves to the cause if it is refused. */
  readonly order: (order: AdminOrder) => Promise<string | undefined>;
  /** The same for `scatter_regions`, which has a result. */
  readonly scatter: (order: AdminOrder) => Promise<Scattered | string>;
  /** The same for a gRPC method whose reply does not matter. */
  readonly call: (call: PlacementCall) => Promise<string | undefined>;
}

/** Routes such as `GET /store/*`, relative to `/pd/api/v1`. */
export type Resource = Readonly<Record<string, Answer>>;

/** Submits `order`, and answers with `done` or with the cause of the refusal. */
export async function submit(api: ApiContext, order: AdminOrder, done: string): Promise<Page> {
  return outcomePage(await api.order(order), done);
}

export function outcomePage(problem: string | undefined, done: string): Page {
  if (problem === undefined) return json(done);
  return json(problem, problem === NOT_LEADER ? 503 : 400);
}

/** The leader's regions; on a follower the replicated ones, which lack leaders and sizes. */
export const registryOf = (state: PlacementState): Registry =>
  state.leadership?.registry ?? state.catalog.regions;

/** Applies all changes, or none. */
export const changePolicy = (
  api: ApiContext,
  changes: readonly PolicyChange[],
  done: string,
): Promise<Page> => submit(api, { type: "change_policy", changes }, done);

/** For the engine's queries, which only the leader can answer. */
export function leaderContext({ driver }: ApiContext): CallContext {
  const context = inspect(driver.state, readClocks());
  if (context === undefined) throw new HttpError(503, NOT_LEADER);
  return context;
}
