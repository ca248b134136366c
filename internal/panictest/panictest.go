// Package panictest lets a test harness run outside of a Go test, as for weir test and the previews of flows.
//
// Concurrency: values share nothing. Durability: none.
package panictest

import (
	"context"
	"fmt"
	"testing"
)

// New returns a testing.TB that panics where a test would fail. It has only the methods that streamtest calls.
func New(ctx context.Context) testing.TB { return tb{ctx: ctx} }

type tb struct {
	testing.TB
	ctx context.Context
}

func (t tb) Context() context.Context { return t.ctx }

func (tb) Fatalf(format string, args ...any) {
	if format == "%v" {
		panic(args[0]) // an error keeps its type
	}
	panic(fmt.Sprintf(format, args...))
}

func (tb) Helper()                           {}
func (tb) Fatal(args ...any)                 { panic(fmt.Sprint(args...)) }
func (tb) Errorf(format string, args ...any) { panic(fmt.Sprintf(format, args...)) }
func (tb) Logf(string, ...any)               {}
