/** The application's rows. A row follows from its number, so every system gets the same ones. */
import { z } from "zod";

export interface Row {
  readonly id: string;
  readonly owner: number;
  readonly number: number;
  readonly state: "open" | "done";
  readonly added: Date;
  readonly text: string;
}

export const ROW_SCHEMA: z.ZodType<Row, Omit<Row, "added"> & { added?: Date | undefined }> =
  z.object({
    id: z.string(),
    owner: z.int(),
    number: z.int(),
    state: z.enum(["open", "done"]),
    added: z.date().default(() => new Date()),
    text: z.string(),
  });

const ROWS_PER_OWNER = 100;
/** The JSON of a row without its text. */
const OTHER_FIELDS_BYTES = 130;
const TEXTS = 5000;
const WORDS = 2000;
const FIRST_DATE_MS = Date.UTC(2026, 0, 1);

/** A bijection of 32-bit numbers. */
function mix(input: number): number {
  const first = Math.imul(input ^ (input >>> 16), 0x7feb352d);
  const second = Math.imul(first ^ (first >>> 15), 0x846ca68b);
  return (second ^ (second >>> 16)) >>> 0;
}

const idBytes = Buffer.alloc(16);

/** Looks like a random UUID. */
function idOf(number: number): string {
  for (let i = 0; i < 4; i++) idBytes.writeUInt32BE(mix(4 * number + i + 1), 4 * i);
  const hex = idBytes.toString("hex");
  const cuts = [0, 8, 12, 16, 20];
  return cuts.map((cut, i) => hex.slice(cut, cuts[i + 1])).join("-");
}

export class Rows {
  readonly #owners: number;
  readonly #ids: readonly string[];
  readonly #texts: readonly string[];

  /** `count` rows will be loaded. Their ids are made here, so that no measurement pays for them. */
  constructor(count: number, bytes: number) {
    this.#owners = Math.ceil(count / ROWS_PER_OWNER);
    this.#ids = Array.from({ length: count }, (_, number) => idOf(number));
    let draws = 0;
    const words = Array.from({ length: WORDS }, (_, i) =>
      mix(i)
        .toString(36)
        .slice(i % 4),
    );
    const length = bytes - OTHER_FIELDS_BYTES;
    this.#texts = Array.from({ length: TEXTS }, () => {
      const chosen = Array.from({ length: length / 3 }, () => words[mix(++draws) % WORDS]);
      return Buffer.from(chosen.join(" ")).toString("latin1", 0, length);
    });
  }

  at(number: number): Row {
    return {
      id: this.#ids[number] ?? idOf(number),
      owner: mix(number) % this.#owners,
      number,
      state: "open",
      added: new Date(FIRST_DATE_MS + 1000 * number),
      text: this.#texts[number % TEXTS]!,
    };
  }

  anyId(): string {
    return this.#ids[Math.floor(Math.random() * this.#ids.length)]!;
  }

  anyOwner(): number {
    return Math.floor(Math.random() * this.#owners);
  }
}
