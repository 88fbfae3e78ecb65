import * as assert from "uvu/assert";
import { ClientError } from "../../../client/index.ts";
import { observer } from "../../../client/node/tracing.ts";
import { suite } from "../../harness.ts";

const test = suite("client: error stacks");

async function failBelow(frames: number): Promise<void> {
  if (frames > 0) await failBelow(frames - 1);
  else await observer.trace("get", "k", () => Promise.reject(new ClientError("misuse", "no")));
}

async function applicationCode(frames: number): Promise<string> {
  try {
    await failBelow(frames);
    return "";
  } catch (error) {
    return String((error as Error).stack);
  }
}

async function withLimit(limit: PropertyDescriptor, frames: number): Promise<string> {
  const value = Error.stackTraceLimit;
  Object.defineProperty(Error, "stackTraceLimit", limit);
  try {
    const stack = await applicationCode(frames);
    assert.is(Error.stackTraceLimit, limit.value);
    return stack;
  } finally {
    Object.defineProperty(Error, "stackTraceLimit", { value, writable: true });
  }
}

test("the frames of the library do not push the caller out of the stack", async () => {
  assert.match(await withLimit({ value: 10 }, 16), "applicationCode");
});

test("a program that has switched stacks off gets none", async () => {
  assert.is(await withLimit({ value: 0 }, 0), "ClientError: no");
});

test("a frozen limit does not replace the error", async () => {
  const stack = await withLimit({ value: 10, writable: false }, 0);
  assert.match(stack, /^ClientError: no\n.*applicationCode/s);
});

test.run();
