package main

import (
	"context"
	"errors"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
)

type etcd struct{ *clientv3.Client }

func connectEtcd(leader string) (client, error) {
	db, err := clientv3.New(clientv3.Config{Endpoints: []string{leader}, Logger: zap.NewNop()})
	return etcd{db}, err
}

func (db etcd) get(ctx context.Context, key []byte) error {
	_, err := db.Get(ctx, string(key))
	return err
}

func (db etcd) scan(ctx context.Context, start, end []byte) (int, error) {
	answer, err := db.Get(ctx, string(start), clientv3.WithRange(string(end)))
	if err != nil {
		return 0, err
	}
	return len(answer.Kvs), nil
}

func (db etcd) write(ctx context.Context, reads bool, keys ...[]byte) error {
	var gets, puts []clientv3.Op
	for _, key := range keys {
		gets = append(gets, clientv3.OpGet(string(key)))
		puts = append(puts, clientv3.OpPut(string(key), string(value)))
	}
	var unchanged []clientv3.Cmp
	if reads {
		answer, err := db.Txn(ctx).Then(gets...).Commit()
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
	switch answer, err := db.Txn(ctx).If(unchanged...).Then(puts...).Commit(); {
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
