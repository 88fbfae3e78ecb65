/**
 * Mutants that cannot give a wrong answer, lose data or stall, with the reason. No sample has them.
 * The key is the name that `npm run mutate -- --list` prints.
 */
export const HARMLESS: Readonly<Record<string, string>> = {
  "engine/raft/log.ts termAt: index === log.last":
    "a shortcut: the last entry has `lastTerm`, and an empty log has it as `baseTerm`",
};
