//go:build !go1.20

package dexlock

import "context"

// withCancelCause drops the cause, because contexts have none in Go 1.19. Lease.Err returns it.
func withCancelCause(parent context.Context) (context.Context, func(error)) {
	ctx, cancel := context.WithCancel(parent)
	return ctx, func(error) { cancel() }
}
