package streaming

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/sql/plan"
)

// A modelMatch is a random MATCH_RECOGNIZE, which finds its matches by trying all ways from each row.
type modelMatch struct {
	pattern plan.Pattern
	define  map[string]modelCondition
	within  int // seconds
	skip    string
	allRows bool
	plain   bool // it has no groups and no alternatives

	rows []tick // of the current partition
}

// A mapping is a row of a partition with its variable.
type mapping struct {
	variable string
	i        int
}

type modelCondition struct {
	text  string // with $ for its variable
	holds func(rows []tick, path []mapping) bool
}

func valuesOf(rows []tick, path []mapping, variable string) (values []int) {
	for _, p := range path {
		if variable == "" || p.variable == variable {
			values = append(values, rows[p.i].v)
		}
	}
	return values
}

// valueAt returns element i, counted from the end if it is negative, or null.
func valueAt(values []int, i int) int {
	if i < 0 {
		i += len(values)
	}
	if i < 0 || i >= len(values) {
		return -1
	}
	return values[i]
}

func sumOf(values []int) int {
	sum := -1
	for _, v := range values {
		if v >= 0 {
			sum = max(sum, 0) + v
		}
	}
	return sum
}

func ownValues(rows []tick, path []mapping) []int {
	return valuesOf(rows, path, path[len(path)-1].variable)
}

func onRow(text string, f func(tick) bool) modelCondition {
	return modelCondition{text, func(rows []tick, path []mapping) bool { return f(rows[path[len(path)-1].i]) }}
}

// modelConditions has those that Flink lacks at its end.
var modelConditions = []modelCondition{
	onRow("$.w >= 5", func(r tick) bool { return r.w >= 5 }),
	onRow("w < 7", func(r tick) bool { return r.w >= 0 && r.w < 7 }),
	onRow("$.v IS NULL OR $.v > 3", func(r tick) bool { return r.v < 0 || r.v > 3 }),
	onRow("$.v < 4", func(r tick) bool { return r.v >= 0 && r.v < 4 }),
	{"$.w > 1 AND SUM($.v) < 9", func(rows []tick, path []mapping) bool {
		sum := sumOf(ownValues(rows, path))
		return rows[path[len(path)-1].i].w > 1 && sum >= 0 && sum < 9
	}},
	{"LAST($.v, 1) IS NULL OR $.v >= LAST($.v, 1)", func(rows []tick, path []mapping) bool {
		own := ownValues(rows, path)
		return valueAt(own, -2) < 0 || valueAt(own, -1) >= valueAt(own, -2)
	}},
	{"$.v >= FIRST(A.v)", func(rows []tick, path []mapping) bool {
		first := valueAt(valuesOf(rows, path, "A"), 0)
		return first >= 0 && valueAt(ownValues(rows, path), -1) >= first
	}},
	{"$.w > PREV($.w)", func(rows []tick, path []mapping) bool {
		i := path[len(path)-1].i
		return i > 0 && rows[i-1].w >= 0 && rows[i].w > rows[i-1].w
	}},
}

func randomQuantifier(rng *rand.Rand, p plan.Pattern) plan.Pattern {
	bounds := [][2]int{{1, 1}, {1, 1}, {1, 1}, {1, -1}, {1, -1}, {0, -1}, {0, 1}, {2, 2}, {2, -1}, {1, 3}, {0, 2}}[rng.IntN(11)]
	if bounds == [2]int{1, 1} || p.Least() == 0 {
		return p
	}
	return plan.Pattern{Kind: plan.PatternRepeat, Parts: []plan.Pattern{p}, Min: bounds[0], Max: bounds[1], Reluctant: rng.IntN(3) == 0}
}

