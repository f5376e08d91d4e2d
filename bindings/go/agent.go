package dexlock

import (
	"bufio"
	"os"
	"os/exec"
	"sync"
	"syscall"
	"time"
)

const (
	pingPeriod = 2 * time.Second
	// Silence is counted in periods, so that a pause of this program is not blamed on the agent.
	silentPeriodsMax = 15
)

// A handler receives the events of one request until it returns true. It runs with the agent's
// mutex held, so it must not block.
type handler func(*event) (isLast bool)

// An agent is one process of dex-lock agent. No method waits for that process.
type agent struct {
	input, output *os.File
	ready         chan struct{} // It is closed when requests may be sent.
	ended         chan struct{} // It is closed when err has been set.
	err           error

	mu            sync.Mutex // It also guards the state of the agent's leases.
	process       *os.Process
	lastID        uint64
	handlers      map[uint64]handler
	leases        map[*Lease]struct{} // Their work may still be running.
	backlog       []byte              // These requests did not fit into the pipe.
	silentPeriods int
	isRetired     bool // The agent is to exit when no request is open.
	isExiting     bool
}

func startAgent(command func() *exec.Cmd) (*agent, error) {
	stdin, input, err := os.Pipe()
	if err != nil {
		return nil, fail(nil, "cannot start dex-lock agent: %w", err)
	}
	output, stdout, err := os.Pipe()
	if err != nil {
		stdin.Close()
		input.Close()
		return nil, fail(nil, "cannot start dex-lock agent: %w", err)
	}
	a := &agent{
		input: input, output: output, ready: make(chan struct{}), ended: make(chan struct{}),
		handlers: map[uint64]handler{}, leases: map[*Lease]struct{}{},
	}
	go a.run(command, stdin, stdout)
	go a.watch()
	return a, nil
}

