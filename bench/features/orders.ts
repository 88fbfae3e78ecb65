/** The rows of `features`. They follow from the seed, so every system gets the same ones. */
import { z } from "zod";
import { below, pick, type Random, randomOf } from "../../sim/base/random.ts";

export type Id = number | string;

export interface Order {
  readonly id: Id;
  readonly reference: string;
  readonly customer: number;
  readonly placed: number;
  readonly status: string;
  readonly cents: number;
  readonly note: string;
}

export interface Shape {
  /** Integers ascend, and strings are random. */
  readonly key: "integer" | "string";
  readonly noteLength: number;
  /** The part of `--rows` that is loaded. */
  readonly share: number;
}

export type ShapeName = "small" | "large";

export const SHAPES: Readonly<Record<ShapeName, Shape>> = {
  small: { key: "integer", noteLength: 100, share: 1 },
  large: { key: "string", noteLength: 8000, share: 0.1 },
};

/** From `start` to before `end`. */
export interface IdRange {
  readonly start: Id;
  readonly end: Id;
}

export const COLUMNS: readonly (keyof Order)[] = [
  "id",
  "reference",
  "customer",
  "placed",
  "status",
  "cents",
  "note",
];

const STATUSES = ["new", "paid", "paid", "packed", "shipped", "shipped", "shipped"];
const SYLLABLES = "ka lo mi ren tu sha vel o pri an dos ne wit ur ba".split(" ");
const ORDERS_PER_CUSTOMER = 40;
const NOTES = 500;

export const schemaOf = ({ key }: Shape): z.ZodType<Order> =>
  z.object({
    id: key === "integer" ? z.int() : z.string(),
    reference: z.string(),
    customer: z.int(),
    placed: z.int(),
    status: z.string(),
    cents: z.int(),
    note: z.string(),
  });

/** What a lone update does. It changes an index entry, and commutes with other updates. */
export const amended = (order: Order): Order => ({
  ...order,
  placed: order.placed + 1,
  cents: order.cents + 1,
});

export const isIn = ({ start, end }: IdRange, { id }: Order): boolean => id >= start && id < end;

/** Only the note, which comes last, needs quotes. */
export const csvLine = (order: Order): string =>
  COLUMNS.map((name) => (name === "note" ? `"${order.note}"` : order[name])).join(",");

export function parseCsvLine(line: string, { key }: Shape): Order {
  const [id, reference, customer, placed, status, cents] = line.split(",", 6);
  return {
    id: key === "integer" ? Number(id) : id!,
    reference: reference!,
    customer: Number(customer),
    placed: Number(placed),
    status: status!,
    cents: Number(cents),
    note: line.slice(line.indexOf('"') + 1, -1),
  };
}

/** Makes orders, and holds what the database must contain. */
export class Orders {
  /** The steps change it as they change the database. */
  stored: Order[];
  readonly #shape: Shape;
  readonly #random: Random;
  readonly #customers: number;
  readonly #notes: readonly string[];
  #made = 0;

  constructor(seed: number, shape: Shape, count: number) {
    this.#shape = shape;
    this.#random = randomOf(`orders ${seed}`);
    this.#customers = Math.ceil(count / ORDERS_PER_CUSTOMER);
    this.#notes = Array.from({ length: NOTES }, (_, i) => this.#note(i % 10 === 0 ? "Köln" : "To"));
    this.stored = Array.from({ length: count }, () => this.make());
  }

  make(): Order {
    const random = this.#random;
    const number = this.#made++;
    const hex = (): string => (random.int32() >>> 0).toString(16).padStart(8, "0");
    return {
      id:
        this.#shape.key === "integer"
          ? 3 * number + below(random, 3)
          : [hex(), hex(), hex(), hex()].join("-"),
      reference: [hex(), number.toString(36)].join("/"),
      // A few customers have many orders.
      customer: Math.floor(this.#customers * random() ** 2),
      placed: 1_750_000_000_000 + 60_000 * number,
      status: pick(random, STATUSES),
      cents: below(random, 100_000),
      note: pick(random, this.#notes),
    };
  }

  anyIndex(): number {
    return below(this.#random, this.stored.length);
  }

  any(): Order {
    return this.stored[this.anyIndex()]!;
  }

  byId(): Order[] {
    return this.stored.toSorted((a, b) => (a.id < b.id ? -1 : 1));
  }

  /** The ids between two fractions of the stored orders. */
  range(from: number, to: number): IdRange {
    const sorted = this.byId();
    const idAt = (fraction: number): Id => sorted[Math.floor(fraction * (sorted.length - 1))]!.id;
    return { start: idAt(from), end: idAt(to) };
  }

  #note(first: string): string {
    const random = this.#random;
    const length = this.#shape.noteLength * (0.5 + random());
    const word = (): string => pick(random, SYLLABLES) + pick(random, SYLLABLES);
    return [`${first},`, ...Array.from({ length: length / 6 }, word)].join(" ");
  }
}
