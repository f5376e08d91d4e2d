package dexlock

import (
	"context"
	"os"
	"strings"
	"syscall"
	"testing"
	"time"
)

func TestAnUnusableProgramIsRefused(t *testing.T) {
	p := newPlace(t)
	for hello, advice := range map[string]string{
		`{"event":"hello","protocol":1,"version":"0.8.0"}`: "needs 0.9.0",
		`{"event":"hello","protocol":1}`:                   "needs 0.9.0",
		`{"event":"hello","protocol":2,"version":"1.0.0"}`: "protocol 2",
		`usage`: "did not start",
	} {
		p.program("echo '" + hello + "'; exec sleep 600")
		c := p.client()
		err := c.Lead(p.ctx, "job", func(context.Context, *Lease) error { return nil })
		p.fails(err, ErrConfig)
		p.check(strings.Contains(err.Error(), advice) && c.agent.lastID == 0, err)
	}
	t.Setenv("DEXLOCK_PROGRAM", p.dir+"/missing")
	p.fails(errorOf(NewClient(WithLocal())), ErrConfig)
}

func TestLeadOutlastsASignalDuringTheAgentsStart(t *testing.T) {
	p := newPlace(t)
	p.program(`mkdir "$0.started" 2>/dev/null && kill -HUP $$; exec dex-lock agent`)
	p.must(p.client().Lead(p.ctx, "job", func(context.Context, *Lease) error { return nil }, endless))
}

func TestUnknownEventsAreIgnored(t *testing.T) {
	p := newPlace(t)
	p.program(`echo '{"event":"hello","protocol":1,"version":"0.10.0"}'
read -r request
echo '{"event":"novel","id":1,"token":"text"}'
echo '{"event":"value","id":1,"value":"text","token":7,"by_holder":true,"novel":[]}'`)
	value, err := p.client().ReadValue(p.ctx, "job")
	p.must(err)
	p.check(*value == Value{"text", 7, true}, value)
}

func TestTheAgentSurvivesSignalsToTheWholeService(t *testing.T) {
	p := parallelPlace(t)
	c := p.client()
	lease := p.lock(c)
	_, process := p.agentOf(c)
	for _, signal := range []os.Signal{syscall.SIGHUP, syscall.SIGINT, syscall.SIGTERM, syscall.SIGUSR1, syscall.SIGUSR2} {
		p.must(process.Signal(signal))
	}
	p.must(lease.Unlock(p.ctx))
}

func TestADeadAgentEndsItsLeasesAndIsReplaced(t *testing.T) {
	p := parallelPlace(t)
	c := p.client()
	lease := p.lock(c)
	other, err := c.Lock(p.ctx, "other", WithOnce("key"), endless)
	p.must(err)
	process := p.hang(c)
	storing := start(func() error { return lease.StoreValue(p.ctx, "text") })
	completing := start(func() error { return other.Complete(p.ctx) })
	waiting := start(func() error { return errorOf(c.Lock(p.ctx, "job")) })
	p.eventually(func() bool { return other.Err() != nil })
	p.hasOpen(lease.agent, 6) // The last one is the ping.
	p.must(process.Kill())

	receive(p, lease.Context().Done())
	p.fails(lease.Err(), ErrLost)
	p.fails(lease.Unlock(p.ctx), ErrLost)
	p.fails(receive(p, storing), ErrOutcomeUnknown)
	p.fails(receive(p, completing), ErrOutcomeUnknown)
	p.fails(receive(p, waiting), ErrUnavailable)
	p.check(len(p.inspect(c).Holders) == 1) // The lease must expire, because its work may be running.
}

func TestAHungAgentBlocksNoCallBeyondItsContext(t *testing.T) {
	p := parallelPlace(t)
	c := p.client()
	lease := p.lock(c)
	process := p.hang(c)
	for i := 0; i < 4; i++ { // These requests fill the pipe.
		p.fails(errorOf(c.ReadValue(p.briefly(), strings.Repeat("x", 60000))), context.DeadlineExceeded)
	}
	p.fails(errorOf(c.Lock(p.briefly(), "other", endless)), context.DeadlineExceeded)
	p.fails(c.Observe(p.briefly(), "job", func(*Value) {}), context.DeadlineExceeded)

	ctx, cancel := context.WithCancel(p.ctx)
	go func() {
		defer cancel()
		for isSent := false; !isSent && p.ctx.Err() == nil; time.Sleep(10 * time.Millisecond) {
			lease.agent.mu.Lock()
			isSent = strings.Contains(string(lease.agent.backlog), "store_value")
			lease.agent.mu.Unlock()
		}
	}()
	p.fails(lease.StoreValue(ctx, "text"), ErrOutcomeUnknown, context.Canceled)
	p.fails(lease.Unlock(ctx), ErrOutcomeUnknown, context.Canceled)

	p.must(process.Signal(syscall.SIGCONT))
	p.must(lease.Unlock(p.ctx))
	p.must(c.Do(p.ctx, "other", func(context.Context, *Lease) error { return nil }))
}

func TestAHungAgentIsReplaced(t *testing.T) {
	if os.Getenv("DEXLOCK_LONG") == "" {
		t.Skip("it waits for half a minute; set DEXLOCK_LONG")
	}
	p := parallelPlace(t)
	c := p.client()
	p.hang(c)
	p.fails(errorOf(c.TryLock(p.ctx, "job")), ErrUnavailable)
	p.lock(c)
}
