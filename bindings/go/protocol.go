package dexlock

import (
	"encoding/json"
	"errors"
	"fmt"
	"time"
	"unicode/utf8"
)

// This file has the messages of dex-lock agent, which docs/reference/agent.md describes.

const (
	protocol = 1
	lineMax  = 65536 // bytes in a request
)

type request map[string]any

func (r request) encode() ([]byte, error) {
	for key, value := range r {
		// JSON would replace the invalid bytes, so two different keys could become one.
		if text, isText := value.(string); isText && !utf8.ValidString(text) {
			return nil, fail(ErrInvalid, "%s is not valid UTF-8; encode it, for example in hexadecimal", key)
		}
	}
	line, err := json.Marshal(r)
	if len(line) >= lineMax {
		return nil, fail(ErrInvalid, "the request has %d bytes; shorten its name or value", len(line))
	}
	return append(line, '\n'), err
}

// milliseconds is a duration, or a time since 1970, as events give it.
type milliseconds int64

func (m milliseconds) duration() time.Duration { return time.Duration(m) * time.Millisecond }

// time returns the zero time for null.
func (m milliseconds) time() time.Time {
	if m == 0 {
		return time.Time{}
	}
	return time.UnixMilli(int64(m))
}

// An event has the keys that several kinds of events share. The others are read from its line.
type event struct {
	Event            string
	ID, Lock, Token  uint64
	Error, Text, Why string
	Valid            milliseconds `json:"valid_ms"`
	Remaining        milliseconds `json:"remaining_ms"`
	Locks            []event

	line []byte
	err  error // It is set in a refusal, and in the event that stands for the agent's end.
}

// agentEnded is the name of that event. The agent never sends it.
const agentEnded = "(ended)"

func parseEvent(line []byte) (*event, error) {
	e := &event{line: line}
	// An event of a later version may use one of these keys with another type.
	var otherType *json.UnmarshalTypeError
	if err := json.Unmarshal(line, e); err != nil && !errors.As(err, &otherType) {
		return nil, err
	}
	if e.Event == "refused" {
		e.err = fail(kinds[e.Error], "%s", e.Text)
	}
	return e, nil
}

// reason returns the event's explanation, for use within an error.
func (e *event) reason() string {
	if e.err != nil {
		return reason(e.err)
	}
	return e.Why
}

// checkHello must pass before any request is sent, because an old agent could act on other locks.
func checkHello(program string, line []byte) error {
	var hello struct {
		Event, Version string
		Protocol       int
	}
	if json.Unmarshal(line, &hello) != nil || hello.Event != "hello" {
		return fail(ErrConfig, "%s did not start an agent; see its messages on stderr, "+
			"and check DEXLOCK_PROGRAM and PATH", program)
	}
	if hello.Protocol != protocol {
		return fail(ErrConfig, "%s uses protocol %d, not %d; upgrade dex-lock or this package",
			program, hello.Protocol, protocol)
	}
	var major, minor int
	if _, err := fmt.Sscanf(hello.Version, "%d.%d", &major, &minor); err != nil || major == 0 && minor < 9 {
		return fail(ErrConfig, "%s has version %q, but this package needs 0.9.0 or later; "+
			"upgrade that program as docs/upgrading.md describes", program, hello.Version)
	}
	return nil
}
