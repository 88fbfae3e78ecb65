package main

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"sync/atomic"
	"time"

	"github.com/tikv/client-go/v2/txnkv"
)

// checkedRows is the number of rows in one call of a check.
const checkedRows = 1000

// updateStride is another prime than stride, so that updates do not follow the load.
const updateStride = 1_000_000_007

// retryFor is how long a store may be away.
const retryFor = 5 * time.Minute

// history updates rows in passes, and knows how many updates of each row were acknowledged.
type history struct {
	client           *txnkv.Client
	data             *rows
	versions         []atomic.Uint32
	updated, checked atomic.Int64
}

func historyCalls(client *txnkv.Client, data *rows) map[string]call {
	h := &history{client: client, data: data, versions: make([]atomic.Uint32, data.count)}
	return map[string]call{
		"update":          h.update,
		"update and read": func() error { check(h.update()); return h.read() },
		"check":           h.checkNext,
	}
}

// update repeats its transaction until that is acknowledged.
func (h *history) update() error {
	first, count := int(h.updated.Add(batchRows))-batchRows, h.data.count
	rowOf := func(i int) (row, version int) { return (first + i) % count * updateStride % count, 1 + (first+i)/count }
	attempt := func() error {
		txn, err := h.client.Begin()
		if err != nil {
			return err
		}
		for i := range batchRows {
			row, version := rowOf(i)
			check(txn.Set(key(row), h.data.valueOf(row, version)))
		}
		return txn.Commit(ctx)
	}
	start := time.Now()
	for err := attempt(); err != nil; err = attempt() {
		if time.Since(start) > retryFor {
			check(err)
		}
		time.Sleep(100 * time.Millisecond)
	}
	for i := range batchRows {
		row, version := rowOf(i)
		h.versions[row].Store(uint32(version))
	}
	return nil
}

// read gets random rows. Each has its acknowledged value, or the next one.
func (h *history) read() error {
	some := times(batchRows, func(int) int { return rand.IntN(h.data.count) })
	versions := times(batchRows, func(i int) int { return int(h.versions[some[i]].Load()) })
	txn, err := h.client.Begin()
	if err != nil {
		return err
	}
	found, err := txn.BatchGet(ctx, times(batchRows, func(i int) []byte { return key(some[i]) }))
	for i := 0; err == nil && i < batchRows; i++ {
		if value := found[string(key(some[i]))].Value; !bytes.Equal(value, h.data.valueOf(some[i], versions[i]+1)) {
			h.compare(some[i], versions[i], key(some[i]), value)
		}
	}
	return err
}

// checkNext compares the next rows with their acknowledged values. No update may run meanwhile.
func (h *history) checkNext() error {
	row := int(h.checked.Add(checkedRows)-checkedRows) % h.data.count
	end := row + checkedRows
	it := must(must(h.client.Begin()).Iter(key(row), key(end)))
	for ; it.Valid(); row++ {
		h.compare(row, int(h.versions[row].Load()), it.Key(), it.Value())
		check(it.Next())
	}
	return expect(row, end, nil)
}

func (h *history) compare(row, version int, foundKey, value []byte) {
	if !bytes.Equal(foundKey, key(row)) || !bytes.Equal(value, h.data.valueOf(row, version)) {
		check(fmt.Errorf("version %d of %s was acknowledged, but %s has %q", version, key(row), foundKey, value))
	}
}
