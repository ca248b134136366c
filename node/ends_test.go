package node

import (
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/connectors/builtin"
	"github.com/weirstream/weir/connectors/kafka"
	"github.com/weirstream/weir/project/jobfile"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/stream/pattern"
)

// Windows without a rule for event time are refused only where they would never fire.
func TestWindowsThatNeverFire(t *testing.T) {
	endless := kafka.Topic("in", stream.JSON[int]())
	for name, tt := range map[string]struct {
		source           stream.Source[int]
		rules            []stream.TimeRule[int]
		bounded, refused bool
	}{
		"no end":        {source: endless, refused: true},
		"a rule":        {source: endless, rules: []stream.TimeRule[int]{stream.RecordTime[int](0)}},
		"a bounded run": {source: endless, bounded: true},
		"an end":        {source: kafka.Topic("in", stream.JSON[int](), kafka.End(kafka.Latest()))},
	} {
		job, err := stream.Build(nil, func(g *stream.Graph) error {
			rows := stream.KeyBy(stream.Read(g, "in", tt.source, tt.rules...), func(n int) int { return n })
			add := func(sum *int, n int) { *sum += n }
			stream.Discard(stream.Windowed(rows, "sums", stream.Tumbling(time.Minute), add, add, func(_ stream.Pane[int], sum int) int { return sum }), "out")
			return nil
		})
		if err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		g := job.Graph()
		settings := map[string]string{kafkaSetting: "127.0.0.1:9092"}
		err = jobfile.DriversOf(builtin.Connectors()).Admit(*g.Operator("in"), jobfile.Deployment{Settings: settings, Bounded: tt.bounded})
		if (err != nil) != tt.refused || err != nil && !strings.Contains(err.Error(), `"sums" would wait for ever`) {
			t.Errorf("%s: %v", name, err)
		}
	}
}

// So are other operators that wait for event time.
func TestOperatorsThatNeverFire(t *testing.T) {
	for name, operator := range map[string]func(stream.Keyed[int, int]) stream.Stream[int]{
		"as of": func(s stream.Keyed[int, int]) stream.Stream[int] {
			return stream.JoinAsOf(s, s, "as of", func(l int, _ *int) int { return l })
		},
		"outer": func(s stream.Keyed[int, int]) stream.Stream[int] {
			return stream.Join(s, s, "outer", stream.Between(0, time.Hour).Left(), func(l, _ *int) int { return *l })
		},
		"pattern": func(s stream.Keyed[int, int]) stream.Stream[int] {
			return pattern.Find(s, "pattern", pattern.Begin("any", func(int) bool { return true }), func(m pattern.Match[int]) int { return m.First("any") })
		},
	} {
		for want, rules := range map[string][]stream.TimeRule[int]{name: nil, "": {stream.RecordTime[int](0)}} {
			job, err := stream.Build(nil, func(g *stream.Graph) error {
				stream.Discard(operator(stream.KeyBy(stream.Read(g, "in", kafka.Topic("in", stream.JSON[int]()), rules...), func(n int) int { return n })), "out")
				return nil
			})
			if err != nil {
				t.Fatalf("%s: %v", name, err)
			}
			if g := job.Graph(); string(g.Operator("in").Connector.AwaitedBy) != want {
				t.Errorf("%s with %d rules: %q waits for the end of the topic, want %q", name, len(rules), g.Operator("in").Connector.AwaitedBy, want)
			}
		}
	}
}
