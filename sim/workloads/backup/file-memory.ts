/**
 * Gives the stores memory for only one or two files of a command. Like the other services for files
 * (`store-files.ts`), the admission runs in the command's transport. Files wait for each other,
 * and are refused while the storage hangs.
 */
import { FileAdmission, fileOf, type HeldFile } from "../../../backup/core/br/file-admission.ts";
import { Slots } from "../../../backup/core/br/limiters.ts";
import type { Ports } from "../../../client/core/ports.ts";
import { Ending } from "../../../client/core/calls/signals.ts";
import { regionErrorReply } from "../../../engine/region/errors.ts";
import { seededDraws, settle } from "../../base/decisions/decisions.ts";
import { pick } from "../../base/random.ts";
import { FileMemoryChecker } from "../../checkers/file-memory.ts";
import type { World } from "../../kernel/world.ts";

type Tikv = Ports["transport"]["tikv"];

const SETTING = "fileMemoryBytes";
/** No limit, less than one small file needs, and enough for two. */
const LIMITS = [0, 0, 0, 1 << 20, 4 << 20];

export function withFileMemory(world: World, tikv: Tikv, { clock }: Ports): Tikv {
  const drawn = pick(seededDraws(world.decisions, `knob/${SETTING}`), LIMITS);
  const limit = settle<number>(world.decisions, SETTING, drawn, 0);
  if (limit === 0) return tikv;
  const stores = new Map<string, readonly [FileAdmission, FileMemoryChecker]>();
  const inTurn = async (
    file: HeldFile,
    ...[address, call, options]: Parameters<Tikv>
  ): ReturnType<Tikv> => {
    const [admission, checker] = stores.get(address) ?? [
      new FileAdmission(new Slots(limit), clock),
      new FileMemoryChecker(world, address, limit),
    ];
    stores.set(address, [admission, checker]);
    const request = checker.arrived(file);
    const admitted = await admission.admit(file, options.signal ?? new Ending());
    if (typeof admitted !== "function") {
      checker.refused(request);
      return { ok: true, reply: regionErrorReply(call.method, admitted) };
    }
    checker.admitted(request);
    try {
      return await tikv(address, call, options);
    } finally {
      checker.released(request);
      admitted();
    }
  };
  return (address, call, options) => {
    const file = fileOf(call);
    return file === undefined ? tikv(address, call, options) : inTurn(file, address, call, options);
  };
}
