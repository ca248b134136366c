package web

import (
	"bytes"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/node"
	"github.com/weirstream/weir/schedule"
	"github.com/weirstream/weir/schedule/bundle"
)

// A run keeps its version of the code and its parameters. Files that are not code are not returned.
func TestDAGCode(t *testing.T) {
	ctx, c, dir := t.Context(), newConsole(t, node.Options{}), t.TempDir()
	version := func(script string) schedule.DAG {
		return schedule.DAG{Name: "d", Parameters: map[string]string{"a": "1", "b": "2"},
			Files: map[string]string{"a.sh": script, "key.pem": "private"},
			Tasks: []schedule.Task{
				{Name: "wait", Wait: &schedule.Wait{For: time.Hour}},
				{Name: "a", After: []string{"wait"}, Process: &schedule.Process{Command: []string{"sh", "./a.sh", "key.pem"}}},
			}}
	}
	noError(t, c.admin.SubmitDAG(ctx, version("old")))
	started, err := c.operator.StartRun(ctx, "d", api.RunRequest{Parameters: map[string]string{"b": "3"}})
	noError(t, err)

	noError(t, os.WriteFile(filepath.Join(dir, "d.yaml"), []byte("dag: d"), 0o600))
	listing, err := bundle.List(dir, bundle.Options{})
	noError(t, err)
	b, err := listing.Pack()
	noError(t, err)
	noError(t, c.admin.UploadDAGBundle(ctx, b.Hash, bytes.NewReader(b.Archive)))
	next := version("new")
	next.Bundle, next.Source, next.SourceFile = b.Hash, "folder", "d.yaml"
	noError(t, c.admin.SubmitDAG(ctx, next))

	code, err := c.operator.DAGCode(ctx, "d", api.DAGCodeRequest{})
	wantJSON(t, []any{code.Files, len(code.Notes)}, err,
		`[[{"name":"d.yaml","text":"dag: d"},{"name":"a.sh","text":"new","tasks":["a"]}],0]`)
	code, err = c.operator.DAGCode(ctx, "d", api.DAGCodeRequest(started))
	wantJSON(t, []any{code.Files, len(code.Notes)}, err, `[[{"name":"a.sh","text":"old","tasks":["a"]}],1]`)
	wantCode(t, "a viewer", errorOf(c.viewer.DAGCode(ctx, "d", api.DAGCodeRequest{})), api.Forbidden)
	wantCode(t, "a run", errorOf(c.admin.DAGCode(ctx, "d", api.DAGCodeRequest{Run: "none"})), api.NotFound)

	run, err := c.operator.Run(ctx, "d", started.Run)
	wantJSON(t, run.Params, err, `{"a":"1","b":"3"}`)
	run, err = c.viewer.Run(ctx, "d", started.Run)
	wantJSON(t, run.Params["b"], err, `"`+hidden+`"`)
}
