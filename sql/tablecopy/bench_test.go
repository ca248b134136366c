package tablecopy

import (
	"encoding/binary"
	"math/rand/v2"
	"runtime"
	"strings"
	"syscall"
	"testing"

	"github.com/weirstream/weir/deltalake"
)

// cpuOf returns the nanoseconds of CPU that the process uses during f, which include Pebble's compactions.
func cpuOf(f func()) float64 {
	runtime.GC()
	var from, to syscall.Rusage
	_ = syscall.Getrusage(syscall.RUSAGE_SELF, &from)
	f()
	_ = syscall.Getrusage(syscall.RUSAGE_SELF, &to)
	return float64(to.Utime.Nano() + to.Stime.Nano() - from.Utime.Nano() - from.Stime.Nano())
}

// BenchmarkLookup loads a table and looks up random keys, in a plain map and in copies.
func BenchmarkLookup(b *testing.B) {
	const probes = 200 * batchRows
	for _, table := range []struct {
		name        string
		rows, width int
		shuffled    bool
	}{{"narrow", 1_000_000, 5, false}, {"wide", 500_000, 200, true}} {
		b.Run(table.name, func(b *testing.B) {
			r, all, rng := newRig(b, Options{}), upTo(int64(table.rows)), rand.New(rand.NewPCG(1, 1))
			if table.shuffled {
				rng.Shuffle(len(all), func(i, j int) { all[i], all[j] = all[j], all[i] })
			}
			r.padding = strings.Repeat("x", table.width)
			r.append(all...)
			key, found := make([]byte, 8), 0
			next := func() []byte { return binary.BigEndian.AppendUint64(key[:0], 1+rng.Uint64N(uint64(len(all)-1))) }
			count := func(value string) bool { found += strings.Count(value[:1], "x"); return true }
			measure := func(b *testing.B, load, getBatch func()) {
				b.ReportMetric(cpuOf(load)/float64(table.rows), "cpu-ns/row")
				b.ReportMetric(cpuOf(func() {
					for found = 0; found < probes; {
						getBatch()
					}
				})/probes, "cpu-ns/get")
			}
			b.Run("map", func(b *testing.B) {
				for b.Loop() {
					plain := map[string][]string{}
					add := func(_ int, k, v []byte) { plain[string(k)] = append(plain[string(k)], string(v)) }
					measure(b, func() {
						o := deltalake.ScanOptions{Columns: []string{"k", "v"}}
						for batch, err := range r.writer.Latest().Scan(b.Context(), o) {
							r.ok(nil, err)
							r.ok(nil, r.opts.Encode(batch, add))
						}
					}, func() { count(plain[string(next())][0]) })
				}
			})
			getBatch := func(v *View) (err error) {
				for i := 0; err == nil && i < batchRows; i++ {
					err = v.Get(next(), count)
				}
				return err
			}
			for name, spill := range map[string]int64{"memory": 1 << 40, "disk": 1} {
				b.Run(name, func(b *testing.B) {
					for b.Loop() {
						c := New(r.opts)
						c.opts.SpillBytes = spill
						measure(b, func() { r.ok(nil, c.Update(b.Context())) }, func() { r.ok(nil, c.Read(getBatch)) })
						r.ok(nil, c.Close())
					}
				})
			}
		})
	}
}
