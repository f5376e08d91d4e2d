package dexlock

import (
	"context"
	"errors"
	"os/exec"
	"testing"
)

func TestTheLockOutlastsCanceledWorkAndItsChildren(t *testing.T) {
	p := newPlace(t) // The processes of parallel tests would count as children of the work.
	c, rival := p.client(), p.client()
	isBusy := func() bool { return errors.Is(errorOf(rival.TryLock(p.ctx, "job")), ErrBusy) }
	child := exec.Command("sleep", "600")
	ctx, cancel := context.WithCancel(p.ctx)
	defer cancel()
	var held *Lease
	p.fails(c.Do(ctx, "job", func(ctx context.Context, lease *Lease) error {
		held = lease
		p.must(child.Start())
		t.Cleanup(func() { _ = child.Process.Kill() })
		cancel()
		receive(p, ctx.Done())
		p.check(isBusy() && lease.Err() == nil)
		return ctx.Err()
	}, endless), context.Canceled)
	p.fails(held.Unlock(p.ctx), ErrOutcomeUnknown)
	p.must(c.Close())
	p.check(isBusy())
	p.must(child.Process.Kill())
	_ = child.Wait()
	p.lock(rival)
	receive(p, held.agent.ended)
}

func TestAPanicAbandonsTheLock(t *testing.T) {
	p := parallelPlace(t)
	c := p.client()
	var held *Lease
	defer func() {
		p.check(recover() == "bug")
		receive(p, held.released)
		p.check(held.Context().Err() != nil && len(p.inspect(c).Holders) == 1)
	}()
	_ = c.Do(p.ctx, "job", func(_ context.Context, lease *Lease) error {
		held = lease
		panic("bug")
	}, endless)
}

func TestDoReportsALossThatTheWorkIgnored(t *testing.T) {
	p := parallelPlace(t)
	c := p.client()
	for _, result := range []error{nil, errors.New("the work failed")} {
		err := c.Do(p.ctx, "job", func(_ context.Context, lease *Lease) error {
			p.breakLock(lease)
			return result
		}, endless)
		p.fails(err, ErrLost)
		p.check(result == nil || errors.Is(err, result), err)
	}
}

func TestLeadCampaignsAgainAndStepsDown(t *testing.T) {
	p := parallelPlace(t)
	kill := p.serve()
	c := p.client()
	ctx, cancel := context.WithCancel(p.ctx)
	defer cancel()
	terms, mayReturn := make(chan *Lease, 8), make(chan struct{}, 8)
	leading := start(func() error {
		return c.Lead(ctx, "job", func(ctx context.Context, lease *Lease) error {
			terms <- lease
			<-ctx.Done()
			<-mayReturn
			return nil
		}, endless)
	})
	first := receive(p, terms)
	kill()
	_, process := p.agentOf(c)
	p.must(process.Kill())
	receive(p, first.Context().Done())
	mayReturn <- struct{}{}
	replacement, _ := p.agentOf(c)
	p.hasOpen(replacement, 1)
	p.serve()
	p.breakLock(first)

	second := receive(p, terms)
	p.check(second.Token() > first.Token())
	cancel()
	p.check(p.inspect(c).Holders[0].Token == second.Token() && len(leading) == 0)
	mayReturn <- struct{}{}
	p.check(errors.Is(receive(p, leading), context.Canceled))
	p.lock(c)
}

func TestLeadReturnsWhatWaitingCannotCure(t *testing.T) {
	p := parallelPlace(t)
	results := []error{ErrUnavailable, errors.New("the work failed")}
	calls := 0
	work := func(context.Context, *Lease) error {
		calls++
		return results[calls-1]
	}
	p.check(p.client().Lead(p.ctx, "job", work, endless) == results[1])

	stranger := p.client(WithGroup("0123456789abcdef01234567"))
	p.fails(stranger.Lead(p.ctx, "job", work), ErrConfig)
	p.fails(stranger.Observe(p.ctx, "job", func(*Value) {}), ErrConfig)
}
