/** Planted bugs of the change feed. */
import { bugsWith, type PlantedBug } from "./bug.ts";

const bug = bugsWith({ source: "the guarantees of watches", tier: 1, scenarios: ["change-feed"] });

export const FEED_BUGS: readonly PlantedBug[] = [
  bug("F01", "a resolved ts is sent before the incremental scan has ended", {
    source: "TiKV #12156",
    file: "engine/store/feed/resolve.ts",
    find: "confirmed === undefined || scanFrom !== undefined",
    replace: "confirmed === undefined",
    also: [
      {
        file: "engine/store/feed/resolve.ts",
        find: "{ confirmed, scanFrom, region",
        replace: "{ confirmed, region",
      },
    ],
  }),
  bug("F02", "a deposed leader advances the resolved ts of its subscriptions", {
    source: "TiKV #7390",
    tier: 2,
    file: "engine/store/feed/resolve.ts",
    find: "if (hasLease(turn, replica))",
    replace: "if (hasLease(turn, replica) || !isHibernating(turn, replica))",
  }),
  bug("F03", "locks outside the range of a region's first subscription are not tracked", {
    source: "TiKV #16526",
    file: "engine/store/feed/live.ts",
    find: "addOperations(rows, subscription, own)",
    replace:
      'addOperations(rows, subscription, own.filter((one) => {\n        const [{ range }] = idMap.values(feed.byId) as [Subscription];\n        return one.type !== "put" || one.cf !== "lock" || inRange(one.key, range.start, range.end);\n      }))',
  }),
  bug("F04", "the incremental scan overtakes rows that were applied before it", {
    source: "TiKV #11098",
    tier: 2,
    file: "engine/store/feed/send.ts",
    find: "  handleFeedEvents(turn);\n",
    replace: "  if (turn.feeds.scans === 0) handleFeedEvents(turn);\n",
  }),
  bug("F05", "the incremental scan goes on after the error of its subscription", {
    source: "TiKV #17233",
    file: "engine/store/feed/subscriptions.ts",
    find: "  removeSubscription(turn, ended);\n",
    replace: "  if (ended.scanFrom === undefined) removeSubscription(turn, ended);\n",
  }),
  bug("F06", "the late end of a stream removes newer subscriptions of its regions", {
    source: "TiKV #7433",
    file: "engine/store/feed/subscriptions.ts",
    find: "subscriptionsNamed(turn, ticket)) removeSubscription(turn, one);",
    replace:
      "subscriptionsNamed(turn, ticket)) for (const other of idMap.values(regionFeedOf(turn, one.region)?.byId ?? idMap.empty<Subscription>())) removeSubscription(turn, other);",
  }),
  bug("F07", "an overlapped rollback gives no ROLLBACK", {
    source: "TiKV #9446",
    file: "engine/store/feed/live.ts",
    find: "      else rows.unlock(key);",
    replace:
      '      else if (!operations.some((one) => one.type === "put" && one.cf === "write" && one.key.startsWith(key) && one.value[0] === 0x50)) rows.unlock(key);',
  }),
  bug("F08", "a rollback without a write record leaves its lock tracked", {
    source: "TiKV #9523, #18498",
    file: "engine/store/feed/live.ts",
    find: "      else rows.unlock(key);",
    replace:
      '      else if (operations.some((one) => one.type === "put" && one.cf === "write" && one.key.startsWith(key))) rows.unlock(key);',
  }),
  bug("F09", "the old value of a pessimistic transaction is read at its start timestamp", {
    source: "TiKV #9275",
    file: "engine/store/feed/rows.ts",
    find: "maxTimestamp(startTs, forUpdateTs);",
    replace: "startTs;",
    also: [
      {
        file: "engine/store/feed/rows.ts",
        find: "startTs, forUpdateTs }",
        replace: "startTs }",
      },
    ],
  }),
  bug("F10", "a rewritten lock is sent again without its long value", {
    source: "TiKV #12612; TiCDC #5468",
    file: "engine/store/feed/rows.ts",
    find: '    if (type === "put" && value === undefined) return;\n',
    replace: "",
  }),
  bug("F11", "a stalled watch scans the locks of the whole region, beyond its user's grant", {
    source: "Rutile 0.3.0",
    file: "client/core/locks/lock-scan.ts",
    find: "startKey, endKey: keys.end,",
    replace: "startKey,",
  }),
  bug(
    "F12",
    "the resolved ts of idle subscriptions overtakes the rows of one that has become active",
    {
      file: "engine/store/feed/subscriptions.ts",
      find: "  queueNotice(turn, given.stream, given.request, NO_ROWS);\n",
      replace: "",
    },
  ),
  bug("F13", "the denial of one watch ends all that share its stream", {
    file: "client/core/feed/shared-stream.ts",
    find: "this.#joined > 1;",
    replace: "this.#joined < 0;",
  }),
  bug("F14", "a new leader sends a commit that it applies again, which ends the watch", {
    source: "Rutile 0.4.0",
    scenarios: ["feed-restarts"],
    file: "engine/store/feed/errors.ts",
    find: "appliedTerm === term(raft)",
    replace: "appliedTerm <= term(raft)",
    also: [
      {
        file: "client/core/feed/assembler.ts",
        find: "const isReplayed = ts <= checkpointTs",
        replace: "const isReplayed = ts < 0n",
      },
    ],
  }),
  bug("F15", "a watch requests a round from only one of its stores", {
    scenarios: ["watch-delay"],
    file: "client/core/feed/resolve-requests.ts",
    find: "for (const member of members) named",
    replace: "for (const member of members.slice(0, 1)) named",
  }),
  bug("F16", "a requested round ignores the locks of writes in flight", {
    file: "engine/store/feed/requested-rounds.ts",
    find: "{ ...request, index, ts }",
    replace: "{ ...request, index, ts: ts > wanted ? ts : wanted }",
  }),
  bug("F17", "the shared resolved ts of a watch passes a write in flight", {
    tier: 2,
    file: "engine/store/feed/requested-rounds.ts",
    find: "subscription?.isIdle === true",
    replace: "subscription?.bytes === -1",
  }),
  bug("F18", "unchanged regions count as confirmed after their support has ended", {
    tier: 2,
    file: "engine/store/feed/unchanged-regions.ts",
    find: "[...known].every(",
    replace: "[...known].slice(0, 0).every(",
  }),
];
