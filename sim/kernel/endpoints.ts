/** Translates between the client library's endpoints and answers and the simulator's. */
import type { Answer } from "../../client/core/ports.ts";
import { UNAVAILABLE } from "../../engine/protocol/status.ts";
import type { Machine, Outcome, World } from "./world.ts";

/** The client endpoints of PD's members. */
export const endpointsOf = (world: World): readonly string[] =>
  world.members.flatMap(({ config, id }) =>
    config.members
      .filter((one) => one.id === id)
      .flatMap(({ clientUrls }) => clientUrls.map((url) => url.replace("http://", ""))),
  );

/** The PD member that listens at `endpoint`. */
export const memberAt = (world: World, endpoint: string): Machine | undefined =>
  world.members.find(({ config, id }) =>
    config.members.some((one) => one.id === id && one.clientUrls.includes(`http://${endpoint}`)),
  );

const NO_ANSWER = { ok: false, reason: "lost", code: UNAVAILABLE, message: "no answer" } as const;

export function answerOf<Reply>(outcome: Outcome): Answer<Reply> {
  switch (outcome.type) {
    case "reply":
      return { ok: true, reply: outcome.reply as Reply };
    case "refused":
      return { ok: false, reason: "refused", code: outcome.code, message: outcome.message };
    default:
      return outcome.isUnsent ? { ...NO_ANSWER, isUnsent: true } : NO_ANSWER;
  }
}
