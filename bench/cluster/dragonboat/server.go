package main

import (
	"context"
	"net"
	"sort"
	"time"

	"github.com/lni/dragonboat/v4"
	"github.com/pingcap/kvproto/pkg/errorpb"
	"github.com/pingcap/kvproto/pkg/kvrpcpb"
	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/pingcap/kvproto/pkg/pdpb"
	"github.com/pingcap/kvproto/pkg/tikvpb"
	"google.golang.org/grpc"
)

const (
	timeout = 10 * time.Second
	// workers is the number of goroutines that gRPC keeps for calls, so that their stacks grow once.
	workers  = 256
	maxBatch = 128
)

func serve(listener net.Listener, host *dragonboat.NodeHost, starts, addresses []string) error {
	server := grpc.NewServer(grpc.ForceServerCodec(codec{}), grpc.NumStreamWorkers(workers))
	pdpb.RegisterPDServer(server, &placement{host: host, starts: starts, addresses: addresses})
	tikvpb.RegisterTikvServer(server, &store{host: host})
	return server.Serve(listener)
}

// placement presents each group as a region, and each process as a store.
type placement struct {
	pdpb.UnimplementedPDServer
	host              *dragonboat.NodeHost
	starts, addresses []string
}

func (p *placement) GetMembers(context.Context, *pdpb.GetMembersRequest) (*pdpb.GetMembersResponse, error) {
	return &pdpb.GetMembersResponse{Header: &pdpb.ResponseHeader{}, Leader: &pdpb.Member{ClientUrls: p.addresses}}, nil
}

func (p *placement) GetStore(_ context.Context, request *pdpb.GetStoreRequest) (*pdpb.GetStoreResponse, error) {
	return &pdpb.GetStoreResponse{Store: &metapb.Store{Address: p.addresses[request.StoreId-1]}}, nil
}

func (p *placement) GetRegion(_ context.Context, request *pdpb.GetRegionRequest) (*pdpb.GetRegionResponse, error) {
	next := sort.Search(len(p.starts), func(i int) bool { return p.starts[i] > string(request.RegionKey) })
	region := &metapb.Region{Id: uint64(next), StartKey: []byte(p.starts[next-1])}
	if next < len(p.starts) {
		region.EndKey = []byte(p.starts[next])
	}
	leader, _, _, err := p.host.GetLeaderID(region.Id)
	return &pdpb.GetRegionResponse{Region: region, Leader: &metapb.Peer{StoreId: leader}}, err
}

type store struct {
	tikvpb.UnimplementedTikvServer
	host *dragonboat.NodeHost
}

// retryable makes the generator look for the leader again.
func retryable(err error) *errorpb.Error {
	if err == nil {
		return nil
	}
	return &errorpb.Error{Message: err.Error()}
}

func (s *store) RawPut(_ context.Context, request *kvrpcpb.RawPutRequest) (*kvrpcpb.RawPutResponse, error) {
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	session := s.host.GetNoOPSession(request.Context.RegionId)
	_, err := s.host.SyncPropose(ctx, session, command(request.Key, request.Value))
	return &kvrpcpb.RawPutResponse{RegionError: retryable(err)}, nil
}

func (s *store) RawGet(_ context.Context, request *kvrpcpb.RawGetRequest) (*kvrpcpb.RawGetResponse, error) {
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	found, err := s.host.SyncRead(ctx, request.Context.RegionId, request.Key)
	value, _ := found.([]byte)
	return &kvrpcpb.RawGetResponse{RegionError: retryable(err), Value: value, NotFound: value == nil}, nil
}

type reply struct {
	id       uint64
	response *tikvpb.BatchCommandsResponse_Response
}

func (s *store) BatchCommands(stream tikvpb.Tikv_BatchCommandsServer) error {
	replies := make(chan reply, 8*maxBatch)
	go sendReplies(stream, replies)
	for {
		batch, err := stream.Recv()
		if err != nil {
			return err
		}
		for i, request := range batch.Requests {
			go func() { replies <- reply{batch.RequestIds[i], s.execute(request)} }()
		}
	}
}

func (s *store) execute(request *tikvpb.BatchCommandsRequest_Request) *tikvpb.BatchCommandsResponse_Response {
	if put := request.GetRawPut(); put != nil {
		answer, _ := s.RawPut(context.Background(), put)
		return &tikvpb.BatchCommandsResponse_Response{Cmd: &tikvpb.BatchCommandsResponse_Response_RawPut{RawPut: answer}}
	}
	answer, _ := s.RawGet(context.Background(), request.GetRawGet())
	return &tikvpb.BatchCommandsResponse_Response{Cmd: &tikvpb.BatchCommandsResponse_Response_RawGet{RawGet: answer}}
}

// sendReplies puts all replies that are ready into one message.
func sendReplies(stream tikvpb.Tikv_BatchCommandsServer, replies chan reply) {
	batch := &tikvpb.BatchCommandsResponse{}
	for {
		select {
		case <-stream.Context().Done():
			return
		case next := <-replies:
			batch.RequestIds = append(batch.RequestIds, next.id)
			batch.Responses = append(batch.Responses, next.response)
		}
		if len(replies) == 0 || len(batch.Responses) == maxBatch {
			if stream.Send(batch) != nil {
				return
			}
			batch = &tikvpb.BatchCommandsResponse{}
		}
	}
}

// codec calls kvproto's generated methods without reflection.
type codec struct{}

func (codec) Name() string { return "proto" }

func (codec) Marshal(message any) ([]byte, error) {
	return message.(interface{ Marshal() ([]byte, error) }).Marshal()
}

func (codec) Unmarshal(data []byte, message any) error {
	return message.(interface{ Unmarshal([]byte) error }).Unmarshal(data)
}
