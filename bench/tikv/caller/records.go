package main

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"os"
	"time"
)

// poolBytes is far more than a codec can look back, so repeated records do not help it.
const poolBytes = 64 << 20

// makers has the kinds of records. Each function makes the record with the given number.
var makers = map[string]func(*rand.Rand, int) []byte{
	"short-json": func(random *rand.Rand, number int) []byte { return jsonOrder(random, number, 3) },
	"long-json":  func(random *rand.Rand, number int) []byte { return jsonOrder(random, number, 30) },
	"tidb-rows":  sysbenchRow,
	"noise": func(random *rand.Rand, _ int) []byte {
		return times(4096, func(int) byte { return byte(random.Uint32()) })
	},
}

// records returns the records of a kind, or else the lines of the file with that name.
func records(kind string) [][]byte {
	next, isKnown := makers[kind]
	if !isKnown {
		return bytes.FieldsFunc(must(os.ReadFile(kind)), func(c rune) bool { return c == '\n' || c == '\r' })
	}
	random := rand.New(rand.NewPCG(1, 2))
	var all [][]byte
	for size := 0; size < poolBytes; size += len(all[len(all)-1]) {
		all = append(all, next(random, len(all)))
	}
	return all
}

// jsonOrder has about 240 bytes with up to 3 items, and 850 with up to 30.
func jsonOrder(random *rand.Rand, number, mostItems int) []byte {
	oneOf := func(choices ...string) string { return choices[random.IntN(len(choices))] }
	hex := func(digits int) string { return fmt.Sprintf("%016x", random.Uint64())[:digits] }
	items := times(1+random.IntN(mostItems), func(int) []byte {
		return fmt.Appendf(nil, `{"sku":"SKU-%d","quantity":%d,"cents":%d}`,
			random.IntN(5000), 1+random.IntN(3), random.IntN(20000))
	})
	created := time.UnixMilli(int64(1.7e12 + 1000*number + random.IntN(1000))).UTC()
	return fmt.Appendf(nil,
		`{"id":"%s-%s-4%s-%s-%s","customer":%d,"status":%q,"city":%q,"createdAt":%q,"items":[%s]}`,
		hex(8), hex(4), hex(3), hex(4), hex(12), random.IntN(1e6),
		oneOf("created", "paid", "shipped", "returned"),
		oneOf("Berlin", "Lagos", "Osaka", "Lima", "Austin", "Pune"),
		created.Format("2006-01-02T15:04:05.000Z"), bytes.Join(items, []byte(",")))
}

// sysbenchRow has the columns k, c and pad of sysbench's table, in version 2 of TiDB's row format.
func sysbenchRow(random *rand.Rand, _ int) []byte {
	digits := func(groups int) []byte {
		group := func(int) []byte { return fmt.Appendf(nil, "%011d", random.Int64N(1e11)) }
		return bytes.Join(times(groups, group), []byte("-"))
	}
	columns := [][]byte{binary.LittleEndian.AppendUint32(nil, random.Uint32N(1e7)), digits(10), digits(5)}
	row, end := []byte{128, 0, 3, 0, 0, 0, 2, 3, 4}, 0
	for _, column := range columns {
		end += len(column)
		row = binary.LittleEndian.AppendUint16(row, uint16(end))
	}
	return append(row, bytes.Join(columns, nil)...)
}
