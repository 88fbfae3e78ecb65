/** Checks raw writes and translates them to commands. */
import type { Ticket } from "../../base/ids.ts";
import { commandsOf, type RawWrite, writeReply } from "../../raw/request.ts";
import { epochOf } from "../../region/descriptor.ts";
import { regionId } from "../../region/replica.ts";
import { reply } from "../../region/turn.ts";
import { admit, deadlineOf } from "../admission/checks.ts";
import { submitWrite } from "./intake.ts";
import { isRawInside } from "../admission/keys.ts";
import { wireKey } from "../../raw/keys.ts";
import type { SchedulerTurn } from "./turn.ts";
import { rawSeconds } from "../timestamps/raw-clock.ts";

export function onRawWrite(turn: SchedulerTurn, ticket: Ticket, call: RawWrite): void {
  const replica = admit(turn, ticket, call, call.request.context, true);
  if (replica === undefined || !isRawInside(turn, replica, ticket, call)) return;
  const translated = commandsOf(call, turn.regionConfig.raw, rawSeconds(turn));
  if (!translated.ok) {
    reply(turn, ticket, translated.reply);
    return;
  }
  const { maxKeyBytes } = turn.regionConfig;
  for (const command of translated.commands) {
    if (command.type !== "delete_range" && command.key.length > maxKeyBytes) {
      const { length } = wireKey(turn.regionConfig.raw, command.key);
      if (length <= maxKeyBytes) continue;
      const text = `max key size exceeded, size: ${length}, limit: ${maxKeyBytes}`;
      reply(turn, ticket, writeReply(call.method, text));
      return;
    }
  }
  const caller = { ticket, method: call.method, commands: translated.commands.length };
  const { version } = epochOf(replica.region);
  const proposal = {
    caller,
    version,
    commands: translated.commands,
    fence: call.request.context?.fence,
  };
  submitWrite(
    turn,
    { type: "raw", region: regionId(replica), proposal },
    deadlineOf(turn, call.request.context),
  );
}
