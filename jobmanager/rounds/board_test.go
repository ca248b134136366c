package rounds

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/progress"
)

// parseJobs reads jobs such as "a=t b=t; c=a,b", which are numbered from 1. A source has the name of its table, with '
// for a second scan. A view with ~ has opted out, and one with + is staged.
func parseJobs(text string) (jobs []Job) {
	for i, views := range strings.Split(text, ";") {
		j := Job{ID: dataflow.JobID(fmt.Sprint(i + 1))}
		for view := range strings.FieldsSeq(views) {
			name, sources, _ := strings.Cut(view, "=")
			v := View{Sink: name, Table: strings.Trim(name, "~+"), Sources: map[string]string{}}
			v.Eventual, v.Staged = name[0] == '~', name[0] == '+'
			for s := range strings.FieldsSeq(strings.ReplaceAll(sources, ",", " ")) {
				v.Sources[s] = strings.Trim(s, "'")
			}
			j.Views = append(j.Views, v)
		}
		jobs = append(jobs, j)
	}
	return jobs
}

// Exactly the sources between a shared table or job and the view that joins its paths are governed.
func TestGoverned(t *testing.T) {
	for _, tt := range []struct{ name, jobs, want string }{
		{"a chain", "a=t; b=a", "[][]"},
		{"unrelated tables", "a=t; b=a,u", "[][]"},
		{"siblings without a common reader", "a=t; b=t", "[][]"},
		{"a table and its view", "a=t; gap=a,t,u", "[t][a t]"},
		{"above and below a diamond", "s=t; a=s; b=s,u; c=a,b; d=c", "[][s][s][a b][]"},
		{"two scans", "a=t,t'", "[t t']"},
		{"two views of one scan", "a=t b=t; c=a,b", "[][a b]"},
		{"two views of a topic", "a= b=; c=a; d=b,c", "[][a][b c]"},
		{"a reader opts out", "a=t; ~gap=a,t", "[][]"},
		{"an input opts out", "~a=t; gap=a,t", "[][]"},
		{"a staged view writes nothing", "a=u +a=t; gap=a,t", "[][]"},
		{"the same in the other order", "+a=t a=u; gap=a,t", "[][]"},
		{"a staged view without the old one", "+a=t; b=t; c=a,b", "[t][t][a b]"},
		{"a staged view reads", "a=t; gap=u +gap=a,t", "[t][a t]"},
		{"jobs that read each other", "a=t c=b,t; b=a; d=u,u'", "[]c[][u u']"},
		{"the same with separate scans", "a=t c=b,t'; b=a", "[b t t'][a]"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			var b Board
			jobs, got := parseJobs(tt.jobs), ""
			b.SetJobs(jobs)
			for _, j := range jobs {
				uncovered := b.Status(j.ID).Uncovered
				got += fmt.Sprint(slices.Sorted(maps.Keys(Governed(jobs, j.ID)))) + strings.Join(uncovered, " ")
			}
			if got != tt.want {
				t.Errorf("got %s, want %s", got, tt.want)
			}
		})
	}
}

type script struct {
	*testing.T
	Board
	epoch uint64
}

func newScript(t *testing.T, jobs string) *script {
	s := &script{T: t}
	s.SetJobs(parseJobs(jobs))
	for id := range s.jobs {
		s.SetAttempt(id, true, nil)
	}
	return s
}

func (s *script) gate(id dataflow.JobID, table string, limit, newest int64) {
	s.SetGate(id, table, progress.Gate{Limit: progress.Version{Table: table, Number: limit}, Newest: newest})
	s.advance()
}

// result reports a version of a view of the table t.
func (s *script) result(id dataflow.JobID, view string, version, of int64) {
	s.epoch++
	inputs := map[string]progress.Version{"t": {Table: "t", Number: of}}
	record := progress.Record{Epoch: s.epoch}
	s.SetResult(id, view, progress.Report{Record: record, Table: view, Version: version, Inputs: inputs})
	s.advance()
}

func (s *script) want(got any, want string) {
	s.Helper()
	if fmt.Sprint(got) != want {
		s.Fatalf("got %v, want %s", got, want)
	}
}

