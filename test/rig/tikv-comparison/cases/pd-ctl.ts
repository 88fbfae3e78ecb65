/** Fixed commands of `pd-ctl`, on a new cluster. */
import { type Case, fixedCase, type Step, UNKNOWN_ID } from "../steps.ts";

const COMMANDS = `
  cluster; cluster status; health; member; member leader show; member leader transfer none
  service-gc-safepoint; min-resolved-ts
  store; store STORE; store ${UNKNOWN_ID}; store --state Tombstone; store check up
  store label STORE zone=east; label; label store zone east; store label STORE zone --delete
  store weight STORE 2 3; store limit all 30; store limit STORE 20 add-peer; store limit
  store remove-tombstone; store cancel-delete STORE
  config show replication; config show cluster-version; config show; config show all
  config set leader-schedule-limit 8; config set low-space-ratio 7; config set none 1
  config set location-labels zone; label isolation
  config placement-rules show; config placement-rules show --group=pd --id=default
  config placement-rules rule-group set g 5 false; config placement-rules rule-group show
  config placement-rules rule-bundle get pd; config placement-rules rule-group delete g
  region; region REGION; region ${UNKNOWN_ID}; region key ff00; region keys --format=raw a z
  region store STORE; region sibling REGION; region topsize; region topwrite byte
  region check miss-peer; region check hist-size; region range-holes
  hot read; hot write; hot store
  scheduler show; scheduler pause balance-leader-scheduler 600; scheduler show --status paused
  scheduler resume balance-leader-scheduler; scheduler remove balance-region-scheduler
  scheduler show --status disabled; scheduler add balance-region-scheduler
  scheduler add evict-leader-scheduler STORE; scheduler config evict-leader-scheduler
  scheduler remove evict-leader-scheduler-STORE; scheduler remove none
  operator show; operator add add-peer REGION ${UNKNOWN_ID}; operator remove REGION
  operator add split-region REGION --policy=usekey --keys=6100000000000000f8`;

export const pdCtlCommands = (): Case =>
  fixedCase(
    "pd-ctl",
    COMMANDS.trim()
      .split(/\s*[;\n]\s*/)
      .map((line): Step => ({ kind: "pd-ctl", line })),
  );
