package web

import (
	"context"
	"slices"
	"testing"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/connectors/gen"
	"github.com/weirstream/weir/node"
	"github.com/weirstream/weir/project"
	"github.com/weirstream/weir/stream"
)

// The list of jobs shows an upgrade until its handler returns, even if the client has left.
func TestJobsShowAnUpgradeInProgress(t *testing.T) {
	t.Parallel()
	jobs := map[string]node.Build{"ticks": func(g *stream.Graph) error {
		ticks := gen.Sequence(gen.Forever, func(i int64) int64 { return i }, gen.Rate(10))
		stream.Discard(stream.Read(g, "in", ticks), "out")
		return nil
	}}
	var during func()
	c := newConsole(t, node.Options{Jobs: jobs}, func(o *Options) {
		o.Provide = func(context.Context, *api.JobRequest, string) error {
			during()
			return nil
		}
	})
	noError(t, errorOf(c.Run(t.Context(), node.RunRequest{Pack: "ticks"})))
	var noted []bool
	look := func() {
		listed, err := c.submitter.Jobs(t.Context())
		noError(t, err)
		noted = append(noted, slices.Contains(listed.Jobs[0].Notes, project.UpgradeNote))
	}
	ctx, leave := context.WithCancel(t.Context())
	defer leave()
	during = func() {
		leave()
		look()
	}
	look()
	_, _ = c.submitter.UpgradeJob(ctx, "ticks", api.JobRequest{Pack: "ticks"}) // it runs the handler to its end
	look()
	if want := []bool{false, true, false}; !slices.Equal(noted, want) {
		t.Errorf("the note before, during and after the upgrade: got %v, want %v", noted, want)
	}
}
