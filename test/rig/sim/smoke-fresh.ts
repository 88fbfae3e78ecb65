/**
 * `traces|recordings NAME...` runs these smoke seeds in a process of their own. It prints a line
 * for each: its name and trace, or its recording as JSON.
 */
import { nameOf } from "../node-versions/place.ts";
import { runSmoke, SMOKES } from "./smoke.ts";

const [wanted, ...names] = process.argv.slice(2);
for (const name of names) {
  const smoke = SMOKES.find((one) => nameOf(one) === name);
  if (smoke === undefined) throw new Error(`${name} is no smoke seed`);
  const { trace, recording } = await runSmoke(smoke, wanted === "recordings");
  console.log(wanted === "recordings" ? JSON.stringify(recording) : `${name} ${trace}`);
}
