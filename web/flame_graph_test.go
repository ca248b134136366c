package web

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/google/pprof/profile"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/connectors/gen"
	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/jobmanager/fsm"
	"github.com/weirstream/weir/node"
	"github.com/weirstream/weir/stream"
)

// cpuProfile encodes stacks, which are written from the outermost call, with + before an inlined one.
func cpuProfile(t *testing.T, stacks map[string]int64) map[string][]byte {
	p := &profile.Profile{SampleType: []*profile.ValueType{{Type: "samples", Unit: "count"}, {Type: "cpu", Unit: "nanoseconds"}}}
	for stack, nanos := range stacks {
		sample := &profile.Sample{Value: []int64{1, nanos}}
		for _, inlined := range slices.Backward(strings.Fields(stack)) {
			l := &profile.Location{ID: uint64(len(p.Location) + 1)}
			for _, name := range slices.Backward(strings.Split(inlined, "+")) {
				f := &profile.Function{ID: uint64(len(p.Function) + 1), Name: name}
				p.Function, l.Line = append(p.Function, f), append(l.Line, profile.Line{Function: f})
			}
			p.Location, sample.Location = append(p.Location, l), append(sample.Location, l)
		}
		p.Sample = append(p.Sample, sample)
	}
	var data bytes.Buffer
	noError(t, p.Write(&data))
	return map[string][]byte{"cpu": data.Bytes()}
}

func TestAFlameGraphMergesNodesAndLeavesOutNarrowFrames(t *testing.T) {
	g := flameGraphOf(api.Profiles{Nodes: []api.NodeProfiles{
		{Node: "a", Profiles: cpuProfile(t, map[string]int64{"main write": 3000, "main read+parse": 2000, "main rare": 5})},
		{Node: "b", Profiles: cpuProfile(t, map[string]int64{"main read parse": 4000, "gc": 995}), Shared: true},
		{Node: "c", Error: "it did not answer"},
		{Node: "d", Profiles: map[string][]byte{"cpu": []byte("no profile")}},
	}})
	if got := fmt.Sprint(g.Frames); got != "[{all 0 10000} {gc 1 995} {main 1 9005} {read 2 6000} {parse 3 6000} {write 2 3000}]" || !g.Shared || len(g.Problems) != 2 {
		t.Errorf("got %+v", g)
	}
}

func TestFlameGraphOfARunningJob(t *testing.T) {
	testenv.Part(t, "faults")
	c, ctx := newConsole(t, node.Options{Jobs: map[string]node.Build{"busy": func(g *stream.Graph) error {
		stream.Discard(stream.Read(g, "in", gen.Sequence(1<<60, func(n int64) string { return fmt.Sprint(n) })), "out")
		return nil
	}}}), t.Context()
	noError(t, errorOf(c.Run(ctx, node.RunRequest{Pack: "busy"})))
	poll(t, c.stepsOf("busy"), func(s api.JobSteps) bool { return s.Phase == fsm.Running })
	wantCode(t, "a viewer", errorOf(c.viewer.FlameGraph(ctx, "busy", api.FlameGraphRequest{})), api.Forbidden)
	wantCode(t, "too long a profile", errorOf(c.operator.FlameGraph(ctx, "busy", api.FlameGraphRequest{Seconds: 61})), api.InvalidRequest)
	g, err := c.operator.FlameGraph(ctx, "busy", api.FlameGraphRequest{Seconds: 1})
	if err != nil || !slices.ContainsFunc(g.Frames, func(f api.Frame) bool { return f.Function == "fmt.Sprint" }) {
		t.Errorf("got %+v, %v", g, err)
	}
}
