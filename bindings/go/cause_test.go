//go:build go1.20

package dexlock

import (
	"context"
	"testing"
)

func TestTheContextsHaveTheLossAsTheirCause(t *testing.T) {
	p := parallelPlace(t)
	c := p.client()
	p.fails(c.Do(p.ctx, "job", func(ctx context.Context, lease *Lease) error {
		_, process := p.agentOf(c)
		p.must(process.Kill())
		receive(p, ctx.Done())
		p.fails(context.Cause(ctx), ErrLost)
		p.fails(context.Cause(lease.Context()), ErrLost)
		return ctx.Err()
	}, endless), ErrLost, context.Canceled)
}
