package web

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/catalog"
	"github.com/weirstream/weir/flow"
	"github.com/weirstream/weir/node"
	"github.com/weirstream/weir/project/jobfile"
)

func TestDeadLetters(t *testing.T) {
	t.Parallel()
	c, ctx, dir := newConsole(t, node.Options{CheckpointInterval: 20 * time.Millisecond}), t.Context(), t.TempDir()
	noError(t, os.WriteFile(filepath.Join(dir, "in.jsonl"), []byte(`{"sku":"a","price":"1.5"}
{"sku":"b","price":"2,5"}
{"price":3}
{"sku":"c","price":"<soon>"}
`), 0o600))
	f, err := flow.Parse("prices.yaml", fmt.Appendf(nil, `flow: prices
source: {files: {path: %[1]s/in.jsonl, fields: {sku: string}}}
steps:
  - select: {sku: sku, price: "cast(price as decimal(10,2))"}
    name: prices
sink: {files: {path: %[1]s/out}}
errors: {delta: {table: quarantine.prices}}
`, dir))
	noError(t, err)
	noError(t, jobfile.Pack(f, filepath.Join(dir, "f.wj"), ""))
	noError(t, errorOf(c.Run(ctx, node.RunRequest{Pack: filepath.Join(dir, "f.wj"), Parallelism: 1})))
	noError(t, c.Wait(ctx, 5*time.Millisecond, nil))

	all, err := c.operator.DeadLetterGroups(ctx, "prices")
	if noError(t, err); all.Pending != 3 || len(all.Groups) != 2 || all.Groups[0].Step != "prices" || all.Groups[0].Count != 2 {
		t.Fatalf("the groups are %+v", all)
	}
	page, err := c.operator.DeadLetters(ctx, "prices", api.DeadLettersRequest{DeadLetterFilter: api.DeadLetterFilter{Cause: all.Groups[0].Cause}, Offset: 1, Limit: 1})
	if noError(t, err); page.Total != 2 || len(page.Letters) != 1 || !strings.Contains(page.Letters[0].Record, "soon") {
		t.Fatalf("the second page is %+v", page)
	}
	c.wantAudited("operator POST /jobs/prices/dead-letters/list map[letters:1]")
	edit := api.ReplayDeadLettersRequest{DeadLetterFilter: api.DeadLetterFilter{IDs: []string{page.Letters[0].ID}}, Record: new(`{"sku":"c","price":"7"}`)}

	wantCode(t, "a viewer", errorOf(c.viewer.DeadLetterGroups(ctx, "prices")), api.Forbidden)
	wantCode(t, "an operator's replay", errorOf(c.operator.ReplayDeadLetters(ctx, "prices", edit)), api.Forbidden)
	wantCode(t, "no filter", errorOf(c.submitter.ReplayDeadLetters(ctx, "prices", api.ReplayDeadLettersRequest{})), api.InvalidRequest)
	wantCode(t, "an edit of all", errorOf(c.submitter.ReplayDeadLetters(ctx, "prices", api.ReplayDeadLettersRequest{All: true, Record: edit.Record})), api.InvalidRequest)
	wantCode(t, "no ids", errorOf(c.submitter.MarkDeadLettersDone(ctx, "prices", api.DoneRequest{})), api.InvalidRequest)
	wantCode(t, "another job", errorOf(c.operator.DeadLetterGroups(ctx, "<b>/..")), api.NotFound)

	done, err := c.submitter.ReplayDeadLetters(ctx, "prices", edit)
	wantJSON(t, done, err, `{"count":1,"pending":2}`)
	c.wantAudited("submitter POST /jobs/prices/dead-letters/replay map[edited:true ids:" + edit.IDs[0] + " letters:1]")
	wantCode(t, "a second replay", errorOf(c.submitter.ReplayDeadLetters(ctx, "prices", edit)), api.NotFound)
	files, err := filepath.Glob(filepath.Join(dir, "out", "part-*"))
	noError(t, err)
	var rows []string
	for _, name := range files {
		text, err := os.ReadFile(name)
		noError(t, err)
		rows = append(rows, strings.Fields(string(text))...)
	}
	if slices.Sort(rows); !slices.Equal(rows, []string{`{"sku":"a","price":1.50}`, `{"sku":"c","price":7.00}`}) {
		t.Errorf("the sink has %v", rows)
	}

	page, err = c.operator.DeadLetters(ctx, "prices", api.DeadLettersRequest{DeadLetterFilter: api.DeadLetterFilter{Step: "source"}})
	noError(t, err)
	done, err = c.submitter.MarkDeadLettersDone(ctx, "prices", api.DoneRequest{IDs: []string{page.Letters[0].ID}})
	wantJSON(t, done, err, `{"count":1,"pending":1}`)

	c.grant("quarantine", "operator", catalog.Select)
	all, err = c.operator.DeadLetterGroups(ctx, "prices")
	wantJSON(t, all.Pending, err, `1`)
	wantCode(t, "no grant", errorOf(c.submitter.DeadLetters(ctx, "prices", api.DeadLettersRequest{})), api.Forbidden)
	c.grant("quarantine", "submitter", catalog.Select)
	wantCode(t, "no grant to write", errorOf(c.submitter.ReplayDeadLetters(ctx, "prices", api.ReplayDeadLettersRequest{All: true})), api.Forbidden)
}
