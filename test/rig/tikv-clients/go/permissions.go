package main

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"time"

	"github.com/pingcap/kvproto/pkg/kvrpcpb"
	"github.com/tikv/client-go/v2/config"
	"github.com/tikv/client-go/v2/kv"
	"github.com/tikv/client-go/v2/rawkv"
	"github.com/tikv/client-go/v2/txnkv"
)

// A client that retries a refusal goes on for at least 20 s.
const refusedWithin = 10 * time.Second

// access is one operation of the client, and whether it writes.
type access struct {
	name   string
	writes bool
	run    func() error
}

// permissions runs every operation on --keyspace as user, who has the right named by granted:
// "write", "read", "none", or "prefix" for the right to write below go/. The others must be refused
// at once, with the user's name.
func permissions(ctx context.Context, certs, user, granted string) error {
	security := config.NewSecurity(filepath.Join(certs, "ca.pem"),
		filepath.Join(certs, user+".pem"), filepath.Join(certs, user+"-key.pem"), nil)
	config.UpdateGlobal(func(global *config.Config) { global.Security = security })
	raw, err := rawkv.NewClientWithOpts(ctx, strings.Split(endpoints, ","), rawkv.WithSecurity(security),
		rawkv.WithAPIVersion(kvrpcpb.APIVersion_V2), rawkv.WithKeyspace(keyspace))
	if err != nil {
		return err
	}
	raw.SetAtomicForCAS(true)
	txn, err := connectTransactions(endpoints)
	if err != nil {
		return err
	}
	var broken []error
	var low, high []byte
	if granted == "prefix" {
		low, high = k(""), kv.PrefixNextKey(k(""))
	}
	all := append(rawAccesses(ctx, raw, low, high), transactionalAccesses(ctx, txn, low)...)
	for _, one := range all {
		begun := time.Now()
		err := one.run()
		// The tagged release cannot give a reverse scan a lower bound.
		bounded := one.name != "IterReverse" || laterRules != nil
		if granted == "write" || (granted == "read" && !one.writes) || (granted == "prefix" && bounded) {
			if err != nil {
				broken = append(broken, fmt.Errorf("%s: %w", one.name, err))
			}
			continue
		}
		text := strings.ReplaceAll(fmt.Sprint(err), `\`, "")
		if !strings.Contains(text, `permission denied: user "`+user+`" lacks`) || time.Since(begun) > refusedWithin {
			broken = append(broken, fmt.Errorf("%s after %v: %v", one.name, time.Since(begun), err))
		}
	}
	title := fmt.Sprintf("with the right %q, %d operations work or are refused by name", granted, len(all))
	if len(broken) > 0 {
		fmt.Println("not ok", title)
	} else {
		fmt.Println("ok", title)
	}
	return errors.Join(broken...)
}

// Scans go from low to high, which may be nil.
func rawAccesses(ctx context.Context, raw *rawkv.Client, low, high []byte) []access {
	key, end, keys := k("a"), k("z"), [][]byte{k("a"), k("b")}
	return []access{
		{"Put", true, func() error { return raw.Put(ctx, key, key) }},
		{"PutWithTTL", true, func() error { return raw.PutWithTTL(ctx, key, key, 600) }},
		{"BatchPut", true, func() error { return raw.BatchPut(ctx, keys, keys) }},
		{"Get", false, func() error { _, err := raw.Get(ctx, key); return err }},
		{"BatchGet", false, func() error { _, err := raw.BatchGet(ctx, keys); return err }},
		{"GetKeyTTL", false, func() error { _, err := raw.GetKeyTTL(ctx, key); return err }},
		{"Scan", false, func() error { _, _, err := raw.Scan(ctx, low, high, 9); return err }},
		{"ReverseScan", false, func() error { _, _, err := raw.ReverseScan(ctx, kv.PrefixNextKey(k("")), low, 9); return err }},
		{"Checksum", false, func() error { _, err := raw.Checksum(ctx, low, high); return err }},
		{"CompareAndSwap", true, func() error { _, _, err := raw.CompareAndSwap(ctx, key, key, end); return err }},
		{"Delete", true, func() error { return raw.Delete(ctx, key) }},
		{"BatchDelete", true, func() error { return raw.BatchDelete(ctx, keys) }},
		{"DeleteRange", true, func() error { return raw.DeleteRange(ctx, key, end) }},
	}
}

func transactionalAccesses(ctx context.Context, client *txnkv.Client, low []byte) []access {
	key, end, keys := k("a"), k("z"), [][]byte{k("a"), k("b")}
	var all []access
	for _, mode := range modes {
		all = append(all, access{mode.name, true, func() error {
			_, err := writeAll(ctx, client, mode, keys, keys)
			return err
		}})
	}
	read := func(name string, run func(from source) error) access {
		return access{name, false, func() error {
			at, err := now(client)
			if err != nil {
				return err
			}
			return run(client.GetSnapshot(at))
		}}
	}
	return append(all,
		read("snapshot Get", func(from source) error { _, err := valueIn(ctx, from, key); return err }),
		read("snapshot BatchGet", func(from source) error { _, err := batchGetFrom(ctx, from, keys); return err }),
		read("IterReverse", func(from source) error {
			it, err := descend(from, end, low)
			_, _, err = collect(it, err, nil, end)
			return err
		}),
		access{"Iter of a prefix", false, func() error {
			_, err := countKeys(ctx, client, k(""), kv.PrefixNextKey(k("")))
			return err
		}},
		access{"Iter", false, func() error { _, err := countKeys(ctx, client, key, end); return err }},
		access{"LockKeys", true, func() error {
			txn, err := begin(client, mode{pessimistic: true})
			if err != nil {
				return err
			}
			defer txn.Rollback()
			return txn.LockKeysWithWaitTime(ctx, kv.LockAlwaysWait, keys...)
		}},
		access{"transactional DeleteRange", true, func() error { _, err := client.DeleteRange(ctx, key, end, 1); return err }},
	)
}
