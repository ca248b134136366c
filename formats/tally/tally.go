// Package tally counts what a job sees of its data anyway: rows and nulls, the records of partitions, and field names.
// The leader derives findings from these counts.
//
// A tally is an ordinary counter of an operator whose name has a prefix. Split keeps tallies out of the metrics, which
// would otherwise get a series for each column.
//
// Concurrency: a Columns belongs to one goroutine, and a Fields may be shared. Durability: none.
package tally

import (
	"maps"
	"reflect"
	"strings"
	"sync"
	"unsafe"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/formats/record"
	"github.com/weirstream/weir/stream/spi"
)

// The names of tallies. Those that end with a colon are followed by a name.
const (
	Rows      = prefix + "rows"       // that a sink has got, without retractions
	Nulls     = prefix + "nulls:"     // of those rows, in a column
	Partition = prefix + "partition:" // the records of TOPIC/NUMBER
	Sampled   = prefix + "sampled"    // the records whose fields were counted
	Field     = prefix + "field:"     // of those records, the ones with a field
	Rescued   = prefix + "rescued"    // the records with a value in the source's rescued column

	prefix = spi.TallyPrefix
)

// A Counter adds to a counter of an operator.
type Counter = func(name string, n int64)

// Split returns the counters that are metrics, and those that are tallies. It does not change all.
func Split(all map[string]int64) (metrics, tallies map[string]int64) {
	metrics = all
	for name, n := range all {
		if !strings.HasPrefix(name, prefix) {
			continue
		}
		if tallies == nil {
			metrics, tallies = maps.Clone(all), map[string]int64{}
		}
		tallies[name] = n
		delete(metrics, name)
	}
	if len(metrics) == 0 {
		return nil, tallies
	}
	return metrics, tallies
}

// Columns counts rows and their nulls. The zero value is ready to use.
type Columns struct {
	schema *column.Schema
	names  []string // of the tallies of its columns; "" for an internal column
}

var rowType = reflect.TypeFor[record.Row]()

// AddRows counts some rows of a batch, unless they have a Go type.
func (c *Columns) AddRows(b spi.Batch, from, to int, count Counter) {
	if from == to || b.Elem() != rowType {
		return
	}
	rows := unsafe.Slice((*record.Row)(b.Base()), b.Len())[from:to]
	for len(rows) > 0 {
		// Take the rows up to the next retraction, and skip that.
		n := 0
		for n < len(rows) && !rows[n].Gone() {
			n++
		}
		for _, run := range record.Runs(rows[:n]) {
			c.Add(run, count)
		}
		rows = rows[min(n+1, len(rows)):]
	}
}

// Add counts the rows of a run.
func (c *Columns) Add(run record.Run, count Counter) {
	if run.Batch.Schema != c.schema {
		c.schema, c.names = run.Batch.Schema, c.names[:0]
		for _, f := range c.schema.Fields {
			name := ""
			if !strings.HasPrefix(f.Name, "*") {
				name = Nulls + f.Name
				count(name, 0) // a column without nulls needs a baseline too
			}
			c.names = append(c.names, name)
		}
	}
	count(Rows, int64(len(run.At)))
	for i, name := range c.names {
		v := run.Batch.Columns[i]
		if name == "" || v == nil || v.Valid == nil {
			continue
		}
		var nulls int64
		for _, at := range run.At {
			if !v.Valid[at] {
				nulls++
			}
		}
		count(name, nulls)
	}
}

// These limits keep records whose keys are data from filling the memory and the reports.
const maxFields, maxFieldBytes = 256, 128

// Fields counts the names of fields. The zero value is ready to use.
type Fields struct {
	mu    sync.Mutex
	names map[string]string // of the tallies
}

// Add counts a field of a sampled record.
func (f *Fields) Add(field string, count Counter) {
	f.mu.Lock()
	name := f.names[field]
	if name == "" && len(f.names) < maxFields && len(field) <= maxFieldBytes {
		if f.names == nil {
			f.names = map[string]string{}
		}
		name = Field + field
		f.names[field] = name
	}
	f.mu.Unlock()
	if name != "" {
		count(name, 1)
	}
}
