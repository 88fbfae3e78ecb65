import * as fc from "fast-check";
import * as assert from "uvu/assert";
import { cgroupCpuQuota, cgroupMemoryBytes } from "../../../runtime/cgroup.ts";
import { suite } from "../../harness.ts";

const test = suite("the limits of a control group");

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

test("a quota of processors is a fraction, and counts the work of all who share it", () => {
  const quotaWith = (files: Record<string, string>) => {
    const quota = cgroupCpuQuota((path) => files[path]);
    return quota && [quota.cores, quota.usedMs()];
  };
  const v2 = {
    "/proc/self/cgroup": "0::/pod/store\n",
    "/proc/self/mountinfo": "1 0 0:1 / /c rw - cgroup2 cgroup2 rw\n",
    "/c/pod/store/cpu.max": "max 100000\n",
    "/c/pod/store/cpu.stat": "usage_usec 1000\n",
  };
  assert.is(quotaWith(v2), undefined);
  const pod = { "/c/pod/cpu.max": "50000 100000\n", "/c/pod/cpu.stat": "usage_usec 7000\n" };
  assert.equal(quotaWith({ ...v2, ...pod }), [0.5, 7]);
  const v1 = {
    "/proc/self/cgroup": "3:cpuset:/\n2:cpu,cpuacct:/docker/1\n",
    "/proc/self/mountinfo": "1 0 0:1 /docker/1 /c rw - cgroup cgroup rw,cpu,cpuacct\n",
    "/c/cpu.cfs_quota_us": "250000\n",
    "/c/cpu.cfs_period_us": "100000\n",
    "/c/cpuacct.usage": "9000000\n",
  };
  assert.equal(quotaWith(v1), [2.5, 9]);
  assert.is(quotaWith({ ...v1, "/c/cpu.cfs_quota_us": "-1\n" }), undefined);
});

test.run();
