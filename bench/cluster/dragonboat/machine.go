package main

import (
	"encoding/binary"
	"encoding/gob"
	"errors"
	"io"
	"slices"

	"github.com/cockroachdb/pebble"
	"github.com/lni/dragonboat/v4/statemachine"
)

// machine is one group's part of the process's Pebble. Its keys begin with the group's number, and
// that prefix alone is the key of its applied index.
type machine struct {
	db    *pebble.DB
	group uint64
}

func prefix(group uint64) []byte { return binary.BigEndian.AppendUint32(nil, uint32(group)) }

// command encodes a put as the key's length in one byte, the key and the value.
func command(key, value []byte) []byte {
	return slices.Concat([]byte{byte(len(key))}, key, value)
}

func (m *machine) get(key []byte) ([]byte, error) {
	value, closer, err := m.db.Get(append(prefix(m.group), key...))
	if errors.Is(err, pebble.ErrNotFound) {
		return nil, nil
	} else if err != nil {
		return nil, err
	}
	defer closer.Close()
	return slices.Clone(value), nil
}

func (m *machine) Open(<-chan struct{}) (uint64, error) {
	index, err := m.get(nil)
	if index == nil {
		return 0, err
	}
	return binary.BigEndian.Uint64(index), nil
}

func (m *machine) Update(entries []statemachine.Entry) ([]statemachine.Entry, error) {
	batch := m.db.NewBatch()
	defer batch.Close()
	for _, entry := range entries {
		end := 1 + int(entry.Cmd[0])
		check(batch.Set(append(prefix(m.group), entry.Cmd[1:end]...), entry.Cmd[end:], nil))
	}
	applied := binary.BigEndian.AppendUint64(nil, entries[len(entries)-1].Index)
	check(batch.Set(prefix(m.group), applied, nil))
	return entries, batch.Commit(pebble.NoSync)
}

func (m *machine) Lookup(key any) (any, error) { return m.get(key.([]byte)) }

func (m *machine) Sync() error { return m.db.LogData(nil, pebble.Sync) }

func (m *machine) PrepareSnapshot() (any, error) {
	return m.db.NewIter(&pebble.IterOptions{LowerBound: prefix(m.group), UpperBound: prefix(m.group + 1)}), nil
}

func (m *machine) SaveSnapshot(prepared any, to io.Writer, _ <-chan struct{}) error {
	pairs := prepared.(*pebble.Iterator)
	defer pairs.Close()
	batch := m.db.NewBatch()
	defer batch.Close()
	for pairs.First(); pairs.Valid(); pairs.Next() {
		check(batch.Set(pairs.Key(), pairs.Value(), nil))
	}
	return gob.NewEncoder(to).Encode(batch.Repr())
}

// RecoverFromSnapshot only overwrites, because no key is ever deleted.
func (m *machine) RecoverFromSnapshot(from io.Reader, _ <-chan struct{}) error {
	var encoded []byte
	check(gob.NewDecoder(from).Decode(&encoded))
	batch := m.db.NewBatch()
	check(batch.SetRepr(encoded))
	return batch.Commit(pebble.Sync)
}

func (m *machine) Close() error { return nil }
