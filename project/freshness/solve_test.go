package freshness

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/api"
)

// jobsOf reads jobs that are separated by semicolons, with outputs "NAME INPUT.. [goal=D] [every=D]" that are separated
// by commas. A job is named after its first output. Names in capitals are topics, and ?NAME is a lookup table.
func jobsOf(text string) (jobs []Job) {
	dataset := func(name string) (api.Dataset, api.WriteMode) {
		if name == strings.ToUpper(name) {
			return api.Dataset{Kind: api.TopicDataset, Name: name}, api.WriteAppend
		}
		return api.Dataset{Kind: api.TableDataset, Name: name}, api.WriteView
	}
	for outputs := range strings.SplitSeq(text, ";") {
		j := Job{Name: strings.Fields(outputs)[0]}
		for output := range strings.SplitSeq(outputs, ",") {
			var o api.Output
			words := strings.Fields(output)
			o.Dataset, o.Mode = dataset(words[0])
			for _, word := range words[1:] {
				key, value, _ := strings.Cut(word, "=")
				switch d, _ := time.ParseDuration(value); key {
				case "goal":
					o.Freshness = d
				case "every":
					j.Interval = d
				default:
					in, _ := dataset(strings.TrimPrefix(word, "?"))
					o.Inputs = append(o.Inputs, api.Input{Dataset: in, Lookup: word[0] == '?'})
				}
			}
			j.Outputs = append(j.Outputs, o)
		}
		jobs = append(jobs, j)
	}
	return jobs
}

func TestSolve(t *testing.T) {
	for _, tt := range []struct{ name, jobs, want, miss string }{
		{"no goal", "a T; b a", "", ""},
		{"a chain waits once", "a T; b a; c b goal=1m; d T", "a=54s b=54s c=54s", ""},
		{"the tightest goal wins", "a T goal=1h; b a goal=10s; c a goal=1m", "a=9s b=9s c=40s", ""},
		{"views of one job commit together", "a T, b a, c b goal=2s", "a=1.5s", ""},
		{"a topic between jobs", "U T; b U goal=1m", "U=29s b=29s", ""},
		{"a join waits again", "a T; b T; c a b goal=1m", "a=26s b=26s c=26s", ""},
		{"an outside table is polled", "a x goal=1m", "a=26s", ""},
		{"a view without a goal is not delayed", "a T; b a goal=1h; c a", "a=10s b=47m0s", ""},
		{"an outside lookup table", "a T ?x goal=1m", "a=54s", ""},
		{"a lookup table keeps its own goal", "a T; d U goal=1h; b a ?d goal=1m; c T ?d", "a=54s d=54m0s b=54s", ""},
		{"a lookup table without a goal", "a T; d a; b a ?d goal=1m", "a=54s b=54s", ""},
		{"a lookup table of the same job", "d U, b T ?d goal=1m", "d=54s", ""},
		{"bounds", "a T goal=48h; U T goal=48h", "a=1h0m0s U=5m0s", ""},
		{"an explicit interval that fits", "a T every=50s; b a goal=1m", "a=50s b=50s", ""},
		{"a conflict", "a T every=5m; b a goal=1m", "a=5m0s b=54s", "5m1s, because of the checkpoint interval of a (5m0s)"},
		{"unreachable", "a T; b a goal=1s", "a=500ms b=500ms", "b has a freshness goal of 1s, but may lag by 1.5s"},
		{"a cycle", "a b; b a goal=1m", "a=54s b=54s", ""},
	} {
		choices, misses := Solve(jobsOf(tt.jobs))
		var got []string
		for _, c := range choices {
			got = append(got, fmt.Sprint(c.Job, "=", c.Interval))
		}
		missed := (misses == nil) == (tt.miss == "") && strings.Contains(fmt.Sprint(misses), tt.miss)
		if strings.Join(got, " ") != tt.want || !missed {
			t.Errorf("%s: got %v and %v, want %s and %q", tt.name, got, misses, tt.want, tt.miss)
		}
	}
}
