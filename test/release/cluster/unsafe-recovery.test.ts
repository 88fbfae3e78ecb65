/** Two of three stores fail. `PD_CTL` is the path of pd-ctl. */
import * as assert from "uvu/assert";
import { hex, Key } from "../../../engine/base/bytes.ts";
import { encodeKey } from "../../../engine/mvcc/keys.ts";
import { connectRaw } from "../../../client/index.ts";
import { skip, suite } from "../../harness.ts";
import { type Node, withNodes } from "../../../bench/cluster/nodes.ts";
import { ctlWith } from "../../rig/cli/ctl-command.ts";
import { eventually } from "../../rig/runtime/eventually.ts";
import { FAST_STORE, post, run, textOf, untilVoters } from "../../rig/cluster/recovery-commands.ts";

const test = suite("cluster/unsafe recovery");
const PATH = "admin/unsafe/remove-failed-stores";
const [M = "", T = ""] = ["m", "t"].map((key) => hex(encodeKey(Key(key))).toUpperCase());

interface Stage {
  readonly info: string;
  readonly affected_ranges: readonly Readonly<Record<"start_key" | "end_key" | "loss", string>>[];
}

/** The operator's commands. */
interface Commands {
  remove(stores: readonly number[]): Promise<string>;
  abort(): Promise<string>;
  stages(): Promise<Stage[]>;
}

const overHttp = (pd: Node): Commands => ({
  remove: (stores) => post(pd, PATH, { stores, timeout: 300 }),
  abort: () => post(pd, `${PATH}/abort`, {}),
  stages: () => pd.api<Stage[]>(`${PATH}/show`),
});

function withPdCtl(binary: string, { address }: Node): Commands {
  const pdCtl = (...args: string[]): Promise<string> =>
    run(binary, ["-u", `http://${address}`, "unsafe", "remove-failed-stores", ...args]);
  return {
    remove: (stores) => pdCtl(stores.join(), "--timeout=300"),
    abort: () => pdCtl("abort"),
    stages: async () => JSON.parse((await pdCtl("show")).slice(2)) as Stage[],
  };
}

/** Keys before "m" are on all stores, those up to "t" only on `b`, and the rest only on `a`. */
async function placeRanges(pd: Node): Promise<void> {
  for (const [host, start_key, end_key] of [
    ["b", M, T],
    ["a", T, ""],
  ]) {
    const label_constraints = [{ key: "host", op: "in", values: [host] }];
    const rule = { group_id: "pd", id: host, index: 1, override: true, role: "voter", count: 1 };
    assert.match(
      await post(pd, "config/rule", { ...rule, start_key, end_key, label_constraints }),
      /^200/,
    );
  }
  await untilVoters(pd, [3, 1, 1]);
}

const recover = (commandsFor: (pd: Node) => Commands): Promise<void> =>
  withNodes(async (nodes) => {
    const pd = await nodes.member("pd");
    const commands = commandsFor(pd);
    const ctl = ctlWith(`--pd=${pd.address}`);
    const show = async (): Promise<Stage> => (await commands.stages()).at(-1)!;
    const stores = await Promise.all(
      ["a", "b", "c"].map((name) => nodes.store(name, [pd], FAST_STORE)),
    );
    for (const { name, args } of stores) args.push(`--labels=host=${name}`);
    await Promise.all(nodes.all.map((node) => node.launch()));
    await untilVoters(pd, [3]);
    const listed = await pd.api<{ stores: { store: { id: number; address: string } }[] }>("stores");
    const failed = stores
      .slice(1)
      .map(({ address }) => listed.stores.find(({ store }) => store.address === address)!.store.id);
    const { client, close } = connectRaw([pd.address]);
    const keys = ["e", "p", "x"];
    const values = (): Promise<unknown> =>
      Promise.all(keys.map(async (key) => textOf(await client.get(key))));
    try {
      for (const key of keys) await client.put(key, "old");
      await placeRanges(pd);
      assert.equal(await values(), ["old", "old", "old"]);
      assert.is((await show()).info, "No on-going recovery.");
      assert.match(await commands.remove(failed), "may be alive");
      await ctl.says(`unsafe-recovery start ${failed[0]}`, /^4 .*still serves/);
      assert.match(await commands.remove([999_999]), "store 999999 doesn't exist");
      for (const body of [{}, { stores: "1" }, { stores: [-1] }, { store: [1] }])
        assert.match(await post(pd, PATH, body), /^400 .*stores/);

      await Promise.all(stores.slice(1).map((store) => store.kill()));
      await eventually("the stores count as failed", async () =>
        (await ctl(`unsafe-recovery start ${failed[0]} --time-limit 1s`)).includes("Collecting"),
      );
      await ctl.says("unsafe-recovery show --wait 1m", /^1 .*Unsafe recovery Failed/s);
      assert.match(
        (await show()).info,
        new RegExp(`exceeds timeout.*not reported:.* ${failed[1]}\\b`),
      );
      assert.match(await commands.remove(failed.slice(0, 1)), "accepted");
      assert.match(await commands.remove(failed), "already running");
      assert.match(await commands.abort(), "accepted");

      assert.match(await commands.remove(failed), "accepted");
      await pd.kill();
      await pd.launch();
      await eventually("PD has a leader", () => pd.output.includes("became PD leader"));
      await ctl.says(
        "unsafe-recovery show --wait 1m",
        new RegExp(`^0 .*Unsafe recovery Finished.*\n${M} +${T} +all\n`, "s"),
      );
      assert.equal(
        (await show()).affected_ranges.map((range) => [range.start_key, range.end_key, range.loss]),
        [
          ["", M, "possible"],
          [M, T, "all"],
        ],
      );
      assert.equal(await values(), ["old", undefined, "old"]);

      await stores[1]!.launch();
      await eventually("the returning store exits", () => !stores[1]!.running);
      assert.match(stores[1]!.output, "was removed from the cluster");
      for (const key of keys) await client.put(key, "new");
      await stores[0]!.kill();
      const added = await nodes.store("d", [pd], FAST_STORE);
      await Promise.all([stores[0]!.launch(), added.launch()]);
      await untilVoters(pd, [2, 1, 1]);
      assert.equal(await values(), ["new", "new", "new"]);
    } finally {
      close();
    }
  });

test("ranges without a quorum serve again, and exactly these are reported", () =>
  recover(overHttp));

test("pd-ctl does the same", () => {
  const binary = process.env["PD_CTL"] ?? skip("PD_CTL is not set");
  return recover((pd) => withPdCtl(binary, pd));
});

test.run();
