// Package flinktest gives tests the answers of a real Apache Flink, live or from a recording.
//
// Concurrency: every call that needs Flink starts a process of its own, which takes about ten CPU-seconds.
// Durability: recordings are files in a test's testdata.
package flinktest

import (
	"bytes"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"testing"

	"github.com/weirstream/weir/internal/flink"
	"github.com/weirstream/weir/internal/testenv"
)

// Start starts a Flink that ends with the test. The test belongs to the part "flink".
func Start(t testing.TB) *flink.Process {
	t.Helper()
	testenv.Program(t, "java")
	p, err := flink.Start(t.Context(), filepath.Join(testenv.Root(t), "deploy", "real", "flink.sh"), flink.Options{})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = p.Close() }) // Run has reported any failure.
	return p
}

// Run runs the scripts on one Flink and returns their results. The test belongs to the part "flink".
func Run(t testing.TB, scripts ...flink.Script) []flink.Result {
	t.Helper()
	p := Start(t)
	results := make([]flink.Result, len(scripts))
	for i, s := range scripts {
		var err error
		results[i], err = p.Run(s)
		if err != nil {
			t.Fatal(err)
		}
	}
	return results
}

// A recording is one line of a file of recorded results.
type recording struct {
	Script string `json:"script"` // a hash
	flink.Result
}

// Recorded returns the results of the scripts from a file, so it needs no Java.
//
// With WEIR_FLINK_RECORD set, it runs the scripts that the file lacks and rewrites the file with
// the given scripts only. Record without -short, so that the file has all seeds.
func Recorded(t testing.TB, path string, scripts ...flink.Script) []flink.Result {
	t.Helper()
	record := os.Getenv("WEIR_FLINK_RECORD") != ""
	known := read(t, path)
	results := make([]flink.Result, len(scripts))
	var p *flink.Process
	var file bytes.Buffer
	for i, s := range scripts {
		key := fmt.Sprintf("%.8x", sha256.Sum256(marshal(t, s)))
		r, ok := known[key]
		if !ok {
			if !record {
				t.Fatalf("%s has no result for %q: run this test with WEIR_FLINK_RECORD=1", path, s.Statements)
			}
			if p == nil {
				p = Start(t)
			}
			var err error
			r, err = p.Run(s)
			if err != nil {
				t.Fatal(err)
			}
			r.CPU, r.Wall = 0, 0
		}
		results[i] = r
		if record {
			file.Write(append(marshal(t, recording{key, r}), '\n'))
		}
	}
	if record {
		if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o755), os.WriteFile(path, file.Bytes(), 0o644)); err != nil {
			t.Fatal(err)
		}
	}
	return results
}

func read(t testing.TB, path string) map[string]flink.Result {
	t.Helper()
	data, err := os.ReadFile(path)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		t.Fatal(err)
	}
	known := map[string]flink.Result{}
	for line := range bytes.Lines(data) {
		var r recording
		if err := json.Unmarshal(line, &r); err != nil {
			t.Fatalf("%s: %v", path, err)
		}
		known[r.Script] = r.Result
	}
	return known
}

func marshal(t testing.TB, v any) []byte {
	t.Helper()
	data, err := json.Marshal(v)
	if err != nil {
		t.Fatal(err)
	}
	return data
}
