package actors

import (
	"errors"
	"fmt"
	"regexp"
	"runtime/debug"
	"strings"

	"github.com/weirstream/weir/actors/subtask"
	"github.com/weirstream/weir/stream/spi"
)

// This file turns a panic into an error that a job's author can act on. User code and connectors run inside the worker,
// so their panic must fail only their attempt, not the process. The error's first line has the panic's value, the key
// or row if it is known, and the innermost line of the user's own code. The whole stack follows.

// panicError returns the error for a recovered panic. input describes what the operator was processing, or is "". It
// must be called in the deferred function, while the panicking frames are still on the stack.
func panicError(r any, input string) error {
	stack := string(debug.Stack())
	// The panic was recovered elsewhere and raised again, and carries its original stack.
	if p, ok := r.(spi.Panic); ok {
		r, stack = p.Value, p.Stack
	}
	text := fmt.Sprintf("panic: %v", r)
	if input != "" {
		text += " with " + input
	}
	at := userFrame(stack)
	if at != "" {
		text += " at " + at
	}
	return &subtask.CodeError{Err: fmt.Errorf("%s\n%s", text, stack)}
}

// IsUserCodeError reports whether err was caused by the job's own code.
func IsUserCodeError(err error) bool { return errors.As(err, new(*subtask.CodeError)) }

// engineFrame matches the functions of the engine. It does not match Weir's whole module, because people write their
// first jobs inside that.
var engineFrame = regexp.MustCompile(`^github\.com/(asynkron/protoactor-go/|weirstream/weir/(actors|checkpoint|connectors|dataflow|deltalake|flow|internal|local|state|stream|taskmanager)[./])`)

// userFrame returns the file, line and function of the innermost call that belongs neither to the standard library nor
// to the engine, or "".
func userFrame(stack string) string {
	lines := strings.Split(stack, "\n")
	// A stack lists the newest call first, so the last "panic(" is the original one if it was raised again.
	first := -1
	for i, l := range lines {
		if strings.HasPrefix(l, "panic(") {
			first = i
		}
	}
	if first < 0 {
		return ""
	}
	// Each call has two lines: the function with its arguments, and then its file and line.
	for i := first + 2; i+1 < len(lines); i += 2 {
		call, _, _ := strings.Cut(lines[i], "(0x")
		call = strings.TrimSuffix(strings.TrimSuffix(call, "(...)"), "({...})")
		module, _, _ := strings.Cut(call, "/")
		if !strings.Contains(module, ".") || !strings.Contains(call, "/") && module != "main" {
			continue // the standard library's import paths have no domain
		}
		if engineFrame.MatchString(call) {
			continue
		}
		file, _, _ := strings.Cut(strings.TrimSpace(lines[i+1]), " ")
		return file + " in " + call
	}
	return ""
}

// guard calls f, and turns a panic into an error.
func guard(f func() error) (err error) {
	defer func() {
		r := recover()
		if r != nil {
			err = panicError(r, "")
		}
	}()
	return f()
}
