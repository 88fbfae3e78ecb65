package main

import (
	"maps"
	"slices"
	"time"

	"github.com/tikv/client-go/v2/kv"
	"github.com/tikv/client-go/v2/oracle"
	"github.com/tikv/client-go/v2/tikv"
	"github.com/tikv/client-go/v2/txnkv"
)

// regionCount is the number of regions that the call "split" makes.
const regionCount = 1000

func txnCalls(pd []string, data *rows) map[string]call {
	client := must(txnkv.NewClient(pd))
	transaction := func(work func(*txnkv.KVTxn) error) call {
		return func() error {
			txn, err := client.Begin()
			if err != nil {
				return err
			}
			if err = work(txn); err != nil {
				txn.Rollback()
				return err
			}
			return txn.Commit(ctx)
		}
	}
	get := func(txn *txnkv.KVTxn, key []byte) error {
		entry, err := txn.Get(ctx, key)
		return expectValue(entry.Value, err)
	}
	update := func(txn *txnkv.KVTxn, keys [][]byte) error {
		for _, key := range keys {
			if err := get(txn, key); err != nil {
				return err
			}
			check(txn.Set(key, data.value()))
		}
		return nil
	}
	load := transaction(func(txn *txnkv.KVTxn) error {
		keys, values := data.nextBatch()
		for i, key := range keys {
			check(txn.Set(key, values[i]))
		}
		return nil
	})
	changes := feed{client: client}
	calls := map[string]call{
		"split": func() error {
			borders := times(regionCount-1, func(i int) []byte { return key((i + 1) * data.count / regionCount) })
			for some := range slices.Chunk(borders, 100) {
				must(client.SplitRegions(ctx, some, true, nil))
			}
			return nil
		},
		"GC's search of all regions for locks": func() error {
			resolver := tikv.NewRegionLockResolver("bench", client.KVStore)
			safePoint := oracle.GoTimeToTS(time.Now().Add(-10 * time.Minute))
			_, err := tikv.ResolveLocksForRange(ctx, resolver, safePoint, nil, nil, tikv.NewGcResolveLockMaxBackoffer, tikv.GCScanLockLimit)
			return err
		},
		"load": func() error { check(load()); return nil },
		"get":  transaction(func(txn *txnkv.KVTxn) error { return get(txn, data.anyKey()) }),
		"get of 100": transaction(func(txn *txnkv.KVTxn) error {
			found, err := txn.BatchGet(ctx, data.anyKeys(100))
			return expect(len(found), 100, err)
		}),
		"scan of 1,000": transaction(func(txn *txnkv.KVTxn) error {
			count := 0
			it, err := txn.Iter(data.anyRange(1000))
			for ; err == nil && it.Valid(); err = it.Next() {
				count++
			}
			return expect(count, 1000, err)
		}),
		"transfer": transaction(func(txn *txnkv.KVTxn) error { return update(txn, data.anyKeys(2)) }),
		"update in one phase": transaction(func(txn *txnkv.KVTxn) error {
			txn.SetEnableAsyncCommit(true)
			txn.SetEnable1PC(true)
			return update(txn, data.anyKeys(1))
		}),
		"pessimistic update": transaction(func(txn *txnkv.KVTxn) error {
			txn.SetPessimistic(true)
			key := data.anyKey()
			if err := txn.LockKeys(ctx, kv.NewLockCtx(txn.StartTS(), 1000, time.Now()), key); err != nil {
				return err
			}
			return txn.Set(key, data.value())
		}),
		"insert": transaction(func(txn *txnkv.KVTxn) error { return txn.Set(data.newKey(), data.value()) }),
		"insert and its event": func() error {
			key := data.newKey()
			return changes.await(key, transaction(func(txn *txnkv.KVTxn) error { return txn.Set(key, data.value()) }))
		},
		"end of the feed": changes.end,
		"GC": func() error {
			must(client.GC(ctx, must(client.CurrentTimestamp(oracle.GlobalTxnScope))))
			return nil
		},
	}
	maps.Copy(calls, historyCalls(client, data))
	return calls
}
