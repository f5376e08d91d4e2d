package dexlock

import (
	"context"
	"strings"
	"syscall"
	"testing"
	"time"
)

func TestGoroutinesTakeTurns(t *testing.T) {
	p := parallelPlace(t)
	c := p.client()
	tokens := make(chan uint64, 16)
	var results []<-chan error
	for i := 0; i < cap(tokens); i++ {
		results = append(results, start(func() error {
			return c.Do(p.ctx, "job", func(ctx context.Context, lease *Lease) error {
				tokens <- lease.Token()
				return lease.StoreValue(ctx, "text")
			}, endless)
		}))
	}
	last := uint64(0)
	for _, result := range results {
		p.must(receive(p, result))
		token := <-tokens
		p.check(token > last, token, last)
		last = token
	}
}

func TestABusyLockIsNotAnOutage(t *testing.T) {
	p := parallelPlace(t)
	c := p.client()
	lease := p.lock(c)
	p.fails(errorOf(c.TryLock(p.ctx, "job")), ErrBusy)
	p.fails(errorOf(c.Lock(p.ctx, "job", WithWait(-time.Second))), ErrBusy)
	p.fails(errorOf(c.Lock(p.briefly(), "job")), context.DeadlineExceeded)
	p.must(lease.Unlock(lease.Context()))
	p.fails(lease.Err(), ErrReleased)
	p.fails(lease.StoreValue(p.ctx, "text"), ErrReleased)
	p.check(lease.Context().Err() != nil && lease.Remaining() == 0)
	p.must(lease.Unlock(p.ctx))
}

func TestAnOutageIsNotABusyLock(t *testing.T) {
	p := parallelPlace(t)
	p.servers = "unix:" + p.dir + "/missing"
	c := p.client()
	trying := start(func() error { return errorOf(c.TryLock(p.ctx, "job")) })
	p.fails(errorOf(c.Lock(p.ctx, "job", WithWait(time.Millisecond))), ErrUnavailable)
	p.fails(errorOf(c.Lock(p.briefly(), "job")), context.DeadlineExceeded)
	p.fails(receive(p, trying), ErrUnavailable)
}

func TestInvalidRequestsAreRefused(t *testing.T) {
	p := parallelPlace(t)
	c := p.client()
	for _, option := range []LockOption{
		WithTimeout(30), WithStopTimeout(-time.Second), WithPermits(3, 2), WithOnce(""), WithOnce("\xff"),
		WithOnce(strings.Repeat("x", lineMax)),
	} {
		p.fails(errorOf(c.Lock(p.ctx, "job", option)), ErrInvalid)
	}
	p.fails(errorOf(c.Lock(p.ctx, "two words")), ErrInvalid)
	p.fails(c.Do(p.ctx, "job", nil), ErrInvalid)
	p.fails(c.Lead(p.ctx, "job", nil), ErrInvalid)
	p.fails(c.Lead(p.ctx, "job", func(context.Context, *Lease) error { return nil }, WithShared()), ErrInvalid)
	p.fails(c.Observe(p.ctx, "job", nil), ErrInvalid)
}

func TestInspectShowsHoldersWaitersAndReservations(t *testing.T) {
	p := parallelPlace(t)
	c := p.client()
	first, second := p.lock(c, WithShared()), p.lock(c, WithShared())
	waiting := start(func() error { return errorOf(c.Lock(p.ctx, "job", WithPermits(2, 3), endless)) })
	p.eventually(func() bool { return p.inspect(c).WaiterCount == 1 })
	info := p.inspect(c)
	holder, waiter := info.Holders[0], info.Waiters[0]
	p.check(len(info.Holders) == 2 && holder.Shared && holder.Token == first.Token(), info)
	p.check(holder.Timeout == 10*time.Minute && time.Since(holder.Since) < time.Hour, info)
	p.check(strings.Contains(holder.Who, ".test (pid ") && waiter.Permits == 2 && waiter.Of == 3, info)
	p.must(first.Unlock(p.ctx))
	p.must(second.Unlock(p.ctx))
	p.must(receive(p, waiting))
	p.fails(errorOf(c.TryLock(p.ctx, "job", WithPermits(2, 3))), ErrBusy)
	p.lock(c, WithPermits(1, 3))

	p.command("reserve", "--as", "pipeline", "staging")
	info, err := c.Inspect(p.ctx, "staging")
	p.must(err)
	p.check(info.Reservations[0].Key == "pipeline" && !info.Reservations[0].Since.IsZero(), info)
	p.fails(errorOf(c.TryLock(p.ctx, "staging")), ErrBusy)
	p.must(errorOf(c.TryLock(p.ctx, "staging", WithReservationKey("pipeline"), WithFIFO())))
}

