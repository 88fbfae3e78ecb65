/** A model of stores for the tests of scheduling. */
import { Model } from "./model.ts";

/** Stores in zones 0, 1, 2, 0, ... All regions are on the first three, and led by the first. */
export function modelOf(stores: number, regions: number, size = 1): Model {
  const model = new Model({ storeDownMs: 25_000 });
  for (let i = 0; i < stores; i++) model.addStore({ zone: String(i % 3) });
  model.createRegions(
    regions,
    () => size,
    () => [1, 2, 3],
  );
  return model;
}
