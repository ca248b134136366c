package scan

import (
	"sync/atomic"

	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/formats/jsoncodec"
	"github.com/weirstream/weir/formats/record"
	"github.com/weirstream/weir/formats/tally"
)

// This file counts what a scan sees of its records beside their rows, for the findings about an input.

// A recordTally counts the field names and the rescued values of one scan. Its subtasks share it.
type recordTally struct {
	fields  *tally.Fields // nil unless each record names its own fields
	batches atomic.Uint64
	rescued int // the position of the source's rescued column, or -1
}

func (s *Scan) newTally() *recordTally {
	t := &recordTally{rescued: -1}
	if s.Test || s.Input.Source == nil { // tests and replays of dead letters have no findings
		return t
	}
	if name := s.Input.Options["rescued_column"]; name != "" {
		t.rescued = s.Schema.Index(name)
		return t // the driver rewrites the records that do not fit, so their fields are not the producer's
	}
	// Other formats get their names from the declaration, and a delete may lack any field.
	named := s.Input.Avro || s.Format == nil || s.Format.Name == record.JSON
	if named && s.Input.Encoding != spec.ColumnBatches && !s.driverReadsCSV() && !s.Changes && !s.readsEvents() {
		t.fields = new(tally.Fields)
	}
	return t
}

// sampledRecords is how many records of a batch are parsed a second time, for the names of their fields.
const sampledRecords = 2

// sample counts the fields of a few of n records. text returns a record as JSON.
func (t *recordTally) sample(n int, text func(i int) string, count tally.Counter) {
	if t.fields == nil || n == 0 {
		return
	}
	// A fixed place could keep step with a pattern in the records, so it is scattered by Fibonacci hashing.
	first := int(t.batches.Add(1)*0x9e3779b97f4a7c15>>33) % n
	for k := range min(sampledRecords, n) {
		var names []string
		object := []byte(text((first + k*n/sampledRecords) % n))
		if jsoncodec.EachMember(object, func(name string, _ []byte) { names = append(names, name) }) != nil {
			continue
		}
		count(tally.Sampled, 1)
		for _, name := range names {
			t.fields.Add(name, count)
		}
	}
}

// addRescued counts the decoded rows that have rescued values.
func (t *recordTally) addRescued(d decoded, count tally.Counter) {
	if t.rescued < 0 {
		return
	}
	var n int64
	for row := range d.batch.Len {
		if !d.batch.Columns[t.rescued].Null(row) {
			n++
		}
	}
	count(tally.Rescued, n)
}
