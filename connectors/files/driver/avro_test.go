package driver

import (
	"encoding/binary"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/linkedin/goavro/v2"

	"github.com/weirstream/weir/connectors/internal/batchtest"
	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/stream/spi"
)

// writeAvroIDs appends some IDs, each in a block of its own.
func writeAvroIDs(t *testing.T, path string, from, to int) {
	const schema = `{"type":"record","name":"R","fields":[{"name":"id","type":"long"}]}`
	file := must(os.OpenFile(path, os.O_CREATE|os.O_RDWR, 0o600))
	w, err := goavro.NewOCFWriter(goavro.OCFConfig{W: file, Schema: schema})
	for id := from; id <= to && err == nil; id++ {
		err = w.Append([]any{map[string]any{"id": id}})
	}
	if err := errors.Join(err, file.Close()); err != nil {
		t.Fatal(err)
	}
}

// readAvroIDs reads some values as a flow does, and returns them with the positions after them.
func (s *stage) readAvroIDs(from []dataflow.SplitState, want int, path string) (ids []int64, at []dataflow.SplitState) {
	env := s.env(0, 1, "path", path, "content", "avro", "watch_interval", "1h")
	env.Elem = spec.RecordType
	r := s.open(env, from)
	for len(ids) < want {
		var b batchtest.Batch[spec.Record]
		r.Splits()
		if _, n, err := r.Poll(&b, 1, new([]spi.Rejected)); err != nil {
			s.t.Fatal(err)
		} else if n == 0 {
			s.await()
			continue
		}
		id, _ := binary.Varint(b.Values[0].Value)
		ids = append(ids, id)
	}
	at = r.Snapshot()
	if err := r.Close(); err != nil {
		s.t.Fatal(err)
	}
	return ids, at
}

// Reading resumes at any record, also from the positions of releases that read the file as JSON.
func TestAvroResumes(t *testing.T) {
	s, path := newStage(t), filepath.Join(t.TempDir(), "f.avro")
	writeAvroIDs(t, path, 1, 70)
	_, within := s.readAvroIDs(nil, 3, path)
	asJSON := s.open(s.env(0, 1, "path", path, "content", "avro"), nil)
	s.drain(asJSON, -1, nil)
	ended := asJSON.Snapshot()
	if err := asJSON.Close(); err != nil {
		t.Fatal(err)
	}
	writeAvroIDs(t, path, 71, 72)
	for next, from := range map[int64][]dataflow.SplitState{
		4: within, 5: {{Split: path, Position: []byte(`{"next":36,"size":0,"line":5,"text":true}`)}}, 71: ended,
	} {
		if got, _ := s.readAvroIDs(from, 2, path); !slices.Equal(got, []int64{next, next + 1}) {
			t.Errorf("after %s: got %v", from[0].Position, got)
		}
	}
}
