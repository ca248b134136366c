package main

import (
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/weirstream/weir/internal/secret"
	"github.com/weirstream/weir/sql"
)

// logFailedStatement prints the statement at which a task's script has failed, with its line numbers. The log outlasts
// that version of the script. The web console marks these lines: see ui/Log.tsx.
func logFailedStatement(w io.Writer, file, script string, err error) {
	const mostLines = 200
	first := 1
	if e, ok := errors.AsType[*sql.StatementError](err); ok && e.To <= len(script) {
		first, script = 1+strings.Count(script[:e.From], "\n"), script[e.From:e.To]
	}
	lines := strings.Split(strings.TrimRight(secret.Redact(script), " \t\r\n"), "\n")
	if more := len(lines) - mostLines; more > 1 {
		lines = append(lines[:mostLines], fmt.Sprintf("... and %d more lines", more))
	}
	fmt.Fprintf(w, "This statement of %s failed:\n", file)
	for i, line := range lines {
		fmt.Fprintf(w, "%4d | %s\n", first+i, strings.TrimSuffix(line, "\r"))
	}
}
