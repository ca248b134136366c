package node

import (
	"fmt"
	"testing"

	"github.com/weirstream/weir/connectors/delta"
	"github.com/weirstream/weir/connectors/gen"
	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/stream"
)

// A job that follows an ended one keeps its parameters, unless it is told otherwise or no longer has them.
func TestParametersOutliveTheirJob(t *testing.T) {
	t.Parallel()
	reading := func(names ...string) Build {
		return func(g *stream.Graph) error {
			for _, name := range names {
				stream.Param(g, name, "default")
			}
			stream.Write(stream.Read(g, "in", gen.Sequence(1<<40, func(i int64) number { return number{i} })), "out", delta.Table("numbers"))
			return nil
		}
	}
	c, err := Start(t.Context(), Options{Dir: t.TempDir(), Log: testLog(t), Jobs: map[string]Build{"both": reading("a", "b"), "one": reading("a")}})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	for _, tt := range []struct {
		r    RunRequest
		want string
	}{
		{RunRequest{Pack: "both", Params: map[string]string{"a": "1", "b": "1"}}, "map[a:1 b:1]"},
		{RunRequest{Pack: "both", Params: map[string]string{"b": "2"}}, "map[a:1 b:2]"},
		{RunRequest{Pack: "one"}, "map[a:1]"},
		{RunRequest{Pack: "both", Params: map[string]string{"b": "3"}, Forget: []string{"a"}}, "map[b:3]"},
		{RunRequest{Pack: "both", Fresh: true}, "map[]"},
	} {
		tt.r.Name = "p"
		id, err := c.Run(t.Context(), tt.r)
		if err != nil {
			t.Fatal(err)
		}
		if j, err := c.Jobs.Job(string(id)); err != nil || fmt.Sprint(j.Params) != tt.want {
			t.Errorf("%+v has %v, want %s; %v", tt.r, j.Params, tt.want, err)
		}
		if err := c.Jobs.Cancel(t.Context(), id); err != nil {
			t.Fatal(err)
		}
		testenv.Eventually(t, "the end of the job", func() bool { return c.Jobs.Live("p") == nil })
	}
}
