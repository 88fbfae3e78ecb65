/**
 * What an operation does, by name: its `kind`, its `key`, `how`… All of it is drawn, but a schedule
 * that lays an operation down says it outright. So the operation stays what it is when its workload
 * draws otherwise, and it can be changed by itself: several can be given one key, for example.
 */
import { below, pickWeighted, type Random, type Choice } from "../random.ts";

/** Whether a choice is that of a key: the first is called `key`, the others `key 2`, `key 3`… */
export const isKey = (name: string): boolean => /^key( \d+)?$/.test(name);

/** What was drawn, or what the schedule says under the same name, if `find` knows that. */
function choose<T>(
  { choosing }: Random,
  name: string,
  drawn: T,
  nameOf: (one: T) => Choice,
  find: (said: Choice) => T | undefined,
): T {
  if (choosing === undefined) return drawn;
  const { said, made } = choosing;
  let numbered = name;
  for (let nth = 2; made[numbered] !== undefined; nth++) numbered = `${name} ${nth}`;
  const wanted = said[numbered];
  const chosen = (wanted === undefined ? undefined : find(wanted)) ?? drawn;
  made[numbered] = nameOf(chosen);
  return chosen;
}

/** A number, a text or a yes that was drawn; others are possible where `isPossible` says so. */
export const decide = <T extends Choice>(
  random: Random,
  name: string,
  drawn: T,
  isPossible: (said: T) => boolean = () => true,
): T =>
  choose(
    random,
    name,
    drawn,
    (one) => one,
    (said) => (typeof said === typeof drawn && isPossible(said as T) ? (said as T) : undefined),
  );

/** One of the alternatives, each as likely as its weight says. Their names differ. */
export const pickNamed = <T>(
  random: Random,
  name: string,
  alternatives: readonly (readonly [weight: number, value: T])[],
  nameOf: (one: T) => string = String,
): T =>
  choose(
    random,
    name,
    pickWeighted(random, alternatives),
    nameOf,
    (said) => alternatives.find(([, one]) => nameOf(one) === said)?.[1],
  );

/** The place of one of `count` keys. */
export const pickKey = (random: Random, count: number, nameOf: (place: number) => string): number =>
  choose(random, "key", below(random, count), nameOf, (said) => {
    for (let place = 0; place < count; place++) if (nameOf(place) === said) return place;
    return undefined;
  });
