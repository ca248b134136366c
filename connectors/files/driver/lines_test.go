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

// The job may overwrite a lent buffer as soon as it has all its lines. A Poll continues across buffers.
func TestLentBuffersAreNotReadAgain(t *testing.T) {
	s, path := newStage(t), t.TempDir()+"/a"
	var text strings.Builder
	for line := 0; text.Len() < 40*chunkBytes; line++ {
		fmt.Fprintln(&text, strings.Repeat(fmt.Sprint(line), 1+line%300))
	}
	put(t, path, text.String())
	type loan struct {
		lines []byte
		end   int // in the text
		reuse func()
	}
	var loans []loan
	lent, env := 0, s.env(0, 1, "path", path)
	env.Elem, env.Hooks = spec.RecordType, []spi.Hook{{Lend: func(lines []byte, reuse func()) {
		lent += len(lines)
		loans = append(loans, loan{lines, lent, reuse})
	}}}
	var got strings.Builder
	for r := s.open(env, nil); !r.Ended(); {
		var batch batchtest.Batch[spec.Record]
		_, n, err := r.Poll(&batch, 100, nil)
		check(t, err)
		if n == 0 && !r.Ended() {
			s.await()
		}
		for _, record := range batch.Values {
			fmt.Fprintf(&got, "%s\n", record.Value)
		}
		for ; len(loans) > 0 && loans[0].end <= got.Len(); loans = loans[1:] {
			clear(loans[0].lines)
			loans[0].reuse()
		}
	}
	if got.String() != text.String() {
		t.Errorf("the records differ from the file: they have %d bytes of %d", got.Len(), text.Len())
	}
	if lent < text.Len()-chunkBytes {
		t.Errorf("only %d of %d bytes were lent", lent, text.Len())
	}
}
