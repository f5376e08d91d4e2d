package dexlock

import (
	"context"
	"encoding/json"
	"time"
)

// LockInfo is the state of a lock, as [Client.Inspect] returns it.
type LockInfo struct {
	Holders      []Holder // A holder that has crashed is listed until another client takes over.
	Waiters      []Party  // These are the first 64 or so, in the order of the queue.
	WaiterCount  int      // This includes the waiters that are not listed.
	Reservations []Reservation
	Closed       string // This says why the lock grants nothing, as when it is frozen.
}

// A Party is a client that holds, awaits or has reserved a lock.
type Party struct {
	Who         string // This has the form "user@host pid PID COMMAND".
	Shared      bool
	Permits, Of int // Both are 0 unless the lock is a semaphore.
}

// A Holder holds a lock. Since and SilentFor are zero if the store does not know them.
type Holder struct {
	Party
	Token     uint64
	Timeout   time.Duration
	Since     time.Time
	SilentFor time.Duration // The store has received no renewal for this long.
	StandIn   bool          // This lease covers one that the store may have forgotten, as in a failover.
}

// A Reservation keeps a lock for one key. Until is zero if it has no end.
type Reservation struct {
	Party
	Key, Note    string
	Since, Until time.Time
}

// A Value is a text that a holder has stored with [Lease.StoreValue].
type Value struct {
	Text     string
	Token    uint64 // This is the token of the writer.
	ByHolder bool   // The writer still holds the lock.
}

// partyKeys has the keys of a holder, a waiter and a reservation.
type partyKeys struct {
	Who, Mode, Key, Note string
	Permits, Of          int
	Token                uint64
	Timeout              milliseconds `json:"timeout_ms"`
	Since                milliseconds `json:"since_ms"`
	Until                milliseconds `json:"until_ms"`
	Silent               milliseconds `json:"silent_ms"`
	StandIn              bool         `json:"stand_in"`
}

func (k partyKeys) party() Party { return Party{k.Who, k.Mode == "shared", k.Permits, k.Of} }

// Inspect returns the holders and waiters of a lock. It acquires nothing, and creates nothing in the
// store. The result may already be outdated, so never use it in place of acquiring the lock.
func (c *Client) Inspect(ctx context.Context, name string) (*LockInfo, error) {
	var keys struct {
		Holders, Waiters, Reservations []partyKeys
		WaiterCount                    int `json:"waiter_count"`
		Closed                         string
	}
	if err := c.query(ctx, request{"do": "inspect", "name": name}, "inspected", &keys); err != nil {
		return nil, err
	}
	info := &LockInfo{WaiterCount: keys.WaiterCount, Closed: keys.Closed}
	for _, k := range keys.Holders {
		info.Holders = append(info.Holders,
			Holder{k.party(), k.Token, k.Timeout.duration(), k.Since.time(), k.Silent.duration(), k.StandIn})
	}
	for _, k := range keys.Waiters {
		info.Waiters = append(info.Waiters, k.party())
	}
	for _, k := range keys.Reservations {
		info.Reservations = append(info.Reservations,
			Reservation{k.party(), k.Key, k.Note, k.Since.time(), k.Until.time()})
	}
	return info, nil
}

type valueKeys struct {
	Value    *string
	Token    uint64
	ByHolder bool `json:"by_holder"`
}

func (k valueKeys) value() *Value {
	if k.Value == nil {
		return nil
	}
	return &Value{*k.Value, k.Token, k.ByHolder}
}

// ReadValue returns the value of a lock, or nil if none is stored.
func (c *Client) ReadValue(ctx context.Context, name string) (*Value, error) {
	var keys valueKeys
	if err := c.query(ctx, request{"do": "read_value", "name": name}, "value", &keys); err != nil {
		return nil, err
	}
	return keys.value(), nil
}

// Observe calls onChange with the value that the current holder has stored, now and after each
// change. The leader is nil if no client holds the lock, or if the holder has stored nothing. While
// onChange runs, only the latest change is kept.
//
// Observe continues during an outage. It returns when ctx ends, when waiting cannot cure an error,
// or with [ErrUnavailable] when the agent has died.
func (c *Client) Observe(ctx context.Context, name string, onChange func(leader *Value)) error {
	if onChange == nil {
		return fail(ErrInvalid, "onChange is nil; pass the function that receives each leader")
	}
	a, err := c.readyAgent(ctx)
	if err != nil {
		return err
	}
	latest := make(chan *event, 1)
	a.mu.Lock()
	id, err := a.send(request{"do": "observe", "name": name}, func(e *event) bool {
		if e.Event == "leader" || e.err != nil {
			select {
			case <-latest:
			default:
			}
			latest <- e
		}
		return e.err != nil
	})
	a.mu.Unlock()
	if err != nil {
		return err
	}
	defer func() {
		a.mu.Lock()
		defer a.mu.Unlock()
		a.cancel(id)
	}()
	for {
		keys := valueKeys{ByHolder: true}
		if err := c.decodeNext(ctx, latest, &keys); err != nil {
			return err
		}
		onChange(keys.value())
	}
}

func (c *Client) query(ctx context.Context, r request, reply string, keys any) error {
	a, err := c.readyAgent(ctx)
	if err != nil {
		return err
	}
	a.mu.Lock()
	replies, err := a.ask(r, reply)
	a.mu.Unlock()
	if err != nil {
		return err
	}
	return c.decodeNext(ctx, replies, keys)
}

func (c *Client) decodeNext(ctx context.Context, events <-chan *event, keys any) error {
	e, err := c.await(ctx, events)
	if err != nil {
		return err
	}
	return json.Unmarshal(e.line, keys)
}
