// tests/cli/go.bats builds this program together with the README's function fenced.
//
// It writes its token into the table ledger. It waits for the file NAME.begin before the transaction,
// and for NAME.commit before the commit.
package main

import (
	"context"
	"database/sql"
	"errors"
	"flag"
	"fmt"
	"log"
	"os"
	"os/signal"
	"syscall"
	"time"

	dexlock "github.com/OWNER/dex-lock/bindings/go"
	_ "github.com/lib/pq"
)

func main() {
	limit := flag.Duration("limit", time.Hour, "the time limit of the transaction")
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()
	db, err := sql.Open("postgres", os.Getenv("DATABASE_URL"))
	if err != nil {
		log.Fatal(err)
	}
	locks, err := dexlock.NewClient(dexlock.WithServers(os.Getenv("DATABASE_URL")))
	if err != nil {
		log.Fatal(err)
	}
	defer locks.Close()

	// The work ignores the loss of its lock, as a process does that was paused.
	err = locks.Do(ctx, "ledger", func(_ context.Context, lease *dexlock.Lease) error {
		await(ctx, "begin")
		ctx, cancel := context.WithTimeout(ctx, *limit)
		defer cancel()
		return fenced(ctx, db, lease, func(tx *sql.Tx) error {
			_, err := tx.ExecContext(ctx, "insert into ledger values ($1)", lease.Token())
			await(ctx, "commit")
			return err
		})
	})
	fmt.Println("failed:", err != nil, "lost:", errors.Is(err, dexlock.ErrLost), err)
}

func await(ctx context.Context, step string) {
	fmt.Println("before", step)
	for ctx.Err() == nil {
		if _, err := os.Stat(flag.Arg(0) + "." + step); err == nil {
			return
		}
		time.Sleep(20 * time.Millisecond)
	}
}
