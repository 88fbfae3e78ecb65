// driver runs go-ycsb's client, core workload and drivers, because go-ycsb's own command cannot be
// installed from the module registry. Its arguments are a driver, a workload file and properties
// as NAME=VALUE.
//
// It prints "measuring" after the warm-up, and one line of JSON at the end of the window. With
// dotransactions=false it loads the records and prints the JSON of the whole load.
package main

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/magiconair/properties"
	_ "github.com/pingcap/go-ycsb/db/etcd"
	_ "github.com/pingcap/go-ycsb/db/tikv"
	"github.com/pingcap/go-ycsb/pkg/client"
	"github.com/pingcap/go-ycsb/pkg/measurement"
	"github.com/pingcap/go-ycsb/pkg/prop"
	_ "github.com/pingcap/go-ycsb/pkg/workload"
	"github.com/pingcap/go-ycsb/pkg/ycsb"
)

func main() {
	if err := run(os.Args[1], os.Args[2], os.Args[3:]); err != nil {
		fmt.Fprintln(os.Stderr, "driver:", err)
		os.Exit(1)
	}
}

func run(driver, file string, overrides []string) error {
	props := properties.MustLoadFile(file, properties.UTF8)
	// go-ycsb's periodic summary is not wanted.
	props.MustSet(prop.LogInterval, "1000000")
	for _, override := range overrides {
		name, value, _ := strings.Cut(override, "=")
		props.MustSet(name, value)
	}
	measurement.InitMeasure(props)
	core, err := ycsb.GetWorkloadCreator("core").Create(props)
	if err != nil {
		return err
	}
	db, err := ycsb.GetDBCreator(driver).Create(props)
	if err != nil {
		return err
	}
	workload := &recorder{Workload: core}
	callers := client.NewClient(props, workload, db)
	if props.GetBool(prop.DoTransactions, true) {
		go callers.Run(context.Background())
		time.Sleep(props.MustGetParsedDuration("warmup"))
		workload.take()
		fmt.Println("measuring")
		time.Sleep(props.MustGetParsedDuration("window"))
	} else {
		callers.Run(context.Background())
	}
	return json.NewEncoder(os.Stdout).Encode(workload.take())
}

type report struct {
	Ops       int    `json:"ops"`
	Errors    int    `json:"errors"`
	LastError string `json:"lastError,omitempty"`
	P50       int64  `json:"p50Us"`
	P99       int64  `json:"p99Us"`
}

// recorder counts a workload's operations. A read-modify-write is one operation.
type recorder struct {
	ycsb.Workload
	lock      sync.Mutex
	latencies []int64
	seen      report
}

func (r *recorder) DoInsert(ctx context.Context, db ycsb.DB) error {
	began := time.Now()
	return r.record(began, r.Workload.DoInsert(ctx, db))
}

func (r *recorder) DoTransaction(ctx context.Context, db ycsb.DB) error {
	began := time.Now()
	return r.record(began, r.Workload.DoTransaction(ctx, db))
}

func (r *recorder) record(began time.Time, err error) error {
	r.lock.Lock()
	defer r.lock.Unlock()
	// The etcd driver takes etcd's count of all keys in the range for the number of returned
	// rows, and so rejects correct replies to its scans.
	if err == nil || strings.HasPrefix(err.Error(), "unexpected number of result") {
		r.latencies = append(r.latencies, time.Since(began).Microseconds())
	} else {
		r.seen.Errors++
		r.seen.LastError = err.Error()
	}
	return err
}

// take reports the operations since its last call.
func (r *recorder) take() report {
	r.lock.Lock()
	seen, latencies := r.seen, r.latencies
	r.seen, r.latencies = report{}, nil
	r.lock.Unlock()
	if seen.Ops = len(latencies); seen.Ops > 0 {
		slices.Sort(latencies)
		seen.P50, seen.P99 = latencies[seen.Ops/2], latencies[seen.Ops*99/100]
	}
	return seen
}
