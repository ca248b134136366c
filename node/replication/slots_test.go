package replication

import (
	"context"
	"math"
	"slices"
	"strings"
	"testing"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/connectors/postgres"
	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/secret"
	"github.com/weirstream/weir/jobmanager"
	"github.com/weirstream/weir/jobmanager/fsm"
	"github.com/weirstream/weir/node/datasets"
	"github.com/weirstream/weir/stream/spi"
)

// fakeDatabase is a job manager with one job, and the driver of that job's source.
type fakeDatabase struct {
	Jobs
	spi.SourceDriver
	live         *fsm.Job
	checkpointOf string // the pack that has written the job's committed checkpoint
	pinnedUntil  int64
	dropped      []string
}

func (f *fakeDatabase) Live(dataflow.Pipeline) *fsm.Job { return f.live }

func (f *fakeDatabase) Job(string) (jobmanager.Info, error) {
	return jobmanager.Info{Epochs: []fsm.EpochRecord{{PinnedUntil: f.pinnedUntil}}}, nil
}

func (f *fakeDatabase) Source(context.Context, dataflow.Pipeline, dataflow.Epoch) (*checkpoint.Source, error) {
	return &checkpoint.Source{Manifest: &checkpoint.Manifest{Pack: f.checkpointOf}}, nil
}

func (f *fakeDatabase) ReleaseSlots(
	_ context.Context, env spi.Env, former []string, _ func() ([]spi.Env, error),
) error {
	f.dropped = append(f.dropped, env.Settings["cluster.id"]+"/"+strings.Join(former, ","))
	return nil
}

func databaseGraph() dataflow.Graph {
	source := dataflow.Operator{Name: "db", Kind: dataflow.KindSource, Connector: &dataflow.Connector{Kind: postgres.Kind}}
	return dataflow.Graph{Operators: []dataflow.Operator{source}}
}

// A slot is dropped once, and only when no checkpoint that may be restored needs it.
func TestSlotsAreDroppedWhenNoRestoreNeedsThem(t *testing.T) {
	f := &fakeDatabase{live: &fsm.Job{ID: "j", Pipeline: "p", PackHash: "v2", Graph: databaseGraph()}}
	connectors := spec.NewRegistry(spec.Spec{Name: postgres.Kind, Source: &spec.Source{Driver: f}})
	s := slotCleaner{pipelines: map[dataflow.Pipeline]*pipelineSlots{}, Options: Options{
		Jobs: f, Identity: NewIdentity("c1", "s3://b/cp"),
		Released: func(context.Context, string) ([]string, error) { return []string{"old"}, nil },
		Datasets: &datasets.Resolver{
			Connectors: func() *spec.Registry { return connectors }, Secrets: secret.New(""),
			Revealed: func(own map[string]string) (map[string]string, error) { return own, nil },
		},
	}}
	for i, step := range []struct {
		when, checkpointOf string
		pinnedUntil        int64
		want               []string
	}{
		{"the checkpoint is of the version before", "v1", 0, nil},
		{"a checkpoint is pinned", "v2", math.MaxInt64, nil},
		{"the pin has ended", "v2", 1, []string{"c1/old"}},
		{"another checkpoint follows", "v2", 1, []string{"c1/old"}},
	} {
		f.checkpointOf, f.pinnedUntil = step.checkpointOf, step.pinnedUntil
		status := jobmanager.Status{ID: "j", Pipeline: "p", Phase: fsm.Running, Committed: dataflow.Epoch(i + 1)}
		s.checkPipeline(t.Context(), status, false)
		if !slices.Equal(f.dropped, step.want) {
			t.Errorf("%s: %v are dropped, want %v", step.when, f.dropped, step.want)
		}
	}
}
