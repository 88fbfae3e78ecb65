// caller drives a cluster through TiKV's Go client, with its default settings.
//
//	caller PD raw|txn ROWS KIND|FILE ascending|random
//
// It reads orders from its standard input, one line of JSON each, and answers each with an outcome.
// An order without a number of calls runs until the next line arrives.
package main

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"os"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/pingcap/log"
	"go.uber.org/zap/zapcore"
)

type order struct {
	Call    string
	Callers int
	Calls   int64
	Evict   string // a directory to keep out of the page cache meanwhile
}

type outcome struct {
	Count   int     `json:"count"`
	Failed  int64   `json:"failed"`
	P99Ms   float64 `json:"p99Ms"`
	PauseMs float64 `json:"pauseMs"`
}

// A call returns an error if the cluster refuses it. A wrong result ends the program.
type call func() error

var ctx = context.Background()

func main() {
	log.SetLevel(zapcore.FatalLevel)
	pd := []string{os.Args[1]}
	data := &rows{count: must(strconv.Atoi(os.Args[3])), records: records(os.Args[4]), isRandom: os.Args[5] == "random"}
	calls := map[string]func([]string, *rows) map[string]call{"raw": rawCalls, "txn": txnCalls}[os.Args[2]](pd, data)
	lines := bufio.NewScanner(os.Stdin)
	for lines.Scan() {
		var next order
		check(json.Unmarshal(lines.Bytes(), &next))
		var left atomic.Int64
		left.Store(next.Calls)
		if next.Calls == 0 {
			left.Store(1 << 62)
			go func() {
				lines.Scan()
				left.Store(0)
			}()
		}
		if next.Evict != "" {
			go evict(next.Evict, func() bool { return left.Load() > 0 })
		}
		result := measure(next.Callers, func() bool { return left.Add(-1) >= 0 }, calls[next.Call])
		check(json.NewEncoder(os.Stdout).Encode(result))
	}
}

// measure makes the call from each caller, for as long as goesOn says so.
func measure(callers int, goesOn func() bool, one call) outcome {
	var group sync.WaitGroup
	var failed atomic.Int64
	latencies, ends := make([][]time.Duration, callers), make([][]time.Duration, callers)
	start := time.Now()
	for c := range callers {
		group.Go(func() {
			for goesOn() {
				at := time.Since(start)
				if one() != nil {
					failed.Add(1)
					continue
				}
				end := time.Since(start)
				latencies[c], ends[c] = append(latencies[c], end-at), append(ends[c], end)
			}
		})
	}
	group.Wait()
	sorted := slices.Sorted(slices.Values(slices.Concat(latencies...)))
	result := outcome{Count: len(sorted), Failed: failed.Load()}
	if len(sorted) > 0 {
		result.P99Ms = sorted[len(sorted)*99/100].Seconds() * 1000
	}
	var last time.Duration
	for _, end := range append(slices.Sorted(slices.Values(slices.Concat(ends...))), time.Since(start)) {
		result.PauseMs, last = max(result.PauseMs, (end-last).Seconds()*1000), end
	}
	return result
}

func check(err error) {
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

func must[T any](value T, err error) T {
	check(err)
	return value
}

// expect passes an error on, and otherwise ends the program if the numbers differ.
func expect(got, want int, err error) error {
	if err == nil && got != want {
		check(fmt.Errorf("got %d, want %d", got, want))
	}
	return err
}
