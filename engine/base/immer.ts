/**
 * immer, for rare edits of small nested values. It freezes its result, and drafting costs more than
 * copying, so a value must not contain a tree or a collection that can pass about 100 elements.
 */
import { enableMapSet } from "immer";

enableMapSet();

export { type Draft, produce } from "immer";
