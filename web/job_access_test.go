package web

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/catalog"
	"github.com/weirstream/weir/connectors/builtin"
	"github.com/weirstream/weir/node"
	"github.com/weirstream/weir/project/jobfile"
)

// Whatever shows the rows or keys of a job needs the grants of its sources and of its lookup tables.
func TestJobDataNeedsGrantsOfInputs(t *testing.T) {
	t.Parallel()
	const open = "source: {delta: {table: public.visits, fields: {id: long}}}\n"
	for name, reads := range map[string]string{
		"source": "source: {delta: {table: clinic.patients, fields: {id: long}}}\nsteps: [{select: [id]}]\n",
		"lookup": open + "steps: [{name: e, enrich: {by: id, table: clinic.patients, add: {text: string}}},\n" +
			"  {select: [id]}]\n",
	} {
		t.Run(name, func(t *testing.T) {
			c, ctx, dir := newConsole(t, node.Options{}), t.Context(), t.TempDir()
			writeTable(t, filepath.Join(c.lake, "clinic", "patients"), "a")
			writeTable(t, filepath.Join(c.lake, "public", "visits"), "b")
			writeTable(t, filepath.Join(c.lake, "unrelated", "t"))
			c.grant("clinic", "doctor", catalog.Select)
			c.grant("unrelated", "doctor", catalog.Select)
			head := "flow: ward\nsink: {delta: public.out}\nerrors: {delta: public.errors}\n"
			startFile(t, c.Cluster, "ward.yaml", head+reads)
			saved := poll(t, func(ctx context.Context) (api.Triggered, error) {
				return c.operator.TakeSavepoint(ctx, "ward", api.SavepointRequest{})
			}, func(api.Triggered) bool { return true })

			successor := api.JobRequest{Pack: filepath.Join(dir, "open.wj")}
			d, err := jobfile.Compile(ctx, builtin.Connectors(), "ward.yaml", []byte(head+open+"steps: [{select: [id]}]\n"), jobfile.Options{})
			noError(t, err)
			noError(t, jobfile.Pack(d, successor.Pack, ""))
			restored := api.JobRequest{Pack: successor.Pack, Name: "copy", Restore: saved.Location}

			u, state := c.submitter, api.StateRequest{Operator: "source", To: "public.state"}
			check := func(denied bool) {
				folder := filepath.Join(dir, fmt.Sprint(denied))
				for what, err := range map[string]error{
					"sample":    errorOf(u.SampleEdge(ctx, "ward", "no", "edge")),
					"hot keys":  errorOf(u.HotKeys(ctx, string(saved.Job), "source")),
					"list":      errorOf(u.ListState(ctx, "ward", api.StateRequest{})),
					"get":       errorOf(u.GetState(ctx, string(saved.Job), state)),
					"export":    errorOf(u.ExportState(ctx, "ward", state)),
					"letters":   errorOf(u.DeadLetters(ctx, "ward", api.DeadLettersRequest{})),
					"groups":    errorOf(u.DeadLetterGroups(ctx, "ward")),
					"replay":    errorOf(u.ReplayDeadLetters(ctx, "ward", api.ReplayDeadLettersRequest{})),
					"copy":      errorOf(u.CopySavepoint(ctx, "ward", saved.Epoch, api.CopyRequest{To: folder + "/a"})),
					"savepoint": errorOf(u.TakeSavepoint(ctx, "ward", api.SavepointRequest{Target: folder + "/b"})),
					"upgrade":   errorOf(u.PreviewUpgrade(ctx, "ward", successor)),
					"restore":   errorOf(u.RunJob(ctx, restored)),
				} {
					if denied {
						wantCode(t, what, err, api.Forbidden)
					}
					if denied != strings.Contains(fmt.Sprint(err), "GRANT SELECT ON TABLE clinic.patients") {
						t.Errorf("%s: %v, want denied = %v", what, err, denied)
					}
				}
				if _, err := os.Stat(folder + "/a"); denied != (err != nil) {
					t.Errorf("the copy of the savepoint: %v, want denied = %v", err, denied)
				}
				log := poll(t, func(ctx context.Context) (api.Log, error) {
					return u.JobLog(ctx, "ward", api.JobLogParams{})
				}, func(log api.Log) bool { return log.Text != "" })
				if denied != strings.Contains(log.Text, "needs a grant") {
					t.Errorf("the log is %s, want denied = %v", log.Text, denied)
				}
			}
			check(true)
			noError(t, errorOf(c.admin.HotKeys(ctx, "ward", "source")))
			c.grant("clinic", "submitter", catalog.Select)
			check(false)
		})
	}
}
