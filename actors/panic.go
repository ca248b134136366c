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

// A panicError is a panic of user code: what it said, where in the user's code, and with
// which key and row, in one line; the whole stack follows.
func panicError(r any, input string) error {
	stack := string(debug.Stack())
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

// OfCode tells whether the job's own code failed.
func OfCode(err error) bool { return errors.As(err, new(*subtask.CodeError)) }

// engineFrame matches weir's own calls. Not all of its module are: people write their first jobs in its folder.
var engineFrame = regexp.MustCompile(`^github\.com/(asynkron/protoactor-go/|weirstream/weir/(actors|checkpoint|connectors|dataflow|deltalake|flow|internal|local|state|stream|taskmanager)[./])`)

// userFrame returns file, line and function of the innermost call below the first panic of
// a stack that is neither the standard library's nor weir's, "" without one.
func userFrame(stack string) string {
	lines := strings.Split(stack, "\n")
	first := -1
	for i, l := range lines {
		if strings.HasPrefix(l, "panic(") {
			first = i
		}
	}
	if first < 0 {
		return ""
	}
	for i := first + 2; i+1 < len(lines); i += 2 {
		call, _, _ := strings.Cut(lines[i], "(0x")
		call = strings.TrimSuffix(strings.TrimSuffix(call, "(...)"), "({...})")
		module, _, _ := strings.Cut(call, "/")
		if !strings.Contains(module, ".") || !strings.Contains(call, "/") && module != "main" {
			continue // of the standard library
		}
		if engineFrame.MatchString(call) {
			continue
		}
		file, _, _ := strings.Cut(strings.TrimSpace(lines[i+1]), " ")
		return file + " in " + call
	}
	return ""
}

// guard turns a panic of a driver or of user code into an error with its stack.
func guard(f func() error) (err error) {
	defer func() {
		r := recover()
		if r != nil {
			err = panicError(r, "")
		}
	}()
	return f()
}
