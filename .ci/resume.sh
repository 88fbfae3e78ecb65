# The first part of the long checks. It adds `--resume` to setup.sh, which leaves out the steps that
# have passed with the same files, variables and Node. So a green result is always that of one code.
# A check may first set `unread`, a Perl pattern for the paths of files that none of its steps reads.
resumes=
if [[ ${1:-} == --resume ]]; then resumes=yes && shift; fi
source "$(dirname "$0")/setup.sh"
passes=.checks/passes/${0##*/}

hash_inputs() {
  local variable
  {
    # Outside a clone the files are unknown, so no other run has these inputs.
    git ls-files -z --cached --others --exclude-standard | grep -zvP "${unread:-^$}" |
      sort -z | xargs -0r sha256sum 2>&1
    git rev-parse --git-dir || echo "$work"
    node --version
    for variable in seed FC_SEED TEST_TITLE TEST_CLIENTS SCENARIO_SEEDS "${optional[@]}"; do echo "${!variable:-}"; done
  } 2>/dev/null | sha256sum
}

inputs=$(hash_inputs)
if [[ -z $resumes ]]; then
  rm -rf "$passes"
  mkdir -p "$passes"
  echo "$inputs" >"$passes/inputs"
elif [[ ! -f $passes/inputs || $(<"$passes/inputs") != "$inputs" ]]; then
  echo "# no earlier run had these files and variables: run the check without --resume" && exit 2
fi

# Runs a `step`, unless it has passed before. Its earlier counts then enter the result.
resumable() {
  local command="${*//$work\//}" record line
  record=$passes/$(sha256sum <<<"$command" | cut -c 1-16)
  if [[ -s $record ]]; then
    echo "# passed earlier: $command"
    echo "$(<"$record") (earlier run)" >>"$work/counts"
    return
  fi
  step "$@" || return
  # The command follows six numbers.
  while read -r line; do
    [[ ${line#* * * * * * } != "$command" ]] || echo "$line" >"$record"
  done <"$work/counts"
}
