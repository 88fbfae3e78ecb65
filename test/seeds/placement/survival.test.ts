/** The verdict on the loss of a node or zone, against a model that tries every loss. */
import * as fc from "fast-check";
import { equal, is, match } from "uvu/assert";
import { Key } from "../../../engine/base/bytes.ts";
import { nodeLabels } from "../../../engine/base/node-labels.ts";
import { survivalLosses } from "../../../engine/placement/admin/redundancy/forecast.ts";
import {
  labelWarnings,
  survivalLines,
  survivalOf,
  survivalText,
} from "../../../engine/placement/admin/redundancy/survival.ts";
import type { Change, Layout } from "../../../engine/placement/admin/redundancy/types.ts";
import {
  DEFAULT_RULE,
  type Rule,
  type RuleSet,
  ruleSetOf,
} from "../../../engine/placement/policy/rules.ts";
import { Peer, PeerRole, Region, Store } from "../../../engine/protocol/gen/metapb.ts";
import { suite } from "../../harness.ts";

const test = suite("placement/survival");

const { Voter, Learner, IncomingVoter, DemotingVoter } = PeerRole;
const ZONED: Rule = { ...DEFAULT_RULE, count: 3, locationLabels: ["zone"] };

const labelsOf = (values: Readonly<Record<string, string>>) =>
  Object.entries(values).flatMap(([key, value]) => (value === "" ? [] : { key, value }));
/** One store for each letter, which is its zone. A space has no zone. */
const storesIn = (zones: string): Store[] =>
  Array.from(zones, (zone, i) =>
    Store.make({ id: i + 1, address: `h${i + 1}:1`, labels: labelsOf({ zone: zone.trim() }) }),
  );
const on = (...stores: readonly number[]) => ({
  peers: stores.map((storeId) => Peer.make({ id: storeId, storeId, role: Voter })),
});

const anyNode = fc.record({
  zone: fc.constantFrom("a", "A", "b", "c", "d", "e", ""),
  rack: fc.constantFrom("1", "2", "3", "4", ""),
  stores: fc.constantFrom(1, 1, 2),
});
const anyRegion = fc.uniqueArray(
  fc.record({
    storeId: fc.integer({ min: 1, max: 9 }),
    role: fc.constantFrom(Voter, Voter, Voter, Voter, Voter, Learner, IncomingVoter, DemotingVoter),
  }),
  { selector: ({ storeId }) => storeId, minLength: 3, maxLength: 6 },
);

