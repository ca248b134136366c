package web

import (
	"bytes"
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/connectors/gen"
	"github.com/weirstream/weir/node"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/taskmanager/pack"
	"github.com/weirstream/weir/taskmanager/process"
)

func errorOf[T any](_ T, err error) error { return err }

func wantCode(t *testing.T, what string, err error, want api.Code) *api.Error {
	t.Helper()
	e, ok := errors.AsType[*api.Error](err)
	if !ok || e.Code != want || e.Status != want.Status() {
		t.Fatalf("%s: got %#v, want the code %s", what, err, want)
	}
	return e
}

func TestErrorCodes(t *testing.T) {
	t.Parallel()
	dir, ctx := t.TempDir(), t.Context()
	_, keeper, h := guarded(t, node.Options{Dir: dir, Jobs: map[string]node.Build{"ticks": func(g *stream.Graph) error {
		stream.Discard(stream.Read(g, "in", gen.Sequence(gen.Forever, func(i int64) int64 { return i }, gen.Rate(10))), "out")
		return nil
	}}})
	c := Client(h).WithToken(keeper.Secret)
	noError(t, errorOf(c.RunJob(ctx, api.JobRequest{Pack: "ticks"})))
	for what, tt := range map[string]struct {
		err  error
		want api.Code
	}{
		"no token":             {errorOf(c.WithToken("").Jobs(ctx)), api.Unauthenticated},
		"an unknown job":       {errorOf(c.Job(ctx, "..")), api.NotFound},
		"an unknown operator":  {errorOf(c.Why(ctx, "ticks", "none")), api.NotFound},
		"an unknown savepoint": {c.DisposeSavepoint(ctx, "ticks", 99), api.NotFound},
		"an unknown token":     {c.RevokeToken(ctx, "none"), api.NotFound},
		"an unknown DAG":       {c.RemoveDAG(ctx, "none"), api.NotFound},
		"a parameter too high": {errorOf(c.DAGs(ctx, api.DAGParams{Grid: 101})), api.InvalidRequest},
		"a second job":         {errorOf(c.RunJob(ctx, api.JobRequest{Pack: "ticks", Fresh: true})), api.Conflict},
		"too few slots":        {errorOf(c.RunJob(ctx, api.JobRequest{Pack: "ticks", Name: "wide", Parallelism: 99})), api.Refused},
		"a missing pack":       {errorOf(c.RunJob(ctx, api.JobRequest{Pack: filepath.Join(dir, "none.wj")})), api.Refused},
	} {
		wantCode(t, what, tt.err, tt.want)
	}
}

// The same failure of the file system is the client's mistake in a folder that the client names, and the server's
// fault in a folder of the server.
func TestFaultsOfTheServer(t *testing.T) {
	t.Parallel()
	dir, ctx := t.TempDir(), t.Context()
	_, keeper, h := guarded(t, node.Options{Dir: dir})
	c := Client(h).WithToken(keeper.Secret)
	block := func(folder string) string {
		folder = filepath.Join(dir, folder)
		noError(t, errors.Join(os.RemoveAll(folder), os.WriteFile(folder, nil, 0o600)))
		return folder
	}
	wantCode(t, "a target", c.CheckSavepointTarget(ctx, api.CopyRequest{To: filepath.Join(block("mine"), "below")}), api.Refused)
	block("packs")
	wantCode(t, "an upload", errorOf(c.UploadPack(ctx, strings.NewReader("a pack"))), api.Internal)
	var dag api.DAGDefinition
	noError(t, json.Unmarshal([]byte(`{"dag": "d", "tasks": [{"name": "a"}], "files": {"a.sh": "true"}}`), &dag))
	noError(t, c.SubmitDAG(ctx, dag))
	block(filepath.Join("checkpoints", process.TaskFiles))
	dag.Files["a.sh"] = "false"
	wantCode(t, "the checkpoint store", c.SubmitDAG(ctx, dag), api.Internal)
}

func TestMistakeInAFlowHasItsPosition(t *testing.T) {
	t.Parallel()
	_, keeper, h := guarded(t, node.Options{})
	c, file := Client(h).WithToken(keeper.Secret), filepath.Join(t.TempDir(), "f.wj")
	text := []byte("flow: f\nsource: {files: {path: /in, fields: {n: long}}}\nsink: {files: {path: /out}}\nstepps: []\n")
	noError(t, pack.WriteText(file, pack.Text{Kind: pack.KindFlow, Name: "f", Content: text}, ""))
	packed, err := os.ReadFile(file)
	noError(t, err)
	up, err := c.UploadPack(t.Context(), bytes.NewReader(packed))
	noError(t, err)
	e := wantCode(t, "the flow", errorOf(c.RunJob(t.Context(), api.JobRequest{Pack: up.Pack})), api.InvalidSource)
	if p := e.Position; p == nil || p.File == "" || p.Line != 4 || p.Column != 1 {
		t.Errorf("%v is at %v, want line 4, column 1", e, p)
	}
}
