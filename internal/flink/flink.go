// Package flink runs SQL scripts on a real Apache Flink, so that tests and benchmarks can compare
// Weir with it. deploy/real/flink.sh installs Flink and starts its process.
//
// Concurrency: a Process runs one script at a time and is not safe for concurrent use.
// Durability: none; checkpoints go to a temporary folder that is removed at Close.
package flink

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"time"
)

// A Script is one streaming job.
type Script struct {
	// Statements are SET, CREATE, and either one query or some INSERT statements, without semicolons.
	Statements []string `json:"statements"`
	// Rows are the contents of the tables that are declared WITH ('connector' = 'rows'). The job reads them
	// in this order, also across tables, and gets a table's watermark after each of its rows. Such a table
	// can also be the right side of a lookup join, if it has no watermark.
	Rows []Row `json:"rows,omitempty"`
	// Parallelism is 1 by default. It cannot exceed Options.Slots.
	Parallelism int `json:"parallelism,omitempty"`
	// Checkpoints, if it is not zero, is the interval of checkpoints.
	Checkpoints time.Duration `json:"checkpointNanos,omitempty"`
	// Backend keeps the state of a script with Checkpoints. It is RocksDB by default.
	Backend Backend `json:"backend,omitempty"`
	// Digest names columns of the query. The result then has their digest in place of its changes.
	Digest []string `json:"digest,omitempty"`
	// Timeout is five minutes by default.
	Timeout time.Duration `json:"timeoutNanos,omitempty"`
}

// A Backend is a state backend.
type Backend string

// The backends. Only RocksDB has incremental checkpoints.
const (
	RocksDB Backend = "rocksdb"
	Heap    Backend = "hashmap"
)

// A Digest stands for the rows that remain after all changes, in any order.
type Digest struct {
	Rows int64 `json:"rows"`
	Sum  int64 `json:"sum"` // of their hashes
}

// DigestNull is the text of a null in a Digest.
const DigestNull = "\x01"

// Add adds a row of scalars, which are spelled as in a Change.
func (d *Digest) Add(values ...string) {
	hash := sha256.Sum256([]byte(strings.Join(values, "\x00")))
	d.Rows++
	d.Sum += int64(binary.BigEndian.Uint64(hash[:]))
}

// A Kind is the kind of a change, in Flink's notation.
type Kind string

// The kinds of changes.
const (
	Insert       Kind = "+I"
	UpdateBefore Kind = "-U"
	UpdateAfter  Kind = "+U"
	Delete       Kind = "-D"
)

// A Row is one change of an input table. A table that has a primary key and changes, but no UpdateBefore,
// is an upsert table.
type Row struct {
	Table string `json:"table"`
	Kind  Kind   `json:"kind,omitempty"` // Insert if empty
	// Values are the physical columns, as Flink's JSON format reads them. A TIMESTAMP is
	// "2026-01-02 03:04:05.678", a TIMESTAMP_LTZ also ends in "Z", and a ROW is a map.
	Values []any `json:"values"`
}

// A Result is what a script produced.
type Result struct {
	Columns []Column `json:"columns,omitempty"`
	Changes []Change `json:"changes,omitempty"`
	Digest  Digest   `json:"digest,omitzero"`
	// Error is Flink's reason for refusing a statement or failing the job. Columns is set if the query was valid.
	Error string `json:"error,omitempty"`
	// TimedOut says that the Error is the script's Timeout. CPU and Wall are then those up to it.
	TimedOut bool `json:"timedOut,omitempty"`
	// CPU is the CPU time of the whole process from the job's submission to its end, without planning.
	CPU  time.Duration `json:"cpuNanos,omitempty"`
	Wall time.Duration `json:"wallNanos,omitempty"`
}

// A Column is a column of a query. Its type has Flink's spelling, such as "DECIMAL(10, 2)".
type Column struct {
	Name string `json:"name"`
	Type string `json:"type"`
}

// A Change is one change of a query's result.
type Change struct {
	Kind Kind `json:"kind"`
	// A value is nil, a bool, a []any for an array or a row, a map[string]any, or else a string. Numbers are
	// as Java prints them, timestamps are "2026-01-02 03:04:05.678000" in UTC, and bytes are hexadecimal.
	Values []any `json:"values"`
}

// Final returns the rows that remain after all changes, in the order in which they were added.
// It fails if a change retracts a row that is not there.
func (r Result) Final() ([][]any, error) {
	var rows [][]any
	places := map[string][]int{}
	for _, c := range r.Changes {
		key := fmt.Sprintf("%#v", c.Values)
		at := places[key]
		switch {
		case c.Kind == Insert || c.Kind == UpdateAfter:
			places[key] = append(at, len(rows))
			rows = append(rows, c.Values)
		case len(at) == 0:
			return nil, fmt.Errorf("flink: the change %s %v retracts a row that the result does not have", c.Kind, c.Values)
		default:
			rows[at[0]], places[key] = nil, at[1:]
		}
	}
	kept := rows[:0]
	for _, row := range rows {
		if row != nil {
			kept = append(kept, row)
		}
	}
	return kept, nil
}

// Options configure a Process. The zero value suits tests.
type Options struct {
	// Benchmark selects a JVM that starts slowly and runs fast.
	Benchmark bool
	// Slots is the highest parallelism of a script, 1 by default. The slots share the managed memory equally.
	Slots int
	// ManagedMiB is the memory for RocksDB, 512 by default.
	ManagedMiB int
}

// A Process is a JVM with a Flink cluster in it.
type Process struct {
	cmd     *exec.Cmd
	scripts io.WriteCloser
	results *json.Decoder
	stderr  bytes.Buffer
}

// Start runs the given deploy/real/flink.sh, which installs Flink if necessary.
// The process ends when ctx is done and the current script has ended.
func Start(ctx context.Context, script string, opts Options) (*Process, error) {
	mode := "run"
	if opts.Benchmark {
		mode = "bench"
	}
	p := &Process{cmd: exec.CommandContext(ctx, script, mode)}
	p.cmd.Stderr, p.cmd.Env = &p.stderr, os.Environ()
	if opts.Slots > 0 {
		p.cmd.Env = append(p.cmd.Env, "WEIR_FLINK_SLOTS="+strconv.Itoa(opts.Slots))
	}
	if opts.ManagedMiB > 0 {
		p.cmd.Env = append(p.cmd.Env, "WEIR_FLINK_MANAGED="+strconv.Itoa(opts.ManagedMiB)+"m")
	}
	var err error
	p.scripts, err = p.cmd.StdinPipe()
	if err != nil {
		return nil, err
	}
	p.cmd.Cancel = p.scripts.Close
	out, err := p.cmd.StdoutPipe()
	if err != nil {
		return nil, err
	}
	p.results = json.NewDecoder(out)
	return p, p.cmd.Start()
}

// Run runs a script to its end. An error means that the process is gone; what Flink refuses is in Result.Error.
func (p *Process) Run(s Script) (Result, error) {
	var r Result
	err := json.NewEncoder(p.scripts).Encode(s)
	if err == nil {
		err = p.results.Decode(&r)
	}
	if err != nil {
		return r, fmt.Errorf("flink: no result: %w", errors.Join(err, p.Close()))
	}
	return r, nil
}

// Close ends the process. It may be called more than once.
func (p *Process) Close() error {
	if p.cmd.ProcessState != nil {
		return nil
	}
	_ = p.scripts.Close() // Wait reports what went wrong.
	if err := p.cmd.Wait(); err != nil {
		return fmt.Errorf("%s: %w\n%s", p.cmd.Path, err, p.stderr.Bytes())
	}
	return nil
}
