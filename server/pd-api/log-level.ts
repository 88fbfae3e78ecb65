/**
 * `log.level` in `POST /config`. It is the level of the member that gets the request, until that
 * restarts. TiDB's `SET CONFIG pd` sends the request to every member.
 */
import { levelOf } from "../config/kinds.ts";
import { json } from "../../runtime/http/server.ts";
import type { Answer } from "../../runtime/http/server.ts";
import { LEVELS } from "../../runtime/log.ts";
import type { Logger } from "../../runtime/log.ts";
import { expected, fieldsOf } from "./input.ts";

/** `configure` takes the other items. The level changes only if they are accepted. */
export const withLogLevel =
  (configure: Answer, logger: Logger): Answer =>
  async (name, query, request) => {
    const { "log.level": given, ...others } = fieldsOf(request);
    if (given === undefined) return configure(name, query, request);
    const level = levelOf(given) ?? expected("log.level", `one of ${LEVELS.join(", ")}`, given);
    const page =
      Object.keys(others).length === 0
        ? json("The config is updated.")
        : await configure(name, query, { ...request, body: JSON.stringify(others) });
    if (page.status === 200) logger.setLevel?.(level);
    return page;
  };
