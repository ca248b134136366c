package node

import (
	"context"
	"maps"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/stream"
)

// A parameter has the value that was given last, in whatever version of the job; one that was never
// given has the default of the version that runs.
func TestParametersOfVersions(t *testing.T) {
	t.Parallel()
	reads := func(who, where string) Build {
		return numbers(func(i int64) number { return number{i} }, func(g *stream.Graph) {
			stream.Param(g, "who", who)
			stream.Param(g, "where", where)
		})
	}
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
	defer cancel()
	c, err := Start(ctx, Options{Dir: t.TempDir(), Log: testLog(t), Jobs: map[string]Build{"v1": reads("all", "here"), "v2": reads("none", "there"), "v3": numbers(func(i int64) number { return number{i} }, func(*stream.Graph) {})}})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	if _, err := c.Run(ctx, RunRequest{Pack: "v1", Params: map[string]string{"who": "north"}}); err != nil {
		t.Fatal(err)
	}
	runs := func(what, who, where string) {
		t.Helper()
		i, err := c.Jobs.Job("v1")
		if got, want := i.Plan.Graph.Params, map[string]string{"who": who, "where": where}; err != nil || !maps.Equal(got, want) {
			t.Errorf("%s it runs with %v, want %v: %v", what, got, want, err)
		}
	}
	runs("at first", "north", "here")
	if _, err := c.Upgrade(ctx, RunRequest{Pack: "v2"}, "v1"); err != nil {
		t.Fatal(err)
	}
	runs("with other defaults", "north", "there")
	for _, want := range []bool{true, false} {
		if got, err := c.Renew(ctx, RunRequest{Pack: "v2", Params: map[string]string{"who": "south"}}, "v1"); err != nil || got != want {
			t.Errorf("new parameters: %v, %v, want %v", got, err, want)
		}
	}
	runs("with another value", "south", "there")
	for want, r := range map[string]RunRequest{
		"say weir upgrade --forget who":   {Pack: "v3"},
		`never given a parameter "where"`: {Pack: "v2", Forget: []string{"where"}},
	} {
		if _, err := c.Upgrade(ctx, r, "v1"); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %s", err, want)
		}
	}
	if _, err := c.Upgrade(ctx, RunRequest{Pack: "v2", Forget: []string{"who"}}, "v1"); err != nil {
		t.Fatal(err)
	}
	runs("with one forgotten", "none", "there")
}
