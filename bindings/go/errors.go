package dexlock

import (
	"errors"
	"fmt"
	"strings"
)

// Test for these errors with [errors.Is]. A call that ends with its context returns an error that
// matches the context's.
var (
	// ErrBusy means that another client holds the lock. An outage never matches it.
	ErrBusy = errors.New("dexlock: another client holds the lock")
	// ErrUnavailable means that too few servers respond, or that the agent has died. Try again later.
	ErrUnavailable = errors.New("dexlock: the lock servers are unavailable")
	// ErrLost means that the lease has expired, or that an operator broke the lock. Stop the work.
	ErrLost = errors.New("dexlock: the lock is lost")
	// ErrReleased means that the lease was used after its release.
	ErrReleased = errors.New("dexlock: the lock has been released; acquire it again")
	// ErrOutcomeUnknown means that a change may have taken effect, or may still do so.
	ErrOutcomeUnknown = errors.New("dexlock: the outcome is unknown")
	// ErrAlreadyDone means that the job of [WithOnce] is done.
	ErrAlreadyDone = errors.New("dexlock: the job is already done")
	// ErrClosed means that [Client.Close] has been called.
	ErrClosed = errors.New("dexlock: the client is closed; create another one")
	// ErrInvalid means that a name, a value or an option of the call is invalid.
	ErrInvalid = errors.New("dexlock: an argument is invalid")
	// ErrConfig means that the client's settings are invalid, or do not match the servers.
	ErrConfig = errors.New("dexlock: the configuration is invalid")
	// ErrPermission means that a server denies the request, as it does after a wrong password.
	ErrPermission = errors.New("dexlock: permission is denied")
)

// kinds maps the error codes of the agent. The other codes match none of these errors.
var kinds = map[string]error{
	"held_by_other":   ErrBusy,
	"no_quorum":       ErrUnavailable,
	"store_busy":      ErrUnavailable,
	"lease_lost":      ErrLost,
	"outcome_unknown": ErrOutcomeUnknown,
	"done_already":    ErrAlreadyDone,
	"bad_argument":    ErrInvalid,
	"bad_config":      ErrConfig,
	"not_permitted":   ErrPermission,
}

const prefix = "dexlock: "

// A failure matches both its kind and its cause. Either can be nil.
type failure struct {
	text        string
	kind, cause error
}

// fail formats the text like fmt.Errorf, and takes the cause from a %w in it.
func fail(kind error, format string, arguments ...any) error {
	err := fmt.Errorf(format, arguments...)
	return &failure{text: err.Error(), kind: kind, cause: errors.Unwrap(err)}
}

func (f *failure) Error() string        { return prefix + f.text }
func (f *failure) Is(target error) bool { return target == f.kind }
func (f *failure) Unwrap() error        { return f.cause }

// reason returns the text of an error for use within another one.
func reason(err error) string { return strings.TrimPrefix(err.Error(), prefix) }
