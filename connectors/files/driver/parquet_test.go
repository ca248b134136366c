package driver

import (
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/parquet-go/parquet-go"

	"github.com/weirstream/weir/connectors/internal/batchtest"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/formats/record"
	"github.com/weirstream/weir/stream/spi"
)

// writeIDs writes a Parquet file with row groups of three rows.
func writeIDs(t *testing.T, path string, ids ...int64) {
	type row struct {
		ID int64 `parquet:"id"`
	}
	var rows []row
	for _, id := range ids {
		rows = append(rows, row{id})
	}
	if err := parquet.WriteFile(path, rows, parquet.MaxRowsPerRowGroup(3)); err != nil {
		t.Fatal(err)
	}
}

// readIDs reads want rows as columns, or all if want is negative, and returns them with the positions after them.
func (s *stage) readIDs(from []dataflow.SplitState, want int, options ...string) (ids []int64, at []dataflow.SplitState) {
	env := s.env(0, 1, append(options, "content", "parquet")...)
	env.Elem = typeRow
	r := s.open(env, from)
	for len(ids) != want && !r.Ended() {
		var b batchtest.Batch[record.Row]
		r.Splits()
		if _, _, err := r.Poll(&b, 1, new([]spi.Rejected)); err != nil {
			s.t.Fatal(err)
		}
		for _, row := range b.Values {
			if ids = append(ids, row.Value(0).Int); row.From.Offset != row.Value(0).Int%100 {
				s.t.Errorf("the row %v is number %d", row, row.From.Offset)
			}
		}
		if len(b.Values) == 0 && !r.Ended() {
			s.await()
		}
	}
	at = r.Snapshot()
	if err := r.Close(); err != nil {
		s.t.Fatal(err)
	}
	return ids, at
}

// Reading Parquet as columns resumes at any row, also from the positions of releases that read it as JSON.
func TestParquetColumnsResume(t *testing.T) {
	s, path := newStage(t), filepath.Join(t.TempDir(), "f.parquet")
	all := []int64{1, 2, 3, 4, 5, 6, 7}
	writeIDs(t, path, all...)
	for n := range len(all) + 1 {
		first, at := s.readIDs(nil, n, "path", path)
		if rest, _ := s.readIDs(at, -1, "path", path); !slices.Equal(append(first, rest...), all) {
			t.Errorf("got %v, and from %s on %v", first, at[0].Position, rest)
		}
		if n > 0 && n < len(all) && !strings.Contains(string(at[0].Position), `"next":-1`) {
			t.Errorf("an older release would take %s for an offset", at[0].Position)
		}
	}
	released := []dataflow.SplitState{{Split: path, Position: []byte(`{"next":36,"size":0,"line":5,"text":true}`)}}
	if rest, _ := s.readIDs(released, -1, "path", path); !slices.Equal(rest, all[4:]) {
		t.Errorf("after a released position: got %v", rest)
	}
}

// A file that was read is recognized by the same checksum as when it was read as JSON.
func TestParquetColumnsKeepTheMark(t *testing.T) {
	s, path := newStage(t), filepath.Join(t.TempDir(), "f.parquet")
	writeIDs(t, path, 1, 2, 3, 4, 5, 6, 7, 8, 9, 10)
	asJSON := s.open(s.env(0, 1, "path", path, "content", "parquet"), nil)
	s.drain(asJSON, -1, nil)
	released := asJSON.Snapshot()
	if err := asJSON.Close(); err != nil {
		t.Fatal(err)
	}
	_, at := s.readIDs(nil, -1, "path", path)
	_, want, _ := strings.Cut(string(withoutDigests(released)[0].Position), ",")
	if _, got, _ := strings.Cut(string(withoutDigests(at)[0].Position), ","); got != want {
		t.Errorf("apart from the offset, the position is %s and was %s", got, want)
	}
	writeIDs(t, path, 1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12)
	if got, _ := s.readIDs(released, 2, "path", path, "watch_interval", "1h"); !slices.Equal(got, []int64{11, 12}) {
		t.Errorf("of a file that has grown, got %v", got)
	}
}
