package rowmask

import (
	"math/rand/v2"
	"testing"
)

func TestMarkRun(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	for try := range 2000 {
		deleted := []uint64{r.Uint64(), 0, r.Uint64()}
		n, first, step := 1+r.IntN(200), r.Int64N(200), 1+r.Int64N(2)
		same := min(n, 1+r.IntN(2*n))
		numbers, rows, live := make([]int32, n), make([]int64, n), make([]bool, n)
		for i := range rows {
			numbers[i], rows[i] = int32(i/same), first+step*int64(i)
		}
		if got := MarkRun(deleted, numbers, rows, live); got != same {
			t.Fatalf("try %d: marked %d rows, want %d", try, got, same)
		}
		for i, row := range rows[:same] {
			if want := row >= 192 || deleted[row/64]>>(row%64)&1 == 0; live[i] != want {
				t.Fatalf("try %d: row %d is live: %t", try, row, live[i])
			}
		}
	}
}
