import * as fc from "fast-check";
import * as assert from "uvu/assert";
import { cgroupMemoryBytes } from "../../../runtime/cgroup.ts";
import { suite } from "../../harness.ts";

const test = suite("the memory limit of a control group");

function limitWith(group: string, mount: string, files: Record<string, unknown>) {
  const all = { "/proc/self/cgroup": group, "/proc/self/mountinfo": mount, ...files };
  const texts = new Map(Object.entries(all).map(([path, text]) => [path, `${text}\n`]));
  return cgroupMemoryBytes((path) => texts.get(path));
}

test("version 2 has the least limit of the group and its ancestors", async () => {
  const limit = fc.option(fc.integer({ min: 1 }), { freq: 2 });
  const levels = fc.array(fc.tuple(limit, limit), { minLength: 1, maxLength: 5 });
  const isLeast = fc.property(levels, (limits) => {
    const files: Record<string, unknown> = { "/c g/other/memory.max": 1 };
    for (const [depth, [max, high]] of limits.entries()) {
      files[`/c g${"/a".repeat(depth)}/memory.max`] = max ?? "max";
      files[`/c g${"/a".repeat(depth)}/memory.high`] = high ?? "max";
    }
    const group = `0::${"/a".repeat(limits.length - 1) || "/"}`;
    const numbers = limits.flat().filter((one) => one !== null);
    assert.is(
      limitWith(group, "1 0 0:1 / /c\\040g rw shared:4 - cgroup2 cgroup2 rw", files),
      numbers.toSorted((a, b) => a - b)[0],
    );
  });
  await fc.assert(isLeast);
});

test("version 1 ignores the soft limit, and counts ancestors outside the mount", () => {
  const group = "5:cpu:/x\n4:memory:/docker/1\n0::/";
  const mount = "1 0 0:1 /docker/1 /m rw - cgroup cgroup rw,memory";
  const files = { "/m/memory.limit_in_bytes": 4096, "/m/memory.soft_limit_in_bytes": 128 };
  assert.is(limitWith(group, mount, files), 4096);
  const stat = "cache 7\nhierarchical_memory_limit 2048\nhierarchical_memsw_limit 9";
  assert.is(limitWith(group, mount, { ...files, "/m/memory.stat": stat }), 2048);
  assert.is(limitWith("4:memory:/docker/2", mount, files), undefined);
});

test.run();
