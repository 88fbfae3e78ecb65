/** The one reader of rule files, for `rutile ctl rule set` and for rehearsals. */
import * as assert from "uvu/assert";
import { groupsAfter, parseRuleFile, ruleWarnings } from "../../../cli/ctl/operate/rule-file.ts";
import { keyReaderFor } from "../../../cli/ctl/operate/rule-keys.ts";
import { ruleSetOf } from "../../../cli/ctl/operate/survey.ts";
import { type Bundle, DEFAULT_RULE } from "../../../engine/placement/policy/rules.ts";
import { Store } from "../../../engine/protocol/gen/metapb.ts";
import { suite } from "../../harness.ts";

const test = suite("cli/rule files");

const ZONED = { ...DEFAULT_RULE, count: 3, locationLabels: ["zone"], isolationLevel: "zone" };
const CURRENT: readonly Bundle[] = [
  { id: "pd", index: 2, override: false, rules: [ZONED, { ...DEFAULT_RULE, id: "extra" }] },
];

const parse = (content: unknown) =>
  parseRuleFile(
    content,
    keyReaderFor(() => Promise.resolve(false)),
  );
const rule = (id: string, more: object = {}) => ({
  group_id: "pd",
  id,
  role: "voter",
  count: 2,
  ...more,
});

test("a plain rule changes only itself, and a group replaces all its rules", async () => {
  for (const [content, expected] of [
    [rule("default"), "pd 2: extra 1, default 2"],
    [[rule("a"), rule("a", { group_id: "new" })], "pd 2: default 3, extra 1, a 2; new 0: a 2"],
    [[rule("a", { start_key: ["t"], end_key: ["t"] })], "pd 2: default 3, extra 1, a 2"],
    [[rule("extra", { count: 0 })], "pd 2: default 3"],
    [[{ group_id: "pd", id: "default" }, rule("a", { action: "add" })], "pd 2: extra 1, a 2"],
    [[{ group_id: "pd", id: "ex", action: "del", delete_by_id_prefix: true }], "pd 2: default 3"],
    [{ group_id: "pd", rules: [rule("a")] }, "pd 0: a 2"],
  ] as const) {
    const groups = groupsAfter(CURRENT, await parse(content)).map(
      ({ id, index, rules }) =>
        `${id} ${index}: ${rules.map((one) => `${one.id} ${one.count}`).join(", ")}`,
    );
    assert.is(groups.join("; "), expected);
  }
});

test("a file that would drop a rule, or has no known form, is refused with a remedy", async () => {
  const group = { group_id: "pd", rules: [rule("a")] };
  for (const [content, expected] of [
    [{ ...group, rules: [rule("a"), rule("a")] }, "named pd/a, and one would replace the other"],
    [[rule("a"), rule("a")], "named pd/a"],
    [[group, rule("a")], "named pd/a"],
    [[group, { group_id: "pd" }], "the group pd appears twice"],
    [{ id: "pd", index: 1, override: true }, "a whole group is written as"],
    [[rule("a", { count: undefined })], "rule[0].count is required"],
    [[rule("a", { roles: 1 })], "rule[0] has an unknown field roles"],
    [[], "needs a group_id"],
  ] as const)
    assert.match(await parse(content).then(() => "accepted", String), expected);
});

test("lost location labels, a value that no store has and an absent rule are warned of", async () => {
  const stores = ["a", "b"].map((value) => Store.make({ labels: [{ key: "zone", value }] }));
  const warningsOf = async (content: unknown): Promise<string> => {
    const file = await parse(content);
    const after = ruleSetOf([...CURRENT, ...groupsAfter(CURRENT, file)]);
    return ruleWarnings(file, ruleSetOf(CURRENT), after, stores).join("\n");
  };
  const overriding = (more: object) => ({
    group_id: "t",
    group_index: 3,
    group_override: true,
    rules: [rule("r", { group_id: "t", ...more })],
  });
  const excluding = (key: string, value: string) => ({
    location_labels: ["zone"],
    label_constraints: [{ key, op: "notIn", values: [value] }],
  });
  assert.match(await warningsOf(overriding({})), '["zone"] and "isolation_level": "zone"');
  assert.is(
    await warningsOf(overriding(excluding("zone", "B"))),
    "rule t/r names zone=B, which no store has; did you mean b?",
  );
  assert.is(await warningsOf(overriding(excluding("engine", "tiflash"))), "");
  assert.is(await warningsOf(rule("added")), "");
  assert.is(await warningsOf(rule("gone", { count: 0 })), "there is no rule pd/gone to delete");
});

test.run();
