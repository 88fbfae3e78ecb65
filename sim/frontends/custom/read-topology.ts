/** Validates the zones and hosts of a scenario's `cluster`, and numbers their servers. */
import { nodeLabels } from "../../../engine/base/node-labels.ts";
import { storeLabelProblem } from "../../../engine/placement/policy/settings.ts";
import { isRecord } from "../../base/plain-data.ts";
import { type Server, type Topology, zonePair } from "../../cluster/deployment.ts";
import {
  type Fields,
  invalid,
  readChoice,
  readDuration,
  readInteger,
  readObject,
  readString,
} from "./fields.ts";

export type Labels = Readonly<Record<string, string>>;

export interface Host {
  readonly name: string;
  readonly zone: string | undefined;
  readonly labels: Labels;
}

/** Mutable: a step that adds a store extends it. A list has the host of each server, by number. */
export interface Layout {
  /** The labels of each zone. It has no entry in a cluster without zones. */
  readonly zones: Map<string, Labels>;
  readonly leaderPriorities: Map<string | undefined, number>;
  readonly hosts: Host[];
  readonly stores: Host[];
  readonly members: Host[];
}

export const MAX_MEMBERS = 7;
export const MAX_DEPLOYED_STORES = 30;
const MAX_REGIONS = 200;
const MAX_ROUND_TRIP_MS = 1000;
/** With fewer regions, some stores of a seed would lead none. */
const REGIONS_PER_STORE = 2;

export function readLayout(cluster: Fields): Layout {
  const layout: Layout = {
    zones: new Map(),
    leaderPriorities: new Map(),
    hosts: [],
    stores: [],
    members: [],
  };
  if (cluster["zones"] === undefined) {
    const counts = isRecord(cluster["hosts"]) ? {} : { stores: 3, members: 3 };
    readHosts("cluster", cluster, counts, undefined, layout);
  } else {
    const own = ["stores", "members", "hosts"].find((name) => cluster[name] !== undefined);
    if (own !== undefined)
      throw new TypeError(`cluster has zones, so give "${own}" for each zone instead`);
    for (const [zone, value] of Object.entries(readObject("cluster.zones", cluster["zones"]))) {
      const path = `cluster.zones.${zone}`;
      const fields = readObject(path, value, [
        "stores",
        "members",
        "hosts",
        "labels",
        "leaderPriority",
      ]);
      checkName("cluster.zones", zone);
      layout.zones.set(zone, { zone, ...readLabels(`${path}.labels`, fields["labels"]) });
      const { leaderPriority } = fields;
      if (leaderPriority !== undefined)
        layout.leaderPriorities.set(
          zone,
          readInteger(`${path}.leaderPriority`, leaderPriority, -(2 ** 31), 2 ** 31 - 1),
        );
      readHosts(path, fields, { stores: 1, members: 1 }, zone, layout);
    }
  }
  const { stores, members } = layout;
  if (stores.length < 1 || stores.length > MAX_DEPLOYED_STORES)
    throw new TypeError(
      `cluster has ${stores.length} stores; it must have from 1 to ${MAX_DEPLOYED_STORES}`,
    );
  if (members.length < 1 || members.length > MAX_MEMBERS)
    throw new TypeError(
      `cluster has ${members.length} members of PD; set "members" so that it has from 1 to ${MAX_MEMBERS}`,
    );
  return layout;
}

/** Without a name, the host gets the first free number of its zone. */
export function addHost(
  path: string,
  layout: Layout,
  zone: string | undefined,
  given: string | undefined,
  labels: Labels = {},
): Host {
  const isTaken = (name: string): boolean => layout.hosts.some((host) => host.name === name);
  const numbered = (n: number): string => (zone === undefined ? `${n}` : `${zone}-${n}`);
  let number = 1;
  while (isTaken(numbered(number))) number += 1;
  const name = given ?? numbered(number);
  checkName(path, name);
  if (isTaken(name)) throw new TypeError(`${path}: two hosts are named "${name}"; rename one`);
  const inherited = zone === undefined ? {} : layout.zones.get(zone);
  const host = { name, zone, labels: { ...inherited, host: name, ...labels } };
  layout.hosts.push(host);
  return host;
}

export function readLabels(path: string, value: unknown = {}): Labels {
  const labels = Object.entries(readObject(path, value)).map(([key, one]) => {
    const label = { key, value: readString(`${path}.${key}`, one) };
    const problem = storeLabelProblem(label);
    if (problem === undefined) return [key, label.value] as const;
    throw new TypeError(`${path}: ${problem}; use letters, digits and "-_./"`);
  });
  return Object.fromEntries(labels);
}

