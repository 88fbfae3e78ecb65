package main

import (
	"github.com/tikv/client-go/v2/config"
	"github.com/tikv/client-go/v2/rawkv"
)

func rawCalls(pd []string, data *rows) map[string]call {
	client := must(rawkv.NewClient(ctx, pd, config.Security{}))
	return map[string]call{
		"load": func() error {
			keys, values := data.nextBatch()
			check(client.BatchPut(ctx, keys, values))
			return nil
		},
		"get": func() error {
			value, err := client.Get(ctx, data.anyKey())
			return expectValue(value, err)
		},
		"put": func() error { return client.Put(ctx, data.anyKey(), data.value()) },
		"scan of 100": func() error {
			start, _ := data.anyRange(100)
			keys, _, err := client.Scan(ctx, start, key(data.count), 100)
			return expect(len(keys), 100, err)
		},
	}
}
