package driver

import (
	"errors"
	"fmt"
	"hash/crc32"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"

	"github.com/weirstream/weir/connectors/internal/batchtest"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/formats"
	"github.com/weirstream/weir/stream/spi"
)

// The option encoding applies to rows of bytes too, which is what flows read. A position of an older release, which
// ignored the option for them, still continues at the next line.
func TestEncodingOfRawRows(t *testing.T) {
	s := newStage(t)
	path := filepath.Join(t.TempDir(), "cities.txt")
	if err := os.WriteFile(path, []byte("K\xf6ln\nZ\xfcrich\nBern\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	read := func(at []dataflow.SplitState, want int) (string, []dataflow.SplitState) {
		env := s.env(0, 1, "path", path, "encoding", "windows-1252")
		env.Elem = reflect.TypeFor[[]byte]()
		var err error
		env.Value, err = formats.Codec("raw", env.Elem)
		if err != nil {
			t.Fatal(err)
		}
		r, err := Source{}.Open(t.Context(), env, at, nil)
		if err != nil {
			t.Fatal(err)
		}
		defer r.Close()
		var lines []string
		for len(lines) < want && !r.Ended() {
			var b batchtest.Batch[[]byte]
			_, n, err := r.Poll(&b, 1, nil)
			if errors.Is(err, spi.ErrStop) {
				return "stopped", at
			}
			if err != nil {
				t.Fatal(err)
			}
			if n == 1 {
				lines = append(lines, string(b.Values[0]))
			} else if !r.Ended() {
				s.await()
			}
		}
		return strings.Join(lines, " "), r.Snapshot()
	}
	first, at := read(nil, 1)
	if rest, _ := read(at, 9); first != "Köln" || rest != "Zürich Bern" {
		t.Errorf("got %q, then %q", first, rest)
	}
	sum := crc32.ChecksumIEEE([]byte("K\xf6ln\n"))
	for old, want := range map[string]string{
		`{"next":12,"size":17,"line":3,"text":true}`:                                   "Bern",
		`{"next":5,"size":17,"line":2,"text":true}`:                                    "Zürich Bern",
		`{"next":5,"size":17,"line":0,"text":true}`:                                    "Zürich Bern",
		`{"next":6,"size":17,"line":0,"text":true,"decoded":true}`:                     "Zürich Bern",
		`{"next":5,"size":17}`:                                                         "Zürich Bern",
		fmt.Sprintf(`{"next":5,"size":5,"line":2,"text":true,"of":5,"sum":%d}`, sum):   "Zürich Bern",
		fmt.Sprintf(`{"next":5,"size":5,"line":2,"text":true,"of":5,"sum":%d}`, sum+1): "stopped", // it was overwritten
	} {
		rest, at := read([]dataflow.SplitState{{Split: path, Position: []byte(old)}}, 9)
		now := string(at[0].Position)
		if rest != want || want != "stopped" && !strings.HasPrefix(now, `{"next":19,"size":17,"line":4,"text":true`) {
			t.Errorf("after %s: %q, and then the position %s", old, rest, now)
		}
	}
}
