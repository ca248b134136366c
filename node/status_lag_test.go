package node_test

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/jobmanager/fsm"
	"github.com/weirstream/weir/node/status"
)

func TestLagReachesAllDependents(t *testing.T) {
	behind := func(by time.Duration) func(*status.Job) {
		return func(j *status.Job) { j.PendingSince = map[dataflow.OperatorID]time.Time{"in": noon.Add(-by)} }
	}
	final := []fsm.EpochRecord{{Ref: checkpoint.Ref{Kind: checkpoint.Final}}}
	for _, tt := range []struct {
		job    string
		change func(*status.Job)
		want   string
	}{
		{"ingest", func(*status.Job) {}, "bronze 0s/0s, silver 0s/30s, "},
		{"ingest", behind(9 * time.Second), "bronze 9s/0s, silver 9s/30s, "},
		{"clean", behind(9 * time.Second), "bronze 0s/0s, silver 9s/30s, "},
		{"ingest", func(j *status.Job) { j.Phase = fsm.Canceled }, "bronze 1h0m0s/0s, silver 1h0m0s/30s, "},
		{"ingest", func(j *status.Job) { j.Phase, j.Epochs = fsm.Finished, final }, "bronze 0s/0s, silver 0s/30s, "},
		{"ingest", func(j *status.Job) { *j = status.Job{} }, ""},
	} {
		p, f := shop(), healthy()
		p.Resources[2].Outputs[0].Freshness = 30 * time.Second
		for name, j := range f.Jobs {
			j.ID, j.Observed = dataflow.JobID(name), j.Changed
			if name == tt.job {
				tt.change(&j)
			}
			f.Jobs[name] = j
		}
		shown := status.Decide(p, nil, f, nil).Datasets
		for _, rows := range [][]api.DatasetStatus{shown, status.Lags([]*api.Project{p}, f, nil)} {
			got := ""
			for _, d := range rows {
				if d.EndToEndLag != nil {
					got += fmt.Sprintf("%s %v/%v, ", d.Dataset, *d.EndToEndLag, d.FreshnessGoal)
				}
			}
			if got != tt.want {
				t.Errorf("got %q, want %q", got, tt.want)
			}
		}
	}
}

func TestLagLeavesOutLookupTables(t *testing.T) {
	for lookup, want := range map[bool]time.Duration{false: time.Hour, true: 0} {
		p, f := shop(), healthy()
		silver := &p.Resources[2].Outputs[0]
		silver.Inputs[0].Lookup = lookup
		for name, j := range f.Jobs {
			j.ID, j.Observed = dataflow.JobID(name), j.Changed
			if name == "ingest" {
				j.Phase = fsm.Canceled
			}
			f.Jobs[name] = j
		}
		rows := status.Lags([]*api.Project{p}, f, nil)
		i := slices.IndexFunc(rows, func(d api.DatasetStatus) bool { return d.Dataset == silver.Dataset })
		if got := *rows[i].EndToEndLag; got != want {
			t.Errorf("with Lookup %t the lag is %v, want %v", lookup, got, want)
		}
	}
}
