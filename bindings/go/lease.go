package dexlock

import (
	"context"
	"errors"
	"time"
)

// A lease counts as lost when a tenth of its length is left, or marginMax if that is less. Its
// context is thus canceled before the deadline, even if the timer is late.
const marginMax = time.Second

// A Lease is a lock that you hold. It is renewed in the background until you release it, and is safe
// for concurrent use.
type Lease struct {
	agent    *agent
	name     string
	ctx      context.Context
	cancel   func(cause error)
	grant    chan *event   // It receives the reply to the request for the lock.
	released chan struct{} // It is closed when releaseErr has been set.

	// The agent's mutex guards these fields.
	id, token   uint64
	origin      time.Time     // The agent received the request no earlier than this.
	valid       time.Duration // The deadline is this long after origin.
	margin      time.Duration
	timer       *time.Timer
	obstacle    string // This is why the grant or a renewal is taking long.
	loss        error
	isReleasing bool
	isDone      bool // The release marks the job as done.
	releaseErr  error
}

// valuesOnly is a context that never ends.
type valuesOnly struct {
	context.Context
	values context.Context
}

func (v valuesOnly) Value(key any) any { return v.values.Value(key) }

func newLease(values context.Context, a *agent, name string) *Lease {
	l := &Lease{agent: a, name: name, grant: make(chan *event, 1), released: make(chan struct{})}
	l.ctx, l.cancel = withCancelCause(valuesOnly{context.Background(), values})
	return l
}

// Name returns the name of the lock.
func (l *Lease) Name() string { return l.name }

// Token returns the fencing token, which is higher than that of every earlier holder. Send it with
// each write, so that the resource can reject a former holder.
func (l *Lease) Token() uint64 { return l.token }

// Context returns a context that is canceled when the lock is lost or released. If renewals fail,
// or if the agent hangs or dies, that happens before the lease expires. [Lease.Err] returns the
// reason, and so does context.Cause from Go 1.20 on.
//
// The context has the values of the one that acquired the lock, but does not end with it.
func (l *Lease) Context() context.Context { return l.ctx }

// Err returns nil while you hold the lock, and afterward an error that matches [ErrLost] or
// [ErrReleased]. It reads the clock but contacts no server, so you can call it before each step.
func (l *Lease) Err() error {
	l.agent.mu.Lock()
	defer l.agent.mu.Unlock()
	return l.state()
}

// Remaining returns how long the lease lasts without another renewal, or 0 if it has ended.
func (l *Lease) Remaining() time.Duration {
	l.agent.mu.Lock()
	defer l.agent.mu.Unlock()
	if left := l.left(); l.state() == nil {
		return left
	}
	return 0
}

// StoreValue stores a text with the lock, such as the address of a leader. After
// [ErrOutcomeUnknown] the write may still take effect, but never after a later holder's.
func (l *Lease) StoreValue(ctx context.Context, text string) error {
	var replies <-chan *event
	l.agent.mu.Lock()
	err := l.state()
	if err == nil {
		err = ctx.Err()
	}
	if err == nil {
		replies, err = l.agent.ask(request{"do": "store_value", "lock": l.id, "value": text}, "stored")
	}
	l.agent.mu.Unlock()
	if err != nil {
		return err
	}
	const unknown = "the value of the lock %s may have been stored, so read it to find out: "
	select {
	case e := <-replies:
		if e.Event == agentEnded {
			return fail(ErrOutcomeUnknown, unknown+"%s", l.name, e.reason())
		}
		return e.err
	case <-ctx.Done():
		return fail(ErrOutcomeUnknown, unknown+"%w", l.name, ctx.Err())
	}
}

// Unlock releases the lock, so call it only after the work has stopped. The release goes ahead even
// if ctx has ended, because ctx limits only the wait for the confirmation.
//
// [ErrLost] means that another client may have held the lock during your work. After
// [ErrOutcomeUnknown], the lock is released or expires by itself. Further calls of Unlock and
// [Lease.Complete] change nothing, and report the result of the first.
func (l *Lease) Unlock(ctx context.Context) error { return l.release(ctx, request{}) }

// Complete records that the job of [WithOnce] is done, and releases the lock as [Lease.Unlock] does.
// Nothing else marks a job as done. After an error the job may run again. Complete fails with
// [ErrLost] if the lock has been lost, and with [ErrReleased] if it was released as not done.
func (l *Lease) Complete(ctx context.Context) error { return l.release(ctx, request{"done": true}) }

