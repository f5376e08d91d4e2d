package dexlock_test

import (
	"context"
	"errors"
	"fmt"
	"log"
	"os"
	"time"

	dexlock "github.com/OWNER/dex-lock/bindings/go"
)

// temporaryLocks returns a client that needs no server. A real program passes dexlock.WithServers.
func temporaryLocks() (locks *dexlock.Client, cleanUp func()) {
	dir, err := os.MkdirTemp("", "locks")
	if err != nil {
		log.Fatal(err)
	}
	locks, err = dexlock.NewClient(dexlock.WithLocal(), dexlock.WithStateDir(dir))
	if err != nil {
		log.Fatal(err)
	}
	return locks, func() {
		locks.Close()
		os.RemoveAll(dir)
	}
}

func ExampleClient_Lock() {
	locks, cleanUp := temporaryLocks()
	defer cleanUp()
	ctx := context.Background()

	lease, err := locks.Lock(ctx, "deploy", dexlock.WithStopTimeout(5*time.Second))
	if err != nil {
		log.Fatal(err)
	}
	defer lease.Unlock(ctx)
	fmt.Println("token:", lease.Token())

	_, err = locks.TryLock(ctx, "deploy")
	fmt.Println("busy:", errors.Is(err, dexlock.ErrBusy))
	// Output:
	// token: 1
	// busy: true
}

func ExampleLease_Complete() {
	locks, cleanUp := temporaryLocks()
	defer cleanUp()

	mail := func(ctx context.Context, lease *dexlock.Lease) error {
		fmt.Println("mailing the order")
		return lease.Complete(ctx)
	}
	for i := 0; i < 2; i++ {
		err := locks.Do(context.Background(), "mail", mail, dexlock.WithOnce("order-1"))
		if errors.Is(err, dexlock.ErrAlreadyDone) {
			fmt.Println("already done")
		} else if err != nil {
			log.Fatal(err)
		}
	}
	// Output:
	// mailing the order
	// already done
}

func ExampleClient_Lead() {
	locks, cleanUp := temporaryLocks()
	defer cleanUp()
	ctx, stop := context.WithCancel(context.Background())
	defer stop()

	go locks.Observe(ctx, "leader", func(leader *dexlock.Value) {
		if leader != nil {
			fmt.Println("the leader is", leader.Text)
			stop()
		}
	})
	err := locks.Lead(ctx, "leader", func(ctx context.Context, lease *dexlock.Lease) error {
		if err := lease.StoreValue(ctx, "web1:8080"); err != nil {
			return err
		}
		<-ctx.Done() // A real leader serves requests until then.
		return nil
	})
	if !errors.Is(err, context.Canceled) {
		log.Fatal(err)
	}
	// Output: the leader is web1:8080
}
