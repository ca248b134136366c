package kernel

import (
	"fmt"
	"math"
	"math/rand/v2"
	"testing"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/stream/spi"
)

// stepModel is the naive reference of cumulative windows: it keeps all rows and adds up those
// of each result.
type stepModel struct {
	size, step, late, wm int64
	rows                 []stepRow
}

type stepRow struct {
	sale
	at, start int64
}

func (m *stepModel) clone() reference[sale] {
	c := *m
	c.rows = append([]stepRow(nil), m.rows...)
	return &c
}

func (m *stepModel) at(int64) {}

// result is what the window has up to end, "" for nothing.
func (m *stepModel) result(key string, start, end int64) string {
	sum, n := int64(0), 0
	for _, r := range m.rows {
		if r.Key == key && r.start == start && r.at < end {
			sum, n = sum+r.N, n+1
		}
	}
	if n == 0 {
		return ""
	}
	return fmt.Sprintf("%s [%d,%d) %d", key, start, end, sum)
}

func (m *stepModel) receive(e sale, at int64) []string {
	start := at - ((at%m.size)+m.size)%m.size
	if start+m.size+m.late <= m.wm {
		return []string{fmt.Sprintf("late %s %d", e.Key, e.N)}
	}
	m.rows = append(m.rows, stepRow{e, at, start})
	if start+m.size <= m.wm {
		return []string{m.result(e.Key, start, start+m.size)}
	}
	return nil
}

func (m *stepModel) advance(wm int64) (out []string) {
	was := m.wm
	m.wm = wm
	seen := map[windowKey]bool{}
	kept := m.rows[:0:0]
	for _, r := range m.rows {
		if k := (windowKey{r.Key, r.start}); !seen[k] {
			seen[k] = true
			for end := r.start + m.step; end <= r.start+m.size; end += m.step {
				if end > was && end <= wm {
					if s := m.result(r.Key, r.start, end); s != "" {
						out = append(out, s)
					}
				}
			}
		}
		if r.start+m.size+m.late > wm {
			kept = append(kept, r)
		}
	}
	m.rows = kept
	return out
}

func (m *stepModel) next() int64 {
	at := int64(dataflow.MaxTime)
	for _, r := range m.rows {
		if due := nextTelling(r.start, m.step, max(m.wm, r.at)); due <= r.start+m.size {
			at = min(at, due)
		}
	}
	return at
}

// Each step of a cumulative window says what adding up all rows before its end says.
func TestCumulativeAgainstModel(t *testing.T) {
	for seed := range uint64(9) {
		late := []int64{0, 0, 1500}[seed%3]
		t.Run(fmt.Sprintf("%d late %d", seed, late), func(t *testing.T) {
			s := keyedSuite(t, seed, typedWindows[string, sale, int64, string]{Size: 1200, Slide: 1200, Step: 300, Late: late}, 1200)
			s.model = &stepModel{size: 1200, step: 300, late: late, wm: dataflow.MinTime}
			for s.total < 4000 {
				s.turn()
			}
		})
	}
}

// rowsModel is the naive reference of windows of n rows.
type rowsModel struct {
	n    int
	rows map[string][]stepRow
}

func (m *rowsModel) clone() reference[sale] {
	c := rowsModel{m.n, map[string][]stepRow{}}
	for k, v := range m.rows {
		c.rows[k] = append([]stepRow(nil), v...)
	}
	return &c
}

func (m *rowsModel) at(int64)               {}
func (m *rowsModel) advance(int64) []string { return nil }
func (m *rowsModel) next() int64            { return dataflow.MaxTime }

func (m *rowsModel) receive(e sale, at int64) []string {
	rows := append(m.rows[e.Key], stepRow{sale: e, at: at})
	m.rows[e.Key] = rows
	if len(rows) < m.n {
		return nil
	}
	delete(m.rows, e.Key)
	start, end, sum := int64(math.MaxInt64), int64(math.MinInt64), int64(0)
	for _, r := range rows {
		start, end, sum = min(start, r.at), max(end, r.at+1), sum+r.N
	}
	return []string{fmt.Sprintf("%s [%d,%d) %d", e.Key, start, end, sum)}
}

func TestRowWindowsAgainstModel(t *testing.T) {
	for seed := range uint64(6) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			n := 1 + int(seed)
			s := keyedSuite(t, seed, typedWindows[string, sale, int64, string]{Rows: n}, 2000)
			s.model = &rowsModel{n, map[string][]stepRow{}}
			for s.total < 4000 {
				s.turn()
			}
		})
	}
}

// keyedSuite makes a suite of windows that are kept by key, without its model.
func keyedSuite(t *testing.T, seed uint64, spec typedWindows[string, sale, int64, string], spread int64) *suite[sale] {
	spec.Key = func(e sale) string { return e.Key }
	spec.Add = func(a *int64, e sale) { *a += e.N }
	spec.Merge = func(a *int64, b int64) { *a += b }
	spec.Result = func(k string, start, end int64, _ bool, a *int64) string {
		return fmt.Sprintf("%s [%d,%d) %d", k, start, end, *a)
	}
	spec.TooLate = func(s *Sides, e *sale) { EmitSide(s, lateTag, "late", fmt.Sprintf("late %s %d", e.Key, e.N)) }
	hash, _ := hasherOf[string]()
	s := &suite[sale]{t: t, rnd: rand.New(rand.NewPCG(seed, 7)), state: actorStatesOf[*Sessions[int64]](true), step: 100, wm: dataflow.MinTime}
	s.make = func() (spi.Runner, error) {
		sides := new(Sides)
		sides.Add(lateTag, NewPort(1, RowsOf[string]()))
		return windowsOf(spec, sides)
	}
	keys := []int{3, 60, 400}[seed/2%3]
	s.gen = func() (sale, uint32, int64) {
		e := sale{fmt.Sprint("key", s.rnd.IntN(keys)), s.rnd.Int64N(100)}
		return e, hash(e.Key), max(s.wm, 0) + s.rnd.Int64N(2*spread) - spread
	}
	s.restore(map[string][]byte{}, 1)
	return s
}
