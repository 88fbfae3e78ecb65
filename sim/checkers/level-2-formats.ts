/**
 * Everything that release 0.2.0 writes and sends: the formats of level 1, and what level 2 adds. It
 * is independent of the engine's codecs, so a new tag, setting, catalog section or tuple item that
 * is not gated on a later level fails here. Never extend it.
 */
import {
  withOptionalPeerIds,
  BASE_FORMATS,
  logBatchOf,
  CATALOG_COMMAND,
  CATALOG_CONF_CHANGE_CONTEXT,
  manifestEditOf,
  EMPTY_BYTES,
  logEntryOf,
  IDS,
  SNAPSHOT_METADATA,
  raftMessageOf,
  REGION_COMMAND,
  REGION_CONF_CHANGE_CONTEXT,
  BASE_REPLICA_META,
  SAFE_POINTS,
  storeMessageOf,
  TABLE,
} from "./base-formats.ts";
import {
  atom,
  atoms,
  either,
  encoded,
  endingWith,
  flat,
  is,
  type LevelFormats,
  list,
  type Shape,
  tuple,
} from "./shapes.ts";

export const REGION_COMMAND_2: Shape = either(
  REGION_COMMAND,
  encoded(tuple(is(5), is(0, 1, 2, 3, 4, 5), ...atoms(3))),
);
const REGION_ENTRY = logEntryOf(REGION_COMMAND_2, REGION_CONF_CHANGE_CONTEXT);
export const MERGE_STATE: Shape = tuple(is(0, 1, 2), atom);
export const REPLICA_META: Shape = either(
  BASE_REPLICA_META,
  encoded(either(tuple(is(0), ...atoms(2), MERGE_STATE), tuple(is(1), ...atoms(5)))),
);
export const SNAPSHOT_SAFE_POINTS: Shape = either(atom, tuple(atom, list(flat(2))));
export const snapshotHeadOf = (table: Shape): Shape =>
  encoded(endingWith([atom, SNAPSHOT_METADATA, list(table), SNAPSHOT_SAFE_POINTS], MERGE_STATE));
export const SNAPSHOT_HEAD: Shape = snapshotHeadOf(TABLE);
export const STORE_MESSAGE: Shape = either(
  storeMessageOf(REGION_ENTRY, SNAPSHOT_HEAD),
  tuple(is(6), atom, list(flat(3))),
  tuple(is(7), atom, list(flat(3)), IDS),
  tuple(is(10), ...atoms(4)),
  tuple(is(16)),
);

const SETTING_NAMES = `
  max-replicas location-labels isolation-level enable-placement-rules key-type
  max-store-down-time max-snapshot-count max-pending-peer-count patrol-region-interval
  leader-schedule-limit leader-schedule-policy region-schedule-limit replica-schedule-limit
  hot-region-schedule-limit hot-region-cache-hits-threshold merge-schedule-limit
  max-merge-region-size max-merge-region-keys split-merge-interval enable-one-way-merge
  enable-cross-table-merge tolerant-size-ratio low-space-ratio high-space-ratio
  enable-make-up-replica enable-remove-down-replica enable-replace-offline-replica
  enable-remove-extra-replica enable-location-replacement halt-scheduling default-add-peer-limit
  default-remove-peer-limit`;
export const SETTING_NAME: Shape = is(...SETTING_NAMES.trim().split(/\s+/));
export const SETTING_VALUE: Shape = either(atom, list(atom));
export const SETTINGS: Shape = list(tuple(SETTING_NAME, SETTING_VALUE));
const SCHEDULER = is(
  "balance-leader-scheduler",
  "balance-region-scheduler",
  "balance-hot-region-scheduler",
  "evict-slow-store-scheduler",
  "evict-leader-scheduler",
);
const PAIRS = list(flat(2));
const RULE_GROUP = flat(3);
const RULE = tuple(
  ...atoms(6),
  is("voter", "leader", "follower", "learner"),
  atom,
  list(tuple(atom, is("in", "notIn", "exists", "notExists"), list(atom))),
  list(atom),
  atom,
);
const RULE_EDIT = either(
  tuple(is(0), RULE),
  tuple(is(1), ...atoms(3)),
  tuple(is(2), RULE_GROUP),
  tuple(is(3)),
);
const LABEL_RULES = list(tuple(atom, atom, list(flat(4)), PAIRS));
export const POLICY_CHANGE: Shape = either(
  tuple(is(0), SETTINGS),
  tuple(is(1), ...atoms(3)),
  tuple(is(2), atom, is("add-peer", "remove-peer"), atom),
  tuple(is(3), atom, PAIRS, atom),
  tuple(is(4)),
  tuple(is(5, 6), SCHEDULER, atom),
  tuple(is(7), ...atoms(2)),
  tuple(is(8), list(RULE_EDIT)),
  tuple(is(9), LABEL_RULES, list(atom)),
  tuple(is(10), atom),
);
const POLICY = tuple(
  SETTINGS,
  list(tuple(atom, tuple(...atoms(5), PAIRS))),
  list(tuple(SCHEDULER, flat(2))),
  tuple(list(RULE), list(tuple(atom, RULE_GROUP))),
  LABEL_RULES,
);

