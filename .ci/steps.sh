# The functions of .ci/run and .ci/release, which the test `project/ci` checks. $work is a directory
# for their files.

allowed_skips=$(dirname "$(realpath "${BASH_SOURCE[0]}")")/allowed-skips
installers=()
# The second of the run at which all steps time out, if a script sets one.
deadline=
# The variables with the paths of the programs that these scripts do not install.
mapfile -t optional < <(cut -d ' ' -f 1 "$allowed_skips")

# Makes the given paths of these programs absolute, from the directory $1. Fails if a path is not a
# program, or if the tests would not use it on this checkout.
accept_paths() {
  local variable path status=0
  for variable in "${optional[@]}"; do
    path=${!variable:-}
    [[ -n $path ]] || { unset "$variable" && continue; }
    [[ $path == /* ]] || path=$1/$path
    [[ -f $path && -x $path ]] || { echo "# $variable: $path is not an executable file" && status=1; }
    export "$variable=$path"
  done
  for variable in BR TICDC SYSBENCH GO_TPC; do
    if [[ -v $variable && ! -v TIDB_SERVER ]]; then
      echo "# the tests of $variable also need TIDB_SERVER" && status=1
    fi
  done
  if [[ -v TIKV_SERVER && ! -v PD_SERVER || -v PD_SERVER && ! -v TIKV_SERVER ]]; then
    echo "# the comparison with TiKV needs both TIKV_SERVER and PD_SERVER" && status=1
  fi
  for variable in TIDB_PORT UNISTORE_PORT; do
    [[ ! -v $variable ]] || { echo "# unset $variable: this run starts its own servers" && status=1; }
  done
  return $status
}

# Names those of these programs that have no path.
name_omitted() {
  local variable omitted=()
  for variable in "${optional[@]}"; do [[ -n ${!variable:-} ]] || omitted+=("$variable"); done
  [[ ${#omitted[@]} -eq 0 ]] || echo "# not tested, because no path is given: ${omitted[*]}"
}

# Starts an installation in the background.
start_install() {
  "$@" &
  installers+=("$! $*")
}

# Waits for all installations, and fails if one has failed.
await_installs() {
  local installer status=0
  for installer in "${installers[@]}"; do
    wait "${installer%% *}" || { echo "# installation failed: ${installer#* }" && status=1; }
  done
  installers=()
  return $status
}

# Fails if one of these programs is missing.
require() {
  local program status=0
  for program in "$@"; do
    command -v "$program" >/dev/null || { echo "# $program is not installed" && status=1; }
  done
  return $status
}

# Runs a program or a function. If it outlasts the timeout or the deadline, it fails and its
# processes are ended.
with_timeout() {
  local script="set -uo pipefail; $(declare -f); \"\$@\"" seconds=${STEP_TIMEOUT:-4800} status
  if [[ -n $deadline ]]; then
    local left=$((deadline - SECONDS))
    ((left > 0)) || { echo "not started: the deadline has passed" && return 1; }
    ((left > ${seconds%.*})) || seconds=$left
  fi
  local pid_file=$work/$BASHPID.pid
  (
    echo "$BASHPID" >"$pid_file"
    work=$work exec timeout --verbose --kill-after=30 "$seconds" bash -c "$script" bash "$@" </dev/null
  )
  status=$?
  rm -f "$pid_file"
  return $status
}

# Ends the running steps. Ctrl-C does not reach them, because each has its own process group.
# It repeats the signal, because a step may be just starting. In a trap, `wait` can return too early.
end_steps() {
  while [[ -n $(jobs -pr) ]]; do
    kill $(cat "$work"/*.pid 2>/dev/null) 2>/dev/null
    sleep 0.1
  done
}

# Whether a skip may have this reason: it is a line of allowed-skips, and its variable is not set.
is_allowed() {
  local variable=${1%% *}
  grep -qxF -- "$1" "$allowed_skips" && [[ -z ${!variable:-} ]]
}

# Runs one step and appends its times and the numbers of its closing line "N passed, N failed[, N
# skipped]" to $work/counts, its lines "skipped TEST: REASON" to $work/skips, and its first errors
# to $work/failures. A skip counts as a failure unless its reason is allowed. The CPU time omits
# processes that outlive their parents.
step() {
  local log line user system passed=0 failed=1 skipped=0 allowed=0 begun=$SECONDS TIMEFORMAT='%0U %0S'
  log=$(mktemp -p "$work")
  { time with_timeout "$@" 2>&1; } 2>"$log.time" | tee "$log"
  local status=${PIPESTATUS[0]}
  read -r user system < <(tail -n 1 "$log.time")
  line=$(grep -aE '^[0-9]+ passed, [0-9]+ failed' "$log" | tail -n 1)
  if [[ $line =~ ^([0-9]+)\ passed,\ ([0-9]+)\ failed(,\ ([0-9]+)\ skipped)? ]]; then
    passed=${BASH_REMATCH[1]} failed=${BASH_REMATCH[2]} skipped=${BASH_REMATCH[4]:-0}
    # A step that ends badly without a failed test still failed.
    if [[ $status -ne 0 && $failed -eq 0 ]]; then failed=1; fi
  fi
  if [[ $status -ne 0 ]]; then
    { echo "# $* failed:" && { grep -a -m 3 -A 8 -E 'FAIL|Error' "$log" || tail "$log"; }; } |
      cut -c 1-200 >>"$work/failures"
  fi
  while read -r line; do
    if is_allowed "${line##*: }"; then
      allowed=$((allowed + 1))
      echo "# $line" >>"$work/skips"
    else
      echo "# not allowed: $line" >>"$work/failures"
    fi
  done < <(grep -a '^skipped ' "$log")
  if [[ $skipped -gt $allowed ]]; then
    echo "# $* skipped $((skipped - allowed)) more than .ci/allowed-skips allows" >>"$work/failures"
    failed=$((failed + skipped - allowed)) skipped=$allowed
  fi
  echo "$passed $failed $skipped $begun $((SECONDS - begun)) $((user + system)) ${*//$work\//}" >>"$work/counts"
  [[ $failed -eq 0 ]]
}

# simulate SCENARIO SEED RUTILE...: runs the scenario, or "all", with this seed, and prints the
# command that repeats each run. Each run counts as a test.
simulate() {
  local scenario=$1 seeds=$2..$2 campaign=$work/campaign-$1 status
  shift 2
  "$@" sim "$scenario" --seeds "$seeds" --jobs 2 --dir "$campaign" >"$campaign.log"
  status=$?
  [[ $status -eq 0 ]] || cat "$campaign.log"
  echo "# all of these: npm run sim -- $scenario --seeds $seeds --dir DIRECTORY"
  node -e '
    const lines = require("node:fs").readFileSync(0, "utf8").trim().split("\n");
    const runs = lines.map((line) => JSON.parse(line)).filter(({ type }) => type === "run");
    for (const { scenario, seed, failure } of runs)
      console.log(`${failure ? "FAIL" : "ok"} npm run sim -- ${scenario} --seed ${seed}`);
    const failed = runs.filter(({ failure }) => failure).length;
    console.log(`${runs.length - failed} passed, ${failed} failed`);
    process.exitCode = runs.length === 0 ? 1 : 0;
  ' <"$campaign/runs.jsonl" && return $status
}

# Prints the skips, the failures and the counts of all steps, and fails if a test has failed.
conclude() {
  local p f s begun seconds cpu command passed=0 failed=0 skipped=0 all_cpu=0
  touch "$work/skips" "$work/failures"
  cat "$work/skips" "$work/failures"
  while read -r p f s begun seconds cpu command; do
    echo "# $command: $p passed, $f failed, $s skipped in $seconds s and $cpu CPU-s, from second $begun"
    passed=$((passed + p)) failed=$((failed + f)) skipped=$((skipped + s)) all_cpu=$((all_cpu + cpu))
  done <"$work/counts"
  echo "# the run took $SECONDS s, and its steps $all_cpu CPU-s"
  echo "$passed passed, $failed failed, $skipped skipped"
  [[ $failed -eq 0 ]]
}
