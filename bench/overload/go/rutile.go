package main

import (
	"context"
	"errors"
	"strings"
	"time"

	"github.com/pingcap/log"
	tikverr "github.com/tikv/client-go/v2/error"
	"github.com/tikv/client-go/v2/tikv"
	"github.com/tikv/client-go/v2/txnkv"
	"go.uber.org/zap"
)

type rutile struct{ *txnkv.Client }

func connectRutile(endpoints string) (client, error) {
	// client-go logs to standard output, which carries the reports.
	log.ReplaceGlobals(zap.NewNop(), &log.ZapProperties{Level: zap.NewAtomicLevel()})
	db, err := txnkv.NewClient(strings.Split(endpoints, ","))
	return rutile{db}, err
}

// client-go tells a store the read timeout, but not the deadline of the context.
func timeLeft(ctx context.Context) time.Duration {
	if deadline, ok := ctx.Deadline(); ok {
		return time.Until(deadline)
	}
	return 0
}

func (db rutile) get(ctx context.Context, key []byte) error {
	ts, err := db.GetTimestamp(ctx)
	if err == nil {
		snapshot := db.GetSnapshot(ts)
		snapshot.SetKVReadTimeout(timeLeft(ctx))
		_, err = snapshot.Get(ctx, key)
	}
	return err
}

// An iterator takes no context, so its request and the retries go on after the deadline.
func (db rutile) scan(ctx context.Context, start, end []byte) (int, error) {
	ts, err := db.GetTimestamp(ctx)
	if err != nil {
		return 0, err
	}
	rows, err := db.GetSnapshot(ts).Iter(start, end)
	if err != nil {
		return 0, err
	}
	defer rows.Close()
	found := 0
	for ; err == nil && rows.Valid(); err = rows.Next() {
		found++
	}
	return found, err
}

func (db rutile) write(ctx context.Context, reads bool, keys ...[]byte) error {
	ts, err := db.GetTimestamp(ctx)
	if err != nil {
		return err
	}
	txn, err := db.Begin(tikv.WithStartTS(ts))
	if err != nil {
		return err
	}
	// These are the defaults of rutile/client.
	txn.SetEnableAsyncCommit(true)
	txn.SetEnable1PC(true)
	if reads {
		txn.GetSnapshot().SetKVReadTimeout(timeLeft(ctx))
		if _, err := txn.BatchGet(ctx, keys); err != nil {
			return errors.Join(err, txn.Rollback())
		}
	}
	for _, key := range keys {
		check(txn.Set(key, value))
	}
	var rolledBack *tikverr.ErrRetryable
	switch err := txn.Commit(ctx); {
	case tikverr.IsErrWriteConflict(err), errors.As(err, &rolledBack):
		return errConflict
	case tikverr.IsErrorUndetermined(err):
		return errUndetermined
	default:
		return err
	}
}