func TestAJobIsDoneOnlyAfterComplete(t *testing.T) {
	p := parallelPlace(t)
	c := p.client()
	once := WithOnce("monday")
	p.must(c.Do(p.ctx, "job", func(context.Context, *Lease) error { return nil }, once, endless))

	lease := p.lock(c, once)
	p.must(lease.Unlock(p.ctx))
	p.fails(lease.Complete(p.ctx), ErrReleased)

	lease = p.lock(c, once) // The program sees this lease expire, although the agent still has it.
	lease.agent.mu.Lock()
	lease.origin = lease.origin.Add(-time.Hour)
	lease.agent.mu.Unlock()
	p.fails(lease.Complete(p.ctx), ErrLost)

	p.must(c.Do(p.ctx, "job", func(ctx context.Context, lease *Lease) error { return lease.Complete(ctx) }, once, endless))
	p.fails(errorOf(c.Lock(p.ctx, "job", once)), ErrAlreadyDone)
}

func TestValuesAreStoredAndObserved(t *testing.T) {
	p := parallelPlace(t)
	c := p.client()
	value, err := c.ReadValue(p.ctx, "job")
	p.check(value == nil && err == nil, value, err)
	leaders := make(chan *Value, 8)
	observing := start(func() error { return c.Observe(p.ctx, "job", func(leader *Value) { leaders <- leader }) })
	p.check(receive(p, leaders) == nil)
	lease := p.lock(c)
	p.must(lease.StoreValue(p.ctx, "wéb1:8080"))
	p.check(*receive(p, leaders) == Value{"wéb1:8080", lease.Token(), true})
	p.must(lease.Unlock(p.ctx))
	p.check(receive(p, leaders) == nil)
	value, err = c.ReadValue(p.ctx, "job")
	p.check(err == nil && *value == Value{"wéb1:8080", lease.Token(), false}, value, err)
	_ = c.Close()
	p.fails(receive(p, observing), ErrClosed)
}

func TestNeitherTheContextNorCloseReleasesALock(t *testing.T) {
	p := parallelPlace(t)
	c, rival := p.client(), p.client()
	type key struct{}
	ctx, cancel := context.WithCancel(context.WithValue(p.ctx, key{}, "value"))
	lease, err := c.Lock(ctx, "job", endless)
	cancel()
	p.must(err)
	waiting := start(func() error { return errorOf(c.Lock(p.ctx, "job", endless)) })
	p.hasOpen(lease.agent, 2)
	p.must(c.Close())
	p.fails(receive(p, waiting), ErrClosed)
	p.fails(errorOf(c.Inspect(p.ctx, "job")), ErrClosed)

	p.must(lease.StoreValue(p.ctx, "text"))
	p.check(lease.Context().Err() == nil && lease.Context().Value(key{}) == "value")
	p.fails(errorOf(rival.TryLock(p.ctx, "job")), ErrBusy)
	_ = lease.Unlock(ctx)
	p.lock(rival)
	receive(p, lease.agent.ended)
}

func TestAContextThatEndsAtTheGrantLeaksNoLock(t *testing.T) {
	p := parallelPlace(t)
	c := p.client()
	p.must(p.lock(c).Unlock(p.ctx))

	// The grant cannot be delivered until the context has ended.
	a, _ := p.agentOf(c)
	process, rival := p.hang(c), p.client()
	ctx, cancel := context.WithCancel(p.ctx)
	defer cancel()
	locking := start(func() error { return errorOf(c.Lock(ctx, "job", endless)) })
	p.hasOpen(a, 1)
	func() {
		a.mu.Lock()
		defer a.mu.Unlock()
		p.must(process.Signal(syscall.SIGCONT))
		p.eventually(func() bool { return len(p.inspect(rival).Holders) == 1 })
		cancel()
	}()
	p.fails(receive(p, locking), context.Canceled)
	p.must(p.lock(rival).Unlock(p.ctx))

	for limit := time.Microsecond; limit < 20*time.Millisecond; limit += limit / 4 {
		ctx, cancel := context.WithTimeout(p.ctx, limit)
		if lease, err := c.Lock(ctx, "job", endless); err == nil {
			_ = lease.Unlock(ctx)
		}
		cancel()
	}
	p.lock(rival)
}

func TestALeaseIsRenewedUntilItIsBroken(t *testing.T) {
	p := parallelPlace(t)
	lease := p.lock(p.client(), WithTimeout(patience/4))
	first := time.Now().Add(lease.Remaining())
	p.eventually(func() bool { return time.Now().Add(lease.Remaining()).Sub(first) > 3*time.Second })
	p.breakLock(lease)
	receive(p, lease.Context().Done())
	p.fails(lease.Err(), ErrLost)
	p.check(strings.Contains(lease.Err().Error(), "taken away"), lease.Err())
	p.fails(lease.Unlock(p.ctx), ErrLost)
}
