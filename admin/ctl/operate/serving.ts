/** `serving`: whether some nodes serve with this command's release, whatever the others do. */
import { type Store, StoreState } from "../../../engine/protocol/gen/metapb.ts";
import { RUTILE_VERSION } from "../../../runtime/version.ts";
import type { Connection } from "../../cli/connection.ts";
import { CommandError, EXIT } from "../../cli/failure.ts";
import { exchange, pdRequest } from "../../cli/pd-http.ts";
import type { Session } from "../live/session.ts";
import { firstOf, type OperateFlags, poll, type Progress, report } from "./api.ts";
import { type Member, select } from "./nodes.ts";
import { fetchMembers, ownProblem } from "./probe-members.ts";
import { allStores } from "./survey.ts";

type Problem = Promise<string | undefined>;

export async function serving(name: string, flags: OperateFlags): Promise<void> {
  const progress = await poll(flags, (session) => check(session, name));
  report(flags, progress);
  if (!progress.isDone)
    process.exitCode = "isUnknown" in progress ? EXIT.unavailable : EXIT.negative;
}

async function check(session: Session, name: string): Promise<Progress> {
  const { connection } = session;
  const members = await fetchMembers(session);
  const stores = (await allStores(session)).filter(
    ({ state, physicallyDestroyed }) => state !== StoreState.Tombstone && !physicallyDestroyed,
  );
  const named = select(name, stores, members);
  const results = await Promise.all([
    ...members
      .filter((member) => named.members.includes(member.name))
      .map((member) => describe(`member ${member.name}`, memberProblem(connection, member))),
    ...stores
      .filter(({ id }) => named.stores.includes(id))
      .map((store) => describe(`store ${store.id}`, storeProblem(connection, store))),
  ]);
  // Not a usage error: a new node may be about to register.
  if (results.length === 0) return { isDone: false, text: `no store or member is named ${name}` };
  const problems = results.filter((problem) => problem !== undefined);
  return problems.length === 0
    ? { isDone: true, text: `${name} serves with release ${RUTILE_VERSION}` }
    : { isDone: false, text: firstOf(problems).join("; ") };
}

async function describe(node: string, probe: Problem): Problem {
  const problem = await probe.catch((error: unknown) => {
    if (error instanceof CommandError) return error.message;
    throw error;
  });
  return problem === undefined ? undefined : `${node}: ${problem}`;
}

async function memberProblem(connection: Connection, { address }: Member): Problem {
  if (address === "") return "the leader has not heard from it";
  const member = { ...connection, endpoints: [address] };
  return (
    (await releaseProblem(member, "/pd/api/v1/status")) ??
    (await ownProblem(connection, address)) ??
    ((await exchange(member, "/pd/api/v2/ready")).status === 200 ? undefined : "has not caught up")
  );
}

async function storeProblem(connection: Connection, { statusAddress }: Store): Problem {
  if (statusAddress === "") return "has no status address";
  const store = { ...connection, endpoints: [statusAddress] };
  const { status, text } = await exchange(store, "/ready");
  return status === 200 ? releaseProblem(store, "/status") : text.slice(0, 200).trim();
}

async function releaseProblem(node: Connection, path: string): Problem {
  const status = await pdRequest<{ version?: unknown } | null>(node, path);
  const release = String(status?.version).replace(/^v/, "");
  return release === RUTILE_VERSION ? undefined : `runs release ${release}, not ${RUTILE_VERSION}`;
}
