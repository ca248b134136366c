package parquet

import (
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/parquet-go/parquet-go/encoding/rle"
)

// Any mix of reads and skips finds the values that were encoded, and fails beyond their end.
func TestHybridReader(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	for width := 1; width < 32; width++ {
		var values []int32
		for len(values) < 2000 {
			value := int32(random.Int64N(1 << width))
			values = append(values, slices.Repeat([]int32{value}, 1+random.IntN(20)/19*40)...)
		}
		src, err := (&rle.Encoding{BitWidth: width}).EncodeInt32(nil, values)
		if err != nil {
			t.Fatal(err)
		}
		r := hybridReader[int32]{src: src, width: width}
		for len(values) > 0 {
			n := min(len(values), random.IntN(70))
			skipped := random.IntN(n + 1)
			skipErr := r.advance(skipped, func(int) {})
			got, err := r.read(nil, n-skipped)
			if want := values[skipped:n]; skipErr != nil || err != nil || !slices.Equal(got, want) {
				t.Fatalf("width %d: got %v, %v, %v; want %v", width, got, skipErr, err, want)
			}
			values = values[n:]
		}
		if _, err := r.read(nil, 8); err == nil {
			t.Errorf("width %d: a group beyond the end was read", width)
		}
	}
}
