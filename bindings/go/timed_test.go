package dexlock

import (
	"syscall"
	"testing"
	"time"
)

// The subject of these tests is a real deadline, so they must not run on a busy machine.

func TestTimedTheContextEndsBeforeARivalStartsIfTheAgentHangs(t *testing.T) {
	p := parallelPlace(t)
	p.serve() // An agent that is stopped during a write to a directory would block the rival.
	c := p.client()
	lease := p.lock(c, WithTimeout(5*time.Second))
	p.hang(c)
	p.lock(p.client())
	p.check(lease.Context().Err() != nil)
	p.fails(lease.Err(), ErrLost)
}

func TestTimedARequestThatIsReadLateGetsItsWholeLease(t *testing.T) {
	p := parallelPlace(t)
	c := p.client()
	process := p.hang(c)
	time.AfterFunc(5*time.Second, func() { _ = process.Signal(syscall.SIGCONT) })
	lease := p.lock(c, WithTimeout(5*time.Second))
	left := lease.Remaining()
	p.check(time.Second < left && left < 5*time.Second, left)
}
