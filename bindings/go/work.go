package dexlock

import (
	"context"
	"errors"
	"time"
)

const (
	campaignPause = time.Second // It keeps a leader that fails immediately from looping.
	stepDownLimit = time.Second
)

// Work is a function that runs under a lock. It must return when its context ends, and only after
// the goroutines and processes that it has started for the job have stopped.
type Work func(ctx context.Context, lease *Lease) error

// Do acquires the lock, calls work, and releases the lock when work has returned. The context of
// work ends when ctx does, or when the lock is lost.
//
// Do returns the error of work. If the lock was lost, the error also matches [ErrLost], even if work
// has returned nil. A release that is not confirmed is not an error, because the lock then expires.
//
// If work was canceled and has left child processes running, the lock is released when they have
// exited. If work panics, the lock is abandoned, because its goroutines may still be running.
func (c *Client) Do(ctx context.Context, name string, work Work, options ...LockOption) error {
	if work == nil {
		return errNoWork
	}
	lease, err := c.Lock(ctx, name, options...)
	if err != nil {
		return err
	}
	return lease.run(ctx, work)
}

var errNoWork = fail(ErrInvalid, "work is nil; pass the function to run under the lock")

// Lead waits until this client is the leader, and then calls work as [Client.Do] does. It campaigns
// again after the lock was lost, and after an outage. That includes work that returns
// [ErrUnavailable] or [ErrOutcomeUnknown], as [Lease.StoreValue] can.
//
// Lead returns in three cases, and is then no longer the leader:
//   - ctx ends. Lead waits for work to return, and then up to a second for the release. It returns
//     the error of work, or else that of ctx.
//   - work returns by itself, with nil or with an error of its own. Lead returns that result.
//   - Waiting cannot cure an error, such as a wrong password. Lead returns that error.
func (c *Client) Lead(ctx context.Context, name string, work Work, options ...LockOption) error {
	if work == nil {
		return errNoWork
	}
	r := acquireRequest(name, options)
	if r["shared"] != nil || r["of"] != nil || r["once"] != nil || r["wait_ms"] != nil {
		return fail(ErrInvalid, "Lead cannot be combined with WithShared, WithPermits, WithOnce or WithWait; use Do")
	}
	for {
		lease, err := c.acquire(ctx, name, r)
		if err == nil {
			err = lease.run(ctx, work)
		}
		if ctx.Err() != nil {
			if lease != nil {
				// The program may be about to exit, and the end of a container would kill the agent.
				limit, cancel := context.WithTimeout(context.Background(), stepDownLimit)
				_ = lease.Unlock(limit)
				cancel()
			}
			if err == nil {
				return ctx.Err()
			}
			return err
		}
		if !errors.Is(err, ErrLost) && !errors.Is(err, ErrUnavailable) && !errors.Is(err, ErrOutcomeUnknown) {
			return err
		}
		select {
		case <-time.After(campaignPause):
		case <-c.closed:
		case <-ctx.Done():
		}
	}
}

func (l *Lease) run(ctx context.Context, work Work) error {
	defer l.Abandon() // It has an effect only if work does not return.
	workCtx, cancel := withCancelCause(ctx)
	defer cancel(ErrReleased)
	go func() {
		select {
		case <-l.ctx.Done():
			cancel(l.Err())
		case <-workCtx.Done():
		}
	}()

	err := work(workCtx, l)
	wasCanceled := ctx.Err() != nil || errors.Is(err, context.Canceled) || errors.Is(err, context.DeadlineExceeded)
	loss := l.release(ctx, request{"after_children": wasCanceled})
	switch {
	case !errors.Is(loss, ErrLost) || errors.Is(err, ErrLost):
		return err
	case err == nil:
		return loss
	}
	return fail(ErrLost, "%s; the work returned: %w", reason(loss), err)
}