test("a level survives exactly if no loss takes a quorum, wherever unlabelled stores are", async () => {
  const answers = new Set<string>();
  const property = fc.property(
    fc.array(anyNode, { minLength: 7, maxLength: 9 }),
    fc.array(anyRegion, { maxLength: 2 }),
    fc.subarray([1, 2, 3], { maxLength: 1 }),
    fc.array(fc.constantFrom("a", "b", "c", "d", ""), { maxLength: 5 }),
    (nodes, regions, failed, memberZones) => {
      const hosted = nodes.flatMap((node, n) =>
        Array.from({ length: node.stores }, (_, index) => ({ ...node, n, index })),
      );
      const stores = hosted.map(({ zone, rack, n, index, stores: count }, i) => {
        const own = count === 1 ? [] : nodeLabels(`h${n}:0`, index);
        const labels = [...labelsOf({ zone, rack }), ...own];
        return Store.make({ id: i + 1, address: `h${n}:${index}`, labels });
      });
      fc.pre(nodes.some(({ zone }) => zone !== "") && nodes.some(({ rack }) => rack !== ""));
      const members = memberZones.map((zone, i) => ({
        name: `pd${i}`,
        labels: labelsOf({ zone }),
      }));
      const { levels } = survivalOf(
        { stores, rules: [{ locationLabels: ["zone", "rack"] }], members },
        regions.map((peers) => ({ peers, failed })),
      );
      type Hosted = (typeof hosted)[number];
      const mayBe = (value: string, lost: string): boolean =>
        [lost, ""].includes(value.toLowerCase());
      const zones = ["a", "b", "c", "d", "e", "another"];
      const losses: Readonly<Record<string, readonly ((store: Hosted) => boolean)[]>> = {
        node: nodes.map(
          (_, lost) =>
            ({ n }) =>
              n === lost,
        ),
        rack: zones.flatMap((z) =>
          ["1", "2", "3", "4", "another"].map(
            (r) =>
              ({ zone, rack }: Hosted) =>
                mayBe(zone, z) && mayBe(rack, r),
          ),
        ),
        zone: zones.map(
          (z) =>
            ({ zone }) =>
              mayBe(zone, z),
        ),
      };
      equal(
        levels.map(({ level }) => level),
        Object.keys(losses),
      );
      for (const { level, survives, regionsAtRisk, membersAtRisk } of levels) {
        const stopped = regions.filter((peers) =>
          losses[level]!.some((isLost) =>
            [IncomingVoter, DemotingVoter].some((half) => {
              const voters = peers.filter(({ role }) => role === Voter || role === half);
              const left = voters.filter(({ storeId }) => {
                const store = hosted[storeId - 1];
                return store !== undefined && !failed.includes(storeId) && !isLost(store);
              });
              return 2 * left.length <= voters.length;
            }),
          ),
        );
        const inZone = (z: string): number => memberZones.filter((zone) => zone === z).length;
        const most = Math.max(1, ...(level === "zone" ? zones.map(inZone) : []));
        const stopsPd = members.length > 0 && 2 * (members.length - most) <= members.length;
        equal([regionsAtRisk, membersAtRisk], [stopped.length, stopsPd], level);
        is(survives, stopped.length === 0 && !stopsPd);
        answers.add(`${level} ${survives}`);
      }
    },
  );
  await fc.assert(property, { numRuns: 1500 });
  is(answers.size, 6);
});

test("the verdict names its cause, the stores without a label, and what it leaves out", () => {
  const judge = (zones: string, addresses: readonly string[] = []) => {
    const members = addresses.map((address, i) => ({ name: `pd${i + 1}`, address }));
    const regions = Array.from({ length: 14 }, () => on(1, 2, 3));
    return survivalOf({ stores: storesIn(zones), rules: [ZONED], members }, regions);
  };
  const begin = "survives the loss of any node: yes; of any zone: ";
  is(survivalText(judge("aab")), `${begin}no (zone a holds 2 of 3 voters of 14 regions)`);
  is(survivalText(judge("aa ")), `${begin}no (zone a may hold 3 of 3 voters of 14 regions)`);
  is(survivalText(judge("abc ")), `${begin}yes`);
  match(labelWarnings(judge("abc ")).join(), "store 4 has no label zone");
  is(
    survivalText(judge("abca", ["h1:2", "h2:2", "h4:2"])),
    `${begin}no (zone a holds 2 of 3 voters of the placement driver)`,
  );
  match(survivalLines(judge("abc", ["h1:2", "h2:2", "other:2"]))[1]!, "member pd3, whose zone");
});

const setOf = (...rules: readonly Rule[]): RuleSet => ruleSetOf(rules, new Map()) as RuleSet;

/** `zones` as for `storesIn`. One region has its voters on the stores `voters`. */
function lossesOf(
  zones: string,
  voters: readonly number[],
  change: Change | ((stores: readonly Store[]) => Change),
  {
    rule = ZONED,
    down = [],
    stores = storesIn(zones),
  }: { rule?: Rule; down?: readonly number[]; stores?: readonly Store[] } = {},
): string {
  const regions = [{ region: Region.make({ id: 1, ...on(...voters) }), isReported: true }];
  const none = { members: [], room: new Map(), sizes: new Map() };
  const layout: Layout = { stores, rules: setOf(rule), regions, ...none };
  const findings = stores.map(
    ({ id }) => [id, { isServing: !down.includes(id), problem: undefined }] as const,
  );
  const links = { storeLinks: new Map(), memberLinks: new Map() };
  const evidence = { stores: new Map(findings), regions: new Map(), members: new Map(), ...links };
  const asked = typeof change === "function" ? change(stores) : change;
  return survivalLosses(asked, layout, evidence).join();
}