// Abandon stops the renewals, so that other clients must wait for the timeout and the stop timeout.
// Use it instead of [Lease.Unlock] if some of the work may still be running.
func (l *Lease) Abandon() {
	l.agent.mu.Lock()
	defer l.agent.mu.Unlock()
	l.giveUp(request{"do": "abandon"})
	l.cancel(l.state())
}

func (l *Lease) release(ctx context.Context, r request) error {
	r["do"] = "release"
	l.agent.mu.Lock()
	if r["done"] == true && l.isReleasing && !l.isDone {
		defer l.agent.mu.Unlock()
		return l.state()
	}
	l.giveUp(r)
	l.agent.mu.Unlock()
	select {
	case <-l.released:
	case <-ctx.Done():
	}

	// The lease's context ends only now, because ctx may be derived from it.
	l.agent.mu.Lock()
	defer l.agent.mu.Unlock()
	defer l.cancel(l.state())
	switch {
	case l.loss != nil:
		return l.loss
	case isClosed(l.released):
		return l.releaseErr
	}
	return fail(ErrOutcomeUnknown, "the release of the lock %s is not confirmed yet: %w", l.name, ctx.Err())
}

// giveUp sends the request that ends the lease, unless that has been done.
//
// The caller of this method, and of all below except onTimer, must hold the agent's mutex.
func (l *Lease) giveUp(r request) {
	if l.isReleasing {
		return
	}
	if l.state() != nil {
		// Work that was interrupted is not done, and may have left child processes behind.
		delete(r, "done")
		if r["do"] == "release" {
			r["after_children"] = true
		}
	}
	l.isReleasing, l.isDone = true, r["done"] == true
	r["lock"] = l.id
	delete(l.agent.leases, l)
	if _, err := l.agent.send(r, l.handleRelease); err != nil {
		l.handleRelease(&event{err: err})
	}
}

func (l *Lease) handleRelease(e *event) (isLast bool) {
	switch {
	case errors.Is(e.err, ErrLost):
		l.lose(e.reason())
	case e.err == nil && e.Event == "waiting":
		l.agent.leases[l] = struct{}{} // The agent keeps the lock for child processes of the work.
	case e.err == nil && e.Event != "released" && e.Event != "abandoned":
		return false
	}
	if !isClosed(l.released) {
		if e.err != nil || e.Event == "waiting" {
			l.releaseErr = fail(ErrOutcomeUnknown, "the release of the lock %s is not confirmed: %s",
				l.name, e.reason())
		}
		l.timer.Stop()
		close(l.released)
	}
	if e.Event == "waiting" {
		return false
	}
	delete(l.agent.leases, l)
	l.agent.forget(l.id)
	return true
}

func (l *Lease) handle(e *event) (isLast bool) {
	switch e.Event {
	case "waiting", "overdue":
		l.obstacle = e.Why
	case "held", "renewed":
		l.obstacle = ""
		l.extend(e.Valid)
	case "lost":
		l.lose(e.Why)
	case agentEnded:
		if !l.isReleasing {
			l.lose(e.reason())
		}
	}
	if e.Event == "held" || e.err != nil {
		select {
		case l.grant <- e:
		default:
		}
	}
	return e.err != nil
}

// begin hands a granted lease over to the caller, unless it has been lost meanwhile.
func (l *Lease) begin(held *event) error {
	l.token, l.margin = held.Token, held.Remaining.duration()/10
	if l.margin > marginMax {
		l.margin = marginMax
	}
	if err := l.state(); err != nil {
		return err
	}
	l.agent.leases[l] = struct{}{}
	l.timer = time.AfterFunc(l.left(), l.onTimer)
	return nil
}

func (l *Lease) onTimer() {
	l.agent.mu.Lock()
	defer l.agent.mu.Unlock()
	if left := l.left(); left <= 0 {
		l.cancel(l.state())
	} else if !isClosed(l.released) {
		l.timer.Reset(left)
	}
}

func (l *Lease) extend(valid milliseconds) {
	if valid.duration() > l.valid {
		l.valid = valid.duration()
	}
}

func (l *Lease) left() time.Duration { return l.valid - l.margin - time.Since(l.origin) }

func (l *Lease) state() error {
	if l.loss == nil && !l.isReleasing && l.left() <= 0 {
		if l.obstacle == "" {
			l.obstacle = "the agent did not report a renewal in time"
		}
		l.lose(l.obstacle)
	}
	if l.loss == nil && l.isReleasing {
		return ErrReleased
	}
	return l.loss
}

func (l *Lease) lose(why string) {
	if l.loss == nil {
		l.loss = fail(ErrLost, "the lock %s is lost: %s", l.name, why)
		l.cancel(l.loss)
	}
}
