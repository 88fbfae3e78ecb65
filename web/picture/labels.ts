/** Places labels so that none covers another. */

export interface Label {
  /** The left edge that it asks for. */
  readonly left: number;
  readonly width: number;
}

/** Cuts a text to `room` pixels. The ellipsis keeps "value 35" from reading as "value 3". */
export function shortened(context: CanvasRenderingContext2D, text: string, room: number): string {
  const { width } = context.measureText(text);
  if (width <= room) return text;
  return `${text.slice(0, Math.max(0, Math.floor((text.length * room) / width) - 2)).trimEnd()}…`;
}

/** The rows of one lane, which are filled in the order of the calls. */
export class LabelRows {
  readonly #rows: Label[][];

  constructor(count: number) {
    this.#rows = Array.from({ length: count }, () => []);
  }

  /** Takes the first row that has room. */
  place(label: Label): number | undefined {
    const isApart = ({ left, width }: Label): boolean =>
      left + width <= label.left || label.left + label.width <= left;
    const row = this.#rows.findIndex((labels) => labels.every(isApart));
    this.#rows[row]?.push(label);
    return row < 0 ? undefined : row;
  }
}
