/** Log files: creation, rotation, retention and reopening. */
import * as fs from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import * as assert from "uvu/assert";
import { openLog } from "../../../runtime/log.ts";
import { suite } from "../../harness.ts";

const test = suite("runtime/log file");

const inDirectory = (body: (directory: string) => void) => (): void => {
  const directory = fs.mkdtempSync(join(tmpdir(), "rutile-log-"));
  try {
    body(directory);
  } finally {
    fs.rmSync(directory, { recursive: true });
  }
};

/** Each line fills a file. */
function logFiveLines(path: string, maxBackups: number, maxDays: number): void {
  const logger = openLog("info", path, "json", { maxBytes: 1, maxBackups, maxDays });
  for (let i = 0; i < 5; i++) logger.log("info", `${i}`, { id: 1n });
  logger.close();
}

const messagesIn = (directory: string): string =>
  fs
    .readdirSync(directory)
    .sort((a, b) => (a < b ? -1 : 1))
    .map(
      (name) =>
        (JSON.parse(fs.readFileSync(join(directory, name), "utf8")) as { message: string }).message,
    )
    .join(" ");

test(
  "the directory is created, and rotation loses no line",
  inDirectory((directory) => {
    logFiveLines(join(directory, "a/b/tikv.log"), 0, 0);
    assert.is(messagesIn(join(directory, "a/b")), "0 1 2 3 4");
  }),
);

for (const [maxBackups, maxDays, kept] of [
  [2, 0, "other 2 3 4"],
  [0, 7, "other 0 1 2 3 4"],
] as const) {
  test(
    `max-backups ${maxBackups} and max-days ${maxDays} delete only this log's old files`,
    inDirectory((directory) => {
      for (const [name, message] of [
        ["tikv-1-2001-01-01T00-00-00.000.log", "other"],
        ["tikv-2001-01-01T00-00-00.000.log", "old"],
      ] as const) {
        fs.writeFileSync(join(directory, name), JSON.stringify({ message }));
        fs.utimesSync(join(directory, name), 1, 1);
      }
      logFiveLines(join(directory, "tikv.log"), maxBackups, maxDays);
      assert.is(messagesIn(directory), kept);
    }),
  );
}

test(
  "a moved log is reopened, and stays in use while that fails",
  inDirectory((directory) => {
    const path = join(directory, "tikv.log");
    const logger = openLog("info", path, "json");
    fs.renameSync(path, `${path}.1`);
    fs.mkdirSync(path);
    logger.reopen();
    fs.rmdirSync(path);
    logger.reopen();
    logger.log("info", "new");
    logger.close();
    assert.is(messagesIn(directory), "new cannot reopen the log file");
  }),
);

test.run();
