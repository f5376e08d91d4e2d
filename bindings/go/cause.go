//go:build go1.20

package dexlock

import "context"

var withCancelCause = context.WithCancelCause
