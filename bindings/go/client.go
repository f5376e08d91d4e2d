// Package dexlock lets only one process at a time run a piece of code, across any number of hosts.
//
// A [Client] starts the program "dex-lock agent", which holds and renews its locks. Every program
// and command that uses the same servers shares the same locks.
//
// [Client.Do] runs a function under a lock, and [Client.Lead] is a complete leader loop.
// [Client.Lock] and [Client.TryLock] return a [Lease] that you release yourself.
package dexlock

import (
	"context"
	"os/exec"
	"sync"
	"time"
)

// closeLimit is how long Close waits for the last releases.
const closeLimit = 5 * time.Second

// A Client takes locks on one group of servers. It is safe for concurrent use, and its calls are
// rivals: a second request for an exclusive lock waits, even if it comes from the same goroutine.
type Client struct {
	// The settings are hidden in a function, so that printing a Client cannot show a password.
	command func() *exec.Cmd
	closed  chan struct{}

	mu    sync.Mutex
	agent *agent
}

// NewClient returns a client for the locks that the options select. It needs [WithServers],
// [WithConfigDir], [WithLocal] or [WithHostConfig].
//
// The client copies the environment now, but connects at its first request. That request therefore
// reports a wrong address or password.
func NewClient(options ...ClientOption) (*Client, error) {
	command, err := agentCommand(options)
	if err != nil {
		return nil, err
	}
	return &Client{command: command, closed: make(chan struct{})}, nil
}

// Close refuses new requests with [ErrClosed], and ends the calls that wait for a lock or observe
// one. It never releases a lock. A lease stays valid until you unlock it, and the client's helper
// process exits after the last one.
//
// If no lease is left, Close waits up to five seconds for releases that are still in progress.
// Call it before your program exits, because the end of a container would cut them short.
func (c *Client) Close() error {
	c.mu.Lock()
	if !isClosed(c.closed) {
		close(c.closed)
	}
	a := c.agent
	c.mu.Unlock()
	if a == nil || a.retire() > 0 {
		return nil
	}
	limit := time.NewTimer(closeLimit)
	defer limit.Stop()
	select {
	case <-a.ended:
		return nil
	case <-limit.C:
		return fail(ErrOutcomeUnknown, "the client's last requests did not finish within %v; "+
			"a lock that they fail to release expires by itself", closeLimit)
	}
}

// readyAgent returns the agent for a new request. It starts one if the previous one has ended.
func (c *Client) readyAgent(ctx context.Context) (*agent, error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	a, err := c.currentAgent()
	if err != nil {
		return nil, err
	}
	select {
	case <-a.ready:
		return a, nil
	case <-a.ended:
		return nil, a.err
	case <-c.closed:
		return nil, ErrClosed
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

func (c *Client) currentAgent() (a *agent, err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if isClosed(c.closed) {
		return nil, ErrClosed
	}
	if c.agent == nil || isClosed(c.agent.ended) {
		c.agent, err = startAgent(c.command)
	}
	return c.agent, err
}

func isClosed(signal <-chan struct{}) bool {
	select {
	case <-signal:
		return true
	default:
		return false
	}
}
