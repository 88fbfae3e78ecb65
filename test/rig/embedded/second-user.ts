/**
 * `second-user.js UID UMASK DIRECTORY`, run by root, becomes that user in the group 4000, and opens
 * the shared database. It then prints the outcome of a put for each line of its input.
 */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { open } from "../../../embedded/index.ts";

const [uid, umask, directory] = process.argv.slice(2) as [string, string, string];
// The user may not read the checkout, so an owner and a guest load their modules first.
const own = mkdtempSync(join(tmpdir(), "rutile-user-"));
const pair = [await open(own, { shared: true }), await open(own, { shared: true })];
for (const { close } of pair.toReversed()) await close();
rmSync(own, { recursive: true });
process.setgroups!([4000]);
process.setgid!(4000);
process.setuid!(Number(uid));
process.umask(umask);

const opening = open(directory, { shared: true });
const messageOf = ({ message }: Error): string => message;
console.log(await opening.then(() => "open", messageOf));
for await (const line of createInterface(process.stdin)) {
  const { client } = await opening;
  console.log(
    await client.put("key", "value", { timeoutMs: Number(line) }).then(() => "ok", messageOf),
  );
}
process.exit();