func TestStoppedInput(t *testing.T) {
	s := newScript(t, "a=t; gap=a,t")
	s.gate("2", "t", 3, 3)
	s.gate("2", "a", 1, 1)
	s.result("1", "a", 1, 3)
	s.SetAttempt("1", false, nil)
	s.want(s.TakeDue(), "[2]")
	const round = "map[a:{{a 1} map[t:3]} t:{{t 3} map[]}]"
	s.want(s.Open("2", false), round)
	s.want(s.Status("2").Waits, "[]")
	s.gate("2", "t", 3, 4)
	s.want(s.TakeDue(), "[]")
	s.want(s.Status("2").Waits, "[{a 1 true}]")
	s.want(s.Open("2", false), round)

	s.SetJobs(parseJobs("; gap=a,t")) // the view is dropped
	s.want(s.TakeDue(), "[2]")
	s.want(s.Open("2", false) == nil, "true")
}

// A slow job takes the newest round that its sibling has finished, and not one that only it would cut.
func TestMergedRounds(t *testing.T) {
	s := newScript(t, "a=t; b=t; c=a,b")
	s.gate("2", "t", 0, 0)
	for version := range int64(5) {
		s.gate("1", "t", version, version+1)
		s.want(s.Open("1", false)["t"].Number, fmt.Sprint(version+1))
		s.result("1", "a", version, version+1)
	}
	s.gate("2", "t", 0, 9)
	s.SetJobs(parseJobs("a=t; b=t; c=a,b; other=u"))
	s.want(s.Open("2", false)["t"].Number, "5")
	s.want(s.Short("2"), "true")
}

// Jobs that have run without rounds join at the first one that none of their sources has passed.
func TestJoining(t *testing.T) {
	s := newScript(t, "a=t; gap=a,t")
	s.result("1", "a", 1, 3)
	const stay = "map[a:{{ 0} map[]} t:{{ 0} map[]}]"
	s.want(s.Open("2", false), stay)
	s.gate("2", "a", 1, 1)
	s.gate("2", "t", 5, 5)
	s.want(s.Open("2", false), stay)
	s.result("1", "a", 2, 5)
	s.want(s.Open("2", false), "map[a:{{a 2} map[t:5]} t:{{t 5} map[]}]")
}

// A new leader lets a reader catch up with a stopped input, although the shared table has moved on.
func TestRoundOfAStoppedInputIsRestored(t *testing.T) {
	s := newScript(t, "a=t; gap=a,t")
	s.SetAttempt("1", false, nil)
	s.gate("2", "t", 3, 7)
	s.gate("2", "a", 1, 1)
	s.result("1", "a", 1, 5)
	s.want(s.TakeDue(), "[2]")
	s.want(s.Open("2", false), "map[a:{{a 1} map[t:5]} t:{{t 5} map[]}]")
	s.want(s.Short("2"), "false")
}

// All inputs that hold a view are named, and one that cannot resume holds nobody.
func TestFinalInput(t *testing.T) {
	const graph = "gap=a,c,t; c=b; a=t; b=t"
	s := newScript(t, graph)
	s.want(s.Members(), "[3 4 2 1]")
	s.result("3", "a", 1, 3)
	s.SetAttempt("3", false, nil)
	s.gate("1", "t", 3, 4)
	s.want(s.Status("1"), "{[{a 3 true} {c 4 false}] [] []}")
	jobs := parseJobs(graph)
	jobs[2].Final = true
	s.SetJobs(jobs)
	s.advance()
	s.want(s.Status("1"), "{[{c 4 false}] [{a 3 true}] []}")
}

// BenchmarkSetJobs measures what the submission of a job costs beside 500 diamonds of two jobs.
func BenchmarkSetJobs(b *testing.B) {
	var text strings.Builder
	for i := range 500 {
		fmt.Fprintf(&text, "a%d=t%[1]d; gap%[1]d=a%[1]d,t%[1]d;", i)
	}
	board, jobs := Board{}, parseJobs(text.String())
	for b.Loop() {
		board.SetJobs(jobs)
		board.TakeDue()
	}
}
