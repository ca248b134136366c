package web

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/cluster/token"
	"github.com/weirstream/weir/node"
	"github.com/weirstream/weir/schedule"
	"github.com/weirstream/weir/schedule/bundle"
)

// inBundle uploads a folder with one file, and returns d as a DAG of that file.
func inBundle(t *testing.T, c *console, d schedule.DAG, file, text string) schedule.DAG {
	t.Helper()
	dir := t.TempDir()
	noError(t, os.WriteFile(filepath.Join(dir, file), []byte(text), 0o600))
	listing, err := bundle.List(dir, bundle.Options{})
	noError(t, err)
	b, err := listing.Pack()
	noError(t, err)
	noError(t, c.admin.UploadDAGBundle(t.Context(), b.Hash, bytes.NewReader(b.Archive)))
	d.Bundle, d.Source, d.SourceFile = b.Hash, "folder", file
	return d
}

// A run keeps its version of the code and its parameters. Files that are not code are not returned.
func TestDAGCode(t *testing.T) {
	ctx, c := t.Context(), newConsole(t, node.Options{})
	version := func(script string) schedule.DAG {
		return schedule.DAG{Name: "d", Parameters: map[string]string{"a": "1", "b": "2"},
			Files: map[string]string{"a.sh": script, "key.pem": "private"},
			Tasks: []schedule.Task{
				{Name: "wait", Wait: &schedule.Wait{For: time.Hour}},
				{Name: "a", After: []string{"wait"}, Process: &schedule.Process{Command: []string{"sh", "-c", "./a.sh key.pem"}}},
			}}
	}
	noError(t, c.admin.SubmitDAG(ctx, version("old")))
	started, err := c.operator.StartRun(ctx, "d", api.RunRequest{Parameters: map[string]string{"b": "3"}})
	noError(t, err)

	noError(t, c.admin.SubmitDAG(ctx, inBundle(t, c, version("new"), "d.yaml", "dag: d")))

	code, err := c.admin.DAGCode(ctx, "d", api.DAGCodeRequest{})
	wantJSON(t, []any{code.Files, len(code.Notes)}, err,
		`[[{"name":"d.yaml","text":"dag: d"},{"name":"a.sh","text":"new","tasks":["a"]}],0]`)
	code, err = c.admin.DAGCode(ctx, "d", api.DAGCodeRequest(started))
	wantJSON(t, []any{code.Files, len(code.Notes)}, err, `[[{"name":"a.sh","text":"old","tasks":["a"]}],1]`)
	wantCode(t, "a viewer", errorOf(c.viewer.DAGCode(ctx, "d", api.DAGCodeRequest{})), api.Forbidden)
	wantCode(t, "a run", errorOf(c.admin.DAGCode(ctx, "d", api.DAGCodeRequest{Run: "none"})), api.NotFound)

	run, err := c.operator.Run(ctx, "d", started.Run)
	wantJSON(t, run.Params, err, `{"a":"1","b":"3"}`)
	run, err = c.viewer.Run(ctx, "d", started.Run)
	wantJSON(t, run.Params["b"], err, `"`+hidden+`"`)
}

// The values of a task's env and its HTTP headers reach nobody who could not get them in another way.
func TestDAGCodeHidesCanaries(t *testing.T) {
	ctx, c := t.Context(), newConsole(t, node.Options{})
	other := c.admin.WithToken(c.token("other", token.Submitter))
	wantReaders := func(what, run, want string) {
		t.Helper()
		var got []bool
		for _, client := range []*api.Client{c.operator, other, c.submitter, c.admin} {
			code, err := client.DAGCode(ctx, "d", api.DAGCodeRequest{Run: run})
			noError(t, err)
			got = append(got, canary.MatchString(fmt.Sprint(code.Files, code.Notes)))
			if canary.Match(code.Definition) || bytes.Contains(code.Definition, []byte(`"bundle"`)) {
				t.Errorf("%s: the definition is %s", what, code.Definition)
			}
		}
		if fmt.Sprint(got) != want {
			t.Errorf("%s: an operator, another submitter, the author and an admin read it: %v, want %s", what, got, want)
		}
	}
	dag := func(variable, value string) schedule.DAG {
		p := &schedule.Process{Command: []string{"sh", "env.sh"}, Env: map[string]string{variable: value}}
		return schedule.DAG{Name: "d", Tasks: []schedule.Task{
			{Name: "wait", Wait: &schedule.Wait{For: time.Hour}}, {Name: "a", After: []string{"wait"}, Process: p},
		}}
	}
	harmless, script, login := dag("DAY", "${run:day}"), dag("A", ""), dag("A", "")
	script.Files = map[string]string{"env.sh": "export PASSWORD=CANARY"}
	login.Tasks[1] = schedule.Task{Name: "a", Wait: &schedule.Wait{File: "https://ada:CANARY@127.0.0.1:1/ready"}}
	noError(t, c.submitter.SubmitDAG(ctx, inBundle(t, c, harmless, "d.yaml", "CANARY")))
	wantReaders("only references", "", "[true true true true]")
	for what, d := range map[string]schedule.DAG{
		"env":      inBundle(t, c, dag("PASSWORD", "CANARY"), "d.yaml", "CANARY"),
		"a header": inBundle(t, c, dag("WEIR_HTTP_HEADER_Authorization", "Bearer CANARY${run:day}"), "d.yaml", "CANARY"),
		"a login":  inBundle(t, c, login, "d.yaml", "CANARY"),
		"Python":   inBundle(t, c, harmless, "d.py", "CANARY"),
		"a script": script,
	} {
		noError(t, c.submitter.SubmitDAG(ctx, d))
		wantReaders(what, "", "[false false true true]")
	}

	noError(t, c.submitter.SubmitDAG(ctx, script))
	started, err := c.operator.StartRun(ctx, "d", api.RunRequest{})
	noError(t, err)
	noError(t, other.SubmitDAG(ctx, dag("PASSWORD", "CANARY")))
	wantReaders("a replaced version", started.Run, "[false false false true]")

	d, err := other.DAG(ctx, "d", api.DAGParams{})
	noError(t, err)
	record := shopRecord(nil)
	record.Resources = []api.Resource{{Kind: api.DAGResource, Name: "d", File: "d.yaml", Submitted: d.Submitted}}
	record.Files, err = c.Projects().PutFiles(ctx, "shop",
		api.ProjectFiles{Files: map[string]api.ProjectFile{"d.yaml": {Content: []byte("CANARY")}}})
	noError(t, err)
	noError(t, errorOf(other.PutProject(ctx, record)))
	wantReaders("a project, whose files every submitter can get", "", "[false true true true]")
}
