package driver

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/weirstream/weir/connectors/internal/batchtest"
	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/stream/spi"
)

func openRecords(s *stage, path string, at []dataflow.SplitState) spi.Reader {
	env := s.env(0, 1, "path", path)
	env.Elem = spec.RecordType
	return s.open(env, at)
}

// Records have their text and line number, across restores, whether or not all lines of their chunk are plain.
func TestPlainLines(t *testing.T) {
	for seed := range testenv.Seeds(8) {
		random, s, path := rand.New(rand.NewPCG(seed, 5)), newStage(t), t.TempDir()+"/a"
		var text strings.Builder
		var want []spec.Record
		for line := int64(1); text.Len() < 4*chunkBytes; line++ {
			value, end := fmt.Sprint(line, strings.Repeat("a", random.IntN(2000))), "\n"
			switch random.IntN(1500) {
			case 0:
				value = ""
			case 1:
				value = " " + value
			case 2:
				end = "\r\n"
			}
			text.WriteString(value + end)
			if value != "" {
				want = append(want, spec.Record{Value: []byte(value), Offset: line})
			}
		}
		put(t, path, text.String())
		var got batchtest.Batch[spec.Record]
		for r := openRecords(s, path, nil); !r.Ended(); {
			_, n, err := r.Poll(&got, 1+random.IntN(100), nil)
			check(t, err)
			if n == 0 && !r.Ended() {
				s.await()
			} else if n > 0 && got.Len()%8 == 0 {
				at := r.Snapshot()
				check(t, r.Close())
				r = openRecords(s, path, at)
			}
		}
		if got.Len() != len(want) {
			t.Fatalf("seed %d: got %d records, want %d", seed, got.Len(), len(want))
		}
		for i, r := range got.Values {
			if string(r.Value) != string(want[i].Value) || r.Offset != want[i].Offset || r.Split != path {
				t.Fatalf("seed %d: line %d of %s is %.20q, want %.20q", seed, r.Offset, r.Split, r.Value, want[i].Value)
			}
		}
	}
}
