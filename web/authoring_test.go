package web

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime/debug"
	"slices"
	"strings"
	"testing"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/catalog"
	"github.com/weirstream/weir/connectors/builtin"
	"github.com/weirstream/weir/connectors/gen"
	"github.com/weirstream/weir/node"
	"github.com/weirstream/weir/project"
	"github.com/weirstream/weir/project/config"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/taskmanager/pack"
	"github.com/weirstream/weir/web/isolate"
)

const isolatedArgument = "serve-isolated"

// TestMain lets the test program stand in for weir as the child of a preview or a streaming query.
func TestMain(m *testing.M) {
	if !slices.Contains(os.Args, isolatedArgument) {
		os.Exit(m.Run())
	}
	if err := isolate.Serve(context.Background(), os.Stdin, os.Stdout); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

// newAuthor is newConsole with packs and child processes. It returns the folder of the uploads.
func newAuthor(t *testing.T, o node.Options, w *project.Workspace) (*console, string) {
	dir := t.TempDir()
	return newConsole(t, o, func(o *Options) {
		o.Uploads, o.Isolated, o.Workspace = dir, []string{"/proc/self/exe", isolatedArgument}, w
	}), dir
}

func (c *console) check(file, text string) api.CompiledJob {
	c.t.Helper()
	job, err := c.submitter.CompileJob(c.t.Context(), api.CompileRequest{JobSource: api.JobSource{File: file, Text: text}, DryRun: true})
	noError(c.t, err)
	return job
}

func wantFault(t *testing.T, faults []api.Fault, line int, text string) {
	t.Helper()
	if len(faults) != 1 || faults[0].Line != line || !strings.Contains(faults[0].Message, text) {
		t.Errorf("got %v, want %q in line %d", faults, text, line)
	}
}

// A flow takes every component and option that is offered.
func TestFlowComponents(t *testing.T) {
	t.Parallel()
	c, _ := newAuthor(t, node.Options{}, nil)
	all, err := c.viewer.FlowComponents(t.Context())
	noError(t, err)
	for pattern, components := range map[string][]api.FlowComponent{
		"source: {%s}\nsink: console": all.Sources, "source: {kafka: t}\nsteps: [{%s}]\nsink: console": all.Steps, "source: {kafka: t}\nsink: {%s}": all.Sinks,
	} {
		for _, component := range components {
			var options []string
			for _, o := range component.Options {
				options = append(options, o.Name+": x")
			}
			for _, f := range c.check("f.yaml", "flow: f\n"+fmt.Sprintf(pattern, component.Name+": {"+strings.Join(options, ", ")+"}")).Faults {
				if strings.Contains(f.Message, " named ") && strings.HasPrefix(f.Message, "there is no s") {
					t.Errorf("%s: %s", component.Name, f.Message)
				}
			}
		}
	}
	for _, step := range all.Steps {
		faults := c.check("f.yaml", "flow: f\nsource: {kafka: t}\nsink: {kafka: u, steps: [{"+step.Name+": {}}]}").Faults
		if refused := strings.Contains(fmt.Sprint(faults), "step of one sink"); refused != step.SharedOnly {
			t.Errorf("%s has shared_only %v, and in a branch the faults %v", step.Name, step.SharedOnly, faults)
		}
	}
	wantJSON(t, all.Steps[0].Synonyms, nil, `["filter"]`)
	kafka := all.Sources[0]
	wantJSON(t, []any{kafka.Name, kafka.Short, kafka.Options[0].Dataset, slices.ContainsFunc(kafka.Options, func(o api.Option) bool { return o.Name == "fields" })},
		nil, `["kafka","topic","topic",true]`)
}

func TestCompileRunAndReadBack(t *testing.T) {
	t.Parallel()
	goJob := func(g *stream.Graph) error {
		stream.Discard(stream.Read(g, "in", gen.Sequence(1, func(i int64) int64 { return i })), "out")
		return nil
	}
	c, uploaded := newAuthor(t, node.Options{Jobs: map[string]node.Build{"linked": goJob}}, nil)
	ctx := t.Context()
	writeTable(t, filepath.Join(c.lake, "open", "t"), "a")
	writeTable(t, filepath.Join(c.lake, "hr", "pay"), "b")
	c.grant("hr", "operator", catalog.Select)

	for _, source := range []api.JobSource{
		{File: "copy.yaml", Params: map[string]string{"to": "open.b"}, Text: "# A comment.\nflow: copy\nparameters: {to: open.a}\nsource: {delta: {table: open.t, fields: {id: long}}}\n" +
			"steps: [{name: q, sql: SELECT id FROM input}]\nsink: {delta: \"${to}\"}\n"},
		{File: "ids.sql", Text: "-- A comment.\nCREATE MATERIALIZED VIEW open.ids AS SELECT id FROM open.t;\n"},
	} {
		job, err := c.submitter.CompileJob(ctx, api.CompileRequest{JobSource: source})
		if noError(t, err); job.Faults != nil || job.Verdict == "" || fmt.Sprint(job.Reads) != "[open.t]" || len(job.Writes) != 1 || job.Writes[0].Name == "open.a" {
			t.Fatalf("%+v", job)
		}
		noError(t, errorOf(c.submitter.RunJob(ctx, api.JobRequest{Pack: job.Pack, Params: job.Params})))
		got, err := c.operator.JobSource(ctx, job.Name)
		if noError(t, err); fmt.Sprint(got) != fmt.Sprint(source) {
			t.Errorf("the source is %v", got)
		}
	}
	noError(t, errorOf(c.submitter.RunJob(ctx, api.JobRequest{Pack: "linked"})))
	wantCode(t, "a Go job", errorOf(c.operator.JobSource(ctx, "linked")), api.Refused)

	private := filepath.Join(t.TempDir(), "private")
	noError(t, os.WriteFile(private, []byte("\x00asm"), 0o600))
	const head = "flow: f\nsource: {kafka: t}\nsink: console\n"
	wantFault(t, c.check("f.yaml", head+"steps: [{were: x}]").Faults, 4, `did you mean "where"`)
	wantFault(t, c.check("f.yaml", head+"steps: [{name: s, script: {wasm: "+private+", fields: {a: long}}}]").Faults, 4, "only the text of the flow was sent")
	wantFault(t, c.check(private+".yaml", head+"tests: [{given: private}]").Warnings, 4, "only the text of the flow was sent")
	wantFault(t, c.check("v.sql", "CREATE MATERIALIZED VIEW v AS\nSELECT * FROM hr.pay").Faults, 2, "this reads hr.pay")
	wantFault(t, c.check("v.sql", "").Faults, 0, "nothing to run")

	for range maxCompiledPacks + 2 {
		noError(t, errorOf(c.submitter.CompileJob(ctx, api.CompileRequest{JobSource: api.JobSource{File: "f.yaml", Text: head}})))
	}
	if left, err := os.ReadDir(uploaded); err != nil || len(left) != maxCompiledPacks {
		t.Errorf("%d packs are left: %v", len(left), err)
	}
}

func TestAuthoringWhereCodeIsSigned(t *testing.T) {
	t.Parallel()
	key, err := pack.NewKey(filepath.Join(t.TempDir(), "key"))
	noError(t, err)
	c, _ := newAuthor(t, node.Options{Signers: []string{key}}, nil)
	writeTable(t, filepath.Join(c.lake, "t"), "a")
	source := api.JobSource{File: "f.yaml", Text: "flow: f\nsource: {delta: t}\nsink: console"}
	if job := c.check(source.File, source.Text); job.Name != "f" {
		t.Errorf("a dry run gives %+v", job)
	}
	wantCode(t, "a pack", errorOf(c.submitter.CompileJob(t.Context(), api.CompileRequest{JobSource: source})), api.Refused)
	p, err := c.submitter.PreviewFlow(t.Context(), api.FlowPreviewRequest{JobSource: source})
	if noError(t, err); len(p.Stages[0].Rows) > 0 || !strings.Contains(p.Stages[0].Note, "only signed packs") {
		t.Errorf("the preview has %+v", p.Stages[0])
	}
}

func TestPreviewFlow(t *testing.T) {
	t.Setenv("TEST_PASSWORD", "not-to-be-shown")
	c, _ := newAuthor(t, node.Options{Settings: map[string]string{"connections.postgres.db.password": "env:TEST_PASSWORD"}}, nil)
	writeTable(t, filepath.Join(c.lake, "open", "t"), "not-to-be-shown")
	writeTable(t, filepath.Join(c.lake, "hr", "pay"), "b")
	c.grant("hr", "operator", catalog.Select)
	preview := func(text string) (api.FlowPreview, error) {
		return c.submitter.PreviewFlow(t.Context(), api.FlowPreviewRequest{JobSource: api.JobSource{File: "f.yaml", Text: "flow: f\nsink: console\n" + text}})
	}

	p, err := preview("source: {delta: {table: open.t, start: now}}")
	noError(t, err)
	wantJSON(t, []any{p.Stages[0].Fields, p.Stages[1].Rows}, nil,
		`[[{"name":"id","type":"long","not_null":true},{"name":"text","type":"string?"}],[{"id":1152921504606846976,"text":"\u0024{env:TEST_PASSWORD}"}]]`)
	c.wantAudited("submitter POST /flows/preview map[file:f.yaml]")

	p, err = preview("source: {delta: hr.pay}")
	if noError(t, err); len(p.Stages[0].Rows) > 0 || !strings.Contains(p.Stages[0].Note, "this reads hr.pay") {
		t.Errorf("without a grant, the source has %+v", p.Stages[0])
	}

	if info, ok := debug.ReadBuildInfo(); ok && slices.Contains(info.Settings, debug.BuildSetting{Key: "-race", Value: "true"}) {
		return // the race detector allocates so slowly that the time limit can come before the memory limit
	}
	for range 8 { // on a busy machine, the time limit can come first
		_, err = preview("source: {datagen: {fields: {n: long}}}\nsteps:\n- set: {s: \"repeat(cast(n as string), 500000)\"}\n" +
			strings.Repeat("- set: {s: \"concat(s, 'x')\"}\n", 20))
		if e, ok := errors.AsType[*api.Error](err); !ok || e.Code != api.Timeout {
			break
		}
	}
	if e := wantCode(t, "too much memory", err, api.Refused); !strings.Contains(e.Message, "512 MiB") {
		t.Error(e)
	}
}

func TestWorkspace(t *testing.T) {
	t.Parallel()
	ctx, dir, outside := t.Context(), t.TempDir(), t.TempDir()
	const orders = "flow: orders\nparameters: {from: a}\nsource: {kafka: {topic: \"${from}\", fields: {id: long}}}\nsteps: [{select: [id]}]\nsink: {delta: bronze.orders}\n"
	for name, text := range map[string]string{
		"weir.yaml":         "project: shop\nignore: [old]\ntopics: {raw: {}}\nenvironments: {dev: {parameters: {from: raw}}}\n",
		"flows/orders.yaml": orders, "flows/given.jsonl": `{"id":7}`, "old/a.yaml": orders, ".hidden/a.yaml": orders, "weir-data/a.yaml": orders,
		"dags/d.yaml": "dag: d\ntasks: {a: {shell: \"true\"}}\n",
	} {
		noError(t, os.MkdirAll(filepath.Join(dir, filepath.Dir(name)), 0o755))
		noError(t, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o640))
	}
	w := &project.Workspace{Dir: dir}
	c, _ := newAuthor(t, node.Options{}, w)
	file, err := config.Read(dir)
	noError(t, err)
	loaded, err := project.Load(ctx, builtin.Connectors(), file, project.Options{})
	noError(t, err)
	w.Loaded(loaded)
	w.Applied(fmt.Errorf("a row is wrong"))
	noError(t, os.WriteFile(filepath.Join(outside, "a.yaml"), []byte(orders), 0o600))
	noError(t, os.Symlink(outside, filepath.Join(dir, "linked")))
	noError(t, os.Symlink("../.hidden/a.yaml", filepath.Join(dir, "flows", "link.yaml")))

	described, err := c.viewer.Workspace(ctx)
	wantJSON(t, described, err, `{"project":"shop","flows":["flows/orders.yaml"],"error":"`+hidden+`"}`)
	for _, path := range []string{
		"weir.yaml", "flows/weir.yaml", "dags/d.yaml", "old/a.yaml", ".hidden/a.yaml", "weir-data/a.yaml", "linked/a.yaml", "flows/link.yaml", "functions/a.yaml",
		"flows/given.jsonl", "../a.yaml", "flows/../flows/orders.yaml", filepath.Join(outside, "a.yaml"), "",
	} {
		wantCode(t, path, errorOf(c.operator.ReadWorkspaceFile(ctx, api.WorkspaceFile{Path: path})), api.Refused)
		wantCode(t, path, errorOf(c.submitter.SaveWorkspaceFile(ctx, api.WorkspaceFile{Path: path, Text: orders})), api.Refused)
	}

	read, err := c.operator.ReadWorkspaceFile(ctx, api.WorkspaceFile{Path: "flows/orders.yaml"})
	noError(t, err)
	save := func(path, text, digest string) error {
		return errorOf(c.submitter.SaveWorkspaceFile(ctx, api.WorkspaceFile{Path: path, Text: text, Digest: digest}))
	}
	wantCode(t, "no digest", save(read.Path, orders, ""), api.Conflict)
	wantCode(t, "a DAG", save(read.Path, "dag: d\n", read.Digest), api.Refused)
	noError(t, save(read.Path, read.Text+"# more\n", read.Digest))
	wantCode(t, "an old digest", save(read.Path, orders, read.Digest), api.Conflict)
	wantCode(t, "a removed file", save("flows/gone.yaml", orders, read.Digest), api.Conflict)
	text, err := os.ReadFile(filepath.Join(dir, read.Path))
	noError(t, err)
	if info, err := os.Stat(filepath.Join(dir, read.Path)); err != nil || info.Mode().Perm() != 0o640 || string(text) != orders+"# more\n" {
		t.Errorf("the file has %q and %v: %v", text, info, err)
	}

	const view = "CREATE MATERIALIZED VIEW gold.n AS SELECT count(*) AS n FROM bronze.orders"
	noError(t, save("sql/n.sql", view, ""))
	wantJSON(t, c.check("sql/n.sql", view).Faults, nil, "null") // the table does not exist yet
	wantFault(t, c.check("sql/n.sql", view+"s").Faults, 1, "nothing in the project writes bronze.orderss")
	job := c.check(read.Path, orders)
	wantJSON(t, []any{job.Params, job.Reads, job.Warnings}, nil, `[{"from":"raw"},[{"kind":"topic","name":"raw"}],null]`)
	wantFault(t, c.check(read.Path, strings.Replace(orders, "${from}", "other", 1)).Warnings, 3, "topic:other is not a topic of the project")
	wantFault(t, c.check(read.Path, orders+"tests: [{given: ../linked/a.yaml}]").Warnings, 6, "escapes")
	p, err := c.submitter.PreviewFlow(ctx, api.FlowPreviewRequest{JobSource: api.JobSource{File: read.Path, Text: orders + "tests: [{given: given.jsonl}]"}})
	noError(t, err)
	wantJSON(t, p.Stages[2].Rows, nil, `[{"id":7}]`)
}

func TestNoWorkspace(t *testing.T) {
	t.Parallel()
	c, _ := newAuthor(t, node.Options{}, nil)
	described, err := c.viewer.Workspace(t.Context())
	wantJSON(t, described, err, `{}`)
	file := api.WorkspaceFile{Path: "a.yaml", Text: "flow: a"}
	wantCode(t, "read", errorOf(c.operator.ReadWorkspaceFile(t.Context(), file)), api.Refused)
	wantCode(t, "save", errorOf(c.submitter.SaveWorkspaceFile(t.Context(), file)), api.Refused)
}
