package jobs

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/internal/testenv"
)

func must[T any](v T, err error) func(*testing.T) T {
	return func(t *testing.T) T {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
		return v
	}
}

func TestDevRunsAFlowThatIsSentAsText(t *testing.T) {
	testenv.QuickPart(t, "projects")
	t.Parallel()
	f, ctx := newFolder(t), t.Context()
	d := f.dev()
	addresses := d.Expect(`REST http://(\S+) +kafka (\S+)`)
	c := must(api.NewClient(api.Options{Addresses: addresses[1:2]}))(t)
	weather := string(must(os.ReadFile(filepath.Join(testenv.Root(t), "examples", "flows", "weather.yaml")))(t))
	source := api.JobSource{File: "weather.yaml", Text: strings.Replace(weather, "topic: weather,", "topic: weather, connection: eu,", 1)}

	job := must(c.CompileJob(ctx, api.CompileRequest{JobSource: source}))(t)
	must(c.RunJob(ctx, api.JobRequest{Pack: job.Pack}))(t)
	d.Expect("created topic weather")
	must(f.Try(`{"station_id":"muc","temp_c":10,"ts":0}`, "topic", "write", "weather_raw", "--kafka", addresses[2]))(t)
	preview := must(c.PreviewFlow(ctx, api.FlowPreviewRequest{JobSource: source}))(t)
	if got := fmt.Sprintf("%s", preview.Stages[2].Rows); !strings.Contains(got, `"station":"muc","fahrenheit":50`) {
		t.Errorf("the sink would get %s", got)
	}
	f.Start("topic", "read", "weather", "--follow", "--kafka", addresses[2]).Expect(`"fahrenheit":50`)
}

func TestDevAppliesWhatIsSavedThroughTheAPI(t *testing.T) {
	testenv.QuickPart(t, "projects")
	t.Parallel()
	f, ctx := newFolder(t), t.Context()
	f.Weir("init")
	d := f.dev("--sql-listen", "127.0.0.1:0", "--metastore-listen", "127.0.0.1:0")
	c := must(api.NewClient(api.Options{Addresses: d.Expect(`REST http://(\S+)`)[1:]}))(t)
	d.Expect("is up to date")

	file := api.WorkspaceFile{Path: "sql/shops.sql", Text: "CREATE MATERIALIZED VIEW gold.shops AS SELECT shopp FROM gold.revenue"}
	file.Digest = must(c.SaveWorkspaceFile(ctx, file))(t).Digest
	d.Expect("is not fully applied")
	if w := must(c.Workspace(ctx))(t); len(w.Flows) != 1 || !strings.Contains(w.Error, "sql/shops.sql:1:") {
		t.Errorf("the workspace is %+v", w)
	}
	file.Text = strings.Replace(file.Text, "shopp", "shop", 1)
	must(c.SaveWorkspaceFile(ctx, file))(t)
	d.Expect("is up to date")
	f.answers("north south west", "select shop from gold.shops order by 1")
}
