/** Planted bugs of the change feed. */
import type { Edit, PlantedBug, Tier } from "./bug.ts";

const edit = (file: string, find: string, replace: string): Edit => ({
  file: `engine/store/feed/${file}.ts`,
  find,
  replace,
});

const bug = (
  id: string,
  tier: Tier,
  name: string,
  source: string,
  ...edits: Edit[]
): PlantedBug => ({
  id,
  name,
  source,
  tier,
  edits,
  scenarios: ["change-feed"],
});

export const FEED_BUGS: readonly PlantedBug[] = [
  bug(
    "F01",
    1,
    "a resolved ts is sent before the incremental scan has ended",
    "TiKV #12156",
    edit("resolve", "confirmed === undefined || scanFrom !== undefined", "confirmed === undefined"),
    edit("resolve", "{ confirmed, scanFrom, region", "{ confirmed, region"),
  ),
  bug(
    "F02",
    2,
    "a deposed leader advances the resolved ts of its subscriptions",
    "TiKV #7390",
    edit(
      "resolve",
      "if (hasLease(turn, replica))",
      "if (hasLease(turn, replica) || !isHibernating(turn, replica))",
    ),
  ),
  bug(
    "F03",
    1,
    "locks outside the range of a region's first subscription are not tracked",
    "TiKV #16526",
    edit(
      "live",
      "addOperations(rows, subscription, own)",
      `addOperations(rows, subscription, own.filter((one) => {
        const [{ range }] = idMap.values(feed.byId) as [Subscription];
        return one.type !== "put" || one.cf !== "lock" || inRange(one.key, range.start, range.end);
      }))`,
    ),
  ),
  bug(
    "F04",
    2,
    "the incremental scan overtakes rows that were applied before it",
    "TiKV #11098",
    edit(
      "send",
      "  handleFeedEvents(turn);\n",
      "  if (turn.feeds.scans === 0) handleFeedEvents(turn);\n",
    ),
  ),
  bug(
    "F05",
    1,
    "the incremental scan goes on after the error of its subscription",
    "TiKV #17233",
    edit(
      "subscriptions",
      "  removeSubscription(turn, ended);\n",
      "  if (ended.scanFrom === undefined) removeSubscription(turn, ended);\n",
    ),
  ),
  bug(
    "F06",
    1,
    "the late end of a stream removes newer subscriptions of its regions",
    "TiKV #7433",
    edit(
      "subscriptions",
      "subscriptionsNamed(turn, ticket)) removeSubscription(turn, one);",
      "subscriptionsNamed(turn, ticket)) for (const other of idMap.values(regionFeedOf(turn, one.region)?.byId ?? idMap.empty<Subscription>())) removeSubscription(turn, other);",
    ),
  ),
  bug(
    "F07",
    1,
    "an overlapped rollback gives no ROLLBACK",
    "TiKV #9446",
    edit(
      "live",
      "      else rows.unlock(key);",
      `      else if (!operations.some((one) => one.type === "put" && one.cf === "write" && one.key.startsWith(key) && one.value[0] === 0x50)) rows.unlock(key);`,
    ),
  ),
  bug(
    "F08",
    1,
    "a rollback without a write record leaves its lock tracked",
    "TiKV #9523, #18498",
    edit(
      "live",
      "      else rows.unlock(key);",
      `      else if (operations.some((one) => one.type === "put" && one.cf === "write" && one.key.startsWith(key))) rows.unlock(key);`,
    ),
  ),
  bug(
    "F09",
    1,
    "the old value of a pessimistic transaction is read at its start timestamp",
    "TiKV #9275",
    edit("rows", "maxTimestamp(startTs, forUpdateTs);", "startTs;"),
    edit("rows", "startTs, forUpdateTs, generation }", "startTs, generation }"),
  ),
  bug(
    "F10",
    1,
    "a rewritten lock is sent again without its long value",
    "TiKV #12612; TiCDC #5468",
    edit("rows", '    if (type === "put" && value === undefined) return;\n', ""),
  ),
  bug(
    "F11",
    1,
    "a stalled watch scans the locks of the whole region, beyond its user's grant",
    "Rutile 0.3.0",
    {
      file: "client/core/locks/lock-scan.ts",
      find: "startKey, endKey: keys.end,",
      replace: "startKey,",
    },
  ),
  bug(
    "F12",
    1,
    "the resolved ts of idle subscriptions overtakes the rows of one that has become active",
    "the guarantees of watches",
    edit("subscriptions", "  queueNotice(turn, given.stream, given.request, NO_ROWS);\n", ""),
  ),
  bug(
    "F13",
    1,
    "the denial of one watch ends all that share its stream",
    "the guarantees of watches",
    {
      file: "client/core/feed/shared-stream.ts",
      find: "this.#joined > 1;",
      replace: "this.#joined < 0;",
    },
  ),
  {
    ...bug(
      "F14",
      1,
      "a new leader sends a commit that it applies again, which ends the watch",
      "Rutile 0.4.0",
      edit("errors", "appliedTerm === term(raft)", "appliedTerm <= term(raft)"),
      {
        file: "client/core/feed/assembler.ts",
        find: "const isReplayed = ts <= checkpointTs",
        replace: "const isReplayed = ts < 0n",
      },
    ),
    scenarios: ["feed-restarts"],
  },
  {
    ...bug(
      "F15",
      1,
      "a watch requests a round from only one of its stores",
      "the guarantees of watches",
      {
        file: "client/core/feed/resolve-requests.ts",
        find: "for (const member of members) named",
        replace: "for (const member of members.slice(0, 1)) named",
      },
    ),
    scenarios: ["watch-delay"],
  },
  bug(
    "F16",
    1,
    "a requested round ignores the locks of writes in flight",
    "the guarantees of watches",
    edit(
      "requested-rounds",
      "{ ...request, index, ts }",
      "{ ...request, index, ts: ts > wanted ? ts : wanted }",
    ),
  ),
  bug(
    "F17",
    2,
    "the shared resolved ts of a watch passes a write in flight",
    "the guarantees of watches",
    edit("requested-rounds", "subscription?.isIdle === true", "subscription?.bytes === -1"),
  ),
  bug(
    "F18",
    2,
    "unchanged regions count as confirmed after their support has ended",
    "the guarantees of watches",
    edit("unchanged-regions", "[...known].every(", "[...known].slice(0, 0).every("),
  ),
];
