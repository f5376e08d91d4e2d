package dexlock

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"
)

// A LockOption changes how a lock is acquired or held.
type LockOption func(request)

// WithTimeout sets the length of the lease, which is 30 seconds by default. The lock is lost if it
// cannot be renewed for this long.
func WithTimeout(timeout time.Duration) LockOption { return duration("timeout_ms", timeout) }

// WithStopTimeout gives your work this much time to stop after the lease has expired. Other clients
// cannot get the lock meanwhile.
func WithStopTimeout(timeout time.Duration) LockOption { return duration("stop_timeout_ms", timeout) }

// WithWait limits the wait for the lock. Unlike a deadline of the context, it leads to an error
// that says what was in the way, which is [ErrBusy] or [ErrUnavailable].
func WithWait(limit time.Duration) LockOption {
	if limit < 0 {
		limit = 0
	}
	return duration("wait_ms", limit)
}

// WithShared shares the lock with other readers.
func WithShared() LockOption { return func(r request) { r["shared"] = true } }

// WithPermits uses the lock as a semaphore with total permits, and takes count of them.
func WithPermits(count, total int) LockOption {
	return func(r request) { r["permits"], r["of"] = count, total }
}

// WithOnce makes the request fail with [ErrAlreadyDone] if a holder with the same key has called
// [Lease.Complete].
func WithOnce(key string) LockOption { return func(r request) { r["once"] = key } }

// WithFIFO hands the lock to the longest waiter at the release. Set it in every client of the lock.
func WithFIFO() LockOption { return func(r request) { r["fifo"] = true } }

// WithReservationKey takes a lock that "dex-lock reserve" has reserved for this key.
func WithReservationKey(key string) LockOption {
	return func(r request) { r["reservation_key"] = key }
}

// duration rounds up, so that a short time does not become zero.
func duration(key string, d time.Duration) LockOption {
	whole := d.Milliseconds()
	if d%time.Millisecond > 0 {
		whole++
	}
	return func(r request) { r[key] = whole }
}

// programName is what other clients see in a holder's description.
var programName = func() string {
	path, _ := os.Executable()
	return fmt.Sprintf("%s (pid %d)", strings.ToValidUTF8(filepath.Base(path), "?"), os.Getpid())
}()

func acquireRequest(name string, options []LockOption) request {
	r := request{"do": "acquire", "name": name, "command": programName, "reports_exit": true}
	for _, option := range options {
		option(r)
	}
	return r
}

// Lock waits for the lock, even during an outage, until ctx ends. You must call [Lease.Unlock] when
// the work has stopped, even if the lock has been lost.
//
// The context limits only the wait. Once Lock has returned, its end does not affect the lease.
// After an error you do not hold the lock, even if the grant arrived just as ctx ended.
func (c *Client) Lock(ctx context.Context, name string, options ...LockOption) (*Lease, error) {
	return c.acquire(ctx, name, acquireRequest(name, options))
}

// TryLock is like [Client.Lock], but fails with [ErrBusy] if a live client holds the lock, and with
// [ErrUnavailable] during an outage. If the holder appears to be dead, it waits to take over.
func (c *Client) TryLock(ctx context.Context, name string, options ...LockOption) (*Lease, error) {
	r := acquireRequest(name, options)
	r["try"] = true
	return c.acquire(ctx, name, r)
}

func (c *Client) acquire(ctx context.Context, name string, r request) (*Lease, error) {
	a, err := c.readyAgent(ctx)
	if err != nil {
		return nil, err
	}
	l := newLease(ctx, a, name)
	a.mu.Lock()
	l.origin = time.Now()
	l.id, err = a.send(r, l.handle)
	a.mu.Unlock()
	if err != nil {
		return nil, err
	}
	held, err := c.await(ctx, l.grant)
	if err == nil && time.Until(l.origin.Add(held.Valid.duration())) < held.Remaining.duration()*9/10 {
		err = c.correctOrigin(ctx, l)
	}

	a.mu.Lock()
	defer a.mu.Unlock()
	switch {
	case ctx.Err() != nil && l.obstacle != "" && held == nil:
		err = fail(nil, "%w while waiting for the lock %s: %s", ctx.Err(), name, l.obstacle)
	case ctx.Err() != nil:
		err = ctx.Err()
	case isClosed(c.closed):
		err = ErrClosed
	case err == nil:
		err = l.begin(held)
	}
	if err != nil {
		a.cancel(l.id)
		return nil, err
	}
	return l, nil
}

// correctOrigin measures again when the agent received the request. The time that the request spent
// in the pipe would otherwise be missing from every deadline of the lease.
func (c *Client) correctOrigin(ctx context.Context, l *Lease) error {
	l.agent.mu.Lock()
	asked := time.Now()
	replies, err := l.agent.ask(request{"do": "remaining", "lock": l.id}, "remaining")
	l.agent.mu.Unlock()
	if err != nil {
		return err
	}
	reply, err := c.await(ctx, replies)
	if err != nil || reply.Remaining == 0 {
		return err
	}
	l.agent.mu.Lock()
	defer l.agent.mu.Unlock()
	// The two times are rounded separately, so their difference can be a millisecond too small.
	if origin := asked.Add((reply.Remaining - reply.Valid - 1).duration()); origin.After(l.origin) {
		l.origin = origin
	}
	l.extend(reply.Valid)
	return nil
}

// await returns the next event, unless that is a refusal or the caller no longer wants it.
func (c *Client) await(ctx context.Context, events <-chan *event) (*event, error) {
	select {
	case e := <-events:
		if e.err != nil {
			return nil, e.err
		}
		return e, nil
	case <-c.closed:
		return nil, ErrClosed
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}
