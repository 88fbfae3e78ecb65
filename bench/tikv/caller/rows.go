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

// rows makes the keys and values. The values are random letters.
type rows struct {
	count, valueBytes int
	isRandom          bool
	letters           []byte
	loaded, inserted  atomic.Int64
}

func newRows(count, valueBytes int, isRandom bool) *rows {
	letters := times(16<<20+valueBytes, func(int) byte { return 'a' + byte(rand.IntN(26)) })
	return &rows{count: count, valueBytes: valueBytes, isRandom: isRandom, letters: letters}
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

func (r *rows) value() []byte {
	at := rand.IntN(len(r.letters) - r.valueBytes)
	return r.letters[at : at+r.valueBytes : at+r.valueBytes]
}

func (r *rows) nextBatch() (keys, values [][]byte) {
	first := int(r.loaded.Add(batchRows)) - batchRows
	keys = times(batchRows, func(i int) []byte {
		if r.isRandom {
			return key((first + i) * stride % r.count)
		}
		return key(first + i)
	})
	return keys, times(batchRows, func(int) []byte { return r.value() })
}

func times[T any](count int, one func(int) T) []T {
	all := make([]T, count)
	for i := range all {
		all[i] = one(i)
	}
	return all
}
