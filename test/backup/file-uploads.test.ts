/** Restores in which the stores take whole data files. */
import * as assert from "uvu/assert";
import { Key } from "../../engine/base/bytes.ts";
import type { Chain } from "../../engine/client/backup/chain.ts";
import type { RestoreWays } from "../../engine/client/backup/file-uploads.ts";
import type { RestoreRequest } from "../../engine/client/backup/restore.ts";
import { KeyRange, UploadedFile } from "../../engine/protocol/gen/kvrpcpb.ts";
import { suite } from "../harness.ts";
import { entry, writeBackup } from "./fixtures.ts";
import { Site } from "./site.ts";

const test = suite("backup: restores from whole files");
const site = new Site({
  pd: { "keyspace.pre-alloc": ["shop"] },
  tikv: { "storage.api-version": 2 },
});

/** Four files. The value of `b` has expired. */
const ENTRIES = "abcdefgh".split("").map((key) => entry(key, key.repeat(9), key === "b" ? 5 : 0));

/** Each restore is verified, in a keyspace. */
async function restore(
  chain: Chain,
  prefix: string,
  request: Partial<RestoreRequest> = {},
): Promise<RestoreWays & { keys: number; bytes: number; expired: number }> {
  let ways: RestoreWays | undefined;
  const onWays = (taken: RestoreWays): void => void (ways = taken);
  const fields = { addPrefix: Key(prefix), keyspace: "shop", onWays };
  const { keys, bytes, expired } = await site.restore(chain, { ...fields, ...request });
  return { ...ways!, keys, bytes, expired };
}

test("only the files that an incremental backup changes are merged", async () => {
  const full = await writeBackup(site.volume.directory("full"), ENTRIES);
  const base = { path: "full", sha256: full.sha256 };
  const next = await writeBackup(site.volume.directory("next"), [entry("d")], { base });
  const whole = await restore([full], "1/");
  assert.equal([whole.sent, whole.refused, whole.keys, whole.bytes], [4, 0, 8, 8 * 12]);
  assert.is(whole.expired, 1);
  const merged = await restore([next, full], "2/");
  assert.equal([merged.sent, merged.refused, merged.keys], [3, 0, 7]);
  const cut = await restore([full], "3/", { range: { start: Key("d"), end: Key("h") } });
  assert.equal([cut.sent, cut.refused, cut.keys], [3, 0, 4]);
  assert.equal((await site.read("3/", "shop")).map((pair) => pair[0]).join(""), "defg");
});

test("a store refuses a file with a wrong range or content", async () => {
  const send = async (startLength: number, endKey: string): Promise<string> => {
    const { error } = await site.call("KvImport", "t", {
      commitVersion: await site.txn((client) => client.timestamp(), "shop"),
      upload: { uuid: "0".repeat(16), offset: 0, last: true },
      range: KeyRange.make({ startKey: Key("t1"), endKey: Key(endKey) }),
      file: UploadedFile.make({ content: new Uint8Array(99), startLength }),
    });
    return error;
  };
  assert.match(await send(3, "t2"), "range of the data file is invalid");
  assert.match(await send(0, "t0"), "range of the data file is invalid");
  assert.match(await send(0, "t2"), "cannot be ingested as tables");
  assert.match(await send(0, "z"), "API version");
});

test.run();