const removal = (...stores: readonly number[]): Change => ({
  type: "remove_stores",
  stores,
  isLost: false,
});

test("a removal needs consent exactly if no placement on the other stores survives a zone", async () => {
  const property = fc.property(
    fc.stringMatching(/^[a-d]{0,5}$/),
    fc.constantFrom(3, 5),
    fc.subarray([1, 2, 3, 4, 5, 6], { minLength: 1, maxLength: 2 }),
    (more, count, removed) => {
      const zones = `abcab${more}`;
      const left = Array.from(zones).filter((_, i) => !removed.includes(i + 1));
      fc.pre(left.length >= count);
      const room = [...Map.groupBy(left, (zone) => zone).values()].reduce(
        (sum, { length }) => sum + Math.min(length, (count - 1) / 2),
        0,
      );
      const voters = [1, 2, 3, 4, 5].slice(0, count);
      const text = lossesOf(zones, voters, removal(...removed), { rule: { ...ZONED, count } });
      is(text !== "", room < count, text);
    },
  );
  await fc.assert(property, { numRuns: 300 });
});

test("rules and labels need consent if they give up a zone, but not if it was lost before", () => {
  const rules =
    (...all: readonly Rule[]) =>
    (stores: readonly Store[]): Change => ({ type: "set_rules", rules: setOf(...all), stores });
  const labels = (zones: string): Change => rules(ZONED)(storesIn(zones));
  const asks = /^the loss of one zone could then stop the cluster \(zone a (holds|may hold) 2 of/;
  const notInC = { ...ZONED, constraints: [{ key: "zone", op: "notIn", values: ["c"] }] } as const;
  const range = { ...notInC, id: "range", override: true, startKey: Key("m"), endKey: Key("n") };
  const unlocated = { ...ZONED, locationLabels: [] };
  for (const change of [
    rules(notInC),
    rules(ZONED, range),
    rules(unlocated),
    rules({ ...ZONED, count: 4 }),
    labels("aaca"),
    labels("a ca"),
  ])
    match(lossesOf("abca", [1, 2, 3], change), asks);
  match(lossesOf("abca", [1, 2, 3], removal(3), { rule: unlocated }), asks);
  match(lossesOf("abcac", [1, 2, 3], removal(3), { down: [5] }), asks);
  for (const harmless of [
    lossesOf("abca", [1, 2, 3], rules({ ...ZONED, count: 5, isolationLevel: "zone" })),
    lossesOf("abc", [1, 2, 3], rules(unlocated)),
    lossesOf("abcab", [1, 2, 3], rules({ ...ZONED, count: 5 })),
    lossesOf("abca", [1, 2, 3], rules(unlocated), { rule: unlocated }),
    lossesOf("abca", [1, 2, 3], removal(3), { down: [3] }),
    lossesOf("abab", [1, 2, 3], removal(3)),
    lossesOf("    ", [1, 2, 3], labels("a   ")),
    lossesOf("abc ", [1, 2, 3], labels("abca")),
  ])
    is(harmless, "");
});

test("a label that is no location needs consent only if it moves a replica", () => {
  const withDisks = (...disks: readonly string[]): Store[] =>
    storesIn("abca").map((store, i) => ({
      ...store,
      labels: [...store.labels, ...labelsOf({ disk: disks[i] ?? "" })],
    }));
  const constraints = [{ key: "disk", op: "notIn", values: ["hdd"] }] as const;
  const rule = { ...ZONED, locationLabels: [], constraints };
  const asks = (stores: readonly Store[], after: readonly Store[]): boolean => {
    const change: Change = { type: "set_rules", rules: setOf(rule), stores: after };
    return lossesOf("abca", [1, 2, 3], change, { rule, stores }) !== "";
  };
  is(asks(withDisks("ssd"), withDisks("nvme")), false);
  is(asks(withDisks("ssd"), withDisks()), false);
  is(asks(withDisks("", "ssd"), withDisks("", "hdd")), true);
  is(asks(withDisks(), withDisks("", "hdd")), true);
});

test.run();