func (a *agent) run(prepare func() *exec.Cmd, stdin, stdout *os.File) {
	command := prepare()
	command.Stdin, command.Stdout = stdin, stdout
	err := command.Start()
	stdin.Close()
	stdout.Close()
	if err != nil {
		err = fail(nil, "cannot start dex-lock agent: %w; check DEXLOCK_PROGRAM and PATH", err)
	} else {
		defer command.Wait()
		a.mu.Lock()
		a.process = command.Process
		a.mu.Unlock()
		err = a.read(command.Path)
		if !isClosed(a.ready) && diedOfServiceSignal(command) {
			err = fail(ErrUnavailable, "a signal ended dex-lock agent while it was starting; try again")
		}
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.isExiting {
		a.process = nil // It may close its output before it has cleaned up.
	}
	a.end(err)
}

// diedOfServiceSignal ends a program that has failed to start. An agent ignores the signals that are
// sent to a whole service, but only after its first milliseconds.
func diedOfServiceSignal(command *exec.Cmd) bool {
	_ = command.Process.Kill()
	if _ = command.Wait(); command.ProcessState == nil {
		return false
	}
	switch command.ProcessState.Sys().(syscall.WaitStatus).Signal() {
	case syscall.SIGHUP, syscall.SIGINT, syscall.SIGQUIT, syscall.SIGTERM, syscall.SIGUSR1, syscall.SIGUSR2:
		return true
	}
	return false
}

// read passes events to their handlers, and returns why it has stopped.
func (a *agent) read(program string) error {
	lines := bufio.NewReader(a.output)
	hello, _ := lines.ReadSlice('\n')
	if err := checkHello(program, hello); err != nil {
		return err
	}
	close(a.ready)
	for {
		line, err := lines.ReadBytes('\n')
		if err != nil {
			return fail(ErrUnavailable, "dex-lock agent has exited; see its messages on stderr, and try again")
		}
		e, err := parseEvent(line)
		if err != nil {
			return fail(ErrUnavailable, "dex-lock agent printed a line that is not JSON; check DEXLOCK_PROGRAM")
		}
		a.mu.Lock()
		a.silentPeriods = 0
		switch e.Event {
		case "renewed":
			for _, renewal := range e.Locks {
				a.deliver(renewal.Lock, &event{Event: "renewed", Valid: renewal.Valid})
			}
		case "overdue", "lost":
			a.deliver(e.Lock, e)
		default:
			a.deliver(e.ID, e)
		}
		a.mu.Unlock()
	}
}

// watch ends an agent that hangs, so that the next request gets a new one.
func (a *agent) watch() {
	ticker := time.NewTicker(pingPeriod)
	defer ticker.Stop()
	for {
		select {
		case <-a.ended:
			return
		case <-ticker.C:
			a.mu.Lock()
			a.countSilence()
			a.mu.Unlock()
		}
	}
}

// ask sends a request, and returns a channel for its reply or refusal.
func (a *agent) ask(r request, reply string) (<-chan *event, error) {
	replies := make(chan *event, 1)
	_, err := a.send(r, func(e *event) bool {
		if e.Event != reply && e.err == nil {
			return false
		}
		replies <- e
		return true
	})
	return replies, err
}

// retire makes the agent exit when no request is open, and returns the number of its leases.
func (a *agent) retire() int {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.isRetired = true
	a.exitIfUnused()
	return len(a.leases)
}

// send returns the ID of the request. After an error, nothing has been sent.
//
// The caller of this method, and of all below except flush, must hold the mutex.
func (a *agent) send(r request, handle handler) (uint64, error) {
	if a.isExiting {
		return 0, ErrClosed
	}
	if a.err != nil {
		return 0, a.err
	}
	a.lastID++
	r["id"], r["warn_local"] = a.lastID, true
	line, err := r.encode()
	if err != nil {
		return 0, err
	}
	a.handlers[a.lastID] = handle
	a.write(line)
	return a.lastID, nil
}

// write passes the line to the pipe before it returns, unless the pipe is full. A release thus
// reaches the agent even if the program exits immediately afterward.
func (a *agent) write(line []byte) {
	if len(a.backlog) == 0 {
		if pipe, err := a.input.SyscallConn(); err == nil {
			_ = pipe.Write(func(fd uintptr) bool {
				if written, _ := syscall.Write(int(fd), line); written > 0 {
					line = line[written:]
				}
				return true
			})
		}
		if len(line) > 0 {
			go a.flush()
		}
	}
	a.backlog = append(a.backlog, line...)
}

func (a *agent) flush() {
	a.mu.Lock()
	defer a.mu.Unlock()
	for len(a.backlog) > 0 {
		lines := a.backlog
		a.mu.Unlock()
		_, _ = a.input.Write(lines) // The end of the output reports that the agent has exited.
		a.mu.Lock()
		a.backlog = a.backlog[len(lines):]
	}
}

func (a *agent) deliver(id uint64, e *event) {
	if handle := a.handlers[id]; handle != nil && handle(e) {
		a.forget(id)
	}
}

func (a *agent) forget(id uint64) {
	delete(a.handlers, id)
	a.exitIfUnused()
}

// cancel ends a request unless it has been refused. The agent releases a lock that it has already
// granted, so a grant that is still on its way does not leak.
func (a *agent) cancel(id uint64) {
	if a.handlers[id] != nil {
		_, _ = a.ask(request{"do": "cancel", "request": id}, "cancelled")
		a.forget(id)
	}
}

func (a *agent) exitIfUnused() {
	if a.isRetired && len(a.handlers) == 0 {
		_, _ = a.send(request{"do": "exiting"}, func(*event) bool {
			a.input.Close()
			return true
		})
		a.isExiting = true
	}
}

func (a *agent) countSilence() {
	isReady := isClosed(a.ready)
	if isReady && len(a.handlers) == 0 && !a.isExiting {
		return
	}
	a.silentPeriods++
	if isReady && a.silentPeriods == 1 {
		_, _ = a.ask(request{"do": "remaining", "lock": 0}, "refused")
	}
	if a.silentPeriods <= silentPeriodsMax {
		return
	}
	for lease := range a.leases {
		if lease.state() == nil {
			return // The agent may recover in time to renew this lease.
		}
	}
	var kind error // A program that never starts would not do better the next time.
	if isReady {
		kind = ErrUnavailable
	}
	a.end(fail(kind, "dex-lock agent did not respond for %v, and was killed; check whether "+
		"something stops it or starves it of CPU", silentPeriodsMax*pingPeriod))
}

func (a *agent) end(err error) {
	if a.err == nil {
		a.err = err
		close(a.ended)
		for id := range a.handlers {
			a.deliver(id, &event{Event: agentEnded, err: err})
		}
	}
	// Work may still be running, so the leases must expire. The end of the input could release them.
	if a.process != nil {
		_ = a.process.Kill()
	}
	a.input.Close()
	a.output.Close()
}