export const COMMAND: Shape = either(
  CATALOG_COMMAND,
  tuple(is(17), is(2)),
  tuple(is(18), either(tuple(is(0), ...atoms(2)), tuple(is(1), atom), tuple(is(2), list(atom)))),
  tuple(is(20), list(POLICY_CHANGE)),
  tuple(is(21), either(tuple(is(0, 1), atom), tuple(is(2, 3), ...atoms(2)))),
  tuple(
    is(26),
    either(
      tuple(is(0), ...atoms(3), PAIRS),
      tuple(is(1), ...atoms(3)),
      tuple(is(2), atom, PAIRS, PAIRS),
    ),
  ),
  tuple(is(27), atom, CATALOG_COMMAND),
);
export const ADDRESS: Shape = tuple(atom, list(atom), list(atom), atom);
const PEERS = list(endingWith([atom, atom, is(0, 1, 2)], ADDRESS));

export const PAGE: Shape = either(
  tuple(is("policy"), POLICY),
  tuple(is("regions", "etcd_keys", "etcd_history"), list(atom)),
  tuple(is("etcd"), flat(3)),
  tuple(is("etcd_leases"), list(flat(3))),
  tuple(is("recovery"), tuple(atom, atom, list(atom))),
  tuple(is("keyspaces"), list(tuple(atom, atom, either(is(null), SAFE_POINTS)))),
);

/** The formats of placement members with these commands, catalog pages and catalog levels. */
export function placementFormats(
  command: Shape,
  page: Shape,
  level: Shape,
  safePoints: Shape = SAFE_POINTS,
): Pick<LevelFormats, "placement" | "catalogChunk"> {
  const entry = logEntryOf(encoded(command), either(CATALOG_CONF_CHANGE_CONTEXT, encoded(PEERS)));
  const head = endingWith([...atoms(6), IDS, IDS, safePoints, atom, PEERS], level, list(page));
  const catalogChunk = encoded(either(head, list(page)));
  // A catalog of one chunk, or the number and size of its file.
  const stored = encoded(either(head, flat(2)));
  const message = either(
    withOptionalPeerIds(is(0), raftMessageOf(entry)),
    withOptionalPeerIds(is(1), atom, SNAPSHOT_METADATA, encoded(head)),
    endingWith([is(2), atom, atom, PEERS], ADDRESS),
    withOptionalPeerIds(is(3), atom, SNAPSHOT_METADATA, atom, atom, catalogChunk),
    withOptionalPeerIds(is(4), ...atoms(3)),
  );
  return {
    placement: {
      message: encoded(message),
      log: logBatchOf(entry, stored, stored),
      manifest: manifestEditOf(stored),
    },
    catalogChunk,
  };
}

export const LEVEL_2_FORMATS: LevelFormats = {
  store: {
    message: encoded(STORE_MESSAGE),
    log: logBatchOf(REGION_ENTRY, SNAPSHOT_HEAD, either(EMPTY_BYTES, REPLICA_META)),
    manifest: manifestEditOf(REPLICA_META),
  },
  ...placementFormats(COMMAND, PAGE, is(2)),
  fileName: /^((log|table|catalog)-\d{16}|manifest-\d{16}(\.tmp)?)$/,
  magic: { ...BASE_FORMATS.magic, log: ["RUTILEL\x02", "RUTILEL\x03"] },
};
