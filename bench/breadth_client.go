// The Go client of bench/breadth. breadth_client.py describes the input.
package main

import (
	"context"
	"fmt"
	"log"
	"strings"
	"time"

	dexlock "github.com/OWNER/dex-lock/bindings/go"
)

func main() {
	locks, err := dexlock.NewClient(dexlock.WithHostConfig())
	if err != nil {
		log.Fatal(err)
	}
	defer locks.Close()

	var feature, name string
	var size, cycles, count int
	var milliseconds float64
	ctx := context.Background()
	unique := func() string { count++; return fmt.Sprint("go-", count) }
	hold := func(name string, options ...dexlock.LockOption) error {
		return locks.Do(ctx, name, func(context.Context, *dexlock.Lease) error { return nil }, options...)
	}
	store := func(ctx context.Context, lease *dexlock.Lease) error {
		return lease.StoreValue(ctx, strings.Repeat("x", size))
	}
	lead := func(ctx context.Context, lease *dexlock.Lease) error {
		if err := store(ctx, lease); err != nil {
			return err
		}
		observing, stop := context.WithCancel(ctx)
		defer stop()
		err := locks.Observe(observing, name, func(leader *dexlock.Value) {
			if leader != nil {
				stop()
			}
		})
		if observing.Err() != nil {
			return nil
		}
		return err
	}
	features := map[string]func() error{
		"lock":        func() error { return hold(name) },
		"shared":      func() error { return hold(name, dexlock.WithShared()) },
		"semaphore":   func() error { return hold(name, dexlock.WithPermits(1, 16)) },
		"store-value": func() error { return locks.Do(ctx, name, store) },
		"read-value":  func() error { _, err := locks.ReadValue(ctx, name); return err },
		"once":        func() error { return hold(name, dexlock.WithOnce(unique())) },
		"leader":      func() error { return locks.Lead(ctx, name, lead) },
		"show":        func() error { _, err := locks.Inspect(ctx, name); return err },
		"new-name":    func() error { return hold(name + unique()) },
	}

	for {
		if _, err := fmt.Scanln(&feature, &name, &size, &milliseconds, &cycles); err != nil {
			return
		}
		var times []any
		end := time.Now().Add(time.Duration(milliseconds * float64(time.Millisecond)))
		for features[feature] != nil && (len(times) < cycles || time.Now().Before(end)) {
			began := time.Now()
			if err := features[feature](); err != nil {
				log.Fatal(err)
			}
			times = append(times, time.Since(began).Seconds()*1000)
		}
		fmt.Println(times...)
	}
}
