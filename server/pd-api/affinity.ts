/**
 * Affinity groups, for TiDB's table option `AFFINITY`. As in PD, a group's ranges are a region
 * label rule. No scheduler moves a group's regions together, so its phase is always `pending`.
 */
import type { Key } from "../../engine/base/bytes.ts";
import { type LabelRule, liveRules } from "../../engine/placement/policy/region-labels.ts";
import { json, type Page } from "../../runtime/http/server.ts";
import { type ApiContext, changePolicy, type Resource } from "./context.ts";
import { expected, fieldsOf, list, object, record, string } from "./input.ts";
import { scanRegions } from "./region-json.ts";

const LABEL = "affinity_group";
const PREFIX = `${LABEL}/`;

/** Relative to `/pd/api/v2`. */
export function affinityRoutes(api: ApiContext): Resource {
  const groups = (): readonly LabelRule[] =>
    liveRules(api.driver.state.catalog.policy.labels, Date.now()).filter(({ id }) =>
      id.startsWith(PREFIX),
    );
  const edit = (set: LabelRule[], remove: string[]): Promise<Page> =>
    changePolicy(api, [{ type: "edit_label_rules", set, remove }], "Affinity groups updated.");
  return {
    "GET /affinity-groups": (_, query) => {
      const ids = new Set(query.getAll("ids").map((id) => PREFIX + id));
      return groupsPage(
        api,
        groups().filter(({ id }) => ids.size === 0 || ids.has(id)),
      );
    },
    "POST /affinity-groups": async (_, query, request) => {
      const body = fieldsOf(request);
      if (query.has("delete")) {
        return edit(
          [],
          list(body["ids"], "ids", string).map((id) => PREFIX + id),
        );
      }
      const rules = Object.entries(object(body["affinity_groups"], "affinity_groups")).map(
        parseGroup,
      );
      const known = new Set(groups().map(({ id }) => id));
      const added = rules.filter(({ id }) => !known.has(id));
      if (added.length < rules.length && query.get("skip_exist_check") !== "true") {
        return json("an affinity group already exists", 409);
      }
      const outcome = await edit(added, []);
      return outcome.status === 200 ? groupsPage(api, added) : outcome;
    },
  };
}

async function groupsPage({ driver }: ApiContext, rules: readonly LabelRule[]): Promise<Page> {
  const entries: [string, object][] = [];
  for (const rule of rules) {
    const regions = new Set<number>();
    for (const { startKey, endKey } of rule.ranges) {
      for await (const { region } of scanRegions(driver.state, startKey, endKey))
        regions.add(region.id);
    }
    const id = rule.id.slice(PREFIX.length);
    const counts = { range_count: rule.ranges.length, region_count: regions.size };
    entries.push([id, { id, phase: "pending", ...counts, affinity_region_count: 0 }]);
  }
  return json({ affinity_groups: Object.fromEntries(entries) });
}

function parseGroup([id, value]: [string, unknown]): LabelRule {
  if (!/^[\w-]{1,64}$/.test(id)) expected("a group's id", "1 to 64 letters, digits, _ or -", id);
  const ranges = list(record(value, id, ["ranges"]).ranges, `${id}.ranges`, (item, at) => {
    const range = record(item, at, ["start_key", "end_key"]);
    return {
      startKey: base64Key(range.start_key, `${at}.start_key`),
      endKey: base64Key(range.end_key, `${at}.end_key`),
    };
  });
  return {
    id: PREFIX + id,
    index: 0,
    labels: [{ key: LABEL, value: id, ttlMs: 0, startMs: 0 }],
    ranges,
  };
}

function base64Key(value: unknown, name: string): Key {
  const text = string(value ?? "", name);
  const bytes = Buffer.from(text, "base64");
  return bytes.toString("base64") === text
    ? (bytes.toString("latin1") as Key)
    : expected(name, "base64", text);
}
