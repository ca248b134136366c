package api

import (
	"context"
	"time"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/model"
)

// A RecoveryRequest is the body of Recover.
type RecoveryRequest struct {
	From   string `json:"from,omitempty" doc:"The cluster to recover. The default is the only one that has work."`
	DryRun bool   `json:"dry_run,omitempty" doc:"Only describe what would be recovered."`
	Store  string `json:"store,omitempty" enum:"current,backup" doc:"Whether the store is an older copy. It is needed if a job cannot tell."`
	Force  string `json:"force,omitempty" doc:"Only start this recovered pipeline, as its problem has described."`
}

// The values of RecoveryRequest.Store.
const (
	StoreIsCurrent = "current" // the lost cluster has used it to its end
	StoreIsBackup  = "backup"  // it is an older copy
)

// A Recovery says what was recovered.
type Recovery struct {
	Cluster     *RecoveredCluster   `json:"cluster,omitempty" doc:"It is missing if everything was recovered before."`
	Others      []RecoveredCluster  `json:"others,omitempty" doc:"Other clusters in the store, which were left alone."`
	Unjournaled []dataflow.Pipeline `json:"unjournaled,omitempty" doc:"They have no journal, and were left alone."`
	Forced      *RecoveredPipeline  `json:"forced,omitempty" doc:"The pipeline that force has started."`
}

// A RecoveredCluster is what the checkpoint store has of another cluster.
type RecoveredCluster struct {
	ID         string              `json:"id"`
	LastSeen   time.Time           `json:"last_seen" doc:"When it last wrote to a journal."`
	Pipelines  []RecoveredPipeline `json:"pipelines,omitempty"`
	DAGs       []string            `json:"dags,omitempty"`
	Tokens     []string            `json:"tokens,omitempty"`
	TokensKept []string            `json:"tokens_kept,omitempty" doc:"Those of its tokens whose name is taken here."`
}

// A RecoveredPipeline is a pipeline of such a cluster, with its newest job.
type RecoveredPipeline struct {
	Name       dataflow.Pipeline `json:"name"`
	Job        dataflow.JobID    `json:"jobid,omitempty"`
	Phase      model.Phase       `json:"phase,omitempty" doc:"As the store had it."`
	Checkpoint dataflow.Epoch    `json:"checkpoint,omitempty" doc:"The newest."`
	Resumes    bool              `json:"resumes"`
	Rebuilds   bool              `json:"rebuilds,omitempty" doc:"Its job starts from scratch, and replaces its tables."`
	Note       string            `json:"note,omitempty" doc:"Why it is rebuilt, or what was not checked before it resumes."`
	Problem    string            `json:"problem,omitempty" doc:"Why it was not taken over, or why its job does not resume."`
}

// Recover takes over the pipelines, DAGs and tokens of another cluster from the checkpoint store.
func (c *Client) Recover(ctx context.Context, r RecoveryRequest) (Recovery, error) {
	return call[Recovery](ctx, c, to("POST", "/recovery").withBody(r))
}
