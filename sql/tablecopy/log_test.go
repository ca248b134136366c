package tablecopy

import (
	"encoding/hex"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/weirstream/weir/internal/testenv"
)

// Two readers at their own pace get the first version of each record, through restores at any parallelism.
func TestLogKeepsTheFirstVersions(t *testing.T) {
	type record struct {
		Split
		offset int64
	}
	for seed := range testenv.Seeds(40) {
		rng := rand.New(rand.NewPCG(seed, 3))
		log, stored, first := NewLog(false), []Extent{{}}, map[record]Version{}
		var next [2][3]int64
		var current Version
		for range 300 {
			switch reader, partition := rng.IntN(2), rng.IntN(3); rng.IntN(10) {
			case 0, 1:
				current = Version{rng.Int64N(1000), rng.Uint32()}
			case 2:
				before, was := log, stored
				log, stored = NewLog(false), make([]Extent, 1+rng.IntN(3))
				for i := range stored {
					pieces := map[bool][][]byte{}
					for k, part := range was {
						pieces[k%len(stored) == i] = append(pieces[k%len(stored) == i], before.Encode(part))
					}
					var err error
					if stored[i], err = log.Restore(pieces[true], pieces[false]); err != nil {
						t.Fatal(err)
					}
				}
			default:
				split, from := Split{"t", uint32(partition)}, next[reader][partition]
				last := from + rng.Int64N(5)
				got, until := log.Meet(split, from, last, current)
				for next[reader][partition] = min(until, last+1); from < next[reader][partition]; from++ {
					want, met := first[record{split, from}]
					if !met {
						want, first[record{split, from}] = current, current
					}
					if got != want {
						t.Fatalf("seed %d: offset %d meets %v, want %v", seed, from, got, want)
					}
				}
				part := stored[partition%len(stored)]
				part[split] = max(part[split], from)
			}
		}
		if log.gap != "" {
			t.Errorf("seed %d: %s", seed, log.gap)
		}
	}
}

func TestLogNotesItsGaps(t *testing.T) {
	for _, keepAll := range []bool{false, true} {
		log := NewLog(keepAll)
		for i := range int64(MaxSwitches + 1) {
			log.Meet(Split{}, i, i, Version{Number: i})
		}
		restored := NewLog(false)
		_, err := restored.Restore(nil, [][]byte{log.Encode(Extent{{}: MaxSwitches + 1})})
		if all, gap := restored.versions(); err != nil || (gap == "") != keepAll || (len(all) > MaxSwitches) != keepAll {
			t.Errorf("keepAll %v: %d versions, gap %q, %v", keepAll, len(all), gap, err)
		}
	}
	a, b := NewLog(false), NewLog(false)
	a.Meet(Split{}, 0, 5, Version{Number: 1})
	b.Meet(Split{}, 0, 7, Version{Number: 2})
	if _, err := a.Restore(nil, [][]byte{b.Encode(Extent{{}: 8})}); err != nil || a.gap == "" {
		t.Errorf("two logs that disagree have no gap: %v", err)
	}
}

// The example of docs/internals/format/lookup-log.md.
func TestStoredLog(t *testing.T) {
	const want = "01 00 06 6e2f30 0e 18 04 000602 14020a"
	log := NewLog(false)
	split := Split{"n/0", 7}
	log.Meet(split, 0, 9, Version{3, 1})
	log.Meet(split, 10, 11, Version{4, 5})
	piece := log.Encode(Extent{split: 12})
	if got := hex.EncodeToString(piece); got != strings.ReplaceAll(want, " ", "") {
		t.Errorf("got %s, want %s", got, want)
	}
	for n := range piece {
		if _, _, err := decodeLog(piece[:n]); err == nil && n != 2 { // those two bytes are an empty log
			t.Errorf("%d bytes are accepted", n)
		}
	}
}
