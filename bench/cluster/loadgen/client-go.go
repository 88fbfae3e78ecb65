package main

import (
	"bytes"
	"context"
	"errors"

	"github.com/pingcap/kvproto/pkg/kvrpcpb"
	"github.com/pingcap/log"
	tikverr "github.com/tikv/client-go/v2/error"
	"github.com/tikv/client-go/v2/tikv"
	"github.com/tikv/client-go/v2/tikvrpc"
	"github.com/tikv/client-go/v2/txnkv"
	"go.uber.org/zap"
)

const maxBackoffMs = 20000

// clientGo runs transactions through TiKV's Go client.
type clientGo struct{ *txnkv.Client }

func openClientGo(endpoints []string) (Transactional, error) {
	// client-go logs to standard output, which carries the reports.
	log.ReplaceGlobals(zap.NewNop(), &log.ZapProperties{Level: zap.NewAtomicLevel()})
	db, err := txnkv.NewClient(endpoints)
	return clientGo{db}, err
}

func (db clientGo) get(ctx context.Context, key []byte) error {
	ts, err := db.GetTimestamp(ctx)
	if err == nil {
		_, err = db.GetSnapshot(ts).Get(ctx, key)
	}
	return err
}

// An iterator takes no context, so this sends the requests itself, as TiDB does.
func (db clientGo) scan(ctx context.Context, start, end []byte) (int, error) {
	ts, err := db.GetTimestamp(ctx)
	if err != nil {
		return 0, err
	}
	backoffer := tikv.NewBackoffer(ctx, maxBackoffMs)
	for found := 0; ; {
		at, err := db.GetRegionCache().LocateKey(backoffer, start)
		if err != nil {
			return 0, err
		}
		scan := &kvrpcpb.ScanRequest{StartKey: start, EndKey: end, Limit: scanRows, Version: ts}
		isLast := len(at.EndKey) == 0 || bytes.Compare(end, at.EndKey) <= 0
		if !isLast {
			scan.EndKey = at.EndKey
		}
		request := tikvrpc.NewRequest(tikvrpc.CmdScan, scan)
		response, err := db.SendReq(backoffer, request, at.Region, tikv.ReadTimeoutMedium)
		if err != nil {
			return 0, err
		}
		reply := response.Resp.(*kvrpcpb.ScanResponse)
		if reply.RegionError != nil || reply.Error != nil {
			if err := backoffer.Backoff(tikv.BoRegionMiss(), errors.New(reply.String())); err != nil {
				return 0, err
			}
			continue
		}
		if found += len(reply.Pairs); isLast {
			return found, nil
		}
		start = at.EndKey
	}
}

func (db clientGo) write(ctx context.Context, reads bool, keys ...[]byte) error {
	ts, err := db.GetTimestamp(ctx)
	if err != nil {
		return err
	}
	txn, err := db.Begin(tikv.WithStartTS(ts))
	if err != nil {
		return err
	}
	// Async commit and 1PC are on by default in rutile/client.
	txn.SetEnableAsyncCommit(true)
	txn.SetEnable1PC(true)
	if reads {
		if _, err := txn.BatchGet(ctx, keys); err != nil {
			return errors.Join(err, txn.Rollback())
		}
	}
	for _, key := range keys {
		check(txn.Set(key, rowValue))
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
