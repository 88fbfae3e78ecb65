/** `serving`: whether some nodes serve with this command's release, whatever the others do. */
import { checkServerIdentity, type PeerCertificate } from "node:tls";
import { type Store, StoreState } from "../../../engine/protocol/gen/metapb.ts";
import { formatAddress, isUnspecified, parseAddress } from "../../../runtime/network/address.ts";
import { RUTILE_VERSION } from "../../../runtime/version.ts";
import type { Connection } from "../../common/connection.ts";
import { CommandError, EXIT } from "../../common/failure.ts";
import { exchange, pdRequest } from "../../common/pd-http.ts";
import type { Session } from "../live/session.ts";
import { firstOf, type OperateFlags, poll, type Progress, report } from "./api.ts";
import { localHosts } from "./local-hosts.ts";
import { type Member, select } from "./nodes.ts";
import { fetchMembers, ownProblem } from "./probe-members.ts";
import { allStores } from "./survey.ts";

/** When the node started, by its own clock, or else why it does not serve. */
type Probe = Promise<Date | string>;
type StatusPage = Partial<Record<"version" | "start_timestamp" | "store_id", unknown>> | null;

export async function serving(
  name: string,
  flags: OperateFlags & { readonly local?: true },
): Promise<void> {
  const progress = await poll(flags, (session) => check(session, name, flags.local === true));
  report(flags, progress);
  if (!progress.isDone)
    process.exitCode = "isUnknown" in progress ? EXIT.unavailable : EXIT.negative;
}

async function check(session: Session, name: string, withLocal: boolean): Promise<Progress> {
  const { connection } = session;
  const members = await fetchMembers(session);
  const stores = (await allStores(session)).filter(
    ({ state, physicallyDestroyed }) => state !== StoreState.Tombstone && !physicallyDestroyed,
  );
  const own = select(name, stores, members);
  // Not a usage error: a new node may be about to register.
  if (own.members.length + own.stores.length === 0)
    return { isDone: false, text: `no store or member is named ${name}` };
  const hosts = withLocal
    ? await localHosts([...members, ...stores].map(({ address }) => address))
    : [];
  const named = [own, ...hosts.map((host) => select(host, stores, members))];
  const results = await Promise.all([
    ...members
      .filter((member) => named.some((one) => one.members.includes(member.name)))
      .map((one) => describe(`member ${one.name}`, one.address, probeMember(connection, one))),
    ...stores
      .filter(({ id }) => named.some((one) => one.stores.includes(id)))
      .map((one) => describe(`store ${one.id}`, one.address, probeStore(connection, one))),
  ]);
  const problems = results.filter(({ isDone }) => !isDone).map(({ text }) => text);
  if (problems.length > 0) return { isDone: false, text: firstOf(problems).join("; ") };
  const nodes = results.map(({ text }) => text);
  const text = [`${name} serves with release ${RUTILE_VERSION}`, ...nodes].join("; ");
  return { isDone: true, text };
}

/** `deploy/systemd/update.sh` reads the text of a node that serves. */
async function describe(node: string, address: string, probe: Probe): Promise<Progress> {
  const result = await probe.catch((error: unknown) => {
    if (error instanceof CommandError) return error.message;
    throw error;
  });
  return typeof result === "string"
    ? { isDone: false, text: `${node}: ${result}` }
    : { isDone: true, text: `${node} at ${address} since ${result.toJSON()}` };
}

async function probeMember(connection: Connection, { address }: Member): Probe {
  if (address === "") return "the leader has not heard from it";
  const member = { ...connection, endpoints: [address] };
  const page = await pdRequest<StatusPage>(member, "/pd/api/v1/status");
  const problem = releaseProblem(page) ?? (await ownProblem(connection, address));
  if (problem !== undefined) return problem;
  const { status } = await exchange(member, "/pd/api/v2/ready");
  return status === 200 ? new Date(Number(page?.start_timestamp) * 1000) : "has not caught up";
}

async function probeStore(connection: Connection, store: Store): Probe {
  const port = statusPort(connection, store);
  if (port === undefined) return "has no status address";
  const { status, text } = await exchange(port, "/ready");
  if (status !== 200) return text.slice(0, 200).trim();
  const page = await pdRequest<StatusPage>(port, "/status");
  if (page?.store_id !== store.id)
    return `another node answers at ${store.statusAddress}: set its advertise-status-addr`;
  return releaseProblem(page) ?? new Date(store.startTimestamp * 1000);
}

/**
 * Without `advertise-status-addr`, a store registers the address at which it listens. That may be a
 * wildcard, and its certificate may be valid only for the host that clients use.
 */
function statusPort(connection: Connection, store: Store): Connection | undefined {
  const status = parseAddress(store.statusAddress);
  if (status === undefined) return undefined;
  const { host } = parseAddress(store.address) ?? status;
  const endpoints = [formatAddress(isUnspecified(status) ? { ...status, host } : status)];
  const tls = connection.options.tls && {
    ...connection.options.tls,
    checkServerIdentity: (name: string, certificate: PeerCertificate) =>
      checkServerIdentity(host, certificate) && checkServerIdentity(name, certificate),
  };
  return { ...connection, endpoints, options: { ...(tls && { tls }) } };
}

function releaseProblem(page: StatusPage): string | undefined {
  const release = String(page?.version).replace(/^v/, "");
  return release === RUTILE_VERSION ? undefined : `runs release ${release}, not ${RUTILE_VERSION}`;
}
