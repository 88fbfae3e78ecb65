package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"hash/crc64"
	"slices"
	"strings"
	"time"

	"github.com/pingcap/kvproto/pkg/kvrpcpb"
	"github.com/tikv/client-go/v2/rawkv"
	"github.com/tikv/client-go/v2/txnkv"
)

// keyspace is the flag --keyspace. Empty means API version 1.
var keyspace string

func connectRawIn(ctx context.Context, name string) (*rawkv.Client, error) {
	if name == "" {
		return rawkv.NewClientWithOpts(ctx, strings.Split(endpoints, ","))
	}
	return rawkv.NewClientWithOpts(ctx, strings.Split(endpoints, ","),
		rawkv.WithAPIVersion(kvrpcpb.APIVersion_V2), rawkv.WithKeyspace(name))
}

func keyspaceOptions(name string) []txnkv.ClientOpt {
	if name == "" {
		return nil
	}
	return []txnkv.ClientOpt{txnkv.WithAPIVersion(kvrpcpb.APIVersion_V2), txnkv.WithKeyspace(name)}
}

// tenant has the same keys as every other, with values of its own for each mode.
type tenant struct {
	raw                        *rawkv.Client
	txn                        *txnkv.Client
	keys, rawValues, txnValues [][]byte
}

// keyspaces needs empty keyspaces, and stores that split regions of a mebibyte.
func keyspaces(ctx context.Context) error {
	var first, second tenant
	for _, step := range []struct {
		title string
		check func() error
	}{
		{"two keyspaces take raw and transactional values for the same keys", func() error {
			return errors.Join(first.fill(ctx, "DEFAULT"), second.fill(ctx, keyspace))
		}},
		{"raw data is split by size at borders that the client decodes", func() error { return second.awaitSplit(ctx) }},
		{"unbounded and reverse scans show one keyspace and one mode", func() error {
			return errors.Join(first.verify(ctx), second.verify(ctx))
		}},
		{"a raw checksum covers the prefixed keys", func() error { return first.checksum(ctx, "r\x00\x00\x00") }},
		{"a raw value expires", func() error { return first.expire(ctx) }},
		{"unbounded range deletes leave the next keyspace alone", func() error {
			return errors.Join(first.clear(ctx), first.verify(ctx), second.verify(ctx))
		}},
		{"a version 1 client and an unknown keyspace are refused by name", func() error { return refusals(ctx) }},
	} {
		if err := step.check(); err != nil {
			fmt.Printf("not ok %s: %.500v\n", step.title, err)
			return errors.New("a rule is broken")
		}
		fmt.Printf("ok %s\n", step.title)
	}
	return nil
}

func (t *tenant) fill(ctx context.Context, name string) (err error) {
	if t.raw, err = connectRawIn(ctx, name); err != nil {
		return err
	}
	if t.txn, err = txnkv.NewClient(strings.Split(endpoints, ","), keyspaceOptions(name)...); err != nil {
		return err
	}
	for i := range 600 {
		t.keys = append(t.keys, []byte(fmt.Sprintf("session/with/a/long/prefix/%04d", i)))
		t.rawValues = append(t.rawValues, []byte(fmt.Sprintf("raw %s %4000d", name, i)))
		t.txnValues = append(t.txnValues, []byte(fmt.Sprintf("txn %s %300d", name, i)))
	}
	_, err = writeAll(ctx, t.txn, modes[0], t.keys, t.txnValues)
	return errors.Join(err, split(ctx, t.txn, t.keys[300]), t.raw.BatchPut(ctx, t.keys, t.rawValues))
}

func (t *tenant) awaitSplit(ctx context.Context) error {
	for deadline := time.Now().Add(time.Minute); time.Now().Before(deadline); time.Sleep(100 * time.Millisecond) {
		region, err := t.raw.GetPDClient().GetRegion(ctx, t.keys[len(t.keys)-1])
		if err != nil {
			return err
		}
		if region != nil && bytes.Compare(region.Meta.GetStartKey(), t.keys[0]) > 0 {
			return nil
		}
	}
	return errors.New("the raw keys are still in one region")
}

func (t *tenant) verify(ctx context.Context) error {
	last := []byte{0xff}
	keys, values, err := t.raw.Scan(ctx, nil, nil, 10000)
	problems := []error{err, same(keys, t.keys), same(values, t.rawValues)}
	_, values, err = t.raw.ReverseScan(ctx, last, nil, 10000)
	problems = append(problems, err, same(ascending(values), t.rawValues))
	at, err := now(t.txn)
	if err != nil {
		return err
	}
	var it iterator
	it, err = t.txn.GetSnapshot(at).Iter(nil, nil)
	keys, values, err = collect(it, err, nil, last)
	problems = append(problems, err, same(keys, t.keys), same(values, t.txnValues))
	it, err = descend(t.txn.GetSnapshot(at), last, nil)
	_, values, err = collect(it, err, nil, last)
	return errors.Join(append(problems, err, same(ascending(values), t.txnValues))...)
}

func ascending(descending [][]byte) (items [][]byte) {
	for _, item := range slices.Backward(descending) {
		items = append(items, item)
	}
	return items
}

func (t *tenant) checksum(ctx context.Context, prefix string) error {
	var want uint64
	for i, key := range t.keys {
		want ^= crc64.Checksum([]byte(prefix+string(key)+string(t.rawValues[i])), crc64.MakeTable(crc64.ECMA))
	}
	got, err := t.raw.Checksum(ctx, nil, nil)
	if err == nil && got.Crc64Xor != want {
		return fmt.Errorf("got %+v, want %d", got, want)
	}
	return err
}

func (t *tenant) expire(ctx context.Context) error {
	if err := errors.Join(t.raw.PutWithTTL(ctx, k("short"), k("v"), 1), t.raw.PutWithTTL(ctx, k("long"), k("v"), 600)); err != nil {
		return err
	}
	time.Sleep(1100 * time.Millisecond)
	if ttl, err := t.raw.GetKeyTTL(ctx, k("long")); ttl == nil || *ttl == 0 || *ttl >= 600 {
		return errors.Join(errors.New("the TTL does not count down"), err)
	}
	return expect(ctx, t.raw, k("short"), nil)
}

func (t *tenant) clear(ctx context.Context) error {
	t.keys, t.rawValues, t.txnValues = nil, nil, nil
	_, err := t.txn.DeleteRange(ctx, nil, nil, 1)
	// v2.0.7 does not cut an unbounded raw range to regions, so that one starts in the last.
	last := []byte{0xff}
	return errors.Join(err, t.raw.DeleteRange(ctx, nil, last), t.raw.DeleteRange(ctx, last, nil))
}

func refusals(ctx context.Context) error {
	if _, err := connectRawIn(ctx, "unknown"); !strings.Contains(fmt.Sprint(err), "does not exist") {
		return fmt.Errorf("an unknown keyspace: %v", err)
	}
	old, err := connectRawIn(ctx, "")
	if err != nil {
		return err
	}
	defer old.Close()
	if err := old.Put(ctx, k("a"), k("b")); !strings.Contains(fmt.Sprint(err), "API version mismatch") {
		return fmt.Errorf("a version 1 put: %v", err)
	}
	return nil
}
