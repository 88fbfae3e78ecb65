/** Reads the text of a schedule. It stops at the first wrong line, and says how to correct it. */
import { readUtf8 } from "../../../engine/protocol/utf8.ts";
import type {
  PlannedDelivery,
  PlannedFaultEvent,
  PlannedOperation,
  ScheduleFile,
  Setting,
} from "../../base/decisions/schedule.ts";
import type { Check } from "../../base/plain-data.ts";
import {
  HEADER,
  LineError,
  LineReader,
  quoted,
  refuse,
  refuseName,
  TEXT_VERSION,
} from "./syntax.ts";
import { checkedChoices, checkedFault, checkedSetting } from "./values.ts";

/** The line of each fault and operation, and of statements such as `scenario` and `set stores`. */
export type LineNumbers = ReadonlyMap<object | string, number>;

export type ReadText =
  | { readonly ok: true; readonly file: ScheduleFile; readonly lines: LineNumbers }
  | { readonly ok: false; readonly reason: string; readonly line?: number };

export type FieldRule = readonly [field: string, check: Check, problem: string];

/** The fields of a schedule that have their own statements. `option` sets any other. */
const WITH_STATEMENTS = ["drawn", "settings", "strikes", "operations", "fates", "safetyUs"];
const HEADER_LINE = `"${HEADER} ${TEXT_VERSION}"`;

export function readScheduleText(bytes: Uint8Array, fields: readonly FieldRule[]): ReadText {
  const lines = linesOf(bytes);
  const isSchedule = lines.some((line) => /^\s*(rutile\s+schedule|scenario\s)/.test(line ?? ""));
  if (!isSchedule) return { ok: false, reason: "not a schedule file" };
  const parser = new Parser(fields.filter(([name]) => !WITH_STATEMENTS.includes(name)));
  try {
    for (const line of lines) parser.read(line);
    return { ok: true, file: parser.finish(), lines: parser.lines };
  } catch (error) {
    if (!(error instanceof LineError)) throw error;
    return { ok: false, reason: error.message, line: parser.lineNumber };
  }
}

/** A line that is not valid UTF-8 is undefined. */
function linesOf(bytes: Uint8Array): readonly (string | undefined)[] {
  const [CR, LF] = [13, 10];
  const lines: (string | undefined)[] = [];
  for (let start = 0, at = 0; at <= bytes.length; at++) {
    if (at < bytes.length && bytes[at] !== CR && bytes[at] !== LF) continue;
    lines.push(readUtf8(bytes, start, at));
    if (bytes[at] === CR && bytes[at + 1] === LF) at++;
    start = at + 1;
  }
  return lines;
}

