/**
 * Describes what release 0.15.0 writes and sends. Its feature is a refusal of old clients, so it
 * adds only the level's own number to the formats of level 11. Never extend this description.
 */
import { formatsWithLevels } from "./level-11-formats.ts";
import type { LevelFormats } from "./shapes.ts";

export const LEVEL_13_FORMATS: LevelFormats = formatsWithLevels(13);
