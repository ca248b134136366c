package subtask

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/stream/spi"
)

// numbered are rows whose hashes are their keys.
type numbered struct {
	spi.Batch
	head spi.Head
}

func (b *numbered) Len() int        { return len(b.head.Hashes) }
func (b *numbered) Head() *spi.Head { return &b.head }

type numberKeyer struct{}

func (numberKeyer) Key(b spi.Batch, i int) string { return fmt.Sprint(b.Head().Hashes[i]) }

// A key with most rows is found among many others, however these are cut into batches, and forgotten
// when another one has them. Where none has most, none is told.
func TestHotKeys(t *testing.T) {
	const total, largestBatch = 1 << 21, 2000
	cases := []struct {
		hot  uint32
		part float64
		keys []uint32 // drawn once; each seed takes its batches from other places
	}{{hot: 7, part: 0.7}, {hot: 8, part: 0.9}, {hot: 9, part: 0.3}}
	for i := range cases {
		c, rng := &cases[i], rand.New(rand.NewPCG(uint64(i), 2))
		c.keys = make([]uint32, total+largestBatch)
		for row := range c.keys {
			c.keys[row] = c.hot
			if rng.Float64() >= c.part {
				c.keys[row] = 100 + rng.Uint32N(1<<20)
			}
		}
	}
	for seed := range testenv.Seeds(50) {
		rng := rand.New(rand.NewPCG(seed, 1))
		var k hotKeys
		b := &numbered{}
		for _, c := range cases {
			for rows := 0; rows < total; {
				b.head.Hashes = c.keys[rng.IntN(total):][:1+rng.IntN(largestBatch)]
				rows += b.Len()
				k.sample(b, numberKeyer{})
			}
			name, share := k.hottest()
			if c.part < hotShare {
				if name != "" || share != 0 {
					t.Errorf("seed %d: key %s is said to have %.2f of the rows, though none has more than %.2f", seed, name, share, c.part)
				}
			} else if name != fmt.Sprint(c.hot) || share < c.part-0.1 || share > c.part+0.1 {
				t.Errorf("seed %d: key %q has %.2f of the rows, want %d with %.2f", seed, name, share, c.hot, c.part)
			}
		}
	}
}

func BenchmarkHotKeys(b *testing.B) {
	rows, k := &numbered{}, hotKeys{}
	for i := range 1024 {
		rows.head.Hashes = append(rows.head.Hashes, uint32(i*2654435761))
	}
	for b.Loop() {
		k.sample(rows, numberKeyer{})
	}
	b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(b.N)/1024, "ns/row")
}
