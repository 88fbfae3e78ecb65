/** The settings that a placement member reads only at its start. */
// oxlint-disable typescript/no-unnecessary-type-assertion -- isolatedDeclarations needs them.
import { LATEST_LEVEL, OLDEST_LEVEL } from "../../../engine/base/features.ts";
import { DEFAULT_NAME } from "../member-id.ts";

/** `/config?member` reports these. */
export const MEMBER_SETTINGS = {
  name: {
    kind: "text",
    default: DEFAULT_NAME as string,
    meaning: "name of this member, which must never change. It may not contain spaces, `=` or `,`",
  },
  labels: {
    kind: "labels",
    defaultText: "those of the stores on its host",
    meaning: [
      'where this member is, as in `{ zone = "a" }`. It serves only to judge',
      "[whether a zone may fail](../operate/scheduling.md#whether-a-zone-may-fail)",
    ],
  },
  "data-dir": { kind: "text", defaultText: "default.NAME", meaning: "directory of the data" },
  "client-urls": {
    kind: "texts",
    default: "http://127.0.0.1:2379",
    meaning: "where clients and stores connect",
  },
  "advertise-client-urls": {
    kind: "texts",
    defaultText: "as `client-urls`",
    meaning: "the same URLs as others see them",
  },
  "peer-urls": {
    kind: "texts",
    default: "http://127.0.0.1:2380",
    meaning: "where other members connect",
  },
  "advertise-peer-urls": {
    kind: "texts",
    defaultText: "as `peer-urls`",
    meaning: "the same URLs as others see them",
  },
  "initial-cluster": {
    kind: "text",
    defaultText: "this member alone",
    meaning: "all members, as `pd1=http://10.0.0.1:2380,pd2=...`, that bootstrap the cluster",
  },
  join: {
    kind: "texts",
    meaning: "client URLs of a running cluster to join, in place of `initial-cluster`",
  },
  "max-feature-level": {
    kind: "count",
    bounds: [OLDEST_LEVEL as number, LATEST_LEVEL as number],
    field: "placement.maxLevel",
    meaning: [
      "highest [feature level](../operate/upgrading.md) that this member accepts; the level of",
      "the previous release keeps a rollback possible",
    ],
  },
  "pd-server.reaches-stores": {
    kind: "flag",
    default: true,
    meaning: [
      "whether this member can connect to the stores' advertised addresses, which it does before it",
      "names a store to a Rust or Python client. With `false` it names each store that reports to",
      "it. Set that only if you know the addresses to be right, or Python can lose commits",
    ],
  },
  "gc.enable": {
    kind: "flag",
    default: true,
    meaning: [
      "whether this member runs the built-in collector of old versions while it leads. The",
      "collector pauses while a client collects, as with `GC` of client-go. Even with `false`,",
      "the member resolves the locks below a client's safe point before stores collect there",
    ],
  },
  "gc.life-time": {
    kind: "duration",
    bounds: ["1s"],
    field: "configuredCollection.lifeTimeMs",
    meaning: [
      "how long versions are kept, and how long a transaction may read. Stores enforce a new",
      "safe point 20 to 50 s after PD has moved it",
    ],
  },
  "gc.run-interval": {
    kind: "duration",
    bounds: ["1s"],
    field: "configuredCollection.intervalMs",
    meaning: "time between two moves of the safe points",
  },
  "keyspace.pre-alloc": {
    kind: "texts",
    meaning:
      "names of [keyspaces](../operate/keyspaces.md) that the leader creates if they are missing",
  },
  "security.cacert-path": {
    kind: "text",
    defaultText: "no TLS",
    meaning: [
      "PEM file of the certificate authority. [TLS](../operate/operations.md#tls) needs this",
      "key and the next two; set all or none",
    ],
  },
} as const;

/** Every reply of `/config` has these. */
export const TIMING_SETTINGS = {
  // The TSO window is persisted once a tick, so a shorter one slows the oracle. A new leader skips
  // the rest of the last window, so a longer one leaves it far ahead of its clock.
  "tso-save-interval": {
    kind: "duration",
    bounds: ["200ms", "1m"],
    field: "placement.windowMs",
    meaning: [
      "how far ahead the leader reserves timestamps; on a slow disk, up to 30 s further. A new",
      "leader skips up to 1 s of the unused reservation, and waits until the rest has passed",
    ],
  },
  "election-interval": {
    kind: "duration",
    bounds: ["20ms", "1m"],
    field: "placement.raft.electionMs",
    meaning: "election timeout",
  },
  "tick-interval": {
    kind: "duration",
    bounds: ["10ms"],
    field: "placement.raft.heartbeatMs",
    meaning: "time between heartbeats of the leader",
  },
} as const;
