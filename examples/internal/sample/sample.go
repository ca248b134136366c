// Package sample gives the tests of examples the records that lie beside them, and compares answers.
//
// Concurrency: its functions belong to the goroutine of their test. Durability: none.
package sample

import (
	"bytes"
	"encoding/json"
	"os"
	"slices"
	"testing"

	"github.com/weirstream/weir/stream/streamtest"
)

// Read returns the records of a file of JSON lines.
func Read[T any](t testing.TB, file string) (rows []T) {
	t.Helper()
	text, err := os.ReadFile(file)
	for line := range bytes.Lines(text) {
		if rows = append(rows, *new(T)); err == nil {
			err = json.Unmarshal(line, &rows[len(rows)-1])
		}
	}
	if err != nil {
		t.Fatalf("%s: %v", file, err)
	}
	return rows
}

// Push gives a source the records of the file of its name, one by one.
func Push[T any](t testing.TB, h *streamtest.Harness, source string) {
	t.Helper()
	for _, row := range Read[T](t, source+".jsonl") {
		h.Push(source, row)
	}
}

// Want fails the test unless the rows, as text makes them, are those wanted, in any order.
func Want[T any](t testing.TB, rows []T, text func(T) string, want ...string) {
	t.Helper()
	var got []string
	for _, row := range rows {
		got = append(got, text(row))
	}
	if slices.Sort(got); !slices.Equal(got, slices.Sorted(slices.Values(want))) {
		t.Errorf("got  %q\nwant %q", got, want)
	}
}
