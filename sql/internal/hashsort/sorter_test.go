package hashsort

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/weirstream/weir/internal/testenv"
)

func TestSortIsStable(t *testing.T) {
	type record struct {
		hash uint32
		text string
	}
	for seed := range testenv.Seeds(24) {
		rng := rand.New(rand.NewPCG(seed, 0))
		s := Sorter{Dir: t.TempDir(), RunBytes: 1 << rng.IntN(18)}
		var got, want []record
		for i := range seed % 8 * 20 {
			copies := []int{0, 1, 3, readBytes}[rng.IntN(4)]
			r := record{rng.Uint32N(16) << 28, strings.Repeat(fmt.Sprint(i), copies)}
			want = append(want, r)
			if err := s.Add(r.hash, []byte(r.text)); err != nil {
				t.Fatal(err)
			}
		}
		for {
			hash, text, err := s.Next([]byte("x"))
			if errors.Is(err, io.EOF) {
				break
			} else if err != nil {
				t.Fatal(err)
			}
			got = append(got, record{hash, string(text[1:])})
		}
		slices.SortStableFunc(want, func(a, b record) int { return cmp.Compare(a.hash, b.hash) })
		if !slices.Equal(got, want) {
			t.Errorf("seed %d: got %.8v, want %.8v", seed, got, want)
		}
		if left, err := os.ReadDir(s.Dir); err != nil || len(left) > 0 {
			t.Errorf("seed %d: a crash would leave %v: %v", seed, left, err)
		}
		s.Close()
	}
}

func TestAFailedReadIsNotTheEnd(t *testing.T) {
	s := Sorter{Dir: t.TempDir(), RunBytes: 1}
	defer s.Close()
	added := s.Add(1, []byte("lost"))
	if err := errors.Join(added, s.file.Truncate(headerBytes)); err != nil {
		t.Fatal(err)
	}
	if _, _, err := s.Next(nil); !errors.Is(err, io.ErrUnexpectedEOF) {
		t.Errorf("got %v, want an unexpected end", err)
	}
}
