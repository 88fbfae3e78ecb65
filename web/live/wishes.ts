/** Which wish of the page the worker grants next. */
import type { Wish } from "./messages.ts";

/** What is done to a course is done where it has come to, not on the way there. */
const mustWait = ({ type }: Wish): boolean => type === "act" || type === "step";

/**
 * Takes the next wish out of the queue; undefined where there is none that can be granted now.
 * While a course is played again the others overtake those that wait for its end, and whoever
 * begins another course gives these up.
 */
export function takeWish(wishes: Wish[], isReplaying: boolean): Wish | undefined {
  const at = wishes.findIndex((wish) => !isReplaying || !mustWait(wish));
  const wish = wishes[at];
  if (wish?.type === "begin") wishes.splice(0, at + 1);
  else if (wish !== undefined) wishes.splice(at, 1);
  return wish;
}
