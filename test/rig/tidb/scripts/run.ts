/** Runs one script in a database of its own, and reports every output that differs by a byte. */
import { existsSync, readFileSync } from "node:fs";
import { join, resolve, sep } from "node:path";
import { openConnection } from "./connection.ts";
import type { Answer, Connection } from "./connection.ts";
import { expectedOutputs, parseScript, replaceByRegex, replaceColumns } from "./script.ts";
import type { Step } from "./script.ts";

export interface Difference {
  readonly step: Step;
  readonly expected: string;
  readonly actual: string;
}

export interface Outcome {
  statements: number;
  readonly differences: Difference[];
}

/** The settings with which the result files were recorded. */
const SESSION = `set time_zone = 'Asia/Shanghai',
  tidb_init_chunk_size = 1, tidb_max_chunk_size = 32,
  tidb_multi_statement_mode = 1, tidb_hash_join_concurrency = 1, tidb_enable_analyze_snapshot = 1,
  tidb_enable_pseudo_for_outdated_stats = 0, tidb_enable_clustered_index = 'int_only'`;
const FOR_NEXT_STATEMENT = new Set(["error", "sorted_result", "replace_regex", "replace_column"]);
const SCRIPT_MS = 900_000;

export async function runScript(directory: string, name: string, port: number): Promise<Outcome> {
  const readFile = (file: string): string => {
    const path = resolve(directory, file);
    return path.startsWith(resolve(directory) + sep) && existsSync(path)
      ? readFileSync(path, "latin1")
      : "";
  };
  const steps = parseScript(readFileSync(join(directory, `t/${name}.test`), "latin1"));
  const outputs = expectedOutputs(
    steps,
    readFile(`r/${name}_enabled.result`) || readFile(`r/${name}.result`),
  );
  const opened: Connection[] = [];
  const open = async (user: string, password: string, database: string): Promise<Connection> => {
    const connection = await openConnection({ port, user, password, database, readFile });
    opened.push(connection);
    await connection.query(SESSION);
    return connection;
  };

  // Each use has its own connection, because scripts look at the process list.
  const administer = async (sql: string): Promise<string[]> => {
    const connection = await openConnection({
      port,
      user: "root",
      password: "",
      database: "",
      readFile,
    });
    await connection.query("set foreign_key_checks = 0");
    const { rows } = await connection.query(sql).finally(() => connection.close());
    return rows.flat();
  };
  const database = name.replaceAll("/", "__");
  try {
    const before = await administer("show databases");
    await administer(`create database ${quoted(database)}`);
    const outcome = await runSteps(steps, outputs, await open("root", "", database), open);
    for (const connection of opened) connection.close();
    for (const other of await administer("show databases")) {
      if (!before.includes(other)) await administer(`drop database ${quoted(other)}`);
    }
    return outcome;
  } finally {
    for (const connection of opened) connection.close();
  }
}

async function runSteps(
  steps: readonly Step[],
  outputs: ReadonlyMap<Step, string>,
  first: Connection,
  open: (user: string, password: string, database: string) => Promise<Connection>,
): Promise<Outcome> {
  const outcome: Outcome = { statements: 0, differences: [] };
  const deadline = Date.now() + SCRIPT_MS;
  const connections = new Map([["default", first]]);
  const options = new Map([["result_log", ""]]);
  let current = first;

  const perform = async ({ command, text }: Step): Promise<string> => {
    if (Date.now() > deadline) throw new Error(`the script takes more than ${SCRIPT_MS} ms`);
    if (command === "query") {
      outcome.statements += 1;
      const output = await outputOf(current, text, options);
      for (const option of FOR_NEXT_STATEMENT) options.delete(option);
      return output;
    }
    if (command === "connect") {
      // The host is ignored: every connection goes to the server under test.
      const [name = "", , user = "", password = "", database = ""] = text
        .slice(1, -1)
        .split(",")
        .map((part) => part.trim());
      connections.set(name, (current = await open(user, password, database)));
    } else if (command === "connection" || command === "disconnect") {
      const named = connections.get(text);
      if (named === undefined) throw new Error("no such connection");
      if (command === "disconnect") named.close();
      current = command === "disconnect" ? first : named;
    } else if (FOR_NEXT_STATEMENT.has(command)) options.set(command, text);
    else if (command.startsWith("enable_")) options.set(command.slice("enable_".length), "");
    else if (command.startsWith("disable_")) options.delete(command.slice("disable_".length));
    else if (command !== "echo") throw new Error(`unknown directive ${command}`);
    return "";
  };

  for (const step of steps) {
    const expected = outputs.get(step) ?? "";
    try {
      const actual = await perform(step);
      if (actual !== expected) outcome.differences.push({ step, expected, actual });
    } catch (error) {
      outcome.differences.push({ step, expected, actual: `stopped: ${String(error)}\n` });
      break;
    }
  }
  return outcome;
}

async function outputOf(
  connection: Connection,
  sql: string,
  options: ReadonlyMap<string, string>,
): Promise<string> {
  const answer = await connection.query(sql);
  const { error } = answer;
  if (error !== undefined) {
    const codes = (options.get("error") ?? "").split(/, */);
    if (codes.length > 1 && codes.some((code) => error.startsWith(`Error ${code} `))) {
      return codes[0] === "0" ? "" : "Got one of the listed errors\n";
    }
    return `${replaceByRegex(error, options.get("replace_regex") ?? "").replaceAll("\r", "")}\n`;
  }
  let output = options.has("result_log")
    ? table(answer, options, options.has("sorted_result"))
    : "";
  if (options.has("info"))
    output += `affected rows: ${answer.affectedRows}\ninfo: ${answer.info}\n`;
  if (options.has("warnings")) {
    const warnings = await connection.query("show warnings");
    if (warnings.rows.length > 0) output += table(warnings, options, true);
  }
  return output;
}

function table(
  { columns, rows }: Answer,
  options: ReadonlyMap<string, string>,
  sorted: boolean,
): string {
  if (columns.length === 0) return "";
  const rules = options.get("replace_regex");
  // Under `replace_regex`, the result files show empty values as NULL.
  const replaced = (value: string): string =>
    rules === undefined ? value : replaceByRegex(value, rules) || "NULL";
  const shown = rows.map((row) =>
    replaceColumns(row, options.get("replace_column") ?? "").map(replaced),
  );
  if (sorted) shown.sort(compareRows);
  return [columns, ...shown].map((row) => `${row.join("\t")}\n`).join("");
}

/** NULL sorts like the empty string. */
function compareRows(a: readonly string[], b: readonly string[]): number {
  const key = (value: string = ""): string => (value === "NULL" ? "" : value);
  const i = a.findIndex((value, column) => key(value) !== key(b[column]));
  return i < 0 ? 0 : key(a[i]) < key(b[i]) ? -1 : 1;
}

const quoted = (name: string): string => `\`${name.replaceAll("`", "``")}\``;
