package kernel

import (
	"fmt"
	"reflect"
	"testing"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/stream/spi"
)

// What a row costs in windows that overlap so many times, added to each and by slices: 1,000 keys,
// 20 rows of each in a slide.
func BenchmarkSliding(b *testing.B) {
	const keys, slide = 1000, 20_000
	for _, overlap := range []int64{2, 5, 60} {
		for _, how := range []string{"each", "slices"} {
			b.Run(fmt.Sprintf("%d/%s", overlap, how), func(b *testing.B) {
				make := panesOf[int64, int64, int64, int64]
				if how == "slices" {
					make = windowsOf[int64, int64, int64, int64]
				}
				x, err := make(typedWindows[int64, int64, int64, int64]{
					Key: func(n int64) int64 { return n % keys }, Size: overlap * slide, Slide: slide,
					Add: func(a *int64, _ int64) { *a++ }, Merge: func(a *int64, n int64) { *a += n },
					Result: func(_, _, _ int64, _ bool, a *int64) int64 { return *a },
				}, new(Sides))
				h := &memHost{states: slidingStates(reflect.TypeFor[int64]()), owned: dataflow.KeyGroups{To: 128}, total: 128, wm: dataflow.MinTime, room: 1 << 60}
				if err == nil {
					err = x.Open(h, nil)
				}
				if err != nil {
					b.Fatal(err)
				}
				in, at := NewRows[int64](1000), int64(0)
				for b.Loop() {
					in.Reset()
					for range 1000 {
						in.Add(at, at)
						at++
					}
					var batch spi.Batch = in
					if _, err := x.Step(0, batch, 0); err != nil {
						b.Fatal(err)
					}
					if at%slide == 0 {
						for done := false; !done; {
							if done, err = x.Advance(at, 1<<40); err != nil {
								b.Fatal(err)
							}
						}
						h.wm = at
					}
				}
				b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(at), "ns/row")
			})
		}
	}
}
