/**
 * A write removes an object with unknown fields. If it also has a new object, that may be the same
 * one, moved and edited, as after a trip through a browser.
 *
 * An object without unknown fields has no token, so only its content shows that it is not new: it
 * is unchanged, or it has the place of a stored object, and looks like an edit of that one or has
 * nothing in common with the removed ones.
 */
import { isPlain, type Path } from "./fields.ts";
import { contentId, type Fields, itemsOf } from "./stored-objects.ts";

export interface Placed {
  readonly path: Path;
  /** The fields that the schema knows. */
  readonly fields: Fields;
}

/** An object without its inner objects, which are judged on their own. */
interface Outline {
  /** The same for all items of a list. */
  readonly place: string;
  /** Each simple field with its value. */
  readonly facts: readonly string[];
  /** The facts, the name of each field, and the list of these names. */
  readonly traits: ReadonlySet<string>;
}

/** Whether one of `written` continues none of `stored`, or may as well be one of `gone`. */
export function hasNewObject(
  written: readonly Placed[],
  stored: readonly Placed[],
  gone: readonly Placed[],
): boolean {
  const lost = gone.map(outlineOf);
  const lostIds = new Set(lost.map(({ facts }) => facts.join()));
  const lostTraits = new Set(lost.flatMap(({ traits }) => [...traits]));
  // An unchanged object may have moved, unless it looks like one that is gone.
  const idOf = ({ place, facts }: Outline): string =>
    lostIds.has(facts.join()) ? `${place} ${facts.join()}` : facts.join();
  const unused = Map.groupBy(stored.map(outlineOf).toReversed(), idOf);
  const changed = written.map(outlineOf).filter((one) => !unused.get(idOf(one))?.pop());
  const candidates = Map.groupBy([...unused.values()].flat(), ({ place }) => place);
  function isEditedTo({ facts, traits }: Outline): (old: Outline) => boolean {
    const own = traits.difference(lostTraits);
    if (own.size === traits.size) return () => true;
    const shared = facts.filter((fact) => lostTraits.has(fact));
    return (old) => shared.every((fact) => old.traits.has(fact)) && !own.isDisjointFrom(old.traits);
  }
  return changed.some((next) => {
    const olds = candidates.get(next.place) ?? [];
    const at = olds.findLastIndex(isEditedTo(next));
    if (at >= 0) olds.splice(at, 1);
    return at < 0;
  });
}

function outlineOf({ path, fields }: Placed): Outline {
  const entries = Object.entries(fields).filter(([, field]) => field !== undefined);
  const names = entries.map(([name]) => JSON.stringify(name));
  const facts = entries.filter(([, field]) => !hasObjects(field)).map(contentId);
  return {
    place: JSON.stringify(path.filter((step) => typeof step === "string")),
    facts,
    traits: new Set([...facts, ...names, `{${names.join()}}`]),
  };
}

const hasObjects = (field: unknown): boolean => isPlain(field) || itemsOf(field) !== undefined;
