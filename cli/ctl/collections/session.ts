/** The session of a command with `--collection`. */
import { namingMigrate } from "../../collections/load.ts";
import { type Session, type SessionFlags, withSession } from "../live/session.ts";

export interface Through extends SessionFlags {
  readonly collection: string;
  readonly index?: string;
}

export const inSession = <T>(flags: Through, body: (session: Session) => Promise<T>): Promise<T> =>
  withSession(flags, body).catch(namingMigrate(flags.collection));
