package main

import (
	"bufio"
	"context"
	"fmt"
	"os"
	"strings"
	"time"

	tikverr "github.com/tikv/client-go/v2/error"
	"github.com/tikv/client-go/v2/rawkv"
	"github.com/tikv/client-go/v2/txnkv"
	"github.com/tikv/client-go/v2/txnkv/transaction"
)

const callTimeout = 8 * time.Second

// notCommitted is an error after which the client promises that the transaction has no effect.
type notCommitted struct{ error }

// serveCalls makes the calls that standard input names. chaos/program.ts describes the lines.
func serveCalls(call func(ctx context.Context, verb string, args [][]byte) (map[string][]byte, error)) error {
	fmt.Println("0 ok")
	lines := bufio.NewScanner(os.Stdin)
	for lines.Scan() {
		words := strings.Fields(lines.Text())
		go func() {
			// An expired context would make the client avoid the store in all other calls.
			ctx, cancel := context.WithCancel(context.Background())
			defer cancel()
			if os.Getenv("NO_CALL_TIMEOUT") == "" {
				defer time.AfterFunc(callTimeout, cancel).Stop()
			}
			var args [][]byte
			for _, word := range words[2:] {
				args = append(args, []byte(word))
			}
			pairs, err := call(ctx, words[1], args)
			answer := "ok"
			if _, isCertain := err.(notCommitted); isCertain {
				answer = fmt.Sprintf("failed %q", err)
			} else if err != nil {
				answer = fmt.Sprintf("unknown %q", err)
			} else {
				for key, value := range pairs {
					answer += fmt.Sprintf(" %s=%s", key, value)
				}
			}
			fmt.Println(words[0], answer)
		}()
	}
	return lines.Err()
}

func zip(keys, values [][]byte) map[string][]byte {
	pairs := map[string][]byte{}
	for i, value := range values {
		pairs[string(keys[i])] = value
	}
	return pairs
}

func rawCalls(client *rawkv.Client) error {
	client.SetAtomicForCAS(true)
	return serveCalls(func(ctx context.Context, verb string, args [][]byte) (map[string][]byte, error) {
		switch verb {
		case "get":
			value, err := client.Get(ctx, args[0])
			return zip(args, [][]byte{value}), err
		case "batch-get":
			values, err := client.BatchGet(ctx, args)
			return zip(args, values), err
		case "scan":
			keys, values, err := client.Scan(ctx, args[0], args[1], 1000)
			return zip(keys, values), err
		case "put":
			return nil, client.Put(ctx, args[1], args[0])
		case "delete":
			return nil, client.Delete(ctx, args[0])
		case "delete-range":
			return nil, client.DeleteRange(ctx, args[0], args[1])
		case "batch-put":
			var values [][]byte
			for range args[1:] {
				values = append(values, args[0])
			}
			return nil, client.BatchPut(ctx, args[1:], values)
		default:
			var expected []byte
			if len(args) > 2 {
				expected = args[2]
			}
			found, isSwapped, err := client.CompareAndSwap(ctx, args[1], expected, args[0])
			if isSwapped {
				return nil, err
			}
			return zip(args[1:], [][]byte{found}), err
		}
	})
}

func transactionCalls(client *txnkv.Client) error {
	// By default, pessimistic locks that a fault has left block others for 20 s.
	transaction.ManagedLockTTL = 4000
	return serveCalls(func(ctx context.Context, verb string, args [][]byte) (map[string][]byte, error) {
		if verb == "append" {
			return nil, appendTo(ctx, client, string(args[0]), args[1], args[2:])
		}
		txn, err := client.Begin()
		if err != nil {
			return nil, err
		}
		defer txn.Rollback()
		switch verb {
		case "get":
			value, err := valueIn(ctx, txn, args[0])
			return zip(args, [][]byte{value}), err
		case "batch-get":
			return batchGetFrom(ctx, txn, args)
		default:
			it, err := txn.Iter(args[0], args[1])
			keys, values, err := collect(it, err, args[0], args[1])
			return zip(keys, values), err
		}
	})
}

func appendTo(ctx context.Context, client *txnkv.Client, how string, suffix []byte, keys [][]byte) error {
	txn, err := begin(client, mode{
		pessimistic: strings.Contains(how, "pessimistic"),
		asyncCommit: strings.Contains(how, "async"),
		onePC:       strings.Contains(how, "one-phase"),
	})
	if err != nil {
		return notCommitted{err}
	}
	for _, key := range keys {
		value, err := readForUpdate(ctx, client, txn, key)
		if err == nil {
			err = txn.Set(key, fmt.Appendf(nil, "%s%s", value, suffix))
		}
		if err != nil {
			_ = txn.Rollback()
			return notCommitted{err}
		}
	}
	err = txn.Commit(ctx)
	if err == nil || tikverr.IsErrorUndetermined(err) || ctx.Err() != nil {
		return err
	}
	return notCommitted{err}
}

func readForUpdate(ctx context.Context, client *txnkv.Client, txn *transaction.KVTxn, key []byte) ([]byte, error) {
	if !txn.IsPessimistic() {
		return valueIn(ctx, txn, key)
	}
	locked, err := lockRetrying(ctx, client, txn, key)
	if err != nil {
		return nil, err
	}
	return locked.Values[string(key)].Value, nil
}
