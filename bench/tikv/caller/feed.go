package main

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/pingcap/kvproto/pkg/cdcpb"
	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/tikv/client-go/v2/oracle"
	"github.com/tikv/client-go/v2/tikv"
	"github.com/tikv/client-go/v2/txnkv"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
)

// feed subscribes to the change feed of one region at a time, as TiCDC does for each region.
type feed struct {
	client  *txnkv.Client
	mutex   sync.Mutex
	current context.Context // of the last subscription
	cancel  context.CancelFunc
	waiting sync.Map // a channel for each key whose commit has not arrived
}

// await makes the call, which writes key, and returns when the feed has told of its commit.
func (f *feed) await(key []byte, write call) error {
	ended := f.subscribe(key)
	arrived := make(chan struct{})
	f.waiting.Store(string(key), arrived)
	if err := write(); err != nil {
		return err
	}
	select {
	case <-arrived:
		return nil
	case <-ended:
		return errors.New("the region has changed")
	case <-time.After(5 * time.Second):
		return errors.New("no event")
	}
}

func (f *feed) end() error {
	f.mutex.Lock()
	defer f.mutex.Unlock()
	if f.cancel != nil {
		f.cancel()
	}
	return nil
}

// subscribe starts a subscription to the region of key, unless one runs. It returns a channel that closes at its end.
func (f *feed) subscribe(key []byte) <-chan struct{} {
	f.mutex.Lock()
	defer f.mutex.Unlock()
	if f.current != nil && f.current.Err() == nil {
		return f.current.Done()
	}
	pd := f.client.GetPDClient()
	region := must(pd.GetRegion(ctx, key))
	store := must(pd.GetStore(ctx, region.Leader.StoreId))
	connection := must(grpc.NewClient(store.Address, grpc.WithTransportCredentials(insecure.NewCredentials())))
	current, cancel := context.WithCancel(ctx)
	f.current, f.cancel = current, cancel
	stream := must(cdcpb.NewChangeDataClient(connection).EventFeed(current))
	check(stream.Send(f.request(region.Meta)))
	go func() {
		defer connection.Close()
		defer cancel()
		for batch, err := stream.Recv(); err == nil; batch, err = stream.Recv() {
			for _, event := range batch.Events {
				if event.GetError() != nil {
					return
				}
				f.deliver(event.GetEntries().GetEntries())
			}
		}
	}()
	return current.Done()
}

func (f *feed) request(region *metapb.Region) *cdcpb.ChangeDataRequest {
	return &cdcpb.ChangeDataRequest{
		Header:       &cdcpb.Header{ClusterId: f.client.GetClusterID(), TicdcVersion: "8.5.0"},
		RegionId:     region.Id,
		RegionEpoch:  region.RegionEpoch,
		RequestId:    1,
		CheckpointTs: must(f.client.CurrentTimestamp(oracle.GlobalTxnScope)),
		StartKey:     encoded(region.StartKey),
		EndKey:       encoded(region.EndKey),
	}
}

// encoded undoes the client's decoding of a region's bound.
func encoded(bound []byte) []byte {
	if len(bound) == 0 {
		return nil
	}
	return tikv.NewCodecV1(tikv.ModeTxn).EncodeRegionKey(bound)
}

func (f *feed) deliver(rows []*cdcpb.Event_Row) {
	for _, row := range rows {
		if row.Type != cdcpb.Event_COMMIT && row.Type != cdcpb.Event_COMMITTED {
			continue
		}
		if arrived, found := f.waiting.LoadAndDelete(string(row.Key)); found {
			close(arrived.(chan struct{}))
		}
	}
}