/** The stores after the first `started` ones are added by steps. */
export function topologyOf(cluster: Fields, layout: Layout, started: number): Topology {
  const zones = [...layout.zones.keys()];
  const { clientZone = zones[0], roundTrips, regions = REGIONS_PER_STORE * started } = cluster;
  const needsZones = ["clientZone", "roundTrips"].find((name) => cluster[name] !== undefined);
  if (zones.length === 0 && needsZones !== undefined)
    throw new TypeError(`cluster.${needsZones} needs cluster.zones`);
  return {
    stores: layout.stores.map((host, i) => ({
      ...serverOf(`store ${i + 1}`, host, labelsOfNode(layout, i)),
      ...(i >= started && { isSpare: true }),
    })),
    members: layout.members.map((host, i) => ({
      ...serverOf(`pd ${i + 1}`, host, []),
      ...(layout.leaderPriorities.has(host.zone) && {
        leaderPriority: layout.leaderPriorities.get(host.zone)!,
      }),
    })),
    roundTripsMs: readRoundTrips(roundTrips, zones),
    clientZones: zones.length === 0 ? [] : readClientZones(clientZone, zones),
    regions: readInteger("cluster.regions", regions, 1, MAX_REGIONS),
  };
}

function readClientZones(value: unknown, zones: readonly string[]): readonly string[] {
  const given: readonly unknown[] = Array.isArray(value) ? value : [value];
  if (given.length === 0) invalid("cluster.clientZone", "a zone, or a list of zones", value);
  return [...new Set(given.map((one) => readChoice("cluster.clientZone", one, zones)))];
}

/** `hosts` names each host, or is a number of hosts to which the servers are dealt in turn. */
function readHosts(
  path: string,
  fields: Fields,
  usual: { readonly stores?: number; readonly members?: number },
  zone: string | undefined,
  layout: Layout,
): void {
  const countsOf = (at: string, { stores, members }: Fields, defaults: typeof usual) => ({
    stores: readInteger(`${at}.stores`, stores ?? defaults.stores, 0, MAX_DEPLOYED_STORES),
    members: readInteger(`${at}.members`, members ?? defaults.members, 0, MAX_MEMBERS),
  });
  const place = (counts: ReturnType<typeof countsOf>, hosts: readonly Host[]): void => {
    for (const kind of ["stores", "members"] as const)
      for (let i = 0; i < counts[kind]; i++) layout[kind].push(hosts[i % hosts.length]!);
  };
  const { hosts } = fields;
  if (!isRecord(hosts)) {
    const counts = countsOf(path, fields, usual);
    const most = Math.max(counts.stores + counts.members, 1);
    const given = hosts ?? Math.max(counts.stores, counts.members, 1);
    if (typeof given !== "number") invalid(`${path}.hosts`, "a number, or hosts by name", hosts);
    const length = readInteger(`${path}.hosts`, given, 1, most);
    const added = Array.from({ length }, () => addHost(path, layout, zone, undefined));
    place({ ...counts, members: 0 }, added);
    // If some hosts have no store, the members take the last hosts, and otherwise the first.
    place({ ...counts, stores: 0 }, length > counts.stores ? added.slice(-counts.members) : added);
    return;
  }
  const count = ["stores", "members"].find((name) => fields[name] !== undefined);
  if (count !== undefined)
    throw new TypeError(`${path} names its hosts, so give "${count}" for each host instead`);
  for (const [name, value] of Object.entries(hosts)) {
    const at = `${path}.hosts.${name}`;
    const own = readObject(at, value, ["stores", "members", "labels"]);
    const host = addHost(at, layout, zone, name, readLabels(`${at}.labels`, own["labels"]));
    place(countsOf(at, own, { stores: 1, members: 0 }), [host]);
  }
}

function checkName(path: string, name: string): void {
  if (name === "" || storeLabelProblem({ key: "name", value: name }) !== undefined)
    invalid(`${path}: a name`, 'made of letters, digits and "-_./"', name);
}

/** The stores of a host are one node, as with `tikv-server --stores`. */
function labelsOfNode({ stores }: Layout, i: number): Server["labels"] {
  const own = stores.flatMap((host, at) => (host === stores[i] ? at : []));
  return own.length === 1 ? [] : nodeLabels(`store${own[0]! + 1}:20160`, own.indexOf(i));
}

const serverOf = (name: string, host: Host, more: Server["labels"]): Server => ({
  name,
  host: host.name,
  zone: host.zone,
  labels: [...Object.entries(host.labels).map(([key, value]) => ({ key, value })), ...more],
});

function readRoundTrips(value: unknown, zones: readonly string[]): ReadonlyMap<string, number> {
  const path = "cluster.roundTrips";
  const read = (at: string, given: unknown): number => {
    const ms = readDuration(at, given, 0);
    return ms <= MAX_ROUND_TRIP_MS ? ms : invalid(at, "at most 1s", given);
  };
  const pairs = zones.flatMap((a, i) => zones.slice(i + 1).map((b) => zonePair(a, b)));
  if (!isRecord(value)) {
    const ms = read(path, value ?? "0ms");
    return new Map(pairs.map((pair) => [pair, ms]));
  }
  const times = new Map<string, number>();
  for (const [from, row] of Object.entries(readObject(path, value, zones))) {
    const others = zones.filter((zone) => zone !== from);
    for (const [to, given] of Object.entries(readObject(`${path}.${from}`, row, others))) {
      const [pair, ms] = [zonePair(from, to), read(`${path}.${from}.${to}`, given)];
      if (times.getOrInsert(pair, ms) !== ms)
        throw new TypeError(`${path} has two times for ${pair}; remove one`);
    }
  }
  const missing = pairs.find((pair) => !times.has(pair));
  if (missing !== undefined) throw new TypeError(`${path} lacks the time between ${missing}`);
  return times;
}
