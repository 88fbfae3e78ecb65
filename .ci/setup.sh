# The first part of .ci/run and .ci/release: checks the variables, and defines the installations and
# the steps that both have.
set -uo pipefail
[[ $# -eq 0 ]] || { echo "# $0 takes variables, not arguments: see CONTRIBUTING.md" && exit 2; }
caller=${INIT_CWD:-$PWD}
# The commands that Rutile prints depend on whether npm has started it.
unset npm_command
cd "$(dirname "$0")/.."

work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
source .ci/steps.sh
accept_paths "$caller" || exit 2
PATH=$PATH:/usr/sbin:/sbin
# The compiler, the bundler, the linter and several servers are Go programs. They collect less often.
export GOGC=400 GOMEMLIMIT=4GiB
# The tests start hundreds of processes. They share the compiled code of modules.
export NODE_COMPILE_CACHE=$work/compile-cache
[[ -z ${RECORD_CPU_TIMES:-} ]] || export CPU_TIMES_LOG=$work/cpu-times
seed=${SEED:-$(<.ci/seed)}
[[ $seed =~ ^[0-9]{1,15}$ ]] || { echo "# SEED must be a whole number, not \"$seed\"" && exit 2; }
export FC_SEED=${FC_SEED:-$seed}

# What `install_all` installs. An entry of `debian` is a program and its package.
debian=(etcd:etcd-server etcdctl:etcd-client ip:iproute2 nft:nftables promtool:prometheus
  sst_dump:rocksdb-tools)
conda=()
# SeaweedFS, the S3 server of the tests, has no Debian package.
export SEAWEEDFS=${SEAWEEDFS:-$(command -v weed)}
if [[ -z $SEAWEEDFS ]]; then
  SEAWEEDFS=$work/conda/bin/weed
  conda+=(seaweedfs=4.18)
fi

# TiKV's Python client has wheels for only a few versions of Python.
client_python=$(cat test/rig/tikv-clients/python/.python-version)
if ! "python$client_python" -c 'import ensurepip' 2>/dev/null; then
  PATH=$work/conda/bin:$PATH
  conda+=("python=$client_python")
fi

# For the scripts that run all of TiKV's clients.
need_rust_and_java() { require cargo javac mvn || exit 1; }

install_debian() {
  apt-get update -qq &&
    DEBIAN_FRONTEND=noninteractive apt-get install -y -qq --no-install-recommends "$@" >/dev/null
}

install_all() {
  local need missing=() TIMEFORMAT='# installation: %0R s, and %0U + %0S CPU-s'
  for need in "${debian[@]}"; do
    command -v "${need%:*}" >/dev/null || missing+=("${need#*:}")
  done
  [[ ${#missing[@]} -eq 0 ]] || start_install install_debian "${missing[@]}"
  [[ ${#conda[@]} -eq 0 ]] ||
    start_install micromamba create -y -q -p "$work/conda" --override-channels -c conda-forge "${conda[@]}"
  start_install npm ci --no-audit --no-fund
  { time await_installs; } 2>"$work/installation" && require "${debian[@]%:*}" "$SEAWEEDFS" || exit 1
  export ETCD=${ETCD:-$(command -v etcd)} ETCDCTL=${ETCDCTL:-$(command -v etcdctl)}
}

lint() { nice -n 15 npm run -s lint && echo "1 passed, 0 failed"; }

finish() {
  [[ -z ${RECORD_CPU_TIMES:-} ]] || node dist/test/main.js "--record=$CPU_TIMES_LOG"
  echo "# simulations ran with SEED=$seed, and property tests with FC_SEED=$FC_SEED"
  cat "$work/installation"
  conclude
  exit
}
