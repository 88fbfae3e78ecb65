/** Finds in a stack the line of the user's that has called. */
import { fileURLToPath } from "node:url";

export interface Caller {
  /** The function of Node's that was called, as in `readFile()`, where it is on the stack. */
  readonly called: string;
  /** The innermost line of the user's; of a library, where no other is on the stack. */
  readonly line: string | undefined;
  /** The package that has called for the user. */
  readonly library: string | undefined;
  /** Whether this package has: its client for real clusters, which alone asks anything. */
  readonly isOurs: boolean;
}

interface Frame {
  readonly name: string;
  readonly file: string;
  readonly place: string;
}

const FRAME = /^ *at (?:async )?(?:(.*?) \()?((?:file:\/\/|node:|\/|[A-Za-z]:\\).*?)(:\d+:\d+)\)?$/;

const LIBRARY = /.*[\\/]node_modules[\\/]((?:@[^\\/]+[\\/])?[^\\/]+)/;

/** Where this package lies, whoever has installed it. */
const PACKAGE = fileURLToPath(new URL("../../../", import.meta.url));

/** The path of a file in this package; some test runners tell that of its source. */
const ownPath = (file: string): string =>
  file.startsWith(PACKAGE) ? file.slice(PACKAGE.length).replace(/^dist[\\/]/, "") : "";

const isOurs = (file: string): boolean =>
  /^(?:engine|runtime|sim|simhost|scenarios)\b/.test(ownPath(file));

/** These stand between Node and whoever calls it. */
const isTrap = (file: string): boolean => /^simhost[\\/]simulation\b/.test(ownPath(file));

/** Who has called the function that asks. */
export function findCaller(): Caller {
  const { stackTraceLimit } = Error;
  Error.stackTraceLimit = Number.POSITIVE_INFINITY;
  const { stack = "" } = new Error("who asks?");
  Error.stackTraceLimit = stackTraceLimit;
  return callerIn(stack.split("\n").flatMap(frameOf));
}

function frameOf(line: string): Frame[] {
  const [, name = "", url, place = ""] = FRAME.exec(line) ?? [];
  if (url === undefined) return [];
  const file = url.startsWith("file://") ? fileURLToPath(url) : url;
  return isTrap(file) ? [] : [{ name, file, place }];
}

function callerIn(frames: readonly Frame[]): Caller {
  const first = frames.findIndex(({ file }) => !file.startsWith("node:"));
  const caller = frames[first];
  const user = frames.find(({ file }) => isUsers(file)) ?? caller;
  const inner = first === -1 ? frames : frames.slice(0, first);
  const loads = inner.some(({ file }) => file.startsWith("node:internal/modules/"));
  const called = inner.at(-1)?.name.replace(/ \[as .*/, "");
  return {
    called: loads ? "import()" : `${called || "a call"}()`,
    line: user === undefined ? undefined : `${user.file}${user.place}`,
    library: LIBRARY.exec(caller?.file ?? "")?.[1],
    isOurs: isOurs(caller?.file ?? ""),
  };
}

const isUsers = (file: string): boolean =>
  !file.startsWith("node:") && !LIBRARY.test(file) && !isOurs(file);