func randomMatch(rng *rand.Rand) *modelMatch {
	m := &modelMatch{define: map[string]modelCondition{}, within: rng.IntN(2) * (2 + rng.IntN(8)), allRows: rng.IntN(5) == 0, plain: true}
	m.skip = []string{"PAST LAST ROW", "TO NEXT ROW"}[rng.IntN(2)]
	variable := func(name string) plan.Pattern {
		m.define[name] = modelConditions[rng.IntN(len(modelConditions))]
		return plan.Pattern{Variable: name}
	}
	m.pattern = plan.Pattern{Kind: plan.PatternSequence, Parts: []plan.Pattern{randomQuantifier(rng, variable("A"))}}
	for range rng.IntN(3) {
		p := variable(string(rune('A' + rng.IntN(4))))
		if kind := rng.IntN(6); kind < 2 {
			p = plan.Pattern{Kind: []plan.PatternKind{plan.PatternSequence, plan.PatternChoice}[kind], Parts: []plan.Pattern{randomQuantifier(rng, p), variable("C")}}
		}
		if p = randomQuantifier(rng, p); p.Kind != plan.PatternSequence && p.Contains(func(p plan.Pattern) bool { return len(p.Parts) > 1 }) {
			m.plain = false
		}
		m.pattern.Parts = append(m.pattern.Parts, p.Elements()...)
	}
	absent := plan.Pattern{Kind: plan.PatternAbsent, Variable: "N"}
	switch ending := rng.IntN(6); {
	case m.pattern.Least() == 0:
		m.pattern.Parts = append(m.pattern.Parts, variable("E"))
	case ending == 0:
		m.pattern.Parts, m.define["N"], m.within = append(m.pattern.Parts, absent), modelConditions[rng.IntN(len(modelConditions))], 1+rng.IntN(4)
	case ending == 1:
		m.pattern.Parts, m.define["N"] = append(m.pattern.Parts, absent, variable("E")), modelConditions[rng.IntN(len(modelConditions))]
	case ending == 2:
		m.pattern.Parts = append(m.pattern.Parts, plan.Pattern{Kind: plan.PatternRepeat, Parts: []plan.Pattern{variable("E")}, Min: 2, Max: 3})
		m.skip = []string{"TO LAST E", "TO FIRST E"}[rng.IntN(2)]
		m.pattern.Parts = slices.Insert(m.pattern.Parts, 0, variable("S"))
	}
	return m
}

// clauses returns the text from AFTER MATCH on.
func (m *modelMatch) clauses() string {
	text := fmt.Sprintf("AFTER MATCH SKIP %s PATTERN (%s)", m.skip, m.pattern)
	if m.within > 0 {
		text += fmt.Sprintf(" WITHIN INTERVAL '%d' SECOND", m.within)
	}
	var all []string
	for _, name := range m.pattern.Variables() {
		all = append(all, name+" AS "+strings.ReplaceAll(m.define[name].text, "$", name))
	}
	return text + " DEFINE " + strings.Join(all, ", ")
}

func (m *modelMatch) query() string {
	return fmt.Sprintf(`SELECT k, one, other, class, n, total, a FROM ticks MATCH_RECOGNIZE (PARTITION BY k ORDER BY ts, id DESC
		MEASURES FIRST(id) AS one, LAST(id) AS other, CLASSIFIER() AS class, FINAL count(*) AS n, sum(v) AS total, LAST(A.v, 1) AS a %s PER MATCH %s)`,
		map[bool]string{false: "ONE ROW", true: "ALL ROWS"}[m.allRows], m.clauses())
}

// A way is called with the rows so far, the position of the next, and that of the last row that was looked at.
type way func(path []mapping, i, seen int)

// fits returns the path with row i as one of a variable, if it can be that.
func (m *modelMatch) fits(path []mapping, i int, variable string) ([]mapping, bool) {
	longer := append(slices.Clip(path), mapping{variable, i})
	return longer, m.inTime(longer, i) && m.define[variable].holds(m.rows, longer)
}

func (m *modelMatch) inTime(path []mapping, i int) bool {
	return i < len(m.rows) && (m.within == 0 || m.rows[i].at-m.rows[path[0].i].at < m.within)
}

