package driver

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/weirstream/weir/stream/spi"
)

func TestJSONArray(t *testing.T) {
	for in, want := range map[string][2]string{ // records, and a part of the error
		"\ufeff [ {\"a\":\r\n[1,2]},\n\"],\\\"\\\\\",3]\n": {`{"a":  [1,2]}|"],\"\\"|3`},
		"[]": {}, "": {}, "[1,bad,2]": {"1|2", "it is bad"}, "[1,2,3": {"", "at byte 6: the JSON array does not end"}, `{"a":1}`: {"", "not a JSON array"},
		"[1][2]": {"", "at byte 3: text follows"}, "[1,,2]": {"", "unexpected"}, "[1,]": {"", "unexpected"},
	} {
		s, name := newStage(t), t.TempDir()+"/a.json"
		put(t, name, in)
		var bad []spi.Rejected
		got := s.drain(s.open(s.env(0, 1, "path", name, "content", jsonArray, "bad_records", string(spi.BadRoute)), nil), -1, &bad)
		if strings.Join(got, "|") != want[0] || (want[1] == "") != (bad == nil) || !strings.Contains(fmt.Sprint(bad), want[1]) {
			t.Errorf("%q: got %q, %v", in, got, bad)
		}
	}
}

// An array may be far longer than a record, and is resumed in its middle.
func TestJSONArrayResumes(t *testing.T) {
	s, name := newStage(t), t.TempDir()+"/a.json"
	var want []string
	for i := range 50_000 {
		want = append(want, fmt.Sprintf(`{"id":%d}`, i))
	}
	put(t, name, "["+strings.Join(want, ",")+"]")
	env := s.env(0, 1, "path", name, "content", jsonArray, "max_record_bytes", "100")
	r := s.open(env, nil)
	got, at := s.drain(r, 30_000, nil), r.Snapshot()
	check(t, r.Close())
	if got = append(got, s.drain(s.open(env, at), -1, nil)...); !slices.Equal(got, want) {
		t.Errorf("got %d records, want %d", len(got), len(want))
	}
}
