// dragonboat is one of three processes of a key-value store with many Raft groups: Dragonboat with
// a Pebble state machine. It serves as much of TiKV's and PD's protocol as the load generator uses.
//
// As in Rutile, a put is acknowledged when a majority has synced it to the log and the leader has
// applied it. The state machine's own writes are not synced. Reads are linearizable.
package main

import (
	"flag"
	"log"
	"net"
	"path/filepath"
	"strings"
	"time"

	"github.com/cockroachdb/pebble"
	"github.com/lni/dragonboat/v4"
	"github.com/lni/dragonboat/v4/config"
	"github.com/lni/dragonboat/v4/logger"
	"github.com/lni/dragonboat/v4/statemachine"
)

func main() {
	id := flag.Uint64("id", 0, "this process, from 1")
	directory := flag.String("directory", "", "for the log and the state machine")
	raft := flag.String("raft", "", "the Raft addresses of all processes")
	clients := flag.String("clients", "", "their addresses for clients")
	borders := flag.String("borders", "", "the first key of each group but the first")
	flag.Parse()
	for _, name := range []string{"raft", "rsm", "transport", "dragonboat", "logdb", "config"} {
		logger.GetLogger(name).SetLevel(logger.ERROR)
	}
	members := map[uint64]string{}
	for i, address := range strings.Split(*raft, ",") {
		members[uint64(i+1)] = address
	}
	db, err := pebble.Open(filepath.Join(*directory, "state"), &pebble.Options{
		Cache: pebble.NewCache(256 << 20), MemTableSize: 64 << 20,
	})
	check(err)
	host, err := dragonboat.NewNodeHost(hostConfig(*directory, members[*id]))
	check(err)
	starts := append([]string{""}, strings.Fields(*borders)...)
	create := func(group, _ uint64) statemachine.IOnDiskStateMachine {
		return &machine{db: db, group: group}
	}
	for i := range starts {
		check(host.StartOnDiskReplica(members, false, create, config.Config{
			ReplicaID: *id, ShardID: uint64(i + 1),
			HeartbeatRTT: 1, ElectionRTT: 10, CheckQuorum: true, PreVote: true,
			SnapshotEntries: 10_000, CompactionOverhead: 5_000,
		}))
	}
	for i := range starts {
		for !hasLeader(host, uint64(i+1)) {
			time.Sleep(100 * time.Millisecond)
		}
	}
	addresses := strings.Split(*clients, ",")
	listener, err := net.Listen("tcp", addresses[*id-1])
	check(err)
	log.Print("serving")
	check(serve(listener, host, starts, addresses))
}

func hasLeader(host *dragonboat.NodeHost, group uint64) bool {
	_, _, known, err := host.GetLeaderID(group)
	return err == nil && known
}

// hostConfig favours Dragonboat: heartbeats are rare, and all groups share one log and its syncs.
func hostConfig(directory, address string) config.NodeHostConfig {
	logs := config.GetSmallMemLogDBConfig()
	logs.Shards = 1
	engine := config.EngineConfig{
		ExecShards: 1, CommitShards: 1, ApplyShards: 1, SnapshotShards: 4, CloseShards: 4,
	}
	return config.NodeHostConfig{
		NodeHostDir:    filepath.Join(directory, "raft"),
		RaftAddress:    address,
		RTTMillisecond: 500,
		Expert:         config.ExpertConfig{LogDB: logs, Engine: engine},
	}
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
