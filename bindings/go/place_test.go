package dexlock

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"
)

const patience = 2 * time.Minute // Whatever takes milliseconds has failed by then on any machine.

var (
	background = context.Background()
	endless    = WithTimeout(10 * time.Minute) // No test can wait for this lease to expire.
)

// TestMain keeps the tests away from this user's locks and configuration.
func TestMain(m *testing.M) {
	home, err := os.MkdirTemp("", "dexlock")
	if err != nil {
		panic(err)
	}
	if bin := os.Getenv("DEXLOCK_BIN"); bin != "" {
		os.Setenv("PATH", bin+":"+os.Getenv("PATH"))
	}
	for _, entry := range os.Environ() {
		name, _, _ := strings.Cut(entry, "=")
		if strings.HasPrefix(name, "XDG_") || strings.HasPrefix(name, "DEXLOCK_") && name != "DEXLOCK_LONG" {
			os.Unsetenv(name)
		}
	}
	os.Setenv("HOME", home)
	defer os.RemoveAll(home)
	m.Run()
}

// A place is one test's group of servers.
type place struct {
	*testing.T
	ctx          context.Context
	dir, servers string
}

func newPlace(t *testing.T) *place {
	dir, err := os.MkdirTemp("", "dexlock") // The path of t.TempDir can be too long for a socket.
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { os.RemoveAll(dir) })
	ctx, cancel := context.WithTimeout(background, patience)
	t.Cleanup(cancel)
	return &place{t, ctx, dir, "dir:" + dir + "/store"}
}

func parallelPlace(t *testing.T) *place {
	t.Parallel()
	return newPlace(t)
}

// serve starts the native server that the place uses from now on, and returns a function that kills it.
func (p *place) serve() (kill func()) {
	p.servers = "unix:" + p.dir + "/socket"
	server := exec.Command("../../tests/servers/native", "run", p.dir+"/native", "--listen", p.servers)
	server.SysProcAttr = &syscall.SysProcAttr{Setsid: true} // It must not count as another test's work.
	p.must(server.Start())
	kill = func() {
		_ = server.Process.Kill()
		_ = server.Wait()
		os.Remove(p.dir + "/socket")
	}
	p.Cleanup(kill)
	p.eventually(func() bool { return errorOf(os.Stat(p.dir+"/socket")) == nil })
	return kill
}

// client returns a client on a host of its own.
func (p *place) client(options ...ClientOption) *Client {
	p.Helper()
	state, err := os.MkdirTemp(p.dir, "state")
	p.must(err)
	c, err := NewClient(append(options, WithServers(p.servers), WithStateDir(state))...)
	p.must(err)
	p.Cleanup(func() { _ = c.Close() })
	return c
}

func (p *place) lock(c *Client, options ...LockOption) *Lease {
	p.Helper()
	lease, err := c.Lock(p.ctx, "job", append([]LockOption{endless}, options...)...)
	p.must(err)
	p.Cleanup(lease.Abandon)
	return lease
}

func (p *place) inspect(c *Client) *LockInfo {
	p.Helper()
	info, err := c.Inspect(p.ctx, "job")
	p.must(err)
	return info
}

func (p *place) command(arguments ...string) {
	p.Helper()
	command := exec.Command("dex-lock", arguments...)
	command.Env = append(os.Environ(), "DEXLOCK_SERVERS="+p.servers, "DEXLOCK_STATE="+p.dir+"/state")
	if output, err := command.CombinedOutput(); err != nil {
		p.Fatalf("%v: %v: %s", arguments, err, output)
	}
}

func (p *place) breakLock(lease *Lease) {
	p.Helper()
	p.command("break", lease.Name(), "--token", fmt.Sprint(lease.Token()))
}

// program makes new clients start this shell script. The test must not be parallel.
func (p *place) program(script string) {
	path := filepath.Join(p.dir, "program")
	p.must(os.WriteFile(path, []byte("#!/bin/sh\n"+script+"\n"), 0o700))
	p.Setenv("DEXLOCK_PROGRAM", path)
}

func (p *place) agentOf(c *Client) (*agent, *os.Process) {
	p.Helper()
	a, err := c.readyAgent(p.ctx)
	p.must(err)
	a.mu.Lock()
	defer a.mu.Unlock()
	return a, a.process
}

// hang stops the client's agent until the test signals it or ends.
func (p *place) hang(c *Client) *os.Process {
	_, process := p.agentOf(c)
	p.must(process.Signal(syscall.SIGSTOP))
	p.Cleanup(func() { _ = process.Kill() })
	p.eventually(func() bool {
		status, _ := exec.Command("ps", "-o", "state=", "-p", fmt.Sprint(process.Pid)).Output()
		return strings.HasPrefix(string(status), "T")
	})
	return process
}

// hasOpen waits until the agent has this many open requests and leases.
func (p *place) hasOpen(a *agent, count int) {
	p.Helper()
	p.eventually(func() bool {
		a.mu.Lock()
		defer a.mu.Unlock()
		return len(a.handlers) >= count
	})
}

func (p *place) briefly() context.Context {
	ctx, cancel := context.WithTimeout(p.ctx, 50*time.Millisecond)
	p.Cleanup(cancel)
	return ctx
}

func (p *place) eventually(isTrue func() bool) {
	p.Helper()
	for !isTrue() {
		p.must(p.ctx.Err())
		time.Sleep(20 * time.Millisecond)
	}
}

func (p *place) must(err error) {
	p.Helper()
	if err != nil {
		p.Fatal(err)
	}
}

func (p *place) check(isTrue bool, details ...any) {
	p.Helper()
	if !isTrue {
		p.Fatalf("the condition is false: %+v", details)
	}
}

// fails requires that err matches the wanted errors, and no other error of this package.
func (p *place) fails(err error, wanted ...error) {
	p.Helper()
	matches := map[error]bool{ErrClosed: false, ErrReleased: false}
	for _, kind := range kinds {
		matches[kind] = false
	}
	for _, kind := range wanted {
		matches[kind] = true
	}
	for kind, isWanted := range matches {
		if errors.Is(err, kind) != isWanted {
			p.Fatalf("got %v, but wanted %v", err, wanted)
		}
	}
}

func receive[T any](p *place, from <-chan T) (value T) {
	p.Helper()
	select {
	case value = <-from:
	case <-p.ctx.Done():
		p.Fatal("gave up waiting")
	}
	return value
}

func start(call func() error) <-chan error {
	result := make(chan error, 1)
	go func() { result <- call() }()
	return result
}

func errorOf[T any](_ T, err error) error { return err }