// walk calls done for each way to match the elements, in the order of preference. last says that nothing follows them.
func (m *modelMatch) walk(elements []plan.Pattern, last bool, path []mapping, i, seen int, done way) {
	if len(elements) == 0 {
		done(path, i, seen)
		return
	}
	p := elements[0]
	rest := func(path []mapping, i, seen int) { m.walk(elements[1:], last, path, i, seen, done) }
	switch p.Kind {
	case plan.PatternRow:
		if longer, ok := m.fits(path, i, p.Variable); ok {
			rest(longer, i+1, i)
		}
	case plan.PatternSequence:
		m.walk(p.Parts, false, path, i, seen, rest)
	case plan.PatternChoice:
		for k := range p.Parts {
			m.walk(p.Parts[k:k+1], false, path, i, seen, rest)
		}
	case plan.PatternAbsent:
		for ; m.inTime(path, i); i++ {
			if len(elements) > 1 {
				rest(path, i, seen)
			}
			if _, found := m.fits(path, i, p.Variable); found {
				return
			}
		}
		if len(elements) == 1 {
			rest(path, i, i)
		}
	case plan.PatternRepeat:
		trails := last && m.plain && !slices.ContainsFunc(elements[1:], func(p plan.Pattern) bool { return p.Kind != plan.PatternRepeat || p.Min > 0 })
		m.repeat(p, 0, p.Parts[0].Kind == plan.PatternRow && !p.Reluctant && (p.Max != 1 || trails), path, i, seen, rest)
	}
}

func (m *modelMatch) repeat(p plan.Pattern, n int, keeps bool, path []mapping, i, seen int, rest way) {
	again := func() {
		m.walk(p.Parts, false, path, i, seen, func(path []mapping, i, seen int) { m.repeat(p, n+1, keeps, path, i, seen, rest) })
	}
	switch {
	case n < p.Min:
		again()
	case n == p.Max:
		rest(path, i, seen)
	case keeps:
		if _, ok := m.fits(path, i, p.Parts[0].Variable); ok {
			again()
		} else {
			rest(path, i, i)
		}
	case p.Reluctant:
		rest(path, i, seen)
		again()
	default:
		again()
		rest(path, i, seen)
	}
}

func (m *modelMatch) result(all []tick) (lines []string) {
	for k := -1; k < 2; k++ {
		m.rows = slices.DeleteFunc(slices.Clone(all), func(r tick) bool { return r.k != k })
		slices.SortFunc(m.rows, func(a, b tick) int { return cmp.Or(a.at-b.at, b.id-a.id) })
		for start := 0; start < len(m.rows); start++ {
			var best []mapping
			var decided int
			m.walk(m.pattern.Parts, true, nil, start, start, func(path []mapping, _, seen int) {
				if best == nil || m.plain && seen < decided {
					best, decided = path, seen
				}
			})
			for n := range best {
				if path := best[:n+1]; m.allRows || n == len(best)-1 {
					lines = append(lines, fmt.Sprintf("%s,%d,%d,%s,%d,%s,%s", tickValue(k), m.rows[start].id, m.rows[path[n].i].id, path[n].variable,
						len(best), tickValue(sumOf(valuesOf(m.rows, path, ""))), tickValue(valueAt(valuesOf(m.rows, path, "A"), -2))))
				}
			}
			switch {
			case best == nil:
			case m.skip == "PAST LAST ROW":
				start = best[len(best)-1].i
			case m.skip == "TO LAST E":
				start = best[len(best)-1].i - 1
			case m.skip == "TO FIRST E":
				start = best[slices.IndexFunc(best, func(p mapping) bool { return p.variable == "E" })].i - 1
			}
		}
	}
	slices.Sort(lines)
	return lines
}

func TestMatchRecognizeAgainstBacktracking(t *testing.T) {
	matches := 0
	for seed := range testenv.Seeds(100) {
		rng := rand.New(rand.NewPCG(seed, 3))
		m, rows := randomMatch(rng), randomTicks(rng, 60, 3)
		got, want := feedTicks(t, seed, m.query(), rows).rows(), m.result(rows)
		if matches += len(want); !slices.Equal(got, want) {
			t.Fatalf("seed %d: %s\nrows %v\n got %q\nwant %q", seed, m.query(), rows, got, want)
		}
	}
	if matches == 0 {
		t.Error("no pattern has matched")
	}
}
