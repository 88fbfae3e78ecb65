package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
)

// etcd holds one official client for each connection, all to the same member.
type etcd struct {
	clients []*clientv3.Client
}

// OpenEtcd connects to the given member only: the leader's own endpoint is etcd's best case.
func OpenEtcd(endpoints []string, connections int) (*etcd, error) {
	store := &etcd{}
	// The client would log each call that an overload fails.
	config := clientv3.Config{Endpoints: endpoints, DialTimeout: 10 * time.Second, Logger: zap.NewNop()}
	for range connections {
		client, err := clientv3.New(config)
		if err != nil {
			return nil, err
		}
		store.clients = append(store.clients, client)
	}
	return store, nil
}

func (store *etcd) Put(ctx context.Context, connection int, key, value []byte) error {
	_, err := store.clients[connection].Put(ctx, string(key), string(value))
	return err
}

// Fill puts all keys in one transaction; a member takes up to 128 operations in one.
func (store *etcd) Fill(ctx context.Context, connection int, keys [][]byte, value []byte) error {
	puts := make([]clientv3.Op, len(keys))
	for i, key := range keys {
		puts[i] = clientv3.OpPut(string(key), string(value))
	}
	_, err := store.clients[connection].Txn(ctx).Then(puts...).Commit()
	return err
}

func (store *etcd) Get(ctx context.Context, connection int, key []byte) error {
	answer, err := store.clients[connection].Get(ctx, string(key))
	if err == nil && len(answer.Kvs) == 0 {
		return fmt.Errorf("key %s is missing", key)
	}
	return err
}

func (store *etcd) get(ctx context.Context, key []byte) error { return store.Get(ctx, 0, key) }

func (store *etcd) scan(ctx context.Context, start, end []byte) (int, error) {
	answer, err := store.clients[0].Get(ctx, string(start), clientv3.WithRange(string(end)))
	if err != nil {
		return 0, err
	}
	return len(answer.Kvs), nil
}

func (store *etcd) write(ctx context.Context, reads bool, keys ...[]byte) error {
	var gets, puts []clientv3.Op
	for _, key := range keys {
		gets = append(gets, clientv3.OpGet(string(key)))
		puts = append(puts, clientv3.OpPut(string(key), string(rowValue)))
	}
	var unchanged []clientv3.Cmp
	if reads {
		answer, err := store.clients[0].Txn(ctx).Then(gets...).Commit()
		if err != nil {
			return err
		}
		for _, response := range answer.Responses {
			pair := response.GetResponseRange().Kvs[0]
			revision := clientv3.ModRevision(string(pair.Key))
			unchanged = append(unchanged, clientv3.Compare(revision, "=", pair.ModRevision))
		}
	}
	if ctx.Err() != nil {
		return ctx.Err()
	}
	switch answer, err := store.clients[0].Txn(ctx).If(unchanged...).Then(puts...).Commit(); {
	case errors.Is(err, rpctypes.ErrTooManyRequests):
		return err
	case err != nil:
		return errors.Join(errUndetermined, err)
	case !answer.Succeeded:
		return errConflict
	default:
		return nil
	}
}

// BatchSize: every call is a message of its own.
func (store *etcd) BatchSize() float64 { return 0 }

func (store *etcd) Close() {
	for _, client := range store.clients {
		client.Close()
	}
}
