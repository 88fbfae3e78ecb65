import type { World } from "../kernel/world.ts";

/** Records a fault event if a timeline is being recorded. */
export function noteFault(world: World, type: string, text: string, lastsUs: number): void {
  const { timeline, timeUs } = world;
  timeline?.faults.push({ type, timeUs, endUs: timeUs + lastsUs, text });
}