class Parser {
  lineNumber = 0;
  readonly lines: Map<object | string, number> = new Map();
  readonly #optionRules: readonly FieldRule[];
  readonly #head: { scenario: string; seed: string; check: string; failedUs?: number } = {
    scenario: "",
    seed: "",
    check: "",
  };
  readonly #failure: string[] = [];
  readonly #options: Record<string, unknown> = {};
  readonly #settings = new Map<string, Setting>();
  readonly #drawn: string[] = [];
  readonly #faults: PlannedFaultEvent[] = [];
  readonly #operations: PlannedOperation[] = [];
  readonly #lastOfClient = new Map<string, PlannedOperation>();
  readonly #deliveries: PlannedDelivery[] = [];

  readonly #singleStatements = new Map<string, (line: LineReader) => unknown>([
    ["scenario", (line) => (this.#head.scenario = line.text("the name of a scenario"))],
    ["seed", (line) => (this.#head.seed = line.text("a seed"))],
    ["check", (line) => (this.#head.check = line.text("the name of a check"))],
    ["failed-at", (line) => (this.#head.failedUs = line.time())],
    ["faults-end", (line) => (this.#options["safetyUs"] = line.time())],
  ]);
  readonly #statements = new Map<string, (line: LineReader) => unknown>([
    ...this.#singleStatements,
    ["failure", (line) => this.#failure.push(line.text("the text of the failure"))],
    ["option", (line) => this.#readOption(line)],
    ["set", (line) => this.#readSetting(line)],
    ["draw", (line) => this.#readDrawn(line)],
    ["message", (line) => this.#readDelivery(line)],
  ]);

  constructor(optionRules: readonly FieldRule[]) {
    this.#optionRules = optionRules;
  }

  read(text: string | undefined): void {
    this.lineNumber += 1;
    const line = new LineReader(text ?? refuse("this line is not UTF-8; save the file as UTF-8"));
    if (line.isAtEnd) return;
    if (!this.lines.has(HEADER)) this.#readHeader(line);
    else if (line.isAtNumber) {
      const atUs = line.time();
      if (line.accept("fault")) this.#readFault(line, atUs);
      else this.#readOperation(line, atUs);
    } else {
      const keyword = line.text("a statement or a time");
      const statement = this.#statements.get(keyword);
      if (statement === undefined) {
        if (keyword === "fault" || line.accept("operation"))
          refuse("the time is missing; start the line with one, such as 1.5s");
        refuseName("statement", keyword, [...this.#statements.keys()]);
      }
      if (this.#singleStatements.has(keyword)) this.#noteOnce(keyword);
      statement(line);
    }
    line.end();
  }

  finish(): ScheduleFile {
    this.lineNumber = this.lines.get(HEADER)!;
    for (const [keyword, example] of Object.entries({ scenario: "bank", seed: "1" })) {
      if (!this.lines.has(keyword))
        refuse(
          `the ${keyword} is missing; add a line such as "${keyword} ${example}" below this one`,
        );
    }
    const schedule = {
      drawn: this.#drawn,
      settings: Object.fromEntries(this.#settings),
      strikes: this.#faults,
      operations: this.#operations,
      fates: this.#deliveries,
      ...this.#options,
    };
    return { ...this.#head, text: this.#failure.join("\n"), schedule };
  }

  #noteOnce(statement: string): void {
    const first = this.lines.get(statement);
    if (first !== undefined) refuse(`${quoted(statement)} is already in line ${first}; remove one`);
    this.lines.set(statement, this.lineNumber);
  }

  #readHeader(line: LineReader): void {
    if (!HEADER.split(" ").every((word) => line.accept(word)))
      line.expected(`${HEADER_LINE} as the first line`);
    const version = line.count(`the version, as in ${HEADER_LINE}`);
    if (version !== TEXT_VERSION)
      refuse(
        `this release reads text of version ${TEXT_VERSION}, not ${version}; use the release that wrote the file`,
      );
    this.#noteOnce(HEADER);
  }

  #readOption(line: LineReader): void {
    const [name, value] = line.pair();
    const names = this.#optionRules.map(([field]) => field);
    const [, check, problem] =
      this.#optionRules[names.indexOf(name)] ?? refuseName("option", name, names);
    if (!check(value)) refuse(problem);
    this.#noteOnce(`option ${name}`);
    this.#options[name] = value;
  }

  #readSetting(line: LineReader): void {
    const [name, value] = line.pair();
    this.#noteOnce(`set ${name}`);
    this.#settings.set(name, checkedSetting(name, value));
  }

  #readDrawn(line: LineReader): void {
    const name = line.text("the name of a decision, such as net");
    this.lines.set(`draw ${name}`, this.lineNumber);
    this.#drawn.push(name);
  }

  #readFault(line: LineReader, atUs: number): void {
    const type = line.text("the type of a fault, such as crash");
    if (!line.accept("for")) line.expected('a duration such as "for 2s"');
    const lastsUs = line.time();
    const strike = checkedFault(type, line.pairs("named"));
    const name = line.isAtEnd ? `added/${this.#faults.length}` : line.text("a name");
    const fault = { name, atUs, lastsUs, strike };
    this.lines.set(fault, this.lineNumber);
    this.#faults.push(fault);
  }

  #readOperation(line: LineReader, atUs: number): void {
    const client = line.text('"fault" or the name of a client');
    if (!line.accept("operation"))
      refuse('after the time, write "fault TYPE for DURATION" or "CLIENT operation NUMBER"');
    const number = line.count("the number of the operation");
    const last = this.#lastOfClient.get(client);
    if (last !== undefined && number <= last.number)
      refuse(
        `${quoted(client)} has operation ${last.number} in line ${this.lines.get(last)}; give this one a higher number`,
      );
    const choices = checkedChoices(line.pairs("->"));
    const outcomes: string[] = [];
    while (!line.isAtEnd) outcomes.push(line.text('only outcomes after "->"'));
    const operation = { client, number, atUs, choices, outcomes };
    this.lines.set(operation, this.lineNumber);
    this.#lastOfClient.set(client, operation);
    this.#operations.push(operation);
  }

  #readDelivery(line: LineReader): void {
    const example = '"net/store 1>store 2/vote_request"';
    const lane = line.text(`a sender, receiver and type, as in ${example}`);
    if (!/^net\/.+>.+\/./s.test(lane))
      refuse(`name the sender, receiver and type as in ${example}`);
    const number = line.count("the number of the message");
    const delays: number[] = [];
    if (line.accept("takes")) {
      do delays.push(line.time());
      while (line.isAtNumber);
    } else if (!line.accept("lost")) line.expected('"lost", or a delay such as "takes 20ms"');
    const delivery = { lane, number, held: line.accept("held"), delays };
    this.lines.set(delivery, this.lineNumber);
    this.#deliveries.push(delivery);
  }
}
