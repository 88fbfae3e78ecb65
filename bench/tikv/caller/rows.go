package main

import (
	"fmt"
	"math/rand/v2"
	"sync/atomic"
)

// batchRows is the number of rows in one call of a load.
const batchRows = 250

// stride is a prime, so its multiples visit each row once, in an order that looks random.
const stride = 2_654_435_761

// rows makes the keys and values.
type rows struct {
	count            int
	isRandom         bool
	records          [][]byte
	loaded, inserted atomic.Int64
}

func key(row int) []byte { return fmt.Appendf(nil, "user%012d", row) }

func (r *rows) anyKey() []byte { return key(rand.IntN(r.count)) }

func (r *rows) anyKeys(count int) [][]byte {
	first := rand.IntN(r.count)
	return times(count, func(i int) []byte { return key((first + i*stride) % r.count) })
}

// anyRange has count rows.
func (r *rows) anyRange(count int) (start, end []byte) {
	first := rand.IntN(r.count - count + 1)
	return key(first), key(first + count)
}

func (r *rows) newKey() []byte { return key(r.count + int(r.inserted.Add(1))) }

func (r *rows) value() []byte { return r.records[rand.IntN(len(r.records))] }

// valueOf is the value of a row after so many updates of `history`. Neighbours have consecutive records.
func (r *rows) valueOf(row, version int) []byte {
	return r.records[(row+version*stride)%len(r.records)]
}

// expectValue passes an error on, and otherwise ends the program if the value is empty.
func expectValue(value []byte, err error) error { return expect(min(len(value), 1), 1, err) }

func (r *rows) nextBatch() (keys, values [][]byte) {
	first := int(r.loaded.Add(batchRows)) - batchRows
	for row := first; row < first+batchRows; row++ {
		at := row
		if r.isRandom {
			at = row * stride % r.count
		}
		keys, values = append(keys, key(at)), append(values, r.valueOf(at, 0))
	}
	return keys, values
}

func times[T any](count int, one func(int) T) []T {
	all := make([]T, count)
	for i := range all {
		all[i] = one(i)
	}
	return all
}
