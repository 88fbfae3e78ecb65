package main

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"strings"
	"sync"
	"time"
)

type plan struct {
	Load       string
	DeadlineMs int
	Periods    []struct {
		Seconds, Rate float64
		Callers       int
	}
}

type call struct {
	StartMs float64 `json:"startMs"`
	TookMs  float64 `json:"tookMs"`
	Outcome string  `json:"outcome"`
}

type spikeReport struct {
	Calls      []call    `json:"calls"`
	LastError  string    `json:"lastError"`
	CPUSeconds []float64 `json:"cpuSeconds"`
}

// Transactional is the system under the loads of Spikes.
type Transactional interface {
	get(ctx context.Context, key []byte) error
	// scan returns the number of rows, of which the range has scanRows.
	scan(ctx context.Context, start, end []byte) (int, error)
	// write first reads the keys in the same transaction if reads is set.
	write(ctx context.Context, reads bool, keys ...[]byte) error
}

const scanRows = 200

var (
	rowValue        = bytes.Repeat([]byte{7}, 100)
	errUndetermined = errors.New("undetermined")
	errConflict     = errors.New("conflict")
)

// Spikes answers each run on the standard input with a report. ../../overload/protocol.ts describes
// both, and the target.
func Spikes(targetJSON string) error {
	var target struct {
		Endpoints, Library string
		Rows               int
		Expires            bool
	}
	err := json.Unmarshal([]byte(targetJSON), &target)
	if err != nil {
		return err
	}
	var db Transactional
	if endpoints := strings.Split(target.Endpoints, ","); target.Library == "" {
		db, err = OpenEtcd(endpoints, 1)
	} else {
		db, err = openClientGo(endpoints)
	}
	if err != nil {
		return err
	}
	loads := loadsOf(db, target.Rows)
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		var next plan
		check(json.Unmarshal(lines.Bytes(), &next))
		check(json.NewEncoder(os.Stdout).Encode(generate(next, loads[next.Load], target.Expires)))
	}
	return nil
}

type operation func(context.Context) error

func loadsOf(db Transactional, rows int) map[string]operation {
	write := func(ctx context.Context, reads bool, keys ...[]byte) error {
		for ctx.Err() == nil {
			if err := db.write(ctx, reads, keys...); !errors.Is(err, errConflict) {
				return err
			}
		}
		return ctx.Err()
	}
	return map[string]operation{
		"transfers": func(ctx context.Context) error {
			from := rand.N(rows)
			return write(ctx, true, rowKey(from), rowKey((from+1+rand.N(rows-1))%rows))
		},
		"scans": func(ctx context.Context) error {
			first := rand.N(rows - scanRows)
			found, err := db.scan(ctx, rowKey(first), rowKey(first+scanRows))
			if err == nil && found != scanRows {
				check(fmt.Errorf("a scan has returned %d of %d rows", found, scanRows))
			}
			return err
		},
		"gets":   func(ctx context.Context) error { return db.get(ctx, rowKey(rand.N(rows))) },
		"writes": func(ctx context.Context) error { return write(ctx, false, rowKey(rand.N(rows))) },
	}
}

func generate(plan plan, operate operation, expires bool) spikeReport {
	result := spikeReport{Calls: []call{}}
	var lock sync.Mutex
	origin := time.Now()
	nowMs := func() float64 { return 1000 * time.Since(origin).Seconds() }
	callOnce := func() {
		one := call{StartMs: nowMs(), Outcome: "ok"}
		ctx, cancel := withDeadline(time.Duration(plan.DeadlineMs)*time.Millisecond, expires)
		defer cancel()
		err := operate(ctx)
		one.TookMs = nowMs() - one.StartMs
		lock.Lock()
		defer lock.Unlock()
		if err != nil {
			one.Outcome = "failed"
			result.LastError = err.Error()
		}
		if errors.Is(err, errUndetermined) {
			one.Outcome = "undetermined"
		}
		result.Calls = append(result.Calls, one)
	}
	var running sync.WaitGroup
	fromMs := 0.0
	for _, period := range plan.Periods {
		untilMs := fromMs + 1000*period.Seconds
		before := ownSeconds()
		for range period.Callers {
			running.Go(func() {
				for nowMs() < untilMs {
					callOnce()
				}
			})
		}
		for started := 0.0; nowMs() < untilMs; time.Sleep(2 * time.Millisecond) {
			for due := (nowMs() - fromMs) * period.Rate / 1000; started < due; started++ {
				running.Go(callOnce)
			}
		}
		result.CPUSeconds = append(result.CPUSeconds, ownSeconds()-before)
		fromMs = untilMs
	}
	running.Wait()
	return result
}

// After a context has expired, client-go avoids the store. After a cancelled one it does not.
func withDeadline(after time.Duration, expires bool) (context.Context, func()) {
	if expires {
		return context.WithTimeout(context.Background(), after)
	}
	ctx, cancel := context.WithCancel(context.Background())
	timer := time.AfterFunc(after, cancel)
	return ctx, func() {
		timer.Stop()
		cancel()
	}
}

func rowKey(row int) []byte { return fmt.Appendf(nil, "k%09d", row) }
