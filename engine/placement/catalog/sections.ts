/**
 * The sections of the catalog that checkpoints and snapshots store as pages. To add one, give
 * `Catalog` a field, `emptyCatalog` its default, and `SECTIONS` an entry.
 *
 * Nothing is stored as a page at the base feature level, so a section must keep its default there.
 * A section of a later level must return no page while it has its default.
 */
import type { Key } from "../../base/bytes.ts";
import * as tree from "../../base/tree.ts";
import { expectCount, expectList, malformed } from "../../base/wire.ts";
import { Region } from "../../protocol/gen/metapb.ts";
import { RECOVERY_SECTION } from "./recovery-codec.ts";
import type { Catalog } from "./catalog.ts";
import { message, readRegion, readWindow, windowTuple } from "./command-codec.ts";
import { put, unreported } from "./registry.ts";
import {
  policyTuple,
  prioritiesTuple,
  readPolicy,
  readPriorities,
  readTemporary,
  temporaryTuple,
} from "../policy/codec.ts";
import { DEFAULT_POLICY } from "../policy/policy.ts";
import { ETCD_SECTIONS } from "../etcd/codec.ts";
import { keyspacesPage, loadKeyspaces } from "../keyspaces/codec.ts";
import { AccessPolicy } from "../../protocol/gen/accesspb.ts";

export interface Section {
  /** Stored with each page. It never changes. */
  readonly name: string;
  /**
   * The page that starts at `from` (empty for the first), or undefined if there is nothing to
   * store. A small section is one page. A large one stops after about `maxBytes`.
   */
  readonly page: (catalog: Catalog, from: Key, maxBytes: number) => Page | undefined;
  /**
   * Adds a page's data. Checks it with the readers of `base/wire.ts`, and copies bytes it keeps.
   */
  readonly load: (catalog: Catalog, data: unknown) => Catalog;
}

export interface Page {
  /** Wire data. */
  readonly data: unknown;
  /** Where the next page starts; absent on the last one. */
  readonly next?: Key;
}

export const REGIONS: Section = {
  name: "regions",
  page({ regions }, from, maxBytes) {
    const data: Uint8Array[] = [];
    let size = 0;
    for (const [start, { region }] of tree.entries(regions.byStart, from)) {
      if (size >= maxBytes) return { data, next: start };
      const bytes = Region.encode(region);
      data.push(bytes);
      size += bytes.length;
    }
    return { data };
  },
  load(catalog, data) {
    let { regions } = catalog;
    for (const region of expectList(data, readRegion, "regions")) {
      regions =
        put(regions, unreported(region)) ?? malformed(`region ${region.id} overlaps another`);
    }
    return { ...catalog, regions };
  },
};

const POLICY: Section = {
  name: "policy",
  page: ({ policy }) => (policy === DEFAULT_POLICY ? undefined : { data: policyTuple(policy) }),
  load: (catalog, data) => ({ ...catalog, policy: readPolicy(data) }),
};

/** Follows `POLICY`, which it adds to. */
const TEMPORARY_SETTINGS: Section = {
  name: "temporary_settings",
  page: ({ policy: { temporary } }) => temporary && { data: temporaryTuple(temporary) },
  load: (catalog, data) => ({
    ...catalog,
    policy: { ...catalog.policy, temporary: readTemporary(data) },
  }),
};

/** Follows `POLICY`, which it adds to. */
const LEADER_PRIORITIES: Section = {
  name: "leader_priorities",
  page: ({ policy: { leaderPriorities } }) =>
    leaderPriorities && { data: prioritiesTuple(leaderPriorities) },
  load: (catalog, data) => ({
    ...catalog,
    policy: { ...catalog.policy, leaderPriorities: readPriorities(data) },
  }),
};

const ETCD = ETCD_SECTIONS.map(({ name, page, load }): Section => ({
  name,
  page: ({ etcd }, from, maxBytes) => etcd && page(etcd, from, maxBytes),
  load: (catalog, data) => ({ ...catalog, etcd: load(catalog.etcd, data) }),
}));

const KEYSPACES: Section = {
  name: "keyspaces",
  page: ({ keyspaces }, from, maxBytes) => keyspacesPage(keyspaces, from, maxBytes),
  load: (catalog, data) => ({ ...catalog, keyspaces: loadKeyspaces(catalog.keyspaces, data) }),
};

const ACCESS: Section = {
  name: "access",
  page: ({ access }) => (access.revision === 0 ? undefined : { data: AccessPolicy.encode(access) }),
  load: (catalog, data) => ({ ...catalog, access: message(AccessPolicy, data) }),
};

const REMOVED_STORES: Section = {
  name: "removed_stores",
  page: ({ removedStores }) => (removedStores.length === 0 ? undefined : { data: removedStores }),
  load: (catalog, data) => ({
    ...catalog,
    removedStores: expectList(data, (id) => expectCount(id, "store id"), "removed stores"),
  }),
};

const CLOCK_OFFSET: Section = {
  name: "clock_offset",
  page: ({ clockOffsetMs, windowLengthMs }) =>
    clockOffsetMs === 0 || windowLengthMs > 0 ? undefined : { data: clockOffsetMs },
  load: (catalog, data) => ({ ...catalog, clockOffsetMs: expectCount(data, "clock offset") }),
};

/** Takes the place of `clock_offset` once a window has been saved with its length. */
const WINDOW: Section = {
  name: "window",
  page: ({ clockOffsetMs, windowLengthMs: lengthMs, clockDoubtMs: doubtMs, slowClock }) =>
    lengthMs === 0
      ? undefined
      : { data: windowTuple(clockOffsetMs, { lengthMs, doubtMs, slowClock }) },
  load(catalog, data) {
    const { offsetMs: clockOffsetMs, known } = readWindow(data);
    const { lengthMs: windowLengthMs, doubtMs: clockDoubtMs, slowClock } = known;
    return { ...catalog, clockOffsetMs, windowLengthMs, clockDoubtMs, slowClock };
  },
};

export const SECTIONS: readonly Section[] = [
  POLICY,
  REGIONS,
  ...ETCD,
  RECOVERY_SECTION,
  KEYSPACES,
  ACCESS,
  TEMPORARY_SETTINGS,
  REMOVED_STORES,
  CLOCK_OFFSET,
  WINDOW,
  LEADER_PRIORITIES,
];
