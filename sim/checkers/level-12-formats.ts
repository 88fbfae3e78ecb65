/**
 * Describes what release 0.14.0 writes and sends. Its features are fields of clients' calls, so it
 * adds only the level's own number to the formats of level 11. Never extend this description.
 */
import { formatsWithLevels } from "./level-11-formats.ts";
import type { LevelFormats } from "./shapes.ts";

export const LEVEL_12_FORMATS: LevelFormats = formatsWithLevels(12);
